#include "tests/lib/env_mem_int.h"

#include "engine/base/assert.h"
#include "engine/base/thread.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/mem_disk.h"

#include <stdlib.h>

struct env_file {
	struct env_mem *m;
	struct disk_file *file; /* dangles when life is not m's */
	uint64_t life;
	bool writable;
	char name[ENV_MEM_NAME_MAX + 1]; /* when opened */
};

/* What happens to a call. */
enum verdict { GO, FAIL, FAIL_SPACE, FAIL_FULL, FAIL_MFILE, POWER_CUT, DEAD };

static struct env_mem *self(struct env *e)
{
	return (struct env_mem *)e;
}

static enum verdict judge(struct env_mem *m, enum env_mem_io io)
{
	if (m->off)
		return DEAD;
	if (!(m->mask & (int)io))
		return GO;
	m->io_count++;
	if (!m->fail_k || --m->fail_k)
		return GO;
	switch (m->fail) {
	case ENV_MEM_FAIL_ON:
		m->fail_k = 1;
		return FAIL;
	case ENV_MEM_FAIL_NOSPC:
		return FAIL_SPACE;
	case ENV_MEM_FAIL_FULL:
		return FAIL_FULL;
	case ENV_MEM_FAIL_MFILE:
		return FAIL_MFILE;
	case ENV_MEM_FAIL_POWER:
		m->off = true;
		return POWER_CUT;
	default:
		return FAIL;
	}
}

static enum verdict judge_file(struct env_file *f, enum env_mem_io io)
{
	return f->life == f->m->life ? judge(f->m, io) : DEAD;
}

/* The code of verdict v, `site` being the error of the kind of call. */
static enum vs_err err_of(enum verdict v, enum vs_err site)
{
	switch (v) {
	case GO:
		return VS_OK;
	case FAIL:
		return site;
	case FAIL_SPACE:
	case FAIL_FULL:
		return VS_ERR_NOSPC;
	case FAIL_MFILE:
		return VS_ERR_MFILE;
	default:
		return VS_ERR_STOPPED;
	}
}

static enum vs_err look(struct env_mem *m, enum vs_err site)
{
	return err_of(judge(m, ENV_MEM_LOOK), site);
}

/* True when the effect takes place although the call may not have returned. */
static bool takes_effect(struct env_mem *m, enum verdict v)
{
	return v == GO || (v == POWER_CUT && rnd_chance(&m->rnd, 1, 2));
}

static void check_name(const char *name)
{
	const char *slash = strchr(name, '/');

	vs_assert(*name && strlen(name) <= ENV_MEM_NAME_MAX);
	vs_assert(!slash || (slash != name && slash[1] && !strchr(slash + 1, '/')));
}

static uint64_t free_bytes(const struct env_mem *m)
{
	uint64_t used = (disk_used_blocks(&m->disk) + m->shared_blocks) * ENV_MEM_BLOCK;
	uint64_t total = m->capacity ? m->capacity : UINT64_C(1) << 40;

	return used < total ? total - used : 0;
}

/* How many of the len bytes at off have room. */
static size_t fitting(const struct env_mem *m, const struct disk_file *f, uint64_t off, size_t len)
{
	uint64_t room;
	size_t n = 0;

	if (!m->capacity)
		return len;
	room = free_bytes(m) / ENV_MEM_BLOCK;
	while (n < len) {
		size_t step = ENV_MEM_BLOCK - (off + n) % ENV_MEM_BLOCK;

		step = step < len - n ? step : len - n;
		if (disk_new_blocks(f, off + n, step)) {
			if (!room)
				break;
			room--;
		}
		n += step;
	}
	return n;
}

/* --- files */

static enum vs_err find_or_create(struct env_mem *m, const char *name, int flags,
				  struct disk_file **out)
{
	struct disk_name *n = disk_find(&m->disk, name);
	enum verdict v;

	if (m->off)
		return VS_ERR_STOPPED;
	if (n && !n->file)
		return VS_ERR_ISDIR;
	if (n && flags & ENV_EXCL)
		return VS_ERR_EXIST;
	if (n) {
		*out = n->file;
		return look(m, VS_ERR_IO_OPEN);
	}
	if (!(flags & ENV_CREATE) || !disk_has_dir_of(&m->disk, name))
		return VS_ERR_NOENT;
	v = judge(m, ENV_MEM_CREATE);
	if (takes_effect(m, v))
		*out = disk_create(&m->disk, name);
	return err_of(v, VS_ERR_IO_OPEN);
}

