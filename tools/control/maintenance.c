#include "tools/control/maintenance.h"

#include "consensus/replica/replica_host.h"
#include "engine/base/clock.h"
#include "engine/base/thread.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/store_files.h"
#include "engine/tier/pack/pack.h"
#include "engine/tier/tier.h"
#include "engine/volume/volume_upgrade.h"
#include "fs/snapshot/restore.h"
#include "tools/common/human.h"
#include "tools/common/logfile.h"
#include "tools/control/pace.h"
#include "tools/control/snapshot_scheduler.h"
#include "tools/health/damaged_files.h"

#include <stdatomic.h>
#include <stdlib.h>

#define NS_PER_S UINT64_C(1000000000)
#define TICK_MS 1000u
#define SAMPLE_S 60u
#define DELAY_S 600u  /* a daemon that starts has other things to do */
#define SAMPLES 61u   /* an hour */
#define OVERDUE_S 60u /* allows for an election, and for clocks that differ */
/* A scrub that nobody waits for works a fifth of the time. */
#define REST 4u
#define REST_MS_MAX 500u
#define SWEEP_RETRY_S 30u
#define DAMAGE_LOG_S 60u
#define UPGRADE_S 60u
#define SAVE_TIMERS_S 600u /* a crash postpones each expiry by at most this */

struct sample {
	uint64_t mono_ns, avail_bytes;
};

struct maintenance {
	struct store *store;
	struct node *node; /* NULL: there are no others */
	uint32_t scrub_s;
	uint64_t tried_ns; /* real time of the last try of ours */
	uint64_t started_ns, timers_saved_ns;
	uint64_t worked_ns; /* when the scrub last rested */
	bool is_awaited;    /* the scrub is, and so keeps this pace: */
	struct work_pace pace;
	bool full;
	bool has_seen_tier;
	bool resume;             /* a scrub was under way when the daemon last stopped */
	struct replica *replica; /* set before fs */
	_Atomic(struct fs *) fs;
	uint64_t upgrade_ns;   /* when to look for old volumes again */
	uint64_t snapshots_ns; /* when they were last attended to */
	uint64_t sweep_ns;     /* no sweep before, because the last one has failed */
	struct snapshot_scheduler scheduler;
	uint64_t complete_ns; /* when no scheduled snapshot was missing */
	_Atomic(const char *) schedule_failure;
	uint64_t damage_hash, search_ns; /* what the paths were found for; no new search before */
	uint64_t repaired, corrupt, logged_ns; /* the counts of chunks at the last log line */
	pthread_t thread;
	struct mutex lock;
	struct cond wake;
	bool stop;                     /* under lock */
	struct damaged_files damaged;  /* under lock */
	struct sample sample[SAMPLES]; /* under lock, a ring */
	uint64_t samples;              /* under lock, taken so far */
};

/* Sleep, unless it is over; false then. */
static bool rest(struct maintenance *k, uint32_t ms)
{
	bool go;

	if (!k->node || node_keeps_up(k->node))
		expiry_note_service(keyspace_expiry(store_keyspace(k->store)));
	mutex_lock(&k->lock);
	if (!k->stop && ms)
		(void)cond_wait_ms(&k->wake, &k->lock, ms);
	go = !k->stop;
	mutex_unlock(&k->lock);
	return go;
}

/* --- the tier --- */

static void look_at_tier(struct maintenance *k)
{
	struct tier_state state;

	if (!k->has_seen_tier && !tier_state_get(k->store, NULL, &state))
		k->has_seen_tier = state.mode != TIER_NONE;
	if (k->has_seen_tier && atomic_load(&k->fs) && replica_tier(k->replica))
		expiry_suspend(keyspace_expiry(store_keyspace(k->store)),
			       tier_unusable_kinds(replica_tier(k->replica)));
}

/* --- snapshots --- */

void maintenance_manage_snapshots(struct maintenance *k, struct replica *replica, struct fs *fs)
{
	if (!k)
		return;
	k->replica = replica;
	atomic_store(&k->fs, fs);
}

/* The leader does it, or if that is read-only the reachable writable node with the lowest id. */
bool maintenance_runs_schedules(const struct maintenance *k)
{
	struct node_status st;
	uint32_t chosen = 0;

	if (!replica_may_discard(k->replica))
		return false;
	if (!k->node || node_leads(k->node))
		return true;
	node_status(k->node, &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++) {
		if (p->health.faults & NODE_FAULT_READ_ONLY)
			continue;
		if (p->id == st.leader)
			return false;
		if (!(p->health.faults & NODE_FAULT_UNREACHABLE) && (!chosen || p->id < chosen))
			chosen = p->id;
	}
	return chosen == st.id;
}

