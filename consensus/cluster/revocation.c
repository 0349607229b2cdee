#include "consensus/cluster/revocation.h"

#include "consensus/service/session.h"
#include "engine/base/thread.h"

#include <stdio.h>
#include <stdlib.h>

#define ENTRY_VERSION 1u
#define ENTRY_HEAD_LEN 13u
#define FILE_HEAD_LEN 12u
#define FILE_LEN(count) (FILE_HEAD_LEN + (size_t)(count)*TLS_FINGERPRINT_LEN + 4u)

static const char magic[8] = "VSREVK1";

struct revocation_set {
	struct mutex mutex;
	uint32_t count GUARDED_BY(mutex);
	uint32_t saved; /* how many the file has */
	uint8_t sorted[REVOCATIONS_MAX][TLS_FINGERPRINT_LEN] GUARDED_BY(mutex);
};

/* --- the replicated list --- */

static void system_key(struct key *k, const char *name)
{
	key_text(k, KEY_SYSTEM, bytes_text(name));
}

static void entry_key(struct key *k, const uint8_t *fingerprint)
{
	char text[TLS_FINGERPRINT_TEXT_MAX], name[sizeof KEY_REVOCATION_PREFIX + sizeof text];

	snprintf(name, sizeof name, KEY_REVOCATION_PREFIX "%s",
		 tls_fingerprint_text(fingerprint, text));
	system_key(k, name);
}

static bool decode(struct bytes key, struct bytes value, struct revocation *out)
{
	struct reader r = reader_of(value.p, value.len);
	char text[TLS_FINGERPRINT_TEXT_MAX] = "";
	struct key prefix;

	system_key(&prefix, KEY_REVOCATION_PREFIX);
	if (key.len != prefix.len + sizeof text - 1 || memcmp(key.p, prefix.b, prefix.len) != 0 ||
	    value.len < ENTRY_HEAD_LEN || value.len >= ENTRY_HEAD_LEN + sizeof out->name ||
	    reader_u8(&r) != ENTRY_VERSION)
		return false;
	memset(out, 0, sizeof *out);
	out->when_ns = reader_le64(&r);
	out->node = reader_le32(&r);
	memcpy(out->name, (const uint8_t *)value.p + ENTRY_HEAD_LEN, value.len - ENTRY_HEAD_LEN);
	memcpy(text, (const uint8_t *)key.p + prefix.len, sizeof text - 1);
	return tls_fingerprint_parse(text, out->fingerprint);
}

enum vs_err revocation_count(struct keyspace *ks, uint32_t *count)
{
	uint8_t value[4] = {0};
	size_t len = sizeof value;
	struct key k;
	enum vs_err err;

	system_key(&k, KEY_REVOCATION_COUNT);
	err = keyspace_get(ks, &k, value, sizeof value, &len);
	if (err && err != VS_ERR_NOENT)
		return err;
	if (!err && len != sizeof value)
		return VS_ERR_CORRUPT_VALUE;
	*count = get_le32(value);
	return VS_OK;
}

enum vs_err revocation_get(struct keyspace *ks, const uint8_t *fingerprint, struct revocation *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	entry_key(&k, fingerprint);
	err = keyspace_find(ks, &k, &pair);
	if (err)
		return err;
	return decode(bytes_of(k.b, k.len), pair_value(&pair), out) ? VS_OK : VS_ERR_CORRUPT_VALUE;
}

struct walk {
	enum vs_err (*each)(void *arg, const struct revocation *r);
	void *arg;
};

static enum vs_err visit(void *arg, struct bytes key, struct bytes value)
{
	const struct walk *w = arg;
	struct revocation r;

	return decode(key, value, &r) ? w->each(w->arg, &r) : VS_ERR_CORRUPT_VALUE;
}

enum vs_err revocation_each(struct keyspace *ks,
			    enum vs_err (*each)(void *arg, const struct revocation *r), void *arg)
{
	struct walk w = {each, arg};
	struct key prefix;

	system_key(&prefix, KEY_REVOCATION_PREFIX);
	return keyspace_walk(ks, &prefix, &prefix, visit, &w);
}

