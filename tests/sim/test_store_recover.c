/*
 * test_store_recover: starts that fail anywhere, and starts on what no crash leaves: foreign
 * files, and structures whose checksums are right and whose contents are not.
 */
#include "engine/log/log_int.h"
#include "engine/log/log_scan.h"
#include "engine/store/install.h"
#include "engine/store/store_build.h"
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define COUNT(a) (sizeof(a) / sizeof *(a))

static void make_file(struct shelf *f, const char *name, uint64_t size)
{
	struct env *env = f->config.env;
	struct env_file *file;

	OK(env->ops->open(env, name, ENV_WRITE | ENV_CREATE, &file));
	OK(env->ops->truncate(file, size));
	env->ops->close(file);
}

/* The start gives that; f is freed. */
static void starts(struct shelf *f, enum vs_err want)
{
	assert_string_equal(vs_err_name(shelf_open(f)), vs_err_name(want));
	if (want)
		assert_true(f->report.text[0]);
	else
		shelf_check(f);
	shelf_free(f);
}

/* Crashed, with a chunk before the checkpoint and so many behind it. */
static struct shelf *crashed(bool member, uint32_t chunks)
{
	struct shelf *f = shelf_new(member);

	if (member)
		replog_keep(f->s, 0);
	shelf_put(f, 1, 100);
	OK(store_checkpoint(f->s, NULL));
	shelf_put(f, chunks, SHELF_CHUNK);
	shelf_crash(f);
	return f;
}

/* --- calls that fail --- */

static enum vs_err open_alone(struct shelf *f)
{
	f->config.member = false;
	return shelf_open(f);
}

static void a_start_fails_anywhere(void **state)
{
	(void)state;
	for (int how = 0; how < 4; how++) {
		struct shelf *f = how < 2 ? shelf_blank(how) : crashed(how % 2, 7);

		shelf_sweep(f, SHELF_ALL, shelf_open);
		if (how == 3)
			shelf_sweep(f, SHELF_ALL, open_alone);
		shelf_free(f);
	}
}

static void a_tail_that_does_not_fit_the_cache(void **state)
{
	struct shelf *f = shelf_blank(false);
	struct key k;

	(void)state;
	f->config.cache_bytes = 64u << 20;
	OK(shelf_open(f));
	for (uint64_t i = 0; i < 1000; i++) {
		key_u64(&k, KEY_KV, i);
		OK(shelf_set(f, &k, 4000));
	}
	shelf_put(f, 1, 100);
	shelf_crash(f);
	f->config.cache_bytes = 2u << 20;
	starts(f, VS_OK);
}

/* --- sizes --- */

static void sizes(void **state)
{
	static const uint32_t bad[][2] = {{100000, 0}, {4096, 0},     {8u << 20, 0}, {0, 100},
					  {0, 4096},   {0, 2u << 30}, {0, 1u << 20}};
	/* MiB of the disk (0: it does not tell) and of a segment */
	static const uint64_t fit[][2] = {{0, 64}, {600, 8}, {30, 4}};
	struct shelf *f;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++) {
		f = shelf_blank(false);
		f->config.chunk_bytes = bad[i][0];
		f->config.segment_bytes = bad[i][1];
		starts(f, VS_ERR_CONFIG);
	}
	for (size_t i = 0; i < COUNT(fit); i++) {
		f = shelf_blank(false);
		f->config.chunk_bytes = f->config.segment_bytes = 0;
		env_mem_set_capacity(f->disk, fit[i][0] << 20);
		env_mem_fail_mask(f->disk, ENV_MEM_LOOK);
		env_mem_fail_at(f->disk, fit[i][0] ? 0 : 3, ENV_MEM_FAIL_ONCE);
		OK(shelf_open(f));
		assert_int_equal(f->s->segment_bytes, fit[i][1] << 20);
		shelf_free(f);
	}
}

/* --- files --- */

