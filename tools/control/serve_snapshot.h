/*
 * serve_snapshot: the daemon's side of the commands for named snapshots.
 *
 *   snapshot_create    name                      -> name, index, created_ns, kind, changed
 *   snapshot_delete    name                      -> name
 *   snapshot_list                                -> rows: the first four, held_bytes,
 *                                                   exclusive_bytes
 *   snapshot_diff      name [to]                 -> rows: change, path, type
 *   snapshot_restore   name path                 -> name, path, files, restored_bytes, replaced,
 *                                                   replaced_files, [recovered]
 *   snapshot_plan      name path                 -> the same and dry_run; it changes nothing
 *   snapshot_schedule  [hourly] [daily] [weekly] -> hourly, daily, weekly
 *
 * With volume_ before its name, each command is about the snapshots of the field `volume`, which
 * its answer repeats.  Paths start at the volume.  These differ further:
 *
 *   volume_snapshot_create     -> also size_bytes, the volume's limit at that time
 *   volume_snapshot_list       without `volume`, those of all volumes; rows also have size_bytes
 *   volume_snapshot_schedule   [inherit] -> also inherited
 *
 * A list may be limited to one `name`.  With `brief`, it leaves out the space, which is slow to
 * find.
 *
 * A row is a DATA frame that holds a list of fields.  The beginning of a path that is too long for
 * one comes ahead of it, in rows with only the field path_start.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_SNAPSHOT_H
#define VS_TOOLS_SERVE_SNAPSHOT_H

#include "engine/snapshot/snapshot_space.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/volume_record.h"
#include "tools/control/admin_commands.h"

enum vs_err serve_snapshot_create(void *arg, struct bytes request,
				  const struct vs_progress *progress, struct writer *w, char *why);
enum vs_err serve_snapshot_delete(void *arg, struct bytes request,
				  const struct vs_progress *progress, struct writer *w, char *why);
enum vs_err serve_snapshot_restore(void *arg, struct bytes request,
				   const struct vs_progress *progress, struct writer *w, char *why);
enum vs_err serve_snapshot_plan(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why);
enum vs_err serve_snapshot_schedule(void *arg, struct bytes request,
				    const struct vs_progress *progress, struct writer *w,
				    char *why);
enum vs_err serve_snapshot_list(void *arg, struct bytes request, struct admin_stream *s,
				struct writer *w, char *why);
enum vs_err serve_snapshot_diff(void *arg, struct bytes request, struct admin_stream *s,
				struct writer *w, char *why);

/* snapshot_find, with a message in why if there is no such snapshot.  v NULL: the store's. */
enum vs_err VS_MUST_USE serve_snapshot_find(const struct admin_commands *c, const struct volume *v,
					    struct bytes name, struct snapshot_record *out,
					    char *why);
/* Begin the stream of a list, and measure the space; *out is NULL if the request says `brief`. */
enum vs_err VS_MUST_USE serve_snapshot_measure(const struct admin_commands *c, struct bytes request,
					       struct admin_stream *s, struct snapshot_space **out);
/* Progress that keeps the client of a stream waiting, and ends the work if it is gone. */
struct vs_progress serve_keep_alive(struct admin_stream *s);

struct restore_result;
/* Put the reason for an error of vfs_restore into why, and return it. */
enum vs_err VS_MUST_USE serve_explain_restore(char *why, enum vs_err err, struct bytes path,
					      const struct restore_result *r);

/* A path from the root, which may be given with the mount point in front. */
struct bytes serve_below_root(const struct admin_commands *c, struct bytes path);

#endif
