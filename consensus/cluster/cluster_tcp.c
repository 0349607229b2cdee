/*
 * The cluster over TCP: the transport's callbacks, who is let in, and joining.
 */
#include "consensus/cluster/cluster_origin.h"
#include "consensus/cluster/cluster_revocation.h"
#include "consensus/cluster/revocation.h"
#include "consensus/net/channel_tcp.h"
#include "consensus/net/transport.h"
#include "consensus/service/history.h"
#include "consensus/service/key_holder.h"
#include "engine/base/assert.h"

#include <stdio.h>

#define JOIN_STEP_MS 200u
#define JOIN_TURN_MS 2000u

static void on_message(void *arg, const struct raft_msg *m, struct bytes payload)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n && !atomic_load(&c->rolled_back) && cluster_origin_allows(c, m))
		node_message(n, m, payload);
}

/* A member answers to whoever wants to join: the group's id and members. */
static void on_welcome(struct cluster *c, struct bytes body)
{
	struct membership m;

	if (body.len < 16 ||
	    membership_decode(&m, bytes_of((const uint8_t *)body.p + 16, body.len - 16)))
		return;
	mutex_lock(&c->mutex);
	c->cluster = get_le64(body.p);
	c->members = m;
	c->members_index = get_le64((const uint8_t *)body.p + 8);
	c->welcome = true;
	cond_broadcast(&c->cond);
	mutex_unlock(&c->mutex);
}

static void on_request(void *arg, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n && kind == NODE_SEEN)
		cluster_witness_on_request(c, from, body);
	else if (n)
		node_request(n, from, kind, token, body);
	else if (kind == NODE_WELCOME)
		on_welcome(c, body);
	else
		cluster_rebuild_request(c, from, kind, token, body);
}

/* This node must not go on. */
static void expel(struct cluster *c, const char *why)
{
	(void)cluster_refuse(c, why);
	atomic_store(&c->expelled, true);
	if (cluster_node(c))
		c->owner.failed(c->owner.arg, VS_ERR_CONFIG);
}

/* A node of this cluster calls that has never taken part, as far as this store knows. */
static enum frame_verdict admit_unknown(struct cluster *c, const struct frame_hello *h, bool met)
{
	struct node *n = cluster_node(c);
	struct node_view view;

	node_view_with_standbys(n, &view);
	/* A sole member adds every other one itself: this directory has replaced the real one. */
	if (!met && !view.restored && !view.index && view.members.count == 1 && node_is_whole(n)) {
		expel(c, CLUSTER_FOREIGN);
		return FRAME_STRANGER;
	}
	if (node_leads(n))
		return FRAME_STRANGER;
	node_add_peer(n, h->from, h->addr);
	return FRAME_WELCOME;
}

static bool is_other_cluster(struct cluster *c, uint64_t cluster)
{
	bool other;

	mutex_lock(&c->identity_mutex);
	other = cluster && c->identity.cluster && cluster != c->identity.cluster;
	mutex_unlock(&c->identity_mutex);
	return other;
}

static struct frame_position on_position(void *arg)
{
	const struct cluster *c = arg;
	const struct wire_position p =
		c->store ? history_position(c->store) : (struct wire_position){0};

	return (struct frame_position){p.term, p.nonce, p.index};
}

static uint64_t on_history_id(void *arg)
{
	const struct cluster *c = arg;
	uint64_t id;

	return c->store && !cluster_history_id(c->store, &id) ? id : 0;
}

static bool on_excludes(void *arg, struct frame_position p)
{
	const struct cluster *c = arg;

	return c->store &&
	       history_excludes(c->store, &(struct wire_position){p.term, p.nonce, p.index});
}

static enum frame_verdict admit_joiner(struct cluster *c, const struct frame_hello *h)
{
	struct node_view view;

	node_view_with_standbys(cluster_node(c), &view);
	if (membership_find(&view.members, h->from) &&
	    membership_is_standby(&view.members, h->from) != h->is_standby)
		return FRAME_OTHER_ROLE;
	return FRAME_WELCOME;
}

/* The cluster still has the level of that node, so it is this one that has come too early. */
static enum frame_verdict refuse_old_cluster(struct cluster *c)
{
	expel(c, "a member supports only feature level 4; finish the upgrade to release 0.5.0 "
		 "first, or stop all nodes and upgrade them");
	return FRAME_NOT_YET;
}

