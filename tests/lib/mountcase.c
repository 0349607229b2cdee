#include "tests/lib/mountcase.h"

#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <sys/xattr.h>

enum { CHILDREN_MAX = 16, TEXT_MAX = 8192, CASE_FD_MIN = 3 };

struct testcluster mounts;
static const struct mountcase *reusable; /* the last case, if its daemons can serve another */
static bool discard;
static pid_t children[CHILDREN_MAX];

static void enter_directory(const struct mountcase *c)
{
	int len = (int)strcspn(c->name, "/");
	char dir[TESTFS_PATH + 128];

	snprintf(dir, sizeof dir, "%s/%.*s", mounts.node[0].top, len, c->name);
	assert_ok(mkdir(dir, 0755));
	assert_ok(chdir(dir));
	for (uint32_t n = 0; n < TESTCLUSTER_MAX; n++) {
		const struct testfs *t = &mounts.node[n % c->nodes];

		snprintf(dir, sizeof dir, "%s/%.*s", t->mnt, len, c->name);
		assert_ok(symlink(dir, (char[]){(char)('A' + n), 0}));
		assert_ok(symlink(t->mnt, (char[]){'m', (char)('1' + n), 0}));
		assert_ok(symlink(t->data, (char[]){'d', (char)('1' + n), 0}));
	}
	assert_ok(mkdir(dir, 0755));
}

static void run_case(void **state)
{
	const struct mountcase *c = *state;
	bool reuse =
		reusable && reusable->nodes == c->nodes && !strcmp(reusable->options, c->options);

	if (testfs_missing() || geteuid()) {
		print_message("skipped: %s\n", geteuid() ? "needs root" : testfs_missing());
		skip();
	}
	reusable = NULL;
	discard = false;
	if (!reuse) {
		testcluster_fini(&mounts);
		assert_true(testcluster_init(&mounts, c->nodes, c->options));
	}
	enter_directory(c);
	c->run();
	reusable = discard ? NULL : c;
}

static int end_case(void **state)
{
	(void)state;
	/* First, because a close or a child may be waiting for a daemon. */
	for (uint32_t n = 0; !reusable && n < mounts.count; n++) {
		(void)testfs_signal(&mounts.node[n], SIGKILL);
		(void)umount2(mounts.node[n].mnt, MNT_FORCE | MNT_DETACH);
	}
	closefrom(CASE_FD_MIN);
	for (size_t n = 0; n < CHILDREN_MAX; n++)
		if (children[n] && !kill(children[n], SIGKILL))
			(void)join(children[n]);
	return chdir("/");
}

int mountcase_main(const struct mountcase *cases, size_t count)
{
	struct CMUnitTest *tests = calloc(count, sizeof *tests);
	const char *given = getenv("VS_BIN");
	char *bin = realpath(given ? given : "build/release", NULL);
	int failed;

	if (!tests || (bin && setenv("VS_BIN", bin, 1)) || setenv("LC_ALL", "C", 1) ||
	    setrlimit(RLIMIT_CORE, &(struct rlimit){0}))
		abort();
	free(bin);
	umask(022);
	for (size_t n = 0; n < count; n++)
		tests[n] = (struct CMUnitTest){cases[n].name, run_case, NULL, end_case,
					       (void *)(uintptr_t)&cases[n]};
	cmocka_set_test_filter(getenv("VS_CASE"));
	failed = _cmocka_run_group_tests("mount", tests, count, NULL, NULL);
	testcluster_fini(&mounts);
	free(tests);
	return failed != 0;
}

void mountcase_discard(void)
{
	discard = true;
}

const char *outcome(long result)
{
	return result < 0 ? strerrorname_np(errno) : "success";
}

int file_open(const char *path, int flags)
{
	int fd = open(path, flags | O_CLOEXEC, 0644);

	if (fd < 0)
		fail_msg("open %s: %s", path, strerror(errno));
	return fd;
}

void file_write(int fd, const char *text)
{
	if (write(fd, text, strlen(text)) != (ssize_t)strlen(text))
		fail_msg("write \"%.20s\": %s", text, strerror(errno));
}

char *file_map(int fd, size_t len, int protection)
{
	char *p = mmap(NULL, len, protection, MAP_SHARED, fd, 0);

	if (p == MAP_FAILED)
		fail_msg("mmap: %s", strerror(errno));
	assert_ok(madvise(p, len, MADV_DONTFORK));
	return p;
}

