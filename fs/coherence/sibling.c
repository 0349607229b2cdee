#include "fs/coherence/sibling.h"

#include "fs/coherence/mapping.h"
#include "fs/coherence/view_int.h"

/* The sibling of `own` with the lowest number from `first` on, and the file's attributes. */
static struct view *next_sibling(struct fs *fs, struct inode *i, uint32_t own, uint32_t first,
				 struct vfs_attr *a)
{
	struct view *next = NULL;

	for (struct view *v = i->views; v; v = v->next)
		if (v->number != own && v->number >= first && (!next || v->number < next->number) &&
		    !draft_stat(fs, i, a) && !view_shows_older(v, a))
			next = v;
	return next;
}

/* mapping_drop_others does this for the views that can store. */
static void drop_read_only(struct fs *fs, struct inode *i, uint32_t own)
{
	struct vfs_attr a;
	struct view *v;

	for (uint32_t number = 0; (v = next_sibling(fs, i, own, number, &a)); number++) {
		number = v->number;
		if (mapping_can_store(i, number) || !atomic_exchange(&v->has_pages, false))
			continue;
		if (!view_drop_pages(fs, i, number, 0, 0, true) && (v = view_find(i, number)))
			v->has_pages = true;
	}
}

/* Without a leader, a write-back would fail. */
static bool needs_stores(struct fs *fs, const struct vfs_handle *h)
{
	return h->view && h->inode->views->next && replica_has_leader(fs->replica) &&
	       !view_hides_draft(fs, h);
}

void sibling_collect_stores(struct fs *fs, const struct vfs_handle *h)
{
	if (!h->view || !h->inode->mappable)
		return;
	inode_claim(&fs->table, h->inode);
	if (needs_stores(fs, h))
		mapping_drop_others(fs, h->inode, h->view->number);
	inode_unclaim(&fs->table, h->inode);
}

bool sibling_fill(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off, uint64_t len)
{
	struct inode *i = h->inode;
	bool fragmented;

	if ((!i->mappable && (h->view || !handles_write(i))) || !len)
		return false;
	inode_claim(&fs->table, i);
	if (needs_stores(fs, h)) {
		if (mapping_can_store(i, h->view->number))
			drop_read_only(fs, i, h->view->number);
		mapping_drop_others(fs, i, h->view->number);
	}
	/* Under the same claim, so that two views do not both find the other without pages. */
	fragmented = mapping_fill(fs, h, thread, off, len);
	inode_unclaim(&fs->table, i);
	return fragmented;
}

void sibling_changed(struct fs *fs, struct inode *i, uint32_t view)
{
	struct vfs_attr a;
	struct view *v;

	drop_read_only(fs, i, view);
	mapping_drop_others(fs, i, view);
	for (uint32_t number = 0; (v = next_sibling(fs, i, view, number, &a)); number++) {
		a.view = number = v->number;
		v->version = 0;
		/* A size that is too large does no harm: the next short READ lowers it. */
		if (a.size > v->size && (v->readers || mapping_can_store(i, number)))
			view_raise_size(fs, i, &a);
	}
}
