/*
 * backup_source: the backup that a command names: a chain of files, or one of the scheduled
 * backups in a directory or bucket.
 *
 * Functions that return an exit status have printed their errors.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BACKUP_SOURCE_H
#define VS_TOOLS_BACKUP_SOURCE_H

#include "engine/repository/stored_backup.h"
#include "tools/admin/admin_client.h"
#include "tools/admin/backup_chain.h"
#include "tools/common/progress_bar.h"
#include "tools/config/config.h"

#include <limits.h>

#define BACKUP_ID_TEXT_MAX 40u

/* Set the fields before stream, and zero the rest.  It must not move afterwards. */
struct backup_source {
	const struct admin_client *client;
	const char *options; /* mount options, for the address of a bucket and the key; or NULL */
	const char *from;    /* the id of a scheduled backup; NULL: the newest */
	const char *label;   /* of the progress bar */
	bool deleted;        /* read the first version of each object in the bucket */
	enum backup_chain_use use;
	const struct keyring *keys; /* unless the client has some; may be NULL */

	struct backup_stream stream;       /* after backup_source_choose */
	const char *place;                 /* NULL: it is a chain of files */
	struct objstore_address scheduled; /* the daemon's place, if no backup was named */
	char series[BACKUP_ID_TEXT_MAX];   /* and its series there */
	struct admin_client *daemon;       /* that has named them, and is told of damage; or NULL */
	struct keyring *own_keys;
	struct backup_chain *chain;
	struct repository repository;
	struct stored_backup stored;
	struct vs_progress progress;
	struct bar bar;
	char why[2 * PATH_MAX];
};

/* Whether name is that of a bucket or directory, and not of a file. */
bool backup_source_is_place(const char *name);
/* For a command that names no backup: take the place and the key from the daemon's schedule. */
enum admin_exit backup_source_ask_daemon(struct backup_source *s, struct admin_client *c);
/* Open the files, or list the place; without names, that of the daemon.  Call backup_source_close
 * after an error too. */
enum admin_exit backup_source_open(struct backup_source *s, char *const *names, int count);
/* Set s->stream.  The id and time of a scheduled backup are printed on standard error. */
enum admin_exit backup_source_choose(struct backup_source *s);
/* Print the ids and times of the backups in the place. */
enum admin_exit backup_source_list(struct backup_source *s);
/* The place, or the files of the chain one by one; NULL after the last. */
const char *backup_source_input(const struct backup_source *s, size_t i);
/* Call with the result of reading the stream.  Ends the progress bar, and explains an error. */
enum admin_exit backup_source_finish(struct backup_source *s, enum vs_err err);
void backup_source_close(struct backup_source *s);

/* --- shared with the metadata backups of a tier --- */

/* Parse mount options with tier=url, if url is not NULL.  url_last: it overrides their own tier=.
 */
bool backup_parse_options(const char *options, const char *url, bool url_last, struct config *out);
const char *backup_id_text(const struct backup_id *id, char buf[BACKUP_ID_TEXT_MAX]);
/* from is the id of a backup, or of a file system for its newest one, or NULL. */
enum admin_exit backup_find(const struct inventory *v, const char *place, const char *from,
			    const struct listed_backup **out);

#endif
