#include "engine/base/env_posix.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/descriptors.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

/* One pwritev takes this many buffers at most; more go in pieces. */
#define IOV_PIECE 256
/* Linux moves at most 0x7ffff000 bytes per call; stay well below. */
#define IO_PIECE_BYTES ((size_t)1 << 30)
#define DIRECT_ALIGN 4096u
#define IN_PLACE_BYTES (64u << 10) /* a shorter direct read is copied */
#define UNCOUNTED_SHARE 16u        /* of the free space */
#define ZFS_MAGIC 0x2fc12fc1u
#define BCACHEFS_MAGIC 0xca451a4eu

_Static_assert(IOV_PIECE <= IOV_MAX, "a piece fits one call");

struct env_posix {
	struct env env;
	int dir_fd;
	int lock_fd; /* -1: not locked */
	uid_t owner; /* of new files, if root has locked another user's store; else 0 */
	gid_t group;
	atomic_bool synced_deleted;
	bool bypasses_cache;
	_Atomic uint64_t uncounted_bytes; /* see count_allocation */
};

struct env_file {
	int fd;
	struct env_posix *env;
	char name[]; /* with which it was opened */
};

static struct env_posix *self(struct env *e)
{
	return (struct env_posix *)e;
}

enum vs_err env_posix_error(int eno, enum vs_err site)
{
	vs_assert(eno);
	switch (eno) {
	case ENOENT:
		return VS_ERR_NOENT;
	case EEXIST:
		return VS_ERR_EXIST;
	case ENOTDIR:
		return VS_ERR_NOTDIR;
	case EISDIR:
		return VS_ERR_ISDIR;
	case EACCES:
	case EPERM:
		return VS_ERR_ACCES;
	case EROFS:
		return VS_ERR_ROFS;
	case ENOSPC:
	case EDQUOT:
	case EFBIG:
		return VS_ERR_NOSPC;
	case EMFILE:
	case ENFILE:
		return VS_ERR_MFILE;
	case ENOMEM:
		return VS_ERR_NOMEM;
	default:
		return site;
	}
}

/* As env_posix_error, for I/O on an open file: only lack of space or memory is not `site`. */
static enum vs_err io_err_of(int eno, enum vs_err site)
{
	vs_assert(eno);
	if (eno == ENOMEM)
		return VS_ERR_NOMEM;
	/* A full btrfs can answer even a blocking write with EAGAIN. */
	return eno == ENOSPC || eno == EDQUOT || eno == EFBIG || eno == EAGAIN ? VS_ERR_NOSPC
									       : site;
}

/* Without the privilege, the file stays root's. */
static void give_to_owner(const struct env_posix *p, int fd)
{
	(void)!fchown(fd, p->owner, p->group);
}

static int open_file(const struct env_posix *p, const char *name, int how)
{
	int fd;

	/* Only a file that is new is given away, so no link can lead to another one. */
	if (p->owner && how & O_CREAT) {
		fd = openat(p->dir_fd, name, how | O_EXCL, 0600);
		if (fd >= 0) {
			give_to_owner(p, fd);
			return fd;
		}
	}
	do
		fd = openat(p->dir_fd, name, how, 0600);
	while (fd < 0 && errno == EINTR);
	return fd;
}

static enum vs_err posix_open(struct env *e, const char *name, int flags, struct env_file **out)
{
	int how = O_CLOEXEC | (flags & ENV_WRITE ? O_RDWR : O_RDONLY);
	struct env_file *f;
	int fd;

	vs_assert(!(flags & ENV_CREATE) || flags & ENV_WRITE);
	vs_assert(!(flags & ENV_EXCL) || flags & ENV_CREATE);
	how |= flags & ENV_CREATE ? O_CREAT : 0;
	how |= flags & ENV_EXCL ? O_EXCL : 0;
	f = malloc(sizeof *f + strlen(name) + 1);
	if (!f)
		return VS_ERR_NOMEM;
	fd = open_file(self(e), name, how);
	if (fd < 0) {
		enum vs_err err = env_posix_error(errno, VS_ERR_IO_OPEN);

		free(f);
		return err;
	}
	f->fd = fd;
	f->env = self(e);
	memcpy(f->name, name, strlen(name) + 1);
	*out = f;
	return VS_OK;
}

