#include "tools/s3/server/payload.h"

#include <stdio.h>

#define EMPTY_HASH "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define TRAILER_SIGNATURE "x-amz-trailer-signature"

/* By the value of x-amz-content-sha256. */
static const struct payload_form {
	const char *name;
	bool hashed, chunked, has_trailer;
} forms[] = {
	{AUTH_UNSIGNED, false, false, false},
	{"STREAMING-UNSIGNED-PAYLOAD-TRAILER", false, true, true},
	{"STREAMING-" SIGV4_ALGORITHM "-PAYLOAD", true, true, false},
	{"STREAMING-" SIGV4_ALGORITHM "-PAYLOAD-TRAILER", true, true, true},
	{NULL, true, false, false}, /* the hash itself */
};

/* --- what the head announces --- */

static enum fault find_form(struct payload *p)
{
	const char *name = p->auth->payload_hash;
	uint8_t hash[SIGV4_HASH_LEN];

	for (p->form = forms; p->form->name; p->form++)
		if (!strcmp(p->form->name, name))
			return FAULT_NONE;
	if (text_from_hex(name, hash, sizeof hash))
		return FAULT_NONE;
	return strncmp(name, "STREAMING-", 10) ? FAULT_ARGUMENT : FAULT_NOT_IMPLEMENTED;
}

static enum fault find_length(struct payload *p, const struct request *r)
{
	const bool in_pieces = r->is_form || request_header(r, "transfer-encoding");
	const char *len = request_header(r, p->form->chunked ? "x-amz-decoded-content-length"
							     : "content-length");

	p->expected_len = UINT64_MAX;
	if (!len)
		return p->rules.needs_length && !in_pieces ? FAULT_NO_LENGTH : FAULT_NONE;
	if (!text_number(len, INT64_MAX, &p->expected_len))
		return FAULT_ARGUMENT;
	return p->expected_len > p->rules.max_len ? p->rules.too_long : FAULT_NONE;
}

static enum fault choose_kind(struct payload *p, enum sum_kind kind)
{
	if (!kind)
		return FAULT_NOT_IMPLEMENTED;
	if (p->has_sum || (p->rules.kind && p->rules.kind != kind))
		return FAULT_SUM_KIND;
	p->rules.kind = kind;
	return FAULT_NONE;
}

static enum fault expect_sum(struct payload *p, const char *value)
{
	p->has_sum = true;
	return text_from_base64(value, p->expected.sum.value, meta_sum_len(p->rules.kind))
		       ? FAULT_NONE
		       : FAULT_DIGEST;
}

static enum fault find_sum(struct payload *p, const struct request *r)
{
	const char *algorithm = request_header(r, "x-amz-sdk-checksum-algorithm");
	const char *trailer = request_header(r, "x-amz-trailer");
	enum fault fault = algorithm ? choose_kind(p, sum_kind_of(algorithm)) : FAULT_NONE;

	for (enum sum_kind kind = SUM_NONE + 1; kind < SUM_KINDS && !fault; kind++) {
		const char *value = request_header(r, sum_names[kind].header);

		if (value && !(fault = choose_kind(p, kind)))
			fault = expect_sum(p, value);
	}
	if (fault || !trailer)
		return fault;
	p->awaits_trailer = true;
	return p->form->has_trailer ? choose_kind(p, sum_kind_of(trailer)) : FAULT_TRAILER;
}

enum fault payload_init(struct payload *p, const struct request *r, const struct auth *auth,
			const struct payload_rules *rules)
{
	const char *md5 = request_header(r, "content-md5");
	enum fault fault;

	*p = (struct payload){.rules = *rules, .auth = auth, .has_md5 = md5};
	memcpy(p->signature, auth->signature, sizeof p->signature);
	fault = find_form(p);
	if (!fault)
		fault = find_length(p, r);
	if (!fault && !rules->foreign_sum)
		fault = find_sum(p, r);
	if (!fault && md5 && !text_from_base64(md5, p->expected.md5, sizeof p->expected.md5))
		fault = FAULT_BAD_MD5;
	if (fault)
		return fault;
	summer_init(&p->content, p->rules.kind, rules->is_content || md5);
	summer_init(&p->hash, p->form->hashed ? SUM_SHA256 : SUM_NONE, false);
	return FAULT_NONE;
}

void payload_fini(struct payload *p)
{
	summer_fini(&p->content);
	summer_fini(&p->hash);
}

