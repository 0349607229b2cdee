/*
 * The entries behind the checkpoint, written and applied as a member of a group
 * does it, so that they keep their numbers: chunks are called by them.
 */
#include "engine/repair/salvage_int.h"

#include "engine/base/assert.h"
#include "engine/base/env_overlay.h"
#include "engine/log/record.h"
#include "engine/store/chunk_record.h"

#include <stdlib.h>

#define LATER_LOST \
	"any later changes are lost, so repeat any recent revocation or deletion of a key"

typedef unsigned long long ull;

struct tail {
	struct salvage *s;
	struct env *env;     /* of the old store */
	struct store *store; /* NULL: the entries are only counted */
	uint8_t *data;
	bool is_member;     /* so its entries may have failed at first, too */
	uint64_t failed;    /* entries that had no effect */
	bool cut;           /* by an entry that a group took back, or a damaged one */
	uint64_t lost_from; /* that one; 0: none */
};

static enum vs_err apply(struct tail *t, const struct replog_entry *e)
{
	const struct replog_write w = {.entries = e, .count = 1};
	struct replog_outcome out = {.err = VS_OK};
	enum vs_err err;

	err = replog_room(t->store,
			  replog_payload_len((uint32_t)e->meta.len, (uint32_t)e->data.len), 1,
			  false);
	if (!err)
		err = replog_write(t->store, &w);
	if (!err)
		err = replog_apply(t->store, e->index, NULL, NULL, &out);
	t->failed += out.err == VS_ERR_COND;
	return err;
}

static enum vs_err is_absent(struct tail *t, struct bytes key, bool *out)
{
	struct key k;
	enum vs_err err;

	key_set(&k, key);
	err = store_get(t->store, &k, &(uint8_t){0}, 0, &(size_t){0});
	*out = err == VS_ERR_NOENT;
	return *out ? VS_OK : err;
}

/*
 * A single node logs a transaction only if its conditions hold.  One that a lost key made fail
 * would take all later changes of its files along, so only the edits of lost keys are left out.
 * No chunk is released either: the counts are wrong without the lost keys, until the check.
 */
static enum vs_err strip(struct tail *t, struct bytes meta, struct txn *out)
{
	struct txn_reader r;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&r, meta);

	while (!err && !(err = txn_reader_next(&r, &it))) {
		bool is_lost = false;

		if (it.kind == TXN_ADD || it.kind == TXN_MAX || it.kind == TXN_REF)
			err = is_absent(t, it.key, &is_lost);
		if (!is_lost && !txn_is_condition(it.kind) &&
		    (it.kind != TXN_REF || (int32_t)it.refs > 0))
			txn_append_item(out, &it);
	}
	return err == VS_ERR_END ? out->bad : err;
}

static enum vs_err replay(struct tail *t, struct replog_entry e)
{
	struct txn stripped;
	enum vs_err err;

	if (e.type != LOG_TXN || t->is_member || !t->s->lacks_keys)
		return apply(t, &e);
	txn_init(&stripped);
	err = strip(t, e.meta, &stripped);
	e.meta = bytes_of(stripped.buf, stripped.len);
	if (!err)
		err = apply(t, &e);
	txn_fini(&stripped);
	return err;
}

static enum vs_err take(void *arg, const struct log_record *rec)
{
	struct tail *t = arg;
	struct replog_entry e = {.index = rec->index,
				 .term = rec->term,
				 .type = rec->type,
				 .meta = rec->meta,
				 .data = bytes_of(t->data, rec->data_len),
				 .table = rec->table};
	enum vs_err err;

	if (rec->type == LOG_CUT)
		t->cut = true;
	t->is_member |= rec->type == LOG_HARD || rec->type == LOG_CONFIG;
	if (t->cut || !record_is_entry(rec->type) || rec->index <= t->s->r.index)
		return VS_OK;
	if (rec->damaged) {
		t->cut = true;
		t->lost_from = rec->index;
		return VS_OK;
	}
	if (!t->store) {
		t->s->r.index = rec->index;
		return VS_OK;
	}
	/* damaged data is taken along: its checksums make reading it fail */
	salvage_read(t->s, rec->data, t->data, rec->data_len);
	if (!chunk_matches(t->data, rec->data_len, rec->table)) {
		t->s->r.lost_chunks++;
		salvage_report(t->s, "the data of entry %llu is damaged", (ull)rec->index);
	} else {
		t->s->r.bytes += rec->data_len;
	}
	err = replay(t, e);
	if (!err) {
		t->s->r.entries++;
		t->s->r.index = rec->index;
		err = salvage_step(t->s, rec->data_len);
	}
	return err;
}

static enum vs_err read_log(struct tail *t)
{
	const struct superblock *sb = &t->s->sb;
	const struct log_config config = {.env = t->env,
					  .cluster_id = sb->cluster_id,
					  .segment_bytes = sb->segment_bytes,
					  .reserve_segments = 2,
					  .lossy = true,
					  .salvages = true};
	struct log_segment at = {.id = sb->log.segment,
				 .kind = LOG_KIND_LOG,
				 .state = LOG_SEG_ACTIVE,
				 .used_bytes = sb->log.off};
	struct log_report report;
	struct log *log = NULL;
	const struct salvage_segment *first = salvage_segment_of(t->s, at.id);
	enum vs_err err;

	if (!first) {
		salvage_report(t->s, "the log behind the checkpoint is missing: " LATER_LOST);
		return VS_OK;
	}
	at.slot = first->slot;
	err = log_open(&config, &sb->log, &at, 1, take, t, &report, &log);
	log_close(log);
	t->s->r.torn_tail = report.torn_tail;
	if (!t->lost_from)
		t->lost_from = report.lost_from;
	if (t->lost_from)
		salvage_report(t->s, "the log is damaged behind entry %llu: " LATER_LOST,
			       (ull)t->lost_from - 1);
	if (vs_err_class(err) != VS_CLASS_DAMAGE && err != VS_ERR_IO_READ)
		return err;
	salvage_report(t->s, "the log behind the checkpoint is damaged: %s; " LATER_LOST,
		       report.text[0] ? report.text : vs_err_text(err));
	return VS_OK;
}

enum vs_err salvage_log(struct salvage *s)
{
	struct store_config config = {.env = s->config->to, .member = true, .unfinished = true};
	struct tail t = {.s = s,
			 .env = s->from,
			 .data = malloc(LOG_DATA_MAX),
			 .is_member = s->sb.member};
	struct store_report report;
	enum vs_err err = t.data ? store_open(&config, &report, &t.store) : VS_ERR_NOMEM, closed;

	if (!err) {
		err = read_log(&t);
		closed = store_close(t.store);
		err = err ? err : closed;
	}
	if (!err && t.failed && s->lacks_keys)
		salvage_report(
			s,
			"changes after the checkpoint have no effect, perhaps because of lost "
			"pages (%llu); "
			"recent changes of files, names and permissions can be undone",
			(ull)t.failed);
	free(t.data);
	return err;
}

/* Opening a log may cut it, which would hide the damage from salvage_log. */
enum vs_err salvage_log_measure(struct salvage *s)
{
	struct tail t = {.s = s};
	enum vs_err err = env_overlay_open(s->from, &t.env);

	if (err)
		return err;
	s->r.index = s->sb.applied_index;
	err = read_log(&t);
	s->last_index = s->r.index;
	env_overlay_close(t.env);
	return err;
}
