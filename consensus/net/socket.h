/*
 * socket: TCP for the transport: addresses, and byte streams that are plain
 * or TLS.  Knows no frames.
 *
 * Thread rule: a stream is used by one thread at a time; stream_cut may be
 * called by any while the stream is open.
 */
#ifndef VS_CONSENSUS_SOCKET_H
#define VS_CONSENSUS_SOCKET_H

#include "consensus/net/tls.h"
#include "engine/base/err.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#define SOCKET_PACKET_BYTES 9216 /* fills even a jumbo frame */
#define SOCKET_HOST_MAX 264u
#define SOCKET_NEEDS_TLS \
	"a non-loopback address needs tls-cert, tls-key and tls-ca, or insecure-plaintext"

/* "HOST:PORT", "[v6]:PORT" or ":PORT" into its parts.  VS_ERR_CONFIG. */
enum vs_err VS_MUST_USE socket_split(const char *addr, char host[SOCKET_HOST_MAX], uint16_t *port);

/* May ask a name server, and wait for it.  *out ends with freeaddrinfo.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE socket_resolve(const char *host, uint16_t port, struct addrinfo **out);
/* Whether host is written as numbers, or is localhost: then exactly that address is meant. */
bool socket_is_exact(const char *host);

/*
 * The cause of the failure that socket_resolve or socket_listen just returned as err;
 * pass VS_ERR_IO_OPEN after socket(2) or connect(2).  Reads errno, so call it at once.
 */
const char *socket_error(enum vs_err err);

bool socket_is_loopback(const struct sockaddr *sa);
/* The remote address of fd as text.  Returns whether it is a loopback address. */
bool socket_peer(int fd, char text[INET6_ADDRSTRLEN]);

/*
 * Listen.  With `wide`, a host name other than localhost means every IPv4 and IPv6
 * address: many machines map their own name to 127.0.1.1, which peers cannot reach.
 * VS_ERR_CONFIG: beyond loopback without `wide`.  VS_ERR_IO_OPEN, VS_ERR_NOENT.
 */
enum vs_err VS_MUST_USE socket_listen(const char *host, uint16_t port, bool wide, int *fd,
				      uint16_t *bound);

/* Connect, and leave ms as the socket's timeout.  VS_ERR_IO_OPEN with a static text in *why. */
enum vs_err VS_MUST_USE socket_connect(const struct addrinfo *ai, uint32_t ms, int *fd,
				       const char **why);

/* Each blocking read, write and connect on fd ends after ms (0: never). */
void socket_timeout(int fd, uint32_t ms);
/* Send at once; notice a dead peer within seconds. */
void socket_tune(int fd);
/* Send at once; bear with a silent peer for minutes. */
void socket_tune_patient(int fd);

/*
 * A connect to a free port of this machine can meet itself: the kernel may
 * choose that port for the near end, and both ends open at once.
 */
bool socket_met_itself(int fd);

struct stream {
	int fd; /* -1: closed */
	struct tls_session *tls;
};

/*
 * Check a host that the peer claims for itself: its certificate must name the host,
 * and the connection must come from one of the host's addresses.  May wait for DNS.
 */
bool stream_proves_host(const struct stream *s, const char *host);

/* End what is under way on the stream, from any thread; it still must be closed. */
void stream_cut(const struct stream *s);
void stream_close(struct stream *s);

/* Blocking.  At least one byte, at most cap; 0 at the end or on any failure. */
size_t stream_read(struct stream *s, void *buf, size_t cap);
/* Blocking.  All or false. */
bool stream_read_all(struct stream *s, void *buf, size_t len);
/* Blocking.  The next byte on the socket, which stays there; -1 at the end or on any failure. */
int stream_peek(const struct stream *s);
/* Whether something more has arrived; a hint. */
bool stream_waiting(const struct stream *s);
bool stream_write_all(struct stream *s, const void *buf, size_t len);
/* The same, but TLS pads it to a full packet, so it arrives only over a link that carries those. */
bool stream_write_padded(struct stream *s, const void *buf, size_t len);

/* From now on the stream is only written to, without blocking. */
void stream_sender(struct stream *s);
/* When a sender becomes readable: false when the other side closed or spoke. */
bool stream_silent(struct stream *s);

/*
 * What the socket takes now, 0 when it is full, -1 when it is
 * broken.  After 0 or less than len, a repeated call begins with the bytes not
 * taken and has at least as many.
 */
long stream_write_now(struct stream *s, const void *buf, size_t len);
/* The same for a plain stream, from several places. */
long stream_writev_now(struct stream *s, const struct iovec *iov, int n);

#endif
