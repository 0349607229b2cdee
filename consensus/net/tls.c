#include "consensus/net/tls.h"

#include "consensus/net/tls_credentials.h"
#include "consensus/net/tls_role.h"
#include "engine/base/thread.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

struct tls {
	char *path[TLS_FILES];
	bool reloadable; /* false if a file is a pipe, which can be read only once */

	/* Used by tls_poll only. */
	struct tls_digest loaded, seen;
	int64_t polled_at, warned_at;
	bool is_refused;
	struct tls_credentials earlier; /* of a client, until a reload is confirmed; or no ctx */
	struct tls_digest earlier_files;
	uint8_t undone_key[TLS_FINGERPRINT_LEN];
	tls_revoked_fn *is_revoked;
	void *arg;

	struct mutex mutex;
	struct tls_credentials current GUARDED_BY(mutex);
	char problem[TLS_WHY_MAX] GUARDED_BY(mutex);
};

struct tls_session {
	SSL *ssl;
	unsigned long error; /* OpenSSL's code of the last failure */
	BIO *network;        /* the caller's end of the buffers; NULL: it uses its socket */
	struct tls_identity peer;
};

enum vs_err tls_new(const char *cert, const char *key, const char *ca, struct tls **out,
		    char why[TLS_WHY_MAX])
{
	const char *const path[TLS_FILES] = {cert, key, ca};
	struct tls *t = calloc(1, sizeof *t);
	struct tls_credentials first;
	struct tls_files files;
	bool ok;

	if (!t)
		return VS_ERR_NOMEM;
	mutex_init(&t->mutex);
	t->reloadable = true;
	for (enum tls_file i = 0; i < TLS_FILES; i++) {
		if (tls_is_pipe(path[i]))
			t->reloadable = false;
		t->path[i] = strdup(path[i]);
		if (!t->path[i]) {
			tls_free(t);
			return VS_ERR_NOMEM;
		}
	}
	ok = tls_files_read(&files, t->path, why) && tls_credentials_parse(&files, &first, why);
	t->loaded = t->seen = files.digest;
	tls_files_fini(&files);
	if (!ok) {
		tls_free(t);
		return VS_ERR_CONFIG;
	}
	mutex_lock(&t->mutex);
	t->current = first;
	mutex_unlock(&t->mutex);
	*out = t;
	return VS_OK;
}

/* The context in the copy is valid until the next reload. */
static struct tls_credentials current_credentials(struct tls *t)
{
	struct tls_credentials c;

	mutex_lock(&t->mutex);
	c = t->current;
	mutex_unlock(&t->mutex);
	return c;
}

void tls_free(struct tls *t)
{
	if (!t)
		return;
	SSL_CTX_free(current_credentials(t).ctx);
	SSL_CTX_free(t->earlier.ctx);
	for (enum tls_file i = 0; i < TLS_FILES; i++)
		free(t->path[i]);
	mutex_fini(&t->mutex);
	free(t);
}

static bool names_host(X509 *cert, const char *host)
{
	const unsigned flags = X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS;

	/* X509_check_host takes a leading dot to mean any subdomain. */
	return cert && tls_role_of(cert) == TLS_MEMBER && *host && *host != '.' &&
	       (X509_check_host(cert, host, 0, flags, NULL) == 1 ||
		X509_check_ip_asc(cert, host, 0) == 1);
}

static bool names_node(X509 *cert, uint32_t id, const char *host)
{
	char name[24];

	snprintf(name, sizeof name, "node-%u", id);
	return names_host(cert, name) || names_host(cert, host);
}

static const char *expiring_part(const struct tls_credentials *c)
{
	return c->ca_expires_first ? "CA certificate" : "certificate";
}

