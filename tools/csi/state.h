/*
 * state: the directory that the node plugin and the mounter share, and that outlasts both.
 *
 *   mounter.sock     the mounter's socket
 *   volumes/VOLUME   the StartRequest of a staged volume, as a gRPC frame; the node plugin's
 *   clients/VOLUME   an empty file; the mounter's
 *
 * The supervisor of a volume's client holds a POSIX lock on the last one.  Such a lock outlasts
 * exec but is not inherited.  So it ends with the supervisor even if the worker hangs in the
 * kernel, and it can be seen from another container.
 *
 * Thread rule: thread-safe, for different volumes.  Names are those that names.h has accepted.
 */
#ifndef VS_TOOLS_CSI_STATE_H
#define VS_TOOLS_CSI_STATE_H

#include "tools/csi/grpc/grpc.h"

#include <csi.pb-c.h>
#include <limits.h>
#include <sys/types.h>

struct state {
	int volumes, clients; /* the directories */
	char mounter_socket[PATH_MAX];
};

/* Create what is missing.  It stays open as long as the process. */
enum grpc_code state_open(const char *directory, struct state *out, char *why);

/* Call each for the names in one of the two directories. */
void state_each(int directory, void (*each)(void *arg, const char *volume), void *arg);

/* *out is for csi__start_request__free_unpacked; NULL: the volume is not staged. */
enum grpc_code state_read_volume(const struct state *s, const char *volume, Csi__StartRequest **out,
				 char *why);
enum grpc_code state_write_volume(const struct state *s, const Csi__StartRequest *record,
				  char *why);
void state_forget_volume(const struct state *s, const char *volume);

/* Take the lock, between fork and exec.  False: it failed. */
bool state_become_client(const struct state *s, const char *volume);
/* True also if in doubt.  *pid, unless NULL, is the supervisor, or 0 if it cannot be seen. */
bool state_client_runs(const struct state *s, const char *volume, pid_t *pid);
void state_forget_client(const struct state *s, const char *volume);

#endif
