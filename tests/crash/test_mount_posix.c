/*
 * Differential test: the same random system calls on the mount and in a directory of ext4 give
 * the same results, errno and attributes, also after a crash or a remount (F99, P3).  The calls
 * are made by four users, on one mount and spread over two nodes of a cluster (P4).
 *
 * Not compared: access times, blocks, the size and order of directories, holes
 * (test_mount_fsx.c), and the differences that docs/limits.md lists.
 *
 * VS_POSIX_SECONDS: time for each setup (10).  VS_SEEDS: that many seeds instead.
 * VS_SEED_FIRST: the first seed (1).  VS_CASE: a pattern of tests to run.
 * VS_TRACE=1 prints every call; 2 also compares the trees after each.
 */
#include "tests/lib/skip.h"
#include "tests/lib/syscalls.h"
#include "tests/lib/testcluster.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <cmocka.h>

enum { OPS_PER_SEED = 600, OPS_PER_WALK = 40, OPS_PER_NODE = 8, EXT4_MAGIC = 0xef53 };

static struct testcluster cluster;
static struct side mount_side, plain_side;
static uint8_t buf[DATA_MAX];
static bool protecting; /* this seed uses the immutable and append-only flags */

static void print_op(const char *what, const struct op *o)
{
	print_message(
		"%suid %u %s %.40s %.40s fd %d,%d flags %#x mode %#o off %lld len %zu n %llx %s\n",
		what, o->user, syscalls_name(o->call), o->a, o->b, o->fd, o->fd2,
		(unsigned)o->flags, (unsigned)o->mode, (long long)o->off, o->len,
		(unsigned long long)o->n, o->xattr);
}

/* Write one line for rel and for everything below it. */
static void describe(const struct side *s, const char *rel, FILE *text)
{
	char path[2 * PATH_CAP], target[PATH_CAP] = "";
	struct dirent **list = NULL;
	struct stat st;
	int n, fd;

	snprintf(path, sizeof(path), "%s%s", s->root, rel);
	if (lstat(path, &st) != 0) {
		fprintf(text, "%s: %s\n", rel, strerror(errno));
		return;
	}
	fprintf(text, "%s mode %o links %lu owner %u:%u", rel, st.st_mode,
		(unsigned long)st.st_nlink, st.st_uid, st.st_gid);
	if (!S_ISDIR(st.st_mode))
		fprintf(text, " size %lld", (long long)st.st_size);
	if (S_ISLNK(st.st_mode) && readlink(path, target, sizeof(target) - 1) >= 0)
		fprintf(text, " -> %s", target);
	if (S_ISREG(st.st_mode)) {
		uint64_t h = 1;
		ssize_t got = -1;

		fd = open(path, O_RDONLY | O_CLOEXEC);
		while (fd >= 0 && (got = read(fd, buf, sizeof(buf))) > 0)
			h = syscalls_hash(h, buf, (size_t)got);
		fprintf(text, " content %llx%s", (unsigned long long)h, got ? " unreadable" : "");
		if (fd >= 0)
			close(fd);
	}
	if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) {
		fd = open(path, O_RDONLY | O_CLOEXEC);
		fprintf(text, " flags %#x", (unsigned)syscalls_get_flags(fd));
		close(fd);
	}
	if (syscalls_explicit_mtime(&st) != INT64_MAX)
		fprintf(text, " mtime %lld", (long long)st.st_mtime);
	fputc('\n', text);
	if (!S_ISDIR(st.st_mode))
		return;
	n = scandir(path, &list, NULL, alphasort);
	for (int k = 0; k < n; k++) {
		if (strcmp(list[k]->d_name, ".") != 0 && strcmp(list[k]->d_name, "..") != 0) {
			snprintf(path, sizeof(path), "%s/%s", rel, list[k]->d_name);
			describe(s, path, text);
		}
		free(list[k]);
	}
	free(list);
}

static void compare_trees(uint64_t seed, uint32_t at)
{
	char *text[2] = {NULL, NULL};
	size_t len[2];

	for (int k = 0; k < 2; k++) {
		FILE *f = open_memstream(&text[k], &len[k]);

		assert_non_null(f);
		describe(k ? &plain_side : &mount_side, "", f);
		fclose(f);
	}
	if (strcmp(text[0], text[1]) != 0) {
		printf("seed %llu, after call %u: the mount has\n%sbut should have\n%s",
		       (unsigned long long)seed, at, text[0], text[1]);
		fail_msg("the trees differ");
	}
	free(text[0]);
	free(text[1]);
}

static void close_all(void)
{
	for (int k = 0; k < FDS; k++) {
		if (mount_side.fd[k] >= 0)
			assert_int_equal(close(mount_side.fd[k]), 0);
		if (plain_side.fd[k] >= 0)
			close(plain_side.fd[k]);
		mount_side.fd[k] = plain_side.fd[k] = -1;
	}
}

static int unprotect(const char *path, const struct stat *st, int type, struct FTW *at)
{
	int fd = S_ISREG(st->st_mode) || type == FTW_D ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	(void)at;
	if (fd >= 0) {
		(void)syscalls_set_flags(fd, 0);
		close(fd);
	}
	return 0;
}

