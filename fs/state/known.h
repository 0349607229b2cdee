/*
 * known: the files and directories that the kernel has looked up and not forgotten, with the names
 * that it may have cached for them.
 *
 * A bind mount or a working directory shows only here, because it needs no handle.  Beyond the
 * limit, or without memory, the objects that were looked up longest ago are left out.  Files and
 * directories each keep half of it, so a scan of many files pushes out no working directory.
 *
 * Thread rule: thread-safe.  A table with a limit of 0 stays empty.
 */
#ifndef VS_FS_KNOWN_H
#define VS_FS_KNOWN_H

#include "engine/base/err.h"
#include "engine/store/keys.h"

struct known;

struct known_name {
	uint64_t dir;
	size_t len;
	char text[KEY_NAME_MAX];
};

enum known_kind {
	KNOWN_NOT,
	KNOWN_FILE,
	KNOWN_VIEWS, /* a file that has had a node id other than its own */
	KNOWN_DIR,
};

/* NULL: no memory. */
struct known *known_new(size_t limit_bytes);
void known_free(struct known *k);
/* Fill an unused table from the last worker's copy in the handle table.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE known_restore(struct known *k);

/* Count a lookup.  The name no longer stands for another object. */
void known_add(struct known *k, uint64_t id, enum known_kind kind, uint64_t dir, struct bytes name);
void known_forget(struct known *k, uint64_t id, uint64_t lookups);
void known_rename(struct known *k, uint64_t dir, struct bytes name, uint64_t new_dir,
		  struct bytes new_name, bool exchange);

enum known_kind known_find(struct known *k, uint64_t id);
/* The latest of its names.  False: it has none. */
bool known_name_of(struct known *k, uint64_t id, struct known_name *out);
/* Remove that name if it still stands for the object, or with id 0 for any. */
void known_drop_name(struct known *k, uint64_t id, uint64_t dir, struct bytes name);
/* List up to `most` files and then as many directories, the latest first.  Returns their number. */
uint32_t known_latest(struct known *k, uint32_t most, uint64_t *ids);

#endif
