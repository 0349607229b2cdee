/*
 * test_channel: clients dial a member, with and without TLS: who gets in, what the others are
 * told, and that bytes flow both ways at once.
 */
#include "consensus/net/channel_tcp.h"
#include "consensus/net/tls_role.h"
#include "consensus/wire/wire.h"
#include "tests/unit/test_tls_util.h"

#define CLIENT_USAGE "extendedKeyUsage=clientAuth"
#define ROLE(text) TLS_ROLE_OID "=critical,ASN1:UTF8String:" text
#define STREAM_BYTES (16u << 20) /* more than the sockets hold */
#define ATTEMPTS 30u
#define CROWD 300u
#define MESSAGES 700u

static int group_setup(void **state)
{
	(void)state;
	pki_begin();
	certificate("one", "node-1", "DNS:node-1", "ca");
	certificate("two", "node-2", "DNS:node-2", "ca");
	issue("laptop", "/OU=veristore-client/UID=laptop", CLIENT_USAGE, "ca");
	issue("kiosk", "/OU=veristore-client-read-only/UID=kiosk", CLIENT_USAGE, "ca");
	issue("future", "/OU=veristore-client-x/OU=veristore-client/CN=host", CLIENT_USAGE, "ca");
	issue("foreign", "/OU=veristore-client/UID=laptop", CLIENT_USAGE, "other");
	issue("posing", "/OU=veristore-client/CN=node-1", "subjectAltName=DNS:node-1", "ca");
	issue("admin", "/UID=ann", ROLE("admin"), "ca");
	issue("provisioner", "/OU=veristore-client/UID=csi", ROLE("provisioner"), "ca");
	issue("confined", "/OU=veristore-client/UID=web", ROLE("volume:65536"), "ca");
	issue("no-volume", "/OU=veristore-client/UID=web", ROLE("volume:0"), "ca");
	issue("new-role", "/OU=veristore-client/UID=web", ROLE("auditor"), "ca");
	issue("lax", "/OU=veristore-client/UID=web", TLS_ROLE_OID "=ASN1:UTF8String:admin", "ca");
	issue("strange", "/UID=ann", ROLE("admin") "' -addext '2.25.1=critical,ASN1:NULL", "ca");
	issue("admin-node", "/CN=node-1", ROLE("admin"), "ca");
	run("cp laptop.key expired.key && openssl x509 -req -in laptop.csr -days 0 -CA ca.crt "
	    "-CAkey ca.key -out expired.crt && sleep 1"); /* it is valid during its last second */
	return 0;
}

/* With the certificate `file`, or without TLS. */
static struct channel_dialer new_dialer(const char *file, bool insecure)
{
	char cert[PKI_PATH_MAX], key[PKI_PATH_MAX], ca[PKI_PATH_MAX], why[CHANNEL_WHY_MAX];
	struct channel_dialer d;

	assert_int_equal(channel_tcp_dialer_new(pki_path(file, "crt", cert),
						pki_path(file, "key", key),
						pki_path(file ? "ca" : NULL, "crt", ca), insecure,
						&d, why),
			 VS_OK);
	return d;
}

static bool is_timeout(enum vs_err err)
{
	return err == VS_ERR_TIMEOUT || err == VS_ERR_IO_READ;
}

/* Dial as a client does: again after a timeout, which a loaded machine can cause. */
static enum vs_err dial(const struct channel_dialer *d, const char *addr, struct channel **out,
			char why[CHANNEL_WHY_MAX])
{
	enum vs_err err;
	uint32_t left = ATTEMPTS;

	do
		err = d->dial(d->arg, addr, out, why);
	while (is_timeout(err) && --left);
	return err;
}

/* Open a member and connect to it.  After a timeout both start anew, so it has this client only. */
static struct channel *connect_as(const char *file, struct end *member)
{
	struct channel_dialer d = new_dialer(file, false);
	char why[CHANNEL_WHY_MAX];
	struct channel *c = NULL;

	for (uint32_t attempt = 1; !c; attempt++) {
		enum vs_err err;

		assert_true(open_node(member, 1, file ? "one" : NULL, "ca"));
		err = d.dial(d.arg, member->addr, &c, why);
		if (err && (!is_timeout(err) || attempt == ATTEMPTS))
			fail_msg("%s", why);
		if (err)
			end_close(member);
	}
	channel_tcp_dialer_free(&d);
	END_WAIT(member, member->clients);
	return c;
}

