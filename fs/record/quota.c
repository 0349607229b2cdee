#include "fs/record/quota.h"

#include "fs/record/aside.h"
#include "fs/record/record_int.h"
#include "fs/record/space.h"

#define MARGIN_BYTES (128u << 10) /* for the names and records that come before a commit */
#define BUDGET_MAX (16u << 20)    /* written between two measurements */
#define BUDGET_MS 100u            /* and the time, because other mounts write too */
#define HEADROOM_CHUNKS 8u        /* with less room, writers take part in compaction */
#define HEADROOM_SHARE 32u        /* but only in this last part of the limit */
#define AMPLE_BYTES (32u << 20)   /* more than all mounts defer in BUDGET_MS */
#define AMPLE_FILES 8192u
#define POLL_MS 50u

static uint64_t less(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static struct quota_slot *slot_of(struct fs *fs, uint64_t volume)
{
	return &fs->records->quota[volume / VOLUME_ID_BLOCK % QUOTA_SLOTS];
}

/* The most that storing len bytes can be charged: whole blocks, and an extent for each. */
static uint64_t cost_of(uint64_t len)
{
	return len + len / 64 + 2 * OBJECT_BLOCK;
}

enum vs_err quota_measure(struct fs *fs, uint64_t volume, struct quota *out)
{
	struct volume v;
	enum vs_err err = volume_get(fs->keys, volume, &v);

	if (err || v.state == VOLUME_DELETING)
		return err && err != VS_ERR_NOENT ? err : VS_ERR_STALE;
	err = volume_get_usage(fs->keys, volume, &out->used);
	if (err)
		return err;
	out->volume = volume;
	out->limit = v.limit;
	out->left = (struct volume_usage){less(v.limit.bytes, out->used.bytes),
					  less(v.limit.files, out->used.files)};
	return VS_OK;
}

/* The bytes that are left once this mount has stored what it has accepted. */
static uint64_t room_of(struct fs *fs, const struct quota *q)
{
	const uint64_t dirty = slot_of(fs, q->volume)->dirty_bytes;

	return less(q->left.bytes, dirty + dirty / 64);
}

void quota_count_dirty(struct fs *fs, struct inode *i, uint64_t bytes)
{
	const uint64_t volume = less(i->volume_end, 1);

	if (!volume)
		return;
	slot_of(fs, volume)->dirty_bytes += bytes - i->quota_dirty_bytes;
	i->quota_dirty_bytes = bytes;
}

/* --- making room --- */

/* What costs no data and no wait, until `wanted` bytes are left.  It updates q. */
static enum vs_err VS_MUST_USE free_dead_bytes(struct fs *fs, struct quota *q, uint64_t wanted)
{
	enum vs_err err;

	if (room_of(fs, q) >= wanted || replica_is_read_only(fs->replica))
		return VS_OK;
	space_collect(fs);
	err = quota_measure(fs, q->volume, q);
	if (err || room_of(fs, q) >= wanted)
		return err;
	fs->compact_volume(fs, q->volume, q->used.bytes, wanted - room_of(fs, q));
	return quota_measure(fs, q->volume, q);
}

struct removed_files {
	struct fs *fs;
	uint64_t volume, missing_bytes;
};

static enum vs_err count_removed(void *arg, struct bytes key, struct bytes value)
{
	struct removed_files *r = arg;
	const uint64_t id = key_id(key) && key.len == 17 ? get_be64((const uint8_t *)key.p + 9) : 0;
	struct object_raw raw;
	struct object o;
	struct inode *i;
	uint64_t volume;

	(void)value;
	if (volume_of(r->fs->keys, id, &volume) || volume != r->volume ||
	    object_get(r->fs->keys, id, &raw, &o) || o.nlink)
		return VS_OK;
	i = inode_find(&r->fs->table, id);
	if (!i || !i->opens)
		r->missing_bytes = less(r->missing_bytes, o.alloc_bytes + raw.len);
	if (i)
		inode_put(&r->fs->table, i);
	return r->missing_bytes ? VS_OK : VS_ERR_END;
}

/*
 * Wait for the end of the holds of removed files, if that would be enough.  A single node holds a
 * file only until the kernel's release or FORGET has arrived.
 */
static enum vs_err VS_MUST_USE await_removed(struct fs *fs, struct quota *q, uint64_t wanted)
{
	struct removed_files r = {fs, q->volume, less(wanted, room_of(fs, q))};
	_Atomic uint64_t *stuck = &slot_of(fs, q->volume)->stuck_bytes;
	const int64_t began_ns = replica_grace_ns(fs->replica);
	enum vs_err err;

	if (!r.missing_bytes || fs->config.stepped || *stuck == q->used.bytes)
		return VS_OK;
	err = keyspace_walk_kind(fs->keys, KEY_UNLINKED, count_removed, &r);
	for (uint32_t ms = 0; !err && room_of(fs, q) < wanted; ms += POLL_MS) {
		if (fs->is_shared ? !space_may_return(fs, began_ns, ms) : ms >= 4 * POLL_MS) {
			*stuck = q->used.bytes;
			break;
		}
		if (!r.missing_bytes)
			fs_sleep(POLL_MS);
		space_collect(fs); /* a hold may also have ended before the walk */
		err = quota_measure(fs, q->volume, q);
		if (r.missing_bytes)
			break;
	}
	return err;
}

/* All that can leave `wanted` bytes.  It updates q. */
static enum vs_err VS_MUST_USE make_room(struct fs *fs, struct quota *q, uint64_t wanted)
{
	enum vs_err err;

	if (wanted > q->limit.bytes || replica_is_read_only(fs->replica))
		return VS_OK;
	do
		err = free_dead_bytes(fs, q, wanted);
	while (!err && room_of(fs, q) < wanted && recovered_drop_previous(fs, q->volume));
	if (!err)
		err = await_removed(fs, q, wanted);
	while (!err && room_of(fs, q) < wanted && fs->config.recovered_s &&
	       recovered_can_free(fs, q->volume, (int64_t)(wanted - room_of(fs, q))) &&
	       recovered_evict(fs, q->volume))
		err = quota_measure(fs, q->volume, q);
	return err;
}

bool quota_reclaim(struct fs *fs, uint64_t id, uint64_t len)
{
	struct quota q = {0};

	return !volume_of(fs->keys, id, &q.volume) && q.volume &&
	       !quota_measure(fs, q.volume, &q) && !make_room(fs, &q, cost_of(len)) &&
	       q.left.bytes > len;
}

/* --- admitting --- */

/* False: the last measurement does not cover that cost. */
static bool spend(struct fs *fs, uint64_t volume, uint64_t cost, bool *is_ample)
{
	struct quota_slot *s = slot_of(fs, volume);
	const uint64_t now_ms = fs_now_ms(fs);
	bool is_covered;

	mutex_lock(&fs->records->quota_mutex);
	is_covered = s->volume == volume && s->epoch == fs->records->quota_epoch &&
		     now_ms < s->end_ms && s->budget >= cost;
	s->budget -= is_covered ? cost : 0;
	*is_ample = s->is_ample;
	mutex_unlock(&fs->records->quota_mutex);
	return is_covered;
}

/* Measure, compact if room is short, and keep a budget for the writes after this one. */
static enum vs_err VS_MUST_USE renew(struct fs *fs, uint64_t volume, uint64_t cost, struct quota *q,
				     bool *is_ample)
{
	struct quota_slot *s = slot_of(fs, volume);
	const uint64_t epoch = fs->records->quota_epoch;
	uint64_t spare, end_ms;
	enum vs_err err = quota_measure(fs, volume, q);

	if (!err && cost)
		err = free_dead_bytes(fs, q,
				      cost + MARGIN_BYTES +
					      least(q->limit.bytes / HEADROOM_SHARE,
						    HEADROOM_CHUNKS * (uint64_t)fs->chunk_bytes));
	if (err)
		return err;
	spare = less(room_of(fs, q), cost + MARGIN_BYTES);
	end_ms = fs_now_ms(fs) + BUDGET_MS;
	*is_ample = spare >= AMPLE_BYTES && q->left.files >= AMPLE_FILES;
	mutex_lock(&fs->records->quota_mutex);
	s->volume = volume;
	s->epoch = epoch;
	s->end_ms = end_ms;
	s->budget = least(spare / 2, BUDGET_MAX);
	s->is_ample = *is_ample;
	mutex_unlock(&fs->records->quota_mutex);
	return VS_OK;
}

enum vs_err quota_admit(struct fs *fs, struct inode *i, uint64_t len, bool *is_certain)
{
	uint64_t volume = less(i->volume_end, 1);
	struct quota q;
	enum vs_err err = i->volume_end ? VS_OK : volume_of(fs->keys, i->id, &volume);

	*is_certain = true;
	if (err)
		return err;
	i->volume_end = volume + 1;
	if (!volume || spend(fs, volume, cost_of(len), &(bool){false}))
		return VS_OK;
	err = renew(fs, volume, cost_of(len), &q, &(bool){false});
	*is_certain = !err && room_of(fs, &q) >= cost_of(len) + MARGIN_BYTES;
	return err;
}

bool quota_may_contain(struct fs *fs, uint64_t volume, uint64_t id)
{
	uint64_t owner;

	return !volume || volume_of(fs->keys, id, &owner) || owner == volume;
}

enum vs_err quota_check(struct fs *fs, uint64_t id, uint64_t len)
{
	uint64_t volume;
	struct quota q;
	enum vs_err err = volume_of(fs->keys, id, &volume);

	if (err || !volume || spend(fs, volume, cost_of(len), &(bool){false}))
		return err;
	err = renew(fs, volume, cost_of(len), &q, &(bool){false});
	if (!err && room_of(fs, &q) < len + OBJECT_BLOCK)
		err = make_room(fs, &q, len + OBJECT_BLOCK);
	return !err && room_of(fs, &q) < len ? VS_ERR_DQUOT : err;
}

bool quota_is_ample(struct fs *fs, uint64_t id)
{
	uint64_t volume;
	struct quota q;
	bool is_ample;

	if (volume_of(fs->keys, id, &volume))
		return false;
	return !volume ||
	       ((spend(fs, volume, 0, &is_ample) || !renew(fs, volume, 0, &q, &is_ample)) &&
		is_ample);
}
