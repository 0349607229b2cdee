#include "tools/s3/server/document.h"

#include "tools/s3/common/xml.h"
#include "tools/s3/server/credential.h"
#include "tools/s3/server/upload.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define SPACES " \t\r\n"

/* The first member of each reader's state. */
struct reading {
	const char *root;
	enum fault fault;
};

static void refuse(struct reading *r, enum fault fault)
{
	if (!r->fault)
		r->fault = fault;
}

static void check_root(void *arg, const char *name)
{
	struct reading *r = arg;

	if (strcmp(name, r->root) != 0)
		refuse(r, FAULT_XML);
}

static enum fault read_document(struct bytes xml, struct reading *r,
				void (*element)(void *, uint32_t, const char *, const char *))
{
	return xml_read_all(xml, &(struct xml_reader){check_root, element, r}) ? r->fault
									       : FAULT_XML;
}

/* --- CreateBucketConfiguration --- */

struct location_reading {
	struct reading r;
	char *out;
};

static void location_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct location_reading *l = arg;

	if (depth != 2)
		return;
	if (strcmp(name, "LocationConstraint") != 0)
		refuse(&l->r, FAULT_NOT_IMPLEMENTED);
	else if (!text || (*text && !credential_is_name(text, DOCUMENT_LOCATION_MAX - 1)))
		refuse(&l->r, FAULT_XML);
	else
		snprintf(l->out, DOCUMENT_LOCATION_MAX, "%s", text);
}

enum fault document_location(struct bytes xml, char out[DOCUMENT_LOCATION_MAX])
{
	struct location_reading l = {{"CreateBucketConfiguration", FAULT_NONE}, out};

	*out = 0;
	return xml.len ? read_document(xml, &l.r, location_element) : FAULT_NONE;
}

/* --- Delete --- */

struct keys_reading {
	struct reading r;
	struct document_keys *out;
	char field[KEY_FIELDS][XML_TEXT_MAX];
};

static void take_field(struct keys_reading *k, const char *name, const char *text)
{
	static const char *const names[KEY_FIELDS] = {"Key", "VersionId", "ETag", "Size",
						      "LastModifiedTime"};

	for (unsigned n = 0; n < KEY_FIELDS; n++) {
		if (!strcmp(name, names[n])) {
			snprintf(k->field[n], sizeof k->field[n], "%s", text);
			return;
		}
	}
	refuse(&k->r, FAULT_NOT_IMPLEMENTED);
}

static void end_object(struct keys_reading *k)
{
	if (!*k->field[FIELD_KEY] || k->out->count++ == DOCUMENT_KEYS_MAX)
		refuse(&k->r, FAULT_XML);
	for (unsigned n = 0; n < KEY_FIELDS; n++) {
		text_add(&k->out->strings, bytes_of(k->field[n], strlen(k->field[n]) + 1));
		*k->field[n] = 0;
	}
}

static void keys_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct keys_reading *k = arg;

	if (k->r.fault || depth == 1)
		return;
	if (depth == 3 && text)
		take_field(k, name, text);
	else if (depth == 2 && !strcmp(name, "Object"))
		end_object(k);
	else if (depth == 2 && !strcmp(name, "Quiet") && text)
		k->out->quiet = !strcmp(text, "true");
	else
		refuse(&k->r, FAULT_XML);
}

enum fault document_keys(struct bytes xml, struct document_keys *out)
{
	struct keys_reading k = {.r.root = "Delete", .out = out};
	enum fault fault;

	*out = (struct document_keys){.count = 0};
	fault = read_document(xml, &k.r, keys_element);
	if (fault || !out->count)
		return fault ? fault : FAULT_XML;
	return out->strings.bad ? FAULT_UNAVAILABLE : FAULT_NONE;
}

/* --- CompleteMultipartUpload --- */

struct parts_reading {
	struct reading r;
	struct document_parts *out;
	struct document_part part;
};

static bool parse_etag(const char *text, uint8_t md5[META_MD5_LEN])
{
	char hex[2 * META_MD5_LEN + 2];

	text += *text == '"';
	snprintf(hex, sizeof hex, "%.*s", (int)strcspn(text, "\""), text);
	return text_from_hex(hex, md5, META_MD5_LEN);
}

static void take_part_field(struct parts_reading *p, const char *name, const char *text)
{
	const enum sum_kind kind = sum_kind_of(name);
	uint64_t number;

	if (!strcmp(name, "PartNumber")) {
		p->part.number =
			text_number(text, UPLOAD_PARTS_MAX, &number) ? (uint32_t)number : 0;
	} else if (!strcmp(name, "ETag")) {
		p->part.malformed |= !parse_etag(text, p->part.md5);
	} else if (kind && *text) {
		p->part.sum.kind = kind;
		p->part.malformed |= !text_from_base64(text, p->part.sum.value, meta_sum_len(kind));
	}
}

/* Ascending numbers of at most UPLOAD_PARTS_MAX bound the count. */
static void end_part(struct parts_reading *p)
{
	struct document_parts *out = p->out;
	const uint32_t last = out->count ? out->part[out->count - 1].number : 0;

	if (!p->part.number)
		refuse(&p->r, FAULT_XML);
	else if (p->part.number < last)
		refuse(&p->r, FAULT_PART_ORDER);
	else if (p->part.number == last) /* it was sent again */
		out->part[out->count - 1] = p->part;
	else
		out->part[out->count++] = p->part;
	p->part = (struct document_part){.number = 0};
}

