#include "fs/record/capability.h"

#include "engine/base/clock.h"
#include "engine/base/run_clock.h"
#include "engine/base/timeouts.h"
#include "engine/object/object_delegation.h"
#include "fs/record/callback.h"
#include "fs/record/delegation.h"
#include "fs/record/record_int.h"

/* --- the tables --- */

#define EXCLUDES_CHANGES (RIGHTS_OF_OWNERS | RIGHTS_OF_USERS | RIGHT_NAMES)

/* In the order of the bits. */
static const struct {
	enum right right;
	uint32_t conflicts;
	enum callback_kind release; /* 0: only its program can end it */
} rights_table[RIGHT_COUNT] = {
	{RIGHT_REPLACE, EXCLUDES_CHANGES, CALLBACK_COMMIT},
	{RIGHT_WRITE, EXCLUDES_CHANGES, CALLBACK_COMMIT},
	{RIGHT_APPEND, EXCLUDES_CHANGES & ~RIGHT_APPEND, CALLBACK_COMMIT},
	{RIGHT_MAP, EXCLUDES_CHANGES, CALLBACK_YIELD},
	{RIGHT_EXECUTE, RIGHTS_OF_OWNERS | RIGHT_NAMES, 0},
	{RIGHT_LOCKS, RIGHT_MAP | RIGHT_LOCKS | RIGHT_NAMES, CALLBACK_UNCACHE},
	{RIGHT_NAMES, RIGHT_NAMES, CALLBACK_RECALL},
};

enum goal { GOAL_RELEASED, GOAL_SERVED, GOAL_ANSWERED };
/* How long a silent holder is awaited. */
enum retry_policy { UNTIL_SILENT, UNTIL_FAILED_OVER, UNTIL_EXPIRED };
/* Who does not fail the recall. */
enum pardon { PARDON_NOBODY, PARDON_SILENT, PARDON_ALL };
#define FOR_EVER UINT32_MAX

static const struct terms {
	enum callback_kind callback; /* 0: that for the release of the right */
	enum goal goal;
	enum retry_policy retry;
	enum pardon pardon;
	uint32_t keep_ms;  /* for which one that has served the callback may keep the right */
	uint32_t limit_ms; /* 0: until a session would have expired; FOR_EVER: and while at work */
} terms_table[RECALLS] = {
	[RECALL_AWAIT] = {0, GOAL_RELEASED, UNTIL_EXPIRED, .keep_ms = FOR_EVER},
	[RECALL_TRY] = {0, GOAL_RELEASED, UNTIL_SILENT, .keep_ms = 0},
	[RECALL_YIELD] = {0, GOAL_RELEASED, UNTIL_FAILED_OVER, .keep_ms = 0},
	[RECALL_USE] = {0, GOAL_RELEASED, UNTIL_FAILED_OVER, .keep_ms = LOCK_LATE_MS},
	[RECALL_LOCKS] = {0, GOAL_RELEASED, UNTIL_EXPIRED, .keep_ms = FOR_EVER, .limit_ms = 2000},
	[RECALL_LOOKUP] = {0, GOAL_RELEASED, UNTIL_EXPIRED, .keep_ms = FOR_EVER,
			   .limit_ms = WITHHELD_MS},
	[RECALL_SHOW] = {CALLBACK_SAVE, GOAL_SERVED, UNTIL_SILENT, .pardon = PARDON_ALL},
	[RECALL_IDLE] = {CALLBACK_DISOWN, GOAL_SERVED, UNTIL_SILENT, .pardon = PARDON_ALL},
	[RECALL_STORES] = {CALLBACK_SAVE, GOAL_SERVED, .retry = UNTIL_EXPIRED},
	[RECALL_STORES_FOR_LOCK] = {CALLBACK_SAVE, GOAL_SERVED, UNTIL_EXPIRED,
				    .limit_ms = FOR_EVER},
	[RECALL_FLUSH] = {CALLBACK_FLUSH, GOAL_SERVED, .retry = UNTIL_FAILED_OVER},
	[RECALL_ANSWER] = {CALLBACK_BUSY, GOAL_ANSWERED, .retry = UNTIL_EXPIRED},
	[RECALL_SILENT] = {CALLBACK_BUSY, GOAL_RELEASED, UNTIL_FAILED_OVER,
			   .pardon = PARDON_SILENT},
};

