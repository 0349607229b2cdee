#include "tools/daemon/endpoint.h"

#include "consensus/net/socket.h"
#include "consensus/net/tls_credentials.h"
#include "tools/common/logfile.h"
#include "tools/daemon/http.h"
#include "tools/s3/server/access_log.h"
#include "tools/s3/wire/handshake.h"

#include <stdlib.h>
#include <unistd.h>

#define RELOAD_MS 1000u

static enum vs_err VS_MUST_USE read_pem(const char *option, const char *path, char **out, char *why)
{
	const int error = handshake_read_pem(path, out);

	return error ? config_error(why, "option %s=: cannot read %.300s: %s", option, path,
				    strerror(error))
		     : VS_OK;
}

static enum vs_err VS_MUST_USE read_files(const struct config_s3 *c, struct endpoint_pem *out,
					  char *why)
{
	const enum vs_err err = read_pem("s3-tls-cert", c->cert, &out->cert, why);

	return err ? err : read_pem("s3-tls-key", c->key, &out->key, why);
}

static uint64_t hash_of(const struct endpoint_pem *pem)
{
	const uint64_t both[] = {pem->cert ? checksum_xxh3(pem->cert, strlen(pem->cert)) : 0,
				 pem->key ? checksum_xxh3(pem->key, strlen(pem->key)) : 0};

	return checksum_xxh3(both, sizeof both);
}

static bool is_valid_now(const STACK_OF(X509) * chain)
{
	for (int i = 0; i < sk_X509_num(chain); i++)
		if (X509_cmp_current_time(X509_get0_notBefore(sk_X509_value(chain, i))) >= 0 ||
		    X509_cmp_current_time(X509_get0_notAfter(sk_X509_value(chain, i))) <= 0)
			return false;
	return true;
}

/* The HTTP library would find these mistakes later, and say less about them. */
static enum vs_err VS_MUST_USE check_pem(const struct endpoint_pem *e, const struct config_s3 *c,
					 bool renews, char *why)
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
	else if (renews && !is_valid_now(chain))
		err = config_error(why,
				   "option s3-tls-cert=: a certificate in %.300s has expired or is "
				   "not yet valid",
				   c->cert);
	else if (renews && (reason = handshake_problem(e->cert, e->key)))
		err = config_error(why, "option s3-tls-cert=: %.300s: %s", c->cert, reason);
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
	int error;

	if (!*c->address)
		return VS_OK;
	error = *c->access_log ? access_log_open(c->access_log, &e->access_log) : 0;
	if (error)
		return config_error(why, "option s3-access-log=: cannot write %.300s: %s",
				    c->access_log, strerror(error));
	if (*c->cert && (read_files(c, &e->pem, why) || check_pem(&e->pem, c, false, why)))
		return VS_ERR_CONFIG;
	if (http_listen("s3", c->address, &e->socket, why))
		return VS_ERR_CONFIG;
	e->listens = true;
	snprintf(e->url, sizeof e->url, "%s://%s", *c->cert ? "https" : "http", c->address);
	if (!*c->cert && !c->insecure && !is_loopback(e->socket))
		return config_error(why,
				    "option s3=%s is not a loopback address, so it needs TLS: set "
				    "s3-tls-cert= and s3-tls-key=, or s3-insecure-plaintext",
				    c->address);
	return VS_OK;
}

/* The files are loaded once they have stopped changing.  A refusal is logged once. */
static uint32_t reload(void *arg, bool timed_out)
{
	struct endpoint *e = arg;
	struct endpoint_pem pem = {NULL, NULL};
	char why[CONFIG_WHY_MAX] = "";
	enum vs_err err = read_files(e->config, &pem, why);
	const uint64_t hash = hash_of(&pem);

	(void)timed_out;
	if (hash == e->seen && hash != e->loaded) {
		if (!err)
			err = check_pem(&pem, e->config, true, why);
		if (!err)
			err = gateway_renew(e->gateway, pem.cert, pem.key, why, sizeof why);
		e->loaded = err ? e->loaded : hash;
		if (!err)
			logfile(LOG_ID_S3_RELOADED, "TLS files reloaded for the S3 endpoint");
		else if (hash != e->refused)
			logfile(LOG_ID_S3_NOT_RELOADED,
				"TLS files not reloaded for the S3 endpoint: %s",
				*why ? why : vs_err_text(err));
		e->refused = err ? hash : 0;
	}
	e->seen = hash;
	free(pem.cert);
	free(pem.key);
	return RELOAD_MS;
}

enum vs_err endpoint_start(struct endpoint *e, const struct config *c, struct fs *fs,
			   struct activity *activity, char *why)
{
	const struct gateway_config config = {.fs = fs,
					      .socket = e->socket,
					      .cert = e->pem.cert,
					      .key = e->pem.key,
					      .serves_public = c->s3.serves_public,
					      .access_log = e->access_log,
					      .activity = activity,
					      .domain = *c->s3.domain ? c->s3.domain : "localhost",
					      .connections = c->s3.connections
								     ? c->s3.connections
								     : CONFIG_S3_CONNECTIONS,
					      .memory_bytes = c->s3.memory_bytes,
					      .idle_s = c->s3.idle_s,
					      .timeout_ms = c->cluster.timeout_s * 1000,
					      .upload_expiry_s = c->s3.upload_expiry_s,
					      .lock_max_s = c->s3.lock_max_s};
	char reason[256] = "";
	enum vs_err err;

	if (!e->listens)
		return VS_OK;
	e->listens = false;
	err = gateway_start(&config, &e->gateway, reason, sizeof reason);
	if (!err && e->pem.cert) {
		e->config = &c->s3;
		e->loaded = hash_of(&e->pem);
		worker_init(&e->reloader);
		err = worker_start(&e->reloader, reload, e);
	}
	if (err)
		return config_error(why, "cannot start the S3 endpoint: %s",
				    *reason ? reason : vs_err_text(err));
	logfile(LOG_ID_S3_LISTEN, "serving S3 at %s", e->url);
	return VS_OK;
}

void endpoint_stop(struct endpoint *e)
{
	if (e->config) {
		(void)worker_stop(&e->reloader);
		worker_fini(&e->reloader);
		e->config = NULL;
	}
	gateway_stop(e->gateway);
}

void endpoint_close(struct endpoint *e)
{
	endpoint_stop(e);
	gateway_free(e->gateway);
	access_log_close(e->access_log);
	if (e->listens)
		close(e->socket);
	free(e->pem.cert);
	free(e->pem.key);
	*e = (struct endpoint){.listens = false};
}
