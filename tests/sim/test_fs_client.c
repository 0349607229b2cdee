/*
 * test_fs_client: network clients, each promise with a schedule of its own.  The simulator
 * (group_sim.h) mixes them with everything else.
 */
#include "consensus/service/session.h"
#include "fs/coherence/cache.h"
#include "fs/coherence/lock.h"
#include "fs/fs.h"
#include "fs/record/record.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MS UINT64_C(1000000)

enum { A = MESH_NODES + 1, B, LEASE_MS = 300, SESSION_MS = 10000, GRACE_MS = 8000 };

struct group {
	struct mesh *m;
	struct fs *fs[MESH_MOUNTS + 1];
	struct vfs_call c;
	uint32_t member, other; /* of client A at first, and of client B; neither leads */
};

static void up(void *arg, uint32_t id)
{
	struct group *g = arg;
	struct fs_config fc = {.replica = mesh_replica(g->m, id),
			       .dirty_bytes = FS_DIRTY_MIN,
			       .lease_ms = LEASE_MS,
			       .grace_ms = GRACE_MS};

	OK(fs_new(&fc, &g->fs[id]));
}

static void down(void *arg, uint32_t id)
{
	struct group *g = arg;

	(void)fs_free(g->fs[id]);
}

static void pass_ms(uint32_t ms)
{
	for (; ms >= 100; ms -= 100)
		usleep(100000);
}

static void begin_with(struct group *g, uint32_t nodes, bool read_only)
{
	struct mesh_config mc = {.count = nodes,
				 .timeout_ms = 30000,
				 .lease_ms = SESSION_MS,
				 .seed = 1,
				 .up = up,
				 .down = down,
				 .arg = g};

	*g = (struct group){0};
	coop_begin(1, 30);
	mesh_new_with(&mc, &g->m);
	for (uint32_t id = 1; id <= nodes; id++)
		OK(vfs_fresh(g->fs[id]));
	pass_ms(2000);
	g->member = mesh_leader(g->m) % nodes + 1;
	g->other = g->member % nodes + 1;
	mesh_prepare_client(g->m, A, g->member, read_only);
	mesh_prepare_client(g->m, B, g->other, false);
	mesh_start(g->m, A);
	mesh_start(g->m, B);
}

static void begin(struct group *g)
{
	begin_with(g, 3, false);
}

static struct client_status status_of(struct group *g, uint32_t id)
{
	struct client_status st;

	client_status(mesh_client(g->m, id), &st);
	return st;
}

static struct service_stats service_of(struct group *g, uint32_t id)
{
	struct service_stats st;

	service_stats(cluster_service(replica_cluster(mesh_replica(g->m, id))), &st);
	return st;
}

/* --- as a kernel would call --- */

static enum vs_err look_up(struct group *g, uint32_t id, uint64_t dir, const char *name,
			   struct vfs_attr *a)
{
	enum vs_err err = cache_fresh(g->fs[id], dir, 0, NULL);

	if (!err)
		err = cache_fresh_entry(g->fs[id], dir, bytes_text(name), NULL);
	return err ? err : vfs_lookup(g->fs[id], dir, bytes_text(name), a);
}

static uint64_t make_dir(struct group *g, uint32_t id, const char *name)
{
	struct vfs_attr a;

	OK(vfs_make(g->fs[id], &g->c, OBJECT_ROOT, bytes_text(name), S_IFDIR | 0755, 0, &a));
	return a.id;
}

static uint64_t write_file(struct group *g, uint32_t id, uint64_t dir, const char *name, size_t len)
{
	uint8_t *data = malloc(len + 1);
	struct vfs_handle *h;
	struct vfs_attr a;

	assert_non_null(data);
	memset(data, name[0], len);
	OK(cache_fresh(g->fs[id], dir, 0, NULL));
	OK(vfs_create(g->fs[id], &g->c, dir, bytes_text(name), 0644, VFS_OPEN_WRITE | VFS_OPEN_EXCL,
		      &h, &a));
	OK(cache_fresh(g->fs[id], a.id, 0, NULL));
	OK(vfs_write(g->fs[id], &g->c, h, 0, data, len, false));
	OK(vfs_flush(g->fs[id], &g->c, h));
	vfs_release(g->fs[id], h);
	free(data);
	return a.id;
}

