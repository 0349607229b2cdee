#include "tests/torture/rig.h"

#include "tests/lib/links.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define FUSE_CONNECTIONS "/sys/fs/fuse/connections"

#define S3_ADDRESS "127.0.0.1:9000"
#define TIER_ADDRESS "127.0.0.1:9001"

enum { WAIT_SECONDS = 90, ARGUMENTS_MAX = 32 };

static int run(const char *const *argv, const char *out)
{
	char *copy[ARGUMENTS_MAX] = {0};

	for (int n = 0; argv[n]; n++)
		memcpy(&copy[n], &argv[n], sizeof *copy); /* exec only reads them */
	return testfs_run(copy, out, WAIT_SECONDS);
}

bool rig_isolate(void)
{
	return !unshare(CLONE_NEWNS | CLONE_NEWNET) &&
	       !mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) &&
	       !mount("shm", "/dev/shm", "tmpfs", 0, NULL) && /* for libfaketime's leftovers */
	       !run((const char *[]){"ip", "link", "set", "lo", "up", NULL}, NULL) &&
	       !setenv("no_proxy", "*", 1);
}

bool rig_command(struct rig *r, const char *const *argv)
{
	char path[PATH_CAP];
	int status;
	FILE *f;

	snprintf(path, sizeof path, "%s/output", r->top);
	status = run(argv, path);
	if (!(f = fopen(path, "re")))
		err(2, "%s", path);
	r->output[fread(r->output, 1, sizeof r->output - 1, f)] = '\0';
	fclose(f);
	return !status;
}

static bool has_problem(const struct rig *r, uint32_t settings, const char *text)
{
	return (r->settings & settings) && strstr(r->output, text);
}

/*
 * Status rightly fails for a clock that the test has set wrong, and until a client has noticed that
 * the only member in its address is back.
 */
static bool reports_only_injected(const struct rig *r)
{
	const uint64_t injected =
		(uint64_t)has_problem(r, SET_CLOCKS, "\"clock-skew\"") +
		has_problem(r, SET_KILL | SET_RESTART | SET_PAUSE | SET_PARTITION | SET_OUTAGE,
			    "no member is at the addresses");

	return injected && injected == testfs_number(r->output, "problems");
}

bool rig_admin(struct rig *r, int daemon, const char *command, const char *verb, const char *name)
{
	const bool makes_key = name && !strcmp(command, "key") && !strcmp(verb, "create");
	const char *user_option = makes_key ? "--user=0" : NULL;
	char program[PATH_CAP], data[PATH_CAP];

	snprintf(program, sizeof program, "%s/veristore-admin", r->bin);
	snprintf(data, sizeof data, "%s/data%d", r->top, daemon);
	return rig_command(r, (const char *[]){program, "--json", "-s",
					       daemon < CLIENTS ? r->mount[daemon] : data, command,
					       verb, name, user_option, NULL}) ||
	       reports_only_injected(r);
}

void rig_text(const struct rig *r, const char *key, char out[128])
{
	char quoted[64];
	int len = snprintf(quoted, sizeof quoted, "\"%s\":", key);
	const char *at = strstr(r->output, quoted);

	if (!at || sscanf(at + len, " \"%127[^\"]", out) != 1)
		errx(2, "no %s in: %s", key, r->output);
}

int rig_s3(struct rig *r, const char *method, const char *path, const char *file, bool exclusive)
{
	char url[2 * PATH_CAP], user[sizeof r->s3_key];

	snprintf(url, sizeof url, "http://" S3_ADDRESS "/%s", path);
	snprintf(user, sizeof user, "%s:%s", r->s3_key.access, r->s3_key.secret);
	if (!rig_command(r,
			 (const char *[]){"curl", "-sS", "-w", "\"status\":%{http_code}",
					  "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", user,
					  "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X",
					  method, !strcmp(method, "PUT") ? "-T" : "-o", file, url,
					  exclusive ? "-H" : NULL, "If-None-Match: *", NULL}))
		return -1;
	return (int)testfs_number(r->output, "status");
}

static void address(const struct rig *r, uint32_t id, char out[LINKS_ADDR])
{
	if (r->links)
		links_addr(r->links, id, out);
	else
		snprintf(out, LINKS_ADDR, "127.0.0.1:700%u", id);
}

