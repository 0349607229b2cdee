/*
 * serve_key: what the daemon answers about the access keys of the S3 endpoint.
 *
 *   key_create  name uid gid read_only buckets -> KEY reads writes secret_key
 *   key_add     the same with [umask] [access_key secret_key], which older daemons would ignore
 *   key_add_v3  the same with prefixes groups, which a daemon of release 0.4.0 would ignore
 *   key_list    after -> KEY* more
 *   key_delete  name
 *
 * KEY is: access_key uid gid umask read_only created_s buckets prefixes groups name.  Only a
 * generated secret is shown.  reads and writes are the buckets within its reach.  A list has a
 * space between two names, and a newline between two prefixes. Changes are durable before the
 * answer.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_KEY_H
#define VS_TOOLS_SERVE_KEY_H

#include "tools/control/serve_kv.h"

serve_fn serve_key_create, serve_key_list, serve_key_delete;

#endif
