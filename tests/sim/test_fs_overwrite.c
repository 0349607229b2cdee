/*
 * A database on a nearly full disk (P7, V36): a file that takes 80 % of the space is overwritten at
 * random, in pages of any size, on one node, on a member and on a client.  Every call has to
 * succeed, and to return within CALL_MS of simulated time.  VS_SEED_FIRST and VS_SEEDS choose runs.
 *
 * test-suite: long, ci
 */
#include "engine/snapshot/snapshots.h"
#include "engine/store/snapshot_catalog.h"
#include "tests/lib/rand.h"
#include "tests/lib/verify.h"
#include "tests/sim/client_group.h"

#include <pthread.h>

#define CHUNK (64u << 10)
#define SEGMENT (512u << 10)
#define DISK_BYTES (24u << 20)
#define CALL_MS 10000u

enum place { ALONE, MEMBER, CLIENT, PLACES };

struct run {
	uint64_t seed;
	enum place place;
	uint32_t segment_bytes, disk_bytes; /* 0: SEGMENT and DISK_BYTES */
	struct group group;
	struct env_mem *disk; /* these three if it is alone */
	struct store *store;
	struct replica *replica;
	struct fs *fs;
	uint8_t *want;
	size_t size;
	uint64_t file;
	_Atomic uint64_t calls;
	_Atomic bool has_ended;
};

static void *watch(void *arg)
{
	struct run *r = arg;
	uint64_t calls = 0;

	for (uint32_t ms = 0; !r->has_ended; ms = calls == r->calls ? ms + 100 : 0) {
		if (ms >= CALL_MS) {
			fprintf(stderr, "seed %llu: call %llu makes no progress\n",
				(unsigned long long)r->seed, (unsigned long long)calls);
			abort();
		}
		calls = r->calls;
		usleep(100000);
	}
	return NULL;
}

static void check(struct run *r, enum vs_err err)
{
	if (err)
		fail_msg("seed %llu: call %llu: %s", (unsigned long long)r->seed,
			 (unsigned long long)r->calls, vs_err_text(err));
	r->calls++;
}

static void start_alone(struct run *r)
{
	struct store_report report;

	OK(store_open(&(struct store_config){.env = env_mem_env(r->disk),
					     .cache_bytes = 32u << 20,
					     .chunk_bytes = CHUNK,
					     .segment_bytes = r->segment_bytes,
					     .create = true},
		      &report, &r->store));
	OK(replica_open(&(struct replica_config){.store = r->store}, &r->replica));
	OK(fs_new(&(struct fs_config){.replica = r->replica, .dirty_bytes = FS_DIRTY_MIN}, &r->fs));
}

static void stop_alone(struct run *r)
{
	char why[256] = "";

	OK(fs_free(r->fs));
	replica_close(r->replica);
	if (!verify_accounts(r->store, why, sizeof why))
		fail_msg("%s", why);
	OK(store_close(r->store));
}

static uint32_t mount_of(const struct run *r)
{
	return r->place == CLIENT ? A : r->group.member;
}

static void start(struct run *r)
{
	r->segment_bytes = r->segment_bytes ? r->segment_bytes : SEGMENT;
	r->disk_bytes = r->disk_bytes ? r->disk_bytes : DISK_BYTES;
	if (r->place == ALONE) {
		coop_begin(r->seed, 30);
		r->disk = env_mem_new(r->seed);
		env_mem_set_capacity(r->disk, r->disk_bytes);
		start_alone(r);
		return;
	}
	begin_from(&r->group, (struct mesh_config){.count = 3, .segment_bytes = r->segment_bytes},
		   false);
	for (uint32_t id = 1; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(r->group.m, id), r->disk_bytes);
	pass_ms(3000);
	r->fs = r->group.fs[mount_of(r)];
}

/* What was dead before a restart has to come back after it. */
static void restart(struct run *r)
{
	if (r->place == ALONE) {
		stop_alone(r);
		start_alone(r);
		return;
	}
	mesh_stop(r->group.m, mount_of(r));
	mesh_start(r->group.m, mount_of(r));
	r->fs = r->group.fs[mount_of(r)];
	check(r, vfs_fresh(r->fs));
}

