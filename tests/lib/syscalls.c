/* syscalls: make one call on one side. */
#include "tests/lib/syscalls.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

static uint8_t buf[DATA_MAX], names[65536];
static struct stat last_stat;

const uint8_t *syscalls_last_read(void)
{
	return buf;
}

const struct stat *syscalls_last_stat(void)
{
	return &last_stat;
}

uint64_t syscalls_hash(uint64_t h, const void *data, size_t len)
{
	const uint8_t *p = data;

	for (size_t k = 0; k < len; k++)
		h = (h ^ p[k]) * 0x100000001b3;
	return h;
}

static uint64_t hash_number(uint64_t h, uint64_t n)
{
	return syscalls_hash(h, &n, sizeof(n));
}

int64_t syscalls_explicit_mtime(const struct stat *st)
{
	return llabs(st->st_mtime - time(NULL)) > 3600 ? st->st_mtime : INT64_MAX;
}

int syscalls_get_flags(int fd)
{
	int flags = 0;

	return ioctl(fd, FS_IOC_GETFLAGS, &flags) ? -1 : flags & INODE_FLAGS;
}

int syscalls_set_flags(int fd, int flags)
{
	int old = 0;

	if (ioctl(fd, FS_IOC_GETFLAGS, &old))
		return -1;
	flags |= old & ~INODE_FLAGS;
	return ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

static uint64_t hash_stat(const struct stat *st)
{
	uint64_t h = 1;

	last_stat = *st;
	h = hash_number(h, st->st_mode);
	h = hash_number(h, st->st_nlink);
	h = hash_number(h, st->st_uid);
	h = hash_number(h, st->st_gid);
	h = hash_number(h, st->st_rdev);
	return S_ISDIR(st->st_mode) ? h : hash_number(h, (uint64_t)st->st_size);
}

static void fill(uint64_t n, size_t len)
{
	struct rnd r = rnd_of(n);

	rnd_fill(&r, buf, len);
}

static uint64_t hash_dir(const char *path, int64_t *ret)
{
	DIR *d = opendir(path);
	struct dirent *e;
	uint64_t h = 0;

	*ret = -1;
	if (!d)
		return 0;
	*ret = 0;
	while ((e = readdir(d))) {
		/* order does not count */
		h += hash_number(syscalls_hash(1, e->d_name, strlen(e->d_name)), e->d_type);
		(*ret)++;
	}
	closedir(d);
	return h;
}

static void map(int fd, const struct op *o, struct result *res)
{
	off_t from = o->off / 4096 * 4096;
	bool write = o->call == C_MAP_WRITE;
	struct stat st;
	uint8_t *p;

	if (o->off < 0 || o->len == 0 || fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) ||
	    st.st_size < from + (off_t)o->len)
		return; /* a page behind the end is a signal */
	p = mmap(NULL, o->len, write ? PROT_READ | PROT_WRITE : PROT_READ, MAP_SHARED, fd, from);
	if (p == MAP_FAILED) {
		res->ret = -1;
		res->err = errno;
		return;
	}
	if (write) {
		fill(o->n, o->len);
		memcpy(p, buf, o->len);
		res->ret = o->n % 2 ? msync(p, o->len, MS_SYNC) : 0;
	} else {
		res->hash = syscalls_hash(1, p, o->len);
	}
	munmap(p, o->len);
}

/* As far as it goes: one call may copy less than another. */
static int64_t copy(int from, int to, const struct op *o)
{
	off64_t a = o->off, b = (off64_t)(o->n % OFF_MAX);
	size_t left = o->len;
	ssize_t got = 0;

	while (left && (got = copy_file_range(from, &a, to, &b, left, 0)) > 0)
		left -= (size_t)got;
	return got < 0 && left == o->len ? -1 : (int64_t)(o->len - left);
}

static void set_times(struct timespec times[2], const struct op *o)
{
	times[0].tv_sec = o->time;
	times[0].tv_nsec = (long)(o->n >> 8) & 0xfffffff;
	times[1] = times[0];
	times[1].tv_sec++;
	if (o->flags == 1)
		times[0].tv_nsec = UTIME_OMIT;
	if (o->flags == 2)
		times[0].tv_nsec = times[1].tv_nsec = UTIME_NOW;
}

