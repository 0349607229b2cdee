/* The store as a keyspace. */
#include "engine/store/manage/store_keyspace.h"
#include "engine/store/store_int.h"
#include "engine/store/store_volume.h"

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	return store_get(self, k, buf, cap, len);
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	return store_scan(self, NULL, prefix, first, each, arg);
}

static enum vs_err chunk_read(void *self, uint64_t index, uint32_t data_off, uint32_t off,
			      void *buf, uint32_t len)
{
	return store_chunk_read(self, index, data_off, off, buf, len);
}

static enum vs_err chunk_len(void *self, uint64_t index, uint32_t data_off, uint32_t *len)
{
	return store_chunk_len(self, index, data_off, len);
}

static enum vs_err propose(void *self, const struct txn *t, struct txn_result *out)
{
	return store_propose(self, t, out);
}

static enum vs_err sync_index(void *self, uint64_t index)
{
	return store_sync(self, index);
}

static enum vs_err new_ids(void *self, uint32_t count, uint64_t *first)
{
	return store_new_volume_ids(self, 0, count, first);
}

static enum vs_err new_volume_ids(void *self, uint64_t volume, uint32_t count, uint64_t *first)
{
	return store_new_volume_ids(self, volume, count, first);
}

static bool may_have_volumes(void *self)
{
	const struct store *s = self;

	return s->had_volumes;
}

static uint32_t changes_max(void *self)
{
	return store_changes_max(self);
}

static uint64_t now_ns(void *self)
{
	return store_now_ns(self);
}

static struct expiry *expiry(void *self)
{
	const struct store *s = self;

	return s->expiry;
}

const struct keyspace_ops store_keyspace_ops = {
	.get = get,
	.scan = scan,
	.chunk_read = chunk_read,
	.chunk_len = chunk_len,
	.propose = propose,
	.sync = sync_index,
	.new_ids = new_ids,
	.new_volume_ids = new_volume_ids,
	.may_have_volumes = may_have_volumes,
	.changes_max = changes_max,
	.now_ns = now_ns,
	.expiry = expiry,
};

struct keyspace *store_keyspace(struct store *s)
{
	return &s->keyspace;
}
