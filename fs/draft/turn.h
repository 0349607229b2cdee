/*
 * turn: fairness between nodes that change the same file.
 *
 * A change is conditional on the record that it was built on.  So a node that is near the leader
 * and changes a file without a pause would make every attempt of a distant node fail.  Each node
 * sees those failures in the log, and begins no commit of that file until the other has succeeded.
 * A commit that has begun never waits, so two nodes do not wait for each other.
 *
 * This is only a hint: it is kept for a bounded number of files, and for a quarter of a second.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_TURN_H
#define VS_FS_TURN_H

#include "fs/record/types.h"

/* Another node has failed to write the record of id, or has written it.  Does not block. */
void turn_note_refusal(struct fs *fs, uint64_t id);
void turn_note_success(struct fs *fs, uint64_t id);
/*
 * Fail on purpose, to get a turn.  A distant client may never get as far as a proposal, because the
 * record changes between two of its reads.
 */
void turn_request(struct fs *fs, uint64_t id);
/* Wait while it is another node's turn.  False: it is not. */
bool turn_await(struct fs *fs, uint64_t id);

#endif