static void parts_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct parts_reading *p = arg;

	if (p->r.fault || depth == 1)
		return;
	if (depth == 3 && text)
		take_part_field(p, name, text);
	else if (depth == 2 && !strcmp(name, "Part"))
		end_part(p);
	else
		refuse(&p->r, FAULT_XML);
}

enum fault document_parts(struct bytes xml, struct document_parts *out)
{
	struct parts_reading p = {.r.root = "CompleteMultipartUpload", .out = out};
	enum fault fault;

	*out = (struct document_parts){.part = malloc(UPLOAD_PARTS_MAX * sizeof *out->part)};
	if (!out->part)
		return FAULT_UNAVAILABLE;
	fault = read_document(xml, &p.r, parts_element);
	return fault || out->count ? fault : FAULT_XML;
}

/* --- AccessControlPolicy --- */

struct acl_reading {
	struct reading r;
	uint32_t owner;
	bool is_public;
	bool to_owner, to_all, reads, controls; /* of the grant at hand */
};

static void acl_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct acl_reading *a = arg;
	uint64_t uid;

	if (!text) {
		refuse(&a->r, FAULT_XML);
	} else if (depth == 5 && !strcmp(name, "ID")) {
		a->to_owner = text_number(text, UINT32_MAX, &uid) && uid == a->owner;
	} else if (depth == 5 && !strcmp(name, "URI")) {
		a->to_all = !strcmp(text, DOCUMENT_ALL_USERS);
	} else if (depth == 4 && !strcmp(name, "Permission")) {
		a->reads = !strcmp(text, "READ");
		a->controls = !strcmp(text, "FULL_CONTROL");
	} else if (!strcmp(name, "Grant")) {
		if (a->to_all ? !a->reads : !a->to_owner || !a->controls)
			refuse(&a->r, FAULT_ACL);
		a->is_public |= a->to_all;
		a->to_owner = a->to_all = a->reads = a->controls = false;
	}
}

enum fault document_acl(struct bytes xml, uint32_t owner, bool *is_public)
{
	struct acl_reading a = {.r.root = "AccessControlPolicy", .owner = owner};
	const enum fault fault = read_document(xml, &a.r, acl_element);

	*is_public = a.is_public;
	return fault;
}

/* --- the settings of versioning and locks --- */

struct fields_reading {
	struct reading r;
	struct document_field *field, *end;
	struct text *why;
	bool has_children[XML_DEPTH_MAX + 2]; /* the open element of each depth */
};

static void field_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct fields_reading *k = arg;
	struct document_field *f = k->field;
	const bool is_empty = !k->has_children[depth];
	size_t len;

	k->has_children[depth] = false;
	k->has_children[depth - 1] = true;
	text = text ? text + strspn(text, SPACES) : NULL;
	for (len = text ? strlen(text) : 0; len && strchr(SPACES, text[len - 1]);)
		len--;
	while (f < k->end && (f->depth != depth || strcmp(f->name, name) != 0))
		f++;
	if (k->r.fault || (depth == 1 && (!is_empty || !len)))
		return;
	if (f == k->end || f->is_given || !text ||
	    (f->is_parent ? is_empty && len : !is_empty || len >= sizeof f->text)) {
		refuse(&k->r, FAULT_XML);
		text_put(k->why, name);
		return;
	}
	f->is_given = true;
	snprintf(f->text, sizeof f->text, "%.*s", (int)len, text);
}

enum fault document_fields(struct bytes xml, const char *root, struct document_field *fields,
			   uint32_t count, struct text *why)
{
	struct fields_reading k = {.r.root = root,
				   .field = fields,
				   .end = fields + count,
				   .why = why};

	return read_document(xml, &k.r, field_element);
}

/* --- PublicAccessBlockConfiguration --- */

const char *const document_block_names[DOCUMENT_BLOCK_FLAGS] = {"BlockPublicAcls",
								"IgnorePublicAcls",
								"BlockPublicPolicy",
								"RestrictPublicBuckets"};

struct block_reading {
	struct reading r;
	uint8_t flags;
};

static void block_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct block_reading *b = arg;
	uint32_t bit = 0;

	if (depth == 1)
		return;
	while (bit < DOCUMENT_BLOCK_FLAGS && strcmp(name, document_block_names[bit]) != 0)
		bit++;
	if (depth != 2 || bit == DOCUMENT_BLOCK_FLAGS || !text ||
	    (strcasecmp(text, "true") != 0 && strcasecmp(text, "false") != 0))
		refuse(&b->r, FAULT_XML);
	else if (!strcasecmp(text, "true"))
		b->flags |= (uint8_t)(1u << bit);
}

enum fault document_access_block(struct bytes xml, uint8_t *flags)
{
	struct block_reading b = {.r.root = "PublicAccessBlockConfiguration"};
	const enum fault fault = read_document(xml, &b.r, block_element);

	*flags = b.flags;
	return fault;
}
