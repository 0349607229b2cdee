/*
 * write-manual: copy a page from stdin to stdout, and replace the lines between its two markers
 * with the option sections of config_table.h: a summary in Markdown, or the full text in mdoc(7).
 */
#include "engine/base/assert.h"
#include "tools/config/config_table.h"

#include <stdlib.h>
#include <string.h>

#define START_MARKER "Start of generated text"
#define END_MARKER "End of generated text"
#define PUNCTUATION ".,:;"

enum { TEXT_MAX = 128, MDOC_COLUMNS = 79 };

/* These two return NULL if the option has none. */
static const char *default_of(const struct config_option *o, char buf[TEXT_MAX])
{
	return o->default_text ? o->default_text : config_initial_text(o, buf);
}

static const char *range_of(const struct config_option *o, char buf[TEXT_MAX])
{
	const char *(*text)(uint64_t value, char buf[UNITS_TEXT_MAX]) =
		o->type == TYPE_SIZE ? units_size_text : units_duration_text;
	char min[UNITS_TEXT_MAX], max[UNITS_TEXT_MAX];

	if (!o->min)
		return o->range_text;
	snprintf(buf, TEXT_MAX, "%s%s to %s", o->can_disable ? "0, or " : "", text(o->min, min),
		 text(o->max, max));
	return buf;
}

static void print_words(const char *words, const char *separator)
{
	for (; *words; words++) {
		if (*words == ' ')
			fputs(separator, stdout);
		else
			putchar(*words);
	}
}

/* --- Markdown --- */

static void markdown_option(const struct config_option *o)
{
	char buf[TEXT_MAX];
	const char *initial = default_of(o, buf);
	const char *remark = strstr(o->help, " ("); /* which has the default */
	const size_t len = remark ? (size_t)(remark - o->help) : strlen(o->help);

	printf("| `%s%s", o->name, o->argument ? "=" : "");
	for (const char *p = o->argument; p && *p; p++)
		printf("%s%c", *p == '|' ? "\\" : "", *p);
	printf("` | %.*s | %s | %s |\n", (int)len, o->help, initial ? initial : "",
	       o->reloads ? "yes" : "no");
}

static void markdown_section(enum option_section section)
{
	const struct config_section *s = &config_sections[section];

	if (section == SECTION_VALUES || section == SECTION_GENERIC)
		return; /* only the man page has these */
	printf("\n## %s\n\n", s->title);
	if (s->before)
		printf("%s\n\n", s->before);
	puts(s->terms ? "| Name | Meaning |\n|---|---|"
		      : "| Option | Meaning | Default | [Reload](install.md#changing-options) "
			"|\n|---|---|---|---|");
	for (const struct config_term *t = s->terms; t && t->words; t++) {
		printf("| `");
		print_words(t->words, "`, `");
		printf("` | %s |\n", t->manual);
	}
	for (const struct config_option *o = config_options; o->name; o++)
		if (o->section == section)
			markdown_option(o);
	if (s->after)
		printf("\n%s\n", s->after);
}

/* --- mdoc --- */

/* Print the literal at the start of text as a macro line.  Returns what follows it. */
static const char *mdoc_literal(const char *text)
{
	printf(".Ql \\&");
	for (text++; *text != '`'; text++) {
		vs_assert(*text);
		if (*text == '\\')
			printf("\\e");
		else
			putchar(*text);
	}
	for (text++; *text && strchr(PUNCTUATION, *text); text++)
		printf(" %c", *text);
	putchar('\n');
	return text;
}

/* The length of the first line of text: mdoc wants a new one for each sentence and macro. */
static size_t mdoc_line_len(const char *text)
{
	size_t len = strcspn(text, " ");

	/* cppcheck-suppress arrayIndexOutOfBoundsCond ; strcspn keeps len within the text */
	while (text[len] && text[len - 1] != '.' && text[len + 1] != '`') {
		size_t longer = len + 1 + strcspn(text + len + 1, " ");

		if (longer > MDOC_COLUMNS)
			break;
		len = longer;
	}
	return len;
}

static void mdoc_text(const char *text)
{
	while (*text) {
		if (*text == '`') {
			text = mdoc_literal(text);
		} else {
			size_t len = mdoc_line_len(text);

			printf("%.*s\n", (int)len, text);
			text += len;
		}
		text += strspn(text, " ");
	}
}

static void mdoc_fact(const char *label, const char *value)
{
	char sentence[2 * TEXT_MAX];

	if (value) {
		snprintf(sentence, sizeof sentence, "%s: %s.", label, value);
		mdoc_text(sentence);
	}
}

static void mdoc_option(const struct config_option *o)
{
	char buf[TEXT_MAX];

	printf(".It Cm %s", o->name);
	if (o->argument)
		printf(" Ns = Ns %s %s", o->keywords ? "Cm" : "Ar", o->argument);
	putchar('\n');
	mdoc_text(o->manual);
	mdoc_fact("Default", default_of(o, buf));
	mdoc_fact("Range", range_of(o, buf));
	if (o->reloads)
		mdoc_text("It can be reloaded.");
}

static void mdoc_section(enum option_section section)
{
	const struct config_section *s = &config_sections[section];

	printf(".Ss %s\n", s->title);
	if (s->before)
		mdoc_text(s->before);
	puts(".Bl -tag -width Ds");
	for (const struct config_term *t = s->terms; t && t->words; t++) {
		printf(".It %s ", section == SECTION_VALUES ? "Ar" : "Cm");
		print_words(t->words, " , ");
		putchar('\n');
		mdoc_text(t->manual);
	}
	for (const struct config_option *o = config_options; o->name; o++)
		if (o->section == section)
			mdoc_option(o);
	puts(".El");
	if (s->after) {
		puts(".Pp");
		mdoc_text(s->after);
	}
}

int main(int argc, char **argv)
{
	enum { BEFORE, INSIDE, AFTER } place = BEFORE;
	bool mdoc = argc == 2 && !strcmp(argv[1], "mdoc");
	char *line = NULL;
	size_t cap = 0;

	if (!mdoc && (argc != 2 || strcmp(argv[1], "markdown") != 0)) {
		fputs("usage: write-manual markdown|mdoc <PAGE\n", stderr);
		return 2;
	}
	while (getline(&line, &cap, stdin) > 0) {
		if (place == INSIDE && strstr(line, END_MARKER))
			place = AFTER;
		if (place != INSIDE)
			fputs(line, stdout);
		if (place == BEFORE && strstr(line, START_MARKER)) {
			place = INSIDE;
			for (enum option_section s = 0; s < SECTION_COUNT; s++)
				(mdoc ? mdoc_section : markdown_section)(s);
		}
	}
	free(line);
	if (place != AFTER)
		fputs("write-manual: the page lacks a marker of the generated text\n", stderr);
	return place != AFTER || fflush(stdout) || ferror(stdout);
}
