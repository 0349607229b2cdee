#include "tools/control/serve_tier.h"

#include "engine/object/object_api.h"
#include "engine/object/object_versions.h"
#include "tools/control/restart_check.h"
#include "tools/control/serve_cluster.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_snapshot.h"
#include "tools/s3/client/s3.h"

#include <inttypes.h>
#include <stdio.h>

#define NAMES_MAX 100u
#define REPLY_RESERVE 8192u /* for the fields that follow the names of damaged files */

struct tier_config serve_tier_passive(const struct keyring *keys)
{
	return (struct tier_config){.timeout_ms = 8000,
				    .passive = true,
				    .open = s3_open,
				    .keys = keys};
}

#define PUT_METRIC(key, value, metric, help) admin_put_number(w, key, value);

void serve_put_tier(const struct tier_status *tier, struct writer *w)
{
	char id[17];

	admin_put_text(w, "tier_state", tier_mode_name(tier->state.mode));
	if (*tier->error)
		admin_put_text(w, "tier_error", tier->error);
	if (tier->state.mode == TIER_NONE)
		return;
	admin_put_text(w, "tier", tier->state.address.url);
	admin_put_text(w, "tier_endpoint", tier->state.address.endpoint);
	snprintf(id, sizeof id, "%016" PRIx64, tier->state.id);
	admin_put_text(w, "tier_id", id);
	snprintf(id, sizeof id, "%016" PRIx64, tier->state.key[0].id);
	if (tier->state.key[0].id)
		admin_put_text(w, "tier_key_id", id);
	admin_put_number(w, "tier_rotating", tier->rotating);
	admin_put_number(w, "tier_other_key_node", tier->other_key_node);
	admin_put_number(w, "tier_backup_time", tier->backups.time_s);
	admin_put_number(w, "tier_replaced_backups", tier->backups.replaced);
	admin_put_number(w, "tier_undeleted_backups", tier->backups.undeleted);
	if (tier->backups.error)
		admin_put_text(w, "tier_backup_error", tier_backup_error_text(tier->backups.error));
	TIER_STATISTICS(PUT_METRIC)
}

enum vs_err serve_tier_explain(struct tier *t, enum vs_err err, char *why)
{
	struct tier_status status;

	if (err != VS_ERR_TIER_DOWN && err != VS_ERR_TIER_REFUSED && err != VS_ERR_NO_KEY)
		return err;
	tier_status(t, &status);
	if (!*status.error && status.damaged && err == VS_ERR_TIER_REFUSED)
		snprintf(status.error, sizeof status.error,
			 "a pack is altered; run veristore-admin scrub");
	if (!*status.error && status.backups.error == err)
		snprintf(status.error, sizeof status.error,
			 "the last metadata backup failed; the leader's log has the cause");
	snprintf(why, ADMIN_WHY_MAX, "cannot use the tier %.200s: %s", status.state.address.url,
		 *status.error ? status.error : "no progress; check the health of the leader");
	return err;
}

static enum vs_err answer(const struct admin_commands *c, enum vs_err err, struct writer *w,
			  char *why)
{
	struct tier_status status;

	restart_tier_status(c, &status);
	serve_put_tier(&status, w);
	if (restart_has_appended_key(c))
		admin_put_number(w, "tier_appended_key", 1);
	if (err == VS_ERR_NOTSUP && status.state.mode == TIER_NONE)
		snprintf(why, ADMIN_WHY_MAX, "this store has no tier; mount it with -o tier=");
	else if (err == VS_ERR_NOTSUP)
		snprintf(why, ADMIN_WHY_MAX, "the tier is %s", tier_mode_name(status.state.mode));
	return serve_tier_explain(replica_tier(c->replica),
				  err == VS_ERR_NOTSUP ? VS_ERR_INVAL : err, why);
}

static enum vs_err prepare(const struct admin_commands *c)
{
	if (!replica_tier(c->replica))
		return VS_ERR_NOTSUP;
	return c->never_writable ? VS_ERR_ROFS : VS_OK;
}

enum vs_err serve_tier_status(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	(void)request;
	(void)progress;
	return answer(arg, VS_OK, w, why);
}

enum vs_err serve_tier_flush(void *arg, struct bytes request, const struct vs_progress *progress,
			     struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	enum vs_err err = prepare(c);

	(void)request;
	return answer(c, err ? err : tier_flush(replica_tier(c->replica), progress), w, why);
}

