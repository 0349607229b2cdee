/*
 * Deleting packs.  The leader works in rounds:
 *
 *   fence   begin a new epoch, and look for other owners (tier_owner.c)
 *   delete  the packs that were garbage for the grace period before the fence, unless a metadata
 *           backup may name them (tier_catalog.c)
 *   list    a pack of an earlier epoch that is not recorded never will be: it is garbage
 *   scan    a pack without live chunks is garbage; one that is sparse, is missing or has an old
 *           key is rewritten, and small neighbours are merged
 *
 * Garbage is recorded by a transaction and never becomes live again, so even a deposed leader
 * deletes only what nobody needs (E42).  A round goes on if its marker cannot be written, because
 * only deleting frees a full bucket.  Sparse packs are then recalled (tier_recall_int.h).
 */
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"
#include "engine/tier/tier_readers.h"

#include <stdio.h>
#include <stdlib.h>

#define LISTING_ROUNDS 16u
#define REFENCE_NS (5 * TIER_NS_PER_S) /* between fences while uploads go on */
#define BATCH 16u                      /* changes of one transaction */
#define SCAN_PACKS 64u
#define MERGE_MIN 8u /* at the end of the index, where more small packs may follow */
#define MERGE_MAX 32u
#define DELETE_WAIT_MS 1000u /* after that, uploads go on beside the deletions */
#define ABANDON_NS (86400 * TIER_NS_PER_S)

struct pass {
	struct tier *t;
	const struct tier_state *st;
	struct txn txn;
	enum vs_err err;
};

static uint64_t grace_ns(struct tier *t)
{
	return tier_grace_s(t) * TIER_NS_PER_S;
}

/* Free txn, and commit it first if there is no error and it has changes. */
static enum vs_err commit_unless(enum vs_err err, struct tier *t, struct txn *txn,
				 const struct tier_state *st)
{
	if (!err && !txn_is_empty(txn))
		return tier_commit(t, txn, st, NULL);
	txn_fini(txn);
	return err;
}

static enum vs_err drop_any_key(void *txn, struct bytes key, struct bytes value)
{
	struct key k;

	(void)value;
	key_set(&k, key);
	txn_del(txn, &k);
	return VS_OK;
}

/* --- fence --- */

uint64_t tier_collect_due_ns(struct tier *t)
{
	const struct tier_collector *c = &t->collector;
	uint64_t period_s = t->config.grace_s ? t->config.grace_s : tier_grace_s(t);

	if (c->phase != COLLECT_IDLE || !c->round_epoch)
		return 0;
	return c->round_mono_ns + period_s * TIER_NS_PER_S / 2;
}

static bool round_is_due(struct tier *t, const struct tier_state *st)
{
	return t->collector.phase == COLLECT_IDLE &&
	       (t->recount || t->collector.round_key != st->key[0].id ||
		store_mono_ns(t->store) >= tier_collect_due_ns(t));
}

static enum vs_err begin_round(struct tier *t, const struct tier_state *st)
{
	struct tier_collector *c = &t->collector;
	const uint64_t start_ns = store_mono_ns(t->store);
	enum vs_err err = tier_fence(t, st);

	if (err && !c->unmarked_ns)
		return err;
	t->recount = false;
	c->round_epoch = c->epoch;
	c->round_key = st->key[0].id;
	c->round_mode = st->mode;
	c->last_fence_ns = c->fence_mono_ns ? c->fence_mono_ns : start_ns;
	c->fence_mono_ns = start_ns;
	c->round_mono_ns = store_mono_ns(t->store);
	c->unlisted = st->packs;
	c->rewrite_failed = false;
	c->phase = COLLECT_DELETE;
	tier_key(&c->dead, TIER_DEAD);
	c->listing.token[0] = 0;
	c->scan = (struct chunk_id){0, 0};
	c->recall.count = 0;
	return VS_OK;
}

static bool fence_is_due(struct tier *t)
{
	const struct tier_collector *c = &t->collector;
	uint64_t newest;

	if (c->unmarked_ns && c->phase != COLLECT_IDLE)
		return store_mono_ns(t->store) - c->unmarked_ns >= REFENCE_NS;
	return !c->fenced ||
	       (!tier_number_get(t->store, TIER_NEWEST, 0, &newest) && newest == c->epoch &&
		(!c->uploading || store_mono_ns(t->store) - c->marked_ns >= REFENCE_NS));
}

/* --- delete --- */

