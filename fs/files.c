/* files: translates between fs/api/files.h and the parts of the file system. */
#include "fs/api/files.h"

#include "engine/base/clock.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/rollcall.h"
#include "fs/coherence/writers.h"
#include "fs/draft/former_access.h"
#include "fs/draft/metadata.h"
#include "fs/fs.h"
#include "fs/ops/whole.h"
#include "fs/record/date.h"
#include "fs/record/delegation.h"
#include "fs/record/quota.h"
#include "fs/record/space.h"

static struct vfs_call call_of(const struct files_user *user)
{
	return (struct vfs_call){.uid = user->uid,
				 .gid = user->gid,
				 .umask = user->umask,
				 .in_group = user->in_group,
				 .has_given_up = user->has_given_up,
				 .caller = user->caller};
}

static struct vfs_attr permissions_of(const struct files_attr *a)
{
	return (struct vfs_attr){
		.id = a->id, .mode = a->mode, .uid = a->uid, .gid = a->gid, .flags = a->flags};
}

static enum vs_err VS_MUST_USE give_attr(enum vs_err err, const struct vfs_attr *a,
					 struct files_attr *out)
{
	if (!err)
		*out = vfs_files_attr(a);
	return err;
}

bool files_commit_keeps_encoding(struct bytes encoding)
{
	return metadata_encoding_has_magic(encoding);
}

bool files_enter(struct fs *fs)
{
	return fs_enter(fs);
}

void files_leave(struct fs *fs)
{
	fs_leave(fs);
}

uint32_t files_begin_serving(struct fs *fs)
{
	return opstats_begin_serving(fs_ops(fs), OPSTATS_S3_REQUEST, clock_mono_ns());
}

void files_end_serving(struct fs *fs, uint32_t slot)
{
	opstats_end_serving(fs_ops(fs), slot);
}

struct replica *files_replica(const struct fs *fs)
{
	return fs_config(fs)->replica;
}

uint64_t files_mono_ns(void)
{
	return clock_mono_ns();
}

bool files_has_leader(struct fs *fs)
{
	return fs_has_leader(fs);
}

enum vs_err files_catch_up(struct fs *fs)
{
	const enum vs_err err = vfs_fresh(fs);

	if (!err)
		delegation_catch_up(fs);
	return err;
}

/* --- reading --- */

enum vs_err files_stat(struct fs *fs, uint64_t id, struct files_attr *out)
{
	struct vfs_attr a;

	return give_attr(vfs_stat_committed(fs, id, &a), &a, out);
}

enum vs_err files_find(struct fs *fs, uint64_t dir, struct bytes name, struct files_attr *out)
{
	struct vfs_attr a;

	return give_attr(vfs_find(fs, dir, name, &a), &a, out);
}

bool files_name_is_taken(struct fs *fs, uint64_t dir, struct bytes name)
{
	return !vfs_lookup(fs, dir, name, &(struct vfs_attr){0});
}

enum vs_err files_next_name(struct fs *fs, uint64_t dir, struct bytes from, struct vfs_name *out)
{
	return vfs_next_name(fs, dir, from, out);
}

enum vs_err files_date_of_name(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id,
			       int64_t *time_ns)
{
	return date_of_link(fs, dir, name, id, time_ns);
}

enum vs_err files_get_xattr(struct fs *fs, uint64_t id, struct bytes name, void *buf, size_t cap,
			    size_t *len)
{
	return vfs_getxattr(fs, id, name, buf, cap, len);
}

enum vs_err files_each_header(struct fs *fs, uint64_t id, vfs_header_fn *each, void *arg)
{
	return vfs_each_header(fs, id, each, arg);
}

/* --- permissions --- */

enum vs_err files_check_access(struct fs *fs, const struct files_user *user,
			       const struct files_attr *a, uint32_t access)
{
	const struct vfs_call c = call_of(user);
	const struct vfs_attr object = permissions_of(a);

	return vfs_access(fs, &c, &object, access);
}

enum vs_err files_check_rename(struct fs *fs, const struct files_user *user,
			       const struct files_attr *dir, const struct files_attr *entry)
{
	const struct vfs_call c = call_of(user);
	const struct vfs_attr parent = permissions_of(dir),
			      named = permissions_of(entry ? entry : dir);

	return vfs_access_name(fs, &c, &parent, entry ? &named : NULL);
}

enum vs_err files_former_access(struct fs *fs, uint64_t id, struct files_attr *out)
{
	struct vfs_attr a;

	return give_attr(former_access_load(fs->keys, id, &a), &a, out);
}

enum vs_err files_restrict_audience(struct fs *fs, const struct files_attr *a, uint32_t access,
				    struct audience *audience)
{
	const struct vfs_attr object = permissions_of(a);

	return vfs_restrict_audience(fs, &object, access, audience);
}

void files_intersect_audience(struct audience *audience, struct bytes other)
{
	audience_intersect(audience, other);
}

/* --- the writers on mounts --- */

bool files_has_writers(struct fs *fs, uint64_t id)
{
	return writers_exist(fs, id);
}

enum vs_err files_collect_writes(struct fs *fs, uint64_t id)
{
	return writers_collect(fs, id);
}

enum vs_err files_collect_since(struct fs *fs, uint64_t id, uint64_t change)
{
	struct object_raw raw;
	struct object o;
	const enum vs_err err = writers_collect(fs, id);

