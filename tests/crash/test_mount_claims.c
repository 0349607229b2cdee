/*
 * Each way to claim a job has exactly one winner among three nodes, also while they stall (P3).
 *
 * In each round two workers on every node make the same claim, and the winner keeps it until all
 * have tried.  Daemons are stopped at random, and now and then just after their worker has won.
 * VS_CLAIMS sets the rounds of each idiom; tests/README.md has the long run.
 *
 * test-suite: long
 * test-schedule: slow
 */
#include "tests/lib/mountcase.h"
#include "tests/lib/rand.h"

#include <stdatomic.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/wait.h>

enum {
	NODES = 3,
	WORKERS = 2 * NODES,
	LOCK_FILES = 16,
	STALLS = 2,
	STALL_PERIOD = 1000,
	PATH_LEN = 32
};

static struct board {
	_Atomic uint32_t arrivals, winners, wrong_rounds, stalled;
	_Atomic bool failed;
} * board;
static uint32_t rounds;

/* Returns what the call did: a negative number, or 0 or a descriptor to keep until the round ends.
 */
static int (*claim)(char node, uint32_t round);
static int refusal; /* the errno of those who lose */

/* --- the idioms --- */

static const char *path_of(char path[PATH_LEN], char node, uint32_t number)
{
	snprintf(path, PATH_LEN, "%c/%u", node, number);
	return path;
}

static int by_rename(char node, uint32_t round)
{
	char from[PATH_LEN], to[PATH_LEN];

	/* Names come back, so that the kernels have outdated entries for them. */
	return rename(path_of(from, node, round % 5), path_of(to, node, (round + 1) % 5));
}

static int by_link(char node, uint32_t round)
{
	char from[PATH_LEN], to[PATH_LEN];

	snprintf(from, sizeof from, "%c/source", node);
	return link(from, path_of(to, node, round));
}

static int by_mkdir(char node, uint32_t round)
{
	char path[PATH_LEN];

	return mkdir(path_of(path, node, round), 0755);
}

static int by_symlink(char node, uint32_t round)
{
	char path[PATH_LEN];

	return symlink("owner", path_of(path, node, round));
}

/* A directory that only the first node has just changed lets it keep the create in memory. */
static int by_excl(char node, uint32_t round)
{
	char path[PATH_LEN];

	snprintf(path, sizeof path, "%c/%u/%u", node, round % LOCK_FILES, round);
	return open(path, O_WRONLY | O_CREAT | O_EXCL, 0644);
}

/* command: of fcntl, or 0 for flock. */
static int by_lock(char node, uint32_t round, int command)
{
	struct flock all = {.l_type = F_WRLCK};
	char path[PATH_LEN];
	const int fd = open(path_of(path, node, round % LOCK_FILES), O_RDWR);
	int error;

	if (fd < 0 || !(command ? fcntl(fd, command, &all) : flock(fd, LOCK_EX | LOCK_NB)))
		return fd;
	error = errno;
	close(fd);
	errno = error;
	return -1;
}

static int by_flock(char node, uint32_t round)
{
	return by_lock(node, round, 0);
}

static int by_fcntl(char node, uint32_t round)
{
	return by_lock(node, round, F_SETLK);
}

static int by_ofd_lock(char node, uint32_t round)
{
	return by_lock(node, round, F_OFD_SETLK);
}

/* --- the workers --- */

static void meet(uint32_t *meetings)
{
	const uint32_t all = ++*meetings * WORKERS;

	for (board->arrivals++; board->arrivals < all; usleep(200))
		if (board->failed)
			_exit(1);
}

static int try_claim(uint32_t node, uint32_t round)
{
	const int result = claim((char)('A' + node), round);

	if (result < 0 && errno != refusal) {
		print_error("round %u on node %u: %s\n", round, node + 1, strerror(errno));
		board->failed = true;
	}
	board->winners += result >= 0;
	return result;
}

/* One worker wins and its daemon stalls, until another node has had its answer. */
static int claim_around_stall(uint32_t worker, uint32_t round, uint32_t stall, uint32_t *meetings)
{
	const uint32_t node = worker % NODES, first = stall % NODES;
	int result = -1;

	if (worker == first) {
		for (int n = 0; n < 40; n++, testfs_sleep_ms(25))
			(void)access((char[]){(char)('A' + node), '/', 0}, F_OK);
		result = try_claim(node, round);
		assert_true(testfs_signal(&mounts.node[first], SIGSTOP));
	}
	meet(meetings);
	if (worker != first)
		result = try_claim(node, round);
	if (worker == (first + 1) % NODES)
		assert_true(testfs_signal(&mounts.node[first], SIGCONT));
	return result;
}

