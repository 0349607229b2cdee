/*
 * One file, random operations on its data, a copy in memory: every read and the
 * whole file at the end of each round are compared.  Reads and writes by call,
 * by mapping and with O_DIRECT, truncate, holes, zero ranges, copies within
 * the file, SEEK_DATA and SEEK_HOLE, close and open, and starts of the daemon in
 * between.  In a cluster each open is on one of two nodes.  In the manner of fsx
 * (Apple, 1991).  P1, P4, P5, F99.
 *
 * VS_FSX_SECONDS: time for each setup (8).  VS_SEEDS: that many rounds instead.
 * VS_SEED_FIRST: the first.  VS_TRACE=1 prints every operation.
 */
/* test-suite: long, ci */
#include "tests/lib/rand.h"
#include "tests/lib/testcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { SIZE_MAX_FILE = 1 << 20, PART_MAX = 150000, OPS = 400, PAGE = 4096 };

enum what {
	W_WRITE,
	W_WRITE2,
	W_READ,
	W_MAP_WRITE,
	W_MAP_READ,
	W_TRUNCATE,
	W_PUNCH,
	W_ZERO,
	W_ALLOCATE,
	W_COPY,
	W_FSYNC,
	W_REOPEN,
	W_DIRECT_WRITE,
	W_DIRECT_READ,
	W_SEEK,
	W_DROP,
	W_APPEND,
	WHATS
};
static const char *const what_name[WHATS] = {
	"write",        "write",       "read",     "map write", "map read", "truncate",
	"punch",        "zero",        "allocate", "copy",      "fsync",    "reopen",
	"direct write", "direct read", "seek",     "drop",      "append",
};

static struct testcluster cluster;
static struct testfs *tfs; /* the node in use */
static char path[TESTFS_PATH + 64];
static uint8_t model[SIZE_MAX_FILE + PART_MAX], part[PART_MAX];
static uint64_t size, seed_now;
static int fd, direct, append;

static void open_all(struct rnd *r)
{
	tfs = &cluster.node[cluster.count > 1 ? rnd_below(r, 2) : 0];
	snprintf(path, sizeof(path), "%s/f%llu", tfs->mnt, (unsigned long long)seed_now);
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
	direct = open(path, O_RDWR | O_DIRECT | O_CLOEXEC);
	append = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	assert_true(fd >= 0 && append >= 0);
}

static void close_all(void)
{
	assert_int_equal(close(fd), 0);
	if (direct >= 0)
		assert_int_equal(close(direct), 0);
	assert_int_equal(close(append), 0);
	fd = direct = append = -1;
}

static void grow(uint64_t to)
{
	if (to > size)
		size = to; /* the model is zero behind the end */
}

static void same(const uint8_t *got, uint64_t off, size_t len, const char *how)
{
	for (size_t k = 0; k < len; k++)
		if (got[k] != model[off + k])
			fail_msg("seed %llu: %s at %llu, length %zu: byte %llu is %02x, not %02x",
				 (unsigned long long)seed_now, how, (unsigned long long)off, len,
				 (unsigned long long)(off + k), got[k], model[off + k]);
}

static void check_read(int from, uint64_t off, size_t len, const char *how)
{
	size_t want = off >= size ? 0 : size - off < len ? (size_t)(size - off) : len, at = 0;
	ssize_t got;

	while (at < want && (got = pread(from, part + at, want - at, (off_t)(off + at))) > 0)
		at += (size_t)got;
	if (at != want)
		fail_msg("seed %llu: %s at %llu: %zu bytes of %zu", (unsigned long long)seed_now,
			 how, (unsigned long long)off, at, want);
	same(part, off, want, how);
}

static void do_write(int to, uint64_t off, size_t len, struct rnd *r)
{
	size_t at = 0;
	ssize_t got;

	if (len == 0)
		return;
	rnd_fill(r, part, len);
	while (at < len && (got = pwrite(to, part + at, len - at, (off_t)(off + at))) > 0)
		at += (size_t)got;
	assert_int_equal(at, len);
	memcpy(model + off, part, len);
	grow(off + len);
}

