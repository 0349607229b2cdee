/* The parts of veristore-csi that need no cluster.  tests/mount/deployment/csi.sh has the rest. */
#include "tools/common/units.h"
#include "tools/csi/capability.h"
#include "tools/csi/name_lock.h"
#include "tools/csi/names.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define BYTES(literal)                       \
	{                                    \
		literal, sizeof(literal) - 1 \
	}

static char why[GRPC_WHY_MAX];

static void a_name_is_kept_or_hashed_for_good(void **state)
{
	static const char hashed[] = "csi-c14cddc033f64b9dea80ea675cf280a015e67251";
	char name[NAMES_MAX], longest[NAMES_MAX + 1] = "";

	(void)state;
	assert_int_equal(names_from_request("", name, why), GRPC_INVALID_ARGUMENT);
	assert_int_equal(names_from_request("pvc-0f3a", name, why), GRPC_OK);
	assert_string_equal(name, "pvc-0f3a");
	assert_int_equal(names_from_request("a/b", name, why), GRPC_OK);
	assert_string_equal(name, hashed);
	assert_int_equal(names_from_request(hashed, name, why), GRPC_OK);
	assert_string_not_equal(name, hashed);
	memset(longest, 'x', VOLUME_NAME_MAX);
	assert_int_equal(names_from_request(longest, name, why), GRPC_OK);
	assert_string_equal(name, longest);
	longest[VOLUME_NAME_MAX] = 'x';
	assert_int_equal(names_from_request(longest, name, why), GRPC_OK);
	assert_int_equal(strlen(name), strlen(hashed));
}

static void an_id_cannot_lead_out_of_its_volume(void **state)
{
	static const char *const volumes[] = {"..", ".", "/", "a/b", "a@s", ".snapshots", "a,ro"};
	static const char *const snapshots[] = {"a",       "a@",     "@s",  "a@s@t",
						"a@s/dir", "/etc@s", "a@.."};
	char volume[NAMES_MAX], snapshot[NAMES_MAX];

	(void)state;
	for (size_t i = 0; i < COUNT(volumes); i++)
		assert_int_equal(names_check_volume_id(volumes[i], why), GRPC_NOT_FOUND);
	for (size_t i = 0; i < COUNT(snapshots); i++)
		assert_int_equal(names_split_snapshot_id(snapshots[i], volume, snapshot, why),
				 GRPC_NOT_FOUND);
	assert_int_equal(names_split_snapshot_id("a@s", volume, snapshot, why), GRPC_OK);
	assert_string_equal(volume, "a");
	assert_string_equal(snapshot, "s");
}

static enum grpc_code parse(Csi__Mode mode, char *flag, char *fs_type, struct capability *out)
{
	Csi__VolumeCapability c = CSI__VOLUME_CAPABILITY__INIT;
	Csi__AccessMode access = CSI__ACCESS_MODE__INIT;
	Csi__MountVolume mount = CSI__MOUNT_VOLUME__INIT;

	access.mode = mode;
	mount.fs_type = fs_type;
	mount.mount_flags = (char *[]){"noatime", flag};
	mount.n_mount_flags = 2;
	c.access_mode = &access;
	c.mount = &mount;
	return capability_parse(&c, GRPC_FAILED_PRECONDITION, out, why);
}

static void only_harmless_mount_options_pass(void **state)
{
	static char *const refused[] = {"log=hunter2",
					"identity=hunter2",
					"LOG=hunter2",
					"http=80",
					"supervise=no",
					"suid",
					"insecure-plaintext",
					"dev",
					"remount",
					"ro,tls-ca=hunter2",
					"cache=\"1G\"",
					"cache=1G\\",
					"durability=never",
					"cache=1",
					"ro\nlog=hunter2",
					"=hunter2"};
	const Csi__Mode mode = CSI__MODE__MULTI_NODE_MULTI_WRITER;
	char many[CAPABILITY_OPTIONS_MAX] = "";
	struct capability c;

	(void)state;
	for (size_t i = 0; i < COUNT(refused); i++) {
		assert_int_equal(parse(mode, refused[i], "", &c), GRPC_FAILED_PRECONDITION);
		assert_null(strstr(why, "hunter2"));
	}
	memset(many, ',', sizeof many - 1);
	assert_int_equal(parse(mode, many, "", &c), GRPC_FAILED_PRECONDITION);
	assert_int_equal(parse(mode, "", "ext4", &c), GRPC_FAILED_PRECONDITION);
	assert_int_equal(parse(mode, "durability=fsync,cache=16M", "veristore", &c), GRPC_OK);
	assert_string_equal(c.options, "noatime,durability=fsync,cache=16M");
	assert_false(c.is_read_only);
	assert_int_equal(parse(mode, "ro", "", &c), GRPC_OK);
	assert_true(c.is_read_only);
}

