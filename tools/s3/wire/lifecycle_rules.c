#include "tools/s3/wire/lifecycle_rules.h"

#include "engine/base/array.h"
#include "engine/base/checksum.h"
#include "tools/s3/common/xml.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define RULES_MAX 1000u
#define ID_MAX 255u
#define RULE_DEPTH 2u
#define SPACES " \t\r\n"
#define CALENDAR_DAY_S 86400

/* --- reading --- */

struct reading {
	struct lifecycle_rules *out;
	enum fault fault;
	struct text *why;
	struct lifecycle_rule rule;
	uint32_t seen;                         /* of the rule: a bit for each row of `elements` */
	bool has_status, has_key, has_value;   /* the last two are of the tag at hand */
	const char *parent[XML_DEPTH_MAX + 2]; /* the name that the open element of a depth needs */
	char key[XML_TEXT_MAX], value[XML_TEXT_MAX];
};

typedef enum fault element_fn(struct reading *r, const char *text);

static const struct lifecycle_rule no_rule = {.size_above = -1,
					      .size_below = -1,
					      .date_s = LIFECYCLE_NEVER};

static void rule_fini(struct lifecycle_rule *rule)
{
	text_fini(&rule->id);
	text_fini(&rule->prefix);
	text_fini(&rule->tags);
}

static enum fault take_number(const char *text, uint64_t min, uint64_t max, int64_t *out)
{
	uint64_t number;

	if (!text_number(text, max, &number) || number < min)
		return FAULT_LIFECYCLE;
	*out = (int64_t)number;
	return FAULT_NONE;
}

static enum fault take_id(struct reading *r, const char *text)
{
	text_put(&r->rule.id, text);
	return strlen(text) > ID_MAX ? FAULT_LIFECYCLE : FAULT_NONE;
}

static enum fault take_status(struct reading *r, const char *text)
{
	r->rule.is_enabled = !strcmp(text, "Enabled");
	r->has_status = true;
	return request_word_in("Enabled Disabled ", text) ? FAULT_NONE : FAULT_XML;
}

/* Of two prefixes the longer one counts, if any key can have both. */
static enum fault take_prefix(struct reading *r, const char *text)
{
	struct text *prefix = &r->rule.prefix;

	if (!bytes_starts(bytes_text(text), text_bytes(prefix)))
		return bytes_starts(text_bytes(prefix), bytes_text(text)) ? FAULT_NONE : FAULT_XML;
	text_put(prefix, text + prefix->len);
	return FAULT_NONE;
}

static enum fault take_key(struct reading *r, const char *text)
{
	const bool is_repeated = r->has_key;

	r->has_key = true;
	snprintf(r->key, sizeof r->key, "%s", text);
	return is_repeated || !*text ? FAULT_XML : FAULT_NONE;
}

static enum fault take_value(struct reading *r, const char *text)
{
	const bool is_repeated = r->has_value;

	r->has_value = true;
	snprintf(r->value, sizeof r->value, "%s", text);
	return is_repeated ? FAULT_XML : FAULT_NONE;
}

static enum fault end_tag(struct reading *r)
{
	if (!r->has_key)
		return FAULT_XML;
	text_header(&r->rule.tags, r->key, r->has_value ? r->value : "");
	r->has_key = r->has_value = false;
	return ++r->rule.tag_count > TAGS_OF_OBJECT ? FAULT_TAG : FAULT_NONE;
}

static enum fault take_size_above(struct reading *r, const char *text)
{
	return r->rule.size_above < 0 ? take_number(text, 0, INT64_MAX, &r->rule.size_above)
				      : FAULT_XML;
}

static enum fault take_size_below(struct reading *r, const char *text)
{
	return r->rule.size_below < 0 ? take_number(text, 0, INT64_MAX, &r->rule.size_below)
				      : FAULT_XML;
}

static enum fault end_filter(struct reading *r)
{
	r->rule.has_filter = true;
	return FAULT_NONE;
}

static enum fault take_days(struct reading *r, const char *text)
{
	return take_number(text, 1, INT32_MAX, &r->rule.days);
}

static enum fault take_upload_days(struct reading *r, const char *text)
{
	return take_number(text, 1, INT32_MAX, &r->rule.upload_days);
}

