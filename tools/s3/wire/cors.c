#include "tools/s3/wire/cors.h"

#include "tools/s3/common/xml.h"

#include <strings.h>

#define RULES_MAX 100u

struct rule {
	bool has_origin, any_origin, fits_origin, fits_method;
	bool fits_header[REQUEST_HEADERS_MAX];
	struct text methods, exposed, max_age;
};

struct reading {
	const struct cors_query *query;
	struct text *out; /* NULL: no rule is to match */
	enum fault fault;
	uint32_t rule_count, header_count;
	struct bytes header[REQUEST_HEADERS_MAX];
	struct rule rule;
};

/* The pattern has one '*' at most.  Neither hosts nor the names of headers have a case. */
static bool matches(const char *pattern, struct bytes s)
{
	const size_t head = strcspn(pattern, "*");
	const char *tail = pattern + head + (pattern[head] == '*');

	return (pattern[head] ? s.len >= head + strlen(tail) : s.len == head) &&
	       !strncasecmp(pattern, s.p, head) &&
	       !strncasecmp(tail, (const char *)s.p + s.len - strlen(tail), strlen(tail));
}

static void add_item(struct text *list, const char *item)
{
	text_printf(list, "%s%s", list->len ? ", " : "", item);
}

static enum fault take_field(struct reading *r, const char *name, const char *text)
{
	struct rule *rule = &r->rule;
	bool valid = text_is_header_value(text) && strchr(text, '*') == strrchr(text, '*');

	if (!strcmp(name, "AllowedOrigin")) {
		rule->has_origin |= *text != 0;
		rule->any_origin |= !strcmp(text, "*");
		rule->fits_origin |= matches(text, bytes_text(r->query->origin));
	} else if (!strcmp(name, "AllowedMethod")) {
		valid = request_word_in("GET HEAD PUT POST DELETE ", text);
		rule->fits_method |= !strcmp(text, r->query->method);
		add_item(&rule->methods, text);
	} else if (!strcmp(name, "AllowedHeader")) {
		for (uint32_t n = 0; n < r->header_count; n++)
			rule->fits_header[n] |= matches(text, r->header[n]);
	} else if (!strcmp(name, "ExposeHeader")) {
		add_item(&rule->exposed, text);
	} else if (!strcmp(name, "MaxAgeSeconds") && !rule->max_age.len &&
		   text_number(text, INT32_MAX, &(uint64_t){0})) {
		text_put(&rule->max_age, text);
	} else {
		return strcmp(name, "ID") ? FAULT_XML : FAULT_NONE;
	}
	return valid ? FAULT_NONE : FAULT_CORS;
}

static void put_header(struct text *out, const char *name, const char *value)
{
	if (*value)
		text_header(out, name, value);
}

static void answer(const struct rule *rule, const struct cors_query *q, struct text *out)
{
	put_header(out, "Access-Control-Allow-Origin", rule->any_origin ? "*" : q->origin);
	put_header(out, "Access-Control-Allow-Credentials", rule->any_origin ? "" : "true");
	put_header(out, "Access-Control-Allow-Methods", text_string(&rule->methods));
	put_header(out, "Access-Control-Allow-Headers", q->headers);
	put_header(out, "Access-Control-Expose-Headers", text_string(&rule->exposed));
	put_header(out, "Access-Control-Max-Age", text_string(&rule->max_age));
}

static void clear_rule(struct rule *rule)
{
	text_fini(&rule->methods);
	text_fini(&rule->exposed);
	text_fini(&rule->max_age);
	*rule = (struct rule){.has_origin = false};
}

static enum fault end_rule(struct reading *r)
{
	bool fits = r->rule.fits_origin && r->rule.fits_method;

	if (!r->rule.has_origin || !r->rule.methods.len || ++r->rule_count > RULES_MAX)
		return FAULT_CORS;
	for (uint32_t n = 0; n < r->header_count; n++)
		fits &= r->rule.fits_header[n];
	if (fits && r->out && !r->out->len)
		answer(&r->rule, r->query, r->out);
	clear_rule(&r->rule);
	return FAULT_NONE;
}

static void on_root(void *arg, const char *name)
{
	struct reading *r = arg;

	r->fault = strcmp(name, "CORSConfiguration") ? FAULT_XML : FAULT_NONE;
}

static void on_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct reading *r = arg;

	if (r->fault || depth == 1)
		return;
	if (depth == 3 && text)
		r->fault = take_field(r, name, text);
	else
		r->fault = depth == 2 && !strcmp(name, "CORSRule") ? end_rule(r) : FAULT_XML;
}

static enum fault read_rules(struct bytes xml, struct reading *r)
{
	const struct xml_reader reader = {on_root, on_element, r};
	/* Rules are stored as they were sent, and earlier releases accepted attributes. */
	const bool valid = r->out ? xml_read(xml, &reader) : xml_read_all(xml, &reader);

	clear_rule(&r->rule);
	return valid && (r->fault || r->rule_count) ? r->fault : FAULT_XML;
}

enum fault cors_check(struct bytes xml)
{
	static const struct cors_query none = {"", "", ""};

	return read_rules(xml, &(struct reading){.query = &none});
}

void cors_answer(struct bytes xml, const struct cors_query *q, struct text *headers)
{
	struct reading r = {.query = q, .out = headers};
	const char *list = q->headers;

	for (size_t len; *(list += strspn(list, ", \t")); list += len) {
		if (r.header_count == REQUEST_HEADERS_MAX)
			return;
		len = strcspn(list, ", \t");
		r.header[r.header_count++] = bytes_of(list, len);
	}
	if (text_is_header_value(q->origin) && text_is_header_value(q->headers) &&
	    (read_rules(xml, &r) || headers->bad))
		text_fini(headers);
}
