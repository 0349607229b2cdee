/* The calls of replica.h: each goes to the replica's keyspace or to its implementation. */
#include "consensus/lease/change.h"
#include "consensus/replica/replica_ops.h"
#include "engine/base/timeouts.h"
#include "engine/object/object.h"

#include <stdlib.h>

#define EXTENT_BATCH 256u

uint64_t replica_session(struct replica *r)
{
	return r->session;
}

uint64_t replica_incarnation(struct replica *r)
{
	return atomic_load(&r->sessions_lost) + 1;
}

uint64_t replica_expiries(struct replica *r)
{
	return r->ops->expiries ? r->ops->expiries(r) : atomic_load(&r->sessions_lost);
}

bool replica_clustered(const struct replica *r)
{
	return r->clustered;
}

bool replica_is_remote(const struct replica *r)
{
	return r->remote;
}

uint64_t replica_volume(const struct replica *r)
{
	return r->volume;
}

uint32_t replica_interrupt_ms(const struct replica *r)
{
	return r->remote ? TIMEOUT_CALL_MS : TIMEOUT_ELECTION_MS;
}

void replica_set_wait_policy(struct replica *r, bool (*keeps_waiting)(void *arg), void *arg)
{
	if (r->ops->set_wait_policy)
		r->ops->set_wait_policy(r, keeps_waiting, arg);
}

bool replica_is_read_only(struct replica *r)
{
	return atomic_load(&r->read_only);
}

bool replica_is_stranded(struct replica *r)
{
	return atomic_load(&r->is_stranded);
}

bool replica_may_discard(struct replica *r)
{
	return !replica_is_read_only(r) && replica_has_leader(r);
}

uint32_t replica_chunk_bytes(struct replica *r)
{
	return r->chunk_bytes;
}

struct keyspace *replica_keyspace(struct replica *r)
{
	return &r->keyspace;
}

enum vs_err replica_propose(struct replica *r, const struct txn *t, struct txn_result *out)
{
	return keyspace_propose(&r->keyspace, t, out);
}

enum vs_err replica_sync(struct replica *r, uint64_t index)
{
	return keyspace_sync(&r->keyspace, index);
}

void replica_snapshot_close(struct replica *r, struct keyspace *view)
{
	if (view)
		r->ops->snapshot_close(view);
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
	txn_init(&t);
	t.use_reserve = true;
	txn_put(&t, &k, bytes_of(NULL, 0));
	err = replica_propose(r, &t, &result);
	txn_fini(&t);
	return err;
}

uint32_t replica_feature_level(struct replica *r)
{
	return r->ops->feature_level(r);
}

bool replica_has_leader(struct replica *r)
{
	return r->ops->has_leader(r);
}

uint64_t replica_mono_ns(struct replica *r)
{
	return r->ops->mono_ns(r);
}

int64_t replica_grace_ns(struct replica *r)
{
	return r->ops->grace_ns(r);
}

enum vs_err replica_ids(struct replica *r, uint64_t volume, struct replica_ids *out)
{
	return r->ops->ids(r, volume, out);
}

uint64_t replica_last_index(struct replica *r)
{
	return r->ops->last_index(r);
}

void replica_sync_async(struct replica *r, struct sync_waiter *w)
{
	r->ops->sync_async(r, w);
}

enum vs_err replica_barrier(struct replica *r)
{
	return r->ops->barrier(r);
}

enum vs_err replica_snapshot_open(struct replica *r, uint64_t id, struct keyspace **out)
{
	return r->ops->snapshot_open(r, id, out);
}

bool replica_has_tier(struct replica *r)
{
	return r->ops->has_tier(r);
}

bool replica_chunk_is_evicted(struct replica *r, uint64_t index, uint32_t data_off)
{
	return r->ops->chunk_is_evicted(r, index, data_off);
}

enum vs_err replica_describe_chunks(struct replica *r, struct chunk_status *chunks, uint32_t count)
{
	return r->ops->describe_chunks(r, chunks, count);
}

