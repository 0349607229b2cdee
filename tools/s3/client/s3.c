/*
 * Paths and queries are built in the canonical form that the signature needs.  An upload is
 * protected by a signed Content-MD5, which the server checks, in place of a payload hash.
 *
 * A silent connection is abandoned long before the timeout, so that the caller can try a new one.
 * That idle timeout grows after each such failure, and follows the server's delays after a success.
 */
#include "engine/base/array.h"
#include "engine/base/clock.h"
#include "engine/base/lack.h"
#include "engine/base/thread.h"
#include "engine/tier/bucket/bucket_reply.h"
#include "tools/s3/client/s3_int.h"

#include <curl/curl.h>
#include <limits.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <openssl/evp.h>
#include <openssl/x509_vfy.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define IDLE_HANDLES 16u
#define REPLY_MAX (4u << 20)
#define URL_MAX (3 * (OBJSTORE_TOKEN_MAX + 3 * OBJSTORE_URL_MAX))
#define TRANSFER_BUFFER (256L << 10)
#define REUSE_S 25L
#define MD5_LEN 16u
#define CORRECTIONS_MAX 3u /* of one request: the host, the region and the time */
#define IDLE_DIVISOR 6u    /* of the timeout */
#define IDLE_MIN_MS 1000u
#define UNSENT_BYTES (128 << 10)
/* A server or proxy may have acknowledged so much of an upload, and still be reading it. */
#define UNREAD_BYTES (256u << 10)
#define UNREAD_BYTES_PER_MS 64u
#define PAYLOAD_HASH "UNSIGNED-PAYLOAD"

enum md5_check { MD5_UNKNOWN, MD5_CHECKED, MD5_IGNORED };

struct s3 {
	struct objstore base;
	char prefix[OBJSTORE_URL_MAX + 1]; /* empty, or ends with a slash */
	_Atomic enum md5_check md5_check;  /* what the server does with Content-MD5 */
	uint32_t timeout_ms;
	_Atomic uint64_t idle_timeout_ms[2]; /* without a body, and with one; 0: no reply yet */
	_Atomic int64_t overdue_certificate_s, clock_ahead_s;
	const atomic_bool *stop;
	struct mutex mutex;
	struct s3_route route GUARDED_BY(mutex);
	CURL *idle[IDLE_HANDLES] GUARDED_BY(mutex); /* each keeps its connection open */
	uint32_t idle_count GUARDED_BY(mutex);
};

struct request {
	struct s3 *s3;
	const char *method;
	bool listing;
	char target[URL_MAX]; /* the query of a listing, or else the object's key; encoded */
	char query[3 * S3_VERSION_MAX + 16]; /* of an object; encoded */
	char md5[2 * MD5_LEN], range[32];    /* headers, or empty */
	struct bytes body;                   /* to send */
	size_t sent;
	struct writer data; /* for a partial reply */
	char *text;         /* any other reply; the caller frees it */
	size_t text_len, text_cap;
	CURL *curl;
	curl_socket_t socket;
	long status;
	long verify_result; /* of the server's certificate: an X509_V_ code */
	uint64_t idle_timeout_ms, heard_ms, longest_silence_ms;
	curl_off_t up, down; /* bytes so far */
	uint32_t segments;   /* of TCP */
	char content_range[64], expiration[16];
	char etag[2 * MD5_LEN + 4], version[S3_VERSION_MAX], region[64], date[64],
		location[S3_HOST_MAX];
	struct s3_reply reply;
};

static enum vs_err __attribute__((format(printf, 3, 4)))
fail(enum vs_err err, char *why, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(why, OBJSTORE_WHY_MAX, format, ap);
	va_end(ap);
	return err;
}

/* Append text, percent-encoded except for the unreserved characters and `keep`. */
static void append_to(char *out, size_t cap, const char *text, const char *keep)
{
	size_t len = strlen(out);

	for (; *text; text++) {
		unsigned char c = (unsigned char)*text;
		bool plain = sigv4_is_unreserved(c) || strchr(keep, c);

		vs_assert(len + 4 < cap);
		len += (size_t)snprintf(out + len, 4, plain ? "%c" : "%%%02X", c);
	}
}

static void append(struct request *r, const char *text, const char *keep)
{
	append_to(r->target, sizeof r->target, text, keep);
}

