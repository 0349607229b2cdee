/*
 * old_metadata: reads two attributes that release 0.4.0 stored.  Nothing writes them any more.
 *
 * That release let programs copy headers to other files, and stored a stamp to tell whether they
 * still described the content.  It also kept a copy of the headers while a program replaced them,
 * which a crash could leave behind.  The next commit of the file removes both.
 *
 *   user.s3-stamp             "SIZE MTIME" of the content; " HASH" for each header that describes
 *                             it; " #HEX" with 8 bytes of its ETag, followed by '/' unless that is
 *                             its MD5; and fields that are not read
 *   trusted.veristore.early   u8 version (1) | for each attribute: u8 name length | name |
 *                             u16 value length | value
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_OLD_METADATA_H
#define VS_TOOLS_OLD_METADATA_H

#include "tools/s3/server/source.h"

/*
 * Correct the stored headers of the source.  A header is withheld only if the stamp proves that it
 * describes another content.  *is_vouched tells whether all that remain are known to describe this
 * one; it stays as it is if the file has no stamp.
 */
enum vs_err VS_MUST_USE old_metadata_apply(struct source *s, struct meta_headers *m,
					   bool *is_vouched);

#endif
