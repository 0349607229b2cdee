#include "consensus/node/node_writer.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_space.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define SLOW_MS 50u      /* a batch is slow if it takes so long, and as long again for each MiB */
#define FORGET_MS 10000u /* without a further batch, a run of slow ones ends after this */

/* A raft_write that owns the payloads of its entries. */
struct job {
	struct job *next;
	uint64_t seq, last_index, last_term;
	bool leads, hard_set;
	struct raft_hard hard;
	uint64_t truncate_from, first, repair_first;
	uint32_t count, repair_count;
	struct window_slot entry[]; /* the repaired entries, then the new ones */
};

struct node_writer {
	struct job *head, **tail;
	uint32_t queued;
	bool busy;
	uint64_t began_ms, allowance_ms; /* of the batch under way */
	uint64_t ended_ms, last_ms;      /* of the last batch, and how long it took */
	uint64_t slow_count, slow_ms;    /* the run of slow batches that ends with it */
};

struct node_writer *node_writer_new(void)
{
	struct node_writer *w = calloc(1, sizeof *w);

	if (w)
		w->tail = &w->head;
	return w;
}

static void job_free(struct job *job)
{
	for (uint32_t i = 0; i < job->repair_count + job->count; i++)
		payload_drop(job->entry[i].p);
	free(job);
}

void node_writer_free(struct node_writer *w)
{
	while (w && w->head) {
		struct job *job = w->head;

		w->head = job->next;
		job_free(job);
	}
	free(w);
}

/* --- queueing --- */

/* A new reference to the payload of entry index. */
static struct payload *take_payload(const struct node_entries *entries, uint64_t index)
{
	vs_assert(entries && index >= entries->first && index - entries->first < entries->count);
	payload_take(entries->payload[index - entries->first]);
	return entries->payload[index - entries->first];
}

static void add_entries(struct node *n, const struct raft_write *w,
			const struct node_entries *entries, struct job *job) REQUIRES(n->mutex)
{
	for (uint32_t i = 0; i < w->count; i++) {
		const struct raft_entry *e = &w->entries[i];
		struct payload *p = entries ? take_payload(entries, w->first + i) : payload_own(e);
		uint64_t term = w->term ? w->term : e->term;

		if (!p) {
			node_fail(n, VS_ERR_NOMEM);
			return;
		}
		if (p->type == RAFT_ENTRY_CONFIG) {
			struct membership m;

			/* The core keeps only the last one, but a message may bring several. */
			vs_assert(!membership_decode(&m, bytes_of(e->data, e->len)));
			node_members_append(n, w->first + i, &m);
		}
		job->entry[job->repair_count + job->count++] = (struct window_slot){term, p};
		node_log_append(n, term, p);
	}
}

void node_writer_submit(struct node *n, const struct raft_write *w,
			const struct node_entries *entries)
{
	struct node_writer *writer = n->writer;
	struct job *job =
		calloc(1, sizeof *job + (w->count + w->repair_count) * sizeof job->entry[0]);

	vs_assert(w->seq && !w->reset);
	if (!job) {
		node_fail(n, VS_ERR_NOMEM);
		return;
	}
	*job = (struct job){.seq = w->seq,
			    .last_index = w->last_index,
			    .last_term = w->last_term,
			    .leads = n->st.role == RAFT_LEADER,
			    .hard_set = w->hard_set,
			    .hard = w->hard,
			    .truncate_from = w->truncate_from,
			    .first = w->first,
			    .repair_first = w->repair_first,
			    .repair_count = w->repair_count};
	if (w->truncate_from) {
		node_log_truncate(n, w->truncate_from, w->seq);
		node_members_truncate(n, w->truncate_from);
	}
	node_log_trim(n);
	for (uint32_t i = 0; i < w->repair_count; i++)
		job->entry[i] = (struct window_slot){w->repair[i].term,
						     take_payload(entries, w->repair_first + i)};
	add_entries(n, w, entries, job);
	*writer->tail = job;
	writer->tail = &job->next;
	writer->queued++;
}

uint32_t node_writer_queued(const struct node *n)
{
	return n->writer->queued;
}

bool node_writer_is_busy(const struct node *n)
{
	return n->writer->busy;
}

uint64_t node_writer_busy_ms(const struct node *n)
{
	return n->writer->busy ? n->now_ms - n->writer->began_ms : 0;
}

bool node_writer_is_due(const struct node *n)
{
	return n->writer->queued && !n->writer->busy && !n->failed;
}

/* --- the pace of the disk --- */

/* The time that the batch under way has taken beyond its allowance.  A full disk is not slow. */
static uint64_t excess_ms(const struct node *n) REQUIRES(n->mutex)
{
	uint64_t ms = node_space_is_blocked(n) ? 0 : node_writer_busy_ms(n);

	return ms > n->writer->allowance_ms ? ms - n->writer->allowance_ms : 0;
}

struct node_writer_pace node_writer_pace(const struct node *n)
{
	const struct node_writer *w = n->writer;
	uint64_t count = w->slow_count, sum_ms = w->slow_ms, current_ms = excess_ms(n);

	if (!w->busy && n->now_ms - w->ended_ms >= FORGET_MS)
		return (struct node_writer_pace){0};
	if (current_ms >= SLOW_MS) {
		count++;
		sum_ms += current_ms;
	}
	return (struct node_writer_pace){(uint32_t)(count ? sum_ms / count : w->last_ms), sum_ms};
}

