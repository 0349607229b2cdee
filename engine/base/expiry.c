#include "engine/base/expiry.h"

#include "engine/base/array.h"
#include "engine/base/bytes.h"
#include "engine/base/checksum.h"
#include "engine/base/thread.h"

#include <stdatomic.h>
#include <stdlib.h>

#define NS_PER_S INT64_C(1000000000)
/* Nobody reports that an item is gone, so a timer is forgotten when it is no longer asked about. */
#define FORGET_RUNNING_NS (86400 * NS_PER_S)
#define FORGET_DUE_NS (3600 * NS_PER_S)
#define FORGET_CROWDED_NS (300 * NS_PER_S) /* at the earliest, if there is no space for others */

#define SERVICE_NS (3 * NS_PER_S) /* for which one expiry_note_service lets the timers run */

#define FILE_VERSION 1u
#define FILE_FIXED 12u
#define TIMER_LEN 24u

/* began_ns is a time of usable_ns, modulo 2^64, and the others are of running_ns. */
struct timer {
	uint64_t key, began_ns, asked_ns, forget_ns;
	enum expiry_kind kind; /* EXPIRY_KINDS until it is asked about */
};

struct expiry {
	struct env *env;
	_Atomic uint64_t majority_ns; /* its time minus the monotonic clock; 0: unknown */
	_Atomic uint64_t disputed_ns; /* likewise */
	struct mutex mutex;
	struct timer *timer GUARDED_BY(mutex); /* sorted by key */
	size_t count GUARDED_BY(mutex);
	size_t cap GUARDED_BY(mutex);
	uint64_t pruned_ns GUARDED_BY(mutex);
	uint64_t serves_until_ns GUARDED_BY(mutex); /* monotonic; 0: always */
	uint64_t downtime_ns GUARDED_BY(mutex);
	uint32_t suspended GUARDED_BY(mutex);
	uint64_t suspended_at_ns GUARDED_BY(mutex);
	uint64_t unusable_ns[EXPIRY_KINDS] GUARDED_BY(mutex); /* up to that time */
};

struct expiry *expiry_new(struct env *env)
{
	struct expiry *e = calloc(1, sizeof *e);

	if (!e)
		return NULL;
	e->env = env;
	mutex_init(&e->mutex);
	return e;
}

void expiry_free(struct expiry *e)
{
	if (!e)
		return;
	mutex_lock(&e->mutex);
	free(e->timer);
	mutex_unlock(&e->mutex);
	mutex_fini(&e->mutex);
	free(e);
}

static uint64_t mono_ns(const struct expiry *e)
{
	return e->env->ops->now_mono_ns(e->env);
}

void expiry_set_majority_time(struct expiry *e, uint64_t now_ns)
{
	e->majority_ns = now_ns - mono_ns(e);
}

void expiry_set_disputed(struct expiry *e, uint64_t latest_ns)
{
	e->disputed_ns = latest_ns ? latest_ns - mono_ns(e) : 0;
}

uint64_t expiry_majority_ns(struct expiry *e)
{
	const uint64_t offset = e->majority_ns;

	return offset ? offset + mono_ns(e) : e->env->ops->now_real_ns(e->env);
}

uint64_t expiry_now_ns(struct expiry *e)
{
	const uint64_t own = e->env->ops->now_real_ns(e->env), majority = expiry_majority_ns(e);
	const uint64_t skew = own > majority ? own - majority : majority - own;

	return skew < EXPIRY_SKEW_S * NS_PER_S ? own : majority;
}

uint64_t expiry_choose_date(uint64_t own_ns, uint64_t majority_ns)
{
	return own_ns - majority_ns < EXPIRY_AGREE_NS ? own_ns : majority_ns;
}

uint64_t expiry_date_ns(struct expiry *e)
{
	const uint64_t disputed = e->disputed_ns, offset = disputed ? disputed : e->majority_ns;
	const uint64_t own = e->env->ops->now_real_ns(e->env);

	return offset ? expiry_choose_date(own, offset + mono_ns(e)) : own;
}

