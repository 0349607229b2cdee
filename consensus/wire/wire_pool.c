#include "consensus/wire/wire_pool.h"

#include "engine/base/thread_pool.h"

#include <stdlib.h>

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
	struct thread_pool threads GUARDED_BY(mutex);
	bool stop GUARDED_BY(mutex);
	struct pool_slot slot[];
};

static void pool_main(void *arg, uint32_t number, void *memory);

static uint32_t busy_count(const struct wire_pool *p) REQUIRES(p->mutex)
{
	return p->threads.count - p->threads.idle_count;
}

struct wire_pool *wire_pool_new(uint32_t wires_max, wire_serve_fn *serve)
{
	struct wire_pool *p = calloc(1, sizeof *p + wires_max * sizeof *p->slot);

	if (!p)
		return NULL;
	p->serve = serve;
	p->slot_count = wires_max;
	mutex_init(&p->mutex);
	thread_pool_init(&p->threads, (struct thread_pool_config){.mutex = &p->mutex,
								  .run = pool_main,
								  .arg = p,
								  .count_max = UINT32_MAX,
								  .idle_min = 1});
	return p;
}

void wire_pool_free(struct wire_pool *p) NO_TSA
{
	if (!p)
		return;
	mutex_lock(&p->mutex);
	vs_assert(!busy_count(p));
	p->stop = true;
	mutex_unlock(&p->mutex);
	if (p->loop)
		p->loop->ops->stop(p->loop);
	thread_pool_join(&p->threads);
	if (p->loop)
		p->loop->ops->close(p->loop);
	mutex_fini(&p->mutex);
	free(p);
}

static void attend(struct wire_pool *p, struct pool_slot *slot, enum channel_alarm alarm)
	REQUIRES(p->mutex)
{
	const struct pool_slot own = *slot;

	vs_assert(p->threads.idle_count); /* C18 */
	slot->user_count++;
	thread_pool_begin_work(&p->threads);
	/* Otherwise alarms wait for the first thread that finishes its work. */
	(void)thread_pool_keep_idle(&p->threads, 1);
	mutex_unlock(&p->mutex);
	if (wire_attend(own.wire, alarm))
		p->serve(own.arg);
	mutex_lock(&p->mutex);
	thread_pool_end_work(&p->threads);
	slot->user_count--;
}

static void pool_main(void *arg, uint32_t number, void *memory) NO_TSA
{
	struct wire_pool *p = arg;
	bool is_needed = true;

	(void)number;
	(void)memory;
	while (is_needed && !p->stop) {
		enum channel_alarm alarm;
		uint32_t tag = 0;

		mutex_unlock(&p->mutex);
		alarm = p->loop->ops->await(p->loop, THREAD_POOL_IDLE_MS, &tag);
		mutex_lock(&p->mutex);
		vs_assert(tag < p->slot_count);
		if (alarm != CHANNEL_ALARM_OFF && p->slot[tag].wire)
			attend(p, &p->slot[tag], alarm);
		is_needed = alarm != CHANNEL_ALARM_OFF || !thread_pool_has_surplus(&p->threads);
	}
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
	    (thread_pool_keep_idle(&p->threads, 1) || busy_count(p)))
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
	has_enough = thread_pool_keep_idle(&p->threads, count);
	mutex_unlock(&p->mutex);
	return has_enough;
}

uint32_t wire_pool_busy_count(struct wire_pool *p)
{
	uint32_t count;

	mutex_lock(&p->mutex);
	count = busy_count(p);
	mutex_unlock(&p->mutex);
	return count;
}
