#include "tools/control/restart_check.h"

#include "consensus/cluster/cluster_revocation.h"
#include "consensus/net/channel_tcp.h"
#include "consensus/service/session.h"
#include "engine/store/store_files.h"
#include "engine/tier/tier_keys.h"
#include "tools/common/key_file.h"
#include "tools/common/mountinfo.h"
#include "tools/common/probe.h"
#include "tools/config/config_identity.h"
#include "tools/control/restart_program.h"
#include "tools/control/restart_store.h"
#include "tools/control/start_check.h"
#include "tools/health/client_watch.h"
#include "tools/s3/client/s3.h"
#include "tools/s3/wire/handshake.h"
#include "tools/supervise/supervised.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LASTING_STEPS 5u   /* a shorter failure of the bucket is not worth telling the others */
#define EARLY_STEP_MS 100u /* until the first check of uploads, for which health waits */
#define KEYS_ON_CLIENT "a key that it needs is on a client mount of this cluster"

struct local_client {
	char prefix[HOST_NAME_MAX + 2]; /* of the labels of this machine's clients */
	struct session session;
	bool found;
};

static enum vs_err stop_at_next_local(void *arg, const struct session *s)
{
	struct local_client *l = arg;

	if ((l->found && s->id <= l->session.id) ||
	    strncmp(s->label, l->prefix, strlen(l->prefix)) != 0)
		return VS_OK;
	l->session = *s;
	l->found = true;
	return VS_ERR_EXIST;
}

/* Files are looked up between the walks, because such a mount calls back into this store. */
static bool has_keys_on_own_client(const struct admin_commands *c)
{
	char host[HOST_NAME_MAX + 1] = "";
	struct local_client l = {.found = false};
	struct mountinfo m;

	if (!c->replica || !replica_cluster(c->replica) || gethostname(host, sizeof host - 1))
		return false;
	snprintf(l.prefix, sizeof l.prefix, "%s:", host);
	while (session_each(store_keyspace(c->store), stop_at_next_local, &l) == VS_ERR_EXIST) {
		const char *point = l.session.label + strlen(l.prefix);

		if (start_check_any_key_file(c->config, start_check_is_on_mount, point) &&
		    mountinfo_veristore(point, &m))
			return true;
	}
	return false;
}

static const char *check_identity(const struct admin_commands *c)
{
	struct membership founders = {.count = 0};
	const char *recorded = NULL;
	bool links_work = true;
	struct node_status s;
	struct node_view view;

	/* A founder records the address that it starts with; only a leader proves that right. */
	if (!c->replica || !replica_cluster_status(c->replica, &s) || !s.leader)
		return config_identity_obstacle(c->config, NULL, &founders);
	node_view(replica_node(c->replica), &view);
	for (const struct node_peer *p = s.peer; p < s.peer + s.count; p++) {
		const struct member *m = membership_find(&view.members, p->id);

		links_work &= !(p->health.faults & NODE_FAULT_LOSSY);
		if (p->id == s.id)
			recorded = p->addr;
		else if (m && !view.index && p->reported &&
			 !(p->health.faults & NODE_FAULT_UNREACHABLE))
			founders.m[founders.count++] = *m;
	}
	/* Peers that dial this node report to it, even if it has wrong addresses for them. */
	if (!links_work)
		founders.count = 0;
	return config_identity_obstacle(c->config, recorded, &founders);
}

/* What only the running daemon knows: the state of its store, its tier and its peers. */
static const char *check_state(const struct admin_commands *c, const struct tier_state *tier,
			       char text[RESTART_TEXT_MAX])
{
	const char *obstacle = restart_check_store(c);

	if (obstacle)
		return obstacle;
	if (restart_has_lost_member_address(c))
		return "this member's address is not one of this machine";
	obstacle = check_identity(c);
	if (obstacle)
		return obstacle;
	return tier && start_check_tier_files(c->config, tier, text) ? text : NULL;
}

/* This sends no request to the mount, which may be waiting for the cluster. */
static bool is_no_directory(const char *path)
{
	struct statx st;

	if (!statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &st))
		return !S_ISDIR(st.stx_mode);
	return errno == ENOENT || errno == ENOTDIR || errno == ELOOP || errno == EACCES;
}

static const char *explain(struct dial_outcome outcome, char text[RESTART_TEXT_MAX])
{
	snprintf(text, RESTART_TEXT_MAX, "%s", outcome.text);
	return outcome.err ? text : NULL;
}

