/*
 * client_watch: notices what makes a mounted client unusable without any fault of its own, and
 * logs it: the mounted directory is removed or replaced, or the certificate becomes read-only.
 *
 * It looks at the directory only after the client has been used, and when it is asked, so that an
 * idle client stays silent.
 *
 * Thread rule: client_watch_root from any thread; the rest from the owner.
 */
#ifndef VS_TOOLS_CLIENT_WATCH_H
#define VS_TOOLS_CLIENT_WATCH_H

#include "consensus/client/client.h"
#include "fs/fuse/subdir.h"

struct client_watch;

/* The arguments outlive the watch.  root, found at path, is mounted on mountpoint.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE client_watch_start(struct client *client, struct fs *fs, uint64_t root,
					   const char *path, const char *mountpoint,
					   struct client_watch **out);
/* Waits for a look that is under way.  w may be NULL. */
void client_watch_stop(struct client_watch *w);

/* The state of the mounted directory; the last known one if no member answers within a second. */
enum subdir_state client_watch_root(struct client_watch *w);

/* Whether its path led elsewhere at that look. */
bool client_watch_has_moved(const struct client_watch *w);

#endif
