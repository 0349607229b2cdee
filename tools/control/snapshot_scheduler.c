#include "tools/control/snapshot_scheduler.h"

#include "engine/base/clock.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/volume_record.h"
#include "fs/state/opstats.h"
#include "tools/common/logfile.h"
#include "tools/control/serve_open_files.h"

#define IDLE_VOLUMES_MAX 32u             /* in one tick */
#define TICK_NS_MAX UINT64_C(1000000000) /* for volumes that have work */
#define REST 10u /* times as long as it takes to measure the snapshots that are at their limit */

struct tick {
	struct snapshot_scheduler *s;
	struct replica *replica;
	struct fs *fs;
	bool acts, is_unfinished;
	uint32_t idle;
	uint64_t began_ns;
	char why[ADMIN_WHY_MAX];
};

const char *snapshot_scheduler_error_text(enum vs_err err)
{
	if (err == VS_ERR_DQUOT)
		return "the snapshots of a volume hold more than its --snapshot-size";
	return err == VS_ERR_MLINK ? "too many snapshots" : vs_err_text(err);
}

/* Take and delete what is due.  After an error, t->why may explain it. */
static enum vs_err attend(struct tick *t, uint64_t volume, enum vs_err last_err,
			  struct snapshot_duties *duties)
{
	struct store *store = replica_store(t->replica);
	enum vs_err err = snapshot_schedule_check(store, volume, duties);

	*t->why = 0;
	if (!t->acts)
		return VS_OK;
	if (err || (!duties->is_missing && !duties->has_expired))
		return err;
	/* A schedule that keeps failing must not drop the pages of all mappings every second. */
	if (duties->is_missing && last_err != VS_ERR_MLINK && last_err != VS_ERR_NOSPC &&
	    snapshot_check_limit(store, volume) != VS_ERR_DQUOT)
		err = serve_save_open_files(t->fs, volume, t->why);
	return err ? err : snapshot_schedule_run(store, volume, true);
}

static const char *reason(const struct tick *t, enum vs_err err)
{
	return *t->why ? t->why : snapshot_scheduler_error_text(err);
}

static enum vs_err attend_volume(void *arg, struct bytes key, struct bytes value)
{
	struct tick *t = arg;
	struct snapshot_scheduler *s = t->s;
	struct snapshot_duties duties = {.is_missing = false};
	const uint64_t began_ns = clock_mono_ns();
	struct volume v;
	enum vs_err err = VS_OK;

	s->next_volume = key_id(key);
	t->is_unfinished =
		t->idle == IDLE_VOLUMES_MAX || clock_mono_ns() - t->began_ns > TICK_NS_MAX;
	if (t->is_unfinished)
		return VS_ERR_END;
	if (!volume_decode(key_id(key), value, &v) && v.state == VOLUME_READY)
		err = attend(t, v.id,
			     s->volume_err == VS_ERR_NOSPC || v.id == s->failed_volume
				     ? s->volume_err
				     : VS_OK,
			     &duties);
	if (err == VS_ERR_DQUOT)
		s->rest_ns += REST * (clock_mono_ns() - began_ns);
	t->idle += err || !t->acts || (!duties.is_missing && !duties.has_expired);
	if (!err || err == VS_ERR_STALE || s->round_err)
		return VS_OK;
	s->round_err = err;
	s->failed_volume = v.id;
	if (err != s->volume_err)
		logfile(LOG_ID_FULL, "cannot take a scheduled snapshot of volume %s: %s", v.name,
			reason(t, err));
	return VS_OK;
}

static void attend_volumes(struct tick *t)
{
	struct snapshot_scheduler *s = t->s;
	struct key prefix, first;

	key_kind(&prefix, KEY_VOLUME);
	key_u64(&first, KEY_VOLUME, s->next_volume);
	t->began_ns = clock_mono_ns();
	if (t->began_ns < s->next_round_ns)
		return;
	if (store_walk(replica_store(t->replica), NULL, &prefix, &first, attend_volume, t) ||
	    t->is_unfinished)
		return;
	s->volume_err = s->round_err;
	s->round_err = VS_OK;
	s->next_volume = 0;
	s->next_round_ns = clock_mono_ns() + s->rest_ns;
	s->rest_ns = 0;
}

void snapshot_scheduler_tick(struct snapshot_scheduler *s, struct replica *replica, struct fs *fs,
			     bool acts)
{
	struct tick t = {.s = s, .replica = replica, .fs = fs, .acts = acts};
	struct snapshot_duties duties;
	const enum vs_err err = attend(&t, 0, s->store_err, &duties);

	if (err && err != s->store_err)
		logfile(LOG_ID_FULL, "cannot take a scheduled snapshot: %s", reason(&t, err));
	s->store_err = err;
	s->is_missing = duties.is_missing && (err || !acts);
	attend_volumes(&t);
}
