#include "fs/coherence/reference.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/moved.h"
#include "fs/coherence/notify.h"

#define RESYNC_BATCH 16u

struct known *reference_table(struct fs *fs)
{
	return fs->coherence->references.known;
}

void reference_add(struct fs *fs, uint64_t dir, const char *name, const struct vfs_attr *a)
{
	const enum known_kind file = a->view ? KNOWN_VIEWS : KNOWN_FILE;

	known_add(reference_table(fs), a->id, S_ISDIR(a->mode) ? KNOWN_DIR : file, dir,
		  bytes_text(name));
}

void reference_prune(struct fs *fs, uint64_t id)
{
	struct known_name name;

	while (known_name_of(reference_table(fs), id, &name) &&
	       notify_prune(fs, name.dir, bytes_of(name.text, name.len)))
		known_drop_name(reference_table(fs), id, &name);
}

/* The FORGET after a pruning arrives later, and asking the kernel saves a needless hold. */
bool reference_exists(struct fs *fs, uint64_t id)
{
	const enum known_kind kind = known_find(reference_table(fs), id);

	return kind == KNOWN_VIEWS || (kind == KNOWN_FILE && notify_is_known(fs, id));
}

void reference_resync_begin(struct fs *fs)
{
	struct references *r = &fs->coherence->references;

	r->done = 0;
	r->count = known_latest(r->known, REFERENCE_RESYNC, r->to_compare);
}

static enum vs_err VS_MUST_USE compare_directory(struct fs *fs, uint64_t id)
{
	struct known_name name;
	struct object_entry e;

	if (known_name_of(reference_table(fs), id, &name) &&
	    !record_lookup(fs, name.dir, bytes_of(name.text, name.len), &e) && e.object == id)
		return VS_OK;
	return moved_report(fs, id);
}

bool reference_resync(struct fs *fs, void (*removed)(struct fs *fs, uint64_t id, uint64_t file))
{
	struct references *r = &fs->coherence->references;

	for (uint32_t n = 0; n < RESYNC_BATCH && r->done < r->count; n++, r->done++) {
		const uint64_t id = r->to_compare[r->done];
		struct object_raw raw;
		struct object o;
		enum vs_err err = replica_has_leader(fs->replica) ? record_get(fs, id, &raw, &o)
								  : VS_ERR_NO_QUORUM;

		if (!err && S_ISDIR(o.mode) && id != OBJECT_RECOVERED_ROOT)
			err = compare_directory(fs, id);
		else if (!err && !o.nlink)
			removed(fs, id, id);
		if (err == VS_ERR_NO_QUORUM)
			return false;
	}
	return r->done < r->count;
}
