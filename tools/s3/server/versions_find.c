/* The names and ids of versions, and the way from a key to one of them. */
#include "tools/s3/server/versions_int.h"

#include <inttypes.h>
#include <stdio.h>

#define NOTE_VERSION 1u

enum note_flags { NOTE_NULL = 1, NOTE_MARKER = 2, NOTE_HELD = 4 };

/* --- names --- */

const char *versions_id(const struct version_note *n, char buf[VERSIONS_ID_MAX])
{
	if (!n->number || n->is_null)
		return META_NULL_ID;
	snprintf(buf, VERSIONS_ID_MAX, "%016" PRIx64 "%016" PRIx64, n->number, n->nonce);
	return buf;
}

bool versions_parse_id(const char *id, struct version_note *out)
{
	uint8_t b[16] = {0};
	const bool is_null = !strcmp(id, META_NULL_ID);
	const bool is_valid = is_null || text_from_hex(id, b, sizeof b);

	*out = (struct version_note){.number = get_be64(b),
				     .nonce = get_be64(b + 8),
				     .is_null = is_null};
	return is_valid;
}

struct bytes versions_name(const struct version_note *n, char buf[VERSIONS_NAME_MAX])
{
	if (n->is_null)
		return bytes_text(META_NULL_ID);
	snprintf(buf, VERSIONS_NAME_MAX, "%016" PRIx64, ~n->number);
	return bytes_text(buf);
}

struct bytes versions_encode(const struct version_note *n, uint8_t buf[VERSIONS_NOTE_LEN])
{
	struct writer w = writer_of(buf, VERSIONS_NOTE_LEN);

	writer_u8(&w, NOTE_VERSION);
	writer_u8(&w, (n->is_null ? NOTE_NULL : 0) | (n->is_marker ? NOTE_MARKER : 0) |
			      (n->lock.is_held ? NOTE_HELD : 0));
	writer_u8(&w, (uint8_t)n->lock.mode);
	writer_le64(&w, n->number);
	writer_le64(&w, n->nonce);
	writer_le64(&w, (uint64_t)n->lock.until_ms);
	return bytes_of(buf, w.len);
}

static bool decode(struct bytes value, struct version_note *out)
{
	struct reader r = reader_of(value.p, value.len);
	const uint8_t version = reader_u8(&r), flags = reader_u8(&r);

	out->is_null = flags & NOTE_NULL;
	out->is_marker = flags & NOTE_MARKER;
	out->lock.is_held = flags & NOTE_HELD;
	out->lock.mode = reader_u8(&r);
	out->number = reader_le64(&r);
	out->nonce = reader_le64(&r);
	out->lock.until_ms = (int64_t)reader_le64(&r);
	return !r.bad && version == NOTE_VERSION && out->lock.mode <= RETENTION_COMPLIANCE &&
	       out->number && out->number < INT64_MAX &&
	       (uint64_t)out->lock.until_ms <= INT64_MAX / 1000000;
}

enum vs_err versions_check_key(struct bytes key)
{
	if (key.len > PATH_KEY_MAX)
		return VS_ERR_NAMETOOLONG;
	return key.len && !memchr(key.p, 0, key.len) ? VS_OK : VS_ERR_INVAL;
}

struct bytes versions_next_name(struct bytes *key, uint8_t buf[VERSIONS_SEGMENT + 1])
{
	const size_t len = key->len < VERSIONS_SEGMENT ? key->len : VERSIONS_SEGMENT;
	const uint8_t *text = key->p;

	for (size_t n = 0; n < len; n++)
		buf[n] = versions_code(text[n]);
	buf[len] = VERSIONS_GOES_ON;
	*key = bytes_of(text + len, key->len - len);
	return bytes_of(buf, len + (key->len > 0));
}

/* --- the directory of a key --- */

/* A confined client can write any id into the settings, but names only in its own volume. */
enum vs_err versions_top(const struct objects *o, struct files_attr *out)
{
	const uint64_t root =
		object_hidden_root_of(replica_keyspace(actor_replica(o->actor)), o->dir.id);
	char name[VERSIONS_TOP_LEN + 1];
	const enum vs_err err =
		files_find(o->actor->fs, root, object_versions_name(o->dir.id, name), out);

	return err == VS_ERR_NOENT || (!err && out->id != o->versioning.top) ? VS_ERR_NXIO : err;
}

enum vs_err versions_locate(const struct objects *o, struct bytes key, struct key_way *out)
{
	enum vs_err err = actor_may(o->actor, &o->dir, VFS_MAY_SEARCH);

	if (err || (err = versions_check_key(key)) || (err = versions_top(o, &out->dir)))
		return err;
	out->len = out->found_len = out->depth = 0;
	while (key.len) {
		const struct bytes name = versions_next_name(&key, (uint8_t *)out->path + out->len);
		struct files_attr next;

		err = versions_has_dir(out) ? files_find(o->actor->fs, out->dir.id, name, &next)
					    : VS_ERR_NOENT;
		if (err && err != VS_ERR_NOENT)
			return err;
		out->len += name.len;
		out->path[out->len++] = '/';
		if (err)
			continue;
		out->parent[out->depth++] = out->dir.id;
		out->dir = next;
		out->found_len = out->len;
	}
	return VS_OK;
}

/* --- its versions --- */

enum vs_err versions_describe(struct actor *a, const struct files_attr *file, struct version *out)
{
	uint8_t value[VERSIONS_NOTE_LEN];
	size_t len = 0;
	enum vs_err err =
		S_ISREG(file->mode) ? meta_version_load(a, file, out) : VS_ERR_CORRUPT_VALUE;

