#include "consensus/service/key_holder.h"

#include <stdio.h>

#define KEYS "holder/"
#define MARKS "holder-revoked/"
#define ESCAPED "holder-escaped/"
#define MARK_VERSION 1u
#define MARK_LEN 9u
#define RIGHTS_VERSION 1u
#define RIGHTS_LEN 10u

static void make_key(struct key *k, const char *prefix, struct key_holder h, const char *suffix)
{
	char name[sizeof MARKS "provisioner-/" + TLS_NAME_MAX + TLS_FINGERPRINT_TEXT_MAX];

	if (h.node)
		snprintf(name, sizeof name, "%snode-%u%s", prefix, h.node, suffix);
	else
		snprintf(name, sizeof name, "%s%s-%.*s%s", prefix, h.role ? h.role : "client",
			 (int)TLS_NAME_MAX, h.client, suffix);
	key_text(k, KEY_SYSTEM, bytes_text(name));
}

/* False: the holder has no name or no certificate. */
static bool make_entry_key(struct key *k, struct key_holder h, const uint8_t *fingerprint)
{
	static const uint8_t no_tls[TLS_FINGERPRINT_LEN];
	char suffix[1 + TLS_FINGERPRINT_TEXT_MAX] = "/";

	if ((!h.node && !*h.client) || !memcmp(fingerprint, no_tls, sizeof no_tls))
		return false;
	tls_fingerprint_text(fingerprint, suffix + 1);
	make_key(k, KEYS, h, suffix);
	return true;
}

enum vs_err key_holder_add(struct keyspace *ks, struct key_holder h, const uint8_t *fingerprint)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	if (!make_entry_key(&k, h, fingerprint))
		return VS_OK;
	err = keyspace_find(ks, &k, &pair);
	return err == VS_ERR_NOENT ? keyspace_put_from_reserve(ks, &k, bytes_of(NULL, 0)) : err;
}

struct walk {
	struct key prefix;
	key_holder_fn each;
	void *arg;
};

static enum vs_err visit(void *arg, struct bytes key, struct bytes value)
{
	const struct walk *w = arg;
	char text[TLS_FINGERPRINT_TEXT_MAX] = "";
	uint8_t fingerprint[TLS_FINGERPRINT_LEN];

	(void)value;
	/* Another name may begin with this one and a slash. */
	if (key.len != w->prefix.len + sizeof text - 1)
		return VS_OK;
	memcpy(text, (const uint8_t *)key.p + w->prefix.len, sizeof text - 1);
	return tls_fingerprint_parse(text, fingerprint) ? w->each(w->arg, fingerprint)
							: VS_ERR_CORRUPT_VALUE;
}

enum vs_err key_holder_each(struct keyspace *ks, struct key_holder h, key_holder_fn each, void *arg)
{
	struct walk w = {.each = each, .arg = arg};

	make_key(&w.prefix, KEYS, h, "/");
	return keyspace_walk(ks, &w.prefix, &w.prefix, visit, &w);
}

struct comparison {
	struct keyspace *ks;
	const struct channel_peer *peer;
	struct walk walk;
	uint8_t narrower[TLS_FINGERPRINT_LEN];
};

static enum vs_err stop_unless_revoked(void *arg, const uint8_t *fingerprint)
{
	struct comparison *c = arg;
	char name[sizeof KEY_REVOCATION_PREFIX + TLS_FINGERPRINT_TEXT_MAX] = KEY_REVOCATION_PREFIX;
	struct key k;
	enum vs_err err;

	tls_fingerprint_text(fingerprint, name + strlen(KEY_REVOCATION_PREFIX));
	key_text(&k, KEY_SYSTEM, bytes_text(name));
	memcpy(c->narrower, fingerprint, sizeof c->narrower);
	err = keyspace_get(c->ks, &k, (uint8_t[1]){0}, 0, &(size_t){0});
	return err == VS_ERR_NOENT ? VS_ERR_NOTSUP : err;
}

static enum vs_err visit_if_narrower(void *arg, struct bytes key, struct bytes value)
{
	struct comparison *c = arg;
	const uint8_t *v = value.p;

