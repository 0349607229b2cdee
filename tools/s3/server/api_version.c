/* The operations on versioning and object lock, and the headers that tell about both. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/document.h"
#include "tools/s3/server/versions.h"

#include <inttypes.h>
#include <strings.h>

#define MODE_HEADER "x-amz-object-lock-mode"
#define DATE_HEADER "x-amz-object-lock-retain-until-date"
#define HOLD_HEADER "x-amz-object-lock-legal-hold"
#define MS_NS INT64_C(1000000)
#define SKEW_S 900 /* of a client's clock, as for signatures */

enum { LOCK_MODE, LOCK_DATE, LOCK_HOLD, LOCK_HEADERS };

static const char *const lock_headers[LOCK_HEADERS] = {MODE_HEADER, DATE_HEADER, HOLD_HEADER};
static const char *const modes[] = {"", "GOVERNANCE", "COMPLIANCE"};

/* RETENTION_NONE for any other text. */
static enum retention_mode mode_of(const char *text)
{
	if (!strcmp(text, modes[RETENTION_GOVERNANCE]))
		return RETENTION_GOVERNANCE;
	return strcmp(text, modes[RETENTION_COMPLIANCE]) ? RETENTION_NONE : RETENTION_COMPLIANCE;
}

static enum fault check_period(struct api_call *c, int64_t period_s)
{
	if (!c->lock_max_s)
		return FAULT_LOCK_IS_OFF;
	if (period_s <= c->lock_max_s)
		return FAULT_NONE;
	text_printf(&c->detail, "%" PRIu32 " seconds", c->lock_max_s);
	return FAULT_RETENTION_TOO_LONG;
}

static enum fault check_date(struct api_call *c, int64_t until_ms)
{
	const int64_t period_ms = until_ms - actor_now_ns(&c->actor) / MS_NS;

	return period_ms > 0 ? check_period(c, period_ms / 1000 - SKEW_S) : FAULT_RETENTION_PAST;
}

/* --- headers --- */

const char *api_version_id(const struct api_call *c)
{
	const char *id = request_param(&c->request, "versionId");

	return id && *id ? id : NULL;
}

bool api_bypasses(const struct api_call *c)
{
	const char *value = request_header(&c->request, "x-amz-bypass-governance-retention");

	return value && !strcasecmp(value, "true");
}

void api_version_headers(struct api_call *c, const struct version_note *n)
{
	char id[VERSIONS_ID_MAX];

	c->note = *n;
	if (n->number)
		api_header(c, "x-amz-version-id", versions_id(n, id));
	if (n->is_marker)
		api_header(c, "x-amz-delete-marker", "true");
}

void api_lock_headers(struct api_call *c, const struct version_lock *lock)
{
	char date[TEXT_TIME_MAX];

	if (lock->mode) {
		api_header(c, MODE_HEADER, modes[lock->mode]);
		api_header(c, DATE_HEADER, text_iso_time(lock->until_ms * MS_NS, date));
	}
	if (lock->is_held)
		api_header(c, HOLD_HEADER, "ON");
}

static enum fault parse_lock(struct api_call *c, const char *const value[LOCK_HEADERS],
			     struct version_lock *out)
{
	*out = (struct version_lock){.mode = value[LOCK_MODE] ? mode_of(value[LOCK_MODE])
							      : RETENTION_NONE,
				     .is_held =
					     value[LOCK_HOLD] && !strcmp(value[LOCK_HOLD], "ON")};
	if ((value[LOCK_MODE] || value[LOCK_DATE] || out->is_held) &&
	    !c->objects.versioning.has_lock)
		return FAULT_NO_RETENTION;
	if (!value[LOCK_MODE] && !value[LOCK_DATE])
		return FAULT_NONE;
	if (!out->mode)
		return api_refuse(c, FAULT_RETENTION, MODE_HEADER);
	return value[LOCK_DATE] && text_parse_iso_time(value[LOCK_DATE], &out->until_ms)
		       ? FAULT_NONE
		       : api_refuse(c, FAULT_RETENTION, DATE_HEADER);
}

enum fault api_take_lock(struct api_call *c)
{
	const char *value[LOCK_HEADERS];
	enum fault fault;

	for (uint32_t n = 0; n < LOCK_HEADERS; n++)
		value[n] = request_header(&c->request, lock_headers[n]);
	fault = parse_lock(c, value, &c->lock);
	return fault || !c->lock.mode ? fault : check_date(c, c->lock.until_ms);
}

