/* The operations that store content, as an object or as a part. */
#include "tools/s3/server/api.h"

#include "consensus/replica/replica_capture.h"
#include "tools/s3/server/copy_audience.h"
#include "tools/s3/server/inspect.h"
#include "tools/s3/server/versions.h"

#include <stdio.h>
#include <stdlib.h>

#define COPY_ATTEMPTS 100u /* while a mount writes to the source */

/* As on AWS, a version "null" gets no id in the reply to its put. */
void api_put_version_headers(struct api_call *c, const struct version *v)
{
	c->note = v->note;
	if (!v->note.is_null)
		api_version_headers(c, &v->note);
}

static void put_headers(struct api_call *c, const struct version *v)
{
	api_put_version_headers(c, v);
	api_header(c, "ETag", v->etag);
	api_sum_header(c, &v->digest.sum, 0);
}

/* --- PutObject --- */

static enum fault check_put(struct api_call *c)
{
	const struct change change = api_change(c);
	uint64_t dir = 0;
	enum fault fault;
	enum vs_err err = text_is_utf8(c->request.key)
				  ? c->objects.ops->check_put(&c->objects, &change, &dir)
				  : VS_ERR_INVAL;

	sink_init(&c->sink, &c->actor, dir);
	fault = err ? api_fault(c, err) : api_take_lock(c);
	return fault ? fault : api_check_new_acl(c, request_header(&c->request, API_ACL_HEADER));
}

enum fault api_begin_put(struct api_call *c)
{
	enum fault fault = api_take_headers(c);

	if (!fault)
		fault = api_take_tags(c);
	return fault ? fault : check_put(c);
}

enum fault api_check_room(struct api_call *c, uint64_t len)
{
	const struct objects *o = &c->objects;
	struct version old = {.attr.id = 0};

	/* Only a put onto the version "null" frees anything in a versioned bucket. */
	if (o->versioning.state != VERSIONING_ENABLED &&
	    o->ops->find(o, bytes_text(c->request.key), objects_are_files(o) ? NULL : "null", &old))
		old.attr.id = 0;
	return api_fault(c, files_check_quota(c->actor.fs, o->dir.id, old.attr.id, len));
}

static enum fault take_acl(struct api_call *c, struct change *change)
{
	return api_apply_acl(c, request_header(&c->request, API_ACL_HEADER), change);
}

static void note_expiry(struct api_call *c, const struct version *v)
{
	api_note_expiry(c, v, meta_header(&c->headers, API_TAGS_HEADER), true);
}

static enum fault store_object(struct api_call *c, struct version *out)
{
	struct change change = api_change(c);
	enum fault fault = take_acl(c, &change);
	enum vs_err err;

	/* The bucket may have been replaced while the body arrived. */
	if (!fault && (c->lock.mode || c->lock.is_held) && !c->objects.versioning.has_lock)
		fault = FAULT_NO_RETENTION;
	if (fault)
		return fault;
	change.digest = &c->digest;
	err = objects_put(&c->objects, &change, &c->sink, out);
	if (err)
		return api_fault(c, err);
	put_headers(c, out);
	note_expiry(c, out);
	if (out->digest.sum.kind)
		api_header(c, "x-amz-checksum-type", sum_type(&out->digest.sum));
	return FAULT_NONE;
}

enum fault api_put_object(struct api_call *c)
{
	struct version v;

	return store_object(c, &v);
}

/* --- PostObject: a put whose key, headers and signature are the fields of a form --- */

/* The request's own headers and parameters are not signed, and describe the form. */
static void replace_head(struct request *r, const struct form *f)
{
	uint32_t kept = 0;

	for (uint32_t n = 0; n < r->header_count; n++)
		if (request_word_in("host x-forwarded-proto ", r->header[n].name))
			r->header[kept++] = r->header[n];
	r->header_count = kept;
	r->param_count = 0;
	r->key = request_trim_key(form_field(f, "key"));
	r->is_form = true;
	for (const struct s3_header *h = f->field; h < f->field + f->count; h++) {
		if (!strcmp(h->name, "acl"))
			request_set_header(r, API_ACL_HEADER, h->value);
		else if (request_is_hoisted(h->name) &&
			 !request_word_in("x-amz-algorithm x-amz-credential x-amz-signature ",
					  h->name))
			request_set_header(r, h->name, h->value);
	}
}

