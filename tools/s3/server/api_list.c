/* The listings of a bucket: objects in both versions of the API, object versions, and uploads. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/versions.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

/* No key begins with this.  It marks one that XML cannot hold, percent-encoded. */
#define ENCODED_MARKER "//"
#define METADATA_PAGE_MAX 100u /* so that a page takes no more memory than one without */
#define STRICT_ATTEMPTS 2u     /* the rest tolerate puts and deletes, which may never pause */
#define ATTEMPTS 20u
#define ELEMENT_CHARS "abcdefghijklmnopqrstuvwxyz0123456789-._"

/* The files of a page that a mount has written, and so may still be writing. */
struct written {
	uint32_t count;
	struct written_file {
		uint64_t id, change;
	} file[API_PAGE_MAX];
};

struct page {
	struct written *written; /* NULL: the mounts are not to be asked */
	struct api_call *call;
	const char *prefix, *delimiter, *after; /* "": none */
	uint32_t max, count;
	bool url_encoded, with_owner, with_metadata, as_versions, more;
	enum vs_err err;      /* of an item */
	struct text prefixes; /* they follow the objects */
	char last[PATH_KEY_MAX + 1];
	struct version_note last_note;
	const char *after_version;          /* or NULL */
	char decoded[3 * PATH_KEY_MAX + 1]; /* `after` may point here */
};

static const char *param(const struct api_call *c, const char *name)
{
	const char *value = request_param(&c->request, name);

	return value ? value : "";
}

static void put_key(const struct page *p, struct text *t, const char *element, const char *key)
{
	if (!p->url_encoded) {
		text_xml(t, element, key);
		return;
	}
	text_printf(t, "<%s>", element);
	text_put_url(t, key, "/");
	text_printf(t, "</%s>", element);
}

/* The next page must begin exactly behind the key, also if the client cannot read that. */
static void put_marker(const struct page *p, const char *element, const char *key)
{
	struct text *t = &p->call->reply.body, marker = {0};

	if (!text_fits_xml(key)) {
		text_put(&marker, ENCODED_MARKER);
		text_put_url(&marker, key, "/");
		t->bad |= marker.bad;
		key = text_string(&marker);
	}
	put_key(p, t, element, key);
	text_fini(&marker);
}

static bool decode_after(struct page *p, const char *encoded)
{
	p->after = p->decoded;
	return snprintf(p->decoded, sizeof p->decoded, "%s", encoded) < (int)sizeof p->decoded &&
	       text_unescape(p->decoded, false);
}

/* marker_name: the parameter that says where the page begins, or NULL. */
static enum fault page_begin(struct page *p, struct api_call *c, const char *root,
			     const char *max_name, const char *marker_name)
{
	const char *encoding = param(c, "encoding-type");
	enum fault fault;

	*p = (struct page){.call = c,
			   .prefix = param(c, "prefix"),
			   .delimiter = param(c, "delimiter"),
			   .after = "",
			   .url_encoded = *encoding};
	(void)api_xml_begin(c, root);
	if (*encoding && strcmp(encoding, "url") != 0)
		return api_refuse(c, FAULT_ARGUMENT, "encoding-type");
	fault = api_page_size(c, max_name, request_param(&c->request, max_name), &p->max);
	p->with_metadata = *c->credential.id && !strcmp(param(c, "metadata"), "true");
	if (p->with_metadata && p->max > METADATA_PAGE_MAX)
		p->max = METADATA_PAGE_MAX;
	if (fault || !marker_name)
		return fault;
	p->after = param(c, marker_name);
	if (!strncmp(p->after, ENCODED_MARKER, strlen(ENCODED_MARKER)) &&
	    (!decode_after(p, p->after + strlen(ENCODED_MARKER)) || text_fits_xml(p->after)))
		p->after = param(c, marker_name);
	return FAULT_NONE;
}

static void put_common_prefix(struct page *p, const char *key)
{
	text_put(&p->prefixes, "<CommonPrefixes>");
	put_key(p, &p->prefixes, "Prefix", key);
	text_put(&p->prefixes, "</CommonPrefixes>");
}

static enum fault page_end(struct page *p, const char *root)
{
	struct text *t = &p->call->reply.body;

	text_add(t, bytes_of(p->prefixes.p, p->prefixes.len));
	t->bad |= p->prefixes.bad;
	text_fini(&p->prefixes);
	if (*p->delimiter)
		put_key(p, t, "Delimiter", p->delimiter);
	if (p->url_encoded)
		text_xml(t, "EncodingType", "url");
	text_xml_bool(t, "IsTruncated", p->more);
	return api_xml_end(p->call, root);
}