struct deletion {
	struct deletions *all;
	struct tier *t;
	struct pack_id id;
	char name[PACK_NAME_MAX];
	bool threaded;
	pthread_t thread;
	enum vs_err err;
};

struct deletions {
	struct pass pass;
	bool more; /* it was a full batch */
	uint32_t count;
	struct deletion of[BATCH / 2]; /* each takes two changes */
	struct mutex mutex;
	struct cond all_ended;
	uint32_t ended GUARDED_BY(mutex);
};

/* Whether its grace period had passed when the round looked for other owners. */
static bool is_due(struct tier *t, const struct pack_id *id, uint64_t since_ns)
{
	return expiry_is_due(t->store->expiry, EXPIRY_PACK, id->nonce, since_ns,
			     grace_ns(t) + store_mono_ns(t->store) - t->collector.fence_mono_ns);
}

static bool is_full(const struct deletions *all)
{
	return all->pass.txn.changes + 2 * all->count >= BATCH;
}

static enum vs_err plan_deletion(void *arg, struct bytes key, struct bytes value)
{
	struct deletions *all = arg;
	struct pass *p = &all->pass;
	struct deletion *d = &all->of[all->count];
	struct pack_id id;
	bool needed = true;
	enum vs_err err;

	if (value.len != 8 || !pack_dead_parse(key, &id))
		return VS_ERR_CORRUPT_VALUE;
	key_set(&p->t->collector.dead, key);
	key_advance(&p->t->collector.dead);
	err = tier_backups_need(p->t, &id, &p->txn, &needed);
	if (err || needed || !is_due(p->t, &id, get_le64(value.p)) || tier_has_readers(p->t, &id))
		return !err && is_full(all) ? VS_ERR_END : err;
	d->all = all;
	d->t = p->t;
	pack_name(p->st->id, &id, d->name);
	d->id = id;
	all->count++;
	return is_full(all) ? VS_ERR_END : p->txn.bad;
}

static void *delete_pack(void *arg)
{
	struct deletion *d = arg;

	d->err = bucket_remove(d->t, d->name);
	mutex_lock(&d->all->mutex);
	if (++d->all->ended == d->all->count)
		cond_signal(&d->all->all_ended);
	mutex_unlock(&d->all->mutex);
	return NULL;
}

/* The next leader tries again only after a grace period, and health must not forget meanwhile. */
static void note_retained(struct txn *txn, const struct deletion *d)
{
	struct key_pair pair;
	struct key k;
	bool noted;

	pack_dead_key(&k, &d->id);
	k.b[1] = TIER_RETAINED;
	noted = !store_find(d->t->store, NULL, &k, &pair);
	if (noted && !d->err)
		txn_del(txn, &k);
	if (!noted && d->err == VS_ERR_TIER_REFUSED)
		txn_put(txn, &k, bytes_of("\1", 1));
}

struct retained {
	struct tier *t;
	struct tier_status *out;
};

static enum vs_err name_retained(void *arg, struct bytes key, struct bytes value)
{
	const struct retained *r = arg;
	char name[PACK_NAME_MAX];
	struct key_pair pair;
	struct pack_id id;
	struct key dead;

	(void)value;
	if (!pack_dead_parse(key, &id))
		return VS_OK;
	pack_dead_key(&dead, &id);
	/* A store from before release 0.4.0 may have this record for a pack that is gone. */
	if (store_find(r->t->store, NULL, &dead, &pair))
		return VS_OK;
	pack_name(r->out->state.id, &id, name);
	snprintf(r->out->error, sizeof r->out->error, "cannot delete %s", name);
	return VS_ERR_END;
}

void tier_collect_status(struct tier *t, struct tier_status *out)
{
	struct key prefix;

	tier_key(&prefix, TIER_RETAINED);
	if (!*out->error && !tier_is_shared(t, &out->state))
		(void)!store_walk(t->store, NULL, &prefix, &prefix, name_retained,
				  &(struct retained){t, out});
}

static bool have_ended(struct deletions *all, uint32_t wait_ms)
{
	bool ended;

	mutex_lock(&all->mutex);
	if (wait_ms && all->ended < all->count)
		(void)cond_wait_ms(&all->all_ended, &all->mutex, wait_ms);
	ended = all->ended == all->count;
	mutex_unlock(&all->mutex);
	return ended;
}