static enum vs_err mem_open(struct env *e, const char *name, int flags, struct env_file **out)
{
	struct env_mem *m = self(e);
	struct disk_file *file = NULL;
	struct env_file *f;
	enum vs_err err;

	check_name(name);
	vs_assert(!(flags & ENV_CREATE) || flags & ENV_WRITE);
	mutex_lock(&m->lock);
	err = find_or_create(m, name, flags, &file);
	if (!err) {
		f = alloc_zeroed(1, sizeof *f);
		*f = (struct env_file){m, file, m->life, flags & ENV_WRITE, ""};
		memcpy(f->name, name, strlen(name) + 1);
		file->opens++;
		*out = f;
	}
	mutex_unlock(&m->lock);
	return err;
}

static void mem_close(struct env_file *f)
{
	if (!f)
		return;
	mutex_lock(&f->m->lock);
	if (f->life == f->m->life && --f->file->opens == 0)
		disk_collect(&f->m->disk);
	mutex_unlock(&f->m->lock);
	free(f);
}

/* The *got bytes of a read are not what they should be. */
static void misread(struct env_mem *m, const struct disk_file *f, uint8_t *buf, uint64_t off,
		    size_t *got)
{
	uint64_t n = rnd_below(&m->rnd, *got), back = (1 + n % 4) * ENV_MEM_BLOCK;

	if (m->fail == ENV_MEM_FAIL_GARBLE)
		buf[n] ^= (uint8_t)(1u << rnd_below(&m->rnd, 8));
	else if (m->fail == ENV_MEM_FAIL_SHORT)
		memset(buf + n, 0, *got - n);
	else if (m->fail == ENV_MEM_FAIL_ASTRAY)
		image_read(&f->live, buf, *got, off >= back ? off - back : off + back);
	else
		image_read(&f->stale, buf, *got, off);
	if (m->fail == ENV_MEM_FAIL_SHORT)
		*got = n;
}

static enum vs_err mem_pread(struct env_file *f, void *buf, size_t len, uint64_t off, size_t *got)
{
	struct env_mem *m = f->m;
	enum verdict v;
	bool silent;

	mutex_lock(&m->lock);
	v = judge_file(f, ENV_MEM_READ);
	v = v == FAIL_SPACE ? FAIL : v;
	silent = v == FAIL && m->fail >= ENV_MEM_FAIL_GARBLE;
	v = silent ? GO : v;
	if (v == GO && off < f->file->unreadable_end &&
	    off + len + ENV_MEM_BLOCK > f->file->unreadable_end)
		v = FAIL;
	if (v == GO) {
		uint64_t size = f->file->size;

		*got = off >= size ? 0 : len < size - off ? len : (size_t)(size - off);
		image_read(&f->file->live, buf, *got, off);
	}
	if (silent && *got)
		misread(m, f->file, buf, off, got);
	mutex_unlock(&m->lock);
	return err_of(v, VS_ERR_IO_READ);
}

static enum vs_err write_locked(struct env_file *f, const uint8_t *buf, size_t len, uint64_t off)
{
	struct env_mem *m = f->m;
	enum verdict v = judge_file(f, ENV_MEM_WRITE);
	size_t n = len;

	if (v == DEAD)
		return VS_ERR_STOPPED;
	if (!takes_effect(m, v))
		n = (size_t)rnd_below(&m->rnd, len + 1);
	len = fitting(m, f->file, off, n);
	if (v == GO && len < n)
		v = FAIL_SPACE;
	disk_put(f->file, buf, len, off);
	if (v == GO) {
		f->file->stats.writes++;
		f->file->stats.bytes_written += len;
		m->stats.writes++;
		m->stats.bytes_written += len;
	}
	return err_of(v, VS_ERR_IO_WRITE);
}

static enum vs_err write_one(struct env_file *f, const uint8_t *buf, size_t len, uint64_t off)
{
	struct env_mem *m = f->m;
	enum vs_err err = VS_OK;

	mutex_lock(&m->lock);
	if (m->write_hook) {
		const env_mem_write_fn hook = m->write_hook;
		void *arg = m->write_arg;

		mutex_unlock(&m->lock);
		err = hook(arg, f->name);
		mutex_lock(&m->lock);
	}
	if (!err)
		err = write_locked(f, buf, len, off);
	mutex_unlock(&m->lock);
	return err;
}

