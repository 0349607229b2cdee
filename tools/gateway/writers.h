/*
 * writers: requests for a file that a program on a mount is writing.
 *
 * A request removes no bytes that it could not see.  So a read has earlier writes committed, and a
 * change is refused while there are uncommitted ones.  A move is a read and a later delete, so a
 * delete is refused for as long as the writer has the file open.
 *
 * The first write ends a file's digest, so no mount is asked about an object that has one.
 * VS_ERR_BUSY is the refusal.  It follows a short wait, because a close is asynchronous.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_WRITERS_H
#define VS_TOOLS_WRITERS_H

#include "tools/gateway/source.h"

enum writers_read {
	WRITERS_PEEK, /* what is committed will do */
	WRITERS_GET,  /* with the writes in place so far */
	WRITERS_COPY, /* and refused while a new version is unfinished, or a mount is silent */
};

/* source_open, which also waits briefly for the content of a file that was just truncated. */
enum vs_err VS_MUST_USE writers_open(struct actor *a, uint64_t bucket, struct bytes key,
				     enum writers_read how, struct source *out);
/* *unknown: a mount does not answer. */
enum vs_err VS_MUST_USE writers_admit_put(struct actor *a, const struct vfs_attr *file,
					  bool *unknown);
/* VS_ERR_TIMEOUT: a mount does not answer. */
enum vs_err VS_MUST_USE writers_admit_delete(struct actor *a, const struct vfs_attr *file);
/* Keep the removals that are sure to be admitted, with few questions.  Returns their count. */
uint32_t writers_filter(struct actor *a, struct vfs_removal **names, uint32_t count);

#endif
