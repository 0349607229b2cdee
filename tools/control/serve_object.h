/*
 * serve_object: what the daemon answers about buckets and objects: the same
 * that the mount shows as directories and files.
 *
 *   object_put     path, DATA* -> size        replaces as a whole, or not at all
 *   object_get     path -> DATA*, size        one version, verified
 *   object_head    path -> size mode mtime_ns ...
 *   object_delete  path
 *   object_list    path prefix after buckets -> (last type size name)* more
 *   bucket_create  path
 *   bucket_delete  path
 *
 * path, prefix, after, last and name are BYTES; with buckets only those are
 * listed; last is where the next page goes on.  Changes are durable before the answer,
 * and the kernel knows of them.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_OBJECT_H
#define VS_TOOLS_SERVE_OBJECT_H

#include "tools/control/serve_kv.h"

typedef enum vs_err serve_stream_fn(void *arg, struct bytes request, struct admin_stream *s,
				    struct writer *w, char *why);

serve_stream_fn serve_object_put, serve_object_get;
serve_fn serve_object_head, serve_object_delete, serve_object_list, serve_bucket_create,
	serve_bucket_delete;

#endif
