#include "engine/log/log_scan.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define WINDOW (256u << 10) /* bytes read at once while records follow closely */
#define GLANCE (16u << 10)  /* bytes read behind skipped data */
#define HEAD_MAX (LOG_RECORD_HEADER + LOG_META_MAX + LOG_DATA_MAX / CHECKSUM_BLOCK * 4)

_Static_assert(GLANCE >= RECORD_BLOCK + LOG_RECORD_HEADER, "a glance sees the next block, too");

enum vs_err log_scan_init(struct log_scan *s, struct env *env, uint64_t cluster_id)
{
	*s = (struct log_scan){.env = env, .cluster_id = cluster_id};
	s->buf_cap = HEAD_MAX + WINDOW;
	s->buf = malloc(s->buf_cap);
	return s->buf ? VS_OK : VS_ERR_NOMEM;
}

void log_scan_fini(struct log_scan *s)
{
	free(s->buf);
	s->buf = NULL;
}

void log_scan_seek(struct log_scan *s, struct env_file *file, uint64_t segment, uint8_t kind,
		   uint32_t bytes, uint32_t off)
{
	vs_assert(off >= RECORD_BLOCK && off <= bytes);
	s->file = file;
	s->segment = segment;
	s->kind = kind;
	s->bytes = bytes;
	s->off = off;
	s->buf_len = 0;
}

static enum vs_err fill_window(struct log_scan *s, uint32_t off, uint32_t len)
{
	size_t got;
	enum vs_err err;

	vs_assert(len <= s->buf_cap);
	s->buf_len = 0;
	err = s->env->ops->pread(s->file, s->buf, len, off, &got);
	if (err)
		return err;
	/* a file cut short reads as zeros: no record */
	memset(s->buf + got, 0, len - got);
	s->buf_off = off;
	s->buf_len = len;
	s->bytes_read += got;
	return VS_OK;
}

/* Have [off, off + len) in the window; NULL in *p when the segment ends before. */
static enum vs_err fetch(struct log_scan *s, uint32_t off, uint32_t len, const uint8_t **p)
{
	uint32_t want;
	enum vs_err err;

	*p = NULL;
	if ((uint64_t)off + len > s->bytes)
		return VS_OK;
	if (off < s->buf_off || off + len > s->buf_off + s->buf_len) {
		bool close = s->buf_len && off <= s->buf_off + s->buf_len;

		want = close ? WINDOW : GLANCE;
		want = want < len ? len : want;
		want = want > s->bytes - off ? s->bytes - off : want;
		err = fill_window(s, off, want);
		if (err == VS_ERR_IO_READ && want > len)
			err = fill_window(s, off, len); /* the bad block may lie beyond */
		if (err)
			return err;
	}
	*p = s->buf + (off - s->buf_off);
	return VS_OK;
}

/* Whether r continues the chain and may stand at off. */
static bool follows(const struct log_scan *s, const struct record *r, uint32_t off)
{
	const struct log_chain *c = &s->chain;
	uint32_t end = r->type == LOG_ROLL ? s->bytes : s->bytes - RECORD_BLOCK;
	bool entry = record_is_entry(r->type);

	if (r->cluster_id != s->cluster_id || r->segment != s->segment)
		return false;
	if ((r->type == LOG_VALUE) != (s->kind == LOG_KIND_VALUE))
		return false;
	if (off > end || record_len(r->meta_len, r->data_len) > end - off)
		return false;
	if (c->any)
		return true;
	if (r->prev_crc != c->prev_crc)
		return false;
	if (r->type == LOG_CUT)
		return r->index <= c->index && r->term <= c->term;
	return r->term >= c->term && (s->kind == LOG_KIND_VALUE || r->index == c->index + entry);
}

static bool decode(const struct log_scan *s, const uint8_t *p, bool damaged, struct record *r)
{
	uint8_t head[LOG_RECORD_HEADER];

	if (!damaged)
		return record_decode(p, r);
	memcpy(head, p, sizeof head);
	return record_begun(head, s->segment) && record_correct(head, r) && r->type != LOG_NOOP &&
	       r->type != LOG_CONFIG;
}

/* VS_ERR_END: no record that continues the chain is at off. */
static enum vs_err try_at(struct log_scan *s, uint32_t off, bool damaged, struct record *r,
			  struct log_record *out)
{
	const uint8_t *p;
	enum vs_err err;
	uint32_t head;

	err = fetch(s, off, LOG_RECORD_HEADER, &p);
	if (err)
		return err;
	if (!p || !decode(s, p, damaged, r) || !follows(s, r, off))
		return VS_ERR_END;
	head = record_head_len(r->meta_len, r->data_len);
	err = fetch(s, off, head, &p);
	if (err)
		return err;
	vs_assert(p); /* it fits the segment */
	if (!(damaged && record_is_entry(r->type)) && !record_body_ok(r, p + LOG_RECORD_HEADER))
		return VS_ERR_END;
	*out = (struct log_record){
		.type = r->type,
		.term = r->term,
		.index = r->index,
		.meta = bytes_of(p + LOG_RECORD_HEADER, r->meta_len),
		.data_len = r->data_len,
		.table = p + LOG_RECORD_HEADER + r->meta_len,
		.data = {s->segment, off + head},
		.record_off = off,
		.crc = r->header_crc,
		.damaged = damaged,
	};
	return VS_OK;
}

