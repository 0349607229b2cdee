/* sublease: the read lease that a client has from its member (service.h). */
#include "consensus/client/client_int.h"

#include <stdlib.h>
#include <unistd.h>

#define RECALL_POLL_MS 1u

/* A recall that the file system has not finished. */
struct pending_recall {
	struct pending_recall *next;
	struct replica_recall what;
	uint32_t token;
	uint64_t generation;
};

/* --- what it covers --- */

/* NULL: there is none under the present lease. */
static struct object_grant *find_grant(struct client *c, uint64_t id) REQUIRES(c->mutex)
{
	struct object_grant *g = key_cache_grant(c->cache, id, false);

	return g && c->lease.id && g->lease == c->lease.id ? g : NULL;
}

static void want(struct client *c, uint64_t id)
{
	for (uint32_t i = 0; i < c->lease.wanted_count; i++)
		if (c->lease.wanted[i] == id)
			return;
	if (c->lease.wanted_count < WIRE_WANTED_MAX)
		c->lease.wanted[c->lease.wanted_count++] = id;
}

static void take_wanted(struct client *c, uint64_t except, struct writer *w)
{
	while (c->lease.wanted_count)
		if (c->lease.wanted[--c->lease.wanted_count] != except)
			writer_le64(w, c->lease.wanted[c->lease.wanted_count]);
}

/* Its renewal goes on for a while after the last use, so that short pauses cost no barrier. */
static bool is_in_use(const struct client *c, uint64_t now)
{
	return c->lease.has_recalls ||
	       (c->lease.used_ms && now < c->lease.used_ms + c->status.lease_ms);
}

struct replica_cover sublease_covers(struct replica *r, uint64_t id)
{
	struct client *c = client_of(r);
	struct replica_cover cover = {0};
	uint64_t now;

	mutex_lock(&c->mutex);
	now = client_now_ms(c);
	if (!is_in_use(c, now))
		cond_signal(&c->wake);
	c->lease.used_ms = now;
	if (now < c->lease.valid_ms) {
		const struct object_grant *g = find_grant(c, id);

		cover.until_ms = c->lease.valid_ms;
		cover.presence = c->attachment.generation;
		cover.lease = c->lease.id;
		if (g) {
			cover.object = g->cover & WIRE_COVER_OBJECT;
			cover.names = g->cover & WIRE_COVER_NAMES;
		}
		if (id && !cover.object)
			want(c, id);
	}
	lease_changes_uncover(c->lease.proposed, id, &cover.object, &cover.names);
	mutex_unlock(&c->mutex);
	return cover;
}

/* --- its length --- */

uint32_t sublease_tend(struct client *c)
{
	const uint32_t step_ms = c->status.lease_ms / 8 + 1;
	const uint64_t now = client_now_ms(c);
	struct token *t = &c->token[RENEWAL_TOKEN];

	if (!client_is_attached(c) || !is_in_use(c, now))
		return UINT32_MAX;
	if (!t->in_flight && now + 2 * (uint64_t)step_ms >= c->lease.valid_ms &&
	    now >= c->lease.renewed_ms + step_ms) {
		struct wire_message *m = wire_message_new(WIRE_RENEW, sizeof c->lease.wanted);

		if (m) {
			m->token = RENEWAL_TOKEN;
			take_wanted(c, 0, &m->body);
		}
		t->kind = WIRE_RENEW;
		t->in_flight = true;
		t->sent_ms = c->lease.renewed_ms = now;
		c->stats.renewals++;
		client_send(c, m);
	}
	return c->lease.has_recalls ? RECALL_POLL_MS : step_ms;
}

enum vs_err sublease_barrier(struct replica *r, uint64_t id, const struct vs_cancel *cancel)
{
	struct client *c = client_of(r);
	uint8_t body[8 + sizeof c->lease.wanted];
	struct writer w = writer_of(body, sizeof body);
	struct call call = {.kind = WIRE_BARRIER, .cancel = cancel};
	bool settled = true, names = true;
	enum vs_err err;

