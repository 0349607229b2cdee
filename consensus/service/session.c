#include "consensus/service/session.h"

#include "engine/object/object_absence.h"

#define RECORD_KEY "S" SESSION_KEYS "/"
#define SLOT_KEY "S" SESSION_KEYS "-slot/"
#define ERA_KEY "S" SESSION_KEYS "-era/"
#define PROTOCOL_KEY "S" SESSION_KEYS "-protocol/"
#define OLD_KEY "S" SESSION_KEYS "-old/3"
#define ENDED_KEY "S" SESSION_KEYS "-ended/"
#define ABSENT_KEY "S" SESSION_KEYS "-absent/"
#define FORMER_KEY "S" SESSION_KEYS "-former/"
#define HISTORY_KEY "S" SESSION_KEYS "-history"
#define RECORD_MAX (43u + CHANNEL_CERTIFICATE_LEN + 2 * CHANNEL_TEXT_MAX + SESSION_LABEL_MAX)
#define SLOT_LEN 16u
#define SLOTS_AT_ONCE 8u /* deleted by one transaction */
#define BEQUEST_CHANGES 256u
#define ATTEMPTS_MAX 100u

/* --- formats --- */

static void make_key(struct key *k, const char *prefix, uint64_t id)
{
	key_set(k, bytes_text(prefix));
	put_be64(k->b + k->len, id);
	k->len += 8;
}

/* 0: the key does not have that prefix. */
static uint64_t id_of(struct bytes key, const char *prefix)
{
	const struct bytes p = bytes_text(prefix);

	return key.len >= p.len + 8 && bytes_starts(key, p)
		       ? get_be64((const uint8_t *)key.p + p.len)
		       : 0;
}

static void write_text(struct writer *w, const char *text)
{
	writer_le16(w, (uint16_t)strlen(text));
	writer_bytes(w, text, strlen(text));
}

static void read_text(struct reader *r, char *text, size_t cap)
{
	const size_t len = reader_le16(r);
	const uint8_t *p = reader_take(r, len);

	if (!p || len >= cap || memchr(p, 0, len))
		r->bad = true;
	else
		memcpy(text, p, len);
}

static struct bytes encode(const struct session *s, uint8_t out[RECORD_MAX])
{
	struct writer w = writer_of(out, RECORD_MAX);

	writer_le32(&w, s->member);
	writer_le64(&w, s->generation);
	writer_le64(&w, s->began);
	writer_le64(&w, s->since_ns);
	writer_u8(&w, s->peer.read_only);
	writer_bytes(&w, s->peer.certificate, sizeof s->peer.certificate);
	write_text(&w, s->peer.name);
	write_text(&w, s->peer.address);
	write_text(&w, s->label);
	if (s->peer.volume)
		writer_le64(&w, s->peer.volume);
	return bytes_of(out, w.len);
}

static enum vs_err VS_MUST_USE decode(uint64_t id, struct bytes value, struct session *out)
{
	struct reader r = reader_of(value.p, value.len);
	const uint8_t *certificate;

	*out = (struct session){.id = id, .member = reader_le32(&r)};
	out->generation = reader_le64(&r);
	out->began = reader_le64(&r);
	out->since_ns = reader_le64(&r);
	out->peer.read_only = reader_u8(&r);
	certificate = reader_take(&r, sizeof out->peer.certificate);
	if (certificate)
		memcpy(out->peer.certificate, certificate, sizeof out->peer.certificate);
	read_text(&r, out->peer.name, sizeof out->peer.name);
	read_text(&r, out->peer.address, sizeof out->peer.address);
	read_text(&r, out->label, sizeof out->label);
	out->peer.volume = reader_done(&r) ? 0 : reader_le64(&r);
	return reader_done(&r) ? VS_OK : VS_ERR_CORRUPT_VALUE;
}

