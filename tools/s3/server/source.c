#include "tools/s3/server/source.h"

#include "consensus/replica/replica_capture.h"
#include "engine/base/assert.h"
#include "tools/s3/server/path.h"

#include <unistd.h>

#define OPEN_ATTEMPTS 100u

/* The mode of the version also decides about public-read, and about the mode of a copy. */
static enum vs_err VS_MUST_USE apply_former_access(const struct actor *a,
						   struct files_attr *version)
{
	struct files_attr former;
	const enum vs_err err = files_former_access(a->fs, version->id, &former);

	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	version->mode &= former.mode | ~(uint32_t)(S_IRWXG | S_IRWXO);
	return actor_may(a, &former, VFS_MAY_READ);
}

enum vs_err source_open_found(struct actor *a, const struct files_attr *attr, bool is_granted,
			      struct source *out)
{
	struct files_attr now = *attr;
	enum vs_err err = VS_OK;

	*out = (struct source){.actor = a};
	if (S_ISREG(attr->mode)) {
		err = files_open(a->fs, &a->call, attr->id, &out->file);
		if (!err)
			err = files_stat(a->fs, attr->id, &now);
		/* Losing the name has changed its record, and so its ETag. */
		if (err == VS_ERR_NOENT || (!err && !now.nlink))
			err = VS_ERR_STALE;
	}
	if (!err)
		err = meta_version_load(a, &now, &out->version);
	if (!err && !is_granted)
		err = actor_may(a, &now, VFS_MAY_READ);
	out->file_mode = now.mode;
	if (!err && !is_granted && out->file)
		err = apply_former_access(a, &out->version.attr);
	if (err)
		source_close(out);
	return err == VS_ERR_NOENT && S_ISREG(attr->mode) ? VS_ERR_STALE : err;
}

enum vs_err source_open(struct actor *a, uint64_t bucket, struct bytes key, struct source *out)
{
	enum vs_err err = VS_ERR_STALE;
	struct path p;

	*out = (struct source){.actor = a};
	for (uint32_t n = 0; n < OPEN_ATTEMPTS && err == VS_ERR_STALE; n++) {
		err = path_resolve(a, bucket, key, &p);
		if (err == VS_ERR_NOTDIR ||
		    (!err && (!p.found || S_ISDIR(p.attr.mode) != path_names_dir(key))))
			return VS_ERR_NOENT;
		if (!err)
			err = source_open_found(a, &p.attr, false, out);
	}
	if (!err)
		err = meta_version_named(a, &out->version, p.dir.id, p.rest, p.moved_ns);
	if (err)
		source_close(out);
	return err;
}

void source_close(struct source *s)
{
	if (s->pin)
		capture_free(s->pin, actor_enter_patiently(s->actor));
	s->pin = NULL;
	actor_release(s->actor, &s->copy);
	actor_release(s->actor, &s->file);
}

/*
 * Call after reading: the bytes count only if the file is still that version.  The record also
 * changes when the file loses its name.  A digest tells that from a write that kept the mtime.
 */
static enum vs_err VS_MUST_USE confirm(const struct source *s, enum vs_err read_err)
{
	const struct files_attr *then = &s->version.attr;
	struct files_attr now;
	size_t len = 1;
	enum vs_err err = files_stat(s->actor->fs, then->id, &now);

	if (!err && now.date.is_stored && then->date.is_stored &&
	    now.date.time_ns == then->date.time_ns)
		return read_err;
	if (!err && (now.content != then->content || now.size != then->size ||
		     now.mtime_ns != then->mtime_ns))
		return VS_ERR_STALE;
	if (!err && now.change != then->change && s->version.has_digest)
		err = vfs_getxattr(s->actor->fs, then->id, bytes_text(VFS_XATTR_DIGEST), NULL, 0,
				   &len);
	if (err == VS_ERR_NOENT || err == VS_ERR_NODATA || (!err && !len))
		return VS_ERR_STALE;
	return err ? err : read_err;
}

static bool has_same_date(const struct source *s)
{
	struct files_attr now;

	return !files_stat(s->actor->fs, s->version.attr.id, &now) &&
	       now.date.time_ns == s->version.attr.date.time_ns;
}

static enum vs_err VS_MUST_USE read_body(const struct source *s, uint64_t off, void *buf,
					 size_t len)
{
	uint8_t body[VFS_PLACE_XATTR_MAX];
	struct version now;
	size_t body_len;
	enum vs_err err = vfs_getxattr(s->actor->fs, s->version.attr.id,
				       bytes_text(META_XATTR_BODY), body, sizeof body, &body_len);

	if (!err)
		err = meta_version_load(s->actor, &s->version.attr, &now);
	if (err)
		return vs_err_class(err) == VS_CLASS_USER ? VS_ERR_STALE : err;
	if (body_len != s->version.attr.size || now.attr.mtime_ns != s->version.attr.mtime_ns)
		return VS_ERR_STALE;
	memcpy(buf, body + off, len);
	return VS_OK;
}

