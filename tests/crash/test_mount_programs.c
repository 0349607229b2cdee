/*
 * A program that has a file open sees another node's change as it would a local one (P4).
 *
 * test-suite: long
 */
#include "tests/lib/mountcase.h"

#include <sched.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/sendfile.h>

#define TURNS (getenv("VS_GUEST") ? 10 : 150) /* an emulated machine starts programs slowly */

enum { TEXT_MAX = 64, LARGE = 3 << 20 };

/* Return when node 2 has applied what the others have done. */
static void catch_up(void)
{
	assert_quiet("ls B/ >/dev/null");
}

/* --- readers --- */

static const char *read_from_start(int fd)
{
	static char text[TEXT_MAX];

	memset(text, 0, sizeof text);
	assert_ok(pread(fd, text, sizeof text - 1, 0));
	return text;
}

static size_t size_of(int fd)
{
	struct stat st = {0};

	assert_ok(fstat(fd, &st));
	return (size_t)st.st_size;
}

/* Overwrite the file on node 1.  An open on node 2 returns when its other descriptors show that. */
static void overwrite(const char *text)
{
	file_put("A/f", text);
	assert_ok(close(file_open("B/f", O_RDONLY)));
}

/* `fd` is at the start of "old version". */
static void assert_follows(int fd)
{
	static const char *const versions[] = {"same length", "a longer version", "short"};
	char text[TEXT_MAX] = "";

	assert_string_equal(read_from_start(fd), "old version");
	for (size_t n = 0; n < sizeof versions / sizeof *versions; n++) {
		overwrite(versions[n]);
		assert_string_equal(read_from_start(fd), versions[n]);
	}
	assert_int_equal(read(fd, text, 2), 2);
	overwrite("another one");
	assert_int_equal(read(fd, text + 2, sizeof text - 2), 9);
	assert_string_equal(text, "shother one");
	file_put("A/f", "without an open");
	wait_until(!strcmp(read_from_start(fd), "without an open"));
}

static void a_cached_reader_follows_the_file(void)
{
	file_put("A/f", "old version");
	assert_follows(file_open("B/f", O_RDONLY));
}

static void an_uncached_reader_follows_the_file(void)
{
	file_put("A/f", "old version");
	assert_follows(file_open("B/f", O_RDONLY | O_DIRECT));
}

static void a_reader_follows_the_file_beside_an_idle_writer(void)
{
	int fd;

	file_put("A/f", "old version");
	fd = file_open("B/f", O_RDONLY);
	(void)file_open("B/f", O_WRONLY | O_APPEND);
	assert_follows(fd);
}

static void size_and_content_are_of_one_version(void)
{
	char text[TEXT_MAX] = "";
	int fd;

	file_put("A/f", "old");
	fd = file_open("B/f", O_RDONLY);
	assert_string_equal(read_from_start(fd), "old");
	file_put("A/f", "a longer page");
	catch_up();
	assert_int_equal(pread(fd, text, size_of(fd), 0), 13);
	assert_string_equal(text, "a longer page");
}

static void a_change_that_keeps_size_and_mtime_is_seen(void)
{
	int fd;

	assert_quiet("echo -n old >A/f; touch -d @1000 A/f");
	fd = file_open("B/f", O_RDONLY);
	assert_string_equal(read_from_start(fd), "old");
	assert_quiet("echo -n new 1<>A/f; touch -d @1000 A/f");
	wait_until(!strcmp(read_from_start(fd), "new"));
}

static void a_follower_at_the_end_sees_a_truncation(void)
{
	char text[TEXT_MAX];
	int fd;

	file_put("A/f", "a long old log");
	fd = file_open("B/f", O_RDONLY);
	assert_int_equal(read(fd, text, sizeof text), 14);
	file_put("A/f", "new");
	assert_int_equal(size_of(fd), 3);
}

/* Copy from offset 0, by sendfile or to another file of the mount, without looking at the name. */
static const char *copy_of(int fd, bool spliced)
{
	const int out = open(spliced ? "served" : "B/copy", O_WRONLY | O_CREAT | O_TRUNC, 0644);
	off_t off = 0;

	assert_ok(out);
	while ((spliced ? sendfile(out, fd, &off, TEXT_MAX)
			: copy_file_range(fd, &off, out, NULL, TEXT_MAX, 0)) > 0)
		;
	assert_ok(close(out));
	return file_text(spliced ? "served" : "B/copy");
}

