/* serve_owner: the fields uid and gid of a request that creates a directory, from --user. */
#ifndef VS_TOOLS_SERVE_OWNER_H
#define VS_TOOLS_SERVE_OWNER_H

#include "tools/control/admin_commands.h"

/* False: the request names no owner.  Else the answer repeats it, which older daemons do not. */
static inline bool serve_take_owner(struct bytes request, uint32_t *uid, uint32_t *gid,
				    struct writer *answer)
{
	struct admin_field user, group;

	if (admin_find(request, "uid", ADMIN_NUMBER, &user) || user.number >= UINT32_MAX ||
	    admin_find(request, "gid", ADMIN_NUMBER, &group) || group.number >= UINT32_MAX)
		return false;
	*uid = (uint32_t)user.number;
	*gid = (uint32_t)group.number;
	admin_put_number(answer, "uid", *uid);
	admin_put_number(answer, "gid", *gid);
	return true;
}

#endif
