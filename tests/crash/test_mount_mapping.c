/* Shared mappings and running programs in a cluster: another node waits or gets an error. */
/* test-suite: long, ci */
#include "tests/lib/mountcase.h"

#include <sys/file.h>
#include <sys/mman.h>

enum { PAGE = 4096, TURNS = 25 };

/* Returns the result of the close. */
static int try_increment(const char *path)
{
	int fd = file_open(path, O_RDWR);
	char *p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);

	p[0]++;
	assert_ok(munmap(p, PAGE));
	return close(fd);
}

static void increment(const char *path)
{
	assert_ok(try_increment(path));
}

/* With a lock, as SQLite and LMDB hold one on their shared memory. */
static void mapping_excludes_writers(void)
{
	int a, b;
	char *p;

	file_put("A/f", "0");
	a = file_open("A/f", O_RDWR);
	b = file_open("B/f", O_RDWR);
	p = file_map(a, PAGE, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_ok(fcntl(a, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK, .l_len = 1}));
	assert_errno(write(b, "x", 1), EBUSY);
	assert_errno(ftruncate(b, 0), EBUSY);
	assert_errno(open("B/f", O_WRONLY | O_TRUNC), EBUSY);
	assert_errno(fallocate(b, FALLOC_FL_ZERO_RANGE, 0, 1), EBUSY);
	assert_errno(fcntl(b, F_SETLK, &(struct flock){.l_type = F_WRLCK}), EAGAIN);
	assert_int_equal(join(spawn(increment, "A/f")), 0);
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_file("C/f", "2");
	assert_ok(munmap(p, PAGE));
	assert_ok(close(a));
	wait_until(pwrite(b, "x", 1, 1) == 1);
	assert_ok(close(b));
	assert_file("A/f", "2x");
}

static void increment_often(const char *path)
{
	for (int n = 0; n < TURNS; n++)
		increment(path);
}

static void count_on_two_nodes(void (*count)(const char *path))
{
	pid_t a = spawn(count, "A/f"), b = spawn(count, "B/f");

	assert_int_equal(join(a), 0);
	assert_int_equal(join(b), 0);
	assert_int_equal(*file_text("C/f"), '0' + 2 * TURNS);
}

static void mappings_take_turns(void)
{
	file_put("A/f", "0");
	count_on_two_nodes(increment_often);
}

static void read_forever(const char *path)
{
	for (;; testfs_sleep_ms(1))
		(void)file_text(path);
}

/* A page that a reader brought into the cache is mapped without a request to the daemon. */
static void mapping_of_cached_page(void)
{
	pid_t other;
	char *p;
	int fd;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	assert_file("A/f", "0");
	p[0]++;
	assert_ok(truncate("B/f", 1));
	assert_file("C/f", "1");
	other = spawn(increment, "B/f");
	assert_ok(munmap(p, PAGE));
	assert_ok(close(fd));
	assert_int_equal(join(other), 0);
	assert_file("C/f", "2");
}

/* Programs learn the size by lseek, which sends the same request as the check before a read. */
static void mapping_after_seek(void)
{
	char *p;
	int fd;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	assert_int_equal(lseek(fd, 0, SEEK_END), 1);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_ok(truncate("B/f", 1));
	assert_file("C/f", "1");
	assert_ok(munmap(p, PAGE));
}

/* Before Linux 6.6, both a read and a write through O_RDWR leave their page in the cache. */
static void mapping_outlives_a_used_descriptor(void)
{
	for (int n = 0; n < 2; n++) {
		char page[PAGE] = "0";
		char *p;
		int fd;

		assert_quiet("rm -f A/f; printf 0 >A/f");
		fd = file_open("A/f", O_RDWR);
		assert_int_equal(n ? write(fd, page, PAGE) : read(fd, page, PAGE), n ? PAGE : 1);
		p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
		assert_ok(close(fd));
		p[0]++;
		assert_ok(truncate("B/f", 1));
		assert_file("C/f", "1");
		assert_ok(munmap(p, PAGE));
		assert_int_equal(*file_text("C/f"), '1');
	}
}

