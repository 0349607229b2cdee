#include "consensus/net/tls_role.h"

#include "engine/base/assert.h"

#include <ctype.h>
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_MAX 32u /* bytes of the extension's text, with the NUL */
#define VOLUME_PREFIX "volume:"

struct authorization {
	enum tls_role role;
	uint64_t volume;
};

const char *tls_role_name(enum tls_role role)
{
	static const char *const names[TLS_NO_ROLE] = {[TLS_ADMIN] = "admin",
						       [TLS_PROVISIONER] = "provisioner",
						       [TLS_MONITOR] = "monitor"};

	vs_assert(tls_role_administers(role));
	return names[role];
}

/* X.509 ignores case and leading spaces, and CA templates change separators.  Returns the length.
 */
static size_t normalize_unit(unsigned char *text, size_t len)
{
	size_t kept = 0;

	for (size_t i = 0; i < len; i++)
		if (kept || text[i] != ' ')
			text[kept++] = text[i] == ' ' || text[i] == '_'
					       ? '-'
					       : (unsigned char)tolower(text[i]);
	return kept;
}

/* A unit that cannot be read, or names an unknown kind of client, gives the fewest rights. */
static enum tls_role role_of_unit(const X509_NAME_ENTRY *unit)
{
	const size_t prefix_len = strlen(TLS_CLIENT_UNIT);
	enum tls_role role = TLS_READ_ONLY_CLIENT;
	unsigned char *text = NULL;
	const int raw_len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(unit));
	size_t len;

	if (raw_len < 0)
		return role;
	len = normalize_unit(text, (size_t)raw_len);
	if (len < prefix_len || memcmp(text, TLS_CLIENT_UNIT, prefix_len) != 0)
		role = TLS_MEMBER;
	else if (len == prefix_len)
		role = TLS_CLIENT;
	OPENSSL_free(text);
	return role;
}

static enum tls_role role_of_subject(const X509 *cert)
{
	const X509_NAME *subject = X509_get_subject_name(cert);
	enum tls_role role = TLS_MEMBER;
	int i = -1;

	while ((i = X509_NAME_get_index_by_NID(subject, NID_organizationalUnitName, i)) >= 0) {
		const enum tls_role unit = role_of_unit(X509_NAME_get_entry(subject, i));

		role = unit > role ? unit : role;
	}
	return role;
}

static bool is_role_extension(X509_EXTENSION *extension)
{
	char oid[sizeof TLS_ROLE_OID];

	return OBJ_obj2txt(oid, sizeof oid, X509_EXTENSION_get_object(extension), 1) ==
		       (int)sizeof oid - 1 &&
	       !strcmp(oid, TLS_ROLE_OID);
}

/* The only encoding of a grant, in DER: tag, length and text.  Returns its length. */
static int encode(struct authorization g, char der[2 + VALUE_MAX])
{
	const int len = g.volume ? snprintf(der + 2, VALUE_MAX, VOLUME_PREFIX "%" PRIu64, g.volume)
				 : snprintf(der + 2, VALUE_MAX, "%s", tls_role_name(g.role));

	der[0] = V_ASN1_UTF8STRING;
	der[1] = (char)len;
	return 2 + len;
}

/* Comparing with what encode makes leaves no second spelling of a grant. */
static struct authorization decode(const ASN1_OCTET_STRING *value, enum tls_role of_subject)
{
	const int len = ASN1_STRING_length(value);
	char der[2 + VALUE_MAX] = "", expected[2 + VALUE_MAX];
	struct authorization candidates[] = {
		{TLS_ADMIN, 0},
		{TLS_PROVISIONER, 0},
		{TLS_MONITOR, 0},
		{of_subject == TLS_MEMBER ? TLS_CLIENT : of_subject, 0},
	};

