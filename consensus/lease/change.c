#include "consensus/lease/change.h"

#include "engine/object/object.h"
#include "engine/object/object_delegation.h"

#include <stdlib.h>

static void add_change(struct lease_changes *c, uint64_t id, uint64_t dir)
{
	for (uint32_t i = c->count; i--;) {
		if (c->v[i].id == id && (!dir || !c->v[i].dir || c->v[i].dir == dir)) {
			c->v[i].dir |= dir;
			return;
		}
	}
	c->v[c->count++] = (struct lease_change){.id = id, .dir = dir};
}

static enum vs_err add_name(struct keyspace *ks, struct lease_changes *c,
			    const struct txn_effect *e)
{
	struct object_entry old;
	enum vs_err err = object_lookup(ks, e->object, e->name, &old);

	add_change(c, e->object, 0);
	if (!err)
		add_change(c, old.object, e->object);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* No holder knows an object before it has applied its creation. */
static enum vs_err add_object(struct keyspace *ks, struct lease_changes *c,
			      const struct txn_effect *e)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = e->may_create ? object_get(ks, e->object, &raw, &o) : VS_OK;

	if (!err)
		add_change(c, e->object, e->kind == TXN_ACL_CHANGED ? LEASE_ACL : 0);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err add_effect(struct keyspace *ks, struct lease_changes *c,
			      const struct txn_effect *e)
{
	switch (e->kind) {
	case TXN_NAME_ADDED:
	case TXN_NAME_REMOVED:
		return add_name(ks, c, e);
	case TXN_RECORD_WRITTEN:
	case TXN_RECORD_UPDATED:
	case TXN_RECORD_DELETED:
	case TXN_XATTR_CHANGED:
	case TXN_ACL_CHANGED:
	case TXN_LOCKS_CHANGED:
		return add_object(ks, c, e);
	case TXN_ATIME_UPDATED: /* leases do not cover access times */
	case TXN_OBJECT_HELD:
	case TXN_NEEDS_RECORD:
	case TXN_NEEDS_EXISTENCE:
	case TXN_OTHER_KEYS: /* extents and listings change only together with a record */
		break;
	}
	return VS_OK;
}

enum vs_err lease_changes_new(struct keyspace *ks, const struct txn *t, struct lease_changes **out)
{
	struct lease_changes *c = malloc(sizeof *c + 2 * (size_t)t->effect_count * sizeof *c->v);
	enum vs_err err = VS_OK;

	if (!c)
		return VS_ERR_NOMEM;
	c->next = NULL;
	c->count = 0;
	for (uint32_t i = 0; !err && i < t->effect_count; i++)
		err = add_effect(ks, c, &t->effects[i]);
	if (err)
		free(c);
	else
		*out = c;
	return err;
}

void lease_changes_note_delegated(struct lease_changes *c, const struct txn *t)
{
	struct txn_reader r;
	struct txn_item it;

	for (uint32_t i = 0; i < c->count; i++)
		c->v[i].is_delegated = false;
	if (!t->holder || txn_reader_init(&r, bytes_of(t->buf, t->len)))
		return;
	while (!txn_reader_next(&r, &it)) {
		if (it.kind != TXN_IF_PRESENT || *(const uint8_t *)it.key.p != KEY_LEASE)
			continue;
		for (uint32_t i = 0; i < c->count; i++)
			c->v[i].is_delegated |= c->v[i].id == delegation_subject(it.key);
	}
}

void lease_changes_remove(struct lease_changes **list, const struct lease_changes *c)
{
	while (*list && *list != c)
		list = &(*list)->next;
	if (*list)
		*list = c->next;
}

void lease_changes_uncover(const struct lease_changes *list, uint64_t id, bool *object, bool *names)
{
	for (; list; list = list->next) {
		for (uint32_t i = 0; i < list->count; i++) {
			*object &= list->v[i].id != id;
			*names &= list->v[i].id != id || !list->v[i].dir;
		}
	}
}
