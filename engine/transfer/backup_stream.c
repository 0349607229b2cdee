#include "engine/transfer/backup_stream.h"

#include "engine/store/chunk_record.h"
#include "engine/store/state/state.h"

struct count {
	uint64_t keys, state_hash, lost;
};

static void count_pair(struct count *c, struct bytes key, struct bytes value)
{
	c->keys++;
	c->state_hash += state_pair_hash(key, value);
}

static enum vs_err count_frame(void *arg, const struct frame *f)
{
	struct reader r = reader_of(f->meta.p, f->meta.len);
	uint8_t record[CHUNK_VALUE_MAX];
	struct store_chunk chunk;
	struct bytes key, value;
	struct count *c = arg;
	enum vs_err err;
	struct key k;

	if (f->type == FRAME_PAIRS) {
		while (!(err = frame_pair(&r, &key, &value)))
			count_pair(c, key, value);
		return err == VS_ERR_END ? VS_OK : err;
	}
	err = frame_chunk_decode(f->meta, &chunk);
	if (err)
		return err;
	key_chunk(&k, chunk.index, chunk.data_off);
	value = chunk_encode(&(struct chunk_record){.len = chunk.len,
						    .refs = chunk.refs,
						    .table = chunk.table},
			     record);
	count_pair(c, key_bytes(&k), value);
	c->lost += f->type == FRAME_LOST;
	return VS_OK;
}

enum vs_err backup_stream_verify(const struct backup_stream *stream, uint64_t *lost)
{
	const struct superblock_counters *expected = &stream->head.counters;
	struct count c = {0, 0, 0};
	const enum vs_err err =
		stream->read(stream->self, &(struct backup_sink){.take = count_frame, .arg = &c});

	if (err)
		return err;
	*lost = c.lost;
	return c.keys == expected->keys && c.state_hash == expected->state_hash
		       ? VS_OK
		       : VS_ERR_BAD_SNAPSHOT;
}

enum vs_err backup_frame_key(const struct frame *f, struct key *out)
{
	struct reader r = reader_of(f->meta.p, f->meta.len);
	struct store_chunk chunk;
	struct bytes key, value;

	if (f->type == FRAME_PAIRS && !frame_pair(&r, &key, &value))
		key_set(out, key);
	else if ((f->type == FRAME_CHUNK || f->type == FRAME_LOST || f->type == FRAME_BASE) &&
		 !frame_chunk_decode(f->meta, &chunk))
		key_chunk(out, chunk.index, chunk.data_off);
	else
		return VS_ERR_BAD_SNAPSHOT;
	return VS_OK;
}

bool backup_frames_match(const struct frame *a, const struct frame *b)
{
	struct store_chunk x, y;

	return a->type != FRAME_PAIRS && b->type != FRAME_PAIRS &&
	       !frame_chunk_decode(a->meta, &x) && !frame_chunk_decode(b->meta, &y) &&
	       x.index == y.index && x.data_off == y.data_off && x.len == y.len &&
	       !memcmp(x.table, y.table, 4u * (size_t)checksum_blocks(x.len));
}
