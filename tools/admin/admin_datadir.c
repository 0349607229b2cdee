/* veristore-admin force-new-cluster, readdress and confirm-move. */
#include "consensus/cluster/datadir.h"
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

static void warn_of_force(const struct datadir_info *info)
{
	if (info->is_standby)
		tell_age(info);
	fprintf(stderr,
		"Node %u will become the only member of a new cluster.\n"
		"Its log ends at index %" PRIu64 ". Acknowledged writes that it had not received\n"
		"will be lost, and writes that were never acknowledged may appear.\n"
		"The other members will be fenced. Keep them stopped: they can return only\n"
		"with empty data directories. A tier deletes nothing until 'tier take-over'.\n",
		info->identity.node, info->last_index);
	for (uint32_t i = 0; i < info->members.count; i++)
		if (info->members.m[i].id != info->identity.node)
			words_line(stderr, "  node %u (%s)", info->members.m[i].id,
				   info->members.m[i].addr);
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
	if (!err) {
		warn_of_force(&t.info);
		err = yes || admin_confirmed() ? datadir_force_new_cluster(t.env) : VS_ERR_INVAL;
	}
	return finish(
		c, &t, err,
		t.info.is_standby
			? "is now a cluster of one; start it without the option standby, "
			  "and add nodes with join="
			: "is now a cluster of one; start it as before and add nodes with join=");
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
