/*
 * name: the state of a file's name.
 *
 * The state says what this session still has to do about the name.  What other nodes do to it
 * shows only in the record.  Every mount finds a pending file once its open has returned (P4).  It
 * goes with its session, unless another one has begun to depend on it (record_settle).
 *
 * Thread rule: the inode lock is held.
 */
#ifndef VS_FS_NAME_H
#define VS_FS_NAME_H

#include "fs/record/inode.h"

enum name_state {
	NAME_LINKED,    /* nothing is left to do, whether or not the object still exists */
	NAME_PENDING,   /* created, and a crash removes it until its first commit */
	NAME_APPENDING, /* the same, but opened with O_APPEND: a background commit may end that */
	NAME_TEMPORARY, /* created without a name; it may get one */
	NAME_UNLINKED,  /* without a name; the last release deletes it */
	NAME_KEPT, /* replaced by a rename, or a removed directory: the kernel may use it (V9) */
	NAME_STATES,
};

#define TO(state) (1u << (state))
static const uint8_t name_transitions[NAME_STATES] = {
	[NAME_LINKED] = TO(NAME_PENDING) | TO(NAME_APPENDING) | TO(NAME_TEMPORARY) |
			TO(NAME_UNLINKED) | TO(NAME_KEPT),
	[NAME_PENDING] = TO(NAME_LINKED) | TO(NAME_UNLINKED) | TO(NAME_KEPT),
	[NAME_APPENDING] = TO(NAME_LINKED) | TO(NAME_UNLINKED) | TO(NAME_KEPT),
	/* A link whose outcome was unknown can have given it a name to lose. */
	[NAME_TEMPORARY] = TO(NAME_LINKED) | TO(NAME_UNLINKED) | TO(NAME_KEPT),
	[NAME_UNLINKED] = TO(NAME_LINKED),
	[NAME_KEPT] = TO(NAME_LINKED) | TO(NAME_UNLINKED),
};

/* Make a transition that the table allows.  NAME_KEPT has its own reference to the inode. */
void name_move(struct inode_table *t, struct inode *i, enum name_state to);
/*
 * Keep the attributes of a removed directory until the kernel forgets it, in the handle table if
 * that has room.  Without memory they are dropped.
 */
void name_keep_ghost(struct inode_table *t, struct inode *i, const struct object *attributes);
/* The file was committed, or given up: it is not pending any more. */
void name_settle(struct inode_table *t, struct inode *i);
/* Assert V13. */
void name_check(const struct inode *i);

static inline bool name_is_pending(const struct inode *i)
{
	return i->name == NAME_PENDING || i->name == NAME_APPENDING;
}

static inline bool name_is_unlinked(const struct inode *i)
{
	return i->name == NAME_TEMPORARY || i->name == NAME_UNLINKED || i->name == NAME_KEPT;
}

#endif
