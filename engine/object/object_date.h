/*
 * object_date: when a regular file got its content, in a way that no program can set.
 *
 * Only directories count entries, so a file's record has this in that field:
 *
 *   46 bits time, in ticks of 65536 ns | 2 bits that are ignored | 1 bit version (0) |
 *   the low 15 bits of `change`
 *
 * A change by a release before 0.4.0 has kept the field but was counted, which voids it.  The ctime
 * stands in then, as it does for an unknown version.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_OBJECT_DATE_H
#define VS_ENGINE_OBJECT_DATE_H

#include "engine/object/object.h"

#include <sys/stat.h>

#define OBJECT_DATE_TICK_NS INT64_C(65536)
#define OBJECT_DATE_VERSION (UINT64_C(1) << 15)
#define OBJECT_DATE_CHANGE ((UINT64_C(1) << 15) - 1)
#define OBJECT_DATE_SHIFT 18
/* The dates of a file's later names (fs/record/date.c).  It is not listed or compared. */
#define OBJECT_XATTR_LINKS "trusted.veristore.links"
/* Nor is this mark of a file that may be mapped (fs/coherence/writers.h).  Its value is ignored. */
#define OBJECT_XATTR_MAPPABLE "trusted.veristore.mappable"

struct object_date {
	int64_t time_ns;
	bool is_stored; /* so no other content of the file has had this time */
};

static inline struct object_date object_date(const struct object *o)
{
	if (!S_ISREG(o->mode) || !o->entries || (o->entries & OBJECT_DATE_VERSION) ||
	    ((o->entries ^ o->change) & OBJECT_DATE_CHANGE))
		return (struct object_date){o->ctime_ns, false};
	return (struct object_date){(int64_t)(o->entries >> OBJECT_DATE_SHIFT) *
					    OBJECT_DATE_TICK_NS,
				    true};
}

/* Only a regular file keeps it. */
static inline void object_set_date(struct object *o, int64_t time_ns)
{
	if (S_ISREG(o->mode))
		o->entries = (uint64_t)(time_ns / OBJECT_DATE_TICK_NS) << OBJECT_DATE_SHIFT |
			     (o->change & OBJECT_DATE_CHANGE);
}

/* The date of o, which was read as raw and may have new times since. */
static inline struct object_date object_date_since(const struct object *o,
						   const struct object_raw *raw)
{
	const struct object_date date = object_date(o);
	struct object was;

	if (date.is_stored || !raw || object_decode(bytes_of(raw->b, raw->len), &was))
		return date;
	return object_date(&was);
}

/* Count a change of the record, and keep its date. */
static inline void object_count_change(struct object *o, const struct object_raw *raw)
{
	const struct object_date date = object_date_since(o, raw);

	o->change++;
	object_set_date(o, date.time_ns);
}

#endif
