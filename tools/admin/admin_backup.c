/* veristore-admin backup: everything as of one moment into one file, while writes go on. */
#include "engine/transfer/transfer.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/backup_list.h"
#include "tools/admin/backup_source.h"
#include "tools/admin/output_check.h"
#include "tools/admin/output_file.h"
#include "tools/admin/zfile.h"
#include "tools/common/human.h"
#include "tools/common/key_file.h"
#include "tools/common/progress_bar.h"
#include "tools/common/words.h"
#include "tools/control/serve_backup.h"
#include "tools/control/wire/json.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define USAGE                                                                                      \
	"backup FILE              write a full backup (-: to standard output)\n"                   \
	"  backup --since OLD FILE     write the changes since backup OLD; restore needs both\n"   \
	"  backup --snapshot NAME FILE back up a named snapshot instead of the present state\n"    \
	"  backup --force ... FILE     overwrite FILE if it exists\n"                              \
	"  backup --key KEY_FILE ...   encrypt the backup, and decrypt those that are read\n"      \
	"  backup --no-encrypt ...     do not encrypt the backup, even if the tier is encrypted\n" \
	"  backup --list FILE...       verify a backup and list its files\n"                       \
	"  backup --verify FILE...     verify that a chain of backups can be restored\n"           \
	"  backup schedule ...         let the daemon make backups; see backup schedule --help\n"  \
	"      --list and --verify also take a schedule's PLACE, with --from ID, --deleted and "   \
	"-o;\n"                                                                                    \
	"      without FILE or PLACE, they read the daemon's own scheduled backups"

#define LOST_MAX 4096u /* chunks whose keys fit a request */
#define PEM_HEAD_MAX 65536u

struct backup_options {
	const char *snapshot; /* NULL: the present state */
	bool force, is_plain;
};

/* The backup that an incremental one builds on. */
struct base {
	const char *name;           /* NULL: none */
	struct ranges index;        /* empty if it has none */
	struct chunk_list chunks;   /* empty if its index says enough */
	struct frame_parser parser; /* of the new backup */
};

static enum admin_exit no_backup(const char *name, enum vs_err err)
{
	if (err == VS_ERR_BAD_SNAPSHOT)
		admin_say("%s is not a VeriStore backup, or its header is damaged", name);
	else if (err == VS_ERR_NO_KEY)
		admin_say("%s " ZREADER_NEEDS_KEY, name);
	else
		admin_say("%s: %s", name, vs_err_text(err));
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : ADMIN_FAILED;
}

/* Only a base that has no index, lacks chunks or was cut off is read to its end. */
static enum admin_exit read_base(const struct admin_client *c, struct zreader *z, struct base *b)
{
	enum vs_err err = zreader_index(z, &b->index);

	if (!err && !(b->index.count && zreader_can_reopen(z) && zfile_is_whole(b->name, c->keys)))
		err = backup_read_chunks(z, c->stop, &b->chunks);
	if (err == VS_ERR_INTR)
		return ADMIN_INTERRUPTED;
	if (err != VS_ERR_BAD_SNAPSHOT)
		return err ? no_backup(b->name, err) : ADMIN_OK;
	admin_say("%s is damaged or incomplete; make a backup without --since", b->name);
	return ADMIN_FAILED;
}

/* Ask again for the chunks that the base left out as damaged. */
static enum admin_exit put_lost(struct admin_request *r, const struct base *b)
{
	static uint8_t keys[LOST_MAX * TRANSFER_CHUNK_KEY_LEN];
	struct writer w = writer_of(keys, sizeof keys);

	for (size_t i = 0; i < b->chunks.count; i++) {
		const struct listed_chunk *chunk = &b->chunks.chunks[i];
		struct key k;

		if (!chunk->lost)
			continue;
		key_chunk(&k, chunk->index, chunk->data_off);
		writer_bytes(&w, k.b, k.len);
	}
	if (w.bad) {
		admin_say("%s lacks more than %u damaged chunks; make a backup without --since",
			  b->name, LOST_MAX);
		return ADMIN_FAILED;
	}
	admin_put_bytes(&r->w, "again", bytes_of(keys, w.len));
	return ADMIN_OK;
}

