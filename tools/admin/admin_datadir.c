/* veristore-admin force-new-cluster, readdress and confirm-move. */
#include "consensus/cluster/datadir.h"
#include "consensus/cluster/takeover.h"
#include "engine/base/env_posix.h"
#include "tools/admin/admin_cluster.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/config/config.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

struct target {
	const char *dir;
	struct env *env;
	struct datadir_info info;
};

static enum vs_err open_target(struct target *t, const char *dir)
{
	enum vs_err err = env_posix_open(dir, false, &t->env);

	t->dir = dir;
	return err ? err : datadir_inspect(t->env, &t->info);
}

/* Close the target and report the outcome.  VS_ERR_INVAL has been explained already. */
static enum admin_exit finish(const struct admin_client *c, struct target *t, enum vs_err err,
			      const char *done)
{
	env_posix_close(t->env);
	if (!err) {
		if (c->json)
			json_line(stdout,
				  json_pack("{sI}", "node", (json_int_t)t->info.identity.node));
		else
			printf("node %u %s\n", t->info.identity.node, done);
		return ADMIN_OK;
	}
	if (err == VS_ERR_INVAL)
		return ADMIN_USAGE;
	if (err == VS_ERR_LOCKED)
		admin_say("%s is in use; stop its daemon first", t->dir);
	else if (err == VS_ERR_NOENT)
		admin_say("%s is not the data directory of a cluster member", t->dir);
	else if (err == VS_ERR_BEHIND)
		admin_say("%s: %s, or use another node's directory", t->dir, vs_err_text(err));
	else if (vs_err_class(err) == VS_CLASS_DAMAGE)
		admin_say("%s is damaged or incomplete (%s); use another node's directory, "
			  "or veristore-admin repair",
			  t->dir, vs_err_text(err));
	else
		admin_say("%s: %s", t->dir, vs_err_text(err));
	return vs_err_class(err) == VS_CLASS_USER ? ADMIN_UNREACHABLE : ADMIN_FAILED;
}

static void tell_age(const struct datadir_info *info)
{
	const time_t then = time(NULL) - (time_t)((info->age_ms + 999) / 1000);
	char age[HUMAN_MAX], date[32];
	struct tm tm;

	if (!info->has_age) {
		fputs("The age of this standby's state is unknown: it has not caught up with its\n"
		      "cluster since it joined or was rebuilt, and may lack any or all of the "
		      "files.\n",
		      stderr);
		return;
	}
	strftime(date, sizeof date, "%F %T UTC", gmtime_r(&then, &tm));
	fprintf(stderr,
		"The state of this standby is %s old: it has all that was written before\n"
		"%s. Later writes may be missing.\n",
		human_seconds((info->age_ms + 999) / 1000, age), date);
}

static void warn_of_force(const struct datadir_info *info, const struct roll_call *call)
{
	if (info->is_standby)
		tell_age(info);
	fprintf(stderr, "Node %u will become the only member of a new cluster.\n",
		info->identity.node);
	if (info->last_index != UINT64_MAX)
		fprintf(stderr, "Its log ends at index %" PRIu64 ".\n", info->last_index);
	if (call->present)
		fprintf(stderr, "These nodes still run, and may have later writes: %s.\n",
			call->ids);
	fputs("Acknowledged writes that it had not received will be lost, and writes that\n"
	      "were never acknowledged may appear. A tier deletes nothing until 'tier take-over'.\n"
	      "The other members will be fenced, and their keys revoked. They can return only\n"
	      "with empty data directories, new ids and new keys.\n",
	      stderr);
	for (uint32_t i = 0; i < info->members.count; i++)
		if (info->members.m[i].id != info->identity.node)
			words_line(stderr, "  node %u (%s)", info->members.m[i].id,
				   info->members.m[i].addr);
}

/* Says why, if the cluster has a successor or a majority, or would have one with this voter. */
static bool is_needless(const struct datadir_info *info, struct roll_call *call)
{
	const struct identity *id = &info->identity;
	const bool can_return = membership_is_voter(&info->members, id->node) &&
				!(id->flags & (IDENTITY_FORCING | IDENTITY_FENCED));

	takeover_roll_call(&info->members, id->node, id->cluster, call);
	if (call->successor) {
		admin_say("node %u has taken over already; join it under a new id, or stop it "
			  "first if this node is to replace it",
			  call->successor);
		return true;
	}
	if (!call->present || call->present + (can_return && !call->has_self) <= call->voters / 2)
		return false;
	if (call->present > call->voters / 2)
		admin_say("the cluster has not lost its majority: nodes %s answer; stop them first "
			  "if it is to be replaced%s",
			  call->ids,
			  info->is_standby ? "; to rehearse a takeover, run veristore-admin drill"
					   : "");
	else
		admin_say("the cluster has not lost its majority: the nodes that answer (%s) have "
			  "one with this node; start it, or stop them first if the cluster is to "
			  "be replaced",
			  call->ids);
	return true;
}

/* The daemon may end before it has answered, so only the store's lock tells. */
static enum vs_err stop_standby(struct admin_client *c, struct target *t)
{
	enum { STOP_MS = 60000, STEP_MS = 50 };
	static struct admin_request request;
	static struct admin_frame answer;
	enum vs_err err;

