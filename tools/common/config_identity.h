/* config_identity: checking the file of identity= while the daemon runs. */
#ifndef VS_TOOLS_CONFIG_IDENTITY_H
#define VS_TOOLS_CONFIG_IDENTITY_H

#include "tools/common/config.h"

/* Why a start would fail with the lines before the PEM blocks, as a static text; or NULL. */
const char *config_identity_obstacle(const struct config *running);

#endif
