/* veristore-admin object and bucket: the files of a store without a mount. */
#include "tools/admin/admin_key.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/output_check.h"
#include "tools/admin/output_file.h"
#include "tools/common/human.h"
#include "tools/common/mountinfo.h"
#include "tools/common/progress_bar.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE (64u << 10) /* bytes of a DATA frame */
#define OBJECT_USAGE                                                           \
	"object put PATH [FILE]      store FILE (default: standard input)\n"   \
	"  object get PATH [FILE]      to FILE (default: standard output)\n"   \
	"  object head PATH            size, times, owner\n"                   \
	"  object delete PATH\n"                                               \
	"  object list BUCKET [--prefix P] [--start-after NAME] [--limit N]\n" \
	"PATH is BUCKET/NAME; buckets are directories of the mount, objects files"
#define BUCKET_USAGE                                         \
	"bucket create PATH [--user UID[:GID]]\n"            \
	"  bucket delete PATH         only if it is empty\n" \
	"  bucket list [PATH]         buckets in a bucket (default: the root)"

static void path_request(struct admin_request *r, const char *command, const char *path)
{
	admin_request_init(r, command, true);
	admin_put_bytes(&r->w, "path", bytes_of(path, strlen(path)));
}

/* Refuse a file that is the object itself, reached through the store's mount. */
static enum admin_exit check_distinct(const struct admin_client *c, const char *object,
				      const char *file)
{
	char path[2 * MOUNTINFO_PATH_MAX];
	struct mountinfo m;

	if (!realpath(file, path) || mountinfo_find(path, &m) ||
	    strcmp(m.type, "fuse.veristore") != 0 || !output_same_file(m.source, c->data_dir))
		return ADMIN_OK;
	snprintf(path, sizeof path, "%s/%s", m.point, object);
	if (!output_same_file(path, file))
		return ADMIN_OK;
	admin_say("%s and the object %s are the same file", file, object);
	return ADMIN_FAILED;
}

/* --- put --- */

/* Whether there is something to read in fd; false: the daemon has its answer ready, or is gone. */
static bool input_ready(const struct admin_client *c, int fd)
{
	struct pollfd p[2] = {{.fd = fd, .events = POLLIN}, {.fd = c->fd, .events = POLLIN}};

	while (!atomic_load(c->stop)) {
		/* short waits: a signal may come between the look at stop and poll */
		if (poll(p, 2, 250) > 0)
			return !p[1].revents;
	}
	return false;
}

/* What is in fd, to the daemon; when that gives up its answer says why. */
static enum admin_exit send_file(struct admin_client *c, int fd, const char *name, uint64_t total)
{
	enum admin_exit rc = ADMIN_OK;
	uint8_t *buf = malloc(PIECE);
	uint64_t done = 0;
	struct bar bar;
	ssize_t n = 0;
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	bar_init(&bar, "put");
	bar.bytes = true;
	while (!err && input_ready(c, fd)) {
		n = read(fd, buf, PIECE);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			break;
		err = admin_send_until(c->fd, ADMIN_DATA, bytes_of(buf, (size_t)n), c->timeout_ms,
				       c->stop);
		done += (uint64_t)n;
		bar_update(&bar, done, total);
	}
	bar_fini(&bar);
	free(buf);
	if (atomic_load(c->stop)) {
		admin_say("interrupted; nothing was changed");
		rc = ADMIN_INTERRUPTED;
	} else if (err == VS_ERR_TIMEOUT || err == VS_ERR_NOMEM) {
		admin_say("%s: %s; nothing was changed", name, vs_err_text(err));
		rc = ADMIN_UNREACHABLE;
	} else if (n < 0 && !err) {
		rc = target_cannot("read", name);
	}
	return rc;
}

