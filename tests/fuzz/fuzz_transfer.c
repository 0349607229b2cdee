/*
 * fuzz_transfer: any bytes as a transfer: never a store with other contents
 * than announced, never a crash.  The input as it is; and as the parts of
 * frames whose checksums are made to fit, so that what reads them is reached:
 * u8 type, u16 meta length, meta, and for a CHUNK as much data as it says.
 */
#include "engine/transfer/transfer.h"

#include "engine/base/assert.h"
#include "tests/lib/env_mem.h"

#include <stdlib.h>

#define DISK (24u << 20)
#define CACHE (1u << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static enum vs_err no_base(void *arg, const struct store_chunk *c, void *buf)
{
	(void)arg;
	memset(buf, 0, c->len);
	return c->index % 2 ? VS_OK : VS_ERR_NOENT;
}

static void try(const uint8_t *b, size_t len)
{
	struct env_mem *m = env_mem_new(1);
	struct transfer_import_config c = {.env = env_mem_env(m),
					   .cache_bytes = CACHE,
					   .base = no_base};
	struct store_config sc = {.env = c.env, .cache_bytes = CACHE};
	struct transfer_import_result r;
	struct transfer_import *im;
	struct store_report report;
	struct store_stats st;
	struct store *s;
	enum vs_err err;

	env_mem_set_capacity(m, DISK);
	vs_assert(transfer_import_open(&c, &im) == VS_OK);
	err = transfer_import_write(im, b, len);
	if (!err)
		err = transfer_import_finish(im, &r);
	transfer_import_close(im);
	if (err) {
		vs_assert(store_open(&sc, &report, &s) != VS_OK);
	} else if (store_open(&sc, &report, &s) == VS_OK) {
		store_stats(s, &st);
		vs_assert(st.state_hash == r.head.counters.state_hash);
		(void)!store_close(s);
	}
	env_mem_free(m);
}

/* Frames with right checksums around the parts; the caller frees. */
static uint8_t *build(const uint8_t *data, size_t len, size_t *out_len)
{
	static const uint8_t zeros[FRAME_DATA_MAX];
	struct reader r = reader_of(data, len);
	struct frame_chain chain = {0, 0};
	uint8_t *out = NULL;
	size_t n = 0;

	while (r.off + 3 <= len && n < DISK) {
		uint8_t type = reader_u8(&r);
		size_t meta_len = reader_le16(&r), left = len - r.off;
		const uint8_t *meta = reader_take(&r, meta_len < left ? meta_len : left);
		uint8_t own[FRAME_META_MAX], *to;
		uint32_t data_len = 0;
		struct store_chunk c;

		meta_len = meta_len < left ? meta_len : left;
		if (meta_len)
			memcpy(own, meta, meta_len);
		if (type == FRAME_CHUNK && !frame_chunk_decode(bytes_of(own, meta_len), &c)) {
			data_len = c.len;
			checksum_table(zeros, data_len, own + 20);
		}
		to = realloc(out, n + FRAME_HEADER + meta_len + data_len);
		vs_assert(to != NULL);
		out = to;
		to += n;
		frame_encode(&chain, type, bytes_of(own, meta_len), data_len, to);
		memcpy(to + FRAME_HEADER, own, meta_len);
		memcpy(to + FRAME_HEADER + meta_len, zeros, data_len);
		n += FRAME_HEADER + meta_len + data_len;
	}
	*out_len = n;
	return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	uint8_t *built;
	size_t n;

	try(data, len);
	built = build(data, len, &n);
	if (n)
		try(built, n);
	free(built);
	return 0;
}
