/*
 * fs_int: what the files of fs/ share and nobody else sees: struct fs, the
 * helpers of every operation.
 *
 * Evaluate and propose: an operation reads the present state, builds a
 * transaction that is conditional on what it read, and proposes it; when a
 * condition fails it starts over (fs_again).
 *
 * Thread rule: as vfs.h.
 */
#ifndef VS_FS_INT_H
#define VS_FS_INT_H

#include "fs/vfs/cache.h"
#include "fs/vfs/draft.h"
#include "fs/vfs/notify.h"
#include "fs/vfs/view.h"

#include <sys/stat.h>

enum {
	FS_ROUNDS_MAX = 1000,     /* evaluations of one operation before it gives up */
	FS_BATCH_RUNS = 512,      /* runs of dirty bytes in one transaction */
	FS_CUT_EXTENTS = 256,     /* extents removed in one transaction */
	FS_CLONE_EXTENTS = 256,   /* extents shared in one transaction */
	FS_SHADOW_EXTENTS = 8192, /* of the largest file that gets a shadow */
	FS_ATIME_BATCH = 128,
	FS_ATIMES_MAX = 4096,
	FS_TIDY_MAX = 16,
	FS_TICKS = 8, /* of the committer in one commit_ms */
	FS_DIR_HINTS = 16384,
	FS_PAGE_VERSIONS = 1 << 18,
	FS_SEEN_DIRS = 1021,
	FS_LOCK_CACHES = 31,
	FS_NOTIFY_MAX = 32, /* words to the kernel that wait */
};
#define FS_BATCH_BYTES (4u << 20)    /* data in one transaction; at least a chunk */
#define FS_SPACE_MARGIN (256u << 10) /* room kept for the commits themselves */
#define FS_SPACE_STEP (16u << 20)    /* written between two looks at the free space */

struct notify_word {
	uint64_t id;  /* an inode, or */
	uint64_t dir; /* a name in a directory */
	uint16_t name_len;
	char name[KEY_NAME_MAX];
};

/* A file in pieces, and how far it was looked at. */
struct tidy_file {
	uint64_t id, off;
};

struct fs {
	struct replica *replica;
	struct keyspace *keys;
	uint64_t session;
	bool shared;                    /* other nodes change the same files */
	struct lock_table *locks;       /* with shared only */
	struct orphans *orphans;        /* likewise */
	_Atomic uint64_t *page_version; /* likewise; FS_PAGE_VERSIONS of them (view.c) */
	struct grants *grants;          /* in a cluster with lease_ms */
	struct deferred *deferred;      /* likewise */
	struct fs_config config;
	uint32_t grace_ms, chunk_bytes;
	uint64_t dirty_limit;
	struct inode_table table;
	_Atomic uint64_t dir_hint[FS_DIR_HINTS];       /* aside_note_dir */
	_Atomic uint64_t cached_locks[FS_LOCK_CACHES]; /* files (lock_cache.h), or 0 */
	_Atomic(enum vfs_atime) file_atime, dir_atime;
	_Atomic(enum vs_err) last_error;
	_Atomic uint32_t unobserved; /* periods in which other nodes' changes were not counted */
	_Atomic bool writing_atimes;
	_Atomic uint32_t atimes; /* inodes with an access time to be written */
	bool ending; /* [fs_free] a last handle that goes now was not closed by its user */
	_Atomic uint64_t dirty_bytes;
	_Atomic int64_t space_budget;
	struct inode_walk relief; /* of all who find too much dirty */
	_Atomic uint64_t commits, errors, handles, known;
	struct opstats ops;
	pthread_t committer;
	bool committer_runs;
	struct mutex lock; /* of what follows */
	struct cond wake;
	bool stop, paused;
	uint32_t users; /* between fs_enter and fs_leave */
	struct cond gate, notified;
	struct cond timer;         /* never signalled */
	struct vfs_attr *seen_dir; /* with shared; FS_SEEN_DIRS of them (cache.c) */
	uint32_t notifying;        /* calls under way */
	uint64_t invalidating;     /* the inode that notify_run is at, or 0 */
	struct vfs_notify notify;
	struct notify_word word[FS_NOTIFY_MAX]; /* from word_done to word_next */
	uint32_t word_done, word_next;
	struct tidy_file tidy[FS_TIDY_MAX];
	uint32_t tidy_count;
};

