#include "consensus/node/node_gossip.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_compare.h"
#include "consensus/node/node_health_int.h"
#include "consensus/node/node_links.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_retention.h"
#include "consensus/node/node_scrub.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_standby.h"
#include "consensus/node/node_writer.h"
#include "engine/base/assert.h"

#include <stdio.h>

#define REPORT_LEN_MAX (237 + NODE_VERSION_MAX + 16 * MEMBERS_MAX + NODE_LAGS_LEN_MAX)
#define DEAF_MS 500u /* the thread that waits so long for the disk may be that of a connection */

void node_gossip_collect(struct node *n, struct node_report *out)
{
	struct store_stats st;
	struct env_space space = {0};
	uint8_t mark[REPLOG_MARK_LEN];

	vs_assert(replog_mark(n->store, mark) == sizeof mark);
	store_stats(n->store, &st);
	if (n->cfg.env->ops->space(n->cfg.env, &space))
		space.free_bytes = 0;
	*out = (struct node_report){.id = n->cfg.id,
				    .mark_index = get_le64(mark),
				    .mark_hash = get_le64(mark + 8),
				    .free_bytes = space.free_bytes,
				    .live_bytes = st.live_bytes,
				    .damage = store_damage(n->store),
				    .health.damaged = st.known_damage,
				    .sync_p50_us = st.log.sync_us_p50,
				    .sync_p99_us = st.log.sync_us_p99};
	snprintf(out->version, sizeof out->version, "%s", n->cfg.version ? n->cfg.version : "");
}

static void store_report(struct node *n, const struct node_report *report) REQUIRES(n->mutex)
{
	uint64_t clock_ns, disputed_ns;

	if (!node_reports_store(n, report))
		return;
	clock_ns = node_reports_majority_clock(n, &disputed_ns);
	expiry_set_disputed(keyspace_expiry(store_keyspace(n->store)),
			    disputed_ns ? disputed_ns + store_mono_ns(n->store) : 0);
	if (clock_ns)
		expiry_set_majority_time(keyspace_expiry(store_keyspace(n->store)),
					 clock_ns + store_mono_ns(n->store));
	node_compare_reports(n);
	node_links_review(n);
}

static uint64_t undisputed_clock(const struct node *n) REQUIRES(n->mutex)
{
	uint64_t disputed_ns;
	const uint64_t clock_ns = node_reports_majority_clock(n, &disputed_ns);

	return disputed_ns ? 0 : clock_ns;
}

/* This node's monotonic time, and for each member the time that its own has certainly reached. */
static void write_echoes(const struct node *n, struct writer *w) REQUIRES(n->mutex)
{
	const struct node_report *all = node_reports_all(n);
	const uint64_t mono_ns = store_mono_ns(n->store);
	uint8_t count = 0;

	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		count += all[i].mono_ns != 0;
	writer_le64(w, mono_ns);
	writer_u8(w, count);
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		if (!all[i].mono_ns)
			continue;
		writer_le32(w, all[i].id);
		writer_le64(w, all[i].mono_ns + mono_ns);
	}
}

void node_gossip_send(struct node *n, struct node_report *own)
{
	const struct node_space_report space = node_space_publish(n);
	uint8_t buf[REPORT_LEN_MAX];
	struct writer w = writer_of(buf, sizeof buf);

	(void)node_now(n);
	node_reports_note_sent(n);
	own->applied = node_apply_index(n);
	own->role = n->st.role;
	own->disk = node_space_disk(n);
	own->scrub = node_scrub_last(n);
	own->write_ms = node_writer_pace(n).write_ms;
	node_health_fill(n, &own->health);
	node_links_missed(n, node_writer_busy_ms(n) >= DEAF_MS, &own->missed);
	own->clock_ns = store_now_ns(n->store) - store_mono_ns(n->store);
	own->bounds = (struct peer_clock){own->clock_ns, own->clock_ns, true};
	own->agreed_ns = undisputed_clock(n);
	store_report(n, own);
	writer_le64(&w, own->mark_index);
	writer_le64(&w, own->mark_hash);
	writer_le64(&w, own->applied);
	writer_le64(&w, own->free_bytes);
	writer_le64(&w, own->role == RAFT_LEADER ? node_retention_floor(n) : 0);
	writer_le64(&w, own->scrub.id);
	writer_le64(&w, own->scrub.errors);
	writer_le64(&w, own->scrub.repaired);
	writer_le64(&w, space.bytes);
	writer_le64(&w, space.ready_bytes);
	writer_le64(&w, space.last_index);
	writer_le32(&w, (uint32_t)own->disk);
	writer_le32(&w, own->sync_p50_us);
	writer_le32(&w, own->sync_p99_us);
	writer_le32(&w, (uint32_t)own->role);
	writer_bytes(&w, own->version, sizeof own->version);
	writer_le32(&w, own->health.faults);
	writer_le64(&w, own->health.damaged);
	writer_le64(&w, own->health.cert_expiry_s);
	writer_le64(&w, own->damage.digest);
	writer_le32(&w, own->damage.chunks);
	writer_u8(&w, own->damage.other);
	writer_le32(&w, own->write_ms);
	writer_le64(&w, n->st.hard.term);
	writer_le64(&w, n->now_ms - n->st.earlier_support_ms);
	writer_u8(&w, own->missed.count);
	for (uint32_t i = 0; i < own->missed.count; i++)
		writer_le32(&w, own->missed.id[i]);
	writer_le64(&w, store_now_ns(n->store));
	writer_le64(&w, own->health.client_expiry_s);
	writer_le64(&w, own->health.trusted_cas);
	writer_le64(&w, own->agreed_ns ? own->agreed_ns + store_mono_ns(n->store) : 0);
	write_echoes(n, &w);
	writer_le32(&w, own->health.undialable);
	writer_le64(&w, own->live_bytes);
	writer_le64(&w, space.room_bytes);
	node_standby_publish(n, &w);
	vs_assert(!w.bad);
	node_links_probe(n);
	node_members_broadcast(n, NODE_INFO, 0, bytes_of(buf, w.len));
}

