#include "tools/s3/wire/auth.h"

#include "tools/s3/wire/sigv2.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define HEADER_NAME_MAX 256u
#define DAY_LEN 8u /* of a date */

/* Take the text up to the separator off *list. */
static struct bytes next_item(struct bytes *list, char separator)
{
	const char *p = list->p, *end = memchr(p, separator, list->len);
	const size_t len = end ? (size_t)(end - p) : list->len, taken = len + (end != NULL);

	*list = bytes_of(p + taken, list->len - taken);
	return bytes_of(p, len);
}

static bool copy_item(struct bytes item, char *out, size_t cap)
{
	if (item.len >= cap)
		return false;
	memcpy(out, item.p, item.len);
	out[item.len] = 0;
	return true;
}

static bool is_signed(const struct auth *a, const char *name)
{
	for (struct bytes list = a->signed_headers; list.len;)
		if (!bytes_cmp(next_item(&list, ';'), bytes_text(name)))
			return true;
	return false;
}

bool auth_leaves_type_open(const struct auth *a)
{
	return a->expires && !a->v2_date && !is_signed(a, "content-type");
}

/* --- what the request claims --- */

/* KEY/DAY/REGION/s3/aws4_request, where DAY is that of the date. */
static bool take_claims(struct auth *a, struct bytes credential, struct bytes signature)
{
	return copy_item(next_item(&credential, '/'), a->key_id, sizeof a->key_id) &&
	       !bytes_cmp(next_item(&credential, '/'), bytes_of(a->date, DAY_LEN)) &&
	       copy_item(next_item(&credential, '/'), a->region, sizeof a->region) &&
	       !bytes_cmp(credential, bytes_text("s3/aws4_request")) &&
	       (a->signed_headers.len || a->policy) && signature.len &&
	       copy_item(signature, a->signature, sizeof a->signature);
}

static bool take_date(struct auth *a, const char *value, int64_t *time_s)
{
	struct tm tm;
	time_t t;

	if (!value || !text_parse_time(value, time_s))
		return false;
	t = *time_s;
	return gmtime_r(&t, &tm) && strftime(a->date, sizeof a->date, "%Y%m%dT%H%M%SZ", &tm) == 16;
}

/* The value of NAME=VALUE in a list with commas; empty if it is not there. */
static struct bytes field(const char *list, const char *name)
{
	for (size_t len; *(list += strspn(list, ", ")); list += len) {
		len = strcspn(list, ", ");
		if (!strncmp(list, name, strlen(name)))
			return bytes_of(list + strlen(name), len - strlen(name));
	}
	return bytes_text("");
}

static bool take_claims_v2(struct auth *a, struct bytes key_id, struct bytes signature,
			   const char *date)
{
	a->v2_date = date;
	a->payload_hash = AUTH_UNSIGNED;
	return signature.len && copy_item(key_id, a->key_id, sizeof a->key_id) &&
	       copy_item(signature, a->signature, sizeof a->signature);
}

static void take_client_time(struct auth *a, int64_t time_s)
{
	a->client_s = time_s;
	a->from_s = time_s - AUTH_SKEW_S;
	a->end_s = time_s + AUTH_SKEW_S + 1;
}

/* KEY:SIGNATURE */
static enum fault parse_header_v2(const struct request *r, struct bytes value, struct auth *a)
{
	const char *amz_date = request_header(r, "x-amz-date");
	const char *date = amz_date ? amz_date : request_header(r, "date");
	const struct bytes key_id = next_item(&value, ':');
	int64_t time_s;

	/* A date in the URL would be signed in place of the one that is checked here. */
	if (!take_date(a, date, &time_s) || request_url_header(r, "x-amz-date"))
		return FAULT_NO_DATE;
	if (!take_claims_v2(a, key_id, value, amz_date ? "" : date))
		return FAULT_AUTH_HEADER;
	take_client_time(a, time_s);
	return FAULT_NONE;
}

static enum fault parse_header(const struct request *r, const char *value, struct auth *a)
{
	const char *date = request_header(r, "x-amz-date");
	int64_t time_s;

