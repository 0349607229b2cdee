/*
 * Finding objects that were altered in the bucket, without downloading all of it.
 *
 * The tier never overwrites an object.  So the leader lists the bucket, a page at a time, and
 * verifies each object that is dated after the start of the last complete pass and is not as the
 * leader uploaded it.  A date alone condemns nothing, since a copied bucket has new ones too.
 * Damage that leaves the date alone is found by routine checks of one pack after the other, and
 * of one part of the newest metadata backup after the other.
 */
#include "engine/tier/tier_backup_int.h"

#include <stdlib.h>

#define LIST_NS (TIER_PROBE_MS * (TIER_NS_PER_S / 1000))
#define DATE_SLACK_S 60u /* an object may be dated at the start of its upload */
#define BURST_PACKS 4u   /* suspects in one step; each is followed by a second of rest */
#define ROUTINE_MIN_S 600u
#define ROUTINE_PASS_S (30u * 86400) /* the least time in which all packs are downloaded */

enum folder { FOLDER_MANIFESTS, FOLDER_PARTS, FOLDER_PACKS, FOLDER_COUNT };

/* --- verifying --- */

static enum vs_err verify_garbage(struct tier *t, const struct tier_state *st,
				  const struct pack_id *id)
{
	struct key_pair pair;
	struct key dead;
	uint64_t backup = 0;
	bool damaged = false;
	enum vs_err err;

	if (tier_is_shared(t, st))
		return VS_OK;
	pack_dead_key(&dead, id);
	err = store_find(t->store, NULL, &dead, &pair);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = tier_backup_naming(t, id, &backup);
	if (!err && backup)
		err = tier_check_garbage(t, id, &damaged);
	if (err || !damaged)
		return err;
	t->watch.patrol.metadata = true;
	return tier_backups_lose_pack(t, id, &backup);
}

/* Verify the first recorded pack from *at on, and advance *at.  VS_ERR_NOENT: there is none. */
static enum vs_err verify_next(struct tier *t, struct chunk_id *at)
{
	struct pack_check *c = malloc(sizeof *c);
	enum vs_err err = c ? pack_from(t->store, *at, &c->pack) : VS_ERR_NOMEM;

	if (!err) {
		*at = pack_end(&c->pack);
		err = tier_check_pack(t, c);
	}
	if (!err && c->stale_damage)
		tier_fault_add_damage(t, &c->pack.id, 1);
	free(c);
	return err;
}

/* Health names a key that is missing, and an object that is refused; but not a listing. */
static bool is_settled(struct tier *t, enum vs_err err)
{
	if (err == VS_ERR_TIER_REFUSED)
		return bucket_refuses_reads(t);
	return !err || err == VS_ERR_NO_KEY || err == VS_ERR_NOENT;
}

static enum vs_err end_check(struct tier *t, enum bucket_check check, enum vs_err err,
			     uint64_t *due_ns)
{
	return bucket_note_check(t, check, is_settled(t, err) || err == VS_ERR_COND ? VS_OK : err,
				 due_ns);
}

static enum vs_err verify_suspects(struct tier *t, const struct tier_state *st)
{
	struct tier_patrol *p = &t->watch.patrol;
	bool superseded = false;
	enum vs_err err = p->metadata ? tier_backups_check(t, st, CHECK_ALL, &superseded) : VS_OK;
	uint32_t done = 0;

	if (superseded)
		t->backups.doubted = true;
	p->metadata &= !is_settled(t, err);
	for (; is_settled(t, err) && p->count && done < BURST_PACKS && !t->stop; done++) {
		const struct pack_id *id = &p->suspect[p->count - 1];
		struct chunk_id at = id->first;

		err = pack_is_recorded(t->store, id);
		if (err == VS_ERR_NOENT)
			err = verify_garbage(t, st, id);
		else if (!err)
			err = verify_next(t, &at);
		p->count -= is_settled(t, err);
	}
	p->verify_ns = store_mono_ns(t->store) + (done ? done : 1) * TIER_NS_PER_S;
	return end_check(t, BUCKET_CHECK_SUSPECTS, err, &p->verify_ns);
}

static enum vs_err verify_in_turn(struct tier *t, const struct tier_state *st)
{
	struct tier_patrol *p = &t->watch.patrol;
	const uint64_t spread_s = ROUTINE_PASS_S / (st->packs ? st->packs : 1);
	const struct chunk_id from = p->next;
	enum vs_err err = VS_OK;

	/* Or a node that restarts often would never reach the later packs. */
	if (!p->routine_ns)
		p->next.index = tier_random(t) % (st->next.index + 1);
	else
		err = verify_next(t, &p->next);
	if (err == VS_ERR_NOENT) {
		p->next = (struct chunk_id){0, 0};
		err = verify_next(t, &p->next);
	}
	p->routine_ns = store_mono_ns(t->store) +
			(spread_s > ROUTINE_MIN_S ? spread_s : ROUTINE_MIN_S) * TIER_NS_PER_S;
	if (!is_settled(t, err) && (err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED))
		p->next = from;
	return end_check(t, BUCKET_CHECK_PACK, err, &p->routine_ns);
}

/* Earlier backups may share a damaged part.  One that was asked for verifies all that it shares. */
static enum vs_err verify_part_in_turn(struct tier *t, const struct tier_state *st)
{
	struct tier_watch *w = &t->watch;
	struct tier_patrol *p = &w->patrol;
	const struct catalog found = {.count = 1,
				      .entry = {{.nonce = w->backup,
						 .number = w->backup_number,
						 .state = BACKUP_DAMAGED}}};
	const struct manifest_part *part = &w->manifest.part[p->next_part++ % w->manifest.count];
	enum vs_err err = VS_OK;

