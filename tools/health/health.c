#include "tools/health/health.h"

#include "tools/common/human.h"
#include "tools/health/health_cause_int.h"
#include "tools/health/skew.h"

#include "consensus/net/tls.h"
#include "engine/base/lack.h"
#include "engine/tier/bucket/bucket_reply.h"

#include <inttypes.h>
#include <stdio.h>

/* Only a member's first match is reported: the later ones tend to be its consequences. */
static const struct {
	uint32_t fault;
	enum cause cause;
	const char *text;
} member_faults[] = {
	{NODE_FAULT_UNREACHABLE, UNREACHABLE, "is unreachable"},
	{NODE_FAULT_REBUILD_HELD, REBUILD_HELD, "needs a rebuild, but is mounted read-only"},
	{NODE_FAULT_DIVERGED, DIVERGED, "has a different state than the leader"},
	{NODE_FAULT_STARVED, STARVED, "lacks memory, threads or file descriptors"},
	{NODE_FAULT_DISK_FULL, DISK_FULL, "cannot write: its disk is full"},
	{NODE_FAULT_DISK_HUNG, DISK_HUNG, "cannot write: its disk does not respond"},
	{NODE_FAULT_RESTORED, RECOVERING,
	 "runs on a copied data directory and is catching up without a vote"},
	{NODE_FAULT_RECOVERING, RECOVERING, "is rebuilding its data from the other nodes"},
	{NODE_FAULT_ISOLATED, ISOLATED, "cannot reach the leader"},
	{NODE_FAULT_DISK_SLOW, DISK_SLOW, "writes to its disk much more slowly than the others"},
	{NODE_FAULT_LOSSY, LOSSY, "has a network link that loses large messages"},
	{NODE_FAULT_BEHIND, BEHIND, "is behind the leader"},
};

const char *health_state_name(enum health_state state)
{
	static const char *const names[] = {"healthy", "degraded", "read-only", "unavailable"};

	return names[state];
}

static void check_process(uint32_t node, struct health *h)
{
	const uint32_t lacks = lack_current();

	if (lacks & LACK_HOLDS_STORE)
		health_report(h, STORE_WAITS, node, "the store waits: this daemon lacks %s",
			      lack_text(lacks));
	else if (lacks & LACK_RESOURCES)
		health_report(h, STARVED, node, "this daemon lacks %s", lack_text(lacks));
	if (lacks & LACK_SPACE)
		health_report(h, NO_SPACE_TO_DELETE, node,
			      "no space left: this node's disk is full, even for deleting files");
}

static bool has(const struct node_peer *p, uint32_t fault)
{
	return p->health.faults & fault;
}

/* Report the certificates that have expired, or else those that soon will. */
static void check_certificates(const struct health_facts *f, bool expired, struct health *h)
{
	uint64_t reported_ca = 0;

	for (const struct node_peer *p = f->cluster->peer; p < node_status_end(f->cluster); p++) {
		uint64_t expiry = p->health.cert_expiry_s;
		const char *verb = expired ? "expired" : "expires";
		char date[TLS_DATE_MAX];

		if (!expiry || expiry > f->now_s + TLS_EXPIRY_WARNING_S ||
		    expired != (expiry <= f->now_s))
			continue;
		tls_date((int64_t)expiry, date);
		if (!has(p, NODE_FAULT_CA_FIRST)) {
			health_report(h, expired ? CERT_EXPIRED : CERT_EXPIRING, p->id,
				      "the certificate of node %u %s on %s", p->id, verb, date);
		} else if (expiry != reported_ca) {
			reported_ca = expiry;
			health_report(h, expired ? CA_EXPIRED : CA_EXPIRING, p->id,
				      "the CA certificate on node %u %s on %s", p->id, verb, date);
		}
	}
}

/* A member that refuses a connection is running, although nothing is heard from it. */
static bool is_kept_out_by_tls(const struct health_facts *f, uint32_t i)
{
	return f->revoked[i] ||
	       (f->tls_failure[i] && has(&f->cluster->peer[i], NODE_FAULT_UNREACHABLE));
}

