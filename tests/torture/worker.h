/* worker: a child process that makes the calls of one simulated program in one directory tree. */
#ifndef VS_TORTURE_WORKER_H
#define VS_TORTURE_WORKER_H

#include "tests/torture/plan.h"

enum { FILE_MAX = 4 << 20 }; /* bytes of a file that are mapped or read */

struct reply {
	struct result result; /* SIGBUS is reported as EFAULT */
	int fd;               /* in the slot, after an open */
	size_t len;
	uint8_t data[FILE_MAX]; /* what the call has read */
};

struct worker {
	char root[PATH_CAP], snapshot[PATH_CAP];
	bool oracle;  /* works on ext4 */
	bool signals; /* receives signals with SA_RESTART during its calls */
	pid_t pid;
	int socket;
	struct reply *reply; /* shared with the child; valid from worker_wait to worker_send */
};

/* The caller sets the fields before pid. */
void worker_start(struct worker *w);
void worker_send(const struct worker *w, const struct step *s);
/* False if the call has not returned after that time. */
bool worker_wait(const struct worker *w, int ms);
void worker_stop(struct worker *w);

#endif
