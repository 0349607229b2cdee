/*
 * tenant: a member with two volumes, and a modified client that is confined to one of them.
 *
 * All names, data and attributes outside that volume contain SECRET.  Each message to the client is
 * checked for it, and for keys and ids that are not the client's.
 */
#ifndef VS_TESTS_TENANT_H
#define VS_TESTS_TENANT_H

#include "consensus/wire/wire.h"
#include "engine/object/object_reserve.h"
#include "engine/volume/volume.h"
#include "engine/volume/volume_view.h"
#include "tests/sim/client_group.h"

#define SECRET "SECRET"
#define TENANT_BYTES (2u << 20)
#define TENANT_FILES 100u
#define TENANT_CEILING (UINT64_C(3) * TENANT_BYTES)
#define SHARED_LEN (128u << 10)
#define STRANGER (WIRE_SESSION_BIT | 99) /* a session that has marks outside */

struct tenant {
	struct group g;
	struct store *store;
	struct keyspace *keys; /* the member's */
	struct volume own, other;
	uint64_t secret_file, shared_file; /* in the other volume; own has a clone of the second */
	uint64_t session, generation, sequence;
	struct wire *wire; /* NULL: it is not connected */
	_Atomic uint64_t queued_bytes;
};

static inline void commit(struct tenant *t, struct txn *txn)
{
	OK(replica_propose(mesh_replica(t->g.m, 1), txn, &(struct txn_result){0}));
	txn_fini(txn);
}

static inline void add_volume(struct tenant *t, const char *name, struct volume *v)
{
	const struct object top = {.mode = S_IFDIR | 0777, .nlink = 2, .parent = OBJECT_ROOT};
	uint64_t cookie;
	struct txn txn;

	*v = (struct volume){.limit = {TENANT_BYTES, TENANT_FILES, TENANT_CEILING}};
	snprintf(v->name, sizeof v->name, "%s", name);
	OK(volume_begin(t->store, v));
	OK(keyspace_new_ids(t->keys, 1, &cookie));
	txn_init(&txn);
	volume_txn_publish(&txn, v, &top, cookie, 1);
	commit(t, &txn);
	OK(volume_get(t->keys, v->id, v));
}

static inline void fill_with_secret(uint8_t *data, size_t len)
{
	for (size_t n = 0; n < len; n++)
		data[n] = (uint8_t)SECRET[n % strlen(SECRET)];
}

/* A file with data, attributes and a reservation, which another session has marked. */
static inline uint64_t add_secret(struct tenant *t, uint64_t dir, const char *name, size_t len)
{
	static uint8_t data[100000];
	const struct object_lock lock = {.session = STRANGER, .flock = true, .end = UINT64_MAX};
	struct fs *fs = t->g.fs[1];
	struct vfs_handle *h;
	struct vfs_attr a;
	struct txn txn;
	struct key k;

	fill_with_secret(data, sizeof data);
	OK(vfs_create(fs, &t->g.c, dir, bytes_text(name), 0644, VFS_OPEN_WRITE, &h, &a));
	OK(vfs_write(fs, &t->g.c, h, 0, data, len, false));
	OK(vfs_flush(fs, &t->g.c, h));
	OK(vfs_fallocate(fs, &t->g.c, h, 0, 1u << 20, 8192));
	OK(vfs_flush(fs, &t->g.c, h));
	vfs_release(fs, h);
	OK(vfs_setxattr(fs, &t->g.c, a.id, bytes_text("user.small"), bytes_of(data, 20), 0));
	OK(vfs_setxattr(fs, &t->g.c, a.id, bytes_text("user.large"), bytes_of(data, 9000), 0));
	txn_init(&txn);
	OK(object_txn_lock(t->keys, &txn, a.id, &lock, false, &(bool){false}));
	key_u64_u64(&k, KEY_PENDING_CONTENT, STRANGER, a.id + 1);
	txn_put(&txn, &k, bytes_of(data, KEY_HOLD_LEN));
	commit(t, &txn);
	return a.id;
}

