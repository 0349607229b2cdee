/* monitor: the thread that sends heartbeats and renewals, and leaves a silent or unfit member. */
#include "consensus/client/client_int.h"
#include "engine/base/meter.h"

#define IMPAIRED_HEARTBEATS 30u /* at least, between two moves because of a slow member */
#define FIRST_BYTES_PER_MS 500u /* a link counts as slow until it has been measured */
#define STEP_MAX_MS (TIMEOUT_PULSE_MS * 3 / 2) /* of a longer step, this client was held up */
#define DELAY_DECAY 32u /* a delay is forgotten by one part in so many at each heartbeat */

static uint64_t leave_ms(const struct client *c)
{
	return (uint64_t)TIMEOUT_LEAVE_HEARTBEATS * c->status.heartbeat_ms;
}

void monitor_begin(struct client *c, uint64_t dial_ms)
{
	struct monitor *m = &c->monitor;

	m->heard_ms = m->healthy_ms = m->unimpaired_ms = client_run_ms(c);
	m->progress = m->silence_ms = 0;
	m->delay_ms = dial_ms;
	m->link_bytes = FIRST_BYTES_PER_MS;
	m->link_us = 1000;
	/* If the link is to blame, the next connection has to last until that is measured. */
	if (m->was_silent)
		m->next_quick_move_ms = m->heard_ms + leave_ms(c);
	m->was_silent = false;
}

/* How long the oldest request has been in flight. */
static uint64_t observe_requests(struct client *c) REQUIRES(c->mutex)
{
	const uint64_t now = client_now_ms(c);
	uint64_t oldest_ms = now;

	c->monitor.is_alert = false;
	for (const struct token *t = c->token; t < c->token + WIRE_TOKENS; t++) {
		c->monitor.is_alert |= t->in_flight || now < t->sent_ms + TIMEOUT_PULSE_MS;
		if (t->in_flight && t->sent_ms < oldest_ms)
			oldest_ms = t->sent_ms;
	}
	return now - oldest_ms;
}

static void observe_member(struct client *c, uint64_t now, uint64_t step_ms) REQUIRES(c->mutex)
{
	const uint64_t progress = wire_progress(c->attachment.wire),
		       waited_ms = observe_requests(c);
	const struct wire_status *st = &c->status;
	struct monitor *m = &c->monitor;

	if (m->progress != progress) {
		m->progress = progress;
		m->heard_ms = now;
		if (m->delay_ms < m->silence_ms)
			m->delay_ms = m->silence_ms;
		m->silence_ms = 0;
	} else {
		m->silence_ms += step_ms < STEP_MAX_MS ? step_ms : STEP_MAX_MS;
		if (m->silence_ms > waited_ms)
			m->silence_ms = waited_ms;
	}
	if (st->flags & WIRE_KEEPS_UP)
		m->healthy_ms = now;
	if (!(st->flags & WIRE_IMPAIRED) || !client_is_attached(c) || st->members.count < 3)
		m->unimpaired_ms = now;
}

/* With fewer than three members, the others cannot go on without this one. */
static bool misses_pulses(const struct client *c, uint64_t now)
{
	const struct monitor *m = &c->monitor;

	return c->status.members.count >= 3 && now >= m->next_quick_move_ms &&
	       m->silence_ms >= TIMEOUT_SILENCE_MS && m->silence_ms >= 3 * m->delay_ms;
}

/* NULL: the member is to be kept. */
static const char *find_fault(struct client *c, uint64_t now) REQUIRES(c->mutex)
{
	struct monitor *m = &c->monitor;

	m->was_silent = now > m->heard_ms + leave_ms(c) || misses_pulses(c, now);
	if (m->was_silent)
		return "it does not answer";
	if (now > m->healthy_ms + leave_ms(c))
		return UNFIT_TEXT;
	if (now > m->unimpaired_ms + c->status.heartbeat_ms && now >= m->next_impaired_move_ms) {
		m->next_impaired_move_ms =
			now + (uint64_t)IMPAIRED_HEARTBEATS * c->status.heartbeat_ms;
		return "its disk or its network is slow, or it lacks resources";
	}
	return NULL;
}

static void check_member(struct client *c, uint64_t now, uint64_t step_ms) REQUIRES(c->mutex)
{
	struct monitor *m = &c->monitor;
	const char *fault;

	observe_member(c, now, step_ms);
	fault = find_fault(c, now);
	if (fault) {
		client_disconnect(c, fault);
	} else if (now >= m->heartbeat_ms + c->status.heartbeat_ms * 9 / 10) {
		m->heartbeat_ms = now;
		m->delay_ms -= m->delay_ms / DELAY_DECAY;
		client_send(c, wire_message_new(WIRE_HEARTBEAT, 0));
	}
}

/* A report that is lost with its connection is not repeated, so none counts twice. */
bool client_report_activity(struct client *c, struct meter *meter)
{
	uint8_t report[METER_REPORT_MAX];
	uint32_t sent = 0;
	size_t len;

	mutex_lock(&c->mutex);
	while (sent < METER_REPORTS_MAX && client_is_attached(c) &&
	       (len = meter_take(meter, report))) {
		struct wire_message *m = wire_message_new(WIRE_ACTIVITY, len);

		if (!m)
			break;
		writer_bytes(&m->body, report, len);
		client_send(c, m);
		sent++;
	}
	mutex_unlock(&c->mutex);
	return sent;
}

void *monitor_main(void *client)
{
	struct client *c = client;
	uint64_t before_ms;

	mutex_lock(&c->mutex);
	before_ms = client_run_ms(c);
	while (!c->stop) {
		const uint64_t now = client_run_ms(c), step_ms = now - before_ms;
		const bool keep_up =
			client_is_attached(c) && c->status.flags & WIRE_SESSIONS_KEEP_UP;
		uint32_t wait_ms;

		before_ms = now;
		c->grace_ns += step_ms * 1000000 / (keep_up ? 1 : TIMEOUT_GRACE_SLOWDOWN);
		if (client_is_connected(c))
			check_member(c, now, step_ms);
		if (c->lease.has_recalls) {
			mutex_unlock(&c->mutex);
			sublease_finish_recalls(c, true);
			mutex_lock(&c->mutex);
		}
		wait_ms = sublease_tend(c);
		if (wait_ms > c->status.heartbeat_ms / 2)
			wait_ms = c->status.heartbeat_ms / 2 + 1;
		if (c->monitor.is_alert && wait_ms > TIMEOUT_PULSE_MS)
			wait_ms = TIMEOUT_PULSE_MS;
		if (!c->stop)
			(void)cond_wait_ms(&c->wake, &c->mutex, wait_ms);
	}
	mutex_unlock(&c->mutex);
	return NULL;
}
