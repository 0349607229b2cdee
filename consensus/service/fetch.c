/*
 * fetch: the requests that read.  A reply also brings what the client is likely to read next: with
 * a record its xattrs, locks, delegation and first extents, with names the objects that they stand
 * for, with a listing those of its subdirectories, with a file's owners those of the next files,
 * and during a scan the objects that were created at about the same time.
 */
#include "consensus/service/service_int.h"

#include "engine/base/shared.h"
#include "engine/object/object_owner.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/chunk_record.h"
#include "engine/store/store_tier.h"

#include <stdlib.h>
#include <sys/stat.h>

#define PAGE_PAIRS 128u  /* of a scan, and of a directory that is fetched as a whole */
#define NAMES_PAIRS 512u /* up to so many names come with the first lookup */
#define NEAR_PAIRS 16u   /* around one key, and of each kind beside a record */
#define RANGE_BYTES (64u << 10)
#define REPLY_BYTES (512u << 10) /* nothing more is added unasked */
#define SCAN_OBJECTS 4u          /* granted in a run of ids and the one before: the client scans */
#define SETTLED_NS INT64_C(1000000000)
#define PAGE_BYTES 4096u
#define OBJECTS_MAX (PAGE_PAIRS + WIRE_WANTED_MAX + 1)

struct fetch {
	struct connection *connection;
	struct keyspace *keys;
	struct wire_message *reply;
	enum vs_err err;
	uint64_t mark;
	/* The range being added. */
	size_t start;
	uint32_t pairs_left;
	bool is_cut;
	bool may_cache; /* each range is of the present state, and within one cached prefix */
	/* To be granted. */
	uint32_t object_count;
	uint64_t objects[OBJECTS_MAX];
	/* The directories among them that the client did not have. */
	uint32_t dir_count;
	struct {
		uint64_t id, entries;
	} dirs[OBJECTS_MAX];
};

static void fetch_begin(struct fetch *f, struct connection *c, uint64_t id)
{
	struct service *s = c->service;

	f->connection = c;
	f->keys = connection_keys(c);
	f->reply = wire_message_new(WIRE_REPLY, 1024);
	f->err = f->reply ? VS_OK : VS_ERR_NOMEM;
	f->is_cut = false;
	f->may_cache = true;
	f->object_count = f->dir_count = 0;
	mutex_lock(&s->mutex);
	f->mark = watch_mark(s);
	/* Before the read, because the client uses the result also if it must not cache it. */
	if (id)
		(void)watch_add(c, id, WATCH_RECORD | WATCH_SEEN);
	mutex_unlock(&s->mutex);
}

/* --- ranges --- */

static bool add_pair(void *arg, struct bytes key, struct bytes value)
{
	struct fetch *f = arg;

	f->is_cut = !f->pairs_left || f->reply->body.len - f->start > RANGE_BYTES;
	if (f->is_cut || (f->err = wire_message_reserve(&f->reply, 4 + key.len + value.len)))
		return false;
	f->pairs_left--;
	writer_le16(&f->reply->body, (uint16_t)key.len);
	writer_le16(&f->reply->body, (uint16_t)value.len);
	writer_bytes(&f->reply->body, key.p, key.len);
	writer_bytes(&f->reply->body, value.p, value.len);
	return true;
}

/* Returns where the range begins in the reply.  Afterwards f->is_cut says whether more follows. */
static size_t add_range(struct fetch *f, const struct key *prefix, const struct key *from,
			uint32_t pairs)
{
	const size_t head_len = WIRE_RANGE_HEADER_LEN + from->len;
	enum vs_err err;
	uint8_t *head;

	if (f->err || (f->err = wire_message_reserve(&f->reply, head_len)))
		return 0;
	f->start = f->reply->body.len;
	f->reply->body.len += head_len;
	f->pairs_left = pairs;
	f->is_cut = false;
	err = keyspace_scan(f->keys, prefix, from, add_pair, f);
	f->err = f->err ? f->err : err;
	head = f->reply->body.p + f->start;
	head[0] = f->is_cut ? 0 : WIRE_RANGE_LAST;
	put_le16(head + 1, from->len);
	memcpy(head + 3, from->b, from->len);
	put_le32(head + 3 + from->len, (uint32_t)(f->reply->body.len - f->start - head_len));
	return f->start;
}

static size_t add_kind(struct fetch *f, enum key_kind kind, uint64_t id, uint32_t pairs)
{
	struct key prefix;

	key_u64(&prefix, kind, id);
	return add_range(f, &prefix, &prefix, pairs);
}

