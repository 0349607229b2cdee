/*
 * tls: mutual TLS 1.3 for nodes and clients.  Keeps OpenSSL out of the transport.
 *
 * A node has one struct tls and one session per connection.  When the PEM files
 * change, new sessions use the new credentials.  The caller decides about established ones.
 *
 * Thread rule: struct tls is thread-safe, but only one thread calls tls_poll.  A
 * session is used by one thread at a time.
 */
#ifndef VS_CONSENSUS_TLS_H
#define VS_CONSENSUS_TLS_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tls;         /* certificate, key and trusted authorities */
struct tls_session; /* one connection */

#define TLS_WHY_MAX 256u
#define TLS_DATE_MAX 32u
#define TLS_DAY_S INT64_C(86400)
#define TLS_BACKDATE_DAYS 1 /* of new certificates, for nodes whose clock is behind */
#define TLS_EXPIRY_WARNING_S (30 * TLS_DAY_S)

#define TLS_NAME_MAX 64u /* bytes with the NUL */
#define TLS_FINGERPRINT_LEN 32u
#define TLS_FINGERPRINT_TEXT_MAX (2 * TLS_FINGERPRINT_LEN + 1)
#define TLS_FIRST_BYTE 0x16 /* of every connection: a handshake record */

/* An organizational unit in the subject marks a client's certificate. */
#define TLS_CLIENT_UNIT "veristore-client"
#define TLS_READ_ONLY_UNIT TLS_CLIENT_UNIT "-read-only"

/* tls_role.h says how a certificate states it. */
enum tls_role {
	/* These may mount.  From the most rights to the fewest: */
	TLS_MEMBER,
	TLS_CLIENT,
	TLS_READ_ONLY_CLIENT,
	/* These may only send admin requests. */
	TLS_ADMIN,
	TLS_PROVISIONER,
	TLS_MONITOR,
	TLS_NO_ROLE, /* one that this release cannot read; it allows nothing */
};

static inline bool tls_role_mounts(enum tls_role role)
{
	return role <= TLS_READ_ONLY_CLIENT;
}

static inline bool tls_role_administers(enum tls_role role)
{
	return role >= TLS_ADMIN && role < TLS_NO_ROLE;
}

/* What a certificate says about its holder. */
struct tls_identity {
	enum tls_role role;
	uint64_t volume;         /* that a client is confined to; 0: none */
	char name[TLS_NAME_MAX]; /* the subject's user id, or else its common name; UTF-8 */
	/* SHA-256 of the public key (RFC 7469), so a renewal that keeps the key keeps this too. */
	uint8_t fingerprint[TLS_FINGERPRINT_LEN];
	uint8_t digest[TLS_FINGERPRINT_LEN]; /* of the certificate; openssl calls this its
						fingerprint */
	int64_t expires_at;                  /* Unix seconds */
	int64_t issued_by; /* likewise: it was issued no later, by its issuer's clock */
};

struct tls_status {
	int64_t expires_at;        /* Unix seconds; the earliest in the chain in use.  0: no TLS */
	bool ca_expires_first;     /* expires_at belongs to an authority */
	char problem[TLS_WHY_MAX]; /* why the files on disk are unusable; "" if they are fine */
	uint8_t fingerprint[TLS_FINGERPRINT_LEN]; /* of the key in use */
	int64_t issued_by;                        /* as in tls_identity */
	uint64_t trusted;     /* a hash of the trusted CAs; members compare it */
	uint64_t authorities; /* the same with its own CA and names: what peers check */
};

/*
 * Load PEM files: the node's certificate (with its chain), its key, and the
 * authorities that sign peers.  An expired certificate is accepted, so that the
 * node can wait for a renewed one.  VS_ERR_CONFIG with one line in why; VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE tls_new(const char *cert, const char *key, const char *ca, struct tls **out,
				char why[TLS_WHY_MAX]);
void tls_free(struct tls *t);

/* Whether this node's own certificate names it, as peers will demand.  False: why. */
bool tls_names_self(struct tls *t, uint32_t id, const char *host, char why[TLS_WHY_MAX]);

enum tls_event {
	TLS_QUIET,
	TLS_RELOADED,
	TLS_WARNING, /* files were rejected, or a certificate is about to expire */
};

/*
 * Reload the files if they changed, have been stable since the previous call, and
 * are valid at `now` (Unix seconds) for node `id` on `host`, or with id 0 for a client.
 * Call about once a second; further calls with the same `now` do nothing.  Blocks on
 * file reads.  It writes message, a line for the log, unless it returns TLS_QUIET.
 */
enum tls_event tls_poll(struct tls *t, int64_t now, uint32_t id, const char *host,
			char message[TLS_WHY_MAX]);
