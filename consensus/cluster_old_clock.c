/*
 * The clocks of members of release 0.3.0.  They report none, and expire /.recovered by their own,
 * so the dates in their transactions are all that shows one that is ahead.
 */
#include "consensus/cluster_int.h"
#include "consensus/service/session.h"
#include "engine/object/object.h"

#define NS INT64_C(1000000000)
#define DEPTH_MAX 4096u

struct dated_change {
	uint64_t session;
	uint64_t date_ns;      /* 0: it has none */
	uint64_t removes_from; /* a directory; 0: none, or it is a rename */
};

static struct dated_change read_change(struct bytes meta)
{
	struct dated_change d = {0};
	bool adds_name = false;
	struct txn_reader r;
	struct txn_item it;

	if (txn_reader_init(&r, meta))
		return d;
	d.session = r.session;
	while (!txn_reader_next(&r, &it)) {
		const uint8_t *key = it.key.p;

		if (it.key.len < 9)
			continue;
		if (*key == KEY_OBJECT && it.kind == TXN_MAX && it.off == OBJECT_OFF_CTIME)
			d.date_ns = it.number;
		if (*key == KEY_ENTRY && it.kind == TXN_DEL)
			d.removes_from = get_be64(key + 1);
		adds_name |= *key == KEY_ENTRY && it.kind == TXN_PUT;
	}
	if (adds_name)
		d.removes_from = 0;
	/* A client has its own clock, and expires nothing. */
	if (d.date_ns && session_of_txn(meta))
		d.date_ns = 0;
	return d;
}

/* 0 if the clocks agree.  An earlier date proves nothing: the transaction may have waited. */
static int64_t seconds_ahead(struct cluster *c, uint64_t date_ns)
{
	const int64_t s = (int64_t)(date_ns - keyspace_agreed_ns(store_keyspace(c->store))) / NS;

	return s >= EXPIRY_SKEW_S ? s : 0;
}

static bool is_in_recovered(struct keyspace *ks, uint64_t dir)
{
	struct object_raw raw;
	struct object o;

	for (uint32_t depth = 0; dir != OBJECT_RECOVERED_ROOT; depth++) {
		if (dir == OBJECT_ROOT || depth == DEPTH_MAX || object_get(ks, dir, &raw, &o))
			return false;
		dir = o.parent;
	}
	return true;
}

/* The items stay, so that every member sees the date.  They also need the directory to exist. */
bool cluster_old_clock_veto(void *cluster, struct bytes meta, struct txn *instead)
{
	struct cluster *c = cluster;
	const struct dated_change d = read_change(meta);
	struct key dir;

	if (!d.removes_from || !d.date_ns || !seconds_ahead(c, d.date_ns) ||
	    !is_in_recovered(store_keyspace(c->store), d.removes_from))
		return false;
	key_u64(&dir, KEY_OBJECT, d.removes_from);
	txn_if_absent(instead, &dir);
	txn_append_encoded(instead, meta);
	return true;
}

void cluster_old_clock_observe(struct cluster *c, struct bytes meta)
{
	const struct dated_change d = read_change(meta);
	const uint64_t lanes = d.session - d.session % NODE_PROPOSAL_SLOTS;
	struct old_clock seen = {0};
	uint32_t i = 0;

	if (!d.date_ns || !lanes)
		return;
	if (seconds_ahead(c, d.date_ns))
		seen = (struct old_clock){lanes, d.date_ns - store_mono_ns(c->store)};
	mutex_lock(&c->mutex);
	while (i < MEMBERS_MAX && c->old_clock[i].lanes != lanes)
		i++;
	if (i < MEMBERS_MAX)
		c->old_clock[i] = seen;
	else if (seen.lanes)
		c->old_clock[c->old_clocks_seen++ % MEMBERS_MAX] = seen;
	mutex_unlock(&c->mutex);
}

int64_t cluster_old_clock_of_lanes(struct cluster *c, uint64_t lanes)
{
	uint64_t clock_ns = 0;

	mutex_lock(&c->mutex);
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		if (c->old_clock[i].lanes == lanes)
			clock_ns = c->old_clock[i].clock_ns;
	mutex_unlock(&c->mutex);
	return clock_ns ? seconds_ahead(c, clock_ns + store_mono_ns(c->store)) : 0;
}
