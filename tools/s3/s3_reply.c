/* The two XML documents that the client reads: Error and ListBucketResult. */
#include "tools/s3/s3_int.h"

#include <ctype.h>
#include <expat.h>
#include <stdlib.h>

struct parser {
	struct s3_reply *reply;
	s3_key_fn *each;
	void *arg;
	uint32_t depth;
	size_t len;
	bool overflow;
	char text[OBJSTORE_TOKEN_MAX];
	char key[OBJSTORE_TOKEN_MAX]; /* of the current entry of a listing */
	uint64_t key_len;             /* the size of its object */
};

static void element_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
	struct parser *p = arg;

	(void)attributes;
	if (!p->depth++) {
		p->reply->is_error = !strcmp(name, "Error");
		p->reply->is_listing = !strcmp(name, "ListBucketResult");
	}
	p->len = 0;
	p->overflow = false;
}

static void element_text(void *arg, const XML_Char *text, int len)
{
	struct parser *p = arg;

	p->overflow |= (size_t)len >= sizeof p->text - p->len;
	if (p->overflow)
		return;
	memcpy(p->text + p->len, text, (size_t)len);
	p->len += (size_t)len;
}

static void copy_if_fits(char *out, size_t cap, const char *text)
{
	if (strlen(text) < cap)
		memcpy(out, text, strlen(text) + 1);
}

static void element_end(void *arg, const XML_Char *name)
{
	struct parser *p = arg;
	struct s3_reply *r = p->reply;

	p->text[p->overflow ? 0 : p->len] = 0;
	if (p->depth == 2 && !strcmp(name, "Code")) {
		/* It goes into logs and terminals.  The message is left out: it may quote keys. */
		for (size_t i = 0; i < sizeof r->code - 1 && isalnum((unsigned char)p->text[i]);
		     i++)
			r->code[i] = p->text[i];
	} else if (p->depth == 2 && !strcmp(name, "Region")) {
		copy_if_fits(r->region, sizeof r->region, p->text);
	} else if (p->depth == 2 && !strcmp(name, "Endpoint")) {
		copy_if_fits(r->endpoint, sizeof r->endpoint, p->text);
	} else if (p->depth == 2 && !strcmp(name, "IsTruncated")) {
		r->truncated = !strcmp(p->text, "true");
	} else if (p->depth == 2 && !strcmp(name, "NextContinuationToken")) {
		memcpy(r->token, p->text, sizeof r->token);
	} else if (p->depth == 3 && !strcmp(name, "Key")) {
		memcpy(p->key, p->text, sizeof p->key);
	} else if (p->depth == 3 && !strcmp(name, "Size")) {
		p->key_len = strtoull(p->text, NULL, 10);
	} else if (p->depth == 2 && *p->key && p->each) {
		p->each(p->arg, p->key, p->key_len);
		*p->key = 0;
		p->key_len = 0;
	}
	p->depth--;
}

void s3_reply_parse(struct bytes xml, s3_key_fn *each, void *arg, struct s3_reply *out)
{
	struct parser p = {.reply = out, .each = each, .arg = arg};
	XML_Parser expat = xml.len ? XML_ParserCreate(NULL) : NULL;
	const char *text = xml.p;

	*out = (struct s3_reply){.valid = false};
	if (!expat)
		return;
	/* A server may send white space to keep the connection alive. */
	for (; xml.len && isspace((unsigned char)*text); xml.len--)
		text++;
	XML_SetUserData(expat, &p);
	XML_SetElementHandler(expat, element_start, element_end);
	XML_SetCharacterDataHandler(expat, element_text);
	out->valid = XML_Parse(expat, text, (int)xml.len, XML_TRUE) == XML_STATUS_OK;
	XML_ParserFree(expat);
}
