/*
 * words: the notation of the key-value shell for words of any bytes.
 *
 *   plain  "with blanks"  'like this'  \x00\xff  \n  \t  \\  \"  \'  "\ "
 *
 * A backslash works inside and outside of quotes.  What words_write gives,
 * words_split takes back to the same bytes.
 *
 * Thread rule: pure; hostile input is fine.
 */
#ifndef VS_TOOLS_WORDS_H
#define VS_TOOLS_WORDS_H

#include "engine/base/bytes.h"
#include "engine/base/err.h"

#include <stdarg.h>
#include <stdio.h>

#define WORDS_LINE_MAX 16384u /* bytes of a formatted line; the rest is cut */

/* Whether rest, which follows the first count words of a line, is a comment. */
typedef bool (*words_comment_fn)(const struct bytes *word, unsigned count, const char *rest);

/*
 * Split line in place into at most max words, which point into it.  VS_ERR_INVAL:
 * a quote that does not end or a backslash before something else; VS_ERR_TOOBIG:
 * more words.  comment may be NULL.
 */
enum vs_err VS_MUST_USE words_split(char *line, words_comment_fn comment, struct bytes *word,
				    unsigned max, unsigned *count);

/* One word that is quoted already by somebody else: only backslashes are read.  In place. */
enum vs_err VS_MUST_USE words_unescape(char *text, struct bytes *word);

/* What words_split takes back; quote: also quotes where a word needs them. */
void words_write(FILE *f, struct bytes word, bool quote);

/*
 * Write untrusted text so that it cannot control a terminal or forge a line: control
 * characters and invalid UTF-8 become \xNN.  The ASCII characters in special get a backslash.
 */
void words_write_escaped(FILE *f, struct bytes text, const char *special);

/* Format one line, write it escaped as above, and add the newline.  For lines with file names. */
void words_line(FILE *f, const char *format, ...) __attribute__((format(printf, 2, 3)));
void words_vline(FILE *f, const char *format, va_list ap) __attribute__((format(printf, 2, 0)));

/*
 * Text that a person has saved, without its byte order mark and the white space around it.
 * In place; the result points into text.
 */
char *words_trim(char *text);

/* The next line that is neither empty nor a # comment, trimmed; or NULL.  As strtok_r. */
const char *words_next_line(char *text, char **rest);

/* Whether text begins as the files that Windows PowerShell writes. */
bool words_is_utf16(const char *text);
#define WORDS_UTF16 "it is in UTF-16; save it as UTF-8"

/* Length of the character at p; 0 if words_write_escaped would escape its first byte. */
unsigned words_printable(const unsigned char *p, size_t left);

/* Length of the well-formed UTF-8 sequence at p, of at most left bytes; 0 when there is none. */
unsigned words_utf8(const unsigned char *p, size_t left);

#endif
