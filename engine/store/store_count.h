/*
 * store_count: whether what a store counts is what there is: keys, objects,
 * chunks, live bytes, the state hash, and the live data of each segment.
 *
 * Thread rule: the caller is alone with the store.
 */
#ifndef VS_ENGINE_STORE_COUNT_H
#define VS_ENGINE_STORE_COUNT_H

#include "engine/store/store.h"

/* Call say once for each number that is wrong.  VS_ERR_CORRUPT_PAGE, _IO_READ,
 * _NOMEM. */
enum vs_err VS_MUST_USE store_count(struct store *s, void (*say)(void *arg, const char *text),
				    void *arg);

#endif
