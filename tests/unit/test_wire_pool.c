/* test_wire_pool: many wires share few threads, and none of them holds up another (C18). */
#include "consensus/net/channel_tcp.h"
#include "consensus/net/socket.h"
#include "consensus/wire/wire_pool.h"

#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define WIRES 100u
#define LARGE_BYTES (4u << 20) /* more than a socket holds */

struct pair {
	struct wire *near, *far;
};

static struct pair pairs[WIRES];
static struct wire_pool *pool;
static _Atomic uint64_t queued_bytes;

static void echo(void *arg)
{
	const struct pair *p = arg;
	struct wire_message *m;

	if (wire_receive(p->far, &m))
		return;
	wire_queue(p->far, m);
	wire_flush_soon(p->far);
	wire_end_turn(p->far);
}

static struct channel *channel_of(int fd)
{
	struct channel *c = channel_tcp_new(&(struct stream){.fd = fd});

	assert_non_null(c);
	return c;
}

static void post(const struct pair *p, uint32_t token, size_t len)
{
	struct wire_message *m = wire_message_new(1, len);

	assert_non_null(m);
	memset(m->body.p, 7, len);
	m->body.len = len;
	m->token = token;
	wire_queue(p->near, m);
	wire_flush(p->near);
}

static void expect_echo(const struct pair *p, uint32_t token, size_t len)
{
	struct wire_message *m;

	assert_int_equal(wire_receive(p->near, &m), VS_OK);
	assert_int_equal(m->token, token);
	assert_int_equal(m->body.len, len);
	free(m);
}

static void await_busy_count(uint32_t count)
{
	while (wire_pool_busy_count(pool) != count)
		usleep(1000);
}

static int setup(void **state)
{
	(void)state;
	pool = wire_pool_new(WIRES, echo);
	assert_non_null(pool);
	for (struct pair *p = pairs; p < pairs + WIRES; p++) {
		int fd[2];

		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fd), 0);
		assert_int_equal(wire_new(channel_of(fd[0]), &queued_bytes, &p->near), VS_OK);
		assert_int_equal(wire_pool_add(pool, channel_of(fd[1]), &queued_bytes, p, &p->far),
				 VS_OK);
		wire_end_turn(p->far);
		post(p, 0, 1);
		expect_echo(p, 0, 1);
		await_busy_count(0);
	}
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	for (const struct pair *p = pairs; p < pairs + WIRES; p++) {
		wire_free(p->near);
		while (!wire_pool_remove(pool, p->far))
			usleep(1000);
		wire_free(p->far);
	}
	wire_pool_free(pool);
	assert_int_equal(queued_bytes, 0);
	return 0;
}

static void idle_wires_have_no_thread(void **state)
{
	DIR *tasks = opendir("/proc/self/task");
	uint32_t count = 0;

	(void)state;
	assert_non_null(tasks);
	for (const struct dirent *e; (e = readdir(tasks));)
		count += *e->d_name != '.';
	closedir(tasks);
	/* Each near end has a writer. */
	assert_in_range(count - WIRES, 2, 8);
}

static void a_reader_that_stalls_holds_up_nobody(void **state)
{
	(void)state;
	for (const struct pair *p = pairs + 1; p <= pairs + 10; p++)
		post(p, 1, LARGE_BYTES);
	while (wire_pool_busy_count(pool) < 10)
		usleep(1000);
	post(pairs, 2, 100);
	expect_echo(pairs, 2, 100);
	for (const struct pair *p = pairs + 1; p <= pairs + 10; p++)
		expect_echo(p, 1, LARGE_BYTES);
}

/* Buffered input and a due write share one alarm. */
static void no_input_or_output_is_missed(void **state)
{
	static const size_t lengths[] = {0, 100, 16384 - WIRE_HEADER_LEN, 1, 20000, 7, 70000};

	(void)state;
	for (uint32_t round = 0; round < 40; round++) {
		for (const struct pair *p = pairs; p < pairs + 20; p++)
			for (uint32_t n = round; n <= round + round % 5; n++)
				post(p, n, lengths[n % 7]);
		for (const struct pair *p = pairs; p < pairs + 20; p++)
			for (uint32_t n = round; n <= round + round % 5; n++)
				expect_echo(p, n, lengths[n % 7]);
	}
}

static void a_full_pool_refuses_and_closes(void **state)
{
	struct wire *wire;
	char byte;
	int fd[2];

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fd), 0);
	assert_int_equal(wire_pool_add(pool, channel_of(fd[1]), &queued_bytes, NULL, &wire),
			 VS_ERR_NOMEM);
	assert_int_equal(read(fd[0], &byte, 1), 0);
	close(fd[0]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(idle_wires_have_no_thread, setup, teardown),
		cmocka_unit_test_setup_teardown(a_reader_that_stalls_holds_up_nobody, setup,
						teardown),
		cmocka_unit_test_setup_teardown(no_input_or_output_is_missed, setup, teardown),
		cmocka_unit_test_setup_teardown(a_full_pool_refuses_and_closes, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
