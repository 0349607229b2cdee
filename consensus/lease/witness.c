#include "consensus/lease/witness.h"
#include "consensus/lease/lease_int.h"
#include "consensus/lease/witness_file.h"
#include "engine/store/replog.h"

#include <stdlib.h>

#define TXN_LEN_MAX 2048u
#define HEADER_LEN 44u
#define INDEX_OFF 16u
#define COLLECT_LEN 20u
#define WRITTEN_SLOTS 4093u
#define RESERVE_MS 100u      /* then the create is proposed instead */
#define BACKOFF_MS 1000u     /* and so are the next ones, for so long */
#define COLLECT_FIRST_MS 10u /* doubles with each try, because a late reply does not count */
#define COLLECT_TRIES 10u
#define QUEUE_MAX WITNESS_SLOTS /* a request beyond that is refused */
#define CELLS (MEMBERS_MAX * WITNESS_SLOTS)

struct reservation {
	struct reservation *next;
	uint32_t holder, slot;
	uint32_t cell; /* of its copy in the file; CELLS: it has none */
	uint64_t joined, sequence, object, session;
	uint64_t dir, party; /* of one that was accepted; a collected one has no dir */
	uint64_t index;      /* the create comes after this entry */
	uint64_t token;      /* of the request, while it is queued */
	size_t len;
	uint8_t encoded[]; /* with the header */
};

struct witness {
	struct store *store;
	struct node *node;
	struct calls *calls;
	struct lease *lease;
	uint64_t session;
	uint64_t first_index; /* earlier entries were applied without this witness */
	_Atomic uint64_t sequence;
	_Atomic uint64_t own_retry_ms, client_retry_ms; /* clients need one more member */
	struct mutex file_mutex; /* comes first; a cell is not given out while it is written */
	struct witness_file file;
	struct mutex mutex;
	struct reservation *first GUARDED_BY(mutex); /* at most one for each holder and slot */
	uint64_t collected_epoch GUARDED_BY(mutex);  /* an older roster may lack a revocation */
	/* By object: the last entry that wrote its record, or that of another one in the slot. */
	uint64_t written[WRITTEN_SLOTS] GUARDED_BY(mutex);

	/* The other members' requests, which wait for the thread. */
	struct reservation *queue GUARDED_BY(mutex), **queue_end GUARDED_BY(mutex);
	uint32_t queue_count GUARDED_BY(mutex);
	bool stop GUARDED_BY(mutex);
	struct cond wake;
	bool running;
	pthread_t thread;
};

/* --- keeping reservations --- */

static void drop(struct reservation **at)
{
	struct reservation *r = *at;

	*at = r->next;
	free(r);
}

/* Take one off the front of *b.  NULL: it is malformed, or memory is short. */
static struct reservation *decode(uint32_t holder, struct bytes *b)
{
	const uint8_t *p = b->p;
	size_t len = b->len < HEADER_LEN ? SIZE_MAX : HEADER_LEN + get_le16(p + 34);
	struct reservation *r;

	if (len > b->len || len > HEADER_LEN + TXN_LEN_MAX || get_le16(p + 32) >= WITNESS_SLOTS)
		return NULL;
	r = malloc(sizeof *r + len);
	if (!r)
		return NULL;
	*r = (struct reservation){.holder = holder,
				  .cell = CELLS,
				  .joined = get_le64(p),
				  .sequence = get_le64(p + 8),
				  .index = get_le64(p + INDEX_OFF),
				  .object = get_le64(p + 24),
				  .slot = get_le16(p + 32),
				  .session = get_le64(p + 36),
				  .len = len};
	memcpy(r->encoded, p, len);
	*b = bytes_of(p + len, b->len - len);
	return r;
}

/* Takes r.  Of two in one slot the later stays.  False: that is not r. */
static bool keep(struct witness *w, struct reservation *r) REQUIRES(w->mutex)
{
	struct reservation **at = &w->first;

	while (*at && ((*at)->holder != r->holder || (*at)->slot != r->slot))
		at = &(*at)->next;
	if (*at && ((*at)->joined == r->joined ? (*at)->sequence >= r->sequence
					       : (*at)->joined > r->joined)) {
		free(r);
		return false;
	}
	if (*at)
		drop(at);
	r->next = w->first;
	w->first = r;
	return true;
}