/* Older versions send none of this. */
static void read_timing_and_links(const struct node *n, struct reader *r,
				  struct node_report *report) REQUIRES(n->mutex)
{
	struct node_missed missed = {.known = true};
	const uint32_t write_ms = reader_le32(r);
	const uint64_t term = reader_le64(r);
	const uint64_t quiet_ms = reader_le64(r);

	missed.count = reader_u8(r);
	for (uint32_t i = 0; i < missed.count && i < MEMBERS_MAX; i++)
		missed.id[i] = reader_le32(r);
	if (r->bad || missed.count > MEMBERS_MAX) {
		report->write_ms = report->sync_p50_us / 1000;
		return;
	}
	report->write_ms = write_ms;
	report->term = term;
	report->earlier_support_ms = quiet_ms < n->now_ms ? n->now_ms - quiet_ms : 0;
	report->missed = missed;
}

/* time_ns is the sender's wall clock.  The rest of the report follows the health fields. */
static void read_clocks(const struct node *n, struct reader *r, uint64_t time_ns,
			struct node_report *report) REQUIRES(n->mutex)
{
	const struct node_report *old = node_reports_find(n, report->id);
	const uint64_t mono_ns = store_mono_ns(n->store), agreed_ns = reader_le64(r);
	const uint64_t sent_ns = reader_le64(r);
	struct peer_clock bounds = {time_ns - mono_ns, time_ns - mono_ns, false};

	for (uint8_t count = reader_u8(r); count; count--) {
		const uint32_t id = reader_le32(r);
		const int64_t round_trip_ns = (int64_t)(mono_ns - reader_le64(r));

		if (id != n->cfg.id || r->bad)
			continue;
		bounds.max_ns = bounds.min_ns + (round_trip_ns > 0 ? (uint64_t)round_trip_ns : 0);
		bounds.is_bounded = true;
	}
	report->mono_ns = sent_ns ? (sent_ns - mono_ns - 1) | 1 : 0; /* a known one is never 0 */
	report->bounds = old ? peer_clock_narrow(old->bounds, bounds) : bounds;
	report->clock_ns = peer_clock_estimate(report->bounds, store_now_ns(n->store) - mono_ns);
	report->agreed_ns = agreed_ns ? report->clock_ns + (agreed_ns - time_ns) : 0;
}

void node_gossip_on_report(struct node *n, uint32_t from, struct bytes body)
{
	struct reader r = reader_of(body.p, body.len);
	struct node_report report = {.id = from};
	struct node_space_report space;
	const uint8_t *version;
	uint64_t retention_floor, time_ns;
	uint32_t disk, role;

	report.mark_index = reader_le64(&r);
	report.mark_hash = reader_le64(&r);
	report.applied = reader_le64(&r);
	report.free_bytes = reader_le64(&r);
	retention_floor = reader_le64(&r);
	report.scrub.id = reader_le64(&r);
	report.scrub.errors = reader_le64(&r);
	report.scrub.repaired = reader_le64(&r);
	space.bytes = reader_le64(&r);
	space.ready_bytes = reader_le64(&r);
	space.last_index = reader_le64(&r);
	disk = reader_le32(&r);
	report.sync_p50_us = reader_le32(&r);
	report.sync_p99_us = reader_le32(&r);
	role = reader_le32(&r);
	version = reader_take(&r, sizeof report.version);
	if (r.bad || role > RAFT_STOPPED)
		return;
	/* Older versions end here; the reader then yields zeros. */
	report.health.faults = reader_le32(&r) & (NODE_FAULT_UNREACHABLE - 1);
	report.health.damaged = reader_le64(&r);
	report.health.cert_expiry_s = reader_le64(&r);
	report.damage.digest = reader_le64(&r);
	report.damage.chunks = reader_le32(&r);
	report.damage.other = reader_u8(&r);
	report.disk = disk > NODE_DISK_OVERFULL ? NODE_DISK_LEFT_OUT : (enum node_disk)disk;
	report.role = (enum raft_role)role;
	memcpy(report.version, version, sizeof report.version - 1);
	if (from == n->st.leader)
		node_retention_set_floor(n, retention_floor);
	(void)node_now(n);
	read_timing_and_links(n, &r, &report);
	time_ns = reader_le64(&r);
	report.health.client_expiry_s = reader_le64(&r);
	report.health.trusted_cas = reader_le64(&r);
	if (time_ns)
		read_clocks(n, &r, time_ns, &report);
	report.health.undialable = reader_le32(&r);
	report.live_bytes = reader_le64(&r);
	if (r.bad)
		report.live_bytes = UINT64_MAX;
	space.room_bytes = reader_le64(&r);
	if (r.bad)
		space.room_bytes = space.ready_bytes;
	report.capacity = node_space_capacity(n, space);
	store_report(n, &report);
	node_standby_on_report(n, &report, &r);
}