void tier_collect_forget(struct tier *t)
{
	struct deletions *all = t->deletions;

	if (!all)
		return;
	for (struct deletion *d = all->of; d < all->of + all->count; d++)
		if (d->threaded)
			pthread_join(d->thread, NULL);
	cond_fini(&all->all_ended);
	mutex_fini(&all->mutex);
	free(all);
	t->deletions = NULL;
}

/* The requests run in parallel, and outlast the step if the bucket is slow to answer one. */
static enum vs_err begin_deletions(struct tier *t, const struct tier_state *st)
{
	struct deletions *all = calloc(1, sizeof *all);
	struct key prefix;
	enum vs_err err;

	if (!all)
		return VS_ERR_NOMEM;
	all->pass.t = t;
	all->pass.st = st;
	tier_key(&prefix, TIER_DEAD);
	txn_init(&all->pass.txn);
	err = store_walk(t->store, NULL, &prefix, &t->collector.dead, plan_deletion, all);
	all->more = is_full(all);
	err = commit_unless(err, t, &all->pass.txn, st);
	if (err) {
		free(all);
		return err;
	}
	mutex_init(&all->mutex);
	cond_init(&all->all_ended);
	t->deletions = all;
	for (struct deletion *d = all->of; d < all->of + all->count; d++) {
		d->threaded = !pthread_create(&d->thread, NULL, delete_pack, d);
		if (!d->threaded)
			delete_pack(d);
	}
	(void)have_ended(all, DELETE_WAIT_MS);
	return VS_OK;
}

/*
 * A pack that has failed stays garbage for the next round.  VS_ERR_TIER_DOWN: the bucket answered
 * none of a full batch.
 */
static enum vs_err end_deletions(struct tier *t, const struct tier_state *st, bool *more)
{
	const struct deletions *all = t->deletions;
	uint32_t unanswered = 0;
	struct txn txn;
	struct key k;

	txn_init(&txn);
	for (const struct deletion *d = all->of; d < all->of + all->count; d++) {
		unanswered += d->err && d->err != VS_ERR_TIER_REFUSED;
		note_retained(&txn, d);
		if (d->err)
			continue;
		t->collector.deferred_ns = 0; /* there may be space for them now */
		tier_number_del(&txn, TIER_KEPT, d->id.nonce);
		pack_dead_key(&k, &d->id);
		txn_del(&txn, &k);
	}
	*more = all->more;
	tier_collect_forget(t);
	return commit_unless(unanswered == BATCH / 2 ? VS_ERR_TIER_DOWN : VS_OK, t, &txn, st);
}

/* Grace periods run during a hold too. */
static enum vs_err let_age(void *tier, struct bytes key, struct bytes value)
{
	struct pack_id id;

	if (value.len == 8 && pack_dead_parse(key, &id))
		(void)is_due(tier, &id, get_le64(value.p));
	return VS_OK;
}

static enum vs_err delete_step(struct tier *t, const struct tier_state *st)
{
	struct tier_collector *c = &t->collector;
	enum vs_err err = VS_OK;
	bool more = false;
	struct key dead;

	tier_key(&dead, TIER_DEAD);
	if (!tier_is_shared(t, st) && !tier_is_held(t))
		err = t->deletions ? VS_OK : begin_deletions(t, st);
	else if (!tier_is_shared(t, st))
		err = store_walk(t->store, NULL, &dead, &dead, let_age, t);
	if (t->deletions && !have_ended(t->deletions, 0))
		return err;
	if (t->deletions && !err)
		err = end_deletions(t, st, &more);
	if (more && !err)
		return VS_OK;
	if (c->rounds_to_listing && c->failed_epoch < c->listed_epoch && !st->missing &&
	    st->mode == TIER_ACTIVE) {
		c->rounds_to_listing--;
		c->phase = COLLECT_SCAN;
	} else {
		c->rounds_to_listing = LISTING_ROUNDS;
		c->listed_epoch = c->round_epoch;
		c->phase = COLLECT_LIST;
	}
	return err ? err : tier_end_hold(t);
}

/* --- list --- */

struct need {
	struct tier *t;
	uint32_t count, bytes;
};

static enum vs_err find_unindexed(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct need *n = arg;

	n->bytes += c->len;
	if (++n->count > PACK_CHUNKS || n->bytes > PACK_BYTES)
		return VS_ERR_END;
	return tier_is_unindexed(n->t, id, c) ? VS_ERR_EXIST : VS_OK;
}

/* After damage to the index, an unrecorded pack may have the only copy of a chunk. */
static bool may_be_needed(struct tier *t, const struct pack_id *id)
{
	return tier_walk_chunks(t, id->first, find_unindexed, &(struct need){.t = t}) != VS_OK;
}

