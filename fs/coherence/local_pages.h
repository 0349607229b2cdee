/*
 * local_pages: the page cache of a single node, which has no views.
 *
 * Its kernel keeps the pages when a size changes.  The last one ends in zeros, so no reply may give
 * a larger size while that page can lack a direct write (written.h).
 *
 * Thread rule: thread-safe, but for local_pages_resume.
 */
#ifndef VS_FS_LOCAL_PAGES_H
#define VS_FS_LOCAL_PAGES_H

#include "fs/record/inode.h"

/* A single node has resumed h, and does not know which READs and drops came before. */
void local_pages_resume(struct vfs_handle *h, bool has_crashed);
/* *a is about to be sent.  may_wait: pages may be dropped meanwhile.  Takes the claim. */
void local_pages_attr(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait);

#endif
