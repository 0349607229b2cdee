#include "tools/server/upload_check.h"

#include "tools/s3/s3.h"

#include <inttypes.h>
#include <stdio.h>

#define FIRST_NS UINT64_C(20000000000)
#define EVERY_NS UINT64_C(60000000000)
#define TIMEOUT_MS 3000u

static void try_upload(struct upload_check *u, struct store *s, struct objstore *bucket,
		       uint64_t tier_id)
{
	char name[PACK_NAME_MAX];
	enum s3_upload result;

	snprintf(name, sizeof name, "%016" PRIx64 "/probes/%" PRIu64, tier_id, store_now_ns(s));
	result = s3_try_upload(bucket, name);
	u->denied = result == S3_UPLOAD_DENIED;
	u->keeps_probes = result == S3_UPLOAD_KEPT;
}

static void find_expiry(struct upload_check *u, struct objstore *bucket, uint64_t tier_id)
{
	char prefix[PACK_NAME_MAX];
	bool expires;

	snprintf(prefix, sizeof prefix, "%016" PRIx64 "/packs/", tier_id);
	if (!s3_find_expiry(bucket, prefix, &expires))
		u->expires = expires;
}

void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier)
{
	const uint64_t now_ns = store_mono_ns(s), before = u->credentials;
	const atomic_bool stop = false;
	struct objstore *bucket;

	/* Health reports these by itself, and the bucket may be another store's (E45). */
	if (tier->state.mode != TIER_ACTIVE || *tier->error || tier->copy) {
		u->denied = u->expires = false;
		return;
	}
	u->credentials = s3_credentials_hash();
	if (!u->due_ns) {
		u->due_ns = now_ns + FIRST_NS;
	} else if (u->credentials != before) {
		u->due_ns = now_ns;
		u->keeps_probes = false;
	}
	if (now_ns < u->due_ns || s3_open(NULL, &tier->state.address, TIMEOUT_MS, &stop, &bucket))
		return;
	if (!u->keeps_probes)
		try_upload(u, s, bucket, tier->state.id);
	find_expiry(u, bucket, tier->state.id);
	bucket->close(bucket);
	if (!u->denied)
		u->due_ns = now_ns + EVERY_NS;
}
