/*
 * mountinfo: which mount a path is in, from /proc/self/mountinfo, without
 * touching any mount.
 *
 * Format (proc(5)): ... field 5 mount point, ... " - " type source options;
 * blank, tab, newline and backslash are written \ooo.
 *
 * Thread rule: mountinfo_line is pure; mountinfo_find reads the file.
 */
#ifndef VS_TOOLS_MOUNTINFO_H
#define VS_TOOLS_MOUNTINFO_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define MOUNTINFO_PATH_MAX 4096u /* bytes with the NUL */
#define MOUNTINFO_TYPE_MAX 64u

struct mountinfo {
	char point[MOUNTINFO_PATH_MAX];
	char root[MOUNTINFO_PATH_MAX]; /* the present path of what it shows, in its file system */
	char source[MOUNTINFO_PATH_MAX];
	char options[MOUNTINFO_PATH_MAX]; /* of the file system; empty if they do not fit */
	char type[MOUNTINFO_TYPE_MAX];
	unsigned minor; /* of the device; for FUSE, the number of the connection */
	unsigned owner; /* for FUSE, the user who mounted it; else 0 */
};

/* Take one line apart.  VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE mountinfo_line(const char *line, struct mountinfo *out);

/*
 * The mount that path (absolute, without . and .. and links) lies in: the
 * deepest, and of several on one point the last, which is on top.
 * VS_ERR_NOENT when the list cannot be read.
 */
enum vs_err VS_MUST_USE mountinfo_find(const char *path, struct mountinfo *out);

/* Whether the top mount on exactly this path is a VeriStore file system. */
bool mountinfo_veristore(const char *path, struct mountinfo *out);

/* The /PATH in the source of a client's mount, which points into m; else "". */
const char *mountinfo_client_directory(const struct mountinfo *m);

/*
 * Whether the existing path leads into a VeriStore mount.  If so, out (MOUNTINFO_PATH_MAX bytes)
 * is its path from the root of that file system.  This resolves links, so it does touch mounts.
 */
bool mountinfo_store_path(const char *path, char *out);

/* The kernel's read-ahead for the VeriStore mount on path; 0 without that mount, or without /sys.
 */
uint64_t mountinfo_read_ahead_bytes(const char *path);

/* Whether m is an overlay with a layer, or a loop device with its image, at or below dir. */
bool mountinfo_has_layer_below(const struct mountinfo *m, const char *dir);

/* Whether path is dir or below it; both absolute and without . and .. */
bool mountinfo_below(const char *path, const char *dir);

/*
 * path made absolute with the present directory, . .. and // taken out by text
 * alone, to out (MOUNTINFO_PATH_MAX bytes).  VS_ERR_NAMETOOLONG, VS_ERR_NOENT
 * (the present directory is gone).
 */
enum vs_err VS_MUST_USE mountinfo_absolute(const char *path, char *out);

#endif