/* Identify the base backup in the request, unless writing output would destroy its chain. */
static enum admin_exit put_base(const struct admin_client *c, struct admin_request *r,
				struct base *b, const char *output)
{
	enum admin_exit rc = ADMIN_FAILED;
	struct zreader *z;
	enum vs_err err = zreader_open(b->name, c->keys, &z);

	if (err)
		return no_backup(b->name, err);
	if (output_same_file(b->name, output) ||
	    backup_chain_needs(c->keys, b->name, zreader_head(z), output))
		admin_say(
			"writing to %s would overwrite the input %s or a backup that it builds on; "
			"choose another file name",
			output, b->name);
	else
		rc = read_base(c, z, b);
	if (!rc && !backup_chain_is_beside(c->keys, b->name, zreader_head(z)))
		admin_say("warning: the backups that %s builds on are not all in its directory, "
			  "or need an older key; check the chain with veristore-admin backup "
			  "--verify",
			  b->name);
	admin_put_number(&r->w, "base_cluster", zreader_head(z)->cluster_id);
	admin_put_number(&r->w, "base_index", zreader_head(z)->index);
	admin_put_number(&r->w, "base_term", zreader_head(z)->term);
	admin_put_number(&r->w, "base_indexed", b->index.count > 0);
	zreader_close(z);
	return rc ? rc : put_lost(r, b);
}

/* If the daemon has given up, its answer says why. */
static void send_index(const struct admin_client *c, const struct ranges *index)
{
	enum vs_err err = VS_OK;

	for (size_t off = 0, len = index->len; !err && len; off += len) {
		len = index->len - off < ADMIN_PAYLOAD_MAX ? index->len - off : ADMIN_PAYLOAD_MAX;
		err = admin_send_until(c->fd, ADMIN_DATA, bytes_of(index->buf + off, len),
				       c->timeout_ms, c->stop);
	}
}

/*
 * The base must have every chunk that the new backup leaves out.  Its id does not prove that: a
 * copied or rolled-back store keeps the id, and writes other data under the same indexes.  The
 * daemon checks that if it has the index of the base.
 */
static enum admin_exit check_against_base(struct admin_client *c, struct base *b, struct bytes data)
{
	enum vs_err err = VS_OK;

	for (bool whole = true; b->name && !b->index.count && !err && whole;) {
		const struct listed_chunk *found;
		struct store_chunk chunk;
		struct frame f;

		err = frame_parse(&b->parser, &data, &f, &whole);
		if (err || !whole || f.type != FRAME_BASE ||
		    (err = frame_chunk_decode(f.meta, &chunk)))
			continue;
		found = chunk_list_find(&b->chunks, &chunk);
		err = found && !found->lost ? VS_OK : VS_ERR_NOENT;
	}
	if (!err)
		return ADMIN_OK;
	admin_break(c);
	if (err == VS_ERR_NOENT)
		admin_say("%s " SERVE_BACKUP_OTHER_HISTORY, b->name);
	else
		admin_say("cannot check the backup: %s", vs_err_text(err));
	return ADMIN_FAILED;
}

static enum admin_exit write_failed(struct admin_client *c, const struct target *t)
{
	admin_break(c);
	return target_cannot("written", t->name ? t->name : "standard output");
}

