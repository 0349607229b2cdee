/* fuse_kernel_pages: the page cache and the page table. */
#include "tests/sim/fuse_kernel_int.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define FAULT_READS 2u /* that may fail after the read-ahead, before SIGBUS */

static uint32_t pages_to(uint64_t end)
{
	return (uint32_t)((fk_min(end, FK_END) + FK_PAGE - 1) / FK_PAGE);
}

static uint64_t start_of(const struct fk_page *p)
{
	return (uint64_t)p->index * FK_PAGE;
}

/* --- locks --- */

static struct fk_page *add_locked(struct fk_inode *i, uint32_t index)
{
	struct fk_page *p = calloc(1, sizeof *p);

	vs_assert(p && !i->pages[index]);
	p->index = index;
	p->is_locked = true;
	SLIST_INSERT_HEAD(&i->k->pages, p, link);
	return i->pages[index] = p;
}

/* False: it has left the cache meanwhile, and is not locked. */
static bool lock_page(struct fk_inode *i, struct fk_page *p)
{
	fk_preempt(i->k);
	while (p->is_locked)
		fk_wait(i->k);
	return p->is_locked = i->pages[p->index] == p;
}

/* NULL: there is none. */
static struct fk_page *find_locked(struct fk_inode *i, uint32_t index)
{
	struct fk_page *p;

	vs_assert(index < FK_PAGES);
	while ((p = i->pages[index]) && !lock_page(i, p))
		;
	return p;
}

struct fk_page *fk_lock_page_at(struct fk_inode *i, uint32_t index)
{
	struct fk_page *p = find_locked(i, index);

	return p ? p : add_locked(i, index);
}

static void remove_locked(struct fk_inode *i, struct fk_page *p)
{
	vs_assert(p->is_locked && i->pages[p->index] == p);
	fk_trace(i->k, "%s page %u leaves", p->is_dirty ? "DIRTY" : "clean", p->index);
	i->pages[p->index] = NULL;
	p->entry = FK_UNMAPPED;
	p->is_locked = p->is_dirty = false;
}

static void unmap(struct fk_inode *i, uint32_t first, uint32_t end)
{
	for (uint32_t n = first; n < end; n++)
		if (i->pages[n])
			i->pages[n]->entry = FK_UNMAPPED;
}

/* --- write-back --- */

void fk_await_write_back(struct fk_inode *i, uint32_t index)
{
	if (i->in_write_back[index])
		fk_preempt(i->k);
	while (i->in_write_back[index])
		fk_wait(i->k);
}

/* folio_wait_writeback, which does not wait where a copy is written back. */
static void await_page_itself(struct fk_inode *i, uint32_t index)
{
	if (i->k->version >= FK_7)
		fk_await_write_back(i, index);
}

static void finish_write_back(struct fk_request *r)
{
	r->inode->in_write_back[r->arg.write.offset / FK_PAGE] = false;
	free(r->in[1].iov_base);
	fk_put_file(r->file);
}

/* fuse_writepage_end */
static void end_write_back(struct fk_request *r)
{
	if (r->result < 0)
		r->inode->error = r->result == -ENOSPC ? -ENOSPC : -EIO;
	r->inode->invalid |= FK_TIMES;
	r->inode->writes--;
	finish_write_back(r);
}

/* fuse_flush_writepages and fuse_send_writepage: nothing behind the size is sent. */
static void send_held(struct fk_inode *i)
{
	for (struct fk_request *r; !i->holds_writes && (r = TAILQ_FIRST(&i->held));) {
		TAILQ_REMOVE(&i->held, r, link);
		if (r->arg.write.offset >= i->size) {
			fk_trace(i->k, "a DIRTY page lies behind the size");
			finish_write_back(r);
			free(r);
			continue;
		}
		r->arg.write.size = (uint32_t)fk_min(FK_PAGE, i->size - r->arg.write.offset);
		r->in[1].iov_len = r->arg.write.size;
		i->writes++;
		fk_send(r, end_write_back);
	}
}

