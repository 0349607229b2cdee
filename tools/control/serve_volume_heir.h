/*
 * serve_volume_heir: gives the tenant of a deleted volume the one that was restored in its place.
 *
 *   volume_inherit  name former -> done
 *
 * former is the volume_tag in the backup.  Its certificates open the new volume, and so do the S3
 * keys that still exist.  done is 0 below VOLUME_HEIR_LEVEL.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_VOLUME_HEIR_H
#define VS_TOOLS_SERVE_VOLUME_HEIR_H

#include "tools/control/admin_commands.h"

enum vs_err serve_volume_inherit(void *arg, struct bytes request,
				 const struct vs_progress *progress, struct writer *w, char *why);

#endif
