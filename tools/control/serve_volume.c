#include "tools/control/serve_volume.h"

#include "consensus/cluster/cluster.h"
#include "engine/base/clock.h"
#include "engine/object/object_recover.h"
#include "engine/object/object_versions.h"
#include "engine/snapshot/snapshot_space.h"
#include "engine/volume/volume.h"
#include "fs/coherence/broadcast.h"
#include "fs/coherence/notify.h"
#include "fs/ops/vfs.h"
#include "fs/snapshot/restore.h"
#include "tools/common/human.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_owner.h"
#include "tools/control/serve_snapshot.h"
#include "tools/control/volume_clone.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define ATTEMPTS_MAX 4u   /* of a creation that meets another command for the same name */
#define USE_WAIT_MS 3000u /* a close reaches the daemon and the log a little later */
#define USE_POLL_MS 100u
#define CLAIM_XATTR "trusted.veristore.claim"

struct command {
	const struct admin_commands *c;
	struct keyspace *keys;
	const struct vs_progress *progress;
	char *why;
	char name[VOLUME_NAME_MAX + 1];
	bool has_owner; /* of a new volume's directory; else it is that of the root */
	uint32_t uid, gid;
	bool breaks_locks;
};

static enum vs_err refuse(const struct command *m, enum vs_err err, const char *reason)
{
	snprintf(m->why, ADMIN_WHY_MAX, "volume '%s' %s", m->name, reason);
	return err;
}

static enum vs_err refuse_as_busy(const struct command *m)
{
	return refuse(m, VS_ERR_BUSY, "is being changed by another command; try again");
}

static uint64_t number_or(struct bytes request, const char *name, uint64_t otherwise)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_NUMBER, &f) ? otherwise : f.number;
}

static enum vs_err name_command(struct command *m, const struct admin_commands *c, const char *name,
				char *why)
{
	const char *problem = volume_name_problem(name);

	*m = (struct command){.c = c, .keys = replica_keyspace(c->replica), .why = why};
	if (problem) {
		snprintf(why, ADMIN_WHY_MAX, "invalid volume name: %s", problem);
		return VS_ERR_INVAL;
	}
	memcpy(m->name, name, strlen(name));
	return VS_OK;
}

static enum vs_err begin(struct command *m, const struct admin_commands *c, struct bytes request,
			 const struct vs_progress *progress, char *why)
{
	struct admin_field name;
	const enum vs_err err =
		name_command(m, c, admin_find(request, "name", ADMIN_TEXT, &name) ? "" : name.text,
			     why);

	m->progress = progress;
	return !err && c->read_only ? VS_ERR_ROFS : err;
}

static enum vs_err find(const struct command *m, struct volume *out)
{
	const enum vs_err err = volume_find(m->keys, m->name, out);

	return err == VS_ERR_NOENT
		       ? refuse(m, err, "does not exist; see veristore-admin volume list")
		       : err;
}

enum vs_err serve_volume_find(const struct admin_commands *c, const char *name, struct volume *out,
			      char *why)
{
	struct command m;
	enum vs_err err = name_command(&m, c, name, why);

	if (!err)
		err = find(&m, out);
	return !err && out->state != VOLUME_READY
		       ? refuse(&m, VS_ERR_NOENT, "is being created or deleted")
		       : err;
}

static enum vs_err put_row(struct keyspace *keys, const struct volume *v, struct writer *w)
{
	static const char *const states[] = {[VOLUME_CREATING] = "creating",
					     [VOLUME_READY] = "ready",
					     [VOLUME_DELETING] = "deleting"};
	struct volume_usage used;
	const enum vs_err err = volume_get_usage(keys, v->id, &used);

	if (err)
		return err;
	admin_put_text(w, "name", v->name);
	admin_put_text(w, "state", states[v->state]);
	admin_put_number(w, "id", v->id);
	admin_put_number(w, "size_bytes", v->limit.bytes);
	admin_put_number(w, "used_bytes", used.bytes);
	admin_put_number(w, "files", used.files);
	admin_put_number(w, "stored_bytes", used.stored);
	admin_put_number(w, "max_stored_bytes", v->limit.stored);
	if (volume_snapshot_limit(v) != UINT64_MAX)
		admin_put_number(w, "max_snapshot_bytes", volume_snapshot_limit(v));
	if (v->limit.files != UINT64_MAX)
		admin_put_number(w, "max_files", v->limit.files);
	admin_put_number(w, "created_ns", v->created_ns);
	return VS_OK;
}

