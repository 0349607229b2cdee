/*
 * handshake: whether S3 clients could connect to an endpoint with a certificate and key.
 *
 * The HTTP library loads files with which every handshake fails, so this tries one: the library
 * against OpenSSL at the security level of current clients.  That checks no host name or date.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_HANDSHAKE_H
#define VS_TOOLS_HANDSHAKE_H

#include "consensus/net/tls.h"

#define HANDSHAKE_PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2" /* for GnuTLS */

/* The text of a PEM file, which the caller frees even after an error.  Returns 0 or an errno. */
int handshake_read_pem(const char *path, char **out);

/* Why the handshake fails with these PEM texts, as static text; or NULL. */
const char *handshake_problem(const char *cert, const char *key);

/* tls_server_status of two files, with the result of a handshake.  Blocks. */
struct tls_server_status handshake_status(const char *cert_path, const char *key_path);
/* Whether the certificate is for neither that domain nor a name below it.  The default needs none.
 */
bool handshake_misses_domain(const char *cert_path, const char *domain);

#endif
