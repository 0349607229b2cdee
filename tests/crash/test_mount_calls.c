/*
 * Calls on open files, compared with ext4 as in test_mount_rules.c: copying, holes,
 * mapped pages, flags, limits, leases.  F99, P3.
 */
#include "tests/crash/test_mount_rules_run.h"

#include <linux/fs.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/utsname.h>

enum { PAGE = 4096, MANY = 64 * PAGE };

static char buf[MANY];

static int try_map(int prot, int flags, int fd)
{
	void *p = mmap(NULL, PAGE, prot, flags, fd, 0);

	return p == MAP_FAILED ? -1 : munmap(p, PAGE);
}

/* A sum of the file's bytes and its size: contents are the same. */
static long sum(const char *name)
{
	int fd = open(name, O_RDONLY | O_CLOEXEC);
	unsigned long s = 5381;
	ssize_t n;

	while ((n = read(fd, buf, sizeof(buf))) > 0)
		for (ssize_t i = 0; i < n; i++)
			s = s * 33 + (unsigned char)buf[i];
	shut(fd);
	return (long)(s >> 1);
}

/* A file with 'a', 'b', ... by page. */
static int pages(const char *name, int count, int flags)
{
	int fd = open(name, O_CREAT | O_RDWR | O_CLOEXEC, 0644);

	for (int i = 0; i < count; i++) {
		memset(buf, 'a' + i % 26, PAGE);
		if (pwrite(fd, buf, PAGE, (off_t)i * PAGE) != PAGE)
			fprintf(notes, "pages: %s\n", strerrorname_np(errno));
	}
	close(fd);
	return open(name, flags | O_CLOEXEC);
}

static void case_copy_range(void)
{
	int a = pages("a", 16, O_RDWR), b = open("b", O_CREAT | O_RDWR, 0644), p[2];
	int r = open("a", O_RDONLY), w = open("a", O_WRONLY), app = open("b", O_WRONLY | O_APPEND);
	int dir = open(".", O_RDONLY), null = open("/dev/null", O_RDWR),
	    zero = open("/dev/zero", O_RDWR);
	loff_t from = 0, to = 0;

	R(copy_file_range(a, &from, b, &to, 3 * PAGE, 0)), R(from), R(to);
	from = 100, to = 5000;
	R(copy_file_range(a, &from, b, &to, 20000, 0)), R(from), R(to);
	from = 15 * PAGE + 10, to = 100000;
	R(copy_file_range(a, &from, b, &to, 20000, 0)), R(from), R(to);
	R(copy_file_range(a, &from, b, &to, 20000, 0)), R(from), R(to);
	from = 1 << 30;
	R(copy_file_range(a, &from, b, &to, 20000, 0));
	from = 0, to = PAGE;
	R(copy_file_range(a, &from, a, &to, 3 * PAGE, 0));
	to = 8 * PAGE;
	R(copy_file_range(a, &from, a, &to, 3 * PAGE, 0));
	R(copy_file_range(a, NULL, app, NULL, 10, 0));
	R(copy_file_range(a, NULL, r, NULL, 10, 0));
	R(copy_file_range(w, NULL, b, NULL, 10, 0));
	R(copy_file_range(dir, NULL, b, NULL, 10, 0)),
		R(copy_file_range(a, NULL, dir, NULL, 10, 0));
	R(copy_file_range(null, NULL, b, NULL, 10, 0)),
		R(copy_file_range(a, NULL, zero, NULL, 10, 0));
	R(pipe(p)), R(copy_file_range(p[0], NULL, b, NULL, 10, 0));
	R(copy_file_range(a, NULL, p[1], NULL, 10, 0));
	R(lseek(a, 5, SEEK_SET)), R(lseek(b, 7, SEEK_SET));
	R(copy_file_range(a, NULL, b, NULL, 11, 0)), R(lseek(a, 0, SEEK_CUR)),
		R(lseek(b, 0, SEEK_CUR));
	R(sendfile(b, a, NULL, 1000)), R(lseek(b, 0, SEEK_CUR)), R(sum("a")), R(sum("b")), S("b");
	R(sendfile(app, a, NULL, 1000));
}

