/*
 * test_tools_runbook: the causes of docs/runbook.md that real nodes cannot be held in.  Each case
 * causes the fault on simulated nodes, reads the daemon's status, follows the advice with the
 * daemon's commands, and expects health and files to return.
 */
#include "consensus/cluster/datadir.h"
#include "fs/ops/ops.h"
#include "tests/lib/coop.h"
#include "tests/lib/diverge.h"
#include "tests/lib/mesh.h"
#include "tools/control/admin_commands.h"
#include "tools/control/wire/admin_proto.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define NODES 3u
#define FILE_LEN 8000u
#define SEGMENT_LEN (1u << 20)
#define TIMEOUT_S 300u /* of simulated time */

static struct {
	struct mesh *m;
	uint32_t count;
	struct admin_commands daemon[NODES + 1];
	enum vs_err failure[NODES + 1];
	uint32_t rebuilds[NODES + 1];
	uint8_t reply_bytes[64u << 10];
	struct bytes reply; /* to the last command */
} g;

/* --- nodes --- */

static void up(void *arg, uint32_t id)
{
	struct admin_commands *d = &g.daemon[id];
	struct fs_config config = {.replica = mesh_replica(g.m, id), .dirty_bytes = FS_DIRTY_MIN};

	(void)arg;
	d->replica = config.replica;
	d->store = replica_store(d->replica);
	d->data_dir = d->mountpoint = "";
	replica_set_read_only(d->replica, d->read_only);
	OK(fs_new(&config, &d->fs));
}

static void down(void *arg, uint32_t id)
{
	(void)arg;
	(void)fs_free(g.daemon[id].fs);
}

static void failed(void *arg, uint32_t id, enum vs_err err)
{
	(void)arg;
	g.failure[id] = err;
}

static void news(void *arg, uint32_t id, const char *text)
{
	(void)arg;
	g.rebuilds[id] += strstr(text, "rebuilding this node") != NULL;
	if (getenv("TRACE"))
		printf("%8.3f node %u: %s\n", (double)coop_now_ns() / 1e9, id, text);
}

/* Let time pass, and replace stores as the daemon does. */
static void run(uint32_t seconds)
{
	while (seconds--) {
		coop_sleep(1);
		for (uint32_t id = 1; id <= g.count; id++)
			if (mesh_is_up(g.m, id) && mesh_wants_renewal(g.m, id))
				mesh_renew(g.m, id);
	}
}

/* --- commands --- */

static bool go_on(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	return true;
}

static enum vs_err command(uint32_t id, const char *name)
{
	struct writer w = writer_of(g.reply_bytes, sizeof g.reply_bytes);
	const struct admin_command *c = vs_admin_commands;
	char why[ADMIN_WHY_MAX] = "";
	enum vs_err err;

	while (strcmp(c->name, name) != 0)
		c++;
	err = c->run(&g.daemon[id], bytes_of(NULL, 0), &(struct vs_progress){go_on, NULL}, &w, why);
	g.reply = bytes_of(w.p, w.len);
	return err;
}

static bool reply_has(const char *key, const char *text)
{
	struct admin_field field;

	return !admin_find(g.reply, key, ADMIN_TEXT, &field) && strstr(field.text, text);
}

/* The key of a field such as problem2_cause; valid until the next call. */
static const char *numbered(const char *prefix, uint32_t number, const char *suffix)
{
	static char key[ADMIN_NAME_MAX];

	snprintf(key, sizeof key, "%s%u%s", prefix, number, suffix);
	return key;
}

static bool reports(uint32_t id, const char *cause, const char *advice)
{
	OK(command(id, "status"));
	for (uint32_t n = 1; reply_has(numbered("problem", n, "_cause"), ""); n++)
		if (reply_has(numbered("problem", n, "_cause"), cause) &&
		    reply_has(numbered("problem", n, "_advice"), advice))
			return true;
	return false;
}

