#define FUSE_USE_VERSION 31

#include "tests/lib/power_loss_disk.h"

#include "engine/base/thread.h"
#include "tests/lib/rand.h"
#include "tests/lib/testfs.h"

#include <errno.h>
#include <fuse.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PAUSE_US = 3000 };

enum order_kind { ORDER_PULL, ORDER_IS_OFF, ORDER_RESTORE, ORDER_IGNORE_SYNCS, ORDER_SLOW };

struct order {
	enum order_kind kind;
	enum env_mem_crash mode;
	uint64_t number; /* k, seed or milliseconds */
};

/* In the process that serves: its disk. */
static struct {
	struct env_mem *m;
	struct env *e;
	atomic_bool ignore_syncs;
	atomic_uint slow_ms;
	struct mutex lock;
	struct rnd rnd;                    /* [lock] */
	char socket[ENV_MEM_NAME_MAX + 1]; /* [lock] the one name that is no plain file */
} disk;

/* --- files ----------------------------------------------------------------------- */

static int answer(enum vs_err err)
{
	return err ? -vs_err_errno(err) : 0;
}

/* The name in env_mem of a path, or NULL when it cannot have one. */
static const char *name_of(const char *path)
{
	const char *slash = strchr(path + 1, '/');

	return strlen(path + 1) > ENV_MEM_NAME_MAX || (slash && strchr(slash + 1, '/')) ? NULL
											: path + 1;
}

static struct env_file *file_of(const struct fuse_file_info *fi)
{
	return (struct env_file *)(uintptr_t)fi->fh;
}

static bool is_socket(const char *name)
{
	bool is;

	mutex_lock(&disk.lock);
	is = *name && strcmp(name, disk.socket) == 0;
	mutex_unlock(&disk.lock);
	return is;
}

static void set_socket(const char *name)
{
	mutex_lock(&disk.lock);
	snprintf(disk.socket, sizeof disk.socket, "%s", name);
	mutex_unlock(&disk.lock);
}

static int open_file(const char *path, int flags, struct fuse_file_info *fi)
{
	const char *name = name_of(path);
	struct env_file *f;
	enum vs_err err;

	if (!name)
		return -ENAMETOOLONG;
	err = disk.e->ops->open(disk.e, name, flags, &f);
	if (!err && fi->flags & O_TRUNC)
		err = disk.e->ops->truncate(f, 0);
	if (!err)
		fi->fh = (uintptr_t)f;
	return answer(err);
}

static int op_open(const char *path, struct fuse_file_info *fi)
{
	return open_file(path, (fi->flags & O_ACCMODE) == O_RDONLY ? ENV_READ : ENV_WRITE, fi);
}

static int op_create(const char *path, mode_t mode, struct fuse_file_info *fi)
{
	(void)mode;
	return open_file(path, ENV_WRITE | ENV_CREATE, fi);
}

static int op_release(const char *path, struct fuse_file_info *fi)
{
	(void)path;
	disk.e->ops->close(file_of(fi));
	return 0;
}

static int op_getattr(const char *path, struct stat *st, struct fuse_file_info *fi)
{
	const char *name = path ? name_of(path) : "";
	struct env_file *f = fi ? file_of(fi) : NULL;
	uint64_t size = 0;
	enum vs_err err;

	if (!name)
		return -ENAMETOOLONG;
	st->st_uid = getuid();
	st->st_gid = getgid();
	st->st_nlink = 1;
	st->st_mode = S_IFDIR | 0700;
	if (!f && !*name)
		return 0;
	if (f) {
		err = disk.e->ops->size(f, &size);
	} else {
		err = disk.e->ops->open(disk.e, name, ENV_READ, &f);
		if (err == VS_ERR_ISDIR)
			return 0;
		if (err)
			return answer(err);
		err = disk.e->ops->size(f, &size);
		disk.e->ops->close(f);
	}
	st->st_mode = (is_socket(name) ? S_IFSOCK : S_IFREG) | 0600;
	st->st_size = (off_t)size;
	return answer(err);
}

