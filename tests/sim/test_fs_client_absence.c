/*
 * test_fs_client_absence: a client or a member is paused beyond its session limit.
 * test-suite: long, ci
 */
#include "engine/object/object_absence.h"
#include "engine/repair/object_check.h"
#include "engine/snapshot/snapshot_file.h"
#include "engine/snapshot/snapshots.h"
#include "fs/background/background.h"
#include "fs/coherence/mapping.h"
#include "tests/sim/client_group.h"

enum { CHUNK = 64 << 10, LARGE = 2 * CHUNK + 100, SMALL = 10, RANGES = 40 };
enum { AWAY_MS = SESSION_MS + 10000, PAUSE_MS = AWAY_MS + 10000 };

static struct group g;
static uint32_t away; /* the mount that is paused */
static struct vfs_call program = {.of_program = true};

static int set_up(bool is_member)
{
	begin(&g);
	away = is_member ? g.member : A;
	g.recovered_s = 7 * 86400;
	g.commit_ms = 5000;
	mesh_stop(g.m, away);
	mesh_start(g.m, away);
	OK(vfs_fresh(g.fs[away]));
	return 0;
}

static int with_client(void **state)
{
	(void)state;
	return set_up(false);
}

static int with_member(void **state)
{
	(void)state;
	return set_up(true);
}

