/* The way to the bucket: its delays and faults, and a check of who changes what. */
#include "tests/sim/group_sim_tier.h"

#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#include <stdio.h>
#include <unistd.h>

#define MS UINT64_C(1000000)
#define LATENCY_US 20000u
#define OUTAGE_MS 8000u
#define OUTAGE_EVERY 300u /* steps of the fault schedule */

enum method { PUT = 1, GET = 2, REMOVE = 4, LIST = 8, ALL_METHODS = 15 };

struct client {
	struct objstore base;
	const struct bucket_user *user;
	uint32_t timeout_ms;
	const atomic_bool *stop;
};

struct request {
	struct objstore *bucket; /* NULL: the request does not arrive */
	enum vs_err err;         /* in place of the bucket's answer */
	enum bucket_fault fault;
	uint32_t group;
};

static void draw_reply(struct bucket_outage *outage)
{
	struct rnd rnd = rnd_of(outage->until_ns);

	outage->reply = &bucket_replies[rnd_below(&rnd, bucket_reply_count)];
	outage->methods =
		rnd_chance(&rnd, 1, 3) ? ALL_METHODS : (uint32_t)rnd_between(&rnd, 1, ALL_METHODS);
	outage->objects =
		rnd_chance(&rnd, 1, 2) ? UINT32_MAX : (uint32_t)rnd_below(&rnd, UINT32_MAX);
}

/* What the client makes of the outage's reply to this request; VS_OK if it is spared. */
static enum vs_err reply_to(const struct bucket_outage *outage, enum method method,
			    const char *name)
{
	if (!(outage->methods & method) ||
	    !(outage->objects >> checksum_xxh3(name, strlen(name)) % 32 & 1))
		return VS_OK;
	if (outage->reply->err != VS_ERR_NOENT)
		return outage->reply->err;
	/* The bucket does not lie about an object, but the reply can come where it makes no sense.
	 */
	return method & (PUT | LIST) ? VS_ERR_TIER_DOWN : VS_OK;
}

void group_bucket_step(struct group_sim *s)
{
	struct group_tier *t = s->tier;
	struct bucket_outage outage = {0};
	uint32_t node;

	if (!rnd_chance(&t->rnd, 1, OUTAGE_EVERY))
		return;
	outage.fault = (enum bucket_fault)rnd_between(&t->rnd, BUCKET_DOWN, BUCKET_FAULTS - 1);
	outage.until_ns = coop_now_ns() + rnd_below(&t->rnd, OUTAGE_MS) * MS;
	draw_reply(&outage);
	node = rnd_chance(&t->rnd, 1, 2) ? 0 : (uint32_t)rnd_between(&t->rnd, 1, s->o.nodes);
	for (uint32_t id = 1; id <= s->o.nodes; id++)
		if (!node || id == node)
			t->outage[id] = outage;
	group_event(s, "the bucket has fault %d for node %u (0: all) until %.3f", (int)outage.fault,
		    node, (double)outage.until_ns / 1e9);
}

static enum bucket_fault fault_for(const struct bucket_user *user)
{
	const struct bucket_outage *outage = &user->s->tier->outage[user->node];

	return user->s->weather.calm || coop_now_ns() > outage->until_ns ? BUCKET_WORKS
									 : outage->fault;
}

static void travel(const struct client *c, enum bucket_fault fault)
{
	struct group_sim *s = c->user->s;

	if (c->user->node && !s->weather.calm)
		usleep((useconds_t)rnd_below(&s->tier->rnd, LATENCY_US));
	for (uint32_t ms = 0; fault == BUCKET_HANGS && ms < c->timeout_ms && !*c->stop; ms += 100)
		usleep(100000);
}

/* The bucket is no part of the node: it neither stands still with it nor shares its memory. */
static struct request send_request(struct objstore *o, enum method method, const char *name)
{
	const struct client *c = (const struct client *)o;
	struct group_sim *s = c->user->s;
	struct rnd *rnd = &s->tier->rnd;
	struct request r = {.bucket = &s->tier->bucket.base, .fault = fault_for(c->user)};

	travel(c, r.fault);
	if (r.fault >= BUCKET_FLAKY && rnd_chance(rnd, 2, 3))
		r.fault = BUCKET_WORKS;
	if (c->user->node && env_mem_is_off(mesh_disk(s->m, c->user->node)))
		r.fault = BUCKET_DOWN;
	if (r.fault == BUCKET_REPLIES)
		r.err = reply_to(&s->tier->outage[c->user->node], method, name);
	else if (r.fault >= BUCKET_DOWN && r.fault <= BUCKET_FLAKY)
		r.err = VS_ERR_TIER_DOWN;
	if (r.err) {
		if (r.fault < BUCKET_HANGS || rnd_chance(rnd, 1, 2))
			r.bucket = NULL;
		s->counts.bucket_errors++;
	}
	r.group = coop_group(0);
	return r;
}

