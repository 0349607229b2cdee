#include "tests/torture/turns.h"

#include <err.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

enum { HANDLES = PROCESSES * SLOTS };

/* What a call does with the content of a file. */
struct use {
	ino_t file;
	int mount;
	bool reads, replaces, range_lock, maps_writable;
	bool empties;                  /* by O_TRUNC or by a resize */
	bool like_fault, beside_store; /* difference D7 */
	bool locked_writer;
	int64_t from, to; /* covers its changes; to is 0 without any */
};

static struct handle *handle_at(struct play *p, int n)
{
	return &p->handle[n / SLOTS][n % SLOTS];
}

static int mount_of(int n)
{
	return n / SLOTS % MOUNTS;
}

static struct step step_for(int action, int n)
{
	return (struct step){action, n / SLOTS, .slot = n % SLOTS, .random = 1};
}

static void oracle_path(const struct play *p, const struct step *s, char out[2 * PATH_CAP])
{
	if (s->base == IN_CWD)
		snprintf(out, 2 * PATH_CAP, "/proc/%d/cwd%s", p->oracle[s->process].pid, s->path);
	else
		snprintf(out, 2 * PATH_CAP, "%s%s", p->oracle->root, s->path);
}

static ino_t file_named(const struct play *p, const struct step *s)
{
	char path[2 * PATH_CAP];
	struct stat st;

	oracle_path(p, s, path);
	return stat(path, &st) || !S_ISREG(st.st_mode) ? 0 : st.st_ino;
}

static void committed(struct handle *h)
{
	h->replacing = false;
	h->from = h->to = 0;
}

static void released(struct handle *h, int action)
{
	*(action == C_CLOSE ? &h->open : &h->mapped) = false;
	if (action == C_CLOSE)
		committed(h);
	if (!h->open && !h->mapped) {
		close(h->probe);
		*h = (struct handle){0};
	}
}

static void commit(struct play *p, int n)
{
	struct handle *h = handle_at(p, n);
	struct step s = step_for(h->open ? C_FSYNC : A_MSYNC, n);

	if (h->to || h->replacing)
		play_call(p, &s);
	committed(h);
}

static void release(struct play *p, int n, bool lost)
{
	struct handle *h = handle_at(p, n);

	for (int k = 0; h->file && k < HANDLES; k++)
		handle_at(p, k)->disturbed |= handle_at(p, k)->file == h->file;
	while (h->file) {
		struct step s = step_for(h->mapped ? A_MUNMAP : C_CLOSE, n);

		if (lost) {
			play_oracle(p, &s);
			play_mount(p, &s);
		} else {
			play_call(p, &s);
		}
		released(h, s.action);
	}
}

static bool maps_writable(const struct play *p, int process, ino_t file)
{
	for (const struct handle *h = p->handle[process]; h < p->handle[process] + SLOTS; h++)
		if (h->file == file && h->mapped_writable)
			return true;
	return false;
}

static struct use use_of(const struct play *p, const struct step *s, const struct handle *h)
{
	struct use u = {.file = step_on_slot(s) ? h->file : file_named(p, s),
			.mount = s->process % MOUNTS};
	int a = s->action;

	u.replaces = (a == C_OPEN || a == A_WRITE_FILE) && (s->flags & O_TRUNC);
	u.empties = u.replaces || ((a == C_TRUNCATE || a == C_FTRUNCATE) && !s->off);
	u.range_lock = a == C_OFD_LOCK || a == A_POSIX_LOCK;
	u.maps_writable = (a == A_LOAD || a == A_STORE) && h->mapped_writable;
	u.like_fault = a == A_READAHEAD && (h->flags & O_RDWR) &&
		       ((p->rig->settings & (SET_PIDNS | SET_NOPTRACE)) ||
			maps_writable(p, s->process, h->file));
	u.beside_store = u.like_fault && h->beside_store;
	u.locked_writer = step_on_slot(s) && h->locked && !h->overtaken && (h->flags & O_ACCMODE);
	/* A store writes back a whole page, so it reads the rest of it. */
	u.reads = a == C_PREAD || a == C_READ || a == C_LSEEK || a == C_FSTAT || a == C_STAT ||
		  a == A_READ_FILE || a == A_READ_AGAIN || a == A_MMAP || a == A_LOAD ||
		  a == A_STORE;
	if (a == C_PWRITE && !(h->flags & O_APPEND)) {
		u.from = s->off;
		u.to = s->off + (int64_t)s->len;
	} else if (a == C_PWRITE || a == C_WRITE || a == C_FTRUNCATE || a == C_TRUNCATE ||
		   a == C_FALLOCATE || a == A_STORE || a == A_WRITE_FILE) {
		u.to = INT64_MAX;
	}
	return u;
}

