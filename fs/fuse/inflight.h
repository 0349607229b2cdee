/*
 * inflight: the unanswered requests of a supervised mount, in memory that outlives the worker.
 *
 * All workers share one open /dev/fuse, so the kernel does not notice their end.  It copies the
 * start of each request straight into a slot, and more into a body.  The reply frees both.
 *
 *   V20  The next worker serves a request again only if that cannot apply a change twice: no worker
 *        has begun it, it is idempotent, it is a write that the handle table shows as a whole, or
 *        the reply cache has its outcome (handle_table.h).  It fails the others with EIO.
 *
 * Thread rule: one in-flight table for each process; thread-safe after inflight_open.
 */
#ifndef VS_FS_INFLIGHT_H
#define VS_FS_INFLIGHT_H

#include <linux/fuse.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

struct fs;
struct outcome;

#define INFLIGHT_VERSION 6u
#define INFLIGHT_SLOTS 65536u
#define INFLIGHT_BODIES 128u
#define INFLIGHT_BODY_BYTES (1u << 20) /* the kernel chooses the size of a write-back */

struct inflight_slot {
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
	/* enum request_progress.  A killed thread can still take a request, but never begins it. */
	_Atomic uint8_t progress;
};

/* All zeros: nothing is mounted yet. */
struct inflight {
	uint64_t root, device;
	uint64_t init[32]; /* the kernel's INIT request */
	uint32_t init_len;
	bool shared;           /* other mounts can change the files */
	bool has_reply_cache;  /* it is a client's (handle_table.h) */
	_Atomic uint32_t used; /* the slots from here on were never touched */
	struct inflight_slot slot[INFLIGHT_SLOTS];
	uint8_t body[INFLIGHT_BODIES][INFLIGHT_BODY_BYTES];
};

/* fd is /dev/fuse.  Removes from the handle table each handle whose open was not answered. */
void inflight_open(struct inflight *memory, int fd);
/* Call before the first proposal.  `settle` completes the last worker's outcomes. */
void inflight_settle(void (*settle)(void *arg, struct outcome *o), void *arg);
/* The worker's end is not the fault of its requests.  Call while no worker reads any. */
void inflight_reset_repeats(struct inflight *memory);
/* Fail the inherited requests that cannot be repeated, each wait_ms after its crash. */
void inflight_fail_inherited(struct fs *fs, uint32_t wait_ms);
/* While nobody serves: wait so long for a request, and fail all but those that release a handle. */
void inflight_refuse(uint32_t wait_ms);
/* From now on that leaves the requests to repeat, because the resumed state counts on them. */
void inflight_keep_inherited(void);

/* For struct fuse_custom_io.  The requests to repeat are read first.  Writing needs no table. */
ssize_t inflight_read(int fd, void *buf, size_t len, void *unused);
ssize_t inflight_write(int fd, struct iovec *iov, int count, void *unused);

/*
 * The slot of a request from inflight_read, until its reply; or NULL, which the next three accept.
 */
struct inflight_slot *inflight_slot_of(const struct fuse_in_header *head);
/* Its enum request_progress.  NULL: the next worker needs none. */
_Atomic uint8_t *inflight_progress(struct inflight_slot *s);
/* Whether that request needs reply_cache_begin. */
bool inflight_caches_reply(const struct inflight_slot *s);
/* Whether an earlier worker has applied its decisive transaction. */
bool inflight_is_applied(const struct inflight_slot *s);

/*
 * Read no more requests, and wait until no change is unanswered.  False: that
 * took longer than wait_ms.  inflight_continue undoes it in both cases.  Readers get SIGUSR2.
 */
bool inflight_pause(uint32_t wait_ms);
void inflight_continue(void);

#endif
