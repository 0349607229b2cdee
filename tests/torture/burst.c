#include "tests/torture/burst.h"

#include <fcntl.h>

#define TOP "/burst"
#define OPEN_FILE TOP "/open"

enum {
	CHANGES_MAX = 30,
	CHANGE_CALLS_MAX = 6,
	FILES = 12,
	DIRECTORIES = 2,
	LARGE_WRITE = 50 << 10, /* two make a large file */
};

_Static_assert((CHANGES_MAX + 2) * CHANGE_CALLS_MAX <= BURST_CALLS_MAX, "all calls are kept");

static const char *const files[FILES] = {TOP "/a",   TOP "/b",   TOP "/c",   TOP "/d",
					 TOP "/e",   TOP "/f",   TOP "/g",   TOP "/h",
					 TOP "/x/a", TOP "/x/b", TOP "/y/a", TOP "/y/b"};
static const char *const directories[DIRECTORIES] = {TOP "/x", TOP "/y"};

static uint32_t below(struct burst *b, uint32_t n)
{
	return (uint32_t)rnd_below(&b->rnd, n);
}

/* Mostly a name that is in use on ext4, or one that is free. */
static const char *any_file(const struct play *p, struct burst *b, bool is_used)
{
	const char *name = NULL;

	for (int tries = 0; tries < 4; tries++) {
		char path[2 * PATH_CAP];
		struct stat st;

		name = files[below(b, FILES)];
		snprintf(path, sizeof path, "%s%s", p->oracle->root, name);
		if (!lstat(path, &st) == is_used)
			break;
	}
	return name;
}

static bool call(struct play *p, struct burst *b, struct step s)
{
	s.process = b->process;
	s.slot = SPARE_SLOT;
	s.random = rnd_next(&b->rnd);
	if (!play_call(p, &s))
		return false;
	b->call[b->count++] = s;
	b->is_open = s.action == C_OPEN || (b->is_open && s.action != C_CLOSE);
	if (s.action == C_FSYNC || s.action == A_SYNC_DIRECTORY ||
	    (!b->is_open && !(p->rig->settings & SET_RELAXED)))
		b->durable = b->count;
	return true;
}

/* A crash may keep part of an append, and a mode without its content, so those get one call. */
static bool open_and_write(struct play *p, struct burst *b, const char *path, int flags)
{
	static const uint32_t lengths[] = {20, 300, 9000};
	const bool is_large = !(flags & O_APPEND) && !below(b, 6);
	const size_t len = is_large ? LARGE_WRITE : below(b, lengths[below(b, 3)]);

	if (!call(p, b, (struct step){C_OPEN, .flags = O_WRONLY | flags, .path = path}))
		return false;
	for (int n = is_large ? 2 : 1; n; n--)
		call(p, b, (struct step){C_WRITE, .len = len});
	if ((flags & O_EXCL) && below(b, 4))
		call(p, b, (struct step){.action = C_FCHMOD});
	return true;
}

static void write_file(struct play *p, struct burst *b, int flags)
{
	if (!open_and_write(p, b, any_file(p, b, !(flags & O_CREAT)), flags))
		return;
	if (!below(b, 15))
		call(p, b, (struct step){.action = C_FSYNC});
	call(p, b, (struct step){.action = C_CLOSE});
}

static void change_name(struct play *p, struct burst *b)
{
	static const int actions[] = {C_RENAME, C_RENAME, C_LINK, C_SYMLINK, C_UNLINK, C_UNLINK};
	struct step s = {.action = actions[below(b, sizeof actions / sizeof *actions)]};

	s.path = any_file(p, b, true);
	if (s.action != C_UNLINK)
		s.target = any_file(p, b, s.action == C_RENAME && below(b, 2));
	call(p, b, s);
}

static void change_directory(struct play *p, struct burst *b)
{
	static const int actions[] = {C_MKDIR, C_MKDIR, C_MKDIR, C_RMDIR, C_RENAME};
	const uint32_t n = below(b, DIRECTORIES);
	const int action = actions[below(b, sizeof actions / sizeof *actions)];

	call(p, b,
	     (struct step){action, .path = directories[n],
			   .target = action == C_RENAME ? directories[!n] : NULL});
}

