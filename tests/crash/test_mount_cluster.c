/*
 * Three real daemons, each with a mount, and processes that write, rename and
 * read on all of them while nodes die, stop, lag or cannot hear each other.  What was
 * acknowledged is there on every node, one order explains what everybody saw, a
 * healthy node fails no call, the trees are equal and nothing is damaged (F06, F11,
 * F34, F57, F64, F94, F95, F96; P1, P2, P4, P6).
 *
 * VS_SEEDS: a round of each fault for every hundred.  VS_SEED_FIRST: the seed of the first.
 * VS_CASE: a pattern of cases to run, as in "test_leader_*".
 *
 * test-suite: long
 * test-schedule: slow
 */
#include "tests/lib/links.h"
#include "tests/lib/power_loss_disk.h"
#include "tests/lib/rand.h"
#include "tests/lib/testfs.h"
#include "tests/lib/witness.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum {
	NODES = 3,
	SLOW = 3,
	WAIT_SECONDS = 300, /* for what has to happen; as a rule it takes one */
	TURNS = 5,          /* calls of each process that show that a node works */
	OUT_MAX = 16384,
};

static struct testfs node[NODES + 1];
static struct plug disk; /* of node SLOW */
static struct links *links;
static struct witness *witness;
static bool shrinkable = true; /* the disks of the others */
static bool was_full;          /* room may be short for a moment afterwards */
static uint64_t seed, round_number;
static char out[OUT_MAX];

static int shell(const char *format, ...) __attribute__((format(printf, 1, 2)));

static int shell(const char *format, ...)
{
	char sh[] = "sh", dash_c[] = "-c", text[2048];
	char *argv[] = {sh, dash_c, text, NULL};
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	return testfs_run(argv, NULL, WAIT_SECONDS);
}

/* --- nodes --- */

static void start(uint32_t id)
{
	char own[LINKS_ADDR], addr[LINKS_ADDR], options[512];
	int n;

	links_own(links, id, own);
	n = snprintf(options, sizeof options,
		     "segment=8M,cache=32M,dirty=32M,timeout=200,node=%u@%s,cluster=", id, own);
	for (uint32_t i = 1; i <= NODES; i++) {
		links_addr(links, i, addr);
		n += snprintf(options + n, sizeof options - (size_t)n, "%s%u@%s", i > 1 ? "+" : "",
			      i, addr);
	}
	assert_true(testfs_start(&node[id], options));
}

static void await(const char *what, bool (*ready)(const void *), const void *arg)
{
	uint64_t end = testfs_now_ms() + WAIT_SECONDS * 1000u;

	while (!ready(arg)) {
		if (witness && atomic_load(&witness->bad))
			fail_msg("seed %llu: %s", (unsigned long long)seed, witness->why);
		if (testfs_now_ms() > end)
			fail_msg("seed %llu: %s does not come", (unsigned long long)seed, what);
		testfs_sleep_ms(10);
	}
}

static uint64_t ask(uint32_t id, const char *key)
{
	(void)testfs_admin(&node[id], "status", out, sizeof out);
	return testfs_number(out, key);
}

/* Who leads, as two of three nodes say. */
static uint32_t leader;

static bool has_leader(const void *arg)
{
	uint32_t votes[NODES + 1] = {0};

	(void)arg;
	for (uint32_t i = 1; i <= NODES; i++) {
		uint64_t who = ask(i, "leader");

		if (who && who <= NODES && 2 * ++votes[who] > NODES) {
			leader = (uint32_t)who;
			return true;
		}
	}
	return false;
}

static uint32_t leader_now(void)
{
	await("a leader", has_leader, NULL);
	return leader;
}

static uint32_t after(uint32_t id)
{
	return id % NODES + 1;
}

/* --- work goes on --- */

struct goal {
	uint64_t turns[NODES + 1][WITNESS_EACH];
};

static bool reached(const void *arg)
{
	const struct goal *g = arg;

	for (uint32_t i = 1; i <= NODES; i++)
		for (uint32_t k = 0; k < WITNESS_EACH; k++)
			if (atomic_load(&witness->turns[i][k]) < g->turns[i][k])
				return false;
	return true;
}

