#include "tools/control/wire/admin_remote.h"

#include "consensus/net/channel_tcp.h"
#include "consensus/net/socket_relay.h"
#include "engine/base/clock.h"
#include "engine/base/signal_mask.h"
#include "tools/config/config.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define PAUSE_MS 100u /* before a member is asked again */

_Static_assert(ADMIN_REMOTE_WHY_MAX >= CHANNEL_WHY_MAX, "one buffer serves all");
_Static_assert(ADMIN_REMOTE_WHY_MAX >= CONFIG_WHY_MAX, "one buffer serves all");

struct admin_remote {
	struct config_client members;
	struct channel_dialer dialer;
	atomic_uint first; /* index of the member to try first */
};

struct admin_link {
	struct stream stream;
	int fd, relay_fd; /* a pair; the thread closes the second */
	pthread_t relay;
	const char *address;
};

static enum vs_err fail(enum vs_err err, const char *text, char why[ADMIN_REMOTE_WHY_MAX])
{
	snprintf(why, ADMIN_REMOTE_WHY_MAX, "%s", text);
	return err;
}

enum vs_err admin_remote_new(const char *source, const char *identity, struct admin_remote **out,
			     char why[ADMIN_REMOTE_WHY_MAX])
{
	struct admin_remote *r = calloc(1, sizeof *r);
	enum vs_err err = r ? config_admin_source(source, identity, &r->members, why)
			    : fail(VS_ERR_NOMEM, "out of memory", why);

	if (!err)
		err = channel_tcp_dialer_new(identity, identity, identity, false, &r->dialer, why);
	if (err) {
		free(r);
		return err;
	}
	channel_tcp_dialer_expect(&r->dialer, (const char(*)[MEMBER_ADDR_MAX])r->members.seed,
				  r->members.seed_count);
	*out = r;
	return VS_OK;
}

void admin_remote_free(struct admin_remote *r)
{
	if (r)
		channel_tcp_dialer_free(&r->dialer);
	free(r);
}

uint32_t admin_remote_member_count(const struct admin_remote *r)
{
	return r->members.seed_count;
}

/* --- links --- */

static void move_on(struct admin_remote *r)
{
	r->first = (r->first + 1) % r->members.seed_count;
}

/* Try each member once.  VS_ERR_BUSY: one of them may answer soon. */
static enum vs_err dial_each(struct admin_remote *r, const atomic_int *stop, struct admin_link *l,
			     char why[ADMIN_REMOTE_WHY_MAX])
{
	const uint32_t count = r->members.seed_count, first = r->first;
	bool is_transient = false, is_refused = false;

	*why = 0;
	for (uint32_t i = 0; i < count; i++) {
		const size_t len = strlen(why);
		char cause[CHANNEL_WHY_MAX];
		enum vs_err err;

		if (stop && atomic_load(stop))
			return fail(VS_ERR_INTR, "interrupted", why);
		l->address = r->members.seed[(first + i) % count];
		err = channel_tcp_dialer_administer(&r->dialer, l->address, &l->stream, cause);
		if (!err) {
			r->first = (first + i) % count;
			return VS_OK;
		}
		is_transient |=
			err == VS_ERR_BUSY || err == VS_ERR_TIMEOUT || err == VS_ERR_IO_READ;
		is_refused |= err == VS_ERR_ACCES;
		snprintf(why + len, ADMIN_REMOTE_WHY_MAX - len, "%s%.270s: %s",
			 i ? "; " : "cannot connect to ", l->address, cause);
	}
	return is_transient ? VS_ERR_BUSY : is_refused ? VS_ERR_ACCES : VS_ERR_TIMEOUT;
}

static void *relay_main(void *arg)
{
	struct admin_link *l = arg;

	socket_relay(&l->stream, l->relay_fd);
	close(l->relay_fd);
	return NULL;
}

static bool start_relay(struct admin_link *l)
{
	sigset_t before;
	int pair[2], error;

	if (!socket_pair(pair))
		return false;
	l->fd = pair[0];
	l->relay_fd = pair[1];
	before = signal_mask_block();
	error = pthread_create(&l->relay, NULL, relay_main, l);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (error) {
		close(pair[0]);
		close(pair[1]);
	}
	return !error;
}