static void drop_ended(struct witness *w, const struct roster *roster) REQUIRES(w->mutex)
{
	for (struct reservation **at = &w->first; *at;) {
		const struct roster_holder *h = roster_find(roster, (*at)->holder);

		if ((*at)->joined <= roster->epoch && (!h || h->joined != (*at)->joined))
			drop(at);
		else
			at = &(*at)->next;
	}
}

bool witness_has_create(struct witness *w, const struct roster *roster, uint64_t party,
			uint64_t dir)
{
	bool found = false;

	mutex_lock(&w->mutex);
	drop_ended(w, roster);
	for (const struct reservation *r = w->first; r && dir && !found; r = r->next)
		found = r->dir == dir && r->party != party;
	mutex_unlock(&w->mutex);
	return found;
}

static void note_dir(void *dir, const struct txn_effect *e)
{
	if (e->kind == TXN_NAME_ADDED)
		*(uint64_t *)dir = e->object;
}

static void set_dir(struct reservation *r, uint64_t party)
{
	txn_decode_effects(bytes_of(r->encoded + HEADER_LEN, r->len - HEADER_LEN), note_dir,
			   &r->dir);
	r->party = party;
}

static uint32_t free_cell(const struct witness *w) REQUIRES(w->mutex)
{
	bool used[CELLS + 1] = {0};
	uint32_t cell = 0;

	for (const struct reservation *r = w->first; r; r = r->next)
		used[r->cell] = true;
	while (cell < CELLS && used[cell])
		cell++;
	return cell;
}

/* The last entry for which witness_applied has certainly returned. */
static uint64_t seen_index(struct witness *w)
{
	const uint64_t applied = store_last_index(w->store);

	return applied ? applied - 1 : 0;
}

/* Write r to its cell, as not created by entry `seen`.  Releases the mutex meanwhile. */
static bool save(struct witness *w, struct reservation *r, uint64_t seen) REQUIRES(w->mutex)
{
	uint8_t copy[HEADER_LEN + TXN_LEN_MAX];
	const uint32_t cell = r->cell, holder = r->holder;
	const size_t len = r->len;
	bool is_saved;

	if (r->index < seen)
		r->index = seen;
	memcpy(copy, r->encoded, len);
	put_le64(copy + INDEX_OFF, r->index);
	mutex_unlock(&w->mutex);
	is_saved = cell < CELLS && !witness_file_write(&w->file, cell, holder, bytes_of(copy, len));
	mutex_lock(&w->mutex);
	return is_saved;
}

/*
 * Takes r, which may be NULL.  Returns its directory, or 0 if it is not kept.  A reservation that
 * arrives after its create could bring back a file that was removed since.  One from elsewhere
 * needs the file's mutex.
 */
static uint64_t accept(struct witness *w, uint64_t party, struct reservation *r) EXCLUDES(w->mutex)
{
	struct roster roster;
	const struct roster_holder *h =
		!r || roster_load(w->store, &roster) ? NULL : roster_find(&roster, r->holder);
	bool kept = h && h->joined == r->joined && !h->revoked && r->index >= w->first_index;
	uint64_t dir = 0, seen;

	if (kept) {
		set_dir(r, party);
		dir = r->dir;
	}
	seen = seen_index(w);
	mutex_lock(&w->mutex);
	kept = kept && roster.epoch >= w->collected_epoch &&
	       r->index >= w->written[r->object % WRITTEN_SLOTS];
	if (kept) {
		drop_ended(w, &roster);
		/* The holder's own copy is needed only while its process lives. */
		r->cell = party == LEASE_ELSEWHERE ? free_cell(w) : CELLS;
		kept = keep(w, r) && (party != LEASE_ELSEWHERE || save(w, r, seen));
	} else {
		free(r);
	}
	mutex_unlock(&w->mutex);
	return kept ? dir : 0;
}

struct applied {
	struct witness *w;
	uint64_t index;
};

static void on_effect(void *arg, const struct txn_effect *e)
{
	const struct applied *a = arg;
	struct witness *w = a->w;

	if (e->kind != TXN_RECORD_WRITTEN)
		return;
	mutex_lock(&w->mutex);
	w->written[e->object % WRITTEN_SLOTS] = a->index;
	for (struct reservation **at = &w->first; *at;) {
		if ((*at)->object == e->object)
			drop(at);
		else
			at = &(*at)->next;
	}
	mutex_unlock(&w->mutex);
}

void witness_applied(struct witness *w, const struct log_record *rec)
{
	txn_decode_effects(rec->meta, on_effect, &(struct applied){w, rec->index});
}

/* --- the other members' requests --- */

