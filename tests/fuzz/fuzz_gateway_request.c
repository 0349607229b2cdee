/*
 * fuzz_gateway_request: an S3 request, as far as no file system is needed.  The input is the
 * method, the URI and the headers on a line each, an empty line, and the body.  The signature is
 * computed, but a wrong one does not stop anything.
 */
#include "engine/base/assert.h"
#include "tools/s3/server/payload.h"
#include "tools/s3/server/route.h"

#include <stdlib.h>

#define NOW_S 1369353600 /* 20130524T000000Z */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* The content must not depend on the pieces in which the body arrives. */
static enum fault read_body(const struct request *r, const struct auth *auth, struct bytes body,
			    size_t piece_len, struct digest *digest)
{
	static const struct payload_rules rules = {.max_len = 4096,
						   .too_long = FAULT_TOO_LARGE,
						   .is_content = true,
						   .needs_length = true,
						   .kind = SUM_NONE};
	struct payload p;
	enum fault fault = payload_init(&p, r, auth, &rules);

	for (size_t at = 0; at < body.len && !fault; at += piece_len) {
		struct bytes in = {(const char *)body.p + at,
				   body.len - at < piece_len ? body.len - at : piece_len};
		struct bytes content;

		while (in.len && !fault)
			fault = payload_next(&p, &in, &content);
	}
	if (!fault)
		fault = payload_end(&p, digest);
	payload_fini(&p);
	return fault;
}

static void read_values(struct request *r)
{
	const char *bucket, *key;
	uint64_t off, len;

	for (uint32_t n = 0; n < r->header_count; n++) {
		if (request_range(r->header[n].value, 1000, n % 2, &off, &len) == RANGE_OK)
			vs_assert(len && off + len <= 1000);
		(void)meta_etag_listed(r->header[n].value, "\"0123\"");
		(void)text_parse_time(r->header[n].value, &(int64_t){0});
	}
	if (request_header(r, "x-amz-copy-source") &&
	    !request_copy_source(r, &bucket, &key, &(const char *){NULL}))
		vs_assert(!strchr(bucket, '/') && *key);
	if (!path_check_key(bytes_text(r->key)))
		vs_assert(!strstr(r->key, "/../") && strncmp(r->key, "../", 3) != 0);
}

static void serve(struct request *r, struct bytes body)
{
	struct digest whole = {.parts = 0}, pieces = whole;
	const struct route *route;
	const char *culprit;
	struct auth auth;

	if (r->fault || auth_parse(r, &auth) || auth_check_time(&auth, NOW_S))
		return;
	(void)auth_verify(&auth, r, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY");
	request_hoist(r);
	(void)route_find(r, &route, &culprit);
	read_values(r);
	vs_assert(read_body(r, &auth, body, body.len + 1, &whole) ==
		  read_body(r, &auth, body, 3, &pieces));
	vs_assert(!memcmp(whole.md5, pieces.md5, sizeof whole.md5));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct request r;
	char *text = calloc(1, len + 1), *rest = text, *method, *line;

	vs_assert(text);
	memcpy(text, data, len);
	method = strsep(&rest, "\n");
	request_init(&r, rest ? strsep(&rest, "\n") : "");
	while ((line = strsep(&rest, "\n")) && *line) {
		const char *name = strsep(&line, ":");

		request_add_header(&r, name, line ? line : "");
	}
	request_locate(&r, method, "localhost");
	serve(&r, rest ? bytes_of(rest, len - (size_t)(rest - text)) : bytes_text(""));
	free(text);
	return 0;
}
