#include "fs/state/pace.h"

#define SLOW_NS 250000000u /* more in flight would bring proposals near their timeout */
#define PROBE_CHUNKS 32u   /* between attempts to grow beside other changes */
#define SHARED_CHUNKS 8u   /* after another change, more are expected for so long */
#define REST_NS_MAX 2000000u

void pace_init(struct pace *p)
{
	*p = (struct pace){.limit = 1, .base_ns = SLOW_NS};
}

void pace_note(struct pace *p, uint64_t latency_ns, bool changed)
{
	/* Only a chunk that was alone in flight can show that the way has become longer. */
	const uint64_t risen_ns = p->base_ns + (p->limit == 1 ? p->base_ns / 16 + 1 : 0);
	const bool shared = changed || p->shared_for;

	p->shared_for = changed ? SHARED_CHUNKS : p->shared_for - shared;
	p->base_ns = latency_ns < risen_ns ? latency_ns : risen_ns;
	p->rest_ns = shared && p->limit == 1 ? latency_ns / 2 : 0;
	if (p->rest_ns > REST_NS_MAX)
		p->rest_ns = REST_NS_MAX;
	if (latency_ns > SLOW_NS || (shared && latency_ns > p->base_ns * 5 / 4)) {
		p->limit = (p->limit + 1) / 2;
		p->waited = 0;
	} else if (++p->waited >= (shared ? PROBE_CHUNKS : p->limit)) {
		p->limit += p->limit < PACE_LIMIT_MAX;
		p->waited = 0;
	}
}
