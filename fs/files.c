/* files: the functions of fs/api/files.h that only translate, or that reach the mounts. */
#include "fs/api/files.h"

#include "engine/base/clock.h"
#include "engine/base/timeouts.h"
#include "fs/coherence/mapping.h"
#include "fs/draft/metadata.h"
#include "fs/fs.h"
#include "fs/ops/vfs.h"
#include "fs/ops/writeback.h"
#include "fs/record/delegation.h"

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

enum vs_err files_catch_up(struct fs *fs)
{
	const enum vs_err err = vfs_fresh(fs);

	if (!err)
		delegation_catch_up(fs);
	return err;
}

/* --- reading --- */

bool files_name_is_taken(struct fs *fs, uint64_t dir, struct bytes name)
{
	return !vfs_lookup(fs, dir, name, &(struct vfs_attr){0});
}

/* --- permissions --- */

enum vs_err files_former_access(struct fs *fs, uint64_t id, struct files_attr *out)
{
	struct vfs_attr a;
	const enum vs_err err = former_access_load(fs->keys, id, &a);

	if (!err)
		*out = (struct files_attr){.mode = a.mode, .uid = a.uid, .gid = a.gid};
	return err;
}

/* --- the writers on mounts; the log names them all, so no other mount is asked --- */

bool files_has_writers(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);
	const bool is_own = i && (inode_draft(i) || i->mappable);

	inode_put(&fs->table, i);
	return is_own || capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHT_MAP);
}

/* A commit without a leader would cost the writer its draft, so this waits through a failover. */
static enum vs_err VS_MUST_USE flush_own(struct fs *fs, uint64_t id)
{
	const uint64_t end_ms = fs_now_ms(fs) + TIMEOUT_FAILOVER_MS;
	struct fs_wait w = {.id = id};
	struct inode *i;
	enum vs_err err = inode_take(&fs->table, id, &i);

	if (err)
		return err;
	while ((err = writeback_flush(fs, i)) == VS_ERR_TIMEOUT && fs_now_ms(fs) < end_ms)
		(void)wait_sleep(fs, &w, i, TIMEOUT_FAILOVER_MS);
	(void)wait_end(fs, &w);
	inode_give(&fs->table, i);
	return err;
}

/* After most errors, reads go on (P7). */
enum vs_err files_collect_writes(struct fs *fs, uint64_t id)
{
	const uint32_t rights = RIGHT_WRITE | RIGHT_APPEND | RIGHT_MAP;

	if (files_has_writers(fs, id) &&
	    (flush_own(fs, id) == VS_ERR_TIMEOUT ||
	     capability_recall(fs, id, rights, RECALL_FLUSH) == VS_ERR_BUSY))
		return VS_ERR_TIMEOUT;
	return VS_OK;
}

bool files_prepare_removal(struct fs *fs, uint64_t id)
{
	mapping_drop_file(fs, id, true); /* its stores here become a draft */
	/* Another mount may only have read it. */
	(void)!capability_recall(fs, id, RIGHT_MAP, RECALL_YIELD);
	(void)!capability_recall(fs, id, RIGHTS_OF_OWNERS, RECALL_IDLE);
	return capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHT_MAP);
}

void files_prepare_condition(struct fs *fs, uint64_t id)
{
	/* A single node keeps the pages at an open, so a mapping shows only once they are dropped.
	 */
	if (!fs->is_shared)
		mapping_drop_file(fs, id, true);
	(void)!capability_recall(fs, id, RIGHTS_OF_OWNERS, RECALL_IDLE);
}

enum vs_err files_collect_since(struct fs *fs, uint64_t id, uint64_t change)
{
	struct object o;
	const enum vs_err err = files_collect_writes(fs, id);

	if (err)
		return err;
	return record_get(fs, id, NULL, &o) || o.change != change ? VS_ERR_CHANGED : VS_OK;
}

/* --- content --- */

enum vs_err files_open(struct fs *fs, struct vfs_call *c, uint64_t id, struct vfs_handle **out)
{
	return vfs_open(fs, c, id, VFS_OPEN_NOATIME | VFS_OPEN_COMMITTED, out);
}

enum vs_err files_open_temporary(struct fs *fs, struct vfs_call *c, uint64_t dir, uint32_t mode,
				 struct vfs_handle **out)
{
	return vfs_tmpfile(fs, c, dir, mode, VFS_OPEN_WRITE | VFS_OPEN_NOATIME, out,
			   &(struct vfs_attr){0});
}

/* --- changing names and attributes --- */

enum vs_err files_set_mtime(struct fs *fs, struct vfs_call *c, uint64_t id, int64_t mtime_ns)
{
	const struct vfs_setattr touch = {.set = VFS_SET_MTIME, .mtime_ns = mtime_ns};

	return vfs_setattr(fs, c, id, &touch, &(struct vfs_attr){0});
}
