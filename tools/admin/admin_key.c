/* veristore-admin key: the access keys of the S3 endpoint. */
#include "tools/admin/admin_key.h"

#include "engine/volume/volume.h"
#include "tools/admin/admin_options.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"
#include "tools/s3/server/credential.h"
#include "tools/s3/wire/text.h"

#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#define USAGE                                                                                    \
	"key create NAME   make an access key for the S3 endpoint, and print its secret\n"       \
	"    --user UID[:GID]  whom it acts as (default: you; root must name one)\n"             \
	"    --all-groups      with all the groups that the user is in now\n"                    \
	"    --group GROUP     with this further group; may be repeated\n"                       \
	"    --bucket BUCKET   only for this bucket; may be repeated\n"                          \
	"    --volume VOLUME   only for this volume, and for no later bucket of its name\n"      \
	"    --prefix PREFIX   only for keys that begin so, such as team/; may be repeated\n"    \
	"    --read-only       only for reading\n"                                               \
	"    --umask MASK      of what it creates: 077 private, 007 for the group (default: "    \
	"022)\n"                                                                                 \
	"    --env             print shell commands that set AWS_ACCESS_KEY_ID and its secret\n" \
	"  key import NAME [ACCESS_KEY]\n"                                                       \
	"                    the same for an existing key, with its secret on standard input\n"  \
	"    --replace         if the name exists, give it this key, secret and limits\n"        \
	"  key list          show the keys, without their secrets\n"                             \
	"  key delete NAME   revoke a key on all nodes; its ACCESS_KEY names it too"

#define ID_MAX (UINT32_MAX - 1)

struct key_options {
	const char *user, *umask, *volume;
	const char *access_key; /* of an import; else NULL */
	const char *buckets[ADMIN_VALUES_MAX + 1];
	const char *prefixes[ADMIN_VALUES_MAX + 1], *groups[ADMIN_VALUES_MAX + 1];
	bool read_only, env, all_groups, replace;
};

static struct admin_request request;
static struct admin_frame answer;

/* --- create --- */

struct key_user {
	uint64_t uid, gid;
	struct groups groups;
};

static char database_strings[65536];

static bool parse_group(const char *text, uint64_t *gid)
{
	struct group buf, *named = NULL;

	if (admin_digits(text, ID_MAX, gid))
		return true;
	if (getgrnam_r(text, &buf, database_strings, sizeof database_strings, &named) || !named)
		return false;
	*gid = named->gr_gid;
	return true;
}

/* NULL: the user has no entry.  The strings last until the next lookup. */
static const struct passwd *find_user(uint64_t uid, struct passwd *buf)
{
	struct passwd *user = NULL;

	(void)getpwuid_r((uid_t)uid, buf, database_strings, sizeof database_strings, &user);
	return user;
}

/* Without a group, it is the user's primary one, or has the user's number. */
static bool parse_user(const char *text, struct key_user *out)
{
	const char *group = strchr(text, ':');
	struct passwd buf, *named = NULL;
	const struct passwd *user;
	char name[256];

	snprintf(name, sizeof name, "%.*s", (int)strcspn(text, ":"), text);
	if (admin_digits(name, ID_MAX, &out->uid))
		user = find_user(out->uid, &buf);
	else if (!getpwnam_r(name, &buf, database_strings, sizeof database_strings, &named) &&
		 named)
		out->uid = (user = named)->pw_uid;
	else
		return false;
	out->gid = user ? user->pw_gid : out->uid;
	return !group || parse_group(group + 1, &out->gid);
}

static bool take_user(const char *text, struct key_user *out)
{
	if (parse_user(text, out))
		return true;
	admin_say("invalid --user '%s': expected UID or UID:GID, as numbers or known names", text);
	return false;
}

enum admin_exit admin_call_for_user(struct admin_client *c, const char *user,
				    struct admin_request *r, struct admin_frame *out)
{
	struct key_user owner;
	struct admin_field f;
	enum admin_exit rc;

	if (!user)
		return admin_call(c, r, out);
	if (!take_user(user, &owner))
		return ADMIN_USAGE;
	admin_put_number(&r->w, "uid", owner.uid);
	admin_put_number(&r->w, "gid", owner.gid);
	rc = admin_call(c, r, out);
	if (rc || !admin_find(bytes_of(out->buf, out->len), "uid", ADMIN_NUMBER, &f))
		return rc;
	admin_say(
		"the directory exists, but the daemon is too old for --user; use chown on a mount");
	return ADMIN_FAILED;
}

