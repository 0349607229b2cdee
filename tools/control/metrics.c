#include "tools/control/metrics.h"

#include "fs/state/opstats.h"
#include "tools/common/words.h"
#include "tools/control/client_report.h"
#include "tools/control/serve_backup_schedule.h"
#include "tools/control/serve_tier.h"
#include "tools/control/statistics.h"
#include "tools/control/wire/admin_proto.h"
#include "tools/health/health.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define DURATION "operation_duration_seconds"

struct metric {
	const char *key, *name, *help;
};

#define SKIP(key, value)
#define ROW(key, value, name, help) {key, name, help},
static const struct metric node_metrics[] = {
	{"attention", "attention", "1 if an operator needs to act."},
	{"node", "node_id", "Id of this node."},
	{"leader", "leader", "Id of the leader, 0 if none is known."},
	{"nodes", "members", "Members of the cluster, without standbys."},
	{"standbys", "standbys", "Standbys of the cluster."},
	{"certificate_expiry_s", "certificate_expiry_timestamp_seconds",
	 "When this node's certificate or its CA expires."},
	{"scrub_errors", "scrub_errors", "Damaged items found by the last scrub."},
	{"scrub_finished_s", "scrub_finished_timestamp_seconds",
	 "When the last scrub ended, 0 for never."},
	STATISTICS(SKIP, ROW) CLUSTER_STATISTICS(SKIP, ROW) TIER_STATISTICS(ROW)
		BACKUP_STATISTICS(ROW) S3_STATISTICS(ROW) CLIENT_REPORT(SKIP, ROW)};

/* From the fields nodeID_KEY. */
static const struct metric peer_metrics[] = {
	{"reachable", "peer_up", "1 if the member is reachable from this node."},
	{"lag", "peer_lag_entries",
	 "Committed entries that the member had not applied at its last report."},
	{"behind", "peer_behind", "1 if the member is more than 5 seconds behind."},
	{"lag_ms", "standby_lag_seconds",
	 "Age of the oldest committed write that the standby lacks."},
	{"lag_bytes", "standby_lag_bytes", "Committed bytes that the standby lacks."},
	{"contact_ms", "peer_last_contact_seconds", "Time since the member's last message."},
	{"free_bytes", "peer_disk_free_bytes", "Free space on the member's disk."},
	{"clients", "peer_clients", "Sessions of clients that are attached to the member."},
};

static bool ends_with(const char *text, const char *suffix)
{
	const char *last = strrchr(text, '_');

	return last && !strcmp(last, suffix);
}

static void write_header(FILE *out, const char *name, const char *type, const char *help)
{
	fprintf(out, "# HELP veristore_%s %s\n# TYPE veristore_%s %s\n", name, help, name, type);
}

static void write_value(FILE *out, const struct metric *m, uint64_t value)
{
	unsigned per_second = ends_with(m->key, "_ms")   ? 1000
			      : ends_with(m->key, "_us") ? 1000000
			      : ends_with(m->key, "_ns") ? 1000000000
							 : 0;

	if (per_second)
		fprintf(out, " %.15g\n", (double)value / per_second);
	else
		fprintf(out, " %" PRIu64 "\n", value);
}

static void write_sample(FILE *out, const struct metric *m, const char *labels, uint64_t value)
{
	fprintf(out, "veristore_%s%s", m->name, labels);
	write_value(out, m, value);
}

static void write_state(FILE *out, struct bytes status)
{
	struct admin_field field;

	if (admin_find(status, "state", ADMIN_TEXT, &field))
		return;
	write_header(out, "state", "gauge", "1 for the current health state.");
	for (enum health_state state = 0; state < HEALTH_STATES; state++)
		fprintf(out, "veristore_state{state=\"%s\"} %d\n", health_state_name(state),
			!strcmp(field.text, health_state_name(state)));
}

static void write_node_metric(FILE *out, struct bytes status, const struct metric *m)
{
	struct admin_field field;

	if (admin_find(status, m->key, ADMIN_NUMBER, &field))
		return;
	write_header(out, m->name, ends_with(m->name, "_total") ? "counter" : "gauge", m->help);
	write_sample(out, m, "", field.number);
}

static void write_peer_metric(FILE *out, struct bytes status, const struct metric *m)
{
	struct admin_field ids, field;
	char key[ADMIN_NAME_MAX], labels[32];
	unsigned long id;

	if (admin_find(status, "node_ids", ADMIN_TEXT, &ids))
		return;
	write_header(out, m->name, "gauge", m->help);
	for (char *p = ids.text; (id = strtoul(p, &p, 10)) != 0;) {
		snprintf(key, sizeof key, "node%lu_%s", id, m->key);
		snprintf(labels, sizeof labels, "{peer=\"%lu\"}", id);
		if (!admin_find(status, key, ADMIN_NUMBER, &field))
			write_sample(out, m, labels, field.number);
	}
}

