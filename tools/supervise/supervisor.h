/*
 * supervisor: the parent process of a mount with the option supervise (supervision.h).
 *
 * Thread rule: call it before there are threads.
 */
#ifndef VS_TOOLS_SUPERVISOR_H
#define VS_TOOLS_SUPERVISOR_H

#include "tools/common/mountinfo.h"
#include "tools/supervise/supervision.h"

struct supervisor_config {
	char **argv;
	const char *options;                  /* those in argv, as one list */
	void (*ready)(void);                  /* the first worker serves */
	void (*ending)(void);                 /* the mount ends */
	void (*failed)(const char *sentence); /* there is no first worker, or it was killed */
	bool (*unmount)(const char *path);
};

/* Returns only in the first worker.  The supervisor exits with the status of the last. */
void supervisor_run(const struct supervisor_config *config);
/*
 * The same for a mount that another supervisor has (succession.h).  `restart` asks its worker for
 * a planned restart, and reports its own failure.
 */
_Noreturn void supervisor_take_over(const struct supervisor_config *config, const char *mountpoint,
				    bool (*restart)(const struct mountinfo *m));

#endif
