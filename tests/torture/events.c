#include "tests/torture/events.h"

#include "tests/lib/links.h"
#include "tests/torture/ballast.h"
#include "tests/torture/burst.h"
#include "tests/torture/turns.h"

#include <err.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
	STRIKE_SPREAD_US = 2000,
	SAVE_MS = 2500,     /* more than two intervals of commit= */
	RELEASE_MS = 500,   /* for the kernel's RELEASE requests, and for cached locks to end */
	ABSENCE_MS = 42000, /* more than a failover and the session limit */
	TIER_OUTAGE_MS = 2000,
	HOLDER_PAUSE_MS = 1500,
	S3_PAUSE_MS = 300, /* curl alone starts more slowly than a queue is stored */
	OUTAGE_MS = (OUTAGE_TIMEOUT_SECONDS + 4) * 1000,
};

static void fail_admin(struct play *p, const char *command)
{
	play_note(p, "%s", p->rig->output);
	play_fail(p, "veristore-admin %s fails", command);
}

static void admin(struct play *p, int daemon, const char *command, const char *verb,
		  const char *name)
{
	if (!*p->finding && !rig_admin(p->rig, daemon, command, verb, name))
		fail_admin(p, command);
}

static void client_status(struct play *p, int client)
{
	if (!*p->finding && !rig_client_status(p->rig, client))
		fail_admin(p, "status");
}

static bool usable(const struct play *p, int mount)
{
	return !p->fault.kind || p->fault.daemon != mount;
}

static void enter_mount(struct play *p, int mount)
{
	for (int n = mount; n < PROCESSES; n += MOUNTS)
		play_enter(p, n);
}

/* With durability=fsync, a commit or a change of a name is durable only after this. */
static void make_durable(struct play *p, int mount)
{
	if (p->rig->settings & SET_RELAXED)
		play_call(p, &(struct step){A_SYNC_DIRECTORY, mount, .path = "/"});
}

/* In a PID namespace, status gives a pid that means another process here. */
static bool hides_workers(const struct play *p)
{
	return (p->rig->settings & SET_SUPERVISE) && (p->rig->settings & SET_PIDNS);
}

/* The process that serves a mount.  Leaves a client's status in the rig's output. */
static pid_t server_of(struct play *p, int mount)
{
	if (mount == MEMBER_MOUNT)
		return p->rig->pid[mount];
	client_status(p, mount);
	return p->rig->settings & SET_SUPERVISE ? (pid_t)testfs_number(p->rig->output, "pid")
						: p->rig->pid[mount];
}

static void signal_server(pid_t pid, int number)
{
	if (pid <= 1 || kill(pid, number))
		errx(2, "cannot signal daemon %d", pid);
}

static void strike(struct play *p)
{
	int daemon = p->fault.daemon;

	usleep((p->fault.random >> 32) % STRIKE_SPREAD_US);
	if (p->fault.kind == SET_PAUSE)
		kill(p->rig->pid[daemon], SIGSTOP);
	else if (p->fault.kind == SET_PARTITION)
		rig_partition(p->rig, daemon, p->fault.random & 2);
	else
		rig_end_daemon(p->rig, daemon, p->fault.kind == SET_KILL ? SIGKILL : SIGTERM);
}

static void await_next_worker(struct play *p)
{
	int status = 0;

	if (p->restarter && (waitpid(p->restarter, &status, 0) < 0 || status))
		play_fail(p, "veristore-admin restart fails");
	for (int n = 0; p->worker_killed && !p->hung && n < CLIENTS; n++)
		rig_await_client(p->rig, n);
	p->restarter = 0;
	p->worker_killed = false;
}

static void heal(struct play *p)
{
	void (*pending)(struct play *) = p->during_call;
	int daemon = p->fault.daemon;

	await_next_worker(p);
	if (p->hung)
		return;
	p->during_call = NULL;
	if (pending)
		pending(p);
	if (!p->fault.kind)
		return;
	play_note(p, "  -- member %d returns\n", daemon - MEMBER_MOUNT + 1);
	if (p->fault.kind == SET_PAUSE)
		kill(p->rig->pid[daemon], SIGCONT);
	else if (p->fault.kind == SET_PARTITION)
		links_set_all(p->rig->links, LINK_GOOD);
	else
		rig_start_daemon(p->rig, daemon);
	p->fault.kind = 0;
	rig_await_member(p->rig, daemon);
	if (daemon == MEMBER_MOUNT)
		enter_mount(p, daemon);
}

