#include "consensus/node/node_health_int.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_log.h"
#include "consensus/node/node_reports.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_writer.h"
#include "engine/base/lack.h"

#include <stdlib.h>

#define SLOW_FOR_MS 2000u /* long enough for the others to report a stall that hits all disks */
#define SLOW_FACTOR 5u
#define STALLED_FOR_MS 5000u /* by then its clients have left it */
#define STARVED_FOR_MS 5000u /* by then the others have probed and reported their resources */

struct node_health_state {
	uint64_t cert_expiry_s, client_expiry_s, trusted_cas;
	uint32_t cert_faults;
	bool read_only, needs_rebuild, client_away, setup_problem;
	uint32_t undialable;
	uint64_t elections, counted_term;
	uint64_t stalled_ms, starved_ms; /* since when; 0: it is not */
};

struct node_health_state *node_health_new(void)
{
	return calloc(1, sizeof(struct node_health_state));
}

static bool is_starved(struct env *env)
{
	return env_shortage(env) != ENV_SPACE_OUT && env_is_waiting(env);
}

const char *node_health_stall_cause(const struct node *n)
{
	if (node_space_is_blocked(n) && is_starved(n->cfg.env))
		return "it lacks memory or file descriptors";
	if (node_space_is_blocked(n) || node_space_awaits_transfer(n) || node_apply_lacks_space(n))
		return "its disk is full";
	if (node_apply_is_stuck(n))
		return "its store is damaged";
	return node_log_has_hole(n) ? "it waits for data from the other nodes" : NULL;
}

static bool has_other_voter(const struct node *n, bool starved) REQUIRES(n->mutex)
{
	const struct node_report *all = node_reports_all(n);

	for (const struct node_report *r = all; r < all + MEMBERS_MAX; r++)
		if (node_reports_is_live_voter(n, r) &&
		    ((r->health.faults & NODE_FAULT_STARVED) != 0) == starved)
			return true;
	return false;
}

bool node_health_is_worse_off(const struct node *n)
{
	const uint64_t since_ms = n->health->starved_ms;

	return since_ms && n->now_ms >= since_ms + STARVED_FOR_MS && has_other_voter(n, false);
}

void node_health_tick(struct node *n)
{
	struct node_health_state *s = n->health;

	/* Members tend to have the same limits and the same load. */
	if (has_other_voter(n, true))
		lack_doubt_threads();
	if (!(lack_current() & LACK_RESOURCES))
		s->starved_ms = 0;
	else if (!s->starved_ms)
		s->starved_ms = n->now_ms;
	if (!node_health_stall_cause(n))
		s->stalled_ms = 0;
	else if (!s->stalled_ms)
		s->stalled_ms = n->now_ms;
	if (!n->st.leader || n->st.hard.term == s->counted_term)
		return;
	s->counted_term = n->st.hard.term;
	s->elections++;
}

/* Slow is relative: where all disks are slow, no node is to blame and none would lead better. */
bool node_health_disk_is_slow(const struct node *n)
{
	const struct node_writer_pace pace = node_writer_pace(n);
	const struct node_report *all = node_reports_all(n);
	uint32_t others = 0, faster = 0;

	if (pace.slow_for_ms < SLOW_FOR_MS)
		return false;
	for (const struct node_report *r = all; r < all + MEMBERS_MAX; r++) {
		if (!node_reports_is_live_voter(n, r))
			continue;
		others++;
		faster += r->write_ms <= pace.write_ms / SLOW_FACTOR;
	}
	return 2 * faster > others;
}

