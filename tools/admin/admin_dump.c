/*
 * veristore-admin dump: what stands in the files of a store, for a person who
 * must understand a damaged one.  Reads the files as they are, opens no store.
 */
#include "engine/base/env_posix.h"
#include "engine/log/log_scan.h"
#include "engine/store/superblock.h"
#include "engine/store/txn.h"
#include "engine/tree/tree_page.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define USAGE                                                                        \
	"dump [DATA_DIR]               superblocks, segments, and a summary of the " \
	"tree\n"                                                                     \
	"  dump DATA_DIR segment SLOT    the records of file log/SLOT "              \
	"(hexadecimal)\n"                                                            \
	"  dump DATA_DIR page NUMBER     a page of the tree"

struct dump {
	struct env *env;
	const struct env_ops *ops;
	const atomic_int *stop;
	uint64_t damaged;
	FILE *out;
};

/* Show what the disk holds, not what the page cache remembers. */
static enum vs_err open_uncached(const struct dump *d, const char *name, struct env_file **out)
{
	enum vs_err err = d->ops->open(d->env, name, ENV_READ, out);

	if (!err)
		d->ops->drop_cache(*out);
	return err;
}

static void print_bytes(const struct dump *d, struct bytes b)
{
	const uint8_t *p = b.p;

	for (size_t i = 0; i < b.len; i++)
		fprintf(d->out, p[i] > ' ' && p[i] < 0x7f && p[i] != '\\' ? "%c" : "\\x%02x", p[i]);
}

/* A key as its kind, numbers and name (keys.h). */
static void print_key(const struct dump *d, struct bytes key)
{
	const uint8_t *p = key.p;
	size_t off = 1;

	if (!key.len)
		return;
	if (version_key(key).len) {
		fprintf(d->out, "%c %" PRIu64 " ", KEY_VERSION, version_tag(key));
		key = version_key(key);
		p = key.p;
	}
	fprintf(d->out, "%c", p[0]);
	if (p[0] != KEY_KV && p[0] != KEY_SYSTEM && key.len >= 9) {
		fprintf(d->out, " %" PRIu64, get_be64(p + 1));
		off = 9;
	}
	if (p[0] == KEY_CHUNK && key.len == 13) {
		fprintf(d->out, " %" PRIu32, get_be32(p + 9));
		off = 13;
	} else if (key.len == 17 && strchr("DXPNUV", p[0])) {
		fprintf(d->out, " %" PRIu64, get_be64(p + 9));
		off = 17;
	}
	if (off < key.len)
		fprintf(d->out, " ");
	print_bytes(d, bytes_of(p + off, key.len - off));
}

/* --- superblocks --- */

static void print_super(const struct dump *d, const struct superblock *sb, uint32_t slot)
{
	char when[HUMAN_MAX];

	fprintf(d->out,
		"super %" PRIu32 ": generation %" PRIu64 ", store %016" PRIx64 ", %s, %s\n"
		"  state of index %" PRIu64 ", term %" PRIu64 "; %" PRIu64 " objects, %" PRIu64
		" keys, %" PRIu64 " chunks, %" PRIu64 " bytes, hash %016" PRIx64 "\n"
		"  tree: root page %" PRIu64 ", height %" PRIu32 ", %" PRIu64 " of %" PRIu64
		" pages used\n"
		"  log goes on in segment %" PRIu64 " at %" PRIu32 "; %" PRIu32
		" segments listed\n",
		slot, sb->generation, sb->cluster_id,
		human_time(sb->checkpoint_ns / 1000000000, when),
		sb->clean ? "closed in order" : "in use", sb->applied_index, sb->term,
		sb->counters.objects, sb->counters.keys, sb->counters.chunks,
		sb->counters.live_bytes, sb->counters.state_hash, sb->tree.root.page,
		sb->tree.height, sb->tree.used_pages, sb->tree.file_pages, sb->log.segment,
		sb->log.off, sb->segments.count);
}

/* *newest: generation 0 when there is none. */
static enum vs_err dump_supers(struct dump *d, struct superblock *newest)
{
	uint8_t b[SUPERBLOCK_BYTES];
	struct superblock sb;
	struct env_file *f;
	enum vs_err err = open_uncached(d, SUPERBLOCK_FILE, &f);