/* Mostly the member that a client uses, otherwise any. */
static void fail_member(struct play *p, const struct step *s, struct burst *b)
{
	uint64_t used, id;

	client_status(p, s->process);
	used = testfs_number(p->rig->output, "member");
	id = (s->random & 12) && used >= 1 && used <= MEMBERS ? used : 1 + s->len % MEMBERS;
	if (id == 1) { /* Difference D5. */
		turns_close_mount(p, MEMBER_MOUNT, false);
		make_durable(p, MEMBER_MOUNT);
		testfs_sleep_ms(RELEASE_MS);
	}
	burst_play(p, b);
	if (*p->finding)
		return;
	p->fault.kind = (enum setting)s->flags;
	p->fault.daemon = MEMBER_MOUNT + (int)id - 1;
	p->fault.random = s->random;
	play_note(p, "  -- %s member %d%s; %c uses member %d\n",
		  plan_setting_names[__builtin_ctz(p->fault.kind)], (int)id,
		  s->random & 1 ? " during the next call" : "", 'A' + s->process, (int)used);
	if (s->random & 1)
		p->during_call = strike;
	else
		strike(p);
}

static void outage(struct play *p)
{
	turns_close_mount(p, MEMBER_MOUNT, false);
	if (*p->finding)
		return;
	testfs_sleep_ms(RELEASE_MS); /* read-ahead goes on after its call */
	play_note(p, "  -- all members pause for longer than timeout=\n");
	for (int n = MEMBER_MOUNT; n < TIER_SERVER; n++)
		kill(p->rig->pid[n], SIGSTOP);
	testfs_sleep_ms(OUTAGE_MS);
	for (int n = MEMBER_MOUNT; n < TIER_SERVER; n++)
		kill(p->rig->pid[n], SIGCONT);
	for (int n = MEMBER_MOUNT; n < TIER_SERVER; n++)
		rig_await_member(p->rig, n);
}

/* A mount sleeps beyond its session limit with all that it has open.  Nobody takes any of it. */
static void absence(struct play *p, const struct step *s, struct burst *b)
{
	const bool is_member =
		s->process == MEMBER_MOUNT || (!b && s->random % 3 == 0) || hides_workers(p);
	const int mount = is_member ? MEMBER_MOUNT : s->process, other = (mount + 1) % MOUNTS;
	const pid_t pid = server_of(p, mount);
	char session[128] = "";

	if (*p->finding)
		return;
	if (!is_member)
		rig_text(p->rig, "session", session);
	testfs_sleep_ms(s->random & 4 ? SAVE_MS : 0);
	make_durable(p, mount); /* the other mount changes the top directory */
	/* Another mount's read-ahead would take the lock for mappings. */
	rig_await_requests(p->rig);
	burst_play(p, b);
	play_note(p, "  -- %c is absent\n", is_member ? 'M' : 'A' + mount);
	signal_server(pid, SIGSTOP);
	testfs_sleep_ms(ABSENCE_MS);
	play_call(p, &(struct step){A_WRITE_FILE, other, .flags = O_CREAT | O_TRUNC,
				    .path = "/state", .len = s->len, .random = s->random});
	admin(p, MEMBER_MOUNT + 1, "client", "list", NULL);
	if (*session && strstr(p->rig->output, session))
		play_fail(p, "the session of a paused client is not suspended");
	kill(pid, SIGCONT);
	(is_member ? rig_await_member : rig_await_client)(p->rig, mount);
	/* The others find its new files only once it has returned. */
	play_call(p, &(struct step){A_READ_FILE, mount, .path = "/state"});
}

static void lock_byte(struct play *p, int process, int action, int64_t off)
{
	turns_call(p,
		   (struct step){C_OPEN, process, SPARE_SLOT, O_RDWR | O_CREAT, .path = "/lock"});
	turns_call(p, (struct step){C_FSYNC, process, .slot = SPARE_SLOT});
	turns_call(p, (struct step){action, process, SPARE_SLOT,
				    action == C_FLOCK ? LOCK_EX : F_WRLCK, .off = off, .len = 1});
}

