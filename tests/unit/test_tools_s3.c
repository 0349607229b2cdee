/* The S3 client against replies that a real server rarely gives, from a server on loopback. */
#include "engine/tier/bucket/bucket_reply.h"
#include "tools/s3/client/s3_int.h"

#include <arpa/inet.h>
#include <limits.h>
#include <microhttpd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#define ERROR(code) "<Error><Code>" code "</Code><Message>dummy-key</Message></Error>"
#define TIMEOUT_MS 30000u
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
	{GET, 206, "da", VS_ERR_TIER_DOWN},
	{GET, 200, "", VS_ERR_TIER_DOWN},
	{GET, 204, "", VS_ERR_TIER_DOWN},
	{GET, 416, "<html>", VS_ERR_TIER_DOWN},
	{GET, 416, ERROR("InvalidRange"), VS_ERR_NOENT},
	{GET, 404, "<html>", VS_ERR_TIER_REFUSED},
	{GET, 503, ERROR("NoSuchKey"), VS_ERR_TIER_DOWN},
	{GET, 403, ERROR("InvalidObjectState"), VS_ERR_TIER_REFUSED},
	{GET, 206, "too much data", VS_ERR_TIER_DOWN},
	{GET, 200, "the whole object", VS_ERR_TIER_DOWN},
	{GET, 200, ERROR("InternalError"), VS_ERR_TIER_DOWN},
	{GET, 404, ERROR("NoSuchKey"), VS_ERR_NOENT},
	{GET, 404, ERROR("NoSuchBucket"), VS_ERR_TIER_REFUSED},
	{GET, 400, ERROR("ThrottlingException"), VS_ERR_TIER_DOWN},
	{GET, 307, ERROR("TemporaryRedirect"), VS_ERR_TIER_DOWN},
	{GET, 301, ERROR("PermanentRedirect"), VS_ERR_TIER_REFUSED},
	{GET, 403, ERROR("AccessDenied"), VS_ERR_TIER_REFUSED},
	{GET, 502, "<html>Bad Gateway", VS_ERR_TIER_DOWN},
	{REMOVE, 404, ERROR("NoSuchKey"), VS_OK},
	{REMOVE, 403, ERROR("AccessDenied"), VS_ERR_TIER_REFUSED},
	{LIST, 200, LISTING(""), VS_OK},
	{LIST, 200, "<html></html>", VS_ERR_TIER_DOWN},
	{LIST, 200, "<ListBucketResult><Contents><Key>p/a</Key>", VS_ERR_TIER_DOWN},
	{LIST, 200, LISTING("<IsTruncated>true</IsTruncated>"), VS_ERR_TIER_DOWN},
};

struct answer {
	unsigned status;
	const char *body, *header, *value;
};

typedef struct answer server_fn(struct MHD_Connection *c, const char *method, const char *url);

static _Atomic size_t current;
static _Atomic(server_fn *) behaviour;
static _Atomic unsigned requests, port;
static struct MHD_Daemon *server;
static struct objstore *client;

static const char *header(struct MHD_Connection *c, const char *name)
{
	const char *value = MHD_lookup_connection_value(c, MHD_HEADER_KIND, name);

	return value ? value : "";
}

static enum MHD_Result reply(void *arg, struct MHD_Connection *c, const char *url,
			     const char *method, const char *version, const char *data, size_t *len,
			     void **seen)
{
	struct MHD_Response *response;
	enum MHD_Result result;
	struct answer a;

	(void)arg, (void)version, (void)data;
	if (!strstr(header(c, "Authorization"), "x-amz-security-token"))
		return MHD_NO;
	if (!*seen || *len) {
		*seen = c;
		*len = 0;
		return MHD_YES;
	}
	requests++;
	a = atomic_load(&behaviour)(c, method, url);
	response = MHD_create_response_from_buffer(strlen(a.body), strdup(a.body),
						   MHD_RESPMEM_MUST_FREE);
	if (a.header)
		MHD_add_response_header(response, a.header, a.value);
	result = MHD_queue_response(c, a.status, response);
	MHD_destroy_response(response);
	return result;
}

