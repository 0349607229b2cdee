#include "fs/fuse/fuse_snapdir.h"

#include "fs/snapshot/snapdir.h"

#include <errno.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define CACHE_S 60.0 /* the files of a snapshot never change, on any node */

static struct bytes text(const char *s)
{
	return bytes_of(s, strlen(s));
}

static bool is_reserved(fuse_req_t req, fuse_ino_t dir, const char *name)
{
	return snapdir_owns(dir) || snapdir_is_named(fuse_fs_of(req), dir, text(name));
}

static struct fuse_entry_param entry_of(const struct vfs_attr *a)
{
	struct fuse_entry_param e = {.ino = a->id, .generation = 1};

	if (snapdir_owns(a->id) && !a->volatile_)
		e.attr_timeout = e.entry_timeout = CACHE_S;
	fuse_stat_of(a, &e.attr);
	return e;
}

static void lookup(fuse_req_t req, fuse_ino_t dir, const char *name)
{
	struct fuse_entry_param e;
	struct vfs_attr a;
	enum vs_err err = snapdir_owns(dir) ? snapdir_lookup(fuse_fs_of(req), dir, text(name), &a)
					    : snapdir_getattr(fuse_fs_of(req), SNAPDIR_INO, &a);

	if (err) {
		fuse_reply_vs(req, err);
		return;
	}
	e = entry_of(&a);
	fuse_reply_entry(req, &e);
}

static void getattr(fuse_req_t req, fuse_ino_t ino)
{
	struct fuse_entry_param e;
	struct vfs_attr a;
	enum vs_err err = snapdir_getattr(fuse_fs_of(req), ino, &a);

	if (err) {
		fuse_reply_vs(req, err);
	} else if (fuse_ops_request()->statx) {
		fuse_reply_statx_of(req, &a);
	} else {
		e = entry_of(&a);
		fuse_reply_attr(req, &e.attr, e.attr_timeout);
	}
}

static void read_link(fuse_req_t req, fuse_ino_t ino)
{
	char target[OBJECT_TARGET_MAX + 1];
	enum vs_err err = snapdir_readlink(fuse_fs_of(req), ino, target);

	if (err)
		fuse_reply_vs(req, err);
	else
		fuse_reply_readlink(req, target);
}

static void open_read_only(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct vfs_attr a;
	enum vs_err err = (fi->flags & O_ACCMODE) != O_RDONLY || (fi->flags & O_TRUNC)
				  ? VS_ERR_ROFS
				  : snapdir_getattr(fuse_fs_of(req), ino, &a);

	fi->keep_cache = fi->noflush = true;
	if (err)
		fuse_reply_vs(req, err);
	else
		fuse_reply_open(req, fi);
}

static void reply_bytes(fuse_req_t req, enum vs_err err, const void *buf, size_t len)
{
	if (err)
		fuse_reply_vs(req, err);
	else
		fuse_reply_buf(req, buf, len);
}

static void read_data(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off)
{
	void *own, *buf = fuse_ops_buffer(size, &own);
	size_t got = 0;
	enum vs_err err = buf ? snapdir_read(fuse_fs_of(req), ino, (uint64_t)off, buf, size, &got)
			      : VS_ERR_NOMEM;

	reply_bytes(req, err, buf, got);
	free(own);
}

struct filling {
	fuse_req_t req;
	char *buf;
	size_t size, used;
	bool plus;
};

static bool add_entry(void *arg, const struct vfs_dirent *d)
{
	struct filling *f = arg;
	struct fuse_entry_param e = {.attr = {.st_ino = d->id, .st_mode = S_IFDIR}};
	char name[KEY_NAME_MAX + 1] = "", *at = f->buf + f->used;
	size_t left = f->size - f->used, len;

	memcpy(name, d->name.p, d->name.len);
	if (d->attr)
		e = entry_of(d->attr);
	len = f->plus ? fuse_add_direntry_plus(f->req, at, left, name, &e, (off_t)d->off)
		      : fuse_add_direntry(f->req, at, left, name, &e.attr, (off_t)d->off);
	f->used += len <= left ? len : 0;
	return len <= left;
}

