/* Repairing the packs on the list of faults, and saving their data before a member's store goes. */
#include "engine/store/chunk/chunk_read.h"
#include "engine/tier/tier_backup_int.h"

#include <stdlib.h>

#define RECHECKS_MAX 256u /* in one step */
#define REPAIR_PAUSE_NS (2 * TIER_NS_PER_S)
#define REPAIR_DOUBLINGS 11u /* to about an hour, because each attempt downloads the packs */
#define SECURE_ALL_BYTES (UINT64_C(64) << 30)
#define SECURE_RETRY_NS (5 * TIER_NS_PER_S)
#define CONFLICTS_MAX 16u

/* The leader may have begun the current epoch without getting its marker into the bucket. */
static enum vs_err replace_pack(struct tier *t, const struct pack *p)
{
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (!err && (t->read_only || st.mode != TIER_ACTIVE))
		err = VS_ERR_CORRUPT_CHUNK;
	if (!err)
		err = tier_mark_epoch(t, &st);
	if (!err)
		err = tier_repack(t, &st, p, 1);
	/* A listing that is under way may yet count it as missing. */
	if (!err)
		t->recount = true;
	return err;
}

/* A restore learns of the damage from the list in the next backup. */
static enum vs_err note_unrepaired(struct tier *t, const struct pack_check *c)
{
	enum vs_err err;

	if (t->read_only || tier_fault_of(t, &c->pack.id) == FAULT_UNREPAIRED)
		return VS_OK;
	tier_fault_add(t, (struct tier_fault){.pack = c->pack.id,
					      .kind = FAULT_UNREPAIRED,
					      .chunks = c->bad_count ? c->bad_count : 1});
	err = tier_faults_store(t);
	return err ? err : tier_backups_renew(t);
}

enum vs_err tier_repair_pack(struct tier *t, const struct pack_check *c, uint64_t *spoilt)
{
	enum vs_err err, noted;

	*spoilt = 0;
	if (!c->bad_count && !c->stale_damage)
		return tier_fault_remove(t, &c->pack.id);
	err = tier_faults_store(t);
	if (!err)
		err = replace_pack(t, &c->pack);
	if (!err)
		return tier_backups_lose_pack(t, &c->pack.id, spoilt);
	noted = err == VS_ERR_COND ? VS_OK : note_unrepaired(t, c);
	return noted ? noted : err;
}

/* --- working through the list --- */

/* Only the node that could not read a pack can tell that it works for it again. */
static bool is_own_finding(struct tier *t, const struct tier_fault *f)
{
	uint32_t ids[TIER_MEMBERS_MAX];
	const uint32_t count = t->group.members ? t->group.members(t->group.arg, ids) : 0;

	for (uint32_t i = 0; i < count; i++)
		if (ids[i] == f->node)
			return f->node == t->group.self;
	return true;
}

static enum vs_err read_again(struct tier *t, const struct tier_fault *f)
{
	void *buf = malloc(f->len);
	enum vs_err err = buf ? bucket_get(t, &f->pack, f->off, buf, f->len) : VS_ERR_NOMEM;

	free(buf);
	if (err != VS_ERR_NOENT)
		return err ? err : tier_fault_remove(t, &f->pack);
	tier_fault_add_damage(t, &f->pack, 1);
	return VS_OK;
}

static enum vs_err check_and_repair(struct tier *t, const struct pack_id *id)
{
	struct pack_check *c = malloc(sizeof *c);
	enum vs_err err = c ? pack_from(t->store, id->first, &c->pack) : VS_ERR_NOMEM;
	uint64_t spoilt;