enum fault api_take_form(struct api_call *c)
{
	enum fault fault;

	if (!*form_field(c->form, "key"))
		return api_refuse(c, FAULT_FORM_FIELD, "key");
	c->form_limits = (struct form_limits){.max_len = API_CONTENT_MAX};
	fault = form_check_policy(c->form, c->request.bucket, actor_now_ns(&c->actor) / 1000000000,
				  &c->form_limits, &c->detail);
	c->is_type_open = !c->form_limits.allows_page;
	replace_head(&c->request, c->form);
	return fault ? fault : c->request.fault;
}

static void put_redirect(const struct request *r, const char *url, const char *etag, struct text *t)
{
	const size_t len = strcspn(url, "#");

	text_printf(t, "%.*s%sbucket=%s&key=", (int)len, url, memchr(url, '?', len) ? "&" : "?",
		    r->bucket);
	text_put_url(t, r->key, "");
	text_put(t, "&etag=");
	text_put_url(t, etag, "");
	text_put(t, url + len);
}

/* As on S3, a status or a URL that cannot be used is ignored. */
static void answer(struct api_call *c, const char *etag, struct text *location)
{
	const char *url = form_field(c->form, "success_action_redirect");
	const char *status = form_field(c->form, "success_action_status");
	struct text *t = &c->reply.body;

	url = *url ? url : form_field(c->form, "redirect");
	if (text_matches("http*://?*", url) && text_is_header_value(url)) {
		c->reply.status = 303;
		put_redirect(&c->request, url, etag, location);
		return;
	}
	api_put_location(c, location);
	c->reply.status = !strcmp(status, "200") ? 200 : !strcmp(status, "201") ? 201 : 204;
	if (c->reply.status != 201)
		return;
	api_header(c, "Content-Type", "application/xml");
	text_put(t, TEXT_XML_DECLARATION "<PostResponse>");
	text_xml(t, "Location", text_string(location));
	text_xml(t, "Bucket", c->request.bucket);
	text_xml(t, "Key", c->request.key);
	text_xml(t, "ETag", etag);
	text_put(t, "</PostResponse>");
}

enum fault api_post_object(struct api_call *c)
{
	struct text location = {0};
	struct version v;
	const enum fault fault =
		c->sink.size < c->form_limits.min_len ? FAULT_FORM_TOO_SMALL : store_object(c, &v);

	if (fault)
		return fault;
	answer(c, v.etag, &location);
	api_header(c, "Location", text_string(&location));
	c->reply.headers.bad |= location.bad;
	text_fini(&location);
	return FAULT_NONE;
}

/* --- UploadPart --- */

static enum fault part_number(struct api_call *c, uint32_t *out)
{
	const char *value = request_param(&c->request, "partNumber");
	uint64_t number;

	if (!value || !text_number(value, UPLOAD_PARTS_MAX, &number) || !number)
		return api_refuse(c, FAULT_ARGUMENT, "partNumber");
	*out = (uint32_t)number;
	return FAULT_NONE;
}

enum fault api_begin_part(struct api_call *c)
{
	enum fault fault = part_number(c, &(uint32_t){0});

	if (!fault)
		fault = api_find_upload(c, upload_may_continue);
	if (fault)
		return fault;
	if (c->growing_upload)
		*c->growing_upload = c->upload.dir.id;
	upload_keep_alive(&c->actor, c->upload.dir.id);
	sink_init(&c->sink, &c->actor, c->upload.dir.id);
	c->digest.sum.kind = c->upload.sum.kind;
	return FAULT_NONE;
}

static enum fault store_part(struct api_call *c, const struct upload_origin *origin,
			     struct version *out)
{
	uint32_t number = 0;
	enum fault fault = part_number(c, &number);
	enum vs_err err;

	if (fault)
		return fault;
	err = upload_put_part(&c->actor, &c->upload, number, &c->sink, &c->digest, origin, out);
	return err == VS_ERR_NOENT ? FAULT_NO_UPLOAD : api_fault(c, err);
}

