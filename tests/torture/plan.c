#include "tests/torture/plan.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>

#define PICK(d, ...) \
	((const int[]){__VA_ARGS__}[below(d, sizeof((const int[]){__VA_ARGS__}) / sizeof(int))])

const char *const plan_setting_names[] = {"pidns",   "noptrace", "clocks",    "signals",   "tier",
					  "kill",    "restart",  "pause",     "partition", "outage",
					  "evict",   "crash",    "supervise", "pagecache", "jitter",
					  "absence", "relaxed",  "full",      "confined",  NULL};
const char *const plan_kind_names[] = {"create", "replace",  "append", "resize",   "lock",
				       "map",    "advise",   "name",   "opath",    "cwd",
				       "race",   "deadlock", "s3",     "snapshot", "extract",
				       "burst",  NULL};
const char *const plan_file_names[FILE_NAMES] = {"/a", "/b", "/c", "/d/a", "/e/a"};

struct draw {
	struct rnd rnd;
	struct plan *plan;
	uint32_t settings, kinds, count;
	int process, slot; /* whose turn it is */
	const char *path;
	struct slot {
		const char *path; /* NULL: closed */
		int mode;
	} open[PROCESSES][PLAN_SLOTS];
	struct step surplus; /* receives the steps beyond count */
};

static uint32_t subset(uint64_t seed, const char *const *names, uint32_t odds)
{
	struct rnd r = rnd_of(seed);
	uint32_t bits = 0;

	for (int n = 0; names[n]; n++)
		bits |= (uint32_t)rnd_chance(&r, 1, odds) << n;
	return bits;
}

uint32_t plan_settings(uint64_t seed)
{
	uint32_t bits = subset(~seed, plan_setting_names, 4);

	if (seed % 2) /* an absence takes as long as many seeds */
		bits &= ~(uint32_t)SET_ABSENCE;
	bits = (bits & ~(uint32_t)SET_RELAXED) | (seed / 3 % 2 ? SET_RELAXED : 0);
	/* A third of the seeds are full, in each pair of a mode and a kind of client. */
	if (seed % 3 == 0)
		bits = (bits & ~(uint32_t)SET_CONFINED) | SET_FULL |
		       (seed / 6 % 2 ? SET_CONFINED : 0);
	else
		bits &= ~(uint32_t)SET_FULL;
	if (bits & SET_CONFINED) /* its certificates have the real time and addresses */
		bits &= ~(uint32_t)(SET_CLOCKS | SET_PARTITION);
	/* An outage comes with a short timeout=, which another fault could exceed. */
	return bits & SET_FAULTS & ~SET_OUTAGE ? bits & ~SET_OUTAGE : bits;
}

/* Leaving kinds out keeps a frequent fault from hiding the rare ones. */
uint32_t plan_kinds(uint64_t seed)
{
	return subset(seed << 32, plan_kind_names, 2);
}

static int below(struct draw *d, size_t n)
{
	return (int)rnd_below(&d->rnd, n);
}

static bool one_in(struct draw *d, size_t n)
{
	return !below(d, n);
}

static bool sometimes(struct draw *d, enum kind kind, size_t odds)
{
	return (d->kinds & kind) && one_in(d, odds);
}

static const char *any_file(struct draw *d)
{
	int count = d->kinds & OPS_CWD ? FILE_NAMES : FILE_NAMES - 1; /* /e is a renamed /d */

	return plan_file_names[below(d, one_in(d, 2) ? 2 : count)];
}

static struct step *add(struct draw *d, int action, int flags)
{
	struct step *s = d->plan->count < d->count ? &d->plan->step[d->plan->count++] : &d->surplus;

	*s = (struct step){.action = action,
			   .process = d->process,
			   .slot = d->slot,
			   .flags = flags,
			   .path = d->path};
	s->off = below(d, PICK(d, 1, 100, 9000, 9000, OFF_MAX));
	s->len = 1 + below(d, PICK(d, 20, 300, 9000, DATA_MAX));
	if (one_in(d, 6)) {
		s->off -= s->off % 4096;
		s->len = 4096;
	}
	s->random = rnd_next(&d->rnd);
	return s;
}

