/* The functions that every part of the store may call. */
#include "engine/store/store_int.h"

#include "engine/log/log_check.h"
#include "engine/store/replog.h"

#include <stdlib.h>

enum vs_err store_stop(struct store *s, enum vs_err err)
{
	/* The thread whose I/O has failed may come here later, or never. */
	const enum vs_err earlier = err == VS_ERR_STOPPED ? log_stop_cause(s->log) : VS_OK;
	enum vs_err none = VS_OK;

	vs_assert(err != VS_OK);
	atomic_compare_exchange_strong(&s->stopped, &none, earlier ? earlier : err);
	return err;
}

enum vs_err replog_stop_cause(struct store *s, enum vs_err err)
{
	const enum vs_err first = err == VS_ERR_STOPPED ? atomic_load(&s->stopped) : VS_OK;

	return vs_err_class(first) == VS_CLASS_FATAL || vs_err_is_shortage(first) ? first : err;
}

enum vs_err store_stop_if_fatal(struct store *s, enum vs_err err)
{
	if (vs_err_stops(err))
		store_stop(s, err);
	return err;
}

enum vs_err store_append(struct store *s, const struct log_append *a, uint64_t *index,
			 struct log_place *place)
{
	for (;;) {
		enum vs_err err = log_room(s->log, a->meta.len, a->data.len, LOG_MAY_USE_RESERVE);

		if (!err)
			return log_order(s->log, a, index, place);
		if (err != VS_ERR_BUSY)
			return err;
		err = log_prepare(s->log);
		/* without space for more, what is there may do */
		if (err && err != VS_ERR_NOSPC)
			return err;
	}
}

struct log_segment *store_segments(struct store *s, uint32_t *count)
{
	uint32_t cap = log_segments(s->log, NULL, 0), n;
	struct log_segment *segs = malloc((cap + 1) * sizeof *segs);

	n = segs ? log_segments(s->log, segs, cap) : 0;
	*count = n < cap ? n : cap;
	return segs;
}

void store_set_leader(struct store *s, bool leads)
{
	atomic_store(&s->follows, !leads);
}

uint64_t store_now_ns(struct store *s)
{
	return s->env->ops->now_real_ns(s->env);
}

uint64_t store_mono_ns(struct store *s)
{
	return s->env->ops->now_mono_ns(s->env);
}

uint32_t store_chunk_bytes(const struct store *s)
{
	return s->chunk_bytes;
}
