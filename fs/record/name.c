#include "fs/record/name.h"

#include "fs/state/handle_table.h"

#include <stdlib.h>

static void free_ghost(struct handle_entry *e)
{
	if (e && e->number)
		handle_table_remove(e);
	else
		free(e);
}

void name_move(struct inode_table *t, struct inode *i, enum name_state to)
{
	vs_assert(name_transitions[i->name] & TO(to));
	if (to == NAME_KEPT) {
		inode_hold(t, i);
		t->kept++;
	} else if (i->name == NAME_KEPT) {
		free_ghost(i->ghost);
		i->ghost = NULL;
		t->kept--;
		inode_put(t, i);
	}
	i->name = to;
}

void name_keep_ghost(struct inode_table *t, struct inode *i, const struct object *attributes)
{
	const struct handle_entry e = {.kind = HANDLE_GHOST, .ghost = {i->id, *attributes}};

	i->ghost = handle_table_is_open() ? handle_table_add(&e) : NULL;
	if (!i->ghost && (i->ghost = malloc(sizeof e)))
		memcpy(i->ghost, &e, sizeof e);
	if (i->ghost)
		name_move(t, i, NAME_KEPT);
}

void name_settle(struct inode_table *t, struct inode *i)
{
	if (name_is_pending(i))
		name_move(t, i, NAME_LINKED);
}

void name_check(const struct inode *i)
{
	vs_assert(i->name < NAME_STATES && !i->opens == !i->handles);
	/* V13: a release or a forget is still to come that ends the state. */
	vs_assert(i->opens || i->name == NAME_LINKED || i->name == NAME_KEPT);
	vs_assert(!i->ghost || (i->name == NAME_KEPT && !i->opens));
	vs_assert(!i->truncator || (i->opens && i->truncator->inode == i));
}
