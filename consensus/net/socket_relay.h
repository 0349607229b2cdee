/*
 * socket_relay: copies bytes between a TLS stream and a Unix socket, in both directions at once.
 * Code that reads, writes and polls a plain descriptor can so talk to another machine.
 *
 * Thread rule: that of the stream.  stream_cut ends a relay whose other socket is being read.
 */
#ifndef VS_CONSENSUS_SOCKET_RELAY_H
#define VS_CONSENSUS_SOCKET_RELAY_H

#include "consensus/net/socket.h"

/* Two connected Unix sockets, which the caller closes.  False: no descriptors. */
bool socket_pair(int fds[2]);

/*
 * Blocks until the stream has ended, or a few seconds after all that came from fd has been sent and
 * fd has ended.  Both stay the caller's, who must close fd for its peer to see the end.
 */
void socket_relay(struct stream *s, int fd);

#endif
