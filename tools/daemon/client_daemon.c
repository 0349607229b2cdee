#include "tools/daemon/client_daemon.h"

#include "consensus/net/channel_tcp.h"
#include "engine/base/clock.h"
#include "engine/base/env_posix.h"
#include "engine/base/worker.h"
#include "fs/coherence/lock.h"
#include "fs/fuse/mount.h"
#include "fs/fuse/subdir.h"
#include "tools/common/advice.h"
#include "tools/common/logfile.h"
#include "tools/common/mountinfo.h"
#include "tools/common/presence.h"
#include "tools/control/admin_commands.h"
#include "tools/control/restart_check.h"
#include "tools/control/serve_activity.h"
#include "tools/daemon/http.h"
#include "tools/health/client_watch.h"
#include "tools/supervise/supervised.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define RELOAD_MS 1000u

struct client_daemon {
	struct process process;
	struct env *env;
	struct channel_dialer dialer;
	struct worker reloader; /* of renewed certificates */
	struct worker resolver;
	struct worker reporter; /* of its activity */
	struct presence presence;
	struct client *client;
	struct fs *fs;
	struct client_watch *watch;
	struct admin_commands commands;
	struct admin_server *admin; /* NULL: none */
	struct http_server *http;   /* NULL: none */
};

static void log_event(void *arg, enum client_event what, const char *text)
{
	static const enum logfile_id ids[] = {
		[CLIENT_CONNECTED] = LOG_ID_CLIENT_CONNECTED,
		[CLIENT_DISCONNECTED] = LOG_ID_CLIENT_DISCONNECTED,
		[CLIENT_SESSION_LOST] = LOG_ID_CLIENT_SESSION_LOST,
		[CLIENT_DAMAGE] = LOG_ID_CLIENT_DAMAGE,
	};
	const struct process *p = arg;

	/* The clients of a machine share the system log. */
	logfile(ids[what], "%s: %s", p->place.path, text);
}

static void make_label(const char *mountpoint, char label[CLIENT_LABEL_MAX])
{
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof host - 1);
	snprintf(label, CLIENT_LABEL_MAX, "%s:%.*s", host,
		 (int)(CLIENT_LABEL_MAX - sizeof host - 1), mountpoint);
}

static uint32_t reload_certificates(void *arg, bool timed_out)
{
	const struct client_daemon *d = arg;
	char message[TLS_WHY_MAX];
	struct client_status status;
	enum tls_event event;

	(void)timed_out;
	client_status(d->client, &status);
	event = channel_tcp_dialer_poll(&d->dialer, status.is_refused, message);
	/* The members revoke, and report on, the certificate that made the connection. */
	if (event == TLS_RELOADED)
		client_reconnect(d->client, "connecting again with the new TLS files");
	if (event != TLS_QUIET)
		logfile(event == TLS_RELOADED ? LOG_ID_CLIENT_RELOADED : LOG_ID_CLIENT_CERTIFICATE,
			"%s: %s", d->process.place.path, message);
	return RELOAD_MS;
}

static uint32_t report_activity(void *arg, bool timed_out)
{
	const struct client_daemon *d = arg;

	(void)timed_out;
	return client_report_activity(d->client, &fs_ops(d->fs)->meter) ? ACTIVITY_BUSY_MS
									: ACTIVITY_IDLE_MS;
}

static enum vs_err open_dialer(struct client_daemon *d, char why[CHANNEL_WHY_MAX])
{
	const struct config_cluster *c = &d->process.config.cluster;

	if (!*c->cert)
		return channel_tcp_dialer_new(NULL, NULL, NULL, c->insecure, &d->dialer, why);
	return channel_tcp_dialer_new(c->cert, c->key, c->ca, c->insecure, &d->dialer, why);
}

static bool cannot_mount(const struct config *c, enum vs_err err, const char *why)
{
	if (err == VS_ERR_NOMEM)
		return process_cannot_start("cannot mount %s: %s%s", c->source, vs_err_text(err),
					    advice(err));
	return process_cannot_start("cannot mount %s: %s", c->source,
				    *why ? why : vs_err_text(err));
}

