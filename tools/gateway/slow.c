#include "tools/gateway/slow.h"

#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define SPACE_EVERY_MS 1000

struct slow {
	pthread_t thread;
	int done; /* an eventfd */
	bool joined;
	size_t sent; /* of the reply's body, which begins with the XML declaration */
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

bool slow_finish(struct exchange *x, uint32_t patience_ms)
{
	struct slow *s = patience_ms != SLOW_FOREVER && !x->fault && x->route &&
					 (x->route->flags & ROUTE_SLOW)
				 ? calloc(1, sizeof *s)
				 : NULL;

	if (s) {
		x->slow = s;
		s->done = eventfd(0, EFD_CLOEXEC);
		if (s->done >= 0 && !pthread_create(&s->thread, NULL, finish, x))
			return await(s, (int)patience_ms);
		s->joined = true;
	}
	exchange_finish(x);
	return true;
}

ssize_t slow_read(struct exchange *x, char *buf, size_t max)
{
	struct bytes body = bytes_text(TEXT_XML_DECLARATION);
	struct slow *s = x->slow;
	size_t len;

	if (s->sent >= body.len) {
		if (!await(s, SPACE_EVERY_MS)) {
			*buf = ' ';
			return 1;
		}
		/* mc, minio-py and s3fs would take an error in the body for a success. */
		if (x->call.reply.body.bad || x->fault)
			return -1;
		body = text_bytes(&x->call.reply.body);
	}
	len = body.len - s->sent < max ? body.len - s->sent : max;
	memcpy(buf, (const char *)body.p + s->sent, len);
	s->sent += len;
	return (ssize_t)len;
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
