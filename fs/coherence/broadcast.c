#include "fs/coherence/broadcast.h"

#include "engine/base/array.h"
#include "engine/base/run_clock.h"
#include "engine/base/timeouts.h"
#include "engine/object/object_absence.h"
#include "engine/object/object_owner.h"
#include "fs/api/files.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"
#include "fs/record/record.h"

#include <stdlib.h>

#define POLL_MS 5u
#define GAP_MS 2000u          /* of a longer time between two polls, the daemon was suspended */
#define IDLE_SILENCE_MS 1000u /* for a mount that the log shows as idle */
#define CONFINED_TIMEOUTS \
	6u /* of a callback, for which a confined client may say that it is busy */
#define HOLDERS_ASKED_MAX 32u
#define HOLDER_MEMORY_MS 2000u /* a batch of removals asks about one directory many times */

/* From ANSWER_DONE on, the answer is that plus an enum vs_err. */
enum answer { ANSWER_NONE, ANSWER_BUSY, ANSWER_DONE };
enum holder_answer { HOLDER_UNKNOWN, HOLDER_YES, HOLDER_NO };

/* --- answering --- */

/* NULL: there is no room.  A request that is forgotten too early is only done again. */
static struct broadcast_request *find_or_queue(struct broadcast *r, const struct callback *q)
	REQUIRES(r->mutex)
{
	for (struct broadcast_request *at = r->requests; at < r->requests + BROADCASTS_MAX; at++)
		if (at->q.owner == q->owner && at->q.kind == q->kind)
			return at;
	for (uint32_t n = 0; n < BROADCASTS_MAX; n++) {
		struct broadcast_request *at = &r->requests[r->next_slot++ % BROADCASTS_MAX];

		if (at->state == BROADCAST_FINISHED) {
			*at = (struct broadcast_request){*q, BROADCAST_QUEUED, VS_OK};
			return at;
		}
	}
	return NULL;
}

uint8_t broadcast_answer(struct fs *fs, const struct callback *q)
{
	struct broadcast *r = &fs->coherence->broadcast;
	const struct broadcast_request *request;
	uint8_t answer = ANSWER_BUSY;

	if (q->kind == CALLBACK_HOLDS)
		return notify_is_known(fs, q->id) ? HOLDER_YES : HOLDER_NO;
	if (q->id % VOLUME_ID_BLOCK) /* as a file, by which a confined client reaches any mount */
		return ANSWER_NONE;
	mutex_lock(&r->mutex);
	request = find_or_queue(r, q);
	if (request && request->state == BROADCAST_QUEUED)
		worker_wake(&fs->broadcast);
	if (request && request->state == BROADCAST_FINISHED)
		answer = (uint8_t)(ANSWER_DONE + request->outcome);
	mutex_unlock(&r->mutex);
	/* A mount that is cut off from the majority counts as silent. */
	return answer == ANSWER_BUSY && !replica_has_leader(fs->replica) ? ANSWER_NONE : answer;
}

bool broadcast_begin_work(struct fs *fs, struct callback *out)
{
	struct broadcast *r = &fs->coherence->broadcast;

	out->kind = 0;
	mutex_lock(&r->mutex);
	for (uint32_t n = 0; n < BROADCASTS_MAX; n++) {
		struct broadcast_request *at =
			&r->requests[(r->next_slot + n) % BROADCASTS_MAX]; /* oldest first */

		if (at->state == BROADCAST_QUEUED && !out->kind)
			*out = at->q;
		if (at->state == BROADCAST_QUEUED && at->q.kind == out->kind && at->q.id == out->id)
			at->state = BROADCAST_RUNNING;
	}
	mutex_unlock(&r->mutex);
	return out->kind;
}

void broadcast_end_work(struct fs *fs, enum vs_err outcome)
{
	struct broadcast *r = &fs->coherence->broadcast;

	mutex_lock(&r->mutex);
	for (struct broadcast_request *at = r->requests; at < r->requests + BROADCASTS_MAX; at++) {
		if (at->state == BROADCAST_RUNNING) {
			at->state = BROADCAST_FINISHED;
			at->outcome = outcome;
		}
	}
	mutex_unlock(&r->mutex);
}

/* --- asking --- */

struct awaited {
	struct replica_mount mount;
	uint64_t heard_ms;
};

/* The mounts that have not reported yet. */
struct roll {
	struct awaited *v;
	size_t count, cap;
	uint64_t volume; /* that the callback is about, or 0 */
};

static enum vs_err add_mount(void *arg, const struct replica_mount *m)
{
	struct roll *roll = arg;

