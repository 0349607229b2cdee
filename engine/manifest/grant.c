#include "engine/manifest/grant.h"

#include "engine/base/checksum.h"

struct walk {
	grant_fn *each;
	void *arg;
};

static uint64_t digest_of(struct bytes key, struct bytes value)
{
	return checksum_xxh3(key.p, key.len) ^ checksum_xxh3(value.p, value.len);
}

static enum vs_err visit(void *arg, struct bytes key, struct bytes value)
{
	const struct walk *w = arg;

	return w->each(w->arg, key, digest_of(key, value));
}

enum vs_err grant_walk_keys(struct keyspace *ks, grant_fn *each, void *arg)
{
	struct key revocations, s3;
	uint64_t digest = 0;
	enum vs_err err;

	key_text(&revocations, KEY_SYSTEM, bytes_text(KEY_REVOCATION_COUNT));
	key_text(&s3, KEY_SYSTEM, bytes_text(KEY_S3_KEY_PREFIX));
	err = grant_digest(ks, key_bytes(&revocations), &digest);
	if (!err)
		err = each(arg, key_bytes(&revocations), digest);
	return err ? err : keyspace_walk(ks, &s3, &s3, visit, &(struct walk){each, arg});
}

static enum vs_err visit_xattr(void *walk, struct bytes key, struct bytes value)
{
	return key_makes_public(key) ? visit(walk, key, value) : VS_OK;
}

enum vs_err grant_walk_public(struct keyspace *ks, grant_fn *each, void *arg)
{
	return keyspace_walk_kind(ks, KEY_XATTR, visit_xattr, &(struct walk){each, arg});
}

enum vs_err grant_digest(struct keyspace *ks, struct bytes key, uint64_t *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	if (!key.len || key.len > TREE_KEY_MAX)
		return VS_ERR_CORRUPT_VALUE;
	key_set(&k, key);
	err = keyspace_find(ks, &k, &pair);
	if (err && err != VS_ERR_NOENT)
		return err;
	*out = digest_of(key, err ? bytes_text("") : pair_value(&pair));
	return VS_OK;
}
