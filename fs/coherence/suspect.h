/*
 * suspect: the open files that the next lock has to look at (V23).
 *
 * A lock needs all files that are open for reading up to date.  An event that may outdate one puts
 * it on a list, and it leaves when it is found in order.  So a lock costs nothing for the others.
 *
 * Thread rule: thread-safe; nothing here blocks.
 */
#ifndef VS_FS_SUSPECT_H
#define VS_FS_SUSPECT_H

#include "fs/record/record.h"

struct suspects {
	struct mutex mutex;
	LIST_HEAD(suspect_list, inode) list[SUSPICIONS] GUARDED_BY(mutex);
	uint64_t epoch[SUSPICIONS] GUARDED_BY(mutex);
};

struct suspect_query {
	enum suspicion kind;
	uint64_t epoch; /* all files are suspect again when it differs: events were missed */
	bool (*is_due)(struct fs *fs, const struct inode *i);
};

/* Call after the event.  It does nothing unless the file is open for reading. */
void suspect_add(struct fs *fs, struct inode *i, enum suspicion kind);
/* Call after the last such handle has gone, with the inode lock. */
void suspect_forget(struct fs *fs, struct inode *i);
/* How many files are due, but at most `most`.  ids gets them, or is NULL. */
size_t suspect_find(struct fs *fs, const struct suspect_query *q, size_t most, uint64_t *ids);

#endif
