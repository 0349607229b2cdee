/*
 * recover: brings up the tree and the log of a new store, or of an existing one.
 *
 * Recovery takes the newest valid superblock, its bitmap and segment table, and then the log behind
 * the checkpoint.  A store of its own replays that log; a member leaves it to the group.  The files
 * are synced before they are read, so no decision rests on bytes that are not on disk (F66).
 *
 * Thread rule: the caller is alone with the store, and holds the lock of its directory.
 */
#ifndef VS_ENGINE_STORE_RECOVER_H
#define VS_ENGINE_STORE_RECOVER_H

#include "engine/store/store_int.h"

#define TREE_FILE "tree"

/* The bytes by which the tree file grows at a time. */
uint64_t recover_tree_step_bytes(struct store *s);
/*
 * Create the empty log, tree and checkpoint files.  The id and sizes of s are set.  old is NULL, or
 * the store whose segments it will take over.
 */
enum vs_err VS_MUST_USE recover_create(struct store *s, struct store *old);
/*
 * Recover the store in the directory.  s->replog is set if the store was a member or is to be one.
 * The errors of store_open.
 */
enum vs_err VS_MUST_USE recover_store(struct store *s, bool member, struct store_report *report);

#endif