/* True if there is such a member. */
static bool check_tls(const struct health_facts *f, struct health *h)
{
	const uint32_t count = f->cluster->count + f->cluster->standby_count;
	bool any = false;

	/* First, because this node's own revocation makes all others refuse it. */
	for (uint32_t i = 0; i < count; i++) {
		const struct node_peer *p = &f->cluster->peer[i];

		if (f->revoked[i])
			health_report(h, CERT_REVOKED, p->id,
				      "the certificate of node %u (%s) is revoked", p->id, p->addr);
		any |= f->revoked[i];
	}
	for (uint32_t i = 0; i < count; i++) {
		const struct node_peer *p = &f->cluster->peer[i];

		if (f->revoked[i] || !is_kept_out_by_tls(f, i))
			continue;
		health_report(h, TLS_REFUSED, p->id, "TLS with node %u (%s) fails: %s", p->id,
			      p->addr, f->tls_failure[i]);
		any = true;
	}
	return any;
}

static void check_majority(const struct node_status *s, bool tls_fails, struct health *h)
{
	const struct node_peer *leader = node_status_find(s, s->leader);
	bool led = leader && !has(leader, NODE_FAULT_UNREACHABLE);
	uint32_t voters = 0, reachable = 0, copied = 0, damaged = 0, needed;

	for (uint32_t i = 0; i < s->count; i++) {
		const struct node_peer *p = &s->peer[i];

		voters += p->member == MEMBER_VOTER;
		if (p->member != MEMBER_VOTER || has(p, NODE_FAULT_UNREACHABLE))
			continue;
		reachable++;
		if (has(p, NODE_FAULT_RESTORED))
			copied = p->id;
		if (has(p, NODE_FAULT_RECOVERING))
			damaged = p->id;
	}
	needed = voters / 2 + 1;
	/* A follower needs only its leader, which steps down if it loses the majority. */
	if (reachable < needed && (!led || s->leader == s->id))
		health_report(h, tls_fails ? NO_MAJORITY_IN_TLS : NO_MAJORITY, 0,
			      "no majority: %u of %u voting nodes reachable, %u needed", reachable,
			      voters, needed);
	else if (!led && copied)
		health_report(
			h, UNCONFIRMED_COPY, copied,
			"no leader: node %u runs on a copied data directory and may not vote yet",
			copied);
	else if (!led && damaged)
		health_report(
			h, LOG_DAMAGED, damaged,
			"no leader: node %u lacks log entries that may have been acknowledged",
			damaged);
	else if (!led)
		health_report(h, NO_LEADER, 0, "no leader: no node has the votes of a majority");
}

/* The reachable voter with the least free space. */
static uint64_t usable_bytes(const struct node_peer *p)
{
	return has(p, NODE_FAULT_DISK_FULL) ? 0 : 1 + p->free_bytes;
}

static uint32_t fullest_node(const struct node_status *s)
{
	const struct node_peer *fullest = NULL;

	for (uint32_t i = 0; i < s->count; i++) {
		const struct node_peer *p = &s->peer[i];

		if (p->reported && p->member == MEMBER_VOTER && !has(p, NODE_FAULT_UNREACHABLE) &&
		    (!fullest || usable_bytes(p) < usable_bytes(fullest)))
			fullest = p;
	}
	return fullest ? fullest->id : s->id;
}

/* A store that waits for memory or descriptors counts as full, but check_member names the cause. */
static bool is_held_up_by_starved(const struct node_status *s)
{
	uint32_t voters = 0, able = 0, starved = 0;

	for (const struct node_peer *p = s->peer; p < s->peer + s->count; p++) {
		voters += p->member == MEMBER_VOTER;
		if (p->member != MEMBER_VOTER || has(p, NODE_FAULT_UNREACHABLE))
			continue;
		if (p->id != s->id && has(p, NODE_FAULT_STARVED) && has(p, NODE_FAULT_DISK_FULL))
			starved++;
		else
			able++;
	}
	return starved && able <= voters / 2;
}

/* With a tier, a full disk usually only delays writers, but not one that has stopped its node. */
static bool majority_awaits_space(const struct node_status *s)
{
	uint32_t voters = 0, reachable = 0, stopped = 0;

	for (const struct node_peer *p = s->peer; p < s->peer + s->count; p++) {
		voters += p->member == MEMBER_VOTER;
		if (p->member != MEMBER_VOTER || has(p, NODE_FAULT_UNREACHABLE))
			continue;
		reachable++;
		stopped += has(p, NODE_FAULT_DISK_FULL) &&
			   has(p, NODE_FAULT_STALLED | NODE_FAULT_BEHIND) &&
			   !has(p, NODE_FAULT_STARVED);
	}
	return reachable > voters / 2 && reachable - stopped <= voters / 2;
}

static uint64_t damage_of(const struct health_facts *f, const struct node_peer *p)
{
	return p->id == f->cluster->id ? f->damaged : p->health.damaged;
}

