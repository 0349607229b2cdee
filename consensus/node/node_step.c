/*
 * Events into the core, its updates out (see raft_event.h for the contract).
 */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define HERE_BYTES (64u << 10) /* of an append that the thread that brought it writes itself */

/* --- writes --- */

/* The bytes of entry i of the update: what the event brought, or the core's own. */
static struct payload *payload_of(const struct raft_write *w, const struct source *src, uint32_t i)
{
	uint64_t index = w->first + i;

	if (!src)
		return payload_own(&w->entries[i]);
	vs_assert(index >= src->first && index - src->first < src->count);
	payload_take(src->p[index - src->first]);
	return src->p[index - src->first];
}

static void put_entries(struct node *n, const struct raft_write *w, const struct source *src,
			struct write *job) REQUIRES(n->mutex)
{
	for (uint32_t i = 0; i < w->count; i++) {
		struct payload *p = payload_of(w, src, i);
		uint64_t term = w->term ? w->term : w->entries[i].term;

		if (!p) {
			node_fail(n, VS_ERR_NOMEM);
			return;
		}
		if (p->type == RAFT_ENTRY_CONFIG) {
			struct membership m;

			/* the core has decoded it; but one message may bring several */
			vs_assert(!membership_decode(&m, bytes_of(w->entries[i].data,
								  w->entries[i].len)));
			n->members_changed = true;
			node_config_add(n, w->first + i, &m);
		}
		job->e[job->repair_count + job->count++] = (struct window_slot){term, p};
		window_put(&n->window, term, p);
		n->logged += node_room_cost(p->len);
	}
}

/* Entries that were damaged here and came again. */
static void put_repairs(const struct raft_write *w, const struct source *src, struct write *job)
{
	vs_assert(!w->repair_count || src);
	for (uint32_t i = 0; i < w->repair_count; i++) {
		uint64_t at = w->repair_first + i - src->first;

		vs_assert(at < src->count);
		payload_take(src->p[at]);
		job->e[job->repair_count++] = (struct window_slot){w->repair[i].term, src->p[at]};
	}
}

static void take_write(struct node *n, const struct source *src) REQUIRES(n->mutex)
{
	const struct raft_write *w = &n->up.write;
	struct write *job =
		calloc(1, sizeof *job + (w->count + w->repair_count) * sizeof job->e[0]);

	if (!job) {
		node_fail(n, VS_ERR_NOMEM);
		return;
	}
	*job = (struct write){.seq = w->seq,
			      .last_index = w->last_index,
			      .last_term = w->last_term,
			      .hard_set = w->hard_set,
			      .hard = w->hard,
			      .truncate_from = w->truncate_from,
			      .first = w->first,
			      .repair_first = w->repair_first};
	if (w->truncate_from) {
		window_cut(&n->window, w->truncate_from);
		node_config_cut(n, w->truncate_from);
		n->cut_seq = w->seq;
		if (n->written >= w->truncate_from)
			n->written = w->truncate_from - 1;
		n->members_changed = true;
	}
	window_trim(&n->window, n->written);
	put_repairs(w, src, job);
	put_entries(n, w, src, job);
	*n->writes_end = job;
	n->writes_end = &job->next;
}

/* --- messages --- */

/* An entry that has left the window, from the log. */
static struct payload *read_old(struct node *n, uint64_t index, uint64_t *term) REQUIRES(n->mutex)
{
	struct payload *p;
	uint32_t len;
	enum vs_err err;
	uint8_t type;

	if (replog_info(n->store, index, term, &type, &len))
		return NULL;
	p = malloc(sizeof *p + len);
	if (!p)
		return NULL;
	*p = (struct payload){.len = len};
	atomic_init(&p->refs, 1);
	p->type = type == LOG_NOOP     ? RAFT_ENTRY_NOOP
		  : type == LOG_CONFIG ? RAFT_ENTRY_CONFIG
				       : RAFT_ENTRY_DATA;
	err = replog_read(n->store, index, p->bytes, len, &len);
	if (err == VS_ERR_CORRUPT_RECORD || err == VS_ERR_IO_READ)
		node_damage(n, index);
	if (err) {
		payload_drop(p);
		return NULL;
	}
	return p;
}

/* Send entries m->index + 1 and so on.  One that cannot be read is as good as a lost message. */
static void send_append(struct node *n, struct raft_msg *m) REQUIRES(n->mutex)
{
	struct payload *old[MESSAGE_ENTRIES_MAX];
	uint32_t olds = 0, i;

	for (i = 0; i < m->count; i++) {
		const struct window_slot *s = window_get(&n->window, m->index + 1 + i);
		uint64_t term = s ? s->term : 0;
		struct payload *p = s ? s->p : read_old(n, m->index + 1 + i, &term);
		uint32_t skip = 0;

		if (!p)
			break;
		if (!s) {
			old[olds++] = p;
			/* on the wire the core's own entries are bare */
			skip = p->type == RAFT_ENTRY_DATA ? 0 : REPLOG_HEADER;
		}
		n->table[i] =
			(struct raft_entry){.term = term, .len = p->len - skip, .type = p->type};
		n->iov[i] = (struct iovec){p->bytes + skip, p->len - skip};
	}
	m->entries = n->table;
	if (i == m->count)
		(void)n->cfg.net.message(n->cfg.net.arg, m, n->iov, (int)m->count);
	while (olds)
		payload_drop(old[--olds]);
}

static void send_all(struct node *n) REQUIRES(n->mutex)
{
	for (uint32_t i = 0; i < n->up.msg_count; i++) {
		struct raft_msg *m = &n->up.msgs[i];

		if (m->type == MESSAGE_APPEND)
			send_append(n, m);
		else if (m->type == MESSAGE_SNAPSHOT)
			node_copy_send(n, m);
		else
			(void)n->cfg.net.message(n->cfg.net.arg, m, NULL, 0);
	}
}

