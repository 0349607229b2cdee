/*
 * path: from a key to a place in the tree.
 *
 * A key is a path below its bucket.  One that ends in '/' stands for a directory.  Symbolic links
 * are never followed, and "." and ".." name nothing, so no key leads out of its bucket.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_PATH_H
#define VS_TOOLS_PATH_H

#include "tools/s3/server/actor.h"
#include "tools/s3/wire/text.h"

#define PATH_KEY_MAX 1024u /* bytes */

struct path {
	struct files_attr
		dir;       /* the last directory on the way that exists; id 0 for an empty path */
	struct bytes rest; /* the names from there on, without a final '/' */
	bool has_parent;   /* rest is one name */
	bool found;        /* and it exists */
	struct files_attr attr; /* if found */
	int64_t moved_ns;       /* the latest of the directories from the top to dir */
};

/* VS_ERR_NAMETOOLONG: the key or one name in it.  VS_ERR_INVAL: an empty name, "." or "..". */
enum vs_err VS_MUST_USE path_check_key(struct bytes key);

static inline bool path_names_dir(struct bytes key)
{
	return key.len && ((const char *)key.p)[key.len - 1] == '/';
}

/* The directory above, with its final '/'; empty at the top. */
struct bytes path_parent(struct bytes key);

/*
 * Follow the names from directory `top` as far as they exist; extra slashes are ignored.
 * VS_ERR_NXIO: top is gone.  VS_ERR_NOTDIR: a name before the last is not a directory; see attr.
 * VS_ERR_ILSEQ: a missing name has U+FFFD, and a listing shows another name that way.
 * VS_ERR_ACCES, _INVAL, _NAMETOOLONG.
 */
enum vs_err VS_MUST_USE path_resolve(struct actor *a, uint64_t top, struct bytes names,
				     struct path *out);
/* Whether the key is too long, but may be how a listing shows a shorter one. */
bool path_is_overgrown(struct bytes key);
/* Whether the key, of any length, stands for one that sorts elsewhere, as above. */
bool path_is_respelt(struct actor *a, uint64_t top, struct bytes key);

#endif