/* Make t, which may change the volume's name in the root, durable.  It finishes t. */
static enum vs_err commit(const struct command *m, struct txn *t, uint64_t id, enum vs_err err)
{
	struct txn_result result;

	if (!err)
		err = replica_propose(m->c->replica, t, &result);
	txn_fini(t);
	if (err)
		return err;
	vfs_changed(m->c->fs, OBJECT_ROOT, bytes_text(m->name), id);
	return replica_sync(m->c->replica, result.index);
}

/* VS_ERR_COND: its record has changed. */
static enum vs_err destroy(const struct command *m, struct volume *v)
{
	enum vs_err err = VS_OK;
	struct txn t;

	if (v->state != VOLUME_DELETING) {
		txn_init(&t);
		if (!m->breaks_locks)
			err = object_txn_if_no_locks(m->keys, &t, v->id);
		if (!err)
			err = volume_txn_retire(m->c->store, &t, v,
						(int64_t)keyspace_now_ns(m->keys));
		err = commit(m, &t, v->id, err);
	}
	if (!err)
		err = volume_clone_forget(m->c, m->name);
	if (err)
		return err;
	v->state = VOLUME_DELETING;
	err = volume_purge(m->c->store, v, m->progress);
	replica_kick(m->c->replica);
	return err;
}

/* --- create --- */

/* An empty volume gets a directory that by default belongs to the owner of the root. */
static enum vs_err publish(const struct command *m, struct volume *v)
{
	const int64_t now = (int64_t)keyspace_now_ns(m->keys);
	struct object root, dir = {.mode = S_IFDIR | 0755, .nlink = 2, .parent = OBJECT_ROOT};
	struct object_raw raw;
	uint64_t cookie;
	struct txn t;
	enum vs_err err = object_get(m->keys, OBJECT_ROOT, &raw, &root);

	if (!err)
		err = keyspace_new_ids(m->keys, 1, &cookie);
	if (err)
		return err;
	dir.uid = m->has_owner ? m->uid : root.uid;
	dir.gid = m->has_owner ? m->gid : root.gid;
	dir.atime_ns = dir.mtime_ns = dir.ctime_ns = dir.btime_ns = now;
	txn_init(&t);
	volume_txn_publish(&t, v, v->origin ? NULL : &dir, cookie, now);
	err = commit(m, &t, 0, VS_OK);
	if (!err)
		v->state = VOLUME_READY;
	return err;
}

/* What the upgrade has changed makes no difference: it adds bytes, and sets no snapshot limit. */
static bool is_same(const struct volume *old, const struct volume *wanted)
{
	return (wanted->limit.bytes == old->limit.bytes ||
		wanted->limit.bytes == old->limit.bytes - old->added_bytes) &&
	       wanted->limit.files == old->limit.files && wanted->origin == old->origin &&
	       (!wanted->snapshot_limit || wanted->snapshot_limit == volume_snapshot_limit(old));
}

static bool has_left_creation(const struct command *m, uint64_t id)
{
	struct volume now;
	const enum vs_err err = volume_get(m->keys, id, &now);

	return err ? err == VS_ERR_NOENT : now.state != VOLUME_CREATING;
}

/* Finish a volume in creation, or else remove it.  One that has changed is left as it is. */
static enum vs_err complete(const struct command *m, struct volume *v, struct volume_clone *clone)
{
	enum vs_err err = v->origin ? volume_clone_copy(clone, v->id, m->progress, m->why) : VS_OK;
	struct command quiet = *m;

	if (!err)
		err = publish(m, v);
	if (!err || err == VS_ERR_NO_QUORUM)
		return err;
	/* Then the error is only a consequence.  A clone gives way, so that one of them ends. */
	if (has_left_creation(m, v->id))
		return v->origin ? refuse_as_busy(m) : VS_ERR_COND;
	quiet.progress = NULL;
	(void)!destroy(&quiet, v);
	if (err == VS_ERR_DQUOT)
		return refuse(m, err, "would be too small for the files of its source");
	return err == VS_ERR_STALE ? refuse(m, err,
					    "was not created: the snapshot of its source was "
					    "deleted, or the copy stalled")
				   : err;
}

/* Remove what interrupted commands have left.  old may be NULL.  VS_ERR_COND: it has changed. */
static enum vs_err clear_name(const struct command *m, struct volume *old)
{
	enum vs_err err;