uint64_t session_of_txn(struct bytes meta)
{
	struct txn_reader r;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&r, meta);

	while (!err && !(err = txn_reader_next(&r, &it)))
		if (it.kind == TXN_PUT_SELF && id_of(it.key, SLOT_KEY))
			return id_of(it.key, SLOT_KEY);
	return 0;
}

uint64_t session_of_record(const struct txn_item *it, uint64_t *generation)
{
	const uint64_t id = txn_is_condition(it->kind) ? 0 : id_of(it->key, RECORD_KEY);
	struct session s;

	if (id)
		*generation = it->kind == TXN_PUT && !decode(id, it->value, &s) ? s.generation
										: UINT64_MAX;
	return id;
}

/* --- reading --- */

static enum vs_err VS_MUST_USE get_record(struct keyspace *ks, const char *kind, uint64_t id,
					  struct session *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	make_key(&k, kind, id);
	err = keyspace_find(ks, &k, &pair);
	return err ? err : decode(id, pair_value(&pair), out);
}

enum vs_err session_get(struct keyspace *ks, uint64_t id, struct session *out)
{
	return get_record(ks, RECORD_KEY, id, out);
}

enum vs_err session_get_former(struct keyspace *ks, uint64_t id, struct session *out)
{
	return get_record(ks, FORMER_KEY, id, out);
}

struct visit {
	const char *kind;
	enum vs_err (*each)(void *arg, const struct session *s);
	void *arg;
};

static enum vs_err visit_record(void *arg, struct bytes key, struct bytes value)
{
	const struct visit *v = arg;
	struct session s;
	enum vs_err err = decode(id_of(key, v->kind), value, &s);

	return err ? err : v->each(v->arg, &s);
}

static enum vs_err VS_MUST_USE visit_records(struct keyspace *ks, struct visit v)
{
	struct key prefix;

	key_set(&prefix, bytes_text(v.kind));
	return keyspace_walk(ks, &prefix, &prefix, visit_record, &v);
}

enum vs_err session_each(struct keyspace *ks,
			 enum vs_err (*each)(void *arg, const struct session *s), void *arg)
{
	return visit_records(ks, (struct visit){RECORD_KEY, each, arg});
}

enum vs_err session_each_former(struct keyspace *ks,
				enum vs_err (*each)(void *arg, const struct session *s), void *arg)
{
	return visit_records(ks, (struct visit){FORMER_KEY, each, arg});
}

static enum vs_err VS_MUST_USE load_absence(struct keyspace *ks, uint64_t id, struct absence *a)
{
	*a = (struct absence){.session = id};
	make_key(&a->mark, ABSENT_KEY, id);
	return absence_load(ks, a);
}

struct absent_visit {
	struct keyspace *ks;
	struct visit visit;
};

static enum vs_err visit_if_absent(void *arg, const struct session *s)
{
	const struct absent_visit *v = arg;
	const enum vs_err err = load_absence(v->ks, s->id, &(struct absence){0});

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return v->visit.each(v->visit.arg, s);
}

enum vs_err session_each_absent(struct keyspace *ks,
				enum vs_err (*each)(void *arg, const struct session *s), void *arg)
{
	return session_each_former(ks, visit_if_absent,
				   &(struct absent_visit){ks, {.each = each, .arg = arg}});
}

enum vs_err session_next_ended(struct keyspace *ks, uint64_t *id)
{
	struct key prefix, k;
	enum vs_err err;

	key_set(&prefix, bytes_text(ENDED_KEY));
	make_key(&k, ENDED_KEY, *id);
	err = object_first_key(ks, &prefix, &k);
	if (!err)
		*id = id_of(key_bytes(&k), ENDED_KEY);
	return err;
}

/* --- conditions --- */

static void txn_if_record(struct txn *t, const struct session *s)
{
	uint8_t value[RECORD_MAX];
	struct key k;

	make_key(&k, RECORD_KEY, s->id);
	txn_if_value(t, &k, encode(s, value));
}

