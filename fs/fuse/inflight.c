#include "fs/fuse/inflight.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/hash.h"
#include "engine/base/thread.h"
#include "fs/coherence/written.h"
#include "fs/fuse/rawreq.h"
#include "fs/record/loss.h"
#include "fs/state/handle_table.h"
#include "fs/state/redo.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <unistd.h>

#define REPEATS_MAX 3u /* the request may be what crashes the workers */
#define PAGE_BYTES 4096u
#define SMALL_BYTES 65536u /* of a body, which most requests do not exceed */
#define POLL_US 1000u
#define INTERRUPT_BIT 1u /* FUSE_INT_REQ_BIT in fs/fuse/dev.c */
#define REQUEST_MAX (RAWREQ_MAX_WRITE + 4096)
_Static_assert(INFLIGHT_BODY_BYTES == RAWREQ_MAX_WRITE, "any write can be repeated");
_Static_assert(INFLIGHT_SLOTS - 1 <= UINT16_MAX, "the padding of a header names its slot");

struct receiver {
	LIST_ENTRY(receiver) link;
	pthread_t thread;
};

static struct inflight *inflight;
static int device;
static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER}; /* of what follows */
static uint32_t free_slots, to_repeat, to_fail;
static struct hash_link links[INFLIGHT_SLOTS];
static struct hash unanswered; /* the links of the slots that this worker serves, by request */
static uint32_t changes;       /* unanswered requests for which is_change holds */
static bool body_is_used[INFLIGHT_BODIES], body_is_touched[INFLIGHT_BODIES];
static LIST_HEAD(receiver_list, receiver) readers;
static bool paused, keeps_inherited;

static enum rawreq_effect effect_of(const struct inflight_slot *s)
{
	return rawreq_kind_of(rawreq_base_opcode(s->head.opcode)).effect;
}

static bool is_release(const struct inflight_slot *s)
{
	return effect_of(s) == RAWREQ_RELEASES;
}

static bool is_cached_write(const struct inflight_slot *s)
{
	return s->head.opcode == FUSE_WRITE &&
	       !(s->write.write_flags & (FUSE_WRITE_CACHE | FUSE_WRITE_LOCKOWNER));
}

static bool is_change(const struct inflight_slot *s)
{
	if (s->head.opcode == FUSE_OPEN)
		return s->flags & O_TRUNC;
	return effect_of(s) == RAWREQ_READS ? s->head.len > sizeof s->request : !is_release(s);
}

static size_t capacity(const struct inflight_slot *s)
{
	return sizeof s->request + (s->body ? INFLIGHT_BODY_BYTES : 0);
}

/*
 * On a single node the kernel holds its inode lock during these, and places each write.  In a
 * cluster only a write-back is checked against the changes of other mounts (V12).
 */
static bool is_idempotent(const struct inflight_slot *s)
{
	if (inflight->shared)
		return s->head.opcode == FUSE_WRITE && (s->write.write_flags & FUSE_WRITE_CACHE);
	return s->head.opcode == FUSE_WRITE || s->head.opcode == FUSE_FALLOCATE ||
	       s->head.opcode == FUSE_SETATTR;
}

/* Whether its operation names its decisive transaction, if it has one (handle_table.h). */
static bool caches_reply(const struct inflight_slot *s)
{
	const uint32_t attributes = FATTR_MODE | FATTR_UID | FATTR_GID | FATTR_ATIME | FATTR_MTIME;

	if (!inflight->has_reply_cache)
		return false;
	if (s->head.opcode == FUSE_SETATTR) /* a size and other attributes take two transactions */
		return !((s->flags & FATTR_SIZE) && (s->flags & attributes));
	if (s->head.opcode == FUSE_OPEN)
		return s->flags & O_TRUNC;
	return effect_of(s) == RAWREQ_MAKES || effect_of(s) == RAWREQ_RELINKS;
}

