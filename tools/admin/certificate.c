#include "tools/admin/certificate.h"

#include "consensus/net/tls_credentials.h"
#include "consensus/net/tls_role.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define SERIAL_BITS 127
#define DNS_NAME_MAX 253u
#define DNS_LABEL_MAX 63u
#define DNS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

static bool add_to_subject(X509 *cert, int nid, const char *text)
{
	return X509_NAME_add_entry_by_NID(X509_get_subject_name(cert), nid, MBSTRING_ASC,
					  (const unsigned char *)text, -1, -1, 0);
}

static bool set_serial(X509 *cert)
{
	BIGNUM *serial = BN_new();
	bool ok = serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
		  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert));

	BN_free(serial);
	return ok;
}

static bool set_subject(X509 *cert, int nid, const char *name, EVP_PKEY *key)
{
	return X509_set_version(cert, X509_VERSION_3) && set_serial(cert) &&
	       X509_set_pubkey(cert, key) && add_to_subject(cert, nid, name);
}

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509_EXTENSION *extension;
	X509V3_CTX ctx = {0};
	bool ok;

	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	extension = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
	ok = extension && X509_add_ext(cert, extension, -1);
	X509_EXTENSION_free(extension);
	return ok;
}

static bool sign(X509 *cert, const X509 *issuer, EVP_PKEY *issuer_key, uint32_t days)
{
	return X509_set_issuer_name(cert, X509_get_subject_name(issuer)) &&
	       X509_time_adj_ex(X509_getm_notBefore(cert), -TLS_BACKDATE_DAYS, 0, NULL) &&
	       X509_time_adj_ex(X509_getm_notAfter(cert), (int)days, 0, NULL) &&
	       X509_sign(cert, issuer_key, NULL) > 0; /* with the key type's default digest */
}

X509 *certificate_new_ca(EVP_PKEY *key, uint32_t days)
{
	uint32_t suffix = 0;
	char name[32];
	X509 *cert;

	/* Distinct names let an old and a new authority share one CA file. */
	if (RAND_bytes((unsigned char *)&suffix, sizeof suffix) != 1)
		return NULL;
	snprintf(name, sizeof name, "veristore-ca-%08" PRIx32, suffix);
	cert = X509_new();
	if (cert && set_subject(cert, NID_commonName, name, key) &&
	    add_extension(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
	    add_extension(cert, cert, NID_key_usage, "critical,keyCertSign,cRLSign") &&
	    add_extension(cert, cert, NID_subject_key_identifier, "hash") &&
	    sign(cert, cert, key, days))
		return cert;
	X509_free(cert);
	return NULL;
}

/* The serial number stays, because the certificates that it has signed may name it. */
bool certificate_renew_ca(X509 *ca, EVP_PKEY *key, uint32_t days)
{
	const time_t from = time(NULL) - TLS_BACKDATE_DAYS * TLS_DAY_S;
	const time_t until = time(NULL) + days * TLS_DAY_S;
	ASN1_TIME *begin = X509_getm_notBefore(ca), *end = X509_getm_notAfter(ca);

	return (ASN1_TIME_cmp_time_t(begin, from) == -1 || ASN1_TIME_set(begin, from)) &&
	       (ASN1_TIME_cmp_time_t(end, until) == 1 || ASN1_TIME_set(end, until)) &&
	       X509_sign(ca, key, NULL) > 0;
}

static bool sign_leaf(X509 *cert, const char *usage, X509 *ca, EVP_PKEY *ca_key, uint32_t days)
{
	return add_extension(cert, ca, NID_basic_constraints, "critical,CA:FALSE") &&
	       add_extension(cert, ca, NID_key_usage, "critical,digitalSignature") &&
	       add_extension(cert, ca, NID_ext_key_usage, usage) &&
	       add_extension(cert, ca, NID_subject_key_identifier, "hash") &&
	       (!X509_get0_subject_key_id(ca) ||
		add_extension(cert, ca, NID_authority_key_identifier, "keyid")) &&
	       sign(cert, ca, ca_key, days);
}

X509 *certificate_new_node(uint32_t id, EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key, uint32_t days)
{
	X509 *cert = X509_new();
	char name[24], alt_name[32];

	snprintf(name, sizeof name, "node-%" PRIu32, id);
	snprintf(alt_name, sizeof alt_name, "DNS:%s", name);
	if (cert && set_subject(cert, NID_commonName, name, key) &&
	    add_extension(cert, ca, NID_subject_alt_name, alt_name) &&
	    sign_leaf(cert, "serverAuth,clientAuth", ca, ca_key, days))
		return cert;
	X509_free(cert);
	return NULL;
}

X509 *certificate_new_client(const char *name, enum tls_role role, uint64_t volume, EVP_PKEY *key,
			     X509 *ca, EVP_PKEY *ca_key, uint32_t days)
{
	X509 *cert = X509_new();

	if (cert && tls_role_assign(cert, role, volume) &&
	    set_subject(cert, NID_userId, name, key) &&
	    sign_leaf(cert, "clientAuth", ca, ca_key, days))
		return cert;
	X509_free(cert);
	return NULL;
}

static bool is_ip_address(const char *text)
{
	uint8_t bytes[sizeof(struct in6_addr)];

	return inet_pton(AF_INET, text, bytes) == 1 || inet_pton(AF_INET6, text, bytes) == 1;
}

bool certificate_is_host(const char *text)
{
	if (is_ip_address(text))
		return true;
	if (strlen(text) > DNS_NAME_MAX)
		return false;
	for (const char *label = text + (strncmp(text, "*.", 2) ? 0 : 2);; label++) {
		const size_t len = strspn(label, DNS_CHARACTERS);

		if (!len || len > DNS_LABEL_MAX)
			return false;
		label += len;
		if (*label != '.')
			return !*label;
	}
}

static bool add_hosts(X509 *cert, const char *const *hosts)
{
	GENERAL_NAMES *names = GENERAL_NAMES_new();
	bool ok = names;

	for (; ok && *hosts; hosts++) {
		const int type = is_ip_address(*hosts) ? GEN_IPADD : GEN_DNS;
		GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, *hosts, 0);

		ok = name && sk_GENERAL_NAME_push(names, name);
		if (!ok)
			GENERAL_NAME_free(name);
	}
	ok = ok && X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) == 1;
	GENERAL_NAMES_free(names);
	return ok;
}

