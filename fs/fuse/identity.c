#include "fs/fuse/identity.h"

#include "engine/base/checksum.h"
#include "fs/record/record.h"

/*
 * It is part of a file handle.  After a rollback or a restore, the same id can be another object.
 * The kernel has 32 bits for it, and ends an inode whose generation changes.
 */
static uint32_t generation_of(const struct vfs_attr *a)
{
	const uint64_t times[] = {(uint64_t)a->btime_ns, a->snapshot_ns};

	/* It is shown before it has a record. */
	return a->id == OBJECT_RECOVERED_ROOT ? 1 : checksum_crc32c(times, sizeof times) >> 1 | 1;
}

struct fuse_entry_param fuse_identity_of(const struct fuse_glue *g, const struct vfs_attr *a)
{
	return (struct fuse_entry_param){.ino = fuse_node_of(g, a->id, a->view),
					 .generation = a->id == g->root ? 0 : generation_of(a)};
}