static void reply_kept(struct witness *w, uint32_t to, uint64_t token, uint8_t kept)
{
	calls_reply(w->calls, to, token, bytes_of(&kept, sizeof kept));
}

void witness_on_reserve(struct witness *w, uint32_t from, uint64_t token, struct bytes body)
{
	struct reservation *r = decode(from, &body);
	bool is_queued;

	mutex_lock(&w->mutex);
	is_queued = r && w->queue_count < QUEUE_MAX;
	if (is_queued) {
		r->token = token;
		*w->queue_end = r;
		w->queue_end = &r->next;
		w->queue_count++;
	}
	mutex_unlock(&w->mutex);
	if (is_queued) {
		cond_signal(&w->wake);
	} else {
		free(r);
		reply_kept(w, from, token, false);
	}
}

/* Wait for the oldest request.  NULL: the thread is to stop. */
static struct reservation *dequeue(struct witness *w) EXCLUDES(w->mutex)
{
	struct reservation *r;

	mutex_lock(&w->mutex);
	while (!w->queue && !w->stop)
		cond_wait(&w->wake, &w->mutex);
	r = w->stop ? NULL : w->queue;
	if (r) {
		w->queue = r->next;
		if (!--w->queue_count)
			w->queue_end = &w->queue;
	}
	mutex_unlock(&w->mutex);
	return r;
}

/* A request that has waited is like one that the network has delayed: accept checks it now. */
static void *witness_main(void *arg)
{
	struct witness *w = arg;
	struct reservation *r;

	while ((r = dequeue(w))) {
		const uint32_t from = r->holder;
		const uint64_t token = r->token;
		uint64_t dir;

		mutex_lock(&w->file_mutex);
		dir = accept(w, LEASE_ELSEWHERE, r);
		mutex_unlock(&w->file_mutex);
		reply_kept(w, from, token, dir && lease_try_recall(w->lease, LEASE_ELSEWHERE, dir));
	}
	return NULL;
}

/* --- start and stop --- */

/* Whether the create is certainly not in the checkpoint.  One entry cannot also remove the file. */
static bool follows_checkpoint(struct witness *w, const struct reservation *r)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, r->object);
	return r->index + 1 >= w->first_index &&
	       store_get(w->store, &k, &(uint8_t){0}, 0, &(size_t){0}) == VS_ERR_NOENT;
}

/* Keep that true for a checkpoint of the present state.  A failure acts as a power loss. */
static void save_all(void *arg)
{
	struct witness *w = arg;
	struct reservation *r;
	uint64_t seen;

	mutex_lock(&w->file_mutex);
	seen = seen_index(w);
	mutex_lock(&w->mutex);
	for (r = w->first; r;) {
		if (r->index < seen) {
			(void)save(w, r, seen);
			r = w->first;
		} else {
			r = r->next;
		}
	}
	mutex_unlock(&w->mutex);
	mutex_unlock(&w->file_mutex);
}

static void load(void *arg, uint32_t cell, uint32_t holder, struct bytes encoded)
{
	struct witness *w = arg;
	struct reservation *r = decode(holder, &encoded);

	if (!r || !follows_checkpoint(w, r)) {
		free(r);
		return;
	}
	r->cell = cell;
	set_dir(r, LEASE_ELSEWHERE);
	mutex_lock(&w->mutex);
	(void)keep(w, r);
	mutex_unlock(&w->mutex);
}

struct witness *witness_new(struct env *env, struct store *s, struct node *n, struct calls *calls,
			    struct lease *lease, uint64_t session)
{
	struct witness *w = calloc(1, sizeof *w);

	if (!w)
		return NULL;
	w->store = s;
	w->node = n;
	w->calls = calls;
	w->lease = lease;
	w->session = session;
	w->first_index = store_last_index(s);
	w->queue_end = &w->queue;
	cond_init(&w->wake);
	mutex_init(&w->file_mutex);
	mutex_init(&w->mutex);
	witness_file_open(&w->file, env, CELLS, load, w);
	store_observe_checkpoints(s, save_all, w);
	return w;
}

enum vs_err witness_start_thread(struct witness *w)
{
	vs_assert(!w->running);
	w->running = !pthread_create(&w->thread, NULL, witness_main, w);
	return w->running ? VS_OK : VS_ERR_NOMEM;
}

void witness_stop_thread(struct witness *w)
{
	if (!w || !w->running)
		return;
	mutex_lock(&w->mutex);
	w->stop = true;
	mutex_unlock(&w->mutex);
	cond_signal(&w->wake);
	vs_assert(!pthread_join(w->thread, NULL));
	w->running = false;
}