static void member_options(const struct rig *r, uint32_t id, FILE *f)
{
	char at[LINKS_ADDR];

	fprintf(f, ",segment=8M,chunk=64K,node=%u", id);
	if (r->settings & SET_CONFINED)
		fprintf(f, ",tls-ca=%s/ca.crt,tls-cert=%s/node-%u.crt,tls-key=%s/node-%u.key",
			r->top, r->top, id, r->top, id);
	if (r->links) {
		links_own(r->links, id, at);
		fprintf(f, "@%s", at);
	}
	for (uint32_t n = 1; n <= MEMBERS; n++) {
		address(r, n, at);
		fprintf(f, "%s%u@%s", n == 1 ? ",cluster=" : "+", n, at);
	}
	if (id == 1 && (r->kinds & OPS_S3))
		fputs(",s3=" S3_ADDRESS, f);
	if (r->settings & SET_TIER) {
		fputs(",tier=s3://bucket/fs,tier-endpoint=http://" TIER_ADDRESS, f);
		setenv("AWS_ACCESS_KEY_ID", r->tier_key.access, 1);
		setenv("AWS_SECRET_ACCESS_KEY", r->tier_key.secret, 1);
		unsetenv("AWS_SESSION_TOKEN");
	}
}

/* Only before an exec. */
static void preload(const char *library)
{
	const char *others = getenv("LD_PRELOAD");
	char list[2 * PATH_MAX];

	snprintf(list, sizeof list, "%s:%s", others ? others : "", library);
	setenv("LD_PRELOAD", list, 1);
}

/* The library lies beside this program. */
static void preload_own(const char *name)
{
	char self[PATH_MAX], library[PATH_MAX + 16];

	if (!realpath("/proc/self/exe", self))
		_exit(2);
	snprintf(library, sizeof library, "%s/%s", dirname(self), name);
	if (access(library, R_OK))
		err(2, "%s", library);
	preload(library);
}

static void skew_clock(uint64_t seed)
{
	static const char *const offsets[] = {"+3h", "-3h", "+21d", "-21d"};
	struct rnd r = rnd_of(seed);
	glob_t found;

	if (glob("/usr/lib/*/faketime/libfaketimeMT.so.1", 0, NULL, &found)) {
		warnx("the setting clocks needs the package libfaketime");
		_exit(2);
	}
	preload(found.gl_pathv[0]);
	setenv("FAKETIME", offsets[rnd_below(&r, 4)], 1);
	setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1", 1);
	setenv("FAKETIME_FORCE_MONOTONIC_FIX", "0", 1);
	setenv("NO_FAKE_STAT", "1", 1);
}

static bool has_mount(int daemon)
{
	return daemon < MOUNTS || daemon == TIER_SERVER;
}

static _Noreturn void exec_daemon(const struct rig *r, int daemon, const char *log)
{
	char program[PATH_CAP], source[PATH_CAP], at[LINKS_ADDR], *options = NULL;
	int fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	size_t len;
	FILE *f = open_memstream(&options, &len);

	if (!f || dup2(fd, 1) < 0 || dup2(fd, 2) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) ||
	    ((r->settings & SET_NOPTRACE) && (prctl(PR_CAPBSET_DROP, CAP_SYS_PTRACE) ||
					      prctl(PR_CAPBSET_DROP, CAP_DAC_READ_SEARCH))))
		_exit(2);
	snprintf(program, sizeof program, "%s/veristore", r->bin);
	snprintf(source, sizeof source, "%s/data%d", r->top, daemon);
	fputs("cache=32M,dirty=32M,commit=1", f);
	if (daemon == TIER_SERVER) {
		fputs(",segment=8M,s3=" TIER_ADDRESS, f);
	} else {
		if (daemon < CLIENTS) {
			address(r, (uint32_t)daemon + 2, at);
			snprintf(source, sizeof source, "veristore://%s", at);
			if (r->settings & SET_CONFINED)
				fprintf(f, ",identity=%s/client-%c.identity", r->top, 'a' + daemon);
		} else {
			member_options(r, (uint32_t)daemon - MEMBER_MOUNT + 1, f);
		}
		if ((r->settings & SET_SUPERVISE) && daemon < CLIENTS)
			fputs(",supervise", f);
		if (r->settings & SET_OUTAGE)
			fprintf(f, ",timeout=%d", OUTAGE_TIMEOUT_SECONDS);
		if (r->settings & SET_RELAXED)
			fputs(",durability=fsync", f);
		if (r->options)
			fprintf(f, ",%s", r->options);
		if (r->settings & SET_PAGECACHE)
			preload_own("old_kernel.so");
		if (r->settings & SET_JITTER)
			preload_own("jitter.so");
		/* The S3 endpoint checks the time of a signature. */
		if ((r->settings & SET_CLOCKS) && daemon != MEMBER_MOUNT)
			skew_clock(r->seed * DAEMONS + (uint64_t)daemon);
	}
	fclose(f);
	execl(program, program, source, has_mount(daemon) ? r->mount[daemon] : "--no-mount", "-f",
	      "-o", options, NULL);
	warn("%s", program);
	_exit(2);
}