/* Whether a client's tls_poll would take the files as they are now.  Same thread rule. */
bool tls_client_accepts_files(struct tls *t, int64_t now);

/*
 * Unless the members refuse a client, it reloads no files with another name or an unrelated CA,
 * which would cost it its session.  Not concurrently with tls_poll.
 */
void tls_set_refused(struct tls *t, bool is_refused);

/*
 * A client has no list of revoked keys, so it keeps what it used before a reload until a member has
 * answered.  These report that answer to the session s; same thread rule.  After an undo, tls_poll
 * rejects files with that key.  False: there was nothing to go back to.
 */
void tls_confirm_reload(struct tls *t, const struct tls_session *s);
bool tls_undo_reload(struct tls *t, const struct tls_session *s);

/* Reload no files whose key is revoked.  is_revoked may be NULL.  Call before tls_poll. */
typedef bool tls_revoked_fn(void *arg, const uint8_t fingerprint[TLS_FINGERPRINT_LEN]);
void tls_set_revocations(struct tls *t, tls_revoked_fn *is_revoked, void *arg);

/* Whether a trusted CA has issued the first certificate of this PEM text, dates aside. */
bool tls_trusts(struct tls *t, const void *pem, uint32_t len);

/* Does no I/O.  t may be NULL. */
void tls_status(struct tls *t, struct tls_status *out);

struct tls_server_status {
	int64_t valid_from, expires_at; /* Unix seconds in which the whole chain is valid */
	const char *problem;            /* why the files are unusable, as static text; or NULL */
};
/* Read the files of a server that has no CA file.  All zero if one is a pipe.  Blocks. */
struct tls_server_status tls_server_status(const char *cert, const char *key);

/* Formats Unix seconds as "2030-01-31 12:00 UTC" and returns out. */
const char *tls_date(int64_t time, char out[TLS_DATE_MAX]);

/* Formats a fingerprint in hexadecimal and returns out. */
const char *tls_fingerprint_text(const uint8_t fingerprint[TLS_FINGERPRINT_LEN],
				 char out[TLS_FINGERPRINT_TEXT_MAX]);
bool tls_fingerprint_parse(const char *text, uint8_t out[TLS_FINGERPRINT_LEN]);

/*
 * Handshake on a connected, blocking socket, whose timeouts bound each step.
 * VS_ERR_ACCES (rejected by either side), VS_ERR_IO_READ (the connection ended),
 * VS_ERR_TIMEOUT, VS_ERR_NOMEM; why has the cause.
 */
enum vs_err VS_MUST_USE tls_handshake(struct tls *t, int fd, bool server, struct tls_session **out,
				      char why[TLS_WHY_MAX]);
void tls_session_free(struct tls_session *s);

/*
 * After a failed read or write: true, with the cause in why, if the peer sent an
 * alert.  A TLS 1.3 client learns only then that its certificate was rejected.
 */
bool tls_rejected(struct tls_session *s, char why[TLS_WHY_MAX]);

/* The holder of the certificate at the other end. */
void tls_peer(const struct tls_session *s, struct tls_identity *out);
/*
 * Whether the peer's certificate has host as a name or an IP address.  "" matches nothing, and
 * neither does a client's certificate.
 */
bool tls_names_host(struct tls_session *s, const char *host);
/* Whether it has the name "node-ID", or host. */
bool tls_names(struct tls_session *s, uint32_t id, const char *host);

/*
 * Like read(2) and write(2): the byte count, 0 at the end, -1 on failure, or
 * TLS_AGAIN on a non-blocking socket.  A write that is repeated after TLS_AGAIN
 * must begin with the same bytes.
 */
#define TLS_AGAIN (-2)
long tls_read(struct tls_session *s, void *buf, size_t len);
long tls_write(struct tls_session *s, const void *buf, size_t len);
/* Pad the following records to a multiple of len, which is at most 16 KiB.  0: no more. */
void tls_pad(struct tls_session *s, size_t len);

/*
 * From now on the session uses two buffers instead of its socket, and never blocks.  The caller
 * moves the records.  An empty output buffer takes TLS_BATCH_BYTES.  False: out of memory.
 */
#define TLS_BATCH_BYTES (64u << 10)
bool tls_detach(struct tls_session *s);
/* Where to put received bytes, and how many fit.  *space is valid until the next tls_read. */
size_t tls_input_space(struct tls_session *s, void **space);
void tls_input_add(struct tls_session *s, size_t len);
/* The next bytes to send; 0: none.  *records is valid until tls_output_remove. */
size_t tls_output(struct tls_session *s, const void **records);
void tls_output_remove(struct tls_session *s, size_t len);

#endif
