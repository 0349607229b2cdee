/* Credentials are read for each request, so a new file takes effect without a restart. */
#include "tools/s3/client/s3_int.h"

#include "engine/base/checksum.h"
#include "tools/common/words.h"

#include <ctype.h>
#include <limits.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define PROFILE_MAX 256u
#define FILE_MAX (16u << 20)

static char credentials_file[2 * PATH_MAX], config_file[2 * PATH_MAX];
static char home_dir[PATH_MAX], start_dir[PATH_MAX];

bool s3_variable(const char *name, char *out, size_t cap)
{
	const char *value = getenv(name);

	snprintf(out, cap, "%s", value ? value : "");
	value = words_trim(out);
	memmove(out, value, strlen(value) + 1);
	return *out != 0;
}

static bool has_variable(const char *name)
{
	char value[S3_TOKEN_MAX];
	const bool has = s3_variable(name, value, sizeof value);

	explicit_bzero(value, sizeof value);
	return has;
}

/* No shell has expanded a "~" in a unit's environment or in a profile. */
static void resolve(const char *path, char *out, size_t cap)
{
	const bool in_home = !strncmp(path, "~/", 2) && *home_dir;
	const char *dir = in_home ? home_dir : *path == '/' ? "" : start_dir;

	if (snprintf(out, cap, "%s%s%s", dir, *dir ? "/" : "", in_home ? path + 2 : path) >=
	    (int)cap)
		*out = 0;
}

static void read_environment(void)
{
	struct passwd entry, *user = NULL;
	char buf[PATH_MAX];

	/* A system service has no HOME. */
	if (!s3_variable("HOME", home_dir, sizeof home_dir) &&
	    !getpwuid_r(geteuid(), &entry, buf, sizeof buf, &user) && user)
		snprintf(home_dir, sizeof home_dir, "%s", user->pw_dir);
	if (!getcwd(start_dir, sizeof start_dir))
		*start_dir = 0;
	resolve(s3_variable("AWS_SHARED_CREDENTIALS_FILE", buf, sizeof buf) ? buf
									    : "~/.aws/credentials",
		credentials_file, sizeof credentials_file);
	resolve(s3_variable("AWS_CONFIG_FILE", buf, sizeof buf) ? buf : "~/.aws/config",
		config_file, sizeof config_file);
}

void s3_read_environment(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, read_environment);
}

struct setting {
	const char *name;
	char *value;
	size_t cap;
};

static const char *profile_name(char buf[PROFILE_MAX])
{
	return s3_variable("AWS_PROFILE", buf, PROFILE_MAX) ||
			       s3_variable("AWS_DEFAULT_PROFILE", buf, PROFILE_MAX)
		       ? buf
		       : "default";
}

static char *unquote(char *text)
{
	const size_t len = strlen(text);

	if (len < 2 || !strchr("\"'", *text) || text[len - 1] != *text)
		return text;
	text[len - 1] = 0;
	return text + 1;
}

/* In the config file, a section other than the default one is called "profile NAME". */
static bool is_profile(char *section, bool config)
{
	char buf[PROFILE_MAX];
	const char *profile = profile_name(buf);

	if (config && !strncmp(section, "profile", 7) && isblank((unsigned char)section[7]))
		return !strcmp(unquote(words_trim(section + 7)), profile);
	return !strcmp(section, profile) && (!config || !strcmp(profile, "default"));
}

/* NULL, or why a file that exists cannot be read. */
static const char *read_profile(bool config, const struct setting *settings, size_t count)
{
	const char *path = config ? config_file : credentials_file;
	FILE *file = fopen(path, "re");
	char line[S3_TOKEN_MAX];
	const char *fault = NULL;
	size_t parent_indent = SIZE_MAX; /* of a name without a value, such as "s3 =" */
	bool inside = false;

	if (!file)
		return access(path, F_OK) ? NULL : "check its owner and mode";
	for (size_t total = 0; !fault && fgets(line, sizeof line, file);) {
		const size_t indent = strspn(line, " \t");
		char *name, *mark;

		/* A line that seems to have no end is full, or has a zero byte. */
		total += strchr(line, '\n') ? strlen(line) : sizeof line;
		name = words_trim(line);
		mark = strpbrk(name, *name == '[' ? "]" : "=:");
		if (words_is_utf16(line))
			fault = WORDS_UTF16;
		if (total > FILE_MAX)
			fault = "it is too large";
		if (!mark || strchr("#;", *name) || (indent > parent_indent && *name != '['))
			continue;
		parent_indent = *name == '[' || mark[1] ? SIZE_MAX : indent;
		*mark = 0;
		if (*name == '[')
			inside = is_profile(words_trim(name + 1), config);
		for (const struct setting *s = settings; inside && s < settings + count; s++)
			if (!strcasecmp(words_trim(name), s->name))
				snprintf(s->value, s->cap, "%s", words_trim(mark + 1));
	}
	fclose(file);
	return fault;
}

