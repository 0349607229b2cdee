/*
 * tls: TLS 1.3 between nodes, both sides with a certificate (OpenSSL).
 *
 * A thin layer: one context per node, one session per connected socket.  It
 * keeps OpenSSL out of the transport.  tls_none.c takes its place where the
 * library is missing.
 *
 * Thread rule: a context may be used by several threads, a session by one at
 * a time.
 */
#ifndef VS_CONSENSUS_TLS_H
#define VS_CONSENSUS_TLS_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tls;         /* certificate, key, and whom to trust */
struct tls_session; /* one connection */

#define TLS_WHY_MAX 160u

/*
 * Read PEM files: own certificate (with its chain), its key, the authorities
 * that sign peers.  VS_ERR_CONFIG with one line in why; VS_ERR_NOMEM;
 * VS_ERR_NOTSUP when built without TLS.
 */
enum vs_err VS_MUST_USE tls_new(const char *cert, const char *key, const char *ca, struct tls **out,
				char why[TLS_WHY_MAX]);
void tls_free(struct tls *t);

/*
 * Shake hands on a connected, blocking socket; its timeouts bound each step.
 * VS_ERR_ACCES: refused by either side (why says so), VS_ERR_TIMEOUT.
 */
enum vs_err VS_MUST_USE tls_handshake(struct tls *t, int fd, bool server, struct tls_session **out,
				      char why[TLS_WHY_MAX]);
void tls_session_free(struct tls_session *s);

/*
 * Whether the peer's certificate names the node: "node-ID" as common name or
 * DNS name, or host (a DNS name or an IP address; "" matches nothing).
 */
bool tls_names(struct tls_session *s, uint32_t id, const char *host);

/*
 * Move bytes as read(2) and write(2) do: more than 0 done, 0 end, -1 failed,
 * TLS_AGAIN not now (non-blocking socket).  A write that is repeated after
 * TLS_AGAIN has the same bytes again, and may have more behind them.
 */
#define TLS_AGAIN (-2)
long tls_read(struct tls_session *s, void *buf, size_t len);
long tls_write(struct tls_session *s, const void *buf, size_t len);

#endif
