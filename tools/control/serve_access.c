#include "tools/control/serve_access.h"

#include "consensus/cluster/cluster_revocation.h"
#include "consensus/net/tls_credentials.h"
#include "consensus/net/tls_role.h"
#include "consensus/service/service.h"
#include "consensus/service/session.h"
#include "engine/volume/volume_view.h"
#include "tools/config/config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define SESSION_DIGITS 16u
#define ROW_MAX 2048u

/* NULL with a sentence if this daemon is no member. */
static struct cluster *cluster_of(const struct admin_commands *c, char *why)
{
	struct cluster *cluster = replica_cluster(c->replica);

	if (!cluster)
		snprintf(why, ADMIN_WHY_MAX,
			 "this file system is not part of a cluster, so it has no clients or "
			 "certificates");
	return cluster;
}

/* --- clients --- */

static bool parse_session(const char *text, uint64_t *id)
{
	if (strlen(text) != SESSION_DIGITS || strspn(text, "0123456789abcdef") != SESSION_DIGITS)
		return false;
	*id = strtoull(text, NULL, 16);
	return true;
}

static bool has_certificate(const struct session *s)
{
	static const uint8_t none[CHANNEL_CERTIFICATE_LEN];

	return memcmp(s->peer.certificate, none, sizeof none) != 0;
}

static void put_session(const struct session *s, struct writer *w)
{
	char id[SESSION_DIGITS + 1], key[TLS_FINGERPRINT_TEXT_MAX];

	snprintf(id, sizeof id, "%016" PRIx64, s->id);
	admin_put_text(w, "session", id);
	admin_put_text(w, "name", s->peer.name);
	admin_put_text(w, "address", s->peer.address);
	admin_put_text(w, "mount", s->label);
	admin_put_number(w, "member", s->member);
	admin_put_number(w, "read_only", s->peer.read_only);
	admin_put_number(w, "since_s", s->since_ns / 1000000000);
	admin_put_text(w, "fingerprint",
		       has_certificate(s) ? tls_fingerprint_text(s->peer.certificate, key) : "");
}

struct listing {
	struct keyspace *keys;
	struct admin_stream *stream;
	struct service *service; /* may be NULL */
};

/* "" for a client that reaches all files. */
static void put_volume(struct keyspace *keys, uint64_t tag, struct writer *w)
{
	struct volume v;

	if (tag && !volume_get(keys, volume_tag_id(tag), &v) &&
	    volume_tag(v.id, v.created_ns) == tag)
		admin_put_text(w, "volume", v.name);
	else
		admin_put_text(w, "volume", tag ? "(deleted)" : "");
}

static enum vs_err send_session(void *arg, const struct session *s)
{
	const struct listing *l = arg;
	uint8_t buf[ROW_MAX];
	struct writer row = writer_of(buf, sizeof buf);
	uint64_t silent_ms;

	put_session(s, &row);
	put_volume(l->keys, s->peer.volume, &row);
	if (l->service && service_is_connected(l->service, s, &silent_ms))
		admin_put_number(&row, "contact_ms", silent_ms);
	admin_put_number(&row, "old_release", session_has_old_client(l->keys, s->id));
	return admin_stream_send(l->stream, bytes_of(buf, row.len));
}

enum vs_err serve_client_list(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct listing l = {.keys = store_keyspace(c->store), .stream = s};
	enum vs_err err = cluster_of(c, why) ? admin_stream_begin(s, 0) : VS_ERR_NOTSUP;

	(void)request;
	(void)w;
	if (err)
		return err;
	l.service = cluster_service(replica_cluster(c->replica));
	return session_each(store_keyspace(c->store), send_session, &l);
}

struct matches {
	const char *text;
	uint32_t count;
	struct session last;
};

static bool is_called(const struct session *s, const char *name_or_session)
{
	uint64_t id;

	return (parse_session(name_or_session, &id) && id == s->id) ||
	       (*s->peer.name && !strcmp(name_or_session, s->peer.name));
}

static enum vs_err match_session(void *arg, const struct session *s)
{
	struct matches *m = arg;

	if (is_called(s, m->text)) {
		m->count++;
		m->last = *s;
	}
	return VS_OK;
}

