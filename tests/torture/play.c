#include "tests/torture/play.h"

#include "tests/torture/ballast.h"

#include <err.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/file.h>
#include <unistd.h>

enum {
	HANG_MS = 60000, /* twice timeout= */
	SLOW_MS = 500,   /* a longer call has its time in the trace */
	GETCWD_MS = 5000,
};

void play_note(struct play *p, const char *format, ...)
{
	va_list args;

	if (*p->finding)
		return;
	va_start(args, format);
	vfprintf(p->trace, format, args);
	va_end(args);
}

void play_fail(struct play *p, const char *format, ...)
{
	va_list args;

	if (*p->finding)
		return;
	va_start(args, format);
	vsnprintf(p->finding, sizeof p->finding, format, args);
	va_end(args);
}

static const char *name_of(int action)
{
	static const char *const names[] = {"F_SETLK",    "F_SETLKW and unlock",
					    "fadvise",    "reopen and read",
					    "mmap",       "load",
					    "store",      "msync",
					    "munmap",     "read file",
					    "write file", "increment",
					    "mtime",      "chdir",
					    "getcwd",     "fsync directory",
					    "read tree",  "remove tree"};

	return action < CALLS ? syscalls_name((enum call)action) : names[action - CALLS];
}

static void note_open_flags(struct play *p, int flags)
{
	static const struct {
		int bits;
		const char *name;
	} names[] = {{O_WRONLY, "WRONLY"},   {O_RDWR, "RDWR"},         {O_CREAT, "CREAT"},
		     {O_EXCL, "EXCL"},       {O_TRUNC, "TRUNC"},       {O_APPEND, "APPEND"},
		     {O_SYNC, "SYNC"},       {O_DSYNC, "DSYNC"},       {O_DIRECT, "DIRECT"},
		     {O_NOATIME, "NOATIME"}, {O_NOFOLLOW, "NOFOLLOW"}, {O_NONBLOCK, "NONBLOCK"},
		     {O_PATH, "PATH"},       {O_TMPFILE, "TMPFILE"}};

	for (size_t n = 0; n < sizeof names / sizeof *names; n++)
		if ((flags & names[n].bits) == names[n].bits)
			play_note(p, " O_%s", names[n].name);
}

static void note_call(struct play *p, const struct step *s)
{
	static const char *const bases[] = {"", ".", "SNAPSHOT"};
	int a = s->action;
	bool range_lock = a == C_OFD_LOCK || a == A_POSIX_LOCK;
	bool range = range_lock || a == C_PREAD || a == C_PWRITE || a == C_FALLOCATE ||
		     a == A_LOAD || a == A_STORE || a == A_LOCK_AND_RELEASE;

	play_note(p, "  %c%d %s", "ABM"[s->process % MOUNTS], s -> process / MOUNTS, name_of(a));
	if (step_on_slot(s) || a == C_OPEN)
		play_note(p, " fd%d", s->slot);
	if (!step_on_slot(s) && a != A_GETCWD)
		play_note(p, " %s%s", bases[s->base], s->path);
	if (s->target)
		play_note(p, " %s", s->target);
	if (a == C_OPEN || a == A_WRITE_FILE)
		note_open_flags(p, s->flags);
	else if (a == C_FLOCK)
		play_note(p, s->flags & LOCK_UN   ? " unlock"
			     : s->flags & LOCK_SH ? " shared"
						  : " exclusive");
	else if (range_lock)
		play_note(p, s->flags == F_UNLCK   ? " unlock"
			     : s->flags == F_RDLCK ? " shared"
						   : " exclusive");
	else if (a == A_INCREMENT)
		play_note(p, " under %s", name_of(s->flags));
	else if (s->flags)
		play_note(p, " flags %d", s->flags);
	if (range || a == C_FTRUNCATE || a == C_TRUNCATE)
		play_note(p, " at %lld", (long long)s->off);
	if (range || a == C_READ || a == C_WRITE || a == A_WRITE_FILE)
		play_note(p, " len %zu", s->len);
}

static const char *outcome(const struct reply *r)
{
	return r->result.err ? strerrorname_np(r->result.err) : "success";
}

static bool replies_with_text(const struct step *s)
{
	return s->action == C_STAT || s->action == C_FSTAT || s->action == A_GETCWD ||
	       s->action == A_READ_TREE;
}

static void note_reply(struct play *p, const struct step *s, const struct reply *r)
{
	if (r->result.err)
		play_note(p, " = %s", outcome(r));
	else if (replies_with_text(s))
		play_note(p, " = %.*s", (int)r->len, (const char *)r->data);
	else
		play_note(p, " = %lld", (long long)r->result.ret);
}

static void await(struct play *p, const struct worker *w, const struct step *s)
{
	void (*during_call)(struct play *) = p->during_call;

	if (during_call && !w->oracle) {
		p->during_call = NULL;
		during_call(p);
	}
	if (worker_wait(w, HANG_MS))
		return;
	note_call(p, s);
	play_note(p, " does not return\n");
	play_fail(p, "%s hangs", name_of(s->action));
	p->hung = true;
	rig_stop(p->rig);
}

static struct result call(struct play *p, const struct worker *w, const struct step *s)
{
	if (!*p->finding) {
		worker_send(w, s);
		await(p, w, s);
	}
	return w->reply->result;
}

struct result play_oracle(struct play *p, const struct step *s)
{
	return call(p, &p->oracle[s->process], s);
}

struct result play_mount(struct play *p, const struct step *s)
{
	uint64_t begin = testfs_now_ms();
	struct result result = call(p, &p->mount[s->process], s);
	uint32_t ms = (uint32_t)(testfs_now_ms() - begin);

