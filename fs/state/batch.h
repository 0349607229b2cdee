/*
 * batch: several transactions, folded into one.
 *
 * It has the last value of each key that they change, so readers can lay it over the store.  Of
 * their conditions it keeps those about the state before the first.  So it takes effect exactly if
 * they all would, one after another.
 *
 * Changes of fields stay such while nothing depends on the whole record.  So a batch that only adds
 * names to a directory does not conflict with other names.
 *
 * Thread rule: one owner.
 */
#ifndef VS_FS_BATCH_H
#define VS_FS_BATCH_H

#include "engine/store/txn.h"

struct batch;

struct batch *batch_new(void); /* for free(); NULL: out of memory */
void batch_reset(struct batch *b);

/*
 * In the next two, `seen` has a put for each key that t has a condition on or changes a field of,
 * with its value before t.  t's conditions hold.  Only extents may refer to t's own data.
 */
bool batch_has_room(const struct batch *b, const struct txn *t, const struct txn *seen,
		    uint32_t changes_max);
/* t's data begins at data_off of the batch's, which is a multiple of CHECKSUM_BLOCK. */
void batch_add(struct batch *b, const struct txn *t, const struct txn *seen, uint32_t data_off);

/* Add its items to t, whose data is set.  All chunks but the last are filled up to whole blocks. */
void batch_build(const struct batch *b, struct txn *t);

/*
 * The first change of a key from `from` on, as a TXN_PUT, TXN_PUT_SELF or TXN_DEL.  It is valid
 * until the batch changes.  False: there is none.
 */
bool batch_first(const struct batch *b, struct bytes from, struct txn_item *out);

/* A record on whose former value the batch depends.  Both values may be changed in place. */
struct batch_record {
	uint64_t id;
	uint8_t *former, *value; /* value is NULL unless the batch puts it */
	size_t former_len, value_len;
	bool is_removed;
};
/* *position is 0 at first.  False: there is no further one. */
bool batch_next_record(struct batch *b, uint32_t *position, struct batch_record *out);

#endif