static void check_listed(void *arg, const char *name, uint64_t len)
{
	struct pass *p = arg;
	struct tier *t = p->t;
	struct key_pair pair;
	struct pack_id id;
	struct key k;
	uint32_t body_bytes;
	enum vs_err err;

	if (p->err || !pack_name_parse(p->st->id, name, &id))
		return;
	if (id.epoch > t->collector.highest_epoch && id.epoch <= INT64_MAX)
		t->collector.highest_epoch = id.epoch;
	if (id.epoch >= t->collector.round_epoch)
		return;
	err = pack_recorded_bytes(t->store, &id, &body_bytes);
	if (!err && len >= body_bytes && t->collector.unlisted)
		t->collector.unlisted--;
	pack_dead_key(&k, &id);
	if (err == VS_ERR_NOENT)
		err = tier_is_shared(t, p->st) ? VS_OK : store_find(t->store, NULL, &k, &pair);
	if (err == VS_ERR_NOENT && may_be_needed(t, &id))
		err = VS_OK;
	if (err == VS_ERR_NOENT) {
		txn_init(&p->txn);
		pack_txn_dead(&p->txn, &id, tier_garbage_time(t, &id));
		err = tier_commit(t, &p->txn, p->st, NULL);
	}
	p->err = err;
}

static enum vs_err list_step(struct tier *t, const struct tier_state *st)
{
	struct tier_collector *c = &t->collector;
	struct pass p = {.t = t, .st = st};
	struct tier_state next = *st;
	enum vs_err err;

	c->listing.each = check_listed;
	c->listing.arg = &p;
	err = bucket_list(t, "packs", &c->listing);
	c->listing.arg = NULL;
	if (err || p.err) {
		c->rounds_to_listing = 0;
		c->phase = COLLECT_IDLE;
		return err ? err : p.err;
	}
	if (*c->listing.token)
		return VS_OK;
	c->phase = COLLECT_SCAN;
	next.missing = c->unlisted;
	/* The packs of a store that this one took over from become garbage in a later epoch. */
	if (c->highest_epoch > st->epoch && !tier_is_shared(t, st))
		next.epoch = c->highest_epoch;
	return next.missing == st->missing && next.epoch == st->epoch ? VS_OK
								      : tier_change(t, st, &next);
}

/* --- scan --- */

struct liveness {
	struct chunk_id end;
	uint64_t bytes;
};

static enum vs_err add_live(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct liveness *l = arg;

	if (chunk_id_cmp(id, l->end) >= 0)
		return VS_ERR_END;
	l->bytes += c->len;
	return VS_OK;
}

/* Add the small packs that follow run[0] to it, and count those to merge. */
static enum vs_err find_run(struct tier *t, struct pack *run, uint32_t *count)
{
	uint32_t bytes = run->bytes, chunks = run->count;

	for (*count = 1; *count < MERGE_MAX && tier_pack_is_small(t, run); ++*count) {
		struct pack *p = &run[*count];
		enum vs_err err = pack_from(t->store, pack_end(p - 1), p);

		if (err == VS_ERR_NOENT && *count < MERGE_MIN)
			*count = 1;
		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		bytes += p->bytes;
		chunks += p->count;
		if (!tier_pack_is_small(t, p) || bytes > t->config.pack_bytes ||
		    chunks > PACK_CHUNKS || tier_check_deferred(t, pack_end(p - 1), p->id.first))
			break;
	}
	return VS_OK;
}

/* Make a pack garbage, and update *st. */
static enum vs_err retire(struct tier *t, struct tier_state *st, const struct pack *p)
{
	const struct tier_state old = *st;
	struct txn txn;

	txn_init(&txn);
	pack_txn_retire(&txn, p, tier_garbage_time(t, &p->id), st);
	return tier_commit(t, &txn, &old, st);
}

/* Whether an upload was refused for lack of space, during this round or the one before. */
static bool was_full(struct tier *t)
{
	return bucket_was_full(t, t->collector.last_fence_ns);
}

/* Whether rewriting these packs would only hold up the rest of the scan. */
static bool is_blocked(struct tier *t, const struct tier_state *st, const struct pack *run,
		       uint32_t count)
{
	bool blocked = !t->collector.fenced || t->collector.rewrite_failed; /* E40 */
	char name[PACK_NAME_MAX];

	for (uint32_t i = 0; i < count && !blocked; i++) {
		pack_name(st->id, &run[i].id, name);
		blocked = bucket_refuses_to_read(t, name) ||
			  tier_fault_of(t, &run[i].id) == FAULT_UNREPAIRED;
	}
	return blocked;
}