/* As a running client does, a resumed worker waits for a certificate that the members accept. */
static enum vs_err open_client(struct client_daemon *d, struct client_config *cc,
			       char why[CHANNEL_WHY_MAX])
{
	for (;;) {
		enum vs_err err = open_dialer(d, why);

		cc->dialer = d->dialer;
		/* A session that goes on knows its cluster. */
		if (!err && !supervised_resumes())
			channel_tcp_dialer_expect(&d->dialer,
						  (const char(*)[MEMBER_ADDR_MAX])cc->seed,
						  cc->seed_count);
		if (!err)
			err = client_open(cc, &d->client, why);
		if (!supervised_resumes() || !*d->process.config.cluster.cert ||
		    (err != VS_ERR_ACCES && err != VS_ERR_PERM && err != VS_ERR_CONFIG))
			return err;
		channel_tcp_dialer_free(&d->dialer);
		process_pause_for_keys(why);
	}
}

static void settle_outcome(void *client, struct outcome *o)
{
	client_settle(client, o);
}

static bool open_session(struct client_daemon *d)
{
	struct process *p = &d->process;
	const struct config *c = &p->config;
	struct supervision *s = supervised_memory();
	struct client_config cc = {.seed_count = c->client.seed_count,
				   .cache_bytes = c->cache_bytes,
				   .timeout_ms = c->cluster.timeout_s * 1000,
				   .read_only = c->read_only,
				   .memory = s ? &s->client : NULL,
				   .nonblock_ms = caller_nonblock_ms,
				   .event = log_event,
				   .arg = p,
				   .cancel = &p->on_signal};
	char why[CHANNEL_WHY_MAX] = "";
	enum vs_err err = env_posix_open("/", false, &d->env);

	memcpy(cc.seed, c->client.seed, sizeof cc.seed);
	make_label(p->place.path, cc.label);
	cc.env = d->env;
	if (!err)
		presence_begin(&d->presence, d->env, s ? s->session : 0);
	cc.session = s && s->session ? s->session : d->presence.session;
	if (!err)
		err = open_client(d, &cc, why);
	if (!err && supervised_resumes())
		inflight_settle(settle_outcome, d->client);
	if (!err && *c->cluster.cert)
		err = worker_start(&d->reloader, reload_certificates, d);
	if (err && process_is_to_end(p))
		return process_cannot_start("interrupted while waiting for %s", c->source);
	return !err || cannot_mount(c, err, why);
}

static void obey_certificate(struct client_daemon *d)
{
	struct config *c = &d->process.config;
	struct client_status status;

	client_status(d->client, &status);
	/* A mount that was writable stays so, for the next certificate. */
	if (!status.may_write && !c->read_only && !supervised_resumes()) {
		logfile(LOG_ID_MOUNT_FLAGS, "mounting %s read-only: the certificate is read-only",
			d->process.place.path);
		config_make_read_only(c);
		client_set_read_only(d->client, true);
	}
}

static bool find_root(const struct client_daemon *d, uint64_t *root)
{
	const struct config *c = &d->process.config;
	const char *path = c->client.subdirectory;
	enum vs_err err = VS_OK;

	if (supervised_resumes())
		*root = supervised_memory()->inflight.root;
	else
		err = subdir_resolve(d->fs, path, root);
	if (err == VS_ERR_NOENT)
		return process_cannot_start("cannot mount %s: the directory %s does not exist",
					    c->source, path);
	if (err == VS_ERR_NOTDIR)
		return process_cannot_start(
			"cannot mount %s: %s is not a directory, or leads through a symbolic link",
			c->source, path);
	return !err || process_cannot_start("cannot mount %s: %s", c->source, vs_err_text(err));
}

/* A later worker's mount may live on in a container only, and another may have its path. */
static bool find_mount(const struct process *p, struct mountinfo *out)
{
	if (!supervised_resumes())
		return mountinfo_veristore(p->place.path, out);
	*out = (struct mountinfo){.minor = minor(supervised_memory()->inflight.device),
				  .owner = getuid()};
	return true;
}

