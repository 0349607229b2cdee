/*
 * test_tls: nodes with certificates, made by the openssl program as the README
 * says: who is named by one is let in, nobody else is.
 */
#include "tests/unit/test_transport_util.h"

#include <unistd.h>

static char dir[128];

/* The library is not built for ThreadSanitizer, which sees no lock in it. */
const char *__tsan_default_suppressions(void);

const char *__tsan_default_suppressions(void)
{
	return "race:libcrypto.so\nrace:libssl.so\n";
}

static void run(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A shell command in dir. */
static void run(const char *format, ...)
{
	char command[1024];
	va_list args;
	int len = snprintf(command, sizeof command, "cd %s && exec 2>>log && ", dir);

	va_start(args, format);
	vsnprintf(command + len, sizeof command - (size_t)len, format, args);
	va_end(args);
	assert_int_equal(system(command), 0);
}

static void authority(const char *name)
{
	run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
	    "-subj '/CN=%s' -keyout %s.key -out %s.crt",
	    name, name, name);
}

/* A certificate for a common name and an alternative name. */
static void certificate(const char *file, const char *cn, const char *alt, const char *ca)
{
	run("openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj '/CN=%s' "
	    "-addext 'subjectAltName=%s' -keyout %s.key -out %s.csr",
	    cn, alt, file, file);
	run("openssl x509 -req -in %s.csr -copy_extensions copy -days 2 -CA %s.crt -CAkey %s.key "
	    "-CAcreateserial -out %s.crt",
	    file, ca, ca, file);
}

static int group_setup(void **state)
{
	const char *tmp = getenv("TMPDIR");

	(void)state;
	snprintf(dir, sizeof dir, "%.100s/tls.XXXXXX", tmp ? tmp : "/tmp");
	assert_non_null(mkdtemp(dir));
	authority("ca");
	authority("other");
	certificate("one", "node-1", "DNS:node-1", "ca");
	certificate("two", "whatever", "DNS:node-2", "ca");
	certificate("host", "localhost", "DNS:localhost", "ca");
	certificate("ip", "whatever", "IP:127.0.0.1", "ca");
	certificate("foreign", "node-2", "DNS:node-2", "other");
	return 0;
}

static int group_teardown(void **state)
{
	(void)state;
	run("rm -r %s", dir);
	return 0;
}

/* Node id with the certificate `file`; false when it cannot be opened. */
static bool open_node(struct end *e, uint32_t id, const char *file, const char *ca)
{
	struct transport_config c;
	char cert[200], key[200], root[200];

	end_init(e);
	c = end_config(e, id);
	if (file) {
		snprintf(cert, sizeof cert, "%s/%s.crt", dir, file);
		snprintf(key, sizeof key, "%s/%s.key", dir, file);
		snprintf(root, sizeof root, "%s/%s.crt", dir, ca);
		c.tls_cert = cert;
		c.tls_key = key;
		c.tls_ca = root;
	}
	if (transport_new(&c, &e->t))
		return false;
	assert_int_equal(transport_start(e->t), VS_OK);
	snprintf(e->addr, sizeof e->addr, "127.0.0.1:%u", transport_port(e->t));
	return true;
}

static void named(void **state)
{
	static const char *const files[] = {"two", "ip"};
	static uint8_t body[3 << 20];
	struct iovec v = {body, sizeof body};
	struct end a, b;

	(void)state;
	memset(body, 'x', sizeof body);
	assert_true(open_node(&a, 1, "one", "ca"));
	for (uint32_t i = 0; i < 2; i++) {
		uint64_t sent = 0;

		assert_true(open_node(&b, 2, files[i], "ca"));
		ends_join(&a, 1, &b, 2);
		/* until the queue is used, too: what waits is encrypted in the same order */
		while (sent < 40 && transport_send_request(a.t, 2, 1, sent + 1, &v, 1))
			sent++;
		assert_true(sent > 1);
		END_WAIT(&b, b.requests == sent);
		assert_int_equal(b.disorder, 0);
		assert_int_equal(b.bytes, sent * sizeof body);
		for (uint64_t k = 1; k <= 1000; k++)
			while (!transport_send_request(b.t, 1, 1, i * 1000 + k, &v, 0))
				usleep(100);
		END_WAIT(&a, a.requests == (i + 1) * 1000);
		assert_int_equal(a.disorder, 0);
		assert_int_equal(transport_peer(a.t, 2, NULL), VS_OK);
		end_close(&b);
		END_WAIT(&a, !a.up[2]);
	}
	end_close(&a);
}

static void not_named(void **state)
{
	static const struct {
		const char *file, *ca, *a_says, *n_says;
	} rows[] = {
		{"one", "ca", "node 2: has a certificate that does not name it",
		 "this node has a certificate that does not name it"},
		{"foreign", "ca", "certificate refused", "TLS handshake: unknown CA"},
		{"two", "other", "rejected this node's TLS handshake: unknown CA",
		 "certificate refused"},
		{NULL, NULL, "no TLS connection", "hung up"},
	};

	(void)state;
	for (uint32_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		struct end a, n;

		assert_true(open_node(&a, 1, "one", "ca"));
		assert_true(open_node(&n, 2, rows[i].file, rows[i].ca));
		assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
		end_said(&a, rows[i].a_says);
		end_said(&n, rows[i].n_says);
		assert_false(transport_send_request(n.t, 1, 1, 1, NULL, 0));
		end_close(&n);
		end_close(&a);
	}
}

/* A host name in the certificate is enough where the node is known by that host. */
static void by_host(void **state)
{
	struct end a, n;
	char addr[FRAME_ADDR_MAX];

	(void)state;
	assert_true(open_node(&a, 1, "one", "ca"));
	assert_true(open_node(&n, 2, "host", "ca"));
	assert_int_equal(transport_peer(a.t, 2, n.addr), VS_OK);
	end_said(&a, "has a certificate that does not name it");
	snprintf(addr, sizeof addr, "localhost:%u", transport_port(n.t));
	assert_int_equal(transport_peer(a.t, 2, addr), VS_OK);
	assert_int_equal(transport_peer(n.t, 1, a.addr), VS_OK);
	END_WAIT(&a, a.up[2]);
	END_WAIT(&n, n.up[1]);
	end_close(&n);
	end_close(&a);
}

static void bad_files(void **state)
{
	struct end e;

	(void)state;
	run("cp one.crt odd.crt && cp two.key odd.key");
	run("cp two.crt none.crt");
	assert_false(open_node(&e, 1, "odd", "ca"));
	end_said(&e, "odd.key: the key does not match the certificate");
	end_close(&e);
	assert_false(open_node(&e, 1, "none", "ca"));
	end_said(&e, "none.key");
	end_close(&e);
	assert_false(open_node(&e, 1, "one", "missing"));
	end_said(&e, "missing.crt");
	end_close(&e);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(named),
		cmocka_unit_test(not_named),
		cmocka_unit_test(by_host),
		cmocka_unit_test(bad_files),
	};

	if (system("openssl version >/dev/null 2>&1")) {
		printf("the openssl program is missing\n");
		return 77;
	}
	return cmocka_run_group_tests(tests, group_setup, group_teardown);
}
