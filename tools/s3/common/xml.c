#include "tools/s3/common/xml.h"

#include <ctype.h>
#include <expat.h>

struct parser {
	XML_Parser expat;
	const struct xml_reader *reader;
	uint32_t depth;
	size_t len;
	bool overflow;
	char text[XML_TEXT_MAX];
};

static void element_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
	struct parser *p = arg;

	(void)attributes;
	if (!p->depth++)
		p->reader->root(p->reader->arg, name);
	if (p->depth > XML_DEPTH_MAX)
		XML_StopParser(p->expat, XML_FALSE);
	p->len = 0;
	p->overflow = false;
}

static void element_text(void *arg, const XML_Char *text, int len)
{
	struct parser *p = arg;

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

bool xml_read(struct bytes xml, const struct xml_reader *reader)
{
	struct parser p = {.expat = xml.len ? XML_ParserCreate(NULL) : NULL, .reader = reader};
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
