#include "consensus/node/node_repair.h"

#include "consensus/node/node_log.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_rpc.h"
#include "engine/store/last_copy.h"

#include <stdlib.h>

#define FETCH_MS 5000u /* for one peer to answer */
#define FETCH_LEN 12u
#define FETCH_BLOCK_LEN 20u
#define FETCH_ENTRY_LEN 16u

struct request {
	uint64_t token, index;
	uint64_t term; /* of an entry; 0: a chunk is wanted */
	uint32_t from, data_off;
	uint32_t off, len; /* of a part of the chunk; len 0: all of it */
	bool unverified;   /* the entry is wanted even if it is damaged */
};

struct node_repair {
	struct request request[NODE_REPAIR_REQUESTS];
	uint32_t count;
};

struct node_repair *node_repair_new(void)
{
	return calloc(1, sizeof(struct node_repair));
}

/* --- asking --- */

struct peers {
	uint32_t id[NODE_PEERS_MAX], count;
};

/*
 * Ask one peer after another for len bytes, which the caller verifies.  After a failure, *peers has
 * those that answered.
 */
static enum vs_err fetch(struct node *n, struct peers *peers, enum node_request_kind kind,
			 struct bytes body, void *buf, uint32_t len) REQUIRES(n->mutex)
{
	enum vs_err err = VS_ERR_NOENT;

	for (uint32_t i = 0; i < peers->count && err && !node_has_ended(n);) {
		struct node_call call = {.data = buf, .data_len = len};

		if (node_rpc_begin(n, &call, peers->id[i], kind, body) &&
		    node_rpc_await(n, &call, FETCH_MS)) {
			err = call.err;
			i++;
		} else {
			err = VS_ERR_TIMEOUT;
			memmove(peers->id + i, peers->id + i + 1,
				(--peers->count - i) * sizeof *peers->id);
		}
	}
	return err;
}

/* No node has the whole chunk, but each block may be intact on one of them. */
static enum vs_err fetch_blocks(struct node *n, struct peers *peers, struct chunk_id id,
				uint8_t *buf, uint32_t len) EXCLUDES(n->mutex)
{
	uint8_t body[FETCH_BLOCK_LEN];
	enum vs_err err = VS_OK;

	put_le64(body, id.index);
	put_le32(body + 8, id.data_off);
	for (uint32_t off = 0; !err && off < len; off += CHECKSUM_BLOCK) {
		const uint32_t part = len - off < CHECKSUM_BLOCK ? len - off : CHECKSUM_BLOCK;

		put_le32(body + 12, off);
		put_le32(body + 16, part);
		mutex_lock(&n->mutex);
		err = fetch(n, peers, NODE_FETCH, bytes_of(body, sizeof body), buf + off, part);
		mutex_unlock(&n->mutex);
		if (err &&
		    !store_chunk_read_own(n->store, id.index, id.data_off, off, buf + off, part))
			err = VS_OK;
	}
	return err;
}

enum vs_err node_fetch(void *arg, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	struct node *n = arg;
	uint8_t body[FETCH_LEN];
	struct peers peers;
	enum vs_err err;

	put_le64(body, index);
	put_le32(body + 8, data_off);
	mutex_lock(&n->mutex);
	peers.count = node_members_peers(n, peers.id);
	err = fetch(n, &peers, NODE_FETCH, bytes_of(body, sizeof body), buf, len);
	mutex_unlock(&n->mutex);
	if (!err || !peers.count || len <= CHECKSUM_BLOCK)
		return err;
	return fetch_blocks(n, &peers, (struct chunk_id){index, data_off}, buf, len);
}

/* The payload of that entry, which the caller frees.  NULL: it is missing or damaged. */
static uint8_t *read_entry(struct store *s, uint64_t index, uint64_t term, uint32_t *len)
{
	uint64_t before, after;
	uint8_t *buf;

	if (replog_info(s, index, &before, NULL, len) || before != term)
		return NULL;
	buf = malloc(*len);
	if (buf && (replog_repair(s, index, NULL) || replog_read(s, index, buf, *len, len) ||
		    replog_info(s, index, &after, NULL, NULL) || after != term)) {
		free(buf);
		buf = NULL;
	}
	return buf;
}

/* No node has the whole entry, but each part may be intact on one of them. */
static enum vs_err merge_entry(struct node *n, const struct peers *peers, struct bytes body,
			       uint64_t index, uint32_t len) EXCLUDES(n->mutex)
{
	uint8_t *copies = malloc((peers->count + 1) * (size_t)len);
	uint32_t count = 1;
	enum vs_err err =
		copies ? replog_read_unverified(n->store, index, copies, len) : VS_ERR_NOMEM;

	mutex_lock(&n->mutex);
	for (uint32_t i = 0; !err && i < peers->count; i++) {
		struct peers one = {{peers->id[i]}, 1};

		if (!fetch(n, &one, NODE_FETCH_UNVERIFIED, body, copies + count * (size_t)len, len))
			count++;
	}
	mutex_unlock(&n->mutex);
	if (!err)
		err = replog_merge(n->store, index, copies, count, len);
	free(copies);
	return err;
}

