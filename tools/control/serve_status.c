#include "tools/control/serve_status.h"

#include "consensus/cluster/cluster_revocation.h"
#include "consensus/service/session.h"
#include "engine/base/clock.h"
#include "engine/base/lack.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/store_files.h"
#include "fs/fuse/mount.h"
#include "fs/record/record.h"
#include "fs/record/space.h"
#include "fs/snapshot/restore.h"
#include "tools/common/mountinfo.h"
#include "tools/common/version.h"
#include "tools/config/config.h"
#include "tools/control/client_report.h"
#include "tools/control/maintenance.h"
#include "tools/control/restart_check.h"
#include "tools/control/serve_backup_schedule.h"
#include "tools/control/serve_cluster.h"
#include "tools/control/serve_tier.h"
#include "tools/control/statistics.h"
#include "tools/control/wire/json.h"
#include "tools/health/abandoned_files.h"
#include "tools/health/damaged_files.h"
#include "tools/health/health.h"
#include "tools/health/volume_report.h"
#include "tools/s3/server/public.h"
#include "tools/s3/wire/handshake.h"
#include "tools/supervise/supervised.h"

#include <stdio.h>
#include <unistd.h>

#define OLD_CLIENTS_NAMED 10u

static void collect_snapshots(const struct admin_commands *c, struct statistics *s)
{
	struct snapshot_catalog catalog;

	if (!snapshot_catalog_load(c->store, NULL, 0, &catalog) && catalog.count) {
		s->snapshots = catalog.count;
		s->newest_snapshot_s = catalog.snapshots[catalog.count - 1].created_ns / 1000000000;
	}
	snapshot_catalog_free(&catalog);
	s->schedule_failure = maintenance_schedule_failure(c->maintenance);
}

static enum vs_err count_client(void *statistics, const struct session *session)
{
	struct statistics *s = statistics;

	s->clients++;
	for (uint32_t i = 0; i < s->cluster.count; i++)
		s->member_clients[i] += s->cluster.peer[i].id == session->member;
	return VS_OK;
}

/* Damage leaves the counts too low, and is reported as damage. */
static void collect_clients(const struct admin_commands *c, struct statistics *s)
{
	struct service *service = cluster_service(replica_cluster(c->replica));

	if (service)
		service_stats(service, &s->service);
	(void)!session_each(store_keyspace(c->store), count_client, s);
	(void)!revocation_count(store_keyspace(c->store), &s->revoked_keys);
}

/* Scripts ask right after a start.  Without a leader, the check cannot begin. */
static bool stays_unproven(const struct admin_commands *c)
{
	struct tier *t = replica_tier(c->replica);
	struct node_status cluster;
	struct tier_status tier;

	if (!t)
		return false;
	if (!replica_cluster_status(c->replica, &cluster) || cluster.leader)
		tier_await_proof(t);
	if (tier_is_unproven(t))
		return true;
	if (!c->config)
		return false;
	replica_tier_status(c->replica, &tier);
	if (upload_check_is_pending(&c->uploads, &tier))
		upload_check_await(&c->uploads, c->store);
	return upload_check_is_pending(&c->uploads, &tier);
}

/* Gather everything that statistics.h refers to, and the facts for the health check. */
static void collect(const struct admin_commands *c, struct statistics *s,
		    struct health_facts *facts)
{
	bool is_unproven;

