#include "engine/base/array.h"
#include "fs/coherence/lock_int.h"
#include "fs/coherence/notify.h"

#include <stdlib.h>

#define PLACE_LEN 42u
#define PLACES_MAX 4096u
#define RENEW_MS 1000u
#define ASK_MAPPING_MS 100u

/* --- places; these need the mutex --- */

static struct lock_place *find_place(struct lock_table *t, const struct lock_place *like)
{
	for (struct lock_place *p = t->places; p < t->places + t->place_count; p++)
		if (p->ticket == like->ticket && p->want.session == like->want.session)
			return p;
	return NULL;
}

/* NULL: there is no room. */
static struct lock_place *add_place(struct fs *fs, const struct lock_place *place)
{
	struct lock_table *t = fs->coherence->locks;
	const uint64_t now_ms = fs_now_ms(fs);
	struct lock_place *p;

	for (uint32_t n = t->place_count; n--;)
		if (now_ms >= t->places[n].renewed_ms + 3 * RENEW_MS)
			t->places[n] = t->places[--t->place_count];
	p = find_place(t, place);
	if (!p && t->place_count < PLACES_MAX &&
	    array_reserve(t->places, t->place_cap, t->place_count + 1)) {
		p = &t->places[t->place_count++];
		*p = *place;
		worker_wake(&fs->lock_sender);
	}
	if (p)
		p->renewed_ms = now_ms;
	return p;
}

/* One that has come back meanwhile stays. */
static void remove_place(struct lock_table *t, const struct lock_place *place)
{
	struct lock_place *p = find_place(t, place);

	if (p && p->state != PLACE_ARRIVED)
		*p = t->places[--t->place_count];
}

/* The file's places are to be sent on, but for `gone`, which may be NULL. */
static void revise(struct fs *fs, uint64_t id, const struct lock_place *gone)
{
	struct lock_table *t = fs->coherence->locks;

	if (gone)
		remove_place(t, gone);
	for (uint32_t n = 0; n < t->place_count; n++) {
		if (t->places[n].id == id && t->places[n].state == PLACE_RESTS) {
			t->places[n].state = PLACE_DUE;
			worker_wake(&fs->lock_sender);
		}
	}
}

/* --- sending them on --- */

void lock_queue_note_change(struct fs *fs, uint64_t id)
{
	mutex_lock(&fs->coherence->locks->mutex);
	revise(fs, id, NULL);
	mutex_unlock(&fs->coherence->locks->mutex);
}

bool lock_queue_receive(struct fs *fs, struct bytes callback)
{
	struct lock_table *t = fs->coherence->locks;
	struct reader r = reader_of(callback.p, callback.len);
	struct lock_place place = {.state = PLACE_ARRIVED}, *p = &place;

	(void)reader_u8(&r);
	place.id = reader_le64(&r);
	mutex_lock(&t->mutex);
	if (t->heirs[place.id % HEIRS].id == place.id) /* the queue is back */
		t->heirs[place.id % HEIRS].id = 0;
	while (p && !r.bad && r.off < r.len) {
		place.ticket = reader_le64(&r);
		place.want.session = reader_le64(&r);
		place.want.owner = reader_le64(&r);
		place.want.start = reader_le64(&r);
		place.want.end = reader_le64(&r);
		place.want.flock = reader_u8(&r);
		place.want.write = reader_u8(&r);
		r.bad |= !place.want.session;
		if (!r.bad && (p = add_place(fs, &place)))
			p->state = PLACE_ARRIVED;
	}
	worker_wake(&fs->lock_sender);
	mutex_unlock(&t->mutex);
	return p && !r.bad;
}

/* Returns how many of the places that session has taken. */
static uint32_t send_places(struct fs *fs, uint64_t to, const struct lock_place *v, uint32_t count)
{
	uint8_t b[REPLICA_CALLBACK_MAX], is_taken = false;
	struct writer w = writer_of(b, sizeof b);
	uint32_t n = 0;

	writer_u8(&w, CALLBACK_PLACES);
	writer_le64(&w, v->id);
	for (; n < count && w.len + PLACE_LEN <= sizeof b; n++) {
		writer_le64(&w, v[n].ticket);
		writer_le64(&w, v[n].want.session);
		writer_le64(&w, v[n].want.owner);
		writer_le64(&w, v[n].want.start);
		writer_le64(&w, v[n].want.end);
		writer_u8(&w, v[n].want.flock);
		writer_u8(&w, v[n].want.write);
	}
	if (replica_feature_level(fs->replica) < LOCK_PLACES_LEVEL ||
	    replica_ask(fs->replica, to, bytes_of(b, w.len), 0, &is_taken) || !is_taken)
		return 0;
	return n < count ? n + send_places(fs, to, v + n, count - n) : n;
}

