#include "tools/health/volume_report.h"

#include "engine/base/array.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/store.h"
#include "tools/control/wire/admin_proto.h"

#include <inttypes.h>
#include <stdlib.h>

#define FIGURES 6u
#define NAMED_MAX 5u /* volumes in the warning */
#define FULLEST_MAX 10u

struct ranked {
	struct volume volume;
	struct volume_usage used;
	double percent; /* of the nearer limit */
};

struct survey {
	struct keyspace *keys;
	uint64_t count, nearly_full;
	char names[NAMED_MAX * (VOLUME_NAME_MAX + 48)];
	struct ranked fullest[FULLEST_MAX + 1]; /* the last is scratch space */
};

static double percent_of(uint64_t used, uint64_t limit)
{
	return limit ? 100 * (double)used / (double)limit : 100;
}

static void rank(struct survey *s, const struct ranked *r)
{
	size_t at = s->count < FULLEST_MAX ? s->count : FULLEST_MAX;

	for (; at && s->fullest[at - 1].percent < r->percent; at--)
		s->fullest[at] = s->fullest[at - 1];
	s->fullest[at] = *r;
	s->count++;
}

static const char *field_of(char name[ADMIN_NAME_MAX], uint32_t place, const char *key)
{
	snprintf(name, ADMIN_NAME_MAX, "fullest%u_%s", place, key);
	return name;
}

static void put_ranked(struct store *store, const struct ranked *r, uint32_t place,
		       struct writer *w)
{
	struct snapshot_catalog catalog;
	char name[ADMIN_NAME_MAX];

	admin_put_text(w, field_of(name, place, "name"), r->volume.name);
	admin_put_number(w, field_of(name, place, "used_bytes"), r->used.bytes);
	admin_put_number(w, field_of(name, place, "size_bytes"), r->volume.limit.bytes);
	admin_put_number(w, field_of(name, place, "files"), r->used.files);
	if (r->volume.limit.files != UINT64_MAX)
		admin_put_number(w, field_of(name, place, "max_files"), r->volume.limit.files);
	if (!snapshot_catalog_load(store, NULL, r->volume.id, &catalog))
		admin_put_number(w, field_of(name, place, "snapshots"), catalog.count);
	snapshot_catalog_free(&catalog);
}

static enum vs_err check_volume(void *arg, const struct volume *v)
{
	struct survey *s = arg;
	const size_t len = strlen(s->names);
	struct volume_usage used;
	const char *what = "size";
	double percent;

	if (v->state != VOLUME_READY || volume_get_usage(s->keys, v->id, &used))
		return VS_OK;
	percent = percent_of(used.bytes, v->limit.bytes);
	if (percent_of(used.files, v->limit.files) >= percent) {
		percent = percent_of(used.files, v->limit.files);
		what = "files";
	}
	rank(s, &(struct ranked){*v, used, percent});
	/* Mounts slow down at the margin. */
	if (!v->is_old && percent_of(used.stored, v->limit.stored - volume_margin(v)) > percent) {
		percent = percent_of(used.stored, v->limit.stored - volume_margin(v));
		what = "stored bytes";
	}
	if (percent >= VOLUME_WARNING_PERCENT && ++s->nearly_full <= NAMED_MAX)
		snprintf(s->names + len, sizeof s->names - len, "%s %s (%.0f%% of its %s)",
			 len ? "," : ":", v->name, percent, what);
	return VS_OK;
}

void volume_report_put_status(struct store *store, bool with_names, struct writer *w)
{
	struct keyspace *keys = store_keyspace(store);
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
	for (uint32_t i = 0; i < s.count && i < FULLEST_MAX; i++)
		put_ranked(store, &s.fullest[i], i + 1, w);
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
	if (!array_reserve(l->row, l->cap, l->count + 1))
		return VS_ERR_NOMEM;
	row = &l->row[l->count++];
	*row = (struct row){.figure = {used.bytes, v->limit.bytes, used.files, v->limit.files,
				       used.stored, v->limit.stored}};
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
		{"max_files", "Limit of those, if the volume has one."},
		{"stored_bytes", "Bytes that the store keeps for the volume, without snapshots."},
		{"max_stored_bytes", "Ceiling of those."}};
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