static void expect_refusal(const char *file, const char *addr, enum vs_err err, const char *text)
{
	struct channel_dialer d = new_dialer(file, false);
	char why[CHANNEL_WHY_MAX] = "";
	struct channel *c = NULL;
	enum vs_err got = dial(&d, addr, &c, why);

	if (got != err || c || !strstr(why, text))
		fail_msg("expected error %d with '%s', got %d with '%s'", err, text, got, why);
	channel_tcp_dialer_free(&d);
}

static void the_certificate_gives_name_and_rights(void **state)
{
	static const struct {
		const char *file, *name;
		bool read_only;
		uint64_t volume;
	} rows[] = {
		{"laptop", "laptop", false, 0}, {"kiosk", "kiosk", true, 0},
		{"future", "host", true, 0},    {"two", "node-2", false, 0},
		{NULL, "", false, 0},           {"confined", "web", false, 65536},
	};

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char hex[2 * CHANNEL_CERTIFICATE_LEN + 1];
		struct channel *c;
		struct end a;

		c = connect_as(rows[i].file, &a);
		assert_string_equal(a.client.name, rows[i].name);
		assert_string_equal(a.client.address, "127.0.0.1");
		assert_int_equal(a.client.read_only, rows[i].read_only);
		assert_int_equal(a.client.volume, rows[i].volume);
		for (size_t k = 0; k < CHANNEL_CERTIFICATE_LEN; k++)
			snprintf(hex + 2 * k, 3, "%02x", a.client.certificate[k]);
		if (rows[i].file)
			run("openssl pkey -in %s.key -pubout -outform der | sha256sum | grep -q %s",
			    rows[i].file, hex);
		else
			assert_int_equal(strspn(hex, "0"), sizeof hex - 1);
		c->ops->close(c);
		end_close(&a);
	}
}

static void each_refusal_names_its_cause(void **state)
{
	static const struct {
		const char *member, *client;
		enum frame_client_verdict verdict;
		enum vs_err err;
		const char *why, *logged;
	} rows[] = {
		{"one", "foreign", 0, VS_ERR_ACCES, "this client's TLS handshake: unknown CA",
		 "certificate refused"},
		{"one", "expired", 0, VS_ERR_ACCES, "certificate expired", "has expired"},
		{"one", "laptop", FRAME_CLIENT_REVOKED, VS_ERR_ACCES, "is revoked",
		 "client laptop: the client's certificate is revoked"},
		{"one", "laptop", FRAME_CLIENT_NOT_READY, VS_ERR_BUSY, "not ready", "not ready"},
		{"one", NULL, 0, VS_ERR_CONFIG, "the member requires TLS", "does not use TLS"},
		{NULL, "laptop", 0, VS_ERR_ACCES, "does not use TLS", "has no certificate"},
		{"posing", "laptop", 0, VS_ERR_ACCES, "a client's certificate", ""},
		{"one", "admin", 0, VS_ERR_CONFIG, "does not allow mounting", "client ann"},
		{"one", "provisioner", 0, VS_ERR_CONFIG, "does not allow mounting", "client csi"},
		{"one", "lax", 0, VS_ERR_CONFIG, "does not allow mounting", "client web"},
		{"one", "no-volume", 0, VS_ERR_ACCES, "TLS handshake", "unhandled critical"},
		{"one", "new-role", 0, VS_ERR_ACCES, "TLS handshake", "unhandled critical"},
		{"one", "strange", 0, VS_ERR_ACCES, "TLS handshake", "unhandled critical"},
		{"admin-node", "laptop", 0, VS_ERR_ACCES, "a client's certificate", ""},
		{"two", "laptop", 0, VS_ERR_ACCES, "neither node-1 nor 127.0.0.1", ""},
	};

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct end a;

		assert_true(open_node(&a, 1, rows[i].member, "ca"));
		END_SET(&a, a.client_verdict = rows[i].verdict);
		expect_refusal(rows[i].client, a.addr, rows[i].err, rows[i].why);
		end_said(&a, rows[i].logged);
		if (*rows[i].logged)
			END_WAIT(&a, !a.clients);
		end_close(&a);
	}
}

static void revocation_covers_every_certificate_of_the_key(void **state)
{
	struct channel *c;
	struct end a;

	(void)state;
	run("cp laptop.key renewed.key && openssl x509 -req -in laptop.csr -days 1 -CA ca.crt "
	    "-CAkey ca.key -out renewed.crt");
	c = connect_as("laptop", &a);
	c->ops->close(c);
	END_SET(&a, memcpy(a.revoked, a.client.certificate, sizeof a.revoked));
	expect_refusal("renewed", a.addr, VS_ERR_ACCES, "is revoked");
	end_close(&a);
}