static void fill(struct run *r, struct rnd *rnd)
{
	struct replica_capacity capacity;
	struct vfs_handle *h;
	struct vfs_attr a;

	OK(replica_capacity(r->fs->replica, 0, &capacity));
	r->size = capacity.total_bytes / 100 * 80;
	assert_in_range(r->size, r->disk_bytes / 4, r->disk_bytes);
	r->want = malloc(r->size);
	rnd_fill(rnd, r->want, r->size);
	OK(vfs_create(r->fs, &r->group.c, OBJECT_ROOT, bytes_text("image"), 0644, VFS_OPEN_WRITE,
		      &h, &a));
	r->file = a.id;
	for (size_t off = 0; off < r->size; off += CHUNK)
		check(r, vfs_write(r->fs, &r->group.c, h, off, r->want + off,
				   r->size - off < CHUNK ? r->size - off : CHUNK, false));
	check(r, vfs_flush(r->fs, &r->group.c, h));
	vfs_release(r->fs, h);
}

/* Replace about half of the file's blocks, and compare all of it. */
static void overwrite(struct run *r, struct rnd *rnd, uint32_t page, uint32_t batch)
{
	const size_t count = r->size / (page < 4096 ? 4096 : page) / 2;
	struct vfs_handle *h;
	uint8_t got[CHUNK];
	size_t len;

	check(r, vfs_open(r->fs, &r->group.c, r->file, VFS_OPEN_WRITE, &h));
	for (size_t n = 1; n <= count; n++) {
		const size_t off = rnd_below(rnd, r->size / page) * page;

		rnd_fill(rnd, r->want + off, page);
		check(r, vfs_write(r->fs, &r->group.c, h, off, r->want + off, page, false));
		if (n % batch == 0 || n == count)
			check(r, vfs_fsync(r->fs, &r->group.c, h));
	}
	for (size_t off = 0; off < r->size; off += len) {
		check(r, vfs_read(r->fs, h, off, got, sizeof got, &len));
		assert_true(len && !memcmp(got, r->want + off, len));
	}
	vfs_release(r->fs, h);
}

static void finish(struct run *r)
{
	if (r->place == ALONE) {
		stop_alone(r);
		env_mem_free(r->disk);
	} else {
		mesh_free(r->group.m);
	}
	free(r->want);
}

static void run_seed(uint64_t seed)
{
	static const uint32_t pages[] = {4096, 8192, 16384, 512, 6000, CHUNK, CHUNK + 4096};
	struct run r = {.seed = seed, .place = seed % PLACES};
	const uint32_t page = pages[seed % (sizeof pages / sizeof *pages)];
	struct rnd rnd = rnd_of(seed);
	const uint32_t batch = 4u << rnd_below(&rnd, 7);
	pthread_t watchdog;

	start(&r);
	assert_false(pthread_create(&watchdog, NULL, watch, &r));
	fill(&r, &rnd);
	overwrite(&r, &rnd, page, batch);
	restart(&r);
	overwrite(&r, &rnd, page, batch);
	overwrite(&r, &rnd, page, batch);
	r.has_ended = true;
	assert_false(pthread_join(watchdog, NULL));
	finish(&r);
}

static uint64_t setting(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);

	return text ? strtoull(text, NULL, 10) : otherwise;
}

static void V36_a_file_of_80_percent_is_overwritten_without_end(void **state)
{
	const uint64_t first = setting("VS_SEED_FIRST", 0);

	(void)state;
	for (uint64_t seed = first; seed < first + setting("VS_SEEDS", 5); seed++)
		run_seed(seed);
}

/* Its first commit has a block for each small write, and overdraws the space. */
static void V36_accepted_writes_leave_compaction_its_room(void **state)
{
	(void)state;
	run_seed(17);
}

static void overwrite_until_refused(struct run *r, struct rnd *rnd)
{
	enum vs_err err = VS_OK;
	struct vfs_handle *h;
	uint8_t page[4096];

	OK(vfs_open(r->fs, &r->group.c, r->file, VFS_OPEN_WRITE, &h));
	for (size_t n = 1; !err; n++) {
		const size_t off = rnd_below(rnd, r->size / sizeof page) * sizeof page;

		rnd_fill(rnd, page, sizeof page);
		err = vfs_write(r->fs, &r->group.c, h, off, page, sizeof page, false);
		if (!err)
			memcpy(r->want + off, page, sizeof page);
		if (err || n % 16 == 0)
			OK(vfs_fsync(r->fs, &r->group.c, h));
	}
	assert_int_equal(err, VS_ERR_NOSPC);
	vfs_release(r->fs, h);
}

