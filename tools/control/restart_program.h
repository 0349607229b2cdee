/*
 * restart_program: whether the installed program could take the place of the running one.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_RESTART_PROGRAM_H
#define VS_TOOLS_RESTART_PROGRAM_H

#include "tools/config/config.h"

/* Remember the path that was executed, and the working directory.  Call before that changes. */
void restart_note_program(void);
/*
 * A newly installed file has to pass --version and its own --check, each for up to two seconds.
 * A success stands until the file changes, and a failure for up to ten seconds.
 * VS_ERR_CONFIG: why (CONFIG_WHY_MAX bytes) has the obstacle.
 */
enum vs_err VS_MUST_USE restart_check_program(const struct config *c, const char *mountpoint,
					      char *why);
/*
 * Have it check what a new worker with these options needs (`veristore --check=worker`).
 * VS_ERR_CONFIG: why (CONFIG_WHY_MAX bytes) has its message.
 */
enum vs_err VS_MUST_USE restart_run_check(const struct config *c, const char *mountpoint,
					  const char *options, char *why);

#endif
