/*
 * fuzz_value: values as they come from the tree, from other nodes and from users.
 * The first byte says which: an object's record, a directory entry, an extent, the
 * members of a group, an entry of the log on its way, an ACL.  What is accepted is
 * written again as the same bytes.
 */
#include "consensus/raft/membership.h"
#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/log/record.h"
#include "engine/object/object.h"
#include "engine/store/replog.h"
#include "fs/state/acl.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static volatile uint32_t read_bytes; /* so that the reads are not optimised away */

static void use(struct bytes b)
{
	read_bytes += b.len ? checksum_crc32c(b.p, b.len) : 0;
}

static void record(struct bytes v)
{
	uint8_t again[OBJECT_RECORD_MAX];
	struct object o;

	/* the store gives no longer ones */
	if (v.len > OBJECT_RECORD_MAX || object_decode(v, &o))
		return;
	vs_assert(object_encode(&o, again) == v.len);
	/* but for two bytes that are not used */
	vs_assert(!memcmp(again + 4, (const uint8_t *)v.p + 4, v.len - 4));
}

/* The key ends where the second byte says. */
static void pair(struct bytes b, bool extent)
{
	const uint8_t *p = b.p;
	size_t key_len = b.len ? p[0] % b.len : 0;
	struct bytes key, v, name = {0};
	uint8_t again[OBJECT_EXTENT_BYTES];
	struct object_extent x;
	struct object_entry e;

	if (!b.len)
		return;
	key = bytes_of(p + 1, key_len);
	v = bytes_of(p + 1 + key_len, b.len - 1 - key_len);
	if (extent && !object_extent_decode(key, v, &x)) {
		object_extent_encode(&x, again);
		vs_assert(x.start < x.end && !memcmp(again, v.p, v.len));
	}
	if (!extent && !object_dirent_decode(key, v, &e, &name))
		use(name);
	if (!extent)
		(void)!object_entry_decode(v, &e);
}

static void members(struct bytes b)
{
	uint8_t again[MEMBERSHIP_ENCODED_MAX];
	struct membership m;

	if (membership_decode(&m, b))
		return;
	membership_check(&m);
	vs_assert(membership_encode(&m, again, sizeof again) == b.len);
	vs_assert(!memcmp(again, b.p, b.len));
}

/* As it is, and with the checksum of its meta made to fit. */
static void payload(struct bytes b)
{
	uint8_t *copy = malloc(b.len + 1);
	struct replog_entry e;

	vs_assert(copy);
	if (b.len)
		memcpy(copy, b.p, b.len);
	for (int fixed = 0; fixed < 2; fixed++) {
		if (!replog_decode(bytes_of(copy, b.len), LOG_TXN, 1, 1, &e)) {
			vs_assert(replog_payload_len((uint32_t)e.meta.len, (uint32_t)e.data.len) ==
				  b.len);
			use(e.meta);
			use(e.data);
		}
		if (b.len < REPLOG_HEADER || get_le32(copy) > b.len - REPLOG_HEADER)
			break;
		put_le32(copy + 8, checksum_crc32c(copy + REPLOG_HEADER, get_le32(copy)));
	}
	free(copy);
}

static void acl(struct bytes v)
{
	static uint8_t again[ACL_BYTES_MAX];
	static struct acl a, b;
	bool minimal;
	size_t n;

	if (acl_decode(v, &a))
		return;
	vs_assert(acl_encode(&a, again) == v.len && !memcmp(again, v.p, v.len));
	b = a;
	acl_chmod(&b, 0640);
	vs_assert(acl_mode(&b, &minimal) == 0640);
	n = acl_encode(&b, again);
	vs_assert(acl_decode(bytes_of(again, n), &b) == VS_OK);
	vs_assert((acl_create(&a, 0750, &minimal) & ~0750u) == 0);
	n = acl_encode(&a, again);
	vs_assert(acl_decode(bytes_of(again, n), &b) == VS_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct bytes v = len ? bytes_of(data + 1, len - 1) : (struct bytes){0};

	switch (len ? data[0] % 6 : 6) {
	case 0:
		record(v);
		break;
	case 1:
	case 2:
		pair(v, data[0] % 6 == 2);
		break;
	case 3:
		members(v);
		break;
	case 4:
		payload(v);
		break;
	case 5:
		acl(v);
		break;
	default:
		break;
	}
	return 0;
}
