/*
 * emptying: orders the appends of a single node with an open(O_TRUNC).
 *
 * There the kernel places appends, at its own size.  It sets that to 0 twice, both times after the
 * daemon has emptied the file, and only the second time under the inode's lock (fuse_open,
 * fuse_do_setattr).  No request marks those moments, but the offsets of appends show them:
 *
 *   - One behind the present end, up to a former one, would leave a hole.  It goes to the end.
 *     fs/fuse/inode_lock.h prevents most of these.
 *   - One at 0 shows that the appends since the open came before the truncation, as on ext4.
 *
 * A reply that gave the kernel the size of those again could misplace the next appends.  So the
 * kernel is made to ignore replies, until the opener closes and the sizes are compared.
 *
 * The offsets show nothing with O_DIRECT, with which the parts of a write come in any order.
 *
 * Thread rule: the caller's lock.
 */
#ifndef VS_FS_EMPTYING_H
#define VS_FS_EMPTYING_H

#include <stdbool.h>
#include <stdint.h>

/* All zero: no such open. */
struct emptying {
	const void *handle; /* of the last one, while it may not have returned */
	uint32_t thread;    /* that makes it; 0: unknown */
	uint64_t old_end;   /* a larger size that the kernel may still have, or 0 */
	uint64_t appended;  /* the bytes that may have come before the second time */
	/* The last append, if it was misplaced: its offset for the kernel, and in the file. */
	uint64_t moved_from, moved_to;
};

enum emptying_order {
	EMPTYING_UNRELATED,
	EMPTYING_MISPLACED, /* the append belongs at moved_to */
	EMPTYING_FIRST,     /* it replaces what the file has */
};

/* The file had that size. */
void emptying_begin(struct emptying *e, const void *handle, uint32_t thread, uint64_t size);
/* A request has come through that handle, or from that thread, so its open has returned. */
void emptying_note_request(struct emptying *e, const void *handle, uint32_t thread);
/* The kernel has placed len bytes at off, and the file has that size. */
enum emptying_order emptying_append(struct emptying *e, uint64_t off, uint64_t len, uint64_t size);

/* Whether the kernel may drop appends that the file keeps, so that a reply could raise its size. */
static inline bool emptying_is_crossed(const struct emptying *e)
{
	return e->handle && e->appended;
}

static inline bool emptying_is_pending(const struct emptying *e)
{
	return e->handle || e->appended || e->old_end;
}

#endif
