/*
 * lag_file: the lag of the standbys, kept in the data directory of every node of a cluster that has
 * one.  It lets a member go on measuring after a restart, and tells how old a stopped standby is.
 *
 * Format, little-endian: u32 version (1), u64 Unix time of the measurement in ms, the lags as in
 * node_lags_encode, u32 CRC32C of the bytes before it.
 *
 * Thread rule: one writer.
 */
#ifndef VS_CONSENSUS_LAG_FILE_H
#define VS_CONSENSUS_LAG_FILE_H

#include "consensus/node/node.h"

#define LAG_FILE "veristore.lag"

/* A file that is missing or damaged gives no lags.  The age is by the wall clock. */
void lag_file_read(struct env *env, struct node_lags *out);
/* The errors of env_replace_file. */
enum vs_err VS_MUST_USE lag_file_write(struct env *env, const struct node_lags *lags);

#endif