/* It may be from the last worker (own_call.h), and a repetition would then clear set-id bits. */
static bool is_empty_chown(const struct inflight_slot *s)
{
	return s->head.opcode == FUSE_SETATTR && !s->flags;
}

/* Whether the file system notes the progress of s.  Others have begun when they are read. */
static bool notes_progress(const struct inflight_slot *s)
{
	return s->head.opcode == FUSE_READ || (s->head.opcode == FUSE_WRITE && !is_idempotent(s));
}

static bool can_repeat(const struct inflight_slot *s)
{
	return s->head.len <= capacity(s) && !s->doomed_ns && !s->is_unrepeatable &&
	       (s->progress != REQUEST_BEGUN || !is_change(s) || is_idempotent(s) ||
		caches_reply(s));
}

static bool needs_reply(const struct inflight_slot *s)
{
	return s->head.len && effect_of(s) != RAWREQ_TELLS;
}

/* --- lists of slots --- */

static void push(uint32_t *list, struct inflight_slot *s)
{
	s->next = *list;
	*list = (uint32_t)(s - inflight->slot) + 1;
}

static struct inflight_slot *pop(uint32_t *list)
{
	struct inflight_slot *s = *list ? &inflight->slot[*list - 1] : NULL;

	if (s)
		*list = s->next;
	return s;
}

/* A killed thread cannot fault pages in for the request that it takes, so touch them first. */
static void touch_body(uint32_t n)
{
	/* They may be swapped out, but to touch all each time would slow every request. */
	const uint32_t end = body_is_touched[n] ? SMALL_BYTES : INFLIGHT_BODY_BYTES;

	for (uint32_t off = 0; off < end; off += PAGE_BYTES)
		inflight->body[n][off] = 0;
	inflight->body[n][end - 1] = 0;
	body_is_touched[n] = true;
}

static void prepare_slot(struct inflight_slot *s)
{
	const bool *unused = memchr(body_is_used, 0, sizeof body_is_used);

	s->request[0] = 0;
	s->progress = REQUEST_NOT_BEGUN;
	if (!unused)
		return;
	s->body = (uint16_t)(unused - body_is_used + 1);
	body_is_used[s->body - 1] = true;
	touch_body(s->body - 1u);
}

static void free_body(struct inflight_slot *s)
{
	if (s->body)
		body_is_used[s->body - 1] = false;
	s->body = 0;
}

static void free_slot(struct inflight_slot *s)
{
	s->request[0] = s->request[1] = s->doomed_ns = s->repeats = 0;
	s->is_repeated = s->is_unrepeatable = false;
	free_body(s);
	push(&free_slots, s);
}

/* Where that request stands in a list that ascends, or would. */
static uint32_t *place_of(uint32_t *list, uint64_t unique)
{
	while (*list && inflight->slot[*list - 1].head.unique < unique)
		list = &inflight->slot[*list - 1].next;
	return list;
}

static bool is_at(const uint32_t *place, uint64_t unique)
{
	return *place && inflight->slot[*place - 1].head.unique == unique;
}

static void insert(uint32_t *list, struct inflight_slot *s)
{
	push(place_of(list, s->head.unique), s);
}

/* --- inherited requests --- */

/* False: the kernel does not wait for that request. */
static bool reply(uint64_t unique, int error)
{
	const struct fuse_out_header head = {sizeof head, -error, unique};

	return write(device, &head, sizeof head) > 0 || errno != ENOENT;
}

/* Programs may have seen the bytes of a write that comes from the kernel's pages. */
static void note_failed_write(const struct inflight_slot *s)
{
	struct handle_entry *e =
		s->head.opcode == FUSE_WRITE ? handle_table_find(s->write.fh) : NULL;

	if (!e)
		return;
	e->file.empty = false;
	e->file.logged &= !(s->write.write_flags & FUSE_WRITE_CACHE) &&
			  (inflight->shared || !(s->write.flags & O_APPEND));
	e->file.stored |= s->write.write_flags & FUSE_WRITE_CACHE;
	if (!(s->write.write_flags & FUSE_WRITE_LOCKOWNER) && e->file.loss < LOSS_REFUSED) {
		e->file.sealed = false;
		e->file.unsaved = e->file.visible = true;
	}
	/* The append may have happened, and its caller may get a short count (fuse_reply.c). */
	if (s->progress != REQUEST_NOT_BEGUN && (s->write.flags & O_APPEND) &&
	    e->file.loss < LOSS_REFUSED)
		e->file.loss = LOSS_FENCED;
}

