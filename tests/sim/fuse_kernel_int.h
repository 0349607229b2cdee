/*
 * Private to fuse_kernel*.c.  All functions here need fk.mutex, which stands for every spinlock.
 * It is released only in fk_wait and fk_preempt, and so in whatever sends a request or locks a
 * page.
 */
#ifndef VS_TESTS_FUSE_KERNEL_INT_H
#define VS_TESTS_FUSE_KERNEL_INT_H

#include "engine/base/thread.h"
#include "tests/lib/rand.h"
#include "tests/sim/fuse_kernel.h"

#include <linux/fuse.h>
#include <sys/queue.h>
#include <sys/uio.h>

#define FK_INODES 8u
#define FK_END ((uint64_t)FK_PAGES * FK_PAGE)

/* fuse_inode.inval_mask */
enum { FK_MODE = 1, FK_SIZE = 2, FK_TIMES = 4, FK_ALL = 7 };

/* It is freed only with the mount, so a pointer counts as a reference. */
struct fk_page {
	SLIST_ENTRY(fk_page) link;
	uint32_t index;
	bool is_locked, is_uptodate, is_dirty;
	bool is_in_write; /* which has a reference, so reclaim leaves it (__remove_mapping) */
	enum { FK_UNMAPPED, FK_READABLE, FK_WRITABLE } entry; /* in the page table */
	uint8_t bytes[FK_PAGE];
};

struct fk_request {
	TAILQ_ENTRY(fk_request) link;
	struct fuse_in_header head;
	/* Both are copied only when the daemon reads or replies.  The rest of `out` is cleared. */
	struct iovec in[1 + FK_PAGES], out[FK_PAGES];
	/* Of a background request: runs in the replying thread.  The request is freed then. */
	void (*end)(struct fk_request *r);
	uint64_t began_ns;
	bool is_sent, is_done;
	int64_t result; /* the length of the reply, or a negative errno */

	/* For `end`. */
	struct fk_inode *inode;
	struct fk_file *file;
	struct fk_page *pages[FK_PAGES];
	uint64_t version;
	union {
		struct fuse_init_in init;
		struct fuse_read_in read;
		struct fuse_write_in write;
		struct fuse_release_in release;
		struct fuse_notify_retrieve_in retrieve;
	} arg;
	struct fuse_write_out written;
};
TAILQ_HEAD(fk_requests, fk_request);

struct fk_inode {
	struct fk *k;
	char name[16];
	uint64_t node, generation; /* node 0: this entry is free */
	uint64_t size, mtime_ns;
	uint64_t version;          /* attr_version: replies to older requests are ignored */
	uint64_t attr_ns, name_ns; /* valid until then */
	uint32_t invalid;
	bool is_size_unstable;
	uint32_t ticket, holder; /* of the inode's lock, which is fair */

	struct fk_page *pages[FK_PAGES];
	bool in_write_back[FK_PAGES];
	bool holds_writes; /* FUSE_NOWRITE: write-backs stay in `held` */
	struct fk_requests held;
	uint32_t writes; /* write-backs that are sent */
	int error;       /* of one, until a call reports it */
	LIST_HEAD(fk_files, fk_file) write_files;
};

struct fk_file {
	struct fk_inode *inode;
	uint64_t handle, owner;
	uint32_t flags, open_flags;
	uint32_t users;      /* the descriptor and the mapping */
	uint32_t references; /* one for the users, and one for each background request */
	bool has_flock, is_write_file;
	LIST_ENTRY(fk_file) link;
};

struct fk {
	uint32_t number;
	enum fk_version version;
	struct rnd rnd;
	uint32_t delay_us[FUSE_SETLKW + 1]; /* by opcode */
	uint32_t cached_write_us;
	uint64_t longest_ns;
	char mountpoint[64];
	int device;
	struct mount *mount;
	pthread_t daemon;

	struct mutex mutex;
	struct cond changed, has_request;
	struct fk_requests requests; /* not yet answered, in the order of sending */
	struct fuse_init_out init;
	bool is_serving, is_disconnected;
	uint32_t callers; /* threads of the daemon that are in a call on the mount */
	uint64_t unique, attr_version, owners;
	struct fk_inode inodes[FK_INODES]; /* the first is the root */
	SLIST_HEAD(fk_pages, fk_page) pages;
};

static inline uint64_t fk_min(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* --- fuse_kernel.c: the device --- */

/* fk_preempt and fk_leave wake all waiters.  So one of them has to follow a change before a wait.
 */
void fk_wait(struct fk *k);
void fk_preempt(struct fk *k);
void fk_pause(struct fk *k, uint32_t max_us); /* fk_preempt for up to that long */
void fk_enter(struct fk *k);
int64_t fk_leave(struct fk *k, int64_t result);

struct fk_request *fk_request_new(struct fk_inode *i, uint32_t opcode, void *arg, size_t len);
/* Send a background request, or send one, wait for its result and free it. */
void fk_send(struct fk_request *r, void (*end)(struct fk_request *r));
int64_t fk_call(struct fk_request *r);
/* The same for one argument and one result.  Returns 0 or a negative errno. */
int fk_simple(struct fk_inode *i, uint32_t opcode, void *in, size_t in_len, void *out,
	      size_t out_len);
void fk_put_file(struct fk_file *f);

/* --- fuse_kernel_pages.c; ranges are [start, end), in bytes --- */

struct fk_page *fk_lock_page_at(struct fk_inode *i, uint32_t index);
void fk_await_write_back(struct fk_inode *i, uint32_t index);
/* A valid page for a read up to `end`, or NULL and *error. */
struct fk_page *fk_get_page(struct fk_file *f, uint32_t index, uint64_t end, int *error);
void fk_write_pages(struct fk_inode *i, uint64_t start, uint64_t end);
void fk_hold_writes(struct fk_inode *i);
void fk_release_writes(struct fk_inode *i);
void fk_invalidate(struct fk_inode *i, uint64_t start, uint64_t end);
void fk_truncate(struct fk_inode *i, uint64_t start, uint64_t end);

/* --- fuse_kernel_calls.c --- */

/* f may be NULL.  Both return the size that the caller is shown. */
int64_t fk_getattr(struct fk_inode *i, const struct fk_file *f);
int64_t fk_update(struct fk_inode *i, const struct fk_file *f, uint32_t needed);
int fk_setattr(struct fk_inode *i, struct fuse_setattr_in in);
void fk_note_write(struct fk_inode *i, uint64_t end);

#endif