static void what_an_empty_directory_may_hold(void **state)
{
	static const struct {
		const char *name;
		enum vs_err open, create, build;
	} cases[] = {
		{"lost+found", VS_ERR_NOENT, VS_OK, VS_OK},
		{"admin.sock", VS_ERR_NOENT, VS_OK, VS_OK},
		{"creating", VS_ERR_NOENT, VS_OK, VS_OK},
		{"letter", VS_ERR_NOT_STORE, VS_ERR_NOT_STORE, VS_ERR_NOT_STORE},
		{"tree", VS_ERR_CORRUPT_SUPER, VS_ERR_CORRUPT_SUPER, VS_ERR_EXIST},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct shelf *f = shelf_blank(false);

		make_file(f, cases[i].name, 0);
		starts(shelf_clone(f), cases[i].create);
		f->config.create = false;
		starts(shelf_clone(f), cases[i].open);
		assert_int_equal(store_build_begin(&f->config, 1, NULL, &f->s), cases[i].build);
		shelf_free(f);
	}
}

static void foreign_files_among_the_segments(void **state)
{
	static const char *const names[] = {"log/notes", "log/abc", "log/0000000000",
					    "log/ffffffff"};
	char name[80];
	struct shelf *f = crashed(false, 1);
	struct env *env = f->config.env;

	(void)state;
	for (size_t i = 0; i < COUNT(names); i++)
		make_file(f, names[i], 100);
	starts(shelf_clone(f), VS_OK);
	/* a name too long to be ours is not removed */
	OK(env->ops->mkdir(env, INSTALL_DIR));
	snprintf(name, sizeof name, INSTALL_DIR "/%064d", 0);
	make_file(f, name, 0);
	assert_int_equal(install_discard(env), VS_ERR_NOT_STORE);
	snprintf(name, sizeof name, "log/%064d", 0);
	make_file(f, name, 0);
	make_file(f, "creating", 0);
	starts(f, VS_ERR_NOT_STORE);
}

static void in_use(void **state)
{
	struct shelf *f = shelf_new(false);

	(void)state;
	starts(f, VS_ERR_LOCKED);
}

/* --- segments --- */

static void write_header(struct shelf *f, const char *name, struct record_segment h)
{
	uint8_t block[RECORD_BLOCK];

	make_file(f, name, h.bytes);
	record_segment_encode(&h, block);
	assert_true(env_mem_poke(f->disk, name, block, sizeof block, 0));
}

static struct record_segment header_of(struct shelf *f, const char *name)
{
	uint8_t block[RECORD_BLOCK];
	struct record_segment h;

	env_mem_peek(f->disk, name, block, sizeof block, 0);
	OK(record_segment_decode(block, &h));
	return h;
}

/* The log goes on in log/00000001. */
static void F82_segments_that_are_not_what_they_should_be(void **state)
{
	static const uint64_t size[] = {8192, LOG_SEGMENT_MIN + 1, LOG_SEGMENT_MAX + 4096};
	struct shelf *base = crashed(false, 5), *f;
	struct record_segment h = header_of(base, "log/00000001"), other = h;

	(void)state;
	for (size_t i = 0; i < COUNT(size); i++) {
		f = shelf_clone(base);
		assert_true(env_mem_flip(f->disk, "log/00000001", 0, 1));
		make_file(f, "log/00000001", size[i]);
		starts(f, VS_ERR_CORRUPT_SEGMENT);
	}
	f = shelf_clone(base);
	write_header(f, "log/00000009", h); /* twice */
	starts(f, VS_ERR_CORRUPT_SEGMENT);
	f = shelf_clone(base);
	other.cluster_id++;
	write_header(f, "log/00000009", other); /* of another store: a free file */
	h.id = 99;
	h.bytes *= 2;
	write_header(f, "log/0000000a", h); /* a spare of another size, too */
	starts(f, VS_OK);
	shelf_free(base);
}

static void F82_all_segments_gone(void **state)
{
	struct shelf *f = crashed(false, 0);
	struct log_config lc = {.env = f->config.env,
				.cluster_id = 1,
				.segment_bytes = LOG_SEGMENT_MIN,
				.reserve_segments = 2};
	struct log *l;
	char name[16];

	(void)state;
	for (uint32_t slot = 0; slot < 8; slot++) {
		segment_name(slot, name);
		(void)!lc.env->ops->unlink(lc.env, name);
	}
	assert_int_equal(log_open(&lc, &(struct log_position){0}, NULL, 0, NULL, NULL,
				  &f->report.log, &l),
			 VS_ERR_CORRUPT_SEGMENT);
	starts(f, VS_ERR_CORRUPT_SEGMENT);
}

