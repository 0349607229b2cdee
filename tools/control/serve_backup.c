#include "tools/control/serve_backup.h"

#include "engine/object/object_names.h"
#include "engine/transfer/range_plan.h"
#include "engine/transfer/transfer.h"
#include "tools/config/config.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_snapshot.h"
#include "tools/control/serve_tier.h"

#include <inttypes.h>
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

static enum vs_err receive_index(struct admin_stream *s, struct bytes again, struct ranges *out)
{
	struct admin_frame *f = malloc(sizeof *f);
	enum vs_err err = f ? VS_OK : VS_ERR_NOMEM;

	while (!err && !(err = admin_stream_receive(s, f)) && f->len)
		err = ranges_take(out, bytes_of(f->buf, f->len));
	free(f);
	if (err || !ranges_are_complete(out))
		return err && err != VS_ERR_BAD_SNAPSHOT ? err : VS_ERR_INVAL;
	for (size_t off = 0; off + TRANSFER_CHUNK_KEY_LEN <= again.len;
	     off += TRANSFER_CHUNK_KEY_LEN) {
		const size_t i = ranges_find(out, bytes_of((const uint8_t *)again.p + off,
							   TRANSFER_CHUNK_KEY_LEN));

		if (i == out->count)
			return VS_ERR_INVAL;
		ranges_add_flags(out, i, RANGE_LACKING);
	}
	return VS_OK;
}

static enum vs_err make_index(struct store *store, const struct store_pin *pin,
			      const struct transfer_export_config *config, struct bytes request,
			      struct admin_stream *s, struct ranges *out)
{
	const struct vs_progress progress = serve_keep_alive(s);
	struct ranges base = {.buf = NULL};
	const struct range_plan plan = {store, pin, &base, config->base_index, &progress};
	enum vs_err err =
		number(request, "base_indexed") ? receive_index(s, config->again, &base) : VS_OK;

	if (!err)
		err = range_plan_make(&plan, out);
	ranges_fini(&base);
	return err;
}

static enum vs_err backup_pin(struct store *store, const struct store_pin *pin,
			      struct transfer_export_config config, struct bytes request,
			      struct admin_stream *s, struct losses *l)
{
	struct ranges index = {.buf = NULL};
	struct transfer_export *x;
	enum vs_err err;

	config.ranges = number(request, "indexed") && !config.snapshot ? &index : NULL;
	err = transfer_export_open(store, pin, &config, &x);
	if (err)
		return err;
	err = admin_stream_begin(s, expected(transfer_export_head(x)));
	if (!err && config.ranges)
		err = make_index(store, pin, &config, request, s, &index);
	if (!err)
		err = send_all(x, s);
	/* the client waits for the names */
	if (!err)
		err = admin_stream_begin(s, 0);
	if (!err)
		err = object_names(store, pin, l->chunk, l->count, put_path, l);
	admin_put_number(l->w, "index", transfer_export_head(x)->index);
	transfer_export_close(x);
	ranges_fini(&index);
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
	enum vs_err err = snapshot_catalog_load(c->store, pin, 0, &catalog);

	if (!err)
		err = serve_snapshot_find(c, NULL, name, &snapshot, why);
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

static enum vs_err send_backup(const struct admin_commands *c, struct bytes request,
			       struct admin_stream *s, struct writer *w, char *why)
{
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
		err = serve_save_open_files(c->fs, 0, why);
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
		err = backup_pin(c->store, pin, config, request, s, l);
	snapshot_source_close(config.snapshot);
	if (err == VS_ERR_DIVERGED)
		snprintf(why, ADMIN_WHY_MAX, "the earlier backup " SERVE_BACKUP_OTHER_HISTORY);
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

static enum vs_err name_tier_key(const struct admin_commands *c, struct admin_stream *s,
				 struct writer *w)
{
	struct tier_state tier;
	char id[17];
	const enum vs_err err = tier_state_get(c->store, NULL, &tier);

	if (!err && tier.mode != TIER_NONE && tier.key[0].id) {
		snprintf(id, sizeof id, "%016" PRIx64, tier.key[0].id);
		admin_put_text(w, "tier_key_id", id);
		admin_put_text(w, "tier_key_file", c->config ? c->config->tier_key : "");
	}
	return err ? err : admin_stream_begin(s, 0);
}

enum vs_err serve_backup(void *arg, struct bytes request, struct admin_stream *s, struct writer *w,
			 char *why)
{
	return number(request, "asks_key") ? name_tier_key(arg, s, w)
					   : send_backup(arg, request, s, w, why);
}
