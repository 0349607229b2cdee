#include "tools/control/backup_runner.h"

#include "engine/base/worker.h"
#include "engine/repository/series.h"
#include "tools/config/config.h"
#include "tools/control/backup_site.h"
#include "tools/control/maintenance.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_tier.h"
#include "tools/s3/client/backup_place.h"
#include "tools/s3/client/s3.h"

#include <stdlib.h>

#define NS_PER_S UINT64_C(1000000000)
#define TICK_MS 1000u
#define RETRY_S 60u
#define AGING_S 60u
#define ACCESS_S 300u
#define ACCESS_RETRY_S 5u
#define REHEARSAL_S 3600u
#define GRANTS_SHARE 50u /* the search for withdrawals takes one part in so many of the time */

/* What a check of this node's access depends on. */
struct access {
	struct objstore_address place;
	char key_file[OBJSTORE_URL_MAX];
	uint64_t credentials, has_backup;
};

struct backup_runner {
	struct worker worker;
	const struct admin_commands *daemon;
	struct backup_site site;
	struct grants backed_up, present;
	struct access checked;
	bool has_access; /* at that check */
	/* Monotonic times before which these do not happen by themselves. */
	uint64_t retry_ns, aging_ns, access_ns, rehearsal_ns, grants_ns;
};

static uint64_t now_ns(const struct backup_runner *r)
{
	return store_mono_ns(r->site.store);
}

/* The time after so many seconds, or after the schedule's interval if that is shorter. */
static uint64_t after_ns(const struct backup_runner *r, const struct backup_schedule *s,
			 uint32_t seconds)
{
	const uint32_t interval_s = backup_schedule_interval_s(s);

	return now_ns(r) + (interval_s < seconds ? interval_s : seconds) * NS_PER_S;
}

/* --- the site --- */

static enum vs_err open_place(void *runner, const struct objstore_address *place,
			      struct objstore **out)
{
	const struct backup_runner *r = runner;

	return backup_place_open(place, r->site.timeout_ms, &r->worker.stopping, out);
}

static enum vs_err save_open_files(void *runner, char *why)
{
	return serve_save_open_files(((const struct backup_runner *)runner)->daemon->fs, 0, why);
}

static void explain(void *runner, enum vs_err err, char *why)
{
	struct tier *tier = replica_tier(((const struct backup_runner *)runner)->daemon->replica);

	if (tier)
		(void)!serve_tier_explain(tier, err, why);
}

/* Every member keeps the timers running, so that the next leader knows how old the backups are. */
static bool goes_on(void *runner)
{
	struct backup_runner *r = runner;

	if (now_ns(r) >= r->aging_ns) {
		r->aging_ns = now_ns(r) + AGING_S * NS_PER_S;
		series_age(store_keyspace(r->site.store));
	}
	return !worker_is_stopping(&r->worker) && !r->daemon->read_only;
}

/* --- checks --- */

/* A standby makes no backups. */
static bool is_member(struct backup_runner *r, uint32_t id)
{
	struct node *node = replica_node(r->daemon->replica);
	struct node_status st;

	if (!node)
		return !id;
	node_status(node, &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++)
		if (p->id == id)
			return true;
	return false;
}

static enum vs_err forget_former_member(void *runner, struct backup_schedule *s)
{
	if (!*s->checks.barred_why || is_member(runner, s->checks.barred_node))
		return VS_ERR_END;
	backup_schedule_bar(s, 0, "");
	return VS_OK;
}

/* Each probe leaves a version in a bucket that keeps them, so most checks only list. */
static void check_access(struct backup_runner *r, const struct backup_schedule *s)
{
	struct access now = {.place = s->place, .has_backup = s->written && s->written_s};
	bool is_new;

	memcpy(now.key_file, s->key_file, sizeof now.key_file);
	if (backup_place_is_bucket(s->place.url))
		now.credentials = s3_credentials_hash();
	is_new = memcmp(&now.place, &r->checked.place, sizeof now.place) != 0 ||
		 strcmp(now.key_file, r->checked.key_file) != 0 ||
		 now.credentials != r->checked.credentials ||
		 now.has_backup != r->checked.has_backup;
	if ((!is_new && now_ns(r) < r->access_ns) || !is_member(r, r->site.node))
		return;
	r->checked = now;
	r->has_access = backup_site_check_access(&r->site, s, is_new || !r->has_access);
	r->access_ns = after_ns(r, s, r->has_access ? ACCESS_S : ACCESS_RETRY_S);
}