/* It is valid until the next range is added.  False: there was an error. */
static bool range_at(const struct fetch *f, size_t start, struct wire_range *out)
{
	struct reader r;

	if (f->err)
		return false;
	r = reader_of(f->reply->body.p + start, f->reply->body.len - start);
	return wire_range_decode(&r, out);
}

/* --- what goes with them --- */

static void want_grant(struct fetch *f, uint64_t id)
{
	if (f->object_count < OBJECTS_MAX && !connection_admit_id(f->connection, id))
		f->objects[f->object_count++] = id;
}

static void add_object(struct fetch *f, uint64_t id)
{
	struct bytes key, value;
	struct wire_range range;
	struct object o;

	if (!range_at(f, add_kind(f, KEY_OBJECT, id, 1), &range) ||
	    !wire_range_next(&range, &key, &value) || object_decode(value, &o))
		return;
	want_grant(f, id);
	if (S_ISDIR(o.mode) && f->dir_count < OBJECTS_MAX) {
		f->dirs[f->dir_count].id = id;
		f->dirs[f->dir_count++].entries = o.entries;
	}
	(void)add_kind(f, KEY_XATTR, id, NEAR_PAIRS);
	(void)add_kind(f, KEY_LOCK, id, NEAR_PAIRS);
	(void)add_kind(f, KEY_LEASE, id, 1);
	if (S_ISREG(o.mode) && o.content)
		(void)add_kind(f, KEY_EXTENT, o.content, NEAR_PAIRS);
}

static bool is_cached(struct connection *c, uint64_t id)
{
	const uint8_t *flags;
	bool cached;

	mutex_lock(&c->service->mutex);
	flags = watch_find(c, id);
	cached = flags && *flags & WATCH_CACHED;
	mutex_unlock(&c->service->mutex);
	return cached;
}

static void add_unless_cached(struct fetch *f, uint64_t id)
{
	if (is_cached(f->connection, id))
		want_grant(f, id);
	else if (!f->err && f->reply->body.len < REPLY_BYTES)
		add_object(f, id);
}

/* A grant of an object that is still changing would delay its writer. */
static bool is_settled(struct fetch *f, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return !object_get(f->keys, id, &raw, &o) && !o.session &&
	       o.ctime_ns < (int64_t)keyspace_now_ns(f->connection->service->keys) - SETTLED_NS;
}

/* How many objects the client has been granted in the run of ids that begins at first. */
static uint32_t count_granted(struct connection *c, uint64_t first)
{
	const uint8_t *flags;
	uint32_t count = 0;

	mutex_lock(&c->service->mutex);
	flags = watch_find(c, first);
	for (uint32_t n = 0; flags && n < WATCH_IDS; n++)
		count += (flags[n] & WATCH_CACHED) && (flags[n] & WATCH_OBJECT);
	mutex_unlock(&c->service->mutex);
	return count;
}

/* Cached ones are granted again, because their grants may have ended with the member's lease. */
static void add_with_neighbours(struct fetch *f, uint64_t id)
{
	struct connection *c = f->connection;
	const uint64_t first = id - id % WATCH_IDS;

	add_unless_cached(f, id);
	/* A file that others are changing is asked for again and again, and is no sign of a scan.
	 */
	if (count_granted(c, first) + count_granted(c, first - WATCH_IDS) < SCAN_OBJECTS ||
	    !lease_covers(c->service->cfg.lease, c->party, id).object)
		return;
	for (uint32_t n = 0; n < WATCH_IDS; n++)
		if (first + n != id && is_settled(f, first + n))
			add_unless_cached(f, first + n);
}

/* The names and objects of the page of a listing at `start`.  Only the first was asked for. */
static void add_listed(struct fetch *f, uint64_t dir, size_t start, bool is_whole)
{
	struct wire_range page;
	struct key prefix, k;
	size_t off = 0;

	key_u64(&prefix, KEY_ENTRY, dir);
	if (is_whole)
		(void)add_range(f, &prefix, &prefix, NAMES_PAIRS);
	if (!range_at(f, start, &page))
		return;
	for (const size_t first = (size_t)(page.pairs.p - f->reply->body.p); !f->err;
	     off = page.pairs.off) {
		struct bytes key, value, name;
		struct object_entry e;

		page.pairs.p = f->reply->body.p + first;
		page.pairs.off = off;
		if (!wire_range_next(&page, &key, &value) ||
		    object_dirent_decode(key, value, &e, &name))
			break;
		key_u64_name(&k, KEY_ENTRY, dir, name);
		if (!is_whole)
			(void)add_range(f, &prefix, &k, 1);
		if (!start || is_settled(f, e.object))
			add_unless_cached(f, e.object);
	}
}

