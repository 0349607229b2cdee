/*
 * coop: threads that take turns, so that a program with threads does the same
 * thing again from the same seed.
 *
 * What it is: in a program linked with it (COOP in the Makefile) pthread_create
 * makes a fiber instead of a thread; exactly one runs, on the thread of main.
 * Which one goes on, when a lock is taken or given and at every wait, is drawn
 * from the seed, so one seed is one interleaving and many seeds are many.  Time
 * is virtual: a little passes with every turn, and when all wait it jumps to the
 * first one that wakes; clock_gettime and usleep know no other.
 *
 * What it is not: memory is always consistent here, so a missing lock shows
 * only where a turn ends between two accesses (TSan finds the others).
 *
 * When all wait and none has a time to wake the program is aborted, with a list
 * of who waits.  What is used of pthreads without being here does not link.
 *
 * Thread rule: none, there is one thread.
 */
#ifndef VS_TESTS_COOP_H
#define VS_TESTS_COOP_H

#include <stdbool.h>
#include <stdint.h>

/*
 * Draw from seed from now on.  A turn ends at one in `calm` locks, about; 0: only
 * where one has to wait.  Only main is there.
 */
void coop_begin(uint64_t seed, uint32_t calm);

/*
 * Until the next coop_begin, a thread is preempted at one in `locks` locks, about, for up to
 * max_us; mostly for much less.  0: no more.  A thread that only loses its turn is never a round
 * trip late.
 */
void coop_preempt(uint32_t locks, uint32_t max_us);
/* From now on each thread has its own errno and _Thread_local variables.  Only main is there. */
void coop_separate_locals(void);
/* Wait until no thread is left that pthread_detach has been called for. */
void coop_await_detached(void);

/* Virtual time; it begins at 1 s. */
uint64_t coop_now_ns(void);
void coop_sleep(uint32_t seconds);

/*
 * Threads belong to a group, 1 to 7, or to none (0), as who made them.  Join one;
 * returns the one before.  While a group is paused none of its threads goes on, as
 * after SIGSTOP; they may hold locks.
 */
uint32_t coop_group(uint32_t group);
uint32_t coop_own_group(void);
void coop_pause(uint32_t group, uint64_t ns);

/* Let others go on, maybe. */
void coop_pass(void);

/* A number that depends on every turn since coop_begin. */
uint64_t coop_trace(void);
uint64_t coop_turns(void);

#endif
