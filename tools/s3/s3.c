/*
 * Paths and queries are built in the canonical form that the signature needs.  An upload is
 * protected by a signed Content-MD5, which the server checks, in place of a payload hash.
 */
#include "engine/base/thread.h"
#include "tools/s3/s3_int.h"

#include <curl/curl.h>
#include <openssl/evp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define IDLE_HANDLES 16u
#define REPLY_MAX (4u << 20)
#define URL_MAX (3 * (OBJSTORE_TOKEN_MAX + 3 * OBJSTORE_URL_MAX))
#define TRANSFER_BUFFER (256L << 10)
#define MD5_LEN 16u
#define CORRECTIONS_MAX 3u /* of one request: the host, the region and the time */
#define PAYLOAD_HASH "UNSIGNED-PAYLOAD"

enum md5_check { MD5_UNKNOWN, MD5_CHECKED, MD5_IGNORED };

struct s3 {
	struct objstore base;
	char prefix[OBJSTORE_URL_MAX + 1]; /* empty, or ends with a slash */
	_Atomic enum md5_check md5_check;  /* what the server does with Content-MD5 */
	uint32_t timeout_ms;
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
	char md5[2 * MD5_LEN], range[32]; /* headers, or empty */
	struct bytes body;                /* to send */
	size_t sent;
	struct writer data; /* for a partial reply */
	char *text;         /* any other reply; the caller frees it */
	size_t text_len;
	CURL *curl;
	long status;
	char etag[2 * MD5_LEN + 4], version[8], region[64], date[64], location[S3_HOST_MAX];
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

/* Append text to the target, percent-encoded except for the unreserved characters and `keep`. */
static void append(struct request *r, const char *text, const char *keep)
{
	size_t len = strlen(r->target);

	for (; *text; text++) {
		unsigned char c = (unsigned char)*text;
		bool plain = sigv4_is_unreserved(c) || strchr(keep, c);

		vs_assert(len + 4 < sizeof r->target);
		len += (size_t)snprintf(r->target + len, 4, plain ? "%c" : "%%%02X", c);
	}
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
	((struct request *)arg)->sent = 0;
	return off || origin != SEEK_SET ? CURL_SEEKFUNC_CANTSEEK : CURL_SEEKFUNC_OK;
}

static size_t receive(char *buf, size_t size, size_t count, void *arg)
{
	struct request *r = arg;
	size_t len = size * count;
	char *text;

	curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &r->status);
	if (r->status == 206 && r->data.cap) {
		writer_bytes(&r->data, buf, len);
		return r->data.bad ? 0 : len;
	}
	if (r->text_len + len > REPLY_MAX + r->data.cap)
		return 0;
	text = realloc(r->text, r->text_len + len + 1);
	if (!text)
		return 0;
	memcpy(text + r->text_len, buf, len);
	r->text = text;
	r->text_len += len;
	return len;
}

static int is_stopping(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
		       curl_off_t up)
{
	(void)down_total;
	(void)down;
	(void)up_total;
	(void)up;
	return *((const struct s3 *)arg)->stop;
}

/* --- one request --- */

static CURL *take_handle(struct s3 *s)
{
	CURL *curl;

	mutex_lock(&s->mutex);
	curl = s->idle_count ? s->idle[--s->idle_count] : NULL;
	mutex_unlock(&s->mutex);
	return curl ? curl : curl_easy_init();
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
	const struct s3_message m = {r->method,    path,         r->listing ? r->target : "",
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
		 r->listing ? "?" : "", m.query);
	for (const struct s3_header *h = headers; h->name; h++)
		if (!add_header(list, h->name, h->value))
			return false;
	return s3_sign(&m, credentials, authorization) &&
	       add_header(list, "Authorization", authorization) &&
	       !curl_easy_setopt(r->curl, CURLOPT_URL, url);
}

static bool configure(struct request *r, struct curl_slist *headers)
{
	CURL *c = r->curl;

	curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(c, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers);
	curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, (long)r->s3->timeout_ms);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_LIMIT, 256L);
	curl_easy_setopt(c, CURLOPT_LOW_SPEED_TIME, ((long)r->s3->timeout_ms + 999) / 1000);
	curl_easy_setopt(c, CURLOPT_NOPROGRESS, 0L);
	curl_easy_setopt(c, CURLOPT_XFERINFOFUNCTION, is_stopping);
	curl_easy_setopt(c, CURLOPT_XFERINFODATA, r->s3);
	curl_easy_setopt(c, CURLOPT_BUFFERSIZE, TRANSFER_BUFFER);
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
	       (!s3_ca_file() || !curl_easy_setopt(c, CURLOPT_CAINFO, s3_ca_file()));
}

