/*
 * command_history: the replicated record of who ran which admin command.
 *
 *   'S' "command-count"    little-endian u64: how many were ever recorded
 *   'S' "command/" n64     u8 version (1), u64 Unix ns, u32 node, then the caller, the command
 *                          and the failure, each as u16 length and text
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_COMMAND_HISTORY_H
#define VS_CONSENSUS_COMMAND_HISTORY_H

#include "engine/store/keyspace.h"

#define COMMAND_HISTORY_LEVEL 6u
#define COMMAND_HISTORY_KEPT 100000u

/* The texts come from users: escape them for display. */
struct command_record {
	uint64_t number, when_ns;
	uint32_t node; /* that ran it; 0: a single one */
	char caller[224];
	char command[640]; /* with its arguments */
	char failure[256]; /* "": none is known */
};

/* Append r, and set its number and time.  The errors of a proposal. */
enum vs_err VS_MUST_USE command_history_add(struct keyspace *ks, struct command_record *r);
/* Store r again, under the number that it has. */
enum vs_err VS_MUST_USE command_history_amend(struct keyspace *ks, const struct command_record *r);

/* Call each for the last `count` records, oldest first, as keyspace_walk does. */
typedef enum vs_err (*command_record_fn)(void *arg, const struct command_record *r);
enum vs_err VS_MUST_USE command_history_each(struct keyspace *ks, uint64_t count,
					     command_record_fn each, void *arg);

#endif
