/* Write flags, time stamps, set-id bits, inode flags and whiteouts behave as on ext4 (P1). */
#include "tests/lib/mountcase.h"
#include "tests/lib/syscalls.h"

#include <sys/mman.h>
#include <sys/uio.h>
#include <sys/xattr.h>

/* No background commit may hide a write that was not synced. */
#define OPTIONS "commit=3600,suid,dev"
#define AS_USER "setpriv --reuid 1000 --regid 1000 "

static int open_old(const char *path, int flags)
{
	file_put(path, "OLD");
	return file_open(path, flags);
}

static void write_new(int fd, int flags)
{
	assert_int_equal(pwritev2(fd, &(struct iovec){(char[]){"NEW"}, 3}, 1, 0, flags), 3);
}

static void synchronous_writes(void)
{
	file_put("A/source", "NEW");
	write_new(open_old("A/dsync", O_WRONLY), RWF_DSYNC);
	write_new(open_old("A/sync", O_WRONLY), RWF_SYNC);
	write_new(open_old("A/cached", O_RDWR), RWF_DSYNC);
	write_new(open_old("A/direct", O_RDWR | O_DIRECT), RWF_DSYNC);
	write_new(open_old("A/replaced", O_WRONLY | O_TRUNC), RWF_DSYNC);
	write_new(open_old("A/appended", O_WRONLY), RWF_DSYNC | RWF_APPEND);
	write_new(file_open("A/created", O_WRONLY | O_CREAT), RWF_DSYNC);
	assert_ok(copy_file_range(file_open("A/source", O_RDONLY), NULL,
				  open_old("A/copied", O_WRONLY | O_SYNC), NULL, 3, 0));
	assert_ok(fallocate(open_old("A/allocated", O_WRONLY | O_SYNC), 0, 0, 5));
	assert_true(testcluster_crash(&mounts));
	assert_quiet("cd B; for f in dsync sync cached direct replaced created copied; do cmp $f "
		     "source; done");
	assert_file("B/appended", "OLDNEW");
	assert_file("B/allocated", "OLD@@");
}

static void sync_mount(void)
{
	file_put("A/source", "NEW");
	write_new(open_old("A/updated", O_WRONLY), 0);
	write_new(open_old("A/cached", O_RDWR), 0);
	write_new(file_open("A/created", O_WRONLY | O_CREAT), 0);
	assert_ok(copy_file_range(file_open("A/source", O_RDONLY), NULL,
				  open_old("A/copied", O_WRONLY), NULL, 3, 0));
	assert_true(testcluster_crash(&mounts));
	assert_quiet("cd B; for f in updated cached created copied; do cmp $f source; done");
}

static void admin_sync(void)
{
	file_put("A/f", "OLD");
	hold("A/f", O_WRONLY, "NEW");
	hold("A/created", O_WRONLY | O_CREAT, "NEW");
	assert_quiet("veristore-admin -s d1 sync >/dev/null");
	assert_true(testcluster_crash(&mounts));
	assert_file("B/f", "NEW");
	assert_file("B/created", "NEW");
}

static void append_flag(void)
{
	int fd = open_old("A/f", O_WRONLY | O_APPEND);

	file_write(fd, "1");
	assert_ok(fcntl(fd, F_SETFL, 0));
	write_new(fd, 0);
	assert_ok(fcntl(fd, F_SETFL, O_APPEND));
	assert_ok(pwrite(fd, "2", 1, 0));
	assert_ok(fsync(fd));
	assert_quiet("printf 3 >>B/f");
	file_write(fd, "4");
	assert_ok(close(fd));
	assert_output("dd if=C/f iflag=direct status=none", "NEW1234");
}

static void early_times(void)
{
	assert_quiet("for t in 0 -1.5 -86400; do echo new >src; touch -d @$t src; echo old >A/f$t;"
		     "cp -p src A/f$t; touch -d @$t A/g$t; done");
	assert_output("stat -c '%.1X %.1Y' A/[fg]-1.5 | uniq", "-1.5 -1.5");
	assert_true(testcluster_crash(&mounts));
	assert_output("stat -c '%.1X %.1Y' B/[fg]{0,-1.5,-86400} | uniq",
		      "0.0 0.0\n-1.5 -1.5\n-86400.0 -86400.0");
}

static bool ctime_advanced(int fd)
{
	static int64_t last;
	int64_t before = last;
	struct stat st;

	assert_ok(fstat(fd, &st));
	last = st.st_ctim.tv_sec * INT64_C(1000000000) + st.st_ctim.tv_nsec;
	testfs_sleep_ms(12); /* the kernel's clock is coarse */
	return last > before;
}

