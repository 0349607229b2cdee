#include "consensus/net/tls_credentials.h"

#include "consensus/net/tls_role.h"
#include "engine/base/bytes.h"
#include "engine/base/checksum.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FILE_BYTES_MAX (4u << 20)
#define HANDSHAKE_TURNS 64u /* each moves a full buffer, which is more than any chain needs */
#define NOT_CERTIFICATES "not a complete certificate in PEM format"

static bool reject(const struct tls_files *f, enum tls_file file, const char *cause,
		   char why[TLS_WHY_MAX])
{
	static const char *const option[TLS_FILES] = {"tls-cert", "tls-key", "tls-ca"};
	const size_t shown = 120, len = strlen(f->path[file]);

	snprintf(why, TLS_WHY_MAX, "cannot use %s=%s%s: %s", option[file], len > shown ? "..." : "",
		 f->path[file] + (len > shown ? len - shown : 0),
		 cause ? cause : "invalid contents");
	ERR_clear_error();
	return false;
}

/*
 * OpenSSL skips a block whose first line is indented or follows a byte order mark, as in files
 * that were pasted or concatenated.  Remove those, and return the new length.
 */
static size_t strip_line_starts(char *text, size_t len, bool *at_start)
{
	size_t kept = 0;

	for (size_t i = 0; i < len; i++) {
		if (*at_start && text[i] && strchr(" \t\xef\xbb\xbf", text[i]))
			continue;
		*at_start = text[i] == '\n';
		text[kept++] = text[i];
	}
	return kept;
}

void tls_clean_text(char *pem)
{
	pem[strip_line_starts(pem, strlen(pem), &(bool){true})] = 0;
}

int tls_read_file(const char *path, BIO *to)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), error = 0;
	bool at_start = true;
	char buf[4096];
	ssize_t n;

	if (fd < 0)
		return errno;
	while (!error && (n = read(fd, buf, sizeof buf)) != 0) {
		const int len = n > 0 ? (int)strip_line_starts(buf, (size_t)n, &at_start) : 0;

		if (n < 0)
			error = errno == EINTR ? 0 : errno;
		else if (len && BIO_write(to, buf, len) != len)
			error = ENOMEM;
		else if (BIO_ctrl_pending(to) > FILE_BYTES_MAX)
			error = EFBIG;
	}
	OPENSSL_cleanse(buf, sizeof buf);
	close(fd);
	return error;
}

bool tls_is_pipe(const char *path)
{
	struct stat st;

	return !stat(path, &st) && !S_ISREG(st.st_mode);
}

BIO *tls_buffer_new(void)
{
	BIO *buffer = BIO_new(BIO_s_secmem());

	if (buffer) {
		BIO_set_mem_eof_return(buffer, 0);
		BIO_set_flags(buffer, BIO_FLAGS_NONCLEAR_RST);
	}
	return buffer;
}

bool tls_files_read(struct tls_files *f, char *const path[TLS_FILES], char why[TLS_WHY_MAX])
{
	*f = (struct tls_files){.path = path};
	for (enum tls_file i = 0; i < TLS_FILES; i++) {
		char *data = NULL;
		long len;
		int error;

		f->content[i] = tls_buffer_new();
		error = f->content[i] ? tls_read_file(path[i], f->content[i]) : ENOMEM;
		if (error)
			return reject(f, i, strerror(error), why);
		len = BIO_get_mem_data(f->content[i], &data);
		if (len <= 0)
			return reject(f, i, "the file is empty", why);
		if (!SHA256((const uint8_t *)data, (size_t)len, f->digest.file[i]))
			return reject(f, i, strerror(ENOMEM), why);
	}
	return true;
}

void tls_files_fini(struct tls_files *f)
{
	for (enum tls_file i = 0; i < TLS_FILES; i++)
		BIO_free(f->content[i]);
}

