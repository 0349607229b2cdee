/*
 * supervised: the worker's side of supervision.h.  Without a supervisor these calls do nothing.
 *
 * Thread rule: the first thread, until supervised_stand_down; then any.
 */
#ifndef VS_TOOLS_SUPERVISED_H
#define VS_TOOLS_SUPERVISED_H

#include "tools/supervise/supervision.h"

/* NULL: see errno. */
struct supervision *supervised_map(int fd);
/* In the first worker. */
void supervised_begin(struct supervision *memory, int socket);
/*
 * Call first.  A later worker maps the memory, or builds it from the list.  False: it can use
 * neither.  A process that is only to write the list exits here.
 */
bool supervised_attach(void);
/* What replaces the -o arguments of this process since a reload; or NULL. */
const char *supervised_options(void);
/*
 * In a later worker: take over, and bring the mount flags in *config up to date.  If
 * supervised_stand_down has not followed after timeout=, requests fail.  False: it has no thread.
 */
bool supervised_succeed(struct config *config);
void supervised_stand_down(void);

/* NULL without a supervisor. */
struct supervision *supervised_memory(void);
/* The path of the installed program; NULL without a supervisor. */
const char *supervised_program(void);
/* Whether a restart has executed the file that is installed now, and another program runs. */
bool supervised_program_has_failed(void);
/* Whether this is a later worker. */
bool supervised_resumes(void);
/*
 * Whether it serves the mount even without a service that cannot start.  With new options it fails
 * instead, and the previous ones return.
 */
bool supervised_keeps_trying(void);
/* Whether it is one that does not serve yet.  An ending signal then has to wait. */
bool supervised_is_taking_over(void);

void supervised_serve(int device);
/* An ending signal has come.  Should this worker exit too early, the next one gets it. */
void supervised_note_signal(void);
/* No worker is to follow.  Waits for a restart that has begun, and returns only if that fails. */
void supervised_end(void);

/* False: the worker is restarting or ending already.  Else one of the next two has to follow. */
bool supervised_begin_restart(void);
void supervised_cancel_restart(void);
/* Exit, and have the installed program follow.  options is NULL if they stay. */
_Noreturn void supervised_restart(const char *options);

#endif
