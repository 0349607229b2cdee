/* DeleteObject and DeleteObjects. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/document.h"
#include "tools/s3/server/versions.h"

#include <stdlib.h>

#define FORCE_DELETE "x-minio-force-delete"

/* Each text may be NULL or empty.  False: one is malformed. */
static bool take_conditions(struct change *change, const char *size, const char *date)
{
	int64_t date_ms = 0;

	change->has_size = size && *size;
	change->has_date = date && *date;
	if (change->has_size && !text_number(size, INT64_MAX, &change->if_size))
		return false;
	if (!change->has_date || text_parse_time(date, &change->if_modified_s))
		return true;
	if (!text_parse_iso_time(date, &date_ms))
		return false;
	change->if_modified_s = date_ms / 1000;
	return true;
}

static enum fault fault_of_delete(const struct api_call *c, const struct change *change,
				  enum vs_err err)
{
	return err == VS_ERR_PERM && change->version && !objects_are_files(&c->objects) &&
			       !versions_is_owner(&c->objects)
		       ? FAULT_VERSION_OWNER
		       : fault_of(err);
}

/* MinIO deletes all keys below it, and all their versions. */
static bool asks_for_force(struct api_call *c)
{
	const char *force = request_header(&c->request, FORCE_DELETE);
	struct path p;

	return force && !strcmp(force, "true") &&
	       (!objects_are_files(&c->objects) ||
		(!path_resolve(&c->actor, c->bucket.id, bytes_text(c->request.key), &p) &&
		 p.found && S_ISDIR(p.attr.mode)));
}

enum fault api_delete_object(struct api_call *c)
{
	struct change change = api_change(c);
	struct version_note note;

	if (asks_for_force(c))
		return api_refuse(c, FAULT_NOT_IMPLEMENTED, FORCE_DELETE);
	if (!take_conditions(&change, request_header(&c->request, "x-amz-if-match-size"),
			     request_header(&c->request, "x-amz-if-match-last-modified-time")))
		return FAULT_ARGUMENT;
	change.version = api_version_id(c);
	c->reply.status = 204;
	c->cause = c->objects.ops->remove(&c->objects, &change, &note);
	api_version_headers(c, &note);
	return fault_of_delete(c, &change, c->cause);
}

/* --- DeleteObjects --- */

struct deletions {
	uint32_t count;
	const char *given[DOCUMENT_KEYS_MAX]; /* the keys with their leading slashes */
	struct change change[DOCUMENT_KEYS_MAX];
	enum vs_err outcome[DOCUMENT_KEYS_MAX];
	struct version_note note[DOCUMENT_KEYS_MAX];
};

/* note may be NULL. */
static void log_outcome(struct api_call *c, const struct change *change,
			const struct version_note *note, enum fault fault)
{
	char id[VERSIONS_ID_MAX];
	const char *version = change->version ? change->version : "";

	api_touch(c, "BATCH.DELETE.OBJECT", c->request.bucket, change->key.p,
		  note && note->number ? versions_id(note, id) : version, fault);
}

static void put_outcome(struct api_call *c, const char *key, const struct change *change,
			const struct version_note *note, enum fault fault)
{
	struct text *t = &c->reply.body;
	char id[VERSIONS_ID_MAX];

	text_put(t, fault ? "<Error>" : "<Deleted>");
	text_xml(t, "Key", key);
	if (change->version)
		text_xml(t, "VersionId", change->version);
	if (fault) {
		text_xml(t, "Code", fault_text(fault)->code);
		text_xml(t, "Message", fault_text(fault)->message);
	} else if (note->is_marker) {
		text_xml_bool(t, "DeleteMarker", true);
		text_xml(t, "DeleteMarkerVersionId", versions_id(note, id));
	}
	text_put(t, fault ? "</Error>" : "</Deleted>");
}

static enum fault check_listed(const struct api_call *c, const char *const field[KEY_FIELDS],
			       struct change *out)
{
	const struct objects_ops *ops = c->objects.ops;

	*out = (struct change){.bucket = bytes_text(c->request.bucket),
			       .volume = c->credential.volume,
			       .key = bytes_text(request_trim_key(field[FIELD_KEY])),
			       .if_match = *field[FIELD_ETAG] ? field[FIELD_ETAG] : NULL,
			       .version = *field[FIELD_VERSION] ? field[FIELD_VERSION] : NULL,
			       .bypasses = api_bypasses(c)};
	if (!credential_allows_key(&c->credential, out->key.p))
		return FAULT_OTHER_PREFIX;
	if (out->version && !ops->is_id(out->version))
		return FAULT_NO_VERSION;
	if (ops->check_key(out->key) == VS_ERR_INVAL)
		return fault_of(VS_ERR_INVAL);
	return take_conditions(out, field[FIELD_SIZE], field[FIELD_DATE]) ? FAULT_NONE
									  : FAULT_ARGUMENT;
}

/* The keys that are refused at once get their outcome. */
static void take_listed(struct api_call *c, const struct document_keys *keys, struct deletions *d)
{
	const char *next = keys->strings.p;

	for (uint32_t n = 0; n < keys->count; n++) {
		struct change *change = &d->change[d->count];
		const char *field[KEY_FIELDS];
		enum fault fault;

		for (uint32_t f = 0; f < KEY_FIELDS; f++, next += strlen(next) + 1)
			field[f] = next;
		fault = check_listed(c, field, change);
		if (!fault) {
			d->given[d->count++] = field[FIELD_KEY];
			continue;
		}
		put_outcome(c, field[FIELD_KEY], change, NULL, fault);
		log_outcome(c, change, NULL, fault);
	}
}

static enum fault delete_listed(struct api_call *c, const struct document_keys *keys,
				struct deletions *d)
{
	enum vs_err err;

	(void)api_xml_begin(c, "DeleteResult");
	take_listed(c, keys, d);
	err = c->objects.ops->remove_many(&c->objects, d->change, d->count, d->outcome, d->note);
	for (uint32_t n = 0; n < d->count; n++)
		log_outcome(c, &d->change[n], &d->note[n],
			    fault_of_delete(c, &d->change[n], err ? err : d->outcome[n]));
	/* Some tools ignore the errors of single keys, and would take such a file for deleted. */
	for (uint32_t n = 0; n < d->count && !err; n++) {
		if (d->outcome[n] == VS_ERR_ILSEQ ||
		    (d->outcome[n] == VS_ERR_BUSY && !d->change[n].if_match)) {
			text_put(&c->detail, d->change[n].key.p);
			err = d->outcome[n];
		}
	}
	for (uint32_t n = 0; n < d->count && !err; n++)
		if (d->outcome[n] || !keys->quiet)
			put_outcome(c, d->given[n], &d->change[n], &d->note[n],
				    fault_of_delete(c, &d->change[n], d->outcome[n]));
	return err ? api_fault(c, err) : api_xml_end(c, "DeleteResult");
}

/* When the node is unavailable, the whole request fails, and the client repeats it. */
enum fault api_delete_objects(struct api_call *c)
{
	struct document_keys keys;
	enum fault fault = document_keys(bytes_of(c->document.p, c->document.len), &keys);
	struct deletions *d = fault ? NULL : calloc(1, sizeof *d);

	if (!fault)
		fault = d ? delete_listed(c, &keys, d) : api_fault(c, VS_ERR_NOMEM);
	free(d);
	text_fini(&keys.strings);
	return fault;
}
