/*
 * restore_files: writes files of a backup into a private directory, with ordinary system calls.
 *
 * A backup has its data before its names, so it is read twice: the metadata, and then the chunks of
 * the chosen files.  Each file is first created in the private directory under its number.  The
 * tree is put together at the end, from the leaves up, so no path is longer than two names.
 *
 * Memory: 8 bytes for each pair of the backup, and for each chosen file its path and 48 bytes for
 * each extent.  Functions that return an exit status have printed their errors.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_RESTORE_FILES_H
#define VS_TOOLS_RESTORE_FILES_H

#include "tools/admin/backup_view.h"

/* Where the result is, relative to the private directory. */
#define RESTORE_FILES_HOLDER "0"
#define RESTORE_FILES_TOP RESTORE_FILES_HOLDER "/top"

#define RESTORE_FILES_VERSIONED \
	"a versioned bucket; restore the whole backup elsewhere, and copy its objects over S3"

struct restore_files;

struct restore_files_result {
	uint64_t files, bytes;
	uint64_t damaged;   /* files that were left out */
	uint64_t inexact;   /* owners and extended attributes that could not be set */
	uint64_t versioned; /* buckets that were left out */
};

/* Read the metadata.  source outlives *out. */
enum admin_exit restore_files_open(struct backup_source *source, struct restore_files **out);
void restore_files_close(struct restore_files *r); /* may be NULL */
const struct backup_view *restore_files_view(const struct restore_files *r);

/*
 * Write the file with the id `top` into the empty directory dir_fd.  Of a directory, only what lies
 * on the path `below` is written, and everything under the end of that path.  That path must not
 * lead through a versioned bucket.  Call it once.
 */
enum admin_exit restore_files_write(struct restore_files *r, uint64_t top, struct bytes below,
				    int dir_fd, struct restore_files_result *out);
/* Afterwards: give the open directory fd the attributes of the directory with that id. */
enum admin_exit restore_files_set_directory(struct restore_files *r, uint64_t id, int fd);

#endif