static void posix_close(struct env_file *f)
{
	if (!f)
		return;
	/* a lost write shows at sync, never only at close */
	close(f->fd);
	free(f);
}

/* btrfs goes through the page cache if the buffer has no pages yet (btrfs_direct_read). */
static void touch_pages(uint8_t *p, size_t len)
{
	for (size_t at = 0; at < len; at += DIRECT_ALIGN)
		p[at] = 0;
}

/* Read through a buffer of whole blocks.  Returns the bytes read, or -errno. */
static ssize_t read_copying(int fd, void *buf, size_t len, uint64_t off)
{
	const size_t skip = off % DIRECT_ALIGN;
	const size_t span = (skip + len + DIRECT_ALIGN - 1) / DIRECT_ALIGN * DIRECT_ALIGN;
	uint8_t *blocks = aligned_alloc(DIRECT_ALIGN, span);
	ssize_t n;

	if (!blocks)
		return -ENOMEM;
	touch_pages(blocks, span);
	n = pread(fd, blocks, span, (off_t)(off - skip));
	if (n < 0) {
		n = -errno;
	} else {
		n = (size_t)n > skip ? n - (ssize_t)skip : 0;
		n = (size_t)n < len ? n : (ssize_t)len;
		memcpy(buf, blocks + skip, (size_t)n);
	}
	free(blocks);
	return n;
}

/* The same for a buf that lies in its page as off does in its block.  It copies only the edges. */
static ssize_t read_in_place(int fd, uint8_t *buf, size_t len, uint64_t off)
{
	const size_t skip = off % DIRECT_ALIGN, head = DIRECT_ALIGN - skip;
	const size_t tail = (off + len - 1) % DIRECT_ALIGN + 1;
	_Alignas(DIRECT_ALIGN) uint8_t edge[2][DIRECT_ALIGN];
	const struct iovec parts[] = {{edge[0], DIRECT_ALIGN},
				      {buf + head, len - head - tail},
				      {edge[1], DIRECT_ALIGN}};
	ssize_t got;

	for (size_t n = 0; n < sizeof parts / sizeof *parts; n++)
		touch_pages(parts[n].iov_base, parts[n].iov_len);
	got = preadv(fd, parts, sizeof parts / sizeof *parts, (off_t)(off - skip));
	if (got < (ssize_t)(skip + len))
		return got < 0 ? -errno : read_copying(fd, buf, len, off);
	memcpy(buf, edge[0] + skip, head);
	memcpy(buf + len - tail, edge[1], tail);
	return (ssize_t)len;
}

/*
 * Returns the bytes read, or -errno.  O_DIRECT is a flag of the open file, so this opens it again.
 */
static ssize_t read_device(const struct env_file *f, void *buf, size_t len, uint64_t off)
{
	char path[32];
	ssize_t n;
	int fd;

	snprintf(path, sizeof path, "/proc/self/fd/%d", f->fd);
	fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (len >= IN_PLACE_BYTES && ((uintptr_t)buf - off) % DIRECT_ALIGN == 0)
		n = read_in_place(fd, buf, len, off);
	else
		n = read_copying(fd, buf, len, off);
	close(fd);
	return n;
}

static bool posix_read_direct(struct env_file *f, void *buf, size_t len, uint64_t off)
{
	return read_device(f, buf, len, off) == (ssize_t)len;
}

static enum vs_err posix_pread(struct env_file *f, void *buf, size_t len, uint64_t off, size_t *got)
{
	size_t done;
	ssize_t n;

