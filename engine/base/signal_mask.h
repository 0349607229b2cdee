/* signal_mask: keeps asynchronous signals away from a new thread. */
#ifndef VS_BASE_SIGNAL_MASK_H
#define VS_BASE_SIGNAL_MASK_H

#include "engine/base/assert.h"

#include <signal.h>
#include <stddef.h>

/*
 * Block signals in this thread and those that it starts, and return the old mask.  Faults stay
 * open: a blocked one ends the process without its handler, and so without a report.
 */
static inline sigset_t signal_mask_block(void)
{
	static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS, SIGTRAP};
	sigset_t set, old;

	sigfillset(&set);
	for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
		sigdelset(&set, faults[i]);
	vs_assert(!pthread_sigmask(SIG_BLOCK, &set, &old));
	return old;
}

#endif
