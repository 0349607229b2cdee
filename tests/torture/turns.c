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
	bool reads, changes, replaces, appends, stores;
	bool locks_range, reads_ahead;
	bool recalls; /* a read through a writable descriptor, for which the owner commits */
	bool maps;    /* an access to a writable mapping, for which other mappings give way */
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
	h->replacing = h->changed = h->wrote = h->appended = false;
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

	if (h->changed || h->replacing)
		play_call(p, &s);
	committed(h);
}

static void release(struct play *p, int n, bool lost)
{
	struct handle *h = handle_at(p, n);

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

static struct use use_of(const struct play *p, const struct step *s, const struct handle *h)
{
	struct use u = {.file = step_on_slot(s) ? h->file : file_named(p, s),
			.mount = s->process % MOUNTS};
	const int a = s->action, mode = h->flags & (O_ACCMODE | O_APPEND);
	const bool writes = a == C_WRITE || a == C_PWRITE;

	u.replaces = (a == C_OPEN || a == A_WRITE_FILE) && (s->flags & O_TRUNC);
	u.appends = (writes && (mode & O_APPEND)) || (a == A_WRITE_FILE && (s->flags & O_APPEND));
	u.stores = a == A_STORE;
	u.changes = writes || u.stores || a == C_FTRUNCATE || a == C_TRUNCATE || a == C_FALLOCATE ||
		    a == A_WRITE_FILE;
	u.locks_range = a == C_OFD_LOCK || a == A_POSIX_LOCK || a == A_LOCK_AND_RELEASE;
	u.reads_ahead = a == A_READAHEAD;
	u.maps = (a == A_LOAD || u.stores) && h->mapped_writable;
	u.recalls = ((a == C_READ || a == C_PREAD) && (mode & O_RDWR)) ||
		    (a == C_LSEEK && s->flags == SEEK_END && ((mode & O_RDWR) || mode == O_WRONLY));
	/* A store writes back a whole page, so it reads the rest of it. */
	u.reads = a == C_PREAD || a == C_READ || a == C_LSEEK || a == C_FSTAT || a == C_STAT ||
		  a == A_READ_FILE || a == A_READ_AGAIN || a == A_MMAP || a == A_LOAD || u.stores;
	return u;
}

/*
 * Difference D1: whether the uncommitted state of h, on another mount, leaves two right answers.
 * A change never needs this, because the owner commits first; but appenders are owners together.
 */
static bool must_commit(const struct handle *h, const struct use *u)
{
	if (u->appends && h->appended)
		return true;
	if (u->maps && h->stored && !h->replacing && !h->wrote)
		return false;
	return u->reads && (!u->recalls || h->stored);
}

static void take_turn(struct play *p, const struct use *u)
{
	const bool needs_file =
		u->reads || u->changes || u->replaces || u->locks_range || u->reads_ahead;

	for (int n = 0; u->file && n < HANDLES; n++) {
		const struct handle *h = handle_at(p, n);

		if (h->file != u->file || mount_of(n) == u->mount)
			continue;
		if (needs_file && h->range_locked && h->beside_store) /* Difference D3. */
			release(p, n, false);
		else if (must_commit(h, u))
			commit(p, n);
	}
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
static void outdate(struct play *p, ino_t file, int writer, bool may_resize)
{
	for (int n = 0; file && n < HANDLES; n++) {
		struct handle *h = handle_at(p, n);

		if (h->file != file || mount_of(n) == writer)
			continue;
		h->behind = true;
		h->resized |= may_resize;
	}
}

static void record(struct play *p, const struct step *s, struct handle *h, const struct use *u)
{
	int a = s->action;

	if (a == C_OPEN) {
		opened(p, s, h, !u->file);
	} else if (a == C_CLOSE || a == A_MUNMAP) {
		released(h, a);
	} else if (a == C_FSYNC || (a == A_MSYNC && h->mapped_writable)) {
		committed(h);
	} else if (a == A_MMAP) {
		h->mapped = true;
		h->mapped_writable = h->flags & O_RDWR;
	} else if (a == C_FLOCK || a == C_OFD_LOCK || a == A_POSIX_LOCK) {
		bool unlocks = a == C_FLOCK ? s->flags & LOCK_UN : s->flags == F_UNLCK;

		if (unlocks && h->locked == a)
			committed(h);
		h->locked = unlocks ? 0 : a;
		h->range_locked |= u->locks_range;
		h->behind &= unlocks;
		h->resized &= unlocks;
	} else if (a == C_LSEEK) {
		h->misplaced = false;
	} else if (step_on_slot(s) && u->changes) {
		h->changed = true;
		h->wrote |= !u->stores;
		h->appended |= u->appends;
		h->stored |= u->stores;
		h->misplaced |= a == C_WRITE && u->appends;
		/* The kernel syncs only the written range, and no other page of a mapping. */
		if ((h->flags & O_DSYNC) && (a == C_WRITE || a == C_PWRITE) && !h->stored)
			committed(h);
	}
	if (u->replaces || u->changes)
		outdate(p, u->file, u->mount, !u->stores);
	for (int n = 0; n < HANDLES; n++) {
		struct handle *writer = handle_at(p, n);

		if (h->file && writer->file == h->file && mount_of(n) == u->mount)
			h->beside_store = writer->beside_store |= h->stored || h->beside_store;
		if (writer->replacing || writer->changed)
			outdate(p, writer->file, mount_of(n), writer->replacing || writer->wrote);
	}
}

/* Difference D7. */
static bool is_unmappable(const struct handle *h)
{
	return (h->flags & (O_RDWR | O_APPEND)) == (O_RDWR | O_APPEND);
}

/* Whether the slot allows the call.  Moves an access to a mapping inside the file. */
static bool fit(struct step *s, const struct handle *h)
{
	struct stat st;

	if (s->action == A_MSYNC || s->action == A_MUNMAP)
		return h->mapped;
	if (s->action != A_LOAD && s->action != A_STORE)
		return h->open && !(s->action == A_MMAP && (h->mapped || is_unmappable(h)));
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
 * Difference D1: calls that wait for no refresh.  A reader's SEEK_END sends the same GETATTR as its
 * cached read.
 */
static bool close_to_open(const struct step *s, const struct handle *h)
{
	if (s->action == A_LOAD || s->action == A_STORE) /* Difference D2. */
		return h->mapped_writable ? h->resized : h->behind;
	return h->behind && !(h->flags & O_ACCMODE) &&
	       (s->action == C_READ || s->action == C_PREAD || s->action == C_LSEEK);
}

static bool lock_another_file(struct play *p, const struct step *s, int process)
{
	const int locks[] = {C_FLOCK, C_OFD_LOCK, A_POSIX_LOCK};

	return play_call(p, &(struct step){A_INCREMENT, process, .flags = locks[s->random % 3],
					   .path = "/counter"});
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
	take_turn(p, &u);
	/* In the other process, because any can act for the holder of a lock. */
	if (close_to_open(&s, h) && lock_another_file(p, &s, (s.process + MOUNTS) % PROCESSES))
		h->behind = h->resized = false;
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
	if (s.action == C_OPEN && (s.flags & O_PATH)) /* Difference D8. */
		call_in_turn(p, (struct step){C_STAT, s.process, .path = s.path, .base = s.base});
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
