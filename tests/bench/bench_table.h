/*
 * bench_table: what was measured, and how it is printed.
 *
 * A row is one kind of work; a variant is one of the things that did it.  The
 * last variant is the subject, the ones before it are what it is compared
 * with.  Every (row, variant) holds one sample per round; printed are the
 * median, the range, and the ratio of the subject's median to each other
 * variant's: above 1 the subject is better, also where less is better.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_TABLE_H
#define VS_TESTS_BENCH_TABLE_H

#include <stdbool.h>
#include <stdio.h>

#define TABLE_VARIANTS_MAX 8u
#define TABLE_ROUNDS_MAX 50u
#define TABLE_ROWS_MAX 64u

enum table_better {
	TABLE_MORE,   /* a rate */
	TABLE_LESS,   /* a duration, an amount */
	TABLE_FIGURE, /* no ratio */
};

/* Rows are static: the table compares pointers and keeps them. */
struct table_row {
	const char *name, *unit;
	enum table_better better;
	const char *cpu_per; /* what the CPU time is divided by; NULL: not shown */
};

struct table;

/* The names are borrowed.  NULL when out of memory. */
struct table *table_new(const char *const *variants, unsigned count);
void table_free(struct table *t);

/* Rows are printed in order of first use; this places one before it has a sample. */
void table_add_row(struct table *t, const struct table_row *row);
/* One sample; cpu_us < 0: not known.  Samples beyond TABLE_ROUNDS_MAX are dropped. */
void table_add(struct table *t, const struct table_row *row, unsigned variant, double value,
	       double cpu_us);
/* The sample of this round is missing, with one sentence why (copied, printed once). */
void table_failed(struct table *t, const struct table_row *row, unsigned variant, const char *why);

void table_print(const struct table *t, bool markdown, FILE *out);
/* Only the values, in narrow columns. */
void table_print_figures(const struct table *t, bool markdown, FILE *out);
/* For several subjects: the values, then a table of each variant's ratio to variant `base`. */
void table_print_relative(const struct table *t, unsigned base, bool markdown, FILE *out);
/*
 * In Markdown: the values, and the ratio of each variant to the best of the last `peer_count`.
 * The first variant is the plain file system, and gets no ratio.
 */
void table_print_with_peers(const struct table *t, unsigned peer_count, FILE *out);

#endif