static int start_server(void **state)
{
	struct sockaddr_in loopback = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};

	(void)state;
	server = MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD, 0, NULL, NULL, reply, NULL,
				  MHD_OPTION_SOCK_ADDR, &loopback, MHD_OPTION_END);
	if (server)
		port = MHD_get_daemon_info(server, MHD_DAEMON_INFO_BIND_PORT)->port;
	return !server;
}

static int stop_server(void **state)
{
	(void)state;
	if (client)
		client->close(client);
	MHD_stop_daemon(server);
	return 0;
}

/* libcurl resolves every name below localhost to the loopback address by itself. */
static void connect_to(server_fn *fn, const char *host, const char *path)
{
	struct objstore_address address = {.url = "s3://b/p", .region = "test"};
	static const atomic_bool stop = false;

	if (client)
		client->close(client);
	behaviour = fn;
	requests = 0;
	snprintf(address.endpoint, sizeof address.endpoint, "http://%s:%u%s", host, port, path);
	assert_int_equal(s3_open(NULL, &address, TIMEOUT_MS, &stop, &client), VS_OK);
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

static struct answer by_row(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)c, (void)method, (void)url;
	return (struct answer){.status = rows[current].status, .body = rows[current].body};
}

static void replies_are_classified(void **state)
{
	(void)state;
	connect_to(by_row, "127.0.0.1", "");
	for (; current < sizeof rows / sizeof *rows; current++) {
		char why[OBJSTORE_WHY_MAX] = "";
		enum vs_err err = call(client, rows[current].call, why);

		if (err != rows[current].expected || strstr(why, "dummy"))
			fail_msg("row %zu: %s: %s", current, vs_err_name(err), why);
	}
}

/* Two reads succeed, with so many requests. */
static void expect_reads(unsigned count)
{
	char why[OBJSTORE_WHY_MAX] = "";

	for (int i = 0; i < 2; i++)
		if (call(client, GET, why))
			fail_msg("%s", why);
	assert_int_equal(requests, count);
}

static const struct answer content = {.status = 206, .body = "data"};
static const struct answer denied = {.status = 403, .body = ERROR("AccessDenied")};

static struct answer cut_beside_a_neighbour(struct MHD_Connection *c, const char *method,
					    const char *url)
{
	(void)c, (void)method;
	if (strstr(url, "/p/a"))
		return (struct answer){.status = 206, .body = "da"};
	return (struct answer){.status = 200,
			       .body = LISTING(
				       "<Contents><Key>p/a</Key><Size>5</Size></Contents>"
				       "<Contents><Key>p/a.check</Key><Size>1</Size></Contents>")};
}

static void the_size_of_another_object_proves_nothing(void **state)
{
	char why[OBJSTORE_WHY_MAX];

	(void)state;
	connect_to(cut_beside_a_neighbour, "127.0.0.1", "");
	assert_int_equal(call(client, GET, why), VS_ERR_TIER_DOWN);
}

static struct answer temporarily_moved(struct MHD_Connection *c, const char *method,
				       const char *url)
{
	static char location[64];

	(void)method;
	if (!strncmp(header(c, "Host"), "b.eu.", 5))
		return strcmp(url, "/p/a") ? denied : content;
	snprintf(location, sizeof location, "http://b.eu.s3.localhost:%u/p/a", port);
	return (struct answer){307, ERROR("TemporaryRedirect"), "Location", location};
}

static struct answer permanently_moved(struct MHD_Connection *c, const char *method,
				       const char *url)
{
	static char body[128];

	(void)method;
	if (!strncmp(header(c, "Host"), "eu.", 3))
		return !strcmp(url, "/b/p/a") && strstr(header(c, "Authorization"), "/eu-west-1/")
			       ? content
			       : denied;
	snprintf(body, sizeof body,
		 "<Error><Code>PermanentRedirect</Code><Endpoint>eu.s3.localhost:%u</Endpoint></"
		 "Error>",
		 port);
	return (struct answer){301, body, "x-amz-bucket-region", "eu-west-1"};
}

