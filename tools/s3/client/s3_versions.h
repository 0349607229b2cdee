/*
 * s3_versions: backups in a bucket that keeps old versions.
 *
 * A repository gives each name one content.  So the first version of an object is the true one,
 * whatever was put or deleted after it.
 *
 * Thread rule: as in objstore.h.
 */
#ifndef VS_TOOLS_S3_VERSIONS_H
#define VS_TOOLS_S3_VERSIONS_H

#include "engine/tier/pack/objstore.h"

/*
 * Replace *bucket, which is from s3_open, by a view that owns it and reads first versions.  A
 * listing names an object once for each version, the first one last.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE s3_versions_read_first(struct objstore **bucket);
/*
 * Whether these credentials can destroy an object, as a static text.  It writes the name, which the
 * caller deletes.
 */
const char *s3_versions_protection(struct objstore *bucket, const char *name);

#endif
