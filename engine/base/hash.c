#include "engine/base/hash.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define BITS_MIN 4u

void hash_fini(struct hash *h)
{
	free(h->chains);
	*h = (struct hash){0};
}

/* Fibonacci hashing (Knuth 6.4).  With more bits, a chain splits into neighbours. */
static size_t index_of(uint64_t key, uint32_t bits)
{
	return bits ? (size_t)(key * 0x9e3779b97f4a7c15u >> (64 - bits)) : 0;
}

static struct hash_link *chain_at(const struct hash *h, size_t index)
{
	return h->bits ? h->chains[index] : h->only;
}

static struct hash_link **head_of(struct hash *h, uint64_t key)
{
	return h->bits ? &h->chains[index_of(key, h->bits)] : &h->only;
}

static void push(struct hash_link **head, struct hash_link *item)
{
	item->next = *head;
	*head = item;
}

static void grow(struct hash *h)
{
	struct hash larger = {.bits = h->bits ? h->bits + 1 : BITS_MIN, .count = h->count};

	larger.chains = calloc((size_t)1 << larger.bits, sizeof(struct hash_link *));
	if (!larger.chains)
		return;
	for (size_t i = 0; i < (size_t)1 << h->bits; i++) {
		struct hash_link *reversed = NULL, *next;

		/* Two reversals keep the order of the items with one key. */
		for (struct hash_link *item = chain_at(h, i); item; item = next) {
			next = item->next;
			push(&reversed, item);
		}
		for (struct hash_link *item = reversed; item; item = next) {
			next = item->next;
			push(head_of(&larger, item->key), item);
		}
	}
	free(h->chains);
	*h = larger;
}

void hash_add(struct hash *h, struct hash_link *item, uint64_t key)
{
	if (h->count >= (size_t)1 << h->bits)
		grow(h);
	item->key = key;
	push(head_of(h, key), item);
	h->count++;
}

void hash_remove(struct hash *h, struct hash_link *item)
{
	struct hash_link **at = head_of(h, item->key);

	for (; *at != item; at = &(*at)->next)
		vs_assert(*at);
	*at = item->next;
	h->count--;
}

static struct hash_link *first_with(struct hash_link *item, uint64_t key)
{
	while (item && item->key != key)
		item = item->next;
	return item;
}

void *hash_find(const struct hash *h, uint64_t key)
{
	return first_with(chain_at(h, index_of(key, h->bits)), key);
}

void *hash_find_next(const struct hash_link *item)
{
	return first_with(item->next, item->key);
}

void *hash_next(const struct hash *h, const struct hash_link *after)
{
	struct hash_link *item = after ? after->next : NULL;

	for (size_t i = after ? index_of(after->key, h->bits) + 1 : 0;
	     !item && h->count && i < (size_t)1 << h->bits; i++)
		item = chain_at(h, i);
	return item;
}
