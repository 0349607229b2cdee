/* What the file system calls: each function passes on to the store, the cluster or the lease. */
#include "consensus/replica_int.h"

#include "consensus/lease/witness.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/store_tier.h"

_Static_assert(REPLICA_DATA_MAX == LOG_DATA_MAX, "a transaction is one log record");
_Static_assert(REPLICA_RESERVATIONS == WITNESS_SLOTS, "slots are passed on unchanged");
_Static_assert(REPLICA_RECALL_ACL == LEASE_ACL, "recalls are passed on unchanged");

void replica_request_replacement(struct replica *r, enum vs_err damage)
{
	mutex_lock(&r->mutex);
	r->replacement_due = true;
	if (damage)
		r->damage = damage;
	cond_broadcast(&r->replace_cond);
	mutex_unlock(&r->mutex);
}

void replica_fail(struct replica *r, enum vs_err err)
{
	if (atomic_exchange(&r->failed, true))
		return;
	if (r->config.rebuilds && replica_rebuild_cures(err))
		replica_request_replacement(r, err);
	else if (r->config.failed)
		r->config.failed(r->config.arg, err);
}

static enum vs_err check(struct replica *r, enum vs_err err)
{
	if (vs_err_stops(err))
		replica_fail(r, err);
	return err;
}

/* --- properties --- */

uint64_t replica_session(struct replica *r)
{
	return r->session;
}

bool replica_clustered(const struct replica *r)
{
	return r->config.cluster;
}

bool replica_has_leader(struct replica *r)
{
	/* Nobody would release what background work holds for a session that is not recorded. */
	return !r->cluster ||
	       (cluster_has_entered(r->cluster) && node_keeps_up(cluster_node(r->cluster)));
}

bool replica_is_read_only(struct replica *r)
{
	return atomic_load(&r->read_only);
}

uint32_t replica_chunk_bytes(struct replica *r)
{
	struct store_stats stats;

	store_stats(r->store, &stats);
	return stats.chunk_bytes;
}

uint64_t replica_mono_ns(struct replica *r)
{
	return store_mono_ns(r->store);
}

int64_t replica_grace_ns(struct replica *r)
{
	return (int64_t)(r->config.cluster ? atomic_load(&r->grace_ns) : store_now_ns(r->store));
}

/* --- reading and changing --- */

struct keyspace *replica_keyspace(struct replica *r)
{
	return &r->keyspace;
}

enum vs_err replica_ids(struct replica *r, struct replica_ids *out)
{
	store_unused_ids(r->store, &out->unused_from, &out->unused_to);
	return store_ids_end(r->store, &out->end);
}

enum vs_err replica_propose(struct replica *r, const struct txn *t, struct txn_result *out)
{
	enum vs_err err = store_propose(r->store, t, out);

	if (!err && !r->cluster) {
		mutex_lock(&r->mutex);
		if (!r->unsynced) {
			r->unsynced = true;
			cond_signal(&r->follow_cond);
		}
		mutex_unlock(&r->mutex);
	}
	return check(r, err);
}

uint64_t replica_last_index(struct replica *r)
{
	return store_last_index(r->store);
}

enum vs_err replica_sync(struct replica *r, uint64_t index)
{
	return check(r, store_sync(r->store, index));
}

void replica_sync_async(struct replica *r, struct sync_waiter *w)
{
	store_sync_async(r->store, w);
}

enum vs_err replica_barrier(struct replica *r)
{
	return r->cluster ? cluster_barrier(r->cluster) : VS_OK;
}

enum vs_err replica_snapshot_open(struct replica *r, uint64_t id, struct keyspace **out)
{
	return snapshot_keyspace_open(r->store, id, out);
}

void replica_snapshot_close(struct keyspace *view)
{
	snapshot_keyspace_close(view);
}

bool replica_chunk_is_evicted(struct replica *r, uint64_t index, uint32_t data_off)
{
	return store_chunk_is_evicted(r->store, (struct chunk_id){index, data_off});
}

enum vs_err replica_allow_split_blocks(struct replica *r)
{
	struct txn_result result;
	struct key_pair pair;
	struct key k;
	struct txn t;
	enum vs_err err;

	key_set(&k, bytes_text(KEY_SPLIT_BLOCKS));
	err = keyspace_find(&r->keyspace, &k, &pair);
	if (err != VS_ERR_NOENT)
		return err;
	if (r->cluster && cluster_feature_level(r->store) < CLUSTER_FEATURE_SPLIT_BLOCKS)
		return VS_ERR_NOTSUP;
	txn_init(&t);
	t.use_reserve = true;
	txn_put(&t, &k, bytes_of(NULL, 0));
	err = replica_propose(r, &t, &result);
	txn_fini(&t);
	return err;
}

/* --- the keyspace: that of whichever store the replica has --- */

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	const struct replica *r = self;

	return store_get(r->store, k, buf, cap, len);
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	const struct replica *r = self;

	return store_scan(r->store, NULL, prefix, first, each, arg);
}

static enum vs_err chunk_read(void *self, uint64_t index, uint32_t data_off, uint32_t off,
			      void *buf, uint32_t len)
{
	const struct replica *r = self;

	return store_chunk_read(r->store, index, data_off, off, buf, len);
}

static enum vs_err chunk_len(void *self, uint64_t index, uint32_t data_off, uint32_t *len)
{
	const struct replica *r = self;

	return store_chunk_len(r->store, index, data_off, len);
}

static enum vs_err propose(void *self, const struct txn *t, struct txn_result *out)
{
	return replica_propose(self, t, out);
}

static enum vs_err sync_index(void *self, uint64_t index)
{
	return replica_sync(self, index);
}

