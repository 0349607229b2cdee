#include "tools/daemon/daemon.h"

#include "consensus/cluster/datadir.h"
#include "consensus/service/activity.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/env_overlay.h"
#include "engine/base/env_posix.h"
#include "engine/base/worker.h"
#include "tools/common/advice.h"
#include "tools/common/key_file.h"
#include "tools/common/logfile.h"
#include "tools/control/admin_commands.h"
#include "tools/control/backup_runner.h"
#include "tools/control/maintenance.h"
#include "tools/control/restart_check.h"
#include "tools/control/restart_store.h"
#include "tools/control/serve_activity.h"
#include "tools/control/serve_history.h"
#include "tools/control/start_check.h"
#include "tools/control/wire/admin_io.h"
#include "tools/daemon/admin_door.h"
#include "tools/daemon/background.h"
#include "tools/daemon/clustering.h"
#include "tools/daemon/disk_place.h"
#include "tools/daemon/early_admin.h"
#include "tools/daemon/endpoint.h"
#include "tools/daemon/http.h"
#include "tools/daemon/shortage.h"
#include "tools/daemon/shutdown.h"
#include "tools/daemon/tiering.h"
#include "tools/daemon/unused_store.h"
#include "tools/supervise/continuity.h"
#include "tools/supervise/supervised.h"

#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A killed daemon holds its lock until its last I/O is done. */
#define LOCK_WAIT_MS 10000
#define LOCK_STEP_MS 50
#define DRAIN_MS 10000
#define PID_RETRY_MS 2000u
#define S3_RETRY_MS 1000u

struct daemon {
	struct process process;
	const struct config *config; /* that of the process */
	const char *data_dir;        /* absolute */
	struct keyring *keys;        /* of tier-key=; NULL: none */
	struct env *disk;
	struct env *env;     /* waits where disk runs out of something */
	struct env *overlay; /* keeps a member that is mounted alone unchanged; else NULL */
	struct store *store;
	struct replica *replica;
	struct fs *fs;
	struct mutex fs_mutex;
	bool fs_running GUARDED_BY(fs_mutex); /* the node's threads may use fs */
	bool fs_paused;                       /* while the replica replaces its store */
	struct admin_server *admin;
	int pause_fd; /* of admin_announce_pause; or -1 */
	struct admin_commands commands;
	struct http_server *http; /* NULL: none */
	struct endpoint s3;
	struct worker s3_retry; /* it owns s3 while it runs, and needs the store */
	struct maintenance *maintenance;
	struct history_mark *mark; /* or NULL; see continuity.h */
	struct activity *activity; /* it outlasts the replacement of the store */
	struct worker restart_check, disk_probe, pid_retry, activity_update;
	bool has_pid_file;
	atomic_bool is_store_unused; /* this start has created it; see has_unused_store */
	atomic_bool is_refused;      /* by its cluster, while that store was unused */
	struct shutdown_guard guard;
};

/* --- the store ---------------------------------------------------------------------- */

/*
 * Who holds data_dir: true and its process when a daemon is there and stays.  A dying one
 * still takes connections; only a living one refuses an empty request, or hangs.
 */
static bool holder_of(const char *data_dir, int *pid)
{
	static struct admin_frame answer;
	enum vs_err err;
	uint32_t uid;
	int fd;

	if (admin_connect(data_dir, 1000, &fd))
		return false;
	if (!admin_peer(fd, &uid, pid))
		*pid = 0;
	err = admin_send(fd, ADMIN_REQUEST, bytes_of("", 0), 1000);
	if (!err)
		err = admin_receive(fd, LOCK_WAIT_MS, NULL, &answer);
	close(fd);
	return err != VS_ERR_END;
}

