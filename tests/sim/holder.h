/* holder: a mount that queues changes in a volume, on a client, a confined client or a member. */
#ifndef VS_TESTS_HOLDER_H
#define VS_TESTS_HOLDER_H

#include "engine/object/object_delegation.h"
#include "engine/repair/object_check.h"
#include "tests/sim/tenant.h"

enum { FIRST_MODE = 0644, QUEUED_MODE = 0600, LATER_MODE = 0640, OWNER = 7, MTIME_NS = 12345 };
enum { AWAY_MS = SESSION_MS + 10000, PAUSE_MS = AWAY_MS + 10000, FILE_LEN = 5000 };
enum variant { CLIENT = 0, CONFINED = 1, MEMBER = 2, FSYNC = 4 };

static struct tenant t;
static struct group *const g = &t.g;
static uint32_t holder, dirs;
static bool queues_all; /* durability=fsync */
static uint64_t dir, file;
static struct vfs_handle *handle;

static inline int set_up(void **state)
{
	const enum variant variant = *(const enum variant *)*state;

	begin(g);
	holder = variant & MEMBER ? g->member : A;
	queues_all = variant & FSYNC;
	dirs = 0;
	t.store = replica_store(mesh_replica(g->m, 1));
	t.keys = replica_keyspace(mesh_replica(g->m, 1));
	add_volume(&t, "own", &t.own);
	t.own.limit = (struct volume_usage){.bytes = 1u << 30, .files = 1u << 20};
	OK(volume_resize(t.keys, &t.own));
	mesh_stop(g->m, holder);
	if (variant & CONFINED)
		mesh_confine_client(g->m, A, volume_tag(t.own.id, t.own.created_ns));
	g->durability = queues_all ? FS_DURABILITY_FSYNC : FS_DURABILITY_CLOSE;
	mesh_start(g->m, holder);
	OK(vfs_fresh(g->fs[holder]));
	pass_ms(2000);
	g->c.of_program = true;
	return 0;
}