	if (!err)
		err = tier_check_pack(t, c);
	if (!err)
		err = tier_repair_pack(t, c, &spoilt);
	if (!err && c->bad_count)
		tier_log(t, TIER_EVENT_INFO, "a missing or altered pack was uploaded again");
	free(c);
	return err == VS_ERR_CORRUPT_CHUNK || err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err attend(struct tier *t, const struct tier_fault *f)
{
	const bool leads = !t->store->follows && !t->read_only;
	struct tier_watch *w = &t->watch;
	char name[PACK_NAME_MAX];
	struct tier_state st;
	enum vs_err err = pack_is_recorded(t->store, &f->pack);

	if (err == VS_ERR_NOENT)
		return t->store->follows ? VS_OK : tier_backups_outlive_fault(t, f);
	if (!err)
		err = tier_state_get(t->store, NULL, &st);
	if (err)
		return err;
	pack_name(st.id, &f->pack, name);
	/* bucket_recheck repeats those that have failed since the start. */
	if (bucket_refuses_to_read(t, name))
		return VS_OK;
	if (f->kind == FAULT_UNREADABLE)
		return is_own_finding(t, f) ? read_again(t, f) : VS_OK;
	if (!leads || st.mode != TIER_ACTIVE || (f->kind == FAULT_UNREPAIRED && !w->repairing))
		return VS_OK;
	if (f->kind == FAULT_DAMAGED)
		w->repair_passes = 0;
	w->tried = true;
	return check_and_repair(t, &f->pack);
}

static void end_pass(struct tier *t)
{
	struct tier_watch *w = &t->watch;

	if (w->repairing && !w->tried)
		w->repair_passes = 0;
	if (!w->tried)
		return;
	w->repair_ns = store_mono_ns(t->store) + (REPAIR_PAUSE_NS << w->repair_passes);
	w->repair_passes += w->repair_passes < REPAIR_DOUBLINGS;
	w->tried = false;
}

enum vs_err tier_repair_step(struct tier *t)
{
	struct tier_watch *w = &t->watch;
	enum vs_err err = VS_OK;
	struct tier_fault f;

	if (!w->next_fault.len)
		w->repairing = store_mono_ns(t->store) >= w->repair_ns;
	for (uint32_t i = 0; !err && i < RECHECKS_MAX && !t->stop; i++) {
		err = tier_fault_next(t, &w->next_fault, &f);
		if (!err)
			err = attend(t, &f);
	}
	if (err == VS_ERR_END)
		end_pass(t);
	return err == VS_ERR_END || err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

/* --- before a member's store goes --- */

/* Whether some live chunk of the pack has, or lacks, a local copy. */
static bool has_chunk(struct tier *t, const struct pack *p, bool local)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record rec;

	for (const struct pack_entry *e = p->entry; e < p->entry + p->count; e++) {
		enum vs_err err =
			store_chunk_get(t->store, e->id.index, e->id.data_off, value, &rec);

		if (err ? err != VS_ERR_NOENT : (rec.place.segment != 0) == local)
			return true;
	}
	return false;
}

static enum vs_err give_copies(struct tier *t, const struct pack *p)
{
	enum vs_err err = has_chunk(t, p, true) ? tier_prove_pack(t, &p->id) : VS_OK;
	bool altered;

	if (err != VS_ERR_NOENT && err != VS_ERR_TIER_REFUSED)
		return err;
	altered = tier_fault_of(t, &p->id) >= FAULT_DAMAGED;
	err = replace_pack(t, p);
	if (!err && altered)
		return tier_backups_lose_pack(t, &p->id, &(uint64_t){0});
	return err ? err : tier_backups_renew(t);
}

static enum vs_err take_copy(struct tier *t, struct chunk_id id, enum tier_leaver who)
{
	enum vs_err err =
		store_chunk_repair(t->store, id.index, id.data_off, (struct log_place){0, 0});

	if (!err || !store_chunk_is_evicted(t->store, id))
		return VS_OK;
	if (err != VS_ERR_NOENT && err != VS_ERR_TIMEOUT && err != VS_ERR_CORRUPT_CHUNK)
		return err;
	/* A node that was asked for it has nothing to lose. */
	return who == TIER_LEAVER_RUNNING ? VS_OK : VS_ERR_CORRUPT_CHUNK;
}

static enum vs_err take_copies(struct tier *t, struct pack_check *c, enum tier_leaver who)
{
	enum vs_err err;