/* version NULL: the current one. */
static void name_version(struct request *r, const char *version)
{
	append_to(r->query, sizeof r->query, version ? "versionId=" : "", "=");
	append_to(r->query, sizeof r->query, version ? version : "", "");
}

/* name NULL: the bucket itself. */
static void request_init(struct request *r, struct objstore *o, const char *method,
			 const char *name)
{
	*r = (struct request){.s3 = (struct s3 *)o, .method = method, .listing = !name};
	if (name) {
		append(r, r->s3->prefix, "/");
		append(r, name, "/");
	}
}

/* --- callbacks of libcurl --- */

static size_t send_body(char *buf, size_t size, size_t count, void *arg)
{
	struct request *r = arg;
	size_t len = r->body.len - r->sent < size * count ? r->body.len - r->sent : size * count;

	memcpy(buf, (const char *)r->body.p + r->sent, len);
	r->sent += len;
	return len;
}

static int rewind_body(void *arg, curl_off_t off, int origin)
{
	struct request *r = arg;

	r->sent = 0;
	r->up = 0;
	return off || origin != SEEK_SET ? CURL_SEEKFUNC_CANTSEEK : CURL_SEEKFUNC_OK;
}

static size_t receive(char *buf, size_t size, size_t count, void *arg)
{
	struct request *r = arg;
	size_t len = size * count;

	curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &r->status);
	if (r->status == 206 && r->data.cap) {
		writer_bytes(&r->data, buf, len);
		return r->data.bad ? 0 : len;
	}
	if (r->text_len + len > REPLY_MAX + r->data.cap)
		return 0;
	if (!array_reserve(r->text, r->text_cap, r->text_len + len + 1))
		return 0;
	memcpy(r->text + r->text_len, buf, len);
	r->text_len += len;
	return len;
}

/*
 * Whether the connection has carried data in the request's direction since the last call.  On a
 * slow line, libcurl's counts stand still for seconds: they move by whole buffers and TLS records.
 */
static bool has_carried_data(struct request *r)
{
	const uint32_t before = r->segments;
	struct tcp_info info = {0};
	socklen_t len = sizeof info;

	if (!getsockopt(r->socket, IPPROTO_TCP, TCP_INFO, &info, &len))
		r->segments = r->body.len ? info.tcpi_delivered : info.tcpi_data_segs_in;
	return r->segments != before;
}

static uint64_t reading_ms(const struct request *r)
{
	return (r->up < UNREAD_BYTES ? (uint64_t)r->up : UNREAD_BYTES) / UNREAD_BYTES_PER_MS;
}

/* Called at least once a second.  A result other than 0 ends the request. */
static int watch_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
			  curl_off_t up)
{
	struct request *r = arg;
	const uint64_t now = clock_mono_ms();
	const bool moved = has_carried_data(r) || (r->body.len ? up != r->up : down != r->down);

	(void)down_total;
	(void)up_total;
	if (now - r->heard_ms > r->longest_silence_ms)
		r->longest_silence_ms = now - r->heard_ms;
	if (moved)
		r->heard_ms = now;
	if (moved && r->sent >= OBJSTORE_BULK_BYTES)
		r->s3->base.sent++;
	if (moved && r->data.cap >= OBJSTORE_BULK_BYTES && r->status / 100 == 2)
		r->s3->base.received++;
	r->up = up;
	r->down = down;
	return *r->s3->stop || now - r->heard_ms >= r->idle_timeout_ms + reading_ms(r);
}

/* Megabytes in the kernel's send buffer would make a slow upload look like a silent one. */
static int limit_unsent(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	const int bytes = UNSENT_BYTES;

	(void)purpose;
	((struct request *)arg)->socket = fd;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
	return CURL_SOCKOPT_OK;
}

/* libcurl shows the TLS session only while a transfer runs. */
static size_t see_header(const char *line, size_t size, size_t count, void *arg)
{
	const struct request *r = arg;

	if (r->listing && size * count > strlen("HTTP/") && !memcmp(line, "HTTP/", strlen("HTTP/")))
		r->s3->overdue_certificate_s = s3_chain_overdue_s(r->curl);
	return size * count;
}

/* --- one request --- */