static bool start_admin(struct client_daemon *d)
{
	const struct process *p = &d->process;
	struct mountinfo m;
	struct admin_server_config ac = {.commands = vs_client_commands,
					 .arg = &d->commands,
					 .client_mount = &m};
	enum vs_err err = VS_ERR_NOENT;

	d->commands = (struct admin_commands){.client = d->client,
					      .dialer = &d->dialer,
					      .watch = d->watch,
					      .fs = d->fs,
					      .mount = p->mount,
					      .data_dir = p->place.source,
					      .mountpoint = p->place.path,
					      .given = &p->given,
					      .config = &p->config,
					      .started_ns = clock_mono_ns(),
					      .read_only = p->config.read_only};
	http_attach(d->http, &d->commands);
	if (worker_start(&d->resolver, restart_lookup_step, &d->commands) ||
	    worker_start(&d->reporter, report_activity, d))
		return cannot_mount(&p->config, VS_ERR_NOMEM, "");
	if (find_mount(p, &m))
		err = admin_server_start(&ac, &d->admin);
	if (err)
		logfile(LOG_ID_ADMIN_UNAVAILABLE, "cannot create the admin socket: %s",
			vs_err_text(err));
	return err != VS_ERR_NOMEM || cannot_mount(&p->config, err, "");
}

static void stop_admin(struct client_daemon *d)
{
	admin_server_stop(d->admin);
	d->admin = NULL;
}

/* The socket is named after the mount's device, which the next mount may get. */
static void stopping(void *arg)
{
	struct client_daemon *d = arg;

	client_hurry(d->client, process_stop_timeout_ms(&d->process));
	stop_admin(d);
}

/* False: the cause was reported, and take_down undoes the rest. */
static bool set_up(struct client_daemon *d)
{
	struct process *p = &d->process;
	struct fs_config fc = process_fs_config(p);
	char why[CONFIG_WHY_MAX] = "";
	uint64_t root;
	enum vs_err err;

	if (!process_find_place(p) || !process_open_log(p))
		return false;
	process_block_signals();
	if (*p->config.http && http_start(p->config.http, &d->http, why))
		return process_cannot_start("%s", why);
	if (!open_session(d))
		return false;
	if (client_end_predecessors(d->client, presence_is_dead, &d->presence))
		logfile(LOG_ID_CLIENT_PREDECESSOR,
			"%s: ended the session of the previous mount, which had crashed",
			p->place.path);
	obey_certificate(d);
	fc.replica = client_replica(d->client);
	fc.leaves_expiry = true;
	err = fs_new(&fc, &d->fs);
	if (err)
		return cannot_mount(&p->config, err, "");
	if (!find_root(d, &root))
		return false;
	fs_set_root(d->fs, root);
	err = p->config.client.is_exclusive ? lock_root_take(d->fs, root) : VS_OK;
	if (err)
		return cannot_mount(&p->config, err,
				    err == VS_ERR_BUSY ? CONFIG_CLIENT_EXCLUDED : "");
	err = client_watch_start(d->client, d->fs, root, p->config.client.subdirectory,
				 p->place.path, &d->watch);
	if (err)
		return cannot_mount(&p->config, err, "");
	if (!process_mount(p, d->fs, root, true))
		return false;
	return start_admin(d) && process_watch_signals(p, stopping, d);
}

/* Returns the error of the last commit. */
static enum vs_err take_down(struct client_daemon *d)
{
	enum vs_err err = VS_OK;

	process_stop(&d->process);
	http_stop(d->http);
	stop_admin(d);
	client_watch_stop(d->watch);
	if (d->process.mount)
		mount_free(d->process.mount);
	if (worker_stop(&d->reporter))
		(void)report_activity(d, false);
	if (d->fs)
		err = fs_free(d->fs);
	(void)worker_stop(&d->reloader);
	(void)worker_stop(&d->resolver);
	if (d->client)
		client_close(d->client);
	presence_end(&d->presence);
	worker_fini(&d->reporter);
	worker_fini(&d->resolver);
	worker_fini(&d->reloader);
	channel_tcp_dialer_free(&d->dialer);
	env_posix_close(d->env);
	return err;
}

enum daemon_exit client_daemon_run(const struct config *config)
{
	static struct client_daemon d; /* too large for the stack */
	enum daemon_exit status;

	process_init(&d.process, config);
	worker_init(&d.reloader);
	worker_init(&d.resolver);
	worker_init(&d.reporter);
	status = set_up(&d) ? process_serve(&d.process) : DAEMON_CANNOT_START;
	return process_finish(&d.process, status, take_down(&d));
}
