/* The operations that begin, list and end a multipart upload.  api_put.c stores the parts. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/document.h"

#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>

static void put_names(struct api_call *c)
{
	text_xml(&c->reply.body, "Bucket", c->request.bucket);
	text_xml(&c->reply.body, "Key", c->request.key);
}

/* Only CRCs can be combined into that of the whole, and CRC64NVME is never composite. */
static enum fault choose_sum(const struct request *r, struct sum *out)
{
	const char *algorithm = request_header(r, "x-amz-checksum-algorithm");
	const char *type = request_header(r, "x-amz-checksum-type");

	*out = (struct sum){.kind = algorithm ? sum_kind_of(algorithm) : SUM_NONE};
	if (!out->kind)
		return type ? FAULT_SUM_KIND : FAULT_NONE;
	out->composite = type ? !strcmp(type, "COMPOSITE") : out->kind != SUM_CRC64NVME;
	if (out->composite ? out->kind == SUM_CRC64NVME : !sum_is_crc(out->kind))
		return FAULT_SUM_KIND;
	return FAULT_NONE;
}

static enum fault keep_acl(struct api_call *c)
{
	const char *acl = request_header(&c->request, API_ACL_HEADER);
	struct change change = api_change(c);
	const enum fault fault = api_apply_acl(c, acl, &change);

	if (fault || !acl || !*acl)
		return fault;
	return meta_headers_add(&c->headers, API_ACL_HEADER, bytes_text(acl)) ? FAULT_NONE
									      : FAULT_METADATA;
}

/* Another key may complete the upload. */
static enum fault keep_umask(struct api_call *c)
{
	char octal[8];

	if (!(c->actor.call.umask & S_IROTH))
		return FAULT_NONE;
	snprintf(octal, sizeof octal, "%03o", c->actor.call.umask & 0777);
	return meta_headers_add(&c->headers, UPLOAD_UMASK_HEADER, bytes_text(octal))
		       ? FAULT_NONE
		       : FAULT_METADATA;
}

static void apply_kept_umask(struct api_call *c)
{
	const char *octal = meta_header(&c->headers, UPLOAD_UMASK_HEADER);

	if (octal)
		c->actor.call.umask |= (uint32_t)strtoul(octal, NULL, 8) & 0777;
	meta_headers_remove(&c->headers, UPLOAD_UMASK_HEADER);
}

enum fault api_create_upload(struct api_call *c)
{
	struct upload *u = &c->upload;
	uint8_t id[META_UPLOAD_LEN];
	enum fault fault = choose_sum(&c->request, &u->sum);

	if (fault || (fault = api_begin_put(c)) || (fault = keep_acl(c)) ||
	    (fault = keep_umask(c)) || (fault = api_keep_lock(c)))
		return fault;
	/* The time comes first, because the uploads of one key are listed in the order of ids. */
	put_be64(id, (uint64_t)actor_now_ns(&c->actor));
	if (RAND_bytes(id + 8, sizeof id - 8) != 1)
		return api_fault(c, VS_ERR_INTERNAL);
	sigv4_hex(id, sizeof id, u->id);
	u->bucket = c->bucket.id;
	snprintf(u->key, sizeof u->key, "%s", c->request.key);
	if (u->sum.kind) {
		api_header(c, "x-amz-checksum-algorithm", sum_names[u->sum.kind].algorithm);
		api_header(c, "x-amz-checksum-type", sum_type(&u->sum));
	}
	text_xml(api_xml_begin(c, "InitiateMultipartUploadResult"), "UploadId", u->id);
	put_names(c);
	fault = api_fault(c, upload_create(&c->actor, u, &c->headers));
	if (fault)
		return fault;
	api_abort_headers(c);
	return api_xml_end(c, "InitiateMultipartUploadResult");
}

enum fault api_abort_upload(struct api_call *c)
{
	enum fault fault = api_find_upload(c, upload_may_abort);
	enum vs_err err = fault ? VS_OK : upload_end(&c->actor, &c->upload);

	c->reply.status = 204;
	c->ended_upload = !fault;
	if (!fault && !err)
		upload_release(&c->actor, &c->upload);
	return fault ? fault : err == VS_ERR_NOENT ? FAULT_NO_UPLOAD : api_fault(c, err);
}

