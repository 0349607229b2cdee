/*
 * channel_tcp: channels (channel.h) over TCP, plain or with mutual TLS, and the dialer of a client.
 *
 * Clients use the port on which the members talk to each other:
 *
 *   client                          member
 *     | --- TLS 1.3, both sides --- |   (plain TCP: loopback, or `insecure`)
 *     | ------- preface ----------> |   frame.h
 *     | <------ verdict ----------- |
 *     | <------ the channel ------> |
 *
 * The member's certificate must not be a client's, and must name the member ("node-ID") or the
 * host that was dialed.  Nothing here notices a silent peer in less than minutes.
 *
 * Thread rule: a dialer is thread-safe, but for new and free.  It has no thread of its own.
 */
#ifndef VS_CONSENSUS_CHANNEL_TCP_H
#define VS_CONSENSUS_CHANNEL_TCP_H

#include "consensus/net/channel.h"
#include "consensus/net/tls.h"
#include "consensus/raft/membership.h"

struct stream;

/*
 * Make a channel of a connected, blocking stream.  The channel takes the stream and leaves *s
 * closed.  NULL: out of memory; the caller must still close *s.
 */
struct channel *channel_tcp_new(struct stream *s);

/*
 * cert, key and ca are PEM files, all three or all NULL.  With them SIGPIPE is ignored from now
 * on.  Without them the dialer reaches only loopback addresses, unless `insecure`.
 * VS_ERR_CONFIG, VS_ERR_NOMEM; why is the cause.
 *
 * The `why` of dial does not repeat the address.
 */
enum vs_err VS_MUST_USE channel_tcp_dialer_new(const char *cert, const char *key, const char *ca,
					       bool insecure, struct channel_dialer *out,
					       char why[CHANNEL_WHY_MAX]);
/* Its channels may outlive it.  d may be all zero. */
void channel_tcp_dialer_free(struct channel_dialer *d);

/*
 * Name the addresses that should all belong to one cluster; call before the first dial.  Only
 * members know which keys are revoked, so a removed machine could pass for the cluster.  The dialer
 * therefore asks all of them before it first accepts a cluster, and fails with VS_ERR_CONFIG while
 * they disagree.
 */
void channel_tcp_dialer_expect(const struct channel_dialer *d,
			       const char (*addresses)[MEMBER_ADDR_MAX], uint32_t count);
/* Ask them now, with a certificate that may mount.  VS_ERR_CONFIG. */
enum vs_err VS_MUST_USE channel_tcp_dialer_survey(const struct channel_dialer *d,
						  char why[CHANNEL_WHY_MAX]);

enum channel_presence {
	CHANNEL_ABSENT,
	CHANNEL_MEMBER,    /* of that cluster */
	CHANNEL_SUCCESSOR, /* a member of the one that has replaced it */
};

/*
 * Ask each node at its address about that cluster; out is in their order.  It needs no certificate,
 * so the result is no proof.  Takes a few seconds if one is silent.
 */
void channel_tcp_roll_call(const struct membership *nodes, uint64_t cluster,
			   enum channel_presence out[MEMBERS_MAX]);

/*
 * Call about once a second to load renewed files for later connections; see tls_poll and
 * tls_set_refused.  Blocks on file reads.  Unless it returns TLS_QUIET, message is for the log.
 */
enum tls_event channel_tcp_dialer_poll(const struct channel_dialer *d, bool is_refused,
				       char message[TLS_WHY_MAX]);
/*
 * Dial, and hang up once a member of that cluster has answered, ready or not.  *member is its id.
 * The errors of dial.
 */
enum vs_err VS_MUST_USE channel_tcp_dialer_probe(const struct channel_dialer *d,
						 const char *address, uint64_t cluster,
						 uint32_t *member, char why[CHANNEL_WHY_MAX]);
/* Dial as an administrator.  The caller closes *out.  The errors of dial. */
enum vs_err VS_MUST_USE channel_tcp_dialer_administer(const struct channel_dialer *d,
						      const char *address, struct stream *out,
						      char why[CHANNEL_WHY_MAX]);
/* All zero without TLS.  Does no I/O. */
void channel_tcp_dialer_tls_status(const struct channel_dialer *d, struct tls_status *out);
/* See tls_client_accepts_files.  Blocks on file reads. */
bool channel_tcp_dialer_accepts_files(const struct channel_dialer *d);

#endif