static int op_read(const char *path, char *buf, size_t len, off_t off, struct fuse_file_info *fi)
{
	size_t got = 0;
	enum vs_err err = disk.e->ops->pread(file_of(fi), buf, len, (uint64_t)off, &got);

	(void)path;
	return err ? answer(err) : (int)got;
}

static int op_write(const char *path, const char *buf, size_t len, off_t off,
		    struct fuse_file_info *fi)
{
	enum vs_err err = env_pwrite(disk.e, file_of(fi), buf, len, (uint64_t)off);

	(void)path;
	return err ? answer(err) : (int)len;
}

static int op_truncate(const char *path, off_t size, struct fuse_file_info *fi)
{
	struct fuse_file_info own = {.flags = O_RDWR};
	int rc = fi ? 0 : op_open(path, &own);

	if (rc)
		return rc;
	rc = answer(disk.e->ops->truncate(file_of(fi ? fi : &own), (uint64_t)size));
	return fi ? rc : (op_release(path, &own), rc);
}

static int op_fallocate(const char *path, int mode, off_t off, off_t len, struct fuse_file_info *fi)
{
	(void)path;
	if (mode)
		return -EOPNOTSUPP;
	return answer(disk.e->ops->allocate(file_of(fi), (uint64_t)off, (uint64_t)len));
}

static void pause_sometimes(void)
{
	uint64_t us;

	mutex_lock(&disk.lock);
	us = rnd_chance(&disk.rnd, 1, 2) ? 0 : rnd_below(&disk.rnd, PAUSE_US);
	mutex_unlock(&disk.lock);
	if (us)
		usleep((useconds_t)us);
}

/* What is written during the first pause is synced, what during the second is not. */
static int op_fsync(const char *path, int datasync, struct fuse_file_info *fi)
{
	enum vs_err err = VS_OK;

	(void)path;
	(void)datasync;
	pause_sometimes();
	for (uint32_t ms = 0; ms < disk.slow_ms; ms += 10)
		usleep(10000);
	if (!disk.ignore_syncs)
		err = disk.e->ops->sync(file_of(fi));
	pause_sometimes();
	return answer(err);
}

/* --- names ------------------------------------------------------------------------ */

/* An open directory is its name: the path is told only here. */
static int op_opendir(const char *path, struct fuse_file_info *fi)
{
	char *name = strdup(name_of(path));

	fi->fh = (uintptr_t)name;
	return name ? 0 : -ENOMEM;
}

static const char *dir_of(const struct fuse_file_info *fi)
{
	return (const char *)(uintptr_t)fi->fh;
}

static int op_releasedir(const char *path, struct fuse_file_info *fi)
{
	(void)path;
	free((void *)(uintptr_t)fi->fh);
	return 0;
}

static int op_fsyncdir(const char *path, int datasync, struct fuse_file_info *fi)
{
	(void)path;
	(void)datasync;
	return answer(disk.e->ops->dir_sync(disk.e, dir_of(fi)));
}

static int op_mknod(const char *path, mode_t mode, dev_t dev)
{
	struct fuse_file_info fi = {.flags = O_RDWR};
	int rc = S_ISREG(mode) || S_ISSOCK(mode) ? op_create(path, mode, &fi) : -EPERM;

	(void)dev;
	if (rc)
		return rc;
	if (S_ISSOCK(mode))
		set_socket(name_of(path));
	return op_release(path, &fi);
}

static int op_unlink(const char *path)
{
	const char *name = name_of(path);

	if (!name)
		return -ENAMETOOLONG;
	if (is_socket(name))
		set_socket("");
	return answer(disk.e->ops->unlink(disk.e, name));
}

