/* The XML documents that the client reads: Error, ListBucketResult and ListVersionsResult. */
#include "tools/s3/client/s3_int.h"

#include "tools/s3/common/xml.h"

#include <ctype.h>
#include <stdlib.h>

struct parser {
	struct s3_reply *reply;
	s3_key_fn *each;
	void *arg;
	struct s3_object object; /* the current entry of a listing */
};

static void root(void *arg, const char *name)
{
	struct parser *p = arg;

	p->reply->is_error = !strcmp(name, "Error");
	p->reply->is_listing =
		!strcmp(name, "ListBucketResult") || !strcmp(name, "ListVersionsResult");
}

static void copy_if_fits(char *out, size_t cap, const char *text)
{
	if (strlen(text) < cap)
		memcpy(out, text, strlen(text) + 1);
}

/* 0 if it is no time since 1970. */
static uint64_t seconds_of(const char *text)
{
	struct tm tm = {0};
	const time_t seconds = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm) ? timegm(&tm) : 0;

	return seconds > 0 ? (uint64_t)seconds : 0;
}

static void element(void *arg, uint32_t depth, const char *name, const char *text)
{
	struct parser *p = arg;
	struct s3_reply *r = p->reply;

	text = text ? text : "";
	if (depth == 2 && !strcmp(name, "Code")) {
		/* It goes into logs and terminals.  The message is left out: it may quote keys. */
		for (size_t i = 0; i < sizeof r->code - 1 && isalnum((unsigned char)text[i]); i++)
			r->code[i] = text[i];
	} else if (depth == 2 && !strcmp(name, "Region")) {
		copy_if_fits(r->region, sizeof r->region, text);
	} else if (depth == 2 && !strcmp(name, "Endpoint")) {
		copy_if_fits(r->endpoint, sizeof r->endpoint, text);
	} else if (depth == 2 && !strcmp(name, "IsTruncated")) {
		r->truncated = !strcmp(text, "true");
	} else if (depth == 2 &&
		   (!strcmp(name, "NextContinuationToken") || !strcmp(name, "NextKeyMarker"))) {
		copy_if_fits(r->token, sizeof r->token, text);
	} else if (depth == 2 && !strcmp(name, "NextVersionIdMarker")) {
		copy_if_fits(r->next_version, sizeof r->next_version, text);
	} else if (depth == 3 && !strcmp(name, "VersionId")) {
		copy_if_fits(p->object.version, sizeof p->object.version, text);
	} else if (depth == 3 && !strcmp(name, "LastModified")) {
		p->object.stored_s = seconds_of(text);
	} else if (depth == 3 && !strcmp(name, "StorageClass")) {
		p->object.is_archived = !strcmp(text, "GLACIER") || !strcmp(text, "DEEP_ARCHIVE");
	} else if (depth == 3 && !strcmp(name, "Key")) {
		copy_if_fits(p->object.key, sizeof p->object.key, text);
	} else if (depth == 3 && !strcmp(name, "Size")) {
		p->object.len = strtoull(text, NULL, 10);
	} else if (depth == 2 && *p->object.key && p->each) {
		if (strcmp(name, "DeleteMarker") != 0)
			p->each(p->arg, &p->object);
		p->object = (struct s3_object){.len = 0};
	}
}

void s3_reply_parse(struct bytes xml, s3_key_fn *each, void *arg, struct s3_reply *out)
{
	struct parser p = {.reply = out, .each = each, .arg = arg};

	*out = (struct s3_reply){.valid = false};
	out->valid = xml_read(xml, &(struct xml_reader){root, element, &p});
}
