/* fs_sim_file: what clients do with open files, each beside the model. */
#include "tests/sim/fs_sim_int.h"

#include "engine/base/assert.h"
#include "fs/record/loss.h"
#include "tests/lib/alloc_sure.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* --- handles */

/* An open file of one client, open with one of flags (0: any). */
static struct sim_handle *pick_handle(struct fs_sim *s, uint32_t flags)
{
	uint32_t at = (uint32_t)rnd_below(&s->rnd, SIM_HANDLES);
	uint32_t client = (uint32_t)rnd_below(&s->rnd, s->clients);

	for (uint32_t i = 0; i < SIM_HANDLES; i++) {
		struct sim_handle *h = &s->handle[(at + i) % SIM_HANDLES];

		if (h->h && h->client == client && (!flags || h->flags & flags))
			return h;
	}
	return NULL;
}

static struct sim_handle *free_handle(struct fs_sim *s)
{
	for (uint32_t i = 0; i < SIM_HANDLES; i++)
		if (!s->handle[i].h)
			return &s->handle[i];
	return NULL;
}

void sim_owe(struct fs_sim *s, uint64_t id)
{
	for (uint32_t i = 0; i < SIM_HANDLES; i++)
		if (!id || s->handle[i].id == id)
			s->handle[i].owed = true;
}

/* --- after a fault */

static enum vs_err read_all(struct fs_sim *s, uint64_t id, struct blob **out)
{
	uint8_t *buf = alloc_sure(SIM_FILE_MAX * 2);
	struct vfs_call c = {0};
	struct vfs_handle *h;
	size_t got = 0;
	enum vs_err err;

	err = vfs_open(s->fs, &c, id, VFS_OPEN_NOATIME, &h);
	if (!err) {
		err = vfs_read(s->fs, h, 0, buf, SIM_FILE_MAX * 2, &got);
		vfs_release(s->fs, h);
	}
	if (!err)
		*out = blob_new(buf, got);
	free(buf);
	return err;
}

static void remove_lost(struct fs_sim *s, uint64_t id)
{
	for (int i = 0; i < FSM_NAMES; i++)
		if (s->now.name[i].name && s->now.name[i].id == id)
			(void)fsm_unlink(&s->now, s->now.name[i].dir, s->now.name[i].name);
}

/*
 * A fault hit while file id was changed or committed: it may hold what it held,
 * or any of what was to be written; may_go: or be gone, when it was never
 * committed.
 */
static void look_again(struct fs_sim *s, uint64_t id, struct blob *const *maybe, uint32_t count,
		       bool may_go)
{
	struct fsm_node *n = fsm_node(&s->now, id), allowed;
	struct blob *have = NULL;
	struct vfs_attr a;
	enum vs_err err;

	sim_calm(s);
	err = vfs_getattr(s->fs, id, &a);
	if (err == VS_ERR_NOENT && may_go && n->stage != FSM_SETTLED) {
		remove_lost(s, id);
		sim_note(s, false);
		return;
	}
	if (!err)
		err = read_all(s, id, &have);
	if (err) {
		sim_wrong(s, "object %llu after a fault: %s", (unsigned long long)id,
			  vs_err_name(err));
		return;
	}
	allowed = *n;
	allowed.mix = true;
	if (!allowed.kept)
		allowed.kept = n->data;
	for (uint32_t i = 0; i < count && allowed.also_count < FSM_ALSO; i++)
		allowed.also[allowed.also_count++] = maybe[i];
	if (allowed.also_count < FSM_ALSO) /* of a replacement so far, which no crash would leave */
		allowed.also[allowed.also_count++] = n->data;
	if (!blob_same(have, n->data) && !fsm_may_be(&allowed, have))
		sim_wrong(s, "object %llu after a fault: bytes that nobody wrote",
			  (unsigned long long)id);
	if (n->also_count < FSM_ALSO)
		fsm_write(n, have, a.mtime_ns);
	else
		blob_drop(have);
	sim_note(s, false);
	/* the background commits such a file only if something was changed, which is not known */
	if (n->stage == FSM_PENDING && n->append)
		sim_maybe_committed(s, id);
}

