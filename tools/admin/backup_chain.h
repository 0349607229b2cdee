/*
 * backup_chain: a complete backup and those that build on it, read as one.
 *
 * Each holds its chunks in ascending order, and what a later one takes from an
 * earlier one is asked for in that order, too: every file is read once, from
 * front to back.  A file is open only while it is needed, so a chain may have any length.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BACKUP_CHAIN_H
#define VS_TOOLS_BACKUP_CHAIN_H

#include "engine/transfer/chunk_list.h"
#include "tools/admin/zfile.h"

#include <stdatomic.h>

struct backup_chain;

/*
 * Open names[0..count), in any order.  An error is said in why (cap bytes), with
 * the file concerned.  VS_ERR_INVAL: they do not belong together; those of
 * zreader_open.  With keys, each file that is not encrypted gets a warning.
 */
enum vs_err VS_MUST_USE backup_chain_open(char *const *names, int count, const struct keyring *keys,
					  char *why, size_t cap, struct backup_chain **out);
void backup_chain_close(struct backup_chain *c);
/* The last one: what is restored. */
struct zreader *backup_chain_last(struct backup_chain *c);
/* For transfer_import_config.base; arg is the chain. */
enum vs_err backup_chain_chunk(void *arg, const struct store_chunk *want, void *buf);

/*
 * Read all files to their end, and check that each has what the next takes from it.  *lost counts
 * the chunks that a restore would lack.  An error is said in why; VS_ERR_INTR: *stop became
 * nonzero.
 */
enum vs_err VS_MUST_USE backup_chain_verify(struct backup_chain *c, const atomic_int *stop,
					    uint64_t *lost, char *why, size_t cap);
/* Read the rest of one backup into *out, with a progress bar.  As chunk_list_take; VS_ERR_INTR. */
enum vs_err VS_MUST_USE backup_read_chunks(struct zreader *z, const struct chunk_list *base,
					   const atomic_int *stop, struct chunk_list *out);

/*
 * Whether restoring the backup last_name, whose head is last, may need the file name.
 * The chain is followed through the directories of both.  If a link is not found
 * there, every older backup of the same store counts as needed.  So does one whose key is missing.
 */
bool backup_chain_needs(const struct keyring *keys, const char *last_name,
			const struct frame_head *last, const char *name);
/* Whether the directory of the backup name, whose head is head, has its chain back to a full one.
 */
bool backup_chain_is_beside(const struct keyring *keys, const char *name,
			    const struct frame_head *head);

#endif
