/*
 * zfile: a backup file: a transfer (transfer_format.h), compressed with zstd and, with a key,
 * encrypted (sealed_file.h).  If it lacks no chunk, an empty skippable zstd frame follows the
 * compressed one, so that its end shows that a later backup can build on it.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_ZFILE_H
#define VS_TOOLS_ZFILE_H

#include "engine/crypt/keyring.h"
#include "engine/transfer/backup_stream.h"

#include <sys/types.h>

struct zwriter;

/* Write to fd, which stays the caller's.  keys may be NULL.  Errors as for zwriter_put. */
enum vs_err VS_MUST_USE zwriter_open(int fd, const struct keyring *keys, struct zwriter **out);
/* VS_ERR_IO_WRITE, _NOSPC: errno says more.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE zwriter_put(struct zwriter *z, struct bytes data);
/* The end of the stream.  is_whole: it has no LOST frame. */
enum vs_err VS_MUST_USE zwriter_finish(struct zwriter *z, bool is_whole);
void zwriter_close(struct zwriter *z);

/* Reads the frames of a backup file one by one. */
struct zreader;

/*
 * Open name ("-": standard input) and read the first frame, which says of what
 * it is a backup.  VS_ERR_NOENT, _ACCES, _IO_OPEN, _BAD_SNAPSHOT (no backup),
 * _NEWER_FORMAT, _NO_KEY, _NOMEM.  keys may be NULL, and name outlives the reader.
 */
enum vs_err VS_MUST_USE zreader_open(const char *name, const struct keyring *keys,
				     struct zreader **out);
void zreader_close(struct zreader *z);
/* Whether it is a regular file with a name, which can be opened again. */
bool zreader_can_reopen(const struct zreader *z);
/* Give up the descriptor of such a file until the next read. */
void zreader_pause(struct zreader *z);
bool zreader_is_encrypted(const struct zreader *z);
const struct frame_head *zreader_head(const struct zreader *z);
/*
 * The next frame behind the first, borrowed until the next call.  VS_ERR_END, _BAD_SNAPSHOT,
 * _IO_READ, _IO_OPEN, _INTR (a signal).
 */
enum vs_err VS_MUST_USE zreader_next(struct zreader *z, struct frame *out);
/* Before that: read the index into *out, which stays empty if there is none.  The same errors. */
enum vs_err VS_MUST_USE zreader_index(struct zreader *z, struct ranges *out);
/* How far the file is read, of how much (0: not known). */
void zreader_progress(const struct zreader *z, uint64_t *done, uint64_t *total);

/* Whether the regular file name ends as a backup that lacks no chunk.  It reads only the end. */
bool zfile_is_whole(const char *name, const struct keyring *keys);

/* What to say after the name of a backup that gave VS_ERR_NO_KEY. */
#define ZREADER_NEEDS_KEY "is encrypted; name a file that has its key with --key"

#endif