/*
 * P2: a write or copy through h has failed, which ends a replacement.  The file is then as a crash
 * would leave it, and its users close it.  False: it was no replacement.
 */
static bool ends_replacement(struct fs_sim *s, const struct sim_handle *h)
{
	const uint64_t id = h->id;
	struct fsm_node *n = fsm_node(&s->now, id);
	struct blob *have = NULL;
	struct vfs_attr a;

	if (!handle_is_incomplete(h->h)) {
		if (n->replace && !n->unsure && n->stage == FSM_SETTLED && n->nlink)
			sim_wrong(s, "P2: a replacement goes on after a failed write");
		return false;
	}
	sim_calm(s);
	if (vfs_flush(s->fs, &s->call, h->h) == VS_OK)
		sim_wrong(s, "P1: the close of a failed replacement succeeds");
	for (struct sim_handle *user = s->handle; user < s->handle + SIM_HANDLES; user++) {
		if (!user->h || user->id != id)
			continue;
		vfs_release(s->fs, user->h);
		user->h = NULL;
		n->opens--;
	}
	if (vfs_getattr(s->fs, id, &a) || read_all(s, id, &have) || !n->replace ||
	    !fsm_may_be(n, have)) {
		blob_drop(have);
		return !sim_wrong(s, "P2: a failed replacement does not leave the old version");
	}
	fsm_write(n, have, a.mtime_ns);
	fsm_commit(n);
	sim_note(s, false);
	return true;
}

/* --- open files */

static void wait_for(struct fs_sim *s, const struct fsm_node *n, uint64_t number)
{
	enum vs_err err;

	if (!s->call.index)
		return;
	err = sim_wait_disk(s, s->call.index);
	if (err)
		(void)sim_end(s, "sync", VS_OK, err);
	else
		sim_sync(s, s->call.index, n && n->step > number ? n->step : 0);
}

static void took(struct fs_sim *s, struct sim_handle *h, struct vfs_handle *v, uint32_t flags)
{
	struct fsm_node *n;

	*h = (struct sim_handle){.h = v, .id = vfs_handle_id(v), .flags = flags};
	h->client = (uint32_t)rnd_below(&s->rnd, s->clients);
	n = fsm_node(&s->now, h->id);
	vs_assert(n);
	h->since = s->number;
	n->opens++;
}

static uint32_t open_flags(struct fs_sim *s)
{
	uint32_t flags = VFS_OPEN_WRITE;

	if (rnd_chance(&s->rnd, 1, 4))
		return 0;
	if (rnd_chance(&s->rnd, 1, 3))
		flags |= VFS_OPEN_TRUNC;
	if (rnd_chance(&s->rnd, 1, 5))
		flags |= VFS_OPEN_APPEND;
	return rnd_chance(&s->rnd, 1, 12) ? flags | VFS_OPEN_SYNC : flags;
}

void sim_op_create(struct fs_sim *s)
{
	struct sim_handle *h = free_handle(s);
	uint64_t dir = sim_pick_dir(s);
	const char *name = sim_name(s);
	uint32_t flags = open_flags(s) & ~(uint32_t)VFS_OPEN_TRUNC;
	struct vfs_handle *v = NULL;
	struct fsm_node *n;
	struct vfs_attr a;
	enum vs_err want, got;

	if (!h || fsm_full(&s->now))
		return;
	sim_event(s, "create %.8s in %llu, flags %u", name, (unsigned long long)dir, flags);
	sim_begin(s);
	want = fsm_make(&s->now, dir, name, FSM_UNKNOWN, S_IFREG | 0644, NULL);
	got = vfs_create(s->fs, &s->call, dir, sim_text(name), 0644, flags, &v, &a);
	if (!want) {
		n = fsm_node(&s->now, FSM_UNKNOWN);
		blob_drop(n->kept);
		n->kept = NULL;
		n->stage = FSM_PENDING;
		n->append = flags & VFS_OPEN_APPEND;
		fsm_name(&s->now, dir, name)->id = n->id = got ? FSM_UNKNOWN : a.id;
	}
	if (!got && !want)
		took(s, h, v, flags | VFS_OPEN_CREATED);
	(void)sim_end(s, "create", want, got);
}

