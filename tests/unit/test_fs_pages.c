/* test_fs_pages: a model of a kernel's cache shows that no write-back undoes a write (V12). */
#include "fs/state/pages.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { PAGE = 4, PAGES = 6, BYTES = PAGE * PAGES };

struct model {
	struct pages pages;
	uint32_t file[BYTES], cache[BYTES];
	bool cached[PAGES], missed_foreign[PAGES];
};

static void fill(struct model *m, uint64_t page)
{
	pages_fill(&m->pages, page * PAGE, (page + 1) * PAGE);
	memcpy(&m->cache[page * PAGE], &m->file[page * PAGE], PAGE * sizeof *m->file);
	m->cached[page] = true;
	m->missed_foreign[page] = false;
}

/* Exactly the bytes that the page has missed are left out, unless it is refused. */
static void write_back(const struct model *m, uint64_t page)
{
	uint64_t start = page * PAGE, end = start + PAGE;
	bool stored[BYTES] = {false};

	assert_int_equal(pages_may_write_back(&m->pages, start, bytes_of("page", PAGE)),
			 !m->missed_foreign[page]);
	if (m->missed_foreign[page])
		return;
	for (uint64_t at = start; at < end;) {
		struct span part = pages_next_part(&m->pages, at, end);

		assert_true(at <= part.start && part.start <= part.end && part.end <= end);
		memset(stored + part.start, true, part.end - part.start);
		at = part.end;
	}
	for (uint64_t at = start; at < end; at++)
		assert_int_equal(stored[at], m->cache[at] == m->file[at]);
}

static void against_a_cache(void **state)
{
	struct rnd r = rnd_of(1);
	struct model m = {0};

	(void)state;
	for (uint32_t step = 1; step < 50000; step++) {
		uint64_t page = rnd_below(&r, PAGES), start = rnd_below(&r, BYTES);
		uint64_t end = rnd_between(&r, start + 1, BYTES), what = rnd_below(&r, 20);

		if (what < 8) {
			fill(&m, page);
		} else if (what < 11) {
			pages_bypass(&m.pages, start, end);
			while (start < end)
				m.file[start++] = step;
		} else if (what == 11) {
			pages_outdate(&m.pages, page * PAGE);
			memset(m.missed_foreign + page, true, PAGES - page);
		} else if (what == 12) {
			pages_dropped(&m.pages, m.pages.now);
			memset(m.cached, false, sizeof m.cached);
			assert_false(pages_are_cached(&m.pages));
		} else if (m.cached[page]) {
			assert_true(pages_are_cached(&m.pages));
			write_back(&m, page);
		}
	}
	pages_fini(&m.pages);
}

static void drop_frees_the_ranges(void **state)
{
	struct pages p = {0};
	struct pages_clock began;

	(void)state;
	pages_outdate(&p, 0);
	for (uint64_t n = 0; n <= PAGES_SPANS_MAX; n++) {
		assert_false(pages_are_fragmented(&p));
		pages_fill(&p, 2 * n, 2 * n + 1);
	}
	assert_true(pages_are_fragmented(&p));
	/* A page that is filled during the drop can miss a write during it. */
	began = p.now;
	pages_fill(&p, 0, 1);
	pages_bypass(&p, 0, 1);
	pages_dropped(&p, began);
	assert_true(pages_are_cached(&p));
	assert_int_equal(pages_next_part(&p, 0, 1).start, 1);
	pages_dropped(&p, p.now);
	assert_false(pages_are_fragmented(&p));
	assert_true(pages_may_write_back(&p, 0, bytes_of("page", PAGE)));
}

static void write_before_the_drop(void **state)
{
	struct pages p = {0};

	(void)state;
	pages_bypass(&p, 1, 3);
	pages_doubt(&p, 1, bytes_of("AG", 2));
	assert_true(pages_may_write_back(&p, 0, bytes_of("pAGe", PAGE)));
	assert_false(pages_may_write_back(&p, 0, bytes_of("page", PAGE)));
	assert_true(pages_may_write_back(&p, PAGE, bytes_of("next", PAGE)));
	pages_fill(&p, 0, PAGE);
	pages_bypass(&p, 1, 3);
	assert_true(pages_may_write_back(&p, 0, bytes_of("page", PAGE)));
	pages_fini(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(against_a_cache),
					   cmocka_unit_test(write_before_the_drop),
					   cmocka_unit_test(drop_frees_the_ranges)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