/* Also while the file has uncommitted data. */
static void change_time(void)
{
	int fd = open_old("A/f", O_RDWR);

	(void)ctime_advanced(fd);
	assert_true(!fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 1 << 20) && ctime_advanced(fd));
	assert_true(write(fd, "x", 1) == 1 && ctime_advanced(fd));
	assert_true(!fsetxattr(fd, "user.a", "1", 1, 0) && ctime_advanced(fd));
	assert_true(!fremovexattr(fd, "user.a") && ctime_advanced(fd));
	assert_true(!syscalls_set_flags(fd, FS_NODUMP_FL) && ctime_advanced(fd));
	assert_true(!chmod("B/f", 0600) && ctime_advanced(fd));
	assert_true(!link("A/f", "A/g") && ctime_advanced(fd));
	assert_true(!unlink("A/g") && ctime_advanced(fd));
}

static void set_id_bits(void)
{
	static const char *const changes[] = {"echo y >A/f",           ": >A/f",
					      "echo y >>A/f",          "echo y 1<>A/f",
					      "truncate -s 1 A/f",     "fallocate -l 8K A/f",
					      "fallocate -p -l 1 A/f", "cp A/source A/f"};
	static const struct {
		const char *who, *before, *after;
	} users[] = {
		{AS_USER "--clear-groups", "6777", "777"},
		{AS_USER "--clear-groups", "2666", "666"},
		{AS_USER "--groups 0", "6666", "2666"},
		{"setpriv --bounding-set -fsetid", "6777", "777"},
		{"", "6777", "6777"},
	};

	file_put("A/source", "text");
	for (size_t u = 0; u < sizeof users / sizeof *users; u++) {
		for (size_t c = 0; c < sizeof changes / sizeof *changes; c++) {
			const char *mode = shell_output("echo x >B/f; chmod %s B/f; %s sh -c '%s'; "
							"stat -c %%a A/f B/f | uniq",
							users[u].before, users[u].who, changes[c]);

			if (strcmp(mode, users[u].after) != 0)
				fail_msg("%s %s: mode %s became %s", users[u].who, changes[c],
					 users[u].before, mode);
		}
	}
}

static void empty_chown(void)
{
	assert_quiet("touch A/f; chmod 6755 A/f;" AS_USER
		     "--clear-groups perl -e 'chown -1, -1, q(A/f)'");
	assert_int_equal(file_stat("B/f").st_mode & 07777, 06755);
	assert_ok(chown("A/f", (uid_t)-1, (gid_t)-1));
	assert_int_equal(file_stat("B/f").st_mode & 07777, 0755);
}

static void assert_protected(void)
{
	assert_errno(open("B/f", O_WRONLY), EPERM);
	assert_errno(open("B/f", O_WRONLY | O_APPEND | O_TRUNC), EPERM);
	assert_errno(open("B/f", O_RDONLY | O_TRUNC), EPERM);
	assert_errno(truncate("B/f", 0), EPERM);
	assert_errno(unlink("B/f"), EPERM);
	assert_errno(link("B/f", "B/link"), EPERM);
	assert_errno(rename("B/f", "B/moved"), EPERM);
	assert_errno(rename("B/other", "B/f"), EPERM);
	assert_errno(renameat2(AT_FDCWD, "B/other", AT_FDCWD, "B/f", RENAME_EXCHANGE), EPERM);
	assert_errno(chmod("B/f", 0600), EPERM);
	assert_errno(chown("B/f", 1, 1), EPERM);
	assert_errno(setxattr("B/f", "user.a", "1", 1, 0), EPERM);
	assert_errno(unlink("B/d/x"), EPERM);
	assert_errno(rename("B/d/x", "B/x"), EPERM);
	assert_errno(rename("B/other", "B/d/x"), EPERM);
	assert_errno(rename("B/d", "B/e"), EPERM);
}

static void immutable(void)
{
	int early = open_old("B/f", O_RDWR);

	assert_quiet("cd A; mkdir d; touch d/x other; chown 1000 f; chattr +i f d");
	assert_file("B/f", "OLD");
	assert_errno(write(early, "x", 1), EPERM);
	wait_until(!strcmp(file_text("B/f"), "OLD")); /* the page cache must not keep the byte */
	assert_true(testcluster_crash(&mounts));
	assert_protected();
	assert_errno(open("B/f", O_WRONLY | O_APPEND), EPERM);
	assert_errno(creat("B/d/new", 0644), EPERM);
	assert_errno(mkdir("B/d/new", 0755), EPERM);
	assert_output("! " AS_USER "--clear-groups chattr -i B/f 2>/dev/null; lsattr B/f | tr -d -",
		      "i B/f");
	assert_non_null(strstr(shell_output("veristore-admin -s d2 object put immutable/f B/other"),
			       "not permitted"));
	assert_non_null(strstr(shell_output("veristore-admin -s d2 object delete immutable/f"),
			       "not permitted"));
	assert_file("C/f", "OLD");
	assert_quiet("chattr -i B/f B/d; rm -r A/f A/d");
}