/* --- the rest of an update --- */

static void note_role(struct node *n, const struct raft_status *was)
{
	if (n->st.restored != was->restored)
		node_say(n, NODE_NEWS_MEMBERS,
			 n->st.restored
				 ? "the data directory lacks entries that this node acknowledged; "
				   "it catches up without a vote"
				 : "this node has caught up and votes again");
	if (n->st.leader == was->leader && n->st.hard.term == was->hard.term)
		return;
	n->leader_changed = true;
	n->info_ms = 0; /* its role, for the status of the others */
	if (n->st.leader)
		node_say(n, NODE_NEWS_LEADER, "node %u leads in term %llu", n->st.leader,
			 (unsigned long long)n->st.hard.term);
}

void node_take(struct node *n, const struct source *src)
{
	const struct raft_update *up = &n->up;
	struct raft_status was = n->st;

	vs_assert(!up->write.reset);
	raft_status(n->raft, &n->st);
	n->close_hole |= up->want_snapshot;
	if (up->write.seq)
		take_write(n, src);
	send_all(n);
	if (up->apply_last)
		n->apply_to = up->apply_last;
	for (uint32_t i = 0; i < up->read_count; i++)
		node_read_answer(n, &up->reads[i]);
	if (up->install)
		node_copy_install(n);
	/* a full disk is waited for, a hung one is not (F57) */
	if (up->disk_hung && !n->no_room)
		node_fail(n, VS_ERR_IO_SYNC);
	note_role(n, &was);
}

enum raft_verdict node_step(struct node *n, struct raft_event *ev, const struct source *src)
{
	enum vs_err err;

	if (n->failed)
		return RAFT_REFUSED;
	ev->now_ms = node_now(n);
	/* xorshift64: the core spreads the bits itself */
	n->random ^= n->random << 13;
	n->random ^= n->random >> 7;
	n->random ^= n->random << 17;
	ev->random = n->random;
	err = raft_step(n->raft, ev, &n->up);
	if (err) {
		node_say(n, NODE_NEWS_DIVERGED,
			 "nodes %u and %u contradict each other in term %llu at index %llu",
			 n->up.evidence.a, n->up.evidence.b,
			 (unsigned long long)n->up.evidence.term,
			 (unsigned long long)n->up.evidence.index);
		node_fail(n, err);
		return RAFT_REFUSED;
	}
	node_take(n, src);
	return n->up.verdict;
}

void node_settle(struct node *n, bool self)
{
	if (n->members_changed) {
		n->members_changed = false;
		node_group_peers(n);
	}
	if (n->leader_changed) {
		n->leader_changed = n->read_refused = false;
		/* Proposers everywhere see the change, too, and turn to who leads now. */
		node_queue_drop(n);
		node_resend(n);
	}
	node_damage_tell(n);
	node_pump(n);
	node_read_ask(n);
	if (!self)
		node_wake(n);
}

void node_wake(struct node *n)
{
	if (node_can_write(n))
		cond_signal(&n->write_cond);
	if (node_can_apply(n))
		cond_signal(&n->apply_cond);
}

/* --- messages coming in --- */

/* Entries of an APPEND, verified before anything is believed.  Returns how many. */
static uint32_t receive_entries(const struct raft_msg *m, struct bytes payload,
				struct raft_entry *table, struct payload **p)
{
	const uint8_t *at = payload.p;
	size_t left = payload.len;
	uint32_t i;

	for (i = 0; i < m->count; i++) {
		table[i] = m->entries[i];
		if (table[i].len > left)
			break;
		table[i].data = at;
		if (payload_received(&table[i], m->index + 1 + i, &p[i]))
			break;
		at += table[i].len;
		left -= table[i].len;
	}
	return i;
}

/*
 * What a message made possible, done by the thread that brought it: on the way of
 * a proposal each thread that has to wake up costs more than the work.  When more
 * has arrived it is taken first, to be written together.
 */
static void follow_up(struct node *n, const struct raft_msg *m) REQUIRES(n->mutex)
{
	if (m->count && m->data_len <= HERE_BYTES && node_can_write(n) && !n->writes->next &&
	    !n->cfg.net.more(n->cfg.net.arg)) {
		(void)node_write_some(n);
		node_settle(n, true);
	}
	(void)node_apply_here(n);
	node_wake(n);
}

void node_message(struct node *n, const struct raft_msg *m, struct bytes payload)
{
	struct raft_entry table[MESSAGE_ENTRIES_MAX];
	struct payload *p[MESSAGE_ENTRIES_MAX];
	struct raft_msg msg = *m;
	struct source src = {.p = p, .first = m->index + 1};
	struct raft_event ev = {.type = RAFT_MESSAGE, .u.message = &msg};
	uint32_t got = 0;

	vs_assert(m->count <= MESSAGE_ENTRIES_MAX);
	if (m->count) {
		got = receive_entries(m, payload, table, p);
		src.count = got;
		msg.entries = table;
	}
	mutex_lock(&n->mutex);
	/* a damaged or unaffordable message counts as lost: its sender will try again */
	if (got == m->count && n->started && !node_has_ended(n) &&
	    (!got || window_room(&n->window, n->written, got))) {
		(void)node_step(n, &ev, got ? &src : NULL);
		if (n->up.store)
			node_copy_take(n, payload);
		node_settle(n, true);
		follow_up(n, m);
	}
	mutex_unlock(&n->mutex);
	while (got)
		payload_drop(p[--got]);
}
