#include "consensus/cluster/cluster_witness.h"

#include "consensus/cluster/cluster_int.h"
#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#include <stdlib.h>

#define VERSION 1u
#define PART_LEN 512u
#define LOSS_KEY "cluster-loss" /* cluster_forget drops it with the key "cluster" */
#define LOSS_LEN 13u
#define NOTE_EVERY 64u /* entries, while further ones are waiting */

enum part { PART_APPLIED, PART_PEERS, PARTS };

struct entry_id {
	uint64_t term, index;
};

struct sighting {
	uint32_t node; /* 0: unused */
	uint64_t incarnation, index;
};

struct witness {
	struct env_file *file; /* NULL: it could not be created */
	uint64_t store_id, incarnations[IDENTITY_INCARNATIONS];
	struct entry_id earlier; /* applied before this start */
	atomic_bool is_settled;  /* the log has been checked for that entry */
	_Atomic uint64_t told;   /* the index that the others should have */

	struct mutex mutex;
	struct sighting peers[MEMBERS_MAX] GUARDED_BY(mutex); /* most recent first */
	bool is_dirty GUARDED_BY(mutex);
};

/* --- the file --- */

static struct writer begin_part(const struct witness *w, uint8_t buf[PART_LEN])
{
	struct writer out = writer_of(buf, PART_LEN);

	writer_le32(&out, VERSION);
	writer_le64(&out, w->store_id);
	return out;
}

static void write_part(struct cluster *c, enum part part, uint8_t buf[PART_LEN], struct writer *out)
{
	writer_le32(out, checksum_crc32c(buf, out->len));
	vs_assert(!out->bad);
	if (c->witness->file)
		(void)!c->cfg.disk->ops->pwritev(c->witness->file, &(struct iovec){buf, out->len},
						 1, (uint64_t)part * PART_LEN);
}

/* A part that does not verify reads as zeros. */
static struct reader read_part(const struct witness *w, const uint8_t *buf, size_t len)
{
	const bool is_valid = get_le32(buf) == VERSION && get_le64(buf + 4) == w->store_id &&
			      get_le32(buf + 12 + len) == checksum_crc32c(buf, 12 + len);

	return reader_of(buf + 12, is_valid ? len : 0);
}

static void load(struct witness *w, struct env *env)
{
	uint8_t buf[PARTS][PART_LEN] = {0};
	struct reader r;

	if (env_read_file(env, WITNESS_FILE, buf, sizeof buf, 0, &(size_t){0}))
		(void)!env_replace_file(env, WITNESS_FILE, &(struct iovec){buf, sizeof buf}, 1);
	if (env->ops->open(env, WITNESS_FILE, ENV_WRITE, &w->file))
		w->file = NULL;
	r = read_part(w, buf[PART_APPLIED], 16);
	w->earlier.term = reader_le64(&r);
	w->earlier.index = reader_le64(&r);
	w->is_settled = !w->earlier.index;
	r = read_part(w, buf[PART_PEERS], (size_t)20 * MEMBERS_MAX);
	mutex_lock(&w->mutex);
	for (struct sighting *s = w->peers; s < w->peers + MEMBERS_MAX; s++) {
		s->node = reader_le32(&r);
		s->incarnation = reader_le64(&r);
		s->index = reader_le64(&r);
	}
	mutex_unlock(&w->mutex);
}

static void save_peers(struct cluster *c)
{
	struct witness *w = c->witness;
	uint8_t buf[PART_LEN];
	struct writer out = begin_part(w, buf);
	bool is_dirty;

	mutex_lock(&w->mutex);
	for (const struct sighting *s = w->peers; s < w->peers + MEMBERS_MAX; s++) {
		writer_le32(&out, s->node);
		writer_le64(&out, s->incarnation);
		writer_le64(&out, s->index);
	}
	is_dirty = w->is_dirty;
	w->is_dirty = false;
	mutex_unlock(&w->mutex);
	if (is_dirty)
		write_part(c, PART_PEERS, buf, &out);
}

enum vs_err cluster_witness_open(struct cluster *c)
{
	struct witness *w = calloc(1, sizeof *w);

	if (!w)
		return VS_ERR_NOMEM;
	mutex_init(&w->mutex);
	w->store_id = c->identity.store;
	memcpy(w->incarnations, c->identity.incarnations, sizeof w->incarnations);
	load(w, c->cfg.disk);
	c->witness = w;
	return VS_OK;
}

void cluster_witness_close(struct cluster *c)
{
	struct witness *w = c->witness;

	if (!w)
		return;
	save_peers(c);
	if (w->file)
		c->cfg.disk->ops->close(w->file);
	mutex_fini(&w->mutex);
	free(w);
	c->witness = NULL;
}

/* --- the positions of the members --- */

/* The node's place, or the last one. */
static struct sighting *place_of(struct witness *w, uint32_t node) REQUIRES(w->mutex)
{
	struct sighting *s = w->peers;

	while (s->node != node && s < w->peers + MEMBERS_MAX - 1)
		s++;
	return s;
}

void cluster_witness_tell(struct cluster *c, uint32_t to)
{
	struct witness *w = c->witness;
	uint8_t body[32];
	struct sighting s;

	if (!w)
		return;
	mutex_lock(&w->mutex);
	s = *place_of(w, to);
	mutex_unlock(&w->mutex);
	put_le64(body, w->incarnations[0]);
	put_le64(body + 8, w->told);
	put_le64(body + 16, s.incarnation);
	put_le64(body + 24, s.node == to ? s.index : 0);
	(void)c->net.request(c->net.arg, to, NODE_SEEN, 0, &(struct iovec){body, sizeof body}, 1);
}

