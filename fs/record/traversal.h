/*
 * traversal: which objects a program such as chown -R or cp -al will change next.
 *
 * It lists a tree, and goes through it depth first in the order of the listings.  As with
 * read-ahead, the forecast reaches further while it comes true.  Its tables are only hints.
 *
 * Thread rule: thread-safe.  On a single node nothing is noted.
 */
#ifndef VS_FS_TRAVERSAL_H
#define VS_FS_TRAVERSAL_H

#include "fs/record/record.h"

#define TRAVERSAL_MAX 256u
#define TRAVERSAL_PLACES 16381u
#define TRAVERSAL_LISTINGS 1021u

struct traversal {
	struct {
		_Atomic uint64_t dir, cookie;
	} place[TRAVERSAL_PLACES]; /* by object */
	struct {
		_Atomic uint64_t dir, until_ms;
	} listing[TRAVERSAL_LISTINGS];
	_Atomic uint32_t changes, reach; /* since the last forecast, and of that one */
	_Atomic uint64_t until_ms;       /* a later forecast begins anew */
};

void traversal_note_listing(struct fs *fs, uint64_t dir);
void traversal_note_entry(struct fs *fs, uint64_t dir, const struct object_entry *e);
void traversal_note_change(struct fs *fs);

/* False: leave out that object, and what lies below it. */
typedef bool traversal_fn(void *arg, uint64_t id);
/* Call `each` at most `most` times, for the objects that come after id.  It stops at an error. */
void traversal_forecast(struct fs *fs, uint64_t id, uint32_t most, traversal_fn *each, void *arg);

#endif
