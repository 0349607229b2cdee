/*
 * object_check: whether the objects of a store fit together: names, links,
 * directories, extents, references, attributes and the marks of sessions; and,
 * when asked for, making them fit again.
 *
 * What it is: the part of fsck above pages, records and checksums.  It reads
 * everything but file data.  Its memory does not grow with the store.
 *
 * What a repair does: a lost directory record or entry is rebuilt from the keys that remain; a name
 * without an object goes; an object without a name, or a content without an object, gets one in
 * "lost+found"; an object that has lost its ACL becomes private; numbers that can be counted, and
 * references, are counted anew.  Data is never made up: what is lost stays lost, and reading it
 * goes on failing.
 *
 * Thread rule: the caller is alone with the store.
 */
#ifndef VS_ENGINE_OBJECT_CHECK_H
#define VS_ENGINE_OBJECT_CHECK_H

#include "engine/object/object.h"
#include "engine/store/store.h"

struct object_check_config {
	bool repair;
	uint32_t uid, gid; /* of what a repair makes */
	/* One sentence for each thing that is wrong, without an end of line. */
	void (*say)(void *arg, const char *text);
	void *arg;
	const struct vs_progress *progress; /* may be NULL */
};

struct object_check_result {
	uint64_t objects, entries, extents, chunks;
	uint64_t errors; /* found at first */
	uint64_t left;   /* still there at the end */
};

/* VS_ERR_CORRUPT_PAGE, _IO_READ, _NOMEM, _INTR; with `repair` also those of store_propose. */
enum vs_err VS_MUST_USE object_check(struct store *s, const struct object_check_config *config,
				     struct object_check_result *out);

#endif
