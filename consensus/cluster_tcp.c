/*
 * The cluster over TCP: the transport's callbacks, who is let in, and joining.
 */
#include "consensus/cluster_int.h"
#include "consensus/net/transport.h"
#include "engine/base/assert.h"

#define JOIN_STEP_MS 200u

static void on_message(void *arg, const struct raft_msg *m, struct bytes payload)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n)
		node_message(n, m, payload);
}

/* A member answers to whoever wants to join: the group's id and members. */
static void on_welcome(struct cluster *c, struct bytes body)
{
	struct membership m;

	if (body.len < 8 ||
	    membership_decode(&m, bytes_of((const uint8_t *)body.p + 8, body.len - 8)))
		return;
	mutex_lock(&c->mutex);
	c->cluster = get_le64(body.p);
	c->members = m;
	c->welcome = true;
	cond_broadcast(&c->cond);
	mutex_unlock(&c->mutex);
}

static void on_request(void *arg, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n)
		node_request(n, from, kind, token, body);
	else if (kind == NODE_WELCOME)
		on_welcome(c, body);
}

/*
 * False: this id came with another data directory before.  The node's record says
 * so as well, but is entered a moment after it began to vote (F41).
 */
static bool same_as_before(struct cluster *c, uint32_t id, uint64_t store_id)
{
	const struct met *m = NULL;
	bool same;

	mutex_lock(&c->mutex);
	for (uint32_t i = 0; i < MEMBERS_MAX && !m; i++)
		if (c->met[i].id == id)
			m = &c->met[i];
	same = !m || m->store_id == store_id;
	if (!m)
		c->met[c->met_next++ % MEMBERS_MAX] = (struct met){id, store_id};
	mutex_unlock(&c->mutex);
	return same;
}

static enum frame_verdict on_admit(void *arg, const struct frame_hello *h)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);
	struct node_record r;

	if (!n)
		return FRAME_WELCOME;
	if (!cluster_record(c, h->from, &r) && r.store_id != h->store_id)
		return FRAME_OTHER_STORE;
	if (h->cluster && !node_knows(n, h->from))
		return FRAME_STRANGER;
	return same_as_before(c, h->from, h->store_id) ? FRAME_WELCOME : FRAME_OTHER_STORE;
}

static void on_contact(void *arg, uint32_t peer, bool up)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);

	if (n)
		node_contact(n, peer, up);
}

static void on_refused(void *arg, enum frame_verdict why)
{
	struct cluster *c = arg;

	if (why == FRAME_OTHER_STORE)
		atomic_store(&c->foreign, true);
}

static void on_notice(void *arg, const char *text)
{
	const struct cluster *c = arg;

	/* A notice from within transport_new is the reason why this node cannot start. */
	cluster_say(c, c->transport ? NODE_NEWS_PEER : NODE_NEWS_REFUSED, text);
}

static bool net_message(void *arg, const struct raft_msg *m, const struct iovec *payload, int n)
{
	return transport_send(arg, m, payload, n);
}

static bool net_request(void *arg, uint32_t to, uint16_t kind, uint64_t token,
			const struct iovec *body, int n)
{
	return transport_send_request(arg, to, kind, token, body, n);
}

static void net_peer(void *arg, uint32_t id, const char *addr)
{
	/* a bad address was refused when it was proposed; the rest shows as a silent node */
	enum vs_err err = transport_peer(arg, id, addr);

	(void)err;
}

static bool net_more(void *arg)
{
	(void)arg;
	return transport_more();
}

static enum vs_err listen_there(struct cluster *c)
{
	struct transport_config tc = {.id = c->cfg.id,
				      .cluster = c->identity.cluster,
				      .store_id = c->identity.store,
				      .tls_cert = c->cfg.cert,
				      .tls_key = c->cfg.key,
				      .tls_ca = c->cfg.ca,
				      .insecure = c->cfg.insecure,
				      .message = on_message,
				      .request = on_request,
				      .admit = on_admit,
				      .contact = on_contact,
				      .refused = on_refused,
				      .notice = on_notice,
				      .arg = c};

	_Static_assert(sizeof tc.listen == sizeof c->cfg.addr, "one address");
	memcpy(tc.listen, c->cfg.addr, sizeof tc.listen);
	return transport_new(&tc, &c->transport);
}

/* Ask a member to be taken in until one says that this node belongs. */
static enum vs_err join(struct cluster *c)
{
	struct iovec body = {c->cfg.addr, strlen(c->cfg.addr)};
	uint32_t left = c->cfg.timeout_ms / JOIN_STEP_MS;
	enum vs_err err = transport_peer(c->transport, 0, c->cfg.join);
	bool in = false;

	while (!err && !in && !atomic_load(&c->foreign) && left--) {
		(void)transport_send_request(c->transport, 0, NODE_JOIN, 0, &body, 1);
		mutex_lock(&c->mutex);
		if (!c->welcome)
			(void)cond_wait_ms(&c->cond, &c->mutex, JOIN_STEP_MS);
		in = c->welcome;
		c->identity.cluster = c->cluster;
		mutex_unlock(&c->mutex);
	}
	if (err)
		return err;
	if (!in && atomic_load(&c->foreign)) {
		cluster_say_foreign(c);
		return VS_ERR_CONFIG;
	}
	if (!in) {
		cluster_say(c, NODE_NEWS_REFUSED, "no node of the group took this one in");
		return VS_ERR_TIMEOUT;
	}
	transport_set_cluster(c->transport, c->identity.cluster);
	return transport_peer(c->transport, 0, NULL);
}

/* A store that has yet to hear of its group asks to be taken in. */
static enum vs_err meet(struct cluster *c)
{
	struct replog_boot b;
	enum vs_err err = replog_boot(c->store, &b);

	if (err || b.members_len || c->cfg.members.count)
		return err;
	return c->cfg.join ? join(c) : VS_ERR_CONFIG;
}

enum vs_err cluster_connect(struct cluster *c)
{
	enum vs_err err = listen_there(c);

	if (!err)
		err = transport_start(c->transport);
	c->net = (struct node_net){net_message, net_request, net_peer, net_more, c->transport};
	return err ? err : meet(c);
}

void cluster_tls_status(struct cluster *c, struct tls_status *out)
{
	transport_tls_status(c->transport, out);
}

void cluster_disconnect(struct cluster *c)
{
	if (c->transport)
		transport_free(c->transport);
	c->transport = NULL;
}
