/* veristore-admin volume: directories of the root that have limits of their own. */
#include "tools/admin/admin_volume.h"

#include "engine/volume/volume.h"
#include "engine/volume/volume_view.h"
#include "tools/admin/admin_key.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/units.h"
#include "tools/common/words.h"
#include "tools/control/serve_volume.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>

#define SOURCE_MAX 4096u
#define ROW_FORMAT "%-24s  %10s  %10s  %4s  %11s  %11s  %10s  %10s  %s"

static const char usage[] =
	"volume SUBCOMMAND\n"
	"  volume create NAME --size SIZE [--files COUNT] [--snapshot-size SIZE]\n"
	"                [--from SOURCE | --user UID[:GID]]\n"
	"                              create the directory MOUNT/NAME with these limits;\n"
	"                              SOURCE is VOLUME, VOLUME@SNAPSHOT or /PATH, and is\n"
	"                              cloned without copying its data\n"
	"  volume list                 list the volumes and what they use\n"
	"  volume resize NAME [--size SIZE] [--files COUNT] [--snapshot-size SIZE]\n"
	"                              change the limits; none removes one of the last two\n"
	"  volume delete NAME [--yes] [--break-locks]\n"
	"                              delete a volume and all its files; --break-locks\n"
	"                              also one whose S3 versions have an object lock";

struct options {
	const char *size, *files, *snapshot_size, *from, *user;
	bool yes, breaks_locks;
};

static void print_row(const struct admin_frame *f)
{
	const uint64_t size = admin_number(f, "size_bytes"), used = admin_number(f, "used_bytes");
	char size_text[HUMAN_MAX], used_text[HUMAN_MAX], held[HUMAN_MAX], stored[HUMAN_MAX],
		percent[24], files[24], max_files[24] = "-";
	struct admin_field name, state;

	snprintf(percent, sizeof percent, "%.0f%%", size ? 100 * (double)used / (double)size : 0);
	snprintf(files, sizeof files, "%" PRIu64, admin_number(f, "files"));
	if (admin_number(f, "max_files"))
		snprintf(max_files, sizeof max_files, "%" PRIu64, admin_number(f, "max_files"));
	words_line(stdout, ROW_FORMAT, admin_text(f, "name", &name), human_bytes(size, size_text),
		   human_bytes(used, used_text), percent, files, max_files,
		   human_bytes(admin_number(f, "snapshot_bytes"), held),
		   human_bytes(admin_number(f, "stored_bytes"), stored),
		   admin_text(f, "state", &state));
}

enum admin_exit admin_volume_tag(struct admin_client *c, const char *name, uint64_t *tag)
{
	static struct admin_request request;
	static struct admin_frame row;
	struct admin_field field;
	bool is_last = false;
	enum admin_exit rc;

	admin_request_init(&request, "volume_list", true);
	request.reads = true;
	rc = admin_begin(c, &request, &(uint64_t){0});
	while (!rc && !(rc = admin_take(c, &request, &row, &is_last)) && !is_last)
		if (!strcmp(admin_text(&row, "name", &field), name) &&
		    !strcmp(admin_text(&row, "state", &field), "ready"))
			*tag = volume_tag(admin_number(&row, "id"),
					  admin_number(&row, "created_ns"));
	if (rc || volume_tag_id(*tag))
		return rc;
	admin_say("no volume has the name %.300s; see veristore-admin volume list", name);
	return ADMIN_NOT_FOUND;
}

static enum admin_exit list(struct admin_client *c)
{
	struct admin_request r;
	struct admin_frame f;
	uint64_t total, rows = 0;
	bool last = false;
	enum admin_exit rc;

	admin_request_init(&r, "volume_list", true);
	r.reads = true;
	rc = admin_begin(c, &r, &total);
	if (!rc && c->json)
		puts("{\"volumes\": [");
	else if (!rc)
		printf(ROW_FORMAT "\n", "NAME", "SIZE", "USED", "USE%", "FILES", "MAX FILES",
		       "SNAPSHOTS", "STORED", "STATE");
	while (!rc && !(rc = admin_take(c, &r, &f, &last)) && !last) {
		if (c->json && rows++)
			putchar(',');
		if (c->json)
			json_fields(stdout, bytes_of(f.buf, f.len));
		else
			print_row(&f);
	}
	if (!rc && c->json)
		puts("]}");
	return rc;
}