static void case_seek_holes(void)
{
	static const off_t at[] = {0,     1,     4095,   4096,   8191,   65535,
				   65536, 69632, 131072, 200000, 262143, 262144};
	int fd = open("f", O_CREAT | O_RDWR, 0644);

	R(lseek(fd, 0, SEEK_DATA)), R(lseek(fd, 0, SEEK_HOLE));
	R(pwrite(fd, buf, PAGE, 0)), R(pwrite(fd, buf, PAGE, 65536)), R(ftruncate(fd, 262144));
	for (int round = 0; round < 4; round++) {
		for (size_t k = 0; k < sizeof(at) / sizeof(*at); k++)
			R(lseek(fd, at[k], SEEK_DATA)), R(lseek(fd, at[k], SEEK_HOLE));
		if (round == 0)
			R(fsync(fd));
		else if (round == 1)
			R(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, PAGE));
		else
			R(pwrite(fd, buf, 5, 262139)), R(pwrite(fd, buf, 3 * PAGE, 32768));
	}
	R(lseek(fd, 0, SEEK_CUR)), R(lseek(fd, 0, SEEK_END));
	R(lseek(fd, 262145, SEEK_DATA)), R(lseek(fd, -5, SEEK_HOLE));
	close(fd);
}

static void case_mmap(void)
{
	int fd = pages("f", 8, O_RDWR), r = open("f", O_RDONLY), w = open("f", O_WRONLY);
	int d = open("f", O_RDWR | O_DIRECT);
	char *m = mmap(NULL, 8 * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0), *p;

	R(try_map(PROT_READ | PROT_WRITE, MAP_SHARED, r));
	R(try_map(PROT_READ, MAP_SHARED, w));
	R(try_map(PROT_READ, MAP_PRIVATE, w));
	p = mmap(NULL, 8 * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE, r, 0);
	if (m == MAP_FAILED || p == MAP_FAILED)
		abort();
	m[10] = '!', p[11] = '?';
	R(pread(r, buf, 20, 0)), R(buf[10]), R(buf[11]), R(p[10]);
	R(pwrite(w, "written", 7, 100)), R(m[100]), R(p[100]);
	/* the buffer is the file itself, not yet read: a fault in the middle of the call */
	R(madvise(m, 8 * PAGE, MADV_DONTNEED)), R(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED));
	R(pwrite(fd, m + PAGE, PAGE, 0)), R(pwrite(fd, m + 2 * PAGE, 3 * PAGE, 3 * PAGE));
	R(madvise(m, 8 * PAGE, MADV_DONTNEED));
	R(pread(fd, m + 5 * PAGE, PAGE, 6 * PAGE)), R(pread(d, m + 6 * PAGE, PAGE, 0));
	R(pwrite(d, m + 7 * PAGE, PAGE, PAGE)), R(pwrite(d, m, 2 * PAGE, 4 * PAGE));
	R(msync(m, 8 * PAGE, MS_SYNC)), R(sum("f"));
	T("f", NULL, NULL, (m[5000] = 'x', msync(m, 8 * PAGE, MS_SYNC)));
	T("f", NULL, NULL, (m[5000] = 'y', m[5001] = 'z', fsync(fd)));
	T("f", NULL, NULL, msync(m, 8 * PAGE, MS_ASYNC));
	R(ftruncate(fd, 100)), m[50] = '#';
	R(ftruncate(fd, 8 * PAGE)), R(m[200]), R(m[50]);
	R(munmap(m, 8 * PAGE)), R(munmap(p, 8 * PAGE)), R(sum("f")), S("f");
	close(fd), close(r), close(w), close(d);
}

static void on_signal(int sig)
{
	(void)sig;
}

static void case_limits(void)
{
	struct rlimit old, l;
	int fd = open("f", O_CREAT | O_RDWR, 0644);

	signal(SIGXFSZ, on_signal);
	getrlimit(RLIMIT_FSIZE, &old);
	l = old, l.rlim_cur = 10000;
	setrlimit(RLIMIT_FSIZE, &l);
	R(pwrite(fd, buf, 5000, 0)), R(pwrite(fd, buf, 10000, 0)), R(pwrite(fd, buf, 10000, 5000));
	R(pwrite(fd, buf, 1, 10000)), R(ftruncate(fd, 10000)), R(ftruncate(fd, 10001));
	R(truncate("f", 20000)), R(fallocate(fd, 0, 0, 20000)), R(posix_fallocate(fd, 9000, 2000));
	R(fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 20000)), S("f");
	setrlimit(RLIMIT_FSIZE, &old);
	signal(SIGXFSZ, SIG_DFL);
	close(fd);
}

