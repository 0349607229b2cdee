#include "tools/admin/backup_chain.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "tools/admin/admin_client.h"
#include "tools/common/progress_bar.h"

#include <dirent.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define BASE_PATH_MAX (PATH_MAX + NAME_MAX + 1)

struct link {
	char *name;
	struct frame_head head;
	struct zreader *z;  /* NULL: closed */
	struct frame frame; /* the first one that was not passed yet */
	struct key key;     /* of that frame; RANGES_END at the end of the file */
	uint64_t read_bytes;
};

struct backup_chain {
	struct backup_chain_config config;
	struct link *link; /* the full backup first */
	size_t count, cap;
	struct ranges index; /* of the last one; a single range if it has none */
	size_t *source;      /* for each range, the link that has its frames */
	struct link *active; /* the only one with a descriptor, apart from pipes */
	size_t first;        /* the links before it are too old for the chunks still to come */
	uint64_t done_bytes, total_bytes;
};

/* VS_OK if name is a regular file that holds a backup of this store. */
static enum vs_err read_head(const struct keyring *keys, const char *name, uint64_t cluster_id,
			     struct frame_head *head)
{
	struct zreader *z;
	struct stat st;
	enum vs_err err;

	if (stat(name, &st) < 0 || !S_ISREG(st.st_mode))
		return VS_ERR_NOENT;
	err = zreader_open(name, keys, &z);
	if (err)
		return err;
	*head = *zreader_head(z);
	zreader_close(z);
	return head->cluster_id == cluster_id ? VS_OK : VS_ERR_NOENT;
}

/* Replace *head by that of its base, if the base is in the same directory as the file sibling. */
static bool find_base(const struct keyring *keys, const char *sibling, struct frame_head *head,
		      char path[BASE_PATH_MAX])
{
	char copy[PATH_MAX];
	const struct dirent *entry;
	struct frame_head other;
	const char *parent;
	bool found = false;
	DIR *dir;

	snprintf(copy, sizeof copy, "%s", sibling);
	parent = dirname(copy);
	dir = opendir(parent);
	if (!dir)
		return false;
	while (!found && (entry = readdir(dir))) {
		snprintf(path, BASE_PATH_MAX, "%s/%s", parent, entry->d_name);
		found = !read_head(keys, path, head->cluster_id, &other) &&
			other.index == head->base_index && other.base_index < other.index;
	}
	closedir(dir);
	if (found)
		*head = other;
	return found;
}

static int by_index(const void *a, const void *b)
{
	const struct frame_head *x = &((const struct link *)a)->head;
	const struct frame_head *y = &((const struct link *)b)->head;

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	/* An incremental backup of an idle store has the index of its base. */
	return (x->base_index > y->base_index) - (x->base_index < y->base_index);
}

static enum vs_err fit(const struct backup_chain *c)
{
	for (size_t i = 0; i < c->count; i++) {
		const struct frame_head *h = &c->link[i].head;
		const struct frame_head *b = i ? &c->link[i - 1].head : NULL;

		if (h->base_index == (b ? b->index : 0) && (!b || b->cluster_id == h->cluster_id))
			continue;
		if (!i && c->config.use == CHAIN_LIST && !(h->features & FRAME_INDEXED))
			continue;
		if (h->base_index)
			snprintf(c->config.why, c->config.why_cap,
				 "%s builds on the backup of store %016" PRIx64
				 " as of index %" PRIu64 "; add that backup to the command",
				 c->link[i].name, h->cluster_id, h->base_index);
		else
			snprintf(c->config.why, c->config.why_cap,
				 "%s does not build on %s; restore only one of them",
				 c->link[i].name, c->link[i - 1].name);
		return VS_ERR_INVAL;
	}
	return VS_OK;
}

static enum vs_err blame(const struct backup_chain *c, const char *name, enum vs_err err)
{
	if (err == VS_ERR_NO_KEY)
		snprintf(c->config.why, c->config.why_cap, "%s " ZREADER_NEEDS_KEY, name);
	else if (err)
		snprintf(c->config.why, c->config.why_cap, "%s: %s", name,
			 err == VS_ERR_BAD_SNAPSHOT
				 ? "not a VeriStore backup, or damaged or incomplete"
				 : vs_err_text(err));
	return err;
}

