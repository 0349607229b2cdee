/* The dialer of channel_tcp.h. */
#include "consensus/net/channel_tcp.h"

#include "consensus/net/frame.h"
#include "consensus/net/socket.h"
#include "engine/base/assert.h"
#include "engine/base/signal_mask.h"
#include "engine/base/thread.h"
#include "engine/base/timeouts.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

_Static_assert(CHANNEL_WHY_MAX >= TLS_WHY_MAX, "one buffer serves both");

enum purpose { TO_MOUNT, TO_ADMINISTER };

struct dialer {
	struct tls *tls; /* NULL: plain */
	bool insecure;
	uint32_t expected_count;
	char expected[MEMBERS_MAX][MEMBER_ADDR_MAX];

	struct mutex mutex;                     /* held while the files are read */
	enum tls_event event GUARDED_BY(mutex); /* the latest that was not reported */
	char message[TLS_WHY_MAX] GUARDED_BY(mutex);
	struct frame_client_answer accepted GUARDED_BY(mutex); /* no expected address disputed it */
};

static enum vs_err fail(enum vs_err err, const char *cause, char why[CHANNEL_WHY_MAX])
{
	snprintf(why, CHANNEL_WHY_MAX, "%s", cause);
	return err;
}

static void poll_files(struct dialer *d) REQUIRES(d->mutex)
{
	enum tls_event event = d->tls ? tls_poll(d->tls, time(NULL), 0, "", d->message) : TLS_QUIET;

	if (event != TLS_QUIET)
		d->event = event;
}

static enum vs_err reach(const struct dialer *d, const char *host, uint16_t port, struct stream *s,
			 char why[CHANNEL_WHY_MAX])
{
	struct addrinfo *list;
	enum vs_err err = socket_resolve(host, port, &list);

	if (err)
		return fail(err, socket_error(err), why);
	for (const struct addrinfo *ai = list; ai && s->fd < 0; ai = ai->ai_next) {
		const char *cause = SOCKET_NEEDS_TLS;

		err = VS_ERR_CONFIG;
		if (d->tls || d->insecure || socket_is_loopback(ai->ai_addr))
			err = socket_connect(ai, TIMEOUT_DIAL_MS, &s->fd, &cause);
		if (err)
			fail(err, cause, why);
	}
	freeaddrinfo(list);
	return err;
}

static enum vs_err check_member(struct tls_session *tls, uint32_t id, const char *host,
				char why[CHANNEL_WHY_MAX])
{
	struct tls_identity member;

	tls_peer(tls, &member);
	if (member.role != TLS_MEMBER)
		return fail(VS_ERR_ACCES, "it has a client's certificate, not a member's", why);
	if (tls_names(tls, id, host))
		return VS_OK;
	snprintf(why, CHANNEL_WHY_MAX, "its certificate names neither node-%u nor %s", id, host);
	return VS_ERR_ACCES;
}

static enum vs_err explain_verdict(enum frame_client_verdict verdict, char why[CHANNEL_WHY_MAX])
{
	const char *text = frame_client_verdict_text(verdict);

	switch (verdict) {
	case FRAME_CLIENT_WELCOME:
		return VS_OK;
	case FRAME_CLIENT_NOT_READY:
	case FRAME_CLIENT_CROWDED:
		return fail(VS_ERR_BUSY, text, why);
	case FRAME_CLIENT_REVOKED:
	case FRAME_CLIENT_MAY_NOT_ADMINISTER:
		return fail(VS_ERR_ACCES, text, why);
	default:
		return fail(VS_ERR_CONFIG, text, why);
	}
}

static bool echo(struct stream *s)
{
	uint8_t packet[SOCKET_PACKET_BYTES] = {0};

	return stream_write_all(s, packet, sizeof packet) &&
	       stream_read_all(s, packet, sizeof packet);
}