/* It needs the mutex.  False: the request has ended. */
static bool give_turn(struct lock_table *t, const struct lock_place *p)
{
	struct lock_wait *w = LIST_FIRST(&t->waits);

	while (w && w->place.ticket != p->ticket)
		w = LIST_NEXT(w, link);
	if (w) {
		w->has_turn = w->is_woken = true;
		cond_signal(&w->woken);
	}
	return w;
}

/* These places have the same holder, or none, and are in order. */
static void pass_on(struct fs *fs, const struct lock_place *v, uint32_t count)
{
	struct lock_table *t = fs->coherence->locks;
	struct lock_heir *heir = &t->heirs[v->id % HEIRS];
	uint64_t ahead, to;
	uint32_t sent;

	mutex_lock(&t->mutex);
	ahead = heir->id == v->id ? heir->session : 0;
	mutex_unlock(&t->mutex);
	to = v->holder ? v->holder : ahead ? ahead : v->want.session;
	sent = to == fs->session ? 0 : send_places(fs, to, v, count);
	mutex_lock(&t->mutex);
	if (ahead)
		heir->id = 0;
	for (uint32_t n = 0; n < sent; n++)
		remove_place(t, &v[n]);
	if (!v->holder && !ahead && sent)
		*heir = (struct lock_heir){v->id, to};
	else if (!v->holder && !sent && (to != fs->session || !give_turn(t, v)))
		revise(fs, v->id, ahead ? NULL : v);
	mutex_unlock(&t->mutex);
}

/* Copy the places of a file that has a due one.  *has_arrived: one is from another mount. */
static uint32_t take_due(struct lock_table *t, struct lock_place **out, bool *has_arrived)
{
	uint32_t count = 0, due = 0;

	mutex_lock(&t->mutex);
	while (due < t->place_count && t->places[due].state == PLACE_RESTS)
		due++;
	*out = due < t->place_count ? calloc(t->place_count, sizeof **out) : NULL;
	for (uint32_t n = 0; *out && n < t->place_count; n++) {
		if (t->places[n].id != t->places[due].id)
			continue;
		*has_arrived |= t->places[n].state == PLACE_ARRIVED;
		t->places[n].state = PLACE_RESTS;
		(*out)[count++] = t->places[n];
	}
	mutex_unlock(&t->mutex);
	return count;
}

static int by_holder_and_ticket(const void *left, const void *right)
{
	const struct lock_place *a = left, *b = right;

	if (a->holder != b->holder)
		return a->holder < b->holder ? -1 : 1;
	return (a->ticket > b->ticket) - (a->ticket < b->ticket);
}

uint32_t lock_queue_step(void *arg, bool timed_out)
{
	struct fs *fs = arg;
	struct object_lock there;
	struct lock_place *v;
	bool has_arrived = false;
	const uint32_t count = take_due(fs->coherence->locks, &v, &has_arrived);

	(void)timed_out;
	/* Two mounts that saw different holders would send the places to and fro. */
	if (count && replica_has_leader(fs->replica) &&
	    !(has_arrived && replica_barrier(fs->replica))) {
		for (uint32_t n = 0; n < count; n++)
			v[n].holder =
				lock_meets(fs, v->id, &v[n].want, &there) == LOCK_MEETS_PROGRAM
					? there.session
					: 0;
		qsort(v, count, sizeof *v, by_holder_and_ticket);
		for (uint32_t first = 0, end = 0; first < count; first = end) {
			while (end < count && v[end].holder == v[first].holder)
				end++;
			pass_on(fs, v + first, end - first);
		}
	}
	free(v);
	return count ? 0 : WORKER_IDLE;
}

/* --- waiting --- */

