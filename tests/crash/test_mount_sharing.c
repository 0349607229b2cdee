/* Names, open files and locks that two nodes use at once behave as on one machine (P4). */
#include "tests/lib/mountcase.h"

#include <sys/file.h>

enum { NEW = O_WRONLY | O_CREAT | O_EXCL, LOCK_TURNS = 40 };

static int lock(int fd, int command, short type)
{
	return fcntl(fd, command, &(struct flock){.l_type = type});
}

static void ofd_lock_lifetime(void)
{
	int a = file_open("A/f", O_RDWR | O_CREAT), copy = dup(a), b;

	assert_ok(lock(a, F_OFD_SETLK, F_WRLCK));
	assert_ok(close(a));
	assert_ok(close(file_open("A/f", O_RDWR)));
	b = file_open("B/f", O_RDONLY);
	assert_errno(lock(b, F_OFD_SETLK, F_RDLCK), EAGAIN);
	assert_errno(lock(file_open("A/f", O_RDWR), F_SETLK, F_WRLCK), EAGAIN);
	assert_ok(close(copy));
	wait_until(!lock(b, F_OFD_SETLK, F_RDLCK));
	a = file_open("C/f", O_RDWR);
	assert_errno(lock(a, F_OFD_SETLK, F_WRLCK), EAGAIN);
	assert_ok(close(b));
	wait_until(!lock(a, F_OFD_SETLK, F_WRLCK));
}

/* The kernel reports the last close after it has returned. */
static void lock_after_close(void)
{
	file_put("A/f", "");
	for (int n = 0; n < 40; n++) {
		int fd = file_open("A/f", O_RDWR);

		assert_ok(n < 20 ? lock(fd, F_OFD_SETLK, F_WRLCK) : flock(fd, LOCK_EX | LOCK_NB));
		assert_ok(close(fd));
	}
}

static void any_close_ends_posix_lock(void)
{
	int a, b, reader;

	file_put("A/f", "text");
	reader = file_open("A/f", O_RDONLY);
	a = file_open("A/f", O_RDWR);
	b = file_open("B/f", O_RDWR);
	assert_ok(lock(a, F_SETLK, F_WRLCK));
	assert_errno(lock(b, F_SETLK, F_WRLCK), EAGAIN);
	assert_ok(close(reader));
	assert_ok(lock(b, F_SETLK, F_WRLCK));
}

static int lock_byte(int fd, short type, off_t at)
{
	return fcntl(fd, F_SETLK, &(struct flock){.l_type = type, .l_start = at, .l_len = 1});
}

/* An owner that locks repeatedly has its locks cached.  Others meet only those that it holds. */
static void cached_locks_are_exact(void)
{
	for (int node = 0; node < 2; node++) {
		struct flock found = {.l_type = F_WRLCK};
		int a = file_open(node ? "A/g" : "A/f", O_RDWR | O_CREAT), b;

		assert_ok(fsync(a));
		b = file_open(node ? "B/g" : "A/f", O_RDWR);
		for (int n = 0; n < 30; n++)
			assert_true(!lock_byte(a, F_WRLCK, 1) && !lock_byte(a, F_UNLCK, 1));
		assert_ok(lock_byte(a, F_RDLCK, 5));
		assert_ok(fcntl(b, F_OFD_GETLK, &found));
		assert_true(found.l_type == F_RDLCK && found.l_start == 5 && found.l_len == 1);
		assert_errno(lock(b, F_OFD_SETLK, F_WRLCK), EAGAIN);
		assert_ok(lock(b, F_OFD_SETLK, F_RDLCK));
		assert_errno(lock_byte(a, F_WRLCK, 1), EAGAIN);
	}
}

static int collide(int how)
{
	switch (how) {
	case 0:
		return open("B/d/pid", NEW, 0644);
	case 1:
		return mkdir("B/d/pid", 0755);
	case 2:
		return symlink("x", "B/d/pid");
	case 3:
		return mkfifo("B/d/pid", 0644);
	case 4:
		return link("B/file", "B/d/pid");
	case 5:
		return renameat2(AT_FDCWD, "B/file", AT_FDCWD, "B/d/pid", RENAME_NOREPLACE);
	case 6:
		return rename("B/empty", "B/d/pid");
	case 7:
		return rename("B/empty", "B/d");
	default:
		return rmdir("B/d");
	}
}

