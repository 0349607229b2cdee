/*
 * Cached pages and mappings beside other writes: a write is kept or refused, never lost (P1, V12).
 * Which requests the daemon gets depends on the kernel; the results do not.
 */
/* test-suite: long, ci */
#include "tests/lib/mountcase.h"

#include <sys/file.h>
#include <sys/mman.h>
#include <sys/utsname.h>

enum { PAGE = 4096, TURNS = 10, WRITES = 150, RECORD = 1500, RECORDS = 40, SMALL_RECORD = 300 };

static void set_lock(int fd, short type)
{
	assert_ok(fcntl(fd, F_SETLKW, &(struct flock){.l_type = type}));
}

/* A mapping of a page that read(2) has cached causes no request. */
static char *map_after_read(int fd)
{
	char byte;

	assert_int_equal(pread(fd, &byte, 1, 0), 1);
	return file_map(fd, PAGE, PROT_READ | PROT_WRITE);
}

/*
 * Before Linux 6.6, a cluster cannot map a descriptor that appends, and takes a read through O_RDWR
 * for the use of a mapping (docs/consistency.md).
 */
static bool maps_direct_io(void)
{
	struct utsname system;

	assert_ok(uname(&system));
	return strverscmp(system.release, "6.6") >= 0;
}

/* LMDB reads through a mapping, and writes its root through a write-only descriptor. */
static void write_reaches_mappings(void)
{
	static const int readers[] = {O_RDONLY, O_RDWR, O_RDWR | O_APPEND};
	static const int writers[] = {O_WRONLY, O_WRONLY | O_DSYNC, O_WRONLY | O_DIRECT, O_RDWR};

	for (size_t r = 0; r < sizeof readers / sizeof *readers - !maps_direct_io(); r++) {
		char *p;
		int fd;

		file_put("A/f", "0");
		fd = file_open("A/f", readers[r]);
		p = file_map(fd, PAGE, PROT_READ);
		for (size_t w = 0; w < sizeof writers / sizeof *writers; w++) {
			int writer = file_open("A/f", writers[w]);

			assert_int_equal(p[0], '0' + w);
			file_write(writer, (char[]){(char)('1' + w), 0});
			assert_int_equal(p[0], '1' + w);
			assert_ok(close(writer));
		}
		assert_ok(munmap(p, PAGE));
		assert_ok(close(fd));
	}
}

static void append_beside_mapping(void)
{
	int log = file_open("A/f", O_WRONLY | O_CREAT | O_APPEND), fd;
	char *p;

	file_write(log, "0");
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	for (int n = 0; n < 3; n++) {
		p[0]++;
		file_write(log, "x");
		assert_int_equal(p[n + 1], 'x');
	}
	p[0]++;
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(munmap(p, PAGE));
	assert_ok(close(log));
	assert_file("C/f", "4xxx");
}

/* Counts in the first byte, and checks each store, until the second byte is set. */
static void keep_storing(const char *path)
{
	int fd = file_open(path, O_RDWR);
	volatile char *p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	struct stat st;

	file_put("storing", "");
	for (char n = 'a'; p[1] == '-'; n = n == 'z' ? 'a' : (char)(n + 1)) {
		p[0] = n;
		if (n == 'z')
			assert_ok(fstat(fd, &st));
		assert_int_equal(p[0], n);
	}
	assert_ok(fsync(fd));
}

static void put_by_write(int fd, off_t off)
{
	assert_int_equal(pwrite(fd, "x", 1, off), 1);
}

static void put_by_copy(int fd, off_t off)
{
	int from = file_open("A/x", O_RDONLY);

	assert_int_equal(copy_file_range(from, NULL, fd, &off, 1, 0), 1);
	assert_ok(close(from));
}

static void put_by_hole(int fd, off_t off)
{
	assert_ok(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, off, 1));
}

