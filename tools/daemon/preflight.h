/*
 * preflight: check what the options refer to (the store, ports, certificates)
 * before a store is created, so that a mistake leaves nothing behind.
 *
 * Thread rule: before there are threads.  May wait for DNS.
 */
#ifndef VS_TOOLS_PREFLIGHT_H
#define VS_TOOLS_PREFLIGHT_H

#include "tools/daemon/mountpoint.h"

/* VS_ERR_CONFIG: why (CONFIG_WHY_MAX bytes) names the cause. */
enum vs_err VS_MUST_USE preflight_check(const struct config *c, const struct mountpoint *place,
					char *why);
/* Only whether a member can listen on its addresses. */
enum vs_err VS_MUST_USE preflight_check_ports(const struct config *c, char *why);

#endif
