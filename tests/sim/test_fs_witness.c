/* test_fs_witness: reservations on members whose disks hang or fail (F57). */
#include "consensus/lease/witness.h"
#include "consensus/lease/witness_file.h"
#include "tests/sim/client_group.h"

/* Writes of reservations hang while it is frozen, and then fail. */
struct bad_disk {
	bool is_frozen;
	uint32_t writes;
};

static enum vs_err hang_and_fail(void *arg, const char *name)
{
	struct bad_disk *disk = arg;

	if (strcmp(name, WITNESS_FILE) != 0)
		return VS_OK;
	disk->writes++;
	while (disk->is_frozen)
		usleep(10000);
	return VS_ERR_IO_WRITE;
}

/* A's member has no copy in its file, so the name is lost if the others acknowledge falsely. */
static void a_witness_acknowledges_only_what_it_has_written(void **state)
{
	(void)state;
	for (uint32_t hangs = 0; hangs < 2; hangs++) {
		const uint32_t flags = VFS_OPEN_WRITE | VFS_OPEN_EXCL;
		struct bad_disk disk = {.is_frozen = hangs};
		struct vfs_handle *h, *second;
		struct vfs_attr a;
		struct group g;
		uint64_t dir;

		begin(&g);
		dir = make_dir(&g, A, "d");
		cover(&g, A, dir);
		for (uint32_t id = 1; id <= 3; id++)
			env_mem_set_write_hook(mesh_disk(g.m, id), hang_and_fail, &disk);
		OK(vfs_create(g.fs[A], &g.c, dir, bytes_text("f"), 0644, flags, &h, &a));
		coop_pause(A, 2500 * MS);
		mesh_cut(g.m, A, true);
		disk.is_frozen = false;
		restart_members(&g, mesh_kill_process);
		assert_true(disk.writes > 0);
		OK(vfs_fresh(g.fs[B]));
		assert_int_equal(vfs_create(g.fs[B], &g.c, dir, bytes_text("f"), 0644, flags,
					    &second, &a),
				 VS_ERR_EXIST);
		mesh_cut(g.m, A, false);
		vfs_release(g.fs[A], h);
		mesh_free(g.m);
	}
}

/*
 * On the leader, proposals and barriers arrive behind the reservation.  A's member needs only one
 * other witness for its own creates, and makes more of them than can wait for the disk.
 */
static void a_witness_whose_disk_hangs_holds_up_nothing(void **state)
{
	struct bad_disk disk = {.is_frozen = true};
	struct node_status before, after;
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	dir = make_dir(&g, g.member, "d");
	node_status(replica_node(mesh_replica(g.m, g.member)), &before);
	env_mem_set_write_hook(mesh_disk(g.m, before.leader), hang_and_fail, &disk);
	pass_ms(15000); /* the leader's lease ends, so no create waits for its reply */
	for (uint32_t n = 0; n < 2 * WITNESS_SLOTS; n++) {
		char name[16];

		snprintf(name, sizeof name, "%u", n);
		cover(&g, g.member, dir);
		(void)write_file(&g, g.member, dir, name, 1);
	}
	node_status(replica_node(mesh_replica(g.m, g.member)), &after);
	assert_int_equal(after.term, before.term);
	assert_true(disk.writes > 0);
	disk.is_frozen = false;
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_witness_acknowledges_only_what_it_has_written),
		cmocka_unit_test(a_witness_whose_disk_hangs_holds_up_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