static struct vfs_handle *open_file(struct group *g, uint32_t id, uint64_t file, uint32_t flags)
{
	struct vfs_handle *h;

	OK(cache_fresh(g->fs[id], file, 0, NULL));
	OK(vfs_open(g->fs[id], &g->c, file, flags, &h));
	return h;
}

static void expect_byte(struct group *g, uint32_t id, struct vfs_handle *h, uint64_t off, char want)
{
	size_t got;
	char byte;

	OK(vfs_read(g->fs[id], h, off, &byte, 1, &got));
	assert_int_equal(got, 1);
	assert_int_equal(byte, want);
}

static enum vs_err lock(struct group *g, uint32_t id, struct vfs_handle *h)
{
	struct object_lock want = {.flock = true, .write = true, .owner = 1, .end = UINT64_MAX};

	OK(vfs_fresh(g->fs[id]));
	return lock_take_with(g->fs[id], &g->c, h, &want);
}

/* Until the lease of a mount covers the object. */
static void cover(struct group *g, uint32_t id, uint64_t object)
{
	for (uint32_t n = 0; !cache_is_current(g->fs[id], object); n++) {
		assert_true(n < 1000);
		OK(cache_fresh(g->fs[id], object, 0, NULL));
		usleep(10000);
	}
}

/* --- caches --- */

struct listing {
	struct group *g;
	uint64_t dir;
	uint32_t count;
};

static bool stat_entry(void *arg, const struct vfs_dirent *d)
{
	struct listing *l = arg;
	char name[16];
	struct vfs_attr a;

	snprintf(name, sizeof name, "%.*s", (int)d->name.len, (const char *)d->name.p);
	if (*name != '.') {
		OK(look_up(l->g, A, l->dir, name, &a));
		l->count++;
	}
	return true;
}

static uint64_t requests_to_list(struct group *g, uint64_t dir, uint32_t files)
{
	const uint64_t before = status_of(g, A).requests;
	struct listing l = {g, dir, 0};

	OK(cache_fresh(g->fs[A], dir, 0, NULL));
	OK(vfs_readdir(g->fs[A], dir, 0, NULL, false, stat_entry, &l));
	assert_int_equal(l.count, files);
	return status_of(g, A).requests - before;
}

static void a_listing_is_fetched_by_pages_and_only_once(void **state)
{
	enum { FILES = 600 };
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	vfs_set_atime(g.fs[A], VFS_ATIME_NEVER, false);
	dir = make_dir(&g, B, "d");
	for (uint32_t n = 0; n < FILES; n++) {
		char name[16];

		snprintf(name, sizeof name, "f%u", n);
		(void)write_file(&g, B, dir, name, 10);
	}
	cover(&g, A, dir);
	assert_in_range(requests_to_list(&g, dir, FILES), 1, 12);
	assert_int_equal(requests_to_list(&g, dir, FILES), 0);
	mesh_free(g.m);
}

struct changer {
	struct group *g;
	uint64_t file;
	uint32_t delay_us;
};

static void *change_mode(void *arg)
{
	const struct vfs_setattr chmod = {.set = VFS_SET_MODE, .mode = 0600};
	const struct changer *c = arg;
	struct vfs_attr a;

	usleep(c->delay_us);
	OK(vfs_setattr(c->g->fs[1], &(struct vfs_call){0}, c->file, &chmod, &a));
	return NULL;
}

/* The member reads the first file of a page long before it replies. */
static void what_changes_during_its_fetch_is_not_cached(void **state)
{
	enum { FILES = 60, ROUNDS = 30 };
	struct group g;

	(void)state;
	begin_with(&g, 1, false);
	for (uint32_t round = 0; round < ROUNDS; round++) {
		struct changer changer = {&g, 0, 20 * round};
		struct vfs_attr a;
		pthread_t thread;
		char name[16];
		uint64_t dir;

		snprintf(name, sizeof name, "d%u", round);
		dir = make_dir(&g, 1, name);
		for (uint32_t n = 0; n < FILES; n++) {
			snprintf(name, sizeof name, "f%u", n);
			OK(vfs_make(g.fs[1], &g.c, dir, bytes_text(name), S_IFREG | 0644, 0, &a));
			changer.file = n ? changer.file : a.id;
		}
		assert_int_equal(pthread_create(&thread, NULL, change_mode, &changer), 0);
		(void)requests_to_list(&g, dir, FILES);
		assert_int_equal(pthread_join(thread, NULL), 0);
		OK(look_up(&g, A, dir, "f0", &a));
		assert_int_equal(a.mode & 0777, 0600);
	}
	mesh_free(g.m);
}

