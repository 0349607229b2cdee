#include "fs/fuse/backlog.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/thread.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdlib.h>
#include <unistd.h>

#define NOT_READING UINT64_MAX
#define POLL_US 20u
#define WAIT_NS UINT64_C(10000000)
#define CACHE_LINE 64u

/* after_ns, here and below: the latest marker that had been read when the read began. */
struct reader {
	_Atomic uint64_t after_ns;
	char padding[CACHE_LINE - sizeof(uint64_t)];
};

struct write_back {
	uint64_t unique, id, after_ns;
};

struct backlog {
	struct reader reader[BACKLOG_READERS];
	_Atomic uint64_t sent_ns, read_ns; /* the latest markers, named by the time of sending */
	struct mutex mutex;
	uint32_t count;
	struct write_back unfinished[RAWREQ_BACKGROUND]; /* the kernel sends no more at a time */
};

struct backlog *backlog_new(void)
{
	struct backlog *b = calloc(1, sizeof *b);

	if (!b)
		return NULL;
	for (uint32_t n = 0; n < BACKLOG_READERS; n++)
		b->reader[n].after_ns = NOT_READING;
	mutex_init(&b->mutex);
	return b;
}

void backlog_free(struct backlog *b)
{
	if (b)
		mutex_fini(&b->mutex);
	free(b);
}

void backlog_begin_read(struct backlog *b, uint32_t reader)
{
	vs_assert(reader < BACKLOG_READERS && b->reader[reader].after_ns == NOT_READING);
	b->reader[reader].after_ns = b->read_ns;
}

void backlog_end_read(struct backlog *b, uint32_t reader, const struct rawreq *raw)
{
	_Atomic uint64_t *after_ns = &b->reader[reader].after_ns;

	vs_assert(*after_ns != NOT_READING);
	if (raw->marker || raw->writes_back) {
		mutex_lock(&b->mutex);
		if (raw->marker && raw->unique > b->read_ns)
			b->read_ns = raw->unique;
		if (raw->writes_back && b->count < RAWREQ_BACKGROUND)
			b->unfinished[b->count++] =
				(struct write_back){raw->unique, raw->inode, *after_ns};
		mutex_unlock(&b->mutex);
	}
	*after_ns = NOT_READING;
}

void backlog_finish(struct backlog *b, const struct rawreq *raw)
{
	if (!raw->writes_back)
		return;
	mutex_lock(&b->mutex);
	for (uint32_t n = 0; n < b->count; n++)
		if (b->unfinished[n].unique == raw->unique)
			b->unfinished[n] = b->unfinished[--b->count];
	mutex_unlock(&b->mutex);
}

/* Whether no request from before since_ns is in the kernel's queue, or on its way to a thread. */
static bool are_all_read(const struct backlog *b, uint64_t since_ns)
{
	if (b->read_ns <= since_ns)
		return false;
	for (uint32_t n = 0; n < BACKLOG_READERS; n++)
		if (b->reader[n].after_ns <= since_ns)
			return false;
	return true;
}

bool backlog_is_done(struct backlog *b, int device, uint64_t id, uint64_t node, uint64_t since_ns)
{
	const uint64_t end_ns = clock_mono_ns() + WAIT_NS;
	struct {
		struct fuse_out_header head;
		struct fuse_notify_retrieve_out retrieve;
	} marker = {{.len = sizeof marker, .error = FUSE_NOTIFY_RETRIEVE}, {.nodeid = node}};
	bool is_done = true;

	for (uint64_t sent_ns = 0; !are_all_read(b, since_ns); usleep(POLL_US)) {
		if (clock_mono_ns() >= end_ns)
			return false;
		/* One at a time is enough, because the kernel wakes the idle readers in turn. */
		if (b->read_ns < sent_ns)
			continue;
		marker.retrieve.notify_unique = sent_ns = clock_mono_ns();
		/* The inode or the connection is gone otherwise, and all write-backs with it. */
		if (write(device, &marker, sizeof marker) < 0)
			return errno != ENOMEM;
		b->sent_ns = sent_ns;
	}
	mutex_lock(&b->mutex);
	for (uint32_t n = 0; n < b->count; n++)
		is_done &= b->unfinished[n].id != id || b->unfinished[n].after_ns > since_ns;
	mutex_unlock(&b->mutex);
	return is_done;
}

bool backlog_awaits_marker(const struct backlog *b)
{
	return b->read_ns < b->sent_ns;
}
