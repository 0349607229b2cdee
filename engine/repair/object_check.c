/*
 * Scans in the order in which what they need is known: chunks and objects,
 * then what refers to them.  Findings are said at once and, to be mended, put
 * on a list, because a scan must not change what it reads.  Mending one thing
 * may uncover another, so it goes round until nothing more can be done.
 */
#include "engine/repair/object_check_int.h"

#include "engine/base/assert.h"
#include "engine/object/object_reserve.h"
#include "engine/store/store_int.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define ROUNDS 8u
#define FLAWS_MAX 65536u /* mended per round */
#define NO_NODE SIZE_MAX

typedef unsigned long long ull;

struct node {
	uint64_t id, nlink, size, entries, alloc, parent, content;
	uint32_t mode;
	bool excused; /* a mark of a session says why it has no name */
	/* found */
	uint64_t names, listed, buckets, blocks;
	uint64_t name_sum, list_sum; /* of its entries, and of their listing */
};

struct owner {
	uint64_t content;
	size_t node; /* NO_NODE: a session or the garbage queue */
};

struct chunk {
	uint64_t index;
	uint32_t off, len, refs, found;
};

struct array {
	void *p;
	size_t count, cap;
};

struct check {
	struct store *s;
	const struct object_check_config *config;
	struct object_check_result r;
	struct array nodes, owners, chunks, flaws;
	uint64_t errors, mendable, steps;
	uint64_t reserved; /* bytes kept for files */
	enum vs_err err;
	/* of the extent scan */
	uint64_t content, end;
	size_t node;
};

/* --- findings --- */

static bool room(struct check *c, struct array *a, size_t size)
{
	size_t cap = a->cap ? 2 * a->cap : 256;
	void *p;

	if (a->count < a->cap)
		return true;
	p = realloc(a->p, cap * size);
	if (!p) {
		c->err = VS_ERR_NOMEM;
		return false;
	}
	a->p = p;
	a->cap = cap;
	return true;
}

static void __attribute__((format(printf, 3, 4)))
found(struct check *c, const struct flaw *f, const char *format, ...)
{
	char text[512];
	va_list ap;

	c->errors++;
	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	c->config->say(c->config->arg, text);
	if (!f || f->mend == MEND_NOTHING)
		return;
	c->mendable++;
	if (c->config->mend && c->flaws.count < FLAWS_MAX && room(c, &c->flaws, sizeof *f))
		((struct flaw *)c->flaws.p)[c->flaws.count++] = *f;
}

static void wrong_number(struct check *c, const struct node *n, uint16_t off, const char *what,
			 uint64_t says, uint64_t is)
{
	struct flaw f = {.mend = MEND_NUMBER, .a = n->id, .b = is, .off = off};

	found(c, &f, "object %llu says %s %llu, but it is %llu", (ull)n->id, what, (ull)says,
	      (ull)is);
}

static void bad_key(struct check *c, struct bytes key, const char *what)
{
	struct flaw f = {.mend = MEND_KEY};

	memcpy(f.k.b, key.p, key.len);
	f.k.len = (uint16_t)key.len;
	found(c, &f, "%s", what);
}

/* --- finding again --- */

