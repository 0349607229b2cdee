/* view_int: the state of a view, for this folder.  The inode is claimed. */
#ifndef VS_FS_VIEW_INT_H
#define VS_FS_VIEW_INT_H

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/view.h"
#include "fs/coherence/view_size.h"

#define VIEW_FOLLOW_MS 1000u /* without a sign of a reader that is part-way */

/* What the last read(2) of a pinned view, by an unknown caller, has left of the first page. */
enum first_page { FIRST_PAGE_UNWATCHED, FIRST_PAGE_DROPPED, FIRST_PAGE_CACHED };

/* The size in the kernel's inode (view_size.h). */
struct kernel_size {
	struct size_bound bound;
	_Atomic uint64_t given;          /* by attributes that have arrived, or a later write */
	_Atomic uint64_t written;        /* a write has raised it so far, and no reply lowered it */
	_Atomic uint64_t confirmed;      /* it was seen so high, and no reply has lowered it */
	_Atomic uint64_t needed;         /* programs may rely on it */
	_Atomic uint64_t write_page;     /* where the first page of the last write begins */
	_Atomic uint64_t write_end;      /* of that write */
	_Atomic uint64_t write_until_ms; /* by when that has raised it */
	_Atomic uint64_t zeros_from;     /* the lowest end of a READ during that write */
	uint32_t watches;                /* drops under way that watch a reader */
	uint32_t shrinks;                /* counts view_begin_shrink */
};

struct view {
	struct view *next;
	uint32_t number, readers;
	uint32_t cached_writers;  /* writable handles that read through the pages too */
	uint32_t foreign_changes; /* of the inode, when size was set */
	uint64_t change;          /* of the record, when that count last differed; 0: unknown */
	_Atomic uint32_t writers, programs;
	_Atomic uint64_t content; /* 0: not bound */
	_Atomic uint64_t size;    /* no page was filled while the file was shorter */
	uint64_t version;         /* no page is older, nor is the kernel's size; 0: unknown */
	uint64_t newest_size;     /* given to a reply; above size until the pages are dropped */
	struct kernel_size kernel;
	int64_t mtime_ns;    /* as last sent to the kernel */
	uint64_t checked_ms; /* when a read last got the present size; 0: the next one must */
	_Atomic bool
		has_pages; /* false: the kernel has none, so dropping them would show nothing */
	uint64_t watched_content; /* the last replacement that has caused a watch */
	/* Cached reads are invisible, so a probe drops the pages and waits for a READ. */
	_Atomic bool probing;
	uint64_t probe_ms; /* when the last one began, or the view was found pinned; 0: it is not */
	uint32_t stats;
	uint64_t busy_ms;     /* while it is pinned: when a reader was last part-way; or 0 */
	uint64_t first_grant; /* the number of the first lock since it was pinned; or 0 */
	uint32_t stat_thread; /* it has asked for the size by name, and not read since; or 0 */
	bool crashed;  /* it has handles in LOSS_CRASHED, so new ones must not fill its pages */
	bool nameless; /* lookups return another view */
};

static inline struct view *view_find(const struct inode *i, uint32_t number)
{
	struct view *v = i->views;

	while (v && v->number != number)
		v = v->next;
	return v;
}

/* Identifies what the pages of a view hold. */
uint64_t view_version_of(const struct vfs_attr *a, uint32_t number);
/* Let v show the version in *a, and forget what its readers have done with an older one. */
void view_bind(const struct fs *fs, struct inode *i, struct view *v, const struct vfs_attr *a);
/* Whether a mapping in v excludes other mounts. */
bool view_is_mapped(const struct inode *i, const struct view *v);
/* Whether v's pages may be older than the file of that size, even from before it was mapped. */
bool view_may_miss_change(const struct inode *i, const struct view *v, uint64_t size);
/* Call before v gets the size in *a.  The claim is released meanwhile. */
void view_prepare_growth(struct fs *fs, struct inode *i, const struct view *v,
			 const struct vfs_attr *a);
/* Let v follow the file, and drop its older pages.  The claim is released meanwhile. */
void view_refresh(struct fs *fs, struct inode *i, struct view *v);
/* Give view a->view, which has no stores, the size in *a.  The claim is released meanwhile. */
void view_raise_size(struct fs *fs, struct inode *i, const struct vfs_attr *a);

/* --- view_size.c --- */

/* Change the present attributes *a to those of the version that the pinned view v shows. */
enum vs_err VS_MUST_USE view_show_pinned(struct fs *fs, const struct view *v, struct vfs_attr *a);
/* The attributes of the version that v shows.  v is NULL on a single node. */
enum vs_err VS_MUST_USE view_stat_shown(struct fs *fs, struct inode *i, const struct view *v,
					struct vfs_attr *a);
/* The size of the version that v shows.  UINT64_MAX: unknown. */
uint64_t view_pinned_size(struct fs *fs, const struct inode *i, const struct view *v);
/* Whether v can be mapped for writing, and the kernel may lack that size (V33).  v may be NULL. */
bool view_needs_size(const struct inode *i, const struct view *v, uint64_t size);
/* Drop the older pages of view a->view and give it the size in *a, if it needs that. */
void view_grow(struct fs *fs, struct inode *i, const struct vfs_attr *a);
/*
 * Give that view, which has no older pages, that size if it can be mapped for writing.  False: not
 * done, as when the file has been shortened.  Both release the claim meanwhile.
 */
bool view_confirm_size(struct fs *fs, struct inode *i, const struct vfs_attr *a);
/* A reply or a notification may raise the kernel's size to this. */
void view_note_size(struct view *v, uint64_t size);
/* A reply may lower it to this. */
void view_note_reply(struct view *v, uint64_t size);
/* The kernel sets it to 0 at the end of a truncating open. */
void view_note_emptied(struct fs *fs, struct view *v);
/*
 * Call vfs_notify.size.  The caller has seen that size under its present claim, so whatever
 * shortens the file finds this call in view_await_notifications (V28).  The claim is released
 * meanwhile.
 */
bool view_send_size(struct fs *fs, struct inode *i, uint32_t number, uint64_t size);
/* notify_pages.  The claim is released meanwhile. */
bool view_drop_pages(struct fs *fs, struct inode *i, uint32_t number, uint64_t off, uint64_t len,
		     bool soon);
/*
 * Wait until the kernel has the sizes that are being sent, and briefly for that view's watches, so
 * that they overtake no later reply.  The claim is released meanwhile.
 */
void view_await_notifications(struct fs *fs, struct inode *i, uint32_t number);

static inline bool handle_reads_pages(const struct vfs_handle *h)
{
	return !(h->flags & VFS_OPEN_WRITE);
}

static inline bool is_reader_of(const struct vfs_handle *h, const struct view *v)
{
	return h->view == v && handle_reads_pages(h);
}

static inline bool view_shows_older(const struct view *v, const struct vfs_attr *a)
{
	return v->content && v->content != a->content;
}

#endif
