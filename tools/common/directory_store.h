/*
 * directory_store: the object store interface over a directory.
 *
 * An object is a file of mode 0600, which appears whole and durably or not at all.  The directory
 * itself is never created, so that a disk that is not mounted gives an error.  The prefix of a
 * listing must be a folder.  Every failure is VS_ERR_TIER_REFUSED.
 *
 * Thread rule: as in objstore.h.
 */
#ifndef VS_TOOLS_DIRECTORY_STORE_H
#define VS_TOOLS_DIRECTORY_STORE_H

#include "engine/tier/pack/objstore.h"

#define DIRECTORY_FULL "the disk is full" /* begins the reason for such a refusal */

/* The objects are in the folder `below` of directory.  VS_ERR_NOMEM, _NAMETOOLONG. */
enum vs_err VS_MUST_USE directory_store_open(const char *directory, const char *below,
					     struct objstore **out);

#endif