static void fail_with_status(uint32_t id, const char *expected)
{
	struct admin_field field;

	fail_msg("node %u: expected %s: %s", id, expected,
		 admin_find(g.reply, "reason", ADMIN_TEXT, &field) ? "healthy" : field.text);
}

static void expect_report(uint32_t id, const char *state, const char *cause, const char *advice)
{
	if (!reports(id, cause, advice) || !reply_has("state", state))
		fail_with_status(id, cause);
}

/* --- files --- */

/* Each file begins with its name. */
static void content_of(const char *name, char content[FILE_LEN])
{
	memset(content, '.', FILE_LEN);
	snprintf(content, FILE_LEN, "content of %s", name);
}

static enum vs_err write_file(uint32_t id, const char *name)
{
	struct fs *fs = g.daemon[id].fs;
	struct vfs_call call = {0};
	char content[FILE_LEN];
	struct vfs_handle *h;
	struct vfs_attr attr;
	enum vs_err err = vfs_create(fs, &call, OBJECT_ROOT, bytes_of(name, strlen(name)), 0644,
				     VFS_OPEN_WRITE, &h, &attr);

	if (err)
		return err;
	content_of(name, content);
	err = vfs_write(fs, &call, h, 0, content, FILE_LEN, false);
	if (!err)
		err = vfs_flush(fs, &call, h);
	vfs_release(fs, h);
	return err;
}

static void expect_file(uint32_t id, const char *name)
{
	struct fs *fs = g.daemon[id].fs;
	char want[FILE_LEN], have[FILE_LEN];
	struct vfs_call call = {0};
	struct vfs_handle *h;
	struct vfs_attr attr;
	size_t len;

	OK(replica_barrier(g.daemon[id].replica));
	OK(vfs_lookup(fs, OBJECT_ROOT, bytes_of(name, strlen(name)), &attr));
	OK(vfs_open(fs, &call, attr.id, 0, &h));
	OK(vfs_read(fs, h, 0, have, FILE_LEN, &len));
	vfs_release(fs, h);
	content_of(name, want);
	assert_int_equal(len, FILE_LEN);
	assert_memory_equal(have, want, FILE_LEN);
}

/* Flip a byte of each occurrence of text in the node's log, or the header of its segment. */
static void damage(uint32_t id, const char *text, bool segment_header)
{
	struct env_mem *disk = mesh_disk(g.m, id);
	char *segment = malloc(SEGMENT_LEN), name[32];
	uint32_t count = 0;

	assert_non_null(segment);
	OK(replica_barrier(g.daemon[id].replica));
	for (uint32_t slot = 0; slot < 64; slot++) {
		const char *at = segment, *end;

		snprintf(name, sizeof name, "log/%08x", slot);
		end = segment + env_mem_peek(disk, name, segment, SEGMENT_LEN, 0);
		while ((at = memmem(at, (size_t)(end - at), text, strlen(text)))) {
			count += env_mem_flip(disk, name,
					      segment_header ? 16 : (uint64_t)(at - segment), 0x10);
			at = segment_header ? end : at + 1;
		}
	}
	free(segment);
	assert_int_not_equal(count, 0);
}

/* --- the course of a case --- */

/* All nodes have the file "precious".  Node 1 leads, and keeps its log for absent_ms. */
static void begin(uint64_t seed, uint32_t count, uint32_t absent_ms)
{
	const struct mesh_config config = {.count = count,
					   .seed = seed,
					   .timeout_ms = 10000,
					   .absent_ms = absent_ms,
					   .segment_bytes = SEGMENT_LEN,
					   .scrubs = true,
					   .heals = true,
					   .up = up,
					   .down = down,
					   .failed = failed,
					   .news = news};

	memset(&g, 0, sizeof g);
	g.count = count;
	coop_begin(seed, 30);
	mesh_new_with(&config, &g.m);
	for (uint32_t id = 1; id <= count; id++)
		OK(replica_barrier(g.daemon[id].replica));
	OK(node_transfer_leadership(replica_node(g.daemon[1].replica), 1));
	OK(write_file(1, "precious"));
	run(3);
}