/* Of the lowest of these rights. */
static uint32_t row_of(uint32_t rights)
{
	const uint32_t row = (uint32_t)__builtin_ctz(rights | 1u << RIGHT_COUNT);

	vs_assert(row < RIGHT_COUNT && rights_table[row].right == 1u << row);
	return row;
}

uint32_t capability_conflicts(enum right wanted)
{
	return rights_table[row_of(wanted)].conflicts;
}

/* --- reading --- */

struct search {
	uint32_t rights;
	uint64_t above, except; /* sessions */
	struct capability found;
};

static void note(struct search *s, uint64_t session, uint32_t right)
{
	if (!(s->rights & right) || session <= s->above || session == s->except)
		return;
	if (!s->found.session || session < s->found.session)
		s->found = (struct capability){s->found.object, session, 0};
	if (session == s->found.session)
		s->found.rights |= right;
}

/* A kind of a later release counts as the first. */
static bool note_owner(void *search, const struct object_lock *l)
{
	note(search, l->session, l->pid <= OBJECT_OWNER_APPENDS ? 1u << l->pid : RIGHT_REPLACE);
	return false;
}

static bool note_lock(void *search, const struct object_lock *l)
{
	if (l->is_use && (l->owner == USE_MAP || l->owner == USE_EXECUTE))
		note(search, l->session, l->owner == USE_MAP ? RIGHT_MAP : RIGHT_EXECUTE);
	else if (!l->is_use && l->pid == LOCK_CACHE_PID)
		note(search, l->session, RIGHT_LOCKS);
	return false;
}

static enum vs_err VS_MUST_USE search_locks(struct fs *fs, uint64_t id, struct search *s,
					    bool (*each)(void *search, const struct object_lock *l))
{
	const enum vs_err err = object_lock_find(fs->keys, id, each, s, &(struct object_lock){0});

	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err VS_MUST_USE search_owners(struct fs *fs, const struct object *o,
					     struct search *s)
{
	if (!S_ISREG(o->mode))
		return VS_OK;
	if (!o->session && o->saver)
		return search_locks(fs, s->found.object | OBJECT_OWNER_BIT, s, note_owner);
	if (o->saver || (fs->has_owners && !object_is_abandoned(o)))
		note(s, o->session, o->saver ? RIGHT_REPLACE : RIGHT_APPEND);
	return VS_OK;
}

static enum vs_err VS_MUST_USE search(struct fs *fs, struct search *s)
{
	const uint64_t id = s->found.object;
	struct object o;
	uint64_t holder = 0;
	enum vs_err err = VS_OK;

	if (!fs->is_shared)
		return VS_OK;
	if ((s->rights & RIGHT_NAMES) && fs->has_owners && id > OBJECT_HIDDEN_ROOT)
		err = delegation_find(replica_keyspace(fs->replica), id, &holder);
	note(s, holder, RIGHT_NAMES);
	if (!err && (s->rights & RIGHTS_OF_OWNERS) && !(err = delegation_recall(fs, id)) &&
	    !(err = object_get(fs->keys, id, NULL, &o)))
		err = search_owners(fs, &o, s);
	if (!err && (s->rights & (RIGHTS_OF_USERS | RIGHT_LOCKS)))
		err = search_locks(fs, id, s, note_lock);
	return err;
}

static enum vs_err VS_MUST_USE find_above(struct fs *fs, uint64_t id, uint32_t rights,
					  uint64_t above, struct capability *out)
{
	struct search s = {rights, above, fs->session, {.object = id}};
	const enum vs_err err = search(fs, &s);

	*out = s.found;
	return err;
}

enum vs_err capability_find(struct fs *fs, uint64_t id, uint32_t rights, struct capability *out)
{
	return find_above(fs, id, rights, 0, out);
}

enum vs_err capability_find_owner(struct fs *fs, uint64_t id, const struct object *o,
				  uint32_t rights, uint64_t *session)
{
	struct search s = {rights, 0, fs->session, {.object = id}};
	const enum vs_err err = search_owners(fs, o, &s);

	*session = s.found.session;
	return err;
}

bool capability_is_held(struct fs *fs, uint64_t id, uint32_t rights)
{
	struct capability c;

	return !capability_find(fs, id, rights, &c) && c.session;
}

bool capability_may_be_held(struct fs *fs, uint64_t id, uint32_t rights)
{
	struct capability c;

	return capability_find(fs, id, rights, &c) || c.session;
}

bool capability_may_be_own(struct fs *fs, uint64_t id, uint32_t rights)
{
	struct search s = {rights, fs->session - 1, 0, {.object = id}};

	return search(fs, &s) || s.found.session == fs->session;
}

bool capability_holds_up_ilock(struct fs *fs, uint64_t id, uint32_t ms)
{
	struct inode *i = inode_find(&fs->table, id);
	const bool may_wait =
		i && i->locker && capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHTS_OF_USERS);
	const bool is_free = may_wait && inode_trylock(&fs->table, i, ms);

	(is_free ? inode_give : inode_put)(&fs->table, i);
	return may_wait && !is_free;
}

