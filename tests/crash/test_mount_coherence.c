/* Leases and the kernel's caches never show a state that another node has replaced (P4, F95). */
#include "tests/lib/mountcase.h"
#include "tests/lib/syscalls.h"

#include <dirent.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <sys/xattr.h>

enum { VERSIONS = 60, VERSION_MAX = 400000 };

/* What a user can see below a directory, through paths and through a descriptor kept open. */
static void observe(const char *node, int kept, char out[static 2048])
{
	static const char *const paths[] = {"d/sub/f", "d/sub",   "d/f", "d/new",
					    "d/link",  "d/empty", "e/f", "d"};
	FILE *text = fmemopen(out, 2048, "w");
	char path[64], value[16];
	struct dirent **names;
	struct stat st;
	int count;

	assert_non_null(text);
	assert_ok(fstat(kept, &st));
	fprintf(text, "kept %o %lu\n", st.st_mode, (unsigned long)st.st_nlink);
	assert_ok(seteuid(1000));
	for (size_t n = 0; n < sizeof paths / sizeof *paths; n++) {
		snprintf(path, sizeof path, "%s/%s", node, paths[n]);
		if (stat(path, &st))
			fprintf(text, "%s %s\n", paths[n], strerrorname_np(errno));
		else
			fprintf(text, "%s %lu %o %lu %u %lld %ld %zd %s\n", paths[n],
				(unsigned long)st.st_ino, st.st_mode, (unsigned long)st.st_nlink,
				st.st_uid, (long long)st.st_size, st.st_mtim.tv_nsec,
				getxattr(path, "user.a", value, sizeof value), file_text(path));
	}
	assert_ok(seteuid(0));
	count = scandir(path, &names, NULL, alphasort);
	for (int n = 0; n < count; n++) {
		fprintf(text, "%s ", names[n]->d_name);
		free(names[n]);
	}
	if (count >= 0)
		free(names);
	fclose(text);
}

static void keep_cached(const char *dir)
{
	char seen[2048];

	for (int kept = file_open(".", O_RDONLY);; testfs_sleep_ms(5))
		observe(dir, kept, seen);
}

static const char *const changes[] = {
	"printf new >d/f",
	"touch -r d/f t; printf new 1<>d/f; touch -r t d/f",
	"printf more >>d/f",
	"truncate -s 1 d/f",
	"chmod 600 d/f",
	"chown 7 d/f",
	"touch d/f",
	"setfattr -n user.a -v 1 d/f",
	"setfacl -m u:1000:- d/f",
	"ln d/f other",
	"rm d/f",
	"mv d/sub/f d/f",
	"printf new >d/new",
	"mkdir d/new",
	"ln -sf sub/f d/link",
	"chmod 700 d/sub",
	"setfacl -m u:1000:- d/sub",
	"rmdir d/empty",
	"mv d e",
	"mv d/sub e; mkdir d/sub",
	"mv -T d/sub d/empty",
	"rm -r d/sub; printf new >d/sub",
	("printf new >$OLDPWD/new; veristore-admin -s $OLDPWD/d3 object put "
	 "${OLDPWD##*/}/${PWD##*/}/d/f $OLDPWD/new >/dev/null"),
};
enum { CHANGES = sizeof changes / sizeof *changes };

/* Node 2 has cached a tree when node 1 changes it.  Node 3 has never looked at it. */
static void changes_are_visible(void)
{
	assert_string_equal(shell_output("mkdir -p t/d/{sub,empty}; printf old >t/d/f; printf sub "
					 ">t/d/sub/f; ln -s f t/d/link;"
					 "for n in {0..%d}; do cp -r t A/$n; done",
					 CHANGES - 1),
			    "");
	if (!strstr(mounts.options, "lease=0"))
		await_lease("B/0/d/f");
	for (size_t n = 0; n < CHANGES; n++) {
		char before[2048], after[2048], right[2048], b[16], c[16], file[32];
		int kept, reference;
		pid_t reader;

		snprintf(b, sizeof b, "B/%zu", n);
		snprintf(c, sizeof c, "C/%zu", n);
		snprintf(file, sizeof file, "A/%zu/d/f", n);
		reference = file_open(file, O_RDONLY);
		file[0] = 'B';
		kept = file_open(file, O_RDONLY);
		reader = spawn(keep_cached, b);
		observe(b, kept, before);
		assert_string_equal(shell_output("ls -lR %s >/dev/null; cd A/%zu; %s", b, n,
						 changes[n]),
				    "");
		observe(b, kept, after);
		observe(c, reference, right);
		if (strcmp(after, right) != 0 || !strcmp(after, before))
			fail_msg("after `%s` node 2 sees\n%s\nand node 3\n%s", changes[n], after,
				 right);
		assert_ok(kill(reader, SIGKILL));
		assert_int_equal(join(reader), 128 + SIGKILL);
	}
}

