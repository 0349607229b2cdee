/* Random work in two small volumes, with power cuts.  fsck compares the usage with a recount. */
#include "engine/repair/object_check.h"
#include "engine/volume/volume.h"
#include "tests/unit/test_fs_util.h"

#define SEEDS 6u
#define STEPS 300u
#define SIZE (1u << 20)
#define FILES 12u
#define NAMES 16u
#define WRITE_MAX (5 * CHUNK)

static struct world w;
static uint64_t state, refusals;

static uint32_t below(uint32_t n)
{
	state = checksum_xxh3(&state, sizeof state);
	return (uint32_t)(state % n);
}

static uint64_t make_volume(const char *name)
{
	const struct object dir = {.mode = S_IFDIR | 0755, .nlink = 2, .parent = OBJECT_ROOT};
	struct volume v = {.limit = {SIZE, FILES}};
	struct txn_result result;
	uint64_t cookie;
	struct txn t;

	snprintf(v.name, sizeof v.name, "%s", name);
	OK(volume_begin(w.store, &v));
	OK(store_new_volume_ids(w.store, 0, 1, &cookie));
	txn_init(&t);
	volume_txn_publish(&t, &v, &dir, cookie, 1);
	OK(store_propose(w.store, &t, &result));
	OK(store_sync(w.store, result.index));
	txn_fini(&t);
	return v.id;
}

static void complain(void *arg, const char *text)
{
	(void)arg;
	fail_msg("fsck: %s", text);
}

static void recount(void)
{
	struct object_check_result result;

	OK(object_check(w.store, &(struct object_check_config){.say = complain}, &result));
}

static bool is_refused(enum vs_err err)
{
	assert_true(!err || err == VS_ERR_DQUOT);
	refusals += err != VS_OK;
	return err;
}

/* On one mount, what a write has accepted is never refused at the close. */
static void write_file(uint64_t dir, const char *name)
{
	static uint8_t data[WRITE_MAX] = {1};
	const uint64_t id = id_of(&w, dir, name);
	struct vfs_handle *h;
	bool has_failed = false;

	if (id)
		h = open_id(&w, id, VFS_OPEN_WRITE | (below(4) ? 0 : VFS_OPEN_TRUNC));
	else if (is_refused(vfs_create(w.fs, &w.c, dir, nm(name), 0644, VFS_OPEN_WRITE, &h,
				       &(struct vfs_attr){0})))
		return;
	for (uint32_t n = below(4); n && !has_failed; n--)
		has_failed = is_refused(vfs_write(w.fs, &w.c, h, below(WRITE_MAX), data,
						  1 + below(WRITE_MAX), false));
	if (has_failed) {
		(void)!vfs_flush(w.fs, &w.c, h); /* a replacement that lacks a write is given up */
		vfs_release(w.fs, h);
	} else {
		close_handle(&w, h);
	}
}

static void take_step(uint64_t volume, uint64_t other)
{
	const char name[] = {(char)('a' + below(NAMES)), 0};
	const uint32_t choice = below(20);
	struct volume_usage used;

	if (choice == 0) {
		world_crash(&w, below(2) ? ENV_MEM_BLOCKS : ENV_MEM_KEEP);
		recount();
	} else if (choice > 5 || !id_of(&w, volume, name)) {
		write_file(volume, name);
	} else if (choice == 1) {
		assert_int_equal(vfs_rename(w.fs, &w.c, volume, nm(name), other, nm(name), 0),
				 VS_ERR_XDEV);
	} else {
		OK(vfs_unlink(w.fs, &w.c, volume, nm(name)));
	}
	OK(volume_get_usage(store_keyspace(w.store), volume, &used));
	assert_true(used.files <= FILES && used.bytes <= SIZE + OBJECT_BLOCK);
}

static void usage_is_exact_after_crashes(void **unused)
{
	(void)unused;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		uint64_t volumes[2];

		w = (struct world){.env = env_mem_new(seed), .stepped = true};
		state = seed;
		world_up(&w);
		volumes[0] = make_volume("first");
		volumes[1] = make_volume("second");
		for (uint32_t n = 0; n < STEPS; n++)
			take_step(volumes[n % 2], volumes[!(n % 2)]);
		world_remount(&w);
		recount();
		world_free(&w);
	}
	assert_true(refusals > SEEDS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(usage_is_exact_after_crashes)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
