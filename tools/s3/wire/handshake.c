#include "tools/s3/wire/handshake.h"

#include "consensus/net/tls_credentials.h"
#include "engine/base/checksum.h"

#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#define PEM_MAX ((size_t)64 << 10)
#define HOST_TEXT_MAX 258u
#define TURNS_MAX 64u
#define SECURITY_LEVEL 2
#define SECURITY_BITS 112 /* of that level */
#define SHORTAGE "descriptors or memory to try them are lacking"

int handshake_read_pem(const char *path, char **out)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	int error = fd < 0 ? errno : 0;

	*out = calloc(1, PEM_MAX + 1);
	if (!error && (!*out || read(fd, *out, PEM_MAX) < 0))
		error = errno;
	if (!error)
		tls_clean_text(*out);
	if (fd >= 0)
		close(fd);
	return error;
}

/* The clients' root is unknown, so the file's own certificates stand in for it. */
static const char *trust_chain(SSL_CTX *ctx, STACK_OF(X509) * chain)
{
	X509_STORE *store = SSL_CTX_get_cert_store(ctx);
	X509 *leaf = sk_X509_value(chain, 0);
	const bool is_alone = sk_X509_num(chain) == 1 || X509_self_signed(leaf, 0) == 1;

	X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
	for (int i = is_alone ? 0 : 1; i < sk_X509_num(chain); i++)
		if (X509_STORE_add_cert(store, sk_X509_value(chain, i)) != 1)
			return SHORTAGE;
	if (is_alone && X509_self_signed(leaf, 0) != 1) {
		int bits = 0;

		/* OpenSSL ignores the signature of a certificate that it trusts. */
		if (X509_get_signature_info(leaf, NULL, NULL, &bits, NULL) && bits < SECURITY_BITS)
			return "the certificate's signature digest is too weak";
	}
	return NULL;
}

static enum MHD_Result refuse_request(void *arg, struct MHD_Connection *connection, const char *url,
				      const char *method, const char *version, const char *data,
				      size_t *len, void **state)
{
	(void)arg, (void)connection, (void)url, (void)method, (void)version, (void)data;
	(void)state;
	*len = 0;
	return MHD_NO;
}

static const char *take_turns(struct MHD_Daemon *server, SSL *client)
{
	for (uint32_t turn = 0; turn < TURNS_MAX; turn++) {
		const int kind = SSL_get_error(client, SSL_connect(client));

		if (kind == SSL_ERROR_NONE)
			return NULL;
		if (kind != SSL_ERROR_WANT_READ && kind != SSL_ERROR_WANT_WRITE)
			break;
		(void)MHD_run(server);
	}
	if (SSL_get_verify_result(client) != X509_V_OK)
		return X509_verify_cert_error_string(SSL_get_verify_result(client));
	return "every handshake fails; check the type of the key and the certificate's key usage";
}

static const char *connect_to(struct MHD_Daemon *server, SSL_CTX *ctx)
{
	const struct sockaddr_un address = {.sun_family = AF_UNIX};
	SSL *client = SSL_new(ctx);
	const char *problem = SHORTAGE;
	int pair[2];

	if (client && !socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair)) {
		/* The server takes its end, even if it fails. */
		if (MHD_add_connection(server, pair[0], (const struct sockaddr *)&address,
				       sizeof address) == MHD_YES &&
		    SSL_set_fd(client, pair[1]) == 1)
			problem = take_turns(server, client);
		close(pair[1]);
	}
	SSL_free(client);
	return problem;
}

static const char *try_server(SSL_CTX *ctx, const char *cert, const char *key)
{
	struct MHD_Daemon *server;
	const char *problem;

	errno = 0;
	server = MHD_start_daemon(MHD_USE_TLS | MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET, 0, NULL,
				  NULL, refuse_request, NULL, MHD_OPTION_HTTPS_MEM_CERT, cert,
				  MHD_OPTION_HTTPS_MEM_KEY, key, MHD_OPTION_HTTPS_PRIORITIES,
				  HANDSHAKE_PRIORITIES, MHD_OPTION_END);
	if (!server)
		return errno == EMFILE || errno == ENFILE || errno == ENOMEM
			       ? SHORTAGE
			       : "its TLS library refuses them; check the type of the key";
	problem = connect_to(server, ctx);
	MHD_stop_daemon(server);
	return problem;
}

static const char *try_handshake(const char *cert, const char *key)
{
	BIO *text = BIO_new_mem_buf(cert, -1);
	STACK_OF(X509) *chain = text ? tls_read_certificates(text) : NULL;
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	const char *problem = text && ctx ? "the certificate is not in PEM format" : SHORTAGE;

	if (chain && ctx) {
		SSL_CTX_set_security_level(ctx, SECURITY_LEVEL);
		SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
		problem = trust_chain(ctx, chain);
	}
	if (!problem)
		problem = try_server(ctx, cert, key);
	SSL_CTX_free(ctx);
	sk_X509_pop_free(chain, X509_free);
	BIO_free(text);
	ERR_clear_error();
	return problem;
}

const char *handshake_problem(const char *cert, const char *key)
{
	static _Atomic uint64_t proven; /* health asks about the same files again and again */
	const uint64_t both[] = {checksum_xxh3(cert, strlen(cert)),
				 checksum_xxh3(key, strlen(key))};
	const uint64_t hash = checksum_xxh3(both, sizeof both);
	const char *problem = hash == proven ? NULL : try_handshake(cert, key);

	if (!problem)
		proven = hash;
	return problem;
}

struct tls_server_status handshake_status(const char *cert_path, const char *key_path)
{
	struct tls_server_status status = tls_server_status(cert_path, key_path);
	char *cert = NULL, *key = NULL;

	if (status.problem || tls_is_pipe(cert_path) || tls_is_pipe(key_path))
		return status;
	if (handshake_read_pem(cert_path, &cert) || handshake_read_pem(key_path, &key))
		status.problem = "they cannot be read";
	else
		status.problem = handshake_problem(cert, key);
	free(cert);
	free(key);
	return status;
}

bool handshake_misses_domain(const char *cert_path, const char *domain)
{
	STACK_OF(X509) *chain = NULL;
	char below[HOST_TEXT_MAX];
	bool misses;
	X509 *leaf;
	BIO *pem;

	if (!*cert_path || !*domain || !strcmp(domain, "localhost") || tls_is_pipe(cert_path))
		return false;
	pem = tls_buffer_new();
	if (pem && !tls_read_file(cert_path, pem))
		chain = tls_read_certificates(pem);
	leaf = sk_X509_value(chain, 0);
	snprintf(below, sizeof below, ".%s", domain); /* stands for any subdomain */
	misses = leaf && !X509_check_host(leaf, domain, 0, 0, NULL) &&
		 !X509_check_host(leaf, below, 0, 0, NULL);
	sk_X509_pop_free(chain, X509_free);
	BIO_free(pem);
	ERR_clear_error();
	return misses;
}