static void run_schedules(struct maintenance *k, bool acts)
{
	snapshot_scheduler_tick(&k->scheduler, k->replica, atomic_load(&k->fs), acts);
	k->snapshots_ns = clock_mono_ns();
}

/* Cleaning up after a large restore must not hold up the schedule. */
static bool sweep_step(void *arg, uint64_t done, uint64_t total)
{
	struct maintenance *k = arg;

	(void)done;
	(void)total;
	if (clock_mono_ns() - k->snapshots_ns >= NS_PER_S) {
		look_at_tier(k);
		if (!maintenance_runs_schedules(k))
			return false;
		run_schedules(k, true);
	}
	return rest(k, 0);
}

/* Only the node that runs the schedule knows the error; the others see that it is overdue. */
static void watch_schedule(struct maintenance *k)
{
	const struct snapshot_scheduler *s = &k->scheduler;
	const char *failure = s->volume_err ? snapshot_scheduler_error_text(s->volume_err) : NULL;

	if (replica_is_read_only(k->replica) || !s->is_missing)
		k->complete_ns = clock_mono_ns();
	else if (s->store_err)
		failure = snapshot_scheduler_error_text(s->store_err);
	else if (clock_mono_ns() - k->complete_ns >= OVERDUE_S * NS_PER_S)
		failure = "it is overdue; the leader's log has the cause";
	atomic_store(&k->schedule_failure, failure);
}

const char *maintenance_schedule_failure(struct maintenance *k)
{
	return k ? atomic_load(&k->schedule_failure) : NULL;
}

static enum vs_err log_upgrade(void *arg, const struct volume *v)
{
	char size[HUMAN_MAX], added[HUMAN_MAX];

	(void)arg;
	logfile(LOG_ID_VOLUME,
		"volume %s now counts the blocks of its files; its size is %s, of which %s were "
		"added so that it keeps its free space",
		v->name, human_bytes(v->limit.bytes, size), human_bytes(v->added_bytes, added));
	return VS_OK;
}

/* A failure is tried again at the next tick.  A slow command can create an old volume later. */
static void upgrade_volumes(struct maintenance *k)
{
	const struct vs_progress progress = {sweep_step, k};

	if (clock_mono_ns() < k->upgrade_ns || replica_feature_level(k->replica) < VOLUME_LEVEL)
		return;
	if (!volume_upgrade_all(k->store, &progress, log_upgrade, NULL))
		k->upgrade_ns = clock_mono_ns() + UPGRADE_S * NS_PER_S;
}

/* Each attempt to finish a restore begins a directory in /.recovered, so failures cause a pause. */
static void sweep_restores(struct maintenance *k, struct fs *fs)
{
	const struct vs_progress progress = {sweep_step, k};
	const enum vs_err err =
		clock_mono_ns() < k->sweep_ns ? VS_OK : vfs_restore_sweep(fs, &progress);
	char path[FS_PATH_TEXT_MAX];

	if (err == VS_ERR_BUSY && vfs_restore_find_unfinished(fs, 0, path, sizeof path))
		logfile(LOG_ID_RESTORE_FAILED,
			"a resumed restore has left out a directory that was moved or changed "
			"meanwhile; restore again");
	if (!err || err == VS_ERR_INTR || err == VS_ERR_NO_QUORUM ||
	    vfs_restore_find_unfinished(fs, 0, path, sizeof path))
		return;
	k->sweep_ns = clock_mono_ns() + SWEEP_RETRY_S * NS_PER_S;
	logfile(LOG_ID_RESTORE_FAILED, "cannot finish the restore of %s: %s; trying again", path,
		vs_err_text(err));
}

static void manage_snapshots(struct maintenance *k)
{
	struct fs *fs = atomic_load(&k->fs);
	bool acts;

	k->snapshots_ns = clock_mono_ns();
	if (!fs)
		return;
	acts = maintenance_runs_schedules(k);
	run_schedules(k, acts);
	if (acts) {
		upgrade_volumes(k);
		sweep_restores(k, fs);
	}
	watch_schedule(k);
}

/* --- expiry --- */

/* A failure only keeps things for longer, and a full or bad disk is reported elsewhere. */
static void save_timers(struct maintenance *k, uint32_t after_s)
{
	if (clock_mono_ns() - k->timers_saved_ns < after_s * NS_PER_S || !atomic_load(&k->fs) ||
	    replica_is_read_only(k->replica))
		return;
	k->timers_saved_ns = clock_mono_ns();
	(void)!expiry_save(keyspace_expiry(store_keyspace(k->store)));
}

static void load_timers(const struct maintenance *k)
{
	enum vs_err err = expiry_load(keyspace_expiry(store_keyspace(k->store)));

	if (err)
		logfile(LOG_ID_TIMERS_LOST,
			"cannot read " EXPIRY_FILE ": %s; retention periods begin again",
			vs_err_text(err));
}

