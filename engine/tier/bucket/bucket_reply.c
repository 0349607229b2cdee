#include "engine/tier/bucket/bucket_reply.h"

#include <string.h>

const struct bucket_reply bucket_replies[] = {
	{"NoSuchKey", 404, VS_ERR_NOENT, "the object does not exist"},
	{"InvalidRange", 416, VS_ERR_NOENT, "the object is too short"},
	{"NoSuchBucket", 0, VS_ERR_TIER_REFUSED, "the bucket does not exist"},
	{"InvalidAccessKeyId", 0, VS_ERR_TIER_REFUSED,
	 "wrong credentials: the access key is unknown"},
	{"SignatureDoesNotMatch", 0, VS_ERR_TIER_REFUSED,
	 "wrong credentials: the secret key does not match"},
	{"ExpiredToken", 0, VS_ERR_TIER_REFUSED, "the credentials have expired"},
	{"AccessDenied", 0, VS_ERR_TIER_REFUSED,
	 "access to the bucket is denied for these credentials"},
	{"RequestTimeTooSkewed", 0, VS_ERR_TIER_REFUSED,
	 "the clocks of this machine and the server differ"},
	{"AuthorizationHeaderMalformed", 0, VS_ERR_TIER_REFUSED, "wrong region: set tier-region="},
	{"PermanentRedirect", 0, VS_ERR_TIER_REFUSED,
	 "the bucket is at another endpoint or in another region"},
	{"InvalidObjectState", 0, VS_ERR_TIER_REFUSED, "the object is archived"},
	{"QuotaExceeded", 0, VS_ERR_TIER_REFUSED, BUCKET_FULL},
	{"XMinioAdminBucketQuotaExceeded", 0, VS_ERR_TIER_REFUSED, BUCKET_FULL},
	{"RequestTimeout", 0, VS_ERR_TIER_DOWN, "the request did not arrive intact"},
	{"BadDigest", 0, VS_ERR_TIER_DOWN, "the request did not arrive intact"},
	{"IncompleteBody", 0, VS_ERR_TIER_DOWN, "the request did not arrive intact"},
	{"SlowDown", 0, VS_ERR_TIER_DOWN, "the server is busy"},
	{"Throttling", 0, VS_ERR_TIER_DOWN, "the server is busy"},
	{"ThrottlingException", 0, VS_ERR_TIER_DOWN, "the server is busy"},
	{"RequestLimitExceeded", 0, VS_ERR_TIER_DOWN, "the server is busy"},
	{"RequestThrottled", 0, VS_ERR_TIER_DOWN, "the server is busy"},
	{"TooManyRequests", 0, VS_ERR_TIER_DOWN, "the server is busy"},
	{NULL, 307, VS_ERR_TIER_DOWN, "the server redirects the request"},
	{NULL, 408, VS_ERR_TIER_DOWN, "the request did not arrive intact"},
	{NULL, 409, VS_ERR_TIER_DOWN, "the server is busy"},
	{NULL, 429, VS_ERR_TIER_DOWN, "the server is busy"},
	{NULL, 507, VS_ERR_TIER_REFUSED, BUCKET_FULL},
	{NULL, 2, VS_ERR_TIER_DOWN, "the server failed"},
	{NULL, 5, VS_ERR_TIER_DOWN, "the server failed"},
	{NULL, 0, VS_ERR_TIER_REFUSED, "the server refused the request"},
};
const uint32_t bucket_reply_count = sizeof bucket_replies / sizeof *bucket_replies;

const struct bucket_reply *bucket_reply_find(uint32_t status, const char *code)
{
	const struct bucket_reply *row = bucket_replies;

	while ((row->code && strcmp(row->code, code) != 0) ||
	       (row->status && row->status != status && row->status != status / 100))
		row++;
	return row;
}
