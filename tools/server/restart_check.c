#include "tools/server/restart_check.h"

#include "consensus/cluster_revocation.h"
#include "consensus/net/channel_tcp.h"
#include "consensus/service/session.h"
#include "engine/store/store_files.h"
#include "engine/tier/tier_keys.h"
#include "tools/common/bind_mount.h"
#include "tools/common/config_identity.h"
#include "tools/common/key_file.h"
#include "tools/common/mountinfo.h"
#include "tools/common/path_walk.h"
#include "tools/gateway/wire/handshake.h"
#include "tools/s3/s3.h"
#include "tools/server/client_watch.h"
#include "tools/server/restart_program.h"
#include "tools/server/restart_store.h"
#include "tools/supervise/supervised.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define LASTING_STEPS 5u   /* a shorter failure of the bucket is not worth telling the others */
#define EARLY_STEP_MS 100u /* until the first check of uploads, for which health waits */
#define KEYS_ON_CLIENT "a key or another file that it needs is on a client mount of this cluster"

/* A pipe or terminal cannot be read again. */
static bool is_read_once(const char *path)
{
	struct stat st;

	return !stat(path, &st) && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode);
}

static const char *check_key_file(const char *path, const struct tier_state *tier)
{
	char why[CONFIG_WHY_MAX];
	struct keyring *keys;
	enum vs_err err;

	if (is_read_once(path))
		return NULL;
	if (!key_file_load(path, &keys, why, sizeof why))
		return "the file of tier-key= is unreadable or invalid";
	err = tier_require_keys(tier, keys, NULL);
	keyring_free(keys);
	return err ? "the file of tier-key= lacks a key that the tier is encrypted with" : NULL;
}

static bool is_on_mount(const char *place, const char *mountpoint)
{
	struct mountinfo holder, own;

	if (mountinfo_below(place, mountpoint))
		return true;
	if (mountinfo_find(place, &holder))
		return false;
	/* A bind mount has the same device. */
	return mountinfo_has_layer_below(&holder, mountpoint) ||
	       (!strcmp(holder.type, "fuse.veristore") && mountinfo_veristore(mountpoint, &own) &&
		holder.minor == own.minor);
}

/* Whether the file exists, and it or a link on the way to it is on that mount. */
static bool is_inside(const char *path, const char *mountpoint)
{
	return path_walk_any(path, is_on_mount, mountpoint) && !access(path, F_OK);
}

static bool any_key_file(const struct config *c, path_test_fn *test, const char *arg)
{
	const char *const files[] = {c->tier_key,    c->cluster.identity, c->cluster.cert,
				     c->cluster.key, c->cluster.ca,       c->s3.cert,
				     c->s3.key};

	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		if (test(files[i], arg))
			return true;
	return *c->tier.url && s3_any_file(test, arg);
}

static const char *parent_of(const char *path, char copy[PATH_MAX])
{
	snprintf(copy, PATH_MAX, "%s", path);
	return *path ? dirname(copy) : "";
}

/* The log need not exist, but its directory must. */
static bool any_other_path(const struct admin_commands *c, path_test_fn *test, const char *arg)
{
	char copy[PATH_MAX];

	return (!c->client && test(c->given->data_dir, arg)) || test(c->given->log_file, arg) ||
	       test(parent_of(c->given->log_file, copy), arg) || test(restart_program_path(), arg);
}

static bool any_path(const struct admin_commands *c, path_test_fn *test, const char *arg)
{
	return any_key_file(c->config, test, arg) || any_other_path(c, test, arg);
}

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

		if (any_path(c, is_inside, point) && mountinfo_veristore(point, &m))
			return true;
	}
	return false;
}

static bool is_displaced(const char *path, const char *unused)
{
	struct stat st;

	(void)unused;
	return !stat(path, &st) && S_ISREG(st.st_mode) && bind_mount_has_moved(path);
}

static bool remember_mounts(const char *path, const char *unused)
{
	(void)unused;
	bind_mount_remember(path);
	return false;
}

void restart_note_mounts(const struct config *c)
{
	char copy[PATH_MAX];

	(void)any_key_file(c, remember_mounts, NULL);
	if (!c->client.seed_count)
		bind_mount_remember(c->source);
	bind_mount_remember(parent_of(c->mountpoint, copy));
	bind_mount_remember(parent_of(c->log_file, copy));
}

