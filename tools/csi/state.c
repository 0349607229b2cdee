#include "tools/csi/state.h"

#include "engine/base/clock.h"
#include "engine/volume/volume.h"
#include "tools/csi/capability.h"
#include "tools/csi/names.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORD_MAX (NAMES_MAX + PATH_MAX + CAPABILITY_OPTIONS_MAX + 64)

static int open_directory(int parent, const char *name)
{
	if (mkdirat(parent, name, 0700) && errno != EEXIST)
		return -1;
	return openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

enum grpc_code state_open(const char *directory, struct state *out, char *why)
{
	const int top = open_directory(AT_FDCWD, directory);
	enum grpc_code code = GRPC_OK;

	snprintf(out->mounter_socket, sizeof out->mounter_socket, "%s/mounter.sock", directory);
	if (top < 0 || (out->volumes = open_directory(top, "volumes")) < 0 ||
	    (out->clients = open_directory(top, "clients")) < 0 ||
	    (out->mounters = openat(top, "mounters", O_RDWR | O_CREAT | O_CLOEXEC, 0600)) < 0)
		code = grpc_fail(why, GRPC_INTERNAL, "state directory %s: %m", directory);
	if (top >= 0)
		close(top);
	return code;
}

void state_each(int directory, void (*each)(void *arg, const char *volume), void *arg)
{
	struct dirent **entries = NULL;
	const int count = scandirat(directory, ".", &entries, NULL, NULL);

	for (int i = 0; i < count; i++) {
		if (!volume_name_problem(entries[i]->d_name))
			each(arg, entries[i]->d_name);
		free(entries[i]);
	}
	free(entries);
}

enum grpc_code state_read_volume(const struct state *s, const char *volume, Csi__StartRequest **out,
				 char *why)
{
	const int fd = openat(s->volumes, volume, O_RDONLY | O_CLOEXEC);
	uint8_t frame[RECORD_MAX];
	const ssize_t len = fd < 0 ? -1 : read(fd, frame, sizeof frame);
	ProtobufCMessage *record = NULL;
	enum grpc_code code = GRPC_OK;

	if (len < 0 && errno != ENOENT)
		code = grpc_fail(why, GRPC_INTERNAL, "cannot read the record of %s: %m", volume);
	/* A record is not synced.  The power loss that damages it has also ended all mounts. */
	if (len >= 0 && grpc_decode(bytes_of(frame, (size_t)len), &csi__start_request__descriptor,
				    &record, why))
		record = NULL;
	if (fd >= 0)
		close(fd);
	*out = (Csi__StartRequest *)record;
	return code;
}

enum grpc_code state_write_volume(const struct state *s, const Csi__StartRequest *record, char *why)
{
	char temporary[NAMES_MAX + 1];
	enum grpc_code code = GRPC_OK;
	size_t len;
	uint8_t *frame = grpc_encode(&record->base, &len);
	int fd;

	if (!frame)
		return grpc_no_memory(why);
	snprintf(temporary, sizeof temporary, ".%s", record->volume_id);
	errno = ENOSPC; /* the cause of a short write */
	fd = openat(s->volumes, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0 || write(fd, frame, len) != (ssize_t)len ||
	    renameat(s->volumes, temporary, s->volumes, record->volume_id))
		code = grpc_fail(why, GRPC_INTERNAL, "cannot write the record of %s: %m",
				 record->volume_id);
	if (fd >= 0)
		close(fd);
	free(frame);
	return code;
}

void state_forget_volume(const struct state *s, const char *volume)
{
	(void)unlinkat(s->volumes, volume, 0);
}

static struct flock own_byte(const struct state *s, short type)
{
	return (struct flock){.l_type = type, .l_start = s->mounter, .l_len = 1};
}

enum grpc_code state_enter_mounter(struct state *s, char *why)
{
	struct flock lock;

	s->mounter = (off_t)clock_read_ns(CLOCK_BOOTTIME);
	lock = own_byte(s, F_WRLCK);
	if (fcntl(s->mounters, F_OFD_SETLK, &lock))
		return grpc_fail(why, GRPC_INTERNAL, "cannot lock the state directory: %m");
	return GRPC_OK;
}

void state_leave_mounter(const struct state *s)
{
	struct flock lock = own_byte(s, F_UNLCK);

	(void)fcntl(s->mounters, F_OFD_SETLK, &lock);
}

bool state_has_other_mounter(const struct state *s, bool only_younger)
{
	struct flock lock = {.l_type = F_WRLCK, .l_start = only_younger ? s->mounter : 0};

	return !fcntl(s->mounters, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK;
}

bool state_become_client(const struct state *s, const char *volume)
{
	struct flock lock = own_byte(s, F_WRLCK);
	const int fd = openat(s->clients, volume, O_RDWR | O_CREAT, 0600);

	/* If exec closed a descriptor of that file from another thread, it would end the lock. */
	return fd > STDERR_FILENO &&
	       (fd == STDERR_FILENO + 1 || !close_range(STDERR_FILENO + 1, (unsigned)fd - 1, 0)) &&
	       !close_range((unsigned)fd + 1, ~0u, 0) && !fcntl(fd, F_SETLK, &lock);
}

/* *lock becomes one that is in its way.  True also if in doubt. */
static bool meets_client(const struct state *s, const char *volume, struct flock *lock)
{
	const int fd = openat(s->clients, volume, O_RDWR | O_CLOEXEC);
	const bool meets =
		fd < 0 ? errno != ENOENT : fcntl(fd, F_GETLK, lock) || lock->l_type != F_UNLCK;

	if (fd >= 0)
		close(fd);
	return meets;
}

bool state_client_runs(const struct state *s, const char *volume)
{
	return meets_client(s, volume, &(struct flock){.l_type = F_WRLCK});
}

pid_t state_own_client(const struct state *s, const char *volume)
{
	struct flock lock = own_byte(s, F_WRLCK);

	return meets_client(s, volume, &lock) && lock.l_len == 1 ? lock.l_pid : 0;
}

void state_forget_client(const struct state *s, const char *volume)
{
	(void)unlinkat(s->clients, volume, 0);
}
