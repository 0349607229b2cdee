/*
 * date: since when a name has had its content, by the cluster's time (object_date.h).
 *
 * The record's date identifies the content, so a new name leaves it alone.  The dates of names are
 * in OBJECT_XATTR_LINKS, newest first; an only name, or one that drops out, dates all names.
 *
 *   i64 time of all names | up to DATE_LINKS x { u32 hash of the name | i64 time }
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_DATE_H
#define VS_FS_DATE_H

#include "engine/object/object_date.h"
#include "fs/api/files.h"
#include "fs/record/record.h"

#define DATE_LINKS 32u

/* Call before record_txn_put, if the transaction changes the content of o. */
void date_content(struct fs *fs, struct object *o);
/* The same if it gives this name to object id.  o->nlink counts the name. */
enum vs_err VS_MUST_USE date_txn_name(struct fs *fs, struct txn *t, uint64_t dir, struct bytes name,
				      uint64_t id, struct object *o);

#endif
