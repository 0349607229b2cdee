/*
 * veristore-admin status: a page a person can read, or JSON; and health: one
 * line and an exit status for scripts.
 */
#include "tools/admin/admin_cluster.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/serve_status.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define WATCH_S 2u

static void print_problem(const struct admin_frame *f, const char *prefix)
{
	char name[ADMIN_NAME_MAX];
	struct admin_field a;

	snprintf(name, sizeof name, "%sreason", prefix);
	if (*admin_text(f, name, &a))
		words_line(stdout, "  because  %s", a.text);
	snprintf(name, sizeof name, "%sadvice", prefix);
	if (*admin_text(f, name, &a))
		words_line(stdout, "  to do    %s", a.text);
}

static bool is_client(const struct admin_frame *f)
{
	struct admin_field role;

	return !strcmp(admin_text(f, "role", &role), "client");
}

static void print_state(const struct admin_frame *f)
{
	uint64_t problems = admin_number(f, "problems");
	struct admin_field a, b;
	const char *mountpoint;
	char prefix[32];

	printf("%s", admin_text(f, "state", &a));
	mountpoint = admin_text(f, "mountpoint", &b);
	words_line(stdout, "  %s%s%s", admin_text(f, is_client(f) ? "source" : "data_dir", &a),
		   *mountpoint ? " on " : "", mountpoint);
	for (unsigned i = 1; i <= problems; i++) {
		snprintf(prefix, sizeof prefix, "problem%u_", i);
		print_problem(f, prefix);
	}
	if (*admin_text(f, "warning", &a))
		words_line(stdout, "  warning  %s", a.text);
	if (*admin_text(f, "note", &a))
		words_line(stdout, "  note     %s", a.text);
}

static void print_daemon(const struct admin_frame *f)
{
	struct admin_field a;
	char t[HUMAN_MAX];

	printf("\n  daemon       version %s, ", admin_text(f, "version", &a));
	printf("process %" PRIu64 ", up %s, ", admin_number(f, "pid"),
	       human_seconds(admin_number(f, "uptime_s"), t));
	printf("durability %s\n", admin_text(f, "durability", &a));
}

static void print_node(const struct admin_frame *f)
{
	uint64_t last = admin_number(f, "last_index"), applied = admin_number(f, "applied_index");
	struct admin_field a;
	char t[HUMAN_MAX];

	print_daemon(f);
	printf("  role         %s, term %" PRIu64 "\n", admin_text(f, "role", &a),
	       admin_number(f, "term"));
	printf("  indexes      last %" PRIu64 ", committed %" PRIu64 ", applied %" PRIu64
	       " (%" PRIu64 " behind)\n",
	       last, admin_number(f, "committed_index"), applied,
	       last > applied ? last - applied : 0);
	printf("  checkpoints  %" PRIu64 ", the last at index %" PRIu64 " took %s\n",
	       admin_number(f, "checkpoints"), admin_number(f, "checkpoint_index"),
	       human_ns(admin_number(f, "last_checkpoint_ns"), t));
}

static void print_disk(const struct admin_frame *f)
{
	char a[HUMAN_MAX], b[HUMAN_MAX];

	printf("  fsync        p50 %s", human_ns(admin_number(f, "fsync_p50_us") * 1000, a));
	printf(", p99 %s", human_ns(admin_number(f, "fsync_p99_us") * 1000, a));
	printf(", max %s; ", human_ns(admin_number(f, "fsync_max_us") * 1000, a));
	printf("%.1f records per sync\n", (double)admin_number(f, "fsync_batch_mean") / 1000);
	printf("  log          %s in %" PRIu64 " segments, %" PRIu64 " more free\n",
	       human_bytes(admin_number(f, "log_bytes"), a), admin_number(f, "log_segments"),
	       admin_number(f, "free_segments"));
	printf("  data         %s live, %s garbage", human_bytes(admin_number(f, "live_bytes"), a),
	       human_bytes(admin_number(f, "garbage_bytes"), b));
	if (admin_number(f, "garbage_contents"))
		printf(", %" PRIu64 " contents to be collected",
		       admin_number(f, "garbage_contents"));
	printf("\n  space        %s used, %s free", human_bytes(admin_number(f, "used_bytes"), a),
	       human_bytes(admin_number(f, "free_bytes"), b));
	if (admin_number(f, "runway_s"))
		printf("; %s more each hour: full in %s",
		       human_bytes(admin_number(f, "growth_bytes_per_hour"), a),
		       human_seconds(admin_number(f, "runway_s"), b));
	putchar('\n');
}

