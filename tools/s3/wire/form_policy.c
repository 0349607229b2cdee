/* The policy of a form: every condition must hold, and every field must have a condition. */
#include "tools/s3/wire/form.h"

#include "tools/s3/wire/media_type.h"

#include <jansson.h>
#include <openssl/evp.h>
#include <strings.h>
#include <time.h>

struct checking {
	const struct form *form;
	const char *bucket;
	struct form_limits *limits;
	const char *failed; /* a field that does not meet its condition */
	bool has_bucket, covered[FORM_FIELDS_MAX];
};

static json_t *decode(const char *base64)
{
	EVP_ENCODE_CTX *ctx = EVP_ENCODE_CTX_new();
	uint8_t json[FORM_HEAD_MAX];
	int len = 0, rest = 0;
	struct bytes text;
	bool valid;

	if (!ctx)
		return NULL;
	EVP_DecodeInit(ctx);
	valid = EVP_DecodeUpdate(ctx, json, &len, (const uint8_t *)base64, (int)strlen(base64)) >=
			0 &&
		EVP_DecodeFinal(ctx, json + len, &rest) > 0;
	EVP_ENCODE_CTX_free(ctx);
	text = text_without_mark(bytes_of(json, (size_t)len + (size_t)rest));
	return valid ? json_loadb(text.p, text.len, JSON_REJECT_DUPLICATES, NULL) : NULL;
}

static bool parse_expiration(const char *s, int64_t *time_s)
{
	int64_t time_ms = 0;
	const bool is_valid = s && text_parse_iso_time(s, &time_ms);

	*time_s = time_ms / 1000;
	return is_valid;
}

/* A browser takes the last of several types, so each must have the prefix. */
static bool starts_with(const char *name, const char *value, const char *prefix)
{
	while (!strncmp(value, prefix, strlen(prefix))) {
		value = strcasecmp(name, "content-type") ? NULL
							 : strchr(value + strlen(prefix), ',');
		if (!value)
			return true;
		value += 1 + strspn(value + 1, " ");
	}
	return false;
}

/* Here and below, false means that the condition is malformed. */
static bool check_field(struct checking *k, const char *name, const json_t *operand, bool is_prefix)
{
	const char *wanted = json_string_value(operand), *value = form_field(k->form, name);

	if (!wanted)
		return false;
	if (!strcasecmp(name, "bucket")) {
		value = k->bucket;
		k->has_bucket = true;
	}
	if (!strcasecmp(name, "content-type"))
		k->limits->allows_page |= media_type_is_page(wanted);
	for (uint32_t n = 0; n < k->form->count; n++)
		k->covered[n] |= !strcasecmp(k->form->field[n].name, name);
	if (is_prefix ? !starts_with(name, value, wanted) : strcmp(value, wanted) != 0)
		k->failed = name;
	return true;
}

static bool parse_length(const json_t *value, uint64_t *out)
{
	const double len = json_number_value(value);

	if (json_is_string(value))
		return text_number(json_string_value(value), INT64_MAX, out);
	if (!json_is_number(value) || len < 0)
		return false;
	*out = len < (double)INT64_MAX ? (uint64_t)len : INT64_MAX;
	return true;
}

static bool check_array(struct checking *k, const json_t *condition)
{
	const char *kind = json_string_value(json_array_get(condition, 0));
	const json_t *first = json_array_get(condition, 1), *second = json_array_get(condition, 2);
	const char *name = json_string_value(first);
	uint64_t min, max;

	if (!kind || json_array_size(condition) != 3)
		return false;
	if (!strcasecmp(kind, "eq") || !strcasecmp(kind, "starts-with"))
		return name && *name == '$' &&
		       check_field(k, name + 1, second, strcasecmp(kind, "eq") != 0);
	if (strcasecmp(kind, "content-length-range") != 0 || !parse_length(first, &min) ||
	    !parse_length(second, &max))
		return false;
	if (min > k->limits->min_len)
		k->limits->min_len = min;
	if (max < k->limits->max_len)
		k->limits->max_len = max;
	return true;
}

static bool check_condition(struct checking *k, json_t *condition)
{
	for (void *at = json_object_iter(condition); at; at = json_object_iter_next(condition, at))
		if (!check_field(k, json_object_iter_key(at), json_object_iter_value(at), false))
			return false;
	return json_object_size(condition) || check_array(k, condition);
}

/* A checksum can only make the upload fail. */
static bool needs_condition(const char *name)
{
	return !request_word_in("policy signature awsaccesskeyid x-amz-signature ", name) &&
	       strncmp(name, "x-ignore-", 9) != 0 && strncmp(name, "x-amz-checksum-", 15) != 0;
}

static enum fault check(struct checking *k, const json_t *policy, int64_t now_s)
{
	const json_t *conditions = json_object_get(policy, "conditions");
	int64_t end_s;

	if (!json_array_size(conditions) ||
	    !parse_expiration(json_string_value(json_object_get(policy, "expiration")), &end_s))
		return FAULT_FORM_POLICY;
	if (now_s >= end_s)
		return FAULT_EXPIRED;
	for (size_t n = 0; n < json_array_size(conditions); n++)
		if (!check_condition(k, json_array_get(conditions, n)))
			return FAULT_FORM_POLICY;
	for (uint32_t n = 0; n < k->form->count; n++)
		if (!k->covered[n] && needs_condition(k->form->field[n].name))
			k->failed = k->form->field[n].name;
	if (!k->has_bucket)
		k->failed = "bucket";
	return k->failed ? FAULT_FORM_CONDITION : FAULT_NONE;
}

enum fault form_check_policy(const struct form *f, const char *bucket, int64_t now_s,
			     struct form_limits *limits, struct text *why)
{
	struct checking k = {.form = f, .bucket = bucket, .limits = limits};
	json_t *policy = decode(form_field(f, "policy"));
	const enum fault fault = check(&k, policy, now_s);

	if (fault == FAULT_FORM_CONDITION)
		text_put(why, k.failed);
	json_decref(policy);
	return fault;
}
