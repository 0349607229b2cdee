/*
 * env: the outside world of one store: its files, clocks and random bits.
 *
 * The engine reaches files, time and randomness through this table only, so
 * the same objects run on POSIX (env_posix) and in memory under a simulated
 * disk (tests/lib/env_mem) that forgets, tears and fails.
 *
 * An env stands for one directory tree, the data directory; names are
 * relative to it ("super", "log/00000001"), at most one directory deep.
 *
 * Durability contract:
 *   - write makes bytes visible to reads and to a later process after kill -9,
 *     not to a machine that lost power;
 *   - file_sync makes all completed writes of that file durable, and its size;
 *   - a created, renamed or unlinked name is durable after dir_sync of its
 *     directory;
 *   - after file_sync returned an error nothing is known about the bytes
 *     written since the last good one, and a later good sync does not bring
 *     them back (Rebello et al., ATC 2020): the caller must stop, or write them again.
 *
 * Thread rule: every function may be called from several threads at once,
 * on the same file too; overlapping writes have no defined order.
 */
#ifndef VS_BASE_ENV_H
#define VS_BASE_ENV_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

/* Background work syncs after so many bytes, because a sync of the log waits behind them. */
#define ENV_BACKGROUND_BYTES (2u << 20)

struct env;
struct env_file; /* an open file; opaque, each implementation has its own */

enum env_open_flags {
	ENV_READ = 0,   /* read only */
	ENV_WRITE = 1,  /* read and write */
	ENV_CREATE = 2, /* create when missing (with ENV_WRITE), mode 0600 */
	ENV_EXCL = 4,   /* with ENV_CREATE: VS_ERR_EXIST when present */
};

struct env_space {
	uint64_t total_bytes;
	uint64_t free_bytes; /* available to this process (f_bavail) */
};

/* How short the space for overwrites is (env_retry.h). */
enum env_shortage {
	ENV_NO_SHORTAGE,
	ENV_SPACE_LOW, /* admit only changes that free space */
	ENV_SPACE_OUT, /* admit no change */
};

/* The state of one loop around env_again; it starts zeroed. */
struct env_wait {
	uint32_t pauses;
	bool for_space;
};

struct env_ops {
	/* Open files.  VS_ERR_NOENT, _EXIST, _ACCES, _ROFS, _NOSPC, _IO_OPEN. */
	enum vs_err (*open)(struct env *e, const char *name, int flags, struct env_file **out);
	void (*close)(struct env_file *f);

	/*
	 * Read up to len bytes at off; *got is less than len at end of file only.
	 * VS_ERR_IO_READ.
	 */
	enum vs_err (*pread)(struct env_file *f, void *buf, size_t len, uint64_t off, size_t *got);
	/* Read all len bytes without filling the page cache.  False: use pread. */
	bool (*read_direct)(struct env_file *f, void *buf, size_t len, uint64_t off);

	/*
	 * Write all of iov[0..n-1] at off; on error any part may have been
	 * written.  VS_ERR_NOSPC, VS_ERR_IO_WRITE.
	 */
	enum vs_err (*pwritev)(struct env_file *f, const struct iovec *iov, int n, uint64_t off);

	/* Make completed writes and the size durable.  VS_ERR_IO_SYNC, _NOSPC, _NOMEM. */
	enum vs_err (*sync)(struct env_file *f);

	/*
	 * As sync, and from then on reads see what is on the device.  For a file that
	 * an earlier process left: when a sync of its failed, the system may still show
	 * bytes that are not on disk, and no later sync will bring them there.
	 */
	enum vs_err (*sync_reread)(struct env_file *f);
	/* Evict the file's synced data from the page cache, so that reads go to the device. */
	void (*drop_cache)(struct env_file *f);

	/*
	 * Give [off, off+len) blocks of its own (and extend the size), contents
	 * zero where nothing was written.  Later writes there need no more space, unless
	 * the file system copies on write.  VS_ERR_NOSPC, _IO_WRITE.
	 */
	enum vs_err (*allocate)(struct env_file *f, uint64_t off, uint64_t len);
	enum vs_err (*truncate)(struct env_file *f, uint64_t size);
	enum vs_err (*size)(struct env_file *f, uint64_t *bytes);
	/* A value that no copy of the file has and that is stable while the file is untouched. */
	enum vs_err (*change_id)(struct env_file *f, uint64_t *out);
	/* Whether a snapshot or reflink copy is known to keep the block at off.  May be NULL. */
	bool (*is_shared)(struct env_file *f, uint64_t off);