static int op_rename(const char *from, const char *to, unsigned flags)
{
	const char *a = name_of(from), *b = name_of(to);

	if (!a || !b)
		return -ENAMETOOLONG;
	return flags ? -EINVAL : answer(disk.e->ops->rename(disk.e, a, b));
}

static int op_mkdir(const char *path, mode_t mode)
{
	const char *name = name_of(path);

	(void)mode;
	return !name || strchr(name, '/') ? -ENAMETOOLONG
					  : answer(disk.e->ops->mkdir(disk.e, name));
}

struct fill {
	void *buf;
	fuse_fill_dir_t one;
};

static enum vs_err fill_one(void *arg, const char *name)
{
	const struct fill *f = arg;

	return f->one(f->buf, name, NULL, 0, 0) ? VS_ERR_NOMEM : VS_OK;
}

static int op_readdir(const char *path, void *buf, fuse_fill_dir_t one, off_t off,
		      struct fuse_file_info *fi, enum fuse_readdir_flags flags)
{
	struct fill f = {buf, one};

	(void)path;
	(void)off;
	(void)flags;
	one(buf, ".", NULL, 0, 0);
	one(buf, "..", NULL, 0, 0);
	return answer(disk.e->ops->list(disk.e, dir_of(fi), fill_one, &f));
}

static int op_statfs(const char *path, struct statvfs *st)
{
	struct env_space s = {0};
	enum vs_err err = disk.e->ops->space(disk.e, &s);

	(void)path;
	st->f_bsize = st->f_frsize = ENV_MEM_BLOCK;
	st->f_blocks = s.total_bytes / ENV_MEM_BLOCK;
	st->f_bfree = st->f_bavail = s.free_bytes / ENV_MEM_BLOCK;
	st->f_namemax = ENV_MEM_NAME_MAX;
	return answer(err);
}

/* One user has all the files: modes and times tell nothing. */
static int op_chmod(const char *path, mode_t mode, struct fuse_file_info *fi)
{
	(void)path;
	(void)mode;
	(void)fi;
	return 0;
}

static int op_utimens(const char *path, const struct timespec tv[2], struct fuse_file_info *fi)
{
	(void)path;
	(void)tv;
	(void)fi;
	return 0;
}

/* The system must keep nothing that a power loss would have taken. */
static void *op_init(struct fuse_conn_info *conn, struct fuse_config *cfg)
{
	(void)conn;
	cfg->attr_timeout = cfg->entry_timeout = cfg->negative_timeout = 0;
	cfg->direct_io = cfg->hard_remove = cfg->nullpath_ok = 1;
	return NULL;
}

static const struct fuse_operations ops = {
	.init = op_init,
	.open = op_open,
	.create = op_create,
	.release = op_release,
	.getattr = op_getattr,
	.read = op_read,
	.write = op_write,
	.truncate = op_truncate,
	.fallocate = op_fallocate,
	.fsync = op_fsync,
	.opendir = op_opendir,
	.releasedir = op_releasedir,
	.fsyncdir = op_fsyncdir,
	.mknod = op_mknod,
	.unlink = op_unlink,
	.rename = op_rename,
	.mkdir = op_mkdir,
	.readdir = op_readdir,
	.statfs = op_statfs,
	.chmod = op_chmod,
	.utimens = op_utimens,
};

/* --- the process --------------------------------------------------------------------- */

static bool obey(const struct order *o)
{
	switch (o->kind) {
	case ORDER_PULL:
		if (o->number)
			env_mem_fail_at(disk.m, o->number, ENV_MEM_FAIL_POWER);
		else
			env_mem_power_off(disk.m);
		return true;
	case ORDER_IS_OFF:
		return env_mem_is_off(disk.m);
	case ORDER_RESTORE:
		env_mem_crash(disk.m, o->mode, o->number);
		return true;
	case ORDER_SLOW:
		disk.slow_ms = (uint32_t)o->number;
		return true;
	case ORDER_IGNORE_SYNCS:
		disk.ignore_syncs = true;
		return true;
	}
	return false;
}