	if (err)
		return err;
	return record_get(fs, id, &raw, &o) || o.change != change ? VS_ERR_CHANGED : VS_OK;
}

void files_prepare_condition(struct fs *fs, uint64_t id)
{
	writers_prepare(fs, id);
}

bool files_prepare_removal(struct fs *fs, uint64_t id)
{
	return writers_prepare_removal(fs, id);
}

/* --- content --- */

enum vs_err files_open(struct fs *fs, const struct files_user *user, uint64_t id,
		       struct vfs_handle **out)
{
	struct vfs_call c = call_of(user);

	return vfs_open(fs, &c, id, VFS_OPEN_NOATIME | VFS_OPEN_COMMITTED, out);
}

enum vs_err files_open_temporary(struct fs *fs, const struct files_user *user, uint64_t dir,
				 uint32_t mode, struct vfs_handle **out)
{
	struct vfs_call c = call_of(user);

	return vfs_tmpfile(fs, &c, dir, mode, VFS_OPEN_WRITE | VFS_OPEN_NOATIME, out,
			   &(struct vfs_attr){0});
}

void files_close(struct fs *fs, struct vfs_handle *h)
{
	vfs_release(fs, h);
}

enum vs_err files_read(struct fs *fs, struct vfs_handle *h, uint64_t off, void *buf, size_t len,
		       size_t *got)
{
	return vfs_read(fs, h, off, buf, len, got);
}

enum vs_err files_await_space(struct fs *fs, size_t len)
{
	return space_check(fs, len);
}

enum vs_err files_check_quota(struct fs *fs, uint64_t dir, uint64_t old, uint64_t len)
{
	return quota_check_replacement(fs, dir, old, len);
}

enum vs_err files_write(struct fs *fs, const struct files_user *user, struct vfs_handle *h,
			uint64_t off, struct bytes data)
{
	struct vfs_call c = call_of(user);

	return vfs_write(fs, &c, h, off, data.p, data.len, false);
}

enum vs_err files_share(struct fs *fs, const struct files_user *user, struct vfs_handle *from,
			uint64_t off, uint64_t len, struct vfs_handle *to, uint64_t to_off,
			uint64_t *done)
{
	struct vfs_call c = call_of(user);
	const enum vs_err err =
		off % OBJECT_BLOCK == to_off % OBJECT_BLOCK
			? VS_ERR_NOTSUP
			: vfs_splice(fs, &c, vfs_handle_id(from), off, len, to, done);

	return err == VS_ERR_NOTSUP ? vfs_copy(fs, &c, from, off, to, to_off, len, done) : err;
}

enum vs_err files_set_xattr(struct fs *fs, const struct files_user *user, struct vfs_handle *h,
			    struct bytes name, struct bytes value)
{
	struct vfs_call c = call_of(user);

	return vfs_setxattr(fs, &c, vfs_handle_id(h), name, value, 0);
}

/* --- changing names and attributes --- */

enum vs_err files_place(struct fs *fs, const struct files_user *user, struct vfs_placement *p)
{
	struct vfs_call c = call_of(user);

	return vfs_place(fs, &c, p);
}

enum vs_err files_remove(struct fs *fs, const struct files_user *user, uint64_t dir,
			 struct bytes name, bool is_dir, struct vfs_condition condition,
			 uint64_t *removed)
{
	struct vfs_call c = call_of(user);

	return vfs_remove_if(fs, &c, dir, name, is_dir, condition, removed);
}

enum vs_err files_remove_many(struct fs *fs, const struct files_user *user,
			      struct vfs_removal *const *names, uint32_t count)
{
	struct vfs_call c = call_of(user);

	return vfs_remove_many(fs, &c, names, count);
}

enum vs_err files_change_xattr_at(struct fs *fs, const struct files_user *user, uint64_t id,
				  struct bytes top, struct bytes below, struct vfs_xattr x)
{
	struct vfs_call c = call_of(user);

	return vfs_change_xattr_at(fs, &c, id, top, below, x);
}

enum vs_err files_change_mode_at(struct fs *fs, const struct files_user *user, uint64_t id,
				 struct bytes top, struct bytes below,
				 struct vfs_mode_change change)
{
	struct vfs_call c = call_of(user);

	return vfs_change_mode_at(fs, &c, id, top, below, change);
}

enum vs_err files_make_hidden_root(struct fs *fs, const struct files_user *user, uint64_t id)
{
	struct vfs_call c = call_of(user);

	return vfs_make_hidden_root(fs, &c, id);
}

enum vs_err files_set_mtime(struct fs *fs, const struct files_user *user, uint64_t id,
			    int64_t mtime_ns)
{
	const struct vfs_setattr touch = {.set = VFS_SET_MTIME, .mtime_ns = mtime_ns};
	struct vfs_call c = call_of(user);

	return vfs_setattr(fs, &c, id, &touch, &(struct vfs_attr){0});
}

enum vs_err files_remove_xattr(struct fs *fs, const struct files_user *user, uint64_t id,
			       struct bytes name)
{
	struct vfs_call c = call_of(user);

	return vfs_removexattr(fs, &c, id, name);
}

bool files_may_be_held(struct fs *fs, uint64_t id)
{
	return rollcall_may_hold(fs, id);
}

void files_tell_mount(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id)
{
	vfs_changed(fs, dir, name, id);
}

void files_let_go(struct fs *fs, uint64_t id)
{
	vfs_let_go(fs, id);
}
