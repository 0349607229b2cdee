#include "tools/s3/wire/request.h"

#include "tools/s3/wire/text.h"

#include <ctype.h>
#include <strings.h>

/* Append to the text.  NULL: it is full, or r has failed before. */
static char *append(struct request *r, const char *s, size_t len)
{
	char *at = r->text + r->len;

	if (!r->fault && len >= sizeof r->text - r->len)
		r->fault = FAULT_HEAD_TOO_LARGE;
	if (r->fault)
		return NULL;
	memmove(at, s, len);
	at[len] = 0;
	r->len += len;
	return at;
}

/* The same for a whole string. */
static char *keep(struct request *r, const char *s, size_t len)
{
	char *at = append(r, s, len);

	r->len += at != NULL;
	return at;
}

static void add_param(struct request *r, char *pair)
{
	char *equals = strchr(pair, '=');

	if (equals)
		*equals = 0;
	if (r->param_count == REQUEST_PARAMS_MAX)
		r->fault = FAULT_HEAD_TOO_LARGE;
	else if (!text_unescape(pair, true) || (equals && !text_unescape(equals + 1, true)))
		r->fault = FAULT_URI;
	else
		r->param[r->param_count++] = (struct s3_header){pair, equals ? equals + 1 : ""};
}

void request_init(struct request *r, const char *uri)
{
	char *path, *query, *pair;

	r->fault = FAULT_NONE;
	r->method = r->path = r->bucket = r->key = "";
	r->header_count = r->param_count = 0;
	r->len = r->key_slashes = 0;
	r->is_form = false;
	*r->raw_path = 0;
	query = keep(r, uri, strlen(uri));
	path = strsep(&query, "?");
	if (!path)
		return;
	memcpy(r->raw_path, path, strlen(path) + 1);
	if (*path == '/' && text_unescape(path, false))
		r->path = path;
	else
		r->fault = FAULT_URI;
	while (!r->fault && (pair = strsep(&query, "&")))
		if (*pair)
			add_param(r, pair);
}

void request_add_header(struct request *r, const char *name, const char *value)
{
	struct s3_header *h = r->header, *end = h + r->header_count;
	char *lower = keep(r, name, strlen(name));
	const char *joined = r->text + r->len;
	size_t len;

	if (!lower)
		return;
	for (char *p = lower; *p; p++)
		*p = (char)tolower((unsigned char)*p);
	while (h < end && strcmp(h->name, lower) != 0)
		h++;
	if (h == r->header + REQUEST_HEADERS_MAX)
		r->fault = FAULT_HEAD_TOO_LARGE;
	if (h < end && append(r, h->value, strlen(h->value)))
		(void)append(r, ",", 1);
	value += strspn(value, " \t");
	for (len = strlen(value); len && strchr(" \t", value[len - 1]);)
		len--;
	if (!keep(r, value, len))
		return;
	*h = (struct s3_header){lower, joined};
	r->header_count += h == end;
}

/* libmicrohttpd 0.9.75 appends a folded line to the name of its header, not to the value. */
static bool may_be_folded(const char *name, const char *framing_name)
{
	return !strncmp(name, framing_name, strlen(framing_name)) && name[strlen(framing_name)];
}

bool request_has_ambiguous_length(const struct request *r, const char *version)
{
	const char *len = request_header(r, "content-length");
	const char *coding = request_header(r, "transfer-encoding");

	if (r->fault) /* its headers are incomplete */
		return true;
	for (const struct s3_header *h = r->header; h < r->header + r->header_count; h++)
		if (!*h->name || h->name[strspn(h->name, REQUEST_TOKEN_CHARS)] ||
		    strchr(h->value, '\r') || may_be_folded(h->name, "content-length") ||
		    may_be_folded(h->name, "transfer-encoding"))
			return true;
	/* The values of a repeated header have been joined, so they pass neither test. */
	if (coding)
		return len || strcasecmp(coding, "chunked") != 0 || !strcmp(version, "HTTP/1.0");
	return len && !text_number(len, INT64_MAX, &(uint64_t){0});
}

/* The length of the bucket's name at the start of the host; 0: there is none. */
static size_t bucket_in_host(const char *host, const char *domain)
{
	const size_t len = host ? strcspn(host, ":") : 0, domain_len = strlen(domain);

	if (!domain_len || len < domain_len + 2 || host[len - domain_len - 1] != '.' ||
	    strncasecmp(host + len - domain_len, domain, domain_len) != 0)
		return 0;
	return len - domain_len - 1;
}

const char *request_trim_key(const char *key)
{
	const char *rest = key + strspn(key, "/");

	return *rest ? rest : key;
}

void request_locate(struct request *r, const char *method, const char *domain)
{
	const char *name = request_header(r, "host"), *key = r->path + 1, *bucket;
	size_t len = bucket_in_host(name, domain);

	r->method = method;
	r->bucket_in_host = len;
	if (r->fault)
		return;
	if (!len) {
		name = key;
		len = strcspn(name, "/");
		key += len + (name[len] == '/');
	}
	if (!len && r->path[1])
		r->fault = FAULT_URI;
	bucket = keep(r, name, len);
	if (!bucket)
		return;
	r->bucket = bucket;
	r->key = request_trim_key(key);
	r->key_slashes = (size_t)(r->key - key);
}

