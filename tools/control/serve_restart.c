#include "tools/control/serve_restart.h"

#include "fs/fuse/mount.h"
#include "tools/common/logfile.h"
#include "tools/control/restart_check.h"
#include "tools/supervise/supervised.h"

#include <string.h>

_Static_assert(ADMIN_TEXT_MAX < CONFIG_GIVEN_MAX, "the options of a request fit a config");

struct stall {
	struct node *node; /* NULL: the mount is not a member's */
	const char *cause;
};

/* Waiting helps during an election, but a stall can last until the operator acts. */
static bool is_stalled(void *arg)
{
	struct stall *s = arg;

	if (s->node && !s->cause)
		s->cause = node_stall_cause(s->node);
	return s->cause != NULL;
}

/* options is NULL if they stay. */
static enum vs_err check_request(const struct admin_commands *c, const char *options, bool force,
				 bool resets, char *why)
{
	const bool is_supervised = supervised_memory() && c->mount;
	char text[RESTART_TEXT_MAX] = "";
	const char *obstacle;

	_Static_assert(ADMIN_WHY_MAX >= CONFIG_WHY_MAX, "config_list_changes writes to why");
	if (options && config_list_changes(c->config, options, is_supervised, text, why))
		return VS_ERR_PERM;
	if (*text) {
		snprintf(why, ADMIN_WHY_MAX,
			 "nothing was changed, because %sthese options need a restart of the "
			 "service or a new mount: %.300s (one that is left out returns to its "
			 "default)",
			 is_supervised ? ""
				       : "only a mount with the option supervise can reload, so ",
			 text);
		return VS_ERR_PERM;
	}
	if (!is_supervised) {
		snprintf(why, ADMIN_WHY_MAX,
			 "no option has changed, and only a mount with the option supervise can "
			 "move to the installed program; restart the service for that");
		return VS_ERR_PERM;
	}
	if (options && !resets && config_list_omissions(c->config, options, text, why))
		return VS_ERR_PERM;
	if (*text) {
		snprintf(why, ADMIN_WHY_MAX,
			 "nothing was changed, because the list replaces all options and omits "
			 "these: %.200s; repeat them (status --json shows the present options), or "
			 "add --reset to give them their defaults",
			 text);
		return VS_ERR_PERM;
	}
	obstacle = force ? NULL
			 : restart_worker_obstacle(c, options ? options : c->config->given, text);
	if (!obstacle)
		return VS_OK;
	snprintf(why, ADMIN_WHY_MAX,
		 "the next start would fail: %.400s; the mount goes on (--force restarts anyway)",
		 obstacle);
	return VS_ERR_PERM;
}

enum vs_err serve_restart(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct node *node = c->replica ? replica_node(c->replica) : NULL;
	struct client_status client = {.connected = true};
	struct stall stall = {.node = node};
	struct admin_field field;
	const bool force = !admin_find(request, "force", ADMIN_NUMBER, &field);
	const bool resets = !admin_find(request, "reset", ADMIN_NUMBER, &field);
	const char *options = NULL;
	enum vs_err err;

	(void)progress;
	(void)w;
	if (!c->config)
		return VS_ERR_NOTSUP;
	if (!admin_find(request, "options", ADMIN_TEXT, &field) &&
	    strcmp(field.text, c->config->given) != 0)
		options = field.text;
	err = check_request(c, options, force, resets, why);
	if (err)
		return err;
	if (!supervised_begin_restart())
		return VS_ERR_BUSY;
	if (node && node_leads(node) && !is_stalled(&stall))
		(void)!node_transfer_leadership(node, 0); /* else there is an election */
	err = mount_suspend(c->mount, &(struct vs_cancel){is_stalled, &stall});
	if (!err) {
		logfile(LOG_ID_STOPPING, "%s: restarting", c->mountpoint);
		supervised_restart(options);
	}
	supervised_cancel_restart();
	if (is_stalled(&stall)) {
		snprintf(why, ADMIN_WHY_MAX,
			 "cannot restart while this node is behind: %s; the mount goes on",
			 stall.cause);
		return VS_ERR_BUSY;
	}
	if (c->client)
		client_status(c->client, &client);
	snprintf(why, ADMIN_WHY_MAX,
		 "cannot save the open files for a restart: %.190s; the mount goes on",
		 client.connected || !*client.problem ? vs_err_text(err) : client.problem);
	return err;
}