/* What a new mount needs, but a new worker of this one does not. */
static const char *check_new_mount(const struct admin_commands *c, char text[RESTART_TEXT_MAX])
{
	struct given_paths paths = *c->given;

	if (*paths.mountpoint && is_no_directory(paths.mountpoint))
		return "the mount point's path is gone: a directory or link in it was changed";
	snprintf(paths.mountpoint, sizeof paths.mountpoint, "%s", c->mountpoint);
	if (start_check_paths(c->config, &paths, PROBE_DIRECTLY, text))
		return text;
	if (c->has_lost_address)
		return "the address of http= or s3= is not one of this machine";
	if (c->client && client_watch_has_moved(c->watch))
		return "the mounted directory no longer has the path that this client mounts";
	return c->client ? explain(restart_check_seeds(c), text) : NULL;
}

const char *restart_obstacle(const struct admin_commands *c, const struct tier_state *tier,
			     char text[RESTART_TEXT_MAX])
{
	const char *obstacle;

	if (!c->config)
		return NULL;
	if (start_check_keys_outside(c->config, c->mountpoint, text))
		return text;
	obstacle = has_keys_on_own_client(c) ? KEYS_ON_CLIENT : check_state(c, tier, text);
	if (!obstacle && c->config->cluster.node &&
	    start_check_any_key_file(c->config, restart_is_on_member, c->data_dir))
		obstacle = "a key that it needs is on the mount of another member";
	if (!obstacle && tier && tier->mode != TIER_ACTIVE && c->uploads.refuses_start)
		obstacle = "the detached tier's bucket refuses access, so the next start must omit "
			   "the tier options";
	if (!obstacle && tier && start_check_tier_options(c->config, tier, text))
		obstacle = text;
	if (!obstacle && supervised_program_has_failed())
		obstacle = "the installed program has failed to take over this mount; see the log, "
			   "then run restart again";
	if (!obstacle && restart_check_program(c->config, c->mountpoint, text))
		obstacle = text;
	if (!obstacle)
		obstacle = explain(dial_failure_get(&c->worker_dials), text);
	return obstacle ? obstacle : check_new_mount(c, text);
}

static bool has_revoked_key(const struct admin_commands *c)
{
	const struct config_cluster *files = &c->config->cluster;
	struct cluster *cluster = c->replica ? replica_cluster(c->replica) : NULL;
	char why[CONFIG_WHY_MAX];
	struct tls_status next;

	return cluster && *files->cert && !start_check_is_read_once(files->key) &&
	       !start_check_certificates(files, &next, why) &&
	       cluster_is_revoked(cluster, next.fingerprint);
}

/* This worker then goes on with what it had loaded, which the next one would not have. */
static bool has_rejected_tls_files(const struct admin_commands *c)
{
	struct node_status s = {.count = 0};
	struct tls_status tls;

	if (c->client) {
		channel_tcp_dialer_tls_status(c->dialer, &tls);
		return *tls.problem || !channel_tcp_dialer_accepts_files(c->dialer);
	}
	(void)replica_cluster_status(c->replica, &s);
	for (const struct node_peer *p = s.peer; p < s.peer + s.count; p++)
		if (p->id == s.id)
			return p->health.faults & NODE_FAULT_TLS_FILES;
	return false;
}

/* Nobody can feed an unnamed pipe again, and a daemon's standard input is /dev/null. */
static bool is_used_up(const char *path)
{
	char real[PATH_MAX];

	return start_check_is_read_once(path) &&
	       (!realpath(path, real) || !strcmp(real, "/dev/null"));
}

/* Whether the other voters are neither all running nor a majority. */
static bool misses_voter(const struct admin_commands *c)
{
	uint32_t voters = 0, running = 0;
	struct node_status s = {.count = 0};

	(void)replica_cluster_status(c->replica, &s);
	for (const struct node_peer *p = s.peer; p < s.peer + s.count; p++) {
		voters += p->member == MEMBER_VOTER;
		running += p->member == MEMBER_VOTER && p->id != s.id && p->reported &&
			   !(p->health.faults & NODE_FAULT_UNREACHABLE);
	}
	return running + 1 < voters && running <= voters / 2;
}

const char *restart_worker_obstacle(const struct admin_commands *c, const char *options,
				    char text[RESTART_TEXT_MAX])
{
	struct tier_status tier = {.detached = true};
	struct node_status s;
	const char *obstacle;

	if (c->replica)
		replica_tier_status(c->replica, &tier);
	if ((!tier.detached && is_used_up(c->config->tier_key)) ||
	    is_used_up(c->config->cluster.key) || is_used_up(c->config->s3.key))
		return "a key came from a pipe or standard input, which cannot be read again";
	/* In a larger cluster the other members serve that client meanwhile. */
	if (has_keys_on_own_client(c) && replica_cluster_status(c->replica, &s) && s.count < 3)
		return KEYS_ON_CLIENT;
	if (c->replica && restart_loses_vote(c) && misses_voter(c))
		return "the data directory looks like a copy, so this node needs the voter that is "
		       "down";
	if (restart_run_check(c->config, c->mountpoint, options, text))
		return text;
	obstacle = check_state(c, tier.detached ? NULL : &tier.state, text);
	if (!obstacle && has_revoked_key(c))
		obstacle = "the key in the certificate files is revoked";
	if (!obstacle && has_rejected_tls_files(c))
		obstacle = "the certificate files are unusable";
	return obstacle ? obstacle : explain(dial_failure_get(&c->worker_dials), text);
}

