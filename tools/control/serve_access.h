/*
 * serve_access: what a member answers about clients and revoked keys.
 *
 * client_list    a row for each session
 * client_evict   "session"
 * revoke         one of "node", "client" (a session or a name), "admin", "provisioner", "monitor",
 *                or "fingerprint" with a "name"
 * revoke_list    a row for each key
 *
 * Sessions and fingerprints are texts in hexadecimal.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_ACCESS_H
#define VS_TOOLS_SERVE_ACCESS_H

#include "tools/control/serve_kv.h"

serve_fn serve_client_evict, serve_revoke;

enum vs_err serve_client_list(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *w, char *why);
enum vs_err serve_revoke_list(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *w, char *why);

#endif
