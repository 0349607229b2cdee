#include "tools/admin/restore_volume.h"

#include "tools/control/serve_volume.h"

#include <inttypes.h>
#include <stdio.h>

#define PRIVATE_FILES 3u /* the private directory, and the two above the files in it */

static enum admin_exit call(struct admin_client *c, const char *command, const char *name,
			    struct volume_usage limit)
{
	struct admin_request r;
	struct admin_frame f;

	admin_request_init(&r, command, false);
	admin_put_text(&r.w, "name", name);
	admin_put_number(&r.w, "size_bytes", limit.bytes);
	admin_put_number(&r.w, "max_files", limit.files);
	return admin_call(c, &r, &f);
}

enum admin_exit restore_volume_create(struct admin_client *c, const struct volume *v)
{
	struct volume_usage limit = v->limit;

	if (limit.bytes < VOLUME_SIZE_MAX / 2)
		limit.bytes += limit.bytes / 8 + VOLUME_SIZE_MIN;
	if (limit.files < UINT64_MAX - PRIVATE_FILES)
		limit.files += PRIVATE_FILES;
	return call(c, "volume_create", v->name, limit);
}

enum admin_exit restore_volume_limit(struct admin_client *c, const struct volume *v)
{
	const enum admin_exit rc = call(c, "volume_resize", v->name, v->limit);
	char files[24] = "none";

	if (v->limit.files != UINT64_MAX)
		snprintf(files, sizeof files, "%" PRIu64, v->limit.files);
	if (rc)
		admin_say("the volume %s has higher limits than in the backup, which has "
			  "--size %" PRIu64 " --files %s; see veristore-admin volume resize",
			  v->name, v->limit.bytes, files);
	return rc;
}
