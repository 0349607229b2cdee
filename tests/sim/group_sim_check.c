/* What must hold of the nodes themselves: of their messages, and of their stores. */
#include "tests/sim/group_sim_int.h"

#include "consensus/service/session.h"
#include "engine/object/object_lock.h"
#include "engine/repair/object_check.h"
#include "fs/ops/ops.h"
#include "tests/lib/coop.h"
#include "tests/lib/verify.h"

#define MESSAGES_MAX 20000u /* in a second, in which users do some hundred operations */
#define SEGMENTS_EMPTY 3u   /* the log's, the one before it, the cleaner's */

/* --- messages --- */

enum about { LEADER, VOTE_OF, COMMITTED_AT };

/* False when something else was said about it.  New promises push old ones out. */
static bool agrees(struct group_sim *s, uint64_t term, enum about what, uint64_t whom,
		   uint64_t value)
{
	uint64_t about = whom * 3 + what;
	struct group_promise *p = &s->promise[(term * 67 + about) % GROUP_PROMISES];
	bool same = p->term != term || p->about != about || p->value == value;

	*p = (struct group_promise){term, about, value};
	return same;
}

void group_check_message(void *sim, const struct raft_msg *m)
{
	struct group_sim *s = sim;
	uint64_t second = coop_now_ns() / 1000000000;
	bool leads = m->type == MESSAGE_APPEND || m->type == MESSAGE_HEARTBEAT;
	bool grants = m->type == MESSAGE_VOTE_RESP && !(m->flags & MESSAGE_REJECT);

	if (leads && !agrees(s, m->term, LEADER, 0, m->from))
		group_wrong(s, "C1: two lead in term %llu", (unsigned long long)m->term);
	/* A restored node has forgotten its votes, and says so. */
	if ((grants || m->type == MESSAGE_VOTE) && !(m->flags & MESSAGE_RESTORED) &&
	    !agrees(s, m->term, VOTE_OF, m->from, grants ? m->to : m->from))
		group_wrong(s, "C2: %u votes twice in term %llu", m->from,
			    (unsigned long long)m->term);
	if (m->type == MESSAGE_APPEND && m->index <= m->commit &&
	    !agrees(s, 1, COMMITTED_AT, m->index, m->log_term))
		group_wrong(s, "C6: another entry is committed at %llu",
			    (unsigned long long)m->index);
	s->messages = second == s->second ? s->messages + 1 : 0;
	s->second = second;
	if (s->messages > MESSAGES_MAX)
		group_wrong(s, "C14: a storm of messages, as of type %d from %u to %u",
			    (int)m->type, m->from, m->to);
}

/* --- memory --- */

void group_check_memory(struct call *u)
{
	struct fs_stats fs;

	fs_stats(u->fs, &fs);
	/* a user has two files open at most */
	if (fs.dirty_bytes > fs.dirty_limit_bytes || fs.open_files > 2ull * u->s->o.users)
		group_wrong(u->s, "P8: node %u has %llu dirty bytes and %llu open files", u->node,
			    (unsigned long long)fs.dirty_bytes, (unsigned long long)fs.open_files);
}

/* --- stores --- */

struct leftovers {
	struct group_sim *sim;
	bool files_remain, any;
};

/* Its lock epoch, or the number of its last batch. */
static bool is_of_running_mount(const struct group_sim *s, struct bytes key)
{
	for (uint32_t id = 1; id <= MESH_MOUNTS; id++) {
		struct key k;

		if (!mesh_is_up(s->m, id))
			continue;
		key_u64_u64(&k, KEY_LOCK_HOLDER, replica_session(mesh_replica(s->m, id)), 0);
		if (!bytes_cmp(key, key_bytes(&k)))
			return true;
		key_u64(&k, KEY_LEASE, replica_session(mesh_replica(s->m, id)));
		if (!bytes_cmp(key, key_bytes(&k)))
			return true;
	}
	return false;
}

/* The lock version that orders a volume's moves of directories stays with the volume. */
static bool is_of_volume(const struct group_sim *s, struct bytes key)
{
	return (s->with & GROUP_VOLUMES) && key.len == 9 && *(const uint8_t *)key.p == KEY_LOCK &&
	       (key_id(key) == s->root + OBJECT_ROOT || key_id(key) == s->work + OBJECT_ROOT);
}

