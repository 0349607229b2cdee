/*
 * The client's Authorization header.  libcurl can sign too, but only with this machine's time:
 * given a date, version 7.88 sends its header twice.
 */
#include "tools/s3/client/s3_int.h"

#include "engine/base/assert.h"

#include <stdio.h>

#define HEADERS_MAX 8u

bool s3_sign(const struct s3_message *m, const struct s3_credentials *credentials,
	     char out[S3_AUTHORIZATION_MAX])
{
	struct s3_header headers[HEADERS_MAX + 1] = {{NULL, NULL}}, *last = headers;
	char names[256] = "", signature[SIGV4_HEX_MAX];
	struct s3_message sent = *m;
	struct sigv4_signer signer = {.date = ""};

	for (const struct s3_header *h = m->headers; h->name; h++) {
		if (!*h->value)
			continue;
		vs_assert(last < headers + HEADERS_MAX);
		*last++ = *h;
		snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s",
			 *names ? ";" : "", h->name);
	}
	sent.headers = headers;
	if (!sigv4_signer_init(&signer, credentials->secret, m->date, m->region) ||
	    !sigv4_sign_message(&signer, &sent, names, signature))
		return false;
	snprintf(out, S3_AUTHORIZATION_MAX,
		 SIGV4_ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
		 credentials->key, signer.scope, names, signature);
	return true;
}