	if (!old)
		return volume_clone_forget(m->c, m->name);
	err = old->state == VOLUME_CREATING ? vfs_restore_check_idle(m->c->fs, old->id) : VS_OK;
	if (err)
		return err == VS_ERR_BUSY ? refuse_as_busy(m) : err;
	return destroy(m, old);
}

/* *v is what is wanted, and becomes the volume.  VS_ERR_COND: try again. */
static enum vs_err try_create(const struct command *m, struct bytes from, struct volume *v,
			      bool *is_new)
{
	struct volume_clone clone = {.c = m->c, .name = m->name};
	struct volume old;
	bool has_old;
	enum vs_err err = volume_find(m->keys, m->name, &old);

	*is_new = err || old.state != VOLUME_READY;
	if (!*is_new && !is_same(&old, v))
		return refuse(m, VS_ERR_EXIST,
			      old.origin != v->origin ? "already exists, with another source"
						      : "already exists, with other limits; see "
							"veristore-admin volume resize");
	/* Another node may be creating the same empty volume just now. */
	if (!*is_new || (!err && old.state == VOLUME_CREATING && !old.origin && is_same(&old, v))) {
		*v = old;
		return *is_new ? complete(m, v, &clone) : VS_OK;
	}
	if (err && err != VS_ERR_NOENT)
		return err;
	has_old = !err;
	err = from.len ? volume_clone_open(&clone, from, m->why) : VS_OK;
	if (!err)
		err = clear_name(m, has_old ? &old : NULL);
	if (!err)
		err = volume_begin(m->c->store, v);
	/* That clone has only just begun, so another attempt could take it for abandoned. */
	if (err == VS_ERR_EXIST && v->origin && v->state == VOLUME_CREATING)
		err = refuse_as_busy(m);
	if (!err)
		err = complete(m, v, &clone);
	volume_clone_close(&clone);
	if (err == VS_ERR_NOTEMPTY)
		return refuse(
			m, VS_ERR_EXIST,
			"cannot be created: the root directory has a file or directory of that "
			"name; rename it, and name it with --from to keep its files");
	return err == VS_ERR_EXIST ? VS_ERR_COND : err;
}

static enum vs_err read_limits(const struct command *m, struct bytes request, struct volume *v)
{
	v->limit = (struct volume_usage){.bytes = number_or(request, "size_bytes", v->limit.bytes),
					 .files = number_or(request, "max_files", v->limit.files)};
	v->snapshot_limit = number_or(request, "max_snapshot_bytes", v->snapshot_limit);
	return v->limit.bytes < VOLUME_SIZE_MIN || v->limit.bytes > VOLUME_SIZE_MAX ||
			       !v->limit.files
		       ? refuse(m, VS_ERR_RANGE,
				"needs a size of at least 1M, and a limit of at least one file")
		       : VS_OK;
}

static enum vs_err refuse_snapshot_limit(const struct command *m)
{
	return refuse(m, VS_ERR_PERM,
		      "cannot have a --snapshot-size before the upgrade is finished; see "
		      "veristore-admin status");
}

/* Beside members or clients of the last release, a new volume is an old one. */
static enum vs_err choose_format(const struct command *m, struct volume *v)
{
	struct cluster *cluster = replica_cluster(m->c->replica);
	char blocker[CLUSTER_FEATURE_WHY_MAX];
	const enum vs_err err =
		cluster ? cluster_require_feature(cluster, VOLUME_LEVEL, blocker) : VS_OK;

	if (err != VS_ERR_NOTSUP)
		return err;
	if (v->snapshot_limit && v->snapshot_limit != UINT64_MAX)
		return refuse_snapshot_limit(m);
	v->is_old = true;
	v->snapshot_limit = UINT64_MAX;
	return VS_OK;
}

static enum vs_err check_owner(const struct command *m, uint64_t id)
{
	struct object_raw raw;
	struct object dir;
	const enum vs_err err = object_get(m->keys, id, &raw, &dir);

	return err || dir.uid == m->uid
		       ? err
		       : refuse(m, VS_ERR_EXIST, "already exists, with another owner");
}

/* A clone that fills its limit to the last bytes is worth more than its record. */
static enum vs_err record_claim(const struct command *m, struct bytes request, uint64_t id)
{
	struct vfs_call call = {0};
	struct admin_field claim;
	enum vs_err err;