static enum fault take_noncurrent_days(struct reading *r, const char *text)
{
	return take_number(text, 1, INT32_MAX, &r->rule.noncurrent_days);
}

static enum fault take_newer_versions(struct reading *r, const char *text)
{
	return take_number(text, 0, INT32_MAX, &r->rule.newer_versions);
}

static enum fault end_noncurrent(struct reading *r)
{
	return lifecycle_rule_has_noncurrent(&r->rule) ? FAULT_NONE : FAULT_LIFECYCLE_ACTION;
}

static enum fault take_date(struct reading *r, const char *text)
{
	struct tm tm = {0};
	const char *end = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);

	if (end && *end == '.')
		end += 1 + strspn(end + 1, "0");
	if (!end || !request_word_in("Z +00:00 ", end))
		return FAULT_LIFECYCLE;
	r->rule.date_s = timegm(&tm);
	return r->rule.date_s < 0 || r->rule.date_s % CALENDAR_DAY_S ||
			       r->rule.date_s > INT64_MAX / 1000000000
		       ? FAULT_LIFECYCLE
		       : FAULT_NONE;
}

static enum fault take_delete_marker(struct reading *r, const char *text)
{
	r->rule.delete_marker = strcmp(text, "true") ? "false" : "true";
	return strcmp(text, r->rule.delete_marker) ? FAULT_XML : FAULT_NONE;
}

static enum fault check_rule(const struct reading *r)
{
	const struct lifecycle_rule *rule = &r->rule;
	const bool has_date = rule->date_s != LIFECYCLE_NEVER;

	if (!r->has_status || (rule->days && has_date) || r->out->count == RULES_MAX)
		return FAULT_XML;
	if ((!rule->days && !has_date && !rule->upload_days && !rule->delete_marker &&
	     !lifecycle_rule_has_noncurrent(rule)) ||
	    (rule->upload_days && lifecycle_rule_is_selective(rule)))
		return FAULT_LIFECYCLE_ACTION;
	if (rule->size_below >= 0 && rule->size_below <= rule->size_above)
		return FAULT_LIFECYCLE;
	for (uint32_t n = 0; rule->id.len && n < r->out->count; n++)
		if (!strcmp(text_string(&r->out->rule[n].id), rule->id.p))
			return FAULT_LIFECYCLE;
	return rule->id.bad || rule->prefix.bad || rule->tags.bad ? FAULT_UNAVAILABLE : FAULT_NONE;
}

static enum fault end_rule(struct reading *r)
{
	struct lifecycle_rules *out = r->out;
	const enum fault fault = check_rule(r);

	if (fault || !array_reserve(out->rule, out->cap, out->count + 1))
		return fault ? fault : FAULT_UNAVAILABLE;
	out->rule[out->count++] = r->rule;
	r->rule = no_rule;
	r->seen = 0;
	r->has_status = false;
	return FAULT_NONE;
}

enum element_flags {
	ELEMENT_REPEATS = 1,
	ELEMENT_VERBATIM = 2, /* spaces around its text count */
};

