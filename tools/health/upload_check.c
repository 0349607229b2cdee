#include "tools/health/upload_check.h"

#include "engine/manifest/manifest.h"
#include "tools/s3/client/s3.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define FIRST_WAIT_NS UINT64_C(5000000000)
#define POLL_US 5000u
#define EVERY_NS UINT64_C(60000000000)
#define TIMEOUT_MS 3000u

/* The prefixes of all names that the tier writes.  It overlooks objects with other endings. */
enum folder { PACKS, PARTS, MANIFESTS, MARKERS, FOLDERS };
_Static_assert(FOLDERS == UPLOAD_CHECK_FOLDERS, "one state for each");

static const char *prefix_of(enum folder folder, uint64_t tier_id, char out[PACK_NAME_MAX])
{
	static const char *const names[FOLDERS] = {
		[PACKS] = "packs", [PARTS] = "metadata", [MARKERS] = "owners"};

	if (folder == MANIFESTS)
		snprintf(out, PACK_NAME_MAX, MANIFEST_FOLDER "%016" PRIx64, tier_id);
	else
		snprintf(out, PACK_NAME_MAX, "%016" PRIx64 "/%s/", tier_id, names[folder]);
	return out;
}

/*
 * A policy can treat each folder differently.  Only a marker's folder gets a real upload, and only
 * until the server keeps one.  A folder that keeps even the other kind gets no more.
 */
static enum s3_upload try_folder(struct upload_check *u, struct objstore *bucket, enum folder f,
				 const char *name, const char **cause)
{
	const bool stores = f == MARKERS && u->probe[f] == UPLOAD_PROBE_ANY;
	enum s3_upload result = S3_UPLOAD_WORKS;

	if (u->probe[f] != UPLOAD_PROBE_NONE)
		result = s3_try_upload(bucket, name, stores, cause);
	if (result == S3_UPLOAD_KEPT)
		u->probe[f] = stores ? UPLOAD_PROBE_WRONG_CHECKSUM : UPLOAD_PROBE_NONE;
	return result;
}

static void try_uploads(struct upload_check *u, struct store *s, struct objstore *bucket,
			uint64_t tier_id)
{
	char prefix[PACK_NAME_MAX], name[2 * PACK_NAME_MAX];
	enum s3_upload result = S3_UPLOAD_WORKS;
	const char *cause = NULL;

	for (enum folder f = 0; f < FOLDERS && !cause; f++) {
		snprintf(name, sizeof name, "%sprobe-%" PRIu64, prefix_of(f, tier_id, prefix),
			 store_now_ns(s));
		result = try_folder(u, bucket, f, name, &cause);
	}
	u->failures = cause ? u->failures + 1 : 0;
	if (result != S3_UPLOAD_FAILED || u->failures >= OBJSTORE_FAILING_AFTER)
		u->problem = cause;
	if (!cause)
		u->upload_due_ns = store_mono_ns(s) + EVERY_NS;
}

/* An answer stands until another one is complete. */
static void find_expiry(struct upload_check *u, struct objstore *bucket, uint64_t tier_id)
{
	char prefix[PACK_NAME_MAX];
	bool expires = false;

	for (enum folder f = 0; f < MARKERS && !expires; f++)
		if (s3_find_expiry(bucket, prefix_of(f, tier_id, prefix), &expires))
			return;
	u->expires = expires;
	u->certificate_expiry_s = s3_overdue_certificate_s(bucket);
	u->clock_ahead_s = s3_clock_ahead_s(bucket);
}

void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier,
		       bool may_upload)
{
	const uint64_t now_ns = store_mono_ns(s), before = u->credentials;
	const atomic_bool stop = false;
	struct objstore *bucket;

	/* Health reports these by itself. */
	if (tier->state.mode != TIER_ACTIVE || *tier->error) {
		u->problem = NULL;
		u->expires = false;
		u->certificate_expiry_s = 0;
		u->clock_ahead_s = 0;
		u->expiry_due_ns = 0;
		return;
	}
	if (!u->began_ns)
		u->began_ns = now_ns;
	u->credentials = s3_credentials_hash();
	if (u->credentials != before) {
		u->upload_due_ns = u->expiry_due_ns = now_ns;
		memset(u->probe, 0, sizeof u->probe);
	}
	/* The bucket of a copy may be another store's (E45). */
	may_upload &= !tier->copy;
	if (!may_upload)
		u->problem = NULL;
	may_upload &= now_ns >= u->upload_due_ns;
	if ((!may_upload && now_ns < u->expiry_due_ns) ||
	    s3_open(NULL, &tier->state.address, TIMEOUT_MS, &stop, &bucket))
		return;
	if (may_upload)
		try_uploads(u, s, bucket, tier->state.id);
	if (now_ns >= u->expiry_due_ns) {
		find_expiry(u, bucket, tier->state.id);
		u->expiry_due_ns = now_ns + EVERY_NS;
	}
	bucket->close(bucket);
	if (!may_upload || !u->failures || u->problem)
		u->has_result = true;
}

void upload_check_detached(struct upload_check *u, struct store *s,
			   const struct objstore_address *given)
{
	struct tier_config config = {.address = *given, .timeout_ms = TIMEOUT_MS, .open = s3_open};
	char why[OBJSTORE_WHY_MAX];
	const atomic_bool stop = false;

	if (!*config.address.region)
		s3_default_region(config.address.region, sizeof config.address.region);
	u->refuses_start = tier_check_bucket(s, &config, &stop, why) == VS_ERR_TIER_REFUSED;
}

bool upload_check_is_pending(const struct upload_check *u, const struct tier_status *tier)
{
	return !u->has_result && tier->state.mode == TIER_ACTIVE && !*tier->error;
}

void upload_check_await(const struct upload_check *u, struct store *s)
{
	const uint64_t end_ns = (u->began_ns ? u->began_ns : store_mono_ns(s)) + FIRST_WAIT_NS;

	while (!u->has_result && store_mono_ns(s) < end_ns)
		usleep(POLL_US);
}
