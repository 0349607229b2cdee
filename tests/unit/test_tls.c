/*
 * test_tls: which certificates admit a node, and when changed files replace the
 * loaded ones.  The certificates come from the openssl program.
 */
#include "tests/unit/test_tls_util.h"

#include <time.h>
#include <unistd.h>

static int group_setup(void **state)
{
	(void)state;
	pki_begin();
	certificate("one", "node-1", "DNS:node-1", "ca");
	certificate("two", "whatever", "DNS:node-2", "ca");
	certificate("host", "localhost", "DNS:localhost", "ca");
	certificate("ip", "whatever", "IP:127.0.0.1", "ca");
	issue("client", "/OU=veristore-client/CN=node-2", "subjectAltName=DNS:node-2,IP:127.0.0.1",
	      "ca");
	certificate("foreign", "node-2", "DNS:node-2", "other");
	return 0;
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
		{"client", "ca", "node 2: has a certificate that does not name it",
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

static void a_revoked_key_is_cut_off_and_kept_out(void **state)
{
	char why[TLS_WHY_MAX];
	struct tls_status status;
	struct end a, b, c;

	(void)state;
	assert_true(open_node(&a, 1, "one", "ca"));
	assert_true(open_node(&b, 2, "two", "ca"));
	assert_true(open_node(&c, 3, "ip", "ca"));
	ends_join(&a, 1, &b, 2);
	ends_join(&a, 1, &c, 3);
	transport_tls_status(b.t, &status);
	END_SET(&a, memcpy(a.revoked, status.fingerprint, sizeof a.revoked));
	transport_cut_key(a.t, status.fingerprint);
	END_WAIT(&a, !a.up[2]);
	END_WAIT(&b, !b.up[1]);
	end_said(&a, "): has a revoked certificate");
	end_said(&b, "it refuses: this node has a revoked certificate");
	while (!transport_tls_failure(b.t, 1, why))
		usleep(1000);
	assert_non_null(strstr(why, "revoked"));
	assert_true(transport_send_request(c.t, 1, 1, 1, NULL, 0));
	END_WAIT(&a, a.requests == 1);
	END_WAIT(&c, !strstr(c.notices, "connection lost"));
	end_close(&c);
	end_close(&b);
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

static struct tls *open_live_files(void)
{
	char cert[200], key[200], ca[200], why[TLS_WHY_MAX];
	struct tls *t = NULL;

	run("cp one.crt live.crt && cp one.key live.key && cp ca.crt live.ca");
	snprintf(cert, sizeof cert, "%s/live.crt", dir);
	snprintf(key, sizeof key, "%s/live.key", dir);
	snprintf(ca, sizeof ca, "%s/live.ca", dir);
	assert_int_equal(tls_new(cert, key, ca, &t, why), VS_OK);
	return t;
}

/* Poll for five simulated seconds and count the messages that contain text. */
static unsigned count_messages(struct tls *t, int64_t from, const char *text)
{
	char message[TLS_WHY_MAX];
	unsigned count = 0;

	for (int64_t now = from; now < from + 5; now++)
		count += tls_poll(t, now, 1, "alpha", message) && strstr(message, text);
	return count;
}

static void bad_files_never_replace_good_ones(void **state)
{
	static const struct {
		const char *change, *problem;
		int days_ahead;
	} rows[] = {
		{"head -c 300 next.crt >live.crt", "live.crt: not a complete certificate", 0},
		{"head -c 300 ca.crt >>live.crt", "live.crt: not a complete certificate", 0},
		{"head -c 300 other.crt >>live.ca", "live.ca: not a complete certificate", 0},
		{"head -c 100 next.key >live.key", "live.key: not a complete private key", 0},
		{": >live.crt", "the file is empty", 0},
		{"rm live.key", "No such file", 0},
		{"cp one.key live.key", "does not match", 0},
		{"openssl genpkey -algorithm ed25519 >live.key", "does not match", 0},
		{"openssl pkey -in next.key -aes128 -passout pass:test >live.key", "passphrase", 0},
		{"cp other.crt live.ca", "does not verify", 0},
		{"cp two.crt live.crt && cp two.key live.key", "neither node-1 nor alpha", 0},
		{"cp client.crt live.crt && cp client.key live.key", "is a client's", 0},
		{"true", "expired on", 1},
		{"true", "not valid before", -1},
	};
	const char *const install =
		"cp next.crt live.crt && cp next.key live.key && cp ca.crt live.ca";

	(void)state;
	certificate("next", "node-1", "DNS:node-1", "ca");
	run("openssl x509 -req -in next.csr -days 1 -CA ca.crt -CAkey ca.key -out next.crt");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct tls *t = open_live_files();
		const int64_t now = time(NULL);
		struct tls_status before, after;

		tls_status(t, &before);
		run("%s && %s", install, rows[i].change);
		if (count_messages(t, now + rows[i].days_ahead * TLS_DAY_S, rows[i].problem) != 1)
			fail_msg("%s: expected one message with '%s'", rows[i].change,
				 rows[i].problem);
		tls_status(t, &after);
		assert_non_null(strstr(after.problem, rows[i].problem));
		assert_int_equal(after.expires_at, before.expires_at);

		run("%s", install);
		assert_int_equal(count_messages(t, now + 10, "files reloaded"), 1);
		tls_status(t, &after);
		assert_string_equal(after.problem, "");
		assert_true(after.expires_at < before.expires_at);
		tls_free(t);
	}
}

static void expiry_is_announced_daily_from_30_days(void **state)
{
	struct tls *t = open_live_files();
	struct tls_status status;
	int64_t first;

	(void)state;
	tls_status(t, &status);
	first = status.expires_at - 30 * TLS_DAY_S;
	assert_int_equal(count_messages(t, first - 10, "expires on"), 0);
	assert_int_equal(count_messages(t, first, "expires on"), 1);
	assert_int_equal(count_messages(t, first + 3600, "expires on"), 0);
	assert_int_equal(count_messages(t, first + TLS_DAY_S, "expires on"), 1);
	tls_free(t);
}

static void expiry_includes_the_ca(void **state)
{
	struct tls *t = open_live_files();
	struct tls_status status;

	(void)state;
	run("openssl x509 -req -in one.csr -days 90 -CA ca.crt -CAkey ca.key -out live.crt");
	assert_int_equal(count_messages(t, time(NULL), "files reloaded"), 1);
	tls_status(t, &status);
	assert_true(status.ca_expires_first);
	assert_in_range(status.expires_at - time(NULL), TLS_DAY_S, 2 * TLS_DAY_S);
	tls_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(named),
		cmocka_unit_test(not_named),
		cmocka_unit_test(by_host),
		cmocka_unit_test(a_revoked_key_is_cut_off_and_kept_out),
		cmocka_unit_test(bad_files),
		cmocka_unit_test(bad_files_never_replace_good_ones),
		cmocka_unit_test(expiry_is_announced_daily_from_30_days),
		cmocka_unit_test(expiry_includes_the_ca),
	};

	if (!shell("openssl version >/dev/null 2>&1")) {
		printf("the openssl program is missing\n");
		return 77;
	}
	return cmocka_run_group_tests(tests, group_setup, pki_end);
}
