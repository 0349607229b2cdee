/* Walks the old tree, page by page past the damaged ones. */
#include "engine/repair/salvage_int.h"

#include "engine/base/assert.h"
#include "engine/store/chunk_record.h"
#include "engine/store/state/state.h"
#include "engine/tree/tree_page.h"

#include <stdio.h>
#include <stdlib.h>

typedef unsigned long long ull;

/* --- the walk --- */

struct walk {
	struct salvage *s;
	uint8_t *pages; /* one per level */
	enum vs_err (*leaf)(struct salvage *s, const uint8_t *page);
	void (*lost)(struct salvage *s, uint32_t level, struct bytes first);
	uint64_t bad, max;
};

static enum vs_err walk(struct walk *w, struct tree_ref ref, uint32_t level, struct bytes first);

/* Pages may be lost between the last leaf and the next. */
static void begin_gap(struct salvage *s)
{
	if (!s->gap_kind)
		s->gap_kind = s->last_key.len ? s->last_key.b[0] : KEY_XATTR;
}

/*
 * Each reference in a damaged branch has the checksum of its child, so an intact one proves itself.
 * The checkpoint's bitmap keeps out the children of an older version of the page.
 */
static enum vs_err walk_damaged_branch(struct walk *w, const uint8_t *p, uint32_t level)
{
	const uint32_t slots_max = (TREE_PAGE - TPAGE_HEAD) / (2 + TPAGE_BRANCH_CELL);
	uint8_t *child_page = w->pages + (size_t)(level - 1) * TREE_PAGE;
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < tpage_count(p) && i < slots_max && !err; i++) {
		const uint32_t cell = get_le16(p + TPAGE_HEAD + 2 * i);
		struct tree_ref child = {0, 0};

		/* Not tpage_child, which trusts the page to be a branch. */
		if (cell <= TREE_PAGE - TPAGE_BRANCH_CELL)
			child = (struct tree_ref){get_le64(p + cell + 2), get_le64(p + cell + 10)};
		if (salvage_page_is_used(w->s, child.page, child_page) &&
		    salvage_page(w->s, child, level - 1, child_page))
			err = walk(w, child, level - 1, bytes_of("", 0));
		else
			begin_gap(w->s);
	}
	begin_gap(w->s);
	return err;
}

static enum vs_err walk(struct walk *w, struct tree_ref ref, uint32_t level, struct bytes first)
{
	uint8_t *p = w->pages + (size_t)level * TREE_PAGE;
	enum vs_err err = VS_OK;

	memset(p, 0, TPAGE_HEAD);
	if (!salvage_page(w->s, ref, level, p)) {
		w->bad++;
		if (w->lost)
			w->lost(w->s, level, first);
		return w->lost && level ? walk_damaged_branch(w, p, level) : VS_OK;
	}
	if (!level)
		return w->leaf ? w->leaf(w->s, p) : VS_OK;
	for (uint32_t i = 0; i < tpage_count(p) && !err && w->bad <= w->max; i++)
		err = walk(w, tpage_child(p, i), level - 1, i ? tpage_key(p, i) : first);
	return err;
}

static enum vs_err walk_all(struct walk *w, struct tree_ref root, uint32_t height)
{
	enum vs_err err;

	if (!height)
		return VS_OK;
	if (height > SALVAGE_HEIGHT_MAX) {
		w->bad++;
		return VS_OK;
	}
	w->pages = calloc(height, TREE_PAGE);
	if (!w->pages)
		return VS_ERR_NOMEM;
	err = walk(w, root, height - 1, bytes_of("", 0));
	free(w->pages);
	return err;
}

enum vs_err salvage_count(struct salvage *s, struct tree_ref ref, uint32_t height, uint64_t max,
			  uint64_t *bad)
{
	struct walk w = {.s = s, .max = max};
	enum vs_err err = walk_all(&w, ref, height);

	*bad = w.bad;
	return err;
}

/* --- into the new store --- */

