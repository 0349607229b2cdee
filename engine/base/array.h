/*
 * array: room in an array that grows.
 *
 * Its owner keeps a pointer, a count and a capacity, all zero at first, and frees the pointer.
 *
 * Thread rule: pure.
 */
#ifndef VS_BASE_ARRAY_H
#define VS_BASE_ARRAY_H

#include <stdbool.h>
#include <stddef.h>

/*
 * Make `items`, which has room for `cap` items, hold at least `count`.  False when memory is
 * lacking; nothing has changed then.  The arguments are evaluated more than once.
 */
#define array_reserve(items, cap, count)                                                     \
	((count) <= (cap) ||                                                                 \
	 (array_resize((void *)&(items), array_room(count), sizeof(__typeof__(*(items)))) && \
	  ((cap) = (__typeof__(cap))array_room(count), true)))

static inline size_t array_room(size_t count)
{
	return count + count / 2 + 8;
}

/* `pointer` is the address of the array's pointer. */
bool array_resize(void *pointer, size_t count, size_t item_len);

#endif