	if (err) {
		fprintf(d->out, "super: %s\n", vs_err_text(err));
		return err == VS_ERR_NOENT ? VS_OK : err;
	}
	for (uint32_t i = 0; i < SUPERBLOCK_SLOTS; i++) {
		size_t got = 0;

		err = d->ops->pread(f, b, sizeof b, (uint64_t)i * sizeof b, &got);
		if (!err && got == sizeof b && !get_le64(b)) {
			fprintf(d->out, "super %" PRIu32 ": never written\n", i);
			continue;
		}
		if (!err)
			err = got == sizeof b ? superblock_decode(b, &sb) : VS_ERR_CORRUPT_SUPER;
		if (err) {
			d->damaged++;
			fprintf(d->out, "super %" PRIu32 ": %s\n", i, vs_err_text(err));
			continue;
		}
		print_super(d, &sb, i);
		if (sb.generation > newest->generation)
			*newest = sb;
	}
	d->ops->close(f);
	return VS_OK;
}

/* --- the log --- */

static const char *type_name(uint8_t type)
{
	static const char *const names[] = {
		[LOG_NOOP] = "noop", [LOG_TXN] = "txn",     [LOG_CHECKPOINT] = "checkpoint",
		[LOG_ROLL] = "roll", [LOG_VALUE] = "value", [LOG_CONFIG] = "config",
		[LOG_HARD] = "hard", [LOG_CUT] = "cut"};

	return type < sizeof names / sizeof *names && names[type] ? names[type] : "?";
}

/* What a transaction does, in one line. */
static void print_txn(const struct dump *d, struct bytes meta)
{
	static const char *const names[] = {[TXN_IF_ABSENT] = "if-absent",
					    [TXN_IF_PRESENT] = "if-present",
					    [TXN_IF_VALUE] = "if-value",
					    [TXN_IF_EMPTY] = "if-empty",
					    [TXN_PUT] = "put",
					    [TXN_PUT_SELF] = "put",
					    [TXN_DEL] = "del",
					    [TXN_ADD] = "add",
					    [TXN_MAX] = "max",
					    [TXN_CHUNK] = "chunk",
					    [TXN_REF] = "ref"};
	struct txn_reader r;
	struct txn_item it;

	if (txn_reader_init(&r, meta))
		return;
	while (!txn_reader_next(&r, &it)) {
		fprintf(d->out, "      %s ", names[it.kind]);
		if (it.kind == TXN_CHUNK)
			fprintf(d->out, "%" PRIu32 "+%" PRIu32 " x%" PRIu32, it.data_off, it.len,
				it.refs);
		else
			print_key(d, it.key);
		if (it.value.len)
			fprintf(d->out, " (%zu bytes)", it.value.len);
		fprintf(d->out, "\n");
	}
}

struct segment_sum {
	uint64_t records, first, last;
};

