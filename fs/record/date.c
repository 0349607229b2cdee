/*
 * date: since when a name has had its content, by the cluster's time (object_date.h).
 *
 * The record's date identifies the content, so a new name leaves it alone.  The dates of names are
 * in OBJECT_XATTR_LINKS, newest first; an only name, or one that drops out, dates all names.
 *
 *   i64 time of all names | up to DATE_LINKS x { u32 hash of the name | i64 time }
 */
#include "engine/object/object_date.h"
#include "fs/api/files.h"
#include "fs/record/record.h"

#define AHEAD_NS INT64_C(1000000000) /* clocks that are right differ by less */
#define NEW_NS INT64_C(1000000000)
#define DATE_LINKS 32u
#define HEAD_LEN 8u
#define LINK_LEN 12u
#define LINKS_LEN (HEAD_LEN + DATE_LINKS * LINK_LEN)

/* It differs from the last, and follows it unless a wrong clock has put that into the future. */
static int64_t next_time(struct fs *fs, struct object_date last)
{
	const int64_t now = (int64_t)keyspace_date_ns(fs->keys);

	return last.time_ns > now - OBJECT_DATE_TICK_NS && last.time_ns < now + AHEAD_NS
		       ? last.time_ns + OBJECT_DATE_TICK_NS
		       : now;
}

void date_content(struct fs *fs, struct object *o)
{
	object_set_date(o, next_time(fs, object_date(o)));
}

static uint32_t hash_name(uint64_t dir, struct bytes name)
{
	struct key k;

	key_u64_name(&k, KEY_ENTRY, dir, name);
	return (uint32_t)checksum_xxh3(k.b, k.len);
}

/* A value that is missing or malformed is an empty list. */
static enum vs_err VS_MUST_USE load_links(struct fs *fs, uint64_t id, uint8_t b[LINKS_LEN],
					  size_t *len)
{
	const enum vs_err err =
		object_xattr_get(fs->keys, id, bytes_text(OBJECT_XATTR_LINKS), b, LINKS_LEN, len);

	if (err || *len > LINKS_LEN || *len % LINK_LEN != HEAD_LEN) {
		put_le64(b, 0);
		*len = HEAD_LEN;
	}
	return err == VS_ERR_NODATA ? VS_OK : err;
}

static enum vs_err VS_MUST_USE txn_link(struct fs *fs, struct txn *t, uint64_t id, uint32_t hash)
{
	uint8_t b[LINKS_LEN];
	size_t len, at = HEAD_LEN;
	const enum vs_err err = load_links(fs, id, b, &len);

	if (err)
		return err;
	while (at < len && get_le32(b + at) != hash)
		at += LINK_LEN;
	if (at == LINKS_LEN) {
		at -= LINK_LEN;
		put_le64(b, get_le64(b + at + 4));
	} else if (at == len) {
		len += LINK_LEN;
	}
	memmove(b + HEAD_LEN + LINK_LEN, b + HEAD_LEN, at - HEAD_LEN);
	put_le32(b + HEAD_LEN, hash);
	put_le64(b + HEAD_LEN + 4, keyspace_date_ns(fs->keys));
	return object_txn_xattr(fs->keys, t, id, bytes_text(OBJECT_XATTR_LINKS), bytes_of(b, len));
}

static void txn_count_move(struct fs *fs, struct txn *t, uint64_t dir, const struct object *o)
{
	const bool has_moved = S_ISDIR(o->mode) ? o->rdev : o->flags & OBJECT_MOVED;
	struct key k;

	key_u64(&k, KEY_OBJECT, dir);
	if (has_moved || o->btime_ns < fs_now(fs) - NEW_NS)
		txn_add(t, &k, OBJECT_OFF_CHANGE, FILES_MOVE_CHANGES);
}

enum vs_err date_txn_name(struct fs *fs, struct txn *t, uint64_t dir, struct bytes name,
			  uint64_t id, struct object *o)
{
	uint8_t head[HEAD_LEN];

	txn_count_move(fs, t, dir, o);
	if (S_ISDIR(o->mode))
		o->rdev = keyspace_date_ns(fs->keys);
	if (!S_ISREG(o->mode))
		return VS_OK;
	o->flags |= OBJECT_MOVED | OBJECT_HAS_XATTR;
	if (o->nlink > 1)
		return txn_link(fs, t, id, hash_name(dir, name));
	put_le64(head, keyspace_date_ns(fs->keys));
	return object_txn_xattr(fs->keys, t, id, bytes_text(OBJECT_XATTR_LINKS),
				bytes_of(head, sizeof head));
}

enum vs_err files_date_of_name(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id,
			       int64_t *time_ns)
{
	const uint32_t hash = hash_name(dir, name);
	uint8_t b[LINKS_LEN];
	size_t len;
	const enum vs_err err = load_links(fs, id, b, &len);
	int64_t linked_ns = (int64_t)get_le64(b);

	for (size_t at = HEAD_LEN; at < len; at += LINK_LEN)
		if (get_le32(b + at) == hash)
			linked_ns = (int64_t)get_le64(b + at + 4);
	if (linked_ns > *time_ns)
		*time_ns = linked_ns;
	return err;
}
