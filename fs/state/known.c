#include "fs/state/known.h"

#include "engine/base/thread.h"
#include "fs/state/grant.h"

#include <stdlib.h>
#include <sys/queue.h>

#define BUCKETS 16381u

struct entry {
	LIST_ENTRY(entry) in_bucket, in_node;
	struct node *node;
	uint64_t dir;
	size_t len;
	char text[];
};

LIST_HEAD(entry_list, entry);

struct node {
	LIST_ENTRY(node) in_bucket;
	TAILQ_ENTRY(node) by_age;
	struct entry_list entries;
	uint64_t id, lookups;
	enum known_kind kind;
};

struct known {
	struct mutex mutex;
	size_t bytes, limit_bytes;
	TAILQ_HEAD(node_queue, node) by_age; /* the latest first */
	LIST_HEAD(node_list, node) nodes[BUCKETS];
	struct entry_list entries[BUCKETS];
};

static struct node *find_node(const struct known *k, uint64_t id)
{
	struct node *n = LIST_FIRST(&k->nodes[id % BUCKETS]);

	while (n && n->id != id)
		n = LIST_NEXT(n, in_bucket);
	return n;
}

static struct entry *find_entry(const struct known *k, uint64_t dir, struct bytes name)
{
	struct entry *e = LIST_FIRST(&k->entries[grant_name_hash(dir, name) % BUCKETS]);

	while (e && (e->dir != dir || bytes_cmp(bytes_of(e->text, e->len), name)))
		e = LIST_NEXT(e, in_bucket);
	return e;
}

/* Returns its node.  e may be NULL. */
static struct node *remove_entry(struct known *k, struct entry *e)
{
	struct node *n;

	if (!e)
		return NULL;
	n = e->node;
	LIST_REMOVE(e, in_bucket);
	LIST_REMOVE(e, in_node);
	k->bytes -= sizeof *e + e->len;
	free(e);
	return n;
}

static void remove_node(struct known *k, struct node *n)
{
	for (struct entry *e = LIST_FIRST(&n->entries), *next; e; e = next) {
		next = LIST_NEXT(e, in_node);
		(void)remove_entry(k, e);
	}
	LIST_REMOVE(n, in_bucket);
	TAILQ_REMOVE(&k->by_age, n, by_age);
	k->bytes -= sizeof *n;
	free(n);
}

/* n may be NULL. */
static void add_entry(struct known *k, struct node *n, uint64_t dir, struct bytes name)
{
	const uint32_t bucket = grant_name_hash(dir, name) % BUCKETS;
	struct entry *e = n && name.len <= KEY_NAME_MAX ? malloc(sizeof *e + name.len) : NULL;

	if (!e)
		return;
	*e = (struct entry){.node = n, .dir = dir, .len = name.len};
	memcpy(e->text, name.p, name.len);
	LIST_INSERT_HEAD(&k->entries[bucket], e, in_bucket);
	LIST_INSERT_HEAD(&n->entries, e, in_node);
	k->bytes += sizeof *e + name.len;
}

static void shrink(struct known *k, size_t bytes)
{
	for (struct node *n = TAILQ_LAST(&k->by_age, node_queue), *newer; n && k->bytes > bytes;
	     n = newer) {
		newer = TAILQ_PREV(n, node_queue, by_age);
		remove_node(k, n);
	}
}

struct known *known_new(size_t limit_bytes)
{
	struct known *k = calloc(1, sizeof *k);

	if (k) {
		mutex_init(&k->mutex);
		TAILQ_INIT(&k->by_age);
		k->limit_bytes = limit_bytes;
	}
	return k;
}

void known_free(struct known *k)
{
	if (!k)
		return;
	shrink(k, 0);
	mutex_fini(&k->mutex);
	free(k);
}

void known_add(struct known *k, uint64_t id, enum known_kind kind, uint64_t dir, struct bytes name)
{
	struct node *n;

	if (!k)
		return;
	mutex_lock(&k->mutex);
	(void)remove_entry(k, find_entry(k, dir, name));
	n = find_node(k, id);
	if (n) {
		TAILQ_REMOVE(&k->by_age, n, by_age);
	} else if ((n = calloc(1, sizeof *n))) {
		n->id = id;
		LIST_INSERT_HEAD(&k->nodes[id % BUCKETS], n, in_bucket);
		k->bytes += sizeof *n;
	}
	if (n) {
		TAILQ_INSERT_HEAD(&k->by_age, n, by_age);
		n->lookups++;
		if (n->kind != KNOWN_VIEWS)
			n->kind = kind;
	}
	add_entry(k, n, dir, name);
	shrink(k, k->limit_bytes);
	mutex_unlock(&k->mutex);
}

void known_forget(struct known *k, uint64_t id, uint64_t lookups)
{
	struct node *n;

	if (!k)
		return;
	mutex_lock(&k->mutex);
	n = find_node(k, id);
	if (n && n->lookups > lookups)
		n->lookups -= lookups;
	else if (n)
		remove_node(k, n);
	mutex_unlock(&k->mutex);
}

void known_unlink(struct known *k, uint64_t dir, struct bytes name)
{
	if (!k)
		return;
	mutex_lock(&k->mutex);
	(void)remove_entry(k, find_entry(k, dir, name));
	mutex_unlock(&k->mutex);
}

void known_rename(struct known *k, uint64_t dir, struct bytes name, uint64_t new_dir,
		  struct bytes new_name, bool exchange)
{
	struct node *moved, *replaced;

	if (!k)
		return;
	mutex_lock(&k->mutex);
	moved = remove_entry(k, find_entry(k, dir, name));
	replaced = remove_entry(k, find_entry(k, new_dir, new_name));
	add_entry(k, moved, new_dir, new_name);
	if (exchange)
		add_entry(k, replaced, dir, name);
	mutex_unlock(&k->mutex);
}

enum known_kind known_find(struct known *k, uint64_t id)
{
	const struct node *n;
	enum known_kind kind;

	if (!k)
		return KNOWN_NOT;
	mutex_lock(&k->mutex);
	n = find_node(k, id);
	kind = n ? n->kind : KNOWN_NOT;
	mutex_unlock(&k->mutex);
	return kind;
}

bool known_name_of(struct known *k, uint64_t id, struct known_name *out)
{
	const struct entry *e;
	const struct node *n;

	if (!k)
		return false;
	mutex_lock(&k->mutex);
	n = find_node(k, id);
	e = n ? LIST_FIRST(&n->entries) : NULL;
	if (e) {
		out->dir = e->dir;
		out->len = e->len;
		memcpy(out->text, e->text, e->len);
	}
	mutex_unlock(&k->mutex);
	return e;
}

void known_drop_name(struct known *k, uint64_t id, const struct known_name *name)
{
	struct entry *e;

	if (!k)
		return;
	mutex_lock(&k->mutex);
	e = find_entry(k, name->dir, bytes_of(name->text, name->len));
	if (e && e->node->id == id)
		(void)remove_entry(k, e);
	mutex_unlock(&k->mutex);
}

uint32_t known_latest(struct known *k, uint32_t most, uint64_t *ids)
{
	uint32_t count = 0, files = 0, dirs = 0;

	if (!k)
		return 0;
	mutex_lock(&k->mutex);
	for (const struct node *n = TAILQ_FIRST(&k->by_age); n; n = TAILQ_NEXT(n, by_age))
		if ((n->kind == KNOWN_DIR ? dirs++ : files++) < most)
			ids[count++] = n->id;
	mutex_unlock(&k->mutex);
	return count;
}
