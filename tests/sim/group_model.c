#include "tests/sim/group_model.h"

#include "engine/base/assert.h"
#include "fs/fs.h"
#include "tests/lib/rand.h"

#include <stdio.h>

/* --- objects and entries --- */

static struct gm_object *find(struct gm *s, uint32_t tag)
{
	for (int i = 0; i < GM_OBJECTS && s->object[i].tag; i++)
		if (s->object[i].tag == tag)
			return &s->object[i];
	return NULL;
}

const struct gm_object *gm_object(const struct gm *s, uint32_t tag)
{
	for (int i = 0; i < GM_OBJECTS && s->object[i].tag; i++)
		if (s->object[i].tag == tag)
			return &s->object[i];
	return NULL;
}

static struct gm_entry *entry_of(struct gm *s, uint32_t dir, uint32_t name)
{
	for (int i = 0; i < GM_ENTRIES && s->entry[i].dir; i++)
		if (s->entry[i].dir == dir && s->entry[i].name == name)
			return &s->entry[i];
	return NULL;
}

static struct gm_object *named(struct gm *s, uint32_t dir, uint32_t name)
{
	const struct gm_entry *e = entry_of(s, dir, name);

	return e ? find(s, e->object) : NULL;
}

void gm_add_object(struct gm *s, const struct gm_object *o)
{
	int i = GM_OBJECTS - 1;

	vs_assert(!s->object[i].tag);
	for (; i && (!s->object[i - 1].tag || s->object[i - 1].tag > o->tag); i--)
		s->object[i] = s->object[i - 1];
	s->object[i] = *o;
}

static void drop_object(struct gm *s, struct gm_object *o)
{
	struct gm_object *end = s->object + GM_OBJECTS;

	memmove(o, o + 1, (size_t)(end - o - 1) * sizeof *o);
	memset(end - 1, 0, sizeof *o);
}

void gm_add_entry(struct gm *s, uint32_t dir, uint32_t name, uint32_t object)
{
	int i = GM_ENTRIES - 1;

	vs_assert(!s->entry[i].dir);
	for (; i; i--) {
		const struct gm_entry *e = &s->entry[i - 1];

		if (e->dir && (e->dir < dir || (e->dir == dir && e->name < name)))
			break;
		s->entry[i] = s->entry[i - 1];
	}
	s->entry[i] = (struct gm_entry){dir, name, object};
}

static void drop_entry(struct gm *s, struct gm_entry *e)
{
	struct gm_entry *end = s->entry + GM_ENTRIES;

	memmove(e, e + 1, (size_t)(end - e - 1) * sizeof *e);
	memset(end - 1, 0, sizeof *e);
}

static uint32_t names_of(const struct gm *s, uint32_t tag)
{
	uint32_t count = 0;

	for (int i = 0; i < GM_ENTRIES; i++)
		count += s->entry[i].dir && s->entry[i].object == tag;
	return count;
}

static uint32_t entries_in(const struct gm *s, uint32_t dir)
{
	uint32_t count = 0;

	for (int i = 0; i < GM_ENTRIES; i++)
		count += s->entry[i].dir == dir;
	return count;
}

/* The entry goes, and what has no other name. */
static void lose(struct gm *s, uint32_t dir, uint32_t name)
{
	struct gm_entry *e = entry_of(s, dir, name);
	uint32_t tag = e->object;

	drop_entry(s, e);
	if (!names_of(s, tag))
		drop_object(s, find(s, tag));
}

void gm_init(struct gm *s)
{
	struct gm_object root = {.tag = GM_ROOT, .type = GM_DIR, .mode = 0755};

	memset(s, 0, sizeof *s);
	gm_add_object(s, &root);
}

uint32_t gm_room(const struct gm *s)
{
	uint32_t objects = 0, entries = 0;

	while (objects < GM_OBJECTS && s->object[objects].tag)
		objects++;
	while (entries < GM_ENTRIES && s->entry[entries].dir)
		entries++;
	return GM_OBJECTS - objects < GM_ENTRIES - entries ? GM_OBJECTS - objects
							   : GM_ENTRIES - entries;
}

/* --- operations that change names --- */

static enum vs_err check_place(struct gm *s, uint32_t dir, uint32_t name)
{
	const struct gm_object *d = find(s, dir);

	if (!d)
		return VS_ERR_NOENT;
	if (d->type != GM_DIR)
		return VS_ERR_NOTDIR;
	return entry_of(s, dir, name) ? VS_ERR_EXIST : VS_OK;
}