/* The second mapping has faulted on nothing when the first one ends. */
static void mapping_outlives_another(void)
{
	int first, second;
	char *p, *q;

	file_put("A/f", "0");
	first = file_open("A/f", O_RDWR);
	second = file_open("A/f", O_RDWR);
	p = file_map(first, PAGE, PROT_READ | PROT_WRITE);
	q = file_map(second, PAGE, PROT_READ | PROT_WRITE);
	assert_int_equal(p[0], '0');
	assert_int_equal(q[0], '0');
	assert_ok(munmap(p, PAGE));
	assert_ok(close(first));
	wait_until(metric(0, mounts.clients ? "mount_open_files" : "open_files") == 1);
	q[0]++;
	assert_ok(truncate("B/f", 1));
	assert_file("C/f", "1");
	assert_ok(munmap(q, PAGE));
}

static void reading_excludes_nobody(void)
{
	char text[4] = {0};
	int fd;

	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR);
	assert_int_equal(pread(fd, text, 3, 0), 3);
	assert_quiet("printf new 1<>B/f");
	assert_int_equal(file_stat("A/f").st_size, 3);
	assert_int_equal(pread(fd, text, 3, 0), 3);
	assert_string_equal(text, "new");
}

/* The close of a duplicate must not make the next read look like a page fault. */
static void reading_passes_a_mapping(void)
{
	char text[2] = {0};
	char *p;
	int fd;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	assert_int_equal(pread(fd, text, 1, 0), 1);
	p = file_map(file_open("B/f", O_RDWR), PAGE, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(close(dup(fd)));
	assert_int_equal(pread(fd, text, 1, 0), 1);
	assert_string_equal(text, "1");
	assert_ok(munmap(p, PAGE));
}

/* A store into an outdated page that a reader has cached is refused, and never lost silently. */
static void count_acknowledged(const char *path)
{
	for (int done = 0; done < TURNS;)
		done += !try_increment(path);
}

static void mappings_beside_readers(void)
{
	file_put("A/f", "0");
	spawn(read_forever, "A/f");
	spawn(read_forever, "B/f");
	count_on_two_nodes(count_acknowledged);
}

static void page_fault_times_out(void)
{
	char *p;
	int fd;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_ok(fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK, .l_len = 1}));
	assert_int_equal(join(spawn(increment, "B/f")), 128 + SIGBUS);
	assert_ok(msync(p, PAGE, MS_SYNC));
	assert_ok(munmap(p, PAGE));
	assert_file("C/f", "1");
}

static int lock_byte(int fd, int command, short type, off_t at)
{
	return fcntl(fd, command, &(struct flock){.l_type = type, .l_start = at, .l_len = 1});
}

static void write_under_two_locks(const char *path)
{
	const int fd = file_open(path, O_RDWR);

	assert_ok(lock_byte(fd, F_SETLK, F_WRLCK, 1));
	file_put("locked", "");
	assert_ok(lock_byte(fd, F_SETLKW, F_WRLCK, 0));
	file_write(fd, "1");
	assert_ok(close(fd));
}

/* As between a reader of SQLite and a writer that is about to commit. */
static void fault_passes_a_writer_that_waits_for_it(void)
{
	pid_t writer;
	char *p;
	int fd;

	file_put("A/f", "0");
	fd = file_open("A/f", O_RDWR);
	assert_ok(lock_byte(fd, F_SETLK, F_RDLCK, 0));
	writer = spawn(write_under_two_locks, "B/f");
	wait_until(!access("locked", F_OK));
	p = file_map(fd, PAGE, PROT_READ | PROT_WRITE);
	assert_ok(madvise(p, PAGE, MADV_POPULATE_READ));
	assert_int_equal(p[0], '0');
	assert_ok(munmap(p, PAGE));
	assert_ok(close(fd));
	assert_int_equal(join(writer), 0);
	assert_file("C/f", "1");
}

/* A lock cannot lower the kernel's size, so it takes the append to begin at the old end. */
static void mapping_shows_an_append_after_a_cut(void)
{
	char data[3 * PAGE] = {0}, *p;
	int fd;

	for (size_t n = 0; n < sizeof data; n++)
		data[n] = (char)(n % 251);
	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR | O_APPEND);
	assert_ok(truncate("B/f", 0));
	assert_ok(flock(fd, LOCK_EX));
	assert_int_equal(write(fd, data, sizeof data), sizeof data);
	/* Linux 6.1 maps no descriptor that appends. */
	p = file_map(file_open("A/f", O_RDONLY), sizeof data, PROT_READ);
	assert_int_equal(memcmp(p, data, sizeof data), 0);
	assert_ok(munmap(p, sizeof data));
}

