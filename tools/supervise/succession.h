/*
 * succession: passes a mount to another supervisor, such as one in a new container.
 *
 * The successor connects to an abstract socket of the supervisor, and asks the worker for a planned
 * restart.  Instead of starting the next worker, the supervisor then sends the descriptors below.
 * It exits once the successor reports that its worker serves.  If the connection ends first, it
 * starts a worker of its own.  Both are processes of one user.
 *
 * They may be of different releases, so this protocol stays as it is.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_SUCCESSION_H
#define VS_TOOLS_SUCCESSION_H

#include <stdbool.h>
#include <stdint.h>

/* In the environment: take over the mount on MOUNTPOINT, with its options, instead of mounting. */
#define SUCCESSION_VARIABLE "VERISTORE_TAKE_OVER"
#define SUCCESSION_S 20u /* for each step of the successor, while the mount's programs wait */

struct succession_fds {
	int device, memory, list; /* see supervision.h */
	int listener;
	int presence; /* of presence_supervise; or -1 */
};

/* These three return a socket, or -1.  The listener does not block. */
int succession_listen(const char *mountpoint, uint32_t minor);
int succession_accept(int listener);
int succession_connect(const char *mountpoint, uint32_t minor);

/* Blocks.  True: the successor serves.  False: neither it nor its worker uses them any more. */
bool succession_pass(int successor, const struct succession_fds *fds);
/* False: they did not come in time. */
bool succession_receive(int predecessor, struct succession_fds *out);
void succession_confirm(int predecessor);

#endif
