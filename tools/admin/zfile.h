/*
 * zfile: a backup file: a transfer (transfer_format.h), compressed with zstd and, with a key,
 * encrypted (sealed_file.h).
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_ZFILE_H
#define VS_TOOLS_ZFILE_H

#include "engine/crypt/keyring.h"
#include "engine/transfer/transfer_format.h"

#include <sys/types.h>

struct zwriter;

/* Write to fd, which stays the caller's.  keys may be NULL.  Errors as for zwriter_put. */
enum vs_err VS_MUST_USE zwriter_open(int fd, const struct keyring *keys, struct zwriter **out);
/* VS_ERR_IO_WRITE, _NOSPC: errno says more.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE zwriter_put(struct zwriter *z, struct bytes data);
/* The end of the stream. */
enum vs_err VS_MUST_USE zwriter_finish(struct zwriter *z);
void zwriter_close(struct zwriter *z);

/* Reads the frames of a backup file one by one. */
struct zreader;

/*
 * Open name ("-": standard input) and read the first frame, which says of what
 * it is a backup.  VS_ERR_NOENT, _ACCES, _IO_OPEN, _BAD_SNAPSHOT (no backup),
 * _NEWER_FORMAT, _NO_KEY, _NOMEM.  keys may be NULL.
 */
enum vs_err VS_MUST_USE zreader_open(const char *name, const struct keyring *keys,
				     struct zreader **out);
void zreader_close(struct zreader *z);
bool zreader_is_encrypted(const struct zreader *z);
const struct frame_head *zreader_head(const struct zreader *z);
/*
 * The next bytes of the snapshot, from the first on; *got = 0: the end.  Not to
 * be mixed with zreader_next.  VS_ERR_BAD_SNAPSHOT, _IO_READ, _INTR (a signal).
 */
enum vs_err VS_MUST_USE zreader_read(struct zreader *z, struct bytes *out);
/* The next frame behind the first, borrowed until the next call.  VS_ERR_END; as above. */
enum vs_err VS_MUST_USE zreader_next(struct zreader *z, struct frame *out);
/* How far the file is read, of how much (0: not known). */
void zreader_progress(const struct zreader *z, uint64_t *done, uint64_t *total);

/* What to say after the name of a backup that gave VS_ERR_NO_KEY. */
#define ZREADER_NEEDS_KEY "is encrypted; name a file that has its key with --key"

#endif