static void note_interruption(const struct inflight_slot *s)
{
	const uint64_t node = rawreq_base_opcode(s->head.opcode) == FUSE_COPY_FILE_RANGE
				      ? s->copy.nodeid_out
				      : s->head.nodeid;
	const uint64_t id = rawreq_object_of(inflight->root, node);

	for (struct handle_entry *e = NULL; (e = handle_table_next_of(e, HANDLE_FILE));)
		if (e->file.id == id)
			e->file.interrupted = true;
	if (!s->doomed_ns && !inflight->shared)
		(void)handle_table_add(&(struct handle_entry){.kind = HANDLE_DOUBT, .doubt = id});
}

/* The request is going to fail. */
static void doom(struct inflight_slot *s)
{
	note_failed_write(s);
	if (s->progress != REQUEST_NOT_BEGUN)
		note_interruption(s);
	if (!s->doomed_ns)
		s->doomed_ns = clock_mono_ns();
}

/*
 * The worker may have died between its reply and freeing the slot.  EAGAIN for a request's
 * interrupt finds that out, and has the kernel send the interrupt again if there was one.
 */
static void inherit(struct inflight_slot *s)
{
	if (s->body)
		body_is_used[s->body - 1] = true;
	if (!needs_reply(s) || !reply(s->head.unique | INTERRUPT_BIT, EAGAIN)) {
		free_slot(s);
	} else if (is_release(s) && !handle_table_find(s->handle)) {
		(void)reply(s->head.unique, 0);
		free_slot(s);
	} else if (is_empty_chown(s)) {
		(void)reply(s->head.unique, EIO);
		free_slot(s);
	} else if (can_repeat(s) &&
		   (s->repeats < REPEATS_MAX || is_release(s) || s->head.opcode == FUSE_SETLKW)) {
		if (s->progress == REQUEST_BUFFERED)
			redo_take_back(s->head.unique);
		insert(&to_repeat, s);
	} else {
		doom(s);
		insert(&to_fail, s);
	}
}

void inflight_open(struct inflight *memory, int fd)
{
	vs_assert(!inflight && memory->used <= INFLIGHT_SLOTS);
	inflight = memory;
	device = fd;
	for (uint32_t n = 0; n < inflight->used; n++)
		inherit(&inflight->slot[n]);
	for (struct handle_entry *e = NULL; (e = handle_table_next(e));) {
		const bool repeats = is_at(place_of(&to_repeat, e->request), e->request);
		const bool fails = is_at(place_of(&to_fail, e->request), e->request);

		if (e->kind == HANDLE_REPLY ? !repeats : repeats || fails)
			handle_table_remove(e);
	}
}

void inflight_settle(void (*settle)(void *arg, struct outcome *o), void *arg)
{
	mutex_lock(&mutex);
	for (struct handle_entry *e = NULL; (e = handle_table_next_of(e, HANDLE_REPLY));) {
		uint32_t *place = place_of(&to_repeat, e->request);
		struct inflight_slot *s;

		vs_assert(is_at(place, e->request));
		s = &inflight->slot[*place - 1];
		settle(arg, &e->reply.outcome);
		if (e->reply.outcome.state == OUTCOME_UNKNOWN) {
			doom(s);
			*place = s->next;
			insert(&to_fail, s);
			handle_table_remove(e);
		} else if (e->reply.outcome.state == OUTCOME_APPLIED &&
			   s->progress == REQUEST_BUFFERED) {
			s->progress = REQUEST_WRITTEN;
		}
	}
	mutex_unlock(&mutex);
}