/* --- the body --- */

/* Each signature covers the one before it, and what was hashed since. */
static enum fault check_signature(struct payload *p, const char *algorithm, const char *middle,
				  const char *given)
{
	char hex[SIGV4_HEX_MAX], rest[3 * SIGV4_HEX_MAX + 1];
	struct digest hash;

	if (!p->form->hashed)
		return FAULT_NONE;
	if (!summer_take(&p->hash, &hash))
		return FAULT_UNAVAILABLE;
	sigv4_hex(hash.sum.value, SIGV4_HASH_LEN, hex);
	snprintf(rest, sizeof rest, "%s\n%s%s", p->signature, middle, hex);
	if (!sigv4_sign_text(&p->auth->signer, algorithm, rest, p->signature))
		return FAULT_UNAVAILABLE;
	return auth_same_signature(p->signature, given) ? FAULT_NONE : FAULT_SIGNATURE;
}

static enum fault take_trailer(struct payload *p, struct bytes line)
{
	char name[CHUNKED_LINE_MAX], *value = name;

	memcpy(name, line.p, line.len + 1);
	(void)strsep(&value, ":");
	if (!value || !p->form->has_trailer || p->trailer_is_signed)
		return FAULT_TRAILER;
	value += strspn(value, " ");
	if (!strcmp(name, TRAILER_SIGNATURE)) {
		p->trailer_is_signed = true;
		return check_signature(p, SIGV4_ALGORITHM "-TRAILER", "", value);
	}
	if (!p->awaits_trailer || sum_kind_of(name) != p->rules.kind)
		return FAULT_TRAILER;
	p->awaits_trailer = false;
	summer_add(&p->hash, line);
	summer_add(&p->hash, bytes_text("\n"));
	return expect_sum(p, value);
}

static enum fault take_content(struct payload *p, struct bytes content)
{
	p->len += content.len;
	if (p->len > p->expected_len)
		return FAULT_INCOMPLETE;
	if (p->len > p->rules.max_len)
		return p->rules.too_long;
	summer_add(&p->content, content);
	summer_add(&p->hash, content);
	return FAULT_NONE;
}

enum fault payload_next(struct payload *p, struct bytes *in, struct bytes *content)
{
	struct bytes piece = *in;

	*content = bytes_text("");
	if (!p->form->chunked)
		in->len = 0;
	switch (p->form->chunked ? chunked_next(&p->chunked, in, &piece) : CHUNKED_DATA) {
	case CHUNKED_MORE:
		return FAULT_NONE;
	case CHUNKED_DATA:
		*content = piece;
		return take_content(p, piece);
	case CHUNKED_CHUNK_END:
		return check_signature(p, SIGV4_ALGORITHM "-PAYLOAD", EMPTY_HASH "\n", piece.p);
	case CHUNKED_TRAILER:
		return take_trailer(p, piece);
	case CHUNKED_MALFORMED:
		break;
	}
	return FAULT_CHUNKS;
}

static enum fault check_hash(struct payload *p)
{
	uint8_t expected[SIGV4_HASH_LEN];
	struct digest hash;

	if (!summer_take(&p->hash, &hash))
		return FAULT_UNAVAILABLE;
	return text_from_hex(p->auth->payload_hash, expected, sizeof expected) &&
			       !memcmp(expected, hash.sum.value, sizeof expected)
		       ? FAULT_NONE
		       : FAULT_PAYLOAD_HASH;
}

enum fault payload_end(struct payload *p, struct digest *out)
{
	const struct payload_form *form = p->form;

	*out = (struct digest){.parts = 0};
	if ((form->chunked && !chunked_may_end(&p->chunked)) ||
	    (p->expected_len != UINT64_MAX && p->len != p->expected_len))
		return FAULT_INCOMPLETE;
	if (p->awaits_trailer || (form->hashed && form->has_trailer && !p->trailer_is_signed))
		return FAULT_TRAILER;
	if (!summer_take(&p->content, out))
		return FAULT_UNAVAILABLE;
	if ((p->has_md5 && memcmp(out->md5, p->expected.md5, sizeof out->md5) != 0) ||
	    (p->has_sum &&
	     memcmp(out->sum.value, p->expected.sum.value, meta_sum_len(out->sum.kind)) != 0))
		return FAULT_DIGEST;
	return form->name ? FAULT_NONE : check_hash(p);
}