static void a_small_file_takes_one_proposal(void **state)
{
	struct client_status before;
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	dir = make_dir(&g, A, "d");
	cover(&g, A, dir);
	(void)write_file(&g, A, dir, "first", 4096);
	before = status_of(&g, A);
	(void)write_file(&g, A, dir, "second", 4096);
	assert_int_equal(status_of(&g, A).proposals - before.proposals, 1);
	assert_int_equal(status_of(&g, A).requests - before.requests, 2); /* and its reservation */
	mesh_free(g.m);
}

/* Each block of new ids takes space in the member's table, until the connection is closed. */
static void a_client_that_caches_too_much_begins_anew(void **state)
{
	struct group g;
	uint64_t first;

	(void)state;
	begin(&g);
	for (uint32_t n = 0; n < 20; n++) {
		OK(keyspace_new_ids(g.fs[A]->keys, STORE_ID_BLOCK, &first));
		assert_true(service_of(&g, g.member).watch_bytes <= 2u << 20);
	}
	assert_int_equal(status_of(&g, A).connections, 2);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	(void)make_dir(&g, A, "d");
	mesh_free(g.m);
}

static void a_silent_client_delays_only_changes_of_what_it_has(void **state)
{
	const struct vfs_setattr chmod = {.set = VFS_SET_MODE, .mode = 0600};
	uint64_t cached, other, began_ns;
	struct vfs_attr a;
	struct group g;

	(void)state;
	begin(&g);
	cached = make_dir(&g, B, "cached");
	other = make_dir(&g, B, "other");
	cover(&g, A, cached);
	mesh_cut(g.m, A, true);
	began_ns = coop_now_ns();
	OK(vfs_setattr(g.fs[B], &g.c, other, &chmod, &a));
	assert_true(coop_now_ns() - began_ns < 50 * MS);
	OK(vfs_setattr(g.fs[B], &g.c, cached, &chmod, &a));
	assert_false(cache_is_current(g.fs[A], cached));
	assert_true(coop_now_ns() - began_ns < 500 * MS);
	assert_int_equal(service_of(&g, g.member).unanswered_recalls, 1);
	mesh_cut(g.m, A, false);
	mesh_free(g.m);
}

static void damage_on_the_way_is_noticed(void **state)
{
	enum { LEN = 60000 };
	static char want[LEN], have[LEN];
	struct group g;

	(void)state;
	begin(&g);
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_set_link(g.m, id, A, &(struct mesh_link){.twice = 1000});
		mesh_set_link(g.m, A, id, &(struct mesh_link){.twice = 1000});
	}
	for (uint32_t n = 0; n < 100; n++) {
		const char name[] = {(char)('a' + n % 26), (char)('a' + n / 26), 0};
		struct vfs_handle *h =
			open_file(&g, A, write_file(&g, A, OBJECT_ROOT, name, LEN), 0);
		size_t got;

		memset(want, name[0], LEN);
		OK(vfs_read(g.fs[A], h, 0, have, LEN, &got));
		assert_int_equal(got, LEN);
		assert_memory_equal(have, want, LEN);
		vfs_release(g.fs[A], h);
	}
	assert_true(status_of(&g, A).connections > 10);
	mesh_free(g.m);
}

/* Each pair of a member's own mount, its two clients and another member's mount. */
static void every_mount_keeps_a_file_that_another_removes(void **state)
{
	struct vfs_handle *h[4][4];
	uint32_t mounts[] = {A, B, 0, 0};
	struct group g;

	(void)state;
	begin(&g);
	mesh_stop(g.m, B);
	mesh_prepare_client(g.m, B, g.member, false);
	mesh_start(g.m, B);
	mounts[2] = g.member;
	mounts[3] = g.other;
	for (uint32_t n = 0; n < 16; n++) {
		const uint32_t reader = mounts[n / 4], remover = mounts[n % 4];

		h[n / 4][n % 4] =
			open_file(&g, reader, write_file(&g, remover, OBJECT_ROOT, "f", 10000), 0);
		OK(vfs_unlink(g.fs[remover], &g.c, OBJECT_ROOT, bytes_text("f")));
	}
	pass_ms(4 * GRACE_MS);
	for (uint32_t n = 0; n < 16; n++) {
		expect_byte(&g, mounts[n / 4], h[n / 4][n % 4], 9000, 'f');
		vfs_release(g.fs[mounts[n / 4]], h[n / 4][n % 4]);
	}
	mesh_free(g.m);
}