/* The lock of an evicted client passes to another, and the former holder keeps trying changes. */
static void evict(struct play *p, const struct step *s)
{
	static const int changes[] = {A_WRITE_FILE, A_WRITE_FILE, C_TRUNCATE, C_UNLINK, C_RENAME};
	int client = s->process, heir = client + 1, lock = s->random & 1 ? C_FLOCK : A_POSIX_LOCK;
	struct step save = {A_WRITE_FILE, client, .flags = O_CREAT | O_TRUNC, .path = "/state",
			    .len = s->len};
	struct rnd r = rnd_of(s->random);
	char session[128];

	ballast_remove(p, client);
	lock_byte(p, client, lock, 0);
	play_call(p, &save);
	turns_commit_mount(p, client);
	make_durable(p, client);
	client_status(p, client);
	if (*p->finding)
		return;
	rig_text(p->rig, "session", session);
	play_note(p, "  -- evict %c; ext4 does not get its further changes\n", 'A' + client);
	admin(p, MEMBER_MOUNT, "client", "evict", session);
	play_oracle(p, &(struct step){C_CLOSE, client, .slot = SPARE_SLOT});
	lock_byte(p, heir, lock, 0);
	for (int n = 0; n < 4; n++) {
		struct step change = save;

		testfs_sleep_ms((uint32_t)rnd_below(&r, 300));
		change.action = changes[rnd_below(&r, sizeof changes / sizeof *changes)];
		change.process = client + MOUNTS * (int)rnd_below(&r, 2);
		change.flags = change.action == A_WRITE_FILE ? (n % 2 ? O_APPEND : O_TRUNC) : 0;
		change.target = change.action == C_RENAME ? "/moved" : NULL;
		change.random = rnd_next(&r);
		if (!play_mount(p, &change).err)
			play_fail(p, "a mount changes a file after its lock has passed to another");
		play_call(p, &(struct step){A_READ_FILE, heir, .path = save.path});
		save.process = heir;
		save.random = rnd_next(&r);
		play_call(p, &save);
	}
	turns_close_mount(p, client, true);
	turns_call(p, (struct step){C_CLOSE, heir, .slot = SPARE_SLOT});
	testfs_sleep_ms(RELEASE_MS);
	turns_compare_tree(p, heir);
}

static void kill_and_mount(struct play *p, int client, struct burst *b)
{
	if (*p->finding)
		return;
	play_note(p, "  -- kill %c and mount it again\n", 'A' + client);
	rig_end_daemon(p->rig, client, SIGKILL);
	if (b)
		burst_close(p, b);
	else
		play_mount(p, &(struct step){C_CLOSE, client, .slot = SPARE_SLOT});
	turns_close_mount(p, client, true);
	rig_start_daemon(p->rig, client);
	enter_mount(p, client);
}

/* A client dies while it replaces a file.  What it had committed stays, and nothing else (P2). */
static void crash(struct play *p, const struct step *s)
{
	int client = s->process;

	ballast_remove(p, client);
	play_call(p, &(struct step){A_WRITE_FILE, client, .flags = O_CREAT, .path = "/state",
				    .len = 5000, .random = s->random});
	turns_commit_mount(p, client);
	make_durable(p, client);
	play_note(p, "  -- ext4 does not get the next two calls\n");
	if (play_mount(p, &(struct step){C_OPEN, client, SPARE_SLOT, O_WRONLY | O_TRUNC,
					 .path = "/state"})
		    .err ||
	    play_mount(p, &(struct step){C_WRITE, client, SPARE_SLOT, .len = s->len}).err)
		play_fail(p, "cannot replace a file");
	if (s->random & 1) {
		play_note(p, "  -- wait for a save\n");
		testfs_sleep_ms(SAVE_MS);
	}
	kill_and_mount(p, client, NULL);
	play_call(p, &(struct step){A_READ_FILE, client, .path = "/state"});
	turns_compare_tree(p, client);
}

static void crash_after_burst(struct play *p, int client, struct burst *b)
{
	turns_commit_mount(p, client);
	make_durable(p, client);
	burst_play(p, b);
	kill_and_mount(p, client, b);
	burst_after_crash(p, b, client + 1);
	turns_compare_tree(p, client);
}

