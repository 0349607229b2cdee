/*
 * request: the head of an HTTP request, decoded and within its limits.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_REQUEST_H
#define VS_TOOLS_REQUEST_H

#include "tools/s3/common/sigv4.h"
#include "tools/s3/wire/fault.h"

#define REQUEST_HEAD_MAX 16384u /* bytes of the URI and the headers */
#define REQUEST_HEADERS_MAX 128u
#define REQUEST_PARAMS_MAX 32u
#define REQUEST_TOKEN_CHARS "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~"

/* All strings but the method lie in `text`, so it is not to be copied. */
struct request {
	enum fault fault; /* the first; the rest is incomplete then */
	const char *method, *path;
	const char *bucket, *key; /* "": none */
	size_t key_slashes;       /* that were dropped from the key's beginning */
	bool bucket_in_host;
	bool is_form; /* the key and the headers have come from a form */
	uint32_t header_count, param_count;
	struct s3_header header[REQUEST_HEADERS_MAX], param[REQUEST_PARAMS_MAX];
	size_t len;
	char text[REQUEST_HEAD_MAX];
	char raw_path[REQUEST_HEAD_MAX]; /* as it was sent */
};

/* Begin with the URI as it was sent. */
void request_init(struct request *r, const char *uri);
/* The values of a repeated header are joined with commas. */
void request_add_header(struct request *r, const char *name, const char *value);
/*
 * After the last header: whether a proxy could see the request end elsewhere than the HTTP library
 * does (RFC 9112, 5.1, 5.2, 6.1 and 6.3).  Nothing more may be read from its connection then.
 */
bool request_has_ambiguous_length(const struct request *r, const char *version);
/* After the last header.  A host BUCKET.domain names the bucket.  method outlives r. */
void request_locate(struct request *r, const char *method, const char *domain);
/* As request_add_header, but an earlier value is replaced. */
void request_set_header(struct request *r, const char *name, const char *value);
/* Whether a parameter with this name, in any case, stands for a header. */
bool request_is_hoisted(const char *name);
/* After authentication: those parameters become headers, and those of the signature go. */
void request_hoist(struct request *r);

/* NULL: absent.  name is in lower case for a header. */
const char *request_header(const struct request *r, const char *name);
const char *request_param(const struct request *r, const char *name);
/* The value that request_hoist will give to the header, or NULL. */
const char *request_url_header(const struct request *r, const char *name);
/* Split x-amz-copy-source, which must be present.  *key keeps its leading slashes. */
enum fault request_copy_source(struct request *r, const char **bucket, const char **key,
			       const char **version);

/* Whether the word is in a list with one space after each word. */
bool request_word_in(const char *list, const char *word);

enum range_result { RANGE_OK, RANGE_MALFORMED, RANGE_UNSATISFIABLE };
/* One range of RFC 9110 in an object of that size.  exact: both ends are given, and lie in it. */
enum range_result request_range(const char *value, uint64_t size, bool exact, uint64_t *off,
				uint64_t *len);

/* Without leading slashes, as on MinIO, unless nothing else would be left. */
const char *request_trim_key(const char *key);

#endif
