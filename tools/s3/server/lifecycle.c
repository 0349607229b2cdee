#include "tools/s3/server/lifecycle.h"

#include "tools/common/logfile.h"
#include "tools/s3/server/lifecycle_versions.h"
#include "tools/s3/server/upload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SECOND_NS INT64_C(1000000000)
#define STEP_MS (LIFECYCLE_DAY_S < 50 ? LIFECYCLE_DAY_S * 100u : 5000u)
#define BATCH_MAX 128u
#define SETTLED_DAYS 30 /* so that a node which runs for an hour a day has one */
/* The other walks have the numbers of their rules. */
#define UPLOADS_WALK UINT32_MAX
#define CONFIRMATION (UINT32_MAX - 1) /* no walk: its time is when the rules were set */
#define VERSIONS_WALK (1u << 16)      /* added to the number, because the period differs */

/* --- for requests too --- */

static uint64_t hash_of(const struct text *document)
{
	return checksum_xxh3(text_string(document), document->len);
}

enum vs_err lifecycle_load(struct actor *a, uint64_t bucket, struct lifecycle *out)
{
	struct text document = {0}, why = {0};
	enum vs_err err = buckets_get(a->fs, bucket, BUCKET_LIFECYCLE, &document, &out->author);

	out->rules = (struct lifecycle_rules){.count = 0};
	out->schedule =
		(struct schedule){replica_keyspace(actor_replica(a)), bucket, hash_of(&document)};
	/* What a later release has stored is left to that. */
	if (!err && document.len && lifecycle_rules_parse(text_bytes(&document), &out->rules, &why))
		lifecycle_rules_fini(&out->rules);
	text_fini(&document);
	text_fini(&why);
	return err;
}

void lifecycle_fini(struct lifecycle *l)
{
	lifecycle_rules_fini(&l->rules);
}

/* One wrong clock deletes nothing, be it this node's.  Call after a barrier. */
static int64_t time_s(struct actor *a)
{
	struct keyspace *keys = replica_keyspace(actor_replica(a));
	const uint64_t agreed_ns = keyspace_agreed_ns(keys);
	const uint64_t majority_ns =
		keyspace_expiry(keys) ? expiry_majority_ns(keyspace_expiry(keys)) : agreed_ns;

	return (int64_t)(agreed_ns < majority_ns ? agreed_ns : majority_ns) / SECOND_NS;
}

enum vs_err lifecycle_confirm_time(struct actor *a, uint64_t bucket)
{
	const int64_t now_s = time_s(a);
	struct lifecycle l;
	enum vs_err err = lifecycle_load(a, bucket, &l);

	if (!err)
		err = schedule_set_walk(&l.schedule, CONFIRMATION, now_s, now_s);
	lifecycle_fini(&l);
	return err;
}

void lifecycle_log(struct access_log *log, const struct objects *o, const char *operation,
		   const char *key, const char *version)
{
	if (log)
		access_log_write(log, &(struct access_record){.bucket = o->name,
							      .key = key,
							      .version = version,
							      .requester = "(lifecycle)",
							      .operation = operation,
							      .time_s = time_s(o->actor),
							      .owner = o->dir.uid,
							      .object_bytes = ACCESS_LOG_UNKNOWN,
							      .total_ms = ACCESS_LOG_UNKNOWN});
}