static uint64_t unserved_ns(const struct expiry *e, uint64_t mono) REQUIRES(e->mutex)
{
	return e->serves_until_ns && e->serves_until_ns < mono ? mono - e->serves_until_ns : 0;
}

static uint64_t running_ns(const struct expiry *e) REQUIRES(e->mutex)
{
	const uint64_t now = mono_ns(e);

	return now - unserved_ns(e, now) - e->downtime_ns;
}

void expiry_note_service(struct expiry *e)
{
	uint64_t now;

	mutex_lock(&e->mutex);
	now = mono_ns(e);
	e->downtime_ns += unserved_ns(e, now);
	e->serves_until_ns = now + SERVICE_NS;
	mutex_unlock(&e->mutex);
}

/* The clock by which items of a kind age, at the running time `now`. */
static uint64_t usable_ns(const struct expiry *e, enum expiry_kind kind, uint64_t now)
	REQUIRES(e->mutex)
{
	if (kind == EXPIRY_KINDS)
		return 0;
	return (e->suspended & 1u << kind ? e->suspended_at_ns : now) - e->unusable_ns[kind];
}

static uint64_t age_ns(const struct expiry *e, const struct timer *t, uint64_t now)
	REQUIRES(e->mutex)
{
	return usable_ns(e, t->kind, now) - t->began_ns;
}

void expiry_suspend(struct expiry *e, uint32_t kinds)
{
	uint64_t now;

	mutex_lock(&e->mutex);
	now = running_ns(e);
	for (enum expiry_kind kind = 0; kind < EXPIRY_KINDS; kind++)
		e->unusable_ns[kind] = now - usable_ns(e, kind, now);
	e->suspended = kinds;
	e->suspended_at_ns = now;
	mutex_unlock(&e->mutex);
}

/* Forget the timers that are due for that, and those not asked about for over idle_ns. */
static void prune(struct expiry *e, uint64_t now, uint64_t idle_ns) REQUIRES(e->mutex)
{
	size_t kept = 0;

	for (size_t i = 0; i < e->count; i++)
		if (e->timer[i].forget_ns > now && now - e->timer[i].asked_ns <= idle_ns)
			e->timer[kept++] = e->timer[i];
	e->count = kept;
	e->pruned_ns = now;
}

/* The items that were asked about least recently are the likeliest to be gone. */
static void make_space(struct expiry *e, uint64_t now) REQUIRES(e->mutex)
{
	uint64_t longest_ns = 2 * FORGET_CROWDED_NS;

	for (size_t i = 0; i < e->count; i++)
		if (now - e->timer[i].asked_ns > longest_ns)
			longest_ns = now - e->timer[i].asked_ns;
	prune(e, now, longest_ns / 2);
}

/* Of the first timer whose key is not lower. */
static size_t position_of(const struct expiry *e, uint64_t key) REQUIRES(e->mutex)
{
	size_t at = 0;

	for (size_t end = e->count; at < end;) {
		const size_t middle = (at + end) / 2;

		if (e->timer[middle].key < key)
			at = middle + 1;
		else
			end = middle;
	}
	return at;
}

/* NULL: there is no space for another timer. */
static struct timer *find_or_start(struct expiry *e, uint64_t key, uint64_t now) REQUIRES(e->mutex)
{
	size_t at = position_of(e, key);

	if (at < e->count && e->timer[at].key == key)
		return &e->timer[at];
	if (e->count == EXPIRY_TIMERS_MAX && now - e->pruned_ns >= NS_PER_S) {
		make_space(e, now);
		at = position_of(e, key);
	}
	if (e->count == EXPIRY_TIMERS_MAX || !array_reserve(e->timer, e->cap, e->count + 1))
		return NULL;
	memmove(e->timer + at + 1, e->timer + at, (e->count++ - at) * sizeof *e->timer);
	e->timer[at] = (struct timer){.key = key, .asked_ns = now, .kind = EXPIRY_KINDS};
	return &e->timer[at];
}

