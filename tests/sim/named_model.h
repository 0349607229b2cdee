/*
 * named_model: a small tree and its named snapshots as plain arrays, and random operations that
 * change both the model and a file system.
 *
 * Every operation is atomic.  So after one that failed, the file system must equal the model
 * either before or after it.
 *
 * Thread rule: one owner.
 */
#ifndef VS_TESTS_NAMED_MODEL_H
#define VS_TESTS_NAMED_MODEL_H

#include "fs/fs.h"
#include "tests/lib/rand.h"

enum { NM_DIRS = 2, NM_FILES = 3, NM_BLOCKS = 80, NM_SNAPSHOTS = 4 };

/* Only bytes, so that two models compare with memcmp.  What does not exist is all zero. */
struct nm_file {
	uint8_t exists, blocks;
	uint8_t xattr;            /* the byte that fills its attribute; 0: none */
	uint8_t block[NM_BLOCKS]; /* the byte that fills each block */
};

struct nm_dir {
	uint8_t exists;
	struct nm_file file[NM_FILES];
};

struct nm_tree {
	uint8_t exists;
	struct nm_dir dir[NM_DIRS];
};

struct named_model {
	struct nm_tree live, snapshot[NM_SNAPSHOTS];
};

/* Run one operation and wait until it is durable.  m changes as if it succeeded. */
enum vs_err VS_MUST_USE nm_operate(struct named_model *m, struct fs *fs, struct rnd *rnd);
/* Read the live tree and all snapshots.  Asserts that they contain nothing impossible. */
enum vs_err VS_MUST_USE nm_load(struct named_model *m, struct fs *fs);
/* Delete all snapshots and files.  VS_ERR_BUSY while the store still holds anything of them. */
enum vs_err VS_MUST_USE nm_delete_all(struct fs *fs);

#endif
