/* A hash table has the items of a plain array, at every size. */
#include "engine/base/hash.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>

#include <cmocka.h>

#define KEYS 100u
#define ITEMS (3 * KEYS)

struct item {
	struct hash_link link;
	bool is_in;
};

static void expect(const struct hash *h, const struct item *items)
{
	bool is_seen[ITEMS] = {0};
	size_t count = 0;

	for (uint32_t key = 0; key < KEYS; key++) {
		const struct item *found = hash_find(h, key);

		for (int n = (int)(ITEMS - KEYS + key); n >= 0; n -= (int)KEYS) {
			if (!items[n].is_in)
				continue;
			assert_ptr_equal(found, &items[n]);
			found = hash_find_next(&items[n].link);
			count++;
		}
		assert_null(found);
	}
	assert_int_equal(h->count, count);
	for (const struct item *i = hash_next(h, NULL); i; i = hash_next(h, &i->link), count--) {
		assert_true(i->is_in && !is_seen[i - items]);
		is_seen[i - items] = true;
	}
	assert_int_equal(count, 0);
}

static void finds_the_latest_first_and_walks_each_once(void **state)
{
	struct item items[ITEMS] = {0};
	struct hash h = {0};

	(void)state;
	for (uint32_t n = 0; n < ITEMS; n++) {
		expect(&h, items);
		hash_add(&h, &items[n].link, n % KEYS);
		items[n].is_in = true;
	}
	assert_true(h.count <= (size_t)1 << h.bits);
	for (struct item *i = hash_next(&h, NULL), *next; i; i = next) {
		next = hash_next(&h, &i->link);
		hash_remove(&h, &i->link);
		i->is_in = false;
		expect(&h, items);
	}
	assert_int_equal(h.count, 0);
	hash_fini(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(finds_the_latest_first_and_walks_each_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
