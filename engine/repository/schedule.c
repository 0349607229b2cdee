#include "engine/repository/schedule.h"

#include "engine/base/assert.h"

#include <stdio.h>

#define KEY "Sbackup-schedule"
#define VERSION 2u
#define HOUR_S 3600u
#define MONDAY_OFFSET_S (72 * HOUR_S) /* 1970 began on a Thursday */
#define UNVERIFIED_S (UINT64_C(31) * 24 * HOUR_S)
#define OVERDUE_SLACK_S 30u /* allows for an election, and for clocks that differ */

enum { VIRTUAL_HOST = 1, PLAIN = 2, RUNNING = 4, REQUESTED = 8, DOUBTED = 16 };

const char *backup_period_name(enum backup_period period)
{
	static const char *const names[BACKUP_PERIODS] = {"keep", "hourly", "daily", "weekly"};

	return names[period];
}

/* --- the value --- */

static void write_text(struct writer *w, const char *text)
{
	writer_le16(w, (uint16_t)strlen(text));
	writer_bytes(w, text, strlen(text));
}

static void encode(const struct backup_schedule *s, struct writer *w)
{
	const struct backup_checks *c = &s->checks;
	const bool has_checks = c->salt || c->grants || c->round_s || *c->barred_why;

	writer_u8(w, has_checks ? VERSION : 1);
	writer_u8(w, (s->place.virtual_host ? VIRTUAL_HOST : 0) | (s->is_plain ? PLAIN : 0) |
			     (s->is_running ? RUNNING : 0) | (s->is_requested ? REQUESTED : 0) |
			     (s->is_doubted ? DOUBTED : 0));
	writer_le64(w, s->series);
	writer_le64(w, s->number);
	writer_le64(w, s->written);
	writer_le64(w, s->since_s);
	writer_le64(w, s->written_s);
	writer_le64(w, s->good_s);
	writer_le32(w, s->every_s);
	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++)
		writer_le32(w, s->keep[p]);
	write_text(w, s->place.url);
	write_text(w, s->place.endpoint);
	write_text(w, s->place.region);
	write_text(w, s->key_file);
	write_text(w, s->error);
	if (has_checks) {
		writer_le64(w, c->salt);
		writer_le64(w, c->grants);
		writer_le64(w, c->verified_s);
		writer_le64(w, c->round_s);
		writer_le64(w, c->round_of_s);
		writer_le64(w, c->cursor);
		writer_le32(w, c->barred_node);
		write_text(w, c->barred_why);
	}
	vs_assert(!w->bad);
}

static void read_text(struct reader *r, char *out, size_t cap)
{
	const size_t len = reader_le16(r);
	const uint8_t *text = reader_take(r, len);

	r->bad |= len >= cap;
	if (!r->bad)
		memcpy(out, text, len);
}

static enum vs_err decode(struct bytes value, struct backup_schedule *out)
{
	struct reader r = reader_of(value.p, value.len);
	struct backup_checks *c = &out->checks;
	const uint8_t version = reader_u8(&r);
	uint8_t flags;

	if (version > VERSION)
		return VS_ERR_NEWER_FORMAT;
	flags = reader_u8(&r);
	out->place.virtual_host = (flags & VIRTUAL_HOST) != 0;
	out->is_plain = flags & PLAIN;
	out->is_running = flags & RUNNING;
	out->is_requested = flags & REQUESTED;
	out->is_doubted = flags & DOUBTED;
	out->series = reader_le64(&r);
	out->number = reader_le64(&r);
	out->written = reader_le64(&r);
	out->since_s = reader_le64(&r);
	out->written_s = reader_le64(&r);
	out->good_s = reader_le64(&r);
	out->every_s = reader_le32(&r);
	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++)
		out->keep[p] = reader_le32(&r);
	read_text(&r, out->place.url, sizeof out->place.url);
	read_text(&r, out->place.endpoint, sizeof out->place.endpoint);
	read_text(&r, out->place.region, sizeof out->place.region);
	read_text(&r, out->key_file, sizeof out->key_file);
	read_text(&r, out->error, sizeof out->error);
	if (version == VERSION) {
		c->salt = reader_le64(&r);
		c->grants = reader_le64(&r);
		c->verified_s = reader_le64(&r);
		c->round_s = reader_le64(&r);
		c->round_of_s = reader_le64(&r);
		c->cursor = reader_le64(&r);
		c->barred_node = reader_le32(&r);
		read_text(&r, c->barred_why, sizeof c->barred_why);
	}
	return reader_done(&r) ? VS_OK : VS_ERR_CORRUPT_VALUE;
}

/* stored->len is 0 if there is no value. */
static enum vs_err load(struct keyspace *ks, struct key_pair *stored, struct backup_schedule *out)
{
	enum vs_err err;

	memset(out, 0, sizeof *out);
	key_set(&stored->key, bytes_text(KEY));
	stored->len = 0;
	err = keyspace_get(ks, &stored->key, stored->value, sizeof stored->value, &stored->len);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return decode(pair_value(stored), out);
}

enum vs_err backup_schedule_get(struct keyspace *ks, struct backup_schedule *out)
{
	struct key_pair stored;

	return load(ks, &stored, out);
}