static void print_s3(const struct admin_frame *f)
{
	struct admin_field url, names;

	if (*admin_text(f, "s3_endpoint", &url))
		printf("  s3           %s, %" PRIu64 " connections; %" PRIu64 " requests, %" PRIu64
		       " denied, %" PRIu64 " failed\n",
		       url.text, admin_number(f, "s3_connections"), admin_number(f, "s3_requests"),
		       admin_number(f, "s3_denied"), admin_number(f, "s3_server_errors"));
	if (*admin_text(f, "s3_public_buckets", &names))
		words_line(stdout, "  public       %s", names.text);
	if (*admin_text(f, "s3_buckets_needing_policy", &names))
		words_line(stdout,
			   "  need policy  %s (public-read no longer makes their objects public)",
			   names.text);
}

static void print_old_clients(const struct admin_frame *f)
{
	uint64_t left = admin_number(f, "old_clients");
	struct reader r = reader_of(f->buf, f->len);
	struct admin_field field;

	while (left && !admin_next(&r, &field)) {
		if (field.kind == ADMIN_TEXT && !strncmp(field.name, "old_client", 10)) {
			words_line(stdout, "  old client   %s runs release 0.5.0", field.text);
			left--;
		}
	}
	if (left)
		printf("  old client   (and %" PRIu64 " more)\n", left);
}

static void print_clients(const struct admin_frame *f)
{
	if (admin_number(f, "clients") || admin_number(f, "served_requests"))
		printf("  clients      %" PRIu64 " in the cluster, %" PRIu64
		       " connected here; %" PRIu64 " requests, %" PRIu64 " refused\n",
		       admin_number(f, "clients"), admin_number(f, "clients_connected"),
		       admin_number(f, "served_requests"),
		       admin_number(f, "served_refused_requests"));
}

static void print_buffers(const struct admin_frame *f)
{
	char a[HUMAN_MAX], b[HUMAN_MAX];

	printf("  dirty        %s of %s\n", human_bytes(admin_number(f, "dirty_bytes"), a),
	       human_bytes(admin_number(f, "dirty_limit_bytes"), b));
	if (admin_number(f, "read_ahead_bytes"))
		printf("  read-ahead   %s\n", human_bytes(admin_number(f, "read_ahead_bytes"), a));
}

static void print_memory(const struct admin_frame *f)
{
	char a[HUMAN_MAX], b[HUMAN_MAX];

	printf("  inodes       %s, %" PRIu64 " open files\n",
	       human_count(admin_number(f, "inodes"), a), admin_number(f, "open_files"));
	printf("  cache        %s of %s, ", human_bytes(admin_number(f, "cache_bytes"), a),
	       human_bytes(admin_number(f, "cache_limit_bytes"), b));
	printf("%.1f %% hits\n", (double)admin_number(f, "cache_hit_percent") / 1000);
	print_buffers(f);
}

static void print_scrub(const struct admin_frame *f)
{
	struct admin_field a;
	char t[HUMAN_MAX];

	printf("  last scrub   %s", human_time(admin_number(f, "scrub_finished_s"), t));
	if (admin_number(f, "scrub_finished_s"))
		printf(", %s read, %" PRIu64 " errors",
		       human_bytes(admin_number(f, "scrub_bytes"), t),
		       admin_number(f, "scrub_errors"));
	if (*admin_text(f, "scrub_first_error", &a))
		words_line(stdout, "; the first: %s", a.text);
	else
		putchar('\n');
}

static void print_abandoned(const struct admin_frame *f)
{
	uint64_t left = admin_number(f, "abandoned_files");
	struct reader r = reader_of(f->buf, f->len);
	struct admin_field field;

	while (left && !admin_next(&r, &field)) {
		if (!strncmp(field.name, "abandoned_path", strlen("abandoned_path"))) {
			words_line(stdout, "  abandoned    %s", field.text);
			left--;
		}
	}
	if (left)
		printf("  abandoned    (and %" PRIu64 " more)\n", left);
}

static void print_snapshots(const struct admin_frame *f)
{
	uint64_t count = admin_number(f, "snapshots");
	char t[HUMAN_MAX];

	printf("  snapshots    %" PRIu64, count);
	if (count)
		printf(", the newest from %s", human_time(admin_number(f, "newest_snapshot_s"), t));
	puts(admin_number(f, "snapshot_schedule_failing") ? "; the schedule is failing" : "");
}

