/* test_identity: the identity file across crashes and copies, and the hello that presents it. */
#include "consensus/cluster/identity.h"
#include "consensus/net/frame.h"
#include "engine/base/checksum.h"
#include "tests/lib/env_mem.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

static bool looks_restored(struct env *env, struct identity *id)
{
	OK(identity_read(env, id));
	OK(identity_check_stamp(env, id));
	return id->flags & IDENTITY_RESTORED;
}

static void a_copy_is_noticed_and_a_crash_is_not(void **state)
{
	(void)state;
	for (uint64_t k = 0; k < 600; k++) {
		struct env_mem *disk = env_mem_new(k);
		struct env *env = env_mem_env(disk);
		struct identity id = {.node = 1};
		uint64_t announced;

		OK(identity_advance(env, &id));
		env_mem_fail_at(disk, k % 15, ENV_MEM_FAIL_POWER);
		(void)!identity_advance(env, &id);
		announced = id.incarnations[0];
		env_mem_crash(disk, ENV_MEM_TORN, k);
		assert_false(looks_restored(env, &id));
		assert_false(identity_rolled_back(id.incarnations, announced));
		env_mem_mark_copied(disk);
		assert_true(looks_restored(env, &id));
		env_mem_free(disk);
	}
}

static void peers_notice_a_forgotten_incarnation(void **state)
{
	struct env_mem *disk = env_mem_new(1);
	struct env *env = env_mem_env(disk);
	struct identity id = {.node = 1}, old;
	uint64_t seen;

	(void)state;
	OK(identity_advance(env, &id));
	old = id;
	OK(identity_advance(env, &id));
	seen = id.incarnations[0];
	for (uint32_t i = 0; i < 2 * IDENTITY_INCARNATIONS; i++) {
		OK(identity_advance(env, &id));
		assert_false(identity_rolled_back(id.incarnations, seen));
	}
	for (uint32_t i = 0; i < IDENTITY_INCARNATIONS; i++) {
		OK(identity_advance(env, &old));
		assert_true(identity_rolled_back(old.incarnations, seen));
	}
	old.flags |= IDENTITY_RESTORED;
	OK(identity_advance(env, &old));
	assert_false(identity_rolled_back(old.incarnations, id.incarnations[0]));
	env_mem_free(disk);
}

static void one_damaged_record_is_survived(void **state)
{
	struct env_mem *disk = env_mem_new(1);
	struct identity id = {.node = 7};

	(void)state;
	OK(identity_write(env_mem_env(disk), &id));
	assert_true(env_mem_flip(disk, IDENTITY_FILE, 8, 1));
	OK(identity_read(env_mem_env(disk), &id));
	assert_int_equal(id.node, 7);
	assert_true(env_mem_flip(disk, IDENTITY_FILE, 8192 + 8, 1));
	assert_int_equal(identity_read(env_mem_env(disk), &id), VS_ERR_CORRUPT_VALUE);
	env_mem_free(disk);
}

/* The protocol agreed with a peer that speaks lowest..highest; 0: it is refused. */
static uint8_t negotiate(uint8_t lowest, uint8_t highest)
{
	struct frame_hello hello = {.from = 1};
	uint8_t buf[FRAME_HELLO_MAX];
	size_t len = frame_hello_encode(&hello, buf);

	buf[4] = lowest;
	buf[36] = highest;
	put_le32(buf + 92, checksum_crc32c(buf, 92));
	return frame_hello_decode(bytes_of(buf, len), &hello) ? 0 : hello.protocol;
}

static void the_highest_common_protocol_is_used(void **state)
{
	(void)state;
	assert_int_equal(negotiate(FRAME_PROTOCOL_MAX, FRAME_PROTOCOL_MAX + 2), FRAME_PROTOCOL_MAX);
	assert_int_equal(negotiate(1, FRAME_PROTOCOL_MIN), FRAME_PROTOCOL_MIN);
	assert_int_equal(negotiate(FRAME_PROTOCOL_MAX + 1, FRAME_PROTOCOL_MAX + 2), 0);
	assert_int_equal(negotiate(1, FRAME_PROTOCOL_MIN - 1), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_copy_is_noticed_and_a_crash_is_not),
		cmocka_unit_test(peers_notice_a_forgotten_incarnation),
		cmocka_unit_test(one_damaged_record_is_survived),
		cmocka_unit_test(the_highest_common_protocol_is_used),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