static void kill_worker(struct play *p, int client, struct burst *b)
{
	pid_t worker;

	turns_commit_volatile(p, client);
	worker = server_of(p, client);
	burst_play(p, b);
	if (*p->finding)
		return;
	play_note(p, "  -- kill the worker of %c\n", 'A' + client);
	signal_server(worker, SIGKILL);
	while (!kill(worker, 0))
		testfs_sleep_ms(1);
	p->worker_killed = true;
	burst_after_worker(p, b);
}

static void restart_worker(struct play *p, int client, struct burst *b)
{
	burst_play(p, b);
	play_note(p, "  -- restart the worker of %c\n", 'A' + client);
	p->restarter = fork();
	if (p->restarter < 0)
		err(2, "cannot fork");
	if (p->restarter)
		return;
	if (!rig_admin(p->rig, client, "restart", NULL, NULL))
		errx(1, "%s", p->rig->output);
	_exit(0);
}

/*
 * A client gets a new worker: on request at any time, or after a kill that can lose nothing.  The
 * calls of all mounts go on meanwhile.
 */
static void replace_worker(struct play *p, const struct step *s, struct burst *b)
{
	if ((s->random & 1) || hides_workers(p))
		restart_worker(p, s->process, b);
	else
		kill_worker(p, s->process, b);
}

/* b: the burst that is played just before it strikes, or NULL. */
static void fault(struct play *p, const struct step *s, struct burst *b)
{
	if (s->flags == SET_OUTAGE)
		outage(p);
	else if (s->flags == SET_ABSENCE)
		absence(p, s, b);
	else if (s->flags == SET_EVICT)
		evict(p, s);
	else if (s->flags == SET_CRASH && b)
		crash_after_burst(p, s->process, b);
	else if (s->flags == SET_CRASH)
		crash(p, s);
	else if (s->flags == SET_SUPERVISE)
		replace_worker(p, s, b);
	else
		fail_member(p, s, b);
}

static void resume_holder(struct play *p)
{
	testfs_sleep_ms(HOLDER_PAUSE_MS);
	kill(p->paused, SIGCONT);
}

static void pause_holder(struct play *p, int mount, struct burst *b)
{
	p->paused = server_of(p, mount);
	burst_play(p, b);
	if (*p->finding)
		return;
	play_note(p, "  -- %c pauses during the next call\n", "ABM"[mount]);
	signal_server(p->paused, SIGSTOP);
	p->during_call = resume_holder;
}

/* Two processes of one mount wait for each other's byte. */
static void deadlock(struct play *p, int mount)
{
	struct step steps[2];

	for (int n = 0; n < 2; n++) {
		steps[n] = (struct step){A_LOCK_AND_RELEASE, mount + n * MOUNTS, SPARE_SLOT,
					 .off = 1 - n, .len = 1};
		lock_byte(p, steps[n].process, A_POSIX_LOCK, n);
	}
	play_together(p, steps, 2);
	for (int n = 0; n < 2; n++)
		turns_call(p, (struct step){C_CLOSE, steps[n].process, .slot = SPARE_SLOT});
}

static void race(struct play *p, const struct step *s)
{
	struct step steps[MOUNTS];
	int count = usable(p, MEMBER_MOUNT) ? MOUNTS : CLIENTS;

	for (int n = 0; n < count; n++) {
		steps[n] = *s;
		steps[n].process = n;
	}
	play_together(p, steps, count);
}

static bool being_replaced(const struct play *p, ino_t file)
{
	for (int n = 0; n < PROCESSES; n++)
		for (int slot = 0; slot < SLOTS; slot++)
			if (p->handle[n][slot].file == file && p->handle[n][slot].replacing)
				return true;
	return false;
}

static bool may_have_draft(const struct play *p, ino_t file)
{
	for (int n = 0; n < PROCESSES; n++)
		for (const struct handle *h = p->handle[n]; h < p->handle[n] + SLOTS; h++)
			if (h->file == file && (h->changed || h->stored))
				return true;
	return false;
}

/* Whether the first len bytes of the file have no block of zeros, which might be a hole. */
static bool has_data(const char *path, size_t len)
{
	FILE *f = fopen(path, "re");
	size_t n = 0, zeros = 0;

	if (!f)
		err(2, "%s", path);
	for (int c; n < len && zeros < 4 && (c = getc(f)) != EOF; n++)
		zeros = c ? 0 : zeros + 1;
	fclose(f);
	return n == len && !zeros;
}

