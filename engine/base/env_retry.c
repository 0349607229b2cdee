#include "engine/base/env_retry.h"

#include "engine/base/ballast.h"
#include "engine/base/quota.h"
#include "engine/base/shared.h"

#include <stdlib.h>
#include <string.h>

#define FORCED_SYNC_BYTES (1u << 20)
#define REDO_BYTES (32u << 10) /* at a time, so that a redo needs no memory */

struct env_retry {
	struct env env;
	struct env_retry_config config;
	struct env *below;
	struct ballast ballast;
	struct quota quota;
	_Atomic uint32_t waiting_for_space, waiting_for_other; /* calls */
	_Atomic uint64_t unsynced_bytes;
	_Atomic bool starting;
};

enum change_kind { CHANGE_WRITE, CHANGE_ALLOCATE, CHANGE_TRUNCATE };

/* A change of a file that no successful sync has covered yet. */
struct change {
	struct change *next;
	enum change_kind kind;
	uint64_t off, len; /* a truncation has its size in off */
	struct kept *data; /* of a write */
};

/* Both mutexes are held across I/O, and taken in this order. */
struct env_file {
	struct env_retry *env;
	struct env_file *below;
	_Atomic uint64_t unsynced_bytes;

	struct mutex sync_mutex; /* the kernel reports an error to only one of two syncs */
	enum vs_err failed GUARDED_BY(sync_mutex);

	struct mutex mutex;
	struct change *first GUARDED_BY(mutex), *last GUARDED_BY(mutex);
	bool must_redo GUARDED_BY(mutex); /* the kernel may have dropped some of the changes */
};

static struct env_retry *self(struct env *e)
{
	return (struct env_retry *)e;
}

static const struct env_ops *ops_below(const struct env_file *f)
{
	return f->env->below->ops;
}

/* --- waiting --- */

static bool retry_again(struct env *e, struct env_wait *w, enum vs_err err)
{
	const bool for_space = vs_err_class(err) == VS_CLASS_SPACE;
	struct env_retry *r = self(e);

	if (!vs_err_is_shortage(err)) {
		if (w->pauses)
			--*(w->for_space ? &r->waiting_for_space : &r->waiting_for_other);
		w->pauses = 0;
		return false;
	}
	if (for_space && ballast_release(&r->ballast))
		return true;
	if (!w->pauses) {
		w->for_space = for_space;
		++*(for_space ? &r->waiting_for_space : &r->waiting_for_other);
	}
	r->config.pause(r->config.arg, err, w->pauses++);
	return true;
}

/* For a call whose caller handles a full disk. */
static bool again_unless_full(struct env *e, struct env_wait *w, enum vs_err err)
{
	return retry_again(e, w, vs_err_class(err) == VS_CLASS_SPACE ? VS_OK : err);
}

static enum env_shortage retry_shortage(struct env *e)
{
	const enum env_shortage shortage =
		self(e)->waiting_for_space ? ENV_SPACE_OUT : self(e)->ballast.shortage;

	return shortage == ENV_SPACE_OUT && self(e)->starting ? ENV_SPACE_LOW : shortage;
}

static bool retry_is_waiting(struct env *e)
{
	return self(e)->waiting_for_space || self(e)->waiting_for_other;
}

static void refill(struct env_retry *r)
{
	if (!r->waiting_for_space)
		ballast_refill(&r->ballast);
}

/* --- unsynced changes --- */

static size_t change_bytes(const struct change *c)
{
	return sizeof *c + (c->kind == CHANGE_WRITE ? c->len : 0);
}

static struct change *change_new(struct env_file *f, const struct change *head)
{
	struct env_wait wait = {0};
	struct change *c;

	while (!(c = malloc(sizeof *c)))
		(void)retry_again(&f->env->env, &wait, VS_ERR_NOMEM);
	(void)retry_again(&f->env->env, &wait, VS_OK);
	*c = *head;
	return c;
}

static void change_free(struct change *c)
{
	kept_free(c->data);
	free(c);
}

static enum vs_err attempt(struct env_file *f, const struct change *c) REQUIRES(f->mutex)
{
	enum vs_err err;

