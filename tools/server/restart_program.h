/*
 * restart_program: whether the installed program could take the place of the running one.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_RESTART_PROGRAM_H
#define VS_TOOLS_RESTART_PROGRAM_H

#include <stdbool.h>

/* Remember the path that was executed.  Call first, before the directory changes. */
void restart_note_program(void);
/* Empty if it is unknown. */
const char *restart_program_path(void);
/* Why it could not be executed, as a static text; or NULL. */
const char *restart_check_program(void);
/* Runs each newly installed file once with --version, for up to two seconds. */
bool restart_program_is_older(void);

#endif
