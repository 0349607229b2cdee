/* test_fs_client_cache: what network clients cache and send, and when they see changes. */
#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "tests/sim/client_group.h"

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

static uint64_t make_subdir(struct group *g, uint64_t dir, uint32_t number)
{
	struct vfs_attr a;
	char name[16];

	snprintf(name, sizeof name, "d%u", number);
	OK(vfs_make(g->fs[B], &g->c, dir, bytes_text(name), S_IFDIR | 0755, 0, &a));
	return a.id;
}

static void a_listing_brings_those_of_its_subdirectories(void **state)
{
	enum { DIRS = 5 };
	uint64_t top, middle[DIRS], bottom[DIRS];
	struct group g;

	(void)state;
	begin(&g);
	vfs_set_atime(g.fs[A], VFS_ATIME_NEVER, false);
	top = make_dir(&g, B, "d");
	for (uint32_t n = 0; n < DIRS; n++) {
		middle[n] = make_subdir(&g, top, n);
		bottom[n] = make_subdir(&g, middle[n], 0);
		(void)write_file(&g, B, bottom[n], "f", 10);
	}
	pass_ms(2000);
	cover(&g, A, top);
	assert_in_range(requests_to_list(&g, top, DIRS), 1, 3);
	for (uint32_t n = 1; n < DIRS; n++) {
		assert_int_equal(requests_to_list(&g, middle[n], 1), 0);
		assert_int_equal(requests_to_list(&g, bottom[n], 1), 0);
	}
	(void)write_file(&g, B, bottom[0], "later", 10);
	(void)requests_to_list(&g, bottom[0], 2);
	mesh_free(g.m);
}

enum { CHANGED_FILES = 60 };

struct changer {
	struct group *g;
	uint64_t file[CHANGED_FILES];
	_Atomic uint32_t done;
};

static void *change_modes(void *arg)
{
	const struct vfs_setattr chmod = {.set = VFS_SET_MODE, .mode = 0600};
	struct changer *c = arg;
	struct vfs_attr a;

	for (; c->done < CHANGED_FILES; c->done++)
		OK(vfs_setattr(c->g->fs[1], &(struct vfs_call){0}, c->file[c->done], &chmod, &a));
	return NULL;
}

