/*
 * serve_key: what the daemon answers about the access keys of the S3 endpoint.
 *
 *   key_ensure  name uid gid read_only buckets prefixes groups [umask] [access_key secret_key]
 *               -> KEY reads writes changed [secret_key]
 *   key_list    after -> KEY* more
 *   key_delete  name
 *
 * The first is not called key_create, because release 0.4.0 knows that name, and would ignore
 * limits. It succeeds without a change if the same key exists.
 *
 * KEY is: access_key uid gid umask read_only created_s buckets prefixes groups name.  Only a
 * secret that was just generated is shown.  reads and writes are the buckets within its reach.  A
 * list has a space between two names, and a newline between two prefixes. Changes are durable
 * before the answer.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_KEY_H
#define VS_TOOLS_SERVE_KEY_H

#include "tools/control/serve_kv.h"

serve_fn serve_key_create, serve_key_list, serve_key_delete;

#endif
