#include "tools/s3/server/api.h"

#include "tools/s3/wire/media_type.h"

#include <stdio.h>
#include <strings.h>

#define USER_PREFIX "x-amz-meta-"
#define USER_BYTES_MAX 2048u /* names without the prefix, and values */
#define ACCOUNT_DIGITS 12u   /* on AWS, with leading zeros */

/* --- reading the request --- */

enum fault api_fault(struct api_call *c, enum vs_err err)
{
	if (err)
		c->cause = err;
	return fault_of(err);
}

enum fault api_fault_or_repeat(struct api_call *c, enum vs_err err)
{
	c->repeats = err == VS_ERR_CHANGED;
	return api_fault(c, err);
}

enum fault api_miss(struct api_call *c, enum vs_err err, const struct version *marker,
		    const char *id)
{
	const enum fault fault = api_fault(c, err);

	if (marker)
		c->note = marker->note;
	if (err != VS_ERR_NOENT || !id || objects_are_files(&c->objects))
		return fault;
	return marker ? FAULT_MARKER : FAULT_NO_VERSION;
}

enum fault api_refuse(struct api_call *c, enum fault fault, const char *name)
{
	c->culprit = name;
	return fault;
}

/* No name begins with a dot, so .snapshots and .recovered are no buckets. */
enum fault api_find_bucket(struct api_call *c, const char *name, struct files_attr *out)
{
	struct path p;
	enum vs_err err;

	if (!credential_allows_name(&c->credential, name))
		return FAULT_OTHER_BUCKET;
	if (!credential_is_name(name, KEY_NAME_MAX))
		return FAULT_NO_BUCKET;
	err = path_resolve(&c->actor, OBJECT_ROOT, bytes_text(name), &p);
	if (err)
		return api_fault(c, err);
	if (!credential_allows(&c->credential, name, p.found ? p.attr.id : 0))
		return FAULT_OTHER_BUCKET;
	*out = p.attr;
	return p.found && S_ISDIR(p.attr.mode) ? FAULT_NONE : FAULT_NO_BUCKET;
}

/* An account of AWS or MinIO is no user here, so it is ignored, as MinIO does. */
bool api_expects_other_owner(const struct api_call *c, const char *header,
			     const struct files_attr *bucket)
{
	const char *owner = request_header(&c->request, header);
	uint64_t uid;

	return owner && strlen(owner) < ACCOUNT_DIGITS && text_number(owner, UINT32_MAX, &uid) &&
	       uid != bucket->uid;
}

enum fault api_find_upload(struct api_call *c, upload_may_fn *may)
{
	enum vs_err err = upload_open(&c->actor, c->bucket.id,
				      request_param(&c->request, "uploadId"), &c->upload);

	if (!err)
		err = may(&c->actor, &c->upload);
	if (err == VS_ERR_NOENT || (!err && strcmp(c->upload.key, c->request.key) != 0))
		return FAULT_NO_UPLOAD;
	return api_fault(c, err);
}

enum fault api_number(struct api_call *c, const char *name, const char *value, uint64_t *out)
{
	return !value || text_number(value, INT64_MAX, out) ? FAULT_NONE
							    : api_refuse(c, FAULT_ARGUMENT, name);
}

enum fault api_page_size(struct api_call *c, const char *name, const char *value, uint32_t *out)
{
	uint64_t size = API_PAGE_MAX;
	enum fault fault = api_number(c, name, value && *value ? value : NULL, &size);

	*out = size < API_PAGE_MAX ? (uint32_t)size : API_PAGE_MAX;
	return fault;
}

static bool is_stored_name(const char *name)
{
	return !strncmp(name, USER_PREFIX, strlen(USER_PREFIX)) ||
	       request_word_in("cache-control content-disposition content-encoding "
			       "content-language content-type expires ",
			       name);
}

/* The encoding aws-chunked belongs to the request, not to the object. */
static bool add_encoding(struct meta_headers *m, const char *name, const char *list)
{
	struct text kept = {0};
	bool fits;

	if (!strcasestr(list, "aws-chunked"))
		return meta_headers_add(m, name, bytes_text(list));
	for (size_t len; *(list += strspn(list, ", ")); list += len) {
		len = strcspn(list, ", ");
		if (len != strlen("aws-chunked") || strncasecmp(list, "aws-chunked", len) != 0)
			text_printf(&kept, "%s%.*s", kept.len ? ", " : "", (int)len, list);
	}
	fits = !kept.bad && (!kept.len || meta_headers_add(m, name, bytes_of(kept.p, kept.len)));
	text_fini(&kept);
	return fits;
}

static enum fault set_header(struct meta_headers *m, const char *name, const char *value)
{
	meta_headers_remove(m, name);
	return !value || meta_headers_add(m, name, bytes_text(value)) ? FAULT_NONE : FAULT_METADATA;
}

enum fault api_take_class(struct api_call *c)
{
	const char *class = request_header(&c->request, META_CLASS);

	return set_header(&c->headers, META_CLASS,
			  class && !strcmp(class, META_CLASS_IA) ? class : NULL);
}

/*
 * Only the signer may make an upload a page of the endpoint's origin.  An SVG image needs its type
 * to be shown within a page, where it runs no scripts, so it only becomes a download.  A missing
 * type is stored too, or a write on a mount would give the file that of its extension.
 */
static enum fault disarm_type(struct meta_headers *m)
{
	const char *type = meta_header(m, "content-type");

	if (type && !strcmp(type, MEDIA_TYPE_SVG))
		return set_header(m, "content-disposition", "attachment");
	return type && *type && !media_type_is_page(type)
		       ? FAULT_NONE
		       : set_header(m, "content-type", API_DEFAULT_TYPE);
}

