#include "fs/state/known.h"

#include "engine/base/hash.h"
#include "engine/base/thread.h"
#include "fs/state/grant.h"
#include "fs/state/handle_table.h"

#include <stdlib.h>
#include <sys/queue.h>

struct entry {
	struct hash_link link; /* by grant_name_hash */
	LIST_ENTRY(entry) in_node;
	struct node *node;
	uint64_t dir;
	size_t len;
	char text[];
};

struct node {
	struct hash_link link; /* by id */
	TAILQ_ENTRY(node) by_age;
	LIST_HEAD(entry_list, entry) entries;
	uint64_t lookups;
	enum known_kind kind;
	bool is_dir;
	struct handle_entry *saved; /* or NULL */
};

struct known {
	struct mutex mutex;
	size_t bytes, limit_bytes;
	uint64_t order;                         /* counts the lookups */
	TAILQ_HEAD(node_queue, node) by_age[2]; /* of files, and directories; the latest first */
	size_t count[2];
	struct hash nodes, entries;
};

static struct entry *find_entry(const struct known *k, uint64_t dir, struct bytes name)
{
	struct entry *e = hash_find(&k->entries, grant_name_hash(dir, name));

	while (e && (e->dir != dir || bytes_cmp(bytes_of(e->text, e->len), name)))
		e = hash_find_next(&e->link);
	return e;
}

/* Copy the node and its latest name to the handle table, for the next worker. */
static void save(const struct node *n)
{
	const struct entry *e = LIST_FIRST(&n->entries);
	struct handle_known *to = n->saved ? &n->saved->known : NULL;

	if (!to)
		return;
	to->lookups = n->lookups;
	to->kind = (uint8_t)n->kind;
	to->name_len = 0;
	if (e && e->len <= sizeof to->name) {
		to->dir = e->dir;
		memcpy(to->name, e->text, e->len);
		to->name_len = (uint8_t)e->len;
	}
}

/* Returns its node.  e may be NULL. */
static struct node *remove_entry(struct known *k, struct entry *e)
{
	struct node *n;

	if (!e)
		return NULL;
	n = e->node;
	hash_remove(&k->entries, &e->link);
	LIST_REMOVE(e, in_node);
	k->bytes -= sizeof *e + e->len;
	free(e);
	save(n);
	return n;
}

static void remove_node(struct known *k, struct node *n)
{
	for (struct entry *e = LIST_FIRST(&n->entries), *next; e; e = next) {
		next = LIST_NEXT(e, in_node);
		(void)remove_entry(k, e);
	}
	hash_remove(&k->nodes, &n->link);
	TAILQ_REMOVE(&k->by_age[n->is_dir], n, by_age);
	k->count[n->is_dir]--;
	k->bytes -= sizeof *n;
	handle_table_remove(n->saved);
	free(n);
}

/* n may be NULL. */
static void add_entry(struct known *k, struct node *n, uint64_t dir, struct bytes name)
{
	struct entry *e = n && name.len <= KEY_NAME_MAX ? malloc(sizeof *e + name.len) : NULL;

	if (!e)
		return;
	*e = (struct entry){.node = n, .dir = dir, .len = name.len};
	memcpy(e->text, name.p, name.len);
	hash_add(&k->entries, &e->link, grant_name_hash(dir, name));
	LIST_INSERT_HEAD(&n->entries, e, in_node);
	k->bytes += sizeof *e + name.len;
	save(n);
}

static void shrink(struct known *k, size_t bytes)
{
	while (k->bytes > bytes)
		remove_node(k, TAILQ_LAST(&k->by_age[k->count[1] > k->count[0]], node_queue));
}

struct known *known_new(size_t limit_bytes)
{
	struct known *k = calloc(1, sizeof *k);

	if (k) {
		mutex_init(&k->mutex);
		TAILQ_INIT(&k->by_age[0]);
		TAILQ_INIT(&k->by_age[1]);
		k->limit_bytes = limit_bytes;
	}
	return k;
}

void known_free(struct known *k)
{
	if (!k)
		return;
	for (uint32_t is_dir = 0; is_dir < 2; is_dir++)
		for (struct node *n = TAILQ_FIRST(&k->by_age[is_dir]); n; n = TAILQ_NEXT(n, by_age))
			n->saved = NULL;
	shrink(k, 0);
	hash_fini(&k->nodes);
	hash_fini(&k->entries);
	mutex_fini(&k->mutex);
	free(k);
}