/* A node that a pending file obstructs can see it and remove it. */
static void pending_name_collisions(void)
{
	static const int errors[] = {EEXIST, EEXIST,  EEXIST,    EEXIST,   EEXIST,
				     EEXIST, ENOTDIR, ENOTEMPTY, ENOTEMPTY};

	assert_quiet("touch B/file; mkdir B/empty");
	for (int how = 0; how < (int)(sizeof errors / sizeof *errors); how++) {
		pid_t holder;

		assert_ok(mkdir("A/d", 0755));
		holder = hold("A/d/pid", NEW, "4711");
		if (strcmp(outcome(collide(how)), strerrorname_np(errors[how])) != 0 ||
		    access("B/d/pid", F_OK))
			fail_msg("collision %d: %s", how, strerror(errno));
		assert_output("ls B/d; rm -r B/d", "pid");
		assert_int_equal(release(holder), 0);
		assert_errno(access("A/d", F_OK), ENOENT);
	}
}

static void rename_over_pending(void)
{
	pid_t holder;

	file_put("B/other", "winner");
	holder = hold("A/f", NEW, "loser");
	assert_ok(rename("B/other", "B/f"));
	assert_int_equal(release(holder), 0);
	assert_file("A/f", "winner");
	assert_output("ls C/", "f");
}

static void count_under_lock_file(const char *dir)
{
	assert_ok(chdir(dir));
	for (int done = 0; done < LOCK_TURNS;) {
		int fd = file_open("lock", O_RDWR | O_CREAT);
		struct stat mine, named;
		char next[24];

		assert_ok(flock(fd, LOCK_EX));
		assert_ok(fstat(fd, &mine));
		if (stat("lock", &named)) {
			assert_int_equal(errno, ENOENT);
		} else if (named.st_ino == mine.st_ino) {
			snprintf(next, sizeof next, "%ld", strtol(file_text("n"), NULL, 10) + 1);
			file_put("n", next);
			assert_ok(unlink("lock"));
			done++;
		}
		assert_ok(close(fd));
	}
}

static void on_both_nodes(void (*run)(const char *dir))
{
	pid_t pids[] = {spawn(run, "A"), spawn(run, "B"), spawn(run, "A"), spawn(run, "B")};

	for (size_t n = 0; n < sizeof pids / sizeof *pids; n++)
		assert_int_equal(join(pids[n]), 0);
}

static void flock_and_unlink(void)
{
	file_put("A/n", "0");
	on_both_nodes(count_under_lock_file);
	assert_int_equal(strtol(file_text("C/n"), NULL, 10), 4 * LOCK_TURNS);
}

/* Node 2 locks rarely, so it meets the other node's cached lock. */
static void count_under_record_lock(const char *path)
{
	bool rare = *path == 'B';
	int fd = file_open(path, O_RDWR), reader = file_open(path, O_RDONLY);

	for (int n = 0; n < (rare ? 10 : 200); n++) {
		uint32_t count = 0;

		testfs_sleep_ms(rare ? 50 : 0);
		assert_ok(lock(fd, F_SETLKW, F_WRLCK));
		assert_ok(pread(reader, &count, sizeof count, 0));
		count++;
		assert_int_equal(pwrite(fd, &count, sizeof count, 0), sizeof count);
		assert_ok(lock(fd, F_SETLK, F_UNLCK));
	}
}

static void contended_record_lock(void)
{
	pid_t often;

	file_put("A/n", "");
	often = spawn(count_under_record_lock, "A/n");
	count_under_record_lock("B/n");
	assert_int_equal(join(often), 0);
	assert_output("od -An -tu4 C/n | xargs", "210");
}

/* The call succeeds, or fails as it can on one machine when it loses a race. */
#define assert_raced(call, one, other) \
	assert_ok((call) < 0 && errno != (one) && errno != (other) ? -1 : 0)