static void a_copy_that_starts_again_gets_the_new_version(void)
{
	for (int spliced = 0; spliced < 2; spliced++) {
		int fd;

		file_put("A/f", "old");
		fd = file_open("B/f", O_RDONLY);
		assert_string_equal(read_from_start(fd), "old");
		file_put("A/f", "the new one");
		wait_until(!strcmp(copy_of(fd, spliced), "the new one"));
		assert_ok(unlink("A/f"));
	}
}

/* As nginx with open_file_cache: the size comes from the name, the data from an old descriptor. */
static bool serves(int fd, off_t start)
{
	const size_t size = (size_t)file_stat("B/f").st_size;
	const int out = open("served", O_WRONLY | O_CREAT | O_TRUNC, 0644);
	off_t off = start;

	assert_ok(out);
	while ((size_t)off < size && sendfile(out, fd, &off, size - (size_t)off) > 0)
		;
	assert_ok(close(out));
	return !*shell_output("cmp -i 0:%lld served new 2>&1", (long long)start);
}

static void sendfile_serves_the_new_version(void)
{
	static const int sizes[] = {13, 13, 200, 5, LARGE, LARGE + 5000, LARGE - 5000, 100};
	int fd = -1;

	for (size_t n = 0; n < sizeof sizes / sizeof *sizes; n++) {
		assert_string_equal(shell_output("head -c %d /dev/urandom >new; cp new A/f",
						 sizes[n]),
				    "");
		if (fd < 0)
			fd = file_open("B/f", O_RDONLY);
		assert_true(serves(fd, 0));
	}
}

static void a_range_of_the_new_version_is_served(void)
{
	int fd = -1;

	for (int size = LARGE; size < LARGE + 3; size++) {
		assert_string_equal(shell_output("head -c %d /dev/urandom >new; cp new A/f", size),
				    "");
		if (fd < 0)
			fd = file_open("B/f", O_RDONLY);
		wait_until(serves(fd, 10000));
	}
}

static void an_idle_descriptor_does_not_keep_the_old_version(void)
{
	int idle, busy;

	file_put("A/f", "old");
	idle = file_open("B/f", O_RDONLY);
	busy = file_open("B/f", O_RDONLY);
	assert_string_equal(read_from_start(idle), "old");
	file_put("A/f", "the new one");
	file_put("new", "the new one");
	wait_until(serves(busy, 0));
}

static void bind_over_open_file(const char *path)
{
	const int fd = file_open(path, O_RDONLY);
	char byte;

	assert_int_equal(read(fd, &byte, 1), 1);
	assert_ok(unshare(CLONE_NEWNS));
	assert_ok(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL));
	assert_ok(mount("private", path, NULL, MS_BIND, NULL));
	assert_ok(mkdir("bound", 0755));
	wait_until(!access("changed", F_OK));
	assert_file(path, "private");
}

static void a_mount_over_an_open_file_stays(void)
{
	pid_t container;

	file_put("private", "private");
	file_put("A/a name", "shared");
	container = spawn(bind_over_open_file, "B/a name");
	wait_until(!access("bound", F_OK));
	file_put("A/a name", "shared, new");
	assert_quiet("ls -l B/ >/dev/null");
	assert_file("B/a name", "shared, new");
	assert_ok(mkdir("changed", 0755));
	assert_int_equal(join(container), 0);
}

/* --- logs --- */

/* The service keeps its offset after the truncation, as on one machine. */
static void write_log(const char *path)
{
	const int fd = file_open(path, O_WRONLY | O_CREAT | O_TRUNC);

	file_write(fd, "one ");
	wait_until(!access("saved", F_OK));
	file_write(fd, "two ");
	assert_ok(mkdir("written", 0755));
	wait_until(!access("rotated", F_OK));
	file_write(fd, "three");
	assert_ok(close(fd));
}

static void rotate(const char *command, const char *output, const char *log)
{
	pid_t service;

	assert_quiet("rm -rf saved written rotated");
	service = spawn(write_log, "A/log");
	wait_until(!strcmp(file_text("B/log"), "one "));
	assert_ok(mkdir("saved", 0755));
	wait_until(!access("written", F_OK));
	assert_output(command, output);
	assert_ok(mkdir("rotated", 0755));
	assert_int_equal(join(service), 0);
	assert_output("tr '\\0' _ <C/log", log);
}

