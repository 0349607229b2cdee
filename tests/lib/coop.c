/*
 * Stacks come from ucontext, turns are setjmp and longjmp, which need no system
 * call (as in QEMU's coroutines).  A lock is what this file writes into the
 * memory of the pthread type; all zeros is a free one, as the initializers say.
 */
#undef _FORTIFY_SOURCE /* longjmp to another stack is meant */
#include "tests/lib/coop.h"

#include "engine/base/assert.h"
#include "tests/lib/rand.h"

#include <errno.h>
#include <link.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#if defined(__SANITIZE_ADDRESS__)
#define ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define ASAN 1
#endif
#endif
#ifdef ASAN
#include <sanitizer/asan_interface.h>
#include <sanitizer/common_interface_defs.h>
#endif

#define FIBERS 8192u
#define GROUPS 8u
#define STACK_BYTES (1u << 20)
#define LOCALS_BYTES 1024u
#define TURN_NS 1000u
#define START_NS UINT64_C(1000000000)
#define REAL_NS UINT64_C(1600000000000000000) /* of 1970 at time 0 */
#define NEVER UINT64_MAX

struct fiber {
	const void *waits; /* for a lock, a condition, an end or the time; NULL: it can go on */
	bool used, fresh, ended, timed_out, detached;
	uint32_t group;
	sigjmp_buf at;
	void *stack; /* kept for the next one; a fresh one's ucontext_t is at its far end */
	void *(*entry)(void *arg);
	void *arg, *result;
	const void *stack_low; /* for ASan */
	size_t stack_bytes;
	void *fake_stack;
};

/* The program's own thread-local segment; that of a library stays shared. */
static struct {
	uint8_t *live;
	size_t bytes; /* 0: shared */
	uint8_t initial[LOCALS_BYTES];
	struct {
		int error;
		uint8_t bytes[LOCALS_BYTES];
	} saved[FIBERS];
} locals;

/* What is in the memory of the pthread types. */
struct lock {
	struct fiber *owner; /* who may write */
	uint32_t readers, waiting, writers_waiting;
};
struct condition {
	uint32_t waiting;
};
_Static_assert(sizeof(struct lock) <= sizeof(pthread_mutex_t), "fits");
_Static_assert(sizeof(struct lock) <= sizeof(pthread_rwlock_t), "fits");

static struct fiber fiber[FIBERS] = {{.used = true}};
static uint64_t wake_ns[FIBERS] = {NEVER}; /* apart from the rest: it is searched often */
static uint32_t fibers = 1;                /* entries that were ever used */
static struct fiber *self = fiber;
static uint64_t awake[FIBERS / 64] = {1}; /* a bit for each that waits for nothing */
static uint64_t now_ns = START_NS, next_wake_ns = NEVER;
static uint64_t trace, turns;
static struct rnd rnd;
static uint64_t paused_ns[GROUPS]; /* until then */
static uint32_t calm, left;        /* locks until the turn ends; 0: it does not */
static uint32_t preempt_locks, preempt_us;

/* The linker sends the calls of all objects here (--wrap). */
int __wrap_pthread_create(pthread_t *out, const pthread_attr_t *attr, void *(*entry)(void *),
			  void *arg);
int __wrap_pthread_join(pthread_t t, void **result);
int __wrap_pthread_detach(pthread_t t);
pthread_t __wrap_pthread_self(void);
int __wrap_pthread_mutex_init(pthread_mutex_t *m, const pthread_mutexattr_t *attr);
int __wrap_pthread_mutex_destroy(pthread_mutex_t *m);
int __wrap_pthread_mutex_lock(pthread_mutex_t *m);
int __wrap_pthread_mutex_unlock(pthread_mutex_t *m);
int __wrap_pthread_rwlock_init(pthread_rwlock_t *l, const pthread_rwlockattr_t *attr);
int __wrap_pthread_rwlock_destroy(pthread_rwlock_t *p);
int __wrap_pthread_rwlock_rdlock(pthread_rwlock_t *p);
int __wrap_pthread_rwlock_wrlock(pthread_rwlock_t *p);
int __wrap_pthread_rwlock_unlock(pthread_rwlock_t *p);
int __wrap_pthread_cond_init(pthread_cond_t *c, const pthread_condattr_t *attr);
int __wrap_pthread_cond_destroy(pthread_cond_t *c);
int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *m);
int __wrap_pthread_cond_timedwait(pthread_cond_t *c, pthread_mutex_t *m, const struct timespec *t);
int __wrap_pthread_cond_signal(pthread_cond_t *c);
int __wrap_pthread_cond_broadcast(pthread_cond_t *c);
int __wrap_clock_gettime(clockid_t id, struct timespec *t);
int __wrap_usleep(useconds_t us);