	vs_assert(off <= INT64_MAX && len <= INT64_MAX - off);
	n = f->env->bypasses_cache ? read_device(f, buf, len, off) : -EINVAL;
	if (n == -EIO || n == -ENODATA) /* the second is a medium error */
		return VS_ERR_IO_READ;
	/* A short read may have ended before the file does. */
	done = n > 0 ? (size_t)n : 0;
	while (done < len) {
		size_t want = len - done < IO_PIECE_BYTES ? len - done : IO_PIECE_BYTES;

		n = pread(f->fd, (char *)buf + done, want, (off_t)(off + done));
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno == ENOMEM)
			return VS_ERR_NOMEM;
		/* A bad sector fails its whole folio in the page cache. */
		if (n < 0 && !posix_read_direct(f, (char *)buf + done, want, off + done))
			return VS_ERR_IO_READ;
		if (n == 0)
			break;
		done += n < 0 ? want : (size_t)n;
	}
	*got = done;
	return VS_OK;
}

/*
 * The next piece of iov[0..n-1] from byte `skip` of iov[0] on, to piece[];
 * returns how many buffers it has.
 */
static int next_piece(const struct iovec *iov, int n, size_t skip, struct iovec *piece)
{
	size_t room = IO_PIECE_BYTES;
	int k;

	for (k = 0; k < n && k < IOV_PIECE && room; k++) {
		size_t len = iov[k].iov_len - skip;

		piece[k].iov_base = (char *)iov[k].iov_base + skip;
		piece[k].iov_len = len < room ? len : room;
		room -= piece[k].iov_len;
		skip = 0;
	}
	return k;
}

/*
 * Have the device begin with each stretch that a write completes, so that it works while the writer
 * does.  This takes no error away from the next sync.
 */
static void write_behind(const struct env_file *f, uint64_t off, uint64_t len)
{
	const uint64_t from = off - off % ENV_BACKGROUND_BYTES;
	const uint64_t to = off + len - (off + len) % ENV_BACKGROUND_BYTES;

	if (from < to)
		(void)sync_file_range(f->fd, (off_t)from, (off_t)(to - from),
				      SYNC_FILE_RANGE_WRITE);
}

static enum vs_err posix_pwritev(struct env_file *f, const struct iovec *iov, int n, uint64_t off)
{
	struct iovec piece[IOV_PIECE];
	size_t skip = 0; /* bytes of iov[0] that are written */
	ssize_t put;

	vs_assert(n >= 0 && off <= INT64_MAX);
	for (;;) {
		while (n && skip == iov->iov_len) {
			iov++;
			n--;
			skip = 0;
		}
		if (!n)
			return VS_OK;
		put = pwritev(f->fd, piece, next_piece(iov, n, skip, piece), (off_t)off);
		if (put < 0 && errno == EINTR)
			continue;
		if (put < 0)
			return io_err_of(errno, VS_ERR_IO_WRITE);
		if (put == 0)
			return VS_ERR_IO_WRITE;
		write_behind(f, off, (size_t)put);
		off += (size_t)put;
		while (put) {
			size_t step;

			vs_assert(n > 0);
			step = iov->iov_len - skip;

			if (step > (size_t)put) {
				skip += (size_t)put;
				break;
			}
			put -= (ssize_t)step;
			iov++;
			n--;
			skip = 0;
		}
	}
}

/*
 * Whether the next start would open another file, which lacks what was written to this one.  A
 * missing name does not count: it can come back, and a backup must stay possible.  A deleted
 * file is noted, because only an older copy of it can come back.
 */
static bool is_replaced(const struct env_file *f)
{
	struct statx named, opened;

	if (statx(f->fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO | STATX_NLINK, &opened))
		return false;
	if (!opened.stx_nlink)
		f->env->synced_deleted = true;
	return !statx(f->env->dir_fd, f->name, AT_STATX_DONT_SYNC, STATX_INO, &named) &&
	       named.stx_ino != opened.stx_ino;
}

/*
 * fdatasync flushes the size too when reads need it.  It is never repeated
 * after a failure: the kernel has dropped the dirty pages and the second call
 * would report success for bytes that are gone.  EINTR is no such failure: the
 * wait was cut short and nothing was reported about any page.
 */
