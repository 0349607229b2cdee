#include "tools/daemon/endpoint.h"

#include "consensus/net/socket.h"
#include "consensus/net/tls_credentials.h"
#include "tools/common/logfile.h"
#include "tools/daemon/http.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define PEM_MAX ((size_t)64 << 10)

static enum vs_err VS_MUST_USE read_pem(const char *option, const char *path, char **out, char *why)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), error;
	ssize_t len;

	*out = calloc(1, PEM_MAX + 1);
	len = fd >= 0 && *out ? read(fd, *out, PEM_MAX) : -1;
	error = errno;
	if (fd >= 0)
		close(fd);
	return len >= 0 ? VS_OK
			: config_error(why, "option %s=: cannot read %.300s: %s", option, path,
				       strerror(error));
}

/* The HTTP library would find these mistakes later, and say less about them. */
static enum vs_err VS_MUST_USE check_pem(const struct endpoint *e, const struct config_s3 *c,
					 char *why)
{
	BIO *cert_text = BIO_new_mem_buf(e->cert, -1), *key_text = BIO_new_mem_buf(e->key, -1);
	const char *reason = "out of memory";
	STACK_OF(X509) *chain = cert_text ? tls_read_certificates(cert_text) : NULL;
	EVP_PKEY *key = key_text ? tls_read_key(key_text, &reason) : NULL;
	enum vs_err err = VS_OK;

	if (!chain)
		err = config_error(why,
				   "option s3-tls-cert=: %.300s has no certificate in PEM format",
				   c->cert);
	else if (!key)
		err = config_error(why, "option s3-tls-key=: %.300s: %s", c->key, reason);
	else if (X509_check_private_key(sk_X509_value(chain, 0), key) != 1)
		err = config_error(why, "option s3-tls-key=: %.300s is not the certificate's key",
				   c->key);
	EVP_PKEY_free(key);
	sk_X509_pop_free(chain, X509_free);
	BIO_free(cert_text);
	BIO_free(key_text);
	return err;
}

static bool is_loopback(int fd)
{
	struct sockaddr_storage address = {0};
	socklen_t len = sizeof address;

	return !getsockname(fd, (struct sockaddr *)&address, &len) &&
	       socket_is_loopback((struct sockaddr *)&address);
}

enum vs_err endpoint_open(struct endpoint *e, const struct config *config, char *why)
{
	const struct config_s3 *c = &config->s3;

	if (!*c->address)
		return VS_OK;
	if (*c->cert && (read_pem("s3-tls-cert", c->cert, &e->cert, why) ||
			 read_pem("s3-tls-key", c->key, &e->key, why) || check_pem(e, c, why)))
		return VS_ERR_CONFIG;
	if (http_listen("s3", c->address, &e->socket, why))
		return VS_ERR_CONFIG;
	e->listens = true;
	snprintf(e->url, sizeof e->url, "%s://%s", e->cert ? "https" : "http", c->address);
	if (!e->cert && !c->insecure && !is_loopback(e->socket))
		return config_error(why,
				    "option s3=%s is not a loopback address, so it needs TLS: set "
				    "s3-tls-cert= and s3-tls-key=, or s3-insecure-plaintext",
				    c->address);
	return VS_OK;
}

enum vs_err endpoint_start(struct endpoint *e, const struct config *c, struct fs *fs, char *why)
{
	const struct gateway_config config = {.fs = fs,
					      .socket = e->socket,
					      .cert = e->cert,
					      .key = e->key,
					      .domain = *c->s3.domain ? c->s3.domain : "localhost",
					      .connections = c->s3.connections
								     ? c->s3.connections
								     : CONFIG_S3_CONNECTIONS,
					      .idle_s = c->s3.idle_s,
					      .timeout_ms = c->cluster.timeout_s * 1000,
					      .upload_expiry_s = c->s3.upload_expiry_s};
	char reason[256] = "";
	enum vs_err err;

	if (!e->listens)
		return VS_OK;
	e->listens = false;
	err = gateway_start(&config, &e->gateway, reason, sizeof reason);
	if (err)
		return config_error(why, "cannot start the S3 endpoint: %s",
				    *reason ? reason : vs_err_text(err));
	logfile(LOG_ID_S3_LISTEN, "serving S3 at %s", e->url);
	return VS_OK;
}

void endpoint_close(struct endpoint *e)
{
	gateway_free(e->gateway);
	if (e->listens)
		close(e->socket);
	free(e->cert);
	free(e->key);
	*e = (struct endpoint){.listens = false};
}