/*
 * run[0] is the pack, with space for MERGE_MAX.  *requested: it took a request, which ends the
 * step.  Retiring does not, or garbage would arise faster than the steps between uploads find it.
 */
static enum vs_err scan_pack(struct tier *t, struct tier_state *st, struct pack *run,
			     bool *requested)
{
	/* While no pack is deleted, rewriting one only adds to the bucket. */
	const bool compact = !tier_is_shared(t, st);
	struct liveness live = {pack_end(run), 0};
	enum vs_err err = VS_OK;
	uint32_t count = 1;
	bool rewrite;

	if (st->mode == TIER_ACTIVE)
		err = tier_walk_chunks(t, run->id.first, add_live, &live);
	if (!err && live.bytes && compact)
		err = find_run(t, run, &count);
	rewrite = compact && (count > 1 || 2 * live.bytes < run->bytes ||
			      pack_key_id(&run->layout) != st->key[0].id);
	if (!err && !live.bytes)
		return retire(t, st, run);
	if (!err && compact && was_full(t) && (!rewrite || is_blocked(t, st, run, count)))
		tier_recall_consider(t, &t->collector.recall, run, (uint32_t)live.bytes);
	*requested = rewrite || st->missing;
	if (err || !*requested)
		return err;
	if (is_blocked(t, st, run, count)) {
		t->collector.scanned = *requested = false;
		return VS_OK;
	}
	if (!rewrite) {
		err = bucket_check_pack(t, &run->id);
		if (err != VS_ERR_NOENT)
			return err;
		tier_fault_add_damage(t, &run->id, 1);
	}
	err = tier_repack(t, st, run, count);
	if (!err && !rewrite)
		t->recount = true;
	if (!err)
		t->collector.scan = pack_end(&run[count - 1]);
	else if (compact && was_full(t))
		tier_recall_consider(t, &t->collector.recall, run, (uint32_t)live.bytes);
	if (!err && !rewrite)
		err = tier_backups_lose_pack(t, &run->id, &(uint64_t){0});
	return err == VS_ERR_CORRUPT_CHUNK ? VS_OK : err; /* reported by the read */
}

static bool scan_is_due(struct tier *t, const struct tier_state *st)
{
	struct tier_collector *c = &t->collector;
	uint64_t before = c->scanned_freed;
	bool due = !c->scanned || st->missing || st->mode != TIER_ACTIVE ||
		   c->small_packs >= MERGE_MIN || tier_stale_packs(st) || was_full(t);

	c->scanned_freed = store_data_bytes(t->store).freed;
	if (!due && before == c->scanned_freed)
		return false;
	c->scanned = !tier_is_shared(t, st);
	c->small_packs = 0;
	return true;
}

static enum vs_err scan_step(struct tier *t, const struct tier_state *st)
{
	struct tier_collector *c = &t->collector;
	enum vs_err err = c->scan.index || scan_is_due(t, st) ? VS_OK : VS_ERR_NOENT;
	struct pack *p = err ? NULL : malloc(MERGE_MAX * sizeof *p);
	struct tier_state now = *st;
	bool requested = false;

	if (!err && !p)
		err = VS_ERR_NOMEM;
	for (uint32_t i = 0; i < SCAN_PACKS && !err && !requested; i++) {
		err = pack_from(t->store, c->scan, p);
		if (!err) {
			c->scan = pack_end(p);
			err = scan_pack(t, &now, p, &requested);
		}
		/* The scan goes on, since retiring the later packs needs no request. */
		if (err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED) {
			c->rewrite_failed = bucket_failing(t, NULL);
			c->scanned = false;
			c->rounds_to_listing = 0;
			err = VS_OK;
		}
	}
	free(p);
	if (err)
		c->phase = COLLECT_IDLE;
	if (!err || err == VS_ERR_NOENT)
		return err ? tier_recall_request(t, &now, &c->recall) : VS_OK;
	c->scanned = false;
	c->rounds_to_listing = 0;
	return err;
}

/* --- after a detach --- */

static bool cannot_delete(struct tier *t)
{
	return bucket_failing(t, NULL) || bucket_refuses_objects(t, NULL);
}

