/* Credentials are read for each request, so a new file takes effect without a restart. */
#include "tools/s3/s3_int.h"

#include <ctype.h>
#include <limits.h>
#include <pthread.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

static char credentials_file[2 * PATH_MAX], config_file[2 * PATH_MAX], ca_file[2 * PATH_MAX];

static const char *variable(const char *name, const char *fallback)
{
	const char *value = getenv(name);

	return value && *value ? value : fallback;
}

static void resolve(const char *name, char *out, size_t cap)
{
	const char *path = variable(name, "");
	char cwd[PATH_MAX];

	if (*path && *path != '/' && getcwd(cwd, sizeof cwd))
		snprintf(out, cap, "%s/%s", cwd, path);
	else
		snprintf(out, cap, "%s", path);
}

static void resolve_files(void)
{
	const char *home = variable("HOME", NULL);
	struct passwd entry, *user = NULL;
	char buf[4096];

	resolve("AWS_CA_BUNDLE", ca_file, sizeof ca_file);
	resolve("AWS_SHARED_CREDENTIALS_FILE", credentials_file, sizeof credentials_file);
	resolve("AWS_CONFIG_FILE", config_file, sizeof config_file);
	/* A system service has no HOME. */
	if (!home && !getpwuid_r(geteuid(), &entry, buf, sizeof buf, &user) && user)
		home = user->pw_dir;
	if (!*credentials_file && home)
		snprintf(credentials_file, sizeof credentials_file, "%s/.aws/credentials", home);
	if (!*config_file && home)
		snprintf(config_file, sizeof config_file, "%s/.aws/config", home);
}

void s3_read_environment(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, resolve_files);
}

const char *s3_ca_file(void)
{
	s3_read_environment();
	return *ca_file ? ca_file : NULL;
}

static char *trim(char *text)
{
	size_t len = strlen(text);

	while (len && isspace((unsigned char)text[len - 1]))
		text[--len] = 0;
	return text + strspn(text, " \t");
}

struct setting {
	const char *name;
	char *value;
	size_t cap;
};

/* In the config file, a section other than the default one is called "profile NAME". */
static bool is_profile(char *section, bool config)
{
	const char *profile = variable("AWS_PROFILE", "default");

	if (config && !strncmp(section, "profile", 7) && isblank((unsigned char)section[7]))
		return !strcmp(trim(section + 7), profile);
	return !strcmp(section, profile) && (!config || !strcmp(profile, "default"));
}

static void read_profile(bool config, const struct setting *settings, size_t count)
{
	FILE *file = fopen(config ? config_file : credentials_file, "re");
	char line[S3_TOKEN_MAX];
	bool inside = false;

	if (!file)
		return;
	while (fgets(line, sizeof line, file)) {
		char *name = trim(line), *mark = strchr(name, *name == '[' ? ']' : '=');

		if (!mark)
			continue;
		*mark = 0;
		if (*name == '[')
			inside = is_profile(trim(name + 1), config);
		for (const struct setting *s = settings; inside && s < settings + count; s++)
			if (!strcasecmp(trim(name), s->name))
				snprintf(s->value, s->cap, "%s", trim(mark + 1));
	}
	fclose(file);
}

void s3_default_region(char *out, size_t cap)
{
	s3_read_environment();
	snprintf(out, cap, "%s", variable("AWS_REGION", variable("AWS_DEFAULT_REGION", "")));
	if (!*out)
		read_profile(true, &(struct setting){"region", out, cap}, 1);
	if (!*out)
		snprintf(out, cap, "us-east-1");
}

enum vs_err s3_credentials(struct s3_credentials *out, char *why)
{
	const struct setting settings[] = {{"aws_access_key_id", out->key, sizeof out->key},
					   {"aws_secret_access_key", out->secret,
					    sizeof out->secret},
					   {"aws_session_token", out->token, sizeof out->token}};
	const char *profile = variable("AWS_PROFILE", "default");

	s3_read_environment();
	snprintf(out->key, sizeof out->key, "%s", variable("AWS_ACCESS_KEY_ID", ""));
	snprintf(out->secret, sizeof out->secret, "%s", variable("AWS_SECRET_ACCESS_KEY", ""));
	snprintf(out->token, sizeof out->token, "%s", variable("AWS_SESSION_TOKEN", ""));
	for (uint32_t config = 0; config < 2 && !*out->key && !*out->secret; config++) {
		*out->token = 0;
		read_profile(config, settings, sizeof settings / sizeof *settings);
	}
	if (!*out->key || !*out->secret)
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
