/*
 * tls_role: what a certificate allows its holder.
 *
 * An organizational unit in the subject marks a client (tls.h).  Every release reads that, and lets
 * any certificate of its CA mount.  So a certificate that must not see all files carries the role
 * extension.  It is critical, which makes a release that does not know it refuse the handshake
 * (RFC 5280, 4.2).  Its value is a UTF8String:
 *
 *   "admin"         TLS_ADMIN
 *   "provisioner"   TLS_PROVISIONER
 *   "monitor"       TLS_MONITOR
 *   "volume:ID"     a client that is confined to the volume with this decimal id, which is not 0;
 *                   the unit says whether it may write
 *
 * Any other value, a second such extension, or one that is not critical gives TLS_NO_ROLE.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_CONSENSUS_TLS_ROLE_H
#define VS_CONSENSUS_TLS_ROLE_H

#include "consensus/net/tls.h"

#include <openssl/x509.h>

/* Derived from a UUID (ITU-T X.667), so it needs no registration. */
#define TLS_ROLE_OID "2.25.303474402769527849535224954036900835130"

/* "admin", "provisioner" or "monitor", for a role that administers; static. */
const char *tls_role_name(enum tls_role role);

enum tls_role tls_role_of(const X509 *cert);
/* The volume that the holder is confined to; 0: none. */
uint64_t tls_volume_of(const X509 *cert);

/*
 * Mark a new certificate, which is not a member's, with the unit and the extension that these need.
 * Only a client may have a volume.  False: out of memory.
 */
bool tls_role_assign(X509 *cert, enum tls_role role, uint64_t volume);

/* A verify callback of OpenSSL that accepts the role extension in the holder's own certificate. */
int tls_role_verify(int ok, X509_STORE_CTX *verify);

#endif
