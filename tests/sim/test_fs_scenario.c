/*
 * test_fs_scenario: the scripts of tests/scenario, each on three simulated nodes.  The
 * README there has the language.  Runs from the top of the source tree; VS_CASE: a pattern
 * of the files to run.
 */
/* test-suite: long, ci */
#include "fs/coherence/lock.h"
#include "fs/coherence/refresh.h"
#include "fs/state/acl.h"
#include "tests/lib/coop.h"
#include "tests/sim/apart.h"
#include "tests/sim/scene.h"

#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define BACKGROUND_MAX 4u

static uint64_t number(const struct scene *s, int n)
{
	return strtoull(s->word[n], NULL, 10);
}

static struct bytes name(const struct scene *s, int n)
{
	return bytes_of(s->word[n], strlen(s->word[n]));
}

static enum vs_err answer(struct scene *s, uint64_t value)
{
	snprintf(s->result, sizeof s->result, "%llu", (unsigned long long)value);
	return VS_OK;
}

/* --- nodes --- */

static enum vs_err do_sleep(struct scene *s)
{
	for (uint64_t tenths = number(s, 1) * 10; tenths; tenths--) {
		usleep(100000);
		for (uint32_t id = 1; id <= NODES; id++)
			if (mesh_is_up(s->m, id) && mesh_wants_renewal(s->m, id))
				mesh_renew(s->m, id);
	}
	return VS_OK;
}

static enum vs_err do_links(struct scene *s)
{
	struct mesh_link in = {.cut = !strcmp(s->word[0], "deaf")};

	mesh_cut(s->m, s->id, !strcmp(s->word[0], "cut"));
	for (uint32_t from = 1; from <= NODES; from++)
		mesh_set_link(s->m, from, s->id, &in);
	return VS_OK;
}

static enum vs_err do_block(struct scene *s)
{
	mesh_set_link(s->m, s->id, (uint32_t)number(s, 2), &(struct mesh_link){.cut = true});
	return VS_OK;
}

static enum vs_err do_lag(struct scene *s)
{
	const struct mesh_link link = {.delay_ms = (uint32_t)number(s, 1) / 2,
				       .bytes_per_ms = (uint32_t)number(s, 2)};

	s->round_trip_ms = (uint32_t)number(s, 1);
	for (uint32_t from = 1; from <= NODES; from++)
		for (uint32_t to = 1; to <= NODES; to++)
			mesh_set_link(s->m, from, to, &link);
	return VS_OK;
}

static enum vs_err do_within(struct scene *s)
{
	const uint64_t trips = (coop_now_ns() - s->counted_ns) / 1000000 / s->round_trip_ms;

	return trips <= number(s, 1) ? VS_OK : answer(s, trips);
}

static enum vs_err do_wait(struct scene *s)
{
	usleep((useconds_t)number(s, 1) * 1000);
	return VS_OK;
}

static enum vs_err do_kill(struct scene *s)
{
	mesh_kill(s->m, s->id, ENV_MEM_LOSE);
	return VS_OK;
}

static enum vs_err do_start(struct scene *s)
{
	return mesh_try_start(s->m, s->id);
}

static enum vs_err do_disk(struct scene *s)
{
	env_mem_set_capacity(mesh_disk(s->m, s->id), number(s, 2) << 20);
	return VS_OK;
}

/* Flip a bit in the last run of that letter in the node's first log file, or lose the file. */
static enum vs_err do_rot(struct scene *s)
{
	static const char file[] = "log/00000000";
	struct env_mem *disk = mesh_disk(s->m, s->id);
	size_t at = env_mem_peek(disk, file, s->buf, FILE_MAX, 0), same = 0;

	if (!*s->word[2])
		return env_mem_env(disk)->ops->unlink(env_mem_env(disk), file);
	while (at && same < 100)
		same = s->buf[--at] == s->word[2][0] ? same + 1 : 0;
	return at && env_mem_flip(disk, file, at, 1) ? VS_OK : VS_ERR_NOENT;
}

static enum vs_err do_expel(struct scene *s)
{
	return node_member_remove(replica_node(mesh_replica(s->m, s->id)), (uint32_t)number(s, 2));
}

static enum vs_err do_snapshot(struct scene *s)
{
	return store_checkpoint(replica_store(s->fs[s->id]->replica), NULL);
}