struct vfs_handle {
	struct inode *inode;
	struct vfs_handle *prev, *next; /* of the same inode, under its claim */
	_Atomic uint32_t flags;         /* enum vfs_open_flags */
	uint64_t previous; /* [claim] the version before its truncation (aside.h), or 0 */
	_Atomic bool written, closed;      /* closed: it was flushed after its last write */
	_Atomic uint8_t usage;             /* [claim] to change; enum object_usage */
	_Atomic bool locks;                /* a lock was asked for through it */
	_Atomic uint64_t release_until_ms; /* lock_note_close */
	struct view *view;                 /* NULL: not opened through a cluster node's kernel */
	uint64_t version;                  /* of the view at the open */
	_Atomic uint32_t empty_reads;      /* during the probe of its view */
	uint32_t view_number;
	bool maps;          /* the kernel can write mapped pages back through it (usage.h) */
	_Atomic bool reads; /* read(2) fills pages through it */
	_Atomic uint32_t err_seen;
	_Atomic bool lost; /* it writes no more (merge.h) */
	bool incomplete;   /* [claim] the new version that it was writing was given up */
	/* It reads this content (0: any) from the start, is so far, met the end then (0: not). */
	_Atomic uint64_t content, next_off;
	_Atomic int64_t ended_ns;
};

/* --- for every operation (fs.c) */

static inline int64_t fs_now(struct fs *fs)
{
	return (int64_t)keyspace_now_ns(fs->keys);
}

static inline uint64_t fs_now_ms(struct fs *fs)
{
	return replica_mono_ns(fs->replica) / 1000000;
}

void fs_sleep(struct fs *fs, uint32_t ms);
/* Whether to evaluate once more: err is VS_ERR_COND and it was not tried too often. */
bool fs_again(enum vs_err *err, uint32_t *rounds);
/* Propose and note the index in the call and the inode (either may be NULL). */
enum vs_err VS_MUST_USE fs_propose(struct fs *fs, const struct txn *t, struct vfs_call *c,
				   struct inode *i);
enum vs_err VS_MUST_USE fs_name_check(struct bytes name);
/* VS_ERR_NOSPC when len more bytes would not fit behind what is dirty already. */
enum vs_err VS_MUST_USE fs_space_check(struct fs *fs, uint64_t len);
/* Delete recovered files while space is short. */
void fs_space_relieve(struct fs *fs);
/* A content of this many bytes was dropped: have it collected soon, so that df is right. */
void fs_dropped(struct fs *fs, uint64_t bytes);
/* A commit nobody waits for failed: the handles of i hear of it (F93). */
void fs_note_error(struct fs *fs, struct inode *i, enum vs_err err);

static inline bool fs_visible(const struct fs *fs, const struct object *o)
{
	return !o->session || o->session == fs->session || (o->flags & OBJECT_SHOWN);
}

/* object_get, and VS_ERR_NOENT for what other sessions have pending. */
enum vs_err VS_MUST_USE fs_get(struct fs *fs, uint64_t id, struct object_raw *raw,
			       struct object *o);
/* object_lookup.  Both also find what is created in memory (deferred.h). */
enum vs_err VS_MUST_USE fs_lookup(struct fs *fs, uint64_t dir, struct bytes name,
				  struct object_entry *out);