static bool names_owner(const struct tls_credentials *c, uint32_t id, const char *host,
			char why[TLS_WHY_MAX])
{
	X509 *cert = SSL_CTX_get0_certificate(c->ctx);

	if (!id || names_node(cert, id, host))
		return true;
	if (c->identity.role == TLS_MEMBER)
		snprintf(why, TLS_WHY_MAX, "the certificate names neither node-%u nor %s", id,
			 host);
	else
		snprintf(why, TLS_WHY_MAX, "the certificate is a client's");
	return false;
}

bool tls_names_self(struct tls *t, uint32_t id, const char *host, char why[TLS_WHY_MAX])
{
	const struct tls_credentials c = current_credentials(t);

	if (!names_owner(&c, id, host, why))
		return false;
	/* Other errors of the chain depend on tls-ca, which may differ on the peers. */
	if (c.chain_error != X509_V_ERR_INVALID_PURPOSE)
		return true;
	snprintf(why, TLS_WHY_MAX,
		 "the certificate or its CA does not allow both client and server authentication");
	return false;
}

/* Whether peers would accept c.  False: why. */
static bool acceptable(const struct tls_credentials *c, int64_t now, uint32_t id, const char *host,
		       char why[TLS_WHY_MAX])
{
	char date[TLS_DATE_MAX];

	if (c->chain_error != X509_V_OK)
		snprintf(why, TLS_WHY_MAX, "the certificate does not verify against tls-ca: %s",
			 X509_verify_cert_error_string(c->chain_error));
	else if (!names_owner(c, id, host, why))
		return false;
	else if (now < c->valid_from)
		snprintf(why, TLS_WHY_MAX,
			 "the certificate is not valid before %s; check the clock",
			 tls_date(c->valid_from, date));
	else if (now >= c->expires_at)
		snprintf(why, TLS_WHY_MAX, "the %s expired on %s", expiring_part(c),
			 tls_date(c->expires_at, date));
	else
		return true;
	return false;
}

/* Writes why only if there is one. */
static void find_problem_in_use(struct tls *t, int64_t now, uint32_t id, const char *host,
				char why[TLS_WHY_MAX])
{
	const struct tls_credentials c = current_credentials(t);

	if (acceptable(&c, now, id, host, why) && *c.ineffective)
		memcpy(why, c.ineffective, TLS_WHY_MAX);
}

static bool trusts_certificate_of(SSL_CTX *verifier, SSL_CTX *holder)
{
	STACK_OF(X509) *issuers = NULL, *chain;
	bool trusts;

	SSL_CTX_get0_chain_certs(holder, &issuers);
	chain = issuers ? sk_X509_dup(issuers) : sk_X509_new_null();
	trusts = chain && sk_X509_unshift(chain, SSL_CTX_get0_certificate(holder)) > 0 &&
		 tls_is_issued_by_trusted(verifier, chain);
	sk_X509_free(chain);
	return trusts;
}

/* A session belongs to a name in one cluster.  False: why. */
static bool keeps_session(struct tls *t, const struct tls_credentials *next, char why[TLS_WHY_MAX])
{
	const struct tls_credentials c = current_credentials(t);

	if (strcmp(c.identity.name, next->identity.name) != 0)
		snprintf(why, TLS_WHY_MAX,
			 "the certificate has another name than the one in use; put back this "
			 "client's files, or mount again");
	else if (!trusts_certificate_of(c.ctx, next->ctx) &&
		 !trusts_certificate_of(next->ctx, c.ctx))
		snprintf(why, TLS_WHY_MAX,
			 "the certificate has the CA of another cluster; put back this client's "
			 "files, or finish replacing the CA");
	else
		return true;
	return false;
}

static bool has_revoked_key(const struct tls *t, const struct tls_credentials *c,
			    char why[TLS_WHY_MAX])
{
	const uint8_t *key = c->identity.fingerprint;

	if (memcmp(key, t->undone_key, sizeof t->undone_key) != 0 &&
	    !(t->is_revoked && t->is_revoked(t->arg, key)))
		return false;
	snprintf(why, TLS_WHY_MAX,
		 "the key is revoked; make another with veristore-admin cert --new-key");
	return true;
}

