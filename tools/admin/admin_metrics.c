/*
 * veristore-admin metrics: the figures in the text format of Prometheus
 * (prometheus.io/docs/instrumenting/exposition_formats), named as its
 * conventions say: base units, counters end in _total.
 */
#include "tools/admin/admin_ops.h"
#include "tools/admin/admin_options.h"

#include <inttypes.h>
#include <stdio.h>

enum scale { ONE, MICRO, NANO };

static const struct metric {
	const char *name;
	const char *type;
	const char *field; /* of the answer to "status" */
	enum scale scale;  /* to the base unit */
	const char *help;
} metrics[] = {
	{"uptime_seconds", "gauge", "uptime_s", ONE, "Time since the daemon started."},
	{"term", "gauge", "term", ONE, "Term of the log."},
	{"last_index", "gauge", "last_index", ONE, "Last index ordered."},
	{"committed_index", "gauge", "committed_index", ONE, "Last index committed."},
	{"applied_index", "gauge", "applied_index", ONE, "Last index applied."},
	{"checkpoint_index", "gauge", "checkpoint_index", ONE, "Index of the last checkpoint."},
	{"checkpoints_total", "counter", "checkpoints", ONE, "Checkpoints taken."},
	{"log_size_bytes", "gauge", "log_bytes", ONE, "Size of the log."},
	{"live_bytes", "gauge", "live_bytes", ONE, "File data in use."},
	{"garbage_bytes", "gauge", "garbage_bytes", ONE, "File data not yet freed."},
	{"used_bytes", "gauge", "used_bytes", ONE, "Space in use."},
	{"free_bytes", "gauge", "free_bytes", ONE, "Space that can still be written."},
	{"inodes", "gauge", "inodes", ONE, "Files, directories and other objects."},
	{"open_files", "gauge", "open_files", ONE, "Files open in the mount."},
	{"cache_bytes", "gauge", "cache_bytes", ONE, "Tree pages in memory."},
	{"cache_hits_total", "counter", "cache_hits", ONE, "Tree pages found in memory."},
	{"cache_misses_total", "counter", "cache_misses", ONE, "Tree pages read from disk."},
	{"dirty_bytes", "gauge", "dirty_bytes", ONE, "File data not yet stored."},
	{"dirty_limit_bytes", "gauge", "dirty_limit_bytes", ONE, "Limit of dirty_bytes."},
	{"commits_total", "counter", "commits", ONE, "Commits of file data."},
	{"commit_errors_total", "counter", "commit_errors", ONE, "Commits that failed."},
	{"fsyncs_total", "counter", "fsyncs", ONE, "Syncs of the log."},
	{"fsync_p50_seconds", "gauge", "fsync_p50_us", MICRO, "Median of the last syncs."},
	{"fsync_p99_seconds", "gauge", "fsync_p99_us", MICRO, "99th percentile of the last syncs."},
	{"fsync_max_seconds", "gauge", "fsync_max_us", MICRO, "Longest sync since the start."},
	{"written_bytes_total", "counter", "written_bytes", ONE, "Bytes written to the log."},
	{"scrub_errors", "gauge", "scrub_errors", ONE, "Damaged pieces the last scrub found."},
	{"mended_chunks_total", "counter", "mended_chunks", ONE,
	 "Damaged pieces replaced from another node."},
	{"scrub_finished_timestamp_seconds", "gauge", "scrub_finished_s", ONE,
	 "When the last scrub ended, 0 for never."},
};

static double scaled(uint64_t v, enum scale s)
{
	return s == MICRO ? (double)v / 1e6 : s == NANO ? (double)v / 1e9 : (double)v;
}

static void print_head(const char *name, const char *type, const char *help)
{
	printf("# HELP veristore_%s %s\n# TYPE veristore_%s %s\n", name, help, name, type);
}

static void print_state(const struct admin_frame *f)
{
	static const char *const states[] = {"healthy", "degraded", "read-only", "unavailable"};
	struct admin_field state;

	admin_text(f, "state", &state);
	print_head("state", "gauge", "1 for the state the store is in.");
	for (size_t i = 0; i < sizeof states / sizeof *states; i++)
		printf("veristore_state{state=\"%s\"} %d\n", states[i],
		       !strcmp(state.text, states[i]));
}

/* Limits of the buckets: powers of two, where those of hist.h end too, from 16 us to 17 s. */
static void print_latency(const struct admin_ops *ops)
{
	print_head("operation_duration_seconds", "histogram",
		   "Time from a request of the kernel to its answer.");
	for (unsigned kind = 0; kind < OPSTATS_KINDS; kind++) {
		const char *name = opstats_name((enum opstats_kind)kind);
		const struct hist *h = &ops->latency[kind];
		uint64_t below = 0;
		unsigned b = 0;

		for (unsigned e = 14; e <= 34; e += 2) {
			for (; b < (e - 2) * 8; b++)
				below += atomic_load(&h->bucket[b]);
			printf("veristore_operation_duration_seconds_bucket{operation=\"%s\","
			       "le=\"%.9g\"} %" PRIu64 "\n",
			       name, (double)((uint64_t)1 << e) / 1e9, below);
		}
		printf("veristore_operation_duration_seconds_bucket{operation=\"%s\",le=\"+Inf\"} "
		       "%" PRIu64 "\n",
		       name, atomic_load(&h->count));
		printf("veristore_operation_duration_seconds_sum{operation=\"%s\"} %.9f\n", name,
		       scaled(atomic_load(&h->sum), NANO));
		printf("veristore_operation_duration_seconds_count{operation=\"%s\"} %" PRIu64 "\n",
		       name, atomic_load(&h->count));
	}
}

enum admin_exit admin_metrics(struct admin_client *c, int argc, char **argv)
{
	static struct admin_ops ops;
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "metrics", &rc))
		return rc;
	admin_request_init(&r, "ops", false);
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	admin_ops_of(&f, &ops);
	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	print_state(&f);
	for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
		const struct metric *m = &metrics[i];

		print_head(m->name, m->type, m->help);
		printf("veristore_%s %.17g\n", m->name,
		       scaled(admin_number(&f, m->field), m->scale));
	}
	print_latency(&ops);
	return ADMIN_OK;
}