/* What the daemon sends, through zstd to the file; *out is its answer. */
static enum admin_exit receive(struct admin_client *c, const struct admin_request *r,
			       struct base *base, const struct target *t,
			       const struct keyring *keys, uint64_t total, struct admin_frame *out)
{
	enum admin_exit rc = ADMIN_OK;
	uint64_t done = 0;
	struct zwriter *z;
	struct bar bar;
	bool last = false;

	errno = ENOMEM; /* unless a write fails */
	if (zwriter_open(t->fd, keys, &z))
		return write_failed(c, t);
	send_index(c, &base->index);
	out->len = 0;
	bar_init(&bar, "backup");
	bar.bytes = true;
	while (!rc && !last) {
		rc = admin_take(c, r, out, &last);
		if (rc || last || out->type != ADMIN_DATA)
			continue;
		rc = check_against_base(c, base, bytes_of(out->buf, out->len));
		if (!rc && zwriter_put(z, bytes_of(out->buf, out->len)))
			rc = write_failed(c, t);
		done += out->len;
		bar_update(&bar, done, total);
	}
	bar_fini(&bar);
	if (!rc && zwriter_finish(z, !admin_number(out, "lost")))
		rc = target_cannot("written", t->name ? t->name : "standard output");
	zwriter_close(z);
	return rc;
}

/* Damage in the source is no reason to have no backup, but it must be heard of. */
static enum admin_exit report(const struct admin_client *c, const struct admin_frame *f,
			      const char *name, bool may_print, bool may_say)
{
	struct reader r = reader_of(f->buf, f->len);
	uint64_t lost = admin_number(f, "lost"), unnamed = admin_number(f, "unnamed");
	struct admin_field field;

	if (c->json && may_print)
		json_fields(stdout, bytes_of(f->buf, f->len));
	else if (!c->json && may_say)
		words_line(stderr, "%s: the state as of index %" PRIu64, name,
			   admin_number(f, "index"));
	if (!lost)
		return ADMIN_OK;
	if (!may_say)
		return ADMIN_FAILED;
	admin_say("%" PRIu64 " unreadable or damaged chunks were left out of these files:", lost);
	while (!admin_next(&r, &field))
		if (!strcmp(field.name, "damaged"))
			words_line(stderr, "  %s", field.text);
	if (unnamed)
		fprintf(stderr, "  and %" PRIu64 " more\n", unnamed);
	return ADMIN_FAILED;
}

/* A backup may contain such a key, but has a zero byte before it. */
static bool has_private_key(const char *name)
{
	FILE *f = fopen(name, "re");
	char text[PEM_HEAD_MAX + 1];
	bool found;

	if (!f)
		return false;
	text[fread(text, 1, PEM_HEAD_MAX, f)] = 0;
	found = strstr(text, "PRIVATE KEY-----");
	explicit_bzero(text, sizeof text);
	fclose(f);
	return found;
}

/* For encryption or for TLS.  No backup brings such a key back. */
static bool is_key_file(const char *name)
{
	struct keyring *keys = NULL;
	struct stat st;
	char why[1];
	bool found = !stat(name, &st) && S_ISREG(st.st_mode) &&
		     (has_private_key(name) || key_file_load(name, &keys, why, sizeof why));

	keyring_free(keys);
	return found;
}

/* An earlier backup of that name may be the base, or have data that was damaged since. */
static enum admin_exit keep_earlier(const char *name)
{
	char kept[PATH_MAX + 32];
	uint32_t n = 0;

	if (access(name, F_OK))
		return ADMIN_OK;
	do
		snprintf(kept, sizeof kept, "%s.%" PRIu32, name, ++n);
	while (!access(kept, F_OK));
	if (rename(name, kept))
		return target_cannot("renamed", name);
	admin_say("the earlier %s is now %s", name, kept);
	return ADMIN_OK;
}

/* Load the key file of an encrypted tier, as --key would. */
static enum admin_exit use_tier_key(struct admin_client *c)
{
	static struct admin_field path; /* c keeps it */
	struct admin_field id;
	struct admin_request r;
	struct admin_frame f;
	char why[PATH_MAX + 256];
	bool is_answer = false;
	uint64_t total;
	enum admin_exit rc;
	struct stat st;

