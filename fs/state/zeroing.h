/*
 * zeroing: recognizes a write whose bytes the kernel may have erased before sending them (V29).
 *
 * When a reply lowers its size, the kernel zeroes the rest of the last page, without the inode's
 * lock (fuse_change_attributes).  A write through the page cache may have copied its bytes into
 * that page and unlocked it (fuse_fill_write_pages).  Its request then carries zeros: any part of
 * them, because the kernel can zero the page while it copies the request.  They cannot be told from
 * the program's own, so such a write is refused if it has a zero byte there.
 *
 * This is the fallback for when the daemon can neither lower the size under that lock nor have
 * the kernel ignore it (shrink.h).  It concerns only a write that had begun before the reply.  A
 * later one first asks for the file's capabilities (file_remove_privs), and is held there until the
 * kernel has finished.  The kernel ignores a reply once a write has returned.
 *
 * The kernel zeroes the page within the call that has got the reply.  is_lowering says that such a
 * call of the daemon has not returned.  The end of a program's call is invisible, so that is taken
 * to be ZEROING_MS after the reply.
 *
 * Thread rule: pure; one owner, but anyone may read `size`.
 */
#ifndef VS_FS_ZEROING_H
#define VS_FS_ZEROING_H

#include "engine/base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

#define ZEROING_MS 10u

struct zeroing {
	_Atomic uint64_t size; /* the lowest in a reply; 0: the kernel zeroes nothing */
	uint64_t page_end, until_ms;
};

/* A reply is about to lower the kernel's size to `size`. */
void zeroing_begin(struct zeroing *z, uint64_t size, uint64_t page_len, uint64_t now_ms);
/* A write is about to copy its bytes.  False: it has to wait, and ask again. */
bool zeroing_admits_write(struct zeroing *z, bool is_lowering, uint64_t now_ms);
/* The request of a write through the page cache has come.  True: refuse it. */
bool zeroing_may_have_hit(struct zeroing *z, uint64_t off, struct bytes data, bool is_lowering,
			  uint64_t now_ms);

#endif
