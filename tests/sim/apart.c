#include "tests/sim/apart.h"

#include "engine/base/assert.h"

#include <limits.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

/* Of processor time, so that other load fails no run.  A run that needs more does not end. */
enum { SECONDS = 120 };

static void child(apart_run_fn run, const void *arg, uint64_t first, uint64_t seeds, bool quiet,
		  volatile uint64_t *done)
{
	bool ok = true;

	/* a store is opened often: its memory is used again */
	mallopt(M_MMAP_MAX, 0);
	mallopt(M_TRIM_THRESHOLD, INT_MAX);
	if (quiet && (!freopen("/dev/null", "w", stdout) || !freopen("/dev/null", "w", stderr)))
		_exit(1);
	for (uint64_t i = 0; i < seeds && ok; i++) {
		done[0] = i;
		vs_assert(!setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {SECONDS, 0}},
				     NULL));
		ok = run(arg, first + i, &done[1]);
	}
	fflush(stdout);
	exit(ok ? 0 : 1); /* not _exit: coverage is written */
}

bool apart(apart_run_fn run, const void *arg, uint64_t first, uint64_t seeds, bool quiet,
	   uint64_t *good, uint32_t *at)
{
	const int share = MAP_SHARED | MAP_ANONYMOUS;
	volatile uint64_t *done;
	int status = 0;
	pid_t pid;
	bool ok;

	/* cppcheck-suppress invalidFunctionArg */
	done = mmap(NULL, 2 * sizeof *done, PROT_READ | PROT_WRITE, share, -1, 0);
	vs_assert(done != MAP_FAILED);
	fflush(stdout);
	pid = fork();
	vs_assert(pid >= 0);
	if (!pid)
		child(run, arg, first, seeds, quiet, done);
	vs_assert(waitpid(pid, &status, 0) == pid);
	ok = WIFEXITED(status) && !WEXITSTATUS(status);
	if (WIFSIGNALED(status) && !quiet)
		printf("seed %llu: ended by signal %d\n",
		       (unsigned long long)first + (unsigned long long)done[0], WTERMSIG(status));
	if (good)
		*good = ok ? seeds : done[0];
	if (at && !ok)
		*at = (uint32_t)done[1];
	munmap((void *)(uintptr_t)done, 2 * sizeof *done);
	return ok;
}

uint32_t apart_shrink(uint8_t *skip, uint32_t ops, uint32_t tries,
		      bool (*still_fails)(const void *arg), const void *arg)
{
	uint32_t left = 0;

	for (uint32_t part = ops / 2 + 1, again = 3; part;
	     part = part > 1 ? part / 2 : --again > 0) {
		/* from the end: what came after the failure goes at once */
		for (uint32_t to = ops; to; to = to > part ? to - part : 0) {
			uint32_t from = to > part ? to - part : 0;
			uint8_t *kept;

			if (!tries || !memchr(skip + from, 0, to - from))
				continue;
			tries--;
			kept = malloc(to - from);
			vs_assert(kept);
			memcpy(kept, skip + from, to - from);
			memset(skip + from, 1, to - from);
			if (!still_fails(arg))
				memcpy(skip + from, kept, to - from);
			free(kept);
		}
	}
	for (uint32_t i = 0; i < ops; i++)
		left += !skip[i];
	return left;
}

void apart_print_only(const uint8_t *skip, uint32_t ops)
{
	const char *comma = "";

	for (uint32_t i = 0; i < ops; i++) {
		uint32_t from = i;

		if (skip[i])
			continue;
		while (i + 1 < ops && !skip[i + 1])
			i++;
		if (from == i)
			printf("%s%u", comma, i);
		else
			printf("%s%u-%u", comma, from, i);
		comma = ",";
	}
	putchar('\n');
}
