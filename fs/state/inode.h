/*
 * inode: the objects that are open or have something not yet committed, in
 * memory, by id.
 *
 * What it is: one `struct inode` per such object, reference counted, in a
 * hashed table; the claim that lets one thread at a time change an object; the
 * draft of its next version; the list of those the committer has to visit.
 *
 * What it is not: a cache of attributes.  Objects merely looked up have no
 * inode here; their record is read from the tree each time.
 *
 * Claim: exclusive ownership of an inode, held while one operation evaluates
 * the object and proposes its change.  It is a flag waited for, not a lock: it
 * may be held across I/O.  A thread claims one inode at a time, or several in
 * ascending order of id (V4).  Opening waits for the claim, so a file is never
 * opened between the look whether it is open and its deletion (V5).
 *
 * A file that a rename replaced stays until the kernel forgets it, open or not:
 * whoever found it under the name a moment ago may open it a moment later, and
 * the name was there all the time (V9).
 *
 * Draft states of a regular file:
 *
 *   none      --write----------------> in place   (data belongs to the record's content)
 *   none      --O_TRUNC--------------> replace    (data belongs to a content of its own)
 *   in place  --commit---------------> none
 *   in place  --too much for one---> shadow     (a content of its own that shares the chunks of
 *               transaction                        the record's: draft_shadow)
 *   replace, shadow --commit---------> none       (one transaction switches content)
 *   any       --deleted--------------> none
 *
 * Thread rule: table functions are thread-safe; fields marked [claim] are
 * touched by the claimant only, [stripe] under the stripe's mutex.
 */
#ifndef VS_FS_INODE_H
#define VS_FS_INODE_H

#include "engine/base/thread.h"
#include "engine/object/object.h"
#include "fs/state/spans.h"
#include "fs/state/wbuf.h"

#include <stdatomic.h>

struct fs;

#define DRAFT_NO_TIME INT64_MIN /* as in the record */

struct draft {
	struct wbuf buf;
	uint64_t size;
	int64_t atime_ns, mtime_ns, ctime_ns; /* or DRAFT_NO_TIME */
	int64_t saved_ctime_ns;               /* ctime_ns when it was last saved (aside.h) */
	bool replace;                         /* stores to a content of its own */
	bool shadow;          /* and that is the record's, changed: nobody truncated the file */
	bool in_steps;        /* no shadow can be made: what is too large changes in steps */
	bool listed;          /* replace: content is listed under 'N' */
	uint64_t content;     /* replace: 0 until something is stored early */
	uint64_t alloc_bytes; /* replace: stored in content */
	uint64_t counted;     /* memory counted in fs->dirty_bytes */
	bool changed;         /* a commit has something to do */
	bool tail_clean;      /* no extents behind the end of the file: looked and removed */
	/* In place, with other nodes (merge.h): */
	uint64_t base;        /* `change` of the record that size and buffer are laid over */
	struct spans written; /* the bytes of the buffer that users wrote; the rest fills blocks */
	bool appends;         /* they belong at the end of the file, wherever that is */
	bool once; /* it holds more than writes, and cannot be laid over another record */
};

/* A place in the dirty list, under its mutex: an inode's, or where a walk is. */
struct dirty_link {
	struct dirty_link *prev, *next; /* NULL: not on the list */
	struct inode *inode;            /* NULL: a walk, or the list's head */
	uint64_t seq;                   /* of inodes: ascending in the list */
};

enum lock_range { LOCK_FREE, LOCK_READ, LOCK_WRITE, LOCK_RANGES };

/* See fs/vfs/lock_cache.h. */
struct lock_cache {
	uint64_t owner;  /* of the last lock request */
	uint32_t streak; /* its requests in a row */
	uint32_t pid;
	uint64_t until_ms; /* 0: the store has the real locks */
	uint64_t shared_ms;
	struct spans ranges[LOCK_RANGES];
};