	/* First, because these wait for the answers that the status then shows. */
	serve_await_reports(c->replica);
	is_unproven = stays_unproven(c);
	memset(s, 0, sizeof *s);
	store_stop_if_overwritten(c->store);
	store_stats(c->store, &s->store);
	fs_stats(c->fs, &s->fs);
	collect_snapshots(c, s);
	if (backup_schedule_get(store_keyspace(c->store), &s->backups))
		s->backups = (struct backup_schedule){.error = "the schedule cannot be read"};
	restart_tier_status(c, &s->tier);
	s->clustered = replica_cluster_status(c->replica, &s->cluster);
	if (s->clustered) {
		node_counts(replica_node(c->replica), &s->counts);
		lease_stats(cluster_lease(replica_cluster(c->replica)), &s->lease);
		s->elections = node_elections(replica_node(c->replica));
		collect_clients(c, s);
	}
	*facts = (struct health_facts){.device_error = s->store.stopped,
				       .space_error = store_space(c->store, &s->space),
				       .lost_lock = s->fs.lost_lock,
				       .has_lost_queue = s->fs.has_lost_queue,
				       .commit_error = s->fs.last_error,
				       .full = !c->never_writable && !s->tier.writable &&
					       space_is_full(c->fs),
				       .tier = &s->tier,
				       .backups = &s->backups,
				       .read_only = c->read_only,
				       .damaged = s->store.known_damage,
				       .now_s = store_now_ns(c->store) / 1000000000,
				       .cluster = s->clustered ? &s->cluster : NULL,
				       .schedule_failure = s->schedule_failure};
	facts->stuck = s->fs.stuck;
	/* Damage is reported as such. */
	(void)!vfs_restore_find_unfinished(c->fs, 0, facts->unfinished_restore,
					   sizeof facts->unfinished_restore);
	facts->lost_lock_scope = fs_config(c->fs)->lost_lock;
	if (!c->never_writable && replica_capacity(c->replica, 0, &facts->capacity))
		facts->capacity = (struct replica_capacity){0}; /* space_error has the cause */
	facts->awaits_tier = s->tier.attaching && !*s->tier.error;
	facts->tier_is_unproven = is_unproven && !*s->tier.error;
	/* A shortage is reported as such, and makes good files seem unreadable. */
	if (!(lack_current() & LACK_RESOURCES))
		facts->restart_obstacle = restart_obstacle(c, &s->tier.state, s->restart_obstacle);
	facts->missing_service = restart_missing_service(c);
	facts->looks_copied = restart_loses_vote(c);
	facts->has_unloaded_key = restart_changes_key(c);
	facts->bucket_certificate_s = c->uploads.certificate_expiry_s;
	facts->ahead_of_bucket_s = c->uploads.clock_ahead_s;
	facts->packs_expire = c->uploads.expires;
	facts->upload_problem = *s->tier.error ? NULL : c->uploads.problem;
	if (s->clustered) {
		facts->loss = witness_loss_get(store_keyspace(c->store));
		facts->locked_out = cluster_locked_out_clients(replica_cluster(c->replica));
		cluster_find_escaped_key(replica_cluster(c->replica), facts->escaped_key);
	}
	facts->serves_revoked_name =
		s->clustered && cluster_serves_revoked_name(replica_cluster(c->replica));
	/* With several members the callers may be nodes, which have their own cause. */
	facts->refuses_all_clients =
		s->cluster.count == 1 && cluster_refuses_all_clients(replica_cluster(c->replica));
	facts->serves_s3 = c->config && *c->config->s3.address;
	if (facts->serves_s3 && *c->config->s3.cert)
		facts->s3 = handshake_status(c->config->s3.cert, c->config->s3.key);
	if (facts->serves_s3 && !facts->s3.problem &&
	    handshake_misses_domain(c->config->s3.cert, c->config->s3.domain))
		facts->s3.problem = "the certificate has no name at or below s3-domain=";
	for (uint32_t i = 0; i < s->cluster.count + s->cluster.standby_count; i++) {
		struct cluster *cluster = replica_cluster(c->replica);

		if (c->rebuilds && s->cluster.peer[i].id == s->cluster.id)
			s->cluster.peer[i].health.faults |= NODE_FAULT_RECOVERING;
		facts->revoked[i] = cluster_member_is_revoked(cluster, s->cluster.peer[i].id);
		facts->has_taken_over[i] = cluster_has_taken_over(cluster, s->cluster.peer[i].id);
		facts->has_other_history[i] =
			cluster_has_other_history(cluster, s->cluster.peer[i].id);
		if (cluster_tls_failure(cluster, s->cluster.peer[i].id, s->tls_failure[i]))
			facts->tls_failure[i] = s->tls_failure[i];
	}
}

/* A field name such as node3_lag. */
static const char *numbered(char name[ADMIN_NAME_MAX], const char *prefix, uint32_t number,
			    const char *key)
{
	snprintf(name, ADMIN_NAME_MAX, "%s%u_%s", prefix, number, key);
	return name;
}