void fs_attr(const struct object *o, uint64_t id, struct vfs_attr *out);
/* Take the pending mark off o: adds to t. */
void fs_txn_settle(struct txn *t, uint64_t id, struct object *o);
/* 'U' key: the object has no name and is open. */
void fs_key_unlinked(struct fs *fs, struct key *k, uint64_t id);
void fs_key_pending(struct fs *fs, struct key *k, uint64_t id);
/* *k = this session's key of that kind for id; VS_ERR_NOENT when it is not in the store. */
enum vs_err VS_MUST_USE fs_session_key(struct fs *fs, struct key *k, enum key_kind kind,
				       uint64_t id);

/* --- names (dir.c) */

/* Take back a pending object that could not be committed, as if it had never been. */
enum vs_err VS_MUST_USE dir_remove_pending(struct fs *fs, uint64_t id);
/* A handle on the claimed inode; the caller's reference becomes the handle's. */
enum vs_err VS_MUST_USE handle_new(struct fs *fs, struct inode *i, uint32_t flags,
				   struct vfs_handle **out);
/*
 * Adds the loss of one name of o; the record goes when it was the last, nobody
 * has it open and it need not be kept until the kernel forgets it.
 */
enum vs_err VS_MUST_USE dir_txn_drop_name(struct fs *fs, struct txn *t, struct inode *i,
					  const struct object_raw *raw, struct object *o,
					  int64_t now, bool keep);
/*
 * Directory o was removed; i is claimed.  Somebody may have it open or work in it:
 * its attributes stay until the kernel forgets it.
 */
void dir_removed(struct fs *fs, struct inode *i, const struct object *o);
/* After the transaction of dir_txn_drop_name succeeded. */
void dir_name_dropped(struct fs *fs, struct inode *i, const struct object *o, bool keep);
enum dir_change { DIR_ADD = 1, DIR_REMOVE = 2 };
/* Begin a change (enum dir_change) of the entries of dir in t.  VS_ERR_NOTDIR, _PERM. */
enum vs_err VS_MUST_USE dir_txn_change(struct fs *fs, struct txn *t, uint64_t dir, uint32_t change,
				       int64_t now);
/* Adds delta to the link count of a directory. */
void dir_txn_nlink(struct txn *t, uint64_t dir, int64_t delta);

/* --- the committer (committer.c) */

enum vs_err VS_MUST_USE committer_start(struct fs *fs);
void committer_stop(struct fs *fs);
/* Store early until the dirty bytes are below their limit; no claim is held. */
void committer_relieve(struct fs *fs);
/* Object o was read now; i: its inode when the caller has a reference, else NULL. */
void committer_read_at(struct fs *fs, uint64_t id, const struct object *o, struct inode *i);
/* The claimed inode has no draft any more: off the dirty list, unless it was read. */
void committer_clean(struct fs *fs, struct inode *i);
/* Forget the access time that is noted for i; false when there was none. */
bool committer_drop_atime(struct fs *fs, struct inode *i);
/* Write access times when there are many. */
void committer_limit_atimes(struct fs *fs);
/* Whether the claimed inode has changes that are committed in the background. */
bool committer_commits(struct inode *i);
/* Commit every dirty inode; all: pending and replaced ones too. */
enum vs_err committer_run(struct fs *fs, bool all);

/* --- with other nodes (coherence.c) */

/* Whether another session has the object pending: it is not to be seen, but its name is taken. */
bool fs_is_foreign(struct fs *fs, uint64_t id);
/* Make such a file visible.  With `settle` it also stops being pending. */
enum vs_err VS_MUST_USE fs_reveal(struct fs *fs, uint64_t id, bool settle);
/*
 * Return VS_ERR_EXIST for the name of object id, or VS_ERR_NOTEMPTY for dir, after making
 * the cause visible.  VS_ERR_COND: it is gone.
 */
enum vs_err VS_MUST_USE fs_refuse_existing(struct fs *fs, uint64_t id);
enum vs_err VS_MUST_USE fs_refuse_not_empty(struct fs *fs, uint64_t dir);
/*
 * err refuses a change because of the object that entry e (NULL: none) names.  A barrier may
 * lie between the two reads, so it stands only if the name is unchanged; otherwise VS_ERR_COND.
 */