	if (strncmp(value, SIGV4_ALGORITHM " ", sizeof SIGV4_ALGORITHM) != 0)
		return FAULT_AUTH_HEADER;
	if (!take_date(a, date ? date : request_header(r, "date"), &time_s))
		return FAULT_NO_DATE;
	a->signed_headers = field(value, "SignedHeaders=");
	if (!take_claims(a, field(value, "Credential="), field(value, "Signature=")))
		return FAULT_AUTH_HEADER;
	take_client_time(a, time_s);
	a->payload_hash = request_header(r, "x-amz-content-sha256");
	return a->payload_hash ? FAULT_NONE : FAULT_NO_PAYLOAD_HASH;
}

static const char *param(const struct request *r, const char *name)
{
	const char *value = request_param(r, name);

	return value ? value : "";
}

static enum fault parse_query(const struct request *r, struct auth *a)
{
	uint64_t expires_s;
	int64_t time_s;

	if (*param(r, "X-Amz-Expires") == '-')
		return FAULT_EXPIRED;
	a->signed_headers = bytes_text(param(r, "X-Amz-SignedHeaders"));
	if (strcmp(param(r, "X-Amz-Algorithm"), SIGV4_ALGORITHM) != 0 ||
	    !take_date(a, param(r, "X-Amz-Date"), &time_s) ||
	    !text_number(param(r, "X-Amz-Expires"), AUTH_EXPIRES_MAX_S, &expires_s) ||
	    !take_claims(a, bytes_text(param(r, "X-Amz-Credential")),
			 bytes_text(param(r, "X-Amz-Signature"))))
		return FAULT_AUTH_QUERY;
	a->from_s = time_s - AUTH_SKEW_S;
	a->end_s = time_s + (int64_t)expires_s;
	a->payload_hash = request_header(r, "x-amz-content-sha256");
	if (!a->payload_hash)
		a->payload_hash = request_param(r, "X-Amz-Content-Sha256");
	if (!a->payload_hash)
		a->payload_hash = AUTH_UNSIGNED;
	return FAULT_NONE;
}

static enum fault parse_query_v2(const struct request *r, struct auth *a)
{
	uint64_t end_s;

	if (!text_number(param(r, "Expires"), INT64_MAX, &end_s) ||
	    !take_claims_v2(a, bytes_text(param(r, "AWSAccessKeyId")),
			    bytes_text(param(r, "Signature")), param(r, "Expires")))
		return FAULT_AUTH_QUERY;
	a->end_s = (int64_t)end_s;
	return FAULT_NONE;
}

enum fault auth_parse_form(const struct form *f, struct auth *out)
{
	const char *key_id = form_field(f, "awsaccesskeyid"),
		   *credential = form_field(f, "x-amz-credential");
	bool valid;

	*out = (struct auth){.payload_hash = AUTH_UNSIGNED, .policy = form_field(f, "policy")};
	if (!*out->policy)
		return *key_id || *credential ? FAULT_FORM_FIELD : FAULT_ANONYMOUS;
	if (*credential)
		valid = !strcmp(form_field(f, "x-amz-algorithm"), SIGV4_ALGORITHM) &&
			take_date(out, form_field(f, "x-amz-date"), &(int64_t){0}) &&
			take_claims(out, bytes_text(credential),
				    bytes_text(form_field(f, "x-amz-signature")));
	else
		valid = take_claims_v2(out, bytes_text(key_id),
				       bytes_text(form_field(f, "signature")), "");
	return valid ? FAULT_NONE : FAULT_FORM_FIELD;
}

enum fault auth_parse(const struct request *r, struct auth *out)
{
	const char *header = request_header(r, "authorization");
	const bool in_query = request_param(r, "X-Amz-Algorithm");
	enum fault fault;

