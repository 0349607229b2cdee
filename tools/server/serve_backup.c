#include "tools/server/serve_backup.h"

#include "engine/object/object_names.h"
#include "engine/transfer/transfer.h"
#include "tools/server/serve_snapshot.h"
#include "tools/server/serve_tier.h"

#include <stdio.h>
#include <stdlib.h>

#define PIECE (64u << 10)
#define LOST_MAX 4096u /* chunks whose files are looked for */

struct losses {
	struct object_chunk chunk[LOST_MAX];
	uint32_t count;
	uint64_t all, unnamed;
	struct writer *w;
};

static void note_loss(void *arg, const struct store_chunk *c, enum vs_err err)
{
	struct losses *l = arg;

	(void)err;
	l->all++;
	if (l->count < LOST_MAX)
		l->chunk[l->count++] = (struct object_chunk){c->index, c->data_off};
}

static void put_path(void *arg, const char *path)
{
	struct losses *l = arg;

	/* room for the figures must stay */
	if (l->w->cap - l->w->len > strlen(path) + 256)
		admin_put_text(l->w, "damaged", path);
	else
		l->unnamed++;
}

static uint64_t number(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_NUMBER, &f) ? 0 : f.number;
}

static enum vs_err send_all(struct transfer_export *x, struct admin_stream *s)
{
	uint8_t *buf = malloc(PIECE);
	size_t got = PIECE;
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	while (!err && got == PIECE) {
		err = transfer_export_read(x, buf, PIECE, &got);
		if (!err && got)
			err = admin_stream_send(s, bytes_of(buf, got));
	}
	free(buf);
	return err;
}

/* The answer to begin with: about how much is to come. */
static uint64_t expected(const struct frame_head *h)
{
	return h->base_index ? 0 : h->counters.live_bytes + h->counters.keys * 128;
}

static enum vs_err backup_pin(struct store *store, const struct store_pin *pin,
			      const struct transfer_export_config *config, struct admin_stream *s,
			      struct losses *l)
{
	struct transfer_export *x;
	enum vs_err err = transfer_export_open(store, pin, config, &x);

	if (err)
		return err;
	err = admin_stream_begin(s, expected(transfer_export_head(x)));
	if (!err)
		err = send_all(x, s);
	/* the client waits for the names */
	if (!err)
		err = admin_stream_begin(s, 0);
	if (!err)
		err = object_names(store, pin, l->chunk, l->count, put_path, l);
	admin_put_number(l->w, "index", transfer_export_head(x)->index);
	transfer_export_close(x);
	return err;
}

/* A member that is only inspected is backed up as of its last entry in the cluster's history. */
static struct store_log_end history_end(const struct admin_commands *c)
{
	return c->never_writable ? store_member_end(c->store) : (struct store_log_end){0, 0};
}

/*
 * Inspecting any store adds entries that are not kept.  Later data gets their indexes, and an
 * incremental backup must not leave it out.  A base from an earlier release may count them.
 */
static struct store_log_end backup_end(const struct admin_commands *c, uint64_t base_index)
{
	struct store_log_end end = history_end(c);

	if (end.index || !c->never_writable)
		return end;
	end = store_opened_end(c->store);
	return end.index < base_index ? (struct store_log_end){base_index, end.term} : end;
}

/* A stopped member's log may end with entries that a later leader has replaced. */
static bool base_is_later(const struct admin_commands *c, const struct store_pin *pin,
			  struct bytes request, bool named)
{
	const struct store_log_end end = history_end(c);

	if (!end.index)
		return number(request, "base_index") > store_pin_index(pin);
	return number(request, "base_index") > end.index ||
	       (!named && number(request, "base_term") > end.term);
}

/*
 * Choose the id of the backup: that of the cluster's history, so that any member can continue the
 * chain, or the store's own if the chain began with that.  The earlier backup must have one of
 * them and be of the same kind (snapshot_source.h).
 */
static enum vs_err choose_id(const struct admin_commands *c, const struct store_pin *pin,
			     struct bytes request, bool named, uint64_t *id, char *why)
{
	uint64_t base = number(request, "base_cluster"), index = number(request, "base_index");
	struct store_stats st;
	enum vs_err err = cluster_history_id(c->store, id);

