/* A restore of a large tree replaces only what differs, and still ends equal to the snapshot. */
#include "engine/repair/object_check.h"
#include "engine/snapshot/snapshot_file.h"
#include "engine/snapshot/snapshots.h"
#include "fs/snapshot/restore.h"
#include "tests/unit/test_fs_util.h"

#define NAMES 400u /* more than are restored atomically */
#define NAMES_MAX 4096u
#define SEEDS 60u

struct name {
	uint64_t dir, id, nlink;
	uint32_t mode;
	char text[16];
};

/* The tree "top".  Its description has all that a restore brings back. */
struct tree {
	struct keyspace *keys;
	struct name names[NAMES_MAX];
	uint32_t count;
	FILE *out;
	char *description;
	size_t len;
};

static struct world w;
static struct rnd rnd;
static uint64_t top, outside;
static struct tree before, after;

static enum vs_err describe_xattr(void *out, struct bytes key, struct bytes value)
{
	if (bytes_starts(key_name(key), nm("user.")))
		fprintf(out, " %.*s=%016llx", (int)key_name(key).len, (const char *)key_name(key).p,
			(unsigned long long)checksum_xxh3(value.p, value.len));
	return VS_OK;
}

static enum vs_err describe(void *arg, struct snapshot_visit *v)
{
	static uint8_t data[4 * CHUNK];
	struct tree *t = arg;
	const struct snapshot_file *f = &v->file[0];
	struct name *n = &t->names[t->count++];
	uint32_t first = 0;
	size_t got = 0;

	assert_true(t->count < NAMES_MAX);
	*n = (struct name){v->tag, f->id, f->o.nlink, f->o.mode, ""};
	snprintf(n->text, sizeof n->text, "%.*s", (int)v->name.len, (const char *)v->name.p);
	v->tag = f->id;
	while (t->names[first].id != f->id)
		first++;
	if (S_ISREG(f->o.mode))
		OK(snapshot_file_read(t->keys, &f->o, 0, data, sizeof data, &got));
	else if (S_ISLNK(f->o.mode))
		memcpy(data, f->o.tail.p, got = f->o.tail.len);
	fprintf(t->out, "%.*s is %u: %o %u %lld %lld %zu %016llx", (int)v->path.len,
		(const char *)v->path.p, first, f->o.mode, f->o.uid, (long long)f->o.mtime_ns,
		(long long)f->o.atime_ns, got, (unsigned long long)checksum_xxh3(data, got));
	if (S_ISDIR(f->o.mode))
		fprintf(t->out, " %llu", (unsigned long long)f->o.entries);
	OK(keyspace_walk_id(t->keys, KEY_XATTR, f->id, describe_xattr, t->out));
	fputc('\n', t->out);
	return VS_OK;
}

static void read_tree(struct tree *t)
{
	free(t->description);
	t->keys = store_keyspace(w.store);
	t->count = 0;
	t->out = open_memstream(&t->description, &t->len);
	OK(snapshot_walk(&(struct snapshot_walk){.view = {t->keys},
						 .dir = {OBJECT_ROOT},
						 .tag = OBJECT_ROOT,
						 .visit = describe,
						 .arg = t,
						 .only = nm("top")}));
	assert_int_equal(fclose(t->out), 0);
}

static const char *number(uint64_t n)
{
	static char text[16];

	snprintf(text, sizeof text, "%u", (unsigned)n);
	return text;
}

static void write_into(struct vfs_handle *h)
{
	static uint8_t data[2 * CHUNK];
	const size_t len = rnd_chance(&rnd, 1, 20) ? sizeof data : 1 + rnd_below(&rnd, 5000);

	memset(data, (int)rnd_below(&rnd, 256), len);
	OK(vfs_write(w.fs, &w.c, h, 0, data, len, false));
	close_handle(&w, h);
}

/* 0: the name is taken. */
static uint64_t make_any(uint64_t dir, uint64_t file)
{
	const char *name = number(rnd_below(&rnd, 200));
	const uint64_t kind = rnd_below(&rnd, 12);
	struct vfs_attr a;

	if (id_of(&w, dir, name))
		return 0;
	if (kind < 2)
		make_dir(&w, dir, name);
	else if (kind == 2)
		OK(vfs_symlink(w.fs, &w.c, dir, nm(name), nm(name), &a));
	else if (kind == 3)
		OK(vfs_make(w.fs, &w.c, dir, nm(name), S_IFIFO | 0644, 0, &a));
	else if (kind < 6 && file)
		OK(vfs_link(w.fs, &w.c, file, dir, nm(name), &a));
	else
		write_into(create(&w, dir, name));
	return id_of(&w, dir, name);
}

