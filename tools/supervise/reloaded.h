/*
 * reloaded: the options that `veristore-admin reload` has given a supervised mount.
 *
 * The supervisor starts each worker with the first arguments, so newer options wait in the shared
 * file, behind struct supervision.  They are on trial until a worker serves with them: if it fails,
 * the next one goes back to the last options that have worked.
 *
 * Thread rule: the first thread during the start; reloaded_propose during a restart.
 */
#ifndef VS_TOOLS_RELOADED_H
#define VS_TOOLS_RELOADED_H

#include <stdbool.h>

/* In the first worker, which keeps this descriptor of the shared file. */
void reloaded_begin(int fd);
/* What replaces the -o arguments of this process; NULL: nothing.  Call it first, and once. */
const char *reloaded_options(void);
bool reloaded_is_on_trial(void);
/* This worker serves, so its options stay.  False: out of memory. */
bool reloaded_accept(void);

/* The options for the next worker; NULL: those of this one.  False: out of memory. */
bool reloaded_propose(const char *options);

#endif
