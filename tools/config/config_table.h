/*
 * config_table: the table of VeriStore's own mount options, and the manual's text about options.
 *
 * One row gives an option its parser, default, limits and spelling suggestions, its line of
 * --help, and its entries in veristore(8) and docs/options.md.  Run `make manual` after a change.
 *
 * Text for the manual is plain, with `literals` in backquotes.  A literal follows a space.
 */
#ifndef VS_TOOLS_CONFIG_TABLE_H
#define VS_TOOLS_CONFIG_TABLE_H

#include "tools/common/units.h"
#include "tools/config/config.h"

typedef enum vs_err config_parser(const char *value, struct config *c, char *why);

enum option_type {
	TYPE_FLAG,
	TYPE_SIZE,
	TYPE_SECONDS,
	TYPE_MILLISECONDS,
	TYPE_KEYWORD,
	TYPE_FILE,
	TYPE_CUSTOM
};

enum option_section {
	SECTION_VALUES,
	SECTION_STORE,
	SECTION_CLUSTER,
	SECTION_CLIENT,
	SECTION_TIER,
	SECTION_S3,
	SECTION_GENERIC,
	SECTION_COUNT
};

struct config_option {
	enum option_section section;
	const char *name, *argument; /* argument: NULL for a flag */
	const char *help;            /* a few words for --help */
	const char *manual;          /* full sentences, without the default and the range */
	enum option_type type;
	size_t offset, size;        /* of the field in struct config */
	uint64_t initial, min, max; /* bytes, milliseconds or a keyword's index */
	bool can_disable;           /* 0, off, never and none are accepted */
	bool is_lifetime;           /* but not never, which would read as for ever */
	bool bare_ms;               /* a number without a unit is milliseconds, not seconds */
	bool for_clients;           /* it applies to a client too */
	bool reloads;               /* a new worker of a running mount can apply another value */
	bool must_stay;             /* a reload that omits it would end a service or a safeguard */
	const char *const *keywords;
	config_parser *parse;
	/* For the manual, where the numbers above do not give them. */
	const char *default_text, *range_text;
};

/* An entry of the manual for words that are not in config_options. */
struct config_term {
	const char *words; /* separated by spaces */
	const char *manual;
};

struct config_section {
	const char *title;
	const char *before, *after;      /* paragraphs around the entries, or NULL */
	const struct config_term *terms; /* ends with NULL words; NULL: the entries are options */
};

extern const struct config_option config_options[]; /* ends with a NULL name */
extern const struct config_section config_sections[SECTION_COUNT];

/* The option's initial value as it is written; NULL if that is zero and not a keyword. */
const char *config_initial_text(const struct config_option *o, char buf[UNITS_TEXT_MAX]);

#endif