static CURL *take_idle_handle(struct s3 *s)
{
	CURL *curl;

	mutex_lock(&s->mutex);
	curl = s->idle_count ? s->idle[--s->idle_count] : NULL;
	mutex_unlock(&s->mutex);
	return curl;
}

static CURL *take_handle(struct s3 *s)
{
	CURL *curl = take_idle_handle(s);

	return curl ? curl : curl_easy_init();
}

static void close_idle_handles(struct s3 *s)
{
	for (CURL *curl; (curl = take_idle_handle(s));)
		curl_easy_cleanup(curl);
}

static void give_handle(struct s3 *s, CURL *curl)
{
	curl_easy_reset(curl);
	mutex_lock(&s->mutex);
	if (s->idle_count < IDLE_HANDLES) {
		s->idle[s->idle_count++] = curl;
		curl = NULL;
	}
	mutex_unlock(&s->mutex);
	curl_easy_cleanup(curl);
}

static bool add_header(struct curl_slist **list, const char *name, const char *value)
{
	char line[S3_TOKEN_MAX + 32];
	struct curl_slist *longer;

	snprintf(line, sizeof line, "%s: %s", name, value);
	longer = *value ? curl_slist_append(*list, line) : *list;
	*list = longer ? longer : *list;
	return longer || !*value;
}

/*
 * An old connection, address or TLS session would hide what the next start meets: another server
 * under that name, a firewall, or a certificate that no longer verifies.
 */