static enum vs_err mem_pwritev(struct env_file *f, const struct iovec *iov, int n, uint64_t off)
{
	uint8_t *buf, *to;
	enum vs_err err;
	size_t len = 0;

	vs_assert(f->writable && n >= 0);
	if (n == 1)
		return write_one(f, iov->iov_base, iov->iov_len, off);
	for (int i = 0; i < n; i++)
		len += iov[i].iov_len;
	buf = to = alloc_sure(len);
	for (int i = 0; i < n; i++) {
		if (iov[i].iov_len)
			memcpy(to, iov[i].iov_base, iov[i].iov_len);
		to += iov[i].iov_len;
	}
	err = write_one(f, buf, len, off);
	free(buf);
	return err;
}

static enum vs_err sync_file(struct env_file *f, bool reread)
{
	struct env_mem *m = f->m;
	void (*hook)(void *arg, const char *name);
	enum verdict v;
	void *arg;

	mutex_lock(&m->lock);
	hook = m->sync_hook;
	arg = m->sync_arg;
	mutex_unlock(&m->lock);
	if (hook)
		hook(arg, f->name);
	mutex_lock(&m->lock);
	v = judge_file(f, ENV_MEM_SYNC);
	if (v == GO) {
		disk_sync(f->file);
		if (reread)
			disk_reread(f->file);
		f->file->stats.syncs++;
		m->stats.syncs++;
	} else if (v == FAIL || v == FAIL_SPACE || v == FAIL_FULL) {
		v = v == FAIL_FULL ? v : FAIL;
		disk_sync_lost(f->file, &m->rnd);
	}
	mutex_unlock(&m->lock);
	return err_of(v, VS_ERR_IO_SYNC);
}

static enum vs_err mem_sync(struct env_file *f)
{
	return sync_file(f, false);
}

static enum vs_err mem_sync_reread(struct env_file *f)
{
	return sync_file(f, true);
}

static enum vs_err mem_allocate(struct env_file *f, uint64_t off, uint64_t len)
{
	struct env_mem *m = f->m;
	enum verdict v;

	vs_assert(f->writable && len);
	mutex_lock(&m->lock);
	v = judge_file(f, ENV_MEM_ALLOCATE);
	if (v == GO && m->capacity &&
	    disk_new_blocks(f->file, off, len) > free_bytes(m) / ENV_MEM_BLOCK)
		v = FAIL_SPACE;
	if (takes_effect(m, v))
		disk_allocate(f->file, off, len);
	mutex_unlock(&m->lock);
	return err_of(v, VS_ERR_IO_WRITE);
}

static enum vs_err mem_truncate(struct env_file *f, uint64_t size)
{
	struct env_mem *m = f->m;
	enum verdict v;

	vs_assert(f->writable);
	mutex_lock(&m->lock);
	v = judge_file(f, ENV_MEM_TRUNCATE);
	if (takes_effect(m, v))
		disk_truncate(f->file, size);
	mutex_unlock(&m->lock);
	return err_of(v, VS_ERR_IO_WRITE);
}

static enum vs_err mem_size(struct env_file *f, uint64_t *bytes)
{
	enum vs_err err = VS_ERR_STOPPED;

	mutex_lock(&f->m->lock);
	if (!f->m->off && f->life == f->m->life) {
		*bytes = f->file->size;
		err = look(f->m, VS_ERR_IO_READ);
	}
	mutex_unlock(&f->m->lock);
	return err;
}

/* --- names */

static enum vs_err mem_unlink(struct env *e, const char *name)
{
	struct env_mem *m = self(e);
	struct disk_name *n;
	enum vs_err err;
	enum verdict v;

	check_name(name);
	mutex_lock(&m->lock);
	n = disk_find(&m->disk, name);
	v = m->off ? DEAD : GO;
	err = !n ? VS_ERR_NOENT : !n->file ? VS_ERR_ISDIR : VS_OK;
	if (v == DEAD || !err) {
		v = judge(m, ENV_MEM_UNLINK);
		if (takes_effect(m, v))
			disk_unlink(&m->disk, name);
		err = err_of(v, VS_ERR_IO_DIR);
	}
	mutex_unlock(&m->lock);
	return err;
}

static enum vs_err mem_rename(struct env *e, const char *from, const char *to)
{
	struct env_mem *m = self(e);
	struct disk_name *a, *b;
	enum vs_err err = VS_OK;
	enum verdict v;

