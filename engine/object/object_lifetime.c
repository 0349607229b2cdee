#include "engine/object/object_lifetime.h"

#include <stdio.h>

#define VERSION 1u
#define VALUE_LEN 5u

void lifetime_txn_declare(struct keyspace *keys, struct txn *t, const char *prefix, uint32_t member,
			  uint32_t seconds)
{
	uint8_t value[VALUE_LEN] = {VERSION};
	char name[32];
	struct key k;
	size_t len;

	snprintf(name, sizeof name, "%s%u", prefix, member);
	key_text(&k, KEY_SYSTEM, bytes_text(name));
	put_le32(value + 1, seconds);
	if (seconds)
		txn_put(t, &k, bytes_of(value, sizeof value));
	else if (!keyspace_get(keys, &k, value, sizeof value, &len))
		txn_del(t, &k);
}

enum vs_err lifetime_extend(struct keyspace *keys, const char *prefix, uint32_t *seconds)
{
	struct key first, k;
	enum vs_err err;

	key_text(&first, KEY_SYSTEM, bytes_text(prefix));
	for (k = first; !(err = object_first_key(keys, &first, &k)); key_advance(&k)) {
		uint8_t value[VALUE_LEN];
		size_t len;

		err = keyspace_get(keys, &k, value, sizeof value, &len);
		if (err || len != sizeof value)
			return err ? err : VS_ERR_CORRUPT_VALUE;
		if (value[0] != VERSION)
			return VS_ERR_NEWER_FORMAT;
		if (get_le32(value + 1) > *seconds)
			*seconds = get_le32(value + 1);
	}
	return err == VS_ERR_END ? VS_OK : err;
}