	if (!err)
		err = meta_get(a, file->id, VERSIONS_XATTR, value, sizeof value, &len);
	if (err == VS_ERR_NODATA) /* it may have gone just now */
		return files_stat(a->fs, file->id, &(struct files_attr){0}) ? VS_ERR_NOENT
									    : VS_ERR_CORRUPT_VALUE;
	return err || decode(bytes_of(value, len), &out->note) ? err : VS_ERR_CORRUPT_VALUE;
}

/* Its id is 0 if there is none. */
static enum vs_err VS_MUST_USE find_null(struct actor *a, uint64_t dir, struct files_attr *out)
{
	const enum vs_err err = files_find(a->fs, dir, bytes_text(META_NULL_ID), out);

	if (err)
		out->id = 0;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* VS_ERR_END: there is none.  VS_ERR_NOENT: it has gone meanwhile. */
static enum vs_err VS_MUST_USE first_numbered(struct actor *a, uint64_t dir, uint64_t below,
					      struct version *out)
{
	char name[VERSIONS_NAME_MAX];
	struct files_attr file;
	struct vfs_name first;
	enum vs_err err =
		files_next_name(a->fs, dir,
				versions_name(&(struct version_note){.number = below - 1}, name),
				&first);

	if (err || first.len != VERSIONS_NAME_MAX - 1)
		return !err || err == VS_ERR_NOENT ? VS_ERR_END : err;
	err = files_stat(a->fs, first.id, &file);
	if (!err)
		err = versions_describe(a, &file, out);
	return err || out->note.number < below ? err : VS_ERR_CORRUPT_VALUE;
}

/* "null" is read before and after the first number, so that both were there at one moment. */
static enum vs_err VS_MUST_USE try_newest(struct actor *a, uint64_t dir, uint64_t below,
					  struct version *out)
{
	struct files_attr before, after;
	struct version null;
	enum vs_err err = find_null(a, dir, &before);
	const enum vs_err numbered = err ? err : first_numbered(a, dir, below, out);

	if (numbered && numbered != VS_ERR_END)
		return numbered;
	err = find_null(a, dir, &after);
	if (err || before.id != after.id)
		return err ? err : VS_ERR_NOENT;
	if (!after.id)
		return numbered;
	err = versions_describe(a, &after, &null);
	if (err || null.note.number >= below || (!numbered && out->note.number > null.note.number))
		return err ? err : numbered;
	*out = null;
	return VS_OK;
}

enum vs_err versions_newest(struct actor *a, uint64_t dir, uint64_t below, struct version *out)
{
	enum vs_err err = below ? VS_ERR_NOENT : VS_ERR_END;

	for (uint32_t n = 0; n < CHANGE_ATTEMPTS && err == VS_ERR_NOENT; n++)
		err = try_newest(a, dir, below, out);
	return err == VS_ERR_END ? VS_ERR_NOENT : err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

enum vs_err versions_find_in(struct actor *a, uint64_t dir, const char *id, struct version *out)
{
	char name[VERSIONS_NAME_MAX];
	struct version_note wanted;
	struct files_attr file;
	struct version latest;
	enum vs_err err;

	if (!id)
		return versions_newest(a, dir, VERSIONS_NEWEST, out);
	if (!versions_parse_id(id, &wanted))
		return VS_ERR_NOENT;
	for (uint64_t gone = 0;; gone = file.id) { /* a put may replace "null" meanwhile */
		err = files_find(a->fs, dir, versions_name(&wanted, name), &file);
		if (err || file.id == gone)
			return err ? err : VS_ERR_NOENT;
		if ((err = versions_describe(a, &file, out)) != VS_ERR_NOENT)
			break;
	}
	if (err || (!wanted.is_null && out->note.nonce != wanted.nonce))
		return err ? err : VS_ERR_NOENT;
	err = versions_newest(a, dir, VERSIONS_NEWEST, &latest);
	out->is_noncurrent = !err && latest.note.number > out->note.number;
	return err;
}

enum vs_err versions_find(const struct objects *o, struct bytes key, const char *id,
			  struct version *out)
{
	struct key_way way;
	const enum vs_err err = versions_locate(o, key, &way);

	if (err || !versions_has_dir(&way))
		return err ? err : VS_ERR_NOENT;
	return versions_find_in(o->actor, way.dir.id, id, out);
}

enum vs_err versions_find_older(const struct objects *o, struct bytes key, uint64_t number,
				struct version *out)
{
	struct key_way way;
	const enum vs_err err = versions_locate(o, key, &way);

	if (err || !versions_has_dir(&way))
		return err ? err : VS_ERR_NOENT;
	return versions_newest(o->actor, way.dir.id, number, out);
}

enum vs_err versions_open(const struct objects *o, struct bytes key, const char *id,
			  enum objects_use use, struct source *out)
{
	enum vs_err err = VS_ERR_STALE;
	struct version v;

	(void)use;
	*out = (struct source){.actor = o->actor};
	for (uint32_t n = 0; n < CHANGE_ATTEMPTS && err == VS_ERR_STALE; n++) {
		err = versions_find(o, key, id, &v);
		if (!err && !v.note.is_marker)
			err = source_open_found(o->actor, &v.attr, versions_may_read_all(o), out);
	}
	if (err)
		return err;
	out->version = v;
	return v.note.is_marker ? VS_ERR_NOENT : VS_OK;
}
