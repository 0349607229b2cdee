#include "consensus/wire/wire.h"

#include "engine/base/checksum.h"
#include "engine/base/shared.h"
#include "engine/base/thread.h"

#include <stdatomic.h>
#include <stdlib.h>

#define BUFFER_BYTES 16384u /* small messages are read and written many at a time */
_Static_assert(SHARED_MIN_BYTES > BUFFER_BYTES, "a small message has all its bytes");

struct wire {
	struct channel *channel;
	_Atomic uint64_t *queued_total;
	_Atomic uint64_t progress, sent;
	bool has_thread; /* or else its channel has joined a loop */
	pthread_t thread;

	struct mutex mutex;
	struct cond wake;
	struct wire_message *first GUARDED_BY(mutex), *last GUARDED_BY(mutex);
	size_t queued_bytes GUARDED_BY(mutex);
	bool cut GUARDED_BY(mutex);
	bool writing GUARDED_BY(mutex); /* one thread owns unsent and what follows it */
	bool due GUARDED_BY(mutex);     /* another thread has to write */
	struct bytes unsent;            /* part of `out` or of `large` */
	struct bytes later;             /* the rest of `large` */
	struct wire_message *large;
	uint8_t out[BUFFER_BYTES];

	_Atomic bool has_buffered; /* CHANNEL_ALARM_NOW was set for input */
	_Atomic bool is_read;      /* a thread has the turn, and owns the fields below */
	bool is_drained;           /* the last read left nothing in the channel's own buffers */
	size_t in_off, in_len;
	uint8_t in[BUFFER_BYTES];
};

struct wire_message *wire_message_new(uint8_t kind, size_t cap)
{
	struct wire_message *m = malloc(sizeof *m + WIRE_HEADER_LEN + cap);

	if (m) {
		*m = (struct wire_message){.kind = kind};
		m->body = writer_of(m->bytes + WIRE_HEADER_LEN, cap);
	}
	return m;
}

enum vs_err wire_message_reserve(struct wire_message **m, size_t len)
{
	const size_t cap = 2 * (*m)->body.len + len;
	struct wire_message *grown;

	if (len <= (*m)->body.cap - (*m)->body.len)
		return VS_OK;
	grown = realloc(*m, sizeof **m + WIRE_HEADER_LEN + cap);
	if (!grown)
		return VS_ERR_NOMEM;
	grown->body.p = grown->bytes + WIRE_HEADER_LEN;
	grown->body.cap = cap;
	*m = grown;
	return VS_OK;
}

enum vs_err wire_message_add_data(struct wire_message **m, struct bytes data)
{
	const bool is_shared = shared_take(data.p, data.len);
	const enum vs_err err = is_shared ? VS_OK : wire_message_reserve(m, data.len);

	if (err)
		return err;
	if (is_shared)
		(*m)->shared = data;
	else
		writer_bytes(&(*m)->body, data.p, data.len);
	(*m)->data_len = (uint32_t)data.len;
	return VS_OK;
}

void wire_message_free(struct wire_message *m)
{
	if (m && m->shared.len)
		shared_free(m->shared.p);
	free(m);
}

/* --- sending --- */

static size_t encoded_len(const struct wire_message *m)
{
	return WIRE_HEADER_LEN + m->body.len + m->shared.len;
}

static void encode_header(struct wire_message *m)
{
	const size_t len = m->body.len + m->shared.len;
	struct writer w = writer_of(m->bytes, WIRE_HEADER_LEN);

	vs_assert(!m->body.bad && len <= WIRE_BODY_MAX && m->data_len <= len);
	vs_assert(!m->shared.len || m->shared.len == m->data_len);
	writer_le32(&w, (uint32_t)len);
	writer_le32(&w, m->data_len);
	writer_le16(&w, m->kind);
	writer_le16(&w, (uint16_t)m->status);
	writer_le32(&w, m->token);
	writer_le64(&w, m->lease);
	writer_le32(&w, m->lease_left_ms);
	writer_le32(&w, checksum_crc32c(m->body.p, len - m->data_len));
	writer_le32(&w, checksum_crc32c(m->bytes, w.len));
}

