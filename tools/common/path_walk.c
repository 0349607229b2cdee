#include "tools/common/path_walk.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LINKS_MAX 40u /* as in path_resolution(7) */

struct walk {
	char place[PATH_MAX]; /* empty for the root */
	char rest[2 * PATH_MAX];
};

static void go_up(struct walk *w)
{
	char *slash = strrchr(w->place, '/');

	if (slash)
		*slash = 0;
}

/* Move one name from rest to place.  False: the path is too long. */
static bool step(struct walk *w)
{
	const size_t len = strcspn(w->rest, "/"), used = strlen(w->place);
	const char *next = w->rest + len + strspn(w->rest + len, "/");

	if (used + 1 + len >= sizeof w->place)
		return false;
	if (len == 2 && !strncmp(w->rest, "..", 2))
		go_up(w);
	else if (len > 1 || (len && *w->rest != '.'))
		snprintf(w->place + used, sizeof w->place - used, "/%.*s", (int)len, w->rest);
	memmove(w->rest, next, strlen(next) + 1);
	return true;
}

/* Put the target of the link at place in front of rest.  False: the path is too long. */
static bool follow(struct walk *w, const char *target, size_t len)
{
	if (len + 1 + strlen(w->rest) >= sizeof w->rest)
		return false;
	memmove(w->rest + len + 1, w->rest, strlen(w->rest) + 1);
	memcpy(w->rest, target, len);
	w->rest[len] = '/';
	if (*target == '/')
		*w->place = 0;
	else
		go_up(w);
	return true;
}

bool path_walk_any(const char *path, path_test_fn *test, const char *arg)
{
	char cwd[PATH_MAX] = "", target[PATH_MAX];
	struct walk w = {.place = ""};
	unsigned links = 0;

	if (!*path || (*path != '/' && !getcwd(cwd, sizeof cwd)) ||
	    (size_t)snprintf(w.rest, sizeof w.rest, "%s/%s", cwd, path) >= sizeof w.rest)
		return false;
	while (*w.rest) {
		ssize_t len;

		if (!step(&w))
			return false;
		len = readlink(w.place, target, sizeof target);
		if (len <= 0)
			continue;
		if (test(w.place, arg))
			return true;
		if (++links > LINKS_MAX || !follow(&w, target, (size_t)len))
			return false;
	}
	return test(*w.place ? w.place : "/", arg);
}