static void limit_reuse(CURL *c)
{
	curl_easy_setopt(c, CURLOPT_MAXLIFETIME_CONN, REUSE_S);
	curl_easy_setopt(c, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
	curl_easy_setopt(c, CURLOPT_CA_CACHE_TIMEOUT, REUSE_S);
	curl_easy_setopt(c, CURLOPT_SSL_SESSIONID_CACHE, 0L);
}

static const char *certificate_advice(long verify_result)
{
	if (verify_result == X509_V_ERR_CERT_HAS_EXPIRED)
		return ": it or its CA has expired; renew it, or check this node's clock";
	if (verify_result == X509_V_ERR_CERT_NOT_YET_VALID)
		return ": it or its CA is not valid yet; check this node's clock";
	return "; check the host name, or set AWS_CA_BUNDLE";
}

/* Set the URL and build the signed headers, which the caller frees.  False: out of memory. */
static bool prepare(struct request *r, const struct s3_route *route,
		    const struct s3_credentials *credentials, struct curl_slist **list)
{
	char path[URL_MAX + 3 * OBJSTORE_URL_MAX], url[sizeof path + S3_HOST_MAX + URL_MAX + 16];
	char date[32], authorization[S3_AUTHORIZATION_MAX];
	const struct s3_header headers[] = {{"content-md5", r->md5},
					    {"host", route->host},
					    {"range", r->range},
					    {"x-amz-content-sha256", PAYLOAD_HASH},
					    {"x-amz-date", date},
					    {"x-amz-security-token", credentials->token},
					    {NULL, NULL}};
	const struct s3_message m = {r->method,    path,         r->listing ? r->target : r->query,
				     headers,      PAYLOAD_HASH, date,
				     route->region};
	const time_t now = time(NULL) + route->clock_offset_s;
	struct tm tm;

	if (!gmtime_r(&now, &tm) || !strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", &tm))
		return false;
	snprintf(path, sizeof path, "%s/%s%s%s", route->path,
		 route->virtual_host ? "" : route->bucket,
		 route->virtual_host || r->listing ? "" : "/", r->listing ? "" : r->target);
	snprintf(url, sizeof url, "%s://%s%s%s%s", route->tls ? "https" : "http", route->host, path,
		 *m.query ? "?" : "", m.query);
	for (const struct s3_header *h = headers; h->name; h++)
		if (!add_header(list, h->name, h->value))
			return false;
	limit_reuse(r->curl);
	return s3_sign(&m, credentials, authorization) &&
	       add_header(list, "Authorization", authorization) &&
	       !curl_easy_setopt(r->curl, CURLOPT_URL, url);
}

static bool configure(struct request *r, struct curl_slist *headers)
{
	char ca_file[2 * PATH_MAX];
	CURL *c = r->curl;

	curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(c, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(c, CURLOPT_NOBODY, (long)!strcmp(r->method, "HEAD"));
	curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, (long)r->s3->timeout_ms);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_LIMIT, r->body.len ? 0L : 256L);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_TIME, ((long)r->s3->timeout_ms + 999) / 1000);
	curl_easy_setopt(c, CURLOPT_NOPROGRESS, 0L);
	curl_easy_setopt(c, CURLOPT_XFERINFOFUNCTION, watch_progress);
	curl_easy_setopt(c, CURLOPT_XFERINFODATA, r);
	curl_easy_setopt(c, CURLOPT_SOCKOPTFUNCTION, limit_unsent);
	curl_easy_setopt(c, CURLOPT_SOCKOPTDATA, r);
	curl_easy_setopt(c, CURLOPT_BUFFERSIZE, TRANSFER_BUFFER);
	curl_easy_setopt(c, CURLOPT_HEADERFUNCTION, see_header);
	curl_easy_setopt(c, CURLOPT_HEADERDATA, r);
	curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, receive);
	curl_easy_setopt(c, CURLOPT_WRITEDATA, r);
	if (r->body.len) {
		curl_easy_setopt(c, CURLOPT_UPLOAD, 1L);
		curl_easy_setopt(c, CURLOPT_UPLOAD_BUFFERSIZE, TRANSFER_BUFFER);
		curl_easy_setopt(c, CURLOPT_INFILESIZE_LARGE, (curl_off_t)r->body.len);
		curl_easy_setopt(c, CURLOPT_READFUNCTION, send_body);
		curl_easy_setopt(c, CURLOPT_READDATA, r);
		curl_easy_setopt(c, CURLOPT_SEEKFUNCTION, rewind_body);
		curl_easy_setopt(c, CURLOPT_SEEKDATA, r);
	}
	/* These copy a string and can fail. */
	return !curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https") &&
	       !curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, r->method) &&
	       (!s3_ca_file(ca_file, sizeof ca_file) ||
		(!curl_easy_setopt(c, CURLOPT_CAINFO, ca_file) &&
		 !curl_easy_setopt(c, CURLOPT_CAPATH, (char *)NULL)));
}

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* CURLE_ABORTED_BY_CALLBACK: the connection was silent, or the client is stopping. */
static CURLcode transfer(struct request *r)
{
	struct s3 *s = r->s3;
	_Atomic uint64_t *idle_timeout_ms = &s->idle_timeout_ms[r->body.len != 0];
	const uint64_t least_ms = larger(s->timeout_ms / IDLE_DIVISOR, IDLE_MIN_MS);
	CURLcode code;

	r->idle_timeout_ms = *idle_timeout_ms;
	if (!r->idle_timeout_ms || r->idle_timeout_ms > s->timeout_ms)
		r->idle_timeout_ms = s->timeout_ms;
	if (curl_easy_getinfo(r->curl, CURLINFO_ACTIVESOCKET, &r->socket))
		r->socket = CURL_SOCKET_BAD;
	r->up = r->down = 0;
	r->longest_silence_ms = 0;
	r->heard_ms = clock_mono_ms();
	code = curl_easy_perform(r->curl);
	if (code == CURLE_ABORTED_BY_CALLBACK) {
		*idle_timeout_ms = 4 * r->idle_timeout_ms;
		close_idle_handles(s); /* a router that forgot one connection forgot them all */
	} else if (!code) {
		*idle_timeout_ms = larger(least_ms, larger(2 * r->longest_silence_ms,
							   *idle_timeout_ms * 3 / 4));
	}
	return code;
}

static enum vs_err classify(const struct request *r, char *why)
{
	const struct bucket_reply *row;

	if (r->status / 100 == 2 && !r->reply.is_error)
		return VS_OK;
	row = bucket_reply_find((uint32_t)r->status, r->reply.code);
	return fail(row->err, why, "%s (%s: HTTP %ld%s%s)", row->text, r->method, r->status,
		    *r->reply.code ? " " : "", r->reply.code);
}

static void get_header(const struct request *r, const char *name, char *out, size_t cap)
{
	struct curl_header *h;

	snprintf(out, cap, "%s",
		 curl_easy_header(r->curl, name, 0, CURLH_HEADER, -1, &h) ? "" : h->value);
}

static enum vs_err attempt(struct request *r, const struct s3_route *route, char *why)
{
	struct s3_credentials credentials = {.key = ""};
	CURLcode code = CURLE_OUT_OF_MEMORY;
	struct curl_slist *headers = NULL;
	enum vs_err err = s3_credentials(&credentials, why);