void sim_op_open(struct fs_sim *s)
{
	struct sim_handle *h = free_handle(s);
	uint64_t id = sim_pick(s, rnd_chance(&s->rnd, 1, 30) ? 0 : S_IFREG);
	struct fsm_node *n = fsm_node(&s->now, id);
	uint32_t flags = open_flags(s);
	struct vfs_handle *v = NULL;
	enum vs_err want = VS_OK, got;

	if (!h || (n && n->also_count > FSM_ALSO - 4))
		return;
	sim_event(s, "open %llu, flags %u", (unsigned long long)id, flags);
	if (!n)
		want = VS_ERR_STALE;
	else if (!S_ISREG(n->mode))
		want = S_ISDIR(n->mode) ? VS_ERR_ISDIR : VS_ERR_NXIO;
	sim_begin(s);
	if (!want && flags & VFS_OPEN_TRUNC)
		fsm_truncate(n, sim_now_ns(s));
	got = vfs_open(s->fs, &s->call, id, flags, &v);
	if (!got && !want)
		took(s, h, v, flags);
	(void)sim_end(s, "open", want, got);
}

/* Errors that a failed commit leaves for the next close by another handle. */
static bool is_told(enum vs_err err)
{
	return err == VS_ERR_IO_READ || err == VS_ERR_NOMEM ||
	       vs_err_class(err) == VS_CLASS_SPACE || vs_err_class(err) == VS_CLASS_DAMAGE;
}

/* fsync or close(2); false: it failed. */
static bool commit_handle(struct fs_sim *s, struct sim_handle *h, bool sync)
{
	struct fsm_node *n = fsm_node(&s->now, h->id);
	bool writes = h->flags & (VFS_OPEN_WRITE | VFS_OPEN_TRUNC | VFS_OPEN_CREATED);
	enum sim_end end;
	enum vs_err got;

	sim_begin(s);
	if (sim_needs_commit(n) && (sync || writes))
		sim_commits(s, n);
	got = (sync ? vfs_fsync : vfs_flush)(s->fs, &s->call, h->h);
	if (h->owed && is_told(got)) {
		sim_refuse(s);
		end = SIM_REFUSED;
	} else {
		end = sim_end(s, sync ? "fsync" : "close", VS_OK, got);
	}
	if (end == SIM_REFUSED) {
		sim_maybe_committed(s, h->id);
		sim_owe(s, h->id);
	}
	/* a handle that cannot have changed anything is not told at its close */
	if (end == SIM_REFUSED || sync || writes)
		h->owed = false;
	if (end == SIM_DONE)
		wait_for(s, fsm_node(&s->now, h->id), sync ? 0 : h->since);
	return end == SIM_DONE;
}

void sim_op_fsync(struct fs_sim *s)
{
	struct sim_handle *h = pick_handle(s, 0);

	if (!h)
		return;
	sim_event(s, "fsync %llu", (unsigned long long)h->id);
	(void)commit_handle(s, h, true);
}

static void release(struct fs_sim *s, struct sim_handle *h)
{
	struct fsm_node *n = fsm_node(&s->now, h->id);
	bool last = n->opens == 1, looks = last && sim_needs_commit(n) && (s->full || s->mishap);
	struct vfs_handle *v = h->h;
	uint64_t id = h->id;

	sim_begin(s);
	if (last && sim_needs_commit(n) && !looks)
		sim_commits(s, n);
	else if (looks)
		fsm_maybe_commit(n);
	n->opens--;
	fsm_let_go(&s->now, n);
	h->h = NULL;
	vfs_release(s->fs, v);
	if (env_mem_is_off(s->env) || s->dead) {
		(void)sim_end(s, "release", VS_OK, VS_ERR_STOPPED);
		return;
	}
	(void)sim_end(s, "release", VS_OK, VS_OK);
	if (looks)
		look_again(s, id, NULL, 0, true);
}