enum fault api_keep_lock(struct api_call *c)
{
	for (uint32_t n = 0; n < LOCK_HEADERS && (c->lock.mode || c->lock.is_held); n++) {
		const char *value = request_header(&c->request, lock_headers[n]);

		if (value && !meta_headers_add(&c->headers, lock_headers[n], bytes_text(value)))
			return FAULT_METADATA;
	}
	return FAULT_NONE;
}

enum fault api_take_kept_lock(struct api_call *c)
{
	const char *value[LOCK_HEADERS];

	for (uint32_t n = 0; n < LOCK_HEADERS; n++) {
		value[n] = meta_header(&c->headers, lock_headers[n]);
		meta_headers_remove(&c->headers, lock_headers[n]);
	}
	return parse_lock(c, value, &c->lock);
}

/* --- buckets --- */

enum fault api_check_versioning(struct api_call *c, const struct versioning *wanted)
{
	if (replica_feature_level(actor_replica(&c->actor)) < VERSIONS_LEVEL)
		return FAULT_NEEDS_UPGRADE;
	return wanted->has_lock && (wanted->mode || !c->objects.versioning.has_lock)
		       ? check_period(c, versions_period_s(wanted))
		       : FAULT_NONE;
}

enum fault api_set_versioning(struct api_call *c, struct versioning wanted)
{
	enum fault fault = api_check_owner(c, &c->bucket);
	enum vs_err err;

	if (fault || (fault = api_check_versioning(c, &wanted)))
		return fault;
	err = versions_configure(&c->objects, wanted);
	return err == VS_ERR_NOTEMPTY ? FAULT_HAS_FILES : api_fault_or_repeat(c, err);
}

enum fault api_get_versioning(struct api_call *c)
{
	const enum versioning_state state = c->objects.versioning.state;
	const enum fault fault = api_fault(c, actor_may(&c->actor, &c->bucket, VFS_MAY_SEARCH));
	struct text *t = api_xml_begin(c, "VersioningConfiguration");

	if (state)
		text_xml(t, "Status", state == VERSIONING_ENABLED ? "Enabled" : "Suspended");
	return fault ? fault : api_xml_end(c, "VersioningConfiguration");
}

enum fault api_put_versioning(struct api_call *c)
{
	struct versioning wanted = c->objects.versioning;
	struct document_field f[] = {{.depth = 2, .name = "Status"},
				     {.depth = 2, .name = "MfaDelete"}};
	const enum fault fault = document_fields(text_bytes(&c->document),
						 "VersioningConfiguration", f, 2, &c->detail);

	if (fault || !request_word_in("Enabled Suspended ", f[0].text) ||
	    !request_word_in(" Enabled Disabled ", f[1].text))
		return FAULT_XML;
	if (!strcmp(f[1].text, "Enabled"))
		return FAULT_MFA;
	wanted.state = strcmp(f[0].text, "Enabled") ? VERSIONING_SUSPENDED : VERSIONING_ENABLED;
	if (wanted.has_lock && wanted.state != VERSIONING_ENABLED)
		return FAULT_LOCK_STATE;
	return wanted.state == c->objects.versioning.state ? api_check_owner(c, &c->bucket)
							   : api_set_versioning(c, wanted);
}

enum fault api_get_lock(struct api_call *c)
{
	const struct versioning *v = &c->objects.versioning;
	const enum fault fault = api_fault(c, actor_may(&c->actor, &c->bucket, VFS_MAY_SEARCH));
	struct text *t = api_xml_begin(c, "ObjectLockConfiguration");

	if (fault || !v->has_lock)
		return fault ? fault : FAULT_NO_LOCK;
	text_xml(t, "ObjectLockEnabled", "Enabled");
	if (v->mode) {
		text_put(t, "<Rule><DefaultRetention>");
		text_xml(t, "Mode", modes[v->mode]);
		text_xml_number(t, v->days ? "Days" : "Years", v->days + v->years);
		text_put(t, "</DefaultRetention></Rule>");
	}
	return api_xml_end(c, "ObjectLockConfiguration");
}

enum fault api_put_lock(struct api_call *c)
{
	enum { ENABLED, RULE, RETENTION, MODE, DAYS, YEARS, FIELDS };
	struct document_field f[FIELDS] = {{.depth = 2, .name = "ObjectLockEnabled"},
					   {.depth = 2, .name = "Rule", .is_parent = true},
					   {.depth = 3,
					    .name = "DefaultRetention",
					    .is_parent = true},
					   {.depth = 4, .name = "Mode"},
					   {.depth = 4, .name = "Days"},
					   {.depth = 4, .name = "Years"}};
	struct versioning wanted = {.state = VERSIONING_ENABLED, .has_lock = true};
	uint64_t period = 0;

