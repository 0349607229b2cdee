#include "engine/object/object_absence.h"

#include "engine/base/assert.h"
#include "engine/object/object_date.h"
#include "engine/object/object_delegation.h"
#include "engine/object/object_owner.h"
#include "engine/object/object_recover.h"
#include "engine/object/object_session.h"
#include "engine/store/volume_record.h"

#define MARK_LEN 9u
#define STAMP_LEN 9u
#define CONFLICTS_MAX 1000u  /* of one step */
#define PENDING_NAME_OFF 16u /* in the value of a 'P' key, after the directory and the cookie */

/* --- the mark --- */

static struct bytes encode_mark(const struct absence *a, uint8_t out[MARK_LEN])
{
	out[0] = (uint8_t)a->state;
	put_le64(out + 1, a->since_ns);
	return bytes_of(out, a->state == ABSENCE_RELEASED ? 0 : MARK_LEN);
}

enum vs_err absence_load(struct keyspace *ks, struct absence *a)
{
	uint8_t v[MARK_LEN] = {0};
	size_t len;
	const enum vs_err err = keyspace_get(ks, &a->mark, v, sizeof v, &len);

	if (err)
		return err;
	if (len && (len != sizeof v || (v[0] != ABSENCE_SUSPENDED && v[0] != ABSENCE_RETURNING)))
		return VS_ERR_CORRUPT_VALUE;
	a->state = (enum absence_state)v[0];
	a->since_ns = get_le64(v + 1);
	return VS_OK;
}

void absence_txn_require(struct txn *t, const struct absence *a)
{
	uint8_t v[MARK_LEN];

	txn_if_value(t, &a->mark, encode_mark(a, v));
}

void absence_txn_put(struct txn *t, const struct absence *a)
{
	uint8_t v[MARK_LEN];

	txn_put(t, &a->mark, encode_mark(a, v));
}

/* --- steps --- */

/* One transaction for one key of the session. */
struct step {
	struct keyspace *ks;
	const struct absence *absence;
	uint64_t session;
	struct txn txn;
	struct key_pair pair; /* the key, as it is now */
	uint64_t id;          /* its second number */
	struct object_raw raw, lent_raw;
	struct object file;
	bool is_last;         /* the key needs no further step after this one */
	bool loses;           /* this step gives up something of the file */
	uint64_t emptied_dir; /* of /.recovered, which this step takes a version out of */
	uint32_t losses;
};

static void step_begin(struct step *s)
{
	txn_init(&s->txn);
	s->txn.use_reserve = s->txn.overdraws = true;
	s->txn.visible = s->absence->is_own;
	absence_txn_require(&s->txn, s->absence);
	s->is_last = true;
	s->loses = false;
	s->emptied_dir = 0;
}

static enum vs_err VS_MUST_USE step_end(struct step *s, enum vs_err err)
{
	struct txn_result result = {.failed_item = UINT32_MAX};

	if (!err && !txn_is_empty(&s->txn))
		err = keyspace_propose(s->ks, &s->txn, &result);
	txn_fini(&s->txn);
	return err == VS_ERR_COND && !result.failed_item ? VS_ERR_STALE : err;
}

/* Take steps for each key of that kind, until `build` says that it has built the last. */
static enum vs_err VS_MUST_USE for_each_key(struct step *s, enum key_kind kind,
					    enum vs_err (*build)(struct step *s))
{
	uint32_t conflicts = 0;
	struct key prefix, k;
	enum vs_err err;

