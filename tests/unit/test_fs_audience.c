/* test_fs_audience: random permissions, against every user and every choice of groups. */
#include "fs/state/audience.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define IDS 3u /* users and groups have the ids 1 to IDS, and one more user has no entries */
#define READ 4u

struct file {
	struct acl acl;
	struct audience_permissions p;
};

static unsigned seed = 1;

static uint32_t below(uint32_t limit)
{
	return (uint32_t)rand_r(&seed) / 256 % limit;
}

static void add(struct file *f, uint16_t tag, uint32_t id)
{
	f->acl.e[f->acl.count++] = (struct acl_entry){tag, below(3) ? READ : 2, id};
}

static void make_file(struct file *f)
{
	const bool has_acl = below(2);

	f->acl.count = 0;
	add(f, ACL_TAG_USER_OBJ, 0);
	for (uint32_t id = 1; has_acl && id <= IDS; id++)
		if (!below(3))
			add(f, ACL_TAG_USER, id);
	add(f, ACL_TAG_GROUP_OBJ, 0);
	for (uint32_t id = 1; has_acl && id <= IDS; id++)
		if (!below(3))
			add(f, ACL_TAG_GROUP, id);
	if (has_acl)
		add(f, ACL_TAG_MASK, 0);
	add(f, ACL_TAG_OTHER, 0);
	f->p = (struct audience_permissions){1 + below(IDS), 1 + below(IDS),
					     acl_mode(&f->acl, &(bool){false}),
					     has_acl ? &f->acl : NULL};
}

static bool is_member(const void *groups, uint32_t gid)
{
	return *(const uint32_t *)groups >> (gid - 1) & 1;
}

/* As Linux decides, but an owner can always give itself the permission. */
static bool reads(const struct file *f, uint32_t uid, uint32_t groups)
{
	if (uid == f->p.uid)
		return true;
	if (f->p.acl && (f->p.mode & 070))
		return acl_permits(&f->acl, &(struct acl_user){uid, is_member, &groups}, f->p.gid,
				   READ);
	return (is_member(&groups, f->p.gid) ? f->p.mode >> 3 : f->p.mode) & READ;
}

static void a_copy_gains_no_reader(void **state)
{
	static struct file source[2], copy;
	uint32_t untouched = 0;

	(void)state;
	for (uint32_t round = 0; round < 20000; round++) {
		struct audience all = {0}, part = {0};
		uint32_t excess;

		make_file(&source[0]);
		make_file(&source[1]);
		make_file(&copy);
		audience_restrict(&all, &source[0].p, READ);
		audience_restrict(&part, &source[1].p, READ);
		audience_intersect(&all, audience_bytes(&part));
		excess = audience_excess(audience_bytes(&all), &copy.p);
		untouched += !excess && all.len;
		copy.p.mode &= ~excess;
		acl_chmod(&copy.acl, copy.p.mode);
		for (uint32_t uid = 1; uid <= IDS + 1; uid++)
			for (uint32_t groups = 0; groups < 1u << IDS; groups++)
				if (audience_has_user(audience_bytes(&all), uid) ||
				    (uid != copy.p.uid && reads(&copy, uid, groups)))
					assert_true(reads(&source[0], uid, groups) &&
						    reads(&source[1], uid, groups));
	}
	assert_true(untouched > 100);
}

static void the_same_permissions_stay(void **state)
{
	static struct file f;

	(void)state;
	for (uint32_t round = 0; round < 5000; round++) {
		struct audience a = {0};
		bool names_its_group = false;

		make_file(&f);
		for (uint32_t n = 0; n < f.acl.count; n++)
			names_its_group |=
				f.acl.e[n].tag == ACL_TAG_GROUP && f.acl.e[n].id == f.p.gid;
		audience_restrict(&a, &f.p, READ);
		if (!names_its_group) /* two entries for one group may be judged too strictly */
			assert_int_equal(audience_excess(audience_bytes(&a), &f.p), 0);
	}
}

static void an_overflow_or_damage_admits_nobody(void **state)
{
	const struct audience_permissions open = {1, 1, 0644, NULL};
	struct audience a = {0};
	size_t len;

	(void)state;
	audience_restrict(&a, &(struct audience_permissions){1, 1, 0640, NULL}, READ);
	len = a.len;
	audience_restrict(&a, &(struct audience_permissions){1, 1, 0640, NULL}, READ);
	assert_int_equal(a.len, len);
	assert_int_equal(audience_excess(audience_bytes(&a), &open), 007);
	assert_int_equal(audience_excess(bytes_of(a.encoded, len - 1), &open), 077);
	for (uint32_t uid = 2; uid < AUDIENCE_BYTES_MAX; uid++)
		audience_restrict(&a, &(struct audience_permissions){uid, 1, 0640, NULL}, READ);
	assert_int_equal(audience_excess(audience_bytes(&a), &open), 077);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_copy_gains_no_reader),
		cmocka_unit_test(the_same_permissions_stay),
		cmocka_unit_test(an_overflow_or_damage_admits_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
