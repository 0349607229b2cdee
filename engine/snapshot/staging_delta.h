/*
 * staging_delta: copies into a staging directory only what differs between a snapshot and the live
 * tree, with the marks that staging.h describes.
 *
 * A live file is kept if its attributes and extents are those of the snapshot's file, whatever its
 * id.  If only the access time differs, that is set at once.  A file with several names is kept
 * only if the tree has all of them, and they are the same on both sides.  A public S3 object is
 * never kept, because a restore makes it private.  Nothing is kept below a directory that admits
 * other users than the snapshot's, because what programs add to it meanwhile would be exposed.
 *
 * The directories at the top are always copied, so that the restore dates all that is below them.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_STAGING_DELTA_H
#define VS_ENGINE_STAGING_DELTA_H

#include "engine/snapshot/staging.h"

struct staging_delta {
	uint64_t from;     /* a directory of the snapshot */
	uint64_t live;     /* the one that it is compared with; 0: all is copied */
	struct bytes only; /* as in struct snapshot_walk */
	uint64_t *in_use;  /* live files that are not kept; they get sorted */
	size_t in_use_count;
	bool only_counts; /* nothing is written, and staging_begin is not needed */
	void (*time_changed)(void *arg, uint64_t id); /* of a live file or directory */
	void *arg;
	uint64_t kept; /* out: the live names that the copy does not replace */
};

/* Fill g->copies.  g->files and g->bytes also count what is kept.  The errors of staging.h. */
enum vs_err VS_MUST_USE staging_copy_delta(struct staging *g, struct staging_delta *d);
/* VS_ERR_CHANGED: a mark in the finished copy for the directory `live` is outdated. */
enum vs_err VS_MUST_USE staging_check_delta(struct staging *g, uint64_t live);

#endif