/* --- superblocks --- */

static struct superblock super_of(struct shelf *f)
{
	struct env *env = f->config.env;
	struct superblock sb;
	struct env_file *file;
	uint32_t valid;

	OK(env->ops->open(env, SUPERBLOCK_FILE, ENV_READ, &file));
	OK(superblock_read(env, file, &sb, &valid));
	env->ops->close(file);
	return sb;
}

/* A copy of base that has sb in every slot, also in those of other generations. */
static struct shelf *with_super(const struct shelf *base, const struct superblock *sb)
{
	struct shelf *f = shelf_clone(base);
	uint8_t slot[SUPERBLOCK_BYTES];

	superblock_encode(sb, slot);
	put_le32(slot + 12, sb->features);
	put_le64(slot + sizeof slot - 8, checksum_xxh3(slot, sizeof slot - 8));
	for (uint64_t i = 0; i < SUPERBLOCK_SLOTS; i++)
		assert_true(
			env_mem_poke(f->disk, SUPERBLOCK_FILE, slot, sizeof slot, i * sizeof slot));
	return f;
}

#define FORGED(change, want)                           \
	do {                                           \
		struct superblock sb = super_of(base); \
		(change);                              \
		starts(with_super(base, &sb), want);   \
	} while (0)

static void superblocks_that_do_not_fit_the_log(void **state)
{
	struct shelf *base = crashed(false, 2);

	(void)state;
	FORGED(sb.features = 0, VS_OK);
	FORGED(sb.features = 1u << 30, VS_ERR_NEWER_FORMAT);
	FORGED(sb.applied_index++, VS_ERR_CORRUPT_LOG);
	FORGED(sb.log.off = 0, VS_ERR_CORRUPT_SEGMENT);
	FORGED(sb.log.off++, VS_ERR_CORRUPT_SEGMENT);
	FORGED(sb.log.off = LOG_SEGMENT_MIN + 8, VS_ERR_CORRUPT_SEGMENT);
	FORGED(sb.log.off = LOG_SEGMENT_MIN, VS_ERR_CORRUPT_SEGMENT);
	shelf_free(base);
}

/* What a member keeps before its checkpoint has to lead there. */
static void kept_log_that_misses_the_checkpoint(void **state)
{
	struct shelf *base = crashed(true, 0);

	(void)state;
	FORGED((sb.group.base = sb.log, sb.log.index--), VS_ERR_CORRUPT_LOG);
	FORGED((sb.group.base = sb.log, sb.log.prev_crc++), VS_ERR_CORRUPT_LOG);
	FORGED((sb.group.base = sb.log, sb.log.off += 8), VS_ERR_CORRUPT_LOG);
	FORGED(sb.group.base.prev_crc++, VS_OK);
	FORGED((sb.log.index++, sb.applied_index++), VS_OK);
	shelf_free(base);
}

/* A store of its own that becomes a member never goes back behind a term it has known (F11). */
static void term_of_an_earlier_membership(void **state)
{
	struct shelf *base = crashed(false, 0), *f;
	struct superblock sb = super_of(base);

	(void)state;
	replog_state_encode(&(struct replog_state){.hard.term = 50}, 0, sb.group.hard);
	f = with_super(base, &sb);
	f->config.member = true;
	OK(shelf_open(f));
	assert_int_equal(replog_hard_term(f->s->replog), 50);
	shelf_free(f);
	shelf_free(base);
}

static void a_segment_listed_twice(void **state)
{
	struct shelf *f = crashed(false, 0);
	struct superblock sb = super_of(f);
	struct log_segment *one;

	(void)state;
	OK(segtable_read(f->config.env, sb.generation, sb.segments, &one));
	OK(segtable_write(f->config.env, sb.generation, (struct log_segment[]){*one, *one}, 2, NULL,
			  &sb.segments));
	free(one);
	starts(with_super(f, &sb), VS_ERR_CORRUPT_SEGMENT);
	shelf_free(f);
}

/* --- records --- */

/* Crash with a record behind the end of the log that continues its chain; index and term are added
 * to the last ones. */
