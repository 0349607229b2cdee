/*
 * libcurl 7.88 signs the path and the query as they are given, and does not hash a streamed
 * body.  So both are built in canonical form here, and an upload is protected by a signed
 * Content-MD5, which the server checks, in place of a payload hash.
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

struct s3 {
	struct objstore base;
	char bucket_url[2 * OBJSTORE_URL_MAX + 8];
	char prefix[OBJSTORE_URL_MAX + 1]; /* empty, or ends with a slash */
	char signature[96];
	bool virtual_host;
	uint32_t timeout_ms;
	const atomic_bool *stop;
	struct mutex mutex;
	CURL *idle[IDLE_HANDLES] GUARDED_BY(mutex); /* each keeps its connection open */
	uint32_t idle_count GUARDED_BY(mutex);
};

struct request {
	struct s3 *s3;
	const char *method;
	char url[URL_MAX];
	char header[64];   /* an additional one, or empty */
	struct bytes body; /* to send */
	size_t sent;
	struct writer data; /* for a partial reply */
	char *text;         /* any other reply; the caller frees it */
	size_t text_len;
	CURL *curl;
	long status;
	char etag[2 * MD5_LEN + 4];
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

/* Append text to the URL, percent-encoded except for the unreserved characters and `keep`. */
static void append(struct request *r, const char *text, const char *keep)
{
	size_t len = strlen(r->url);

	for (; *text; text++) {
		unsigned char c = (unsigned char)*text;
		bool plain = (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') ||
			     strchr("-._~", c) || strchr(keep, c);

		vs_assert(len + 4 < sizeof r->url);
		len += (size_t)snprintf(r->url + len, 4, plain ? "%c" : "%%%02X", c);
	}
}

/* name NULL: the bucket itself. */
static void request_init(struct request *r, struct objstore *o, const char *method,
			 const char *name)
{
	*r = (struct request){.s3 = (struct s3 *)o, .method = method};
	snprintf(r->url, sizeof r->url, "%s%s", r->s3->bucket_url,
		 name || r->s3->virtual_host ? "/" : "");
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

static struct curl_slist *make_headers(const struct request *r, const char *token)
{
	struct curl_slist *list = curl_slist_append(NULL, "x-amz-content-sha256: UNSIGNED-PAYLOAD");
	char line[S3_TOKEN_MAX + 32];

	snprintf(line, sizeof line, "x-amz-security-token: %s", token);
	if (list && (!*r->header || curl_slist_append(list, r->header)) &&
	    (!*token || curl_slist_append(list, line)))
		return list;
	curl_slist_free_all(list);
	return NULL;
}

static bool configure(struct request *r, const struct s3_credentials *credentials,
		      struct curl_slist *headers)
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
	/* These copy a string and can fail.  Without the signature the secret itself would be sent.
	 */
	return !curl_easy_setopt(c, CURLOPT_AWS_SIGV4, r->s3->signature) &&
	       !curl_easy_setopt(c, CURLOPT_USERNAME, credentials->key) &&
	       !curl_easy_setopt(c, CURLOPT_PASSWORD, credentials->secret) &&
	       !curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https") &&
	       !curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, r->method) &&
	       !curl_easy_setopt(c, CURLOPT_URL, r->url) &&
	       (!s3_ca_file() || !curl_easy_setopt(c, CURLOPT_CAINFO, s3_ca_file()));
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
	bool transient = r->status / 100 == 2 || r->status >= 500 || r->status == 408 ||
			 r->status == 409 || r->status == 429 || !strcmp(code, "RequestTimeout") ||
			 !strcmp(code, "BadDigest") || !strcmp(code, "IncompleteBody");

	if (r->status / 100 == 2 && !r->reply.is_error)
		return VS_OK;
	if (!strcmp(code, "NoSuchKey") || r->status == 416)
		return fail(VS_ERR_NOENT, why, "the object does not exist");
	for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
		if (!strcmp(code, refusals[i].code))
			return fail(VS_ERR_TIER_REFUSED, why, "%s (%s: HTTP %ld %s)",
				    refusals[i].text, r->method, r->status, code);
	return fail(transient ? VS_ERR_TIER_DOWN : VS_ERR_TIER_REFUSED, why,
		    "the server answered %s with HTTP %ld %s", r->method, r->status, code);
}

static enum vs_err perform(struct request *r, char *why)
{
	struct s3_credentials credentials = {.key = ""};
	CURLcode code = CURLE_OUT_OF_MEMORY;
	struct curl_slist *headers;
	struct curl_header *etag;
	enum vs_err err = s3_credentials(&credentials, why);