/* If it returns true, the caller owns next->ctx. */
static bool parse_successor(struct tls *t, const struct tls_files *files, int64_t now, uint32_t id,
			    const char *host, struct tls_credentials *next, char why[TLS_WHY_MAX])
{
	if (!tls_credentials_parse(files, next, why))
		return false;
	if (acceptable(next, now, id, host, why) && !has_revoked_key(t, next, why) &&
	    (id || t->is_refused || keeps_session(t, next, why)))
		return true;
	SSL_CTX_free(next->ctx);
	return false;
}

bool tls_client_accepts_files(struct tls *t, int64_t now)
{
	struct tls_credentials next;
	struct tls_files files;
	char why[TLS_WHY_MAX];
	bool accepts;

	if (!t->reloadable)
		return true;
	accepts = tls_files_read(&files, t->path, why) &&
		  parse_successor(t, &files, now, 0, "", &next, why);
	if (accepts)
		SSL_CTX_free(next.ctx);
	tls_files_fini(&files);
	return accepts;
}

/* The caller owns the context of the result.  Each session holds its own reference to that. */
static struct tls_credentials exchange(struct tls *t, const struct tls_credentials *next,
				       const struct tls_digest *files)
{
	struct tls_credentials old;

	mutex_lock(&t->mutex);
	old = t->current;
	t->current = *next;
	mutex_unlock(&t->mutex);
	t->loaded = *files;
	t->warned_at = 0;
	return old;
}

static bool reload(struct tls *t, const struct tls_files *files, int64_t now, uint32_t id,
		   const char *host, char why[TLS_WHY_MAX])
{
	struct tls_credentials next;

	if (!parse_successor(t, files, now, id, host, &next, why))
		return false;
	if (id || t->earlier.ctx) {
		SSL_CTX_free(exchange(t, &next, &files->digest).ctx);
	} else {
		t->earlier_files = t->loaded;
		t->earlier = exchange(t, &next, &files->digest);
	}
	return true;
}

static bool tries_reload(struct tls *t, const struct tls_session *s)
{
	return t->earlier.ctx && SSL_get_SSL_CTX(s->ssl) == current_credentials(t).ctx;
}

void tls_confirm_reload(struct tls *t, const struct tls_session *s)
{
	if (!tries_reload(t, s))
		return;
	SSL_CTX_free(t->earlier.ctx);
	t->earlier.ctx = NULL;
}

bool tls_undo_reload(struct tls *t, const struct tls_session *s)
{
	struct tls_credentials revoked;

	if (!tries_reload(t, s))
		return false;
	revoked = exchange(t, &t->earlier, &t->earlier_files);
	t->earlier.ctx = NULL;
	memcpy(t->undone_key, revoked.identity.fingerprint, sizeof t->undone_key);
	SSL_CTX_free(revoked.ctx);
	return true;
}

/* True if the problem is new. */
static bool set_problem(struct tls *t, const char *problem)
{
	bool changed;

	mutex_lock(&t->mutex);
	changed = strcmp(t->problem, problem) != 0;
	snprintf(t->problem, sizeof t->problem, "%s", problem);
	mutex_unlock(&t->mutex);
	return changed && *problem;
}

