#include "consensus/node/node_standby.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define RUNS_MAX 64u
#define FRESH_MS (5 * NODE_REPORT_MS / 2) /* two reports of the leader were missed after this */

/* Committed entries that a standby lacks, from the end of the run before. */
struct run {
	uint64_t last, bytes;
	int64_t since_ms; /* none of them was committed earlier */
};

struct standby {
	uint32_t id;
	uint64_t index;         /* it has the log up to here */
	uint64_t undated_until; /* nobody knows when the entries up to here were committed */
	uint32_t run_count;
	struct run run[RUNS_MAX];
};

struct node_standbys {
	int64_t measured_ms; /* the runs have all that was committed by then */
	uint32_t count;
	struct standby standby[MEMBERS_MAX];
};

/* Unlike node_now, it includes suspensions.  Times before the machine's start are negative. */
static int64_t clock_ms(struct store *store)
{
	return (int64_t)(store_mono_ns(store) / 1000000);
}

static struct standby *find(struct node_standbys *all, uint32_t id)
{
	for (struct standby *s = all->standby; s < all->standby + all->count; s++)
		if (s->id == id)
			return s;
	return NULL;
}

/* --- the figures --- */

void node_lags_encode(const struct node_lags *lags, struct writer *w)
{
	writer_u8(w, (uint8_t)lags->count);
	for (const struct node_lag *l = lags->lag; l < lags->lag + lags->count; l++) {
		writer_le32(w, l->id);
		writer_u8(w, l->is_dated);
		writer_le64(w, l->index);
		writer_le64(w, l->ms);
		writer_le64(w, l->bytes);
	}
}

void node_lags_decode(struct reader *r, struct node_lags *out)
{
	*out = (struct node_lags){.count = reader_u8(r)};
	r->bad |= out->count > MEMBERS_MAX;
	for (struct node_lag *l = out->lag; !r->bad && l < out->lag + out->count; l++) {
		l->id = reader_le32(r);
		l->is_dated = reader_u8(r);
		l->index = reader_le64(r);
		l->ms = reader_le64(r);
		l->bytes = reader_le64(r);
		r->bad |= l->ms > INT64_MAX / 4 || l->index > INT64_MAX;
	}
	if (r->bad)
		out->count = 0;
}

static struct node_lag measured_lag(const struct node_standbys *all, const struct standby *s)
{
	struct node_lag lag = {.id = s->id,
			       .is_dated = s->index >= s->undated_until,
			       .index = s->index};

	if (s->run_count)
		lag.ms = (uint64_t)(all->measured_ms - s->run[0].since_ms);
	for (uint32_t i = 0; i < s->run_count; i++)
		lag.bytes += s->run[i].bytes;
	return lag;
}

static void export_lags(const struct node *n, struct node_lags *out) REQUIRES(n->mutex)
{
	const struct node_standbys *all = n->standbys;

	out->age_ms = (uint64_t)(clock_ms(n->store) - all->measured_ms);
	out->count = all->count;
	for (uint32_t i = 0; i < all->count; i++)
		out->lag[i] = measured_lag(all, &all->standby[i]);
}

/* Where such a run ends is not known until this node leads. */
static void import_lags(struct node_standbys *all, const struct node_lags *lags, int64_t now_ms)
{
	all->measured_ms = now_ms - (int64_t)lags->age_ms;
	all->count = lags->count;
	for (uint32_t i = 0; i < lags->count; i++) {
		const struct node_lag *l = &lags->lag[i];
		struct standby *s = &all->standby[i];

		s->id = l->id;
		s->index = l->index;
		s->undated_until = l->is_dated ? 0 : UINT64_MAX;
		s->run_count = l->ms || l->bytes;
		s->run[0] = (struct run){UINT64_MAX, l->bytes, all->measured_ms - (int64_t)l->ms};
	}
}

struct node_standbys *node_standby_new(const struct node_config *config)
{
	struct node_standbys *all = calloc(1, sizeof *all);

	if (all)
		import_lags(all, &config->lags, clock_ms(config->store));
	return all;
}

void node_lags(struct node *n, struct node_lags *out)
{
	mutex_lock(&n->mutex);
	export_lags(n, out);
	mutex_unlock(&n->mutex);
}

struct node_lag node_standby_lag(const struct node *n, uint32_t id)
{
	const int64_t age_ms = clock_ms(n->store) - n->standbys->measured_ms;
	const struct standby *s = find(n->standbys, id);
	struct node_lag lag = s ? measured_lag(n->standbys, s) : (struct node_lag){.id = id};

	if (age_ms > FRESH_MS)
		lag.ms += (uint64_t)age_ms;
	return lag;
}

/* --- on the leader --- */

