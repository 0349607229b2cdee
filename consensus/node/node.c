#include "consensus/node/node_int.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT_MS 30000u
#define ELECTION_MS 1000u /* a killed leader is noticed by its connections, before */
#define ABSENT_MS 600000u
#define MARK_MS 10000u
#define HEARTBEATS 10u /* in an election_ms */
#define DISK_MS 10000u
#define APPEND_BYTES (1u << 20)
#define INFLIGHT_BYTES (16u << 20)
#define UNCOMMITTED_BYTES (64u << 20)
#define ENTRIES_MIN (1u << 20)
#define TERMS_MAX 4096u
#define WINDOW_BYTES (64u << 20)

/* --- helpers --- */

uint64_t node_now(struct node *n)
{
	uint64_t ms = n->cfg.env->ops->now_mono_ns(n->cfg.env) / 1000000 + 1;

	if (ms > n->now_ms)
		n->now_ms = ms;
	return n->now_ms;
}

void node_say(struct node *n, enum node_news what, const char *format, ...)
{
	char text[256];
	va_list ap;

	if (!n->cfg.news)
		return;
	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	n->cfg.news(n->cfg.arg, what, text);
}

static void wake_all(struct node *n) REQUIRES(n->mutex)
{
	cond_broadcast(&n->write_cond);
	cond_broadcast(&n->apply_cond);
	cond_broadcast(&n->applied_cond);
	cond_broadcast(&n->lane_cond);
	cond_broadcast(&n->ask_cond);
	cond_broadcast(&n->copy_cond);
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS; i++)
		cond_broadcast(&n->lane[i].cond);
}

void node_fail(struct node *n, enum vs_err err)
{
	vs_assert(err != VS_OK);
	if (node_has_ended(n))
		return;
	n->failed = err;
	wake_all(n);
	if (n->cfg.failed)
		n->cfg.failed(n->cfg.arg, err);
}

void node_retire(struct node *n)
{
	if (!n->failed) {
		n->failed = VS_ERR_STOPPED;
		n->retired = true;
	}
	wake_all(n);
	while (n->writing || n->applying)
		(void)node_pause(n, &n->copy_cond, node_now(n) + 10);
}

void node_begin_again(struct node *n)
{
	node_retire(n);
	n->cfg.renew(n->cfg.arg);
}

bool node_pause(struct node *n, struct cond *cond, uint64_t until_ms)
{
	uint64_t now = node_now(n);

	if (now >= until_ms)
		return false;
	(void)cond_wait_ms(cond, &n->mutex, (uint32_t)(until_ms - now));
	return true;
}

/* --- start-up --- */

uint64_t node_cluster_of(const struct membership *m)
{
	uint8_t buf[MEMBERSHIP_ENCODED_MAX];
	uint64_t id = checksum_xxh3(buf, membership_encode(m, buf, sizeof buf));

	return id ? id : 1;
}

static uint32_t entries_max(const struct replog_boot *b)
{
	uint32_t max = ENTRIES_MIN;

	while (max < 2 * (b->last_index - b->base_index))
		max *= 2;
	return max;
}

/* Entries of the log as the core counts them. */
static enum vs_err restore_entry(struct node *n, uint64_t index) REQUIRES(n->mutex)
{
	uint8_t buf[REPLOG_HEADER + MEMBERSHIP_ENCODED_MAX];
	struct raft_entry e = {.type = RAFT_ENTRY_DATA};
	uint32_t got;
	uint8_t type;
	enum vs_err err = replog_info(n->store, index, &e.term, &type, &e.len);

	if (err || (type != LOG_NOOP && type != LOG_CONFIG))
		return err ? err : raft_restore_entry(n->raft, index, &e);
	vs_assert(e.len >= REPLOG_HEADER);
	e.type = type == LOG_NOOP ? RAFT_ENTRY_NOOP : RAFT_ENTRY_CONFIG;
	if (e.len > sizeof buf)
		return VS_ERR_CORRUPT_VALUE;
	err = replog_read(n->store, index, buf, sizeof buf, &got);
	e.len -= REPLOG_HEADER;
	e.data = buf + REPLOG_HEADER;
	if (!err)
		err = raft_restore_entry(n->raft, index, &e);
	if (!err && e.type == RAFT_ENTRY_CONFIG && index > n->applied)
		node_config_add(n, index, raft_members(n->raft));
	return err;
}