static void start(uint64_t seed)
{
	w = (struct world){.env = env_mem_new(seed), .stepped = true, .cache_bytes = 4u << 20};
	rnd = rnd_of(seed);
	world_up(&w);
	top = make_dir(&w, OBJECT_ROOT, "top");
	outside = make_dir(&w, OBJECT_ROOT, "outside");
}

static uint64_t take_snapshot(void)
{
	struct snapshot_record snapshot;

	read_tree(&before);
	OK(snapshot_create(w.store, 0, nm("s"), SNAPSHOT_MANUAL, true, &snapshot));
	env_mem_advance(w.env, 1000000000u);
	return snapshot.id;
}

static uint64_t build_at_random(uint64_t seed)
{
	uint64_t dirs[NAMES], file = 0;
	uint32_t dir_count = 1;

	start(seed);
	dirs[0] = top;
	for (uint32_t n = 1; n < NAMES;) {
		const uint64_t id = make_any(dirs[rnd_below(&rnd, dir_count)], file);

		if (id && S_ISDIR(attr_of(&w, id).mode))
			dirs[dir_count++] = id;
		else if (id)
			file = id;
		if (id && id == file && rnd_chance(&rnd, 1, 30))
			OK(vfs_link(w.fs, &w.c, id, outside, nm(number(n)), &(struct vfs_attr){0}));
		n += id != 0;
	}
	return take_snapshot();
}

static void set(uint64_t id, struct vfs_setattr change)
{
	OK(vfs_setattr(w.fs, &w.c, id, &change, &(struct vfs_attr){0}));
}

/* Only the data tells such a file from the snapshot's. */
static void overwrite_unseen(uint64_t id)
{
	const struct vfs_attr a = attr_of(&w, id);

	write_into(open_id(&w, id, VFS_OPEN_WRITE));
	set(id, (struct vfs_setattr){.set = VFS_SET_SIZE, .size = a.size});
	set(id, (struct vfs_setattr){.set = VFS_SET_MTIME, .mtime_ns = a.mtime_ns});
}

/* The directories get their times back, so that only the names tell. */
static void move(const struct name *from, uint64_t to)
{
	const struct vfs_attr dirs[] = {attr_of(&w, from->dir), attr_of(&w, to)};
	const enum vs_err err = vfs_rename(w.fs, &w.c, from->dir, nm(from->text), to,
					   nm(number(rnd_below(&rnd, 200))), 0);

	assert_true(!err || vs_err_class(err) == VS_CLASS_USER);
	for (size_t i = 0; i < 2; i++)
		set(dirs[i].id,
		    (struct vfs_setattr){.set = VFS_SET_MTIME, .mtime_ns = dirs[i].mtime_ns});
}

static void change_one(void)
{
	const struct name *n, *other;
	bool is_dir;

	read_tree(&after);
	if (after.count == 1)
		return;
	n = &after.names[1 + rnd_below(&rnd, after.count - 1)];
	other = &after.names[1 + rnd_below(&rnd, after.count - 1)];
	is_dir = S_ISDIR(n->mode);
	switch (rnd_below(&rnd, 10)) {
	case 0:
		(void)make_any(other->dir, is_dir ? 0 : n->id);
		break;
	case 1:
		move(n, rnd_chance(&rnd, 1, 4) ? outside : other->dir);
		break;
	case 2:
		if (is_dir)
			move(n, outside);
		else
			OK(vfs_unlink(w.fs, &w.c, n->dir, nm(n->text)));
		if (rnd_chance(&rnd, 1, 2) && !id_of(&w, n->dir, n->text))
			(void)(is_dir ? make_file(&w, n->dir, n->text, "x")
				      : make_dir(&w, n->dir, n->text));
		break;
	case 3:
		set(n->id, (struct vfs_setattr){.set = VFS_SET_UID, .uid = 7});
		break;
	case 4:
		set(n->id, (struct vfs_setattr){.set = VFS_SET_ATIME, .atime_ns = -5});
		break;
	case 5:
		set(n->id, (struct vfs_setattr){.set = VFS_SET_MTIME, .mtime_ns = 5});
		break;
	case 6:
		if (!S_ISLNK(n->mode))
			set(n->id, (struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0707});
		break;
	case 7:
		if (is_dir || S_ISREG(n->mode))
			OK(vfs_setxattr(w.fs, &w.c, n->id, nm("user.a"), nm(other->text), 0));
		break;
	default:
		if (S_ISREG(n->mode))
			overwrite_unseen(n->id);
	}
}

