#include "fs/record/owner.h"
#include "fs/record/aside.h"
#include "fs/record/hold.h"

void owner_move(struct inode *i, enum owner_state to)
{
	vs_assert(owner_transitions[i->owner] & TO(to));
	i->owner = (uint8_t)to;
}

bool owner_overtake(struct inode *i)
{
	uint8_t was = OWNER_WHOLE;

	(void)atomic_compare_exchange_strong(&i->owner, &was, OWNER_OVERTAKEN);
	return was >= OWNER_WHOLE;
}

enum vs_err owner_txn_record(struct fs *fs, struct txn *t, uint64_t id, uint64_t *content)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, id, &raw, &o);

	if (err)
		return err;
	if (!object_is_unfilled(&o))
		o.flags &= ~OBJECT_UNFILLED;
	t->use_reserve = true; /* a truncation frees space (P7) */
	if (o.session != fs->session) {
		record_txn_settle(fs, t, id, &o);
		object_txn_owner(t, id, fs->session, true);
	}
	if (!o.saver)
		o.saver = OBJECT_UNSAVED;
	record_txn_put(t, id, &o, &raw);
	*content = o.content;
	return VS_OK;
}

enum vs_err owner_sweep(struct fs *fs, const struct inode *i)
{
	struct key k;
	const enum vs_err err =
		i->owner || name_is_pending(i)
			? VS_ERR_NOENT
			: hold_find(fs, &k, KEY_LOCK_HOLDER, i->id | OBJECT_OWNER_BIT);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return object_sweep_key(fs->keys, &k, NULL);
}

enum vs_err owner_find_rival(struct fs *fs, uint64_t id, const struct object *o, uint64_t *rival)
{
	struct object_aside saved;
	enum vs_err err;

	*rival = 0;
	if (!S_ISREG(o->mode) || !o->saver || o->session == fs->session)
		return VS_OK;
	*rival = o->session;
	err = *rival ? VS_OK : object_find_owner(fs->keys, id, fs->session, rival);
	if (err || *rival || o->saver == OBJECT_UNSAVED || o->saver == fs->session)
		return err;
	/* A mount that stores no owner records shows when it saves its version. */
	err = object_aside_get(fs->keys, o->saver, id, &saved);
	*rival = err ? 0 : o->saver;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err owner_check(const struct inode *i, const struct object *o)
{
	if (!i->owner)
		return VS_OK;
	if (i->owner < OWNER_WHOLE && o->content != i->owned_content)
		return VS_ERR_CHANGED;
	return o->saver || !o->size ? VS_OK : VS_ERR_LOST;
}

bool owner_creation_is_replaced(const struct inode *i, const struct object *o)
{
	return i->name == NAME_PENDING && o->saver && o->content != i->owned_content;
}

enum vs_err owner_txn_commit(struct fs *fs, struct txn *t, const struct inode *i, struct object *o)
{
	uint64_t rival = 0;
	enum vs_err err = VS_OK;

	if (o->saver && !o->session)
		err = object_find_owner(fs->keys, i->id, fs->session, &rival);
	if (i->owner && !o->session)
		object_txn_owner(t, i->id, fs->session, false);
	o->flags &= ~OBJECT_UNFILLED;
	o->saver = rival ? OBJECT_UNSAVED : 0;
	return err;
}

void owner_txn_settle(struct fs *fs, struct txn *t, const struct inode *i, struct object *o)
{
	o->flags &= ~OBJECT_UNFILLED;
	if (o->session)
		o->saver = 0;
	else if (o->saver && replica_knows_owners(fs->replica))
		object_txn_owner(t, i->id, fs->session, false);
}
