/*
 * test_fs_read_errors: each read of the store fails in turn.  The operation must report that error,
 * or else have the same result as without it.
 */
#include "fs/ops/ops.h"
#include "fs/state/acl.h"
#include "tests/unit/test_fs_util.h"

#include <stdio.h>

#define ROOT OBJECT_ROOT

enum { STATE_MAX = 2048, USER = 7 };

static struct world w;
static uint64_t dir, file;
static struct keyspace *plain;
static uint32_t reads, failing;

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	return ++reads == failing ? VS_ERR_IO_READ : plain->ops->get(self, k, buf, cap, len);
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	return ++reads == failing ? VS_ERR_IO_READ
				  : plain->ops->scan(self, prefix, first, each, arg);
}

/* /dir with a default ACL, and in it a set-id file with an ACL and capabilities, and another. */
static void populate(void)
{
	const struct acl a = {5, {{1, 7, 0}, {2, 6, USER}, {4, 0, 0}, {16, 7, 0}, {32, 0, 0}}};
	uint8_t value[ACL_BYTES_MAX];
	struct vfs_attr attr;

	w = (struct world){.env = env_mem_new(1), .stepped = true};
	world_up(&w);
	dir = make_dir(&w, ROOT, "dir");
	OK(vfs_setxattr(w.fs, &w.c, dir, nm(ACL_DEFAULT), bytes_of(value, acl_encode(&a, value)),
			0));
	file = make_file(&w, dir, "file", "content");
	(void)make_file(&w, dir, "other", "more");
	OK(vfs_setattr(w.fs, &w.c, file, &(struct vfs_setattr){.set = VFS_SET_MODE, .mode = 06770},
		       &attr));
	OK(vfs_setxattr(w.fs, &w.c, file, nm(XATTR_CAPS), nm("capabilities"), 0));
}

static void describe(char state[STATE_MAX])
{
	static const char *const names[] = {"file", "other", "new"};
	FILE *f = fmemopen(state, STATE_MAX, "w");

	for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
		char list[256];
		struct vfs_attr a;
		size_t len;

		if (vfs_lookup(w.fs, dir, nm(names[n]), &a) == VS_ERR_NOENT)
			continue;
		fprintf(f, "%s %o %u %u %u", names[n], a.mode, a.uid, (unsigned)a.nlink,
			(unsigned)a.size);
		OK(vfs_listxattr(w.fs, a.id, true, list, sizeof list, &len));
		for (const char *name = list; name < list + len; name += strlen(name) + 1) {
			uint8_t value[256];
			size_t value_len;

			OK(vfs_getxattr(w.fs, a.id, nm(name), value, sizeof value, &value_len));
			fprintf(f, " %s=%x", name, (unsigned)checksum_xxh3(value, value_len));
		}
		fputs("; ", f);
	}
	assert_int_equal(fclose(f), 0);
}

static enum vs_err set(struct vfs_setattr s)
{
	return vfs_setattr(w.fs, &w.c, file, &s, &(struct vfs_attr){0});
}

static enum vs_err change_owner(void)
{
	return set((struct vfs_setattr){.set = VFS_SET_UID, .uid = USER});
}

static enum vs_err change_mode(void)
{
	return set((struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0600});
}

static enum vs_err shorten(void)
{
	w.c.kill_priv = true;
	return set((struct vfs_setattr){.set = VFS_SET_SIZE, .size = 3});
}

static enum vs_err write_and_close(struct vfs_handle *h)
{
	enum vs_err err = vfs_write(w.fs, &w.c, h, 4, "written", 7, false);

	if (!err)
		err = vfs_fsync(w.fs, &w.c, h);
	vfs_release(w.fs, h);
	return err;
}

static enum vs_err write_with(uint32_t flags)
{
	struct vfs_handle *h;
	enum vs_err err;

	w.c = (struct vfs_call){.uid = USER, .kill_priv = true};
	err = vfs_open(w.fs, &w.c, file, VFS_OPEN_WRITE | flags, &h);
	return err ? err : write_and_close(h);
}

static enum vs_err update(void)
{
	return write_with(0);
}

static enum vs_err replace(void)
{
	return write_with(VFS_OPEN_TRUNC);
}

static enum vs_err create_file(void)
{
	struct vfs_handle *h;
	const enum vs_err err = vfs_create(w.fs, &w.c, dir, nm("new"), S_IFREG | 0666,
					   VFS_OPEN_WRITE, &h, &(struct vfs_attr){0});

	return err ? err : write_and_close(h);
}

static enum vs_err make_directory(void)
{
	return vfs_make(w.fs, &w.c, dir, nm("new"), S_IFDIR | 0777, 0, &(struct vfs_attr){0});
}

static enum vs_err link_file(void)
{
	return vfs_link(w.fs, &w.c, file, dir, nm("new"), &(struct vfs_attr){0});
}

static enum vs_err unlink_file(void)
{
	return vfs_unlink(w.fs, &w.c, dir, nm("file"));
}

static enum vs_err rename_over(void)
{
	return vfs_rename(w.fs, &w.c, dir, nm("file"), dir, nm("other"), 0);
}

static enum vs_err rename_without_replacing(void)
{
	return vfs_rename(w.fs, &w.c, dir, nm("file"), dir, nm("other"), VFS_RENAME_NOREPLACE);
}

static enum vs_err remove_full_directory(void)
{
	return vfs_rmdir(w.fs, &w.c, ROOT, nm("dir"));
}

static enum vs_err create_present_xattr(void)
{
	return vfs_setxattr(w.fs, &w.c, file, nm(XATTR_CAPS), nm("others"), VFS_XATTR_CREATE);
}

static enum vs_err remove_acl(void)
{
	return vfs_removexattr(w.fs, &w.c, file, nm(ACL_ACCESS));
}

/* Read number `fail` fails; 0: none. */
static enum vs_err run(enum vs_err (*operation)(void), uint32_t fail, char state[STATE_MAX])
{
	struct keyspace_ops ops;
	struct keyspace keys;
	enum vs_err err;

	populate();
	plain = w.fs->keys;
	ops = *plain->ops;
	ops.get = get;
	ops.scan = scan;
	keys = (struct keyspace){&ops, plain->self};
	reads = 0;
	failing = fail;
	w.fs->keys = &keys;
	err = operation();
	w.fs->keys = plain;
	describe(state);
	world_free(&w);
	return err;
}

static void no_error_is_taken_for_an_answer(void **state)
{
	static enum vs_err (*const operations[])(void) = {change_owner,
							  change_mode,
							  shorten,
							  update,
							  replace,
							  create_file,
							  make_directory,
							  link_file,
							  unlink_file,
							  rename_over,
							  rename_without_replacing,
							  remove_full_directory,
							  create_present_xattr,
							  remove_acl};

	(void)state;
	for (size_t n = 0; n < sizeof operations / sizeof *operations; n++) {
		char expected[STATE_MAX], found[STATE_MAX];
		const enum vs_err result = run(operations[n], 0, expected);
		const uint32_t count = reads;

		assert_true(count > 0);
		for (uint32_t fail = 1; fail <= count; fail++) {
			const enum vs_err err = run(operations[n], fail, found);

			if (err != VS_ERR_IO_READ &&
			    (err != result || strcmp(found, expected) != 0))
				fail_msg("operation %zu, read %u: %s, %s instead of %s", n, fail,
					 vs_err_name(err), found, expected);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(no_error_is_taken_for_an_answer)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