/* --- turns --- */

/* Before and behind the jump from one stack to another; ASan wants to know. */
static void leave_stack(const struct fiber *to)
{
#ifdef ASAN
	__sanitizer_start_switch_fiber(self->ended ? NULL : &self->fake_stack, to->stack_low,
				       to->stack_bytes);
#else
	(void)to;
#endif
}

static void enter_stack(void)
{
#ifdef ASAN
	const void *low;
	size_t bytes;

	__sanitizer_finish_switch_fiber(self->fake_stack, &low, &bytes);
	if (!fiber[0].stack_low) { /* the first one to be left is main */
		fiber[0].stack_low = low;
		fiber[0].stack_bytes = bytes;
	}
#endif
}

static void set_awake(const struct fiber *f, bool is)
{
	uint64_t *word = &awake[(f - fiber) / 64], bit = UINT64_C(1) << (f - fiber) % 64;

	*word = is ? *word | bit : *word & ~bit;
}

static void wake(struct fiber *f)
{
	set_awake(f, true);
	f->waits = NULL;
	wake_ns[f - fiber] = NEVER;
}

/* Who waited long enough can go on. */
static void wake_due(void)
{
	uint64_t next = NEVER;

	for (uint32_t i = 0; i < fibers; i++) {
		if (wake_ns[i] <= now_ns) {
			wake(&fiber[i]);
			fiber[i].timed_out = true;
		}
		next = wake_ns[i] < next ? wake_ns[i] : next;
	}
	next_wake_ns = next;
	for (uint32_t g = 0; g < GROUPS; g++)
		if (paused_ns[g] > now_ns && paused_ns[g] < next_wake_ns)
			next_wake_ns = paused_ns[g];
}

static void deadlock(void)
{
	fprintf(stderr, "coop: all wait for ever (turn %llu):\n", (unsigned long long)turns);
	for (uint32_t i = 0; i < fibers; i++)
		if (fiber[i].used && !fiber[i].ended)
			fprintf(stderr, "  thread %u, begun at %p, for %p\n", i,
				(void *)(uintptr_t)fiber[i].entry, fiber[i].waits);
	abort();
}

/* Those that can go on; returns how many. */
static uint32_t list_ready(uint32_t ready[FIBERS])
{
	uint32_t count = 0;

	for (uint32_t word = 0; word < (fibers + 63) / 64; word++) {
		for (uint64_t bits = awake[word]; bits; bits &= bits - 1) {
			uint32_t i = 64 * word + (uint32_t)__builtin_ctzll(bits);

			if (paused_ns[fiber[i].group] <= now_ns)
				ready[count++] = i;
		}
	}
	return count;
}

static struct fiber *choose(void)
{
	for (;;) {
		static uint32_t ready[FIBERS];
		uint32_t count;

		now_ns += TURN_NS;
		if (next_wake_ns <= now_ns)
			wake_due();
		count = list_ready(ready);
		if (count)
			return &fiber[ready[rnd_below(&rnd, count)]];
		if (next_wake_ns == NEVER)
			deadlock();
		now_ns = next_wake_ns;
	}
}

