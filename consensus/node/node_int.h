/*
 * node_int: what the files of the node share.  Private to this folder.
 *
 * One mutex guards everything.  It is never held across the store's I/O, but
 * for reading old entries that a peer lacks; the network's functions are called
 * under it.
 *
 * Thread rule: functions here need the mutex unless they say otherwise.
 */
#ifndef VS_CONSENSUS_NODE_INT_H
#define VS_CONSENSUS_NODE_INT_H

#include "consensus/node/node_state.h"

/* --- node.c --- */

static inline bool node_has_ended(const struct node *n)
{
	return n->stop || n->failed;
}

/* Milliseconds, 1 or more, never falling. */
uint64_t node_now(struct node *n) REQUIRES(n->mutex);
/* Nothing is promised any more; the first error counts. */
void node_fail(struct node *n, enum vs_err err) REQUIRES(n->mutex);
/* The same without a failure; returns when no write is under way. */
void node_retire(struct node *n) REQUIRES(n->mutex);
void node_say(struct node *n, enum node_news what, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* End this life of the node and begin the next. */
void node_begin_again(struct node *n) REQUIRES(n->mutex);
/* Wait for cond, at most until the time until_ms.  False: it is over. */
bool node_pause(struct node *n, struct cond *cond, uint64_t until_ms) REQUIRES(n->mutex);

/* --- node_step.c --- */

/* The entries that an event brought, by index from first on. */
struct source {
	struct payload *const *p;
	uint64_t first;
	uint32_t count;
};

/* Step the core with ev (time and random bits are set here) and take its update. */
enum raft_verdict node_step(struct node *n, struct raft_event *ev, const struct source *src)
	REQUIRES(n->mutex);
/* Take n->up, after raft_start. */
void node_take(struct node *n, const struct source *src) REQUIRES(n->mutex);
/*
 * What a step may have made possible: proposals that waited, others after a
 * change of leader; then node_wake, unless the caller goes on with the work
 * itself and calls that when it is done.
 */
void node_settle(struct node *n, bool self) REQUIRES(n->mutex);
/* Wake the threads that have work. */
void node_wake(struct node *n) REQUIRES(n->mutex);

/* --- node_work.c --- */

/* Do one batch when there is one and nobody is at it; the mutex is released meanwhile. */
bool node_write_some(struct node *n) REQUIRES(n->mutex);
bool node_apply_some(struct node *n) REQUIRES(n->mutex);
/*
 * Apply for a caller who has other things to do: a batch at most, and nothing
 * while the state machine waits for room or data.  What is to be written goes on
 * meanwhile.
 */
bool node_apply_here(struct node *n) REQUIRES(n->mutex);
bool node_can_write(const struct node *n);
void node_write_free(struct write *w);
bool node_can_apply(const struct node *n);

/* --- node_proposal.c --- */

/* Queue a proposal; takes a reference. */
void node_queue(struct node *n, struct payload *p) REQUIRES(n->mutex);
void node_queue_drop(struct node *n) REQUIRES(n->mutex);
/* Hand queued proposals to the core. */
void node_pump(struct node *n) REQUIRES(n->mutex);
/* Send again what may have been lost. */
void node_resend(struct node *n) REQUIRES(n->mutex);
/* The proposer is woken by node_answer, which releases the mutex meanwhile. */
void node_outcome(struct node *n, const struct replog_outcome *o) REQUIRES(n->mutex);
void node_answer(struct node *n) REQUIRES(n->mutex);
void node_refused(struct node *n, uint64_t session, uint64_t sequence) REQUIRES(n->mutex);
void node_read_answer(struct node *n, const struct raft_read_answer *a) REQUIRES(n->mutex);
void node_read_ask(struct node *n) REQUIRES(n->mutex);

/* --- node_snapshot.c --- */

enum vs_err VS_MUST_USE node_copy_new(struct node *n);
void node_copy_free(struct node *n);
/* Send the piece that m asks for, soon. */
void node_copy_send(struct node *n, const struct raft_msg *m) REQUIRES(n->mutex);
/* Node id has the data of entries up to index from a copy that was interrupted. */
void node_copy_base(struct node *n, uint32_t id, uint64_t index) REQUIRES(n->mutex);
/* The piece that n->up says is to be stored; n->up.install: it was the last. */
void node_copy_take(struct node *n, struct bytes payload) REQUIRES(n->mutex);
void node_copy_install(struct node *n) REQUIRES(n->mutex);
/* Begin anew, soon; false: there is nobody to learn from. */
bool node_copy_rebuild(struct node *n) REQUIRES(n->mutex);
/* Every second, after the core heard of the last checkpoint. */
void node_copy_tend(struct node *n) REQUIRES(n->mutex);
/* Do one piece; false: there is none. */
bool node_copy_some(struct node *n) REQUIRES(n->mutex);

/* --- node_log.c --- */

/* A configuration entered the log at index; entries from index on left it. */
void node_config_add(struct node *n, uint64_t index, const struct membership *m) REQUIRES(n->mutex);
void node_config_cut(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* Entries above this index are to be kept for others, when the log has so many bytes. */
uint64_t node_log_wanted(struct node *n, uint64_t log_bytes) REQUIRES(n->mutex);

/* --- node_repair.c --- */

/* Entry index cannot be read; the next node_settle sees to it. */
void node_damage(struct node *n, uint64_t index) REQUIRES(n->mutex);
void node_damage_tell(struct node *n) REQUIRES(n->mutex);
/* Another node asks for file data, or sent some; then: serve one that asked, false: there is none.
 */
void node_fetch_asked(struct node *n, uint32_t from, uint64_t token, struct bytes body)
	REQUIRES(n->mutex);
void node_fetch_came(struct node *n, uint64_t token, struct bytes body) REQUIRES(n->mutex);
bool node_fetch_serve(struct node *n) REQUIRES(n->mutex);

/* --- node_space.c --- */

/* What an entry with a payload of len bytes takes of a disk, at most. */
uint64_t node_room_cost(uint64_t len);
/* What is left until end. */
uint64_t node_room_until(const struct node *n, uint64_t end);
/* The end for a node that had room bytes left when its log reached to index written. */
uint64_t node_room_end(struct node *n, uint64_t room, uint64_t written) REQUIRES(n->mutex);
/* The least of the nodes that keep up; *who has fewest bytes. */
struct node_room node_room_least(struct node *n, uint32_t *who) REQUIRES(n->mutex);
/*
 * Count cost as admitted, until the caller takes it off again.  Waits some seconds, at most
 * to until_ms, for nodes that have to clean first.  False: there is no room.
 */
bool node_room_admit(struct node *n, uint64_t cost, uint64_t until_ms) REQUIRES(n->mutex);

/* --- node_request.c --- */

/* Wait until a is answered, or until_ms. */
void node_await(struct node *n, struct ask *a, uint64_t until_ms) REQUIRES(n->mutex);

/* --- node_status.c --- */

/* Handle NODE_INFO. */
void node_on_info(struct node *n, uint32_t from, struct bytes body) REQUIRES(n->mutex);
/* Every second: gather this node's figures (without the mutex), tell the others. */
bool node_group_due(struct node *n) REQUIRES(n->mutex);
void node_group_figures(struct node *n, struct node_info *out) EXCLUDES(n->mutex);
void node_group_tell(struct node *n, const struct node_info *own) REQUIRES(n->mutex);
/* A mark says that this node and the leader have different states. */
void node_suspect(struct node *n, uint64_t index) REQUIRES(n->mutex);

/* --- node_member.c --- */

/* Handle NODE_CHANGE or NODE_TRANSFER_LEADERSHIP, and NODE_JOIN. */
void node_on_ask(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
	REQUIRES(n->mutex);
void node_on_join(struct node *n, uint32_t from, struct bytes addr) REQUIRES(n->mutex);
/* Tell the network about new and gone members. */
void node_group_peers(struct node *n) REQUIRES(n->mutex);

#endif