bool expiry_is_due(struct expiry *e, enum expiry_kind kind, uint64_t id, uint64_t stamp_ns,
		   uint64_t lifetime_ns)
{
	const uint64_t agreed = expiry_now_ns(e);
	bool due = stamp_ns > agreed || agreed - stamp_ns >= lifetime_ns;
	uint8_t item[17] = {(uint8_t)kind};
	struct timer *t;
	uint64_t now, age;

	put_le64(item + 1, id);
	put_le64(item + 9, stamp_ns);
	mutex_lock(&e->mutex);
	now = running_ns(e);
	t = find_or_start(e, checksum_xxh3(item, sizeof item), now);
	age = t ? age_ns(e, t, now) : 0;
	due = due && age >= lifetime_ns && !(e->suspended & 1u << kind);
	if (t) {
		t->kind = kind;
		t->asked_ns = now;
		t->began_ns = usable_ns(e, kind, now) - age;
		t->forget_ns = now + (due ? FORGET_DUE_NS : lifetime_ns + FORGET_RUNNING_NS);
	}
	mutex_unlock(&e->mutex);
	return due;
}

static enum vs_err resume(struct expiry *e, const uint8_t *file, size_t len)
{
	uint64_t now;

	if (len % TIMER_LEN != FILE_FIXED || get_le32(file) != FILE_VERSION ||
	    get_le64(file + len - 8) != checksum_xxh3(file, len - 8))
		return VS_ERR_CORRUPT_VALUE;
	mutex_lock(&e->mutex);
	now = running_ns(e);
	for (const uint8_t *p = file + 4; p < file + len - 8; p += TIMER_LEN) {
		struct timer *t = find_or_start(e, get_le64(p), now);

		if (t && get_le64(p + 8) >= age_ns(e, t, now)) {
			t->began_ns = usable_ns(e, t->kind, now) - get_le64(p + 8);
			t->forget_ns = now + get_le64(p + 16);
		}
	}
	mutex_unlock(&e->mutex);
	return VS_OK;
}

enum vs_err expiry_load(struct expiry *e)
{
	size_t len = FILE_FIXED + (size_t)EXPIRY_TIMERS_MAX * TIMER_LEN;
	struct env_file *f;
	uint8_t *file;
	enum vs_err err = e->env->ops->open(e->env, EXPIRY_FILE, ENV_READ, &f);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	file = malloc(len);
	err = file ? e->env->ops->pread(f, file, len, 0, &len) : VS_ERR_NOMEM;
	e->env->ops->close(f);
	if (!err)
		err = resume(e, file, len);
	free(file);
	return err;
}

enum vs_err expiry_save(struct expiry *e)
{
	enum vs_err err = VS_OK;
	uint8_t *file;
	uint64_t now;
	size_t len;
	bool any;

	mutex_lock(&e->mutex);
	now = running_ns(e);
	any = e->count;
	prune(e, now, UINT64_MAX);
	len = FILE_FIXED + e->count * TIMER_LEN;
	file = malloc(len);
	for (size_t i = 0; file && i < e->count; i++) {
		uint8_t *p = file + 4 + i * TIMER_LEN;

		put_le64(p, e->timer[i].key);
		put_le64(p + 8, age_ns(e, &e->timer[i], now));
		put_le64(p + 16, e->timer[i].forget_ns - now);
	}
	mutex_unlock(&e->mutex);
	if (!file)
		return VS_ERR_NOMEM;
	put_le32(file, FILE_VERSION);
	put_le64(file + len - 8, checksum_xxh3(file, len - 8));
	if (any)
		err = env_replace_file(e->env, EXPIRY_FILE, &(struct iovec){file, len}, 1);
	free(file);
	return err;
}
