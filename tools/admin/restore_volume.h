/*
 * restore_volume: creates a deleted volume again, for restore --path.
 *
 * It has no limits until its files are back, because they may cost more than they did.
 * The functions print their errors.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_RESTORE_VOLUME_H
#define VS_TOOLS_RESTORE_VOLUME_H

#include "engine/store/volume_record.h"
#include "tools/admin/admin_client.h"

enum admin_exit restore_volume_create(struct admin_client *c, const struct volume *v);
/* Give it the limits of v, or its usage if that is higher. */
enum admin_exit restore_volume_limit(struct admin_client *c, const struct volume *v);
/* Let the certificates and S3 keys of v open it. */
enum admin_exit restore_volume_tenant(struct admin_client *c, const struct volume *v);

#endif