/* Everybody on the nodes that are well gets on. */
static void work_goes_on(void)
{
	struct goal g = {0};

	for (uint32_t i = 1; i <= NODES; i++)
		for (uint32_t k = 0; k < WITNESS_EACH; k++)
			if (!(atomic_load(&witness->trouble[i]) & 1))
				g.turns[i][k] = atomic_load(&witness->turns[i][k]) + TURNS;
	await("progress", reached, &g);
}

static void trouble(uint32_t id)
{
	witness_trouble(witness, id, true);
}

/* Whoever was in trouble answers again; from now on its calls must not fail. */
static void all_well(void)
{
	struct goal g = {0};

	for (uint32_t i = 1; i <= NODES; i++)
		for (uint32_t k = 0; k < WITNESS_EACH; k++)
			g.turns[i][k] = atomic_load(&witness->turns[i][k]) + 1;
	await("work after the fault", reached, &g);
	for (uint32_t i = 1; i <= NODES; i++)
		witness_trouble(witness, i, false);
	work_goes_on();
}

static void kill_node(uint32_t id)
{
	trouble(id);
	assert_true(testfs_kill(&node[id]));
}

/* --- faults --- */

static void leader_killed(void)
{
	uint32_t id = leader_now();

	kill_node(id);
	work_goes_on();
	start(id);
}

static void follower_killed(void)
{
	uint32_t id = after(leader_now());

	kill_node(id);
	work_goes_on();
	start(id);
}

static void all_killed(void)
{
	for (uint32_t i = 1; i <= NODES; i++)
		trouble(i);
	for (uint32_t i = 1; i <= NODES; i++)
		assert_true(testfs_signal(&node[i], SIGKILL));
	for (uint32_t i = 1; i <= NODES; i++)
		assert_true(testfs_wait_gone(&node[i], WAIT_SECONDS));
	for (uint32_t i = 1; i <= NODES; i++)
		start(i);
}

/* It does not know that another one leads, and must not answer as if it did. */
static void leader_stopped(void)
{
	uint32_t id = leader_now();

	trouble(id);
	assert_true(testfs_signal(&node[id], SIGSTOP));
	work_goes_on();
	assert_true(testfs_signal(&node[id], SIGCONT));
}

/* Its kernel keeps answering from the cache while the others revoke its read lease. */
static void follower_stopped(void)
{
	uint32_t id = after(leader_now());

	trouble(id);
	assert_true(testfs_signal(&node[id], SIGSTOP));
	work_goes_on();
	assert_true(testfs_signal(&node[id], SIGCONT));
}

static void leader_alone(void)
{
	uint32_t id = leader_now();

	trouble(id);
	for (uint32_t i = 1; i <= NODES; i++) {
		links_set(links, id, i, LINK_CUT);
		links_set(links, i, id, LINK_CUT);
	}
	work_goes_on();
	links_set_all(links, LINK_GOOD);
}

static void leader_mute(void)
{
	uint32_t id = leader_now();

	trouble(id);
	for (uint32_t i = 1; i <= NODES; i++)
		links_set(links, id, i, LINK_CUT);
	work_goes_on();
	links_set_all(links, LINK_GOOD);
}

static void leader_deaf(void)
{
	uint32_t id = leader_now();

	trouble(id);
	for (uint32_t i = 1; i <= NODES; i++)
		links_set(links, i, id, LINK_CUT);
	work_goes_on();
	links_set_all(links, LINK_GOOD);
}

/* Two do not hear each other, the third hears both. */
static void bridge(void)
{
	uint32_t a = leader_now(), b = after(a);

	trouble(a);
	trouble(b);
	links_set(links, a, b, LINK_CUT);
	links_set(links, b, a, LINK_CUT);
	work_goes_on();
	links_set_all(links, LINK_GOOD);
}

static void slow_links(void)
{
	links_set_all(links, LINK_SLOW);
	work_goes_on();
	links_set_all(links, LINK_GOOD);
}

/* While one is cut off the power of another fails: nobody has a majority. */
static void one_cut_one_killed(void)
{
	uint32_t a = leader_now(), b = after(a);

	for (uint32_t i = 1; i <= NODES; i++)
		trouble(i);
	for (uint32_t i = 1; i <= NODES; i++) {
		links_set(links, a, i, LINK_CUT);
		links_set(links, i, a, LINK_CUT);
	}
	assert_true(testfs_kill(&node[b]));
	start(b);
	links_set_all(links, LINK_GOOD);
}