static void lost_page(struct salvage *s, uint32_t level, struct bytes first)
{
	static const struct {
		char kind;
		const char *what;
	} kinds[] = {{KEY_XATTR, "extended attributes"},
		     {KEY_CHUNK, "places of data"},
		     {KEY_DIRENT, "listings"},
		     {KEY_ENTRY, "names"},
		     {KEY_VERSION, "snapshots"},
		     {KEY_KV, "keys of the shell"},
		     {KEY_OBJECT, "files"},
		     {KEY_EXTENT, "extents"},
		     {KEY_TIER, "records of the tier"}};
	char kind = first.len ? *(const char *)first.p : KEY_XATTR;
	const char *what = "other things";

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (kinds[i].kind == kind)
			what = kinds[i].what;
	s->r.lost_pages++;
	s->lacks_keys = true;
	if (!s->gap_kind && !level)
		s->gap_kind = (uint8_t)kind;
	salvage_report(s, "a page of level %u of the tree is damaged; it began with %s", level,
		       what);
}

static bool has_intact_block(const uint8_t *data, const struct chunk_record *c)
{
	for (uint32_t off = 0; off < c->len; off += CHECKSUM_BLOCK) {
		const uint32_t len = c->len - off < CHECKSUM_BLOCK ? c->len - off : CHECKSUM_BLOCK;

		if (chunk_matches(data + off, len, c->table + 4 * (size_t)(off / CHECKSUM_BLOCK)))
			return true;
	}
	return false;
}

/* A damaged chunk keeps its checksums, so only the reads of its damaged blocks fail. */
static enum vs_err take_chunk(struct salvage *s, struct salvage *source, struct bytes key,
			      struct bytes value)
{
	const uint8_t *k = key.p;
	struct chunk_record rec;
	struct store_chunk c;
	enum vs_err err;
	bool is_kept, good = false;

	if (key.len != 13 || chunk_decode(value, &rec) || !rec.len || !rec.refs ||
	    rec.len > STORE_CHUNK_MAX)
		return VS_OK;
	c = (struct store_chunk){get_be64(k + 1), get_be32(k + 9), rec.len, rec.refs, rec.table};
	if (rec.place.segment) {
		salvage_read(source, rec.place, s->data, rec.len);
		good = chunk_matches(s->data, rec.len, rec.table);
	}
	if (!good && s->copy_count) {
		err = salvage_borrow_blocks(s, key, &rec);
		if (err)
			return err;
		good = chunk_matches(s->data, rec.len, rec.table);
		s->r.borrowed_chunks += good;
	}
	is_kept = good || (rec.place.segment && has_intact_block(s->data, &rec));
	s->r.lost_chunks += !good;
	s->absent_chunks += !good && !rec.place.segment;
	if (!good && rec.place.segment) {
		salvage_report(s, "chunk %llu/%u of %u bytes is damaged", (ull)c.index, c.data_off,
			       c.len);
	}
	err = store_build_chunk(s->build, &c, is_kept ? s->data : NULL);
	if (!err) {
		s->r.chunks += good;
		s->r.bytes += is_kept ? c.len : 0;
		/* a store without a superblock: new entries must not have the numbers of
		 * these */
		if (s->found && c.index > s->sb.applied_index)
			s->sb.applied_index = c.index;
		err = salvage_step(s, c.len);
	}
	return err == VS_ERR_EXIST ? VS_OK : err;
}

static enum vs_err take_pair(void *arg, struct salvage *source, struct bytes key,
			     struct bytes value)
{
	struct salvage *s = arg;
	enum vs_err err;

	if (*(const uint8_t *)key.p == KEY_CHUNK)
		return take_chunk(s, source, key, value);
	s->has_tier |= *(const uint8_t *)key.p == KEY_TIER;
	/* A new chunk with the id of a deleted one would count as uploaded (pack.h). */
	if (s->found && key.len == 14 && !memcmp(key.p, "Yi", 2) &&
	    get_be64((const uint8_t *)key.p + 2) > s->sb.applied_index)
		s->sb.applied_index = get_be64((const uint8_t *)key.p + 2);
	err = store_build_put(s->build, key, value);
	s->r.pairs += !err;
	return err == VS_ERR_EXIST || err == VS_ERR_CORRUPT_VALUE ? VS_OK : err;
}