static void write_during_stores(int flags, bool grows, void (*put)(int fd, off_t off))
{
	char text[WRITES + 3] = {0};
	pid_t pid;
	int fd;

	memset(text, '-', grows ? 2 : WRITES + 2);
	file_put("A/f", text);
	fd = file_open("A/f", flags);
	pid = spawn(keep_storing, "A/f");
	wait_until(!unlink("storing"));
	for (int n = 0; n < WRITES; n++)
		put(fd, n + 2);
	assert_ok(close(fd));
	fd = file_open("A/f", O_WRONLY);
	assert_int_equal(pwrite(fd, "!", 1, 1), 1);
	assert_int_equal(join(pid), 0);
	assert_ok(close(fd));
	if (strspn(file_text("C/f") + 2, put == put_by_hole ? "@" : "x") != WRITES)
		fail_msg("flags %#x: %s", flags, file_text("C/f"));
}

/* The mapping faults the page in again between the kernel's drop and the daemon's write. */
static void writes_during_stores(void)
{
	write_during_stores(O_WRONLY, false, put_by_write);
	write_during_stores(O_RDWR, false, put_by_write);
	write_during_stores(O_WRONLY, true, put_by_write);
	write_during_stores(O_WRONLY | O_APPEND, true, put_by_write);
	write_during_stores(O_RDWR | O_APPEND, true, put_by_write);
	write_during_stores(O_RDWR | O_DIRECT, false, put_by_write);
	write_during_stores(O_WRONLY, false, put_by_hole);
	file_put("A/x", "x");
	write_during_stores(O_WRONLY, false, put_by_copy);
}

static void write_records(const char *path)
{
	const int fd = file_open(path, O_WRONLY);
	char record[SMALL_RECORD];

	memset(record, 'x', sizeof record);
	for (int n = 0; n < WRITES; n++) {
		assert_int_equal(write(fd, record, sizeof record), sizeof record);
		usleep(1000);
	}
	assert_ok(close(fd));
}

/* Clears the first byte of each record as soon as it can be read. */
static void mark_records(int reader_flags, bool grows)
{
	char record[SMALL_RECORD], expected[SMALL_RECORD];
	int reader, fd;
	volatile char *p;
	pid_t pid;

	file_put("A/f", "");
	assert_ok(truncate("A/f", grows ? 0 : WRITES * SMALL_RECORD));
	reader = file_open("A/f", reader_flags);
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, WRITES * sizeof record, PROT_READ | PROT_WRITE);
	pid = spawn(write_records, "A/f");
	memset(expected, 'x', sizeof expected);
	for (off_t off = 0; off < (off_t)WRITES * SMALL_RECORD; off += SMALL_RECORD) {
		while (pread(reader, record, sizeof record, off) != sizeof record ||
		       memcmp(record, expected, sizeof record) != 0)
			usleep(10);
		p[off] = 0;
	}
	assert_int_equal(join(pid), 0);
	assert_ok(fsync(fd));
	assert_ok(munmap((void *)(uintptr_t)p, WRITES * sizeof record));
	assert_ok(close(fd));
	assert_ok(posix_fadvise(reader, 0, 0, POSIX_FADV_DONTNEED));
	expected[0] = 0;
	for (int n = 0; n < WRITES; n++) {
		assert_int_equal(read(reader, record, sizeof record), sizeof record);
		assert_memory_equal(record, expected, sizeof record);
	}
	assert_ok(close(reader));
	assert_ok(unlink("A/f"));
}

static void stores_follow_an_unfinished_write(void)
{
	for (int grows = 0; grows < 2; grows++) {
		mark_records(O_RDONLY, grows);
		mark_records(O_RDWR, grows);
	}
}

static void write_and_read_back(const char *index)
{
	int fd = file_open("A/f", O_RDWR);
	off_t off = (off_t)(*index - '0') * 8;

	for (int n = 1, seen = 0; n <= WRITES; n++) {
		assert_int_equal(pwrite(fd, &n, sizeof n, off), sizeof n);
		assert_int_equal(pread(fd, &seen, sizeof seen, off), sizeof seen);
		assert_int_equal(seen, n);
	}
}

/* Each write changes the mtime, so the kernel keeps dropping the page under the other writers. */
static void writers_share_a_page(void)
{
	pid_t pids[4];

	assert_quiet("truncate -s 4K A/f");
	for (int n = 0; n < 4; n++)
		pids[n] = spawn(write_and_read_back, (const char *[]){"0", "1", "2", "3"}[n]);
	for (int n = 0; n < 4; n++)
		assert_int_equal(join(pids[n]), 0);
}