static int64_t later(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

/*
 * Last-Modified counts writes and renames, but hides a date that lies in the future.  A touch
 * counts too.  Programs can set any mtime, so that counts only up to the ctime.
 */
struct lifecycle_object lifecycle_object_of(const char *key, const char *tags,
					    const struct version *v)
{
	const struct files_attr *attr = &v->attr;
	int64_t changed_ns =
		later(v->modified_ns,
		      attr->mtime_ns < attr->ctime_ns ? attr->mtime_ns : attr->ctime_ns);

	if (S_ISREG(attr->mode))
		changed_ns = later(changed_ns, attr->date.time_ns);
	return (struct lifecycle_object){key, tags, attr->size, changed_ns / SECOND_NS};
}

/* --- the work on one bucket --- */

struct run {
	struct actor *actor; /* it is privileged, except while it deletes */
	const char *name;
	struct lifecycle lifecycle;
	struct objects objects;
	struct access_log *log;
	int64_t now_s;
	int64_t limit_s; /* what is due by then is deleted */
	uint64_t deleted, aborted, refused;
	enum vs_err err;    /* of a callback */
	uint64_t passed;    /* over by the present walk */
	bool is_unrecorded; /* the disk was too full for the schedule */
	/* The batch: the objects at hand, and what becomes of them.  The arrays are not cleared. */
	uint32_t count;
	struct schedule_entry entry[BATCH_MAX], scheduled[BATCH_MAX];
	struct version version[BATCH_MAX];
	struct change change[BATCH_MAX];
	enum vs_err outcome[BATCH_MAX];
};

static int64_t tomorrow_s(const struct run *r)
{
	return lifecycle_period_end_s(r->now_s, 0);
}

/* Call before each batch.  VS_ERR_STALE: the rules have changed, or must not be applied now. */
static enum vs_err VS_MUST_USE confirm_rules(struct run *r)
{
	const struct schedule *s = &r->lifecycle.schedule;
	struct actor *a = r->actor;
	struct text document = {0};
	struct files_attr dir = {.id = 0};
	enum vs_err err = actor_yield(a);

	if (!err)
		err = files_catch_up(a->fs);
	if (!err)
		err = buckets_find(a->fs, r->name, &dir);
	if (!err)
		err = buckets_get(a->fs, dir.id, BUCKET_LIFECYCLE, &document, &r->lifecycle.author);
	if (err == VS_ERR_NOENT ||
	    (!err && (dir.id != s->bucket || hash_of(&document) != s->rules_hash ||
		      !replica_may_discard(actor_replica(a)))))
		err = VS_ERR_STALE;
	if (!err)
		err = objects_load(a, r->name, &dir, &r->objects);
	text_fini(&document);
	return err;
}

static void act_as_author(struct run *r)
{
	const struct bucket_author *author = &r->lifecycle.author;

	actor_become(r->actor, author->uid, author->gid, &author->groups);
	r->actor->privileged = false;
}

/* Set when object n of the batch expires by these rules. */
static enum vs_err VS_MUST_USE judge_file(struct run *r, const struct lifecycle_rules *rules,
					  uint32_t n)
{
	char tags[VFS_PLACE_XATTR_MAX + 1] = "";
	const struct lifecycle_object object =
		lifecycle_object_of(r->entry[n].key, tags, &r->version[n]);
	const struct lifecycle_rule *first;
	const enum vs_err err = meta_load_tags(r->actor, r->version[n].attr.id, tags);

	r->entry[n].due_s =
		err ? LIFECYCLE_NEVER : lifecycle_rules_expiry_s(rules, &object, &first);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* The same for the versions of its key.  Those that are due are deleted at once. */
static enum vs_err VS_MUST_USE judge_versions(struct run *r, const struct lifecycle_rules *rules,
					      uint32_t n)
{
	struct key_expiry e = {.objects = &r->objects,
			       .rules = rules,
			       .log = r->log,
			       .key = r->entry[n].key,
			       .limit_s = r->limit_s};
	enum vs_err err;

	act_as_author(r);
	err = lifecycle_versions_expire(&e);
	r->actor->privileged = true;
	r->entry[n].due_s = e.due_s;
	r->deleted += e.deleted;
	r->refused += e.refused;
	return err;
}

static enum vs_err VS_MUST_USE judge(struct run *r, const struct lifecycle_rules *rules, uint32_t n)
{
	return objects_are_files(&r->objects) ? judge_file(r, rules, n)
					      : judge_versions(r, rules, n);
}

/* What is being written or has changed is judged again tomorrow, and what is refused by a walk. */
static enum vs_err VS_MUST_USE delete_due(struct run *r)
{
	uint32_t due[BATCH_MAX], count = 0;
	enum vs_err err;

	for (uint32_t n = 0; n < r->count; n++) {
		if (r->entry[n].due_s > r->limit_s)
			continue;
		r->change[count] = (struct change){.bucket = bytes_text(r->name),
						   .key = bytes_text(r->entry[n].key),
						   .if_match = r->version[n].etag,
						   .if_same = &r->version[n].attr};
		due[count++] = n;
	}
	act_as_author(r);
	err = change_delete_many(r->actor, r->change, count, r->outcome);
	r->actor->privileged = true;
	for (uint32_t n = 0; n < count && !err; n++) {
		const enum vs_err outcome = r->outcome[n];
		const bool is_refused = outcome == VS_ERR_ACCES || outcome == VS_ERR_PERM;

		if (!outcome)
			lifecycle_log(r->log, &r->objects, "S3.EXPIRE.OBJECT", r->entry[due[n]].key,
				      NULL);
		r->deleted += !outcome;
		r->refused += is_refused;
		r->passed += is_refused;
		r->entry[due[n]].due_s = !outcome || outcome == VS_ERR_NOENT || is_refused
						 ? LIFECYCLE_NEVER
						 : tomorrow_s(r);
	}
	return err;
}

/* Delete the objects of the batch that are due, and schedule the others. */
static enum vs_err VS_MUST_USE settle(struct run *r)
{
	uint32_t count = 0;
	enum vs_err err = delete_due(r);

	for (uint32_t n = 0; n < r->count && !err; n++)
		if (r->entry[n].due_s != LIFECYCLE_NEVER)
			r->entry[count++] = r->entry[n];
	if (!err)
		err = schedule_add(&r->lifecycle.schedule, r->entry, count);
	r->is_unrecorded |= err == VS_ERR_NOSPC; /* expiry must go on, to make room */
	return err == VS_ERR_NOSPC ? VS_OK : err;
}

/* --- the objects whose time has come --- */

/* VS_ERR_NOENT: there is no such object. */
static enum vs_err VS_MUST_USE find_version(struct run *r, const char *key, struct version *out)
{
	const enum vs_err err = r->objects.ops->find(&r->objects, bytes_text(key), NULL, out);

	return err && vs_err_class(err) == VS_CLASS_USER ? VS_ERR_NOENT : err;
}

/* VS_ERR_END: nothing is due. */
static enum vs_err VS_MUST_USE expire_scheduled(struct run *r)
{
	const struct schedule *s = &r->lifecycle.schedule;
	uint32_t count;
	enum vs_err err = schedule_read_due(s, r->limit_s, r->scheduled, BATCH_MAX, &count);

	if (err || !count)
		return err ? err : VS_ERR_END;
	err = confirm_rules(r);
	r->count = 0;
	for (uint32_t n = 0; n < count && !err; n++) {
		r->entry[r->count] = r->scheduled[n];
		err = find_version(r, r->scheduled[n].key, &r->version[r->count]);
		if (!err)
			err = judge(r, &r->lifecycle.rules, r->count++);
		else if (err == VS_ERR_NOENT)
			err = VS_OK;
	}
	if (!err)
		err = settle(r);
	return err ? err : schedule_remove(s, r->scheduled, count);
}

/* --- walks --- */

static void take_listed(void *arg, struct bytes key, const struct version *version)
{
	struct run *r = arg;

	vs_assert(version && r->count < BATCH_MAX);
	memcpy(r->entry[r->count].key, key.p, key.len + 1);
	r->version[r->count++] = *version;
}

/* List the objects after a key into the batch, and advance that key.  *more: others follow. */
static enum vs_err VS_MUST_USE list_batch(struct run *r, struct bytes prefix, struct text *after,
					  bool *more)
{
	struct text obstacle = {0};
	const struct listing_query q = {.bucket = r->lifecycle.schedule.bucket,
					.prefix = prefix,
					.delimiter = bytes_text(""),
					.after = text_bytes(after),
					.max = BATCH_MAX,
					.each = take_listed,
					.arg = r,
					.obstacle = &obstacle,
					.scope = LISTING_LATEST};
	enum vs_err err;

	r->count = 0;
	err = r->objects.ops->list(&r->objects, &q, more);
	if (err == VS_ERR_NAMETOOLONG) { /* such a path is no key, nor is any below it */
		after->len = 0;
		text_add(after, text_bytes(&obstacle));
		if (path_names_dir(text_bytes(after)))
			after->p[after->len - 1] = '/' + 1;
		after->bad |= obstacle.bad;
	} else if (r->count) {
		after->len = 0;
		text_put(after, r->entry[r->count - 1].key);
	}
	text_fini(&obstacle);
	/* What a rename has hidden is new under its name, and the next walk is in time for it. */
	if (err == VS_ERR_CHANGED || err == VS_ERR_NAMETOOLONG)
		*more = true;
	else if (err == VS_ERR_NOTDIR || err == VS_ERR_ILSEQ) /* no key can have the prefix */
		*more = false;
	else if (err)
		return err;
	return after->bad ? VS_ERR_NOMEM : VS_OK;
}

/* The least age at which the rule deletes anything. */
static int64_t period_days(const struct run *r, const struct lifecycle_rule *rule)
{
	const bool has_expiration = rule->days || rule->date_s != LIFECYCLE_NEVER;

	if (objects_are_files(&r->objects))
		return rule->days;
	if (rule->newer_versions || lifecycle_rule_removes_markers(rule))
		return 0;
	return rule->noncurrent_days && (!has_expiration || rule->noncurrent_days < rule->days)
		       ? rule->noncurrent_days
		       : rule->days;
}

static enum vs_err VS_MUST_USE walk_objects(struct run *r, uint32_t number)
{
	const struct lifecycle_rules only = {
		.count = 1, .rule = &r->lifecycle.rules.rule[number % VERSIONS_WALK]};
	struct text after = {0};
	enum vs_err err = VS_OK;
	int64_t next_s;

	r->passed = 0;
	r->is_unrecorded = false;
	for (bool more = true; more && !err;) {
		err = confirm_rules(r);
		if (!err)
			err = list_batch(r, text_bytes(&only.rule->prefix), &after, &more);
		for (uint32_t n = 0; n < r->count && !err; n++) {
			err = judge(r, &only, n);
			r->passed += r->entry[n].due_s == LIFECYCLE_NEVER;
		}
		if (!err)
			err = settle(r);
	}
	text_fini(&after);
	next_s = lifecycle_period_end_s(r->now_s,
					period_days(r, only.rule) +
						(int64_t)(r->passed / LIFECYCLE_PASSED_PER_DAY));
	return err ? err
		   : schedule_set_walk(&r->lifecycle.schedule, number, r->now_s,
				       r->is_unrecorded ? tomorrow_s(r) : next_s);
}

static void abort_if_due(void *arg, const struct upload *u)
{
	struct run *r = arg;
	const struct lifecycle_rules *rules = &r->lifecycle.rules;
	bool is_due = false;
	enum vs_err err;

	for (uint32_t n = 0; n < rules->count; n++)
		is_due |= lifecycle_rule_abort_s(&rules->rule[n], u->key,
						 u->dir.btime_ns / SECOND_NS) <= r->limit_s;
	if (!is_due || r->err)
		return;
	act_as_author(r);
	err = upload_may_abort(r->actor, u);
	if (!err)
		err = upload_end(r->actor, u);
	r->actor->privileged = true;
	r->aborted += !err;
	if (!err)
		lifecycle_log(r->log, &r->objects, "S3.DELETE.UPLOAD", u->key, NULL);
	if (err == VS_ERR_ACCES || err == VS_ERR_PERM)
		r->refused++;
	else if (err != VS_ERR_NOENT)
		r->err = err;
}

/* upload_sweep deletes their parts. */
static enum vs_err VS_MUST_USE walk_uploads(struct run *r)
{
	enum vs_err err = confirm_rules(r);

	if (!err)
		err = upload_each(r->actor, r->lifecycle.schedule.bucket, abort_if_due, r);
	if (err || (err = r->err))
		return err;
	return schedule_set_walk(&r->lifecycle.schedule, UPLOADS_WALK, r->now_s,
				 lifecycle_period_end_s(r->limit_s, 0));
}

static enum vs_err VS_MUST_USE walk_if_due(struct run *r, uint32_t number)
{
	int64_t due_s;
	const enum vs_err err = schedule_get_walk(&r->lifecycle.schedule, number, r->now_s, &due_s);

	if (err || due_s > (number == UPLOADS_WALK ? r->limit_s : r->now_s))
		return err;
	return number == UPLOADS_WALK ? walk_uploads(r) : walk_objects(r, number);
}

static enum vs_err VS_MUST_USE apply_rules(struct run *r)
{
	const struct lifecycle_rules *rules = &r->lifecycle.rules;
	const bool is_versioned = !objects_are_files(&r->objects);
	bool aborts_uploads = false;
	enum vs_err err;

	do
		err = expire_scheduled(r);
	while (!err);
	if (err == VS_ERR_END)
		err = VS_OK;
	for (uint32_t n = 0; n < rules->count && !err; n++) {
		const struct lifecycle_rule *rule = &rules->rule[n];
		const bool is_about_versions =
			is_versioned && (lifecycle_rule_has_noncurrent(rule) ||
					 lifecycle_rule_removes_markers(rule));

		aborts_uploads |= rule->is_enabled && rule->upload_days;
		if (rule->is_enabled &&
		    (rule->days || rule->date_s <= r->now_s || is_about_versions))
			err = walk_if_due(r, is_versioned ? VERSIONS_WALK + n : n);
	}
	return err || !aborts_uploads ? err : walk_if_due(r, UPLOADS_WALK);
}

/* --- all buckets --- */

/* Each day has a timer, of a kind that an outage of the tier does not stop, and no object's id. */
static enum vs_err VS_MUST_USE read_time(struct lifecycle_worker *w)
{
	struct keyspace *keys = replica_keyspace(actor_replica(&w->actor));
	const enum vs_err err = files_catch_up(w->actor.fs);
	int64_t today;

	if (err)
		return err;
	w->now_s = time_s(&w->actor);
	w->settled_s = 0;
	today = w->now_s / LIFECYCLE_DAY_S;
	for (int64_t day = today - SETTLED_DAYS; day <= today + 1; day++)
		if (keyspace_has_expired(keys, EXPIRY_STAGING, ~(uint64_t)day, 0,
					 LIFECYCLE_DAY_S * SECOND_NS / 2))
			w->settled_s = (day + 1) * LIFECYCLE_DAY_S - 1;
	return VS_OK;
}

static enum vs_err VS_MUST_USE set_limit(struct lifecycle_worker *w, struct run *r)
{
	const int64_t today = w->now_s / LIFECYCLE_DAY_S;
	int64_t confirmed_s;
	const enum vs_err err =
		schedule_get_walk(&r->lifecycle.schedule, CONFIRMATION, w->now_s, &confirmed_s);

	r->limit_s = later(confirmed_s, w->settled_s);
	if (r->limit_s > w->now_s)
		r->limit_s = w->now_s;
	if (!err && r->limit_s / LIFECYCLE_DAY_S < today && w->warned_day != today) {
		w->warned_day = today;
		logfile(LOG_ID_S3_EXPIRED,
			"lifecycle rules wait for up to 12 hours before they delete what has "
			"expired by now, in case the clock is wrong or the store was restored; to "
			"apply them at once, set them again");
	}
	return err;
}

static void report(const struct run *r, enum vs_err err)
{
	if (r->deleted || r->aborted)
		logfile(LOG_ID_S3_EXPIRED,
			"lifecycle rules of bucket %s: objects deleted: %" PRIu64
			", uploads aborted: %" PRIu64,
			r->name, r->deleted, r->aborted);
	if (r->refused)
		logfile(LOG_ID_S3_FAILED,
			"lifecycle rules of bucket %s: user %u, who set them, may not delete "
			"%" PRIu64 " expired objects or uploads",
			r->name, r->lifecycle.author.uid, r->refused);
	if (err && err != VS_ERR_STALE && !atomic_load(&r->actor->gate->closed))
		logfile(LOG_ID_S3_FAILED, "lifecycle rules of bucket %s: %s", r->name,
			vs_err_text(err));
}

/* w->now_s is 0 until a bucket needs it.  A failure in one bucket does not stop the others. */
static enum vs_err VS_MUST_USE serve_bucket(struct lifecycle_worker *w, const char *name,
					    const struct files_attr *dir)
{
	struct actor *a = &w->actor;
	struct lifecycle lifecycle;
	struct run *r = NULL;
	enum vs_err err = lifecycle_load(a, dir->id, &lifecycle);

	if (!err && lifecycle.rules.count && !w->now_s)
		err = read_time(w);
	if (!err && lifecycle.rules.count && !(r = malloc(sizeof *r)))
		err = VS_ERR_NOMEM;
	if (r) {
		memset(r, 0, offsetof(struct run, entry));
		r->actor = a;
		r->name = name;
		r->lifecycle = lifecycle;
		r->log = w->log;
		r->now_s = w->now_s;
		err = objects_load(a, name, dir, &r->objects);
		if (!err)
			err = set_limit(w, r);
		report(r, err ? err : apply_rules(r));
		err = actor_yield(a);
	}
	free(r);
	lifecycle_fini(&lifecycle);
	return err;
}

/* A part is written after its rules, so one that has none here is not just ahead of them. */
static enum vs_err VS_MUST_USE discard_old_schedules(struct actor *a)
{
	struct schedule s = {.keys = replica_keyspace(actor_replica(a))};
	enum vs_err err;

	while (!(err = schedule_next(&s))) {
		struct text document = {0};
		bool is_current;

		err = buckets_get(a->fs, s.bucket, BUCKET_LIFECYCLE, &document, NULL);
		is_current = hash_of(&document) == s.rules_hash;
		text_fini(&document);
		while (!err && !is_current && !(err = schedule_discard_some(&s)))
			err = actor_yield(a);
		if (err && err != VS_ERR_END)
			break;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

uint32_t lifecycle_step(void *worker, bool timed_out)
{
	struct lifecycle_worker *w = worker;
	struct actor *a = &w->actor;
	char name[KEY_NAME_MAX + 1] = "";
	struct files_attr dir;
	enum vs_err err = actor_enter(a);

	(void)timed_out;
	w->now_s = 0;
	a->privileged = true;
	if (!err && (!fs_has_leader(a->fs) || !replica_may_discard(actor_replica(a))))
		err = VS_ERR_NO_QUORUM;
	while (!err && !(err = buckets_next(a->fs, "", name, &dir)))
		err = serve_bucket(w, name, &dir);
	if (err == VS_ERR_END)
		(void)!discard_old_schedules(a); /* the next step goes on with it */
	actor_leave(a);
	return STEP_MS;
}