/* --- objects --- */

/* MinIO's clients look user metadata up as X-Amz-Meta-Name. */
static void put_header(struct text *t, const char *name, const char *value)
{
	const bool is_user = !strncmp(name, "x-amz-meta-", 11);
	char element[KEY_NAME_MAX + 1];

	if (!api_is_stored_header(name, value) || name[strspn(name, ELEMENT_CHARS)])
		return;
	snprintf(element, sizeof element, "%s", name);
	for (char *at = element; is_user && *at; at++)
		if (at == element || at[-1] == '-')
			*at = (char)toupper((unsigned char)*at);
	text_xml(t, element, value);
}

/* MinIO's extension metadata=true: what a HEAD shows of the objects that the user may read. */
static enum vs_err VS_MUST_USE put_metadata(struct api_call *c, const char *key,
					    const struct version *v)
{
	struct text *t = &c->reply.body;
	const char *tags;
	enum vs_err err = source_open_found(&c->actor, &v->attr, versions_may_read_all(&c->objects),
					    &c->source);

	c->source.version = *v; /* the file may have changed since */
	if (!err)
		err = inspect_headers(&c->source, key, &c->headers);
	source_close(&c->source);
	if (err == VS_ERR_NOENT || err == VS_ERR_STALE)
		return VS_ERR_CHANGED;
	if (err)
		return err == VS_ERR_ACCES ? VS_OK : err;
	text_put(t, "<UserMetadata>");
	for (uint32_t n = 0; n < c->headers.count; n++)
		put_header(t, meta_header_name(&c->headers, n), c->headers.xattr[n].value.p);
	if (!meta_header(&c->headers, "content-type"))
		put_header(t, "content-type", API_DEFAULT_TYPE);
	text_put(t, "</UserMetadata>");
	tags = meta_header(&c->headers, API_TAGS_HEADER);
	if (tags)
		api_xml_tags(c, tags);
	return VS_OK;
}

static void put_version(const struct page *p, const struct version *v)
{
	struct text *t = &p->call->reply.body;
	char id[VERSIONS_ID_MAX];

	put_key(p, t, "Key", p->last);
	if (p->as_versions) {
		text_xml(t, "VersionId", versions_id(&v->note, id));
		text_xml_bool(t, "IsLatest", !v->is_noncurrent);
	}
	text_xml_time(t, "LastModified", v->modified_ns);
}

static void put_item(void *arg, struct bytes key, const struct version *v)
{
	struct page *p = arg;
	struct text *t = &p->call->reply.body;

	p->count++;
	memcpy(p->last, key.p, key.len + 1);
	p->last_note = v ? v->note : (struct version_note){.number = 0};
	if (!v) {
		put_common_prefix(p, p->last);
		return;
	}
	if (v->note.is_marker) {
		text_put(t, "<DeleteMarker>");
		put_version(p, v);
		api_xml_user(p->call, "Owner", v->attr.uid);
		text_put(t, "</DeleteMarker>");
		return;
	}
	if (p->written && meta_may_have_writers(&p->call->actor, v))
		p->written->file[p->written->count++] =
			(struct written_file){.id = v->attr.id, .change = v->attr.change};
	text_put(t, p->as_versions ? "<Version>" : "<Contents>");
	put_version(p, v);
	text_xml(t, "ETag", v->etag);
	text_xml_number(t, "Size", v->attr.size);
	if (p->with_owner)
		api_xml_user(p->call, "Owner", v->attr.uid);
	if (p->with_metadata && !p->err)
		p->err = put_metadata(p->call, p->last, v);
	text_xml(t, "StorageClass", meta_storage_class(&p->call->actor, v->attr.id));
	text_put(t, p->as_versions ? "</Version>" : "</Contents>");
}

/* A GET would commit their writes, and mc copies only as many bytes as the listing has shown. */
static enum vs_err VS_MUST_USE collect_writes(struct page *p)
{
	const struct written *w = p->written;
	bool has_changed = false;

	p->written = NULL;
	for (uint32_t n = 0; w && n < w->count; n++) {
		const enum vs_err err =
			files_collect_since(p->call->actor.fs, w->file[n].id, w->file[n].change);

		if (err && err != VS_ERR_CHANGED)
			return err;
		has_changed |= err == VS_ERR_CHANGED;
	}
	return has_changed ? VS_ERR_CHANGED : VS_OK;
}

