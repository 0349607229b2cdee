/* fuse_kernel_calls: the attributes of an inode, and the system calls of programs. */
#include "tests/sim/fuse_kernel_int.h"

#include "tests/lib/coop.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define NS_PER_S UINT64_C(1000000000)

static void lock_inode(struct fk_inode *i)
{
	uint32_t ticket;

	fk_preempt(i->k);
	ticket = i->ticket++;
	while (i->holder != ticket)
		fk_wait(i->k);
}

static void unlock_inode(struct fk_inode *i)
{
	fk_preempt(i->k);
	i->holder++;
	fk_preempt(i->k);
}

/* --- attributes --- */

static uint64_t valid_until(uint64_t s, uint32_t ns)
{
	return s || ns ? coop_now_ns() + s * NS_PER_S + ns : 0;
}

/* fuse_change_attributes_common, and the size.  Returns the old one. */
static uint64_t take_attributes(struct fk_inode *i, const struct fuse_attr *a, uint64_t until_ns)
{
	const uint64_t old = i->size;

	vs_assert(a->size < FK_END || i == i->k->inodes);
	i->invalid = 0;
	i->version = ++i->k->attr_version;
	i->attr_ns = until_ns;
	i->mtime_ns = a->mtime * NS_PER_S + a->mtimensec;
	if (i == i->k->inodes)
		return a->size;
	i->size = a->size;
	fk_trace(i->k, "a reply sets the size of /%s to %llu", i->name,
		 (unsigned long long)a->size);
	return old;
}

/* fuse_change_attributes.  version: the mount's when the request began. */
static void change_attributes(struct fk_inode *i, const struct fuse_attr *a, uint64_t until_ns,
			      uint64_t version)
{
	const uint64_t mtime_ns = i->mtime_ns;
	const uint32_t flags = i->k->init.flags;

	if (i->version > version || i->is_size_unstable) {
		fk_trace(i->k, "the size %llu of /%s is ignored", (unsigned long long)a->size,
			 i->name);
	} else if (take_attributes(i, a, until_ns) != a->size) {
		fk_truncate(i, a->size, FK_END);
		if (!(flags & FUSE_EXPLICIT_INVAL_DATA))
			fk_invalidate(i, 0, FK_END);
	} else if ((flags & FUSE_AUTO_INVAL_DATA) && i->mtime_ns != mtime_ns) {
		fk_invalidate(i, 0, FK_END);
	}
}

/* fuse_do_getattr.  The caller is shown the reply even if the inode ignores it. */
int64_t fk_getattr(struct fk_inode *i, const struct fk_file *f)
{
	struct fuse_getattr_in in = {.getattr_flags = f ? FUSE_GETATTR_FH : 0,
				     .fh = f ? f->handle : 0};
	const uint64_t version = i->k->attr_version;
	struct fuse_attr_out out;
	int err;

	fk_preempt(i->k);
	err = fk_simple(i, FUSE_GETATTR, &in, sizeof in, &out, sizeof out);
	if (err)
		return err;
	change_attributes(i, &out.attr, valid_until(out.attr_valid, out.attr_valid_nsec), version);
	return (int64_t)out.attr.size;
}

/* fuse_update_get_attr */
int64_t fk_update(struct fk_inode *i, const struct fk_file *f, uint32_t needed)
{
	return (i->invalid & needed) || i->attr_ns < coop_now_ns() ? fk_getattr(i, f)
								   : (int64_t)i->size;
}

/* fuse_write_update_attr.  end is 0 if nothing was written. */
void fk_note_write(struct fk_inode *i, uint64_t end)
{
	vs_assert(end < FK_END);
	i->version = ++i->k->attr_version;
	i->invalid |= FK_SIZE | FK_TIMES;
	if (end > i->size) {
		i->size = end;
		fk_trace(i->k, "a write raises the size to %llu", (unsigned long long)end);
	}
}

