/*
 * serve_open_files: the commands' side of reaching the files that are open on any mount.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_OPEN_FILES_H
#define VS_TOOLS_SERVE_OPEN_FILES_H

#include "tools/control/admin_commands.h"

/* The command "sync", which has no fields. */
enum vs_err serve_sync(void *arg, struct bytes request, const struct vs_progress *progress,
		       struct writer *w, char *why);
/* fs_save_mounts, with a message in why. */
enum vs_err VS_MUST_USE serve_save_open_files(struct fs *fs, uint64_t volume, char *why);
/*
 * Wait until this member has all that mounts have queued (fs/record/queue.h).  Nothing is recalled,
 * so monitoring slows no mount down.  A silent holder is passed over.  Errors of a read.
 */
enum vs_err VS_MUST_USE serve_await_queues(struct replica *r);

#endif