	if (roll->volume && m->volume && m->volume != roll->volume)
		return VS_OK;
	if (!array_reserve(roll->v, roll->cap, roll->count + 1))
		return VS_ERR_NOMEM;
	roll->v[roll->count++] = (struct awaited){.mount = *m};
	return VS_OK;
}

static enum vs_err match_mount(void *wanted, const struct replica_mount *m)
{
	struct replica_mount *out = wanted;

	if (m->session != out->session)
		return VS_OK;
	*out = *m;
	return VS_ERR_END;
}

/* VS_OK: pass over the silent mount.  VS_ERR_BUSY: give up.  VS_ERR_TIMEOUT: go on asking. */
static enum vs_err VS_MUST_USE judge_silence(struct fs *fs, const struct callback *q,
					     uint64_t session, uint64_t silent_ms)
{
	const bool syncs = q->kind == CALLBACK_SYNC_ALL;
	enum session_writes writes = SESSION_WRITES_NOTHING;
	struct replica_mount m = {.session = session};
	enum vs_err err = replica_barrier(fs->replica);

	if (!err && !(err = replica_each_mount(fs->replica, match_mount, &m)))
		return VS_OK; /* its session has ended */
	if (err == VS_ERR_END)
		err = absence_find_writes(fs->keys, session, q->id, &writes);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (m.is_absent)
		return syncs && writes != SESSION_WRITES_NOTHING ? VS_ERR_BUSY : VS_OK;
	if (q->kind == CALLBACK_USES)
		return silent_ms < TIMEOUT_FAILOVER_MS ? VS_ERR_TIMEOUT : VS_ERR_BUSY;
	if (!syncs && writes == SESSION_WRITES_NOTHING)
		return VS_OK;
	if (silent_ms < TIMEOUT_FAILOVER_MS)
		return VS_ERR_TIMEOUT;
	if (!syncs && writes == SESSION_WRITES_FILES)
		return VS_OK;
	return silent_ms < fs_silence_ms(fs) ? VS_ERR_TIMEOUT : VS_ERR_BUSY;
}

/* *is_over: the result is that mount's outcome. */
static enum vs_err VS_MUST_USE poll_mount(struct fs *fs, const struct callback *q,
					  struct awaited *m, struct run_clock *clock, bool *is_over)
{
	uint8_t answer = ANSWER_NONE;
	const bool has_answered =
		!m->mount.is_absent && callback_send(fs, m->mount.session, q, &answer) && answer;
	const uint64_t now_ms = run_clock_read(clock, fs_now_ms(fs), GAP_MS);
	enum vs_err err;

	*is_over = has_answered && answer >= ANSWER_DONE;
	if (*is_over)
		return answer - ANSWER_DONE < VS_ERR_COUNT ? answer - ANSWER_DONE : VS_ERR_INTERNAL;
	*is_over = m->mount.volume && now_ms > (uint64_t)CONFINED_TIMEOUTS * fs_timeout_ms(fs);
	if (*is_over)
		return VS_ERR_BUSY;
	if (has_answered)
		m->heard_ms = now_ms;
	if (!m->mount.is_absent && now_ms - m->heard_ms < IDLE_SILENCE_MS)
		return VS_OK;
	err = judge_silence(fs, q, m->mount.session, now_ms - m->heard_ms);
	m->mount.is_absent = false; /* if it is still awaited, it has returned */
	*is_over = err != VS_ERR_TIMEOUT;
	return *is_over ? err : VS_OK;
}

/* All mounts get their turn, also after one has failed. */
static enum vs_err VS_MUST_USE await_all(struct fs *fs, const struct callback *q, struct roll *roll,
					 char culprit[REPLICA_MOUNT_NAME_MAX])
{
	struct run_clock clock = {.mono_ms = fs_now_ms(fs)};
	enum vs_err first = VS_OK;

	for (size_t n = 0; roll->count;) {
		bool is_over;
		const enum vs_err err = poll_mount(fs, q, &roll->v[n], &clock, &is_over);
		/* One tenant must not keep the store from its snapshots and backups. */
		const bool is_passed_over =
			roll->v[n].mount.volume && q->kind == CALLBACK_SAVE_ALL && !q->id;

		if (err && !first && !is_passed_over) {
			first = err;
			memcpy(culprit, roll->v[n].mount.name, REPLICA_MOUNT_NAME_MAX);
		}
		if (is_over)
			roll->v[n] = roll->v[--roll->count];
		else
			n++;
		if (n == roll->count && n)
			fs_sleep(POLL_MS);
		n = n < roll->count ? n : 0;
	}
	return first;
}

