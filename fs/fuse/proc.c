#include "fs/fuse/proc.h"

#include "fs/fuse/errand.h"

#include <dirent.h>
#include <errno.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#define SLEEP_TRIES 100u
#define SLEEP_POLL_US 50u
#define LINE_LEN 192u
#define ARGS 5u
#define MAPS_MS 1000u
#define NAMESPACES_MAX 1024u
#define MOUNTS_MAX 256u /* of one device in one namespace */

/* A /proc that was mounted in another PID namespace has other threads under the same numbers. */
static bool is_own_namespace(void)
{
	char self[16] = "";

	return readlink("/proc/self", self, sizeof self - 1) > 0 &&
	       strtol(self, NULL, 10) == getpid();
}

static FILE *proc_open(uint32_t thread, const char *file)
{
	char path[64];

	snprintf(path, sizeof path, "/proc/%u/%s", thread, file);
	return thread && is_own_namespace() ? fopen(path, "re") : NULL;
}

/* The text after `field` in a file of the thread in /proc, in line; NULL: unknown. */
static const char *proc_field(uint32_t caller, const char *file, const char *field,
			      char line[LINE_LEN])
{
	const char *value = NULL;
	FILE *f = proc_open(caller, file);

	if (!f)
		return NULL;
	while (!value && fgets(line, LINE_LEN, f))
		if (!strncmp(line, field, strlen(field)))
			value = line + strlen(field);
	fclose(f);
	return value;
}

/* The kernel turns a fatal signal into SIGKILL for each thread. */
bool proc_is_killing(uint32_t caller)
{
	char line[LINE_LEN];
	const char *mask = proc_field(caller, "status", "SigPnd:\t", line);

	return mask && (strtoull(mask, NULL, 16) >> (SIGKILL - 1) & 1);
}

bool proc_is_unprivileged(uint32_t caller, uint32_t uid)
{
	char line[LINE_LEN];
	const char *ids = proc_field(caller, "status", "Uid:", line), *caps;
	const char *fsuid = ids ? strrchr(ids, '\t') : NULL;

	if (!fsuid || strtoul(fsuid, NULL, 10) != uid)
		return false;
	caps = proc_field(caller, "status", "CapEff:\t", line);
	return caps && !(strtoull(caps, NULL, 16) & (1u << CAP_FOWNER | 1u << CAP_CHOWN));
}

/*
 * The kernel names the system call once the thread sleeps, a moment after it has sent a request.
 * arg, unless it is NULL, gets the first ARGS arguments.  -1: unknown.
 */
static long system_call(uint32_t caller, uint32_t tries, uint64_t *arg)
{
	char line[LINE_LEN], *rest = NULL;
	const char *call;
	long number;

	while ((call = proc_field(caller, "syscall", "", line)) && *call == 'r' /* "running" */ &&
	       --tries)
		usleep(SLEEP_POLL_US);
	if (!call || !tries)
		return -1;
	number = strtol(call, &rest, 10);
	for (uint32_t n = 0; arg && n < ARGS; n++)
		arg[n] = strtoull(rest, &rest, 16);
	return number;
}

bool proc_shows_calls(uint32_t caller)
{
	char line[LINE_LEN];

	return proc_field(caller, "syscall", "", line);
}

bool proc_is_closing(uint32_t caller)
{
	return system_call(caller, 200 * SLEEP_TRIES, NULL) == SYS_close;
}

bool proc_is_seeking(uint32_t caller)
{
	return system_call(caller, SLEEP_TRIES, NULL) == SYS_lseek;
}

bool proc_is_writing(uint32_t caller, uint64_t len)
{
	uint64_t arg[ARGS] = {0};
	const long call = system_call(caller, 10 * SLEEP_TRIES, arg);

	return (call == SYS_write || call == SYS_pwrite64) && arg[2] == len;
}

/* A caller that was preempted before it could sleep is waited for much longer here. */
bool proc_may_be_renaming(uint32_t caller)
{
	long call;

	if (caller && !tgkill(getpid(), (pid_t)caller, 0))
		return false; /* a thread of the daemon */
	call = system_call(caller, 200 * SLEEP_TRIES, NULL);
	if (call < 0 || call == SYS_io_uring_enter || call == SYS_io_uring_setup)
		return true;
#ifdef __x86_64__
	/* Those of 32-bit programs.  No 64-bit call with these numbers looks a name up. */
	if (call == 38 || call == 302 || call == 353)
		return true;
#endif
#ifdef SYS_rename
	if (call == SYS_rename)
		return true;
#endif
	return call == SYS_renameat || call == SYS_renameat2;
}

/* From a reply to the end of its unlink or rename, a thread is running or in state D. */
bool proc_has_returned(uint32_t caller)
{
	char line[LINE_LEN];
	const char *state = proc_field(caller, "status", "State:\t", line);

	if (!state)
		return caller && kill((pid_t)caller, 0) && errno == ESRCH;
	return *state != 'R' && *state != 'D';
}

/* --- read offsets --- */

static bool file_offset(uint32_t caller, uint64_t fd, uint64_t *off)
{
	char file[32], line[LINE_LEN];
	const char *pos;

	snprintf(file, sizeof file, "fdinfo/%u", (unsigned)fd);
	pos = proc_field(caller, file, "pos:", line);
	if (pos)
		*off = strtoull(pos, NULL, 10);
	return pos;
}

/* The offset is in the caller's memory, or that of the descriptor. */
static bool splice_offset(uint32_t caller, uint64_t fd, uint64_t address, uint64_t *off)
{
	struct iovec here = {off, sizeof *off}, there = {(void *)(uintptr_t)address, sizeof *off};

	if (!address)
		return file_offset(caller, fd, off);
	return process_vm_readv((pid_t)caller, &here, 1, &there, 1, 0) == sizeof *off;
}

