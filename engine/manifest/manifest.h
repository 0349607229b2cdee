/*
 * manifest: the objects of a backup in a repository.
 *
 * A backup is a transfer in parts (transfer.h), and a manifest that lists them in order.  Backups
 * share the parts that did not change, but none needs another's manifest.  The manifest is
 * uploaded last, so a backup that has one is complete.  Names, relative to the tier's prefix:
 *
 *   backups/TIER-NUMBER-TIME-NONCE   a manifest; NUMBER and the Unix TIME are decimal
 *   TIER/metadata/NONCE              a part
 *
 * Both are envelopes.  Little-endian:
 *
 *   envelope  "VSMETA", u8 version, u8 flags, body, u32 CRC32C of all before it
 *   body      one zstd frame.  With flag 1 it is encrypted as a cipher header and one frame
 *             (cipher.h), with the object's name as the context.
 *   manifest  for each part: u64 nonce, u32 length of its object, SHA-256 of its content
 *
 * Thread rule: one thread for each object.
 */
#ifndef VS_ENGINE_MANIFEST_H
#define VS_ENGINE_MANIFEST_H

#include "engine/crypt/keyring.h"

#define MANIFEST_FOLDER "backups/"
#define MANIFEST_NAME_MAX 96u
#define MANIFEST_DIGEST_LEN 32u
#define MANIFEST_ENTRY_LEN (12 + MANIFEST_DIGEST_LEN)
#define MANIFEST_BYTES_MAX (128u << 20) /* of the content, and of the object */

/* --- names --- */

struct backup_id {
	uint64_t tier;
	uint64_t number; /* grows with each backup of a file system */
	uint64_t time_s, nonce;
};

void manifest_name(const struct backup_id *id, char name[MANIFEST_NAME_MAX]);
void manifest_part_name(uint64_t tier, uint64_t nonce, char name[MANIFEST_NAME_MAX]);
/* False for a name that the functions above do not produce. */
bool manifest_name_parse(const char *name, struct backup_id *out);
bool manifest_part_name_parse(uint64_t tier, const char *name, uint64_t *nonce);

/* --- envelopes --- */

/* Bytes on the heap, which the caller frees. */
struct blob {
	uint8_t *p;
	size_t len;
};

/* key_id 0: do not encrypt.  VS_ERR_NO_KEY, _NOMEM. */
enum vs_err VS_MUST_USE envelope_seal(const struct keyring *keys, uint64_t key_id, const char *name,
				      struct bytes content, struct blob *out);
/*
 * Overwrites object.  *key_id is 0 if it was not encrypted; anybody may have written such an
 * object.  VS_ERR_NO_KEY, _NEWER_FORMAT, _NOMEM; VS_ERR_BAD_SNAPSHOT: it is damaged or forged, or
 * its content exceeds max_len.
 */
enum vs_err VS_MUST_USE envelope_open(const struct keyring *keys, const char *name,
				      struct blob object, size_t max_len, struct blob *out,
				      uint64_t *key_id);

/* --- manifests --- */

struct manifest_part {
	uint64_t nonce;
	uint32_t object_len;
	uint8_t digest[MANIFEST_DIGEST_LEN];
};

/* Zero it before use. */
struct manifest {
	struct manifest_part *part;
	size_t count, cap;
	uint64_t key_id; /* of the manifest and all its parts; 0: none */
};

void manifest_fini(struct manifest *m);
/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE manifest_digest(struct bytes content, uint8_t out[MANIFEST_DIGEST_LEN]);
/* VS_ERR_NOMEM, _TOOBIG. */
enum vs_err VS_MUST_USE manifest_add(struct manifest *m, const struct manifest_part *part);
/* To and from an envelope, with its errors.  Call manifest_fini after an error too. */
enum vs_err VS_MUST_USE manifest_seal(const struct manifest *m, const struct keyring *keys,
				      const char *name, struct blob *out);
enum vs_err VS_MUST_USE manifest_open(struct manifest *m, const struct keyring *keys,
				      const char *name, struct blob object);
/* Open the envelope of a part, and compare its digest. */
enum vs_err VS_MUST_USE manifest_open_part(const struct manifest_part *part,
					   const struct keyring *keys, const char *name,
					   struct blob object, struct blob *out);

#endif
