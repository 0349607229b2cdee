/*
 * What this node's disk lost and another node has.
 *
 * Log entries: the core is told which one cannot be read.  It leads no more,
 * and who does sends the entry again (raft.h, "Damage").
 *
 * File data: a read that finds a chunk damaged asks one node after another for
 * it.  The answer comes from the thread that makes whole copies, as it reads
 * the disk, and never from a read that asks others itself: two nodes would
 * wait for each other.
 */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define FETCH_MS 5000u /* for one node to answer */
#define FETCH_LEN 12u

/* --- log entries --- */

void node_damage(struct node *n, uint64_t index)
{
	/* to tell it twice would begin the repair anew */
	if (index != n->damage_told)
		n->damaged = index;
}

void node_damage_tell(struct node *n)
{
	struct raft_event ev = {.type = RAFT_DAMAGE,
				.u.damage = {.from = n->damaged, .to = n->damaged}};

	if (!n->damaged) {
		if (!n->st.damaged)
			n->damage_told = 0;
		return;
	}
	n->damage_told = n->damaged;
	n->damaged = 0;
	node_say(n, NODE_NEWS_DISK, "entry %llu of the log is damaged: the others have it",
		 (unsigned long long)n->damage_told);
	(void)node_step(n, &ev, NULL);
}

/* --- file data, for this node --- */

static enum vs_err fetch_from(struct node *n, uint32_t peer, const struct iovec *body, void *buf,
			      uint32_t len) REQUIRES(n->mutex)
{
	struct ask a = {.token = ++n->ask_token, .err = VS_ERR_TIMEOUT, .into = buf, .len = len};

	if (!n->cfg.net.request(n->cfg.net.arg, peer, NODE_FETCH, a.token, body, 1))
		return VS_ERR_TIMEOUT;
	node_await(n, &a, node_now(n) + FETCH_MS);
	return a.err;
}

enum vs_err node_fetch(void *arg, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	struct node *n = arg;
	uint32_t peers[MEMBERS_MAX * 2], count;
	uint8_t what[FETCH_LEN];
	struct iovec body = {what, sizeof what};
	enum vs_err err = VS_ERR_NOENT;

	put_le64(what, index);
	put_le32(what + 8, data_off);
	mutex_lock(&n->mutex);
	count = n->peer_count;
	memcpy(peers, n->peers, sizeof peers);
	for (uint32_t i = 0; i < count && err && !node_has_ended(n); i++)
		err = fetch_from(n, peers[i], &body, buf, len);
	mutex_unlock(&n->mutex);
	return err;
}

void node_fetch_came(struct node *n, uint64_t token, struct bytes body)
{
	for (struct ask *a = n->asks; a; a = a->next) {
		if (a->token != token || !a->into || a->done)
			continue;
		a->done = true;
		a->err = body.len == a->len ? VS_OK : VS_ERR_NOENT;
		if (!a->err)
			memcpy(a->into, body.p, body.len);
		cond_broadcast(&n->ask_cond);
	}
}

/* --- and for others --- */

void node_fetch_asked(struct node *n, uint32_t from, uint64_t token, struct bytes body)
{
	const uint8_t *b = body.p;

	/* who gets no answer asks another node */
	if (body.len != FETCH_LEN || n->fetch_count == NODE_FETCHES)
		return;
	n->fetches[n->fetch_count++] = (struct fetch){.from = from,
						      .token = token,
						      .index = get_le64(b),
						      .data_off = get_le32(b + 8)};
	cond_signal(&n->copy_cond);
}

/* The whole chunk; NULL: it is not here, or damaged here, too. */
static uint8_t *read_chunk(struct store *s, const struct fetch *f, uint32_t *len)
{
	uint8_t *buf;

	if (store_chunk_len(s, f->index, f->data_off, len))
		return NULL;
	buf = malloc(*len);
	if (buf && store_chunk_read_own(s, f->index, f->data_off, 0, buf, *len)) {
		free(buf);
		buf = NULL;
	}
	return buf;
}

bool node_fetch_serve(struct node *n)
{
	struct iovec body;
	struct fetch f;
	uint32_t len = 0;

	if (!n->fetch_count)
		return false;
	f = n->fetches[0];
	memmove(n->fetches, n->fetches + 1, --n->fetch_count * sizeof f);
	mutex_unlock(&n->mutex);
	body.iov_base = read_chunk(n->store, &f, &len);
	body.iov_len = body.iov_base ? len : 0;
	mutex_lock(&n->mutex);
	(void)n->cfg.net.request(n->cfg.net.arg, f.from, NODE_CHUNK, f.token, &body, 1);
	free(body.iov_base);
	return true;
}
