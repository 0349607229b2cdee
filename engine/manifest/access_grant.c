#include "engine/manifest/access_grant.h"

#include "engine/base/checksum.h"
#include "engine/object/object.h"

#include <sys/stat.h>

struct walk {
	struct keyspace *ks;
	access_grant_fn *each;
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

enum vs_err access_grant_walk_keys(struct keyspace *ks, access_grant_fn *each, void *arg)
{
	struct key revocations, s3;
	uint64_t digest = 0;
	enum vs_err err;

	key_text(&revocations, KEY_SYSTEM, bytes_text(KEY_REVOCATION_COUNT));
	key_text(&s3, KEY_SYSTEM, bytes_text(KEY_S3_KEY_PREFIX));
	err = access_grant_digest(ks, key_bytes(&revocations), &digest);
	if (!err)
		err = each(arg, key_bytes(&revocations), digest);
	return err ? err : keyspace_walk(ks, &s3, &s3, visit, &(struct walk){ks, each, arg});
}

static enum vs_err visit_xattr(void *walk, struct bytes key, struct bytes value)
{
	return key_makes_public(key) ? visit(walk, key, value) : VS_OK;
}

static enum vs_err stop_if_public(void *unused, struct bytes key, struct bytes value)
{
	(void)unused;
	(void)value;
	return key_makes_public(key) ? VS_ERR_EXIST : VS_OK;
}

static enum vs_err visit_entry(void *walk, struct bytes key, struct bytes value)
{
	const struct walk *w = walk;
	struct object_entry e;
	enum vs_err err;

	if (object_entry_decode(value, &e) || e.type != S_IFDIR >> 12)
		return VS_OK; /* it names no bucket */
	err = keyspace_walk_id(w->ks, KEY_XATTR, e.object, stop_if_public, NULL);
	return err == VS_ERR_EXIST ? visit(walk, key, value) : err;
}

enum vs_err access_grant_walk_public(struct keyspace *ks, access_grant_fn *each, void *arg)
{
	struct walk w = {ks, each, arg};
	const enum vs_err err = keyspace_walk_kind(ks, KEY_XATTR, visit_xattr, &w);

	return err ? err : keyspace_walk_id(ks, KEY_ENTRY, OBJECT_ROOT, visit_entry, &w);
}

enum vs_err access_grant_digest(struct keyspace *ks, struct bytes key, uint64_t *out)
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
