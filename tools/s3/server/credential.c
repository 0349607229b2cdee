#include "tools/s3/server/credential.h"

#include <openssl/rand.h>
#include <stdio.h>

#define GENERATED_PREFIX "VS"
#define BY_ID KEY_S3_KEY_PREFIX
#define BY_NAME "s3/name/"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define ALPHANUMERIC UPPER "abcdefghijklmnopqrstuvwxyz0123456789"

bool credential_is_name(const char *name, size_t max)
{
	size_t len = strspn(name, ALPHANUMERIC "._-");

	return len && len <= max && !name[len] && *name != '.';
}

bool credential_allows(const struct credential *c, const char *bucket, uint64_t id)
{
	return (!c->volume || id == c->volume) && credential_allows_name(c, bucket);
}

bool credential_allows_name(const struct credential *c, const char *bucket)
{
	for (const char *p = c->buckets; *p; p += *p == ' ') {
		size_t len = strcspn(p, " ");

		if (len == strlen(bucket) && !memcmp(p, bucket, len))
			return true;
		p += len;
	}
	return !*c->buckets;
}

bool credential_allows_key(const struct credential *c, const char *key)
{
	for (const char *p = c->prefixes; *p; p += *p == '\n') {
		const size_t len = strcspn(p, "\n");

		if (len && !strncmp(p, key, len))
			return true;
		p += len;
	}
	return !*c->prefixes;
}

bool credential_is_id(const char *id)
{
	const size_t len = strspn(id, ALPHANUMERIC "._-@+");

	return len >= CREDENTIAL_ID_MIN && len <= CREDENTIAL_TEXT_MAX && !id[len];
}

bool credential_is_secret(const char *secret)
{
	size_t len = 0;

	while ((unsigned char)secret[len] >= ' ')
		len++;
	return len >= CREDENTIAL_SECRET_MIN && len <= CREDENTIAL_TEXT_MAX && !secret[len];
}

static bool needs_version_3(const struct credential *c)
{
	return *c->prefixes || c->groups.count || c->volume;
}

/* The lowest that can hold it. */
static uint8_t version_of(const struct credential *c)
{
	if (needs_version_3(c))
		return c->volume ? 4 : 3;
	return c->umask != CREDENTIAL_UMASK || strlen(c->id) != CREDENTIAL_ID_LEN ||
			       strlen(c->secret) != CREDENTIAL_SECRET_LEN
		       ? 2
		       : 1;
}

static void system_key(struct key *k, const char *prefix, const char *name)
{
	char text[sizeof BY_NAME + CREDENTIAL_TEXT_MAX];

	snprintf(text, sizeof text, "%s%s", prefix, name);
	key_text(k, KEY_SYSTEM, bytes_text(text));
}

/* Each character of the alphabet is equally likely. */
static bool random_text(char *out, size_t len, const char *alphabet)
{
	for (size_t n = 0; n < len;) {
		uint8_t byte;

		if (RAND_bytes(&byte, 1) != 1)
			return false;
		if (byte % 64u < strlen(alphabet))
			out[n++] = alphabet[byte % 64u];
	}
	out[len] = 0;
	return true;
}

enum vs_err credential_generate(struct credential *c)
{
	memcpy(c->id, GENERATED_PREFIX, 2);
	return random_text(c->id + 2, CREDENTIAL_ID_LEN - 2, UPPER "234567") &&
			       random_text(c->secret, CREDENTIAL_SECRET_LEN, ALPHANUMERIC)
		       ? VS_OK
		       : VS_ERR_INTERNAL;
}

/* The result is empty if the key does not fit one value. */
static struct bytes encode(const struct credential *c, uint8_t buf[TREE_VALUE_MAX])
{
	struct writer w = writer_of(buf, TREE_VALUE_MAX);

	writer_u8(&w, version_of(c));
	writer_u8(&w, c->read_only);
	writer_le32(&w, c->uid);
	writer_le32(&w, c->gid);
	writer_le64(&w, c->created_s);
	if (version_of(c) >= 2) {
		writer_u8(&w, (uint8_t)c->umask);
		writer_u8(&w, (uint8_t)strlen(c->secret));
	}
	if (version_of(c) >= 3) {
		groups_write(&c->groups, &w);
		writer_bytes(&w, c->prefixes, strlen(c->prefixes) + 1);
	}
	if (version_of(c) >= 4)
		writer_le64(&w, c->volume);
	writer_bytes(&w, c->secret, strlen(c->secret));
	writer_bytes(&w, c->name, strlen(c->name) + 1);
	writer_bytes(&w, c->buckets, strlen(c->buckets));
	return bytes_of(buf, w.bad ? 0 : w.len);
}

