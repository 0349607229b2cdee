#include "tools/control/wire/json.h"

#include "tools/common/words.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static json_t *string_from(void (*encode)(FILE *f, struct bytes input), struct bytes input)
{
	char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);
	json_t *string;

	if (!f)
		return NULL;
	encode(f, input);
	string = fclose(f) ? NULL : json_stringn(text, len);
	free(text);
	return string;
}

static void escape_invalid(FILE *f, struct bytes text)
{
	const unsigned char *p = text.p;

	for (size_t i = 0; i < text.len;) {
		unsigned len = words_utf8(p + i, text.len - i);

		if (len)
			fwrite(p + i, 1, len, f);
		else
			fprintf(f, "\\x%02x", p[i]);
		i += len ? len : 1;
	}
}

json_t *json_of_text(const char *text)
{
	return string_from(escape_invalid, bytes_of(text, strlen(text)));
}

static void escape_word(FILE *f, struct bytes word)
{
	words_write(f, word, false);
}

json_t *json_of_bytes(struct bytes word)
{
	return string_from(escape_word, word);
}

static void dump(FILE *f, json_t *value)
{
	json_dumpf(value ? value : json_null(), f, JSON_ENCODE_ANY);
	json_decref(value);
}

void json_line(FILE *f, json_t *value)
{
	dump(f, value);
	fputc('\n', f);
}

void json_text(FILE *f, const char *text)
{
	dump(f, json_of_text(text));
}

/* Nanoseconds are signed, because a file's time can be before 1970. */
static bool is_signed(const char *name)
{
	const char *unit = strrchr(name, '_');

	return unit && !strcmp(unit, "_ns");
}

/* Scripts give these back to a command, so they have to be reversible. */
static bool is_file_name(const char *field)
{
	return !strcmp(field, "name") || !strcmp(field, "recovered");
}

/*
 * Field by field, because a json_t object cannot hold what a reply can: repeated
 * names, integers above INT64_MAX and numbers with exactly three decimals.
 */
void json_fields(FILE *f, struct bytes payload)
{
	struct reader r = reader_of(payload.p, payload.len);
	struct admin_field field;
	const char *before = "{\n";

	while (admin_next(&r, &field) == VS_OK) {
		fprintf(f, "%s  \"%s\": ", before, field.name);
		if (field.kind == ADMIN_BYTES)
			dump(f, json_of_bytes(field.bytes));
		else if (field.kind == ADMIN_TEXT && is_file_name(field.name))
			dump(f, json_of_bytes(bytes_text(field.text)));
		else if (field.kind == ADMIN_TEXT)
			json_text(f, field.text);
		else if (field.kind == ADMIN_MILLI)
			fprintf(f, "%" PRIu64 ".%03u", field.number / 1000,
				(unsigned)(field.number % 1000));
		else if (is_signed(field.name))
			fprintf(f, "%" PRId64, (int64_t)field.number);
		else
			fprintf(f, "%" PRIu64, field.number);
		before = ",\n";
	}
	fputs(*before == '{' ? "{}\n" : "\n}\n", f);
}
