/*
 * group_model: what the file system of a group holds and what each operation
 * gives, written for clarity: one small state, copied and compared as bytes.
 *
 * Objects are known by a tag, which is the number of the operation that made them
 * (the simulator gives it as their owner).  The content of a file is the number of
 * the operation that wrote it, which says all its bytes.  Names and directories
 * are few, so that users meet.
 *
 * A file that is being made belongs to a session until its first commit, and may go with it.
 */
#ifndef VS_TESTS_GROUP_MODEL_H
#define VS_TESTS_GROUP_MODEL_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	GM_NAMES = 6, /* in one directory */
	GM_OBJECTS = 60,
	GM_ENTRIES = 60,
	GM_ROOT = 1, /* tag */
	GM_FIRST_TAG = 2,
	GM_CONTENT_MAX = 200 << 10, /* bytes */
};
/* Of a content: its writer failed on the way and closed; there may be any part from the start. */
#define GM_PART (UINT32_C(1) << 31)

enum gm_type { GM_NONE, GM_DIR, GM_FILE, GM_SYMLINK };

/* Sorted by tag, unused ones last and zero. */
struct gm_object {
	uint32_t tag, content, xattr; /* 0: empty, none */
	uint16_t mode;
	uint8_t type;
	uint8_t session; /* that is making it, 0: none */
};
/* Sorted by directory and name, likewise. */
struct gm_entry {
	uint32_t dir, name, object;
};
struct gm {
	struct gm_object object[GM_OBJECTS];
	struct gm_entry entry[GM_ENTRIES];
};

enum gm_kind {
	GM_MAKE,     /* tag as name in dir: type, mode; at once */
	GM_CREATE,   /* the same for a file that is being made until GM_COMMIT */
	GM_COMMIT,   /* tag has content value, and is no longer being made */
	GM_REPLACE,  /* the same for a file that is there */
	GM_UNLINK,   /* name in dir */
	GM_RMDIR,    /* likewise */
	GM_RENAME,   /* name in dir to to_name in to_dir; value: enum vfs_rename_flags */
	GM_LINK,     /* tag gets name in dir */
	GM_CHMOD,    /* tag gets mode */
	GM_SETXATTR, /* tag gets value */
	GM_LOOKUP,   /* name in dir is `seen` */
	GM_NAME,     /* name in dir is tag, or with tag 0 nothing */
	GM_LOOK,     /* tag is `seen` */
	GM_READ,     /* tag has content value */
	GM_GETXATTR, /* tag has value */
	GM_LIST,     /* dir has `list` */
	GM_DISCARD,  /* tag, which is still being made, is gone */
	GM_SETTLE,   /* tag, which is still being made, is opened for writing and so stays */
	GM_TREE,     /* everything is `tree` */
	GM_KINDS
};

#define GM_ANY_SIZE UINT32_MAX

struct gm_seen {
	uint32_t tag, links, size;
	uint16_t mode;
	uint8_t type;
};

/* An operation and, when known, what came of it. */
struct gm_op {
	enum gm_kind kind;
	uint8_t session;
	uint8_t type;
	uint16_t mode;
	uint32_t dir, name, to_dir, to_name, tag, value;
	bool known; /* else it may have happened, or may yet */
	enum vs_err err;
	struct gm_seen seen;
	uint32_t list[GM_NAMES]; /* tags by name, 0: none */
	const struct gm *tree;
};

void gm_init(struct gm *s); /* a root directory */
/*
 * Have op happen.  False when it cannot have given what it gave in this state; an op
 * whose outcome is not known must have an effect.  s is undefined then.
 */
bool gm_step(struct gm *s, const struct gm_op *op);
bool gm_only_reads(const struct gm_op *op);
/* How many more objects or names there may be. */
uint32_t gm_room(const struct gm *s);

/* To build a state by hand; there is room. */
void gm_add_object(struct gm *s, const struct gm_object *o);
void gm_add_entry(struct gm *s, uint32_t dir, uint32_t name, uint32_t object);
const struct gm_object *gm_object(const struct gm *s, uint32_t tag); /* NULL: none */

/* Bytes of the content that operation number `content` wrote; buf: GM_CONTENT_MAX. */
uint32_t gm_size(uint32_t content);
void gm_fill(uint32_t content, uint8_t *buf);
/* The content that these bytes are, 0 when there are none; false: no operation wrote them. */
bool gm_which(const uint8_t *buf, size_t len, uint32_t *content);

/* Whether have, which was read from the file system, is what want says. */
bool gm_is(const struct gm *want, const struct gm *have);

/* One line about op. */
void gm_print(const struct gm_op *op, char *to, size_t cap);
/* The first difference, for a report. */
void gm_difference(const struct gm *want, const struct gm *have, char *to, size_t cap);

#endif
