#include "consensus/wire/wire_pool.h"

#include "engine/base/thread.h"

#include <stdlib.h>

#define IDLE_THREAD_MS 10000u

struct pool_thread {
	struct pool_thread *next;
	struct wire_pool *pool;
	pthread_t id;
	bool has_ended;
};

/* Its index is the tag of its alarms.  A late alarm of an earlier wire only costs a wait. */
struct pool_slot {
	struct wire *wire; /* NULL: free */
	void *arg;
	uint32_t user_count;
};

struct wire_pool {
	wire_serve_fn *serve;
	uint32_t slot_count;
	struct channel_loop *loop; /* constant from the first thread on */

	struct mutex mutex;
	struct pool_thread *threads GUARDED_BY(mutex);
	uint32_t idle_count GUARDED_BY(mutex), busy_count GUARDED_BY(mutex);
	bool stop GUARDED_BY(mutex);
	struct pool_slot slot[];
};

static void *pool_main(void *arg);

struct wire_pool *wire_pool_new(uint32_t wires_max, wire_serve_fn *serve)
{
	struct wire_pool *p = calloc(1, sizeof *p + wires_max * sizeof *p->slot);

	if (!p)
		return NULL;
	p->serve = serve;
	p->slot_count = wires_max;
	mutex_init(&p->mutex);
	return p;
}

void wire_pool_free(struct wire_pool *p) NO_TSA
{
	if (!p)
		return;
	mutex_lock(&p->mutex);
	vs_assert(!p->busy_count);
	p->stop = true;
	mutex_unlock(&p->mutex);
	if (p->loop)
		p->loop->ops->stop(p->loop);
	for (struct pool_thread *t; (t = p->threads); free(t)) {
		p->threads = t->next;
		pthread_join(t->id, NULL);
	}
	if (p->loop)
		p->loop->ops->close(p->loop);
	mutex_fini(&p->mutex);
	free(p);
}

static void join_ended(struct wire_pool *p) REQUIRES(p->mutex)
{
	for (struct pool_thread **at = &p->threads, *t; (t = *at);) {
		if (t->has_ended) {
			*at = t->next;
			pthread_join(t->id, NULL);
			free(t);
		} else {
			at = &t->next;
		}
	}
}

static bool keep_idle(struct wire_pool *p, uint32_t count) REQUIRES(p->mutex)
{
	while (p->idle_count < count) {
		struct pool_thread *t = malloc(sizeof *t);

		if (!t)
			return false;
		*t = (struct pool_thread){.next = p->threads, .pool = p};
		if (pthread_create(&t->id, NULL, pool_main, t)) {
			free(t);
			return false;
		}
		p->threads = t;
		p->idle_count++;
	}
	return true;
}

static void attend(struct wire_pool *p, struct pool_slot *slot, enum channel_alarm alarm)
	REQUIRES(p->mutex)
{
	const struct pool_slot own = *slot;

	vs_assert(p->idle_count); /* C18 */
	slot->user_count++;
	p->busy_count++;
	p->idle_count--;
	(void)keep_idle(p, 1); /* else alarms wait for the first thread that finishes its work */
	mutex_unlock(&p->mutex);
	if (wire_attend(own.wire, alarm))
		p->serve(own.arg);
	mutex_lock(&p->mutex);
	p->idle_count++;
	p->busy_count--;
	slot->user_count--;
}

static void *pool_main(void *arg) NO_TSA
{
	struct pool_thread *self = arg;
	struct wire_pool *p = self->pool;
	bool is_needed = true;

	mutex_lock(&p->mutex);
	while (is_needed && !p->stop) {
		enum channel_alarm alarm;
		uint32_t tag = 0;

		mutex_unlock(&p->mutex);
		alarm = p->loop->ops->await(p->loop, IDLE_THREAD_MS, &tag);
		mutex_lock(&p->mutex);
		vs_assert(tag < p->slot_count);
		if (alarm != CHANNEL_ALARM_OFF && p->slot[tag].wire)
			attend(p, &p->slot[tag], alarm);
		is_needed = alarm != CHANNEL_ALARM_OFF || p->idle_count == 1;
	}
	/* From the stop on, the list belongs to wire_pool_free. */
	if (!p->stop)
		join_ended(p);
	p->idle_count--;
	self->has_ended = true;
	mutex_unlock(&p->mutex);
	return NULL;
}

enum vs_err wire_pool_add(struct wire_pool *p, struct channel *channel,
			  _Atomic uint64_t *queued_bytes, void *arg, struct wire **out)
{
	enum vs_err err = VS_ERR_NOMEM;
	uint32_t tag = 0;

	mutex_lock(&p->mutex);
	while (tag < p->slot_count && p->slot[tag].wire)
		tag++;
	if (tag < p->slot_count && channel->ops->join(channel, &p->loop, tag) &&
	    (keep_idle(p, 1) || p->busy_count))
		err = wire_new_joined(channel, queued_bytes, out);
	else
		channel->ops->close(channel);
	if (!err)
		p->slot[tag] = (struct pool_slot){*out, arg, 0};
	mutex_unlock(&p->mutex);
	return err;
}

bool wire_pool_remove(struct wire_pool *p, const struct wire *w)
{
	struct pool_slot *slot = p->slot;
	bool is_unused;

	mutex_lock(&p->mutex);
	while (slot < p->slot + p->slot_count && slot->wire != w)
		slot++;
	vs_assert(slot < p->slot + p->slot_count);
	is_unused = !slot->user_count;
	if (is_unused)
		slot->wire = NULL;
	mutex_unlock(&p->mutex);
	return is_unused;
}

bool wire_pool_keep_idle(struct wire_pool *p, uint32_t count)
{
	bool has_enough;

	mutex_lock(&p->mutex);
	vs_assert(p->loop);
	has_enough = keep_idle(p, count);
	mutex_unlock(&p->mutex);
	return has_enough;
}

uint32_t wire_pool_busy_count(struct wire_pool *p)
{
	uint32_t count;

	mutex_lock(&p->mutex);
	count = p->busy_count;
	mutex_unlock(&p->mutex);
	return count;
}
