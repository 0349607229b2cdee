/* acl: see acl.h. */
#include "fs/state/acl.h"

#include "engine/base/assert.h"

#define ACL_VERSION 2u

/* Entries come in the order of their tags; each but named ones exactly once. */
static enum vs_err VS_MUST_USE check(const struct acl *a)
{
	uint32_t seen = 0, last = 0;

	for (uint32_t i = 0; i < a->count; i++) {
		const struct acl_entry *e = &a->e[i];
		bool named = e->tag == ACL_TAG_USER || e->tag == ACL_TAG_GROUP;

		/* A tag is one of the bits up to that of the others. */
		if (e->perm > 7 || e->tag < last || __builtin_popcount(e->tag) != 1 ||
		    e->tag > ACL_TAG_OTHER || (!named && (seen & e->tag)))
			return VS_ERR_INVAL;
		seen |= e->tag;
		last = e->tag;
	}
	if ((seen & (ACL_TAG_USER_OBJ | ACL_TAG_GROUP_OBJ | ACL_TAG_OTHER)) !=
	    (ACL_TAG_USER_OBJ | ACL_TAG_GROUP_OBJ | ACL_TAG_OTHER))
		return VS_ERR_INVAL;
	if ((seen & (ACL_TAG_USER | ACL_TAG_GROUP)) && !(seen & ACL_TAG_MASK))
		return VS_ERR_INVAL;
	return VS_OK;
}

enum vs_err acl_decode(struct bytes value, struct acl *out)
{
	struct reader r = reader_of(value.p, value.len);

	if (value.len > ACL_BYTES_MAX)
		return VS_ERR_TOOBIG;
	if (reader_le32(&r) != ACL_VERSION || r.bad || (value.len - 4) % 8)
		return VS_ERR_INVAL;
	out->count = (uint32_t)((value.len - 4) / 8);
	for (uint32_t i = 0; i < out->count; i++) {
		out->e[i].tag = reader_le16(&r);
		out->e[i].perm = reader_le16(&r);
		out->e[i].id = reader_le32(&r);
	}
	vs_assert(reader_done(&r));
	return check(out);
}

size_t acl_encode(const struct acl *a, uint8_t *out)
{
	struct writer w = writer_of(out, ACL_BYTES_MAX);

	writer_le32(&w, ACL_VERSION);
	for (uint32_t i = 0; i < a->count; i++) {
		writer_le16(&w, a->e[i].tag);
		writer_le16(&w, a->e[i].perm);
		writer_le32(&w, a->e[i].id);
	}
	vs_assert(!w.bad);
	return w.len;
}

/* The entries are in order, so before the last is the mask, or else the only group. */
uint32_t acl_mode(const struct acl *a, bool *minimal)
{
	vs_assert(a->count >= 3);
	*minimal = a->count == 3;
	return (uint32_t)(a->e[0].perm << 6 | a->e[a->count - 2].perm << 3 |
			  a->e[a->count - 1].perm);
}

void acl_chmod(struct acl *a, uint32_t mode)
{
	vs_assert(a->count >= 3);
	a->e[0].perm = mode >> 6 & 7;
	a->e[a->count - 2].perm = mode >> 3 & 7;
	a->e[a->count - 1].perm = mode & 7;
}

uint32_t acl_create(struct acl *a, uint32_t mode, bool *minimal)
{
	mode &= acl_mode(a, minimal);
	acl_chmod(a, mode);
	return mode;
}

bool acl_permits(const struct acl *a, const struct acl_user *user, uint32_t group, uint32_t perm)
{
	bool in_a_group = false;
	uint32_t mask = 7;

	for (const struct acl_entry *e = a->e; e < a->e + a->count; e++)
		if (e->tag == ACL_TAG_MASK)
			mask = e->perm;
	for (const struct acl_entry *e = a->e; e < a->e + a->count; e++) {
		bool enough = (e->perm & mask & perm) == perm;

		if (e->tag == ACL_TAG_USER && e->id == user->uid)
			return enough;
		if ((e->tag == ACL_TAG_GROUP_OBJ || e->tag == ACL_TAG_GROUP) &&
		    user->in_group(user->arg, e->tag == ACL_TAG_GROUP ? e->id : group)) {
			if (enough)
				return true;
			in_a_group = true;
		}
		if (e->tag == ACL_TAG_OTHER)
			return !in_a_group && (e->perm & perm) == perm;
	}
	return false;
}
