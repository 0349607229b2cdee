#include "consensus/node/node_log.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define WINDOW_BYTES (64u << 20)
#define BACKLOG_MAX 4096u /* entries; a node that lags more is not keeping up anyway */

struct node_log {
	struct window window;
	uint64_t position;
	uint64_t written;
	uint64_t truncate_seq;    /* the last write that dropped entries */
	uint64_t damage_found;    /* an entry of which the core has not been told; 0: none */
	uint64_t damage_reported; /* the last of which it was told, until that is repaired */
	bool hole;
	/* The APPEND that is being sent. */
	struct raft_entry table[MESSAGE_ENTRIES_MAX];
	struct iovec iov[MESSAGE_ENTRIES_MAX];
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

/* Read an entry that has left the window.  NULL: that failed. */
static struct payload *read_entry(struct node *n, uint64_t index, uint64_t *term) REQUIRES(n->mutex)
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
		node_log_note_damage(n, index);
	if (err) {
		payload_drop(p);
		return NULL;
	}
	return p;
}

void node_log_send(struct node *n, struct raft_msg *m)
{
	struct node_log *log = n->log;
	struct payload *read[MESSAGE_ENTRIES_MAX];
	uint32_t read_count = 0, i;

	vs_assert(m->type == MESSAGE_APPEND && m->count <= MESSAGE_ENTRIES_MAX);
	for (i = 0; i < m->count; i++) {
		const struct window_slot *s = window_get(&log->window, m->index + 1 + i);
		uint64_t term = s ? s->term : 0;
		struct payload *p = s ? s->p : read_entry(n, m->index + 1 + i, &term);
		uint32_t skip = 0;

		if (!p)
			break;
		if (!s) {
			read[read_count++] = p;
			/* The core's own entries have no header on the wire. */
			skip = p->type == RAFT_ENTRY_DATA ? 0 : REPLOG_HEADER;
		}
		log->table[i] =
			(struct raft_entry){.term = term, .len = p->len - skip, .type = p->type};
		log->iov[i] = (struct iovec){p->bytes + skip, p->len - skip};
	}
	m->entries = log->table;
	if (i == m->count)
		(void)n->cfg.net.message(n->cfg.net.arg, m, log->iov, (int)m->count);
	while (read_count)
		payload_drop(read[--read_count]);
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