static bool add_group(struct key_user *u, uint64_t gid)
{
	if (gid == u->gid || groups_add(&u->groups, (uint32_t)gid))
		return true;
	admin_say("a key can have at most %u further groups", GROUPS_MAX);
	return false;
}

/* They are looked up once and here, because the nodes need not know the user. */
static bool add_all_groups(struct key_user *u)
{
	gid_t gids[GROUPS_MAX + 1];
	int count = GROUPS_MAX + 1;
	struct passwd buf;
	const struct passwd *user = find_user(u->uid, &buf);

	if (!user) {
		admin_say("--all-groups: this machine does not know user %" PRIu64
			  "; name the groups with --group",
			  u->uid);
		return false;
	}
	if (getgrouplist(user->pw_name, user->pw_gid, gids, &count) < 0) {
		admin_say(
			"--all-groups: the user is in more than %u groups; name those that the key "
			"needs with --group",
			GROUPS_MAX);
		return false;
	}
	for (int n = 0; n < count; n++)
		if (!add_group(u, gids[n]))
			return false;
	return true;
}

static bool choose_user(const struct key_options *o, struct key_user *out)
{
	*out = (struct key_user){.uid = geteuid(), .gid = getegid()};
	if (!o->user && !out->uid) {
		admin_say(
			"root must name the key's user with --user; a key of --user 0 can read and "
			"change every file in its buckets");
		return false;
	}
	if (o->user && !take_user(o->user, out))
		return false;
	for (const char *const *group = o->groups; *group; group++) {
		uint64_t gid;

		if (!parse_group(*group, &gid)) {
			admin_say("invalid --group '%s': expected a number or a known name",
				  *group);
			return false;
		}
		if (!add_group(out, gid))
			return false;
	}
	return !o->all_groups || add_all_groups(out);
}

/* An empty one, as from a variable that is not set, would allow everything. */
static bool is_prefix(const char *prefix)
{
	for (const char *at = prefix; *at; at++)
		if ((unsigned char)*at < ' ' || *at == 0x7f)
			return false;
	return *prefix && *prefix != '/' && !strchr(prefix, '*') && text_is_utf8(prefix);
}

static bool put_prefixes_and_groups(const char *const *prefixes, const struct groups *groups)
{
	struct text lines = {0}, gids = {0};
	bool is_valid = true;

	for (; *prefixes && is_valid; prefixes++) {
		text_printf(&lines, "%s%s", lines.len ? "\n" : "", *prefixes);
		is_valid = is_prefix(*prefixes) && lines.len <= CREDENTIAL_PREFIXES_MAX;
	}
	for (uint32_t n = 0; n < groups->count; n++)
		text_printf(&gids, "%s%u", n ? " " : "", groups->gid[n]);
	if (!is_valid)
		admin_say("invalid --prefix '%.200s': expected the beginning of a key, such as "
			  "team/, "
			  "without a leading '/' or a '*', and up to %u bytes in all",
			  prefixes[-1], CREDENTIAL_PREFIXES_MAX);
	if (lines.bad || gids.bad)
		admin_say("out of memory");
	is_valid &= !lines.bad && !gids.bad;
	admin_put_text(&request.w, "prefixes", is_valid ? text_string(&lines) : "");
	admin_put_text(&request.w, "groups", text_string(&gids));
	text_fini(&lines);
	text_fini(&gids);
	return is_valid;
}

static bool join_buckets(const char *const *buckets, char out[CREDENTIAL_BUCKETS_MAX + 1])
{
	size_t len = 0;

	*out = 0;
	for (unsigned n = 0; buckets[n]; n++) {
		if (!credential_is_name(buckets[n], KEY_NAME_MAX)) {
			admin_say("invalid --bucket '%s': expected letters, digits, '.', '_' and "
				  "'-', "
				  "without a leading '.'",
				  buckets[n]);
			return false;
		}
		len += (size_t)snprintf(out + len, CREDENTIAL_BUCKETS_MAX + 1 - len, "%s%s",
					n ? " " : "", buckets[n]);
		if (len > CREDENTIAL_BUCKETS_MAX) {
			admin_say("the names of the buckets exceed %u bytes",
				  CREDENTIAL_BUCKETS_MAX);
			return false;
		}
	}
	return true;
}

static json_t *json_of_list(const char *list, const char *separator, bool has_numbers)
{
	json_t *array = json_array();

	for (size_t len; *list; list += len + (list[len] == *separator)) {
		len = strcspn(list, separator);
		json_array_append_new(array, has_numbers ? json_integer(strtoll(list, NULL, 10))
							 : json_stringn(list, len));
	}
	return array;
}

