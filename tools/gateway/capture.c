#include "tools/gateway/capture.h"

#include "consensus/replica_host.h"
#include "engine/object/object_api.h"
#include "engine/store/store_trace.h"

#include <stdlib.h>

#define BATCH 256u
#define RESCUE_BYTES (UINT64_C(256) << 20) /* at a time, so that the client keeps receiving */
#define RESCUE_EVERY_NS UINT64_C(1000000000)

struct piece {
	struct object_extent e;
	struct chunk_trace trace;
	bool rescued;
};

struct capture {
	struct actor *actor;
	struct keyspace *keys;
	uint64_t dir, rescue_at_ns;
	struct vfs_handle *spool; /* has the rescued pieces at their offsets; or NULL */
	struct piece *piece;
	uint32_t count;
};

static enum vs_err VS_MUST_USE list_pieces(struct capture *m, uint64_t content, uint64_t off,
					   uint64_t end)
{
	struct object_extent e[BATCH];
	uint32_t count;

	for (bool more = true; more && off < end; off = e[count - 1].end) {
		enum vs_err err =
			object_extents(m->keys, content, off, end, e, BATCH, &count, &more);
		struct piece *all;

		if (err || !count)
			return err;
		if (m->count + count > CAPTURE_EXTENTS_MAX)
			return VS_ERR_NOTSUP;
		all = realloc(m->piece, (m->count + count) * sizeof *all);
		if (!all)
			return VS_ERR_NOMEM;
		m->piece = all;
		for (uint32_t n = 0; n < count; n++)
			all[m->count++] = (struct piece){.e = e[n]};
	}
	return VS_OK;
}

/* Every change of a file's extents also changes its record. */
static enum vs_err VS_MUST_USE fill(struct capture *m, const struct vfs_attr *attr, uint64_t off,
				    uint64_t end)
{
	struct store *store = replica_store(actor_replica(m->actor));
	struct object_raw raw;
	struct object o = {0};
	enum vs_err err = list_pieces(m, attr->content, off, end);

	if (!err)
		err = object_get(m->keys, attr->id, &raw, &o);
	if (err || o.change != attr->change)
		return err ? err : VS_ERR_STALE;
	if (o.flags & OBJECT_INLINE)
		return VS_ERR_NOTSUP;
	/* From the end, whose chunk the next append replaces. */
	for (uint32_t n = m->count; n && !err; n--) {
		struct piece *p = &m->piece[n - 1];

		err = store_trace_take(store, p->e.index, p->e.data_off, &p->trace);
		if (!err && p->e.skip + (p->e.end - p->e.start) > p->trace.len)
			err = VS_ERR_CORRUPT_VALUE;
	}
	return err;
}

enum vs_err capture_take(struct actor *a, const struct vfs_attr *attr, uint64_t dir, uint64_t off,
			 uint64_t len, struct capture **out)
{
	struct capture *m = malloc(sizeof *m);
	enum vs_err err;

	if (!m)
		return VS_ERR_NOMEM;
	*m = (struct capture){.actor = a, .keys = replica_keyspace(actor_replica(a)), .dir = dir};
	err = fill(m, attr, off, off + len);
	if (err)
		capture_free(m);
	else
		*out = m;
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

void capture_free(struct capture *m)
{
	if (!m)
		return;
	actor_release(m->actor, &m->spool);
	free(m->piece);
	free(m);
}

/* The first piece that ends after off. */
static uint32_t find_piece(const struct capture *m, uint64_t off)
{
	uint32_t low = 0, high = m->count;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;

		if (m->piece[middle].e.end > off)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

/* The caller frees *chunk in any case. */
static enum vs_err VS_MUST_USE read_deleted(const struct capture *m, const struct piece *p,
					    uint8_t **chunk)
{
	*chunk = malloc(p->trace.len);
	return *chunk ? store_trace_read(replica_store(actor_replica(m->actor)), &p->trace, *chunk)
		      : VS_ERR_NOMEM;
}

static enum vs_err VS_MUST_USE read_piece(const struct capture *m, const struct piece *p,
					  uint64_t off, uint8_t *buf, size_t len)
{
	uint8_t *chunk;
	size_t got;
	enum vs_err err = object_read_extent(m->keys, &p->e, off, buf, len);

	if (err != VS_ERR_NOENT)
		return err;
	/* The spool ends with this node's session. */
	if (p->rescued && !vfs_read(m->actor->fs, m->spool, off, buf, len, &got) && got == len)
		return VS_OK;
	err = read_deleted(m, p, &chunk);
	if (!err)
		memcpy(buf, chunk + p->e.skip + (off - p->e.start), len);
	free(chunk);
	return err;
}

enum vs_err capture_read(struct capture *m, uint64_t off, uint8_t *buf, size_t len)
{
	const uint64_t end = off + len;
	uint64_t at = off;

	for (uint32_t n = find_piece(m, off); n < m->count && m->piece[n].e.start < end; n++) {
		const struct piece *p = &m->piece[n];
		const uint64_t from = p->e.start > at ? p->e.start : at;
		enum vs_err err;

		memset(buf + (at - off), 0, (size_t)(from - at));
		at = p->e.end < end ? p->e.end : end;
		err = read_piece(m, p, from, buf + (from - off), (size_t)(at - from));
		if (err)
			return err;
	}
	memset(buf + (at - off), 0, (size_t)(end - at));
	return VS_OK;
}

static bool rescue_piece(struct capture *m, struct piece *p)
{
	struct actor *a = m->actor;
	struct vfs_attr attr;
	uint8_t *chunk;
	enum vs_err err = read_deleted(m, p, &chunk);

	if (!err && !m->spool)
		err = vfs_tmpfile(a->fs, &a->call, m->dir, 0, VFS_OPEN_WRITE | VFS_OPEN_NOATIME,
				  &m->spool, &attr);
	if (!err)
		err = vfs_write(a->fs, &a->call, m->spool, p->e.start, chunk + p->e.skip,
				(size_t)(p->e.end - p->e.start), false);
	free(chunk);
	p->rescued = !err;
	return p->rescued;
}

void capture_rescue(struct capture *m, uint64_t off)
{
	struct replica *replica = actor_replica(m->actor);
	uint64_t bytes = 0;
	uint32_t len;

	if (replica_mono_ns(replica) < m->rescue_at_ns || replica_is_read_only(replica))
		return;
	for (uint32_t n = find_piece(m, off); n < m->count; n++) {
		struct piece *p = &m->piece[n];

		if (p->rescued ||
		    keyspace_chunk_len(m->keys, p->e.index, p->e.data_off, &len) != VS_ERR_NOENT)
			continue;
		if (!rescue_piece(m, p))
			break;
		bytes += p->trace.len;
		if (bytes >= RESCUE_BYTES)
			return;
	}
	m->rescue_at_ns = replica_mono_ns(replica) + RESCUE_EVERY_NS;
}