static enum vs_err lacks_data(const struct backup_chain *c, const struct link *l)
{
	snprintf(c->config.why, c->config.why_cap,
		 "%s needs data that the backups before it do not have", l->name);
	return VS_ERR_INVAL;
}

static enum vs_err open_link(const struct backup_chain *c, struct link *l)
{
	return l->z ? VS_OK : zreader_open(l->name, c->config.keys, &l->z);
}

/* A pipe cannot be opened again, so it stays open. */
static void rewind_link(struct link *l)
{
	if (l->z && zreader_can_reopen(l->z)) {
		zreader_close(l->z);
		l->z = NULL;
	}
}

/* --- opening --- */

static enum vs_err add_link(struct backup_chain *c, const char *name)
{
	uint64_t done, total;
	struct link *l;
	enum vs_err err;

	if (!array_reserve(c->link, c->cap, c->count + 1))
		return blame(c, name, VS_ERR_NOMEM);
	l = &c->link[c->count++];
	*l = (struct link){.name = strdup(name)};
	err = l->name ? open_link(c, l) : VS_ERR_NOMEM;
	if (err)
		return blame(c, name, err);
	l->head = *zreader_head(l->z);
	if (c->config.keys && !zreader_is_encrypted(l->z))
		admin_say("warning: %s is not encrypted, so the key does not authenticate it",
			  name);
	if (c->config.use == CHAIN_EXTRACT && !zreader_can_reopen(l->z)) {
		snprintf(c->config.why, c->config.why_cap,
			 "%s must be a regular file, because it is read twice", name);
		return VS_ERR_INVAL;
	}
	zreader_progress(l->z, &done, &total);
	c->total_bytes += total;
	rewind_link(l);
	return VS_OK;
}

/* A backup without an index has all metadata itself, so a listing needs no base. */
static bool lacks_base(const struct backup_chain *c, size_t i)
{
	const struct frame_head *h = &c->link[i].head;

	return h->base_index > (i ? c->link[i - 1].head.index : 0) &&
	       (c->config.use != CHAIN_LIST || h->features & FRAME_INDEXED);
}

static enum vs_err add_bases(struct backup_chain *c)
{
	char path[BASE_PATH_MAX];

	for (size_t i = c->count; i-- > 0;) {
		struct frame_head head = c->link[i].head;
		enum vs_err err;

		if (!lacks_base(c, i) || !find_base(c->config.keys, c->link[i].name, &head, path))
			continue;
		err = add_link(c, path);
		if (err)
			return err;
		qsort(c->link, c->count, sizeof *c->link, by_index);
		i++; /* the new link has this place now */
	}
	return VS_OK;
}

/* Make link n the source of the ranges that have none yet, and that it has written. */
static void claim_ranges(struct backup_chain *c, size_t n, const struct ranges *index)
{
	for (size_t i = 0; i < index->count; i++) {
		const struct range has = ranges_get(index, i);
		struct range wanted;
		size_t at;

		if (!range_is_written(&has))
			continue;
		at = ranges_find(&c->index, has.start);
		wanted = ranges_get(&c->index, at);
		if (c->source[at] == c->count && has.content == wanted.content &&
		    !bytes_cmp(has.start, wanted.start) && !bytes_cmp(has.end, wanted.end))
			c->source[at] = n;
	}
}

static enum vs_err read_index(const struct backup_chain *c, struct link *l, struct ranges *out)
{
	enum vs_err err = open_link(c, l);

	if (!err)
		err = zreader_index(l->z, out);
	rewind_link(l);
	return blame(c, l->name, err);
}

static enum vs_err find_sources(struct backup_chain *c)
{
	const struct range everything = {.end = bytes_text(RANGES_END), .size_kib = 1};
	struct link *last = &c->link[c->count - 1];
	enum vs_err err = read_index(c, last, &c->index);

	if (!err && !c->index.count)
		err = blame(c, last->name, ranges_append(&c->index, &everything));
	if (err)
		return err;
	c->source = malloc(c->index.count * sizeof *c->source);
	if (!c->source)
		return blame(c, last->name, VS_ERR_NOMEM);
	for (size_t i = 0; i < c->index.count; i++)
		c->source[i] = c->count;
	claim_ranges(c, c->count - 1, &c->index);
	for (size_t n = c->count - 1; !err && n-- > 0;) {
		struct ranges index = {.buf = NULL};

		err = read_index(c, &c->link[n], &index);
		if (!err)
			claim_ranges(c, n, &index);
		ranges_fini(&index);
	}
	for (size_t i = 0; !err && i < c->index.count; i++)
		if (c->source[i] == c->count && ranges_get(&c->index, i).size_kib)
			err = lacks_data(c, last);
	return err;
}

