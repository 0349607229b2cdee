/* test_fs_client_costs: a lock costs no more beside many open files, and many clients take turns.
 */
#include "fs/coherence/lock_queue.h"
#include "fs/coherence/refresh.h"
#include "tests/sim/client_group.h"

#include <pthread.h>

enum { FILES = 600, ROUNDS = 20, CLIENTS = 30, TURNS_IN_ALL = 600 };

static struct vfs_handle *open_for_kernel(struct group *g, uint64_t file)
{
	struct vfs_handle *h = open_file(g, A, file, VFS_OPEN_WRITE | VFS_OPEN_MAP);

	OK(refresh_open(g->fs[A], h, &(bool){0}));
	return h;
}

/* files[0] is the one that is locked. */
static void open_files(struct group *g, struct vfs_handle **files, uint32_t from, uint32_t to)
{
	for (uint32_t n = from; n < to; n++) {
		char name[16];

		snprintf(name, sizeof name, "f%u", n);
		files[n] = open_for_kernel(g, write_file(g, g->member, OBJECT_ROOT, name,
							 OBJECT_BLOCK));
	}
}

static struct object_lock first_byte(void)
{
	return (struct object_lock){.write = true, .owner = 1};
}

static void lock_and_unlock(struct group *g, struct vfs_handle *h)
{
	struct object_lock want = first_byte();

	OK(lock_take_with(g->fs[A], &g->c, h, &want));
	if (refresh_is_due(g->fs[A]))
		OK(refresh_files(g->fs[A], NULL));
	OK(vfs_unlock(g->fs[A], &g->c, h, &want));
}

/* Until the lock is cached, and the lease covers all open files. */
static void settle(struct group *g, struct vfs_handle *h)
{
	for (uint64_t n = 0, requests = 0; requests != status_of(g, A).requests; n++) {
		assert_true(n < 20 * FILES);
		requests = status_of(g, A).requests;
		usleep(1000);
		lock_and_unlock(g, h);
	}
}

/* The work, in turns of the simulator, of locks that each follow a change of another open file. */
static uint64_t turns_of_locks(struct group *g, struct vfs_handle **files)
{
	uint64_t turns = 0;

	for (uint32_t n = 1; n <= ROUNDS; n++) {
		struct object_lock want = first_byte();
		uint64_t barriers;

		settle(g, files[0]);
		OK(vfs_setxattr(g->fs[B], &g->c, vfs_handle_id(files[n]), bytes_text("user.a"),
				bytes_text("b"), 0));
		barriers = status_of(g, A).barriers;
		turns -= coop_turns();
		OK(lock_take_with(g->fs[A], &g->c, files[0], &want));
		/* V23, although the lock is cached. */
		assert_true(status_of(g, A).barriers > barriers);
		assert_true(refresh_is_due(g->fs[A]));
		OK(refresh_files(g->fs[A], NULL));
		OK(vfs_unlock(g->fs[A], &g->c, files[0], &want));
		turns += coop_turns();
	}
	return turns;
}

static void a_lock_looks_only_at_the_files_that_have_changed(void **state)
{
	struct vfs_handle *files[FILES];
	struct group g;
	uint64_t few, many;

	(void)state;
	begin_from(&g, (struct mesh_config){.count = 3, .client_cache_bytes = 16u << 20}, false);
	open_files(&g, files, 0, ROUNDS + 1);
	few = turns_of_locks(&g, files);
	open_files(&g, files, ROUNDS + 1, FILES);
	many = turns_of_locks(&g, files);
	mesh_free(g.m);
	assert_in_range(many, ROUNDS, few * 5 / 4);
}

static uint64_t idle_turns(void)
{
	const uint64_t turns = coop_turns();

	pass_ms(5000);
	return coop_turns() - turns;
}

static void an_idle_mount_does_no_work_for_each_locked_file(void **state)
{
	struct vfs_handle *files[FILES];
	struct group g;
	uint64_t turns[2];

	(void)state;
	begin_from(&g, (struct mesh_config){.count = 3, .client_cache_bytes = 16u << 20}, false);
	for (uint32_t many = 0, n = 0; many < 2; many++) {
		open_files(&g, files, n, many ? FILES : FILES / 8);
		for (; n < (many ? FILES : FILES / 8); n++)
			OK(lock(&g, A, files[n]));
		pass_ms(15000);
		turns[many] = idle_turns();
	}
	mesh_free(g.m);
	assert_in_range(turns[1], 1, turns[0] * 11 / 10);
}

static uint64_t requests_of_commits(struct group *g, struct vfs_handle *h)
{
	static const uint8_t page[2 * OBJECT_BLOCK];
	const uint64_t requests = status_of(g, A).requests;

	for (uint32_t n = 0; n < ROUNDS; n++) {
		OK(vfs_write(g->fs[A], &g->c, h, 0, page, sizeof page, false));
		OK(vfs_fsync(g->fs[A], &g->c, h));
		pass_ms(200);
	}
	return status_of(g, A).requests - requests;
}

