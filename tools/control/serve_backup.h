/*
 * serve_backup: the daemon's side of `veristore-admin backup`.
 *
 *   backup  base_cluster base_index [again] [snapshot] [indexed] [base_indexed, DATA*]
 *           -> DATA* (a snapshot, snapshot.h), index, lost, damaged*, unnamed
 *   backup  asks_key
 *           -> [tier_key_id, tier_key_file], if the tier is encrypted
 *
 * base_index 0: everything; else only what is new since the snapshot as of that
 * index, and the chunks whose keys are in again.
 * indexed asks for a backup with an index (ranges.h).  With base_indexed, the client
 * first sends the index of the base, and the ranges that have not changed are left out.
 * lost counts the chunks that were damaged and left out, damaged names
 * their files, unnamed how many more files there are.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_BACKUP_H
#define VS_TOOLS_SERVE_BACKUP_H

#include "tools/control/admin_server.h"

#define SERVE_BACKUP_OTHER_HISTORY                                                               \
	"does not belong to the history of this store: it lacks data that the store had at its " \
	"index; make a backup without --since"

enum vs_err serve_backup(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			 char *why);

#endif
