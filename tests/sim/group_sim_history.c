/* The history of a round, and the objects that users know. */
#include "tests/sim/group_sim_int.h"

#include "engine/base/assert.h"

#include <sys/stat.h>
#include <unistd.h>

static const char *const names[GM_NAMES] = {"a", "b", "c", "d", "e", "f"};

struct bytes group_text(const char *s)
{
	return bytes_of(s, strlen(s));
}

struct bytes group_name(uint32_t name)
{
	return group_text(names[name]);
}

/* --- the history --- */

uint32_t group_begin(struct call *u, const struct gm_op *op)
{
	struct group_sim *s = u->s;
	uint32_t at = s->count++;

	vs_assert(at < GROUP_HISTORY);
	s->history[at] = (struct group_op){.op = *op, .begin = u->begin, .end = UINT64_MAX};
	s->number[at] = u->number;
	s->history[at].op.session = u->session;
	return at;
}

bool group_is_answer(const struct call *u, enum vs_err err)
{
	struct group_sim *s = u->s;
	enum vs_err_class class = vs_err_class(err);
	bool excused;

	/* the node died before its answer left */
	if (u->fs && env_mem_is_off(mesh_disk(s->m, u->node)))
		return false;
	if (err == VS_ERR_NO_QUORUM || err == VS_ERR_LOST || err == VS_ERR_STOPPED ||
	    err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED)
		excused = s->o.faults || s->with & GROUP_DAMAGE;
	else if (err == VS_ERR_CORRUPT_CHUNK && s->bucket_garbled)
		excused = true;
	else if (err == VS_ERR_NOMEM)
		excused = s->o.faults & WEATHER_MEMORY;
	else if (class == VS_CLASS_SPACE)
		excused = s->o.faults & WEATHER_FULL;
	else if (class == VS_CLASS_DAMAGE || class == VS_CLASS_FATAL)
		excused = err != VS_ERR_INTERNAL && weather_excuses(&s->weather, u->node);
	else
		return true;
	if (!excused)
		group_wrong(s, "P6: operation %u fails without a fault: %s", u->number,
			    vs_err_name(err));
	return false;
}

bool group_is_write_answer(const struct call *u, enum vs_err err)
{
	if (err == VS_ERR_BUSY && (u->s->o.faults || u->s->with & GROUP_DAMAGE))
		return false;
	return group_is_answer(u, err);
}

void group_dawdle(struct call *u)
{
	uint64_t most_us = rnd_chance(&u->rnd, 1, 40) ? 5000000 : 30000;

	if (!u->s->weather.calm)
		usleep((useconds_t)rnd_below(&u->rnd, most_us));
}

bool group_end(struct call *u, uint32_t at, enum vs_err err)
{
	struct group_sim *s = u->s;
	struct group_op *o = &s->history[at];
	const bool writes = o->op.kind == GM_COMMIT || o->op.kind == GM_REPLACE;
	char line[GROUP_EVENT_LEN];

	if ((writes ? group_is_write_answer : group_is_answer)(u, err)) {
		o->op.known = true;
		o->op.err = err;
		o->end = ++s->moment;
		s->known++;
		s->room += err && (o->op.kind <= GM_CREATE || o->op.kind == GM_LINK);
	} else {
		s->unknown++;
	}
	gm_print(&o->op, line, sizeof line);
	group_event(s, "%u node %u %s %s", u->number, u->node, line,
		    !o->op.known ? vs_err_name(err)
		    : u->kc.hit  ? "(cached)"
				 : "");
	/* A rename that the kernel answers by itself has only read two names. */
	if ((gm_only_reads(&o->op) || (o->op.kind == GM_RENAME && u->kc.hit)) &&
	    (!o->op.known || group_may_be_stale(u))) {
		s->counts.excused += o->op.known;
		o->op.kind = GM_KINDS;
	}
	/* P7: what is refused for want of space has not happened; but a close tries again */
	if (err == VS_ERR_NOSPC && !writes)
		o->op.kind = GM_KINDS;
	return o->op.known;
}

/* --- objects --- */

static uint8_t type_of(uint32_t mode)
{
	return S_ISDIR(mode) ? GM_DIR : S_ISLNK(mode) ? GM_SYMLINK : GM_FILE;
}

void group_learn(struct group_sim *s, const struct vfs_attr *a)
{
	uint32_t tag = a->uid;
	struct group_object *o = &s->object[tag < s->next ? tag : 0];

	if (tag >= s->next || !tag || (o->id && o->id != a->id)) {
		group_wrong(s, "object %llu says it is #%u, which is %llu",
			    (unsigned long long)a->id, tag, (unsigned long long)o->id);
		return;
	}
	if (!o->id && tag != GM_ROOT)
		s->lately[tag % GROUP_LATELY] = tag;
	*o = (struct group_object){a->id, type_of(a->mode), o->is_queued, o->is_written};
}

struct gm_seen group_seen_of(const struct vfs_attr *a)
{
	return (struct gm_seen){.tag = a->uid,
				.links = (uint32_t)a->nlink,
				.size = (uint32_t)a->size,
				.mode = a->mode & 07777,
				.type = type_of(a->mode)};
}

uint32_t group_pick(struct call *u, uint32_t types)
{
	struct group_sim *s = u->s;

	for (int i = 0; i < 8; i++) {
		uint32_t tag = s->lately[rnd_below(&u->rnd, GROUP_LATELY)];

		if (tag && types & 1u << s->object[tag].type && !s->object[tag].is_queued)
			return tag;
	}
	return 0;
}

uint32_t group_pick_dir(struct call *u)
{
	uint32_t tag = rnd_chance(&u->rnd, 1, 2) ? 0 : group_pick(u, 1u << GM_DIR);

	return tag ? tag : GM_ROOT;
}

uint32_t group_pick_name(struct call *u)
{
	return (uint32_t)rnd_below(&u->rnd, GM_NAMES);
}

uint64_t group_id_of(const struct call *u, uint32_t tag)
{
	return tag == GM_ROOT ? u->s->root : u->s->object[tag].id;
}