/* --- damage --- */

/* A search reads all metadata, so it is repeated only for other chunks or after a scrub. */
static void name_damaged_files(struct maintenance *k)
{
	struct chunk_id ids[STORE_DAMAGED_MAX];
	uint32_t count = store_damaged_chunks(k->store, ids);
	uint64_t began = clock_mono_ns(), hash = 0;
	struct damaged_files found;
	struct store_stats st;

	store_stats(k->store, &st);
	for (uint32_t i = 0; i < count; i++) {
		const uint64_t parts[] = {ids[i].index, ids[i].data_off, st.scrub.finished_real_ns};

		hash += checksum_xxh3(parts, sizeof parts);
	}
	if (hash == k->damage_hash || began < k->search_ns)
		return;
	damaged_files_find(k->store, &found);
	k->damage_hash = hash;
	k->search_ns = clock_mono_ns() + (clock_mono_ns() - began) * REST;
	mutex_lock(&k->lock);
	k->damaged = found;
	mutex_unlock(&k->lock);
}

void maintenance_damaged_files(struct maintenance *k, struct damaged_files *out)
{
	out->len = out->unnamed = 0;
	if (!k)
		return;
	mutex_lock(&k->lock);
	*out = k->damaged;
	mutex_unlock(&k->lock);
}

/* A failing disk can damage many chunks, so there is one line a minute at most. */
static void log_damaged_chunks(struct maintenance *k)
{
	struct store_stats st;

	store_stats(k->store, &st);
	if (st.corrupt_chunks < k->corrupt) /* a scrub has reset it */
		k->corrupt = 0;
	if ((st.repaired_chunks == k->repaired && st.corrupt_chunks == k->corrupt) ||
	    (k->logged_ns && clock_mono_ns() - k->logged_ns < DAMAGE_LOG_S * NS_PER_S))
		return;
	logfile(LOG_ID_DAMAGE,
		"damaged file data was found: %llu chunks were replaced from another copy, and "
		"%llu reads failed; check the disk, and run veristore-admin health",
		(unsigned long long)(st.repaired_chunks - k->repaired),
		(unsigned long long)(st.corrupt_chunks - k->corrupt));
	k->repaired = st.repaired_chunks;
	k->corrupt = st.corrupt_chunks;
	k->logged_ns = clock_mono_ns();
}

/* --- scrub --- */

static bool step(void *arg, uint64_t done, uint64_t total)
{
	struct maintenance *k = arg;
	const uint64_t now_ns = clock_mono_ns();
	const uint64_t rest_ns =
		k->is_awaited ? work_pace_rest_ns(&k->pace, store_last_index(k->store), now_ns)
			      : (now_ns - k->worked_ns) * REST;
	const uint64_t ms = rest_ns / 1000000;
	bool go = rest(k, ms < REST_MS_MAX ? (uint32_t)ms : REST_MS_MAX);

	(void)done;
	(void)total;
	/* A scrub may take days. */
	if (go && clock_mono_ns() - k->snapshots_ns >= NS_PER_S) {
		look_at_tier(k);
		manage_snapshots(k);
		name_damaged_files(k);
		log_damaged_chunks(k);
		save_timers(k, SAVE_TIMERS_S);
	}
	if (ms)
		k->worked_ns = clock_mono_ns();
	return go;
}

static bool scrub_is_due(const struct maintenance *k)
{
	struct store_stats st;
	uint64_t now = store_now_ns(k->store), every = k->scrub_s * NS_PER_S, last;
	uint64_t delay = every < DELAY_S * NS_PER_S ? every : DELAY_S * NS_PER_S;

	store_stats(k->store, &st);
	last = st.scrub.finished_real_ns > k->tried_ns ? st.scrub.finished_real_ns : k->tried_ns;
	/* after a clock was set back last lies ahead: that puts nothing off */
	return every && clock_mono_ns() - k->started_ns >= delay &&
	       (now < last || now - last >= every);
}