static enum frame_verdict on_admit(void *arg, const struct frame_hello *h)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);
	struct node_record r;
	bool met = false, recorded = c->store && !cluster_record(c, h->from, &r);
	enum frame_verdict verdict;

	if (is_other_cluster(c, h->cluster))
		return cluster_origin_meet(c, h);
	if (recorded ? r.store_id != h->store_id
		     : n && !h->cluster && cluster_was_removed(c, h->from))
		return FRAME_OTHER_STORE;
	if (c->store && h->feature_level < cluster_feature_level(c->store))
		return FRAME_LOW_FEATURES;
	if (h->feature_level < CLUSTER_FEATURE_OLDEST)
		return refuse_old_cluster(c);
	verdict = n && !h->cluster ? admit_joiner(c, h) : FRAME_WELCOME;
	if (!verdict)
		verdict = cluster_check_peer(c, h, recorded, &met);
	if (verdict || !n || !h->cluster || node_knows(n, h->from))
		return verdict;
	return recorded ? FRAME_STRANGER : admit_unknown(c, h, met);
}

bool cluster_is_revoked(struct cluster *c, const uint8_t *fingerprint)
{
	return c->revoked && revocation_set_has(c->revoked, fingerprint);
}

static enum vs_err load_revocations(struct cluster *c)
{
	char text[160];
	enum vs_err err;

	if (!c->cfg.cert)
		return VS_OK;
	c->revoked = revocation_set_new();
	if (!c->revoked)
		return VS_ERR_NOMEM;
	err = revocation_set_load(c->revoked, c->owner.env,
				  c->store ? store_keyspace(c->store) : NULL);
	if (!err || err == VS_ERR_NOMEM)
		return err;
	/* The other copy stands in.  A node with a damaged store must connect to be rebuilt. */
	snprintf(text, sizeof text, "cannot read one of the two copies of the revoked keys: %s",
		 vs_err_text(err));
	cluster_log(c, NODE_NEWS_CERTIFICATE, text);
	return VS_OK;
}

void cluster_revocations_save(struct cluster *c)
{
	/* After an error, such as a full disk, the next call tries again. */
	if (c->revoked)
		(void)!revocation_set_save(c->revoked, c->owner.env);
}

static bool has_revoked_key(void *cluster, const struct channel_peer *peer)
{
	return cluster_is_revoked(cluster, peer->certificate) ||
	       cluster_is_revoked(cluster, peer->digest);
}

static void disconnect_revoked(struct cluster *c)
{
	struct service *service = cluster_service(c);

	if (service)
		service_disconnect(service, has_revoked_key, c);
}

void cluster_revocation_applied(struct cluster *c, const struct log_record *rec)
{
	char key[TLS_FINGERPRINT_TEXT_MAX], text[TLS_WHY_MAX];
	struct revocation r;

	if (!c->revoked || !revocation_in_txn(rec->meta, &r))
		return;
	/* In this order, a connection that is being made either fails its check or is cut. */
	revocation_set_add(c->revoked, r.fingerprint);
	transport_cut_key(c->transport, r.fingerprint);
	disconnect_revoked(c);
	snprintf(text, sizeof text, "the key %s%s%s is revoked",
		 tls_fingerprint_text(r.fingerprint, key), *r.name ? " of " : "", r.name);
	cluster_log(c, NODE_NEWS_MEMBERS, text);
}

/* After an error the next call tries again. */
void cluster_revocation_tend(struct cluster *c)
{
	struct keyspace *ks = store_keyspace(c->store);
	struct tls_status own;

	if (!c->revoked)
		return;
	cluster_tls_status(c, &own);
	(void)!revocation_record_member_key(ks, c->cfg.id, own.fingerprint);
	(void)!key_holder_note_use(ks, (struct key_holder){.node = c->cfg.id}, own.fingerprint,
				   own.issued_by);
	/* The revoking node may have failed, or a lagging one may have admitted the client. */
	if (node_leads(cluster_node(c)))
		(void)!revocation_set_evict(c->revoked, ks);
}

static bool on_revoked(void *arg, const uint8_t fingerprint[TLS_FINGERPRINT_LEN])
{
	return cluster_is_revoked(arg, fingerprint);
}

static enum frame_client_verdict on_admit_client(void *arg, const struct channel_peer *peer)
{
	if (has_revoked_key(arg, peer))
		return FRAME_CLIENT_REVOKED;
	if (cluster_is_standby(arg))
		return FRAME_CLIENT_STANDBY;
	return cluster_service(arg) ? FRAME_CLIENT_WELCOME : FRAME_CLIENT_NOT_READY;
}

static void on_client(void *arg, struct channel *channel, const struct channel_peer *peer)
{
	struct cluster *c = arg;

	service_accept(cluster_service(c), channel, peer);
	/* A revocation since the transport's check has not seen this connection. */
	if (has_revoked_key(c, peer))
		disconnect_revoked(c);
}

