/*
 * units: sizes and durations as people write them.
 *
 * Sizes:      4096  64k  64KB  1.5GiB  "2 T"   (every unit is a power of 1024)
 * Durations:  300ms  0.5s  5min  1h30m  "7 days"  2w   (m is minutes)
 *
 * Units are case-insensitive, but a duration's M is refused where it could mean months.
 * Fractions of a byte or a millisecond are rounded up, so only a written zero yields zero.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_UNITS_H
#define VS_TOOLS_UNITS_H

#include "engine/base/err.h"

#include <stdint.h>

#define UNITS_KIB (UINT64_C(1) << 10)
#define UNITS_MIB (UINT64_C(1) << 20)
#define UNITS_GIB (UINT64_C(1) << 30)
#define UNITS_TIB (UINT64_C(1) << 40)

#define UNITS_SECOND UINT64_C(1000) /* milliseconds */
#define UNITS_MINUTE (60 * UNITS_SECOND)
#define UNITS_HOUR (60 * UNITS_MINUTE)
#define UNITS_DAY (24 * UNITS_HOUR)

#define UNITS_TEXT_MAX 24u /* bytes, with the NUL */

/* VS_ERR_CONFIG: not a size.  VS_ERR_RANGE: outside [min, max]. */
enum vs_err VS_MUST_USE units_size(const char *text, uint64_t min, uint64_t max, uint64_t *bytes);

/*
 * A limit on files: 1 to 2^40, with an optional k, M or G, which are powers of 1000.  The word none
 * is UINT64_MAX.  Errors as for units_size.
 */
enum vs_err VS_MUST_USE units_count(const char *text, uint64_t *count);

/* A number without a unit counts in bare_unit_ms.  Errors as for units_size. */
enum vs_err VS_MUST_USE units_duration(const char *text, uint64_t bare_unit_ms, uint64_t min_ms,
				       uint64_t max_ms, uint64_t *ms);

/* What to append to the message about a duration that was refused; often "". */
const char *units_duration_hint(const char *text, uint64_t max_ms);

/* The shortest exact form, which the parsers accept: "64M", "1000"; "300ms", "2d". */
const char *units_size_text(uint64_t bytes, char buf[UNITS_TEXT_MAX]);
const char *units_duration_text(uint64_t ms, char buf[UNITS_TEXT_MAX]);

#endif