static void swap_locals(const struct fiber *to)
{
	locals.saved[self - fiber].error = errno;
	memcpy(locals.saved[self - fiber].bytes, locals.live, locals.bytes);
	memcpy(locals.live, to->fresh ? locals.initial : locals.saved[to - fiber].bytes,
	       locals.bytes);
	errno = locals.saved[to - fiber].error;
}

/* Whoever may go on does. */
static void turn(void)
{
	struct fiber *to = choose();

	left = calm ? (uint32_t)rnd_between(&rnd, 1, 2 * (uint64_t)calm) : 0;
	turns++;
	trace = (trace ^ (uint64_t)(to - fiber) ^ now_ns << 8) * 0x9e3779b97f4a7c15u;
	trace ^= trace >> 29;
	if (to == self)
		return;
	if (!sigsetjmp(self->at, 0)) {
		if (locals.bytes)
			swap_locals(to);
		leave_stack(to);
		self = to;
		if (!to->fresh)
			siglongjmp(to->at, 1);
		to->fresh = false;
		setcontext(to->stack);
	}
	enter_stack();
}

/* Until somebody wakes it, or the time comes: then false. */
static bool wait_for(const void *what, uint64_t until_ns)
{
	set_awake(self, false);
	self->waits = what;
	wake_ns[self - fiber] = until_ns;
	self->timed_out = false;
	if (until_ns < next_wake_ns)
		next_wake_ns = until_ns;
	turn();
	return !self->timed_out;
}

void coop_pass(void)
{
	if (preempt_locks && !rnd_below(&rnd, preempt_locks))
		(void)wait_for(&now_ns, now_ns + (rnd_below(&rnd, preempt_us * UINT64_C(1000)) >>
						  rnd_below(&rnd, 6)));
	else if (left && !--left)
		turn();
}

/* Those who wait for it, or any one of them. */
static void wake_waiting(const void *what, bool all)
{
	struct fiber *one = NULL;
	uint32_t seen = 0;

	for (uint32_t i = 0; i < fibers; i++) {
		if (fiber[i].waits != what)
			continue;
		if (all)
			wake(&fiber[i]);
		else if (!rnd_below(&rnd, ++seen))
			one = &fiber[i];
	}
	if (one)
		wake(one);
}

void coop_begin(uint64_t seed, uint32_t calm_)
{
	int (*const volatile linked)(useconds_t) = usleep;

	vs_assert(linked == __wrap_usleep); /* the program has to be in COOP of the Makefile */
	for (uint32_t i = 1; i < fibers; i++)
		vs_assert(!fiber[i].used);
	rnd = rnd_of(seed);
	calm = left = calm_;
	trace = turns = 0;
	now_ns = START_NS;
	memset(paused_ns, 0, sizeof paused_ns);
	preempt_locks = 0;
}

void coop_preempt(uint32_t locks, uint32_t max_us)
{
	preempt_locks = locks;
	preempt_us = max_us;
}

/* The first object is the program. */
static int find_locals(struct dl_phdr_info *info, size_t size, void *unused)
{
	(void)size;
	(void)unused;
	for (uint32_t n = 0; n < info->dlpi_phnum; n++) {
		const ElfW(Phdr) *h = &info->dlpi_phdr[n];

		if (h->p_type != PT_TLS)
			continue;
		vs_assert(info->dlpi_tls_data && h->p_memsz <= LOCALS_BYTES);
		memcpy(locals.initial, (void *)(info->dlpi_addr + h->p_vaddr), h->p_filesz);
		locals.live = info->dlpi_tls_data;
		locals.bytes = h->p_memsz;
	}
	return 1;
}

void coop_separate_locals(void)
{
	dl_iterate_phdr(find_locals, NULL);
	vs_assert(locals.bytes);
}

uint32_t coop_group(uint32_t group)
{
	uint32_t old = self->group;

	vs_assert(group < GROUPS);
	self->group = group;
	if (paused_ns[group] > now_ns)
		turn();
	return old;
}

uint32_t coop_own_group(void)
{
	return self->group;
}

