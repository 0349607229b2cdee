/*
 * fuzz_manifest: any bytes as the name or the object of a metadata backup, and as its catalog.
 * They are also put into a valid envelope, and given a valid checksum, to reach what lies behind.
 */
#include "engine/base/assert.h"
#include "engine/manifest/catalog.h"
#include "engine/manifest/inventory.h"
#include "engine/transfer/transfer.h"

#include <stdio.h>
#include <stdlib.h>

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void try_name(struct bytes input)
{
	struct inventory v = {.tier = 0};
	char name[2 * MANIFEST_NAME_MAX], again[MANIFEST_NAME_MAX];

	snprintf(name, sizeof name, "%.*s", input.len < sizeof name ? (int)input.len : 0,
		 (const char *)input.p);
	inventory_add(&v, name, 1, false, 0);
	vs_assert(inventory_finish(&v) == VS_OK);
	if (v.backup_count) {
		manifest_name(&v.backup->id, again);
		vs_assert(!strcmp(name, again));
	}
	inventory_fini(&v);
}

static void try_catalog(struct bytes input)
{
	uint8_t buf[CATALOG_BYTES_MAX];
	struct catalog c;

	if (catalog_decode(input, &c))
		return;
	vs_assert(!bytes_cmp(catalog_encode(&c, buf), input));
	catalog_begin(&c, c.next, 1, 1);
	catalog_complete(&c, 1);
	vs_assert(c.count - catalog_count(&c, BACKUP_EXPIRED) <= CATALOG_COMPLETE_MAX);
}

static void try_object(const struct keyring *keys, struct bytes input)
{
	struct blob object = {malloc(input.len + 4), input.len + 4}, content;
	uint64_t key_id;

	vs_assert(object.p);
	memcpy(object.p, input.p, input.len);
	put_le32(object.p + input.len, checksum_crc32c(input.p, input.len));
	if (!envelope_open(keys, "name", object, TRANSFER_PART_MAX, &content, &key_id)) {
		vs_assert(!key_id && content.len <= TRANSFER_PART_MAX);
		free(content.p);
	}
	free(object.p);
}

static void try_content(const struct keyring *keys, struct bytes input)
{
	const uint64_t key_id = input.len % 8 ? keyring_id(keys, 0) : 0;
	struct manifest m = {.part = NULL};
	struct blob object;

	vs_assert(envelope_seal(keys, key_id, "name", input, &object) == VS_OK);
	if (!manifest_open(&m, keys, "name", object))
		vs_assert(m.count * MANIFEST_ENTRY_LEN == input.len && m.key_id == key_id);
	manifest_fini(&m);
	free(object.p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const struct bytes input = bytes_of(data, len);
	char why[KEYRING_WHY_MAX];
	struct keyring *keys;

	vs_assert(keyring_parse(bytes_text(KEY), &keys, why) == VS_OK);
	try_name(input);
	try_catalog(input);
	try_object(keys, input);
	try_content(keys, input);
	keyring_free(keys);
	return 0;
}
