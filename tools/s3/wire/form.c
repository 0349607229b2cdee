#include "tools/s3/wire/form.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#define TYPE "multipart/form-data"
#define DISPOSITION "\r\ncontent-disposition:"
#define UTF8_PREFIX "utf-8'"
#define FILENAME "${filename}"

/* Browsers send a quote as %22 and a backslash as it is, but other clients escape both. */
static size_t quoted_len(const char *s)
{
	size_t len = 0;

	while (s[len] && s[len] != '"')
		len += s[len] == '\\' && s[len + 1] && strchr(s + len + 2, '"') ? 2 : 1;
	return len;
}

/* Find "; NAME=VALUE" in a header. */
static bool find_parameter(const char *header, const char *name, size_t *off, size_t *len)
{
	for (const char *p = header; (p = strchr(p, ';')); p += *len) {
		const char *start = p + 1 + strspn(p + 1, " \t");
		const size_t name_len = strcspn(start, "=;");
		bool quoted;

		p = start + name_len + (start[name_len] == '=');
		quoted = *p == '"';
		p += quoted;
		*off = (size_t)(p - header);
		*len = quoted ? quoted_len(p) : strcspn(p, "; \t");
		if (name_len == strlen(name) && !strncasecmp(start, name, name_len))
			return true;
	}
	return false;
}

bool form_is_type(const char *content_type)
{
	return content_type && !strncasecmp(content_type, TYPE, strlen(TYPE));
}

enum fault form_init(struct form *f, const char *content_type)
{
	size_t off, len;

	memset(f, 0, offsetof(struct form, head));
	if (!find_parameter(content_type, "boundary", &off, &len) || !len ||
	    len > FORM_BOUNDARY_MAX)
		return FAULT_FORM;
	snprintf(f->delimiter, sizeof f->delimiter, "\r\n--%.*s", (int)len, content_type + off);
	text_put(&f->input, "\r\n"); /* the first delimiter needs none */
	return FAULT_NONE;
}

void form_fini(struct form *f)
{
	text_fini(&f->input);
	text_fini(&f->values);
}

const char *form_field(const struct form *f, const char *name)
{
	for (uint32_t n = 0; n < f->count; n++)
		if (!strcasecmp(f->field[n].name, name))
			return f->field[n].value;
	return "";
}

/* The policy must see the value that is used, so a field cannot have two. */
static bool take_value(struct form *f, const char *value)
{
	f->state = FORM_IN_HEADERS;
	if (!f->name)
		return true;
	for (uint32_t n = 0; n < f->count; n++)
		if (!strcmp(f->field[n].name, f->name))
			return !strcmp(f->field[n].value, value);
	if (f->count == FORM_FIELDS_MAX)
		return false;
	f->field[f->count++] = (struct s3_header){f->name, value};
	return true;
}

static bool expand(struct text *to, const char *value, struct bytes filename)
{
	for (const char *at; to->len < FORM_HEAD_MAX && (at = strstr(value, FILENAME));
	     value = at + strlen(FILENAME)) {
		text_add(to, bytes_of(value, (size_t)(at - value)));
		text_add(to, filename);
	}
	text_put(to, value);
	return !to->bad && to->len < FORM_HEAD_MAX;
}

/* The parameter filename* is "CHARSET'LANGUAGE'ENCODED" (RFC 8187), and goes first. */
static bool read_path(const char *disposition, struct text *path)
{
	size_t off, len;

	if (find_parameter(disposition, "filename*", &off, &len) &&
	    !strncasecmp(disposition + off, UTF8_PREFIX, strlen(UTF8_PREFIX))) {
		const char *start = memrchr(disposition + off, '\'', len);

		text_add(path, bytes_of(start + 1, (size_t)(disposition + off + len - start - 1)));
		return !path->bad && (!path->len || text_unescape(path->p, false));
	}
	if (!find_parameter(disposition, "filename", &off, &len))
		return true;
	for (const char *p = disposition + off, *end = p + len; p < end; p++)
		if (*p != '\\' || p + 1 == end || p[1] != '"')
			text_add(path, bytes_of(p, 1));
	return !path->bad;
}

