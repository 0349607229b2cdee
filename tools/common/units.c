#include "tools/common/units.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define COUNT_MAX (UINT64_C(1) << 40)
#define SPELLINGS_MAX 5u
#define FRACTION_SCALE_MAX UINT64_C(1000000) /* times the largest unit, it fits 64 bits */

/* Tables are in ascending order and end with factor 0.  The first spelling is printed. */
struct unit {
	uint64_t factor;
	const char *spelling[SPELLINGS_MAX];
};

static const struct unit sizes[] = {
	{1, {"", "B", "byte", "bytes"}},       {UNITS_KIB, {"K", "KB", "Ki", "KiB"}},
	{UNITS_MIB, {"M", "MB", "Mi", "MiB"}}, {UNITS_GIB, {"G", "GB", "Gi", "GiB"}},
	{UNITS_TIB, {"T", "TB", "Ti", "TiB"}}, {0, {NULL}},
};

static const struct unit durations[] = {
	{1, {"ms", "msec", "msecs", "millisecond", "milliseconds"}},
	{UNITS_SECOND, {"s", "sec", "secs", "second", "seconds"}},
	{UNITS_MINUTE, {"min", "m", "mins", "minute", "minutes"}},
	{UNITS_HOUR, {"h", "hr", "hrs", "hour", "hours"}},
	{UNITS_DAY, {"d", "day", "days"}},
	{7 * UNITS_DAY, {"w", "week", "weeks"}},
	{0, {NULL}},
};

/* whole + fraction / scale */
struct decimal {
	uint64_t whole, fraction, scale;
};

static enum vs_err read_decimal(const char **text, struct decimal *d)
{
	const char *p = *text;
	bool truncated = false;

	*d = (struct decimal){.scale = 1};
	for (; isdigit((unsigned char)*p); p++)
		if (__builtin_mul_overflow(d->whole, 10, &d->whole) ||
		    __builtin_add_overflow(d->whole, *p - '0', &d->whole))
			return VS_ERR_RANGE;
	if (*p == '.' && isdigit((unsigned char)p[1]))
		p++;
	for (; isdigit((unsigned char)*p); p++) {
		if (d->scale < FRACTION_SCALE_MAX) {
			d->fraction = d->fraction * 10 + (uint64_t)(*p - '0');
			d->scale *= 10;
		} else {
			truncated |= *p != '0';
		}
	}
	d->fraction += truncated;
	if (p == *text)
		return VS_ERR_CONFIG;
	*text = p;
	return VS_OK;
}

/* Returns the unit's factor, bare if there is no unit, or 0 if it is unknown. */
static uint64_t read_unit(const char **text, const struct unit *units, uint64_t bare)
{
	const char *word = *text + strspn(*text, " ");
	size_t len = 0;

	if (!*word) {
		*text = word;
		return bare;
	}
	while (isalpha((unsigned char)word[len]))
		len++;
	*text = word + len + strspn(word + len, " ");
	for (const struct unit *u = units; len && u->factor; u++)
		for (unsigned i = 0; i < SPELLINGS_MAX && u->spelling[i]; i++)
			if (strlen(u->spelling[i]) == len &&
			    !strncasecmp(word, u->spelling[i], len))
				return u->factor;
	return 0;
}

/* Read one number with its unit and add it to *sum. */
static enum vs_err add_term(const char **text, const struct unit *units, uint64_t bare,
			    uint64_t *sum)
{
	struct decimal d;
	uint64_t factor, whole;
	enum vs_err err;

	*text += strspn(*text, " ");
	err = read_decimal(text, &d);
	if (err)
		return err;
	factor = read_unit(text, units, bare);
	if (!factor)
		return VS_ERR_CONFIG;
	if (__builtin_mul_overflow(d.whole, factor, &whole) ||
	    __builtin_add_overflow(*sum, whole, sum) ||
	    __builtin_add_overflow(*sum, (d.fraction * factor + d.scale - 1) / d.scale, sum))
		return VS_ERR_RANGE;
	return VS_OK;
}

static enum vs_err store_in_range(uint64_t value, uint64_t min, uint64_t max, uint64_t *out)
{
	if (value < min || value > max)
		return VS_ERR_RANGE;
	*out = value;
	return VS_OK;
}

enum vs_err units_size(const char *text, uint64_t min, uint64_t max, uint64_t *bytes)
{
	uint64_t sum = 0;
	enum vs_err err = add_term(&text, sizes, 1, &sum);

	if (!err && *text)
		err = VS_ERR_CONFIG;
	return err ? err : store_in_range(sum, min, max, bytes);
}

enum vs_err units_count(const char *text, uint64_t *count)
{
	static const char suffixes[] = "kKmMgG";
	const size_t digits = strspn(text, "0123456789");
	const char *suffix = text[digits] ? strchr(suffixes, text[digits]) : NULL;
	const uint64_t number = strtoull(text, NULL, 10);
	uint64_t factor = 1;

	if (!strcmp(text, "none")) {
		*count = UINT64_MAX;
		return VS_OK;
	}
	if (!digits || (text[digits] && (!suffix || text[digits + 1])))
		return VS_ERR_CONFIG;
	for (const char *s = suffixes; suffix && s <= suffix; s += 2)
		factor *= 1000;
	if (!number || number > COUNT_MAX / factor)
		return VS_ERR_RANGE;
	*count = number * factor;
	return VS_OK;
}

/* systemd writes months so. */
static bool may_mean_months(const char *text, uint64_t max_ms)
{
	for (const char *unit = text; (unit = strchr(unit, 'M')); unit++)
		if (!isalpha((unsigned char)unit[1]))
			return max_ms >= 28 * UNITS_DAY;
	return false;
}

const char *units_duration_hint(const char *text, uint64_t max_ms)
{
	return may_mean_months(text, max_ms)
		       ? "; M could mean minutes or months, so write min, or days as in 30d"
		       : "";
}

enum vs_err units_duration(const char *text, uint64_t bare_unit_ms, uint64_t min_ms,
			   uint64_t max_ms, uint64_t *ms)
{
	uint64_t sum = 0;
	enum vs_err err = may_mean_months(text, max_ms)
				  ? VS_ERR_CONFIG
				  : add_term(&text, durations, bare_unit_ms, &sum);

	/* Later terms need a unit: "1h30" is ambiguous. */
	while (!err && *text)
		err = add_term(&text, durations, 0, &sum);
	return err ? err : store_in_range(sum, min_ms, max_ms, ms);
}

static const char *shortest(uint64_t value, const struct unit *u, char buf[UNITS_TEXT_MAX])
{
	while (u[1].factor && value % u[1].factor == 0)
		u++;
	snprintf(buf, UNITS_TEXT_MAX, "%" PRIu64 "%s", value / u->factor,
		 value ? u->spelling[0] : "");
	return buf;
}

const char *units_size_text(uint64_t bytes, char buf[UNITS_TEXT_MAX])
{
	return shortest(bytes, sizes, buf);
}

const char *units_duration_text(uint64_t ms, char buf[UNITS_TEXT_MAX])
{
	return shortest(ms, durations, buf);
}