static const char *check_bind_mounts(const struct admin_commands *c)
{
	char copy[PATH_MAX];

	if (any_key_file(c->config, is_displaced, NULL))
		return "a bind-mounted credentials, key or certificate file was replaced or "
		       "removed, and the new one cannot be checked";
	if (!c->client && bind_mount_has_moved(c->given->data_dir))
		return "the source of the bind mount with the data directory was renamed";
	if (bind_mount_has_moved(parent_of(c->given->mountpoint, copy)) ||
	    bind_mount_has_moved(parent_of(c->given->log_file, copy)))
		return "the source of the bind mount with the mount point or the log was renamed";
	return NULL;
}

static bool cannot_create(const char *place, const char *unused)
{
	char copy[PATH_MAX];
	struct stat st;

	(void)unused;
	return lstat(place, &st) && access(parent_of(place, copy), W_OK);
}

static bool can_write_file(const char *path)
{
	struct stat st;

	if (!stat(path, &st))
		return !S_ISDIR(st.st_mode) && !access(path, W_OK);
	return errno == ENOENT && !path_walk_any(path, cannot_create, NULL);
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

static const char *check_files(const struct admin_commands *c, const struct tier_state *tier)
{
	const char *obstacle = restart_check_store(c);

	if (obstacle)
		return obstacle;
	if (*c->mountpoint && any_key_file(c->config, is_inside, c->mountpoint))
		return "a credentials, key or certificate file is inside this mount";
	if (*c->mountpoint && any_other_path(c, is_inside, c->mountpoint))
		return "the path of the data directory, the log or the program leads through this "
		       "mount";
	if (*c->given->log_file && !can_write_file(c->given->log_file))
		return "the file of log= cannot be written, or its directory is missing";
	if (c->has_lost_address)
		return "the address of http= or s3= is not one of this machine";
	if (restart_has_lost_member_address(c))
		return "this member's address is not one of this machine";
	obstacle = check_identity(c);
	if (!obstacle && tier && *c->config->tier.url)
		obstacle = s3_obstacle(c->config->tier.endpoint);
	return obstacle || !tier || !*c->config->tier_key
		       ? obstacle
		       : check_key_file(c->config->tier_key, tier);
}

/* This sends no request to the mount, which may be waiting for the cluster. */
static bool is_no_directory(const char *path)
{
	struct statx st;

	if (!statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, &st))
		return !S_ISDIR(st.stx_mode);
	return errno == ENOENT || errno == ENOTDIR || errno == ELOOP || errno == EACCES;
}

/* As fusermount3 reads it. */
static bool lacks_user_allow_other(void)
{
	FILE *file = fopen("/etc/fuse.conf", "re");
	char line[256], word[32];
	bool found = false;

	if (!file)
		return errno == ENOENT; /* fusermount3 may be able to read it */
	while (!found && fgets(line, sizeof line, file))
		found = sscanf(line, " %31[^ \t\r\n#]", word) == 1 &&
			!strcmp(word, "user_allow_other");
	fclose(file);
	return !found;
}

static const char *explain(struct dial_outcome outcome, char text[RESTART_TEXT_MAX])
{
	snprintf(text, RESTART_TEXT_MAX, "%s", outcome.text);
	return outcome.err ? text : NULL;
}

/* What a new mount needs, but a new worker of this one does not. */
static const char *check_addresses(const struct admin_commands *c, char text[RESTART_TEXT_MAX])
{
	if (*c->given->mountpoint && is_no_directory(c->given->mountpoint))
		return "the mount point's path is gone: a directory or link in it was changed";
	if (*c->given->mountpoint && access("/dev/fuse", R_OK | W_OK))
		return "/dev/fuse cannot be opened";
	if (*c->given->mountpoint && c->config->allow_other && geteuid() &&
	    lacks_user_allow_other())
		return "/etc/fuse.conf lacks user_allow_other";
	if (c->client && client_watch_has_moved(c->watch))
		return "the mounted directory no longer has the path that this client mounts";
	return c->client ? explain(restart_check_seeds(c), text) : NULL;
}

