#include "tools/s3/server/copy_audience.h"

static enum vs_err VS_MUST_USE restrict_by(struct sink *s, const struct files_attr *attr,
					   uint32_t access)
{
	return files_restrict_audience(s->actor->fs, attr, access, &s->audience);
}

enum vs_err copy_audience_restrict(struct sink *s, const struct files_attr *file,
				   struct copy_name from, struct copy_name to)
{
	struct fs *fs = s->actor->fs;
	bool is_shared = from.bucket == to.bucket;
	struct files_attr dir;
	enum vs_err err = files_stat(fs, from.bucket, &dir);

	if (!err && !is_shared)
		err = restrict_by(s, &dir, VFS_MAY_SEARCH);
	for (const char *name = from.key, *end; !err && (end = strchr(name, '/')) && end[1];
	     name = end + 1) {
		is_shared = is_shared && !strncmp(from.key, to.key, (size_t)(end + 1 - from.key));
		err = files_find(fs, dir.id, bytes_of(name, (size_t)(end - name)), &dir);
		if (!err && !is_shared)
			err = restrict_by(s, &dir, VFS_MAY_SEARCH);
	}
	if (!err)
		err = restrict_by(s, file, VFS_MAY_READ);
	return err == VS_ERR_NOENT || err == VS_ERR_NOTDIR ? VS_ERR_STALE : err;
}