static enum vs_err move_files(const struct admin_commands *c, bool warm, struct bytes request,
			      const struct vs_progress *progress, struct writer *w, char *why)
{
	struct tier *t = replica_tier(c->replica);
	struct object_path found;
	struct admin_field path;
	uint64_t bytes = 0;
	enum vs_err err =
		admin_find(request, "path", ADMIN_BYTES, &path) ? VS_ERR_INVAL : prepare(c);

	if (err)
		return answer(c, err, w, why);
	err = object_api_find(store_keyspace(c->store), path.bytes, &found);
	if (err || !found.id) {
		struct bytes rest = path.bytes;
		const bool is_key =
			object_check_unversioned_name(store_keyspace(c->store),
						      object_path_next(&rest)) == VS_ERR_NOTSUP;

		err = is_key ? VS_ERR_PERM : err ? err : VS_ERR_NOENT;
		snprintf(why, ADMIN_WHY_MAX, "%.*s: %s",
			 path.bytes.len < 400 ? (int)path.bytes.len : 400,
			 (const char *)path.bytes.p,
			 is_key ? "the keys of a versioned bucket are no paths; name the whole "
				  "bucket"
				: vs_err_text(err));
		return err;
	}
	err = warm ? tier_warm(t, found.id, progress, &bytes) : tier_flush(t, progress);
	/* A read-only mount uploads nothing, but can drop what is uploaded. */
	if (!warm && (!err || err == VS_ERR_ROFS))
		err = tier_evict(t, found.id, progress, &bytes);
	else if (!warm && err == VS_ERR_TIER_REFUSED)
		(void)!tier_evict(t, found.id, progress, &bytes); /* the refusal is reported */
	if (err == VS_ERR_NOSPC && warm)
		snprintf(why, ADMIN_WHY_MAX,
			 "the files do not fit the cache, which the disk and tier-cache= limit");
	if (err == VS_ERR_BUSY && !warm)
		snprintf(why, ADMIN_WHY_MAX,
			 "packs are missing from the bucket, so local copies may be the last; run "
			 "'veristore-admin scrub'");
	admin_put_number(w, "moved_bytes", bytes);
	return answer(c, err, w, why);
}

enum vs_err serve_tier_warm(void *arg, struct bytes request, const struct vs_progress *progress,
			    struct writer *w, char *why)
{
	return move_files(arg, true, request, progress, w, why);
}

enum vs_err serve_tier_evict(void *arg, struct bytes request, const struct vs_progress *progress,
			     struct writer *w, char *why)
{
	return move_files(arg, false, request, progress, w, why);
}

struct detach_watch {
	struct replica *replica;
	const struct vs_progress *progress;
	uint32_t blocker;     /* a member that cannot download; or 0 */
	const char *obstacle; /* its problem; NULL: it is unreachable */
};

static bool all_can_download(struct detach_watch *d)
{
	struct node_status cluster = {.count = 0};

	(void)replica_cluster_status(d->replica, &cluster);
	for (uint32_t i = 0; !d->blocker && i < cluster.count; i++) {
		const struct node_peer *p = &cluster.peer[i];
		const bool unreachable = p->health.faults & NODE_FAULT_UNREACHABLE;

		d->obstacle = unreachable ? NULL : serve_peer_obstacle(p);
		if (unreachable || d->obstacle)
			d->blocker = p->id;
	}
	return !d->blocker;
}

static bool watch_detach(void *arg, uint64_t done, uint64_t total)
{
	struct detach_watch *d = arg;

	return d->progress->step(d->progress->arg, done, total) && all_can_download(d);
}

enum vs_err serve_tier_detach(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct detach_watch watch = {c->replica, progress, 0, NULL};
	enum vs_err err = prepare(c);

	(void)request;
	if (!err)
		err = all_can_download(&watch)
			      ? tier_detach(replica_tier(c->replica),
					    &(struct vs_progress){watch_detach, &watch})
			      : VS_ERR_INTR;
	if (err == VS_ERR_INTR && watch.blocker) {
		snprintf(why, ADMIN_WHY_MAX,
			 "node %u %s; %s or remove it, since every node must download the data",
			 watch.blocker, watch.obstacle ? watch.obstacle : "is unreachable",
			 watch.obstacle ? "fix" : "start");
		err = VS_ERR_BUSY;
	}
	if (err == VS_ERR_NOSPC || err == VS_ERR_CHANGED)
		snprintf(why, ADMIN_WHY_MAX, "the tier stays attached: %s",
			 err == VS_ERR_NOSPC
				 ? "there is not enough space for its data on this node's disk"
				 : "a node could not download all data; look for 'cannot detach' "
				   "in the nodes' logs");
	return answer(c, err, w, why);
}

static enum vs_err check_take_over(struct tier *t, char *why)
{
	struct tier_risks risks;
	enum vs_err err = tier_take_over_risks(t, &risks);

