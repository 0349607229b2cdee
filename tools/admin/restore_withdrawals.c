#include "tools/admin/restore_withdrawals.h"

#include "tools/admin/pair_table.h"

static bool wants(void *table, const struct range *range)
{
	const uint8_t first = *(const uint8_t *)range->start.p,
		      last = *(const uint8_t *)range->end.p;

	(void)table;
	return (first <= KEY_SYSTEM && last >= KEY_SYSTEM) ||
	       (first <= KEY_XATTR && last >= KEY_XATTR);
}

static enum vs_err take(void *table, const struct frame *f)
{
	struct reader pairs = reader_of(f->meta.p, f->meta.len);
	enum vs_err err = f->type == FRAME_PAIRS ? VS_OK : VS_ERR_END;
	struct bytes key, value;

	while (!err && !(err = frame_pair(&pairs, &key, &value)))
		if (withdrawals_need(key))
			err = pair_table_add(table, key, value);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err apply_backup(struct repository *r, const struct listed_backup *listed,
				struct keyspace *restored, struct withdrawals *out)
{
	struct pair_table *table = NULL;
	struct stored_backup b;
	struct keyspace *later;
	enum vs_err err = stored_backup_open(r, listed, &b);

	/* Whoever can write to the place could have made a plain one. */
	if (!err && r->keys && !b.manifest.key_id)
		err = VS_ERR_NO_KEY;
	if (!err)
		err = pair_table_open(NULL, NULL, &table);
	if (!err)
		err = stored_backup_stream(&b).read(&b, &(struct backup_sink){take, wants, table,
									      .skips_data = true});
	if (!err)
		err = pair_table_finish(table, 0, &later);
	if (!err)
		err = withdrawals_apply(restored, later, out);
	pair_table_close(table);
	stored_backup_fini(&b);
	return err;
}

enum vs_err restore_withdrawals(struct backup_source *source, struct keyspace *restored,
				struct withdrawals *out)
{
	struct repository *r = &source->repository;
	const struct backup_id *own = &source->stored.id;

	r->progress = NULL; /* its bar has ended */
	for (size_t i = r->inventory.backup_count; i-- > 0;) {
		const struct listed_backup *b = &r->inventory.backup[i];
		char id[BACKUP_ID_TEXT_MAX];
		enum vs_err err;

		if (b->id.tier != own->tier || b->id.number <= own->number)
			continue;
		err = apply_backup(r, b, restored, out);
		if (!repository_is_unusable(err) && err != VS_ERR_TIER_REFUSED)
			return err;
		admin_say(
			"the later backup %s cannot be read (%s), so repeat each 'key delete' and "
			"'revoke' from before it, and check the public buckets",
			backup_id_text(&b->id, id), *r->why ? r->why : vs_err_text(err));
		*r->why = 0;
	}
	return VS_OK;
}
