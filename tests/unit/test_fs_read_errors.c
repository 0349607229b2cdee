/*
 * test_fs_read_errors: each read of the store fails in turn.  The operation must report that error,
 * or else have the same result as without it.
 */
#include "fs/ops/ops.h"
#include "fs/ops/vfs.h"
#include "fs/state/acl.h"
#include "tests/unit/test_fs_util.h"

#include <stdio.h>

#define ROOT OBJECT_ROOT

enum { STATE_MAX = 2048, USER = 7 };

static struct world w;
static uint64_t dir, file, other;
static uint64_t answer; /* of an operation that reads */
static bool is_large;   /* the file has extents and a hole */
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
	other = make_file(&w, dir, "other", "more");
	if (is_large) {
		struct vfs_handle *h = open_id(&w, file, VFS_OPEN_WRITE);

		put(&w, h, 5000, "a second block");
		put(&w, h, 2 * CHUNK, "another chunk");
		close_handle(&w, h);
	}
	OK(vfs_setattr(w.fs, &w.c, file, &(struct vfs_setattr){.set = VFS_SET_MODE, .mode = 06770},
		       &attr));
	OK(vfs_setxattr(w.fs, &w.c, file, nm(XATTR_CAPS), nm("capabilities"), 0));
}

static enum vs_err hash_content(uint64_t id, uint64_t *hash)
{
	static uint8_t content[3 * CHUNK];
	struct vfs_handle *h;
	size_t len = 0;
	enum vs_err err = vfs_open(w.fs, &w.c, id, 0, &h);

	if (err)
		return err;
	err = vfs_read(w.fs, h, 0, content, sizeof content, &len);
	vfs_release(w.fs, h);
	*hash = checksum_xxh3(content, len);
	return err;
}

static void describe(char state[STATE_MAX])
{
	static const char *const names[] = {"file", "other", "new"};
	FILE *f = fmemopen(state, STATE_MAX, "w");

	for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
		char list[256];
		struct vfs_attr a;
		uint64_t hash = 0;
		size_t len;

		if (vfs_lookup(w.fs, dir, nm(names[n]), &a) == VS_ERR_NOENT)
			continue;
		fprintf(f, "%s %o %u %u %u", names[n], a.mode, a.uid, (unsigned)a.nlink,
			(unsigned)a.size);
		if (S_ISREG(a.mode))
			OK(hash_content(a.id, &hash));
		fprintf(f, " %x", (unsigned)hash);
		OK(vfs_listxattr(w.fs, a.id, true, list, sizeof list, &len));
		for (const char *name = list; name < list + len; name += strlen(name) + 1) {
			uint8_t value[256];
			size_t value_len;

			OK(vfs_getxattr(w.fs, a.id, nm(name), value, sizeof value, &value_len));
			fprintf(f, " %s=%x", name, (unsigned)checksum_xxh3(value, value_len));
		}
		fputs("; ", f);
	}
	fprintf(f, "answer %x", (unsigned)answer);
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

static enum vs_err append(void)
{
	return write_with(VFS_OPEN_APPEND);
}

static enum vs_err allocate_with(uint32_t mode)
{
	struct vfs_handle *h;
	enum vs_err err = vfs_open(w.fs, &w.c, file, VFS_OPEN_WRITE, &h);

	if (err)
		return err;
	err = vfs_fallocate(w.fs, &w.c, h, mode, 2, 5005);
	if (!err)
		return write_and_close(h);
	vfs_release(w.fs, h);
	return err;
}

static enum vs_err allocate(void)
{
	return allocate_with(0);
}

static enum vs_err punch_hole(void)
{
	return allocate_with(VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE);
}

static enum vs_err copy(void)
{
	const uint32_t fail = failing;
	struct vfs_handle *from, *to;
	enum vs_err err;

	failing = 0;
	from = open_id(&w, file, 0);
	to = open_id(&w, other, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	reads = 0;
	failing = fail;
	err = vfs_copy(w.fs, &w.c, from, 0, to, 0, 3 * CHUNK, &answer);
	if (!err)
		err = vfs_fsync(w.fs, &w.c, to);
	vfs_release(w.fs, from);
	vfs_release(w.fs, to);
	return err;
}

static enum vs_err read_file(void)
{
	return hash_content(file, &answer);
}

static bool count_entry(void *arg, const struct vfs_dirent *d)
{
	(void)arg;
	answer += d->name.len;
	return true;
}

static enum vs_err list_directory(void)
{
	return vfs_readdir(w.fs, dir, 0, NULL, true, count_entry, NULL);
}

static enum vs_err list_xattrs(void)
{
	size_t len = 0;
	const enum vs_err err = vfs_listxattr(w.fs, file, true, NULL, 0, &len);

	answer = len;
	return err;
}

/* The mode would allow it, but the ACL's entry for the group does not. */
static enum vs_err check_access(void)
{
	struct files_attr a;
	const enum vs_err err = files_stat(w.fs, file, &a);

	return err ? err
		   : files_check_access(w.fs, &(struct vfs_call){.uid = USER + 1}, &a,
					VFS_MAY_WRITE);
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
	answer = reads = 0;
	failing = fail;
	w.fs->keys = &keys;
	err = operation();
	w.fs->keys = plain;
	describe(state);
	world_free(&w);
	return err;
}

static void fail_each_read(const char *name, enum vs_err (*operation)(void))
{
	char expected[STATE_MAX], found[STATE_MAX];
	const enum vs_err result = run(operation, 0, expected);
	const uint32_t count = reads;

	assert_true(count > 0);
	for (uint32_t fail = 1; fail <= count; fail++) {
		const enum vs_err err = run(operation, fail, found);

		if (err != VS_ERR_IO_READ && (err != result || strcmp(found, expected) != 0))
			fail_msg("%s, read %u: %s, %s instead of %s", name, fail, vs_err_name(err),
				 found, expected);
	}
}

#define CHECK(operation) fail_each_read(#operation, operation)

static void no_error_is_taken_for_an_answer(void **state)
{
	(void)state;
	for (int large = 0; large < 2; large++) {
		is_large = large;
		CHECK(change_owner);
		CHECK(change_mode);
		CHECK(shorten);
		CHECK(update);
		CHECK(replace);
		CHECK(append);
		CHECK(allocate);
		CHECK(punch_hole);
		CHECK(copy);
		CHECK(read_file);
		CHECK(list_directory);
		CHECK(list_xattrs);
		CHECK(check_access);
		CHECK(create_file);
		CHECK(make_directory);
		CHECK(link_file);
		CHECK(unlink_file);
		CHECK(rename_over);
		CHECK(rename_without_replacing);
		CHECK(remove_full_directory);
		CHECK(create_present_xattr);
		CHECK(remove_acl);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(no_error_is_taken_for_an_answer)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
