/*
 * test_transport: nodes over loopback: frames arrive as sent and in order,
 * connections come back, a slow peer costs nothing but its own messages, and
 * whoever does not play by the rules is cut off without harm.
 */
#include "consensus/net/socket.h"
#include "engine/base/checksum.h"
#include "engine/store/superblock.h"
#include "tests/unit/test_transport_util.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

static struct end a, b;

static int setup(void **state)
{
	struct transport_config ca, cb;

	(void)state;
	end_init(&a);
	end_init(&b);
	ca = end_config(&a, 1);
	cb = end_config(&b, 2);
	end_open(&a, &ca);
	end_open(&b, &cb);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	END_SET(&b, b.blocked = false); /* a case may have failed before it did so */
	end_close(&a);
	end_close(&b);
	return 0;
}

/* ---- what works ---- */

static void messages_and_requests(void **state)
{
	const struct raft_entry e[2] = {{.term = 3, .len = 5, .type = RAFT_ENTRY_DATA},
					{.term = 4, .len = 7, .type = RAFT_ENTRY_DATA}};
	struct iovec payload[2] = {{(void *)(uintptr_t) "hello", 5},
				   {(void *)(uintptr_t) "cluster", 7}};
	struct raft_msg m = {.type = MESSAGE_APPEND,
			     .cluster = 99,
			     .from = 1,
			     .to = 2,
			     .term = 4,
			     .index = 10,
			     .log_term = 2,
			     .commit = 9,
			     .data_len = 12,
			     .count = 2,
			     .entries = e};

	(void)state;
	assert_false(transport_send(a.t, &m, payload, 2)); /* nobody there */
	ends_join(&a, 1, &b, 2);
	assert_true(transport_send(a.t, &m, payload, 2));
	END_WAIT(&b, b.messages == 1);
	assert_int_equal(b.msg.index, 10);
	assert_int_equal(b.msg.count, 2);
	assert_int_equal(b.entries[1].term, 4);
	assert_int_equal((uintptr_t)b.entries[1].data, 5);
	assert_memory_equal(b.data, "hellocluster", 12);
	assert_true(transport_send_request(b.t, 1, 7, 1, payload, 1));
	END_WAIT(&a, a.requests == 1);
	assert_int_equal(a.from, 2);
	assert_memory_equal(a.data, "hello", 5);
	assert_true(transport_send_request(b.t, 1, 7, 2, NULL, 0));
	END_WAIT(&a, a.requests == 2);
}

/* Sizes around every limit, each kept by the receiver beyond the call. */
static void sizes(void **state)
{
	static const uint32_t len[] = {0,     1,     4095,  TRANSPORT_SMALL, TRANSPORT_SMALL + 1,
				       65439, 65440, 65441, 1 << 20,         9 << 20};

	(void)state;
	ends_join(&a, 1, &b, 2);
	END_SET(&b, b.keep = true);
	for (uint32_t i = 0; i < sizeof len / sizeof len[0]; i++) {
		uint8_t *body = malloc(len[i] + 1);
		struct iovec v[2] = {{body, len[i] / 3}, {body + len[i] / 3, len[i] - len[i] / 3}};

		for (uint32_t k = 0; k < len[i]; k++)
			body[k] = (uint8_t)(k * 7 + (k >> 8) + i);
		assert_true(transport_send_request(a.t, 2, 1, i + 1, v, 2));
		END_WAIT(&b, b.last_token == i + 1);
		assert_non_null(b.kept);
		assert_int_equal(b.kept_bytes.len, len[i]);
		assert_memory_equal(b.kept_bytes.p, body, len[i]);
		free(body);
	}
}

/*
 * A peer that does not read: sending never blocks, is refused at some point,
 * and what was accepted arrives in order once the peer goes on.
 */
static void F86_slow_peer(void **state)
{
	static uint8_t body[TRANSPORT_SMALL + 1000];
	struct raft_msg m = {
		.type = MESSAGE_HEARTBEAT, .cluster = 99, .from = 1, .to = 2, .term = 1};
	struct iovec v = {body, sizeof body};
	uint64_t sent = 0;

	(void)state;
	ends_join(&a, 1, &b, 2);
	END_SET(&b, b.blocked = true);
	while (transport_send_request(a.t, 2, 1, sent + 1, &v, 1)) {
		sent++;
		assert_true(sent < 100000);
	}
	assert_true(sent * sizeof body > 60 << 20);
	/* a heartbeat does not wait behind all that */
	assert_true(transport_send(a.t, &m, NULL, 0));
	END_WAIT(&b, b.messages == 1);
	END_SET(&b, b.blocked = false);
	END_WAIT(&b, b.requests == sent);
	assert_int_equal(b.disorder, 0);
	assert_true(transport_send_request(a.t, 2, 1, sent + 1, &v, 1));
	/* while it slept more had arrived; behind the last one there is nothing */
	END_WAIT(&b, b.requests == sent + 1 && b.more && !b.last_more);
}