/* Find or add the node, and make it the latest.  NULL: no memory. */
static struct node *use_node(struct known *k, uint64_t id, bool is_dir, struct handle_entry *saved)
{
	struct node *n = hash_find(&k->nodes, id);

	if (n) {
		TAILQ_REMOVE(&k->by_age[n->is_dir], n, by_age);
	} else if ((n = calloc(1, sizeof *n))) {
		n->is_dir = is_dir;
		k->count[is_dir]++;
		n->saved = saved || !handle_table_is_open()
				   ? saved
				   : handle_table_add(&(struct handle_entry){.kind = HANDLE_KNOWN,
									     .known.id = id});
		hash_add(&k->nodes, &n->link, id);
		k->bytes += sizeof *n;
	} else {
		return NULL;
	}
	TAILQ_INSERT_HEAD(&k->by_age[n->is_dir], n, by_age);
	if (n->saved)
		n->saved->known.order = ++k->order;
	return n;
}

static int by_order(const void *a, const void *b)
{
	const struct handle_entry *const *x = a, *const *y = b;

	return ((*x)->known.order > (*y)->known.order) - ((*x)->known.order < (*y)->known.order);
}

enum vs_err known_restore(struct known *k)
{
	const size_t count = k->limit_bytes ? handle_table_count(HANDLE_KNOWN) : 0;
	struct handle_entry **v = calloc(count + 1, sizeof(struct handle_entry *));
	size_t done;

	if (!v)
		return VS_ERR_NOMEM;
	for (size_t n = 0; n < count; n++)
		v[n] = handle_table_next_of(n ? v[n - 1] : NULL, HANDLE_KNOWN);
	qsort(v, count, sizeof(struct handle_entry *), by_order);
	for (done = 0; done < count; done++) {
		const struct handle_known *was = &v[done]->known;
		struct node *n = use_node(k, was->id, was->kind == KNOWN_DIR, v[done]);

		if (!n)
			break;
		n->lookups = was->lookups;
		n->kind = was->kind;
		if (was->name_len)
			add_entry(k, n, was->dir, bytes_of(was->name, was->name_len));
	}
	free(v);
	return done < count ? VS_ERR_NOMEM : VS_OK;
}

void known_add(struct known *k, uint64_t id, enum known_kind kind, uint64_t dir, struct bytes name)
{
	struct node *n;

	if (!k->limit_bytes)
		return;
	mutex_lock(&k->mutex);
	(void)remove_entry(k, find_entry(k, dir, name));
	n = use_node(k, id, kind == KNOWN_DIR, NULL);
	if (n) {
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

	mutex_lock(&k->mutex);
	n = hash_find(&k->nodes, id);
	if (n && n->lookups > lookups) {
		n->lookups -= lookups;
		save(n);
	} else if (n) {
		remove_node(k, n);
	}
	mutex_unlock(&k->mutex);
}

void known_rename(struct known *k, uint64_t dir, struct bytes name, uint64_t new_dir,
		  struct bytes new_name, bool exchange)
{
	struct node *moved, *replaced;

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

	mutex_lock(&k->mutex);
	n = hash_find(&k->nodes, id);
	kind = n ? n->kind : KNOWN_NOT;
	mutex_unlock(&k->mutex);
	return kind;
}

bool known_name_of(struct known *k, uint64_t id, struct known_name *out)
{
	const struct entry *e;
	const struct node *n;

	mutex_lock(&k->mutex);
	n = hash_find(&k->nodes, id);
	e = n ? LIST_FIRST(&n->entries) : NULL;
	if (e) {
		out->dir = e->dir;
		out->len = e->len;
		memcpy(out->text, e->text, e->len);
	}
	mutex_unlock(&k->mutex);
	return e;
}

void known_drop_name(struct known *k, uint64_t id, uint64_t dir, struct bytes name)
{
	struct entry *e;

	mutex_lock(&k->mutex);
	e = find_entry(k, dir, name);
	if (e && (!id || e->node->link.key == id))
		(void)remove_entry(k, e);
	mutex_unlock(&k->mutex);
}

uint32_t known_latest(struct known *k, uint32_t most, uint64_t *ids)
{
	uint32_t count = 0;

	mutex_lock(&k->mutex);
	for (uint32_t is_dir = 0; is_dir < 2; is_dir++) {
		const struct node *n = TAILQ_FIRST(&k->by_age[is_dir]);

		for (uint32_t taken = 0; n && taken < most; n = TAILQ_NEXT(n, by_age), taken++)
			ids[count++] = n->link.key;
	}
	mutex_unlock(&k->mutex);
	return count;
}
