/*
 * supervised: the worker's side of supervision.h.  Without a supervisor these calls do nothing.
 *
 * Thread rule: the first thread, except for supervised_memory, _end and _restart.
 */
#ifndef VS_TOOLS_SUPERVISED_H
#define VS_TOOLS_SUPERVISED_H

#include "tools/supervise/supervision.h"

/* NULL: see errno. */
struct supervision *supervised_map(int fd);
/* In the first worker. */
void supervised_begin(struct supervision *memory, int socket);
/*
 * In a later worker: take over, and bring the mount flags in *config up to date.  If
 * supervised_stand_down has not followed after timeout=, requests fail.  False: the memory has
 * another version.
 */
bool supervised_succeed(struct config *config);
void supervised_stand_down(void);

/* NULL without a supervisor. */
struct supervision *supervised_memory(void);
/* Whether this is a later worker. */
bool supervised_resumes(void);

void supervised_serve(int device);
void supervised_end(void);
/* Exit, and have the installed program follow. */
_Noreturn void supervised_restart(void);

#endif
