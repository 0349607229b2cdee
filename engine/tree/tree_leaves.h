/*
 * tree_leaves: recognizing unchanged parts of the tree without reading them.
 *
 * A reference to a page holds its checksum.  So two checkpoints have the same pairs in a range of
 * keys if they refer to the same leaves there, and that shows in the branch pages alone.
 *
 * Thread rule: as in tree.h.
 */
#ifndef VS_ENGINE_TREE_LEAVES_H
#define VS_ENGINE_TREE_LEAVES_H

#include "engine/tree/tree.h"

/*
 * [RD] Add to *sum the checksums of the leaves that cover [*from, end), as far as one branch page
 * lists them, and advance *from behind them.  It is then borrowed until the lock is released, and
 * not below end once all are added.  VS_ERR_MISS, VS_ERR_CORRUPT_PAGE; nothing has changed then.
 */
enum vs_err VS_MUST_USE tree_sum_leaves(struct tree *t, const struct tree_pin *pin,
					struct bytes *from, struct bytes end, uint64_t *sum,
					struct tree_ref *miss);

#endif
