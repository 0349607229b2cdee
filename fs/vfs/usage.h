/*
 * usage: uses of a file that other nodes must respect, kept as locks (object_lock.h).
 *
 * Kernels do not share pages, so a file that is mapped through a writable handle belongs to
 * one node.  A file that a node executes cannot be written, as on one machine.  A use lasts
 * until its handle is released.  On a single node everything here succeeds at once.
 *
 * Thread rule: thread-safe; functions that take an inode need its claim.
 */
#ifndef VS_FS_USAGE_H
#define VS_FS_USAGE_H

#include "fs/vfs/lock.h"

/* VS_ERR_BUSY: another node's use or lock excludes it. */
enum vs_err VS_MUST_USE usage_begin(struct fs *fs, struct vfs_handle *h, enum object_usage usage);
/*
 * A mapped page is written back through h.  VS_ERR_LOST: the mapping was not known, and another
 * node has changed the file, which the page would undo.
 */
enum vs_err VS_MUST_USE usage_write_back(struct fs *fs, struct vfs_handle *h);
/* A handle with this use was released. */
void usage_end(struct fs *fs, struct inode *i, enum object_usage usage);
/* Whether a handle of the inode has this use. */
bool usage_held(const struct inode *i, uint64_t usage);
#define USAGE_ANY (1u << USAGE_MAP | 1u << USAGE_EXECUTE)
/* Fail if another node has one of these uses (a bit for each): VS_ERR_TXTBSY, VS_ERR_BUSY. */
enum vs_err VS_MUST_USE usage_check_write(struct fs *fs, uint64_t id, uint32_t usages);

#endif
