/*
 * object_saved: the saved versions of open files (object_recover.h) in snapshots and backups.
 *
 * After a crash, such a version goes to /.recovered, and the name keeps the committed one (P2). But
 * a snapshot or backup shows what a reader sees, or it would lack the files that services keep open
 * for days.  So there the saved version counts as committed.
 *
 * Its content may have extents behind its size, which the writer has stored since.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_SAVED_H
#define VS_ENGINE_OBJECT_SAVED_H

#include "engine/object/object.h"

/* Change record o of file id to its saved version, if any.  VS_ERR_NOENT: it is pending without
 * one. */
enum vs_err VS_MUST_USE object_show_saved(struct keyspace *ks, uint64_t id, struct object *o);
/*
 * Commit every saved version, in a copy of a store that no mount uses.  What they replace goes to
 * /.recovered.  Call it before object_sweep_sessions.
 */
enum vs_err VS_MUST_USE object_commit_saved(struct keyspace *ks);

#endif