enum fault api_put_part(struct api_call *c)
{
	struct version v;
	enum fault fault = store_part(c, &(struct upload_origin){0}, &v);

	if (!fault)
		put_headers(c, &v);
	return fault;
}

/* --- CopyObject and UploadPartCopy --- */

struct copy {
	struct objects objects; /* of the source */
	const char *bucket_name, *key, *version;
	struct version_note note;
	bool is_same_key;
	bool onto_itself, keeps_file; /* only in a plain bucket */
	bool keeps_headers;
	struct upload_origin origin;
	api_fn *take_tags;           /* or NULL */
	const struct change *change; /* of a whole object */
	bool is_changing;   /* the source is: sharing its chunks takes too long, so they are read */
	enum sum_kind kind; /* that the copy is to have */
};

static enum fault find_source(struct api_call *c, struct copy *k)
{
	struct files_attr bucket;
	const char *given;
	size_t slashes;
	enum fault fault = request_copy_source(&c->request, &k->bucket_name, &given, &k->version);

	if (fault)
		return api_refuse(c, fault, "x-amz-copy-source");
	k->key = request_trim_key(given);
	slashes = (size_t)(k->key - given);
	if (!credential_allows_key(&c->credential, k->key))
		return FAULT_OTHER_PREFIX;
	fault = api_find_bucket(c, k->bucket_name, &bucket);
	if (fault ||
	    (fault = api_fault(c, objects_load(&c->actor, k->bucket_name, &bucket, &k->objects))))
		return fault;
	if (k->version && !k->objects.ops->is_id(k->version))
		return FAULT_NO_VERSION;
	k->is_same_key = bucket.id == c->bucket.id && !strcmp(k->key, c->request.key);
	k->onto_itself = k->is_same_key && objects_are_files(&k->objects);
	if (k->onto_itself && !objects_are_files(&c->objects))
		return FAULT_NO_KEY; /* the bucket was empty just now */
	/* A client that takes them for two objects may be moving one, and would delete it next. */
	if (k->is_same_key && slashes != c->request.key_slashes)
		return FAULT_COPY_TO_ALIAS;
	if (api_expects_other_owner(c, "x-amz-source-expected-bucket-owner", &bucket))
		return FAULT_OTHER_OWNER;
	return api_fault(c, k->objects.ops->check_key(bytes_text(k->key)));
}

/* Tags are compared apart.  Links share their mtime, so a new one is no reason to part them. */
static bool has_all_of(const struct meta_headers *m, const struct meta_headers *wanted)
{
	for (uint32_t n = 0; n < wanted->count; n++) {
		const char *name = meta_header_name(wanted, n), *value = meta_header(m, name);

		if (!value && !strcmp(name, "content-type"))
			value = API_DEFAULT_TYPE;
		if (!request_word_in(API_TAGS_HEADER " " META_PRIVATE " " META_MTIME " ", name) &&
		    (!value || strcmp(value, wanted->xattr[n].value.p) != 0))
			return false;
	}
	return true;
}

/* Links share their metadata and mode, so a key that gets others needs a file of its own. */
static enum vs_err VS_MUST_USE suits_other_links(struct api_call *c, const struct copy *k,
						 bool *suits)
{
	const uint32_t mode = c->source.version.attr.mode;
	struct meta_headers now;
	const enum vs_err err = inspect_headers(&c->source, k->key, &now);

	*suits = !err && !k->keeps_headers && k->take_tags == api_copy_tags &&
		 vfs_changed_mode(mode, k->change->mode) == mode && !k->change->public_in &&
		 has_all_of(&now, &c->headers) && has_all_of(&c->headers, &now);
	return err;
}

/* The bucket may have lost evicted data unnoticed, which must not take an intact object's place. */
static enum vs_err VS_MUST_USE verify_if_replacing(struct api_call *c, uint64_t off, uint64_t len)
{
	struct version target;

