/*
 * pin: holds on the last checkpoint.  A pin keeps that checkpoint's tree pages from being reused,
 * and a data pin also keeps the segments that had live data then.
 *
 * Thread rule: thread-safe; the state is guarded by the store's lock.
 */
#ifndef VS_ENGINE_STORE_PIN_H
#define VS_ENGINE_STORE_PIN_H

#include "engine/store/snapshot_record.h"
#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

/* What a checkpoint stands for. */
struct checkpoint_state {
	uint64_t index, term;
	struct superblock_counters counters;
};

struct store_pin {
	struct tree_pin *pin;
	struct checkpoint_state state;
	bool data;                       /* it holds segments as well as pages */
	struct snapshot_record snapshot; /* id not 0: a view (snapshot_view_open) */
};

/* The checkpoint generations whose data is pinned. */
struct store_pins {
	uint64_t gen[TREE_PINS];
	uint32_t count;
};

struct pins *pins_new(void);
/* Checkpoint sb is now the last one; new pins get its state. */
void pins_set_checkpoint(struct store *s, const struct superblock *sb) REQUIRES(s->lock);
/* Pin the last checkpoint until store_unpin.  VS_ERR_NOMEM, and the errors of tree_pin. */
enum vs_err VS_MUST_USE pins_add(struct store *s, bool data, struct store_pin **out);

struct store_pins pins_held(struct store *s) REQUIRES_RD(s->lock);
/* The same without the lock held. */
struct store_pins store_pins_now(struct store *s);
bool store_pins_hold(const struct store_pins *pins, const struct log_segment *g);
/* The holder of a data pin has read on.  It takes no lock. */
void pins_note_progress(struct store *s);
/* Whether data is pinned, and some holder has read on within the last seconds. */
bool pins_advance(struct store *s) REQUIRES_RD(s->lock);
/* At least the bytes that have become dead (store_churn) since data was last not pinned. */
uint64_t pins_dead_bytes(struct store *s) REQUIRES_RD(s->lock);

/*
 * A count of the events, other than deletes, after which a checkpoint may free space: the end of a
 * pin, an eviction, or a new start of the log that is kept for peers.  Neither takes a lock.
 */
void pins_count_release(struct store *s);
uint64_t pins_releases(struct store *s);

#endif
