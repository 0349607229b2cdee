/*
 * handle_table: the open files, open directories and lock holders of a supervised mount, in memory
 * that outlives the worker process.  fs/resume/resume.h says what the next worker does with them.
 *
 * The number of an entry is the kernel's file handle.  It is odd, unlike the pointers that serve as
 * handles without a supervisor, and includes a generation.
 *
 * A worker can die between any two stores, so each field has a meaning of its own.  The exceptions
 * are guarded by `number` and `sealed`, which are written last.  A new layout needs a new
 * HANDLE_TABLE_VERSION.  A planned restart keeps only the fields in tools/supervise/mount_state.c.
 *
 * Thread rule: one handle table for each process; thread-safe after handle_table_open.
 */
#ifndef VS_FS_HANDLE_TABLE_H
#define VS_FS_HANDLE_TABLE_H

#include "consensus/replica/outcome.h"
#include "consensus/replica/replica.h"
#include "engine/object/object.h"
#include "fs/state/pages.h"

#define HANDLE_TABLE_VERSION 17u
#define HANDLE_ENTRIES (1u << 20)
#define HANDLE_TABLE_LOSSES 1024u
#define LAST_LOOKUPS 65536u
#define REDO_BLOCKS 4096u
#define REDO_BLOCK_BYTES 4096u
#define HANDLE_TABLE_BATCH_TXNS (384u << 10)
#define HANDLE_TABLE_BATCH_DATA (2u << 20)
#define HANDLE_TABLE_LOST_FILES 256u

enum handle_kind {
	HANDLE_FILE,
	HANDLE_DIRECTORY,
	HANDLE_HOLDER,
	HANDLE_PAGES,
	HANDLE_KNOWN,
	HANDLE_STALE,
	HANDLE_REDO,
	HANDLE_GHOST,
	HANDLE_DOUBT,
	HANDLE_REPLY,
};

/* How far a request that changes something has come, and so what the next worker does with it. */
enum request_progress {
	REQUEST_NOT_BEGUN, /* it has had no effect: serve it */
	REQUEST_BEGUN,     /* it may have had some: fail it, unless it is idempotent */
	REQUEST_WRITTEN,   /* this table shows all of this write: finish it (vfs_write_with) */
	REQUEST_BUFFERED,  /* at most a redo log or cached reply has this write: undo, or finish */
};

/* A replacement whose bytes are all stored; the fields are those of its draft and inode. */
struct handle_draft {
	uint64_t content, size, alloc_bytes, owned_content, lock_epoch;
	int64_t atime_ns, mtime_ns, ctime_ns;
	uint32_t link_epoch;
	uint8_t owner;
	bool old_metadata;
};

/* Fields without a comment are those of the handle and its inode. */
struct handle_file {
	uint64_t id, previous;
	uint64_t change;     /* of the record, when `outdated` was known to be right */
	int64_t date_ns;     /* of its content then; 0: unknown */
	struct span current; /* with `outdated`: the first range that misses nothing */
	struct pages_doubt doubt;
	struct span missed; /* mapping_missed_write */
	uint32_t flags;
	uint8_t name, use;
	_Atomic uint8_t loss;
	bool mapped, outdated; /* the kernel may have pages to write back; some may miss a change */
	bool written, closed, lost_writes, locks, maps, truncates;
	bool stored;      /* mapping_has_stored */
	bool failed;      /* it has yet to report an error */
	bool unsaved;     /* the file has changes that only the worker knows */
	bool visible;     /* readers may have seen them */
	bool empty;       /* they are only an empty version, which `draft` describes */
	bool logged;      /* they are in its redo log, and `draft` describes the rest */
	bool interrupted; /* a crash has failed a change of the file, which may have happened */

	_Atomic bool sealed; /* the worker was suspended, and the rest is valid */
	struct handle_draft draft;
};

struct handle_holder {
	uint64_t file; /* the number of its handle */
	uint64_t owner;
	_Atomic uint64_t epoch; /* 0: it holds nothing; or EPOCH_LOST */
	bool flock;
};
#define EPOCH_LOST UINT64_MAX

/* Of a sealed, outdated file: these bytes of its pages miss nothing. */
struct handle_pages {
	uint64_t file, start, end;
};

/* An object that the kernel has looked up (known.h), and its latest name if that fits. */
struct handle_known {
	uint64_t id, dir, lookups;
	uint64_t order; /* of the latest lookup */
	uint8_t kind;
	_Atomic uint8_t name_len;
	char name[102];
};

/* A file whose pages the kernel has yet to drop, even if the file was closed since. */
struct handle_stale {
	uint64_t id;
};

/* See redo.h. */
struct handle_redo {
	uint64_t id;
	_Atomic uint64_t
		proposed;       /* the record's change count if the step under way succeeds; or 0 */
	uint64_t marker;        /* of that step (fs/draft/step.h), or 0 */
	struct span stores;     /* all offsets if it leaves no write unstored */
	_Atomic uint32_t first; /* block */
	uint32_t last, count;
	bool replaces; /* the writes began on an empty version */