/* Walk the records of an open segment file; detail prints them. */
static enum vs_err walk(struct dump *d, struct env_file *f, const struct record_segment *h,
			uint32_t bytes, bool detail, struct segment_sum *sum)
{
	struct log_scan scan;
	struct log_record rec;
	struct record r;
	enum vs_err err = log_scan_init(&scan, d->env, h->cluster_id);

	if (err)
		return err;
	log_scan_seek(&scan, f, h->id, h->kind, bytes, RECORD_BLOCK);
	scan.chain.any = true;
	while (!err && !atomic_load(d->stop)) {
		err = log_scan_next(&scan, &r, &rec);
		if (err)
			break;
		sum->records++;
		sum->first = sum->first ? sum->first : r.index;
		sum->last = r.index;
		if (!detail)
			continue;
		fprintf(d->out,
			"  %10" PRIu32 "  %-10s term %" PRIu64 " index %" PRIu64 "  meta %" PRIu32
			" data %" PRIu32 "%s\n",
			rec.record_off, type_name(r.type), r.term, r.index, r.meta_len, r.data_len,
			log_scan_data(&scan, &rec) ? "  DATA DAMAGED" : "");
		if (r.type == LOG_TXN)
			print_txn(d, rec.meta);
	}
	if (detail)
		fprintf(d->out, "  %10" PRIu32 "  no further record\n", scan.off);
	log_scan_fini(&scan);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err dump_segment(struct dump *d, const char *slot, bool detail)
{
	uint8_t b[RECORD_BLOCK];
	struct segment_sum sum = {0, 0, 0};
	struct record_segment h;
	struct env_file *f;
	char name[64];
	uint64_t bytes = 0;
	size_t got = 0;
	enum vs_err err;

	if (snprintf(name, sizeof name, "log/%s", slot) >= (int)sizeof name)
		return VS_OK;
	err = open_uncached(d, name, &f);
	if (err)
		return err;
	err = d->ops->pread(f, b, sizeof b, 0, &got);
	if (!err)
		err = d->ops->size(f, &bytes);
	if (!err && (got != sizeof b || record_segment_decode(b, &h))) {
		d->damaged++;
		fprintf(d->out, "%s: no valid header\n", name);
	} else if (!err) {
		err = bytes > RECORD_BLOCK && bytes <= LOG_SEGMENT_MAX
			      ? walk(d, f, &h, (uint32_t)bytes, detail, &sum)
			      : VS_ERR_CORRUPT_SEGMENT;
		fprintf(d->out, "%s: segment %" PRIu64 ", %s, %" PRIu64 " records", name, h.id,
			h.kind == LOG_KIND_VALUE ? "moved data" : "log", sum.records);
		if (sum.last)
			fprintf(d->out, ", index %" PRIu64 " to %" PRIu64, sum.first, sum.last);
		fprintf(d->out, "\n");
	}
	d->ops->close(f);
	return err;
}

static enum vs_err each_file(void *arg, const char *name)
{
	struct dump *d = arg;
	enum vs_err err = atomic_load(d->stop) ? VS_ERR_INTR : dump_segment(d, name, false);

	if (err && err != VS_ERR_INTR && err != VS_ERR_NOMEM) {
		d->damaged++;
		fprintf(d->out, "log/%s: %s\n", name, vs_err_text(err));
		err = VS_OK;
	}
	return err;
}

/* --- the tree --- */

static enum vs_err dump_page(struct dump *d, uint64_t id)
{
	uint8_t *p = calloc(1, TREE_PAGE);
	struct env_file *f = NULL;
	size_t got = 0;
	enum vs_err err = p ? open_uncached(d, "tree", &f) : VS_ERR_NOMEM;

	if (!err)
		err = d->ops->pread(f, p, TREE_PAGE, id * TREE_PAGE, &got);
	if (!err && (got != TREE_PAGE || tpage_verify(p, id))) {
		d->damaged++;
		fprintf(d->out, "page %" PRIu64 ": no leaf or branch\n", id);
	} else if (!err) {
		fprintf(d->out,
			"page %" PRIu64 ": level %" PRIu32 ", of generation %" PRIu64 ", %" PRIu32
			" entries, sum %016" PRIx64 "\n",
			id, tpage_level(p), tpage_birth(p), tpage_count(p), tpage_sum(p));
		for (uint32_t i = 0; i < tpage_count(p); i++) {
			fprintf(d->out, "  ");
			print_key(d, tpage_key(p, i));
			if (tpage_level(p))
				fprintf(d->out, "  -> page %" PRIu64 " sum %016" PRIx64 "\n",
					tpage_child(p, i).page, tpage_child(p, i).sum);
			else
				fprintf(d->out, "  (%zu bytes)\n", tpage_value(p, i).len);
		}
	}
	if (f)
		d->ops->close(f);
	free(p);
	return err;
}

struct levels {
	uint64_t pages[256], bad;
};

/* Count the pages below ref; each reference's sum vouches for its page. */
static enum vs_err count_pages(struct dump *d, struct env_file *f, struct tree_ref ref,
			       uint32_t level, struct levels *l)
{
	uint8_t *p = malloc(TREE_PAGE);
	size_t got = 0;
	enum vs_err err = p ? VS_OK : VS_ERR_NOMEM;

	if (!err &&
	    (d->ops->pread(f, p, TREE_PAGE, ref.page * TREE_PAGE, &got) || got != TREE_PAGE ||
	     tpage_sum(p) != ref.sum || tpage_verify(p, ref.page) || tpage_level(p) != level)) {
		l->bad++;
		fprintf(d->out, "tree: page %" PRIu64 " of level %" PRIu32 " is damaged\n",
			ref.page, level);
		free(p);
		return VS_OK;
	}
	if (!err)
		l->pages[level & 255]++;
	for (uint32_t i = 0; !err && level && i < tpage_count(p); i++)
		err = atomic_load(d->stop) ? VS_ERR_INTR
					   : count_pages(d, f, tpage_child(p, i), level - 1, l);
	free(p);
	return err;
}

static enum vs_err dump_tree(struct dump *d, const struct superblock *sb)
{
	struct levels l = {.bad = 0};
	struct env_file *f;
	enum vs_err err = open_uncached(d, "tree", &f);

	if (err) {
		d->damaged++;
		fprintf(d->out, "tree: %s\n", vs_err_text(err));
		return VS_OK;
	}
	if (sb->generation && sb->tree.height)
		err = count_pages(d, f, sb->tree.root, sb->tree.height - 1, &l);
	for (uint32_t i = sb->generation ? sb->tree.height : 0; i-- > 0;)
		fprintf(d->out, "tree: level %" PRIu32 ": %" PRIu64 " pages\n", i,
			l.pages[i & 255]);
	d->damaged += l.bad;
	d->ops->close(f);
	return err;
}

/* --- */

static enum vs_err dump_all(struct dump *d)
{
	struct superblock sb = {.generation = 0};
	enum vs_err err = dump_supers(d, &sb);

	if (!err)
		err = d->ops->list(d->env, "log", each_file, d);
	if (err == VS_ERR_NOENT) {
		d->damaged++;
		fprintf(d->out, "log: missing\n");
		err = VS_OK;
	}
	return err ? err : dump_tree(d, &sb);
}

static enum vs_err choose(struct dump *d, int argc, char **argv)
{
	uint64_t page;

	if (argc < 2)
		return dump_all(d);
	if (argc == 3 && !strcmp(argv[1], "segment"))
		return dump_segment(d, argv[2], true);
	if (argc == 3 && !strcmp(argv[1], "page") && admin_digits(argv[2], UINT32_MAX, &page))
		return dump_page(d, page);
	return VS_ERR_CONFIG;
}

/* The formats change with the store's, so JSON has the same lines and no fields for their parts. */
static enum vs_err choose_as_json(struct dump *d, int argc, char **argv)
{
	char *text = NULL, *rest = NULL;
	json_t *lines = json_array();
	size_t len = 0;
	enum vs_err err;

	d->out = open_memstream(&text, &len);
	err = d->out ? choose(d, argc, argv) : VS_ERR_NOMEM;
	if (d->out && fclose(d->out))
		err = VS_ERR_NOMEM;
	for (char *line = text; !err && (line = strtok_r(line, "\n", &rest)); line = NULL)
		json_array_append_new(lines, json_of_text(line));
	if (!err)
		json_line(stdout, json_pack("{s:I, s:O}", "damaged", (json_int_t)d->damaged,
					    "lines", lines));
	json_decref(lines);
	free(text);
	return err;
}

enum admin_exit admin_dump(struct admin_client *c, int argc, char **argv)
{
	struct dump d = {.stop = c->stop, .out = stdout};
	const char *dir;
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, NULL, 0, 3, USAGE, &rc))
		return rc;
	dir = argc ? argv[0] : c->path;
	if (admin_refuses_mount(dir))
		return ADMIN_FAILED;
	err = env_posix_open(dir, false, &d.env);
	if (!err) {
		d.ops = d.env->ops;
		err = c->json ? choose_as_json(&d, argc, argv) : choose(&d, argc, argv);
		env_posix_close(d.env);
	}
	if (err == VS_ERR_CONFIG) {
		fputs("usage: veristore-admin " USAGE "\n", stderr);
		return ADMIN_USAGE;
	}
	if (err)
		admin_say("%s: %s", dir, vs_err_text(err));
	if (atomic_load(c->stop))
		return ADMIN_INTERRUPTED;
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : err || d.damaged ? ADMIN_FAILED : ADMIN_OK;
}