	r->status = 0;
	r->sent = r->text_len = 0;
	r->reply = (struct s3_reply){.valid = false};
	if (err)
		return err;
	r->curl = take_handle(r->s3);
	if (r->curl && prepare(r, route, &credentials, &headers) && configure(r, headers) &&
	    s3_proxy_configure(r->curl, route)) {
		code = transfer(r);
		curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &r->status);
		curl_easy_getinfo(r->curl, CURLINFO_SSL_VERIFYRESULT, &r->verify_result);
		get_header(r, "ETag", r->etag, sizeof r->etag);
		get_header(r, "x-amz-version-id", r->version, sizeof r->version);
		get_header(r, "x-amz-bucket-region", r->region, sizeof r->region);
		get_header(r, "Content-Range", r->content_range, sizeof r->content_range);
		get_header(r, "x-amz-expiration", r->expiration, sizeof r->expiration);
		get_header(r, "Date", r->date, sizeof r->date);
		get_header(r, "Location", r->location, sizeof r->location);
	}
	if (r->curl)
		give_handle(r->s3, r->curl);
	curl_slist_free_all(headers);
	if (code == CURLE_SSL_CACERT_BADFILE)
		return fail(VS_ERR_TIER_REFUSED, why,
			    "the TLS certificate of the server cannot be verified: the CA file "
			    "(AWS_CA_BUNDLE or ca_bundle) is unreadable or holds no certificate");
	if (code == CURLE_PEER_FAILED_VERIFICATION)
		return fail(VS_ERR_TIER_REFUSED, why,
			    "the TLS certificate of the server cannot be verified%s",
			    certificate_advice(r->verify_result));
	/* libcurl gives these errors also if it cannot create a socket. */
	if ((code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST) &&
	    (lack_probe() & LACK_DESCRIPTORS))
		return fail(VS_ERR_TIER_DOWN, why,
			    "this process has too many open files; raise its limit (ulimit -n)");
	if (code)
		return fail(VS_ERR_TIER_DOWN, why, "the server is unreachable (%s)",
			    code == CURLE_ABORTED_BY_CALLBACK ? "no reply in time"
							      : curl_easy_strerror(code));
	/* A range that covers the whole object may be answered with 200. */
	if (r->status == 200 && r->text_len && r->text_len == r->data.cap)
		writer_bytes(&r->data, r->text, r->text_len);
	else
		s3_reply_parse(bytes_of(r->text, r->text_len), NULL, NULL, &r->reply);
	err = classify(r, why);
	if (r->status == 403 && credentials.ignored)
		snprintf(why + strlen(why), OBJSTORE_WHY_MAX - strlen(why),
			 "; the profile's %s is not supported", credentials.ignored);
	return err;
}

static bool correct(const struct request *r, struct s3_route *route)
{
	const bool moved = r->status == 301 || r->status == 307 || r->status == 308;
	const char *target = *r->location ? r->location : r->reply.endpoint;
	const char *region = *r->region ? r->region : r->reply.region;
	const struct s3_hints hints = {.target = moved ? target : "",
				       .region = moved || r->status == 400 ? region : "",
				       .skewed = !strcmp(r->reply.code, "RequestTimeTooSkewed"),
				       .server_time = curl_getdate(r->date, NULL)};

	if (hints.server_time > 0)
		r->s3->clock_ahead_s = time(NULL) - hints.server_time;
	return r->status >= 300 && s3_route_correct(route, &hints);
}

/* Corrections that lead to an answer are kept.  A redirect is reused like a connection, if at all.
 */
static enum vs_err perform(struct request *r, char *why)
{
	struct s3 *s = r->s3;
	uint32_t corrections = 0;
	bool temporary = false;
	struct s3_route route;
	enum vs_err err;

	mutex_lock(&s->mutex);
	route = s->route;
	mutex_unlock(&s->mutex);
	s3_route_expire(&route, clock_mono_ms());
	while ((err = attempt(r, &route, why)) && corrections < CORRECTIONS_MAX &&
	       correct(r, &route)) {
		temporary |= r->status == 307;
		corrections++;
	}
	if (!corrections || (err && err != VS_ERR_NOENT))
		return err;
	if (!temporary && route.direct_ms <= clock_mono_ms())
		route.direct_ms = clock_mono_ms() + REUSE_S * 1000;
	mutex_lock(&s->mutex);
	if (temporary) {
		memcpy(route.host, s->route.host, sizeof route.host);
		route.virtual_host = s->route.virtual_host;
	}
	s->route = route;
	mutex_unlock(&s->mutex);
	return err;
}

