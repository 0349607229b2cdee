#include "tools/control/admin_commands.h"

#include "consensus/cluster/cluster_revocation.h"
#include "engine/base/clock.h"
#include "engine/store/store_files.h"
#include "fs/draft/compact.h"
#include "fs/fuse/mount.h"
#include "fs/snapshot/restore.h"
#include "tools/common/logfile.h"
#include "tools/config/config.h"
#include "tools/control/pace.h"
#include "tools/control/serve_access.h"
#include "tools/control/serve_activity.h"
#include "tools/control/serve_backup.h"
#include "tools/control/serve_backup_schedule.h"
#include "tools/control/serve_cluster.h"
#include "tools/control/serve_history.h"
#include "tools/control/serve_key.h"
#include "tools/control/serve_object.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_remount.h"
#include "tools/control/serve_replace.h"
#include "tools/control/serve_restart.h"
#include "tools/control/serve_snapshot.h"
#include "tools/control/serve_status.h"
#include "tools/control/serve_takeover.h"
#include "tools/control/serve_tier.h"
#include "tools/control/serve_volume.h"
#include "tools/control/serve_volume_heir.h"
#include "tools/health/damaged_files.h"

/* --- long work leaves the machine usable --- */

#define NS_PER_S UINT64_C(1000000000)

struct paced {
	const struct vs_progress *progress;
	struct store *store;
	struct work_pace pace;
};

static struct paced paced_begin(struct store *s, const struct vs_progress *progress)
{
	return (struct paced){progress, s, work_pace_begin(store_last_index(s), clock_mono_ns())};
}

