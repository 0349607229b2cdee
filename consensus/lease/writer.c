/* writer: announcing the changes of a transaction, and revoking the leases of silent holders. */
#include "consensus/lease/lease_int.h"

#include "engine/object/object_delegation.h"

#include <stdlib.h>

#define SILENCE_MS 400u /* without an answer for so long, a holder loses its lease */
#define EXPIRY_MS 300u  /* the same for the leader, whose heartbeats a holder answers at once */
#define RESEND_MS 20u
#define ROSTER_POLL_MS 5u
#define POLL_MS 1u
#define ATTEMPTS_MAX 60u /* older holders ignore NODE_KEEP_EPOCH */
#define ASK_AGAIN_MS 25u
#define DELEGATION_MS 2000u /* for the holder of a delegation that answers */
#define RECALL_MS 1500u     /* a holder that answers has so long, and its lease time, to recall */

/* One announcement to all holders; on the stack of the thread that waits for it. */
struct exchange {
	struct exchange *next;
	uint64_t token;
	const struct roster *roster;
	struct {
		bool done;
		uint64_t heard_ms, send_ms;
	} holder[MEMBERS_MAX];
};

/* --- revocation --- */

static const struct roster_holder *find_revoked(const struct roster *r)
{
	for (uint32_t i = 0; i < r->count; i++)
		if (r->holder[i].revoked)
			return &r->holder[i];
	return NULL;
}

static uint64_t last_use_ms(struct lease *l)
{
	uint64_t ms;

	mutex_lock(&l->mutex);
	ms = l->ended_ms;
	mutex_unlock(&l->mutex);
	return ms;
}

/* A renewal that did not see the revocation began before it was committed. */
enum vs_err lease_remove_revoked(struct lease *l)
{
	uint64_t joined = 0, until_ms = 0, since_ms, now;

	for (;;) {
		struct roster r;
		enum vs_err err = lease_read_roster(l, &r, &since_ms);
		const struct roster_holder *h = err ? NULL : find_revoked(&r);

		if (!h)
			return err;
		if (h->joined != joined)
			until_ms = (h->node == l->cfg.id ? last_use_ms(l) : since_ms) + h->lease_ms;
		joined = h->joined;
		now = lease_now(l);
		if (now < until_ms && node_silence_ms(l->cfg.node, h->node) < h->lease_ms) {
			mutex_lock(&l->mutex);
			(void)cond_wait_ms(&l->answered, &l->mutex,
					   until_ms - now < ROSTER_POLL_MS
						   ? (uint32_t)(until_ms - now)
						   : ROSTER_POLL_MS);
			mutex_unlock(&l->mutex);
		} else if ((err = roster_change(l->cfg.store, &r, h->node, NULL)) != VS_ERR_COND) {
			return err;
		}
	}
}

enum vs_err lease_revoke(struct lease *l, const struct roster *r, struct roster_holder h)
{
	enum vs_err err;

	h.revoked = true;
	err = roster_change(l->cfg.store, r, h.node, &h);
	mutex_lock(&l->mutex);
	l->stats.revocations += !err && h.node != l->cfg.id;
	mutex_unlock(&l->mutex);
	return err == VS_ERR_COND ? VS_OK : err;
}

static const struct roster_holder *find_silent(struct lease *l, const struct roster *r)
{
	for (const struct roster_holder *h = r->holder; h < r->holder + r->count; h++)
		if (node_silence_ms(l->cfg.node, h->node) >=
		    (h->lease_ms > EXPIRY_MS ? h->lease_ms : EXPIRY_MS))
			return h;
	return NULL;
}

enum vs_err lease_expire_silent(struct lease *l)
{
	const struct roster_holder *h;
	struct roster r;
	enum vs_err err = lease_read_roster(l, &r, NULL);

	if (err || !find_silent(l, &r))
		return err;
	/* A leader that is cut off finds everybody silent. */
	err = node_barrier(l->cfg.node);
	if (!err)
		err = lease_read_roster(l, &r, NULL);
	h = err ? NULL : find_silent(l, &r);
	if (h && !h->revoked)
		err = lease_revoke(l, &r, *h);
	return err ? err : lease_remove_revoked(l);
}

/* --- announcing --- */

