#include "engine/repository/backup_writer.h"

#include "engine/base/assert.h"
#include "engine/transfer/transfer.h"

#include <stdlib.h>

void backup_writer_fini(struct backup_writer *w)
{
	vs_assert(!w->uploads);
	manifest_fini(&w->manifest);
	manifest_fini(&w->shared);
}

/* --- the parts of the backup before --- */

enum depth { DEPTH_TOUCH, DEPTH_READ };

/* An object that keeps failing while the server answers listings is no outage. */
static enum vs_err check_part(void *writer, struct repository *r, struct part_job *job)
{
	const uint64_t series = ((const struct backup_writer *)writer)->id.tier;
	const enum vs_err err = job->tag == DEPTH_READ
					? repository_get_part(r, series, &job->part, NULL)
					: repository_touch_part(r, series, &job->part);

	job->outcome = err;
	if (err == VS_ERR_TIER_DOWN)
		return r->objects->list(r->objects,
					&(struct objstore_listing){.prefix = MANIFEST_FOLDER},
					r->why);
	return repository_is_unusable(err) || err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

static enum vs_err keep_if_passed(void *writer, struct repository *r, struct part_job *job)
{
	struct backup_writer *w = writer;

	(void)r;
	return job->outcome ? VS_OK : manifest_add(&w->shared, &job->part);
}

static int by_digest(const void *a, const void *b)
{
	return memcmp(((const struct manifest_part *)a)->digest,
		      ((const struct manifest_part *)b)->digest, MANIFEST_DIGEST_LEN);
}

/* *listed: how many of the parts the listing has. */
static enum vs_err check_base(struct backup_writer *w, const struct manifest *base,
			      uint64_t read_every, uint64_t touch_every, size_t *listed)
{
	struct pipeline *p = NULL;
	enum vs_err err = pipeline_open(w->repository, check_part, keep_if_passed, w, &p);

	*listed = w->shared.count = 0;
	for (size_t i = 0; !err && i < base->count; i++) {
		const struct manifest_part *part = &base->part[i];
		struct part_job job = {.part = *part, .tag = DEPTH_TOUCH};

		if (!repository_has_part(w->repository, part))
			continue;
		++*listed;
		if (part->nonce % read_every == w->id.number % read_every) {
			job.tag = DEPTH_READ;
			job.bytes = TRANSFER_PART_FULL;
		}
		if (job.tag == DEPTH_TOUCH && (i + w->id.number) % touch_every)
			err = manifest_add(&w->shared, part);
		else if (!(err = repository_step(w->repository, 0, 0)))
			err = pipeline_add(p, job);
	}
	return pipeline_close(p, err);
}

enum vs_err backup_writer_build_on(struct backup_writer *w, const struct manifest *base,
				   uint64_t read_every, uint64_t touch_every)
{
	size_t listed;
	enum vs_err err = check_base(w, base, read_every, touch_every, &listed);

	vs_assert(!base->count || base->key_id == w->manifest.key_id);
	if (!err && w->shared.count < listed && read_every > 1)
		err = check_base(w, base, 1, 1, &listed);
	if (w->shared.count)
		qsort(w->shared.part, w->shared.count, sizeof *w->shared.part, by_digest);
	return err;
}

const struct manifest_part *backup_writer_find(const struct backup_writer *w,
					       const struct manifest_part *part)
{
	return w->shared.count
		       ? bsearch(part, w->shared.part, w->shared.count, sizeof *part, by_digest)
		       : NULL;
}

/* --- new parts --- */

/* An object that has the name but is of no use is not overwritten: the next try has another. */
static enum vs_err choose_nonce(const struct backup_writer *w, uint64_t tried,
				struct manifest_part *part)
{
	uint8_t input[24 + MANIFEST_DIGEST_LEN], hash[MANIFEST_DIGEST_LEN];
	enum vs_err err;

	put_le64(input, w->salt);
	put_le64(input + 8, w->manifest.key_id);
	put_le64(input + 16, tried);
	memcpy(input + 24, part->digest, MANIFEST_DIGEST_LEN);
	err = manifest_digest(bytes_of(input, sizeof input), hash);
	if (!err)
		part->nonce = get_le64(hash);
	return err;
}

/* The outcome is VS_ERR_EXIST if nothing was sent. */
static enum vs_err upload_part(void *writer, struct repository *r, struct part_job *job)
{
	const struct backup_writer *w = writer;
	const struct bytes content = bytes_of(job->content.p, job->content.len);
	enum vs_err err = manifest_digest(content, job->part.digest);
	const struct manifest_part *shared = err ? NULL : backup_writer_find(w, &job->part);

	job->outcome = VS_ERR_EXIST;
	if (shared)
		job->part = *shared;
	for (uint64_t tried = 0; !err && !shared; tried++) {
		char name[MANIFEST_NAME_MAX];
		struct blob object = {NULL, 0};

		err = choose_nonce(w, tried, &job->part);
		manifest_part_name(w->id.tier, job->part.nonce, name);
		if (!err)
			err = envelope_seal(r->keys, w->manifest.key_id, name, content, &object);
		job->part.object_len = (uint32_t)object.len;
		if (!err && !inventory_part(&r->inventory, job->part.nonce))
			err = job->outcome = repository_put(r, name, bytes_of(object.p, object.len),
							    w->compares);
		free(object.p);
		if (!job->outcome || repository_has_part(r, &job->part))
			break;
	}
	return err;
}

static enum vs_err enter_part(void *writer, struct repository *r, struct part_job *job)
{
	struct backup_writer *w = writer;

	(void)r;
	w->manifest.part[job->tag] = job->part;
	w->written_bytes += job->outcome ? 0 : job->part.object_len;
	return VS_OK;
}

enum vs_err backup_writer_put(struct backup_writer *w, size_t place, struct bytes content)
{
	struct part_job job = {.content.len = content.len, .bytes = content.len, .tag = place};
	enum vs_err err = repository_step(w->repository, w->written_bytes, 0);

	vs_assert(content.len && place <= w->manifest.count);
	if (!err && place == w->manifest.count)
		err = manifest_add(&w->manifest, &job.part);
	if (!err && !w->uploads)
		err = pipeline_open(w->repository, upload_part, enter_part, w, &w->uploads);
	if (err)
		return err;
	job.content.p = malloc(content.len);
	if (!job.content.p)
		return VS_ERR_NOMEM;
	memcpy(job.content.p, content.p, content.len);
	return pipeline_add(w->uploads, job);
}

enum vs_err backup_writer_flush(struct backup_writer *w, enum vs_err err)
{
	err = pipeline_close(w->uploads, err);
	w->uploads = NULL;
	return err;
}

enum vs_err backup_writer_finish(struct backup_writer *w, struct listed_backup *out)
{
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err = repository_step(w->repository, w->written_bytes, 0);

	vs_assert(!w->uploads);
	manifest_name(&w->id, name);
	if (!err)
		err = manifest_seal(&w->manifest, w->repository->keys, name, &object);
	if (err)
		return err;
	*out = (struct listed_backup){.id = w->id, .object_len = (uint32_t)object.len};
	w->written_bytes += object.len;
	err = repository_put(w->repository, name, bytes_of(object.p, object.len), true);
	free(object.p);
	return err;
}
