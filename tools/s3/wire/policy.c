#include "tools/s3/wire/policy.h"

#include <jansson.h>
#include <strings.h>

#define ARN "arn:aws:s3:::"
#define ON_OBJECTS (POLICY_GET | POLICY_GET_VERSION)

/* One value stands for a list of itself.  NULL: the end. */
static json_t *item(json_t *list, size_t n)
{
	return json_is_array(list) ? json_array_get(list, n) : n ? NULL : list;
}

/* Whether it is one or more strings without policy variables. */
static bool is_strings(json_t *list)
{
	for (size_t n = 0; item(list, n); n++)
		if (!json_is_string(item(list, n)) ||
		    strstr(json_string_value(item(list, n)), "${"))
			return false;
	return item(list, 0);
}

static bool is_only(json_t *list, const char *text)
{
	return is_strings(list) && !item(list, 1) &&
	       !strcmp(json_string_value(item(list, 0)), text);
}

static json_t *only_member(const json_t *object, const char *name)
{
	return json_object_size(object) == 1 ? json_object_get(object, name) : NULL;
}

static const char *unknown_member(json_t *object, const char *known)
{
	for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at))
		if (!request_word_in(known, json_object_iter_key(at)))
			return json_object_iter_key(at);
	return NULL;
}

/* The readers below return what they refuse, or NULL. */
static const char *read_actions(json_t *list, uint32_t *actions)
{
	const char *name;

	for (size_t n = 0; (name = json_string_value(item(list, n))); n++) {
		if (!strcasecmp(name, "s3:GetObject"))
			*actions |= POLICY_GET;
		else if (!strcasecmp(name, "s3:ListBucket"))
			*actions |= POLICY_LIST;
		else if (!strcasecmp(name, "s3:GetBucketLocation"))
			*actions |= POLICY_LOCATE;
		else if (!strcasecmp(name, "s3:GetObjectVersion"))
			*actions |= POLICY_GET_VERSION;
		else
			return name;
	}
	return is_strings(list) ? NULL : "Action";
}

static const char *read_resources(json_t *list, uint32_t actions, const struct policy_query *q,
				  bool *matches)
{
	bool applies = false;
	const char *arn;

	for (size_t n = 0; (arn = json_string_value(item(list, n))); n++) {
		const char *rest;

		if (strncmp(arn, ARN, strlen(ARN)) != 0 ||
		    strncmp(arn + strlen(ARN), q->bucket, strlen(q->bucket)) != 0)
			return arn;
		rest = arn + strlen(ARN) + strlen(q->bucket);
		if (*rest && *rest != '/')
			return arn;
		applies |= (actions & (*rest ? ON_OBJECTS : POLICY_LIST | POLICY_LOCATE)) != 0;
		*matches |= q->action & ON_OBJECTS ? *rest && text_matches(rest + 1, q->subject)
						   : !*rest;
	}
	return applies && is_strings(list) ? NULL : "Resource";
}

static const char *read_condition(const json_t *condition, uint32_t actions, const char *prefix,
				  bool *holds)
{
	const json_t *like = only_member(condition, "StringLike");
	json_t *list =
		only_member(like ? like : only_member(condition, "StringEquals"), "s3:prefix");
	const char *value;

	*holds = !condition || (json_is_object(condition) && !json_object_size(condition));
	if (*holds)
		return NULL;
	for (size_t n = 0; (value = json_string_value(item(list, n))); n++)
		*holds |= like ? text_matches(value, prefix) : !strcmp(value, prefix);
	return actions == POLICY_LIST && is_strings(list) ? NULL : "Condition";
}

static const char *read_statement(json_t *s, const struct policy_query *q, bool *allows)
{
	const char *refused = unknown_member(s, "Sid Effect Principal Action Resource Condition ");
	json_t *principal = json_object_get(s, "Principal");
	bool matches = false, holds = false;
	uint32_t actions = 0;

	if (refused)
		return refused;
	if (!is_only(json_object_get(s, "Effect"), "Allow"))
		return "Effect";
	if (!is_only(principal, "*") && !is_only(only_member(principal, "AWS"), "*"))
		return "Principal";
	refused = read_actions(json_object_get(s, "Action"), &actions);
	if (!refused)
		refused = read_resources(json_object_get(s, "Resource"), actions, q, &matches);
	if (!refused)
		refused = read_condition(json_object_get(s, "Condition"), actions, q->subject,
					 &holds);
	*allows |= (actions & q->action) && matches && holds;
	return refused;
}

/* NULL: it is no JSON object. */
static json_t *load(struct bytes json, struct text *why)
{
	json_error_t error;
	json_t *policy = json_loadb(json.p, json.len, JSON_REJECT_DUPLICATES, &error);

	if (json_is_object(policy))
		return policy;
	if (why && (bytes_starts(json, bytes_text("\xff\xfe")) ||
		    bytes_starts(json, bytes_text("\xfe\xff"))))
		text_put(why, "it begins with the byte order mark of UTF-16");
	else if (why && !policy)
		text_printf(why, "line %d, column %d: %s", error.line, error.column, error.text);
	json_decref(policy);
	return NULL;
}

/* It releases the policy. */
static bool evaluate(json_t *policy, const struct policy_query *q, bool *allows, struct text *why)
{
	json_t *statements = json_object_get(policy, "Statement"),
	       *version = json_object_get(policy, "Version");
	const char *refused = unknown_member(policy, "Version Id Statement ");

	if (version && !is_only(version, "2012-10-17") && !is_only(version, "2008-10-17"))
		refused = "Version";
	if (!refused && !item(statements, 0))
		refused = "Statement";
	for (size_t n = 0; !refused && item(statements, n); n++)
		refused = read_statement(item(statements, n), q, allows);
	if (refused && why)
		text_put(why, refused);
	json_decref(policy);
	return !refused;
}

enum fault policy_check(struct bytes json, const char *bucket, struct text *why)
{
	const struct policy_query q = {bucket, POLICY_GET, ""};
	json_t *policy = load(json, why);

	if (!policy)
		return FAULT_POLICY_JSON;
	return evaluate(policy, &q, &(bool){false}, why) ? FAULT_NONE : FAULT_POLICY;
}

bool policy_allows(struct bytes json, const struct policy_query *q)
{
	json_t *policy = load(json, NULL);
	bool allows = false;

	return policy && evaluate(policy, q, &allows, NULL) && allows;
}
