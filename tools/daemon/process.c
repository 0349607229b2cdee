#include "tools/daemon/process.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/lack.h"
#include "fs/coherence/coherence.h"
#include "fs/fuse/held_lock.h"
#include "tools/common/advice.h"
#include "tools/common/file_limit.h"
#include "tools/common/logfile.h"
#include "tools/common/mountinfo.h"
#include "tools/common/version.h"
#include "tools/config/config_client.h"
#include "tools/control/serve_remount.h"
#include "tools/daemon/background.h"
#include "tools/daemon/systemd.h"
#include "tools/daemon/umount_helper.h"
#include "tools/supervise/supervised.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEY_ATTEMPTS_PER_MESSAGE 60u
#define LOG_FILE "veristore.log"
#define OPTIONS_MAX (CONFIG_FUSE_MAX + 2 * CONFIG_PATH_MAX + 64)
#define WAITING_THREADS 64u
#define LOCK_POLL_NS 50000000L
#define LOCK_GRACE_NS UINT64_C(5000000000) /* Docker kills a container after twice that */
#define TAKE_OVER_POLL_US 10000u
#define CLIENT_READ_AHEAD_KIB 4096u /* several requests in flight hide the round trip */
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define STACK_BYTES (8u << 20)
#else
#define STACK_BYTES (1u << 20) /* as in the simulator */
#endif

/* The text of a path with .. after a link does not say where it leads, so resolve it that far. */
static bool absolute_with_links(const char *given, char out[MOUNTINFO_PATH_MAX])
{
	char head[MOUNTINFO_PATH_MAX], real[PATH_MAX];
	const char *rest = given;

	for (const char *at = given; (at = strstr(at, "/..")); at += 3)
		if (!at[3] || at[3] == '/')
			rest = at;
	if (rest == given)
		return !mountinfo_absolute(given, out);
	snprintf(head, sizeof head, "%.*s", (int)(rest - given), given);
	return realpath(head, real) &&
	       (size_t)snprintf(head, sizeof head, "%s%s", real, rest) < sizeof head &&
	       !mountinfo_absolute(head, out);
}

/* The daemon leaves its working directory, and reads these files again later. */
static void make_absolute(char file[CONFIG_TLS_MAX])
{
	char path[MOUNTINFO_PATH_MAX];

	if (*file && absolute_with_links(file, path) && strlen(path) < CONFIG_TLS_MAX)
		memcpy(file, path, strlen(path) + 1);
}

static bool is_cancelled(void *arg)
{
	return process_is_to_end(arg);
}

/* A whole stack counts against ulimit -d and -v, and by default it has 8 MiB (P8). */
static void use_small_stacks(void)
{
	pthread_attr_t attr;

	vs_assert(!pthread_attr_init(&attr));
	vs_assert(!pthread_attr_setstacksize(&attr, STACK_BYTES));
	(void)pthread_setattr_default_np(&attr);
	vs_assert(!pthread_attr_destroy(&attr));
}

void process_init(struct process *p, const struct config *config)
{
	struct config *c = &p->config;

	*c = *config;
	make_absolute(c->cluster.cert);
	make_absolute(c->cluster.key);
	make_absolute(c->cluster.ca);
	make_absolute(c->cluster.identity);
	make_absolute(c->tier_key);
	make_absolute(c->s3.cert);
	make_absolute(c->s3.key);
	make_absolute(c->s3.access_log);
	p->on_signal = (struct vs_cancel){is_cancelled, p};
	file_limit_raise();
	use_small_stacks();
	signal(SIGPIPE, SIG_IGN);
	signal(SIGUSR1, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN); /* the write then fails as on a full disk */
	umask(077);
}

bool process_cannot_start(const char *format, ...)
{
	char text[CONFIG_WHY_MAX + CONFIG_PATH_MAX];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	logfile(LOG_ID_START_FAILED, "%s", text);
	background_failed(text);
	/* An orderly end would close the session, which the next worker may yet continue. */
	if (supervised_resumes())
		_exit(DAEMON_CANNOT_START);
	return false;
}

/* Shells ignore the error of close, so this may be the only trace. */
static void log_lost_writes(uint64_t id, enum vs_err why)
{
	logfile(LOG_ID_WRITES_LOST, "uncommitted writes to inode %" PRIu64 " were given up: %s", id,
		why == VS_ERR_LOST ? "another mount has changed the file, the session or a lock "
				     "was lost, or a worker has crashed"
				   : vs_err_text(why));
}

static void log_lost_queue(bool for_good)
{
	logfile(LOG_ID_QUEUE_LOST,
		"queued changes are lost, because another mount has changed the same files or "
		"space has run out; %s",
		for_good ? "this mount refuses all changes in their volume: mount again, and "
			   "repeat the work since the last fsync"
			 : "this mount refuses changes in their volume until the lost files are "
			   "closed");
}