static void redirects_are_followed_within_the_domain(void **state)
{
	char why[OBJSTORE_WHY_MAX];

	(void)state;
	connect_to(temporarily_moved, "s3.localhost", "");
	expect_reads(4);
	connect_to(permanently_moved, "s3.localhost", "");
	expect_reads(3);
	connect_to(temporarily_moved, "other.localhost", "");
	assert_int_equal(call(client, GET, why), VS_ERR_TIER_DOWN);
	assert_int_equal(requests, 1);
}

static void a_redirect_expires(void **state)
{
	const struct objstore_address address = {.url = "s3://b/p",
						 .endpoint = "http://s3.localhost"};
	struct s3_route r;

	(void)state;
	s3_route_init(&r, &address);
	assert_true(s3_route_correct(&r, &(struct s3_hints){"b.eu.s3.localhost", "", false, 0}));
	r.direct_ms = 10;
	s3_route_expire(&r, 9);
	assert_string_equal(r.host, "b.eu.s3.localhost");
	s3_route_expire(&r, 10);
	assert_string_equal(r.host, "s3.localhost");
	assert_false(r.virtual_host);
}

/* This sends nothing. */
static void a_redirect_cannot_leave_the_scheme_or_the_domain(void **state)
{
	static const char *const targets[] = {"http://eu.example.test/",
					      "https://example.other/",
					      "https://badexample.test/",
					      "a@eu.example.test",
					      "eu.example.test:1@other.test",
					      "https:///",
					      "[::1]",
					      ""};
	const struct objstore_address address = {.url = "s3://b",
						 .endpoint = "https://s3.example.test"};
	struct s3_hints hints = {.region = "bad\r\nregion"};
	struct s3_route route;

	(void)state;
	s3_route_init(&route, &address);
	for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
		hints.target = targets[i];
		assert_false(s3_route_correct(&route, &hints));
	}
	hints.target = "https://eu.example.test/b/a";
	assert_true(s3_route_correct(&route, &hints));
}

static struct answer other_region(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)method;
	if (strstr(header(c, "Authorization"), "/eu-west-1/"))
		return strcmp(url, "/storage/v1/b/p/a") ? denied : content;
	return (struct answer){.status = 400,
			       .body = "<Error><Code>AuthorizationHeaderMalformed</Code>"
				       "<Region>eu-west-1</Region></Error>"};
}

static void the_region_is_learned_and_the_endpoint_may_have_a_path(void **state)
{
	(void)state;
	connect_to(other_region, "127.0.0.1", "/storage/v1");
	expect_reads(3);
}

static struct answer other_clock(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)method, (void)url;
	if (!strncmp(header(c, "x-amz-date"), "20130524T12", 11))
		return content;
	return (struct answer){403, ERROR("RequestTimeTooSkewed"), "Date",
			       "Fri, 24 May 2013 12:10:00 GMT"};
}

static void requests_follow_the_clock_of_the_server(void **state)
{
	(void)state;
	connect_to(other_clock, "127.0.0.1", "");
	expect_reads(3);
}

static struct answer unreadable(struct MHD_Connection *c, const char *method, const char *url)
{
	const char *prefix = MHD_lookup_connection_value(c, MHD_GET_ARGUMENT_KIND, "prefix");

	(void)method, (void)url;
	if (!prefix)
		return denied;
	return (struct answer){.status = 200,
			       .body = strcmp(prefix, "p/a")
					       ? LISTING("")
					       : LISTING("<Contents><Key>p/a</Key></Contents>")};
}

