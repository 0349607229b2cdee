/*
 * Backups of the whole store and of single snapshots.  Any member continues a chain, and each
 * backup is restored at once and checked against the journal.
 */
#include "tests/sim/group_sim_archive.h"

#include "engine/transfer/transfer.h"
#include "fs/ops/ops.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"
#include "tests/lib/verify.h"

#define PIECE (64u << 10)

struct saved_chunk {
	struct chunk_id id;
	uint32_t len;
	uint8_t *data;
};

/* All that a later backup takes from the earlier ones. */
struct chain {
	struct saved_chunk *chunk;
	uint32_t count;
	uint64_t index;    /* of the last backup; 0: there is none */
	uint64_t snapshot; /* its id, in a chain of snapshots */
	uint32_t node;     /* that made it */
};

struct group_backups {
	struct chain of_store, of_snapshots;
	bool busy;
};

struct backup {
	struct chain *chain;
	struct archive_op *snapshot; /* NULL: of the whole store */
	struct snapshot_record record;
	bool incremental;
	struct archive_span when;
	uint8_t *stream;
	size_t len;
};

static void chain_clear(struct chain *c)
{
	for (uint32_t i = 0; i < c->count; i++)
		free(c->chunk[i].data);
	free(c->chunk);
	*c = (struct chain){.chunk = NULL};
}

void group_backups_new(struct group_sim *s)
{
	s->backups = alloc_zeroed(1, sizeof *s->backups);
}

void group_backups_free(struct group_sim *s)
{
	chain_clear(&s->backups->of_store);
	chain_clear(&s->backups->of_snapshots);
	free(s->backups);
}

static void chain_add(struct chain *c, struct bytes stream)
{
	struct frame_parser parser = {.buf = NULL};

	while (stream.len) {
		struct store_chunk chunk;
		struct frame f;
		bool whole;

		vs_assert(frame_parse(&parser, &stream, &f, &whole) == VS_OK && whole);
		if (f.type != FRAME_CHUNK)
			continue;
		vs_assert(frame_chunk_decode(f.meta, &chunk) == VS_OK);
		c->chunk = alloc_again(c->chunk, (c->count + 1) * sizeof *c->chunk);
		c->chunk[c->count++] =
			(struct saved_chunk){{chunk.index, chunk.data_off},
					     chunk.len,
					     memcpy(alloc_sure(chunk.len), f.data.p, chunk.len)};
	}
	frame_parser_fini(&parser);
}

static enum vs_err chain_read(void *arg, const struct store_chunk *want, void *buf)
{
	const struct chain *c = arg;

	for (uint32_t i = 0; i < c->count; i++) {
		const struct saved_chunk *have = &c->chunk[i];

		if (have->id.index == want->index && have->id.data_off == want->data_off &&
		    have->len == want->len) {
			memcpy(buf, have->data, have->len);
			return VS_OK;
		}
	}
	return VS_ERR_NOENT;
}

/* --- making one --- */

static enum vs_err VS_MUST_USE write_stream(struct call *u, const struct store_pin *pin,
					    struct backup *b)
{
	struct store *store = replica_store(u->fs->replica);
	struct transfer_export_config config = {.features = FRAME_FEATURES,
						.base_index = b->incremental ? b->chain->index : 0};
	struct transfer_export *x = NULL;
	enum vs_err err = VS_OK;
	size_t got = PIECE;

	if (b->snapshot)
		err = snapshot_source_open(store, pin, b->record.id,
					   b->incremental ? b->chain->snapshot : 0, NULL,
					   &config.snapshot);
	if (!err)
		err = transfer_export_open(store, pin, &config, &x);
	while (!err && got == PIECE) {
		b->stream = alloc_again(b->stream, b->len + PIECE);
		err = transfer_export_read(x, b->stream + b->len, PIECE, &got);
		b->len += err ? 0 : got;
		if (rnd_chance(&u->rnd, 1, 4))
			group_dawdle(u);
	}
	if (x)
		transfer_export_close(x);
	snapshot_source_close(config.snapshot);
	return err;
}

static enum vs_err VS_MUST_USE make(struct call *u, struct backup *b)
{
	struct store *store = replica_store(u->fs->replica);
	struct store_pin *pin;
	enum vs_err err = replica_barrier(u->fs->replica);