static void draw_open(struct draw *d)
{
	int flags = PICK(d, O_RDWR, O_RDWR, O_RDWR, O_WRONLY, O_RDONLY);
	struct step *s;

	if (flags != O_RDONLY) {
		flags |= sometimes(d, OPS_REPLACE, 3) ? O_TRUNC : 0;
		flags |= sometimes(d, OPS_APPEND, 3) ? O_APPEND : 0;
	}
	if (sometimes(d, OPS_CREATE, 2)) {
		if (one_in(d, 3))
			add(d, C_UNLINK, 0);
		flags |= PICK(d, O_CREAT, O_CREAT, O_CREAT | O_EXCL);
	}
	if (one_in(d, 4))
		flags |= PICK(d, O_SYNC, O_DSYNC, O_NOATIME, O_NOFOLLOW, O_NONBLOCK, O_DIRECT);
	s = add(d, C_OPEN, sometimes(d, OPS_OPATH, 6) ? O_PATH : flags);
	if (sometimes(d, OPS_CWD, 5)) {
		s->base = IN_CWD;
		s->path = plan_file_names[0];
	} else if (sometimes(d, OPS_CREATE, 15)) {
		s->flags = O_TMPFILE | O_RDWR;
		s->path = "/";
	}
	d->open[d->process][d->slot] = (struct slot){d->path, s->flags & O_ACCMODE};
}

static void draw_close(struct draw *d)
{
	add(d, C_CLOSE, 0);
	d->open[d->process][d->slot].path = NULL;
}

static void draw_mapping(struct draw *d)
{
	add(d, A_MMAP, 0);
	if (one_in(d, 4))
		draw_close(d);
	for (int n = below(d, 3); n >= 0; n--)
		add(d, PICK(d, A_LOAD, A_STORE), 0);
	if (one_in(d, 2))
		add(d, PICK(d, A_MSYNC, A_MUNMAP), 0);
}

static void draw_access(struct draw *d)
{
	int mode = d->open[d->process][d->slot].mode;
	bool writes = mode == O_RDWR || one_in(d, 10) ? one_in(d, 2) : mode == O_WRONLY;

	if (mode != O_WRONLY && sometimes(d, OPS_MAP, 4)) {
		draw_mapping(d);
	} else if (writes && sometimes(d, OPS_RESIZE, 5)) {
		add(d, C_FTRUNCATE, 0);
	} else if (writes && sometimes(d, OPS_RESIZE, 7)) {
		add(d, C_FALLOCATE,
		    PICK(d, 0, FALLOC_FL_ZERO_RANGE, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE));
	} else if (sometimes(d, OPS_ADVISE, 8)) {
		add(d, A_READAHEAD, 0);
	} else if (sometimes(d, OPS_OPATH, 6)) {
		add(d, A_READ_AGAIN, 0);
	} else if (one_in(d, 5)) {
		add(d, C_LSEEK, PICK(d, SEEK_END, SEEK_END, SEEK_SET))->off = 0;
		add(d, writes ? C_WRITE : C_READ, 0);
	} else {
		add(d,
		    writes ? PICK(d, C_PWRITE, C_PWRITE, C_WRITE)
			   : PICK(d, C_PREAD, C_PREAD, C_READ, C_FSTAT),
		    0);
	}
}

static void draw_lock(struct draw *d, int action, int type)
{
	int operation = type == F_UNLCK ? LOCK_UN : type == F_RDLCK ? LOCK_SH : LOCK_EX;
	struct step *s = add(d, action, action == C_FLOCK ? operation | LOCK_NB : type);

	if (type == F_UNLCK || !one_in(d, 3)) {
		s->off = 0;
		s->len = 0;
	}
}

