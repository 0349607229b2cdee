/*
 * expiry: decides when something is old enough to be discarded, whatever the wall clocks do.
 *
 * A stored time may come from a wrong clock, and after a restart a jump of the clock looks like
 * downtime.  So an item expires only when both of these hold:
 *
 *   1. This node has been running for the item's lifetime since it first asked about the item.
 *   2. By the agreed time, the item's stored time is that old too, or lies in the future.
 *
 * Each node has its own timers.  Losing one only keeps its item for longer.
 *
 * The file EXPIRY_FILE carries them across restarts (little-endian):
 *   u32 version (1) | n * {u64 key, u64 age in ns, u64 ns until it is forgotten} | u64 XXH3
 *
 * Thread rule: thread-safe, but calls of expiry_save must not overlap.
 */
#ifndef VS_BASE_EXPIRY_H
#define VS_BASE_EXPIRY_H

#include "engine/base/env.h"

#define EXPIRY_FILE "veristore.ages"
#define EXPIRY_TIMERS_MAX 65536u /* further items begin to age when earlier ones are gone */
#define EXPIRY_SKEW_S 30         /* a smaller error of a clock does not matter to schedules */
#define EXPIRY_AGREE_NS UINT64_C(1000000000) /* clocks that differ by less agree on dates */

/* These values are part of the stored keys. */
enum expiry_kind {
	EXPIRY_RECOVERED,
	EXPIRY_RECOVERED_WRITE,
	EXPIRY_UPLOAD,
	EXPIRY_SNAPSHOT,
	EXPIRY_STAGING,
	EXPIRY_PACK,
	EXPIRY_BACKUP,
	EXPIRY_TIER_HOLD,
	EXPIRY_ABSENCE,
	EXPIRY_KINDS
};

struct expiry;

/* env outlives the result.  NULL: no memory. */
struct expiry *expiry_new(struct env *env);
void expiry_free(struct expiry *e); /* may be NULL */

/* Tell it the present time of a majority of the cluster, in ns since 1970. */
void expiry_set_majority_time(struct expiry *e, uint64_t now_ns);
/*
 * If no majority agrees on that time: the latest that the median of the clocks can be; else 0.
 * Dates follow it, because programs delete what is dated too early.
 */
void expiry_set_disputed(struct expiry *e, uint64_t latest_ns);
/* The majority's time, or the wall clock if that is not known. */
uint64_t expiry_majority_ns(struct expiry *e);
/* The agreed time, for stored times and schedules: the wall clock, unless the majority differs. */
uint64_t expiry_now_ns(struct expiry *e);
/* For dates that are compared across nodes: never behind the majority, and hardly ahead. */
uint64_t expiry_date_ns(struct expiry *e);
/* That choice.  A time from elsewhere is late, so the own one may be a little ahead. */
uint64_t expiry_choose_date(uint64_t own_ns, uint64_t majority_ns);

/*
 * Whether an item has expired.  The first call starts its timer, so ask about every item, and at
 * least daily.  stamp_ns is its stored time; a different one starts a new timer.  Does no I/O.
 */
bool expiry_is_due(struct expiry *e, enum expiry_kind kind, uint64_t id, uint64_t stamp_ns,
		   uint64_t lifetime_ns);

/*
 * The node can serve its files.  From the first call on, the timers stop three seconds after the
 * latest one, so that an outage or a pause is no age.
 */
void expiry_note_service(struct expiry *e);
/* Until the next call, items of these kinds (1 << kind) cannot be used, so none ages or expires. */
void expiry_suspend(struct expiry *e, uint32_t kinds);

/* Read the saved timers.  Each resumes when it is asked about, since the service of its item may
 * not be running.  VS_ERR_CORRUPT_VALUE, _NOMEM, and those of env. */
enum vs_err VS_MUST_USE expiry_load(struct expiry *e);
/* Writes nothing while there are no timers.  VS_ERR_NOMEM; as env_replace_file. */
enum vs_err VS_MUST_USE expiry_save(struct expiry *e);

#endif