	if (!capture_needs_tier(actor_replica(&c->actor), c->source.version.attr.content) ||
	    c->objects.ops->find(&c->objects, bytes_text(c->request.key), NULL, &target))
		return VS_OK;
	return inspect_digest(&c->source, SUM_NONE, off, len, &(struct digest){.parts = 0});
}

static enum fault open_source(struct api_call *c, struct copy *k, enum objects_use use)
{
	const struct objects *o = &k->objects;
	const enum vs_err err = o->ops->open(o, bytes_text(k->key), k->version, use, &c->source);

	k->note = c->source.version.note;
	if (err != VS_ERR_NOENT || !k->version || objects_are_files(o))
		return api_fault(c, err);
	return k->note.is_marker ? FAULT_COPY_OF_MARKER : FAULT_NO_VERSION;
}

/* Fill the sink.  The content is read only for a digest that is needed, and is not known. */
static enum fault copy_once(struct api_call *c, struct copy *k, bool needs_digest, bool *has_digest)
{
	const char *range = request_header(&c->request, "x-amz-copy-source-range");
	const struct version *v = &c->source.version;
	uint64_t off = 0, len;
	enum range_result result;
	const enum fault fault = open_source(c, k, range ? OBJECTS_CONTENT : OBJECTS_WHOLE_CONTENT);
	enum vs_err err = VS_OK;

	if (fault)
		return fault;
	if (k->keeps_file && v->attr.nlink > 1)
		err = suits_other_links(c, k, &k->keeps_file);
	if (err)
		return api_fault(c, err);
	if (api_preconditions(c, "x-amz-copy-source-", v) != API_PROCEED)
		return FAULT_PRECONDITION;
	len = v->attr.size;
	result = range ? request_range(range, len, true, &off, &len) : RANGE_OK;
	if (result != RANGE_OK)
		return api_refuse(c, result == RANGE_MALFORMED ? FAULT_ARGUMENT : FAULT_RANGE,
				  "x-amz-copy-source-range");
	k->origin.off = off;
	if (k->onto_itself)
		memcpy(k->origin.etag, v->etag, META_ETAG_MAX);
	c->digest = v->digest;
	*has_digest = v->has_digest && (!v->digest.parts || (k->keeps_file && !k->kind)) &&
		      len == v->attr.size && (!k->kind || k->kind == v->digest.sum.kind);
	if (k->is_changing)
		err = source_pin(&c->source, c->bucket.id, off, len);
	if (!err && k->keeps_headers)
		err = inspect_headers(&c->source, k->key, &c->headers);
	if (!err && !k->keeps_file)
		err = copy_audience_restrict(
			&c->sink, &v->attr,
			(struct copy_name){k->objects.dir.id, objects_path(&k->objects, k->key)},
			(struct copy_name){c->bucket.id,
					   objects_path(&c->objects, c->request.key)});
	if (!err && !k->onto_itself)
		err = verify_if_replacing(c, off, len);
	if (!err && !k->keeps_file)
		err = sink_copy(&c->sink, &c->source, off, len);
	if (err || *has_digest || (!needs_digest && len > API_PIECE_BYTES))
		return api_fault(c, err);
	*has_digest = true;
	return api_fault(c, inspect_digest(&c->source, k->kind, off, len, &c->digest));
}

static enum fault copy_content(struct api_call *c, struct copy *k, bool needs_digest,
			       bool *has_digest)
{
	enum fault fault = copy_once(c, k, needs_digest, has_digest);
	char id[VERSIONS_ID_MAX];
	const char *version;

	for (uint32_t n = 1; fault && c->cause == VS_ERR_STALE && n < COPY_ATTEMPTS; n++) {
		c->cause = VS_OK;
		k->is_changing = true;
		source_close(&c->source);
		sink_fini(&c->sink);
		fault = copy_once(c, k, needs_digest, has_digest);
	}
	if (!fault && k->take_tags)
		fault = k->take_tags(c);
	source_close(&c->source);
	version = k->note.number ? versions_id(&k->note, id) : "";
	api_touch(c, k->change ? "REST.COPY.OBJECT_GET" : "REST.COPY.PART_GET", k->bucket_name,
		  k->key, version, fault);
	if (*version)
		api_header(c, "x-amz-copy-source-version-id", version);
	return fault;
}

