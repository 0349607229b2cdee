#include "tools/control/withdrawals.h"

#include "consensus/cluster/revocation.h"
#include "engine/base/array.h"
#include "engine/base/checksum.h"
#include "engine/manifest/access_grant.h"
#include "engine/object/object.h"
#include "engine/store/volume_record.h"
#include "fs/api/files.h"
#include "tools/s3/server/credential.h"

#include <stdlib.h>
#include <sys/stat.h>

static bool is_setting(struct bytes key)
{
	return key_makes_public(key) || key_is_xattr(key, VFS_XATTR_ACCESS_BLOCK);
}

/* --- noticing them --- */

struct granted {
	uint64_t digest;
	uint64_t bucket; /* 0: it concerns a key */
	bool is_block;
};

struct collection {
	struct keyspace *ks;
	struct grants *grants;
};

void grants_fini(struct grants *g)
{
	free(g->item);
	*g = (struct grants){.item = NULL};
}

static enum vs_err add_grant(void *collection, struct bytes key, uint64_t digest)
{
	struct grants *g = ((struct collection *)collection)->grants;

	if (!array_reserve(g->item, g->cap, g->count + 1))
		return VS_ERR_NOMEM;
	g->item[g->count++] = (struct granted){digest, is_setting(key) ? key_id(key) : 0,
					       key_is_xattr(key, VFS_XATTR_ACCESS_BLOCK)};
	g->digest += digest;
	return VS_OK;
}

static enum vs_err add_setting(void *collection, struct bytes key, struct bytes value)
{
	return is_setting(key) ? add_grant(collection, key,
					   checksum_xxh3(key.p, key.len) ^
						   checksum_xxh3(value.p, value.len))
			       : VS_OK;
}

static enum vs_err add_bucket(void *collection, struct bytes key, struct bytes value)
{
	struct collection *c = collection;
	struct object_entry e;

	(void)key;
	return object_entry_decode(value, &e) || e.type != S_IFDIR >> 12
		       ? VS_OK
		       : keyspace_walk_id(c->ks, KEY_XATTR, e.object, add_setting, c);
}

static int by_digest(const void *a, const void *b)
{
	const uint64_t x = ((const struct granted *)a)->digest,
		       y = ((const struct granted *)b)->digest;

	return (x > y) - (x < y);
}

enum vs_err grants_collect(struct keyspace *ks, struct grants *g)
{
	struct collection c = {ks, g};
	enum vs_err err;

	g->count = g->digest = 0;
	err = access_grant_walk_keys(ks, add_grant, &c);
	if (!err)
		err = keyspace_walk_id(ks, KEY_ENTRY, OBJECT_ROOT, add_bucket, &c);
	g->digest = err ? 0 : g->digest | 1;
	if (!err) /* the count of revocations is always there */
		qsort(g->item, g->count, sizeof *g->item, by_digest);
	return err;
}

static bool has(const struct grants *g, const struct granted *item)
{
	return bsearch(item, g->item, g->count, sizeof *item, by_digest);
}

static bool is_deleted(struct keyspace *ks, uint64_t bucket)
{
	struct object_raw raw;
	struct object o;
	struct volume v;
	const enum vs_err err = object_get(ks, bucket, &raw, &o);

	return err ? err == VS_ERR_NOENT
		   : !o.nlink || (!volume_get(ks, bucket, &v) && v.state == VOLUME_DELETING);
}

bool grants_are_withdrawn(const struct grants *before, const struct grants *now,
			  struct keyspace *ks)
{
	for (const struct granted *g = before->item; g < before->item + before->count; g++)
		if (!g->is_block && !has(now, g) && !(g->bucket && is_deleted(ks, g->bucket)))
			return true;
	for (const struct granted *g = now->item; g < now->item + now->count; g++)
		if (g->is_block && !has(before, g))
			return true;
	return false;
}

/* --- applying them --- */