	if (err || !(risks.newer_backup || risks.missing_packs || risks.later_data))
		return err;
	if (risks.newer_backup)
		snprintf(why, ADMIN_WHY_MAX,
			 "the bucket has metadata backup %" PRIu64
			 ", which this store did not make; "
			 "restore it with 'veristore-admin restore s3://...', or add --force to "
			 "delete it and its data",
			 risks.newer_backup);
	else if (!risks.missing_packs)
		snprintf(why, ADMIN_WHY_MAX,
			 "another copy has uploaded file data that this store does not have; use "
			 "that copy, or add --force to delete the data");
	else
		snprintf(why, ADMIN_WHY_MAX,
			 "%" PRIu64
			 " packs of this store are missing, and another copy has written "
			 "packs that may hold their data; use that copy, or add --force to delete "
			 "them",
			 risks.missing_packs);
	return VS_ERR_BUSY;
}

/* Until this store has made a backup, a restore would bring back the state that it discards. */
static enum vs_err prepare_forced_take_over(struct tier *t)
{
	struct tier_risks risks;

	return tier_take_over_risks(t, &risks) || risks.newer_backup ? tier_outdate_backups(t)
								     : VS_OK;
}

enum vs_err serve_tier_take_over(void *arg, struct bytes request,
				 const struct vs_progress *progress, struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct admin_field force;
	enum vs_err err = prepare(c);

	(void)progress;
	if (!err && admin_find(request, "force", ADMIN_NUMBER, &force))
		err = check_take_over(replica_tier(c->replica), why);
	else if (!err)
		err = prepare_forced_take_over(replica_tier(c->replica));
	return answer(c, err ? err : tier_take_over(replica_tier(c->replica)), w, why);
}

static enum vs_err answer_backup(const struct admin_commands *c, enum vs_err err, struct writer *w,
				 char *why)
{
	if (err != VS_ERR_PERM && err != VS_ERR_NOTSUP)
		return answer(c, err == VS_ERR_INVAL ? VS_ERR_NOTSUP : err, w, why);
	snprintf(why, ADMIN_WHY_MAX, "metadata backups are suspended: %s",
		 tier_backup_error_text(err));
	return answer(c, VS_ERR_PERM, w, why);
}

enum vs_err serve_tier_backup(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	enum vs_err err = prepare(c);

	(void)request;
	if (!err && (err = serve_save_open_files(c->fs, 0, why)))
		return err;
	/* Data that is in no pack would go into the backup, and into a pack later. */
	if (!err)
		err = tier_flush(replica_tier(c->replica), progress);
	/* The other files get their backup, but the command must not call it complete. */
	if (err == VS_ERR_TIER_REFUSED) {
		const enum vs_err failed = tier_back_up(replica_tier(c->replica), progress);

		if (failed)
			return answer_backup(c, failed, w, why);
	}
	if (err)
		return answer(c, err, w, why);
	return answer_backup(c, tier_back_up(replica_tier(c->replica), progress), w, why);
}

enum vs_err serve_tier_drop_backups(void *arg, struct bytes request,
				    const struct vs_progress *progress, struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	enum vs_err err = prepare(c);

	(void)request;
	(void)progress;
	if (err)
		return answer(c, err, w, why);
	return answer_backup(c, tier_drop_backups(replica_tier(c->replica)), w, why);
}

struct names {
	struct writer *w;
	uint32_t count;
};

static void put_damaged(void *arg, const char *path)
{
	struct names *n = arg;
	char key[ADMIN_NAME_MAX];

	snprintf(key, sizeof key, "damaged_file%u", ++n->count);
	if (n->count <= NAMES_MAX && n->w->cap - n->w->len > strlen(path) + REPLY_RESERVE)
		admin_put_text(n->w, key, path);
}

enum vs_err serve_tier_scrub(const struct admin_commands *c, const struct vs_progress *progress,
			     struct store_scrub_result *result, struct writer *w, char *why)
{
	struct tier *t = replica_tier(c->replica);
	const char *gap;
	enum vs_err err;

	if (!t)
		return VS_OK;
	err = tier_scrub(t, progress, result, put_damaged, &(struct names){w, 0});
	gap = serve_tier_scrub_gap(t);
	if (gap)
		admin_put_text(w, "scrub_note", gap);
	return serve_tier_explain(t, err, why);
}

const char *serve_tier_scrub_gap(struct tier *t)
{
	struct tier_status s;

	tier_status(t, &s);
	if (s.state.mode == TIER_DETACHED)
		return "the tier is detached, so its packs and metadata backups were not checked";
	if (s.backups.count && (s.copy || s.state.rival))
		return "the tier is shared, so its metadata backups were not checked";
	if (s.backups.replaced)
		return "earlier metadata backups are damaged; a later one has replaced them";
	return s.backups.old_key_count ? "earlier metadata backups were checked only if their key "
					 "is in the key file"
				       : NULL;
}
