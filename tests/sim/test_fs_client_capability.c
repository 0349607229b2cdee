/*
 * test_fs_client_capability: client B wants each right while client A holds each, and is live, slow
 * or dead.  The table of conflicts says what has to happen.
 */
#include "engine/base/timeouts.h"
#include "fs/coherence/mapping.h"
#include "fs/record/capability.h"
#include "tests/sim/client_group.h"

#include <pthread.h>

/* A follower applies a commit that nobody hurries with the leader's next tick. */
enum { SLOW_MS = 1120, PROMPT_MS = 10, TICK_MS = 25, MESSAGES_MAX = 5 };

enum holder { LIVE, SLOW, DEAD, HOLDERS };

struct holding {
	enum right right;
	bool creates; /* the file is pending */
};

struct pair {
	struct group g;
	uint64_t file;
	struct vfs_handle *wanting; /* of B */
};

/* --- a slow holder answers, but its transactions take time --- */

static struct {
	const struct keyspace_ops *real;
	struct keyspace_ops ops;
	uint64_t until_ns;
} slow;

static enum vs_err propose_late(void *self, const struct txn *t, struct txn_result *out)
{
	if (coop_now_ns() < slow.until_ns)
		usleep((useconds_t)((slow.until_ns - coop_now_ns()) / 1000));
	return slow.real->propose(self, t, out);
}

static void slow_down(struct group *g)
{
	struct keyspace *keys = replica_keyspace(g->fs[A]->replica);

	slow.real = keys->ops;
	slow.ops = *keys->ops;
	slow.ops.propose = propose_late;
	slow.until_ns = coop_now_ns() + SLOW_MS * MS;
	keys->ops = &slow.ops;
}

/* --- what programs do for a right --- */

static uint32_t flags_for(enum right right)
{
	switch (right) {
	case RIGHT_REPLACE:
		return VFS_OPEN_WRITE | VFS_OPEN_TRUNC;
	case RIGHT_WRITE:
		return VFS_OPEN_WRITE;
	case RIGHT_APPEND:
		return VFS_OPEN_WRITE | VFS_OPEN_APPEND;
	case RIGHT_MAP:
		return VFS_OPEN_WRITE | VFS_OPEN_MAP;
	default:
		return 0;
	}
}

/* As the thread for page faults does. */
static enum vs_err map(struct fs *fs, struct vfs_handle *h)
{
	if (mapping_begin(fs, h, USE_MAP, false) == VS_ERR_BUSY)
		(void)!capability_recall(fs, vfs_handle_id(h), RIGHT_MAP, RECALL_YIELD);
	return mapping_begin(fs, h, USE_MAP, false);
}

static enum vs_err lock_and_unlock(struct fs *fs, struct vfs_call *c, struct vfs_handle *h)
{
	struct object_lock want = {.owner = 1, .pid = 1};
	const enum vs_err err = lock_take_with(fs, c, h, &want);

	return err ? err : vfs_unlock(fs, c, h, &want);
}

/* *h is opened if it is NULL.  Locks are cached and objects delegated only after several uses. */
static enum vs_err use(struct pair *p, uint32_t id, enum right right, struct vfs_handle **h)
{
	struct vfs_call c = {.of_program = right == RIGHT_NAMES};
	struct fs *fs = p->g.fs[id];
	struct vfs_handle *opened = *h;
	const enum vs_err err = *h ? VS_OK : vfs_open(fs, &c, p->file, flags_for(right), &opened);

	if (err)
		return err;
	*h = opened;
	switch (right) {
	case RIGHT_MAP:
		return map(fs, *h);
	case RIGHT_EXECUTE:
		return mapping_begin(fs, *h, USE_EXECUTE, false);
	case RIGHT_LOCKS:
		return lock_and_unlock(fs, &c, *h);
	case RIGHT_NAMES:
		return vfs_setxattr(fs, &c, p->file, bytes_text("user.a"), bytes_text("b"), 0);
	default:
		return vfs_write(fs, &c, *h, 0, "x", 1, false);
	}
}

static void hold(struct pair *p, struct holding held, enum right wanted)
{
	struct group *g = &p->g;
	struct vfs_handle *h = NULL;
	struct vfs_attr a;

	if (held.right == RIGHT_NAMES) {
		mesh_stop(g->m, A);
		g->durability = FS_DURABILITY_FSYNC;
		mesh_start(g->m, A);
	}
	if (held.creates) {
		OK(vfs_create(g->fs[A], &g->c, OBJECT_ROOT, bytes_text("f"), 0644,
			      flags_for(held.right), &h, &a));
		p->file = a.id;
	} else {
		p->file = write_file(g, A, OBJECT_ROOT, "f", 1);
	}
	/* Otherwise the open is what meets the holder. */
	if (!held.creates && held.right != RIGHT_EXECUTE && wanted != RIGHT_REPLACE)
		p->wanting = open_file(g, B, p->file, flags_for(wanted));
	for (uint32_t n = 0; !capability_may_be_own(g->fs[A], p->file, held.right); n++) {
		assert_true(n < 100);
		cover(g, A, p->file);
		OK(use(p, A, held.right, &h));
	}
	if (held.creates)
		OK(use(p, A, held.right, &h));
	OK(vfs_fresh(g->fs[B]));
	assert_true(capability_is_held(g->fs[B], p->file, held.right));
}