static enum vs_err posix_sync(struct env_file *f)
{
	int rc;

	do
		rc = fdatasync(f->fd);
	while (rc < 0 && errno == EINTR);
	if (rc < 0)
		return io_err_of(errno, VS_ERR_IO_SYNC);
	return is_replaced(f) ? VS_ERR_IO_SYNC : VS_OK;
}

static void posix_drop_cache(struct env_file *f)
{
	/* This fails only for a descriptor that is not a regular file. */
	(void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
}

/* Nothing is dirty after the sync, so the system can forget all it has cached of the file. */
static enum vs_err posix_sync_reread(struct env_file *f)
{
	enum vs_err err = posix_sync(f);

	if (!err && posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED))
		err = VS_ERR_IO_SYNC;
	return err;
}

/*
 * Where the file system cannot reserve: write zeros over the holes.  Data in
 * the range stays; a block is skipped when SEEK_DATA finds it.
 */
static enum vs_err fill_holes(struct env_file *f, uint64_t off, uint64_t end)
{
	static const char zeros[1 << 16];
	off_t hole, data;

	while (off < end) {
		struct iovec iov = {(void *)(uintptr_t)zeros, sizeof zeros};
		struct stat st;
		enum vs_err err;

		if (fstat(f->fd, &st) < 0)
			return VS_ERR_IO_WRITE;
		/* SEEK_HOLE answers ENXIO at and after the end: all hole there */
		hole = (off_t)off < st.st_size ? lseek(f->fd, (off_t)off, SEEK_HOLE) : (off_t)off;
		if (hole < 0)
			return VS_ERR_IO_WRITE;
		if ((uint64_t)hole >= end)
			return VS_OK;
		data = hole < st.st_size ? lseek(f->fd, hole, SEEK_DATA) : -1;
		if (data < 0 || (uint64_t)data > end)
			data = (off_t)end;
		if ((uint64_t)(data - hole) < iov.iov_len)
			iov.iov_len = (size_t)(data - hole);
		err = posix_pwritev(f, &iov, 1, (uint64_t)hole);
		if (err)
			return err;
		off = (uint64_t)hole + iov.iov_len;
	}
	return VS_OK;
}

/*
 * btrfs reports allocated space as free until its transaction commits, which fsync does not cause
 * (btrfs_statfs).  Writes would be accepted for that space, so commit before it is much.
 */
static void count_allocation(struct env_posix *p, uint64_t len)
{
	struct env_space disk;

	if (!p->env.keeps_old_extents || p->env.ops->space(&p->env, &disk) ||
	    atomic_fetch_add(&p->uncounted_bytes, len) + len <= disk.free_bytes / UNCOUNTED_SHARE)
		return;
	p->uncounted_bytes = 0;
	/* BTRFS_IOC_START_SYNC would write less, but can take until the periodic commit. */
	(void)syncfs(p->dir_fd);
}

static enum vs_err posix_allocate(struct env_file *f, uint64_t off, uint64_t len)
{
	int rc;

	vs_assert(len && off <= INT64_MAX && len <= INT64_MAX - off);
	do
		rc = fallocate(f->fd, 0, (off_t)off, (off_t)len);
	while (rc < 0 && errno == EINTR);
	if (rc == 0) {
		count_allocation(f->env, len);
		return VS_OK;
	}
	if (errno == EOPNOTSUPP || errno == ENOSYS)
		return fill_holes(f, off, off + len);
	return io_err_of(errno, VS_ERR_IO_WRITE);
}

static enum vs_err posix_truncate(struct env_file *f, uint64_t size)
{
	int rc;

	vs_assert(size <= INT64_MAX);
	do
		rc = ftruncate(f->fd, (off_t)size);
	while (rc < 0 && errno == EINTR);
	return rc < 0 ? io_err_of(errno, VS_ERR_IO_WRITE) : VS_OK;
}

