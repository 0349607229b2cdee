/* veristore-admin scrub, gc and restart: verify what is stored; collect garbage; replace the
 * worker. */
#include "tools/admin/admin_client.h"
#include "tools/admin/admin_cluster.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The other nodes, when there are; returns the sum of a field of their results. */
static uint64_t others(const struct admin_frame *f, const char *field, bool print)
{
	static struct admin_field ids;
	uint64_t sum = 0;
	char *at, *id;

	if (!*admin_text(f, "node_ids", &ids))
		return 0;
	for (id = strtok_r(ids.text, " ", &at); id; id = strtok_r(NULL, " ", &at)) {
		uint64_t errors = admin_cluster_number(f, id, "scrub_errors");
		struct admin_field did, obstacle;
		bool done = !strcmp(admin_cluster_text(f, id, "scrub", &did), "done");

		sum += done ? admin_cluster_number(f, id, field) : 0;
		if (print && admin_cluster_number(f, id, "scrub_failed"))
			printf("node %s: not verified: its scrub failed, and its log says why\n",
			       id);
		else if (print && done)
			printf("node %s: %" PRIu64 " errors, %" PRIu64
			       " replaced from another node\n",
			       id, errors, admin_cluster_number(f, id, "scrub_mended"));
		else if (print)
			words_line(stdout, "node %s: not verified: it %s", id,
				   *admin_cluster_text(f, id, "scrub_obstacle", &obstacle)
					   ? obstacle.text
					   : "is unreachable");
	}
	return sum;
}

void admin_damaged_print(const struct admin_frame *f, const char *label)
{
	uint64_t unnamed = admin_number(f, "unnamed_damaged_files");
	struct reader r = reader_of(f->buf, f->len);
	struct admin_field field;

	while (!admin_next(&r, &field))
		if (!strncmp(field.name, "damaged_file", strlen("damaged_file")))
			words_line(stdout, "%s%s", label, field.text);
	if (unnamed)
		printf("%s(and %" PRIu64 " more)\n", label, unnamed);
}

static const char *verdict_of_others(const struct admin_frame *f)
{
	const uint64_t failed = others(f, "scrub_failed", false);

	if (others(f, "scrub_errors", false) > failed)
		return "DAMAGED on another node";
	return failed ? "INCOMPLETE" : "clean";
}

enum admin_exit admin_scrub(struct admin_client *c, int argc, char **argv)
{
	struct admin_field first, note;
	struct admin_frame f;
	char t[HUMAN_MAX];
	enum admin_exit rc = admin_plain(c, argc, argv, &f);
	uint64_t errors;

	if (rc || c->help)
		return rc;
	errors = admin_number(&f, "scrub_errors");
	if (c->json) {
		errors += others(&f, "scrub_errors", false);
		json_fields(stdout, bytes_of(f.buf, f.len));
	} else {
		printf("%s: %" PRIu64 " pages, %" PRIu64 " records, %" PRIu64 " chunks, %s read, ",
		       errors ? "DAMAGED" : verdict_of_others(&f), admin_number(&f, "scrub_pages"),
		       admin_number(&f, "scrub_records"), admin_number(&f, "scrub_chunks"),
		       human_bytes(admin_number(&f, "scrub_bytes"), t));
		printf("%" PRIu64 " errors\n", errors);
		if (*admin_text(&f, "scrub_first_error", &first))
			words_line(stdout, "the first: %s", first.text);
		admin_damaged_print(&f, "damaged file: ");
		errors += others(&f, "scrub_errors", true);
		if (*admin_text(&f, "scrub_note", &note))
			admin_say("note: %s", note.text);
	}
	return errors ? ADMIN_FAILED : ADMIN_OK;
}

enum admin_exit admin_gc(struct admin_client *c, int argc, char **argv)
{
	struct admin_frame f;
	char a[HUMAN_MAX], b[HUMAN_MAX];
	enum admin_exit rc = admin_plain(c, argc, argv, &f);

	if (rc || c->help)
		return rc;
	if (c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else
		printf("%" PRIu64 " contents collected, %" PRIu64
		       " chunks freed, %s in all (%" PRIu64 " had leaked); %" PRIu64
		       " segments cleaned, %s moved\n",
		       admin_number(&f, "contents"), admin_number(&f, "chunks_freed"),
		       human_bytes(admin_number(&f, "freed_bytes"), a),
		       admin_number(&f, "leaked_chunks"), admin_number(&f, "segments_cleaned"),
		       human_bytes(admin_number(&f, "moved_bytes"), b));
	return ADMIN_OK;
}

#define START_POLL_MS 50u
#define START_MS 300000u /* a member may have to replay its log and catch up */

static enum admin_exit call(struct admin_client *c, const char *command, struct admin_frame *out)
{
	struct admin_request r;