	mutex_lock(&c->mutex);
	/*
	 * The member's lease covers an object that this client is changing.  But other nodes may
	 * see that change before the member has applied it, so only a full barrier will do.
	 */
	lease_changes_uncover(c->lease.proposed, id, &settled, &names);
	if (!settled)
		id = 0;
	writer_le64(&w, id);
	take_wanted(c, id, &w);
	c->stats.barriers++;
	mutex_unlock(&c->mutex);
	call.part[0] = bytes_of(body, w.len);
	err = client_call(c, &call);
	free(call.reply);
	return err;
}

/* --- recalls --- */

static void answer_recall(struct client *c, const struct pending_recall *p) EXCLUDES(c->mutex)
{
	struct wire_message *m = wire_message_new(WIRE_RECALLED, 0);

	if (m)
		m->token = p->token;
	mutex_lock(&c->mutex);
	if (p->generation == c->attachment.generation)
		client_send(c, m);
	else
		free(m);
	mutex_unlock(&c->mutex);
}

static bool try_recall(struct client *c, const struct pending_recall *p) REQUIRES(c->callback_mutex)
{
	if (c->recall && !c->recall(c->recall_arg, &p->what, false))
		return false;
	answer_recall(c, p);
	return true;
}

static void note_recalls(struct client *c) REQUIRES(c->callback_mutex)
{
	mutex_lock(&c->mutex);
	if (c->recalls && !c->lease.has_recalls)
		cond_signal(&c->wake);
	c->lease.has_recalls = c->recalls;
	mutex_unlock(&c->mutex);
}

/* Without memory it stays unanswered, and the member waits until the lease has run out. */
void sublease_on_recall(struct client *c, const struct wire_message *m)
{
	struct reader r = wire_reader(m);
	struct pending_recall now = {.what.id = reader_le64(&r), .token = m->token}, *later;
	struct object_grant *g;

	now.what.dir = reader_le64(&r);
	mutex_lock(&c->mutex);
	g = key_cache_grant(c->cache, now.what.id, false);
	if (g)
		g->cover &= now.what.dir ? 0 : WIRE_COVER_NAMES;
	now.generation = c->attachment.generation;
	c->stats.recalls++;
	mutex_unlock(&c->mutex);
	mutex_lock(&c->callback_mutex);
	if (!try_recall(c, &now) && (later = malloc(sizeof *later))) {
		*later = now;
		later->next = c->recalls;
		c->recalls = later;
		note_recalls(c);
	}
	mutex_unlock(&c->callback_mutex);
}

void sublease_finish_recalls(struct client *c, bool again)
{
	mutex_lock(&c->callback_mutex);
	for (struct pending_recall **at = &c->recalls, *p; (p = *at);) {
		if (again && !try_recall(c, p)) {
			at = &p->next;
		} else {
			*at = p->next;
			free(p);
		}
	}
	note_recalls(c);
	mutex_unlock(&c->callback_mutex);
}

/* --- this client's own changes --- */

enum vs_err sublease_begin_change(struct client *c, struct lease_changes *changes, bool visible)
{
	replica_recall_fn recall;
	uint32_t done = 0, waited_ms = 0;

	if (visible)
		return VS_OK;
	mutex_lock(&c->mutex);
	changes->next = c->lease.proposed;
	c->lease.proposed = changes;
	recall = c->recall;
	mutex_unlock(&c->mutex);
	while (recall && done < changes->count) {
		const struct replica_recall what = {changes->v[done].id, changes->v[done].dir};

		if (recall(c->recall_arg, &what, true))
			done++;
		else if ((waited_ms += RECALL_POLL_MS) > c->cfg.timeout_ms)
			return VS_ERR_NO_QUORUM;
		else
			usleep(RECALL_POLL_MS * 1000);
	}
	return VS_OK;
}

void sublease_end_change(struct client *c, const struct lease_changes *changes)
{
	mutex_lock(&c->mutex);
	lease_changes_remove(&c->lease.proposed, changes);
	mutex_unlock(&c->mutex);
}
