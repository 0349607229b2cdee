/* The operations that read one object. */
#include "tools/s3/server/api.h"

#include "consensus/replica/replica_capture.h"
#include "tools/s3/server/inspect.h"
#include "tools/s3/wire/media_type.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define READ_ATTEMPTS 100u /* while a mount writes to the file */

static enum fault open_for(struct api_call *c, enum objects_use use)
{
	const struct objects *o = &c->objects;
	const struct version *v = &c->source.version;
	enum vs_err err;

	source_close(&c->source);
	err = o->ops->open(o, bytes_text(c->request.key), api_version_id(c), use, &c->source);
	if (!err)
		c->note = v->note;
	return api_miss(c, err, v->note.is_marker ? v : NULL, api_version_id(c));
}

enum fault api_open_object(struct api_call *c)
{
	return open_for(c, OBJECTS_METADATA);
}

/* The table of parts; it stays empty for an object without one. */
static enum fault load_parts(struct api_call *c, struct text *table)
{
	char *buf = text_take(table, OBJECT_XATTR_MAX);
	enum vs_err err =
		buf ? vfs_getxattr(c->actor.fs, c->source.version.attr.id,
				   bytes_text(META_XATTR_PARTS), buf, OBJECT_XATTR_MAX, &table->len)
		    : VS_ERR_NOMEM;

	if (err)
		table->len = 0;
	return api_fault(c, err == VS_ERR_NODATA ? VS_OK : err);
}

/* --- GetObject and HeadObject --- */

/* Each of these narrows *part, which is at first the whole object. */
static enum fault select_part(struct api_call *c, const char *value, struct meta_part *part)
{
	const struct version *v = &c->source.version;
	struct text table = {0};
	char count[16];
	uint64_t number;
	enum fault fault;

	if (!text_number(value, UPLOAD_PARTS_MAX, &number) || !number)
		return api_refuse(c, FAULT_ARGUMENT, "partNumber");
	c->reply.status = part->size ? 206 : 200;
	if (!v->digest.parts)
		return number == 1 ? FAULT_NONE : FAULT_PART;
	fault = load_parts(c, &table);
	if (!fault && (!meta_parts_get(bytes_of(table.p, table.len), v->digest.sum.kind,
				       (uint32_t)number, part) ||
		       part->off + part->size > v->attr.size))
		fault = FAULT_PART;
	text_fini(&table);
	snprintf(count, sizeof count, "%u", v->digest.parts);
	api_header(c, "x-amz-mp-parts-count", count);
	c->reply.status = part->size ? 206 : 200;
	return fault;
}

/* A mount may change a file twice in a second, so its date is weak (RFC 9110, 13.1.5). */
static bool range_applies(const struct api_call *c)
{
	const char *validator = request_header(&c->request, "if-range");
	const struct version *v = &c->source.version;
	char modified[TEXT_TIME_MAX];

	return !validator || !strcmp(validator, v->etag) ||
	       (v->is_dated &&
		!strcmp(validator, text_http_time(v->modified_ns / 1000000000, modified)));
}

/* A malformed range, or a list of them, is ignored. */
static enum fault select_range(struct api_call *c, const char *value, struct meta_part *part)
{
	enum range_result result =
		range_applies(c) ? request_range(value, part->size, false, &part->off, &part->size)
				 : RANGE_MALFORMED;

	if (result == RANGE_OK) {
		c->reply.status = 206;
		part->sum.kind = SUM_NONE;
	}
	return result == RANGE_UNSATISFIABLE ? FAULT_RANGE : FAULT_NONE;
}

static enum fault select_bytes(struct api_call *c)
{
	const char *number = request_param(&c->request, "partNumber");
	const char *range = request_header(&c->request, "range");
	const char *mode = request_header(&c->request, "x-amz-checksum-mode");
	const struct version *v = &c->source.version;
	struct meta_part part = {0, v->attr.size, v->digest.sum};
	enum fault fault = FAULT_NONE;
	char text[96];

	if (number)
		fault = range ? FAULT_RANGE_AND_PART : select_part(c, number, &part);
	else if (range)
		fault = select_range(c, range, &part);
	if (fault)
		return fault;
	c->reply.off = part.off;
	c->reply.len = part.size;
	snprintf(text, sizeof text, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, part.off,
		 part.off + part.size - 1, v->attr.size);
	if (c->reply.status == 206)
		api_header(c, "Content-Range", text);
	if (mode && part.sum.kind) {
		api_sum_header(c, &part.sum, v->digest.parts);
		api_header(c, "x-amz-checksum-type", sum_type(&v->digest.sum));
	}
	return FAULT_NONE;
}