static void scrub_if_due(struct maintenance *k)
{
	uint64_t wanted = k->node ? node_scrub_wanted(k->node) : 0;
	struct vs_progress p = {step, k};
	struct store_scrub_result r = {0};
	enum vs_err err;

	if (!wanted && !k->resume && !scrub_is_due(k))
		return;
	k->worked_ns = clock_mono_ns();
	k->is_awaited = wanted != 0;
	k->pace = work_pace_begin(store_last_index(k->store), k->worked_ns);
	if (k->resume && !wanted) {
		logfile(LOG_ID_SCRUBBED, "resuming the interrupted scrub");
		err = store_scrub_resume(k->store, &p, &r);
	} else {
		err = store_scrub(k->store, &p, &r);
	}
	k->resume = false;
	k->tried_ns = store_now_ns(k->store);
	if (err == VS_ERR_INTR)
		return;
	if (wanted)
		node_scrub_done(k->node, wanted, err ? 1 : r.errors, r.repaired);
	if (err)
		logfile(LOG_ID_SCRUBBED, "the scrub could not be done: %s", vs_err_text(err));
	else if (r.errors)
		logfile(LOG_ID_DAMAGE, "scrub found %llu damaged pieces; the first: %s",
			(unsigned long long)r.errors, r.first_error);
	else
		logfile(LOG_ID_SCRUBBED,
			"scrub found nothing wrong in %llu chunks; %llu were replaced from "
			"another copy",
			(unsigned long long)r.chunks, (unsigned long long)r.repaired);
}

/* --- space --- */

static void look_at_space(struct maintenance *k)
{
	struct store_space space;
	uint64_t now = clock_mono_ns();
	const struct sample *last;

	if (store_space(k->store, &space))
		return;
	if (k->full != !space.avail_bytes) {
		k->full = !space.avail_bytes;
		if (k->full)
			logfile(LOG_ID_FULL,
				"no space left for writing; delete files or snapshots, or free "
				"space on the file system of the data directory");
		else
			logfile(LOG_ID_ROOM, "space is available for writing again");
	}
	mutex_lock(&k->lock);
	last = &k->sample[(k->samples + SAMPLES - 1) % SAMPLES];
	if (!k->samples || now - last->mono_ns >= SAMPLE_S * NS_PER_S)
		k->sample[k->samples++ % SAMPLES] = (struct sample){now, space.avail_bytes};
	mutex_unlock(&k->lock);
}

struct maintenance_growth maintenance_growth_of(uint64_t from_ns, uint64_t from_avail,
						uint64_t to_ns, uint64_t to_avail)
{
	struct maintenance_growth g = {.known = to_ns >= from_ns + SAMPLE_S * NS_PER_S};
	double lost = (double)from_avail - (double)to_avail;
	double per_s = g.known ? lost / ((double)(to_ns - from_ns) / 1e9) : 0;

	g.bytes_per_h = (int64_t)(per_s * 3600);
	if (g.bytes_per_h > 0)
		g.runway_s = (uint64_t)((double)to_avail / per_s);
	return g;
}

void maintenance_growth(struct maintenance *k, struct maintenance_growth *out)
{
	struct store_space space;
	struct sample first = {0};
	uint64_t samples;

	*out = (struct maintenance_growth){.known = false};
	if (!k || store_space(k->store, &space))
		return;
	mutex_lock(&k->lock);
	samples = k->samples;
	if (samples)
		first = k->sample[samples > SAMPLES ? samples % SAMPLES : 0];
	mutex_unlock(&k->lock);
	if (samples)
		*out = maintenance_growth_of(first.mono_ns, first.avail_bytes, clock_mono_ns(),
					     space.avail_bytes);
}

/* --- the thread --- */

static void *keep(void *arg)
{
	struct maintenance *k = arg;

	/* From here on, a wait for the majority is no age. */
	expiry_note_service(keyspace_expiry(store_keyspace(k->store)));
	load_timers(k);
	do {
		look_at_space(k);
		look_at_tier(k);
		manage_snapshots(k);
		name_damaged_files(k);
		log_damaged_chunks(k);
		save_timers(k, SAVE_TIMERS_S);
		scrub_if_due(k);
	} while (rest(k, TICK_MS));
	save_timers(k, 0);
	return NULL;
}

static void free_maintenance(struct maintenance *k)
{
	cond_fini(&k->wake);
	mutex_fini(&k->lock);
	free(k);
}

enum vs_err maintenance_start(struct store *s, struct node *node, uint32_t scrub_s,
			      struct maintenance **out)
{
	struct maintenance *k = calloc(1, sizeof *k);

	if (!k)
		return VS_ERR_NOMEM;
	k->store = s;
	k->node = node;
	k->scrub_s = scrub_s;
	k->resume = scrub_s && store_scrub_interrupted(s);
	k->started_ns = k->timers_saved_ns = k->complete_ns = clock_mono_ns();
	mutex_init(&k->lock);
	cond_init(&k->wake);
	if (pthread_create(&k->thread, NULL, keep, k)) {
		free_maintenance(k);
		return VS_ERR_NOMEM;
	}
	*out = k;
	return VS_OK;
}

void maintenance_stop(struct maintenance *k)
{
	if (!k)
		return;
	mutex_lock(&k->lock);
	k->stop = true;
	cond_signal(&k->wake);
	mutex_unlock(&k->lock);
	vs_assert(!pthread_join(k->thread, NULL));
	free_maintenance(k);
}
