/* The life cycle of a node, its threads and its periodic work. */
#include "consensus/node/node_apply.h"
#include "consensus/node/node_change.h"
#include "consensus/node/node_compare.h"
#include "consensus/node/node_gossip.h"
#include "consensus/node/node_health_int.h"
#include "consensus/node/node_links.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_queue.h"
#include "consensus/node/node_reads.h"
#include "consensus/node/node_repair.h"
#include "consensus/node/node_retention.h"
#include "consensus/node/node_rpc.h"
#include "consensus/node/node_scrub.h"
#include "consensus/node/node_slots.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_standby.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_transfer_in.h"
#include "consensus/node/node_transfer_out.h"
#include "consensus/node/node_work.h"
#include "consensus/node/node_writer.h"
#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/base/lack.h"

#include <stdlib.h>

#define HANDOVER_MS 5000u /* between attempts, each of which holds up proposals */
#define IDLE_AFTER_MS 2000u

/* --- creation --- */

uint64_t node_cluster_of(const struct membership *m)
{
	uint8_t buf[MEMBERSHIP_ENCODED_MAX];
	uint64_t id = checksum_xxh3(buf, membership_encode(m, buf, sizeof buf));

	return id ? id : 1;
}

static uint64_t random_bits(struct env *env)
{
	uint64_t bits;

	env->ops->random(env, &bits, sizeof bits);
	return bits;
}

/* False: no memory for some part; node_free releases the others. */
static bool create_parts(struct node *n, const struct replog_boot *b, uint64_t seed)
{
	n->rpc = node_rpc_new();
	n->members = node_members_new();
	n->log = node_log_new(b->last_index, n->cfg.window_bytes);
	n->reports = node_reports_new();
	n->links = node_links_new();
	n->space = node_space_new();
	n->standbys = node_standby_new(&n->cfg);
	n->queue = node_queue_new();
	n->slots = node_slots_new(random_bits(n->cfg.env));
	n->reads = node_reads_new();
	n->apply = node_apply_new(b->applied_index);
	n->writer = node_writer_new();
	n->repair = node_repair_new();
	n->scrubs = node_scrub_new();
	n->health = node_health_new();
	n->transfer_out = node_transfer_out_new(n->store);
	n->stepper = node_step_new(seed);
	n->transfer_in = node_transfer_in_new(n->cfg.env, n->store, b->applied_index);
	n->compare = node_compare_new();
	n->retention = node_retention_new(b->applied_index);
	return n->rpc && n->members && n->log && n->reports && n->links && n->space && n->queue &&
	       n->slots && n->reads && n->apply && n->writer && n->repair && n->scrubs &&
	       n->health && n->transfer_out && n->stepper && n->transfer_in && n->compare &&
	       n->retention && n->standbys;
}

static enum vs_err load(struct node *n) REQUIRES(n->mutex)
{
	const uint64_t seed = random_bits(n->cfg.env) | 1;
	struct replog_boot *b = calloc(1, sizeof *b);
	enum vs_err err = b ? replog_boot(n->store, b) : VS_ERR_NOMEM;

	if (!err)
		err = create_parts(n, b, seed) ? node_step_restore(n, b, seed >> 1) : VS_ERR_NOMEM;
	free(b);
	return err;
}

enum vs_err node_new(const struct node_config *config, struct node **out)
{
	struct node *n = calloc(1, sizeof *n);
	enum vs_err err;

	vs_assert(config->id && config->cluster && config->store && config->env);
	if (!n)
		return VS_ERR_NOMEM;
	node_monitor_init(n, config);
	mutex_lock(&n->mutex);
	err = load(n);
	mutex_unlock(&n->mutex);
	if (err) {
		node_free(n);
		return err;
	}
	node_space_begin(n);
	*out = n;
	return VS_OK;
}

void node_free(struct node *n)
{
	if (!n)
		return;
	free(n->rpc);
	free(n->members);
	node_log_free(n->log);
	free(n->reports);
	free(n->links);
	free(n->space);
	free(n->standbys);
	node_queue_free(n->queue);
	free(n->slots);
	free(n->reads);
	node_apply_free(n->apply);
	node_writer_free(n->writer);
	free(n->repair);
	free(n->scrubs);
	free(n->health);
	node_transfer_out_free(n->transfer_out);
	free(n->stepper);
	node_transfer_in_free(n->transfer_in);
	free(n->compare);
	free(n->retention);
	raft_free(n->raft);
	node_monitor_fini(n);
	free(n);
}

/* --- periodic work --- */

static void hand_over_if_unfit(struct node *n) REQUIRES(n->mutex)
{
	struct raft_event ev = {.type = RAFT_TRANSFER};

	if (n->st.role != RAFT_LEADER ||
	    (n->handover_ms && n->now_ms - n->handover_ms < HANDOVER_MS))
		return;
	if (node_links_is_lossy(n, n->cfg.id)) {
		/* A transfer would wait for the successor to receive this node's entries. */
		node_notify(n, NODE_NEWS_PEER,
			    "large messages to or from this node are lost: it stops leading");
		ev.type = RAFT_RESIGN;
	} else if (node_space_disk(n) != NODE_DISK_COUNTS || node_apply_is_halted(n) ||
		   node_compare_is_outvoted(n) || node_health_disk_is_slow(n)) {
		ev.u.transfer.target = node_reports_successor(n);
		if (!ev.u.transfer.target)
			return;
		if (node_health_disk_is_slow(n))
			node_notify(n, NODE_NEWS_DISK,
				    "the disk is slow: this node hands over to node %u",
				    ev.u.transfer.target);
	} else if (lack_current() & LACK_RESOURCES) {
		/* It may be unable to accept the connections of a member that restarts. */
		ev.u.transfer.target = node_reports_successor_with_resources(n);
		if (!ev.u.transfer.target)
			return;
		node_notify(n, NODE_NEWS_PEER, "this node lacks %s: it hands over to node %u",
			    lack_text(lack_current()), ev.u.transfer.target);
	} else {
		return;
	}
	n->handover_ms = n->now_ms;
	(void)node_step(n, &ev, NULL);
}