static void peer_restarts(void **state)
{
	struct transport_config c = end_config(&b, 2);
	char addr[FRAME_ADDR_MAX], text[FRAME_ADDR_MAX + 96];
	int held;

	(void)state;
	ends_join(&a, 1, &b, 2);
	transport_free(b.t);
	b.t = NULL;
	END_WAIT(&a, !a.up[2]);
	/* what was queued for the dead connection is dropped with it */
	while (transport_send_request(a.t, 2, 1, 1, NULL, 0))
		usleep(1000);
	memcpy(c.listen, b.addr, sizeof c.listen);
	memset(b.up, 0, sizeof b.up);
	/* somebody may have been given the free port for a moment */
	while (transport_new(&c, &b.t) == VS_ERR_IO_OPEN)
		usleep(1000);
	assert_non_null(b.t);
	assert_int_equal(transport_start(b.t), VS_OK);
	END_WAIT(&a, a.up[2]);
	assert_true(transport_send_request(a.t, 2, 1, 1, NULL, 0));
	END_WAIT(&b, b.requests == 1);
	/* and it can be forgotten, and come back with another address */
	assert_int_equal(transport_peer(a.t, 2, NULL), VS_OK);
	END_WAIT(&a, !a.up[2]);
	held = hold_port(addr);
	assert_int_equal(transport_peer(a.t, 2, addr), VS_OK);
	snprintf(text, sizeof text, "node 2 (%s): connection refused", addr);
	end_said(&a, text);
	assert_int_equal(transport_peer(a.t, 2, b.addr), VS_OK);
	END_WAIT(&a, a.up[2]);
	close(held);
}

/* A node that joins knows an address, and neither the id there nor the cluster. */
static void seed(void **state)
{
	struct transport_config c;
	struct end n;
	char addr[FRAME_ADDR_MAX];

	(void)state;
	end_init(&n);
	c = end_config(&n, 7);
	c.cluster = 0;
	end_open(&n, &c);
	assert_int_equal(transport_peer(n.t, 0, a.addr), VS_OK);
	while (!transport_send_request(n.t, 0, 3, 1, NULL, 0))
		usleep(1000);
	END_WAIT(&a, a.requests == 1);
	assert_int_equal(a.from, 7);
	memcpy(addr, n.addr, sizeof addr);
	assert_int_equal(transport_peer(a.t, 7, addr), VS_OK);
	END_WAIT(&a, a.up[7]);
	assert_true(transport_send_request(a.t, 7, 3, 1, NULL, 0));
	END_WAIT(&n, n.requests == 1);
	assert_int_equal(n.from, 1);
	transport_set_cluster(n.t, 99);
	assert_int_equal(transport_peer(n.t, 0, NULL), VS_OK);
	assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
	END_WAIT(&n, n.up[1]);
	end_close(&n);
}

/* ---- what is refused ---- */

static void refused(void **state)
{
	struct transport_config c;
	struct end n;

	(void)state;
	/* another cluster (both sides say so) */
	end_init(&n);
	c = end_config(&n, 3);
	c.cluster = 98;
	end_open(&n, &c);
	assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
	end_said(&n, "it refuses: this node belongs to another cluster");
	end_said(&a, "node 3: belongs to another cluster");
	end_close(&n);
	/* no member */
	end_init(&n);
	c = end_config(&n, 3);
	end_open(&n, &c);
	END_SET(&a, a.verdict = FRAME_STRANGER);
	assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
	end_said(&n, "it refuses: this node is not a member");
	END_SET(&a, a.verdict = FRAME_WELCOME);
	END_WAIT(&n, n.up[1]); /* it is one now */
	/* somebody else lives at that address */
	assert_int_equal(transport_peer(n.t, 4, b.addr), VS_OK);
	end_said(&n, "is another node than expected there");
	end_close(&n);
	/* an id that is in use */
	ends_join(&a, 1, &b, 2);
	end_init(&n);
	c = end_config(&n, 2);
	c.store_id = 5;
	end_open(&n, &c);
	assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
	end_said(&n, "its id is used twice");
	end_close(&n);
	assert_true(transport_send_request(b.t, 1, 7, 2, NULL, 0));
	END_WAIT(&a, a.requests == 1);
}