	key_u64(&prefix, kind, s->session);
	for (k = prefix; !(err = keyspace_first(s->ks, &prefix, &k, &s->pair));) {
		k = s->pair.key;
		s->id = get_be64(k.b + 9);
		step_begin(s);
		txn_if_value(&s->txn, &k, pair_value(&s->pair));
		err = step_end(s, s->id ? build(s) : VS_OK); /* 0: the lock epoch */
		conflicts = err == VS_ERR_COND ? conflicts + 1 : 0;
		if (conflicts && conflicts < CONFLICTS_MAX)
			continue;
		if (err)
			return err;
		s->losses += s->loses;
		if (s->emptied_dir)
			object_remove_empty_recovered_dirs(s->ks, s->emptied_dir,
							   s->absence->is_own);
		if (s->is_last)
			key_advance(&k);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err VS_MUST_USE read_file(struct step *s)
{
	return object_get(s->ks, s->id & ~OBJECT_OWNER_BIT, &s->raw, &s->file);
}

static void put_file(struct step *s)
{
	object_count_change(&s->file, &s->raw);
	object_txn_put(&s->txn, s->id & ~OBJECT_OWNER_BIT, &s->file, &s->raw);
}

static enum vs_err VS_MUST_USE move(struct keyspace *ks, struct absence *a, enum absence_state to)
{
	struct step s = {.ks = ks, .absence = a};
	struct absence next = *a;
	enum vs_err err;

	vs_assert(a->state != ABSENCE_RELEASED);
	next.state = to;
	step_begin(&s);
	absence_txn_put(&s.txn, &next);
	err = step_end(&s, VS_OK);
	if (!err)
		*a = next;
	return err;
}

/* --- locks and owner records --- */

enum stamp_flag {
	STAMP_NAMED = 1,    /* the file had a name */
	STAMP_COMPLETE = 2, /* all locks are dormant */
	STAMP_LOST = 4,     /* they are being removed */
};

/* The value of a suspended 'M' key. */
struct stamp {
	uint8_t flags;
	uint64_t version;
};

static uint64_t hash_version(const struct object *o)
{
	const uint64_t parts[] = {o->content, o->size, (uint64_t)object_date(o).time_ns};
	uint8_t bytes[sizeof parts];

	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		put_le64(bytes + 8 * i, parts[i]);
	return checksum_xxh3(bytes, sizeof bytes);
}

static bool get_stamp(const struct step *s, struct stamp *out)
{
	if (s->pair.len == STAMP_LEN)
		*out = (struct stamp){s->pair.value[0], get_le64(s->pair.value + 1)};
	return s->pair.len == STAMP_LEN;
}

static void put_stamp(struct step *s, struct stamp stamp)
{
	uint8_t v[STAMP_LEN] = {stamp.flags};

	put_le64(v + 1, stamp.version);
	txn_put(&s->txn, &s->pair.key, bytes_of(v, sizeof v));
}

static void require_file(struct step *s)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, s->id & ~OBJECT_OWNER_BIT);
	txn_if_value(&s->txn, &k, bytes_of(s->raw.b, s->raw.len));
}

static enum vs_err VS_MUST_USE make_stamp(struct step *s, struct stamp *out)
{
	const enum vs_err err = read_file(s);

	*out = (struct stamp){0};
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	out->flags = s->file.nlink ? STAMP_NAMED : 0;
	out->version = hash_version(&s->file);
	return VS_OK;
}

static enum vs_err suspend_holder(struct step *s)
{
	struct stamp stamp;
	enum vs_err err = get_stamp(s, &stamp) ? VS_OK : make_stamp(s, &stamp);

	if (err || (stamp.flags & STAMP_COMPLETE))
		return err;
	err = object_txn_suspend_locks(s->ks, &s->txn, s->id, s->session, &s->is_last);
	stamp.flags |= s->is_last ? STAMP_COMPLETE : 0;
	put_stamp(s, stamp);
	return err;
}

/* VS_ERR_LOST: the file has gone, has lost its last name, or stays abandoned. */
static enum vs_err VS_MUST_USE read_stamped_file(struct step *s, struct stamp stamp)
{
	const enum vs_err err = read_file(s);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_LOST : err;
	return ((stamp.flags & STAMP_NAMED) && !s->file.nlink) || object_is_abandoned(&s->file)
		       ? VS_ERR_LOST
		       : VS_OK;
}

/* Others see an owner only through the record of the file. */
static void show_owner(struct step *s)
{
	struct object *o = &s->file;

	if (!object_is_unfilled(o))
		o->flags &= ~OBJECT_UNFILLED;
	o->saver = o->saver ? o->saver : OBJECT_UNSAVED;
	put_file(s);
}

static enum vs_err VS_MUST_USE wake_locks(struct step *s, struct stamp stamp,
					  struct object_holding holding)
{
	const bool owns = s->id & OBJECT_OWNER_BIT, needs_bytes = owns || holding.uses;
	const bool appends = owns && holding.pid == OBJECT_OWNER_APPENDS;
	const struct object_owner_filter rivals = {.kinds = appends ? OBJECT_OWNERS_EXCLUSIVE
								    : OBJECT_OWNERS_ALL,
						   .except = s->session};
	uint64_t rival = 0;
	enum vs_err err = read_stamped_file(s, stamp);

	if (!err && needs_bytes)
		err = object_next_owner(s->ks, s->id & ~OBJECT_OWNER_BIT, rivals, &rival);
	if (!err && needs_bytes && (rival || (!appends && hash_version(&s->file) != stamp.version)))
		err = VS_ERR_LOST;
	if (!err)
		err = object_txn_wake_locks(s->ks, &s->txn, s->id, s->session, &s->is_last);
	if (err)
		return err;
	if (owns)
		show_owner(s);
	else if (needs_bytes)
		require_file(s);
	stamp.flags &= ~STAMP_COMPLETE;
	if (s->is_last)
		txn_put(&s->txn, &s->pair.key, bytes_of(NULL, 0));
	else
		put_stamp(s, stamp);
	return VS_OK;
}

