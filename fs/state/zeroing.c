#include "fs/state/zeroing.h"

#include <string.h>

void zeroing_begin(struct zeroing *z, uint64_t size, uint64_t page_len, uint64_t now_ms)
{
	if (size % page_len == 0)
		return;
	z->size = size;
	z->page_end = size - size % page_len + page_len;
	z->until_ms = now_ms + ZEROING_MS;
}

bool zeroing_admits_write(struct zeroing *z, uint64_t now_ms)
{
	if (now_ms >= z->until_ms)
		z->size = 0;
	return !z->size;
}

bool zeroing_may_have_hit(struct zeroing *z, uint64_t off, struct bytes data, uint64_t now_ms)
{
	const uint64_t size = z->size, start = off > size ? off : size;
	const uint64_t end = off + data.len < z->page_end ? off + data.len : z->page_end;
	const bool is_hit =
		size && start < end &&
		memchr((const uint8_t *)data.p + (start - off), 0, (size_t)(end - start));

	/* Another request of the same call may follow. */
	if (is_hit || now_ms >= z->until_ms)
		z->size = 0;
	return is_hit;
}
