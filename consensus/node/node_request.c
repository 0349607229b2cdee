/* Dispatch of the requests that nodes exchange outside the Raft core. */
#include "consensus/node/node_int.h"

static void on_propose(struct node *n, uint32_t from, struct bytes body) EXCLUDES(n->mutex)
{
	struct raft_entry e = {.term = 1,
			       .type = RAFT_ENTRY_DATA,
			       .len = (uint32_t)body.len,
			       .data = body.p};
	struct txn_reader txn;
	struct payload *p;
	uint8_t buf[16];
	struct iovec no = {buf, sizeof buf};

	if (body.len > MESSAGE_DATA_MAX || payload_received(&e, 1, &p))
		return;
	if (txn_reader_init(&txn, p->e.meta)) {
		payload_drop(p);
		return;
	}
	p->origin = from;
	mutex_lock(&n->mutex);
	if (n->st.role != RAFT_LEADER) {
		put_le64(buf, txn.session);
		put_le64(buf + 8, txn.sequence);
		(void)n->cfg.net.request(n->cfg.net.arg, from, NODE_REFUSE, 0, &no, 1);
	} else if (n->queue_bytes < 4 * NODE_FLYING_MAX) { /* else it is sent again (P8) */
		node_queue(n, p);
		node_settle(n, false);
	}
	mutex_unlock(&n->mutex);
	payload_drop(p);
}

static void on_answer(struct node *n, uint64_t token, struct bytes body) REQUIRES(n->mutex)
{
	for (struct ask *a = n->asks; a; a = a->next) {
		if (a->token != token || a->into || body.len != 4 ||
		    get_le32(body.p) >= VS_ERR_COUNT)
			continue;
		a->err = (enum vs_err)get_le32(body.p);
		a->done = true;
		cond_broadcast(&n->ask_cond);
	}
}

void node_request(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
{
	const uint8_t *b = body.p;

	if (kind == NODE_ANNOUNCE || kind == NODE_ANNOUNCED) {
		if (n->cfg.lease_request)
			n->cfg.lease_request(n->cfg.arg, from, kind, token, body);
		return;
	}
	if (kind >= NODE_REBUILD_ASK && kind <= NODE_REBUILD_GRANT) {
		if (n->cfg.rebuild_request)
			n->cfg.rebuild_request(n->cfg.arg, from, kind, token, body);
		return;
	}
	if (kind == NODE_PROPOSE) {
		on_propose(n, from, body);
		return;
	}
	mutex_lock(&n->mutex);
	if (!n->started || node_has_ended(n)) {
		mutex_unlock(&n->mutex);
		return;
	}
	if (kind == NODE_REFUSE && body.len == 16)
		node_refused(n, get_le64(b), get_le64(b + 8));
	else if (kind == NODE_INFO)
		node_on_info(n, from, body);
	else if (kind == NODE_CHANGE || kind == NODE_TRANSFER_LEADERSHIP)
		node_on_ask(n, from, kind, token, body);
	else if (kind == NODE_ANSWER)
		on_answer(n, token, body);
	else if (kind == NODE_JOIN)
		node_on_join(n, from, body);
	else if (kind == NODE_FETCH)
		node_fetch_asked(n, from, token, body);
	else if (kind == NODE_CHUNK)
		node_fetch_came(n, token, body);
	else if (kind == NODE_TRANSFER_BASE)
		node_copy_base(n, from, token);
	else if (kind == NODE_SCRUB)
		n->scrub_wanted = token;
	mutex_unlock(&n->mutex);
}

void node_scrub_ask(struct node *n, uint32_t id, uint64_t scrub)
{
	mutex_lock(&n->mutex);
	if (id == n->cfg.id)
		n->scrub_wanted = scrub;
	else
		(void)n->cfg.net.request(n->cfg.net.arg, id, NODE_SCRUB, scrub, NULL, 0);
	mutex_unlock(&n->mutex);
}

void node_await(struct node *n, struct ask *a, uint64_t until_ms) REQUIRES(n->mutex)
{
	struct ask **at = &n->asks;

	a->next = n->asks;
	n->asks = a;
	while (!a->done && !node_has_ended(n) && node_pause(n, &n->ask_cond, until_ms))
		;
	while (*at != a)
		at = &(*at)->next;
	*at = a->next;
}
