/* The list that a mount passes on in an upgrade (tools/supervise/mount_state.h). */
#include "fs/coherence/alias.h"
#include "fs/record/loss.h"
#include "fs/record/name.h"
#include "fs/state/known.h"
#include "tools/supervise/mount_state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <cmocka.h>

/* What 0.6.0 writes for `sample`.  Never change it. */
#define FIXTURE "tests/fixtures/mount-state-1"
#define NUMBER(index) ((UINT64_C(7) * HANDLE_ENTRIES + (index)) * 2 + 1)

struct memory {
	struct inflight inflight;
	struct handle_table handles;
};

/* Each flag has a pattern of its own over the four handles. */
static void add_handle(struct handle_table *l, uint32_t n)
{
	const uint32_t index = l->used++;

	l->entry[index] = (struct handle_entry){.number = NUMBER(index), .request = 100 + n};
	l->entry[index].file = (struct handle_file){.id = 20,
						    .previous = 21,
						    .change = 22,
						    .date_ns = -23,
						    .current = {24, 25},
						    .doubt = {{26, 27}, 28},
						    .missed = {29, 30},
						    .flags = VFS_OPEN_WRITE | VFS_OPEN_MAP,
						    .name = NAME_UNLINKED,
						    .use = 2,
						    .loss = LOSS_FENCED,
						    .mapped = 1 >> n & 1,
						    .outdated = 2 >> n & 1,
						    .written = 3 >> n & 1,
						    .closed = 4 >> n & 1,
						    .lost_writes = 5 >> n & 1,
						    .locks = 6 >> n & 1,
						    .maps = 7 >> n & 1,
						    .truncates = 8 >> n & 1,
						    .stored = 9 >> n & 1,
						    .failed = 10 >> n & 1,
						    .unsaved = 11 >> n & 1,
						    .visible = 12 >> n & 1,
						    .empty = 13 >> n & 1,
						    .logged = 14 >> n & 1,
						    .sealed = true,
						    .interrupted = false,
						    .draft = {.content = 31,
							      .size = 32,
							      .alloc_bytes = 33,
							      .owned_content = 34,
							      .lock_epoch = 35,
							      .atime_ns = 36,
							      .mtime_ns = 37,
							      .ctime_ns = 38,
							      .link_epoch = 39,
							      .owner = n == 1,
							      .old_metadata = n == 2}};
}

static struct handle_entry *add(struct handle_table *l, enum handle_kind kind)
{
	struct handle_entry *e = &l->entry[l->used];

	e->number = NUMBER(l->used++);
	e->kind = kind;
	return e;
}

static void sample(struct memory *m)
{
	struct inflight *j = &m->inflight;
	struct handle_table *l = &m->handles;

	j->root = 2;
	j->device = 3;
	j->shared = true;
	j->init_len = 8;
	j->init[0] = 4;
	j->slot[j->used++] = (struct inflight_slot){.request = {48, 5, 6, 7, 8, 9},
						    .doomed_ns = 10,
						    .is_repeated = true,
						    .progress = REQUEST_BEGUN};
	l->generation = 7;
	for (uint32_t n = 0; n < 4; n++)
		add_handle(l, n);
	l->used++; /* a free entry */
	add(l, HANDLE_DIRECTORY)->directory = (struct replica_ids){40, 41, 42};
	add(l, HANDLE_HOLDER)->holder =
		(struct handle_holder){.file = NUMBER(0), .owner = 43, .epoch = 44, .flock = true};
	add(l, HANDLE_PAGES)->pages = (struct handle_pages){NUMBER(1), 45, 46};
	add(l, HANDLE_STALE)->stale.id = 47;
	add(l, HANDLE_DOUBT)->doubt = 48;
	add(l, HANDLE_KNOWN)->known = (struct handle_known){.id = 49,
							    .dir = 50,
							    .lookups = 51,
							    .order = 52,
							    .kind = KNOWN_DIR,
							    .name_len = 4,
							    .name = "name"};
	add(l, HANDLE_GHOST)->ghost = (struct handle_ghost){53,
							    {.flags = 54,
							     .mode = 55,
							     .uid = 56,
							     .gid = 57,
							     .nlink = 58,
							     .size = 59,
							     .alloc_bytes = 60,
							     .atime_ns = 61,
							     .mtime_ns = 62,
							     .ctime_ns = 63,
							     .btime_ns = 64,
							     .content = 65,
							     .session = 66,
							     .parent = 67,
							     .entries = 68,
							     .rdev = 69,
							     .change = 70}};
	add(l, HANDLE_REDO)->redo =
		(struct handle_redo){.id = 20, .replaces = true, .first = 1, .last = 2, .count = 2};
	l->block[1] = (struct redo_block){
		.off = 4094, .len = 2, .appends = true, .next = 2, .bytes = "ab"};
	l->block[2] = (struct redo_block){.off = 4096, .len = 1, .last = true, .bytes = "c"};
	l->lookup[alias_index(71)] = (struct last_lookup){.id = 71,
							  .change = 72,
							  .size = 73,
							  .name = 74,
							  .ended = 75,
							  .names = 76,
							  .moved = true};
	l->losses.file[l->losses.count++] = 77;
	l->queue.number = 78;
	l->queue.refuses_for_good = true;
	l->queue.lost[l->queue.lost_count++] = 79;
}

