/*
 * serve_backup: the daemon's side of `veristore-admin backup`.
 *
 *   backup  base_cluster base_index [again] [snapshot]
 *           -> DATA* (a snapshot, snapshot.h), index, lost, damaged*, unnamed
 *
 * base_index 0: everything; else only what is new since the snapshot as of that
 * index, and the chunks whose keys are in again.
 * lost counts the chunks that were damaged and left out, damaged names
 * their files, unnamed how many more files there are.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_BACKUP_H
#define VS_TOOLS_SERVE_BACKUP_H

#include "tools/server/admin_server.h"

enum vs_err serve_backup(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			 char *why);

#endif