static enum vs_err do_live(struct scene *s)
{
	struct store_stats st;

	store_stats(replica_store(s->fs[s->id]->replica), &st);
	return answer(s, number(s, 2) ? st.live_bytes % number(s, 2) : st.live_bytes);
}

static enum vs_err do_segments(struct scene *s)
{
	struct store_stats st;

	store_stats(replica_store(s->fs[s->id]->replica), &st);
	return answer(s, st.log.segments);
}

static struct node_counts counts_of(const struct scene *s, uint32_t id)
{
	struct node_counts now;

	node_counts(replica_node(mesh_replica(s->m, id)), &now);
	return now;
}

static enum vs_err do_count(struct scene *s)
{
	s->counted_ns = coop_now_ns();
	for (uint32_t id = 1; id <= NODES; id++)
		s->counted[id] = counts_of(s, id);
	return VS_OK;
}

static enum vs_err do_rounds(struct scene *s)
{
	return answer(s, counts_of(s, s->id).proposals - s->counted[s->id].proposals);
}

static enum vs_err do_barriers(struct scene *s)
{
	return answer(s, counts_of(s, s->id).barriers - s->counted[s->id].barriers);
}

/* --- names --- */

static enum vs_err look_up(struct scene *s, struct vfs_attr *a)
{
	enum vs_err err = s->mounted ? scene_walk(s, a) : vfs_fresh(s->fs[s->id]);

	return err || s->mounted ? err : vfs_lookup(s->fs[s->id], OBJECT_ROOT, name(s, 2), a);
}

static enum vs_err do_rm(struct scene *s)
{
	struct bytes last = {0};
	struct vfs_attr a;
	uint64_t dir = 0;
	enum vs_err err = look_up(s, &a);

	if (!err)
		err = scene_parent(s, &dir, &last);
	if (!err)
		err = vfs_unlink(s->fs[s->id], &s->c, dir, last);
	if (!err)
		vfs_forget(s->fs[s->id], a.id);
	return err;
}

static enum vs_err do_truncate(struct scene *s)
{
	struct vfs_setattr to = {.set = VFS_SET_SIZE, .size = number(s, 3)};
	struct vfs_attr a;
	enum vs_err err = look_up(s, &a);

	return err ? err : vfs_setattr(s->fs[s->id], &s->c, a.id, &to, &a);
}

/* --- open files --- */

static enum vs_err open_as(struct scene *s, char mode, char letter)
{
	uint32_t flags = (mode != 'r' ? VFS_OPEN_WRITE : 0) | (mode == 'w' ? VFS_OPEN_TRUNC : 0) |
			 (mode == 'a' ? VFS_OPEN_APPEND : 0) | (mode == 'x' ? VFS_OPEN_EXCL : 0) |
			 (mode == 'd' ? VFS_OPEN_MAP : 0) |
			 (mode == 'l' ? VFS_OPEN_APPEND | VFS_OPEN_EXCL : 0);
	struct vfs_attr a;
	bool keep_pages;
	enum vs_err err = mode == 'x' ? VS_ERR_NOENT : look_up(s, &a);

	vs_assert(letter >= 'a' && letter <= 'z');
	s->c.of_program = true;
	s->f = &s->file[letter - 'a'];
	*s->f = (struct file){.fs = s->fs[s->id], .node = s->id};
	if (err == VS_ERR_NOENT && mode != 'r') {
		struct bytes last;
		uint64_t dir;

		err = scene_parent(s, &dir, &last);
		if (!err)
			err = vfs_create(s->f->fs, &s->c, dir, last, 0644, flags, &s->f->h, &a);
		if (err != VS_ERR_EXIST || mode == 'x')
			return err;
		err = look_up(s, &a);
	}
	if (!err)
		err = vfs_open(s->f->fs, &s->c, a.id, flags, &s->f->h);
	return err || !s->mounted ? err : refresh_open(s->f->fs, s->f->h, &keep_pages);
}

static enum vs_err do_open(struct scene *s)
{
	return open_as(s, s->word[3][0], s->word[4][0]);
}

static enum vs_err do_sync(struct scene *s)
{
	return vfs_fsync(s->f->fs, &s->c, s->f->h);
}

static enum vs_err do_flush(struct scene *s)
{
	return vfs_flush(s->f->fs, &s->c, s->f->h);
}