	check_name(from);
	check_name(to);
	mutex_lock(&m->lock);
	a = disk_find(&m->disk, from);
	b = disk_find(&m->disk, to);
	if (!a || !disk_has_dir_of(&m->disk, to))
		err = VS_ERR_NOENT;
	else if (!a->file || (b && !b->file))
		err = VS_ERR_ISDIR;
	if (m->off || !err) {
		v = judge(m, ENV_MEM_RENAME);
		if (takes_effect(m, v) && a != b)
			disk_rename(&m->disk, from, to);
		err = err_of(v, VS_ERR_IO_DIR);
	}
	mutex_unlock(&m->lock);
	return err;
}

static enum vs_err mem_mkdir(struct env *e, const char *name)
{
	struct env_mem *m = self(e);
	enum vs_err err = VS_OK;
	struct disk_name *n;
	enum verdict v;

	check_name(name);
	vs_assert(!strchr(name, '/'));
	mutex_lock(&m->lock);
	n = disk_find(&m->disk, name);
	if (m->off) {
		err = VS_ERR_STOPPED;
	} else if (n) {
		err = n->file ? VS_ERR_NOTDIR : look(m, VS_ERR_IO_DIR);
	} else {
		v = judge(m, ENV_MEM_CREATE);
		if (takes_effect(m, v))
			disk_mkdir(&m->disk, name);
		err = err_of(v, VS_ERR_IO_DIR);
	}
	mutex_unlock(&m->lock);
	return err;
}

static enum vs_err mem_dir_sync(struct env *e, const char *dir)
{
	struct env_mem *m = self(e);
	enum vs_err err = VS_ERR_NOENT;
	struct disk_name *n;
	enum verdict v;

	mutex_lock(&m->lock);
	n = *dir ? disk_find(&m->disk, dir) : NULL;
	if (!*dir || (n && !n->file) || m->off) {
		v = judge(m, ENV_MEM_DIR_SYNC);
		v = v == FAIL_SPACE ? FAIL : v;
		if (v == GO)
			disk_dir_sync(&m->disk, dir);
		err = err_of(v, VS_ERR_IO_SYNC);
	} else if (n) {
		err = VS_ERR_NOTDIR;
	}
	mutex_unlock(&m->lock);
	return err;
}

static enum vs_err mem_list(struct env *e, const char *dir,
			    enum vs_err (*each)(void *arg, const char *name), void *arg)
{
	struct env_mem *m = self(e);
	char in[ENV_MEM_NAME_MAX + 1];
	struct disk_name *copy, *n;
	enum vs_err err = VS_OK;
	size_t count;

	mutex_lock(&m->lock);
	n = *dir ? disk_find(&m->disk, dir) : NULL;
	count = m->disk.live.count;
	copy = alloc_zeroed(count + 1, sizeof *copy);
	if (count)
		memcpy(copy, m->disk.live.v, count * sizeof *copy);
	if (m->off)
		err = VS_ERR_STOPPED;
	else if (*dir && !n)
		err = VS_ERR_NOENT;
	else if (n && n->file)
		err = VS_ERR_NOTDIR;
	else
		err = look(m, VS_ERR_IO_DIR);
	mutex_unlock(&m->lock);
	/* each may call us: it runs on a copy and without the lock */
	for (size_t i = 0; i < count && !err; i++) {
		disk_dir_of(copy[i].name, in);
		if (!strcmp(in, dir))
			err = each(arg, copy[i].name + (*dir ? strlen(dir) + 1 : 0));
	}
	free(copy);
	return err;
}

static enum vs_err mem_lock(struct env *e, const char *name)
{
	struct env_mem *m = self(e);
	enum vs_err err = VS_OK;
	struct disk_file *file;

	check_name(name);
	mutex_lock(&m->lock);
	if (m->locked && !m->off)
		err = VS_ERR_LOCKED;
	else
		err = find_or_create(m, name, ENV_WRITE | ENV_CREATE, &file);
	if (!err)
		m->locked = true;
	mutex_unlock(&m->lock);
	return err;
}

static void mem_unlock(struct env *e)
{
	struct env_mem *m = self(e);

	mutex_lock(&m->lock);
	m->locked = false;
	mutex_unlock(&m->lock);
}

static enum vs_err mem_space(struct env *e, struct env_space *out)
{
	struct env_mem *m = self(e);
	enum vs_err err;