static enum vs_err return_holder(struct step *s)
{
	struct object_holding holding;
	struct stamp stamp;
	struct key epoch;
	enum vs_err err;

	if (!get_stamp(s, &stamp))
		return VS_OK;
	if (stamp.flags & STAMP_LOST) {
		s->is_last = false;
		return object_txn_sweep(s->ks, &s->txn, &s->pair.key);
	}
	err = object_lock_holding(s->ks, s->id, s->session, &holding);
	if (!err)
		err = wake_locks(s, stamp, holding);
	if (err != VS_ERR_LOST)
		return err;
	if (s->id & OBJECT_OWNER_BIT) {
		s->loses = holding.pid != OBJECT_OWNER_APPENDS; /* appends merge at any time */
		return object_txn_sweep(s->ks, &s->txn, &s->pair.key);
	}
	/* The decision is stored first, because the removal may take the evidence with it. */
	stamp.flags |= STAMP_LOST;
	put_stamp(s, stamp);
	key_u64_u64(&epoch, KEY_LOCK_HOLDER, s->session, 0);
	if (holding.locks)
		txn_del(&s->txn, &epoch);
	s->loses = true;
	s->is_last = false;
	return VS_OK;
}

/* --- pending files --- */

/* Where the create has put a pending file. */
struct place {
	uint64_t dir;
	struct bytes name;
	struct object_entry entry;
	uint64_t occupant; /* the object that has the name now; 0: none */
};

static enum vs_err VS_MUST_USE read_place(struct step *s, struct place *p)
{
	struct object_entry now = {0};
	enum vs_err err;

	if (s->pair.len <= PENDING_NAME_OFF || s->pair.len > PENDING_NAME_OFF + KEY_NAME_MAX)
		return VS_ERR_CORRUPT_VALUE;
	p->dir = get_le64(s->pair.value);
	p->name = bytes_of(s->pair.value + PENDING_NAME_OFF, s->pair.len - PENDING_NAME_OFF);
	p->entry = (struct object_entry){s->id, get_le64(s->pair.value + 8), S_IFREG >> 12};
	err = object_lookup(s->ks, p->dir, p->name, &now);
	p->occupant = err ? 0 : now.object;
	if (p->occupant == s->id)
		p->entry = now;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err suspend_pending(struct step *s)
{
	struct object_saved saved;
	struct place p;
	enum vs_err err = read_file(s);

	if (err || !s->file.session || object_is_abandoned(&s->file))
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = object_saved_get(s->ks, s->session, s->id, &saved);
	if (!err)
		err = object_txn_lend_version(s->ks, &s->txn, s->session, s->id, &s->file);
	if (!err || err == VS_ERR_NOENT)
		err = read_place(s, &p);
	if (err)
		return err;
	if (p.occupant == s->id && !(s->file.flags & OBJECT_EXCLUSIVE))
		object_txn_unlink(&s->txn, p.dir, p.name, &p.entry, 0);
	object_abandon(&s->file);
	s->file.flags |= OBJECT_SUSPENDED;
	put_file(s);
	return VS_OK;
}

/* VS_ERR_LOST: no file can be created there any more. */
static enum vs_err VS_MUST_USE check_directory(struct step *s, uint64_t id)
{
	struct object_raw raw;
	struct object dir;
	const enum vs_err err = object_get(s->ks, id, &raw, &dir);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_LOST : err;
	return dir.flags & (OBJECT_IN_RECOVERED | OBJECT_IMMUTABLE) ? VS_ERR_LOST : VS_OK;
}

/* Let readers see the saved version of s->file again.  VS_ERR_LOST: it has gone. */
static enum vs_err VS_MUST_USE restore_version(struct step *s)
{
	struct object_saved saved;
	enum vs_err err = object_saved_get(s->ks, s->session, s->id, &saved);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (saved.moved.object)
		err = object_txn_take_version_back(s->ks, &s->txn, s->session, saved, &s->file,
						   &s->lent_raw);
	if (err)
		return err;
	s->emptied_dir = saved.moved.dir;
	if (saved.kind == SAVED_NEXT)
		s->file.saver = s->session;
	return VS_OK;
}

static enum vs_err return_pending(struct step *s)
{
	struct object *o = &s->file;
	struct place p;
	enum vs_err err = read_file(s);