static void commits_begin_no_survey_of_all_open_files(void **state)
{
	struct vfs_handle *files[FILES];
	struct group g;
	uint64_t few, many;

	(void)state;
	begin_from(&g, (struct mesh_config){.count = 3, .client_cache_bytes = 16u << 20}, false);
	open_files(&g, files, 0, 1);
	few = requests_of_commits(&g, files[0]);
	open_files(&g, files, 1, FILES);
	many = requests_of_commits(&g, files[0]);
	mesh_free(g.m);
	assert_in_range(many, ROUNDS, 2 * few);
}

static void idle_owners_give_up_their_files_together(void **state)
{
	enum { OWNED = 64 };
	struct vfs_handle *files[OWNED];
	struct group g;
	uint64_t proposals;

	(void)state;
	begin(&g);
	open_files(&g, files, 0, OWNED);
	for (uint32_t n = 0; n < OWNED; n++) {
		OK(vfs_write(g.fs[A], &g.c, files[n], 0, "x", 1, false));
		OK(vfs_fsync(g.fs[A], &g.c, files[n]));
		assert_true(capability_may_be_own(g.fs[A], vfs_handle_id(files[n]), RIGHT_WRITE));
	}
	proposals = status_of(&g, A).proposals;
	pass_ms(3000);
	proposals = status_of(&g, A).proposals - proposals;
	for (uint32_t n = 0; n < OWNED; n++) {
		struct inode *i = files[n]->inode;

		assert_false(capability_may_be_own(g.fs[A], i->id, RIGHTS_OF_OWNERS));
		/* The kernel's pages stay current. */
		assert_int_equal(i->kernel.mark.change, refresh_read_mark(g.fs[A], i).change);
	}
	mesh_free(g.m);
	assert_in_range(proposals, 1, OWNED / 4);
}

struct contender {
	struct client *client;
	struct fs *fs;
	struct vfs_handle *h;
	uint32_t turns;
	uint32_t most_passed; /* turns of others during one of its waits */
	pthread_t thread;
};

static const struct object_lock whole = {.flock = true,
					 .write = true,
					 .owner = 1,
					 .end = UINT64_MAX};
static uint32_t turns_so_far;

/* As fuse_lock.c does. */
static void await_lock(struct contender *c)
{
	struct object_lock want = whole;
	struct vfs_call call = {0};
	enum vs_err err = lock_queue_exists(c->fs, c->h->inode->id)
				  ? VS_ERR_BUSY
				  : lock_take_with(c->fs, &call, c->h, &want);
	struct lock_wait w;

	lock_wait_begin(c->fs, &w, c->h->inode, &want);
	while (err == VS_ERR_BUSY) {
		if (lock_wait_has_turn(c->fs, &w))
			err = lock_take_with(c->fs, &call, c->h, &want);
		else
			lock_wait_sleep(c->fs, &w, UINT32_MAX);
	}
	lock_wait_end(c->fs, &w);
	OK(err);
}

static void unlock(struct contender *c)
{
	struct object_lock want = whole;

	OK(vfs_unlock(c->fs, &(struct vfs_call){0}, c->h, &want));
}

/* It asks again at once, which is the worst for the others. */
static void *contend(void *arg)
{
	struct contender *c = arg;

	for (uint32_t n = 0; n < c->turns; n++) {
		const uint32_t before = turns_so_far;

		await_lock(c);
		if (turns_so_far - before > c->most_passed)
			c->most_passed = turns_so_far - before;
		turns_so_far++;
		usleep(5000);
		unlock(c);
	}
	return NULL;
}

static uint64_t requests_of(const struct contender *c)
{
	struct client_status st;

	client_status(c->client, &st);
	return st.requests;
}

static void start(struct contender *c, uint32_t turns)
{
	c->turns = turns;
	c->most_passed = 0;
	assert_int_equal(pthread_create(&c->thread, NULL, contend, c), 0);
}

static uint64_t requests_for_turns(struct contender *all, uint32_t count)
{
	uint64_t requests = 0;

	for (struct contender *c = all; c < all + count; c++) {
		requests -= requests_of(c);
		start(c, TURNS_IN_ALL / count);
	}
	for (struct contender *c = all; c < all + count; c++) {
		assert_int_equal(pthread_join(c->thread, NULL), 0);
		requests += requests_of(c);
		assert_in_range(c->most_passed, count - 1, 2 * count);
	}
	print_message("%u clients: %llu requests\n", count, (unsigned long long)requests);
	return requests;
}