static enum vs_err make(struct gm *s, const struct gm_op *op)
{
	struct gm_object o = {.tag = op->tag, .type = op->type, .mode = op->mode};
	enum vs_err err = check_place(s, op->dir, op->name);

	if (err)
		return err;
	o.session = op->kind == GM_CREATE ? op->session : 0;
	gm_add_object(s, &o);
	gm_add_entry(s, op->dir, op->name, op->tag);
	return VS_OK;
}

static enum vs_err link_to(struct gm *s, const struct gm_op *op)
{
	struct gm_object *o = find(s, op->tag);
	enum vs_err err = check_place(s, op->dir, op->name);

	/* When both paths are wrong, either error may be reported. */
	if (!o)
		return err && op->err != VS_ERR_NOENT ? err : VS_ERR_NOENT;
	if (err)
		return err;
	if (o->type == GM_DIR)
		return VS_ERR_PERM;
	o->session = 0;
	gm_add_entry(s, op->dir, op->name, op->tag);
	return VS_OK;
}

static enum vs_err drop(struct gm *s, const struct gm_op *op)
{
	const struct gm_object *o = named(s, op->dir, op->name);

	if (!o)
		return VS_ERR_NOENT;
	if (op->kind == GM_UNLINK && o->type == GM_DIR)
		return VS_ERR_ISDIR;
	if (op->kind == GM_RMDIR && o->type != GM_DIR)
		return VS_ERR_NOTDIR;
	if (entries_in(s, o->tag))
		return VS_ERR_NOTEMPTY;
	lose(s, op->dir, op->name);
	return VS_OK;
}

/* Whether dir is tag or lies below it. */
static bool is_below(const struct gm *s, uint32_t dir, uint32_t tag)
{
	while (dir != GM_ROOT && dir != tag) {
		uint32_t up = GM_ROOT;

		for (int i = 0; i < GM_ENTRIES; i++)
			if (s->entry[i].dir && s->entry[i].object == dir)
				up = s->entry[i].dir;
		dir = up;
	}
	return dir == tag;
}

static enum vs_err check_rename(struct gm *s, const struct gm_op *op, const struct gm_object *from,
				const struct gm_object *to)
{
	bool exchange = op->value & VFS_RENAME_EXCHANGE;

	if (!to && exchange)
		return VS_ERR_NOENT;
	if (to && op->value & VFS_RENAME_NOREPLACE)
		return VS_ERR_EXIST;
	if (to && !exchange) {
		if ((from->type == GM_DIR) != (to->type == GM_DIR))
			return from->type == GM_DIR ? VS_ERR_NOTDIR : VS_ERR_ISDIR;
		/* If the move is also into its own subtree, either error is right. */
		if (entries_in(s, to->tag) && op->err != VS_ERR_INVAL)
			return VS_ERR_NOTEMPTY;
	}
	if (from->type == GM_DIR && is_below(s, op->to_dir, from->tag))
		return VS_ERR_INVAL;
	if (exchange && to->type == GM_DIR && is_below(s, op->dir, to->tag))
		return VS_ERR_INVAL;
	return VS_OK;
}

static enum vs_err rename_it(struct gm *s, const struct gm_op *op)
{
	const struct gm_object *from = named(s, op->dir, op->name), *dir = find(s, op->to_dir);
	struct gm_object *to = named(s, op->to_dir, op->to_name);
	uint32_t tag;
	enum vs_err err;

	if (!from)
		return VS_ERR_NOENT;
	if (from == to)
		return op->value & VFS_RENAME_NOREPLACE ? VS_ERR_EXIST : VS_OK;
	if (!dir || dir->type != GM_DIR)
		return dir ? VS_ERR_NOTDIR : VS_ERR_NOENT;
	err = check_rename(s, op, from, to);
	if (err)
		return err;
	tag = from->tag;
	find(s, tag)->session = 0;
	if (op->value & VFS_RENAME_EXCHANGE) {
		to->session = 0;
		entry_of(s, op->dir, op->name)->object = to->tag;
		entry_of(s, op->to_dir, op->to_name)->object = tag;
		return VS_OK;
	}
	if (to)
		lose(s, op->to_dir, op->to_name);
	drop_entry(s, entry_of(s, op->dir, op->name));
	gm_add_entry(s, op->to_dir, op->to_name, tag);
	return VS_OK;
}

static bool settle(struct gm_object *o)
{
	if (!o || !o->session)
		return false;
	o->session = 0;
	return true;
}