static void visible_without_leases(void)
{
	changes_are_visible();
}

/* The kernel checks ownership against the attributes that it has cached, however old. */
static void former_owner_is_refused(void)
{
	static const struct timespec times[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
	int fds[2];

	assert_quiet("mkdir A/d; touch A/f; chown 1000 A/d A/f");
	fds[0] = file_open("B/d", O_RDONLY);
	fds[1] = file_open("B/f", O_RDONLY);
	assert_quiet("chown 7 A/d A/f");
	for (int n = 0; n < 2; n++) {
		const char *outcomes[5];

		assert_ok(seteuid(1000));
		outcomes[0] = outcome(fchmod(fds[n], 0777));
		outcomes[1] = outcome(fchown(fds[n], 1000, (gid_t)-1));
		outcomes[2] = outcome(futimens(fds[n], times));
		outcomes[3] = outcome(fremovexattr(fds[n], "system.posix_acl_access"));
		outcomes[4] = outcome(syscalls_set_flags(fds[n], FS_NODUMP_FL));
		assert_ok(seteuid(0));
		for (int call = 0; call < 5; call++)
			assert_true(!strcmp(outcomes[call], "EPERM") ||
				    !strcmp(outcomes[call], "ESTALE"));
	}
	assert_output("setpriv --reuid 1000 --inh-caps +fowner --ambient-caps +fowner "
		      "chmod 600 /proc/self/fd/3 3<B/f; stat -c '%u %a' C/d C/f",
		      "7 755\n7 600");
}

/* ESTALE makes the kernel look the name up again, where ENOENT would fail an open(O_CREAT). */
static void vanished_file_is_stale(void)
{
	pid_t holder = hold("A/f", O_WRONLY | O_CREAT | O_EXCL, "");
	struct stat st;
	int fd;

	mountcase_discard();
	assert_errno(open("B/f", O_WRONLY | O_CREAT | O_EXCL, 0644), EEXIST);
	fd = file_open("B/f", O_PATH);
	assert_true(testfs_kill(&mounts.node[0]));
	assert_int_not_equal(release(holder), 0);
	assert_true(testcluster_start(&mounts, 0));
	wait_until(access("B/f", F_OK) && errno == ENOENT);
	assert_errno(fstat(fd, &st), ESTALE);
}

/* Version v consists of this many bytes of value v.  Some consecutive versions are equally long. */
static size_t version_len(int version)
{
	return 1 + (size_t)(version / 2) * 150001 % VERSION_MAX;
}

static void write_version(const char *path, int flags, int version, size_t len)
{
	static char data[VERSION_MAX];
	int fd = file_open(path, O_WRONLY | O_CREAT | flags);

	memset(data, version, len);
	assert_int_equal(write(fd, data, len), len);
	assert_ok(close(fd));
}

static int read_version(const char *path)
{
	static char data[VERSION_MAX + 30000];
	int fd = file_open(path, O_RDONLY);
	size_t len = 0;
	ssize_t got;

	while ((got = read(fd, data + len, 30000)) > 0) {
		len += (size_t)got;
		testfs_sleep_ms(1);
	}
	assert_ok(got);
	assert_ok(close(fd));
	if (len != version_len(data[0]) || memcmp(data, data + 1, len - 1) != 0)
		fail_msg("version %d: %zu of %zu bytes, the last is %d", data[0], len,
			 version_len(data[0]), data[len ? len - 1 : 0]);
	return data[0];
}

static void read_versions(const char *path)
{
	for (int last = 1; last < VERSIONS;) {
		int version = read_version(path);

		assert_in_range(version, last, VERSIONS);
		last = version;
	}
}

/* An overwrite is whole for the opens after it, and a rename also for the readers under way. */
static void readers_get_whole_versions(void)
{
	pid_t readers[3];

	write_version("A/f", O_TRUNC, 1, version_len(1));
	for (int n = 0; n < 3; n++)
		readers[n] = spawn(read_versions, n ? "B/f" : "C/f");
	for (int v = 2; v <= VERSIONS; v++) {
		write_version("A/new", O_TRUNC, v, version_len(v));
		assert_ok(rename("A/new", "A/f"));
		assert_int_equal(read_version("B/f"), v);
		write_version("A/g", O_TRUNC, v, version_len(v));
		if (v == 2)
			(void)file_open("B/g", O_RDONLY);
		assert_int_equal(read_version("B/g"), v);
	}
	for (int n = 0; n < 3; n++)
		assert_int_equal(join(readers[n]), 0);
}

/* fstat names no descriptor, so its answer is also that for the idle reader. */
static void a_writable_descriptor_that_has_read_gets_the_size(void)
{
	struct stat st;
	char first, *p;
	int reader, writer;

	write_version("A/f", O_TRUNC, 2, version_len(2));
	writer = file_open("B/f", O_RDWR);
	reader = file_open("B/f", O_RDONLY);
	assert_int_equal(read(reader, &first, 1), 1);
	write_version("A/f", O_TRUNC, 3, version_len(3));
	assert_ok(flock(writer, LOCK_EX));
	assert_ok(flock(writer, LOCK_UN));
	p = file_map(writer, 1, PROT_READ);
	assert_int_equal(*p, 3);
	assert_ok(munmap(p, 1));
	write_version("A/f", O_TRUNC, 4, version_len(4));
	assert_ok(fstat(writer, &st));
	assert_int_equal(st.st_size, version_len(4));
}

enum { RECORD = 1000 };

static int follower_flags;

static void follow(const char *path)
{
	int fd = file_open(path, follower_flags);
	char data[8192];

	for (size_t off = 0; off < VERSIONS * RECORD; testfs_sleep_ms(1)) {
		ssize_t got = read(fd, data, sizeof data);

		assert_ok(got);
		for (ssize_t n = 0; n < got; n++, off++)
			assert_int_equal(data[n], off / RECORD + 1);
	}
}

static void append_for_followers(int flags)
{
	pid_t followers[3];

	follower_flags = flags;
	write_version("A/log", O_APPEND, 1, RECORD);
	for (int n = 0; n < 3; n++)
		followers[n] = spawn(follow, n ? "B/log" : "A/log");
	for (int v = 2; v <= VERSIONS; v++) {
		write_version(v % 4 ? "A/log" : "C/log", O_APPEND, v, RECORD);
		assert_int_equal(file_stat("B/log").st_size, v * RECORD);
	}
	for (int n = 0; n < 3; n++)
		assert_int_equal(join(followers[n]), 0);
}

static void followers_see_appends(void)
{
	append_for_followers(O_RDONLY);
}

/* Before Linux 6.6 these read through the page cache too. */
static void writable_followers_see_appends(void)
{
	append_for_followers(O_RDWR);
}

static void tail_follows_truncation(void)
{
	assert_output(
		"shown() { timeout 60 sh -c \"until grep -qa $1 out; do sleep 0.05; done\"; };"
		"echo first >A/log; : >out; tail -s 0.05 -f B/log >out 2>/dev/null & trap \"kill "
		"$!\" EXIT;"
		"shown first; echo second >>A/log; shown second; echo new >A/log; shown new;"
		"echo last >>A/log; shown last; cat out",
		"first\nsecond\nnew\nlast");
}

static void two_tails_follow_truncation(void)
{
	assert_quiet("shown() { timeout 60 sh -c \"until grep -qa $1 out1 && grep -qa $1 out2; "
		     "do sleep 0.05; done\"; }; echo first >A/log; : >out1; : >out2;"
		     "tail -s 0.05 -f B/log >out1 2>/dev/null & first=$!;"
		     "tail -s 0.05 -f B/log >out2 2>/dev/null & trap \"kill $first $!\" EXIT;"
		     "shown first; echo new >A/log; shown new");
}

/* A reader that keeps its descriptor sees the current data whenever it takes a lock. */
static void lock_refreshes_pages(void)
{
	int reader;

	file_put("A/f", "a");
	reader = file_open("B/f", O_RDONLY);
	for (int v = 1; v < 12; v++) {
		char seen[16];

		write_version(v % 3 ? "A/f" : "B/f", v % 2 ? O_TRUNC : 0, v, (size_t)v);
		assert_ok(fcntl(reader, F_SETLKW, &(struct flock){.l_type = F_RDLCK}));
		assert_int_equal(pread(reader, seen, sizeof seen, 0), v);
		assert_int_equal(seen[0], v);
		assert_ok(fcntl(reader, F_SETLK, &(struct flock){.l_type = F_UNLCK}));
	}
}

/* On the writer's own node nothing waits for a close. */
static void local_writes_are_visible(void)
{
	int reader, writer;
	char seen[8];

	file_put("A/f", "old");
	reader = file_open("A/f", O_RDONLY);
	assert_int_equal(pread(reader, seen, sizeof seen, 0), 3);
	writer = file_open("A/f", O_WRONLY);
	file_write(writer, "n");
	assert_int_equal(pread(reader, seen, sizeof seen, 0), 3);
	assert_memory_equal(seen, "nld", 3);
	file_write(writer, "ewer");
	assert_int_equal(pread(reader, seen, sizeof seen, 0), 5);
	assert_memory_equal(seen, "newer", 5);
}

static void create_exclusively(const char *node)
{
	for (int n = 0; n < 60; n++) {
		char path[32];
		int fd;

		snprintf(path, sizeof path, "%s/%d/%d", node, n / 6, n);
		fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0644);
		if (fd < 0) {
			assert_errno(fd, EEXIST);
			assert_ok(access(path, F_OK));
			continue;
		}
		file_write(fd, node);
		assert_ok(close(fd));
		snprintf(path, sizeof path, "won/%d/%d", n / 6, n);
		file_write(file_open(path, O_WRONLY | O_CREAT | O_EXCL), node);
	}
}