static bool has_intact_peer(const struct health_facts *f, uint32_t id)
{
	for (uint32_t i = 0; i < f->cluster->count; i++)
		if (f->cluster->peer[i].id != id && !damage_of(f, &f->cluster->peer[i]))
			return true;
	return false;
}

static bool all_lack_metadata(const struct node_status *s)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->peer[i].member == MEMBER_VOTER && !s->peer[i].damage.other)
			return false;
	return true;
}

static enum cause damage_cause(const struct health_facts *f, const struct node_peer *p)
{
	if (has_intact_peer(f, p->id))
		return REPLICA_DAMAGE;
	if (!p->damage.other || f->cluster->count == 1)
		return DAMAGE;
	return all_lack_metadata(f->cluster) ? METADATA_DAMAGE : REBUILD_WAITS;
}

/* It names no client, because health is also served without authentication. */
static void check_clients_of(const struct health_facts *f, const struct node_peer *p,
			     struct health *h)
{
	const uint64_t expiry = p->health.client_expiry_s;
	char date[TLS_DATE_MAX];

	if (expiry && expiry <= f->now_s + TLS_EXPIRY_WARNING_S && !has(p, NODE_FAULT_UNREACHABLE))
		health_report(h, CLIENT_CERTIFICATE, p->id,
			      "the certificate of a client of node %u %s on %s", p->id,
			      expiry <= f->now_s ? "expired" : "expires",
			      tls_date((int64_t)expiry, date));
}

static void check_clock(const struct node_peer *p, struct health *h)
{
	char text[SKEW_TEXT_MAX];

	if (skew_from_cluster(p->health.clock_ahead_s, text))
		health_report(h, CLOCK_SKEW, p->id, "the clock of node %u is %s", p->id, text);
}

static void check_trust(const struct node_peer *self, const struct node_peer *p, struct health *h)
{
	const uint64_t ours = self->health.trusted_cas, theirs = p->health.trusted_cas;

	if (ours && theirs && ours != theirs)
		health_report(h, CAS_DIFFER, p->id, "nodes %u and %u trust different CAs", self->id,
			      p->id);
}

/* Reads then wait for the entries that this node cannot store. */
static bool cannot_follow(const struct node_status *s, const struct node_peer *self)
{
	if (s->count > 1 && lack_current() & LACK_SPACE)
		return true;
	return has(self, NODE_FAULT_BEHIND) && has(self, NODE_FAULT_DISK_FULL | NODE_FAULT_STARVED);
}

/* skip: faults of this member that have already been reported in other words. */
static void check_member(const struct health_facts *f, const struct node_peer *p, uint32_t skip,
			 struct health *h)
{
	bool self = p->id == f->cluster->id;
	uint64_t damaged = damage_of(f, p);

	/* check_process has said which; a store that waits for it also counts as full. */
	if (self && lack_current() & LACK_RESOURCES)
		skip |= NODE_FAULT_STARVED | NODE_FAULT_DISK_FULL;
	for (size_t i = 0; i < sizeof member_faults / sizeof *member_faults; i++) {
		if (has(p, member_faults[i].fault & ~skip)) {
			health_report(h, member_faults[i].cause, p->id, "node %u (%s) %s", p->id,
				      p->addr, member_faults[i].text);
			break;
		}
	}
	if (self && has(p, NODE_FAULT_DIVERGED | NODE_FAULT_DISK_HUNG))
		h->state = HEALTH_UNAVAILABLE;
	if (self && cannot_follow(f->cluster, p))
		h->state = HEALTH_UNAVAILABLE;
	if (has(p, NODE_FAULT_UNREACHABLE))
		return;
	/* The advice for REPLICA_DAMAGE promises a rebuild. */
	if (damaged && !(has(p, NODE_FAULT_REBUILD_HELD) && damage_cause(f, p) == REPLICA_DAMAGE))
		health_report(h, damage_cause(f, p), p->id,
			      "node %u has damaged %s (checksum errors: %" PRIu64 ")", p->id,
			      p->damage.other ? "metadata, and waits for an intact copy" : "data",
			      damaged);
	check_clock(p, h);
	check_trust(node_status_find(f->cluster, f->cluster->id), p, h);
	if (has(p, NODE_FAULT_TLS_FILES) && !has(p, NODE_FAULT_STARVED))
		health_report(h, CERT_UNUSABLE, p->id,
			      "node %u cannot use the certificate files on its disk", p->id);
}

