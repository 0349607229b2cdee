#include "tools/s3/server/sink.h"

#include "engine/base/array.h"

#include <stdlib.h>

#define BUFFER_MIN 8192u
#define SYNC_BYTES (64u << 20) /* at most this much waits for the disk */

void sink_init(struct sink *s, struct actor *a, uint64_t dir)
{
	*s = (struct sink){.actor = a, .dir = dir};
}

void sink_fini(struct sink *s)
{
	actor_release(s->actor, &s->file);
	free(s->buf);
	sink_init(s, s->actor, s->dir);
}

/* The directory may have gone with its last object.  vfs_place discards what it passes on. */
static enum vs_err VS_MUST_USE make_file(struct sink *s)
{
	struct actor *a = s->actor;
	uint64_t volume;
	/* Only a wait for the data makes the tier evict during an outage. */
	enum vs_err err = space_check(a->fs, s->len);

	if (!err)
		err = files_open_temporary(a->fs, &a->call, s->dir, 0600, &s->file);
	if (err != VS_ERR_NOENT)
		return err;
	err = volume_of(replica_keyspace(actor_replica(a)), s->dir, &volume);
	return err ? err
		   : files_open_temporary(a->fs, &a->call, object_top_of(volume), 0600, &s->file);
}

/* The file goes when this node's session ends. */
static enum vs_err VS_MUST_USE outcome(enum vs_err err)
{
	return err == VS_ERR_NOENT ? VS_ERR_LOST : err;
}

static enum vs_err VS_MUST_USE flush(struct sink *s)
{
	struct actor *a = s->actor;
	enum vs_err err = s->file ? VS_OK : make_file(s);

	if (!err)
		err = vfs_write(a->fs, &a->call, s->file, s->size - s->len, s->buf, s->len, false);
	if (err)
		return outcome(err);
	s->len = 0;
	if (s->size - s->synced_size < SYNC_BYTES)
		return VS_OK;
	s->synced_size = s->size;
	return actor_sync(a);
}

/* Make room for some of len more bytes. */
static enum vs_err VS_MUST_USE make_room(struct sink *s, size_t len)
{
	const size_t chunk = replica_chunk_bytes(actor_replica(s->actor));
	size_t cap = s->cap ? s->cap : BUFFER_MIN;

	if (s->len == chunk)
		return flush(s);
	while (cap < chunk && cap - s->len < len)
		cap *= 2;
	if (cap == s->cap)
		return VS_OK;
	if (!array_resize((void *)&s->buf, cap, 1))
		return VS_ERR_NOMEM;
	s->cap = cap;
	return VS_OK;
}

enum vs_err sink_write(struct sink *s, struct bytes data)
{
	for (size_t at = 0, n; at < data.len; at += n) {
		enum vs_err err = make_room(s, data.len - at);

		if (err)
			return err;
		n = data.len - at < s->cap - s->len ? data.len - at : s->cap - s->len;
		memcpy(s->buf + s->len, (const uint8_t *)data.p + at, n);
		s->len += n;
		s->size += n;
	}
	return VS_OK;
}

static enum vs_err VS_MUST_USE copy_bytes(struct sink *s, struct source *from, uint64_t off,
					  uint64_t len)
{
	for (size_t n; len; off += n, len -= n) {
		enum vs_err err = make_room(s, (size_t)len);

		n = len < s->cap - s->len ? (size_t)len : s->cap - s->len;
		if (err || (err = source_read(from, off, s->buf + s->len, n)))
			return err;
		s->len += n;
		s->size += n;
	}
	return VS_OK;
}

enum vs_err sink_copy(struct sink *s, struct source *from, uint64_t off, uint64_t len)
{
	const uint32_t mode = from->version.attr.mode;
	enum vs_err err;

	s->denied |= (mode & S_IRGRP ? 0 : S_IRWXG) | (mode & S_IROTH ? 0 : S_IRWXO);
	if (len <= OBJECT_INLINE_MAX || !from->file || from->pin || from->copy)
		return copy_bytes(s, from, off, len);
	err = flush(s);
	if (!err)
		err = source_share(from, off, len, s->file, s->size);
	if (!err)
		s->size += len;
	return outcome(err);
}

enum vs_err sink_set_xattr(struct sink *s, const char *name, struct bytes value)
{
	struct actor *a = s->actor;
	enum vs_err err = flush(s);

	if (!err)
		err = vfs_setxattr(a->fs, &a->call, vfs_handle_id(s->file), bytes_text(name), value,
				   0);
	return outcome(err);
}

enum vs_err sink_content(struct sink *s, struct vfs_placement *p)
{
	enum vs_err err = s->file && s->len ? flush(s) : VS_OK;

	p->mode &= ~s->denied;
	p->file = s->file;
	p->data = bytes_of(s->buf, s->len);
	return err;
}