/* Fill the page up with whole listings of subdirectories, the nearest first. */
static void add_subdirectories(struct fetch *f)
{
	uint64_t listed = f->object_count;

	for (uint32_t n = 0; n < f->dir_count && !f->err && f->reply->body.len < REPLY_BYTES; n++) {
		size_t start;

		if (f->dirs[n].entries > PAGE_PAIRS || listed + f->dirs[n].entries > PAGE_PAIRS ||
		    !is_settled(f, f->dirs[n].id))
			continue;
		listed += f->dirs[n].entries;
		start = add_kind(f, KEY_DIRENT, f->dirs[n].id, PAGE_PAIRS);
		add_listed(f, f->dirs[n].id, start, !f->is_cut);
	}
}

static void add_cached(struct fetch *f, const struct key *prefix, const struct key *first,
		       bool one_key)
{
	const uint8_t kind = prefix->b[0];
	const uint64_t id = key_id(key_bytes(prefix));
	struct object_entry e;
	bool is_whole;

	if (kind == KEY_OBJECT) {
		add_object(f, id);
		return;
	}
	(void)add_range(f, prefix, prefix, kind == KEY_ENTRY ? NAMES_PAIRS : PAGE_PAIRS);
	is_whole = !f->is_cut;
	if (!f->err && !is_whole && first->len > prefix->len) {
		f->reply->body.len = 0;
		(void)add_range(f, prefix, first, one_key ? NEAR_PAIRS : PAGE_PAIRS);
	}
	if (kind == KEY_DIRENT) {
		add_listed(f, id, 0, is_whole);
		add_subdirectories(f);
	} else if (kind == KEY_LEASE) { /* it precedes the read of the record */
		add_object(f, id);
	} else if (kind == KEY_LOCK && (id & OBJECT_OWNER_BIT)) {
		/* A database has a new journal for each transaction.  The run shares one watch. */
		for (uint64_t next = id + 1; next % WATCH_IDS && !is_cached(f->connection, next);
		     next++)
			(void)add_kind(f, KEY_LOCK, next, NEAR_PAIRS);
	} else if (kind == KEY_ENTRY && one_key && first->len > prefix->len &&
		   first->len <= prefix->len + KEY_NAME_MAX &&
		   !object_lookup(f->keys, id, key_name(key_bytes(first)), &e)) {
		add_with_neighbours(f, e.object);
	}
}

/* --- replying --- */

/* Keys that did not change since the mark are current, and later changes follow the reply. */
static void allow_caching(struct fetch *f)
{
	struct reader r = wire_reader(f->reply);

	while (r.off < r.len) {
		uint8_t *flags = f->reply->body.p + r.off;
		struct wire_range range;

		if (!wire_range_decode(&r, &range))
			break;
		if (wire_cached_prefix(range.from) &&
		    !watch_changed_since(f->connection->service, key_id(range.from), f->mark) &&
		    watch_add(f->connection, key_id(range.from), WATCH_READ))
			*flags |= WIRE_RANGE_CACHEABLE;
	}
}

static void fetch_reply(struct fetch *f, const struct wire_message *request)
{
	struct connection *c = f->connection;
	struct service *s = c->service;

	/* The store shows a transaction just before it is reported. */
	if (!f->err)
		f->err = node_wait(s->cfg.node, store_last_index(s->cfg.store));
	if (f->err) {
		free(f->reply);
		reply_status(c, request, f->err);
		return;
	}
	mutex_lock(&s->mutex);
	if (f->may_cache)
		allow_caching(f);
	grant_objects(c, f->objects, f->object_count);
	reply_queue(c, request->token, f->reply, true);
	mutex_unlock(&s->mutex);
	wire_flush(c->wire);
}

/* Of the keys that are not cached, clients need snapshots, the garbage queue, volumes, holds and
 * their own delegations. */
static bool may_read(const struct key *prefix, uint64_t snapshot)
{
	return wire_cached_prefix(key_bytes(prefix)) ||
	       (!snapshot && (prefix->b[0] == KEY_SNAPSHOT || prefix->b[0] == KEY_GARBAGE ||
			      prefix->b[0] == KEY_VOLUME || prefix->b[0] == KEY_USAGE ||
			      prefix->b[0] == KEY_UNLINKED || prefix->b[0] == KEY_LEASE));
}

/* A snapshot as the client may see it.  Another volume's is like a deleted one. */
struct snapshot_keys {
	struct keyspace *opened; /* for snapshot_keyspace_close, also after an error */
	struct volume_view view;
};

