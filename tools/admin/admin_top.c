/* veristore-admin top: operations a second and their latency by kind, live. */
#include "tools/admin/admin_ops.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define COUNT_MAX 1000000u

void admin_ops_of(const struct admin_frame *f, struct admin_ops *out)
{
	memset(out, 0, sizeof *out);
	for (unsigned kind = 0; kind < OPSTATS_KINDS; kind++) {
		const char *name = opstats_name((enum opstats_kind)kind);
		struct hist *h = &out->latency[kind];
		struct admin_field field;
		char sum[32];

		if (admin_find(bytes_of(f->buf, f->len), name, ADMIN_BYTES, &field))
			continue;
		for (unsigned b = 0; b < HIST_BUCKETS && 8 * b + 8 <= field.bytes.len; b++) {
			uint64_t n = get_le64((const uint8_t *)field.bytes.p + (size_t)8 * b);

			atomic_store(&h->bucket[b], n);
			atomic_fetch_add(&h->count, n);
		}
		snprintf(sum, sizeof sum, "%s_sum", name);
		atomic_store(&h->sum, admin_number(f, sum));
		atomic_store(&h->max, UINT64_MAX);
	}
}

void admin_ops_between(const struct admin_ops *before, const struct admin_ops *now,
		       struct admin_ops *out)
{
	for (unsigned kind = 0; kind < OPSTATS_KINDS; kind++) {
		const struct hist *a = &before->latency[kind], *b = &now->latency[kind];
		struct hist *h = &out->latency[kind];

		for (unsigned i = 0; i < HIST_BUCKETS; i++)
			atomic_store(&h->bucket[i],
				     atomic_load(&b->bucket[i]) - atomic_load(&a->bucket[i]));
		atomic_store(&h->count, atomic_load(&b->count) - atomic_load(&a->count));
		atomic_store(&h->sum, atomic_load(&b->sum) - atomic_load(&a->sum));
		atomic_store(&h->max, UINT64_MAX);
	}
}

static void print_table(const struct admin_ops *d, double seconds, bool json)
{
	uint64_t all = 0;

	if (!json)
		printf("%-10s %10s %10s %10s %10s\n", "operation", "ops/s", "mean", "p50", "p99");
	for (unsigned kind = 0; kind < OPSTATS_KINDS; kind++) {
		const char *name = opstats_name((enum opstats_kind)kind);
		const struct hist *h = &d->latency[kind];
		uint64_t n = atomic_load(&h->count), mean = n ? atomic_load(&h->sum) / n : 0;
		char a[HUMAN_MAX], b[HUMAN_MAX], c[HUMAN_MAX];

		all += n;
		if (!n)
			continue;
		if (json)
			printf("\"%s\": {\"ops\": %" PRIu64 ", \"mean_ns\": %" PRIu64
			       ", \"p50_ns\": %" PRIu64 ", \"p99_ns\": %" PRIu64 "}, ",
			       name, n, mean, hist_quantile(h, 500), hist_quantile(h, 990));
		else
			printf("%-10s %10.0f %10s %10s %10s\n", name, (double)n / seconds,
			       human_ns(mean, a), human_ns(hist_quantile(h, 500), b),
			       human_ns(hist_quantile(h, 990), c));
	}
	if (json)
		printf("\"ops\": %" PRIu64 ", \"seconds\": %.3f}\n", all, seconds);
	else
		printf("%-10s %10.0f\n\n", "all", (double)all / seconds);
}

static enum admin_exit take(struct admin_client *c, struct admin_ops *out, uint64_t *at_ns)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "ops", false);
	rc = admin_call(c, &r, &f);
	if (!rc)
		admin_ops_of(&f, out);
	*at_ns = opstats_now_ns();
	return rc;
}

enum admin_exit admin_top(struct admin_client *c, int argc, char **argv)
{
	const char *count_text = NULL;
	const struct admin_option own[] = {{"count", NULL, &count_text}, {NULL, NULL, NULL}};
	static struct admin_ops ops[2], between;
	uint64_t at[2], count = UINT64_MAX;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 0, 0, "top [--count N] [--json]", &rc))
		return rc;
	if (count_text && (!admin_digits(count_text, COUNT_MAX, &count) || !count)) {
		admin_say("--count wants a number from 1 to %u, not %s", COUNT_MAX, count_text);
		return ADMIN_USAGE;
	}
	rc = take(c, &ops[0], &at[0]);
	for (uint64_t i = 1; !rc && i <= count && admin_pause(c, 1); i++) {
		rc = take(c, &ops[i % 2], &at[i % 2]);
		if (rc)
			break;
		admin_ops_between(&ops[(i + 1) % 2], &ops[i % 2], &between);
		if (isatty(STDOUT_FILENO) && !c->json)
			fputs("\033[H\033[2J", stdout);
		if (c->json)
			putchar('{');
		print_table(&between, (double)(at[i % 2] - at[(i + 1) % 2]) / 1e9, c->json);
		if (fflush(stdout))
			break;
	}
	return rc == ADMIN_INTERRUPTED ? ADMIN_OK : rc;
}