static void do_map(uint64_t off, size_t len, bool write, struct rnd *r)
{
	uint64_t from = off / PAGE * PAGE;
	uint8_t *p;

	if (off >= size || len == 0)
		return;
	if (len > size - off)
		len = (size_t)(size - off);
	p = mmap(NULL, off - from + len, write ? PROT_READ | PROT_WRITE : PROT_READ, MAP_SHARED, fd,
		 (off_t)from);
	assert_true(p != MAP_FAILED);
	if (write) {
		rnd_fill(r, part, len);
		memcpy(p + (off - from), part, len);
		memcpy(model + off, part, len);
		if (rnd_chance(r, 1, 2))
			assert_int_equal(msync(p, off - from + len, MS_SYNC), 0);
	} else {
		same(p + (off - from), off, len, "map");
	}
	munmap(p, off - from + len);
}

static void do_truncate(uint64_t to)
{
	if (ftruncate(fd, (off_t)to) != 0)
		fail_msg("seed %llu: ftruncate to %llu: %s", (unsigned long long)seed_now,
			 (unsigned long long)to, strerror(errno));
	if (to < size)
		memset(model + to, 0, size - to);
	size = to;
}

static void do_fallocate(int mode, uint64_t off, size_t len)
{
	if (len == 0)
		return;
	assert_int_equal(fallocate(fd, mode, (off_t)off, (off_t)len), 0);
	if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
		memset(model + off, 0, len);
	if (!(mode & FALLOC_FL_KEEP_SIZE))
		grow(off + len);
	else if (off + len > size) /* nothing of it shows */
		memset(model + size, 0, sizeof(model) - size);
}

static void do_copy(uint64_t off, size_t len, uint64_t to)
{
	off64_t a = (off64_t)off, b = (off64_t)to;
	ssize_t got = 0;
	size_t left;

	if (off >= size || len == 0)
		return;
	if (len > size - off)
		len = (size_t)(size - off);
	if (to < off + len && off < to + len) {
		assert_true(copy_file_range(fd, &a, fd, &b, len, 0) < 0 && errno == EINVAL);
		return;
	}
	for (left = len; left && (got = copy_file_range(fd, &a, fd, &b, left, 0)) > 0;)
		left -= (size_t)got;
	assert_int_equal(left, 0);
	memmove(model + to, model + off, len);
	grow(to + len);
}

/* What is passed over as a hole reads as zeros; data begins where it is said to. */
static void do_seek(uint64_t off)
{
	off_t data = lseek(fd, (off_t)off, SEEK_DATA), hole;

	if (off >= size) {
		assert_true(data < 0 && errno == ENXIO);
		return;
	}
	if (data < 0)
		assert_int_equal(errno, ENXIO);
	for (uint64_t k = off; k < (data < 0 ? size : (uint64_t)data); k++)
		if (model[k])
			fail_msg("seed %llu: SEEK_DATA at %llu passes over byte %llu",
				 (unsigned long long)seed_now, (unsigned long long)off,
				 (unsigned long long)k);
	hole = lseek(fd, (off_t)off, SEEK_HOLE);
	assert_true(hole >= (off_t)off && hole <= (off_t)size);
	if (data > (off_t)off)
		assert_int_equal(hole, off);
}

/* All closed; the daemon ends in one way or other and starts again. */
static void restart(struct rnd *r)
{
	if (rnd_chance(r, 1, 2)) {
		assert_true(testfs_kill(tfs));
	} else {
		assert_true(testfs_unmount_idle(tfs));
		assert_true(testfs_wait_gone(tfs, 60));
	}
	cluster.options = rnd_chance(r, 1, 2) ? "cache=4M,dirty=8M" : "";
	assert_true(testcluster_start(&cluster, (uint32_t)(tfs - cluster.node)));
}