static enum vs_err fetch_entry(struct node *n, uint64_t index, uint64_t term) EXCLUDES(n->mutex)
{
	uint8_t body[FETCH_ENTRY_LEN], type, *buf;
	struct replog_entry e;
	struct peers peers;
	uint32_t len;
	enum vs_err err = replog_info(n->store, index, NULL, &type, &len);

	if (err)
		return err;
	buf = malloc(len);
	if (!buf)
		return VS_ERR_NOMEM;
	put_le64(body, index);
	put_le64(body + 8, term);
	mutex_lock(&n->mutex);
	peers.count = node_members_peers(n, peers.id);
	err = fetch(n, &peers, NODE_FETCH_ENTRY, bytes_of(body, sizeof body), buf, len);
	mutex_unlock(&n->mutex);
	if (!err) {
		err = replog_decode(bytes_of(buf, len), type, index, term, &e);
		if (!err)
			err = replog_repair(n->store, index, &e);
	} else if (peers.count) {
		err = merge_entry(n, &peers, bytes_of(body, sizeof body), index, len);
	}
	if (!err)
		node_notify(n, NODE_NEWS_DISK,
			    "entry %llu of the log was repaired from another node",
			    (unsigned long long)index);
	free(buf);
	return err;
}

bool node_repair_entry(struct node *n, struct raft_event *ev)
{
	const uint64_t index = n->st.hole;
	uint64_t term;
	uint32_t len;
	uint8_t *own;
	bool readable;

	if (!index || node_has_ended(n) || !raft_term_of(n->raft, index, &term))
		return false;
	mutex_unlock(&n->mutex);
	/* A hole reaches from the first damaged entry to the last, over the intact ones. */
	own = read_entry(n->store, index, term, &len);
	readable = own || !fetch_entry(n, index, term);
	free(own);
	mutex_lock(&n->mutex);
	if (readable)
		node_log_note_repair(n, index);
	*ev = (struct raft_event){.type = RAFT_REPAIRED, .u.repaired = {index, term}};
	return readable;
}

/* --- answering --- */

void node_repair_on_fetch(struct node *n, uint32_t from, uint16_t kind, uint64_t token,
			  struct bytes body)
{
	struct node_repair *r = n->repair;
	struct reader in = reader_of(body.p, body.len);
	struct request q = {.from = from, .token = token, .index = reader_le64(&in)};

	if (kind == NODE_FETCH)
		q.data_off = reader_le32(&in);
	else
		q.term = reader_le64(&in);
	q.unverified = kind == NODE_FETCH_UNVERIFIED;
	if (kind == NODE_FETCH && body.len == FETCH_BLOCK_LEN) {
		q.off = reader_le32(&in);
		q.len = reader_le32(&in);
	}
	/* A peer that gets no answer asks another node. */
	if (body.len != (q.term  ? FETCH_ENTRY_LEN
			 : q.len ? FETCH_BLOCK_LEN
				 : FETCH_LEN) ||
	    in.bad || q.off % CHECKSUM_BLOCK || q.len > CHECKSUM_BLOCK ||
	    r->count == NODE_REPAIR_REQUESTS)
		return;
	r->request[r->count++] = q;
	cond_signal(&n->cond.transfer);
}

/* The chunk or its block, which the caller frees.  NULL: it is missing or damaged here too. */
static uint8_t *read_chunk(struct store *s, const struct request *q, uint32_t *len)
{
	enum vs_err err = store_chunk_len(s, q->index, q->data_off, len);
	uint8_t *buf;

	if (err == VS_ERR_CORRUPT_PAGE || err == VS_ERR_IO_READ || err == VS_ERR_NOENT) {
		const struct chunk_id id = {q->index, q->data_off};

		*len = q->len;
		err = err == VS_ERR_NOENT ? store_chunk_read_unapplied(s, id, q->off, len, &buf)
					  : store_chunk_search(s, id, q->off, len, &buf);
		return err ? NULL : buf;
	}
	if (err)
		return NULL;
	*len = q->len ? q->len : *len;
	buf = malloc(*len);
	if (buf && store_chunk_read_own(s, q->index, q->data_off, q->off, buf, *len)) {
		free(buf);
		buf = NULL;
	}
	return buf;
}

/* As read_entry, but the asker verifies it. */
static uint8_t *read_unverified(struct store *s, const struct request *q, uint32_t *len)
{
	uint64_t term;
	uint8_t *buf;

	if (replog_info(s, q->index, &term, NULL, len) || term != q->term)
		return NULL;
	buf = malloc(*len);
	if (buf && replog_read_unverified(s, q->index, buf, *len)) {
		free(buf);
		buf = NULL;
	}
	return buf;
}

bool node_repair_serve(struct node *n)
{
	struct node_repair *r = n->repair;
	struct request q;
	uint32_t len = 0;
	uint8_t *data;

	if (!r->count)
		return false;
	q = r->request[0];
	memmove(r->request, r->request + 1, --r->count * sizeof q);
	mutex_unlock(&n->mutex);
	if (!q.term)
		data = read_chunk(n->store, &q, &len);
	else if (q.unverified)
		data = read_unverified(n->store, &q, &len);
	else
		data = read_entry(n->store, q.index, q.term, &len);
	mutex_lock(&n->mutex);
	(void)node_send(n, q.from, NODE_CHUNK, q.token, bytes_of(data, data ? len : 0));
	free(data);
	return true;
}
