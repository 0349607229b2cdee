#include "consensus/replica/replica_df.h"

#include "consensus/node/node_free_space.h"
#include "engine/base/array.h"
#include "engine/base/timeouts.h"
#include "engine/object/object_removed.h"
#include "engine/object/object_sharing.h"
#include "engine/store/snapshot_catalog.h"

#include <stdlib.h>

#define FILES_MAX (1u << 18) /* further removed files count when they are freed */
#define CONTENTS_MAX 256u    /* the same for contents that are being collected */
#define MEASUREMENTS 3u      /* until one meets no deletion */
#define SAMPLES 4u           /* the others report what they have freed within so many seconds */
#define QUIET_BYTES                                                                  \
	(1u << 20) /* freed in that time, which makes no difference to their reports \
		    */
#define SECOND_NS INT64_C(1000000000)
/* A file that is held for longer is open somewhere. */
#define HELD_NS (TIMEOUT_GRACE_MS * INT64_C(1000000) + 5 * SECOND_NS)

/* What a deletion gives back. */
struct gain {
	uint64_t stored_bytes, reserved_bytes;
};

struct removed_file {
	uint64_t id;
	int64_t seen_ns; /* first, on the clock of the grace period */
	bool is_open, is_measured;
	struct gain gain;
};

/* Sorted by id. */
struct removed_files {
	struct removed_file *at;
	uint32_t count, cap;
};

struct replica_df {
	struct mutex mutex; /* guards the rest */
	struct removed_files files;
	uint64_t sampled_ns;
	uint64_t freed_bytes[SAMPLES]; /* store_churn.freed_bytes, the oldest first */
	uint64_t quiet_lead;           /* lead_bytes, when the reports were last up to date */
};

struct replica_df *replica_df_new(void)
{
	struct replica_df *df = calloc(1, sizeof *df);

	if (df)
		mutex_init(&df->mutex);
	return df;
}

void replica_df_free(struct replica_df *df)
{
	mutex_fini(&df->mutex);
	free(df->files.at);
	free(df);
}

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* --- files in their grace period --- */

static bool add_hold(void *arg, struct bytes key, struct bytes value)
{
	struct removed_files *f = arg;

	if (key.len != 17)
		return true;
	if (f->count == FILES_MAX || !array_reserve(f->at, f->cap, f->count + 1))
		return false;
	f->at[f->count++] = (struct removed_file){.id = get_be64((const uint8_t *)key.p + 9),
						  .is_open = object_hold_is_for_open_file(value)};
	return true;
}

