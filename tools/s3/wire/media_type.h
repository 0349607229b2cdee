/*
 * media_type: the Content-Type that browsers need for a file name, and what they do with one.
 *
 * The table is built in, so that all nodes give the same answer.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_MEDIA_TYPE_H
#define VS_TOOLS_MEDIA_TYPE_H

#include <stdbool.h>

#define MEDIA_TYPE_SVG "image/svg+xml"

/* Whether a browser may show content of this Content-Type as a page that runs scripts. */
bool media_type_is_page(const char *type);
/* NULL: its extension is not known. */
const char *media_type_of(const char *name);

#endif