/* A segment has three chunks, so compaction gains none before it has filled one. */
static void P7_writes_go_on_after_a_snapshot_has_filled_the_disk(void **state)
{
	(void)state;
	for (enum place place = ALONE; place < PLACES; place++) {
		struct run r = {.place = place,
				.segment_bytes = 4 * CHUNK,
				.disk_bytes = 14u << 20};
		struct rnd rnd = rnd_of(place);
		struct store *store;

		start(&r);
		store = place == ALONE ? r.store
				       : replica_store(mesh_replica(r.group.m, r.group.other));
		fill(&r, &rnd);
		OK(snapshot_create(store, 0, bytes_text("s"), 0, false,
				   &(struct snapshot_record){0}));
		overwrite_until_refused(&r, &rnd);
		OK(snapshot_delete(store, 0, bytes_text("s")));
		OK(vfs_fresh(r.fs));
		overwrite(&r, &rnd, 4096, 16);
		finish(&r);
	}
}

static void *finish_transfer(void *arg)
{
	struct group *g = arg;

	while (!mesh_wants_renewal(g->m, g->other))
		pass_ms(100);
	mesh_set_link(g->m, mesh_leader(g->m), g->other, &(struct mesh_link){0});
	mesh_renew(g->m, g->other);
	return NULL;
}

/* The leader can free nothing of what it is sending, and the transfer outlasts any other wait. */
static void P7_a_writer_waits_for_a_snapshot_transfer(void **state)
{
	struct run r = {.place = CLIENT};
	struct rnd rnd = rnd_of(1);
	uint32_t leader;
	uint64_t began_ns;
	pthread_t receiver;

	(void)state;
	start(&r);
	leader = mesh_leader(r.group.m);
	mesh_stop(r.group.m, B);
	mesh_stop(r.group.m, r.group.other);
	fill(&r, &rnd);
	pass_ms(3000);
	OK(store_checkpoint(replica_store(mesh_replica(r.group.m, leader)), NULL));
	mesh_set_link(r.group.m, leader, r.group.other, &(struct mesh_link){.bytes_per_ms = 600});
	mesh_start(r.group.m, r.group.other);
	for (began_ns = coop_now_ns();
	     !store_data_is_pinned(replica_store(mesh_replica(r.group.m, leader))); pass_ms(100))
		assert_in_range(coop_now_ns() - began_ns, 0, CALL_MS * MS);
	assert_false(pthread_create(&receiver, NULL, finish_transfer, &r.group));
	overwrite(&r, &rnd, 4096, 64);
	assert_true(coop_now_ns() - began_ns > 2 * GRACE_MS * MS);
	assert_false(pthread_join(receiver, NULL));
	finish(&r);
}

/* --- space that is about to come back --- */

static struct vfs_handle *create(struct run *r, const char *name)
{
	struct vfs_handle *h;
	struct vfs_attr a;

	OK(vfs_create(r->fs, &r->group.c, OBJECT_ROOT, bytes_text(name), 0644, VFS_OPEN_WRITE, &h,
		      &a));
	return h;
}

/* Write up to len bytes, and return how many fit. */
static uint64_t write_up_to(struct run *r, struct vfs_handle *h, uint64_t len)
{
	static const uint8_t data[CHUNK];
	enum vs_err err = VS_OK;
	uint64_t off = 0;

	while (off < len && !(err = vfs_write(r->fs, &r->group.c, h, off, data, CHUNK, false)))
		off += CHUNK;
	assert_true(!err || err == VS_ERR_NOSPC);
	return off;
}

static void close_file(struct run *r, struct vfs_handle *h)
{
	OK(vfs_flush(r->fs, &r->group.c, h));
	vfs_release(r->fs, h);
}