enum fault api_take_headers(struct api_call *c)
{
	const struct request *r = &c->request;
	size_t user_bytes = 0;

	meta_headers_init(&c->headers);
	for (const struct s3_header *h = r->header; h < r->header + r->header_count; h++) {
		if (!is_stored_name(h->name))
			continue;
		if (!api_is_stored_header(h->name, h->value))
			return api_refuse(c, FAULT_ARGUMENT, h->name);
		if (*h->name == *USER_PREFIX)
			user_bytes += strlen(h->name) - strlen(USER_PREFIX) + strlen(h->value);
		if (user_bytes > USER_BYTES_MAX ||
		    !(strcmp(h->name, "content-encoding")
			      ? meta_headers_add(&c->headers, h->name, bytes_text(h->value))
			      : add_encoding(&c->headers, h->name, h->value)))
			return FAULT_METADATA;
	}
	return c->is_type_open && disarm_type(&c->headers) ? FAULT_METADATA : api_take_class(c);
}

struct change api_change(const struct api_call *c)
{
	return (struct change){.bucket = bytes_text(c->request.bucket),
			       .volume = c->credential.volume,
			       .key = bytes_text(c->request.key),
			       .if_match = request_header(&c->request, "if-match"),
			       .if_none_match = request_header(&c->request, "if-none-match"),
			       .headers = &c->headers,
			       .lock = c->lock,
			       .bypasses = api_bypasses(c)};
}

static const char *condition(const struct api_call *c, const char *prefix, const char *name)
{
	char header[64];

	snprintf(header, sizeof header, "%sif-%s", prefix, name);
	return request_header(&c->request, header);
}

/*
 * A cache sends the date that it was given.  A later one than the object's may be that of an
 * earlier version, if a clock was wrong.  Sending the object again is the safe answer then.
 */
static bool is_cached(const struct version *v, int64_t since_s)
{
	const int64_t modified_s = v->modified_ns / 1000000000;

	return since_s == modified_s || (v->is_dated && since_s > modified_s);
}

/* A time that cannot be parsed is no condition. */
enum api_verdict api_preconditions(const struct api_call *c, const char *prefix,
				   const struct version *v)
{
	const char *etags = condition(c, prefix, "match");
	const char *since = condition(c, prefix, "unmodified-since");
	const int64_t modified_s = v->modified_ns / 1000000000;
	int64_t since_s;

	if (etags ? !meta_etag_listed(etags, v->etag)
		  : since && text_parse_time(since, &since_s) && since_s < modified_s)
		return API_FAILED;
	etags = condition(c, prefix, "none-match");
	since = condition(c, prefix, "modified-since");
	if (etags ? meta_etag_listed(etags, v->etag)
		  : since && text_parse_time(since, &since_s) &&
			    (*prefix ? since_s >= modified_s : is_cached(v, since_s)))
		return API_NOT_MODIFIED;
	return API_PROCEED;
}

/* --- writing the reply --- */

void api_touch(struct api_call *c, const char *operation, const char *bucket, const char *key,
	       const char *id, enum fault fault)
{
	const struct api_touched head = {operation, fault,
					 strlen(bucket) + strlen(key) + strlen(id) + 3};
	char *at = text_take(&c->touched, sizeof head + head.len);

	if (!at)
		return;
	memcpy(at, &head, sizeof head);
	snprintf(at + sizeof head, head.len, "%s%c%s%c%s", bucket, 0, key, 0, id);
}

bool api_is_stored_header(const char *name, const char *value)
{
	if (!strcmp(name, META_CLASS))
		return !strcmp(value, META_CLASS_IA);
	return is_stored_name(name) && !name[strspn(name, REQUEST_TOKEN_CHARS)] &&
	       text_is_header_value(value);
}

void api_header(struct api_call *c, const char *name, const char *value)
{
	text_header(&c->reply.headers, name, value);
}

void api_put_location(const struct api_call *c, struct text *t)
{
	const struct request *r = &c->request;
	const char *scheme = request_header(r, "x-forwarded-proto"),
		   *host = request_header(r, "host");

	text_put(t, c->is_tls || (scheme && !strcmp(scheme, "https")) ? "https://" : "http://");
	text_put_url(t, host ? host : "", ":[]");
	if (!r->bucket_in_host)
		text_printf(t, "/%s", r->bucket);
	text_put(t, "/");
	text_put_url(t, r->key, "/");
}

void api_sum_header(struct api_call *c, const struct sum *sum, uint32_t parts)
{
	char value[TEXT_BASE64_MAX];

	if (sum->kind)
		api_header(c, sum_names[sum->kind].header, sum_text(sum, parts, value));
}

void api_xml_sum(struct api_call *c, const struct sum *sum, uint32_t parts)
{
	char value[TEXT_BASE64_MAX];

	if (sum->kind)
		text_xml(&c->reply.body, sum_names[sum->kind].element, sum_text(sum, parts, value));
}

struct text *api_xml_begin(struct api_call *c, const char *root)
{
	api_header(c, "Content-Type", "application/xml");
	text_printf(&c->reply.body, TEXT_XML_DECLARATION "<%s xmlns=\"" API_XML_NAMESPACE "\">",
		    root);
	return &c->reply.body;
}

enum fault api_xml_end(struct api_call *c, const char *root)
{
	text_printf(&c->reply.body, "</%s>", root);
	return FAULT_NONE;
}

void api_xml_user(struct api_call *c, const char *element, uint32_t uid)
{
	text_printf(&c->reply.body, "<%s><ID>%u</ID><DisplayName>%u</DisplayName></%s>", element,
		    uid, uid, element);
}