static enum vs_err new_ids(void *self, uint32_t count, uint64_t *first)
{
	const struct replica *r = self;

	return store_new_ids(r->store, count, first);
}

static uint32_t changes_max(void *self)
{
	const struct replica *r = self;

	return store_changes_max(r->store);
}

static uint64_t now_ns(void *self)
{
	const struct replica *r = self;

	return store_now_ns(r->store);
}

const struct keyspace_ops replica_keyspace_ops = {
	.get = get,
	.scan = scan,
	.chunk_read = chunk_read,
	.chunk_len = chunk_len,
	.propose = propose,
	.sync = sync_index,
	.new_ids = new_ids,
	.changes_max = changes_max,
	.now_ns = now_ns,
};

/* --- changes by other nodes --- */

static void on_applied(void *arg, const struct log_record *rec)
{
	const struct replica *r = arg;

	txn_decode_effects(rec->meta, r->observe, r->observe_arg);
}

void replica_set_observer(struct replica *r, txn_effect_fn observe, void *arg)
{
	if (!r->cluster)
		return;
	node_set_observer(cluster_node(r->cluster), NULL, NULL);
	r->observe = observe;
	r->observe_arg = arg;
	if (observe)
		node_set_observer(cluster_node(r->cluster), on_applied, r);
}

bool replica_ask(struct replica *r, uint64_t session, struct bytes question, uint8_t *answer)
{
	return r->cluster && questions_ask(cluster_questions(r->cluster), cluster_node(r->cluster),
					   session, question, answer);
}

void replica_set_answer(struct replica *r, uint8_t (*answer)(void *arg, struct bytes question),
			void *arg)
{
	if (r->cluster)
		questions_set_answer(cluster_questions(r->cluster), answer, arg);
}

/* --- the read lease --- */

static bool on_recall(void *arg, const struct lease_change *change, bool own)
{
	const struct replica *r = arg;

	return r->recall(r->recall_arg, &(struct replica_recall){change->id, change->dir}, own);
}

void replica_lease_attach(struct replica *r, uint32_t lease_ms, replica_recall_fn recall, void *arg)
{
	r->recall = recall;
	r->recall_arg = arg;
	lease_attach(cluster_lease(r->cluster), lease_ms, on_recall, r);
}

void replica_lease_detach(struct replica *r)
{
	lease_detach(cluster_lease(r->cluster));
}

struct replica_cover replica_lease_covers(struct replica *r, uint64_t id)
{
	struct lease_cover c = lease_covers(cluster_lease(r->cluster), id);

	return (struct replica_cover){c.object, c.names, c.until_ms, c.epoch};
}

enum vs_err replica_lease_barrier(struct replica *r, const struct vs_cancel *cancel)
{
	return lease_barrier(cluster_lease(r->cluster), cancel);
}

enum vs_err replica_lease_announce(struct replica *r, uint64_t id, uint64_t *epoch)
{
	return lease_announce(cluster_lease(r->cluster), id, epoch);
}

bool replica_lease_reserve(struct replica *r, uint64_t epoch, uint32_t slot, uint64_t object,
			   const struct txn *t)
{
	return cluster_reserve(r->cluster, epoch, slot, object, t);
}

void replica_lease_abandon(struct replica *r)
{
	lease_abandon(cluster_lease(r->cluster));
}

/* --- space --- */

/* store_space, with no more available than the other nodes have. */
static enum vs_err group_space(struct replica *r, struct store_space *out)
{
	uint64_t limit = r->cluster ? node_free_space(cluster_node(r->cluster)) : UINT64_MAX;
	enum vs_err err = store_space(r->store, out);

	if (!err && limit < out->avail_bytes) {
		out->total_bytes -= out->avail_bytes - limit;
		out->avail_bytes = limit;
	}
	if (!err && limit < out->sure_bytes)
		out->sure_bytes = limit;
	return err;
}

enum vs_err replica_space(struct replica *r, struct replica_space *out)
{
	struct store_space space;
	enum vs_err err = group_space(r, &space);

	if (!err)
		*out = (struct replica_space){space.total_bytes, space.avail_bytes,
					      space.sure_bytes};
	return err;
}

enum vs_err replica_majority_space(struct replica *r, struct replica_space *out)
{
	enum vs_err err = replica_space(r, out);
	uint64_t bytes = r->cluster ? node_majority_space(cluster_node(r->cluster)) : 0;

	if (!err && bytes > out->avail_bytes) {
		out->total_bytes += bytes - out->avail_bytes;
		out->avail_bytes = bytes;
	}
	if (!err && bytes > out->sure_bytes)
		out->sure_bytes = bytes;
	return err;
}

enum vs_err replica_capacity(struct replica *r, uint64_t reserved_bytes,
			     struct replica_capacity *out)
{
	struct store_space space;
	struct store_stats stats;
	enum vs_err err = group_space(r, &space);

	if (err)
		return err;
	space.avail_bytes -=
		reserved_bytes < space.avail_bytes ? reserved_bytes : space.avail_bytes;
	out->metadata_bytes = space.avail_bytes;
	if (r->tier)
		tier_space(r->tier, &space);
	store_stats(r->store, &stats);
	out->total_bytes = space.total_bytes;
	out->avail_bytes = space.avail_bytes;
	out->objects = stats.objects;
	return VS_OK;
}

bool replica_wait_for_space(struct replica *r)
{
	return store_tier_wait(r->store);
}

void replica_kick(struct replica *r)
{
	mutex_lock(&r->mutex);
	r->kick = true;
	cond_signal(&r->maintain_cond);
	mutex_unlock(&r->mutex);
}
