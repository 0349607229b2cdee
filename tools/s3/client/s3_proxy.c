/*
 * The proxy variables, as the aws CLI reads them.  libcurl by itself ignores HTTP_PROXY, takes 1080
 * for a missing port, and does not match HOST:PORT in no_proxy.
 */
#include "tools/s3/client/s3_int.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define VALUE_MAX 8192u
#define HTTP_PORT 80L

/* The name in lower case wins, even if its value is empty. */
static bool read_variable(const char *lower, const char *upper, char out[VALUE_MAX])
{
	return s3_variable(getenv(lower) ? lower : upper, out, VALUE_MAX);
}

static const char *port_of(const char *host)
{
	const char *colon = strchr(*host == '[' ? host + strcspn(host, "]") : host, ':');

	return colon && !strchr(colon + 1, ':') ? colon : NULL;
}

/* The hosts of no_proxy for libcurl: without the entries for another port than that of `host`. */
static void list_exceptions(const char *host, char out[VALUE_MAX + 1])
{
	const char *own_port = port_of(host);
	char given[VALUE_MAX], *rest = NULL;
	size_t len = 0;

	*out = 0;
	(void)read_variable("no_proxy", "NO_PROXY", given);
	for (char *entry = strtok_r(given, ", ", &rest); entry;
	     entry = strtok_r(NULL, ", ", &rest)) {
		const char *port = port_of(entry);

		if (port && (!own_port || strcmp(port, own_port) != 0))
			continue;
		entry += *entry == '[';
		len += (size_t)snprintf(out + len, VALUE_MAX + 1 - len, "%s%.*s", len ? "," : "",
					(int)strcspn(entry, strchr(entry, ']') ? "]"
							    : port             ? ":"
									       : ""),
					entry);
	}
}

bool s3_proxy_configure(void *curl, const struct s3_route *r)
{
	char proxy[VALUE_MAX], exceptions[VALUE_MAX + 1];
	const bool has_proxy = r->tls ? read_variable("https_proxy", "HTTPS_PROXY", proxy)
				      : read_variable("http_proxy", "HTTP_PROXY", proxy);

	list_exceptions(r->host, exceptions);
	if (has_proxy && strncasecmp(proxy, "https:", strlen("https:")) != 0)
		curl_easy_setopt(curl, CURLOPT_PROXYPORT, HTTP_PORT);
	return !curl_easy_setopt(curl, CURLOPT_PROXY, proxy) &&
	       !curl_easy_setopt(curl, CURLOPT_NOPROXY, exceptions);
}