enum vs_err replica_clip_to_intact(struct replica *r, uint64_t content, uint64_t off, uint64_t *len)
{
	struct object_extent e[EXTENT_BATCH];
	struct chunk_status chunks[EXTENT_BATCH];
	bool more = true;

	for (uint64_t at = off; more && at < off + *len;) {
		uint32_t count;
		enum vs_err err = object_extents(&r->keyspace, content, at, off + *len, e,
						 EXTENT_BATCH, &count, &more);

		if (err || !count)
			return err;
		for (uint32_t n = 0; n < count; n++)
			chunks[n].id = (struct chunk_id){e[n].index, e[n].data_off};
		err = replica_describe_chunks(r, chunks, count);
		if (err)
			return err == VS_ERR_NOTSUP ? VS_OK : err;
		for (uint32_t n = 0; n < count; n++) {
			if (chunks[n].flags & CHUNK_DAMAGED) {
				*len = e[n].start > off ? e[n].start - off : 0;
				return VS_OK;
			}
		}
		at = e[count - 1].end;
	}
	return VS_OK;
}

void replica_set_observer(struct replica *r, replica_observer_fn observe, void *arg)
{
	r->ops->set_observer(r, observe, arg);
}

enum vs_err replica_each_mount(struct replica *r, replica_mount_fn each, void *arg)
{
	return r->ops->each_mount(r, each, arg);
}

enum vs_err replica_ask(struct replica *r, uint64_t session, struct bytes callback,
			uint32_t alive_ms, uint8_t *answer)
{
	return r->ops->ask(r, session, callback, alive_ms, answer);
}

void replica_set_answer(struct replica *r, replica_answer_fn answer, void *arg)
{
	r->ops->set_answer(r, answer, arg);
}

void replica_lease_attach(struct replica *r, uint32_t lease_ms, replica_recall_fn recall, void *arg)
{
	r->ops->lease_attach(r, lease_ms, recall, arg);
}

void replica_lease_detach(struct replica *r)
{
	r->ops->lease_detach(r);
}

struct replica_cover replica_lease_covers(struct replica *r, uint64_t id)
{
	return r->ops->lease_covers(r, id);
}

enum vs_err replica_lease_barrier(struct replica *r, uint64_t id, const struct vs_cancel *cancel)
{
	return r->ops->lease_barrier(r, id, cancel);
}

enum vs_err replica_list_recalls(struct keyspace *ks, const struct txn *t,
				 struct replica_recalls **out)
{
	struct lease_changes *changes;
	const enum vs_err err = lease_changes_new(ks, t, &changes);

	if (err)
		return err;
	*out = malloc(sizeof **out + changes->count * sizeof *(*out)->v);
	for (uint32_t n = 0; *out && n < changes->count; n++)
		(*out)->v[n] = (struct replica_recall){changes->v[n].id, changes->v[n].dir};
	if (*out)
		(*out)->count = changes->count;
	free(changes);
	return *out ? VS_OK : VS_ERR_NOMEM;
}

enum vs_err replica_space(struct replica *r, struct replica_space *out)
{
	return r->ops->space(r, out);
}

bool replica_frees_space(struct replica *r, uint64_t id)
{
	return r->ops->frees_space(r, id);
}

enum vs_err replica_majority_space(struct replica *r, struct replica_space *out)
{
	return r->ops->majority_space(r, out);
}

enum vs_err replica_capacity(struct replica *r, uint64_t reserved_bytes,
			     struct replica_capacity *out)
{
	return r->ops->capacity(r, reserved_bytes, out);
}

bool replica_wait_for_space(struct replica *r)
{
	return r->ops->wait_for_space(r);
}

uint64_t replica_returning_bytes(struct replica *r)
{
	return r->ops->returning_bytes(r);
}

uint64_t replica_dead_counter(struct replica *r)
{
	return r->ops->dead_counter(r);
}

void replica_set_reclaimable(struct replica *r, uint64_t dead_counter, uint64_t bytes)
{
	atomic_store(&r->dead_floor, (int64_t)dead_counter - (int64_t)bytes);
}

void replica_kick(struct replica *r)
{
	r->ops->kick(r);
}
