/* The tier of the cluster: its options, the operator's commands, and what the bucket must hold. */
#include "tests/sim/group_sim_tier.h"

#include "engine/crypt/keyring.h"
#include "fs/ops/ops.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#define PACK_LEN (128u << 10)
#define TIMEOUT_MS 2000u
#define BACKUP_KEEP_S 10u
#define COMMAND_NS UINT64_C(8000000000) /* after this, the operator interrupts a command */
#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

static void tier_says(void *arg, enum tier_event kind, const char *text)
{
	const struct bucket_user *user = arg;

	(void)kind;
	group_event(user->s, "the tier of node %u says: %s", user->node, text);
}

static void user_init(struct group_sim *s, struct bucket_user *user, enum bucket_role role,
		      uint32_t node)
{
	*user = (struct bucket_user){.s = s, .role = role, .node = node};
	user->config = (struct tier_config){.address = {.url = "s3://bucket/files"},
					    .cache_bytes = s->tier->cache_bytes,
					    .pack_bytes = PACK_LEN,
					    .timeout_ms = TIMEOUT_MS,
					    .grace_s = TIER_GRACE_S,
					    .backup_keep_s = BACKUP_KEEP_S,
					    .open = group_bucket_open,
					    .event = tier_says,
					    .arg = user,
					    .keys = s->tier->keys};
}

void group_tier_new(struct group_sim *s)
{
	struct group_tier *t = s->tier = alloc_zeroed(1, sizeof *t);
	char why[KEYRING_WHY_MAX];

	objstore_mem_init(&t->bucket);
	t->rnd = rnd_of(s->o.seed ^ 0x71e5);
	if (rnd_chance(&t->rnd, 1, 2))
		vs_assert(keyring_parse(group_text(KEY), &t->keys, why) == VS_OK);
	t->cache_bytes = rnd_chance(&t->rnd, 1, 2) ? PACK_LEN : 0;
	for (uint32_t id = 1; id <= MESH_NODES; id++)
		user_init(s, &t->member[id], BUCKET_MEMBER, id);
	user_init(s, &t->copy, BUCKET_COPY, 0);
	user_init(s, &t->reader, BUCKET_READER, 0);
}

void group_tier_free(struct group_sim *s)
{
	if (s->tier->image)
		env_mem_free(s->tier->image);
	keyring_free(s->tier->keys);
	objstore_mem_fini(&s->tier->bucket);
	free(s->tier);
}

const struct tier_config *group_tier_config(void *sim, uint32_t id)
{
	const struct group_sim *s = sim;

	if (!s->tier)
		return NULL;
	return id ? &s->tier->member[id].config : &s->tier->reader.config;
}

/* --- commands --- */

struct command {
	struct vs_progress progress;
	uint64_t until_ns;
};

static bool is_in_time(void *arg, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return coop_now_ns() < ((const struct command *)arg)->until_ns;
}

static const struct vs_progress *begin_command(struct command *c)
{
	*c = (struct command){{is_in_time, c}, coop_now_ns() + COMMAND_NS};
	return &c->progress;
}

static struct tier *tier_of(const struct call *u)
{
	return replica_tier(u->fs->replica);
}

static enum vs_err VS_MUST_USE evict(struct call *u)
{
	struct command c;
	uint64_t bytes = 0;
	enum vs_err err = tier_flush(tier_of(u), begin_command(&c));

	if (!err)
		err = tier_evict(tier_of(u), OBJECT_ROOT, &c.progress, &bytes);
	u->s->counts.evicted_bytes += bytes;
	return err;
}

static enum vs_err VS_MUST_USE warm(struct call *u)
{
	struct command c;
	uint64_t bytes = 0;
	enum vs_err err = tier_warm(tier_of(u), OBJECT_ROOT, begin_command(&c), &bytes);

	u->s->counts.downloaded_bytes += bytes;
	return err;
}

static enum vs_err VS_MUST_USE back_up(struct call *u)
{
	struct group_tier *t = u->s->tier;
	struct command c;
	enum vs_err err = tier_back_up(tier_of(u), begin_command(&c));

	if (!err && u->begin > t->backup_begin)
		t->backup_begin = u->begin;
	return err;
}

static void name_damaged(void *sim, const char *path)
{
	group_event(sim, "the tier's scrub names %s", path);
}

static enum vs_err VS_MUST_USE scrub(struct call *u)
{
	struct store_scrub_result result = {.errors = 0};
	struct command c;
	enum vs_err err = tier_scrub(tier_of(u), begin_command(&c), &result, name_damaged, u->s);

	/* Two bad downloads make the leader distrust a metadata backup for good. */
	if (u->s->tier->garbled && strstr(result.first_error, "metadata backup"))
		result.errors = 0;
	/* A repair would hide that a pack was lost. */
	if (!err && u->s->weather.calm && (result.errors || result.repaired))
		group_wrong(u->s, "E42: the bucket lacks data of node %u: %s", u->node,
			    result.first_error);
	return err;
}

void group_op_tier(struct call *u)
{
	static const struct {
		const char *name;
		enum vs_err (*run)(struct call *u);
	} commands[] = {{"evict", evict}, {"evict", evict},    {"evict", evict},
			{"warm", warm},   {"backup", back_up}, {"scrub", scrub}};
	size_t i = rnd_below(&u->rnd, sizeof commands / sizeof *commands);
	enum vs_err err = replica_barrier(u->fs->replica);

	if (!err)
		err = commands[i].run(u);
	group_event(u->s, "%u node %u tier %s: %s", u->number, u->node, commands[i].name,
		    vs_err_name(err));
}

/* --- between the rounds --- */

enum vs_err group_tier_attached(struct call *u)
{
	struct tier_status status;

	tier_status(tier_of(u), &status);
	return status.state.mode == TIER_ACTIVE ? VS_OK : VS_ERR_BUSY;
}

/* No copy runs now, and none will run again without being recognised as one. */
static enum vs_err VS_MUST_USE take_over(struct call *u)
{
	struct tier_status status;
	enum vs_err err;

	tier_status(tier_of(u), &status);
	if (!status.copy && !status.state.rival)
		return VS_OK;
	err = tier_take_over(tier_of(u));
	u->s->counts.take_overs += !err;
	return err;
}

enum vs_err group_tier_check(struct call *u)
{
	enum vs_err err = take_over(u);

	if (!err)
		err = evict(u);
	return err ? err : scrub(u);
}

enum vs_err group_tier_check_empty(struct call *u)
{
	enum vs_err err = take_over(u);
	uint32_t packs = objstore_mem_count(&u->s->tier->bucket, "/packs/");
	struct tier_status status;

	/* The leader may still serve a request for a backup whose command was interrupted. */
	tier_status(tier_of(u), &status);
	if (!err && packs && (status.backups.count || !u->s->tier->dropped))
		err = tier_drop_backups(tier_of(u));
	u->s->tier->dropped |= !err;
	if (err || !packs)
		return err;
	group_event(u->s, "the bucket still has %u packs", packs);
	coop_sleep(1);
	return VS_ERR_BUSY;
}
