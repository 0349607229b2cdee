/*
 * mount_state: what the kernel still refers to in a suspended mount, as a list that every later
 * release reads.  The in-flight table and the handle table have the layout of one build, so a
 * planned restart passes them on in this form.
 *
 * Format, little-endian: "VSMS", u32 version 1, and records up to one of kind 0.  A record has
 * u32 kind, u32 count, u32 len, `count` numbers of 64 bits, and `len` bytes.  The tables in
 * mount_state.c give the numbers of each kind in their order.
 *
 * A release may add a kind, or a number at the end of a record.  A missing number is 0.  An unknown
 * kind, or an unknown number other than 0, is refused.
 *
 * Thread rule: no worker uses the memory meanwhile.
 */
#ifndef VS_TOOLS_MOUNT_STATE_H
#define VS_TOOLS_MOUNT_STATE_H

#include "fs/fuse/inflight.h"
#include "fs/state/handle_table.h"

#include <stdio.h>

/* The last worker has ended after mount_suspend.  False: see errno. */
bool VS_MUST_USE mount_state_write(const struct inflight *j, const struct handle_table *l,
				   FILE *to);
/* *j and *l are all zeros.  False: the list is incomplete, or has what this build cannot use. */
bool VS_MUST_USE mount_state_read(FILE *from, struct inflight *j, struct handle_table *l);

#endif