enum vs_err backup_chain_open(char *const *names, int count,
			      const struct backup_chain_config *config, struct backup_chain **out)
{
	struct backup_chain *c = calloc(1, sizeof *c);
	enum vs_err err = VS_OK;

	vs_assert(count > 0);
	if (!c) {
		snprintf(config->why, config->why_cap, "%s", vs_err_text(VS_ERR_NOMEM));
		return VS_ERR_NOMEM;
	}
	c->config = *config;
	for (int i = 0; !err && i < count; i++)
		err = add_link(c, names[i]);
	if (!err)
		qsort(c->link, c->count, sizeof *c->link, by_index);
	if (!err && (config->use == CHAIN_LIST || config->use == CHAIN_EXTRACT))
		err = add_bases(c);
	if (!err)
		err = fit(c);
	if (!err)
		err = find_sources(c);
	if (err)
		backup_chain_close(c);
	else
		*out = c;
	return err;
}

void backup_chain_close(struct backup_chain *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->count; i++) {
		zreader_close(c->link[i].z);
		free(c->link[i].name);
	}
	ranges_fini(&c->index);
	free(c->source);
	free(c->link);
	free(c);
}

const char *backup_chain_name(const struct backup_chain *c, size_t i)
{
	return i < c->count ? c->link[i].name : NULL;
}

/* --- reading --- */

static enum vs_err read_frame(struct link *l)
{
	enum vs_err err;

	do
		err = zreader_next(l->z, &l->frame);
	while (!err && l->frame.type == FRAME_RANGES);
	if (err)
		return err == VS_ERR_END ? VS_ERR_BAD_SNAPSHOT : err;
	if (l->frame.type != FRAME_TAIL)
		return backup_frame_key(&l->frame, &l->key);
	key_set(&l->key, bytes_text(RANGES_END));
	err = zreader_next(l->z, &l->frame);
	return err == VS_ERR_END ? VS_OK : err ? err : VS_ERR_BAD_SNAPSHOT;
}

static bool has_ended(const struct link *l)
{
	return bytes_cmp(key_bytes(&l->key), bytes_text(RANGES_END)) >= 0;
}

static enum vs_err advance(struct backup_chain *c, struct link *l)
{
	const struct vs_progress *p = c->config.progress;
	uint64_t done, total;
	enum vs_err err;

	if (c->active && c->active != l && c->active->z)
		zreader_pause(c->active->z);
	c->active = l;
	err = open_link(c, l);
	if (!err)
		err = read_frame(l);
	if (err)
		return blame(c, l->name, err);
	zreader_progress(l->z, &done, &total);
	c->done_bytes += done - l->read_bytes;
	l->read_bytes = done;
	if (has_ended(l))
		rewind_link(l);
	return p->step(p->arg, c->done_bytes, c->total_bytes) ? VS_OK : VS_ERR_INTR;
}

/* Pass the frames that begin before key. */
static enum vs_err seek(struct backup_chain *c, struct link *l, struct bytes key)
{
	enum vs_err err = VS_OK;

	while (!err && bytes_cmp(key_bytes(&l->key), key) < 0)
		err = advance(c, l);
	return err;
}

/* The oldest backup that is new enough has the chunk, unless it was damaged at that time. */
static enum vs_err find_data(struct backup_chain *c, const struct link *based, struct frame *out)
{
	const struct bytes key = key_bytes(&based->key);

	while (c->link + c->first < based && c->link[c->first].head.index < key_id(key))
		c->first++;
	for (struct link *l = c->link + c->first; l < based && out->type != FRAME_CHUNK; l++) {
		const enum vs_err err = seek(c, l, key);

		if (err)
			return err;
		if (!has_ended(l) && l->frame.type != FRAME_BASE &&
		    backup_frames_match(&l->frame, &based->frame))
			*out = (struct frame){l->frame.type, based->frame.meta, l->frame.data};
	}
	return out->type == FRAME_BASE ? lacks_data(c, based) : VS_OK;
}