	if (c->kind == CHANGE_ALLOCATE)
		return ops_below(f)->allocate(f->below, c->off, c->len);
	if (c->kind == CHANGE_TRUNCATE)
		return ops_below(f)->truncate(f->below, c->off);
	err = ops_below(f)->pwritev(f->below, c->data->part, c->data->count, c->off);
	/*
	 * NFS may report the loss of earlier writes here instead of at the sync.  The local file
	 * systems that copy on write do not, and there a redo would use up the ballast.
	 */
	if (err && !f->env->below->copies_on_write)
		f->must_redo = true;
	return err;
}

static bool is_overwrite(struct env_file *f, const struct change *c)
{
	uint64_t size;

	return c->kind == CHANGE_WRITE && !ops_below(f)->size(f->below, &size) &&
	       c->off + c->len <= size;
}

/* Make the change and keep it until it is synced.  Takes c. */
static enum vs_err submit(struct env_file *f, struct change *c)
{
	struct env_wait wait = {0};
	enum vs_err err;

	mutex_lock(&f->mutex);
	do
		err = attempt(f, c);
	while (err && is_overwrite(f, c) ? retry_again(&f->env->env, &wait, err)
					 : again_unless_full(&f->env->env, &wait, err));
	if (err == VS_ERR_NOSPC)
		quota_note_refusal(&f->env->quota, c->len);
	if (err) {
		change_free(c);
	} else {
		*(f->last ? &f->last->next : &f->first) = c;
		f->last = c;
		f->unsynced_bytes += change_bytes(c);
		f->env->unsynced_bytes += change_bytes(c);
	}
	mutex_unlock(&f->mutex);
	return err;
}

/* Free the changes up to and including `last`; NULL: none. */
static void forget(struct env_file *f, const struct change *last) REQUIRES(f->mutex)
{
	for (bool done = !last; !done;) {
		struct change *c = f->first;

		done = c == last;
		f->first = c->next;
		f->unsynced_bytes -= change_bytes(c);
		f->env->unsynced_bytes -= change_bytes(c);
		change_free(c);
	}
	if (!f->first)
		f->last = NULL;
}

/* With the later writes, or a reader or a restart after kill -9 could see old bytes meanwhile. */
static void read_latest(const struct change *c, uint64_t off, uint8_t *buf, size_t len)
{
	for (; c; c = c->next) {
		const uint64_t from = c->off > off ? c->off : off;
		const uint64_t to = c->off + c->len < off + len ? c->off + c->len : off + len;

		if (c->kind == CHANGE_WRITE && from < to)
			kept_read(c->data, from - c->off, buf + (from - off), to - from);
	}
}

static enum vs_err write_again(struct env_file *f, const struct change *c) REQUIRES(f->mutex)
{
	const uint64_t end = c->off + c->len;
	uint8_t buf[REDO_BYTES];
	enum vs_err err = VS_OK;

	for (uint64_t off = c->off; off < end && !err; off += sizeof buf) {
		const size_t len = end - off < sizeof buf ? end - off : sizeof buf;

		read_latest(c, off, buf, len);
		err = env_pwrite(f->env->below, f->below, buf, len, off);
	}
	return err;
}

static enum vs_err redo(struct env_file *f) REQUIRES(f->mutex)
{
	enum vs_err err = VS_OK;

	for (const struct change *c = f->first; c && !err; c = c->next)
		err = c->kind == CHANGE_WRITE ? write_again(f, c) : attempt(f, c);
	f->must_redo = err != VS_OK;
	return err;
}

/* Writes go on during the sync itself. */
static enum vs_err sync_once(struct env_file *f, bool reread) REQUIRES(f->sync_mutex)
{
	const struct change *last;
	enum vs_err err;

	mutex_lock(&f->mutex);
	do {
		err = f->must_redo ? redo(f) : VS_OK;
		if (err)
			break;
		vs_assert(!f->must_redo); /* E7 */
		last = f->last;
		mutex_unlock(&f->mutex);
		err = reread ? ops_below(f)->sync_reread(f->below) : ops_below(f)->sync(f->below);
		mutex_lock(&f->mutex);
		f->must_redo |= err != VS_OK;
		if (!f->must_redo)
			forget(f, last);
	} while (!err && f->must_redo);
	mutex_unlock(&f->mutex);
	return err;
}

static bool holds_too_much(const struct env_file *f)
{
	return f->unsynced_bytes >= FORCED_SYNC_BYTES &&
	       f->env->unsynced_bytes > f->env->config.unsynced_bytes;
}

