/*
 * Starting a member, and the way back to a store of its own.
 *
 * The log is read from where the last checkpoint keeps it, so that entries
 * below the applied one can be sent to peers.  When that part is damaged it is
 * given up (peers then get a transfer) and reading begins at the applied entry.
 */
#include "engine/store/replog/replog_open.h"

#include "engine/store/replog_int.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/state.h"

/* Terms that nobody can have voted in while this node's votes of them were lost. */
#define LOST_TERMS 64u

enum vs_err replog_start(struct store *s, const struct replog_hard *hard)
{
	enum vs_err err = replog_new(s, true);

	if (err)
		return err;
	mutex_lock(&s->replog->mutex);
	s->replog->last = s->replog->base.index;
	s->replog->state = (struct replog_state){.number = 1, .hard = *hard};
	mutex_unlock(&s->replog->mutex);
	return VS_OK;
}

/* --- reading back --- */

static enum vs_err take_entry(struct replog *r, const struct log_record *rec) REQUIRES(r->mutex)
{
	enum vs_err err = replog_grow(r, r->last);

	vs_assert(rec->index == r->last + 1); /* E28 */
	if (err)
		return err;
	r->slot[rec->index & (r->cap - 1)] = (struct replog_slot){
		.segment = rec->data.segment,
		.term = rec->term,
		.off = rec->record_off,
		.crc = rec->crc,
		.data_len = rec->data_len,
		.meta_len = (uint32_t)rec->meta.len,
		.type = rec->type,
	};
	r->last = rec->index;
	if (rec->damaged) {
		r->hole_from = r->hole_from ? r->hole_from : rec->index;
		r->hole_to = rec->index;
		r->hole_segment_to = rec->data.segment;
		if (!r->hole_segment_from)
			r->hole_segment_from = rec->data.segment;
	}
	return VS_OK;
}

static void take_cut(struct replog *r, uint64_t last) REQUIRES(r->mutex)
{
	r->last = last;
	if (r->hole_from > last)
		r->hole_from = r->hole_to = 0;
	else if (r->hole_to > last)
		r->hole_to = last;
}

static enum vs_err take(void *arg, const struct log_record *rec)
{
	struct replog *r = arg;
	struct replog_state st;
	enum vs_err err = VS_OK;

	mutex_lock(&r->mutex);
	if (record_is_entry(rec->type)) {
		err = take_entry(r, rec);
	} else if (rec->type == LOG_CUT && rec->index >= r->base.index) {
		take_cut(r, rec->index);
	} else if (rec->type == LOG_HARD) {
		replog_state_decode(rec->meta.p, &st);
		if (st.number > r->state.number)
			r->state = st;
	} else {
		err = VS_ERR_CORRUPT_LOG;
	}
	mutex_unlock(&r->mutex);
	return err;
}

/* Whether what was read leads to the checkpoint. */
static bool reaches(struct replog *r, const struct log_position *p, const struct log_report *report)
{
	struct log_position found = {.segment = 0};

	if (report->lost_from && report->lost_from <= p->index)
		return false;
	mutex_lock(&r->mutex);
	if (p->index >= r->base.index && p->index <= r->last)
		found = replog_behind(r, p->index);
	mutex_unlock(&r->mutex);
	return found.segment == p->segment && found.off == p->off && found.prev_crc == p->prev_crc;
}

static enum vs_err read_from(struct store *s, const struct log_config *config,
			     const struct log_position *from, const struct superblock *sb,
			     const struct log_segment *segs, struct log_report *report)
{
	struct replog *r = s->replog;
	enum vs_err err;

	mutex_lock(&r->mutex);
	r->base = *from;
	r->last = from->index;
	r->hole_from = r->hole_to = 0;
	replog_state_decode(sb->group.hard, &r->state);
	r->mark_index = sb->group.mark_index;
	r->mark_hash = sb->group.mark_hash;
	mutex_unlock(&r->mutex);
	err = log_open(config, from, segs, sb->segments.count, take, r, report, &s->log);
	if (!err && !reaches(r, &sb->log, report)) {
		log_close(s->log);
		s->log = NULL;
		err = VS_ERR_CORRUPT_LOG;
	}
	return err;
}

/* Entries are missing that were durable: keep in mind which, and promise nothing twice. */
static void lose(struct replog *r, const struct log_report *report) REQUIRES(r->mutex)
{
	struct replog_state *st = &r->state, seen;
	uint64_t term;

	replog_state_decode(report->lost_hard, &seen);
	if (seen.number > st->number)
		*st = seen;
	/*
	 * Votes may be lost with the records between: a later term than any of
	 * theirs has none of ours (F01).
	 */
	if (report->lost_term > st->hard.term)
		st->hard.term = report->lost_term;
	st->hard.term += LOST_TERMS;
	st->hard.vote = 0;
	st->number++;
	if (!st->lost_from || report->lost_from < st->lost_from)
		st->lost_from = report->lost_from;
	if (report->lost_to > st->lost_to)
		st->lost_to = report->lost_to;
	/* The records behind the damage tell the most that the log can have had. */
	term = st->lost_to == UINT64_MAX ? st->hard.term : report->lost_term;
	if (term > st->hard.damage_term)
		st->hard.damage_term = term;
	if (st->lost_to > st->hard.damage_to)
		st->hard.damage_to = st->lost_to;
}