void revocation_add(struct txn *t, uint32_t count, const struct revocation *r)
{
	uint8_t number[4], value[ENTRY_HEAD_LEN + sizeof r->name];
	const size_t name_len = strnlen(r->name, sizeof r->name - 1);
	struct writer w = writer_of(value, sizeof value);
	struct key k;

	vs_assert(!t->items && count < REVOCATIONS_MAX);
	system_key(&k, KEY_REVOCATION_COUNT);
	put_le32(number, count);
	if (count)
		txn_if_value(t, &k, bytes_of(number, sizeof number));
	else
		txn_if_absent(t, &k);
	put_le32(number, count + 1);
	txn_put(t, &k, bytes_of(number, sizeof number));
	writer_u8(&w, ENTRY_VERSION);
	writer_le64(&w, r->when_ns);
	writer_le32(&w, r->node);
	writer_bytes(&w, r->name, name_len);
	entry_key(&k, r->fingerprint);
	txn_put(t, &k, bytes_of(value, ENTRY_HEAD_LEN + name_len));
}

bool revocation_in_txn(struct bytes meta, struct revocation *out)
{
	struct txn_reader r;
	struct txn_item item;
	struct key k;

	system_key(&k, KEY_REVOCATION_COUNT);
	if (txn_reader_init(&r, meta) || txn_reader_next(&r, &item) || item.key.len != k.len ||
	    memcmp(item.key.p, k.b, k.len) != 0)
		return false;
	while (!txn_reader_next(&r, &item))
		if (item.kind == TXN_PUT && decode(item.key, item.value, out))
			return true;
	return false;
}

static void member_key(struct key *k, uint32_t id)
{
	char name[32];

	snprintf(name, sizeof name, REVOCATION_MEMBER_KEYS "%u", id);
	system_key(k, name);
}

enum vs_err revocation_member_key(struct keyspace *ks, uint32_t id,
				  uint8_t fingerprint[TLS_FINGERPRINT_LEN])
{
	struct key k;
	size_t len;
	enum vs_err err;

	member_key(&k, id);
	err = keyspace_get(ks, &k, fingerprint, TLS_FINGERPRINT_LEN, &len);
	return !err && len != TLS_FINGERPRINT_LEN ? VS_ERR_CORRUPT_VALUE : err;
}

enum vs_err revocation_record_member_key(struct keyspace *ks, uint32_t id,
					 const uint8_t *fingerprint)
{
	uint8_t recorded[TLS_FINGERPRINT_LEN];
	struct key k;

	if (!revocation_member_key(ks, id, recorded) &&
	    !memcmp(recorded, fingerprint, sizeof recorded))
		return VS_OK;
	member_key(&k, id);
	return keyspace_put_from_reserve(ks, &k, bytes_of(fingerprint, TLS_FINGERPRINT_LEN));
}

/* --- a member's copy --- */

struct revocation_set *revocation_set_new(void)
{
	/* Not calloc: only the pages in use are to be touched. */
	struct revocation_set *s = malloc(sizeof *s);

	if (!s)
		return NULL;
	s->count = s->saved = 0;
	mutex_init(&s->mutex);
	return s;
}

void revocation_set_free(struct revocation_set *s)
{
	if (s)
		mutex_fini(&s->mutex);
	free(s);
}

