/*
 * The gateway's operations on a few keys that share directories, from all nodes at once.
 *
 * Every put, copy and delete is conditional on what its user has just read, so the versions of a
 * key form a chain.  Each has an ETag of its own.  Then:
 *
 *   - one operation at most succeeds in replacing a version, or the absence of one
 *   - a read returns one whole version, and none that was refused or had been replaced before
 */
#include "tests/sim/group_sim_int.h"

#include "fs/ops/vfs.h"
#include "tests/lib/alloc_sure.h"
#include "tools/s3/server/change.h"

#include <stdio.h>
#include <stdlib.h>

_Static_assert((int)GROUP_ROUND < (int)GROUP_MARKS, "each operation of a round has a mark");

static const char *const keys[GROUP_KEYS] = {"k", "d/k", "d/e/k"};

/* What a read has found.  A mark stands for the operation that wrote it; 0: there is no object. */
struct seen {
	uint32_t mark, content;
	struct source source;
};

static uint32_t words_of(uint32_t content)
{
	static const uint32_t words[] = {1, 400, 1500, 3000, 40000};

	return words[content % (sizeof words / sizeof *words)] + content;
}

static struct actor actor_of(const struct call *u)
{
	return (struct actor){.fs = u->fs,
			      .call = {.uid = u->c.uid, .gid = u->c.gid, .umask = u->c.umask},
			      .privileged = true};
}

enum vs_err group_objects_begin(struct call *u)
{
	char name[32];
	struct vfs_placement p = {.dir = OBJECT_ROOT, .mode = S_IFDIR | 0755};
	enum vs_err err;

	snprintf(name, sizeof name, "bucket%u", u->s->next);
	p.path = bytes_text(name);
	err = vfs_place(u->fs, &u->c, &p);
	u->s->objects = (struct group_objects){.bucket = p.attr.id};
	memcpy(u->s->objects.bucket_name, name, sizeof name);
	return err;
}

/* --- reading --- */

static enum vs_err VS_MUST_USE check_content(struct call *u, struct seen *seen)
{
	const uint32_t count = words_of(seen->content);
	uint32_t *words = alloc_sure((size_t)count * 4);
	bool whole = seen->source.version.attr.size == (uint64_t)count * 4;
	enum vs_err err = whole ? source_read(&seen->source, 0, words, (size_t)count * 4) : VS_OK;

	for (uint32_t i = 0; i < count && whole && !err; i++)
		whole = words[i] == seen->content;
	if (!whole)
		group_wrong(u->s, "P2: object version %u is not whole", seen->mark);
	free(words);
	return err;
}

/* The caller closes seen->source. */
static enum vs_err VS_MUST_USE look(struct call *u, struct actor *a, uint32_t key,
				    struct seen *seen)
{
	struct group_objects *o = &u->s->objects;
	const uint32_t creates = o->key[key].creates;
	const uint64_t begin = ++u->s->moment;
	enum vs_err err = vfs_fresh(u->fs);

	*seen = (struct seen){.mark = 0};
	if (!err)
		err = source_open(a, o->bucket, bytes_text(keys[key]), &seen->source);
	if (err == VS_ERR_NOENT && creates > o->key[key].deletes)
		group_wrong(u->s, "P1: object %s is gone, but nobody has deleted it", keys[key]);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	seen->mark = get_le32(seen->source.version.digest.md5);
	seen->content = get_le32(seen->source.version.digest.md5 + 4);
	if (!seen->mark || seen->mark > GROUP_ROUND || o->version[seen->mark].refused)
		group_wrong(u->s, "P2: object %s has version %u, which was not put", keys[key],
			    seen->mark);
	else if (o->version[seen->mark].replaced && o->version[seen->mark].replaced < begin)
		group_wrong(u->s, "P4: object %s still has version %u", keys[key], seen->mark);
	return u->s->failed ? VS_ERR_STALE : check_content(u, seen);
}

enum vs_err group_objects_check(struct call *u)
{
	struct actor a = actor_of(u);
	enum vs_err err = VS_OK;
	struct seen seen;

	for (uint32_t key = 0; key < GROUP_KEYS && !err; key++) {
		err = look(u, &a, key, &seen);
		source_close(&seen.source);
	}
	return err;
}