static struct wire_message *dequeue(struct wire *w) REQUIRES(w->mutex)
{
	struct wire_message *m = w->first;

	w->first = m->next;
	w->queued_bytes -= encoded_len(m);
	*w->queued_total -= encoded_len(m);
	return m;
}

static void cut(struct wire *w) REQUIRES(w->mutex)
{
	if (!w->cut)
		w->channel->ops->cut(w->channel);
	w->cut = true;
	while (w->first)
		wire_message_free(dequeue(w));
	cond_signal(&w->wake);
}

void wire_cut(struct wire *w)
{
	mutex_lock(&w->mutex);
	cut(w);
	mutex_unlock(&w->mutex);
}

static void insert(struct wire *w, struct wire_message *m, bool overtakes) REQUIRES(w->mutex)
{
	struct wire_message **at = overtakes || !w->first ? &w->first : &w->last->next;

	while (*at && encoded_len(*at) <= BUFFER_BYTES)
		at = &(*at)->next;
	m->next = *at;
	*at = m;
	if (!m->next)
		w->last = m;
}

static void enqueue(struct wire *w, struct wire_message *m, bool overtakes)
{
	if (m)
		encode_header(m);
	mutex_lock(&w->mutex);
	if (!m || w->cut || w->queued_bytes + encoded_len(m) > WIRE_QUEUE_MAX) {
		cut(w);
		wire_message_free(m);
	} else {
		insert(w, m, overtakes);
		w->queued_bytes += encoded_len(m);
		*w->queued_total += encoded_len(m);
	}
	mutex_unlock(&w->mutex);
}

void wire_queue(struct wire *w, struct wire_message *m)
{
	enqueue(w, m, false);
}

void wire_queue_unordered(struct wire *w, struct wire_message *m)
{
	enqueue(w, m, m && encoded_len(m) <= BUFFER_BYTES);
}

/* Choose the next bytes to write: one large message, or a copy of some small ones. */
static void take_next(struct wire *w) REQUIRES(w->mutex)
{
	size_t len = 0;

	if (w->later.len) {
		w->unsent = w->later;
		w->later.len = 0;
		return;
	}
	wire_message_free(w->large);
	w->large = w->first && encoded_len(w->first) > sizeof w->out ? dequeue(w) : NULL;
	while (!w->large && w->first && len + encoded_len(w->first) <= sizeof w->out) {
		struct wire_message *m = dequeue(w);

		memcpy(w->out + len, m->bytes, encoded_len(m));
		len += encoded_len(m);
		free(m);
	}
	w->unsent = bytes_of(w->out, len);
	if (w->large) {
		w->unsent = bytes_of(w->large->bytes, WIRE_HEADER_LEN + w->large->body.len);
		w->later = w->large->shared;
	}
}

static void wake_writer(struct wire *w)
{
	if (w->has_thread)
		cond_signal(&w->wake);
	else
		w->channel->ops->set_alarm(w->channel, CHANNEL_ALARM_NOW);
}

/* Write until nothing is left, or without `waits` until the channel is full. */
static void drain(struct wire *w, bool waits) REQUIRES(w->mutex)
{
	long n = 1;

	if (w->writing)
		return;
	w->writing = true;
	while (!w->cut && (n || waits)) {
		if (!w->unsent.len)
			take_next(w);
		if (!w->unsent.len)
			break;
		mutex_unlock(&w->mutex);
		if (!n)
			w->channel->ops->await_writable(w->channel);
		n = w->channel->ops->write(w->channel, w->unsent.p, w->unsent.len);
		mutex_lock(&w->mutex);
		w->sent += n > 0;
		if (n < 0)
			cut(w);
		else
			w->unsent = bytes_of((const uint8_t *)w->unsent.p + n,
					     w->unsent.len - (size_t)n);
	}
	w->writing = false;
	if (w->unsent.len && !w->cut) {
		w->due = true;
		wake_writer(w);
	}
}