struct fs_config process_fs_config(const struct process *p)
{
	const struct config *c = &p->config;

	return (struct fs_config){.durability = c->durability,
				  .old_versions = c->old_versions,
				  .lost_lock = c->lost_lock,
				  .commit_ms = c->commit_s * 1000,
				  .recovered_s = c->recovered_s,
				  .lease_ms = c->lease_ms,
				  .timeout_ms = c->cluster.timeout_s * 1000,
				  .attr_timeout_ms = c->attr_timeout_ms,
				  .entry_timeout_ms = c->entry_timeout_ms,
				  .negative_timeout_ms = c->negative_timeout_ms,
				  .discarding = log_lost_writes,
				  .losing_queue = log_lost_queue,
				  .resumes = supervised_resumes(),
				  .dirty_bytes = c->dirty_bytes};
}

static bool find_place(struct process *p)
{
	const struct supervision *s = supervised_memory();
	char why[CONFIG_WHY_MAX] = "";

	if (!supervised_resumes())
		return !mountpoint_prepare(&p->config, &p->place, why) ||
		       process_cannot_start("%s", why);
	memcpy(p->place.source, s->source, sizeof s->source);
	memcpy(p->place.path, s->mountpoint, sizeof s->mountpoint);
	if (p->config.log == LOG_TARGET_FILE)
		memcpy(p->place.log_file, s->log_file, sizeof p->place.log_file);
	return process_open_log(p);
}

/* A later worker may lack the working directory of the first. */
static void keep_given(const char *given, const char *real, char out[CONFIG_PATH_MAX])
{
	char found[PATH_MAX];

	if (*real != '/' || !absolute_with_links(given, out) ||
	    (*given != '/' && supervised_resumes() &&
	     (!realpath(out, found) || strcmp(found, real) != 0)))
		snprintf(out, CONFIG_PATH_MAX, "%s", real);
}

bool process_find_place(struct process *p)
{
	if (!find_place(p))
		return false;
	keep_given(p->config.source, p->place.source, p->given.data_dir);
	keep_given(p->config.mountpoint, p->place.path, p->given.mountpoint);
	keep_given(p->config.log_file, p->place.log_file, p->given.log_file);
	return true;
}

void process_pause_for_keys(const char *why)
{
	static uint32_t attempts;

	if (attempts++ % KEY_ATTEMPTS_PER_MESSAGE == 0)
		logfile(LOG_ID_SERVICE_DOWN, "%s; trying again", why);
	sleep(1);
}

bool process_open_log(struct process *p)
{
	const struct config *c = &p->config;
	enum log_target kind = c->log;
	char path[CONFIG_PATH_MAX + 32];
	enum vs_err err;

	if (p->logging)
		return true;
	p->logging = true;
	if (kind == LOG_TARGET_DEFAULT && c->foreground)
		kind = LOG_TARGET_STDERR;
	else if (kind == LOG_TARGET_DEFAULT)
		kind = c->client.seed_count ? LOG_TARGET_SYSLOG : LOG_TARGET_FILE;
	if (*p->place.log_file)
		snprintf(path, sizeof path, "%s", p->place.log_file);
	else
		snprintf(path, sizeof path, "%s/" LOG_FILE, p->place.source);
	if (supervised_memory()) {
		supervised_memory()->log = kind;
		memcpy(supervised_memory()->log_file, path, strlen(path) + 1);
	}
	err = logfile_open(kind, path, c->debug ? LOG_LEVEL_DEBUG : c->loglevel);
	if (err && c->log == LOG_TARGET_FILE && err != VS_ERR_NOSPC && !supervised_resumes())
		return process_cannot_start("log file %s: %s%s", path, vs_err_text(err),
					    advice(err));
	/* A full disk, or a data directory that takes no new file, must not prevent the mount. */
	if (err && logfile_open(LOG_TARGET_SYSLOG, "", c->loglevel))
		return false;
	if (p->place.stale)
		logfile(LOG_ID_STALE_MOUNT, "removed a stale mount from %s", p->place.path);
	return true;
}

/* --- signals --- */

static sigset_t ending_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	return set;
}

void process_block_signals(void)
{
	sigset_t set = ending_signals();

	pthread_sigmask(SIG_BLOCK, &set, NULL);
}

bool process_is_to_end(struct process *p)
{
	sigset_t pending;

	if (supervised_is_taking_over())
		return atomic_load(&p->ending);
	return sigpending(&pending) || sigismember(&pending, SIGTERM) ||
	       sigismember(&pending, SIGINT) || sigismember(&pending, SIGHUP) ||
	       atomic_load(&p->signalled) || atomic_load(&p->ending);
}