/* --- asking --- */

#define UNANSWERED_MAX 3u /* callbacks in a row, after which a mount counts as silent */
#define GAP_MS 1000u      /* of a longer time between two looks, the daemon was suspended */

/*
 * The pauses between two messages; the last is repeated.  A follower applies a release within a
 * tick of the leader, so only the first two hurry it, and the caller may have sent one before.
 * Other results change nothing that could wake the waiter.
 */
#define PAUSES 5u
#define HURRIED_PAUSES 2u
static const uint32_t release_pauses_ms[PAUSES] = {3, 9, 200, 800, 500};
static const uint32_t other_pauses_ms[PAUSES] = {2, 12, 72, 432, 500};

enum holder_state {
	HOLDER_SERVED,
	HOLDER_AT_WORK,
	HOLDER_UNKNOWN,
	HOLDER_SILENT,
	HOLDER_OUT_OF_REACH, /* this node has no majority */
};

struct recaller {
	struct fs_wait wait; /* for the object */
	uint32_t rights;
	const struct terms *terms;
	struct run_clock waited;
	/* Of the present holder: */
	struct capability held;
	enum callback_kind queued; /* the callback that it has yet to serve; or 0 */
	uint32_t unanswered, pauses;
	uint64_t kept_until_ms; /* 0: it has not served one yet */
};

/* All recalls together give a mount the time of one failover. */
static bool may_be_failing_over(struct fs *fs, uint64_t session)
{
	struct absent_holder *away = &fs->records->away[session % ABSENT_HOLDERS];
	const uint64_t now_ms = fs_now_ms(fs);

	if (away->session != session || now_ms > away->until_ms + TIMEOUT_CALL_MS) {
		away->until_ms = now_ms + TIMEOUT_FAILOVER_MS;
		away->session = session;
	}
	return now_ms < away->until_ms;
}

static void forget_absence(struct fs *fs, uint64_t session)
{
	(void)atomic_compare_exchange_strong(&fs->records->away[session % ABSENT_HOLDERS].session,
					     &session, 0);
}

/* Send the callback, or ask whether it is still queued. */
static enum holder_state ask(struct fs *fs, struct recaller *w)
{
	const uint64_t session = w->held.session;
	const enum callback_kind what = w->terms->callback
						? w->terms->callback
						: rights_table[row_of(w->held.rights)].release;
	/* It names the kind, since a yield may be put off for a fault that waits for this. */
	const struct callback q = {.kind = w->queued ? CALLBACK_BUSY : what,
				   .id = w->wait.id,
				   .owner = w->queued == CALLBACK_BUSY ? 0 : w->queued};
	uint8_t answer = QUEUE_IDLE;
	bool has_answered;