static void keep_opening(const char *path)
{
	for (;;)
		(void)close(open(path, O_RDWR));
}

static void store_now_and_then(const char *path)
{
	volatile char *p = file_map(file_open(path, O_RDWR), PAGE, PROT_READ | PROT_WRITE);

	for (;; testfs_sleep_ms(1))
		p[PAGE - 1]++;
}

/* Each open drops the page too, and the mapping writes back what it was filled with. */
static void writers_share_a_mapped_page(void)
{
	assert_quiet("truncate -s 4K A/f");
	spawn(store_now_and_then, "A/f");
	for (int n = 0; n < 3; n++)
		spawn(keep_opening, "A/f");
	writers_share_a_page();
}

static void increment_by_write(const char *path)
{
	int fd = file_open(path, O_RDWR);
	char count;

	set_lock(fd, F_WRLCK);
	assert_int_equal(pread(fd, &count, 1, 0), 1);
	count++;
	assert_int_equal(pwrite(fd, &count, 1, 0), 1);
	assert_ok(close(fd));
}

/* Node 1 maps a page from before node 2's write, and unlocks without msync. */
static void counter_under_locks(void)
{
	file_put("A/f", "0");
	for (int n = 0; n < TURNS; n++) {
		int fd = file_open("A/f", O_RDWR);
		char *p = map_after_read(fd);
		pid_t next;

		increment_by_write("B/f");
		set_lock(fd, F_WRLCK);
		assert_int_equal(pread(fd, &(char){0}, 1, 0), 1);
		p[0]++;
		set_lock(fd, F_UNLCK);
		next = spawn(increment_by_write, "B/f");
		assert_ok(munmap(p, PAGE));
		assert_ok(close(fd));
		assert_int_equal(join(next), 0);
	}
	assert_int_equal(*file_text("C/f"), '0' + 3 * TURNS);
}

/* Unlike fcntl locks, a flock is granted while another node maps the file. */
static void flock_publishes_stores(void)
{
	int fd, reader;
	char *p, seen;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	reader = file_open("B/f", O_RDONLY);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	for (int n = 1; n < 4; n++) {
		assert_ok(flock(fd, LOCK_EX));
		p[0]++;
		assert_ok(flock(fd, LOCK_UN));
		assert_ok(flock(reader, LOCK_SH));
		assert_int_equal(pread(reader, &seen, 1, 0), 1);
		assert_int_equal(seen, '0' + n);
		assert_ok(flock(reader, LOCK_UN));
	}
	assert_ok(munmap(p, PAGE));
}

static void unlock_publishes_stores(void)
{
	int fd;
	char *p;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	set_lock(fd, F_WRLCK);
	p[0]++;
	set_lock(fd, F_UNLCK);
	assert_file("B/f", "1");
	assert_ok(munmap(p, PAGE));
}

static void strict_turns(void)
{
	file_put("A/f", "0");
	for (int n = 0; n < 3 * TURNS; n++) {
		int fd = file_open(n % 2 ? "B/f" : "A/f", O_RDWR);
		char *p = n % 3 ? file_map(fd, PAGE, PROT_READ | PROT_WRITE) : map_after_read(fd);

		p[0]++;
		assert_ok(munmap(p, PAGE));
		assert_ok(close(fd));
	}
	assert_int_equal(*file_text("C/f"), '0' + 3 * TURNS);
}

/* An older reader caches the first page.  Only the second one faults, after node 2's write. */
static char *map_outdated_page(int *fd)
{
	int reader, other;
	char *p;

	assert_quiet("printf old >A/f; truncate -s 8M A/f");
	reader = file_open("A/f", O_RDONLY);
	*fd = file_open("A/f", O_RDWR);
	other = file_open("B/f", O_WRONLY);
	p = file_map(*fd, 8 << 20, PROT_READ | PROT_WRITE);
	assert_int_equal(pread(reader, &(char){0}, 1, 0), 1);
	file_write(other, "new");
	assert_ok(close(other));
	assert_int_equal(p[6 << 20], 0);
	return p;
}

