/*
 * mapping: the kernel's pages of a file that can be mapped for writing.
 *
 * The kernel does not report mmap.  A mapping shows when it faults on a page that is not cached,
 * and at the latest when a page is written back.  So exclusion (usage.h) can begin late, and
 * pages.h decides what a write-back may store.  That also holds on a single node, which needs no
 * locks.
 *
 * Thread rule: thread-safe; functions that take an inode need its claim, the others take it.
 */
#ifndef VS_FS_MAPPING_H
#define VS_FS_MAPPING_H

#include "fs/coherence/usage.h"
#include "fs/record/inode.h"
#include "fs/state/pages.h"

/* h is mapped, or executed.  Otherwise as usage_lock. */
enum vs_err VS_MUST_USE mapping_begin(struct fs *fs, struct vfs_handle *h, enum object_usage usage,
				      bool is_overdue);
/* A READ of these pages begins or ceases to wait for that, before it reads any byte. */
void mapping_note_wait(struct fs *fs, const struct vfs_handle *h, struct span pages, bool waits);
/* The first such pages of a view of a claimed inode that end behind off.  All zeros: none. */
struct span mapping_next_awaited(const struct inode *i, uint32_t view, uint64_t off);
/* h is about to be released: end its use, and stop tracking its pages. */
void mapping_end(struct fs *fs, struct inode *i, struct vfs_handle *h);
/*
 * End the exclusion, if no program has stored to a page.  The next fault begins it again, or with
 * `shares` only the next write-back, if nobody has stored to the file or locks it.
 * The claim is released meanwhile.
 */
void mapping_yield(struct fs *fs, struct inode *i, bool shares);

/* --- detecting a mapping --- */

/* read(2) fills pages through h, so until its next close a READ does not show a mapping. */
void mapping_note_read(struct vfs_handle *h);
/* Whether a READ that fills pages through h comes from a mapping that needs the lock. */
bool mapping_is_fault(const struct fs *fs, const struct vfs_handle *h);
/* The mapping that faults through h is read-only.  It needs no lock, nor do its next faults. */
void mapping_note_read_only(struct fs *fs, struct vfs_handle *h);
/* It has given way to another mount's mapping (mapping_yield), so no fault needs the lock again. */
void mapping_note_shared(struct vfs_handle *h);
bool mapping_is_shared(const struct vfs_handle *h);
/* mapping_is_fault, for a handle that has no lock yet and whose mapping may be writable. */
bool mapping_needs_lock(struct fs *fs, const struct vfs_handle *h);
/* Whether h's view may be mapped now, or a mapping may at any time store to bytes from off on. */
bool mapping_is_possible(struct fs *fs, struct vfs_handle *h, uint64_t off);

/* --- the kernel's pages --- */

/* The kernel opens h in this view (view.h).  May clear *keep_pages.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE mapping_open(struct fs *fs, struct vfs_handle *h, uint32_t view,
				     bool *keep_pages);
/* The kernel reads pages through h, of a claimed inode.  True: call mapping_drop_file later. */
bool mapping_fill(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off, uint64_t len);

/*
 * These have the kernel write back and drop the file's pages.  They wait for other requests, so
 * the caller's own must hold no page lock.
 */
/* If a mapping may have them: one that has not shown yet, or with `if_mapped` any. */
void mapping_drop_cached(struct fs *fs, struct vfs_handle *h, bool if_mapped);
/*
 * At each close of h, if it uses the page cache.  A mapping that outlives the descriptor has no
 * close left to publish its stores, so it has to show by a fault.
 */
void mapping_drop_at_close(struct fs *fs, struct vfs_handle *h);
/*
 * Before h is released, if other mappings may rely on its lock.  One that a program uses as shared
 * memory must not lose the lock even until its next fault, so the lock passes to a handle that
 * holds a range, unless that process is known not to map the file for writing.
 */
void mapping_drop_inherited(struct fs *fs, struct vfs_handle *h,
			    bool (*maps_read_only)(uint32_t pid, uint64_t id));
/* Those of all files; any that stay cannot be written back.  Needs no replica itself. */
void mapping_drop_all(struct fs *fs);
/*
 * Those of a claimed file, if they may have stores.  The claim is released meanwhile.
 * False: some stores may not have arrived.
 */
