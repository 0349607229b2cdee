#include "engine/manifest/catalog.h"

#include "engine/base/assert.h"

#define VERSION 1u

struct bytes catalog_encode(const struct catalog *c, uint8_t buf[CATALOG_BYTES_MAX])
{
	struct writer w = writer_of(buf, CATALOG_BYTES_MAX);

	writer_u8(&w, VERSION);
	writer_le64(&w, c->next);
	writer_le32(&w, c->keep_s);
	writer_le32(&w, c->error);
	for (const struct catalog_entry *e = c->entry; e < c->entry + c->count; e++) {
		writer_le64(&w, e->number);
		writer_le64(&w, e->time_s);
		writer_le64(&w, e->nonce);
		writer_le64(&w, e->epoch);
		writer_u8(&w, (uint8_t)e->state);
	}
	vs_assert(!w.bad);
	return bytes_of(buf, w.len);
}

enum vs_err catalog_decode(struct bytes value, struct catalog *out)
{
	struct reader r = reader_of(value.p, value.len);

	if (reader_u8(&r) != VERSION)
		return VS_ERR_NEWER_FORMAT;
	out->next = reader_le64(&r);
	out->keep_s = reader_le32(&r);
	out->error = reader_le32(&r);
	for (out->count = 0; !reader_done(&r); out->count++) {
		struct catalog_entry *e = &out->entry[out->count];

		if (out->count == CATALOG_ENTRIES_MAX)
			return VS_ERR_CORRUPT_VALUE;
		e->number = reader_le64(&r);
		e->time_s = reader_le64(&r);
		e->nonce = reader_le64(&r);
		e->epoch = reader_le64(&r);
		e->state = reader_u8(&r);
		if (r.bad || e->state < BACKUP_RUNNING || e->state > BACKUP_DAMAGED ||
		    e->number >= out->next ||
		    (out->count && (e[-1].number >= e->number || e[-1].state == BACKUP_RUNNING)))
			return VS_ERR_CORRUPT_VALUE;
	}
	return out->next && out->next < UINT64_MAX &&
			       catalog_count(out, BACKUP_COMPLETE) +
					       catalog_count(out, BACKUP_DAMAGED) <=
				       CATALOG_COMPLETE_MAX
		       ? VS_OK
		       : VS_ERR_CORRUPT_VALUE;
}

uint32_t catalog_count(const struct catalog *c, enum backup_state state)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < c->count; i++)
		count += c->entry[i].state == state;
	return count;
}

const struct catalog_entry *catalog_newest(const struct catalog *c, enum backup_state state)
{
	for (uint32_t i = c->count; i--;)
		if (c->entry[i].state == state)
			return &c->entry[i];
	return NULL;
}

uint32_t catalog_count_unreplaced(const struct catalog *c)
{
	uint32_t count = 0;

	for (uint32_t i = c->count; i-- && c->entry[i].state != BACKUP_COMPLETE;)
		count += c->entry[i].state == BACKUP_DAMAGED;
	return count;
}

bool catalog_may_name(const struct catalog *c, uint64_t epoch, uint64_t before)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (c->entry[i].number < before && c->entry[i].epoch >= epoch)
			return true;
	return false;
}

static void remove_first_expired(struct catalog *c)
{
	uint32_t i = 0;

	while (i < c->count && c->entry[i].state != BACKUP_EXPIRED)
		i++;
	vs_assert(i < c->count);
	memmove(c->entry + i, c->entry + i + 1, (--c->count - i) * sizeof *c->entry);
}

void catalog_begin(struct catalog *c, uint64_t number, uint64_t time_s, uint64_t nonce)
{
	vs_assert(number && number >= c->next);
	catalog_fail(c, VS_ERR_COND);
	/* Backups go on in a bucket that refuses to delete. */
	if (c->count == CATALOG_ENTRIES_MAX)
		remove_first_expired(c);
	c->entry[c->count++] =
		(struct catalog_entry){number, time_s, nonce, UINT64_MAX, BACKUP_RUNNING};
	c->next = number + 1;
}

static struct catalog_entry *running(struct catalog *c)
{
	return catalog_newest(c, BACKUP_RUNNING) ? &c->entry[c->count - 1] : NULL;
}

/* Expire a damaged backup, or else the one whose loss leaves the shortest gap. */
static void thin_out(struct catalog *c)
{
	struct catalog_entry *before = NULL, *middle = NULL, *densest = NULL;
	uint64_t shortest = UINT64_MAX;

	for (struct catalog_entry *e = c->entry; e < c->entry + c->count; e++) {
		if (e->state == BACKUP_DAMAGED) {
			densest = e;
			break;
		}
		if (e->state != BACKUP_COMPLETE)
			continue;
		if (before && (!densest || e->time_s - before->time_s < shortest)) {
			shortest = e->time_s - before->time_s;
			densest = middle;
		}
		before = middle;
		middle = e;
	}
	vs_assert(densest);
	densest->state = BACKUP_EXPIRED;
}

void catalog_complete(struct catalog *c, uint64_t epoch)
{
	struct catalog_entry *e = running(c);

	if (!e)
		return;
	e->state = BACKUP_COMPLETE;
	e->epoch = epoch;
	c->error = VS_OK;
	if (catalog_count(c, BACKUP_COMPLETE) + catalog_count(c, BACKUP_DAMAGED) >
	    CATALOG_COMPLETE_MAX)
		thin_out(c);
}

void catalog_fail(struct catalog *c, enum vs_err err)
{
	struct catalog_entry *e = running(c);

	if (!e)
		return;
	e->state = BACKUP_EXPIRED;
	c->error = err;
}

bool catalog_condemn(struct catalog *c, uint64_t nonce)
{
	for (struct catalog_entry *e = c->entry; e < c->entry + c->count; e++) {
		if (e->nonce == nonce && e->state == BACKUP_COMPLETE) {
			e->state = BACKUP_DAMAGED;
			return true;
		}
	}
	return false;
}