/* --- the interface --- */

#define RIGHT_MD5 "E6lYkLXwlH1vBYypwwo+AQ==" /* of OBJSTORE_PACKET_BYTES zeros */
#define WRONG_MD5 "AAAAAAAAAAAAAAAAAAAAAA==" /* most servers authorize it, and store nothing */

static enum vs_err put_zeros(struct request *r, struct objstore *o, const char *name, size_t len,
			     const char *md5, char *why)
{
	static const uint8_t zeros[OBJSTORE_PACKET_BYTES] = {0};
	enum vs_err err;

	request_init(r, o, "PUT", name);
	snprintf(r->md5, sizeof r->md5, "%s", md5);
	r->body = bytes_of(zeros, len);
	err = perform(r, why);
	free(r->text);
	return err;
}

static bool blames_md5(const struct request *r)
{
	return !strcmp(r->reply.code, "BadDigest") || !strcmp(r->reply.code, "InvalidDigest");
}

/* Find out once. */
static bool checks_md5(struct objstore *o, const char *beside)
{
	char name[OBJSTORE_URL_MAX], why[OBJSTORE_WHY_MAX];
	struct s3 *s = (struct s3 *)o;
	struct request r;

	if (s->md5_check != MD5_UNKNOWN)
		return s->md5_check == MD5_CHECKED;
	snprintf(name, sizeof name, "%s.check", beside);
	if (!put_zeros(&r, o, name, 1, WRONG_MD5, why)) {
		s->md5_check = MD5_IGNORED;
		(void)!o->remove(o, name, why);
	} else if (blames_md5(&r)) {
		s->md5_check = MD5_CHECKED;
	}
	return s->md5_check == MD5_CHECKED;
}

/* A larger one got no answer.  If this gets none either, the server is slow or down. */
static enum s3_upload try_small_upload(struct objstore *o, const char *name, const char **cause)
{
	char why[OBJSTORE_WHY_MAX];
	struct request r;

	if (put_zeros(&r, o, name, 1, WRONG_MD5, why) && r.status < 300)
		return S3_UPLOAD_WORKS;
	(void)!o->remove(o, name, why);
	*cause = "only very small ones get an answer; check the MTU";
	return S3_UPLOAD_FAILED;
}

/* The tier reads back what it uploads, so this does too. */
static enum s3_upload end_test_upload(struct objstore *o, const char *name, bool is_versioned,
				      const char **cause)
{
	uint8_t body[OBJSTORE_PACKET_BYTES];
	char why[OBJSTORE_WHY_MAX];
	const enum vs_err err = o->get(o, name, 0, body, sizeof body, why);

	if (o->remove(o, name, why) || is_versioned)
		return S3_UPLOAD_KEPT;
	if (err != VS_ERR_TIER_DOWN)
		return S3_UPLOAD_WORKS;
	*cause = "they cannot be read back; check the MTU";
	return S3_UPLOAD_FAILED;
}

enum s3_upload s3_try_upload(struct objstore *o, const char *name, bool stores, const char **cause)
{
	char why[OBJSTORE_WHY_MAX];
	struct request r;
	enum vs_err err =
		put_zeros(&r, o, name, OBJSTORE_PACKET_BYTES, stores ? RIGHT_MD5 : WRONG_MD5, why);

	if (!stores && blames_md5(&r))
		return S3_UPLOAD_WORKS;
	/* Some servers report the checksum in other words. */
	if (err && !stores && r.status >= 300)
		err = put_zeros(&r, o, name, OBJSTORE_PACKET_BYTES, RIGHT_MD5, why);
	if (!err)
		return end_test_upload(o, name, *r.version && strcmp(r.version, "null") != 0,
				       cause);
	if (r.status < 300)
		return try_small_upload(o, name, cause);
	*cause = bucket_reply_find((uint32_t)r.status, r.reply.code)->text;
	return err == VS_ERR_TIER_DOWN ? S3_UPLOAD_FAILED : S3_UPLOAD_REFUSED;
}