static void begin_batch(struct node *n) REQUIRES(n->mutex)
{
	struct node_writer *w = n->writer;
	uint64_t bytes = 0;

	for (const struct job *job = w->head; job; job = job->next)
		for (uint32_t i = 0; i < job->repair_count + job->count; i++)
			bytes += job->entry[i].p->len;
	w->busy = true;
	w->began_ms = node_now(n);
	w->allowance_ms = bytes * SLOW_MS >> 20;
	if (w->began_ms - w->ended_ms >= FORGET_MS)
		w->slow_count = w->slow_ms = 0;
}

static void end_batch(struct node *n) REQUIRES(n->mutex)
{
	struct node_writer *w = n->writer;

	w->ended_ms = node_now(n);
	w->last_ms = excess_ms(n);
	w->slow_count = w->last_ms < SLOW_MS ? 0 : w->slow_count + 1;
	w->slow_ms = w->last_ms < SLOW_MS ? 0 : w->slow_ms + w->last_ms;
	w->busy = false;
}

/* --- writing --- */

/*
 * Entries that the cluster has ordered must reach this disk, so the writer waits while it is
 * full.  The core then sees a disk that hangs, and gives up leadership.
 */
static enum vs_err await_space(struct node *n, const struct job *job) EXCLUDES(n->mutex)
{
	uint64_t bytes = 0, data = 0;
	/* A leader admits none of these once it is exhausted, so the ballast has room for them. */
	bool is_own = job->leads;
	bool use_reserve;

	for (uint32_t i = 0; i < job->count; i++) {
		bytes += job->entry[job->repair_count + i].p->len;
		data += job->entry[job->repair_count + i].p->e.data.len;
		is_own &= !job->entry[job->repair_count + i].p->origin;
	}
	/* Only a leader releases the log that the nodes keep, so it must not wait for that. */
	use_reserve = !data || job->leads;
	for (bool first = true;; first = false) {
		enum vs_err err = (data || !is_own) && replog_is_exhausted(n->store)
					  ? VS_ERR_NOSPC
					  : replog_room(n->store, bytes, job->count, use_reserve);
		uint64_t until;

		if (err != VS_ERR_NOSPC)
			return err;
		if (first)
			node_notify(n, NODE_NEWS_DISK,
				    "the disk is full: this node writes nothing");
		mutex_lock(&n->mutex);
		node_space_set_blocked(n, true);
		until = node_now(n) + NODE_DISK_FULL_WAIT_MS;
		while (!node_has_ended(n) && node_pause(n, &n->cond.write, until))
			;
		err = node_has_ended(n) ? VS_ERR_STOPPED : VS_OK;
		mutex_unlock(&n->mutex);
		if (err)
			return err;
	}
}

static enum vs_err write_job(struct node *n, const struct job *job) EXCLUDES(n->mutex)
{
	struct replog_entry e[MESSAGE_ENTRIES_MAX];
	uint32_t repairs = job->repair_count, all = repairs + job->count;
	struct replog_write w = {.hard_set = job->hard_set,
				 .hard = node_log_hard_state(&job->hard),
				 .truncate_from = job->truncate_from,
				 .entries = e + repairs,
				 .count = job->count,
				 .repair = e,
				 .repair_count = repairs};
	enum vs_err err = job->count ? await_space(n, job) : VS_OK;

	vs_assert(all <= MESSAGE_ENTRIES_MAX);
	for (uint32_t i = 0; i < all; i++) {
		e[i] = job->entry[i].p->e;
		e[i].index = i < repairs ? job->repair_first + i : job->first + i - repairs;
		e[i].term = job->entry[i].term;
	}
	return err ? err : replog_write(n->store, &w);
}

/* Write and free the jobs, then sync once. */
static enum vs_err write_jobs(struct node *n, struct job *jobs, struct raft_event *durable)
	EXCLUDES(n->mutex)
{
	enum vs_err err = VS_OK;

	while (jobs) {
		struct job *job = jobs;

		jobs = job->next;
		if (!err)
			err = write_job(n, job);
		if (!err) {
			/*
			 * Entries that others have made durable are applied during the sync if a
			 * call waits for them.  Otherwise that follows the sync, or the next tick.
			 */
			mutex_lock(&n->mutex);
			node_log_note_written(n, job->seq, job->last_index);
			if (node_apply_is_due(n) && node_apply_is_awaited(n))
				cond_signal(&n->cond.apply);
			mutex_unlock(&n->mutex);
		}
		*durable = (struct raft_event){.type = RAFT_DURABLE,
					       .u.durable = {job->seq, job->last_index,
							     job->last_term}};
		job_free(job);
	}
	return err ? err : replog_sync(n->store);
}

enum vs_err node_writer_flush(struct node *n, struct raft_event *durable)
{
	struct node_writer *w = n->writer;
	struct job *jobs = w->head;
	enum vs_err err;

	vs_assert(jobs && !w->busy);
	begin_batch(n);
	w->head = NULL;
	w->tail = &w->head;
	w->queued = 0;
	mutex_unlock(&n->mutex);
	err = write_jobs(n, jobs, durable);
	mutex_lock(&n->mutex);
	end_batch(n);
	node_space_set_blocked(n, false);
	return err;
}