static bool refuse_locked(const struct daemon *d, int pid)
{
	char where[CONFIG_PATH_MAX];

	if (mountpoint_of(d->data_dir, where))
		return process_cannot_start(
			"data directory %s is in use by process %d and mounted on %s", d->data_dir,
			pid, where);
	if (pid)
		return process_cannot_start("data directory %s is in use by process %d",
					    d->data_dir, pid);
	return process_cannot_start("data directory %s is in use by another veristore process",
				    d->data_dir);
}

/* text: what the store says itself, which is all there is to say; or "". */
static bool store_unusable(const struct daemon *d, const char *text, enum vs_err err)
{
	if (*text)
		return process_cannot_start("data directory %s: %s", d->data_dir, text);
	return process_cannot_start("data directory %s: %s%s", d->data_dir, vs_err_text(err),
				    advice(err));
}

/* A remount outlives the replacement of the store. */
static bool is_read_only(struct daemon *d)
{
	return d->commands.config ? atomic_load(&d->commands.read_only) : d->config->read_only;
}

/* Replace the closed store by an empty one.  Once mounted, wait for as long as that takes. */
static bool heal(struct daemon *d, enum vs_err damage)
{
	char why[CONFIG_WHY_MAX];

	if (!process_open_log(&d->process))
		return false;
	if (is_read_only(d))
		return process_cannot_start(
			"data directory %s: %s, and a read-only mount does not rebuild "
			"the store; start this node without ro to rebuild it from the "
			"others; if this is the last copy, use veristore-admin repair",
			d->data_dir, vs_err_text(damage));
	return clustering_heal(d->config, d->env, damage, d->fs != NULL, &d->process.on_signal,
			       why) ||
	       process_cannot_start("data directory %s: %s", d->data_dir, why);
}

/* Outside its cluster, a member's store can only be read. */
static enum vs_err open_checked(struct daemon *d, struct store_config sc,
				struct store_report *report)
{
	enum vs_err err = VS_OK;

	if (!sc.member && !d->overlay)
		err = datadir_check_standalone(d->disk, report->text, sizeof report->text);
	if (err == VS_ERR_CONFIG && d->config->read_only)
		err = env_overlay_open(d->disk, &d->overlay);
	if (d->overlay)
		sc.env = d->overlay;
	return err ? err : store_open(&sc, report, &d->store);
}

static bool open_store(struct daemon *d, struct store_report *report)
{
	const struct config *c = d->config;
	struct store_config sc = {.cache_bytes = c->cache_bytes,
				  .chunk_bytes = c->chunk_bytes,
				  .segment_bytes = c->segment_bytes,
				  .create = !supervised_resumes() || c->cluster.node,
				  .member = c->cluster.node != 0};
	int waited = 0, pid = 0;
	enum vs_err err = d->disk ? VS_OK : env_posix_open(d->data_dir, true, &d->disk);

	if (!err && !d->env)
		err = shortage_open_env(&d->process, d->disk, &d->env);
	if (err)
		return store_unusable(d, "", err);
	sc.env = d->env;
	for (;;) {
		memset(report, 0, sizeof *report);
		err = open_checked(d, sc, report);
		if (err != VS_ERR_LOCKED || waited >= LOCK_WAIT_MS || holder_of(d->data_dir, &pid))
			break;
		usleep(LOCK_STEP_MS * 1000);
		waited += LOCK_STEP_MS;
	}
	/* A missing store would have been created, so this one has lost its log directory. */
	if (err == VS_ERR_NOENT && sc.member)
		err = VS_ERR_CORRUPT_SEGMENT;
	if (sc.member && replica_rebuild_cures(err)) {
		if (!heal(d, err))
			return false;
		err = store_open(&sc, report, &d->store);
	}
	if (d->fs && vs_err_is_shortage(err))
		shortage_exit(&d->process, err);
	if (err == VS_ERR_LOCKED)
		return refuse_locked(d, pid);
	if (err)
		return store_unusable(d, report->text, err);
	return true;
}