/* "reason" lists all problems; "advice" and "cause" are those of the most urgent. */
static void put_health(const struct health *h, struct writer *w)
{
	char reasons[HEALTH_PROBLEMS_MAX * (HEALTH_REASON_MAX + 2)], name[ADMIN_NAME_MAX];
	size_t len = 0;

	for (uint32_t i = 0; i < h->count; i++)
		len += (size_t)snprintf(reasons + len, sizeof reasons - len, "%s%s", i ? "; " : "",
					h->problem[i].reason);
	admin_put_text(w, "state", health_state_name(h->state));
	if (h->count) {
		admin_put_text(w, "reason", reasons);
		admin_put_text(w, "advice", h->problem[0].advice);
		admin_put_text(w, "cause", h->problem[0].cause);
	}
	if (h->note)
		admin_put_text(w, "note", h->note);
	admin_put_number(w, "attention", h->attention);
	admin_put_number(w, "problems", h->count);
	for (uint32_t i = 0; i < h->count; i++) {
		const struct health_problem *p = &h->problem[i];

		admin_put_text(w, numbered(name, "problem", i + 1, "cause"), p->cause);
		admin_put_number(w, numbered(name, "problem", i + 1, "node"), p->node);
		admin_put_text(w, numbered(name, "problem", i + 1, "reason"), p->reason);
		admin_put_text(w, numbered(name, "problem", i + 1, "advice"), p->advice);
	}
}

static json_t *json_of_field(struct bytes status, const char *key)
{
	struct admin_field field;

	return json_of_text(admin_find(status, key, ADMIN_TEXT, &field) ? "" : field.text);
}

void serve_print_health_json(FILE *out, struct bytes status)
{
	struct admin_field field;
	int attention = admin_find(status, "attention", ADMIN_NUMBER, &field) || field.number;
	json_t *json = json_pack("{s:o, s:o, s:i}", "state", json_of_field(status, "state"),
				 "reason", json_of_field(status, "reason"), "attention", attention);

	if (attention) {
		json_object_set_new(json, "cause", json_of_field(status, "cause"));
		json_object_set_new(json, "advice", json_of_field(status, "advice"));
	}
	if (!admin_find(status, "note", ADMIN_TEXT, &field))
		json_object_set_new(json, "note", json_of_text(field.text));
	if (!admin_find(status, "warning", ADMIN_TEXT, &field))
		json_object_set_new(json, "warning", json_of_text(field.text));
	if (!admin_find(status, "clients", ADMIN_NUMBER, &field))
		json_object_set_new(json, "clients", json_integer((json_int_t)field.number));
	if (!admin_find(status, "standby_lag_ms", ADMIN_NUMBER, &field))
		json_object_set_new(json, "standby_lag_ms", json_integer((json_int_t)field.number));
	if (!admin_find(status, "standby_lag_bytes", ADMIN_NUMBER, &field))
		json_object_set_new(json, "standby_lag_bytes",
				    json_integer((json_int_t)field.number));
	if (!admin_find(status, "backup_age_s", ADMIN_NUMBER, &field))
		json_object_set_new(json, "backup_age_s", json_integer((json_int_t)field.number));
	if (!admin_find(status, "backup_verified_age_s", ADMIN_NUMBER, &field))
		json_object_set_new(json, "backup_verified_age_s",
				    json_integer((json_int_t)field.number));
	json_line(out, json);
}

#define PUT_FIELD(key, value) admin_put_number(w, key, value);
#define PUT_METRIC(key, value, metric, help) PUT_FIELD(key, value)

static void put_statistics(const struct statistics *s, struct writer *w)
{
	const struct log_stats *log = &s->store.log;
	uint64_t lookups = s->store.tree.hits + s->store.tree.misses;

	STATISTICS(PUT_FIELD, PUT_METRIC)
	admin_put_milli(w, "cache_hit_percent",
			lookups ? s->store.tree.hits * 100000 / lookups : 0);
	admin_put_milli(w, "fsync_batch_mean",
			log->syncs ? log->batch_records_total * 1000 / log->syncs : 0);
}

static void put_buckets(const struct admin_commands *c, const char *field,
			void (*list)(struct fs *fs, struct text *names), struct writer *w)
{
	struct text names = {0};

	if (c->config->s3.serves_public)
		list(c->fs, &names);
	admin_put_text(w, field, text_string(&names));
	text_fini(&names);
}