/* The model: GET reads the file, DELETE unlinks it, and PUT renames a new one over it. */
static void s3(struct play *p, const struct step *s)
{
	const char *method = s->action == E_S3_GET   ? "GET"
			     : s->action == E_S3_PUT ? "PUT"
						     : "DELETE";
	char key[PATH_CAP], file[2 * PATH_CAP], body[PATH_CAP];
	struct stat st = {.st_mode = 0644};
	int got, want = 204;
	bool exists;

	snprintf(key, sizeof key, "%s%s%s", p->rig->settings & SET_VOLUME ? RIG_VOLUME "/" : "",
		 p->name, s->path);
	snprintf(file, sizeof file, "%s%s", p->oracle->root, s->path);
	snprintf(body, sizeof body, "%s/body", p->rig->top);
	exists = !stat(file, &st);
	if (s->action == E_S3_GET) {
		turns_commit_file(p, s->path);
		want = exists ? 200 : 404;
	} else if (s->action == E_S3_PUT) {
		play_oracle(p,
			    &(struct step){A_WRITE_FILE, .flags = O_CREAT | O_TRUNC,
					   .path = "/../body", .len = s->len, .random = s->random});
		want = exists && s->flags ? 412 : 200;
		if (!exists || st.st_nlink > 1 || !has_data(file, s->len))
			ballast_remove(p, MEMBER_MOUNT);
	} else if (exists && being_replaced(p, st.st_ino)) {
		turns_commit_file(p, s->path); /* D1: a new file is no object before that */
	}
	if (*p->finding)
		return;
	got = rig_s3(p->rig, method, key, body, s->flags);
	play_note(p, "  S3 %s %s%s = %d\n", method, s->path, s->flags ? " If-None-Match" : "", got);
	if (got == 409 && want == 412 && being_replaced(p, st.st_ino))
		return; /* S3's refusal of a condition during another write */
	if (got == 409 && want == 204 && exists && st.st_nlink == 1 && may_have_draft(p, st.st_ino))
		return; /* it would discard uncommitted writes */
	if (got != want)
		play_fail(p, "S3 %s: status %d instead of %d", method, got, want);
	else if (s->action == E_S3_GET && exists &&
		 !rig_command(p->rig, (const char *[]){"cmp", body, file, NULL}))
		play_fail(p, "S3 GET: wrong data");
	else if ((s->action == E_S3_PUT && got == 200 &&
		  (chmod(body, st.st_mode) || rename(body, file))) ||
		 (s->action == E_S3_DELETE && exists && unlink(file)))
		err(2, "%s", file);
	if (p->is_full) /* it has to know the new file */
		(void)ballast_is_in_way(p, s);
}

/* The S3 client comes first, to the file that was changed last, while that is still queued. */
static void burst_then_s3(struct play *p, struct step s, struct burst *b)
{
	const pid_t holder = server_of(p, s.process);
	char file[2 * PATH_CAP];
	struct stat st;
	pid_t resumer;

	burst_play(p, b);
	s.path = burst_last_file(b);
	if (*p->finding || !s.path)
		return;
	signal_server(holder, SIGSTOP);
	if ((resumer = fork()) < 0)
		err(2, "cannot fork");
	if (!resumer) {
		testfs_sleep_ms(S3_PAUSE_MS);
		_exit(kill(holder, SIGCONT) ? 1 : 0);
	}
	snprintf(file, sizeof file, "%s%s", p->oracle->root, s.path);
	s.action = s.random & 64 ? E_S3_GET : E_S3_DELETE;
	if (lstat(file, &st)) {
		s3(p, &s);
	} else if (S_ISREG(st.st_mode)) {
		s.action = s.random & 128 ? s.action : E_S3_PUT;
		s.flags = s.action == E_S3_PUT ? O_EXCL : 0;
		s3(p, &s);
	}
	waitpid(resumer, NULL, 0);
}

static void burst(struct play *p, struct step s)
{
	const bool pauses = s.flags == SET_PAUSE && (s.random & 16);
	struct burst b = {rnd_of(s.random), .is_apart = s.flags == SET_ABSENCE};
	int other;

	s.process %= MOUNTS;
	if ((pauses || s.flags == SET_ABSENCE) && hides_workers(p))
		s.process = MEMBER_MOUNT;
	b.process = s.process;
	if (pauses)
		pause_holder(p, s.process, &b);
	else if (s.flags)
		fault(p, &s, &b);
	else if ((p->rig->kinds & OPS_S3) && s.process != MEMBER_MOUNT && !hides_workers(p))
		burst_then_s3(p, s, &b);
	else
		burst_play(p, &b);
	other = (s.process + 1 + (s.random & 32 ? 1 : 0)) % MOUNTS;
	burst_finish(p, &b, usable(p, other) ? other : !s.process);
	heal(p);
}

