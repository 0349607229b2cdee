#include "tools/s3/wire/sigv2.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <strings.h>

/* A parameter that selects an operation must be here, or anybody could add it to a URL. */
static const char signed_params[] =
	"accelerate acl analytics attributes cors delete encryption intelligent-tiering inventory "
	"legal-hold lifecycle location logging metrics notification object-lock ownershipControls "
	"partNumber policy policyStatus publicAccessBlock replication requestPayment "
	"response-cache-control response-content-disposition response-content-encoding "
	"response-content-language response-content-type response-expires restore retention "
	"tagging torrent uploadId uploads versionId versioning versions website ";

enum fault sigv2_verify_text(struct bytes text, const char *secret, const char *signature)
{
	uint8_t expected[SHA_DIGEST_LENGTH], given[SHA_DIGEST_LENGTH];

	if (!HMAC(EVP_sha1(), secret, (int)strlen(secret), text.p, text.len, expected, NULL))
		return FAULT_UNAVAILABLE;
	return text_from_base64(signature, given, sizeof given) &&
			       !CRYPTO_memcmp(expected, given, sizeof given)
		       ? FAULT_NONE
		       : FAULT_SIGNATURE;
}

static int by_name(const void *a, const void *b)
{
	return strcasecmp(((const struct s3_header *)a)->name, ((const struct s3_header *)b)->name);
}

/* The value that will count.  False: it could pass for several lines. */
static bool put_line(struct text *t, const struct request *r, const char *name)
{
	const char *value = request_url_header(r, name);

	value = value ? value : request_header(r, name);
	text_printf(t, "%s\n", value ? value : "");
	return !strpbrk(name, ":\n") && (!value || !strchr(value, '\n'));
}

static bool put_amz_headers(struct text *t, const struct request *r)
{
	struct s3_header all[REQUEST_HEADERS_MAX + REQUEST_PARAMS_MAX];
	const uint32_t count = r->header_count + r->param_count;

	memcpy(all, r->header, r->header_count * sizeof *all);
	memcpy(all + r->header_count, r->param, r->param_count * sizeof *all);
	qsort(all, count, sizeof *all, by_name);
	for (const struct s3_header *h = all; h < all + count; h++) {
		if (strncasecmp(h->name, "x-amz-", 6) != 0 || (h > all && !by_name(h, h - 1)))
			continue;
		for (const char *p = h->name; *p; p++)
			text_printf(t, "%c", tolower((unsigned char)*p));
		text_put(t, ":");
		if (!put_line(t, r, h->name))
			return false;
	}
	return true;
}

static void put_params(struct text *t, const struct request *r)
{
	struct s3_header all[REQUEST_PARAMS_MAX] = {{NULL, NULL}};
	uint32_t count = 0;

	for (const struct s3_header *p = r->param; p < r->param + r->param_count; p++)
		if (request_word_in(signed_params, p->name))
			all[count++] = *p;
	qsort(all, count, sizeof *all, by_name);
	for (uint32_t n = 0; n < count; n++)
		text_printf(t, "%s%s%s%s", n ? "&" : "?", all[n].name, *all[n].value ? "=" : "",
			    all[n].value);
}

static enum fault verify(const struct request *r, const char *date, const char *path_end,
			 const char *secret, const char *signature)
{
	struct text t = {0};
	enum fault fault = FAULT_SIGNATURE;
	bool valid;

	text_printf(&t, "%s\n", r->method);
	valid = put_line(&t, r, "content-md5") && put_line(&t, r, "content-type");
	text_printf(&t, "%s\n", date);
	valid = valid && put_amz_headers(&t, r);
	if (r->bucket_in_host)
		text_printf(&t, "/%s", r->bucket);
	text_printf(&t, "%s%s", r->raw_path, path_end);
	put_params(&t, r);
	if (valid)
		fault = t.bad ? FAULT_UNAVAILABLE
			      : sigv2_verify_text(text_bytes(&t), secret, signature);
	text_fini(&t);
	return fault;
}

/* boto3 signs the path of a bucket with a final slash that it does not send. */
enum fault sigv2_verify_request(const struct request *r, const char *date, const char *secret,
				const char *signature)
{
	const enum fault fault = verify(r, date, "", secret, signature);

	return fault && *r->bucket && !*r->key && !strchr(r->raw_path + 1, '/') &&
			       !r->bucket_in_host
		       ? verify(r, date, "/", secret, signature)
		       : fault;
}
