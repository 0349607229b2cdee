#include "tools/admin/restore_withdrawals.h"

#include "engine/repository/series.h"
#include "tools/admin/pair_table.h"

#define REPEAT "repeat each 'key delete' and 'revoke' from before it, and check the public buckets"

struct later_state {
	const struct backup_id *own; /* the restored backup */
	struct pair_table *table;
	bool is_related; /* its store has made a backup of the same series */
	bool descends;   /* and has had the restored state, so what it lacks was withdrawn */
};

static bool wants(void *state, const struct range *range)
{
	const uint8_t first = *(const uint8_t *)range->start.p,
		      last = *(const uint8_t *)range->end.p;

	(void)state;
	return (first <= KEY_SYSTEM && last >= KEY_SYSTEM) ||
	       (first <= KEY_XATTR && last >= KEY_XATTR);
}

static enum vs_err take(void *state, const struct frame *f)
{
	struct later_state *s = state;
	struct backup_id id;
	struct reader pairs = reader_of(f->meta.p, f->meta.len);
	enum vs_err err = f->type == FRAME_PAIRS ? VS_OK : VS_ERR_END;
	struct bytes key, value;

	while (!err && !(err = frame_pair(&pairs, &key, &value))) {
		if (withdrawals_need(key)) {
			err = pair_table_add(s->table, key, value);
		} else if (series_parse_record(key, &id) && id.tier == s->own->tier) {
			s->is_related = true;
			s->descends |= id.number >= s->own->number;
		}
	}
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err apply_backup(struct repository *r, const struct listed_backup *listed,
				struct later_state *state, struct keyspace *restored,
				struct withdrawals *out)
{
	struct stored_backup b;
	struct keyspace *later;
	enum vs_err err = stored_backup_open(r, listed, &b);

	/* Whoever can write to the place could have made a plain one. */
	if (!err && r->keys && !b.manifest.key_id)
		err = VS_ERR_NO_KEY;
	if (!err)
		err = pair_table_open(NULL, NULL, &state->table);
	if (!err)
		err = stored_backup_stream(&b).read(&b, &(struct backup_sink){take, wants, state,
									      .skips_data = true});
	if (!err)
		err = pair_table_finish(state->table, 0, &later);
	if (!err && state->descends)
		err = withdrawals_apply(restored, later, out);
	pair_table_close(state->table);
	stored_backup_fini(&b);
	return err;
}

/* A store goes on counting its backups in a new series. */
static bool may_be_later(const struct backup_id *id, const struct backup_id *own)
{
	return id->number > own->number || (id->tier != own->tier && id->time_s > own->time_s);
}

enum vs_err restore_withdrawals(struct backup_source *source, struct keyspace *restored,
				struct withdrawals *out)
{
	struct repository *r = &source->repository;
	const struct backup_id *own = &source->stored.id;
	uint64_t settled = 0; /* the series of the last backup that could be read */

	r->progress = NULL; /* its bar has ended */
	for (size_t i = r->inventory.backup_count; i-- > 0;) {
		const struct listed_backup *b = &r->inventory.backup[i];
		struct later_state state = {.own = own, .descends = b->id.tier == own->tier};
		char id[BACKUP_ID_TEXT_MAX];
		enum vs_err err;

		if (b->id.tier == settled || !may_be_later(&b->id, own))
			continue;
		err = apply_backup(r, b, &state, restored, out);
		if (err && !repository_is_unusable(err) && err != VS_ERR_TIER_REFUSED)
			return err;
		backup_id_text(&b->id, id);
		if (err)
			admin_say("the later backup %s cannot be read (%s), so " REPEAT, id,
				  *r->why ? r->why : vs_err_text(err));
		else if (state.is_related && !state.descends)
			admin_say("the later backup %s is of a store that went on from an earlier "
				  "state, so " REPEAT,
				  id);
		settled = err ? 0 : b->id.tier;
		*r->why = 0;
	}
	return VS_OK;
}
