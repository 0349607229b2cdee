/*
 * syscalls: random file system calls that can be made in two directory trees and compared.
 *
 * Thread rule: one thread; a call changes the effective user of the process while it runs.
 */
#ifndef VS_TESTS_SYSCALLS_H
#define VS_TESTS_SYSCALLS_H

#include "tests/lib/rand.h"

#include <linux/fs.h>
#include <sys/stat.h>

enum {
	FDS = 6,
	PATH_CAP = 1024,
	DATA_MAX = 70000,
	OFF_MAX = 200000,
	USER = 1000,   /* owns files; each user's primary group has the same number */
	MEMBER = 1001, /* has USER as a supplementary group */
	STRANGER = 1002,
	PROTECTING_FLAGS = FS_IMMUTABLE_FL | FS_APPEND_FL,
	INODE_FLAGS = PROTECTING_FLAGS | FS_NODUMP_FL | FS_NOATIME_FL,
};

enum call {
	C_OPEN,
	C_OPEN_NEW,
	C_CLOSE,
	C_PREAD,
	C_PWRITE,
	C_READ,
	C_WRITE,
	C_LSEEK,
	C_FTRUNCATE,
	C_FALLOCATE,
	C_FSYNC,
	C_FSTAT,
	C_FCHMOD,
	C_FCHOWN,
	C_COPY,
	C_MAP_WRITE,
	C_MAP_READ,
	C_DUP,
	C_FLOCK,
	C_FUTIMENS,
	C_STAT,
	C_LSTAT,
	C_MKDIR,
	C_RMDIR,
	C_UNLINK,
	C_LINK,
	C_SYMLINK,
	C_READLINK,
	C_RENAME,
	C_MKNOD,
	C_CHMOD,
	C_CHOWN,
	C_LCHOWN,
	C_TRUNCATE,
	C_ACCESS,
	C_UTIMENS,
	C_SETXATTR,
	C_GETXATTR,
	C_LISTXATTR,
	C_REMOVEXATTR,
	C_READDIR,
	BASIC_CALLS,
	C_PWRITEV2 = BASIC_CALLS,
	C_SETFL,
	C_CHATTR,
	C_OFD_LOCK,
	C_FLINK,
	CALLS
};

struct op {
	enum call call;
	char a[PATH_CAP], b[PATH_CAP]; /* below the root of a side */
	const char *xattr;
	int fd, fd2; /* slots */
	int flags;
	mode_t mode;
	int64_t off;
	size_t len;
	uint64_t n;  /* makes the data */
	uid_t user;  /* 0: do not change the user */
	time_t time; /* for utimens */
};

struct result {
	int64_t ret;
	int err;
	uint64_t hash; /* of everything else that came back */
};

struct side {
	char root[PATH_CAP];
	int fd[FDS];
};

/* Draw one of the BASIC_CALLS.  Regression seeds depend on this sequence. */
void syscalls_draw(struct rnd *r, struct op *o);
/* Draw from all calls, flags and users, preferring what can succeed on side s. */
void syscalls_draw_all(struct rnd *r, const struct side *s, struct op *o);
const char *syscalls_name(enum call call);
/* Whether the call acts on the descriptor in slot op.fd rather than on the path op.a. */
bool syscalls_on_fd(enum call call);

struct result syscalls_perform(struct side *s, const struct op *o);
/* What the last read and the last stat of syscalls_perform have returned. */
const uint8_t *syscalls_last_read(void);
const struct stat *syscalls_last_stat(void);
/* The INODE_FLAGS of an open file, or -1. */
int syscalls_get_flags(int fd);
/* Replace the INODE_FLAGS and keep all others, as chattr(1) does. */
int syscalls_set_flags(int fd, int flags);
/* The modification time in seconds if utimens set it, else INT64_MAX. */
int64_t syscalls_explicit_mtime(const struct stat *st);
/* FNV-1a, continued from h. */
uint64_t syscalls_hash(uint64_t h, const void *data, size_t len);

#endif
