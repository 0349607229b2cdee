#include "engine/object/object_owner.h"
#include "engine/base/assert.h"

static void txn_record(struct txn *t, uint64_t file, struct object_lock record, bool owns)
{
	vs_assert(record.session && !(file & OBJECT_OWNER_BIT));
	object_txn_share(t, file | OBJECT_OWNER_BIT, &record, owns);
}

void object_txn_own(struct txn *t, uint64_t file, uint64_t session, enum object_owner_kind kind)
{
	txn_record(t, file, (struct object_lock){.session = session, .pid = kind}, true);
}

void object_txn_owner(struct txn *t, uint64_t file, uint64_t session, bool owns)
{
	txn_record(t, file, (struct object_lock){.session = session}, owns);
}

/* A kind of a later release counts as the first. */
static bool passes(void *filter, const struct object_lock *l)
{
	const struct object_owner_filter *f = filter;
	const uint32_t kind = l->pid <= OBJECT_OWNER_APPENDS ? l->pid : OBJECT_OWNER_REPLACES;

	return l->session != f->except && l->session > f->above && (f->kinds >> kind & 1);
}

enum vs_err object_next_owner(struct keyspace *ks, uint64_t file, struct object_owner_filter filter,
			      uint64_t *owner)
{
	struct object_lock l = {0};
	const enum vs_err err = object_lock_find(ks, file | OBJECT_OWNER_BIT, passes, &filter, &l);

	*owner = err ? 0 : l.session;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err object_find_owner(struct keyspace *ks, uint64_t file, uint64_t except, uint64_t *owner)
{
	return object_next_owner(ks, file,
				 (struct object_owner_filter){.kinds = OBJECT_OWNERS_ALL,
							      .except = except},
				 owner);
}