void request_set_header(struct request *r, const char *name, const char *value)
{
	for (uint32_t n = 0; n < r->header_count; n++)
		if (!strcasecmp(r->header[n].name, name))
			r->header[n] = r->header[--r->header_count];
	request_add_header(r, name, value);
}

bool request_is_hoisted(const char *name)
{
	static const char *const names[] = {"cache-control",    "content-disposition",
					    "content-encoding", "content-language",
					    "content-md5",      "content-type",
					    "expires",          "if-match",
					    "if-none-match"};

	for (size_t n = 0; n < sizeof names / sizeof *names; n++)
		if (!strcasecmp(name, names[n]))
			return true;
	return !strncasecmp(name, "x-amz-", 6);
}

/* An SDK that presigns has no body, and adds the checksum of an empty one by default. */
static bool is_default_checksum(const struct s3_header *p)
{
	return !strcasecmp(p->name, "x-amz-sdk-checksum-algorithm") ||
	       (!strncasecmp(p->name, "x-amz-checksum-", 15) &&
		request_word_in("AAAAAA== AAAAAAAAAAA= 2jmj7l5rSw0yVb/vlWAYkK/YBwk= "
				"47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU= "
				"z4PhNX7vuL3xVChQ1m2AB9Yg5AULVxXcg/SpIdNs6c5H0NE8XYXysP+DGNKH"
				"fuwvY7kxvUdBeoGlODJ6+SfaPg== "
				"1B2M2Y8AsgTpgAmY7PhCfg== 70bbN1HY6Zk= LQaABTjTlMI= "
				"maoG0wFHmNhgAcMkRo1Jfw== ",
				p->value));
}

void request_hoist(struct request *r)
{
	const char *of_signature = request_param(r, "AWSAccessKeyId")
					   ? "AWSAccessKeyId Expires Signature "
					   : "X-Amz-Algorithm X-Amz-Credential X-Amz-Date "
					     "X-Amz-Expires X-Amz-SignedHeaders X-Amz-Signature ";
	uint32_t kept = 0;

	for (uint32_t n = 0; n < r->param_count; n++) {
		const struct s3_header p = r->param[n];

		if (request_word_in(of_signature, p.name) || is_default_checksum(&p))
			continue;
		if (request_is_hoisted(p.name))
			request_set_header(r, p.name, p.value);
		else
			r->param[kept++] = p;
	}
	r->param_count = kept;
}

const char *request_url_header(const struct request *r, const char *name)
{
	for (uint32_t n = r->param_count; n; n--)
		if (!strcasecmp(r->param[n - 1].name, name))
			return r->param[n - 1].value;
	return NULL;
}

static const char *find(const struct s3_header *fields, uint32_t count, const char *name)
{
	for (uint32_t n = 0; n < count; n++)
		if (!strcmp(fields[n].name, name))
			return fields[n].value;
	return NULL;
}

const char *request_header(const struct request *r, const char *name)
{
	return find(r->header, r->header_count, name);
}

const char *request_param(const struct request *r, const char *name)
{
	return find(r->param, r->param_count, name);
}

enum fault request_copy_source(struct request *r, const char **bucket, const char **key,
			       const char **version)
{
	const char *value = request_header(r, "x-amz-copy-source");
	const char *query = strstr(value, "?versionId=");
	char *path = keep(r, value, query ? (size_t)(query - value) : strlen(value));

	if (!path)
		return r->fault;
	query = query ? query + strlen("?versionId=") : "";
	*version = *query ? query : NULL;
	if (!text_unescape(path, false))
		return FAULT_ARGUMENT;
	path += *path == '/';
	*bucket = strsep(&path, "/");
	*key = path;
	return path && *path ? FAULT_NONE : FAULT_ARGUMENT;
}

bool request_word_in(const char *list, const char *word)
{
	for (size_t len; *list; list += len + 1) {
		len = strcspn(list, " ");
		if (!strncmp(list, word, len) && !word[len])
			return true;
	}
	return false;
}

enum range_result request_range(const char *value, uint64_t size, bool exact, uint64_t *off,
				uint64_t *len)
{
	uint64_t first = 0, last = UINT64_MAX;
	bool has_first, has_last;

	if (strncmp(value, "bytes=", 6) != 0)
		return RANGE_MALFORMED;
	value += 6;
	has_first = text_take_number(&value, UINT64_MAX, &first);
	if (*value++ != '-')
		return RANGE_MALFORMED;
	has_last = text_take_number(&value, UINT64_MAX, &last);
	if (*value || first > last || (exact ? !has_first || !has_last : !has_first && !has_last))
		return RANGE_MALFORMED;
	if (!has_first) {
		first = last < size ? size - last : 0;
		last = UINT64_MAX;
	}
	if (first >= size || (exact && last >= size))
		return RANGE_UNSATISFIABLE;
	*off = first;
	*len = (last < size ? last + 1 : size) - first;
	return RANGE_OK;
}
