#include "tools/admin/backup_chain.h"

#include "engine/base/assert.h"
#include "tools/admin/admin_client.h"
#include "tools/common/file_limit.h"
#include "tools/common/progress_bar.h"

#include <dirent.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

struct link {
	const char *name;
	const struct keyring *keys;
	struct frame_head head;
	struct zreader *z; /* NULL: closed */
	struct frame frame;
	struct store_chunk chunk; /* of frame */
	bool has;                 /* a chunk that was not asked for yet */
};

struct backup_chain {
	int count;
	int first;          /* the links before it are too old for the chunks still to come */
	struct link link[]; /* the complete one first */
};

static int by_index(const void *a, const void *b)
{
	const struct frame_head *x = &((const struct link *)a)->head;
	const struct frame_head *y = &((const struct link *)b)->head;

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	/* An incremental backup of an idle store has the index of its base. */
	return (x->base_index > y->base_index) - (x->base_index < y->base_index);
}

static enum vs_err fit(const struct backup_chain *c, char *why, size_t cap)
{
	for (int i = 0; i < c->count; i++) {
		const struct frame_head *h = &c->link[i].head;
		const struct frame_head *b = i ? &c->link[i - 1].head : NULL;

		if (h->base_index == (b ? b->index : 0) && (!b || b->cluster_id == h->cluster_id))
			continue;
		if (h->base_index)
			snprintf(why, cap,
				 "%s builds on the backup of store %016" PRIx64
				 " as of index %" PRIu64 "; add that backup to the command",
				 c->link[i].name, h->cluster_id, h->base_index);
		else
			snprintf(why, cap, "%s does not build on %s; restore only one of them",
				 c->link[i].name, c->link[i - 1].name);
		return VS_ERR_INVAL;
	}
	return VS_OK;
}

static enum vs_err open_link(struct link *l)
{
	return l->z ? VS_OK : zreader_open(l->name, l->keys, &l->z);
}

static void close_link(struct link *l)
{
	zreader_close(l->z);
	l->z = NULL;
}

static enum vs_err blame(const struct link *l, enum vs_err err, char *why, size_t cap)
{
	if (err == VS_ERR_NO_KEY)
		snprintf(why, cap, "%s " ZREADER_NEEDS_KEY, l->name);
	else
		snprintf(why, cap, "%s: %s", l->name,
			 err == VS_ERR_BAD_SNAPSHOT ? "not a VeriStore backup, or damaged"
						    : vs_err_text(err));
	return err;
}

/* A pipe cannot be opened again, so it stays open. */
static enum vs_err peek(struct link *l)
{
	struct stat st;
	enum vs_err err = open_link(l);

	if (err)
		return err;
	l->head = *zreader_head(l->z);
	if (l->keys && !zreader_is_encrypted(l->z))
		admin_say("warning: %s is not encrypted, so the key does not authenticate it",
			  l->name);
	if (strcmp(l->name, "-") != 0 && !stat(l->name, &st) && S_ISREG(st.st_mode))
		close_link(l);
	return VS_OK;
}

enum vs_err backup_chain_open(char *const *names, int count, const struct keyring *keys, char *why,
			      size_t cap, struct backup_chain **out)
{
	struct backup_chain *c = calloc(1, sizeof *c + (size_t)count * sizeof *c->link);
	enum vs_err err = c ? VS_OK : VS_ERR_NOMEM;

	vs_assert(count > 0);
	/* The search for a chunk that an early backup lacks opens all later ones. */
	file_limit_raise();
	if (err)
		snprintf(why, cap, "%s", vs_err_text(err));
	for (int i = 0; !err && i < count; i++) {
		c->link[c->count++] = (struct link){.name = names[i], .keys = keys};
		err = peek(&c->link[i]);
		if (err)
			blame(&c->link[i], err, why, cap);
	}
	if (!err) {
		qsort(c->link, (size_t)c->count, sizeof *c->link, by_index);
		err = fit(c, why, cap);
	}
	if (!err && (err = open_link(&c->link[count - 1])))
		blame(&c->link[count - 1], err, why, cap);
	if (err)
		backup_chain_close(c);
	else
		*out = c;
	return err;
}

void backup_chain_close(struct backup_chain *c)
{
	for (int i = 0; c && i < c->count; i++)
		zreader_close(c->link[i].z);
	free(c);
}

struct zreader *backup_chain_last(struct backup_chain *c)
{
	return c->link[c->count - 1].z;
}