static struct shelf *with_record(struct shelf *f, struct record r, struct bytes meta)
{
	uint8_t head[LOG_RECORD_HEADER];
	struct log_position end;
	const char *name;

	OK(store_checkpoint(f->s, NULL));
	log_position_now(f->s->log, &end);
	name = shelf_file(f, end.segment);
	r.cluster_id = f->s->cluster_id;
	r.segment = end.segment;
	r.index += end.index;
	r.term += end.term;
	r.prev_crc = end.prev_crc;
	r.meta_len = (uint32_t)meta.len;
	r.meta_crc = checksum_crc32c(meta.p, meta.len);
	record_encode(&r, head);
	if (r.synced_index) { /* version 1 */
		head[4] = 1;
		put_le64(head + 40, r.synced_index);
		put_le32(head + 68, checksum_crc32c(head, 68));
	}
	shelf_crash(f);
	assert_true(env_mem_poke(f->disk, name, head, sizeof head, end.off));
	assert_true(env_mem_poke(f->disk, name, meta.p, meta.len, end.off + sizeof head));
	return f;
}

/* The log is in its second segment, and there is a value segment. */
static struct shelf *used(bool member)
{
	struct shelf *f = shelf_new(member);

	shelf_put(f, 4, SHELF_CHUNK);
	store_set_fetch(f->s, shelf_fetch, f);
	OK(store_chunk_repair(f->s, f->chunk[0].index, 0, shelf_place(f, 0)));
	return f;
}

static void records_that_cannot_stand_there(void **state)
{
	static const struct {
		struct record r;
		bool member;
		enum vs_err want;
	} cases[] = {
		{{.type = LOG_CUT, .index = 1}, true, VS_OK}, /* the log ends before these */
		{{.type = LOG_CUT, .term = 1}, true, VS_OK},
		{{.type = LOG_CUT, .index = UINT64_MAX}, true, VS_ERR_CORRUPT_LOG},
		{{.type = LOG_CONFIG, .index = 1}, false, VS_ERR_NEWER_FORMAT},
		{{.type = LOG_NOOP, .index = 1, .synced_index = 1}, false, VS_OK},
	};
	uint8_t id[8];

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		starts(with_record(used(cases[i].member), cases[i].r, bytes_of("", 0)),
		       cases[i].want);
	/* the log goes on in the value segment, and in an earlier one */
	for (uint32_t chunk = 0; chunk < 2; chunk++) {
		struct shelf *f = used(false);

		put_le64(id, shelf_place(f, chunk).segment);
		starts(with_record(f, (struct record){.type = LOG_ROLL}, bytes_of(id, 8)),
		       VS_ERR_CORRUPT_SEGMENT);
	}
}

/* One whose conditions fail, and one that its session has had. */
static void transactions_without_effect(void **state)
{
	(void)state;
	for (uint64_t session = 0; session < 2; session++) {
		struct shelf *f = used(false);
		struct txn_result res;
		struct txn t;
		struct key k;

		key_u64(&k, KEY_KV, 1);
		txn_init(&t);
		txn_stamp(t.buf, session, session);
		txn_if_absent(&t, &k);
		txn_put(&t, &k, bytes_of("", 0));
		OK(store_propose(f->s, &t, &res));
		starts(with_record(f, (struct record){.type = LOG_TXN, .index = 1},
				   bytes_of(t.buf, t.len)),
		       VS_OK);
		txn_fini(&t);
	}
}

/* Behind the checkpoint nobody refers to it, whatever its header has become. */
static void value_segment_without_a_header(void **state)
{
	struct shelf *f = used(false);

	(void)state;
	assert_true(env_mem_flip(f->disk, shelf_file(f, shelf_place(f, 0).segment), 0, 1));
	shelf_crash(f);
	starts(f, VS_OK);
}

/* A read that ends early: the last write looks torn, but nothing before it is lost. */
static void short_reads(void **state)
{
	struct shelf *base = crashed(false, 1);

	(void)state;
	base->count = 1;
	for (uint64_t k = 1; k < 40; k++) {
		struct shelf *f = shelf_clone(base);

		env_mem_fail_mask(f->disk, ENV_MEM_READ);
		env_mem_fail_at(f->disk, k, ENV_MEM_FAIL_SHORT);
		(void)!shelf_open(f);
		shelf_crash(f);
		starts(f, VS_OK);
	}
	shelf_free(base);
}