static void work(const char *digit)
{
	const uint32_t worker = (uint32_t)(*digit - '0'),
		       period = rounds / STALLS < STALL_PERIOD ? rounds / STALLS + 1 : STALL_PERIOD;
	uint32_t meetings = 0;

	for (uint32_t round = 0; round < rounds; round++) {
		const bool stalls = round % period == 1;
		int result;

		if (stalls && !worker)
			for (uint32_t none = 0;
			     !atomic_compare_exchange_strong(&board->stalled, &none, 1); none = 0)
				usleep(1000);
		meet(&meetings);
		result = stalls ? claim_around_stall(worker, round, round / period, &meetings)
				: try_claim(worker % NODES, round);
		meet(&meetings);
		if (!worker && board->winners != 1) {
			print_error("round %u has %u winners\n", round, board->winners);
			board->wrong_rounds++;
		}
		if (!worker)
			board->winners = 0;
		if (stalls && !worker)
			board->stalled = 0;
		if (result > 0)
			assert_ok(close(result));
	}
}

/* Stop one daemon at a time, for up to a second.  Returns when a worker has ended. */
static void stall_at_random(void)
{
	siginfo_t ended = {0};
	struct rnd rnd = rnd_of((uint64_t)getpid());

	for (uint32_t tick = 1; !ended.si_pid; tick++, testfs_sleep_ms(50)) {
		const struct testfs *node = &mounts.node[rnd_below(&rnd, NODES)];
		uint32_t none = 0;

		if (tick % 60 == 0 && atomic_compare_exchange_strong(&board->stalled, &none, 1)) {
			assert_true(testfs_signal(node, SIGSTOP));
			testfs_sleep_ms((uint32_t)rnd_below(&rnd, 1000));
			assert_true(testfs_signal(node, SIGCONT));
			board->stalled = 0;
		}
		assert_ok(waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT));
	}
}

static void race(int (*idiom)(char node, uint32_t round), int error, const char *set_up)
{
	static const char *const digits[WORKERS] = {"0", "1", "2", "3", "4", "5"};
	const int share = MAP_SHARED | MAP_ANONYMOUS;
	pid_t worker[WORKERS];

	/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
	board = mmap(NULL, sizeof *board, PROT_READ | PROT_WRITE, share, -1, 0);
	assert_true(board != MAP_FAILED);
	rounds = (uint32_t)testfs_env("VS_CLAIMS", 500);
	claim = idiom;
	refusal = error;
	assert_quiet(set_up);
	for (int n = 0; n < WORKERS; n++)
		worker[n] = spawn(work, digits[n]);
	stall_at_random();
	for (uint32_t n = 0; n < NODES; n++)
		assert_true(testfs_signal(&mounts.node[n], SIGCONT));
	for (int n = 0; n < WORKERS; n++)
		assert_int_equal(join(worker[n]), 0);
	assert_false(board->failed);
	assert_int_equal(board->wrong_rounds, 0);
	assert_ok(munmap(board, sizeof *board));
}

static void rename_of_a_file(void)
{
	race(by_rename, ENOENT, "touch A/0");
}

static void rename_of_a_directory(void)
{
	race(by_rename, ENOENT, "mkdir A/0");
}

static void hard_link(void)
{
	race(by_link, EEXIST, "touch A/source");
}

static void directory(void)
{
	race(by_mkdir, EEXIST, "true");
}

static void symbolic_link(void)
{
	race(by_symlink, EEXIST, "true");
}

static void exclusive_create(void)
{
	race(by_excl, EEXIST, "mkdir A/{0..15}");
}

static void flock_lock(void)
{
	race(by_flock, EAGAIN, "touch A/{0..15}");
}

static void fcntl_lock(void)
{
	race(by_fcntl, EAGAIN, "touch A/{0..15}");
}

static void ofd_lock(void)
{
	race(by_ofd_lock, EAGAIN, "touch A/{0..15}");
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(exclusive_create, 3, "commit=3600"),
		MOUNTCASE(rename_of_a_file, 3, "commit=3600"),
		MOUNTCASE(rename_of_a_directory, 3, "commit=3600"),
		MOUNTCASE(hard_link, 3, "commit=3600"),
		MOUNTCASE(directory, 3, "commit=3600"),
		MOUNTCASE(symbolic_link, 3, "commit=3600"),
		MOUNTCASE(flock_lock, 3, "commit=3600"),
		MOUNTCASE(fcntl_lock, 3, "commit=3600"),
		MOUNTCASE(ofd_lock, 3, "commit=3600"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