static enum vs_err posix_size(struct env_file *f, uint64_t *bytes)
{
	struct stat st;

	if (fstat(f->fd, &st) < 0)
		return VS_ERR_IO_READ;
	vs_assert(st.st_size >= 0);
	*bytes = (uint64_t)st.st_size;
	return VS_OK;
}

static enum vs_err posix_change_id(struct env_file *f, uint64_t *out)
{
	struct stat st;

	if (fstat(f->fd, &st) < 0)
		return VS_ERR_IO_READ;
	*out = (uint64_t)st.st_ctim.tv_sec * 1000000000u + (uint64_t)st.st_ctim.tv_nsec;
	return VS_OK;
}

static bool posix_is_shared(struct env_file *f, uint64_t off)
{
	union {
		uint8_t room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
		struct fiemap map;
	} u = {{0}};

	u.map.fm_start = off;
	u.map.fm_length = u.map.fm_extent_count = 1;
	return !ioctl(f->fd, FS_IOC_FIEMAP, &u.map) && u.map.fm_mapped_extents &&
	       (u.map.fm_extents[0].fe_flags & FIEMAP_EXTENT_SHARED);
}

static enum vs_err posix_unlink(struct env *e, const char *name)
{
	return unlinkat(self(e)->dir_fd, name, 0) < 0 ? env_posix_error(errno, VS_ERR_IO_DIR)
						      : VS_OK;
}

static enum vs_err posix_rename(struct env *e, const char *from, const char *to)
{
	int fd = self(e)->dir_fd;

	return renameat(fd, from, fd, to) < 0 ? env_posix_error(errno, VS_ERR_IO_DIR) : VS_OK;
}

static bool posix_is_missing(struct env *e, const char *name)
{
	return faccessat(self(e)->dir_fd, name, F_OK, 0) && errno == ENOENT;
}

static enum vs_err posix_mkdir(struct env *e, const char *name)
{
	struct stat st;

	if (mkdirat(self(e)->dir_fd, name, 0700) == 0) {
		const int fd = self(e)->owner ? open_file(self(e), name,
							  O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
					      : -1;

		if (fd >= 0) {
			give_to_owner(self(e), fd);
			close(fd);
		}
		return VS_OK;
	}
	if (errno != EEXIST)
		return env_posix_error(errno, VS_ERR_IO_DIR);
	if (fstatat(self(e)->dir_fd, name, &st, 0) < 0)
		return env_posix_error(errno, VS_ERR_IO_DIR);
	return S_ISDIR(st.st_mode) ? VS_OK : VS_ERR_NOTDIR;
}

/* Open directory dir of the tree ("" is the top), or -1 and errno. */
static int open_dir(struct env *e, const char *dir)
{
	int fd;

	do
		fd = openat(self(e)->dir_fd, *dir ? dir : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	while (fd < 0 && errno == EINTR);
	return fd;
}

static enum vs_err posix_dir_sync(struct env *e, const char *dir)
{
	int fd = open_dir(e, dir);
	bool is_full;
	int rc;

	if (fd < 0)
		return env_posix_error(errno, VS_ERR_IO_DIR);
	do
		rc = fsync(fd);
	while (rc < 0 && errno == EINTR);
	is_full = rc < 0 && io_err_of(errno, VS_ERR_IO_SYNC) == VS_ERR_NOSPC;
	close(fd);
	if (is_full)
		return VS_ERR_NOSPC;
	return rc < 0 ? VS_ERR_IO_SYNC : VS_OK;
}

static enum vs_err posix_list(struct env *e, const char *dir,
			      enum vs_err (*each)(void *arg, const char *name), void *arg)
{
	int fd = open_dir(e, dir);
	enum vs_err err = VS_OK;
	struct dirent *d;
	DIR *dp;

	if (fd < 0)
		return env_posix_error(errno, VS_ERR_IO_DIR);
	dp = fdopendir(fd);
	if (!dp) {
		err = env_posix_error(errno, VS_ERR_IO_DIR);
		close(fd);
		return err;
	}
	while (!err) {
		errno = 0;
		d = readdir(dp);
		if (!d) {
			err = errno ? env_posix_error(errno, VS_ERR_IO_DIR) : VS_OK;
			break;
		}
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0)
			err = each(arg, d->d_name);
	}
	closedir(dp);
	return err;
}

/*
 * Somebody may remove a lock file that looks stale, so its holder also locks the directory.  That
 * takes only read locks.  False if another has one; where they do not work, the file alone counts.
 */
static bool claim_directory(int fd)
{
	struct flock own = {.l_type = F_RDLCK}, other = {.l_type = F_WRLCK};

	return fcntl(fd, F_OFD_SETLK, &own) || fcntl(fd, F_OFD_GETLK, &other) ||
	       other.l_type == F_UNLCK;
}

static enum vs_err posix_lock(struct env *e, const char *name)
{
	struct env_posix *p = self(e);
	struct stat st;
	int fd;