static enum vs_err greet(const struct dialer *d, const char *host, enum purpose purpose,
			 struct stream *s, struct frame_client_answer *answer,
			 char why[CHANNEL_WHY_MAX])
{
	uint8_t frame[FRAME_HEADER_LEN];
	enum vs_err err = d->tls ? tls_handshake(d->tls, s->fd, false, &s->tls, why) : VS_OK;

	if (err)
		return err;
	if (purpose == TO_ADMINISTER)
		frame_admin_preface_encode(frame);
	else
		frame_preface_encode(frame, !s->tls);
	if (!stream_write_padded(s, frame, sizeof frame) ||
	    !stream_read_all(s, frame, sizeof frame)) {
		if (s->tls && tls_rejected(s->tls, why))
			return VS_ERR_ACCES;
		return fail(
			VS_ERR_IO_READ,
			s->tls ? "it closed the connection or did not answer; see its log, and "
				 "check the MTU"
			       : "it closed the connection or did not answer; does it require TLS, "
				 "or lack resources?",
			why);
	}
	if (frame_client_answer_decode(frame, answer))
		return fail(VS_ERR_CONFIG, "it is not a VeriStore member", why);
	if (answer->echoes && !echo(s))
		return fail(VS_ERR_IO_READ, "it did not answer a large packet; check the MTU", why);
	return s->tls ? check_member(s->tls, answer->member, host, why) : VS_OK;
}

/* Connect *s, and get a member's answer.  The caller closes *s, also after an error. */
static enum vs_err call(struct dialer *d, const char *address, enum purpose purpose,
			struct stream *s, struct frame_client_answer *answer,
			char why[CHANNEL_WHY_MAX])
{
	char host[SOCKET_HOST_MAX];
	uint16_t port;
	enum vs_err err;

	if (socket_split(address, host, &port) || !*host)
		return fail(VS_ERR_CONFIG, "invalid address: expected HOST:PORT", why);
	mutex_lock(&d->mutex);
	poll_files(d);
	mutex_unlock(&d->mutex);
	err = reach(d, host, port, s, why);
	if (!err)
		err = greet(d, host, purpose, s, answer, why);
	if (err || !s->tls)
		return err;
	mutex_lock(&d->mutex);
	if (answer->verdict == FRAME_CLIENT_WELCOME)
		tls_confirm_reload(d->tls, s->tls);
	else if (answer->verdict == FRAME_CLIENT_REVOKED && tls_undo_reload(d->tls, s->tls))
		err = fail(VS_ERR_BUSY, "the new key is revoked; going back to the earlier one",
			   why);
	mutex_unlock(&d->mutex);
	return err;
}

/* --- asking several addresses --- */

struct inquiry {
	struct dialer *dialer;
	const char *address;
	enum purpose purpose;
	struct frame_client_answer answer; /* all zero without one */
};

static void *inquire(void *arg)
{
	struct inquiry *q = arg;
	struct stream s = {.fd = -1};
	char why[CHANNEL_WHY_MAX];

	if (call(q->dialer, q->address, q->purpose, &s, &q->answer, why))
		q->answer = (struct frame_client_answer){0};
	stream_close(&s);
	return NULL;
}

/* All at once, so that silent addresses cost one timeout together. */
static void inquire_all(struct inquiry *all, uint32_t count)
{
	pthread_t threads[MEMBERS_MAX];
	const sigset_t before = signal_mask_block();
	uint32_t started = 0;

	vs_assert(count <= MEMBERS_MAX);
	while (started < count && !pthread_create(&threads[started], NULL, inquire, &all[started]))
		started++;
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	for (uint32_t i = started; i < count; i++)
		inquire(&all[i]);
	for (uint32_t i = 0; i < started; i++)
		pthread_join(threads[i], NULL);
}

void channel_tcp_roll_call(const struct membership *nodes, uint64_t cluster,
			   enum channel_presence out[MEMBERS_MAX])
{
	struct dialer plain = {.insecure = true};
	struct inquiry all[MEMBERS_MAX];