	if (len <= 0 || len >= (int)sizeof der)
		return (struct authorization){TLS_NO_ROLE, 0};
	memcpy(der, ASN1_STRING_get0_data(value), (size_t)len);
	candidates[3].volume = strtoull(der + 2 + strlen(VOLUME_PREFIX), NULL, 10);
	for (size_t i = 0; i < (candidates[3].volume ? 4u : 3u); i++)
		if (encode(candidates[i], expected) == len && !memcmp(der, expected, (size_t)len))
			return candidates[i];
	return (struct authorization){TLS_NO_ROLE, 0};
}

static struct authorization authorization_of(const X509 *cert)
{
	struct authorization g = {role_of_subject(cert), 0};
	bool is_marked = false;

	for (int i = 0; i < X509_get_ext_count(cert); i++) {
		X509_EXTENSION *extension = X509_get_ext(cert, i);

		if (!is_role_extension(extension))
			continue;
		if (is_marked || !X509_EXTENSION_get_critical(extension))
			return (struct authorization){TLS_NO_ROLE, 0};
		is_marked = true;
		g = decode(X509_EXTENSION_get_data(extension), g.role);
	}
	return g;
}

enum tls_role tls_role_of(const X509 *cert)
{
	return authorization_of(cert).role;
}

uint64_t tls_volume_of(const X509 *cert)
{
	return authorization_of(cert).volume;
}

static bool add_extension(X509 *cert, struct authorization g)
{
	ASN1_OBJECT *oid = OBJ_txt2obj(TLS_ROLE_OID, 1);
	ASN1_OCTET_STRING *value = ASN1_OCTET_STRING_new();
	X509_EXTENSION *extension = NULL;
	char der[2 + VALUE_MAX];
	const int len = encode(g, der);
	bool ok;

	if (oid && value && ASN1_OCTET_STRING_set(value, (const unsigned char *)der, len))
		extension = X509_EXTENSION_create_by_OBJ(NULL, oid, 1, value);
	ok = extension && X509_add_ext(cert, extension, -1);
	X509_EXTENSION_free(extension);
	ASN1_OCTET_STRING_free(value);
	ASN1_OBJECT_free(oid);
	return ok;
}

bool tls_role_assign(X509 *cert, enum tls_role role, uint64_t volume)
{
	static const char *const unit[TLS_NO_ROLE] = {
		[TLS_CLIENT] = TLS_CLIENT_UNIT,
		[TLS_READ_ONLY_CLIENT] = TLS_READ_ONLY_UNIT,
		[TLS_ADMIN] = TLS_CLIENT_UNIT "-admin",
		[TLS_PROVISIONER] = TLS_CLIENT_UNIT "-provisioner",
		[TLS_MONITOR] = TLS_CLIENT_UNIT "-monitor",
	};

	vs_assert(role != TLS_MEMBER && role < TLS_NO_ROLE);
	vs_assert(!volume || !tls_role_administers(role));
	return X509_NAME_add_entry_by_NID(X509_get_subject_name(cert), NID_organizationalUnitName,
					  MBSTRING_ASC, (const unsigned char *)unit[role], -1, -1,
					  0) &&
	       ((!volume && !tls_role_administers(role)) ||
		add_extension(cert, (struct authorization){role, volume}));
}

int tls_role_verify(int ok, X509_STORE_CTX *verify)
{
	const X509 *cert = X509_STORE_CTX_get_current_cert(verify);

	if (ok || X509_STORE_CTX_get_error(verify) != X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION ||
	    X509_STORE_CTX_get_error_depth(verify) != 0 || tls_role_of(cert) == TLS_NO_ROLE)
		return ok;
	for (int i = 0; i < X509_get_ext_count(cert); i++) {
		X509_EXTENSION *extension = X509_get_ext(cert, i);

		if (X509_EXTENSION_get_critical(extension) &&
		    !X509_supported_extension(extension) && !is_role_extension(extension))
			return 0;
	}
	X509_STORE_CTX_set_error(verify, X509_V_OK);
	return 1;
}
