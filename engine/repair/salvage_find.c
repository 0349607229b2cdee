#include "engine/repair/salvage_int.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/log/record.h"
#include "engine/transfer/transfer_format.h"
#include "engine/tree/tree_page.h"

#include <stdio.h>
#include <stdlib.h>

/* Every access to the old store passes here, so that a shortage is never taken for damage. */
static bool has_failed(struct salvage *s, enum vs_err err)
{
	if (vs_err_is_shortage(err))
		s->shortage = err;
	return err;
}

static bool open_file(struct salvage *s, const char *name, struct env_file **out)
{
	return !has_failed(s, s->from->ops->open(s->from, name, ENV_READ, out));
}

/* Returns the number of bytes, which is 0 after an error. */
static size_t read_at(struct salvage *s, struct env_file *f, void *buf, size_t len, uint64_t off)
{
	size_t got = 0;

	return has_failed(s, s->from->ops->pread(f, buf, len, off, &got)) ? 0 : got;
}

/* --- segments --- */

/*
 * What a file of the log holds, by its header or, when that is damaged, by its
 * first record.
 */
static bool identify(struct salvage *s, const char *name, struct record_segment *out)
{
	const struct env_ops *ops = s->from->ops;
	uint8_t b[RECORD_BLOCK];
	struct env_file *f;
	struct record r;
	bool has_header, has_record;

	if (!open_file(s, name, &f))
		return false;
	has_header = read_at(s, f, b, sizeof b, 0) == sizeof b && !record_segment_decode(b, out);
	has_record = !has_header &&
		     read_at(s, f, b, LOG_RECORD_HEADER, RECORD_BLOCK) == LOG_RECORD_HEADER &&
		     record_decode(b, &r);
	ops->close(f);
	if (!has_record)
		return has_header;
	*out = record_segment_of(&r);
	return true;
}

/* The slot may have been used again since, but then no data matches its checksums. */
static bool identify_by_checkpoint(const struct salvage *s, uint32_t slot,
				   struct record_segment *out)
{
	for (uint32_t i = 0; s->listed && i < s->sb.segments.count; i++) {
		if (s->listed[i].slot == slot) {
			*out = (struct record_segment){.id = s->listed[i].id};
			return true;
		}
	}
	return false;
}

static enum vs_err add_file(void *arg, const char *file)
{
	struct salvage *s = arg;
	struct record_segment h;
	char name[300], *end;
	uint32_t slot = (uint32_t)strtoul(file, &end, 16);

	if (*end || end != file + 8)
		return VS_OK;
	snprintf(name, sizeof name, "log/%s", file);
	if (!identify(s, name, &h) && !identify_by_checkpoint(s, slot, &h)) {
		salvage_report(s, "%s: nothing says what this file holds", name);
		return VS_OK;
	}
	if (!array_reserve(s->segment, s->segment_cap, s->segments + 1))
		return VS_ERR_NOMEM;
	s->segment[s->segments++] = (struct salvage_segment){h.id, slot};
	/* for a store without a superblock */
	if (s->found && h.bytes) {
		s->sb.cluster_id = h.cluster_id;
		s->sb.segment_bytes = h.bytes;
	}
	return VS_OK;
}

const struct salvage_segment *salvage_segment_of(const struct salvage *s, uint64_t id)
{
	for (uint32_t i = 0; i < s->segments; i++)
		if (s->segment[i].id == id)
			return &s->segment[i];
	return NULL;
}

/* Make s->log its file. */
static bool open_segment(struct salvage *s, uint64_t id)
{
	const struct salvage_segment *segment;
	char name[32];

	if (s->log && s->log_id == id)
		return true;
	segment = salvage_segment_of(s, id);
	if (!segment)
		return false;
	if (s->log)
		s->from->ops->close(s->log);
	snprintf(name, sizeof name, "log/%08x", segment->slot);
	s->log_id = id;
	if (!open_file(s, name, &s->log))
		s->log = NULL;
	return s->log;
}

void salvage_read(struct salvage *s, struct log_place place, uint8_t *buf, uint32_t len)
{
	const bool is_open = open_segment(s, place.segment);

	if (is_open && read_at(s, s->log, buf, len, place.off) == len)
		return;
	memset(buf, 0, len);
	for (uint32_t done = 0, part; is_open && done < len; done += part) {
		part = RECORD_BLOCK - (place.off + done) % RECORD_BLOCK;
		part = part < len - done ? part : len - done;
		(void)read_at(s, s->log, buf + done, part, (uint64_t)place.off + done);
	}
}

/* --- roots --- */

static bool read_unverified(struct salvage *s, uint64_t id, uint8_t *page)
{
	return id && id < s->tree_pages &&
	       read_at(s, s->tree, page, TREE_PAGE, id * TREE_PAGE) == TREE_PAGE;
}

static bool read_page(struct salvage *s, struct tree_ref ref, uint8_t *page)
{
	return read_unverified(s, ref.page, page) && tpage_sum(page) == ref.sum;
}

bool salvage_page(struct salvage *s, struct tree_ref ref, uint32_t level, uint8_t *page)
{
	return read_page(s, ref, page) && !tpage_verify(page, ref.page) &&
	       tpage_level(page) == level;
}