	if (err || !object_is_abandoned(o) || !(o->flags & OBJECT_SUSPENDED))
		return err == VS_ERR_NOENT ? VS_OK : err;
	o->saver = o->flags & OBJECT_HAD_OWNER ? OBJECT_UNSAVED : 0;
	err = read_place(s, &p);
	if (!err && p.occupant != s->id)
		err = p.occupant ? VS_ERR_LOST : check_directory(s, p.dir);
	if (!err)
		err = restore_version(s);
	s->loses = err == VS_ERR_LOST;
	if (s->loses && p.occupant != s->id)
		return object_txn_sweep(s->ks, &s->txn, &s->pair.key);
	if (err && err != VS_ERR_LOST)
		return err;
	o->flags &= ~(OBJECT_SUSPENDED | OBJECT_HAD_OWNER);
	if (err) { /* it stays abandoned, as it may be a lock file */
		o->saver = 0;
	} else {
		o->flags &= ~(uint32_t)OBJECT_ABANDONED;
	}
	if (!p.occupant)
		object_txn_link(&s->txn, p.dir, p.name, &p.entry, (int64_t)keyspace_now_ns(s->ks));
	put_file(s);
	return VS_OK;
}

/* --- the saved versions of other files --- */

static enum vs_err suspend_version(struct step *s)
{
	struct object_saved saved;
	enum vs_err err = object_saved_get(s->ks, s->session, s->id, &saved);

	/* The writer does not need the version that it has replaced. */
	if (!err && saved.kind == SAVED_PREVIOUS)
		return object_txn_sweep(s->ks, &s->txn, &s->pair.key);
	if (!err)
		err = read_file(s);
	if (err || s->file.saver != s->session)
		return err == VS_ERR_NOENT ? VS_OK : err;
	/* It was saved after its turn.  The next round hides it. */
	if (s->file.session)
		return VS_OK;
	err = object_txn_lend_version(s->ks, &s->txn, s->session, s->id, &s->file);
	s->file.saver = OBJECT_UNSAVED;
	put_file(s);
	return err;
}

static enum vs_err return_version(struct step *s)
{
	struct object_saved saved;
	struct key owner;
	enum vs_err err = object_saved_get(s->ks, s->session, s->id, &saved);

	if (err || saved.kind == SAVED_PREVIOUS)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = read_file(s);
	if (!err &&
	    (s->file.saver == s->session || (saved.kind == SAVED_PENDING && !saved.moved.object)))
		return VS_OK;
	key_u64_u64(&owner, KEY_LOCK_HOLDER, s->session, s->id | OBJECT_OWNER_BIT);
	if (!err)
		err = s->file.session || saved.kind == SAVED_PENDING
			      ? VS_ERR_LOST
			      : keyspace_get(s->ks, &owner, (uint8_t[1]){0}, 0, &(size_t){0});
	if (!err)
		err = restore_version(s);
	if (!err)
		put_file(s);
	/* A version that was lent stays in /.recovered. */
	return err == VS_ERR_LOST || err == VS_ERR_NOENT
		       ? object_txn_sweep(s->ks, &s->txn, &s->pair.key)
		       : err;
}

/* --- the whole session --- */

static enum vs_err VS_MUST_USE drop_delegations(struct step *s)
{
	enum vs_err err;

	step_begin(s);
	err = delegation_drop_all(s->ks, s->session, false, &s->txn);
	txn_fini(&s->txn);
	return err;
}

/*
 * A stamp describes the file with its data, so the holders go first and return after the pending
 * files.  The version of a committed file returns only to its owner.
 */
static enum vs_err VS_MUST_USE suspend_all(struct keyspace *ks, const struct absence *a)
{
	struct step s = {.ks = ks, .absence = a, .session = a->session};
	enum vs_err err = drop_delegations(&s);

	vs_assert(a->state == ABSENCE_SUSPENDED);
	if (!err)
		err = for_each_key(&s, KEY_LOCK_HOLDER, suspend_holder);
	if (!err)
		err = for_each_key(&s, KEY_PENDING, suspend_pending);
	return err ? err : for_each_key(&s, KEY_RECOVERED, suspend_version);
}

static enum vs_err VS_MUST_USE return_all(struct keyspace *ks, struct absence *a, uint32_t *losses)
{
	struct step s = {.ks = ks, .absence = a, .session = a->session};
	enum vs_err err = a->state == ABSENCE_RETURNING ? VS_OK : move(ks, a, ABSENCE_RETURNING);

