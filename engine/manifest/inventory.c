#include "engine/manifest/inventory.h"

#include "engine/base/array.h"

#include <stdlib.h>

void inventory_fini(struct inventory *v)
{
	free(v->backup);
	free(v->part);
	*v = (struct inventory){.tier = v->tier};
}

void inventory_add(struct inventory *v, const char *name, uint64_t len, bool is_archived,
		   uint64_t stored_s)
{
	struct backup_id id;
	uint64_t nonce;

	if (manifest_part_name_parse(v->tier, name, &nonce)) {
		v->failed |= !array_reserve(v->part, v->part_cap, v->part_count + 1);
		if (!v->failed)
			v->part[v->part_count++] =
				(struct listed_part){nonce, len, is_archived, false};
	} else if (manifest_name_parse(name, &id) && (!v->tier || id.tier == v->tier) && len &&
		   len <= MANIFEST_BYTES_MAX) {
		if (v->backup_count && !memcmp(&v->backup[v->backup_count - 1].id, &id, sizeof id))
			v->backup_count--;
		v->failed |= !array_reserve(v->backup, v->backup_cap, v->backup_count + 1);
		if (!v->failed)
			v->backup[v->backup_count++] =
				(struct listed_backup){id, (uint32_t)len, is_archived, false,
						       stored_s};
	}
}

static int compare(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

static int by_number(const void *a, const void *b)
{
	const struct backup_id *x = &((const struct listed_backup *)a)->id;
	const struct backup_id *y = &((const struct listed_backup *)b)->id;

	if (x->tier != y->tier)
		return compare(x->tier, y->tier);
	return x->number != y->number ? compare(x->number, y->number)
				      : compare(x->time_s, y->time_s);
}

static int by_nonce(const void *a, const void *b)
{
	return compare(((const struct listed_part *)a)->nonce,
		       ((const struct listed_part *)b)->nonce);
}

enum vs_err inventory_finish(struct inventory *v)
{
	if (v->backup_count)
		qsort(v->backup, v->backup_count, sizeof *v->backup, by_number);
	if (v->part_count)
		qsort(v->part, v->part_count, sizeof *v->part, by_nonce);
	return v->failed ? VS_ERR_NOMEM : VS_OK;
}

const struct listed_backup *inventory_backup(const struct inventory *v, uint64_t nonce)
{
	for (size_t i = 0; i < v->backup_count; i++)
		if (v->backup[i].id.nonce == nonce)
			return &v->backup[i];
	return NULL;
}

struct listed_part *inventory_part(const struct inventory *v, uint64_t nonce)
{
	const struct listed_part wanted = {.nonce = nonce};

	return v->part_count ? bsearch(&wanted, v->part, v->part_count, sizeof wanted, by_nonce)
			     : NULL;
}