static void overwrite_and_extend(const char *path)
{
	const int fd = file_open(path, O_WRONLY);

	assert_int_equal(pwrite(fd, "1", 1, 0), 1);
	assert_int_equal(pwrite(fd, "2", 1, PAGE), 1);
	assert_ok(close(fd));
}

static void assert_mapping_is_current(char *p)
{
	assert_int_equal(p[0], '1');
	assert_ok(madvise(p + PAGE, PAGE, MADV_POPULATE_READ));
	assert_int_equal(p[PAGE], '2');
}

/* A lock can protect any file (V23). */
static void lock_refreshes_other_mappings(void)
{
	static const int flags[] = {O_RDONLY, O_RDWR};

	for (int n = 0; n < 4; n++) {
		const int lock = file_open("A/lock", O_RDWR | O_CREAT);
		char *p;
		int fd;

		file_put("A/f", "0");
		fd = file_open("A/f", flags[n % 2]);
		p = file_map(fd, 2 * PAGE, PROT_READ);
		assert_ok(close(fd));
		assert_int_equal(p[0], '0');
		overwrite_and_extend("B/f");
		assert_ok(n < 2 ? flock(lock, LOCK_SH) : lock_byte(lock, F_SETLK, F_RDLCK, 0));
		assert_mapping_is_current(p);
		assert_ok(munmap(p, 2 * PAGE));
		assert_ok(close(lock));
	}
}

static void overwrite_under_lock(const char *path)
{
	assert_ok(flock(file_open("B/lock", O_RDONLY), LOCK_EX));
	file_put("locked", "");
	testfs_sleep_ms(300); /* so that the parent is likely to wait */
	overwrite_and_extend(path);
}

static void awaited_lock_refreshes_other_mappings(void)
{
	pid_t writer;
	char *p;

	file_put("A/lock", "");
	file_put("A/f", "0");
	p = file_map(file_open("A/f", O_RDONLY), 2 * PAGE, PROT_READ);
	assert_int_equal(p[0], '0');
	writer = spawn(overwrite_under_lock, "B/f");
	wait_until(!access("locked", F_OK));
	assert_ok(flock(file_open("A/lock", O_RDONLY), LOCK_EX));
	assert_mapping_is_current(p);
	assert_int_equal(join(writer), 0);
	assert_ok(munmap(p, 2 * PAGE));
}

/*
 * As in LMDB, whose mutex is in a file that it maps and holds a read lock on.  The data is mapped
 * for reading or for writing, and may be touched before the mutex.
 */
static void mapping_refreshes_other_mappings(void)
{
	for (int n = 0; n < 4; n++) {
		char *mutex, *p;
		int lock, fd;

		assert_quiet("rm -f A/lock A/f; printf 0 >A/lock; printf 0 >A/f");
		lock = file_open("A/lock", O_RDWR);
		fd = file_open("A/f", O_RDWR);
		assert_ok(lock_byte(lock, F_SETLK, F_RDLCK, 0));
		mutex = file_map(lock, PAGE, PROT_READ | PROT_WRITE);
		p = file_map(fd, 2 * PAGE, n % 2 ? PROT_READ | PROT_WRITE : PROT_READ);
		assert_int_equal(mutex[0], '0');
		assert_int_equal(p[0], '0');
		increment("B/lock");
		overwrite_and_extend("B/f");
		if (n >= 2)
			assert_in_range(*(volatile char *)p, '0', '1');
		assert_int_equal(*(volatile char *)mutex, '1');
		assert_mapping_is_current(p);
		assert_ok(munmap(p, 2 * PAGE));
		assert_ok(munmap(mutex, PAGE));
		assert_ok(close(fd));
		assert_ok(close(lock));
	}
}

static void lock_and_unlock(const char *path)
{
	const int fd = file_open(path, O_RDONLY | O_CREAT);

	assert_ok(flock(fd, LOCK_EX | LOCK_NB));
	assert_ok(close(fd));
}

/* A short READ has lowered the kernel's size. */
static void lock_shows_growth_after_a_cut(void)
{
	char *p;

	file_put("A/f", "0");
	assert_ok(truncate("A/f", 3 * PAGE));
	p = file_map(file_open("A/f", O_RDONLY), 3 * PAGE, PROT_READ);
	assert_int_equal(p[0], '0');
	assert_ok(truncate("B/f", 1));
	lock_and_unlock("A/lock");
	assert_int_equal(*(volatile char *)p, '0');
	overwrite_and_extend("B/f");
	lock_and_unlock("A/lock");
	assert_mapping_is_current(p);
	assert_ok(munmap(p, 3 * PAGE));
}

