#include "tools/server/admin_commands.h"

#include "fs/fuse/mount.h"
#include "fs/snapshot/restore.h"
#include "tools/common/logfile.h"
#include "tools/server/damaged_files.h"
#include "tools/server/restart_check.h"
#include "tools/server/serve_access.h"
#include "tools/server/serve_backup.h"
#include "tools/server/serve_cluster.h"
#include "tools/server/serve_key.h"
#include "tools/server/serve_object.h"
#include "tools/server/serve_remount.h"
#include "tools/server/serve_snapshot.h"
#include "tools/server/serve_status.h"
#include "tools/server/serve_tier.h"
#include "tools/supervise/supervised.h"

/* --- long work leaves the machine usable: it rests as long as it worked ------------------ */

#define REST_NS_MIN 1000000u /* a shorter sleep takes far longer than requested */
#define REST_NS_MAX 50000000u

struct paced {
	const struct vs_progress *progress;
	uint64_t worked_from_ns;
};

static bool paced_step(void *arg, uint64_t done, uint64_t total)
{
	struct paced *p = arg;
	uint64_t worked = opstats_now_ns() - p->worked_from_ns;
	struct timespec rest = {0, (long)(worked < REST_NS_MAX ? worked : REST_NS_MAX)};

	if (worked >= REST_NS_MIN) {
		nanosleep(&rest, NULL);
		p->worked_from_ns = opstats_now_ns();
	}
	return p->progress->step(p->progress->arg, done, total);
}

/* --- work ------------------------------------------------------------------------------ */

static enum vs_err snapshot(void *arg, struct bytes request, const struct vs_progress *progress,
			    struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct store_checkpoint_result r = {0};
	enum vs_err err;

	(void)request;
	(void)progress;
	(void)why;
	err = store_checkpoint(c->store, &r);
	if (err)
		return err;
	admin_put_number(w, "index", r.index);
	admin_put_number(w, "duration_ns", r.duration_ns);
	admin_put_number(w, "written_bytes", r.bytes_written);
	admin_put_number(w, "freed_bytes", r.bytes_freed);
	return VS_OK;
}

static enum vs_err sync_all(void *arg, struct bytes request, const struct vs_progress *progress,
			    struct writer *w, char *why)
{
	const struct admin_commands *c = arg;

	(void)request;
	(void)progress;
	(void)w;
	(void)why;
	return fs_sync(c->fs);
}

/* On success the connection ends with the process. */
static enum vs_err restart(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct node *node = c->replica ? replica_node(c->replica) : NULL;
	struct admin_field force;
	const char *obstacle;
	enum vs_err err;

	(void)progress;
	(void)w;
	if (!supervised_memory() || !c->mount)
		return VS_ERR_NOTSUP;
	obstacle = admin_find(request, "force", ADMIN_NUMBER, &force) ? restart_worker_obstacle(c)
								      : NULL;
	if (obstacle) {
		snprintf(why, ADMIN_WHY_MAX,
			 "the next start would fail: %s; the mount goes on (--force restarts "
			 "anyway)",
			 obstacle);
		return VS_ERR_PERM;
	}
	if (!supervised_begin_restart())
		return VS_ERR_BUSY;
	if (node && node_leads(node))
		(void)!node_transfer_leadership(node, 0); /* else there is an election */
	err = mount_suspend(c->mount);
	if (!err) {
		logfile(LOG_ID_STOPPING, "%s: restarting", c->mountpoint);
		supervised_restart();
	}
	snprintf(why, ADMIN_WHY_MAX,
		 "cannot save the open files for a restart: %s; the mount goes on",
		 vs_err_text(err));
	supervised_cancel_restart();
	return err;
}

static enum vs_err gc(void *arg, struct bytes request, const struct vs_progress *progress,
		      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct store_gc_result r = {0};
	struct paced p = {progress, opstats_now_ns()};
	struct vs_progress slow = {paced_step, &p};
	enum vs_err err;

	(void)request;
	(void)why;
	err = vfs_restore_sweep(c->fs, progress);
	if (!err || err == VS_ERR_NOSPC)
		err = store_gc(c->store, &slow, &r);
	if (err)
		return err;
	admin_put_number(w, "contents", r.contents);
	admin_put_number(w, "chunks_freed", r.chunks_freed);
	admin_put_number(w, "freed_bytes", r.bytes_freed);
	admin_put_number(w, "segments_cleaned", r.segments_cleaned);
	admin_put_number(w, "moved_bytes", r.bytes_moved);
	admin_put_number(w, "leaked_chunks", r.leaked_chunks);
	return VS_OK;
}

