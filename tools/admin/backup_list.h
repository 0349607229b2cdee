/*
 * backup_list: what is in a backup, as a listing of its files.
 *
 * One line a name: mode, owner, size, time, path; "DAMAGED" before the path of a
 * file of which something was left out.  The whole backup is read and verified.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BACKUP_LIST_H
#define VS_TOOLS_BACKUP_LIST_H

#include "tools/admin/backup_source.h"

#include <stdio.h>

/* source is chosen.  With --json: one object a line, and no heading.  Prints its errors. */
enum admin_exit backup_list(struct backup_source *source, FILE *out);

#endif