static void bad_config(void **state)
{
	static const char *const listen[] = {
		"",         "nowhere", "127.0.0.1", "127.0.0.1:x", "127.0.0.1:70000",
		"::1:7000", "[::1:7",  ":0",        "0.0.0.0:0",
	};
	struct transport *t;
	struct transport_config c = end_config(&a, 3);

	(void)state;
	for (uint32_t i = 0; i < sizeof listen / sizeof listen[0]; i++) {
		snprintf(c.listen, sizeof c.listen, "%s", listen[i]);
		assert_int_equal(transport_new(&c, &t), VS_ERR_CONFIG);
	}
	end_said(&a, "0.0.0.0:0: a non-loopback address needs tls-cert");
	memcpy(c.listen, a.addr, sizeof c.listen);
	assert_int_equal(transport_new(&c, &t), VS_ERR_IO_OPEN);
	assert_int_equal(transport_peer(a.t, 5, "nonsense"), VS_ERR_CONFIG);
	/* This is not a loopback address, but would lead to b. */
	snprintf(c.listen, sizeof c.listen, "0.0.0.0:%u", transport_port(b.t));
	assert_int_equal(transport_peer(a.t, 5, c.listen), VS_OK);
	end_said(&a, "): a non-loopback address needs tls-cert");
	snprintf(c.listen, sizeof c.listen, ":0");
	c.insecure = true;
	assert_int_equal(transport_new(&c, &t), VS_OK);
	transport_free(t);
}

/* A socket connected to a; the test writes by hand. */
static int raw(void)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_port = htons(transport_port(a.t))};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	sa.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof sa), 0);
	return fd;
}

/* Introduce fd as node 3 and read the welcome. */
static void raw_hello(int fd)
{
	struct frame_hello h = {.cluster = 99,
				.from = 3,
				.to = 1,
				.store_id = 4,
				.format = SUPERBLOCK_FORMAT,
				.addr = "127.0.0.1:1"};
	uint8_t buf[FRAME_HELLO_MAX];
	uint32_t rest;
	enum frame_type type;
	size_t len = frame_hello_encode(&h, buf);

	assert_int_equal(write(fd, buf, len), len);
	assert_int_equal(recv(fd, buf, FRAME_HEADER_LEN, MSG_WAITALL), FRAME_HEADER_LEN);
	assert_int_equal(frame_peek(buf, &type, &rest), VS_OK);
	assert_int_equal(recv(fd, buf + FRAME_HEADER_LEN, rest, MSG_WAITALL), rest);
	assert_int_equal(frame_hello_decode(bytes_of(buf, FRAME_HEADER_LEN + rest), &h), VS_OK);
	assert_int_equal(h.verdict, FRAME_WELCOME);
	assert_int_equal(h.from, 1);
}

/* Write bytes; the other side hangs up. */
static void raw_cut(int fd, const void *p, size_t len)
{
	uint8_t byte;

	assert_true(send(fd, p, len, MSG_NOSIGNAL) > 0);
	while (recv(fd, &byte, 1, 0) > 0)
		;
	close(fd);
}

static void bad_peers(void **state)
{
	struct raft_msg m = {
		.type = MESSAGE_HEARTBEAT, .cluster = 99, .from = 2, .to = 1, .term = 1};
	struct frame_request q = {.from = 3, .to = 1, .body_len = 1000};
	uint8_t buf[MESSAGE_LEN_MAX] = {0};
	size_t len;
	int fd;

	(void)state;
	ends_join(&a, 1, &b, 2);
	memcpy(buf, "GET / HTTP/1.1\r\n\r\n", 18);
	raw_cut(raw(), buf, 200);
	end_said(&a, "127.0.0.1: is no node: it speaks another protocol");
	/* a frame of the core before any hello */
	len = message_encode(&m, buf, sizeof buf);
	raw_cut(raw(), buf, len);
	/* node 3 speaks for node 2 */
	fd = raw();
	raw_hello(fd);
	raw_cut(fd, buf, len);
	end_said(&a, "127.0.0.1, node 3: broke the protocol");
	/* another cluster inside a good connection */
	m.from = 3;
	m.cluster = 98;
	fd = raw();
	raw_hello(fd);
	raw_cut(fd, buf, message_encode(&m, buf, sizeof buf));
	/* a body that is not what its checksum says */
	frame_request_encode(&q, buf);
	fd = raw();
	raw_hello(fd);
	raw_cut(fd, buf, FRAME_HEADER_LEN + 1000);
	/* a length beyond every limit, under a good checksum */
	put_le32(buf + 80, UINT32_MAX);
	put_le32(buf + 92, checksum_crc32c(buf, 92));
	fd = raw();
	raw_hello(fd);
	raw_cut(fd, buf, FRAME_HEADER_LEN);
	/* none of it reached the node, and its peers do not care */
	END_WAIT(&a, a.messages + a.requests == 0);
	assert_true(transport_send_request(b.t, 1, 1, 1, NULL, 0));
	END_WAIT(&a, a.requests == 1);
}

