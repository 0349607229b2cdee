#include "consensus/node/node_log.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define WINDOW_BYTES (64u << 20)
#define BACKLOG_MAX 4096u /* entries; a node that lags more is not keeping up anyway */
#define DEFERRED_MAX 256u /* a message beyond this is lost, and sent again */

/* The entries of an APPEND that is being sent. */
struct append {
	uint32_t count;
	int iov_count;
	struct payload *payload[MESSAGE_ENTRIES_MAX];
	struct raft_entry table[MESSAGE_ENTRIES_MAX];
	struct iovec iov[PAYLOAD_PARTS * MESSAGE_ENTRIES_MAX];
};

struct node_log {
	struct window window;
	uint64_t position;
	uint64_t written;
	uint64_t truncate_seq;    /* the last write that dropped entries */
	uint64_t damage_found;    /* an entry of which the core has not been told; 0: none */
	uint64_t damage_reported; /* the last of which it was told, until that is repaired */
	bool hole;
	struct append append, deferred_append;
	struct raft_msg deferred[DEFERRED_MAX]; /* a ring, for the transfer thread */
	uint32_t deferred_first, deferred_count;
};

struct node_log *node_log_new(uint64_t last_index, uint64_t window_bytes)
{
	struct node_log *log = calloc(1, sizeof *log);

	if (!log)
		return NULL;
	window_init(&log->window, last_index,
		    window_bytes && window_bytes < WINDOW_BYTES ? window_bytes : WINDOW_BYTES);
	log->written = last_index;
	return log;
}

void node_log_free(struct node_log *log)
{
	if (log)
		window_fini(&log->window);
	free(log);
}

/* --- entries in memory --- */

bool node_log_can_append(const struct node *n, uint32_t count)
{
	return window_room(&n->log->window, n->log->written, count);
}

void node_log_append(struct node *n, uint64_t term, struct payload *p)
{
	window_put(&n->log->window, term, p);
	n->log->position += node_log_cost(p->len);
}

void node_log_truncate(struct node *n, uint64_t index, uint64_t seq)
{
	struct node_log *log = n->log;

	vs_assert(index > 0 && seq > log->truncate_seq);
	window_cut(&log->window, index);
	log->truncate_seq = seq;
	if (log->written >= index)
		log->written = index - 1;
}

void node_log_trim(struct node *n)
{
	window_trim(&n->log->window, n->log->written);
}

void node_log_set_memory_limit(struct node *n, uint64_t bytes)
{
	n->log->window.bytes_max = bytes;
}

/* --- sending --- */

/* Read an entry that has left the window.  It needs no mutex. */
static enum vs_err read_entry(struct store *s, uint64_t index, uint64_t *term, struct payload **out)
{
	struct payload *p;
	uint32_t len;
	uint8_t type;
	enum vs_err err;

	if (replog_info(s, index, term, &type, &len))
		return VS_ERR_NOENT;
	p = malloc(sizeof *p + len);
	if (!p)
		return VS_ERR_NOMEM;
	*p = (struct payload){.len = len};
	atomic_init(&p->refs, 1);
	p->type = type == LOG_NOOP     ? RAFT_ENTRY_NOOP
		  : type == LOG_CONFIG ? RAFT_ENTRY_CONFIG
				       : RAFT_ENTRY_DATA;
	err = replog_read(s, index, p->bytes, len, &len);
	if (err)
		payload_drop(p);
	else
		*out = p;
	return err;
}

static bool leads_in(const struct node *n, uint64_t term) REQUIRES(n->mutex)
{
	return n->st.role == RAFT_LEADER && n->st.hard.term == term && !node_has_ended(n);
}

/* Add the next entry of m.  A leader's log does not change while the mutex is released (C6). */
static bool add_entry(struct node *n, struct raft_msg *m, struct append *a, bool unlocks)
	REQUIRES(n->mutex)
{
	const uint64_t index = m->index + 1 + a->count;
	const struct window_slot *s = window_get(&n->log->window, index);
	struct payload *p = s ? s->p : NULL;
	uint64_t term = s ? s->term : 0;
	enum vs_err err = VS_OK;
	struct iovec *iov = a->iov + a->iov_count;
	uint32_t skip, len;

	if (s) {
		payload_take(p);
	} else if (unlocks) {
		mutex_unlock(&n->mutex);
		err = read_entry(n->store, index, &term, &p);
		mutex_lock(&n->mutex);
	} else {
		err = read_entry(n->store, index, &term, &p);
	}
	if ((err == VS_ERR_CORRUPT_RECORD || err == VS_ERR_IO_READ) && index > n->st.base &&
	    (!unlocks || leads_in(n, m->term)))
		node_log_note_damage(n, index);
	if (err)
		return false;
	/* The core's own entries have no header on the wire. */
	skip = s || p->type == RAFT_ENTRY_DATA ? 0 : REPLOG_HEADER;
	a->payload[a->count] = p;
	a->iov_count += payload_parts(p, iov);
	len = p->len - skip;
	if (p->origin_has_data && p->origin == m->to) {
		p->origin_has_data = false;
		m->data_len -= (uint32_t)p->e.data.len;
		len -= (uint32_t)p->e.data.len;
		a->iov_count = (int)(iov - a->iov) + 1;
		iov->iov_len = len;
	}
	*iov = (struct iovec){(uint8_t *)iov->iov_base + skip, iov->iov_len - skip};
	a->table[a->count++] = (struct raft_entry){.term = term, .len = len, .type = p->type};
	return true;
}

