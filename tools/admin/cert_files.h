/*
 * cert_files: the PEM files in the directory of veristore-admin cert.  A function that returns
 * false or NULL has told the user why.  The caller frees what is returned.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_CERT_FILES_H
#define VS_TOOLS_CERT_FILES_H

#include "consensus/net/tls_credentials.h"

#define CERT_NAME_MAX (TLS_NAME_MAX + 32u)

struct cert_dir {
	const char *path;
	int fd;
};

/* What a file holds; any part may be NULL. */
struct cert_contents {
	const char *text;
	const EVP_PKEY *key;
	const X509 *cert;
	const STACK_OF(X509) * bundle;
	const char *tail;
};

bool cert_fail(const struct cert_dir *dir, const char *name, const char *cause);
bool cert_fail_crypto(const struct cert_dir *dir, const char *name);
/* True also when in doubt, so that nothing is overwritten by mistake. */
bool cert_exists(const struct cert_dir *dir, const char *name);
/* The contents as a daemon reads them. */
BIO *cert_open_pem(const struct cert_dir *dir, const char *name);
EVP_PKEY *cert_read_key(const struct cert_dir *dir, const char *name);
bool cert_print_pem(BIO *pem, struct cert_contents c);
/* Replace a file atomically and durably, unless it has these contents. */
bool cert_write_pem(const struct cert_dir *dir, const char *name, struct cert_contents c);

#endif
