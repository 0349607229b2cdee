#include "engine/object/object_owner.h"
#include "engine/base/assert.h"

void object_txn_owner(struct txn *t, uint64_t file, uint64_t session, bool owns)
{
	vs_assert(session && !(file & OBJECT_OWNER_BIT));
	object_txn_share(t, file | OBJECT_OWNER_BIT, session, owns);
}

static bool is_other(void *except, const struct object_lock *l)
{
	return l->session != *(const uint64_t *)except;
}

enum vs_err object_find_owner(struct keyspace *ks, uint64_t file, uint64_t except, uint64_t *owner)
{
	struct object_lock l = {0};
	const enum vs_err err =
		object_lock_find(ks, file | OBJECT_OWNER_BIT, is_other, &except, &l);

	*owner = l.session;
	return err == VS_ERR_NOENT ? VS_OK : err;
}