static bool read_text(struct reader *r, size_t len, char *out, size_t cap)
{
	const uint8_t *p = len < cap ? reader_take(r, len) : NULL;

	if (!p || memchr(p, 0, len))
		return false;
	memcpy(out, p, len);
	out[len] = 0;
	return true;
}

/* A text and its NUL. */
static bool read_string(struct reader *r, char *out, size_t cap)
{
	return read_text(r, strnlen((const char *)r->p + r->off, r->len - r->off), out, cap) &&
	       reader_take(r, 1);
}

static enum vs_err VS_MUST_USE decode(struct bytes value, struct credential *c)
{
	struct reader r = reader_of(value.p, value.len);
	const uint8_t version = reader_u8(&r);
	size_t secret_len;

	if (version < 1 || version > 4)
		return VS_ERR_NEWER_FORMAT;
	c->read_only = reader_u8(&r);
	c->uid = reader_le32(&r);
	c->gid = reader_le32(&r);
	c->created_s = reader_le64(&r);
	c->umask = version >= 2 ? reader_u8(&r) : CREDENTIAL_UMASK;
	secret_len = version >= 2 ? reader_u8(&r) : CREDENTIAL_SECRET_LEN;
	c->groups.count = 0;
	*c->prefixes = 0;
	if (version >= 3)
		groups_read(&r, &c->groups);
	if (version >= 3 && !read_string(&r, c->prefixes, sizeof c->prefixes))
		return VS_ERR_CORRUPT_VALUE;
	c->volume = version >= 4 ? reader_le64(&r) : 0;
	if (!read_text(&r, secret_len, c->secret, sizeof c->secret) ||
	    !read_string(&r, c->name, sizeof c->name) ||
	    !read_text(&r, r.len - r.off, c->buckets, sizeof c->buckets))
		return VS_ERR_CORRUPT_VALUE;
	return VS_OK;
}

static enum vs_err VS_MUST_USE propose(struct keyspace *ks, struct txn *t)
{
	struct txn_result result;
	enum vs_err err = keyspace_propose(ks, t, &result);

	txn_fini(t);
	return err;
}

static enum vs_err VS_MUST_USE id_of(const struct key_pair *by_name,
				     char id[CREDENTIAL_TEXT_MAX + 1])
{
	if (by_name->len > CREDENTIAL_TEXT_MAX)
		return VS_ERR_CORRUPT_VALUE;
	memcpy(id, by_name->value, by_name->len);
	id[by_name->len] = 0;
	return VS_OK;
}

/* `old` is the pair that c's name has, or NULL. */
static enum vs_err VS_MUST_USE store(struct keyspace *ks, struct credential *c,
				     const struct key_pair *old)
{
	char old_id[CREDENTIAL_TEXT_MAX + 1] = "";
	uint8_t buf[TREE_VALUE_MAX];
	struct key by_id, by_name, by_old_id;
	struct bytes value;
	struct txn t;
	enum vs_err err = old ? id_of(old, old_id) : VS_OK;

	if (err)
		return err;
	if (!credential_is_name(c->name, CREDENTIAL_NAME_MAX) || !credential_is_id(c->id) ||
	    !credential_is_secret(c->secret) || c->umask > CREDENTIAL_UMASK_MAX)
		return VS_ERR_INVAL;
	c->created_s = keyspace_date_ns(ks) / 1000000000;
	value = encode(c, buf);
	if (!value.len)
		return VS_ERR_TOOBIG;
	system_key(&by_id, BY_ID, c->id);
	system_key(&by_name, BY_NAME, c->name);
	txn_init(&t);
	t.use_reserve = old; /* a leaked secret must be replaceable on a full store */
	if (old)
		txn_if_value(&t, &by_name, pair_value(old));
	else
		txn_if_absent(&t, &by_name);
	if (strcmp(old_id, c->id) != 0)
		txn_if_absent(&t, &by_id);
	if (old && strcmp(old_id, c->id) != 0) {
		system_key(&by_old_id, BY_ID, old_id);
		txn_del(&t, &by_old_id);
	}
	txn_put(&t, &by_name, bytes_text(c->id));
	txn_put(&t, &by_id, value);
	err = propose(ks, &t);
	return err == VS_ERR_COND ? VS_ERR_EXIST : err;
}

