/*
 * admin_direct: a store that no daemon holds, opened by veristore-admin itself.
 *
 * What it is: everything of the daemon but the mount and the socket, in this
 * process; a request goes over a socket pair to the same commands.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_ADMIN_DIRECT_H
#define VS_TOOLS_ADMIN_DIRECT_H

#include "engine/crypt/keyring.h"

#include <stdbool.h>
#include <stddef.h>

struct admin_direct;

/*
 * Open the store in data_dir.  reads: nothing on disk changes, what the commands
 * change is forgotten in the end.  VS_ERR_LOCKED: somebody holds it; else text
 * (cap bytes) says what is wrong.
 */
enum vs_err VS_MUST_USE admin_direct_open(const char *data_dir, bool reads,
					  const struct keyring *keys, struct admin_direct **out,
					  char *text, size_t cap);
/* As it was opened. */
bool admin_direct_reads(const struct admin_direct *d);
/* A connection for one request; close it before the next. */
enum vs_err VS_MUST_USE admin_direct_connect(struct admin_direct *d, int *fd);
/* Make everything durable and close.  d may be NULL. */
enum vs_err admin_direct_close(struct admin_direct *d);

#endif