static bool put_arguments(struct admin_request *r, const char *name, const struct options *o)
{
	const char *problem = volume_name_problem(name);
	uint64_t bytes = 0, files = 0, snapshot_bytes = UINT64_MAX;

	if (problem)
		admin_say("invalid volume name '%.300s': %s", name, problem);
	else if (o->size && units_size(o->size, VOLUME_SIZE_MIN, VOLUME_SIZE_MAX, &bytes))
		admin_say("invalid size '%.300s': expected 1M to %" PRIu64
			  "T, with the unit K, M, G or T, such as 100G",
			  o->size, VOLUME_SIZE_MAX >> 40);
	else if (o->files && units_count(o->files, &files))
		admin_say(
			"invalid count '%.300s' for --files: expected a number such as 5000, 200k "
			"or 1M, or none",
			o->files);
	else if (o->snapshot_size && strcmp(o->snapshot_size, "none") != 0 &&
		 units_size(o->snapshot_size, VOLUME_SIZE_MIN, VOLUME_SIZE_MAX, &snapshot_bytes))
		admin_say("invalid size '%.300s' for --snapshot-size: expected 1M to %" PRIu64
			  "T, such as 200G, or none",
			  o->snapshot_size, VOLUME_SIZE_MAX >> 40);
	else if (o->from && (!*o->from || strlen(o->from) > SOURCE_MAX))
		admin_say("invalid source for --from: expected VOLUME, VOLUME@SNAPSHOT or /PATH");
	else {
		admin_put_text(&r->w, "name", name);
		if (o->size)
			admin_put_number(&r->w, "size_bytes", bytes);
		if (o->files)
			admin_put_number(&r->w, "max_files", files);
		if (o->snapshot_size)
			admin_put_number(&r->w, "max_snapshot_bytes", snapshot_bytes);
		if (o->from)
			admin_put_bytes(&r->w, "from", bytes_text(o->from));
		if (o->breaks_locks)
			admin_put_number(&r->w, "break_locks", 1);
		return true;
	}
	return false;
}

enum action { LIST, CREATE, RESIZE, DELETE, ACTIONS };

/* What is wrong with the words and options of a subcommand; or NULL. */
static const char *misuse(enum action action, int names, const struct options *o)
{
	if (names != (action != LIST))
		return names ? "too many arguments" : "missing NAME";
	if ((o->size || o->files || o->snapshot_size) && action != CREATE && action != RESIZE)
		return "--size, --files and --snapshot-size are options of volume create and "
		       "volume resize";
	if (o->from && action != CREATE)
		return "--from is an option of volume create";
	if (o->user && (action != CREATE || o->from))
		return "--user is an option of volume create, and a clone has the owner of its "
		       "source";
	if (o->yes && action != DELETE)
		return "--yes is an option of volume delete";
	if (o->breaks_locks && action != DELETE)
		return "--break-locks is an option of volume delete";
	return !o->size && (action == CREATE ||
			    (action == RESIZE && !o->files && !o->snapshot_size))
		       ? "missing --size"
		       : NULL;
}

static void print_result(enum action action, const char *name, const struct admin_frame *f)
{
	char size[HUMAN_MAX], files[48] = "";

	if (action == DELETE) {
		printf("deleted volume %s\n", name);
		return;
	}
	if (admin_number(f, "max_files"))
		snprintf(files, sizeof files, ", %" PRIu64 " files", admin_number(f, "max_files"));
	printf("%s volume %s: %s%s\n",
	       action == RESIZE             ? "resized"
	       : admin_number(f, "changed") ? "created"
					    : "kept the existing",
	       name, human_bytes(admin_number(f, "size_bytes"), size), files);
}

enum admin_exit admin_volume(struct admin_client *c, int argc, char **argv)
{
	static const char *const words[] = {"list", "create", "resize", "delete"};
	static const char *const requests[] = {NULL, "volume_create", "volume_resize",
					       "volume_delete"};
	struct options o = {.yes = false};
	const struct admin_option own[] = {{"size", NULL, &o.size},
					   {"files", NULL, &o.files},
					   {"snapshot-size", NULL, &o.snapshot_size},
					   {"from", NULL, &o.from},
					   {"user", NULL, &o.user},
					   {"yes", &o.yes, NULL},
					   {"break-locks", &o.breaks_locks, NULL},
					   {NULL, NULL, NULL}};
	enum action action = LIST;
	struct admin_request r;
	struct admin_frame f;
	const char *problem;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 1, 2, usage, &rc))
		return rc;
	while (action < ACTIONS && strcmp(words[action], argv[0]) != 0)
		action++;
	problem = action == ACTIONS ? "unknown subcommand" : misuse(action, argc - 1, &o);
	if (problem) {
		admin_say("volume %.300s: %s; see veristore-admin volume --help", argv[0], problem);
		return ADMIN_USAGE;
	}
	if (action == LIST)
		return list(c);
	admin_request_init(&r, requests[action], true);
	if (!put_arguments(&r, argv[1], &o))
		return ADMIN_USAGE;
	if (action == DELETE && !o.yes) {
		words_line(stderr,
			   "This deletes the volume %s, all its files and its scheduled snapshots.",
			   argv[1]);
		if (!admin_confirmed())
			return ADMIN_USAGE;
	}
	rc = admin_call_for_user(c, o.user, &r, &f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else if (!rc)
		print_result(action, argv[1], &f);
	return rc;
}
