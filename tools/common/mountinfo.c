#include "tools/common/mountinfo.h"

#include "engine/base/assert.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool octal(char c)
{
	return c >= '0' && c <= '7';
}

/* The word at *p, unescaped, to out; *p moves behind it and the blank. */
static bool word(const char **p, char *out, size_t cap)
{
	const char *s = *p;
	size_t n = 0;

	while (*s && *s != ' ' && *s != '\n') {
		char c = *s++;

		if (c == '\\' && octal(s[0]) && octal(s[1]) && octal(s[2])) {
			c = (char)((s[0] - '0') * 64 + (s[1] - '0') * 8 + (s[2] - '0'));
			s += 3;
		}
		if (n + 1 >= cap)
			return false;
		out[n++] = c;
	}
	out[n] = 0;
	*p = *s == ' ' ? s + 1 : s;
	return n > 0;
}

enum vs_err mountinfo_line(const char *line, struct mountinfo *out)
{
	char skip[MOUNTINFO_PATH_MAX];
	const char *p = line, *owner;

	vs_assert(line && out);
	out->minor = 0;
	for (int i = 0; i < 3; i++) {
		const char *colon;

		if (!word(&p, skip, sizeof skip))
			return VS_ERR_CORRUPT_VALUE;
		colon = strchr(skip, ':');
		if (i == 2 && colon)
			out->minor = (unsigned)strtoul(colon + 1, NULL, 10);
	}
	if (!word(&p, out->root, sizeof out->root) || !word(&p, out->point, sizeof out->point))
		return VS_ERR_CORRUPT_VALUE;
	do {
		if (!word(&p, skip, sizeof skip))
			return VS_ERR_CORRUPT_VALUE;
	} while (strcmp(skip, "-") != 0);
	if (!word(&p, out->type, sizeof out->type))
		return VS_ERR_CORRUPT_VALUE;
	if (!word(&p, out->source, sizeof out->source))
		*out->source = 0; /* some file systems have none */
	owner = strstr(p, "user_id=");
	out->owner = owner ? (unsigned)strtoul(strchr(owner, '=') + 1, NULL, 10) : 0;
	if (!word(&p, out->options, sizeof out->options))
		*out->options = 0;
	return VS_OK;
}

bool mountinfo_below(const char *path, const char *dir)
{
	size_t n = strlen(dir);

	if (n == 1)
		return true; /* the root */
	return !strncmp(path, dir, n) && (!path[n] || path[n] == '/');
}

static bool has_image_below(const char *loop_device, const char *dir)
{
	char name[128], image[MOUNTINFO_PATH_MAX];
	bool has;
	FILE *f;

	snprintf(name, sizeof name, "/sys/block/%.32s/loop/backing_file", loop_device);
	f = fopen(name, "re");
	if (!f)
		return false;
	has = fgets(image, sizeof image, f) && mountinfo_below(image, dir);
	fclose(f);
	return has;
}

bool mountinfo_has_layer_below(const struct mountinfo *m, const char *dir)
{
	const size_t len = strlen(dir);

	if (!strncmp(m->source, "/dev/loop", strlen("/dev/loop")))
		return has_image_below(m->source + strlen("/dev/"), dir);
	if (strcmp(m->type, "overlay") != 0)
		return false;
	for (const char *p = m->options; (p = strpbrk(p, "=:")); p++)
		if (!strncmp(p + 1, dir, len) && strchr("/:,", p[1 + len]))
			return true;
	return false;
}

enum vs_err mountinfo_find(const char *path, struct mountinfo *out)
{
	FILE *f = fopen("/proc/self/mountinfo", "re");
	enum vs_err err = VS_ERR_NOENT;
	struct mountinfo m;
	char *line = NULL;
	size_t cap = 0, best = 0;

	vs_assert(path[0] == '/');
	if (!f)
		return VS_ERR_NOENT;
	while (getline(&line, &cap, f) > 0) {
		if (mountinfo_line(line, &m) || !mountinfo_below(path, m.point) ||
		    strlen(m.point) < best)
			continue;
		best = strlen(m.point);
		*out = m;
		err = VS_OK;
	}
	free(line);
	fclose(f);
	return err;
}

bool mountinfo_veristore(const char *path, struct mountinfo *out)
{
	return *path == '/' && !mountinfo_find(path, out) && !strcmp(out->point, path) &&
	       !strcmp(out->type, "fuse.veristore");
}

const char *mountinfo_client_directory(const struct mountinfo *m)
{
	const char *hosts = strstr(m->source, "://");
	const char *directory = hosts ? strchr(hosts + 3, '/') : NULL;

	return directory ? directory : "";
}

bool mountinfo_store_path(const char *path, char *out)
{
	char real[PATH_MAX], whole[4 * MOUNTINFO_PATH_MAX];
	struct mountinfo m;

	if (!realpath(path, real) || mountinfo_find(real, &m) ||
	    strcmp(m.type, "fuse.veristore") != 0)
		return false;
	snprintf(whole, sizeof whole, "%s/%s/%s", mountinfo_client_directory(&m), m.root,
		 real + strlen(m.point));
	return !mountinfo_absolute(whole, out);
}

uint64_t mountinfo_read_ahead_bytes(const char *path)
{
	char name[64], kib[32];
	struct mountinfo m;
	uint64_t bytes;
	FILE *f;

	if (!mountinfo_veristore(path, &m))
		return 0;
	snprintf(name, sizeof name, "/sys/class/bdi/0:%u/read_ahead_kb", m.minor);
	f = fopen(name, "re");
	if (!f)
		return 0;
	bytes = fgets(kib, sizeof kib, f) ? strtoull(kib, NULL, 10) << 10 : 0;
	fclose(f);
	return bytes;
}

enum vs_err mountinfo_absolute(const char *path, char *out)
{
	char whole[2 * MOUNTINFO_PATH_MAX], cwd[MOUNTINFO_PATH_MAX] = "";
	char *save = NULL;
	size_t n = 0;

	vs_assert(path && out);
	if (path[0] != '/' && !getcwd(cwd, sizeof cwd))
		return VS_ERR_NOENT;
	if (strlen(path) >= MOUNTINFO_PATH_MAX)
		return VS_ERR_NAMETOOLONG;
	snprintf(whole, sizeof whole, "%s/%s", cwd, path);
	for (char *w = strtok_r(whole, "/", &save); w; w = strtok_r(NULL, "/", &save)) {
		if (!strcmp(w, "."))
			continue;
		if (!strcmp(w, "..")) {
			while (n && out[--n] != '/')
				;
			continue;
		}
		if (n + 1 + strlen(w) >= MOUNTINFO_PATH_MAX)
			return VS_ERR_NAMETOOLONG;
		out[n++] = '/';
		memcpy(out + n, w, strlen(w));
		n += strlen(w);
	}
	if (!n)
		out[n++] = '/';
	out[n] = 0;
	return VS_OK;
}