static void attach(struct group *g, struct contender *all, uint32_t count)
{
	const uint64_t file = write_file(g, A, OBJECT_ROOT, "f", 1);

	for (uint32_t n = 0; n < count; n++) {
		struct client_config config = mesh_client_config(g->m, B, n % 3 + 1);
		struct fs_config fc = {.dirty_bytes = FS_DIRTY_MIN, .lease_ms = LEASE_MS};
		char why[CHANNEL_WHY_MAX];

		OK(client_open(&config, &all[n].client, why));
		fc.replica = client_replica(all[n].client);
		OK(fs_new(&fc, &all[n].fs));
		OK(vfs_fresh(all[n].fs));
		OK(vfs_open(all[n].fs, &g->c, file, 0, &all[n].h));
	}
}

static void detach(struct group *g, struct contender *all, uint32_t count)
{
	for (uint32_t n = 0; n < count; n++) {
		OK(fs_free(all[n].fs));
		client_close(all[n].client);
	}
	mesh_free(g->m);
}

static void clients_take_turns_at_a_cost_that_does_not_grow(void **state)
{
	struct contender all[CLIENTS];
	uint64_t few, many;
	struct group g;

	(void)state;
	begin(&g);
	attach(&g, all, CLIENTS);
	few = requests_for_turns(all, 3);
	many = requests_for_turns(all, CLIENTS);
	detach(&g, all, CLIENTS);
	assert_in_range(few, 2 * TURNS_IN_ALL, 8 * TURNS_IN_ALL);
	assert_in_range(many, 2 * TURNS_IN_ALL, few + few / 4);
}

/* Neither a waiter nor a holder that does not answer makes the next one wait for its renewal. */
static void the_turn_passes_a_silent_mount(void **state)
{
	enum { HOLDER, GONE, NEXT, COUNT };
	enum silence { OF_WAITER, OF_HOLDER, SILENCES };

	(void)state;
	for (enum silence silence = 0; silence < SILENCES; silence++) {
		struct contender all[COUNT];
		struct lock_wait w;
		uint64_t began_ns;
		struct group g;

		begin(&g);
		attach(&g, all, COUNT);
		await_lock(&all[HOLDER]);
		if (silence == OF_HOLDER)
			replica_set_answer(all[HOLDER].fs->replica, NULL, NULL);
		lock_wait_begin(all[GONE].fs, &w, all[GONE].h->inode, &whole);
		assert_false(lock_wait_has_turn(all[GONE].fs, &w));
		pass_ms(200);
		lock_wait_end(all[GONE].fs, &w);
		replica_set_answer(all[GONE].fs->replica, NULL, NULL);
		(void)make_dir(&g, A, "later");
		start(&all[NEXT], 1);
		pass_ms(300);
		began_ns = coop_now_ns();
		unlock(&all[HOLDER]);
		assert_int_equal(pthread_join(all[NEXT].thread, NULL), 0);
		assert_in_range(coop_now_ns() - began_ns, 0, 300 * MS);
		detach(&g, all, COUNT);
	}
}

static void the_places_of_ended_requests_expire(void **state)
{
	enum { HOLDER, GONE, NEXT, COUNT };
	struct contender all[COUNT];
	uint64_t before;
	struct group g;

	(void)state;
	begin(&g);
	attach(&g, all, COUNT);
	await_lock(&all[HOLDER]);
	for (uint32_t n = 0; n < 20; n++) {
		struct lock_wait w;

		lock_wait_begin(all[GONE].fs, &w, all[GONE].h->inode, &whole);
		assert_false(lock_wait_has_turn(all[GONE].fs, &w));
		pass_ms(100);
		lock_wait_end(all[GONE].fs, &w);
	}
	replica_set_answer(all[GONE].fs->replica, NULL, NULL);
	(void)make_dir(&g, A, "later");
	OK(vfs_fresh(all[NEXT].fs));
	start(&all[NEXT], 1);
	pass_ms(4300);
	before = requests_of(&all[HOLDER]);
	unlock(&all[HOLDER]);
	assert_int_equal(pthread_join(all[NEXT].thread, NULL), 0);
	assert_in_range(requests_of(&all[HOLDER]) - before, 2, 4);
	detach(&g, all, COUNT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lock_looks_only_at_the_files_that_have_changed),
		cmocka_unit_test(an_idle_mount_does_no_work_for_each_locked_file),
		cmocka_unit_test(commits_begin_no_survey_of_all_open_files),
		cmocka_unit_test(idle_owners_give_up_their_files_together),
		cmocka_unit_test(clients_take_turns_at_a_cost_that_does_not_grow),
		cmocka_unit_test(the_turn_passes_a_silent_mount),
		cmocka_unit_test(the_places_of_ended_requests_expire),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
