/* veristore-admin init: creates the store of a single node, so that it can be set up before it
 * serves. */
#ifndef VS_TOOLS_ADMIN_INIT_H
#define VS_TOOLS_ADMIN_INIT_H

#include "tools/admin/admin_client.h"

enum admin_exit admin_init(struct admin_client *c, int argc, char **argv);

#endif