	if (err)
		return err;
	headers = make_headers(r, credentials.token);
	r->curl = take_handle(r->s3);
	if (headers && r->curl && configure(r, &credentials, headers)) {
		code = curl_easy_perform(r->curl);
		curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &r->status);
		if (!curl_easy_header(r->curl, "ETag", 0, CURLH_HEADER, -1, &etag))
			snprintf(r->etag, sizeof r->etag, "%s", etag->value);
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
	if (r->status == 200 && r->text && r->text_len == r->data.cap)
		writer_bytes(&r->data, r->text, r->text_len);
	else
		s3_reply_parse(bytes_of(r->text, r->text_len), NULL, NULL, &r->reply);
	return classify(r, why);
}

/* --- the interface --- */

static enum vs_err s3_put(struct objstore *o, const char *name, struct bytes data, bool *confirmed,
			  char *why)
{
	unsigned char md5[MD5_LEN], base64[2 * MD5_LEN];
	char hex[2 * MD5_LEN + 1];
	struct request r;
	enum vs_err err;

	if (!EVP_Digest(data.p, data.len, md5, NULL, EVP_md5(), NULL))
		return fail(VS_ERR_TIER_REFUSED, why, "OpenSSL does not provide MD5");
	EVP_EncodeBlock(base64, md5, MD5_LEN);
	for (size_t i = 0; i < MD5_LEN; i++)
		snprintf(hex + 2 * i, 3, "%02x", md5[i]);
	request_init(&r, o, "PUT", name);
	snprintf(r.header, sizeof r.header, "Content-MD5: %s", (const char *)base64);
	r.body = data;
	err = perform(&r, why);
	/* With some kinds of server-side encryption the ETag is no MD5. */
	*confirmed = strcasestr(r.etag, hex);
	free(r.text);
	return err == VS_ERR_NOENT ? VS_ERR_TIER_DOWN : err;
}

static enum vs_err s3_get(struct objstore *o, const char *name, uint32_t off, void *buf,
			  uint32_t len, char *why)
{
	struct request r;
	enum vs_err err;

	request_init(&r, o, "GET", name);
	snprintf(r.header, sizeof r.header, "Range: bytes=%u-%u", off, off + len - 1);
	r.data = writer_of(buf, len);
	err = perform(&r, why);
	free(r.text);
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
	append(&r, *listing->token ? "?continuation-token=" : "?", "?=");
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

static const char *after_scheme(const char *url)
{
	const char *mark = strstr(url, "://");

	return mark ? mark + 3 : url;
}

enum vs_err s3_open(void *arg, const struct objstore_address *address, uint32_t timeout_ms,
		    const atomic_bool *stop, struct objstore **out)
{
	const char *bucket = after_scheme(address->url), *host = after_scheme(address->endpoint);
	int bucket_len = (int)strcspn(bucket, "/");
	struct s3 *s = malloc(sizeof *s);

	(void)arg;
	if (!s || curl_global_init(CURL_GLOBAL_DEFAULT)) {
		free(s);
		return VS_ERR_NOMEM;
	}
	*s = (struct s3){.base = {s3_put, s3_get, s3_remove, s3_list, s3_close},
			 .virtual_host = address->virtual_host,
			 .timeout_ms = timeout_ms,
			 .stop = stop};
	if (s->virtual_host)
		snprintf(s->bucket_url, sizeof s->bucket_url, "%.*s%.*s.%s",
			 (int)(host - address->endpoint), address->endpoint, bucket_len, bucket,
			 host);
	else
		snprintf(s->bucket_url, sizeof s->bucket_url, "%s/%.*s", address->endpoint,
			 bucket_len, bucket);
	if (bucket[bucket_len])
		snprintf(s->prefix, sizeof s->prefix, "%s/", bucket + bucket_len + 1);
	snprintf(s->signature, sizeof s->signature, "aws:amz:%s:s3", address->region);
	mutex_init(&s->mutex);
	*out = &s->base;
	return VS_OK;
}