static void let_lead(uint32_t id)
{
	assert_int_equal(shell("'%s/veristore-admin' -s '%s' transfer-leader %u", node[id].bin,
			       node[id].data, id),
			 0);
}

/* F58 */
static void slow_disk(void)
{
	assert_true(plug_slow(&disk, 50));
	let_lead(after(SLOW));
	work_goes_on();
	let_lead(SLOW);
	work_goes_on();
	assert_true(plug_slow(&disk, 0));
}

/* F57 */
static void leader_disk_hangs(void)
{
	let_lead(SLOW);
	trouble(SLOW);
	assert_true(plug_slow(&disk, UINT32_MAX));
	work_goes_on();
	assert_true(plug_slow(&disk, 0));
	kill_node(SLOW); /* it may have ended by itself */
	start(SLOW);
}

/* Further behind than what the leader has in memory, beside bulk data (F86). */
static void follower_lags(void)
{
	uint32_t id = after(leader_now());

	kill_node(id);
	assert_int_equal(shell("head -c 100M /dev/zero >'%s/bulk'", node[leader].mnt), 0);
	start(id);
}

static bool has_copy(const void *id)
{
	return !shell("grep -q 'takes the place of the store' '%s/veristore.log'",
		      node[*(const uint32_t *)id].data);
}

/* Beyond the log: it gets a whole copy, and its mount stays. */
static void follower_rebuilt(void)
{
	uint32_t id = after(leader_now());

	assert_int_equal(testfs_admin(&node[leader], "snapshot", out, sizeof out), 0);
	trouble(id);
	assert_int_equal(testfs_admin(&node[id], "rebuild", out, sizeof out), 0);
	await("a copy", has_copy, &id);
}

/* F56: nobody is in trouble: all go on reading, and writes give ENOSPC or succeed. */
static void disks_full(uint32_t leads, uint32_t count)
{
	struct goal g = {0};

	if (!shrinkable)
		skip();
	let_lead(leads);
	witness->full = was_full = true;
	for (uint32_t i = 1; i <= count; i++)
		assert_int_equal(
			shell("d='%s'; mount -o remount,size=$(($(du -sm $d | cut -f1) + 64))M $d",
			      node[i].data),
			0);
	assert_int_equal(shell("cat /dev/zero 2>&1 >'%s/filler' | grep -q 'No space'",
			       node[SLOW].mnt),
			 0);
	for (uint32_t i = 1; i <= NODES; i++)
		g.turns[i][1] = atomic_load(&witness->turns[i][1]) + 10 * TURNS;
	await("reading on a full disk", reached, &g);
	assert_int_equal(shell("rm -f '%s/filler'", node[SLOW].mnt), 0);
	work_goes_on();
	for (uint32_t i = 1; i <= count; i++)
		assert_int_equal(shell("mount -o remount,size=50%% '%s'", node[i].data), 0);
}

static void leader_full(void)
{
	disks_full(1, 1);
}

static void follower_full(void)
{
	disks_full(2, 1);
}

static void majority_full(void)
{
	disks_full(SLOW, 2);
}

/* --- a round --- */

static void rounds(void (*fault)(void))
{
	for (uint64_t left = (testfs_env("VS_SEEDS", 1) + 99) / 100; left; left--, seed++) {
		witness = witness_open(NODES);
		assert_non_null(witness);
		round_number++;
		witness->full = was_full;
		for (uint32_t i = 1; i <= NODES; i++)
			snprintf(witness->dir[i], WITNESS_PATH, "%s/%llu", node[i].mnt,
				 (unsigned long long)round_number);
		if (!witness_start(witness, seed))
			fail_msg("%s", witness->why);
		work_goes_on();
		fault();
		all_well();
		if (!witness_join(witness, WAIT_SECONDS) || !witness_check(witness))
			fail_msg("seed %llu: %s", (unsigned long long)seed, witness->why);
		witness_close(witness);
		witness = NULL;
	}
}

#define ROUNDS(fault)                          \
	static void test_##fault(void **state) \
	{                                      \
		(void)state;                   \
		if (testfs_missing())          \
			skip();                \
		rounds(fault);                 \
	}

