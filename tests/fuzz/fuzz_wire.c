/* fuzz_wire: any bytes as the stream of a wire, as a member's status, and as ranges for a cache. */
#include "consensus/client/key_cache.h"
#include "consensus/wire/wire.h"
#include "engine/base/assert.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

struct source {
	struct channel channel;
	struct reader bytes;
};

static size_t source_read(struct channel *c, void *buf, size_t cap)
{
	struct reader *r = &((struct source *)c)->bytes;
	const size_t n = r->len - r->off < cap ? r->len - r->off : cap;

	if (n)
		memcpy(buf, reader_take(r, n), n);
	return n;
}

static void source_ignore(struct channel *c)
{
	(void)c;
}

static void as_stream(const uint8_t *data, size_t len)
{
	static const struct channel_ops ops = {.read = source_read,
					       .cut = source_ignore,
					       .close = source_ignore};
	struct source source = {{&ops}, reader_of(data, len)};
	_Atomic uint64_t queued_bytes = 0;
	struct wire_message *m;
	struct wire *wire;

	vs_assert(!wire_new(&source.channel, &queued_bytes, &wire));
	for (; !wire_receive(wire, &m); free(m))
		vs_assert(m->data_len <= m->body.len && m->body.len + WIRE_HEADER_LEN <= len &&
			  m->status < VS_ERR_COUNT);
	wire_free(wire);
}

static bool check_order(void *last, struct bytes key, struct bytes value)
{
	vs_assert(bytes_cmp(key_bytes(last), key) < 0 && value.len <= TREE_VALUE_MAX);
	key_set(last, key);
	return true;
}

static void as_ranges(const uint8_t *data, size_t len)
{
	struct key_cache *cache = key_cache_new(4096);
	struct reader r = reader_of(data, len), rest = r;
	struct wire_range range;

	vs_assert(cache);
	for (; wire_range_decode(&r, &range); rest = r) {
		struct key prefix, from, last = {0};

		if (!(range.flags & WIRE_RANGE_CACHEABLE))
			continue;
		key_cache_add_range(cache, range);
		key_set(&prefix, bytes_of(range.from.p, wire_cached_prefix(range.from)));
		key_set(&from, range.from);
		(void)key_cache_scan(cache, &prefix, &from, check_order, &last);
	}
	key_cache_apply(cache, 1, wire_rest(&rest));
	key_cache_clear(cache);
	vs_assert(!key_cache_bytes(cache));
	key_cache_free(cache);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct reader r = reader_of(data, len);
	struct wire_status status;

	as_stream(data, len);
	as_ranges(data, len);
	if (wire_status_decode(&r, &status))
		membership_check(&status.members);
	return 0;
}