	if (value.len != RIGHTS_LEN || v[0] != RIGHTS_VERSION)
		return VS_OK;
	return (v[1] && !c->peer->read_only) || (get_le64(v + 2) && !c->peer->volume)
		       ? visit(&c->walk, key, value)
		       : VS_OK;
}

enum vs_err key_holder_keep_rights(struct keyspace *ks, const struct channel_peer *peer,
				   uint8_t narrower[TLS_FINGERPRINT_LEN])
{
	const struct key_holder h = {.client = peer->name};
	struct comparison c = {.ks = ks,
			       .peer = peer,
			       .walk = {.each = stop_unless_revoked, .arg = &c}};
	uint8_t rights[RIGHTS_LEN] = {RIGHTS_VERSION, peer->read_only};
	struct key_pair known;
	struct key k;
	enum vs_err err;

	if (!make_entry_key(&k, h, peer->certificate))
		return VS_OK;
	put_le64(rights + 2, peer->volume);
	err = keyspace_find(ks, &k, &known);
	if (!err && known.len == sizeof rights && !memcmp(known.value, rights, sizeof rights))
		return VS_OK;
	make_key(&c.walk.prefix, KEYS, h, "/");
	/* A key that was admitted without a record of its rights keeps what it has. */
	if (err == VS_ERR_NOENT || (!err && known.len))
		err = keyspace_walk(ks, &c.walk.prefix, &c.walk.prefix, visit_if_narrower, &c);
	memcpy(narrower, c.narrower, sizeof c.narrower);
	return err ? err : keyspace_put_from_reserve(ks, &k, bytes_of(rights, sizeof rights));
}

enum vs_err key_holder_mark_revoked(struct keyspace *ks, struct key_holder h)
{
	uint8_t value[MARK_LEN] = {MARK_VERSION};
	struct key k;

	make_key(&k, MARKS, h, "");
	put_le64(value + 1, keyspace_agreed_ns(ks) / 1000000000);
	return keyspace_put_from_reserve(ks, &k, bytes_of(value, sizeof value));
}

int64_t key_holder_revoked_at(struct keyspace *ks, struct key_holder h)
{
	struct key_pair pair;
	uint64_t time_s;
	struct key k;

	make_key(&k, MARKS, h, "");
	if (keyspace_find(ks, &k, &pair) || pair.len != MARK_LEN || pair.value[0] != MARK_VERSION)
		return 0;
	time_s = get_le64(pair.value + 1);
	return time_s > keyspace_agreed_ns(ks) / 1000000000 ? 0 : (int64_t)time_s;
}

static bool says_escaped(struct bytes value)
{
	return value.len == 2 && !memcmp(value.p, (const uint8_t[]){MARK_VERSION, 1}, 2);
}

enum vs_err key_holder_note_use(struct keyspace *ks, struct key_holder h,
				const uint8_t *fingerprint, int64_t issued_by)
{
	const int64_t revoked_s = key_holder_revoked_at(ks, h);
	const uint8_t value[] = {MARK_VERSION, issued_by <= revoked_s};
	char name[sizeof ESCAPED + TLS_FINGERPRINT_TEXT_MAX] = ESCAPED;
	struct key_pair pair;
	struct key k;
	enum vs_err err = key_holder_add(ks, h, fingerprint);

	if (err || !revoked_s || !issued_by)
		return err;
	tls_fingerprint_text(fingerprint, name + strlen(ESCAPED));
	key_text(&k, KEY_SYSTEM, bytes_text(name));
	err = keyspace_find(ks, &k, &pair);
	if (err && err != VS_ERR_NOENT)
		return err;
	if ((!err && says_escaped(bytes_of(pair.value, pair.len))) == value[1])
		return VS_OK;
	return keyspace_put_from_reserve(ks, &k, bytes_of(value, sizeof value));
}

static enum vs_err visit_escaped(void *arg, struct bytes key, struct bytes value)
{
	return says_escaped(value) ? visit(arg, key, value) : VS_OK;
}

enum vs_err key_holder_each_escaped(struct keyspace *ks, key_holder_fn each, void *arg)
{
	struct walk w = {.each = each, .arg = arg};

	key_text(&w.prefix, KEY_SYSTEM, bytes_text(ESCAPED));
	return keyspace_walk(ks, &w.prefix, &w.prefix, visit_escaped, &w);
}
