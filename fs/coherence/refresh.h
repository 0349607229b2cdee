/*
 * refresh: shows a mount's mappings what other mounts have changed in place.
 *
 * The kernel checks a file before a read(2), but never before an access to a mapping, and it does
 * not report mmap.  A lock can protect any file, and so can a mutex in a mapped file, as in LMDB.
 *
 *   V23  Before a lock is granted, or a fault begins a mapping or takes it back from another mount,
 *        each open file that another mount has changed loses its pages and gets its new size.
 *        Another mount that maps such a file commits its write-backs first (handover.h).
 *
 * A pinned view may keep its version (restart.h).  A mapping that shares its file (mapping_yield)
 * takes nothing back, so its faults refresh nothing.
 *
 * Thread rule: thread-safe; no claim is held.
 */
#ifndef VS_FS_REFRESH_H
#define VS_FS_REFRESH_H

#include "fs/coherence/locker.h"

/* Whether there may be such a file.  l is NULL for a fault.  Does not block. */
bool refresh_is_due(struct fs *fs, const struct locker *l);
/*
 * This waits for the READs of their pages, so the thread must serve no other request.
 * faulting: the file of the caller's own READ, or NULL.
 */
void refresh_files(struct fs *fs, const struct locker *l, struct inode *faulting);

#endif