static void put_part(struct api_call *c, uint32_t number, const struct version *v)
{
	struct text *t = &c->reply.body;

	text_put(t, "<Part>");
	text_xml_number(t, "PartNumber", number);
	text_xml_time(t, "LastModified", v->attr.mtime_ns);
	text_xml(t, "ETag", v->etag);
	text_xml_number(t, "Size", v->attr.size);
	api_xml_sum(c, &v->digest.sum, 0);
	text_put(t, "</Part>");
}

enum fault api_list_parts(struct api_call *c)
{
	const struct request *r = &c->request;
	struct text *t = api_xml_begin(c, "ListPartsResult");
	uint32_t max, number, last, count = 0;
	uint64_t after = 0;
	struct version v;
	enum vs_err err;
	enum fault fault = api_page_size(c, "max-parts", request_param(r, "max-parts"), &max);

	if (!fault)
		fault = api_number(c, "part-number-marker", request_param(r, "part-number-marker"),
				   &after);
	if (fault || (fault = api_find_upload(c, upload_may_list_parts)))
		return fault;
	last = number = after < UPLOAD_PARTS_MAX ? (uint32_t)after : UPLOAD_PARTS_MAX;
	while (!(err = upload_next_part(&c->actor, &c->upload, &number, &v)) && count++ < max)
		put_part(c, last = number, &v);
	put_names(c);
	text_xml(t, "UploadId", c->upload.id);
	api_xml_user(c, "Initiator", c->upload.dir.uid);
	api_xml_user(c, "Owner", c->upload.dir.uid);
	text_xml(t, "StorageClass", meta_storage_class(&c->actor, c->upload.dir.id));
	api_abort_headers(c);
	text_xml_number(t, "PartNumberMarker", after);
	text_xml_number(t, "NextPartNumberMarker", last);
	text_xml_number(t, "MaxParts", max);
	text_xml_bool(t, "IsTruncated", !err && max);
	if (c->upload.sum.kind) {
		text_xml(t, "ChecksumAlgorithm", sum_names[c->upload.sum.kind].algorithm);
		text_xml(t, "ChecksumType", sum_type(&c->upload.sum));
	}
	return err && err != VS_ERR_END ? api_fault(c, err) : api_xml_end(c, "ListPartsResult");
}

/* --- CompleteMultipartUpload --- */

/* The digest of the object, from those of its parts. */
struct assembly {
	struct summer md5s, sums;
	struct sum crc;
	struct writer table;
	char source_etag[META_ETAG_MAX]; /* of the parts that are from the object itself, if any */
	bool differs;                    /* a part is not from the same place in that object */
};

static enum fault check_part(const struct document_part *listed, const struct version *v,
			     bool is_last)
{
	const struct sum *sum = &v->digest.sum;

	if (listed->malformed || !v->has_digest ||
	    memcmp(listed->md5, v->digest.md5, sizeof listed->md5) != 0 ||
	    (listed->sum.kind && (listed->sum.kind != sum->kind ||
				  memcmp(listed->sum.value, sum->value, sizeof sum->value) != 0)))
		return FAULT_PART;
	return v->attr.size < META_PART_MIN && !is_last ? FAULT_PART_TOO_SMALL : FAULT_NONE;
}

/* Call before the open part is added.  VS_ERR_BUSY: the object has changed between two parts. */
static enum vs_err VS_MUST_USE note_origin(struct api_call *c, struct assembly *a)
{
	struct upload_origin origin;
	const enum vs_err err = upload_part_origin(&c->actor, c->source.version.attr.id, &origin);

	a->differs |= !*origin.etag || origin.off != c->sink.size;
	if (err || !*origin.etag)
		return err;
	if (*a->source_etag && strcmp(a->source_etag, origin.etag) != 0)
		return VS_ERR_BUSY;
	memcpy(a->source_etag, origin.etag, META_ETAG_MAX);
	return VS_OK;
}