	if (err && err != VS_ERR_NOENT)
		return err;
	store_stats(c->store, &st);
	if (err || base == st.cluster_id || base == snapshot_source_store_id(st.cluster_id))
		*id = st.cluster_id;
	if (!index)
		return VS_OK;
	if (base != *id && base != snapshot_source_store_id(*id))
		snprintf(why, ADMIN_WHY_MAX,
			 "the earlier backup is of another store than %s; make one without --since",
			 c->data_dir);
	else if (base_is_later(c, pin, request, named))
		snprintf(why, ADMIN_WHY_MAX,
			 "the earlier backup is of another store, or of a later state than %s has; "
			 "make one without --since",
			 c->data_dir);
	else if (named == (base == *id))
		snprintf(why, ADMIN_WHY_MAX,
			 "with --since, either both backups or neither must be made with "
			 "--snapshot");
	return why[0] ? VS_ERR_INVAL : VS_OK;
}

static enum vs_err open_named(const struct admin_commands *c, const struct store_pin *pin,
			      struct bytes name, uint64_t base_index,
			      const struct vs_progress *progress, struct snapshot_source **out,
			      char *why)
{
	struct snapshot_record snapshot = {0};
	struct snapshot_catalog catalog;
	uint64_t base = 0;
	enum vs_err err = snapshot_catalog_load(c->store, pin, &catalog);

	if (!err)
		err = serve_snapshot_find(c, name, &snapshot, why);
	for (uint32_t i = 0; !err && i < catalog.count; i++)
		if (catalog.snapshots[i].index == base_index && base_index < snapshot.index)
			base = catalog.snapshots[i].id;
	snapshot_catalog_free(&catalog);
	if (!err && base_index && !base) {
		snprintf(why, ADMIN_WHY_MAX,
			 "the snapshot of the earlier backup must still exist and be older than "
			 "this one; make a backup without --since");
		err = VS_ERR_INVAL;
	}
	return err ? err : snapshot_source_open(c->store, pin, snapshot.id, base, progress, out);
}

enum vs_err serve_backup(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			 char *why)
{
	const struct admin_commands *c = arg;
	struct losses *l = calloc(1, sizeof *l);
	struct transfer_export_config config = {.base_index = number(request, "base_index"),
						.as_of = backup_end(c,
								    number(request, "base_index")),
						.features = FRAME_FEATURES,
						.lost = note_loss,
						.arg = l};
	const struct vs_progress progress = serve_keep_alive(s);
	struct admin_field name, again;
	bool is_named = !admin_find(request, "snapshot", ADMIN_BYTES, &name);
	struct store_pin *pin;
	enum vs_err err = l ? VS_OK : VS_ERR_NOMEM;

	if (!err && !is_named && progress.step(progress.arg, 0, 0))
		err = serve_publish_mappings(c, why);
	if (!err)
		err = store_pin(c->store, true, &pin);
	if (err) {
		free(l);
		return err;
	}
	l->w = w;
	if (!admin_find(request, "again", ADMIN_BYTES, &again))
		config.again = again.bytes;
	err = choose_id(c, pin, request, is_named, &config.id, why);
	if (!err && is_named)
		err = open_named(c, pin, name.bytes, config.base_index, &progress, &config.snapshot,
				 why);
	if (!err)
		err = backup_pin(c->store, pin, &config, s, l);
	snapshot_source_close(config.snapshot);
	if (vs_err_class(err) == VS_CLASS_DAMAGE && !why[0])
		snprintf(why, ADMIN_WHY_MAX,
			 "names or attributes in %s are damaged (%s); see veristore-admin fsck and "
			 "repair",
			 c->data_dir, vs_err_text(err));
	store_unpin(c->store, pin);
	admin_put_number(w, "lost", l->all);
	admin_put_number(w, "unnamed", l->unnamed);
	free(l);
	return serve_tier_explain(replica_tier(c->replica), err, why);
}
