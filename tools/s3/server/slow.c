#include "tools/s3/server/slow.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define SPACE_EVERY_MS 1000
#define SPACES_MAX 16384u   /* last over four hours */
#define RESULT_BYTES 16384u /* hold a key and its URL */
#define RESULT_GROWTH 12u   /* at most, from a key to delete to its outcome */

struct slow {
	pthread_t thread;
	int done; /* an eventfd */
	bool joined;
	uint64_t len;
};

static void *finish(void *arg)
{
	struct exchange *x = arg;

	exchange_finish(x);
	(void)eventfd_write(x->slow->done, 1);
	return NULL;
}

static bool await(struct slow *s, int ms)
{
	if (!s->joined && poll(&(struct pollfd){.fd = s->done, .events = POLLIN}, 1, ms) == 1)
		s->joined = !pthread_join(s->thread, NULL);
	return s->joined;
}

bool slow_finish(struct exchange *x, uint32_t reply_delay_ms)
{
	struct slow *s = reply_delay_ms != SLOW_FOREVER && !x->fault && x->route &&
					 (x->route->flags & ROUTE_SLOW)
				 ? calloc(1, sizeof *s)
				 : NULL;

	if (s) {
		x->slow = s;
		s->len = SPACES_MAX + RESULT_BYTES;
		if (x->route->run == api_delete_objects)
			s->len += RESULT_GROWTH * (uint64_t)x->call.document.len;
		s->done = eventfd(0, EFD_CLOEXEC);
		if (s->done >= 0 && !pthread_create(&s->thread, NULL, finish, x))
			return await(s, (int)reply_delay_ms);
		s->joined = true;
	}
	exchange_finish(x);
	return true;
}

uint64_t slow_len(const struct exchange *x)
{
	return x->slow->len;
}

static size_t take_end(struct bytes text, uint64_t left, char *buf, size_t max)
{
	const size_t len = left < max ? (size_t)left : max;

	memcpy(buf, (const char *)text.p + text.len - left, len);
	return len;
}

size_t slow_read(struct exchange *x, uint64_t at, char *buf, size_t max)
{
	const struct bytes declaration = bytes_text(TEXT_XML_DECLARATION);
	const struct text *body = &x->call.reply.body;
	struct slow *s = x->slow;
	uint64_t start;

	if (at < declaration.len)
		return take_end(declaration, declaration.len - at, buf, max);
	memset(buf, ' ', max);
	while (!await(s, SPACE_EVERY_MS))
		if (at < SPACES_MAX)
			return 1;
	/* mc, minio-py and s3fs would take an error in the body for a success. */
	if (body->bad || x->fault || body->len > s->len - SPACES_MAX)
		return 0;
	start = s->len - (body->len - declaration.len);
	if (at < start)
		return start - at < max ? (size_t)(start - at) : max;
	return take_end(text_bytes(body), s->len - at, buf, max);
}

void slow_end(struct exchange *x)
{
	struct slow *s = x->slow;

	if (!s)
		return;
	if (!s->joined)
		pthread_join(s->thread, NULL);
	if (s->done >= 0)
		close(s->done);
	free(s);
	x->slow = NULL;
}