enum vs_err serve_client_evict(void *arg, struct bytes request, const struct vs_progress *progress,
			       struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct admin_field f;
	struct matches m = {.text = f.text};
	enum vs_err err;

	(void)progress;
	if (!cluster_of(c, why))
		return VS_ERR_NOTSUP;
	if (admin_find(request, "session", ADMIN_TEXT, &f))
		return VS_ERR_INVAL;
	err = session_each(store_keyspace(c->store), match_session, &m);
	if (!err && !m.count)
		err = session_each_absent(store_keyspace(c->store), match_session, &m);
	if (!err && m.count > 1) {
		snprintf(why, ADMIN_WHY_MAX,
			 "%u clients have the name %.100s; give a session from veristore-admin "
			 "client list",
			 m.count, f.text);
		return VS_ERR_EXIST;
	}
	if (!err)
		err = m.count ? session_evict(store_keyspace(c->store), m.last.id, SESSION_EVICTED)
			      : VS_ERR_NOENT;
	if (!err)
		put_session(&m.last, w);
	if (err == VS_ERR_NOENT)
		snprintf(
			why, ADMIN_WHY_MAX,
			"no client has the session or name %.100s; see veristore-admin client list",
			f.text);
	return err;
}

/* --- revoked keys --- */

static void put_revocation(const struct revocation *r, struct writer *w)
{
	char key[TLS_FINGERPRINT_TEXT_MAX];

	admin_put_text(w, "fingerprint", tls_fingerprint_text(r->fingerprint, key));
	admin_put_text(w, "name", r->name);
	admin_put_number(w, "node", r->node);
	admin_put_number(w, "revoked_s", r->when_ns / 1000000000);
}

static enum vs_err send_revocation(void *stream, const struct revocation *r)
{
	uint8_t buf[ROW_MAX];
	struct writer row = writer_of(buf, sizeof buf);

	put_revocation(r, &row);
	return admin_stream_send(stream, bytes_of(buf, row.len));
}

enum vs_err serve_revoke_list(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	enum vs_err err = admin_stream_begin(s, 0);

	(void)request;
	(void)w;
	(void)why;
	return err ? err : revocation_each(store_keyspace(c->store), send_revocation, s);
}

struct search {
	const char *text;
	bool found, ambiguous;
	struct channel_peer peer;
};

static enum vs_err match_client(void *arg, const struct session *s)
{
	struct search *q = arg;

	if (!has_certificate(s) || !is_called(s, q->text))
		return VS_OK;
	q->ambiguous |= q->found && memcmp(q->peer.certificate, s->peer.certificate,
					   CHANNEL_CERTIFICATE_LEN) != 0;
	q->found = true;
	q->peer = s->peer;
	return VS_OK;
}

static enum vs_err match_absent_client(void *arg, const uint8_t *fingerprint)
{
	struct search *q = arg;

	q->found = true;
	memcpy(q->peer.certificate, fingerprint, sizeof q->peer.certificate);
	snprintf(q->peer.name, sizeof q->peer.name, "%s", q->text);
	return VS_ERR_END;
}

static enum vs_err key_of_client(struct store *store, const char *text, struct revocation *r,
				 char *why)
{
	struct search q = {.text = text};
	enum vs_err err = session_each(store_keyspace(store), match_client, &q);

	if (!err && !q.found)
		err = key_holder_each(store_keyspace(store), (struct key_holder){.client = text},
				      match_absent_client, &q);
	if (err)
		return err;
	if (!q.found) {
		snprintf(
			why, ADMIN_WHY_MAX,
			"no mounted client has the name or session %.100s; revoke an absent one by "
			"its certificate file",
			text);
		return VS_ERR_NOENT;
	}
	if (q.ambiguous) {
		snprintf(why, ADMIN_WHY_MAX,
			 "clients with different keys have the name %.100s; give a session from "
			 "veristore-admin client list",
			 text);
		return VS_ERR_EXIST;
	}
	memcpy(r->fingerprint, q.peer.certificate, sizeof r->fingerprint);
	memcpy(r->name, q.peer.name, sizeof r->name);
	return VS_OK;
}