static enum vs_err VS_MUST_USE open_snapshot(struct connection *c, uint64_t id,
					     struct snapshot_keys *s, struct keyspace **out)
{
	const struct volume_view *live = &c->confinement.view;
	enum vs_err err;

	if (live->volume && volume_view_admit_snapshot(live, id))
		return VS_ERR_STALE;
	err = snapshot_keyspace_open(c->service->cfg.store, id, &s->opened);
	if (!err)
		*out = live->volume ? volume_view_init(&s->view, live->live, s->opened,
						       live->volume, live->session)
				    : s->opened;
	return err;
}

void serve_fetch(struct connection *c, const struct wire_message *request)
{
	struct reader r = wire_reader(request);
	const uint64_t snapshot = reader_le64(&r);
	const bool one_key = reader_u8(&r);
	const uint16_t prefix_len = reader_le16(&r);
	const struct bytes key = wire_rest(&r);
	struct snapshot_keys saved = {.opened = NULL};
	struct key prefix, first;
	struct fetch f;
	bool cached;

	if (r.bad || !prefix_len || prefix_len > key.len || key.len > TREE_KEY_MAX) {
		request_refuse(c, "it sent a malformed fetch");
		return;
	}
	key_set(&first, key);
	key_set(&prefix, bytes_of(key.p, prefix_len));
	if (!may_read(&prefix, snapshot)) {
		request_deny(c, request);
		return;
	}
	cached = !snapshot && wire_cached_prefix(key_bytes(&prefix));
	fetch_begin(&f, c, cached ? key_id(key) : 0);
	f.may_cache = cached;
	if (!f.err && snapshot)
		f.err = open_snapshot(c, snapshot, &saved, &f.keys);
	if (cached) {
		prefix.len = (uint16_t)wire_cached_prefix(key_bytes(&prefix));
		add_cached(&f, &prefix, &first, one_key);
	} else {
		(void)add_range(&f, &prefix, &first, one_key ? 1 : PAGE_PAIRS);
	}
	fetch_reply(&f, request);
	snapshot_keyspace_close(saved.opened);
}

/* --- barriers --- */

static void reply_with_grants(struct connection *c, const struct wire_message *request,
			      struct reader *r, uint64_t id, enum vs_err err)
{
	struct fetch f;

	fetch_begin(&f, c, 0);
	f.err = f.err ? f.err : err;
	while (r->len - r->off >= 8 && f.object_count < WIRE_WANTED_MAX)
		want_grant(&f, reader_le64(r));
	if (id && !connection_admit_id(c, id))
		add_with_neighbours(&f, id);
	fetch_reply(&f, request);
}

/* The creation of an object is not announced, and neither is what goes to /.recovered. */
static bool is_covered(struct connection *c, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return id && lease_covers(c->service->cfg.lease, c->party, id).object &&
	       !object_get(connection_keys(c), id, &raw, &o) && !(o.flags & OBJECT_IN_RECOVERED);
}

void serve_barrier(struct connection *c, const struct wire_message *request)
{
	const struct vs_cancel cancel = {connection_is_closed, c};
	struct reader r = wire_reader(request);
	const uint64_t id = reader_le64(&r);

	if (r.bad)
		request_refuse(c, "it sent a malformed barrier");
	else
		reply_with_grants(c, request, &r, id,
				  is_covered(c, id)
					  ? VS_OK
					  : lease_barrier(c->service->cfg.lease, &cancel));
}

void serve_renew(struct connection *c, const struct wire_message *request)
{
	const struct vs_cancel cancel = {connection_is_closed, c};
	struct service *s = c->service;
	const struct lease_cover cover = lease_covers(s->cfg.lease, c->party, 0);
	const bool lasts = cover.until_ms > service_now_ms(s) + cover.lease_ms / 2;
	struct reader r = wire_reader(request);

	reply_with_grants(c, request, &r, 0, lasts ? VS_OK : lease_barrier(s->cfg.lease, &cancel));
}

/* --- chunks --- */

static enum vs_err VS_MUST_USE find_chunk(struct service *s, struct chunk_id id,
					  struct key_pair *pair, struct chunk_record *out)
{
	struct key k;
	enum vs_err err;

	key_chunk(&k, id.index, id.data_off);
	err = keyspace_get(s->keys, &k, pair->value, sizeof pair->value, &pair->len);
	if (!err)
		err = kv_guard_check(&s->kv_guard, s->cfg.store, id);
	return err ? err : chunk_decode(pair_value(pair), out);
}