/* --- the scenario --- */

/* Callbacks and barriers.  A read of keys that are not cached is no part of a wait. */
static uint64_t messages_of(struct group *g)
{
	const struct client_status st = status_of(g, B);

	return st.requests - st.fetches - st.proposals;
}

struct count {
	struct group *g;
	uint64_t messages;
	pthread_t thread;
};

static void *count_for_a_second(void *arg)
{
	struct count *c = arg;

	pass_ms(1000);
	c->messages = messages_of(c->g) - c->messages;
	return NULL;
}

static void begin_count(struct count *c, struct group *g)
{
	*c = (struct count){.g = g, .messages = messages_of(g)};
	assert_int_equal(pthread_create(&c->thread, NULL, count_for_a_second, c), 0);
}

static uint64_t end_count(struct count *c)
{
	assert_int_equal(pthread_join(c->thread, NULL), 0);
	return c->messages;
}

struct outcome {
	enum vs_err err;
	uint64_t waited_ms, messages;
	bool is_still_held;
};

static struct outcome run_pair(struct holding held, enum right wanted, enum holder holder)
{
	struct pair p = {0};
	struct outcome o;
	struct count count;
	uint64_t began_ns;

	begin(&p.g);
	hold(&p, held, wanted);
	if (holder == SLOW)
		slow_down(&p.g);
	mesh_cut(p.g.m, A, holder == DEAD);
	begin_count(&count, &p.g);
	began_ns = coop_now_ns();
	/* Not all calls wait for the end of a session, so the program tries again. */
	while ((o.err = use(&p, B, wanted, &p.wanting)) == VS_ERR_BUSY && holder == DEAD &&
	       coop_now_ns() < began_ns + 2 * SESSION_MS * MS)
		pass_ms(100);
	o.waited_ms = (coop_now_ns() - began_ns) / MS;
	o.is_still_held = capability_is_held(p.g.fs[B], p.file, held.right);
	o.messages = end_count(&count);
	mesh_cut(p.g.m, A, false);
	mesh_free(p.g.m);
	return o;
}

static bool is_right(struct holding held, enum right wanted, enum holder holder, struct outcome o)
{
	static const uint64_t least_ms[HOLDERS] = {0, SLOW_MS - 5, TIMEOUT_FAILOVER_MS};
	static const uint64_t most_ms[HOLDERS] = {PROMPT_MS, SLOW_MS + TICK_MS + PROMPT_MS,
						  2 * SESSION_MS};

	/* A change waits for the read lease of a dead mount in any case. */
	if (!(capability_conflicts(wanted) & held.right))
		return !o.err && o.is_still_held &&
		       o.waited_ms <= (holder == DEAD ? 3 * LEASE_MS : PROMPT_MS);
	/* As on one machine, neither a running program nor its writer is interrupted. */
	if ((wanted | held.right) & RIGHT_EXECUTE && held.right != RIGHT_NAMES)
		return o.err == VS_ERR_TXTBSY && o.is_still_held;
	return !o.err && !o.is_still_held && o.waited_ms >= least_ms[holder] &&
	       o.waited_ms <= most_ms[holder] && (holder != SLOW || o.messages <= MESSAGES_MAX);
}

static void run_pairs(struct holding held)
{
	static const char *const names[HOLDERS] = {"live", "slow", "dead"};
	uint32_t wrong = 0;

	for (uint32_t bit = 0; bit < RIGHT_COUNT; bit++) {
		for (enum holder holder = LIVE; holder < HOLDERS; holder++) {
			const struct outcome o = run_pair(held, 1u << bit, holder);

			if (is_right(held, 1u << bit, holder, o))
				continue;
			print_error(
				"right %u from a %s holder of %u: %s, %llu ms, %llu messages, %s\n",
				1u << bit, names[holder], held.right, vs_err_text(o.err),
				(unsigned long long)o.waited_ms, (unsigned long long)o.messages,
				o.is_still_held ? "still held" : "released");
			wrong++;
		}
	}
	assert_int_equal(wrong, 0);
}

static void a_creator(void **state)
{
	(void)state;
	run_pairs((struct holding){RIGHT_REPLACE, true});
	run_pairs((struct holding){RIGHT_APPEND, true});
}

static void an_owner(void **state)
{
	(void)state;
	run_pairs((struct holding){RIGHT_REPLACE, false});
	run_pairs((struct holding){RIGHT_WRITE, false});
	run_pairs((struct holding){RIGHT_APPEND, false});
}