/* Its link and disk are expected to be slow, so only their effect on the lag is reported. */
static void check_standby(const struct health_facts *f, const struct node_peer *p, struct health *h)
{
	const struct node_lag *lag = &p->standby_lag;
	const bool is_unreachable = has(p, NODE_FAULT_UNREACHABLE);
	char age[HUMAN_MAX], bytes[HUMAN_MAX];

	if (!is_unreachable)
		check_member(f, p, NODE_FAULT_BEHIND | NODE_FAULT_LOSSY | NODE_FAULT_DISK_SLOW, h);
	if (!is_unreachable && lag->is_dated && lag->ms < HEALTH_STANDBY_LAG_S * UINT64_C(1000))
		return;
	health_report(h, is_unreachable ? STANDBY_UNREACHABLE : STANDBY_BEHIND, p->id,
		      "standby %u (%s) %s%s %s and %s behind", p->id, p->addr,
		      is_unreachable ? "is unreachable, and " : "",
		      lag->is_dated ? "is" : "has no complete copy yet: it is at least",
		      human_seconds(lag->ms / 1000, age), human_bytes(lag->bytes, bytes));
}

static void check_histories(const struct health_facts *f, struct health *h)
{
	const struct node_status *s = f->cluster;
	char date[TLS_DATE_MAX];

	if (f->loss.node)
		health_report(
			h, WRITES_LOST, f->loss.node,
			"acknowledged writes are lost: node %u had them until it returned at %s",
			f->loss.node, tls_date((int64_t)(f->loss.when_ns / 1000000000), date));
	for (uint32_t i = 0; i < s->count + s->standby_count; i++)
		if (f->has_taken_over[i])
			health_report(h, TAKEN_OVER, s->peer[i].id,
				      "node %u (%s) has taken over with force-new-cluster, so "
				      "there are two clusters",
				      s->peer[i].id, s->peer[i].addr);
}

static void check_cluster(const struct health_facts *f, struct health *h)
{
	const struct node_status *s = f->cluster;
	uint32_t full = f->full || majority_awaits_space(s) ? fullest_node(s) : 0;
	char skew[SKEW_TEXT_MAX];

	if (!s->count) {
		health_report(h, STARTING, s->id, "node %u is joining the cluster", s->id);
		return;
	}
	if (!node_status_find(s, s->id)) {
		health_report(h, NOT_MEMBER, s->id, "node %u is not a member of the cluster",
			      s->id);
		return;
	}
	if (node_status_find(s, s->id)->is_standby && !majority_awaits_space(s))
		full = 0; /* its own disk stops no writer */
	check_histories(f, h);
	/* First, because an expired certificate may be why nodes cannot connect. */
	check_certificates(f, true, h);
	for (uint32_t i = 0; i < s->count + s->standby_count; i++)
		if (f->has_other_history[i])
			health_report(h, OTHER_HISTORY, s->peer[i].id,
				      "node %u (%s) has another history than this node",
				      s->peer[i].id, s->peer[i].addr);
	check_majority(s, check_tls(f, h), h);
	if (full && is_held_up_by_starved(s))
		h->state = h->state > HEALTH_READ_ONLY ? h->state : HEALTH_READ_ONLY;
	else if (full && !(full == s->id && lack_current() & LACK_SPACE))
		health_report(h, NO_SPACE, full, "no space left: the disk of node %u is full",
			      full);
	for (uint32_t i = 0; i < s->count; i++)
		if (!is_kept_out_by_tls(f, i) && !f->has_other_history[i])
			check_member(f, &s->peer[i],
				     s->peer[i].id == full ? NODE_FAULT_DISK_FULL : 0, h);
	for (const struct node_peer *p = s->peer + s->count; p < node_status_end(s); p++)
		check_standby(f, p, h);
	if (skew_in_dispute(&s->dispute, f->serves_s3, skew))
		health_report(h, CLOCK_SKEW, 0, "%s", skew);
	check_certificates(f, false, h);
	for (uint32_t i = 0; i < s->count; i++)
		check_clients_of(f, &s->peer[i], h);
}

static void check_single_node(const struct health_facts *f, struct health *h)
{
	if (f->full && !(lack_current() & LACK_SPACE))
		health_report(h, NO_SPACE, 0, "no space left: the disk is full");
	if (f->damaged)
		health_report(h, DAMAGE, 0, "stored data is damaged (checksum errors: %" PRIu64 ")",
			      f->damaged);
}

/* A copy that is only read leaves them to its original. */
static bool answers_for_backups(const struct tier_status *tier)
{
	return !tier->backups.read_only || !(tier->copy || tier->state.rival);
}