void session_txn_proposal(struct txn *t, const struct session *s, uint32_t slot, uint64_t sequence)
{
	uint8_t value[SLOT_LEN] = {0};
	struct key k;

	txn_if_record(t, s);
	make_key(&k, SLOT_KEY, s->id);
	k.b[k.len++] = (uint8_t)slot;
	put_le64(value, sequence);
	txn_put_self(t, &k, bytes_of(value, sizeof value), 8);
}

/* Sessions begin and end also when the disks are full (P7).  Finalizes t. */
static enum vs_err VS_MUST_USE propose(struct keyspace *ks, struct txn *t)
{
	struct txn_result result;
	enum vs_err err;

	t->use_reserve = true;
	err = keyspace_propose(ks, t, &result);
	txn_fini(t);
	return err;
}

/* --- ending --- */

static bool may_have_pending_files(struct keyspace *ks, uint64_t id)
{
	struct key prefix, k;

	key_u64(&prefix, KEY_PENDING, id);
	k = prefix;
	return object_first_key(ks, &prefix, &k) != VS_ERR_END;
}

static enum vs_err drop_former_if_empty(void *ks, const struct session *s)
{
	struct key k;
	struct txn t;

	if (may_have_pending_files(ks, s->id) ||
	    load_absence(ks, s->id, &(struct absence){0}) != VS_ERR_NOENT)
		return VS_OK;
	txn_init(&t);
	make_key(&k, ABSENT_KEY, s->id);
	txn_if_absent(&t, &k);
	make_key(&k, FORMER_KEY, s->id);
	txn_del(&t, &k);
	return propose(ks, &t);
}

enum vs_err session_end_former(struct keyspace *ks, uint64_t id, enum session_ending how)
{
	struct key k;
	struct txn t;

	txn_init(&t);
	make_key(&k, RECORD_KEY, id);
	txn_if_absent(&t, &k);
	make_key(&k, FORMER_KEY, id);
	txn_if_present(&t, &k);
	if (how == SESSION_CLOSED || !may_have_pending_files(ks, id))
		txn_del(&t, &k);
	make_key(&k, ABSENT_KEY, id);
	txn_del(&t, &k);
	make_key(&k, ENDED_KEY, id);
	txn_put(&t, &k, bytes_of(&(uint8_t){(uint8_t)how}, 1));
	return propose(ks, &t);
}

/* Begin t with the end of that attachment, after which no proposal of it takes effect. */
static void txn_detach(struct txn *t, const struct session *attached)
{
	static const char *const prefixes[] = {RECORD_KEY, ERA_KEY, PROTOCOL_KEY};
	struct key k;

	txn_init(t);
	txn_if_record(t, attached);
	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
		make_key(&k, prefixes[i], attached->id);
		txn_del(t, &k);
	}
}

enum vs_err session_end(struct keyspace *ks, const struct session *s, enum session_ending how)
{
	const bool abandons = how != SESSION_CLOSED && may_have_pending_files(ks, s->id);
	uint8_t value[RECORD_MAX];
	struct key k;
	struct txn t;

	if (abandons)
		(void)!session_each_former(ks, drop_former_if_empty, ks); /* or the next one does */
	txn_detach(&t, s);
	make_key(&k, ABSENT_KEY, s->id);
	txn_del(&t, &k);
	make_key(&k, ENDED_KEY, s->id);
	txn_put(&t, &k, bytes_of(&(uint8_t){(uint8_t)how}, 1));
	make_key(&k, FORMER_KEY, s->id);
	if (abandons)
		txn_put(&t, &k, encode(s, value));
	return propose(ks, &t);
}