	if (!err)
		err = drop_delegations(&s);
	if (!err)
		err = for_each_key(&s, KEY_PENDING, return_pending);
	if (!err)
		err = for_each_key(&s, KEY_LOCK_HOLDER, return_holder);
	if (!err)
		err = for_each_key(&s, KEY_RECOVERED, return_version);
	*losses = s.losses;
	return err;
}

/* A repetition would fail too, and leave others waiting or the mount unusable (P7). */
static bool needs_release(enum vs_err err)
{
	return err == VS_ERR_NOSPC || err == VS_ERR_COND || err == VS_ERR_CORRUPT_VALUE;
}

enum vs_err absence_return(struct keyspace *ks, struct absence *a, uint32_t *losses)
{
	const enum vs_err err = a->state == ABSENCE_RELEASED ? VS_OK : return_all(ks, a, losses);

	return needs_release(err) ? move(ks, a, ABSENCE_RELEASED) : err;
}

struct search {
	struct keyspace *ks;
	bool is_found;
};

static enum vs_err find_data(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	const uint64_t id = get_be64((const uint8_t *)key.p + 9);
	struct object_raw raw;
	struct key prefix, k;
	struct object o;

	(void)value;
	key_u64(&prefix, KEY_EXTENT, id);
	k = prefix;
	s->is_found = *(const uint8_t *)key.p == KEY_PENDING_CONTENT
			      ? !object_first_key(s->ks, &prefix, &k)
			      : !object_get(s->ks, id, &raw, &o) &&
					(o.alloc_bytes || (o.flags & OBJECT_RESERVED));
	return s->is_found ? VS_ERR_END : VS_OK;
}

static bool holds_space(struct keyspace *ks, uint64_t session)
{
	static const enum key_kind kinds[] = {KEY_UNLINKED, KEY_PENDING_CONTENT, KEY_PENDING};
	struct search s = {.ks = ks};

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds && !s.is_found; i++)
		if (keyspace_walk_id(ks, kinds[i], session, find_data, &s))
			return false;
	return s.is_found;
}

enum vs_err absence_tend(struct keyspace *ks, struct absence *a, bool is_space_short)
{
	enum vs_err err;

	if (a->state != ABSENCE_SUSPENDED)
		return VS_OK;
	if (keyspace_has_expired(ks, EXPIRY_ABSENCE, a->session, a->since_ns,
				 ABSENCE_MAX_S * UINT64_C(1000000000)) ||
	    (is_space_short && holds_space(ks, a->session)))
		return move(ks, a, ABSENCE_RELEASED);
	err = suspend_all(ks, a);
	return needs_release(err) ? move(ks, a, ABSENCE_RELEASED) : err;
}

struct writes {
	struct keyspace *ks;
	uint64_t session, volume;
	enum session_writes found;
};

static enum vs_err note_writes(void *arg, struct bytes key, struct bytes value)
{
	struct writes *w = arg;
	const uint64_t id = get_be64((const uint8_t *)key.p + 9);
	struct object_holding holding = {0};
	uint64_t volume = 0;
	enum vs_err err = w->volume ? volume_of(w->ks, id & ~OBJECT_OWNER_BIT, &volume) : VS_OK;

	(void)value;
	if (err || volume != w->volume)
		return err;
	if (*(const uint8_t *)key.p == KEY_PENDING || (id & OBJECT_OWNER_BIT))
		w->found = SESSION_WRITES_FILES;
	else if (id)
		err = object_lock_holding(w->ks, id, key_id(key), &holding);
	if (err || !holding.maps)
		return err;
	w->found = SESSION_WRITES_MAPPINGS;
	return VS_ERR_END;
}

static enum vs_err note_delegation(void *arg, struct bytes key, struct bytes value)
{
	struct writes *w = arg;
	uint64_t volume = 0;
	enum vs_err err;

	(void)value;
	if (key.len != DELEGATION_KEY_LEN || get_be64((const uint8_t *)key.p + 9) != w->session)
		return VS_OK;
	err = w->volume ? volume_of(w->ks, key_id(key), &volume) : VS_OK;
	if (err || volume != w->volume)
		return err;
	w->found = SESSION_WRITES_FILES;
	return VS_ERR_END;
}

enum vs_err absence_find_writes(struct keyspace *ks, uint64_t session, uint64_t volume,
				enum session_writes *out)
{
	struct writes w = {ks, session, volume, SESSION_WRITES_NOTHING};
	enum vs_err err = keyspace_walk_id(ks, KEY_PENDING, session, note_writes, &w);

	if (!err)
		err = keyspace_walk_id(ks, KEY_LOCK_HOLDER, session, note_writes, &w);
	if (!err && w.found == SESSION_WRITES_NOTHING)
		err = keyspace_walk_kind(ks, KEY_LEASE, note_delegation, &w);
	*out = w.found;
	return err;
}
