#include "tools/s3/wire/tags.h"

#include "tools/s3/common/xml.h"

#include <stdlib.h>

static bool copy_text(char *to, const char *s, size_t max)
{
	size_t characters = 0;

	for (const char *p = s; *p; p++)
		characters += ((unsigned char)*p & 0xc0) != 0x80;
	if (characters > max || !text_fits_xml(s))
		return false;
	memcpy(to, s, strlen(s) + 1);
	return true;
}

static bool insert(struct tags *tags, const struct tag *tag)
{
	uint32_t at = 0;
	int order = 1;

	while (at < tags->count && (order = strcmp(tags->tag[at].key, tag->key)) < 0)
		at++;
	if (!order || !*tag->key || tags->count == TAGS_OF_BUCKET)
		return false;
	memmove(tags->tag + at + 1, tags->tag + at, (tags->count++ - at) * sizeof *tag);
	tags->tag[at] = *tag;
	return true;
}

static bool take_pair(struct tags *tags, char *value)
{
	char *key = strsep(&value, "=");
	struct tag tag = {"", ""};

	return text_unescape(key, true) && copy_text(tag.key, key, TAG_KEY_MAX) &&
	       (!value ||
		(text_unescape(value, true) && copy_text(tag.value, value, TAG_VALUE_MAX))) &&
	       insert(tags, &tag);
}

enum fault tags_from_query(const char *query, struct tags *out)
{
	char *copy = strdup(query), *rest = copy, *pair;
	enum fault fault = copy ? FAULT_NONE : FAULT_UNAVAILABLE;

	out->count = 0;
	while (!fault && (pair = strsep(&rest, "&")))
		if (*pair && !take_pair(out, pair))
			fault = FAULT_TAG;
	free(copy);
	return fault;
}

struct reading {
	struct tags *out;
	struct tag tag;
	bool malformed, invalid;
};

static void on_root(void *arg, const char *name)
{
	struct reading *r = arg;

	r->malformed = strcmp(name, "Tagging") != 0;
}

static void on_element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct reading *r = arg;

	if (depth == 4 && !strcmp(name, "Key")) {
		r->invalid |= !text || !copy_text(r->tag.key, text, TAG_KEY_MAX);
	} else if (depth == 4 && !strcmp(name, "Value")) {
		r->invalid |= !text || !copy_text(r->tag.value, text, TAG_VALUE_MAX);
	} else if (depth == 3 && !strcmp(name, "Tag")) {
		r->invalid |= !insert(r->out, &r->tag);
		*r->tag.key = *r->tag.value = 0;
	} else {
		r->malformed |= depth != 1 && (depth != 2 || strcmp(name, "TagSet") != 0);
	}
}

enum fault tags_from_xml(struct bytes xml, struct tags *out)
{
	struct reading r = {.out = out};

	out->count = 0;
	if (!xml_read_all(xml, &(struct xml_reader){on_root, on_element, &r}) || r.malformed)
		return FAULT_XML;
	return r.invalid ? FAULT_TAG : FAULT_NONE;
}

/* As little as possible is escaped, so that the tags of an object fit one attribute. */
static void put_escaped(struct text *t, const char *s)
{
	for (; *s; s++)
		text_printf(t, strchr("%&=+\t\r\n", *s) ? "%%%02X" : "%c",
			    (unsigned char)(*s == ' ' ? '+' : *s));
}

void tags_put_query(const struct tags *tags, struct text *t)
{
	for (uint32_t n = 0; n < tags->count; n++) {
		text_put(t, n ? "&" : "");
		put_escaped(t, tags->tag[n].key);
		text_put(t, "=");
		put_escaped(t, tags->tag[n].value);
	}
}

void tags_put_xml(const struct tags *tags, struct text *t)
{
	text_put(t, "<TagSet>");
	for (uint32_t n = 0; n < tags->count; n++) {
		text_put(t, "<Tag>");
		text_xml(t, "Key", tags->tag[n].key);
		text_xml(t, "Value", tags->tag[n].value);
		text_put(t, "</Tag>");
	}
	text_put(t, "</TagSet>");
}