bool lock_queue_exists(struct fs *fs, uint64_t id)
{
	struct lock_table *t = fs->coherence->locks;
	bool exists;

	mutex_lock(&t->mutex);
	exists = t->heirs[id % HEIRS].id == id;
	for (uint32_t n = 0; n < t->place_count; n++)
		exists |= t->places[n].id == id;
	mutex_unlock(&t->mutex);
	return exists;
}

void lock_wait_begin(struct fs *fs, struct lock_wait *w, struct inode *i,
		     const struct object_lock *want)
{
	const uint64_t ticket = replica_last_index(fs->replica) << 16;
	struct lock_table *t = fs->coherence->locks;

	*w = (struct lock_wait){.inode = i,
				.place = {.id = i->id, .want = *want, .state = PLACE_DUE},
				.listed.id = i->id,
				.foreign_changes = i->foreign_changes};
	w->place.want.session = fs->session;
	cond_init(&w->woken);
	(void)wait_sleep(fs, &w->listed, NULL, 0);
	i->lock_sleepers++;
	mutex_lock(&t->mutex);
	w->place.ticket = t->ticket = ticket > t->ticket ? ticket : t->ticket + 1;
	LIST_INSERT_HEAD(&t->waits, w, link);
	mutex_unlock(&t->mutex);
}

/* A refresh after each commit would cost as much as there are waiters, so it happens only here. */
static void catch_up(struct fs *fs, struct lock_wait *w)
{
	const uint32_t changes = w->inode->foreign_changes;

	if (changes != w->foreign_changes && w->inode->readable_handles)
		(void)notify_refresh(fs, w->inode);
	w->foreign_changes = changes;
}

bool lock_wait_has_turn(struct fs *fs, struct lock_wait *w)
{
	struct lock_table *t = fs->coherence->locks;
	const bool has_tried = w->has_tried, is_due = w->due_ms && fs_now_ms(fs) >= w->due_ms;
	struct object_lock there;
	const enum lock_rival rival =
		has_tried || is_due ? lock_meets(fs, w->place.id, &w->place.want, &there) : 0;

	if (is_due) {
		w->listed.holder = rival ? there.session : 0;
		w->listed.pid = rival == LOCK_MEETS_PROGRAM ? there.pid : 0;
		catch_up(fs, w);
	}
	mutex_lock(&t->mutex);
	w->has_tried = !has_tried && (w->has_turn || (is_due && rival != LOCK_MEETS_PROGRAM));
	w->has_turn = false;
	if (has_tried && rival == LOCK_MEETS_CAPABILITY) { /* it gives way only when it is asked */
		revise(fs, w->place.id, &w->place);
		w->due_ms = fs_now_ms(fs) + ASK_MAPPING_MS;
	} else if (!w->has_tried && (has_tried || is_due || !w->due_ms)) {
		struct lock_place place = w->place;

		place.want.write |= w->lets_writers_pass;
		(void)add_place(fs, &place);
		if (has_tried)
			revise(fs, w->place.id, NULL);
		w->due_ms = fs_now_ms(fs) + RENEW_MS;
	}
	mutex_unlock(&t->mutex);
	return w->has_tried;
}

void lock_wait_sleep(struct fs *fs, struct lock_wait *w, uint32_t most_ms)
{
	struct mutex *mutex = &fs->coherence->locks->mutex;
	const uint64_t now_ms = fs_now_ms(fs), left_ms = w->due_ms - now_ms;

	mutex_lock(mutex);
	if (!w->is_woken && now_ms < w->due_ms)
		(void)cond_wait_ms(&w->woken, mutex,
				   left_ms < most_ms ? (uint32_t)left_ms : most_ms);
	w->is_woken = false;
	mutex_unlock(mutex);
}

void lock_wait_wake(struct fs *fs, struct lock_wait *w)
{
	mutex_lock(&fs->coherence->locks->mutex);
	w->is_woken = true;
	cond_signal(&w->woken);
	mutex_unlock(&fs->coherence->locks->mutex);
}

void lock_wait_end(struct fs *fs, struct lock_wait *w)
{
	mutex_lock(&fs->coherence->locks->mutex);
	LIST_REMOVE(w, link);
	revise(fs, w->place.id, &w->place);
	mutex_unlock(&fs->coherence->locks->mutex);
	cond_fini(&w->woken);
	(void)wait_end(fs, &w->listed);
	w->inode->lock_sleepers--;
	catch_up(fs, w);
}
