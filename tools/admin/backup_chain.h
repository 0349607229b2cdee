/*
 * backup_chain: a full backup file and those that build on it, read as one.
 *
 * The index of the last backup lists the ranges of keys (ranges.h).  Each comes from the newest
 * backup that has written it, and the data of a BASE frame from the backup that first had the
 * chunk.  All of that is in key order, so every file is read once, from front to back.  Only one
 * regular file is open at a time, so a chain may have any length.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BACKUP_CHAIN_H
#define VS_TOOLS_BACKUP_CHAIN_H

#include "engine/transfer/chunk_list.h"
#include "tools/admin/zfile.h"

#include <stdatomic.h>

struct backup_chain;

enum backup_chain_use {
	CHAIN_RESTORE,
	CHAIN_VERIFY,  /* read each file to its end, even if nothing more of it is needed */
	CHAIN_LIST,    /* look for missing backups beside those that build on them */
	CHAIN_EXTRACT, /* likewise; the stream is read twice, so pipes are refused */
};

struct backup_chain_config {
	const struct keyring *keys;         /* may be NULL */
	const struct vs_progress *progress; /* in bytes of the files */
	char *why;                          /* gets each error, with the file concerned */
	size_t why_cap;
	enum backup_chain_use use;
};

/*
 * Open names[0..count), in any order; they and what config points to outlive the chain.
 * VS_ERR_INVAL: they do not belong together; those of zreader_open.  With keys, each file that is
 * not encrypted gets a warning.
 */
enum vs_err VS_MUST_USE backup_chain_open(char *const *names, int count,
					  const struct backup_chain_config *config,
					  struct backup_chain **out);
void backup_chain_close(struct backup_chain *c); /* may be NULL */
/* The name of each file, also of those that were looked for; NULL after the last. */
const char *backup_chain_name(const struct backup_chain *c, size_t i);
/* The state that the last backup has.  Reading it can also fail with VS_ERR_INVAL. */
struct backup_stream backup_chain_stream(struct backup_chain *c);

/* Read the rest of one backup into *out, with a progress bar.  As chunk_list_take; VS_ERR_INTR. */
enum vs_err VS_MUST_USE backup_read_chunks(struct zreader *z, const atomic_int *stop,
					   struct chunk_list *out);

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
