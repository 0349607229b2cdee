/* PostObject: a put whose key, headers and signature are the fields of a form. */
#include "tools/gateway/api.h"

#include "tools/gateway/wire/media_type.h"

/* The request's own headers and parameters are not signed, and describe the form. */
static void replace_head(struct request *r, const struct form *f)
{
	uint32_t kept = 0;

	for (uint32_t n = 0; n < r->header_count; n++)
		if (request_word_in("host x-forwarded-proto ", r->header[n].name))
			r->header[kept++] = r->header[n];
	r->header_count = kept;
	r->param_count = 0;
	r->key = request_trim_key(form_field(f, "key"));
	r->is_form = true;
	for (const struct s3_header *h = f->field; h < f->field + f->count; h++) {
		if (!strcmp(h->name, "acl"))
			request_set_header(r, "x-amz-acl", h->value);
		else if (request_is_hoisted(h->name) &&
			 !request_word_in("x-amz-algorithm x-amz-credential x-amz-signature ",
					  h->name))
			request_set_header(r, h->name, h->value);
	}
	if (!request_header(r, "content-type") && media_type_of(r->key)) /* as on MinIO */
		request_set_header(r, "content-type", media_type_of(r->key));
}

enum fault api_take_form(struct api_call *c)
{
	enum fault fault;

	if (!*form_field(c->form, "key"))
		return api_refuse(c, FAULT_FORM_FIELD, "key");
	c->form_limits = (struct form_limits){0, API_CONTENT_MAX};
	fault = form_check_policy(c->form, c->request.bucket, actor_now_ns(&c->actor) / 1000000000,
				  &c->form_limits, &c->detail);
	replace_head(&c->request, c->form);
	return fault ? fault : c->request.fault;
}

static void put_redirect(const struct request *r, const char *url, const char *etag, struct text *t)
{
	const size_t len = strcspn(url, "#");

	text_printf(t, "%.*s%sbucket=%s&key=", (int)len, url, memchr(url, '?', len) ? "&" : "?",
		    r->bucket);
	text_put_url(t, r->key, "");
	text_put(t, "&etag=");
	text_put_url(t, etag, "");
	text_put(t, url + len);
}

/* As on S3, a status or a URL that cannot be used is ignored. */
static void answer(struct api_call *c, const char *etag, struct text *location)
{
	const char *url = form_field(c->form, "success_action_redirect");
	const char *status = form_field(c->form, "success_action_status");
	struct text *t = &c->reply.body;

	url = *url ? url : form_field(c->form, "redirect");
	if (text_matches("http*://?*", url) && text_is_header_value(url)) {
		c->reply.status = 303;
		put_redirect(&c->request, url, etag, location);
		return;
	}
	api_put_location(c, location);
	c->reply.status = !strcmp(status, "200") ? 200 : !strcmp(status, "201") ? 201 : 204;
	if (c->reply.status != 201)
		return;
	api_header(c, "Content-Type", "application/xml");
	text_put(t, TEXT_XML_DECLARATION "<PostResponse>");
	text_xml(t, "Location", text_string(location));
	text_xml(t, "Bucket", c->request.bucket);
	text_xml(t, "Key", c->request.key);
	text_xml(t, "ETag", etag);
	text_put(t, "</PostResponse>");
}

enum fault api_post_object(struct api_call *c)
{
	struct text location = {0};
	struct version v;
	const enum fault fault = c->sink.size < c->form_limits.min_len ? FAULT_FORM_TOO_SMALL
								       : api_store_object(c, &v);

	if (fault)
		return fault;
	answer(c, v.etag, &location);
	api_header(c, "Location", text_string(&location));
	c->reply.headers.bad |= location.bad;
	text_fini(&location);
	return FAULT_NONE;
}
