#include "engine/store/write/commit.h"
#include "tests/lib/mesh_int.h"

#include "consensus/cluster/identity.h"
#include "consensus/replica/replica_int.h"
#include "engine/base/assert.h"
#include "tests/lib/coop.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TIMEOUT_MS 60000u
#define ABSENT_MS 500u
#define SCRUB_POLL_US 100000u
#define HEAL_NS UINT64_C(6000000000)
#define PIECE (64u << 10)

/* There in programs that are linked with it only. */
#pragma weak coop_group
#pragma weak coop_pause

uint32_t mesh_work_for(uint32_t id)
{
	return coop_group ? coop_group(id) : 0;
}

/* --- nodes --- */

static void failed(void *arg, enum vs_err err)
{
	struct mesh_node *n = arg;
	const struct mesh_config *c = &n->mesh->config;

	if (env_mem_is_off(n->disk))
		return; /* it is being killed */
	if (c->failed) {
		c->failed(c->arg, n->id, err);
		return;
	}
	fprintf(stderr, "node %u failed: %s\n", n->id, vs_err_text(err));
	abort();
}

static void news(void *arg, enum node_news what, const char *text)
{
	const struct mesh_node *n = arg;
	const struct mesh_config *c = &n->mesh->config;

	if (c->news)
		c->news(c->arg, n->id, text);
	else if (getenv("TRACE"))
		fprintf(stderr, "  node %u (%d): %s\n", n->id, (int)what, text);
}

static void stop_postman(struct mesh_node *n)
{
	mutex_lock(&n->mutex);
	n->stop = true;
	cond_broadcast(&n->cond);
	mutex_unlock(&n->mutex);
	vs_assert(!pthread_join(n->postman, NULL));
}

static void listen_for_grant(void *arg, cluster_receive_fn *receive, void *receiver)
{
	struct mesh_node *n = arg;

	if (!receive)
		stop_postman(n);
	mutex_lock(&n->mutex);
	n->receive = receive;
	n->receiver = receiver;
	n->stop = !receive;
	mutex_unlock(&n->mutex);
	if (receive)
		vs_assert(!pthread_create(&n->postman, NULL, mesh_postman, n));
}

static struct cluster_config cluster_config_of(struct mesh_node *n)
{
	struct cluster_config cc = {.id = n->member,
				    .members = n->mesh->members,
				    .timeout_ms = n->mesh->config.timeout_ms,
				    .lease_ms = n->mesh->config.lease_ms,
				    .absent_ms = n->mesh->config.absent_ms,
				    .mark_ms = 100,
				    .version = "test",
				    .news = news,
				    .arg = n,
				    .net = &n->net,
				    .listen = listen_for_grant};

	if (n->member != n->id)
		cc.members.count = 0;
	if (n->claims_alone)
		cc.members = (struct membership){1, {{.id = n->member, .role = MEMBER_VOTER}}};
	return cc;
}

/* The thread that starts this node may have to start or renew others before it can be rebuilt. */
static bool heal_is_overdue(void *arg)
{
	const struct mesh_node *n = arg;

	for (uint32_t id = 1; id <= MESH_NODES; id++)
		if (n->mesh->node[id].disk && mesh_is_up(n->mesh, id) &&
		    mesh_wants_renewal(n->mesh, id))
			return true;
	return mesh_now_ns() > n->heal_until_ns;
}

static enum vs_err heal(struct mesh_node *n)
{
	struct cluster_config cc = cluster_config_of(n);
	enum vs_err err;

	cc.timeout_ms = UINT32_MAX;
	n->heal_until_ns = mesh_now_ns() + HEAL_NS;
	err = cluster_heal(&cc, env_mem_env(n->disk), &(struct vs_cancel){heal_is_overdue, n});
	n->mesh->heals += !err;
	return err;
}

static enum vs_err open_store(void *arg, enum vs_err damage, struct store **out)
{
	struct mesh_node *n = arg;
	struct store_config sc = {.env = env_mem_env(n->disk),
				  .cache_bytes = 8u << 20,
				  .chunk_bytes = n->mesh->config.chunk_bytes,
				  .segment_bytes = n->mesh->config.segment_bytes,
				  .create = true,
				  .member = true};
	struct store_report report;
	enum vs_err err = damage ? damage : store_open(&sc, &report, out);

	vs_assert(!damage || n->mesh->config.heals);
	if (n->mesh->config.heals && replica_rebuild_cures(err) && heal(n) == VS_OK)
		err = store_open(&sc, &report, out);
	n->store = err ? NULL : *out;
	return err;
}

static bool is_stopping(struct mesh_node *n)
{
	bool stopping;

	mutex_lock(&n->mutex);
	stopping = n->stop;
	mutex_unlock(&n->mutex);
	return stopping;
}