static inline void share_file(struct tenant *t)
{
	struct fs *fs = t->g.fs[1];
	struct vfs_handle *from, *to;
	struct vfs_attr a;
	uint64_t copied;

	t->shared_file = write_file(&t->g, 1, t->other.id, "shared", SHARED_LEN);
	from = open_file(&t->g, 1, t->shared_file, VFS_OPEN_NOATIME);
	OK(vfs_create(fs, &t->g.c, t->own.id, bytes_text("clone"), 0644, VFS_OPEN_WRITE, &to, &a));
	OK(vfs_copy(fs, &t->g.c, from, 0, to, 0, SHARED_LEN, &copied));
	assert_int_equal(copied, SHARED_LEN);
	OK(vfs_flush(fs, &t->g.c, to));
	vfs_release(fs, to);
	vfs_release(fs, from);
}

static inline void tenant_begin(struct tenant *t, uint64_t seed)
{
	const struct mesh_config mc = {.count = 1,
				       .timeout_ms = 30000,
				       .lease_ms = SESSION_MS,
				       .seed = seed,
				       .up = up,
				       .down = down,
				       .arg = &t->g};

	*t = (struct tenant){.g = {.dirty_bytes = FS_DIRTY_MIN, .recovered_s = 5},
			     .session = WIRE_SESSION_BIT | 1};
	coop_begin(seed, 30);
	mesh_new_with(&mc, &t->g.m);
	OK(vfs_fresh(t->g.fs[1]));
	pass_ms(3000);
	t->store = replica_store(mesh_replica(t->g.m, 1));
	t->keys = store_keyspace(t->store);
	add_volume(t, "other" SECRET, &t->other);
	add_volume(t, "own", &t->own);
	(void)add_secret(t, OBJECT_ROOT, SECRET, 70000);
	(void)add_secret(t, make_dir(&t->g, 1, "dir" SECRET), SECRET, 100);
	t->secret_file = add_secret(t, t->other.id, SECRET, 100000);
	share_file(t);
	OK(fs_sync(t->g.fs[1]));
	mesh_prepare_client(t->g.m, A, 1, false);
	mesh_confine_client(t->g.m, A, volume_tag(t->own.id, t->own.created_ns));
}

/* --- what is not the tenant's --- */

static inline bool is_own_id(struct tenant *t, uint64_t id)
{
	uint64_t volume;

	OK(volume_of(t->keys, id & ~OBJECT_OWNER_BIT, &volume));
	return volume == t->own.id;
}

static inline bool is_own_key(struct tenant *t, struct bytes key)
{
	const char kind = *(const char *)key.p;

	if (strchr("OEDXARGLIWF", kind))
		return is_own_id(t, key_id(key));
	if (kind == KEY_SNAPSHOT)
		return is_own_id(t, key_id(key) >> SNAPSHOT_ID_BITS);
	if (!strchr(OBJECT_SESSION_KINDS, kind) || key.len != 17)
		return false;
	if (get_be64((const uint8_t *)key.p + 9))
		return is_own_id(t, get_be64((const uint8_t *)key.p + 9));
	return key_id(key) != STRANGER; /* a lock epoch */
}

static inline void expect_own_key(struct tenant *t, struct bytes key)
{
	if (!is_own_key(t, key) && bytes_cmp(key, bytes_text(KEY_NEXT_ID)) &&
	    bytes_cmp(key, bytes_text(KEY_RESERVED_SUM)) && !key_is_split_blocks(key))
		fail_msg("the tenant has seen a key '%c' of id %llu", *(const char *)key.p,
			 (unsigned long long)key_id(key));
}

static inline void expect_no_secret(struct bytes b)
{
	if (b.len && memmem(b.p, b.len, SECRET, strlen(SECRET)))
		fail_msg("a secret has got out");
}

struct foreign_state {
	struct tenant *tenant;
	uint64_t hash;
};

static inline enum vs_err hash_if_foreign(void *arg, struct bytes key, struct bytes value)
{
	struct foreign_state *s = arg;

	if (!is_own_key(s->tenant, key))
		s->hash += checksum_xxh3(key.p, key.len) * (checksum_xxh3(value.p, value.len) | 1);
	return VS_OK;
}

