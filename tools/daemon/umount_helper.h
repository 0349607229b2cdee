/*
 * umount_helper: has umount(8) call umount.veristore for a mount.
 *
 * Given an absolute path, libmount takes the type from statfs, and looks only for umount.fuse.  A
 * line in its utab prevents that, and names the helper (lookup_umount_fs in context_umount.c).
 *
 * Thread rule: one thread.  Blocks.
 */
#ifndef VS_TOOLS_UMOUNT_HELPER_H
#define VS_TOOLS_UMOUNT_HELPER_H

#include "tools/daemon/mountpoint.h"

/* The mount serves.  False: mount(8) has failed.  Without root or the helper it does nothing. */
bool umount_helper_register(const struct mountpoint *place);

#endif
