/*
 * http: the read-only monitoring server (libmicrohttpd).  http_page.h has the resources.
 *
 * One thread serves a bounded number of connections.  Each carries one request and has a
 * fixed deadline, and the oldest gives way when all are in use, so slow clients cannot
 * lock out a scraper.
 *
 * Thread rule: start and stop by one thread; attach from any.
 */
#ifndef VS_TOOLS_HTTP_H
#define VS_TOOLS_HTTP_H

#include "tools/config/config.h"
#include "tools/control/admin_commands.h"

struct http_server;

/* Listen on exactly HOST:PORT, that option's value.  VS_ERR_CONFIG: why (CONFIG_WHY_MAX bytes). */
enum vs_err VS_MUST_USE http_listen(const char *option, const char *address, int *fd, char *why);

/* Errors as for http_listen; in a resumed worker it keeps trying instead.  address outlives it. */
enum vs_err VS_MUST_USE http_start(const char *address, struct http_server **out, char *why);

/*
 * Report on source from now on; with NULL, report that the node is starting.  On return
 * the previous source is no longer in use.  s may be NULL, here and below.
 */
void http_attach(struct http_server *s, struct admin_commands *source);
void http_stop(struct http_server *s);

#endif
