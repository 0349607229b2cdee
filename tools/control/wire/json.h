/*
 * json: admin replies as JSON, encoded by jansson.
 *
 * The json_of_* functions return a new reference, or NULL without memory.
 *
 * Thread rule: no shared state but the stream.
 */
#ifndef VS_TOOLS_JSON_H
#define VS_TOOLS_JSON_H

#include "tools/control/wire/admin_proto.h"

#include <jansson.h>
#include <stdio.h>

/* A string; bytes that are not UTF-8 become \xNN. */
json_t *json_of_text(const char *text);

/* Arbitrary bytes, such as a file name, as a string in the reversible notation of words.h. */
json_t *json_of_bytes(struct bytes word);

/* Print value on one line and release it.  NULL is printed as null. */
void json_line(FILE *f, json_t *value);

/* Print json_of_text(text), without a newline. */
void json_text(FILE *f, const char *text);

/* Print the fields of a checked payload as one object, in order, one field a line. */
void json_fields(FILE *f, struct bytes payload);

#endif