static void change(struct play *p, struct burst *b)
{
	const uint32_t n = below(b, 30);

	if (n < 13)
		write_file(p, b, O_CREAT | (n < 10 ? O_EXCL : O_TRUNC));
	else if (n < 17)
		write_file(p, b, n < 15 ? O_TRUNC : O_APPEND);
	else if (n < 25)
		change_name(p, b);
	else if (n < 29)
		change_directory(p, b);
	else
		call(p, b, (struct step){A_SYNC_DIRECTORY, .path = TOP});
}

void burst_play(struct play *p, struct burst *b)
{
	if (!b)
		return;
	play_note(p, "  -- a burst\n");
	call(p, b, (struct step){C_MKDIR, .path = TOP});
	if (b->is_apart)
		call(p, b, (struct step){A_SYNC_DIRECTORY, .path = "/"});
	for (uint32_t n = CHANGES_MAX - below(b, CHANGES_MAX - 4); n; n--)
		change(p, b);
	if (below(b, 2))
		open_and_write(p, b, OPEN_FILE, O_CREAT | O_EXCL);
}

int burst_close(struct play *p, struct burst *b)
{
	struct step s = {C_CLOSE, .slot = SPARE_SLOT};

	if (!b || !b->is_open)
		return 0;
	s.process = b->process;
	b->is_open = false;
	play_oracle(p, &s);
	return play_mount(p, &s).err;
}

const char *burst_last_file(const struct burst *b)
{
	for (uint32_t n = b->count; n--;)
		for (uint32_t k = 0; k < FILES; k++)
			if ((b->call[n].target ? b->call[n].target : b->call[n].path) == files[k])
				return files[k];
	return NULL;
}

void burst_after_worker(struct play *p, struct burst *b)
{
	if (burst_close(p, b))
		play_oracle(p, &(struct step){C_UNLINK, b->process, .path = OPEN_FILE});
}

void burst_after_crash(struct play *p, struct burst *b, int reader)
{
	const struct step look = {A_READ_TREE, reader, .path = TOP};
	uint32_t done = 0;
	bool is_open = false;

	play_oracle(p, &(struct step){A_REMOVE_TREE, reader, .path = TOP});
	play_mount(p, &look);
	for (; !*p->finding; done++) {
		if (done >= b->durable && !is_open) {
			play_oracle(p, &look);
			if (play_agrees(p, reader))
				break;
		}
		if (done == b->count) {
			play_note(p, "     but the first %u of %u successful calls were durable\n",
				  b->durable, b->count);
			play_fail(p, "a crash leaves no prefix of a burst");
			return;
		}
		play_oracle(p, &b->call[done]);
		is_open = b->call[done].action == C_OPEN ||
			  (is_open && b->call[done].action != C_CLOSE);
	}
	play_note(p, "  -- %u of %u successful calls remain\n", done, b->count);
}

void burst_finish(struct play *p, struct burst *b, int other)
{
	struct burst visit = {rnd_of(rnd_next(&b->rnd)), .process = other};
	const int holder = b->process;

	/* Difference D1: the open file's content is compared only after its close. */
	if (b->is_open && below(b, 2))
		call(p, &visit,
		     (struct step){C_OPEN, .flags = O_WRONLY | O_CREAT | O_EXCL,
				   .path = OPEN_FILE});
	if (below(b, 2))
		call(p, &visit, (struct step){A_READ_FILE, .path = any_file(p, b, true)});
	for (uint32_t n = below(b, 2) ? below(b, 6) : 0; n; n--)
		change(p, &visit);
	if (b->is_open)
		call(p, b, (struct step){.action = C_CLOSE});
	play_call(p, &(struct step){A_READ_TREE, other, .path = TOP});
	play_call(p, &(struct step){A_READ_TREE, holder, .path = TOP});
	play_call(p, &(struct step){A_REMOVE_TREE, below(b, 2) ? holder : other, .path = TOP});
}
