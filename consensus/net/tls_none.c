/* Built in place of tls.c where OpenSSL is missing: no context, so no session either. */
#include "consensus/net/tls.h"

#include <stdio.h>

enum vs_err tls_new(const char *cert, const char *key, const char *ca, struct tls **out,
		    char why[TLS_WHY_MAX])
{
	(void)cert;
	(void)key;
	(void)ca;
	(void)out;
	snprintf(why, TLS_WHY_MAX, "this program was built without TLS");
	return VS_ERR_NOTSUP;
}

void tls_free(struct tls *t)
{
	(void)t;
}

enum vs_err tls_handshake(struct tls *t, int fd, bool server, struct tls_session **out,
			  char why[TLS_WHY_MAX])
{
	(void)t;
	(void)fd;
	(void)server;
	(void)out;
	(void)why;
	return VS_ERR_NOTSUP;
}

void tls_session_free(struct tls_session *s)
{
	(void)s;
}

bool tls_names(struct tls_session *s, uint32_t id, const char *host)
{
	(void)s;
	(void)id;
	(void)host;
	return false;
}

long tls_read(struct tls_session *s, void *buf, size_t len)
{
	(void)s;
	(void)buf;
	(void)len;
	return -1;
}

long tls_write(struct tls_session *s, const void *buf, size_t len)
{
	(void)s;
	(void)buf;
	(void)len;
	return -1;
}