static bool on_admin(void *arg, int fd, const struct tls_identity *peer, const char *address)
{
	const struct cluster *c = arg;

	return c->cfg.admin && c->cfg.admin(c->cfg.arg, fd, peer, address);
}

static void on_contact(void *arg, uint32_t peer, bool up)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n && up)
		cluster_witness_tell(c, peer);
	if (n)
		node_contact(n, peer, up);
}

/* The probes that show a sound link wait behind that frame. */
static void on_receiving(void *arg, uint32_t from)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n)
		node_request(n, from, NODE_PROBE, 0, bytes_of(NULL, 0));
}

/* Whether this node is a founder that has met no peer. */
static bool is_tentative(struct cluster *c)
{
	bool tentative;

	mutex_lock(&c->identity_mutex);
	tentative = c->identity.flags & IDENTITY_TENTATIVE;
	mutex_unlock(&c->identity_mutex);
	return tentative;
}

static bool has_no_term(struct cluster *c)
{
	struct node_status st;

	if (!cluster_node(c))
		return false;
	node_status(cluster_node(c), &st);
	return !st.term;
}

static const char *or_more(uint32_t segment_bytes)
{
	return segment_bytes == FRAME_SEGMENT_MAX ? " or more" : "";
}

static void expel_for_segments(struct cluster *c, const struct frame_hello *peer)
{
	char text[256];

	snprintf(text, sizeof text,
		 "this node has segment=%uK%s, and node %u has %uK%s; a size below 16M must be the "
		 "same on all nodes: create the store anew with the right segment=",
		 c->segment_bytes >> 10, or_more(c->segment_bytes), peer->from,
		 peer->segment_bytes >> 10, or_more(peer->segment_bytes));
	expel(c, text);
}

static void on_refused(void *arg, const struct frame_hello *answer)
{
	const enum frame_verdict why = answer->verdict;
	struct cluster *c = arg;

	if (why == FRAME_OTHER_STORE) {
		expel(c, CLUSTER_FOREIGN);
	} else if (why == FRAME_OTHER_ORIGIN && c->identity.origin && is_tentative(c)) {
		expel(c, CLUSTER_OTHER_ORIGIN);
	} else if (why == FRAME_MUST_JOIN && has_no_term(c)) {
		expel(c, "a node in cluster= already belongs to a cluster with other founders; "
			 "to add this node, start it with an empty directory and join=");
	} else if (why == FRAME_LOW_FEATURES) {
		expel(c, "the cluster uses a feature level that this node does not support; "
			 "upgrade it or remove the option feature-level=");
	} else if (why == FRAME_OTHER_ROLE) {
		expel(c, c->is_standby
				 ? "this id was added as a voter; use a new id for the standby"
				 : "this id was added as a standby; add the option standby");
	} else if (why == FRAME_OTHER_SEGMENT && (!cluster_node(c) || has_no_term(c))) {
		expel_for_segments(c, answer);
	} else if (why == FRAME_FENCED && !cluster_outlives_takeover(c)) {
		cluster_mark_fenced(c);
		expel(c, CLUSTER_FENCED);
	} else if (why == FRAME_ROLLED_BACK) {
		cluster_mark_rolled_back(c);
	}
}

static void on_notice(void *arg, const char *text)
{
	const struct cluster *c = arg;

	/* A notice from within listen_there is the reason why this node cannot start. */
	cluster_log(c, c->transport ? NODE_NEWS_PEER : NODE_NEWS_REFUSED, text);
}

static void on_tls_reloaded(void *arg, const char *text)
{
	cluster_log(arg, NODE_NEWS_RELOADED, text);
}

static void on_tls_warning(void *arg, const char *text)
{
	cluster_log(arg, NODE_NEWS_CERTIFICATE, text);
}

static bool is_any_client(void *arg, const struct channel_peer *peer)
{
	(void)arg;
	(void)peer;
	return true;
}

static void on_authorities_changed(void *cluster)
{
	struct service *service = cluster_service(cluster);

	if (!service)
		return;
	cluster_lockout_begin(cluster);
	service_disconnect(service, is_any_client, NULL);
}

static bool net_message(void *arg, const struct raft_msg *m, const struct iovec *payload, int n)
{
	struct cluster *c = arg;

	/* Both go by one connection, so a node that was rolled back learns that before it votes. */
	if (m->type == MESSAGE_PREVOTE || m->type == MESSAGE_PREVOTE_RESP ||
	    m->type == MESSAGE_VOTE || m->type == MESSAGE_VOTE_RESP)
		cluster_witness_tell(c, m->to);
	return transport_send(c->transport, m, payload, n);
}