/* The oldest run stays as it is, because it decides the lag. */
static void merge_shortest_runs(struct standby *s)
{
	struct run *r = s->run, *best = r + 1;

	for (r += 2; r + 2 < s->run + s->run_count; r++)
		if (r[2].since_ms - r[0].since_ms < best[2].since_ms - best[0].since_ms)
			best = r;
	best[1].since_ms = best[0].since_ms;
	best[1].bytes += best[0].bytes;
	s->run_count--;
	memmove(best, best + 1, (size_t)(s->run + s->run_count - best) * sizeof *best);
}

/* For entries that have left the log, the standby gets the whole state. */
static uint64_t bytes_behind(const struct node *n, uint64_t index) REQUIRES(n->mutex)
{
	const struct node_report *own = node_reports_find(n, n->cfg.id);

	if (index >= n->st.base)
		return raft_bytes_between(n->raft, index, n->st.commit);
	return (own ? own->live_bytes : 0) + raft_bytes_between(n->raft, n->st.base, n->st.commit);
}

static void add_committed(const struct node *n, struct standby *s) REQUIRES(n->mutex)
{
	const uint64_t commit = n->st.commit;
	uint64_t end;

	if (s->undated_until == UINT64_MAX)
		s->undated_until = commit;
	if (s->run_count && s->run[0].last == UINT64_MAX) {
		s->run[0].last = commit;
		s->run_count = s->index < commit;
		if (s->run_count && s->index >= n->st.base)
			s->run[0].bytes = bytes_behind(n, s->index);
	}
	end = s->run_count ? s->run[s->run_count - 1].last : s->index;
	if (end >= commit)
		return;
	if (s->run_count == RUNS_MAX)
		merge_shortest_runs(s);
	if (s->run_count && end < n->st.base)
		end = n->st.base;
	s->run[s->run_count++] =
		(struct run){commit, bytes_behind(n, end), n->standbys->measured_ms};
}

static void advance(struct standby *s, uint64_t index)
{
	struct run *r = s->run;

	if (index <= s->index)
		return;
	for (; r < s->run + s->run_count && r->last <= index; r++)
		s->index = r->last;
	s->run_count -= (uint32_t)(r - s->run);
	memmove(s->run, r, s->run_count * sizeof *r);
	r = s->run;
	if (s->run_count && r->last != UINT64_MAX)
		r->bytes -= r->bytes / (r->last - s->index) * (index - s->index);
	s->index = index;
}

/* Nothing is known of it but that it has the log up to index. */
static void reset(struct standby *s, uint32_t id, uint64_t index)
{
	s->id = id;
	s->index = index;
	s->undated_until = UINT64_MAX;
	s->run_count = 0;
}

static void follow_membership(struct node_standbys *all, const struct membership *m)
{
	for (uint32_t i = all->count; i-- > 0;)
		if (!membership_is_standby(m, all->standby[i].id))
			all->standby[i] = all->standby[--all->count];
	for (const struct member *p = m->m; p < m->m + m->count; p++)
		if (member_is_standby(p) && !find(all, p->id) && all->count < MEMBERS_MAX)
			reset(&all->standby[all->count++], p->id, 0);
}

void node_standby_tick(struct node *n)
{
	struct node_standbys *all = n->standbys;
	struct raft_peer_status peers[MEMBERS_MAX];
	uint64_t term = 0;
	uint32_t count;

	/* A leader knows what is committed once an entry of its own term is. */
	if (n->st.role != RAFT_LEADER || n->failed || !raft_term_of(n->raft, n->st.commit, &term) ||
	    term != n->st.hard.term)
		return;
	follow_membership(all, raft_members(n->raft));
	count = raft_peers(n->raft, peers);
	for (const struct raft_peer_status *p = peers; p < peers + count; p++) {
		struct standby *s = find(all, p->id);

		if (!s)
			continue;
		advance(s, p->match < n->st.commit ? p->match : n->st.commit);
		add_committed(n, s);
	}
	all->measured_ms = clock_ms(n->store);
}

/* --- reports --- */

void node_standby_publish(struct node *n, struct writer *w)
{
	struct node_lags lags;

	node_standby_tick(n);
	export_lags(n, &lags);
	/* Only a leader has just measured them. */
	if (n->st.role == RAFT_LEADER && lags.age_ms <= NODE_TICK_MS)
		node_lags_encode(&lags, w);
}

void node_standby_on_report(struct node *n, const struct node_report *report, struct reader *rest)
{
	struct standby *s = find(n->standbys, report->id);
	struct node_lags lags;

	node_lags_decode(rest, &lags);
	if (!rest->bad && report->id == n->st.leader)
		import_lags(n->standbys, &lags, clock_ms(n->store));
	if (!s || n->st.role != RAFT_LEADER)
		return;
	/* A standby that is rebuilt, or was restored from a copy, has less than it once had. */
	if (report->applied < s->index &&
	    report->health.faults & (NODE_FAULT_RECOVERING | NODE_FAULT_RESTORED) &&
	    s->index >= s->undated_until)
		reset(s, s->id, report->applied);
	else if (report->applied <= n->st.commit)
		advance(s, report->applied);
}