static void *scrubber_main(void *arg)
{
	struct mesh_node *n = arg;

	for (; !is_stopping(n); usleep(SCRUB_POLL_US)) {
		uint64_t wanted = node_scrub_wanted(replica_node(n->replica));
		struct store_scrub_result r = {0};

		if (!wanted)
			continue;
		if (store_scrub(n->store, NULL, &r))
			r.errors = 1;
		node_scrub_done(replica_node(n->replica), wanted, r.errors, r.repaired);
	}
	return NULL;
}

/* Deliver messages to the node, and admit calls. */
static void admit_users(void *arg, enum vs_err err)
{
	struct mesh_node *n = arg;
	const struct mesh_config *c = &n->mesh->config;

	vs_assert(!err);
	n->store = replica_store(n->replica);
	n->stop = false;
	vs_assert(!pthread_create(&n->postman, NULL, mesh_postman, n));
	if (c->scrubs)
		vs_assert(!pthread_create(&n->scrubber, NULL, scrubber_main, n));
	if (c->up)
		c->up(c->arg, n->id);
	mutex_lock(&n->mutex);
	n->up = true;
	mutex_unlock(&n->mutex);
}

static void pause_users(void *arg)
{
	struct mesh_node *n = arg;
	const struct mesh_config *c = &n->mesh->config;

	mutex_lock(&n->mutex);
	n->up = false;
	n->stop = true;
	cond_broadcast(&n->cond);
	mutex_unlock(&n->mutex);
	node_stop(replica_node(n->replica));
	if (replica_tier(n->replica))
		tier_cancel(replica_tier(n->replica));
	mutex_lock(&n->mutex);
	while (n->users)
		cond_wait(&n->cond, &n->mutex);
	mutex_unlock(&n->mutex);
	if (c->down)
		c->down(c->arg, n->id);
	vs_assert(!pthread_join(n->postman, NULL));
	if (c->scrubs)
		vs_assert(!pthread_join(n->scrubber, NULL));
}

static enum vs_err open_node(struct mesh_node *n)
{
	struct cluster_config cc = cluster_config_of(n);
	struct replica_config rc = {.failed = failed,
				    .arg = n,
				    .cluster = &cc,
				    .env = env_mem_env(n->disk),
				    .open_store = open_store,
				    .rebuilds = n->mesh->config.heals,
				    .users = {.pause = pause_users, .reopened = admit_users}};
	enum vs_err err;

	if (n->mesh->config.tier)
		rc.tier = n->mesh->config.tier(n->mesh->config.arg, n->id);
	n->net = mesh_net(n);
	err = open_store(n, n->damage, &rc.store);
	n->damage = VS_OK;
	if (!err)
		err = replica_open(&rc, &n->replica);
	if (err && n->store)
		(void)store_close(n->store);
	return err;
}

enum vs_err mesh_try_start(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];
	uint32_t before = mesh_work_for(id);
	enum vs_err err;

	vs_assert(!n->up);
	err = mesh_is_client(id) ? mesh_client_open(n) : open_node(n);
	if (!err && !mesh_is_client(id))
		admit_users(n, VS_OK);
	mesh_work_for(before);
	return err;
}

void mesh_start(struct mesh *m, uint32_t id)
{
	vs_assert(mesh_try_start(m, id) == VS_OK);
}

uint32_t mesh_heals(struct mesh *m)
{
	return m->heals;
}

bool mesh_is_up(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];
	bool up;

	mutex_lock(&n->mutex);
	up = n->up;
	mutex_unlock(&n->mutex);
	return up;
}

struct replica *mesh_enter(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];
	struct replica *r;

	mutex_lock(&n->mutex);
	r = n->up ? n->replica : NULL;
	n->users += n->up;
	mutex_unlock(&n->mutex);
	if (r)
		mesh_work_for(id);
	return r;
}

void mesh_leave(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];

	mesh_work_for(0);
	mutex_lock(&n->mutex);
	n->users--;
	cond_broadcast(&n->cond);
	mutex_unlock(&n->mutex);
}

static void stop(struct mesh_node *n)
{
	if (coop_pause)
		coop_pause(n->id, 0);
	if (mesh_is_client(n->id)) {
		mesh_client_close(n);
		return;
	}
	pause_users(n);
	replica_close(n->replica);
	n->replica = NULL;
}

static void switch_off(struct mesh_node *n)
{
	/* from this moment on nothing it does reaches the disk or the others */
	env_mem_power_off(n->disk);
	if (!n->up)
		return;
	stop(n);
	if (!mesh_is_client(n->id))
		(void)store_close(n->store);
}

void mesh_kill(struct mesh *m, uint32_t id, enum env_mem_crash mode)
{
	uint64_t seed;

	switch_off(&m->node[id]);
	mutex_lock(&m->mutex);
	seed = rnd_next(&m->rnd);
	mutex_unlock(&m->mutex);
	env_mem_crash(m->node[id].disk, mode, seed);
}

