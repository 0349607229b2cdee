/* veristore-admin tier: inspect and steer the object store tier. */
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/mountinfo.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define USAGE                                                                                  \
	"tier status   show what is uploaded, pending and cached\n"                            \
	"  tier flush        wait until all stored data is uploaded\n"                         \
	"  tier warm PATH    download a file or tree to this node\n"                           \
	"  tier evict PATH   upload it if needed, and drop this node's copy\n"                 \
	"  tier backup       write the metadata to the bucket now\n"                           \
	"  tier drop-backups delete all metadata backups, and the packs that only they need\n" \
	"  tier detach       download everything on every node and stop using the bucket\n"    \
	"  tier take-over    let this copy delete packs; all others are gone for good\n"       \
	"    --force         even if the bucket holds a later state"

static void print_backups(const struct admin_frame *f)
{
	char age[HUMAN_MAX], keep[HUMAN_MAX];
	struct admin_field error;

	if (admin_number(f, "tier_backups"))
		printf("  metadata     %" PRIu64 " backup%s, the newest %s old; kept for %s\n",
		       admin_number(f, "tier_backups"),
		       admin_number(f, "tier_backups") > 1 ? "s" : "",
		       human_seconds(admin_number(f, "tier_backup_age_s"), age),
		       human_seconds(admin_number(f, "tier_backup_keep_s"), keep));
	else if (admin_number(f, "tier_undeleted_backups"))
		puts("  metadata     only dropped or failed backups, which are not deleted yet");
	else
		puts("  metadata     no backup in the bucket");
	if (admin_number(f, "tier_replaced_backups"))
		printf("  damaged      %" PRIu64 " of the earlier backups; not counted above\n",
		       admin_number(f, "tier_replaced_backups"));
	if (*admin_text(f, "tier_backup_error", &error))
		words_line(stdout, "  backup error %s", error.text);
}

static void print_old_keys(const struct admin_frame *f)
{
	struct admin_field backups, state;

	if (admin_find(bytes_of(f->buf, f->len), "tier_stale_backups", ADMIN_NUMBER, &backups))
		return;
	if (admin_number(f, "tier_rotating") &&
	    !strcmp(admin_text(f, "tier_state", &state), "detached"))
		puts("  older keys   needed for the metadata backups, until they expire or are "
		     "dropped");
	else if (admin_number(f, "tier_other_key_node"))
		printf("  older keys   needed: node %" PRIu64 " has another first key\n",
		       admin_number(f, "tier_other_key_node"));
	else if (admin_number(f, "tier_appended_key"))
		puts("  older keys   needed: a new key is not the first in its file, so it "
		     "encrypts nothing");
	else if (admin_number(f, "tier_rotating"))
		puts("  older keys   needed until the packs and the newest metadata backup have "
		     "the new one");
	else if (backups.number)
		printf("  older keys   needed only for %" PRIu64
		       " of the metadata backups, unless this key has always been the first\n",
		       backups.number);
	else
		puts("  older keys   not needed: the first key in this node's file suffices");
}

void admin_tier_print(const struct admin_frame *f)
{
	struct admin_field url, endpoint, text;
	char a[HUMAN_MAX], b[HUMAN_MAX];

	if (*admin_text(f, "tier", &url)) {
		words_line(stdout, "  tier         %s at %s, %s", url.text,
			   admin_text(f, "tier_endpoint", &endpoint),
			   admin_text(f, "tier_state", &text));
		printf("  bucket       %s in %" PRIu64 " packs, %s to upload\n",
		       human_bytes(admin_number(f, "tier_stored_bytes"), a),
		       admin_number(f, "tier_packs"),
		       human_bytes(admin_number(f, "tier_pending_bytes"), b));
		printf("  this node    %s cached, %s not cached; %" PRIu64 " requests, %" PRIu64
		       " failed\n",
		       human_bytes(admin_number(f, "tier_cached_bytes"), a),
		       human_bytes(admin_number(f, "tier_remote_bytes"), b),
		       admin_number(f, "tier_requests"), admin_number(f, "tier_failures"));
		print_backups(f);
	}
	if (*admin_text(f, "tier_key_id", &text)) {
		words_line(stdout, "  encryption   key %s; %" PRIu64 " packs to encrypt again",
			   text.text, admin_number(f, "tier_stale_packs"));
		print_old_keys(f);
	}
	if (admin_number(f, "tier_shared"))
		puts("  shared       another copy of this store may need the packs; none are "
		     "deleted");
	if (admin_number(f, "tier_versioned"))
		puts("  versioned    deleted packs use space until a lifecycle rule expires them");
	if (*admin_text(f, "tier_error", &text))
		words_line(stdout, "  tier error   %s", text.text);
}