/* fuse_writepage_locked.  A store waits for a write-back, so a page has one at a time. */
static void write_locked(struct fk_inode *i, struct fk_page *p)
{
	struct fk_request *r = fk_request_new(i, FUSE_WRITE, NULL, sizeof r->arg.write);

	vs_assert(p->is_locked && p->is_dirty && !i->in_write_back[p->index]);
	p->is_dirty = false;
	if (p->entry == FK_WRITABLE)
		p->entry = FK_READABLE;
	/* iomap_writeback_handle_eof.  On a real mount, it spares the bytes of a cached write. */
	if (i->k->version >= FK_7 && !i->is_size_unstable && i->size / FK_PAGE == p->index)
		memset(p->bytes + i->size % FK_PAGE, 0, FK_PAGE - i->size % FK_PAGE);
	r->file = LIST_FIRST(&i->write_files);
	r->in[1].iov_base = malloc(FK_PAGE);
	vs_assert(r->file && r->in[1].iov_base);
	r->file->references++;
	memcpy(r->in[1].iov_base, p->bytes, FK_PAGE);
	r->head.pid = 0;
	r->arg.write = (struct fuse_write_in){.fh = r->file->handle,
					      .offset = start_of(p),
					      .write_flags = FUSE_WRITE_CACHE};
	r->out[0] = (struct iovec){&r->written, sizeof r->written};
	i->in_write_back[p->index] = true;
	TAILQ_INSERT_TAIL(&i->held, r, link);
	send_held(i);
}

static void begin_write_back(struct fk_inode *i, uint64_t start, uint64_t end)
{
	for (uint32_t n = (uint32_t)(start / FK_PAGE); n < pages_to(end); n++) {
		struct fk_page *p = i->pages[n];

		if (!p || !p->is_dirty || !lock_page(i, p))
			continue;
		if (p->is_dirty)
			write_locked(i, p);
		p->is_locked = false;
	}
}

/* filemap_write_and_wait_range */
void fk_write_pages(struct fk_inode *i, uint64_t start, uint64_t end)
{
	begin_write_back(i, start, end);
	for (uint32_t n = (uint32_t)(start / FK_PAGE); n < pages_to(end); n++)
		await_page_itself(i, n);
	fk_preempt(i->k);
}

/* fuse_set_nowrite */
void fk_hold_writes(struct fk_inode *i)
{
	vs_assert(!i->holds_writes && i->holder != i->ticket);
	i->holds_writes = true;
	while (i->writes)
		fk_wait(i->k);
}

void fk_release_writes(struct fk_inode *i)
{
	i->holds_writes = false;
	send_held(i);
}

void fk_write_back(struct fk *k)
{
	fk_enter(k);
	for (uint32_t n = 0; n < FK_INODES; n++)
		begin_write_back(&k->inodes[n], 0, FK_END);
	(void)fk_leave(k, 0);
}

/* --- dropping --- */

/* invalidate_inode_pages2_range, with fuse_launder_folio.  It takes the pages in batches. */
void fk_invalidate(struct fk_inode *i, uint64_t start, uint64_t end)
{
	uint32_t next = (uint32_t)(start / FK_PAGE), first;

	fk_preempt(i->k);
	do {
		struct fk_page *batch[FK_PAGES];

		memcpy(batch, i->pages, sizeof batch);
		for (uint32_t n = first = next; n < pages_to(end); n++) {
			struct fk_page *p = batch[n];

			next = p ? n + 1 : next;
			if (p && p->entry)
				unmap(i, n, pages_to(end));
			if (!p || !lock_page(i, p))
				continue;
			await_page_itself(i, n);
			p->entry = FK_UNMAPPED;
			if (p->is_dirty) {
				write_locked(i, p);
				fk_await_write_back(i, n);
			}
			remove_locked(i, p);
		}
	} while (next != first);
}

