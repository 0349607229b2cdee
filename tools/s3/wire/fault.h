/*
 * fault: the errors of S3, each with its HTTP status, its code and a message.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_FAULT_H
#define VS_TOOLS_FAULT_H

#include "engine/base/err.h"

/* clang-format off */
#define FAULT_TABLE(X) \
	X(NONE, 200, "", "") \
	X(URI, 400, "InvalidURI", "The URI has a bad escape or a zero byte.") \
	X(HEAD_TOO_LARGE, 400, "RequestHeaderSectionTooLarge", "The URI and the headers exceed 16 KiB, 128 headers or 32 parameters.") \
	X(ARGUMENT, 400, "InvalidArgument", "A header or parameter has an invalid value.") \
	X(PREFLIGHT, 400, "BadRequest", "A preflight request needs Origin and Access-Control-Request-Method.") \
	X(CROSS_ORIGIN, 403, "AccessForbidden", "No CORS rule of the bucket allows this origin, method and headers.") \
	X(NOT_IMPLEMENTED, 501, "NotImplemented", "This operation or option is not implemented.") \
	X(FRAMING, 400, "BadRequest", "The length of the request is ambiguous. Send one Content-Length or Transfer-Encoding: chunked, and only valid header names.") \
	X(NEEDS_UPGRADE, 501, "NotImplemented", "This needs feature level 6. Upgrade every node and client.") \
	/* authentication */ \
	X(ANONYMOUS, 403, "AccessDenied", "The request is not signed, and this is not public.") \
	X(AUTH_HEADER, 400, "AuthorizationHeaderMalformed", "The Authorization header is malformed, or its scope is not DAY/REGION/s3/aws4_request.") \
	X(AUTH_QUERY, 400, "AuthorizationQueryParametersError", "The parameters of the signature are malformed, or X-Amz-Expires is above 604800.") \
	X(NO_DATE, 403, "AccessDenied", "The request needs a valid x-amz-date or Date header.") \
	X(SKEWED, 403, "RequestTimeTooSkewed", "The time of the request is more than 15 minutes from that of the server.") \
	X(EXPIRED, 403, "AccessDenied", "Request has expired") \
	X(UNSIGNED_HEADER, 403, "AccessDenied", "The Host header and all x-amz headers must be signed.") \
	X(UNSIGNED_OVERRIDE, 400, "InvalidRequest", "Request specific response headers cannot be used for anonymous GET requests.") \
	X(NO_PAYLOAD_HASH, 400, "InvalidRequest", "The header x-amz-content-sha256 is missing.") \
	X(UNKNOWN_KEY, 403, "InvalidAccessKeyId", "There is no such access key.") \
	X(SIGNATURE, 403, "SignatureDoesNotMatch", "The signature does not match. Check the secret key.") \
	/* access */ \
	X(DENIED, 403, "AccessDenied", "The permissions or flags of a file or directory forbid this.") \
	X(OTHER_BUCKET, 403, "AccessDenied", "The access key is not for this bucket.") \
	X(OTHER_PREFIX, 403, "AccessDenied", "The access key is limited to a prefix. It cannot use other keys or the settings of buckets, and a listing must name the prefix.") \
	X(OTHER_OWNER, 403, "AccessDenied", "The bucket has another owner than expected.") \
	X(READ_ONLY_KEY, 403, "AccessDenied", "The access key is read-only.") \
	X(READ_ONLY_NODE, 403, "AccessDenied", "The file system is read-only on this node.") \
	/* bodies */ \
	X(NO_LENGTH, 411, "MissingContentLength", "The length of the content is missing.") \
	X(TOO_LARGE, 400, "EntityTooLarge", "One request takes at most 5 GiB, or 4 KiB for a key that ends in a slash.") \
	X(DOCUMENT_TOO_LARGE, 400, "MaxMessageLengthExceeded", "The body exceeds 2 MiB.") \
	X(INCOMPLETE, 400, "IncompleteBody", "The body does not have the announced length.") \
	X(CHUNKS, 400, "InvalidRequest", "The aws-chunked encoding is malformed.") \
	X(TRAILER, 400, "MalformedTrailerError", "The trailer is missing or is not the announced one.") \
	X(PAYLOAD_HASH, 400, "XAmzContentSHA256Mismatch", "The body does not match x-amz-content-sha256.") \
	X(BAD_MD5, 400, "InvalidDigest", "Content-MD5 is not an MD5 in base64.") \
	X(DIGEST, 400, "BadDigest", "The content does not match its checksum.") \
	X(SUM_KIND, 400, "InvalidRequest", "The checksum algorithms or types do not agree.") \
	X(XML, 400, "MalformedXML", "The XML is not well-formed, or has elements, attributes or text that this operation does not take.") \
	X(METADATA, 400, "MetadataTooLarge", "User metadata may have 2 KiB, a name 247 bytes, and another stored header 4 KiB.") \
	/* buckets */ \
	X(BUCKET_NAME, 400, "InvalidBucketName", "A new bucket's name has 3 to 63 lower-case letters, digits, dots and hyphens.") \
	X(NO_BUCKET, 404, "NoSuchBucket", "The bucket does not exist.") \
	X(BUCKET_EXISTS, 409, "BucketAlreadyExists", "The name is taken.") \
	X(BUCKET_OWNED, 409, "BucketAlreadyOwnedByYou", "The bucket exists with another ACL, or without an object lock; use PutBucketAcl or PutObjectLockConfiguration to change that.") \
	X(BUCKET_NOT_EMPTY, 409, "BucketNotEmpty", "The bucket has objects, versions or delete markers, directories that the user may not remove, or special or unfinished files, which only a mount shows.") \
	/* objects */ \
	X(KEY, 400, "InvalidArgument", "A key is a UTF-8 path without empty, '.' or '..' parts.") \
	X(SPELLING, 409, "KeyConflict", "A file's name has control characters or bytes that are not UTF-8, and this key has U+FFFD in their place. List with encoding-type=url, or rename the file on a mount.") \
	X(KEY_TOO_LONG, 400, "KeyTooLongError", "A key may have 1024 bytes, and 255 between two slashes.") \
	X(TOO_MUCH, 400, "InvalidRequest", "The new directories and the metadata do not fit one transaction.") \
	X(NO_KEY, 404, "NoSuchKey", "The key does not exist.") \
	X(NO_VERSION, 404, "NoSuchVersion", "The version does not exist. In a bucket without versioning, the only one is 'null'.") \
	X(COLLISION, 409, "KeyConflict", "The key names a directory or a special file, or leads through a file.") \
	X(PRECONDITION, 412, "PreconditionFailed", "At least one of the conditions does not hold.") \
	X(LINKED, 409, "KeyConflict", "The file has other hard links, which share its tags and ACL. Copy the object onto itself with the new ones and x-amz-metadata-directive: REPLACE.") \
	X(BEING_WRITTEN, 409, "ConditionalRequestConflict", "Another writer is changing the object, or has its file open. Read it again before you retry.") \
	X(RANGE, 416, "InvalidRange", "The range is not satisfiable.") \
	X(RANGE_AND_PART, 400, "InvalidRequest", "A request cannot have both Range and partNumber.") \
	X(COPY_TO_SELF, 400, "InvalidRequest", "A copy of an object to itself must replace its metadata.") \
	X(COPY_TO_ALIAS, 400, "InvalidRequest", "The two keys name the same object, because leading slashes are dropped.") \
	X(SLASH_PREFIX, 400, "InvalidArgument", "Leading slashes are dropped from keys. List the prefix without them.") \
	/* multipart uploads */ \
	X(NO_UPLOAD, 404, "NoSuchUpload", "The upload does not exist. It may have been completed or aborted, or have expired.") \
	X(PART, 400, "InvalidPart", "A part does not exist, or has another ETag or checksum.") \
	X(PART_ORDER, 400, "InvalidPartOrder", "The parts are not in ascending order.") \
	X(PART_TOO_SMALL, 400, "EntityTooSmall", "Each part but the last must have at least 5 MiB.") \
	X(OBJECT_SIZE, 400, "InvalidRequest", "The parts do not add up to x-amz-mp-object-size.") \
	/* settings */ \
	X(NOT_OWNER, 403, "AccessDenied", "Only the owner may change this setting.") \
	X(PUBLIC_IS_OFF, 403, "AccessDenied", "Public reading needs the daemon's option s3-public.") \
	X(SETTING_TOO_LARGE, 400, "MaxMessageLengthExceeded", "A setting of a bucket may have 60 KiB.") \
	X(POLICY_JSON, 400, "MalformedPolicy", "The policy is not a JSON object in UTF-8.") \
	X(POLICY, 400, "MalformedPolicy", "A policy can only allow everyone s3:GetObject, s3:GetObjectVersion, s3:ListBucket and s3:GetBucketLocation in this bucket.") \
	X(ACL, 501, "NotImplemented", "Only the ACLs private and public-read are implemented.") \
	X(PUBLIC_IS_BLOCKED, 403, "AccessDenied", "The public access block of the bucket forbids this.") \
	X(LIFECYCLE, 400, "InvalidArgument", "A lifecycle rule needs a distinct ID of up to 255 bytes, at least 1 day, a date at midnight UTC, and sizes that an object can have.") \
	X(LIFECYCLE_ACTION, 400, "InvalidRequest", "A lifecycle rule needs an action, and cannot select uploads by tag or size.") \
	X(CORS, 400, "InvalidRequest", "Each of up to 100 CORS rules needs origins with at most one '*', and methods among GET, HEAD, PUT, POST and DELETE.") \
	X(TAG, 400, "InvalidTag", "An object may have 10 tags of 4 KiB in all, and a bucket 50. Keys are distinct and have 1 to 128 characters, values up to 256.") \
	X(NO_POLICY, 404, "NoSuchBucketPolicy", "The bucket policy does not exist.") \
	X(NO_CORS, 404, "NoSuchCORSConfiguration", "The CORS configuration does not exist.") \
	X(NO_TAGS, 404, "NoSuchTagSet", "The bucket has no tags.") \
	X(NO_LIFECYCLE, 404, "NoSuchLifecycleConfiguration", "The lifecycle configuration does not exist.") \
	X(NO_ENCRYPTION, 404, "ServerSideEncryptionConfigurationNotFoundError", "The encryption configuration does not exist.") \
	X(NO_LOCK, 404, "ObjectLockConfigurationNotFoundError", "The object lock configuration does not exist.") \
	X(NO_RETENTION, 400, "InvalidRequest", "Bucket is missing Object Lock Configuration") \
	X(NO_REPLICATION, 404, "ReplicationConfigurationNotFoundError", "The replication configuration does not exist.") \
	X(NO_WEBSITE, 404, "NoSuchWebsiteConfiguration", "The website configuration does not exist.") \
	X(NO_ACCESS_BLOCK, 404, "NoSuchPublicAccessBlockConfiguration", "The public access block configuration does not exist.") \
	X(NO_OWNERSHIP, 404, "OwnershipControlsNotFoundError", "The bucket has no ownership controls.") \
	X(NO_CONFIGURATION, 404, "NoSuchConfiguration", "The configuration does not exist.") \
	/* versions and locks */ \
	X(MARKER, 405, "MethodNotAllowed", "This version is a delete marker, which can only be deleted.") \
	X(COPY_OF_MARKER, 400, "InvalidRequest", "The source of a copy cannot be a delete marker.") \
	X(NULL_IS_GONE, 400, "InvalidArgument", "The version 'null' that the version-id-marker names does not exist. Continue with the NextVersionIdMarker of the last page, or list again.") \
	X(HAS_FILES, 409, "InvalidBucketState", "Versioning can be turned on only for an empty bucket, which has no directories on a mount either. Create a new bucket with versioning, and copy the objects into it.") \
	X(BEING_DELETED, 409, "OperationAborted", "The deletion of this bucket is not finished. Delete it again.") \
	X(MFA, 501, "NotImplemented", "MFA delete is not implemented. Use an object lock, or a key of another user than the bucket's owner, which cannot delete versions.") \
	X(PUBLIC_VERSION, 501, "NotImplemented", "An object of a versioned bucket cannot have the ACL public-read. Give the bucket a policy instead.") \
	X(VERSION_OWNER, 403, "AccessDenied", "Only the owner of the bucket may delete a version or release a legal hold.") \
	X(LOCKED, 403, "AccessDenied", "Access Denied because object protected by object lock. Wait until its retention ends. The bucket's owner can release a legal hold, and bypass the mode GOVERNANCE.") \
	X(LOCK_STATE, 409, "InvalidBucketState", "A bucket with an object lock needs versioning to be enabled, and cannot suspend it.") \
	X(LOCK_IS_OFF, 403, "AccessDenied", "An object lock needs the daemon's option s3-lock, which sets the longest retention.") \
	X(RETENTION, 400, "InvalidArgument", "A retention needs both the mode GOVERNANCE or COMPLIANCE, and a date such as 2030-01-31T00:00:00Z.") \
	X(RETENTION_PAST, 400, "InvalidArgument", "The retain until date must be in the future.") \
	X(RETENTION_PERIOD, 400, "InvalidRetentionPeriod", "A default retention needs a positive number of days or years.") \
	X(RETENTION_TOO_LONG, 400, "InvalidRetentionPeriod", "The retention is longer than the daemon's option s3-lock allows.") \
	X(NO_VERSION_LOCK, 404, "NoSuchObjectLockConfiguration", "The version has no retention.") \
	/* forms */ \
	X(FORM, 400, "MalformedPOSTRequest", "The body is not multipart/form-data with up to 64 distinct fields in 32 KiB, followed by the field 'file', which needs a file name if the key has ${filename}.") \
	X(FORM_FIELD, 400, "InvalidArgument", "The form lacks its key, policy or signature, or its credential is malformed.") \
	X(FORM_POLICY, 400, "InvalidPolicyDocument", "The policy is not JSON in base64 with a valid expiration and conditions.") \
	X(FORM_CONDITION, 403, "AccessDenied", "Invalid according to Policy: a field fails its condition, or has none.") \
	X(FORM_TOO_SMALL, 400, "EntityTooSmall", "The file is smaller than the policy allows.") \
	X(FORM_TOO_LARGE, 400, "EntityTooLarge", "The file is larger than the policy allows, or than 5 GiB.") \
	/* the server */ \
	X(FULL, 507, "InsufficientStorage", "No space is left.") \
	X(QUOTA, 507, "InsufficientStorage", "The bucket's volume has reached its limit of bytes or of files. Delete objects, or versions by their ids, or have the volume resized.") \
	X(SLOW_DOWN, 503, "SlowDown", "Other requests are using all the memory that the option s3-memory allows.") \
	X(OVERLOAD, 503, "SlowDown", "The endpoint is serving as many requests as the option s3-connections allows.") \
	X(UNAVAILABLE, 503, "ServiceUnavailable", "This node cannot serve the request now. A change may or may not have happened.") \
	X(STOPPING, 503, "ServiceUnavailable", "This node is shutting down.") \
	X(INTERNAL, 500, "InternalError", "The request failed. The log of the daemon has the cause.")
/* clang-format on */

enum fault {
#define X(name, status, code, message) FAULT_##name,
	FAULT_TABLE(X)
#undef X
};

struct fault_text {
	unsigned status;
	const char *code, *message;
};

const struct fault_text *fault_text(enum fault f);
/* For the errors of this folder's object functions. */
enum fault fault_of(enum vs_err err);

#endif