enum vs_err credential_create(struct keyspace *ks, struct credential *c)
{
	return store(ks, c, NULL);
}

enum vs_err credential_replace(struct keyspace *ks, struct credential *c)
{
	struct key_pair old;
	struct key by_name;
	enum vs_err err;

	if (!credential_is_name(c->name, CREDENTIAL_NAME_MAX))
		return VS_ERR_INVAL;
	system_key(&by_name, BY_NAME, c->name);
	err = keyspace_find(ks, &by_name, &old);
	return err ? err : store(ks, c, &old);
}

bool credential_is_same(const struct credential *a, const struct credential *b)
{
	uint8_t a_buf[TREE_VALUE_MAX], b_buf[TREE_VALUE_MAX];
	struct credential undated = *a;

	undated.created_s = b->created_s;
	return !strcmp(a->id, b->id) && !bytes_cmp(encode(&undated, a_buf), encode(b, b_buf));
}

enum vs_err credential_move(struct keyspace *ks, const struct credential *c, uint64_t volume)
{
	uint8_t buf[TREE_VALUE_MAX];
	struct credential moved = *c;
	struct key by_id;
	struct txn t;

	moved.volume = volume;
	system_key(&by_id, BY_ID, c->id);
	txn_init(&t);
	t.use_reserve = true;
	txn_if_value(&t, &by_id, encode(c, buf));
	txn_put(&t, &by_id, encode(&moved, buf));
	return propose(ks, &t);
}

bool credential_find_same(struct keyspace *ks, struct credential *c, bool is_generated)
{
	struct credential old = {.uid = 0}, wanted = *c;
	char id[CREDENTIAL_TEXT_MAX + 1];
	struct key_pair pair;
	struct key by_name;

	system_key(&by_name, BY_NAME, c->name);
	if (keyspace_find(ks, &by_name, &pair) || id_of(&pair, id) || credential_find(ks, id, &old))
		return false;
	if (is_generated && strlen(id) == CREDENTIAL_ID_LEN && !strncmp(id, GENERATED_PREFIX, 2)) {
		memcpy(wanted.id, old.id, sizeof wanted.id);
		memcpy(wanted.secret, old.secret, sizeof wanted.secret);
	}
	if (!credential_is_same(&wanted, &old))
		return false;
	*c = old;
	return true;
}

enum vs_err credential_delete(struct keyspace *ks, const char *name)
{
	char id[CREDENTIAL_TEXT_MAX + 1];
	struct key by_id, by_name;
	struct key_pair pair;
	struct txn t;
	enum vs_err err;

	if (!credential_is_name(name, CREDENTIAL_NAME_MAX))
		return VS_ERR_NOENT;
	system_key(&by_name, BY_NAME, name);
	err = keyspace_find(ks, &by_name, &pair);
	if (!err)
		err = id_of(&pair, id);
	if (err)
		return err;
	system_key(&by_id, BY_ID, id);
	txn_init(&t);
	t.use_reserve = true;
	txn_if_value(&t, &by_name, pair_value(&pair));
	txn_del(&t, &by_name);
	txn_del(&t, &by_id);
	err = propose(ks, &t);
	return err == VS_ERR_COND ? VS_ERR_NOENT : err;
}

enum vs_err credential_find(struct keyspace *ks, const char *id, struct credential *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	if (!credential_is_id(id))
		return VS_ERR_NOENT;
	system_key(&k, BY_ID, id);
	memcpy(out->id, id, strlen(id) + 1);
	err = keyspace_find(ks, &k, &pair);
	return err ? err : decode(pair_value(&pair), out);
}

enum vs_err credential_next(struct keyspace *ks, const char *after, struct credential *out)
{
	char id[CREDENTIAL_TEXT_MAX + 1];
	struct key prefix, from;
	struct key_pair pair;
	enum vs_err err;

	system_key(&prefix, BY_NAME, "");
	system_key(&pair.key, BY_NAME, after);
	do {
		from = pair.key;
		key_advance(&from);
		err = keyspace_first(ks, &prefix, &from, &pair);
		if (!err)
			err = id_of(&pair, id);
		if (!err)
			err = credential_find(ks, id, out);
	} while (err == VS_ERR_NOENT); /* it was deleted just now */
	return err;
}