	c->path = t->dir;
	c->identity = NULL;
	admin_request_init(&request, "standby_stop", false);
	(void)admin_call(c, &request, &answer);
	for (uint32_t ms = 0;
	     (err = datadir_inspect(t->env, &t->info)) == VS_ERR_LOCKED && ms < STOP_MS;
	     ms += STEP_MS) {
		if (atomic_load(c->stop))
			return VS_ERR_INTR;
		usleep(STEP_MS * 1000);
	}
	return err;
}

/* *err is that of open_target, and then of the change.  A refusal is explained, and returned. */
static enum admin_exit force(struct admin_client *c, struct target *t, bool yes, enum vs_err *err)
{
	const bool is_running = *err == VS_ERR_LOCKED;
	struct roll_call call;

	if (is_running && !datadir_peek(t->env, &t->info) && t->info.is_standby)
		*err = VS_OK;
	if (*err)
		return ADMIN_OK;
	if (is_needless(&t->info, &call))
		return ADMIN_FAILED;
	warn_of_force(&t->info, &call);
	if (!yes && !admin_confirmed())
		return ADMIN_USAGE;
	/* The members may have returned while the question was open. */
	if (!yes && is_needless(&t->info, &call))
		return ADMIN_FAILED;
	*err = is_running ? stop_standby(c, t) : VS_OK;
	if (!*err)
		*err = datadir_force_new_cluster(t->env);
	return ADMIN_OK;
}

enum admin_exit admin_force_new_cluster(struct admin_client *c, int argc, char **argv)
{
	bool yes = false;
	const struct admin_option options[] = {{"yes", &yes, NULL}, {0}};
	struct target t = {0};
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, options, 1, 1, "force-new-cluster DATA_DIR [--yes]", &rc))
		return rc;
	if (admin_refuses_mount(argv[0]))
		return ADMIN_UNREACHABLE;
	err = open_target(&t, argv[0]);
	rc = force(c, &t, yes, &err);
	if (rc) {
		env_posix_close(t.env);
		return rc;
	}
	return finish(
		c, &t, err,
		t.info.is_standby
			? "is now a cluster of one; start it with the options that it had, except "
			  "standby, and add nodes with join="
			: "is now a cluster of one; start it as before and add nodes with join=");
}

static bool original_runs(const struct datadir_info *info)
{
	const struct member *self = membership_find(&info->members, info->identity.node);
	struct roll_call call = {0};

	if (self)
		takeover_roll_call(&(struct membership){1, {*self}}, self->id,
				   info->identity.cluster, &call);
	return call.has_self;
}

enum admin_exit admin_confirm_move(struct admin_client *c, int argc, char **argv)
{
	bool yes = false;
	const struct admin_option options[] = {{"yes", &yes, NULL}, {0}};
	struct target t = {0};
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, options, 1, 1, "confirm-move DATA_DIR [--yes]", &rc))
		return rc;
	if (admin_refuses_mount(argv[0]))
		return ADMIN_UNREACHABLE;
	err = open_target(&t, argv[0]);
	if (!err && original_runs(&t.info)) {
		admin_say(
			"node %u is running from another directory, so this copy is not up to date",
			t.info.identity.node);
		env_posix_close(t.env);
		return ADMIN_FAILED;
	}
	if (!err) {
		fprintf(stderr,
			"If node %u has run anywhere else since this copy was made,\n"
			"acknowledged writes may be lost.\n",
			t.info.identity.node);
		err = yes || admin_confirmed() ? datadir_confirm_move(t.env) : VS_ERR_INVAL;
	}
	return finish(c, &t, err,
		      "will vote from its next start on, unless a peer then shows that this copy "
		      "is old; in that case confirm it once more");
}

static bool still_fit(struct membership members, const struct membership *addresses)
{
	for (uint32_t i = 0; i < addresses->count; i++)
		if (membership_set(&members, &addresses->m[i]))
			return false;
	return true;
}

enum admin_exit admin_readdress(struct admin_client *c, int argc, char **argv)
{
	char why[CONFIG_WHY_MAX];
	struct membership addresses = {0};
	struct target t = {0};
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, NULL, 2, 2,
			"readdress DATA_DIR ID@HOST:PORT[+ID@HOST:PORT...]", &rc))
		return rc;
	if (config_members(argv[1], &addresses, why)) {
		admin_say("invalid addresses: %s", why);
		return ADMIN_USAGE;
	}
	if (admin_refuses_mount(argv[0]))
		return ADMIN_UNREACHABLE;
	err = open_target(&t, argv[0]);
	/* A damaged store needs the addresses too, in order to be rebuilt. */
	if (vs_err_class(err) == VS_CLASS_DAMAGE)
		err = VS_OK;
	for (uint32_t i = 0; i < addresses.count && t.info.members.count && !err; i++) {
		if (membership_find(&t.info.members, addresses.m[i].id))
			continue;
		admin_say("%s: there is no node %u in this cluster", t.dir, addresses.m[i].id);
		err = VS_ERR_INVAL;
	}
	if (!err && !still_fit(t.info.members, &addresses)) {
		admin_say("the addresses of all members together are too long");
		err = VS_ERR_INVAL;
	}
	if (!err)
		err = datadir_readdress(t.env, &addresses);
	return finish(c, &t, err,
		      "has the new addresses; do the same on every node, "
		      "then start each with its new address in its options");
}