static void record_lacks(const struct process *p)
{
	const uint32_t lacks = lack_probe();

	/* Without a descriptor the daemon cannot answer veristore-admin. */
	if (lacks & ~lack_current())
		logfile(LOG_ID_SHORTAGE, "%s: the daemon lacks %s", p->place.source,
			lack_text(lacks));
	lack_note(lacks | (p->env && env_shortage(p->env) == ENV_SPACE_OUT ? LACK_SPACE : 0));
	lack_end_period();
}

/* A short job gets time to finish under its lock (held_lock.h). */
static void await_lock_users(const struct process *p)
{
	const struct timespec period = {.tv_nsec = LOCK_POLL_NS};
	const uint64_t end_ns = clock_mono_ns() + LOCK_GRACE_NS;
	const sigset_t set = ending_signals();
	struct lock_user user;

	if (!p->mount || p->ending || !held_lock_find(p->fs, mount_minor(p->mount), 0, &user))
		return;
	logfile(LOG_ID_STOPPING,
		"%s: the stop waits for process %d, which has locked inode %" PRIu64, p->place.path,
		user.pid, user.id);
	do
		(void)sigtimedwait(&set, NULL, &period);
	while (!p->ending && clock_mono_ns() < end_ns &&
	       held_lock_find(p->fs, mount_minor(p->mount), 0, &user));
}

static void log_killed(long pid)
{
	logfile(LOG_ID_STOP_FAILED, "killed process %ld, which would have gone on without its lock",
		pid);
}

static void *wait_for_signal(void *arg)
{
	const struct timespec period = {.tv_sec = 1};
	struct process *p = arg;
	sigset_t set = ending_signals();
	int sig;

	lack_end_period();
	while ((sig = sigtimedwait(&set, NULL, &period)) < 0)
		record_lacks(p);
	if (!atomic_load(&p->ending))
		supervised_note_signal();
	while (supervised_is_taking_over() && !atomic_load(&p->ending))
		usleep(TAKE_OVER_POLL_US);
	await_lock_users(p);
	atomic_store(&p->signalled, true);
	p->stopping(p->arg);
	if (!atomic_load(&p->ending)) {
		logfile(LOG_ID_STOPPING, "%s: committing and unmounting", strsignal(sig));
		supervised_end();
		if (p->mount)
			mount_stop(p->mount);
	}
	return NULL;
}

uint32_t process_stop_timeout_ms(const struct process *p)
{
	enum { MOST_S = 30 }; /* a session lasts no longer */
	const uint32_t timeout_s = p->config.cluster.timeout_s;

	if (!p->fs || !fs_has_unsaved_data(p->fs))
		return 0;
	return (timeout_s < MOST_S ? timeout_s : MOST_S) * 1000;
}

bool process_watch_signals(struct process *p, void (*stopping)(void *arg), void *arg)
{
	p->stopping = stopping;
	p->arg = arg;
	p->has_signal_thread = !pthread_create(&p->signal_thread, NULL, wait_for_signal, p);
	return p->has_signal_thread || process_cannot_start(ADVICE_NO_THREAD);
}

/* The signal thread may be past its wait already: the signal then stays pending, blocked. */
static void begin_ending(void *arg)
{
	struct process *p = arg;

	if (!atomic_exchange(&p->ending, true) && p->has_signal_thread)
		pthread_kill(p->signal_thread, SIGINT);
}

static void join_signal_thread(struct process *p)
{
	if (p->has_signal_thread)
		vs_assert(!pthread_join(p->signal_thread, NULL));
	p->has_signal_thread = false;
}

/* --- the mount --- */

/* Append name and value, with the commas and backslashes of value escaped. */
static void add_option(char options[OPTIONS_MAX], const char *name, const char *value)
{
	size_t n = strlen(options);

	n += (size_t)snprintf(options + n, OPTIONS_MAX - n, "%s%s", n ? "," : "", name);
	for (const char *p = value; *p; p++) {
		vs_assert(n + 3 < OPTIONS_MAX);
		if (*p == ',' || *p == '\\')
			options[n++] = '\\';
		options[n++] = *p;
	}
	options[n] = 0;
}

static void report_to_supervisor(const struct process *p, struct supervision *s)
{
	const struct resume_report *r = mount_resumed(p->mount);

	if (supervised_resumes()) {
		logfile(LOG_ID_WORKER_RESUMED,
			"%s: resumed with %u open files, of which %u have lost data or locks",
			p->place.path, r->files, r->lost);
		if (!p->config.foreground)
			(void)!chdir("/");
	} else {
		memcpy(s->source, p->place.source, sizeof s->source);
		memcpy(s->mountpoint, p->place.path, sizeof s->mountpoint);
		s->session = replica_session(fs_config(p->fs)->replica);
		s->mount_flags = p->config.mount_flags;
	}
	background_leave(logfile_fd());
	supervised_serve(mount_device(p->mount));
}