	if (!err && b->snapshot)
		err = archive_find_snapshot(u, b->snapshot, &b->record);
	if (!err)
		err = store_pin(store, true, &pin);
	if (err)
		return err;
	b->when = (struct archive_span){u->begin, ++u->s->moment};
	b->incremental = b->chain->index && rnd_chance(&u->rnd, 3, 4) &&
			 (!b->snapshot || b->chain->snapshot < b->record.id);
	err = write_stream(u, pin, b);
	store_unpin(store, pin);
	return err;
}

/* --- restoring it --- */

static enum vs_err VS_MUST_USE read_stream(const struct backup *b, struct env *env,
					   struct transfer_import_result *result)
{
	const struct transfer_import_config config = {.env = env,
						      .cache_bytes = GROUP_CACHE_BYTES,
						      .base = chain_read,
						      .arg = b->chain};
	struct transfer_import *im;
	enum vs_err err = transfer_import_open(&config, &im);

	if (err)
		return err;
	err = transfer_import_write(im, b->stream, b->len);
	if (!err)
		err = transfer_import_finish(im, result);
	transfer_import_close(im);
	return !err && result->lost ? VS_ERR_CORRUPT_CHUNK : err;
}

static enum vs_err VS_MUST_USE compare(struct group_sim *s, const struct backup *b, struct env *env)
{
	const struct store_config config = {.env = env, .cache_bytes = GROUP_CACHE_BYTES};
	struct store_report report;
	struct store *store;
	char why[200];
	enum vs_err err = store_open(&config, &report, &store);

	if (err)
		return err;
	if (b->snapshot)
		err = archive_check_snapshot(s, b->snapshot, store_keyspace(store), "a backup");
	else
		err = archive_check(s, store_keyspace(store), b->when, "a backup");
	if (!verify_accounts(store, why, sizeof why))
		group_wrong(s, "E5: a restored backup is not in order: %s", why);
	(void)store_close(store);
	return err;
}

/* On a machine of its own, which has no faults. */
static void restore(struct call *u, const struct backup *b)
{
	struct group_sim_counts *counts = &u->s->counts;
	struct transfer_import_result result = {.lost = 0};
	uint32_t group = coop_group(0);
	struct env_mem *disk = env_mem_new(u->number);
	enum vs_err err;

	if (!b->incremental)
		chain_clear(b->chain);
	err = read_stream(b, env_mem_env(disk), &result);
	if (!err)
		err = compare(u->s, b, env_mem_env(disk));
	if (err)
		group_wrong(u->s, "P1: the backup of operation %u cannot be restored: %s",
			    u->number, vs_err_name(err));
	counts->full_backups += !b->incremental;
	counts->snapshot_backups += b->snapshot && b->incremental;
	counts->backups_continued_elsewhere += b->incremental && b->chain->node != u->node;
	if (!err)
		chain_add(b->chain, bytes_of(b->stream, b->len));
	b->chain->index = result.head.index;
	b->chain->snapshot = b->record.id;
	b->chain->node = u->node;
	env_mem_free(disk);
	(void)coop_group(group);
}

void group_op_backup(struct call *u)
{
	struct group_backups *all = u->s->backups;
	struct backup b = {.snapshot = rnd_chance(&u->rnd, 1, 2) ? archive_pick_snapshot(u) : NULL};
	enum vs_err err;

	if (all->busy)
		return;
	all->busy = true;
	b.chain = b.snapshot ? &all->of_snapshots : &all->of_store;
	err = make(u, &b);
	group_event(u->s, "%u node %u %s backup, snapshot %u: %s", u->number, u->node,
		    b.incremental ? "incremental" : "full", b.snapshot ? b.snapshot->number : 0,
		    vs_err_name(err));
	/* A success counts even if the node is dying: the operator has the whole file. */
	if (!err)
		restore(u, &b);
	else if (group_is_answer(u, err) &&
		 !(b.snapshot && (err == VS_ERR_NOENT || err == VS_ERR_STALE)))
		group_wrong(u->s, "P5: backup %u fails: %s", u->number, vs_err_name(err));
	free(b.stream);
	all->busy = false;
}
