/*
 * object_lifetime: how long the members of a cluster keep what expires.
 *
 * Each member declares its own setting.  The longest applies, so that none deletes what another has
 * promised to keep.
 *
 * ['S' prefix, the member's id in decimal] -> u8 version 1, u32le seconds
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_LIFETIME_H
#define VS_ENGINE_OBJECT_LIFETIME_H

#include "engine/object/object.h"

/* The prefixes. */
#define LIFETIMES_RECOVERED "recovered/"
#define LIFETIMES_UPLOAD "upload-expiry/"

/* 0 seconds withdraws the declaration. */
void lifetime_txn_declare(struct keyspace *keys, struct txn *t, const char *prefix, uint32_t member,
			  uint32_t seconds);
/* Raise *seconds to the longest that is declared.  After an error nothing may expire. */
enum vs_err VS_MUST_USE lifetime_extend(struct keyspace *keys, const char *prefix,
					uint32_t *seconds);

#endif