void sim_op_close(struct fs_sim *s)
{
	struct sim_handle *h = pick_handle(s, 0);
	/* a process that dies does not flush */
	bool flush = rnd_chance(&s->rnd, 5, 6);

	if (!h)
		return;
	sim_event(s, "%s %llu", flush ? "close" : "release", (unsigned long long)h->id);
	if (flush)
		(void)commit_handle(s, h, false);
	if (!s->dead && !s->failed)
		release(s, h);
}

/* --- bytes */

static uint64_t any_offset(struct fs_sim *s, uint64_t size)
{
	uint64_t off = rnd_below(&s->rnd, s->size_max);

	if (rnd_chance(&s->rnd, 1, 3))
		return size;
	if (rnd_chance(&s->rnd, 1, 3))
		off = rnd_below(&s->rnd, size + 1);
	return rnd_chance(&s->rnd, 1, 3) ? off / FSM_BLOCK * FSM_BLOCK : off;
}

static size_t any_length(struct fs_sim *s, uint64_t off)
{
	size_t len = (size_t)rnd_between(&s->rnd, 1, rnd_chance(&s->rnd, 1, 4) ? 140000 : 9000);

	if (rnd_chance(&s->rnd, 1, 4))
		len = (len + FSM_BLOCK - 1) / FSM_BLOCK * FSM_BLOCK;
	if (off >= s->size_max)
		return 0;
	return len < s->size_max - off ? len : (size_t)(s->size_max - off);
}

/* A file that has as many versions as the model keeps is committed. */
static bool crowded(struct fs_sim *s, struct sim_handle *h)
{
	struct fsm_node *n = fsm_node(&s->now, h->id);

	if (n->also_count < FSM_ALSO - 6)
		return false;
	if (n->nlink && !s->full)
		(void)commit_handle(s, h, true);
	return true;
}

void sim_op_write(struct fs_sim *s)
{
	struct sim_handle *h = pick_handle(s, VFS_OPEN_WRITE);
	struct fsm_node *n = h ? fsm_node(&s->now, h->id) : NULL;
	uint64_t size = n ? blob_len(n->data) : 0, off = any_offset(s, size), at;
	size_t len = any_length(s, off);
	struct blob *wrote;
	uint8_t *buf;
	enum sim_end end;
	enum vs_err got;

	if (!h || !len || crowded(s, h))
		return;
	at = h->flags & VFS_OPEN_APPEND ? size : off;
	if (at + len > SIM_FILE_MAX)
		return;
	sim_event(s, "write %llu at %llu, %zu", (unsigned long long)h->id, (unsigned long long)at,
		  len);
	buf = sim_random_bytes(s, len);
	wrote = blob_edit(n->data, at + len > size ? at + len : size, at, buf, len);
	sim_begin(s);
	fsm_write(n, blob_hold(wrote), sim_now_ns(s));
	if (h->flags & VFS_OPEN_SYNC && n->nlink)
		sim_commits(s, n);
	got = vfs_write(s->fs, &s->call, h->h, off, buf, len, false);
	end = sim_end(s, "write", VS_OK, got);
	if (end == SIM_REFUSED && !ends_replacement(s, h)) {
		look_again(s, h->id, &wrote, 1, false);
		sim_maybe_committed(s, h->id);
	} else if (end == SIM_DONE && h->flags & VFS_OPEN_SYNC) {
		wait_for(s, n, 0);
	}
	free(buf);
	blob_drop(wrote);
}

void sim_op_read(struct fs_sim *s)
{
	struct sim_handle *h = pick_handle(s, 0);
	struct fsm_node *n = h ? fsm_node(&s->now, h->id) : NULL;
	uint64_t size = n ? blob_len(n->data) : 0, off = any_offset(s, size);
	size_t len = any_length(s, 0), want, got = 0;
	uint8_t *buf;
	enum vs_err err;

	if (!h)
		return;
	want = off >= size ? 0 : size - off < len ? (size_t)(size - off) : len;
	sim_event(s, "read %llu at %llu, %zu", (unsigned long long)h->id, (unsigned long long)off,
		  len);
	buf = sim_random_bytes(s, len);
	sim_begin(s);
	err = vfs_read(s->fs, h->h, off, buf, len, &got);
	if (sim_end(s, "read", VS_OK, err) == SIM_DONE &&
	    (got != want || (got && memcmp(buf, blob_bytes(n->data) + off, got) != 0)))
		sim_wrong(s, "P5: read gives wrong bytes (%zu of %zu)", got, want);
	free(buf);
}

