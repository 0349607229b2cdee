/*
 * admission: how many requests an endpoint serves at once, and the memory of their buffers (P8).
 *
 * Unsigned requests together get three quarters of both, so they cannot keep signed ones out.
 *
 * Thread rule: thread-safe, except for init and fini.  A ticket belongs to one thread.
 */
#ifndef VS_TOOLS_ADMISSION_H
#define VS_TOOLS_ADMISSION_H

#include "engine/base/budget.h"

struct admission_pool {
	uint32_t requests_max;
	_Atomic uint32_t requests;
	struct budget memory;
};

/* An unsigned request counts in both. */
struct admission {
	struct admission_pool all, anonymous;
};

/* What one request holds.  Zeroed, it holds nothing. */
struct admission_ticket {
	bool is_valid, is_anonymous;
	uint64_t bytes;
};

void admission_init(struct admission *a, uint32_t requests_max, uint64_t memory_bytes);
void admission_fini(struct admission *a);

/* Does not wait.  False: too many requests are being served. */
bool admission_enter(struct admission *a, bool is_anonymous, struct admission_ticket *out);
/* Wait for memory, once for a ticket.  False: cancelled. */
bool admission_take_memory(struct admission *a, struct admission_ticket *t, uint64_t bytes,
			   const struct vs_cancel *cancel);
/* Give back what the ticket holds beyond that. */
void admission_keep_memory(struct admission *a, struct admission_ticket *t, uint64_t bytes);
/* It may be repeated. */
void admission_leave(struct admission *a, struct admission_ticket *t);

#endif