static enum fault add_part(struct api_call *c, struct assembly *a,
			   const struct document_part *listed, bool is_last)
{
	const struct version *v = &c->source.version;
	const struct sum *sum = &v->digest.sum;
	enum vs_err err = upload_open_part(&c->actor, &c->upload, listed->number, &c->source);
	enum fault fault = err == VS_ERR_NOENT ? FAULT_PART : api_fault(c, err);

	if (!fault)
		fault = check_part(listed, v, is_last);
	if (!fault)
		fault = api_fault(c, note_origin(c, a));
	if (!fault)
		fault = api_fault(c,
				  upload_part_audience(&c->actor, v->attr.id, &c->sink.audience));
	if (!fault)
		fault = api_fault(c, sink_copy(&c->sink, &c->source, 0, v->attr.size));
	source_close(&c->source);
	if (fault)
		return fault;
	summer_add(&a->md5s, bytes_of(v->digest.md5, sizeof v->digest.md5));
	summer_add(&a->sums, bytes_of(sum->value, meta_sum_len(sum->kind)));
	if (a->crc.kind && !a->crc.composite)
		sum_append_crc(&a->crc, sum, v->attr.size);
	meta_parts_add(&a->table, v->attr.size, sum);
	return FAULT_NONE;
}

/* Fill the sink and c->digest. */
static enum fault assemble(struct api_call *c, struct assembly *a,
			   const struct document_parts *parts)
{
	enum fault fault = FAULT_NONE;

	summer_init(&a->md5s, SUM_NONE, true);
	summer_init(&a->sums, a->crc.composite ? a->crc.kind : SUM_NONE, false);
	meta_parts_begin(&a->table, parts->count, a->crc.kind);
	for (uint32_t n = 0; n < parts->count && !fault; n++)
		fault = add_part(c, a, &parts->part[n], n + 1 == parts->count);
	c->digest = (struct digest){.parts = (uint16_t)parts->count};
	if (!fault && (!summer_take(&a->md5s, &c->digest) || !summer_take(&a->sums, &c->digest)))
		fault = api_fault(c, VS_ERR_NOMEM);
	if (a->crc.composite)
		c->digest.sum.composite = true;
	else
		c->digest.sum = a->crc;
	(void)text_from_hex(c->upload.id, c->digest.upload, sizeof c->digest.upload);
	summer_fini(&a->md5s);
	summer_fini(&a->sums);
	return fault;
}

/* What the headers say about the whole object.  A composite checksum may lack its suffix. */
static enum fault check_whole(struct api_call *c, const struct digest *d, uint64_t real_size)
{
	const struct request *r = &c->request;
	const char *type = request_header(r, "x-amz-checksum-type");
	const struct sum *sum = &d->sum;
	char text[TEXT_BASE64_MAX], bare[TEXT_BASE64_MAX];
	uint64_t size = real_size;

	if (api_number(c, "x-amz-mp-object-size", request_header(r, "x-amz-mp-object-size"),
		       &size) ||
	    size != real_size)
		return FAULT_OBJECT_SIZE;
	if (type && sum->kind && strcmp(type, sum_type(sum)) != 0)
		return FAULT_SUM_KIND;
	for (enum sum_kind kind = SUM_NONE + 1; kind < SUM_KINDS; kind++) {
		const char *value = request_header(r, sum_names[kind].header);

		if (value && kind != sum->kind)
			return FAULT_SUM_KIND;
		if (value && strcmp(value, sum_text(sum, d->parts, text)) != 0 &&
		    strcmp(value, text_base64(sum->value, meta_sum_len(kind), bare)) != 0)
			return FAULT_DIGEST;
	}
	return FAULT_NONE;
}

/* Parts from the object itself make this conditional.  If they add up to it, its file stays. */
static enum fault store(struct api_call *c, const struct assembly *a, struct version *out)
{
	const struct bytes table = bytes_of(a->table.p, a->table.len);
	struct change change = api_change(c);
	const char *acl = meta_header(&c->headers, API_ACL_HEADER);
	struct path p = {.found = false};
	enum vs_err err =
		a->differs ? VS_OK : path_resolve(&c->actor, c->bucket.id, change.key, &p);
	const bool keeps_file = !err && p.found && S_ISREG(p.attr.mode) && p.attr.nlink == 1 &&
				p.attr.size == c->sink.size;
	const enum fault fault = err ? api_fault(c, err) : api_apply_acl(c, acl, &change);

	if (fault)
		return fault;
	meta_headers_remove(&c->headers, API_ACL_HEADER);
	change.digest = &c->digest;
	change.upload = upload_token(&c->upload);
	change.source_etag = *a->source_etag ? a->source_etag : NULL;
	if (change.source_etag && !objects_are_files(&c->objects))
		return FAULT_BEING_WRITTEN; /* the bucket was emptied before it became versioned */
	if (keeps_file)
		return api_fault(c, change_describe(&c->actor, &change, table, out));
	if (!objects_is_folder(&c->objects,
			       change.key)) /* a folder object is too small for a second part */
		err = sink_set_xattr(&c->sink, META_XATTR_PARTS, table);
	return api_fault(c, err ? err : objects_put(&c->objects, &change, &c->sink, out));
}

