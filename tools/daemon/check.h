/*
 * check: `veristore --check`, which runs the checks of a start and changes nothing.  It does not
 * open the store, so it also works beside the running daemon, whose restart relies on it.
 *
 * Thread rule: before there are threads.
 */
#ifndef VS_TOOLS_CHECK_H
#define VS_TOOLS_CHECK_H

#include "tools/config/config.h"

/* VS_ERR_CONFIG and others: why (CONFIG_WHY_MAX bytes) names the first obstacle. */
enum vs_err VS_MUST_USE check_start(const struct config *c, char *why);

#endif