void inflight_reset_repeats(struct inflight *memory)
{
	for (uint32_t n = 0; n < memory->used; n++)
		memory->slot[n].repeats = 0;
}

static void fail_first(uint32_t *list)
{
	struct inflight_slot *s = &inflight->slot[*list - 1];

	(void)reply(s->head.unique, EIO);
	*list = s->next;
	free_slot(s);
}

static void fail_all(uint32_t *list) REQUIRES(mutex)
{
	while (*list) {
		struct inflight_slot *s = &inflight->slot[*list - 1];

		if (is_change(s))
			doom(s);
		if (inflight->has_reply_cache)
			handle_table_remove(reply_cache_find(s->head.unique));
		if (is_release(s))
			list = &s->next;
		else
			fail_first(list);
	}
}

void inflight_fail_inherited(struct fs *fs, uint32_t wait_ms)
{
	while (to_fail) {
		const struct inflight_slot *s = &inflight->slot[to_fail - 1];

		while (clock_mono_ns() - s->doomed_ns < wait_ms * UINT64_C(1000000))
			usleep(10 * POLL_US);
		if (is_cached_write(s))
			written_failure(fs, handle_table_find(s->write.fh)->handle, s->write.offset,
					s->write.size);
		mutex_lock(&mutex);
		fail_first(&to_fail);
		mutex_unlock(&mutex);
	}
}

/* --- reading --- */

/* The bytes beyond the slot's capacity go to their place in buf. */
static ssize_t read_request(struct inflight_slot *s, uint8_t *buf, size_t len)
{
	const struct iovec parts[] = {{s->request, sizeof s->request},
				      {s->body ? inflight->body[s->body - 1] : buf,
				       capacity(s) - sizeof s->request},
				      {buf + capacity(s), len - capacity(s)}};
	const ssize_t got = readv(device, parts, sizeof parts / sizeof *parts);

	return got < 0 ? -errno : got;
}

static void copy_request(const struct inflight_slot *s, uint8_t *buf)
{
	const size_t head = sizeof s->request, len = s->head.len;

	memcpy(buf, s->request, head);
	if (s->body && len > head)
		memcpy(buf + head, inflight->body[s->body - 1],
		       (len < capacity(s) ? len : capacity(s)) - head);
}

/* *out stays NULL unless a request came that needs a reply.  The mutex is released meanwhile. */
static ssize_t receive(void *buf, size_t len, struct inflight_slot **out) REQUIRES(mutex)
{
	struct receiver self = {.thread = pthread_self()};
	struct inflight_slot *s = paused ? NULL : pop(&free_slots);
	ssize_t got;

	if (!s && !paused && inflight->used < INFLIGHT_SLOTS)
		s = &inflight->slot[inflight->used++];
	if (!s)
		return -EAGAIN;
	prepare_slot(s);
	LIST_INSERT_HEAD(&readers, &self, link);
	mutex_unlock(&mutex);
	got = read_request(s, buf, len);
	copy_request(s, buf);
	mutex_lock(&mutex);
	LIST_REMOVE(&self, link);
	if (s->head.len <= sizeof s->request)
		free_body(s);
	if (got > 0 && needs_reply(s))
		*out = s;
	else
		free_slot(s);
	return got;
}

void inflight_refuse(uint32_t wait_ms)
{
	struct pollfd p = {.fd = device, .events = POLLIN};
	struct inflight_slot *s = NULL;
	const int flags = fcntl(device, F_GETFL);
	void *buf = malloc(REQUEST_MAX);

	/* A caller that is killed withdraws its request. */
	(void)poll(&p, 1, (int)wait_ms);
	(void)fcntl(device, F_SETFL, flags | O_NONBLOCK);
	mutex_lock(&mutex);
	if (buf && receive(buf, REQUEST_MAX, &s) > 0 && s)
		insert(is_release(s) ? &to_repeat : &to_fail, s);
	fail_all(&to_fail);
	if (!keeps_inherited)
		fail_all(&to_repeat);
	mutex_unlock(&mutex);
	(void)fcntl(device, F_SETFL, flags);
	free(buf);
}