static bool is_transient(const struct request *r)
{
	static const char *const codes[] = {"RequestTimeout",       "BadDigest",
					    "IncompleteBody",       "SlowDown",
					    "Throttling",           "ThrottlingException",
					    "RequestLimitExceeded", "RequestThrottled",
					    "TooManyRequests"};

	for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
		if (!strcmp(r->reply.code, codes[i]))
			return true;
	return r->status / 100 == 2 || r->status >= 500 || r->status == 307 || r->status == 408 ||
	       r->status == 409 || r->status == 429;
}

static enum vs_err classify(const struct request *r, char *why)
{
	static const struct {
		const char *code, *text;
	} refusals[] = {
		{"NoSuchBucket", "the bucket does not exist"},
		{"InvalidAccessKeyId", "wrong credentials: the access key is unknown"},
		{"SignatureDoesNotMatch", "wrong credentials: the secret key does not match"},
		{"ExpiredToken", "the credentials have expired"},
		{"AccessDenied", "access to the bucket is denied for these credentials"},
		{"RequestTimeTooSkewed", "the clocks of this machine and the server differ"},
		{"AuthorizationHeaderMalformed", "wrong region: set tier-region="},
		{"PermanentRedirect", "the bucket is at another endpoint or in another region"},
	};
	const char *code = r->reply.code;

	if (r->status / 100 == 2 && !r->reply.is_error)
		return VS_OK;
	if (!strcmp(code, "NoSuchKey") || r->status == 416)
		return fail(VS_ERR_NOENT, why, "the object does not exist");
	for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
		if (!strcmp(code, refusals[i].code))
			return fail(VS_ERR_TIER_REFUSED, why, "%s (%s: HTTP %ld %s)",
				    refusals[i].text, r->method, r->status, code);
	return fail(is_transient(r) ? VS_ERR_TIER_DOWN : VS_ERR_TIER_REFUSED, why,
		    "the server answered %s with HTTP %ld %s", r->method, r->status, code);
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
	if (r->curl && prepare(r, route, &credentials, &headers) && configure(r, headers)) {
		code = curl_easy_perform(r->curl);
		curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &r->status);
		get_header(r, "ETag", r->etag, sizeof r->etag);
		get_header(r, "x-amz-version-id", r->version, sizeof r->version);
		get_header(r, "x-amz-bucket-region", r->region, sizeof r->region);
		get_header(r, "Date", r->date, sizeof r->date);
		get_header(r, "Location", r->location, sizeof r->location);
	}
	if (r->curl)
		give_handle(r->s3, r->curl);
	curl_slist_free_all(headers);
	if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
		return fail(VS_ERR_TIER_REFUSED, why,
			    "the TLS certificate of the server cannot be verified; check the host "
			    "name, or set AWS_CA_BUNDLE");
	if (code)
		return fail(VS_ERR_TIER_DOWN, why, "the server is unreachable (%s)",
			    curl_easy_strerror(code));
	/* A range that covers the whole object may be answered with 200. */
	if (r->status == 200 && r->text_len && r->text_len == r->data.cap)
		writer_bytes(&r->data, r->text, r->text_len);
	else
		s3_reply_parse(bytes_of(r->text, r->text_len), NULL, NULL, &r->reply);
	return classify(r, why);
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

	return r->status >= 300 && s3_route_correct(route, &hints);
}

/* Corrections that lead to an answer are kept, except for the host of a temporary redirect. */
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
	while ((err = attempt(r, &route, why)) && corrections < CORRECTIONS_MAX &&
	       correct(r, &route)) {
		temporary |= r->status == 307;
		corrections++;
	}
	if (!corrections || (err && err != VS_ERR_NOENT))
		return err;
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

