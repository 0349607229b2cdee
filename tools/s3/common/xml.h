/*
 * xml: reads the untrusted documents of S3 with expat, element by element.
 *
 * A document type, and so any entity, makes a document invalid.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_TOOLS_XML_H
#define VS_TOOLS_XML_H

#include "engine/base/bytes.h"

#define XML_TEXT_MAX 2048u /* with the NUL */
#define XML_DEPTH_MAX 16u

/* The root has depth 1. */
struct xml_reader {
	void (*root)(void *arg, const char *name);
	/* At the end of an element.  text is NULL if it is too long. */
	void (*element)(void *arg, uint32_t depth, const char *name, const char *text);
	void *arg;
};

/* False: the document is not well-formed, perhaps after some calls. */
bool xml_read(struct bytes xml, const struct xml_reader *reader);
/*
 * The same, but also false if the reader would miss something: text beside elements, or an
 * attribute other than a namespace or the type of a grantee.
 */
bool xml_read_all(struct bytes xml, const struct xml_reader *reader);

#endif
