#include "tools/common/bind_mount.h"

#include "engine/base/checksum.h"
#include "tools/common/mountinfo.h"
#include "tools/common/path_walk.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define VARIABLE "VERISTORE_MOUNT_SOURCES" /* entries " MAJOR:MINOR:INODE=HASH_OF_NAME" */
#define ENTRY_MAX 64u

static const char *remembered(void)
{
	const char *entries = getenv(VARIABLE);

	return entries ? entries : "";
}

/* The entry for the mount that holds place.  False: it is unknown, or a whole file system. */
static bool entry_of(const char *place, char entry[ENTRY_MAX])
{
	struct mountinfo m;
	struct statx st;

	if (mountinfo_find(place, &m) || !strcmp(m.root, "/") ||
	    statx(AT_FDCWD, m.point, AT_STATX_DONT_SYNC, STATX_INO, &st))
		return false;
	snprintf(entry, ENTRY_MAX, " %u:%u:%llu=%016" PRIx64, st.stx_dev_major, st.stx_dev_minor,
		 st.stx_ino, checksum_xxh3(m.root, strlen(m.root)));
	return true;
}

static bool remember(const char *place, const char *unused)
{
	char entry[ENTRY_MAX], *entries;

	(void)unused;
	if (entry_of(place, entry) && !strstr(remembered(), entry) &&
	    asprintf(&entries, "%s%s", remembered(), entry) >= 0) {
		setenv(VARIABLE, entries, 1);
		free(entries);
	}
	return false;
}

void bind_mount_remember(const char *path)
{
	(void)path_walk_any(path, remember, NULL);
}

static bool has_moved(const char *place, const char *entries)
{
	char entry[ENTRY_MAX];

	return entry_of(place, entry) && !strstr(entries, entry) &&
	       memmem(entries, strlen(entries), entry, strcspn(entry, "=") + 1);
}

bool bind_mount_has_moved(const char *path)
{
	return *remembered() && path_walk_any(path, has_moved, remembered());
}
