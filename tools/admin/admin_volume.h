/* admin_volume: what other commands need to know about a volume. */
#ifndef VS_TOOLS_ADMIN_VOLUME_H
#define VS_TOOLS_ADMIN_VOLUME_H

#include "tools/admin/admin_client.h"

/* Set *tag, which is 0, to the volume_tag of the ready volume with that name, or say why not. */
enum admin_exit admin_volume_tag(struct admin_client *c, const char *name, uint64_t *tag);

#endif