	/* The answer to the recall of a delegation says nothing, so only the log shows its end. */
	if (what == CALLBACK_RECALL && !w->unanswered && w->pauses && w->pauses <= HURRIED_PAUSES)
		return replica_barrier(fs->replica) ? HOLDER_OUT_OF_REACH : HOLDER_UNKNOWN;
	has_answered = !what || callback_send(fs, session, &q, &answer);
	if (has_answered && what == CALLBACK_RECALL) {
		w->unanswered = 0;
		return HOLDER_UNKNOWN;
	}
	if (!what || (has_answered && w->terms->goal == GOAL_ANSWERED))
		return HOLDER_SERVED;
	/* A mount that was unheard may have restarted, and so gets the callback again. */
	w->queued = !answer ? 0 : w->queued ? w->queued : what;
	/* One whose queue is full answers but does nothing. */
	if (!answer && (!has_answered || q.kind != CALLBACK_BUSY))
		return ++w->unanswered < UNANSWERED_MAX ? HOLDER_UNKNOWN : HOLDER_SILENT;
	if (w->unanswered)
		w->pauses = 0;
	w->unanswered = 0;
	/* It has lost a majority that goes on without it (P6). */
	if (answer == QUEUE_WITHOUT_LEADER && replica_has_leader(fs->replica))
		return may_be_failing_over(fs, session) ? HOLDER_UNKNOWN : HOLDER_SILENT;
	if (answer != QUEUE_BUSY)
		forget_absence(fs, session);
	return !answer                          ? HOLDER_SERVED
	       : answer == QUEUE_WITHOUT_LEADER ? HOLDER_UNKNOWN
						: HOLDER_AT_WORK;
}

/* --- waiting --- */

/* Clears w->held.rights if the holder has released them, or the object is gone. */
static enum vs_err VS_MUST_USE look(struct fs *fs, struct recaller *w)
{
	struct capability now;
	const enum vs_err err = find_above(fs, w->wait.id, w->rights, w->held.session - 1, &now);

	w->held.rights = now.session == w->held.session ? now.rights : 0;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static uint64_t time_left_ms(struct fs *fs, struct recaller *w)
{
	const uint32_t own_ms = w->terms->limit_ms == FOR_EVER ? 0 : w->terms->limit_ms;
	const uint64_t limit_ms = own_ms ? own_ms : fs_silence_ms(fs);
	const uint64_t waited_ms = run_clock_read(&w->waited, fs_now_ms(fs), GAP_MS);

	return waited_ms < limit_ms ? limit_ms - waited_ms : 0;
}

/* Until the release, or the next callback.  A change shows progress, and brings that forward. */
static enum vs_err VS_MUST_USE sleep_until_due(struct fs *fs, struct recaller *w, uint32_t pause_ms)
{
	const uint64_t left_ms = time_left_ms(fs, w);
	uint64_t due_ms = clock_mono_ms() + (pause_ms < left_ms ? pause_ms : left_ms);
	enum vs_err err = VS_OK;

	for (uint64_t now_ms; !err && w->held.rights && (now_ms = clock_mono_ms()) < due_ms;) {
		if (wait_sleep(fs, &w->wait, NULL, due_ms - now_ms) &&
		    clock_mono_ms() + other_pauses_ms[0] < due_ms) {
			due_ms = clock_mono_ms() + other_pauses_ms[0];
			w->pauses = 1;
		}
		err = look(fs, w);
	}
	return err;
}

static uint32_t next_pause_ms(struct recaller *w, enum holder_state state)
{
	const uint32_t n = w->pauses < PAUSES ? w->pauses++ : PAUSES - 1;

	if (state != HOLDER_SERVED || w->terms->keep_ms == FOR_EVER)
		return (w->terms->goal == GOAL_RELEASED ? release_pauses_ms : other_pauses_ms)[n];
	w->pauses = 0;
	return w->terms->keep_ms / 3; /* read-ahead that was under way did not yield */
}

/* The holder has served the callback.  Clears w->held.rights if that is all.  Errors as below. */
static enum vs_err VS_MUST_USE see_result(struct fs *fs, struct recaller *w)
{
	const struct terms *t = w->terms;
	const bool is_first = !w->kept_until_ms;
	bool is_last;
	enum vs_err err = VS_OK;