static void log_report(const struct daemon *d, const struct store_report *r)
{
	const char *dir = d->data_dir;

	if (r->created)
		logfile(LOG_ID_CREATED, "new store in %s", dir);
	else if (r->clean)
		logfile(LOG_ID_OPENED, "store in %s opened; the last shutdown was clean", dir);
	else
		logfile(LOG_ID_RECOVERED,
			"store in %s recovered: %llu records behind the checkpoint, last index "
			"%llu",
			dir, (unsigned long long)r->replayed,
			(unsigned long long)r->log.last_index);
	if (r->log.damaged_records)
		logfile(LOG_ID_DAMAGE,
			"the log has %llu damaged records; what is needed of them will be fetched "
			"from the other nodes; check the disk",
			(unsigned long long)r->log.damaged_records);
	if (r->log.lost_from)
		logfile(LOG_ID_DAMAGE,
			"%s; the entries from %llu on will be fetched from the other nodes; check "
			"the disk",
			r->log.text, (unsigned long long)r->log.lost_from);
	if (r->log.torn_tail && d->config->cluster.node)
		logfile(LOG_ID_TORN_TAIL,
			"the last write to the log is incomplete or damaged, and was dropped; if "
			"it was acknowledged, another node has it");
	else if (r->log.torn_tail)
		logfile(LOG_ID_TORN_TAIL, "an unfinished record at the end of the log was dropped");
}

/* --- files beside the store ----------------------------------------------------------- */

/* It is for people and scripts only, so a full disk must not keep the store closed. */
static bool write_pid(const struct daemon *d)
{
	char path[CONFIG_PATH_MAX + 32], text[32];
	bool written;
	int fd, n;

	snprintf(path, sizeof path, "%s/" ADMIN_PID_FILE, d->data_dir);
	n = snprintf(text, sizeof text, "%d\n", (int)getpid());
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
	written = fd >= 0 && write(fd, text, (size_t)n) == n;
	if (fd >= 0)
		close(fd);
	return written;
}

static uint32_t retry_pid(void *daemon, bool timed_out)
{
	struct daemon *d = daemon;

	(void)timed_out;
	d->has_pid_file = write_pid(d);
	return d->has_pid_file ? WORKER_IDLE : PID_RETRY_MS;
}

static void remove_pid(const struct daemon *d)
{
	char path[CONFIG_PATH_MAX + 32];

	snprintf(path, sizeof path, "%s/" ADMIN_PID_FILE, d->data_dir);
	unlink(path);
}

/* --- the S3 endpoint --- */

/* Programs use the mount of a resumed worker, so that goes on without the endpoint. */
static bool survives_endpoint(struct daemon *d, const char *why)
{
	if (!supervised_keeps_trying())
		return process_cannot_start("%s", why);
	logfile(LOG_ID_SERVICE_DOWN, "%s; trying again", why);
	endpoint_close(&d->s3);
	return true;
}

static uint32_t retry_endpoint(void *arg, bool timed_out)
{
	struct daemon *d = arg;
	char why[CONFIG_WHY_MAX];

	(void)timed_out;
	if (d->s3.gateway)
		return WORKER_IDLE;
	if (endpoint_open(&d->s3, d->config, why) ||
	    endpoint_start(&d->s3, d->config, d->fs, d->activity, why)) {
		endpoint_close(&d->s3);
		return S3_RETRY_MS;
	}
	d->commands.s3 = gateway_stats(d->s3.gateway);
	return WORKER_IDLE;
}

/* --- the admin server --- */

static enum vs_err start_admin(struct daemon *d)
{
	bool read_only = is_read_only(d);
	struct admin_server_config ac = {.data_dir = d->data_dir,
					 .commands = vs_admin_commands,
					 .arg = &d->commands,
					 .await_state = admin_commands_await_state,
					 .is_other_mount = admin_commands_is_other_mount,
					 .is_cut_off = admin_commands_is_cut_off,
					 .is_revoked = admin_commands_is_revoked,
					 .note_caller = serve_note_caller,
					 .record = serve_record,
					 .read_only = &d->commands.read_only};
	enum vs_err err = maintenance_start(d->store, replica_node(d->replica), d->config->scrub_s,
					    &d->maintenance);

