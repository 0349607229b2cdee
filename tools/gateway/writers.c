#include "tools/gateway/writers.h"

#include "fs/coherence/contest.h"

#define POLL_MS 5u
#define CLOSE_NS UINT64_C(1000000000)
#define ANSWER_NS UINT64_C(4000000000)
#define FILL_NS INT64_C(2000000000)

static uint64_t mono_ns(const struct actor *a)
{
	return replica_mono_ns(actor_replica(a));
}

static bool may_have_writes(struct actor *a, const struct vfs_attr *file)
{
	struct version v;

	return S_ISREG(file->mode) && (meta_version_load(a, file, &v) || !v.has_digest);
}

/* Wait until no mount reports one of the refusals.  *found is the last report. */
static enum vs_err VS_MUST_USE await_end(struct actor *a, uint64_t id, uint8_t refusals,
					 uint8_t *found)
{
	const uint64_t began_ns = mono_ns(a);

	while ((*found = contest_find_writers(a->fs, id, id)) & refusals) {
		const bool only_silent = (*found & refusals) == CONTEST_SILENT;

		if (mono_ns(a) - began_ns >= (only_silent ? ANSWER_NS : CLOSE_NS))
			return only_silent ? VS_ERR_TIMEOUT : VS_ERR_BUSY;
		fs_sleep(POLL_MS);
	}
	return vfs_fresh(a->fs);
}

static enum vs_err VS_MUST_USE reopen(struct source *s, uint64_t bucket, struct bytes key)
{
	const enum vs_err err = vfs_fresh(s->actor->fs);

	source_close(s);
	return err ? err : source_open(s->actor, bucket, key, s);
}

/* A shell closes a duplicate of the descriptor before it writes, which commits an empty file. */
static enum vs_err VS_MUST_USE await_content(struct source *s, uint64_t bucket, struct bytes key)
{
	const struct actor *a = s->actor;
	const struct vfs_attr *now = &s->version.attr;
	const uint64_t began_ns = mono_ns(a);
	enum vs_err err = VS_OK;

	while (!err && !now->size && !s->version.has_digest &&
	       now->date.time_ns > actor_now_ns(a) - FILL_NS && mono_ns(a) - began_ns < FILL_NS) {
		const struct vfs_attr was = *now;
		const bool is_open = contest_find_writers(a->fs, was.id, was.id) & CONTEST_WRITER;

		if (is_open)
			fs_sleep(POLL_MS);
		err = reopen(s, bucket, key);
		if (!is_open && now->id == was.id && now->change == was.change)
			break;
	}
	return err;
}

enum vs_err writers_open(struct actor *a, uint64_t bucket, struct bytes key, enum writers_read how,
			 struct source *out)
{
	enum vs_err err = source_open(a, bucket, key, out);

	if (err || out->version.has_digest)
		return err;
	if (how != WRITERS_PEEK) {
		const uint64_t id = out->version.attr.id;
		uint8_t found = contest_collect_writes(a->fs, id);

		if (how == WRITERS_COPY && (found & CONTEST_REPLACEMENT))
			err = await_end(a, id, CONTEST_REPLACEMENT, &found);
		if (!err && how == WRITERS_COPY && (found & CONTEST_SILENT))
			err = VS_ERR_TIMEOUT;
		if (!err)
			err = reopen(out, bucket, key);
	}
	if (!err)
		err = await_content(out, bucket, key);
	if (err)
		source_close(out);
	return err;
}

enum vs_err writers_admit_put(struct actor *a, const struct vfs_attr *file, bool *unknown)
{
	uint8_t found = 0;
	const enum vs_err err =
		may_have_writes(a, file) ? await_end(a, file->id, CONTEST_DRAFT, &found) : VS_OK;

	*unknown = found & CONTEST_SILENT;
	return err;
}

enum vs_err writers_admit_delete(struct actor *a, const struct vfs_attr *file)
{
	const uint8_t refusals = CONTEST_DRAFT | CONTEST_WRITER | CONTEST_SILENT;

	return may_have_writes(a, file) ? await_end(a, file->id, refusals, &(uint8_t){0}) : VS_OK;
}

uint32_t writers_filter(struct actor *a, struct vfs_removal **names, uint32_t count)
{
	uint32_t kept = 0, clear_end = 0;

	actor_sort_removals(names, count);
	for (uint32_t at = 0; at < count; at++) {
		struct vfs_attr file;
		const bool asks =
			at >= clear_end && (vfs_stat_committed(a->fs, names[at]->id, &file) ||
					    may_have_writes(a, &file));

		for (uint32_t n = count - at; asks && n && at >= clear_end; n /= 2) {
			const uint8_t found =
				contest_find_writers(a->fs, names[at]->id, names[at + n - 1]->id);

			if (found & CONTEST_SILENT)
				return kept;
			if (!found)
				clear_end = at + n;
		}
		if (!asks || at < clear_end)
			names[kept++] = names[at];
	}
	return kept;
}
