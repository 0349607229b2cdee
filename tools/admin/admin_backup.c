/* veristore-admin backup: everything as of one moment into one file, while writes go on. */
#include "tools/admin/admin_options.h"
#include "tools/admin/backup_chain.h"
#include "tools/admin/backup_list.h"
#include "tools/admin/output_check.h"
#include "tools/admin/output_file.h"
#include "tools/admin/progress_bar.h"
#include "tools/admin/zfile.h"
#include "tools/common/human.h"
#include "tools/common/json.h"
#include "tools/common/words.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define USAGE                                                                                    \
	"backup FILE              write a full backup (-: to standard output)\n"                 \
	"  backup --since OLD FILE     write the changes since backup OLD; restore needs both\n" \
	"  backup --snapshot NAME FILE back up a named snapshot instead of the present state\n"  \
	"  backup --list FILE          verify a backup and list its files"

static enum admin_exit no_backup(const char *name, enum vs_err err)
{
	if (err == VS_ERR_BAD_SNAPSHOT)
		admin_say("%s is not a VeriStore backup, or its header is damaged", name);
	else
		admin_say("%s: %s", name, vs_err_text(err));
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : ADMIN_FAILED;
}

/* Identify the base backup in the request, unless writing output would destroy its chain. */
static enum admin_exit put_base(struct admin_request *r, const char *name, const char *output)
{
	bool needed;
	struct zreader *z;
	enum vs_err err = zreader_open(name, &z);

	if (err)
		return no_backup(name, err);
	admin_put_number(&r->w, "base_cluster", zreader_head(z)->cluster_id);
	admin_put_number(&r->w, "base_index", zreader_head(z)->index);
	needed =
		output_same_file(name, output) || backup_chain_needs(name, zreader_head(z), output);
	zreader_close(z);
	if (!needed)
		return ADMIN_OK;
	admin_say("writing to %s would overwrite the input %s or a backup that it builds on; "
		  "choose another file name",
		  output, name);
	return ADMIN_FAILED;
}

static enum admin_exit write_failed(struct admin_client *c, const struct target *t)
{
	admin_break(c);
	return target_cannot("written", t->name ? t->name : "standard output");
}

/* What the daemon sends, through zstd to the file; *out is its answer. */
static enum admin_exit receive(struct admin_client *c, const struct admin_request *r,
			       const struct target *t, uint64_t total, struct admin_frame *out)
{
	enum admin_exit rc = ADMIN_OK;
	uint64_t done = 0;
	struct zwriter *z;
	struct bar bar;
	bool last = false;

	if (zwriter_open(t->fd, &z)) {
		errno = ENOMEM;
		return write_failed(c, t);
	}
	out->len = 0;
	bar_init(&bar, "backup");
	bar.bytes = true;
	while (!rc && !last) {
		rc = admin_take(c, r, out, &last);
		if (rc || last || out->type != ADMIN_DATA)
			continue;
		if (zwriter_put(z, bytes_of(out->buf, out->len)))
			rc = write_failed(c, t);
		done += out->len;
		bar_update(&bar, done, total);
	}
	bar_fini(&bar);
	if (!rc && zwriter_finish(z))
		rc = target_cannot("written", t->name ? t->name : "standard output");
	zwriter_close(z);
	return rc;
}

/* Damage in the source is no reason to have no backup, but it must be heard of. */
static enum admin_exit report(const struct admin_client *c, const struct admin_frame *f,
			      const char *name)
{
	struct reader r = reader_of(f->buf, f->len);
	uint64_t lost = admin_number(f, "lost"), unnamed = admin_number(f, "unnamed");
	struct admin_field field;

	if (c->json && strcmp(name, "-") != 0)
		json_fields(stdout, bytes_of(f->buf, f->len));
	else if (!c->json)
		words_line(stderr, "%s: the state as of index %" PRIu64, name,
			   admin_number(f, "index"));
	if (!lost)
		return ADMIN_OK;
	admin_say("%" PRIu64 " damaged chunks were left out of these files:", lost);
	while (!admin_next(&r, &field))
		if (!strcmp(field.name, "damaged"))
			words_line(stderr, "  %s", field.text);
	if (unnamed)
		fprintf(stderr, "  and %" PRIu64 " more\n", unnamed);
	return ADMIN_FAILED;
}

static enum admin_exit backup(struct admin_client *c, const char *name, const char *since,
			      const char *snapshot)
{
	struct admin_request r;
	struct admin_frame f;
	struct target t;
	struct stat st;
	uint64_t total;
	enum admin_exit rc;

	if (!strcmp(name, "-") && isatty(STDOUT_FILENO)) {
		admin_say("refusing to write a backup to a terminal; name a file or a pipe");
		return ADMIN_USAGE;
	}
	admin_request_init(&r, "backup", true);
	r.reads = true;
	if (snapshot)
		admin_put_bytes(&r.w, "snapshot",
				bytes_of(snapshot, strnlen(snapshot, KEY_NAME_MAX + 1)));
	rc = since ? put_base(&r, since, output_path(name)) : ADMIN_OK;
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
	/* A file that the shell opened for us has the mode of the umask. */
	if (!fstat(t.fd, &st) && S_ISREG(st.st_mode))
		(void)fchmod(t.fd, st.st_mode & 0600);
	rc = target_close(&t, receive(c, &r, &t, total, &f), true);
	return rc ? rc : report(c, &f, name);
}

enum admin_exit admin_backup(struct admin_client *c, int argc, char **argv)
{
	const char *since = NULL, *snapshot = NULL;
	bool list = false;
	const struct admin_option own[] = {{"since", NULL, &since},
					   {"snapshot", NULL, &snapshot},
					   {"list", &list, NULL},
					   {NULL, NULL, NULL}};
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, own, 1, 1, USAGE, &rc))
		return rc;
	if (!list)
		return backup(c, argv[0], since, snapshot);
	err = backup_list(argv[0], c->stop, stdout);
	if (err == VS_ERR_INTR)
		return ADMIN_INTERRUPTED;
	if (err)
		admin_say("%s: %s", argv[0], vs_err_text(err));
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : err ? ADMIN_FAILED : ADMIN_OK;
}
