#include "engine/base/shared.h"

#include "engine/base/thread.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

struct buffer {
	const void *p;
	size_t len;
	uint32_t refs;
};

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static void *buffers GUARDED_BY(mutex); /* a tree of tsearch */

/* --- buffers --- */

/* Ranges that overlap are equal. */
static int compare(const void *left, const void *right)
{
	const struct buffer *a = left, *b = right;

	if ((uintptr_t)a->p + a->len <= (uintptr_t)b->p)
		return -1;
	return (uintptr_t)b->p + b->len <= (uintptr_t)a->p;
}

static struct buffer *find(const void *p) REQUIRES(mutex)
{
	struct buffer *const *node = tfind(&(struct buffer){.p = p, .len = 1}, &buffers, compare);

	return node ? *node : NULL;
}

bool shared_publish(void *buffer, size_t len)
{
	struct buffer *b = len >= SHARED_MIN_BYTES ? malloc(sizeof *b) : NULL;
	struct buffer *const *node;

	if (!b)
		return false;
	*b = (struct buffer){buffer, len, 1};
	mutex_lock(&mutex);
	node = tsearch(b, &buffers, compare);
	vs_assert(!node || *node == b);
	mutex_unlock(&mutex);
	if (!node)
		free(b);
	return node;
}

/* Whether these bytes can be kept by reference.  If so, their buffer gets so many more. */
static bool refer(const void *p, size_t len, uint32_t refs)
{
	struct buffer *b;
	bool can;

	if (len < SHARED_MIN_BYTES)
		return false;
	mutex_lock(&mutex);
	b = find(p);
	can = b && len >= b->len / 2 && (uintptr_t)p + len <= (uintptr_t)b->p + b->len;
	if (can)
		b->refs += refs;
	mutex_unlock(&mutex);
	return can;
}

bool shared_take(const void *p, size_t len)
{
	return refer(p, len, 1);
}

void shared_free(const void *p)
{
	struct buffer *b;
	bool is_last;

	mutex_lock(&mutex);
	b = find(p);
	is_last = !b || !--b->refs;
	if (b && is_last)
		(void)tdelete(b, &buffers, compare);
	mutex_unlock(&mutex);
	if (!is_last)
		return;
	free((void *)(uintptr_t)(b ? b->p : p));
	free(b);
}

/* --- kept bytes --- */

/* The copies follow the parts. */
struct kept *kept_new(const struct iovec *iov, int n)
{
	size_t parts = 1, copied = 0, size;
	bool extends = false;
	struct kept *k;
	uint8_t *copy;

	for (int i = 0; i < n; i++) {
		parts += iov[i].iov_len >= SHARED_MIN_BYTES ? 2 : 0;
		copied += refer(iov[i].iov_base, iov[i].iov_len, 0) ? 0 : iov[i].iov_len;
	}
	size = sizeof *k + parts * sizeof *k->part + copied;
	k = malloc(size);
	if (!k)
		return NULL;
	*k = (struct kept){.size = size};
	copy = (uint8_t *)(k->part + parts);
	for (const struct iovec *v = iov; v < iov + n; k->len += v++->iov_len) {
		if (shared_take(v->iov_base, v->iov_len)) {
			k->part[k->count++] = *v;
			extends = false;
		} else if (v->iov_len) {
			if (!extends)
				k->part[k->count++] = (struct iovec){copy, 0};
			extends = true;
			k->part[k->count - 1].iov_len += v->iov_len;
			vs_assert(v->iov_len <= (size_t)((uint8_t *)k + size - copy));
			copy = mempcpy(copy, v->iov_base, v->iov_len);
		}
	}
	return k;
}

void kept_free(struct kept *k)
{
	if (!k)
		return;
	for (int i = 0; i < k->count; i++)
		if ((uintptr_t)k->part[i].iov_base - (uintptr_t)k >= k->size)
			shared_free(k->part[i].iov_base);
	free(k);
}

struct iovec kept_at(const struct kept *k, size_t off)
{
	const struct iovec *part = k->part;

	vs_assert(off < k->len);
	while (off >= part->iov_len)
		off -= part++->iov_len;
	return (struct iovec){(uint8_t *)part->iov_base + off, part->iov_len - off};
}

void kept_read(const struct kept *k, size_t off, void *buf, size_t len)
{
	for (size_t done = 0, n; done < len; done += n) {
		const struct iovec rest = kept_at(k, off + done);

		n = rest.iov_len < len - done ? rest.iov_len : len - done;
		memcpy((uint8_t *)buf + done, rest.iov_base, n);
	}
}
