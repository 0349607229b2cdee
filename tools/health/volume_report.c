#include "tools/health/volume_report.h"

#include "tools/control/wire/admin_proto.h"

#include <inttypes.h>
#include <stdlib.h>

#define FIGURES_FIELD "volume_figures"
#define FIGURES 4u
#define FIELD_OVERHEAD 128u
#define NAMED_MAX 5u /* volumes in the warning */

struct survey {
	struct keyspace *keys;
	uint64_t count, nearly_full;
	char names[NAMED_MAX * (VOLUME_NAME_MAX + 48)];
	struct writer figures;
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

static enum vs_err add_figures(void *arg, const struct volume *v)
{
	struct survey *s = arg;
	const size_t len = strlen(v->name);
	struct volume_usage used;

	if (v->state != VOLUME_READY || volume_get_usage(s->keys, v->id, &used))
		return VS_OK;
	if (s->figures.len + FIGURES * sizeof(uint64_t) + 1 + len > s->figures.cap)
		return VS_ERR_END;
	writer_le64(&s->figures, used.bytes);
	writer_le64(&s->figures, v->limit.bytes);
	writer_le64(&s->figures, used.files);
	writer_le64(&s->figures, v->limit.files);
	writer_u8(&s->figures, (uint8_t)len);
	writer_bytes(&s->figures, v->name, len);
	return VS_OK;
}

void volume_report_put_figures(struct keyspace *keys, struct writer *w)
{
	const size_t room = w->cap - w->len;
	uint8_t *buf = room > FIELD_OVERHEAD ? malloc(room) : NULL;
	struct survey s = {.keys = keys};

	if (!buf)
		return;
	s.figures = writer_of(buf, room - FIELD_OVERHEAD);
	if (!volume_each(keys, add_figures, &s) && s.figures.len)
		admin_put_bytes(w, FIGURES_FIELD, bytes_of(buf, s.figures.len));
	free(buf);
}

void volume_report_write_metrics(FILE *out, struct bytes payload)
{
	static const char *const metrics[FIGURES][2] = {
		{"used_bytes", "Bytes that count towards the size of the volume."},
		{"size_bytes", "Size of the volume."},
		{"files", "Files and directories in the volume."},
		{"max_files", "Limit of those, if the volume has one."}};
	struct admin_field field;

	if (admin_find(payload, FIGURES_FIELD, ADMIN_BYTES, &field))
		return;
	for (size_t m = 0; m < FIGURES; m++) {
		struct reader r = reader_of(field.bytes.p, field.bytes.len);

		fprintf(out, "# HELP veristore_volume_%s %s\n# TYPE veristore_volume_%s gauge\n",
			metrics[m][0], metrics[m][1], metrics[m][0]);
		while (!r.bad && r.off < r.len) {
			const uint8_t *figures = reader_take(&r, FIGURES * sizeof(uint64_t));
			const uint8_t len = reader_u8(&r);
			const void *name = reader_take(&r, len);

			if (!r.bad && get_le64(figures + 8 * m) != UINT64_MAX)
				fprintf(out, "veristore_volume_%s{volume=\"%.*s\"} %" PRIu64 "\n",
					metrics[m][0], len, (const char *)name,
					get_le64(figures + 8 * m));
		}
	}
}