static enum vs_err store(struct keyspace *ks, const struct key_pair *stored,
			 const struct backup_schedule *s)
{
	uint8_t value[TREE_VALUE_MAX];
	struct writer w = writer_of(value, sizeof value);
	struct txn_result result;
	enum vs_err err;
	struct txn t;

	encode(s, &w);
	txn_init(&t);
	t.use_reserve = true; /* a full store needs its backups too */
	if (stored->len)
		txn_if_value(&t, &stored->key, pair_value(stored));
	else
		txn_if_absent(&t, &stored->key);
	txn_put(&t, &stored->key, bytes_of(value, w.len));
	err = keyspace_propose(ks, &t, &result);
	txn_fini(&t);
	return err ? err : keyspace_sync(ks, result.index);
}

enum vs_err backup_schedule_change(struct keyspace *ks, backup_schedule_fn *change, void *arg)
{
	struct backup_schedule s;
	struct key_pair stored;
	enum vs_err err;

	do {
		err = load(ks, &stored, &s);
		if (!err)
			err = change(arg, &s);
		if (err)
			return err;
		err = store(ks, &stored, &s);
	} while (err == VS_ERR_COND);
	return err;
}

void backup_schedule_clear(struct backup_schedule *s)
{
	struct backup_schedule off = {.every_s = s->every_s,
				      .series = s->series,
				      .number = s->number,
				      .written = s->written};

	memcpy(off.key_file, s->key_file, sizeof off.key_file);
	memcpy(off.keep, s->keep, sizeof off.keep);
	*s = off;
}

void backup_schedule_note_damage(struct backup_schedule *s, const char *why)
{
	snprintf(s->error, sizeof s->error, "it cannot be restored any more: %.200s", why);
	s->good_s = 0;
	s->is_doubted = s->is_requested = true;
}

void backup_schedule_bar(struct backup_schedule *s, uint32_t node, const char *why)
{
	s->checks.barred_node = *why ? node : 0;
	snprintf(s->checks.barred_why, BACKUP_ERROR_MAX, "%.*s", BACKUP_ERROR_MAX - 1, why);
}

/* --- time --- */

/* 0 if the period is not in use. */
static uint32_t length_s(const struct backup_schedule *s, enum backup_period period)
{
	const uint32_t lengths[BACKUP_PERIODS] = {s->every_s, HOUR_S, 24 * HOUR_S, 168 * HOUR_S};

	return s->keep[period] ? lengths[period] : 0;
}

static bool in_same_period(uint32_t period_s, uint64_t a_s, uint64_t b_s)
{
	return (a_s + MONDAY_OFFSET_S) / period_s == (b_s + MONDAY_OFFSET_S) / period_s;
}

uint32_t backup_schedule_interval_s(const struct backup_schedule *s)
{
	uint32_t shortest = 0;

	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++)
		if (length_s(s, p) && (!shortest || length_s(s, p) < shortest))
			shortest = length_s(s, p);
	return shortest;
}

bool backup_schedule_is_due(const struct backup_schedule *s, uint64_t now_s)
{
	bool is_due = s->is_requested || s->is_running || s->written != s->number;

	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++)
		is_due |= length_s(s, p) && !in_same_period(length_s(s, p), s->written_s, now_s);
	return *s->place.url && is_due;
}

uint64_t backup_schedule_age_s(const struct backup_schedule *s, uint64_t now_s)
{
	const uint64_t from_s = s->good_s ? s->good_s : s->since_s;

	return now_s > from_s ? now_s - from_s : 0;
}

bool backup_schedule_is_overdue(const struct backup_schedule *s, uint64_t now_s)
{
	return *s->place.url &&
	       backup_schedule_age_s(s, now_s) >
		       2 * (uint64_t)backup_schedule_interval_s(s) + OVERDUE_SLACK_S;
}

uint64_t backup_schedule_verified_age_s(const struct backup_schedule *s, uint64_t now_s)
{
	const uint64_t from_s = s->checks.verified_s ? s->checks.verified_s : s->since_s;

	return now_s > from_s ? now_s - from_s : 0;
}

bool backup_schedule_is_unverified(const struct backup_schedule *s, uint64_t now_s)
{
	return s->checks.round_s && now_s > s->checks.round_s + UNVERIFIED_S;
}

static bool begins_period(uint32_t period_s, const struct listed_backup *backups, size_t i)
{
	return !i || !in_same_period(period_s, backups[i - 1].id.time_s, backups[i].id.time_s);
}

void backup_schedule_retain(const struct backup_schedule *s, const struct listed_backup *backups,
			    size_t count, bool *is_kept)
{
	for (size_t i = 0; i < count; i++)
		is_kept[i] = i + 1 == count;
	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++) {
		uint32_t left = length_s(s, p) ? s->keep[p] : 0;

		for (size_t i = count; left && i-- > 0;) {
			if (!begins_period(length_s(s, p), backups, i))
				continue;
			is_kept[i] = true;
			left--;
		}
	}
}

uint64_t backup_schedule_lifetime_s(const struct backup_schedule *s,
				    const struct listed_backup *backups, size_t i)
{
	uint64_t longest_s = 0;

	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++) {
		const uint32_t period_s = length_s(s, p);
		uint64_t lifetime_s;

		if (!period_s || !begins_period(period_s, backups, i))
			continue;
		/* Its time is rounded down, so it may have begun up to a second later. */
		lifetime_s = (uint64_t)s->keep[p] * period_s - 1 -
			     (backups[i].id.time_s + MONDAY_OFFSET_S) % period_s;
		longest_s = lifetime_s > longest_s ? lifetime_s : longest_s;
	}
	return longest_s;
}