static void bad_addresses_and_files(void **state)
{
	struct channel_dialer d = new_dialer(NULL, true);
	char addr[FRAME_ADDR_MAX], why[CHANNEL_WHY_MAX];
	int held = hold_port(addr);
	struct channel *c;
	struct end a;

	(void)state;
	expect_refusal(NULL, addr, VS_ERR_IO_OPEN, "connection refused");
	close(held);
	expect_refusal(NULL, "alpha", VS_ERR_CONFIG, "expected HOST:PORT");
	/* This is not a loopback address, but leads to the member. */
	assert_true(open_node(&a, 1, NULL, NULL));
	snprintf(addr, sizeof addr, "0.0.0.0:%u", transport_port(a.t));
	expect_refusal(NULL, addr, VS_ERR_CONFIG, "insecure-plaintext");
	assert_int_equal(dial(&d, addr, &c, why), VS_OK);
	c->ops->close(c);
	channel_tcp_dialer_free(&d);
	end_close(&a);
	assert_int_equal(channel_tcp_dialer_new(dir, NULL, NULL, false, &d, why), VS_ERR_CONFIG);
	assert_non_null(strstr(why, "tls-key"));
	assert_int_equal(channel_tcp_dialer_new(dir, dir, dir, false, &d, why), VS_ERR_CONFIG);
	assert_non_null(strstr(why, "cannot use tls-cert"));
}

/* A member that knows no clients refuses the preface as a hello with another protocol. */
static void a_member_of_an_older_release(void **state)
{
	struct frame_hello hello = {.from = 1, .verdict = FRAME_OTHER_VERSION};
	struct frame_client_answer answer;
	uint8_t buf[FRAME_HELLO_MAX];

	(void)state;
	frame_preface_encode(buf, true);
	assert_int_equal(frame_hello_decode(bytes_of(buf, FRAME_HEADER_LEN), &hello),
			 VS_ERR_NEWER_FORMAT);
	frame_hello_encode(&hello, buf);
	assert_false(frame_is_preface(buf));
	assert_int_equal(frame_client_answer_decode(buf, &answer), VS_OK);
	assert_int_equal(answer.verdict, FRAME_CLIENT_OTHER_VERSION);
	assert_int_equal(answer.member, 1);
	buf[20] ^= 1;
	assert_int_equal(frame_client_answer_decode(buf, &answer), VS_ERR_BAD_FRAME);
}

static uint8_t pattern[STREAM_BYTES];

/* Sizes from one byte to several batches. */
static size_t piece_len(uint32_t turn, size_t left)
{
	const size_t len = (size_t)1 << (turn * 7 % 19);

	return len + turn % 3 < left ? len + turn % 3 : left;
}

/* Returns the channel, or NULL if it broke. */
static void *write_pattern(void *channel)
{
	struct channel *c = channel;
	size_t off = 0;

	for (uint32_t turn = 0; off < STREAM_BYTES; turn++) {
		const size_t end = off + piece_len(turn, STREAM_BYTES - off);

		while (off < end) {
			long n = c->ops->write(c, pattern + off, end - off);

			if (n < 0)
				return NULL;
			off += (size_t)n;
			if (off < end)
				c->ops->await_writable(c);
		}
	}
	return c;
}

/* Returns the channel, or NULL if it ended early or delivered other bytes. */
static void *read_pattern(void *channel)
{
	struct channel *c = channel;
	uint8_t *buf = malloc(1u << 19);
	size_t off = 0, n = 1;

	for (uint32_t turn = 5; buf && n && off < STREAM_BYTES; turn++, off += n) {
		n = c->ops->read(c, buf, piece_len(turn, STREAM_BYTES - off));
		if (memcmp(buf, pattern + off, n) != 0)
			n = 0;
	}
	free(buf);
	return off == STREAM_BYTES ? c : NULL;
}

static pthread_t start(void *(*entry)(void *), void *arg)
{
	pthread_t thread;

	assert_int_equal(pthread_create(&thread, NULL, entry, arg), 0);
	return thread;
}

static void *finish(pthread_t thread)
{
	void *result = NULL;

	assert_int_equal(pthread_join(thread, &result), 0);
	return result;
}

static void bytes_flow_both_ways_at_once(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < STREAM_BYTES; i++)
		pattern[i] = (uint8_t)(i * 2654435761u >> 19);
	for (int tls = 0; tls < 2; tls++) {
		pthread_t thread[4];
		struct channel *c;
		struct end a;

		c = connect_as(tls ? "laptop" : NULL, &a);
		thread[0] = start(write_pattern, c);
		thread[1] = start(write_pattern, a.channel);
		thread[2] = start(read_pattern, c);
		thread[3] = start(read_pattern, a.channel);
		for (int i = 0; i < 4; i++)
			assert_non_null(finish(thread[i]));
		c->ops->close(c);
		assert_null(read_pattern(a.channel));
		end_close(&a);
	}
}