void inflight_keep_inherited(void)
{
	mutex_lock(&mutex);
	keeps_inherited = true;
	mutex_unlock(&mutex);
}

ssize_t inflight_read(int fd, void *buf, size_t len, void *unused)
{
	struct inflight_slot *s;
	ssize_t got;

	(void)unused;
	vs_assert(fd == device && len > sizeof s->request + INFLIGHT_BODY_BYTES);
	mutex_lock(&mutex);
	s = pop(&to_repeat);
	if (s) {
		vs_assert(can_repeat(s)); /* V20 */
		s->repeats++;
		s->is_repeated = true;
		if (s->progress == REQUEST_BUFFERED)
			s->progress = REQUEST_NOT_BEGUN;
		got = s->head.len;
		copy_request(s, buf);
	} else {
		got = receive(buf, len, &s);
	}
	if (s) {
		hash_add(&unanswered, &links[s - inflight->slot], s->head.unique);
		((struct fuse_in_header *)buf)->padding = (uint16_t)(s - inflight->slot);
		changes += is_change(s);
		if (!notes_progress(s))
			s->progress = REQUEST_BEGUN;
	}
	mutex_unlock(&mutex);
	if (got == -EAGAIN)
		usleep(10 * POLL_US);
	if (got >= 0)
		return got;
	errno = (int)-got;
	return -1;
}

struct inflight_slot *inflight_slot_of(const struct fuse_in_header *head)
{
	const bool has_slot = inflight && rawreq_kind_of(head->opcode).effect != RAWREQ_TELLS;
	struct inflight_slot *s = has_slot ? &inflight->slot[head->padding] : NULL;

	vs_assert(!s || s->head.unique == head->unique);
	return s;
}

_Atomic uint8_t *inflight_progress(struct inflight_slot *s)
{
	return s && inflight->shared && notes_progress(s) ? &s->progress : NULL;
}

bool inflight_caches_reply(const struct inflight_slot *s)
{
	return s && inflight->has_reply_cache &&
	       (caches_reply(s) || (s->head.opcode == FUSE_WRITE && notes_progress(s)));
}

bool inflight_is_applied(const struct inflight_slot *s)
{
	return inflight_caches_reply(s) && s->is_repeated &&
	       reply_cache_is_applied(reply_cache_find(s->head.unique));
}

ssize_t inflight_write(int fd, struct iovec *iov, int count, void *unused)
{
	const ssize_t written = writev(fd, iov, count);
	const struct fuse_out_header *head = iov->iov_base;
	struct hash_link *link;

	(void)unused;
	if (!inflight)
		return written;
	mutex_lock(&mutex);
	link = hash_find(&unanswered, head->unique);
	if (link) {
		hash_remove(&unanswered, link);
		changes -= is_change(&inflight->slot[link - links]);
		free_slot(&inflight->slot[link - links]);
	}
	mutex_unlock(&mutex);
	return written;
}

/* --- a planned restart --- */

bool inflight_pause(uint32_t wait_ms)
{
	bool quiet = false;

	for (uint32_t ms = 0; ms < wait_ms && !quiet; ms++) {
		mutex_lock(&mutex);
		paused = true;
		for (const struct receiver *r = LIST_FIRST(&readers); r; r = LIST_NEXT(r, link))
			pthread_kill(r->thread, SIGUSR2);
		quiet = LIST_EMPTY(&readers) && !changes && !to_repeat;
		if (quiet)
			inflight_reset_repeats(inflight);
		mutex_unlock(&mutex);
		usleep(POLL_US);
	}
	return quiet;
}

void inflight_continue(void)
{
	mutex_lock(&mutex);
	paused = false;
	mutex_unlock(&mutex);
}