static void change_some(void)
{
	for (uint64_t n = 1 + rnd_below(&rnd, rnd_chance(&rnd, 1, 2) ? 5 : 60); n--;)
		change_one();
}

static void inconsistent(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

static void expect_restored(void)
{
	struct key staging;

	read_tree(&after);
	assert_string_equal(after.description, before.description);
	/* No file has kept a name elsewhere. */
	for (const struct name *n = after.names; n < after.names + after.count; n++) {
		uint64_t names = 0;

		for (const struct name *m = after.names; m < after.names + after.count; m++)
			names += m->id == n->id;
		assert_true(S_ISDIR(n->mode) || names == n->nlink);
	}
	key_kind(&staging, KEY_STAGING);
	assert_int_equal(keyspace_first(store_keyspace(w.store), &staging, &staging,
					&(struct key_pair){0}),
			 VS_ERR_END);
	OK(object_check(w.store, &(struct object_check_config){.say = inconsistent},
			&(struct object_check_result){0}));
}

/* Returns the number of log entries. */
static uint64_t restore(uint64_t snapshot, const struct vs_progress *progress)
{
	const uint64_t index = store_last_index(w.store);
	struct restore_result result;

	OK(vfs_restore(w.fs, snapshot, nm("top"), progress, &result));
	assert_int_equal(result.files, before.count);
	expect_restored();
	return store_last_index(w.store) - index;
}

static uint32_t count_kept(void)
{
	uint32_t kept = 0;

	for (uint32_t n = 0; n < before.count; n++)
		kept += before.names[n].id == after.names[n].id;
	return kept;
}

static void random_changes_are_undone(void **state)
{
	uint32_t kept = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		const uint64_t snapshot = build_at_random(seed);

		for (uint32_t round = 0; round < 2; round++) {
			change_some();
			(void)restore(snapshot, NULL);
		}
		kept += count_kept();
		world_free(&w);
	}
	assert_true(kept > SEEDS * NAMES / 2);
}

/* Each attempt starts from the state that the one before has left, and gets one write further. */
static void a_crash_at_any_write_is_harmless(void **state)
{
	uint32_t resumed = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 3; seed++) {
		const uint64_t snapshot = build_at_random(seed);
		enum vs_err err = VS_ERR_INTR;
		bool is_equal = true;

		for (uint64_t k = 1; err; k++) {
			bool was_begun;

			for (uint32_t n = 0; is_equal && n < 30; n++)
				change_one();
			world_remount(&w);
			env_mem_fail_at(w.env, k, ENV_MEM_FAIL_POWER);
			err = vfs_restore(w.fs, snapshot, nm("top"), NULL,
					  &(struct restore_result){0});
			env_mem_power_off(w.env);
			world_revive(&w, ENV_MEM_KEEP);
			was_begun = !vfs_restore_find_unfinished(w.fs, 0, NULL, 0);
			OK(vfs_restore_sweep(w.fs, NULL));
			is_equal = !err || was_begun;
			if (is_equal)
				expect_restored();
			resumed += was_begun;
		}
		world_free(&w);
	}
	assert_true(resumed >= 10);
}

/* 100 directories with 10 files each. */
static uint64_t build_evenly(void)
{
	start(1);
	for (uint32_t d = 0; d < 100; d++) {
		const uint64_t dir = make_dir(&w, top, number(d));

		for (uint32_t f = 0; f < 10; f++)
			write_into(create(&w, dir, number(f)));
	}
	OK(vfs_link(w.fs, &w.c, id_of(&w, id_of(&w, top, "0"), "0"), top, nm("link"),
		    &(struct vfs_attr){0}));
	return take_snapshot();
}

static uint64_t file_in(const char *dir)
{
	return id_of(&w, id_of(&w, top, dir), "1");
}

static void the_cost_follows_the_change(void **state)
{
	const uint64_t snapshot = build_evenly();
	struct restore_result plan;

	(void)state;
	for (uint32_t d = 0; d < 3; d++) {
		overwrite_unseen(file_in(number(d)));
		make_file(&w, top, "new", "text");
		OK(vfs_restore_plan(w.fs, snapshot, nm("top"), NULL, &plan));
		assert_int_equal(plan.replaced_files, 2);
		assert_in_range(restore(snapshot, NULL), 1, 25);
		assert_int_equal(count_kept(), before.count - d - 1);
	}
	world_free(&w);
}