/* Without this callback OpenSSL would prompt on the terminal. */
static int refuse_passphrase(char *buf, int size, int writing, void *asked)
{
	(void)writing;
	memset(buf, 0, (size_t)size);
	if (asked)
		*(bool *)asked = true;
	return -1;
}

static bool contains(const char *text, size_t len, const char *word)
{
	return memmem(text, len, word, strlen(word));
}

static const char *unsupported_line(const char *line, size_t len)
{
	static const char *const known[] = {" CERTIFICATE-", " KEY-", " PARAMETERS-", " REQUEST-"};

	/* DER always has some of these bytes, and so has UTF-16. */
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)line[i] < '\a')
			return "it has binary data, such as a CRL in DER format; only PEM format "
			       "is supported";
	if (*line != '-' ||
	    !(contains(line, len, "-----BEGIN ") || contains(line, len, "-----END ")))
		return NULL;
	if (contains(line, len, " CRL-"))
		return "revocation lists (CRLs) are not supported; remove the list and use "
		       "veristore-admin revoke";
	for (size_t i = 0; i < sizeof known / sizeof *known; i++)
		if (contains(line, len, known[i]))
			return NULL;
	/* The parser reports a block that is cut short. */
	return contains(line + 5, len - 5, "-----")
		       ? "it has a PEM block that is no certificate or key, such as a CRL in PKCS7 "
			 "format; remove it"
		       : NULL;
}

const char *tls_unsupported_content(BIO *buffer)
{
	const char *cause = NULL;
	char *text = NULL;
	size_t len = (size_t)BIO_get_mem_data(buffer, &text);

	while (len && !text[len - 1])
		len--;
	for (size_t at = 0; !cause && at < len;) {
		const char *end = memchr(text + at, '\n', len - at);
		const size_t line_len = end ? (size_t)(end - text) - at : len - at;

		cause = unsupported_line(text + at, line_len);
		at += line_len + 1;
	}
	return cause;
}

STACK_OF(X509) * tls_read_certificates(BIO *pem)
{
	STACK_OF(X509) *list = sk_X509_new_null();
	X509 *cert = NULL;

	ERR_clear_error();
	while (list && (cert = PEM_read_bio_X509_AUX(pem, NULL, refuse_passphrase, NULL)))
		if (!sk_X509_push(list, cert))
			break;
	if (cert || sk_X509_num(list) <= 0 ||
	    ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
		X509_free(cert);
		sk_X509_pop_free(list, X509_free);
		list = NULL;
	}
	ERR_clear_error();
	return list;
}

EVP_PKEY *tls_read_key(BIO *pem, const char **why)
{
	bool encrypted = false;
	EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, refuse_passphrase, &encrypted);

	if (!key)
		*why = encrypted ? "the key is protected by a passphrase"
				 : "not a complete private key in PEM format";
	ERR_clear_error();
	return key;
}

/* False: the subject has no such attribute.  A long value is cut between two characters. */
static bool subject_text(const X509 *cert, int nid, char out[TLS_NAME_MAX])
{
	const X509_NAME *subject = X509_get_subject_name(cert);
	const X509_NAME_ENTRY *entry =
		X509_NAME_get_entry(subject, X509_NAME_get_index_by_NID(subject, nid, -1));
	unsigned char *text = NULL;
	int len = entry ? ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(entry)) : -1;

	if (len >= (int)TLS_NAME_MAX)
		for (len = TLS_NAME_MAX - 1; len && (text[len] & 0xc0) == 0x80;)
			len--;
	if (len > 0)
		snprintf(out, TLS_NAME_MAX, "%.*s", len, (const char *)text);
	OPENSSL_free(text);
	return len > 0;
}