static void a_page_misses_no_write(void)
{
	int fd;
	char *p = map_outdated_page(&fd);

	p[3] = '!';
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(munmap(p, 8 << 20));
	assert_ok(close(fd));
	assert_output("head -c 4 C/f; head -c 4 A/f", "new!new!");
}

static void other_changes_refuse_nothing(void)
{
	int fd;
	char *p;

	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR);
	assert_quiet("printf new 1<>B/f");
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	p[0] = 'N';
	assert_quiet("cat B/f >/dev/null; chmod 600 B/f; touch -c B/f; mv B/f B/g");
	p[1] = 'E';
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(munmap(p, PAGE));
	assert_file("C/g", "NEw");
}

/* The page is read before it becomes writable, so the daemon knows of no mapping. */
static void renames_keep_unnoticed_stores(void)
{
	int fd;
	char *p;

	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, PAGE, PROT_READ);
	assert_int_equal(p[0], 'o');
	assert_ok(mprotect(p, PAGE, PROT_READ | PROT_WRITE));
	assert_ok(close(fd));
	p[0] = 'O';
	assert_ok(rename("B/f", "B/g"));
	assert_ok(chmod("B/g", 0600));
	assert_ok(rename("C/g", "C/h"));
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(munmap(p, PAGE));
	assert_file("C/h", "Old");
}

/* The file is new or truncated, so its record does not have what the pages show. */
static void renames_keep_stores_to_an_uncommitted_file(void)
{
	static const int flags[] = {O_CREAT, O_CREAT | O_EXCL, O_CREAT | O_APPEND, O_TRUNC};

	for (size_t n = 0; n < sizeof flags / sizeof *flags; n++) {
		char *p;
		int fd;

		if (flags[n] == O_TRUNC)
			file_put("A/f", "before");
		fd = file_open("A/f", O_RDWR | flags[n]);
		file_write(fd, "old");
		if ((flags[n] & O_APPEND) && !maps_direct_io()) {
			assert_ptr_equal(mmap(NULL, PAGE, PROT_READ, MAP_SHARED, fd, 0),
					 MAP_FAILED);
			assert_int_equal(errno, ENODEV);
			assert_ok(close(fd));
			continue;
		}
		p = file_map(fd, PAGE, PROT_READ);
		assert_int_equal(p[0], 'o');
		assert_ok(mprotect(p, PAGE, PROT_READ | PROT_WRITE));
		assert_ok(rename("B/f", "B/g"));
		assert_ok(chmod("B/g", 0600));
		p[0] = 'O';
		assert_ok(msync(p, PAGE, MS_SYNC));
		assert_ok(munmap(p, PAGE));
		assert_ok(close(fd));
		assert_file("C/g", "Old");
	}
}

static void a_creator_maps_what_has_replaced_its_file(void)
{
	const int fd = file_open("A/f", O_RDWR | O_CREAT | O_EXCL);
	char *p;

	assert_int_equal(pwrite(fd, "a", 1, 9), 1);
	file_put("B/f", "overwritten");
	(void)file_stat("A/f");
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	assert_string_equal(p, "overwritten");
	p[0] = 'O';
	assert_ok(munmap(p, PAGE));
	assert_ok(close(fd));
	assert_file("C/f", "Overwritten");
}

/* A node that is behind reads again when a page is short.  That page has missed nothing. */
static void a_page_that_is_read_again_takes_stores(void)
{
	for (int n = 0; n < 30; n++) {
		const char *writer = (const char *[]){"A/f", "B/f", "C/f"}[n % 3];
		const char *mapper = (const char *[]){"B/f", "C/f", "A/f"}[n % 3];
		char *p;
		int fd;

		file_put(writer, "longer");
		fd = file_open(mapper, O_RDWR);
		p = file_map(fd, PAGE, PROT_READ);
		assert_ok(truncate(writer, 5));
		(void)file_stat(
			(char[]){*mapper, '/', 0}); /* its node, but not its kernel, learns that */
		assert_ok(truncate(writer, 4));
		assert_int_equal(p[0], 'l');
		assert_ok(mprotect(p, PAGE, PROT_READ | PROT_WRITE));
		p[0] = 'L';
		assert_ok(msync(p, PAGE, MS_SYNC));
		assert_ok(munmap(p, PAGE));
		assert_ok(close(fd));
		assert_file(writer, "Long");
		assert_ok(unlink(writer));
	}
}