/* After a failure the page is as it was. */
static enum vs_err VS_MUST_USE try_objects(struct page *p, bool is_strict)
{
	struct api_call *c = p->call;
	const struct listing_query q = {c->bucket.id,
					bytes_text(request_trim_key(p->prefix)),
					bytes_text(p->delimiter),
					bytes_text(p->after),
					p->max,
					put_item,
					p,
					&c->detail,
					is_strict,
					p->as_versions ? LISTING_VERSIONS : LISTING_OBJECTS,
					p->after_version};
	const size_t len = c->reply.body.len;
	enum vs_err err = c->objects.ops->list(&c->objects, &q, &p->more);

	if (err || (err = p->err) || (err = collect_writes(p))) {
		if (p->written)
			p->written->count = 0;
		text_fini(&p->prefixes);
		c->reply.body.len = len;
		p->count = 0;
		p->err = VS_OK;
	}
	return err;
}

static enum fault put_objects(struct page *p)
{
	struct api_call *c = p->call;
	struct written *written = calloc(1, sizeof *written);
	enum vs_err err = written ? VS_ERR_CHANGED : VS_ERR_NOMEM;

	p->written = *c->credential.id && objects_are_files(&c->objects) ? written : NULL;
	text_xml(&c->reply.body, "Name", c->request.bucket);
	text_xml_number(&c->reply.body, "MaxKeys", p->max);
	for (uint32_t n = 0; n < ATTEMPTS && err == VS_ERR_CHANGED;) {
		const struct written *unasked = p->written;

		err = try_objects(p, n < STRICT_ATTEMPTS);
		n += p->written == unasked; /* the mounts' commits are no race */
	}
	p->written = NULL;
	free(written);
	p->more &= p->max > 0;
	/* Either answer would mislead a tool: that they are missing, or that it may delete them. */
	if (!err && p->count && request_trim_key(p->prefix) != p->prefix) {
		text_fini(&p->prefixes);
		return FAULT_SLASH_PREFIX;
	}
	return api_fault(c, err);
}

enum fault api_list_objects(struct api_call *c)
{
	struct text *t = &c->reply.body;
	struct page p;
	enum fault fault = page_begin(&p, c, "ListBucketResult", "max-keys", "marker");

	p.with_owner = true;
	if (fault || (fault = put_objects(&p)))
		return fault;
	text_xml(t, "Prefix", p.prefix); /* this version of the API does not encode it */
	put_marker(&p, "Marker", p.after);
	if (p.more)
		put_marker(&p, "NextMarker", p.last);
	return page_end(&p, "ListBucketResult");
}

/*
 * A continuation token is the last key, percent-encoded.  Its first byte is always escaped, so that
 * no client takes it for a number or a boolean, and the token of another server is refused.
 */
enum fault api_list_objects_v2(struct api_call *c)
{
	const char *token = request_param(&c->request, "continuation-token");
	const char *start = request_param(&c->request, "start-after");
	struct text *t = &c->reply.body;
	struct page p;
	enum fault fault = page_begin(&p, c, "ListBucketResult", "max-keys", NULL);

	if (strcmp(param(c, "list-type"), "2") != 0)
		return api_refuse(c, FAULT_ARGUMENT, "list-type");
	if (!decode_after(&p, token ? token : "") || (token && *token && *token != '%'))
		return api_refuse(c, FAULT_ARGUMENT, "continuation-token");
	if (!*p.after && start)
		p.after = start;
	p.with_owner = !strcmp(param(c, "fetch-owner"), "true");
	if (fault || (fault = put_objects(&p)))
		return fault;
	put_key(&p, t, "Prefix", p.prefix);
	text_xml_number(t, "KeyCount", p.count);
	if (start)
		put_key(&p, t, "StartAfter", start);
	if (token)
		text_xml(t, "ContinuationToken", token);
	if (p.more) {
		text_printf(t, "<NextContinuationToken>%%%02X", (unsigned char)*p.last);
		text_put_url(t, p.last + 1, "/");
		text_put(t, "</NextContinuationToken>");
	}
	return page_end(&p, "ListBucketResult");
}

enum fault api_list_versions(struct api_call *c)
{
	struct text *t = &c->reply.body;
	const char *marker = param(c, "version-id-marker");
	char id[VERSIONS_ID_MAX];
	struct page p;
	enum fault fault = page_begin(&p, c, "ListVersionsResult", "max-keys", "key-marker");