/* Delete some slots, and with the last of them the mark. */
static enum vs_err VS_MUST_USE drop_slots(struct keyspace *ks, uint64_t id, const struct key *ended,
					  bool *done)
{
	struct key prefix, k;
	struct txn t;
	enum vs_err err = VS_OK;

	make_key(&prefix, SLOT_KEY, id);
	txn_init(&t);
	txn_if_present(&t, ended);
	for (k = prefix; t.changes < SLOTS_AT_ONCE && !(err = object_first_key(ks, &prefix, &k));
	     key_advance(&k))
		txn_del(&t, &k);
	*done = err == VS_ERR_END;
	if (*done)
		txn_del(&t, ended);
	else if (err)
		t.bad = err;
	return propose(ks, &t);
}

enum vs_err session_sweep(struct keyspace *ks, uint64_t id)
{
	struct key_pair pair;
	struct key ended;
	struct bytes how;
	bool done = false;
	enum vs_err err;

	make_key(&ended, ENDED_KEY, id);
	err = keyspace_find(ks, &ended, &pair);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	how = pair_value(&pair);
	err = object_end_session(ks, id, &ended,
				 how.len ? *(const uint8_t *)how.p : SESSION_CLOSED);
	while (!err && !done)
		err = drop_slots(ks, id, &ended, &done);
	/* Another member has finished it. */
	return err == VS_ERR_COND || err == VS_ERR_STALE ? VS_OK : err;
}

enum vs_err session_evict(struct keyspace *ks, uint64_t id, enum session_ending how)
{
	enum vs_err err = VS_ERR_COND;

	for (uint32_t n = 0; n < ATTEMPTS_MAX && err == VS_ERR_COND; n++) {
		struct session s;

		err = session_get(ks, id, &s);
		if (!err)
			err = session_end(ks, &s, how);
		else if (err == VS_ERR_NOENT && !(err = load_absence(ks, id, &(struct absence){0})))
			err = session_end_former(ks, id, how);
	}
	if (!err)
		err = session_hand_over(ks, id);
	return err ? err : session_sweep(ks, id);
}

/* --- absence --- */

static enum vs_err VS_MUST_USE tend_absence(struct keyspace *ks, uint64_t id, bool is_space_short)
{
	struct absence a;
	enum vs_err err = load_absence(ks, id, &a);

	if (!err)
		err = absence_tend(ks, &a, is_space_short);
	if (!err && a.state == ABSENCE_RELEASED)
		err = session_end_former(ks, id, SESSION_EVICTED);
	if (!err && a.state == ABSENCE_RELEASED)
		err = session_sweep(ks, id);
	/* The client is returning, or its session has ended. */
	return err == VS_ERR_NOENT || err == VS_ERR_STALE || err == VS_ERR_COND ? VS_OK : err;
}

enum vs_err session_suspend(struct keyspace *ks, const struct session *s)
{
	struct absence a = {.state = ABSENCE_SUSPENDED, .since_ns = keyspace_agreed_ns(ks)};
	uint8_t value[RECORD_MAX];
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_detach(&t, s);
	make_key(&k, FORMER_KEY, s->id);
	txn_put(&t, &k, encode(s, value));
	make_key(&a.mark, ABSENT_KEY, s->id);
	absence_txn_put(&t, &a);
	err = propose(ks, &t);
	return err ? err : tend_absence(ks, s->id, false);
}

struct tending {
	struct keyspace *ks;
	bool is_space_short;
};

static enum vs_err tend_mark(void *arg, struct bytes key, struct bytes value)
{
	const struct tending *t = arg;
	const enum vs_err err = tend_absence(t->ks, id_of(key, ABSENT_KEY), t->is_space_short);

	(void)value;
	return err == VS_ERR_DELEGATED ? VS_OK : err; /* its holder's turn may come next */
}

enum vs_err session_tend_absences(struct keyspace *ks, bool is_space_short)
{
	struct key prefix;

	key_set(&prefix, bytes_text(ABSENT_KEY));
	return keyspace_walk(ks, &prefix, &prefix, tend_mark,
			     &(struct tending){ks, is_space_short});
}