enum vs_err broadcast_run(struct fs *fs, enum callback_kind what, uint64_t volume,
			  char culprit[REPLICA_MOUNT_NAME_MAX])
{
	const uint64_t unique[] = {fs->session, (uint64_t)fs_now(fs),
				   ++fs->coherence->broadcast.asked};
	const struct callback q = {.kind = what,
				   .id = volume,
				   .owner = checksum_xxh3(unique, sizeof unique)};
	struct roll roll = {.volume = volume};
	enum vs_err err = replica_barrier(fs->replica);

	*culprit = 0;
	if (!err)
		err = replica_each_mount(fs->replica, add_mount, &roll);
	if (!err)
		err = await_all(fs, &q, &roll, culprit);
	free(roll.v);
	return err ? err : replica_barrier(fs->replica);
}

static enum holder_answer ask_holders(struct fs *fs, uint64_t id)
{
	const struct callback q = {.kind = CALLBACK_HOLDS, .id = id};
	struct roll roll = {0};
	uint8_t answer = HOLDER_UNKNOWN;

	if (!volume_of(fs->keys, id, &roll.volume)) {
		roll.volume = object_top_of(roll.volume); /* no client is confined to the root */
		if (!replica_each_mount(fs->replica, add_mount, &roll) &&
		    roll.count <= HOLDERS_ASKED_MAX)
			answer = HOLDER_NO;
	}
	for (size_t n = 0; n < roll.count && answer == HOLDER_NO; n++)
		if (roll.v[n].mount.is_absent ||
		    !callback_send(fs, roll.v[n].mount.session, &q, &answer))
			answer = HOLDER_UNKNOWN;
	free(roll.v);
	return answer;
}

bool files_may_be_held(struct fs *fs, uint64_t id)
{
	struct broadcast *r = &fs->coherence->broadcast;
	enum holder_answer answer;
	bool is_held;

	mutex_lock(&r->mutex);
	is_held = (!r->held || r->held == id) && fs_now_ms(fs) < r->held_until_ms;
	mutex_unlock(&r->mutex);
	if (is_held || notify_is_known(fs, id))
		return true;
	answer = ask_holders(fs, id);
	if (answer == HOLDER_NO)
		return false;
	mutex_lock(&r->mutex);
	r->held = answer == HOLDER_YES ? id : 0;
	r->held_until_ms = fs_now_ms(fs) + HOLDER_MEMORY_MS;
	mutex_unlock(&r->mutex);
	return true;
}

/* --- the use of a volume --- */

struct search {
	struct fs *fs;
	uint64_t volume, found;
};

static enum vs_err note_if_inside(struct search *s, uint64_t id)
{
	uint64_t volume;
	const enum vs_err err = volume_of(s->fs->keys, id, &volume);

	if (!err && volume == s->volume)
		s->found = id;
	return err;
}

static enum vs_err VS_MUST_USE see_open_files(struct search *s)
{
	enum vs_err err = VS_OK;

	for (struct inode *i = NULL; (i = inode_next(&s->fs->table, i));)
		if (!err && i->opens)
			err = note_if_inside(s, i->id);
	return err;
}

static enum vs_err see_mark(void *search, struct bytes key, struct bytes value)
{
	struct search *s = search;
	struct key k;

	(void)value;
	key_set(&k, key);
	return key.len == 17 && object_find_abandoned(s->fs->keys, &k) == VS_ERR_NOENT
		       ? note_if_inside(s, get_be64(k.b + 9) & ~OBJECT_OWNER_BIT)
		       : VS_OK;
}

enum vs_err volume_find_use(struct fs *fs, uint64_t volume, uint64_t *file)
{
	struct search s = {.fs = fs, .volume = volume};
	enum vs_err err = see_open_files(&s);

	/* On a single node, such marks outlast their files only after a crash. */
	if (!err && fs->is_shared)
		err = keyspace_walk_kind(fs->keys, KEY_PENDING, see_mark, &s);
	if (!err && fs->is_shared)
		err = keyspace_walk_kind(fs->keys, KEY_LOCK_HOLDER, see_mark, &s);
	*file = s.found;
	return err;
}

enum vs_err volume_check_unused_here(struct fs *fs, uint64_t volume)
{
	struct search s = {.fs = fs, .volume = volume};
	enum vs_err err = note_if_inside(&s, fs->root);

	if (!err && !s.found)
		err = see_open_files(&s);
	return !err && s.found ? VS_ERR_LOCKED : err;
}