bool withdrawals_need(struct bytes key)
{
	return bytes_starts(key, bytes_text("S" KEY_S3_KEY_PREFIX)) ||
	       bytes_starts(key, bytes_text("S" KEY_REVOCATION_PREFIX)) || is_setting(key);
}

struct states {
	struct keyspace *restored, *later;
	struct withdrawals *count;
};

static enum vs_err propose(struct keyspace *ks, struct txn *t, enum vs_err err)
{
	t->use_reserve = true;
	if (!err)
		err = keyspace_propose(ks, t, &(struct txn_result){0});
	txn_fini(t);
	return err;
}

/* A key that was made again with other rights counts as deleted. */
static enum vs_err delete_keys(const struct states *s)
{
	struct credential key = {.name = ""}, later = {.volume = 0};
	enum vs_err err;

	while (!(err = credential_next(s->restored, key.name, &key))) {
		err = credential_find(s->later, key.id, &later);
		/* The volume may have been deleted and restored since. */
		later.volume = later.volume ? key.volume : 0;
		if (!err && credential_is_same(&key, &later))
			continue;
		if (!err || err == VS_ERR_NOENT)
			err = credential_delete(s->restored, key.name);
		if (err)
			return err;
		s->count->s3_keys++;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err revoke(void *states, const struct revocation *r)
{
	const struct states *s = states;
	struct revocation known;
	uint32_t count = 0;
	struct txn t;
	enum vs_err err = revocation_get(s->restored, r->fingerprint, &known);

	if (err != VS_ERR_NOENT)
		return err;
	err = revocation_count(s->restored, &count);
	txn_init(&t);
	revocation_add(&t, count, r);
	s->count->certificates++;
	return propose(s->restored, &t, err);
}

static enum vs_err compare(struct keyspace *ks, struct bytes key, struct bytes value, bool *is_same)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	key_set(&k, key);
	err = keyspace_find(ks, &k, &pair);
	*is_same = !err && !bytes_cmp(value, pair_value(&pair));
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err end_public_access(void *states, struct bytes key, struct bytes value)
{
	const struct states *s = states;
	bool is_same = true;
	struct txn t;
	const enum vs_err err =
		key_makes_public(key) ? compare(s->later, key, value, &is_same) : VS_OK;

	if (err || is_same)
		return err;
	txn_init(&t);
	s->count->bucket_settings++;
	return propose(s->restored, &t,
		       object_txn_xattr(s->restored, &t, key_id(key), key_name(key),
					bytes_of(NULL, 0)));
}

static enum vs_err block_public_access(void *states, struct bytes key, struct bytes value)
{
	const struct states *s = states;
	uint8_t setting[TREE_VALUE_MAX];
	struct object_raw raw;
	struct object dir;
	bool is_same = true;
	struct txn t;
	size_t len;
	enum vs_err err =
		key_makes_public(key) ? VS_OK : compare(s->restored, key, value, &is_same);

	if (err || is_same)
		return err;
	err = object_get(s->restored, key_id(key), &raw, &dir);
	if (err || !object_value_inline(value, setting, sizeof setting, &len))
		return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_CORRUPT_VALUE;
	txn_init(&t);
	dir.flags |= OBJECT_HAS_XATTR;
	dir.change++;
	object_txn_put(&t, key_id(key), &dir, &raw);
	s->count->bucket_settings++;
	return propose(s->restored, &t,
		       object_txn_xattr(s->restored, &t, key_id(key), key_name(key),
					bytes_of(setting, len)));
}

enum vs_err withdrawals_apply(struct keyspace *restored, struct keyspace *later,
			      struct withdrawals *out)
{
	struct states s = {restored, later, out};
	enum vs_err err = delete_keys(&s);

	if (!err)
		err = revocation_each(later, revoke, &s);
	if (!err)
		err = keyspace_walk_kind(restored, KEY_XATTR, end_public_access, &s);
	return err ? err : keyspace_walk_kind(later, KEY_XATTR, block_public_access, &s);
}
