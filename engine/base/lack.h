/*
 * lack: what this process has run out of.  The daemon records it, and health reports it.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_BASE_LACK_H
#define VS_BASE_LACK_H

#include <stdint.h>

enum lack {
	LACK_MEMORY = 1 << 0,
	LACK_DESCRIPTORS = 1 << 1,
	LACK_THREADS = 1 << 2,
	LACK_RESOURCES = LACK_MEMORY | LACK_DESCRIPTORS | LACK_THREADS,
	LACK_HOLDS_STORE = 1 << 3, /* the store waits for one of those */
	LACK_SPACE = 1 << 4,       /* even for a delete */
};

/* Try to get what a new connection needs.  Returns the LACK_RESOURCES that were refused. */
uint32_t lack_probe(void);
/* A thread did not start.  Otherwise only every tenth probe tries threads. */
void lack_doubt_threads(void);

/* What is noted counts until the end of the next period. */
void lack_note(uint32_t lacks);
void lack_end_period(void);
uint32_t lack_current(void);

/* The LACK_RESOURCES among them, such as "memory and threads"; static. */
const char *lack_text(uint32_t lacks);

#endif