	vs_assert(p->lock_fd < 0);
	fd = open_file(p, name, O_RDWR | O_CREAT | O_CLOEXEC);
	if (fd < 0)
		return env_posix_error(errno, VS_ERR_IO_OPEN);
	if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
		enum vs_err err = errno == EWOULDBLOCK ? VS_ERR_LOCKED : VS_ERR_IO_OPEN;

		close(fd);
		return err;
	}
	p->lock_fd = fd;
	if (!p->owner && !geteuid() && !fstat(fd, &st) && st.st_uid) {
		p->owner = st.st_uid;
		p->group = st.st_gid;
	}
	if (claim_directory(p->dir_fd))
		return VS_OK;
	e->ops->unlock(e);
	return VS_ERR_LOCKED;
}

/* The lock file stays: removing it would let two openers hold two files. */
static void posix_unlock(struct env *e)
{
	struct env_posix *p = self(e);

	if (p->lock_fd < 0)
		return;
	(void)fcntl(p->dir_fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
	close(p->lock_fd);
	p->lock_fd = -1;
}

static enum vs_err posix_space(struct env *e, struct env_space *out)
{
	struct statvfs s;
	struct stat dir;
	int rc;

	/* The open files of a deleted directory still take writes, which no start would find. */
	if (!fstat(self(e)->dir_fd, &dir) && !dir.st_nlink)
		return VS_ERR_IO_DIR;
	do
		rc = fstatvfs(self(e)->dir_fd, &s);
	while (rc < 0 && errno == EINTR);
	if (rc < 0)
		return VS_ERR_IO_DIR;
	out->total_bytes = (uint64_t)s.f_blocks * s.f_frsize;
	out->free_bytes = (uint64_t)s.f_bavail * s.f_frsize;
	return VS_OK;
}

static uint64_t posix_now_mono_ns(struct env *e)
{
	(void)e;
	return clock_read_ns(CLOCK_BOOTTIME);
}

static uint64_t posix_now_real_ns(struct env *e)
{
	(void)e;
	return clock_read_ns(CLOCK_REALTIME);
}

static void posix_random(struct env *e, void *buf, size_t len)
{
	char *p = buf;
	ssize_t n;

	(void)e;
	while (len) {
		n = getrandom(p, len, 0);
		if (n < 0 && errno == EINTR)
			continue;
		vs_assert(n > 0);
		p += n;
		len -= (size_t)n;
	}
}

static const struct env_ops posix_ops = {
	.open = posix_open,
	.close = posix_close,
	.pread = posix_pread,
	.read_direct = posix_read_direct,
	.pwritev = posix_pwritev,
	.sync = posix_sync,
	.sync_reread = posix_sync_reread,
	.drop_cache = posix_drop_cache,
	.allocate = posix_allocate,
	.truncate = posix_truncate,
	.size = posix_size,
	.change_id = posix_change_id,
	.is_shared = posix_is_shared,
	.unlink = posix_unlink,
	.rename = posix_rename,
	.is_missing = posix_is_missing,
	.mkdir = posix_mkdir,
	.dir_sync = posix_dir_sync,
	.list = posix_list,
	.lock = posix_lock,
	.unlock = posix_unlock,
	.space = posix_space,
	.now_mono_ns = posix_now_mono_ns,
	.now_real_ns = posix_now_real_ns,
	.random = posix_random,
};

/*
 * Make the directory's own name durable.  It may exist already and still be new, made by the
 * operator or by a run that was killed.
 */
static enum vs_err sync_parent(struct env *e)
{
	struct stat own, parent;
	enum vs_err err;

	/* The parent of a mount point is another file system, possibly one without fsync. */
	if (!fstat(self(e)->dir_fd, &own) && !fstatat(self(e)->dir_fd, "..", &parent, 0) &&
	    own.st_dev != parent.st_dev)
		return VS_OK;
	err = posix_dir_sync(e, "..");
	if (err == VS_ERR_ACCES)
		err = syncfs(self(e)->dir_fd) < 0 ? VS_ERR_IO_SYNC : VS_OK;
	return err;
}

static uint32_t type_of(int fd)
{
	struct statfs s;

	return fstatfs(fd, &s) ? 0 : (uint32_t)s.f_type;
}

/* This lookup needs no privilege. */
static uint64_t subvolume_of(int fd)
{
	struct btrfs_ioctl_ino_lookup_args root = {.objectid = BTRFS_FIRST_FREE_OBJECTID};

	return type_of(fd) != BTRFS_SUPER_MAGIC || ioctl(fd, BTRFS_IOC_INO_LOOKUP, &root)
		       ? 0
		       : root.treeid;
}

/* XFS does so after a reflink copy. */
static bool copies_on_write(uint32_t type)
{
	return type == BTRFS_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == ZFS_MAGIC ||
	       type == BCACHEFS_MAGIC;
}

enum vs_err env_posix_open(const char *path, bool create, struct env **out)
{
	struct env_posix *p;
	int fd;
	enum vs_err err;

	vs_assert(path && out);
	if (create && mkdir(path, 0700) < 0 && errno != EEXIST)
		return env_posix_error(errno, VS_ERR_IO_DIR);
	do
		fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	while (fd < 0 && errno == EINTR);
	if (fd < 0)
		return env_posix_error(errno, VS_ERR_IO_DIR);
	p = malloc(sizeof *p);
	if (!p) {
		close(fd);
		return VS_ERR_NOMEM;
	}
	*p = (struct env_posix){{&posix_ops, copies_on_write(type_of(fd)),
				 type_of(fd) == BTRFS_SUPER_MAGIC, descriptors_per_store(),
				 subvolume_of(fd), true, NULL},
				fd,
				-1,
				0,
				0,
				false,
				false,
				0};
	err = create ? sync_parent(&p->env) : VS_OK;
	if (err)
		env_posix_close(&p->env);
	else
		*out = &p->env;
	return err;
}

void env_posix_bypass_cache(struct env *e)
{
	self(e)->bypasses_cache = true;
}

enum vs_err env_posix_test_write(struct env *e)
{
	const int fd = self(e)->lock_fd;

	if (fd < 0)
		return VS_ERR_NOENT;
	if (pwrite(fd, "\n", 1, 0) < 0 || fdatasync(fd))
		return errno == EINTR ? VS_ERR_INTR : io_err_of(errno, VS_ERR_IO_WRITE);
	return VS_OK;
}

bool env_posix_is_at(struct env *e, const char *path)
{
	struct stat own, named;

	return !fstat(self(e)->dir_fd, &own) && !stat(path, &named) && own.st_dev == named.st_dev &&
	       own.st_ino == named.st_ino;
}

bool env_posix_has_synced_deleted(struct env *e)
{
	return self(e)->synced_deleted;
}

void env_posix_close(struct env *e)
{
	if (!e)
		return;
	vs_assert(e->ops == &posix_ops);
	posix_unlock(e);
	close(self(e)->dir_fd);
	free(self(e));
}
