/*
 * advice: what to do about an error, to stand behind the sentence that says what
 * happened, to which path and why.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_ADVICE_H
#define VS_TOOLS_ADVICE_H

#include "engine/base/err.h"

/* "; free some space..." or "" when there is nothing to be said in general.  A static string. */
const char *advice(enum vs_err err);

#define ADVICE_THREADS "raise the limit of threads (ulimit -u, TasksMax=)"
#define ADVICE_NO_THREAD "cannot create a thread; " ADVICE_THREADS

#endif