	if (err)
		return err;
	maintenance_manage_snapshots(d->maintenance, d->replica, d->fs);
	d->commands =
		(struct admin_commands){.store = d->store,
					.maintenance = d->maintenance,
					.activity = d->activity,
					.replica = d->replica,
					.fs = d->fs,
					.mount = d->process.mount,
					.data_dir = d->data_dir,
					.given = &d->process.given,
					.disk = d->disk,
					.mountpoint = d->process.place.path,

					.config = d->config,
					.s3 = d->s3.gateway ? gateway_stats(d->s3.gateway) : NULL,
					.s3_url = d->s3.url,
					.first_key_id = keyring_id(d->keys, 0),
					.read_only = read_only,
					.never_writable = d->overlay != NULL};
	http_attach(d->http, &d->commands);
	if (replica_node(d->replica) || tiering_is_used(d->config, d->store))
		err = worker_start(&d->restart_check, restart_check_step, &d->commands);
	else if (*d->config->http || *d->config->s3.address)
		err = worker_start(&d->restart_check, restart_lookup_step, &d->commands);
	if (!err && !d->overlay)
		err = worker_start(&d->disk_probe, restart_probe_step, &d->commands);
	if (!err && *d->config->s3.address && !d->s3.gateway)
		err = worker_start(&d->s3_retry, retry_endpoint, d);
	if (!err)
		err = worker_start(&d->activity_update, serve_activity_step, &d->commands);
	if (!err && !d->has_pid_file)
		err = worker_start(&d->pid_retry, retry_pid, d);
	if (!err && !d->overlay)
		err = backup_runner_start(&d->commands, d->keys);
	early_admin_end();
	if (!err)
		err = admin_server_start(&ac, &d->admin);
	admin_door_open(d->admin);
	return err;
}

static void stop_admin(struct daemon *d)
{
	http_attach(d->http, NULL);
	admin_door_close(d->admin);
	admin_server_stop(d->admin);
	(void)worker_stop(&d->restart_check);
	(void)worker_stop(&d->disk_probe);
	(void)worker_stop(&d->pid_retry);
	(void)worker_stop(&d->activity_update);
	(void)worker_stop(&d->s3_retry);
	backup_runner_stop(&d->commands);
	maintenance_stop(d->maintenance);
	d->admin = NULL;
	d->maintenance = NULL;
}

/* --- ends ----------------------------------------------------------------------------------- */

/* A member without an identity, or with one that is refused for good, is known to nobody. */
static bool has_unused_store(struct daemon *d)
{
	if (!d->is_store_unused || !d->store)
		return false;
	if (!unused_store_has_identity(d->data_dir))
		return !d->config->cluster.node || !d->replica;
	return clustering_is_foreign() && !store_last_index(d->store);
}

/* Nothing may be acknowledged any more, so not even an orderly exit. */
static void device_failed(void *arg, enum vs_err err)
{
	struct daemon *d = arg;
	char text[320];

	if (vs_err_is_shortage(err))
		shortage_exit(&d->process, err);
	if (err == VS_ERR_INTERNAL)
		snprintf(text, sizeof text,
			 "this node has found a contradiction: the daemon ends, "
			 "nothing more is acknowledged; see the log before this line");
	else if (err == VS_ERR_TOOBIG)
		snprintf(text, sizeof text,
			 "this node has received a log entry that is larger than its segments; "
			 "keep its data directory, and replace the members whose segment= differs "
			 "from the majority's");
	else if (err != VS_ERR_CONFIG)
		snprintf(text, sizeof text,
			 "the device under the data directory failed (%s)%s: the daemon ends, "
			 "nothing more is acknowledged; check the disk, then mount again",
			 vs_err_text(err),
			 err == VS_ERR_IO_SYNC ? ", or its files were replaced or overwritten"
					       : "");
	else
		snprintf(text, sizeof text, "this node cannot take part in its cluster: %s",
			 *clustering_why() ? clustering_why() : vs_err_text(err));
	logfile(LOG_ID_DEVICE_FAILED, "%s: %s", d->data_dir, text);
	background_failed(text);
	if (err != VS_ERR_CONFIG || !has_unused_store(d))
		_exit(DAEMON_DEVICE_FAILED);
	/* It has nothing to acknowledge, and its store can go only when its threads have ended. */
	d->is_refused = true;
	kill(getpid(), SIGTERM);
}