/* A read past the page cache saves a copy if its bytes lie in a page as they do in the log. */
static enum vs_err VS_MUST_USE add_data(struct service *s, struct wire_message **m,
					struct chunk_id id, struct log_place place, uint32_t off,
					uint32_t len, uint32_t nonblock_ms)
{
	uint8_t *room = malloc((size_t)len + PAGE_BYTES), *data;
	enum vs_err err;

	if (!room)
		return VS_ERR_NOMEM;
	data = room + (place.off + off - (uintptr_t)room) % PAGE_BYTES;
	err = store_chunk_try_read(s->cfg.store, id, off, data, len, nonblock_ms);
	if (!err) {
		(void)shared_publish(room, (size_t)len + PAGE_BYTES);
		err = wire_message_add_data(m, bytes_of(data, len));
	}
	shared_free(room);
	return err;
}

/* The checksums are those that the writer computed. */
static enum vs_err VS_MUST_USE read_blocks(struct service *s, struct chunk_id id, uint32_t off,
					   uint32_t len, uint32_t nonblock_ms,
					   struct wire_message **out)
{
	const size_t table_len = 4 * (size_t)checksum_blocks(len);
	struct chunk_record chunk;
	struct key_pair pair;
	struct wire_message *m;
	enum vs_err err = find_chunk(s, id, &pair, &chunk);

	if (err)
		return err;
	if (off > chunk.len || len > chunk.len - off)
		return VS_ERR_CORRUPT_VALUE;
	len = checksum_blocks(len) * CHECKSUM_BLOCK;
	if (len > chunk.len - off)
		len = chunk.len - off;
	m = wire_message_new(WIRE_REPLY, table_len);
	if (!m)
		return VS_ERR_NOMEM;
	writer_bytes(&m->body, chunk.table + 4 * (size_t)(off / CHECKSUM_BLOCK), table_len);
	err = add_data(s, &m, id, chunk.place, off, len, nonblock_ms);
	if (err)
		free(m);
	else
		*out = m;
	return err == VS_ERR_INTR && nonblock_ms ? VS_ERR_BUSY : err;
}

static struct chunk_id read_chunk_id(struct reader *r)
{
	struct chunk_id id = {.index = reader_le64(r)};

	id.data_off = reader_le32(r);
	return id;
}

bool is_local_read(const struct connection *c, const struct wire_message *request)
{
	struct reader r = wire_reader(request);

	return request->kind == WIRE_READ &&
	       !store_chunk_is_evicted(c->service->cfg.store, read_chunk_id(&r));
}

void serve_read(struct connection *c, const struct wire_message *request)
{
	struct reader r = wire_reader(request);
	const struct chunk_id id = read_chunk_id(&r);
	const uint32_t off = reader_le32(&r);
	const uint32_t len = reader_le32(&r);
	const uint32_t nonblock_ms = r.off < r.len ? reader_le32(&r) : 0;
	struct wire_message *m = NULL;
	uint32_t charge;
	enum vs_err err;

	if (!reader_done(&r) || off % CHECKSUM_BLOCK || !len || len > WIRE_READ_MAX) {
		request_refuse(c, "it sent a malformed read");
		return;
	}
	/* Reads that wait for an unreachable bucket must not hold back the others. */
	charge = store_chunk_is_evicted(c->service->cfg.store, id) ? 0 : len;
	if (!budget_take(&c->service->budget, charge, &(struct vs_cancel){connection_is_closed, c}))
		return;
	err = connection_admit_chunk(c, id);
	if (!err)
		err = read_blocks(c->service, id, off, len, nonblock_ms, &m);
	/* The client must hear of the change that has removed the chunk. */
	if (err == VS_ERR_NOENT &&
	    node_wait(c->service->cfg.node, store_last_index(c->service->cfg.store)))
		err = VS_ERR_NO_QUORUM;
	if (err)
		reply_status(c, request, err);
	else
		reply_send(c, request, m);
	budget_release(&c->service->budget, charge);
}

void serve_chunk(struct connection *c, const struct wire_message *request)
{
	struct reader r = wire_reader(request);
	const struct chunk_id id = read_chunk_id(&r);
	struct chunk_record chunk;
	struct wire_message *m;
	struct key_pair pair;
	enum vs_err err;

	if (!reader_done(&r)) {
		request_refuse(c, "it sent a malformed question about a chunk");
		return;
	}
	err = connection_admit_chunk(c, id);
	if (!err)
		err = find_chunk(c->service, id, &pair, &chunk);
	if (err) {
		reply_status(c, request, err);
		return;
	}
	m = wire_message_new(WIRE_REPLY, 5);
	if (m) {
		writer_le32(&m->body, chunk.len);
		writer_u8(&m->body, store_chunk_is_evicted(c->service->cfg.store, id));
	}
	reply_send(c, request, m);
}
