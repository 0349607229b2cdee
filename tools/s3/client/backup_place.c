#include "tools/s3/client/backup_place.h"

#include "engine/tier/bucket/bucket_reply.h"
#include "tools/common/directory_store.h"
#include "tools/s3/client/s3.h"

#include <stdio.h>

bool backup_place_is_full(const char *why)
{
	return bytes_starts(bytes_text(why), bytes_text(BUCKET_FULL)) ||
	       bytes_starts(bytes_text(why), bytes_text(DIRECTORY_FULL));
}

enum vs_err backup_place_open(const struct objstore_address *place, uint32_t timeout_ms,
			      const atomic_bool *stop, struct objstore **out)
{
	struct objstore_address folder = *place;

	if (!backup_place_is_bucket(place->url))
		return directory_store_open(place->url, BACKUP_PLACE_FOLDER, out);
	if (snprintf(folder.url, sizeof folder.url, "%s/" BACKUP_PLACE_FOLDER, place->url) >=
	    (int)sizeof folder.url)
		return VS_ERR_NAMETOOLONG;
	return s3_open(NULL, &folder, timeout_ms, stop, out);
}