/* The file of tier-key= as it is now, or NULL. */
static struct keyring *reread_keys(const struct admin_commands *c)
{
	char why[CONFIG_WHY_MAX];
	struct keyring *keys;

	if (!c->config || !c->first_key_id || start_check_is_read_once(c->config->tier_key) ||
	    !key_file_load(c->config->tier_key, &keys, why, sizeof why))
		return NULL;
	return keys;
}

bool restart_changes_key(const struct admin_commands *c)
{
	struct keyring *keys = reread_keys(c);
	const bool changes = keys && keyring_id(keys, 0) != c->first_key_id;

	keyring_free(keys);
	return changes;
}

bool restart_has_appended_key(const struct admin_commands *c)
{
	struct keyring *keys = reread_keys(c);
	const bool has = keys && tier_has_appended_key(c->store, keys);

	keyring_free(keys);
	return has;
}

void restart_tier_status(const struct admin_commands *c, struct tier_status *out)
{
	struct objstore_address *address = &out->state.address;

	replica_tier_status(c->replica, out);
	if (!c->config || out->state.mode == TIER_NONE || (out->detached && !out->backups.count))
		return;
	out->rotating |=
		out->other_key_node || restart_has_appended_key(c) || restart_changes_key(c);
	if (out->state.mode != TIER_ACTIVE || strcmp(c->config->tier.url, address->url) != 0)
		return;
	*address = c->config->tier;
	if (!*address->region)
		s3_default_region(address->region, sizeof address->region);
}

const char *restart_missing_service(const struct admin_commands *c)
{
	if (c->config && *c->config->s3.address && !c->s3)
		return "S3 endpoint";
	return c->http_is_down ? "HTTP server" : NULL;
}

bool restart_loses_vote(const struct admin_commands *c)
{
	struct node_status s;

	return replica_cluster_status(c->replica, &s) && s.count > 1 &&
	       cluster_identity_looks_copied(replica_cluster(c->replica));
}

static bool has_setup_problem(const struct admin_commands *c)
{
	char why[CONFIG_WHY_MAX];

	return start_check_endpoint(&c->config->s3, TLS_EXPIRY_WARNING_S, why) ||
	       handshake_misses_domain(c->config->s3.cert, c->config->s3.domain) ||
	       c->had_obstacle || restart_missing_service(c) || restart_changes_key(c) ||
	       restart_loses_vote(c) || c->uploads.problem || c->uploads.expires ||
	       c->uploads.certificate_expiry_s || c->failing_steps > LASTING_STEPS ||
	       cluster_serves_revoked_name(replica_cluster(c->replica)) ||
	       cluster_locked_out_clients(replica_cluster(c->replica));
}

static bool is_tier_unproven(const struct admin_commands *c)
{
	return replica_tier(c->replica) && tier_is_unproven(replica_tier(c->replica));
}

static void check_setup(struct admin_commands *c, const struct tier_status *tier, bool timed_out)
{
	struct node *node = replica_node(c->replica);
	const bool is_thorough = c->steps++ % (RESTART_LOOKUP_MS / RESTART_STEP_MS) == 0;
	char text[RESTART_TEXT_MAX];

	store_stop_if_overwritten(c->store);
	if (c->dials_fail || is_thorough)
		(void)restart_lookup_step(c, timed_out);
	if (is_thorough && tier->detached && *c->config->tier.url)
		upload_check_detached(&c->uploads, c->store, &c->config->tier);
	c->failing_steps = *tier->error || is_tier_unproven(c) ? c->failing_steps + 1 : 0;
	if (node && (c->had_obstacle || is_thorough))
		c->had_obstacle = restart_obstacle(c, &tier->state, text) != NULL;
	if (node)
		node_set_setup_problem(node, tier->lacks_data || has_setup_problem(c),
				       dial_failure_get(&c->worker_dials).member);
}

uint32_t restart_check_step(void *commands, bool timed_out)
{
	struct admin_commands *c = commands;
	struct tier_status tier;
	bool is_early;

	restart_tier_status(c, &tier);
	/* Until the tier has checked the bucket, that may be another store's. */
	if (!is_tier_unproven(c))
		upload_check_step(&c->uploads, c->store, &tier, !c->read_only);
	is_early = !c->uploads.began_ns &&
		   (tier.attaching || upload_check_is_pending(&c->uploads, &tier));
	if (!is_early || c->early_steps++ % (RESTART_STEP_MS / EARLY_STEP_MS) == 0)
		check_setup(c, &tier, timed_out);
	return is_early ? EARLY_STEP_MS : RESTART_STEP_MS;
}