enum { FAR = 32 << 20 }; /* beyond any read-ahead */

static void store_after_reading(const char *path)
{
	char *p = file_map(file_open(path, O_RDWR), PAGE, PROT_READ | PROT_WRITE);
	const volatile char *far = file_map(file_open(path, O_RDONLY), FAR, PROT_READ) + FAR - 1;

	assert_int_equal(*far, 0);
	file_put("cached", "");
	wait_until(!access("mapped", F_OK));
	p[0]++;
	assert_int_equal(*far, '!');
	assert_ok(msync(p, PAGE, MS_SYNC));
}

/* The other mount may be waiting for this lock's holder before it unmaps the file. */
static void lock_passes_a_waiting_fault(void)
{
	pid_t waiter;
	char *p;
	int fd;

	file_put("A/f", "0");
	assert_ok(truncate("A/f", FAR));
	waiter = spawn(store_after_reading, "B/f");
	wait_until(!access("cached", F_OK));
	fd = file_open("A/f", O_RDWR);
	p = file_map(fd, FAR, PROT_READ | PROT_WRITE);
	p[0]++;
	assert_ok(fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK, .l_len = 1}));
	file_put("mapped", "");
	testfs_sleep_ms(500); /* so that the fault is likely to wait */
	p[FAR - 1] = '!';
	assert_ok(msync(p, FAR, MS_SYNC));
	assert_int_equal(join(spawn(lock_and_unlock, "B/lock")), 0);
	assert_ok(munmap(p, FAR));
	assert_ok(close(fd));
	assert_int_equal(join(waiter), 0);
	assert_int_equal(*file_text("C/f"), '2');
}

/* As a writer of LMDB, whose page a reader has brought in.  That reader ends first. */
static void locked_mapping_outlives_another(void)
{
	int first, second;
	char *p, *q;

	file_put("A/f", "0");
	first = file_open("A/f", O_RDWR);
	second = file_open("A/f", O_RDWR);
	assert_ok(lock_byte(second, F_OFD_SETLK, F_RDLCK, 0));
	q = file_map(second, PAGE, PROT_READ | PROT_WRITE);
	p = file_map(first, PAGE, PROT_READ | PROT_WRITE);
	(*(volatile char *)p)++;
	(*(volatile char *)q)++;
	assert_ok(munmap(p, PAGE));
	assert_ok(close(first));
	wait_until(metric(0, mounts.clients ? "mount_open_files" : "open_files") == 1);
	assert_errno(truncate("B/f", 1), EBUSY);
	assert_ok(munmap(q, PAGE));
	assert_ok(close(second));
	wait_until(!truncate("B/f", 1));
	assert_file("C/f", "2");
}

/* Overwriting is not a change in place: a mapping is part-way, and keeps its version. */
static void lock_refreshes_a_replaced_mapping(void)
{
	char *p;

	file_put("A/f", "old");
	p = file_map(file_open("A/f", O_RDONLY), PAGE, PROT_READ);
	assert_string_equal(p, "old");
	file_put("B/f", "new");
	assert_ok(flock(file_open("A/lock", O_RDWR | O_CREAT), LOCK_EX));
	assert_string_equal(p, "new");
	assert_ok(munmap(p, PAGE));
}

/* Two writers insert 60 rows each.  Returns how many inserts succeeded; all must be stored. */
static long insert_rows(const char *journal, const char *dirs)
{
	const char *out;
	char *end;
	long rows;

	out = shell_output("sqlite3 A/db 'pragma journal_mode=%s; create table t(pad)' >/dev/null;"
			   "for d in %s; do { for n in {1..60}; do echo 'insert into t "
			   "values(randomblob(500));';"
			   "sleep 0.01; done; echo 'select total_changes();'; } |"
			   "sqlite3 -cmd '.timeout 60000' $d/db >>counts 2>>errors & done; wait;"
			   "echo $(($(paste -sd+ counts)))"
			   " $(sqlite3 -cmd '.timeout 60000' C/db 'select count(*) from t; pragma "
			   "integrity_check')",
			   journal, dirs);
	rows = strtol(out, &end, 10);
	if (strtol(end, &end, 10) != rows || strcmp(end, " ok") != 0)
		fail_msg("acknowledged, stored, integrity: %s", out);
	return rows;
}

static void sqlite_wal_two_nodes(void)
{
	assert_in_range(insert_rows("wal", "A B"), 60, 120);
}

