#include "fs/state/zeroing.h"

#include <string.h>

void zeroing_begin(struct zeroing *z, uint64_t size, uint64_t page_len, uint64_t now_ms)
{
	const uint64_t page_end = size - size % page_len + page_len;

	if (size % page_len == 0)
		return;
	/* A write that an earlier reply has hit may still be on its way. */
	if (!z->size || page_end > z->page_end)
		z->page_end = page_end;
	if (!z->size || size < z->size)
		z->size = size;
	z->until_ms = now_ms + ZEROING_MS;
}

bool zeroing_admits_write(struct zeroing *z, bool is_lowering, uint64_t now_ms)
{
	if (!is_lowering && now_ms >= z->until_ms)
		z->size = 0;
	return !z->size;
}

bool zeroing_may_have_hit(struct zeroing *z, uint64_t off, struct bytes data, bool is_lowering,
			  uint64_t now_ms)
{
	const uint64_t size = z->size, start = off > size ? off : size;
	const uint64_t end = off + data.len < z->page_end ? off + data.len : z->page_end;

	(void)zeroing_admits_write(z, is_lowering, now_ms); /* the next request begins now */
	return size && start < end &&
	       memchr((const uint8_t *)data.p + (start - off), 0, (size_t)(end - start));
}