/* The role that the request names a holder of, or NULL. */
static const char *find_role(struct bytes request, struct admin_field *name)
{
	for (enum tls_role role = TLS_ADMIN; tls_role_administers(role); role++)
		if (!admin_find(request, tls_role_name(role), ADMIN_TEXT, name))
			return tls_role_name(role);
	return NULL;
}

static enum vs_err key_of_administrator(struct store *store, struct key_holder h,
					struct revocation *r, char *why)
{
	struct search q = {.text = h.client};
	const enum vs_err err = key_holder_each(store_keyspace(store), h, match_absent_client, &q);

	if (err)
		return err;
	if (!q.found) {
		snprintf(why, ADMIN_WHY_MAX,
			 "no %s with the name %.100s has sent a command; revoke one that has not "
			 "by its certificate file",
			 h.role, h.client);
		return VS_ERR_NOENT;
	}
	memcpy(r->fingerprint, q.peer.certificate, sizeof r->fingerprint);
	memcpy(r->name, q.peer.name, sizeof r->name);
	return VS_OK;
}

static enum vs_err key_of_node(struct cluster *cluster, uint32_t id, struct revocation *r,
			       char *why)
{
	enum vs_err err = cluster_member_key(cluster, id, r->fingerprint);

	r->node = id;
	snprintf(r->name, sizeof r->name, "node-%u", id);
	if (err == VS_ERR_NOENT)
		snprintf(why, ADMIN_WHY_MAX,
			 "the cluster knows no key of node %u; revoke it by its certificate file",
			 id);
	return err;
}

/* As transport_digest_to_key, for this node's certificate file.  A pipe cannot be read again. */
static void own_digest_to_key(const char *path, uint8_t hash[TLS_FINGERPRINT_LEN])
{
	struct tls_identity own;
	struct stat st;
	BIO *pem = !stat(path, &st) && S_ISREG(st.st_mode) ? tls_buffer_new() : NULL;
	STACK_OF(X509) *chain =
		pem && !tls_read_file(path, pem) ? tls_read_certificates(pem) : NULL;

	if (chain && tls_identify(sk_X509_value(chain, 0), &own) &&
	    !memcmp(own.digest, hash, sizeof own.digest))
		memcpy(hash, own.fingerprint, sizeof own.fingerprint);
	sk_X509_pop_free(chain, X509_free);
	BIO_free(pem);
}

static enum vs_err find_key(const struct admin_commands *c, struct bytes request,
			    struct revocation *r, char *why)
{
	struct admin_field f;
	const char *role = find_role(request, &f);

	if (role)
		return key_of_administrator(c->store,
					    (struct key_holder){.client = f.text, .role = role}, r,
					    why);
	if (!admin_find(request, "node", ADMIN_NUMBER, &f))
		return key_of_node(replica_cluster(c->replica), (uint32_t)f.number, r, why);
	if (!admin_find(request, "client", ADMIN_TEXT, &f))
		return key_of_client(c->store, f.text, r, why);
	if (admin_find(request, "fingerprint", ADMIN_TEXT, &f) ||
	    !tls_fingerprint_parse(f.text, r->fingerprint))
		return VS_ERR_INVAL;
	if (c->config)
		own_digest_to_key(c->config->cluster.cert, r->fingerprint);
	if (!admin_find(request, "name", ADMIN_TEXT, &f))
		snprintf(r->name, sizeof r->name, "%.*s", (int)sizeof r->name - 1, f.text);
	return VS_OK;
}

static enum vs_err stop_at_key(void *revocation, const struct session *s)
{
	const struct revocation *r = revocation;

	return memcmp(s->peer.certificate, r->fingerprint, sizeof r->fingerprint) != 0
		       ? VS_OK
		       : VS_ERR_EXIST;
}

/* Revoking a key that never had access would leave the intended one valid. */
static enum vs_err confirm_key(const struct admin_commands *c, struct bytes request,
			       struct revocation *r, bool *confirmed, char *why)
{
	char key[TLS_FINGERPRINT_TEXT_MAX];
	struct admin_field chain;