static void a_denied_read_of_an_unlisted_object_means_that_it_is_missing(void **state)
{
	char why[OBJSTORE_WHY_MAX], byte;

	(void)state;
	connect_to(unreadable, "127.0.0.1", "");
	assert_int_equal(client->get(client, "a", 0, &byte, 1, why), VS_ERR_TIER_REFUSED);
	assert_int_equal(client->get(client, "b", 0, &byte, 1, why), VS_ERR_NOENT);
}

static struct answer cut_short(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)method, (void)url;
	if (*header(c, "Range"))
		return (struct answer){206, "da", "Content-Range", "bytes 0-1/*"};
	return (struct answer){.status = 200,
			       .body = LISTING(
				       "<Contents><Key>p/a</Key><Size>3</Size></Contents>")};
}

static void a_short_reply_counts_only_if_the_listing_agrees(void **state)
{
	char why[OBJSTORE_WHY_MAX], buf[4];

	(void)state;
	connect_to(cut_short, "127.0.0.1", "");
	assert_int_equal(client->get(client, "a", 0, buf, 4, why), VS_ERR_NOENT);
	assert_int_equal(client->get(client, "a", 0, buf, 3, why), VS_ERR_TIER_DOWN);
	assert_int_equal(client->get(client, "a", 1, buf, 2, why), VS_ERR_TIER_DOWN);
}

#define PIECE 2000u

static struct answer piecewise(struct MHD_Connection *c, const char *method, const char *url)
{
	const size_t off = strtoul(header(c, "Range") + strlen("bytes="), NULL, 10);
	static char body[PIECE + 1];

	(void)method, (void)url;
	for (size_t i = 0; i < PIECE; i++)
		body[i] = (char)('a' + (off + i) % 23);
	return (struct answer){.status = 206, .body = body};
}

static void a_download_resumes_where_it_broke_off(void **state)
{
	char why[OBJSTORE_WHY_MAX], buf[3 * PIECE];

	(void)state;
	connect_to(piecewise, "127.0.0.1", "");
	assert_int_equal(client->get(client, "a", 5, buf, sizeof buf, why), VS_OK);
	assert_int_equal(requests, 3);
	for (size_t i = 0; i < sizeof buf; i++)
		assert_int_equal(buf[i], 'a' + (5 + i) % 23);
}

static atomic_bool silent;

/* It would answer shortly before the timeout. */
static struct answer hesitant(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)c, (void)method, (void)url;
	for (uint32_t ms = 0; silent && ms < TIMEOUT_MS * 3 / 4; ms += 100)
		usleep(100000);
	return content;
}

static void a_silent_connection_is_abandoned_before_the_timeout(void **state)
{
	char why[OBJSTORE_WHY_MAX];

	(void)state;
	connect_to(hesitant, "127.0.0.1", "");
	expect_reads(2);
	silent = true;
	assert_int_equal(call(client, GET, why), VS_ERR_TIER_DOWN);
	silent = false;
	expect_reads(5);
}

static struct answer careless(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)c, (void)method, (void)url;
	return (struct answer){200, "", "ETag", "\"0123456789abcdef0123456789abcdef\""};
}

static struct answer encrypting(struct MHD_Connection *c, const char *method, const char *url)
{
	if (strcmp(header(c, "Content-MD5"), "jXd/OF09/siBXSD3SWAm3A==") != 0)
		return (struct answer){.status = 400, .body = ERROR("BadDigest")};
	return careless(c, method, url);
}

static void an_opaque_etag_is_trusted_only_if_the_server_checks_md5(void **state)
{
	char why[OBJSTORE_WHY_MAX];
	bool confirmed;

	(void)state;
	for (int checks = 0; checks < 2; checks++) {
		connect_to(checks ? encrypting : careless, "127.0.0.1", "");
		for (int i = 0; i < 2; i++) {
			assert_int_equal(client->put(client, "a", bytes_of("data", 4), &confirmed,
						     why),
					 VS_OK);
			assert_int_equal(confirmed, checks);
		}
		assert_int_equal(requests,
				 checks ? 3 : 4); /* a test object that was stored is removed */
	}
}