	/* Names.  dir is "" for the top or a directory name. */
	enum vs_err (*unlink)(struct env *e, const char *name);
	enum vs_err (*rename)(struct env *e, const char *from, const char *to);
	/* Whether the name is known not to exist.  Never waits for a shortage; may be NULL. */
	bool (*is_missing)(struct env *e, const char *name);
	enum vs_err (*mkdir)(struct env *e, const char *name); /* present is fine */
	enum vs_err (*dir_sync)(struct env *e, const char *dir);
	/*
	 * Call each(arg, name) for every file (not "." or "..") in dir, in any
	 * order; stops at the first error each returns and returns it.
	 */
	enum vs_err (*list)(struct env *e, const char *dir,
			    enum vs_err (*each)(void *arg, const char *name), void *arg);

	/*
	 * Exclusive lock on the store, held until env_unlock or the process
	 * ends.  VS_ERR_LOCKED when another process has it.
	 */
	enum vs_err (*lock)(struct env *e, const char *name);
	void (*unlock)(struct env *e);

	enum vs_err (*space)(struct env *e, struct env_space *out);

	uint64_t (*now_mono_ns)(struct env *e); /* monotonic, from any origin */
	uint64_t (*now_real_ns)(struct env *e); /* since 1970-01-01 UTC */
	void (*random)(struct env *e, void *buf, size_t len);

	/* NULL in an environment that never waits.  See the functions below. */
	enum env_shortage (*shortage)(struct env *e);
	bool (*is_waiting)(struct env *e);
	bool (*again)(struct env *e, struct env_wait *w, enum vs_err err);
};

/* Implementations embed this as their first member. */
struct env {
	const struct env_ops *ops;
	bool copies_on_write;   /* a local file system on which an overwrite may need new space */
	bool keeps_old_extents; /* until all of one is overwritten, as btrfs does */
	uint32_t files_max;     /* idle files that a store may keep open; 0: no limit */
	uint64_t subvolume;     /* its id on btrfs, which differs in a snapshot; else 0 */
	bool is_exposed;        /* other programs can write to its files */
	struct env *direct; /* the same files without the waits of env_retry.h; NULL: this one */
};

static inline enum env_shortage env_shortage(struct env *e)
{
	return e->ops->shortage ? e->ops->shortage(e) : ENV_NO_SHORTAGE;
}

static inline bool env_is_missing(struct env *e, const char *name)
{
	return e->ops->is_missing && e->ops->is_missing(e, name);
}

/* Whether a call is waiting for space, a descriptor or memory. */
static inline bool env_is_waiting(struct env *e)
{
	return e->ops->is_waiting && e->ops->is_waiting(e);
}

/*
 * For a step that cannot be given up: `do err = step(); while (env_again(e, &w, err));`.
 * True, after a pause, if err is a shortage.
 */
static inline bool env_again(struct env *e, struct env_wait *w, enum vs_err err)
{
	return e->ops->again && e->ops->again(e, w, err);
}

/* Whether something has run out, which says nothing about the device. */
static inline bool vs_err_is_shortage(enum vs_err err)
{
	return vs_err_class(err) == VS_CLASS_SPACE || err == VS_ERR_MFILE || err == VS_ERR_NOMEM;
}

/* One write of one buffer. */
static inline enum vs_err VS_MUST_USE env_pwrite(struct env *e, struct env_file *f, const void *buf,
						 size_t len, uint64_t off)
{
	struct iovec iov = {(void *)(uintptr_t)buf, len};

	return e->ops->pwritev(f, &iov, 1, off);
}

/* Open a file for one pread.  *got is less than len at its end.  The errors of both. */
enum vs_err VS_MUST_USE env_read_file(struct env *e, const char *name, void *buf, size_t len,
				      uint64_t off, size_t *got);

/*
 * Replace the file `name` in the top directory with iov[0..n-1], durably.  After an error or a
 * crash it has either its old or its new contents, and NAME.new may remain.  Calls for one name
 * must not overlap.  VS_ERR_NOSPC, _IO_*, and the errors of open.
 */
enum vs_err VS_MUST_USE env_replace_file(struct env *e, const char *name, const struct iovec *iov,
					 int n);

#endif