static enum admin_exit put(struct admin_client *c, int argc, char **argv)
{
	const char *name = argc > 1 && strcmp(argv[1], "-") != 0 ? argv[1] : NULL;
	int fd = name ? open(name, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
	struct admin_request r;
	struct admin_frame f;
	uint64_t total;
	struct stat st;
	bool regular;
	char size[HUMAN_MAX];
	enum admin_exit rc;

	if (fd < 0)
		return target_cannot("opened", name);
	path_request(&r, "object_put", argv[0]);
	regular = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
	if (name && regular)
		admin_put_number(&r.w, "mode", st.st_mode);
	rc = admin_begin(c, &r, &total);
	if (!rc) {
		total = regular ? (uint64_t)st.st_size : 0;
		rc = check_distinct(c, argv[0], name ? name : "/proc/self/fd/0");
		if (!rc)
			rc = send_file(c, fd, name ? name : "standard input", total);
		/* without the empty frame at the end the daemon forgets it all */
		if (rc)
			admin_break(c);
	}
	if (name)
		close(fd);
	if (rc)
		return rc;
	(void)!admin_send(c->fd, ADMIN_DATA, bytes_of(NULL, 0), c->timeout_ms);
	rc = admin_end(c, &r, &f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else if (!rc)
		words_line(stdout, "%s: %s", argv[0], human_bytes(admin_number(&f, "size"), size));
	return rc;
}

/* --- get --- */

static enum admin_exit receive_file(struct admin_client *c, const struct admin_request *r,
				    const struct target *t, uint64_t total, struct admin_frame *f)
{
	enum admin_exit rc;
	uint64_t done = 0;
	struct bar bar;
	bool last;

	bar_init(&bar, "get");
	bar.bytes = true;
	for (;;) {
		rc = admin_take(c, r, f, &last);
		if (rc || last)
			break;
		if (f->type == ADMIN_DATA && !target_write(t, f->buf, f->len)) {
			admin_break(c);
			rc = target_cannot("written", t->name ? t->name : "standard output");
			break;
		}
		done += f->len;
		bar_update(&bar, done, total);
	}
	bar_fini(&bar);
	if (!rc)
		target_share(t, (mode_t)admin_number(f, "mode"));
	return rc;
}

static enum admin_exit get(struct admin_client *c, int argc, char **argv)
{
	const char *name = argc > 1 ? argv[1] : NULL;
	struct target t;
	struct admin_request r;
	struct admin_frame f;
	bool may_print;
	uint64_t total;
	enum admin_exit rc;

	if (c->keys && output_same_file(c->key_path, output_path(name))) {
		admin_say("%s is the key file; choose another name for the object", c->key_path);
		return ADMIN_FAILED;
	}
	path_request(&r, "object_get", argv[0]);
	r.reads = true;
	rc = admin_begin(c, &r, &total);
	if (rc)
		return rc;
	rc = check_distinct(c, argv[0], output_path(name));
	if (!rc)
		rc = target_open(&t, name);
	if (rc) {
		admin_break(c);
		return rc;
	}
	may_print = !target_is_file_of(&t, STDOUT_FILENO);
	rc = target_close(&t, receive_file(c, &r, &t, total, &f), false);
	if (!rc && c->json && may_print)
		json_fields(stdout, bytes_of(f.buf, f.len));
	return rc;
}

/* --- list --- */

struct listing {
	const char *prefix, *after, *limit;
	uint64_t left;
	uint8_t last[256];
	size_t last_len;
	bool buckets;
};

static void print_entry(const struct admin_client *c, const struct admin_field *name,
			const char *type, uint64_t size)
{
	bool bucket = !strcmp(type, "bucket");

	if (c->json) {
		json_line(stdout,
			  json_pack("{s:o, s:s, s:I}", "name", json_of_bytes(name->bytes), "type",
				    type, bucket ? "entries" : "size", (json_int_t)size));
		return;
	}
	if (bucket)
		printf("%14s  ", "bucket");
	else
		printf("%14" PRIu64 "  ", size);
	words_write_escaped(stdout, name->bytes, "");
	puts(bucket ? "/" : "");
}

static void print_page(const struct admin_client *c, const struct admin_frame *f, struct listing *l)
{
	struct reader r = reader_of(f->buf, f->len);
	struct admin_field field;
	char type[16] = "";
	uint64_t size = 0;

	while (l->left && !admin_next(&r, &field)) {
		if (!strcmp(field.name, "last") && field.bytes.len < sizeof l->last) {
			memcpy(l->last, field.bytes.p, field.bytes.len);
			l->last_len = field.bytes.len;
		} else if (!strcmp(field.name, "type")) {
			snprintf(type, sizeof type, "%.15s", field.text);
		} else if (!strcmp(field.name, "size")) {
			size = field.number;
		} else if (!strcmp(field.name, "name")) {
			print_entry(c, &field, type, size);
			l->left--;
		}
	}
}

static enum admin_exit list_bucket(struct admin_client *c, const char *path, struct listing *l)
{
	struct admin_request r;
	struct admin_frame f;
	bool more = true;

	l->left = UINT64_MAX;
	if (l->limit && !admin_digits(l->limit, UINT64_MAX - 1, &l->left)) {
		admin_say("invalid --limit '%s': expected a number", l->limit);
		return ADMIN_USAGE;
	}
	l->last_len = l->after ? strlen(l->after) : 0;
	if (l->last_len >= sizeof l->last) {
		admin_say("invalid --start-after: a name has at most %zu bytes",
			  sizeof l->last - 1);
		return ADMIN_USAGE;
	}
	if (l->after)
		memcpy(l->last, l->after, l->last_len);
	while (more && l->left) {
		enum admin_exit rc;

		path_request(&r, "object_list", path);
		r.reads = true;
		if (l->prefix)
			admin_put_bytes(&r.w, "prefix", bytes_of(l->prefix, strlen(l->prefix)));
		admin_put_bytes(&r.w, "after", bytes_of(l->last, l->last_len));
		if (l->buckets)
			admin_put_number(&r.w, "buckets", 1);
		rc = admin_call(c, &r, &f);
		if (rc)
			return rc;
		print_page(c, &f, l);
		more = admin_number(&f, "more");
	}
	return ADMIN_OK;
}

/* --- the rest --- */

/* Rounded down.  A time before 1970 is negative, in two's complement. */
static uint64_t seconds_of(const struct admin_frame *f, const char *name)
{
	const int64_t ns = (int64_t)admin_number(f, name);

	return (uint64_t)(ns / 1000000000 - (ns % 1000000000 < 0));
}

static enum admin_exit head(struct admin_client *c, const char *path)
{
	struct admin_request r;
	struct admin_frame f;
	struct admin_field mode;
	char a[HUMAN_MAX], b[HUMAN_MAX];
	enum admin_exit rc;

	path_request(&r, "object_head", path);
	r.reads = true;
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	if (c->json) {
		json_fields(stdout, bytes_of(f.buf, f.len));
		return ADMIN_OK;
	}
	words_line(stdout, "%s", path);
	printf("  size      %" PRIu64 " bytes\n", admin_number(&f, "size"));
	printf("  modified  %s, version %" PRIu64 "\n",
	       human_time(seconds_of(&f, "modified_ns"), a), admin_number(&f, "version"));
	printf("  created   %s\n", human_time(seconds_of(&f, "created_ns"), b));
	printf("  owner     %" PRIu64 ":%" PRIu64 ", mode %s, inode %" PRIu64 "\n",
	       admin_number(&f, "uid"), admin_number(&f, "gid"), admin_text(&f, "mode", &mode),
	       admin_number(&f, "inode"));
	return ADMIN_OK;
}

static enum admin_exit plain(struct admin_client *c, const char *command, const char *path,
			     const char *user)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	path_request(&r, command, path);
	rc = admin_call_for_user(c, user, &r, &f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	return rc;
}

enum admin_exit admin_object(struct admin_client *c, int argc, char **argv)
{
	struct listing l = {.prefix = NULL};
	const struct admin_option own[] = {{"prefix", NULL, &l.prefix},
					   {"start-after", NULL, &l.after},
					   {"limit", NULL, &l.limit},
					   {NULL, NULL, NULL}};
	const char *what;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 1, 3, OBJECT_USAGE, &rc))
		return rc;
	what = argv[0];
	argc--;
	argv++;
	if ((l.prefix || l.after || l.limit) && strcmp(what, "list") != 0) {
		admin_say("--prefix, --start-after and --limit are options of object list");
		return ADMIN_USAGE;
	}
	if (!strcmp(what, "put") && argc >= 1)
		return put(c, argc, argv);
	if (!strcmp(what, "get") && argc >= 1)
		return get(c, argc, argv);
	if (!strcmp(what, "head") && argc == 1)
		return head(c, argv[0]);
	if (!strcmp(what, "delete") && argc == 1)
		return plain(c, "object_delete", argv[0], NULL);
	if (!strcmp(what, "list") && argc <= 1)
		return list_bucket(c, argc ? argv[0] : "", &l);
	fprintf(stderr, "usage: veristore-admin [-s PATH] %s\n", OBJECT_USAGE);
	return ADMIN_USAGE;
}

enum admin_exit admin_bucket(struct admin_client *c, int argc, char **argv)
{
	struct listing l = {.buckets = true};
	const char *user = NULL;
	const struct admin_option own[] = {{"user", NULL, &user}, {NULL, NULL, NULL}};
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 1, 2, BUCKET_USAGE, &rc))
		return rc;
	if (!strcmp(argv[0], "create") && argc == 2)
		return plain(c, "bucket_create", argv[1], user);
	if (!strcmp(argv[0], "delete") && argc == 2 && !user)
		return plain(c, "bucket_delete", argv[1], NULL);
	if (!strcmp(argv[0], "list") && !user)
		return list_bucket(c, argc > 1 ? argv[1] : "", &l);
	fprintf(stderr, "usage: veristore-admin [-s PATH] %s\n", BUCKET_USAGE);
	return ADMIN_USAGE;
}