	*out = (struct auth){.expires = !header};
	if (!header && !in_query)
		return request_param(r, "AWSAccessKeyId") ? parse_query_v2(r, out)
							  : FAULT_ANONYMOUS;
	if (header && in_query)
		return FAULT_AUTH_QUERY;
	if (header && !strncmp(header, "AWS ", 4))
		return parse_header_v2(r, bytes_text(header + 4), out);
	fault = header ? parse_header(r, header, out) : parse_query(r, out);
	for (uint32_t n = 0; n < r->header_count && !fault; n++) {
		const char *name = r->header[n].name;

		/* The payload's hash and the URL are signed in any case. */
		if (!strncmp(name, "x-amz-", 6) && !is_signed(out, name) &&
		    !request_url_header(r, name) && strcmp(name, "x-amz-content-sha256") != 0)
			fault = FAULT_UNSIGNED_HEADER;
	}
	return fault || is_signed(out, "host") ? fault : FAULT_UNSIGNED_HEADER;
}

enum fault auth_check_time(const struct auth *a, int64_t now_s)
{
	if (now_s >= a->end_s)
		return a->expires ? FAULT_EXPIRED : FAULT_SKEWED;
	return now_s < a->from_s ? FAULT_SKEWED : FAULT_NONE;
}

/* --- the canonical request; its strings lie one after another in one text --- */

static void end_string(struct text *t)
{
	text_add(t, bytes_of("", 1));
}

static const char *next_string(const char **at)
{
	const char *s = *at;

	*at += strlen(s) + 1;
	return s;
}

static int compare_params(const void *a, const void *b)
{
	const struct s3_header *x = a, *y = b;
	int order = strcmp(x->name, y->name);

	return order ? order : strcmp(x->value, y->value);
}

/* The strings lie in the order of the request. */
static int compare_names(const void *a, const void *b)
{
	const struct s3_header *x = a, *y = b;
	int order = strcmp(x->name, y->name);

	return order ? order : (x->name > y->name) - (x->name < y->name);
}

static void put_query(struct text *t, const struct request *r, bool sorts_values)
{
	struct s3_header params[REQUEST_PARAMS_MAX];
	struct text encoded = {0};
	uint32_t count = 0;
	const char *at;

	for (const struct s3_header *p = r->param; p < r->param + r->param_count; p++) {
		if (!strcmp(p->name, "X-Amz-Signature"))
			continue;
		text_put_url(&encoded, p->name, "");
		end_string(&encoded);
		text_put_url(&encoded, p->value, "");
		end_string(&encoded);
		count++;
	}
	t->bad |= encoded.bad;
	count = encoded.bad ? 0 : count;
	at = encoded.p;
	for (uint32_t n = 0; n < count; n++) {
		params[n].name = next_string(&at);
		params[n].value = next_string(&at);
	}
	qsort(params, count, sizeof *params, sorts_values ? compare_params : compare_names);
	for (uint32_t n = 0; n < count; n++)
		text_printf(t, "%s%s=%s", n ? "&" : "", params[n].name, params[n].value);
	text_fini(&encoded);
}

/* Each run of blanks becomes one space. */
static void put_value(struct text *t, const char *value)
{
	while (*value) {
		const size_t len = strcspn(value, " \t");

		text_add(t, bytes_of(value, len));
		value += len;
		text_put(t, *value ? " " : "");
		value += strspn(value, " \t");
	}
}

/* The JavaScript SDK 2 signs headers whose values it puts only into the URL.  NULL: missing. */
static const char *signed_value(const struct request *r, struct bytes name)
{
	char text[HEADER_NAME_MAX];

	for (const struct s3_header *h = r->header; h < r->header + r->header_count; h++)
		if (!bytes_cmp(bytes_text(h->name), name))
			return h->value;
	return copy_item(name, text, sizeof text) && request_is_hoisted(text)
		       ? request_url_header(r, text)
		       : NULL;
}

/* False: they are not in ascending order, or one is missing. */
static bool put_headers(struct text *t, const struct auth *a, const struct request *r,
			uint32_t *count)
{
	struct bytes list = a->signed_headers, last = bytes_text("");

	for (*count = 0; list.len; ++*count) {
		const struct bytes name = next_item(&list, ';');
		const char *value = signed_value(r, name);

		if (!value || bytes_cmp(name, last) <= 0)
			return false;
		last = name;
		text_add(t, name);
		end_string(t);
		put_value(t, value);
		end_string(t);
	}
	return true;
}

