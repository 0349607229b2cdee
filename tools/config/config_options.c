/* The parsers and the help text of the options in config_table.c. */
#include "engine/base/assert.h"
#include "tools/config/config_int.h"

#include <string.h>

#define HELP_COLUMN 31

static void set_number(const struct config_option *o, struct config *c, uint64_t value)
{
	void *field = (char *)c + o->offset;

	if (o->type == TYPE_SECONDS)
		value /= UNITS_SECOND;
	if (o->type == TYPE_FLAG) {
		*(bool *)field = value;
	} else if (o->size == sizeof(uint64_t)) {
		*(uint64_t *)field = value;
	} else {
		vs_assert(o->size == sizeof(uint32_t) && value <= UINT32_MAX);
		*(uint32_t *)field = (uint32_t)value;
	}
}

static int index_of(const char *word, const char *const *words)
{
	for (int i = 0; words[i]; i++)
		if (config_same_name(word, words[i]))
			return i;
	return -1;
}

static bool means_off(const char *value)
{
	static const char *const words[] = {"0", "off", "no", "false", "never", "none", NULL};

	return index_of(value, words) >= 0;
}

static enum vs_err parse_flag(const struct config_option *o, const char *value, struct config *c,
			      char *why)
{
	static const char *const words[] = {"1", "on", "yes", "true", NULL};
	bool on = !value || index_of(value, words) >= 0;

	if (!on && !means_off(value))
		return config_error(why, "invalid option %s=%.64s: expected yes, no or no value",
				    o->name, value);
	set_number(o, c, on);
	return VS_OK;
}

static enum vs_err parse_size(const struct config_option *o, const char *value, struct config *c,
			      char *why)
{
	char min[UNITS_TEXT_MAX], max[UNITS_TEXT_MAX];
	uint64_t bytes;

	if (units_size(value, o->min, o->max, &bytes))
		return config_error(why, "invalid option %s=%.64s: expected a size from %s to %s",
				    o->name, value, units_size_text(o->min, min),
				    units_size_text(o->max, max));
	set_number(o, c, bytes);
	return VS_OK;
}

static enum vs_err parse_duration(const struct config_option *o, const char *value,
				  struct config *c, char *why)
{
	char min[UNITS_TEXT_MAX], max[UNITS_TEXT_MAX];
	uint64_t ms = 0;
	bool valid = means_off(value) ||
		     !units_duration(value, o->bare_ms ? 1 : UNITS_SECOND, 0, o->max, &ms);

	if (o->is_lifetime && config_same_name(value, "never"))
		return config_error(why,
				    "invalid option %s=%.64s: it could mean 'never keep' or 'never "
				    "expire'; write 0, or a duration of up to %s",
				    o->name, value, units_duration_text(o->max, max));
	if (!valid || (ms ? ms < o->min : !o->can_disable))
		return config_error(why,
				    "invalid option %s=%.64s: expected %sa duration from %s to %s "
				    "(a bare number is %s)%s",
				    o->name, value, o->can_disable ? "0 or " : "",
				    units_duration_text(o->min, min),
				    units_duration_text(o->max, max),
				    o->bare_ms ? "milliseconds" : "seconds",
				    units_duration_hint(value, o->max));
	set_number(o, c, ms);
	return VS_OK;
}

static enum vs_err parse_keyword(const struct config_option *o, const char *value, struct config *c,
				 char *why)
{
	static const char *const short_levels[] = {"err", "warn", NULL};
	struct suggestion s = {.typed = value};
	int index = index_of(value, o->keywords);
	char list[CONFIG_WHY_MAX / 4] = "";

	if (index < 0 && o->offset == offsetof(struct config, loglevel))
		index = index_of(value, short_levels);
	if (index >= 0) {
		set_number(o, c, (uint64_t)index);
		return VS_OK;
	}
	for (const char *const *k = o->keywords; *k; k++) {
		size_t len = strlen(list);

		snprintf(list + len, sizeof list - len, "%s%s",
			 !len   ? ""
			 : k[1] ? ", "
				: " or ",
			 *k);
		suggest_offer(&s, *k);
	}
	if (s.best)
		return config_error(why,
				    "invalid option %s=%.64s: expected %s (did you mean '%s'?)",
				    o->name, value, list, s.best);
	return config_error(why, "invalid option %s=%.64s: expected %s", o->name, value, list);
}

static enum vs_err parse_file(const char *name, const char *value, char *out, size_t cap, char *why)
{
	if (!*value || strlen(value) >= cap)
		return config_error(why,
				    "invalid option %s=: expected a file name of 1 to %zu bytes",
				    name, cap - 1);
	memset(out, 0, cap); /* configs are compared bytewise */
	snprintf(out, cap, "%s", value);
	return VS_OK;
}

enum vs_err config_parse_log(const char *value, struct config *c, char *why)
{
	if (config_same_name(value, "syslog"))
		c->log = LOG_TARGET_SYSLOG;
	else if (config_same_name(value, "stderr"))
		c->log = LOG_TARGET_STDERR;
	else
		c->log = LOG_TARGET_FILE;
	return parse_file("log", value, c->log_file, sizeof c->log_file, why);
}

enum vs_err config_options_take(const char *name, const char *value, struct config *c, char *why)
{
	const struct config_option *o = config_options;

	while (o->name && !config_same_name(name, o->name))
		o++;
	if (!o->name)
		return VS_ERR_NOENT;
	if (!o->for_clients && !c->client.member_option)
		c->client.member_option = o->name;
	if (o->type == TYPE_FLAG)
		return parse_flag(o, value, c, why);
	if (!value)
		return config_error(why, "option %s needs a value: %s=%s", o->name, o->name,
				    o->argument);
	switch (o->type) {
	case TYPE_SIZE:
		return parse_size(o, value, c, why);
	case TYPE_SECONDS:
	case TYPE_MILLISECONDS:
		return parse_duration(o, value, c, why);
	case TYPE_KEYWORD:
		return parse_keyword(o, value, c, why);
	case TYPE_FILE:
		return parse_file(o->name, value, (char *)c + o->offset, o->size, why);
	default:
		return o->parse(value, c, why);
	}
}

void config_options_suggest(struct suggestion *s)
{
	for (const struct config_option *o = config_options; o->name; o++)
		suggest_offer(s, o->name);
}

void config_options_defaults(struct config *c)
{
	for (const struct config_option *o = config_options; o->name; o++)
		if (o->initial)
			set_number(o, c, o->initial);
}

bool config_options_differ(const struct config_option *o, const struct config *a,
			   const struct config *b)
{
	const char *x = (const char *)a + o->offset, *y = (const char *)b + o->offset;

	return memcmp(x, y, o->size) != 0;
}

const char *config_options_difference(const struct config *a, const struct config *b)
{
	for (const struct config_option *o = config_options; o->name; o++) {
		/* The initial members matter only at the first start. */
		if (o->parse != config_parse_members && config_options_differ(o, a, b))
			return o->name;
	}
	return NULL;
}

void config_print_options(FILE *out)
{
	for (const struct config_option *o = config_options; o->name; o++) {
		char buf[UNITS_TEXT_MAX];
		const char *initial = config_initial_text(o, buf);
		int column = fprintf(out, "    %s%s%s", o->name, o->argument ? "=" : "",
				     o->argument ? o->argument : "");

		if (column >= HELP_COLUMN) {
			fputc('\n', out);
			column = 0;
		}
		fprintf(out, "%*s%s", HELP_COLUMN - column, "", o->help);
		if (initial)
			fprintf(out, " (default %s)", initial);
		fputc('\n', out);
	}
}