static void on_announced(struct lease *l, uint32_t from, uint64_t token, bool done)
{
	mutex_lock(&l->mutex);
	for (struct exchange *x = l->exchanges; x; x = x->next) {
		for (uint32_t i = 0; x->token == token && i < x->roster->count; i++) {
			if (x->roster->holder[i].node != from)
				continue;
			x->holder[i].done |= done;
			x->holder[i].heard_ms = lease_run_ms(l);
			x->holder[i].send_ms = x->holder[i].heard_ms + POLL_MS;
		}
	}
	mutex_unlock(&l->mutex);
	cond_broadcast(&l->answered);
}

void lease_request(struct lease *l, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
{
	if (kind == NODE_ANNOUNCE)
		lease_on_announce(l, from, token, body);
	else if (kind == NODE_KEEP_EPOCH && body.len == 4)
		lease_keep_epoch(l, get_le32(body.p));
	else if (kind == NODE_ANNOUNCED && body.len == 1)
		on_announced(l, from, token, *(const uint8_t *)body.p);
}

/* Whether the lease has been revoked or removed, as far as this node has read the roster. */
static bool is_over(const struct lease *l, const struct roster_holder *h)
{
	const struct roster_holder *now = roster_find(&l->roster, h->node);

	return !now || now->joined != h->joined || now->revoked;
}

/* Send until all have acknowledged.  Returns the first holder that fails to, or NULL. */
static const struct roster_holder *await_holders(struct lease *l, struct exchange *x,
						 const struct iovec *body) REQUIRES(l->mutex)
{
	uint64_t began_ms = lease_run_ms(l);

	for (uint32_t i = 0; i < x->roster->count; i++) {
		x->holder[i].done = x->roster->holder[i].node == l->cfg.id;
		x->holder[i].heard_ms = began_ms;
	}
	for (;;) {
		uint64_t now = lease_run_ms(l), next_ms = UINT64_MAX;
		bool sent = false;

		for (uint32_t i = 0; i < x->roster->count && !sent; i++) {
			const struct roster_holder *h = &x->roster->holder[i];

			if (x->holder[i].done)
				continue;
			if (is_over(l, h) || now > x->holder[i].heard_ms + SILENCE_MS ||
			    now > began_ms + RECALL_MS + h->lease_ms)
				return h;
			if (now >= x->holder[i].send_ms) {
				x->holder[i].send_ms = now + RESEND_MS;
				mutex_unlock(&l->mutex);
				sent = l->cfg.net.request(l->cfg.net.arg, h->node, NODE_ANNOUNCE,
							  x->token, body, 1);
				mutex_lock(&l->mutex);
				if (!sent)
					return h;
			}
			if (x->holder[i].send_ms < next_ms)
				next_ms = x->holder[i].send_ms;
		}
		if (next_ms == UINT64_MAX)
			return NULL;
		if (!sent)
			(void)cond_wait_ms(&l->answered, &l->mutex, (uint32_t)(next_ms - now));
	}
}

/* Announce what is not announced in this epoch yet; buf has room for all.  As await_holders. */
static const struct roster_holder *tell_holders(struct lease *l, const struct roster *r,
						const struct lease_change *v, uint32_t count,
						uint8_t *buf) REQUIRES(l->mutex)
{
	struct exchange x = {.next = l->exchanges, .token = ++l->token, .roster = r}, **at;
	struct iovec body = {buf, 8};
	const struct roster_holder *failed;

	put_le64(buf, r->epoch);
	for (uint32_t i = 0; i < count; i++) {
		const struct lease_slot *s = &l->announced[lease_slot_of(v[i].id)];

		if (!v[i].dir && (v[i].is_delegated || (s->id == v[i].id && s->epoch == r->epoch)))
			continue;
		put_le64(buf + body.iov_len, v[i].id);
		put_le64(buf + body.iov_len + 8, v[i].dir);
		body.iov_len += LEASE_CHANGE_LEN;
	}
	if (body.iov_len == 8)
		return NULL;
	l->stats.announcements++;
	/* cppcheck-suppress autoVariables ; it is taken out of the list below */
	l->exchanges = &x;
	failed = await_holders(l, &x, &body);
	for (at = &l->exchanges; *at != &x;)
		at = &(*at)->next;
	*at = x.next;
	for (uint32_t i = 0; i < count && !failed; i++)
		if (!v[i].is_delegated)
			l->announced[lease_slot_of(v[i].id)] =
				(struct lease_slot){v[i].id, r->epoch};
	return failed;
}

/* On success every other holder in *r has marked and recalled the objects. */
static enum vs_err announce(struct lease *l, const struct lease_change *v, uint32_t count,
			    struct roster *r)
{
	enum vs_err err;

	while (!(err = lease_read_roster(l, r, NULL)) &&
	       r->count > (roster_find(r, l->cfg.id) ? 1u : 0u)) {
		const struct roster_holder *failed = find_revoked(r);

		if (!failed) {
			uint8_t *buf = malloc(8 + (size_t)count * LEASE_CHANGE_LEN);

			if (!buf)
				return VS_ERR_NOMEM;
			mutex_lock(&l->mutex);
			failed = tell_holders(l, r, v, count, buf);
			mutex_unlock(&l->mutex);
			free(buf);
		}
		if (!failed)
			break;
		err = failed->revoked ? lease_remove_revoked(l) : lease_revoke(l, r, *failed);
		if (err)
			break;
	}
	return err;
}

/* Mark the objects for the other parties of this node, and recall them.  visible: see txn.h. */
static enum vs_err recall_locally(struct lease *l, uint64_t party, bool visible,
				  const struct lease_change *v, uint32_t count, uint64_t epoch)
{
	uint64_t until_ms;
	uint32_t i = 0;

	mutex_lock(&l->mutex);
	for (uint32_t n = 0; n < count; n++)
		lease_mark(l, party, &v[n], epoch);
	until_ms = lease_run_ms(l) + l->cfg.timeout_ms;
	while (i < count && lease_run_ms(l) < until_ms && !l->stop) {
		if (lease_recall(l, party, visible, &v[i]))
			i++;
		else
			(void)cond_wait_ms(&l->answered, &l->mutex, POLL_MS);
	}
	mutex_unlock(&l->mutex);
	return i == count ? VS_OK : VS_ERR_NO_QUORUM;
}

void lease_recalled(struct lease *l)
{
	cond_broadcast(&l->answered);
}

/* --- proposing --- */

/* VS_ERR_CHANGED: the roster is no longer r. */
static enum vs_err propose_in_epoch(struct lease *l, const struct roster *r, const struct txn *t,
				    const uint8_t *table, struct txn_result *out)
{
	struct txn guarded;
	enum vs_err err;

	txn_init_copy(&guarded, t);
	roster_txn_require(&guarded, r);
	err = guarded.bad ? guarded.bad : node_propose(l->cfg.node, &guarded, table, out);
	txn_fini(&guarded);
	return err == VS_ERR_COND && out->failed_item == t->items ? VS_ERR_CHANGED : err;
}

/*
 * An attempt that took took_ms has failed because the epoch ended.  If attempts take about as long
 * as epochs, every one would.  So ask the holders for an epoch that outlasts the next two.
 */
static void ask_for_time(struct lease *l, const struct roster *r, uint64_t took_ms)
{
	const uint32_t ms =
		(uint32_t)(took_ms < l->cfg.timeout_ms / 3 ? 3 * took_ms : l->cfg.timeout_ms);
	uint8_t body[4];

	if (ms < LEASE_EPOCH_MS)
		return;
	put_le32(body, ms);
	lease_keep_epoch(l, ms);
	for (uint32_t i = 0; i < r->count; i++)
		if (r->holder[i].node != l->cfg.id)
			(void)l->cfg.net.request(l->cfg.net.arg, r->holder[i].node, NODE_KEEP_EPOCH,
						 0, &(struct iovec){body, sizeof body}, 1);
}

/* One attempt.  VS_ERR_CHANGED: the epoch of *r has ended. */
static enum vs_err announce_and_propose(struct lease *l, const struct lease_changes *c,
					const struct txn *t, const uint8_t *table, struct roster *r,
					struct txn_result *out)
{
	const uint64_t began_ms = lease_now(l);
	enum vs_err err = announce(l, c->v, c->count, r);

	if (!err)
		err = recall_locally(l, t->party, t->visible, c->v, c->count, r->epoch);
	if (!err)
		err = propose_in_epoch(l, r, t, table, out);
	if (err == VS_ERR_CHANGED)
		ask_for_time(l, r, lease_now(l) - began_ms);
	return err;
}

static enum vs_err propose_changes(struct lease *l, struct lease_changes *c, const struct txn *t,
				   const uint8_t *table, struct txn_result *out)
{
	struct roster r = {0};
	uint32_t attempts = 0;
	enum vs_err err;

	mutex_lock(&l->mutex);
	c->next = l->proposed;
	if (t->party == LEASE_SELF && !t->visible)
		l->proposed = c;
	mutex_unlock(&l->mutex);
	do
		err = announce_and_propose(l, c, t, table, &r, out);
	while (err == VS_ERR_CHANGED && ++attempts < ATTEMPTS_MAX);
	if (err == VS_ERR_CHANGED)
		err = VS_ERR_NO_QUORUM;
	mutex_lock(&l->mutex);
	/* Without an outcome it may still happen, as long as the epoch lasts. */
	for (uint32_t i = 0; err && err != VS_ERR_COND && i < c->count; i++)
		lease_mark(l, LEASE_ELSEWHERE, &c->v[i], r.epoch);
	lease_changes_remove(&l->proposed, c);
	mutex_unlock(&l->mutex);
	return err;
}

/* VS_ERR_DELEGATED: *conflict is set, with the holder 0 if a delegation has changed meanwhile. */
static enum vs_err propose_undelegated(struct lease *l, struct lease_changes *c,
				       const struct txn *t, const uint8_t *table,
				       struct delegation_conflict *conflict, struct txn_result *out)
{
	struct txn guarded;
	enum vs_err err;

	txn_init_copy(&guarded, t);
	err = guarded.bad
		      ? guarded.bad
		      : delegation_txn_require(store_keyspace(l->cfg.store), &guarded, t, conflict);
	if (!err)
		err = guarded.bad;
	if (!err) {
		lease_changes_note_delegated(c, &guarded);
		err = c->count ? propose_changes(l, c, &guarded, table, out)
			       : node_propose(l->cfg.node, &guarded, table, out);
	}
	if (err == VS_ERR_COND && out->failed_item >= t->items &&
	    out->failed_item < guarded.items) {
		conflict->holder = 0;
		err = VS_ERR_DELEGATED;
	}
	txn_fini(&guarded);
	return err;
}

struct asked {
	struct delegation_conflict conflict;
	uint64_t first_ms, next_ms;
};

/* Wait a moment, and ask at growing intervals.  False: its holder is silent. */
static bool recall_delegation(struct lease *l, struct delegation_conflict conflict, struct asked *a)
{
	uint8_t callback[DELEGATION_CALLBACK_LEN] = {DELEGATION_CALLBACK};
	const uint64_t now_ms = lease_now(l);

	if (conflict.id != a->conflict.id || conflict.holder != a->conflict.holder)
		*a = (struct asked){conflict, now_ms, now_ms};
	put_le64(callback + 1, conflict.id);
	if (now_ms >= a->next_ms) {
		if (!l->cfg.ask(l->cfg.arg, conflict.holder, bytes_of(callback, sizeof callback)))
			return false;
		a->next_ms = now_ms + 3 * (now_ms - a->first_ms) + ASK_AGAIN_MS;
	}
	node_sleep(l->cfg.node, POLL_MS);
	return true;
}

enum vs_err lease_propose(struct lease *l, const struct txn *t, const uint8_t *table,
			  struct txn_result *out)
{
	const uint64_t until_ms = lease_now(l) + DELEGATION_MS;
	struct delegation_conflict conflict = {0};
	struct asked asked = {0};
	struct lease_changes *c;
	enum vs_err err = lease_changes_new(store_keyspace(l->cfg.store), t, &c);

	if (err)
		return err;
	do
		err = propose_undelegated(l, c, t, table, &conflict, out);
	while (err == VS_ERR_DELEGATED &&
	       (!conflict.holder ||
		(lease_now(l) < until_ms && recall_delegation(l, conflict, &asked))));
	free(c);
	return err;
}
