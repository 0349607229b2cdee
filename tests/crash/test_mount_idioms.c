/*
 * The ways in which programs cooperate through a file system work across nodes (P3, P4).
 *
 * test-suite: long
 */
#include "tests/lib/mountcase.h"

#include <dirent.h>
#include <limits.h>
#include <stdatomic.h>
#include <sys/mman.h>

enum { JOBS = 300, WORKERS = 3, ENTRIES = 1000, STRANGER = 4711 };

static struct board {
	_Atomic int arrived[JOBS], winners[JOBS];
	bool cached; /* the workers look at each job first, so that its name may be cached */
} * board;

static void claim_jobs(const char *node)
{
	for (int n = 0; n < JOBS; n++) {
		char todo[32], running[32];

		snprintf(todo, sizeof todo, "%s/%d/todo", node, n);
		snprintf(running, sizeof running, "%s/%d/running", node, n);
		if (board->cached)
			assert_ok(access(todo, F_OK));
		for (board->arrived[n]++; board->arrived[n] < WORKERS;)
			usleep(100);
		usleep((useconds_t)(n * (*node - 'A') * 7 % 40 * 100));
		if (!rename(todo, running))
			board->winners[n]++;
		else
			assert_errno(-1, ENOENT);
	}
}

/* The kernel returns 0 by itself when its lookups of the two names find the same inode. */
static void claim_by_rename(const char *make, bool cached)
{
	static const char *const nodes[WORKERS] = {"A", "B", "C"};
	pid_t worker[WORKERS];
	const int share = MAP_SHARED | MAP_ANONYMOUS;

	/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
	board = mmap(NULL, sizeof *board, PROT_READ | PROT_WRITE, share, -1, 0);
	assert_true(board != MAP_FAILED);
	board->cached = cached;
	assert_string_equal(shell_output("cd A; mkdir {0..%d}; %s {0..%d}/todo", JOBS - 1, make,
					 JOBS - 1),
			    "");
	for (int n = 0; n < WORKERS; n++)
		worker[n] = spawn(claim_jobs, nodes[n]);
	for (int n = 0; n < WORKERS; n++)
		assert_int_equal(join(worker[n]), 0);
	for (int n = 0; n < JOBS; n++)
		assert_int_equal(board->winners[n], 1);
	assert_ok(munmap(board, sizeof *board));
}

static void one_node_claims_a_file(void)
{
	claim_by_rename("touch", false);
}

static void one_node_claims_a_directory(void)
{
	claim_by_rename("mkdir", true);
}

static void rename_between_hard_links(void)
{
	file_put("A/a", "text");
	assert_ok(link("A/a", "A/b"));
	assert_ok(rename("B/a", "B/b"));
	assert_output("ls B/; cat B/a B/b", "a\nb\ntexttext");
}

static void rename_in_a_moved_directory(void)
{
	assert_quiet("mkdir -p A/d/s; touch A/d/s/x");
	await_lease("B/d/s");
	assert_ok(access("B/d/s/x", F_OK));
	assert_ok(rename("A/d", "A/e"));
	assert_ok(rename("B/e/s/x", "B/e/y"));
	assert_output("cd B/; find . | sort | xargs", ". ./e ./e/s ./e/y");
}

static bool cwd_ends_in(const char *end)
{
	char path[PATH_MAX];
	size_t len = getcwd(path, sizeof path) ? strlen(path) : 0;

	return len >= strlen(end) && !strcmp(path + len - strlen(end), end);
}

static void follow_moves(const char *path)
{
	const int top = file_open(".", O_RDONLY);

	assert_ok(chdir(path));
	assert_ok(renameat(top, "A/p/draft", top, "A/p/final"));
	wait_until(cwd_ends_in("/p/final/sub"));
	assert_errno(faccessat(top, "B/p/draft", F_OK, 0), ENOENT);
	assert_true(cwd_ends_in("/p/final/sub"));
	assert_ok(mkdirat(top, "C/q", 0755));
	assert_ok(renameat(top, "C/p/final/sub", top, "C/q/moved"));
	wait_until(cwd_ends_in("/q/moved"));
}

static void the_working_directory_follows_a_rename(void)
{
	assert_quiet("mkdir -p A/p/draft/sub");
	assert_int_equal(join(spawn(follow_moves, "B/p/draft/sub")), 0);
}