static enum tls_event poll_files(struct tls *t, int64_t now, uint32_t id, const char *host,
				 char message[TLS_WHY_MAX])
{
	char why[TLS_WHY_MAX] = "", date[TLS_DATE_MAX];
	struct tls_files files;
	bool readable = tls_files_read(&files, t->path, why);
	bool stable = !memcmp(&files.digest, &t->seen, sizeof t->seen);
	bool changed = memcmp(&files.digest, &t->loaded, sizeof t->loaded) != 0;
	bool reloaded = readable && stable && changed && reload(t, &files, now, id, host, why);

	t->seen = files.digest;
	tls_files_fini(&files);
	/* A bundle cut between two certificates parses, so wait until the writer is done. */
	if (!stable)
		return TLS_QUIET;
	if (!changed)
		find_problem_in_use(t, now, id, host, why);
	if (set_problem(t, why)) {
		snprintf(message, TLS_WHY_MAX, "TLS%s: %.225s",
			 changed ? " files not reloaded" : "", why);
		return TLS_WARNING;
	}
	if (reloaded)
		snprintf(message, TLS_WHY_MAX, "TLS files reloaded; valid until %s",
			 tls_date(current_credentials(t).expires_at, date));
	return reloaded ? TLS_RELOADED : TLS_QUIET;
}

static bool warn_of_expiry(struct tls *t, int64_t now, char message[TLS_WHY_MAX])
{
	const struct tls_credentials c = current_credentials(t);
	char date[TLS_DATE_MAX];

	if (c.expires_at - now > TLS_EXPIRY_WARNING_S || llabs(now - t->warned_at) < TLS_DAY_S)
		return false;
	t->warned_at = now;
	snprintf(message, TLS_WHY_MAX, "TLS: the %s %s on %s; renew it with veristore-admin cert%s",
		 expiring_part(&c), now < c.expires_at ? "expires" : "expired",
		 tls_date(c.expires_at, date), c.ca_expires_first ? " --renew-ca" : "");
	return true;
}

enum tls_event tls_poll(struct tls *t, int64_t now, uint32_t id, const char *host,
			char message[TLS_WHY_MAX])
{
	enum tls_event event = TLS_QUIET;

	if (now == t->polled_at)
		return TLS_QUIET;
	t->polled_at = now;
	if (t->reloadable) {
		event = poll_files(t, now, id, host, message);
	} else {
		char why[TLS_WHY_MAX] = "";

		find_problem_in_use(t, now, id, host, why);
		if (set_problem(t, why)) {
			snprintf(message, TLS_WHY_MAX, "TLS: %.225s", why);
			event = TLS_WARNING;
		}
	}
	return event == TLS_QUIET && warn_of_expiry(t, now, message) ? TLS_WARNING : event;
}

void tls_set_refused(struct tls *t, bool is_refused)
{
	t->is_refused = is_refused;
}

void tls_set_revocations(struct tls *t, tls_revoked_fn *is_revoked, void *arg)
{
	t->is_revoked = is_revoked;
	t->arg = arg;
}

bool tls_trusts(struct tls *t, const void *pem, uint32_t len)
{
	BIO *text = BIO_new_mem_buf(pem, (int)len);
	STACK_OF(X509) *chain = text ? tls_read_certificates(text) : NULL;
	bool trusts;

	mutex_lock(&t->mutex);
	trusts = chain && tls_is_issued_by_trusted(t->current.ctx, chain);
	mutex_unlock(&t->mutex);
	sk_X509_pop_free(chain, X509_free);
	BIO_free(text);
	return trusts;
}

void tls_status(struct tls *t, struct tls_status *out)
{
	memset(out, 0, sizeof *out);
	if (!t)
		return;
	mutex_lock(&t->mutex);
	out->expires_at = t->current.expires_at;
	out->issued_by = t->current.identity.issued_by;
	out->authorities = t->current.authorities;
	out->trusted = t->current.trusted;
	out->ca_expires_first = t->current.ca_expires_first;
	memcpy(out->fingerprint, t->current.identity.fingerprint, sizeof out->fingerprint);
	memcpy(out->problem, t->problem, sizeof out->problem);
	mutex_unlock(&t->mutex);
}

const char *tls_date(int64_t time, char out[TLS_DATE_MAX])
{
	const time_t seconds = (time_t)time;
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(out, TLS_DATE_MAX, "%Y-%m-%d %H:%M UTC", &tm))
		snprintf(out, TLS_DATE_MAX, "an invalid date");
	return out;
}