static void draw_turn(struct draw *d)
{
	int lock = sometimes(d, OPS_LOCK, 2) ? PICK(d, C_FLOCK, C_OFD_LOCK, A_POSIX_LOCK) : 0;

	if (!d->open[d->process][d->slot].path || one_in(d, 4)) {
		draw_open(d);
		if (one_in(d, 3))
			return;
	}
	d->path = d->open[d->process][d->slot].path;
	if (lock)
		draw_lock(d, lock, PICK(d, F_WRLCK, F_WRLCK, F_RDLCK));
	for (int n = below(d, 3); n >= 0; n--)
		draw_access(d);
	if (one_in(d, 4))
		draw_close(d);
	else if (lock && !one_in(d, 5))
		draw_lock(d, lock, F_UNLCK);
	else if (one_in(d, 2))
		add(d, C_FSYNC, 0);
	if (one_in(d, 4)) {
		d->process = below(d, PROCESSES);
		add(d, A_READ_FILE, 0);
	}
}

static void draw_name(struct draw *d)
{
	int action = PICK(d, C_RENAME, C_RENAME, C_LINK, C_FLINK, C_UNLINK, C_READDIR, C_CHMOD);
	struct step *s =
		add(d, action,
		    action == C_RENAME ? PICK(d, 0, 0, RENAME_NOREPLACE, RENAME_EXCHANGE) : 0);

	if (action == C_READDIR)
		s->path = "/";
	else if (action != C_UNLINK && action != C_CHMOD)
		s->target = any_file(d);
	if (one_in(d, 2))
		add(d, A_WRITE_FILE, O_CREAT | O_EXCL);
}

static void draw_directory(struct draw *d)
{
	bool first = one_in(d, 2);
	struct step *s = add(d, PICK(d, A_CHDIR, A_CHDIR, A_GETCWD, C_RENAME), 0);

	s->path = first ? "/d" : "/e";
	if (s->action != C_RENAME)
		return;
	s->target = first ? "/e" : "/d";
	for (d->process = 0; d->process < PROCESSES; d->process++)
		add(d, A_GETCWD, 0);
}

static void draw_race(struct draw *d)
{
	struct step *s;

	if (one_in(d, 3)) {
		d->path = "/counter";
		add(d, A_INCREMENT, PICK(d, C_FLOCK, C_OFD_LOCK, A_POSIX_LOCK))->race = true;
		return;
	}
	d->path = "/job";
	add(d, A_WRITE_FILE, O_CREAT | PICK(d, O_EXCL, O_APPEND))->race = true;
	s = add(d, C_RENAME, 0);
	s->race = true;
	s->target = d->path = "/claimed";
	add(d, A_READ_FILE, 0);
	add(d, C_UNLINK, 0)->race = true;
}

/* New files with their modes, as tar makes them, while another process may interfere. */
static void draw_extraction(struct draw *d)
{
	const int process = d->process;

	for (int n = 1 + below(d, 3); n >= 0; n--) {
		d->path = any_file(d);
		add(d, C_UNLINK, 0);
		add(d, C_OPEN, O_WRONLY | O_CREAT | O_EXCL);
		add(d, C_WRITE, 0);
		add(d, C_FCHMOD, 0);
		d->process = below(d, PROCESSES);
		if (one_in(d, 2))
			add(d, PICK(d, C_CHMOD, C_STAT, C_UNLINK, A_READ_FILE), 0);
		d->process = process;
		if (one_in(d, 3))
			add(d, C_FCHMOD, 0);
		draw_close(d);
		d->process = below(d, PROCESSES);
		add(d, C_STAT, 0);
		d->process = process;
	}
}

static int any_fault(struct draw *d, uint32_t faults)
{
	uint32_t fault = 0;

	while (!fault)
		fault = faults & 1u << below(d, 32);
	if (fault == SET_OUTAGE || fault == SET_ABSENCE) /* it takes long */
		d->settings &= ~fault;
	return (int)fault;
}