static void add_json_field(json_t *key, const struct admin_field *f)
{
	json_t *value;

	if (!strcmp(f->name, "buckets") || !strcmp(f->name, "reads") || !strcmp(f->name, "writes"))
		value = json_of_list(f->text, " ", false);
	else if (!strcmp(f->name, "prefixes"))
		value = json_of_list(f->text, "\n", false);
	else if (!strcmp(f->name, "groups"))
		value = json_of_list(f->text, " ", true);
	else if (!strcmp(f->name, "read_only") || !strcmp(f->name, "changed") ||
		 !strcmp(f->name, "volume_deleted"))
		value = json_boolean(f->number);
	else
		value = f->kind == ADMIN_TEXT ? json_of_text(f->text)
					      : json_integer((json_int_t)f->number);
	json_object_set_new(key, f->name, value);
}

static void print_buckets(const char *label, const char *field)
{
	struct admin_field f;

	words_line(stderr, "  %s: %s", label,
		   *admin_text(&answer, field, &f) ? f.text : "(none yet)");
}

/* On standard error, because scripts read the key from standard output. */
static void print_reach(const struct key_options *o)
{
	const uint64_t uid = admin_number(&answer, "uid"), mask = admin_number(&answer, "umask");
	struct admin_field f;

	fflush(stdout);
	fprintf(stderr, "The key acts as user %" PRIu64 ":%" PRIu64 " in %s, %s.\n", uid,
		admin_number(&answer, "gid"),
		o->volume     ? "its volume"
		: *o->buckets ? "the buckets named"
			      : "all buckets",
		uid ? "as far as modes and ACLs allow" : "and passes every mode and ACL");
	if (*admin_text(&answer, "groups", &f))
		fprintf(stderr, "  further groups: %s\n", f.text);
	for (const char *const *prefix = o->prefixes; *prefix; prefix++)
		fprintf(stderr, "  limited to keys that begin with: %s\n", *prefix);
	print_buckets("can read in", "reads");
	if (o->read_only)
		return;
	print_buckets("can write in", "writes");
	if (uid)
		fputs("  that goes by each bucket's top directory; those below it may allow more "
		      "or less\n",
		      stderr);
	fprintf(stderr, "  its new objects are readable by %s (--umask %03" PRIo64 ")\n",
		!(mask & 04)    ? "all users and their keys"
		: !(mask & 040) ? "its group"
				: "its user only",
		mask);
}

static void print_created(const struct admin_client *c, const struct key_options *o)
{
	struct reader r = reader_of(answer.buf, answer.len);
	struct admin_field id, secret;

	if (c->json) {
		json_t *key = json_object();

		while (!admin_next(&r, &id))
			add_json_field(key, &id);
		json_line(stdout, key);
		return;
	}
	if (!admin_number(&answer, "changed"))
		admin_say("kept the existing key; its secret is not shown again");
	if (!*admin_text(&answer, "secret_key", &secret))
		printf("access_key  %s\n", admin_text(&answer, "access_key", &id));
	else
		printf(o->env ? "export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n"
			      : "access_key  %s\nsecret_key  %s\n",
		       admin_text(&answer, "access_key", &id), secret.text);
	print_reach(o);
}

static bool put_umask(const char *text)
{
	const unsigned long mask = strtoul(text, NULL, 8);

	if (!*text || text[strspn(text, "01234567")] || mask > CREDENTIAL_UMASK_MAX) {
		admin_say("invalid --umask '%s': expected 000 to 077 in octal", text);
		return false;
	}
	admin_put_number(&request.w, "umask", mask);
	return true;
}

/* The secret is never an argument, which other users could see. */
static bool put_imported(const char *access_key)
{
	char input[4 * CREDENTIAL_TEXT_MAX] = "";
	const char *secret;
	bool is_whole;
	size_t len = 0;

	if (!credential_is_id(access_key)) {
		admin_say("invalid access key '%s': expected %u to %u letters, digits and ._-@+",
			  access_key, CREDENTIAL_ID_MIN, CREDENTIAL_TEXT_MAX);
		return false;
	}
	if (!isatty(STDIN_FILENO))
		len = fread(input, 1, sizeof input - 1, stdin);
	else if (fputs("secret key: ", stderr) >= 0 && fgets(input, sizeof input, stdin))
		len = strlen(input);
	if (words_is_utf16(input)) {
		admin_say("invalid secret: " WORDS_UTF16);
		return false;
	}
	is_whole = strlen(input) == len && len < sizeof input - 1;
	secret = words_trim(input);
	if (!is_whole || !credential_is_secret(secret)) {
		admin_say("invalid secret: expected one line of %u to %u bytes on standard input",
			  CREDENTIAL_SECRET_MIN, CREDENTIAL_TEXT_MAX);
		return false;
	}
	admin_put_text(&request.w, "access_key", access_key);
	admin_put_text(&request.w, "secret_key", secret);
	return true;
}

