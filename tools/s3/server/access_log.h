/*
 * access_log: one line for each request and for each further object that is read or deleted, in the
 * format of Amazon S3's server access logs.
 *
 * The file is opened again when its name leads elsewhere, so it can be rotated without a signal.
 * A line that cannot be written is lost, and the daemon's log reports that.
 *
 * Thread rule: access_log_write from any thread.  It blocks.
 */
#ifndef VS_TOOLS_ACCESS_LOG_H
#define VS_TOOLS_ACCESS_LOG_H

#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

#define ACCESS_LOG_UNKNOWN UINT64_MAX

struct access_log;

/* Any string may be hostile, and is shown as "-" if it is NULL or empty. */
struct access_record {
	const struct request *request; /* NULL for what a lifecycle rule does */
	const char *bucket, *key, *version;
	const char *request_line; /* of access_log_request_line */
	const char *address, *requester, *id;
	const char *operation; /* such as REST.GET.OBJECT */
	const char *error_code, *signature_version, *authentication;
	unsigned status;
	int64_t time_s;
	uint64_t owner, object_bytes; /* or ACCESS_LOG_UNKNOWN */
	uint64_t sent_bytes, total_ms;
};

/* Returns 0 or an errno. */
int access_log_open(const char *path, struct access_log **out);
/* log may be NULL. */
void access_log_close(struct access_log *log);

/* Append the first line of a request that has not been hoisted, without its signature. */
void access_log_request_line(const struct request *r, const char *version, struct text *line);
void access_log_write(struct access_log *log, const struct access_record *r);

#endif