bool salvage_page_is_used(struct salvage *s, uint64_t id, uint8_t *scratch)
{
	const uint64_t index = id / TPAGE_BITS, bit = id % TPAGE_BITS;

	return index < s->sb.tree.bitmap_count && read_page(s, s->sb.tree.bitmap[index], scratch) &&
	       (scratch[TPAGE_HEAD + bit / 8] >> bit % 8 & 1);
}

enum vs_err salvage_each_leaf(struct salvage *s,
			      enum vs_err (*each)(void *arg, const uint8_t *page), void *arg)
{
	uint8_t *bitmap = malloc(2 * (size_t)TREE_PAGE), *page;
	enum vs_err err = VS_OK;

	if (!bitmap)
		return VS_ERR_NOMEM;
	page = bitmap + TREE_PAGE;
	for (uint64_t id = 0; id < s->sb.tree.bitmap_count * (uint64_t)TPAGE_BITS && !err; id++) {
		const uint64_t bit = id % TPAGE_BITS;

		if (!bit && !read_unverified(s, s->sb.tree.bitmap[id / TPAGE_BITS].page, bitmap))
			err = VS_ERR_CORRUPT_PAGE;
		else if ((bitmap[TPAGE_HEAD + bit / 8] >> bit % 8 & 1) &&
			 read_unverified(s, id, page) && !tpage_verify(page, id) &&
			 !tpage_level(page))
			err = each(arg, page);
	}
	free(bitmap);
	return err;
}

/* Of the valid superblocks that whose tree has the fewest damaged pages, the
 * newest of equals. */
static enum vs_err choose_super(struct salvage *s, bool *any)
{
	const struct env_ops *ops = s->from->ops;
	uint64_t best = UINT64_MAX, tried = 0;
	struct env_file *f;
	enum vs_err err = VS_OK;

	*any = false;
	if (!open_file(s, SUPERBLOCK_FILE, &f))
		return VS_OK;
	for (uint32_t i = 0; i < SUPERBLOCK_SLOTS && !err; i++) {
		uint8_t b[SUPERBLOCK_BYTES];
		struct superblock sb;
		uint64_t bad = 0;

		if (read_at(s, f, b, sizeof b, (uint64_t)i * sizeof b) != sizeof b ||
		    superblock_decode(b, &sb) || sb.generation == tried ||
		    (*any && sb.generation == s->sb.generation))
			continue;
		err = salvage_count(s, sb.tree.root, sb.tree.height, best, &bad);
		if (!err && (bad < best || (bad == best && sb.generation > s->sb.generation))) {
			tried = s->sb.generation;
			best = bad;
			s->sb = sb;
			s->damaged_pages = bad;
			*any = true;
		} else {
			tried = sb.generation;
		}
	}
	ops->close(f);
	return err;
}

/*
 * Without a superblock: every change makes a new root, so the root of the last
 * checkpoint is among the newest pages, and it is the highest of them.  The
 * sums in it vouch for all below it.
 */
static enum vs_err search_root(struct salvage *s)
{
	uint8_t *page = malloc(TREE_PAGE);
	uint64_t birth = 0;
	bool any = false;

	if (!page)
		return VS_ERR_NOMEM;
	for (uint64_t id = 1; id < s->tree_pages; id++) {
		uint32_t height;

		if (read_at(s, s->tree, page, TREE_PAGE, id * TREE_PAGE) != TREE_PAGE ||
		    tpage_verify(page, id))
			continue;
		height = tpage_level(page) + 1;
		if (any && (tpage_birth(page) < birth ||
			    (tpage_birth(page) == birth && height <= s->sb.tree.height)))
			continue;
		any = true;
		birth = tpage_birth(page);
		s->sb.tree.root = (struct tree_ref){id, tpage_sum(page)};
		s->sb.tree.height = height;
	}
	free(page);
	return any ? VS_OK : VS_ERR_CORRUPT_SUPER;
}

enum vs_err salvage_find(struct salvage *s)
{
	struct env *env = s->from;
	bool any = false;
	uint64_t bytes = 0;
	enum vs_err err;

	if (!open_file(s, "tree", &s->tree)) {
		s->tree = NULL;
		salvage_report(s, "the file tree is missing: nothing says what belongs where");
		return VS_ERR_CORRUPT_SUPER;
	}
	err = env->ops->size(s->tree, &bytes);
	s->tree_pages = bytes / TREE_PAGE;
	if (!err)
		err = choose_super(s, &any);
	s->found = !any;
	if (!err && s->found) {
		s->sb = (struct superblock){.cluster_id = 0};
		salvage_report(
			s, "no superblock is valid: changes since the last checkpoint are lost");
		err = search_root(s);
	}
	if (!err && !s->found)
		(void)has_failed(s,
				 segtable_read(env, s->sb.generation, s->sb.segments, &s->listed));
	if (!err)
		err = env->ops->list(env, "log", add_file, s);
	if (s->found) {
		/* how large chunks were is not known: as large as may be */
		s->sb.chunk_bytes = FRAME_DATA_MAX;
		while (s->sb.segment_bytes && s->sb.chunk_bytes > s->sb.segment_bytes / 4)
			s->sb.chunk_bytes /= 2;
	}
	return err == VS_ERR_NOENT ? VS_OK : err;
}

void salvage_close_files(struct salvage *s)
{
	if (s->tree)
		s->from->ops->close(s->tree);
	if (s->log)
		s->from->ops->close(s->log);
	free(s->listed);
	free(s->segment);
}