static int by_id(const void *a, const void *b)
{
	const struct removed_file *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static struct removed_file known_file(struct local_replica *r, uint64_t id)
{
	const struct removed_files *known = &r->df->files;
	const struct removed_file fresh = {.id = id, .seen_ns = (int64_t)r->grace_ns};
	const struct removed_file *old =
		known->count ? bsearch(&fresh, known->at, known->count, sizeof fresh, by_id) : NULL;

	return old ? *old : fresh;
}

/* Read the holds again.  What is known of a file is kept, so that each is measured once. */
static void list_files(struct local_replica *r)
{
	struct removed_files found = {.at = NULL};
	uint32_t count = 0;
	struct key holds;

	key_kind(&holds, KEY_UNLINKED);
	(void)!store_scan(r->store, NULL, &holds, &holds, add_hold, &found);
	if (found.count)
		qsort(found.at, found.count, sizeof *found.at, by_id);
	for (uint32_t i = 0; i < found.count; i++) {
		const struct removed_file hold = found.at[i];

		if (!count || found.at[count - 1].id != hold.id)
			found.at[count++] = known_file(r, hold.id);
		found.at[count - 1].is_open |= hold.is_open;
	}
	found.count = count;
	free(r->df->files.at);
	r->df->files = found;
}

static struct gain measure_file(struct store *s, uint64_t id)
{
	struct gain gain = {0, 0};
	struct object_raw raw;
	struct object o;

	if (object_get(store_keyspace(s), id, &raw, &o) || o.nlink)
		return gain;
	if (o.alloc_bytes && !(o.flags & OBJECT_INLINE))
		gain.stored_bytes = object_exclusive_bytes(s, o.content);
	gain.reserved_bytes = object_claimed_bytes(store_keyspace(s), id, &o) - o.alloc_bytes;
	return gain;
}

static struct gain gain_of_files(struct local_replica *r)
{
	const struct removed_files *files = &r->df->files;
	struct gain sum = {0, 0};

	list_files(r);
	for (uint32_t i = 0; i < files->count; i++) {
		struct removed_file *f = &files->at[i];

		if (f->is_open || (int64_t)r->grace_ns - f->seen_ns > HELD_NS)
			continue;
		if (!f->is_measured)
			f->gain = measure_file(r->store, f->id);
		f->is_measured = true;
		sum.stored_bytes += f->gain.stored_bytes;
		sum.reserved_bytes += f->gain.reserved_bytes;
	}
	return sum;
}

/* --- contents that are being collected --- */

static uint64_t garbage_bytes(struct store *s)
{
	struct key prefix, k;
	uint64_t bytes = 0;

	key_kind(&prefix, KEY_GARBAGE);
	k = prefix;
	for (uint32_t n = 0; n < CONTENTS_MAX && !object_first_key(store_keyspace(s), &prefix, &k);
	     n++, key_advance(&k))
		bytes += k.len == 9 ? object_exclusive_bytes(s, get_be64(k.b + 1)) : 0;
	return bytes;
}

/* --- what the other members have yet to report --- */

/* How much more this node has available than the fullest one. */
static uint64_t lead_bytes(struct local_replica *r, const struct store_space *own)
{
	return minus(own->avail_bytes,
		     store_data_capacity(r->store, node_free_space(cluster_node(r->cluster))));
}

static uint64_t lately_freed_bytes(struct local_replica *r)
{
	return minus(store_churn(r->store).freed_bytes, r->df->freed_bytes[0]);
}

/* The lead without its rise since the last deletes, which the others are going to make up. */
static uint64_t lasting_lead_bytes(struct local_replica *r, const struct store_space *own)
{
	const uint64_t lead = lead_bytes(r, own), least = minus(lead, lately_freed_bytes(r));

	if (r->df->quiet_lead > lead)
		return lead;
	return r->df->quiet_lead > least ? r->df->quiet_lead : least;
}

void replica_df_tend(struct local_replica *r)
{
	struct replica_df *df = r->df;
	struct store_space own;

	mutex_lock(&df->mutex);
	if (store_mono_ns(r->store) - df->sampled_ns >= SECOND_NS) {
		df->sampled_ns = store_mono_ns(r->store);
		list_files(r);
		if (!store_space(r->store, &own) && lately_freed_bytes(r) < QUIET_BYTES)
			df->quiet_lead = lead_bytes(r, &own);
		memmove(df->freed_bytes, df->freed_bytes + 1, (SAMPLES - 1) * sizeof(uint64_t));
		df->freed_bytes[SAMPLES - 1] = store_churn(r->store).freed_bytes;
	}
	mutex_unlock(&df->mutex);
}

/* --- the sum --- */

static bool data_is_kept(struct local_replica *r)
{
	return store_data_is_pinned(r->store) ||
	       (r->cluster && node_others_share_data(cluster_node(r->cluster)));
}

/* A file that takes its next step between two of the readings would count twice. */
static enum vs_err measure(struct local_replica *r, struct gain *gain, struct store_space *own)
{
	enum vs_err err;
	uint32_t count = 0;
	uint64_t freed;

	do {
		freed = store_churn(r->store).freed_bytes;
		*gain = r->cluster ? gain_of_files(r) : (struct gain){0, 0};
		gain->stored_bytes += garbage_bytes(r->store);
		err = store_space(r->store, own);
	} while (!err && (gain->stored_bytes || gain->reserved_bytes) &&
		 freed != store_churn(r->store).freed_bytes && ++count < MEASUREMENTS);
	return err;
}

enum vs_err replica_df_space(struct local_replica *r, uint64_t reserved_bytes,
			     struct store_space *out)
{
	struct gain gain;
	uint64_t freed;
	enum vs_err err;

	mutex_lock(&r->df->mutex);
	err = measure(r, &gain, out);
	if (!err && r->cluster)
		out->avail_bytes -= lasting_lead_bytes(r, out);
	mutex_unlock(&r->df->mutex);
	if (err)
		return err;
	freed = gain.stored_bytes < out->live_bytes ? gain.stored_bytes : out->live_bytes;
	if (freed && data_is_kept(r))
		freed = 0;
	out->live_bytes -= freed;
	out->used_bytes -= freed;
	out->avail_bytes += store_data_capacity(r->store, minus(freed, out->lacking_bytes));
	out->total_bytes = out->used_bytes + out->avail_bytes;
	out->avail_bytes = minus(out->avail_bytes, minus(reserved_bytes, gain.reserved_bytes));
	return VS_OK;
}