/* fuse_do_setattr, under the inode's lock.  It never ignores the size. */
int fk_setattr(struct fk_inode *i, struct fuse_setattr_in in)
{
	const bool truncates = in.valid & FATTR_SIZE;
	struct fuse_attr_out out = {0};
	uint64_t version, old = 0;
	int err;

	lock_inode(i);
	if (truncates) {
		fk_hold_writes(i);
		i->is_size_unstable = true;
	}
	version = i->k->attr_version;
	err = fk_simple(i, FUSE_SETATTR, &in, sizeof in, &out, sizeof out);
	if (!err)
		old = take_attributes(i, &out.attr,
				      i->version > version && i->k->version >= FK_6_12
					      ? 0
					      : valid_until(out.attr_valid, out.attr_valid_nsec));
	if (truncates)
		fk_release_writes(i);
	if (!err && old != out.attr.size) {
		if (old < out.attr.size && i->k->version >= FK_6_12)
			fk_truncate(i, old, out.attr.size);
		fk_truncate(i, out.attr.size, FK_END);
		fk_invalidate(i, 0, FK_END);
	}
	i->is_size_unstable = false;
	unlock_inode(i);
	return err;
}

/* --- names --- */

/* The inode of that name, or a free entry. */
static struct fk_inode *inode_named(struct fk *k, const char *name)
{
	struct fk_inode *i = k->inodes + 1;

	while (i->node && strcmp(i->name, name) != 0)
		vs_assert(++i < k->inodes + FK_INODES);
	return i;
}

/* fuse_permission on the root, and fuse_dentry_revalidate or fuse_lookup. */
static int walk(struct fk *k, const char *name, struct fk_inode **out)
{
	const int64_t root = fk_update(k->inodes, NULL, FK_MODE);
	const uint64_t version = k->attr_version;
	struct fk_inode *i = *out = inode_named(k, name);
	struct fuse_entry_out e;
	char text[sizeof i->name];
	int err;

	if (root < 0 || (i->node && i->name_ns >= coop_now_ns()))
		return root < 0 ? (int)root : 0;
	snprintf(text, sizeof text, "%s", name);
	err = fk_simple(k->inodes, FUSE_LOOKUP, text, strlen(text) + 1, &e, sizeof e);
	if (err || !e.nodeid)
		return err ? err : -ENOENT;
	i = *out = inode_named(k, name);
	if (!i->node) {
		*i = (struct fk_inode){.k = k,
				       .node = e.nodeid,
				       .generation = e.generation,
				       .size = e.attr.size};
		memcpy(i->name, text, sizeof text);
		TAILQ_INIT(&i->held);
	}
	vs_assert(i->node == e.nodeid && i->generation == e.generation);
	change_attributes(i, &e.attr, valid_until(e.attr_valid, e.attr_valid_nsec), version);
	i->name_ns = valid_until(e.entry_valid, e.entry_valid_nsec);
	return 0;
}

int64_t fk_stat(struct fk *k, const char *name)
{
	struct fk_inode *i;
	int err;

	fk_enter(k);
	err = walk(k, name, &i);
	return fk_leave(k, err ? err : fk_update(i, NULL, FK_ALL));
}

/* --- descriptors --- */

/* fuse_open empties the file without the inode's lock; handle_truncate repeats that with it. */
static void empty_after_open(struct fk_inode *i)
{
	i->version = ++i->k->attr_version;
	i->invalid |= FK_SIZE | FK_TIMES;
	i->size = 0;
	fk_trace(i->k, "an open sets the size to 0");
	fk_truncate(i, 0, FK_END);
	lock_inode(i);
	i->size = 0;
	fk_truncate(i, 0, FK_END);
	unlock_inode(i);
}

int fk_open(struct fk *k, const char *name, int flags, struct fk_file **out)
{
	struct fuse_open_in in = {.flags = (uint32_t)flags};
	struct fuse_open_out reply;
	struct fk_inode *i;
	int64_t err;

	fk_enter(k);
	if ((err = walk(k, name, &i)) || (err = fk_update(i, NULL, FK_MODE)) < 0 ||
	    (err = fk_simple(i, FUSE_OPEN, &in, sizeof in, &reply, sizeof reply)))
		return (int)fk_leave(k, err);
	*out = malloc(sizeof **out);
	vs_assert(*out);
	**out = (struct fk_file){.inode = i,
				 .handle = reply.fh,
				 .owner = ++k->owners,
				 .flags = in.flags & ~(uint32_t)O_TRUNC,
				 .open_flags = reply.open_flags,
				 .users = 1,
				 .references = 1};
	if (flags & O_TRUNC)
		empty_after_open(i);
	else if (!(reply.open_flags & FOPEN_KEEP_CACHE))
		fk_invalidate(i, 0, FK_END);
	return (int)fk_leave(k, 0);
}