static uint64_t hash_times(const struct stat *st, const struct op *o)
{
	uint64_t h = 1;

	if (o->flags == 0)
		h = hash_number(hash_number(h, (uint64_t)st->st_atim.tv_sec),
				(uint64_t)st->st_atim.tv_nsec);
	if (o->flags != 2)
		h = hash_number(hash_number(h, (uint64_t)st->st_mtim.tv_sec),
				(uint64_t)st->st_mtim.tv_nsec);
	return h;
}

/* Never -1 for both: then the kernel tells a FUSE file system nothing. */
static uid_t chown_uid(const struct op *o)
{
	return o->n % 2 ? USER : (uid_t)-1;
}

static gid_t chown_gid(const struct op *o)
{
	return o->n % 2 == 0 || o->n % 3 ? USER : (gid_t)-1;
}

static void call_fd(struct side *s, const struct op *o, struct result *res)
{
	int fd = s->fd[o->fd];
	struct timespec times[2];
	struct stat st;

	switch (o->call) {
	case C_CLOSE:
		res->ret = close(fd);
		s->fd[o->fd] = -1;
		break;
	case C_PREAD:
	case C_READ:
		memset(buf, 0, o->len);
		res->ret =
			o->call == C_READ ? read(fd, buf, o->len) : pread(fd, buf, o->len, o->off);
		res->hash = syscalls_hash(1, buf, o->len);
		break;
	case C_PWRITE:
	case C_WRITE:
		fill(o->n, o->len);
		res->ret = o->call == C_WRITE ? write(fd, buf, o->len)
					      : pwrite(fd, buf, o->len, o->off);
		break;
	case C_LSEEK:
		if (fstat(fd, &st) == 0 && !S_ISDIR(st.st_mode))
			res->ret = lseek(fd, o->off, o->flags);
		break;
	case C_FTRUNCATE:
		res->ret = ftruncate(fd, o->off);
		break;
	case C_FALLOCATE:
		res->ret = fallocate(fd, o->flags, o->off, (off_t)o->len);
		break;
	case C_FSYNC:
		res->ret = o->n % 2 ? fsync(fd) : fdatasync(fd);
		break;
	case C_FSTAT:
		res->ret = fstat(fd, &st);
		res->hash = res->ret ? 0 : hash_stat(&st);
		break;
	case C_FCHMOD:
		res->ret = fchmod(fd, o->mode);
		break;
	case C_FCHOWN:
		res->ret = fchown(fd, chown_uid(o), chown_gid(o));
		break;
	case C_COPY:
		res->ret = copy(fd, s->fd[o->fd2], o);
		break;
	case C_MAP_READ:
	case C_MAP_WRITE:
		map(fd, o, res);
		return;
	case C_DUP:
		if (o->fd == o->fd2)
			break;
		close(s->fd[o->fd2]);
		s->fd[o->fd2] = (int)(res->ret = dup(fd));
		res->ret = res->ret < 0 ? -1 : 0;
		break;
	case C_FLOCK:
		res->ret = flock(fd, o->flags);
		break;
	default:
		set_times(times, o);
		res->ret = futimens(fd, times);
		res->err = errno;
		if (res->ret == 0 && fstat(fd, &st) == 0)
			res->hash = hash_times(&st, o);
		errno = res->err;
		break;
	}
	res->err = res->ret < 0 ? errno : 0;
}

static void call_xattr(const char *a, const struct op *o, struct result *res)
{
	size_t room = o->n % 8 == 0 ? o->len % 100 : sizeof(names);

	memset(names, 0, sizeof(names));
	switch (o->call) {
	case C_SETXATTR:
		fill(o->n, o->len % 200);
		res->ret = setxattr(a, o->xattr, buf, o->len % 200, o->flags);
		break;
	case C_GETXATTR:
		res->ret = getxattr(a, o->xattr, names, room);
		res->hash = res->ret > 0 ? syscalls_hash(1, names, (size_t)res->ret) : 0;
		break;
	case C_REMOVEXATTR:
		res->ret = removexattr(a, o->xattr);
		break;
	default:
		res->ret = listxattr(a, (char *)names, sizeof(names));
		for (int64_t k = 0; k < res->ret; k += (int64_t)strlen((char *)names + k) + 1)
			res->hash += syscalls_hash(1, names + k, strlen((char *)names + k));
		break;
	}
}