static bool net_request(void *arg, uint32_t to, uint16_t kind, uint64_t token,
			const struct iovec *body, int n)
{
	const struct cluster *c = arg;

	return transport_send_request(c->transport, to, kind, token, body, n);
}

static void net_peer(void *arg, uint32_t id, const char *addr)
{
	const struct cluster *c = arg;

	/* a bad address was refused when it was proposed; the rest shows as a silent node */
	(void)!transport_peer(c->transport, id, addr);
}

static bool net_more(void *arg)
{
	(void)arg;
	return transport_more();
}

/* Enough for the entries that Raft has in flight, or for all proposals of this node. */
static uint32_t peer_queue_bytes(const struct cluster *c)
{
	const uint64_t bytes = (UINT64_C(16) << 20) + c->cfg.buffer_bytes * 3 / 2;

	return c->cfg.buffer_bytes && bytes < (64u << 20) ? (uint32_t)bytes : 0;
}

static enum vs_err listen_there(struct cluster *c)
{
	struct transport_config tc = {.id = c->cfg.id,
				      .cluster = c->identity.cluster,
				      .origin = c->identity.origin,
				      .store_id = c->identity.store,
				      .fenced_cluster = c->identity.fenced_cluster,
				      .listed_cluster = node_cluster_of(&c->cfg.members),
				      .segment_bytes = c->segment_bytes,
				      .feature_level = (uint8_t)c->cfg.feature_level,
				      .is_standby = c->is_standby,
				      .tls_cert = c->cfg.cert,
				      .tls_key = c->cfg.key,
				      .tls_ca = c->cfg.ca,
				      .insecure = c->cfg.insecure,
				      .message = on_message,
				      .request = on_request,
				      .admit = on_admit,
				      .position = on_position,
				      .excludes = on_excludes,
				      .history_id = on_history_id,
				      .revoked = on_revoked,
				      .admit_client = on_admit_client,
				      .client = on_client,
				      .admin = on_admin,
				      .contact = on_contact,
				      .receiving = on_receiving,
				      .refused = on_refused,
				      .notice = on_notice,
				      .tls_warning = on_tls_warning,
				      .tls_reloaded = on_tls_reloaded,
				      .authorities_changed = on_authorities_changed,
				      .queue_bytes = peer_queue_bytes(c),
				      .arg = c};
	struct transport *t;
	enum vs_err err;

	_Static_assert(sizeof tc.listen == sizeof c->cfg.addr, "one address");
	memcpy(tc.listen, c->cfg.addr, sizeof tc.listen);
	memcpy(tc.incarnations, c->identity.incarnations, sizeof tc.incarnations);
	err = transport_new(&tc, &t);
	if (err)
		return err;
	if (!transport_is_named(t)) {
		transport_free(t);
		return VS_ERR_CONFIG;
	}
	c->transport = t;
	return VS_OK;
}

/* With the members on disk, later starts do not need the node that was joined. */
static enum vs_err save_welcome(struct cluster *c)
{
	enum vs_err err;

	mutex_lock(&c->identity_mutex);
	mutex_lock(&c->mutex);
	c->identity.cluster = c->cluster;
	c->identity.members = c->members;
	c->identity.members_index = c->members_index;
	if (!c->members_index)
		c->identity.founders = c->members;
	c->identity.flags &= ~(uint32_t)IDENTITY_LEGACY;
	mutex_unlock(&c->mutex);
	err = identity_write(c->owner.env, &c->identity);
	mutex_unlock(&c->identity_mutex);
	return err;
}

/* Ask each contact in turn.  The turns grow, so that a slow connection gets its time too. */
static enum vs_err turn_to_contact(struct cluster *c, uint32_t turn, uint32_t *steps)
{
	const struct membership *all = &c->cfg.contacts;

	if (all->count < 2) {
		*steps = UINT32_MAX;
		return transport_peer(c->transport, 0, c->cfg.join);
	}
	*steps = (turn / all->count + 1) * JOIN_TURN_MS / JOIN_STEP_MS;
	return transport_peer(c->transport, 0, all->m[turn % all->count].addr);
}

/* Ask a member to be taken in until one says that this node belongs. */
static enum vs_err join(struct cluster *c)
{
	struct iovec body = {c->cfg.addr, strlen(c->cfg.addr)};
	uint32_t left = c->cfg.timeout_ms / JOIN_STEP_MS, turn = 0, steps;
	enum vs_err err = turn_to_contact(c, turn, &steps);
	bool in = false;