static void ready(void *arg)
{
	const struct process *p = arg;

	if (p->config.no_mount && !p->config.cluster.node)
		logfile(LOG_ID_STARTED, "version " VS_VERSION ": %s is running without a mount",
			p->place.source);
	else if (p->config.no_mount)
		logfile(LOG_ID_STARTED, "version " VS_VERSION ": %s is running as node %u",
			p->place.source, p->config.cluster.node);
	else
		logfile(LOG_ID_STARTED, "version " VS_VERSION ": %s is mounted on %s",
			p->place.source, p->place.path);
	if (p->mount)
		serve_remount_initial(&p->config, p->fs, p->place.path);
	if (p->mount && p->config.durability == FS_DURABILITY_FSYNC && !supervised_resumes() &&
	    !umount_helper_register(&p->place))
		logfile(LOG_ID_MOUNT_FLAGS,
			"%s: mount --fake has failed, so umount will not sync first",
			p->place.path);
	if (supervised_memory())
		report_to_supervisor(p, supervised_memory());
	background_ready(logfile_fd());
	systemd_notify("READY=1");
}

bool process_mount(struct process *p, struct fs *fs, uint64_t root, bool may_wait)
{
	const struct config *c = &p->config;
	char options[OPTIONS_MAX], text[CONFIG_WHY_MAX] = "";
	struct mount_config mc = {
		.fs = fs,
		.root = root,
		.threads = may_wait ? WAITING_THREADS : 0,
		.read_ahead_kib = config_is_client_source(c->source) ? CLIENT_READ_AHEAD_KIB : 0,
		.timeout_ms = c->cluster.timeout_s * 1000,
		.mountpoint = p->place.path,
		.options = options,
		.debug = c->debug,
		.idmap = c->idmap,
		.inflight = supervised_memory() ? &supervised_memory()->inflight : NULL,
		.device = SUPERVISION_FD_DEVICE,
		.ready = ready,
		.ending = begin_ending,
		.arg = p};
	enum vs_err err;

	p->fs = fs;
	snprintf(options, sizeof options, "%s", c->fuse_options);
	add_option(options, "fsname=", p->place.source);
	/* Users expect to see what root mounts, subject to its permissions. */
	if (geteuid() == 0 && !c->allow_other && !c->no_allow_other)
		add_option(options, "allow_other", "");
	err = mount_new(&mc, text, sizeof text, &p->mount);
	return !err || process_cannot_start("%s cannot be mounted on %s: %s", p->place.source,
					    p->place.path, text[0] ? text : vs_err_text(err));
}

/* Programs may still use the mount.  After a plain unmount, another can get its device number. */
static bool keeps_device_number(const struct process *p)
{
	struct pollfd connection = {.fd = mount_device(p->mount)};
	struct statx st;

	return !poll(&connection, 1, 0) ||
	       (!statx(AT_FDCWD, p->place.path, AT_STATX_DONT_SYNC, STATX_TYPE, &st) &&
		!st.stx_dev_major && st.stx_dev_minor == mount_minor(p->mount));
}

enum daemon_exit process_serve(struct process *p)
{
	enum vs_err err;

	if (!p->mount) {
		ready(p);
		join_signal_thread(p);
		return DAEMON_OK;
	}
	supervised_stand_down();
	err = mount_run(p->mount);
	if (vfs_shared(p->fs) || keeps_device_number(p)) /* a cluster knows its locks by itself */
		held_lock_kill_users(p->fs, mount_minor(p->mount), log_killed);
	if (err) {
		logfile(LOG_ID_STOP_FAILED, "%s: %s", p->place.path, vs_err_text(err));
		background_failed(vs_err_text(err));
	}
	logfile(LOG_ID_STOPPING, "%s is unmounted", p->place.path);
	return err ? DAEMON_CANNOT_STOP : DAEMON_OK;
}

/* --- the end --- */

void process_stop(struct process *p)
{
	systemd_notify("STOPPING=1");
	supervised_end();
	begin_ending(p);
	join_signal_thread(p);
}

enum daemon_exit process_finish(struct process *p, enum daemon_exit status, enum vs_err commit)
{
	if (commit)
		logfile(LOG_ID_STOP_FAILED, "the last commit failed: %s", vs_err_text(commit));
	else
		logfile(LOG_ID_STOPPED, "%s is closed", p->place.source);
	logfile_close();
	return commit && !status ? DAEMON_CANNOT_STOP : status;
}
