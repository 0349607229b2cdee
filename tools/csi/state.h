/*
 * state: the directory that the node plugin and the mounter share, and that outlasts both.
 *
 *   mounter.sock     the socket of the mounter in charge
 *   mounters         an empty file, of which each running mounter locks one byte
 *   volumes/VOLUME   the StartRequest of a staged volume, as a gRPC frame; the node plugin's
 *   clients/VOLUME   an empty file; the mounter's
 *
 * The supervisor of a volume's client holds a POSIX lock on the last one.  Such a lock outlasts
 * exec but is not inherited.  So it ends with the supervisor even if the worker hangs in the
 * kernel, and it can be seen from another container.
 *
 * A mounter's id is the time of its start, and the offset of the byte that it and its clients lock.
 * A client of 0.5.0 locks the whole file.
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
	int mounters;  /* the file */
	off_t mounter; /* the id of this process, after state_enter_mounter */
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

enum grpc_code state_enter_mounter(struct state *s, char *why);
void state_leave_mounter(const struct state *s);
/* Whether another mounter has entered and not left; with only_younger, after this one. */
bool state_has_other_mounter(const struct state *s, bool only_younger);

/* Take the lock, between fork and exec.  False: it failed. */
bool state_become_client(const struct state *s, const char *volume);
/* Of any mounter.  True also if in doubt. */
bool state_client_runs(const struct state *s, const char *volume);
/* The supervisor of this mounter's client; or 0. */
pid_t state_own_client(const struct state *s, const char *volume);
void state_forget_client(const struct state *s, const char *volume);

#endif