void node_health_fill(const struct node *n, struct node_health *h)
{
	const struct node_health_state *s = n->health;
	const bool blocked = node_space_is_blocked(n);
	const bool stalled = s->stalled_ms && n->now_ms >= s->stalled_ms + STALLED_FOR_MS;

	h->cert_expiry_s = s->cert_expiry_s;
	h->client_expiry_s = s->client_expiry_s;
	h->trusted_cas = s->trusted_cas;
	h->undialable = s->undialable;
	h->faults = s->cert_faults;
	h->faults |= s->read_only ? NODE_FAULT_READ_ONLY : 0;
	h->faults |= s->setup_problem ? NODE_FAULT_SETUP : 0;
	h->faults |= s->client_away ? NODE_FAULT_CLIENT_AWAY : 0;
	h->faults |= s->read_only && s->needs_rebuild ? NODE_FAULT_REBUILD_HELD : 0;
	h->faults |= blocked || node_space_is_full(n) || node_space_awaits_transfer(n)
			     ? NODE_FAULT_DISK_FULL
			     : 0;
	h->faults |= blocked || node_space_awaits_transfer(n) ? NODE_FAULT_BLOCKED : 0;
	h->faults |= blocked && is_starved(n->cfg.env) ? NODE_FAULT_STARVED : 0;
	h->faults |= lack_current() & LACK_RESOURCES ? NODE_FAULT_STARVED : 0;
	h->faults |= node_space_is_squeezed(n) ? NODE_FAULT_SQUEEZED : 0;
	h->faults |= node_space_has_shrunk(n) ? NODE_FAULT_SHRUNK : 0;
	h->faults |= node_space_is_shared(n) ? NODE_FAULT_SHARED : 0;
	h->faults |= node_space_is_withheld(n) ? NODE_FAULT_WITHHELD : 0;
	h->faults |= n->st.hung && !blocked ? NODE_FAULT_DISK_HUNG : 0;
	h->faults |= node_health_disk_is_slow(n) ? NODE_FAULT_DISK_SLOW : 0;
	h->faults |= stalled ? NODE_FAULT_STALLED : 0;
	h->faults |= n->suspect ? NODE_FAULT_DIVERGED : 0;
	h->faults |= n->st.damaged ? NODE_FAULT_RECOVERING : 0;
	h->faults |= n->st.restored ? NODE_FAULT_RESTORED : 0;
	h->faults |= n->st.leader ? 0 : NODE_FAULT_NO_LEADER;
}

void node_set_certificate(struct node *n, int64_t expires_at, bool ca_first, bool files_unusable)
{
	mutex_lock(&n->mutex);
	n->health->cert_expiry_s = expires_at > 0 ? (uint64_t)expires_at : 0;
	n->health->cert_faults =
		(ca_first ? NODE_FAULT_CA_FIRST : 0) | (files_unusable ? NODE_FAULT_TLS_FILES : 0);
	mutex_unlock(&n->mutex);
}

void node_set_trusted_cas(struct node *n, uint64_t hash)
{
	mutex_lock(&n->mutex);
	n->health->trusted_cas = hash;
	mutex_unlock(&n->mutex);
}

void node_set_setup_problem(struct node *n, bool exists, uint32_t undialable)
{
	mutex_lock(&n->mutex);
	n->health->setup_problem = exists;
	n->health->undialable = undialable;
	mutex_unlock(&n->mutex);
}

void node_set_client_expiry(struct node *n, int64_t expires_at)
{
	mutex_lock(&n->mutex);
	n->health->client_expiry_s = expires_at > 0 ? (uint64_t)expires_at : 0;
	mutex_unlock(&n->mutex);
}

bool node_health_is_read_only(const struct node *n)
{
	return n->health->read_only;
}

void node_set_read_only(struct node *n, bool read_only)
{
	mutex_lock(&n->mutex);
	n->health->read_only = read_only;
	mutex_unlock(&n->mutex);
}

void node_set_client_away(struct node *n, bool away)
{
	mutex_lock(&n->mutex);
	n->health->client_away = away;
	mutex_unlock(&n->mutex);
}

bool node_note_rebuild_need(struct node *n, bool needed)
{
	bool wanted;

	mutex_lock(&n->mutex);
	n->health->needs_rebuild = needed;
	wanted = needed && !n->health->read_only;
	mutex_unlock(&n->mutex);
	return wanted;
}

const char *node_stall_cause(struct node *n)
{
	const char *cause;

	mutex_lock(&n->mutex);
	cause = node_health_stall_cause(n);
	mutex_unlock(&n->mutex);
	return cause;
}

uint64_t node_elections(struct node *n)
{
	uint64_t elections;

	mutex_lock(&n->mutex);
	node_health_tick(n);
	elections = n->health->elections;
	mutex_unlock(&n->mutex);
	return elections;
}