void sim_op_allocate(struct fs_sim *s)
{
	static const uint32_t modes[] = {0, VFS_FALLOC_KEEP_SIZE,
					 VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE,
					 VFS_FALLOC_ZERO_RANGE,
					 VFS_FALLOC_ZERO_RANGE | VFS_FALLOC_KEEP_SIZE};
	struct sim_handle *h = pick_handle(s, VFS_OPEN_WRITE);
	struct fsm_node *n = h ? fsm_node(&s->now, h->id) : NULL;
	uint64_t size = n ? blob_len(n->data) : 0, off = any_offset(s, size), end, to;
	uint32_t mode = modes[rnd_below(&s->rnd, 5)];
	size_t len = any_length(s, off);
	bool zeros = mode & ~(uint32_t)VFS_FALLOC_KEEP_SIZE;
	struct blob *data;
	enum vs_err got;

	if (!h || !len || crowded(s, h))
		return;
	sim_event(s, "fallocate %u %llu at %llu, %zu", mode, (unsigned long long)h->id,
		  (unsigned long long)off, len);
	end = off + len;
	to = !(mode & VFS_FALLOC_KEEP_SIZE) && end > size ? end : size;
	zeros = zeros && off < size;
	data = blob_edit(n->data, to, zeros ? off : 0, NULL,
			 zeros ? (end < size ? end : size) - off : 0);
	sim_begin(s);
	fsm_write(n, blob_hold(data), sim_now_ns(s));
	if (h->flags & VFS_OPEN_SYNC && n->nlink)
		sim_commits(s, n);
	got = vfs_fallocate(s->fs, &s->call, h->h, mode, off, len);
	if (sim_end(s, "fallocate", VS_OK, got) == SIM_REFUSED) {
		look_again(s, h->id, &data, 1, false);
		if (h->flags & VFS_OPEN_SYNC)
			sim_maybe_committed(s, h->id);
	}
	blob_drop(data);
}

void sim_op_copy(struct fs_sim *s)
{
	struct sim_handle *a = pick_handle(s, 0), *b = pick_handle(s, VFS_OPEN_WRITE);
	struct fsm_node *from = a ? fsm_node(&s->now, a->id) : NULL;
	struct fsm_node *to = b ? fsm_node(&s->now, b->id) : NULL;
	uint64_t from_off, to_off, len, n, size, copied = 0;
	struct blob *maybe[2];
	bool is_short;
	enum vs_err want = VS_OK, got;

	if (!from || !to || crowded(s, b))
		return;
	from_off = any_offset(s, blob_len(from->data));
	to_off = any_offset(s, blob_len(to->data));
	len = any_length(s, to_off);
	if (!len)
		return;
	sim_event(s, "copy %llu at %llu to %llu at %llu, %llu", (unsigned long long)a->id,
		  (unsigned long long)from_off, (unsigned long long)b->id,
		  (unsigned long long)to_off, (unsigned long long)len);
	if (from == to && from_off < to_off + len && to_off < from_off + len)
		want = VS_ERR_INVAL;
	size = blob_len(from->data);
	n = want || from_off >= size ? 0 : size - from_off < len ? size - from_off : len;
	size = blob_len(to->data) > to_off + n ? blob_len(to->data) : to_off + n;
	size = n ? size : blob_len(to->data);
	/* first a hole, then the extents of the source */
	maybe[0] = blob_edit(to->data, size, n ? to_off : 0, NULL, n);
	maybe[1] = blob_edit(to->data, size, n ? to_off : 0,
			     n ? blob_bytes(from->data) + from_off : NULL, n);
	sim_begin(s);
	if (n) {
		fsm_write(to, blob_hold(maybe[0]), sim_now_ns(s));
		fsm_write(to, blob_hold(maybe[1]), sim_now_ns(s));
	}
	if (!want && b->flags & VFS_OPEN_SYNC && sim_needs_commit(to))
		sim_commits(s, to);
	got = vfs_copy(s->fs, &s->call, a->h, from_off, b->h, to_off, len, &copied);
	is_short = !got;
	if (!got && copied < n && (s->full || s->mishap))
		got = s->full ? VS_ERR_NOSPC : VS_ERR_IO_READ;
	if (env_mem_is_off(s->env))
		got = VS_ERR_STOPPED;
	if (!got && copied != n)
		sim_wrong(s, "copied %llu of %llu", (unsigned long long)copied,
			  (unsigned long long)n);
	if (s->mishap == FS_SIM_GARBLE && got == VS_ERR_IO_READ)
		got = VS_ERR_CORRUPT_CHUNK;
	if (s->mishap == FS_SIM_MEMORY && got == VS_ERR_IO_READ)
		got = VS_ERR_NOMEM;
	if (sim_end(s, "copy", want, got) == SIM_REFUSED && (is_short || !ends_replacement(s, b))) {
		look_again(s, b->id, maybe, 2, false);
		if (b->flags & VFS_OPEN_SYNC)
			sim_maybe_committed(s, b->id);
	}
	blob_drop(maybe[0]);
	blob_drop(maybe[1]);
}

