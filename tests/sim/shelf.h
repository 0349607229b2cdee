/*
 * shelf: a store on a simulated disk with numbered chunks, whose bytes follow from their
 * numbers; for tests of recovery, checkpoints and cleaning.  A member of a group commits
 * its entries by itself.  What goes wrong unexpectedly ends the test.
 *
 * Thread rule: one thread has a turn at a time (coop.h).
 */
#ifndef VS_TESTS_SHELF_H
#define VS_TESTS_SHELF_H

#include "engine/store/chunk/chunk_read.h"
#include "engine/store/manage/open.h"
#include "engine/store/read/read.h"
#include "engine/store/replog_int.h"
#include "engine/store/space/cleaner.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/state.h"
#include "tests/lib/env_mem.h"

#define SHELF_CHUNK (64u << 10) /* three fill a segment */
#define SHELF_MAX 8192u

struct shelf {
	struct env_mem *disk;
	struct store_config config; /* may be changed while it is closed */
	struct store_report report;
	struct store *s; /* NULL: closed */
	uint32_t count;
	struct {
		uint64_t index; /* 0: dropped */
		uint32_t len;
	} chunk[SHELF_MAX];
};

/* With an empty disk, closed; the same, open. */
struct shelf *shelf_blank(bool member);
struct shelf *shelf_new(bool member);
/* A closed one with a copy of the disk. */
struct shelf *shelf_clone(const struct shelf *from);
void shelf_free(struct shelf *f);

enum vs_err VS_MUST_USE shelf_open(struct shelf *f);
void shelf_close(struct shelf *f);
/* The power goes; it is closed then. */
void shelf_crash(struct shelf *f);

/* Durably.  Drop: of each `of` chunks from first on all but the first `keep`. */
void shelf_put(struct shelf *f, uint32_t count, uint32_t len);
void shelf_drop(struct shelf *f, uint32_t first, uint32_t keep, uint32_t of);
/* Put len zeros under a key. */
enum vs_err VS_MUST_USE shelf_set(struct shelf *f, const struct key *k, uint32_t len);

/* Where a chunk stands, and the name of a segment's file (static). */
struct log_place shelf_place(struct shelf *f, uint32_t number);
const char *shelf_file(struct shelf *f, uint64_t segment);
/* For store_set_fetch. */
enum vs_err VS_MUST_USE shelf_fetch(void *f, uint64_t index, uint32_t data_off, void *buf,
				    uint32_t len);

/* Every chunk reads back; opens it if need be. */
void shelf_check(struct shelf *f);

/*
 * Run act on copies of a closed shelf, while the 1st, 2nd, ... call of the disk fails (of
 * these kinds, enum env_mem_io), then the 1st, 2nd, ... allocation.  Without a fault it must
 * succeed; after any, and a power loss, shelf_check must.
 */
void shelf_sweep(const struct shelf *f, int calls, enum vs_err (*act)(struct shelf *f));
#define SHELF_ALL (ENV_MEM_CHANGES | ENV_MEM_READ | ENV_MEM_LOOK)

#endif
