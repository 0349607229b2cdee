/* fuzz_gateway_web: forms and their policies, bucket policies, CORS rules, ACLs, tags and names. */
#include "engine/base/assert.h"
#include "tools/s3/server/document.h"
#include "tools/s3/wire/auth.h"
#include "tools/s3/wire/cors.h"
#include "tools/s3/wire/lifecycle_rules.h"
#include "tools/s3/wire/policy.h"
#include "tools/s3/wire/tags.h"

#define NOW_S 1369353600 /* 20130524T000000Z */
#define PART "--b\r\nContent-Disposition: form-data; name="

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static struct form form;

static enum fault read_form(struct bytes body, size_t piece_len, struct text *out)
{
	enum fault fault = form_init(&form, "multipart/form-data; boundary=b");
	struct form_limits limits = {.min_len = 1, .max_len = 1000};
	struct bytes content;
	struct auth auth;

	for (size_t at = 0; at < body.len && !fault; at += piece_len) {
		fault = form_feed(&form,
				  bytes_of((const char *)body.p + at,
					   body.len - at < piece_len ? body.len - at : piece_len),
				  &content);
		text_add(out, content);
	}
	if (!fault && form.state >= FORM_IN_FILE) {
		if (!auth_parse_form(&form, &auth))
			(void)auth_verify(&auth, NULL, "secret");
		fault = form_check_policy(&form, "bucket", NOW_S, &limits, out);
	}
	vs_assert(limits.min_len >= 1 && limits.max_len <= 1000);
	form_fini(&form);
	return fault;
}

/* The outcome must not depend on the pieces in which the body arrives. */
static void as_form(struct bytes body)
{
	struct text whole = {0}, pieces = {0};

	vs_assert(read_form(body, body.len + 1, &whole) == read_form(body, 7, &pieces));
	vs_assert(!bytes_cmp(text_bytes(&whole), text_bytes(&pieces)));
	text_fini(&whole);
	text_fini(&pieces);
}

static void as_form_policy(struct bytes json)
{
	struct text body = {0}, out = {0};

	text_put(&body, PART "key\r\n\r\nup/k\r\n" PART "content-type\r\n\r\na/b, a/c\r\n" PART
			     "policy\r\n\r\n");
	EVP_EncodeBlock((uint8_t *)text_take(&body, (json.len + 2) / 3 * 4), json.p, (int)json.len);
	text_put(&body, "\r\n" PART "file\r\n\r\n");
	(void)read_form(text_bytes(&body), body.len, &out);
	text_fini(&body);
	text_fini(&out);
}

static void check_stored_form(const struct tags *tags)
{
	static struct tags again;
	struct text stored = {0};

	tags_put_query(tags, &stored);
	vs_assert(!tags_from_query(text_string(&stored), &again) && again.count == tags->count);
	for (uint32_t n = 0; n < again.count; n++)
		vs_assert(!strcmp(again.tag[n].key, tags->tag[n].key) &&
			  !strcmp(again.tag[n].value, tags->tag[n].value));
	text_fini(&stored);
}

static void as_cors(struct bytes xml, const char *origin, const char *headers)
{
	struct text out = {0};

	cors_answer(xml, &(struct cors_query){origin, "PUT", headers}, &out);
	vs_assert(!out.len || (!cors_check(xml) && !memchr(out.p, '\n', out.len)));
	text_fini(&out);
}

/* What is stored must mean the same as what was sent. */
static void as_lifecycle(struct bytes xml)
{
	const struct lifecycle_object object = {"logs/k", "a=1", 100, 1000000};
	const struct lifecycle_rule *first;
	struct lifecycle_rules sent, again;
	struct text stored = {0}, why = {0};

	if (!lifecycle_rules_parse(xml, &sent, &why)) {
		text_put(&stored, "<LifecycleConfiguration>");
		lifecycle_rules_put_xml(&sent, &stored);
		text_put(&stored, "</LifecycleConfiguration>");
		vs_assert(!lifecycle_rules_parse(text_bytes(&stored), &again, &why));
		vs_assert(lifecycle_rules_expiry_s(&sent, &object, &first) ==
			  lifecycle_rules_expiry_s(&again, &object, &first));
		lifecycle_rules_fini(&again);
	}
	lifecycle_rules_fini(&sent);
	text_fini(&stored);
	text_fini(&why);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct tags tags;
	struct text text = {0};
	struct bytes input;

	text_add(&text, bytes_of(data, len));
	input = text_bytes(&text);
	(void)form_init(&form, input.p);
	form_fini(&form);
	as_form(input);
	as_form_policy(input);
	as_cors(input, "https://app.example", "content-type, x-a");
	as_cors(bytes_text("<CORSConfiguration><CORSRule><AllowedOrigin>a*b</"
			   "AllowedOrigin><AllowedMethod>PUT</AllowedMethod><AllowedHeader>*</"
			   "AllowedHeader></CORSRule></CORSConfiguration>"),
		input.p, input.p);
	if (policy_allows(input,
			  &(struct policy_query){"bucket", len % 2 ? POLICY_GET : POLICY_LIST,
						 "pub/k"}))
		vs_assert(!policy_check(input, "bucket", NULL) &&
			  policy_check(input, "other", NULL));
	if (!tags_from_xml(input, &tags) || !tags_from_query(input.p, &tags))
		check_stored_form(&tags);
	(void)document_acl(input, 0, &(bool){false});
	(void)document_access_block(input, &(uint8_t){0});
	as_lifecycle(input);
	text_fini(&text);
	return 0;
}
