/*
 * spelling: the keys that clients use for a file name that XML cannot hold.
 *
 * Most get U+FFFD for such bytes, which cannot be undone.  rclone writes each as SPELLING_ESCAPE
 * and two hexadecimal digits, and doubles that character itself.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_SPELLING_H
#define VS_TOOLS_SPELLING_H

#include "tools/gateway/path.h"
#include "tools/gateway/wire/text.h"

#define SPELLING_ESCAPE "\xe2\x80\x9b" /* U+201B */

/* The first U+FFFD or SPELLING_ESCAPE; or NULL. */
const char *spelling_find_mark(struct bytes text);
/*
 * For a name that dir lacks: VS_ERR_NOENT, or VS_ERR_ILSEQ if a listing shows it in place of one
 * that XML cannot hold.  To call that absent would fake a deletion or an empty directory.
 */
enum vs_err VS_MUST_USE spelling_check_absent(struct actor *a, const struct vfs_attr *dir,
					      struct bytes name);

/* Append the key as rclone reads it. */
void spelling_escape(struct text *t, const char *key);
/*
 * Undo the escapes in each name of the key that exists only without them, below directory `top`.
 * VS_ERR_NAMETOOLONG: the result does not fit.
 */
enum vs_err VS_MUST_USE spelling_resolve(struct actor *a, uint64_t top, const char *key,
					 char out[PATH_KEY_MAX + 1]);

#endif
