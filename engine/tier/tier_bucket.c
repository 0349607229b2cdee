/* Requests to the bucket: retries, verification of uploads, and the record of failures. */
#include "engine/tier/tier_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ATTEMPTS 5u
#define FAILING_AFTER 3u /* transient failures in a row */
#define BACKOFF_MS 25u
#define BACKOFF_DOUBLINGS 6u
#define VERIFY_BYTES (1u << 20)

enum vs_err bucket_note(struct tier *t, enum tier_activity activity, enum vs_err err,
			const char *why)
{
	struct tier_failure *f = &t->failure[activity];
	bool before = bucket_failing(t, NULL);

	if (t->stop)
		return err;
	mutex_lock(&t->mutex);
	if (!err || err == VS_ERR_NOENT)
		f->count = 0;
	else if (f->count < FAILING_AFTER)
		f->count = err == VS_ERR_TIER_DOWN ? f->count + 1 : FAILING_AFTER;
	if (f->count)
		snprintf(f->why, sizeof f->why, "%s", *why ? why : vs_err_text(err));
	mutex_unlock(&t->mutex);
	if (!before && err && bucket_failing(t, NULL))
		tier_say(t, TIER_EVENT_ERROR, "cannot use the object store: %s", why);
	if (before && !bucket_failing(t, NULL))
		tier_say(t, TIER_EVENT_INFO, "the object store works again");
	return err;
}

bool bucket_is_wrong(struct tier *t)
{
	bool wrong;

	mutex_lock(&t->mutex);
	wrong = t->failure[TIER_IDENTIFYING].count > 0;
	mutex_unlock(&t->mutex);
	return wrong;
}

bool bucket_hinders_uploads(struct tier *t)
{
	bool failed;

	mutex_lock(&t->mutex);
	failed = t->failure[TIER_READING].count || t->failure[TIER_WRITING].count ||
		 t->failure[TIER_IDENTIFYING].count;
	mutex_unlock(&t->mutex);
	return failed;
}

bool bucket_failing(struct tier *t, char *why)
{
	bool failing = false;

	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < TIER_ACTIVITIES && !failing; i++) {
		failing = t->failure[i].count >= FAILING_AFTER;
		if (failing && why)
			memcpy(why, t->failure[i].why, OBJSTORE_WHY_MAX);
	}
	mutex_unlock(&t->mutex);
	return failing;
}

uint32_t bucket_backoff_ms(struct tier *t, uint32_t failures)
{
	uint32_t ms = BACKOFF_MS << (failures < BACKOFF_DOUBLINGS ? failures : BACKOFF_DOUBLINGS);

	if (ms > t->config.timeout_ms / 8)
		ms = t->config.timeout_ms / 8 + 1;
	return ms / 2 + (uint32_t)(tier_random(t) % ms);
}

bool bucket_retry(struct tier *t, enum vs_err err, uint32_t *attempts)
{
	return err == VS_ERR_TIER_DOWN && ++*attempts < ATTEMPTS &&
	       tier_sleep(t, bucket_backoff_ms(t, *attempts));
}

/* Clients of earlier tiers may still be in use, so they live until tier_close. */
static enum vs_err client(struct tier *t, struct tier_client *out)
{
	struct tier_client *c = NULL;
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (err || st.mode == TIER_NONE)
		return err ? err : VS_ERR_NOENT;
	/* A node may reach the same bucket through an endpoint of its own. */
	if (!strcmp(t->config.address.url, st.address.url))
		st.address = t->config.address;
	mutex_lock(&t->mutex);
	if (!t->client || t->client->id != st.id) {
		c = malloc(sizeof *c);
		err = c ? t->config.open(t->config.arg, &st.address, t->config.timeout_ms, &t->stop,
					 &c->objstore)
			: VS_ERR_NOMEM;
	}
	if (c && !err) {
		c->older = t->client;
		c->id = st.id;
		t->client = c;
	}
	if (err)
		free(c);
	else
		*out = *t->client;
	mutex_unlock(&t->mutex);
	return err;
}

