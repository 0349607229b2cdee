/*
 * shared: large buffers that several layers keep by reference instead of copying them.
 *
 * The owner of a buffer from malloc publishes it, and never changes it afterwards.  Functions still
 * take borrowed bytes.  One that needs them after its return asks for a reference by their address,
 * and copies them if it gets none.  It gets one only for at least half of a buffer, so a reference
 * holds at most twice the memory of a copy (P8).
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_BASE_SHARED_H
#define VS_BASE_SHARED_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/uio.h>

#define SHARED_MIN_BYTES (64u << 10) /* fewer are copied */

/* The caller keeps one reference.  False: it is too small, or memory is short. */
bool shared_publish(void *buffer, size_t len);
/* Take a reference to the published buffer that has these bytes.  False: there is none. */
bool shared_take(const void *p, size_t len);
/* Drop a reference to the buffer around p; the last frees it.  For any other p this is free. */
void shared_free(const void *p);

/* Borrowed bytes that are kept: references where there are any, and copies of the rest. */
struct kept {
	size_t size; /* of its own allocation */
	size_t len;  /* of all parts */
	int count;
	struct iovec part[]; /* none is empty */
};

/* NULL: no memory. */
struct kept *kept_new(const struct iovec *iov, int n);
/* Accepts NULL. */
void kept_free(struct kept *k);
/* The bytes from off, which is below k->len, to the end of their part. */
struct iovec kept_at(const struct kept *k, size_t off);
/* Copy len bytes from off on. */
void kept_read(const struct kept *k, size_t off, void *buf, size_t len);

#endif