static enum vs_err discard(struct gm *s, const struct gm_op *op)
{
	for (int i = 0; i < GM_ENTRIES; i++) {
		const struct gm_entry e = s->entry[i];

		if (e.dir && e.object == op->tag && find(s, e.object)->session) {
			lose(s, e.dir, e.name);
			return VS_OK;
		}
	}
	return VS_ERR_NOENT;
}

/* --- operations on one object --- */

/* Who still uses an object that lost its names may go on with it, or not. */
static bool may_be_gone(enum vs_err err)
{
	return err == VS_OK || err == VS_ERR_NOENT || err == VS_ERR_STALE;
}

static struct gm_seen see(const struct gm *s, const struct gm_object *o)
{
	struct gm_seen v = {.tag = o->tag, .type = o->type, .mode = o->mode};

	v.links = names_of(s, o->tag);
	if (o->type == GM_FILE)
		v.size = o->content & GM_PART ? GM_ANY_SIZE : gm_size(o->content);
	if (o->type == GM_DIR) {
		v.size = entries_in(s, o->tag);
		v.links = 2;
		for (int i = 0; i < GM_ENTRIES && s->entry[i].dir; i++)
			v.links += s->entry[i].dir == o->tag &&
				   gm_object(s, s->entry[i].object)->type == GM_DIR;
	}
	return v;
}

/* want may be a part, which is any part, none of it and all of it included. */
static bool same_content(uint32_t want, uint32_t have)
{
	return have == want || (want & GM_PART && (!have || (have | GM_PART) == want));
}

/* The size of a directory does not count creates that are still in a node's memory. */
static bool looks_like(const struct gm *s, const struct gm_object *o, const struct gm_seen *have)
{
	struct gm_seen want = see(s, o);
	uint32_t pending = 0;

	for (int i = 0; i < GM_ENTRIES && s->entry[i].dir; i++)
		pending += s->entry[i].dir == o->tag && gm_object(s, s->entry[i].object)->session;
	return want.tag == have->tag && want.type == have->type && want.mode == have->mode &&
	       want.links == have->links &&
	       (want.type == GM_SYMLINK || want.size == GM_ANY_SIZE || have->size == GM_ANY_SIZE ||
		(have->size <= want.size && have->size + pending >= want.size));
}

static bool step_object(struct gm *s, const struct gm_op *op)
{
	struct gm_object *o = find(s, op->tag);

	if (!o)
		return op->known && may_be_gone(op->err);
	if (op->known && op->err)
		return false;
	switch (op->kind) {
	case GM_COMMIT:
	case GM_REPLACE:
		o->session = 0;
		o->content = op->value;
		return true;
	case GM_CHMOD:
		o->mode = op->mode;
		return true;
	case GM_SETXATTR:
		o->xattr = op->value;
		return true;
	case GM_READ:
		return same_content(o->content, op->value);
	case GM_GETXATTR:
		return o->xattr == op->value;
	default:
		return looks_like(s, o, &op->seen);
	}
}

/* --- looking at names --- */

static bool step_lookup(struct gm *s, const struct gm_op *op)
{
	const struct gm_object *o = named(s, op->dir, op->name);

	if (op->kind == GM_NAME)
		return op->tag == (o ? o->tag : 0);
	if (!o)
		return op->err == VS_ERR_NOENT;
	return !op->err && looks_like(s, o, &op->seen);
}

static bool step_list(struct gm *s, const struct gm_op *op)
{
	const struct gm_object *dir = find(s, op->dir);

	if (dir && dir->type != GM_DIR)
		return op->err == VS_ERR_NOTDIR;
	for (uint32_t name = 0; name < GM_NAMES; name++) {
		const struct gm_object *o = named(s, op->dir, name);

		if (op->list[name] != (o ? o->tag : 0))
			return false;
	}
	return !op->err;
}

bool gm_is(const struct gm *want, const struct gm *have)
{
	struct gm same = *have;

	for (int i = 0; i < GM_OBJECTS; i++)
		if (same_content(want->object[i].content, have->object[i].content))
			same.object[i].content = want->object[i].content;
	return !memcmp(want, &same, sizeof same);
}

bool gm_only_reads(const struct gm_op *op)
{
	return (op->kind >= GM_LOOKUP && op->kind <= GM_LIST) || (op->known && op->err);
}

