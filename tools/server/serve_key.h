/*
 * serve_key: what the daemon answers about the access keys of the S3 endpoint.
 *
 *   key_create  name uid gid read_only buckets -> KEY secret_key
 *   key_list    after -> KEY* more
 *   key_delete  name
 *
 * KEY is: access_key uid gid read_only created_s buckets name.  Only key_create shows a secret.
 * buckets has a space between two names.  Changes are durable before the answer.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_KEY_H
#define VS_TOOLS_SERVE_KEY_H

#include "tools/server/serve_kv.h"

serve_fn serve_key_create, serve_key_list, serve_key_delete;

#endif
