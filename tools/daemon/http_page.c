#include "tools/daemon/http_page.h"

#include "consensus/node/node_ready.h"
#include "consensus/replica/replica_host.h"
#include "engine/base/assert.h"
#include "tools/control/metrics.h"
#include "tools/control/serve_activity.h"
#include "tools/control/serve_status.h"
#include "tools/control/wire/json.h"

#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>

/* Define name as the NUL-terminated contents of a source file. */
#define EMBED(name, path)                                                                       \
	__asm__(".pushsection .rodata\n" #name ": .incbin \"" path "\"\n.byte 0\n.popsection"); \
	extern const char name[] __attribute__((visibility("hidden")))

EMBED(status_page_html, "tools/daemon/status_page.html");
EMBED(status_page_css, "tools/daemon/status_page.css");
EMBED(status_page_js, "tools/daemon/status_page.js");

/* Write the template up to the marker; returns what follows it. */
static const char *write_until(FILE *out, const char *html, const char *marker)
{
	const char *at = strstr(html, marker);

	vs_assert(at);
	fwrite(html, 1, (size_t)(at - html), out);
	return at + strlen(marker);
}

/* Inside a script element only '<' can begin markup, and JSON has it only in strings. */
static bool write_inline_json(FILE *out, struct bytes status)
{
	char *json = NULL;
	size_t len = 0;
	FILE *buffer = open_memstream(&json, &len);
	bool complete;

	if (!buffer)
		return false;
	json_fields(buffer, status);
	complete = !fclose(buffer) && json;
	for (size_t i = 0; complete && i < len; i++) {
		if (json[i] == '<')
			fputs("\\u003c", out);
		else
			fputc(json[i], out);
	}
	free(json);
	return complete;
}

static unsigned write_page(FILE *out, const struct http_report *report)
{
	const char *rest = write_until(out, status_page_html, "@STYLE@");

	fputs(status_page_css, out);
	rest = write_until(out, rest, "@STATUS@");
	if (!write_inline_json(out, report->status))
		return MHD_HTTP_INTERNAL_SERVER_ERROR;
	rest = write_until(out, rest, "@SCRIPT@");
	fputs(status_page_js, out);
	fputs(rest, out);
	return MHD_HTTP_OK;
}

static bool text_is(struct bytes status, const char *key, const char *text)
{
	struct admin_field field;

	return !admin_find(status, key, ADMIN_TEXT, &field) && !strcmp(field.text, text);
}

/* A degraded node still serves files, so a load balancer or supervisor should keep it. */
static unsigned write_health(FILE *out, const struct http_report *report)
{
	struct bytes s = report->status;

	serve_print_health_json(out, s);
	if (text_is(s, "state", "unavailable") ||
	    (text_is(s, "state", "read-only") && !text_is(s, "cause", "mounted-read-only")))
		return MHD_HTTP_SERVICE_UNAVAILABLE;
	return MHD_HTTP_OK;
}

static unsigned say(FILE *out, unsigned code, const char *text)
{
	fprintf(out, "%s\n", text);
	return code;
}

static unsigned write_ready(FILE *out, const struct http_report *report)
{
	const struct admin_commands *c = report->source;
	struct node *node = c && c->replica ? replica_node(c->replica) : NULL;

	if (c && (node ? node_is_ready(node) : fs_has_leader(c->fs)))
		return say(out, MHD_HTTP_OK, "ready");
	return say(out, MHD_HTTP_SERVICE_UNAVAILABLE, "not ready; see /health");
}

static unsigned write_spare(FILE *out, const struct http_report *report)
{
	const struct admin_commands *c = report->source;
	struct node *node = c && c->replica ? replica_node(c->replica) : NULL;
	const enum node_spare spare = node ? node_can_be_spared(node)
				      : c  ? NODE_SPARE_NO
					   : NODE_SPARE_LEADERLESS;

	if (spare == NODE_SPARE_YES)
		return say(out, MHD_HTTP_OK, "the other members are a majority without this one");
	if (spare == NODE_SPARE_NO)
		return say(out, MHD_HTTP_PRECONDITION_FAILED,
			   "stopping this daemon would stop the service");
	return say(out, MHD_HTTP_SERVICE_UNAVAILABLE, "this member is not part of a majority");
}

static unsigned write_metrics(FILE *out, const struct http_report *report)
{
	metrics_write(out, report->status, report->ops);
	return serve_write_series(report->source, out) ? MHD_HTTP_OK
						       : MHD_HTTP_INTERNAL_SERVER_ERROR;
}

static unsigned write_activity(FILE *out, const struct http_report *report)
{
	return serve_write_activity_json(report->source, out) ? MHD_HTTP_OK
							      : MHD_HTTP_INTERNAL_SERVER_ERROR;
}

static unsigned write_status(FILE *out, const struct http_report *report)
{
	json_fields(out, report->status);
	return MHD_HTTP_OK;
}

const struct http_page *http_page_find(const char *path)
{
	static const struct http_page pages[] = {
		{"/", "text/html; charset=utf-8", true, write_page},
		{"/health", "application/json", true, write_health},
		{"/ready", "text/plain", false, write_ready},
		{"/spare", "text/plain", false, write_spare},
		{"/metrics", "text/plain; version=0.0.4; charset=utf-8", true, write_metrics},
		{"/status.json", "application/json", true, write_status},
		{"/activity.json", "application/json", false, write_activity},
	};

	for (size_t i = 0; i < sizeof pages / sizeof *pages; i++)
		if (!strcmp(path, pages[i].path))
			return &pages[i];
	return NULL;
}
