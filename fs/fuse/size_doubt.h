/*
 * size_doubt: the files of a single node whose size a worker's crash may have hidden from the
 * kernel.
 *
 * That happens when a version is lost, or a change fails although it has happened.  The kernel
 * places appends by its own size, and does not ask for it before sendfile or mmap.  A notification
 * cannot change it, and a reply can be overtaken, except that to a chown (own_call.h).
 *
 *   V30  An append is accepted only at the true end of such a file.  An open returns only when the
 *        kernel has its size, if the daemon can reach the inode.
 *
 * Each doubt is a LEDGER_DOUBT entry until then, so it outlasts further crashes.
 *
 * Thread rule: one set for each process; thread-safe after size_doubt_load.  No claim may be held.
 */
#ifndef VS_FS_SIZE_DOUBT_H
#define VS_FS_SIZE_DOUBT_H

#include "fs/fuse/fuse_ops.h"

/* Call when the file system has resumed, before it serves.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE size_doubt_load(struct fs *fs);
bool size_doubt_exists(uint64_t id);
/* Give the kernel the size if possible, and wait.  VS_ERR_LOST: no thread, or no lock in time. */
enum vs_err VS_MUST_USE size_doubt_resolve(fuse_req_t req, uint64_t id);
/* False: refuse it.  The kernel then gets the size, for the next one. */
bool size_doubt_admits_append(fuse_req_t req, const struct vfs_handle *h, uint64_t off);

#endif
