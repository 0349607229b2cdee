#include "fs/state/opstats.h"

#include "engine/base/clock.h"
#include "engine/store/keys.h"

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

static unsigned copy_recent(struct opstats *s, uint64_t now_ns, struct opstats_slow *out)
	REQUIRES(s->lock)
{
	unsigned count = 0;

	for (const struct opstats_slow *e = s->slow; e < s->slow + OPSTATS_SLOW; e++)
		if (e->ended_ns && now_ns <= e->ended_ns + OPSTATS_SLOW_S * NS_PER_S)
			out[count++] = *e;
	return count;
}

/* Forget the old ones, and let e push out the fastest; then set the limits for the next. */
static void remember(struct opstats *s, const struct opstats_slow *e) REQUIRES(s->lock)
{
	struct opstats_slow v[OPSTATS_SLOW + 1] = {{0}};
	unsigned n = copy_recent(s, e->ended_ns, v);
	uint64_t oldest = UINT64_MAX;

	for (; n && v[n - 1].duration_ns < e->duration_ns; n--)
		v[n] = v[n - 1];
	v[n] = *e;
	for (n = 0; n < OPSTATS_SLOW; n++) {
		s->slow[n] = v[n];
		oldest = v[n].ended_ns < oldest ? v[n].ended_ns : oldest;
	}
	atomic_store(&s->slow_ns, v[OPSTATS_SLOW - 1].duration_ns);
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

unsigned opstats_slowest(struct opstats *s, uint64_t now_ns, struct opstats_slow out[OPSTATS_SLOW])
{
	unsigned count;

	mutex_lock(&s->lock);
	count = copy_recent(s, now_ns, out);
	mutex_unlock(&s->lock);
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