const char *tls_fingerprint_text(const uint8_t fingerprint[TLS_FINGERPRINT_LEN],
				 char out[TLS_FINGERPRINT_TEXT_MAX])
{
	for (size_t i = 0; i < TLS_FINGERPRINT_LEN; i++)
		snprintf(out + 2 * i, 3, "%02x", fingerprint[i]);
	return out;
}

bool tls_fingerprint_parse(const char *text, uint8_t out[TLS_FINGERPRINT_LEN])
{
	size_t len = 0;
	bool ok = strlen(text) == TLS_FINGERPRINT_TEXT_MAX - 1 &&
		  OPENSSL_hexstr2buf_ex(out, TLS_FINGERPRINT_LEN, &len, text, '\0') == 1;

	ERR_clear_error();
	return ok;
}

static bool explain_alert(const SSL *ssl, unsigned long error, char why[TLS_WHY_MAX])
{
	int alert = ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET;

	if (ERR_GET_LIB(error) != ERR_LIB_SSL || alert <= 0 || alert > UINT8_MAX)
		return false;
	snprintf(why, TLS_WHY_MAX, "the peer rejected this %s's TLS handshake: %s",
		 tls_role_of(SSL_get_certificate(ssl)) == TLS_MEMBER ? "node" : "client",
		 alert == SSL_AD_DECRYPT_ERROR ? "bad signature; is its tls-ca a different one?"
					       : SSL_alert_desc_string_long(alert));
	return true;
}

static enum vs_err explain_handshake(SSL *ssl, int rc, char why[TLS_WHY_MAX])
{
	const int system_error = errno, kind = SSL_get_error(ssl, rc);
	const bool timeout = kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE;
	const unsigned long error = ERR_peek_last_error();
	const long verify = SSL_get_verify_result(ssl);
	const char *cause = ERR_reason_error_string(error);
	enum vs_err err = VS_ERR_IO_READ;

	ERR_clear_error();
	if (timeout) {
		cause = "the handshake timed out";
		err = VS_ERR_TIMEOUT;
	} else if (ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER) {
		cause = "the peer does not use TLS";
		err = VS_ERR_ACCES;
	} else if (ERR_GET_REASON(error) == SSL_R_UNEXPECTED_EOF_WHILE_READING ||
		   system_error == ECONNRESET) {
		cause = "the peer closed the connection; is it configured for TLS?";
	} else if (!error || !cause) {
		cause = system_error ? strerror(system_error) : "the peer closed the connection";
	} else {
		err = VS_ERR_ACCES;
	}
	if (verify != X509_V_OK)
		snprintf(why, TLS_WHY_MAX, "certificate refused: %s",
			 X509_verify_cert_error_string(verify));
	else if (!explain_alert(ssl, error, why))
		snprintf(why, TLS_WHY_MAX, "no TLS connection: %s", cause);
	return verify != X509_V_OK ? VS_ERR_ACCES : err;
}

enum vs_err tls_handshake(struct tls *t, int fd, bool server, struct tls_session **out,
			  char why[TLS_WHY_MAX])
{
	struct tls_session *s = calloc(1, sizeof *s);
	enum vs_err err;
	int rc;

	if (s) {
		mutex_lock(&t->mutex);
		s->ssl = SSL_new(t->current.ctx);
		mutex_unlock(&t->mutex);
	}
	if (!s || !s->ssl || SSL_set_fd(s->ssl, fd) != 1) {
		snprintf(why, TLS_WHY_MAX, "no TLS connection: out of memory");
		tls_session_free(s);
		return VS_ERR_NOMEM;
	}
	ERR_clear_error();
	errno = 0;
	rc = server ? SSL_accept(s->ssl) : SSL_connect(s->ssl);
	if (rc != 1) {
		err = explain_handshake(s->ssl, rc, why);
	} else if (!tls_identify(SSL_get0_peer_certificate(s->ssl), &s->peer)) {
		snprintf(why, TLS_WHY_MAX, "no TLS connection: out of memory");
		err = VS_ERR_NOMEM;
	} else {
		s->peer.expires_at = tls_peer_expiry(s->ssl);
		*out = s;
		return VS_OK;
	}
	tls_session_free(s);
	return err;
}

