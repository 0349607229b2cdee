#include "fs/state/opstats.h"

#include "engine/base/clock.h"
#include "engine/store/keys.h"

#include <stdlib.h>

#define NS_PER_S UINT64_C(1000000000)
#define KIND_MASK UINT64_C(0xff)

_Static_assert((int)OPSTATS_KINDS == (int)METER_S3_READ, "a meter has these kinds first");

const char *opstats_name(enum opstats_kind kind)
{
	static const char *const names[] = {
#define X(name, text) text,
		OPSTATS_TABLE(X)
#undef X
	};

	if (kind == OPSTATS_S3_REQUEST)
		return "S3 request";
	vs_assert(kind < OPSTATS_KINDS);
	return names[kind];
}

void opstats_init(struct opstats *s)
{
	mutex_init(&s->lock);
	meter_init(&s->meter);
}

void opstats_fini(struct opstats *s)
{
	meter_fini(&s->meter);
	mutex_fini(&s->lock);
}

bool opstats_has_passed(void *end_ns)
{
	return clock_mono_ns() >= *(const uint64_t *)end_ns;
}

static bool expired(const struct opstats_slow *e, uint64_t now_ns)
{
	return !e->ended_ns || now_ns > e->ended_ns + OPSTATS_SLOW_S * NS_PER_S;
}

/* In place of an old one, else of the fastest; then the limits for the next. */
static void remember(struct opstats *s, const struct opstats_slow *e) REQUIRES(s->lock)
{
	uint64_t least = UINT64_MAX, oldest = UINT64_MAX;
	unsigned victim = 0;

	for (unsigned i = 0; i < OPSTATS_SLOW; i++) {
		if (expired(&s->slow[i], e->ended_ns))
			s->slow[i] = (struct opstats_slow){.ended_ns = 0};
		if (s->slow[i].duration_ns < s->slow[victim].duration_ns)
			victim = i;
	}
	if (s->slow[victim].duration_ns >= e->duration_ns)
		return;
	s->slow[victim] = *e;
	for (unsigned i = 0; i < OPSTATS_SLOW; i++) {
		least = s->slow[i].duration_ns < least ? s->slow[i].duration_ns : least;
		oldest = s->slow[i].ended_ns < oldest ? s->slow[i].ended_ns : oldest;
	}
	atomic_store(&s->slow_ns, least);
	atomic_store(&s->slow_until_ns, oldest + OPSTATS_SLOW_S * NS_PER_S);
}

/* A file in a snapshot (snapdir.h) counts for the volume that it was in. */
static uint64_t object_of(uint64_t inode)
{
	return inode >> 63 ? inode & ((UINT64_C(1) << SNAPSHOT_OBJECT_BITS) - 1) : inode;
}

void opstats_add_bytes(struct opstats *s, uint64_t inode, uint64_t read_bytes,
		       uint64_t written_bytes)
{
	meter_add(&s->meter, OPSTATS_OTHER, object_of(inode),
		  &(struct meter_counts){.read_bytes = read_bytes, .written_bytes = written_bytes});
}

void opstats_add(struct opstats *s, const struct opstats_op *op, uint64_t now_ns)
{
	uint64_t ns = now_ns > op->began_ns ? now_ns - op->began_ns : 0;

	if (op->kind >= OPSTATS_KINDS)
		return;
	hist_add(&s->latency[op->kind], ns);
	meter_add(&s->meter, op->kind, object_of(op->inode),
		  &(struct meter_counts){.operations = 1, .duration_ns = ns});
	if (ns > atomic_load_explicit(&s->slow_ns, memory_order_relaxed) ||
	    now_ns > atomic_load_explicit(&s->slow_until_ns, memory_order_relaxed)) {
		struct opstats_slow e = {op->kind, op->inode, ns, now_ns};

		mutex_lock(&s->lock);
		remember(s, &e);
		mutex_unlock(&s->lock);
	}
}

static int slower_first(const void *a, const void *b)
{
	const struct opstats_slow *x = a, *y = b;

	return (x->duration_ns < y->duration_ns) - (x->duration_ns > y->duration_ns);
}

unsigned opstats_slowest(struct opstats *s, uint64_t now_ns, struct opstats_slow out[OPSTATS_SLOW])
{
	unsigned count = 0;

	mutex_lock(&s->lock);
	for (unsigned i = 0; i < OPSTATS_SLOW; i++) {
		if (!expired(&s->slow[i], now_ns))
			out[count++] = s->slow[i];
	}
	mutex_unlock(&s->lock);
	qsort(out, count, sizeof *out, slower_first);
	return count;
}

uint32_t opstats_begin_serving(struct opstats *s, enum opstats_kind kind, uint64_t now_ns)
{
	static _Thread_local uint32_t slot;

	for (uint32_t n = 0; kind != OPSTATS_KINDS && n < OPSTATS_SERVED; n++) {
		uint64_t none = 0;

		if (atomic_compare_exchange_strong(&s->served[slot].began, &none,
						   (now_ns & ~KIND_MASK) | kind))
			return slot;
		slot = (slot + 1) % OPSTATS_SERVED;
	}
	return OPSTATS_SERVED;
}

void opstats_end_serving(struct opstats *s, uint32_t slot)
{
	if (slot < OPSTATS_SERVED)
		atomic_store_explicit(&s->served[slot].began, 0, memory_order_relaxed);
}

struct opstats_op opstats_oldest_served(struct opstats *s)
{
	struct opstats_op oldest = {.kind = OPSTATS_KINDS, .began_ns = UINT64_MAX};

	for (uint32_t n = 0; n < OPSTATS_SERVED; n++) {
		const uint64_t began = s->served[n].began;

		if (began && began < oldest.began_ns)
			oldest = (struct opstats_op){.kind = (enum opstats_kind)(began & KIND_MASK),
						     .began_ns = began & ~KIND_MASK};
	}
	return oldest;
}