void mesh_kill_process(struct mesh *m, uint32_t id)
{
	switch_off(&m->node[id]);
	env_mem_kill(m->node[id].disk);
	if (!mesh_is_client(id))
		mesh_hang_up(&m->node[id]);
}

static void new_disk(struct mesh_node *n)
{
	n->disk = env_mem_new(n->mesh->config.seed + n->member);
	env_mem_set_speed(n->disk, 100);
}

static void drop_saved(struct mesh_node *n)
{
	if (n->saved)
		env_mem_free(n->saved);
	n->saved = NULL;
}

void mesh_save_disk(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];

	drop_saved(n);
	n->saved = env_mem_clone(n->disk);
	env_mem_kill(n->saved);
	env_mem_set_capacity(n->saved, 0);
	env_mem_mark_copied(n->saved);
}

bool mesh_restore_disk(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];
	uint8_t skipped[64 << 10]; /* more than a run draws */
	struct env *env;

	vs_assert(!n->up);
	if (!n->saved)
		return false;
	/* A restored machine does not draw the same random numbers again. */
	env = env_mem_env(n->saved);
	env->ops->random(env, skipped, sizeof skipped);
	env_mem_free(n->disk);
	n->disk = env_mem_clone(n->saved);
	env_mem_set_speed(n->disk, 100);
	return true;
}

void mesh_claim_alone(struct mesh *m, uint32_t id, bool alone)
{
	m->node[id].claims_alone = alone;
}

void mesh_replace(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];
	struct identity who = {.node = n->member + MESH_NODES,
			       .cluster = node_cluster_of(&m->members)};

	vs_assert(!n->up);
	env_mem_free(n->disk);
	drop_saved(n);
	n->member = who.node;
	new_disk(n);
	vs_assert(identity_write(env_mem_env(n->disk), &who) == VS_OK);
}

uint32_t mesh_member(struct mesh *m, uint32_t id)
{
	return m->node[id].member;
}

void mesh_stop(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];

	if (mesh_is_client(id)) {
		stop(n);
		return;
	}
	mutex_lock(&local_replica_of(n->replica)->mutex);
	n->damage = local_replica_of(n->replica)->damage;
	mutex_unlock(&local_replica_of(n->replica)->mutex);
	stop(n);
	(void)!store_close(n->store); /* it may have stopped */
}

bool mesh_wants_renewal(struct mesh *m, uint32_t id)
{
	return !mesh_is_client(id) && m->node[id].replica &&
	       replica_replacement_due(m->node[id].replica);
}

void mesh_renew(struct mesh *m, uint32_t id)
{
	uint32_t before;

	while (!mesh_wants_renewal(m, id))
		usleep(1000);
	if (m->config.up) {
		mesh_stop(m, id);
		mesh_start(m, id);
		return;
	}
	if (coop_pause)
		coop_pause(id, 0);
	before = mesh_work_for(id);
	vs_assert(replica_replace_store(m->node[id].replica) == VS_OK);
	mesh_work_for(before);
}

static void init_node(struct mesh *m, uint32_t id)
{
	struct mesh_node *n = &m->node[id];

	n->mesh = m;
	n->id = id;
	n->member = mesh_is_client(id) ? id << 16 : id; /* it seeds the disk */
	new_disk(n);
	mutex_init(&n->mutex);
	cond_init(&n->cond);
}

void mesh_new_with(const struct mesh_config *config, struct mesh **out)
{
	struct mesh *m = *out = calloc(1, sizeof *m);

	vs_assert(m && config->count && config->count <= MESH_NODES);
	m->config = *config;
	if (!config->timeout_ms)
		m->config.timeout_ms = TIMEOUT_MS;
	if (!config->chunk_bytes)
		m->config.chunk_bytes = 64u << 10;
	if (!config->segment_bytes)
		m->config.segment_bytes = 1u << 20;
	if (!config->absent_ms)
		m->config.absent_ms = ABSENT_MS;
	m->rnd = rnd_of(config->seed);
	mutex_init(&m->mutex);
	for (uint32_t id = 1; id <= config->count; id++) {
		struct member one = {.id = id, .role = MEMBER_VOTER};

		if (config->one_address)
			snprintf(one.addr, sizeof one.addr, "%u", id);
		vs_assert(membership_set(&m->members, &one) == VS_OK);
	}
	for (uint32_t id = 1; id <= MESH_MOUNTS; id++)
		init_node(m, id);
	for (uint32_t id = 1; id <= config->count; id++)
		mesh_start(m, id);
}

struct mesh *mesh_new(uint32_t count, uint32_t timeout_ms)
{
	struct mesh_config config = {.count = count, .timeout_ms = timeout_ms, .scrubs = true};
	struct mesh *m;