static void sqlite_wal_one_node(void)
{
	assert_int_equal(insert_rows("wal", "B B"), 120);
}

static void sqlite_journal_two_nodes(void)
{
	assert_int_equal(insert_rows("delete", "A B"), 120);
}

static void run_shell(const char *path)
{
	execl(path, path, "-c",
	      ": >started; until [ -e go ]; do sleep 0.05; done; help >/dev/null; exit 42", NULL);
	_exit(errno);
}

static pid_t start_program(void)
{
	pid_t pid = spawn(run_shell, "A/program");

	wait_until(!access("started", F_OK));
	return pid;
}

static void finish_program(pid_t pid)
{
	/* Pages that it has not used yet must come from the store. */
	assert_string_equal(
		shell_output("dd if=/proc/%d/exe iflag=nocache count=0 status=none; touch go", pid),
		"");
	assert_int_equal(join(pid), 42);
}

static void program_is_not_overwritten(void)
{
	pid_t pid;

	assert_quiet("cp /bin/bash B/program");
	pid = start_program();
	assert_errno(open("B/program", O_WRONLY), ETXTBSY);
	assert_errno(open("B/program", O_RDONLY | O_TRUNC), ETXTBSY);
	assert_errno(truncate("B/program", 0), ETXTBSY);
	assert_output("chmod 700 B/program; B/program -c 'echo runs'", "runs");
	finish_program(pid);
	wait_until(!truncate("C/program", 0));
	assert_output("cp /bin/echo C/program; A/program new", "new");
}

static void program_survives_rename(void)
{
	pid_t pid;

	assert_quiet("cp /bin/bash B/program");
	pid = start_program();
	assert_output("cp /bin/echo B/new; mv B/new B/program; A/program new", "new");
	finish_program(pid);
}

static void program_started_during_overwrite(void)
{
	pid_t writer;

	assert_quiet("cp /bin/bash B/program");
	writer = hold("B/program", O_WRONLY | O_TRUNC, "short");
	assert_output("A/program -c : 2>&1 | grep -c 'Text file busy' || :", "1");
	assert_int_equal(release(writer), 0);
	assert_file("A/program", "short");
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(mapping_excludes_writers, 3, "commit=3600"),
		MOUNTCASE(mappings_take_turns, 3, "commit=3600"),
		MOUNTCASE(mapping_of_cached_page, 3, "commit=3600"),
		MOUNTCASE(mapping_after_seek, 3, "commit=3600"),
		MOUNTCASE(mapping_outlives_a_used_descriptor, 3, "commit=3600"),
		MOUNTCASE(mapping_outlives_another, 3, "commit=3600"),
		MOUNTCASE(reading_excludes_nobody, 3, "commit=3600"),
		MOUNTCASE(reading_passes_a_mapping, 3, "commit=3600"),
		MOUNTCASE(lock_refreshes_other_mappings, 3, "commit=3600"),
		MOUNTCASE(awaited_lock_refreshes_other_mappings, 3, "commit=3600"),
		MOUNTCASE(mapping_refreshes_other_mappings, 3, "commit=3600"),
		MOUNTCASE(lock_shows_growth_after_a_cut, 3, "commit=3600"),
		MOUNTCASE(mapping_shows_an_append_after_a_cut, 3, "commit=3600"),
		MOUNTCASE(locked_mapping_outlives_another, 3, "commit=3600"),
		MOUNTCASE(lock_refreshes_a_replaced_mapping, 3, "commit=3600"),
		MOUNTCASE(mappings_beside_readers, 3, "commit=3600"),
		MOUNTCASE(lock_passes_a_waiting_fault, 3, "commit=3600,timeout=3600"),
		MOUNTCASE(fault_passes_a_writer_that_waits_for_it, 3, "commit=3600,timeout=10"),
		MOUNTCASE(sqlite_wal_two_nodes, 3, "commit=3600"),
		MOUNTCASE(sqlite_wal_one_node, 3, "commit=3600"),
		MOUNTCASE(sqlite_journal_two_nodes, 3, "commit=3600"),
		MOUNTCASE(program_is_not_overwritten, 3, "commit=3600"),
		MOUNTCASE(program_survives_rename, 3, "commit=3600"),
		MOUNTCASE(program_started_during_overwrite, 3, "commit=3600"),
		MOUNTCASE(page_fault_times_out, 3, "timeout=2"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