void wire_flush(struct wire *w)
{
	mutex_lock(&w->mutex);
	drain(w, false);
	mutex_unlock(&w->mutex);
}

void wire_flush_soon(struct wire *w)
{
	mutex_lock(&w->mutex);
	w->due = true;
	mutex_unlock(&w->mutex);
	wake_writer(w);
}

static void *writer_main(void *arg)
{
	struct wire *w = arg;

	mutex_lock(&w->mutex);
	while (!w->cut) {
		if (w->due) {
			w->due = false;
			drain(w, true);
		} else {
			cond_wait(&w->wake, &w->mutex);
		}
	}
	mutex_unlock(&w->mutex);
	return NULL;
}

/* --- the turn --- */

bool wire_try_turn(struct wire *w)
{
	if (atomic_exchange(&w->is_read, true))
		return false;
	w->channel->ops->set_alarm(w->channel, CHANNEL_ALARM_OFF);
	return true;
}

/* An alarm that finds the turn taken is not lost: the end of that turn sets it again. */
bool wire_await_turn(struct wire *w, uint32_t timeout_ms)
{
	while (w->channel->ops->await_alarm(w->channel, timeout_ms))
		if (!atomic_exchange(&w->is_read, true))
			return true;
	return false;
}

bool wire_attend(struct wire *w, enum channel_alarm alarm)
{
	const bool has_turn =
		(alarm == CHANNEL_ALARM_INPUT || atomic_exchange(&w->has_buffered, false)) &&
		!atomic_exchange(&w->is_read, true);

	vs_assert(!w->has_thread);
	if (alarm == CHANNEL_ALARM_INPUT)
		return has_turn;
	mutex_lock(&w->mutex);
	/* One alarm may stand for both, and neither may wait for the other. */
	if (w->due && has_turn) {
		wake_writer(w);
	} else if (w->due) {
		w->due = false;
		drain(w, true);
	}
	mutex_unlock(&w->mutex);
	return has_turn;
}

void wire_end_turn(struct wire *w)
{
	const enum channel_alarm when = wire_has_input(w) ? CHANNEL_ALARM_NOW : CHANNEL_ALARM_INPUT;

	w->is_read = false;
	if (when == CHANNEL_ALARM_NOW)
		w->has_buffered = true;
	w->channel->ops->set_alarm(w->channel, when);
}

bool wire_has_input(const struct wire *w)
{
	vs_assert(w->is_read); /* C17 */
	return w->in_off < w->in_len || !w->is_drained;
}

/* --- receiving --- */

static size_t read_some(struct wire *w, void *buf, size_t cap)
{
	size_t n = w->channel->ops->read(w->channel, buf, cap);

	w->progress += n != 0;
	w->is_drained = n && n < cap;
	return n;
}

enum vs_err wire_peek(struct wire *w, size_t *body_len)
{
	const uint8_t *h;

	vs_assert(w->is_read); /* C17 */
	while (w->in_len - w->in_off < WIRE_HEADER_LEN) {
		size_t n;

		w->in_len -= w->in_off;
		memmove(w->in, w->in + w->in_off, w->in_len);
		w->in_off = 0;
		n = read_some(w, w->in + w->in_len, sizeof w->in - w->in_len);
		if (!n)
			return VS_ERR_END;
		w->in_len += n;
	}
	h = w->in + w->in_off;
	if (get_le32(h + 32) != checksum_crc32c(h, 32) || get_le32(h) > WIRE_BODY_MAX ||
	    get_le32(h + 4) > get_le32(h) || h[9] || get_le16(h + 10) >= VS_ERR_COUNT)
		return VS_ERR_BAD_FRAME;
	*body_len = get_le32(h);
	return VS_OK;
}

static const uint8_t *peeked(const struct wire *w)
{
	vs_assert(w->is_read && w->in_len - w->in_off >= WIRE_HEADER_LEN);
	return w->in + w->in_off;
}

uint8_t wire_peeked_kind(const struct wire *w)
{
	return peeked(w)[8];
}

