/*
 * output_file: where a command writes what it got: a file that is there as a whole
 * or not at all, a device or pipe, or an inherited descriptor.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_OUTPUT_FILE_H
#define VS_TOOLS_OUTPUT_FILE_H

#include "tools/admin/admin_client.h"

#include <sys/types.h>

struct target {
	const char *name; /* NULL: standard output */
	char part[4096];  /* beside it, until it is whole; "": written to as it is */
	int fd;
	bool keeps_existing; /* set it after target_open: target_close replaces no file */
};

/* name "-" or NULL: standard output.  A new file has mode 0600.  Errors are printed. */
enum admin_exit target_open(struct target *t, const char *name);
/* Whether target_open would write over a file or a disk. */
bool target_would_overwrite(const char *name);
/* Whether a write to fd would go into it. */
bool target_is_file_of(const struct target *t, int fd);
/* Give group and others the access that mode, the umask and the replaced file all allow. */
void target_share(const struct target *t, mode_t mode);
bool target_write(const struct target *t, const void *p, size_t len);
/*
 * The file has it all, durably if asked, or (rc is an error) is as it was
 * before; returns rc, or the error of this.
 */
enum admin_exit target_close(struct target *t, enum admin_exit rc, bool durable);

/* As renameat(2), but it fails with EEXIST if the new name exists. */
int target_rename_new(int from_dir, const char *from, int to_dir, const char *to);

/* "NAME: cannot be WHAT: why errno says"; ADMIN_FAILED. */
enum admin_exit target_cannot(const char *what, const char *name);

#endif