static void an_open_log_can_be_rotated(void)
{
	rotate("cat <>B/log; truncate -s 0 B/log", "one two ", "________three");
	rotate(": >B/log", "", "________three");
	rotate("echo -n 'from another node' >>B/log", "", "one two threeanother node");
}

/* --- mappings and locks --- */

static void a_read_only_mapping_lets_other_nodes_write(void)
{
	struct flock all = {.l_type = F_WRLCK};
	const char *map;
	int fd, other;

	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR);
	map = file_map(fd, 3, PROT_READ);
	assert_memory_equal(map, "old", 3);
	other = file_open("B/f", O_RDWR);
	assert_ok(fcntl(other, F_SETLK, &all));
	file_write(other, "new");
	all.l_type = F_UNLCK;
	assert_ok(fcntl(other, F_SETLK, &all));
	all.l_type = F_RDLCK;
	assert_ok(fcntl(fd, F_SETLK, &all));
	assert_memory_equal(map, "new", 3);
}

static void jobs_in_turn_are_never_refused(void)
{
	assert_string_equal(shell_output("touch A/lock; for i in {1..%d}; do for n in A B B C; do "
					 "flock -n $n/lock true; done; done",
					 TURNS),
			    "");
}

/* As rrdtool. */
static void updates_through_a_mapping_are_never_refused(void)
{
	file_put("A/f", "0");
	for (int n = 0; n < TURNS; n++) {
		const int fd = open(n % 2 ? "A/f" : "B/f", O_RDWR);
		struct flock all = {.l_type = F_WRLCK};
		char *map;

		assert_ok(fd);
		assert_ok(fcntl(fd, F_SETLK, &all));
		map = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
		assert_true(map != MAP_FAILED);
		assert_int_equal(*map, '0' + n % 10);
		*map = (char)('0' + (n + 1) % 10);
		assert_ok(munmap(map, 1));
		assert_ok(close(fd));
	}
}

/* --- snapshots --- */

static void an_unchanged_file_keeps_its_inode_number_in_snapshots(void)
{
	assert_quiet("echo same >m1/same; echo old >m1/changed;"
		     "veristore-admin -s d1 snapshot create one >/dev/null; echo new >m1/changed;"
		     "veristore-admin -s d1 snapshot create two >/dev/null");
	assert_int_equal(file_stat("m1/.snapshots/one/same").st_ino,
			 file_stat("m2/.snapshots/two/same").st_ino);
	assert_int_not_equal(file_stat("m1/.snapshots/one/same").st_ino,
			     file_stat("m1/same").st_ino);
	assert_output("cd m1/.snapshots; diff -rq one two",
		      "Files one/changed and two/changed differ [exit 1]");
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(a_cached_reader_follows_the_file, 3, "commit=1"),
		MOUNTCASE(an_uncached_reader_follows_the_file, 3, "commit=1"),
		MOUNTCASE(a_reader_follows_the_file_beside_an_idle_writer, 3, "commit=1"),
		MOUNTCASE(size_and_content_are_of_one_version, 3, "commit=1"),
		MOUNTCASE(a_change_that_keeps_size_and_mtime_is_seen, 3, "commit=1"),
		MOUNTCASE(a_follower_at_the_end_sees_a_truncation, 3, "commit=1"),
		MOUNTCASE(a_copy_that_starts_again_gets_the_new_version, 3, "commit=1"),
		MOUNTCASE(sendfile_serves_the_new_version, 3, "commit=1"),
		MOUNTCASE(a_range_of_the_new_version_is_served, 3, "commit=1"),
		MOUNTCASE(an_idle_descriptor_does_not_keep_the_old_version, 3, "commit=1"),
		MOUNTCASE(a_mount_over_an_open_file_stays, 3, "commit=1"),
		MOUNTCASE(an_open_log_can_be_rotated, 3, "commit=1"),
		MOUNTCASE(a_read_only_mapping_lets_other_nodes_write, 3, "commit=1"),
		MOUNTCASE(jobs_in_turn_are_never_refused, 3, "commit=1"),
		MOUNTCASE(updates_through_a_mapping_are_never_refused, 3, "commit=1"),
		MOUNTCASE(an_unchanged_file_keeps_its_inode_number_in_snapshots, 3, "commit=1"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