static inline void say(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

static inline int tear_down(void **state)
{
	(void)state;
	OK(vfs_fresh(g->fs[g->other]));
	OK(object_check(replica_store(mesh_replica(g->m, g->other)),
			&(struct object_check_config){.say = say},
			&(struct object_check_result){0}));
	mesh_free(g->m);
	return 0;
}

/* --- the holder --- */

static inline enum vs_err set(uint32_t id, struct vfs_setattr s)
{
	OK(cache_fresh(g->fs[id], file, 0, NULL));
	return vfs_setattr(g->fs[id], &g->c, file, &s, &(struct vfs_attr){0});
}

static inline enum vs_err set_mode(uint32_t id, uint32_t mode)
{
	return set(id, (struct vfs_setattr){.set = VFS_SET_MODE, .mode = mode});
}

static inline enum vs_err make_in_dir(uint32_t id, const char *name)
{
	OK(cache_fresh(g->fs[id], dir, 0, NULL));
	return vfs_make(g->fs[id], &g->c, dir, bytes_text(name), S_IFDIR | 0755, 0,
			&(struct vfs_attr){0});
}

/* A directory that was recalled is not delegated again soon. */
static inline void new_dir(void)
{
	struct vfs_attr a = {0};
	char name[16];

	snprintf(name, sizeof name, "d%u", dirs++);
	OK(vfs_fresh(g->fs[holder]));
	OK(vfs_make(g->fs[holder], &(struct vfs_call){0}, t.own.id, bytes_text(name),
		    S_IFDIR | 0755, 0, &a));
	dir = a.id;
}

static inline void create(const char *name, uint32_t flags)
{
	struct vfs_attr a = {0};

	OK(vfs_create(g->fs[holder], &g->c, dir, bytes_text(name), FIRST_MODE,
		      VFS_OPEN_WRITE | flags, &handle, &a));
	file = a.id;
}

/* Make "done" and "sub", and leave "f" open.  "f" is queued, and with durability=fsync all are. */
static inline void fill(void)
{
	struct fs *fs = g->fs[holder];

	burst(g, holder, dir);
	g->c.index = 0;
	(void)write_file(g, holder, dir, "draft", FILE_LEN);
	OK(vfs_rename(fs, &g->c, dir, bytes_text("draft"), dir, bytes_text("done"), 0));
	OK(make_in_dir(holder, "sub"));
	assert_int_equal(g->c.index == 0, queues_all);
	g->c.index = 0;
	create("f", VFS_OPEN_EXCL);
	OK(vfs_write(fs, &g->c, handle, 0, "x", 1, false));
	OK(set(holder, (struct vfs_setattr){.set = VFS_SET_MTIME, .mtime_ns = MTIME_NS}));
	OK(set(holder, (struct vfs_setattr){.set = VFS_SET_UID, .uid = OWNER}));
	OK(set_mode(holder, QUEUED_MODE));
	OK(vfs_setxattr(fs, &g->c, file, bytes_text("user.a"), bytes_text("b"), 0));
	assert_int_equal(g->c.index, 0);
}

static inline void queue(void)
{
	new_dir();
	fill();
}

static inline enum vs_err finish(void)
{
	const enum vs_err err = vfs_flush(g->fs[holder], &g->c, handle);

	vfs_release(g->fs[holder], handle);
	return err;
}

static inline void kill_mount(uint32_t id)
{
	mesh_cut(g->m, id, true);
	mesh_kill(g->m, id, ENV_MEM_LOSE);
}

static inline void restart_mount(uint32_t id)
{
	mesh_cut(g->m, id, false);
	mesh_start(g->m, id);
	pass_ms(3000);
	if (mesh_wants_renewal(g->m, id))
		mesh_renew(g->m, id);
}

/* --- the others --- */

static inline bool exists(uint32_t id, const char *name)
{
	const enum vs_err err = look_up(g, id, dir, name, &(struct vfs_attr){0});

	if (err)
		assert_int_equal(err, VS_ERR_NOENT);
	return !err;
}

/* The byte that fills the file. */
static inline char letter_of(uint32_t id, const char *name, size_t len)
{
	static char data[FILE_LEN + 1];
	struct vfs_handle *h;
	struct vfs_attr a = {0};
	size_t got;

	OK(look_up(g, id, dir, name, &a));
	h = open_file(g, id, a.id, VFS_OPEN_NOATIME);
	OK(vfs_read(g->fs[id], h, 0, data, sizeof data, &got));
	vfs_release(g->fs[id], h);
	assert_int_equal(got, len);
	assert_memory_equal(data, data + 1, len - 1);
	return data[0];
}

static inline void see_by_lookup(uint32_t id)
{
	struct vfs_attr a = {0};

	OK(look_up(g, id, dir, "f", &a));
	assert_int_equal(a.mode, S_IFREG | QUEUED_MODE);
	assert_int_equal(a.uid, OWNER);
}

static inline bool count_entry(void *count, const struct vfs_dirent *d)
{
	(void)d;
	++*(uint32_t *)count;
	return true;
}

static inline void see_by_listing(uint32_t id)
{
	uint32_t count = 0;

	OK(cache_fresh(g->fs[id], dir, 0, NULL));
	OK(vfs_readdir(g->fs[id], dir, 2, NULL, false, count_entry, &count));
	assert_int_equal(count, 3);
}

static inline void see_by_getattr(uint32_t id)
{
	struct vfs_attr a = {0};

	OK(cache_fresh(g->fs[id], dir, 0, NULL));
	OK(vfs_getattr(g->fs[id], dir, &a));
	assert_int_equal(a.size, 3);
	assert_int_equal(a.nlink, 3);
}

static inline void see_by_reading(uint32_t id)
{
	assert_int_equal(letter_of(id, "done", FILE_LEN), 'd');
	assert_false(exists(id, "draft"));
}

static inline void expect_complete(uint32_t mode)
{
	struct vfs_attr a = {0};

	OK(look_up(g, B, dir, "f", &a));
	assert_int_equal(a.mode, S_IFREG | mode);
	assert_int_equal(a.mtime_ns, MTIME_NS);
	assert_int_equal(letter_of(B, "f", 1), 'x');
	see_by_reading(B);
	see_by_getattr(B);
}

/* On a member, without any recall. */
static inline struct keyspace *stored_keys(void)
{
	OK(vfs_fresh(g->fs[g->other]));
	return replica_keyspace(mesh_replica(g->m, g->other));
}

struct key_count {
	uint64_t session;
	uint32_t delegations, numbers;
};

static inline enum vs_err count_key(void *arg, struct bytes key, struct bytes value)
{
	struct key_count *c = arg;

	(void)value;
	if (key.len > 8 && get_be64((const uint8_t *)key.p + key.len - 8) == c->session)
		++*(key.len == DELEGATION_KEY_LEN ? &c->delegations : &c->numbers);
	return VS_OK;
}

static inline struct key_count keys_of(uint64_t session)
{
	struct key_count c = {.session = session};

	OK(keyspace_walk_kind(stored_keys(), KEY_LEASE, count_key, &c));
	return c;
}

#define ON(test, how) \
	((struct CMUnitTest){#test " " #how, test, set_up, tear_down, &(enum variant){how}})
#define BOTH_WAYS(test, where) ON(test, where), ON(test, where | FSYNC)
#define ON_ALL(test) BOTH_WAYS(test, CLIENT), BOTH_WAYS(test, CONFINED), BOTH_WAYS(test, MEMBER)

#endif
