/*
 * Checking the place between backups.
 *
 * A round reads the parts of all backups in the order of their nonces, which are evenly spread.  It
 * takes at most ROUND_S, and the next begins at most ROUND_S after it began.  So every part is read
 * within four weeks.
 */
#include "engine/repository/series.h"
#include "tools/common/logfile.h"
#include "tools/control/backup_site.h"

#include <inttypes.h>
#include <stdio.h>

#define ROUND_S (UINT64_C(14) * 86400)
#define BYTES_PER_S 1024u /* a small series gets more rounds, at this rate */
#define STEP_BYTES_MIN (8u << 20)
#define STEP_BYTES_MAX \
	(256u << 20) /* and a share of the series, since a step reads all manifests */
#define STEP_SHARE 128u

struct check {
	struct backup_visit v;
	struct backup_checks next; /* of a round */
	bool is_damaged;           /* the newest backup is */
};

static bool is_same_backup(const struct backup_schedule *a, const struct backup_schedule *b)
{
	return a->number == b->number && a->written == b->written &&
	       !memcmp(&a->place, &b->place, sizeof a->place) && !strcmp(a->key_file, b->key_file);
}

/* A backup that is asked for goes first. */
static bool goes_on(void *check, uint64_t done, uint64_t total)
{
	const struct check *c = check;
	const struct backup_site *site = c->v.site;
	struct backup_schedule s;

	(void)done;
	(void)total;
	return site->goes_on(site->arg) && !backup_schedule_get(store_keyspace(site->store), &s) &&
	       !s.is_requested && is_same_backup(&s, &c->v.schedule);
}

/* --- whether this node can use the place --- */

/* One node is named at a time.  The others follow when that one has been corrected. */
static enum vs_err note_access(void *check, struct backup_schedule *s)
{
	const struct check *c = check;
	const struct backup_checks before = s->checks;

	if (memcmp(&s->place, &c->v.schedule.place, sizeof s->place) != 0 ||
	    strcmp(s->key_file, c->v.schedule.key_file) != 0 ||
	    (*before.barred_why && before.barred_node != c->v.site->node))
		return VS_ERR_END;
	backup_schedule_bar(s, c->v.site->node, c->v.why);
	return strcmp(before.barred_why, s->checks.barred_why) ? VS_OK : VS_ERR_END;
}

/* Another directory of the same name may have earlier backups, and another file another key. */
static enum vs_err check_newest(struct backup_visit *v, bool reads)
{
	const struct listed_backup *newest =
		series_newest(&v->repository.inventory, v->schedule.series);
	struct manifest m = {.part = NULL};
	enum vs_err err = VS_OK;

	if (!v->schedule.written_s || !v->schedule.written)
		return VS_OK;
	if (newest->id.number < v->schedule.written) {
		snprintf(v->why, sizeof v->why, "the newest backup is not there");
		return VS_ERR_STALE;
	}
	if (reads && v->key_id)
		err = repository_get_manifest(&v->repository, newest, &m);
	manifest_fini(&m);
	return err == VS_ERR_NO_KEY ? err : VS_OK;
}

bool backup_site_check_access(const struct backup_site *site, const struct backup_schedule *s,
			      bool writes)
{
	struct check c = {.v = {.site = site, .schedule = *s}};
	const struct vs_progress progress = {goes_on, &c};
	char name[32];
	enum vs_err err = backup_visit_begin(&c.v, &progress);

	snprintf(name, sizeof name, "probe-%" PRIu32, site->node);
	if (!err)
		err = check_newest(&c.v, writes);
	if (!err && writes)
		err = repository_put(&c.v.repository, name, bytes_text(name), true);
	if (!err && writes)
		err = repository_remove(&c.v.repository, name);
	if (err)
		backup_visit_explain(&c.v, err);
	/* The next check records it if this cannot. */
	if (err != VS_ERR_INTR && site->goes_on(site->arg) && site->has_checks)
		(void)!backup_schedule_change(store_keyspace(site->store), note_access, &c);
	backup_visit_end(&c.v);
	return !err;
}

/* --- reading the backups back --- */

static uint64_t distance_s(uint64_t a_s, uint64_t b_s)
{
	return a_s > b_s ? a_s - b_s : b_s - a_s;
}

/* After downtime, a round counts as begun when it was due. */
static void begin_round_if_due(struct check *c, uint64_t bytes, uint64_t now_s)
{
	struct backup_checks *k = &c->next;
	const uint64_t since_s = distance_s(now_s, k->round_s);

	if (k->round_of_s || (since_s < ROUND_S && since_s < bytes / BYTES_PER_S))
		return;
	k->round_s = k->round_s && k->round_s + ROUND_S < now_s ? k->round_s + ROUND_S : now_s;
	k->round_of_s = c->v.schedule.written_s;
	k->cursor = 0;
}