static enum vs_err restore(struct node *n, const struct replog_boot *b) REQUIRES(n->mutex)
{
	struct raft_boot rb = {.hard = {.term = b->hard.term,
					.vote = b->hard.vote,
					.era = b->hard.era,
					.damage_to = b->hard.damage_to,
					.damage_term = b->hard.damage_term},
			       .snapshot = {.index = b->applied_index,
					    .term = b->applied_term,
					    .id = 1,
					    .config_index = b->config_index,
					    .members = n->cfg.members},
			       .base_index = b->base_index,
			       .base_term = b->base_term,
			       .torn = b->torn,
			       .restored = n->cfg.restored,
			       .nonce = n->random >> 1,
			       .damage_from = b->damage_from,
			       .damage_to = b->damage_to};
	enum vs_err err = VS_OK;

	if (b->members_len)
		err = membership_decode(&rb.snapshot.members, bytes_of(b->members, b->members_len));
	node_config_add(n, b->config_index, &rb.snapshot.members);
	if (!err)
		err = raft_restore(n->raft, &rb);
	for (uint64_t i = b->base_index + 1; i <= b->last_index && !err; i++)
		err = restore_entry(n, i);
	return err;
}

static enum vs_err boot(struct node *n) REQUIRES(n->mutex)
{
	struct replog_boot *b = calloc(1, sizeof *b);
	struct raft_config rc = {.cluster = n->cluster,
				 .id = n->cfg.id,
				 .election_ms = n->cfg.election_ms,
				 .heartbeat_ms = n->cfg.election_ms / HEARTBEATS,
				 .disk_ms = DISK_MS,
				 .append_bytes = APPEND_BYTES,
				 .inflight_bytes = INFLIGHT_BYTES,
				 .uncommitted_bytes = UNCOMMITTED_BYTES,
				 .snapshot_chunk = NODE_COPY_CHUNK,
				 .terms_max = TERMS_MAX};
	enum vs_err err;

	if (!b)
		return VS_ERR_NOMEM;
	err = replog_boot(n->store, b);
	n->applied = n->apply_to = n->checkpoint = b->applied_index;
	rc.entries_max = entries_max(b);
	if (!err)
		err = raft_new(&rc, &n->raft);
	if (!err)
		err = restore(n, b);
	n->written = b->last_index;
	window_init(&n->window, b->last_index, WINDOW_BYTES);
	free(b);
	return err;
}

static void init(struct node *n, const struct node_config *config)
{
	n->cfg = *config;
	n->store = config->store;
	n->cfg.timeout_ms = config->timeout_ms ? config->timeout_ms : TIMEOUT_MS;
	n->cfg.election_ms = config->election_ms ? config->election_ms : ELECTION_MS;
	n->cfg.absent_ms = config->absent_ms ? config->absent_ms : ABSENT_MS;
	n->cfg.mark_ms = config->mark_ms ? config->mark_ms : MARK_MS;
	n->cluster = config->cluster;
	n->st.restored = config->restored;
	config->env->ops->random(config->env, &n->random, sizeof n->random);
	config->env->ops->random(config->env, &n->lane_base, sizeof n->lane_base);
	n->random |= 1;
	/* never 0, and no overflow with the number of the lane */
	n->lane_base = (n->lane_base >> 1 | 1) & ~(uint64_t)(NODE_PROPOSAL_SLOTS - 1);
	n->lane_base += NODE_PROPOSAL_SLOTS;
	mutex_init(&n->mutex);
	mutex_init(&n->seen_mutex);
	cond_init(&n->write_cond);
	cond_init(&n->apply_cond);
	cond_init(&n->applied_cond);
	cond_init(&n->lane_cond);
	cond_init(&n->ask_cond);
	cond_init(&n->copy_cond);
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS; i++) {
		cond_init(&n->lane[i].cond);
		n->lane[i].next_free = i + 1;
	}
	n->room = (struct node_room){NODE_ROOM_ANY, NODE_ROOM_ANY};
	n->writes_end = &n->writes;
	n->queue_end = &n->queue;
	window_init(&n->window, 0, WINDOW_BYTES);
}

enum vs_err node_new(const struct node_config *config, struct node **out)
{
	struct node *n = calloc(1, sizeof *n);
	enum vs_err err;

	vs_assert(config->id && config->cluster && config->store && config->env);
	if (!n)
		return VS_ERR_NOMEM;
	init(n, config);
	mutex_lock(&n->mutex);
	err = boot(n);
	mutex_unlock(&n->mutex);
	if (!err)
		err = node_copy_new(n);
	if (err)
		node_free(n);
	else
		*out = n;
	return err;
}

/* --- threads --- */

static void *writer_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		if (node_write_some(n))
			node_settle(n, false);
		else
			cond_wait(&n->write_cond, &n->mutex);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

static void *apply_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		if (node_apply_some(n))
			node_settle(n, false);
		else
			cond_wait(&n->apply_cond, &n->mutex);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