bool tls_identify(const X509 *cert, struct tls_identity *out)
{
	unsigned char *key = NULL;
	int len = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(cert), &key);
	bool ok;

	*out = (struct tls_identity){.role = tls_role_of(cert),
				     .volume = tls_volume_of(cert),
				     .expires_at = tls_unix_time(X509_get0_notAfter(cert))};
	out->issued_by = tls_unix_time(X509_get0_notBefore(cert)) + TLS_BACKDATE_DAYS * TLS_DAY_S;
	if (!subject_text(cert, NID_userId, out->name))
		(void)subject_text(cert, NID_commonName, out->name);
	ok = len > 0 && SHA256(key, (size_t)len, out->fingerprint) &&
	     X509_digest(cert, EVP_sha256(), out->digest, NULL);
	OPENSSL_free(key);
	return ok;
}

int64_t tls_unix_time(const ASN1_TIME *time)
{
	struct tm tm;

	return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

/* One file may serve as all three.  That does not make the holder's certificate an authority. */
static bool trust(SSL_CTX *ctx, X509 *cert)
{
	if (!X509_cmp(cert, SSL_CTX_get0_certificate(ctx)) && X509_self_signed(cert, 0) != 1)
		return true;
	return X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), cert) == 1;
}

/* Send the first certificate and its issuers only: a whole bundle may not fit in a handshake. */
static bool use_chain(SSL_CTX *ctx, STACK_OF(X509) * list)
{
	bool ok = SSL_CTX_use_certificate(ctx, sk_X509_value(list, 0)) == 1;
	int used = 1; /* these are moved to the front */

	for (int child = 0; child < used; child++) {
		const X509_NAME *issuer = X509_get_issuer_name(sk_X509_value(list, child));

		for (int i = used; ok && i < sk_X509_num(list); i++) {
			X509 *cert = sk_X509_value(list, i);

			if (X509_NAME_cmp(issuer, X509_get_subject_name(cert)) != 0)
				continue;
			(void)sk_X509_set(list, i, sk_X509_value(list, used));
			(void)sk_X509_set(list, used++, cert);
			ok = SSL_CTX_add1_chain_cert(ctx, cert) == 1;
		}
	}
	return ok;
}

static bool use_certificates(SSL_CTX *ctx, const struct tls_files *f, enum tls_file file,
			     char why[TLS_WHY_MAX])
{
	const char *unsupported = tls_unsupported_content(f->content[file]);
	STACK_OF(X509) * list;
	bool ok = true;

	if (unsupported)
		return reject(f, file, unsupported, why);
	list = tls_read_certificates(f->content[file]);
	if (!list)
		return reject(f, file, NOT_CERTIFICATES, why);
	if (file == TLS_FILE_CERT)
		ok = use_chain(ctx, list);
	else
		for (int i = 0; ok && i < sk_X509_num(list); i++)
			ok = trust(ctx, sk_X509_value(list, i));
	sk_X509_pop_free(list, X509_free);
	return ok || reject(f, file, ERR_reason_error_string(ERR_peek_last_error()), why);
}

static bool use_key(SSL_CTX *ctx, const struct tls_files *f, char why[TLS_WHY_MAX])
{
	const char *cause = "the key does not match the certificate";
	EVP_PKEY *key = tls_read_key(f->content[TLS_FILE_KEY], &cause);
	/* SSL_CTX_use_PrivateKey alone accepts any key of a different algorithm. */
	bool ok = key && X509_check_private_key(SSL_CTX_get0_certificate(ctx), key) == 1 &&
		  SSL_CTX_use_PrivateKey(ctx, key) == 1;

	EVP_PKEY_free(key);
	return ok || reject(f, TLS_FILE_KEY, cause, why);
}

/* Unlike X509_V_FLAG_NO_CHECK_TIME, this keeps the preference for an issuer that is valid now. */
static int ignore_dates(int ok, X509_STORE_CTX *verify)
{
	int error = X509_STORE_CTX_get_error(verify);

	return tls_role_verify(ok, verify) || error == X509_V_ERR_CERT_HAS_EXPIRED ||
	       error == X509_V_ERR_CERT_NOT_YET_VALID;
}

