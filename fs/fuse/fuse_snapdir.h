/*
 * fuse_snapdir: routes the requests for /.snapshots to fs/snapshot/snapdir.h.
 *
 * Thread rule: as fuse_ops.h.
 */
#ifndef VS_FS_FUSE_SNAPDIR_H
#define VS_FS_FUSE_SNAPDIR_H

#include "fs/fuse/fuse_ops.h"

/* The table for the session: it passes every other request on to fuse_ops. */
struct fuse_lowlevel_ops fuse_snapdir_ops(void);

#endif