/* The periodic commit gives the content a new date, and the chmod follows without a request. */
static void own_commit_keeps_unnoticed_stores(void)
{
	int fd;
	char *p;

	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR);
	assert_ok(ftruncate(fd, PAGE));
	assert_ok(fsync(fd));
	p = file_map(fd, PAGE, PROT_READ);
	assert_int_equal(p[0], 'o');
	assert_ok(mprotect(p, PAGE, PROT_READ | PROT_WRITE));
	put_by_write(fd, PAGE);
	p[0] = 'O';
	wait_until(file_stat("B/f").st_size == PAGE + 1);
	assert_ok(chmod("B/f", 0600));
	wait_until((file_stat("C/f").st_mode & 0777) == 0600);
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(munmap(p, PAGE));
	assert_output("tr -d '\\0' <C/f", "Oldx");
}

static void a_mapping_follows_a_buffered_write(void)
{
	int other, fd;
	char *p;

	file_put("A/f", "0");
	other = file_open("B/f", O_WRONLY);
	assert_int_equal(pwrite(other, "5x", 2, 0), 2);
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_ok(close(other));
	assert_ok(munmap(p, PAGE));
	assert_ok(close(fd));
	assert_file("C/f", "6x");
}

/* After node 2's change, node 1 remembers each page that it reads again, up to a limit. */
static void many_scattered_pages(void)
{
	enum { PAGES = 9000 };
	int fd;
	char *p;

	assert_quiet("truncate -s 40M A/f");
	fd = file_open("A/f", O_RDWR);
	assert_quiet("printf new 1<>B/f");
	p = file_map(fd, (size_t)PAGES * PAGE, PROT_READ | PROT_WRITE);
	assert_ok(madvise(p, (size_t)PAGES * PAGE, MADV_RANDOM));
	p[3] = '1';
	for (size_t n = 2; n < PAGES; n += 2)
		assert_int_equal(p[n * PAGE], 0);
	p[4] = '2';
	assert_ok(munmap(p, (size_t)PAGES * PAGE));
	assert_ok(close(fd));
	assert_output("head -c 5 C/f", "new12");
}

static void append_records(const char *path)
{
	char record[RECORD + 1] = {0};

	for (int n = 0; n < RECORDS; n++) {
		int fd = file_open(path, O_RDWR | O_APPEND | (n % 4 ? 0 : O_DSYNC));

		memset(record, *path + n % 8 * 3, RECORD);
		file_write(fd, record);
		assert_ok(close(fd));
	}
}

/* Through the page cache, the kernel sends an append that crosses a page boundary in two parts. */
static void read_write_appends_stay_whole(void)
{
	char record[RECORD];
	pid_t pids[6];
	int fd;

	file_put("A/f", "");
	for (int n = 0; n < 6; n++)
		pids[n] = spawn(append_records, n % 2 ? "A/f" : "B/f");
	for (int n = 0; n < 6; n++)
		assert_int_equal(join(pids[n]), 0);
	assert_int_equal(file_stat("C/f").st_size, 6 * RECORDS * RECORD);
	fd = file_open("C/f", O_RDONLY);
	for (int n = 0; n < 6 * RECORDS; n++) {
		assert_int_equal(read(fd, record, RECORD), RECORD);
		if (memcmp(record, record + 1, RECORD - 1) != 0)
			fail_msg("record %d is torn", n);
	}
}

static void lmdb_keeps_every_commit(void)
{
	/* mdb_load commits after every 100 records. */
	assert_output("mkdir A/db; seq 2000 | mdb_load -T A/db; mdb_stat A/db | grep Entries",
		      "  Entries: 1000");
	assert_output("seq 2001 3000 | mdb_load -T B/db; mdb_stat C/db | grep Entries",
		      "  Entries: 1500");
}