struct appender {
	struct group *g;
	uint32_t id;
	uint64_t file;
	bool stop;
};

static void append_line(struct group *g, uint32_t id, uint64_t file)
{
	struct vfs_handle *h = open_file(g, id, file, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	struct vfs_call c = {0};

	OK(vfs_write(g->fs[id], &c, h, 0, "line\n", 5, false));
	OK(vfs_flush(g->fs[id], &c, h));
	vfs_release(g->fs[id], h);
}

static void *append_all_the_time(void *arg)
{
	const struct appender *a = arg;

	for (uint32_t n = 0; n < 3000 && !a->stop; n++)
		append_line(a->g, a->id, a->file);
	return NULL;
}

static void a_distant_client_gets_its_turn_to_append(void **state)
{
	struct group g;
	struct appender near = {&g, B, 0, false};
	pthread_t thread;
	uint64_t before;

	(void)state;
	begin(&g);
	near.file = write_file(&g, B, OBJECT_ROOT, "log", 10000);
	mesh_set_link(g.m, B, g.other, &(struct mesh_link){.delay_ms = 1});
	mesh_set_link(g.m, A, g.member, &(struct mesh_link){.delay_ms = 10});
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){.delay_ms = 10});
	assert_int_equal(pthread_create(&thread, NULL, append_all_the_time, &near), 0);
	before = status_of(&g, A).proposals;
	for (uint32_t n = 0; n < 5; n++)
		append_line(&g, A, near.file);
	assert_in_range(status_of(&g, A).proposals - before, 5, 20);
	assert_true(status_of(&g, B).proposals < 2000); /* it is still at work */
	near.stop = true;
	assert_int_equal(pthread_join(thread, NULL), 0);
	mesh_free(g.m);
}

/* --- failover --- */

static void isolate(struct group *g, uint32_t member, bool cut)
{
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_set_link(g->m, member, id, &(struct mesh_link){.cut = cut});
		mesh_set_link(g->m, id, member, &(struct mesh_link){.cut = cut});
	}
}

static void a_proposal_whose_reply_is_lost_happens_once(void **state)
{
	struct vfs_attr a;
	struct group g;

	(void)state;
	begin(&g);
	(void)make_dir(&g, A, "first");
	assert_int_equal(look_up(&g, A, OBJECT_ROOT, "d", &a), VS_ERR_NOENT);
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){.cut = true});
	(void)make_dir(&g, A, "d"); /* a second attempt would find the name */
	assert_int_equal(status_of(&g, A).connections, 2);
	OK(vfs_getattr(g.fs[A], OBJECT_ROOT, &a));
	assert_int_equal(a.size, 2);
	mesh_free(g.m);
}

static void a_proposal_that_is_late_does_not_happen_again(void **state)
{
	struct vfs_attr a;
	struct group g;

	(void)state;
	begin(&g);
	(void)make_dir(&g, A, "first");
	assert_int_equal(look_up(&g, A, OBJECT_ROOT, "d", &a), VS_ERR_NOENT);
	isolate(&g, g.member, true);
	(void)make_dir(&g, A, "d");
	OK(vfs_rmdir(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("d")));
	isolate(&g, g.member, false);
	pass_ms(5000);
	assert_int_equal(look_up(&g, B, OBJECT_ROOT, "d", &a), VS_ERR_NOENT);
	mesh_free(g.m);
}

