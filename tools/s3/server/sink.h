/*
 * sink: the content of a new object while it arrives.
 *
 * Up to one chunk waits in memory, and goes with the transaction that names it.  More is written
 * to a file without a name, which a crash removes.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_SINK_H
#define VS_TOOLS_SINK_H

#include "tools/s3/server/source.h"

struct sink {
	struct actor *actor;
	uint64_t dir;            /* where the temporary file is made */
	struct vfs_handle *file; /* NULL: there is none yet */
	uint64_t size;           /* with what is in the buffer */
	uint64_t synced_size;
	uint32_t denied; /* the permissions of classes that cannot read something that was copied */
	struct audience audience; /* who can read all that was copied */
	uint8_t *buf;
	size_t len, cap;
};

void sink_init(struct sink *s, struct actor *a, uint64_t dir);
/* Drop what was not placed.  s may be zeroed, or finished already. */
void sink_fini(struct sink *s);

/* Append.  VS_ERR_NOSPC. */
enum vs_err VS_MUST_USE sink_write(struct sink *s, struct bytes data);
/* Append a range of an object, sharing its chunks unless it is pinned.  Errors of source_share. */
enum vs_err VS_MUST_USE sink_copy(struct sink *s, struct source *from, uint64_t off, uint64_t len);
/* Give the file an attribute that is too long for vfs_place. */
enum vs_err VS_MUST_USE sink_set_xattr(struct sink *s, const char *name, struct bytes value);

/* Set p->file or p->data, which are valid until s changes.  As with cp, p->mode is narrowed. */
enum vs_err VS_MUST_USE sink_content(struct sink *s, struct vfs_placement *p);

#endif
