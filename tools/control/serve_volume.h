/*
 * serve_volume: the daemon's side of veristore-admin volume.
 *
 *   volume_create   name, size_bytes, [max_files], [from]  -> a row, changed
 *   volume_resize   name, [size_bytes], [max_files]        -> a row
 *   volume_delete   name                                   -> name
 *   volume_list                                            -> a stream of rows
 *   capacity                                               -> total_bytes, available_bytes, as df
 *
 * A row is name, state, size_bytes, used_bytes, files, [max_files], created_ns.  A request's
 * max_files of UINT64_MAX means no limit.
 *
 * Errors: VS_ERR_NOENT, no such volume or source; _EXIST, it exists with other arguments; _TXTBSY,
 * it is in use; _BUSY, another command is changing it; _INVAL, a bad name; _RANGE, limits that no
 * volume can have; _DQUOT, limits below its usage or its source's; _NOSPC, the store is full.
 *
 * Thread rule: thread-safe.  arg is a struct admin_commands.
 */
#ifndef VS_TOOLS_SERVE_VOLUME_H
#define VS_TOOLS_SERVE_VOLUME_H

#include "tools/control/admin_commands.h"

#define VOLUME_SIZE_MIN (UINT64_C(1) << 20)
#define VOLUME_SIZE_MAX (UINT64_C(1) << 60)

enum vs_err serve_volume_create(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why);
enum vs_err serve_volume_resize(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why);
enum vs_err serve_volume_delete(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why);
enum vs_err serve_volume_list(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *w, char *why);
enum vs_err serve_capacity(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *w, char *why);

#endif