static void narrow_validity(struct tls_credentials *c, const X509 *cert, bool is_ca)
{
	int64_t from = tls_unix_time(X509_get0_notBefore(cert));
	int64_t until = tls_unix_time(X509_get0_notAfter(cert));

	if (from > c->valid_from)
		c->valid_from = from;
	if (until < c->expires_at) {
		c->expires_at = until;
		c->ca_expires_first = is_ca;
	}
}

/* Of several, the one that has begun and lasts longest.  May be NULL. */
static X509 *issuer_among(const STACK_OF(X509) * list, X509 *cert)
{
	int64_t best_until = INT64_MIN;
	X509 *best = NULL;

	for (int i = 0; i < sk_X509_num(list); i++) {
		X509 *issuer = sk_X509_value(list, i);
		const bool has_begun = X509_cmp_current_time(X509_get0_notBefore(issuer)) < 0;
		const int64_t until = has_begun ? tls_unix_time(X509_get0_notAfter(issuer)) : 0;

		if (until > best_until && X509_check_issued(issuer, cert) == X509_V_OK) {
			best = issuer;
			best_until = until;
		}
	}
	return best;
}

int64_t tls_peer_expiry(const SSL *ssl)
{
	const STACK_OF(X509) *verified = SSL_get0_verified_chain(ssl);
	struct tls_credentials c = {.expires_at = INT64_MAX};

	for (int i = 0; i < sk_X509_num(verified); i++) {
		X509 *cert = sk_X509_value(verified, i);
		const X509 *own_copy = issuer_among(SSL_get_peer_cert_chain(ssl), cert);

		narrow_validity(&c, cert, i > 0);
		if (own_copy && i + 1 < sk_X509_num(verified))
			narrow_validity(&c, own_copy, true);
	}
	return c.expires_at;
}

/* A peer that has only the root relies on the intermediates that we send, not on our tls-ca. */
static void narrow_to_sent_chain(struct tls_credentials *c, const STACK_OF(X509) * verified)
{
	X509 *cert = SSL_CTX_get0_certificate(c->ctx);
	STACK_OF(X509) *sent = NULL;

	SSL_CTX_get0_chain_certs(c->ctx, &sent);
	for (int depth = 0; depth < sk_X509_num(sent); depth++) {
		X509 *trusted = issuer_among(verified, cert);

		cert = issuer_among(sent, cert);
		if (!cert || X509_self_signed(trusted ? trusted : cert, 0) == 1)
			break;
		narrow_validity(c, cert, true);
	}
}

static uint64_t hash_of_string(const ASN1_STRING *s)
{
	return checksum_xxh3(ASN1_STRING_get0_data(s), (size_t)ASN1_STRING_length(s));
}

/* All that decides which certificates a CA admits, dates aside.  They may name its serial number.
 */
static uint64_t hash_of_ca(X509 *ca)
{
	uint64_t sum = hash_of_string(X509_get0_pubkey_bitstr(ca)) +
		       hash_of_string(X509_get0_serialNumber(ca)) + X509_subject_name_hash(ca) +
		       X509_issuer_name_hash(ca);

	for (int i = 0; i < X509_get_ext_count(ca); i++)
		sum += hash_of_string(X509_EXTENSION_get_data(X509_get_ext(ca, i)));
	return sum;
}

static bool is_same_ca(X509 *a, X509 *b)
{
	return !X509_subject_name_cmp(a, b) && hash_of_ca(a) == hash_of_ca(b);
}

/* Neither their order nor new dates change it. */
static uint64_t hash_of_trusted(SSL_CTX *ctx)
{
	STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(ctx));
	uint64_t sum = 0;

	for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
		X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
		bool is_repeated = false;

		for (int k = 0; k < i && !is_repeated; k++)
			is_repeated =
				is_same_ca(ca, X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, k)));
		sum += is_repeated ? 0 : hash_of_ca(ca);
	}
	return sum;
}