static enum vs_err s3_put(struct objstore *o, const char *name, struct bytes data, bool *confirmed,
			  char *why)
{
	unsigned char md5[MD5_LEN];
	char hex[2 * MD5_LEN + 1];
	struct request r;
	enum vs_err err;

	if (!EVP_Digest(data.p, data.len, md5, NULL, EVP_md5(), NULL))
		return fail(VS_ERR_TIER_REFUSED, why, "OpenSSL does not provide MD5");
	for (size_t i = 0; i < MD5_LEN; i++)
		snprintf(hex + 2 * i, 3, "%02x", md5[i]);
	request_init(&r, o, "PUT", name);
	EVP_EncodeBlock((unsigned char *)r.md5, md5, MD5_LEN);
	r.body = data;
	err = perform(&r, why);
	free(r.text);
	/* With some kinds of server-side encryption, such as SSE-KMS, the ETag is no MD5. */
	*confirmed = !err && *r.etag && (strcasestr(r.etag, hex) || checks_md5(o, name));
	if (!err && *r.version && strcmp(r.version, "null") != 0)
		o->versioned = true;
	return err == VS_ERR_NOENT ? VS_ERR_TIER_DOWN : err;
}

struct listed {
	const char *name;
	int64_t size; /* -1: not listed */
};

static void note_listed(void *arg, const char *name, uint64_t len)
{
	struct listed *l = arg;

	if (!strcmp(name, l->name))
		l->size = (int64_t)(len & INT64_MAX);
}

/* Whether a listing shows that the object is missing, or has fewer than len bytes. */
static bool listing_lacks(struct objstore *o, const char *name, int64_t len)
{
	struct listed l = {name, -1};
	struct objstore_listing listing = {.prefix = name, .each = note_listed, .arg = &l};
	char why[OBJSTORE_WHY_MAX];

	return !o->list(o, &listing, why) && l.size < len && !*listing.token;
}

/* The smallest and the largest object of a listing. */
struct extremes {
	char name[2][OBJSTORE_URL_MAX];
	uint64_t len[2];
};

static void note_extremes(void *arg, const char *name, uint64_t len)
{
	struct extremes *e = arg;

	for (uint32_t n = 0; n < 2; n++) {
		if (*e->name[n] && (n ? len <= e->len[n] : len >= e->len[n]))
			continue;
		snprintf(e->name[n], sizeof e->name[n], "%s", name);
		e->len[n] = len;
	}
}

enum vs_err s3_find_expiry(struct objstore *o, const char *prefix, bool *expires)
{
	struct extremes e = {.len = {0, 0}};
	struct objstore_listing listing = {.prefix = prefix, .each = note_extremes, .arg = &e};
	char why[OBJSTORE_WHY_MAX];
	enum vs_err err = o->list(o, &listing, why);
	struct request r;

	*expires = false;
	for (uint32_t n = 0; n < 2 && *e.name[n] && !err && !*expires; n++) {
		request_init(&r, o, "HEAD", e.name[n]);
		err = perform(&r, why);
		free(r.text);
		/* Amazon S3 on Outposts sends the value "NotImplemented". */
		*expires = !err && *r.expiration && strcmp(r.expiration, "NotImplemented") != 0;
	}
	return err;
}

int64_t s3_overdue_certificate_s(struct objstore *o)
{
	return ((struct s3 *)o)->overdue_certificate_s;
}

int64_t s3_clock_ahead_s(struct objstore *o)
{
	return ((struct s3 *)o)->clock_ahead_s;
}

static bool is_other_range(const struct request *r, uint32_t off)
{
	const char *first = strpbrk(r->content_range, "0123456789");

	if (r->status != 206)
		return r->text_len > r->data.cap || (off && r->text_len);
	return first && strtoull(first, NULL, 10) != off;
}

/* Whether a reply has brought a useful beginning of its range, but not the end. */
static bool can_resume(const struct request *r, uint32_t off)
{
	return r->status == 206 && !r->data.bad && r->data.len >= OBJSTORE_BULK_BYTES &&
	       r->data.len < r->data.cap && !is_other_range(r, off) && !*r->s3->stop;
}