static void a_mapping(void **state)
{
	(void)state;
	run_pairs((struct holding){RIGHT_MAP, false});
}

static void a_running_program(void **state)
{
	(void)state;
	run_pairs((struct holding){RIGHT_EXECUTE, false});
}

static void a_cached_lock(void **state)
{
	(void)state;
	run_pairs((struct holding){RIGHT_LOCKS, false});
}

static void a_delegation(void **state)
{
	(void)state;
	run_pairs((struct holding){RIGHT_NAMES, false});
}

static void a_second_of_waiting_for_a_dead_holder_sends_five_messages(void **state)
{
	(void)state;
	for (uint32_t right = 1; right < 1u << RIGHT_COUNT; right *= 2) {
		struct pair p = {0};
		struct count count;
		enum vs_err err;

		begin(&p.g);
		hold(&p, (struct holding){right, false}, RIGHT_REPLACE);
		mesh_cut(p.g.m, A, true);
		begin_count(&count, &p.g);
		err = capability_recall(p.g.fs[B], p.file, right, RECALL_AWAIT);
		(void)end_count(&count);
		mesh_cut(p.g.m, A, false);
		mesh_free(p.g.m);
		OK(err);
		assert_in_range(count.messages, right != RIGHT_EXECUTE, MESSAGES_MAX);
	}
}

struct absence {
	struct pair *p;
	struct vfs_handle *mapped;
};

static uint8_t ignore_callback(void *fs, struct bytes callback)
{
	(void)fs;
	(void)callback;
	return 0;
}

static void *unmap_later(void *arg)
{
	const struct absence *a = arg;

	pass_ms(3000);
	vfs_release(a->p->g.fs[A], a->mapped);
	return NULL;
}

/* The waiter may see the release before any answer, as when the holder was suspended. */
static void a_holder_that_has_released_gets_the_time_of_a_failover_again(void **state)
{
	struct pair p = {0};
	enum vs_err err = VS_OK;

	(void)state;
	begin(&p.g);
	p.file = write_file(&p.g, A, OBJECT_ROOT, "f", 1);
	p.wanting = open_file(&p.g, B, p.file, 0);
	replica_set_answer(p.g.fs[A]->replica, ignore_callback, NULL);
	for (uint32_t n = 0; n < 2 && !err; n++) {
		struct absence a = {.p = &p};
		pthread_t thread;

		OK(use(&p, A, RIGHT_MAP, &a.mapped));
		assert_int_equal(pthread_create(&thread, NULL, unmap_later, &a), 0);
		err = use(&p, B, RIGHT_LOCKS, &p.wanting);
		assert_int_equal(pthread_join(thread, NULL), 0);
		pass_ms(TIMEOUT_FAILOVER_MS);
	}
	mesh_free(p.g.m);
	OK(err);
}

static uint32_t callbacks;

static uint8_t count_callback(void *fs, struct bytes callback)
{
	callbacks++;
	delegation_answer(fs, get_le64((const uint8_t *)callback.p + 1));
	return 0;
}

/* Its proposer has not read the object, so the member is the one that waits. */
static void a_proposal_that_meets_a_slow_delegation_sends_five_messages(void **state)
{
	struct pair p = {0};
	struct key k;
	struct txn t;
	uint64_t began_ns, waited_ms;
	enum vs_err err;

	(void)state;
	begin(&p.g);
	hold(&p, (struct holding){RIGHT_NAMES, false}, RIGHT_REPLACE);
	slow_down(&p.g);
	replica_set_answer(p.g.fs[A]->replica, count_callback, p.g.fs[A]);
	key_u64(&k, KEY_OBJECT, p.file);
	txn_init(&t);
	txn_max(&t, &k, OBJECT_OFF_ATIME, 1);
	began_ns = coop_now_ns();
	err = replica_propose(p.g.fs[B]->replica, &t, &(struct txn_result){0});
	waited_ms = (coop_now_ns() - began_ns) / MS;
	txn_fini(&t);
	mesh_free(p.g.m);
	OK(err);
	assert_in_range(waited_ms, SLOW_MS - 5, SLOW_MS + TICK_MS + PROMPT_MS);
	assert_in_range(callbacks, 1, MESSAGES_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_creator),
		cmocka_unit_test(an_owner),
		cmocka_unit_test(a_mapping),
		cmocka_unit_test(a_running_program),
		cmocka_unit_test(a_cached_lock),
		cmocka_unit_test(a_delegation),
		cmocka_unit_test(a_holder_that_has_released_gets_the_time_of_a_failover_again),
		cmocka_unit_test(a_second_of_waiting_for_a_dead_holder_sends_five_messages),
		cmocka_unit_test(a_proposal_that_meets_a_slow_delegation_sends_five_messages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