/* A common name has at most 64 bytes, so the hosts are alternative names only. */
X509 *certificate_new_server(const char *const *hosts, EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key,
			     uint32_t days)
{
	X509 *cert = X509_new();

	if (cert && set_subject(cert, NID_commonName, "VeriStore S3 endpoint", key) &&
	    add_hosts(cert, hosts) && sign_leaf(cert, "serverAuth", ca, ca_key, days))
		return cert;
	X509_free(cert);
	return NULL;
}

static bool has_same_extensions(const X509 *a, const X509 *b)
{
	for (int i = 0; i < X509_get_ext_count(a) && i < X509_get_ext_count(b); i++) {
		X509_EXTENSION *x = X509_get_ext(a, i), *y = X509_get_ext(b, i);

		if (OBJ_cmp(X509_EXTENSION_get_object(x), X509_EXTENSION_get_object(y)) ||
		    X509_EXTENSION_get_critical(x) != X509_EXTENSION_get_critical(y) ||
		    ASN1_STRING_cmp(X509_EXTENSION_get_data(x), X509_EXTENSION_get_data(y)))
			return false;
	}
	return X509_get_ext_count(a) == X509_get_ext_count(b);
}

static int64_t issued_at(const X509 *cert)
{
	return tls_unix_time(X509_get0_notBefore(cert)) + TLS_BACKDATE_DAYS * TLS_DAY_S;
}

/* In whole days, since the two dates are read from the clock one after the other. */
static int64_t lifetime_s(const X509 *cert)
{
	return (tls_unix_time(X509_get0_notAfter(cert)) - issued_at(cert)) / TLS_DAY_S * TLS_DAY_S;
}

/* With half as the limit, a job that renews at any fixed interval below the lifetime is in time. */
bool certificate_is_current(X509 *old, const X509 *successor, EVP_PKEY *ca_key)
{
	const int64_t age_s = issued_at(successor) - issued_at(old), life_s = lifetime_s(old);
	const bool ends_warning =
		life_s > TLS_EXPIRY_WARNING_S && life_s - age_s <= TLS_EXPIRY_WARNING_S;

	return life_s == lifetime_s(successor) && age_s >= 0 && age_s < life_s / 2 &&
	       !ends_warning && !X509_subject_name_cmp(old, successor) &&
	       !X509_issuer_name_cmp(old, successor) &&
	       EVP_PKEY_eq(X509_get0_pubkey(old), X509_get0_pubkey(successor)) == 1 &&
	       has_same_extensions(old, successor) && X509_verify(old, ca_key) == 1;
}
