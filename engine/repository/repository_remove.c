/* Deleting backups.  A refusal concerns one object, so the others are still deleted. */
#include "engine/repository/pipeline.h"

enum vs_err repository_remove_expired(struct repository *r)
{
	struct inventory *v = &r->inventory;
	char why[OBJSTORE_WHY_MAX] = "";
	enum vs_err result = VS_OK;
	size_t left = 0;

	for (size_t i = 0; i < v->backup_count; i++) {
		char name[MANIFEST_NAME_MAX];
		enum vs_err err;

		if (v->backup[i].is_expired && (!result || result == VS_ERR_TIER_REFUSED)) {
			manifest_name(&v->backup[i].id, name);
			err = repository_step(r, 0, 0);
			if (!err && !(err = repository_remove(r, name)))
				continue;
			result = err;
			memcpy(why, r->why, sizeof why);
		}
		v->backup[left++] = v->backup[i];
	}
	v->backup_count = left;
	memcpy(r->why, why, sizeof why);
	return result;
}

static enum vs_err mark_used(struct repository *r, const struct listed_backup *b)
{
	struct manifest m = {.part = NULL};
	enum vs_err err = repository_step(r, 0, 0);

	if (!err)
		err = repository_get_manifest(r, b, &m);
	for (size_t i = 0; !err && i < m.count; i++) {
		struct listed_part *part = inventory_part(&r->inventory, m.part[i].nonce);

		if (part)
			part->used = true;
	}
	manifest_fini(&m);
	return err == VS_ERR_TIER_REFUSED && b->is_archived ? VS_ERR_NOENT : err;
}

struct refusal {
	atomic_bool is_noted;
	char why[OBJSTORE_WHY_MAX]; /* of the first */
};

static enum vs_err remove_part(void *refusal, struct repository *r, struct part_job *job)
{
	struct refusal *first = refusal;
	char name[MANIFEST_NAME_MAX];
	enum vs_err err;

	manifest_part_name(r->inventory.tier, job->part.nonce, name);
	err = repository_remove(r, name);
	if (err == VS_ERR_TIER_REFUSED && !atomic_exchange(&first->is_noted, true))
		memcpy(first->why, r->why, sizeof first->why);
	return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

enum vs_err repository_remove_unused(struct repository *r)
{
	struct inventory *v = &r->inventory;
	struct refusal refusal = {.is_noted = false};
	struct pipeline *p = NULL;
	enum vs_err err = VS_OK;

	for (size_t i = 0; i < v->part_count; i++)
		v->part[i].used = false;
	for (size_t i = 0; !err && i < v->backup_count; i++)
		err = mark_used(r, &v->backup[i]);
	if (err)
		return repository_is_unusable(err) ? VS_OK : err;
	err = pipeline_open(r, remove_part, NULL, &refusal, &p);
	for (size_t i = 0; !err && i < v->part_count; i++)
		if (!v->part[i].used && !(err = repository_step(r, 0, 0)))
			err = pipeline_add(p, (struct part_job){.part.nonce = v->part[i].nonce});
	err = pipeline_close(p, err);
	if (err || !refusal.is_noted)
		return err;
	memcpy(r->why, refusal.why, sizeof r->why);
	return VS_ERR_TIER_REFUSED;
}