void sim_op_seek(struct fs_sim *s)
{
	struct sim_handle *h = pick_handle(s, 0);
	struct fsm_node *n = h ? fsm_node(&s->now, h->id) : NULL;
	uint64_t size = n ? blob_len(n->data) : 0, off = any_offset(s, size), at = 0, end;
	bool hole = rnd_chance(&s->rnd, 1, 2);
	enum vs_err got;

	if (!h || off >= size)
		return;
	sim_event(s, "seek %llu %s at %llu", (unsigned long long)h->id, hole ? "hole" : "data",
		  (unsigned long long)off);
	sim_begin(s);
	got = vfs_seek(s->fs, h->h, off, hole, &at);
	/* what is skipped, or said to be a hole, reads as zeros */
	end = got == VS_ERR_NXIO ? size : hole ? at + 1 : at;
	if (got == VS_ERR_NXIO && !hole)
		got = VS_OK;
	if (sim_end(s, "seek", VS_OK, got) != SIM_DONE)
		return;
	for (uint64_t i = hole ? at : off; i < end && i < size; i++)
		if (blob_bytes(n->data)[i])
			sim_wrong(s, "seek: there is data at %llu", (unsigned long long)i);
}

void sim_op_resize(struct fs_sim *s)
{
	uint64_t id = sim_pick(s, rnd_chance(&s->rnd, 1, 30) ? 0 : S_IFREG);
	struct fsm_node *n = fsm_node(&s->now, id);
	struct vfs_setattr a = {.set = VFS_SET_SIZE};
	struct blob *data = NULL;
	struct vfs_attr out;
	enum vs_err want = VS_OK, got;
	enum sim_end end;

	if (n && n->also_count > FSM_ALSO - 6)
		return;
	a.size = rnd_chance(&s->rnd, 1, 4) ? 0 : rnd_below(&s->rnd, s->size_max);
	sim_event(s, "truncate %llu to %llu", (unsigned long long)id, (unsigned long long)a.size);
	if (!n)
		want = VS_ERR_NOENT;
	else if (!S_ISREG(n->mode))
		want = S_ISDIR(n->mode) ? VS_ERR_ISDIR : VS_ERR_INVAL;
	sim_begin(s);
	if (!want) {
		data = blob_edit(n->data, a.size, 0, NULL, 0);
		fsm_write(n, blob_hold(data), sim_now_ns(s));
		if (n->unsure)
			fsm_maybe_commit(n);
		else if (n->stage == FSM_SETTLED && !n->replace && n->nlink)
			sim_commits(s, n);
	}
	got = vfs_setattr(s->fs, &s->call, id, &a, &out);
	end = sim_end(s, "truncate", want, got);
	if (end == SIM_REFUSED && data) {
		look_again(s, id, &data, 1, false);
		sim_maybe_committed(s, id);
	}
	blob_drop(data);
}