static void a_cut_ends_blocked_calls(void **state)
{
	(void)state;
	for (int tls = 0; tls < 2; tls++) {
		pthread_t reader, writer;
		struct channel *c;
		struct end a;
		uint8_t byte;

		c = connect_as(tls ? "laptop" : NULL, &a);
		reader = start(read_pattern, c);
		writer = start(write_pattern, c);
		assert_int_equal(a.channel->ops->read(a.channel, &byte, 1), 1);
		c->ops->cut(c);
		assert_null(finish(reader));
		assert_null(finish(writer));
		/* Bytes are waiting at this end. */
		a.channel->ops->cut(a.channel);
		assert_int_equal(a.channel->ops->read(a.channel, &byte, 1), 0);
		assert_int_equal(a.channel->ops->write(a.channel, &byte, 1), -1);
		c->ops->close(c);
		end_close(&a);
	}
}

static void the_alarm_goes_off_once_and_only_when_set(void **state)
{
	struct end a;
	struct channel *c = connect_as(NULL, &a);

	(void)state;
	c->ops->set_alarm(c, CHANNEL_ALARM_INPUT);
	assert_false(c->ops->await_alarm(c, 0));
	assert_int_equal(a.channel->ops->write(a.channel, "x", 1), 1);
	assert_true(c->ops->await_alarm(c, WAIT_MS));
	assert_false(c->ops->await_alarm(c, 0));
	c->ops->set_alarm(c, CHANNEL_ALARM_INPUT);
	c->ops->set_alarm(c, CHANNEL_ALARM_OFF);
	assert_false(c->ops->await_alarm(c, 0));
	c->ops->set_alarm(c, CHANNEL_ALARM_NOW);
	c->ops->set_alarm(c, CHANNEL_ALARM_OFF);
	assert_true(c->ops->await_alarm(c, 0));
	assert_false(c->ops->await_alarm(c, 0));
	c->ops->close(c);
	end_close(&a);
}

/* Receive one message in each turn, and send it back.  NULL: nothing woke this thread. */
static void *echo_in_turns(void *wire)
{
	enum vs_err err = VS_OK;

	for (uint32_t n = 1; !err; n++) {
		struct wire_message *m;

		if (!(n % 5 == 0 && wire_try_turn(wire)) && !wire_await_turn(wire, WAIT_MS)) {
			wire_cut(wire);
			return NULL;
		}
		err = wire_receive(wire, &m);
		if (!err)
			wire_queue(wire, m);
		wire_end_turn(wire);
		wire_flush(wire);
	}
	return wire;
}

/* The last message of a burst may be in the socket, in the TLS session or in the wire. */
static void exchange_bursts(struct wire *wire)
{
	static const uint32_t lengths[] = {0, 100, 16384 - WIRE_HEADER_LEN, 1, 20000, 7, 70000};
	struct wire_message *m;

	for (uint32_t sent = 0, received = 0, burst = 0; sent < MESSAGES; burst++) {
		for (uint32_t n = 0; n <= burst % 4; n++) {
			m = wire_message_new(1, lengths[sent % (sizeof lengths / sizeof *lengths)]);
			assert_non_null(m);
			writer_bytes(&m->body, pattern, m->body.cap);
			m->token = sent++;
			wire_queue(wire, m);
		}
		wire_flush(wire);
		for (; received < sent; received++) {
			assert_int_equal(wire_receive(wire, &m), VS_OK);
			assert_int_equal(m->token, received);
			free(m);
		}
	}
}

/* C17 */
static void threads_take_turns_without_missing_input(void **state)
{
	(void)state;
	for (int tls = 0; tls < 2; tls++) {
		_Atomic uint64_t queued_bytes = 0;
		struct wire *near, *far;
		pthread_t thread[3];
		struct end a;

		assert_int_equal(wire_new(connect_as(tls ? "laptop" : NULL, &a), &queued_bytes,
					  &near),
				 VS_OK);
		assert_int_equal(wire_new(a.channel, &queued_bytes, &far), VS_OK);
		a.channel = NULL;
		assert_false(wire_try_turn(far));
		wire_end_turn(far);
		for (int i = 0; i < 3; i++)
			thread[i] = start(echo_in_turns, far);
		exchange_bursts(near);
		wire_cut(far);
		for (int i = 0; i < 3; i++)
			assert_non_null(finish(thread[i]));
		wire_free(near);
		wire_free(far);
		end_close(&a);
	}
}

