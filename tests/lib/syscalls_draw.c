/* syscalls_draw: choose the next random call. */
#include "tests/lib/syscalls.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/uio.h>
#include <unistd.h>

static const char *const call_name[CALLS] = {
	"open",       "open new", "close",    "pread",     "pwrite",
	"read",       "write",    "lseek",    "ftruncate", "fallocate",
	"fsync",      "fstat",    "fchmod",   "fchown",    "copy_file_range",
	"map write",  "map read", "dup",      "flock",     "futimens",
	"stat",       "lstat",    "mkdir",    "rmdir",     "unlink",
	"link",       "symlink",  "readlink", "rename",    "mknod",
	"chmod",      "chown",    "lchown",   "truncate",  "access",
	"utimens",    "setxattr", "getxattr", "listxattr", "removexattr",
	"readdir",    "pwritev2", "F_SETFL",  "chattr",    "F_OFD_SETLK",
	"link by fd",
};

static void random_path(struct rnd *r, char *path)
{
	static const char *const parts[] = {"a", "b", "c", "d"};
	size_t at = 0;
	uint64_t depth = rnd_between(r, 1, 3);

	path[0] = '\0';
	for (uint64_t k = 0; k < depth; k++)
		at += (size_t)snprintf(path + at, PATH_CAP - at, "/%s", parts[rnd_below(r, 4)]);
	if (!rnd_chance(r, 1, 25))
		return;
	switch (rnd_below(r, 5)) {
	case 0:
		snprintf(path + at, PATH_CAP - at, "/");
		break;
	case 1:
		snprintf(path + at, PATH_CAP - at, "/..");
		break;
	case 2:
		snprintf(path + at, PATH_CAP - at, "/.");
		break;
	default:
		path[at++] = '/';
		at += (size_t)rnd_between(r, 254, 257);
		memset(path + strlen(path), 'L', at - strlen(path));
		path[at] = '\0';
		break;
	}
}

static int random_open_flags(struct rnd *r)
{
	static const int more[] = {O_CREAT, O_CREAT, O_CREAT,     O_EXCL,     O_TRUNC, O_APPEND,
				   O_SYNC,  O_DSYNC, O_DIRECTORY, O_NOFOLLOW, O_TRUNC};
	int flags = (int)rnd_below(r, 3); /* read, write, both */

	for (size_t k = 0; k < sizeof(more) / sizeof(*more); k++)
		if (rnd_chance(r, 1, 5))
			flags |= more[k];
	/* what a directory and O_CREAT mean together changed with the kernel */
	if (flags & O_CREAT)
		flags &= ~O_DIRECTORY;
	return flags | O_NONBLOCK | O_CLOEXEC;
}

static int random_flags(struct rnd *r, enum call call)
{
	static const int falloc[] = {0, 0, 1, 3, 3, 16, 17, 2, 0x80};
	static const int locks[] = {LOCK_SH, LOCK_EX, LOCK_UN};
	static const mode_t types[] = {S_IFREG, S_IFIFO, S_IFSOCK, 0};

	switch (call) {
	case C_OPEN:
		return random_open_flags(r);
	case C_OPEN_NEW:
		return O_RDWR | O_CREAT | O_NONBLOCK | O_CLOEXEC |
		       (rnd_chance(r, 1, 3) ? O_TRUNC : 0);
	case C_FALLOCATE:
		return falloc[rnd_below(r, 9)];
	case C_FLOCK:
		return locks[rnd_below(r, 3)] | LOCK_NB;
	case C_RENAME:
		return rnd_chance(r, 1, 2) ? 0 : (int)rnd_below(r, 4);
	case C_LINK:
		return rnd_chance(r, 1, 2) ? AT_SYMLINK_FOLLOW : 0;
	case C_MKNOD:
		return (int)types[rnd_below(r, 4)];
	case C_LSEEK:
	case C_UTIMENS:
	case C_FUTIMENS:
	case C_SETXATTR:
		return (int)rnd_below(r, 3);
	case C_ACCESS:
		return (int)rnd_below(r, 8);
	default:
		return 0;
	}
}

