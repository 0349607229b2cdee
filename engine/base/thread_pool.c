#include "engine/base/thread_pool.h"

#include "engine/base/lack.h"

#include <signal.h>
#include <stdlib.h>

struct pool_thread {
	struct pool_thread *next;
	struct thread_pool *pool;
	pthread_t id;
	uint32_t number;
	max_align_t memory[];
};

void thread_pool_init(struct thread_pool *p, struct thread_pool_config config)
{
	vs_assert(config.mutex && config.run && config.count_min <= config.count_max);
	if (!config.surplus_ms)
		config.surplus_ms = THREAD_POOL_IDLE_MS;
	*p = (struct thread_pool){.config = config};
}

static void join(struct pool_thread *t)
{
	if (t)
		vs_assert(!pthread_join(t->id, NULL));
	free(t);
}

void thread_pool_join(struct thread_pool *p) NO_TSA
{
	mutex_lock(p->config.mutex);
	p->is_closed = true;
	while (p->threads) {
		struct pool_thread *t = p->threads;

		p->threads = t->next;
		mutex_unlock(p->config.mutex);
		join(t);
		mutex_lock(p->config.mutex);
	}
	mutex_unlock(p->config.mutex);
	join(p->ended);
	p->ended = NULL;
	vs_assert(!p->count);
}

static void *thread_main(void *arg) NO_TSA
{
	struct pool_thread *self = arg, *earlier = NULL;
	struct thread_pool *p = self->pool;

	mutex_lock(p->config.mutex);
	p->config.run(p->config.arg, self->number, self->memory);
	vs_assert(p->idle_count);
	p->idle_count--;
	p->count--;
	/* Once the pool is closed, the list belongs to thread_pool_join. */
	if (!p->is_closed) {
		struct pool_thread **at = &p->threads;

		while (*at != self)
			at = &(*at)->next;
		*at = self->next;
		earlier = p->ended;
		p->ended = self;
	}
	mutex_unlock(p->config.mutex);
	join(earlier);
	return NULL;
}

static bool start_thread(struct thread_pool *p)
{
	struct pool_thread **at = &p->threads, *t;
	uint32_t number = 0;

	if (p->is_closed || p->count == p->config.count_max)
		return false;
	for (; *at && (*at)->number == number; at = &(*at)->next)
		number++;
	t = malloc(sizeof *t + p->config.memory_len);
	if (!t)
		return false;
	*t = (struct pool_thread){.next = *at, .pool = p, .number = number};
	if (pthread_create(&t->id, NULL, thread_main, t)) {
		lack_doubt_threads();
		free(t);
		return false;
	}
	*at = t;
	p->count++;
	p->idle_count++;
	return true;
}

bool thread_pool_keep_idle(struct thread_pool *p, uint32_t count)
{
	while (p->idle_count < count)
		if (!start_thread(p))
			return false;
	return true;
}

bool thread_pool_reserve(struct thread_pool *p, uint32_t count)
{
	while (p->count < p->config.count_min + p->reserved_count + count)
		if (!start_thread(p))
			return false;
	p->reserved_count += count;
	return true;
}

void thread_pool_release(struct thread_pool *p, uint32_t count)
{
	vs_assert(count <= p->reserved_count);
	p->reserved_count -= count;
}

void thread_pool_signal(struct thread_pool *p, int signal)
{
	vs_assert(!p->is_closed);
	for (const struct pool_thread *t = p->threads; t; t = t->next)
		pthread_kill(t->id, signal);
}

void thread_pool_begin_work(struct thread_pool *p)
{
	vs_assert(p->idle_count);
	p->idle_count--;
}

void thread_pool_end_work(struct thread_pool *p)
{
	vs_assert(p->idle_count < p->count);
	p->idle_count++;
}

bool thread_pool_has_surplus(const struct thread_pool *p)
{
	return p->idle_count > p->config.idle_min && p->count > p->config.count_min;
}

bool thread_pool_wait(struct thread_pool *p, struct cond *c) NO_TSA
{
	if (!thread_pool_has_surplus(p)) {
		cond_wait(c, p->config.mutex);
		return true;
	}
	return cond_wait_ms(c, p->config.mutex, p->config.surplus_ms) ||
	       !thread_pool_has_surplus(p) || p->count <= p->config.count_min + p->reserved_count;
}