	admin_request_init(&r, "backup", true);
	r.reads = true;
	admin_put_number(&r.w, "asks_key", 1);
	rc = admin_begin(c, &r, &total);
	if (!rc)
		rc = admin_take(c, &r, &f, &is_answer);
	admin_break(c);
	if (rc || !is_answer || !*admin_text(&f, "tier_key_id", &id))
		return rc;
	c->key_path = admin_text(&f, "tier_key_file", &path);
	/* The path is one of the member's machine. */
	if (!c->identity && !stat(c->key_path, &st) && S_ISREG(st.st_mode) &&
	    key_file_load(c->key_path, &c->keys, why, sizeof why) &&
	    keyring_has(c->keys, strtoull(id.text, NULL, 16)))
		return ADMIN_OK;
	admin_say("the tier is encrypted with key %s, so the backup must be too; name the key "
		  "file with --key, or add --no-encrypt",
		  id.text);
	return ADMIN_FAILED;
}

static enum admin_exit check_output(const char *name)
{
	if (!strcmp(name, "-") && isatty(STDOUT_FILENO)) {
		admin_say("refusing to write a backup to a terminal; name a file or a pipe");
		return ADMIN_USAGE;
	}
	if (is_key_file(output_path(name))) {
		admin_say("%s is a key file; choose another name for the backup", name);
		return ADMIN_FAILED;
	}
	if (output_check_file(name))
		return ADMIN_FAILED;
	if (!backup_source_is_place(name))
		return ADMIN_OK;
	admin_say("%s is no file name; 'backup schedule' writes to a directory or bucket", name);
	return ADMIN_FAILED;
}

static enum admin_exit check_unused(const char *name)
{
	if (!target_would_overwrite(name))
		return ADMIN_OK;
	admin_say("%s exists; choose another name, or add --force to overwrite it", name);
	return ADMIN_FAILED;
}

static enum admin_exit backup(struct admin_client *c, const char *name, struct base *base,
			      const struct backup_options *o)
{
	char aside[PATH_MAX + sizeof ".damaged"];
	struct admin_request r;
	struct admin_frame f;
	struct target t;
	struct stat st;
	uint64_t total;
	bool is_file, may_print, may_say;
	enum admin_exit rc = check_output(name);

	if (!rc && !c->keys && !o->is_plain)
		rc = use_tier_key(c);
	if (rc)
		return rc;
	admin_request_init(&r, "backup", true);
	r.reads = true;
	admin_put_number(&r.w, "indexed", 1);
	if (o->snapshot)
		admin_put_bytes(&r.w, "snapshot",
				bytes_of(o->snapshot, strnlen(o->snapshot, KEY_NAME_MAX + 1)));
	rc = base->name ? put_base(c, &r, base, output_path(name)) : ADMIN_OK;
	if (!rc && !o->force)
		rc = check_unused(name);
	if (!rc)
		rc = admin_begin(c, &r, &total);
	if (rc)
		return rc;
	f.len = 0;
	rc = target_open(&t, name);
	if (rc) {
		admin_break(c);
		return rc;
	}
	t.keeps_existing = !o->force;
	/* A file that the shell opened for us has the mode of the umask. */
	is_file = !fstat(t.fd, &st) && S_ISREG(st.st_mode);
	if (is_file)
		(void)fchmod(t.fd, st.st_mode & 0600);
	rc = receive(c, &r, base, &t, o->is_plain ? NULL : c->keys, total, &f);
	/* It may also have been longer, and a backup with a tail counts as damaged. */
	if (!rc && is_file && lseek(t.fd, 0, SEEK_CUR) < st.st_size &&
	    ftruncate(t.fd, lseek(t.fd, 0, SEEK_CUR)))
		rc = target_cannot("written", name);
	/* The file that would be replaced may have the last good copy. */
	if (!rc && o->force && admin_number(&f, "lost") && t.part[0] && !access(name, F_OK)) {
		snprintf(aside, sizeof aside, "%s.damaged", name);
		admin_say("%s is kept, because the new backup lacks data", name);
		name = t.name = aside;
		rc = keep_earlier(aside);
	}
	/* The report must not go into the backup. */
	may_print = !target_is_file_of(&t, STDOUT_FILENO);
	may_say = !target_is_file_of(&t, STDERR_FILENO);
	rc = target_close(&t, rc, true);
	return rc ? rc : report(c, &f, name, may_print, may_say);
}