static void one_op(struct rnd *r)
{
	enum what w = (enum what)rnd_below(r, WHATS);
	uint64_t off = rnd_below(r, rnd_chance(r, 1, 4) ? SIZE_MAX_FILE - PART_MAX : size + 5000);
	size_t len = (size_t)rnd_below(r, rnd_chance(r, 1, 3) ? PART_MAX : 6000);
	uint64_t to = rnd_below(r, SIZE_MAX_FILE - PART_MAX);

	if (off > SIZE_MAX_FILE - PART_MAX)
		off = SIZE_MAX_FILE - PART_MAX;
	if (rnd_chance(r, 1, 4)) { /* whole blocks */
		off = off / PAGE * PAGE;
		len = len / PAGE * PAGE;
	}
	if (testfs_env("VS_TRACE", 0))
		print_message("%s off %llu len %zu to %llu size %llu\n", what_name[w],
			      (unsigned long long)off, len, (unsigned long long)to,
			      (unsigned long long)size);
	switch (w) {
	case W_WRITE:
	case W_WRITE2:
		do_write(fd, off, len, r);
		break;
	case W_READ:
		check_read(fd, off, len, "read");
		break;
	case W_MAP_WRITE:
	case W_MAP_READ:
		do_map(off, len, w == W_MAP_WRITE, r);
		break;
	case W_TRUNCATE:
		do_truncate(rnd_chance(r, 1, 3) ? 0 : to);
		break;
	case W_PUNCH:
		do_fallocate(FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, off, len);
		break;
	case W_ZERO:
		do_fallocate(FALLOC_FL_ZERO_RANGE | (rnd_chance(r, 1, 2) ? FALLOC_FL_KEEP_SIZE : 0),
			     off, len);
		break;
	case W_ALLOCATE:
		do_fallocate(rnd_chance(r, 1, 2) ? FALLOC_FL_KEEP_SIZE : 0, off, len);
		break;
	case W_COPY:
		do_copy(off, len, to);
		break;
	case W_FSYNC:
		assert_int_equal(rnd_chance(r, 1, 2) ? fsync(fd) : fdatasync(fd), 0);
		break;
	case W_REOPEN:
		close_all();
		if (rnd_chance(r, 1, 10))
			restart(r);
		open_all(r);
		break;
	case W_DIRECT_WRITE:
		if (direct >= 0)
			do_write(direct, off, len, r);
		break;
	case W_DIRECT_READ:
		if (direct >= 0)
			check_read(direct, off, len, "direct read");
		break;
	case W_SEEK:
		do_seek(off);
		break;
	case W_DROP: /* so that the next read comes from the daemon */
		assert_int_equal(fsync(fd), 0);
		posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
		break;
	default:
		if (size + len > SIZE_MAX_FILE - PART_MAX)
			break;
		rnd_fill(r, part, len);
		assert_int_equal(write(append, part, len), len);
		memcpy(model + size, part, len);
		grow(size + len);
		break;
	}
}

static void check_whole(void)
{
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	assert_int_equal(st.st_size, size);
	for (uint64_t off = 0; off < size; off += PART_MAX)
		check_read(fd, off, PART_MAX, "the whole file");
}

static void one_round(uint64_t seed)
{
	struct rnd r = rnd_of(seed);

	seed_now = seed;
	size = 0;
	memset(model, 0, sizeof(model));
	open_all(&r);
	for (uint32_t k = 0; k < OPS; k++)
		one_op(&r);
	check_whole();
	close_all();
	if (rnd_chance(&r, 1, 3))
		restart(&r);
	open_all(&r);
	check_whole();
	close_all();
	assert_int_equal(unlink(path), 0);
}

static void run_rounds(uint32_t nodes)
{
	uint64_t seconds = testfs_env("VS_FSX_SECONDS", 8), seeds = testfs_env("VS_SEEDS", 0);
	uint64_t begin = testfs_now_ms(), first = testfs_env("VS_SEED_FIRST", begin % 1000000), k;
	char out[8192];

	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		skip();
	}
	/* small chunks: the file has many */
	assert_true(testcluster_init(&cluster, nodes, "chunk=64K,segment=4M"));
	begin = testfs_now_ms();
	for (k = 0; seeds ? k < seeds : testfs_now_ms() - begin < seconds * 1000; k++)
		one_round(first + k);
	print_message("seeds %llu to %llu\n", (unsigned long long)first,
		      (unsigned long long)(first + k - 1));
	if (testfs_admin(tfs, "scrub", out, sizeof(out)) != 0)
		fail_msg("scrub: %s", out);
}

static void test_one_node(void **state)
{
	(void)state;
	run_rounds(1);
}

static void test_two_nodes(void **state)
{
	(void)state;
	run_rounds(3);
}

static int teardown(void **state)
{
	(void)state;
	if (fd > 0)
		close(fd);
	if (direct > 0)
		close(direct);
	if (append > 0)
		close(append);
	testcluster_fini(&cluster);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_one_node, teardown),
		cmocka_unit_test_teardown(test_two_nodes, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