void witness_free(struct witness *w)
{
	if (!w)
		return;
	vs_assert(!w->running);
	save_all(w); /* closing the store takes a checkpoint */
	store_observe_checkpoints(w->store, NULL, NULL);
	mutex_lock(&w->mutex);
	while (w->first)
		drop(&w->first);
	while (w->queue)
		drop(&w->queue);
	mutex_unlock(&w->mutex);
	witness_file_close(&w->file);
	cond_fini(&w->wake);
	mutex_fini(&w->mutex);
	mutex_fini(&w->file_mutex);
	free(w);
}

/* --- majorities --- */

struct vote {
	struct witness *w;
	struct node_view view;
	uint32_t holder;
	uint32_t voted; /* a bit for each member */
};

/* Count the member.  True: a majority has voted. */
static bool vote(struct vote *v, uint32_t id)
{
	const struct membership *m = &v->view.members;

	if (membership_is_voter(m, id))
		v->voted |= 1u << (membership_find(m, id) - m->m);
	return (uint32_t)__builtin_popcount(v->voted) > membership_voters(m) / 2;
}

/* --- reserving --- */

struct reserving {
	struct vote vote;
	struct roster roster;
	uint32_t awaited;  /* a bit for each holder of the roster */
	uint32_t refusals; /* by voters; a client's own member counts as one */
	bool has_majority;
};

static uint32_t holder_bit(const struct roster *roster, uint32_t node)
{
	const struct roster_holder *h = roster_find(roster, node);

	return h ? 1u << (h - roster->holder) : 0;
}

static bool is_reserved(const struct reserving *r)
{
	return r->has_majority && !r->awaited;
}

static bool on_kept(void *arg, uint32_t from, struct bytes reply)
{
	struct reserving *r = arg;

	if (reply.len != 1 || !*(const uint8_t *)reply.p) {
		r->refusals += membership_is_voter(&r->vote.view.members, from);
		return (r->awaited & holder_bit(&r->roster, from)) ||
		       2 * r->refusals >= membership_voters(&r->vote.view.members);
	}
	r->awaited &= ~holder_bit(&r->roster, from);
	r->has_majority = vote(&r->vote, from);
	return is_reserved(r);
}

bool witness_reserve(struct witness *w, uint64_t party, uint64_t joined, uint32_t slot,
		     uint64_t object, const struct txn *t)
{
	uint8_t encoded[HEADER_LEN + TXN_LEN_MAX];
	struct iovec body = {encoded, HEADER_LEN + t->len};
	struct reserving r = {.vote.w = w};
	_Atomic uint64_t *retry_ms = party == LEASE_SELF ? &w->own_retry_ms : &w->client_retry_ms;
	struct peer_call call = {.kind = NODE_RESERVE,
				 .body = &body,
				 .body_count = 1,
				 .on_reply = on_kept,
				 .arg = &r};
	uint64_t dir;

	vs_assert(slot < WITNESS_SLOTS && !t->data.len);
	if (t->bad || t->len > TXN_LEN_MAX || lease_now(w->lease) < *retry_ms)
		return false;
	put_le64(encoded, joined);
	put_le64(encoded + 8, ++w->sequence);
	put_le64(encoded + INDEX_OFF, store_last_index(w->store));
	put_le64(encoded + 24, object);
	put_le16(encoded + 32, (uint16_t)slot);
	put_le16(encoded + 34, (uint16_t)t->len);
	put_le64(encoded + 36, w->session);
	memcpy(encoded + HEADER_LEN, t->buf, t->len);
	node_view(w->node, &r.vote.view);
	/* The majorities of two configurations overlap only if the earlier one is committed. */
	if (!r.vote.view.committed || roster_load(w->store, &r.roster) ||
	    !(dir = accept(w, party,
			   decode(w->calls->id, &(struct bytes){encoded, body.iov_len}))) ||
	    !lease_try_recall(w->lease, party, dir))
		return false;
	r.awaited = ((1u << r.roster.count) - 1) & ~holder_bit(&r.roster, w->calls->id);
	r.refusals = party != LEASE_SELF && membership_is_voter(&r.vote.view.members, w->calls->id);
	r.has_majority = party == LEASE_SELF && vote(&r.vote, w->calls->id);
	if (!is_reserved(&r) && !calls_run(w->calls, &call, &r.vote.view.members, RESERVE_MS))
		*retry_ms = lease_now(w->lease) + BACKOFF_MS;
	return is_reserved(&r);
}