static enum vs_err scrub(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct store_scrub_result r = {0};
	struct paced p = {progress, opstats_now_ns()};
	struct vs_progress slow = {paced_step, &p};
	struct node *n = replica_node(c->replica);
	uint64_t id = store_now_ns(c->store);
	struct damaged_files damaged;
	enum vs_err err;

	(void)request;
	if (n)
		node_scrub(n, id);
	err = store_scrub(c->store, &slow, &r);
	if (!err)
		err = serve_tier_scrub(c, progress, &r, w, why);
	if (err)
		return err;
	if (r.errors)
		logfile(LOG_ID_DAMAGE, "scrub found %llu damaged pieces; the first: %s",
			(unsigned long long)r.errors, r.first_error);
	serve_put_scrub(&r, w);
	damaged_files_find(c->store, &damaged);
	damaged_files_put(&damaged, w);
	return n ? serve_put_scrubs(n, id, &r, progress, w) : VS_OK;
}

/* clang-format off: one line a command */
const struct admin_command vs_admin_commands[] = {
	{"status", false, false, serve_status, NULL, false},
	{"ops", false, false, serve_ops, NULL, false},
	{"remount", true, false, serve_remount, NULL, false},
	{"restart", true, false, restart, NULL, false},
	{"snapshot", true, false, snapshot, NULL, false},
	{"snapshot_create", true, false, serve_snapshot_create, NULL, true},
	{"snapshot_delete", true, false, serve_snapshot_delete, NULL, true},
	{"snapshot_restore", true, false, serve_snapshot_restore, NULL, true},
	{"snapshot_plan", true, false, serve_snapshot_plan, NULL, false},
	{"snapshot_schedule", true, false, serve_snapshot_schedule, NULL, false},
	{"snapshot_list", false, false, NULL, serve_snapshot_list, false},
	{"snapshot_diff", false, false, NULL, serve_snapshot_diff, false},
	{"tier_status", true, false, serve_tier_status, NULL, false},
	{"tier_flush", true, false, serve_tier_flush, NULL, false},
	{"tier_warm", true, false, serve_tier_warm, NULL, false},
	{"tier_evict", true, false, serve_tier_evict, NULL, false},
	{"tier_detach", true, false, serve_tier_detach, NULL, false},
	{"tier_take_over", true, false, serve_tier_take_over, NULL, true},
	{"tier_backup", true, false, serve_tier_backup, NULL, true},
	{"tier_drop_backups", true, false, serve_tier_drop_backups, NULL, true},
	{"sync", true, false, sync_all, NULL, false},
	{"gc", true, true, gc, NULL, true},
	{"scrub", true, true, scrub, NULL, false},
	{"kv_put", false, false, serve_kv_put, NULL, true},
	{"kv_get", false, false, serve_kv_get, NULL, false},
	{"kv_del", false, false, serve_kv_del, NULL, true},
	{"kv_scan", false, false, serve_kv_scan, NULL, false},
	{"kv_size", true, false, serve_kv_size, NULL, false},
	{"kv_flush", true, false, serve_kv_flush, NULL, false},
	{"kv_bench", true, true, serve_kv_bench, NULL, true},
	{"object_put", false, false, NULL, serve_object_put, true},
	{"object_get", false, false, NULL, serve_object_get, false},
	{"object_head", false, false, serve_object_head, NULL, false},
	{"object_delete", false, false, serve_object_delete, NULL, true},
	{"object_list", false, false, serve_object_list, NULL, false},
	{"bucket_create", false, false, serve_bucket_create, NULL, true},
	{"bucket_delete", false, false, serve_bucket_delete, NULL, true},
	{"key_add", false, false, serve_key_create, NULL, true},
	{"key_create", false, false, serve_key_create, NULL, true},
	{"key_list", false, false, serve_key_list, NULL, false},
	{"key_delete", true, false, serve_key_delete, NULL, true},
	{"backup", false, false, NULL, serve_backup, false},
	{"member", true, false, serve_member, NULL, true},
	{"client_list", false, false, NULL, serve_client_list, false},
	{"client_evict", true, false, serve_client_evict, NULL, true},
	{"revoke", true, false, serve_revoke, NULL, true},
	{"revoke_list", false, false, NULL, serve_revoke_list, false},
	{"transfer", true, false, serve_transfer, NULL, false},
	{"wait", true, false, serve_wait, NULL, false},
	{"rebuild", true, false, serve_rebuild, NULL, true},
	{NULL, false, false, NULL, NULL, false},
};

const struct admin_command vs_client_commands[] = {
	{"status", false, false, serve_status, NULL, false},
	{"ops", false, false, serve_ops, NULL, false},
	{"remount", true, false, serve_remount, NULL, false},
	{"restart", true, false, restart, NULL, false},
	{"sync", true, false, sync_all, NULL, false},
	{NULL, false, false, NULL, NULL, false},
};
/* clang-format on */