static void *take_orders(void *arg)
{
	int fd = *(int *)arg;
	struct order o;

	while (read(fd, &o, sizeof o) == (ssize_t)sizeof o) {
		char done = (char)obey(&o);

		if (write(fd, &done, 1) != 1)
			break;
	}
	return NULL;
}

/* Serve dir until it is unmounted. */
static _Noreturn void serve(const char *dir, uint64_t seed, int fd)
{
	char name[] = "plug", dash_o[] = "-o", options[] = "fsname=plug,subtype=veristore-disk";
	char *argv[] = {name, dash_o, options, NULL};
	struct fuse_args args = FUSE_ARGS_INIT(3, argv);
	struct fuse *fuse;
	pthread_t thread;
	int rc;

	disk.m = env_mem_new(seed);
	disk.e = env_mem_env(disk.m);
	disk.rnd = rnd_of(seed);
	mutex_init(&disk.lock);
	fuse = fuse_new(&args, &ops, sizeof ops, NULL);
	if (!fuse || fuse_mount(fuse, dir) || pthread_create(&thread, NULL, take_orders, &fd) ||
	    write(fd, "", 1) != 1)
		_exit(1);
	rc = fuse_loop_mt(fuse, 0);
	fuse_unmount(fuse);
	_exit(rc ? 1 : 0);
}

bool plug_start(struct plug *p, const char *dir, uint64_t seed)
{
	pid_t parent = getpid();
	int pair[2];
	char ready;

	*p = (struct plug){.fd = -1};
	snprintf(p->dir, sizeof p->dir, "%s", dir);
	if ((mkdir(dir, 0755) && errno != EEXIST) ||
	    socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return false;
	p->pid = fork();
	if (p->pid == 0) {
		close(pair[0]);
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent)
			_exit(1);
		serve(dir, seed, pair[1]);
	}
	close(pair[1]);
	p->fd = pair[0];
	if (p->pid > 0 && read(p->fd, &ready, 1) == 1)
		return true;
	plug_end(p);
	return false;
}

/* The process does as told and answers; false also when it is gone. */
static bool tell(struct plug *p, struct order o)
{
	char done = 0;

	return write(p->fd, &o, sizeof o) == (ssize_t)sizeof o && read(p->fd, &done, 1) == 1 &&
	       done;
}

bool plug_pull(struct plug *p, uint32_t k)
{
	return tell(p, (struct order){.kind = ORDER_PULL, .number = k});
}

bool plug_is_off(struct plug *p)
{
	return tell(p, (struct order){.kind = ORDER_IS_OFF});
}

bool plug_restore(struct plug *p, enum env_mem_crash mode, uint64_t seed)
{
	return tell(p, (struct order){.kind = ORDER_RESTORE, .mode = mode, .number = seed});
}

bool plug_ignore_syncs(struct plug *p)
{
	return tell(p, (struct order){.kind = ORDER_IGNORE_SYNCS});
}

bool plug_slow(struct plug *p, uint32_t ms)
{
	return tell(p, (struct order){.kind = ORDER_SLOW, .number = ms});
}

void plug_end(struct plug *p)
{
	char kept[sizeof p->dir + 8], cp[] = "cp", dash_r[] = "-r", um[] = "fusermount3",
				      dash_uz[] = "-uz";
	char *const copy[] = {cp, dash_r, p->dir, kept, NULL};
	char *const unmount[] = {um, dash_uz, p->dir, NULL};

	snprintf(kept, sizeof kept, "%s.kept", p->dir);
	if (p->pid > 0) {
		if (testfs_env("VS_KEEP", 0))
			(void)testfs_run(copy, NULL, 300);
		(void)testfs_run(unmount, NULL, 60);
		kill(p->pid, SIGKILL);
		waitpid(p->pid, NULL, 0);
	}
	if (p->fd >= 0)
		close(p->fd);
	*p = (struct plug){.fd = -1};
}