static void churn_names(const char *dir)
{
	char own[32];
	struct stat st;

	assert_ok(chdir(dir));
	snprintf(own, sizeof own, "new.%d", (int)getpid());
	for (int n = 0; n < 40; n++) {
		int fd = file_open("f", O_WRONLY | O_CREAT | (n % 2 ? O_TRUNC : O_APPEND));

		file_write(fd, "text");
		assert_ok(fchmod(fd, 0666));
		assert_ok(close(fd));
		assert_raced(truncate("f", 1), ENOENT, ENOENT);
		assert_raced(unlink("f"), ENOENT, ENOENT);
		file_put(own, "text");
		assert_ok(rename(own, "file"));
		assert_file("file", "text");
		assert_ok(chmod("file", 0644));
		assert_ok(symlink("file", own));
		assert_ok(rename(own, "link"));
		assert_ok(stat("link", &st));
		assert_raced(mkdir("d", 0755), EEXIST, EEXIST);
		assert_raced(mkdir("d/e", 0755), EEXIST, ENOENT);
		assert_raced(rmdir("d/e"), ENOENT, ENOENT);
		assert_raced(rmdir("d"), ENOENT, ENOTEMPTY);
	}
}

static void racing_names(void)
{
	on_both_nodes(churn_names);
	assert_quiet("diff -r A/ B/");
}

static void removed_while_open(void)
{
	int fd = file_open("A/f", O_RDWR | O_CREAT);
	char text[8] = "";
	struct stat st;

	file_write(fd, "one");
	assert_ok(fsync(fd));
	assert_ok(unlink("B/f"));
	file_write(fd, "two");
	assert_ok(ftruncate(fd, 5));
	assert_ok(fsync(fd));
	assert_ok(fstat(fd, &st));
	assert_int_equal(st.st_nlink, 0);
	assert_int_equal(pread(fd, text, sizeof text - 1, 0), 5);
	assert_string_equal(text, "onetw");
	assert_ok(close(fd));
	assert_quiet("ls A/");
}

static void directory_removed_while_open(void)
{
	struct stat st;
	int dir;

	assert_ok(mkdir("A/d", 0755));
	dir = file_open("A/d", O_RDONLY);
	assert_ok(rmdir("B/d"));
	assert_ok(mkdir("B/d", 0755));
	assert_errno(openat(dir, "f", NEW, 0644), ENOENT);
	assert_ok(fstat(dir, &st));
	assert_int_equal(st.st_nlink, 0);
}

/* Bytes that a reader has seen keep their offset. */
static void shared_log(void)
{
	char seen[2][1024] = {""};
	int writer[2], reader[2];

	file_put("A/log", "");
	for (int n = 0; n < 2; n++) {
		writer[n] = file_open(n ? "B/log" : "A/log", O_WRONLY | O_APPEND);
		reader[n] = file_open(n ? "B/log" : "A/log", O_RDONLY);
	}
	for (int n = 0; n < 60; n++) {
		char line[16], *text = seen[n % 3 % 2];

		snprintf(line, sizeof line, "%03d ", n);
		file_write(writer[n % 2], line);
		assert_ok(read(reader[n % 3 % 2], text + strlen(text), 256));
	}
	assert_ok(close(writer[1]));
	assert_ok(close(writer[0]));
	for (int n = 0; n < 2; n++) {
		wait_until(read(reader[n], seen[n] + strlen(seen[n]), 256) < 0 ||
			   strlen(seen[n]) >= 240);
		assert_file("C/log", seen[n]);
	}
	assert_output("xargs -n1 <C/log | sort -u | wc -l", "60");
}

static void live_logs(void)
{
	static const char *const there[] = {"B/appended", "B/created", "B/replaced"};
	int fd[3];

	file_put("A/replaced", "yesterday");
	assert_file("B/replaced", "yesterday");
	fd[0] = file_open("A/appended", O_WRONLY | O_CREAT | O_APPEND);
	fd[1] = file_open("A/created", O_WRONLY | O_CREAT | O_TRUNC);
	fd[2] = file_open("A/replaced", O_WRONLY | O_TRUNC);
	file_open("A/empty", NEW);
	for (int round = 1; round <= 2; round++) {
		for (int n = 0; n < 3; n++)
			file_write(fd[n], "line");
		for (int n = 0; n < 3; n++) {
			wait_until(!strcmp(file_text(there[n]), round == 1 ? "line" : "lineline"));
			assert_int_equal(file_stat(there[n]).st_size, 4 * round);
		}
	}
	wait_until(!access("B/empty", F_OK));
}

