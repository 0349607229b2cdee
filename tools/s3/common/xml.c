#include "tools/s3/common/xml.h"

#include <ctype.h>
#include <expat.h>
#include <strings.h>

struct parser {
	XML_Parser expat;
	const struct xml_reader *reader;
	uint32_t depth;
	size_t len;
	bool overflow;
	bool is_strict, has_text, has_element; /* the last two are of the open element */
	char text[XML_TEXT_MAX];
};

static bool has_attribute(const XML_Char *name, const XML_Char **attributes)
{
	while (*attributes && !strncasecmp(*attributes, "xmlns", strlen("xmlns")))
		attributes += 2;
	return *attributes && strcmp(name, "Grantee") != 0;
}

static void element_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
	struct parser *p = arg;

	if (!p->depth++)
		p->reader->root(p->reader->arg, name);
	if (p->depth > XML_DEPTH_MAX ||
	    (p->is_strict && (p->has_text || has_attribute(name, attributes))))
		XML_StopParser(p->expat, XML_FALSE);
	p->has_text = p->has_element = false;
	p->len = 0;
	p->overflow = false;
}

static void element_text(void *arg, const XML_Char *text, int len)
{
	struct parser *p = arg;

	for (int n = 0; n < len && !p->has_text; n++)
		p->has_text = !isspace((unsigned char)text[n]);
	if (p->is_strict && p->has_text && p->has_element)
		XML_StopParser(p->expat, XML_FALSE);
	p->overflow |= (size_t)len >= sizeof p->text - p->len;
	if (p->overflow)
		return;
	memcpy(p->text + p->len, text, (size_t)len);
	p->len += (size_t)len;
}

static void element_end(void *arg, const XML_Char *name)
{
	struct parser *p = arg;

	p->text[p->len] = 0;
	p->has_text = false;
	p->has_element = true;
	p->reader->element(p->reader->arg, p->depth--, name, p->overflow ? NULL : p->text);
}

static void refuse_doctype(void *arg, const XML_Char *name, const XML_Char *system_id,
			   const XML_Char *public_id, int has_subset)
{
	const struct parser *p = arg;

	(void)name;
	(void)system_id;
	(void)public_id;
	(void)has_subset;
	XML_StopParser(p->expat, XML_FALSE);
}

static bool parse(struct bytes xml, const struct xml_reader *reader, bool is_strict)
{
	struct parser p = {.expat = xml.len ? XML_ParserCreate(NULL) : NULL,
			   .reader = reader,
			   .is_strict = is_strict};
	const char *text = xml.p;
	bool valid;

	if (!p.expat)
		return false;
	/* A server may send white space to keep the connection alive. */
	for (; xml.len && isspace((unsigned char)*text); xml.len--)
		text++;
	XML_SetUserData(p.expat, &p);
	XML_SetElementHandler(p.expat, element_start, element_end);
	XML_SetCharacterDataHandler(p.expat, element_text);
	XML_SetStartDoctypeDeclHandler(p.expat, refuse_doctype);
	valid = XML_Parse(p.expat, text, (int)xml.len, XML_TRUE) == XML_STATUS_OK;
	XML_ParserFree(p.expat);
	return valid;
}

bool xml_read(struct bytes xml, const struct xml_reader *reader)
{
	return parse(xml, reader, false);
}

bool xml_read_all(struct bytes xml, const struct xml_reader *reader)
{
	return parse(xml, reader, true);
}