/* filemap_check_errors */
static int take_error(struct fk_inode *i)
{
	const int err = i->error;

	i->error = 0;
	return err;
}

/* fuse_sync_writes */
static void sync_writes(struct fk_inode *i)
{
	fk_hold_writes(i);
	fk_release_writes(i);
}

static void end_use(struct fk_file *f)
{
	if (--f->users)
		return;
	if (f->is_write_file)
		LIST_REMOVE(f, link);
	fk_put_file(f);
}

static int flush(struct fk_file *f)
{
	struct fuse_flush_in in = {.fh = f->handle, .lock_owner = f->owner};
	struct fk_inode *i = f->inode;
	int err;

	fk_write_pages(i, 0, FK_END);
	if (i->k->version < FK_7) {
		lock_inode(i);
		sync_writes(i);
		unlock_inode(i);
	}
	err = take_error(i);
	return err ? err : fk_simple(i, FUSE_FLUSH, &in, sizeof in, NULL, 0);
}

int fk_close(struct fk_file *f)
{
	struct fk *k = f->inode->k;
	int err;

	fk_enter(k);
	err = f->open_flags & FOPEN_NOFLUSH ? 0 : flush(f);
	end_use(f);
	return (int)fk_leave(k, err);
}

int fk_fsync(struct fk_file *f)
{
	struct fuse_fsync_in in = {.fh = f->handle};
	struct fk_inode *i = f->inode;
	int err;

	fk_enter(i->k);
	lock_inode(i);
	fk_write_pages(i, 0, FK_END);
	sync_writes(i);
	if (!(err = take_error(i)))
		err = fk_simple(i, FUSE_FSYNC, &in, sizeof in, NULL, 0);
	unlock_inode(i);
	return (int)fk_leave(i->k, err);
}

int64_t fk_fstat(struct fk_file *f)
{
	fk_enter(f->inode->k);
	return fk_leave(f->inode->k, fk_update(f->inode, NULL, FK_ALL));
}

int64_t fk_cached_size(const struct fk_file *f)
{
	return (int64_t)f->inode->size;
}

/* fuse_file_llseek takes the size from the inode, not from the reply. */
int64_t fk_seek_end(struct fk_file *f)
{
	struct fk_inode *i = f->inode;
	int64_t size;

	fk_enter(i->k);
	lock_inode(i);
	size = fk_update(i, f, FK_SIZE);
	fk_preempt(i->k);
	size = size < 0 ? size : (int64_t)i->size;
	unlock_inode(i);
	return fk_leave(i->k, size);
}

int fk_ftruncate(struct fk_file *f, uint64_t size)
{
	const struct fuse_setattr_in in = {.valid = FATTR_SIZE | FATTR_FH | FATTR_LOCKOWNER |
						    FATTR_MTIME | FATTR_MTIME_NOW,
					   .fh = f->handle,
					   .size = size,
					   .lock_owner = f->owner};

	fk_enter(f->inode->k);
	return (int)fk_leave(f->inode->k, fk_setattr(f->inode, in));
}

static int set_lock(struct fk_file *f, uint32_t type, uint32_t flags)
{
	struct fuse_lk_in in = {f->handle, f->owner, {0, INT64_MAX, type, 1}, flags, 0};
	struct fk *k = f->inode->k;

	fk_enter(k);
	if (!(k->init.flags & FUSE_POSIX_LOCKS))
		return (int)fk_leave(k, 0);
	f->has_flock |= flags != 0;
	return (int)fk_leave(k, fk_simple(f->inode, FUSE_SETLKW, &in, sizeof in, NULL, 0));
}

int fk_flock(struct fk_file *f, uint32_t type)
{
	return set_lock(f, type, FUSE_LK_FLOCK);
}

int fk_setlkw(struct fk_file *f, uint32_t type)
{
	return set_lock(f, type, 0);
}

