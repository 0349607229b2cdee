#include "tools/server/upload_check.h"

#include "engine/manifest/manifest.h"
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
	if (!u->denied)
		u->upload_due_ns =
			result == S3_UPLOAD_KEPT ? UINT64_MAX : store_mono_ns(s) + EVERY_NS;
}

/* An answer stands until another one is complete. */
static void find_expiry(struct upload_check *u, struct objstore *bucket, uint64_t tier_id)
{
	char prefix[3][PACK_NAME_MAX];
	bool expires = false;

	snprintf(prefix[0], sizeof *prefix, "%016" PRIx64 "/packs/", tier_id);
	snprintf(prefix[1], sizeof *prefix, "%016" PRIx64 "/metadata/", tier_id);
	snprintf(prefix[2], sizeof *prefix, MANIFEST_FOLDER "%016" PRIx64, tier_id);
	for (uint32_t n = 0; n < 3 && !expires; n++)
		if (s3_find_expiry(bucket, prefix[n], &expires))
			return;
	u->expires = expires;
}

void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier,
		       bool may_upload)
{
	const uint64_t now_ns = store_mono_ns(s), before = u->credentials;
	const atomic_bool stop = false;
	struct objstore *bucket;

	/* Health reports these by itself. */
	if (tier->state.mode != TIER_ACTIVE || *tier->error) {
		u->denied = u->expires = false;
		u->expiry_due_ns = 0;
		return;
	}
	u->credentials = s3_credentials_hash();
	if (!u->upload_due_ns)
		u->upload_due_ns = now_ns + FIRST_NS;
	else if (u->credentials != before)
		u->upload_due_ns = u->expiry_due_ns = now_ns;
	/* The bucket of a copy may be another store's (E45). */
	may_upload &= !tier->copy;
	if (!may_upload)
		u->denied = false;
	may_upload &= now_ns >= u->upload_due_ns;
	if ((!may_upload && now_ns < u->expiry_due_ns) ||
	    s3_open(NULL, &tier->state.address, TIMEOUT_MS, &stop, &bucket))
		return;
	if (may_upload)
		try_upload(u, s, bucket, tier->state.id);
	if (now_ns >= u->expiry_due_ns) {
		find_expiry(u, bucket, tier->state.id);
		u->expiry_due_ns = now_ns + EVERY_NS;
	}
	bucket->close(bucket);
}