static enum vs_err answer(const struct request *r, enum vs_err err, char *why)
{
	(void)coop_group(r->group);
	snprintf(why, OBJSTORE_WHY_MAX, "simulated fault");
	return r->err ? r->err : err;
}

static bool is_marker(const char *name)
{
	return strstr(name, "/owners/") != NULL;
}

static void check_change(const struct bucket_user *user, const char *name, bool removal)
{
	struct group_sim *s = user->s;

	group_event(s, "node %u %s %s", user->node, removal ? "deletes" : "uploads",
		    strchr(name, '/') + 1);
	if (user->role == BUCKET_READER)
		group_wrong(s, "P1: a read-only store changes %s", name);
	if (user->role == BUCKET_COPY && removal && !is_marker(name))
		group_wrong(s, "E44: a copy deletes %s", name);
}

static void count_upload(const struct bucket_user *user, const char *name)
{
	struct group_sim *s = user->s;
	struct group_tier *t = s->tier;
	uint64_t hash = checksum_xxh3(name, strlen(name));
	struct pack_id pack;

	if (user->role != BUCKET_MEMBER)
		return;
	if (is_marker(name)) {
		t->markers += hash != t->last_marker;
		t->last_marker = hash;
	} else if (pack_name_parse(strtoull(name, NULL, 16), name, &pack)) {
		*(t->keys ? &s->counts.encrypted_packs : &s->counts.plain_packs) += 1;
		/* Without faults, only the collector goes back to earlier chunks. */
		s->counts.packs_rewritten +=
			s->weather.calm && chunk_id_cmp(pack.first, t->newest_pack) < 0;
		if (chunk_id_cmp(pack.first, t->newest_pack) > 0)
			t->newest_pack = pack.first;
	}
}

static enum vs_err client_put(struct objstore *o, const char *name, struct bytes data,
			      bool *confirmed, char *why)
{
	const struct bucket_user *user = ((const struct client *)o)->user;
	struct request r = send_request(o, PUT, name);
	enum vs_err err = VS_OK;

	*confirmed = true;
	if (r.bucket && r.fault != BUCKET_FORGETS) {
		check_change(user, name, false);
		err = r.bucket->put(r.bucket, name, data, confirmed, why);
		count_upload(user, name);
	}
	return answer(&r, err, why);
}

static enum vs_err client_get(struct objstore *o, const char *name, uint32_t off, void *buf,
			      uint32_t len, char *why)
{
	struct group_sim *s = ((const struct client *)o)->user->s;
	struct request r = send_request(o, GET, name);
	enum vs_err err = r.err ? r.err : r.bucket->get(r.bucket, name, off, buf, len, why);

	if (!err && r.fault == BUCKET_GARBLES) {
		((uint8_t *)buf)[rnd_below(&s->tier->rnd, len)] ^= 4;
		s->tier->garbled = s->bucket_garbled = true;
	}
	return answer(&r, err, why);
}

static enum vs_err client_remove(struct objstore *o, const char *name, char *why)
{
	const struct bucket_user *user = ((const struct client *)o)->user;
	struct request r = send_request(o, REMOVE, name);
	enum vs_err err = VS_OK;

	if (r.bucket) {
		check_change(user, name, true);
		err = r.bucket->remove(r.bucket, name, why);
		user->s->counts.packs_deleted += !user->s->weather.calm && strstr(name, "/packs/");
	}
	return answer(&r, err, why);
}

struct page {
	struct {
		char name[PACK_NAME_MAX];
		uint64_t len;
	} object[8];
	uint32_t count;
};

static void add_to_page(void *arg, const char *name, uint64_t len)
{
	struct page *p = arg;

	vs_assert(p->count < sizeof p->object / sizeof *p->object);
	snprintf(p->object[p->count].name, PACK_NAME_MAX, "%s", name);
	p->object[p->count++].len = len;
}

/* The caller sees the page when it has arrived, and as its own node again. */
static enum vs_err client_list(struct objstore *o, struct objstore_listing *listing, char *why)
{
	struct request r = send_request(o, LIST, listing->prefix);
	struct objstore_listing own = *listing;
	struct page page = {.count = 0};
	enum vs_err err;

	own.each = add_to_page;
	own.arg = &page;
	err = answer(&r, r.err ? r.err : r.bucket->list(r.bucket, &own, why), why);
	if (err)
		return err;
	memcpy(listing->token, own.token, sizeof own.token);
	for (uint32_t i = 0; i < page.count && listing->each; i++)
		listing->each(listing->arg, page.object[i].name, page.object[i].len);
	return VS_OK;
}

static void close_client(struct objstore *o)
{
	free(o);
}

enum vs_err group_bucket_open(void *arg, const struct objstore_address *address,
			      uint32_t timeout_ms, const atomic_bool *stop, struct objstore **out)
{
	struct client *c = alloc_sure(sizeof *c);

	(void)address;
	*c = (struct client){{client_put, client_get, client_remove, client_list, close_client,
			      false, 0, 0},
			     arg,
			     timeout_ms,
			     stop};
	*out = &c->base;
	return VS_OK;
}