static inline uint64_t foreign_hash(struct tenant *t)
{
	struct foreign_state s = {t, 0};

	for (const char *kind = "OEDXARGLWFK" OBJECT_SESSION_KINDS; *kind; kind++)
		OK(keyspace_walk_kind(t->keys, (enum key_kind)kind[0], hash_if_foreign, &s));
	return s.hash;
}

static inline void check_message(struct tenant *t, const struct wire_message *m, uint8_t request)
{
	const bool has_ranges = m->kind == WIRE_REPLY && !m->status &&
				(request == WIRE_FETCH || request == WIRE_BARRIER);
	struct reader r = wire_reader(m);
	struct wire_range range;
	struct txn_reader items;
	struct bytes key, value;
	struct txn_item it;

	expect_no_secret(bytes_of(m->body.p, m->body.len));
	while (has_ranges && r.off < r.len && wire_range_decode(&r, &range))
		while (wire_range_next(&range, &key, &value))
			expect_own_key(t, key);
	if (m->kind == WIRE_CHANGE || m->kind == WIRE_OWN_CHANGE) {
		(void)reader_le64(&r);
		OK(txn_reader_init(&items, wire_rest(&r)));
		while (!txn_reader_next(&items, &it))
			expect_own_key(t, it.key);
	}
	for (; m->kind == WIRE_GRANT && r.off < r.len; (void)reader_u8(&r))
		assert_true(is_own_id(t, reader_le64(&r)));
	if (m->kind == WIRE_RECALL || m->kind == WIRE_REFUSED)
		assert_true(is_own_id(t, reader_le64(&r)));
}

/* --- its connection --- */

static inline void tenant_disconnect(struct tenant *t)
{
	if (t->wire)
		wire_free(t->wire);
	t->wire = NULL;
}

/* The caller frees the reply.  NULL: the member has closed the connection. */
static inline struct wire_message *exchange(struct tenant *t, uint8_t kind, struct bytes body,
					    size_t data_len)
{
	struct wire_message *m = wire_message_new(kind, body.len);

	assert_non_null(m);
	writer_bytes(&m->body, body.p, body.len);
	m->data_len = (uint32_t)data_len;
	wire_queue(t->wire, m);
	wire_flush(t->wire);
	for (; !wire_receive(t->wire, &m); free(m)) {
		check_message(t, m, kind);
		if (m->kind == WIRE_REPLY)
			return m;
	}
	tenant_disconnect(t);
	return NULL;
}

/* VS_ERR_END: the member has closed the connection. */
static inline enum vs_err status_and_free(struct wire_message *reply)
{
	const enum vs_err status = reply ? reply->status : VS_ERR_END;

	free(reply);
	return status;
}

static inline enum vs_err tenant_attach(struct tenant *t)
{
	const struct client_config config = mesh_client_config(t->g.m, A, 1);
	uint8_t body[36 + WIRE_POSITION_LEN] = {WIRE_VERSION};
	char why[CHANNEL_WHY_MAX];
	struct channel *channel;
	enum vs_err err;

	OK(config.dialer.dial(config.dialer.arg, config.seed[0], &channel, why));
	OK(wire_new(channel, &t->queued_bytes, &t->wire));
	put_le64(body + 12, t->session);
	put_le64(body + 20, ++t->generation);
	err = status_and_free(exchange(t, WIRE_ATTACH, bytes_of(body, sizeof body), 0));
	if (err)
		tenant_disconnect(t);
	return err;
}

static inline enum vs_err tenant_propose(struct tenant *t, struct bytes meta, struct bytes data,
					 bool use_reserve)
{
	const size_t table_len = 4 * (size_t)checksum_blocks(data.len);
	const size_t len = 9 + meta.len + table_len + data.len;
	struct writer w = writer_of(malloc(len), len);
	enum vs_err err;

	vs_assert(w.p);
	writer_le64(&w, ++t->sequence);
	writer_u8(&w, use_reserve);
	writer_bytes(&w, meta.p, meta.len);
	checksum_table(data.p, data.len, writer_take(&w, table_len));
	writer_bytes(&w, data.p, data.len);
	err = status_and_free(exchange(t, WIRE_PROPOSE, bytes_of(w.p, len), data.len));
	free(w.p);
	return err;
}

#endif
