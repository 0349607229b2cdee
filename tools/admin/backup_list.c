#include "tools/admin/backup_list.h"

#include "engine/base/array.h"
#include "engine/store/volume_record.h"
#include "tools/admin/backup_view.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

struct listing {
	struct backup_source *source;
	struct backup_view view;
	struct chunk_id *lost; /* sorted */
	size_t lost_count, lost_cap;
	char prefix[VOLUME_NAME_MAX + 32]; /* of the paths of the present walk */
	FILE *out;
};

static enum vs_err add_lost(void *listing, struct chunk_id id)
{
	struct listing *l = listing;

	if (!array_reserve(l->lost, l->lost_cap, l->lost_count + 1))
		return VS_ERR_NOMEM;
	l->lost[l->lost_count++] = id;
	return VS_OK;
}

static int by_chunk(const void *a, const void *b)
{
	return chunk_id_cmp(*(const struct chunk_id *)a, *(const struct chunk_id *)b);
}

static enum vs_err check_extent(void *listing, struct bytes key, struct bytes value)
{
	const struct listing *l = listing;
	struct chunk_id id;

	return key_references(key, value, &id) &&
			       bsearch(&id, l->lost, l->lost_count, sizeof id, by_chunk)
		       ? VS_ERR_CORRUPT_CHUNK
		       : VS_OK;
}

static bool is_damaged(struct listing *l, const struct object *o)
{
	return l->lost_count && o->content &&
	       keyspace_walk_id(l->view.keys, KEY_EXTENT, o->content, check_extent, l) ==
		       VS_ERR_CORRUPT_CHUNK;
}

static char type_letter(uint32_t mode)
{
	switch (mode & S_IFMT) {
	case S_IFDIR:
		return 'd';
	case S_IFLNK:
		return 'l';
	case S_IFREG:
		return '-';
	case S_IFIFO:
		return 'p';
	case S_IFSOCK:
		return 's';
	case S_IFCHR:
		return 'c';
	default:
		return 'b';
	}
}

static void print_file(struct listing *l, const struct object *o, const char *path, size_t len)
{
	char when[HUMAN_MAX], mode[11] = "?rwxrwxrwx";

	mode[0] = type_letter(o->mode);
	for (unsigned i = 0; i < 9; i++)
		if (!(o->mode & 0400u >> i))
			mode[i + 1] = '-';
	if (l->source->client->json) {
		json_line(l->out, json_pack("{s:o, s:s, s:I, s:I, s:I, s:I, s:b}", "path",
					    json_of_bytes(bytes_of(path, len)), "mode", mode, "uid",
					    (json_int_t)o->uid, "gid", (json_int_t)o->gid, "size",
					    (json_int_t)o->size, "modified_ns",
					    (json_int_t)o->mtime_ns, "damaged", is_damaged(l, o)));
		return;
	}
	fprintf(l->out, "%s %5" PRIu32 " %5" PRIu32 " %12" PRIu64 " %s  %s", mode, o->uid, o->gid,
		o->size, human_time((uint64_t)(o->mtime_ns / 1000000000), when),
		is_damaged(l, o) ? "DAMAGED " : "");
	/* This listing writes a backslash as \x5c. */
	for (size_t start = 0, i = 0; i <= len; i++) {
		if (i < len && path[i] != '\\')
			continue;
		words_write_escaped(l->out, bytes_of(path + start, i - start), "");
		if (i < len)
			fputs("\\x5c", l->out);
		start = i + 1;
	}
	fputc('\n', l->out);
}

/* The tag is the depth, which only a directory that contains itself takes beyond the pairs. */
static enum vs_err print_visited(void *listing, struct snapshot_visit *v)
{
	struct listing *l = listing;
	const size_t start = strlen(l->prefix);
	char *path;

	if (atomic_load(l->source->client->stop))
		return VS_ERR_INTR;
	path = malloc(start + v->path.len);
	if (!path)
		return VS_ERR_NOMEM;
	memcpy(path, l->prefix, start);
	memcpy(path + start, v->path.p, v->path.len);
	print_file(l, &v->file[0].o, path, start + v->path.len);
	free(path);
	return ++v->tag > pair_table_count(l->view.table) ? VS_ERR_BAD_SNAPSHOT : VS_OK;
}

static enum vs_err print_tree(struct listing *l, uint64_t dir)
{
	return snapshot_walk(&(struct snapshot_walk){
		.view = {l->view.keys}, .dir = {dir}, .visit = print_visited, .arg = l});
}

static enum vs_err print_recovered(void *listing, const struct volume *v)
{
	struct listing *l = listing;

	snprintf(l->prefix, sizeof l->prefix, "%s%s%s/", v->name, v->id ? "/" : "",
		 backup_view_recovered_name(&l->view, object_top_of(v->id)));
	return v->state == VOLUME_READY ? print_tree(l, v->id + OBJECT_RECOVERED_ROOT) : VS_OK;
}

static void print_heading(const struct listing *l, const struct frame_head *h)
{
	char size[HUMAN_MAX];

	fprintf(l->out, "# store %016" PRIx64 " as of index %" PRIu64 ", %s of data in files\n",
		h->cluster_id, h->index, human_bytes(h->counters.live_bytes, size));
	if (h->base_index)
		fprintf(l->out,
			"# new since index %" PRIu64 "; restoring it takes that backup, too\n",
			h->base_index);
}

static enum vs_err print_all(struct listing *l)
{
	enum vs_err err;

	if (!l->source->client->json)
		print_heading(l, &l->source->stream.head);
	err = print_tree(l, OBJECT_ROOT);
	if (!err)
		err = print_recovered(l, &(struct volume){.state = VOLUME_READY});
	return err ? err : volume_each(l->view.keys, print_recovered, l);
}

enum admin_exit backup_list(struct backup_source *source, FILE *out)
{
	struct listing l = {.source = source, .out = out};
	const struct backup_view_config config = {.lost = add_lost, .arg = &l};
	enum admin_exit rc = backup_view_open(source, &config, &l.view);

	if (!rc)
		rc = backup_source_finish(source, print_all(&l));
	backup_view_close(&l.view);
	free(l.lost);
	return rc;
}
