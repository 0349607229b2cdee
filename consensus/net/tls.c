#include "consensus/net/tls.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

struct tls {
	SSL_CTX *ctx;
};

/* A session is the SSL object itself. */
static SSL *ssl_of(struct tls_session *s)
{
	return (SSL *)(void *)s;
}

/* "what: the library's last reason"; empties its queue. */
static void explain(char why[TLS_WHY_MAX], const char *what)
{
	unsigned long e = ERR_peek_last_error();
	const char *reason = e ? ERR_reason_error_string(e) : NULL;

	if (e && !reason && ERR_SYSTEM_ERROR(e))
		reason = strerror(ERR_GET_REASON(e));
	snprintf(why, TLS_WHY_MAX, "%s%s%s", what, reason ? ": " : "", reason ? reason : "");
	ERR_clear_error();
}

/* Sizes of OpenSSL are int; a part is done at once, the caller goes on. */
static int int_len(size_t len)
{
	return len > INT_MAX ? INT_MAX : (int)len;
}

enum vs_err tls_new(const char *cert, const char *key, const char *ca, struct tls **out,
		    char why[TLS_WHY_MAX])
{
	struct tls *t = calloc(1, sizeof *t);
	const char *bad = NULL;
	char what[TLS_WHY_MAX];

	if (!t)
		return VS_ERR_NOMEM;
	ERR_clear_error();
	t->ctx = SSL_CTX_new(TLS_method());
	if (!t->ctx) {
		free(t);
		return VS_ERR_NOMEM;
	}
	SSL_CTX_set_verify(t->ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	/* One way only: neither tickets nor a closing word would be read by anybody. */
	SSL_CTX_set_num_tickets(t->ctx, 0);
	SSL_CTX_set_session_cache_mode(t->ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(t->ctx,
			 SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	if (SSL_CTX_set_min_proto_version(t->ctx, TLS1_3_VERSION) != 1)
		bad = "TLS 1.3";
	else if (SSL_CTX_use_certificate_chain_file(t->ctx, cert) != 1)
		bad = cert;
	else if (SSL_CTX_use_PrivateKey_file(t->ctx, key, SSL_FILETYPE_PEM) != 1)
		bad = key;
	else if (SSL_CTX_load_verify_file(t->ctx, ca) != 1)
		bad = ca;
	if (bad) {
		snprintf(what, sizeof what, "cannot use %.100s", bad);
		explain(why, what);
		tls_free(t);
		return VS_ERR_CONFIG;
	}
	*out = t;
	return VS_OK;
}

void tls_free(struct tls *t)
{
	if (!t)
		return;
	SSL_CTX_free(t->ctx);
	free(t);
}

enum vs_err tls_handshake(struct tls *t, int fd, bool server, struct tls_session **out,
			  char why[TLS_WHY_MAX])
{
	SSL *ssl = SSL_new(t->ctx);
	enum vs_err err = VS_ERR_ACCES;
	long verify;
	int rc;

	if (!ssl || SSL_set_fd(ssl, fd) != 1) {
		SSL_free(ssl);
		return VS_ERR_NOMEM;
	}
	ERR_clear_error();
	rc = server ? SSL_accept(ssl) : SSL_connect(ssl);
	if (rc == 1) {
		*out = (struct tls_session *)(void *)ssl;
		return VS_OK;
	}
	verify = SSL_get_verify_result(ssl);
	if (SSL_get_error(ssl, rc) == SSL_ERROR_WANT_READ)
		err = VS_ERR_TIMEOUT; /* the socket's timeout ran out */
	if (verify != X509_V_OK)
		snprintf(why, TLS_WHY_MAX, "certificate refused: %s",
			 X509_verify_cert_error_string(verify));
	else
		explain(why, "no TLS connection");
	ERR_clear_error();
	SSL_free(ssl);
	return err;
}

void tls_session_free(struct tls_session *s)
{
	SSL_free(ssl_of(s));
}

bool tls_names(struct tls_session *s, uint32_t id, const char *host)
{
	X509 *cert = SSL_get0_peer_certificate(ssl_of(s));
	const unsigned flags = X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS;
	char node[24];

	if (!cert)
		return false;
	snprintf(node, sizeof node, "node-%u", id);
	if (X509_check_host(cert, node, 0, flags, NULL) == 1)
		return true;
	return *host && (X509_check_host(cert, host, 0, flags, NULL) == 1 ||
			 X509_check_ip_asc(cert, host, 0) == 1);
}

/* Result of a read or write that moved nothing. */
static long outcome(SSL *ssl, int rc)
{
	int e = SSL_get_error(ssl, rc);

	if (e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE)
		return TLS_AGAIN;
	ERR_clear_error();
	return e == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

long tls_read(struct tls_session *s, void *buf, size_t len)
{
	int n = SSL_read(ssl_of(s), buf, int_len(len));

	return n > 0 ? n : outcome(ssl_of(s), n);
}

long tls_write(struct tls_session *s, const void *buf, size_t len)
{
	int n = SSL_write(ssl_of(s), buf, int_len(len));

	return n > 0 ? n : outcome(ssl_of(s), n);
}