/* Whether the set has it; *at is where it is or belongs. */
static bool search(const struct revocation_set *s, const uint8_t *fingerprint, uint32_t *at)
	REQUIRES(s->mutex)
{
	uint32_t low = 0, high = s->count;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;

		if (memcmp(s->sorted[middle], fingerprint, TLS_FINGERPRINT_LEN) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*at = low;
	return low < s->count && !memcmp(s->sorted[low], fingerprint, TLS_FINGERPRINT_LEN);
}

void revocation_set_add(struct revocation_set *s, const uint8_t *fingerprint)
{
	uint32_t at;

	mutex_lock(&s->mutex);
	if (!search(s, fingerprint, &at) && s->count < REVOCATIONS_MAX) {
		memmove(s->sorted + at + 1, s->sorted + at, (s->count - at) * sizeof *s->sorted);
		memcpy(s->sorted[at], fingerprint, TLS_FINGERPRINT_LEN);
		s->count++;
	}
	mutex_unlock(&s->mutex);
}

bool revocation_set_has(struct revocation_set *s, const uint8_t *fingerprint)
{
	uint32_t at;
	bool found;

	mutex_lock(&s->mutex);
	found = search(s, fingerprint, &at);
	mutex_unlock(&s->mutex);
	return found;
}

static uint32_t set_count(struct revocation_set *s)
{
	uint32_t count;

	mutex_lock(&s->mutex);
	count = s->count;
	mutex_unlock(&s->mutex);
	return count;
}

static enum vs_err add_file_contents(struct revocation_set *s, const uint8_t *buf, size_t len)
{
	const uint32_t count = len < FILE_LEN(0) ? 0 : get_le32(buf + sizeof magic);

	if (count > REVOCATIONS_MAX || len != FILE_LEN(count) ||
	    memcmp(buf, magic, sizeof magic) != 0 ||
	    get_le32(buf + len - 4) != checksum_crc32c(buf, len - 4))
		return VS_ERR_CORRUPT_VALUE;
	for (size_t i = 0; i < count; i++)
		revocation_set_add(s, buf + FILE_HEAD_LEN + i * TLS_FINGERPRINT_LEN);
	s->saved = count;
	return VS_OK;
}

static enum vs_err load_file(struct revocation_set *s, struct env *env)
{
	const size_t cap = FILE_LEN(REVOCATIONS_MAX);
	struct env_file *f;
	size_t len = 0;
	uint8_t *buf;
	enum vs_err err = env->ops->open(env, REVOCATION_FILE, ENV_READ, &f);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	buf = malloc(cap);
	err = buf ? env->ops->pread(f, buf, cap, 0, &len) : VS_ERR_NOMEM;
	env->ops->close(f);
	if (!err)
		err = add_file_contents(s, buf, len);
	free(buf);
	return err;
}

static enum vs_err add_entry(void *set, const struct revocation *r)
{
	revocation_set_add(set, r->fingerprint);
	return VS_OK;
}

enum vs_err revocation_set_load(struct revocation_set *s, struct env *env, struct keyspace *ks)
{
	enum vs_err in_file = load_file(s, env);
	enum vs_err in_store = ks ? revocation_each(ks, add_entry, s) : VS_OK;

	return in_store ? in_store : in_file;
}

enum vs_err revocation_set_save(struct revocation_set *s, struct env *env)
{
	uint32_t count;
	uint8_t *buf;
	size_t len;
	enum vs_err err;

	if (set_count(s) == s->saved)
		return VS_OK;
	mutex_lock(&s->mutex);
	count = s->count;
	len = FILE_LEN(count);
	buf = malloc(len);
	if (buf)
		memcpy(buf + FILE_HEAD_LEN, s->sorted, count * sizeof *s->sorted);
	mutex_unlock(&s->mutex);
	if (!buf)
		return VS_ERR_NOMEM;
	memcpy(buf, magic, sizeof magic);
	put_le32(buf + sizeof magic, count);
	put_le32(buf + len - 4, checksum_crc32c(buf, len - 4));
	err = env_replace_file(env, REVOCATION_FILE, &(struct iovec){buf, len}, 1);
	if (!err)
		s->saved = count;
	free(buf);
	return err;
}

enum vs_err revocation_ensure(struct keyspace *ks, const struct revocation *wanted)
{
	struct revocation r;
	struct txn t;
	uint32_t count;
	enum vs_err err = revocation_get(ks, wanted->fingerprint, &r);

	if (err != VS_ERR_NOENT)
		return err;
	err = revocation_count(ks, &count);
	if (err || count >= REVOCATIONS_MAX)
		return err;
	r = *wanted;
	r.when_ns = keyspace_now_ns(ks);
	txn_init(&t);
	revocation_add(&t, count, &r);
	t.use_reserve = true;
	err = keyspace_propose(ks, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

enum vs_err revocation_restore(struct keyspace *ks, struct env *env)
{
	struct revocation_set *s = revocation_set_new();
	enum vs_err err = s ? load_file(s, env) : VS_ERR_NOMEM;

	for (uint32_t n = 0; !err && n < set_count(s); n++) {
		struct revocation r = {0};

		mutex_lock(&s->mutex);
		memcpy(r.fingerprint, s->sorted[n], sizeof r.fingerprint);
		mutex_unlock(&s->mutex);
		err = revocation_ensure(ks, &r);
	}
	revocation_set_free(s);
	return err;
}

struct eviction {
	struct revocation_set *set;
	struct keyspace *ks;
};

static enum vs_err evict_if_revoked(void *arg, const struct session *s)
{
	const struct eviction *e = arg;
	enum vs_err err = revocation_set_has(e->set, s->peer.certificate)
				  ? session_evict(e->ks, s->id, SESSION_CLOSED)
				  : VS_OK;

	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err revocation_set_evict(struct revocation_set *s, struct keyspace *ks)
{
	struct eviction e = {s, ks};
	const enum vs_err err = set_count(s) ? session_each(ks, evict_if_revoked, &e) : VS_OK;

	return err || !set_count(s) ? err : session_each_absent(ks, evict_if_revoked, &e);
}
