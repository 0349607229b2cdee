/*
 * salvage: everything that verifies in a damaged store, into a new one.
 *
 * What it is: the last resort of a store of its own (a member of a group takes
 * the group's state instead).  It reads the files directly and needs none of
 * them whole:
 *   1. the tree of the newest checkpoint, or of the one before it when that has
 *      fewer damaged pages; without a valid superblock the newest root that the
 *      tree file holds; without its branches all leaves, if they have the
 *      checkpoint's state hash;
 *   2. the data of every chunk, found by the headers of the log's files;
 *   3. the entries of the log behind the checkpoint, up to the first damage.
 * Names, attributes and extents in damaged leaves are lost; data that is lost
 * stays referred to, so that reading it fails instead of giving zeros.  The
 * result is a sound store whose objects may not fit together: see
 * object_check.h.  So it counts as unfinished until store_build_release.
 *
 * Given the stores of several members of one group, it salvages the one with
 * the latest state, and takes what that has lost from the others.
 *
 * What it is not: a judge.  Nothing is used whose checksum does not match.
 *
 * Thread rule: one thread.
 */
#ifndef VS_ENGINE_SALVAGE_H
#define VS_ENGINE_SALVAGE_H

#include "engine/store/store.h"
#include "engine/store/store_build.h"

#define SALVAGE_OTHERS_MAX 15u

struct salvage_config {
	struct env *from; /* the damaged store; the caller has its lock; not written to */
	struct env *others[SALVAGE_OTHERS_MAX];   /* likewise, more stores of its group; or NULL */
	struct env *to;                           /* an empty directory */
	void (*say)(void *arg, const char *text); /* one sentence for each loss */
	void *arg;
	const struct vs_progress *progress; /* may be NULL */
};

struct salvage_result {
	struct env *base; /* the one of the stores that had the latest state */
	uint64_t index;   /* the state is as of this entry, but for what is lost */
	uint64_t borrowed_pairs, borrowed_chunks; /* from the other stores */
	uint64_t pairs, chunks, bytes;
	uint64_t lost_pages, lost_chunks;
	uint64_t entries; /* of the log, applied behind the checkpoint */
	bool torn_tail;   /* the log ends in a write that is torn, or damaged */
};

/*
 * VS_ERR_CORRUPT_SUPER: no root was found; VS_ERR_EXIST, _NOT_STORE: `to` is no
 * place for a store; VS_ERR_INTR; _NOSPC, _IO_* (of `to`), _NOMEM, _MFILE.
 */
enum vs_err VS_MUST_USE salvage(const struct salvage_config *config, struct salvage_result *out);

#endif
