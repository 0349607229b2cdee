/*
 * tls_credentials: reads a node's three PEM files and turns them into an OpenSSL
 * context.  The files are parsed from a copy in memory, so what was validated is
 * what is used, even while they are being rewritten.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_CONSENSUS_TLS_CREDENTIALS_H
#define VS_CONSENSUS_TLS_CREDENTIALS_H

#include "consensus/net/tls.h"

#include <openssl/sha.h>
#include <openssl/ssl.h>

enum tls_file { TLS_FILE_CERT, TLS_FILE_KEY, TLS_FILE_CA, TLS_FILES };

struct tls_digest {
	uint8_t file[TLS_FILES][SHA256_DIGEST_LENGTH];
};

struct tls_files {
	char *const *path; /* borrowed */
	BIO *content[TLS_FILES];
	struct tls_digest digest;
};

struct tls_credentials {
	SSL_CTX *ctx;
	struct tls_identity identity;
	int64_t valid_from, expires_at; /* Unix seconds in which the whole chain is valid */
	bool ca_expires_first;
	uint64_t trusted, authorities; /* as in struct tls_status */
	int chain_error; /* X509_V_OK, or why the CA file rejects the certificate, dates aside */
	char ineffective[TLS_WHY_MAX]; /* a part of the files that has no effect; "": none */
};

/* Whether the file can be read only once. */
bool tls_is_pipe(const char *path);
/* An empty buffer for tls_files.content.  The caller frees it.  NULL: out of memory. */
BIO *tls_buffer_new(void);
/* Blocks.  False: why names the file and the cause.  Call tls_files_fini in either case. */
bool tls_files_read(struct tls_files *f, char *const path[TLS_FILES], char why[TLS_WHY_MAX]);
void tls_files_fini(struct tls_files *f);

/*
 * Consumes the contents of f.  Unless there is a chain_error, the credentials have passed a
 * handshake in memory, dates aside.  The caller frees out->ctx.  False: why.
 */
bool tls_credentials_parse(const struct tls_files *f, struct tls_credentials *out,
			   char why[TLS_WHY_MAX]);

/* Append a file to a buffer, without indentation and byte order marks.  Returns 0 or an errno. */
int tls_read_file(const char *path, BIO *to);
/* Remove the same from the text of a file, in place. */
void tls_clean_text(char *pem);
/* What in this buffer might be meant to have an effect, and has none: a static text, or NULL. */
const char *tls_unsupported_content(BIO *buffer);
/* All certificates of a PEM stream; NULL if there is none or one is damaged.  The caller frees. */
STACK_OF(X509) * tls_read_certificates(BIO *pem);
/* The private key of a PEM stream, or NULL with a static text in *why.  The caller frees. */
EVP_PKEY *tls_read_key(BIO *pem, const char **why);

/* When the first part of the peer's chain expires, in our copy or in the one that it sent. */
int64_t tls_peer_expiry(const SSL *ssl);
/* Whether a CA of ctx has issued the first certificate, dates aside. */
bool tls_is_issued_by_trusted(SSL_CTX *ctx, STACK_OF(X509) * chain);

/* False: out of memory. */
bool tls_identify(const X509 *cert, struct tls_identity *out);

/* Unix seconds; 0 if the time is malformed. */
int64_t tls_unix_time(const ASN1_TIME *time);

#endif