/* Whether a node can make a backup changes the advice, but not what a restore would give. */
/* The error may name a file, so it is for those who may see names. */
static void check_backup_schedule(const struct health_facts *f, struct health *h)
{
	const struct backup_schedule *s = f->backups;
	char age[HUMAN_MAX];

	if (!s)
		return;
	if (*s->error)
		health_report(h, BACKUP_FAILING, 0, "the last scheduled backup failed%s%.200s",
			      f->with_names ? ": " : "", f->with_names ? s->error : "");
	else if (*s->checks.barred_why && s->checks.barred_node)
		health_report(h, BACKUP_BARRED, s->checks.barred_node,
			      "node %" PRIu32 " cannot use the place of the backups%s%.200s",
			      s->checks.barred_node, f->with_names ? ": " : "",
			      f->with_names ? s->checks.barred_why : "");
	else if (*s->checks.barred_why)
		health_report(h, BACKUP_BARRED, 0,
			      "the place of the backups cannot be used%s%.200s",
			      f->with_names ? ": " : "", f->with_names ? s->checks.barred_why : "");
	if (backup_schedule_is_overdue(s, f->now_s))
		health_report(h, BACKUP_OVERDUE, 0,
			      s->good_s ? "the last good backup is %s old"
					: "there is no good backup after %s",
			      human_seconds(backup_schedule_age_s(s, f->now_s), age));
	else if (backup_schedule_is_unverified(s, f->now_s))
		health_report(h, BACKUP_UNVERIFIED, 0, "no backup has been read back for %s",
			      human_seconds(f->now_s - s->checks.round_s, age));
}

static void check_backups(const struct tier_status *tier, struct health *h)
{
	const enum cause cause =
		tier->backups.read_only ? TIER_BACKUP_READ_ONLY : TIER_BACKUP_OVERDUE;
	char age[HUMAN_MAX];

	if (tier->backups.damaged)
		health_report(h, cause, 0, "metadata backups in the bucket are missing or altered");
	else if (tier->backups.dropped)
		health_report(h, cause, 0,
			      "the bucket has no metadata backup since they were dropped");
	else if (tier->backups.needs_old_key)
		health_report(h, cause, 0,
			      "the current key alone may not restore the newest metadata backup");
	else if (tier->backups.overdue && tier->backups.count && !tier->backups.age_s)
		health_report(h, cause, 0, "the newest metadata backup is dated in the future");
	else if (tier->backups.overdue)
		health_report(h, cause, 0,
			      tier->backups.count
				      ? "the newest metadata backup in the bucket is %s old"
				      : "the bucket has no metadata backup after %s",
			      human_seconds(tier->backups.age_s, age));
	else if (tier->backups.error && tier->state.mode == TIER_ACTIVE)
		health_report(h, cause, 0, "the last metadata backup failed: %s",
			      tier_backup_error_text(tier->backups.error));
	else if (tier->backups.outdated)
		health_report(
			h, cause, 0,
			"the newest metadata backup may bring back access or files that were given "
			"up, or lack data");
	else if (tier->backups.lacks_data)
		health_report(
			h, cause, 0,
			"the newest metadata backup lacks file data that was damaged or refused");
	else if (tier->backups.superseded)
		health_report(
			h, cause, 0,
			"a restore would take a metadata backup that this store has not recorded");
	else if (tier->backups.scheduled && tier->state.mode == TIER_ACTIVE && !tier->backups.count)
		health_report(h, cause, 0, "the bucket has no metadata backup%s",
			      tier->backups.read_only
				      ? ""
				      : " yet; the first is due within five minutes");
}

static void check_tier(const struct tier_status *tier, struct health *h)
{
	const enum cause shared = tier->backups.read_only ? TIER_SHARED_READ_ONLY : TIER_SHARED;
	char marker[PACK_NAME_MAX];

	if (*tier->error)
		health_report(h, strstr(tier->error, BUCKET_FULL) ? TIER_FULL : TIER_UNAVAILABLE, 0,
			      "cannot use the tier's bucket: %s", tier->error);
	if (tier->state.mode != TIER_DETACHED && (tier->damaged || tier->state.missing))
		health_report(h, TIER_DAMAGED, 0,
			      "packs in the tier's bucket are missing or altered");
	pack_marker_name(tier->state.id, tier->state.rival, marker);
	if (tier->state.rival)
		health_report(h, shared, 0, "no packs are deleted: %s uses them too (marker %s)",
			      tier->backups.read_only
				      ? "a copy of this store, or its running cluster,"
				      : "a copy of this store",
			      marker);
	else if (tier->copy)
		health_report(
			h, shared, 0,
			"no packs are deleted: this store is a copy, and its original may need "
			"them");
	if (tier->state.mode == TIER_DETACHED && tier->backups.outdated)
		health_report(
			h, TIER_BACKUP_DETACHED, 0,
			"until 'tier drop-backups', the metadata backups of the detached tier may "
			"bring back access that was withdrawn");
	if (tier->state.mode == TIER_DETACHED)
		return;
	if (tier->other_key_node)
		health_report(
			h, TIER_KEYS_DIFFER, 0,
			"the first key in tier-key= differs between this node and node %" PRIu32,
			tier->other_key_node);
	if (answers_for_backups(tier))
		check_backups(tier, h);
}