/* V35 */
static void open_and_public_files_are_replaced(void **state)
{
	const uint64_t snapshot = build_evenly(), public = file_in("2");
	struct vfs_handle *h[] = {open_id(&w, file_in("1"), VFS_OPEN_WRITE),
				  create(&w, id_of(&w, top, "3"), "pending")};
	struct snapshot_record later;
	struct object_raw raw;
	struct object o;
	struct txn t;

	(void)state;
	(void)restore(snapshot, NULL);
	for (size_t i = 0; i < sizeof h / sizeof *h; i++) {
		assert_int_equal(vfs_write(w.fs, &w.c, h[i], 0, "late", 4, false), VS_ERR_LOST);
		vfs_release(w.fs, h[i]);
	}
	assert_int_equal(count_kept(), before.count - 1);
	txn_init(&t);
	OK(object_get(store_keyspace(w.store), public, &raw, &o));
	OK(object_txn_xattr(store_keyspace(w.store), &t, public, nm(KEY_XATTR_MARK), nm("1")));
	o.flags |= OBJECT_HAS_XATTR;
	object_txn_put(&t, public, &o, &raw);
	OK(keyspace_propose(store_keyspace(w.store), &t, &(struct txn_result){0}));
	txn_fini(&t);
	OK(snapshot_create(w.store, 0, nm("later"), SNAPSHOT_MANUAL, true, &later));
	(void)restore(later.id, NULL);
	assert_int_not_equal(file_in("2"), public);
	world_free(&w);
}

struct interference {
	void (*act)(uint64_t snapshot);
	uint64_t snapshot;
};

/* It acts once, when all has been compared. */
static bool interfere(void *arg, uint64_t done, uint64_t total)
{
	struct interference *i = arg;

	if (i->act && total && done == total) {
		i->act(i->snapshot);
		i->act = NULL;
	}
	return true;
}

static void move_the_changed_directory(uint64_t snapshot)
{
	(void)snapshot;
	OK(vfs_rename(w.fs, &w.c, top, nm("1"), top, nm("moved"), 0));
}

static void restore_one_directory(uint64_t snapshot)
{
	OK(vfs_restore(w.fs, snapshot, nm("top/2"), NULL, &(struct restore_result){0}));
}

static void an_outdated_comparison_is_not_used(void **state)
{
	const uint64_t snapshot = build_evenly();
	struct interference i = {move_the_changed_directory, 0};
	const struct vs_progress progress = {interfere, &i};
	struct snapshot_record other;

	(void)state;
	overwrite_unseen(file_in("2"));
	OK(snapshot_create(w.store, 0, nm("other"), SNAPSHOT_MANUAL, true, &other));
	overwrite_unseen(file_in("1"));
	(void)restore(snapshot, &progress);
	assert_null(i.act);
	i = (struct interference){restore_one_directory, other.id};
	(void)restore(snapshot, &progress);
	assert_null(i.act);
	world_free(&w);
}

static void swap_directory(const char *name)
{
	OK(vfs_rename(w.fs, &w.c, top, nm(name), top, nm("moved"), 0));
	make_dir(&w, top, name);
}

static void swap_the_changed_directory(uint64_t snapshot)
{
	(void)snapshot;
	swap_directory("0");
}

static void close_directory(void)
{
	set(id_of(&w, top, "0"), (struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0700});
}

static void add_a_secret(uint64_t snapshot)
{
	(void)snapshot;
	close_directory();
	make_file(&w, id_of(&w, top, "0"), "secret", "text");
}

static void restore_despite(uint64_t snapshot, void (*act)(uint64_t snapshot))
{
	struct interference i = {act, snapshot};

	(void)restore(snapshot, &(struct vs_progress){interfere, &i});
	assert_null(i.act);
}

static void another_directory_of_that_name_gets_all(void **state)
{
	const uint64_t snapshot = build_evenly();

	(void)state;
	overwrite_unseen(file_in("0"));
	restore_despite(snapshot, swap_the_changed_directory);
	world_free(&w);
}

/* It is closed before the comparison, and then after it.  One of its files has a name outside. */
static void a_directory_is_not_opened_with_a_secret_in_it(void **state)
{
	const uint64_t snapshot = build_evenly();

	(void)state;
	close_directory();
	restore_despite(snapshot, add_a_secret);
	assert_int_equal(count_kept(), before.count - 11);
	overwrite_unseen(file_in("0"));
	restore_despite(snapshot, add_a_secret);
	world_free(&w);
}

