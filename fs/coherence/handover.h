/*
 * handover: changing a file whose replacement another node has saved but still writes (aside.h).
 *
 * A log that was opened with O_TRUNC stays in that state for as long as it is open, and its commit
 * would undo any other change.  So the other node is asked to commit now.  Its later writes are
 * updates in place, which merge.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_HANDOVER_H
#define VS_FS_HANDOVER_H

#include "fs/coherence/question.h"

/*
 * If another session has saved a version of file id, have it do QUESTION_SAVE or QUESTION_COMMIT,
 * and wait until this node sees that.  The record shows whether it did.  A claim may be held.
 */
void handover_request(struct fs *fs, uint64_t id, enum question_kind what);

/* Answer one of its questions; does not block.  True: the file has work waiting or under way. */
bool handover_answer(struct fs *fs, const struct question *q);
/* For the committer: the oldest request, which stays until handover_done.  False: there is none. */
bool handover_next(struct fs *fs, struct question *out);
void handover_done(struct fs *fs);

#endif
