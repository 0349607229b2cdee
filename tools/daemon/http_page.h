/*
 * http_page: the resources of the monitoring server: /, /health, /ready, /spare, /metrics,
 * /status.json and /activity.json.
 *
 * Thread rule: no shared state but the stream.
 */
#ifndef VS_TOOLS_HTTP_PAGE_H
#define VS_TOOLS_HTTP_PAGE_H

#include "tools/control/admin_commands.h"

#include <stdio.h>

struct http_report {
	struct bytes status, ops;            /* admin protocol payloads; see serve_status.h */
	const struct admin_commands *source; /* NULL while starting */
};

struct http_page {
	const char *path, *content_type;
	bool needs_status; /* otherwise the payloads are empty */
	/* Writes the body and returns the HTTP status code. */
	unsigned (*write)(FILE *out, const struct http_report *report);
};

/* NULL: no such resource. */
const struct http_page *http_page_find(const char *path);

#endif
