/*
 * fs_model: what the file system should hold, written for clarity: arrays,
 * whole files as byte strings, one small function an operation.
 *
 * It answers two questions.  What does a system call give now?  And what may be
 * there after a crash now?  For the second each file knows the versions that a
 * crash may show:
 *
 *   - kept: the last committed version; a crash shows it, as a whole (P2);
 *   - also: versions written since that may be there instead, because a commit
 *     may or may not have happened; with `mix` block by block, because the file
 *     is updated in place;
 *   - stage: whether the file is there at all: not before its first commit.
 *
 * Versions are shared and never changed, so a copy of the whole model is cheap;
 * the simulator keeps one for each point of the log a crash may go back to.
 *
 * Thread rule: one owner.
 */
#ifndef VS_TESTS_FS_MODEL_H
#define VS_TESTS_FS_MODEL_H

#include "fs/fs.h"

enum {
	FSM_NODES = 40,
	FSM_NAMES = 60,
	FSM_ALSO = 12, /* versions one file may have since its commit */
	FSM_XATTRS = 3,
	FSM_BLOCK = 4096,
};

/* Bytes that never change; counted references. */
struct blob;
struct blob *blob_new(const void *p, size_t len);
struct blob *blob_hold(struct blob *b);
void blob_drop(struct blob *b);
size_t blob_len(const struct blob *b);
const uint8_t *blob_bytes(const struct blob *b);
/* A copy of the first len bytes (zeros behind the end), with [off, off+n) replaced. */
struct blob *blob_edit(const struct blob *b, size_t len, uint64_t off, const void *p, size_t n);
bool blob_same(const struct blob *a, const struct blob *b);

enum fsm_stage {
	FSM_SETTLED, /* a crash keeps it */
	FSM_PENDING, /* made and not committed: a crash takes it back */
	FSM_MAYBE,   /* a commit may or may not have happened */
};

struct fsm_xattr {
	const char *name; /* static */
	struct blob *value;
};

struct fsm_node {
	uint64_t id; /* 0: no node; FSM_UNKNOWN + n: made by a call that never returned */
	uint32_t mode, uid, gid;
	uint32_t nlink;
	int64_t mtime_ns;  /* files; 0: not known */
	struct blob *data; /* a file's bytes now, a symlink's target */
	struct fsm_xattr xattr[FSM_XATTRS];
	/* files */
	enum fsm_stage stage;
	struct blob *kept, *also[FSM_ALSO];
	uint32_t also_count;
	bool mix;
	bool dirty;   /* a commit has something to do */
	bool replace; /* dirty, as a new version beside the old one */
	bool unsure;  /* a commit of it may or may not have happened */
	bool append;  /* made for appending */
	bool known;   /* replaced by a rename: there until it is forgotten */
	uint32_t opens;
	uint64_t step; /* the last step of the history that changed what a crash keeps
			  of it */
};
#define FSM_UNKNOWN (UINT64_C(1) << 62)

struct fsm_name {
	uint64_t dir, id;
	const char *name; /* static; NULL: unused */
};

struct fsm {
	struct fsm_node node[FSM_NODES];
	struct fsm_name name[FSM_NAMES];
};

void fsm_init(struct fsm *m);                          /* a root directory */
void fsm_copy(struct fsm *to, const struct fsm *from); /* to is fresh */
void fsm_fini(struct fsm *m);

struct fsm_node *fsm_node(struct fsm *m, uint64_t id); /* NULL: none */
bool fsm_is_dir(struct fsm *m, uint64_t id);
struct fsm_name *fsm_name(struct fsm *m, uint64_t dir, const char *name);
uint32_t fsm_entries(const struct fsm *m, uint64_t dir);
bool fsm_full(const struct fsm *m);

/* --- operations; each returns what the call has to, and acts when that is VS_OK */

enum vs_err fsm_make(struct fsm *m, uint64_t dir, const char *name, uint64_t id, uint32_t mode,
		     struct blob *target);
enum vs_err fsm_unlink(struct fsm *m, uint64_t dir, const char *name);
enum vs_err fsm_rmdir(struct fsm *m, uint64_t dir, const char *name);
enum vs_err fsm_link(struct fsm *m, uint64_t id, uint64_t dir, const char *name);
enum vs_err fsm_rename(struct fsm *m, uint64_t dir, const char *name, uint64_t to_dir,
		       const char *to_name, uint32_t flags);
enum vs_err fsm_setxattr(struct fsm *m, uint64_t id, const char *name, struct blob *value,
			 uint32_t flags);
enum vs_err fsm_removexattr(struct fsm *m, uint64_t id, const char *name);
/* A handle or the kernel let go of n: without names and users it goes. */
void fsm_let_go(struct fsm *m, struct fsm_node *n);

/* New bytes of a file; takes over data. */
void fsm_write(struct fsm_node *n, struct blob *data, int64_t now_ns);
/* O_TRUNC: the next version begins. */
void fsm_truncate(struct fsm_node *n, int64_t now_ns);
void fsm_commit(struct fsm_node *n);
/* A commit was tried and may or may not have happened. */
void fsm_maybe_commit(struct fsm_node *n);

/* --- comparing; false with a reason */

/* Whether have, read from the file system, is what m says now. */
bool fsm_is_now(struct fsm *m, struct fsm *have, char *why, size_t cap);
/* Whether have is what a crash may leave of m. */
bool fsm_is_crashed(struct fsm *m, struct fsm *have, char *why, size_t cap);
/* Whether the bytes in have are a version a crash may show, of a file. */
bool fsm_may_be(const struct fsm_node *n, const struct blob *have);

#endif
