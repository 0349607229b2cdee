/* Opening the place of the schedule with its keys. */
#include "engine/repository/series.h"
#include "engine/tier/pack/pack.h"
#include "tools/common/key_file.h"
#include "tools/control/backup_site.h"

#include <stdio.h>

#define NS_PER_S UINT64_C(1000000000)

uint64_t backup_site_now_s(const struct backup_site *site)
{
	return keyspace_agreed_ns(store_keyspace(site->store)) / NS_PER_S;
}

static enum vs_err choose_key(struct backup_visit *v)
{
	const struct keyring *tier_keys = v->site->tier_keys;
	struct tier_state tier;
	enum vs_err err;

	v->repository.keys = tier_keys;
	if (*v->schedule.key_file) {
		if (!key_file_load(v->schedule.key_file, &v->own_keys, v->why, sizeof v->why))
			return VS_ERR_NO_KEY;
		v->repository.keys = v->own_keys;
		v->key_id = keyring_id(v->own_keys, 0);
		return VS_OK;
	}
	if (v->schedule.is_plain)
		return VS_OK;
	err = tier_state_get(v->site->store, NULL, &tier);
	if (err)
		return err;
	/* A tier that is about to be attached, encrypted or rotated gets the first key too. */
	v->key_id = tier.mode != TIER_NONE && tier.key[0].id ? tier.key[0].id
							     : keyring_id(tier_keys, 0);
	return !v->key_id || keyring_has(tier_keys, v->key_id) ? VS_OK : VS_ERR_NO_KEY;
}

enum vs_err backup_visit_begin(struct backup_visit *v, const struct vs_progress *progress)
{
	const struct backup_site *site = v->site;
	enum vs_err err;

	v->repository = (struct repository){.progress = progress,
					    .retry_for_ms = site->timeout_ms,
					    .first_retry_for_ms = site->timeout_ms,
					    .threads = site->threads};
	err = choose_key(v);
	if (!err)
		err = site->open(site->arg, &v->schedule.place, &v->repository.objects);
	if (!err)
		err = repository_list(&v->repository);
	if (err || !series_is_absent(&v->schedule, &v->repository.inventory))
		return err;
	snprintf(v->why, sizeof v->why, "%s", SERIES_ABSENT);
	return VS_ERR_STALE;
}

void backup_visit_end(struct backup_visit *v)
{
	repository_fini(&v->repository);
	keyring_free(v->own_keys);
}

void backup_visit_explain(struct backup_visit *v, enum vs_err err)
{
	if (*v->why)
		return;
	if (*v->repository.why &&
	    (err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED || err == VS_ERR_BAD_SNAPSHOT))
		snprintf(v->why, sizeof v->why, "%s", v->repository.why);
	else if (err == VS_ERR_NO_KEY && !v->own_keys && !v->site->tier_keys)
		snprintf(v->why, sizeof v->why,
			 "the backups are encrypted, but the daemon has no key; give 'backup "
			 "schedule' the option --key or --no-encrypt");
	else
		v->site->explain(v->site->arg, err, v->why);
	if (!*v->why)
		snprintf(v->why, sizeof v->why, "%s", vs_err_text(err));
}