static enum admin_exit create(struct admin_client *c, const char *name, const struct key_options *o)
{
	char buckets[CREDENTIAL_BUCKETS_MAX + 1];
	struct key_user user;
	enum admin_exit rc;

	if (!choose_user(o, &user) || !join_buckets(o->buckets, buckets))
		return ADMIN_USAGE;
	admin_request_init(&request, "key_ensure", true);
	if (!put_prefixes_and_groups(o->prefixes, &user.groups))
		return ADMIN_USAGE;
	if ((o->umask && !put_umask(o->umask)) || (o->access_key && !put_imported(o->access_key)))
		return ADMIN_USAGE;
	admin_put_text(&request.w, "name", name);
	admin_put_number(&request.w, "uid", user.uid);
	admin_put_number(&request.w, "gid", user.gid);
	admin_put_number(&request.w, "read_only", o->read_only);
	admin_put_number(&request.w, "replace", o->replace);
	admin_put_text(&request.w, "buckets", buckets);
	if (o->volume)
		admin_put_text(&request.w, "volume", o->volume);
	rc = admin_call(c, &request, &answer);
	if (rc)
		return rc;
	if (o->env && !admin_number(&answer, "changed")) {
		admin_say("key %s already exists, and its secret is not shown again, which --env "
			  "needs",
			  name);
		return ADMIN_FAILED;
	}
	if (admin_number(&answer, "backup_failed"))
		admin_say("warning: a restore from the bucket would admit the old key; run "
			  "veristore-admin tier backup");
	print_created(c, o);
	return ADMIN_OK;
}

/* --- list and delete --- */

/* Add the keys of the answer to the array; "name" is the last field of each. */
static void take_keys(json_t *keys, char last[CREDENTIAL_NAME_MAX + 1])
{
	struct reader r = reader_of(answer.buf, answer.len);
	json_t *key = json_object();
	struct admin_field f;

	while (!admin_next(&r, &f)) {
		add_json_field(key, &f);
		if (strcmp(f.name, "name") != 0)
			continue;
		snprintf(last, CREDENTIAL_NAME_MAX + 1, "%.*s", (int)CREDENTIAL_NAME_MAX, f.text);
		json_array_append_new(keys, key);
		key = json_object();
	}
	json_decref(key);
}

static void print_row(const json_t *key)
{
	const json_t *buckets = json_object_get(key, "buckets");
	const json_t *mask = json_object_get(key, "umask");
	const json_t *prefixes = json_object_get(key, "prefixes");
	const json_t *groups = json_object_get(key, "groups");
	char user[48];

	snprintf(user, sizeof user, "%lld:%lld", json_integer_value(json_object_get(key, "uid")),
		 json_integer_value(json_object_get(key, "gid")));
	printf("%-16s %-20s  %-11s %-10s ", json_string_value(json_object_get(key, "name")),
	       json_string_value(json_object_get(key, "access_key")), user,
	       json_is_true(json_object_get(key, "read_only")) ? "read-only" : "read-write");
	for (size_t n = 0; n < json_array_size(buckets); n++)
		printf(" %s", json_string_value(json_array_get(buckets, n)));
	if (!json_array_size(buckets))
		fputs(" (all)", stdout);
	if (json_is_true(json_object_get(key, "volume_deleted")))
		fputs("  (volume deleted: the key opens nothing)", stdout);
	else if (json_string_length(json_object_get(key, "volume")))
		fputs("  (volume)", stdout);
	if (mask && json_integer_value(mask) != CREDENTIAL_UMASK)
		printf("  (umask %03llo)", (unsigned long long)json_integer_value(mask));
	for (size_t n = 0; n < json_array_size(prefixes); n++)
		printf("  (prefix %s)", json_string_value(json_array_get(prefixes, n)));
	for (size_t n = 0; n < json_array_size(groups); n++)
		printf("%s %lld%s", n ? "" : "  (groups",
		       json_integer_value(json_array_get(groups, n)),
		       n + 1 == json_array_size(groups) ? ")" : "");
	putchar('\n');
}