static void print_backup(FILE *out, const struct admin_frame *f, const char *label)
{
	char time[HUMAN_MAX], age[HUMAN_MAX];
	struct admin_field field;

	if (admin_find(bytes_of(f->buf, f->len), "last_backup_s", ADMIN_NUMBER, &field))
		return;
	if (field.number)
		fprintf(out, "%sthe last good one is from %s, %s ago\n", label,
			human_time(field.number, time),
			human_seconds(admin_number(f, "backup_age_s"), age));
	else
		fprintf(out, "%sscheduled, but there is no good one yet\n", label);
	if (admin_number(f, "last_verified_backup_s"))
		fprintf(out, "%*sthe last verified one is %s old\n", (int)strlen(label), "",
			human_seconds(admin_number(f, "backup_verified_age_s"), age));
}

static void print_slowest(const struct admin_frame *f)
{
	for (int i = 1; i <= 3; i++) {
		struct admin_field a;
		char name[32], t[HUMAN_MAX], ago[HUMAN_MAX];

		snprintf(name, sizeof name, "slow%d_operation", i);
		if (!*admin_text(f, name, &a))
			return;
		snprintf(name, sizeof name, "slow%d_ns", i);
		printf("  %-12s %s %s", i == 1 ? "slowest" : "", a.text,
		       human_ns(admin_number(f, name), t));
		snprintf(name, sizeof name, "slow%d_inode", i);
		printf(", inode %" PRIu64, admin_number(f, name));
		snprintf(name, sizeof name, "slow%d_ago_s", i);
		printf(", %s ago\n", human_seconds(admin_number(f, name), ago));
	}
}

static void print_waits(const struct admin_frame *f)
{
	for (int i = 1;; i++) {
		char name[32], time[HUMAN_MAX], process[48] = "";
		struct admin_field holder;

		snprintf(name, sizeof name, "wait%d_holder", i);
		if (!*admin_text(f, name, &holder))
			return;
		snprintf(name, sizeof name, "wait%d_pid", i);
		if (admin_number(f, name))
			snprintf(process, sizeof process, "process %" PRIu64 " on ",
				 admin_number(f, name));
		snprintf(name, sizeof name, "wait%d_s", i);
		(void)human_seconds(admin_number(f, name), time);
		snprintf(name, sizeof name, "wait%d_inode", i);
		words_line(stdout, "  waiting      %s at inode %" PRIu64 " for %s%s", time,
			   admin_number(f, name), process, holder.text);
	}
}

static void print_client(const struct admin_frame *f)
{
	char a[HUMAN_MAX], b[HUMAN_MAX];
	struct admin_field text;

	print_daemon(f);
	printf("  role         client, session %s; %" PRIu64 " sessions lost\n",
	       admin_text(f, "session", &text), admin_number(f, "sessions_lost"));
	words_line(stdout, "  member       %snode %" PRIu64 " (%s); %" PRIu64 " connections so far",
		   admin_number(f, "connected") ? "" : "none, last ", admin_number(f, "member"),
		   admin_text(f, "member_addr", &text), admin_number(f, "connections"));
	words_line(stdout, "  cluster      %s", admin_text(f, "members", &text));
	printf("  requests     %" PRIu64 ": %" PRIu64 " fetches, %" PRIu64 " proposals, %" PRIu64
	       " barriers\n",
	       admin_number(f, "requests"), admin_number(f, "fetches"),
	       admin_number(f, "proposals"), admin_number(f, "barriers"));
	printf("  data         %s read, %s written; %" PRIu64 " open files\n",
	       human_bytes(admin_number(f, "data_read_bytes"), a),
	       human_bytes(admin_number(f, "data_written_bytes"), b),
	       admin_number(f, "open_files"));
	printf("  cache        %s of %s; %" PRIu64 " recalls\n",
	       human_bytes(admin_number(f, "cache_bytes"), a),
	       human_bytes(admin_number(f, "cache_limit_bytes"), b), admin_number(f, "recalls"));
	print_buffers(f);
	print_slowest(f);
	print_waits(f);
}