	if (*marker && !c->objects.ops->is_id(marker))
		return api_refuse(c, FAULT_ARGUMENT, "version-id-marker");
	p.after_version = *marker ? marker : NULL;
	p.with_owner = p.as_versions = true;
	if (!fault)
		fault = put_objects(&p);
	if (fault) /* keys that are no paths cannot be invalid */
		return fault == FAULT_KEY && *marker && !objects_are_files(&c->objects)
			       ? FAULT_NULL_IS_GONE
			       : fault;
	put_key(&p, t, "Prefix", p.prefix);
	put_marker(&p, "KeyMarker", p.after);
	text_xml(t, "VersionIdMarker", marker);
	if (p.more) {
		put_marker(&p, "NextKeyMarker", p.last);
		p.last_note.is_null = false; /* its number keeps the place, even if it is deleted */
		text_xml(t, "NextVersionIdMarker", versions_id(&p.last_note, id));
	}
	return page_end(&p, "ListVersionsResult");
}

/* --- uploads: they are stored by id, so the first of them by key are selected in one pass --- */

struct selection {
	const struct page *page;
	const char *after_id;
	uint32_t count;
	uint32_t order[API_PAGE_MAX + 1];
	struct upload item[API_PAGE_MAX + 1]; /* an empty id: a common prefix */
};

static int compare(const struct upload *u, const char *key, const char *id)
{
	int order = strcmp(u->key, key);

	return order ? order : strcmp(u->id, id);
}

static void select_upload(void *arg, const struct upload *found)
{
	struct selection *s = arg;
	const struct page *p = s->page;
	struct upload u = *found;
	uint32_t at = s->count, slot = s->count;
	size_t common;
	int order = -1;

	if (!bytes_starts(bytes_text(u.key), bytes_text(p->prefix)))
		return;
	common = listing_common_prefix(bytes_text(u.key), bytes_text(p->prefix),
				       bytes_text(p->delimiter));
	if (common)
		u.key[common] = *u.id = 0;
	if (*s->after_id ? compare(&u, p->after, s->after_id) <= 0 : strcmp(u.key, p->after) <= 0)
		return;
	while (at && (order = compare(&s->item[s->order[at - 1]], u.key, u.id)) > 0)
		at--;
	if (!order || at > p->max)
		return;
	if (s->count > p->max)
		slot = s->order[--s->count];
	memmove(s->order + at + 1, s->order + at, (s->count++ - at) * sizeof *s->order);
	s->order[at] = slot;
	s->item[slot] = u;
}

static void put_upload(struct page *p, const struct upload *u)
{
	struct text *t = &p->call->reply.body;

	if (!*u->id) {
		put_common_prefix(p, u->key);
		return;
	}
	text_put(t, "<Upload>");
	put_key(p, t, "Key", u->key);
	text_xml(t, "UploadId", u->id);
	api_xml_user(p->call, "Initiator", u->dir.uid);
	api_xml_user(p->call, "Owner", u->dir.uid);
	text_xml(t, "StorageClass", meta_storage_class(&p->call->actor, u->dir.id));
	text_xml_time(t, "Initiated", u->dir.btime_ns);
	text_put(t, "</Upload>");
}

static enum vs_err VS_MUST_USE put_uploads(struct page *p, const char *after_id)
{
	struct api_call *c = p->call;
	struct selection *s = calloc(1, sizeof *s);
	enum vs_err err;

	if (!s)
		return VS_ERR_NOMEM;
	s->page = p;
	s->after_id = after_id;
	err = upload_each(&c->actor, c->bucket.id, select_upload, s);
	for (uint32_t n = 0; !err && n < s->count && n < p->max; n++) {
		const struct upload *u = &s->item[s->order[n]];

		err = upload_may_list(&c->actor, u, p->prefix);
		put_upload(p, u);
	}
	p->more = p->max && s->count > p->max;
	if (p->more) {
		put_marker(p, "NextKeyMarker", s->item[s->order[p->max - 1]].key);
		text_xml(&c->reply.body, "NextUploadIdMarker", s->item[s->order[p->max - 1]].id);
	}
	free(s);
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

enum fault api_list_uploads(struct api_call *c)
{
	struct text *t = &c->reply.body;
	struct page p;
	enum fault fault =
		page_begin(&p, c, "ListMultipartUploadsResult", "max-uploads", "key-marker");

	p.prefix = request_trim_key(p.prefix); /* clients find an upload by its key */
	if (!fault)
		fault = api_fault(c, actor_may(&c->actor, &c->bucket, VFS_MAY_READ));
	if (fault || (fault = api_fault(c, put_uploads(&p, param(c, "upload-id-marker")))))
		return fault;
	text_xml(t, "Bucket", c->request.bucket);
	put_key(&p, t, "Prefix", p.prefix);
	put_marker(&p, "KeyMarker", p.after);
	text_xml(t, "UploadIdMarker", param(c, "upload-id-marker"));
	text_xml_number(t, "MaxUploads", p.max);
	return page_end(&p, "ListMultipartUploadsResult");
}