static void change_snapshot(struct play *p, const char *verb)
{
	char name[64];

	snprintf(name, sizeof name, "%s%s", p->rig->settings & SET_VOLUME ? RIG_VOLUME "@" : "",
		 p->name);
	admin(p, MEMBER_MOUNT, "snapshot", verb, name);
}

static void check_and_delete_snapshot(struct play *p, int process)
{
	if (!p->has_snapshot)
		return;
	for (int n = 0; n < FILE_NAMES; n++)
		play_call(p, &(struct step){A_READ_FILE, process, .path = plan_file_names[n],
					    .base = IN_SNAPSHOT});
	change_snapshot(p, "delete");
	testfs_remove(p->oracle->snapshot);
}

static void snapshot(struct play *p, const struct step *s)
{
	check_and_delete_snapshot(p, s->process);
	for (int n = 0; n < MOUNTS; n++)
		turns_commit_mount(p, n);
	play_note(p, "  -- snapshot\n");
	change_snapshot(p, "create");
	if (!rig_command(p->rig,
			 (const char *[]){"cp", "-a", p->oracle->root, p->oracle->snapshot, NULL}))
		errx(2, "%s", p->rig->output);
	p->has_snapshot = true;
}

static void resume_tier(struct play *p)
{
	testfs_sleep_ms(TIER_OUTAGE_MS);
	kill(p->rig->pid[TIER_SERVER], SIGCONT);
}

static void evict_to_tier(struct play *p, bool with_outage)
{
	play_note(p, "  -- evict all data to the tier%s\n",
		  with_outage ? ", which then pauses" : "");
	for (int n = MEMBER_MOUNT; n < TIER_SERVER; n++)
		admin(p, n, "tier", "evict", "/");
	if (with_outage && !*p->finding) {
		kill(p->rig->pid[TIER_SERVER], SIGSTOP);
		p->during_call = resume_tier;
	}
}

/* What a mount has only accepted could lose its room to the ballast. */
static void fill(struct play *p, int mount)
{
	for (int n = 0; n < MOUNTS; n++) {
		turns_commit_mount(p, n);
		make_durable(p, n);
	}
	ballast_add(p, mount);
}

static void play_step(struct play *p, const struct step *s)
{
	if (s->action == E_FILL && (p->fault.kind || p->during_call))
		return;
	if (s->action > E_DEADLOCK)
		heal(p);
	if (!usable(p, s->process % MOUNTS))
		return;
	if (s->race)
		race(p, s);
	else if (s->action < E_DEADLOCK)
		turns_call(p, *s);
	else if (s->action == E_DEADLOCK)
		deadlock(p, s->process % MOUNTS);
	else if (s->action <= E_S3_DELETE)
		s3(p, s);
	else if (s->action == E_SNAPSHOT)
		snapshot(p, s);
	else if (s->action == E_TIER)
		evict_to_tier(p, s->flags);
	else if (s->action == E_FAULT)
		fault(p, s, NULL);
	else if (s->action == E_BURST)
		burst(p, *s);
	else if (s->action == E_FILL)
		fill(p, s->process % MOUNTS);
}

uint32_t events_play(struct play *p, const struct plan *plan)
{
	uint32_t played = 0;

	while (played < plan->count && !*p->finding)
		play_step(p, &plan->step[played++]);
	heal(p);
	for (int n = 0; n < MOUNTS; n++)
		turns_close_mount(p, n, false);
	for (int n = 0; n < MOUNTS; n++)
		turns_compare_tree(p, n);
	check_and_delete_snapshot(p, 0);
	if (p->rig->settings & SET_FULL)
		fill(p, 0);
	ballast_remove(p, 0);
	/* The others would hide a member that has not rejoined. */
	for (int n = MEMBER_MOUNT; n < TIER_SERVER && !p->hung; n++)
		rig_await_member(p->rig, n);
	return played;
}