static enum vs_err next(struct log_scan *s, bool damaged, struct record *r, struct log_record *out)
{
	uint32_t fresh = record_align(s->off);
	enum vs_err err = VS_ERR_END;
	const uint8_t *p;
	bool unreadable;

	/*
	 * The fresh block first: a record there that continues the chain was
	 * written after a restart that dropped what still stands at s->off.
	 */
	if (fresh != s->off) {
		(void)fetch(s, s->off, LOG_RECORD_HEADER, &p); /* the window starts here */
		err = try_at(s, fresh, damaged, r, out);
	}
	unreadable = err == VS_ERR_IO_READ;
	if (err == VS_ERR_END || unreadable)
		err = try_at(s, s->off, damaged, r, out);
	if (err == VS_ERR_END && unreadable)
		return VS_ERR_IO_READ;
	if (err)
		return err;
	s->off = out->record_off + record_len(r->meta_len, r->data_len);
	s->chain = (struct log_chain){r->header_crc, r->index, r->term, false};
	return VS_OK;
}

enum vs_err log_scan_next(struct log_scan *s, struct record *r, struct log_record *out)
{
	return next(s, false, r, out);
}

enum vs_err log_scan_damaged(struct log_scan *s, struct record *r, struct log_record *out)
{
	return next(s, true, r, out);
}

enum vs_err log_scan_data(struct log_scan *s, const struct log_record *rec)
{
	enum vs_err err = VS_OK;
	uint8_t *data;
	uint32_t n;
	size_t got;

	if (!rec->data_len)
		return VS_OK;
	data = malloc(WINDOW);
	if (!data)
		return VS_ERR_NOMEM;
	for (uint32_t at = 0; !err && at < rec->data_len; at += n) {
		n = rec->data_len - at < WINDOW ? rec->data_len - at : WINDOW;
		err = s->env->ops->pread(s->file, data, n, (uint64_t)rec->data.off + at, &got);
		if (!err && got < n)
			err = VS_ERR_CORRUPT_RECORD;
		for (uint32_t b = 0, m; !err && b < n; b += m) {
			const uint8_t *crc = rec->table + (size_t)(at + b) / CHECKSUM_BLOCK * 4;

			m = n - b < CHECKSUM_BLOCK ? n - b : CHECKSUM_BLOCK;
			if (checksum_crc32c(data + b, m) != get_le32(crc))
				err = VS_ERR_CORRUPT_RECORD;
		}
		s->bytes_read += n;
	}
	free(data);
	return err;
}

static void note_hard(struct log_behind *b, const struct record *r, const uint8_t *body,
		      uint32_t len)
{
	if (r->type == LOG_HARD && len >= LOG_HARD_LEN && record_body_ok(r, body) &&
	    get_le64(body) > get_le64(b->hard))
		memcpy(b->hard, body, LOG_HARD_LEN);
}

/* Whether a header of this segment is in p; adds what it says to *b. */
static bool own_records(const struct log_scan *s, const uint8_t *p, uint32_t len,
			struct log_behind *b)
{
	bool seen = false;
	struct record r;

	for (uint32_t i = 0; i + LOG_RECORD_HEADER <= len; i += 8) {
		if (get_le32(p + i) != RECORD_MAGIC || !record_decode(p + i, &r) ||
		    r.cluster_id != s->cluster_id || r.segment != s->segment)
			continue;
		seen = true;
		b->vouched |= r.synced > b->place || r.synced_index >= b->index;
		b->last_index = r.index > b->last_index ? r.index : b->last_index;
		b->last_term = r.term > b->last_term ? r.term : b->last_term;
		note_hard(b, &r, p + i + LOG_RECORD_HEADER, len - i - LOG_RECORD_HEADER);
	}
	return seen;
}

/* As fetch, with zeros for the blocks that cannot be read.  VS_ERR_IO_READ: none can. */
static enum vs_err fetch_readable(struct log_scan *s, uint32_t off, uint32_t len, const uint8_t **p)
{
	enum vs_err result = VS_ERR_IO_READ;

	s->buf_len = 0;
	memset(s->buf, 0, len);
	for (uint32_t at = 0, part; at < len; at += part) {
		size_t got;
		enum vs_err err;

		part = RECORD_BLOCK - (off + at) % RECORD_BLOCK;
		part = part < len - at ? part : len - at;
		err = s->env->ops->pread(s->file, s->buf + at, part, off + at, &got);
		if (err && err != VS_ERR_IO_READ)
			return err;
		if (!err)
			result = VS_OK;
	}
	*p = s->buf;
	return result;
}

enum vs_err log_scan_behind(struct log_scan *s, bool probe, struct log_behind *b)
{
	const uint32_t overlap = LOG_RECORD_HEADER + LOG_HARD_LEN;
	const uint8_t *p;
	enum vs_err err;
	uint32_t len;

	for (uint32_t off = s->off; off + LOG_RECORD_HEADER <= s->bytes;) {
		len = s->bytes - off < WINDOW ? s->bytes - off : WINDOW;
		err = fetch(s, off, len, &p);
		if (err == VS_ERR_IO_READ)
			err = fetch_readable(s, off, len, &p);
		if (err)
			return err;
		vs_assert(p);
		if (!own_records(s, p, len, b) && probe)
			return VS_OK;
		probe = false;
		if (b->vouched && !b->all)
			return VS_OK;
		off += len > overlap ? len - overlap + 8 : len;
	}
	return VS_OK;
}