/* Nodes that would apply an entry differently never exchange one. */
static void F88_other_version(void **state)
{
	(void)state;
	for (int protocol = 0; protocol < 2; protocol++) {
		struct frame_hello h = {.cluster = 99,
					.from = 3,
					.to = 1,
					.store_id = 4,
					.format = SUPERBLOCK_FORMAT + !protocol,
					.addr = "127.0.0.1:1"};
		uint8_t buf[FRAME_HELLO_MAX];
		size_t len = frame_hello_encode(&h, buf);
		int fd = raw();
		ssize_t got;

		buf[4] = (uint8_t)(buf[4] + protocol);
		put_le32(buf + 92, checksum_crc32c(buf, 92));
		assert_int_equal(write(fd, buf, len), len);
		got = recv(fd, buf, sizeof buf, MSG_WAITALL); /* until it hangs up */
		assert_true(got > 0);
		assert_int_equal(frame_hello_decode(bytes_of(buf, (size_t)got), &h), VS_OK);
		assert_int_equal(h.verdict, FRAME_OTHER_VERSION);
		close(fd);
	}
	end_said(&a, "another protocol version or disk format");
}

/* More silent callers than there is room: a node still gets in. */
static void crowd(void **state)
{
	int fd[300];

	(void)state;
	for (uint32_t i = 0; i < 300; i++)
		fd[i] = raw();
	ends_join(&a, 1, &b, 2);
	for (uint32_t i = 0; i < 300; i++)
		close(fd[i]);
}

/* The connection ends behind each byte of a frame: only the whole one arrives. */
static void broken_within_a_frame(void **state)
{
	struct raft_msg m = {
		.type = MESSAGE_HEARTBEAT, .cluster = 99, .from = 3, .to = 1, .term = 1};
	uint8_t buf[MESSAGE_LEN_MAX], byte;
	size_t len = message_encode(&m, buf, sizeof buf);

	(void)state;
	ends_join(&a, 1, &b, 2);
	for (size_t part = 1; part <= len; part++) {
		int fd = raw();

		raw_hello(fd);
		assert_int_equal(write(fd, buf, part), part);
		shutdown(fd, SHUT_WR);
		assert_true(read(fd, &byte, 1) <= 0);
		close(fd);
		END_WAIT(&a, a.messages == (part == len));
	}
}

static void note_refusal(void *arg, const struct frame_hello *answer)
{
	struct end *e = arg;

	END_SET(e, e->refusal = answer->verdict);
}

static void each_reason_is_logged_once_an_outage(void **state)
{
	struct end n;
	struct transport_config c = end_config(&n, 3);
	unsigned lines = 0;

	(void)state;
	end_init(&n);
	c.refused = note_refusal;
	end_open(&n, &c);
	for (unsigned i = 0; i < 6; i++) {
		enum frame_verdict why = i % 2 ? FRAME_STRANGER : FRAME_NOT_YET;

		END_SET(&a, a.verdict = why);
		assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
		END_WAIT(&n, n.refusal == why && strstr(n.notices, frame_verdict_text(why)));
	}
	END_SET(&a, a.verdict = FRAME_WELCOME);
	END_WAIT(&n, n.up[1]);
	for (const char *p = n.notices; (p = strstr(p, "it refuses")); p++)
		lines++;
	assert_int_equal(lines, 2);

	END_SET(&n, n.notices[0] = 0);
	END_SET(&a, a.verdict = FRAME_STRANGER);
	assert_int_equal(transport_peer(a.t, 3, NULL), VS_OK);
	end_said(&n, "is not a member");
	end_close(&n);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(messages_and_requests),
		T(sizes),
		T(F86_slow_peer),
		T(peer_restarts),
		T(seed),
		T(refused),
		T(each_reason_is_logged_once_an_outage),
		T(bad_config),
		T(bad_peers),
		T(F88_other_version),
		T(crowd),
		T(broken_within_a_frame),
	};
#undef T

	return cmocka_run_group_tests(tests, NULL, NULL);
}