static void P7_a_writer_waits_for_the_space_of_a_removed_file(void **state)
{
	(void)state;
	for (enum place place = MEMBER; place <= CLIENT; place++) {
		struct run r = {.place = place};
		struct vfs_handle *h;
		uint64_t size, began_ns;

		start(&r);
		h = create(&r, "monday");
		size = write_up_to(&r, h, DISK_BYTES) / 4 * 3 / CHUNK * CHUNK;
		close_file(&r, h);
		OK(vfs_fresh(r.group.fs[B]));
		OK(vfs_unlink(r.group.fs[B], &r.group.c, OBJECT_ROOT, bytes_text("monday")));
		OK(vfs_fresh(r.fs));
		h = create(&r, "tuesday");
		assert_int_equal(write_up_to(&r, h, size), size);
		OK(vfs_fsync(r.fs, &r.group.c, h));

		/* One that it has open itself does not come back, so the refusal is prompt. */
		OK(vfs_unlink(r.fs, &r.group.c, OBJECT_ROOT, bytes_text("tuesday")));
		began_ns = coop_now_ns();
		assert_in_range(write_up_to(&r, create(&r, "wednesday"), size), 0, size - 1);
		assert_in_range(coop_now_ns() - began_ns, 0, GRACE_MS * MS);
		mesh_free(r.group.m);
	}
}

/* It holds the inode lock meanwhile, for which the sweep must not wait. */
static void P7_fallocate_waits_for_the_space_of_a_removed_file(void **state)
{
	struct run r = {.place = CLIENT};
	struct vfs_handle *h, *next;
	uint64_t size;

	(void)state;
	start(&r);
	next = create(&r, "tuesday");
	OK(vfs_fsync(r.fs, &r.group.c, next));
	OK(lock(&r.group, A, next)); /* a key of the session, at which the sweep looks */
	h = create(&r, "monday");
	size = write_up_to(&r, h, DISK_BYTES) / 2;
	close_file(&r, h);
	OK(vfs_unlink(r.fs, &r.group.c, OBJECT_ROOT, bytes_text("monday")));
	pass_ms(2000);
	OK(vfs_fallocate(r.fs, &r.group.c, next, 0, 0, size));
	mesh_free(r.group.m);
}

/* The grace period then lasts longer. */
static void P7_a_writer_waits_for_a_removed_file_while_a_mount_is_away(void **state)
{
	struct run r = {.place = MEMBER};
	struct vfs_handle *h;
	uint64_t size;

	(void)state;
	start(&r);
	h = create(&r, "monday");
	size = write_up_to(&r, h, DISK_BYTES) / 4 * 3 / CHUNK * CHUNK;
	close_file(&r, h);
	mesh_cut(r.group.m, A, true);
	OK(vfs_unlink(r.fs, &r.group.c, OBJECT_ROOT, bytes_text("monday")));
	assert_int_equal(write_up_to(&r, create(&r, "tuesday"), size), size);
	mesh_cut(r.group.m, A, false);
	mesh_free(r.group.m);
}

/* As `job >dump` does: the shell closes a duplicate of the descriptor before the job writes. */
static void P7_the_version_before_a_committed_truncation_gives_way(void **state)
{
	struct run r = {.place = CLIENT};
	struct vfs_handle *h;
	uint64_t size;

	(void)state;
	start(&r);
	r.group.recovered_s = 3600;
	restart(&r);
	h = create(&r, "dump");
	r.file = vfs_handle_id(h);
	size = write_up_to(&r, h, DISK_BYTES) / 4 * 3 / CHUNK * CHUNK;
	close_file(&r, h);
	h = open_file(&r.group, A, r.file, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	OK(vfs_flush(r.fs, &r.group.c, h));
	assert_true(h->previous);
	assert_int_equal(write_up_to(&r, h, size), size);
	close_file(&r, h);
	mesh_free(r.group.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(V36_a_file_of_80_percent_is_overwritten_without_end),
		cmocka_unit_test(V36_accepted_writes_leave_compaction_its_room),
		cmocka_unit_test(P7_writes_go_on_after_a_snapshot_has_filled_the_disk),
		cmocka_unit_test(P7_a_writer_waits_for_a_snapshot_transfer),
		cmocka_unit_test(P7_a_writer_waits_for_the_space_of_a_removed_file),
		cmocka_unit_test(P7_a_writer_waits_for_a_removed_file_while_a_mount_is_away),
		cmocka_unit_test(P7_fallocate_waits_for_the_space_of_a_removed_file),
		cmocka_unit_test(P7_the_version_before_a_committed_truncation_gives_way),
	};

	if (getenv("VS_SEED_FIRST"))
		cmocka_set_test_filter("V36_a_file_of_80_percent*");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