static struct answer versioning(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)c, (void)method, (void)url;
	return (struct answer){200, "", "x-amz-version-id",
			       requests > 1 ? "3HL4kqtJlcpXroDTDmJ" : "null"};
}

static void a_versioned_bucket_is_noticed(void **state)
{
	char why[OBJSTORE_WHY_MAX];

	(void)state;
	connect_to(versioning, "127.0.0.1", "");
	for (int i = 0; i < 2; i++) {
		assert_int_equal(call(client, PUT, why), VS_OK);
		assert_int_equal(client->versioned, i);
	}
}

/* The example "GET Object" of Signature Version 4 in the S3 API reference. */
static void the_signature_is_that_of_the_reference(void **state)
{
	static const char empty[] =
		"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
	static const struct s3_credentials credentials = {
		.key = "EXAMPLE", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
	const struct s3_header headers[] = {{"content-md5", ""},
					    {"host", "examplebucket.s3.amazonaws.com"},
					    {"range", "bytes=0-9"},
					    {"x-amz-content-sha256", empty},
					    {"x-amz-date", "20130524T000000Z"},
					    {NULL, NULL}};
	const struct s3_message m = {"GET", "/test.txt",        "",         headers,
				     empty, "20130524T000000Z", "us-east-1"};
	char out[S3_AUTHORIZATION_MAX];

	(void)state;
	assert_true(s3_sign(&m, &credentials, out));
	assert_non_null(
		strstr(out, "=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
}

static char config_path[PATH_MAX];

static void the_config_file_gives_the_region_and_credentials(void **state)
{
	static struct s3_credentials c;
	char region[64], path[64], why[OBJSTORE_WHY_MAX];
	FILE *file = fopen(config_path, "w");

	(void)state;
	assert_non_null(file);
	fputs("\xef\xbb\xbf[default]\r\nregion=one\n[profile p]\nregion = "
	      "two # a comment\naws_access_key_id=k\n"
	      "aws_secret_access_key=s\n[p]\nregion=three\n"
	      "[profile colons]\naws_access_key_id: k\naws_secret_access_key : s=\n"
	      "ca_bundle = ~/a:b\n[profile role]\nrole_arn = arn:aws:iam::1:role/r\n"
	      "[profile \"a b\"]\naws_access_key_id=k\ns3 =\n  aws_access_key_id=nested\n"
	      "aws_secret_access_key=s\n",
	      file);
	assert_int_equal(fclose(file), 0);
	s3_default_region(region, sizeof region);
	assert_string_equal(region, "one");
	setenv("AWS_DEFAULT_PROFILE", "p", 1);
	s3_default_region(region, sizeof region);
	assert_string_equal(region, "two");
	setenv("AWS_REGION", "four", 1);
	s3_default_region(region, sizeof region);
	assert_string_equal(region, "four");
	unsetenv("AWS_ACCESS_KEY_ID");
	unsetenv("AWS_SECRET_ACCESS_KEY");
	assert_int_equal(s3_credentials(&c, why), VS_OK);
	assert_true(!strcmp(c.key, "k") && !strcmp(c.secret, "s") && !*c.token);
	assert_false(s3_ca_file(path, sizeof path));
	setenv("AWS_PROFILE", "colons", 1);
	assert_int_equal(s3_credentials(&c, why), VS_OK);
	assert_string_equal(c.secret, "s=");
	assert_true(s3_ca_file(path, sizeof path));
	assert_string_equal(path, "/nonexistent/a:b");
	setenv("AWS_PROFILE", "a b", 1);
	assert_int_equal(s3_credentials(&c, why), VS_OK);
	assert_true(!strcmp(c.key, "k") && !strcmp(c.secret, "s"));
	setenv("AWS_PROFILE", "role", 1);
	assert_int_equal(s3_credentials(&c, why), VS_ERR_TIER_REFUSED);
	assert_non_null(strstr(why, "role_arn"));
	file = fopen(config_path, "w");
	assert_int_equal(fwrite("\xff\xfe[\0", 4, 1, file), 1);
	assert_int_equal(fclose(file), 0);
	assert_int_equal(s3_credentials(&c, why), VS_ERR_TIER_REFUSED);
	assert_non_null(strstr(why, "UTF-16"));
	setenv("AWS_ACCESS_KEY_ID", "key\r", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "secret\r", 1);
	assert_int_equal(s3_credentials(&c, why), VS_OK);
	assert_true(!strcmp(c.key, "key") && !strcmp(c.secret, "secret"));
	assert_int_equal(remove(config_path), 0);
}

static struct answer is_full(struct MHD_Connection *c, const char *method, const char *url)
{
	(void)c, (void)method, (void)url;
	return (struct answer){403, ERROR("QuotaExceeded"), NULL, NULL};
}

static void a_local_shortage_is_not_blamed_on_the_server(void **state)
{
	char why[OBJSTORE_WHY_MAX];
	struct rlimit usual;
	enum vs_err err;

	(void)state;
	connect_to(is_full, "127.0.0.1", "");
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, usual.rlim_max}), 0);
	err = call(client, GET, why);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
	assert_int_equal(err, VS_ERR_TIER_DOWN);
	assert_non_null(strstr(why, "too many open files"));
}