static void draw_burst(struct draw *d)
{
	const uint32_t faults = d->settings & SET_BURST_FAULTS;
	const int fault = faults && !one_in(d, 3) ? any_fault(d, faults) : 0;

	/* Difference D5. */
	if (fault && fault != SET_ABSENCE && d->process % MOUNTS == MEMBER_MOUNT)
		d->process = below(d, CLIENTS);
	add(d, E_BURST, fault);
}

static void draw_work(struct draw *d)
{
	if (sometimes(d, OPS_BURST, 12)) {
		draw_burst(d);
	} else if (sometimes(d, OPS_EXTRACT, 6)) {
		draw_extraction(d);
	} else if (sometimes(d, OPS_NAME, 8)) {
		draw_name(d);
	} else if (sometimes(d, OPS_CWD, 8)) {
		draw_directory(d);
	} else if (sometimes(d, OPS_RACE, 8)) {
		draw_race(d);
	} else if (sometimes(d, OPS_DEADLOCK, 100)) {
		add(d, E_DEADLOCK, 0);
	} else if (sometimes(d, OPS_S3, 12)) {
		int action = PICK(d, E_S3_GET, E_S3_GET, E_S3_PUT, E_S3_PUT, E_S3_DELETE);

		d->path = plan_file_names[below(d, ROOT_FILE_NAMES)];
		add(d, action, action == E_S3_PUT ? PICK(d, 0, O_EXCL) : 0);
	} else if (sometimes(d, OPS_SNAPSHOT, 50)) {
		add(d, E_SNAPSHOT, 0);
	} else if ((d->settings & SET_TIER) && one_in(d, 40)) {
		add(d, E_TIER, below(d, 2));
		add(d, A_READ_FILE, 0);
	} else if (sometimes(d, OPS_REPLACE, 15)) {
		add(d, A_WRITE_FILE, O_CREAT | O_TRUNC);
	} else if (sometimes(d, OPS_RESIZE, 20)) {
		add(d, C_TRUNCATE, 0);
	} else if (one_in(d, 6)) {
		add(d, PICK(d, A_READ_FILE, C_STAT), 0);
	} else {
		draw_turn(d);
	}
}

static void draw_fault(struct draw *d)
{
	struct step *step = d->plan->step, moved;
	uint32_t at;

	add(d, E_FAULT, any_fault(d, d->settings & SET_FAULTS));
	/* Move it into the last turn, and aim at that turn's client. */
	at = d->plan->count - 1 - (uint32_t)below(d, d->plan->count < 4 ? 1 : 4);
	moved = step[d->plan->count - 1];
	memmove(&step[at + 1], &step[at], (d->plan->count - 1 - at) * sizeof *step);
	moved.process = step[at].process % MOUNTS % CLIENTS;
	step[at] = moved;
}

void plan_draw(struct plan *plan, uint64_t seed, uint32_t settings, uint32_t kinds, uint32_t count)
{
	struct draw d = {.rnd = rnd_of(seed),
			 .plan = plan,
			 .settings = settings,
			 .kinds = kinds,
			 .count = count};
	int until_fault = 5 + below(&d, 30), until_heal = -1;

	plan->count = 0;
	while (plan->count < count) {
		d.process = below(&d, PROCESSES);
		d.slot = below(&d, PLAN_SLOTS);
		if (!d.path || one_in(&d, 2))
			d.path = any_file(&d);
		if ((d.settings & SET_FAULTS) && !until_fault--) {
			draw_fault(&d);
			until_heal = below(&d, 12);
			until_fault = 15 + below(&d, 40);
		}
		if (!until_heal--)
			add(&d, E_HEAL, 0);
		if ((d.settings & SET_FULL) && one_in(&d, 3))
			add(&d, E_FILL, 0);
		const char *file = d.path;

		draw_work(&d);
		d.path = file;
	}
}
