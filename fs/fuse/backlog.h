/*
 * backlog: the write-backs that the kernel has queued and the daemon has not yet stored.
 *
 * Before Linux 6.16, a page counts as written back once its WRITE is queued (fuse_writepages_send).
 * So munmap returns, and a drop of the pages ends, while the daemon still lacks the data.
 *
 * The kernel's queue is first in, first out.  The daemon appends a marker to it by retrieving zero
 * bytes of a file.  All earlier write-backs are known here once a marker has been read, and each
 * thread that was reading the device before that has returned.  Times only put these events in
 * order.
 *
 * Thread rule: thread-safe; each thread that reads the device has its own reader number.
 */
#ifndef VS_FS_BACKLOG_H
#define VS_FS_BACKLOG_H

#include "fs/fuse/rawreq.h"

#define BACKLOG_READERS 64u

struct backlog;

struct backlog *backlog_new(void); /* NULL: out of memory */
void backlog_free(struct backlog *b);

/* Call these around each read of the device.  raw is its request, or all zeros if it got none. */
void backlog_begin_read(struct backlog *b, uint32_t reader);
void backlog_end_read(struct backlog *b, uint32_t reader, const struct rawreq *raw);
/* Call when a request has taken effect or failed. */
void backlog_finish(struct backlog *b, const struct rawreq *raw);

/*
 * Whether all write-backs of file id that were queued before since_ns (clock_mono_ns) are
 * finished.  node is one of the file's kernel inodes.  Waits only briefly, and for no write-back.
 */
bool backlog_is_done(struct backlog *b, int device, uint64_t id, uint64_t node, uint64_t since_ns);
/* Whether the latest marker is still in the kernel's queue. */
bool backlog_awaits_marker(const struct backlog *b);

#endif
