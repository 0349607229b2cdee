/*
 * txn_value: what one item of a transaction does to the value of its key.  The store, its
 * accounting, a client's cache and the view of a backup all have to agree on that.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_TXN_VALUE_H
#define VS_ENGINE_TXN_VALUE_H

#include "engine/base/assert.h"
#include "engine/store/txn.h"
#include "engine/tree/tree_limits.h"

/* ADD and MAX change a field of the present value.  Without that field, they fail as conditions. */
static inline bool txn_updates_field(uint8_t kind)
{
	return kind == TXN_ADD || kind == TXN_MAX;
}

static inline bool txn_field_fits(const struct txn_item *it, size_t value_len)
{
	return (size_t)it->off + 8 <= value_len;
}

/*
 * Carry out ADD or MAX on the present value, or PUT_SELF on a copy of its own, for entry `index`.
 * If an earlier item of the transaction has removed the field, nothing happens.
 */
static inline void txn_set_field(const struct txn_item *it, uint64_t index, uint8_t *value,
				 size_t len)
{
	uint64_t field;

	vs_assert(it->kind == TXN_PUT_SELF || txn_updates_field(it->kind));
	if (!txn_field_fits(it, len))
		return;
	field = get_le64(value + it->off);
	if (it->kind == TXN_PUT_SELF)
		field = index;
	else if (it->kind == TXN_ADD)
		field += it->number;
	else if ((int64_t)it->number > (int64_t)field)
		field = it->number;
	put_le64(value + it->off, field);
}

/*
 * The value after an item that is no condition, CHUNK or REF.  p is NULL for an absent key.  The
 * result may point into the item or into buf, and `before` may point into buf.
 */
static inline struct bytes txn_value_after(const struct txn_item *it, uint64_t index,
					   struct bytes before, uint8_t buf[TREE_VALUE_MAX])
{
	const struct bytes value = txn_updates_field(it->kind) ? before : it->value;

	if (it->kind == TXN_DEL)
		return bytes_of(NULL, 0);
	if (it->kind == TXN_PUT || !txn_field_fits(it, value.len))
		return value;
	vs_assert(value.p && value.len <= TREE_VALUE_MAX);
	memmove(buf, value.p, value.len);
	txn_set_field(it, index, buf, value.len);
	return bytes_of(buf, value.len);
}

#endif
