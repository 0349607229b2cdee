/*
 * mounter: the parent of a node's supervised clients, one for each staged volume.
 *
 * The mounts end with its container.  So it does as little as possible, and need not be replaced
 * when the node plugin is.  Both of its calls can be repeated.
 *
 * Two mounters run during an upgrade.  The youngest that is not stopping takes over the clients of
 * the others (succession.h), and then the socket.  So the mounts return if the new one is
 * withdrawn.
 *
 * Thread rule: thread-safe after mounter_init.
 */
#ifndef VS_TOOLS_CSI_MOUNTER_H
#define VS_TOOLS_CSI_MOUNTER_H

#include "tools/csi/state.h"

#include <stdatomic.h>

/* With a StartRequest.  It returns when the mount serves. */
#define MOUNTER_START "/veristore.Mounter/Start"
/* With an Id.  It returns when the client has committed, unmounted and ended. */
#define MOUNTER_STOP "/veristore.Mounter/Stop"

struct mounter {
	struct state state;
	const char *server;
	char program[PATH_MAX];
	char options[2 * PATH_MAX]; /* of all clients */
	atomic_bool is_stopping;
	uint32_t pause_s, pause_left_s; /* after a failure to take over */
};

/* Their argument is a struct mounter. */
extern const struct grpc_method mounter_methods[];

/* Check the settings as a client would.  m->state is open.  identity may be NULL. */
enum grpc_code mounter_init(struct mounter *m, const char *server, const char *identity,
			    const char *options, char *why);

/* Call once a second, from one thread.  True: it is the youngest, and all clients are its own. */
bool mounter_take_charge(struct mounter *m);

/* Leave the clients to another mounter, or else stop them and wait.  No more are started. */
void mounter_stop_all(struct mounter *m);

#endif