/* Finish the return of an attached session, if one has begun.  VS_ERR_COND: attach again. */
static enum vs_err VS_MUST_USE finish_return(struct keyspace *ks, struct session *s)
{
	struct absence a;
	struct txn t;
	enum vs_err err = load_absence(ks, s->id, &a);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	/* A member that has stalled since the attachment must not undo the next suspension. */
	if (a.state == ABSENCE_SUSPENDED)
		return VS_ERR_STALE;
	err = absence_return(ks, &a, &s->losses);
	if (!err && a.state == ABSENCE_RELEASED && !(err = session_end(ks, s, SESSION_EVICTED)))
		err = VS_ERR_COND;
	if (err)
		return err;
	txn_init(&t);
	absence_txn_require(&t, &a);
	txn_del(&t, &a.mark);
	err = propose(ks, &t);
	return err == VS_ERR_COND ? VS_ERR_STALE : err;
}

/* --- holds that outlast their session --- */

/* Add the move of hold k if it has a grace period, and is no version for /.recovered. */
static enum vs_err VS_MUST_USE txn_hand_over(struct keyspace *ks, struct txn *t,
					     const struct key *k, uint64_t heir)
{
	const uint64_t session = get_be64(k->b + 1), object = get_be64(k->b + 9);
	struct key_pair hold, version;
	struct key other;
	enum vs_err err = keyspace_find(ks, k, &hold);

	if (err || hold.len != KEY_HOLD_LEN || !get_le64(hold.value + 8))
		return err == VS_ERR_NOENT ? VS_OK : err;
	key_u64_u64(&other, KEY_RECOVERED, session, object);
	err = keyspace_find(ks, &other, &version);
	if (err != VS_ERR_NOENT)
		return err;
	key_u64_u64(&other, KEY_UNLINKED, heir, object);
	txn_if_present(t, k);
	txn_if_absent(t, &other);
	txn_del(t, k);
	txn_put(t, &other, pair_value(&hold));
	return VS_OK;
}

/* Each batch has its own heir, so that none gains holds while it is being swept. */
static enum vs_err VS_MUST_USE hand_over_batch(struct keyspace *ks, const struct key *prefix,
					       struct key *k)
{
	const uint64_t heir =
		(checksum_xxh3(k->b, k->len) ^ keyspace_now_ns(ks)) | WIRE_SESSION_BIT;
	struct key ended;
	struct txn t;
	enum vs_err err = VS_OK;

	txn_init(&t);
	for (struct key next = *k;
	     !err && t.changes < BEQUEST_CHANGES && t.changes + 3 <= keyspace_changes_max(ks);
	     next = *k) {
		err = object_first_key(ks, prefix, &next);
		if (err)
			break;
		err = txn_hand_over(ks, &t, &next, heir);
		*k = next;
		key_advance(k);
	}
	if (!t.changes || (err && err != VS_ERR_END)) {
		txn_fini(&t);
		return err ? err : VS_ERR_END;
	}
	make_key(&ended, ENDED_KEY, heir);
	txn_put(&t, &ended, bytes_of(NULL, 0));
	return propose(ks, &t);
}

enum vs_err session_hand_over(struct keyspace *ks, uint64_t id)
{
	struct key prefix, k;
	enum vs_err err = VS_OK;

	key_u64(&prefix, KEY_UNLINKED, id);
	/* A failed condition means that another member is sweeping the session already. */
	for (k = prefix; !err || err == VS_ERR_COND;)
		err = hand_over_batch(ks, &prefix, &k);
	/* A member has to start on a full disk (P7). */
	return err == VS_ERR_END || err == VS_ERR_NOSPC || err == VS_ERR_TOOBIG ? VS_OK : err;
}

/* --- clients of the last release --- */

bool session_has_old_client(struct keyspace *ks, uint64_t id)
{
	struct key_pair pair;
	struct key k;

	make_key(&k, PROTOCOL_KEY, id);
	return keyspace_find(ks, &k, &pair) || pair.len != 4 || get_le32(pair.value) < WIRE_VERSION;
}