static void send_append(struct node *n, struct raft_msg *m, bool unlocks) REQUIRES(n->mutex)
{
	struct append *a = unlocks ? &n->log->deferred_append : &n->log->append;

	while (a->count < m->count && add_entry(n, m, a, unlocks))
		;
	m->entries = a->table;
	if (a->count == m->count && (!unlocks || leads_in(n, m->term)))
		(void)n->cfg.net.message(n->cfg.net.arg, m, a->iov, a->iov_count);
	a->iov_count = 0;
	while (a->count)
		payload_drop(a->payload[--a->count]);
}

/* An APPEND must not overtake a deferred one, or the standby would reject it. */
static bool must_defer(const struct node *n, const struct raft_msg *m) REQUIRES(n->mutex)
{
	const struct node_log *log = n->log;

	if (!membership_is_standby(raft_members(n->raft), m->to))
		return false;
	for (uint32_t i = 0; i < log->deferred_count; i++)
		if (log->deferred[(log->deferred_first + i) % DEFERRED_MAX].to == m->to)
			return true;
	return m->count && !window_get(&log->window, m->index + 1);
}

void node_log_send(struct node *n, struct raft_msg *m)
{
	struct node_log *log = n->log;

	vs_assert(m->type == MESSAGE_APPEND && m->count <= MESSAGE_ENTRIES_MAX);
	if (!must_defer(n, m)) {
		send_append(n, m, false);
	} else if (log->deferred_count < DEFERRED_MAX) {
		log->deferred[(log->deferred_first + log->deferred_count++) % DEFERRED_MAX] = *m;
		cond_signal(&n->cond.transfer);
	}
}

bool node_log_send_deferred(struct node *n)
{
	struct node_log *log = n->log;
	struct raft_msg *m = &log->deferred[log->deferred_first];

	if (!log->deferred_count)
		return false;
	if (leads_in(n, m->term))
		send_append(n, m, true);
	log->deferred_first = (log->deferred_first + 1) % DEFERRED_MAX;
	log->deferred_count--;
	return true;
}

/* --- entries in the store --- */

uint64_t node_log_written(const struct node *n)
{
	return n->log->written;
}

void node_log_note_written(struct node *n, uint64_t seq, uint64_t last_index)
{
	/* Entries that a later write drops must not be read back: others take their place. */
	if (seq >= n->log->truncate_seq)
		n->log->written = last_index;
}

uint64_t node_log_cost(uint64_t len)
{
	/* A batch begins a block, and only three of the largest records fit four chunks' space. */
	return LOG_RECORD_HEADER + CHECKSUM_BLOCK + len + len / 3;
}

uint64_t node_log_position(const struct node *n)
{
	return n->log->position;
}

uint64_t node_log_position_at(const struct node *n, uint64_t index)
{
	uint64_t position = n->log->position;

	/* Every entry in the window was appended since node_new, so position includes it. */
	for (uint64_t i = n->st.last; i > index && n->st.last - i < BACKLOG_MAX; i--) {
		const struct window_slot *s = window_get(&n->log->window, i);

		if (!s)
			break;
		position -= node_log_cost(s->p->len);
	}
	return position;
}

struct replog_hard node_log_hard_state(const struct raft_hard *h)
{
	return (struct replog_hard){.term = h->term,
				    .vote = h->vote,
				    .era = h->era,
				    .damage_to = h->damage_to,
				    .damage_term = h->damage_term};
}

/* --- damage --- */

void node_log_note_damage(struct node *n, uint64_t index)
{
	/* A second report would restart the repair. */
	if (index != n->log->damage_reported)
		n->log->damage_found = index;
}

void node_log_note_repair(struct node *n, uint64_t index)
{
	if (index == n->log->damage_reported)
		n->log->damage_reported = 0;
}

bool node_log_damage_event(struct node *n, struct raft_event *ev)
{
	struct node_log *log = n->log;
	uint64_t index = log->damage_found;

	if (!index) {
		if (!n->st.damaged)
			log->damage_reported = 0;
		return false;
	}
	log->damage_reported = index;
	log->damage_found = 0;
	node_notify(n, NODE_NEWS_DISK,
		    "entry %llu of the log is damaged; asking the other nodes for it",
		    (unsigned long long)index);
	*ev = (struct raft_event){.type = RAFT_DAMAGE, .u.damage = {.from = index, .to = index}};
	return true;
}

bool node_log_has_hole(const struct node *n)
{
	return n->log->hole;
}

void node_log_set_hole(struct node *n, bool hole)
{
	n->log->hole = hole;
}