enum vs_err s3_get_version(struct objstore *o, const char *name, const char *version, uint32_t off,
			   void *buf, uint32_t len, char *why)
{
	struct request r;
	enum vs_err err;

	for (;;) {
		request_init(&r, o, "GET", name);
		name_version(&r, version);
		snprintf(r.range, sizeof r.range, "bytes=%u-%u", off, off + len - 1);
		r.data = writer_of(buf, len);
		err = perform(&r, why);
		free(r.text);
		if (!can_resume(&r, off))
			break;
		buf = (uint8_t *)buf + r.data.len;
		off += (uint32_t)r.data.len;
		len -= (uint32_t)r.data.len;
	}
	/* A key that may list only its own prefix gets 403 for a missing object, not 404. */
	if (err && !version && !strcmp(r.reply.code, "AccessDenied") && listing_lacks(o, name, 0))
		return fail(VS_ERR_NOENT, why, "the object does not exist");
	if (!err && is_other_range(&r, off))
		return fail(VS_ERR_TIER_DOWN, why, "the server ignores range requests");
	if (err == VS_ERR_NOENT || (err ? r.status != 416 : r.data.len == len))
		return err;
	/* A short reply may be that of a proxy. */
	if (!version && listing_lacks(o, name, (int64_t)off + len))
		return fail(VS_ERR_NOENT, why, "the object is too short");
	return fail(VS_ERR_TIER_DOWN, why, "the reply lacks the data (GET: HTTP %ld)", r.status);
}

static enum vs_err s3_get(struct objstore *o, const char *name, uint32_t off, void *buf,
			  uint32_t len, char *why)
{
	return s3_get_version(o, name, NULL, off, buf, len, why);
}

enum vs_err s3_remove_version(struct objstore *o, const char *name, const char *version,
			      long *status, char *why)
{
	struct request r;
	enum vs_err err;

	request_init(&r, o, "DELETE", name);
	name_version(&r, version);
	err = perform(&r, why);
	free(r.text);
	*status = r.status;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err s3_remove(struct objstore *o, const char *name, char *why)
{
	return s3_remove_version(o, name, NULL, &(long){0}, why);
}

enum vs_err s3_put_version(struct objstore *o, const char *name, char out[S3_VERSION_MAX],
			   char *why)
{
	struct request r;
	const enum vs_err err = put_zeros(&r, o, name, OBJSTORE_PACKET_BYTES, RIGHT_MD5, why);

	snprintf(out, S3_VERSION_MAX, "%s", strcmp(r.version, "null") ? r.version : "");
	return err;
}

const char *s3_prefix(struct objstore *o)
{
	return ((struct s3 *)o)->prefix;
}

enum vs_err s3_query(struct objstore *o, const struct s3_header *parameters, char **xml,
		     size_t *len, char *why)
{
	struct request r;
	enum vs_err err;

	request_init(&r, o, "GET", NULL);
	for (const struct s3_header *p = parameters; p->name; p++) {
		if (!p->value)
			continue;
		append(&r, *r.target ? "&" : "", "&");
		append(&r, p->name, "");
		append(&r, "=", "=");
		append(&r, p->value, "");
	}
	err = perform(&r, why);
	*xml = r.text;
	*len = r.text_len;
	return err;
}

static void s3_close(struct objstore *o)
{
	struct s3 *s = (struct s3 *)o;

	close_idle_handles(s);
	mutex_fini(&s->mutex);
	free(s);
	curl_global_cleanup();
}

enum vs_err s3_open(void *arg, const struct objstore_address *address, uint32_t timeout_ms,
		    const atomic_bool *stop, struct objstore **out)
{
	const char *prefix = strchr(address->url + strlen("s3://"), '/');
	struct s3 *s = malloc(sizeof *s);

	(void)arg;
	if (!s || curl_global_init(CURL_GLOBAL_DEFAULT)) {
		free(s);
		return VS_ERR_NOMEM;
	}
	*s = (struct s3){.base = {s3_put, s3_get, s3_remove, s3_list, s3_close, false, 0, 0},
			 .timeout_ms = timeout_ms,
			 .stop = stop};
	if (prefix)
		snprintf(s->prefix, sizeof s->prefix, "%s/", prefix + 1);
	mutex_init(&s->mutex);
	s3_route_init(&s->route, address);
	*out = &s->base;
	return VS_OK;
}
