/*
 * s3: the object store interface over the S3 protocol, with libcurl (Signature Version 4).
 *
 * There is no default endpoint, and no metadata service is asked.  A redirect is followed only
 * within the endpoint's domain.  Certificates are verified against the system's authorities, or
 * those in AWS_CA_BUNDLE or the profile's ca_bundle.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_S3_H
#define VS_TOOLS_S3_H

#include "engine/tier/pack/objstore.h"

/* Resolve the file names in the environment.  Call before changing the working directory. */
void s3_read_environment(void);

/* From the environment, or else the profile, or else us-east-1. */
void s3_default_region(char *out, size_t cap);

/* Whether test holds for the credentials file, the config file or the CA bundle. */
bool s3_any_file(bool (*test)(const char *path, const char *arg), const char *arg);

/* What this machine lacks for a request to the endpoint, as a static text; or NULL. */
const char *s3_obstacle(const char *endpoint);
/* The name of a setting for credentials that the profile has in vain; or NULL. */
const char *s3_ignored_setting(void);

/* Changes when the credentials do. */
uint64_t s3_credentials_hash(void);

enum s3_upload {
	S3_UPLOAD_WORKS,  /* or there was no answer, which other checks report */
	S3_UPLOAD_KEPT,   /* it works, and the server keeps the object or a version of it */
	S3_UPLOAD_FAILED, /* that may pass by itself */
	S3_UPLOAD_REFUSED,
};
/*
 * Upload 9 KiB under an unused name, and delete it.  Without `stores`, first try a wrong checksum,
 * which tests only the right to upload.  *cause: a static text for a failure.
 */
enum s3_upload s3_try_upload(struct objstore *o, const char *name, bool stores, const char **cause);
/*
 * Whether a lifecycle rule will delete objects with that prefix.  Few keys may read the rules, and
 * those can depend on sizes, so it asks about the smallest and the largest object of one listing.
 */
enum vs_err VS_MUST_USE s3_find_expiry(struct objstore *o, const char *prefix, bool *expires);

/*
 * The expiry of a certificate in the chain that the last listing verified, if it has under 30 days
 * and under a tenth of its lifetime left; or 0.  Automatic renewals come earlier.
 */
int64_t s3_overdue_certificate_s(struct objstore *o);
/* This machine's time at the end of the last reply, less that reply's date; or 0. */
int64_t s3_clock_ahead_s(struct objstore *o);

/* arg is unused.  VS_ERR_NOMEM. */
objstore_open_fn s3_open;

#endif