	if (admin_find(request, "claim", ADMIN_TEXT, &claim))
		return VS_OK;
	if (strlen(claim.text) >= VOLUME_CLAIM_MAX)
		return VS_ERR_INVAL;
	err = vfs_setxattr(m->c->fs, &call, id, bytes_text(CLAIM_XATTR), bytes_text(claim.text), 0);
	if (!err)
		err = replica_sync(m->c->replica, call.index);
	return err == VS_ERR_DQUOT ? VS_OK : err;
}

enum vs_err serve_volume_create(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	struct volume wanted = {.limit.files = UINT64_MAX}, v;
	struct admin_field from;
	struct command m;
	bool is_new = false, has_user;
	uint32_t attempts = 0;
	enum vs_err err = begin(&m, arg, request, progress, why);

	if (!err)
		err = read_limits(&m, request, &wanted);
	if (!err)
		err = choose_format(&m, &wanted);
	if (err)
		return err;
	if (admin_find(request, "from", ADMIN_BYTES, &from))
		from.bytes = bytes_text("");
	has_user = serve_take_owner(request, &m.uid, &m.gid, w);
	m.has_owner = has_user || number_or(request, "for_root", 0);
	memcpy(wanted.name, m.name, sizeof wanted.name);
	wanted.origin = from.bytes.len ? checksum_xxh3(from.bytes.p, from.bytes.len) | 1 : 0;
	do {
		v = wanted;
		err = try_create(&m, from.bytes, &v, &is_new);
	} while (err == VS_ERR_COND && ++attempts < ATTEMPTS_MAX);
	if (err == VS_ERR_COND)
		return refuse_as_busy(&m);
	if (!err && has_user)
		err = check_owner(&m, v.id);
	if (!err)
		err = record_claim(&m, request, v.id);
	admin_put_number(w, "changed", is_new);
	return err ? err : put_row(m.keys, &v, w);
}

/* --- resize and delete --- */

static enum vs_err refuse_lower_limits(const struct command *m, const struct volume *v,
				       struct volume_usage used)
{
	char reason[200], size[HUMAN_MAX];

	if (used.bytes <= v->limit.bytes && used.files <= v->limit.files)
		snprintf(reason, sizeof reason,
			 "still keeps %s with its removed and overwritten data, which is too much "
			 "for that size; empty its .recovered, and run veristore-admin gc",
			 human_bytes(used.stored, size));
	else
		snprintf(reason, sizeof reason,
			 "uses %s and has %" PRIu64 " files; its limits cannot be lower than that",
			 human_bytes(used.bytes, size), used.files);
	return refuse(m, VS_ERR_DQUOT, reason);
}

/* As for the other limits, one that is passed already may stay or rise. */
static enum vs_err check_snapshot_limit(const struct command *m, const struct volume *old,
					const struct volume *v)
{
	const uint64_t limit = volume_snapshot_limit(v);
	char reason[200], size[HUMAN_MAX];
	uint64_t held_bytes = 0;
	enum vs_err err = VS_OK;

	if (v->snapshot_limit != old->snapshot_limit && limit < volume_snapshot_limit(old))
		err = snapshot_space_measure_volume(m->c->store, v->id, &held_bytes);
	if (err || held_bytes <= limit)
		return err;
	snprintf(reason, sizeof reason,
		 "has snapshots that hold %s; its --snapshot-size cannot be lower than that",
		 human_bytes(held_bytes, size));
	return refuse(m, VS_ERR_DQUOT, reason);
}

enum vs_err serve_volume_resize(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	struct volume_usage used;
	struct command m;
	struct volume old = {0}, v;
	enum vs_err err = begin(&m, arg, request, progress, why);

	if (!err)
		err = find(&m, &old);
	v = old;
	if (!err)
		err = read_limits(&m, request, &v);
	if (!err)
		err = volume_get_usage(m.keys, v.id, &used);
	if (err)
		return err;
	if (number_or(request, "at_least_usage", 0)) {
		v.limit.bytes = used.bytes > v.limit.bytes ? used.bytes : v.limit.bytes;
		v.limit.files = used.files > v.limit.files ? used.files : v.limit.files;
		v.snapshot_limit = v.is_old ? UINT64_MAX : v.snapshot_limit;
	} else if ((err = check_snapshot_limit(&m, &old, &v))) {
		return err;
	}
	err = volume_resize(m.keys, &v);
	if (err == VS_ERR_NOENT)
		return refuse(&m, err, "is being created or deleted");
	if (err == VS_ERR_NOTSUP)
		return refuse_snapshot_limit(&m);
	if (err == VS_ERR_DQUOT && !(err = volume_get_usage(m.keys, v.id, &used)))
		return refuse_lower_limits(&m, &v, used);
	return err ? err : put_row(m.keys, &v, w);
}