static void say(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

static void check_store(void)
{
	struct object_check_result result;

	OK(vfs_fresh(g.fs[g.other]));
	OK(object_check(replica_store(mesh_replica(g.m, g.other)),
			&(struct object_check_config){.say = say}, &result));
}

static int tear_down(void **state)
{
	(void)state;
	check_store();
	mesh_free(g.m);
	return 0;
}

static void leave(void)
{
	coop_pause(away, PAUSE_MS * MS);
	pass_ms(AWAY_MS);
	check_store();
}

static void come_back(void)
{
	pass_ms(PAUSE_MS - AWAY_MS + 5000);
	OK(vfs_fresh(g.fs[away]));
}

static enum vs_err put(uint32_t id, struct vfs_handle *h, uint64_t off, char byte, size_t len)
{
	static char data[LARGE];

	memset(data, byte, len);
	return vfs_write(g.fs[id], &program, h, off, data, len, false);
}

static struct vfs_handle *create_in(uint64_t dir, const char *name, uint32_t flags, size_t len)
{
	struct vfs_handle *h;
	struct vfs_attr a;

	OK(cache_fresh(g.fs[away], dir, 0, NULL));
	OK(vfs_create(g.fs[away], &program, dir, bytes_text(name), 0644, VFS_OPEN_WRITE | flags, &h,
		      &a));
	if (len)
		OK(put(away, h, 0, 'n', len));
	return h;
}

static struct vfs_handle *create(const char *name, uint32_t flags, size_t len)
{
	return create_in(OBJECT_ROOT, name, flags, len);
}

static struct vfs_handle *change(const char *name, uint32_t flags, size_t len)
{
	struct vfs_handle *h = open_file(&g, away, write_file(&g, B, OBJECT_ROOT, name, SMALL),
					 VFS_OPEN_WRITE | flags);

	OK(put(away, h, flags & VFS_OPEN_APPEND ? SMALL : 0, 'n', len));
	return h;
}

static enum vs_err finish(struct vfs_handle *h)
{
	const enum vs_err err = vfs_flush(g.fs[away], &program, h);

	vfs_release(g.fs[away], h);
	return err;
}

static void expect_file(const char *name, uint64_t size, char first, char last)
{
	struct vfs_handle *h;
	struct vfs_attr a = {0};

	OK(look_up(&g, B, OBJECT_ROOT, name, &a));
	h = open_file(&g, B, a.id, 0);
	OK(vfs_getattr(g.fs[B], a.id, &a));
	assert_int_equal(a.size, size);
	if (size) {
		expect_byte(&g, B, h, 0, first);
		expect_byte(&g, B, h, size - 1, last);
	}
	vfs_release(g.fs[B], h);
}

static void expect_no_file(const char *name)
{
	assert_int_equal(look_up(&g, B, OBJECT_ROOT, name, &(struct vfs_attr){0}), VS_ERR_NOENT);
}

static uint64_t recovered_entries(void)
{
	struct fs_stats stats;

	OK(vfs_fresh(g.fs[B]));
	fs_stats(g.fs[B], &stats);
	return stats.recovered;
}

static enum vs_err take(uint32_t id, struct vfs_handle *h, struct object_lock want)
{
	want.owner = 1;
	OK(vfs_fresh(g.fs[id]));
	return lock_take_with(g.fs[id], &g.c, h, &want);
}

static enum vs_err test_as_b(struct vfs_handle *h, struct object_lock want)
{
	OK(vfs_fresh(g.fs[B]));
	return lock_test(g.fs[B], vfs_handle_id(h), &want, &(struct object_lock){0});
}

static struct object_lock byte_at(uint64_t off)
{
	return (struct object_lock){.write = true, .start = off, .end = off};
}

static const struct object_lock shared = {.flock = true, .end = UINT64_MAX};
static const struct object_lock exclusive = {.flock = true, .write = true, .end = UINT64_MAX};

static enum vs_err make_a_change(const char *name)
{
	return vfs_make(g.fs[away], &program, OBJECT_ROOT, bytes_text(name), S_IFDIR, 0,
			&(struct vfs_attr){0});
}

/* --- nobody touches its files --- */

static void unfinished_files_go_on(void **state)
{
	struct vfs_handle *h[] = {create("whole", VFS_OPEN_TRUNC, LARGE),
				  create("plain", 0, LARGE),
				  create("inline", 0, SMALL),
				  create("exclusive", VFS_OPEN_EXCL, LARGE),
				  create("empty", VFS_OPEN_TRUNC, 0),
				  change("replaced", VFS_OPEN_TRUNC, LARGE),
				  NULL,
				  NULL,
				  NULL};

	(void)state;
	pass_ms(7000);
	expect_file("whole", LARGE, 'n', 'n');
	OK(put(away, h[0], LARGE, 'u', 1));
	h[6] = create("unsaved", VFS_OPEN_TRUNC, LARGE);
	h[7] = change("updated", 0, 1);
	h[8] = change("appended", VFS_OPEN_APPEND, 1);
	leave();
	expect_no_file("whole");
	expect_no_file("plain");
	expect_no_file("unsaved");
	expect_file("replaced", SMALL, 'r', 'r');
	assert_true(recovered_entries());
	come_back();
	assert_int_equal(recovered_entries(), 0);
	expect_file("plain", LARGE, 'n', 'n');
	expect_file("replaced", LARGE, 'n', 'n');
	OK(put(away, h[1], LARGE, 'z', 1));
	for (size_t i = 0; i < sizeof h / sizeof *h; i++)
		OK(finish(h[i]));
	expect_file("whole", LARGE + 1, 'n', 'u');
	expect_file("plain", LARGE + 1, 'n', 'z');
	expect_file("inline", SMALL, 'n', 'n');
	expect_file("exclusive", LARGE, 'n', 'n');
	expect_file("empty", 0, 0, 0);
	expect_file("replaced", LARGE, 'n', 'n');
	expect_file("unsaved", LARGE, 'n', 'n');
	expect_file("updated", SMALL, 'n', 'u');
	expect_file("appended", SMALL + 1, 'a', 'n');
}

/* As an open does that has waited for the silent mount.  The kernel then repeats the lookup. */
static void an_open_after_an_earlier_lookup_is_stale(void **state)
{
	static const uint32_t flags[] = {0, VFS_OPEN_WRITE, VFS_OPEN_WRITE | VFS_OPEN_TRUNC};
	struct vfs_handle *plain = create("plain", 0, SMALL), *h;
	struct vfs_handle *lock_file = create("lock", VFS_OPEN_EXCL, SMALL);

	(void)state;
	pass_ms(7000);
	leave();
	expect_no_file("plain");
	for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
		assert_int_equal(vfs_open(g.fs[B], &program, vfs_handle_id(plain), flags[i], &h),
				 VS_ERR_STALE);
	assert_int_equal(vfs_open(g.fs[B], &program, vfs_handle_id(lock_file), 0, &h), VS_ERR_LOST);
	come_back();
	OK(finish(plain));
	OK(finish(lock_file));
	expect_file("plain", SMALL, 'n', 'n');
}

static void a_file_without_a_name_stays_readable(void **state)
{
	struct vfs_handle *h = change("f", 0, LARGE);

	(void)state;
	OK(vfs_fsync(g.fs[away], &program, h));
	OK(vfs_unlink(g.fs[away], &program, OBJECT_ROOT, bytes_text("f")));
	OK(take(away, h, exclusive));
	leave();
	come_back();
	expect_byte(&g, away, h, LARGE - 1, 'n');
	OK(put(away, h, 0, 'z', 1));
	OK(finish(h));
}

/* V17.  A lock that excludes none of the dormant ones takes nothing. */
static void locks_and_mappings_return(void **state)
{
	struct vfs_handle *fresh = create("fresh", VFS_OPEN_TRUNC, 0), *ranges = change("r", 0, 1);
	struct vfs_handle *mapped = change("m", VFS_OPEN_MAP, 1), *beside, *under_lock;

	(void)state;
	OK(take(away, fresh, exclusive));
	OK(take(away, ranges, shared));
	for (uint64_t n = 0; n < RANGES; n++)
		OK(take(away, ranges, byte_at(2 * n)));
	OK(take(away, mapped, byte_at(0)));
	OK(mapping_begin(g.fs[away], mapped, USE_MAP, false));
	OK(vfs_fsync(g.fs[away], &program, ranges));
	under_lock = change("data", 0, 1);
	pass_ms(500);
	leave();
	beside = open_file(&g, B, vfs_handle_id(ranges), VFS_OPEN_WRITE);
	OK(test_as_b(ranges, byte_at(0)));
	OK(take(B, beside, shared));
	OK(take(B, beside, byte_at(1)));
	vfs_release(g.fs[B], beside);
	come_back();
	OK(make_a_change("d"));
	assert_int_equal(test_as_b(fresh, shared), VS_ERR_BUSY);
	assert_int_equal(test_as_b(mapped, byte_at(9)), VS_ERR_BUSY);
	for (uint64_t n = 0; n < RANGES; n++)
		assert_int_equal(test_as_b(ranges, byte_at(2 * n)), VS_ERR_BUSY);
	OK(put(away, mapped, 0, 'z', 1));
	OK(finish(under_lock));
	OK(finish(mapped));
	OK(finish(ranges));
	OK(finish(fresh));
	expect_file("m", SMALL, 'z', 'm');
	expect_file("data", SMALL, 'n', 'd');
}

/* --- others take something --- */

/* V17, also when the taker has released the lock again. */
static void a_taken_lock_stops_all_changes(void **state)
{
	struct vfs_handle *taken = change("t", 0, 1), *kept = change("k", 0, 1), *theirs;

	(void)state;
	for (uint64_t n = 0; n < RANGES; n++)
		OK(take(away, taken, byte_at(2 * n)));
	OK(take(away, kept, exclusive));
	pass_ms(7000);
	leave();
	theirs = open_file(&g, B, vfs_handle_id(taken), VFS_OPEN_WRITE);
	OK(take(B, theirs, byte_at(2 * RANGES - 2)));
	vfs_release(g.fs[B], theirs);
	come_back();
	assert_int_equal(make_a_change("d"), VS_ERR_LOST);
	OK(test_as_b(taken, byte_at(0)));
	assert_int_equal(test_as_b(kept, shared), VS_ERR_BUSY);
	vfs_release(g.fs[away], taken);
	OK(make_a_change("d"));
	vfs_release(g.fs[away], kept);
}

static void overwrite_as_b(const char *name)
{
	struct vfs_handle *h;
	struct vfs_attr a = {0};

	OK(look_up(&g, B, OBJECT_ROOT, name, &a));
	h = open_file(&g, B, a.id, VFS_OPEN_WRITE);
	OK(put(B, h, 0, 'b', 1));
	OK(vfs_flush(g.fs[B], &program, h));
	vfs_release(g.fs[B], h);
}

/* P1: what others have stored meanwhile stays, and only the files that they used are lost. */
static void changed_files_are_lost(void **state)
{
	const uint64_t dir = make_dir(&g, B, "dir");
	struct vfs_handle *kept = create("kept", VFS_OPEN_TRUNC, LARGE);
	struct vfs_handle *lost[] = {create("name", VFS_OPEN_TRUNC, LARGE),
				     create("plain", 0, LARGE), create_in(dir, "f", 0, LARGE),
				     create("lock", VFS_OPEN_EXCL, SMALL),
				     change("replaced", VFS_OPEN_TRUNC, LARGE)};

	(void)state;
	pass_ms(7000);
	leave();
	(void)write_file(&g, B, OBJECT_ROOT, "name", 1);
	(void)write_file(&g, B, OBJECT_ROOT, "plain", 1);
	OK(vfs_rmdir(g.fs[B], &program, OBJECT_ROOT, bytes_text("dir")));
	OK(vfs_unlink(g.fs[B], &program, OBJECT_ROOT, bytes_text("lock")));
	overwrite_as_b("replaced");
	come_back();
	for (size_t i = 0; i < sizeof lost / sizeof *lost; i++)
		assert_int_equal(finish(lost[i]), VS_ERR_LOST);
	OK(finish(kept));
	expect_file("kept", LARGE, 'n', 'n');
	expect_file("name", 1, 'n', 'n');
	expect_file("plain", 1, 'p', 'p');
	expect_file("replaced", SMALL, 'b', 'r');
	expect_no_file("lock");
	assert_true(recovered_entries());
}

/* P1: an earlier write must not undo a later one, but appends merge. */
static void only_appends_follow_the_writes_of_others(void **state)
{
	struct vfs_handle *updated = change("u", 0, 1), *log = change("log", VFS_OPEN_APPEND, 1);
	struct vfs_handle *theirs;

	(void)state;
	OK(vfs_fsync(g.fs[away], &program, log));
	OK(put(away, log, SMALL + 1, 'z', 1));
	OK(put(away, updated, 0, 'z', 1));
	leave();
	overwrite_as_b("u");
	theirs = open_file(&g, B, vfs_handle_id(log), VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	OK(put(B, theirs, SMALL + 1, 'b', 1));
	OK(vfs_flush(g.fs[B], &program, theirs));
	vfs_release(g.fs[B], theirs);
	come_back();
	assert_int_equal(finish(updated), VS_ERR_LOST);
	OK(finish(log));
	expect_file("u", SMALL, 'b', 'u');
	expect_file("log", SMALL + 3, 'l', 'z');
}

/* V32 */
static void a_snapshot_has_what_another_mount_has_not_saved(void **state)
{
	struct vfs_handle *h = create("f", VFS_OPEN_TRUNC, LARGE);
	struct replica *replica = mesh_replica(g.m, g.other);
	char culprit[REPLICA_MOUNT_NAME_MAX];
	struct snapshot_record snapshot;
	struct snapshot_file file;
	struct keyspace *view;

	(void)state;
	OK(fs_save_mounts(g.fs[g.other], 0, culprit));
	OK(snapshot_create(replica_store(replica), 0, bytes_text("s"), SNAPSHOT_MANUAL, true,
			   &snapshot));
	OK(put(away, h, LARGE, 'z', LARGE));
	OK(finish(h));
	OK(vfs_fresh(g.fs[g.other]));
	OK(replica_snapshot_open(replica, snapshot.id, &view));
	OK(snapshot_file_lookup(view, OBJECT_ROOT, bytes_text("f"), &file));
	assert_int_equal(file.o.size, LARGE);
	replica_snapshot_close(replica, view);
}

static void sync_names_an_absent_mount_that_writes(void **state)
{
	char culprit[REPLICA_MOUNT_NAME_MAX], name[32];

	(void)state;
	if (away == A)
		snprintf(name, sizeof name, "client %016llx", (unsigned long long)g.fs[A]->session);
	else
		snprintf(name, sizeof name, "node %u", away);
	for (uint32_t is_writing = 0; is_writing < 2; is_writing++) {
		struct vfs_handle *h = is_writing ? create("f", VFS_OPEN_TRUNC, SMALL) : NULL;

		OK(fs_save_mounts(g.fs[B], 0, culprit));
		leave();
		OK(fs_save_mounts(g.fs[B], 0, culprit));
		assert_int_equal(fs_sync_mounts(g.fs[B], culprit), h ? VS_ERR_BUSY : VS_OK);
		assert_true(!h || strstr(culprit, name));
		come_back();
		OK(fs_sync_mounts(g.fs[B], culprit));
		if (h)
			vfs_release(g.fs[away], h);
	}
	expect_file("f", SMALL, 'n', 'n');
}

static void a_snapshot_outwaits_a_silent_mount_with_a_mapping(void **state)
{
	struct vfs_handle *mapped = change("m", VFS_OPEN_MAP, 1);

	(void)state;
	OK(mapping_begin(g.fs[away], mapped, USE_MAP, false));
	g.fs[B]->config.timeout_ms = SESSION_MS; /* the defaults are equal */
	coop_pause(away, PAUSE_MS * MS);
	OK(fs_save_mounts(g.fs[B], 0, (char[REPLICA_MOUNT_NAME_MAX]){0}));
	pass_ms(PAUSE_MS);
	OK(vfs_fresh(g.fs[away]));
	OK(finish(mapped));
}

static void a_written_file_loses_its_mapping(void **state)
{
	struct vfs_handle *mapped = change("m", VFS_OPEN_MAP, 1);

	(void)state;
	OK(mapping_begin(g.fs[away], mapped, USE_MAP, false));
	OK(vfs_fsync(g.fs[away], &program, mapped));
	OK(put(away, mapped, 0, 's', 1));
	leave();
	overwrite_as_b("m");
	come_back();
	assert_int_equal(finish(mapped), VS_ERR_LOST);
	expect_file("m", SMALL, 'b', 'm');
}

/* --- the release for good --- */

static bool session_holds(uint64_t session, enum key_kind kind)
{
	struct key prefix, k;

	OK(vfs_fresh(g.fs[g.other]));
	key_u64(&prefix, kind, session);
	k = prefix;
	return !object_first_key(g.fs[g.other]->keys, &prefix, &k);
}

static void expect_released(uint64_t session)
{
	for (const char *kind = OBJECT_SESSION_KINDS; *kind; kind++)
		assert_false(session_holds(session, (enum key_kind)kind[0]));
	expect_no_file("f");
	assert_int_equal(recovered_entries(), 1);
}

static struct vfs_handle *hold_everything(void)
{
	struct vfs_handle *h = create("f", VFS_OPEN_TRUNC, LARGE);

	OK(take(away, h, exclusive));
	pass_ms(7000);
	return h;
}

static void an_eviction_releases_a_client(void **state)
{
	struct vfs_handle *h = hold_everything();
	const uint64_t session = g.fs[away]->session;

	(void)state;
	leave();
	assert_true(session_holds(session, KEY_PENDING));
	OK(session_evict(g.fs[g.other]->keys, session, SESSION_EVICTED));
	expect_released(session);
	come_back();
	assert_int_equal(finish(h), VS_ERR_LOST);
}

static void the_next_start_releases_a_member(void **state)
{
	const uint64_t session = g.fs[away]->session;

	(void)state;
	(void)hold_everything();
	mesh_kill_process(g.m, away);
	pass_ms(AWAY_MS);
	assert_true(session_holds(session, KEY_PENDING));
	mesh_start(g.m, away);
	OK(vfs_fresh(g.fs[away]));
	expect_released(session);
}

static void a_shortage_releases_only_a_session_with_data(void **state)
{
	struct vfs_handle *locked = change("l", 0, 1), *removed;
	const uint64_t session = g.fs[away]->session;

	(void)state;
	OK(take(away, locked, exclusive));
	pass_ms(7000);
	leave();
	OK(session_tend_absences(g.fs[g.other]->keys, true));
	come_back();
	OK(make_a_change("d"));
	removed = change("r", 0, LARGE);
	OK(vfs_fsync(g.fs[away], &program, removed));
	OK(vfs_unlink(g.fs[away], &program, OBJECT_ROOT, bytes_text("r")));
	leave();
	OK(session_tend_absences(g.fs[g.other]->keys, true));
	assert_false(session_holds(session, KEY_UNLINKED));
	come_back();
	assert_int_equal(make_a_change("e"), VS_ERR_LOST);
	vfs_release(g.fs[away], removed);
	vfs_release(g.fs[away], locked);
}

#define ON_CLIENT(test)                                                  \
	{                                                                \
#test "_on_a_client", test, with_client, tear_down, NULL \
	}
#define ON_MEMBER(test)                                                  \
	{                                                                \
#test "_on_a_member", test, with_member, tear_down, NULL \
	}
#define ON_BOTH(test) ON_CLIENT(test), ON_MEMBER(test)

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON_BOTH(unfinished_files_go_on),
		ON_CLIENT(an_open_after_an_earlier_lookup_is_stale),
		ON_BOTH(a_file_without_a_name_stays_readable),
		ON_BOTH(locks_and_mappings_return),
		ON_BOTH(a_taken_lock_stops_all_changes),
		ON_BOTH(changed_files_are_lost),
		ON_BOTH(only_appends_follow_the_writes_of_others),
		ON_BOTH(a_snapshot_has_what_another_mount_has_not_saved),
		ON_BOTH(sync_names_an_absent_mount_that_writes),
		ON_BOTH(a_snapshot_outwaits_a_silent_mount_with_a_mapping),
		ON_BOTH(a_written_file_loses_its_mapping),
		ON_CLIENT(an_eviction_releases_a_client),
		ON_MEMBER(the_next_start_releases_a_member),
		ON_CLIENT(a_shortage_releases_only_a_session_with_data),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