struct inode {
	uint64_t id;
	struct inode *next;         /* [stripe] */
	uint32_t refs;              /* [stripe] calls under way, handles, one for the dirty list */
	bool claimed;               /* [stripe] */
	_Atomic uint32_t opens;     /* [claim] to change; handles */
	struct vfs_handle *handles; /* [claim] list of them */
	struct view *views;         /* [claim] list (view.h) */
	_Atomic(struct mappable *) mappable; /* [claim] to change or follow; list (usage.h) */
	bool unlinked;                       /* [claim] no name left; deleted by the last release */
	bool nameless;                 /* [claim] unlinked because it was made so: may get a name */
	bool known;                    /* [claim] and not before the kernel forgets it */
	_Atomic bool pending;          /* [claim] to change; made by create and not committed yet */
	bool locked;                   /* [claim] the session has locks on it, for all it knows */
	bool append;                   /* [claim] pending may be committed in the background */
	_Atomic(struct draft *) draft; /* [claim] to change; anyone may ask whether there is one */
	_Atomic uint64_t index;        /* last log index that concerns the object; 0 none */
	_Atomic int64_t atime_ns;      /* read since; not yet in the record; 0 none */
	_Atomic uint32_t foreign_changes; /* of its record, by other nodes */
	_Atomic uint32_t err_count;       /* failures of commits nobody waited for */
	_Atomic int err;                  /* the last of them (enum vs_err) */
	_Atomic uint64_t append_until_ms; /* the rest of an append may follow (merge.h); or 0 */
	_Atomic uint32_t append_thread;
	_Atomic uint32_t extending;   /* direct writes whose size the kernel is being told */
	struct lock_cache lock_cache; /* [claim] */
	bool aside;                   /* [claim] an unfinished version may be saved (aside.h) */
	uint64_t saved_ms;            /* [claim] when that version was begun or last saved */
	struct vfs_handle *truncator; /* [claim] keeps the version that the next commit replaces */
	struct dirty_link dirty;
	struct object
		*ghost; /* [claim] a directory that was removed: its attributes, while known */
};

#define INODE_STRIPES 64u

struct inode_table {
	struct {
		struct mutex lock;
		struct cond claim_free;
		struct inode **bucket;
		uint32_t buckets, count;
	} stripe[INODE_STRIPES];
	struct mutex dirty_lock;
	struct dirty_link dirty; /* head of the ring; seq: the last given out */
	_Atomic uint32_t dirty_count;
	_Atomic uint64_t count;
};

enum vs_err VS_MUST_USE inode_table_init(struct inode_table *t);
/* Every reference is gone. */
void inode_table_fini(struct inode_table *t);

/* One more reference to the inode of id, made when there is none.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE inode_get(struct inode_table *t, uint64_t id, struct inode **out);
/* The same, NULL when there is none. */
struct inode *inode_find(struct inode_table *t, uint64_t id);
/* One more reference; the caller has one. */
void inode_hold(struct inode_table *t, struct inode *i);
void inode_put(struct inode_table *t, struct inode *i);

void inode_claim(struct inode_table *t, struct inode *i);
void inode_unclaim(struct inode_table *t, struct inode *i);
/* Reference and claim. */
enum vs_err VS_MUST_USE inode_take(struct inode_table *t, uint64_t id, struct inode **out);
/* Unclaim and drop the reference. */
void inode_give(struct inode_table *t, struct inode *i);
/* Two, in order of id; a and b differ.  An id of 0 gives NULL. */
enum vs_err VS_MUST_USE inode_take2(struct inode_table *t, uint64_t a, uint64_t b,
				    struct inode **ia, struct inode **ib);

/* Put on the list of inodes the committer visits (with a reference of the list's); present is fine.
 */
void inode_dirty(struct inode_table *t, struct inode *i);
/* Take off the list; the list's reference becomes the caller's.  False when it was not on it. */
bool inode_clean(struct inode_table *t, struct inode *i);
/*
 * A walk over the list, zeroed at its begin.  It meets all that are on the list
 * from then until it comes by, whoever else walks, adds and removes.  Threads may
 * share one.
 */
struct inode_walk {
	struct dirty_link at;
	uint64_t end; /* the last that was there when it began */
};
/* The next one, with a reference.  NULL behind the last: the walk may begin again, or go. */
struct inode *inode_next_dirty(struct inode_table *t, struct inode_walk *w);

static inline struct draft *inode_draft(struct inode *i)
{
	return atomic_load_explicit(&i->draft, memory_order_acquire);
}

/* Any inode that is open or kept for the kernel, with a reference; NULL when there is none.  Nobody
 * else is at work. */
struct inode *inode_any_open(struct inode_table *t);

/* The lowest id above `id` of an inode in that stripe whose pages can be mapped; 0: none. */
uint64_t inode_next_mappable(struct inode_table *t, uint32_t stripe, uint64_t id);

/* Make d an empty draft in place. */
void inode_draft_init(struct draft *d, uint32_t window_bytes);
/* [claim] The draft, made empty when there is none.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE inode_draft_new(struct inode *i, uint32_t window_bytes, struct draft **out);
/* [claim] Forget the draft and its bytes. */
void inode_draft_drop(struct inode *i);

#endif