static enum vs_err counted(struct tier *t, enum vs_err err)
{
	t->requests++;
	t->failures += err != VS_OK;
	return err;
}

/* Read the object back from off on. */
static enum vs_err verify(struct tier *t, struct objstore *o, const char *name, struct bytes data,
			  uint32_t off, char *why)
{
	uint8_t *buf = malloc(VERIFY_BYTES);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t len, attempts = 0; !err && off < data.len; off += len, attempts = 0) {
		len = data.len - off < VERIFY_BYTES ? (uint32_t)data.len - off : VERIFY_BYTES;
		do
			err = counted(t, o->get(o, name, off, buf, len, why));
		while (bucket_retry(t, err, &attempts));
		if (!err && memcmp(buf, (const uint8_t *)data.p + off, len) != 0)
			err = VS_ERR_NOENT;
	}
	free(buf);
	if (err != VS_ERR_NOENT)
		return err;
	snprintf(why, OBJSTORE_WHY_MAX, "the server accepted an upload but does not return it");
	return VS_ERR_TIER_DOWN;
}

enum vs_err bucket_put(struct tier *t, const char *name, struct bytes data)
{
	char why[OBJSTORE_WHY_MAX] = "";
	struct tier_client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	vs_assert(data.len && !t->config.passive);
	if (err)
		return err;
	do {
		bool confirmed = false;

		err = counted(t, c.objstore->put(c.objstore, name, data, &confirmed, why));
		if (!err)
			err = verify(t, c.objstore, name, data,
				     confirmed ? (uint32_t)data.len - 1 : 0, why);
	} while (bucket_retry(t, bucket_note(t, TIER_WRITING, err, why), &attempts));
	t->uploaded_bytes += err ? 0 : data.len;
	if (c.objstore->versioned && !atomic_exchange(&t->versioned, true))
		tier_say(t, TIER_EVENT_INFO,
			 "the bucket keeps old versions: deleted packs use space until a lifecycle "
			 "rule expires noncurrent versions");
	return err;
}

enum vs_err bucket_get(struct tier *t, const struct pack_id *id, uint32_t off, void *buf,
		       uint32_t len)
{
	char why[OBJSTORE_WHY_MAX] = "", name[PACK_NAME_MAX];
	struct tier_client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	if (err)
		return err;
	pack_name(c.id, id, name);
	do
		err = counted(t, c.objstore->get(c.objstore, name, off, buf, len, why));
	while (bucket_retry(t, bucket_note(t, TIER_READING, err, why), &attempts));
	t->downloaded_bytes += err ? 0 : len;
	return err == VS_ERR_NOENT && bucket_is_wrong(t) ? VS_ERR_TIER_REFUSED : err;
}

enum vs_err bucket_remove(struct tier *t, const char *name)
{
	char why[OBJSTORE_WHY_MAX] = "";
	struct tier_client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	vs_assert(!t->config.passive);
	if (err)
		return err;
	do
		err = counted(t, c.objstore->remove(c.objstore, name, why));
	while (bucket_retry(t, bucket_note(t, TIER_DELETING, err, why), &attempts));
	return err;
}

enum vs_err bucket_list(struct tier *t, const char *folder, struct objstore_listing *listing)
{
	char why[OBJSTORE_WHY_MAX] = "", prefix[PACK_NAME_MAX];
	struct tier_client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	if (err)
		return err;
	snprintf(prefix, sizeof prefix, "%016" PRIx64 "/%s/", c.id, folder);
	listing->prefix = prefix;
	do
		err = counted(t, c.objstore->list(c.objstore, listing, why));
	while (bucket_retry(t, bucket_note(t, TIER_READING, err, why), &attempts));
	listing->prefix = NULL;
	return err;
}
