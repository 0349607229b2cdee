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

#include "engine/base/err.h"

#include <stdatomic.h>
#include <stdio.h>

/* VS_ERR_BAD_SNAPSHOT, _NEWER_FORMAT, _NOENT, _IO_READ, _NOMEM; VS_ERR_INTR: *stop became nonzero.
 */
enum vs_err VS_MUST_USE backup_list(const char *name, const atomic_int *stop, FILE *out);

#endif