/* Whether all packs are deleted, or cannot be. */
static bool is_released(struct tier *t, const struct tier_state *st)
{
	const struct tier_collector *c = &t->collector;
	struct key_pair pair;
	struct key dead;
	uint64_t unused;

	if (st->mode != TIER_DETACHED || c->phase != COLLECT_IDLE || tier_is_held(t))
		return false;
	if (tier_is_shared(t, st))
		return !tier_number_get(t->store, TIER_REQUEST, REQUEST_LEAVE, &unused);
	/* A bucket that never got a pack, and has no backup, is not waited for. */
	if (cannot_delete(t) && ((!st->next.index && !tier_has_backups(t)) ||
				 expiry_is_due(t->store->expiry, EXPIRY_TIER_HOLD, 1, st->since_ns,
					       grace_ns(t) + ABANDON_NS)))
		return true;
	tier_key(&dead, TIER_DEAD);
	return !st->packs && c->round_mode == TIER_DETACHED && c->rounds_to_listing &&
	       !tier_has_backups(t) &&
	       store_first(t->store, NULL, &dead, &dead, &pair) == VS_ERR_END;
}

static enum vs_err drop_key(void *arg, struct bytes key, struct bytes value)
{
	struct txn *txn = arg;

	(void)drop_any_key(txn, key, value);
	return txn->changes >= BATCH ? VS_ERR_END : VS_OK;
}

static enum vs_err drop_batch(struct tier *t, const struct tier_state *st, const struct key *prefix,
			      bool *more)
{
	struct txn txn;
	enum vs_err err;

	txn_init(&txn);
	err = store_walk(t->store, NULL, prefix, prefix, drop_key, &txn);
	*more = txn.changes >= BATCH;
	return commit_unless(err, t, &txn, st);
}

/* In one transaction: a crash must not leave a copy with its state but without its mark. */
static enum vs_err drop_rest(struct tier *t, const struct tier_state *st)
{
	struct txn txn;
	enum vs_err err;

	txn_init(&txn);
	err = store_walk_kind(t->store, NULL, KEY_TIER, drop_any_key, &txn);
	return commit_unless(err, t, &txn, st);
}

static enum vs_err forget_tier(struct tier *t, const struct tier_state *st)
{
	static const enum tier_record bulky[] = {TIER_DEAD,     TIER_FAULT,  TIER_INDEX,
						 TIER_KEPT,     TIER_MARKER, TIER_DEFERRED,
						 TIER_RETAINED, TIER_GRANT};
	bool failing = cannot_delete(t), shared = tier_is_shared(t, st);
	char name[PACK_NAME_MAX];
	struct key prefix;
	enum vs_err err;

	pack_marker_name(st->id, t->collector.marker, name);
	err = failing || !t->collector.marker ? VS_OK : bucket_remove(t, name);
	for (size_t i = 0; i < sizeof bulky / sizeof *bulky; i++) {
		tier_key(&prefix, bulky[i]);
		for (bool more = true; !err && more;)
			err = drop_batch(t, st, &prefix, &more);
	}
	if (!err)
		err = drop_rest(t, st);
	if (err)
		return err;
	t->collector = (struct tier_collector){.phase = COLLECT_IDLE};
	tier_log(t, TIER_EVENT_INFO, "%s is no longer used; %s", st->address.url,
		 shared || failing ? "objects may remain in it, metadata backups included"
				   : "its packs were deleted");
	return VS_OK;
}

enum vs_err tier_collect(struct tier *t, const struct tier_state *st, bool *more)
{
	struct tier_collector *c = &t->collector;
	bool recalled = false;
	enum vs_err err = VS_OK;

	if (c->epoch != st->epoch)
		*c = (struct tier_collector){.phase = COLLECT_IDLE};
	if (is_released(t, st))
		return forget_tier(t, st);
	if (c->round_epoch && st->mode == TIER_ACTIVE)
		err = tier_recall_finish(t, st, &recalled);
	if (err || recalled) {
		*more = !err;
		return err;
	}
	if (round_is_due(t, st))
		err = begin_round(t, st);
	else if (fence_is_due(t))
		err = tier_fence(t, st);
	else if (c->phase == COLLECT_DELETE)
		err = delete_step(t, st);
	else if (c->phase == COLLECT_LIST)
		err = list_step(t, st);
	else if (c->phase == COLLECT_SCAN)
		err = scan_step(t, st);
	else
		return VS_OK;
	*more = !err && !(t->deletions && c->phase == COLLECT_DELETE);
	return err;
}