void tls_session_free(struct tls_session *s)
{
	if (!s)
		return;
	SSL_free(s->ssl);
	BIO_free(s->network);
	free(s);
}

bool tls_rejected(struct tls_session *s, char why[TLS_WHY_MAX])
{
	uint8_t byte;

	/* After a failed write the alert is still unread.  A read that timed out is not repeated.
	 */
	if (!s->error && !SSL_want_read(s->ssl))
		(void)tls_read(s, &byte, 1);
	return explain_alert(s->ssl, s->error, why);
}

void tls_peer(const struct tls_session *s, struct tls_identity *out)
{
	*out = s->peer;
}

bool tls_names_host(struct tls_session *s, const char *host)
{
	return names_host(SSL_get0_peer_certificate(s->ssl), host);
}

bool tls_names(struct tls_session *s, uint32_t id, const char *host)
{
	return names_node(SSL_get0_peer_certificate(s->ssl), id, host);
}

/* OpenSSL takes int lengths; callers continue after a partial transfer. */
static int int_len(size_t len)
{
	return len > INT_MAX ? INT_MAX : (int)len;
}

/* SSL_get_error takes an error that other code left in this thread for the session's own. */
static void forget_errors(void)
{
	if (ERR_peek_error())
		ERR_clear_error();
}

/* Result of a read or write that moved nothing. */
static long outcome(struct tls_session *s, int rc)
{
	int e = SSL_get_error(s->ssl, rc);

	if (e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE)
		return TLS_AGAIN;
	if (e == SSL_ERROR_SSL)
		s->error = ERR_peek_last_error();
	ERR_clear_error();
	return e == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

long tls_read(struct tls_session *s, void *buf, size_t len)
{
	int n;

	forget_errors();
	n = SSL_read(s->ssl, buf, int_len(len));
	return n > 0 ? n : outcome(s, n);
}

long tls_write(struct tls_session *s, const void *buf, size_t len)
{
	int n;

	forget_errors();
	n = SSL_write(s->ssl, buf, int_len(len));
	return n > 0 ? n : outcome(s, n);
}

void tls_pad(struct tls_session *s, size_t len)
{
	vs_assert(len <= SSL3_RT_MAX_PLAIN_LENGTH);
	(void)SSL_set_block_padding(s->ssl, len);
}

bool tls_detach(struct tls_session *s)
{
	const size_t size = TLS_BATCH_BYTES + 1024; /* with the headers and tags of its records */
	BIO *inner;

	vs_assert(!s->network);
	if (BIO_new_bio_pair(&inner, size, &s->network, size) != 1)
		return false;
	SSL_set_bio(s->ssl, inner, inner);
	return true;
}

size_t tls_input_space(struct tls_session *s, void **space)
{
	char *p = NULL;
	int n = BIO_nwrite0(s->network, &p);

	*space = p;
	return n > 0 ? (size_t)n : 0;
}

void tls_input_add(struct tls_session *s, size_t len)
{
	char *p;

	vs_assert(!len || BIO_nwrite(s->network, &p, (int)len) == (int)len);
}

size_t tls_output(struct tls_session *s, const void **records)
{
	char *p = NULL;
	int n = BIO_ctrl_pending(s->network) ? BIO_nread0(s->network, &p) : 0;

	*records = p;
	return n > 0 ? (size_t)n : 0;
}

void tls_output_remove(struct tls_session *s, size_t len)
{
	char *p;

	vs_assert(!len || BIO_nread(s->network, &p, (int)len) == (int)len);
}