static uint64_t hash_of_names(X509 *cert)
{
	X509_EXTENSION *names =
		X509_get_ext(cert, X509_get_ext_by_NID(cert, NID_subject_alt_name, -1));

	return X509_subject_name_hash(cert) +
	       (names ? hash_of_string(X509_EXTENSION_get_data(names)) : 0);
}

/*
 * A member learns from a client's chain when that client's copy of the root expires.  OpenSSL adds
 * the root by itself only to a lone certificate.
 */
static void send_root(const struct tls_credentials *c, const STACK_OF(X509) * verified)
{
	X509 *root = sk_X509_value(verified, sk_X509_num(verified) - 1);
	STACK_OF(X509) *sent = NULL;

	SSL_CTX_get0_chain_certs(c->ctx, &sent);
	if (sk_X509_num(sent) > 0 && X509_self_signed(root, 0) == 1 &&
	    X509_cmp(root, sk_X509_value(sent, sk_X509_num(sent) - 1)))
		(void)SSL_CTX_add1_chain_cert(c->ctx, root);
}

/* Verify our own certificate as a peer with the same CA file would. */
static int verify_chain(struct tls_credentials *c, int purpose)
{
	X509_STORE_CTX *verify = X509_STORE_CTX_new();
	STACK_OF(X509) *chain = NULL;
	int error = X509_V_ERR_OUT_OF_MEM;

	SSL_CTX_get0_chain_certs(c->ctx, &chain);
	if (verify &&
	    X509_STORE_CTX_init(verify, SSL_CTX_get_cert_store(c->ctx),
				SSL_CTX_get0_certificate(c->ctx), chain) == 1 &&
	    X509_STORE_CTX_set_purpose(verify, purpose) == 1) {
		X509_STORE_CTX_set_verify_cb(verify, ignore_dates);
		error = X509_verify_cert(verify) == 1 ? X509_V_OK
						      : X509_STORE_CTX_get_error(verify);
		chain = X509_STORE_CTX_get0_chain(verify);
		narrow_to_sent_chain(c, chain);
		c->trusted = hash_of_trusted(c->ctx);
		c->authorities = c->trusted + hash_of_names(SSL_CTX_get0_certificate(c->ctx));
		for (int i = 1; i < sk_X509_num(chain); i++) {
			narrow_validity(c, sk_X509_value(chain, i), true);
			c->authorities += hash_of_ca(sk_X509_value(chain, i));
		}
		if (error == X509_V_OK && c->identity.role != TLS_MEMBER)
			send_root(c, chain);
	}
	X509_STORE_CTX_free(verify);
	ERR_clear_error();
	return error;
}

bool tls_is_issued_by_trusted(SSL_CTX *ctx, STACK_OF(X509) * chain)
{
	X509_STORE_CTX *verify = X509_STORE_CTX_new();
	bool ok = verify && X509_STORE_CTX_init(verify, SSL_CTX_get_cert_store(ctx),
						sk_X509_value(chain, 0), chain) == 1;

	if (ok) {
		X509_STORE_CTX_set_verify_cb(verify, ignore_dates);
		ok = X509_verify_cert(verify) == 1;
	}
	X509_STORE_CTX_free(verify);
	ERR_clear_error();
	return ok;
}

/* Why the handshake of two connected ends fails, as static text; NULL if it succeeds. */
static const char *run_handshake(SSL *const end[2])
{
	for (uint32_t turn = 0; turn < HANDSHAKE_TURNS; turn++) {
		SSL *ssl = end[turn % 2];
		const int kind = SSL_get_error(ssl, SSL_do_handshake(ssl));
		const char *cause = ERR_reason_error_string(ERR_peek_error());

		if (SSL_is_init_finished(end[0]) && SSL_is_init_finished(end[1]))
			return NULL;
		if (kind == SSL_ERROR_NONE || kind == SSL_ERROR_WANT_READ ||
		    kind == SSL_ERROR_WANT_WRITE)
			continue;
		if (ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_CERTIFICATE_VERIFY_FAILED)
			return X509_verify_cert_error_string(SSL_get_verify_result(ssl));
		return cause ? cause : "OpenSSL names no cause";
	}
	return "it does not finish";
}