/* --- changing --- */

static enum vs_err VS_MUST_USE fill(struct sink *sink, uint32_t content)
{
	const uint32_t count = words_of(content);
	uint32_t *words = alloc_sure((size_t)count * 4);
	enum vs_err err;

	for (uint32_t i = 0; i < count; i++)
		words[i] = content;
	err = sink_write(sink, bytes_of(words, (size_t)count * 4));
	free(words);
	return err;
}

/* Put new content, or a copy of `from` if that is an object. */
static enum vs_err VS_MUST_USE put(struct actor *a, struct change c, uint32_t mark,
				   struct seen *from)
{
	struct digest digest = {.parts = 0};
	struct version version;
	struct sink sink;
	enum vs_err err;

	put_le32(digest.md5, mark);
	put_le32(digest.md5 + 4, from->mark ? from->content : mark);
	c.digest = &digest;
	sink_init(&sink, a, OBJECT_ROOT);
	err = from->mark ? sink_copy(&sink, &from->source, 0, from->source.version.attr.size)
			 : fill(&sink, mark);
	if (!err)
		err = change_put(a, &c, &sink, &version);
	sink_fini(&sink);
	return err;
}

static void note_success(struct call *u, uint32_t key, uint32_t replaced)
{
	struct group_objects *o = &u->s->objects;

	if (replaced ? o->version[replaced].replaced != 0
		     : ++o->key[key].creates > o->key[key].deletes + 1)
		group_wrong(u->s, "P4: two conditional operations have replaced version %u of %s",
			    replaced, keys[key]);
	o->version[replaced].replaced = ++u->s->moment;
}

static void change(struct call *u, struct actor *a, uint32_t key, const struct seen *old,
		   struct seen *from)
{
	struct group_sim *s = u->s;
	const uint32_t mark = 1 + u->number % GROUP_ROUND;
	const bool deletes = old->mark && !from->mark && rnd_chance(&u->rnd, 1, 3);
	const struct change c = {.bucket = bytes_text(s->objects.bucket_name),
				 .key = bytes_text(keys[key]),
				 .if_match = old->mark ? old->source.version.etag : NULL,
				 .if_none_match = old->mark ? NULL : "*"};
	enum vs_err err;

	s->objects.key[key].deletes += deletes;
	err = deletes ? change_delete(a, &c) : put(a, c, mark, from);
	if (!err)
		err = actor_sync(a);
	group_event(s, "%u node %u %s %s: version %u over %u: %s", u->number, u->node,
		    deletes ? "deletes" : "puts", keys[key], mark, old->mark, vs_err_name(err));
	/* A hold of the source may have come too late. */
	if (!group_is_answer(u, err) || (err == VS_ERR_STALE && s->o.faults))
		return;
	if (err == VS_ERR_EXIST || (err == VS_ERR_NOENT && old->mark)) {
		s->objects.version[mark].refused = true;
		s->objects.key[key].deletes -= deletes;
		s->counts.object_conflicts++;
	} else if (err) {
		group_wrong(s, "P6: operation %u on an object fails: %s", u->number,
			    vs_err_name(err));
	} else {
		note_success(u, key, old->mark);
		s->counts.object_deletes += deletes;
		s->counts.object_copies += from->mark != 0;
		s->counts.object_puts += !deletes && !from->mark;
	}
}

void group_op_object(struct call *u)
{
	const uint32_t key = (uint32_t)rnd_below(&u->rnd, GROUP_KEYS);
	struct seen old, from = {.mark = 0};
	struct actor a = actor_of(u);
	enum vs_err err = look(u, &a, key, &old);

	source_close(&old.source);
	if (!err && rnd_chance(&u->rnd, 1, 3))
		err = look(u, &a, (uint32_t)rnd_below(&u->rnd, GROUP_KEYS), &from);
	if (!err) {
		group_dawdle(u);
		change(u, &a, key, &old, &from);
	} else if (group_is_answer(u, err) && (err != VS_ERR_STALE || !u->s->o.faults)) {
		group_wrong(u->s, "P4: operation %u cannot read an object: %s", u->number,
			    vs_err_name(err));
	}
	source_close(&from.source);
}
