#include "tests/bench/bench_table.h"

#include <stdlib.h>
#include <string.h>

#define WHY_MAX 200u
#define CELL_MAX 64u
#define NAME_WIDTH 40
#define CELL_WIDTH 24

struct series {
	unsigned count, cpu_count;
	double value[TABLE_ROUNDS_MAX], cpu_us[TABLE_ROUNDS_MAX];
	unsigned failed;
	char why[WHY_MAX];
};

struct table {
	const char *const *variants;
	unsigned variant_count, row_count;
	const struct table_row *row[TABLE_ROWS_MAX];
	struct series series[TABLE_ROWS_MAX][TABLE_VARIANTS_MAX];
};

struct table *table_new(const char *const *variants, unsigned count)
{
	struct table *t = calloc(1, sizeof *t);

	if (!t)
		return NULL;
	t->variants = variants;
	t->variant_count = count;
	return t;
}

void table_free(struct table *t)
{
	free(t);
}

/* The samples of (row, variant); a new row goes to the end.  NULL: no room. */
static struct series *find(struct table *t, const struct table_row *row, unsigned variant)
{
	unsigned i = 0;

	while (i < t->row_count && t->row[i] != row)
		i++;
	if (i == t->row_count) {
		if (i == TABLE_ROWS_MAX)
			return NULL;
		t->row[t->row_count++] = row;
	}
	return variant < t->variant_count ? &t->series[i][variant] : NULL;
}

void table_add_row(struct table *t, const struct table_row *row)
{
	find(t, row, 0);
}

void table_add(struct table *t, const struct table_row *row, unsigned variant, double value,
	       double cpu_us)
{
	struct series *s = find(t, row, variant);

	if (!s || s->count == TABLE_ROUNDS_MAX)
		return;
	s->value[s->count++] = value;
	if (cpu_us >= 0)
		s->cpu_us[s->cpu_count++] = cpu_us;
}

void table_failed(struct table *t, const struct table_row *row, unsigned variant, const char *why)
{
	struct series *s = find(t, row, variant);

	if (s && !s->failed++)
		snprintf(s->why, sizeof s->why, "%s", why);
}

