/* The requests to a repository. */
#include "engine/repository/repository.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define FIRST_CONTACT_MS 5000u /* of retries at an address that may be wrong */
#define PAUSE_MS 50u
#define PAUSES_MAX 20u /* between two attempts; their number doubles until then */

void repository_fini(struct repository *r)
{
	inventory_fini(&r->inventory);
	if (r->objects && r->objects->close)
		r->objects->close(r->objects);
	r->objects = NULL;
}

enum vs_err repository_step(struct repository *r, uint64_t done, uint64_t total)
{
	return !r->progress || r->progress->step(r->progress->arg, done, total) ? VS_OK
										: VS_ERR_INTR;
}

/* --- single requests --- */

struct retry {
	uint64_t since_ms; /* of the first failure */
	uint32_t pauses;   /* before the last attempt */
};

static bool is_to_repeat(struct repository *r, enum vs_err *err, struct retry *retry)
{
	const uint32_t first_ms = r->first_retry_for_ms ? r->first_retry_for_ms : FIRST_CONTACT_MS;
	const uint64_t now_ms = clock_mono_ms();

	r->has_answered |= *err != VS_ERR_TIER_DOWN;
	if (!*err)
		r->why[0] = 0;
	if (*err != VS_ERR_TIER_DOWN)
		return false;
	if (!retry->pauses)
		retry->since_ms = now_ms;
	if (now_ms - retry->since_ms >= r->retry_for_ms ||
	    (!r->has_answered && now_ms - retry->since_ms >= first_ms))
		return false;
	retry->pauses = retry->pauses < PAUSES_MAX / 2 ? 2 * retry->pauses + 1 : PAUSES_MAX;
	for (uint32_t n = 0; n < retry->pauses && !(*err = repository_step(r, 0, 0)); n++)
		usleep(PAUSE_MS * 1000);
	return !*err;
}

static enum vs_err blame(struct repository *r, const char *name, enum vs_err err)
{
	if (err != VS_ERR_NOENT && err != VS_ERR_BAD_SNAPSHOT)
		return err;
	snprintf(r->why, sizeof r->why, "the object %s is %s", name,
		 err == VS_ERR_NOENT ? "missing or cut off" : "damaged");
	return VS_ERR_BAD_SNAPSHOT;
}

/* The caller frees out->p, also after an error. */
static enum vs_err get(struct repository *r, const char *name, uint32_t len, struct blob *out)
{
	struct retry retry = {0, 0};
	enum vs_err err;

	*out = (struct blob){malloc(len), len};
	if (!out->p)
		return VS_ERR_NOMEM;
	do
		err = r->objects->get(r->objects, name, 0, out->p, len, r->why);
	while (is_to_repeat(r, &err, &retry));
	return err;
}

enum vs_err repository_put(struct repository *r, const char *name, struct bytes data, bool compares)
{
	struct retry retry = {0, 0};
	bool is_confirmed = false;
	struct blob copy;
	enum vs_err err;

	do
		err = r->objects->put(r->objects, name, data, &is_confirmed, r->why);
	while (is_to_repeat(r, &err, &retry));
	if (err || (is_confirmed && !compares))
		return err;
	err = get(r, name, (uint32_t)data.len, &copy);
	if (!err && memcmp(copy.p, data.p, data.len) != 0)
		err = VS_ERR_BAD_SNAPSHOT;
	free(copy.p);
	return blame(r, name, err);
}

enum vs_err repository_remove(struct repository *r, const char *name)
{
	struct retry retry = {0, 0};
	enum vs_err err;

	do
		err = r->objects->remove(r->objects, name, r->why);
	while (is_to_repeat(r, &err, &retry));
	return err;
}

/* --- listing --- */

struct folder {
	struct objstore_listing listing;
	struct inventory *inventory;
};

static void add_listed(void *folder, const char *name, uint64_t len)
{
	const struct folder *f = folder;

	inventory_add(f->inventory, name, len, f->listing.is_archived, f->listing.stored_s);
}

static enum vs_err list_folder(struct repository *r, const char *prefix)
{
	struct folder f = {{.prefix = prefix, .each = add_listed, .arg = &f}, &r->inventory};
	enum vs_err err;