static bool same_time(struct timespec a, struct timespec b)
{
	return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* git and make take a directory with the same mtime to have the same names. */
static void a_new_name_changes_the_directory(void)
{
	const struct stat before = file_stat("B/.");
	pid_t writer = hold("A/f", O_WRONLY | O_CREAT, "text");

	assert_output("ls B/", "f");
	assert_false(same_time(file_stat("B/.").st_mtim, before.st_mtim));
	assert_int_equal(release(writer), 0);
}

static void a_new_name_keeps_a_time_that_was_set(void)
{
	pid_t writer = hold("A/f", O_WRONLY | O_CREAT, "text");

	assert_quiet("touch -d @1000 B/.");
	assert_int_equal(release(writer), 0);
	assert_int_equal(file_stat("C/.").st_mtime, 1000);
}

static void a_listing_with_renames_ends(void)
{
	DIR *dir;
	int count = 0;

	assert_string_equal(shell_output("cd B; touch {1..%d}", ENTRIES), "");
	dir = opendir("B");
	assert_non_null(dir);
	for (const struct dirent *e; count <= 2 * ENTRIES && (e = readdir(dir));) {
		if (e->d_name[0] == '.')
			continue;
		count++;
		assert_ok(renameat(dirfd(dir), e->d_name, dirfd(dir), "tmp"));
		assert_ok(renameat(dirfd(dir), "tmp", dirfd(dir), e->d_name));
	}
	closedir(dir);
	assert_int_equal(count, ENTRIES);
}

static int reopen(int mount, struct file_handle *handle)
{
	int fd = open_by_handle_at(mount, handle, O_RDONLY);

	return fd < 0 ? fd : close(fd);
}

static void the_handle_of_a_removed_file_is_stale(void)
{
	struct file_handle *handle = test_malloc(sizeof *handle + MAX_HANDLE_SZ);
	int mount = file_open("B", O_RDONLY), id;

	handle->handle_bytes = MAX_HANDLE_SZ;
	file_put("A/f", "text");
	assert_ok(name_to_handle_at(AT_FDCWD, "B/f", handle, &id, 0));
	assert_ok(unlink("B/f"));
	assert_errno(reopen(mount, handle), ESTALE);
	test_free(handle);
}

static void read_as_stranger(const char *path)
{
	/* Keep the lease in use, so that the lookup may grant attributes. */
	for (int n = 0; n < 30; n++, testfs_sleep_ms(10))
		assert_ok(access("m2/.", F_OK));
	assert_ok(setgid(STRANGER));
	assert_ok(setuid(STRANGER));
	const int fd = open(path, O_RDONLY);

	_exit(fd < 0 ? errno : close(fd));
}

/* The kernel keeps an ACL with the inode, and a lookup of a new name does not refresh it. */
static void a_withdrawn_acl_ends_after_a_rename(void)
{
	assert_quiet("echo public >A/f; chmod 640 A/f; setfacl -m u:4711:r,u:4712:r A/f");
	assert_int_equal(join(spawn(read_as_stranger, "B/f")), 0);
	testfs_sleep_ms(1000); /* longer than a lease: nothing is left to recall */
	assert_quiet("setfacl -x u:4711 A/f; mv A/f A/g; touch A/probe");
	await_lease("B/probe");
	assert_int_equal(join(spawn(read_as_stranger, "B/g")), EACCES);
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(one_node_claims_a_file, 3, "commit=3600"),
		MOUNTCASE(one_node_claims_a_directory, 3, "commit=3600"),
		MOUNTCASE(rename_between_hard_links, 3, "commit=3600"),
		MOUNTCASE(rename_in_a_moved_directory, 3, "commit=3600"),
		MOUNTCASE(the_working_directory_follows_a_rename, 3, "commit=3600"),
		MOUNTCASE(a_new_name_changes_the_directory, 3, "commit=3600"),
		MOUNTCASE(a_new_name_keeps_a_time_that_was_set, 3, "commit=3600"),
		MOUNTCASE(a_listing_with_renames_ends, 3, "commit=3600"),
		MOUNTCASE(the_handle_of_a_removed_file_is_stale, 3, "commit=3600"),
		MOUNTCASE(a_withdrawn_acl_ends_after_a_rename, 3, "commit=3600"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