static void locks_and_unsaved_data_outlive_each_member(void **state)
{
	struct vfs_handle *h, *rival;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 10000);
	h = open_file(&g, A, file, VFS_OPEN_WRITE);
	rival = open_file(&g, B, file, 0);
	OK(lock(&g, A, h));
	for (uint32_t n = 0; n < 3; n++) {
		const uint32_t member = status_of(&g, A).member;

		OK(vfs_write(g.fs[A], &g.c, h, n, "x", 1, false));
		mesh_kill(g.m, member, ENV_MEM_LOSE);
		pass_ms(3 * SESSION_MS);
		assert_int_equal(lock(&g, B, rival), VS_ERR_BUSY);
		mesh_start(g.m, member);
		OK(vfs_fresh(g.fs[mesh_leader(g.m)]));
		pass_ms(3000);
		while (mesh_wants_renewal(g.m, member)) {
			mesh_renew(g.m, member);
			pass_ms(3000);
		}
	}
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	OK(lock(&g, B, rival));
	expect_byte(&g, B, rival, 2, 'x');
	expect_byte(&g, B, rival, 3, 'f');
	vfs_release(g.fs[B], rival);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	mesh_free(g.m);
}

static void a_file_removed_during_a_failover_stays_open(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, B, OBJECT_ROOT, "f", 10000), 0);
	mesh_cut(g.m, A, true);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(4000);
	mesh_cut(g.m, A, false);
	pass_ms(4 * GRACE_MS);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

static void a_file_stays_open_while_the_session_lasts(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, B, OBJECT_ROOT, "f", 10000), 0);
	coop_pause(A, (SESSION_MS + 2000) * MS);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(SESSION_MS + 4 * GRACE_MS);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

enum mishap { CLIENT_STALLS, MEMBER_DIES, MEMBER_RESTARTS, MISHAPS };

static void an_exclusive_create_has_one_winner(void **state)
{
	(void)state;
	for (enum mishap what = 0; what < MISHAPS; what++) {
		const uint32_t flags = VFS_OPEN_WRITE | VFS_OPEN_EXCL;
		struct vfs_handle *h, *second;
		struct vfs_attr a, b;
		struct group g;
		uint64_t dir;

		begin(&g);
		dir = make_dir(&g, A, "d");
		(void)write_file(&g, B, OBJECT_ROOT, "ids", 1);
		cover(&g, A, dir);
		g.c.index = 0;
		OK(vfs_create(g.fs[A], &g.c, dir, bytes_text("f"), 0644, flags, &h, &a));
		assert_int_equal(g.c.index, 0); /* it is deferred */
		coop_pause(A, 2500 * MS);
		mesh_cut(g.m, A, true);
		if (what != CLIENT_STALLS)
			mesh_kill_process(g.m, g.member);
		if (what == MEMBER_RESTARTS)
			mesh_start(g.m, g.member);
		OK(vfs_fresh(g.fs[B]));
		assert_int_equal(vfs_create(g.fs[B], &g.c, dir, bytes_text("f"), 0644, flags,
					    &second, &b),
				 VS_ERR_EXIST);
		mesh_cut(g.m, A, false);
		OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
		OK(vfs_flush(g.fs[A], &g.c, h));
		vfs_release(g.fs[A], h);
		OK(look_up(&g, B, dir, "f", &b));
		assert_int_equal(b.id, a.id);
		assert_int_equal(b.size, 1);
		mesh_free(g.m);
	}
}

/* While A's member has no lease, B can begin to defer creates without recalling anything from A. */
static void a_new_lease_needs_a_new_announcement(void **state)
{
	const uint32_t flags = VFS_OPEN_WRITE | VFS_OPEN_EXCL;
	struct vfs_handle *h, *second;
	struct vfs_attr a;
	struct group g;
	uint64_t dir, epoch;

	(void)state;
	begin(&g);
	dir = make_dir(&g, A, "d");
	(void)write_file(&g, B, OBJECT_ROOT, "ids", 1);
	cover(&g, A, dir);
	(void)write_file(&g, A, dir, "a", 1);
	isolate(&g, g.member, true);
	cover(&g, B, dir);
	OK(replica_lease_announce(g.fs[B]->replica, dir, &epoch));
	isolate(&g, g.member, false);
	pass_ms(500);
	cover(&g, A, OBJECT_ROOT);
	cover(&g, A, dir);
	cover(&g, B, dir);
	assert_int_equal(status_of(&g, A).connections, 1);
	OK(vfs_create(g.fs[B], &g.c, dir, bytes_text("f"), 0644, flags, &h, &a));
	assert_int_equal(vfs_create(g.fs[A], &g.c, dir, bytes_text("f"), 0644, flags, &second, &a),
			 VS_ERR_EXIST);
	vfs_release(g.fs[B], h);
	mesh_free(g.m);
}