static void check_bucket(const struct health_facts *f, struct health *h)
{
	char date[TLS_DATE_MAX], skew[SKEW_TEXT_MAX];

	if (f->serves_s3 && skew_from_bucket(f->ahead_of_bucket_s, skew))
		health_report(h, CLOCK_SKEW, 0, "%s", skew);
	if (f->upload_problem)
		health_report(h,
			      strcmp(f->upload_problem, BUCKET_FULL) ? TIER_UNAVAILABLE : TIER_FULL,
			      0, "the tier's bucket denies this node's uploads: %s",
			      f->upload_problem);
	if (f->packs_expire)
		health_report(h, TIER_EXPIRES, 0,
			      "a lifecycle rule of the tier's bucket will delete packs or backups");
	if (f->bucket_certificate_s)
		health_report(h, TIER_CERTIFICATE, 0,
			      "the certificate of the tier's server, or of its CA, expires on %s",
			      tls_date(f->bucket_certificate_s, date));
}

/* A store without a schedule works as configured, so this is no alarm. */
static const char *backup_note(const struct health_facts *f)
{
	if (f->tier && f->tier->state.mode == TIER_DETACHED)
		return "the tier is detached: what remains in the bucket is neither renewed nor "
		       "checked, "
		       "also by scrub and fsck; make ordinary backups";
	if (!f->tier || f->tier->state.mode != TIER_ACTIVE || f->tier->backups.scheduled ||
	    !answers_for_backups(f->tier))
		return NULL;
	if (f->tier->backups.count)
		return "this node schedules no metadata backups; a restore from the bucket lacks "
		       "all changes since the last one";
	return "this node schedules no metadata backups and there is none, so the bucket alone "
	       "cannot restore the files";
}

static void check_restart(const char *obstacle, struct health *h)
{
	if (obstacle)
		health_report(h, RESTART_WOULD_FAIL, 0, "the next start would fail: %s", obstacle);
}

static void check_services(const char *missing, struct health *h)
{
	if (missing)
		health_report(h, SERVICE_DOWN, 0, "the %s could not be started again", missing);
}

static void check_locks(const char *lost_lock, enum fs_lost_lock scope, bool with_names,
			struct health *h)
{
	const char *file = with_names ? lost_lock : "a file";

	if (!lost_lock || !*lost_lock)
		return;
	if (scope == FS_LOST_LOCK_MOUNT)
		health_report(h, LOCK_LOST, 0,
			      "this mount refuses changes: it has lost the lock on %s", file);
	else
		health_report(h, FILE_LOCK_LOST, 0,
			      "this mount has lost the lock on %s, and refuses to change it", file);
}

static void check_queue(bool is_lost, struct health *h)
{
	if (is_lost)
		health_report(h, QUEUE_LOST, 0,
			      "this mount refuses changes: it could not store some that it had "
			      "acknowledged");
}

/* A node that is unavailable has a better explanation. */
static void check_calls(struct fs_stuck_call stuck, struct health *h)
{
	if (stuck.name && h->state != HEALTH_UNAVAILABLE)
		health_report(h, CALL_STUCK, 0, "a call (%s) has not returned for %llu s",
			      stuck.name, (unsigned long long)stuck.seconds);
}

bool health_is_space_low(uint64_t total_bytes, uint64_t avail_bytes)
{
	return avail_bytes < total_bytes / 100 * HEALTH_FREE_PERCENT_MIN;
}

static void check_capacity(const struct replica_capacity *c, struct health *h)
{
	char avail[HUMAN_MAX], total[HUMAN_MAX];

	if (health_is_space_low(c->total_bytes, c->avail_bytes))
		health_report(h, SPACE_LOW, 0, "the file system is nearly full: %s of %s are free",
			      human_bytes(c->avail_bytes, avail),
			      human_bytes(c->total_bytes, total));
}

