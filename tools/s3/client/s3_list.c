/* Listings of objects and of their versions. */
#include "tools/s3/client/s3_int.h"

#include <stdio.h>
#include <stdlib.h>

struct page {
	const char *prefix; /* of the object store */
	struct objstore_listing *listing;
	char *version; /* may be NULL */
};

static void list_key(void *arg, const struct s3_object *o)
{
	const struct page *p = arg;
	struct objstore_listing *l = p->listing;
	const size_t skip = strlen(p->prefix);

	if (strncmp(o->key, p->prefix, skip) != 0)
		return;
	if (p->version)
		memcpy(p->version, o->version, S3_VERSION_MAX);
	l->is_archived = o->is_archived;
	l->stored_s = o->stored_s;
	l->each(l->arg, o->key + skip, o->len);
}

/* The token of a listing of versions is the next version, a space and the next key. */
static enum vs_err list_page(struct objstore *o, const struct s3_header *parameters,
			     bool of_versions, struct page page, char *why)
{
	struct objstore_listing *l = page.listing;
	char token[OBJSTORE_TOKEN_MAX + S3_VERSION_MAX] = "", *xml = NULL;
	struct s3_reply reply = {.valid = false};
	size_t len = 0;
	enum vs_err err = s3_query(o, parameters, &xml, &len, why);

	if (!err)
		s3_reply_parse(bytes_of(xml, len), NULL, NULL, &reply);
	if (reply.truncated)
		snprintf(token, sizeof token, "%s%s%s", of_versions ? reply.next_version : "",
			 of_versions ? " " : "", reply.token);
	if (err == VS_ERR_NOENT ||
	    (!err && (!reply.valid || !reply.is_listing || strlen(token) >= sizeof l->token ||
		      (reply.truncated && (!*reply.token || !strcmp(token, l->token)))))) {
		snprintf(why, OBJSTORE_WHY_MAX, "the server's reply is not a valid S3 listing");
		err = VS_ERR_TIER_DOWN;
	}
	if (!err && l->each) {
		s3_reply_parse(bytes_of(xml, len), list_key, &page, &reply);
		err = reply.valid ? VS_OK : VS_ERR_NOMEM;
	}
	if (!err)
		memcpy(l->token, token, strlen(token) + 1);
	free(xml);
	return err;
}

enum vs_err s3_list(struct objstore *o, struct objstore_listing *listing, char *why)
{
	char prefix[2 * OBJSTORE_URL_MAX + 1];
	const struct s3_header parameters[] = {{"continuation-token",
						*listing->token ? listing->token : NULL},
					       {"list-type", "2"},
					       {"prefix", prefix},
					       {NULL, NULL}};

	snprintf(prefix, sizeof prefix, "%s%s", s3_prefix(o), listing->prefix);
	return list_page(o, parameters, false, (struct page){s3_prefix(o), listing, NULL}, why);
}

enum vs_err s3_list_versions(struct objstore *o, struct objstore_listing *listing,
			     char version[S3_VERSION_MAX], char *why)
{
	const char *space = strchr(listing->token, ' ');
	char prefix[2 * OBJSTORE_URL_MAX + 1], marker[S3_VERSION_MAX];
	const struct s3_header parameters[] = {{"key-marker", space ? space + 1 : NULL},
					       {"prefix", prefix},
					       {"version-id-marker",
						space && space != listing->token ? marker : NULL},
					       {"versions", ""},
					       {NULL, NULL}};

	snprintf(marker, sizeof marker, "%.*s", (int)strcspn(listing->token, " "), listing->token);
	snprintf(prefix, sizeof prefix, "%s%s", s3_prefix(o), listing->prefix);
	return list_page(o, parameters, true, (struct page){s3_prefix(o), listing, version}, why);
}