static void a_cluster_of_one_serves_clients_across_its_restart(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr a = {0};
	struct group g;

	(void)state;
	begin_with(&g, 1, false);
	h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "f", 10000), VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 10000, "x", 1, false));
	mesh_kill(g.m, 1, ENV_MEM_LOSE);
	pass_ms(2 * SESSION_MS);
	mesh_start(g.m, 1);
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	OK(look_up(&g, B, OBJECT_ROOT, "f", &a));
	assert_int_equal(a.size, 10001);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	mesh_free(g.m);
}

static void a_client_leaves_a_member_whose_disk_alone_is_full(void **state)
{
	struct group g;

	(void)state;
	begin(&g);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 1);
	pass_ms(30000); /* until the others go on without it */
	(void)write_file(&g, g.other, OBJECT_ROOT, "member", 2000000);
	(void)write_file(&g, A, OBJECT_ROOT, "client", 2000000);
	assert_int_not_equal(status_of(&g, A).member, g.member);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 0);
	mesh_free(g.m);
}

static void hang(void *arg, const char *name)
{
	(void)name;
	while (*(const bool *)arg)
		usleep(100000);
}

static void a_client_leaves_a_member_whose_disk_hangs(void **state)
{
	bool hangs = true;
	uint64_t began_ns;
	struct group g;

	(void)state;
	begin(&g);
	(void)make_dir(&g, A, "first");
	env_mem_set_sync_hook(mesh_disk(g.m, g.member), hang, &hangs);
	began_ns = coop_now_ns();
	(void)make_dir(&g, A, "d");
	assert_true(coop_now_ns() - began_ns < 6000 * MS);
	hangs = false;
	mesh_free(g.m);
}

static void an_unmount_fails_over_to_save_its_files(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "f", 10), VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
	coop_pause(g.member, 20000 * MS);
	client_hurry(mesh_client(g.m, A));
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

static void a_directory_opens_without_a_member(void **state)
{
	struct replica_ids end;
	struct group g;

	(void)state;
	begin(&g);
	mesh_cut(g.m, A, true);
	pass_ms(5000);
	OK(vfs_dir_end(g.fs[A], &end));
	mesh_free(g.m);
}

/* --- sessions --- */

static void a_client_that_returns_has_lost_only_locks_and_unsaved_data(void **state)
{
	struct vfs_handle *locked, *plain, *rival, *unsaved, *reader;
	size_t got;
	char byte;
	struct group g;
	uint64_t file;

	(void)state;
	for (uint32_t member_dies = 0; member_dies < 2; member_dies++) {
		begin(&g);
		file = write_file(&g, A, OBJECT_ROOT, "f", 10000);
		locked = open_file(&g, A, file, VFS_OPEN_WRITE);
		plain = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "g", 10000), 0);
		rival = open_file(&g, B, file, 0);
		OK(lock(&g, A, locked));
		OK(vfs_write(g.fs[A], &g.c, locked, 0, "x", 1, false));
		file = write_file(&g, A, OBJECT_ROOT, "u", 10000);
		unsaved = open_file(&g, A, file, VFS_OPEN_WRITE);
		OK(vfs_write(g.fs[A], &g.c, unsaved, 0, "x", 1, false));
		reader = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "r", 10000), 0);
		OK(lock(&g, A, reader));
		coop_pause(A, 3 * SESSION_MS * MS);
		if (member_dies)
			mesh_kill(g.m, g.member, ENV_MEM_LOSE);
		pass_ms(SESSION_MS - 1000);
		assert_int_equal(lock(&g, B, rival), VS_ERR_BUSY);
		pass_ms(SESSION_MS);
		OK(lock(&g, B, rival));
		pass_ms(2 * SESSION_MS);
		assert_int_equal(status_of(&g, A).sessions_lost, 1);
		expect_byte(&g, A, plain, 9000, 'g');
		assert_int_equal(vfs_flush(g.fs[A], &g.c, locked), VS_ERR_LOST);
		expect_byte(&g, B, rival, 0, 'f');
		assert_int_equal(vfs_read(g.fs[A], reader, 0, &byte, 1, &got), VS_ERR_LOST);
		assert_int_equal(vfs_flush(g.fs[A], &g.c, unsaved), VS_ERR_LOST);
		vfs_release(g.fs[A], reader);
		reader = open_file(&g, A, file, 0);
		expect_byte(&g, A, reader, 0, 'u');
		vfs_release(g.fs[A], reader);
		vfs_release(g.fs[A], unsaved);
		(void)write_file(&g, A, OBJECT_ROOT, "h", 10);
		vfs_release(g.fs[A], locked);
		vfs_release(g.fs[A], plain);
		vfs_release(g.fs[B], rival);
		mesh_free(g.m);
	}
}