static void exclusive_create_has_one_winner(void)
{
	pid_t pids[3];

	assert_quiet("mkdir -p {A,won}/{0..9}");
	for (int n = 0; n < 3; n++)
		pids[n] = spawn(create_exclusively, (char[]){(char)('A' + n), 0});
	for (int n = 0; n < 3; n++)
		assert_int_equal(join(pids[n]), 0);
	assert_output("diff -r won C/; find B/ -type f | wc -l", "60");
}

/* Each rename holds the kernel's lock of a directory whose names the other node has cached. */
static void renames_in_one_directory(void)
{
	assert_output("work() { mkdir $1/$1.0; for n in {1..12}; do ls -l $1/*/ &>/dev/null || :;"
		      "mv $1/$1.$((n - 1)) $1/$1.$n;"
		      "test ! -e $2/$1.$((n - 1)) || echo the old name of $2/$1.$n exists;"
		      "ls -d $2/$1.$n/ >/dev/null; "
		      "done; };"
		      "work A B & work B A; wait $!; ls C/",
		      "A.12\nB.12");
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(changes_are_visible, 3, ""),
		MOUNTCASE(readers_get_whole_versions, 3, ""),
		MOUNTCASE(a_writable_descriptor_that_has_read_gets_the_size, 3, ""),
		MOUNTCASE(followers_see_appends, 3, ""),
		MOUNTCASE(writable_followers_see_appends, 3, ""),
		MOUNTCASE(tail_follows_truncation, 3, ""),
		MOUNTCASE(two_tails_follow_truncation, 3, ""),
		MOUNTCASE(lock_refreshes_pages, 3, ""),
		MOUNTCASE(local_writes_are_visible, 3, ""),
		MOUNTCASE(exclusive_create_has_one_winner, 3, ""),
		MOUNTCASE(renames_in_one_directory, 3, ""),
		MOUNTCASE(former_owner_is_refused, 3, ""),
		MOUNTCASE(vanished_file_is_stale, 3, "commit=3600"),
		MOUNTCASE(visible_without_leases, 3, "lease=0"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