/* Only a handshake applies all of OpenSSL's policy, such as key sizes, curves and digests. */
static bool prove(const struct tls_credentials *c, const struct tls_files *f, char why[TLS_WHY_MAX])
{
	SSL *const end[2] = {SSL_new(c->ctx), SSL_new(c->ctx)};
	const char *cause = "out of memory";
	char text[TLS_WHY_MAX / 2];
	BIO *pair[2];

	if (end[0] && end[1] && BIO_new_bio_pair(&pair[0], 0, &pair[1], 0) == 1) {
		for (size_t i = 0; i < 2; i++) {
			SSL_set_bio(end[i], pair[i], pair[i]);
			SSL_set_verify(end[i], SSL_get_verify_mode(end[i]), ignore_dates);
		}
		/* A client's certificate only stands in for the server's. */
		if (c->identity.role != TLS_MEMBER)
			SSL_set_verify(end[0], SSL_VERIFY_NONE, NULL);
		SSL_set_connect_state(end[0]);
		SSL_set_accept_state(end[1]);
		cause = run_handshake(end);
	}
	SSL_free(end[0]);
	SSL_free(end[1]);
	if (!cause)
		return true;
	snprintf(text, sizeof text, "a TLS handshake with it and its CA fails: %s", cause);
	return reject(f, TLS_FILE_CERT, text, why);
}

/* Why no peer can connect with a certificate from this CA, dates aside; or NULL. */
static const char *authority_defect(const SSL_CTX *ctx, X509 *ca)
{
	static const int bits_of_level[] = {0, 80, 112, 128, 192, 256};
	const int level = SSL_CTX_get_security_level(ctx);
	const EVP_PKEY *key = X509_get0_pubkey(ca);

	if (!(X509_get_extension_flags(ca) & EXFLAG_CA))
		return NULL; /* it may stand for itself */
	if (!key || EVP_PKEY_get_security_bits(key) < bits_of_level[level < 5 ? level : 5])
		return "its key is too weak";
	if (!X509_check_ca(ca))
		return "it may not sign certificates";
	switch (X509_check_trust(ca, X509_TRUST_SSL_CLIENT, X509_TRUST_NO_SS_COMPAT)) {
	case X509_TRUST_TRUSTED:
		return NULL;
	case X509_TRUST_REJECTED:
		return "its trust settings reject client authentication";
	default:
		return X509_check_purpose(ca, X509_PURPOSE_SSL_CLIENT, 1) > 0
			       ? NULL
			       : "it does not allow client authentication";
	}
}

static void note_defective_authority(struct tls_credentials *c)
{
	STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(c->ctx));

	for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
		X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
		const char *defect = authority_defect(c->ctx, ca);
		char name[TLS_NAME_MAX] = "";

		if (!defect)
			continue;
		(void)subject_text(ca, NID_commonName, name);
		snprintf(c->ineffective, sizeof c->ineffective,
			 "the CA '%s' in tls-ca admits nobody: %s", name, defect);
	}
	ERR_clear_error();
}

/* As when a renewed file was appended to the old one.  pem has been read up to the first key. */
static bool has_other_key(const SSL_CTX *ctx, BIO *pem)
{
	const char *unused;
	bool differs = false;

	for (EVP_PKEY *key; !differs && (key = tls_read_key(pem, &unused)); EVP_PKEY_free(key))
		differs = EVP_PKEY_eq(key, SSL_CTX_get0_privatekey(ctx)) != 1;
	ERR_clear_error();
	return differs;
}