/* Difference D1: whether the uncommitted state of h, on another mount, leaves two right answers. */
static bool must_commit(const struct handle *h, const struct use *u)
{
	if (u->replaces || (u->beside_store && h->to))
		return true;
	if (u->reads)
		return h->to || !u->locked_writer;
	/* A change in place makes the owner of a new or truncated file commit first. */
	return (!h->replacing || h->in_place) && u->from < h->to && h->from < u->to;
}

/* Read-ahead gives way, unless its mount uses the file as SQLite uses its shared memory. */
static bool seems_mapped(struct play *p, int n)
{
	const struct handle *h = handle_at(p, n);

	for (int k = 0; h->read_ahead && h->beside_store && k < HANDLES; k++)
		if (mount_of(k) == mount_of(n) && handle_at(p, k)->file == h->file &&
		    handle_at(p, k)->range_locked)
			return true;
	return h->mapped_writable;
}

static void take_turn(struct play *p, const struct use *u)
{
	for (int n = 0; u->file && n < HANDLES; n++) {
		struct handle *h = handle_at(p, n);
		bool changes = u->to || u->replaces;

		if (h->file != u->file || mount_of(n) == u->mount)
			continue;
		h->overtaken |= u->replaces;
		/* Differences D2 and D7. */
		if ((h->mapped && u->empties) ||
		    (seems_mapped(p, n) && (changes || u->range_lock)) ||
		    (h->stored && u->maps_writable) ||
		    (u->like_fault && u->locked_writer && (h->mapped_writable || h->range_locked)))
			release(p, n, false);
		else if (must_commit(h, u))
			commit(p, n);
		/* Its lock would keep the pages from being written back. */
		if (h->range_locked && u->maps_writable)
			release(p, n, false);
	}
}

/*
 * Difference D3.  Descriptors of one kernel inode show one version.  An O_PATH descriptor cannot
 * leave it, and a writer's fstat, which names no handle, yields to a reader that may be part-way.
 */
static bool may_be_kept(struct play *p, const struct step *s, const struct handle *h)
{
	for (int n = 0; n < HANDLES; n++) {
		const struct handle *reader = handle_at(p, n);

		if (mount_of(n) == s->process % MOUNTS && reader->file == h->file && reader->kept &&
		    ((h->flags & O_PATH) || (s->action == C_FSTAT && reader->has_read)))
			return true;
	}
	return h->kept;
}

static void opened(struct play *p, const struct step *s, struct handle *h, bool created)
{
	const struct worker *w = &p->oracle[s->process];
	char path[64];
	struct stat st;

	snprintf(path, sizeof path, "/proc/%d/fd/%d", w->pid, w->reply->fd);
	*h = (struct handle){.flags = s->flags,
			     .open = true,
			     .replacing = created || (s->flags & O_TRUNC),
			     .probe = open(path, O_PATH | O_CLOEXEC)};
	if (fstat(h->probe, &st))
		err(2, "%s", path);
	h->file = st.st_ino;
}

/* Tell the descriptors on the other mounts of a change that is made or still to be committed. */
static void outdate(struct play *p, ino_t file, int writer, bool replaces)
{
	bool keeps = replaces && !(p->rig->options && strstr(p->rig->options, "readers=current"));

	for (int n = 0; file && n < HANDLES; n++) {
		struct handle *h = handle_at(p, n);

		if (h->file != file || mount_of(n) == writer)
			continue;
		h->behind = true;
		h->kept |= keeps && !(h->flags & (O_ACCMODE | O_PATH)); /* Difference D3. */
	}
}

/* Difference D7: whether the daemon cannot tell that this descriptor is not mapped. */
static bool may_inherit(struct play *p, int n)
{
	const struct handle *h = handle_at(p, n);

	return h->range_locked && h->beside_store && (h->flags & O_RDWR) &&
	       ((p->rig->settings & (SET_PIDNS | SET_NOPTRACE)) ||
		maps_writable(p, n / SLOTS, h->file));
}