	admin_request_init(&r, command, false);
	return admin_call(c, &r, out);
}

/* The reply is empty while there is no worker. */
static bool is_starting(const struct admin_frame *status)
{
	struct admin_field cause;

	return !admin_number(status, "supervisor_pid") &&
	       (!status->len || !strcmp(admin_text(status, "cause", &cause), "starting"));
}

/* Ask until a worker serves.  One that names an obstacle gets only the time for a reply. */
static enum admin_exit await_worker(struct admin_client *c, uint32_t limit_ms, const char *failure,
				    struct admin_frame *status)
{
	struct admin_field reason;

	for (uint32_t waited_ms = 0;; waited_ms += START_POLL_MS) {
		const enum admin_exit rc = call(c, "status", status);

		if (rc || !is_starting(status))
			return rc;
		if (status->len &&
		    waited_ms >= (admin_number(status, "awaits_keys") ? c->timeout_ms : limit_ms)) {
			admin_say("the restart of %s %s: %s", c->path, failure,
				  admin_text(status, "reason", &reason));
			return ADMIN_FAILED;
		}
		usleep(START_POLL_MS * 1000);
	}
}

static enum admin_exit replace_worker(struct admin_client *c, const struct admin_request *request,
				      const struct admin_frame *before, struct admin_frame *after)
{
	enum admin_exit rc = admin_call(c, request, after);
	struct admin_field version;

	if (!rc)
		rc = await_worker(c, c->restart_ms, "has not finished", after);
	if (rc)
		return rc;
	if (admin_number(after, "worker_crashes") != admin_number(before, "worker_crashes") ||
	    admin_number(after, "worker_restarts") == admin_number(before, "worker_restarts")) {
		admin_say("the installed program did not take over %s; version %s goes on with the "
			  "previous options, and its log has the cause",
			  c->path, admin_text(after, "version", &version));
		return ADMIN_FAILED;
	}
	if (admin_number(after, "worker_lost_files"))
		admin_say("warning: %" PRIu64
			  " open files have lost data or locks; the log has the cause",
			  admin_number(after, "worker_lost_files"));
	return ADMIN_OK;
}

enum admin_exit admin_restart(struct admin_client *c, int argc, char **argv)
{
	const bool reloads = !strcmp(argv[0], "reload");
	const char *options = NULL;
	bool force = false, reset = false;
	const struct admin_option own[] = {{.name = "force", .flag = &force},
					   {.name = reloads ? "options" : NULL, .text = &options},
					   {.name = "reset", .flag = &reset},
					   {0}};
	struct admin_request request;
	struct admin_frame before, after;
	struct admin_field version;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 0, 0,
			reloads ? "reload [-o OPTIONS [--reset]] [--force]" : "restart [--force]",
			&rc))
		return rc;
	if (reset && !options) {
		admin_say("--reset needs the new list of options, with -o");
		return ADMIN_USAGE;
	}
	if (options && strlen(options) > ADMIN_TEXT_MAX) {
		admin_say("the mount options are longer than %u bytes", ADMIN_TEXT_MAX);
		return ADMIN_USAGE;
	}
	rc = await_worker(c, c->timeout_ms, "cannot begin", &before);
	if (rc)
		return rc;
	admin_request_init(&request, "restart", false);
	if (force)
		admin_put_number(&request.w, "force", 1);
	if (reset)
		admin_put_number(&request.w, "reset", 1);
	if (options)
		admin_put_text(&request.w, "options", options);
	if (c->identity || !admin_number(&before, "supervisor_pid")) {
		if (options || c->identity) /* its refusal names the cause */
			return admin_call(c, &request, &after);
		admin_say("cannot restart %s: it was not mounted with the option supervise",
			  c->path);
		return ADMIN_FAILED;
	}
	c->restart_ms = c->has_timeout ? c->timeout_ms : START_MS;
	c->supervisor_fd =
		(int)syscall(SYS_pidfd_open, (pid_t)admin_number(&before, "supervisor_pid"), 0);
	rc = replace_worker(c, &request, &before, &after);
	if (c->supervisor_fd >= 0)
		close(c->supervisor_fd);
	if (rc)
		return rc;
	admin_text(&after, "version", &version);
	if (c->json)
		json_line(stdout, json_pack("{s:b,s:s}", "ok", true, "version", version.text));
	else
		printf("restarted as version %s\n", version.text);
	return ADMIN_OK;
}