/* The parameter response-NAME, or NULL.  Only a signed request has any. */
static const char *override_of(const struct api_call *c, const char *name)
{
	char param[16 + KEY_NAME_MAX];

	snprintf(param, sizeof param, "response-%s", name);
	return request_word_in(
		       "cache-control content-disposition content-encoding content-language "
		       "content-type expires ",
		       name)
		       ? request_param(&c->request, param)
		       : NULL;
}

/* An SVG image that was stored as a download runs no scripts, even if a link shows it inline. */
static void put_sandbox(struct api_call *c)
{
	const char *type = meta_header(&c->headers, "content-type");
	const char *disposition = meta_header(&c->headers, "content-disposition");

	if (type && disposition && !strcmp(type, MEDIA_TYPE_SVG) &&
	    !strcmp(disposition, "attachment"))
		api_header(c, "Content-Security-Policy", "sandbox");
}

/* The headers of a 304 do not describe the content, so that is not read for them. */
static enum fault load_stored_headers(struct api_call *c)
{
	enum vs_err err;

	if (c->reply.status != 304)
		return api_fault(c, inspect_headers(&c->source, c->request.key, &c->headers));
	err = meta_headers_load(&c->actor, c->source.version.attr.id, &c->headers);
	return api_fault(c, err == VS_ERR_NOENT ? VS_ERR_STALE : err);
}

static enum fault put_stored_headers(struct api_call *c)
{
	const struct request *r = &c->request;
	bool has_type = override_of(c, "content-type");
	const enum fault fault = load_stored_headers(c);

	if (fault)
		return fault;
	for (const struct s3_header *p = r->param; p < r->param + r->param_count; p++) {
		if (strncmp(p->name, "response-", 9) != 0 ||
		    override_of(c, p->name + 9) != p->value)
			continue;
		if (!text_is_header_value(p->value))
			return api_refuse(c, FAULT_ARGUMENT, p->name);
		api_header(c, p->name + 9, p->value);
	}
	for (uint32_t n = 0; n < c->headers.count; n++) {
		const char *name = meta_header_name(&c->headers, n);
		const char *value = c->headers.xattr[n].value.p;

		if (!strcmp(name, API_TAGS_HEADER) && *c->credential.id)
			api_tag_headers(c, value);
		if (!api_is_stored_header(name, value) || override_of(c, name))
			continue;
		if (c->reply.status == 304 && !request_word_in("cache-control expires ", name))
			continue;
		has_type |= !strcmp(name, "content-type");
		api_header(c, name, value);
	}
	if (c->reply.status == 304)
		return FAULT_NONE;
	put_sandbox(c);
	if (*c->credential.id)
		api_lock_headers(c, &c->source.version.note.lock);
	if (*c->credential.id)
		api_note_expiry(c, &c->source.version, meta_header(&c->headers, API_TAGS_HEADER),
				false);
	if (!has_type)
		api_header(c, "Content-Type", API_DEFAULT_TYPE);
	return FAULT_NONE;
}

static void put_modified(struct api_call *c)
{
	char time[TEXT_TIME_MAX];

	api_version_headers(c, &c->source.version.note);
	api_header(c, "Last-Modified",
		   text_http_time(c->source.version.modified_ns / 1000000000, time));
}

/*
 * A short body is read before the reply begins.  So is the first byte of a long one, so that an
 * outage of the tier can still be reported.
 */
static enum vs_err VS_MUST_USE prepare_body(struct api_call *c, bool is_changing)
{
	struct reply *reply = &c->reply;
	const bool is_head = !strcmp(c->request.method, "HEAD");
	enum vs_err err = VS_OK;
	char *buf, first;

	reply->is_range = reply->len > API_PIECE_BYTES || is_head;
	if (is_head)
		return VS_OK;
	if ((reply->is_range || is_changing) && !c->source.pin && !c->source.copy)
		err = source_pin(&c->source, c->bucket.id, reply->off, reply->len);
	if (err)
		return err;
	if (reply->is_range)
		return source_read(&c->source, reply->off, &first, 1);
	buf = text_take(&reply->body, (size_t)reply->len);
	return buf ? source_read(&c->source, reply->off, buf, (size_t)reply->len) : VS_ERR_NOMEM;
}

/* Whether it may be one piece of a download, whose version a commit would end. */
static bool may_continue_read(const struct request *r)
{
	const char *range = request_header(r, "range");

	return request_header(r, "if-match") ||
	       (range && strcmp(range, "bytes=0-") != 0 && strncmp(range, "bytes=-", 7) != 0);
}

static enum fault open_content(struct api_call *c)
{
	const bool collects = *c->credential.id && !may_continue_read(&c->request);

	return open_for(c, collects ? OBJECTS_WHOLE_CONTENT : OBJECTS_CONTENT);
}