static enum fault put_copy_result(struct api_call *c, const char *root, const struct version *v)
{
	const int64_t now_ns = actor_now_ns(&c->actor);
	struct text *t = api_xml_begin(c, root);

	api_put_version_headers(c, v);
	api_header(c, "ETag", v->etag); /* minio-js looks only here */
	text_xml_time(t, "LastModified", clock_shown_ns(now_ns, v->modified_ns, v->attr.ctime_ns));
	text_xml(t, "ETag", v->etag);
	api_xml_sum(c, &v->digest.sum, 0);
	return api_xml_end(c, root);
}

/* fsspec also copies the names of directories, and ignores only NoSuchKey. */
static bool lacks_source(const struct copy *k)
{
	struct version v;

	return k->objects.ops->find(&k->objects, bytes_text(k->key), k->version, &v) ==
	       VS_ERR_NOENT;
}

enum fault api_copy_object(struct api_call *c)
{
	const char *directive = request_header(&c->request, "x-amz-metadata-directive");
	const char *algorithm = request_header(&c->request, "x-amz-checksum-algorithm");
	const char *tagging = request_header(&c->request, "x-amz-tagging-directive");
	struct copy k = {.keeps_headers = !directive || strcmp(directive, "REPLACE") != 0,
			 .take_tags = tagging && !strcmp(tagging, "REPLACE") ? api_take_tags
									     : api_copy_tags,
			 .kind = algorithm ? sum_kind_of(algorithm) : SUM_NONE};
	struct change change = api_change(c);
	bool has_digest = false;
	struct version v;
	enum fault fault = find_source(c, &k);

	if (fault)
		return fault;
	if (request_header(&c->request, "x-amz-copy-source-range"))
		return api_refuse(c, FAULT_ARGUMENT, "x-amz-copy-source-range");
	meta_headers_init(&c->headers); /* take_acl uses them before those of the source are read */
	k.change = &change;
	k.keeps_file = k.onto_itself && !path_names_dir(change.key);
	/* The copy of an earlier version makes that the latest again. */
	if (k.is_same_key && (k.onto_itself || !k.version) && k.keeps_headers && !k.kind &&
	    !request_header(&c->request, META_CLASS))
		return FAULT_COPY_TO_SELF;
	fault = k.keeps_headers ? check_put(c) : api_begin_put(c);
	if (fault == FAULT_COLLISION && lacks_source(&k))
		return FAULT_NO_KEY;
	if (!fault)
		fault = take_acl(c, &change);
	if (!fault)
		fault = copy_content(c, &k, k.kind || path_names_dir(change.key), &has_digest);
	/* The headers may be those of the source now, but neither its ACL nor its class is copied.
	 */
	if (!fault && k.keeps_headers && !(fault = take_acl(c, &change)))
		fault = api_take_class(c);
	if (!fault && k.onto_itself && !path_names_dir(change.key))
		fault = api_withdraw_mark(c, &change);
	change.lock = c->lock;
	change.digest = has_digest ? &c->digest : NULL;
	change.source_etag = k.onto_itself ? k.origin.etag : NULL;
	if (!fault)
		fault = api_fault(c, k.keeps_file
					     ? change_describe(&c->actor, &change,
							       bytes_of(NULL, 0), &v)
					     : objects_put(&c->objects, &change, &c->sink, &v));
	if (fault)
		return fault;
	note_expiry(c, &v);
	return put_copy_result(c, "CopyObjectResult", &v);
}

enum fault api_copy_part(struct api_call *c)
{
	struct copy k = {0};
	struct version v;
	enum fault fault = api_begin_part(c);

	if (fault || (fault = find_source(c, &k)))
		return fault;
	k.kind = c->upload.sum.kind;
	fault = copy_content(c, &k, true, &(bool){false});
	if (!fault && c->sink.size > API_CONTENT_MAX)
		fault = FAULT_TOO_LARGE;
	if (!k.kind)
		c->digest.sum.kind = SUM_NONE;
	if (fault || (fault = store_part(c, &k.origin, &v)))
		return fault;
	return put_copy_result(c, "CopyPartResult", &v);
}