	*confirmed = session_each(store_keyspace(c->store), stop_at_key, r) == VS_ERR_EXIST;
	if (*confirmed || admin_find(request, "chain", ADMIN_BYTES, &chain))
		return VS_OK;
	*confirmed = cluster_trusts(replica_cluster(c->replica), chain.bytes);
	if (*confirmed)
		return VS_OK;
	snprintf(why, ADMIN_WHY_MAX,
		 "no CA of this cluster has issued that certificate, or the file lacks an "
		 "intermediate; "
		 "if it is the right one, use: revoke fingerprint %s",
		 tls_fingerprint_text(r->fingerprint, key));
	return VS_ERR_PERM;
}

static enum vs_err require_revocations(struct cluster *cluster, char *why)
{
	struct tls_status tls;

	cluster_tls_status(cluster, &tls);
	if (!tls.expires_at) {
		snprintf(why, ADMIN_WHY_MAX,
			 "this cluster does not use TLS, so it has no certificates");
		return VS_ERR_PERM;
	}
	return cluster_barrier(cluster);
}

static enum vs_err revoke_key(struct cluster *cluster, struct revocation *r, char *why)
{
	enum vs_err err = cluster_revoke(cluster, r);

	if (err == VS_ERR_PERM)
		snprintf(why, ADMIN_WHY_MAX,
			 "this node uses that key; give it a new one first and revoke the old one "
			 "by its file, or run the command on "
			 "another member");
	else if (err == VS_ERR_BUSY)
		snprintf(why, ADMIN_WHY_MAX,
			 "revoking that key would leave no majority; first give its member a new "
			 "key, "
			 "or bring back the members that are down, revoked or rebuilding");
	else if (err == VS_ERR_RANGE)
		snprintf(why, ADMIN_WHY_MAX,
			 "%u keys are revoked, which is the limit; replace the CA",
			 REVOCATIONS_MAX);
	return err;
}

/* A session, a file or a fingerprint stands for one key, and a name for all of its holder's. */
static enum vs_err revoke_other_keys(struct cluster *cluster, struct bytes request,
				     const struct revocation *r, const struct vs_progress *progress,
				     struct writer *w, char *why)
{
	struct key_holder holder = {.client = r->name};
	struct other_keys others = {0};
	struct admin_field f;
	enum vs_err err;

	holder.role = find_role(request, &f);
	if (!admin_find(request, "node", ADMIN_NUMBER, &f))
		holder.node = (uint32_t)f.number;
	else if (!holder.role &&
		 (admin_find(request, "client", ADMIN_TEXT, &f) || strcmp(f.text, r->name) != 0))
		return VS_OK;
	err = cluster_revoke_holder(cluster, holder, r, progress, &others);
	if (err)
		snprintf(why, ADMIN_WHY_MAX,
			 "one key is revoked, but others of that name may not be: %s; repeat the "
			 "command",
			 vs_err_text(err));
	admin_put_number(w, "other_keys_revoked", others.revoked);
	admin_put_number(w, "other_keys_kept", others.kept);
	admin_put_text(w, "not_covered", "keys that the cluster has never seen");
	return err;
}

enum vs_err serve_revoke(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct cluster *cluster = cluster_of(c, why);
	struct revocation r = {0}, wanted;
	struct matches same_name = {.text = r.name};
	bool confirmed = false;
	enum vs_err err = cluster ? require_revocations(cluster, why) : VS_ERR_NOTSUP;

	if (!err)
		err = find_key(c, request, &r, why);
	if (!err)
		err = confirm_key(c, request, &r, &confirmed, why);
	wanted = r; /* an earlier entry for the key may have no name */
	if (!err)
		err = revoke_key(cluster, &r, why);
	if (err)
		return err;
	put_revocation(&r, w);
	if (!confirmed && !r.node && !*r.name)
		admin_put_number(w, "unconfirmed", 1);
	err = cluster_evict_revoked(cluster);
	if (err)
		snprintf(why, ADMIN_WHY_MAX,
			 "the key is revoked, but its sessions have not ended yet: %s",
			 vs_err_text(err));
	else
		err = revoke_other_keys(cluster, request, &wanted, progress, w, why);
	if (!find_role(request, &(struct admin_field){0}) &&
	    !session_each(store_keyspace(c->store), match_session, &same_name))
		admin_put_number(w, "other_sessions", same_name.count);
	if (replica_back_up_access(c->replica, progress))
		admin_put_number(w, "backup_failed", 1);
	return err;
}