/* A node that does not know what the last backup grants takes any change for a withdrawal. */
static bool has_withdrawal(struct backup_runner *r, const struct backup_schedule *s)
{
	struct keyspace *keys = store_keyspace(r->site.store);
	const bool knows = r->backed_up.digest && r->backed_up.digest == s->checks.grants;
	struct grants *now = knows ? &r->present : &r->backed_up;
	const uint64_t began_ns = now_ns(r);

	if (!r->site.has_checks || began_ns < r->grants_ns || grants_collect(keys, now))
		return false;
	r->grants_ns = began_ns + GRANTS_SHARE * (now_ns(r) - began_ns);
	return knows ? grants_are_withdrawn(&r->backed_up, now, keys)
		     : now->digest != s->checks.grants;
}

/* --- the thread --- */

static bool is_due(struct backup_runner *r, const struct backup_schedule *s)
{
	return s->is_requested ||
	       (now_ns(r) >= r->retry_ns &&
		(backup_schedule_is_due(s, backup_site_now_s(&r->site)) || has_withdrawal(r, s)));
}

static uint32_t step(void *runner, bool timed_out)
{
	struct backup_runner *r = runner;
	const struct admin_commands *c = r->daemon;
	struct keyspace *keys = store_keyspace(c->store);
	struct backup_schedule s;
	bool leads;

	(void)timed_out;
	if (!goes_on(r) || backup_schedule_get(keys, &s) || !*s.place.url)
		return TICK_MS;
	r->site.has_checks = replica_feature_level(c->replica) >= BACKUP_CHECKS_LEVEL;
	leads = maintenance_runs_schedules(c->maintenance);
	if (leads && is_due(r, &s)) {
		r->retry_ns = backup_site_back_up(&r->site, &s) ? 0 : after_ns(r, &s, RETRY_S);
		/* With a short interval, a backup may be due at every step. */
		if (backup_schedule_get(keys, &s) || !*s.place.url)
			return TICK_MS;
	}
	if (s.is_requested)
		return TICK_MS;
	if (r->site.has_checks)
		check_access(r, &s);
	if (leads && *s.checks.barred_why) /* the next step tries again */
		(void)!backup_schedule_change(keys, forget_former_member, r);
	if (leads && s.written_s && now_ns(r) >= r->rehearsal_ns &&
	    !backup_site_rehearse(&r->site, &s))
		r->rehearsal_ns = after_ns(r, &s, REHEARSAL_S);
	return TICK_MS;
}

enum vs_err backup_runner_start(struct admin_commands *c, const struct keyring *tier_keys)
{
	struct backup_runner *r = calloc(1, sizeof *r);
	struct node *node = replica_node(c->replica);
	struct node_status st = {.id = 0};

	if (!r)
		return VS_ERR_NOMEM;
	if (node)
		node_status(node, &st);
	r->daemon = c;
	r->site = (struct backup_site){.store = c->store,
				       .tier_keys = tier_keys,
				       .node = st.id,
				       .timeout_ms = c->config->cluster.timeout_s * 1000,
				       .threads = REPOSITORY_THREADS_MAX,
				       .open = open_place,
				       .save_open_files = save_open_files,
				       .explain = explain,
				       .goes_on = goes_on,
				       .arg = r,
				       .grants = &r->backed_up};
	worker_init(&r->worker);
	c->backups = r;
	return worker_start(&r->worker, step, r);
}

void backup_runner_stop(struct admin_commands *c)
{
	if (!c->backups)
		return;
	(void)worker_stop(&c->backups->worker);
	worker_fini(&c->backups->worker);
	grants_fini(&c->backups->backed_up);
	grants_fini(&c->backups->present);
	free(c->backups);
	c->backups = NULL;
}

void backup_runner_wake(struct backup_runner *r)
{
	if (r)
		worker_wake(&r->worker);
}
