/*
 * test_tls_util: certificates from the openssl program, in a temporary directory.
 */
#ifndef VS_TESTS_UNIT_TEST_TLS_UTIL_H
#define VS_TESTS_UNIT_TEST_TLS_UTIL_H

#include "tests/unit/test_transport_util.h"

#include <unistd.h>

#define PKI_PATH_MAX 200u

static char dir[128];

/* The library is not built for ThreadSanitizer, which sees no lock in it. */
const char *__tsan_default_suppressions(void);

const char *__tsan_default_suppressions(void)
{
	return "race:libcrypto.so\nrace:libssl.so\n";
}

static inline bool shell(const char *command)
{
	return !system(command); // NOLINT(cert-env33-c): the commands are the test's own
}

static inline void run(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A shell command in dir. */
static inline void run(const char *format, ...)
{
	char command[1024];
	va_list args;
	int len = snprintf(command, sizeof command, "cd %s && exec 2>>log && ", dir);

	va_start(args, format);
	vsnprintf(command + len, sizeof command - (size_t)len, format, args);
	va_end(args);
	assert_true(shell(command));
}

static inline void authority(const char *name)
{
	run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
	    "-subj '/CN=%s' -keyout %s.key -out %s.crt",
	    name, name, name);
}

static inline void issue(const char *file, const char *subject, const char *extension,
			 const char *ca)
{
	run("openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj '%s' "
	    "-addext '%s' -keyout %s.key -out %s.csr",
	    subject, extension, file, file);
	run("openssl x509 -req -in %s.csr -copy_extensions copy -days 2 -CA %s.crt -CAkey %s.key "
	    "-CAcreateserial -out %s.crt",
	    file, ca, ca, file);
}

/* A certificate for a common name and an alternative name. */
static inline void certificate(const char *file, const char *cn, const char *alt, const char *ca)
{
	char subject[80], extension[80];

	snprintf(subject, sizeof subject, "/CN=%s", cn);
	snprintf(extension, sizeof extension, "subjectAltName=%s", alt);
	issue(file, subject, extension, ca);
}

/* NULL if file is NULL. */
static inline const char *pki_path(const char *file, const char *suffix, char out[PKI_PATH_MAX])
{
	if (!file)
		return NULL;
	snprintf(out, PKI_PATH_MAX, "%s/%s.%s", dir, file, suffix);
	return out;
}

/* Creates the authorities "ca" and "other". */
static inline void pki_begin(void)
{
	const char *tmp = getenv("TMPDIR");

	snprintf(dir, sizeof dir, "%.100s/tls.XXXXXX", tmp ? tmp : "/tmp");
	assert_non_null(mkdtemp(dir));
	authority("ca");
	authority("other");
}

static inline int pki_end(void **state)
{
	(void)state;
	run("rm -r %s", dir);
	return 0;
}

/* Node id with the certificate `file`, or without TLS; false when it cannot be opened. */
static inline bool open_node(struct end *e, uint32_t id, const char *file, const char *ca)
{
	char cert[PKI_PATH_MAX], key[PKI_PATH_MAX], root[PKI_PATH_MAX];
	struct transport_config c;

	end_init(e);
	c = end_config(e, id);
	c.tls_cert = pki_path(file, "crt", cert);
	c.tls_key = pki_path(file, "key", key);
	c.tls_ca = pki_path(file ? ca : NULL, "crt", root);
	if (transport_new(&c, &e->t))
		return false;
	assert_int_equal(transport_start(e->t), VS_OK);
	snprintf(e->addr, sizeof e->addr, "127.0.0.1:%u", transport_port(e->t));
	return true;
}

#endif