static enum vs_err refuse_old_client(void *ks, const struct session *s)
{
	return session_has_old_client(ks, s->id) ? VS_ERR_EXIST : VS_OK;
}

/* Make t replace the value of OLD_KEY, which was read with the result `found`. */
static void txn_replace_old(struct txn *t, const struct key *k, enum vs_err found,
			    const struct key_pair *pair, struct bytes value)
{
	if (found == VS_ERR_NOENT)
		txn_if_absent(t, k);
	else if (found)
		t->bad = found;
	else
		txn_if_value(t, k, pair_value(pair));
	txn_put(t, k, value);
}

enum vs_err session_txn_exclude_old_clients(struct keyspace *ks, struct txn *t)
{
	struct key_pair pair;
	struct key k;
	enum vs_err found, err;

	key_set(&k, bytes_text(OLD_KEY));
	found = keyspace_find(ks, &k, &pair); /* first, so that it covers the walk */
	err = session_each(ks, refuse_old_client, ks);
	if (!err)
		txn_replace_old(t, &k, found, &pair, bytes_of(&(uint8_t){0}, 1));
	return err;
}

static void txn_admit_version(struct keyspace *ks, struct txn *t, const struct session *s,
			      uint32_t version)
{
	struct key_pair pair;
	uint8_t value[16];
	struct key k;
	enum vs_err found;

	if (version < WIRE_VERSION) {
		key_set(&k, bytes_text(OLD_KEY));
		found = keyspace_find(ks, &k, &pair);
		put_le64(value, s->id);
		put_le64(value + 8, s->generation);
		txn_replace_old(t, &k, !found && pair.len == 1 ? VS_ERR_NEWER_FORMAT : found, &pair,
				bytes_of(value, sizeof value));
	}
	make_key(&k, PROTOCOL_KEY, s->id);
	put_le32(value, version);
	txn_put(t, &k, bytes_of(value, 4));
}

/* --- attaching --- */

enum vs_err session_history(struct keyspace *ks, uint64_t fresh, uint64_t *out)
{
	uint8_t value[8] = {0};
	struct key k;
	struct txn t;
	size_t len;
	enum vs_err err;

	key_set(&k, bytes_text(HISTORY_KEY));
	err = keyspace_get(ks, &k, value, sizeof value, &len);
	if (err == VS_ERR_NOENT && fresh) {
		put_le64(value, fresh);
		txn_init(&t);
		txn_if_absent(&t, &k);
		txn_put(&t, &k, bytes_of(value, sizeof value));
		err = propose(ks, &t);
	}
	if (err == VS_ERR_COND)
		err = keyspace_get(ks, &k, value, sizeof value, &len);
	*out = get_le64(value);
	return err;
}

struct key_use {
	const struct session *next;
	uint32_t sessions;
	bool has_predecessor;
};

/* A mount that returns after a crash needs a session to end its last one. */
static enum vs_err count_use(void *arg, const struct session *s)
{
	struct key_use *use = arg;

	if (memcmp(s->peer.certificate, use->next->peer.certificate, CHANNEL_CERTIFICATE_LEN) != 0)
		return VS_OK;
	if (!use->has_predecessor && *s->label && !strcmp(s->label, use->next->label))
		use->has_predecessor = true;
	else
		use->sessions++;
	return use->sessions < SESSIONS_PER_KEY ? VS_OK : VS_ERR_MLINK;
}

/* Sessions that begin at the same moment do not count each other. */
static enum vs_err VS_MUST_USE check_limit(struct keyspace *ks, const struct session *s)
{
	static const uint8_t no_tls[CHANNEL_CERTIFICATE_LEN];
	struct key_use use = {.next = s};

	return memcmp(s->peer.certificate, no_tls, sizeof no_tls) != 0
		       ? session_each(ks, count_use, &use)
		       : VS_OK;
}

/*
 * *old = the last record of the session.  If that is suspended, a->state says so.  VS_ERR_NOENT:
 * the session has ended, or never began.
 */
