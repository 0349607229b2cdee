/*
 * versions_int: what versions_find.c, versions_list.c and versions.c share.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_VERSIONS_INT_H
#define VS_TOOLS_VERSIONS_INT_H

#include "engine/object/object_versions.h"
#include "tools/s3/server/versions.h"

#define VERSIONS_NAME_MAX 17u /* of a file, with the NUL */
#define VERSIONS_NOTE_LEN 27u
#define VERSIONS_DEPTH_MAX (PATH_KEY_MAX / VERSIONS_SEGMENT + 1)
#define VERSIONS_NEWEST UINT64_MAX /* above every number */

/* The way to the directory of a key. */
struct key_way {
	char path[PATH_KEY_MAX + 2 * VERSIONS_DEPTH_MAX + VERSIONS_NAME_MAX]; /* ends in '/' */
	size_t len, found_len; /* of the path, and of its directories that exist */
	uint32_t depth;        /* how many do */
	uint64_t parent[VERSIONS_DEPTH_MAX];
	struct files_attr dir; /* the last of them, or that of the bucket's versions */
};

static inline bool versions_has_dir(const struct key_way *w)
{
	return w->found_len == w->len;
}

/* The name of that directory of the way, counted from 0. */
static inline struct bytes versions_way_name(const struct key_way *w, uint32_t level)
{
	const char *name = w->path + level * (VERSIONS_SEGMENT + 2);

	return bytes_of(name, strcspn(name, "/"));
}

/* --- versions_find.c --- */

struct bytes versions_name(const struct version_note *n, char buf[VERSIONS_NAME_MAX]);
struct bytes versions_encode(const struct version_note *n, uint8_t buf[VERSIONS_NOTE_LEN]);
bool versions_parse_id(const char *id, struct version_note *out);
enum vs_err VS_MUST_USE versions_check_key(struct bytes key);
/* Take the first name off a key, and code it. */
struct bytes versions_next_name(struct bytes *key, uint8_t buf[VERSIONS_SEGMENT + 1]);

/* It needs the permission to search the bucket. */
enum vs_err VS_MUST_USE versions_locate(const struct objects *o, struct bytes key,
					struct key_way *out);
/* The next three return VS_ERR_NOENT if there is no such version. */
enum vs_err VS_MUST_USE versions_describe(struct actor *a, const struct files_attr *file,
					  struct version *out);
enum vs_err VS_MUST_USE versions_newest(struct actor *a, uint64_t dir, uint64_t below,
					struct version *out);
enum vs_err VS_MUST_USE versions_find_in(struct actor *a, uint64_t dir, const char *id,
					 struct version *out);

/* These are in objects_as_versions. */
enum vs_err VS_MUST_USE versions_find(const struct objects *o, struct bytes key, const char *id,
				      struct version *out);
enum vs_err VS_MUST_USE versions_open(const struct objects *o, struct bytes key, const char *id,
				      enum objects_use use, struct source *out);
enum vs_err VS_MUST_USE versions_list(const struct objects *o, const struct listing_query *q,
				      bool *more);

#endif