	mesh_new_with(&config, &m);
	return m;
}

void mesh_free(struct mesh *m)
{
	for (uint32_t id = MESH_NODES + 1; id <= MESH_MOUNTS; id++)
		if (m->node[id].up)
			stop(&m->node[id]);
	for (uint32_t id = 1; id <= MESH_NODES; id++) {
		struct mesh_node *n = &m->node[id];

		if (n->up) {
			stop(n);
			vs_assert(store_close(n->store) == VS_OK);
		}
	}
	for (uint32_t id = 1; id <= MESH_MOUNTS; id++) {
		struct mesh_node *n = &m->node[id];

		env_mem_free(n->disk);
		drop_saved(n);
		mutex_fini(&n->mutex);
		cond_fini(&n->cond);
	}
	mutex_fini(&m->mutex);
	free(m);
}

struct replica *mesh_replica(struct mesh *m, uint32_t id)
{
	return m->node[id].replica;
}

struct env_mem *mesh_disk(struct mesh *m, uint32_t id)
{
	return m->node[id].disk;
}

void mesh_cut(struct mesh *m, uint32_t id, bool cut)
{
	atomic_store(&m->node[id].cut, cut);
}

void mesh_set_link(struct mesh *m, uint32_t from, uint32_t to, const struct mesh_link *l)
{
	mutex_lock(&m->mutex);
	m->link[from][to] = *l;
	mutex_unlock(&m->mutex);
}

uint32_t mesh_leader(struct mesh *m)
{
	for (;;) {
		uint64_t term = 0;
		uint32_t leader = 0;

		for (uint32_t id = 1; id <= MESH_NODES; id++) {
			struct node_status st;

			if (!m->node[id].up || atomic_load(&m->node[id].cut) ||
			    !replica_cluster_status(m->node[id].replica, &st))
				continue;
			if (st.role == RAFT_LEADER && st.term > term) {
				term = st.term;
				leader = id;
			}
		}
		if (leader)
			return leader;
		usleep(5000);
	}
}

/* --- counters --- */

static void counter(struct key *k, const char *name)
{
	key_text(k, KEY_KV, bytes_of(name, strlen(name)));
}

/* Make the counter; VS_ERR_COND: somebody else did. */
static enum vs_err create(struct replica *r, const struct key *k)
{
	static const uint8_t zero[8];
	struct txn_result res;
	enum vs_err err;
	struct txn t;

	txn_init(&t);
	txn_if_absent(&t, k);
	txn_put(&t, k, bytes_of(zero, sizeof zero));
	err = replica_propose(r, &t, &res);
	txn_fini(&t);
	return err == VS_ERR_COND ? VS_OK : err;
}

enum vs_err mesh_add(struct mesh *m, uint32_t id, const char *name, int64_t delta)
{
	struct replica *r = mesh_enter(m, id);
	struct txn_result res;
	enum vs_err err;
	struct txn t;
	struct key k;

	if (!r)
		return VS_ERR_STOPPED;
	counter(&k, name);
	txn_init(&t);
	txn_add(&t, &k, 0, delta);
	while ((err = replica_propose(r, &t, &res)) == VS_ERR_COND) {
		err = create(r, &k);
		if (err)
			break;
	}
	txn_fini(&t);
	mesh_leave(m, id);
	return err;
}

void mesh_fill(struct mesh *m, uint32_t id, uint32_t bytes)
{
	struct replica *r = m->node[id].replica;
	struct txn_result res;
	struct txn t;
	uint8_t *data = calloc(1, PIECE);

	vs_assert(data);
	txn_init(&t);
	for (uint32_t done = 0; done < bytes; done += PIECE) {
		txn_reset(&t);
		t.data = bytes_of(data, PIECE);
		t.use_reserve = true; /* whether there is room or not */
		txn_chunk(&t, 0, PIECE, 1);
		vs_assert(commit_reserved(replica_store(r), &t, &res) == VS_OK);
	}
	txn_fini(&t);
	free(data);
	vs_assert(store_checkpoint(replica_store(r), NULL) == VS_OK);
}

enum vs_err mesh_value(struct mesh *m, uint32_t id, const char *name, int64_t *out)
{
	struct replica *r = mesh_enter(m, id);
	uint8_t v[8];
	struct key k;
	size_t len;
	enum vs_err err;

	if (!r)
		return VS_ERR_STOPPED;
	counter(&k, name);
	err = replica_barrier(r);
	if (!err) {
		err = store_get(replica_store(r), &k, v, sizeof v, &len);
		*out = err ? 0 : (int64_t)get_le64(v);
		err = err == VS_ERR_NOENT ? VS_OK : err;
	}
	mesh_leave(m, id);
	return err;
}
