/* veristore-admin top: live rates and latencies, by kind of operation, volume, client and key. */
#include "consensus/service/activity_table.h"
#include "engine/base/clock.h"
#include "tools/admin/admin_ops.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/serve_activity.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define COUNT_MAX 1000000u
#define ROWS_SHOWN 10u /* of each group; JSON has all */
#define ROW_FORMAT "%-24s %10s %10s %10s %10s"

/* What the members had counted at one time. */
struct sample {
	uint64_t at_ns;
	uint32_t count;
	struct member_sample {
		uint32_t id;
		bool has_answered;
		struct activity_table table;
	} member[MEMBERS_MAX + 1]; /* a standby adds itself */
};

/* What they counted between two samples. */
struct interval {
	double seconds;
	struct activity_table sum;
	uint32_t missing[MEMBERS_MAX + 1], missing_count;
};

/* --- sampling --- */

static void sample_clear(struct sample *s)
{
	while (s->count)
		activity_table_clear(&s->member[--s->count].table);
}

/* A client knows only the operations of its own mount. */
static void sample_mount(const struct admin_frame *ops, struct sample *out)
{
	struct member_sample *m = &out->member[out->count++];

	m->id = 0;
	m->has_answered = true;
	for (enum opstats_kind kind = 0; kind < OPSTATS_KINDS; kind++) {
		uint64_t *cell = &m->table.latency.cell[(size_t)kind * METER_KIND_CELLS];
		struct admin_field field;
		char sum[32];

		if (admin_find(bytes_of(ops->buf, ops->len), opstats_name(kind), ADMIN_BYTES,
			       &field))
			continue;
		for (size_t b = 0; b < HIST_BUCKETS && b < field.bytes.len / 8; b++)
			cell[b] = get_le64((const uint8_t *)field.bytes.p + 8 * b);
		snprintf(sum, sizeof sum, "%s_sum", opstats_name(kind));
		cell[HIST_BUCKETS] = admin_number(ops, sum);
	}
}

static enum admin_exit sample_members(struct admin_client *c, struct sample *out)
{
	char *tables = NULL;
	size_t len = 0;
	FILE *buffer = open_memstream(&tables, &len);
	enum admin_exit rc = buffer ? admin_ops_copy(c, "activity", buffer) : ADMIN_OK;

	if ((!buffer || fclose(buffer)) && !rc) {
		admin_say("out of memory");
		rc = ADMIN_FAILED;
	}
	for (struct reader r = reader_of(tables, len);
	     !rc && !r.bad && r.off < r.len && out->count <= MEMBERS_MAX; out->count++) {
		struct member_sample *m = &out->member[out->count];

		m->has_answered =
			!activity_table_decode(serve_activity_next(&r, &m->id), &m->table);
	}
	free(tables);
	return rc;
}

static enum admin_exit take(struct admin_client *c, struct sample *out)
{
	struct admin_frame ops;
	const enum admin_exit rc = admin_ops_get(c, &ops);

	sample_clear(out);
	out->at_ns = clock_mono_ns();
	if (rc)
		return rc;
	if (admin_number(&ops, "has_activity"))
		return sample_members(c, out);
	sample_mount(&ops, out);
	return ADMIN_OK;
}

/* A member counts only if it has answered both times, and has not restarted in between. */
static void measure(const struct sample *before, const struct sample *now, struct interval *out)
{
	activity_table_clear(&out->sum);
	out->missing_count = 0;
	out->seconds = (double)(now->at_ns - before->at_ns) / 1e9;
	for (const struct member_sample *m = now->member; m < now->member + now->count; m++) {
		const struct member_sample *old = before->member, *end = old + before->count;

		while (old < end && old->id != m->id)
			old++;
		if (old == end || !old->has_answered || !m->has_answered ||
		    old->table.epoch != m->table.epoch ||
		    activity_table_add_change(&out->sum, &old->table, &m->table))
			out->missing[out->missing_count++] = m->id;
	}
}

/* --- printing --- */

static const char *kind_name(unsigned kind)
{
	if (kind < OPSTATS_KINDS)
		return opstats_name((enum opstats_kind)kind);
	return kind == METER_S3_READ ? "s3-read" : "s3-write";
}

/* Returns the number of all operations. */
static uint64_t print_kinds(const struct interval *in, bool json)
{
	uint64_t all = 0;

	for (unsigned kind = 0; kind < METER_KINDS; kind++) {
		const uint64_t *cell = &in->sum.latency.cell[(size_t)kind * METER_KIND_CELLS];
		char a[HUMAN_MAX], b[HUMAN_MAX], c[HUMAN_MAX];
		struct hist h = {.max = UINT64_MAX};
		uint64_t n = 0, mean;

		for (unsigned i = 0; i < HIST_BUCKETS; i++) {
			h.bucket[i] = cell[i];
			n += cell[i];
		}
		if (!n)
			continue;
		all += n;
		mean = cell[HIST_BUCKETS] / n;
		if (json)
			printf("\"%s\": {\"ops\": %" PRIu64 ", \"mean_ns\": %" PRIu64
			       ", \"p50_ns\": %" PRIu64 ", \"p99_ns\": %" PRIu64 "}, ",
			       kind_name(kind), n, mean, hist_quantile(&h, 500),
			       hist_quantile(&h, 990));
		else
			printf("%-10s %10.0f %10s %10s %10s\n", kind_name(kind),
			       (double)n / in->seconds, human_ns(mean, a),
			       human_ns(hist_quantile(&h, 500), b),
			       human_ns(hist_quantile(&h, 990), c));
	}
	return all;
}

