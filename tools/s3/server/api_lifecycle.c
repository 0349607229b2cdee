/* The operations on lifecycle rules, and the headers that tell when something expires. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/lifecycle.h"
#include "tools/s3/server/versions.h"

#include <stdio.h>

#define ROOT "LifecycleConfiguration"

enum fault api_get_lifecycle(struct api_call *c)
{
	api_header(c, "Content-Type", "application/xml");
	/* AWS sends it, and tools that manage buckets compare it with their settings. */
	api_header(c, API_TRANSITION_HEADER, API_TRANSITION_DEFAULT);
	return api_get(c, BUCKET_LIFECYCLE, FAULT_NO_LIFECYCLE, &c->reply.body);
}

/* An endpoint of release 0.5.0 would apply none of the rules then. */
static bool needs_upgrade(const struct api_call *c, const struct lifecycle_rules *rules)
{
	for (uint32_t n = 0; n < rules->count; n++)
		if (lifecycle_rule_has_noncurrent(&rules->rule[n]))
			return replica_feature_level(actor_replica(&c->actor)) < VERSIONS_LEVEL;
	return false;
}

enum fault api_put_lifecycle(struct api_call *c)
{
	struct lifecycle_rules rules;
	struct text stored = {0};
	enum fault fault = lifecycle_rules_parse(text_bytes(&c->document), &rules, &c->detail);

	text_put(&stored, TEXT_XML_DECLARATION "<" ROOT " xmlns=\"" API_XML_NAMESPACE "\">");
	lifecycle_rules_put_xml(&rules, &stored);
	text_put(&stored, "</" ROOT ">");
	if (!fault && needs_upgrade(c, &rules))
		fault = FAULT_NEEDS_UPGRADE;
	if (!fault)
		fault = stored.bad ? api_fault(c, VS_ERR_NOMEM)
				   : api_set(c, BUCKET_LIFECYCLE, text_bytes(&stored));
	if (!fault)
		fault = api_fault(c, lifecycle_confirm_time(&c->actor, c->bucket.id));
	lifecycle_rules_fini(&rules);
	text_fini(&stored);
	return fault;
}

enum fault api_delete_lifecycle(struct api_call *c)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_LIFECYCLE, bytes_text(""));
}

static void put_expiration(struct api_call *c, int64_t due_s, const struct lifecycle_rule *rule)
{
	struct text value = {0};
	char date[TEXT_TIME_MAX];

	text_printf(&value, "expiry-date=\"%s\", rule-id=\"", text_http_time(due_s, date));
	text_put_url(&value, text_string(&rule->id), "");
	text_put(&value, "\"");
	api_header(c, "x-amz-expiration", text_string(&value));
	c->reply.headers.bad |= value.bad;
	text_fini(&value);
}

/* The request has done its work, and a walk makes up for a failure here. */
void api_note_expiry(struct api_call *c, const struct version *v, const char *tags,
		     bool has_changed)
{
	const struct lifecycle_object object =
		lifecycle_object_of(c->request.key, tags ? tags : "", v);
	const struct lifecycle_rule *rule = NULL;
	struct schedule_entry entry = {.due_s = LIFECYCLE_NEVER};
	struct lifecycle l;

	if (!lifecycle_load(&c->actor, c->bucket.id, &l) && !v->is_noncurrent)
		entry.due_s = lifecycle_rules_expiry_s(&l.rules, &object, &rule);
	if (rule)
		put_expiration(c, entry.due_s, rule);
	if (rule && has_changed && lifecycle_rule_is_selective(rule)) {
		snprintf(entry.key, sizeof entry.key, "%s", c->request.key);
		(void)!schedule_add(&l.schedule, &entry, 1);
	}
	lifecycle_fini(&l);
}

void api_abort_headers(struct api_call *c)
{
	const struct lifecycle_rule *first = NULL;
	int64_t first_s = LIFECYCLE_NEVER;
	char date[TEXT_TIME_MAX];
	struct lifecycle l;
	const enum vs_err err = lifecycle_load(&c->actor, c->bucket.id, &l);

	for (uint32_t n = 0; !err && n < l.rules.count; n++) {
		const int64_t abort_s = lifecycle_rule_abort_s(&l.rules.rule[n], c->upload.key,
							       c->upload.dir.btime_ns / 1000000000);

		if (abort_s < first_s) {
			first_s = abort_s;
			first = &l.rules.rule[n];
		}
	}
	if (first && text_is_header_value(text_string(&first->id))) {
		api_header(c, "x-amz-abort-date", text_http_time(first_s, date));
		api_header(c, "x-amz-abort-rule-id", text_string(&first->id));
	}
	lifecycle_fini(&l);
}
