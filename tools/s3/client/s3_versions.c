#include "tools/s3/client/s3_versions.h"

#include "tools/s3/client/s3_int.h"

#include <stdio.h>
#include <stdlib.h>

#define HTTP_FORBIDDEN 403

struct view {
	struct objstore objects; /* first, since that is what callers have */
	struct objstore *bucket;
};

static struct objstore *bucket_of(const struct objstore *o)
{
	return ((const struct view *)o)->bucket;
}

struct search {
	const char *name;
	char listed[S3_VERSION_MAX], first[S3_VERSION_MAX];
	uint64_t len; /* of the first */
};

static void note_version(void *search, const char *name, uint64_t len)
{
	struct search *s = search;

	if (strcmp(name, s->name) != 0)
		return;
	memcpy(s->first, s->listed, sizeof s->first);
	s->len = len;
}

static enum vs_err get_first(struct objstore *o, const char *name, uint32_t off, void *buf,
			     uint32_t len, char *why)
{
	struct search s = {.name = name};
	struct objstore_listing listing = {.prefix = name, .each = note_version, .arg = &s};
	enum vs_err err;

	do
		err = s3_list_versions(bucket_of(o), &listing, s.listed, why);
	while (!err && *listing.token);
	if (err || s.len < (uint64_t)off + len)
		return err ? err : VS_ERR_NOENT;
	return s3_get_version(bucket_of(o), name, *s.first ? s.first : "null", off, buf, len, why);
}

static enum vs_err list_all(struct objstore *o, struct objstore_listing *listing, char *why)
{
	return s3_list_versions(bucket_of(o), listing, NULL, why);
}

static enum vs_err refuse_removal(struct objstore *o, const char *name, char *why)
{
	(void)o;
	snprintf(why, OBJSTORE_WHY_MAX, "the first version of %.100s cannot be changed", name);
	return VS_ERR_TIER_REFUSED;
}

static enum vs_err refuse_upload(struct objstore *o, const char *name, struct bytes data,
				 bool *confirmed, char *why)
{
	(void)data;
	*confirmed = false;
	return refuse_removal(o, name, why);
}

static void close_view(struct objstore *o)
{
	bucket_of(o)->close(bucket_of(o));
	free(o);
}

enum vs_err s3_versions_read_first(struct objstore **bucket)
{
	struct view *v = malloc(sizeof *v);

	if (!v)
		return VS_ERR_NOMEM;
	*v = (struct view){.objects = {.put = refuse_upload,
				       .get = get_first,
				       .remove = refuse_removal,
				       .list = list_all,
				       .close = close_view},
			   .bucket = *bucket};
	*bucket = &v->objects;
	return VS_OK;
}

/* NULL: a request has failed. */
static const char *try_to_destroy(struct objstore *bucket, const char *name)
{
	char version[S3_VERSION_MAX], why[OBJSTORE_WHY_MAX];
	long status = 0;

	if (s3_put_version(bucket, name, version, why))
		return NULL;
	if (!*version)
		return "not protected: the bucket keeps no versions";
	if (!s3_remove_version(bucket, name, version, &status, why))
		return "not protected: this key can delete versions";
	return status == HTTP_FORBIDDEN ? "protected: this key cannot delete versions" : NULL;
}

const char *s3_versions_protection(struct objstore *bucket, const char *name)
{
	const char *answer = NULL;

	for (uint32_t n = 0; !answer && n < OBJSTORE_FAILING_AFTER; n++)
		answer = try_to_destroy(bucket, name);
	return answer ? answer : "unknown: the server has failed the test";
}