/* The first running node that is not healthy; 0: none. */
static uint32_t unhealthy_node(void)
{
	for (uint32_t id = 1; id <= g.count; id++) {
		if (!mesh_is_up(g.m, id))
			continue;
		OK(command(id, "status"));
		if (!reply_has("state", "healthy"))
			return id;
	}
	return 0;
}

static void end_healthy(void)
{
	for (uint32_t s = 0; s < TIMEOUT_S && unhealthy_node(); s++)
		run(1);
	if (unhealthy_node())
		fail_with_status(unhealthy_node(), "health");
	for (uint32_t id = 1; id <= g.count; id++) {
		OK(g.failure[id]);
		if (!mesh_is_up(g.m, id))
			continue;
		expect_file(id, "precious");
		OK(write_file(id, numbered("probe", id, "")));
	}
	mesh_free(g.m);
}

/* --- the causes --- */

static void device_failed(void **state)
{
	(void)state;
	for (uint32_t how = 0; how < 4; how++) {
		const uint32_t id = 1 + how % 2;

		begin(how, NODES, 0);
		env_mem_fail_mask(mesh_disk(g.m, id), how < 2 ? ENV_MEM_SYNC : ENV_MEM_WRITE);
		env_mem_fail_at(mesh_disk(g.m, id), 1, ENV_MEM_FAIL_ON);
		OK(write_file(3, "meanwhile"));
		run(2);
		assert_int_equal(g.failure[id], how < 2 ? VS_ERR_IO_SYNC : VS_ERR_IO_WRITE);
		expect_report(id, "unavailable", "device-failed", "mount again");
		mesh_kill(g.m, id, ENV_MEM_TORN); /* The disk works again after this. */
		g.failure[id] = VS_OK;
		mesh_start(g.m, id);
		run(20);
		expect_file(id, "meanwhile");
		end_healthy();
	}
}

static void io_errors(void **state)
{
	(void)state;
	for (uint32_t id = 1; id <= 2; id++) {
		begin(id, NODES, 0);
		env_mem_fail_mask(mesh_disk(g.m, id), ENV_MEM_LOOK);
		env_mem_fail_at(mesh_disk(g.m, id), 1, ENV_MEM_FAIL_ON);
		run(5);
		expect_report(id, "degraded", "io-errors", "repeat the write");
		assert_false(reports(3, "io-errors", ""));
		env_mem_fail_at(mesh_disk(g.m, id), 0, ENV_MEM_FAIL_NONE);
		OK(write_file(id, "repeated"));
		expect_file(3, "repeated");
		end_healthy();
	}
}

/* The others notice it at the marks that follow these writes. */
static void diverge_node(uint32_t id)
{
	diverge(g.daemon[id].store);
	for (uint32_t n = 0; n < 3; n++) {
		OK(write_file(1, numbered("later", n, "")));
		run(3);
	}
	run(60);
}

static void node_diverged_until_all_nodes_run(void **state)
{
	(void)state;
	for (uint32_t wrong = 1; wrong <= 2; wrong++) {
		begin(wrong, NODES, 600000);
		mesh_stop(g.m, 3);
		diverge_node(wrong);
		expect_report(1, "degraded", "node-diverged", "start all nodes");
		expect_report(2, "unavailable", "node-diverged", "start all nodes");
		assert_true(!g.rebuilds[1] && !g.rebuilds[2]);
		mesh_start(g.m, 3);
		run(60);
		assert_true(g.rebuilds[wrong] == 1 && !g.rebuilds[3 - wrong]);
		end_healthy();
	}
}

