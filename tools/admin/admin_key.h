/* admin_key: the option --user, which other commands share with `key`. */
#ifndef VS_TOOLS_ADMIN_KEY_H
#define VS_TOOLS_ADMIN_KEY_H

#include "tools/admin/admin_client.h"

/* admin_call for a command that creates a directory, which belongs to `user` unless that is NULL.
 */
enum admin_exit admin_call_for_user(struct admin_client *c, const char *user,
				    struct admin_request *r, struct admin_frame *out);

#endif
