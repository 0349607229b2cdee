/* Listing a versioned bucket.  No key ever moves, so this is one ordered scan without retries. */
#include "tools/s3/server/versions_int.h"

#define ABOVE_ALL '\xff' /* no key has this byte */

struct scan {
	struct actor *actor;
	const struct listing_query *query;
	uint32_t count;
	size_t bound_len, key_len;
	char bound[PATH_KEY_MAX + 1]; /* the next key is not below it */
	char key[PATH_KEY_MAX + 1];
	uint64_t dir; /* of that key */
};

/* Append to s->key the first rest in dir that is not below `bound`.  VS_ERR_END. */
static enum vs_err VS_MUST_USE seek(struct scan *s, uint64_t dir, struct bytes bound)
{
	uint8_t first[VERSIONS_SEGMENT + 1], passed[KEY_NAME_MAX + 1] = {0};
	const struct bytes start = versions_next_name(&bound, first);
	const size_t at = s->key_len;
	struct vfs_name next;
	enum vs_err err;

	for (struct bytes from = start; !(err = files_next_name(s->actor->fs, dir, from, &next));
	     from = bytes_of(passed, sizeof passed)) {
		const bool goes_on = next.len > VERSIONS_SEGMENT;
		const bool is_start = !bytes_cmp(bytes_of(next.text, next.len), start);

		s->key_len = at + next.len - goes_on;
		if (s->key_len > PATH_KEY_MAX)
			return VS_ERR_CORRUPT_VALUE;
		for (size_t n = at; n < s->key_len; n++)
			s->key[n] = (char)versions_decode((uint8_t)next.text[n - at]);
		s->dir = next.id;
		if (!goes_on)
			return VS_OK;
		err = seek(s, next.id, is_start ? bound : bytes_text(""));
		if (err != VS_ERR_END)
			return err;
		memcpy(passed, next.text, next.len);
	}
	return err == VS_ERR_NOENT ? VS_ERR_END : err;
}

/* Go on with the first key that is not below that text followed by `last`. */
static void pass(struct scan *s, struct bytes text, char last)
{
	s->bound_len = text.len < PATH_KEY_MAX ? text.len : PATH_KEY_MAX;
	memcpy(s->bound, text.p, s->bound_len);
	s->bound[s->bound_len++] = last;
}

/* Only versions below this number are due.  VS_ERR_INVAL: the marker "null" has no place any more.
 */
static enum vs_err VS_MUST_USE resume(const struct scan *s, uint64_t *below)
{
	const struct listing_query *q = s->query;
	struct version v;
	enum vs_err err = VS_OK;

	*below = VERSIONS_NEWEST;
	if (!q->after_version || bytes_cmp(bytes_of(s->key, s->key_len), q->after) != 0)
		return VS_OK;
	if (!versions_parse_id(q->after_version, &v.note))
		return VS_ERR_INVAL;
	if (v.note.is_null)
		err = versions_find_in(s->actor, s->dir, META_NULL_ID, &v);
	if (!err)
		*below = v.note.number;
	return err == VS_ERR_NOENT ? VS_ERR_INVAL : err;
}

/* VS_ERR_RANGE: the page is full. */
static enum vs_err VS_MUST_USE emit(struct scan *s, size_t len, const struct version *v)
{
	if (s->count++ == s->query->max)
		return VS_ERR_RANGE;
	s->key[len] = 0;
	s->query->each(s->query->arg, bytes_of(s->key, len), v);
	return VS_OK;
}

/* Show the versions of s->key that are due, or its common prefix, and go on behind that. */
static enum vs_err VS_MUST_USE visit(struct scan *s)
{
	const struct listing_query *q = s->query;
	const struct bytes key = bytes_of(s->key, s->key_len);
	const struct bytes common =
		bytes_of(s->key, listing_common_prefix(key, q->prefix, q->delimiter));
	struct version v;
	uint64_t below, latest;
	enum vs_err err;

	if (common.len && bytes_cmp(common, q->after) <= 0) {
		pass(s, common, ABOVE_ALL);
		return VS_OK;
	}
	pass(s, key, 0);
	err = versions_newest(s->actor, s->dir, VERSIONS_NEWEST, &v);
	if (err || (v.note.is_marker && q->scope == LISTING_OBJECTS))
		return err;
	if (common.len) {
		pass(s, common, ABOVE_ALL);
		return emit(s, common.len, NULL);
	}
	latest = v.note.number;
	err = resume(s, &below);
	if (!err && latest >= below)
		err = versions_newest(s->actor, s->dir, below, &v);
	while (!err) {
		v.is_noncurrent = v.note.number != latest;
		err = emit(s, key.len, &v);
		if (!err)
			err = q->scope == LISTING_VERSIONS
				      ? versions_newest(s->actor, s->dir, v.note.number, &v)
				      : VS_ERR_NOENT;
	}
	return err;
}

enum vs_err versions_list(const struct objects *o, const struct listing_query *q, bool *more)
{
	struct scan s = {.actor = o->actor, .query = q, .bound_len = q->prefix.len};
	struct files_attr top;
	enum vs_err err = actor_may(o->actor, &o->dir, VFS_MAY_READ | VFS_MAY_SEARCH);

	*more = false;
	if (err || (err = versions_top(o, &top)) || q->prefix.len > PATH_KEY_MAX)
		return err;
	memcpy(s.bound, q->prefix.p, q->prefix.len);
	if (q->after.len && bytes_cmp(q->after, q->prefix) >= 0) {
		pass(&s, q->after, 0);
		s.bound_len -= q->after_version && q->after.len <= PATH_KEY_MAX;
	}
	while (!err || err == VS_ERR_NOENT) {
		actor_note_progress(o->actor);
		s.key_len = 0;
		err = seek(&s, top.id, bytes_of(s.bound, s.bound_len));
		/* A name that is no coded key would lead back, and the scan would never end. */
		if (!err &&
		    bytes_cmp(bytes_of(s.key, s.key_len), bytes_of(s.bound, s.bound_len)) < 0)
			err = VS_ERR_CORRUPT_VALUE;
		if (!err)
			err = bytes_starts(bytes_of(s.key, s.key_len), q->prefix) ? visit(&s)
										  : VS_ERR_END;
	}
	*more = err == VS_ERR_RANGE;
	return err == VS_ERR_RANGE || err == VS_ERR_END ? VS_OK : err;
}
