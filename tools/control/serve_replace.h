/*
 * serve_replace: the last step of restore --path --force, which is that of a snapshot restore.
 *
 *   replace   path                       -> is_volume; it only checks, and changes nothing
 *   replace   path copies private_name   -> is_volume, recovered
 *
 * copies and private_name are as in struct restore_copy.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_REPLACE_H
#define VS_TOOLS_SERVE_REPLACE_H

#include "tools/control/admin_commands.h"

enum vs_err serve_replace(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *w, char *why);

#endif