static void case_flags(void)
{
	struct iovec v = {buf, 10};
	int fd = pages("f", 4, O_RDWR), r = open("f", O_RDONLY), path = open("f", O_PATH), n;

	R(fcntl(fd, F_SETFL, O_APPEND)), R(pwrite(fd, "appended", 8, 0)), S("f");
	R(lseek(fd, 0, SEEK_SET)), R(write(fd, "more", 4)), R(lseek(fd, 0, SEEK_CUR)), S("f");
	R(fcntl(fd, F_SETFL, 0)), R(pwrite(fd, "placed", 6, 3)), S("f");
	R(fcntl(fd, F_SETFL, O_DIRECT)), R(fcntl(fd, F_GETFL) & O_DIRECT), R(fcntl(fd, F_SETFL, 0));
	R(pwritev2(fd, &v, 1, 0, RWF_APPEND)), R(pwritev2(fd, &v, 1, 50, RWF_DSYNC)), S("f");
	R(pwritev2(fd, &v, 1, 50, RWF_SYNC)), R(pwritev2(fd, &v, 1, 50, 0x40000000));
	R(preadv2(fd, &v, 1, 50, RWF_HIPRI)), R(preadv2(r, &v, 1, -1, 0));
	R(write(path, "x", 1)), R(read(path, buf, 1)), R(fchmod(path, 0600)), R(fsync(path));
	R(ftruncate(path, 1)), R(fchown(path, 0, 0)), note_fstat(__LINE__, path);
	R(ioctl(r, FIGETBSZ, &n)), R(n), R(ioctl(fd, FIONREAD, &n)), R(n);
	R(ioctl(r, 0x12345678, &n)), R(ioctl(r, TCGETS, buf));
	R(poll(&(struct pollfd){.fd = fd, .events = POLLIN | POLLOUT}, 1, 0));
	R(syncfs(fd)), R(fdatasync(r)), R(readahead(r, 0, PAGE)), R(readahead(path, 0, PAGE));
	R(posix_fadvise(fd, 0, 0, POSIX_FADV_WILLNEED)), R(posix_fadvise(fd, 0, 0, 99));
	R(sync_file_range(fd, -1, 0, 0)), R(sync_file_range(fd, 0, 10, 99));
	close(fd), close(r), close(path), R(sum("f"));
}

static void case_running(void)
{
	char self[PATH_MAX] = "", *const argv[] = {"true", NULL};
	int in = open("/bin/sleep", O_RDONLY), out = open("prog", O_CREAT | O_WRONLY, 0755), fd,
	    status;
	ssize_t n;
	pid_t pid;

	while ((n = read(in, buf, sizeof(buf))) > 0)
		if (write(out, buf, (size_t)n) != n)
			abort();
	close(in);
	R(execv("./prog", argv)); /* still open for writing */
	close(out);
	pid = fork();
	if (!pid) {
		execl("./prog", "sleep", "100", (char *)NULL);
		_exit(1);
	}
	snprintf(self, sizeof(self), "/proc/%d/exe", pid);
	for (int k = 0; k < 5000; k++) {
		ssize_t len = readlink(self, buf, 4000);

		if (len > 4 && !memcmp(buf + len - 4, "prog", 4))
			break;
		testfs_sleep_ms(2);
	}
	F(open("prog", O_WRONLY)), F(open("prog", O_RDWR | O_TRUNC)), F(open("prog", O_RDONLY));
	R(truncate("prog", 10)), R(chmod("prog", 0700)), R(rename("prog", "prog2")),
		R(unlink("prog2"));
	kill(pid, SIGKILL);
	R(waitpid(pid, &status, 0) == pid);
	fd = open("script", O_CREAT | O_WRONLY, 0755);
	R(write(fd, "#!/none/such\n", 13)), close(fd);
	R(execv("./script", argv)), R(chmod("script", 0644)), R(execv("./script", argv));
	R(execv(".", argv));
}

static void case_locks(void)
{
	struct flock whole = {.l_type = F_WRLCK},
		     part = {.l_type = F_RDLCK, .l_start = 5, .l_len = 5};
	int fd = pages("f", 1, O_RDWR), r = open("f", O_RDONLY), w = open("f", O_WRONLY);

	R(fcntl(fd, F_SETLK, &whole)), R(fcntl(r, F_SETLK, &whole)), R(fcntl(r, F_SETLK, &part));
	R(fcntl(w, F_SETLK, &part)), R(fcntl(w, F_GETLK, &part)), R(part.l_type);
	part = (struct flock){.l_type = F_WRLCK, .l_len = 5};
	R(fcntl(fd, F_OFD_SETLK, &part)), R(fcntl(w, F_OFD_SETLK, &part)),
		R(fcntl(w, F_OFD_GETLK, &part));
	R(part.l_type);
	R(flock(fd, LOCK_EX | LOCK_NB)), R(flock(w, LOCK_SH | LOCK_NB)), R(flock(fd, LOCK_UN));
	R(flock(w, LOCK_SH | LOCK_NB)), R(flock(r, LOCK_SH | LOCK_NB)),
		R(flock(r, LOCK_EX | LOCK_NB));
	R(flock(r, 77)), R(lockf(fd, F_TEST, 10)), R(lockf(r, F_LOCK, 10));
	close(w), close(fd);
	R(fcntl(r, F_SETLEASE, F_RDLCK)), R(fcntl(r, F_GETLEASE)), R(fcntl(r, F_SETLEASE, F_UNLCK));
	R(fcntl(r, F_SETLEASE, F_WRLCK)), R(fcntl(r, F_SETLEASE, F_UNLCK));
	close(r);
	R(fcntl(open(".", O_RDONLY), F_NOTIFY, DN_CREATE));
}

