/*
 * restore_path: puts one file or directory of a backup into a mounted file system.
 *
 * The copy is written to a private directory (restore_files.h), and then renamed.  So it goes
 * through the mount like any program's files, and an error or interruption before that changes
 * nothing.  A directory that exists stays, because it may be a volume or be mounted in a container;
 * the private directory is then inside it.  Files in a VeriStore mount are replaced by its daemon
 * (serve_replace.h), so that a program which has one open gets an error when it writes.
 *
 * No symbolic link in the file system is followed, because its users could redirect the restore.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_RESTORE_PATH_H
#define VS_TOOLS_RESTORE_PATH_H

#include "tools/admin/backup_source.h"

struct restore_path_options {
	const char *path; /* from the root of the file system, or with the mount point in front */
	const char *to;   /* the name of the copy; NULL: path in the mount of the client's store */
	bool force;       /* replace what has that name */
};

/* source is open, and not chosen yet.  Prints the result or the error. */
enum admin_exit restore_path(struct admin_client *c, struct backup_source *source,
			     const struct restore_path_options *o);

#endif