enum vs_err admin_link_open(struct admin_remote *r, const struct admin_remote_call *call,
			    uint32_t attempt, struct admin_link **out,
			    char why[ADMIN_REMOTE_WHY_MAX])
{
	const uint64_t end_ms = clock_mono_ms() + call->timeout_ms;
	uint8_t request[ADMIN_PAYLOAD_MAX];
	struct writer w = writer_of(request, sizeof request);
	struct admin_link *l;
	enum vs_err err;

	writer_bytes(&w, call->request.p, call->request.len);
	if (attempt + 1 < r->members.seed_count)
		admin_put_number(&w, ADMIN_HAS_ALTERNATIVE, 1);
	if (w.bad)
		return fail(VS_ERR_TOOBIG, "the request is too long", why);
	l = calloc(1, sizeof *l);
	if (!l)
		return fail(VS_ERR_NOMEM, "out of memory", why);
	if (attempt)
		move_on(r);
	while ((err = dial_each(r, call->stop, l, why)) == VS_ERR_BUSY && clock_mono_ms() < end_ms)
		usleep(PAUSE_MS * 1000);
	if (!err && !start_relay(l)) {
		stream_close(&l->stream);
		err = fail(VS_ERR_NOMEM, "out of threads or file descriptors", why);
	}
	if (err) {
		free(l);
		return err == VS_ERR_BUSY ? VS_ERR_TIMEOUT : err;
	}
	/* If this fails, the next receive tells why. */
	(void)!admin_send(l->fd, ADMIN_REQUEST, bytes_of(request, w.len), call->timeout_ms);
	*out = l;
	return VS_OK;
}

int admin_link_fd(const struct admin_link *l)
{
	return l->fd;
}

const char *admin_link_address(const struct admin_link *l)
{
	return l->address;
}

void admin_link_close(struct admin_link *l)
{
	if (!l)
		return;
	close(l->fd);
	stream_cut(&l->stream);
	pthread_join(l->relay, NULL);
	stream_close(&l->stream);
	free(l);
}

/* --- whole calls --- */

/* Until *f is a RESULT or an ERROR. */
static enum vs_err await_answer(const struct admin_link *l, const struct admin_remote_call *call,
				struct admin_frame *f, char why[ADMIN_REMOTE_WHY_MAX])
{
	enum vs_err err;

	while (!(err = admin_receive(l->fd, call->timeout_ms, call->stop, f))) {
		if (f->type == ADMIN_RESULT || f->type == ADMIN_ERROR)
			return VS_OK;
		if (f->type == ADMIN_DATA && call->row &&
		    (err = call->row(call->arg, bytes_of(f->buf, f->len))))
			return fail(err, vs_err_text(err), why);
	}
	if (err == VS_ERR_INTR)
		return fail(err, "interrupted", why);
	snprintf(why, ADMIN_REMOTE_WHY_MAX, "%s did not answer: %s", l->address,
		 err == VS_ERR_END ? "it closed the connection" : vs_err_text(err));
	return VS_ERR_TIMEOUT;
}

enum vs_err admin_remote_call(struct admin_remote *r, const struct admin_remote_call *call,
			      struct admin_frame *result, char why[ADMIN_REMOTE_WHY_MAX])
{
	const uint64_t end_ms = clock_mono_ms() + call->timeout_ms;

	for (uint32_t attempt = 0;; attempt++) {
		struct admin_link *l = NULL;
		struct admin_field f;
		struct bytes answer;
		enum vs_err err = admin_link_open(r, call, attempt, &l, why);

		if (err)
			return err;
		err = await_answer(l, call, result, why);
		admin_link_close(l);
		if (err == VS_ERR_TIMEOUT)
			move_on(r);
		if (err || result->type == ADMIN_RESULT)
			return err;
		answer = bytes_of(result->buf, result->len);
		snprintf(why, ADMIN_REMOTE_WHY_MAX, "%.1000s",
			 admin_find(answer, "text", ADMIN_TEXT, &f) ? "unknown error" : f.text);
		if (admin_find(answer, "repeat", ADMIN_NUMBER, &f))
			return admin_error_of(answer);
		if (clock_mono_ms() >= end_ms)
			return VS_ERR_TIMEOUT;
		usleep(PAUSE_MS * 1000);
	}
}
