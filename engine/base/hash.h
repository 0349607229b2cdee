/*
 * hash: an intrusive hash table with chains, from 64-bit keys to items.
 *
 * An item has its struct hash_link as its first member, and belongs to the caller.  Several items
 * may have one key, so a longer key is stored as its checksum and compared by the caller.  A table
 * of all zeros is empty.  It grows when there is memory, and otherwise its chains get longer, so
 * no call fails.  The order of a walk depends on no address.
 *
 * Thread rule: pure.  Its owner guards the table.
 */
#ifndef VS_BASE_HASH_H
#define VS_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

struct hash_link {
	struct hash_link *next;
	uint64_t key;
};

struct hash {
	struct hash_link **chains; /* 1 << bits of them, unless bits is 0 */
	struct hash_link *only;    /* the chain while bits is 0 */
	uint32_t bits;
	size_t count; /* of items */
};

/* Leave an empty table.  It touches no item. */
void hash_fini(struct hash *h);

void hash_add(struct hash *h, struct hash_link *item, uint64_t key);
/* The item must be in the table. */
void hash_remove(struct hash *h, struct hash_link *item);

/* The latest item with that key, or NULL. */
void *hash_find(const struct hash *h, uint64_t key);
/* The item with the same key that was added before this one, or NULL. */
void *hash_find_next(const struct hash_link *item);
/*
 * Walk all items: the first for NULL, and NULL after the last.  Add none during a walk, and take
 * the next one before you remove an item.
 */
void *hash_next(const struct hash *h, const struct hash_link *after);

#endif