static int by_value(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

struct summary {
	double median, min, max;
};

static bool summarize(const double *value, unsigned count, struct summary *out)
{
	double v[TABLE_ROUNDS_MAX];

	if (!count)
		return false;
	memcpy(v, value, count * sizeof *v);
	qsort(v, count, sizeof *v, by_value);
	out->median = (v[(count - 1) / 2] + v[count / 2]) / 2;
	out->min = v[0];
	out->max = v[count - 1];
	return true;
}

static const char *number(double v, char buf[CELL_MAX])
{
	if (v >= 1e6)
		snprintf(buf, CELL_MAX, "%.2fM", v / 1e6);
	else if (v >= 1e5)
		snprintf(buf, CELL_MAX, "%.0fk", v / 1e3);
	else if (v >= 1e4)
		snprintf(buf, CELL_MAX, "%.1fk", v / 1e3);
	else
		snprintf(buf, CELL_MAX, "%.*f", v >= 100 ? 0 : v >= 10 ? 1 : 2, v);
	return buf;
}

static void value_cell(const struct series *s, bool markdown, char buf[CELL_MAX])
{
	char a[CELL_MAX], b[CELL_MAX], c[CELL_MAX];
	struct summary m;

	if (!summarize(s->value, s->count, &m))
		snprintf(buf, CELL_MAX, "%s", s->failed ? "failed" : "-");
	else if (markdown || s->count == 1)
		snprintf(buf, CELL_MAX, "%s", number(m.median, a));
	else
		snprintf(buf, CELL_MAX, "%.12s (%.12s..%.12s)", number(m.median, a),
			 number(m.min, b), number(m.max, c));
}

static void ratio_cell(const struct table_row *row, const struct series *subject,
		       const struct series *base, char buf[CELL_MAX])
{
	struct summary s, b;
	double up, down;

	if (row->better == TABLE_FIGURE || !summarize(subject->value, subject->count, &s) ||
	    !summarize(base->value, base->count, &b)) {
		snprintf(buf, CELL_MAX, "-");
		return;
	}
	up = row->better == TABLE_MORE ? s.median : b.median;
	down = row->better == TABLE_MORE ? b.median : s.median;
	if (down > 0)
		snprintf(buf, CELL_MAX, "%.*f", up < down / 10 ? 3 : 2, up / down);
	else
		snprintf(buf, CELL_MAX, "-");
}

static void cpu_cell(const struct table_row *row, const struct series *s, char buf[CELL_MAX])
{
	struct summary m;

	if (row->cpu_per && summarize(s->cpu_us, s->cpu_count, &m))
		number(m.median, buf);
	else
		snprintf(buf, CELL_MAX, "-");
}

static void print_failures(const struct table *t, FILE *out)
{
	for (unsigned r = 0; r < t->row_count; r++)
		for (unsigned v = 0; v < t->variant_count; v++)
			if (t->series[r][v].failed)
				fprintf(out, "%s, %s: failed %u times: %s\n", t->row[r]->name,
					t->variants[v], t->series[r][v].failed,
					t->series[r][v].why);
}

static void print_text(const struct table *t, FILE *out)
{
	unsigned subject = t->variant_count - 1;
	char cell[CELL_MAX];

	fprintf(out, "%-*s %-9s", NAME_WIDTH, "work", "unit");
	for (unsigned v = 0; v < t->variant_count; v++)
		fprintf(out, " %*s", CELL_WIDTH, t->variants[v]);
	for (unsigned v = 0; v < subject; v++)
		fprintf(out, "  x%-12.12s", t->variants[v]);
	fprintf(out, "  CPU us each\n");
	for (unsigned r = 0; r < t->row_count; r++) {
		const struct table_row *row = t->row[r];

		fprintf(out, "%-*s %-9s", NAME_WIDTH, row->name, row->unit);
		for (unsigned v = 0; v < t->variant_count; v++) {
			value_cell(&t->series[r][v], false, cell);
			fprintf(out, " %*s", CELL_WIDTH, cell);
		}
		for (unsigned v = 0; v < subject; v++) {
			ratio_cell(row, &t->series[r][subject], &t->series[r][v], cell);
			fprintf(out, row->cpu_per || v + 1 < subject ? "  %-13s" : "  %s", cell);
		}
		if (row->cpu_per)
			fprintf(out, " ");
		for (unsigned v = 0; row->cpu_per && v < t->variant_count; v++) {
			cpu_cell(row, &t->series[r][v], cell);
			fprintf(out, "%s %s", v ? " /" : "", cell);
		}
		fprintf(out, row->cpu_per ? " per %s\n" : "%s\n", row->cpu_per ? row->cpu_per : "");
	}
}

static void print_markdown(const struct table *t, FILE *out)
{
	unsigned subject = t->variant_count - 1;
	char cell[CELL_MAX];

	fprintf(out, "| work | unit |");
	for (unsigned v = 0; v < t->variant_count; v++)
		fprintf(out, " %s |", t->variants[v]);
	for (unsigned v = 0; v < subject; v++)
		fprintf(out, " x %s |", t->variants[v]);
	fprintf(out, " CPU us each |\n|---|---|");
	for (unsigned v = 0; v < t->variant_count + subject; v++)
		fprintf(out, "---:|");
	fprintf(out, "---|\n");
	for (unsigned r = 0; r < t->row_count; r++) {
		const struct table_row *row = t->row[r];

		fprintf(out, "| %s | %s |", row->name, row->unit);
		for (unsigned v = 0; v < t->variant_count; v++) {
			value_cell(&t->series[r][v], true, cell);
			fprintf(out, " %s |", cell);
		}
		for (unsigned v = 0; v < subject; v++) {
			ratio_cell(row, &t->series[r][subject], &t->series[r][v], cell);
			fprintf(out, " %s |", cell);
		}
		for (unsigned v = 0; row->cpu_per && v < t->variant_count; v++) {
			cpu_cell(row, &t->series[r][v], cell);
			fprintf(out, "%s %s", v ? " /" : "", cell);
		}
		fprintf(out, " |\n");
	}
}

void table_print(const struct table *t, bool markdown, FILE *out)
{
	if (markdown)
		print_markdown(t, out);
	else
		print_text(t, out);
	print_failures(t, out);
	fflush(out);
}

static void print_line(const struct table *t, const char *name, const char *unit,
		       const char *const *cells, bool markdown, FILE *out)
{
	fprintf(out, markdown ? "| %s | %s |" : "%-32s %-7s", name, unit);
	for (unsigned v = 0; v < t->variant_count; v++)
		fprintf(out, markdown ? " %s |" : " %20s", cells[v]);
	fputc('\n', out);
}

/* The ratios to variant *base, or the values if base is NULL. */
static void print_grid(const struct table *t, const unsigned *base, bool markdown, FILE *out)
{
	char text[TABLE_VARIANTS_MAX][CELL_MAX];
	const char *cells[TABLE_VARIANTS_MAX];

	for (unsigned v = 0; v < TABLE_VARIANTS_MAX; v++)
		cells[v] = "---:";
	print_line(t, "work", "unit", t->variants, markdown, out);
	if (markdown)
		print_line(t, "---", "---", cells, markdown, out);
	for (unsigned r = 0; r < t->row_count; r++) {
		const struct table_row *row = t->row[r];

		if (base && row->better == TABLE_FIGURE)
			continue;
		for (unsigned v = 0; v < t->variant_count; v++) {
			if (base)
				ratio_cell(row, &t->series[r][v], &t->series[r][*base], text[v]);
			else
				value_cell(&t->series[r][v], markdown, text[v]);
			cells[v] = text[v];
		}
		print_line(t, row->name, base ? "ratio" : row->unit, cells, markdown, out);
	}
}

void table_print_figures(const struct table *t, bool markdown, FILE *out)
{
	fprintf(out, markdown ? "| %s | %s |" : "%-32s %-7s", "work", "for one");
	for (unsigned v = 0; v < t->variant_count; v++)
		fprintf(out, markdown ? " %s |" : " %12s", t->variants[v]);
	for (unsigned v = 0; markdown && v < t->variant_count; v++)
		fputs(v ? "---:|" : "\n|---|---|---:|", out);
	for (unsigned r = 0; r < t->row_count; r++) {
		const struct table_row *row = t->row[r];

		fprintf(out, markdown ? "\n| %s | %s |" : "\n%-32s %-7s", row->name, row->cpu_per);
		for (unsigned v = 0; v < t->variant_count; v++) {
			char cell[CELL_MAX];

			value_cell(&t->series[r][v], true, cell);
			fprintf(out, markdown ? " %s |" : " %12s", cell);
		}
	}
	fputc('\n', out);
	fflush(out);
}

void table_print_relative(const struct table *t, unsigned base, bool markdown, FILE *out)
{
	print_grid(t, NULL, markdown, out);
	if (t->variant_count > 1) {
		fprintf(out, "\nRelative to \"%s\" (above 1 is faster):\n\n", t->variants[base]);
		print_grid(t, &base, markdown, out);
	}
	print_failures(t, out);
	fflush(out);
}

static const struct series *best_of(const struct table_row *row, const struct series *series,
				    unsigned count)
{
	const struct series *best = series;
	struct summary a, b;

	for (const struct series *s = series; s < series + count; s++)
		if (summarize(s->value, s->count, &a) &&
		    (!summarize(best->value, best->count, &b) ||
		     (row->better == TABLE_MORE ? a.median > b.median : a.median < b.median)))
			best = s;
	return best;
}

void table_print_with_peers(const struct table *t, unsigned peer_count, FILE *out)
{
	const unsigned first_peer = t->variant_count - peer_count;
	char cell[CELL_MAX];

	fputs("| Work | Unit |", out);
	for (unsigned v = 0; v < t->variant_count; v++)
		fprintf(out, " %s |", t->variants[v]);
	for (unsigned v = first_peer; v > 1; v--)
		fprintf(out, " %s x best peer |", t->variants[v - 1]);
	fputs("\n|---|---|", out);
	for (unsigned v = 0; v < t->variant_count; v++)
		fputs(v && v < first_peer ? "---:|---:|" : "---:|", out);
	for (unsigned r = 0; r < t->row_count; r++) {
		const struct series *series = t->series[r];

		fprintf(out, "\n| %s | %s |", t->row[r]->name, t->row[r]->unit);
		for (unsigned v = 0; v < t->variant_count; v++) {
			value_cell(&series[v], true, cell);
			fprintf(out, " %s |", cell);
		}
		for (unsigned v = first_peer; v > 1; v--) {
			ratio_cell(t->row[r], &series[v - 1],
				   best_of(t->row[r], series + first_peer, peer_count), cell);
			fprintf(out, " %s |", cell);
		}
	}
	fputc('\n', out);
	print_failures(t, out);
	fflush(out);
}