/* truncate_inode_partial_folio: the page stays mapped and dirty. */
static void truncate_page(struct fk_inode *i, uint32_t index, uint64_t start, uint64_t end)
{
	struct fk_page *p = find_locked(i, index);
	uint64_t from, to;

	if (!p)
		return;
	await_page_itself(i, index);
	from = start > start_of(p) ? start - start_of(p) : 0;
	to = fk_min(FK_PAGE, end - start_of(p));
	if (to - from == FK_PAGE) {
		remove_locked(i, p);
		return;
	}
	fk_trace(i->k, "%s page %u is cleared from %u to %u", p->is_dirty ? "DIRTY" : "clean",
		 index, (unsigned)from, (unsigned)to);
	memset(p->bytes + from, 0, to - from);
	p->is_locked = false;
}

/* truncate_pagecache and truncate_pagecache_range: dirty pages are discarded. */
void fk_truncate(struct fk_inode *i, uint64_t start, uint64_t end)
{
	const uint32_t first = pages_to(start), last = (uint32_t)(end / FK_PAGE);

	vs_assert(start < end && end <= FK_END);
	fk_preempt(i->k);
	unmap(i, first, last);
	for (uint32_t n = first; n < last; n++) {
		struct fk_page *p = i->pages[n];

		if (p && !p->is_locked && !(i->k->version >= FK_7 && i->in_write_back[n])) {
			p->is_locked = true;
			remove_locked(i, p);
		}
	}
	truncate_page(i, (uint32_t)(start / FK_PAGE), start, end);
	if ((end - 1) / FK_PAGE != start / FK_PAGE)
		truncate_page(i, (uint32_t)((end - 1) / FK_PAGE), start, end);
	for (uint32_t n = first; n < last;) {
		if (i->pages[n]) {
			truncate_page(i, n, start, end);
			n = first;
		} else {
			n++;
		}
	}
}

void fk_reclaim(struct fk *k)
{
	fk_enter(k);
	for (struct fk_inode *i = k->inodes; i < k->inodes + FK_INODES; i++) {
		struct fk_page *p = i->pages[rnd_below(&k->rnd, FK_PAGES)];

		if (p && !p->is_locked && !p->is_dirty && !p->is_in_write &&
		    !i->in_write_back[p->index]) {
			p->is_locked = true;
			remove_locked(i, p);
		}
	}
	(void)fk_leave(k, 0);
}

/* --- filling --- */

/* The READ for `count` locked pages of the cache. */
static struct fk_request *new_fill(struct fk_file *f, uint32_t index, uint32_t count)
{
	struct fk_inode *i = f->inode;
	struct fk_request *r = fk_request_new(i, FUSE_READ, NULL, sizeof r->arg.read);

	for (uint32_t n = 0; n < count; n++) {
		fk_await_write_back(i, index + n);
		r->pages[n] = i->pages[index + n];
		r->out[n] = (struct iovec){r->pages[n]->bytes, FK_PAGE};
	}
	r->arg.read = (struct fuse_read_in){.fh = f->handle,
					    .offset = (uint64_t)index * FK_PAGE,
					    .size = count * FK_PAGE,
					    .flags = f->flags};
	r->file = f;
	r->version = i->k->attr_version;
	return r;
}

/* fuse_short_read and fuse_read_update_size */
static void end_fill(const struct fk_request *r)
{
	struct fk_inode *i = r->inode;
	const uint64_t end = r->arg.read.offset + (uint64_t)r->result;

	if (r->result >= 0 && r->result < r->arg.read.size && r->version >= i->version &&
	    end < i->size && !i->is_size_unstable) {
		i->version = ++i->k->attr_version;
		i->size = end;
		fk_trace(i->k, "a short READ sets the size to %llu", (unsigned long long)end);
	}
	for (uint32_t n = 0; n < r->arg.read.size / FK_PAGE; n++) {
		r->pages[n]->is_uptodate = r->result >= 0;
		r->pages[n]->is_locked = false;
	}
}

static void end_read_ahead(struct fk_request *r)
{
	end_fill(r);
	fk_put_file(r->file);
}