/* Two nodes cannot outvote each other, and a third cannot get a snapshot from a wrong leader. */
static void node_diverged_without_a_majority(void **state)
{
	static const struct {
		uint32_t nodes, wrong;
	} rows[] = {{2, 1}, {2, 2}, {3, 1}};

	(void)state;
	for (uint32_t row = 0; row < sizeof rows / sizeof *rows; row++) {
		const uint32_t right = 3 - rows[row].wrong;

		begin(row, rows[row].nodes, 0);
		if (g.count == 3)
			mesh_stop(g.m, 3);
		diverge_node(rows[row].wrong);
		if (g.count == 3)
			mesh_start(g.m, 3);
		run(30);
		expect_report(2, "unavailable", "node-diverged", "force-new-cluster");
		for (uint32_t id = 1; id <= g.count; id++)
			mesh_stop(g.m, id);
		OK(datadir_force_new_cluster(env_mem_env(mesh_disk(g.m, right))));
		mesh_start(g.m, right);
		expect_file(right, "later2");
		end_healthy();
	}
}

/* Returns how many files a scrub of that node named. */
static uint32_t remove_damaged_files(uint32_t id)
{
	struct admin_field file;
	uint32_t n = 0;

	OK(command(id, "scrub"));
	while (!admin_find(g.reply, numbered("damaged_file", n + 1, ""), ADMIN_TEXT, &file)) {
		OK(vfs_unlink(g.daemon[id].fs, &(struct vfs_call){0}, OBJECT_ROOT,
			      bytes_of(file.text, strlen(file.text))));
		n++;
	}
	run(30);
	OK(command(id, "gc"));
	return n;
}

/* A node remembers too few damaged chunks to prove that it lacks all those that the others lack. */
static void rebuild_waiting(void **state)
{
	const uint32_t files = STORE_DAMAGED_MAX + 4;
	uint32_t removed = 0, named;

	(void)state;
	begin(1, NODES, 0);
	for (uint32_t n = 0; n < files; n++)
		OK(write_file(1, numbered("lost", n, "")));
	for (uint32_t id = 1; id <= NODES; id++)
		damage(id, "content of lost", false);
	damage(3, "content of precious", true);
	OK(command(1, "scrub"));
	run(100);
	for (uint32_t id = 1; id <= NODES; id++)
		expect_report(id, "degraded", "rebuild-waiting", "remove the files");
	assert_int_equal(g.rebuilds[3], 0);
	while ((named = remove_damaged_files(1)))
		removed += named;
	assert_int_equal(removed, files);
	run(30);
	assert_int_equal(g.rebuilds[3], 1);
	end_healthy();
}

static void rebuild_held(void **state)
{
	(void)state;
	for (uint32_t id = 1; id <= 2; id++) {
		begin(id, NODES, 0);
		for (uint32_t n = 0; n < SEGMENT_LEN / FILE_LEN; n++)
			OK(write_file(1, numbered("filler", n, "")));
		g.daemon[id].read_only = true;
		replica_set_read_only(g.daemon[id].replica, true);
		damage(id, "content of precious", true);
		OK(command(3, "scrub"));
		run(100);
		for (uint32_t asked = 1; asked <= NODES; asked++) {
			expect_report(asked, "degraded", "rebuild-held", "without ro");
			assert_false(reports(asked, "replica-damaged", ""));
		}
		assert_int_equal(g.rebuilds[id], 0);
		mesh_stop(g.m, id);
		g.daemon[id].read_only = false;
		mesh_start(g.m, id);
		run(30);
		assert_int_equal(g.rebuilds[id] + mesh_heals(g.m), 1);
		end_healthy();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(device_failed),
		cmocka_unit_test(io_errors),
		cmocka_unit_test(node_diverged_until_all_nodes_run),
		cmocka_unit_test(node_diverged_without_a_majority),
		cmocka_unit_test(rebuild_waiting),
		cmocka_unit_test(rebuild_held),
	};

	if (getenv("ONLY"))
		cmocka_set_test_filter(getenv("ONLY"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