int fk_mmap(struct fk_file *f)
{
	struct fk_inode *i = f->inode;

	fk_enter(i->k);
	if ((f->open_flags & FOPEN_DIRECT_IO) && !i->k->init.flags2)
		return (int)fk_leave(i->k, -ENODEV);
	if (f->open_flags & FOPEN_DIRECT_IO)
		fk_invalidate(i, 0, FK_END);
	if ((f->flags & O_ACCMODE) == O_RDWR && !f->is_write_file) {
		LIST_INSERT_HEAD(&i->write_files, f, link);
		f->is_write_file = true;
	}
	f->users++;
	return (int)fk_leave(i->k, 0);
}

/* fuse_vma_close */
void fk_munmap(struct fk_file *f)
{
	struct fk_inode *i = f->inode;

	fk_enter(i->k);
	for (uint32_t n = 0; n < FK_PAGES; n++)
		if (i->pages[n])
			i->pages[n]->entry = FK_UNMAPPED;
	fk_write_pages(i, 0, FK_END);
	end_use(f);
	(void)fk_leave(i->k, 0);
}

/* --- reading and writing --- */

/* The beginning of fuse_direct_io. */
static int prepare_direct(struct fk_inode *i, uint64_t off, size_t len, bool has_lock)
{
	bool is_written_back = false;

	if (i->k->version >= FK_6_12) {
		fk_write_pages(i, off, off + len);
		if (i->error)
			return take_error(i);
	}
	for (uint64_t n = off / FK_PAGE; n <= (off + len - 1) / FK_PAGE; n++)
		is_written_back |= i->in_write_back[n];
	if (!is_written_back)
		return 0;
	if (!has_lock)
		lock_inode(i);
	sync_writes(i);
	if (!has_lock)
		unlock_inode(i);
	return 0;
}

static int64_t read_direct(struct fk_file *f, void *buf, size_t len, uint64_t off)
{
	struct fuse_read_in in = {f->handle, off, (uint32_t)len, FUSE_READ_LOCKOWNER, f->owner,
				  f->flags,  0};
	const int err = prepare_direct(f->inode, off, len, false);
	struct fk_request *r;

	if (err)
		return err;
	r = fk_request_new(f->inode, FUSE_READ, &in, sizeof in);
	r->out[0] = (struct iovec){buf, len};
	return fk_call(r);
}

/* fuse_cache_read_iter, and filemap_read, which copies from a page without its lock. */
static int64_t read_cached(struct fk_file *f, uint8_t *buf, size_t len, uint64_t off)
{
	struct fk_inode *i = f->inode;
	uint64_t at = off;
	int err = 0;

	if ((i->k->init.flags & FUSE_AUTO_INVAL_DATA) || off + len > i->size) {
		const int64_t size = fk_update(i, f, FK_SIZE);

		if (size < 0)
			return size;
	}
	while (at < fk_min(off + len, i->size)) {
		const struct fk_page *p = fk_get_page(f, (uint32_t)(at / FK_PAGE), off + len, &err);
		uint64_t end;

		fk_preempt(i->k);
		end = fk_min(fk_min(off + len, i->size), (at / FK_PAGE + 1) * FK_PAGE);
		if (!p || end <= at)
			break;
		fk_preempt(i->k);
		memcpy(buf + (at - off), p->bytes + at % FK_PAGE, end - at);
		at = end;
	}
	return at > off ? (int64_t)(at - off) : err;
}

int64_t fk_pread(struct fk_file *f, void *buf, size_t len, uint64_t off)
{
	vs_assert(len && off + len <= FK_END);
	fk_enter(f->inode->k);
	return fk_leave(f->inode->k, f->open_flags & FOPEN_DIRECT_IO
					     ? read_direct(f, buf, len, off)
					     : read_cached(f, buf, len, off));
}

/* Send the data in r->in.  Returns how much is written. */
static int64_t send_write(struct fk_file *f, struct fk_request *r, uint64_t off, size_t len)
{
	const bool is_direct = f->open_flags & FOPEN_DIRECT_IO;
	struct fuse_write_out out;
	int64_t result;

	r->arg.write = (struct fuse_write_in){.fh = f->handle,
					      .offset = off,
					      .size = (uint32_t)len,
					      .write_flags = is_direct ? FUSE_WRITE_LOCKOWNER : 0,
					      .lock_owner = is_direct ? f->owner : 0,
					      .flags = f->flags};
	r->out[0] = (struct iovec){&out, sizeof out};
	result = fk_call(r);
	return result < 0 ? result : out.size;
}