/* Before Linux 6.6, FUSE does not report the birth time. */
static unsigned compared_fields(void)
{
	struct utsname u;

	if (uname(&u))
		abort();
	return STATX_BASIC_STATS | (strverscmp(u.release, "6.6") < 0 ? 0 : STATX_BTIME);
}

static void note_statx(int line, const char *name, unsigned mask)
{
	struct statx x;

	if (statx(AT_FDCWD, name, AT_SYMLINK_NOFOLLOW, mask, &x) != 0) {
		fprintf(notes, "%d: statx %s\n", line, strerrorname_np(errno));
		return;
	}
	fprintf(notes, "%d: mask %x mode %o attr %llx\n", line, x.stx_mask & compared_fields(),
		x.stx_mode, (unsigned long long)(x.stx_attributes & STATX_ATTR_MOUNT_ROOT));
}

static void case_statx(void)
{
	touch("f", 0644), directory("d", 0755), symlink("f", "s");
	note_statx(__LINE__, "f", STATX_ALL & ~STATX_MNT_ID),
		note_statx(__LINE__, "d", STATX_BASIC_STATS | STATX_BTIME);
	note_statx(__LINE__, "s", STATX_BASIC_STATS | STATX_BTIME),
		note_statx(__LINE__, "f", STATX__RESERVED);
	R(statx(AT_FDCWD, "f", AT_STATX_FORCE_SYNC | AT_STATX_DONT_SYNC, 0, &(struct statx){0}));
	R(statx(AT_FDCWD, "", 0, 0, &(struct statx){0}));
}

static void case_directories(void)
{
	int d = open(".", O_RDONLY | O_DIRECTORY), fd;

	touch("f", 0644);
	R(lseek(d, 0, SEEK_SET)), R(lseek(d, -1, SEEK_SET)), R(pread(d, buf, 1, 0)),
		R(readahead(d, 0, 1));
	R(fsync(d)), R(fdatasync(d)), R(flock(d, LOCK_SH)),
		R(posix_fadvise(d, 0, 0, POSIX_FADV_NORMAL));
	R(try_map(PROT_READ, MAP_PRIVATE, d));
	R(linkat(d, "f", d, "g/", 0)), R(linkat(d, "f/", d, "g", 0)), R(mkdirat(d, "n/", 0755));
	R(mkdirat(d, "n/", 0755)), R(unlinkat(d, "n/", 0)), R(renameat(d, "n", d, "m/")),
		R(renameat(d, "f", d, "k/"));
	R(renameat(d, "m/", d, "o")), R(symlinkat("o", d, "s")), R(rmdir("s/")),
		R(renameat(d, "s/", d, "q"));
	R(mkdir("s", 0755)), R(unlink("s/")), R(rmdir("o/")), R(mkdir("s/", 0755)),
		F(open("s/", O_CREAT | O_RDWR, 0644));
	F(open("s", O_CREAT | O_DIRECTORY | O_RDWR, 0644)), F(open("f/.", O_RDONLY)),
		R(access("f/..", F_OK));
	fd = openat(d, "sub", O_CREAT | O_RDWR, 0000);
	R(write(fd, "x", 1)), R(read(fd, buf, 1)), R(fchmod(fd, 0)), R(unlink("sub")),
		note_fstat(__LINE__, fd);
	R(fchmod(fd, 04755)), note_fstat(__LINE__, fd), R(ftruncate(fd, 100)), R(fsync(fd));
	R(linkat(fd, "", d, "back", AT_EMPTY_PATH)), S("back");
	close(fd), close(d);
}

static const struct rules_case cases[] = {
	{"copy range", case_copy_range},
	{"seek holes", case_seek_holes},
	{"mmap", case_mmap},
	{"limits", case_limits},
	{"flags", case_flags},
	{"running", case_running},
	{"locks", case_locks},
	{"statx", case_statx},
	{"directories", case_directories},
};

int main(void)
{
	return rules_run(cases, sizeof(cases) / sizeof(*cases));
}