static SSL_CTX *new_context(void)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_method());

	if (!ctx || SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) != 1) {
		SSL_CTX_free(ctx);
		return NULL;
	}
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, tls_role_verify);
	/* An intermediate CA is trusted by itself: its root would admit all that the root has
	 * signed. */
	X509_STORE_set_flags(SSL_CTX_get_cert_store(ctx), X509_V_FLAG_PARTIAL_CHAIN);
	/* Connections carry data one way, so nobody would read a session ticket. */
	SSL_CTX_set_num_tickets(ctx, 0);
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	return ctx;
}

bool tls_credentials_parse(const struct tls_files *f, struct tls_credentials *out,
			   char why[TLS_WHY_MAX])
{
	struct tls_credentials c = {.ctx = new_context(), .expires_at = INT64_MAX};
	const char *beside_key = tls_unsupported_content(f->content[TLS_FILE_KEY]);

	if (!c.ctx)
		return reject(f, TLS_FILE_CERT, "OpenSSL cannot set up TLS 1.3", why);
	if (!use_certificates(c.ctx, f, TLS_FILE_CERT, why) || !use_key(c.ctx, f, why) ||
	    !use_certificates(c.ctx, f, TLS_FILE_CA, why) ||
	    !(tls_identify(SSL_CTX_get0_certificate(c.ctx), &c.identity) ||
	      reject(f, TLS_FILE_CERT, strerror(ENOMEM), why))) {
		SSL_CTX_free(c.ctx);
		return false;
	}
	narrow_validity(&c, SSL_CTX_get0_certificate(c.ctx), false);
	c.chain_error = verify_chain(&c, X509_PURPOSE_SSL_CLIENT);
	if (c.chain_error == X509_V_OK && c.identity.role == TLS_MEMBER)
		c.chain_error = verify_chain(&c, X509_PURPOSE_SSL_SERVER);
	if (c.chain_error == X509_V_OK && !prove(&c, f, why)) {
		SSL_CTX_free(c.ctx);
		return false;
	}
	/* Such files work, so they are only reported. */
	note_defective_authority(&c);
	if (has_other_key(c.ctx, f->content[TLS_FILE_KEY]))
		beside_key = "it has a second key; keep only the one to use";
	if (beside_key)
		snprintf(c.ineffective, sizeof c.ineffective, "part of tls-key is ignored: %s",
			 beside_key);
	*out = c;
	return true;
}

static struct tls_server_status inspect_server(BIO *cert_pem, BIO *key_pem)
{
	const char *problem = "the key does not match the certificate";
	STACK_OF(X509) *chain = tls_read_certificates(cert_pem);
	EVP_PKEY *key = tls_read_key(key_pem, &problem);
	struct tls_credentials c = {.expires_at = INT64_MAX};

	if (!chain)
		problem = NOT_CERTIFICATES;
	else if (!(X509_get_extended_key_usage(sk_X509_value(chain, 0)) & XKU_SSL_SERVER))
		problem = "the certificate's extended key usage lacks serverAuth";
	else if (key && X509_check_private_key(sk_X509_value(chain, 0), key) == 1)
		problem = NULL;
	for (int i = 0; i < sk_X509_num(chain); i++)
		narrow_validity(&c, sk_X509_value(chain, i), i > 0);
	sk_X509_pop_free(chain, X509_free);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return (struct tls_server_status){c.valid_from, c.expires_at, problem};
}

struct tls_server_status tls_server_status(const char *cert, const char *key)
{
	struct tls_server_status status = {0};
	BIO *cert_pem, *key_pem;

	if (tls_is_pipe(cert) || tls_is_pipe(key))
		return status;
	cert_pem = tls_buffer_new();
	key_pem = tls_buffer_new();
	if (!cert_pem || tls_read_file(cert, cert_pem))
		status.problem = "the certificate cannot be read";
	else if (!key_pem || tls_read_file(key, key_pem))
		status.problem = "the key cannot be read";
	else
		status = inspect_server(cert_pem, key_pem);
	BIO_free(cert_pem);
	BIO_free(key_pem);
	return status;
}
