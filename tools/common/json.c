#include "tools/common/json.h"

#include "tools/common/words.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

void json_text(FILE *f, const char *text)
{
	const unsigned char *p = (const unsigned char *)text;

	fputc('"', f);
	while (*p) {
		unsigned n = words_utf8(p, strlen((const char *)p));

		if (n == 0) {
			fputs("\\ufffd", f);
			n = 1;
		} else if (*p == '"' || *p == '\\') {
			fprintf(f, "\\%c", *p);
		} else if (*p < 0x20 || *p == 0x7f) {
			fprintf(f, "\\u%04x", *p);
		} else {
			fwrite(p, 1, n, f);
		}
		p += n;
	}
	fputc('"', f);
}

void json_bytes(FILE *f, struct bytes word)
{
	char *text = NULL;
	size_t len = 0;
	FILE *m = open_memstream(&text, &len);

	if (m) {
		words_write(m, word, false);
		fclose(m);
	}
	json_text(f, text ? text : "");
	free(text);
}

void json_fields(FILE *f, struct bytes payload)
{
	struct reader r = reader_of(payload.p, payload.len);
	struct admin_field field;
	const char *before = "{\n";

	while (admin_next(&r, &field) == VS_OK) {
		fprintf(f, "%s  \"%s\": ", before, field.name);
		if (field.kind == ADMIN_BYTES)
			json_bytes(f, field.bytes);
		else if (field.kind == ADMIN_TEXT)
			json_text(f, field.text);
		else if (field.kind == ADMIN_MILLI)
			fprintf(f, "%" PRIu64 ".%03u", field.number / 1000,
				(unsigned)(field.number % 1000));
		else
			fprintf(f, "%" PRIu64, field.number);
		before = ",\n";
	}
	fputs(*before == '{' ? "{}\n" : "\n}\n", f);
}