	do {
		struct retry retry = {0, 0};

		do
			err = r->objects->list(r->objects, &f.listing, r->why);
		while (is_to_repeat(r, &err, &retry));
	} while (!err && *f.listing.token && !(err = repository_step(r, 0, 0)));
	return err ? err : inventory_finish(&r->inventory);
}

enum vs_err repository_list(struct repository *r)
{
	inventory_fini(&r->inventory);
	r->inventory.tier = 0;
	return list_folder(r, MANIFEST_FOLDER);
}

enum vs_err repository_list_parts(struct repository *r, uint64_t series)
{
	char folder[MANIFEST_NAME_MAX];

	r->inventory.tier = series;
	r->inventory.part_count = 0;
	manifest_part_name(series, 0, folder);
	strrchr(folder, '/')[1] = 0;
	return list_folder(r, folder);
}

enum vs_err repository_choose_series(struct repository *r, uint64_t series)
{
	struct inventory *v = &r->inventory;
	size_t kept = 0;

	for (size_t i = 0; i < v->backup_count; i++)
		if (v->backup[i].id.tier == series)
			v->backup[kept++] = v->backup[i];
	v->backup_count = kept;
	return repository_list_parts(r, series);
}

/* --- manifests and parts; one mismatch may be a fault of the network, so they get two reads --- */

enum vs_err repository_get_manifest(struct repository *r, const struct listed_backup *listed,
				    struct manifest *out)
{
	char name[MANIFEST_NAME_MAX];
	enum vs_err err = VS_ERR_BAD_SNAPSHOT;

	manifest_name(&listed->id, name);
	for (uint32_t reads = 0; reads < 2 && err == VS_ERR_BAD_SNAPSHOT; reads++) {
		struct blob object;

		manifest_fini(out);
		err = get(r, name, listed->object_len, &object);
		if (!err)
			err = manifest_open(out, r->keys, name, object);
		free(object.p);
		err = blame(r, name, err);
	}
	return err;
}

enum vs_err repository_get_part(struct repository *r, uint64_t series,
				const struct manifest_part *part, struct blob *out)
{
	char name[MANIFEST_NAME_MAX];
	struct blob unwanted = {NULL, 0};
	enum vs_err err = VS_ERR_BAD_SNAPSHOT;

	manifest_part_name(series, part->nonce, name);
	for (uint32_t reads = 0; reads < 2 && err == VS_ERR_BAD_SNAPSHOT; reads++) {
		struct blob object;

		err = get(r, name, part->object_len, &object);
		if (!err)
			err = manifest_open_part(part, r->keys, name, object,
						 out ? out : &unwanted);
		free(object.p);
		err = blame(r, name, err);
	}
	free(unwanted.p);
	return err;
}

enum vs_err repository_touch_part(struct repository *r, uint64_t series,
				  const struct manifest_part *part)
{
	char name[MANIFEST_NAME_MAX];
	struct blob byte;
	enum vs_err err;

	manifest_part_name(series, part->nonce, name);
	err = get(r, name, 1, &byte);
	free(byte.p);
	return blame(r, name, err);
}

bool repository_has_part(const struct repository *r, const struct manifest_part *part)
{
	const struct listed_part *listed = inventory_part(&r->inventory, part->nonce);

	return listed && listed->object_len == part->object_len && !listed->is_archived;
}

enum vs_err repository_check(struct repository *r, const struct listed_backup *listed,
			     uint64_t first, uint64_t last)
{
	struct manifest m = {.part = NULL};
	enum vs_err err = repository_get_manifest(r, listed, &m);

	vs_assert(listed->id.tier == r->inventory.tier);
	for (size_t i = 0; !err && i < m.count; i++) {
		const struct manifest_part *part = &m.part[i];
		struct listed_part *found = inventory_part(&r->inventory, part->nonce);

		if ((found && found->used) ||
		    (repository_has_part(r, part) && (part->nonce < first || part->nonce > last)))
			continue;
		err = repository_step(r, 0, 0);
		if (!err)
			err = repository_get_part(r, listed->id.tier, part, NULL);
		if (found)
			found->used = !err;
	}
	manifest_fini(&m);
	return err;
}