static int compare(const struct store_chunk *a, const struct store_chunk *b)
{
	if (a->index != b->index)
		return a->index > b->index ? 1 : -1;
	return (a->data_off > b->data_off) - (a->data_off < b->data_off);
}

/* Go on to the next chunk of a backup, or to its TAIL frame. */
static enum vs_err advance(struct link *l)
{
	l->has = false;
	do {
		enum vs_err err = zreader_next(l->z, &l->frame);

		if (err || l->frame.type == FRAME_TAIL)
			return err == VS_ERR_END ? VS_ERR_BAD_SNAPSHOT : err;
	} while (l->frame.type != FRAME_CHUNK && l->frame.type != FRAME_LOST &&
		 l->frame.type != FRAME_BASE);
	l->has = true;
	return frame_chunk_decode(l->frame.meta, &l->chunk);
}

/* The oldest backup that is new enough has the chunk, unless it was damaged at that time. */
enum vs_err backup_chain_chunk(void *arg, const struct store_chunk *want, void *buf)
{
	struct backup_chain *c = arg;
	bool lost = false;

	while (c->first < c->count - 1 && c->link[c->first].head.index < want->index)
		close_link(&c->link[c->first++]);
	for (struct link *l = c->link + c->first; l < c->link + c->count - 1; l++) {
		enum vs_err err = open_link(l);

		while (!err && l->frame.type != FRAME_TAIL &&
		       (!l->has || compare(&l->chunk, want) < 0))
			err = advance(l);
		/* To the caller, VS_ERR_NOENT is a lost chunk. */
		if (err)
			return err == VS_ERR_NOENT ? VS_ERR_IO_OPEN : err;
		if (!l->has || compare(&l->chunk, want) > 0 || l->chunk.len != want->len)
			continue;
		if (l->frame.type == FRAME_CHUNK) {
			memcpy(buf, l->frame.data.p, want->len);
			return VS_OK;
		}
		lost |= l->frame.type == FRAME_LOST;
	}
	return lost ? VS_ERR_NOENT : VS_ERR_BAD_SNAPSHOT;
}

enum vs_err backup_read_chunks(struct zreader *z, const struct chunk_list *base,
			       const atomic_int *stop, struct chunk_list *out)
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
			err = chunk_list_take(out, base, &f);
		zreader_progress(z, &done, &total);
		bar_update(&bar, done, total);
	}
	bar_fini(&bar);
	if (err == VS_ERR_END)
		return out->complete ? VS_OK : VS_ERR_BAD_SNAPSHOT;
	return err;
}

enum vs_err backup_chain_verify(struct backup_chain *c, const atomic_int *stop, uint64_t *lost,
				char *why, size_t cap)
{
	struct chunk_list base = {.chunks = NULL};
	enum vs_err err = VS_OK;

	for (struct link *l = c->link; !err && l < c->link + c->count; l++) {
		struct chunk_list list = {.chunks = NULL};

		err = open_link(l);
		if (!err)
			err = backup_read_chunks(l->z, &base, stop, &list);
		if (err == VS_ERR_NOENT && l->z) {
			snprintf(why, cap, "%s needs data that the backup before it does not have",
				 l->name);
			err = VS_ERR_INVAL;
		} else if (err) {
			blame(l, err, why, cap);
		}
		close_link(l);
		chunk_list_fini(&base);
		base = list;
	}
	*lost = base.lost;
	chunk_list_fini(&base);
	return err;
}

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
static bool find_base(const struct keyring *keys, const char *sibling, struct frame_head *head)
{
	char copy[PATH_MAX], path[PATH_MAX + NAME_MAX + 1];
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
		snprintf(path, sizeof path, "%s/%s", parent, entry->d_name);
		found = !read_head(keys, path, head->cluster_id, &other) &&
			other.index == head->base_index && other.base_index < other.index;
	}
	closedir(dir);
	if (found)
		*head = other;
	return found;
}

bool backup_chain_needs(const struct keyring *keys, const char *last_name,
			const struct frame_head *last, const char *name)
{
	struct frame_head head, link = *last;
	enum vs_err err = read_head(keys, name, last->cluster_id, &head);

	if (err)
		return err == VS_ERR_NO_KEY && last->base_index;
	if (head.index == last->index && head.base_index == last->base_index)
		return true;
	while (head.index < link.base_index)
		if (!find_base(keys, last_name, &link) && !find_base(keys, name, &link))
			return true;
	return head.index == link.base_index && head.base_index < head.index;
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