/* The state is also known when there is nobody to ask; the reason is on stderr. */
static void print_unavailable(const struct admin_client *c)
{
	if (c->lacks_descriptors && c->json)
		puts("{\n  \"state\": \"unavailable\",\n  \"attention\": 1,\n"
		     "  \"cause\": \"out-of-resources\"\n}");
	else if (c->lacks_descriptors)
		puts("unavailable: this daemon lacks file descriptors");
	else if (c->json)
		puts("{\n  \"state\": \"unavailable\",\n  \"attention\": 1\n}");
	else
		words_line(stdout, "unavailable  %s", c->path);
}

/* A daemon that refuses the caller says nothing about its state. */
static enum admin_exit ask_status(struct admin_client *c, struct admin_frame *f)
{
	struct admin_request r;
	enum admin_exit rc;

	memset(f, 0, sizeof *f);
	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, f);
	if (rc == ADMIN_UNREACHABLE &&
	    (f->type != ADMIN_ERROR || admin_error_of(bytes_of(f->buf, f->len)) != VS_ERR_ACCES))
		print_unavailable(c);
	return rc;
}

static enum admin_exit once(struct admin_client *c)
{
	struct admin_frame f;
	enum admin_exit rc;

	rc = ask_status(c, &f);
	if (rc)
		return rc;
	if (c->json) {
		json_fields(stdout, bytes_of(f.buf, f.len));
	} else if (!admin_number(&f, "time_s") && admin_number(&f, "problems")) {
		print_state(&f); /* a daemon that is starting has no statistics */
	} else if (is_client(&f)) {
		print_state(&f);
		print_client(&f);
	} else {
		print_state(&f);
		admin_cluster_print(&f);
		print_node(&f);
		print_disk(&f);
		admin_tier_print(&f);
		print_s3(&f);
		print_clients(&f);
		print_old_clients(&f);
		print_memory(&f);
		print_scrub(&f);
		admin_damaged_print(&f, "  damaged file ");
		print_abandoned(&f);
		print_snapshots(&f);
		print_backup(stdout, &f, "  backups      ");
		if (admin_number(&f, "recovered"))
			printf("  recovered    %" PRIu64 " in /.recovered: files saved after a "
			       "crash or replaced by a restore\n",
			       admin_number(&f, "recovered"));
		print_slowest(&f);
		print_waits(&f);
	}
	return admin_number(&f, "attention") ? ADMIN_FAILED : ADMIN_OK;
}

bool admin_pause(const struct admin_client *c, unsigned seconds)
{
	/* short sleeps: a signal may come between the look at stop and the sleep */
	for (unsigned i = 0; i < seconds * 10 && !atomic_load(c->stop); i++)
		usleep(100000);
	return !atomic_load(c->stop);
}

enum admin_exit admin_status(struct admin_client *c, int argc, char **argv)
{
	bool watch = false;
	const struct admin_option own[] = {{"watch", &watch, NULL}, {NULL, NULL, NULL}};
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 0, 0, "status [--watch] [--json]", &rc))
		return rc;
	if (!watch)
		return once(c);
	do {
		if (isatty(STDOUT_FILENO))
			fputs("\033[H\033[2J", stdout);
		rc = once(c);
		/* a reader that went away ends it */
	} while (!fflush(stdout) && rc != ADMIN_INTERRUPTED && admin_pause(c, WATCH_S));
	return ADMIN_OK;
}

enum admin_exit admin_health(struct admin_client *c, int argc, char **argv)
{
	struct admin_field state, reason, note;
	struct admin_frame f;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "health [--json]", &rc))
		return rc;
	rc = ask_status(c, &f);
	if (rc)
		return rc;
	admin_text(&f, "state", &state);
	admin_text(&f, "reason", &reason);
	if (c->json)
		serve_print_health_json(stdout, bytes_of(f.buf, f.len));
	else
		words_line(stdout, "%s%s%s", state.text, *reason.text ? ": " : "", reason.text);
	if (!c->json && *admin_text(&f, "warning", &note) && !fflush(stdout))
		words_line(stderr, "warning: %s", note.text);
	/* Scripts compare the output, and cron mails what goes to stderr. */
	if (!c->json && isatty(STDERR_FILENO) && *admin_text(&f, "note", &note) && !fflush(stdout))
		words_line(stderr, "note: %s", note.text);
	if (!c->json && isatty(STDERR_FILENO) && !fflush(stdout))
		admin_cluster_print_standbys(stderr, &f);
	if (!c->json && isatty(STDERR_FILENO))
		print_backup(stderr, &f, "backups: ");
	return admin_number(&f, "attention") ? ADMIN_FAILED : ADMIN_OK;
}
