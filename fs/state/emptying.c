#include "fs/state/emptying.h"

#include <stddef.h>

void emptying_begin(struct emptying *e, const void *handle, uint32_t thread, uint64_t size)
{
	/* Another such open may have emptied the file, but not yet the kernel's inode. */
	*e = (struct emptying){handle, thread, .old_end = size || !e->handle ? size : e->old_end};
}

void emptying_note_request(struct emptying *e, const void *handle, uint32_t thread)
{
	if (e->handle && (e->handle == handle || (thread && e->thread == thread))) {
		e->handle = NULL;
		e->thread = 0;
		e->old_end = e->appended ? e->old_end : 0;
	}
}

enum emptying_order emptying_append(struct emptying *e, uint64_t off, uint64_t len, uint64_t size)
{
	bool is_unconfirmed, is_first, is_misplaced;

	/* After a crash the next worker repeats an append, which may have been counted. */
	if (off && off == e->moved_from && off != size) {
		size = e->moved_to;
		e->old_end = off;
		e->appended = e->appended ? size : 0;
	} else if (off + len == size && (e->appended == off || e->appended == size)) {
		size = e->appended = off;
	}
	is_unconfirmed = size == e->appended;
	is_first = !off && size && is_unconfirmed;
	is_misplaced = off > size && off <= e->old_end;
	if (e->handle && is_unconfirmed && (is_first || is_misplaced || off == size))
		e->appended = (is_first ? 0 : size) + len;
	else
		e->appended = 0;
	e->moved_from = is_misplaced ? off : 0;
	if (is_misplaced) {
		e->moved_to = size;
		e->old_end = off + len;
		return EMPTYING_MISPLACED;
	}
	/* A reply can give the kernel this size again, after it has placed the append. */
	e->old_end = is_first && size > len ? size : 0;
	return is_first ? EMPTYING_FIRST : EMPTYING_UNRELATED;
}
