/* Where requests go and how they are signed, and the corrections that a server may ask for. */
#include "tools/s3/client/s3_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define LABEL_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

static const char *after_scheme(const char *url)
{
	const char *mark = strstr(url, "://");

	return mark ? mark + 3 : url;
}

void s3_route_init(struct s3_route *r, const struct objstore_address *address)
{
	const char *bucket = after_scheme(address->url), *host = after_scheme(address->endpoint);
	int host_len = (int)strcspn(host, "/");

	*r = (struct s3_route){.tls = strncmp(address->endpoint, "http:", 5) != 0,
			       .origin_is_virtual = address->virtual_host};
	snprintf(r->bucket, sizeof r->bucket, "%.*s", (int)strcspn(bucket, "/"), bucket);
	snprintf(r->origin, sizeof r->origin, "%.*s", host_len, host);
	snprintf(r->path, sizeof r->path, "%s", host + host_len);
	snprintf(r->region, sizeof r->region, "%s", address->region);
	s3_route_expire(r, 0);
}

void s3_route_expire(struct s3_route *r, uint64_t now_ms)
{
	if (now_ms < r->direct_ms)
		return;
	r->virtual_host = r->origin_is_virtual;
	snprintf(r->host, sizeof r->host, "%s%s%s", r->virtual_host ? r->bucket : "",
		 r->virtual_host ? "." : "", r->origin);
}

static size_t name_len(const char *host)
{
	return *host == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":");
}

/* The last two labels of a name; all of a numeric address. */
static struct bytes domain(const char *host)
{
	size_t len = name_len(host), start = len;

	if (*host == '[' || strspn(host, "0123456789.") == len)
		return bytes_of(host, len);
	for (uint32_t dots = 0; start && (dots += host[start - 1] == '.') < 2;)
		start--;
	return bytes_of(host + start, len - start);
}

/* Requests carry data and a session token, so they stay in the endpoint's domain and scheme. */
static bool redirect(struct s3_route *r, const char *target)
{
	const char *host = after_scheme(target);
	size_t len = strcspn(host, "/?"), bucket_len = strlen(r->bucket), name;
	struct bytes from = domain(r->origin), to;
	char next[sizeof r->host];

	if (!len || len >= sizeof next ||
	    (host != target && strncmp(target, r->tls ? "https:" : "http:", r->tls ? 6 : 5) != 0))
		return false;
	snprintf(next, sizeof next, "%.*s", (int)len, host);
	name = strspn(next, LABEL_CHARS ".");
	if (next[name] &&
	    (next[name] != ':' || next[name + 1 + strspn(next + name + 1, "0123456789")]))
		return false;
	to = domain(next);
	if (from.len != to.len || strncasecmp(from.p, to.p, to.len) != 0 || !strcmp(next, r->host))
		return false;
	memcpy(r->host, next, sizeof next);
	r->virtual_host = !strncmp(next, r->bucket, bucket_len) && next[bucket_len] == '.';
	return true;
}

bool s3_route_correct(struct s3_route *r, const struct s3_hints *h)
{
	const size_t region_len = strspn(h->region, LABEL_CHARS);
	bool changed = false;

	if (h->skewed && h->server_time > 0 &&
	    llabs(h->server_time - time(NULL) - r->clock_offset_s) > 1) {
		r->clock_offset_s = h->server_time - time(NULL);
		changed = true;
	}
	if (region_len && !h->region[region_len] && region_len < sizeof r->region &&
	    strcmp(h->region, r->region) != 0) {
		memcpy(r->region, h->region, region_len + 1);
		changed = true;
	}
	return redirect(r, h->target) || changed;
}