static void remove_tree(const char *root)
{
	if (protecting)
		(void)nftw(root, unprotect, 16, FTW_PHYS);
	testfs_remove(root);
}

static void restart(bool crash)
{
	if (crash) {
		assert_true(testcluster_crash(&cluster));
		return;
	}
	assert_true(testfs_unmount_idle(&cluster.node[0]));
	assert_true(testfs_wait_gone(&cluster.node[0], 60));
	assert_true(testcluster_start(&cluster, 0));
}

/* Calls that are documented to differ from ext4. */
static bool excluded(const struct op *o)
{
	int fd = plain_side.fd[o->fd], flags;
	struct stat st;

	if (!syscalls_on_fd(o->call) || o->call == C_CLOSE || fstat(fd, &st))
		return false;
	/* The daemon is not told that a FIFO is open, so its last unlink removes it. */
	if (!S_ISREG(st.st_mode) && !st.st_nlink)
		return true;
	/* Nor is it told of a write to a FIFO, which changes the times. */
	if (S_ISFIFO(st.st_mode) && o->call == C_WRITE)
		return true;
	flags = syscalls_get_flags(o->call == C_COPY ? plain_side.fd[o->fd2] : fd);
	if (flags < 0 || !(flags & PROTECTING_FLAGS))
		return false;
	/* Peculiar to ext4: no other flag of an immutable file changes, and no set-id bit. */
	if (o->call == C_CHATTR ? flags & o->flags & FS_IMMUTABLE_FL
				: o->user && (st.st_mode & 06000))
		return true;
	/* ext4 exempts a descriptor that was opened before the file became append-only. */
	if (o->call == C_WRITE || o->call == C_PWRITE || o->call == C_PWRITEV2)
		return !o->len || ((flags & FS_APPEND_FL) && !(fcntl(fd, F_GETFL) & O_APPEND));
	/* The kernel does not know the inode flags. */
	return o->call == C_COPY || o->call == C_SETFL || o->call == C_MAP_READ ||
	       o->call == C_MAP_WRITE;
}

static bool names_one_file(const struct op *o)
{
	char a[2 * PATH_CAP], b[2 * PATH_CAP];
	struct stat first, second;

	snprintf(a, sizeof a, "%s%s", plain_side.root, o->a);
	snprintf(b, sizeof b, "%s%s", plain_side.root, o->b);
	return !lstat(a, &first) && !lstat(b, &second) && first.st_ino == second.st_ino &&
	       first.st_nlink > 1 && !S_ISDIR(first.st_mode);
}

static bool equal(const struct op *o, const struct result *m, const struct result *p)
{
	/* In a cluster the kernel does not see that a rename between hard links does nothing. */
	if ((cluster.count > 1 || cluster.clients) && o->call == C_RENAME && !p->err &&
	    (m->err == EPERM || m->err == EACCES) && names_one_file(o))
		return true;
	/* ext4 has only one block for the extended attributes of a file. */
	if (o->call == C_SETXATTR && p->err == ENOSPC)
		return true;
	/* The daemon checks inode flags after the kernel has made all of its checks. */
	if (protecting && p->err == EPERM && (m->err || o->call == C_ACCESS))
		return true;
	return m->ret == p->ret && m->err == p->err && m->hash == p->hash;
}

/* Of the file that the call acts on, in nanoseconds; 0 if there is none. */
static int64_t ctime_of(const struct side *s, const struct op *o)
{
	char path[2 * PATH_CAP];
	struct stat st;

	snprintf(path, sizeof path, "%s%s", s->root, o->a);
	if (syscalls_on_fd(o->call) ? fstat(s->fd[o->fd], &st) : lstat(path, &st))
		return 0;
	return st.st_ctim.tv_sec * INT64_C(1000000000) + st.st_ctim.tv_nsec;
}

static void compare_call(uint64_t seed, uint32_t at, const struct op *o)
{
	/* Only for some calls, because stat refreshes the kernel's attributes. */
	bool timed = o->n % 7 < 2 && o->call != C_CLOSE && o->call != C_MAP_WRITE;
	int64_t mount_ctime = timed ? ctime_of(&mount_side, o) : 0;
	int64_t plain_ctime = ctime_of(&plain_side, o);
	struct result p = syscalls_perform(&plain_side, o), m = syscalls_perform(&mount_side, o);
	const char *fault = equal(o, &m, &p) ? NULL : "the results differ";

	/* The clock of ext4 is coarse, so an unchanged time there proves nothing. */
	if (!fault && timed && !p.err && ctime_of(&plain_side, o) != plain_ctime &&
	    ctime_of(&mount_side, o) == mount_ctime)
		fault = "ctime did not change";
	if (!fault)
		return;
	print_op("    ", o);
	describe(&mount_side, "", stdout);
	fail_msg("seed %llu, call %u: %s: mount %lld %s %llx, ext4 %lld %s %llx",
		 (unsigned long long)seed, at, fault, (long long)m.ret, strerror(m.err),
		 (unsigned long long)m.hash, (long long)p.ret, strerror(p.err),
		 (unsigned long long)p.hash);
}

