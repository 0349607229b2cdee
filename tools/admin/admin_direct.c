#include "tools/admin/admin_direct.h"

#include "consensus/cluster/datadir.h"
#include "engine/base/assert.h"
#include "engine/base/env_overlay.h"
#include "engine/base/env_posix.h"
#include "engine/object/object_saved.h"
#include "engine/store/last_copy.h"
#include "tools/common/advice.h"
#include "tools/common/words.h"
#include "tools/control/admin_commands.h"
#include "tools/control/serve_history.h"
#include "tools/control/serve_tier.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEVICE_FAILED 3 /* ADMIN_FAILED */

struct admin_direct {
	struct env *env, *overlay; /* overlay: NULL when the store may change */
	struct store *store;
	struct replica *replica;
	struct fs *fs;
	struct admin_server *server;
	struct admin_commands commands;
	char data_dir[4096];
	pthread_t thread;
	int served; /* the thread's end of the connection; -1: there is no thread */
};

/* Nothing may be acknowledged any more. */
static void device_failed(void *arg, enum vs_err err)
{
	const struct admin_direct *d = arg;

	if (vs_err_is_shortage(err))
		words_line(stderr, "veristore-admin: %s: %s%s", d->data_dir, vs_err_text(err),
			   advice(err));
	else
		fprintf(stderr,
			"veristore-admin: the device under %s failed (%s); check the disk\n",
			d->data_dir, vs_err_text(err));
	_exit(DEVICE_FAILED);
}

static void *serve(void *arg)
{
	struct admin_direct *d = arg;

	admin_server_serve(d->server, d->served);
	shutdown(d->served, SHUT_RDWR);
	return NULL;
}

/* The last connection comes to its end. */
static void settle(struct admin_direct *d)
{
	if (d->served < 0)
		return;
	vs_assert(!pthread_join(d->thread, NULL));
	close(d->served);
	d->served = -1;
}

enum vs_err admin_direct_connect(struct admin_direct *d, int *fd)
{
	int pair[2];

	settle(d);
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
		return VS_ERR_MFILE;
	d->served = pair[1];
	if (pthread_create(&d->thread, NULL, serve, d)) {
		close(pair[0]);
		close(pair[1]);
		d->served = -1;
		return VS_ERR_NOMEM;
	}
	*fd = pair[0];
	return VS_OK;
}

static enum vs_err start(struct admin_direct *d, const struct keyring *keys)
{
	const struct tier_config tier = serve_tier_passive(keys);
	struct replica_config rc = {.store = d->store,
				    .uid = geteuid(),
				    .gid = getegid(),
				    .failed = device_failed,
				    .tier = &tier,
				    .arg = d};
	struct fs_config fc = {.durability = FS_DURABILITY_CLOSE,
			       .commit_ms = FS_COMMIT_MS_DEFAULT};
	struct admin_server_config sc = {.commands = vs_admin_commands,
					 .arg = &d->commands,
					 .record = serve_record};
	enum vs_err err = replica_open(&rc, &d->replica);

	fc.replica = d->replica;
	if (!err)
		err = fs_new(&fc, &d->fs);
	if (err)
		return err;
	d->commands = (struct admin_commands){.store = d->store,
					      .replica = d->replica,
					      .fs = d->fs,
					      .data_dir = d->data_dir,
					      .mountpoint = "",
					      .never_writable = d->overlay != NULL};
	return admin_server_start(&sc, &d->server);
}

/* The mounts that use a stopped member's files may be running, so those files have not crashed. */
static enum vs_err show_open_files(struct store *store)
{
	const enum vs_err err =
		store_member_end(store).index ? object_commit_saved(store_keyspace(store)) : VS_OK;

	/* The commands must be able to report damage, and to run on a full disk. */
	return vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_NOSPC ? VS_OK : err;
}

bool admin_direct_reads(const struct admin_direct *d)
{
	return d->overlay;
}

enum vs_err admin_direct_open(const char *data_dir, bool reads, const struct keyring *keys,
			      struct admin_direct **out, char *text, size_t cap)
{
	struct admin_direct *d = calloc(1, sizeof *d);
	struct store_report report = {0};
	struct store_config sc = {.cache_bytes = STORE_CACHE_DEFAULT};
	enum vs_err err;

	if (!d)
		return VS_ERR_NOMEM;
	d->served = -1;
	snprintf(d->data_dir, sizeof d->data_dir, "%s", data_dir);
	err = env_posix_open(data_dir, false, &d->env);
	if (!err && reads)
		err = env_overlay_open(d->env, &d->overlay);
	else if (!err)
		err = datadir_check_standalone(d->env, report.text, sizeof report.text);
	sc.env = reads ? d->overlay : d->env;
	if (!err)
		err = store_open(&sc, &report, &d->store);
	if (!err && reads)
		err = show_open_files(d->store);
	if (!err)
		err = start(d, keys);
	if (err) {
		snprintf(text, cap, "%s", report.text[0] ? report.text : vs_err_text(err));
		(void)admin_direct_close(d);
		return err;
	}
	*out = d;
	return VS_OK;
}

enum vs_err admin_direct_close(struct admin_direct *d)
{
	enum vs_err err = VS_OK, e;

	if (!d)
		return VS_OK;
	settle(d);
	admin_server_stop(d->server);
	if (d->fs)
		err = fs_free(d->fs);
	if (d->replica)
		replica_close(d->replica);
	if (d->store) {
		e = store_close(d->store);
		err = err ? err : e;
	}
	env_overlay_close(d->overlay);
	if (d->env)
		env_posix_close(d->env);
	free(d);
	return err;
}
