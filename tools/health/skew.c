#include "tools/health/skew.h"

#include "engine/base/expiry.h"
#include "tools/common/human.h"

#include <inttypes.h>
#include <stdio.h>

#define S3_SKEW_S 2      /* sync tools notice far less than schedules do */
#define BUCKET_SKEW_S 60 /* more than a slow reply explains */

bool skew_from_cluster(int64_t ahead_s, char text[SKEW_TEXT_MAX])
{
	char skew[HUMAN_MAX];

	if (imaxabs(ahead_s) < EXPIRY_SKEW_S)
		return false;
	snprintf(text, SKEW_TEXT_MAX, "%s %s the cluster's",
		 human_seconds((uint64_t)imaxabs(ahead_s), skew),
		 ahead_s > 0 ? "ahead of" : "behind");
	return true;
}

bool skew_from_bucket(int64_t ahead_s, char text[SKEW_TEXT_MAX])
{
	char skew[HUMAN_MAX];

	if (imaxabs(ahead_s) < BUCKET_SKEW_S)
		return false;
	snprintf(text, SKEW_TEXT_MAX,
		 "the clock of this S3 endpoint is %s %s that of the tier's server",
		 human_seconds((uint64_t)imaxabs(ahead_s), skew),
		 ahead_s > 0 ? "ahead of" : "behind");
	return true;
}

bool skew_in_dispute(const struct node_dispute *d, bool serves_s3, char text[SKEW_TEXT_MAX])
{
	char skew[HUMAN_MAX];

	if (d->skew_s < (serves_s3 ? S3_SKEW_S : EXPIRY_SKEW_S))
		return false;
	snprintf(text, SKEW_TEXT_MAX,
		 "the clocks of nodes %u and %u differ by %s, and no majority agrees on the time",
		 d->ahead < d->behind ? d->ahead : d->behind,
		 d->ahead < d->behind ? d->behind : d->ahead, human_seconds(d->skew_s, skew));
	return true;
}