/* --- members --- */

/* The log loses its end again, further down, before the core has taken note of the first time. */
static void F65_damage_upon_damage(void **state)
{
	struct shelf *f = shelf_new(true);
	struct log_place place[4];
	struct log_position hard;
	struct replog_boot boot;

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		shelf_put(f, 1, 100);
		place[i] = shelf_place(f, i);
	}
	log_position_now(f->s->log, &hard);
	OK(replog_write(f->s, &(struct replog_write){.hard_set = true, .hard.term = 1000}));
	shelf_put(f, 1, 100);
	assert_true(env_mem_flip(f->disk, "log/00000000", hard.off + LOG_RECORD_HEADER + 14, 1));
	for (uint32_t i = 3; i > 1; i--) {
		shelf_crash(f);
		assert_true(env_mem_flip(f->disk, "log/00000000", place[i].off - 8, 1));
		OK(store_open(&f->config, &f->report, &f->s));
		OK(replog_boot(f->s, &boot));
		assert_int_equal(boot.damage_from, i + 1);
		assert_true(boot.hard.term < 2000); /* not the damaged one */
	}
	/* it cannot be a store of its own, neither now nor with the core's mark */
	f->config.member = false;
	starts(shelf_clone(f), VS_ERR_CORRUPT_LOG);
	boot.hard.damage_to = 5;
	OK(replog_write(f->s, &(struct replog_write){.hard_set = true, .hard = boot.hard}));
	shelf_close(f);
	starts(f, VS_ERR_CORRUPT_LOG);
}

static void members_that_make_no_sense(void **state)
{
	struct shelf *f = shelf_new(true);
	struct replog_boot boot;
	struct key k;

	(void)state;
	replog_members_key(&k);
	for (uint32_t len = 7; len < 4000; len += REPLOG_MEMBERS_MAX + 2) {
		OK(shelf_set(f, &k, len));
		assert_int_equal(replog_boot(f->s, &boot), VS_ERR_CORRUPT_VALUE);
	}
	shelf_free(f);
}

/* --- stores that are built --- */

/* Begin one beside the store, leave it, go on with it and finish it. */
static enum vs_err build_in_two_goes(struct shelf *f)
{
	struct store_build_config c = {.cache_bytes = 2u << 20,
				       .chunk_bytes = SHELF_CHUNK,
				       .segment_bytes = LOG_SEGMENT_MIN};
	enum vs_err err = install_begin(f->config.env, &c.env);

	for (int go = 0; go < 3; go++) {
		struct store_build *b = NULL;

		c.resume = go;
		if (go == 2 && c.env && !store_build_open(&c, &b)) /* unless its log has begun */
			assert_int_equal(store_last_index(store_build_store(b)), 0);
		if (go < 2 && !err && !(err = store_build_open(&c, &b)))
			err = go ? store_build_finish(b, 5, 1, &(struct replog_hard){.term = 1})
				 : store_checkpoint(store_build_store(b), NULL);
		store_build_close(b);
	}
	install_close(c.env);
	return err;
}

static void building_fails_anywhere(void **state)
{
	struct shelf *f = crashed(false, 1);

	(void)state;
	shelf_sweep(f, SHELF_ALL, build_in_two_goes);
	shelf_free(f);
}

/* Found by the simulator: it started with a part of the copy, as the state before entry 1. */
static void no_way_back_into_building(void **state)
{
	struct shelf *f = shelf_blank(true);
	struct store_build *b;

	(void)state;
	OK(store_build_open(&(struct store_build_config){.env = f->config.env}, &b));
	OK(store_build_put(b, bytes_of("Ka", 2), bytes_of("", 0)));
	OK(store_checkpoint(store_build_store(b), NULL));
	OK(store_build_finish(b, 5, 1, &(struct replog_hard){.term = 1}));
	store_build_close(b);
	for (uint64_t slot = super_of(f).generation % 2; slot < SUPERBLOCK_SLOTS; slot += 2)
		assert_true(env_mem_flip(f->disk, SUPERBLOCK_FILE, slot * SUPERBLOCK_BYTES, 1));
	starts(f, VS_ERR_CORRUPT_SUPER);
}

