/*
 * admin_door: passes administrators from the members' port to the admin server that runs now.  The
 * port outlives each such server.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_ADMIN_DOOR_H
#define VS_TOOLS_ADMIN_DOOR_H

#include "tools/control/admin_server.h"

/* s may be NULL. */
void admin_door_open(struct admin_server *s);
/* Call before s stops. */
void admin_door_close(const struct admin_server *s);

/* For cluster_config.admin. */
bool admin_door_enter(void *arg, int fd, const struct tls_identity *peer, const char *address);

#endif
