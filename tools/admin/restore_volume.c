#include "tools/admin/restore_volume.h"

#include "engine/volume/volume_view.h"
#include "tools/control/serve_volume.h"

#include <inttypes.h>
#include <stdio.h>

static enum admin_exit call(struct admin_client *c, const char *command, const struct volume *v)
{
	struct admin_request r;
	struct admin_frame f;

	admin_request_init(&r, command, false);
	admin_put_text(&r.w, "name", v->name);
	admin_put_number(&r.w, "size_bytes", v->limit.bytes);
	admin_put_number(&r.w, "max_files", v->limit.files);
	admin_put_number(&r.w, "max_snapshot_bytes", v->snapshot_limit);
	admin_put_number(&r.w, "at_least_usage", 1);
	return admin_call(c, &r, &f);
}

enum admin_exit restore_volume_create(struct admin_client *c, const struct volume *v)
{
	struct volume unlimited = *v;

	unlimited.limit = (struct volume_usage){.bytes = VOLUME_SIZE_MAX, .files = UINT64_MAX};
	unlimited.snapshot_limit = UINT64_MAX;
	return call(c, "volume_create", &unlimited);
}

enum admin_exit restore_volume_limit(struct admin_client *c, const struct volume *v)
{
	const enum admin_exit rc = call(c, "volume_resize", v);
	char files[24] = "none";

	if (v->limit.files != UINT64_MAX)
		snprintf(files, sizeof files, "%" PRIu64, v->limit.files);
	if (rc)
		admin_say("the volume %s has higher limits than in the backup, which has "
			  "--size %" PRIu64 " --files %s; see veristore-admin volume resize",
			  v->name, v->limit.bytes, files);
	return rc;
}

enum admin_exit restore_volume_tenant(struct admin_client *c, const struct volume *v)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "volume_inherit", false);
	admin_put_text(&r.w, "name", v->name);
	admin_put_number(&r.w, "former", volume_tag(v->id, v->created_ns));
	rc = admin_call(c, &r, &f);
	if (rc || !admin_number(&f, "done"))
		admin_say("a tenant of the volume %s needs a new certificate and new S3 keys%s",
			  v->name, rc ? "" : ", because the upgrade is not finished");
	return rc;
}