static enum fault put_object(struct api_call *c, const struct document_parts *parts,
			     struct version *out)
{
	const struct change change = api_change(c);
	uint8_t *table = malloc(OBJECT_XATTR_MAX);
	struct assembly a = {.crc = c->upload.sum, .table = writer_of(table, OBJECT_XATTR_MAX)};
	uint64_t dir = 0;
	enum fault fault =
		api_fault(c, table ? c->objects.ops->check_put(&c->objects, &change, &dir)
				   : VS_ERR_NOMEM);

	sink_init(&c->sink, &c->actor, dir);
	if (!fault)
		fault = api_fault(c, meta_headers_load(&c->actor, c->upload.dir.id, &c->headers));
	if (!fault && !(fault = api_take_kept_lock(c))) {
		apply_kept_umask(c);
		fault = assemble(c, &a, parts);
	}
	if (!fault)
		fault = check_whole(c, &c->digest, c->sink.size);
	if (!fault)
		fault = store(c, &a, out);
	if (!fault)
		api_note_expiry(c, out, meta_header(&c->headers, API_TAGS_HEADER), true);
	free(table);
	return fault;
}

/* An earlier completion answers this one only if it has made the object that this one asks for. */
static enum fault check_repeated(struct api_call *c, const struct document_parts *parts,
				 const struct version *v)
{
	struct digest asked = {.parts = 0};
	struct summer md5s;
	bool is_summed;

	summer_init(&md5s, SUM_NONE, true);
	for (uint32_t n = 0; n < parts->count; n++)
		summer_add(&md5s, bytes_of(parts->part[n].md5, sizeof parts->part[n].md5));
	is_summed = summer_take(&md5s, &asked);
	summer_fini(&md5s);
	if (!is_summed)
		return api_fault(c, VS_ERR_NOMEM);
	if (memcmp(asked.md5, v->digest.md5, sizeof asked.md5) != 0)
		return FAULT_NO_UPLOAD;
	return check_whole(c, &v->digest, v->attr.size);
}

/* Whether the object was made from this upload. */
static bool is_complete(struct api_call *c, struct version *out)
{
	uint8_t id[META_UPLOAD_LEN];

	return text_from_hex(request_param(&c->request, "uploadId"), id, sizeof id) &&
	       !c->objects.ops->find(&c->objects, bytes_text(c->request.key), NULL, out) &&
	       out->digest.parts && !memcmp(out->digest.upload, id, sizeof id);
}

static enum fault complete(struct api_call *c, const struct document_parts *parts,
			   struct version *out)
{
	enum fault fault = api_find_upload(c, upload_may_continue);

	if (!fault)
		fault = put_object(c, parts, out);
	c->ended_upload = !fault;
	if (!fault) {
		upload_release(&c->actor, &c->upload);
		return fault;
	}
	/* An abort or another attempt may have overtaken this one, and have deleted the parts. */
	if (fault != FAULT_NO_UPLOAD && api_find_upload(c, upload_may_continue) != FAULT_NO_UPLOAD)
		return fault;
	if (fault_text(fault)->status >= 500 && c->cause != VS_ERR_NODATA &&
	    c->cause != VS_ERR_STALE)
		return fault;
	return is_complete(c, out) ? check_repeated(c, parts, out) : FAULT_NO_UPLOAD;
}

enum fault api_complete_upload(struct api_call *c)
{
	struct document_parts parts;
	struct version v = {0};
	struct text *t;
	enum fault fault = document_parts(bytes_of(c->document.p, c->document.len), &parts);

	if (!fault)
		fault = complete(c, &parts, &v);
	free(parts.part);
	if (fault)
		return fault;
	api_put_version_headers(c, &v);
	t = api_xml_begin(c, "CompleteMultipartUploadResult");
	text_put(t, "<Location>");
	api_put_location(c, t);
	text_put(t, "</Location>");
	put_names(c);
	text_xml(t, "ETag", v.etag);
	api_xml_sum(c, &v.digest.sum, v.digest.parts);
	if (v.digest.sum.kind)
		text_xml(t, "ChecksumType", sum_type(&v.digest.sum));
	return api_xml_end(c, "CompleteMultipartUploadResult");
}