static enum fault get_once(struct api_call *c, bool is_changing)
{
	enum fault fault = open_content(c);
	enum api_verdict verdict;
	bool is_allowed = true;
	enum vs_err err;

	if (fault)
		return fault;
	err = c->needs_mark ? public_is_marked(&c->actor, c->bucket.id, c->request.key,
					       &c->source.version, &is_allowed)
			    : VS_OK;
	if (err || !is_allowed)
		return err ? api_fault(c, err) : FAULT_ANONYMOUS;
	verdict = api_preconditions(c, "", &c->source.version);
	if (verdict == API_FAILED)
		return FAULT_PRECONDITION;
	api_header(c, "ETag", c->source.version.etag);
	put_modified(c);
	c->reply.status = verdict == API_NOT_MODIFIED ? 304 : 200;
	if (verdict == API_NOT_MODIFIED) {
		/* The HTTP library always states a length, which must be that of the object. */
		c->reply.is_range = true;
		c->reply.len = c->source.version.attr.size;
		return put_stored_headers(c);
	}
	api_header(c, "Accept-Ranges", "bytes");
	fault = select_bytes(c);
	if (!fault)
		fault = put_stored_headers(c);
	return fault ? fault : api_fault(c, prepare_body(c, is_changing));
}

enum fault api_get_object(struct api_call *c)
{
	enum fault fault = get_once(c, false);

	for (uint32_t n = 1; fault && c->cause == VS_ERR_STALE && n < READ_ATTEMPTS; n++) {
		c->cause = VS_OK;
		c->reply.headers.len = c->reply.body.len = 0;
		fault = get_once(c, true);
	}
	return fault;
}

/* --- GetObjectAttributes --- */

static enum fault put_parts(struct api_call *c)
{
	const struct request *r = &c->request;
	const struct digest *d = &c->source.version.digest;
	struct text *t = &c->reply.body, table = {0};
	struct meta_part part;
	uint64_t after = 0, last;
	uint32_t max;
	enum fault fault =
		api_page_size(c, "x-amz-max-parts", request_header(r, "x-amz-max-parts"), &max);

	if (!fault)
		fault = api_number(c, "x-amz-part-number-marker",
				   request_header(r, "x-amz-part-number-marker"), &after);
	if (!fault)
		fault = load_parts(c, &table);
	text_put(t, "<ObjectParts>");
	for (last = after; !fault && last < d->parts && last - after < max &&
			   meta_parts_get(bytes_of(table.p, table.len), d->sum.kind,
					  (uint32_t)last + 1, &part);) {
		text_put(t, "<Part>");
		text_xml_number(t, "PartNumber", ++last);
		text_xml_number(t, "Size", part.size);
		api_xml_sum(c, &part.sum, 0);
		text_put(t, "</Part>");
	}
	text_xml_number(t, "PartsCount", d->parts);
	text_xml_number(t, "PartNumberMarker", after);
	text_xml_number(t, "NextPartNumberMarker", last);
	text_xml_number(t, "MaxParts", max);
	text_xml_bool(t, "IsTruncated", last > after && last < d->parts);
	text_put(t, "</ObjectParts>");
	text_fini(&table);
	return fault;
}

enum fault api_get_attributes(struct api_call *c)
{
	const char *wanted = request_header(&c->request, "x-amz-object-attributes");
	const struct version *v = &c->source.version;
	enum fault fault = wanted ? api_open_object(c)
				  : api_refuse(c, FAULT_ARGUMENT, "x-amz-object-attributes");
	struct text *t;

	if (!wanted || fault)
		return fault;
	if (api_preconditions(c, "", v) == API_FAILED)
		return FAULT_PRECONDITION;
	put_modified(c);
	t = api_xml_begin(c, "GetObjectAttributesResponse");
	if (strstr(wanted, "ETag"))
		text_printf(t, "<ETag>%.*s</ETag>", (int)strlen(v->etag) - 2, v->etag + 1);
	if (strstr(wanted, "Checksum") && v->digest.sum.kind) {
		text_put(t, "<Checksum>");
		api_xml_sum(c, &v->digest.sum, v->digest.parts);
		text_xml(t, "ChecksumType", sum_type(&v->digest.sum));
		text_put(t, "</Checksum>");
	}
	if (strstr(wanted, "ObjectParts") && v->digest.parts)
		fault = put_parts(c);
	if (strstr(wanted, "StorageClass"))
		text_xml(t, "StorageClass", meta_storage_class(&c->actor, v->attr.id));
	if (strstr(wanted, "ObjectSize"))
		text_xml_number(t, "ObjectSize", v->attr.size);
	return fault ? fault : api_xml_end(c, "GetObjectAttributesResponse");
}
