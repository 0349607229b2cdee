#include "engine/tree/tree_leaves.h"

#include "engine/tree/tree_int.h"

enum vs_err tree_sum_leaves(struct tree *t, const struct tree_pin *pin, struct bytes *from,
			    struct bytes end, uint64_t *sum, struct tree_ref *miss)
{
	struct tree_ref ref = pin->root.ref;
	struct bytes bound = end; /* where the subtree of ref ends */

	vs_assert(pin->gen && bytes_cmp(*from, end) < 0);
	for (uint32_t level = pin->root.height; level-- > 1;) {
		const uint32_t frame = tree_lookup(t, ref);
		const uint8_t *page;
		uint32_t slot;

		if (frame == TCACHE_NONE) {
			*miss = ref;
			return VS_ERR_MISS;
		}
		page = tree_page(t, frame);
		if (tpage_level(page) != level) /* E13 */
			return VS_ERR_CORRUPT_PAGE;
		tcache_mark(&t->cache, frame);
		slot = tpage_child_slot(page, *from);
		while (level == 1 && slot + 1 < tpage_count(page) &&
		       bytes_cmp(tpage_key(page, slot + 1), end) < 0)
			*sum += tpage_child(page, slot++).sum;
		if (slot + 1 < tpage_count(page))
			bound = tpage_key(page, slot + 1);
		ref = tpage_child(page, slot);
	}
	*sum += ref.sum;
	*from = bound;
	return VS_OK;
}
