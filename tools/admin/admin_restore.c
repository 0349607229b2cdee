/* veristore-admin restore: a new store from a backup, and those it builds on. */
#include "consensus/cluster.h"
#include "engine/base/env_posix.h"
#include "engine/object/object.h"
#include "engine/transfer/transfer.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/backup_chain.h"
#include "tools/admin/output_check.h"
#include "tools/admin/progress_bar.h"
#include "tools/common/human.h"
#include "tools/common/words.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#define USAGE                                                                       \
	"restore FILE... DATA_DIR   create the store DATA_DIR from a full backup\n" \
	"                             and its incremental backups, in any order"

static enum vs_err push_all(const struct admin_client *c, struct zreader *z,
			    struct transfer_import *im, struct transfer_import_result *result)
{
	uint64_t done, total;
	enum vs_err err = VS_OK;
	struct bytes piece = bytes_of("", 1);
	struct bar bar;

	bar_init(&bar, "restore");
	bar.bytes = true;
	while (!err && piece.len) {
		err = atomic_load(c->stop) ? VS_ERR_INTR : zreader_read(z, &piece);
		if (!err && piece.len)
			err = transfer_import_write(im, piece.p, piece.len);
		zreader_progress(z, &done, &total);
		bar_update(&bar, done, total);
	}
	if (!err)
		err = transfer_import_finish(im, result);
	bar_fini(&bar);
	return err && atomic_load(c->stop) ? VS_ERR_INTR : err;
}

/* The new store belongs to no group, and the sessions of the old one have ended. */
static enum vs_err leave_group(struct env *env, char *why, size_t cap)
{
	struct store_config config = {.env = env};
	struct store_report report;
	struct store *s;
	enum vs_err err = store_open(&config, &report, &s), closed;

	if (err) {
		snprintf(why, cap, "%s", report.text);
		return err;
	}
	err = cluster_forget(s);
	/* A named snapshot has the records of removed files that were open, but not their data. */
	if (!err)
		err = object_sweep_sessions(store_keyspace(s), 0);
	closed = store_close(s);
	return err ? err : closed;
}

static enum vs_err restore(const struct admin_client *c, struct backup_chain *chain,
			   const char *dir, struct transfer_import_result *result, char *why,
			   size_t cap)
{
	struct transfer_import_config config = {.base = backup_chain_chunk, .arg = chain};
	struct transfer_import *im = NULL;
	struct env *env;
	enum vs_err err = env_posix_open(dir, true, &env);

	if (err)
		return err;
	config.env = env;
	/* a history of its own: a later backup must not be taken for one of the old store */
	while (!config.cluster_id)
		env->ops->random(env, &config.cluster_id, sizeof config.cluster_id);
	err = transfer_import_open(&config, &im);
	if (!err)
		err = push_all(c, backup_chain_last(chain), im, result);
	transfer_import_close(im);
	if (!err)
		err = leave_group(env, why, cap);
	env_posix_close(env);
	return err;
}

static enum admin_exit failed(const char *dir, enum vs_err err, const char *why)
{
	switch (err) {
	case VS_ERR_INTR:
		admin_say("interrupted; %s is incomplete; restore into it again, or remove it",
			  dir);
		return ADMIN_INTERRUPTED;
	case VS_ERR_EXIST:
		admin_say("%s holds a store already; name a new directory", dir);
		return ADMIN_FAILED;
	case VS_ERR_BAD_SNAPSHOT:
		admin_say("the backup is damaged or incomplete; %s is not usable", dir);
		return ADMIN_FAILED;
	case VS_ERR_NOSPC:
		admin_say("%s: the disk is full; the restore is incomplete", dir);
		return ADMIN_FAILED;
	default:
		admin_say("%s: %s", dir, why[0] ? why : vs_err_text(err));
		return ADMIN_FAILED;
	}
}

enum admin_exit admin_restore(struct admin_client *c, int argc, char **argv)
{
	struct transfer_import_result result = {.lost = 0};
	struct backup_chain *chain;
	char why[512] = "", size[HUMAN_MAX];
	const char *dir;
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, NULL, 2, INT_MAX, USAGE, &rc))
		return rc;
	dir = argv[argc - 1];
	for (int i = 0; i < argc - 1; i++) {
		rc = output_check_new_store(dir, argv[i]);
		if (rc)
			return rc;
	}
	err = backup_chain_open(argv, argc - 1, c->keys, why, sizeof why, &chain);
	if (err) {
		admin_say("%s", why);
		return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : ADMIN_FAILED;
	}
	err = restore(c, chain, dir, &result, why, sizeof why);
	backup_chain_close(chain);
	if (err)
		return failed(dir, err, why);
	words_line(stdout, "%s: the state as of index %" PRIu64 ", %" PRIu64 " objects, %s of data",
		   dir, result.head.index, result.head.counters.objects,
		   human_bytes(result.head.counters.live_bytes, size));
	if (!result.lost)
		return ADMIN_OK;
	admin_say("%" PRIu64 " chunks were damaged when the backup was made; reading them "
		  "fails; veristore-admin backup --list names the files",
		  result.lost);
	return ADMIN_FAILED;
}