static enum vs_err do_release(struct scene *s)
{
	lock_close(s->f->fs, vfs_handle_id(s->f->h), (uint64_t)(s->f - s->file), false);
	vfs_release(s->f->fs, s->f->h);
	return VS_OK;
}

static enum vs_err do_close(struct scene *s)
{
	enum vs_err err = s->f->h->flags & VFS_OPEN_WRITE ? do_sync(s) : do_flush(s);

	(void)do_release(s);
	return err;
}

static enum vs_err do_seek(struct scene *s)
{
	s->f->off = number(s, 2);
	return VS_OK;
}

/* run: a letter and how often. */
static enum vs_err write_run(struct scene *s, const char *run)
{
	size_t len = strtoull(run + 1, NULL, 10);

	vs_assert(len <= FILE_MAX);
	memset(s->buf, run[0], len);
	s->f->off += len;
	return vfs_write(s->f->fs, &s->c, s->f->h, s->f->off - len, s->buf, len, false);
}

static enum vs_err do_write(struct scene *s)
{
	enum vs_err err = write_run(s, s->word[2]);

	for (uint64_t n = 1; n < number(s, 3) && !err; n++) {
		usleep(100); /* as between the requests of a kernel */
		err = write_run(s, s->word[2]);
	}
	return err;
}

static enum vs_err do_appends(struct scene *s)
{
	const struct file f = *s->f; /* other commands run meanwhile */
	struct vfs_call c = {0};
	enum vs_err err = VS_OK;

	for (uint64_t left = number(s, 2); left && !err; left--) {
		err = vfs_write(f.fs, &c, f.h, 0, "x", 1, false);
		if (!err)
			err = vfs_fsync(f.fs, &c, f.h);
	}
	return err;
}

static enum vs_err read_runs(struct scene *s, size_t len)
{
	size_t got = 0, used = 0;
	enum vs_err err = vfs_read(s->f->fs, s->f->h, s->f->off, s->buf, len, &got);

	s->f->off += got;
	snprintf(s->result, sizeof s->result, "nothing");
	for (size_t at = 0, end = 0; at < got && used < sizeof s->result; at = end) {
		while (end < got && s->buf[end] == s->buf[at])
			end++;
		used += (size_t)snprintf(s->result + used, sizeof s->result - used, "%s%c%zu",
					 at ? " " : "", s->buf[at] ? s->buf[at] : '_', end - at);
	}
	return err;
}

static enum vs_err do_read(struct scene *s)
{
	return read_runs(s, *s->word[2] ? number(s, 2) : FILE_MAX);
}

static enum vs_err do_copy(struct scene *s)
{
	struct file *to = &s->file[s->word[2][0] - 'a'];
	uint64_t copied = 0;
	enum vs_err err =
		vfs_copy(to->fs, &s->c, s->f->h, s->f->off, to->h, to->off, FILE_MAX, &copied);

	s->f->off += copied;
	to->off += copied;
	return err ? err : answer(s, copied);
}

/* The calls of cp -a or tar x between the last write and the close. */
static enum vs_err do_preserve(struct scene *s)
{
	/* Mode 640 in the format of acl.h. */
	static const char acl[] = "\2\0\0\0"
				  "\1\0\6\0\377\377\377\377"
				  "\4\0\4\0\377\377\377\377"
				  "\40\0\0\0\377\377\377\377";
	struct vfs_setattr times = {.set = VFS_SET_ATIME | VFS_SET_MTIME},
			   owner = {.set = VFS_SET_UID | VFS_SET_GID, .uid = 7, .gid = 8},
			   mode = {.set = VFS_SET_MODE, .mode = 0640};
	uint64_t id = vfs_handle_id(s->f->h);
	struct vfs_attr a;
	enum vs_err err = vfs_setattr(s->f->fs, &s->c, id, &times, &a);

	if (!err)
		err = vfs_setattr(s->f->fs, &s->c, id, &owner, &a);
	if (err)
		return err;
	if (!strcmp(s->word[2], "tar"))
		return vfs_setattr(s->f->fs, &s->c, id, &mode, &a);
	return vfs_setxattr(s->f->fs, &s->c, id, bytes_of(ACL_ACCESS, strlen(ACL_ACCESS)),
			    bytes_of(acl, sizeof acl - 1), 0);
}