/* A later, small message would have to wait for it. */
static void little_unsent_data_waits_in_the_kernel(void **state)
{
	const int fd = socket(AF_INET, SOCK_STREAM, 0);
	int window = 0;
	socklen_t len = sizeof window;
	struct end a;
	struct channel *c = connect_as(NULL, &a);

	(void)state;
	assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_RCVBUF, &window, &len), 0);
	close(fd);
	assert_in_range(c->ops->write(c, pattern, STREAM_BYTES), 1, window + (1 << 20));
	c->ops->close(c);
	end_close(&a);
}

static void renewed_files_are_loaded(void **state)
{
	char message[TLS_WHY_MAX] = "", why[CHANNEL_WHY_MAX];
	struct tls_status before, after;
	struct channel_dialer d;
	struct channel *c;
	struct end a;

	(void)state;
	run("cp expired.crt live.crt && cp expired.key live.key");
	d = new_dialer("live", false);
	channel_tcp_dialer_tls_status(&d, &before);
	assert_true(open_node(&a, 1, "one", "ca"));
	assert_int_equal(dial(&d, a.addr, &c, why), VS_ERR_ACCES);
	run("cp laptop.crt live.crt");
	for (uint32_t ms = 0; channel_tcp_dialer_poll(&d, true, message) != TLS_RELOADED;
	     ms += 50) {
		assert_true(ms < WAIT_MS);
		usleep(50000);
	}
	channel_tcp_dialer_tls_status(&d, &after);
	assert_true(after.expires_at > before.expires_at);
	assert_string_equal(after.problem, "");
	assert_int_equal(dial(&d, a.addr, &c, why), VS_OK);
	c->ops->close(c);
	channel_tcp_dialer_free(&d);
	end_close(&a);
}

struct crowd {
	struct channel_dialer dialer;
	const char *addr;
	pthread_barrier_t ready;
};

static void *dial_with_the_crowd(void *arg)
{
	struct crowd *crowd = arg;
	char why[CHANNEL_WHY_MAX];
	struct channel *c;

	pthread_barrier_wait(&crowd->ready);
	if (dial(&crowd->dialer, crowd->addr, &c, why)) {
		fprintf(stderr, "%s\n", why);
		return NULL;
	}
	c->ops->close(c);
	return crowd;
}

static void a_crowd_of_clients_displaces_no_peer(void **state)
{
	struct crowd crowd = {.dialer = new_dialer("laptop", false)};
	pthread_t thread[CROWD];
	struct end a, b;

	(void)state;
	assert_true(open_node(&a, 1, "one", "ca"));
	assert_true(open_node(&b, 2, "two", "ca"));
	crowd.addr = a.addr;
	assert_int_equal(pthread_barrier_init(&crowd.ready, NULL, CROWD + 1), 0);
	for (uint32_t i = 0; i < CROWD; i++)
		thread[i] = start(dial_with_the_crowd, &crowd);
	pthread_barrier_wait(&crowd.ready);
	ends_join(&a, 1, &b, 2);
	for (uint32_t i = 0; i < CROWD; i++) {
		assert_true(transport_send_request(b.t, 1, 1, i + 1, NULL, 0));
		assert_non_null(finish(thread[i]));
	}
	END_WAIT(&a, a.requests == CROWD && !a.disorder && a.clients >= CROWD);
	pthread_barrier_destroy(&crowd.ready);
	channel_tcp_dialer_free(&crowd.dialer);
	end_close(&b);
	end_close(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_certificate_gives_name_and_rights),
		cmocka_unit_test(each_refusal_names_its_cause),
		cmocka_unit_test(revocation_covers_every_certificate_of_the_key),
		cmocka_unit_test(bad_addresses_and_files),
		cmocka_unit_test(a_member_of_an_older_release),
		cmocka_unit_test(bytes_flow_both_ways_at_once),
		cmocka_unit_test(a_cut_ends_blocked_calls),
		cmocka_unit_test(the_alarm_goes_off_once_and_only_when_set),
		cmocka_unit_test(threads_take_turns_without_missing_input),
		cmocka_unit_test(little_unsent_data_waits_in_the_kernel),
		cmocka_unit_test(renewed_files_are_loaded),
		cmocka_unit_test(a_crowd_of_clients_displaces_no_peer),
	};

	if (!shell("openssl version >/dev/null 2>&1")) {
		printf("the openssl program is missing\n");
		return 77;
	}
	return cmocka_run_group_tests(tests, group_setup, pki_end);
}