static void put_s3(const struct admin_commands *c, bool with_names, struct writer *w)
{
	const struct gateway_stats *s = c->s3;

	admin_put_text(w, "s3_endpoint", c->s3_url);
	if (with_names) {
		put_buckets(c, "s3_public_buckets", public_list_buckets, w);
		put_buckets(c, "s3_buckets_needing_policy", public_list_needing_policy, w);
	}
	S3_STATISTICS(PUT_METRIC)
}

static void put_cluster(const struct admin_commands *c, const struct statistics *s,
			struct writer *w)
{
	char name[ADMIN_NAME_MAX];

	serve_put_cluster(c->replica, &s->cluster, w);
	CLUSTER_STATISTICS(PUT_FIELD, PUT_METRIC)
	for (uint32_t i = 0; i < s->cluster.count + s->cluster.standby_count; i++) {
		const struct node_health *h = &s->cluster.peer[i].health;
		uint32_t id = s->cluster.peer[i].id;

		admin_put_number(w, numbered(name, "node", id, "reachable"),
				 !(h->faults & NODE_FAULT_UNREACHABLE));
		admin_put_number(w, numbered(name, "node", id, "behind"),
				 !!(h->faults & NODE_FAULT_BEHIND));
		admin_put_number(w, numbered(name, "node", id, "damaged"), h->damaged);
		admin_put_number(w, numbered(name, "node", id, "clients"), s->member_clients[i]);
		if (!h->cert_expiry_s)
			continue;
		admin_put_number(w, numbered(name, "node", id, "certificate_expiry_s"),
				 h->cert_expiry_s);
		if (id == s->cluster.id)
			admin_put_number(w, "certificate_expiry_s", h->cert_expiry_s);
	}
}

struct old_clients {
	struct keyspace *keys;
	struct writer *w;
	uint32_t names_max, count;
};

static enum vs_err put_if_old(void *arg, const struct session *s)
{
	char name[ADMIN_NAME_MAX], text[2 * CHANNEL_TEXT_MAX + SESSION_LABEL_MAX + 8];
	struct old_clients *o = arg;

	if (session_has_old_client(o->keys, s->id) && ++o->count <= o->names_max) {
		snprintf(text, sizeof text, "%s (%s)",
			 *s->peer.name ? s->peer.name : s->peer.address, s->label);
		admin_put_text(o->w, numbered(name, "old_client", o->count, "name"), text);
	}
	return VS_OK;
}

static void put_old_clients(const struct admin_commands *c, bool with_names, struct writer *w)
{
	struct old_clients o = {store_keyspace(c->store), w, with_names ? OLD_CLIENTS_NAMED : 0, 0};

	if (!session_each(o.keys, put_if_old, &o))
		admin_put_number(w, "old_clients", o.count);
}

void serve_put_scrub(const struct store_scrub_result *r, struct writer *w)
{
	admin_put_number(w, "scrub_pages", r->pages);
	admin_put_number(w, "scrub_records", r->records);
	admin_put_number(w, "scrub_chunks", r->chunks);
	admin_put_number(w, "scrub_bytes", r->bytes);
	admin_put_number(w, "scrub_errors", r->errors);
	admin_put_number(w, "scrub_mended", r->repaired);
	admin_put_number(w, "scrub_finished_s", r->finished_real_ns / 1000000000);
	if (r->first_error[0])
		admin_put_text(w, "scrub_first_error", r->first_error);
}

static void put_growth(const struct admin_commands *c, struct writer *w)
{
	struct maintenance_growth g;

	maintenance_growth(c->maintenance, &g);
	if (!g.known)
		return;
	if (g.bytes_per_h > 0)
		admin_put_number(w, "growth_bytes_per_hour", (uint64_t)g.bytes_per_h);
	if (g.runway_s)
		admin_put_number(w, "runway_s", g.runway_s);
}