static int64_t write_direct(struct fk_file *f, const void *buf, size_t len, uint64_t off)
{
	struct fk_inode *i = f->inode;
	int64_t result = prepare_direct(i, off, len, true);
	struct fk_request *r;

	if (result)
		return result;
	if (i->k->version >= FK_6_12)
		fk_invalidate(i, off, off + len);
	r = fk_request_new(i, FUSE_WRITE, NULL, sizeof r->arg.write);
	r->in[1] = (struct iovec){(void *)(uintptr_t)buf, len};
	result = send_write(f, r, off, len);
	if (result > 0 && i->k->version == FK_6_12)
		fk_invalidate(i, off, off + (uint64_t)result);
	fk_note_write(i, result > 0 ? off + (uint64_t)result : 0);
	if (result > 0 && i->k->version >= FK_7)
		fk_invalidate(i, off, off + (uint64_t)result);
	return result;
}

void fk_delay_cached_writes(struct fk *k, uint32_t max_us)
{
	k->cached_write_us = max_us;
}

/* fuse_fill_write_pages and fuse_send_write_pages.  Only a last, invalid page stays locked. */
static int64_t write_some_pages(struct fk_file *f, const uint8_t *buf, size_t len, uint64_t off)
{
	struct fk_inode *i = f->inode;
	struct fk_request *r = fk_request_new(i, FUSE_WRITE, NULL, sizeof r->arg.write);
	struct fk_page *pages[FK_PAGES], *locked = NULL;
	uint32_t count = 0;
	size_t done = 0;
	int64_t result;

	while (done < len && !locked) {
		const uint64_t from = (off + done) % FK_PAGE,
			       part = fk_min(len - done, FK_PAGE - from);
		struct fk_page *p = fk_lock_page_at(i, (uint32_t)((off + done) / FK_PAGE));

		memcpy(p->bytes + from, buf + done, part);
		p->is_in_write = true;
		pages[count++] = p;
		r->in[count] = (struct iovec){p->bytes + from, part};
		done += part;
		p->is_uptodate |= part == FK_PAGE;
		p->is_locked = !p->is_uptodate;
		locked = p->is_locked ? p : NULL;
	}
	fk_pause(i->k, i->k->cached_write_us);
	for (uint32_t n = 0; n < count; n++)
		fk_await_write_back(i, pages[n]->index);
	result = send_write(f, r, off, done);
	for (uint32_t n = 0; n < count; n++)
		pages[n]->is_in_write = false;
	for (uint32_t n = 0; n < count && result != (int64_t)done; n++)
		pages[n]->is_uptodate = false;
	if (locked)
		locked->is_locked = false;
	return result < 0 || result == (int64_t)done ? result : -EIO;
}

/* fuse_perform_write */
static int64_t write_cached(struct fk_file *f, const uint8_t *buf, size_t len, uint64_t off)
{
	struct fk_inode *i = f->inode;
	int64_t result = 0;
	size_t done = 0;

	if (off > i->size && i->k->version >= FK_6_12)
		fk_truncate(i, i->size, off);
	i->is_size_unstable = off + len > i->size;
	while (done < len && (result = write_some_pages(f, buf + done, len - done, off + done)) > 0)
		done += (size_t)result;
	fk_note_write(i, done ? off + done : 0);
	i->is_size_unstable = false;
	return done ? (int64_t)done : result;
}

int64_t fk_pwrite(struct fk_file *f, const void *buf, size_t len, uint64_t off)
{
	struct fk_inode *i = f->inode;
	int64_t result;

	fk_enter(i->k);
	lock_inode(i);
	off = f->flags & O_APPEND ? i->size : off;
	vs_assert(len && off + len < FK_END);
	result = f->open_flags & FOPEN_DIRECT_IO ? write_direct(f, buf, len, off)
						 : write_cached(f, buf, len, off);
	unlock_inode(i);
	return fk_leave(i->k, result);
}