static void an_unmount_ends_the_session_at_once(void **state)
{
	struct session s;
	struct group g;
	uint64_t id, ended = 0;

	(void)state;
	begin(&g);
	id = status_of(&g, A).session;
	(void)write_file(&g, A, OBJECT_ROOT, "f", 10);
	mesh_stop(g.m, A);
	pass_ms(100);
	OK(vfs_fresh(g.fs[1]));
	assert_int_equal(session_get(g.fs[1]->keys, id, &s), VS_ERR_NOENT);
	assert_int_equal(session_next_ended(g.fs[1]->keys, &ended), VS_ERR_END);
	mesh_free(g.m);
}

static void a_client_does_not_attach_to_a_restored_cluster(void **state)
{
	struct txn_result result;
	struct group g;
	struct key k;
	struct txn t;

	(void)state;
	begin(&g);
	key_set(&k, bytes_text("S" SESSION_KEYS "-history")); /* as cluster_forget */
	txn_init(&t);
	txn_del(&t, &k);
	OK(replica_propose(g.fs[1]->replica, &t, &result));
	txn_fini(&t);
	mesh_stop(g.m, B);
	mesh_start(g.m, B);
	OK(session_evict(g.fs[1]->keys, status_of(&g, A).session));
	assert_int_equal(vfs_fresh(g.fs[A]), VS_ERR_NO_QUORUM);
	mesh_kill(g.m, g.other % 3 + 1, ENV_MEM_LOSE); /* that is not the cause */
	for (uint32_t n = 0; n < 100; n++) {
		assert_non_null(strstr(status_of(&g, A).problem, "restored"));
		pass_ms(100);
	}
	OK(vfs_fresh(g.fs[B]));
	mesh_free(g.m);
}

/* --- who may do what --- */

static void a_read_only_client_locks_and_keeps_files_but_changes_none(void **state)
{
	const struct vfs_setattr chmod = {.set = VFS_SET_MODE, .mode = 0600};
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;
	uint64_t file;

	(void)state;
	begin_with(&g, 3, true);
	assert_false(status_of(&g, A).may_write);
	file = write_file(&g, B, OBJECT_ROOT, "f", 10000);
	h = open_file(&g, A, file, 0);
	assert_int_equal(vfs_setattr(g.fs[A], &g.c, file, &chmod, &a), VS_ERR_ROFS);
	assert_int_equal(vfs_unlink(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("f")), VS_ERR_ROFS);
	assert_int_equal(vfs_make(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("d"), S_IFDIR, 0, &a),
			 VS_ERR_ROFS);
	OK(lock(&g, A, h));
	OK(look_up(&g, B, OBJECT_ROOT, "f", &a));
	assert_int_equal(a.mode & 0777, 0644);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(4 * GRACE_MS);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	pass_ms(3000);
	OK(vfs_fresh(g.fs[1]));
	assert_int_equal(vfs_getattr(g.fs[1], file, &a), VS_ERR_NOENT);
	mesh_free(g.m);
}