/* After a lazy unmount, as by systemd, no path leads to the dirty page. */
static void stop_keeps_stores(void)
{
	struct testfs *node = &mounts.node[0];
	char *p;

	mountcase_discard();
	file_put("A/f", "0");
	p = file_map(file_open("A/f", O_RDWR), PAGE, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_true(testfs_unmount(node, true));
	assert_true(testfs_signal(node, SIGTERM));
	assert_true(testfs_wait_gone(node, WAIT_SECONDS));
	assert_true(testcluster_start(&mounts, 0));
	assert_file("A/f", "1");
	assert_ok(munmap(p, PAGE));
}

static void opening_costs_no_round(void)
{
	uint64_t before;

	file_put("A/f", "text");
	before = metric(0, "raft_proposals_total");
	for (int n = 0; n < 50; n++) {
		int fd = file_open("A/f", O_RDWR);

		if (maps_direct_io())
			assert_int_equal(read(fd, (char[8]){0}, 8), 4);
		assert_ok(close(fd));
	}
	/* The allowance is for the access time. */
	assert_in_range(metric(0, "raft_proposals_total") - before, 0, 1);
}

static void readable_without_majority(void)
{
	char text[8] = {0};
	int reader, fd;

	mountcase_discard();
	file_put("A/f", "text");
	file_put("A/r", "read");
	fd = file_open("A/f", O_RDWR);
	reader = file_open("A/r", O_RDONLY);
	for (uint32_t n = 1; n < 3; n++)
		assert_true(testfs_kill(&mounts.node[n]) && testfs_kill_member(&mounts.node[n]));
	wait_until(access("A/f", F_OK) && errno == EIO);
	assert_int_equal(read(reader, text, sizeof text), 4);
	assert_string_equal(text, "read");
	if (maps_direct_io()) {
		assert_int_equal(read(fd, text, sizeof text), 4);
		assert_string_equal(text, "text");
	} else {
		assert_errno(read(fd, text, sizeof text), EIO);
	}
	assert_errno(lseek(fd, 0, SEEK_END), EIO);
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(write_reaches_mappings, 1, ""),
		MOUNTCASE(append_beside_mapping, 1, ""),
		MOUNTCASE(writes_during_stores, 1, ""),
		MOUNTCASE(stores_follow_an_unfinished_write, 1, "supervise"),
		MOUNTCASE(stores_follow_an_unfinished_write, 3, "supervise"),
		MOUNTCASE(lmdb_keeps_every_commit, 1, ""),
		MOUNTCASE(stop_keeps_stores, 1, ""),
		MOUNTCASE(write_reaches_mappings, 3, "commit=3600"),
		MOUNTCASE(append_beside_mapping, 3, "commit=3600"),
		MOUNTCASE(writes_during_stores, 3, "commit=3600"),
		MOUNTCASE(lmdb_keeps_every_commit, 3, "commit=3600"),
		MOUNTCASE(writers_share_a_page, 3, "commit=3600"),
		MOUNTCASE(writers_share_a_mapped_page, 3, "commit=3600"),
		MOUNTCASE(counter_under_locks, 3, "commit=3600"),
		MOUNTCASE(flock_publishes_stores, 3, "commit=3600"),
		MOUNTCASE(unlock_publishes_stores, 3, "commit=3600"),
		MOUNTCASE(strict_turns, 3, "commit=3600"),
		MOUNTCASE(a_page_misses_no_write, 3, "commit=3600"),
		MOUNTCASE(other_changes_refuse_nothing, 3, "commit=3600"),
		MOUNTCASE(renames_keep_unnoticed_stores, 3, "commit=3600"),
		MOUNTCASE(renames_keep_stores_to_an_uncommitted_file, 3, "commit=3600"),
		MOUNTCASE(a_creator_maps_what_has_replaced_its_file, 3, "commit=3600"),
		MOUNTCASE(a_page_that_is_read_again_takes_stores, 3, "commit=3600,lease=0"),
		MOUNTCASE(a_mapping_follows_a_buffered_write, 3, "commit=3600"),
		MOUNTCASE(many_scattered_pages, 3, "commit=3600"),
		MOUNTCASE(read_write_appends_stay_whole, 3, "commit=3600"),
		MOUNTCASE(opening_costs_no_round, 3, "commit=3600,lease=0"),
		MOUNTCASE(stop_keeps_stores, 3, "commit=3600"),
		MOUNTCASE(own_commit_keeps_unnoticed_stores, 3, "commit=1"),
		MOUNTCASE(readable_without_majority, 3, "timeout=8"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
