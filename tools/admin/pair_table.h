/*
 * pair_table: pairs that come in key order, as a keyspace.
 *
 * They are kept in a file without a name in TMPDIR or /var/tmp, and take 8 bytes of memory each.
 * The keyspace has no chunks, except what the reader supplies.  It takes a few transactions, whose
 * changes stay in memory.  Their conditions are not checked, because nobody else changes it.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_PAIR_TABLE_H
#define VS_TOOLS_PAIR_TABLE_H

#include "engine/store/keyspace.h"

struct pair_table;

/* The data of a chunk, borrowed; p is NULL if it is not there.  The function may be NULL. */
typedef struct bytes pair_table_chunk_fn(void *arg, struct chunk_id id);

/* The directory of the file. */
const char *pair_table_directory(void);
/* These three return VS_ERR_NOMEM, _NOSPC and _IO_WRITE. */
enum vs_err VS_MUST_USE pair_table_open(pair_table_chunk_fn *chunk, void *arg,
					struct pair_table **out);
enum vs_err VS_MUST_USE pair_table_add(struct pair_table *t, struct bytes key, struct bytes value);
/* After the last pair.  The keyspace is valid as long as the table, and its clock stands still. */
enum vs_err VS_MUST_USE pair_table_finish(struct pair_table *t, uint64_t now_ns,
					  struct keyspace **out);
size_t pair_table_count(const struct pair_table *t);
void pair_table_close(struct pair_table *t); /* may be NULL */

#endif
