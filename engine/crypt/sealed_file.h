/*
 * sealed_file: a file that is written and read from front to back, encrypted or not.
 *
 * An encrypted one is "VSCRYPT", a version byte (1), the cipher's header, and frames (cipher.h)
 * with those eight bytes as their context.  Each frame holds SEALED_FRAME_BYTES, except that the
 * last one holds less, or nothing.  Any other file is taken as it is.
 *
 * Functions also return the errors of the callbacks.  Thread rule: one thread per object.
 */
#ifndef VS_CRYPT_SEALED_FILE_H
#define VS_CRYPT_SEALED_FILE_H

#include "engine/crypt/keyring.h"

#define SEALED_FRAME_BYTES (64u << 10)

/* Write all of data. */
typedef enum vs_err sealed_sink(void *arg, struct bytes data);
/* Read up to cap bytes; *len is 0 only at the end. */
typedef enum vs_err sealed_source(void *arg, void *buf, size_t cap, size_t *len);

struct sealed_writer;

/* Encrypts with the first key, unless keys is NULL.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE sealed_writer_open(const struct keyring *keys, sealed_sink *sink, void *arg,
					   struct sealed_writer **out);
enum vs_err VS_MUST_USE sealed_write(struct sealed_writer *w, struct bytes data);
enum vs_err VS_MUST_USE sealed_finish(struct sealed_writer *w);
void sealed_writer_close(struct sealed_writer *w);

struct sealed_reader;

/* keys may be NULL.  VS_ERR_NO_KEY, _NEWER_FORMAT, _CORRUPT_VALUE, _NOMEM. */
enum vs_err VS_MUST_USE sealed_reader_open(const struct keyring *keys, sealed_source *source,
					   void *arg, struct sealed_reader **out);
bool sealed_is_encrypted(const struct sealed_reader *r);
/*
 * The next bytes, borrowed until the next call; empty at the end.  VS_ERR_CORRUPT_VALUE: an
 * encrypted file was altered, cut off or extended.
 */
enum vs_err VS_MUST_USE sealed_read(struct sealed_reader *r, struct bytes *out);
/*
 * Skip to the last frames of a file of that length, which hold at least its last
 * SEALED_FRAME_BYTES. Returns the offset in the file at which the source must go on.
 */
uint64_t sealed_skip_to_end(struct sealed_reader *r, uint64_t file_len);
void sealed_reader_close(struct sealed_reader *r);

#endif