static const struct element {
	uint32_t depth, flags;
	const char *name, *parent;
	element_fn *take;                     /* for one that has a text */
	enum fault (*end)(struct reading *r); /* for one that has elements; may be NULL */
} elements[] = {
	{1, 0, "LifecycleConfiguration", "", NULL, NULL},
	{2, 0, "Rule", "LifecycleConfiguration", NULL, end_rule},
	{3, ELEMENT_VERBATIM, "ID", "Rule", take_id, NULL},
	{3, 0, "Status", "Rule", take_status, NULL},
	{3, ELEMENT_VERBATIM, "Prefix", "Rule", take_prefix, NULL},
	{3, 0, "Filter", "Rule", NULL, end_filter},
	{4, ELEMENT_VERBATIM, "Prefix", "Filter", take_prefix, NULL},
	{4, 0, "ObjectSizeGreaterThan", "Filter", take_size_above, NULL},
	{4, 0, "ObjectSizeLessThan", "Filter", take_size_below, NULL},
	{4, 0, "Tag", "Filter", NULL, end_tag},
	{5, ELEMENT_VERBATIM | ELEMENT_REPEATS, "Key", "Tag", take_key, NULL},
	{5, ELEMENT_VERBATIM | ELEMENT_REPEATS, "Value", "Tag", take_value, NULL},
	{4, 0, "And", "Filter", NULL, NULL},
	{5, ELEMENT_VERBATIM, "Prefix", "And", take_prefix, NULL},
	{5, 0, "ObjectSizeGreaterThan", "And", take_size_above, NULL},
	{5, 0, "ObjectSizeLessThan", "And", take_size_below, NULL},
	{5, ELEMENT_REPEATS, "Tag", "And", NULL, end_tag},
	{6, ELEMENT_VERBATIM | ELEMENT_REPEATS, "Key", "Tag", take_key, NULL},
	{6, ELEMENT_VERBATIM | ELEMENT_REPEATS, "Value", "Tag", take_value, NULL},
	{3, 0, "Expiration", "Rule", NULL, NULL},
	{4, 0, "Days", "Expiration", take_days, NULL},
	{4, 0, "Date", "Expiration", take_date, NULL},
	{4, 0, "ExpiredObjectDeleteMarker", "Expiration", take_delete_marker, NULL},
	{3, 0, "NoncurrentVersionExpiration", "Rule", NULL, end_noncurrent},
	{4, 0, "NoncurrentDays", "NoncurrentVersionExpiration", take_noncurrent_days, NULL},
	{4, 0, "NewerNoncurrentVersions", "NoncurrentVersionExpiration", take_newer_versions, NULL},
	{3, 0, "AbortIncompleteMultipartUpload", "Rule", NULL, NULL},
	{4, 0, "DaysAfterInitiation", "AbortIncompleteMultipartUpload", take_upload_days, NULL},
};

#define ELEMENT_COUNT (sizeof elements / sizeof *elements)
_Static_assert(ELEMENT_COUNT <= 32, "each has a bit in reading.seen");

static enum fault take_text(struct reading *r, const struct element *e, const char *text)
{
	char word[XML_TEXT_MAX];
	size_t len;

	if (!text)
		return FAULT_XML;
	if (e->flags & ELEMENT_VERBATIM)
		return e->take(r, text);
	text += strspn(text, SPACES);
	for (len = strlen(text); len && strchr(SPACES, text[len - 1]);)
		len--;
	snprintf(word, sizeof word, "%.*s", (int)len, text);
	return e->take(r, word);
}

/* Elements end before their parent, so each leaves the name that its parent must have. */
static enum fault take_element(struct reading *r, uint32_t depth, const char *name,
			       const char *text)
{
	const char *wanted = r->parent[depth], *of_siblings = r->parent[depth - 1];
	const struct element *e = elements;
	uint32_t bit;

	while (e < elements + ELEMENT_COUNT && (e->depth != depth || strcmp(e->name, name) != 0))
		e++;
	if (e == elements + ELEMENT_COUNT || (wanted && strcmp(wanted, name) != 0) ||
	    (of_siblings && strcmp(of_siblings, e->parent) != 0))
		return FAULT_XML;
	bit = e->flags & ELEMENT_REPEATS ? 0 : 1u << (e - elements);
	if (r->seen & bit)
		return FAULT_XML;
	r->seen |= bit;
	r->parent[depth] = NULL;
	r->parent[depth - 1] = e->parent;
	if (e->take)
		return take_text(r, e, text);
	/* <Filter>logs/</Filter> must not pass for a filter that matches everything. */
	if (!wanted && (!text || text[strspn(text, SPACES)]))
		return FAULT_XML;
	return e->end ? e->end(r) : FAULT_NONE;
}

static void on_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct reading *r = arg;
	/* Their own elements have been refused as malformed by now. */
	const bool is_other_action = depth == RULE_DEPTH + 1 &&
				     request_word_in("Transition NoncurrentVersionTransition "
						     "DelMarkerExpiration AllVersionsExpiration ",
						     name);

	if (r->fault && !is_other_action)
		return;
	r->fault = is_other_action ? FAULT_NOT_IMPLEMENTED : take_element(r, depth, name, text);
	if (r->fault) {
		r->why->len = 0;
		text_put(r->why, name);
	}
}

