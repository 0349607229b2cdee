/*
 * restore_room: whether a volume has room for the copy that a restore would make.
 *
 * It leaves out a few bytes for each file, so it never refuses a copy that fits.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_FS_RESTORE_ROOM_H
#define VS_FS_RESTORE_ROOM_H

#include "engine/snapshot/staging.h"
#include "engine/store/volume_record.h"

struct restore_room;

/* For a copy from g->view into g->volume.  NULL: no memory. */
struct restore_room *restore_room_new(const struct staging *g);
/* Count one name of a file. */
enum vs_err VS_MUST_USE restore_room_add(struct restore_room *r, const struct snapshot_file *file,
					 struct bytes name);
/* VS_ERR_DQUOT: what was counted does not fit beside what the volume has. */
enum vs_err VS_MUST_USE restore_room_check(struct restore_room *r);
/* r may be NULL. */
void restore_room_free(struct restore_room *r);

#endif