	p->calls += !*p->finding;
	note_call(p, s);
	note_reply(p, s, p->mount[s->process].reply);
	if (ms > SLOW_MS)
		play_note(p, " (%u ms)", ms);
	play_note(p, "\n");
	return result;
}

static bool equal(const struct reply *a, const struct reply *b)
{
	return a->result.ret == b->result.ret && a->result.err == b->result.err &&
	       a->result.hash == b->result.hash && a->len == b->len &&
	       !memcmp(a->data, b->data, a->len);
}

bool play_agrees(const struct play *p, int process)
{
	return equal(p->mount[process].reply, p->oracle[process].reply);
}

static void note_bytes(struct play *p, const struct reply *got, const struct reply *want)
{
	size_t first = 0, end = 0;
	bool zeros = true;

	for (size_t n = 0; n < got->len && n < want->len; n++) {
		if (got->data[n] == want->data[n])
			continue;
		first = end ? first : n;
		end = n + 1;
		zeros &= !got->data[n];
	}
	if (end)
		play_note(p, "; bytes %zu to %zu %s", first, end - 1,
			  zeros ? "are zero on the mount" : "differ");
}

bool play_call(struct play *p, const struct step *s)
{
	const struct reply *got = p->mount[s->process].reply, *want = p->oracle[s->process].reply;

	play_oracle(p, s);
	if (p->is_full && ballast_is_in_way(p, s))
		ballast_remove(p, s->process);
	play_mount(p, s);
	/* Difference D4. */
	for (int ms = 0;
	     s->action == A_GETCWD && ms < GETCWD_MS && !*p->finding && !equal(got, want);
	     ms += 10) {
		testfs_sleep_ms(10);
		call(p, &p->mount[s->process], s);
	}
	if (equal(got, want))
		return !*p->finding && !got->result.err;
	play_note(p, "     but ext4");
	note_reply(p, s, want);
	if (!replies_with_text(s))
		note_bytes(p, got, want);
	play_note(p, "\n");
	if (got->result.err == want->result.err)
		play_fail(p, "wrong data");
	else
		play_fail(p, "%s: %s instead of %s", name_of(s->action), outcome(got),
			  outcome(want));
	return false;
}

void play_together(struct play *p, const struct step *steps, int count)
{
	bool same = true;

	ballast_remove(p, steps->process);
	for (int side = 0; side < 2 && !*p->finding; side++) {
		const struct worker *workers = side ? p->mount : p->oracle;

		for (int n = 0; n < count; n++)
			worker_send(&workers[steps[n].process], &steps[n]);
		for (int n = 0; n < count; n++)
			await(p, &workers[steps[n].process], &steps[n]);
	}
	for (int n = 0; n < count && !*p->finding; n++) {
		const struct reply *got = p->mount[steps[n].process].reply;
		int surplus = 0;

		for (int k = 0; k < count; k++)
			surplus += equal(got, p->mount[steps[k].process].reply) -
				   equal(got, p->oracle[steps[k].process].reply);
		same &= !surplus;
		p->calls++;
		note_call(p, &steps[n]);
		note_reply(p, &steps[n], got);
		play_note(p, " (in a race; ext4: %s)\n",
			  outcome(p->oracle[steps[n].process].reply));
	}
	if (!same)
		play_fail(p, "%s: wrong results of a race", name_of(steps->action));
}

void play_start(struct play *p, struct rig *rig, uint32_t number, FILE *trace)
{
	*p = (struct play){.rig = rig, .trace = trace};
	snprintf(p->name, sizeof p->name, "play%u", number);
	for (int n = 0; n < PROCESSES; n++) {
		struct worker *m = &p->mount[n], *o = &p->oracle[n];
		char top[PATH_CAP];

		rig_top_of(rig, n % MOUNTS, top);
		snprintf(m->root, sizeof m->root, "%.900s/play%u", top, number);
		snprintf(m->snapshot, sizeof m->snapshot, "%.900s/.snapshots/play%u/play%u", top,
			 number, number);
		snprintf(o->root, sizeof o->root, "%s/play%u", rig->top, number);
		snprintf(o->snapshot, sizeof o->snapshot, "%s/snapshot%u", rig->top, number);
		m->signals = rig->settings & SET_SIGNALS;
		o->oracle = true;
		worker_start(m);
		worker_start(o);
	}
	play_call(p, &(struct step){C_MKDIR, MEMBER_MOUNT, .path = "/"});
	play_call(p, &(struct step){C_MKDIR, MEMBER_MOUNT, .path = "/d"});
	for (int n = 0; n < FILE_NAMES - 1; n++)
		play_call(p, &(struct step){A_WRITE_FILE, MEMBER_MOUNT, .flags = O_CREAT,
					    .path = plan_file_names[n], .len = 200 << 3 * n,
					    .random = (uint64_t)n});
	for (int n = 0; n < PROCESSES; n++)
		play_enter(p, n);
}

void play_enter(struct play *p, int process)
{
	const struct step s = {A_CHDIR, process, .path = "/"};

	if (play_oracle(p, &s).err || call(p, &p->mount[process], &s).err)
		play_fail(p, "cannot enter the test directory");
}

void play_stop(struct play *p)
{
	for (int n = 0; n < PROCESSES; n++) {
		worker_stop(&p->mount[n]);
		worker_stop(&p->oracle[n]);
		for (int slot = 0; slot < SLOTS; slot++)
			if (p->handle[n][slot].file)
				close(p->handle[n][slot].probe);
	}
}