	if (is_first)
		w->kept_until_ms = clock_mono_ms() + t->keep_ms;
	is_last = clock_mono_ms() >= w->kept_until_ms;
	if (t->goal != GOAL_ANSWERED && (is_first || is_last) && replica_barrier(fs->replica))
		return VS_ERR_END;
	if (t->goal == GOAL_RELEASED)
		err = look(fs, w);
	else
		w->held.rights = 0;
	return !err && w->held.rights && is_last ? VS_ERR_BUSY : err;
}

/* VS_ERR_BUSY: it is slow, or keeps the right.  VS_ERR_END: it is silent, or this node cut off. */
static enum vs_err VS_MUST_USE recall_from_holder(struct fs *fs, struct recaller *w)
{
	const struct terms *t = w->terms;
	enum holder_state state = HOLDER_UNKNOWN;
	enum vs_err err = VS_OK;

	w->wait.holder = w->held.session;
	w->queued = 0;
	w->unanswered = w->pauses = 0;
	w->kept_until_ms = 0;
	while (!err && w->held.rights) {
		if (!time_left_ms(fs, w))
			return state <= HOLDER_AT_WORK ? VS_ERR_BUSY : VS_ERR_END;
		state = ask(fs, w);
		if (state == HOLDER_OUT_OF_REACH)
			return VS_ERR_END;
		if (state == HOLDER_SERVED && ((err = see_result(fs, w)) || !w->held.rights))
			break;
		if (state == HOLDER_AT_WORK && t->limit_ms == FOR_EVER)
			w->waited = (struct run_clock){.mono_ms = fs_now_ms(fs)};
		if (state == HOLDER_SILENT && t->retry != UNTIL_EXPIRED &&
		    (t->retry == UNTIL_SILENT || !may_be_failing_over(fs, w->held.session)))
			return VS_ERR_END;
		/* A long wait ends when the replica stops, or has no majority. */
		if (state != HOLDER_AT_WORK && t->retry == UNTIL_EXPIRED &&
		    w->waited.run_ms >= GAP_MS && replica_barrier(fs->replica))
			return VS_ERR_END;
		err = sleep_until_due(fs, w, next_pause_ms(w, state));
	}
	return err;
}

enum vs_err capability_recall(struct fs *fs, uint64_t id, uint32_t rights, enum recall what)
{
	/* The end of a delegation names no object. */
	struct recaller w = {.wait = {.id = id, .for_any = rights & RIGHT_NAMES},
			     .rights = rights,
			     .terms = &terms_table[what]};
	enum vs_err err = capability_find(fs, id, rights, &w.held);

	if (err || !w.held.session)
		return err;
	w.waited.mono_ms = fs_now_ms(fs);
	(void)wait_sleep(fs, &w.wait, NULL, 0);
	while (!err && w.held.session) {
		bool is_release;

		err = recall_from_holder(fs, &w);
		is_release = !err && w.terms->goal == GOAL_RELEASED;
		/* Its release may have come before any answer. */
		if (!err && w.terms->goal != GOAL_ANSWERED)
			forget_absence(fs, w.held.session);
		if ((err == VS_ERR_END && w.terms->pardon) ||
		    (err == VS_ERR_BUSY && w.terms->pardon == PARDON_ALL))
			err = VS_OK;
		/* No holder may be left, so the search begins anew after each release. */
		if (!err)
			err = find_above(fs, id, rights, is_release ? 0 : w.held.session, &w.held);
	}
	(void)wait_end(fs, &w.wait);
	return err == VS_ERR_END ? VS_ERR_BUSY : err;
}
