#include "engine/base/checksum.h"

#include "engine/base/bytes.h"

#include <isa-l/crc.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#define CACHE_LINE 64u

uint32_t checksum_crc32c_more(uint32_t crc, const void *p, size_t len)
{
	const uint8_t *b = p;
	size_t step;

	crc = ~crc;
	for (; len; len -= step, b += step) {
		step = len < (1u << 30) ? len : (1u << 30);
		/* ISA-L takes a non-const pointer and an int, and writes nothing */
		crc = crc32_iscsi((unsigned char *)(uintptr_t)b, (int)step, crc);
	}
	return ~crc;
}

uint32_t checksum_crc32c(const void *p, size_t len)
{
	return checksum_crc32c_more(0, p, len);
}

uint64_t checksum_xxh3(const void *p, size_t len)
{
	return XXH3_64bits(p, len);
}

/*
 * ISA-L reads a block in three short streams, which the processor does not prefetch.  Without help,
 * data that is not in its cache takes twice as long.
 */
uint32_t checksum_block(const void *data, size_t len, size_t off)
{
	const uint8_t *p = (const uint8_t *)data + off;
	const size_t rest = len - off;

	for (size_t at = CHECKSUM_BLOCK; at < rest && at < 2 * CHECKSUM_BLOCK; at += CACHE_LINE)
		__builtin_prefetch(p + at);
	return checksum_crc32c(p, rest < CHECKSUM_BLOCK ? rest : CHECKSUM_BLOCK);
}

void checksum_table(const void *data, size_t len, void *out)
{
	uint8_t *to = out;

	for (size_t off = 0; off < len; off += CHECKSUM_BLOCK, to += 4)
		put_le32(to, checksum_block(data, len, off));
}