static enum vs_err VS_MUST_USE find_previous(struct keyspace *ks, uint64_t id, struct session *old,
					     struct absence *a)
{
	enum vs_err err = session_get(ks, id, old);

	*a = (struct absence){0};
	if (err != VS_ERR_NOENT)
		return err;
	err = load_absence(ks, id, a);
	if (!err && a->state == ABSENCE_SUSPENDED)
		return session_get_former(ks, id, old) ? VS_ERR_COND : VS_OK;
	if (!err)
		err = session_end_former(ks, id, SESSION_EVICTED);
	return err ? err : VS_ERR_COND;
}

static void txn_begin_return(struct txn *t, struct absence a)
{
	struct key k;

	absence_txn_require(t, &a);
	a.state = ABSENCE_RETURNING;
	absence_txn_put(t, &a);
	make_key(&k, FORMER_KEY, a.session);
	txn_del(t, &k);
}

static enum vs_err VS_MUST_USE attach_once(struct keyspace *ks, struct session *s, uint32_t version)
{
	uint8_t value[RECORD_MAX];
	struct absence absence;
	struct session old;
	struct key k;
	struct txn t;
	enum vs_err err = find_previous(ks, s->id, &old, &absence);
	const bool begins = err == VS_ERR_NOENT, returns = absence.state == ABSENCE_SUSPENDED;

	if (begins)
		err = session_hand_over(ks, s->id);
	if (begins && !err)
		err = session_sweep(ks, s->id);
	else if (!err &&
		 (strcmp(old.peer.name, s->peer.name) != 0 || old.peer.volume != s->peer.volume))
		err = VS_ERR_ACCES;
	else if (!err && old.generation >= s->generation)
		err = VS_ERR_STALE;
	if (!err && begins)
		err = check_limit(ks, s);
	if (err)
		return err;
	s->began = begins ? s->generation : old.began;
	s->since_ns = begins ? keyspace_now_ns(ks) : old.since_ns;
	txn_init(&t);
	make_key(&k, ENDED_KEY, s->id);
	txn_if_absent(&t, &k);
	if (begins)
		txn_if_absent(&t, &absence.mark);
	if (returns)
		txn_begin_return(&t, absence);
	make_key(&k, RECORD_KEY, s->id);
	if (begins || returns)
		txn_if_absent(&t, &k);
	else
		txn_if_record(&t, &old);
	txn_put(&t, &k, encode(s, value));
	make_key(&k, ERA_KEY, s->id);
	txn_del(&t, &k);
	txn_admit_version(ks, &t, s, version);
	err = propose(ks, &t);
	return err ? err : finish_return(ks, s);
}

static bool take_slot(void *arg, struct bytes key, struct bytes value)
{
	struct session_slot *slots = arg;
	const uint8_t slot = ((const uint8_t *)key.p)[key.len - 1], *v = value.p;

	if (slot < WIRE_TOKENS && value.len == SLOT_LEN)
		slots[slot] = (struct session_slot){get_le64(v), get_le64(v + 8)};
	return true;
}

enum vs_err session_attach(struct keyspace *ks, struct session *s, uint32_t version,
			   struct session_slot slots[WIRE_TOKENS])
{
	enum vs_err err = VS_ERR_COND;
	struct session now = {0};
	struct key prefix;

	for (uint32_t n = 0; n < ATTEMPTS_MAX && err == VS_ERR_COND; n++)
		err = attach_once(ks, s, version);
	memset(slots, 0, WIRE_TOKENS * sizeof *slots);
	make_key(&prefix, SLOT_KEY, s->id);
	if (!err)
		err = keyspace_scan(ks, &prefix, &prefix, take_slot, slots);
	/* The end of the session may have taken slots away before they were read. */
	if (!err)
		err = session_get(ks, s->id, &now);
	return !err && now.generation != s->generation ? VS_ERR_STALE : err;
}