/* --- recovering --- */

/* Accept no more of that lease, and copy what there is to *out, which the caller frees. */
static enum vs_err VS_MUST_USE seal(struct witness *w, uint32_t holder, uint64_t joined,
				    uint64_t epoch, uint8_t **out, size_t *len) EXCLUDES(w->mutex)
{
	*len = 0;
	*out = malloc((size_t)WITNESS_SLOTS * (HEADER_LEN + TXN_LEN_MAX));
	if (!*out)
		return VS_ERR_NOMEM;
	mutex_lock(&w->mutex);
	if (epoch > w->collected_epoch)
		w->collected_epoch = epoch;
	for (const struct reservation *r = w->first; r; r = r->next) {
		if (r->holder == holder && r->joined == joined) {
			memcpy(*out + *len, r->encoded, r->len);
			*len += r->len;
		}
	}
	mutex_unlock(&w->mutex);
	return VS_OK;
}

void witness_on_collect(struct witness *w, uint32_t from, uint64_t token, struct bytes body)
{
	const uint8_t *p = body.p;
	struct roster roster;
	uint8_t *all;
	size_t len;

	if (body.len != COLLECT_LEN || roster_load(w->store, &roster) ||
	    roster.epoch < get_le64(p + 12) ||
	    seal(w, get_le32(p), get_le64(p + 4), roster.epoch, &all, &len))
		return;
	calls_reply(w->calls, from, token, bytes_of(all, len));
	free(all);
}

static bool on_collected(void *arg, uint32_t from, struct bytes reply)
{
	struct vote *v = arg;
	struct reservation *r;

	mutex_lock(&v->w->mutex);
	while (reply.len && (r = decode(v->holder, &reply)))
		(void)keep(v->w, r);
	mutex_unlock(&v->w->mutex);
	return !reply.len && vote(v, from);
}

/* Add the reservations of a majority to this node's. */
static bool collect(struct witness *w, uint64_t epoch, const struct roster_holder *h,
		    uint32_t wait_ms)
{
	uint8_t request[COLLECT_LEN];
	struct iovec body = {request, sizeof request};
	struct vote v = {.w = w, .holder = h->node};
	struct peer_call call = {.kind = NODE_COLLECT,
				 .body = &body,
				 .body_count = 1,
				 .on_reply = on_collected,
				 .arg = &v};

	put_le32(request, h->node);
	put_le64(request + 4, h->joined);
	put_le64(request + 12, epoch);
	node_view(w->node, &v.view);
	return vote(&v, w->calls->id) || calls_run(w->calls, &call, &v.view.members, wait_ms);
}

/* A failed condition means that another writer has proposed it, or has removed the holder. */
static enum vs_err VS_MUST_USE propose(struct witness *w, const struct roster *roster,
				       const struct reservation *r)
{
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	txn_append_encoded(&t, bytes_of(r->encoded + HEADER_LEN, r->len - HEADER_LEN));
	roster_txn_require(&t, roster);
	err = t.bad ? t.bad : node_propose(w->node, &t, NULL, &result);
	txn_fini(&t);
	return err == VS_ERR_COND || err == VS_ERR_CORRUPT_VALUE ? VS_OK : err;
}

enum vs_err witness_recover(struct witness *w, const struct roster *r,
			    const struct roster_holder *h, uint64_t session)
{
	struct bytes left = {NULL, 0};
	uint8_t *all = NULL;
	uint32_t wait_ms = COLLECT_FIRST_MS;
	enum vs_err err;

	vs_assert(h->revoked);
	/*
	 * A member answers only once it has applied the revocation.  The barrier tells it of that
	 * commit, and fails without a majority.  All writers wait meanwhile, so ask again soon.
	 */
	err = node_barrier(w->node);
	for (uint32_t tries = 1; !err && !collect(w, r->epoch, h, wait_ms); tries++) {
		err = tries < COLLECT_TRIES ? node_barrier(w->node) : VS_ERR_NO_QUORUM;
		wait_ms *= 2;
	}
	if (!err)
		err = seal(w, h->node, h->joined, r->epoch, &all, &left.len);
	left.p = all;
	while (!err && left.len) {
		struct reservation *one = decode(h->node, &left);

		if (!one)
			err = VS_ERR_NOMEM;
		else if (one->session == session || one->slot >= WITNESS_OWN_SLOTS)
			err = propose(w, r, one);
		free(one);
	}
	free(all);
	return err;
}