static bool found(void *arg, struct bytes key, struct bytes value)
{
	struct leftovers *l = arg;

	l->any = key.len > 1 && /* not the roster of the leases */
		 !(l->files_remain &&
		   (object_is_loss_mark(key, value) || is_of_volume(l->sim, key))) &&
		 !is_of_running_mount(l->sim, key);
	return !l->any;
}

enum vs_err group_none_of(struct call *u, const char *kinds)
{
	const bool files_remain = !strchr(kinds, KEY_ENTRY);
	enum vs_err err = VS_OK;

	for (; *kinds && !err; kinds++) {
		struct leftovers left = {.sim = u->s, .files_remain = files_remain};
		struct key k;

		key_kind(&k, (enum key_kind)kinds[0]);
		err = keyspace_scan(u->fs->keys, &k, &k, found, &left);
		if (left.any) {
			group_event(u->s, "node %u still has a key '%c'", u->node, *kinds);
			err = VS_ERR_BUSY;
		}
	}
	return err;
}

static enum vs_err is_of_running_client(void *sim, const struct session *session)
{
	struct group_sim *s = sim;

	for (uint32_t id = MESH_NODES + 1; id <= MESH_MOUNTS; id++)
		if (mesh_is_up(s->m, id) && replica_session(mesh_replica(s->m, id)) == session->id)
			return VS_OK;
	return VS_ERR_BUSY;
}

/* As an operator would, instead of waiting for a day. */
static enum vs_err evict_if_dead(void *call, const struct session *session)
{
	struct call *u = call;

	if (is_of_running_client(u->s, session))
		(void)!session_evict(u->fs->keys, session->id, SESSION_EVICTED);
	return VS_ERR_BUSY;
}

/* Until the session of a dead client has ended, one of its proposals may still take effect. */
static enum vs_err VS_MUST_USE check_sessions(struct call *u)
{
	uint64_t ended = 0;
	enum vs_err err = session_each(u->fs->keys, is_of_running_client, u->s);

	if (!err)
		err = session_each_absent(u->fs->keys, evict_if_dead, u);
	if (!err)
		err = session_next_ended(u->fs->keys, &ended);
	return err == VS_ERR_END ? VS_OK : err ? err : VS_ERR_BUSY;
}

/* As an operator would.  For the model, that is the GM_DISCARD of their failed creates. */
static enum vs_err VS_MUST_USE remove_abandoned(struct keyspace *ks)
{
	struct key prefix, k;
	enum vs_err err = VS_OK;

	key_kind(&prefix, KEY_PENDING);
	for (k = prefix; !err && !(err = object_first_key(ks, &prefix, &k)); key_advance(&k))
		if (!object_find_abandoned(ks, &k))
			err = object_sweep_key(ks, &k, NULL);
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err group_check_settled(struct call *u)
{
	struct node *n;
	struct node_status st;
	struct fs_stats fs;
	struct vfs_attr a;
	bool votes = false;
	/* a proposal that nobody waits for any more is ordered before this one, or never */
	enum vs_err err = vfs_setattr(u->fs, &u->c, OBJECT_ROOT, &(struct vfs_setattr){0}, &a);

	if (err)
		return err;
	fs_stats(u->fs, &fs);
	if (mesh_is_client(u->node))
		return fs.dirty_bytes ? VS_ERR_BUSY : VS_OK;
	err = check_sessions(u);
	if (!err)
		err = remove_abandoned(u->fs->keys);
	if (err)
		return err;
	n = replica_node(u->fs->replica);
	node_status(n, &st);
	for (uint32_t i = 0; i < st.count; i++)
		votes |= st.peer[i].id == st.id && st.peer[i].member == MEMBER_VOTER;
	if (votes && node_is_whole(n) && st.applied == st.last && !fs.dirty_bytes) /* P8 */
		return group_none_of(u, "PNLMV");
	group_event(u->s, "node %u: votes %d, whole %d, applied %llu of %llu, dirty %llu", u->node,
		    votes, node_is_whole(n), (unsigned long long)st.applied,
		    (unsigned long long)st.last, (unsigned long long)fs.dirty_bytes);
	return VS_ERR_BUSY;
}

static void fsck_reports(void *sim, const char *text)
{
	group_event(sim, "fsck: %s", text);
}

enum vs_err group_check_store(struct call *u)
{
	const struct object_check_config fsck = {.say = fsck_reports, .arg = u->s};
	struct object_check_result result;
	struct group_sim *s = u->s;
	struct store_scrub_result scrub;
	struct store_stats st;
	char why[200];
	enum vs_err err = store_scrub(replica_store(u->fs->replica), NULL, &scrub);

