/* fs_sim_recovered: what a start moves to /.recovered is what a user wrote to one file. */
#include "tests/sim/fs_sim_int.h"

#include "engine/object/object_recover.h"
#include "tests/lib/alloc_sure.h"

#include <stdlib.h>
#include <sys/stat.h>

/* Bytes that an open file had since the last start. */
struct sim_version {
	struct sim_version *next;
	uint64_t id;
	struct blob *data;
};

static void note_version(struct fs_sim *s, uint64_t id, struct blob *data)
{
	struct sim_version *v = s->versions;

	while (v && (v->id != id || v->data != data))
		v = v->next;
	if (v || !data)
		return;
	v = alloc_sure(sizeof *v);
	*v = (struct sim_version){s->versions, id, blob_hold(data)};
	s->versions = v;
}

void sim_note_versions(struct fs_sim *s)
{
	for (const struct fsm_node *n = s->now.node; n < s->now.node + FSM_NODES; n++) {
		if (!n->opens)
			continue;
		note_version(s, n->id, n->data);
		note_version(s, n->id, n->kept);
	}
}

void sim_drop_versions(struct fs_sim *s)
{
	for (struct sim_version *v; (v = s->versions); free(v)) {
		s->versions = v->next;
		blob_drop(v->data);
	}
}

/* Whether a version of file id had these bytes at off; the rest of its last block is zeros. */
static bool had_block(const struct fs_sim *s, uint64_t id, const uint8_t *p, size_t off, size_t len)
{
	static const uint8_t zeros[FSM_BLOCK];

	for (const struct sim_version *v = s->versions; v; v = v->next) {
		size_t n = blob_len(v->data);

		if (v->id != id || n <= off)
			continue;
		n = n - off < len ? n - off : len;
		if (!memcmp(p, blob_bytes(v->data) + off, n) && !memcmp(p + n, zeros, len - n))
			return true;
	}
	return false;
}

/* Writes after the save may have reached single blocks. */
static bool was_written(const struct fs_sim *s, const uint8_t *p, size_t len)
{
	for (const struct sim_version *v = s->versions; v; v = v->next) {
		size_t off = 0;

		while (off < len && had_block(s, v->id, p + off, off,
					      len - off < FSM_BLOCK ? len - off : FSM_BLOCK))
			off += FSM_BLOCK;
		if (off >= len)
			return true;
	}
	return false;
}

static void check_file(struct fs_sim *s, uint64_t id)
{
	uint8_t *buf = alloc_sure(SIM_FILE_MAX + 1);
	struct vfs_handle *h;
	size_t got = 0;
	enum vs_err err = vfs_open(s->fs, &s->call, id, VFS_OPEN_NOATIME, &h);

	if (!err) {
		err = vfs_read(s->fs, h, 0, buf, SIM_FILE_MAX + 1, &got);
		vfs_release(s->fs, h);
	}
	sim_event(s, "recovered %zu bytes", got);
	if (!got || !was_written(s, buf, got))
		sim_wrong(s, "a recovered file has %zu bytes that were not written: %s", got,
			  vs_err_name(err));
	free(buf);
}

struct walk {
	struct fs_sim *s;
	uint64_t checked_id; /* files up to this one are skipped */
	uint64_t objects;
};

static bool visit(void *arg, const struct vfs_dirent *d)
{
	struct walk *w = arg;

	if (d->off <= 2)
		return true;
	w->objects++;
	if (d->type != S_IFREG >> 12) {
		if (vfs_readdir(w->s->fs, d->id, 0, NULL, false, visit, w))
			return sim_wrong(w->s, "/.recovered cannot be listed");
	} else if (d->id > w->checked_id) {
		check_file(w->s, d->id);
		if (d->id > w->s->recovered_id)
			w->s->recovered_id = d->id;
	}
	return true;
}

static uint64_t walk_recovered(struct fs_sim *s, uint64_t checked_id)
{
	struct walk w = {.s = s, .checked_id = checked_id};
	struct object_raw raw;
	struct object o;

	if (!object_get(store_keyspace(s->store), OBJECT_RECOVERED_ROOT, &raw, &o))
		(void)visit(&w,
			    &(struct vfs_dirent){.id = OBJECT_RECOVERED_ROOT, .off = UINT64_MAX});
	return w.objects;
}

void sim_check_recovered(struct fs_sim *s)
{
	uint64_t checked_id = s->recovered_id;

	(void)walk_recovered(s, checked_id);
	/* Otherwise the next start might recover the same versions again. */
	if (s->recovered_id != checked_id && replica_sync(s->replica, store_last_index(s->store)))
		sim_wrong(s, "sync fails, and no fault");
	sim_drop_versions(s);
}

static bool count_previous(void *count, struct bytes key, struct bytes value)
{
	(void)key;
	*(uint64_t *)count += *(const uint8_t *)value.p == SAVED_PREVIOUS;
	return true;
}

uint64_t sim_saved_objects(struct fs_sim *s)
{
	uint64_t count = walk_recovered(s, UINT64_MAX);
	struct key k;

	key_kind(&k, KEY_RECOVERED);
	if (store_scan(s->store, NULL, &k, &k, count_previous, &count))
		sim_wrong(s, "the saved versions cannot be listed");
	return count;
}