	_Atomic uint64_t writer; /* the request of the latest write, or 0 */
	uint32_t before;         /* the last block before that write */
};

/*
 * The *reply cache* lets the next worker of a supervised client finish a request that a crash
 * interrupts.
 *
 * Such a request has at most one transaction that must not be repeated, the *decisive* one.  Its
 * outcome is cached until the reply.  If it has had no effect, the next worker serves the request
 * anew.  If it was applied, the worker leaves it out, and answers from the stored state.  If that
 * is unknown, as after the end of the session, the request fails (V20).
 */
struct handle_reply {
	struct outcome outcome;
	uint64_t id;         /* the object that the request makes */
	uint32_t open_flags; /* of the handle that it gets; or 0 */
	bool is_finished;
};

/* A removed directory that the kernel still knows, with its last attributes. */
struct handle_ghost {
	uint64_t id;
	struct object attributes;
};

/* The transactions of one batch of the queue, as they were added. */
struct handle_table_batch {
	_Atomic uint64_t number;
	_Atomic uint32_t len; /* of txns; written last */
	uint8_t txns[HANDLE_TABLE_BATCH_TXNS], data[HANDLE_TABLE_BATCH_DATA];
};

/* See fs/record/queue.h. */
struct handle_table_queue {
	_Atomic uint64_t number; /* of the latest batch */
	_Atomic bool refuses_for_good;
	_Atomic uint32_t lost_count;
	uint64_t lost[HANDLE_TABLE_LOST_FILES];
	struct handle_table_batch batch[2];
};

struct redo_block {
	uint64_t off;
	_Atomic uint16_t len; /* 0: it has been stored */
	bool appends;
	bool last; /* of its write */
	_Atomic uint32_t next;
	uint8_t bytes[REDO_BLOCK_BYTES];
};

struct handle_entry {
	_Atomic uint64_t number; /* 0: free */
	uint64_t request;        /* that opened it, or whose reply it caches */
	uint32_t kind, next_free;
	struct vfs_handle *handle; /* in the present worker */
	union {
		struct handle_file file;
		struct replica_ids directory;
		struct handle_holder holder;
		struct handle_pages pages;
		struct handle_known known;
		struct handle_stale stale;
		struct handle_redo redo;
		struct handle_ghost ghost;
		struct handle_reply reply;
		uint64_t doubt; /* a file whose size the kernel may have wrong (refresh.h) */
	};
};

/* The latest unreported files (loss.h), in a ring.  0: that loss has been reported. */
struct handle_table_losses {
	_Atomic uint64_t count, file[HANDLE_TABLE_LOSSES];
};

/* An object as the kernel last looked it up (alias.h).  A rename can span two workers. */
struct last_lookup {
	uint64_t id, change;
	uint64_t size;  /* in that reply */
	uint32_t name;  /* its hash */
	uint16_t ended; /* the latest alias that was used, until alias_check_access refuses it */
	uint8_t names;  /* counts them */
	bool moved;     /* a rename under way may have found it under an earlier one */
};

/* All zeros: empty. */
struct handle_table {
	uint64_t generation;
	_Atomic uint32_t used; /* the entries from here on were never touched */
	struct handle_entry entry[HANDLE_ENTRIES];
	struct redo_block block[REDO_BLOCKS];
	struct handle_table_losses losses;
	struct last_lookup lookup[LAST_LOOKUPS];
	struct handle_table_queue queue;
};

void handle_table_open(struct handle_table *memory);
bool handle_table_is_open(void);
struct handle_table *handle_table_memory(void);
/* A numbered copy of *e.  NULL: the handle table is full. */
struct handle_entry *handle_table_add(const struct handle_entry *e);
/* e may be NULL. */
void handle_table_remove(struct handle_entry *e);
uint32_t handle_table_count(enum handle_kind kind);
/* NULL: that is no number, or its entry was removed. */
struct handle_entry *handle_table_find(uint64_t number);
/* The entry after e, or with NULL the first. */
struct handle_entry *handle_table_next(const struct handle_entry *e);
/* The same among those of one kind, also while other threads add and remove entries. */
struct handle_entry *handle_table_next_of(const struct handle_entry *after, enum handle_kind kind);

/* --- the reply cache; an entry has one owner, and a request without one passes NULL --- */

/* The HANDLE_REPLY of that request, or NULL.  Searches the whole handle table. */
struct handle_entry *reply_cache_find(uint64_t request);
/*
 * The entry for a request that is about to be served; handle_table_remove it after the reply.
 * NULL: the handle table is full, so the request must not be repeated.
 */
struct handle_entry *reply_cache_begin(uint64_t request, bool is_repeated);
/* Whether its decisive transaction was applied. */
bool reply_cache_is_applied(const struct handle_entry *e);
/* True only once for a request, whichever worker asks. */
bool reply_cache_finish(struct handle_entry *e);

#endif