	if (!has_chunk(t, &c->pack, false))
		return VS_OK;
	err = tier_check_pack(t, c);
	if (err == VS_ERR_TIER_REFUSED && !bucket_is_down(t)) {
		err = VS_OK;
		for (uint32_t i = 0; !err && i < c->pack.count; i++)
			err = take_copy(t, c->pack.entry[i].id, who);
		return err;
	}
	for (uint32_t i = 0; !err && i < c->bad_count; i++)
		err = take_copy(t, (struct chunk_id){c->bad[i].index, c->bad[i].data_off}, who);
	return err;
}

static enum vs_err secure_packs(struct tier *t, const struct tier_state *st, enum tier_leaver who,
				const struct vs_progress *p, struct pack_check *c)
{
	const bool all = tier_remote_bytes(t) <= SECURE_ALL_BYTES;
	uint32_t conflicts = 0;
	uint64_t done = 0;

	for (struct chunk_id at = {0, 0}; chunk_id_cmp(at, st->next) < 0;) {
		enum vs_err err = pack_from(t->store, at, &c->pack);

		if (err == VS_ERR_NOENT)
			break;
		if (!err && who == TIER_LEAVER_SELF)
			err = give_copies(t, &c->pack);
		else if (!err && (all || tier_fault_of(t, &c->pack.id)))
			err = take_copies(t, c, who);
		if (err == VS_ERR_COND && conflicts++ < CONFLICTS_MAX)
			continue;
		if (err)
			return err;
		conflicts = 0;
		at = pack_end(&c->pack);
		done += c->pack.bytes;
		if (t->stop || (p && !p->step(p->arg, done, done > st->bytes ? done : st->bytes)))
			return VS_ERR_INTR;
	}
	return VS_OK;
}

enum vs_err tier_secure(struct tier *t, enum tier_leaver who, const struct vs_progress *p)
{
	struct pack_check *c;
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	/* Damage to the tree of a store without a tier is no obstacle. */
	if (err || st.mode == TIER_NONE || st.mode == TIER_DETACHED)
		return t->attached ? err : VS_OK;
	c = malloc(sizeof *c);
	err = c ? secure_packs(t, &st, who, p, c) : VS_ERR_NOMEM;
	free(c);
	/* The copies that were taken are durable with it. */
	return err || who == TIER_LEAVER_SELF ? err : store_checkpoint(t->store, NULL);
}

enum vs_err tier_secure_poll(struct tier *t, enum tier_leaver who, uint64_t request)
{
	struct tier_securing *s = &t->securing;
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (err ? !t->attached : !st.packs)
		return VS_OK;
	mutex_lock(&t->mutex);
	if (s->request != request || s->who != who)
		*s = (struct tier_securing){.request = request, .who = who, .result = VS_ERR_BUSY};
	err = s->result;
	s->wanted = err && store_mono_ns(t->store) >= s->retry_ns;
	mutex_unlock(&t->mutex);
	return err;
}

/* Another leader can take the copies that this one could not upload. */
static void hand_over(struct tier *t)
{
	uint32_t ids[TIER_MEMBERS_MAX];
	const uint32_t count = t->group.transfer ? t->group.members(t->group.arg, ids) : 0;

	for (uint32_t i = 0; i < count && !t->store->follows; i++)
		if (ids[i] != t->group.self && !t->group.transfer(t->group.arg, ids[i]))
			return;
}

void tier_secure_step(struct tier *t)
{
	struct tier_securing s;
	enum vs_err err;

	mutex_lock(&t->mutex);
	s = t->securing;
	mutex_unlock(&t->mutex);
	if (!s.wanted)
		return;
	err = tier_secure(t, s.who, NULL);
	if (err && err != s.result && !t->stop)
		tier_log(
			t, TIER_EVENT_ERROR,
			"a node is not rebuilt yet, because it may have the last copy of data that "
			"the bucket does not return: %s",
			vs_err_text(err));
	if (err && s.who == TIER_LEAVER_SELF)
		hand_over(t);
	s.result = err;
	s.wanted = false;
	s.retry_ns = store_mono_ns(t->store) + (SECURE_RETRY_NS << s.failures);
	s.failures += err == VS_ERR_CORRUPT_CHUNK && s.failures < REPAIR_DOUBLINGS;
	mutex_lock(&t->mutex);
	if (t->securing.request == s.request && t->securing.who == s.who)
		t->securing = s;
	mutex_unlock(&t->mutex);
}