static void put_slowest(struct fs *fs, struct writer *w)
{
	struct opstats_slow slow[OPSTATS_SLOW];
	uint64_t now = clock_mono_ns();
	unsigned count = opstats_slowest(fs_ops(fs), now, slow);

	for (unsigned i = 0; i < count; i++) {
		char name[32];

		snprintf(name, sizeof name, "slow%u_operation", i + 1);
		admin_put_text(w, name, opstats_name(slow[i].kind));
		snprintf(name, sizeof name, "slow%u_ns", i + 1);
		admin_put_number(w, name, slow[i].duration_ns);
		snprintf(name, sizeof name, "slow%u_inode", i + 1);
		admin_put_number(w, name, slow[i].inode);
		snprintf(name, sizeof name, "slow%u_ago_s", i + 1);
		admin_put_number(w, name, (now - slow[i].ended_ns) / 1000000000);
	}
}

static enum vs_err find_name(void *wanted, const struct replica_mount *m)
{
	if (m->session != ((const struct replica_mount *)wanted)->session)
		return VS_OK;
	*(struct replica_mount *)wanted = *m;
	return VS_ERR_END;
}

/* The mounts that calls wait for.  Their names would have to wait for a leader. */
static void put_waits(struct fs *fs, struct writer *w)
{
	enum { WAITS_MAX = 8 };
	struct fs_wait waits[WAITS_MAX];
	const uint32_t count = wait_list(fs, waits, WAITS_MAX);

	for (uint32_t n = 0; n < count; n++) {
		struct replica_mount m = {.session = waits[n].holder, .name = "this mount"};
		char name[32];

		if (m.session != fs->session)
			snprintf(m.name, sizeof m.name, "session %016llx",
				 (unsigned long long)m.session);
		if (m.session != fs->session && fs_has_leader(fs))
			(void)!replica_each_mount(fs->replica, find_name, &m);
		snprintf(name, sizeof name, "wait%u_holder", n + 1);
		admin_put_text(w, name, m.name);
		snprintf(name, sizeof name, "wait%u_pid", n + 1);
		admin_put_number(w, name, waits[n].pid);
		snprintf(name, sizeof name, "wait%u_inode", n + 1);
		admin_put_number(w, name, waits[n].id);
		snprintf(name, sizeof name, "wait%u_s", n + 1);
		admin_put_number(w, name, (fs_now_ms(fs) - waits[n].since_ms) / 1000);
	}
}

static void put_damaged_files(const struct admin_commands *c, struct writer *w)
{
	struct damaged_files damaged;

	maintenance_damaged_files(c->maintenance, &damaged);
	damaged_files_put(&damaged, w);
}

static void put_operations(struct fs *fs, struct writer *w)
{
	const struct hist *latency = fs_ops(fs)->latency;
	const struct hist *closes = &latency[OPSTATS_CLOSE], *syncs = &latency[OPSTATS_FSYNC];
	uint64_t count = 0, ns = 0;

	for (enum opstats_kind kind = 0; kind < OPSTATS_KINDS; kind++) {
		count += atomic_load(&latency[kind].count);
		ns += atomic_load(&latency[kind].sum);
	}
	admin_put_number(w, "operations", count);
	admin_put_number(w, "operation_ns", ns);
	admin_put_number(w, "sync_operations",
			 atomic_load(&closes->count) + atomic_load(&syncs->count));
	admin_put_number(w, "sync_operation_ns",
			 atomic_load(&closes->sum) + atomic_load(&syncs->sum));
}

/* What every daemon reports about itself. */
static void put_daemon(const struct admin_commands *c, uint64_t now_s, bool with_names,
		       struct writer *w)
{
	static const char *const durability[] = {"close", "strict", "fsync"};

	admin_put_text(w, "version", VS_VERSION);
	admin_put_number(w, "pid", (uint64_t)getpid());
	if (supervised_memory()) {
		admin_put_number(w, "supervisor_pid", (uint64_t)getppid());
		admin_put_number(w, "worker_restarts", supervised_memory()->restarts);
		admin_put_number(w, "worker_crashes", supervised_memory()->crashes);
		admin_put_number(w, "worker_lost_files",
				 c->mount ? mount_resumed(c->mount)->lost : 0);
	}
	admin_put_number(w, "time_s", now_s);
	admin_put_text(w, c->client ? "source" : "data_dir", c->data_dir);
	admin_put_text(w, "mountpoint", c->mountpoint);
	if (with_names && c->config)
		admin_put_text(w, "options", c->config->given);
	admin_put_number(w, "read_ahead_bytes", mountinfo_read_ahead_bytes(c->mountpoint));
	admin_put_text(w, "durability", durability[fs_config(c->fs)->durability]);
	put_operations(c->fs, w);
}

