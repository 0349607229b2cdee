/* mapping_int: the pages that can be mapped, for mapping.c and written.c.  The inode is claimed. */
#ifndef VS_FS_MAPPING_INT_H
#define VS_FS_MAPPING_INT_H

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/mapping.h"

/* What the file's record says about changes of the content. */
struct content_mark {
	uint64_t change; /* UINT64_MAX: unknown */
	int64_t date_ns; /* 0: unknown */
	bool is_date_stored, is_removed;
};

/* The pages of one view, while a handle can map them for writing. */
struct mappable {
	struct mappable *next;
	uint32_t view, handles;
	uint32_t foreign_changes; /* the reports that `pages` knows of */
	struct content_mark mark;
	uint64_t incarnation;         /* of the session in which this state began */
	struct refills refills;       /* in a cluster; see refills_of */
	uint64_t overtaken, repaired; /* counts cached writes that a READ may have overtaken */
	bool closed;   /* a descriptor has been; the kernel does not say whether it was the last */
	bool inherits; /* the kernel may have pages from before this state began */
	bool written_back;
	bool storing; /* written back since a mapping last ended; the kernel does not say by which
		       */
	struct spans awaited; /* by READs that wait for the lock */
	struct span direct;   /* the latest direct write */
	bool is_unfinished;   /* its pages are being dropped */
	struct pages pages;
};

/* The pages of h's view; NULL: they cannot be written back. */
struct mappable *mappable_find(const struct vfs_handle *h);
/* The same, after noting the changes of other mounts. */
struct mappable *mappable_of(struct fs *fs, const struct vfs_handle *h);
/* m may be NULL. */
bool mappable_may_be_mapped(const struct inode *i, const struct mappable *m);
/* Whether the kernel may have a page that a mapping can store to.  m may be NULL. */
bool mappable_may_have_pages(const struct mappable *m);
/* Drop pages whose ranges use too much memory.  The claim is released meanwhile. */
void mappable_drop_fragmented(struct fs *fs, struct inode *i);

/* On a single node, handles that cannot be mapped also write through the pages.  Or NULL. */
static inline struct refills *refills_of(const struct fs *fs, struct inode *i, struct mappable *m)
{
	if (coherence_is_shared(fs))
		return m ? &m->refills : NULL;
	return handles_write(i) ? &i->pages.refills : NULL;
}

#endif