/* The last nonce of this step.  *is_behind: the round should have got further. */
static uint64_t plan_step(struct check *c, uint64_t now_s, bool *is_behind)
{
	const struct inventory *v = &c->v.repository.inventory;
	uint64_t total = 0, bytes = 0, since_s, due;

	for (size_t i = 0; i < v->part_count; i++)
		total += v->part[i].object_len;
	begin_round_if_due(c, total, now_s);
	since_s = distance_s(now_s, c->next.round_s);
	due = since_s < ROUND_S ? UINT64_MAX / ROUND_S * since_s : UINT64_MAX;
	for (const struct listed_part *p = v->part; p < v->part + v->part_count; p++) {
		if (p->nonce < c->next.cursor)
			continue;
		*is_behind = p->nonce <= due;
		if (bytes >= (*is_behind ? STEP_BYTES_MAX + total / STEP_SHARE : STEP_BYTES_MIN))
			return p->nonce - 1;
		bytes += p->object_len;
	}
	*is_behind = false;
	return UINT64_MAX;
}

/* No later backup can repair an older one, so its damage is only logged. */
static enum vs_err read_back(struct check *c, uint64_t first, uint64_t last)
{
	struct repository *r = &c->v.repository;
	const struct listed_backup *newest = r->inventory.backup + r->inventory.backup_count - 1;
	enum vs_err err = repository_check(r, newest, first, last);

	c->is_damaged = err == VS_ERR_BAD_SNAPSHOT || err == VS_ERR_TIER_REFUSED;
	for (const struct listed_backup *b = r->inventory.backup; !err && last && b < newest; b++) {
		err = repository_check(r, b, first, last);
		if (!repository_is_unusable(err) && err != VS_ERR_TIER_REFUSED)
			continue;
		logfile(LOG_ID_BACKUP_FAILED,
			"backup %016" PRIx64 "-%" PRIu64 " cannot be read: %s", b->id.tier,
			b->id.number, *r->why ? r->why : vs_err_text(err));
		err = VS_OK;
	}
	return err;
}

static enum vs_err note_reading(void *check, struct backup_schedule *s)
{
	const struct check *c = check;

	if (!is_same_backup(s, &c->v.schedule))
		return VS_ERR_INTR;
	if (c->is_damaged) {
		backup_schedule_note_damage(s, c->v.repository.why);
		return VS_OK;
	}
	s->checks.verified_s = c->next.verified_s;
	s->checks.round_s = c->next.round_s;
	s->checks.round_of_s = c->next.round_of_s;
	s->checks.cursor = c->next.cursor;
	return VS_OK;
}

static void advance(struct backup_checks *k, uint64_t last, uint64_t now_s)
{
	k->cursor = last + 1;
	if (last != UINT64_MAX)
		return;
	k->verified_s = k->round_of_s;
	k->round_of_s = 0;
	if (distance_s(now_s, k->round_s) > ROUND_S)
		k->round_s = now_s - ROUND_S;
}

bool backup_site_rehearse(const struct backup_site *site, const struct backup_schedule *s)
{
	struct check c = {.v = {.site = site, .schedule = *s}, .next = s->checks};
	const struct vs_progress progress = {goes_on, &c};
	const uint64_t now_s = backup_site_now_s(site);
	bool is_behind = false, reads;
	uint64_t last = 0;
	enum vs_err err;

	if (!s->written || !s->written_s || s->is_doubted)
		return false;
	/* backup_site_check_access reports a place that fails as a whole. */
	err = backup_visit_begin(&c.v, &progress);
	if (!err)
		err = repository_choose_series(&c.v.repository, s->series);
	if (!err && site->has_checks)
		last = plan_step(&c, now_s, &is_behind);
	reads = !err && c.next.round_of_s;
	if (!err)
		err = reads ? read_back(&c, c.next.cursor, last) : read_back(&c, 0, 0);
	if (!err && reads)
		advance(&c.next, last, now_s);
	if (c.is_damaged)
		logfile(LOG_ID_BACKUP_FAILED, "the newest backup in %s cannot be restored: %s",
			s->place.url, c.v.repository.why);
	if (c.is_damaged || (!err && reads))
		err = backup_schedule_change(store_keyspace(site->store), note_reading, &c);
	backup_visit_end(&c.v);
	return !err && reads && is_behind;
}