static void call_path(struct side *s, const struct op *o, struct result *res)
{
	char a[2 * PATH_CAP], b[2 * PATH_CAP];
	struct timespec times[2];
	struct stat st;
	int fd;

	snprintf(a, sizeof(a), "%s%s", s->root, o->a);
	snprintf(b, sizeof(b), "%s%s", s->root, o->b);
	switch (o->call) {
	case C_OPEN:
	case C_OPEN_NEW:
		fd = open(a, o->flags, o->mode);
		res->ret = fd < 0 ? -1 : 0;
		res->err = errno;
		if (s->fd[o->fd] >= 0)
			close(s->fd[o->fd]);
		s->fd[o->fd] = fd;
		errno = res->err;
		break;
	case C_STAT:
	case C_LSTAT:
		res->ret = o->call == C_STAT ? stat(a, &st) : lstat(a, &st);
		res->hash = res->ret ? 0 : hash_stat(&st);
		break;
	case C_MKDIR:
		res->ret = mkdir(a, o->mode);
		break;
	case C_RMDIR:
		res->ret = rmdir(a);
		break;
	case C_UNLINK:
		res->ret = unlink(a);
		break;
	case C_LINK:
		res->ret = linkat(AT_FDCWD, a, AT_FDCWD, b, o->flags);
		break;
	case C_SYMLINK: /* relative, or nowhere */
		res->ret = symlink(o->n % 5 ? o->a + 1 : o->n % 2 ? "" : "../x/y", b);
		break;
	case C_READLINK:
		memset(names, 0, PATH_CAP);
		res->ret = readlink(a, (char *)names, o->n % 4 ? PATH_CAP : 2);
		res->hash = syscalls_hash(1, names, PATH_CAP);
		break;
	case C_RENAME:
		res->ret = renameat2(AT_FDCWD, a, AT_FDCWD, b, (unsigned)o->flags);
		break;
	case C_MKNOD:
		res->ret = mknod(a, (mode_t)o->flags | o->mode, 0);
		break;
	case C_CHMOD:
		res->ret = chmod(a, o->mode);
		break;
	case C_CHOWN:
	case C_LCHOWN:
		res->ret = fchownat(AT_FDCWD, a, chown_uid(o), chown_gid(o),
				    o->call == C_CHOWN ? 0 : AT_SYMLINK_NOFOLLOW);
		break;
	case C_TRUNCATE:
		res->ret = truncate(a, o->off);
		break;
	case C_ACCESS:
		res->ret = faccessat(AT_FDCWD, a, o->flags, AT_EACCESS);
		break;
	case C_UTIMENS:
		set_times(times, o);
		res->ret = utimensat(AT_FDCWD, a, times, AT_SYMLINK_NOFOLLOW);
		res->err = errno;
		if (res->ret == 0 && lstat(a, &st) == 0)
			res->hash = hash_times(&st, o);
		errno = res->err;
		break;
	case C_READDIR:
		res->hash = hash_dir(a, &res->ret);
		break;
	default:
		call_xattr(a, o, res);
		break;
	}
	res->err = res->ret < 0 ? errno : 0;
}

static int64_t call_extended(const struct side *s, const struct op *o)
{
	struct flock lock = {.l_type = (short)o->flags, .l_start = o->off, .l_len = (off_t)o->len};
	char self[32], b[2 * PATH_CAP];
	int fd = s->fd[o->fd];

	switch (o->call) {
	case C_PWRITEV2:
		fill(o->n, o->len);
		return pwritev2(fd, &(struct iovec){buf, o->len}, 1, o->off, o->flags);
	case C_SETFL:
		return fcntl(fd, F_SETFL, o->flags);
	case C_CHATTR:
		return syscalls_set_flags(fd, o->flags);
	case C_OFD_LOCK:
		return fcntl(fd, F_OFD_SETLK, &lock);
	default:
		snprintf(self, sizeof self, "/proc/self/fd/%d", fd);
		snprintf(b, sizeof b, "%s%s", s->root, o->b);
		return linkat(AT_FDCWD, self, AT_FDCWD, b, AT_SYMLINK_FOLLOW);
	}
}

struct result syscalls_perform(struct side *s, const struct op *o)
{
	struct result res = {0};

	if (o->user &&
	    (setgroups(o->user == MEMBER, &(gid_t){USER}) || setegid(o->user) || seteuid(o->user)))
		abort();
	if (o->call >= BASIC_CALLS) {
		res.ret = call_extended(s, o);
		res.err = res.ret < 0 ? errno : 0;
	} else if (syscalls_on_fd(o->call)) {
		call_fd(s, o, &res);
	} else {
		call_path(s, o, &res);
	}
	if (o->user && (seteuid(0) || setegid(0) || setgroups(0, NULL)))
		abort();
	return res;
}