/* --- the replica --------------------------------------------------------------------------- */

static void drain(void *arg)
{
	struct daemon *d = arg;

	mutex_lock(&d->fs_mutex);
	if (d->fs_running)
		fs_drain(d->fs, DRAIN_MS);
	mutex_unlock(&d->fs_mutex);
}

static void set_fs_running(struct daemon *d, bool running)
{
	mutex_lock(&d->fs_mutex);
	d->fs_running = running;
	mutex_unlock(&d->fs_mutex);
}

/* The mount stays, and so do open files: calls wait as they do for a majority. */
static void pause_users(void *arg)
{
	struct daemon *d = arg;

	if (d->mark)
		d->mark->is_kept = false; /* the next store is verified against it */
	if (d->fs && !d->fs_paused) {
		fs_pause(d->fs);
		d->fs_paused = true;
	}
	d->pause_fd = admin_announce_pause(d->data_dir);
	stop_admin(d);
}

static enum vs_err open_next_store(void *arg, enum vs_err damage, struct store **out)
{
	struct daemon *d = arg;
	struct store_report report;

	d->store = NULL;
	if ((damage && !heal(d, damage)) || !open_store(d, &report))
		return VS_ERR_STOPPED;
	*out = d->store;
	return VS_OK;
}

static bool replica_unusable(const struct daemon *d, enum vs_err err)
{
	uint32_t node = d->config->cluster.node;

	if (!d->store)
		return false; /* open_next_store has said why */
	if (node && *clustering_why())
		return process_cannot_start("node %u cannot take part: %s", node, clustering_why());
	return store_unusable(d, "", err);
}

/* The admin server answers while the node catches up. */
static void reopened(void *arg, enum vs_err err)
{
	struct daemon *d = arg;

	if (vs_err_is_shortage(err))
		shortage_exit(&d->process, err);
	if (err) {
		(void)replica_unusable(d, err);
		if (d->process.mount && process_is_to_end(&d->process) &&
		    !atomic_load(&d->process.ending))
			(void)mountpoint_detach(d->process.place.path);
		_exit(DAEMON_DEVICE_FAILED);
	}
	err = d->fs ? start_admin(d) : VS_OK;
	if (err)
		shortage_exit(&d->process, err);
	if (d->pause_fd >= 0)
		close(d->pause_fd);
	d->pause_fd = -1;
}

static bool refuse_other_history(const struct daemon *d)
{
	return process_cannot_start("%s is not the store that this mount has served, or is an "
				    "older copy; unmount it and mount again",
				    d->data_dir);
}

/* A single node asks before it writes, and a member after it has caught up. */
static bool continues_history(struct daemon *d)
{
	const enum vs_err err =
		d->mark && !d->mark->is_kept ? history_verify_mark(d->store, d->mark) : VS_OK;

	if (err == VS_ERR_CONFIG)
		return refuse_other_history(d);
	return !err || store_unusable(d, "", err);
}

static void resume_users(void *arg)
{
	struct daemon *d = arg;
	enum vs_err err;

	if (!continues_history(d))
		_exit(DAEMON_DEVICE_FAILED);
	err = fs_resume(d->fs);
	if (err)
		device_failed(d, err);
	d->fs_paused = false;
}

