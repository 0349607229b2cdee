#include "fs/coherence/local_pages.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"

void local_pages_resume(struct vfs_handle *h, bool has_crashed)
{
	struct local_pages *p = &h->inode->pages;

	if (!(h->flags & VFS_OPEN_WRITE))
		return;
	p->were_dropped = true;
	p->refills.is_anywhere = true;
	if (has_crashed && (h->flags & (VFS_OPEN_DIRECT | VFS_OPEN_APART)))
		p->may_miss_write = true;
}

void local_pages_attr(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait)
{
	if (may_wait && i->pages.may_miss_write && notify_pages(fs, i->id, a->view, 0, 0, true))
		i->pages.may_miss_write = false;
	if (!coherence_is_shared(fs) && handles_write(i)) {
		inode_claim(&fs->table, i);
		if (i->pages.hides_growth && a->size > i->pages.shown_size)
			a->size = i->pages.shown_size;
		inode_unclaim(&fs->table, i);
	}
}