/* Only the last part of a path counts. */
static struct bytes filename_of(const char *path)
{
	const char *base = path + strlen(path);

	while (base > path && !strchr("/\\", base[-1]))
		base--;
	return bytes_text(base);
}

static bool expand_fields(struct form *f, struct bytes filename)
{
	/* Files without a name would replace each other under the key of their folder. */
	bool fits = filename.len || !strstr(form_field(f, "key"), FILENAME);
	size_t off = 0;

	for (uint32_t n = 0; fits && n < f->count; n++) {
		const bool is_url = strstr(f->field[n].name, "redirect"); /* it gets the key */

		fits = expand(&f->values, f->field[n].value,
			      is_url ? bytes_text(FILENAME) : filename);
		text_add(&f->values, bytes_of("", 1));
	}
	if (!fits || f->values.bad)
		return false;
	for (uint32_t n = 0; n < f->count; n++) {
		f->field[n].value = f->values.p + off;
		off += strlen(f->field[n].value) + 1;
	}
	return true;
}

static bool take_headers(struct form *f, char *headers)
{
	char *line = strcasestr(headers, DISPOSITION);
	size_t off, len;

	if (!line || strncmp(headers + strspn(headers, " \t"), "\r\n", 2) != 0)
		return false;
	line += strlen(DISPOSITION);
	line[strcspn(line, "\r")] = 0;
	if (!find_parameter(line, "name", &off, &len))
		return false;
	for (char *p = line + off; p < line + off + len; p++)
		*p = (char)tolower((unsigned char)*p);
	if (len == 4 && !memcmp(line + off, "file", 4)) {
		struct text path = {0};
		const bool ok =
			read_path(line, &path) && expand_fields(f, filename_of(text_string(&path)));

		text_fini(&path);
		f->state = FORM_IN_FILE;
		return ok;
	}
	line[off + len] = 0;
	f->name = line + off;
	f->state = FORM_IN_VALUE;
	return true;
}

static bool read_head(struct form *f)
{
	const size_t limit = f->input.len < FORM_HEAD_MAX ? f->input.len : FORM_HEAD_MAX;

	while (f->state < FORM_IN_FILE) {
		const char *mark = f->state == FORM_IN_VALUE ? f->delimiter : "\r\n\r\n";
		const char *start = f->input.p + f->used;
		const char *end = memmem(start, limit - f->used, mark, strlen(mark));
		char *item = f->head + f->used;
		size_t len;

		if (!end)
			return limit < FORM_HEAD_MAX;
		len = (size_t)(end - start);
		memcpy(item, start, len);
		item[len] = 0;
		f->used += len + strlen(mark);
		if (strlen(item) != len ||
		    !(f->state == FORM_IN_VALUE ? take_value(f, item) : take_headers(f, item)))
			return false;
	}
	return true;
}

/*
 * The last bytes wait, because a delimiter may begin among them.  False: the file contains the
 * boundary, so its end is unknown.
 */
static bool read_file(struct form *f, struct bytes *content)
{
	const size_t left = f->input.len - f->used, held = strlen(f->delimiter);
	const char *start = f->input.p + f->used, *end = memmem(start, left, f->delimiter, held);
	const size_t len = end ? (size_t)(end - start) : left > held ? left - held : 0;

	f->used += len;
	*content = bytes_of(start, len);
	if (!end || left - len < held + 2)
		return true;
	if (memcmp(end + held, "--", 2) != 0 && memcmp(end + held, "\r\n", 2) != 0)
		return false;
	f->state = FORM_COMPLETE;
	return true;
}

enum fault form_feed(struct form *f, struct bytes body, struct bytes *content)
{
	*content = bytes_text("");
	if (f->state == FORM_COMPLETE)
		return FAULT_NONE;
	if (f->state == FORM_IN_FILE) {
		f->input.len -= f->used;
		memmove(f->input.p, f->input.p + f->used, f->input.len);
		f->used = 0;
	}
	text_add(&f->input, body);
	if (f->input.bad)
		return FAULT_UNAVAILABLE;
	if (!read_head(f))
		return FAULT_FORM;
	return f->state != FORM_IN_FILE || read_file(f, content) ? FAULT_NONE : FAULT_FORM;
}