void file_put(const char *path, const char *text)
{
	int fd = file_open(path, O_WRONLY | O_CREAT | O_TRUNC);

	file_write(fd, text);
	assert_ok(close(fd));
}

const char *file_text(const char *path)
{
	static char text[TEXT_MAX];
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t len = fd < 0 ? -1 : read(fd, text, sizeof text - 1);
	int err = errno;

	if (fd >= 0)
		close(fd);
	if (len < 0)
		return strerrorname_np(err);
	for (ssize_t n = 0; n < len; n++)
		if (!text[n])
			text[n] = '@'; /* a string comparison must see zeros */
	text[len] = '\0';
	return text;
}

struct stat file_stat(const char *path)
{
	struct stat st = {0};

	if (lstat(path, &st))
		fail_msg("lstat %s: %s", path, strerror(errno));
	return st;
}

const char *shell_output(const char *format, ...)
{
	static char text[TEXT_MAX + 32];
	char command[TEXT_MAX] = "set -e -o pipefail; PATH=$VS_BIN:$PATH; ", out[32];
	size_t len = strlen(command);
	va_list ap;
	int status;

	va_start(ap, format);
	vsnprintf(command + len, sizeof command - len, format, ap);
	va_end(ap);
	snprintf(out, sizeof out, "output.%d", (int)getpid());
	status = testfs_run((char *[]){(char[]){"bash"}, (char[]){"-c"}, command, NULL}, out,
			    WAIT_SECONDS);
	len = (size_t)snprintf(text, sizeof text, "%s", file_text(out));
	if (len && text[len - 1] == '\n')
		text[--len] = '\0';
	if (status)
		snprintf(text + len, sizeof text - len, " [exit %d]", status);
	return text;
}

uint64_t metric(uint32_t n, const char *name)
{
	bool of_client = !strncmp(name, "mount_", strlen("mount_"));
	const char *text =
		shell_output("veristore-admin -s %c%u metrics | sed -n 's/^veristore_%s //p'",
			     of_client ? 'm' : 'd', n + 1, name);
	char *end;
	uint64_t value = strtoull(text, &end, 10);

	if (end == text || *end)
		fail_msg("no metric %s: %s", name, text);
	return value;
}

static bool has_lease(const char *path)
{
	enum { READS = 20 };
	uint64_t before = metric(1, BARRIERS);

	for (int n = 0; n < READS; n++)
		(void)listxattr(path, NULL, 0);
	return metric(1, BARRIERS) - before < READS / 2; /* renewing a lease takes one too */
}

void await_lease(const char *path)
{
	wait_until(has_lease(path));
}

static pid_t fork_child(void)
{
	size_t slot = 0;

	while (slot < CHILDREN_MAX - 1 && children[slot])
		slot++;
	assert_int_equal(children[slot], 0);
	fflush(NULL);
	children[slot] = fork();
	if (children[slot] < 0)
		abort();
	if (!children[slot]) {
		closefrom(CASE_FD_MIN);
		setenv("CMOCKA_TEST_ABORT", "1", 1);
		setvbuf(stdout, NULL, _IONBF, 0);
		signal(SIGBUS, SIG_DFL);
		signal(SIGSEGV, SIG_DFL);
	}
	return children[slot];
}

pid_t spawn(void (*run)(const char *arg), const char *arg)
{
	pid_t pid = fork_child();

	if (!pid) {
		run(arg);
		_exit(0);
	}
	return pid;
}

int join(pid_t pid)
{
	int status = 0;

	wait_until(waitpid(pid, &status, WNOHANG) == pid);
	for (size_t n = 0; n < CHILDREN_MAX; n++)
		if (children[n] == pid)
			children[n] = 0;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

pid_t hold(const char *path, int flags, const char *text)
{
	pid_t pid = fork_child();
	siginfo_t info = {0};

	if (!pid) {
		int fd = file_open(path, flags);

		if (*text)
			file_write(fd, text);
		raise(SIGSTOP);
		_exit(close(fd) ? errno : 0);
	}
	assert_ok(waitid(P_PID, (id_t)pid, &info, WSTOPPED | WEXITED | WNOWAIT));
	assert_int_equal(info.si_code, CLD_STOPPED);
	return pid;
}

int release(pid_t pid)
{
	assert_ok(kill(pid, SIGCONT));
	return join(pid);
}
