/*
 * slow: keeping the connection alive during a long operation.
 *
 * The operation runs in a thread of its own.  If it takes long, the reply begins with status 200
 * and goes on with spaces, and the result follows in the body, as on S3.  A failure breaks the
 * connection.  A proxy may hide that unless the length is known, so spaces fill a fixed one.
 *
 * Thread rule: the thread of the connection.
 */
#ifndef VS_TOOLS_SLOW_H
#define VS_TOOLS_SLOW_H

#include "tools/s3/server/exchange.h"

#define SLOW_FOREVER UINT32_MAX

/* exchange_finish, but wait reply_delay_ms at most.  False: slow_read has the body later. */
bool slow_finish(struct exchange *x, uint32_t reply_delay_ms);
uint64_t slow_len(const struct exchange *x);
/* The bytes of the body from `at` on, within a second.  0: break off the connection. */
size_t slow_read(struct exchange *x, uint64_t at, char *buf, size_t max);
/* Wait for the operation, if there is one.  Call it before exchange_free. */
void slow_end(struct exchange *x);

#endif