	if (document_fields(text_bytes(&c->document), "ObjectLockConfiguration", f, FIELDS,
			    &c->detail) ||
	    strcmp(f[ENABLED].text, "Enabled") != 0)
		return FAULT_XML;
	if (api_check_owner(c, &c->bucket))
		return FAULT_NOT_OWNER;
	if (c->objects.versioning.state != VERSIONING_ENABLED)
		return FAULT_LOCK_STATE;
	if (!f[MODE].is_given && !f[DAYS].is_given && !f[YEARS].is_given)
		return api_set_versioning(c, wanted);
	wanted.mode = mode_of(f[MODE].text);
	if (!wanted.mode || f[DAYS].is_given == f[YEARS].is_given)
		return FAULT_XML;
	if (!text_number(f[f[DAYS].is_given ? DAYS : YEARS].text, INT32_MAX, &period) || !period)
		return FAULT_RETENTION_PERIOD;
	*(f[DAYS].is_given ? &wanted.days : &wanted.years) = (uint32_t)period;
	return api_set_versioning(c, wanted);
}

/* --- the lock of a version --- */

/* The owner of the bucket needs no access to the file. */
static enum fault find_lockable(struct api_call *c, uint32_t access, struct version *out)
{
	const struct objects *o = &c->objects;
	const enum vs_err err = o->ops->find(o, bytes_text(c->request.key), api_version_id(c), out);

	if (err || out->note.is_marker)
		return api_miss(c, err ? err : VS_ERR_NOENT, err ? NULL : out, api_version_id(c));
	c->note = out->note;
	if (!versions_is_owner(o) && actor_may(&c->actor, &out->attr, access))
		return FAULT_DENIED;
	return o->versioning.has_lock ? FAULT_NONE : FAULT_NO_RETENTION;
}

enum fault api_get_retention(struct api_call *c)
{
	struct version v;
	const enum fault fault = find_lockable(c, VFS_MAY_READ, &v);
	struct text *t = api_xml_begin(c, "Retention");

	if (fault || !v.note.lock.mode)
		return fault ? fault : FAULT_NO_VERSION_LOCK;
	text_xml(t, "Mode", modes[v.note.lock.mode]);
	text_xml_time(t, "RetainUntilDate", v.note.lock.until_ms * MS_NS);
	return api_xml_end(c, "Retention");
}

enum fault api_put_retention(struct api_call *c)
{
	struct document_field f[] = {{.depth = 2, .name = "Mode"},
				     {.depth = 2, .name = "RetainUntilDate"}};
	struct version v;
	const struct version_lock *was = &v.note.lock;
	struct version_lock lock;
	enum fault fault = find_lockable(c, VFS_MAY_WRITE, &v);

	if (fault ||
	    (fault = document_fields(text_bytes(&c->document), "Retention", f, 2, &c->detail)))
		return fault;
	lock = (struct version_lock){.mode = mode_of(f[0].text), .is_held = was->is_held};
	if ((*f[0].text || *f[1].text) &&
	    (!lock.mode || !text_parse_iso_time(f[1].text, &lock.until_ms)))
		return FAULT_XML;
	if ((lock.mode != was->mode || lock.until_ms < was->until_ms) &&
	    versions_is_retained(&c->objects, was, api_bypasses(c)))
		return FAULT_LOCKED;
	if (lock.mode && (lock.mode != was->mode || lock.until_ms != was->until_ms) &&
	    (fault = check_date(c, lock.until_ms)))
		return fault;
	return api_fault_or_repeat(c, versions_set_lock(&c->objects, c->request.key, &v, lock));
}

enum fault api_get_hold(struct api_call *c)
{
	struct version v;
	const enum fault fault = find_lockable(c, VFS_MAY_READ, &v);

	if (fault)
		return fault;
	text_xml(api_xml_begin(c, "LegalHold"), "Status", v.note.lock.is_held ? "ON" : "OFF");
	return api_xml_end(c, "LegalHold");
}

enum fault api_put_hold(struct api_call *c)
{
	struct document_field status = {.depth = 2, .name = "Status"};
	struct version_lock lock;
	struct version v;
	const enum fault fault = find_lockable(c, VFS_MAY_WRITE, &v);

	if (fault)
		return fault;
	if (document_fields(text_bytes(&c->document), "LegalHold", &status, 1, &c->detail) ||
	    !request_word_in("ON OFF ", status.text))
		return FAULT_XML;
	lock = v.note.lock;
	lock.is_held = !strcmp(status.text, "ON");
	if (v.note.lock.is_held && !lock.is_held && !versions_is_owner(&c->objects))
		return FAULT_VERSION_OWNER;
	return api_fault_or_repeat(c, versions_set_lock(&c->objects, c->request.key, &v, lock));
}