/* The kernel's protected_hardlinks check reads the set-id bits without revalidating them. */
static void refresh_mode(const struct op *o)
{
	struct op look = *o;

	look.call = syscalls_on_fd(o->call) ? C_FSTAT : C_STAT;
	(void)syscalls_perform(&mount_side, &look);
}

/* Contents are close-to-open between nodes, so no descriptor stays open. */
static void use_node(uint32_t n, uint64_t seed)
{
	close_all();
	if (testfs_env("VS_TRACE", 0))
		print_message("node %u\n", n + 1);
	snprintf(mount_side.root, sizeof mount_side.root, "%s/%llu", cluster.node[n].mnt,
		 (unsigned long long)seed);
}

static void one_seed(uint64_t seed, bool basic)
{
	struct rnd r = rnd_of(seed);
	uint64_t trace = testfs_env("VS_TRACE", 0);
	uint32_t node = 0;
	struct op o;

	protecting = !basic && seed % 3 == 0;
	use_node(node, seed);
	snprintf(plain_side.root, sizeof plain_side.root, "%s/plain.%llu", cluster.node[0].top,
		 (unsigned long long)seed);
	assert_int_equal(mkdir(mount_side.root, 0777), 0);
	assert_int_equal(mkdir(plain_side.root, 0777), 0);
	for (uint32_t k = 0; k < OPS_PER_SEED; k++) {
		if (cluster.count > 1 &&
		    rnd_chance(&r, 1, seed % 2 ? OPS_PER_NODE : 8 * OPS_PER_NODE))
			use_node(node ^= 1, seed);
		if (basic)
			syscalls_draw(&r, &o);
		else
			syscalls_draw_all(&r, &plain_side, &o);
		if (o.call == C_CHATTR && !protecting)
			o.flags &= ~PROTECTING_FLAGS;
		if (excluded(&o))
			continue;
		if (trace)
			print_op("", &o);
		if (o.user && (o.call == C_LINK || o.call == C_FLINK))
			refresh_mode(&o);
		compare_call(seed, k, &o);
		if (trace > 1 || k % OPS_PER_WALK == 0)
			compare_trees(seed, k);
	}
	use_node(cluster.count - 1, seed);
	if (cluster.count == 1 && rnd_chance(&r, 1, 3))
		restart(rnd_chance(&r, 1, 2));
	compare_trees(seed, OPS_PER_SEED);
	remove_tree(mount_side.root);
	remove_tree(plain_side.root);
	assert_int_not_equal(access(mount_side.root, F_OK), 0);
}

static void start(uint32_t nodes)
{
	struct statfs sfs;

	memset(mount_side.fd, -1, sizeof mount_side.fd);
	memset(plain_side.fd, -1, sizeof plain_side.fd);
	skip_unless_root(); /* the trees are read and removed whatever their modes */
	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		skip();
	}
	assert_true(testcluster_init(&cluster, nodes, "chunk=64K,dev"));
	if (statfs(cluster.node[0].top, &sfs) || sfs.f_type != EXT4_MAGIC) {
		print_message("skipped: %s is not on ext4\n", cluster.node[0].top);
		skip();
	}
}

static void random_seeds(uint32_t nodes)
{
	uint64_t seconds = testfs_env("VS_POSIX_SECONDS", 10), seeds = testfs_env("VS_SEEDS", 0);
	uint64_t first = testfs_env("VS_SEED_FIRST", 1), begin, k;

	start(nodes);
	begin = testfs_now_ms();
	for (k = 0; seeds ? k < seeds : testfs_now_ms() - begin < seconds * 1000; k++)
		one_seed(first + k, false);
	print_message("seeds %llu to %llu\n", (unsigned long long)first,
		      (unsigned long long)(first + k - 1));
	if (testfs_admin(&cluster.node[0], "scrub", (char *)buf, sizeof buf) != 0)
		fail_msg("scrub: %s", (char *)buf);
}

static void test_one_node(void **state)
{
	(void)state;
	random_seeds(1);
}

static void test_two_nodes(void **state)
{
	(void)state;
	random_seeds(3);
}

static void test_regression_seeds(void **state)
{
	(void)state;
	start(1);
	one_seed(150610, true);  /* an unlinked open file, shrunk and grown, showed old bytes */
	one_seed(1000213, true); /* kill -9 lost a file made with O_RDONLY | O_CREAT and closed */
}

static int teardown(void **state)
{
	(void)state;
	for (int k = 0; k < FDS; k++)
		if (mount_side.fd[k] >= 0)
			close(mount_side.fd[k]);
	if (plain_side.root[0])
		remove_tree(plain_side.root);
	testcluster_fini(&cluster);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_regression_seeds, teardown),
		cmocka_unit_test_teardown(test_one_node, teardown),
		cmocka_unit_test_teardown(test_two_nodes, teardown),
	};

	umask(0);
	signal(SIGPIPE, SIG_IGN); /* a FIFO without a reader */
	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