static bool sign(struct auth *a, const struct request *r, const char *strings, uint32_t count,
		 char out[SIGV4_HEX_MAX])
{
	struct s3_header headers[REQUEST_HEADERS_MAX + 1];
	struct s3_message m = {.method = r->method,
			       .headers = headers,
			       .payload_hash = a->payload_hash};
	const char *names = next_string(&strings);

	m.path = next_string(&strings);
	m.query = next_string(&strings);
	for (uint32_t n = 0; n < count; n++) {
		headers[n].name = next_string(&strings);
		headers[n].value = next_string(&strings);
	}
	headers[count].name = NULL;
	return sigv4_sign_message(&a->signer, &m, names, out);
}

/* Deriving the key takes a fifth of a small request, and a connection's next one has the same. */
static bool init_signer(struct auth *a, const char *secret)
{
	static _Thread_local struct {
		char secret[SIGV4_SECRET_MAX], region[SIGV4_REGION_MAX];
		struct sigv4_signer signer;
	} last;

	if (strncmp(last.signer.date, a->date, DAY_LEN) != 0 ||
	    strcmp(last.region, a->region) != 0 || strcmp(last.secret, secret) != 0) {
		if (!sigv4_signer_init(&a->signer, secret, a->date, a->region))
			return false;
		last.signer = a->signer;
		snprintf(last.secret, sizeof last.secret, "%s", secret);
		memcpy(last.region, a->region, sizeof last.region);
	}
	a->signer = last.signer;
	memcpy(a->signer.date, a->date, sizeof a->signer.date);
	return true;
}

static enum fault verify_canonical(struct auth *a, const struct request *r, const char *secret,
				   bool sorts_values)
{
	char expected[SIGV4_HEX_MAX];
	enum fault fault = FAULT_SIGNATURE;
	struct text t = {0};
	uint32_t count;

	text_add(&t, a->signed_headers);
	end_string(&t);
	text_put_url(&t, r->path, "/");
	end_string(&t);
	put_query(&t, r, sorts_values);
	end_string(&t);
	if (put_headers(&t, a, r, &count)) {
		if (t.bad || !init_signer(a, secret) || !sign(a, r, t.p, count, expected))
			fault = FAULT_UNAVAILABLE;
		else if (auth_same_signature(expected, a->signature))
			fault = FAULT_NONE;
	}
	text_fini(&t);
	return fault;
}

/* Unlike AWS's SDKs, minio-go signs the values of a repeated parameter in the order of the URI. */
static enum fault verify_request(struct auth *a, const struct request *r, const char *secret)
{
	const enum fault fault = verify_canonical(a, r, secret, true);

	return fault == FAULT_SIGNATURE ? verify_canonical(a, r, secret, false) : fault;
}

static enum fault verify_policy(struct auth *a, const char *secret)
{
	char expected[SIGV4_HEX_MAX];
	uint8_t mac[SIGV4_HASH_LEN];

	if (!sigv4_signer_init(&a->signer, secret, a->date, a->region) ||
	    !HMAC(EVP_sha256(), a->signer.key, sizeof a->signer.key, (const uint8_t *)a->policy,
		  strlen(a->policy), mac, NULL))
		return FAULT_UNAVAILABLE;
	sigv4_hex(mac, sizeof mac, expected);
	return auth_same_signature(expected, a->signature) ? FAULT_NONE : FAULT_SIGNATURE;
}

enum fault auth_verify(struct auth *a, const struct request *r, const char *secret)
{
	if (!a->v2_date)
		return a->policy ? verify_policy(a, secret) : verify_request(a, r, secret);
	return a->policy ? sigv2_verify_text(bytes_text(a->policy), secret, a->signature)
			 : sigv2_verify_request(r, a->v2_date, secret, a->signature);
}

bool auth_same_signature(const char expected[SIGV4_HEX_MAX], const char *given)
{
	return strlen(given) == SIGV4_HEX_MAX - 1 &&
	       !CRYPTO_memcmp(expected, given, SIGV4_HEX_MAX - 1);
}
