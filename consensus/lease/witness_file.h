/*
 * witness_file: the copies with which a member's reservations outlast its process (witness.h).
 *
 * The file is never synced, and no cell is ever cleared.  So the reader decides what is still
 * valid. A cell is one page, which kill -9 cannot tear (little-endian):
 *
 *   u32 CRC32C of the rest, u16 version (1), u16 length, u32 holder, reservation
 *
 * Thread rule: calls must not overlap.
 */
#ifndef VS_CONSENSUS_WITNESS_FILE_H
#define VS_CONSENSUS_WITNESS_FILE_H

#include "engine/base/bytes.h"
#include "engine/base/env.h"

#define WITNESS_FILE "veristore.reserved"

struct witness_file {
	struct env *env;
	struct env_file *file; /* NULL until there is one */
};

typedef void (*witness_cell_fn)(void *arg, uint32_t cell, uint32_t holder,
				struct bytes reservation);

/* Call `each` for those of the first `cells` that are intact and of a known version. */
void witness_file_open(struct witness_file *f, struct env *env, uint32_t cells,
		       witness_cell_fn each, void *arg);
/* It waits for neither space nor descriptors.  The errors of open and pwritev. */
enum vs_err VS_MUST_USE witness_file_write(struct witness_file *f, uint32_t cell, uint32_t holder,
					   struct bytes reservation);
void witness_file_close(struct witness_file *f);

#endif