static void every_access_mode_is_supported(void **state)
{
	static const char read_only[] = " -++----", exclusive[] = " ++---+-";
	struct capability c;

	(void)state;
	for (Csi__Mode mode = 1; mode <= CSI__MODE__SINGLE_NODE_MULTI_WRITER; mode++) {
		assert_int_equal(parse(mode, "", "", &c), GRPC_OK);
		assert_int_equal(c.is_read_only, read_only[mode] == '+');
		assert_int_equal(c.has_one_target, exclusive[mode] == '+');
	}
	assert_int_equal(parse(CSI__MODE__UNKNOWN, "", "", &c), GRPC_INVALID_ARGUMENT);
	assert_int_equal(parse((Csi__Mode)8, "", "", &c), GRPC_FAILED_PRECONDITION);
}

static void a_frame_holds_one_message_with_valid_text(void **state)
{
	static const struct {
		struct bytes frame;
		enum grpc_code code;
	} cases[] = {
		{BYTES("\0\0\0\0\0"), GRPC_OK},
		{BYTES("\0\0\0\0\5\x0a\3\xe2\x82\xac"), GRPC_OK},
		{BYTES("\0\0\0\0\3\x7a\1\0"), GRPC_OK}, /* an unknown field may hold anything */
		{BYTES(""), GRPC_INTERNAL},
		{BYTES("\0\0\0\0\1"), GRPC_INTERNAL},
		{BYTES("\0\xff\xff\xff\xff"), GRPC_INTERNAL},
		{BYTES("\0\0\0\0\0\0\0\0\0\0"), GRPC_INTERNAL},
		{BYTES("\1\0\0\0\0"), GRPC_UNIMPLEMENTED},
		{BYTES("\0\0\0\0\2\x0a\1"), GRPC_INVALID_ARGUMENT},
		{BYTES("\0\0\0\0\2\x08\1"), GRPC_INVALID_ARGUMENT},
		{BYTES("\0\0\0\0\3\x0a\1\xff"), GRPC_INVALID_ARGUMENT},
		{BYTES("\0\0\0\0\5\x22\3\x0a\1\0"), GRPC_INVALID_ARGUMENT}, /* in a parameter */
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		ProtobufCMessage *m = NULL;

		assert_int_equal(grpc_decode(cases[i].frame,
					     &csi__create_volume_request__descriptor, &m, why),
				 cases[i].code);
		protobuf_c_message_free_unpacked(m, NULL);
	}
}

static void a_reason_that_is_cut_stays_utf8(void **state)
{
	(void)state;
	grpc_explain(why, "\xc3\xa4 %.1s", "\xc3\xa4");
	assert_string_equal(why, "\xc3\xa4 ?");
}

static void calls_for_one_name_take_turns(void **state)
{
	struct name_lock a, b;

	(void)state;
	assert_int_equal(name_lock_take(&a, "a", 0, why), GRPC_OK);
	assert_int_equal(name_lock_take(&b, "a", 1, why), GRPC_ABORTED);
	assert_int_equal(name_lock_take(&b, "b", 0, why), GRPC_OK);
	name_lock_release(&a);
	assert_int_equal(name_lock_take(&a, "a", 0, why), GRPC_OK);
	name_lock_release(&a);
	name_lock_release(&b);
}

static void a_count_has_decimal_units(void **state)
{
	static const char *const refused[] = {"",    "0",     "k",
					      "-1",  " 1",    "1kk",
					      "1Ki", "1100G", "99999999999999999999999"};
	uint64_t count;

	(void)state;
	for (size_t i = 0; i < COUNT(refused); i++)
		assert_int_not_equal(units_count(refused[i], &count), VS_OK);
	assert_int_equal(units_count("2M", &count), VS_OK);
	assert_int_equal(count, 2000000);
	assert_int_equal(units_count("none", &count), VS_OK);
	assert_int_equal(count, UINT64_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_name_is_kept_or_hashed_for_good),
		cmocka_unit_test(an_id_cannot_lead_out_of_its_volume),
		cmocka_unit_test(only_harmless_mount_options_pass),
		cmocka_unit_test(every_access_mode_is_supported),
		cmocka_unit_test(a_frame_holds_one_message_with_valid_text),
		cmocka_unit_test(a_reason_that_is_cut_stays_utf8),
		cmocka_unit_test(calls_for_one_name_take_turns),
		cmocka_unit_test(a_count_has_decimal_units),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
