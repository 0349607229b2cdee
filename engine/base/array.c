#include "engine/base/array.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

bool array_resize(void *pointer, size_t count, size_t item_len)
{
	void *items;

	memcpy(&items, pointer, sizeof items);
	items = count <= SIZE_MAX / item_len ? realloc(items, count * item_len) : NULL;
	if (items)
		memcpy(pointer, &items, sizeof items);
	return items != NULL;
}
