#include "tools/admin/backup_list.h"

#include "engine/object/object_names.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

struct entry {
	uint64_t bucket, object;
	size_t name; /* in names */
	uint16_t len;
};

struct file {
	uint64_t id, size, content;
	int64_t mtime_ns;
	uint32_t mode, uid, gid;
};

/* Growing arrays; entries, files and chunks come in the order they are searched by. */
struct contents {
	struct entry *entry;
	struct file *file;
	struct object_chunk *lost;
	uint64_t *damaged; /* contents */
	char *names;
	size_t entries, files, losts, damageds, name_bytes;
	size_t entry_cap, file_cap, lost_cap, damaged_cap, name_cap;
	FILE *out;
	bool as_json;
};

/* p, or a larger copy, with room for `need` elements of `size` bytes; NULL: no memory. */
static void *room(void *p, size_t *cap, size_t need, size_t size)
{
	size_t more = *cap ? *cap : 1024;
	void *q;

	while (more < need)
		more *= 2;
	if (more == *cap)
		return p;
	q = realloc(p, more * size);
	if (q)
		*cap = more;
	return q;
}

static enum vs_err take_entry(struct contents *c, struct bytes key, struct bytes value)
{
	struct object_entry e;
	struct entry *entry;
	char *names;

	if (key.len <= 9 || object_entry_decode(value, &e))
		return VS_OK;
	entry = room(c->entry, &c->entry_cap, c->entries + 1, sizeof *entry);
	if (!entry)
		return VS_ERR_NOMEM;
	c->entry = entry;
	names = room(c->names, &c->name_cap, c->name_bytes + key.len - 9, 1);
	if (!names)
		return VS_ERR_NOMEM;
	c->names = names;
	c->entry[c->entries++] = (struct entry){get_be64((const uint8_t *)key.p + 1), e.object,
						c->name_bytes, (uint16_t)(key.len - 9)};
	memcpy(c->names + c->name_bytes, (const uint8_t *)key.p + 9, key.len - 9);
	c->name_bytes += key.len - 9;
	return VS_OK;
}

static enum vs_err take_object(struct contents *c, struct bytes key, struct bytes value)
{
	struct file *file = room(c->file, &c->file_cap, c->files + 1, sizeof *file);
	struct object o;

	if (!file)
		return VS_ERR_NOMEM;
	c->file = file;
	if (key.len != 9 || object_decode(value, &o))
		return VS_OK;
	c->file[c->files++] = (struct file){get_be64((const uint8_t *)key.p + 1),
					    o.size,
					    o.content,
					    o.mtime_ns,
					    o.mode,
					    o.uid,
					    o.gid};
	return VS_OK;
}

static enum vs_err take_extent(struct contents *c, struct bytes key, struct bytes value)
{
	struct object_extent e;
	struct object_chunk k;
	uint64_t *damaged;

	if (!c->losts || object_extent_decode(key, value, &e))
		return VS_OK;
	k = (struct object_chunk){e.index, e.data_off};
	if (!bsearch(&k, c->lost, c->losts, sizeof k, object_chunk_compare))
		return VS_OK;
	damaged = room(c->damaged, &c->damaged_cap, c->damageds + 1, sizeof *damaged);
	if (!damaged)
		return VS_ERR_NOMEM;
	c->damaged = damaged;
	c->damaged[c->damageds++] = get_be64((const uint8_t *)key.p + 1);
	return VS_OK;
}

static enum vs_err take_pairs(struct contents *c, struct bytes meta)
{
	struct reader r = reader_of(meta.p, meta.len);
	enum vs_err err = VS_OK;

