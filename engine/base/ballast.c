#include "engine/base/ballast.h"

#define PIECES 16u
#define LAST_PIECES 4u /* for writes under way, a checkpoint and a restart */
#define DISK_SHARE 16u
#define PIECE_BYTES_MAX (8u << 20)
#define PIECE_ALIGN (64u << 10)
#define REFILL_PAUSE_NS 1000000000u
#define UNNAMED_FILE BALLAST_FILE ".new"

uint64_t ballast_bytes(uint64_t disk_bytes)
{
	const uint64_t piece = disk_bytes / DISK_SHARE / PIECES / PIECE_ALIGN * PIECE_ALIGN;

	return PIECES * (piece < PIECE_BYTES_MAX ? piece : PIECE_BYTES_MAX);
}

void ballast_init(struct ballast *b, struct env *env)
{
	*b = (struct ballast){.env = env};
	mutex_init(&b->mutex);
}

void ballast_fini(struct ballast *b)
{
	if (b->named.file)
		b->env->ops->close(b->named.file);
	if (b->unnamed.file)
		b->env->ops->close(b->unnamed.file);
	mutex_fini(&b->mutex);
}

static uint32_t pieces_held(const struct ballast *b) REQUIRES(b->mutex)
{
	return b->named.pieces + b->unnamed.pieces;
}

static bool open_half(struct ballast *b, struct ballast_half *h) REQUIRES(b->mutex)
{
	const char *name = h == &b->named ? BALLAST_FILE : UNNAMED_FILE;
	const struct env_ops *ops = b->env->ops;
	uint64_t size;

	if (h->file)
		return true;
	if (ops->open(b->env, name, ENV_WRITE | ENV_CREATE, &h->file))
		return false;
	if (h == &b->unnamed)
		(void)!ops->unlink(b->env, name);
	else if (!ops->size(h->file, &size))
		h->pieces = size / b->piece_bytes < PIECES / 2 ? (uint32_t)(size / b->piece_bytes)
							       : PIECES / 2;
	return true;
}

/* Each piece is allocated by itself, because btrfs frees only whole extents. */
static bool add_piece(struct ballast *b) REQUIRES(b->mutex)
{
	struct ballast_half *h = b->named.pieces < b->unnamed.pieces ? &b->named : &b->unnamed;
	const struct env_ops *ops = b->env->ops;
	struct env_space disk;

	if (!open_half(b, h) || ops->space(b->env, &disk) || disk.free_bytes < 2 * b->piece_bytes)
		return false;
	if (ops->allocate(h->file, h->pieces * b->piece_bytes, b->piece_bytes)) {
		(void)!ops->truncate(h->file, h->pieces * b->piece_bytes);
		b->refill_ns = ops->now_mono_ns(b->env) + REFILL_PAUSE_NS;
		return false;
	}
	h->pieces++;
	return true;
}

void ballast_start(struct ballast *b)
{
	struct env_space disk;
	uint64_t bytes;

	if (!b->env->copies_on_write || b->env->ops->space(b->env, &disk))
		return;
	bytes = ballast_bytes(disk.total_bytes) / PIECES;
	mutex_lock(&b->mutex);
	if (bytes && !b->piece_bytes) {
		b->piece_bytes = bytes;
		b->postponed = true;
		(void)open_half(b, &b->named);
	}
	mutex_unlock(&b->mutex);
	ballast_refill(b);
}

/* Cleaning for a ballast, with none to draw on, would take the last bytes that a delete needs. */
static bool can_begin(const struct ballast *b) REQUIRES(b->mutex)
{
	struct env_space disk;

	return pieces_held(b) || (!b->env->ops->space(b->env, &disk) &&
				  disk.free_bytes >= PIECES / 2 * b->piece_bytes);
}

void ballast_refill(struct ballast *b)
{
	if (b->shortage == ENV_NO_SHORTAGE && !b->postponed)
		return;
	mutex_lock(&b->mutex);
	if (b->postponed && can_begin(b)) {
		b->shortage = ENV_SPACE_LOW;
		b->postponed = false;
	}
	while (!b->postponed && pieces_held(b) < PIECES &&
	       b->env->ops->now_mono_ns(b->env) >= b->refill_ns && add_piece(b))
		;
	if (pieces_held(b) > LAST_PIECES)
		b->shortage = pieces_held(b) < PIECES ? ENV_SPACE_LOW : ENV_NO_SHORTAGE;
	mutex_unlock(&b->mutex);
}

/* At its quota, btrfs refuses even to truncate a file, but still deletes one. */
static bool shrink(struct ballast *b, struct ballast_half *h) REQUIRES(b->mutex)
{
	const struct env_ops *ops = b->env->ops;

	if (!ops->truncate(h->file, (h->pieces - 1) * b->piece_bytes)) {
		h->pieces--;
		return true;
	}
	if (h == &b->named && ops->unlink(b->env, BALLAST_FILE))
		return false;
	ops->close(h->file);
	*h = (struct ballast_half){.file = NULL};
	return true;
}

bool ballast_release(struct ballast *b)
{
	struct ballast_half *h;
	bool released;

	mutex_lock(&b->mutex);
	h = b->named.pieces > b->unnamed.pieces ? &b->named : &b->unnamed;
	released = h->pieces && shrink(b, h);
	if (released) {
		b->shortage = pieces_held(b) > LAST_PIECES ? ENV_SPACE_LOW : ENV_SPACE_OUT;
		/* Under a quota the disk looks free, and a refill would take the piece back. */
		b->refill_ns = b->env->ops->now_mono_ns(b->env) + REFILL_PAUSE_NS;
	}
	mutex_unlock(&b->mutex);
	return released;
}