static int by_first(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static struct node *node_of(const struct check *c, uint64_t id)
{
	return c->nodes.count
		       ? bsearch(&id, c->nodes.p, c->nodes.count, sizeof(struct node), by_first)
		       : NULL;
}

static int by_place(const void *a, const void *b)
{
	const struct chunk *x = a, *y = b;

	return x->index != y->index ? (x->index > y->index ? 1 : -1)
				    : (x->off > y->off) - (x->off < y->off);
}

static struct chunk *chunk_of(const struct check *c, uint64_t index, uint32_t off)
{
	struct chunk k = {.index = index, .off = off};

	return c->chunks.count ? bsearch(&k, c->chunks.p, c->chunks.count, sizeof k, by_place)
			       : NULL;
}

/* --- scans; the callbacks of store_scan --- */

static bool go_on(struct check *c)
{
	const struct store_progress *p = c->config->progress;

	if (p && ++c->steps % 4096 == 0 && !p->step(p->arg, c->steps, 0))
		c->err = VS_ERR_INTR;
	return !c->err;
}

static bool see_chunk(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	const uint8_t *k = key.p;
	struct chunk_record rec;

	if (key.len != 13 || chunk_decode(value, &rec)) {
		found(c, NULL, "a chunk record does not decode");
		return go_on(c);
	}
	if (!room(c, &c->chunks, sizeof(struct chunk)))
		return false;
	((struct chunk *)c->chunks.p)[c->chunks.count++] = (struct chunk){.index = get_be64(k + 1),
									  .off = get_be32(k + 9),
									  .len = rec.len,
									  .refs = rec.refs};
	return go_on(c);
}

static bool own(struct check *c, uint64_t content, size_t node)
{
	if (!room(c, &c->owners, sizeof(struct owner)))
		return false;
	((struct owner *)c->owners.p)[c->owners.count++] = (struct owner){content, node};
	return go_on(c);
}

static bool see_object(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	struct object o;

	if (key.len != 9 || object_decode(value, &o)) {
		found(c, NULL, "an object record does not decode");
		return go_on(c);
	}
	if (!room(c, &c->nodes, sizeof(struct node)))
		return false;
	((struct node *)c->nodes.p)[c->nodes.count++] =
		(struct node){.id = get_be64((const uint8_t *)key.p + 1),
			      .nlink = o.nlink,
			      .size = o.size,
			      .entries = o.entries,
			      .alloc = o.alloc_bytes,
			      .parent = o.parent,
			      .content = o.content,
			      .mode = o.mode,
			      .excused = o.session != 0};
	return !o.content || own(c, o.content, c->nodes.count - 1);
}

static bool see_mark(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	const uint8_t *k = key.p;
	struct node *n;

	(void)value;
	if (k[0] == KEY_GARBAGE)
		return own(c, get_be64(k + 1), NO_NODE);
	if (k[0] == KEY_PENDING_CONTENT)
		return own(c, get_be64(k + 9), NO_NODE);
	n = node_of(c, get_be64(k + 9));
	if (n)
		n->excused = true;
	return go_on(c);
}

static bool see_reserve(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	struct reserve r;

	if (key.len != 9 || reserve_decode(value, &r) ||
	    !node_of(c, get_be64((const uint8_t *)key.p + 1)))
		bad_key(c, key, "space is kept for no file");
	else
		c->reserved += r.held;
	return go_on(c);
}

static uint64_t entry_sum(const struct object_entry *e, struct bytes name)
{
	uint64_t h[4] = {e->object, e->cookie, e->type, checksum_xxh3(name.p, name.len)};

	return checksum_xxh3(h, sizeof h);
}

static bool see_entry(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	struct bytes name = bytes_of((const uint8_t *)key.p + 9, key.len - 9);
	uint64_t bucket = get_be64((const uint8_t *)key.p + 1);
	struct node *b = node_of(c, bucket), *n;
	struct object_entry e;
	char what[512];

	c->r.entries++;
	if (object_entry_decode(value, &e)) {
		bad_key(c, key, "an entry does not decode");
		return go_on(c);
	}
	n = node_of(c, e.object);
	if (!b || !S_ISDIR(b->mode) || !n) {
		snprintf(what, sizeof what, "the name %.*s in bucket %llu stands for nothing",
			 (int)name.len, (const char *)name.p, (ull)bucket);
		bad_key(c, key, what);
		return go_on(c);
	}
	n->names++;
	b->listed++;
	b->buckets += S_ISDIR(n->mode);
	b->name_sum += entry_sum(&e, name);
	if (S_ISDIR(n->mode) && n->parent != bucket)
		wrong_number(c, n, OBJECT_OFF_PARENT, "it is in bucket", n->parent, bucket);
	if (e.type != (n->mode & S_IFMT) >> 12)
		found(c, NULL, "the name %.*s in bucket %llu has the kind of another object",
		      (int)name.len, (const char *)name.p, (ull)bucket);
	return go_on(c);
}

static bool see_dirent(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	struct node *b = node_of(c, get_be64((const uint8_t *)key.p + 1));
	struct object_entry e;
	struct bytes name;

	if (!b)
		bad_key(c, key, "a listing is of no bucket");
	else if (object_dirent_decode(key, value, &e, &name))
		b->list_sum++; /* differs from the names, then */
	else
		b->list_sum += entry_sum(&e, name);
	return go_on(c);
}

/* Something refers to bytes up to `end` of a chunk. */
static void refer(struct check *c, uint64_t index, uint32_t off, uint64_t end, const char *who,
		  uint64_t id)
{
	struct chunk *k = chunk_of(c, index, off);

	if (!k)
		found(c, NULL, "data of %s %llu is lost: there is no chunk %llu/%u", who, (ull)id,
		      (ull)index, off);
	else if (end > k->len)
		found(c, NULL, "%s %llu has more data than chunk %llu/%u", who, (ull)id, (ull)index,
		      off);
	if (k)
		k->found++;
}

static bool see_value(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	bool xattr = *(const uint8_t *)key.p == KEY_XATTR;
	uint64_t id = xattr && key.len > 9 ? get_be64((const uint8_t *)key.p + 1) : 0, index;
	uint32_t off;

	if (object_xattr_chunk(value, &index, &off))
		refer(c, index, off, 0, xattr ? "an attribute of object" : "a key", id);
	if (xattr && !node_of(c, id))
		bad_key(c, key, "an attribute is of no object");
	return go_on(c);
}

/* The extents of another content begin. */
static void enter_content(struct check *c, uint64_t content)
{
	const struct owner *o = c->owners.count ? bsearch(&content, c->owners.p, c->owners.count,
							  sizeof *o, by_first)
						: NULL;
	struct flaw f = {.mend = MEND_UNOWNED, .a = content};

	c->content = content;
	c->end = 0;
	c->node = o ? o->node : NO_NODE;
	if (!o)
		found(c, &f, "content %llu belongs to nothing", (ull)content);
}

static bool see_extent(void *arg, struct bytes key, struct bytes value)
{
	struct check *c = arg;
	struct object_extent e;
	uint64_t content;

	c->r.extents++;
	if (key.len != 17 || object_extent_decode(key, value, &e)) {
		found(c, NULL, "an extent does not decode");
		return go_on(c);
	}
	content = get_be64((const uint8_t *)key.p + 1);
	if (content != c->content)
		enter_content(c, content);
	if (e.start < c->end || e.start >= e.end)
		found(c, NULL, "extents of content %llu overlap at %llu", (ull)content,
		      (ull)e.start);
	c->end = e.end;
	if (c->node != NO_NODE)
		((struct node *)c->nodes.p)[c->node].blocks += e.end - e.start;
	refer(c, e.index, e.data_off, e.skip + (e.end - e.start), "content", content);
	return go_on(c);
}

/* --- what the counts say --- */

static void judge_node(struct check *c, const struct node *n)
{
	struct flaw nameless = {.mend = MEND_NAMELESS, .a = n->id};
	struct flaw listing = {.mend = MEND_LISTING, .a = n->id};
	bool dir = S_ISDIR(n->mode);
	uint64_t links = dir ? 2 + n->buckets : n->names;

	if (!n->names && n->id > OBJECT_ROOT + 1 && !n->excused) {
		found(c, &nameless, "object %llu has no name", (ull)n->id);
		return;
	}
	if (dir && n->names > 1)
		found(c, NULL, "bucket %llu has %llu names", (ull)n->id, (ull)n->names);
	if (n->nlink != links && !n->excused)
		wrong_number(c, n, OBJECT_OFF_NLINK, "its links are", n->nlink, links);
	if (dir && n->entries != n->listed)
		wrong_number(c, n, OBJECT_OFF_ENTRIES, "its entries are", n->entries, n->listed);
	if (dir && n->name_sum != n->list_sum)
		found(c, &listing, "the listing of bucket %llu is not that of its names",
		      (ull)n->id);
	if (!dir && n->alloc != n->blocks)
		wrong_number(c, n, OBJECT_OFF_ALLOC, "its bytes on disk are", n->alloc, n->blocks);
}

static void judge_chunk(struct check *c, const struct chunk *k)
{
	struct flaw f = {.mend = MEND_REFS, .b = (uint64_t)k->refs - k->found};

	if (k->refs == k->found)
		return;
	key_chunk(&f.k, k->index, k->off);
	found(c, &f, "chunk %llu/%u says that it has %u references, but it has %u", (ull)k->index,
	      k->off, k->refs, k->found);
}

static void judge_reserved(struct check *c)
{
	struct flaw f = {.mend = MEND_RESERVED, .a = c->reserved};
	uint64_t sum;
	enum vs_err err = object_reserve_sum(c->s, &sum);

	if (err || sum != c->reserved)
		found(c, &f, "the space kept for files is %llu bytes, not %llu", (ull)c->reserved,
		      err ? 0 : (ull)sum);
}

static void judge(struct check *c)
{
	const struct node *n = c->nodes.p;
	const struct chunk *k = c->chunks.p;

	if (!node_of(c, OBJECT_ROOT))
		found(c, NULL, "there is no root bucket");
	for (size_t i = 0; i < c->nodes.count && !c->err; i++)
		judge_node(c, &n[i]);
	for (size_t i = 0; i < c->chunks.count && !c->err; i++)
		judge_chunk(c, &k[i]);
	judge_reserved(c);
}

/* --- rounds --- */

static enum vs_err scan(struct check *c, enum key_kind kind, store_scan_fn each)
{
	struct key prefix;
	enum vs_err err;

	key_kind(&prefix, kind);
	err = store_scan(c->s, NULL, &prefix, &prefix, each, c);
	return err ? err : c->err;
}

static enum vs_err look(struct check *c)
{
	static const struct {
		enum key_kind kind;
		store_scan_fn each;
	} scans[] = {
		{KEY_CHUNK, see_chunk},   {KEY_OBJECT, see_object},
		{KEY_PENDING, see_mark},  {KEY_PENDING_CONTENT, see_mark},
		{KEY_UNLINKED, see_mark}, {KEY_GARBAGE, see_mark},
		{KEY_ENTRY, see_entry},   {KEY_DIRENT, see_dirent},
		{KEY_XATTR, see_value},   {KEY_KV, see_value},
		{KEY_EXTENT, see_extent}, {KEY_RESERVE, see_reserve},
	};
	enum vs_err err = VS_OK;

	c->nodes.count = c->owners.count = c->chunks.count = c->flaws.count = 0;
	c->reserved = 0;
	c->errors = c->mendable = c->content = c->r.entries = c->r.extents = 0;
	for (size_t i = 0; i < sizeof scans / sizeof *scans && !err; i++) {
		if (scans[i].kind == KEY_EXTENT && c->owners.count)
			qsort(c->owners.p, c->owners.count, sizeof(struct owner), by_first);
		err = scan(c, scans[i].kind, scans[i].each);
	}
	if (!err)
		judge(c);
	c->r.objects = c->nodes.count;
	c->r.chunks = c->chunks.count;
	return err ? err : c->err;
}

enum vs_err object_check(struct store *s, const struct object_check_config *config,
			 struct object_check_result *out)
{
	struct check c = {.s = s, .config = config};
	enum vs_err err = look(&c);

	c.r.errors = c.errors;
	for (uint32_t round = 0; !err && config->mend && c.mendable && round < ROUNDS; round++) {
		const struct flaw *f = c.flaws.p;

		for (size_t i = 0; i < c.flaws.count && !err; i++)
			err = object_mend(s, &f[i]);
		if (!err)
			err = look(&c);
	}
	c.r.left = c.errors;
	free(c.nodes.p);
	free(c.owners.p);
	free(c.chunks.p);
	free(c.flaws.p);
	if (!err)
		*out = c.r;
	return err;
}
