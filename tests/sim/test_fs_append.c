/* test_fs_append: large appends in a cluster are sent ahead, and each write still lands whole. */
#include "fs/record/hold.h"
#include "tests/sim/client_group.h"

enum { CHUNK = 256 << 10, DIRTY = 32 << 20, TRIP_MS = 10, TOTAL = 20 << 20, SIZES_MAX = 200 };
enum { LINE = 7 }; /* the length of a rival's write */

struct log {
	struct group g;
	uint64_t file;
	uint32_t record_len, lines;
	uint64_t sizes[SIZES_MAX]; /* that another node has seen */
	uint32_t size_count;
	bool stop;
};

static void begin_log(struct log *l, uint32_t record_len)
{
	const struct mesh_config mc = {.count = 3, .chunk_bytes = CHUNK, .segment_bytes = 8 << 20};

	*l = (struct log){.record_len = record_len};
	begin_sized(&l->g, mc, false, DIRTY);
	l->file = write_file(&l->g, 1, OBJECT_ROOT, "log", 0);
	for (uint32_t from = 1; from <= B; from++)
		for (uint32_t to = 1; to <= B; to++)
			mesh_set_link(l->g.m, from, to,
				      &(struct mesh_link){.delay_ms = TRIP_MS / 2});
}

static uint64_t size_on(struct log *l, uint32_t id)
{
	struct vfs_attr a;

	OK(vfs_fresh(l->g.fs[id]));
	OK(vfs_getattr(l->g.fs[id], l->file, &a));
	return a.size;
}

static void *watch_size(void *arg)
{
	struct log *l = arg;

	while (!l->stop) {
		const uint64_t size = size_on(l, l->g.other);

		assert_true(l->size_count < SIZES_MAX);
		if (!l->size_count || size != l->sizes[l->size_count - 1])
			l->sizes[l->size_count++] = size;
	}
	return NULL;
}

static void append_line(struct log *l)
{
	struct vfs_handle *h = open_file(&l->g, B, l->file, VFS_OPEN_WRITE | VFS_OPEN_APPEND);

	l->lines++;
	OK(vfs_write(l->g.fs[B], &l->g.c, h, 0, "\0\0\0\0\0\0", LINE, false));
	OK(vfs_flush(l->g.fs[B], &l->g.c, h));
	vfs_release(l->g.fs[B], h);
}

static uint8_t byte_of(uint32_t record, uint32_t off)
{
	return (uint8_t)((record + off) % 251 + 1);
}