enum sync_kind { SYNC_PLAIN, SYNC_REREAD, SYNC_FOR_MEMORY };

/* A failure is permanent, because a write may have met it in place of the caller's own sync. */
static enum vs_err sync_file(struct env_file *f, enum sync_kind kind)
{
	struct env_wait wait = {0};
	enum vs_err err;

	mutex_lock(&f->sync_mutex);
	if (!f->failed && (kind != SYNC_FOR_MEMORY || holds_too_much(f))) {
		do
			f->failed = sync_once(f, kind == SYNC_REREAD);
		while (retry_again(&f->env->env, &wait, f->failed));
	}
	err = f->failed;
	mutex_unlock(&f->sync_mutex);
	return err;
}

/* --- files --- */

static enum vs_err open_once(struct env_retry *r, const char *name, int flags,
			     struct env_file **out)
{
	struct env_file *f = calloc(1, sizeof *f);
	enum vs_err err = f ? r->below->ops->open(r->below, name, flags, &f->below) : VS_ERR_NOMEM;

	if (err) {
		free(f);
		return err;
	}
	f->env = r;
	mutex_init(&f->sync_mutex);
	mutex_init(&f->mutex);
	*out = f;
	return VS_OK;
}

static enum vs_err retry_open(struct env *e, const char *name, int flags, struct env_file **out)
{
	struct env_wait wait = {0};
	enum vs_err err;

	do
		err = open_once(self(e), name, flags, out);
	while (again_unless_full(e, &wait, err));
	if (err == VS_ERR_NOSPC)
		quota_note_refusal(&self(e)->quota, 1);
	return err;
}

static void retry_close(struct env_file *f)
{
	if (!f)
		return;
	mutex_lock(&f->mutex);
	forget(f, f->last);
	mutex_unlock(&f->mutex);
	ops_below(f)->close(f->below);
	mutex_fini(&f->mutex);
	mutex_fini(&f->sync_mutex);
	free(f);
}

static enum vs_err retry_pread(struct env_file *f, void *buf, size_t len, uint64_t off, size_t *got)
{
	struct env_wait wait = {0};
	enum vs_err err;

	do
		err = ops_below(f)->pread(f->below, buf, len, off, got);
	while (again_unless_full(&f->env->env, &wait, err));
	return err;
}

static enum vs_err retry_pwritev(struct env_file *f, const struct iovec *iov, int n, uint64_t off)
{
	struct change head = {.kind = CHANGE_WRITE, .off = off};
	struct env_wait wait = {0};
	enum vs_err err;

	while (!(head.data = kept_new(iov, n)))
		(void)retry_again(&f->env->env, &wait, VS_ERR_NOMEM);
	(void)retry_again(&f->env->env, &wait, VS_OK);
	head.len = head.data->len;
	err = submit(f, change_new(f, &head));
	return !err && holds_too_much(f) ? sync_file(f, SYNC_FOR_MEMORY) : err;
}

static enum vs_err retry_sync(struct env_file *f)
{
	return sync_file(f, SYNC_PLAIN);
}

static enum vs_err retry_sync_reread(struct env_file *f)
{
	return sync_file(f, SYNC_REREAD);
}

static enum vs_err retry_allocate(struct env_file *f, uint64_t off, uint64_t len)
{
	const struct change head = {.kind = CHANGE_ALLOCATE, .off = off, .len = len};

	refill(f->env);
	return submit(f, change_new(f, &head));
}

static enum vs_err retry_truncate(struct env_file *f, uint64_t size)
{
	return submit(f, change_new(f, &(struct change){.kind = CHANGE_TRUNCATE, .off = size}));
}

/* --- the directory --- */

/* It lacks a descriptor or memory only before it has tried to sync. */
static enum vs_err retry_dir_sync(struct env *e, const char *dir)
{
	struct env_wait wait = {0};
	enum vs_err err;

	do
		err = self(e)->below->ops->dir_sync(self(e)->below, dir);
	while (again_unless_full(e, &wait, err));
	return err;
}

static enum vs_err retry_lock(struct env *e, const char *name)
{
	enum vs_err err = self(e)->below->ops->lock(self(e)->below, name);

	if (err)
		return err;
	ballast_start(&self(e)->ballast);
	/* There even a start needs new space, and an idle store would meet no refusal before it. */
	if (e->copies_on_write)
		quota_watch(&self(e)->quota);
	return VS_OK;
}

