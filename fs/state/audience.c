#include "fs/state/audience.h"

#include "engine/base/assert.h"

#define READ 4u
#define GROUP_BITS 070u
#define OTHER_BITS 07u
#define ENTRIES_MAX (ACL_ENTRIES_MAX + 1)

/* The first entry of a user decides.  Without one, any group that passes does, as in POSIX.1e. */
struct barrier {
	bool others_pass;
	uint32_t count;
	struct barrier_entry {
		bool is_user, passes;
		uint32_t id;
	} entry[ENTRIES_MAX];
};

static void add_entry(struct barrier *b, bool is_user, uint32_t id, bool passes)
{
	vs_assert(b->count < ENTRIES_MAX);
	b->entry[b->count++] = (struct barrier_entry){is_user, passes, id};
}

static void barrier_of(const struct audience_permissions *p, uint32_t access, struct barrier *b)
{
	const bool mask_passes = (p->mode >> 3 & access) == access;

	b->others_pass = (p->mode & access) == access;
	b->count = 0;
	add_entry(b, true, p->uid, true);
	/* Linux ignores an ACL whose mask is empty. */
	if (!p->acl || !(p->mode & GROUP_BITS)) {
		add_entry(b, false, p->gid, mask_passes);
		return;
	}
	for (const struct acl_entry *e = p->acl->e; e < p->acl->e + p->acl->count; e++)
		if (e->tag & (ACL_TAG_USER | ACL_TAG_GROUP_OBJ | ACL_TAG_GROUP))
			add_entry(b, e->tag == ACL_TAG_USER,
				  e->tag == ACL_TAG_GROUP_OBJ ? p->gid : e->id,
				  mask_passes && (e->perm & access) == access);
}

/* What does not decode is a barrier that nobody passes, and ends the list. */
static void read_barrier(struct reader *r, struct barrier *b)
{
	uint32_t count;

	b->others_pass = reader_u8(r);
	count = reader_le16(r);
	for (b->count = 0; b->count < count && b->count < ENTRIES_MAX; b->count++) {
		b->entry[b->count].is_user = reader_u8(r);
		b->entry[b->count].passes = reader_u8(r);
		b->entry[b->count].id = reader_le32(r);
	}
	if (r->bad || b->count < count) {
		b->others_pass = false;
		b->count = 0;
		r->off = r->len;
	}
}

static const struct barrier_entry *find_entry(const struct barrier *b, bool is_user, uint32_t id)
{
	for (const struct barrier_entry *e = b->entry; e < b->entry + b->count; e++)
		if (e->is_user == is_user && e->id == id)
			return e;
	return NULL;
}

/* Whether each user, or each group, that b stops has an entry of its own in `copy`. */
static bool names_stopped(const struct barrier *b, bool users, const struct barrier *copy)
{
	for (const struct barrier_entry *e = b->entry; e < b->entry + b->count; e++)
		if (e->is_user == users && !e->passes && !(copy && find_entry(copy, users, e->id)))
			return false;
	return true;
}

/* For a user, or for a member of a group who has no entry as a user. */
static bool passes(const struct barrier *b, bool is_user, uint32_t id)
{
	const struct barrier_entry *own = find_entry(b, is_user, id);

	if (is_user && !id)
		return true;
	return own ? own->passes : b->others_pass && names_stopped(b, false, NULL);
}

static void append(struct audience *a, const struct barrier *b)
{
	uint8_t buf[AUDIENCE_BYTES_MAX];
	struct writer w = writer_of(buf, sizeof buf);
	struct barrier known;

	if (b->others_pass && names_stopped(b, true, NULL) && names_stopped(b, false, NULL))
		return;
	writer_u8(&w, b->others_pass);
	writer_le16(&w, (uint16_t)b->count);
	for (const struct barrier_entry *e = b->entry; e < b->entry + b->count; e++) {
		writer_u8(&w, e->is_user);
		writer_u8(&w, e->passes);
		writer_le32(&w, e->id);
	}
	for (struct reader r = reader_of(a->encoded, a->len); !w.bad && r.off < r.len;
	     read_barrier(&r, &known))
		if (bytes_starts(bytes_of(a->encoded + r.off, r.len - r.off), bytes_of(buf, w.len)))
			return;
	if (w.bad || w.len > sizeof a->encoded - a->len) {
		*a = (struct audience){.len = 3}; /* a barrier without entries */
		return;
	}
	memcpy(a->encoded + a->len, buf, w.len);
	a->len += w.len;
}

void audience_restrict(struct audience *a, const struct audience_permissions *p, uint32_t access)
{
	struct barrier b;

	barrier_of(p, access, &b);
	append(a, &b);
}

void audience_intersect(struct audience *a, struct bytes other)
{
	struct barrier b;

	for (struct reader r = reader_of(other.p, other.len); r.off < r.len;) {
		read_barrier(&r, &b);
		append(a, &b);
	}
}

bool audience_has_user(struct bytes audience, uint32_t uid)
{
	struct barrier b;

	for (struct reader r = reader_of(audience.p, audience.len); r.off < r.len;) {
		read_barrier(&r, &b);
		if (!passes(&b, true, uid))
			return false;
	}
	return true;
}

/* The first entry of the copy is its owner, whom no bit of the mode keeps out. */
static bool contains_group_class(const struct barrier *b, const struct barrier *copy)
{
	for (const struct barrier_entry *e = copy->entry + 1; e < copy->entry + copy->count; e++)
		if (e->passes && (!passes(b, e->is_user, e->id) ||
				  (!e->is_user && !names_stopped(b, true, copy))))
			return false;
	return true;
}

static bool contains_others(const struct barrier *b, const struct barrier *copy)
{
	return !copy->others_pass ||
	       (b->others_pass && names_stopped(b, true, copy) && names_stopped(b, false, copy));
}

static bool all_contain(struct bytes audience, const struct audience_permissions *p,
			bool (*contains)(const struct barrier *b, const struct barrier *copy))
{
	struct barrier b, copy;

	barrier_of(p, READ, &copy);
	for (struct reader r = reader_of(audience.p, audience.len); r.off < r.len;) {
		read_barrier(&r, &b);
		if (!contains(&b, &copy))
			return false;
	}
	return true;
}

uint32_t audience_excess(struct bytes audience, const struct audience_permissions *p)
{
	const uint32_t group = all_contain(audience, p, contains_group_class) ? 0 : GROUP_BITS;
	struct audience_permissions narrowed = *p;

	narrowed.mode &= ~group; /* those whom the ACL names count as others then */
	return group | (all_contain(audience, &narrowed, contains_others) ? 0 : OTHER_BITS);
}