static void system_keys_and_other_sessions_are_out_of_reach(void **state)
{
	struct key forbidden[6];
	struct txn_result result;
	struct key_pair pair;
	struct group g;
	struct txn t;

	(void)state;
	begin(&g);
	key_set(&forbidden[0], bytes_text("Scluster"));
	key_set(&forbidden[1], bytes_text("Kkey"));
	key_kind(&forbidden[2], KEY_LEASE);
	key_u64(&forbidden[3], KEY_SESSION, 1);
	key_u64_u64(&forbidden[4], KEY_UNLINKED, status_of(&g, B).session, 5000);
	key_u64(&forbidden[5], KEY_OBJECT, 5000); /* with a value that is no record */
	for (uint32_t n = 0; n < 6; n++) {
		if (n < 4)
			assert_int_equal(keyspace_find(g.fs[A]->keys, &forbidden[n], &pair),
					 VS_ERR_ACCES);
		txn_init(&t);
		txn_put(&t, &forbidden[n], bytes_text("planted"));
		assert_int_equal(replica_propose(g.fs[A]->replica, &t, &result), VS_ERR_ACCES);
		txn_fini(&t);
		OK(vfs_fresh(g.fs[1]));
		assert_true(keyspace_find(g.fs[1]->keys, &forbidden[n], &pair) ||
			    bytes_cmp(pair_value(&pair), bytes_text("planted")) != 0);
	}
	assert_int_equal(service_of(&g, g.member).refused_requests, 10);
	mesh_free(g.m);
}

static void *close_root(void *group)
{
	const struct vfs_setattr to = {.set = VFS_SET_MODE, .mode = 0700};
	struct group *g = group;
	struct vfs_attr a;

	vs_assert(!vfs_setattr(g->fs[A], &g->c, OBJECT_ROOT, &to, &a));
	return NULL;
}

static uint32_t root_mode(struct group *g, uint32_t id)
{
	struct vfs_attr a;

	OK(vfs_getattr(g->fs[id], OBJECT_ROOT, &a));
	return a.mode & 0777;
}

static void a_client_sees_its_own_change_when_others_do(void **state)
{
	pthread_t thread;
	struct group g;
	uint32_t leader;

	(void)state;
	begin(&g);
	leader = mesh_leader(g.m);
	cover(&g, A, OBJECT_ROOT);
	mesh_set_link(g.m, leader, g.member, &(struct mesh_link){.delay_ms = 30});
	assert_int_equal(pthread_create(&thread, NULL, close_root, &g), 0);
	while (root_mode(&g, leader) != 0700)
		usleep(1000);
	OK(cache_fresh(g.fs[A], OBJECT_ROOT, 0, NULL));
	assert_int_equal(root_mode(&g, A), 0700);
	assert_int_equal(pthread_join(thread, NULL), 0);
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_listing_is_fetched_by_pages_and_only_once),
		cmocka_unit_test(what_changes_during_its_fetch_is_not_cached),
		cmocka_unit_test(a_small_file_takes_one_proposal),
		cmocka_unit_test(a_client_that_caches_too_much_begins_anew),
		cmocka_unit_test(a_silent_client_delays_only_changes_of_what_it_has),
		cmocka_unit_test(a_client_sees_its_own_change_when_others_do),
		cmocka_unit_test(damage_on_the_way_is_noticed),
		cmocka_unit_test(every_mount_keeps_a_file_that_another_removes),
		cmocka_unit_test(a_distant_client_gets_its_turn_to_append),
		cmocka_unit_test(a_proposal_whose_reply_is_lost_happens_once),
		cmocka_unit_test(a_proposal_that_is_late_does_not_happen_again),
		cmocka_unit_test(locks_and_unsaved_data_outlive_each_member),
		cmocka_unit_test(a_file_removed_during_a_failover_stays_open),
		cmocka_unit_test(a_file_stays_open_while_the_session_lasts),
		cmocka_unit_test(an_exclusive_create_has_one_winner),
		cmocka_unit_test(a_new_lease_needs_a_new_announcement),
		cmocka_unit_test(a_cluster_of_one_serves_clients_across_its_restart),
		cmocka_unit_test(a_client_leaves_a_member_whose_disk_alone_is_full),
		cmocka_unit_test(a_client_leaves_a_member_whose_disk_hangs),
		cmocka_unit_test(an_unmount_fails_over_to_save_its_files),
		cmocka_unit_test(a_directory_opens_without_a_member),
		cmocka_unit_test(a_client_that_returns_has_lost_only_locks_and_unsaved_data),
		cmocka_unit_test(an_unmount_ends_the_session_at_once),
		cmocka_unit_test(a_client_does_not_attach_to_a_restored_cluster),
		cmocka_unit_test(a_read_only_client_locks_and_keeps_files_but_changes_none),
		cmocka_unit_test(system_keys_and_other_sessions_are_out_of_reach),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
