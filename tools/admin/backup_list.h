/*
 * backup_list: what is in a backup, as a listing of its files.
 *
 * One line a name: mode, owner, size, time, path; "DAMAGED" before the path of a
 * file of which something was left out.  The whole backup is read and verified.
 * Memory: about 100 bytes for each file, and their names.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BACKUP_LIST_H
#define VS_TOOLS_BACKUP_LIST_H

#include "engine/transfer/backup_stream.h"

#include <stdio.h>

/* as_json: one object a line, and no heading.  The errors of the stream; VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE backup_list(const struct backup_stream *backup, bool as_json, FILE *out);

#endif
