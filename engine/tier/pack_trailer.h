/*
 * pack_trailer: the end of a pack's object, from which a lost index can be rebuilt.
 *
 * An object is a body, a list of chunks and a footer.  Readers that follow the index use the body
 * only, and the packs of 0.2.0 have nothing else.  Little-endian:
 *
 *   list     for each chunk: u64 index, u32 offset, u32 length, one CRC32C for each 4096 bytes
 *   footer    0 u64 tier id      8 u64 epoch        16 u64 nonce
 *            24 u32 body bytes  28 u32 list bytes   32 u16 version   34 u16 flags
 *            36 u32 CRC32C of the list and the footer before it      40 "VSPACK\0\0"
 *
 * Without flags the body is the data of the chunks, concatenated.  No flag is defined yet, and a
 * reader refuses those that it does not know.  The footer is always plain and gives stored sizes,
 * so a flag can change how body and list are stored (in compressed or encrypted frames), and put
 * what that needs (a table of frames, a key id) at the end of the list.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_PACK_TRAILER_H
#define VS_ENGINE_PACK_TRAILER_H

#include "engine/tier/pack.h"

#define PACK_FOOTER_LEN 48u
#define PACK_TRAILER_MAX (20 * PACK_CHUNKS + 4 * (PACK_BYTES / CHECKSUM_BLOCK) + PACK_FOOTER_LEN)

/* object has p->bytes of data and space for PACK_TRAILER_MAX more.  Returns its new length. */
size_t pack_trailer_append(uint64_t tier, const struct pack *p, uint8_t *object);

/*
 * tail is the end of an object of object_len bytes, with the whole trailer if there is one.
 * tables[i] points into it, at the checksums of out->entry[i].  VS_ERR_NOENT: the object has no
 * trailer of this tier and id; VS_ERR_CORRUPT_VALUE; VS_ERR_NEWER_FORMAT.
 */
enum vs_err VS_MUST_USE pack_trailer_parse(uint64_t tier, const struct pack_id *id,
					   struct bytes tail, uint64_t object_len, struct pack *out,
					   const uint8_t *tables[PACK_CHUNKS]);

#endif