enum vs_err VS_MUST_USE fs_confirm_refusal(struct fs *fs, uint64_t dir, struct bytes name,
					   const struct object_entry *e, enum vs_err err);
/* Such a file is to be replaced: it becomes a real one.  VS_ERR_COND: now look again. */
enum vs_err VS_MUST_USE fs_make_way(struct fs *fs, uint64_t id);

/* --- the read lease (cache.c) */

enum vs_err VS_MUST_USE cache_start(struct fs *fs);
void cache_stop(struct fs *fs);
/* Whether this node has every acknowledged change of the object.  Does not block. */
bool cache_is_current(struct fs *fs, uint64_t id);
/* cache_fresh for an object in a directory that is up to date. */
enum vs_err VS_MUST_USE cache_fresh_child(struct fs *fs, uint64_t id);

/* --- files in pieces (defrag.c) */

/* An update in place stored this many runs; change: the record's counter after it. */
void tidy_note(struct fs *fs, uint64_t id, uint64_t change, uint32_t runs);
/* Put a few windows of torn files together; no claim is held. */
void tidy_run(struct fs *fs);

/* --- words to the kernel (notify.c) */

void notify_inode(struct fs *fs, uint64_t id);
/* Whether a notify_inode of id has yet to reach the kernel. */
bool notify_is_pending(struct fs *fs, uint64_t id) EXCLUDES(fs->lock);
void notify_entry(struct fs *fs, uint64_t dir, struct bytes name);
/* Call vfs_notify.view now; with `pages`, no claim may be held. */
void notify_view(struct fs *fs, const struct view_update *update);
/* Call these of vfs_notify now; no claim may be held. */
bool notify_size(struct fs *fs, uint64_t id, uint32_t view, uint64_t size, uint8_t last_byte);
bool notify_pages(struct fs *fs, uint64_t id, uint32_t view, uint64_t off, uint64_t len);
bool notify_pages_soon(struct fs *fs, uint64_t id, uint32_t view, uint64_t off, uint64_t len);
/* Give them, with fs->lock held, which is let go meanwhile. */
void notify_run(struct fs *fs) REQUIRES(fs->lock);

/* --- attributes (attr.c, xattr.c) */

/* vfs_getattr of a claimed inode. */
enum vs_err VS_MUST_USE attr_get_claimed(struct fs *fs, struct inode *i, struct vfs_attr *out);
/* Whether the caller belongs to the group. */
bool attr_in_group(const struct vfs_call *c, uint32_t gid);
/*
 * Call before a change that only the owner may make.  The kernel has checked that, but in a
 * cluster against an owner that another node may have replaced.  VS_ERR_PERM.
 */
enum vs_err VS_MUST_USE attr_check_owner(const struct fs *fs, const struct vfs_call *c,
					 const struct object *o);
/*
 * Call before the content of the claimed inode changes.  Removes security.capability, and
 * the set-id bits that the caller may not keep.  VS_ERR_PERM: the object has one of the
 * flags in `forbidden`.
 */
enum vs_err VS_MUST_USE attr_before_write(struct fs *fs, struct inode *i, struct vfs_call *c,
					  uint32_t forbidden);
/* ACL of a new object in a directory: sets o's mode and flags, adds xattrs to t. */
enum vs_err VS_MUST_USE xattr_inherit(struct fs *fs, struct txn *t, uint64_t dir,
				      const struct object *dir_o, uint64_t id, uint32_t umask,
				      struct object *o);
/* chmod: the access ACL follows o->mode. */
enum vs_err VS_MUST_USE xattr_chmod(struct fs *fs, struct txn *t, uint64_t id,
				    const struct object *o);
/* Whether the object has security.capability. */
bool xattr_has_caps(struct fs *fs, uint64_t id, const struct object *o);
enum vs_err VS_MUST_USE xattr_txn_drop_caps(struct fs *fs, struct txn *t, uint64_t id);

#endif
