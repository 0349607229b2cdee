#include "engine/crypt/sealed_file.h"

#include "engine/crypt/cipher.h"

#include <stdlib.h>

#define MAGIC "VSCRYPT\1"
#define MAGIC_LEN 8u /* with the version */
#define STORED_BYTES (SEALED_FRAME_BYTES + CIPHER_TAG_LEN)

struct sealed_writer {
	sealed_sink *sink;
	void *arg;
	struct cipher *sealer; /* NULL: not encrypted */
	size_t len;
	uint8_t buf[STORED_BYTES];
};

enum vs_err sealed_writer_open(const struct keyring *keys, sealed_sink *sink, void *arg,
			       struct sealed_writer **out)
{
	uint8_t head[MAGIC_LEN + CIPHER_HEADER_LEN] = MAGIC;
	struct sealed_writer *w = calloc(1, sizeof *w);
	enum vs_err err = w ? VS_OK : VS_ERR_NOMEM;

	if (!err && keys)
		err = cipher_new_sealer(keys, keyring_id(keys, 0), bytes_text(MAGIC),
					head + MAGIC_LEN, &w->sealer);
	if (!err && keys)
		err = sink(arg, bytes_of(head, sizeof head));
	if (err) {
		sealed_writer_close(w);
		return err;
	}
	w->sink = sink;
	w->arg = arg;
	*out = w;
	return VS_OK;
}

static enum vs_err write_frame(struct sealed_writer *w)
{
	const size_t len = w->len;
	enum vs_err err =
		cipher_seal(w->sealer, bytes_of(w->buf, len), len < SEALED_FRAME_BYTES, w->buf);

	w->len = 0;
	return err ? err : w->sink(w->arg, bytes_of(w->buf, len + CIPHER_TAG_LEN));
}

enum vs_err sealed_write(struct sealed_writer *w, struct bytes data)
{
	enum vs_err err = VS_OK;

	if (!w->sealer)
		return w->sink(w->arg, data);
	for (size_t done = 0, part; !err && done < data.len; done += part) {
		part = SEALED_FRAME_BYTES - w->len;
		part = part < data.len - done ? part : data.len - done;
		memcpy(w->buf + w->len, (const uint8_t *)data.p + done, part);
		w->len += part;
		if (w->len == SEALED_FRAME_BYTES)
			err = write_frame(w);
	}
	return err;
}

enum vs_err sealed_finish(struct sealed_writer *w)
{
	return w->sealer ? write_frame(w) : VS_OK;
}

void sealed_writer_close(struct sealed_writer *w)
{
	if (w)
		cipher_free(w->sealer);
	free(w);
}

struct sealed_reader {
	sealed_source *source;
	void *arg;
	struct cipher *opener; /* NULL: not encrypted */
	uint64_t frames;       /* opened so far */
	bool ended;            /* the last one was among them */
	size_t len;            /* read into buf, and not returned yet */
	uint8_t buf[STORED_BYTES];
};

/* Read until buf has `wanted` bytes, or the file ends. */
static enum vs_err fill(struct sealed_reader *r, size_t wanted)
{
	for (size_t got = 1; got && r->len < wanted; r->len += got) {
		enum vs_err err = r->source(r->arg, r->buf + r->len, wanted - r->len, &got);

		if (err)
			return err;
	}
	return VS_OK;
}

static enum vs_err read_head(struct sealed_reader *r, const struct keyring *keys)
{
	enum vs_err err = fill(r, MAGIC_LEN + CIPHER_HEADER_LEN);

	if (err || r->len < MAGIC_LEN || memcmp(r->buf, MAGIC, MAGIC_LEN - 1) != 0)
		return err;
	if (memcmp(r->buf, MAGIC, MAGIC_LEN) != 0)
		return VS_ERR_NEWER_FORMAT;
	if (r->len < MAGIC_LEN + CIPHER_HEADER_LEN)
		return VS_ERR_CORRUPT_VALUE;
	r->len = 0;
	return cipher_new_opener(keys, bytes_text(MAGIC), r->buf + MAGIC_LEN, &r->opener);
}

enum vs_err sealed_reader_open(const struct keyring *keys, sealed_source *source, void *arg,
			       struct sealed_reader **out)
{
	struct sealed_reader *r = calloc(1, sizeof *r);
	enum vs_err err;

	if (!r)
		return VS_ERR_NOMEM;
	r->source = source;
	r->arg = arg;
	err = read_head(r, keys);
	if (err)
		sealed_reader_close(r);
	else
		*out = r;
	return err;
}

bool sealed_is_encrypted(const struct sealed_reader *r)
{
	return r->opener != NULL;
}

static enum vs_err read_frame(struct sealed_reader *r)
{
	enum vs_err err = fill(r, STORED_BYTES);
	const bool last = r->len < STORED_BYTES;

	if (!err)
		err = cipher_open(r->opener, r->frames, bytes_of(r->buf, r->len), last, r->buf);
	if (err)
		return err;
	r->frames++;
	r->ended = last;
	r->len -= CIPHER_TAG_LEN;
	return VS_OK;
}

enum vs_err sealed_read(struct sealed_reader *r, struct bytes *out)
{
	enum vs_err err = VS_OK;

	if (r->opener && !r->ended)
		err = read_frame(r);
	else if (!r->opener && !r->len)
		err = r->source(r->arg, r->buf, SEALED_FRAME_BYTES, &r->len);
	if (err)
		return err;
	*out = bytes_of(r->buf, r->len);
	r->len = 0;
	return VS_OK;
}

uint64_t sealed_skip_to_end(struct sealed_reader *r, uint64_t file_len)
{
	const uint64_t head = r->opener ? MAGIC_LEN + CIPHER_HEADER_LEN : 0;
	const uint64_t whole_frames = file_len > head ? (file_len - head) / STORED_BYTES : 0;

	r->frames = whole_frames ? whole_frames - 1 : 0;
	r->ended = false;
	r->len = 0;
	return head + r->frames * STORED_BYTES;
}

void sealed_reader_close(struct sealed_reader *r)
{
	if (r)
		cipher_free(r->opener);
	free(r);
}