static bool started(struct rig *r, int daemon)
{
	struct testfs t = {0};

	memcpy(t.mnt, r->mount[daemon], sizeof r->mount[daemon]);
	return !has_mount(daemon) || testfs_mounted(&t);
}

static void await(struct rig *r, int daemon, bool (*ready)(struct rig *, int))
{
	uint64_t end = testfs_now_ms() + WAIT_SECONDS * 1000;
	char log[PATH_CAP];

	while (!ready(r, daemon)) {
		if (waitpid(r->pid[daemon], NULL, WNOHANG))
			r->pid[daemon] = 0;
		if (!r->pid[daemon] || testfs_now_ms() > end) {
			snprintf(log, sizeof log, "%s/log%d", r->top, daemon);
			(void)rig_command(r, (const char *[]){"tail", "-n30", log, NULL});
			errx(2, "daemon %d does not serve:\n%s", daemon, r->output);
		}
		testfs_sleep_ms(20);
	}
}

void rig_start_daemon(struct rig *r, int daemon)
{
	long flags = SIGCHLD | (r->settings & SET_PIDNS ? CLONE_NEWPID : 0);
	char log[PATH_CAP];
	pid_t pid;

	snprintf(log, sizeof log, "%s/log%d", r->top, daemon);
	snprintf(r->mount[daemon], sizeof r->mount[daemon], "%s/mount%d", r->top, daemon);
	(void)mkdir(r->mount[daemon], 0755);
	if ((pid = (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, NULL)) < 0)
		err(2, "cannot start a daemon");
	if (!pid)
		exec_daemon(r, daemon, log);
	r->pid[daemon] = pid;
	await(r, daemon, started);
}

void rig_end_daemon(struct rig *r, int daemon, int signal)
{
	if (!r->pid[daemon])
		return;
	kill(r->pid[daemon], signal);
	if (signal == SIGKILL)
		(void)umount2(r->mount[daemon], MNT_FORCE | MNT_DETACH);
	waitpid(r->pid[daemon], NULL, 0);
	r->pid[daemon] = 0;
}

static bool answers(struct rig *r, int daemon)
{
	return rig_admin(r, daemon, "status", NULL, NULL);
}

/* Until the daemon runs, the list would come from its directory. */
static bool has_majority(struct rig *r, int daemon)
{
	return (answers(r, daemon) || strstr(r->output, "\"pid\"")) &&
	       rig_admin(r, daemon, "key", "list", NULL);
}

/* A member tells its clients of an election's end at its next tick, later than it serves them. */
bool rig_client_status(struct rig *r, int client)
{
	const uint64_t end = testfs_now_ms() + WAIT_SECONDS * 1000;

	while (!answers(r, client)) {
		if (!strstr(r->output, "has no majority") || testfs_now_ms() > end)
			return false;
		testfs_sleep_ms(20);
	}
	return true;
}

void rig_await_member(struct rig *r, int daemon)
{
	await(r, daemon, has_majority);
}

void rig_await_client(struct rig *r, int daemon)
{
	await(r, daemon, answers);
}