static enum vs_err do_lock(struct scene *s)
{
	struct object_lock l = {.write = !strcmp(s->word[0], "lock"),
				.owner = (uint64_t)(s->f - s->file),
				.end = UINT64_MAX};

	if (!strcmp(s->word[0], "unlock"))
		return vfs_unlock(s->f->fs, &s->c, s->f->h, &l);
	return lock_take_with(s->f->fs, &s->c, s->f->h, &l);
}

/* put and cat: open, one call, close. */
static enum vs_err do_whole(struct scene *s)
{
	bool put = !strcmp(s->word[0], "put");
	enum vs_err err = open_as(s, put ? 'w' : 'r', 'z'), closed;

	if (err)
		return err;
	err = put ? write_run(s, s->word[3]) : read_runs(s, FILE_MAX);
	closed = do_close(s);
	return err ? err : closed;
}

struct search {
	struct scene *s;
	struct vfs_attr found;
	enum vs_err err;
};

static bool search_dir(void *arg, const struct vfs_dirent *d)
{
	struct search *x = arg;

	x->err = vfs_lookup(x->s->fs[x->s->id], d->id, name(x->s, 2), &x->found);
	return x->err == VS_ERR_NOENT;
}

static enum vs_err do_recovered(struct scene *s)
{
	struct fs *fs = s->fs[s->id];
	struct search x = {.s = s, .err = VS_ERR_NOENT};
	enum vs_err err = vfs_readdir(fs, OBJECT_RECOVERED_ROOT, 2, NULL, false, search_dir, &x);

	s->f = &s->file['z' - 'a'];
	*s->f = (struct file){.fs = fs};
	if (!err)
		err = x.err ? x.err : vfs_open(fs, &s->c, x.found.id, 0, &s->f->h);
	if (err)
		return err;
	err = read_runs(s, FILE_MAX);
	vfs_release(fs, s->f->h);
	return err;
}

/* --- scripts --- */

static const struct {
	const char *name;
	enum vs_err (*run)(struct scene *s);
} commands[] = {
	{"sleep", do_sleep},
	{"cut", do_links},
	{"deaf", do_links},
	{"heal", do_links},
	{"kill", do_kill},
	{"start", do_start},
	{"disk", do_disk},
	{"expel", do_expel},
	{"snapshot", do_snapshot},
	{"live", do_live},
	{"segments", do_segments},
	{"rm", do_rm},
	{"truncate", do_truncate},
	{"open", do_open},
	{"sync", do_sync},
	{"flush", do_flush},
	{"release", do_release},
	{"close", do_close},
	{"seek", do_seek},
	{"write", do_write},
	{"read", do_read},
	{"lock", do_lock},
	{"share", do_lock},
	{"unlock", do_lock},
	{"put", do_whole},
	{"cat", do_whole},
	{"rot", do_rot},
	{"copy", do_copy},
	{"block", do_block},
	{"wait", do_wait},
	{"recovered", do_recovered},
	{"lookup", scene_stat},
	{"oldstat", scene_stat},
	{"mount", scene_mount},
	{"settle", scene_settle},
	{"epoch", scene_epoch},
	{"delay", scene_delay},
	{"stat", scene_stat},
	{"mkdir", scene_mkdir},
	{"chmod", scene_chmod},
	{"rename", scene_remove},
	{"rmdir", scene_remove},
	{"list", scene_list},
	{"noacl", scene_noacl},
	{"preserve", do_preserve},
	{"count", do_count},
	{"rounds", do_rounds},
	{"barriers", do_barriers},
	{"mv", scene_remove},
	{"xattr", scene_xattr},
	{"cached", scene_cached},
	{"pause", scene_pause},
	{"flock", scene_flock},
	{"exit", scene_exit},
	{"lag", do_lag},
	{"within", do_within},
	{"appends", do_appends},
	{"mtime", scene_stat},
	{"burst", scene_burst},
};