/* If pages are lost before that key, which is empty at the end, ask the other stores. */
static enum vs_err end_gap(struct salvage *s, struct bytes next)
{
	const uint8_t kind = next.len ? *(const uint8_t *)next.p : UINT8_MAX;

	if (!s->gap_kind)
		return VS_OK;
	for (uint32_t lost = s->gap_kind; lost <= kind; lost++)
		s->lost_kind[lost] = true;
	s->gap_kind = 0;
	return salvage_borrow(s, (struct salvage_range){key_bytes(&s->last_key), next}, take_pair);
}

static enum vs_err take_leaf(struct salvage *s, const uint8_t *page)
{
	enum vs_err err = salvage_step(s, TREE_PAGE);

	if (!err)
		err = end_gap(s, tpage_key(page, 0));
	key_set(&s->last_key, tpage_key(page, tpage_count(page) - 1));
	for (uint32_t i = 0; i < tpage_count(page) && !err; i++)
		err = take_pair(s, s, tpage_key(page, i), tpage_value(page, i));
	return err;
}

/* --- leaves whose branches are lost --- */

static enum vs_err add_to_hash(void *sum, const uint8_t *page)
{
	for (uint32_t i = 0; i < tpage_count(page); i++)
		*(uint64_t *)sum += state_pair_hash(tpage_key(page, i), tpage_value(page, i));
	return VS_OK;
}

static enum vs_err take_loose_leaf(void *s, const uint8_t *page)
{
	return tpage_count(page) ? take_leaf(s, page) : VS_OK;
}

/* A leaf's checksum is in its parent.  Without that, the state hash can verify all at once (E5). */
static enum vs_err are_leaves_intact(struct salvage *s, bool *out)
{
	uint64_t sum = 0;
	const enum vs_err err = salvage_each_leaf(s, add_to_hash, &sum);

	*out = !err && !s->found && sum == s->sb.counters.state_hash;
	return err == VS_ERR_CORRUPT_PAGE ? VS_OK : err;
}

static enum vs_err take_tree(struct salvage *s)
{
	struct walk w = {.s = s, .leaf = take_leaf, .lost = lost_page, .max = UINT64_MAX};
	bool is_intact = false;
	enum vs_err err = s->damaged_pages ? are_leaves_intact(s, &is_intact) : VS_OK;

	if (err || !is_intact)
		return err ? err : walk_all(&w, s->sb.tree.root, s->sb.tree.height);
	s->r.lost_pages = s->damaged_pages;
	salvage_report(s, "pages of the tree are damaged, but all its keys and values verify");
	return salvage_each_leaf(s, take_loose_leaf, s);
}

enum vs_err salvage_tree(struct salvage *s)
{
	struct superblock_counters saved;
	enum vs_err err = take_tree(s);

	if (!err)
		err = end_gap(s, bytes_of("", 0));
	/* With a tier, a chunk without a place is evicted, not lost. */
	if (s->has_tier)
		s->r.lost_chunks -= s->absent_chunks;
	/* only damage makes records missing, and the scans take memory */
	if (err || !s->lacks_keys)
		return err;
	store_build_counters(s->build, &saved);
	if (s->r.borrowed_pairs && !s->found && saved.state_hash == s->sb.counters.state_hash) {
		salvage_report(s,
			       "the other copies had all that was lost, and the result verifies");
		s->lacks_keys = false;
		return VS_OK;
	}
	if (s->r.borrowed_pairs)
		salvage_report(s,
			       "%llu lost records were taken from the other copies, but cannot be "
			       "verified: "
			       "names, permissions and attributes may be those of another time",
			       (ull)s->r.borrowed_pairs);
	if (saved.objects < s->sb.counters.objects)
		salvage_report(s,
			       "%llu of %llu records of files and directories were in lost pages",
			       (ull)(s->sb.counters.objects - saved.objects),
			       (ull)s->sb.counters.objects);
	if (s->lost_kind[KEY_SYSTEM])
		salvage_report(
			s,
			"S3 keys, revocations and the snapshot schedule may be lost; check them");
	err = salvage_drop_doubtful_extents(s, store_build_store(s->build));
	return err ? err : salvage_references(s, store_build_store(s->build));
}