static void append_only(void)
{
	char *map;
	int fd;

	assert_quiet("cd A; mkdir d; printf OLD >f; touch d/x other; chattr +a f d");
	assert_protected();
	assert_quiet("printf 1 >>B/f; touch B/f B/d/new");
	fd = file_open("B/f", O_RDWR | O_APPEND);
	assert_errno(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2), EPERM);
	/* ext4 refuses the first call of each pair, which the kernel does not pass on. */
	assert_true(fcntl(fd, F_SETFL, 0) || pwrite(fd, "x", 1, 0) < 0);
	map = mmap(NULL, 4, PROT_WRITE, MAP_SHARED, fd, 0);
	if (map != MAP_FAILED) {
		map[0] = 'x';
		assert_true(msync(map, 4, MS_SYNC) < 0);
		assert_ok(munmap(map, 4));
	}
	close(fd);
	wait_until(!strcmp(file_text("B/f"), "OLD1"));
	assert_file("C/f", "OLD1");
}

/* The kernel copies a write into its pages before it asks the daemon. */
static void open_after_refused_write(void)
{
	static const char pages[8192] = "new";
	int fd;

	file_put("A/f", "old");
	fd = file_open("A/f", O_RDWR);
	assert_ok(syscalls_set_flags(fd, FS_IMMUTABLE_FL));
	for (int k = 0; k < 1000; k++) {
		assert_errno(pwrite(fd, pages, sizeof pages, 0), EPERM);
		assert_file("A/f", "old");
	}
}

static void other_inode_flags(void)
{
	assert_output("mkdir A/d; chattr +dA A/d; echo x >B/d/f; lsattr C/d/f | tr -d -",
		      "dA C/d/f");
	assert_output("touch -a -d @1000 A/d/f A/d/.; cat A/d/f; ls A/d; stat --cached=never -c %X "
		      "A/d/f A/d",
		      "x\nf\n1000\n1000");
	assert_errno(syscalls_set_flags(file_open("A/d/f", O_RDONLY), FS_COMPR_FL), EOPNOTSUPP);
}

static void whiteout(void)
{
	file_put("A/f", "text");
	assert_ok(renameat2(AT_FDCWD, "A/f", AT_FDCWD, "A/g", RENAME_WHITEOUT));
	assert_output("stat -c '%F %t:%T' A/f B/f | uniq", "character special file 0:0");
	assert_file("B/g", "text");
}

static void overlay_upper(void)
{
	if (*shell_output("grep -qw overlay /proc/filesystems; unshare -m true"))
		skip();
	assert_output("mkdir -p low/d merged A/up A/work; touch low/{f,g,d/x}; unshare -m sh -ec '"
		      "mount -t overlay o -o lowerdir=low,upperdir=A/up,workdir=A/work merged;"
		      "cd merged; echo more >>f; mv g h; rm -r d; mkdir d; echo $(find . | sort)'",
		      ". ./d ./f ./h");
}

#define CASES(nodes)                                                                               \
	MOUNTCASE(synchronous_writes, nodes, OPTIONS), MOUNTCASE(admin_sync, nodes, OPTIONS),      \
		MOUNTCASE(append_flag, nodes, OPTIONS), MOUNTCASE(early_times, nodes, OPTIONS),    \
		MOUNTCASE(change_time, nodes, OPTIONS), MOUNTCASE(set_id_bits, nodes, OPTIONS),    \
		MOUNTCASE(empty_chown, nodes, OPTIONS), MOUNTCASE(immutable, nodes, OPTIONS),      \
		MOUNTCASE(append_only, nodes, OPTIONS),                                            \
		MOUNTCASE(open_after_refused_write, nodes, OPTIONS),                               \
		MOUNTCASE(other_inode_flags, nodes, OPTIONS), MOUNTCASE(whiteout, nodes, OPTIONS), \
		MOUNTCASE(overlay_upper, nodes, OPTIONS),                                          \
		MOUNTCASE(sync_mount, nodes, OPTIONS ",sync")

int main(void)
{
	static const struct mountcase cases[] = {CASES(1), CASES(3)};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