static void put_client_status(const struct admin_commands *c, bool with_names, struct writer *w)
{
	struct client_report report;

	client_report_collect(c, with_names, &report);
	put_health(&report.health, w);
	put_daemon(c, report.now_s, with_names, w);
	client_report_put(&report, w);
	put_slowest(c->fs, w);
	if (with_names)
		put_waits(c->fs, w);
}

static void put_status(const struct admin_commands *c, bool with_names, struct writer *w)
{
	struct health_facts facts;
	struct statistics s;
	struct health health;
	char id[32];

	if (c->client) {
		put_client_status(c, with_names, w);
		return;
	}
	collect(c, &s, &facts);
	if (!with_names)
		s.store.scrub.first_error[0] = 0;
	facts.with_names = with_names;
	health_assess(&facts, &health);
	put_health(&health, w);
	put_daemon(c, facts.now_s, with_names, w);
	snprintf(id, sizeof id, "%016llx", (unsigned long long)s.store.cluster_id);
	admin_put_text(w, "cluster_id", id);
	admin_put_text(w, "role", serve_role(c->replica));
	put_statistics(&s, w);
	serve_put_scrub(&s.store.scrub, w);
	serve_put_backup_status(&s.backups, facts.now_s, w);
	if (s.tier.state.mode != TIER_NONE)
		serve_put_tier(&s.tier, w);
	if (!s.tier.writable)
		put_growth(c, w);
	if (c->s3)
		put_s3(c, with_names, w);
	put_slowest(c->fs, w);
	if (with_names)
		put_waits(c->fs, w);
	if (s.clustered) {
		put_cluster(c, &s, w);
		put_old_clients(c, with_names, w);
	}
	volume_report_put_status(c->store, with_names, w);
	abandoned_files_put(store_keyspace(c->store), with_names, w);
	if (with_names)
		put_damaged_files(c, w);
}

void serve_put_starting(const char *key_problem, struct writer *w)
{
	struct health health;

	health_starting(key_problem, &health);
	put_health(&health, w);
	admin_put_text(w, "version", VS_VERSION);
	if (*key_problem)
		admin_put_number(w, "awaits_keys", 1);
}

void serve_put_public_status(const struct admin_commands *c, struct writer *w)
{
	if (c)
		put_status(c, false, w);
	else
		serve_put_starting("", w);
}

void serve_put_ops(const struct admin_commands *c, struct writer *w)
{
	const struct opstats *ops = fs_ops(c->fs);

	for (unsigned kind = 0; kind < OPSTATS_KINDS; kind++) {
		const struct hist *h = &ops->latency[kind];
		uint8_t buckets[8 * HIST_BUCKETS];
		char name[32];
		size_t len = 0;

		for (unsigned b = 0; b < HIST_BUCKETS; b++) {
			uint64_t n = atomic_load_explicit(&h->bucket[b], memory_order_relaxed);

			put_le64(buckets + (size_t)8 * b, n);
			len = n ? (size_t)8 * (b + 1) : len;
		}
		admin_put_bytes(w, opstats_name((enum opstats_kind)kind), bytes_of(buckets, len));
		snprintf(name, sizeof name, "%s_sum", opstats_name((enum opstats_kind)kind));
		admin_put_number(w, name, atomic_load(&h->sum));
	}
	admin_put_number(w, "has_activity", c->activity != NULL);
}

enum vs_err serve_status(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *w, char *why)
{
	(void)request;
	(void)progress;
	(void)why;
	put_status(arg, true, w);
	return VS_OK;
}

enum vs_err serve_public_status(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	(void)request;
	(void)progress;
	(void)why;
	put_status(arg, false, w);
	return VS_OK;
}

enum vs_err serve_ops(void *arg, struct bytes request, const struct vs_progress *progress,
		      struct writer *w, char *why)
{
	(void)request;
	(void)progress;
	(void)why;
	serve_put_ops(arg, w);
	return VS_OK;
}
