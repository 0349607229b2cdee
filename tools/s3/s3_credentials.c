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

static char credentials_file[2 * PATH_MAX], ca_file[2 * PATH_MAX];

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
	/* A system service has no HOME. */
	if (!home && !getpwuid_r(geteuid(), &entry, buf, sizeof buf, &user) && user)
		home = user->pw_dir;
	if (!*credentials_file && home)
		snprintf(credentials_file, sizeof credentials_file, "%s/.aws/credentials", home);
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

static void read_profile(FILE *file, const char *profile, struct s3_credentials *c)
{
	char line[S3_TOKEN_MAX];
	bool inside = false;

	while (fgets(line, sizeof line, file)) {
		char *name = trim(line), *mark = strchr(name, *name == '[' ? ']' : '=');

		if (!mark)
			continue;
		*mark = 0;
		if (*name == '[')
			inside = !strcmp(trim(name + 1), profile);
		else if (inside && !strcasecmp(trim(name), "aws_access_key_id"))
			snprintf(c->key, sizeof c->key, "%s", trim(mark + 1));
		else if (inside && !strcasecmp(name, "aws_secret_access_key"))
			snprintf(c->secret, sizeof c->secret, "%s", trim(mark + 1));
		else if (inside && !strcasecmp(name, "aws_session_token"))
			snprintf(c->token, sizeof c->token, "%s", trim(mark + 1));
	}
}

enum vs_err s3_credentials(struct s3_credentials *out, char *why)
{
	const char *profile = variable("AWS_PROFILE", "default");
	FILE *file;

	s3_read_environment();
	snprintf(out->key, sizeof out->key, "%s", variable("AWS_ACCESS_KEY_ID", ""));
	snprintf(out->secret, sizeof out->secret, "%s", variable("AWS_SECRET_ACCESS_KEY", ""));
	snprintf(out->token, sizeof out->token, "%s", variable("AWS_SESSION_TOKEN", ""));
	if (!*out->key && !*out->secret && (file = fopen(credentials_file, "re"))) {
		*out->token = 0;
		read_profile(file, profile, out);
		fclose(file);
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