/* A lower index counts only once the node has disowned that start, as a copy does. */
static void remember(struct witness *w, struct sighting now)
{
	struct sighting *s;

	mutex_lock(&w->mutex);
	s = place_of(w, now.node);
	if (s->node != now.node || now.index > s->index ||
	    (now.index == s->index && now.incarnation != s->incarnation) ||
	    (now.incarnation >> 32) - (s->incarnation >> 32) >= IDENTITY_INCARNATIONS) {
		memmove(w->peers + 1, w->peers, (size_t)(s - w->peers) * sizeof *s);
		w->peers[0] = now;
		w->is_dirty = true;
	}
	mutex_unlock(&w->mutex);
}

/* A node that is damaged or known to be a copy already votes with care. */
static bool has_forgotten(struct cluster *c, uint64_t incarnation, uint64_t index)
{
	struct node_status st;
	struct node_view view;
	bool is_own = false;

	for (uint32_t i = 0; i < IDENTITY_INCARNATIONS; i++)
		is_own |= incarnation && incarnation == c->witness->incarnations[i];
	if (!is_own || index <= c->witness->told)
		return false;
	node_view(cluster_node(c), &view);
	if (view.restored || !node_is_whole(cluster_node(c)))
		return false;
	node_status(cluster_node(c), &st);
	return st.last < index;
}

void cluster_witness_on_request(struct cluster *c, uint32_t from, struct bytes body)
{
	const uint8_t *p = body.p;

	if (!c->witness || body.len < 32)
		return;
	remember(c->witness, (struct sighting){from, get_le64(p), get_le64(p + 8)});
	if (atomic_load(&c->rolled_back) || !has_forgotten(c, get_le64(p + 16), get_le64(p + 24)))
		return;
	cluster_log(c, NODE_NEWS_MEMBERS,
		    "another member has seen this node store entries that it lacks, so its disk "
		    "was rolled back");
	cluster_mark_rolled_back(c);
}

void cluster_witness_report(struct cluster *c)
{
	struct node_status st;
	uint64_t index;

	if (!c->witness)
		return;
	save_peers(c);
	node_status(cluster_node(c), &st);
	index = st.applied < st.durable ? st.applied : st.durable;
	if (index == atomic_exchange(&c->witness->told, index))
		return;
	for (const struct node_peer *p = st.peer; p < node_status_end(&st); p++)
		if (p->id != st.id)
			cluster_witness_tell(c, p->id);
}

/* --- entries that the cluster has lost --- */

static void note_applied(struct cluster *c, struct entry_id entry)
{
	uint8_t buf[PART_LEN];
	struct writer out = begin_part(c->witness, buf);

	writer_le64(&out, entry.term);
	writer_le64(&out, entry.index);
	write_part(c, PART_APPLIED, buf, &out);
}

void cluster_witness_applied(struct cluster *c, const struct log_record *rec)
{
	if (c->witness && c->witness->is_settled &&
	    (rec->index % NOTE_EVERY == 0 ||
	     replog_info(c->store, rec->index + 1, NULL, NULL, NULL)))
		note_applied(c, (struct entry_id){rec->term, rec->index});
}

static enum vs_err report_loss(struct cluster *c)
{
	uint8_t value[LOSS_LEN] = {VERSION};
	struct key k;

	cluster_log(c, NODE_NEWS_DIVERGED,
		    "the cluster has lost writes that this node had seen committed; the data "
		    "directories of other members were put back");
	if (cluster_feature_level(c->store) < WITNESS_LOSS_LEVEL)
		return VS_OK;
	put_le32(value + 1, c->cfg.id);
	put_le64(value + 5, store_now_ns(c->store));
	cluster_key(&k, LOSS_KEY);
	return keyspace_put_from_reserve(store_keyspace(c->store), &k,
					 bytes_of(value, sizeof value));
}

void cluster_witness_check_log(struct cluster *c)
{
	struct witness *w = c->witness;
	struct replog_boot log;
	uint64_t term;
	bool is_lost;

	if (!w || w->is_settled || replog_boot(c->store, &log))
		return;
	if (log.applied_index < w->earlier.index)
		is_lost = true; /* this node has passed a barrier */
	else
		is_lost = !replog_info(c->store, w->earlier.index, &term, NULL, NULL) &&
			  term != w->earlier.term;
	if (is_lost && report_loss(c))
		return;
	note_applied(c, (struct entry_id){log.applied_term, log.applied_index});
	w->is_settled = true;
}

struct witness_loss witness_loss_get(struct keyspace *ks)
{
	uint8_t value[LOSS_LEN];
	struct key k;
	size_t len;

	cluster_key(&k, LOSS_KEY);
	if (keyspace_get(ks, &k, value, sizeof value, &len) || len != sizeof value ||
	    value[0] != VERSION)
		return (struct witness_loss){0};
	return (struct witness_loss){get_le32(value + 1), get_le64(value + 5)};
}

enum vs_err witness_loss_confirm(struct keyspace *ks)
{
	struct key k;
	struct txn t;
	enum vs_err err;

	cluster_key(&k, LOSS_KEY);
	txn_init(&t);
	t.use_reserve = true;
	txn_if_present(&t, &k);
	txn_del(&t, &k);
	err = keyspace_propose(ks, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err == VS_ERR_COND ? VS_ERR_NOENT : err;
}