static enum vs_err read_range(struct backup_chain *c, struct link *l, const struct range *r,
			      const struct backup_sink *sink)
{
	enum vs_err err = seek(c, l, r->start);

	while (!err && bytes_cmp(key_bytes(&l->key), r->end) < 0) {
		struct frame f = l->frame;

		if (f.type == FRAME_BASE && !sink->skips_data)
			err = find_data(c, l, &f);
		if (!err)
			err = sink->take(sink->arg, &f);
		if (!err)
			err = advance(c, l);
	}
	return err;
}

static enum vs_err read_chain(void *self, const struct backup_sink *sink)
{
	struct backup_chain *c = self;
	enum vs_err err = VS_OK;

	c->first = c->done_bytes = 0;
	for (struct link *l = c->link; l < c->link + c->count; l++) {
		rewind_link(l);
		l->key.len = 0;
		l->read_bytes = 0;
	}
	for (size_t i = 0; !err && i < c->index.count; i++) {
		const struct range r = ranges_get(&c->index, i);

		if (r.size_kib && (!sink->wants || sink->wants(sink->arg, &r)))
			err = read_range(c, &c->link[c->source[i]], &r, sink);
	}
	for (size_t n = c->config.use == CHAIN_VERIFY ? 0 : c->count - 1; !err && n < c->count; n++)
		err = seek(c, &c->link[n], bytes_text(RANGES_END));
	return err;
}

struct backup_stream backup_chain_stream(struct backup_chain *c)
{
	return (struct backup_stream){c->link[c->count - 1].head, read_chain, c};
}

/* --- choosing a base --- */

enum vs_err backup_read_chunks(struct zreader *z, const atomic_int *stop, struct chunk_list *out)
{
	enum vs_err err = VS_OK;
	struct bar bar;

	bar_init(&bar, "verify");
	bar.bytes = true;
	while (!err) {
		uint64_t done, total;
		struct frame f;

		err = atomic_load(stop) ? VS_ERR_INTR : zreader_next(z, &f);
		if (!err)
			err = chunk_list_take(out, &f);
		zreader_progress(z, &done, &total);
		bar_update(&bar, done, total);
	}
	bar_fini(&bar);
	if (err == VS_ERR_END)
		return out->complete ? VS_OK : VS_ERR_BAD_SNAPSHOT;
	return err;
}

bool backup_chain_needs(const struct keyring *keys, const char *last_name,
			const struct frame_head *last, const char *name)
{
	struct frame_head head, link = *last;
	char path[BASE_PATH_MAX];
	enum vs_err err = read_head(keys, name, last->cluster_id, &head);

	if (err)
		return err == VS_ERR_NO_KEY && last->base_index;
	if (head.index == last->index && head.base_index == last->base_index)
		return true;
	while (head.index < link.base_index)
		if (!find_base(keys, last_name, &link, path) && !find_base(keys, name, &link, path))
			return true;
	return head.index == link.base_index;
}

struct indexes {
	uint64_t index, base_index;
};

static int by_index_descending(const void *a, const void *b)
{
	const struct indexes *x = a, *y = b;

	if (x->index != y->index)
		return x->index < y->index ? 1 : -1;
	return (x->base_index > y->base_index) - (x->base_index < y->base_index);
}

bool backup_chain_is_beside(const struct keyring *keys, const char *name,
			    const struct frame_head *head)
{
	char copy[PATH_MAX], path[PATH_MAX + NAME_MAX + 1];
	uint64_t wanted = head->base_index;
	struct dirent **entries;
	struct indexes *links;
	const char *parent;
	size_t count = 0;
	int listed;

	snprintf(copy, sizeof copy, "%s", name);
	parent = dirname(copy);
	listed = wanted ? scandir(parent, &entries, NULL, alphasort) : -1;
	if (listed < 0)
		return !wanted;
	links = calloc((size_t)listed + 1, sizeof *links);
	for (int i = 0; i < listed; i++) {
		struct frame_head other;

		snprintf(path, sizeof path, "%s/%s", parent, entries[i]->d_name);
		if (links && !read_head(keys, path, head->cluster_id, &other))
			links[count++] = (struct indexes){other.index, other.base_index};
		free(entries[i]);
	}
	free(entries);
	if (count)
		qsort(links, count, sizeof *links, by_index_descending);
	for (size_t i = 0; i < count; i++)
		wanted = links[i].index == wanted ? links[i].base_index : wanted;
	free(links);
	return !wanted;
}