	mutex_lock(&m->lock);
	err = look(m, VS_ERR_IO_DIR);
	if (!err) {
		out->total_bytes = m->capacity ? m->capacity : UINT64_C(1) << 40;
		out->free_bytes = free_bytes(m);
	}
	mutex_unlock(&m->lock);
	return err;
}

/* --- clock, random */

#define START_MONO_NS UINT64_C(1000000000)
#define START_REAL_NS UINT64_C(1600000000000000000)

static void follow_clock(struct env_mem *m)
{
	struct timespec t;
	uint64_t ns;

	clock_gettime(CLOCK_MONOTONIC, &t);
	ns = (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
	m->now_ns += (ns - m->looked_ns) * m->speed / 100;
	m->looked_ns = ns;
}

static uint64_t mem_now_mono_ns(struct env *e)
{
	struct env_mem *m = self(e);
	uint64_t ns;

	mutex_lock(&m->lock);
	if (m->speed)
		follow_clock(m);
	ns = m->now_ns;
	mutex_unlock(&m->lock);
	return START_MONO_NS + ns;
}

static uint64_t mem_now_real_ns(struct env *e)
{
	return START_REAL_NS - START_MONO_NS + mem_now_mono_ns(e) +
	       (uint64_t)(self(e)->skew_s * 1000000000);
}

static void mem_random(struct env *e, void *buf, size_t len)
{
	struct env_mem *m = self(e);

	mutex_lock(&m->lock);
	rnd_fill(&m->user_rnd, buf, len);
	mutex_unlock(&m->lock);
}

/* It is only counted, so that all reads meet the same faults. */
static bool mem_read_direct(struct env_file *f, void *buf, size_t len, uint64_t off)
{
	(void)buf;
	(void)len;
	(void)off;
	mutex_lock(&f->m->lock);
	f->m->stats.direct_reads++;
	mutex_unlock(&f->m->lock);
	return false;
}

/* Simulated damage is visible to reads at once, so there is nothing to evict. */
static void mem_drop_cache(struct env_file *f)
{
	mutex_lock(&f->m->lock);
	f->m->stats.cache_drops++;
	mutex_unlock(&f->m->lock);
}

static enum vs_err mem_change_id(struct env_file *f, uint64_t *out)
{
	mutex_lock(&f->m->lock);
	*out = f->m->copies + 1;
	mutex_unlock(&f->m->lock);
	return VS_OK;
}

static const struct env_ops mem_ops = {
	.open = mem_open,
	.close = mem_close,
	.pread = mem_pread,
	.read_direct = mem_read_direct,
	.pwritev = mem_pwritev,
	.sync = mem_sync,
	.sync_reread = mem_sync_reread,
	.drop_cache = mem_drop_cache,
	.allocate = mem_allocate,
	.truncate = mem_truncate,
	.size = mem_size,
	.change_id = mem_change_id,
	.unlink = mem_unlink,
	.rename = mem_rename,
	.mkdir = mem_mkdir,
	.dir_sync = mem_dir_sync,
	.list = mem_list,
	.lock = mem_lock,
	.unlock = mem_unlock,
	.space = mem_space,
	.now_mono_ns = mem_now_mono_ns,
	.now_real_ns = mem_now_real_ns,
	.random = mem_random,
};

/* --- control */

struct env_mem *env_mem_new(uint64_t seed)
{
	struct env_mem *m = alloc_zeroed(1, sizeof *m);

	m->env.ops = &mem_ops;
	mutex_init(&m->lock);
	m->rnd = rnd_of(seed);
	m->user_rnd = rnd_of(~seed);
	m->mask = ENV_MEM_CHANGES;
	return m;
}

void env_mem_free(struct env_mem *m)
{
	if (!m)
		return;
	disk_fini(&m->disk);
	mutex_fini(&m->lock);
	free(m);
}

struct env *env_mem_env(struct env_mem *m)
{
	return &m->env;
}

struct env_mem *env_mem_clone(struct env_mem *m)
{
	struct env_mem *c = alloc_zeroed(1, sizeof *c);

	mutex_lock(&m->lock);
	*c = *m;
	disk_clone(&c->disk, &m->disk);
	mutex_unlock(&m->lock);
	mutex_init(&c->lock);
	c->locked = false;
	return c;
}

static void crash(struct env_mem *m, enum env_mem_crash mode, uint64_t seed, uint32_t names)
{
	mutex_lock(&m->lock);
	disk_crash(&m->disk, mode, seed, names);
	m->life++;
	m->off = m->locked = false;
	m->fail_k = 0;
	mutex_unlock(&m->lock);
}

void env_mem_reseed(struct env_mem *m, uint64_t seed)
{
	mutex_lock(&m->lock);
	m->user_rnd = rnd_of(seed);
	mutex_unlock(&m->lock);
}

void env_mem_mark_copied(struct env_mem *m)
{
	mutex_lock(&m->lock);
	m->copies++;
	mutex_unlock(&m->lock);
}

void env_mem_kill(struct env_mem *m)
{
	mutex_lock(&m->lock);
	disk_abandon(&m->disk);
	m->life++;
	m->off = m->locked = false;
	m->fail_k = 0;
	mutex_unlock(&m->lock);
}

void env_mem_crash(struct env_mem *m, enum env_mem_crash mode, uint64_t seed)
{
	crash(m, mode, seed, UINT32_MAX);
}

void env_mem_crash_mask(struct env_mem *m, uint64_t mask, uint32_t names)
{
	crash(m, ENV_MEM_MASK, mask, names);
}

uint32_t env_mem_unsynced_blocks(struct env_mem *m)
{
	uint32_t n;

	mutex_lock(&m->lock);
	n = disk_unsynced(&m->disk);
	mutex_unlock(&m->lock);
	return n;
}

uint32_t env_mem_unsynced_names(struct env_mem *m)
{
	uint32_t n;

	mutex_lock(&m->lock);
	n = (uint32_t)m->disk.op_count;
	mutex_unlock(&m->lock);
	return n;
}

void env_mem_fail_at(struct env_mem *m, uint64_t k, enum env_mem_fail kind)
{
	mutex_lock(&m->lock);
	m->fail_k = kind == ENV_MEM_FAIL_NONE ? 0 : k;
	m->fail = kind;
	for (size_t i = 0; kind == ENV_MEM_FAIL_STALE && i < m->disk.file_count; i++)
		image_share(&m->disk.file[i]->stale, &m->disk.file[i]->durable);
	mutex_unlock(&m->lock);
}

void env_mem_fail_mask(struct env_mem *m, int mask)
{
	mutex_lock(&m->lock);
	m->mask = mask;
	mutex_unlock(&m->lock);
}

uint64_t env_mem_io_count(struct env_mem *m)
{
	uint64_t n;

	mutex_lock(&m->lock);
	n = m->io_count;
	mutex_unlock(&m->lock);
	return n;
}

void env_mem_power_off(struct env_mem *m)
{
	mutex_lock(&m->lock);
	m->off = true;
	mutex_unlock(&m->lock);
}

bool env_mem_is_off(struct env_mem *m)
{
	bool off;

	mutex_lock(&m->lock);
	off = m->off;
	mutex_unlock(&m->lock);
	return off;
}

void env_mem_set_capacity(struct env_mem *m, uint64_t bytes)
{
	mutex_lock(&m->lock);
	m->capacity = bytes;
	mutex_unlock(&m->lock);
}

void env_mem_share_blocks(struct env_mem *m)
{
	mutex_lock(&m->lock);
	m->shared_blocks += disk_disown_blocks(&m->disk);
	mutex_unlock(&m->lock);
}

void env_mem_set_sync_hook(struct env_mem *m, void (*hook)(void *arg, const char *name), void *arg)
{
	mutex_lock(&m->lock);
	m->sync_hook = hook;
	m->sync_arg = arg;
	mutex_unlock(&m->lock);
}

void env_mem_set_write_hook(struct env_mem *m, env_mem_write_fn hook, void *arg)
{
	mutex_lock(&m->lock);
	m->write_hook = hook;
	m->write_arg = arg;
	mutex_unlock(&m->lock);
}

void env_mem_advance(struct env_mem *m, uint64_t ns)
{
	mutex_lock(&m->lock);
	m->now_ns += ns;
	mutex_unlock(&m->lock);
}

void env_mem_set_skew(struct env_mem *m, int64_t seconds)
{
	m->skew_s = seconds;
}

void env_mem_set_speed(struct env_mem *m, uint32_t percent)
{
	mutex_lock(&m->lock);
	follow_clock(m);
	m->speed = percent;
	mutex_unlock(&m->lock);
}