static void record(struct play *p, const struct step *s, struct handle *h, const struct use *u)
{
	int a = s->action;

	h->has_read |= a == C_READ || a == C_PREAD || a == A_LOAD || a == A_READAHEAD;
	if (a == C_OPEN) {
		opened(p, s, h, !u->file);
	} else if (a == C_CLOSE || a == A_MUNMAP) {
		released(h, a);
	} else if (a == C_FSYNC || (a == A_MSYNC && h->mapped_writable)) {
		committed(h);
	} else if (a == A_MMAP) {
		h->mapped = true;
		h->mapped_writable = h->flags & O_RDWR;
	} else if (a == C_FLOCK || u->range_lock) {
		bool unlocks = a == C_FLOCK ? s->flags & LOCK_UN : s->flags == F_UNLCK;

		if (unlocks && h->locked == a)
			committed(h);
		h->locked = unlocks ? 0 : a;
		h->range_locked |= u->range_lock;
		h->kept &= unlocks || h->mapped;
		h->behind &= unlocks;
		h->overtaken = false;
	} else if (u->like_fault) {
		h->read_ahead = true;
	} else if (a == C_LSEEK) {
		h->misplaced = false;
	} else if (a == C_FSTAT) {
		h->behind = false;
	} else if (step_on_slot(s) && u->to) {
		h->from = h->to && h->from < u->from ? h->from : u->from;
		h->to = h->to > u->to ? h->to : u->to;
		h->stored |= a == A_STORE;
		h->misplaced |= a == C_WRITE && (h->flags & O_APPEND);
		h->in_place = h->disturbed || !(h->flags & (O_TRUNC | O_EXCL));
		/* The kernel syncs only the written range, and no other page of a mapping. */
		if ((h->flags & O_DSYNC) && (a == C_WRITE || a == C_PWRITE) && !h->stored)
			committed(h);
	}
	if (u->replaces || u->to)
		outdate(p, u->file, u->mount, u->empties);
	for (int n = 0; n < HANDLES; n++) {
		struct handle *writer = handle_at(p, n);

		if (h->file && writer->file == h->file && mount_of(n) == u->mount)
			h->beside_store = writer->beside_store |= h->stored || h->beside_store;
		writer->read_ahead |= may_inherit(p, n);
		if (writer->replacing || writer->to)
			outdate(p, writer->file, mount_of(n),
				writer->replacing && (writer->flags & O_TRUNC));
	}
}

/* Whether the slot allows the call.  Moves an access to a mapping inside the file. */
static bool fit(struct step *s, const struct handle *h)
{
	struct stat st;

	if (s->action == A_MSYNC || s->action == A_MUNMAP)
		return h->mapped;
	if (s->action != A_LOAD && s->action != A_STORE)
		return h->open && !(s->action == A_MMAP && h->mapped);
	if (!h->mapped || fstat(h->probe, &st) || !st.st_size)
		return false;
	s->off %= st.st_size;
	if ((int64_t)s->len > st.st_size - s->off)
		s->len = (size_t)(st.st_size - s->off);
	return s->action == A_LOAD || h->mapped_writable;
}

/* Make the call.  If it changes the mtime of the root on ext4, it must do so on the mount. */
static bool call_with_mtime(struct play *p, const struct step *s)
{
	const struct step look = {A_MTIME, s->process, .path = "/"};
	int64_t oracle = play_oracle(p, &look).ret, mount = play_mount(p, &look).ret;
	bool done = play_call(p, s);

	if (play_oracle(p, &look).ret != oracle && play_mount(p, &look).ret == mount)
		play_fail(p, "the mtime of the directory has not changed");
	return done;
}

/*
 * Difference D1: calls that do not ask for the commits of other mounts.  A reader's SEEK_END sends
 * the same GETATTR as its cached read.
 */
static bool close_to_open(const struct step *s, const struct handle *h)
{
	return s->action == C_READ || s->action == C_PREAD || s->action == A_MMAP ||
	       (s->action == C_LSEEK && !(h->flags & O_ACCMODE));
}

static bool ask_for_size(struct play *p, const struct step *s, const struct handle *h)
{
	const struct step fstat_call = {C_FSTAT, s->process, .slot = s->slot};
	const struct step seek_call = {C_LSEEK, s->process, s->slot, .flags = SEEK_END};

	return play_call(p, may_be_kept(p, &fstat_call, h) ? &seek_call : &fstat_call);
}

static bool lock_another_file(struct play *p, const struct step *s, int process)
{
	const int locks[] = {C_FLOCK, C_OFD_LOCK, A_POSIX_LOCK};

	return play_call(p, &(struct step){A_INCREMENT, process, .flags = locks[s->random % 3],
					   .path = "/counter"});
}