static uint64_t mean_ns(const struct meter_counts *c)
{
	return c->operations ? c->duration_ns / c->operations : 0;
}

/* So that a large transfer is not hidden behind many small requests. */
static uint64_t weight_of(const struct meter_counts *c)
{
	return c->operations + ((c->read_bytes + c->written_bytes) >> 16);
}

static int busiest_first(const void *a, const void *b)
{
	const struct activity_row *x = a, *y = b;
	const uint64_t wx = weight_of(&x->counts), wy = weight_of(&y->counts);

	return wx == wy ? strcmp(x->name, y->name) : (wx < wy) - (wx > wy);
}

static uint64_t per_second(uint64_t count, double seconds)
{
	const double rate = (double)count / seconds + 0.5;

	return rate < (double)UINT64_MAX ? (uint64_t)rate : UINT64_MAX;
}

static void print_group(const struct interval *in, enum activity_group group)
{
	const struct activity_rows *rows = &in->sum.group[group];

	if (!rows->count)
		return;
	printf(ROW_FORMAT "\n", activity_group_name(group), "ops/s", "read/s", "written/s", "mean");
	for (uint32_t i = 0; i < rows->count && i < ROWS_SHOWN; i++) {
		const struct meter_counts *c = &rows->row[i].counts;
		char name[ACTIVITY_NAME_MAX + 3], ops[24], read[HUMAN_MAX], written[HUMAN_MAX],
			mean[HUMAN_MAX];

		/* Indented, so that no name begins a line as an operation does. */
		snprintf(name, sizeof name, "  %s", rows->row[i].name);
		snprintf(ops, sizeof ops, "%" PRIu64, per_second(c->operations, in->seconds));
		words_line(stdout, ROW_FORMAT, name, ops,
			   human_bytes(per_second(c->read_bytes, in->seconds), read),
			   human_bytes(per_second(c->written_bytes, in->seconds), written),
			   human_ns(mean_ns(c), mean));
	}
	if (rows->count > ROWS_SHOWN)
		printf("  and %u more; --json shows all\n", rows->count - ROWS_SHOWN);
	putchar('\n');
}

static void print_text(const struct interval *in)
{
	printf("%-10s %10s %10s %10s %10s\n", "operation", "ops/s", "mean", "p50", "p99");
	printf("%-10s %10.0f\n\n", "all", (double)print_kinds(in, false) / in->seconds);
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++)
		print_group(in, g);
	for (uint32_t i = 0; i < in->missing_count; i++)
		printf("node %u and its clients are missing: it is unreachable, has just started, "
		       "or runs an older release\n\n",
		       in->missing[i]);
}

static void print_json(const struct interval *in)
{
	uint64_t all;

	putchar('{');
	all = print_kinds(in, true);
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++) {
		printf("\"%ss\": [", activity_group_name(g));
		for (uint32_t i = 0; i < in->sum.group[g].count; i++) {
			const struct activity_row *row = &in->sum.group[g].row[i];

			printf("%s{\"name\": ", i ? ", " : "");
			json_text(stdout, row->name);
			printf(", \"ops\": %" PRIu64 ", \"read_bytes\": %" PRIu64
			       ", \"written_bytes\": %" PRIu64 ", \"mean_ns\": %" PRIu64 "}",
			       row->counts.operations, row->counts.read_bytes,
			       row->counts.written_bytes, mean_ns(&row->counts));
		}
		fputs("], ", stdout);
	}
	fputs("\"missing_nodes\": [", stdout);
	for (uint32_t i = 0; i < in->missing_count; i++)
		printf("%s%u", i ? ", " : "", in->missing[i]);
	printf("], \"ops\": %" PRIu64 ", \"seconds\": %.3f}\n", all, in->seconds);
}

/* It sorts the rows, so the table can only be cleared afterwards. */
static void print_interval(struct interval *in, bool json)
{
	for (struct activity_rows *r = in->sum.group; r < in->sum.group + ACTIVITY_GROUPS; r++)
		if (r->count)
			qsort(r->row, r->count, sizeof *r->row, busiest_first);
	if (isatty(STDOUT_FILENO) && !json)
		fputs("\033[H\033[2J", stdout);
	if (json)
		print_json(in);
	else
		print_text(in);
}

enum admin_exit admin_top(struct admin_client *c, int argc, char **argv)
{
	const char *count_text = NULL;
	const struct admin_option own[] = {{"count", NULL, &count_text}, {NULL, NULL, NULL}};
	static struct sample samples[2];
	static struct interval interval;
	uint64_t count = UINT64_MAX;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 0, 0, "top [--count N] [--json]", &rc))
		return rc;
	if (count_text && (!admin_digits(count_text, COUNT_MAX, &count) || !count)) {
		admin_say("--count wants a number from 1 to %u, not %s", COUNT_MAX, count_text);
		return ADMIN_USAGE;
	}
	rc = take(c, &samples[0]);
	for (uint64_t i = 1; !rc && i <= count && admin_pause(c, 1); i++) {
		rc = take(c, &samples[i % 2]);
		if (rc)
			break;
		measure(&samples[(i + 1) % 2], &samples[i % 2], &interval);
		print_interval(&interval, c->json);
		if (fflush(stdout))
			break;
	}
	sample_clear(&samples[0]);
	sample_clear(&samples[1]);
	activity_table_clear(&interval.sum);
	return rc == ADMIN_INTERRUPTED ? ADMIN_OK : rc;
}
