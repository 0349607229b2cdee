/*
 * lifecycle_rules: a LifecycleConfiguration, and when it lets an object or an upload expire.
 *
 * A configuration with anything else than the elements below is invalid as a whole, because
 * ignoring a part of a filter would delete what its author meant to keep.  As on AWS, a period ends
 * at the next midnight UTC.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_LIFECYCLE_RULES_H
#define VS_TOOLS_LIFECYCLE_RULES_H

#include "tools/s3/wire/tags.h"

/* Test suites that wait for objects to expire need a build with a shorter day. */
#ifndef LIFECYCLE_DAY_S
#define LIFECYCLE_DAY_S 86400
#endif
#define LIFECYCLE_NEVER INT64_MAX

struct lifecycle_rule {
	struct text id;
	bool is_enabled;
	/* The filter; an object must meet all of it. */
	struct text prefix;
	struct text tags; /* key, NUL, value, NUL, ... */
	uint32_t tag_count;
	int64_t size_above, size_below; /* -1: no such limit */
	bool has_filter;                /* the element Filter; else Prefix stands in the rule */
	/* The actions. */
	int64_t days, upload_days;               /* 0: none */
	int64_t date_s;                          /* LIFECYCLE_NEVER: none */
	const char *delete_marker;               /* "true", "false" or NULL */
	int64_t noncurrent_days, newer_versions; /* 0: none */
};

/* Zeroed, there are none. */
struct lifecycle_rules {
	uint32_t count;
	struct lifecycle_rule *rule;
	uint32_t cap;
};

struct lifecycle_object {
	const char *key;
	const char *tags; /* in their stored form (tags.h) */
	uint64_t size;
	int64_t changed_s;
};

/* Call lifecycle_rules_fini in any case.  why gets the element that is refused. */
enum fault lifecycle_rules_parse(struct bytes xml, struct lifecycle_rules *out, struct text *why);
void lifecycle_rules_fini(struct lifecycle_rules *rules);
/* Append the Rule elements.  A rule without an ID gets one. */
void lifecycle_rules_put_xml(const struct lifecycle_rules *rules, struct text *t);

/* The first midnight that is at least so many days after that time. */
int64_t lifecycle_period_end_s(int64_t start_s, int64_t days);
/* Whether the rule may pass over some of the objects that have its prefix. */
bool lifecycle_rule_is_selective(const struct lifecycle_rule *rule);

static inline bool lifecycle_rule_has_noncurrent(const struct lifecycle_rule *rule)
{
	return rule->noncurrent_days || rule->newer_versions;
}

static inline bool lifecycle_rule_removes_markers(const struct lifecycle_rule *rule)
{
	return rule->delete_marker && !strcmp(rule->delete_marker, "true");
}

/* These return when it expires, or LIFECYCLE_NEVER. */
int64_t lifecycle_rule_expiry_s(const struct lifecycle_rule *rule,
				const struct lifecycle_object *object);
int64_t lifecycle_rule_abort_s(const struct lifecycle_rule *rule, const char *key, int64_t begun_s);
/* The earliest of all rules.  *first is that rule, unless it is never. */
int64_t lifecycle_rules_expiry_s(const struct lifecycle_rules *rules,
				 const struct lifecycle_object *object,
				 const struct lifecycle_rule **first);
/* The same for a version that is noncurrent since changed_s, below so many others that are. */
int64_t lifecycle_rules_noncurrent_s(const struct lifecycle_rules *rules,
				     const struct lifecycle_object *version, uint64_t newer);
/* The same for a delete marker that is the only version of its key. */
int64_t lifecycle_rules_marker_s(const struct lifecycle_rules *rules,
				 const struct lifecycle_object *marker);

#endif