/* A new worker ignores the options of a former tier, but a new mount does not. */
static const char *check_former_tier(const struct admin_commands *c, const struct tier_state *tier)
{
	const struct config *given = c->config;

	if (tier->mode == TIER_NONE && *given->tier_key && !*given->tier.url &&
	    !given->cluster.node)
		return "the tier is gone, so the next start must omit tier-key=";
	if (tier->mode != TIER_ACTIVE && c->uploads.refuses_start)
		return "the detached tier's bucket refuses access, so the next start must omit the "
		       "tier options";
	/* Another member may have attached a new one since. */
	if (tier->mode != TIER_NONE && *given->tier.url &&
	    strcmp(given->tier.url, tier->address.url) != 0)
		return "tier= names another bucket than the one that the store uses";
	return NULL;
}

const char *restart_obstacle(const struct admin_commands *c, const struct tier_state *tier,
			     char text[RESTART_TEXT_MAX])
{
	const char *obstacle;

	if (!c->config)
		return NULL;
	obstacle = has_keys_on_own_client(c) ? KEYS_ON_CLIENT : check_files(c, tier);
	if (!obstacle && c->config->cluster.node && any_path(c, restart_is_on_member, c->data_dir))
		obstacle = "a key or another file that it needs is on the mount of another member";
	if (!obstacle)
		obstacle = check_bind_mounts(c);
	if (!obstacle && tier)
		obstacle = check_former_tier(c, tier);
	if (!obstacle)
		obstacle = restart_check_program();
	if (!obstacle && supervised_program_has_failed())
		obstacle = "the installed program has failed to take over this mount; see the log, "
			   "then run restart again";
	if (!obstacle && restart_program_is_older())
		obstacle = "the installed program is of an older release than the running one";
	if (!obstacle)
		obstacle = explain(dial_failure_get(&c->worker_dials), text);
	return obstacle ? obstacle : check_addresses(c, text);
}

static bool endpoint_needs_certificate(const struct config_s3 *s3, int64_t margin_s)
{
	const int64_t now = time(NULL);
	struct tls_server_status s;

	if (!*s3->address || !*s3->cert)
		return false;
	s = handshake_status(s3->cert, s3->key);
	return s.problem || s.valid_from > now || (s.expires_at && s.expires_at - now <= margin_s);
}

/* Health has causes of its own for these. */
static const char *check_tls_files(const struct config *c, struct cluster *cluster)
{
	const struct config_cluster *cc = &c->cluster;
	char why[TLS_WHY_MAX];
	struct tls_status next;
	struct tls *tls;

	if (endpoint_needs_certificate(&c->s3, 0))
		return "the S3 endpoint's TLS files are unusable, or not valid today";
	if (!*cc->cert || is_read_once(cc->cert) || is_read_once(cc->key) || is_read_once(cc->ca))
		return NULL;
	if (tls_new(cc->cert, cc->key, cc->ca, &tls, why))
		return "the certificate files are unusable";
	tls_status(tls, &next);
	tls_free(tls);
	if (next.expires_at <= time(NULL))
		return "the certificate has expired";
	return cluster && cluster_is_revoked(cluster, next.fingerprint)
		       ? "the key in the certificate files is revoked"
		       : NULL;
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

	return is_read_once(path) && (!realpath(path, real) || !strcmp(real, "/dev/null"));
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

const char *restart_worker_obstacle(const struct admin_commands *c, char text[RESTART_TEXT_MAX])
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
	obstacle = check_files(c, tier.detached ? NULL : &tier.state);
	if (!obstacle)
		obstacle = restart_check_program();
	if (!obstacle)
		obstacle =
			check_tls_files(c->config, c->replica ? replica_cluster(c->replica) : NULL);
	if (!obstacle && has_rejected_tls_files(c))
		obstacle = "the certificate files are unusable";
	return obstacle ? obstacle : explain(dial_failure_get(&c->worker_dials), text);
}

/* The file of tier-key= as it is now, or NULL. */
static struct keyring *reread_keys(const struct admin_commands *c)
{
	char why[CONFIG_WHY_MAX];
	struct keyring *keys;

	if (!c->config || !c->first_key_id || is_read_once(c->config->tier_key) ||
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
	return endpoint_needs_certificate(&c->config->s3, TLS_EXPIRY_WARNING_S) ||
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