/* This never waits for the store, which would hold up the heartbeats. */
static void tick(struct node *n) REQUIRES(n->mutex)
{
	/* The thread that applies entries may be the one that receives the leader's heartbeats. */
	struct raft_event ev = {.type = RAFT_TICK, .u.tick.busy = node_apply_is_claimed(n)};

	node_health_tick(n);
	(void)node_step(n, &ev, NULL);
	node_standby_tick(n);
	hand_over_if_unfit(n);
	if (node_reports_is_due(n))
		cond_signal(&n->cond.report);
	node_reads_retry(n);
	node_slots_resend(n);
	node_settle(n);
}

/* Entries that wait for space hide from the core that it needs a transfer.  A restart drops them.
 */
static void restart_if_overfull(struct node *n) REQUIRES(n->mutex)
{
	if (n->failed || !node_space_wait_is_futile(n) ||
	    node_retention_floor(n) <= node_log_written(n))
		return;
	node_notify(n, NODE_NEWS_DISK,
		    "this node cannot store the entries that it lacks: it waits for a snapshot");
	node_work_retire(n);
	n->cfg.renew(n->cfg.arg);
}

static void repair_log(struct node *n) EXCLUDES(n->mutex)
{
	struct raft_event ev;

	mutex_lock(&n->mutex);
	while (node_repair_entry(n, &ev)) {
		(void)node_step(n, &ev, NULL);
		if (!n->st.hole)
			node_log_set_hole(n, false);
		node_settle(n);
	}
	mutex_unlock(&n->mutex);
}

void node_maintain(struct node *n)
{
	struct node_log_extent extent;
	struct raft_event ev;

	repair_log(n);
	node_transfer_out_yield_space(n);
	extent = node_retention_trim(n);
	mutex_lock(&n->mutex);
	if (!n->stop) {
		node_retention_compact(n, extent);
		/* An open transfer keeps the segments of its checkpoint from being freed (F72). */
		node_transfer_out_close_idle(n);
		node_transfer_in_expire(n);
		while (node_transfer_out_failure_event(n, &ev))
			(void)node_step(n, &ev, NULL);
		node_compare_mark(n);
		restart_if_overfull(n);
	}
	mutex_unlock(&n->mutex);
}

/* --- threads --- */

static void *writer_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		if (node_work_write(n))
			node_settle(n);
		else
			cond_wait(&n->cond.write, &n->mutex);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

static void *apply_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		if (node_work_apply(n))
			node_settle(n);
		else
			cond_wait(&n->cond.apply, &n->mutex);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

/* Repairs come first, because a peer waits for them in the middle of a read. */
static void *transfer_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n))
		if (!node_repair_serve(n) && !node_transfer_in_work(n) &&
		    !node_transfer_out_work(n) && !node_log_send_deferred(n) &&
		    !node_transfer_in_clean_up(n))
			cond_wait(&n->cond.transfer, &n->mutex);
	mutex_unlock(&n->mutex);
	return NULL;
}

/* A follower is back at the full rate of ticks before it would give up on its leader. */
static bool may_idle(const struct node *n) REQUIRES(n->mutex)
{
	return n->st.applied == n->st.last &&
	       (n->st.role == RAFT_LEADER ||
		n->now_ms + NODE_IDLE_TICK_MS < n->heartbeat_ms + NODE_LEADER_SILENCE_MS);
}

static void *tick_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		tick(n);
		if (!may_idle(n))
			node_note_activity(n);
		n->is_idle = n->now_ms - n->active_ms >= IDLE_AFTER_MS;
		(void)cond_wait_ms(&n->cond.active, &n->mutex,
				   n->is_idle ? NODE_IDLE_TICK_MS : NODE_TICK_MS);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

static void *report_main(void *arg)
{
	struct node *n = arg;
	struct node_report report;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		if (!node_reports_is_due(n)) {
			cond_wait(&n->cond.report, &n->mutex);
			continue;
		}
		mutex_unlock(&n->mutex);
		node_gossip_collect(n, &report);
		mutex_lock(&n->mutex);
		if (!node_has_ended(n))
			node_gossip_send(n, &report);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

enum vs_err node_start(struct node *n)
{
	static void *(*const mains[NODE_THREADS])(void *) = {writer_main, apply_main, tick_main,
							     report_main, transfer_main};
	enum vs_err err;

	mutex_lock(&n->mutex);
	err = node_step_start(n);
	mutex_unlock(&n->mutex);
	while (!err && n->thread_count < NODE_THREADS) {
		if (pthread_create(&n->thread[n->thread_count], NULL, mains[n->thread_count], n))
			err = VS_ERR_NOMEM;
		else
			n->thread_count++;
	}
	if (err)
		node_stop(n);
	return err;
}

void node_stop(struct node *n)
{
	mutex_lock(&n->mutex);
	if (n->started)
		node_change_step_down(n);
	n->stop = true;
	node_wake_all(n);
	mutex_unlock(&n->mutex);
	while (n->thread_count)
		vs_assert(!pthread_join(n->thread[--n->thread_count], NULL));
}