static void check_endpoint(const struct tls_server_status *s3, int64_t now_s, struct health *h)
{
	char date[TLS_DATE_MAX];

	if (s3->problem)
		health_report(h, S3_CERTIFICATE, 0, "the S3 endpoint's TLS files are unusable: %s",
			      s3->problem);
	else if (s3->valid_from > now_s)
		health_report(h, S3_CERTIFICATE, 0,
			      "the S3 endpoint's certificate is not valid before %s",
			      tls_date(s3->valid_from, date));
	else if (s3->expires_at && s3->expires_at - now_s <= TLS_EXPIRY_WARNING_S)
		health_report(h, S3_CERTIFICATE, 0, "the S3 endpoint's certificate %s on %s",
			      s3->expires_at <= now_s ? "expired" : "expires",
			      tls_date(s3->expires_at, date));
}

/* A busy link to a standby delays the probes. */
static bool involves_standby(const struct node_status *s, const struct node_peer *p)
{
	const struct node_peer *other = node_status_find(s, p->health.undialable);

	return p->is_standby || (other && other->is_standby);
}

/* Only if nothing else is wrong: the others often have the same problem, and this names no cause.
 */
static void check_peer_setup(const struct node_status *s, struct health *h)
{
	if (!s || h->count)
		return;
	for (const struct node_peer *p = s->peer; p < node_status_end(s); p++)
		if (p->health.undialable && !involves_standby(s, p))
			health_report(h, PEER_SETUP, p->id,
				      "node %u cannot open a new connection to node %u, or misses "
				      "its messages",
				      p->id, p->health.undialable);
		else if (p->id != s->id && has(p, NODE_FAULT_SETUP))
			health_report(h, PEER_SETUP, p->id,
				      "the files or connections of node %u need attention", p->id);
}

void health_assess(const struct health_facts *f, struct health *out)
{
	*out = (struct health){.state = HEALTH_HEALTHY, .note = backup_note(f)};
	if (f->device_error)
		health_report(out, DEVICE_FAILED, 0, "the device failed: %s",
			      vs_err_text(f->device_error));
	check_process(f->cluster ? f->cluster->id : 0, out);
	if (f->cluster)
		check_cluster(f, out);
	else
		check_single_node(f, out);
	if (f->tier)
		check_tier(f->tier, out);
	if (f->tier && f->tier->lacks_data && f->cluster && !f->damaged)
		health_report(out, RECOVERING, f->cluster->id,
			      "this node is fetching file data that the tier no longer keeps");
	if (f->tier_is_unproven && out->state != HEALTH_UNAVAILABLE)
		health_report(out, TIER_UNPROVEN, 0,
			      "the tier's bucket has not been checked since the start");
	if (f->awaits_tier)
		health_report(out, TIER_UNAVAILABLE, 0, "the tier is not attached%s",
			      f->read_only && !f->cluster ? ": tier= needs a mount without ro"
							  : " yet");
	check_calls(f->stuck, out);
	check_locks(f->lost_lock, f->lost_lock_scope, f->with_names, out);
	check_queue(f->has_lost_queue, out);
	check_restart(f->restart_obstacle, out);
	if (f->has_unloaded_key && !f->restart_obstacle)
		health_report(
			out, TIER_KEYS_DIFFER, 0,
			"the file of tier-key= has a new first key, which is not used before a "
			"restart");
	if (f->looks_copied)
		health_report(out, LOOKS_COPIED, 0,
			      "after a chmod, chown or touch, this node's data directory looks "
			      "like a copy");
	check_bucket(f, out);
	if (f->locked_out)
		health_report(
			out, LOCKED_OUT, 0,
			"%u of this node's clients have not returned since its TLS files changed",
			f->locked_out);
	if (f->serves_revoked_name)
		health_report(
			out, REVOKED_NAME, 0,
			"this node or a client was revoked by name, but uses another key, whose "
			"certificate is dated before the revocation");
	else if (*f->escaped_key)
		health_report(out, REVOKED_NAME, 0,
			      "a revoked name has returned with key %s, which still works",
			      f->escaped_key);
	if (f->refuses_all_clients)
		health_report(out, LOCKED_OUT, 0,
			      "TLS has failed with every client since this node started");
	if (f->space_error)
		health_report(out, IO_ERRORS, 0, "cannot determine the free space: %s",
			      vs_err_text(f->space_error));
	/* Other commit errors have causes that are reported above for as long as they last. */
	if (vs_err_class(f->commit_error) == VS_CLASS_FATAL || f->commit_error == VS_ERR_NOMEM ||
	    (vs_err_class(f->commit_error) == VS_CLASS_DAMAGE && !f->damaged))
		health_report(out, IO_ERRORS, 0, "the last commit failed: %s",
			      vs_err_text(f->commit_error));
	check_endpoint(&f->s3, (int64_t)f->now_s, out);
	check_services(f->missing_service, out);
	if (*f->unfinished_restore)
		health_report(out, RESTORE_UNFINISHED, 0,
			      "%s has files of two versions: its restore is not finished",
			      f->with_names ? f->unfinished_restore : "a directory");
	check_backup_schedule(f, out);
	if (f->schedule_failure)
		health_report(out, SCHEDULE_FAILING, 0, "a scheduled snapshot was not taken: %s",
			      f->schedule_failure);
	check_peer_setup(f->cluster, out);
	if (!f->full)
		check_capacity(&f->capacity, out);
	if (f->read_only)
		health_report(out, MOUNTED_READ_ONLY, 0, "it was mounted with -o ro");
}