bool proc_is_reading(uint32_t caller, bool spliced, uint64_t *off, uint64_t *len)
{
	uint64_t arg[ARGS] = {0};
	const long call = system_call(caller, 10 * SLEEP_TRIES, arg);

	*len = call == SYS_read || call == SYS_pread64 ? arg[2] : 0;
	*off = arg[3];
	switch (call) {
	case SYS_read:
	case SYS_readv:
		return !spliced && file_offset(caller, arg[0], off);
	case SYS_pread64:
	case SYS_preadv:
	case SYS_preadv2:
		return !spliced && (*off != UINT64_MAX || file_offset(caller, arg[0], off));
	case SYS_sendfile:
		*len = arg[3];
		return splice_offset(caller, arg[1], arg[2], off);
	case SYS_splice:
		*len = arg[4];
		return splice_offset(caller, arg[0], arg[1], off);
	default:
		return false;
	}
}

static bool is_stat(long call)
{
	return call == SYS_fstat || call == SYS_newfstatat || call == SYS_statx;
}

bool proc_is_statting(uint32_t caller)
{
	return is_stat(system_call(caller, 10 * SLEEP_TRIES, NULL));
}

bool proc_is_in_fstat(uint32_t caller, uint64_t *off)
{
	uint64_t arg[ARGS] = {0};

	return is_stat(system_call(caller, 10 * SLEEP_TRIES, arg)) &&
	       file_offset(caller, arg[0], off);
}

/* --- mappings --- */

/* The text after the first `count` fields of a line, which are separated by one space each. */
static char *after_fields(char *line, uint32_t count)
{
	for (char *space; count && (space = strchr(line, ' ')); count--)
		line = space + 1;
	return line;
}

struct maps_query {
	uint32_t caller;
	uint64_t inode;
	bool any; /* else only a shared and writable mapping counts */
};

static bool lacks_mapping(const void *arg)
{
	const struct maps_query *q = arg;
	FILE *f = proc_open(q->caller, "maps");
	bool found = !f;
	char *line = NULL;
	size_t cap = 0;

	while (f && !found && getline(&line, &cap, f) > 0) {
		const char *mode = after_fields(line, 1);

		if (strtoull(after_fields(line, 4), NULL, 10) != q->inode)
			continue;
		found = q->any || (mode[1] == 'w' && mode[3] == 's');
	}
	free(line);
	if (f)
		fclose(f);
	return !found;
}

/* Reading the list needs a lock, which the fault that waits for the answer may hold. */
static bool is_known_to_lack(struct maps_query q)
{
	return errand_run(lacks_mapping, &q, sizeof q, MAPS_MS) == ERRAND_TRUE;
}

bool proc_maps_read_only(uint32_t caller, uint64_t inode)
{
	return is_known_to_lack((struct maps_query){caller, inode, false});
}

bool proc_maps_nothing(uint32_t caller, uint64_t inode)
{
	return is_known_to_lack((struct maps_query){caller, inode, true});
}

/* --- mounts --- */

/* Whether a path in mountinfo, which has octal escapes, ends in this name. */
static bool ends_in(const char *path, const char *name)
{
	const char *end = path + strcspn(path, " "), *at = end;

	while (at > path && at[-1] != '/')
		at--;
	for (; at < end && *name; name++) {
		char escape[5];

		snprintf(escape, sizeof escape, "\\%03o", (unsigned char)*name);
		if (!strncmp(at, escape, 4))
			at += 4;
		else if (*at++ != *name)
			return false;
	}
	return at == end && !*name;
}

/* *sees_device: the process sees a mount of it, which one with another root directory need not. */
static bool has_mount_point(uint32_t pid, dev_t device, const char *name, bool *sees_device)
{
	FILE *f = proc_open(pid, "mountinfo");
	unsigned long mount[MOUNTS_MAX];
	char number[32], *line = NULL;
	size_t cap = 0, count = 0;
	bool found = false;

	if (!f)
		return false;
	snprintf(number, sizeof number, "%u:%u ", major(device), minor(device));
	while (count < MOUNTS_MAX && getline(&line, &cap, f) > 0)
		if (!strncmp(after_fields(line, 2), number, strlen(number)))
			mount[count++] = strtoul(line, NULL, 10);
	*sees_device = count;
	rewind(f);
	while (count && !found && getline(&line, &cap, f) > 0)
		for (size_t n = 0; n < count && !found; n++)
			found = mount[n] == strtoul(after_fields(line, 1), NULL, 10) &&
				ends_in(after_fields(line, 4), name);
	free(line);
	fclose(f);
	return found;
}

bool proc_is_mount_point(dev_t device, const char *name)
{
	DIR *proc = opendir("/proc");
	ino_t seen[NAMESPACES_MAX];
	size_t count = 0;
	bool found = false;

	if (!proc)
		return false;
	for (const struct dirent *e; !found && count < NAMESPACES_MAX && (e = readdir(proc));) {
		const uint32_t pid = (uint32_t)strtoul(e->d_name, NULL, 10);
		bool sees_device = false;
		char path[32];
		struct stat st;
		size_t n = 0;

		snprintf(path, sizeof path, "/proc/%u/ns/mnt", pid);
		if (!pid || stat(path, &st))
			continue;
		while (n < count && seen[n] != st.st_ino)
			n++;
		if (n < count)
			continue;
		found = has_mount_point(pid, device, name, &sees_device);
		if (sees_device)
			seen[count++] = st.st_ino;
	}
	closedir(proc);
	return found;
}