static bool open_replica(struct daemon *d)
{
	struct cluster_config cc;
	struct tier_config tc;
	struct replica_config rc = {.store = d->store,
				    .session =
					    supervised_resumes() ? supervised_memory()->session : 0,
				    .mark = d->mark,
				    .uid = geteuid(),
				    .gid = getegid(),
				    .failed = device_failed,
				    .arg = d,
				    .read_only = d->config->read_only,
				    .tier = &tc,
				    .env = d->env,
				    .open_store = open_next_store,
				    .users = {drain, pause_users, reopened, resume_users}};
	enum vs_err err;

	d->activity = activity_new(clock_mono_ns());
	if (!d->activity)
		return replica_unusable(d, VS_ERR_NOMEM);
	tiering_config(d->config, d->keys, &tc);
	tc.passive = d->overlay != NULL;
	tc.place = disk_place(d->data_dir);
	if (d->config->cluster.node) {
		clustering_config(d->config, &cc);
		cc.cancel = &d->process.on_signal;
		cc.session = rc.session;
		cc.activity = d->activity;
		cc.disk = d->overlay ? NULL : d->disk;
		rc.cluster = &cc;
		rc.rebuilds = true;
	}
	env_retry_set_starting(d->env, !rc.cluster);
	err = replica_open(&rc, &d->replica);
	env_retry_set_starting(d->env, false);
	return !err || replica_unusable(d, err);
}

/* --- start and end ------------------------------------------------------------------------- */

static void stopping(void *arg)
{
	struct daemon *d = arg;

	replica_replacer_stop(d->replica);
	shutdown_guard_start(&d->guard, replica_node(d->replica),
			     process_stop_timeout_ms(&d->process));
	/* Before the mount goes: an S3 request may be waiting for the kernel. */
	(void)worker_stop(&d->s3_retry);
	endpoint_stop(&d->s3);
}

static void log_expiry(struct bytes path, bool for_space)
{
	logfile(LOG_ID_EXPIRED, "deleting files in %.*s, because %s", (int)path.len,
		(const char *)path.p, for_space ? "space is short" : "they have expired");
}

static bool load_tier_keys(struct daemon *d, char why[CONFIG_WHY_MAX])
{
	keyring_free(d->keys);
	d->keys = NULL;
	return !*d->config->tier_key ||
	       key_file_load(d->config->tier_key, &d->keys, why, CONFIG_WHY_MAX);
}

/* The last worker may have crashed while the files were being replaced. */
static void await_keys(struct daemon *d)
{
	const struct config *c = d->config;
	char why[CONFIG_WHY_MAX];

	while ((!load_tier_keys(d, why) && !tiering_is_detached(d->store)) ||
	       (d->keys && tiering_check_keys(c, d->keys, d->store, why)) ||
	       (*c->cluster.cert && start_check_certificates(&c->cluster, NULL, why))) {
		early_admin_report_keys(why);
		early_admin_start(d->data_dir);
		process_pause_for_keys(why);
	}
	early_admin_report_keys("");
}