	while (!err) {
		struct bytes key, value;

		err = frame_pair(&r, &key, &value);
		if (err)
			break;
		switch (*(const uint8_t *)key.p) {
		case KEY_ENTRY:
			err = take_entry(c, key, value);
			break;
		case KEY_OBJECT:
			err = take_object(c, key, value);
			break;
		case KEY_EXTENT:
			err = take_extent(c, key, value);
			break;
		default:
			break;
		}
	}
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err take_lost(struct contents *c, struct bytes meta)
{
	struct store_chunk chunk;
	struct object_chunk *lost;

	if (frame_chunk_decode(meta, &chunk))
		return VS_ERR_BAD_SNAPSHOT;
	lost = room(c->lost, &c->lost_cap, c->losts + 1, sizeof *lost);
	if (!lost)
		return VS_ERR_NOMEM;
	c->lost = lost;
	c->lost[c->losts++] = (struct object_chunk){chunk.index, chunk.data_off};
	return VS_OK;
}

/* --- printing --- */

static int by_id(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* The first entry of a bucket. */
static size_t first_of(const struct contents *c, uint64_t bucket)
{
	size_t lo = 0, hi = c->entries;

	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (c->entry[mid].bucket < bucket)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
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

static void print_file(const struct contents *c, const struct file *f, const char *path, size_t len)
{
	bool damaged = c->damageds &&
		       bsearch(&f->content, c->damaged, c->damageds, sizeof f->content, by_id);
	char when[HUMAN_MAX], mode[11] = "?rwxrwxrwx";

	mode[0] = type_letter(f->mode);
	for (unsigned i = 0; i < 9; i++)
		if (!(f->mode & 0400u >> i))
			mode[i + 1] = '-';
	if (c->as_json) {
		json_line(c->out, json_pack("{s:o, s:s, s:I, s:I, s:I, s:I, s:b}", "path",
					    json_of_bytes(bytes_of(path, len)), "mode", mode, "uid",
					    (json_int_t)f->uid, "gid", (json_int_t)f->gid, "size",
					    (json_int_t)f->size, "modified_ns",
					    (json_int_t)f->mtime_ns, "damaged", damaged));
		return;
	}
	fprintf(c->out, "%s %5" PRIu32 " %5" PRIu32 " %12" PRIu64 " %s  %s", mode, f->uid, f->gid,
		f->size, human_time((uint64_t)(f->mtime_ns / 1000000000), when),
		damaged ? "DAMAGED " : "");
	/* This listing writes a backslash as \x5c. */
	for (size_t start = 0, i = 0; i <= len; i++) {
		if (i < len && path[i] != '\\')
			continue;
		words_write_escaped(c->out, bytes_of(path + start, i - start), "");
		if (i < len)
			fputs("\\x5c", c->out);
		start = i + 1;
	}
	fputc('\n', c->out);
}

/* A directory that is being listed. */
struct level {
	uint64_t bucket;
	size_t next;     /* entry */
	size_t path_len; /* with the slash at its end */
};

struct walk {
	struct level *level;
	char *path;
	size_t depth, level_cap, path_cap;
};

static enum vs_err descend(const struct contents *c, struct walk *w, uint64_t bucket, size_t len)
{
	struct level *level;
	char *path;

	if (w->depth > c->files)
		return VS_ERR_BAD_SNAPSHOT; /* a directory contains itself */
	level = room(w->level, &w->level_cap, w->depth + 1, sizeof *level);
	if (!level)
		return VS_ERR_NOMEM;
	w->level = level;
	path = room(w->path, &w->path_cap, len + TREE_KEY_MAX + 1, 1);
	if (!path)
		return VS_ERR_NOMEM;
	w->path = path;
	w->level[w->depth++] = (struct level){bucket, first_of(c, bucket), len};
	return VS_OK;
}

static enum vs_err print_tree(const struct contents *c)
{
	struct walk w = {.level = NULL};
	enum vs_err err = descend(c, &w, OBJECT_ROOT, 0);

	while (!err && w.depth) {
		struct level *l = &w.level[w.depth - 1];
		const struct entry *e;
		const struct file *f;
		size_t len;

		if (l->next == c->entries || c->entry[l->next].bucket != l->bucket) {
			w.depth--;
			continue;
		}
		e = &c->entry[l->next++];
		f = c->files ? bsearch(&e->object, c->file, c->files, sizeof *f, by_id) : NULL;
		if (!f)
			continue;
		len = l->path_len + e->len;
		memcpy(w.path + l->path_len, c->names + e->name, e->len);
		print_file(c, f, w.path, len);
		w.path[len] = '/';
		if (S_ISDIR(f->mode))
			err = descend(c, &w, e->object, len + 1);
	}
	free(w.level);
	free(w.path);
	return err;
}

static enum vs_err print_all(struct contents *c, const struct frame_head *h)
{
	char size[HUMAN_MAX];

	if (!c->as_json)
		fprintf(c->out,
			"# store %016" PRIx64 " as of index %" PRIu64 ", %s of data in files\n",
			h->cluster_id, h->index, human_bytes(h->counters.live_bytes, size));
	if (!c->as_json && h->base_index)
		fprintf(c->out,
			"# new since index %" PRIu64 "; restoring it takes that backup, too\n",
			h->base_index);
	if (c->damageds)
		qsort(c->damaged, c->damageds, sizeof *c->damaged, by_id);
	return print_tree(c);
}

static enum vs_err take_frame(void *contents, const struct frame *f)
{
	if (f->type == FRAME_PAIRS)
		return take_pairs(contents, f->meta);
	return f->type == FRAME_LOST ? take_lost(contents, f->meta) : VS_OK;
}

enum vs_err backup_list(const struct backup_stream *backup, bool as_json, FILE *out)
{
	struct contents c = {.out = out, .as_json = as_json};
	const struct backup_sink sink = {.take = take_frame, .arg = &c, .skips_data = true};
	enum vs_err err = backup->read(backup->self, &sink);

	if (!err)
		err = print_all(&c, &backup->head);
	free(c.entry);
	free(c.file);
	free(c.lost);
	free(c.damaged);
	free(c.names);
	return err;
}
