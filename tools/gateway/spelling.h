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

/* Whether it has U+FFFD or SPELLING_ESCAPE. */
bool spelling_has_mark(struct bytes text);
/*
 * For a name that dir lacks: VS_ERR_NOENT, or VS_ERR_ILSEQ if a listing shows it in place of one
 * that XML cannot hold.  To call that absent would fake a deletion or an empty directory.
 */
enum vs_err VS_MUST_USE spelling_check_absent(struct actor *a, const struct vfs_attr *dir,
					      struct bytes name);

/*
 * Append the key for rclone, such that spelling_resolve gives it back.  A name is escaped if XML
 * cannot hold it, or if it reads as the escaped name of another entry.
 */
enum vs_err VS_MUST_USE spelling_show(struct actor *a, uint64_t top, const char *key,
				      struct text *out);
/*
 * Undo the escapes of spelling_show in the names of the key that exist below directory `top`.
 * VS_ERR_NAMETOOLONG: the result does not fit.
 */
enum vs_err VS_MUST_USE spelling_resolve(struct actor *a, uint64_t top, const char *key,
					 char out[PATH_KEY_MAX + 1]);

#endif