	mutex_init(&plain.mutex);
	for (uint32_t i = 0; i < nodes->count; i++)
		all[i] = (struct inquiry){.dialer = &plain,
					  .address = nodes->m[i].addr,
					  .purpose = TO_MOUNT};
	inquire_all(all, nodes->count);
	mutex_fini(&plain.mutex);
	for (uint32_t i = 0; i < nodes->count; i++) {
		const struct frame_client_answer *a = &all[i].answer;

		if (a->member == nodes->m[i].id && a->cluster == cluster)
			out[i] = CHANNEL_MEMBER;
		else if (a->member == nodes->m[i].id && a->replaced == cluster)
			out[i] = CHANNEL_SUCCESSOR;
		else
			out[i] = CHANNEL_ABSENT;
	}
}

static bool are_of_different_clusters(const struct frame_client_answer *a,
				      const struct frame_client_answer *b)
{
	return (a->cluster && b->cluster && a->cluster != b->cluster) ||
	       (a->history && b->history && a->history != b->history);
}

static enum vs_err survey(struct dialer *d, enum purpose purpose, char why[CHANNEL_WHY_MAX])
{
	struct inquiry all[MEMBERS_MAX];

	for (uint32_t i = 0; i < d->expected_count; i++)
		all[i] = (struct inquiry){.dialer = d,
					  .address = d->expected[i],
					  .purpose = purpose};
	inquire_all(all, d->expected_count);
	for (const struct inquiry *a = all; a < all + d->expected_count; a++) {
		for (const struct inquiry *b = all; b < a; b++) {
			if (!are_of_different_clusters(&a->answer, &b->answer))
				continue;
			snprintf(why, CHANNEL_WHY_MAX,
				 "%.100s and %.100s belong to different clusters; stop the one "
				 "that is no longer a member, or leave out its address",
				 b->address, a->address);
			return VS_ERR_CONFIG;
		}
	}
	return VS_OK;
}

void channel_tcp_dialer_expect(const struct channel_dialer *dialer,
			       const char (*addresses)[MEMBER_ADDR_MAX], uint32_t count)
{
	struct dialer *d = dialer->arg;

	vs_assert(count <= MEMBERS_MAX);
	d->expected_count = count > 1 ? count : 0;
	memcpy(d->expected, addresses, count * sizeof *addresses);
}

enum vs_err channel_tcp_dialer_survey(const struct channel_dialer *dialer,
				      char why[CHANNEL_WHY_MAX])
{
	return survey(dialer->arg, TO_MOUNT, why);
}

static bool is_accepted(struct dialer *d, const struct frame_client_answer *answer)
{
	bool is;

	mutex_lock(&d->mutex);
	is = d->accepted.cluster && !are_of_different_clusters(&d->accepted, answer);
	mutex_unlock(&d->mutex);
	return is || !d->expected_count;
}

/* As call, until a member of an undisputed cluster has welcomed this machine. */
static enum vs_err enter(struct dialer *d, const char *address, enum purpose purpose,
			 struct stream *s, char why[CHANNEL_WHY_MAX])
{
	for (bool has_surveyed = false;; has_surveyed = true) {
		struct frame_client_answer answer;
		enum vs_err err = call(d, address, purpose, s, &answer, why);

		if (!err)
			err = explain_verdict(answer.verdict, why);
		if (err || is_accepted(d, &answer))
			return err;
		if (has_surveyed)
			return fail(VS_ERR_BUSY, "it has just changed its cluster", why);
		stream_close(s); /* the member would not wait for a silent address */
		err = survey(d, purpose, why);
		if (err)
			return err;
		mutex_lock(&d->mutex);
		d->accepted = answer;
		mutex_unlock(&d->mutex);
	}
}

/* --- dialing --- */

