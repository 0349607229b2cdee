/*
 * sibling: keeps the views of a file that show its current version coherent with each other.
 *
 * A view that was pinned, or an alias, can follow the file beside the one that lookups return.
 * The kernel takes them for different files, and a mapping asks for nothing but missing pages.  So:
 *
 *   - While one view has pages that a mapping can store to, its siblings have none.
 *   - A change through one view drops the pages of its siblings, and gives them its size.
 *
 * The waits are bounded, because a request in a sibling may be waiting for a page of this view.
 * If one runs out, a write-back that would undo a change is refused (V12).
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim, and release it meanwhile.
 */
#ifndef VS_FS_SIBLING_H
#define VS_FS_SIBLING_H

#include "fs/record/types.h"

struct inode;

/* h is about to read: get what mappings have stored in its siblings. */
void sibling_collect_stores(struct fs *fs, const struct vfs_handle *h);
/* The same for a READ that fills pages, followed by mapping_fill, whose result it returns. */
bool sibling_fill(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off, uint64_t len);
/* The data or the size has changed through this view. */
void sibling_changed(struct fs *fs, struct inode *i, uint32_t view);

#endif
