/* config_identity: checking the file of identity= while the daemon runs. */
#ifndef VS_TOOLS_CONFIG_IDENTITY_H
#define VS_TOOLS_CONFIG_IDENTITY_H

#include "tools/common/config.h"

/* Whether a start would accept the lines before the PEM blocks.  True without identity=. */
bool config_identity_is_usable(const struct config *running);

#endif