static enum vs_err dial(void *arg, const char *address, struct channel **out,
			char why[CHANNEL_WHY_MAX])
{
	struct stream s = {.fd = -1};
	struct channel *channel = NULL;
	const enum vs_err err = enter(arg, address, TO_MOUNT, &s, why);

	if (!err)
		channel = channel_tcp_new(&s);
	stream_close(&s);
	if (!channel)
		return err ? err : fail(VS_ERR_NOMEM, "out of memory", why);
	*out = channel;
	return VS_OK;
}

enum vs_err channel_tcp_dialer_probe(const struct channel_dialer *dialer, const char *address,
				     uint64_t cluster, uint32_t *member, char why[CHANNEL_WHY_MAX])
{
	struct frame_client_answer answer;
	struct stream s = {.fd = -1};
	enum vs_err err = call(dialer->arg, address, TO_MOUNT, &s, &answer, why);

	stream_close(&s);
	if (!err && answer.verdict != FRAME_CLIENT_NOT_READY)
		err = explain_verdict(answer.verdict, why);
	if (!err && answer.cluster && answer.cluster != cluster)
		err = fail(VS_ERR_CONFIG, "belongs to another cluster", why);
	if (!err)
		*member = answer.member;
	return err;
}

enum vs_err channel_tcp_dialer_administer(const struct channel_dialer *dialer, const char *address,
					  struct stream *out, char why[CHANNEL_WHY_MAX])
{
	struct stream s = {.fd = -1};
	const enum vs_err err = enter(dialer->arg, address, TO_ADMINISTER, &s, why);

	if (err)
		stream_close(&s);
	else
		*out = s;
	return err;
}

enum vs_err channel_tcp_dialer_new(const char *cert, const char *key, const char *ca, bool insecure,
				   struct channel_dialer *out, char why[CHANNEL_WHY_MAX])
{
	struct dialer *d;
	enum vs_err err;

	if ((cert || key || ca) && !(cert && key && ca))
		return fail(VS_ERR_CONFIG, "TLS needs tls-cert, tls-key and tls-ca", why);
	d = calloc(1, sizeof *d);
	err = d ? VS_OK : VS_ERR_NOMEM;
	if (d && cert) {
		/* The handshake writes with write(2). */
		signal(SIGPIPE, SIG_IGN);
		err = tls_new(cert, key, ca, &d->tls, why);
	}
	if (err) {
		free(d);
		return err == VS_ERR_NOMEM ? fail(err, "out of memory", why) : err;
	}
	d->insecure = insecure;
	mutex_init(&d->mutex);
	*out = (struct channel_dialer){.dial = dial, .arg = d};
	return VS_OK;
}

void channel_tcp_dialer_free(struct channel_dialer *dialer)
{
	struct dialer *d = dialer->arg;

	if (!d)
		return;
	tls_free(d->tls);
	mutex_fini(&d->mutex);
	free(d);
	*dialer = (struct channel_dialer){0};
}

enum tls_event channel_tcp_dialer_poll(const struct channel_dialer *dialer, bool is_refused,
				       char message[TLS_WHY_MAX])
{
	struct dialer *d = dialer->arg;
	enum tls_event event;

	mutex_lock(&d->mutex);
	if (d->tls)
		tls_set_refused(d->tls, is_refused);
	poll_files(d);
	event = d->event;
	d->event = TLS_QUIET;
	snprintf(message, TLS_WHY_MAX, "%s", d->message);
	mutex_unlock(&d->mutex);
	return event;
}

bool channel_tcp_dialer_accepts_files(const struct channel_dialer *dialer)
{
	struct dialer *d = dialer->arg;
	bool accepts;

	mutex_lock(&d->mutex);
	accepts = !d->tls || tls_client_accepts_files(d->tls, time(NULL));
	mutex_unlock(&d->mutex);
	return accepts;
}

void channel_tcp_dialer_tls_status(const struct channel_dialer *dialer, struct tls_status *out)
{
	const struct dialer *d = dialer->arg;

	tls_status(d ? d->tls : NULL, out);
}
