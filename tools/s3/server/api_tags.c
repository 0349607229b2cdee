/* The tags of objects and of buckets. */
#include "tools/s3/server/api.h"

#include "tools/s3/wire/tags.h"

#include <stdio.h>

#define XATTR_TAGS META_HEADER_PREFIX API_TAGS_HEADER
#define MINIO_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-._:/@ ="

static enum fault put_tagging(struct api_call *c, const char *stored)
{
	struct tags tags;
	const enum fault fault = tags_from_query(stored, &tags);

	tags_put_xml(&tags, api_xml_begin(c, "Tagging"));
	return fault ? fault : api_xml_end(c, "Tagging");
}

/* --- objects --- */

static enum fault encode(const struct tags *tags, struct text *stored)
{
	tags_put_query(tags, stored);
	if (stored->bad)
		return FAULT_UNAVAILABLE;
	return tags->count > TAGS_OF_OBJECT || stored->len > VFS_PLACE_XATTR_MAX ? FAULT_TAG
										 : FAULT_NONE;
}

static enum fault load(struct api_call *c, char stored[VFS_PLACE_XATTR_MAX + 1])
{
	return api_fault(c, meta_load_tags(&c->actor, c->source.version.attr.id, stored));
}

static enum fault set_header(struct api_call *c, struct bytes stored)
{
	meta_headers_remove(&c->headers, API_TAGS_HEADER);
	return !stored.len || meta_headers_add(&c->headers, API_TAGS_HEADER, stored)
		       ? FAULT_NONE
		       : FAULT_METADATA;
}

enum fault api_take_tags(struct api_call *c)
{
	const char *query = request_header(&c->request, API_TAGS_HEADER);
	const char *xml = c->form ? form_field(c->form, "tagging") : "";
	struct text stored = {0};
	struct tags tags;
	enum fault fault = *xml ? tags_from_xml(bytes_text(xml), &tags)
				: tags_from_query(query ? query : "", &tags);

	if (!fault)
		fault = encode(&tags, &stored);
	if (!fault)
		fault = set_header(c, text_bytes(&stored));
	text_fini(&stored);
	return fault;
}

enum fault api_copy_tags(struct api_call *c)
{
	char stored[VFS_PLACE_XATTR_MAX + 1];
	const enum fault fault = load(c, stored);

	return fault ? fault : set_header(c, bytes_text(stored));
}

/* The stored form is not strict enough for other parsers. */
static void put_canonical(const struct tags *tags, struct text *t)
{
	for (uint32_t n = 0; n < tags->count; n++) {
		text_put(t, n ? "&" : "");
		text_put_url(t, tags->tag[n].key, "");
		text_put(t, "=");
		text_put_url(t, tags->tag[n].value, "");
	}
}

/* minio-go fails the whole request if the header has other tags. */
static bool suits_minio(const struct tags *tags)
{
	for (const struct tag *t = tags->tag; t < tags->tag + tags->count; t++)
		if (t->key[strspn(t->key, MINIO_CHARS)] || t->value[strspn(t->value, MINIO_CHARS)])
			return false;
	return tags->count <= TAGS_OF_OBJECT;
}

void api_xml_tags(struct api_call *c, const char *stored)
{
	struct text query = {0};
	struct tags tags;

	if (tags_from_query(stored, &tags))
		return;
	put_canonical(&tags, &query);
	text_xml(&c->reply.body, "UserTags", text_string(&query));
	c->reply.body.bad |= query.bad;
	text_fini(&query);
}

void api_tag_headers(struct api_call *c, const char *stored)
{
	const char *directive = request_header(&c->request, "x-amz-tagging-directive");
	struct text query = {0};
	struct tags tags;
	char count[16];

	if (tags_from_query(stored, &tags))
		return;
	snprintf(count, sizeof count, "%u", tags.count);
	api_header(c, "x-amz-tagging-count", count);
	if (!directive || strcmp(directive, "ACCESS") != 0 || !suits_minio(&tags))
		return;
	put_canonical(&tags, &query);
	api_header(c, API_TAGS_HEADER, text_string(&query));
	c->reply.headers.bad |= query.bad;
	text_fini(&query);
}

enum fault api_get_tags(struct api_call *c)
{
	char stored[VFS_PLACE_XATTR_MAX + 1];
	enum fault fault = api_open_object(c);

	if (fault || (fault = load(c, stored)))
		return fault;
	api_version_headers(c, &c->source.version.note);
	return put_tagging(c, stored);
}

static enum fault try_store(struct api_call *c, struct bytes stored)
{
	const struct files_attr *attr = &c->source.version.attr;
	enum fault fault = api_open_object(c);

	if (!fault)
		fault = api_fault(c, actor_may(&c->actor, attr, VFS_MAY_WRITE));
	if (!fault && S_ISREG(attr->mode) && attr->nlink > 1) {
		char now[VFS_PLACE_XATTR_MAX + 1];

		fault = load(c, now);
		return fault || !bytes_cmp(bytes_text(now), stored) ? fault : FAULT_LINKED;
	}
	if (fault)
		return fault;
	return api_fault_or_repeat(c,
				   c->objects.ops->annotate(&c->objects, c->request.key,
							    &c->source.version,
							    (struct annotation){.xattr = XATTR_TAGS,
										.value = stored}));
}

static enum fault store(struct api_call *c, struct bytes stored)
{
	const enum fault fault = try_store(c, stored);

	if (!fault)
		api_version_headers(c, &c->source.version.note);
	return fault;
}

enum fault api_put_tags(struct api_call *c)
{
	struct text stored = {0};
	struct tags tags;
	enum fault fault = tags_from_xml(text_bytes(&c->document), &tags);

	if (!fault)
		fault = encode(&tags, &stored);
	if (!fault)
		fault = store(c, text_bytes(&stored));
	if (!fault)
		api_note_expiry(c, &c->source.version, text_string(&stored), true);
	text_fini(&stored);
	return fault;
}

enum fault api_delete_tags(struct api_call *c)
{
	c->reply.status = 204;
	return store(c, bytes_text(""));
}

/* --- buckets --- */

enum fault api_get_bucket_tags(struct api_call *c)
{
	struct text stored = {0};
	enum fault fault = api_get(c, BUCKET_TAGS, FAULT_NO_TAGS, &stored);

	if (!fault)
		fault = put_tagging(c, text_string(&stored));
	text_fini(&stored);
	return fault;
}

enum fault api_put_bucket_tags(struct api_call *c)
{
	struct text stored = {0};
	struct tags tags;
	enum fault fault = tags_from_xml(text_bytes(&c->document), &tags);

	tags_put_query(&tags, &stored);
	if (!fault)
		fault = stored.bad ? FAULT_UNAVAILABLE
				   : api_set(c, BUCKET_TAGS, text_bytes(&stored));
	text_fini(&stored);
	return fault;
}

enum fault api_delete_bucket_tags(struct api_call *c)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_TAGS, bytes_text(""));
}