	while (!err && !in && !atomic_load(&c->expelled) && left--) {
		if (c->cfg.cancel && c->cfg.cancel->wanted(c->cfg.cancel->arg)) {
			cluster_log(c, NODE_NEWS_REFUSED, "interrupted while joining the cluster");
			return VS_ERR_INTR;
		}
		(void)transport_send_request(c->transport, 0,
					     c->is_standby ? NODE_JOIN_STANDBY : NODE_JOIN, 0,
					     &body, 1);
		mutex_lock(&c->mutex);
		if (!c->welcome)
			(void)cond_wait_ms(&c->cond, &c->mutex, JOIN_STEP_MS);
		in = c->welcome;
		mutex_unlock(&c->mutex);
		if (!in && !--steps)
			err = turn_to_contact(c, ++turn, &steps);
	}
	if (err)
		return err;
	if (atomic_load(&c->expelled))
		return VS_ERR_CONFIG;
	if (!in) {
		cluster_log(c, NODE_NEWS_REFUSED, "timed out joining the cluster");
		return VS_ERR_TIMEOUT;
	}
	err = save_welcome(c);
	if (err)
		return err;
	if (c->cfg.marker)
		(void)c->cfg.marker->set();
	transport_set_cluster(c->transport, c->identity.cluster);
	return transport_peer(c->transport, 0, NULL);
}

/* A removed machine may answer at one of the addresses in an identity file. */
static enum vs_err check_contacts(struct cluster *c)
{
	const struct membership *all = &c->cfg.contacts;
	char addresses[MEMBERS_MAX][MEMBER_ADDR_MAX], why[CHANNEL_WHY_MAX];
	struct channel_dialer dialer = {0};
	enum vs_err err;

	if (all->count < 2)
		return VS_OK;
	for (uint32_t i = 0; i < all->count; i++)
		memcpy(addresses[i], all->m[i].addr, MEMBER_ADDR_MAX);
	err = channel_tcp_dialer_new(c->cfg.cert, c->cfg.key, c->cfg.ca, c->cfg.insecure, &dialer,
				     why);
	if (!err) {
		channel_tcp_dialer_expect(&dialer, (const char(*)[MEMBER_ADDR_MAX])addresses,
					  all->count);
		err = channel_tcp_dialer_survey(&dialer, why);
	}
	channel_tcp_dialer_free(&dialer);
	return err ? cluster_refuse(c, why) : VS_OK;
}

static uint32_t announced_segment_bytes(struct store *s)
{
	struct store_stats stats;

	store_stats(s, &stats);
	return stats.segment_bytes < FRAME_SEGMENT_MAX ? stats.segment_bytes : FRAME_SEGMENT_MAX;
}

enum vs_err cluster_connect(struct cluster *c)
{
	enum vs_err err = load_revocations(c);

	c->segment_bytes = c->store ? announced_segment_bytes(c->store) : 0;
	if (!err)
		err = cluster_check_takeover(c);
	if (!err && c->store && c->cfg.disk)
		err = cluster_witness_open(c);
	if (!err)
		err = listen_there(c);
	c->net = (struct node_net){net_message, net_request, net_peer, net_more, c};
	if (err || !c->must_join)
		return err;
	err = c->cfg.join ? check_contacts(c) : VS_ERR_CONFIG;
	if (!err)
		err = transport_start(c->transport);
	return err ? err : join(c);
}

enum vs_err cluster_accept(struct cluster *c)
{
	return c->transport && !c->must_join ? transport_start(c->transport) : VS_OK;
}

void cluster_tls_status(struct cluster *c, struct tls_status *out)
{
	transport_tls_status(c->transport, out);
}

bool cluster_probe(struct cluster *c, uint32_t peer, char why[TLS_WHY_MAX])
{
	return !c->transport || transport_probe(c->transport, peer, why);
}

bool cluster_trusts(struct cluster *c, struct bytes pem)
{
	return c->transport && transport_trusts(c->transport, pem);
}

bool cluster_has_other_history(struct cluster *c, uint32_t peer)
{
	return c->transport && transport_has_other_history(c->transport, peer);
}

bool cluster_has_taken_over(struct cluster *c, uint32_t peer)
{
	return c->transport && transport_has_taken_over(c->transport, peer);
}

bool cluster_tls_failure(struct cluster *c, uint32_t peer, char why[TLS_WHY_MAX])
{
	return c->transport && transport_tls_failure(c->transport, peer, why);
}

void cluster_disconnect(struct cluster *c)
{
	if (c->transport)
		transport_free(c->transport);
	c->transport = NULL;
	cluster_revocations_save(c);
	revocation_set_free(c->revoked);
	c->revoked = NULL;
}