static void on_root(void *arg, const char *name)
{
	(void)arg;
	(void)name;
}

enum fault lifecycle_rules_parse(struct bytes xml, struct lifecycle_rules *out, struct text *why)
{
	struct reading r = {.out = out, .why = why, .rule = no_rule};
	bool is_well_formed;

	*out = (struct lifecycle_rules){.count = 0};
	is_well_formed = xml_read_all(xml, &(struct xml_reader){on_root, on_element, &r});
	rule_fini(&r.rule);
	return !is_well_formed || (!r.fault && !out->count) ? FAULT_XML : r.fault;
}

void lifecycle_rules_fini(struct lifecycle_rules *rules)
{
	for (uint32_t n = 0; n < rules->count; n++)
		rule_fini(&rules->rule[n]);
	free(rules->rule);
	*rules = (struct lifecycle_rules){.count = 0};
}

/* --- writing --- */

static const char *next_string(const char *s)
{
	return s + strlen(s) + 1;
}

static void put_filter(const struct lifecycle_rule *rule, struct text *t)
{
	const bool has_prefix = rule->prefix.p;
	const bool needs_and =
		has_prefix + rule->tag_count + (rule->size_above >= 0) + (rule->size_below >= 0) >
		1;
	const char *key = rule->tags.p;

	if (!rule->has_filter) {
		text_xml(t, "Prefix", text_string(&rule->prefix));
		return;
	}
	text_put(t, needs_and ? "<Filter><And>" : "<Filter>");
	if (has_prefix)
		text_xml(t, "Prefix", rule->prefix.p);
	for (uint32_t n = 0; n < rule->tag_count; n++, key = next_string(next_string(key))) {
		text_put(t, "<Tag>");
		text_xml(t, "Key", key);
		text_xml(t, "Value", next_string(key));
		text_put(t, "</Tag>");
	}
	if (rule->size_above >= 0)
		text_xml_number(t, "ObjectSizeGreaterThan", (uint64_t)rule->size_above);
	if (rule->size_below >= 0)
		text_xml_number(t, "ObjectSizeLessThan", (uint64_t)rule->size_below);
	text_put(t, needs_and ? "</And></Filter>" : "</Filter>");
}

static void put_actions(const struct lifecycle_rule *rule, struct text *t)
{
	if (rule->days || rule->date_s != LIFECYCLE_NEVER || rule->delete_marker) {
		text_put(t, "<Expiration>");
		if (rule->days)
			text_xml_number(t, "Days", (uint64_t)rule->days);
		if (rule->date_s != LIFECYCLE_NEVER)
			text_xml_time(t, "Date", rule->date_s * 1000000000);
		if (rule->delete_marker)
			text_xml(t, "ExpiredObjectDeleteMarker", rule->delete_marker);
		text_put(t, "</Expiration>");
	}
	if (lifecycle_rule_has_noncurrent(rule)) {
		text_put(t, "<NoncurrentVersionExpiration>");
		if (rule->noncurrent_days)
			text_xml_number(t, "NoncurrentDays", (uint64_t)rule->noncurrent_days);
		if (rule->newer_versions)
			text_xml_number(t, "NewerNoncurrentVersions",
					(uint64_t)rule->newer_versions);
		text_put(t, "</NoncurrentVersionExpiration>");
	}
	if (rule->upload_days) {
		text_put(t, "<AbortIncompleteMultipartUpload>");
		text_xml_number(t, "DaysAfterInitiation", (uint64_t)rule->upload_days);
		text_put(t, "</AbortIncompleteMultipartUpload>");
	}
}

void lifecycle_rules_put_xml(const struct lifecycle_rules *rules, struct text *t)
{
	for (uint32_t n = 0; n < rules->count; n++) {
		const struct lifecycle_rule *rule = &rules->rule[n];
		char id[24];

		text_put(t, "<Rule>");
		put_filter(rule, t);
		text_xml(t, "Status", rule->is_enabled ? "Enabled" : "Disabled");
		put_actions(rule, t);
		/* The same rules get the same IDs, so setting them again changes nothing. */
		snprintf(id, sizeof id, "%016" PRIx64, checksum_xxh3(text_string(t), t->len));
		text_xml(t, "ID", rule->id.len ? rule->id.p : id);
		text_put(t, "</Rule>");
	}
}

