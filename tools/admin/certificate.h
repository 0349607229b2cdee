/*
 * certificate: issues X.509 certificates (RFC 5280) with libcrypto.  Does no I/O.
 * Each function returns an object that the caller frees, or NULL with the cause
 * in OpenSSL's error queue.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_TOOLS_CERTIFICATE_H
#define VS_TOOLS_CERTIFICATE_H

#include "consensus/net/tls.h"

#include <openssl/x509.h>
#include <stdbool.h>
#include <stdint.h>

/* A self-signed authority. */
X509 *certificate_new_ca(EVP_PKEY *key, uint32_t days);
/* Extend it in place, and never shorten it; the certificates it has signed stay valid. */
bool certificate_renew_ca(X509 *ca, EVP_PKEY *key, uint32_t days);
/* A client and server certificate for the name "node-ID". */
X509 *certificate_new_node(uint32_t id, EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key, uint32_t days);
/*
 * A certificate for any role but a member's; volume confines a client, or is 0.  Members of every
 * release look for a node's name in the common name and the alternative names; this has neither,
 * and cannot authenticate a server.
 */
X509 *certificate_new_client(const char *name, enum tls_role role, uint64_t volume, EVP_PKEY *key,
			     X509 *ca, EVP_PKEY *ca_key, uint32_t days);
/* Whether the text is an IP address or a DNS name, which may begin with "*.". */
bool certificate_is_host(const char *text);
/* A server certificate for these hosts.  The list ends with NULL. */
X509 *certificate_new_server(const char *const *hosts, EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key,
			     uint32_t days);
/*
 * Whether replacing old by its new successor would gain nothing: they differ only in serial number
 * and dates, ca_key has signed both, and old has more than half of the same lifetime left.
 */
bool certificate_is_current(X509 *old, const X509 *successor, EVP_PKEY *ca_key);

#endif