enum vs_err replog_recover(struct store *s, const struct log_config *config,
			   const struct superblock *sb, const struct log_segment *segs,
			   struct log_report *report)
{
	const struct log_position *base = sb->member ? &sb->group.base : &sb->log;
	struct replog *r = s->replog;
	struct log_config lc = *config;
	enum vs_err err;

	lc.lossy = r->lossy;
	err = read_from(s, &lc, base, sb, segs, report);
	if ((vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ) &&
	    base->index < sb->log.index)
		err = read_from(s, &lc, &sb->log, sb, segs, report);
	if (err)
		return err;
	r->torn = report->torn_tail;
	mutex_lock(&r->mutex);
	if (report->lost_from)
		lose(r, report);
	/* entries ordered by a store of its own: their term is over, and nobody voted in the next
	 */
	if (!sb->member && report->last_term >= r->state.hard.term)
		r->state.hard = (struct replog_hard){.term = report->last_term + 1,
						     .era = r->state.hard.era};
	mutex_unlock(&r->mutex);
	return VS_OK;
}

bool replog_clean(struct store *s, const struct superblock *sb)
{
	struct replog *r = s->replog;
	struct replog_state st;
	bool same;

	replog_state_decode(sb->group.hard, &st);
	mutex_lock(&r->mutex);
	same = sb->clean && st.number == r->state.number;
	mutex_unlock(&r->mutex);
	return same;
}

enum vs_err replog_begin(struct store *s, bool fresh)
{
	struct replog *r = s->replog;
	struct replog_state st;
	enum vs_err err = VS_OK;

	mutex_lock(&r->mutex);
	st = r->state;
	mutex_unlock(&r->mutex);
	/* before a record is written over what is left of the lost ones (F65) */
	if (!fresh && (!checkpoint_last(s)->member || st.lost_from))
		err = store_checkpoint(s, NULL);
	if (!err)
		err = replog_put_state(s, &st);
	return err ? err : replog_sync(s);
}

enum vs_err replog_leave(struct store *s)
{
	struct replog *r = s->replog;
	struct replog_outcome out;
	struct replog_state st;
	uint64_t last, index;
	enum vs_err err = VS_OK;

	mutex_lock(&r->mutex);
	st = r->state;
	last = r->last;
	mutex_unlock(&r->mutex);
	/* what the others have is missing here */
	if (st.lost_from)
		return VS_ERR_CORRUPT_LOG;
	if (st.hard.damage_to)
		return VS_ERR_BEHIND;
	for (index = store_last_index(s) + 1; !err && index <= last; index++)
		err = replog_apply(s, index, NULL, NULL, &out);
	if (err)
		return err;
	s->term = replog_term(r, last);
	s->member_end = (struct store_log_end){last, s->term};
	s->term = st.hard.term > s->term ? st.hard.term : s->term;
	replog_free(s);
	return VS_OK;
}

/* --- what the core needs --- */

/* Damaged entries that are applied matter only if a peer needs them, and are found again then. */
static void add_hole(const struct replog *r, struct replog_boot *out)
{
	uint64_t from = r->hole_from > out->applied_index ? r->hole_from : out->applied_index + 1;

	if (r->hole_to < from)
		return;
	if (!out->damage_from || from < out->damage_from)
		out->damage_from = from;
	if (r->hole_to > out->damage_to)
		out->damage_to = r->hole_to;
}

enum vs_err replog_boot(struct store *s, struct replog_boot *out)
{
	uint8_t value[8 + REPLOG_MEMBERS_MAX];
	struct replog *r = s->replog;
	struct log_position applied;
	struct key k;
	size_t len = 0;
	enum vs_err err;

	replog_members_key(&k);
	err = store_get(s, &k, value, sizeof value, &len);
	if (err == VS_ERR_NOENT)
		len = 8;
	else if (err || len < 8 || len > sizeof value)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	memset(out, 0, sizeof *out);
	rwlock_rdlock(&s->lock);
	mutex_lock(&r->mutex);
	applied = replog_behind(r, state_applied(s));
	out->hard = r->state.hard;
	out->torn = r->torn;
	out->base_index = r->base.index;
	out->base_term = r->base.term;
	out->last_index = r->last;
	out->last_term = replog_behind(r, r->last).term;
	out->damage_from = r->state.lost_from;
	out->damage_to = r->state.lost_to;
	mutex_unlock(&r->mutex);
	rwlock_unlock(&s->lock);
	out->applied_index = applied.index;
	out->applied_term = applied.term;
	add_hole(r, out);
	if (err == VS_ERR_NOENT)
		return VS_OK;
	out->config_index = get_le64(value);
	out->members_len = (uint32_t)len - 8;
	memcpy(out->members, value + 8, out->members_len);
	return VS_OK;
}