/* --- evaluating --- */

int64_t lifecycle_period_end_s(int64_t start_s, int64_t days)
{
	return ((start_s > 0 ? start_s : 0) / LIFECYCLE_DAY_S + 1 + days) * LIFECYCLE_DAY_S;
}

bool lifecycle_rule_is_selective(const struct lifecycle_rule *rule)
{
	return rule->tag_count || rule->size_above >= 0 || rule->size_below >= 0;
}

static bool has_tags(const struct lifecycle_rule *rule, const char *stored)
{
	const char *key = rule->tags.p;
	struct tags tags;

	if (!*stored || tags_from_query(stored, &tags))
		return false;
	for (uint32_t n = 0; n < rule->tag_count; n++, key = next_string(next_string(key))) {
		const struct tag *t = tags.tag;

		while (t < tags.tag + tags.count && strcmp(t->key, key) != 0)
			t++;
		if (t == tags.tag + tags.count || strcmp(t->value, next_string(key)) != 0)
			return false;
	}
	return true;
}

static bool covers_key(const struct lifecycle_rule *rule, const char *key)
{
	return rule->is_enabled && bytes_starts(bytes_text(key), text_bytes(&rule->prefix));
}

static bool covers(const struct lifecycle_rule *rule, const struct lifecycle_object *object)
{
	return covers_key(rule, object->key) &&
	       (rule->size_above < 0 || object->size > (uint64_t)rule->size_above) &&
	       (rule->size_below < 0 || object->size < (uint64_t)rule->size_below) &&
	       (!rule->tag_count || has_tags(rule, object->tags));
}

int64_t lifecycle_rule_expiry_s(const struct lifecycle_rule *rule,
				const struct lifecycle_object *object)
{
	if (!covers(rule, object))
		return LIFECYCLE_NEVER;
	return rule->days ? lifecycle_period_end_s(object->changed_s, rule->days) : rule->date_s;
}

int64_t lifecycle_rule_abort_s(const struct lifecycle_rule *rule, const char *key, int64_t begun_s)
{
	return rule->upload_days && covers_key(rule, key)
		       ? lifecycle_period_end_s(begun_s, rule->upload_days)
		       : LIFECYCLE_NEVER;
}

int64_t lifecycle_rules_expiry_s(const struct lifecycle_rules *rules,
				 const struct lifecycle_object *object,
				 const struct lifecycle_rule **first)
{
	int64_t earliest_s = LIFECYCLE_NEVER;

	for (uint32_t n = 0; n < rules->count; n++) {
		const int64_t expiry_s = lifecycle_rule_expiry_s(&rules->rule[n], object);

		if (expiry_s < earliest_s) {
			earliest_s = expiry_s;
			*first = &rules->rule[n];
		}
	}
	return earliest_s;
}

int64_t lifecycle_rules_noncurrent_s(const struct lifecycle_rules *rules,
				     const struct lifecycle_object *version, uint64_t newer)
{
	int64_t earliest_s = LIFECYCLE_NEVER;

	for (uint32_t n = 0; n < rules->count; n++) {
		const struct lifecycle_rule *rule = &rules->rule[n];
		const int64_t end_s =
			lifecycle_period_end_s(version->changed_s, rule->noncurrent_days);

		if (lifecycle_rule_has_noncurrent(rule) &&
		    newer >= (uint64_t)rule->newer_versions && end_s < earliest_s &&
		    covers(rule, version))
			earliest_s = end_s;
	}
	return earliest_s;
}

int64_t lifecycle_rules_marker_s(const struct lifecycle_rules *rules,
				 const struct lifecycle_object *marker)
{
	const struct lifecycle_rule *first;

	for (uint32_t n = 0; n < rules->count; n++)
		if (lifecycle_rule_removes_markers(&rules->rule[n]) &&
		    covers(&rules->rule[n], marker))
			return 0;
	return lifecycle_rules_expiry_s(rules, marker, &first);
}
