/*
 * media_type: the Content-Type that browsers need for a file name.
 *
 * The table is built in, so that all nodes give the same answer.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_MEDIA_TYPE_H
#define VS_TOOLS_MEDIA_TYPE_H

/* NULL: its extension is not known. */
const char *media_type_of(const char *name);

#endif
