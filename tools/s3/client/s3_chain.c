/* The dates of the server's certificate chain. */
#include "tools/s3/client/s3_int.h"

#include "consensus/net/tls.h"

#include <curl/curl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#define LIFETIME_DIVISOR 10

static int64_t seconds_of(const ASN1_TIME *date)
{
	struct tm tm;

	return ASN1_TIME_to_tm(date, &tm) ? (int64_t)timegm(&tm) : 0;
}

/* The trusted certificates may have a renewed CA beside the one that is in use. */
static bool verifies_at(const SSL *ssl, int64_t time_s)
{
	X509_STORE_CTX *context = X509_STORE_CTX_new();
	bool verifies =
		context &&
		X509_STORE_CTX_init(context, SSL_CTX_get_cert_store(SSL_get_SSL_CTX(ssl)),
				    SSL_get0_peer_certificate(ssl), SSL_get_peer_cert_chain(ssl));

	if (verifies) {
		X509_STORE_CTX_set_time(context, 0, (time_t)time_s);
		verifies = X509_verify_cert(context) > 0;
	}
	X509_STORE_CTX_free(context);
	ERR_clear_error();
	return verifies;
}

int64_t s3_chain_overdue_s(void *curl)
{
	const int64_t now_s = time(NULL);
	const struct curl_tlssessioninfo *session = NULL;
	const STACK_OF(X509) * chain;
	int64_t earliest_s = 0;

	if (curl_easy_getinfo(curl, CURLINFO_TLS_SSL_PTR, &session) ||
	    session->backend != CURLSSLBACKEND_OPENSSL || !session->internals)
		return 0;
	chain = SSL_get0_verified_chain(session->internals);
	for (int n = 0; n < sk_X509_num(chain); n++) {
		const X509 *cert = sk_X509_value(chain, n);
		const int64_t until_s = seconds_of(X509_get0_notAfter(cert));
		const int64_t lifetime_s = until_s - seconds_of(X509_get0_notBefore(cert));

		if (until_s - now_s < TLS_EXPIRY_WARNING_S &&
		    until_s - now_s < lifetime_s / LIFETIME_DIVISOR &&
		    (!earliest_s || until_s < earliest_s) &&
		    !verifies_at(session->internals, until_s + 1))
			earliest_s = until_s;
	}
	return earliest_s;
}