/* Whether the store that c names is the one of this mount, or none was named. */
static bool is_selected(const struct admin_client *c, const struct mountinfo *mount)
{
	char path[MOUNTINFO_PATH_MAX];

	return !strcmp(c->path, ".") ||
	       (realpath(c->path, path) &&
		(!strcmp(path, mount->source) || mountinfo_below(path, mount->point)));
}

/* A path in a mount also selects the store; any other is taken from the root of the store. */
static const char *path_in_store(struct admin_client *c, const char *path)
{
	static char absolute[MOUNTINFO_PATH_MAX];
	static struct mountinfo mount;

	if ((!realpath(path, absolute) && mountinfo_absolute(path, absolute)) ||
	    mountinfo_find(absolute, &mount) || strcmp(mount.type, "fuse.veristore") != 0 ||
	    !is_selected(c, &mount))
		return path;
	c->path = mount.point;
	return absolute + strlen(mount.point);
}

static void print_detach(const struct admin_frame *f)
{
	const bool shared = admin_number(f, "tier_shared");
	struct admin_field url, id;

	printf("detached: all data is local, and the packs %s\n"
	       "remove the tier options on every node before its next start\n",
	       shared ? "are left to the other copy of this store"
		      : "will be deleted after the grace period");
	if (shared)
		admin_say("this store will not delete or watch its packs and metadata backups in "
			  "%s/%s/; "
			  "if no other copy needs them, delete them yourself, because a restore "
			  "from them also admits keys that you delete or revoke later",
			  admin_text(f, "tier", &url), admin_text(f, "tier_id", &id));
	else if (admin_number(f, "tier_backups"))
		puts("metadata backups keep their packs until they expire, or until 'tier "
		     "drop-backups'");
}

static void print_result(const char *verb, const struct admin_frame *f)
{
	struct admin_field url;
	char size[HUMAN_MAX];

	if (!strcmp(verb, "status")) {
		if (!*admin_text(f, "tier", &url))
			puts("this store has no tier");
		admin_tier_print(f);
	} else if (!strcmp(verb, "flush")) {
		printf("all data is uploaded: %s in %" PRIu64 " packs\n",
		       human_bytes(admin_number(f, "tier_stored_bytes"), size),
		       admin_number(f, "tier_packs"));
	} else if (!strcmp(verb, "detach")) {
		print_detach(f);
	} else if (!strcmp(verb, "backup")) {
		words_line(stdout, "the metadata is backed up in %s", admin_text(f, "tier", &url));
	} else if (!strcmp(verb, "drop-backups")) {
		puts("the metadata backups so far will be deleted, with the packs that only they "
		     "need");
	} else if (!strcmp(verb, "take-over")) {
		puts("taken over: packs that this store does not use will be deleted after the "
		     "grace period");
	} else {
		printf("%s %s\n", strcmp(verb, "warm") ? "evicted" : "downloaded",
		       human_bytes(admin_number(f, "moved_bytes"), size));
	}
}

enum admin_exit admin_tier(struct admin_client *c, int argc, char **argv)
{
	static const struct {
		const char *verb, *command;
		int words;
	} verbs[] = {{"status", "tier_status", 1}, {"flush", "tier_flush", 1},
		     {"warm", "tier_warm", 2},     {"evict", "tier_evict", 2},
		     {"detach", "tier_detach", 1}, {"take-over", "tier_take_over", 1},
		     {"backup", "tier_backup", 1}, {"drop-backups", "tier_drop_backups", 1}};
	static struct admin_request r;
	static struct admin_frame f;
	bool force = false;
	const struct admin_option options[] = {{"force", &force, NULL}, {0}};
	const char *command = NULL;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, options, 1, 2, USAGE, &rc))
		return rc;
	for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
		if (!strcmp(argv[0], verbs[i].verb) && argc == verbs[i].words)
			command = verbs[i].command;
	if (!command || (argc == 2 && (!*argv[1] || strlen(argv[1]) >= MOUNTINFO_PATH_MAX))) {
		admin_say("tier: expected status, flush, warm PATH, evict PATH, backup, "
			  "drop-backups, detach or take-over");
		return ADMIN_USAGE;
	}
	if (force && strcmp(argv[0], "take-over") != 0) {
		admin_say("--force is an option of tier take-over");
		return ADMIN_USAGE;
	}
	admin_request_init(&r, command, false);
	if (force)
		admin_put_number(&r.w, "force", 1);
	if (argc == 2) {
		const char *path = path_in_store(c, argv[1]);

		admin_put_bytes(&r.w, "path", bytes_of(path, strlen(path)));
	}
	rc = admin_call(c, &r, &f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else if (!rc)
		print_result(argv[0], &f);
	return rc;
}
