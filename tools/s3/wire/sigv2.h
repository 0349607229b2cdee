/*
 * sigv2: AWS Signature Version 2, with which boto3 and s3cmd presign by default.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_SIGV2_H
#define VS_TOOLS_SIGV2_H

#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

enum fault sigv2_verify_text(struct bytes text, const char *secret, const char *signature);
/* date: the Date header, or the parameter Expires.  r has not been hoisted. */
enum fault sigv2_verify_request(const struct request *r, const char *date, const char *secret,
				const char *signature);

#endif