static struct memory *memory_new(void)
{
	const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
	/* cppcheck-suppress invalidFunctionArg */
	struct memory *m = mmap(NULL, sizeof *m, PROT_READ | PROT_WRITE, flags, -1, 0);

	assert_true(m != MAP_FAILED);
	return m;
}

/* The caller frees it. */
static char *list_of(const struct memory *m, size_t *len)
{
	char *list;
	FILE *f = open_memstream(&list, len);

	assert_true(mount_state_write(&m->inflight, &m->handles, f));
	fclose(f);
	return list;
}

static size_t load_fixture(char list[8192])
{
	FILE *f = fopen(FIXTURE, "r");
	size_t len;

	assert_non_null(f);
	len = fread(list, 1, 8192, f);
	assert_true(feof(f));
	fclose(f);
	return len;
}

/* NULL: it was refused. */
static struct memory *memory_from(char *list, size_t len)
{
	struct memory *m = memory_new();
	FILE *f = fmemopen(list, len, "r");
	const bool is_read = mount_state_read(f, &m->inflight, &m->handles);

	fclose(f);
	if (!is_read)
		munmap(m, sizeof *m);
	return is_read ? m : NULL;
}

#define SAME(member) assert_memory_equal(&m->member, &wanted->member, sizeof m->member)

static void expect_sample(char *list, size_t len)
{
	struct memory *m = memory_from(list, len), *wanted = memory_new();

	assert_non_null(m);
	sample(wanted);
	assert_memory_equal(&m->inflight, &wanted->inflight, offsetof(struct inflight, slot[2]));
	assert_memory_equal(&m->handles, &wanted->handles,
			    offsetof(struct handle_table, entry[20]));
	assert_memory_equal(m->handles.block, wanted->handles.block, 4 * sizeof *m->handles.block);
	SAME(handles.lookup);
	SAME(handles.losses);
	SAME(handles.queue);
	munmap(m, sizeof *m);
	munmap(wanted, sizeof *m);
}

static void the_list_of_version_1_is_read(void **state)
{
	char list[8192];

	(void)state;
	expect_sample(list, load_fixture(list));
}

static void a_build_reads_its_own_list(void **state)
{
	struct memory *m = memory_new();
	size_t len;
	char *list;

	(void)state;
	sample(m);
	list = list_of(m, &len);
	expect_sample(list, len);
	free(list);
	munmap(m, sizeof *m);
}

static void an_incomplete_list_is_refused(void **state)
{
	char list[8192];

	(void)state;
	for (size_t len = load_fixture(list) - 1; len; len--)
		assert_null(memory_from(list, len));
}

/* The fixture with a last record that has `count` numbers, of which the last is `last`. */
static bool accepts(uint32_t kind, uint32_t count, uint64_t last)
{
	char list[8192];
	const size_t len = load_fixture(list) - 12;
	struct writer w = writer_of(list + len, sizeof list - len);
	struct memory *m;

	writer_le32(&w, kind);
	writer_le32(&w, count);
	writer_le32(&w, 0);
	for (uint32_t n = 1; n <= count; n++)
		writer_le64(&w, n == count ? last : 0);
	writer_bytes(&w, (char[12]){0}, 12);
	m = memory_from(list, len + w.len);
	if (m)
		munmap(m, sizeof *m);
	return m;
}

static void only_what_would_be_lost_is_refused(void **state)
{
	enum { FILE_HANDLE = 3, QUEUE = 15 };

	(void)state;
	assert_true(accepts(QUEUE, 1, 5));
	assert_true(accepts(QUEUE, 20, 0));
	assert_false(accepts(QUEUE, 20, 1));
	assert_false(accepts(QUEUE, 2, 256));
	assert_false(accepts(1000, 0, 0));
	assert_true(accepts(FILE_HANDLE, 1, NUMBER(4)));
	assert_false(accepts(FILE_HANDLE, 1, NUMBER(3)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_list_of_version_1_is_read),
		cmocka_unit_test(a_build_reads_its_own_list),
		cmocka_unit_test(an_incomplete_list_is_refused),
		cmocka_unit_test(only_what_would_be_lost_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
