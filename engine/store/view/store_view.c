/* A pin or a named snapshot as a read-only keyspace. */
#include "engine/store/store.h"

static enum vs_err view_get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	struct store_view *v = self;
	struct key_pair pair;
	enum vs_err err = keyspace_find(&v->keyspace, k, &pair);

	if (err)
		return err;
	*len = pair.len;
	memcpy(buf, pair.value, pair.len < cap ? pair.len : cap);
	return VS_OK;
}

static enum vs_err view_scan(void *self, const struct key *prefix, const struct key *first,
			     keyspace_scan_fn each, void *arg)
{
	const struct store_view *v = self;

	return store_scan(v->store, v->pin, prefix, first, each, arg);
}

static enum vs_err view_chunk_read(void *self, uint64_t index, uint32_t data_off, uint32_t off,
				   void *buf, uint32_t len)
{
	const struct store_view *v = self;

	return store_chunk_read(v->store, index, data_off, off, buf, len);
}

static enum vs_err view_chunk_len(void *self, uint64_t index, uint32_t data_off, uint32_t *len)
{
	const struct store_view *v = self;

	return store_chunk_len(v->store, index, data_off, len);
}

struct keyspace *store_view(struct store_view *view, struct store *s, const struct store_pin *pin)
{
	static const struct keyspace_ops ops = {
		.get = view_get,
		.scan = view_scan,
		.chunk_read = view_chunk_read,
		.chunk_len = view_chunk_len,
	};

	*view = (struct store_view){{&ops, view}, s, pin};
	return &view->keyspace;
}
