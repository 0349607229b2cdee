#include "tools/csi/repair.h"

#include "tools/common/words.h"
#include "tools/csi/staged.h"

#include <pthread.h>
#include <unistd.h>

#define PERIOD_S 1u
#define PERIOD_AFTER_FAILURE_S 5u

struct round {
	const struct state *state;
	struct mount_entry *table; /* from its start, so only a hint */
	bool has_failed;
};

/* Opening the volume does the work.  If a call has it open, the next round finds what is left. */
static void clear_if_dead(void *arg, const char *volume)
{
	const struct round *r = arg;
	char why[GRPC_WHY_MAX];
	struct staged v;

	if (mounts_find(r->table, MOUNT_CLIENT, volume, NULL) &&
	    !state_client_runs(r->state, volume) && !staged_open(&v, r->state, volume, 0, why))
		staged_close(&v);
}

static bool is_broken(const struct state *state, const struct mount_entry *table,
		      const char *volume)
{
	const struct mount_entry *guard = mounts_find(table, MOUNT_GUARD, volume, NULL);
	const struct mount_entry *client = NULL;
	Csi__StartRequest *record = NULL;
	char why[GRPC_WHY_MAX];

	if (!guard || state_read_volume(state, volume, &record, why) || !record)
		return false;
	if (state_client_runs(state, volume))
		client = mounts_find(table, MOUNT_CLIENT, volume, record->path);
	csi__start_request__free_unpacked(record, NULL);
	for (; guard; guard = mounts_find(guard->next, MOUNT_GUARD, volume, NULL)) {
		const struct mount_entry *bound =
			mounts_find(table, MOUNT_CLIENT, volume, guard->point);

		if (!client || !bound || bound->minor != client->minor)
			return true;
	}
	return false;
}

static void mount_if_broken(void *arg, const char *volume)
{
	struct round *r = arg;
	char why[GRPC_WHY_MAX];
	struct staged v;

	if (!is_broken(r->state, r->table, volume) ||
	    staged_open(&v, r->state, volume, NAME_LOCK_WAIT_MS, why))
		return;
	/* The hint may have shown a call that was halfway. */
	if (is_broken(r->state, v.table, volume)) {
		const enum grpc_code code = staged_repair(&v);

		words_line(stderr, "Repair(%s): %s", volume, code ? why : "done");
		r->has_failed |= code != GRPC_OK;
	}
	staged_close(&v);
}

static _Noreturn void repeat(const struct state *state, void (*each)(void *arg, const char *volume))
{
	for (;;) {
		struct round r = {.state = state};
		char why[GRPC_WHY_MAX];

		if (mounts_load(&r.table, why))
			words_line(stderr, "veristore-csi: %s", why);
		else
			state_each(state->volumes, each, &r);
		mounts_free(r.table);
		sleep(r.has_failed ? PERIOD_AFTER_FAILURE_S : PERIOD_S);
	}
}

static void *clear_dead(void *state)
{
	repeat(state, clear_if_dead);
}

static void *mount_broken(void *state)
{
	repeat(state, mount_if_broken);
}

enum grpc_code repair_start(struct state *state, char *why)
{
	pthread_t clearer, mounter;

	if (pthread_create(&clearer, NULL, clear_dead, state) ||
	    pthread_create(&mounter, NULL, mount_broken, state))
		return grpc_fail(why, GRPC_RESOURCE_EXHAUSTED, "cannot create a thread");
	return GRPC_OK;
}