static enum vs_err retry_space(struct env *e, struct env_space *out)
{
	enum vs_err err;

	refill(self(e));
	err = self(e)->below->ops->space(self(e)->below, out);
	if (!err && quota_is_reached(&self(e)->quota))
		out->free_bytes = 0;
	return err;
}

/* --- passed on unchanged --- */

static bool retry_read_direct(struct env_file *f, void *buf, size_t len, uint64_t off)
{
	return ops_below(f)->read_direct(f->below, buf, len, off);
}

static void retry_drop_cache(struct env_file *f)
{
	ops_below(f)->drop_cache(f->below);
}

static enum vs_err retry_size(struct env_file *f, uint64_t *bytes)
{
	return ops_below(f)->size(f->below, bytes);
}

static enum vs_err retry_change_id(struct env_file *f, uint64_t *out)
{
	return ops_below(f)->change_id(f->below, out);
}

static bool retry_is_shared(struct env_file *f, uint64_t off)
{
	return ops_below(f)->is_shared && ops_below(f)->is_shared(f->below, off);
}

static bool retry_is_missing(struct env *e, const char *name)
{
	return env_is_missing(self(e)->below, name);
}

static enum vs_err retry_unlink(struct env *e, const char *name)
{
	return self(e)->below->ops->unlink(self(e)->below, name);
}

static enum vs_err retry_rename(struct env *e, const char *from, const char *to)
{
	return self(e)->below->ops->rename(self(e)->below, from, to);
}

static enum vs_err retry_mkdir(struct env *e, const char *name)
{
	return self(e)->below->ops->mkdir(self(e)->below, name);
}

static enum vs_err retry_list(struct env *e, const char *dir,
			      enum vs_err (*each)(void *arg, const char *name), void *arg)
{
	return self(e)->below->ops->list(self(e)->below, dir, each, arg);
}

static void retry_unlock(struct env *e)
{
	self(e)->below->ops->unlock(self(e)->below);
}

static uint64_t retry_now_mono_ns(struct env *e)
{
	return self(e)->below->ops->now_mono_ns(self(e)->below);
}

static uint64_t retry_now_real_ns(struct env *e)
{
	return self(e)->below->ops->now_real_ns(self(e)->below);
}

static void retry_random(struct env *e, void *buf, size_t len)
{
	self(e)->below->ops->random(self(e)->below, buf, len);
}

static const struct env_ops retry_ops = {
	.open = retry_open,
	.close = retry_close,
	.pread = retry_pread,
	.read_direct = retry_read_direct,
	.pwritev = retry_pwritev,
	.sync = retry_sync,
	.sync_reread = retry_sync_reread,
	.drop_cache = retry_drop_cache,
	.allocate = retry_allocate,
	.truncate = retry_truncate,
	.size = retry_size,
	.change_id = retry_change_id,
	.is_shared = retry_is_shared,
	.unlink = retry_unlink,
	.rename = retry_rename,
	.is_missing = retry_is_missing,
	.mkdir = retry_mkdir,
	.dir_sync = retry_dir_sync,
	.list = retry_list,
	.lock = retry_lock,
	.unlock = retry_unlock,
	.space = retry_space,
	.now_mono_ns = retry_now_mono_ns,
	.now_real_ns = retry_now_real_ns,
	.random = retry_random,
	.shortage = retry_shortage,
	.is_waiting = retry_is_waiting,
	.again = retry_again,
};

enum vs_err env_retry_open(const struct env_retry_config *config, struct env **out)
{
	struct env_retry *r = calloc(1, sizeof *r);

	if (!r)
		return VS_ERR_NOMEM;
	r->env = *config->below;
	r->env.ops = &retry_ops;
	r->env.direct = config->below;
	r->config = *config;
	r->below = config->below;
	r->quota.env = r->below;
	ballast_init(&r->ballast, r->below);
	*out = &r->env;
	return VS_OK;
}

void env_retry_set_starting(struct env *e, bool starting)
{
	vs_assert(e->ops == &retry_ops);
	self(e)->starting = starting;
}

void env_retry_close(struct env *e)
{
	if (!e)
		return;
	vs_assert(e->ops == &retry_ops);
	ballast_fini(&self(e)->ballast);
	free(self(e));
}