void syscalls_draw(struct rnd *r, struct op *o)
{
	static const char *const xattrs[] = {"user.a",    "user.a",     "user.b",
					     "trusted.a", "security.a", "system.no",
					     "nothing",   "user.bb",    ""};

	memset(o, 0, sizeof(*o));
	o->call = (enum call)rnd_below(r, BASIC_CALLS);
	random_path(r, o->a);
	random_path(r, o->b);
	o->xattr = xattrs[rnd_below(r, sizeof(xattrs) / sizeof(*xattrs))];
	o->fd = (int)rnd_below(r, FDS);
	o->fd2 = (int)rnd_below(r, FDS);
	o->flags = random_flags(r, o->call);
	o->mode = (mode_t)(rnd_chance(r, 2, 3) ? 0777 : rnd_below(r, 010000));
	o->off = rnd_chance(r, 1, 60) ? -(int64_t)rnd_below(r, 5000)
				      : (int64_t)rnd_below(r, rnd_chance(r, 1, 2) ? 5000 : OFF_MAX);
	o->len = (size_t)rnd_below(r, rnd_chance(r, 1, 2) ? 300 : DATA_MAX);
	o->n = rnd_next(r);
	o->user = geteuid() == 0 && rnd_chance(r, 1, 3) ? USER : 0;
	o->time = (time_t)(o->n % 4000000000);
}

/* Each bit of `bits` with a probability of one in `odds`. */
static int some_of(struct rnd *r, int bits, uint32_t odds)
{
	int out = 0;

	for (int n = 0; n < 31; n++)
		if ((bits & 1 << n) && rnd_chance(r, 1, odds))
			out |= 1 << n;
	return out;
}

static int all_flags(struct rnd *r, enum call call)
{
	switch (call) {
	case C_OPEN:
		if (rnd_chance(r, 1, 8))
			return O_TMPFILE | O_RDWR | O_CLOEXEC;
		return random_open_flags(r) | some_of(r, O_NOATIME, 8);
	case C_OPEN_NEW:
		return (rnd_chance(r, 1, 4) ? O_WRONLY : O_RDWR) | O_CREAT | O_NONBLOCK |
		       O_CLOEXEC | some_of(r, O_TRUNC | O_APPEND, 4);
	case C_RENAME:
		return some_of(r, RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT, 4);
	case C_PWRITEV2:
		return some_of(r, RWF_DSYNC | RWF_SYNC | RWF_APPEND, 3);
	case C_SETFL:
		return O_NONBLOCK | some_of(r, O_APPEND | O_NOATIME, 2);
	case C_CHATTR:
		return some_of(r, INODE_FLAGS, 4);
	case C_OFD_LOCK:
		return (const int[]){F_RDLCK, F_WRLCK, F_UNLCK}[rnd_below(r, 3)];
	default:
		return random_flags(r, call);
	}
}

/* Cut the path after its first component that is not a directory. */
static void shorten(const struct side *s, char *path)
{
	char full[2 * PATH_CAP];
	struct stat st;

	for (char *end = strchr(path + 1, '/'); end; end = strchr(end + 1, '/')) {
		*end = '\0';
		snprintf(full, sizeof full, "%s%s", s->root, path);
		if (stat(full, &st) || !S_ISDIR(st.st_mode))
			return;
		*end = '/';
	}
}

void syscalls_draw_all(struct rnd *r, const struct side *s, struct op *o)
{
	static const time_t times[] = {0, -1, -86400, INT32_MIN + 1, INT32_MAX, UINT32_MAX};

	syscalls_draw(r, o);
	o->call = (enum call)rnd_below(r, CALLS);
	if (syscalls_on_fd(o->call) && s->fd[o->fd] < 0)
		o->call = rnd_chance(r, 1, 2) ? C_OPEN_NEW : C_OPEN;
	o->flags = all_flags(r, o->call);
	o->time = times[rnd_below(r, sizeof times / sizeof *times)];
	if (o->user)
		o->user = (uid_t)rnd_between(r, USER, STRANGER);
	if (rnd_chance(r, 1, 3))
		o->mode = 0666 | (mode_t)some_of(r, 07111, 2);
	if (rnd_chance(r, 9, 10)) {
		shorten(s, o->a);
		shorten(s, o->b);
	}
}

const char *syscalls_name(enum call call)
{
	return call_name[call];
}

bool syscalls_on_fd(enum call call)
{
	return (call >= C_CLOSE && call < C_STAT) || call >= BASIC_CALLS;
}
