/*
 * turns: keep a sequence of calls within what is promised, so that ext4 has the only right answer.
 *
 * Before a call, other mounts give up their turn by fsync or munmap where the differences D1 to D3
 * of tests/torture/README.md require it.  The decisions depend only on what ext4 has answered.
 */
#ifndef VS_TORTURE_TURNS_H
#define VS_TORTURE_TURNS_H

#include "tests/torture/play.h"

/* Make a call, unless its slot is not open or not mapped. */
void turns_call(struct play *p, struct step s);
/* Commit what the crash of a supervised worker would lose: new versions and appends. */
void turns_commit_volatile(struct play *p, int mount);
/* Commit all uncommitted changes of a mount, or those of the file with that name. */
void turns_commit_mount(struct play *p, int mount);
void turns_commit_file(struct play *p, const char *path);
/* Unmap and close all files of a mount.  If it has lost its session, errors are accepted. */
void turns_close_mount(struct play *p, int mount, bool lost);
/* Compare all names and files through one mount. */
void turns_compare_tree(struct play *p, int mount);

#endif