/* Find out once, with a small upload whose Content-MD5 is wrong. */
static bool checks_md5(struct objstore *o, const char *beside)
{
	char name[OBJSTORE_URL_MAX], why[OBJSTORE_WHY_MAX];
	struct s3 *s = (struct s3 *)o;
	struct request r;

	if (s->md5_check != MD5_UNKNOWN)
		return s->md5_check == MD5_CHECKED;
	snprintf(name, sizeof name, "%s.check", beside);
	request_init(&r, o, "PUT", name);
	snprintf(r.md5, sizeof r.md5, "AAAAAAAAAAAAAAAAAAAAAA==");
	r.body = bytes_of("\n", 1);
	if (!perform(&r, why)) {
		s->md5_check = MD5_IGNORED;
		(void)!o->remove(o, name, why);
	} else if (!strcmp(r.reply.code, "BadDigest") || !strcmp(r.reply.code, "InvalidDigest")) {
		s->md5_check = MD5_CHECKED;
	}
	free(r.text);
	return s->md5_check == MD5_CHECKED;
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

static void note_listed(void *found, const char *name, uint64_t len)
{
	(void)name;
	(void)len;
	*(bool *)found = true;
}

/* A key that may list only its own prefix gets 403 for a missing object, not 404. */
static bool is_unlisted(struct objstore *o, const char *name)
{
	bool found = false;
	struct objstore_listing listing = {.prefix = name, .each = note_listed, .arg = &found};
	char why[OBJSTORE_WHY_MAX];

	return !o->list(o, &listing, why) && !found && !*listing.token;
}

static enum vs_err s3_get(struct objstore *o, const char *name, uint32_t off, void *buf,
			  uint32_t len, char *why)
{
	struct request r;
	enum vs_err err;

	request_init(&r, o, "GET", name);
	snprintf(r.range, sizeof r.range, "bytes=%u-%u", off, off + len - 1);
	r.data = writer_of(buf, len);
	err = perform(&r, why);
	free(r.text);
	if (err && !strcmp(r.reply.code, "AccessDenied") && is_unlisted(o, name))
		return fail(VS_ERR_NOENT, why, "the object does not exist");
	if (!err && r.status != 206 && (r.text_len > len || (off && r.text_len)))
		return fail(VS_ERR_TIER_DOWN, why, "the server ignores range requests");
	return !err && r.data.len < len ? VS_ERR_NOENT : err;
}

static enum vs_err s3_remove(struct objstore *o, const char *name, char *why)
{
	struct request r;
	enum vs_err err;

	request_init(&r, o, "DELETE", name);
	err = perform(&r, why);
	free(r.text);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

struct page {
	const char *prefix;
	const struct objstore_listing *listing;
};

static void list_key(void *arg, const char *key, uint64_t len)
{
	const struct page *p = arg;

	if (!strncmp(key, p->prefix, strlen(p->prefix)))
		p->listing->each(p->listing->arg, key + strlen(p->prefix), len);
}

static enum vs_err s3_list(struct objstore *o, struct objstore_listing *listing, char *why)
{
	struct request r;
	enum vs_err err;

	request_init(&r, o, "GET", NULL);
	append(&r, *listing->token ? "continuation-token=" : "", "=");
	append(&r, listing->token, "");
	append(&r, *listing->token ? "&list-type=2&prefix=" : "list-type=2&prefix=", "&=");
	append(&r, r.s3->prefix, "");
	append(&r, listing->prefix, "");
	err = perform(&r, why);
	if (err == VS_ERR_NOENT ||
	    (!err &&
	     (!r.reply.valid || !r.reply.is_listing ||
	      (r.reply.truncated && (!*r.reply.token || !strcmp(r.reply.token, listing->token))))))
		err = fail(VS_ERR_TIER_DOWN, why, "the server's reply is not a valid S3 listing");
	if (!err && listing->each) {
		s3_reply_parse(bytes_of(r.text, r.text_len), list_key,
			       &(struct page){r.s3->prefix, listing}, &r.reply);
		err = r.reply.valid ? VS_OK : VS_ERR_NOMEM;
	}
	if (!err)
		snprintf(listing->token, sizeof listing->token, "%s",
			 r.reply.truncated ? r.reply.token : "");
	free(r.text);
	return err;
}

static void s3_close(struct objstore *o)
{
	struct s3 *s = (struct s3 *)o;

	while (s->idle_count)
		curl_easy_cleanup(s->idle[--s->idle_count]);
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
	*s = (struct s3){.base = {s3_put, s3_get, s3_remove, s3_list, s3_close, false},
			 .timeout_ms = timeout_ms,
			 .stop = stop};
	if (prefix)
		snprintf(s->prefix, sizeof s->prefix, "%s/", prefix + 1);
	mutex_init(&s->mutex);
	s3_route_init(&s->route, address);
	*out = &s->base;
	return VS_OK;
}