/* Every way to read an unfinished version gives the same bytes. */
static void copy_live_log(void)
{
	assert_quiet("seq 10000 >A/log");
	hold("A/log", O_WRONLY | O_TRUNC, "today");
	wait_until(!strcmp(file_text("B/log"), "today"));
	assert_output("cp B/log B/copy; cat C/copy", "today");
	assert_output("find C/ -name log -printf %s", "5");
	assert_int_equal(lseek(file_open("B/log", O_RDONLY), 0, SEEK_HOLE), 5);
}

static void rotate_live_logs(void)
{
	int created = file_open("A/new", NEW), replaced;

	file_put("A/old", "yesterday");
	replaced = file_open("A/old", O_WRONLY | O_TRUNC);
	file_write(created, "one");
	file_write(replaced, "one");
	wait_until(!strcmp(file_text("B/new"), "one") && !strcmp(file_text("B/old"), "one"));
	assert_ok(chmod("B/new", 0600));
	assert_ok(rename("B/new", "B/new.1"));
	assert_ok(rename("B/old", "B/old.1"));
	file_write(created, "two");
	file_write(replaced, "two");
	wait_until(!strcmp(file_text("B/new.1"), "onetwo") &&
		   !strcmp(file_text("B/old.1"), "onetwo"));
	assert_ok(close(created));
	assert_ok(close(replaced));
	assert_output("cd C; stat -c '%n %a %s' *", "new.1 600 6\nold.1 644 6");
}

static void fsync_commits_the_owner(void)
{
	file_put("A/old", "yesterday");
	file_write(file_open("A/old", O_WRONLY | O_TRUNC), "one");
	file_write(file_open("A/new", NEW), "two");
	assert_ok(fsync(file_open("B/old", O_RDONLY)));
	assert_ok(fsync(file_open("B/new", O_WRONLY)));
	assert_file("C/old", "one");
	assert_file("C/new", "two");
}

/* P1: an append to another node's unfinished version is either refused or kept. */
static void append_to_live_log(void)
{
	for (int exists = 0; exists < 2; exists++) {
		pid_t holder = hold("A/log", O_WRONLY | O_CREAT | O_TRUNC, "one");
		const char *right;

		wait_until(!strcmp(file_text("B/log"), "one"));
		right = strstr(shell_output("printf two >>B/log"), "busy") ? "one" : "onetwo";
		assert_file("C/log", right);
		assert_int_equal(release(holder), 0);
		assert_file("C/log", right);
		file_put("A/log", "yesterday");
	}
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(ofd_lock_lifetime, 3, "commit=3600"),
		MOUNTCASE(lock_after_close, 3, "commit=3600"),
		MOUNTCASE(any_close_ends_posix_lock, 3, "commit=3600"),
		MOUNTCASE(cached_locks_are_exact, 3, "commit=3600"),
		MOUNTCASE(contended_record_lock, 3, "commit=3600"),
		MOUNTCASE(pending_name_collisions, 3, "commit=3600"),
		MOUNTCASE(rename_over_pending, 3, "commit=3600"),
		MOUNTCASE(flock_and_unlink, 3, "commit=3600"),
		MOUNTCASE(racing_names, 3, "commit=3600"),
		MOUNTCASE(removed_while_open, 3, "commit=3600"),
		MOUNTCASE(directory_removed_while_open, 3, "commit=3600"),
		MOUNTCASE(shared_log, 3, "commit=3600"),
		MOUNTCASE(live_logs, 3, "commit=1"),
		MOUNTCASE(copy_live_log, 3, "commit=1"),
		MOUNTCASE(rotate_live_logs, 3, "commit=1"),
		MOUNTCASE(fsync_commits_the_owner, 3, "commit=3600"),
		MOUNTCASE(append_to_live_log, 3, "commit=1"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