static void list(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, bool plus)
{
	void *own;
	struct filling f = {req, fuse_ops_buffer(size, &own), size, 0, plus};
	enum vs_err err =
		f.buf ? snapdir_readdir(fuse_fs_of(req), ino, (uint64_t)off, add_entry, &f)
		      : VS_ERR_NOMEM;

	reply_bytes(req, err, f.buf, f.used);
	free(own);
}

static void seek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence)
{
	uint64_t at;
	enum vs_err err =
		snapdir_seek(fuse_fs_of(req), ino, (uint64_t)off, whence == SEEK_HOLE, &at);

	if (err)
		fuse_reply_vs(req, err);
	else
		fuse_reply_lseek(req, (off_t)at);
}

/* One value, or without a name the list of names. */
static void read_xattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	void *own, *buf = fuse_ops_buffer(size, &own);
	enum vs_err err = VS_ERR_NOMEM;
	size_t len = 0;

	if (buf && name)
		err = snapdir_getxattr(fuse_fs_of(req), ino, text(name), buf, size, &len);
	else if (buf)
		err = snapdir_listxattr(fuse_fs_of(req), ino, fuse_req_ctx(req)->uid == 0, buf,
					size, &len);
	if (!err && !size)
		fuse_reply_xattr(req, len);
	else
		reply_bytes(req, err, buf, len);
	free(own);
}

/* The flags of chattr(1) have no effect here and read as unset. */
static void control(fuse_req_t req, unsigned cmd, size_t out_len)
{
	static const struct fsxattr none;

	if (cmd == FS_IOC_GETFLAGS || cmd == FS_IOC_FSGETXATTR)
		fuse_reply_ioctl(req, 0, &none, out_len < sizeof none ? out_len : sizeof none);
	else
		fuse_reply_err(req,
			       cmd == FS_IOC_SETFLAGS || cmd == FS_IOC_FSSETXATTR ? EROFS : ENOTTY);
}

static void route_lookup(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	if (is_reserved(req, ino, name))
		lookup(req, ino, name);
	else
		fuse_ops.lookup(req, ino, name);
}

static void route_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		getattr(req, ino);
	else
		fuse_ops.getattr(req, ino, fi);
}

static void route_readlink(fuse_req_t req, fuse_ino_t ino)
{
	if (snapdir_owns(ino))
		read_link(req, ino);
	else
		fuse_ops.readlink(req, ino);
}

static void route_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		open_read_only(req, ino, fi);
	else
		fuse_ops.open(req, ino, fi);
}

static void route_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		open_read_only(req, ino, fi);
	else
		fuse_ops.opendir(req, ino, fi);
}

static void route_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		read_data(req, ino, size, off);
	else
		fuse_ops.read(req, ino, size, off, fi);
}

static void route_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			  struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		list(req, ino, size, off, false);
	else
		fuse_ops.readdir(req, ino, size, off, fi);
}

static void route_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			      struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		list(req, ino, size, off, true);
	else
		fuse_ops.readdirplus(req, ino, size, off, fi);
}

static void route_lseek(fuse_req_t req, fuse_ino_t ino, off_t off, int whence,
			struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		seek(req, ino, off, whence);
	else
		fuse_ops.lseek(req, ino, off, whence, fi);
}

static void route_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	if (snapdir_owns(ino))
		read_xattr(req, ino, name, size);
	else
		fuse_ops.getxattr(req, ino, name, size);
}

static void route_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	if (snapdir_owns(ino))
		read_xattr(req, ino, NULL, size);
	else
		fuse_ops.listxattr(req, ino, size);
}

static void route_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, 0);
	else
		fuse_ops.flush(req, ino, fi);
}

static void route_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, 0);
	else
		fuse_ops.release(req, ino, fi);
}

static void route_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, 0);
	else
		fuse_ops.releasedir(req, ino, fi);
}

static void route_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, 0);
	else
		fuse_ops.fsync(req, ino, datasync, fi);
}

/* Files here have no writers, so a read lock never conflicts. */
static void route_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
			struct flock *lock)
{
	if (snapdir_owns(ino))
		fuse_reply_lock(req, &(struct flock){.l_type = F_UNLCK});
	else
		fuse_ops.getlk(req, ino, fi, lock);
}

