/* config_identity: checking the file of identity= while the daemon runs. */
#ifndef VS_TOOLS_CONFIG_IDENTITY_H
#define VS_TOOLS_CONFIG_IDENTITY_H

#include "tools/config/config.h"

/*
 * Why a start would fail with the lines before the PEM blocks, as a static text; or NULL.
 * recorded is the address at which the other members expect this node; NULL: unknown.
 * founders are the other running members whose addresses a start would take from the file.
 */
const char *config_identity_obstacle(const struct config *running, const char *recorded,
				     const struct membership *founders);

/*
 * Leave the lines before the PEM blocks in the environment.  A later worker that finds the file
 * unusable goes by them, and then waits for the certificates.
 */
void config_identity_remember(const struct config *c);

/* The addresses that the next start of this client would dial. */
void config_identity_seeds(const struct config *running, struct config_client *out);

#endif
