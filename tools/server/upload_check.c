#include "tools/server/upload_check.h"

#include "tools/s3/s3.h"

#include <inttypes.h>
#include <stdio.h>

#define FIRST_NS UINT64_C(20000000000)
#define EVERY_NS UINT64_C(60000000000)
#define TIMEOUT_MS 3000u

void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier)
{
	const uint64_t now_ns = store_mono_ns(s), before = u->credentials;
	const atomic_bool stop = false;
	char name[PACK_NAME_MAX];
	struct objstore *bucket;
	enum s3_upload result;

	/* Health reports these by itself, and the bucket may be another store's (E45). */
	if (tier->state.mode != TIER_ACTIVE || *tier->error || tier->copy) {
		u->denied = false;
		return;
	}
	u->credentials = s3_credentials_hash();
	if (!u->due_ns)
		u->due_ns = now_ns + FIRST_NS;
	else if (u->credentials != before)
		u->due_ns = now_ns;
	if (now_ns < u->due_ns || s3_open(NULL, &tier->state.address, TIMEOUT_MS, &stop, &bucket))
		return;
	snprintf(name, sizeof name, "%016" PRIx64 "/probes/%" PRIu64, tier->state.id,
		 store_now_ns(s));
	result = s3_try_upload(bucket, name);
	bucket->close(bucket);
	u->denied = result == S3_UPLOAD_DENIED;
	if (!u->denied)
		u->due_ns = result == S3_UPLOAD_KEPT ? UINT64_MAX : now_ns + EVERY_NS;
}