/* fuse_readahead: one background READ for each run of missing pages. */
static void read_ahead(struct fk_file *f, uint32_t index, uint64_t end)
{
	struct fk_inode *i = f->inode;
	const uint32_t last = pages_to(fk_min(end, i->size));

	fk_preempt(i->k);
	while (index < last) {
		uint32_t count = 0;

		while (index + count < last && !i->pages[index + count])
			(void)add_locked(i, index + count++);
		if (count) {
			fk_preempt(i->k);
			f->references++;
			fk_send(new_fill(f, index, count), end_read_ahead);
		}
		index += count + 1;
	}
}

/* fuse_read_folio, which unlocks the page. */
static int read_locked(struct fk_file *f, const struct fk_page *p)
{
	struct fk_request *r = new_fill(f, p->index, 1), fill = *r;

	fill.result = fk_call(r);
	end_fill(&fill);
	return fill.result < 0 ? (int)fill.result : 0;
}

/* filemap_get_pages.  The seed decides whether the access looks sequential. */
struct fk_page *fk_get_page(struct fk_file *f, uint32_t index, uint64_t end, int *error)
{
	struct fk_inode *i = f->inode;

	for (;;) {
		struct fk_page *p;

		if (!i->pages[index])
			read_ahead(f, index, rnd_chance(&i->k->rnd, 1, 2) ? FK_END : end);
		p = i->pages[index];
		if (p && p->is_uptodate)
			return p;
		if (p && p->is_locked) {
			fk_preempt(i->k);
			while (p->is_locked)
				fk_wait(i->k);
			continue;
		}
		p = p ? p : add_locked(i, index);
		p->is_locked = true;
		*error = read_locked(f, p);
		return *error ? NULL : p;
	}
}

/* --- mappings --- */

/* filemap_fault.  False: SIGBUS.  The seed decides whether it reads around the page. */
static bool map_page(struct fk_file *f, uint32_t index, uint32_t *failures)
{
	struct fk_inode *i = f->inode;
	struct fk_page *p;

	if (index >= pages_to(i->size))
		return false;
	if (!i->pages[index] && rnd_chance(&i->k->rnd, 3, 4))
		read_ahead(f, 0, FK_END);
	p = fk_lock_page_at(i, index);
	if (!p->is_uptodate)
		return !read_locked(f, p) || ++*failures < FAULT_READS;
	p->is_locked = false;
	if (index >= pages_to(i->size))
		return false;
	if (!p->entry)
		p->entry = FK_READABLE;
	return true;
}

/* fuse_page_mkwrite, which does not look at the size. */
static void make_writable(struct fk_inode *i, struct fk_page *p)
{
	if (!lock_page(i, p))
		return;
	fk_await_write_back(i, p->index);
	if (p->entry) {
		p->entry = FK_WRITABLE;
		p->is_dirty = true;
	}
	p->is_locked = false;
}

/* A mapped page is used without its lock.  NULL: SIGBUS. */
static uint8_t *touch(struct fk_file *f, uint64_t off, bool stores)
{
	const uint32_t index = (uint32_t)(off / FK_PAGE);

	vs_assert(off < FK_END && (!stores || f->is_write_file));
	for (uint32_t failures = 0;;) {
		struct fk_page *p = f->inode->pages[index];

		if (p && p->entry >= (stores ? FK_WRITABLE : FK_READABLE))
			return &p->bytes[off % FK_PAGE];
		if (p && p->entry)
			make_writable(f->inode, p);
		else if (!map_page(f, index, &failures))
			return NULL;
	}
}

int fk_load(struct fk_file *f, uint64_t off)
{
	const uint8_t *at;

	fk_enter(f->inode->k);
	at = touch(f, off, false);
	return (int)fk_leave(f->inode->k, at ? *at : -EFAULT);
}

int fk_store(struct fk_file *f, uint64_t off, uint8_t byte)
{
	uint8_t *at;

	fk_enter(f->inode->k);
	at = touch(f, off, true);
	if (at) {
		*at = byte;
		fk_trace(f->inode->k, "a program stores %u at %llu; the size is %llu", byte,
			 (unsigned long long)off, (unsigned long long)f->inode->size);
	}
	return (int)fk_leave(f->inode->k, at ? 0 : -EFAULT);
}
