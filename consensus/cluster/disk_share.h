/*
 * disk_share: the file in which a member remembers how much of its disk it could use.
 * With it, a member that starts on a full disk knows whether another program has filled it.
 *
 * Format (little-endian): u32 version (1), u64 bytes, u32 CRC32C of both.
 *
 * Thread rule: calls block, and must not overlap.
 */
#ifndef VS_CONSENSUS_DISK_SHARE_H
#define VS_CONSENSUS_DISK_SHARE_H

#include "engine/base/env.h"

#define DISK_SHARE_FILE "veristore.share"

/* 0: the file is missing, damaged or of another version. */
uint64_t disk_share_read(struct env *env);
enum vs_err VS_MUST_USE disk_share_write(struct env *env, uint64_t bytes);

#endif