void coop_pause(uint32_t group, uint64_t ns)
{
	vs_assert(group && group < GROUPS && group != self->group);
	paused_ns[group] = now_ns + ns;
	if (paused_ns[group] < next_wake_ns)
		next_wake_ns = paused_ns[group];
}

uint64_t coop_now_ns(void)
{
	return now_ns;
}

uint64_t coop_trace(void)
{
	return trace;
}

uint64_t coop_turns(void)
{
	return turns;
}

/* --- threads --- */

static void run(void)
{
	enter_stack();
	self->result = self->entry(self->arg);
	self->ended = true;
	self->used = !self->detached;
	set_awake(self, false);
	wake_waiting(self, true);
	turn();
	abort(); /* nobody comes back */
}

/* A stack on which the first turn begins run(). */
static void make_stack(struct fiber *f)
{
	ucontext_t *u;

	if (!f->stack) {
		f->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
				/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
				MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
		vs_assert(f->stack != MAP_FAILED);
	}
#ifdef ASAN
	ASAN_UNPOISON_MEMORY_REGION(f->stack, STACK_BYTES);
#endif
	u = f->stack;
	/* cppcheck-suppress getcontextCalled */
	vs_assert(!getcontext(u));
	u->uc_stack.ss_sp = (uint8_t *)f->stack + sizeof *u;
	u->uc_stack.ss_size = STACK_BYTES - sizeof *u;
	u->uc_link = NULL;
	/* cppcheck-suppress makecontextCalled */
	makecontext(u, run, 0);
	f->stack_low = f->stack;
	f->stack_bytes = STACK_BYTES;
	f->fake_stack = NULL;
	f->fresh = true;
}

int __wrap_pthread_create(pthread_t *out, const pthread_attr_t *attr, void *(*entry)(void *),
			  void *arg)
{
	uint32_t i = 1;
	struct fiber *f;

	(void)attr;
	while (i < FIBERS && fiber[i].used)
		i++;
	if (i == FIBERS)
		return EAGAIN;
	fibers = i < fibers ? fibers : i + 1;
	f = &fiber[i];
	make_stack(f);
	f->entry = entry;
	f->arg = arg;
	f->group = self->group;
	f->ended = f->detached = false;
	f->used = true;
	wake(f);
	*out = (pthread_t)i + 1;
	coop_pass();
	return 0;
}

int __wrap_pthread_join(pthread_t t, void **result)
{
	struct fiber *f = &fiber[t - 1];

	vs_assert(t > 1 && t <= fibers && f->used && f != self);
	while (!f->ended)
		(void)wait_for(f, NEVER);
	if (result)
		*result = f->result;
	f->used = false;
	return 0;
}

int __wrap_pthread_detach(pthread_t t)
{
	struct fiber *f = &fiber[t - 1];

	vs_assert(t > 1 && t <= fibers && f->used && !f->detached);
	f->detached = true;
	f->used = !f->ended;
	return 0;
}

void coop_await_detached(void)
{
	for (uint32_t i = 1; i < fibers;) {
		if (fiber[i].used && fiber[i].detached) {
			(void)wait_for(&fiber[i], NEVER);
			i = 1;
		} else {
			i++;
		}
	}
}

/* As with real threads, no id is 0. */
pthread_t __wrap_pthread_self(void)
{
	return (pthread_t)(self - fiber) + 1;
}

/* --- locks --- */

static void lock(struct lock *l)
{
	vs_assert(l->owner != self);
	while (l->owner) {
		l->waiting++;
		(void)wait_for(l, NEVER);
		l->waiting--;
	}
	l->owner = self;
}

static void unlock(struct lock *l)
{
	vs_assert(l->owner == self);
	l->owner = NULL;
	if (l->waiting)
		wake_waiting(l, false);
}

int __wrap_pthread_mutex_init(pthread_mutex_t *m, const pthread_mutexattr_t *attr)
{
	(void)attr;
	*(struct lock *)(void *)m = (struct lock){0};
	return 0;
}

int __wrap_pthread_mutex_destroy(pthread_mutex_t *m)
{
	const struct lock *l = (void *)m;

	return l->owner || l->waiting ? EBUSY : 0;
}