static enum vs_err require_unused(const struct command *m, uint64_t volume)
{
	char path[FS_PATH_TEXT_MAX], mount[REPLICA_MOUNT_NAME_MAX] = "",
				     reason[FS_PATH_TEXT_MAX + 64];
	const uint64_t end_ns = clock_mono_ns() + USE_WAIT_MS * UINT64_C(1000000);
	uint64_t file;
	enum vs_err err;

	for (;; usleep(USE_POLL_MS * 1000)) {
		err = volume_find_use(m->c->fs, volume, &file);
		if (!err && !file)
			err = broadcast_run(m->c->fs, CALLBACK_USES, volume, mount);
		if ((err ? err != VS_ERR_LOCKED : !file) || clock_mono_ns() >= end_ns)
			break;
	}
	if (!err && file) {
		object_describe_file(m->keys, file, 0, path, sizeof path);
		snprintf(reason, sizeof reason, "is in use: a program has %s open", path);
	} else if (err == VS_ERR_LOCKED) {
		snprintf(reason, sizeof reason,
			 "is in use: %.140s has mounted it, or has a file open", mount);
	} else if (err == VS_ERR_BUSY && *mount) {
		snprintf(reason, sizeof reason,
			 "may be in use: %.140s does not answer; try again when it is back, or has "
			 "been away for 30 seconds",
			 mount);
	} else {
		return err;
	}
	return refuse(m, err == VS_ERR_BUSY ? err : VS_ERR_TXTBSY, reason);
}

enum vs_err serve_volume_delete(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	struct command m;
	struct volume v = {0};
	enum vs_err err = begin(&m, arg, request, progress, why);

	if (!err)
		err = find(&m, &v);
	m.breaks_locks = number_or(request, "break_locks", 0);
	if (!err && v.state == VOLUME_READY)
		err = require_unused(&m, v.id);
	if (!err)
		err = destroy(&m, &v);
	if (err == VS_ERR_COND)
		return refuse_as_busy(&m);
	if (err == VS_ERR_PERM)
		return refuse(&m, err,
			      "is a bucket with an object lock; delete its versions over S3 first, "
			      "or use --break-locks on a member");
	if (err == VS_ERR_NOTEMPTY)
		return refuse(&m, err,
			      "has snapshots that were taken by hand; delete them first (see "
			      "veristore-admin snapshot list --volume)");
	admin_put_text(w, "name", m.name);
	return err;
}

/* --- list --- */

struct listing {
	struct keyspace *keys;
	struct admin_stream *stream;
	struct snapshot_space *space; /* may be NULL */
	bool has_claims;
};

static enum vs_err send_row(void *arg, const struct volume *v)
{
	const struct listing *l = arg;
	uint8_t buf[512 + VOLUME_CLAIM_MAX];
	struct writer row = writer_of(buf, sizeof buf);
	const enum vs_err err = put_row(l->keys, v, &row);
	char claim[VOLUME_CLAIM_MAX] = "";
	size_t len = 0;

	if (l->has_claims && !object_xattr_get(l->keys, v->id, bytes_text(CLAIM_XATTR), claim,
					       sizeof claim - 1, &len))
		admin_put_text(&row, "claim", claim);
	if (l->space)
		admin_put_number(&row, "snapshot_bytes", snapshot_space_of_volume(l->space, v->id));
	return err ? err : admin_stream_send(l->stream, bytes_of(buf, row.len));
}

enum vs_err serve_volume_list(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct listing l = {store_keyspace(c->store), s, NULL, number_or(request, "claims", 0)};
	enum vs_err err = serve_snapshot_measure(c, request, s, &l.space);

	(void)w;
	(void)why;
	if (!err && replica_has_leader(c->replica))
		err = serve_await_queues(c->replica);
	if (!err)
		err = volume_each(l.keys, send_row, &l);
	snapshot_space_free(l.space);
	return err;
}

enum vs_err serve_capacity(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct vfs_statfs space;
	const enum vs_err err = vfs_statfs(c->fs, &space);

	(void)request;
	(void)progress;
	(void)why;
	if (err)
		return err;
	admin_put_number(w, "total_bytes", space.total_bytes);
	admin_put_number(w, "available_bytes", space.free_bytes);
	return VS_OK;
}