static void a_test_upload_finds_a_full_bucket(void **state)
{
	const char *cause = NULL;

	(void)state;
	connect_to(is_full, "127.0.0.1", "");
	assert_int_equal(s3_try_upload(client, "probe", false, &cause), S3_UPLOAD_REFUSED);
	assert_string_equal(cause, BUCKET_FULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(replies_are_classified),
		cmocka_unit_test(the_size_of_another_object_proves_nothing),
		cmocka_unit_test(redirects_are_followed_within_the_domain),
		cmocka_unit_test(a_redirect_expires),
		cmocka_unit_test(a_redirect_cannot_leave_the_scheme_or_the_domain),
		cmocka_unit_test(the_region_is_learned_and_the_endpoint_may_have_a_path),
		cmocka_unit_test(requests_follow_the_clock_of_the_server),
		cmocka_unit_test(a_denied_read_of_an_unlisted_object_means_that_it_is_missing),
		cmocka_unit_test(an_opaque_etag_is_trusted_only_if_the_server_checks_md5),
		cmocka_unit_test(a_short_reply_counts_only_if_the_listing_agrees),
		cmocka_unit_test(a_download_resumes_where_it_broke_off),
		cmocka_unit_test(a_silent_connection_is_abandoned_before_the_timeout),
		cmocka_unit_test(a_versioned_bucket_is_noticed),
		cmocka_unit_test(the_signature_is_that_of_the_reference),
		cmocka_unit_test(a_local_shortage_is_not_blamed_on_the_server),
		cmocka_unit_test(a_test_upload_finds_a_full_bucket),
		cmocka_unit_test(
			the_config_file_gives_the_region_and_credentials), /* last: it changes the
									      environment */
	};
	const char *tmp = getenv("TMPDIR");

	snprintf(config_path, sizeof config_path, "%s/aws-config.%d", tmp ? tmp : "/tmp",
		 (int)getpid());
	setenv("AWS_CONFIG_FILE", config_path, 1);
	setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null", 1);
	setenv("HOME", "/nonexistent", 1);
	unsetenv("AWS_CA_BUNDLE");
	unsetenv("AWS_PROFILE");
	unsetenv("AWS_DEFAULT_PROFILE");
	unsetenv("AWS_REGION");
	unsetenv("AWS_DEFAULT_REGION");
	setenv("AWS_ACCESS_KEY_ID", "dummy-key", 1);
	setenv("AWS_SECRET_ACCESS_KEY", "dummy-secret", 1);
	setenv("AWS_SESSION_TOKEN", "dummy-token", 1);
	setenv("no_proxy", "*", 1);
	return cmocka_run_group_tests(tests, start_server, stop_server);
}
