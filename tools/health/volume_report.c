#include "tools/health/volume_report.h"

#include "tools/control/wire/admin_proto.h"

#include <inttypes.h>
#include <stdlib.h>

#define FIGURES 4u
#define NAMED_MAX 5u /* volumes in the warning */

struct survey {
	struct keyspace *keys;
	uint64_t count, nearly_full;
	char names[NAMED_MAX * (VOLUME_NAME_MAX + 48)];
};

static double percent_of(uint64_t used, uint64_t limit)
{
	return limit ? 100 * (double)used / (double)limit : 100;
}

static enum vs_err check_volume(void *arg, const struct volume *v)
{
	struct survey *s = arg;
	const size_t len = strlen(s->names);
	struct volume_usage used;
	double bytes, files;

	if (v->state != VOLUME_READY || volume_get_usage(s->keys, v->id, &used))
		return VS_OK;
	s->count++;
	bytes = percent_of(used.bytes, v->limit.bytes);
	files = percent_of(used.files, v->limit.files);
	if ((bytes >= VOLUME_WARNING_PERCENT || files >= VOLUME_WARNING_PERCENT) &&
	    ++s->nearly_full <= NAMED_MAX)
		snprintf(s->names + len, sizeof s->names - len, "%s %s (%.0f%% of its %s)",
			 len ? "," : ":", v->name, bytes > files ? bytes : files,
			 bytes > files ? "size" : "files");
	return VS_OK;
}

void volume_report_put_status(struct keyspace *keys, bool with_names, struct writer *w)
{
	struct survey s = {.keys = keys};
	char text[sizeof s.names + 64];

	if (volume_each(keys, check_volume, &s) || !s.count)
		return;
	admin_put_number(w, "volumes", s.count);
	admin_put_number(w, "volumes_nearly_full", s.nearly_full);
	snprintf(text, sizeof text, "%" PRIu64 " %s nearly full%s", s.nearly_full,
		 s.nearly_full == 1 ? "volume is" : "volumes are", with_names ? s.names : "");
	if (s.nearly_full)
		admin_put_text(w, "warning", text);
}

/* The samples of one metric have to stand together, so the volumes are read first. */
struct listing {
	struct keyspace *keys;
	struct row {
		char name[VOLUME_NAME_MAX + 1];
		uint64_t figure[FIGURES];
	} * row;
	size_t count, cap;
};

static enum vs_err add_row(void *arg, const struct volume *v)
{
	struct listing *l = arg;
	struct volume_usage used;
	struct row *row;

	if (v->state != VOLUME_READY || volume_get_usage(l->keys, v->id, &used))
		return VS_OK;
	if (l->count == l->cap) {
		l->cap = 2 * l->cap + 16;
		row = realloc(l->row, l->cap * sizeof *row);
		if (!row)
			return VS_ERR_NOMEM;
		l->row = row;
	}
	row = &l->row[l->count++];
	*row = (struct row){.figure = {used.bytes, v->limit.bytes, used.files, v->limit.files}};
	memcpy(row->name, v->name, sizeof row->name);
	return VS_OK;
}

/* Damage leaves volumes out, and is reported as damage. */
bool volume_report_write_metrics(FILE *out, struct keyspace *keys)
{
	static const char *const metrics[FIGURES][2] = {
		{"used_bytes", "Bytes that count towards the size of the volume."},
		{"size_bytes", "Size of the volume."},
		{"files", "Files and directories in the volume."},
		{"max_files", "Limit of those, if the volume has one."}};
	struct listing l = {.keys = keys};
	const enum vs_err err = volume_each(keys, add_row, &l);

	for (size_t m = 0; l.count && m < FIGURES; m++) {
		fprintf(out, "# HELP veristore_volume_%s %s\n# TYPE veristore_volume_%s gauge\n",
			metrics[m][0], metrics[m][1], metrics[m][0]);
		for (const struct row *r = l.row; r < l.row + l.count; r++)
			if (r->figure[m] != UINT64_MAX)
				fprintf(out, "veristore_volume_%s{volume=\"%s\"} %" PRIu64 "\n",
					metrics[m][0], r->name, r->figure[m]);
	}
	free(l.row);
	return err != VS_ERR_NOMEM;
}