	if (err || scrub.errors)
		return err ? err : VS_ERR_CORRUPT_RECORD;
	/* it may have changed while it was counted: only what stays wrong is */
	if (!verify_accounts(replica_store(u->fs->replica), why, sizeof why)) {
		group_event(s, "node %u: %s", u->node, why);
		return VS_ERR_BUSY;
	}
	err = object_check(replica_store(u->fs->replica), &fsck, &result);
	if (err || result.errors)
		return err ? err : VS_ERR_BUSY;
	store_stats(replica_store(u->fs->replica), &st);
	if (st.applied_index == s->hash_index && st.state_hash != s->hash)
		group_wrong(s, "F75: node %u has another state than the one before", u->node);
	s->hash_index = st.applied_index;
	s->hash = st.state_hash;
	return VS_OK;
}

/* --- the end --- */

struct first {
	struct vfs_dirent d;
	char name[KEY_NAME_MAX];
};

static bool take_first(void *arg, const struct vfs_dirent *d)
{
	struct first *f = arg;

	if (((const char *)d->name.p)[0] == '.')
		return true;
	f->d = *d;
	f->d.name.p = memcpy(f->name, d->name.p, d->name.len);
	return false;
}

static enum vs_err VS_MUST_USE delete_below(struct call *u, uint64_t dir)
{
	for (;;) {
		struct first f = {.d.id = 0};
		enum vs_err err = vfs_readdir(u->fs, dir, 0, NULL, false, take_first, &f);
		bool is_dir = f.d.type == S_IFDIR >> 12;

		if (!err && is_dir)
			err = delete_below(u, f.d.id);
		if (!err && f.d.id)
			err = (is_dir ? vfs_rmdir : vfs_unlink)(u->fs, &u->c, dir, f.d.name);
		if (err || !f.d.id)
			return err;
	}
}

enum vs_err group_delete_all(struct call *u)
{
	enum vs_err err = delete_below(u, OBJECT_RECOVERED_ROOT);

	return err ? err : delete_below(u, OBJECT_ROOT);
}

enum vs_err group_forget_all(struct call *u)
{
	bool is_open = false;

	for (struct inode *i = NULL; (i = inode_next(&u->fs->table, i));) {
		is_open |= i->opens != 0;
		vfs_forget(u->fs, i->id);
	}
	return is_open ? VS_ERR_BUSY : VS_OK; /* a late RELEASE needs time to pass */
}

enum vs_err group_check_empty(struct call *u)
{
	struct store_stats st;
	struct fs_stats fs;
	struct object_raw raw;
	struct object o;
	uint64_t roots = object_get(u->fs->keys, OBJECT_RECOVERED_ROOT, &raw, &o) ? 1 : 2;
	enum vs_err err = group_none_of(u, "UEDXCAPNLMGRVBHJQFIW");

	if (!err)
		err = store_checkpoint(replica_store(u->fs->replica), NULL);
	if (err)
		return err;
	store_stats(replica_store(u->fs->replica), &st);
	fs_stats(u->fs, &fs);
	if (st.objects == roots && !st.live_bytes && st.log.segments <= SEGMENTS_EMPTY &&
	    !fs.inodes)
		return VS_OK;
	group_event(
		u->s,
		"node %u still has %llu objects, %llu bytes, %llu segments, %llu inodes in memory",
		u->node, (unsigned long long)st.objects, (unsigned long long)st.live_bytes,
		(unsigned long long)st.log.segments, (unsigned long long)fs.inodes);
	return VS_ERR_BUSY;
}