static enum admin_exit read_backup(struct backup_source *source, char **names, int count)
{
	const struct admin_client *c = source->client;
	enum admin_exit rc = backup_source_open(source, names, count);
	uint64_t index, lost = 0;

	if (!rc)
		rc = backup_source_choose(source);
	if (!rc)
		rc = source->use == CHAIN_LIST
			     ? backup_list(source, stdout)
			     : backup_source_finish(source,
						    backup_stream_verify(&source->stream, &lost));
	index = source->stream.head.index;
	backup_source_close(source);
	if (rc || source->use == CHAIN_LIST)
		return rc;
	if (c->json)
		json_line(stdout, json_pack("{s:i, s:I, s:I}", "backups", count ? count : 1,
					    "index", (json_int_t)index, "lost", (json_int_t)lost));
	else if (!lost)
		printf("verified: the state as of index %" PRIu64 " can be restored\n", index);
	if (lost)
		admin_say("%" PRIu64 " chunks were damaged when the backups were made; "
			  "veristore-admin backup --list names the files, unless only a "
			  "snapshot has them",
			  lost);
	return lost ? ADMIN_FAILED : ADMIN_OK;
}

enum admin_exit admin_backup(struct admin_client *c, int argc, char **argv)
{
	struct base base = {.name = NULL};
	struct backup_options o = {.snapshot = NULL};
	struct backup_source source = {.client = c, .label = "verify"};
	bool list = false, verify = false;
	const struct admin_option own[] = {{"since", NULL, &base.name},
					   {"snapshot", NULL, &o.snapshot},
					   {"force", &o.force, NULL},
					   {"no-encrypt", &o.is_plain, NULL},
					   {"list", &list, NULL},
					   {"verify", &verify, NULL},
					   {"from", NULL, &source.from},
					   {"deleted", &source.deleted, NULL},
					   {"options", NULL, &source.options},
					   {NULL, NULL, NULL}};
	enum admin_exit rc;

	if (argc > 1 && !strcmp(argv[1], "schedule"))
		return admin_backup_schedule(c, argc - 1, argv + 1);
	if (admin_usage(c, &argc, &argv, own, 0, INT_MAX, USAGE, &rc))
		return rc;
	if (!argc && !verify && !list) {
		admin_say("missing argument");
		fprintf(stderr, "usage: veristore-admin [-s PATH] %s\n", USAGE);
		return ADMIN_USAGE;
	}
	if (verify && (list || o.snapshot || base.name)) {
		admin_say("--verify cannot be combined with --list, --since or --snapshot");
		return ADMIN_USAGE;
	}
	source.use = list ? CHAIN_LIST : CHAIN_VERIFY;
	if (!argc && (rc = backup_source_ask_daemon(&source, c)))
		return rc;
	if (verify || list)
		return read_backup(&source, argv, argc);
	if (!strcmp(argv[0], "schedule")) {
		admin_say("put the options behind 'backup schedule'; for a file, write ./schedule");
		return ADMIN_USAGE;
	}
	if (!strcmp(argv[0], "list") || !strcmp(argv[0], "verify")) {
		admin_say("did you mean 'backup --%s'? For a file, write ./%s", argv[0], argv[0]);
		return ADMIN_USAGE;
	}
	if (source.from || source.options || source.deleted) {
		admin_say("--from, --deleted and -o are options of --list and --verify");
		return ADMIN_USAGE;
	}
	if (argc > 1) {
		admin_say("backup: too many arguments; see veristore-admin backup --help");
		return ADMIN_USAGE;
	}
	rc = backup(c, argv[0], &base, &o);
	ranges_fini(&base.index);
	chunk_list_fini(&base.chunks);
	frame_parser_fini(&base.parser);
	return rc;
}
