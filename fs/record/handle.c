/* handle: the open files of an inode. */
#include "fs/record/loss.h"
#include "fs/state/handle_table.h"

#include <stdlib.h>

enum vs_err handle_new(struct inode_table *t, struct inode *i, uint32_t flags,
		       struct vfs_handle **out)
{
	struct vfs_handle *h = calloc(1, sizeof *h);

	if (!h)
		return VS_ERR_NOMEM;
	h->inode = i;
	h->flags = flags;
	atomic_init(&h->err_seen, atomic_load(&i->err_count));
	h->next = i->handles;
	if (h->next)
		h->next->prev = h;
	i->handles = h;
	i->opens++;
	i->writers += (flags & VFS_OPEN_WRITE) != 0;
	i->truncating += (flags & VFS_OPEN_TRUNC) != 0;
	atomic_fetch_add(&t->handles, 1);
	*out = h;
	return VS_OK;
}

static bool is_crashed_reader(const struct vfs_handle *h)
{
	return h->loss == LOSS_CRASHED &&
	       (h->flags & (VFS_OPEN_WRITE | VFS_OPEN_MAP)) != VFS_OPEN_WRITE;
}

void loss_move(struct vfs_handle *h, enum loss_state to)
{
	uint8_t from = h->loss;

	do {
		if (!(loss_transitions[from] & TO(to)))
			return;
	} while (!atomic_compare_exchange_weak(&h->loss, &from, (uint8_t)to));
	h->inode->crashed_readers += is_crashed_reader(h);
}

void loss_check(const struct inode *i)
{
	uint32_t crashed_readers = 0;

	for (const struct vfs_handle *h = i->handles; h; h = h->next) {
		vs_assert(h->loss < LOSS_STATES && (h->loss != LOSS_DROPPED || h->written));
		crashed_readers += is_crashed_reader(h);
	}
	vs_assert(crashed_readers == i->crashed_readers);
}

void handle_free(struct inode_table *t, struct vfs_handle *h)
{
	struct inode *i = h->inode;

	vs_assert(i->opens > 0);
	i->truncating -= (h->flags & VFS_OPEN_TRUNC) != 0;
	if (i->truncator == h)
		i->truncator = NULL;
	if (h->prev)
		h->prev->next = h->next;
	else
		i->handles = h->next;
	if (h->next)
		h->next->prev = h->prev;
	if (!--i->opens)
		refills_clear(&i->pages.refills);
	i->crashed_readers -= is_crashed_reader(h);
	handle_end_writing(h);
	atomic_fetch_sub(&t->handles, 1);
	handle_table_remove(h->entry);
	free(h);
}

uint64_t vfs_handle_id(const struct vfs_handle *h)
{
	return h->inode->id;
}

bool handles_use(const struct inode *i, uint64_t use)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->use == use)
			return true;
	return false;
}

void handle_end_writing(struct vfs_handle *h)
{
	h->inode->writers -= (h->flags & VFS_OPEN_WRITE) != 0;
	h->flags &= ~(uint32_t)VFS_OPEN_WRITE;
}

bool handles_write(const struct inode *i)
{
	return i->writers;
}

bool handles_are_tracked(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->entry)
			return true;
	return false;
}

void handles_unbind(struct inode *i)
{
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		h->content = 0;
}

bool handles_are_incomplete(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (handle_is_incomplete(h) &&
		    (i->name == NAME_TEMPORARY || (h->flags & VFS_OPEN_WRITE)))
			return true;
	return false;
}
