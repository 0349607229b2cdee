/*
 * serve_kv: what the daemon answers to the key-value shell.
 *
 * Keys live in their own key space ('K') and never touch files.  Requests and
 * answers (fields of admin_proto.h; keys and values are BYTES):
 *
 *   kv_put   key value sync   sync 1: durable before the answer
 *   kv_get   key -> value
 *   kv_del   key sync
 *   kv_scan  prefix after limit -> (key value)* more
 *   kv_size  -> keys
 *   kv_flush
 *   kv_bench count value_bytes clients batch -> ops duration_ns ..._us fsyncs
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_KV_H
#define VS_TOOLS_SERVE_KV_H

#include "tools/control/admin_commands.h"

#define KV_KEY_MAX 255u               /* bytes */
#define KV_VALUE_MAX OBJECT_XATTR_MAX /* bytes */
#define KV_BENCH_VALUE_MAX OBJECT_VALUE_MAX
#define KV_CLIENTS_MAX 256u
#define KV_BENCH_MAX 10000000u
#define KV_BATCH_MAX 1000000u

_Static_assert(KV_VALUE_MAX + KV_KEY_MAX + 4096 < ADMIN_PAYLOAD_MAX, "a pair fits a frame");

typedef enum vs_err serve_fn(void *arg, struct bytes request, const struct vs_progress *progress,
			     struct writer *w, char *why);
serve_fn serve_kv_put, serve_kv_get, serve_kv_del, serve_kv_scan, serve_kv_size, serve_kv_flush,
	serve_kv_bench;

/* serve_kv.c for serve_bench.c: put (value.p NULL: remove) one key; *index to be synced. */
enum vs_err VS_MUST_USE serve_kv_change(struct replica *r, struct bytes key, struct bytes value,
					uint64_t *index);

#endif
