#include "tools/admin/backup_chain.h"

#include "engine/base/assert.h"

#include <dirent.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

struct link {
	const char *name;
	struct zreader *z;
	struct frame frame;
	struct store_chunk chunk; /* of frame */
	bool has;                 /* a chunk that was not asked for yet */
};

struct backup_chain {
	struct link link[BACKUP_CHAIN_MAX]; /* the complete one first */
	int count;
};

static int by_index(const void *a, const void *b)
{
	const struct frame_head *x = zreader_head(((const struct link *)a)->z);
	const struct frame_head *y = zreader_head(((const struct link *)b)->z);

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	/* An incremental backup of an idle store has the index of its base. */
	return (x->base_index > y->base_index) - (x->base_index < y->base_index);
}

static enum vs_err fit(const struct backup_chain *c, char *why, size_t cap)
{
	for (int i = 0; i < c->count; i++) {
		const struct frame_head *h = zreader_head(c->link[i].z);
		const struct frame_head *b = i ? zreader_head(c->link[i - 1].z) : NULL;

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

enum vs_err backup_chain_open(char *const *names, int count, char *why, size_t cap,
			      struct backup_chain **out)
{
	struct backup_chain *c = calloc(1, sizeof *c);
	enum vs_err err = c ? VS_OK : VS_ERR_NOMEM;

	vs_assert(count > 0);
	if (!err && count > BACKUP_CHAIN_MAX)
		err = VS_ERR_INVAL;
	if (err)
		snprintf(why, cap, "%s", vs_err_text(err));
	for (int i = 0; !err && i < count; i++) {
		c->link[i].name = names[i];
		err = zreader_open(names[i], &c->link[i].z);
		c->count += !err;
		if (err)
			snprintf(why, cap, "%s: %s", names[i],
				 err == VS_ERR_BAD_SNAPSHOT ? "not a VeriStore backup, or damaged"
							    : vs_err_text(err));
	}
	if (!err) {
		qsort(c->link, (size_t)c->count, sizeof *c->link, by_index);
		err = fit(c, why, cap);
	}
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

/* Go on to the next chunk of a backup. */
static enum vs_err advance(struct link *l)
{
	do {
		enum vs_err err = zreader_next(l->z, &l->frame);

		if (err || l->frame.type == FRAME_TAIL)
			return err && err != VS_ERR_END ? err : VS_ERR_BAD_SNAPSHOT;
	} while (l->frame.type != FRAME_CHUNK && l->frame.type != FRAME_LOST &&
		 l->frame.type != FRAME_BASE);
	l->has = true;
	return frame_chunk_decode(l->frame.meta, &l->chunk);
}

/* A chunk from link i, or what that one takes it from. */
static enum vs_err chunk_of(struct backup_chain *c, int i, const struct store_chunk *want,
			    void *buf)
{
	for (; i >= 0; i--) {
		struct link *l = &c->link[i];
		enum vs_err err = VS_OK;

		while (!err && (!l->has || compare(&l->chunk, want) < 0))
			err = advance(l);
		if (err)
			return err;
		if (compare(&l->chunk, want) > 0 || l->chunk.len != want->len)
			return VS_ERR_BAD_SNAPSHOT;
		if (l->frame.type == FRAME_LOST)
			return VS_ERR_NOENT;
		if (l->frame.type == FRAME_CHUNK) {
			memcpy(buf, l->frame.data.p, want->len);
			return VS_OK;
		}
	}
	return VS_ERR_BAD_SNAPSHOT;
}

enum vs_err backup_chain_chunk(void *arg, const struct store_chunk *want, void *buf)
{
	struct backup_chain *c = arg;

	return chunk_of(c, c->count - 2, want, buf);
}

/* Whether name is a regular file that holds a backup of this store. */
static bool read_head(const char *name, uint64_t cluster_id, struct frame_head *head)
{
	struct zreader *z;
	struct stat st;

	if (stat(name, &st) < 0 || !S_ISREG(st.st_mode) || zreader_open(name, &z))
		return false;
	*head = *zreader_head(z);
	zreader_close(z);
	return head->cluster_id == cluster_id;
}

/* Replace *head by that of its base, if the base is in the same directory as the file sibling. */
static bool find_base(const char *sibling, struct frame_head *head)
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
		found = read_head(path, head->cluster_id, &other) &&
			other.index == head->base_index && other.base_index < other.index;
	}
	closedir(dir);
	if (found)
		*head = other;
	return found;
}

bool backup_chain_needs(const char *last_name, const struct frame_head *last, const char *name)
{
	struct frame_head head, link = *last;

	if (!read_head(name, last->cluster_id, &head))
		return false;
	if (head.index == last->index && head.base_index == last->base_index)
		return true;
	while (head.index < link.base_index)
		if (!find_base(last_name, &link) && !find_base(name, &link))
			return true;
	return head.index == link.base_index && head.base_index < head.index;
}