/* Carry out the command in line; its result is in s->result. */
static void perform(struct scene *s, char *line)
{
	enum vs_err err = VS_ERR_CONFIG;
	char *rest = NULL;

	for (int n = 0; n < WORDS; n++) {
		const char *word = strtok_r(n ? NULL : line, " \t", &rest);

		s->word[n] = word ? word : "";
	}
	s->id = (uint32_t)number(s, 1);
	s->f = s->word[1][0] >= 'a' ? &s->file[s->word[1][0] - 'a'] : NULL;
	s->result[0] = 0;
	for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
		if (!strcmp(commands[i].name, s->word[0]))
			err = commands[i].run(s);
	if (err || !s->result[0])
		snprintf(s->result, sizeof s->result, "%s", vs_err_name(err));
}

struct step {
	struct scene *s;
	const char *path;
	int number;
	char line[LINE_MAX_LEN];
	bool failed;
};

static void *take_step(void *arg)
{
	struct step *t = arg;
	char *arrow = strstr(t->line, "-> ");
	const char *want = arrow ? arrow + 3 : "OK";

	if (arrow)
		*arrow = 0;
	perform(t->s, t->line + (t->line[0] == '&'));
	t->failed = strcmp(t->s->result, want) != 0;
	if (t->failed)
		printf("%s:%d: %s gives %s, not %s\n", t->path, t->number, t->s->word[0],
		       t->s->result, want);
	return NULL;
}

struct background {
	struct step step;
	struct scene scene;
	pthread_t thread;
};

/* Returns whether one of them failed. */
static bool join_all(struct background *all, uint32_t *count)
{
	bool failed = false;

	while (*count) {
		const struct background *b = &all[--*count];

		vs_assert(!pthread_join(b->thread, NULL));
		failed |= b->step.failed;
	}
	return failed;
}

static bool follow(struct scene *s, const char *path)
{
	struct step t = {.s = s, .path = path};
	struct background all[BACKGROUND_MAX];
	FILE *script = fopen(path, "r");
	uint32_t count = 0;

	vs_assert(script);
	while (!t.failed && fgets(t.line, sizeof t.line, script)) {
		t.number++;
		t.line[strcspn(t.line, "\n")] = 0;
		if (t.line[0] == '&') {
			struct background *b = &all[count];

			vs_assert(count < BACKGROUND_MAX);
			*b = (struct background){.step = t, .scene = *s};
			b->scene.pid += ++count;
			b->step.s = &b->scene;
			vs_assert(!pthread_create(&b->thread, NULL, take_step, &b->step));
		} else if (!strcmp(t.line, "join")) {
			t.failed = join_all(all, &count);
		} else if (t.line[0] && t.line[0] != '#') {
			(void)take_step(&t);
		}
	}
	fclose(script);
	return !join_all(all, &count) && !t.failed;
}

static bool run(const void *path, uint64_t seed, volatile uint64_t *at)
{
	struct scene s = {.buf = malloc(FILE_MAX), .pid = 1};
	struct mesh_config mc = {.count = NODES,
				 .timeout_ms = 5000,
				 .absent_ms = 60000,
				 .seed = seed,
				 .up = scene_up,
				 .down = scene_down,
				 .arg = &s};
	bool same;

	(void)at;
	vs_assert(s.buf);
	coop_begin(seed, 30);
	mesh_new_with(&mc, &s.m);
	for (uint32_t id = 1; id <= NODES; id++)
		vs_assert(vfs_fresh(s.fs[id]) == VS_OK);
	vs_assert(node_transfer_leadership(replica_node(mesh_replica(s.m, 1)), 1) == VS_OK);
	same = follow(&s, path);
	mesh_free(s.m);
	scene_free_kernels(&s);
	free(s.buf);
	return same;
}

static void scenario(void **path)
{
	assert_true(apart(run, *path, 1, SCHEDULES, false, NULL, NULL));
}

int main(void)
{
	struct CMUnitTest *tests;
	glob_t files;
	int failed;

	vs_assert(!glob("tests/scenario/*.txt", 0, NULL, &files));
	tests = calloc(files.gl_pathc, sizeof *tests);
	vs_assert(tests);
	for (size_t i = 0; i < files.gl_pathc; i++)
		tests[i] = (struct CMUnitTest){.name = files.gl_pathv[i],
					       .test_func = scenario,
					       .initial_state = files.gl_pathv[i]};
	cmocka_set_test_filter(getenv("VS_CASE"));
	failed = _cmocka_run_group_tests("scenarios", tests, files.gl_pathc, NULL, NULL);
	free(tests);
	globfree(&files);
	return failed;
}