bool mapping_drop_stored(struct fs *fs, struct inode *i);
/* Those of a file that is not claimed, if their write-back will fail, so that the loss is known. */
void mapping_drop_lost(struct fs *fs, uint64_t id);
/* mapping_drop_stored for all files, none of which is claimed, up to the first that fails. */
enum vs_err VS_MUST_USE mapping_collect_all(struct fs *fs);
/*
 * An open through that view has emptied the claimed file.  The kernel discards its pages only after
 * the reply, so write-backs leave each out until it is filled again.
 */
void mapping_note_truncation(struct inode *i, uint32_t view);
/* If their ranges use too much memory, or with `always` in any case. */
void mapping_drop_file(struct fs *fs, uint64_t id, bool always);

/* --- within the file system --- */

/* Claim each file that can be mapped for writing and call `each`, until that fails. */
enum vs_err VS_MUST_USE mapping_for_each(struct fs *fs,
					 enum vs_err (*each)(struct fs *fs, struct inode *i));
/* Whether a handle in that view of a claimed inode can be mapped for writing. */
static inline bool mapping_can_store(const struct inode *i, uint32_t view)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->maps && h->view_number == view)
			return true;
	return false;
}

/* Whether the kernel is known to have no pages in that view. */
bool mapping_has_no_pages(const struct inode *i, uint32_t view);
/* The pages of h's view, of a claimed inode, if a mapping may have any; else NULL. */
const struct pages *mapping_pages_of(const struct vfs_handle *h);
/*
 * Whether the kernel may have stores to the file that it has not written back.  A single node
 * counts only pages that it has got since mapping_drop_file, and only if no close would report
 * their loss.
 */
bool mapping_may_have_stores(const struct fs *fs, const struct inode *i);
/* Whether a claimed file may lack a write-back from before since_ns (V27). */
bool mapping_lacks_write_back(struct fs *fs, const struct inode *i, uint64_t since_ns);
/* The record's `change` if their state has missed none.  UINT64_MAX: unknown. */
uint64_t mapping_known_change(const struct vfs_handle *h);
/* The date of the content that they know; 0: unknown.  The next tells whether o still has it. */
int64_t mapping_known_date(const struct vfs_handle *h);
bool mapping_has_date(struct fs *fs, const struct object *o, int64_t date_ns);
/* The bytes of the latest direct write that a write-back may still lack. */
struct span mapping_missed_write(const struct vfs_handle *h);
void mapping_note_missed_write(const struct vfs_handle *h, struct span range);
/* The pages of h's view, and of no other, have missed a change. */
void mapping_note_outdated(const struct vfs_handle *h);
void mapping_note_doubt(const struct vfs_handle *h, struct pages_doubt doubt);
/* Whether any was written back, which keeps the mapping from yielding. */
bool mapping_has_stored(const struct vfs_handle *h);
/* The same for all views of a claimed file. */
bool mapping_has_any_stored(const struct inode *i);
/* Whether one of h's view was written back since a mapping last ended. */
bool mapping_is_storing(const struct vfs_handle *h);
void mapping_note_stored(const struct vfs_handle *h, bool is_mapped);
/* Whether a mapping in h's view may have outlived its descriptor. */
bool mapping_is_closed(const struct vfs_handle *h);
void mapping_note_closed(const struct vfs_handle *h);
/* For fs.note_own_change. */
void mapping_note_own_change(struct fs *fs, struct inode *i, const struct object *before,
			     const struct object *after);
/* Find out from the record whether they have missed a change. */
void mapping_compare(struct fs *fs, struct inode *i);

/*
 * The data is about to be read or changed through this view: have the others write back and drop
 * their pages.  The claim is released meanwhile.
 */
void mapping_drop_others(struct fs *fs, struct inode *i, uint32_t view);
/* The data changes through this view: the pages of the others miss that. */
void mapping_changing(struct inode *i, uint32_t view);
/* *a is about to be sent; i is not claimed.  may_wait: pages may be written back meanwhile. */
void mapping_attr(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait);
/*
 * data is written back through h, of a claimed inode; the claim may be released meanwhile.
 * *out tells which parts to store.  VS_ERR_LOST: it could undo another node's change, or lack
 * stores.
 */
enum vs_err VS_MUST_USE mapping_write_back(struct fs *fs, struct vfs_handle *h, uint64_t off,
					   struct bytes data, const struct pages **out);
/* Whether that has happened to h, and a close that will report it is certain to follow. */
bool mapping_fails_at_close(const struct vfs_handle *h);

#endif
