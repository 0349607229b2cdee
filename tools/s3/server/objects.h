/*
 * objects: the objects of one bucket, whichever way it keeps them.
 *
 * A plain bucket keeps them as the files below its directory (objects_tree.c), and each has the one
 * version "null".  A versioned bucket keeps them out of the mounts' sight (versions.h).
 *
 * A version id is untrusted text that has passed is_id, or NULL for the latest version.  Errors are
 * those of change.h, source.h and listing.h, and VS_ERR_LOCKED for a version that a lock protects.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_OBJECTS_H
#define VS_TOOLS_OBJECTS_H

#include "tools/s3/server/change.h"
#include "tools/s3/server/listing.h"

/* A bucket as it was when it was loaded. */
struct objects {
	const struct objects_ops *ops;
	struct actor *actor;
	const char *name;
	struct files_attr dir;
	struct versioning versioning;
};

enum objects_use {
	OBJECTS_METADATA,
	OBJECTS_CONTENT,       /* as source_open_content */
	OBJECTS_WHOLE_CONTENT, /* the same, with `collects` */
};

/* Either an attribute, whose empty value removes it, or else a change of the mode. */
struct annotation {
	const char *xattr;
	struct bytes value;
	struct vfs_mode_change mode;
};

struct objects_ops {
	/* As path_check_key. */
	enum vs_err (*check_key)(struct bytes key);
	bool (*is_id)(const char *id);
	/* It may find a delete marker, and needs no permission to read. */
	enum vs_err (*find)(const struct objects *o, struct bytes key, const char *id,
			    struct version *out);
	/* For a delete marker it returns VS_ERR_NOENT, and sets out->version. */
	enum vs_err (*open)(const struct objects *o, struct bytes key, const char *id,
			    enum objects_use use, struct source *out);
	enum vs_err (*list)(const struct objects *o, const struct listing_query *q, bool *more);
	/* As their namesakes in change.h; call objects_put for `put`. */
	enum vs_err (*check_put)(const struct objects *o, const struct change *c, uint64_t *dir);
	enum vs_err (*put)(const struct objects *o, const struct change *c, struct sink *content,
			   struct version *out);
	/* A note is that of the version that went or of the marker that came, or else zeroed. */
	enum vs_err (*remove)(const struct objects *o, const struct change *c,
			      struct version_note *note);
	enum vs_err (*remove_many)(const struct objects *o, const struct change *changes,
				   uint32_t count, enum vs_err *outcomes,
				   struct version_note *notes);
	/* The caller checks the permissions.  VS_ERR_CHANGED: find the version again. */
	enum vs_err (*annotate)(const struct objects *o, const char *key, const struct version *v,
				struct annotation what);
	/* Remove what keeps a bucket without objects from being removed.  VS_ERR_NOTEMPTY. */
	enum vs_err (*clear)(const struct objects *o);
};

extern const struct objects_ops objects_in_tree, objects_as_versions;

/* The name is borrowed. */
enum vs_err VS_MUST_USE objects_load(struct actor *a, const char *name,
				     const struct files_attr *dir, struct objects *out);
/* If the bucket has become versioned meanwhile, this loads it again and puts a version. */
enum vs_err VS_MUST_USE objects_put(struct objects *o, const struct change *c, struct sink *content,
				    struct version *out);

/* Whether mounts see them, and so may be writing them. */
static inline bool objects_are_files(const struct objects *o)
{
	return o->ops == &objects_in_tree;
}

/* Whether the object is a directory. */
static inline bool objects_is_folder(const struct objects *o, struct bytes key)
{
	return objects_are_files(o) && path_names_dir(key);
}

/* The part of a key whose slashes stand for directories, which have permissions. */
static inline const char *objects_path(const struct objects *o, const char *key)
{
	return objects_are_files(o) ? key : "";
}

#endif