uint32_t wire_peeked_token(const struct wire *w)
{
	return get_le32(peeked(w) + 12);
}

uint32_t wire_peeked_data_len(const struct wire *w)
{
	return get_le32(peeked(w) + 4);
}

static enum vs_err VS_MUST_USE read_body(struct wire *w, struct writer *body)
{
	const size_t buffered =
		w->in_len - w->in_off < body->cap ? w->in_len - w->in_off : body->cap;

	writer_bytes(body, w->in + w->in_off, buffered);
	w->in_off += buffered;
	while (body->len < body->cap) {
		size_t n = read_some(w, body->p + body->len, body->cap - body->len);

		if (!n)
			return VS_ERR_END;
		body->len += n;
	}
	return VS_OK;
}

/* apart: the place of the file data, or nothing. */
static enum vs_err VS_MUST_USE receive(struct wire *w, struct writer apart,
				       struct wire_message **out)
{
	const uint8_t *h = peeked(w);
	struct wire_message *m = wire_message_new(h[8], get_le32(h) - apart.cap);
	enum vs_err err;

	w->in_off += WIRE_HEADER_LEN;
	if (!m)
		return VS_ERR_NOMEM;
	m->data_len = get_le32(h + 4) - (uint32_t)apart.cap;
	m->status = get_le16(h + 10);
	m->token = get_le32(h + 12);
	m->lease = get_le64(h + 16);
	m->lease_left_ms = get_le32(h + 24);
	err = read_body(w, &m->body);
	if (!err && get_le32(h + 28) != checksum_crc32c(m->body.p, m->body.len - m->data_len))
		err = VS_ERR_BAD_FRAME;
	if (!err && apart.cap)
		err = read_body(w, &apart);
	if (err)
		free(m);
	else
		*out = m;
	return err;
}

enum vs_err wire_receive(struct wire *w, struct wire_message **out)
{
	size_t len;
	const enum vs_err err = wire_peek(w, &len);

	return err ? err : receive(w, writer_of(NULL, 0), out);
}

enum vs_err wire_receive_apart(struct wire *w, void *data, struct wire_message **out)
{
	return receive(w, writer_of(data, wire_peeked_data_len(w)), out);
}

uint64_t wire_progress(const struct wire *w)
{
	return w->progress;
}

uint64_t wire_sent(const struct wire *w)
{
	return w->sent;
}

bool wire_is_waiting(struct wire *w)
{
	bool waits;

	mutex_lock(&w->mutex);
	waits = w->first || w->writing || w->unsent.len;
	mutex_unlock(&w->mutex);
	return waits;
}

/* --- life cycle --- */

static void deallocate(struct wire *w)
{
	w->channel->ops->close(w->channel);
	cond_fini(&w->wake);
	mutex_fini(&w->mutex);
	wire_message_free(w->large);
	free(w);
}

enum vs_err wire_new_joined(struct channel *channel, _Atomic uint64_t *queued_bytes,
			    struct wire **out)
{
	struct wire *w = calloc(1, sizeof *w);

	if (!w) {
		channel->ops->close(channel);
		return VS_ERR_NOMEM;
	}
	w->channel = channel;
	w->is_read = true;
	w->queued_total = queued_bytes;
	mutex_init(&w->mutex);
	cond_init(&w->wake);
	*out = w;
	return VS_OK;
}

enum vs_err wire_new(struct channel *channel, _Atomic uint64_t *queued_bytes, struct wire **out)
{
	struct wire *w;
	const enum vs_err err = wire_new_joined(channel, queued_bytes, &w);

	if (err)
		return err;
	w->has_thread = true;
	if (pthread_create(&w->thread, NULL, writer_main, w)) {
		deallocate(w);
		return VS_ERR_NOMEM;
	}
	*out = w;
	return VS_OK;
}

void wire_free(struct wire *w)
{
	wire_cut(w);
	if (w->has_thread)
		pthread_join(w->thread, NULL);
	deallocate(w);
}