static bool paced_step(void *arg, uint64_t done, uint64_t total)
{
	struct paced *p = arg;
	const uint64_t rest_ns =
		work_pace_rest_ns(&p->pace, store_last_index(p->store), clock_mono_ns());

	if (rest_ns)
		nanosleep(&(struct timespec){0, (long)rest_ns}, NULL);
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

static enum vs_err gc(void *arg, struct bytes request, const struct vs_progress *progress,
		      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct store_gc_result r = {0};
	uint64_t dead_bytes = 0;
	struct paced p = paced_begin(c->store, progress);
	struct vs_progress slow = {paced_step, &p};
	enum vs_err err;

	(void)request;
	(void)why;
	err = vfs_restore_sweep(c->fs, progress);
	if (!err || err == VS_ERR_NOSPC)
		err = compact_all(c->fs, &slow, &dead_bytes);
	if (!err)
		err = store_gc(c->store, &slow, &r);
	if (err)
		return err;
	admin_put_number(w, "contents", r.contents);
	admin_put_number(w, "chunks_freed", r.chunks_freed);
	admin_put_number(w, "freed_bytes", r.bytes_freed + dead_bytes);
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
	struct paced p = paced_begin(c->store, progress);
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

/* --- the state that a command needs --- */

/* A store that is new, joins or is rebuilt is empty at first. */
static bool is_complete(struct replica *r)
{
	struct store_stats stats;

	store_stats(replica_store(r), &stats);
	return stats.applied_index > 0 && node_is_whole(replica_node(r));
}

bool admin_commands_is_other_mount(void *arg, uint64_t minor)
{
	const struct admin_commands *c = arg;
	const uint32_t own = c->mount ? mount_minor(c->mount) : 0;

	return c->config->no_mount || (own && own != minor);
}

bool admin_commands_is_cut_off(void *arg)
{
	const struct admin_commands *c = arg;
	struct node *n = replica_node(c->replica);
	const struct node_peer *leader;
	struct node_status st;

	if (!n)
		return false;
	/* A node without a vote keeps the id of a leader that is out of reach. */
	node_status(n, &st);
	leader = node_status_find(&st, st.leader);
	return !leader || !leader->known || !node_status_find(&st, st.id) || !node_keeps_up(n);
}

bool admin_commands_is_revoked(void *arg, const struct tls_identity *certificate)
{
	const struct admin_commands *c = arg;
	struct cluster *cluster = replica_cluster(c->replica);

	return cluster && (cluster_is_revoked(cluster, certificate->fingerprint) ||
			   cluster_is_revoked(cluster, certificate->digest));
}

enum vs_err admin_commands_await_state(void *arg, enum admin_needs needs, bool *stale, char *why)
{
	const struct admin_commands *c = arg;
	struct node *n = replica_node(c->replica);
	const uint64_t start_ns = clock_mono_ns();
	enum vs_err err;

	if (!n || needs == ADMIN_NO_STATE)
		return VS_OK;
	if (!c->rebuilds) {
		*stale = needs == ADMIN_KNOWN_STATE && !node_keeps_up(n) && is_complete(c->replica);
		if (*stale)
			return VS_OK;
		err = replica_barrier(c->replica);
		if (!err && needs == ADMIN_QUEUED_STATE)
			return serve_await_queues(c->replica);
		/* Only a node that is closing its store gives up well before the timeout. */
		if (err != VS_ERR_NO_QUORUM ||
		    clock_mono_ns() - start_ns >= c->config->cluster.timeout_s * NS_PER_S / 2)
			return err;
	}
	snprintf(why, ADMIN_WHY_MAX,
		 "this node is replacing or closing its store; see veristore-admin health");
	return VS_ERR_BUSY;
}

/* --- arguments that need more than their command's role --- */

static const char *raise_for_path(struct bytes request, enum admin_role *role)
{
	struct admin_field from;

	if (admin_find(request, "from", ADMIN_BYTES, &from) ||
	    !bytes_starts(from.bytes, bytes_text("/")))
		return NULL;
	*role = ADMIN_ROLE_ADMIN;
	return "volume create --from /PATH";
}

/* The members would write to that directory, read that file, or sign requests for that server. */
static const char *raise_for_place(struct bytes request, enum admin_role *role)
{
	struct admin_field f;

	if (admin_find(request, "place", ADMIN_BYTES, &f) &&
	    (admin_find(request, "key_file", ADMIN_BYTES, &f) || !f.bytes.len))
		return NULL;
	*role = ADMIN_ROLE_LOCAL;
	return "setting the place or the key file of the backup schedule";
}

static const char *raise_for_locks(struct bytes request, enum admin_role *role)
{
	struct admin_field f;

	if (admin_find(request, "break_locks", ADMIN_NUMBER, &f))
		return NULL;
	*role = ADMIN_ROLE_LOCAL;
	return "volume delete --break-locks";
}

/* --- requests that only show a setting --- */

static bool sets_no_schedule(struct bytes request)
{
	struct admin_field f;

	for (uint32_t p = SNAPSHOT_HOURLY; p < SNAPSHOT_PERIODS; p++)
		if (!admin_find(request, snapshot_period_name(p), ADMIN_NUMBER, &f))
			return false;
	return admin_find(request, "inherit", ADMIN_NUMBER, &f) || !f.number;
}

static bool has_no_changes(struct bytes request)
{
	struct admin_field f;

	return admin_find(request, "changes", ADMIN_NUMBER, &f) || !f.number;
}

#define ADMIN .role = ADMIN_ROLE_ADMIN
#define PROVISIONER .role = ADMIN_ROLE_PROVISIONER
#define UNLOGGED .is_unlogged = true
#define MONITORED .is_monitored = true
#define ROUTINE .is_routine = true
#define QUEUED .needs = ADMIN_QUEUED_STATE

/* clang-format off: one line a command */
const struct admin_command vs_admin_commands[] = {
	{"status", ADMIN, UNLOGGED, MONITORED, .run = serve_status,
	 .run_without_names = serve_public_status, .needs = ADMIN_NO_STATE},
	{"ops", ADMIN, UNLOGGED, MONITORED, .run = serve_ops, .needs = ADMIN_NO_STATE},
	{"activity", ADMIN, UNLOGGED, MONITORED, .stream = serve_activity, .needs = ADMIN_NO_STATE},
	{"series", ADMIN, UNLOGGED, MONITORED, .stream = serve_series, .needs = ADMIN_NO_STATE},
	{"remount", ROUTINE, .run = serve_remount, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"restart", ROUTINE, .run = serve_restart, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"snapshot", ADMIN, ROUTINE, .run = snapshot, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"snapshot_create", ADMIN, .run = serve_snapshot_create, .lengthy = true, .changes = true},
	{"snapshot_delete", ADMIN, .run = serve_snapshot_delete, .lengthy = true, .changes = true},
	{"snapshot_restore", ADMIN, .run = serve_snapshot_restore, .lengthy = true,
	 .changes = true},
	{"snapshot_plan", ADMIN, UNLOGGED, QUEUED, .run = serve_snapshot_plan, .lengthy = true},
	{"volume_inherit", .run = serve_volume_inherit, .changes = true},
	{"replace", QUEUED, .run = serve_replace, .lengthy = true, .changes = true},
	{"snapshot_schedule", ADMIN, .run = serve_snapshot_schedule, .lengthy = true,
	 .is_query = sets_no_schedule},
	{"snapshot_list", ADMIN, UNLOGGED, MONITORED, .stream = serve_snapshot_list},
	{"snapshot_diff", ADMIN, UNLOGGED, QUEUED, .stream = serve_snapshot_diff},
	{"volume_create", PROVISIONER, QUEUED, .run = serve_volume_create, .lengthy = true,
	 .changes = true, .raise_role = raise_for_path},
	{"volume_resize", PROVISIONER, QUEUED, .run = serve_volume_resize, .lengthy = true,
	 .changes = true},
	{"volume_delete", PROVISIONER, QUEUED, .run = serve_volume_delete, .lengthy = true,
	 .changes = true, .raise_role = raise_for_locks},
	{"capacity", PROVISIONER, UNLOGGED, MONITORED, .run = serve_capacity,
	 .needs = ADMIN_NO_STATE},
	{"volume_list", PROVISIONER, UNLOGGED, MONITORED, .stream = serve_volume_list,
	 .needs = ADMIN_KNOWN_STATE},
	{"volume_snapshot_create", PROVISIONER, .run = serve_snapshot_create, .lengthy = true,
	 .changes = true},
	{"volume_snapshot_delete", PROVISIONER, .run = serve_snapshot_delete, .lengthy = true,
	 .changes = true},
	{"volume_snapshot_restore", ADMIN, .run = serve_snapshot_restore, .lengthy = true,
	 .changes = true},
	{"volume_snapshot_plan", ADMIN, UNLOGGED, QUEUED, .run = serve_snapshot_plan,
	 .lengthy = true},
	{"volume_snapshot_schedule", PROVISIONER, .run = serve_snapshot_schedule, .lengthy = true,
	 .is_query = sets_no_schedule},
	{"volume_snapshot_list", PROVISIONER, UNLOGGED, MONITORED, .stream = serve_snapshot_list},
	{"volume_snapshot_diff", ADMIN, UNLOGGED, QUEUED, .stream = serve_snapshot_diff},
	{"tier_status", ADMIN, UNLOGGED, MONITORED, .run = serve_tier_status, .lengthy = true,
	 .needs = ADMIN_KNOWN_STATE},
	{"tier_flush", ADMIN, ROUTINE, QUEUED, .run = serve_tier_flush, .lengthy = true},
	{"tier_warm", ADMIN, ROUTINE, QUEUED, .run = serve_tier_warm, .lengthy = true},
	{"tier_evict", ADMIN, ROUTINE, QUEUED, .run = serve_tier_evict, .lengthy = true},
	{"tier_detach", ADMIN, .run = serve_tier_detach, .lengthy = true, .changes = true},
	{"tier_take_over", ADMIN, .run = serve_tier_take_over, .lengthy = true, .changes = true},
	{"tier_backup", ADMIN, ROUTINE, .run = serve_tier_backup, .lengthy = true, .changes = true},
	{"tier_drop_backups", ADMIN, .run = serve_tier_drop_backups, .lengthy = true,
	 .changes = true},
	{"sync", ROUTINE, .run = serve_sync, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"gc", ADMIN, ROUTINE, .run = gc, .lengthy = true, .exclusive = true, .changes = true,
	 .needs = ADMIN_KNOWN_STATE},
	{"scrub", ADMIN, ROUTINE, .run = scrub, .lengthy = true, .exclusive = true,
	 .needs = ADMIN_KNOWN_STATE},
	{"kv_put", ADMIN, ROUTINE, .run = serve_kv_put, .changes = true},
	{"kv_get", ADMIN, ROUTINE, .run = serve_kv_get},
	{"kv_del", ADMIN, ROUTINE, .run = serve_kv_del, .changes = true},
	{"kv_scan", ADMIN, ROUTINE, .run = serve_kv_scan},
	{"kv_size", ADMIN, UNLOGGED, .run = serve_kv_size, .lengthy = true},
	{"kv_flush", ADMIN, ROUTINE, .run = serve_kv_flush, .lengthy = true},
	{"kv_bench", ADMIN, ROUTINE, .run = serve_kv_bench, .lengthy = true, .exclusive = true,
	 .changes = true},
	{"object_put", ADMIN, ROUTINE, .stream = serve_object_put, .changes = true},
	{"object_get", ADMIN, ROUTINE, .stream = serve_object_get},
	{"object_head", ADMIN, UNLOGGED, .run = serve_object_head},
	{"object_delete", ADMIN, ROUTINE, .run = serve_object_delete, .changes = true},
	{"object_list", ADMIN, UNLOGGED, .run = serve_object_list},
	{"bucket_create", ADMIN, .run = serve_bucket_create, .changes = true},
	{"bucket_delete", ADMIN, .run = serve_bucket_delete, .changes = true},
	{"key_ensure", ADMIN, .run = serve_key_create, .changes = true},
	{"key_list", ADMIN, UNLOGGED, .run = serve_key_list},
	{"key_delete", ADMIN, .run = serve_key_delete, .lengthy = true, .changes = true},
	{"backup", ADMIN, ROUTINE, .stream = serve_backup,
	 .no_majority = "this node reaches no majority; see veristore-admin health, or back up "
			"another node"},
	{"backup_schedule", ADMIN, .run = serve_backup_schedule, .lengthy = true,
	 .raise_role = raise_for_place, .is_query = has_no_changes},
	{"member", ADMIN, .run = serve_member, .lengthy = true, .changes = true,
	 .needs = ADMIN_NO_STATE},
	{"client_list", ADMIN, UNLOGGED, MONITORED, .stream = serve_client_list,
	 .needs = ADMIN_KNOWN_STATE},
	{"client_evict", ADMIN, .run = serve_client_evict, .lengthy = true, .changes = true},
	{"revoke", ADMIN, .run = serve_revoke, .lengthy = true, .changes = true},
	{"revoke_list", ADMIN, UNLOGGED, MONITORED, .stream = serve_revoke_list,
	 .needs = ADMIN_KNOWN_STATE},
	{"history", ADMIN, UNLOGGED, .stream = serve_history, .needs = ADMIN_KNOWN_STATE},
	{"drill", ADMIN, ROUTINE, .run = serve_drill, .lengthy = true, .exclusive = true,
	 .needs = ADMIN_KNOWN_STATE},
	{"standby_stop", ROUTINE, .run = serve_standby_stop, .needs = ADMIN_NO_STATE},
	{"confirm_loss", ADMIN, .run = serve_confirm_loss, .lengthy = true, .changes = true},
	{"transfer", ADMIN, .run = serve_transfer, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"wait", ADMIN, UNLOGGED, .run = serve_wait, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"rebuild", ADMIN, .run = serve_rebuild, .lengthy = true, .changes = true,
	 .needs = ADMIN_NO_STATE},
	{.name = NULL},
};

const struct admin_command vs_client_commands[] = {
	{"status", .run = serve_status, .needs = ADMIN_NO_STATE},
	{"ops", .run = serve_ops, .needs = ADMIN_NO_STATE},
	{"remount", .run = serve_remount, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"restart", .run = serve_restart, .lengthy = true, .needs = ADMIN_NO_STATE},
	{"sync", .run = serve_sync, .lengthy = true, .needs = ADMIN_NO_STATE},
	{.name = NULL},
};
/* clang-format on */
