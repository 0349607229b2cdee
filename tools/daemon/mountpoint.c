#include "tools/daemon/mountpoint.h"

#include "engine/base/assert.h"
#include "tools/common/mountinfo.h"
#include "tools/common/probe.h"
#include "tools/control/start_check.h"
#include "tools/control/wire/admin_io.h"
#include "tools/daemon/preflight.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER_MS 10000u
#define FIRST_ANSWER_MS 1000u
#define STALE_MAX 16 /* dead mounts on top of each other */

_Static_assert(CONFIG_PATH_MAX == MOUNTINFO_PATH_MAX && CONFIG_PATH_MAX == PROBE_PATH_MAX,
	       "paths are copied between them");

static enum vs_err __attribute__((format(printf, 3, 4)))
refuse(char *why, enum vs_err err, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(why, CONFIG_WHY_MAX, format, ap);
	va_end(ap);
	return err;
}

/* --- the mount point --------------------------------------------------------------- */

static bool is_fuse(const char *type)
{
	return !strcmp(type, "fuse") || !strncmp(type, "fuse.", 5) || !strcmp(type, "fuseblk");
}

/* The mount whose point is exactly path. */
static bool mounted_on(const char *path, struct mountinfo *m)
{
	return !mountinfo_find(path, m) && !strcmp(m->point, path);
}

static int run_fusermount(const char *path)
{
	int status = -1;
	pid_t pid = fork();

	if (pid == 0) {
		execlp("fusermount3", "fusermount3", "-u", "-z", "--", path, (char *)NULL);
		_exit(127);
	}
	while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return status;
}

bool mountpoint_detach(const char *path)
{
	if (umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) == 0)
		return true;
	return errno == EPERM && run_fusermount(path) == 0;
}

static bool read_first_line(const char *path, char *line, int cap)
{
	FILE *f = fopen(path, "re");
	bool found = f && fgets(line, cap, f);

	if (f)
		fclose(f);
	return found;
}

/* 0: unknown. */
static unsigned long daemon_pid(const struct mountinfo *m)
{
	char path[CONFIG_PATH_MAX + 32], line[32];
	uint32_t uid;
	int fd, pid = 0;

	if (!config_is_client_source(m->source)) {
		snprintf(path, sizeof path, "%s/veristore.pid", m->source);
		return read_first_line(path, line, sizeof line) ? strtoul(line, NULL, 10) : 0;
	}
	if (admin_connect_mount(m, FIRST_ANSWER_MS, &fd))
		return 0;
	(void)admin_peer(fd, &uid, &pid);
	close(fd);
	return (unsigned long)pid;
}

/* Whether the main thread of the mount's daemon is a zombie, or has SIGKILL pending. */
static bool daemon_is_dying(const struct mountinfo *m)
{
	char path[64], line[1024];
	const char *field;

	snprintf(path, sizeof path, "/proc/%lu/stat", daemon_pid(m));
	field = read_first_line(path, line, sizeof line) ? strstr(line, "(veristore) ") : NULL;
	if (field && strstr(field, ") Z"))
		return true;
	for (int n = 2; field && n < 31; n++) /* proc(5): field 31 has the pending signals */
		field = strchr(field + 1, ' ');
	return field && (strtoul(field, NULL, 10) >> (SIGKILL - 1) & 1);
}

/*
 * A killed daemon cannot exit while one of its threads waits in the kernel for a page that
 * an unanswered request has locked.  Aborting the connection ends those requests.
 */
static void abort_if_dying(const char *point)
{
	struct mountinfo m;
	char path[64];
	FILE *f;

	if (!mountinfo_veristore(point, &m) || !daemon_is_dying(&m))
		return;
	snprintf(path, sizeof path, "/sys/fs/fuse/connections/%u/abort", m.minor);
	f = fopen(path, "we");
	if (f) {
		fputc('1', f);
		fclose(f);
	} else {
		/* This aborts even if the mount is busy, but needs root. */
		umount2(point, MNT_FORCE | UMOUNT_NOFOLLOW);
	}
}

