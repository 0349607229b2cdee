#include "engine/manifest/manifest.h"

#include "engine/base/array.h"
#include "engine/transfer/transfer.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

/* Compression and the envelope may add a little to the content. */
#define PART_OBJECT_MAX (2 * TRANSFER_PART_MAX)

void manifest_name(const struct backup_id *id, char name[MANIFEST_NAME_MAX])
{
	snprintf(name, MANIFEST_NAME_MAX,
		 MANIFEST_FOLDER "%016" PRIx64 "-%08" PRIu64 "-%" PRIu64 "-%016" PRIx64, id->tier,
		 id->number, id->time_s, id->nonce);
}

void manifest_part_name(uint64_t tier, uint64_t nonce, char name[MANIFEST_NAME_MAX])
{
	snprintf(name, MANIFEST_NAME_MAX, "%016" PRIx64 "/metadata/%016" PRIx64, tier, nonce);
}

bool manifest_name_parse(const char *name, struct backup_id *out)
{
	static const int base[4] = {16, 10, 10, 16};
	char again[MANIFEST_NAME_MAX], *at = strrchr(name, '/');
	uint64_t field[4] = {0};

	for (uint32_t i = 0; i < 4 && at && *at; i++)
		field[i] = strtoull(at + 1, &at, base[i]);
	*out = (struct backup_id){field[0], field[1], field[2], field[3]};
	manifest_name(out, again);
	return !strcmp(name, again) && out->number <= INT64_MAX && out->time_s <= INT64_MAX;
}

bool manifest_part_name_parse(uint64_t tier, const char *name, uint64_t *nonce)
{
	const char *slash = strrchr(name, '/');
	char again[MANIFEST_NAME_MAX];

	*nonce = slash ? strtoull(slash + 1, NULL, 16) : 0;
	manifest_part_name(tier, *nonce, again);
	return !strcmp(name, again);
}

void manifest_fini(struct manifest *m)
{
	free(m->part);
	*m = (struct manifest){.part = NULL};
}

enum vs_err manifest_digest(struct bytes content, uint8_t out[MANIFEST_DIGEST_LEN])
{
	return EVP_Digest(content.p, content.len, out, NULL, EVP_sha256(), NULL) ? VS_OK
										 : VS_ERR_NOMEM;
}

enum vs_err manifest_add(struct manifest *m, const struct manifest_part *part)
{
	if ((m->count + 1) * MANIFEST_ENTRY_LEN > MANIFEST_BYTES_MAX / 2)
		return VS_ERR_TOOBIG;
	if (!array_reserve(m->part, m->cap, m->count + 1))
		return VS_ERR_NOMEM;
	m->part[m->count++] = *part;
	return VS_OK;
}

enum vs_err manifest_seal(const struct manifest *m, const struct keyring *keys, const char *name,
			  struct blob *out)
{
	const size_t len = m->count * MANIFEST_ENTRY_LEN;
	struct writer w = writer_of(malloc(len), len);
	enum vs_err err;

	if (!w.p)
		return VS_ERR_NOMEM;
	for (size_t i = 0; i < m->count; i++) {
		writer_le64(&w, m->part[i].nonce);
		writer_le32(&w, m->part[i].object_len);
		writer_bytes(&w, m->part[i].digest, MANIFEST_DIGEST_LEN);
	}
	err = envelope_seal(keys, m->key_id, name, bytes_of(w.p, w.len), out);
	free(w.p);
	return err;
}

enum vs_err manifest_open(struct manifest *m, const struct keyring *keys, const char *name,
			  struct blob object)
{
	struct blob content = {NULL, 0};
	enum vs_err err =
		envelope_open(keys, name, object, MANIFEST_BYTES_MAX, &content, &m->key_id);

	if (!err && content.len % MANIFEST_ENTRY_LEN)
		err = VS_ERR_BAD_SNAPSHOT;
	for (size_t off = 0; !err && off < content.len; off += MANIFEST_ENTRY_LEN) {
		const uint8_t *entry = content.p + off;
		struct manifest_part part = {get_le64(entry), get_le32(entry + 8), {0}};

		memcpy(part.digest, entry + 12, MANIFEST_DIGEST_LEN);
		err = part.object_len && part.object_len <= PART_OBJECT_MAX ? manifest_add(m, &part)
									    : VS_ERR_BAD_SNAPSHOT;
	}
	free(content.p);
	return err;
}

enum vs_err manifest_open_part(const struct manifest_part *part, const struct keyring *keys,
			       const char *name, struct blob object, struct blob *out)
{
	uint8_t digest[MANIFEST_DIGEST_LEN];
	struct blob content = {NULL, 0};
	uint64_t key_id;
	enum vs_err err = envelope_open(keys, name, object, TRANSFER_PART_MAX, &content, &key_id);

	if (!err)
		err = manifest_digest(bytes_of(content.p, content.len), digest);
	if (!err && memcmp(digest, part->digest, sizeof digest) != 0)
		err = VS_ERR_BAD_SNAPSHOT;
	if (err)
		free(content.p);
	else
		*out = content;
	return err;
}
