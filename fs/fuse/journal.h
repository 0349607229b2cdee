/*
 * journal: the unanswered requests of a supervised mount, in memory that outlives the worker.
 *
 * All workers share one open /dev/fuse, so the kernel does not notice their end.  It copies the
 * start of each request straight into a slot, and more into a body.  The reply frees both.
 *
 *   V20  The next worker serves a request again only if that cannot apply a change twice: no worker
 *        has begun it, it is idempotent, it is a write that the ledger shows as a whole, or the
 *        outcome of its decisive transaction is known (ledger.h).  It fails the others with EIO.
 *
 * Thread rule: one journal for each process; thread-safe after journal_open.
 */
#ifndef VS_FS_JOURNAL_H
#define VS_FS_JOURNAL_H

#include <linux/fuse.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

struct fs;
struct outcome;

#define JOURNAL_VERSION 6u
#define JOURNAL_SLOTS 65536u
#define JOURNAL_BODIES 128u
#define JOURNAL_BODY_BYTES (1u << 20) /* the kernel chooses the size of a write-back */

struct journal_slot {
	union {
		uint64_t request[62]; /* it begins with zeros if the slot is free */
		struct {
			struct fuse_in_header head;
			union {
				uint64_t handle; /* RELEASE */
				uint32_t flags;  /* OPEN, SETATTR */
				struct fuse_write_in write;
				struct fuse_copy_file_range_in copy;
			};
		};
	};
	uint64_t doomed_ns;   /* when a worker first found that it has to fail; or 0 */
	uint32_t next;        /* in a list of the present worker: its index + 1, or 0 */
	uint16_t body;        /* its index + 1, or 0 */
	uint8_t repeats;      /* that count against it */
	bool is_repeated;     /* an earlier worker has had it */
	bool is_unrepeatable; /* it would be idempotent, but may have had an effect that is not */
	/* enum ledger_progress.  A killed thread can still take a request, but never begins it. */
	_Atomic uint8_t progress;
};

/* All zeros: nothing is mounted yet. */
struct journal {
	uint64_t root, device;
	uint64_t init[32]; /* the kernel's INIT request */
	uint32_t init_len;
	bool shared;           /* other mounts can change the files */
	bool decides;          /* it is a client's (ledger.h) */
	_Atomic uint32_t used; /* the slots from here on were never touched */
	struct journal_slot slot[JOURNAL_SLOTS];
	uint8_t body[JOURNAL_BODIES][JOURNAL_BODY_BYTES];
};

/* fd is /dev/fuse.  Removes the handles whose open was not answered from the ledger. */
void journal_open(struct journal *memory, int fd);
/* Call before the first proposal.  `settle` completes the last worker's outcomes. */
void journal_settle(void (*settle)(void *arg, struct outcome *o), void *arg);
/* The worker's end is not the fault of its requests.  Call while no worker reads any. */
void journal_reset_repeats(struct journal *memory);
/* Fail the inherited requests that cannot be repeated, each wait_ms after its crash. */
void journal_fail_inherited(struct fs *fs, uint32_t wait_ms);
/* While nobody serves: wait so long for a request, and fail all but those that release a handle. */
void journal_refuse(uint32_t wait_ms);
/* From now on that leaves the requests to repeat, because the resumed state counts on them. */
void journal_keep_inherited(void);

/* For struct fuse_custom_io.  The requests to repeat are read first.  Writing needs no journal. */
ssize_t journal_read(int fd, void *buf, size_t len, void *unused);
ssize_t journal_write(int fd, struct iovec *iov, int count, void *unused);

/* The slot of a request from journal_read, until its reply; or NULL, which the next three accept.
 */
struct journal_slot *journal_slot_of(const struct fuse_in_header *head);
/* Its enum ledger_progress.  NULL: the next worker needs none. */
_Atomic uint8_t *journal_progress(struct journal_slot *s);
/* Whether that request needs decision_begin. */
bool journal_is_decided(const struct journal_slot *s);
/* Whether an earlier worker has applied its decisive transaction. */
bool journal_is_applied(const struct journal_slot *s);

/*
 * Read no more requests, and wait until no change is unanswered.  False: that
 * took longer than wait_ms.  journal_continue undoes it in both cases.  Readers get SIGUSR2.
 */
bool journal_pause(uint32_t wait_ms);
void journal_continue(void);

#endif