bool gm_step(struct gm *s, const struct gm_op *op)
{
	enum vs_err err;

	switch (op->kind) {
	case GM_MAKE:
	case GM_CREATE:
		err = make(s, op);
		break;
	case GM_LINK:
		err = link_to(s, op);
		break;
	case GM_UNLINK:
	case GM_RMDIR:
		err = drop(s, op);
		break;
	case GM_RENAME:
		err = rename_it(s, op);
		break;
	case GM_DISCARD:
		err = discard(s, op);
		break;
	case GM_LOOKUP:
	case GM_NAME:
		return step_lookup(s, op);
	case GM_LIST:
		return step_list(s, op);
	case GM_SETTLE:
		return settle(find(s, op->tag));
	case GM_TREE:
		return gm_is(s, op->tree);
	default:
		return step_object(s, op);
	}
	return err == (op->known ? op->err : VS_OK);
}

/* --- contents --- */

uint32_t gm_size(uint32_t content)
{
	static const uint32_t most[] = {100, 2000, 9000, 70000, GM_CONTENT_MAX};
	struct rnd r = rnd_of(content);

	return content ? 8 + (uint32_t)rnd_below(&r, most[rnd_below(&r, 5)] - 8) : 0;
}

void gm_fill(uint32_t content, uint8_t *buf)
{
	struct rnd r = rnd_of(content);
	uint64_t number = content;

	rnd_fill(&r, buf, gm_size(content));
	memcpy(buf, &number, sizeof number);
}

bool gm_which(const uint8_t *buf, size_t len, uint32_t *content)
{
	static uint8_t want[GM_CONTENT_MAX];
	uint64_t number = 0;

	*content = 0;
	if (!len)
		return true;
	memcpy(&number, buf, len < sizeof number ? len : sizeof number);
	if (len < sizeof number || number >= GM_PART || len > gm_size((uint32_t)number))
		return false;
	*content = (uint32_t)number | (len < gm_size((uint32_t)number) ? GM_PART : 0);
	gm_fill((uint32_t)number, want);
	return !memcmp(buf, want, len);
}

/* --- text --- */

static const char *const kinds[GM_KINDS] = {
	"make",     "create", "commit",   "replace", "unlink", "rmdir", "rename",
	"link",     "chmod",  "setxattr", "lookup",  "name",   "look",  "read",
	"getxattr", "list",   "discard",  "settle",  "tree",
};

void gm_print(const struct gm_op *op, char *to, size_t cap)
{
	size_t n = (size_t)snprintf(to, cap, "%s", kinds[op->kind]);

	if (op->dir)
		n += (size_t)snprintf(to + n, cap - n, " %u/%u", op->dir, op->name);
	if (op->to_dir)
		n += (size_t)snprintf(to + n, cap - n, " to %u/%u", op->to_dir, op->to_name);
	if (op->tag)
		n += (size_t)snprintf(to + n, cap - n, " #%u", op->tag);
	if (op->value)
		n += (size_t)snprintf(to + n, cap - n, " value %u", op->value);
	n += (size_t)snprintf(to + n, cap - n, ": %s",
			      op->known ? vs_err_name(op->err) : "outcome unknown");
	if (op->known && !op->err && op->seen.tag)
		n += (size_t)snprintf(to + n, cap - n, " #%u type %u mode %o links %u size %u",
				      op->seen.tag, op->seen.type, op->seen.mode, op->seen.links,
				      op->seen.size);
	for (int i = 0; i < GM_NAMES && op->kind == GM_LIST && !op->err; i++)
		if (op->list[i])
			n += (size_t)snprintf(to + n, cap - n, " %d=#%u", i, op->list[i]);
}

void gm_difference(const struct gm *want, const struct gm *have, char *to, size_t cap)
{
	snprintf(to, cap, "nothing differs");
	for (int i = GM_OBJECTS; i--;) {
		const struct gm_object *a = &want->object[i], *b = &have->object[i];

		if (memcmp(a, b, sizeof *a) != 0)
			snprintf(to, cap,
				 "object #%u content %u xattr %u mode %o session %u, not #%u "
				 "content "
				 "%u xattr %u mode %o session %u",
				 b->tag, b->content, b->xattr, b->mode, b->session, a->tag,
				 a->content, a->xattr, a->mode, a->session);
	}
	for (int i = GM_ENTRIES; i--;) {
		const struct gm_entry *a = &want->entry[i], *b = &have->entry[i];

		if (memcmp(a, b, sizeof *a) != 0)
			snprintf(to, cap, "entry %u/%u is #%u, not %u/%u #%u", b->dir, b->name,
				 b->object, a->dir, a->name, a->object);
	}
}
