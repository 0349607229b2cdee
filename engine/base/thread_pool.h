/*
 * thread_pool: threads that start when they are needed, and end when they have long been idle.
 *
 * The pool keeps the threads and counts the idle ones.  Its owner decides what they wait for and
 * what they do.  A thread is idle from its start, and must be idle when it ends.
 *
 * Thread rule: the owner's mutex guards the pool.  Hold it for every call but init and join.
 */
#ifndef VS_ENGINE_THREAD_POOL_H
#define VS_ENGINE_THREAD_POOL_H

#include "engine/base/thread.h"

#include <stddef.h>

#define THREAD_POOL_IDLE_MS 10000u /* a surplus thread ends after so long without work */

struct thread_pool_config {
	struct mutex *mutex;
	/*
	 * The life of a thread; called and returns with the mutex held.  number is the lowest that
	 * no other thread has.  memory is the thread's own, and is not initialised.
	 */
	void (*run)(void *arg, uint32_t number, void *memory);
	void *arg;
	size_t memory_len; /* allocated with the thread, so that it cannot fail later */
	uint32_t count_max;
	uint32_t count_min;  /* none is surplus unless there are more threads, */
	uint32_t idle_min;   /* and more idle ones */
	uint32_t surplus_ms; /* 0: THREAD_POOL_IDLE_MS */
};

struct thread_pool {
	struct thread_pool_config config;
	struct pool_thread *threads; /* in the order of their numbers */
	struct pool_thread *ended;   /* the last that has ended; it has joined the one before */
	_Atomic uint32_t count, idle_count; /* may be read without the mutex */
	uint32_t reserved_count;
	bool is_closed;
};

void thread_pool_init(struct thread_pool *p, struct thread_pool_config config);
/* Start no more threads, and wait for all.  The owner has told them to end.  May be repeated. */
void thread_pool_join(struct thread_pool *p);

/* Start threads until so many are idle.  False: the pool or the system has no more. */
bool thread_pool_keep_idle(struct thread_pool *p, uint32_t count);
/* Raise count_min by count, and start those threads.  False: there are no more; nothing is held. */
bool thread_pool_reserve(struct thread_pool *p, uint32_t count);
void thread_pool_release(struct thread_pool *p, uint32_t count);
void thread_pool_signal(struct thread_pool *p, int signal);

/* --- for its threads --- */

void thread_pool_begin_work(struct thread_pool *p);
void thread_pool_end_work(struct thread_pool *p);
/* Whether an idle thread could end.  Otherwise it needs no timeout while it waits. */
bool thread_pool_has_surplus(const struct thread_pool *p);
/* Wait for a signal.  False: none came, and this idle thread should end. */
bool thread_pool_wait(struct thread_pool *p, struct cond *c);

#endif