/* A rival appends a line after every so many bytes. */
static void append_records(struct log *l, uint32_t id, uint32_t rival_bytes)
{
	struct vfs_handle *h = open_file(&l->g, id, l->file, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	uint8_t *data = malloc(l->record_len);
	struct vfs_call c = {0};

	assert_non_null(data);
	for (uint32_t n = 0; n < TOTAL / l->record_len; n++) {
		for (uint32_t off = 0; off < l->record_len; off++)
			data[off] = byte_of(n, off);
		OK(vfs_write(l->g.fs[id], &c, h, 0, data, l->record_len, false));
		if ((n + 1) * l->record_len / rival_bytes > l->lines)
			append_line(l);
	}
	OK(vfs_flush(l->g.fs[id], &c, h));
	vfs_release(l->g.fs[id], h);
	free(data);
}

/* V21: the file consists of whole writes, and did so whenever it was looked at. */
static void expect_records(struct log *l)
{
	const size_t size = size_on(l, l->g.other);
	struct vfs_handle *h = open_file(&l->g, l->g.other, l->file, 0);
	uint8_t *data = malloc(size);
	uint32_t record = 0, seen = 0;
	size_t got;

	assert_non_null(data);
	assert_int_equal(size, TOTAL - TOTAL % l->record_len + l->lines * LINE);
	OK(vfs_read(l->g.fs[l->g.other], h, 0, data, size, &got));
	assert_int_equal(got, size);
	for (size_t at = 0; at < size;) {
		seen += seen < l->size_count && l->sizes[seen] == at;
		if (!data[at]) {
			at += LINE;
			continue;
		}
		for (uint32_t off = 0; off < l->record_len; off++)
			if (at == size || data[at++] != byte_of(record, off))
				fail_msg("record %u differs at byte %u", record, off);
		record++;
	}
	assert_int_equal(record, TOTAL / l->record_len);
	if (seen < l->size_count)
		assert_int_equal(l->sizes[seen], size);
	vfs_release(l->g.fs[l->g.other], h);
	free(data);
}

/* Returns the round trips that the writer took. */
static uint64_t run(bool through_client, uint32_t record_len, uint32_t rival_bytes)
{
	struct log l;
	pthread_t watcher;
	uint64_t began_ns, trips;

	begin_log(&l, record_len);
	assert_int_equal(pthread_create(&watcher, NULL, watch_size, &l), 0);
	began_ns = coop_now_ns();
	append_records(&l, through_client ? A : l.g.member, rival_bytes);
	trips = (coop_now_ns() - began_ns) / MS / TRIP_MS;
	l.stop = true;
	assert_int_equal(pthread_join(watcher, NULL), 0);
	expect_records(&l);
	mesh_free(l.g.m);
	return trips;
}

/* The file has 80 chunks, and the number in flight begins at one. */
static void several_chunks_are_in_flight(void **state)
{
	(void)state;
	assert_in_range(run(false, CHUNK, UINT32_MAX), 1, 35);
	assert_in_range(run(false, 100003, UINT32_MAX), 1, 35);
}

/* A rebase leaves nothing staged, so a buffer of 7 MiB takes several steps. */
static void a_write_stays_whole_when_another_mount_comes_between(void **state)
{
	(void)state;
	(void)run(false, 100003, 7 << 20);
	(void)run(false, 1048573, 7 << 20);
	(void)run(false, 4099, 11 << 20);
	(void)run(true, 300007, 7 << 20);
}

/* The records of so many staged windows.  Their ids rise, as a writer's do. */
static void stage_windows(struct fs *fs, uint64_t file, uint32_t count)
{
	uint64_t first;
	struct txn t;

	OK(volume_new_ids_beside(fs->keys, file, count, &first));
	txn_init(&t);
	for (uint32_t n = 0; n < count; n++)
		hold_txn_add(fs, &t, KEY_PENDING_CONTENT, first + n, file, false);
	OK(keyspace_propose(fs->keys, &t, &(struct txn_result){0}));
	txn_fini(&t);
}

/* V15.  The writer keeps the inode lock, and stages windows faster than the sweep waits for it. */
static void the_sweep_reaches_a_removed_file_beside_a_writer(void **state)
{
	struct vfs_handle *h;
	struct group g;
	struct key k;
	uint64_t removed;

	(void)state;
	begin(&g);
	removed = write_file(&g, 1, OBJECT_ROOT, "removed", 5000);
	h = open_file(&g, 1, write_file(&g, 1, OBJECT_ROOT, "log", 0), VFS_OPEN_WRITE);
	OK(vfs_unlink(g.fs[1], &g.c, OBJECT_ROOT, bytes_text("removed")));
	pass_ms(GRACE_MS - 3000);
	OK(hold_find(g.fs[1], &k, KEY_UNLINKED, removed));
	inode_lock(&g.fs[1]->table, h->inode);
	for (uint32_t ms = 0; !hold_find(g.fs[1], &k, KEY_UNLINKED, removed); ms += 100) {
		assert_true(ms < 60000);
		stage_windows(g.fs[1], vfs_handle_id(h), 10);
		pass_ms(100);
	}
	inode_unlock(&g.fs[1]->table, h->inode);
	vfs_release(g.fs[1], h);
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(several_chunks_are_in_flight),
		cmocka_unit_test(a_write_stays_whole_when_another_mount_comes_between),
		cmocka_unit_test(the_sweep_reaches_a_removed_file_beside_a_writer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