static void check_client_certificate(const struct tls_status *tls, uint64_t now_s, struct health *h)
{
	uint64_t expiry = (uint64_t)tls->expires_at;
	char date[TLS_DATE_MAX];

	if (*tls->problem)
		health_report(h, CLIENT_CERTIFICATE, 0,
			      "the certificate files are unusable: %.200s", tls->problem);
	if (!expiry || expiry > now_s + TLS_EXPIRY_WARNING_S)
		return;
	tls_date(tls->expires_at, date);
	health_report(h, CLIENT_CERTIFICATE, 0, "the %s certificate %s on %s",
		      tls->ca_expires_first ? "CA" : "client's",
		      expiry <= now_s ? "expired" : "expires", date);
}

void health_assess_client(const struct health_client_facts *f, struct health *out)
{
	const struct client_status *c = f->client;
	char skew[SKEW_TEXT_MAX];

	*out = (struct health){.state = HEALTH_HEALTHY};
	check_process(0, out);
	if (!c->connected)
		health_report(out, c->foreign_replies ? OTHER_CLUSTER : NO_MEMBER, 0,
			      "no member serves this client%s%.450s", *c->problem ? ": " : "",
			      c->problem);
	else if (!c->has_majority)
		health_report(out, NO_MEMBER, c->member, "node %u (%s) has no majority", c->member,
			      c->address);
	if (f->root == SUBDIR_REMOVED)
		health_report(out, ROOT_REMOVED, 0, "the mounted directory was removed");
	else if (f->root == SUBDIR_RECOVERED)
		health_report(
			out, ROOT_REPLACED, 0,
			"a snapshot restore moved the mounted directory to /.recovered, where it "
			"expires");
	check_calls(f->stuck, out);
	check_locks(f->lost_lock, f->lost_lock_scope, f->with_names, out);
	check_queue(f->has_lost_queue, out);
	check_restart(f->restart_obstacle, out);
	check_services(f->missing_service, out);
	if (f->full && c->connected)
		health_report(out, NO_SPACE, 0, "no space left on the members");
	if (f->commit_error == VS_ERR_NOMEM || vs_err_class(f->commit_error) == VS_CLASS_DAMAGE)
		health_report(out, IO_ERRORS, 0, "the last commit failed: %s",
			      vs_err_text(f->commit_error));
	if (skew_from_cluster(c->clock_ahead_s, skew))
		health_report(out, CLOCK_SKEW, 0, "the clock of this client is %s", skew);
	check_client_certificate(f->tls, f->now_s, out);
	if (f->failover.err && c->connected)
		health_report(out,
			      f->failover.err == VS_ERR_ACCES ? CLIENT_TLS_REFUSED : CLIENT_CUT_OFF,
			      f->failover.member, "%s", f->failover.text);
	if (!f->full)
		check_capacity(&f->capacity, out);
	if (!c->may_write)
		health_report(out, CERT_READ_ONLY, 0, "its certificate is read-only");
	else if (f->read_only)
		health_report(out, MOUNTED_READ_ONLY, 0, "it was mounted with -o ro");
}

void health_starting(const char *key_problem, struct health *out)
{
	*out = (struct health){.state = HEALTH_HEALTHY};
	check_process(0, out);
	if (*key_problem)
		health_report(out, AWAITS_KEYS, 0, "the new worker waits for usable keys: %s",
			      key_problem);
	else
		health_report(out, STARTING, 0,
			      "the node is starting, joining or installing a snapshot");
}