static bool swap_once_begun(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	if (!vfs_restore_find_unfinished(w.fs, 0, NULL, 0) && !id_of(&w, top, "moved"))
		swap_directory("99");
	return true;
}

/* It takes several transactions to undo. */
static uint64_t build_with_many_changes(void)
{
	const uint64_t snapshot = build_evenly();

	for (uint32_t d = 0; d < 100; d++)
		overwrite_unseen(file_in(number(d)));
	return snapshot;
}

static void a_directory_that_moves_during_the_exchange_is_reported(void **state)
{
	const uint64_t snapshot = build_with_many_changes(), replaced = file_in("98");
	struct restore_result result;

	(void)state;
	assert_int_equal(vfs_restore(w.fs, snapshot, nm("top"),
				     &(struct vs_progress){swap_once_begun, NULL}, &result),
			 VS_ERR_BUSY);
	assert_true(result.partial && result.replaced && !result.goes_on);
	assert_int_not_equal(file_in("98"), replaced);
	assert_int_equal(file_in("99"), 0);
	(void)restore(snapshot, NULL);
	world_free(&w);
}

static bool close_once_begun(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	if (!vfs_restore_find_unfinished(w.fs, 0, NULL, 0) && !id_of(&w, top, "secret")) {
		set(top, (struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0700});
		make_file(&w, top, "secret", "text");
	}
	return true;
}

static void a_directory_that_is_closed_during_the_exchange_stays_closed(void **state)
{
	const uint64_t snapshot = build_with_many_changes();

	(void)state;
	assert_int_equal(vfs_restore(w.fs, snapshot, nm("top"),
				     &(struct vs_progress){close_once_begun, NULL},
				     &(struct restore_result){0}),
			 VS_ERR_BUSY);
	assert_int_equal(attr_of(&w, top).mode & 0777, 0700);
	(void)restore(snapshot, NULL);
	world_free(&w);
}

/* It cuts the power when the directory that holds the swapped one is finished. */
static bool swap_and_cut(void *later, uint64_t done, uint64_t total)
{
	if (*(uint64_t *)later != id_of(&w, id_of(&w, OBJECT_ROOT, "z"), "0"))
		env_mem_fail_at(w.env, 1, ENV_MEM_FAIL_POWER);
	return swap_once_begun(NULL, done, total);
}

static void a_crash_does_not_hide_what_was_left_out(void **state)
{
	struct snapshot_record snapshot;
	uint64_t dir, later;

	(void)state;
	(void)build_evenly();
	dir = make_dir(&w, OBJECT_ROOT, "z");
	for (uint32_t n = 0; n < NAMES; n++)
		make_file(&w, dir, number(n), "text");
	OK(snapshot_create(w.store, 0, nm("root"), SNAPSHOT_MANUAL, true, &snapshot));
	for (uint32_t d = 0; d < 100; d++)
		overwrite_unseen(file_in(number(d)));
	set(dir, (struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0700});
	later = id_of(&w, dir, "0");
	assert_int_not_equal(vfs_restore(w.fs, snapshot.id, nm("/"),
					 &(struct vs_progress){swap_and_cut, &later},
					 &(struct restore_result){0}),
			     VS_OK);
	env_mem_power_off(w.env);
	world_revive(&w, ENV_MEM_KEEP);
	assert_int_equal(vfs_restore_sweep(w.fs, NULL), VS_ERR_BUSY);
	assert_int_equal(vfs_restore_find_unfinished(w.fs, 0, NULL, 0), VS_ERR_NOENT);
	assert_int_equal(file_in("99"), 0);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_cost_follows_the_change),
		cmocka_unit_test(open_and_public_files_are_replaced),
		cmocka_unit_test(an_outdated_comparison_is_not_used),
		cmocka_unit_test(another_directory_of_that_name_gets_all),
		cmocka_unit_test(a_directory_is_not_opened_with_a_secret_in_it),
		cmocka_unit_test(a_directory_that_moves_during_the_exchange_is_reported),
		cmocka_unit_test(a_directory_that_is_closed_during_the_exchange_stays_closed),
		cmocka_unit_test(a_crash_does_not_hide_what_was_left_out),
		cmocka_unit_test(random_changes_are_undone),
		cmocka_unit_test(a_crash_at_any_write_is_harmless),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