/* The sum of the first `limit` buckets of an encoded histogram. */
static uint64_t count_below(struct bytes buckets, size_t limit)
{
	uint64_t count = 0;

	for (size_t b = 0; b < limit && b < buckets.len / 8; b++)
		count += get_le64((const uint8_t *)buckets.p + 8 * b);
	return count;
}

/* Bounds from 16 us to 17 s.  They are powers of two, where the buckets of hist.h also end. */
static void write_histogram(FILE *out, struct bytes ops, const char *name)
{
	struct admin_field buckets, sum;
	char key[ADMIN_NAME_MAX];
	uint64_t count;

	snprintf(key, sizeof key, "%s_sum", name);
	if (admin_find(ops, name, ADMIN_BYTES, &buckets) ||
	    admin_find(ops, key, ADMIN_NUMBER, &sum))
		return;
	for (size_t e = 14; e <= 34; e += 2)
		fprintf(out,
			"veristore_" DURATION "_bucket{operation=\"%s\",le=\"%.9g\"} %" PRIu64 "\n",
			name, (double)(UINT64_C(1) << e) / 1e9,
			count_below(buckets.bytes, (e - 2) * 8));
	count = count_below(buckets.bytes, HIST_BUCKETS);
	fprintf(out, "veristore_" DURATION "_bucket{operation=\"%s\",le=\"+Inf\"} %" PRIu64 "\n",
		name, count);
	fprintf(out, "veristore_" DURATION "_sum{operation=\"%s\"} %.9f\n", name,
		(double)sum.number / 1e9);
	fprintf(out, "veristore_" DURATION "_count{operation=\"%s\"} %" PRIu64 "\n", name, count);
}

void metrics_write(FILE *out, struct bytes status, struct bytes ops)
{
	write_state(out, status);
	for (size_t i = 0; i < sizeof node_metrics / sizeof *node_metrics; i++)
		write_node_metric(out, status, &node_metrics[i]);
	for (size_t i = 0; i < sizeof peer_metrics / sizeof *peer_metrics; i++)
		write_peer_metric(out, status, &peer_metrics[i]);
	write_header(out, DURATION, "histogram", "Time from a kernel request to its reply.");
	for (enum opstats_kind kind = 0; kind < OPSTATS_KINDS; kind++)
		write_histogram(out, ops, opstats_name(kind));
}

/* The format has no escape for control characters or invalid UTF-8, so they become the text \xNN.
 */
static void write_label_value(FILE *out, const char *text)
{
	const unsigned char *p = (const unsigned char *)text, *end = p + strlen(text);

	for (unsigned len; p < end; p += len ? len : 1) {
		len = words_printable(p, (size_t)(end - p));
		if (!len)
			fprintf(out, "\\\\x%02x", *p);
		else if (*p == '"' || *p == '\\')
			fprintf(out, "\\%c", *p);
		else
			fwrite(p, 1, len, out);
	}
}

static void write_activity_group(FILE *out, enum activity_group group,
				 const struct activity_rows *rows)
{
	static const char *const prefixes[ACTIVITY_GROUPS] = {"volume", "client", "s3_key"};
	static const struct metric metrics[] = {{"operations", "operations_total", "Operations"},
						{"read_bytes", "read_bytes_total", "Bytes read"},
						{"written_bytes", "written_bytes_total",
						 "Bytes written"},
						{"duration_ns", "operation_seconds_total",
						 "Time spent in operations"}};
	const char *label = activity_group_name(group);

	for (size_t m = 0; rows->count && m < sizeof metrics / sizeof *metrics; m++) {
		char name[64], help[128];

		snprintf(name, sizeof name, "%s_%s", prefixes[group], metrics[m].name);
		snprintf(help, sizeof help, "%s, by %s. The sum of all nodes is the cluster's.",
			 metrics[m].help, label);
		write_header(out, name, "counter", help);
		for (const struct activity_row *r = rows->row; r < rows->row + rows->count; r++) {
			const uint64_t values[] = {r->counts.operations, r->counts.read_bytes,
						   r->counts.written_bytes, r->counts.duration_ns};

			fprintf(out, "veristore_%s{%s=\"", name, label);
			write_label_value(out, r->name);
			fputs("\"}", out);
			write_value(out, &metrics[m], values[m]);
		}
	}
}

void metrics_write_activity(FILE *out, const struct activity_table *t)
{
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++)
		write_activity_group(out, g, &t->group[g]);
}
