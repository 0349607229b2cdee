/*
 * spelling: the keys that clients use for a file name that XML cannot hold.
 *
 * Most get U+FFFD for such bytes, which cannot be undone.  rclone writes each as SPELLING_ESCAPE
 * and two hexadecimal digits, and doubles that character itself.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_SPELLING_H
#define VS_TOOLS_SPELLING_H

#include "engine/store/keys.h"
#include "tools/gateway/wire/text.h"

#define SPELLING_REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */
#define SPELLING_ESCAPE "\xe2\x80\x9b"      /* U+201B */

/* Whether it has U+FFFD or SPELLING_ESCAPE. */
bool spelling_has_mark(struct bytes text);
/* Whether no client replaces that byte. */
bool spelling_is_plain(char c);
/* Whether a client that replaces bytes may show the name like that. */
bool spelling_may_stand_for(struct bytes shown, const char *name);

/* Append the name in rclone's spelling. */
void spelling_escape(struct text *t, const char *name);
/* False: the result is too long for a name. */
bool spelling_unescape(struct bytes name, char out[KEY_NAME_MAX + 1]);

#endif