enum vs_err source_read(struct source *s, uint64_t off, void *buf, size_t len)
{
	size_t got;
	enum vs_err err;

	vs_assert(off <= s->version.attr.size && len <= s->version.attr.size - off);
	actor_note_progress(s->actor);
	if (!len || !s->file)
		return len ? read_body(s, off, buf, len) : VS_OK;
	/* The copy ends with this node's session. */
	if (s->copy && !vfs_read(s->actor->fs, s->copy, off, buf, len, &got) && got == len)
		return VS_OK;
	if (s->pin) {
		err = capture_read(s->pin, off, buf, len);
		/* Defragmentation replaces chunks too, but leaves the version. */
		if (err != VS_ERR_STALE || (!s->version.has_digest && !has_same_date(s)))
			return err;
	}
	err = vfs_read(s->actor->fs, s->file, off, buf, len, &got);
	return confirm(s, err || got == len ? err : VS_ERR_STALE);
}

enum vs_err source_share(struct source *s, uint64_t off, uint64_t len, struct vfs_handle *to,
			 uint64_t to_off)
{
	enum vs_err err = VS_OK;

	vs_assert(s->file && off <= s->version.attr.size && len <= s->version.attr.size - off);
	for (uint64_t done = 0, copied = 0; done < len && !err; done += copied) {
		actor_note_progress(s->actor);
		err = files_share(s->actor->fs, &s->actor->call, s->file, off + done, len - done,
				  to, to_off + done, &copied);
		err = confirm(s, err || copied ? err : VS_ERR_STALE);
	}
	return err;
}

/* A node that cannot write reads the file itself, and confirm notices a change. */
static enum vs_err VS_MUST_USE pin_by_copy(struct source *s, uint64_t dir, uint64_t off,
					   uint64_t len)
{
	struct actor *a = s->actor;
	enum vs_err err;

	if (replica_is_read_only(actor_replica(a)) ||
	    files_open_temporary(a->fs, &a->call, dir, 0, &s->copy))
		return VS_OK;
	err = source_share(s, off, len, s->copy, off);
	if (err)
		actor_release(a, &s->copy);
	return err == VS_ERR_STALE ? err : VS_OK;
}

enum vs_err source_pin(struct source *s, uint64_t dir, uint64_t off, uint64_t len)
{
	const struct files_attr *file = &s->version.attr;
	const struct capture_range range = {file->id, file->content, file->change, off, len};
	const enum vs_err err =
		s->file ? capture_take(actor_replica(s->actor), s->actor->budget, &range, &s->pin)
			: VS_OK;

	if (err == VS_ERR_TOOBIG)
		return pin_by_copy(s, dir, off, len);
	return err == VS_ERR_NOTSUP ? VS_OK : err;
}

/* --- files that a mount is writing --- */

#define POLL_MS 5u
#define FILL_NS INT64_C(2000000000)

static enum vs_err VS_MUST_USE reopen(struct source *s, uint64_t bucket, struct bytes key)
{
	const enum vs_err err = files_catch_up(s->actor->fs);

	source_close(s);
	return err ? err : source_open(s->actor, bucket, key, s);
}

/* A shell closes a duplicate of the descriptor before it writes, which commits an empty file. */
static enum vs_err VS_MUST_USE await_content(struct source *s, uint64_t bucket, struct bytes key)
{
	const struct actor *a = s->actor;
	const struct files_attr *now = &s->version.attr;
	const uint64_t began_ns = replica_mono_ns(actor_replica(a));
	enum vs_err err = VS_OK;

	while (!err && !now->size && !s->version.has_digest &&
	       now->date.time_ns > actor_now_ns(a) - FILL_NS &&
	       replica_mono_ns(actor_replica(a)) - began_ns < FILL_NS) {
		const struct files_attr was = *now;
		const bool is_open = files_has_writers(a->fs, was.id);

		if (is_open)
			usleep(POLL_MS * 1000);
		err = reopen(s, bucket, key);
		if (!is_open && now->id == was.id && now->change == was.change)
			break;
	}
	return err;
}

enum vs_err source_open_content(struct actor *a, uint64_t bucket, struct bytes key, bool collects,
				struct source *out)
{
	enum vs_err err = source_open(a, bucket, key, out);

	if (err)
		return err;
	if (collects && meta_may_have_writers(a, &out->version)) {
		err = files_collect_writes(a->fs, out->version.attr.id);
		if (!err)
			err = reopen(out, bucket, key);
	}
	if (!err)
		err = await_content(out, bucket, key);
	if (err)
		source_close(out);
	return err;
}