/* The credentials file goes before the config file. */
static bool read_setting(const char *name, char *out, size_t cap)
{
	*out = 0;
	for (uint32_t config = 0; config < 2 && !*out; config++)
		read_profile(config, &(struct setting){name, out, cap}, 1);
	return *out != 0;
}

bool s3_ca_file(char *out, size_t cap)
{
	char path[PATH_MAX];

	s3_read_environment();
	if (!s3_variable("AWS_CA_BUNDLE", path, sizeof path) &&
	    !read_setting("ca_bundle", path, sizeof path))
		return false;
	resolve(path, out, cap);
	return true;
}

const char *s3_ignored_setting(void)
{
	static const char *const names[] = {"role_arn", "credential_process", "sso_session",
					    "sso_start_url"};
	char value[64];

	s3_read_environment();
	if (has_variable("AWS_ACCESS_KEY_ID") || has_variable("AWS_SECRET_ACCESS_KEY"))
		return NULL;
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		if (read_setting(names[i], value, sizeof value))
			return names[i];
	return NULL;
}

void s3_default_region(char *out, size_t cap)
{
	s3_read_environment();
	if (!s3_variable("AWS_REGION", out, cap) && !s3_variable("AWS_DEFAULT_REGION", out, cap))
		(void)read_setting("region", out, cap);
	/* A server names its region only in reply to a well-formed one, so no comment may follow.
	 */
	out[strcspn(out, " \t\r#;/,")] = 0;
	if (!*out)
		snprintf(out, cap, "us-east-1");
}

enum vs_err s3_credentials(struct s3_credentials *out, char *why)
{
	const struct setting settings[] = {{"aws_access_key_id", out->key, sizeof out->key},
					   {"aws_secret_access_key", out->secret,
					    sizeof out->secret},
					   {"aws_session_token", out->token, sizeof out->token}};
	char buf[PROFILE_MAX];
	const char *profile = profile_name(buf), *fault = NULL, *file = "";

	s3_read_environment();
	(void)s3_variable("AWS_ACCESS_KEY_ID", out->key, sizeof out->key);
	(void)s3_variable("AWS_SECRET_ACCESS_KEY", out->secret, sizeof out->secret);
	(void)s3_variable("AWS_SESSION_TOKEN", out->token, sizeof out->token);
	out->ignored = s3_ignored_setting();
	for (uint32_t config = 0; config < 2 && !*out->key && !*out->secret; config++) {
		const char *cause;

		*out->token = 0;
		cause = read_profile(config, settings, sizeof settings / sizeof *settings);
		if (cause && !fault) {
			fault = cause;
			file = config ? config_file : credentials_file;
		}
	}
	if ((!*out->key || !*out->secret) && fault)
		snprintf(why, OBJSTORE_WHY_MAX, "no credentials: cannot read %.110s: %s", file,
			 fault);
	else if ((!*out->key || !*out->secret) && out->ignored)
		snprintf(why, OBJSTORE_WHY_MAX,
			 "no credentials: %s in profile [%.30s] is not supported; give it "
			 "aws_access_key_id and aws_secret_access_key",
			 out->ignored, profile);
	else if (!*out->key || !*out->secret)
		snprintf(why, OBJSTORE_WHY_MAX,
			 "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add "
			 "[%.30s] to %.90s",
			 profile, credentials_file);
	else if (strpbrk(out->key, "\r\n") || strpbrk(out->token, "\r\n"))
		snprintf(why, OBJSTORE_WHY_MAX, "the credentials contain a line break");
	else
		return VS_OK;
	return VS_ERR_TIER_REFUSED;
}

bool s3_any_file(bool (*test)(const char *path, const char *arg), const char *arg)
{
	char ca_file[2 * PATH_MAX];

	s3_read_environment();
	if (!has_variable("AWS_ACCESS_KEY_ID") && test(credentials_file, arg))
		return true;
	return test(config_file, arg) ||
	       (s3_ca_file(ca_file, sizeof ca_file) && test(ca_file, arg));
}

const char *s3_obstacle(const char *endpoint)
{
	char why[OBJSTORE_WHY_MAX], ca_file[2 * PATH_MAX];
	struct s3_credentials credentials;
	const enum vs_err err = s3_credentials(&credentials, why);

	explicit_bzero(&credentials, sizeof credentials);
	if (err)
		return "the credentials for the bucket are missing or unreadable";
	if (!strncasecmp(endpoint, "https:", strlen("https:")) &&
	    s3_ca_file(ca_file, sizeof ca_file) && access(ca_file, R_OK))
		return "the file of AWS_CA_BUNDLE or ca_bundle is unreadable";
	return NULL;
}

uint64_t s3_credentials_hash(void)
{
	char why[OBJSTORE_WHY_MAX];
	struct s3_credentials credentials;
	uint64_t hash;

	memset(&credentials, 0, sizeof credentials);
	hash = s3_credentials(&credentials, why) ? 0
						 : checksum_xxh3(&credentials, sizeof credentials);
	explicit_bzero(&credentials, sizeof credentials);
	return hash;
}