/* --- the scan, which salvage may begin anywhere --- */

static void records_in_the_last_block(void **state)
{
	static const uint8_t hard[LOG_HARD_LEN] = {1};
	static const uint32_t at[] = {RECORD_BLOCK, LOG_SEGMENT_MIN - 1024,
				      LOG_SEGMENT_MIN - LOG_RECORD_HEADER};
	struct record r = {.type = LOG_HARD,
			   .cluster_id = 1,
			   .segment = 1,
			   .meta_len = LOG_HARD_LEN};
	struct log_behind behind = {.all = true};
	struct shelf *f = shelf_blank(false);
	struct env *env = f->config.env;
	uint8_t head[LOG_RECORD_HEADER];
	struct log_record rec;
	struct env_file *file;
	struct log_scan scan;

	(void)state;
	r.meta_crc = checksum_crc32c(hard, sizeof hard);
	record_encode(&r, head);
	OK(env->ops->open(env, "segment", ENV_WRITE | ENV_CREATE, &file));
	OK(log_scan_init(&scan, env, 1));
	for (size_t i = 0; i < COUNT(at); i++) {
		OK(env_pwrite(env, file, head, sizeof head, at[i]));
		OK(env_pwrite(env, file, hard, sizeof hard, at[i] + sizeof head));
		/* the first is in a good place, but in the wrong kind of segment */
		log_scan_seek(&scan, file, 1, i ? LOG_KIND_LOG : LOG_KIND_VALUE, LOG_SEGMENT_MIN,
			      at[i]);
		scan.chain.any = true;
		assert_int_equal(log_scan_next(&scan, &r, &rec), VS_ERR_END);
	}
	OK(log_scan_behind(&scan, false, &behind));
	assert_int_equal(behind.hard[0], 0); /* the last one reaches beyond the end */
	log_scan_seek(&scan, file, 1, LOG_KIND_LOG, LOG_SEGMENT_MIN, RECORD_BLOCK);
	OK(log_scan_behind(&scan, false, &behind));
	assert_int_equal(behind.hard[0], 1);
	log_scan_fini(&scan);
	env->ops->close(file);
	shelf_free(f);
}

/* E22: the log never goes on in a segment with a lower id. */
static void a_spare_that_the_log_has_passed(void **state)
{
	struct shelf *f = shelf_new(false);
	struct log *second;
	uint8_t id[8];

	(void)state;
	assert_int_equal(log_create(&f->s->log->config, &second), VS_ERR_EXIST);
	put_le64(id, 3);
	OK(shelf_open(with_record(f, (struct record){.type = LOG_ROLL}, bytes_of(id, 8))));
	shelf_put(f, 4, SHELF_CHUNK);
	assert_true(shelf_place(f, 0).segment == 3 && shelf_place(f, 3).segment > 3);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_start_fails_anywhere),
		cmocka_unit_test(a_tail_that_does_not_fit_the_cache),
		cmocka_unit_test(sizes),
		cmocka_unit_test(what_an_empty_directory_may_hold),
		cmocka_unit_test(foreign_files_among_the_segments),
		cmocka_unit_test(in_use),
		cmocka_unit_test(F82_segments_that_are_not_what_they_should_be),
		cmocka_unit_test(F82_all_segments_gone),
		cmocka_unit_test(superblocks_that_do_not_fit_the_log),
		cmocka_unit_test(kept_log_that_misses_the_checkpoint),
		cmocka_unit_test(term_of_an_earlier_membership),
		cmocka_unit_test(a_segment_listed_twice),
		cmocka_unit_test(records_that_cannot_stand_there),
		cmocka_unit_test(transactions_without_effect),
		cmocka_unit_test(value_segment_without_a_header),
		cmocka_unit_test(short_reads),
		cmocka_unit_test(F65_damage_upon_damage),
		cmocka_unit_test(members_that_make_no_sense),
		cmocka_unit_test(building_fails_anywhere),
		cmocka_unit_test(no_way_back_into_building),
		cmocka_unit_test(records_in_the_last_block),
		cmocka_unit_test(a_spare_that_the_log_has_passed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
