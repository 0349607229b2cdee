#include "tools/csi/mounts.h"

#include "engine/base/checksum.h"
#include "fs/fuse/watchdog.h"
#include "tools/common/mountinfo.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX_MAX 48u

/* How the sources of guards begin.  Later plugins must recognize them, so the form never changes.
 */
static char writable_prefix[PREFIX_MAX], read_only_prefix[PREFIX_MAX];

enum grpc_code mounts_init(const char *state_directory, char *why)
{
	char real[PATH_MAX];
	uint64_t owner;

	if (!realpath(state_directory, real))
		return grpc_fail(why, GRPC_INTERNAL, "state directory %s: %m", state_directory);
	owner = checksum_xxh3(real, strlen(real));
	snprintf(writable_prefix, PREFIX_MAX, "veristore-csi:%016" PRIx64 ":rw:", owner);
	snprintf(read_only_prefix, PREFIX_MAX, "veristore-csi:%016" PRIx64 ":ro:", owner);
	return GRPC_OK;
}

static const char *behind(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

/* False: out of memory. */
static bool add_entry(struct mount_entry **table, const struct mountinfo *m)
{
	const bool is_client = !strcmp(m->type, "fuse.veristore");
	const char *read_only = behind(m->source, read_only_prefix);
	const char *volume = is_client   ? behind(mountinfo_client_directory(m), "/")
			     : read_only ? read_only
					 : behind(m->source, writable_prefix);
	struct mount_entry *e;

	if (!volume || strlen(volume) >= NAMES_MAX)
		return true;
	e = malloc(sizeof *e + strlen(m->point) + 1);
	if (!e)
		return false;
	e->next = *table;
	e->kind = is_client ? MOUNT_CLIENT : MOUNT_GUARD;
	e->is_read_only = read_only;
	e->minor = m->minor;
	memcpy(e->volume, volume, strlen(volume) + 1);
	memcpy(e->point, m->point, strlen(m->point) + 1);
	*table = e;
	return true;
}

enum grpc_code mounts_load(struct mount_entry **table, char *why)
{
	FILE *f = fopen("/proc/self/mountinfo", "re");
	enum grpc_code code = GRPC_OK;
	struct mountinfo m;
	char *line = NULL;
	size_t cap = 0;
	bool ok = f;

	mounts_free(*table);
	*table = NULL;
	while (ok && getline(&line, &cap, f) > 0)
		ok = !strstr(line, "veristore") || mountinfo_line(line, &m) || add_entry(table, &m);
	if (!ok || !feof(f))
		code = grpc_fail(why, GRPC_INTERNAL, "cannot read the table of mounts: %m");
	free(line);
	if (f)
		fclose(f);
	return code;
}

void mounts_free(struct mount_entry *table)
{
	for (struct mount_entry *next; table; table = next) {
		next = table->next;
		free(table);
	}
}

const struct mount_entry *mounts_find(const struct mount_entry *from, enum mount_kind kind,
				      const char *volume, const char *point)
{
	while (from && (from->kind != kind || (volume && strcmp(from->volume, volume) != 0) ||
			(point && strcmp(from->point, point) != 0)))
		from = from->next;
	return from;
}

/* Whether a descriptor, or a path, is on the file system of e. */
static bool is_on(int fd, const char *path, const struct mount_entry *e)
{
	struct statx st;

	return !statx(fd, path, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, 0, &st) &&
	       !st.stx_dev_major && st.stx_dev_minor == e->minor;
}

const struct mount_entry *mounts_top(const struct mount_entry *table, const char *point)
{
	while (table && (strcmp(table->point, point) != 0 || !is_on(AT_FDCWD, point, table)))
		table = table->next;
	return table;
}

enum grpc_code mounts_add_guard(const char *volume, const char *point, bool is_read_only, char *why)
{
	char source[PREFIX_MAX + NAMES_MAX];

	snprintf(source, sizeof source, "%s%s", is_read_only ? read_only_prefix : writable_prefix,
		 volume);
	if (mount(source, point, "tmpfs", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC,
		  "size=4k,mode=0"))
		return grpc_fail(why, GRPC_INTERNAL, "cannot mount a tmpfs on %s: %m", point);
	return GRPC_OK;
}

static bool detach(const char *point)
{
	return !umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW);
}

/* The copy is read-only before it is attached: a later change would not propagate to the node. */
enum grpc_code mounts_bind(const struct mount_entry *table, const struct mount_entry *client,
			   const struct mount_entry *guard, char *why)
{
	struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};
	const struct mount_entry *top = mounts_top(table, guard->point);
	enum grpc_code code = GRPC_OK;
	int copy;

	if (!top)
		return grpc_fail(why, GRPC_FAILED_PRECONDITION,
				 "another file system is mounted on %s", guard->point);
	if (top->minor == client->minor)
		return GRPC_OK;
	copy = open_tree(AT_FDCWD, client->point, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	if (copy >= 0 && !is_on(copy, "", client))
		code = grpc_fail(why, GRPC_UNAVAILABLE, "%s has just been unmounted",
				 client->point);
	else if (copy < 0 ||
		 (guard->is_read_only &&
		  mount_setattr(copy, "", AT_EMPTY_PATH, &read_only, sizeof read_only)) ||
		 (top->kind == MOUNT_CLIENT && !detach(guard->point)) ||
		 move_mount(copy, "", AT_FDCWD, guard->point, MOVE_MOUNT_F_EMPTY_PATH))
		code = grpc_fail(why, GRPC_INTERNAL, "cannot bind %s to %s: %m", client->point,
				 guard->point);
	if (copy >= 0)
		close(copy);
	return code;
}

enum grpc_code mounts_detach(const struct mount_entry *table, const char *volume, const char *point,
			     char *why)
{
	for (const struct mount_entry *top;
	     (top = mounts_top(table, point)) && !strcmp(top->volume, volume);)
		if (!detach(point))
			return grpc_fail(why, GRPC_INTERNAL, "cannot unmount %s: %m", point);
	return GRPC_OK;
}

/* The descriptor keeps the number of the connection from going to another mount meanwhile. */
void mounts_abort(const struct mount_entry *client)
{
	const int fd = open(client->point, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return;
	if (is_on(fd, "", client))
		watchdog_abort_connection(client->minor);
	close(fd);
}