int __wrap_pthread_mutex_lock(pthread_mutex_t *m)
{
	coop_pass();
	lock((void *)m);
	return 0;
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *m)
{
	unlock((void *)m);
	coop_pass();
	return 0;
}

/* --- read-write locks; who wants to write goes first --- */

int __wrap_pthread_rwlock_init(pthread_rwlock_t *l, const pthread_rwlockattr_t *attr)
{
	(void)attr;
	*(struct lock *)(void *)l = (struct lock){0};
	return 0;
}

int __wrap_pthread_rwlock_destroy(pthread_rwlock_t *p)
{
	const struct lock *l = (void *)p;

	return l->owner || l->readers || l->waiting ? EBUSY : 0;
}

int __wrap_pthread_rwlock_rdlock(pthread_rwlock_t *p)
{
	struct lock *l = (void *)p;

	coop_pass();
	vs_assert(l->owner != self);
	while (l->owner || l->writers_waiting) {
		l->waiting++;
		(void)wait_for(l, NEVER);
		l->waiting--;
	}
	l->readers++;
	return 0;
}

int __wrap_pthread_rwlock_wrlock(pthread_rwlock_t *p)
{
	struct lock *l = (void *)p;

	coop_pass();
	vs_assert(l->owner != self);
	while (l->owner || l->readers) {
		l->waiting++;
		l->writers_waiting++;
		(void)wait_for(l, NEVER);
		l->writers_waiting--;
		l->waiting--;
	}
	l->owner = self;
	return 0;
}

int __wrap_pthread_rwlock_unlock(pthread_rwlock_t *p)
{
	struct lock *l = (void *)p;

	vs_assert(l->owner == self || (!l->owner && l->readers));
	if (l->owner)
		l->owner = NULL;
	else
		l->readers--;
	if (l->waiting)
		wake_waiting(l, true);
	coop_pass();
	return 0;
}

/* --- conditions --- */

int __wrap_pthread_cond_init(pthread_cond_t *c, const pthread_condattr_t *attr)
{
	(void)attr;
	*(struct condition *)(void *)c = (struct condition){0};
	return 0;
}

int __wrap_pthread_cond_destroy(pthread_cond_t *c)
{
	return ((struct condition *)(void *)c)->waiting ? EBUSY : 0;
}

static int wait_until(pthread_cond_t *c, pthread_mutex_t *m, uint64_t until_ns)
{
	struct condition *cond = (void *)c;
	bool woken;

	cond->waiting++;
	unlock((void *)m);
	woken = wait_for(c, until_ns);
	cond->waiting--;
	lock((void *)m);
	return woken ? 0 : ETIMEDOUT;
}

int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *m)
{
	return wait_until(c, m, NEVER);
}

int __wrap_pthread_cond_timedwait(pthread_cond_t *c, pthread_mutex_t *m, const struct timespec *t)
{
	return wait_until(c, m, (uint64_t)t->tv_sec * 1000000000u + (uint64_t)t->tv_nsec);
}

int __wrap_pthread_cond_signal(pthread_cond_t *c)
{
	if (((struct condition *)(void *)c)->waiting)
		wake_waiting(c, false);
	return 0;
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *c)
{
	if (((struct condition *)(void *)c)->waiting)
		wake_waiting(c, true);
	return 0;
}

/* --- time --- */

int __wrap_clock_gettime(clockid_t id, struct timespec *t)
{
	uint64_t ns = now_ns + (id == CLOCK_REALTIME ? REAL_NS : 0);

	t->tv_sec = (time_t)(ns / 1000000000);
	t->tv_nsec = (long)(ns % 1000000000);
	return 0;
}

void coop_sleep(uint32_t seconds)
{
	(void)wait_for(&now_ns, now_ns + seconds * UINT64_C(1000000000));
}

int __wrap_usleep(useconds_t us)
{
	(void)wait_for(&now_ns, now_ns + (uint64_t)us * 1000);
	return 0;
}