/* Everything up to serving.  False: it was said why; take_down undoes the rest. */
static bool set_up(struct daemon *d)
{
	char why[CONFIG_WHY_MAX] = "";
	struct store_report report = {0};
	struct fs_config fc = process_fs_config(&d->process);
	enum vs_err err;

	if (!supervised_resumes() && !load_tier_keys(d, why))
		return process_cannot_start("%s", why);
	if (!process_find_place(&d->process) || !open_store(d, &report))
		return false;
	d->is_store_unused = report.created && !unused_store_has_identity(d->data_dir);
	if (d->is_store_unused)
		background_fail_at_exit();
	if (!process_open_log(&d->process))
		return false;
	log_report(d, &report);
	if (!continuity_accepts_directory(d->data_dir, report.created))
		return refuse_other_history(d);
	if (!d->overlay && !d->config->no_mount)
		d->mark = continuity_begin(d->env, d->config->cluster.node);
	if (!d->config->cluster.node && !continues_history(d))
		return false;
	if (supervised_resumes())
		await_keys(d);
	if (!tiering_check(d->config, d->keys, d->store, why))
		return process_cannot_start("%s", why);
	d->has_pid_file = write_pid(d);
	if (!d->has_pid_file)
		logfile(LOG_ID_NO_PID_FILE, "%s/" ADMIN_PID_FILE " cannot be written", d->data_dir);
	process_block_signals();
	if (*d->config->http && http_start(d->config->http, &d->http, why))
		return process_cannot_start("%s", why);
	if (endpoint_open(&d->s3, d->config, why) && !survives_endpoint(d, why))
		return false;
	if (!open_replica(d))
		return false;
	/* a node that joins has nothing to show before it has its copy */
	if ((report.created || (d->config->cluster.standby && !report.log.last_index)) &&
	    *d->config->cluster.join && clustering_join(d->replica, d->data_dir))
		return false;
	if (fc.resumes && d->config->cluster.node && replica_catch_up(d->replica))
		return process_cannot_start("stopped while waiting for a majority");
	if (d->config->cluster.node && !continues_history(d))
		return false;
	fc.replica = d->replica;
	fc.expiring = log_expiry;
	err = fs_new(&fc, &d->fs);
	set_fs_running(d, !err);
	if (err)
		return store_unusable(d, "", err);
	if (!d->config->no_mount &&
	    !process_mount(&d->process, d->fs, OBJECT_ROOT,
			   d->config->cluster.node || tiering_is_used(d->config, d->store)))
		return false;
	if (endpoint_start(&d->s3, d->config, d->fs, d->activity, why) &&
	    !survives_endpoint(d, why))
		return false;
	/* A member may hear only later that the others refuse it, but then it has got no entry. */
	d->is_store_unused = d->is_store_unused && d->config->cluster.node;
	err = start_admin(d);
	if (err)
		return store_unusable(d, "", err);
	if (replica_replacer_start(d->replica))
		return process_cannot_start(ADVICE_NO_THREAD);
	d->process.env = d->env;
	return process_watch_signals(&d->process, stopping, d);
}

/* The opposite of set_up, from wherever it came; the first error. */
static enum vs_err take_down(struct daemon *d)
{
	const bool removes_store = d->is_refused || has_unused_store(d);
	enum vs_err err = VS_OK, e;

	process_stop(&d->process);
	if (d->replica)
		replica_replacer_stop(d->replica);
	http_stop(d->http);
	d->http = NULL;
	early_admin_end();
	stop_admin(d);
	endpoint_close(&d->s3);
	if (d->process.mount)
		mount_free(d->process.mount);
	set_fs_running(d, false);
	if (d->fs)
		err = fs_free(d->fs);
	shutdown_guard_stop(&d->guard);
	if (d->replica)
		replica_close(d->replica);
	if (d->store) {
		remove_pid(d);
		e = store_close(d->store);
		err = err ? err : e;
	}
	if (removes_store)
		unused_store_remove(d->disk, d->data_dir);
	activity_free(d->activity);
	env_overlay_close(d->overlay);
	env_retry_close(d->env);
	env_posix_close(d->disk);
	keyring_free(d->keys);
	return err;
}

enum daemon_exit daemon_run(const struct config *config)
{
	static struct daemon d; /* large, and a failing device may ask for it at any time */
	enum daemon_exit status;
	enum vs_err err;

	vs_assert(!d.config);
	d.pause_fd = -1;
	mutex_init(&d.fs_mutex);
	worker_init(&d.restart_check);
	worker_init(&d.disk_probe);
	worker_init(&d.s3_retry);
	worker_init(&d.pid_retry);
	worker_init(&d.activity_update);
	process_init(&d.process, config);
	d.config = &d.process.config;
	d.data_dir = d.process.place.source;
	status = set_up(&d) ? process_serve(&d.process) : DAEMON_CANNOT_START;
	err = take_down(&d);
	return process_finish(&d.process, d.is_refused ? DAEMON_DEVICE_FAILED : status, err);
}