/* Difference D3: whether neither h nor another reader on its mount can count as part-way. */
static bool any_lock_moves(struct play *p, const struct step *s, const struct handle *h)
{
	for (int n = 0; n < HANDLES; n++) {
		const struct handle *other = handle_at(p, n);

		if (other != h && mount_of(n) == s->process % MOUNTS && other->file == h->file &&
		    other->kept && other->has_read)
			return false;
	}
	return h->kept && h->open && !h->mapped && !(p->rig->settings & SET_PIDNS);
}

static void leave_kept_version(struct play *p, const struct step *s, struct handle *h)
{
	const struct step ask = {s->random % 2 ? C_FSTAT : C_LSEEK, s->process, s->slot,
				 .flags = SEEK_END};

	h->kept = !lock_another_file(p, s, s->process) || !play_call(p, &ask);
}

static void call_in_turn(struct play *p, struct step s)
{
	struct handle *h = &p->handle[s.process][s.slot];
	/* Not always, because stat refreshes what the kernel has cached. */
	bool timed = (s.action == C_UNLINK || s.action == C_RENAME || s.action == C_LINK) &&
		     s.random % 3 == 0;
	struct use u;

	if (step_on_slot(&s) && !fit(&s, h))
		return;
	if (s.action == C_OPEN)
		release(p, s.process * SLOTS + s.slot, false);
	u = use_of(p, &s, h);
	if (step_on_slot(&s) && u.reads && may_be_kept(p, &s, h) && !any_lock_moves(p, &s, h))
		return;
	take_turn(p, &u);
	for (int n = 0; n < HANDLES; n++) {
		struct handle *other = handle_at(p, n);
		bool own_access = other == h && step_on_slot(&s) && (u.reads || u.to);

		other->disturbed |= s.target || (other->file == u.file && !own_access);
	}

	if (step_on_slot(&s) && u.reads && h->kept)
		leave_kept_version(p, &s, h);
	if (h->behind && h->open && close_to_open(&s, h))
		h->behind = !ask_for_size(p, &s, h);
	/* Difference D2.  In the other process, because any can act for the holder of a lock. */
	if (h->behind && s.action == A_LOAD && !h->mapped_writable)
		h->behind = !lock_another_file(p, &s, (s.process + MOUNTS) % PROCESSES);
	if (h->misplaced && s.action == C_READ) /* Difference D6. */
		h->misplaced = !play_call(p, &(struct step){C_LSEEK, s.process, s.slot, SEEK_SET,
							    .off = s.off});
	if (timed ? call_with_mtime(p, &s) : play_call(p, &s))
		record(p, &s, h, &u);
}

void turns_call(struct play *p, struct step s)
{
	const struct handle *h = &p->handle[s.process][s.slot];

	/* Few random loads come between another mount's change and the end of the mapping. */
	if ((s.action == C_OPEN || s.action == A_MUNMAP) && h->behind && !h->mapped_writable)
		call_in_turn(p, (struct step){A_LOAD, s.process, s.slot, .len = FILE_MAX,
					      .random = s.random});
	call_in_turn(p, s);
}

void turns_commit_mount(struct play *p, int mount)
{
	for (int n = 0; n < HANDLES; n++)
		if (mount_of(n) == mount)
			commit(p, n);
}

void turns_commit_volatile(struct play *p, int mount)
{
	for (int n = 0; n < HANDLES; n++)
		if (mount_of(n) == mount &&
		    (handle_at(p, n)->replacing || (handle_at(p, n)->flags & O_APPEND)))
			commit(p, n);
}

void turns_commit_file(struct play *p, const char *path)
{
	take_turn(p, &(struct use){.file = file_named(p, &(struct step){.path = path}),
				   .mount = -1,
				   .reads = true});
}

void turns_close_mount(struct play *p, int mount, bool lost)
{
	for (int n = 0; n < HANDLES; n++)
		if (mount_of(n) == mount)
			release(p, n, lost);
}

void turns_compare_tree(struct play *p, int mount)
{
	for (int n = 0; n < FILE_NAMES; n++)
		turns_call(p, (struct step){A_READ_FILE, mount, .path = plan_file_names[n]});
	turns_call(p, (struct step){A_READ_FILE, mount, .path = "/counter"});
	turns_call(p, (struct step){C_READDIR, mount, .path = "/"});
}