bool rig_has_crashed(struct rig *r)
{
	if (rig_command(r, (const char *[]){"sh", "-c", "grep VS1008 \"$0\"/log?", r->top, NULL}))
		return true;
	for (int n = 0, status; n < DAEMONS; n++) {
		if (!r->pid[n] || waitpid(r->pid[n], &status, WNOHANG) <= 0)
			continue;
		r->pid[n] = 0;
		snprintf(r->output, sizeof r->output, "daemon %d has ended with %s %d\n", n,
			 WIFEXITED(status) ? "status" : "signal",
			 WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
		return true;
	}
	return false;
}

void rig_partition(struct rig *r, int daemon, bool clients)
{
	uint32_t id = (uint32_t)daemon - MEMBER_MOUNT + 1;

	for (uint32_t other = !clients; other <= MEMBERS; other++) {
		links_set(r->links, other, id, LINK_CUT);
		links_set(r->links, id, other, LINK_CUT);
	}
}

static bool creates_key(struct rig *r, int daemon)
{
	return rig_admin(r, daemon, "key", "create", "torture");
}

static void create_key(struct rig *r, int daemon, struct key *key)
{
	await(r, daemon, creates_key);
	rig_text(r, "access_key", key->access);
	rig_text(r, "secret_key", key->secret);
}

/* The loader only warns of a library that it cannot preload. */
static void require_cached_writes(const char *mount)
{
	const size_t page = (size_t)getpagesize();
	const int fd = open(mount, O_RDWR | O_APPEND | O_TMPFILE | O_CLOEXEC, 0600);
	void *mapping;

	if (fd < 0)
		err(2, "cannot try the page cache of %s", mount);
	mapping = mmap(NULL, page, PROT_READ, MAP_SHARED, fd, 0);
	if (mapping != MAP_FAILED || errno != ENODEV)
		errx(2, "the setting pagecache has no effect on %s: is old_kernel.so missing?",
		     mount);
	close(fd);
}

void rig_top_of(const struct rig *r, int mount, char out[PATH_CAP])
{
	const bool sees_all = mount == MEMBER_MOUNT || !(r->settings & SET_CONFINED);

	snprintf(out, PATH_CAP, "%s%s", r->mount[mount],
		 (r->settings & SET_VOLUME) && sees_all ? "/" RIG_VOLUME : "");
}

/* Run veristore-admin in the rig's directory, where it keeps the certificates. */
static void set_up(struct rig *r, const char *arguments)
{
	char script[256];

	snprintf(script, sizeof script,
		 "PATH=$(realpath \"$1\") && cd \"$0\" && veristore-admin %s", arguments);
	if (!rig_command(r, (const char *[]){"sh", "-c", script, r->top, r->bin, NULL}))
		errx(2, "%s: %s", arguments, r->output);
}

void rig_start(struct rig *r)
{
	char bucket[PATH_CAP];

	if ((r->settings & SET_PARTITION) && !(r->links = links_new(MEMBERS)))
		err(2, "cannot start the links");
	if (r->settings & SET_TIER) {
		rig_start_daemon(r, TIER_SERVER);
		snprintf(bucket, sizeof bucket, "%s/bucket", r->mount[TIER_SERVER]);
		if (mkdir(bucket, 0755))
			err(2, "%s", bucket);
		create_key(r, TIER_SERVER, &r->tier_key);
	}
	if (r->settings & SET_CONFINED)
		set_up(r, "cert 1 2 3");
	for (int n = TIER_SERVER - 1; n >= MEMBER_MOUNT; n--)
		rig_start_daemon(r, n);
	/* This also waits for the members to agree on a feature level. */
	create_key(r, MEMBER_MOUNT, &r->s3_key);
	if (r->settings & SET_VOLUME)
		set_up(r, "-s data2 volume create " RIG_VOLUME " --size 24M");
	if (r->settings & SET_CONFINED)
		set_up(r, "-s data2 cert --client a --client b --volume " RIG_VOLUME);
	for (int n = 0; n < CLIENTS; n++)
		rig_start_daemon(r, n);
	for (int n = 0; n < MOUNTS && (r->settings & SET_PAGECACHE); n++)
		require_cached_writes(r->mount[n]);
}

void rig_stop(struct rig *r)
{
	for (int n = 0; n < DAEMONS; n++)
		rig_end_daemon(r, n, SIGKILL);
}

static bool has_requests(const char *mount_point)
{
	char path[64], count[16] = "";
	struct statx st;
	FILE *file;

	if (statx(AT_FDCWD, mount_point, AT_STATX_DONT_SYNC, 0, &st))
		err(2, "%s", mount_point);
	snprintf(path, sizeof path, FUSE_CONNECTIONS "/%u/waiting", st.stx_dev_minor);
	file = fopen(path, "re");
	if (!file || !fgets(count, sizeof count, file))
		err(2, "%s", path);
	fclose(file);
	return strcmp(count, "0\n") != 0;
}

void rig_await_requests(struct rig *r)
{
	if (mount("fusectl", FUSE_CONNECTIONS, "fusectl", 0, NULL) && errno != EBUSY)
		err(2, FUSE_CONNECTIONS);
	for (int n = 0, waited_ms = 0; n < MOUNTS; n++)
		for (; has_requests(r->mount[n]); waited_ms += 10) {
			if (waited_ms > 60000)
				errx(1, "a request on %s does not end", r->mount[n]);
			testfs_sleep_ms(10);
		}
}