	if (!p->part_ns)
		p->next_part = tier_random(t);
	else
		err = tier_part_verify(t, st->id, part);
	p->part_ns = store_mono_ns(t->store) + ROUTINE_MIN_S * TIER_NS_PER_S;
	/* One mismatch may be a fault of the network. */
	if (err == VS_ERR_BAD_SNAPSHOT)
		err = tier_part_verify(t, st->id, part);
	if (err == VS_ERR_NOENT) {
		w->missed_part = part->nonce;
		t->backups.doubted = true;
	}
	p->next_part -= err == VS_ERR_TIER_DOWN;
	if (err != VS_ERR_BAD_SNAPSHOT)
		return end_check(t, BUCKET_CHECK_PART, err, &p->part_ns);
	bucket_forget_checks(t, BUCKET_CHECK_PART, BUCKET_CHECK_PART);
	err = tier_backups_renew(t);
	return err ? err : tier_backups_condemn(t, &found);
}

/* --- listing --- */

static void add_suspect(void *patrol, const char *name)
{
	struct tier_patrol *p = patrol;
	struct backup_id backup;
	struct pack_id id;

	if (p->folder == FOLDER_MANIFESTS)
		p->metadata |= manifest_name_parse(name, &backup) && backup.tier == p->tier;
	else if (p->folder == FOLDER_PARTS)
		p->metadata |= manifest_part_name_parse(p->tier, name, &(uint64_t){0});
	else if (p->count == PATROL_SUSPECTS)
		p->incomplete = true;
	else if (pack_name_parse(p->tier, name, &id))
		p->suspect[p->count++] = id;
}

/* A listing that has failed begins its folder again, and only the page that failed cures it. */
static void count_page(struct tier_patrol *p, enum vs_err err)
{
	if (err)
		p->owed = (p->owed ? p->owed : 1) + p->pages;
	else if (p->owed)
		p->owed = *p->listing.token ? p->owed - 1 : 0;
	p->pages = !err && *p->listing.token ? p->pages + 1 : 0;
}

/* One page, and the next folders' first ones as long as a page ends its folder. */
static enum vs_err list_more(struct tier *t, const struct tier_state *st)
{
	struct tier_patrol *p = &t->watch.patrol;
	struct objstore_listing *l = &p->listing;
	enum vs_err err;

	p->list_ns = store_mono_ns(t->store) + LIST_NS;
	if (p->folder == FOLDER_MANIFESTS && !*l->token) {
		const uint64_t stored_s = tier_checked_until_s(t);

		*l = (struct objstore_listing){.written = add_suspect, .arg = p};
		l->since_s = p->checked_s > stored_s ? p->checked_s : stored_s;
		p->tier = st->id;
		p->began_s = 0;
		p->incomplete = false;
	}
	do {
		l->prefix = MANIFEST_FOLDER;
		err = p->folder == FOLDER_MANIFESTS
			      ? bucket_list_prefix(t, l)
			      : bucket_list(t, p->folder == FOLDER_PARTS ? "metadata" : "packs", l);
		p->began_s = p->began_s ? p->began_s : l->now_s;
		count_page(p, err);
	} while (!err && !*l->token && ++p->folder < FOLDER_COUNT);
	/* The server may no longer know the token. */
	if (err)
		*l->token = 0;
	if (!err && p->owed) {
		p->list_ns = store_mono_ns(t->store) + TIER_NS_PER_S;
		return VS_OK;
	}
	return bucket_note_check(t, BUCKET_CHECK_LISTING, err, &p->list_ns);
}

static enum vs_err end_pass(struct tier *t, const struct tier_state *st)
{
	struct tier_patrol *p = &t->watch.patrol;

	p->folder = FOLDER_MANIFESTS;
	/* An idle store commits nothing. */
	if (p->incomplete || !p->listing.recent || p->began_s <= DATE_SLACK_S)
		return VS_OK;
	p->checked_s = p->began_s - DATE_SLACK_S;
	return t->read_only
		       ? VS_OK
		       : tier_commit_number(t, st, TIER_TRAILERS, TIER_CHECKED_ID, p->checked_s);
}

enum vs_err tier_patrol_step(struct tier *t, const struct tier_state *st)
{
	struct tier_patrol *p = &t->watch.patrol;
	const uint64_t now_ns = store_mono_ns(t->store);
	enum vs_err err = VS_OK;

	/*
	 * A former leader goes on until its failed
	 * checks succeed, or each handover would make the cluster healthy for a while.
	 */
	if (t->group.prepare && t->store->follows &&
	    !bucket_owes_checks(t, BUCKET_CHECK_LISTING, BUCKET_CHECK_PART))
		return VS_OK;
	if (!p->count && !p->metadata && p->folder < FOLDER_COUNT && now_ns >= p->list_ns)
		err = list_more(t, st);
	if (!err && (p->count || p->metadata) && now_ns >= p->verify_ns)
		err = verify_suspects(t, st);
	/* The findings must outlive a restart before their objects count as checked. */
	if (!err && !p->count && !p->metadata && p->folder == FOLDER_COUNT) {
		err = tier_faults_store(t);
		if (!err)
			err = tier_catalog_store_findings(t);
		if (!err)
			err = end_pass(t, st);
	}
	if (!err && now_ns >= p->routine_ns)
		err = verify_in_turn(t, st);
	if (!t->watch.manifest.count || tier_is_shared(t, st))
		bucket_forget_checks(t, BUCKET_CHECK_PART, BUCKET_CHECK_PART);
	else if (!err && now_ns >= p->part_ns)
		err = verify_part_in_turn(t, st);
	return err == VS_ERR_COND ? VS_OK : err;
}
