/*
 * lookups: questions to a bucket that the caller can stop waiting for.  Each has its own thread,
 * so a silent object holds up neither the others nor any reader.
 *
 * Thread rule: one thread at a time.
 */
#ifndef VS_ENGINE_LOOKUPS_H
#define VS_ENGINE_LOOKUPS_H

#include "engine/base/err.h"

#include <stdint.h>

/* Ask for an object, or for the bucket itself if name is empty.  Called on any thread. */
typedef enum vs_err lookup_fn(void *arg, const char *name);

struct lookups *lookups_new(lookup_fn *fn, void *arg, uint64_t (*now_ms)(void));
/* Both accept NULL.  Join before freeing. */
void lookups_join(struct lookups *all);
void lookups_free(struct lookups *all);
/* The result of fn.  VS_ERR_TIMEOUT: the call goes on; _BUSY: too many do. */
enum vs_err VS_MUST_USE lookups_ask(struct lookups *all, const char *name, uint32_t wait_ms);

#endif