static void *copy_main(void *arg)
{
	struct node *n = arg;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n))
		if (!node_copy_some(n))
			cond_wait(&n->copy_cond, &n->mutex);
	mutex_unlock(&n->mutex);
	return NULL;
}

static void *tick_main(void *arg)
{
	struct node *n = arg;
	uint32_t ms = n->cfg.election_ms / HEARTBEATS / 2;

	mutex_lock(&n->mutex);
	while (!node_has_ended(n)) {
		mutex_unlock(&n->mutex);
		node_tick(n);
		mutex_lock(&n->mutex);
		if (!n->stop)
			(void)cond_wait_ms(&n->ask_cond, &n->mutex, ms);
	}
	mutex_unlock(&n->mutex);
	return NULL;
}

enum vs_err node_start(struct node *n)
{
	static void *(*const mains[])(void *) = {writer_main, apply_main, tick_main, copy_main};
	enum vs_err err;

	mutex_lock(&n->mutex);
	vs_assert(!n->started);
	err = raft_start(n->raft, node_now(n), n->random, &n->up);
	n->start_ms = n->now_ms;
	n->members_changed = true;
	if (!err) {
		n->started = true;
		node_take(n, NULL);
		node_settle(n, false);
	}
	mutex_unlock(&n->mutex);
	while (!err && n->threads < sizeof mains / sizeof *mains) {
		if (pthread_create(&n->thread[n->threads], NULL, mains[n->threads], n))
			err = VS_ERR_NOMEM;
		else
			n->threads++;
	}
	if (err)
		node_stop(n);
	return err;
}

/* The others need not find out by themselves that this node will lead no more. */
static void hand_over(struct node *n) REQUIRES(n->mutex)
{
	struct raft_event ev = {.type = RAFT_TRANSFER};
	uint64_t until = node_now(n) + n->cfg.election_ms;

	if (node_has_ended(n) || n->st.role != RAFT_LEADER ||
	    node_step(n, &ev, NULL) != RAFT_ACCEPTED)
		return;
	node_settle(n, false);
	while (n->st.role == RAFT_LEADER && !n->failed && n->now_ms < until)
		(void)node_pause(n, &n->ask_cond, n->now_ms + 5);
}

void node_stop(struct node *n)
{
	mutex_lock(&n->mutex);
	if (n->started)
		hand_over(n);
	n->stop = true;
	wake_all(n);
	mutex_unlock(&n->mutex);
	while (n->threads)
		vs_assert(!pthread_join(n->thread[--n->threads], NULL));
}

void node_free(struct node *n)
{
	if (!n)
		return;
	while (n->writes) {
		struct write *w = n->writes;

		n->writes = w->next;
		node_write_free(w);
	}
	mutex_lock(&n->mutex);
	node_queue_drop(n);
	mutex_unlock(&n->mutex);
	node_copy_free(n);
	window_fini(&n->window);
	raft_free(n->raft);
	mutex_fini(&n->mutex);
	mutex_fini(&n->seen_mutex);
	cond_fini(&n->write_cond);
	cond_fini(&n->apply_cond);
	cond_fini(&n->applied_cond);
	cond_fini(&n->lane_cond);
	cond_fini(&n->ask_cond);
	cond_fini(&n->copy_cond);
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS; i++)
		cond_fini(&n->lane[i].cond);
	free(n);
}

void node_tick(struct node *n)
{
	struct raft_event ev = {.type = RAFT_TICK};

	struct node_info own;
	bool figures;

	mutex_lock(&n->mutex);
	figures = node_group_due(n);
	mutex_unlock(&n->mutex);
	if (figures)
		node_group_figures(n, &own);
	mutex_lock(&n->mutex);
	if (n->started && !node_has_ended(n)) {
		(void)node_step(n, &ev, NULL);
		if (figures)
			node_group_tell(n, &own);
		n->read_refused = false;
		node_resend(n);
		node_settle(n, false);
	}
	mutex_unlock(&n->mutex);
}

void node_set_observer(struct node *n, node_seen_fn seen, void *arg)
{
	mutex_lock(&n->seen_mutex);
	n->seen = seen;
	n->seen_arg = arg;
	mutex_unlock(&n->seen_mutex);
}

void node_sleep(struct node *n, uint32_t ms)
{
	uint64_t until;

	mutex_lock(&n->mutex);
	until = node_now(n) + ms;
	while (!node_has_ended(n) && node_pause(n, &n->ask_cond, until))
		;
	mutex_unlock(&n->mutex);
}

uint64_t node_first_session(const struct node *n)
{
	return n->lane_base;
}
