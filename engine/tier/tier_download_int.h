/*
 * tier_download_int: reading from packs, and the workers that do it (tier_download.c).
 *
 * Thread rule: thread-safe, except for the calls that begin and end the downloads.
 */
#ifndef VS_ENGINE_TIER_DOWNLOAD_INT_H
#define VS_ENGINE_TIER_DOWNLOAD_INT_H

#include "engine/store/store_tier.h"
#include "engine/tier/tier.h"

struct downloads;

/* Read data of a pack with one request; the caller verifies it.  As bucket_get; VS_ERR_NO_KEY. */
enum vs_err VS_MUST_USE tier_read_pack(struct tier *t, const struct pack_id *id,
				       const struct pack_layout *l, uint32_t off, void *buf,
				       uint32_t len);
enum vs_err VS_MUST_USE downloads_new(struct tier *t);
/* Start the first worker, so that reads do not depend on a new thread.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE downloads_start(struct downloads *d);
void downloads_join(struct downloads *d);
void downloads_free(struct downloads *d);
/* Wait for downloads that are being stored, and forget the rest. */
void downloads_drop(struct downloads *d);
enum vs_err VS_MUST_USE tier_download(void *tier, const struct chunk_request *r);
/* A whole chunk from wherever it is, without caching it. */
enum vs_err VS_MUST_USE tier_load(struct tier *t, struct chunk_id id, void *buf, uint32_t len);

#endif
