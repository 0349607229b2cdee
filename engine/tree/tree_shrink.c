/* Making the tree file shorter; the steps are described in tree.h. */
#include "engine/tree/tree_int.h"

void tree_set_limit(struct tree *t, uint64_t pages)
{
	t->space.limit = pages;
	/* A bitmap page gets a new position only when it is marked as changed. */
	for (uint32_t i = 0; pages && i < tspace_chunks(t->space.file_pages); i++)
		t->space.chunk[i]->changed = true;
}

enum vs_err tree_relocate(struct tree *t, uint8_t key[TREE_KEY_MAX], uint16_t *len,
			  struct tree_ref *miss)
{
	struct tree_ref ref = t->root.ref;
	bool beyond = ref.page >= t->space.limit;
	uint8_t bound[TREE_KEY_MAX];
	size_t bound_len = 0;

	vs_assert(t->space.limit && *len);
	/* Only branches are read; a leaf is loaded if it has to move. */
	for (uint32_t level = t->root.height; level > 1; level--) {
		uint32_t frame = tree_lookup(t, ref), slot;
		const uint8_t *page;

		if (frame == TCACHE_NONE) {
			*miss = ref;
			return VS_ERR_MISS;
		}
		page = tree_page(t, frame);
		if (tpage_level(page) != level - 1)
			return VS_ERR_CORRUPT_PAGE;
		slot = tpage_child_slot(page, bytes_of(key, *len));
		if (slot + 1 < tpage_count(page)) {
			bound_len = tpage_key(page, slot + 1).len;
			memcpy(bound, tpage_key(page, slot + 1).p, bound_len);
		}
		ref = tpage_child(page, slot);
		beyond |= ref.sum && ref.page >= t->space.limit;
	}
	if (beyond) {
		enum vs_err err = tree_touch(t, bytes_of(key, *len), miss);

		if (!err)
			err = tree_reserve(t, 1, 0);
		if (err)
			return err;
		tree_copy_path(t, bytes_of(key, *len));
	}
	memcpy(key, bound, bound_len);
	*len = (uint16_t)bound_len;
	return bound_len ? VS_OK : VS_ERR_END;
}

bool tree_shorten(struct tree *t, uint64_t free_pages)
{
	uint64_t pages = t->space.file_pages;

	vs_assert(t->ckpt == TREE_CKPT_NONE);
	while (t->space.limit && pages > t->space.limit &&
	       pages > t->space.used + free_pages + 2ull * tspace_chunks(pages) &&
	       !tspace_is_used(&t->space, pages - 1))
		pages--;
	if (pages == t->space.file_pages)
		return false;
	while (t->bitmap_count > tspace_chunks(pages))
		tspace_kill(&t->space, t->bitmap[--t->bitmap_count].page, t->gen, t->gen);
	tspace_shorten(&t->space, pages);
	return true;
}

enum vs_err tree_truncate_file(struct tree *t)
{
	enum vs_err err = t->env->ops->truncate(t->file, t->space.file_pages * TREE_PAGE);

	__atomic_store_n(&t->opened_pages, 0, __ATOMIC_RELAXED);
	return err ? err : t->env->ops->sync(t->file);
}