static enum vs_err explain(const char *given, enum vs_err err, char *why)
{
	switch (err) {
	case VS_ERR_NOENT:
		return refuse(why, err, "mount point %.256s does not exist; create it with mkdir",
			      given);
	case VS_ERR_NOTDIR:
		return refuse(why, err, "mount point %.256s is not a directory", given);
	case VS_ERR_TIMEOUT:
		return refuse(why, err,
			      "mount point %.128s: the file system mounted there does not answer; "
			      "unmount it with fusermount3 -u -z %.128s",
			      given, given);
	case VS_ERR_STALE:
		return refuse(why, err,
			      "mount point %.128s: cannot remove the stale mount; try fusermount3 "
			      "-u -z %.128s",
			      given, given);
	default:
		return refuse(why, err, "mount point %.256s: %s", given, vs_err_text(err));
	}
}

static enum vs_err refuse_mounted(const struct mountinfo *m, char *why)
{
	return refuse(why, VS_ERR_BUSY, "%.192s is already mounted on %.192s", m->source, m->point);
}

/* Make sure that path answers, is a directory, and nothing of FUSE is mounted on it. */
static enum vs_err free_point(const struct config *c, struct mountpoint *out, char *why)
{
	const char *given = c->mountpoint;
	struct mountinfo m;
	int is_dir = 0;
	enum vs_err err;

	for (;;) {
		err = probe_stat(out->path, FIRST_ANSWER_MS, &is_dir);
		if (err == VS_ERR_TIMEOUT) {
			abort_if_dying(out->path);
			err = probe_stat(out->path, ANSWER_MS - FIRST_ANSWER_MS, &is_dir);
		}
		if (err != VS_ERR_STALE || c->check || out->stale >= STALE_MAX ||
		    !mounted_on(out->path, &m) || !is_fuse(m.type) || !mountpoint_detach(out->path))
			break;
		out->stale++;
	}
	if (!err && !is_dir)
		err = VS_ERR_NOTDIR;
	if (!mounted_on(out->path, &m) || !is_fuse(m.type))
		return err ? explain(given, err, why) : VS_OK;
	if (err && err != VS_ERR_ACCES)
		return explain(given, err, why);
	/* a mount of another user answers EACCES and is as alive as any */
	return refuse_mounted(&m, why);
}

static enum vs_err find_paths(const struct config *c, struct mountpoint *m, char *why)
{
	struct given_paths paths = {.log_file = ""};
	enum vs_err err;

	memcpy(paths.data_dir, c->source, sizeof paths.data_dir);
	memcpy(paths.mountpoint, m->path, sizeof paths.mountpoint);
	if (c->log == LOG_TARGET_FILE)
		memcpy(paths.log_file, c->log_file, sizeof paths.log_file);
	err = start_check_paths(c, &paths, ANSWER_MS, why);
	memcpy(m->source, paths.data_dir, sizeof m->source);
	memcpy(m->log_file, paths.log_file, sizeof m->log_file);
	return err;
}

enum vs_err mountpoint_prepare(const struct config *c, struct mountpoint *out, char *why)
{
	struct mountinfo m;
	enum vs_err err;

	vs_assert(c && out && why);
	memset(out, 0, sizeof *out);
	if (!c->no_mount) {
		err = probe_realpath(c->mountpoint, ANSWER_MS, out->path);
		if (err)
			return explain(c->mountpoint, err, why);
		out->is_serving = c->check && mountinfo_veristore(out->path, &m);
		err = out->is_serving ? VS_OK : free_point(c, out, why);
		if (err)
			return err;
	}
	err = find_paths(c, out, why);
	if (!err && out->is_serving && strcmp(m.source, out->source) != 0)
		err = refuse_mounted(&m, why);
	return err ? err : preflight_check(c, out, why);
}

bool mountpoint_of(const char *data_dir, char *out)
{
	FILE *f = fopen("/proc/self/mountinfo", "re");
	struct mountinfo m;
	char *line = NULL;
	bool found = false;
	size_t cap = 0;

	while (f && !found && getline(&line, &cap, f) > 0) {
		if (mountinfo_line(line, &m) || strcmp(m.type, "fuse.veristore") != 0 ||
		    strcmp(m.source, data_dir) != 0)
			continue;
		memcpy(out, m.point, sizeof m.point);
		found = true;
	}
	free(line);
	if (f)
		fclose(f);
	return found;
}