/* The member reads the first files of a page long before it replies. */
static void what_changes_during_its_fetch_is_not_cached(void **state)
{
	enum { ROUNDS = 30 };
	struct group g;

	(void)state;
	begin_with(&g, 1, false);
	for (uint32_t round = 0; round < ROUNDS; round++) {
		struct changer changer = {.g = &g};
		struct vfs_attr a;
		pthread_t thread;
		char name[16];
		uint64_t dir;

		snprintf(name, sizeof name, "d%u", round);
		dir = make_dir(&g, 1, name);
		for (uint32_t n = 0; n < CHANGED_FILES; n++) {
			snprintf(name, sizeof name, "f%u", n);
			OK(vfs_make(g.fs[1], &g.c, dir, bytes_text(name), S_IFREG | 0644, 0, &a));
			changer.file[n] = a.id;
		}
		assert_int_equal(pthread_create(&thread, NULL, change_modes, &changer), 0);
		while (!changer.done)
			usleep(10);
		(void)requests_to_list(&g, dir, CHANGED_FILES);
		assert_int_equal(pthread_join(thread, NULL), 0);
		for (uint32_t n = 0; n < CHANGED_FILES; n++) {
			snprintf(name, sizeof name, "f%u", n);
			OK(look_up(&g, A, dir, name, &a));
			assert_int_equal(a.mode & 0777, 0600);
		}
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
	burst(&g, A, dir);
	(void)write_file(&g, A, dir, "first", 4096);
	before = status_of(&g, A);
	(void)write_file(&g, A, dir, "second", 4096);
	assert_int_equal(status_of(&g, A).proposals - before.proposals, 1);
	assert_int_equal(status_of(&g, A).requests - before.requests, 1);
	mesh_free(g.m);
}

enum { TRIP_MS = 10, NAMES = 20 };

static void delay_all_links(struct group *g)
{
	for (uint32_t from = 1; from <= B; from++)
		for (uint32_t to = 1; to <= B; to++)
			mesh_set_link(g->m, from, to, &(struct mesh_link){.delay_ms = TRIP_MS / 2});
}

enum name_change { MKDIR, RENAME, RMDIR, MKNOD, UNLINK };

/* The mean number of round trips that client A takes, in tenths. */
static uint64_t trips_to_change_names(struct group *g, uint64_t dir, enum name_change what)
{
	const uint64_t began_ns = coop_now_ns();
	struct fs *fs = g->fs[A];

	for (uint32_t n = 0; n < NAMES; n++) {
		const char text[] = {(char)('a' + n), 0}, new_text[] = {(char)('A' + n), 0};
		const struct bytes name = bytes_text(text), new_name = bytes_text(new_text);
		struct vfs_attr a;

		assert_int_equal(look_up(g, A, dir, what == RMDIR ? new_text : text, &a),
				 what == MKDIR || what == MKNOD ? VS_ERR_NOENT : VS_OK);
		if (what == RENAME)
			OK(vfs_rename(fs, &g->c, dir, name, dir, new_name, 0));
		else if (what == RMDIR)
			OK(vfs_rmdir(fs, &g->c, dir, new_name));
		else if (what == UNLINK)
			OK(vfs_unlink(fs, &g->c, dir, name));
		else
			OK(vfs_make(fs, &g->c, dir, name, what == MKDIR ? S_IFDIR : S_IFREG, 0,
				    &a));
	}
	return (coop_now_ns() - began_ns) * 10 / MS / TRIP_MS / NAMES;
}

/* The loss of a name is also announced to the other members that hold a lease. */
static void a_change_of_a_name_takes_two_round_trips(void **state)
{
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	dir = make_dir(&g, A, "d");
	pass_ms(12000); /* idle leases are returned */
	cover(&g, A, dir);
	delay_all_links(&g);
	for (enum name_change what = MKDIR; what <= UNLINK; what++)
		assert_int_equal(trips_to_change_names(&g, dir, what), 20);
	cover(&g, B, OBJECT_ROOT);
	for (enum name_change what = MKDIR; what <= UNLINK; what++)
		assert_in_range(trips_to_change_names(&g, dir, what), 20,
				what == MKDIR || what == MKNOD ? 20 : 30);
	mesh_free(g.m);
}

/* Otherwise its next large write takes old entries for changes that wait behind it, and yields. */
static void a_client_knows_the_end_of_the_log(void **state)
{
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	dir = make_dir(&g, B, "d");
	(void)write_file(&g, B, dir, "unseen", 10);
	OK(replica_barrier(g.fs[A]->replica));
	assert_true(replica_last_index(g.fs[A]->replica) >= g.c.index);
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

/* B's change is acknowledged before the news of it can reach A. */
static void expect_change_seen(struct group *g, uint64_t dir, uint32_t mode)
{
	const struct vfs_setattr chmod = {.set = VFS_SET_MODE, .mode = mode};
	struct vfs_attr a;

	mesh_set_link(g->m, g->member, A, &(struct mesh_link){.delay_ms = 15});
	OK(vfs_setattr(g->fs[B], &g->c, dir, &chmod, &a));
	OK(cache_fresh(g->fs[A], dir, 0, NULL));
	OK(vfs_getattr(g->fs[A], dir, &a));
	assert_int_equal(a.mode & 0777, mode);
}

static void begin_on_one_member(struct group *g)
{
	begin(g);
	mesh_stop(g->m, B);
	mesh_prepare_client(g->m, B, g->member, false);
	mesh_start(g->m, B);
}

/* Between the leases, another mount may have changed it without a recall. */
static void a_grant_ends_with_its_lease(void **state)
{
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	dir = make_dir(&g, B, "d");
	cover(&g, A, dir);
	pass_ms(12000); /* idle leases are returned */
	cover(&g, A, OBJECT_ROOT);
	assert_false(cache_is_current(g.fs[A], dir));
	mesh_free(g.m);
}

struct watcher {
	struct group *g;
	uint64_t dir;
	bool stop;
};

static void *stat_all_the_time(void *arg)
{
	const struct watcher *w = arg;
	struct vfs_attr a;

	for (; !w->stop; usleep(1000)) {
		OK(cache_fresh(w->g->fs[A], w->dir, 0, NULL));
		OK(vfs_getattr(w->g->fs[A], w->dir, &a));
	}
	return NULL;
}

/* A asks again between the recall and the commit. */
static void what_another_client_of_the_member_is_changing_is_not_granted(void **state)
{
	struct group g;
	struct watcher w = {&g, 0, false};
	pthread_t thread;

	(void)state;
	begin_on_one_member(&g);
	w.dir = make_dir(&g, B, "d");
	mesh_set_link(g.m, g.member, mesh_leader(g.m), &(struct mesh_link){.delay_ms = 60});
	assert_int_equal(pthread_create(&thread, NULL, stat_all_the_time, &w), 0);
	for (uint32_t mode = 0700; mode < 0705; mode++) {
		cover(&g, A, w.dir);
		expect_change_seen(&g, w.dir, mode);
	}
	w.stop = true;
	assert_int_equal(pthread_join(thread, NULL), 0);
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
	for (uint32_t n = 0; n < 200; n++) {
		const char name[] = {(char)('a' + n % 26), (char)('a' + n / 26), 0};
		/* A client does not fetch what it has just written. */
		const uint32_t writer = n % 2 ? A : B, reader = n % 2 ? B : A;
		struct vfs_handle *h =
			open_file(&g, reader, write_file(&g, writer, OBJECT_ROOT, name, LEN), 0);
		size_t got;

		memset(want, name[0], LEN);
		OK(vfs_read(g.fs[reader], h, 0, have, LEN, &got));
		assert_int_equal(got, LEN);
		assert_memory_equal(have, want, LEN);
		vfs_release(g.fs[reader], h);
	}
	assert_true(status_of(&g, A).bytes_read >= 100 * LEN);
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
	begin_on_one_member(&g);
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
	struct vfs_call c = {.of_program = true};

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

static void a_distant_client_reads_what_it_writes_beside_a_busy_writer(void **state)
{
	struct group g;
	struct appender near = {&g, B, 0, false};
	struct vfs_handle *h;
	pthread_t thread;
	uint64_t before;

	(void)state;
	begin(&g);
	near.file = write_file(&g, B, OBJECT_ROOT, "log", 100000);
	h = open_file(&g, A, near.file, VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
	mesh_set_link(g.m, B, g.other, &(struct mesh_link){.delay_ms = 1});
	mesh_set_link(g.m, A, g.member, &(struct mesh_link){.delay_ms = 10});
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){.delay_ms = 10});
	assert_int_equal(pthread_create(&thread, NULL, append_all_the_time, &near), 0);
	pass_ms(500);
	before = status_of(&g, A).requests;
	expect_byte(&g, A, h, 50000, 'l');
	expect_byte(&g, A, h, 0, 'x');
	assert_in_range(status_of(&g, A).requests - before, 1, 100);
	assert_true(status_of(&g, B).proposals < 2000); /* it is still at work */
	near.stop = true;
	assert_int_equal(pthread_join(thread, NULL), 0);
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

enum { BULK_BYTES = 2 << 20 };

struct bulk_reader {
	struct group *g;
	struct vfs_handle *h;
	pthread_t thread;
};

static void *read_bulk(void *arg)
{
	const struct bulk_reader *r = arg;
	char *buf = malloc(BULK_BYTES);
	size_t got;

	assert_non_null(buf);
	OK(vfs_read(r->g->fs[A], r->h, 0, buf, BULK_BYTES, &got));
	assert_int_equal(got, BULK_BYTES);
	assert_true(*buf == 'f' && !memcmp(buf, buf + 1, BULK_BYTES - 1));
	free(buf);
	return NULL;
}

static void large_reads_leave_a_slow_link_usable(void **state)
{
	enum { READERS = 6, BYTES_PER_MS = 500 };
	struct bulk_reader readers[READERS];
	uint64_t file, began_ns, requests;
	struct group g;

	(void)state;
	begin_from(&g,
		   (struct mesh_config){.count = 1,
					.segment_bytes = 8u << 20,
					.chunk_bytes = 1u << 20},
		   false);
	file = write_file(&g, B, OBJECT_ROOT, "f", BULK_BYTES);
	for (uint32_t n = 0; n < READERS; n++)
		readers[n] = (struct bulk_reader){.g = &g, .h = open_file(&g, A, file, 0)};
	mesh_set_link(g.m, g.member, A,
		      &(struct mesh_link){.delay_ms = 20, .bytes_per_ms = BYTES_PER_MS});
	began_ns = coop_now_ns();
	for (struct bulk_reader *r = readers; r < readers + READERS; r++)
		assert_int_equal(pthread_create(&r->thread, NULL, read_bulk, r), 0);
	for (uint32_t n = 0; n < 10; n++) {
		uint64_t asked_ns;

		pass_ms(500);
		asked_ns = coop_now_ns();
		OK(replica_barrier(g.fs[A]->replica));
		assert_in_range((coop_now_ns() - asked_ns) / MS, 20, 1000);
	}
	for (uint32_t n = 0; n < READERS; n++)
		assert_int_equal(pthread_join(readers[n].thread, NULL), 0);
	assert_true((coop_now_ns() - began_ns) / MS < READERS * BULK_BYTES / BYTES_PER_MS * 5 / 4);

	/* Once the link is fast, a read is one request for each chunk again. */
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){0});
	for (uint32_t n = 0; n < 3; n++) {
		requests = status_of(&g, A).requests;
		(void)read_bulk(readers);
	}
	assert_int_equal(status_of(&g, A).requests - requests,
			 BULK_BYTES / replica_chunk_bytes(g.fs[A]->replica));
	assert_int_equal(status_of(&g, A).connections, 1);
	for (uint32_t n = 0; n < READERS; n++)
		vfs_release(g.fs[A], readers[n].h);
	mesh_free(g.m);
}

struct bulk_writer {
	struct fs *fs;
	struct vfs_handle *h;
	pthread_t thread;
};

static void *write_bulk(void *arg)
{
	static const uint8_t data[63 << 10];
	const struct bulk_writer *w = arg;
	struct vfs_call c = {0};

	for (uint32_t n = 0; n < 4; n++) {
		OK(vfs_write(w->fs, &c, w->h, 0, data, sizeof data, false));
		OK(vfs_flush(w->fs, &c, w->h));
	}
	vfs_release(w->fs, w->h);
	return NULL;
}

/* Commits of less than a chunk are not paced, so all of them are queued at once. */
static void a_small_request_overtakes_queued_writes(void **state)
{
	enum { WRITERS = 16, UPLINK_BYTES_PER_MS = 1000 };
	struct bulk_writer writers[WRITERS];
	struct group g;

	(void)state;
	begin(&g);
	for (uint32_t n = 0; n < WRITERS; n++) {
		const char name[] = {(char)('a' + n), 0};

		writers[n].fs = g.fs[A];
		writers[n].h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, name, 1),
					 VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	}
	mesh_set_link(g.m, A, g.member, &(struct mesh_link){.bytes_per_ms = UPLINK_BYTES_PER_MS});
	for (struct bulk_writer *w = writers; w < writers + WRITERS; w++)
		assert_int_equal(pthread_create(&w->thread, NULL, write_bulk, w), 0);
	for (uint32_t n = 0; n < 5; n++) {
		uint64_t asked_ns;

		pass_ms(200);
		asked_ns = coop_now_ns();
		OK(replica_barrier(g.fs[A]->replica));
		/* What the channel has taken, and the chunk that is being sent. */
		assert_in_range((coop_now_ns() - asked_ns) / MS, 1, 400);
	}
	for (uint32_t n = 0; n < WRITERS; n++)
		assert_int_equal(pthread_join(writers[n].thread, NULL), 0);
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
		cmocka_unit_test(a_listing_brings_those_of_its_subdirectories),
		cmocka_unit_test(what_changes_during_its_fetch_is_not_cached),
		cmocka_unit_test(a_small_file_takes_one_proposal),
		cmocka_unit_test(a_change_of_a_name_takes_two_round_trips),
		cmocka_unit_test(a_client_knows_the_end_of_the_log),
		cmocka_unit_test(a_client_that_caches_too_much_begins_anew),
		cmocka_unit_test(a_silent_client_delays_only_changes_of_what_it_has),
		cmocka_unit_test(a_grant_ends_with_its_lease),
		cmocka_unit_test(what_another_client_of_the_member_is_changing_is_not_granted),
		cmocka_unit_test(damage_on_the_way_is_noticed),
		cmocka_unit_test(every_mount_keeps_a_file_that_another_removes),
		cmocka_unit_test(a_distant_client_gets_its_turn_to_append),
		cmocka_unit_test(a_distant_client_reads_what_it_writes_beside_a_busy_writer),
		cmocka_unit_test(large_reads_leave_a_slow_link_usable),
		cmocka_unit_test(a_client_sees_its_own_change_when_others_do),
		cmocka_unit_test(a_small_request_overtakes_queued_writes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
