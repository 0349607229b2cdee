#include "engine/store/state/pin.h"

#include "engine/store/snapshot_catalog.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

#define STALLED_NS UINT64_C(10000000000)

struct pins {
	struct checkpoint_state last;
	struct store_pins held;
	uint64_t dead_counter; /* when the first of those began */
	_Atomic uint64_t releases, progress_ns;
};

struct pins *pins_new(void)
{
	return calloc(1, sizeof(struct pins));
}

void pins_set_checkpoint(struct store *s, const struct superblock *sb)
{
	s->pins->last = (struct checkpoint_state){sb->applied_index, sb->term, sb->counters};
}

enum vs_err pins_add(struct store *s, bool data, struct store_pin **out)
{
	struct store_pins *held = &s->pins->held;
	struct store_pin *p = calloc(1, sizeof *p);
	enum vs_err err;

	if (!p)
		return VS_ERR_NOMEM;
	rwlock_wrlock(&s->lock);
	err = tree_pin(s->tree, &p->pin);
	if (!held->count)
		s->pins->dead_counter = state_dead_counter(s);
	if (!err && data)
		held->gen[held->count++] = tree_pin_gen(p->pin);
	p->data = data;
	p->state = s->pins->last;
	rwlock_unlock(&s->lock);
	if (err)
		free(p);
	else
		*out = p;
	return err;
}

void store_unpin(struct store *s, struct store_pin *p)
{
	struct store_pins *held = &s->pins->held;

	rwlock_wrlock(&s->lock);
	for (uint32_t i = 0; p->data; i++) {
		vs_assert(i < held->count);
		if (held->gen[i] == tree_pin_gen(p->pin)) {
			held->gen[i] = held->gen[--held->count];
			break;
		}
	}
	tree_unpin(s->tree, p->pin);
	pins_count_release(s);
	rwlock_unlock(&s->lock);
	free(p);
}

uint64_t store_pin_index(const struct store_pin *p)
{
	return p->state.index;
}

struct store_pins pins_held(struct store *s)
{
	return s->pins->held;
}

struct store_pins store_pins_now(struct store *s)
{
	struct store_pins pins;

	rwlock_rdlock(&s->lock);
	pins = pins_held(s);
	rwlock_unlock(&s->lock);
	return pins;
}

bool store_data_is_pinned(struct store *s)
{
	return store_pins_now(s).count > 0;
}

bool store_data_is_shared(struct store *s, const struct log_place *place)
{
	return log_is_shared(s->log, *place);
}

bool store_has_shared_data(struct store *s)
{
	return log_is_shared(s->log, (struct log_place){0});
}

bool store_pins_hold(const struct store_pins *pins, const struct log_segment *g)
{
	for (uint32_t i = 0; i < pins->count; i++)
		if (g->live_from <= pins->gen[i] && pins->gen[i] <= g->live_until)
			return true;
	return g->holds > 0;
}

void pins_note_progress(struct store *s)
{
	atomic_store(&s->pins->progress_ns, store_mono_ns(s));
}

bool pins_advance(struct store *s)
{
	const uint64_t progress_ns = atomic_load(&s->pins->progress_ns);

	return s->pins->held.count && progress_ns && store_mono_ns(s) < progress_ns + STALLED_NS;
}

uint64_t pins_dead_bytes(struct store *s)
{
	return s->pins->held.count ? state_dead_counter(s) - s->pins->dead_counter : 0;
}

void pins_count_release(struct store *s)
{
	atomic_fetch_add(&s->pins->releases, 1);
}

uint64_t pins_releases(struct store *s)
{
	return atomic_load(&s->pins->releases);
}
