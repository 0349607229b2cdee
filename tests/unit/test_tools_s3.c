/* The S3 client against replies that a real server rarely gives, from a server on loopback. */
#include "tools/s3/s3.h"

#include <arpa/inet.h>
#include <microhttpd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define ERROR(code) "<Error><Code>" code "</Code><Message>dummy-key</Message></Error>"
#define LISTING(body) "<ListBucketResult>" body "</ListBucketResult>"

enum call { PUT, GET, REMOVE, LIST };

static const struct row {
	enum call call;
	unsigned status;
	const char *body;
	enum vs_err expected;
} rows[] = {
	{PUT, 200, "", VS_OK},
	{PUT, 200, " \n<?xml version=\"1.0\"?>" ERROR("InternalError"), VS_ERR_TIER_DOWN},
	{PUT, 503, ERROR("SlowDown"), VS_ERR_TIER_DOWN},
	{PUT, 400, ERROR("BadDigest"), VS_ERR_TIER_DOWN},
	{PUT, 400, ERROR("EntityTooLarge"), VS_ERR_TIER_REFUSED},
	{GET, 206, "data", VS_OK},
	{GET, 206, "da", VS_ERR_NOENT},
	{GET, 206, "too much data", VS_ERR_TIER_DOWN},
	{GET, 200, "the whole object", VS_ERR_TIER_DOWN},
	{GET, 200, ERROR("InternalError"), VS_ERR_TIER_DOWN},
	{GET, 404, ERROR("NoSuchKey"), VS_ERR_NOENT},
	{GET, 404, ERROR("NoSuchBucket"), VS_ERR_TIER_REFUSED},
	{GET, 502, "<html>Bad Gateway", VS_ERR_TIER_DOWN},
	{REMOVE, 404, ERROR("NoSuchKey"), VS_OK},
	{REMOVE, 403, ERROR("AccessDenied"), VS_ERR_TIER_REFUSED},
	{LIST, 200, LISTING(""), VS_OK},
	{LIST, 200, "<html></html>", VS_ERR_TIER_DOWN},
	{LIST, 200, "<ListBucketResult><Contents><Key>p/a</Key>", VS_ERR_TIER_DOWN},
	{LIST, 200, LISTING("<IsTruncated>true</IsTruncated>"), VS_ERR_TIER_DOWN},
};

static _Atomic size_t current;

static enum MHD_Result reply(void *arg, struct MHD_Connection *c, const char *url,
			     const char *method, const char *version, const char *data, size_t *len,
			     void **seen)
{
	const char *signature = MHD_lookup_connection_value(c, MHD_HEADER_KIND, "Authorization");
	const struct row *row = &rows[current];
	struct MHD_Response *response;
	enum MHD_Result result;

	(void)arg, (void)url, (void)method, (void)version, (void)data;
	if (!signature || !strstr(signature, "x-amz-security-token"))
		return MHD_NO;
	if (!*seen || *len) {
		*seen = c;
		*len = 0;
		return MHD_YES;
	}
	response = MHD_create_response_from_buffer(strlen(row->body), strdup(row->body),
						   MHD_RESPMEM_MUST_FREE);
	result = MHD_queue_response(c, row->status, response);
	MHD_destroy_response(response);
	return result;
}

static void no_key(void *arg, const char *name, uint64_t len)
{
	(void)arg, (void)len;
	fail_msg("%s came from an invalid listing", name);
}

static enum vs_err call(struct objstore *o, enum call which, char *why)
{
	bool confirmed = true;
	char buf[4];
	enum vs_err err;

	if (which == GET)
		return o->get(o, "a", 1, buf, sizeof buf, why);
	if (which == REMOVE)
		return o->remove(o, "a", why);
	if (which == LIST)
		return o->list(o, &(struct objstore_listing){.prefix = "", .each = no_key}, why);
	err = o->put(o, "a", bytes_of("data", 4), &confirmed, why);
	assert_false(confirmed); /* there is no ETag */
	return err;
}

static void replies_are_classified(void **state)
{
	struct sockaddr_in loopback = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	struct MHD_Daemon *server =
		MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD, 0, NULL, NULL, reply, NULL,
				 MHD_OPTION_SOCK_ADDR, &loopback, MHD_OPTION_END);
	struct objstore_address address = {.url = "s3://b/p", .region = "test"};
	const atomic_bool stop = false;
	struct objstore *o;

	(void)state;
	assert_non_null(server);
	snprintf(address.endpoint, sizeof address.endpoint, "http://127.0.0.1:%u",
		 (unsigned)MHD_get_daemon_info(server, MHD_DAEMON_INFO_BIND_PORT)->port);
	assert_int_equal(s3_open(NULL, &address, 60000, &stop, &o), VS_OK);
	for (; current < sizeof rows / sizeof *rows; current++) {
		char why[OBJSTORE_WHY_MAX] = "";
		enum vs_err err = call(o, rows[current].call, why);

		if (err != rows[current].expected || strstr(why, "dummy"))
			fail_msg("row %zu: %s: %s", current, vs_err_name(err), why);
	}
	o->close(o);
	MHD_stop_daemon(server);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(replies_are_classified)};

	setenv("AWS_ACCESS_KEY_ID", "dummy-key", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "dummy-secret", 1);
	setenv("AWS_SESSION_TOKEN", "dummy-token", 1);
	setenv("no_proxy", "*", 1);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
