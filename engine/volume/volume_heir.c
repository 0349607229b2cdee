#include "engine/volume/volume_heir.h"

#include "engine/base/assert.h"

#define PREFIX "Svolume-heir/"

static void heir_key(struct key *k, uint64_t tag)
{
	key_set(k, bytes_text(PREFIX));
	put_be64(k->b + k->len, tag);
	k->len += 8;
}

enum vs_err volume_heir_follow(struct keyspace *ks, uint64_t *tag)
{
	for (;;) {
		struct key_pair pair;
		struct key k;
		enum vs_err err;

		heir_key(&k, *tag);
		err = keyspace_find(ks, &k, &pair);
		if (err || pair.len != 8)
			return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_CORRUPT_VALUE;
		*tag = get_le64(pair.value);
	}
}

enum vs_err volume_heir_record(struct keyspace *ks, uint64_t former, uint64_t heir)
{
	uint8_t value[8];
	struct key k;

	vs_assert(former != heir);
	heir_key(&k, former);
	put_le64(value, heir);
	return keyspace_put_from_reserve(ks, &k, bytes_of(value, sizeof value));
}