static void route_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi,
			struct flock *lock, int sleep)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, 0);
	else
		fuse_ops.setlk(req, ino, fi, lock, sleep);
}

static void route_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, op & LOCK_EX ? EROFS : 0);
	else
		fuse_ops.flock(req, ino, fi, op);
}

static void route_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned cmd, void *arg,
			struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_len,
			size_t out_len)
{
	if (snapdir_owns(ino))
		control(req, cmd, out_len);
	else
		fuse_ops.ioctl(req, ino, cmd, arg, fi, flags, in, in_len, out_len);
}

/* On EXDEV the kernel copies the data itself. */
static void route_copy_file_range(fuse_req_t req, fuse_ino_t ino, off_t off,
				  struct fuse_file_info *fi, fuse_ino_t to, off_t to_off,
				  struct fuse_file_info *to_fi, size_t len, int flags)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EXDEV);
	else
		fuse_ops.copy_file_range(req, ino, off, fi, to, to_off, to_fi, len, flags);
}

static void route_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int to_set,
			  struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.setattr(req, ino, st, to_set, fi);
}

static void route_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
			   size_t size, int flags)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.setxattr(req, ino, name, value, size, flags);
}

static void route_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.removexattr(req, ino, name);
}

static void route_create(fuse_req_t req, fuse_ino_t ino, const char *name, mode_t mode,
			 struct fuse_file_info *fi)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.create(req, ino, name, mode, fi);
}

static void route_mknod(fuse_req_t req, fuse_ino_t ino, const char *name, mode_t mode, dev_t rdev)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.mknod(req, ino, name, mode, rdev);
}

static void route_mkdir(fuse_req_t req, fuse_ino_t ino, const char *name, mode_t mode)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.mkdir(req, ino, name, mode);
}

static void route_symlink(fuse_req_t req, const char *target, fuse_ino_t ino, const char *name)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.symlink(req, target, ino, name);
}

static void route_unlink(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	if (snapdir_owns(ino))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.unlink(req, ino, name);
}

static void route_rmdir(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	if (is_reserved(req, ino, name))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.rmdir(req, ino, name);
}

static void route_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t dir, const char *name)
{
	if (snapdir_owns(ino | dir))
		fuse_reply_err(req, snapdir_owns(dir) ? EROFS : EXDEV);
	else
		fuse_ops.link(req, ino, dir, name);
}

static void route_rename(fuse_req_t req, fuse_ino_t ino, const char *name, fuse_ino_t dir,
			 const char *new_name, unsigned flags)
{
	if (is_reserved(req, ino, name) || is_reserved(req, dir, new_name))
		fuse_reply_err(req, EROFS);
	else
		fuse_ops.rename(req, ino, name, dir, new_name, flags);
}

struct fuse_lowlevel_ops fuse_snapdir_ops(void)
{
	struct fuse_lowlevel_ops ops = fuse_ops;

	ops.lookup = route_lookup;
	ops.getattr = route_getattr;
	ops.readlink = route_readlink;
	ops.open = route_open;
	ops.opendir = route_opendir;
	ops.read = route_read;
	ops.readdir = route_readdir;
	ops.readdirplus = route_readdirplus;
	ops.lseek = route_lseek;
	ops.getxattr = route_getxattr;
	ops.listxattr = route_listxattr;
	ops.flush = route_flush;
	ops.release = route_release;
	ops.releasedir = route_releasedir;
	ops.fsync = route_fsync;
	ops.getlk = route_getlk;
	ops.setlk = route_setlk;
	ops.flock = route_flock;
	ops.ioctl = route_ioctl;
	ops.copy_file_range = route_copy_file_range;
	ops.setattr = route_setattr;
	ops.setxattr = route_setxattr;
	ops.removexattr = route_removexattr;
	ops.create = route_create;
	ops.mknod = route_mknod;
	ops.mkdir = route_mkdir;
	ops.symlink = route_symlink;
	ops.unlink = route_unlink;
	ops.rmdir = route_rmdir;
	ops.link = route_link;
	ops.rename = route_rename;
	return ops;
}