ROUNDS(leader_killed)
ROUNDS(follower_killed)
ROUNDS(all_killed)
ROUNDS(leader_stopped)
ROUNDS(follower_stopped)
ROUNDS(leader_alone)
ROUNDS(leader_mute)
ROUNDS(leader_deaf)
ROUNDS(bridge)
ROUNDS(slow_links)
ROUNDS(one_cut_one_killed)
ROUNDS(slow_disk)
ROUNDS(leader_disk_hangs)
ROUNDS(follower_lags)
ROUNDS(follower_rebuilt)
ROUNDS(leader_full)
ROUNDS(follower_full)
ROUNDS(majority_full)

/* --- the end --- */

static bool same_index(const void *arg)
{
	uint64_t first = ask(1, "applied_index");

	(void)arg;
	for (uint32_t i = 2; i <= NODES; i++)
		if (ask(i, "applied_index") != first)
			return false;
	return first != UINT64_MAX;
}

/* Names, attributes and contents are the same everywhere; nothing is damaged. */
static void test_all_is_equal(void **state)
{
	(void)state;
	if (testfs_missing())
		skip();
	await("the same state on all nodes", same_index, NULL);
	for (uint32_t i = 1; i <= NODES; i++) {
		assert_int_equal(shell("cd '%s' && find . -printf '%%P %%i %%m %%n %%s %%T@\\n' | "
				       "sort >'%s/names' && diff '%s/names' '%s/names' >&2",
				       node[i].mnt, node[i].top, node[1].top, node[i].top),
				 0);
		assert_int_equal(shell("diff -r --no-dereference '%s' '%s' >&2", node[1].mnt,
				       node[i].mnt),
				 0);
		if (testfs_admin(&node[i], "scrub", out, sizeof out))
			fail_msg("scrub of node %u: %s", i, out);
		/* no state ever differed from that of the others */
		assert_int_not_equal(shell("grep 'state at index' '%s/veristore.log' >&2",
					   node[i].data),
				     0);
	}
}

static int setup(void **state)
{
	(void)state;
	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		return 0;
	}
	seed = testfs_env("VS_SEED_FIRST", testfs_now_ms() % 1000000 * 1000);
	links = links_new(NODES);
	if (!links)
		return -1;
	for (uint32_t i = 1; i <= NODES; i++)
		if (!testfs_init(&node[i]))
			return -1;
	for (uint32_t i = 1; i < SLOW; i++)
		shrinkable &= !shell("mkdir -p '%s' && mount -t tmpfs -o mode=700 small '%s'",
				     node[i].data, node[i].data);
	if (!plug_start(&disk, node[SLOW].data, seed))
		return -1;
	for (uint32_t i = 1; i <= NODES; i++)
		start(i);
	return 0;
}

/* After a failure, too, the next case begins with three nodes that are well. */
static int tidy(void **state)
{
	(void)state;
	if (testfs_missing())
		return 0;
	(void)plug_slow(&disk, 0);
	witness_close(witness);
	witness = NULL;
	links_set_all(links, LINK_GOOD);
	for (uint32_t i = 1; i <= NODES; i++) {
		(void)testfs_signal(&node[i], SIGCONT);
		if (!node[i].pid)
			start(i);
	}
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	for (uint32_t i = 1; i <= NODES; i++)
		if (node[i].pid)
			(void)testfs_kill(&node[i]);
	for (uint32_t i = 1; i < SLOW && node[i].top[0] && shrinkable; i++)
		(void)shell("umount -l '%s'", node[i].data);
	plug_end(&disk);
	for (uint32_t i = 1; i <= NODES; i++)
		if (node[i].top[0])
			testfs_fini(&node[i]);
	links_free(links);
	return 0;
}

#define CASE(name) cmocka_unit_test_teardown(name, tidy)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_follower_stopped),
		CASE(test_leader_killed),
		CASE(test_follower_killed),
		CASE(test_all_killed),
		CASE(test_leader_stopped),
		CASE(test_leader_alone),
		CASE(test_leader_mute),
		CASE(test_leader_deaf),
		CASE(test_bridge),
		CASE(test_slow_links),
		CASE(test_one_cut_one_killed),
		CASE(test_slow_disk),
		CASE(test_leader_disk_hangs),
		CASE(test_follower_lags),
		CASE(test_follower_rebuilt),
		CASE(test_leader_full),
		CASE(test_follower_full),
		CASE(test_majority_full),
		cmocka_unit_test(test_all_is_equal),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, setup, teardown);
}
