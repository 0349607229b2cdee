/*
 * open: the data directory, and the life of a store object.  store.h declares store_open and
 * store_close; these variants are for a store that is built from pairs (store_build.h).
 *
 * Thread rule: the caller is alone with the store.
 */
#ifndef VS_ENGINE_STORE_OPEN_H
#define VS_ENGINE_STORE_OPEN_H

#include "engine/store/store.h"

/*
 * The files of a new, empty store, marked as unfinished: store_open refuses it
 * until store_build_release.  The remains of an unfinished one are replaced.
 * old is as for recover_create.
 * VS_ERR_EXIST: there is a store; _NOT_STORE, _LOCKED, _CONFIG, _NOSPC, _IO_*.
 */
enum vs_err VS_MUST_USE store_build_begin(const struct store_config *config, uint64_t cluster_id,
					  struct store *old, struct store **out);
/* An unfinished store as of its last checkpoint.  VS_ERR_NOENT, and the errors of store_open. */
enum vs_err VS_MUST_USE store_build_again(const struct store_config *config, struct store **out);
/* Make everything durable and take the mark off. */
enum vs_err VS_MUST_USE store_build_end(struct store *s);
/* Drop the object without a last checkpoint. */
void store_free(struct store *s);

#endif