static enum admin_exit list(struct admin_client *c)
{
	char last[CREDENTIAL_NAME_MAX + 1] = "";
	json_t *keys = json_array();
	enum admin_exit rc;

	do {
		admin_request_init(&request, "key_list", true);
		request.reads = true;
		admin_put_text(&request.w, "after", last);
		rc = admin_call(c, &request, &answer);
		if (!rc)
			take_keys(keys, last);
	} while (!rc && admin_number(&answer, "more"));
	if (!rc && c->json) {
		json_line(stdout, json_pack("{s:O}", "keys", keys));
	} else if (!rc) {
		printf("%-16s %-20s  %-11s %-10s  %s\n", "NAME", "ACCESS KEY", "USER", "ACCESS",
		       "BUCKETS");
		for (size_t n = 0; n < json_array_size(keys); n++)
			print_row(json_array_get(keys, n));
	}
	json_decref(keys);
	return rc;
}

static enum admin_exit revoke_key(struct admin_client *c, const char *name)
{
	struct admin_field deleted;
	enum admin_exit rc;

	admin_request_init(&request, "key_delete", true);
	admin_put_text(&request.w, "name", name);
	rc = admin_call(c, &request, &answer);
	if (!rc && *admin_text(&answer, "name", &deleted))
		name = deleted.text;
	if (!rc && c->json)
		json_line(stdout, json_pack("{s:s}", "deleted", name));
	else if (!rc)
		printf("deleted key %s\n", name);
	if (rc == ADMIN_INTERRUPTED)
		admin_say("warning: the key may be deleted already (see veristore-admin key list); "
			  "with a tier, a restore from the bucket would admit it until "
			  "veristore-admin tier backup succeeds");
	if (!rc && admin_number(&answer, "backup_failed"))
		admin_say("warning: a restore from the bucket would admit this key; run "
			  "veristore-admin tier backup, or after a detach, tier drop-backups");
	return rc;
}

enum admin_exit admin_key(struct admin_client *c, int argc, char **argv)
{
	struct key_options o = {.user = NULL};
	const struct admin_option options[] = {{"user", NULL, &o.user},
					       {"bucket" ADMIN_REPEATED, NULL, o.buckets},
					       {"volume", NULL, &o.volume},
					       {"prefix" ADMIN_REPEATED, NULL, o.prefixes},
					       {"group" ADMIN_REPEATED, NULL, o.groups},
					       {"all-groups", &o.all_groups, NULL},
					       {"read-only", &o.read_only, NULL},
					       {"umask", NULL, &o.umask},
					       {"env", &o.env, NULL},
					       {"replace", &o.replace, NULL},
					       {0}};
	bool creates;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, options, 1, 3, USAGE, &rc))
		return rc;
	if (argc > 1 && !strcmp(argv[0], "import"))
		o.access_key = argv[argc - 1];
	creates = o.access_key || (argc == 2 && !strcmp(argv[0], "create"));
	if (!creates && (argc == 3 || strcmp(argv[0], argc == 1 ? "list" : "delete") != 0)) {
		admin_say(
			"key: expected create NAME, import NAME [ACCESS_KEY], list or delete NAME");
		return ADMIN_USAGE;
	}
	if (!creates && (o.user || *o.groups || o.all_groups || *o.buckets || *o.prefixes ||
			 o.read_only || o.umask || o.env || o.volume)) {
		admin_say("--user, --group, --all-groups, --bucket, --volume, --prefix, "
			  "--read-only, --umask and --env are options of key create");
		return ADMIN_USAGE;
	}
	if (o.volume && (*o.buckets || volume_name_problem(o.volume))) {
		admin_say("--volume needs the name of a volume, and does not go with --bucket");
		return ADMIN_USAGE;
	}
	if (o.replace && !o.access_key) {
		admin_say("--replace is an option of key import");
		return ADMIN_USAGE;
	}
	if (o.access_key && o.env) {
		admin_say("--env is not an option of key import, which prints no secret");
		return ADMIN_USAGE;
	}
	if (argc > 1 && !credential_is_name(argv[1], CREDENTIAL_NAME_MAX) &&
	    (creates || !credential_is_id(argv[1]))) {
		admin_say("invalid name '%s': expected up to %u letters, digits, '.', '_' and '-'",
			  argv[1], CREDENTIAL_NAME_MAX);
		return ADMIN_USAGE;
	}
	return creates ? create(c, argv[1], &o) : argc == 2 ? revoke_key(c, argv[1]) : list(c);
}
