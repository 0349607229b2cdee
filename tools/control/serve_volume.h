/*
 * serve_volume: the daemon's side of veristore-admin volume.
 *
 *   volume_create   name, limits, [from], [for_root],
 *                   [uid, gid], [claim]                    -> a row, changed
 *   volume_resize   name, limits, [at_least_usage]         -> a row
 *   volume_delete   name, [break_locks]                    -> name
 *   volume_list     [brief], [claims]                      -> a stream of rows
 *   capacity                                               -> total_bytes, available_bytes, as df
 *
 * The limits are size_bytes, max_files and max_snapshot_bytes; UINT64_MAX means none, and a
 * max_snapshot_bytes of 0 the default.  A row is name, state, size_bytes, used_bytes, files,
 * stored_bytes, max_stored_bytes, [max_snapshot_bytes], [max_files], created_ns.  A list that is
 * not brief adds snapshot_bytes.  With at_least_usage, limits that are too low are raised.
 * With for_root, an empty volume belongs to user and group 0, as a new local file system does.
 * The text `claim` is kept in an attribute of the volume's directory, so backups and clones have it
 * too.  With `claims`, the rows have it.
 *
 * Errors: VS_ERR_NOENT, no such volume or source; _EXIST, it exists with other arguments; _TXTBSY,
 * it is in use; _BUSY, another command is changing it; _INVAL, a bad name; _RANGE, limits that no
 * volume can have; _DQUOT, limits below its usage or its source's; _NOSPC, the store is full.
 *
 * Thread rule: thread-safe.  arg is a struct admin_commands.
 */
#ifndef VS_TOOLS_SERVE_VOLUME_H
#define VS_TOOLS_SERVE_VOLUME_H

#include "engine/store/volume_record.h"
#include "tools/control/admin_commands.h"

#define VOLUME_CLAIM_MAX 2048u /* bytes with the NUL */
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

/* The volume of that name, if it is ready.  `why` explains VS_ERR_INVAL and VS_ERR_NOENT. */
enum vs_err VS_MUST_USE serve_volume_find(const struct admin_commands *c, const char *name,
					  struct volume *out, char *why);

#endif
