/*
 * fuzz_role: the value of a certificate's role extension.  What gives a role is exactly what
 * tls_role_assign writes for it, and never that of a member or of a client that sees all files.
 */
#include "consensus/net/tls_role.c" // NOLINT(bugprone-suspicious-include)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	ASN1_OCTET_STRING *value = ASN1_OCTET_STRING_new();
	X509 *cert = X509_new();
	struct authorization g;

	vs_assert(value && cert && ASN1_OCTET_STRING_set(value, data, (int)len));
	g = decode(value, TLS_MEMBER);
	if (g.role != TLS_NO_ROLE) {
		vs_assert(g.volume ? g.role == TLS_CLIENT : tls_role_administers(g.role));
		vs_assert(tls_role_assign(cert, g.role, g.volume));
		vs_assert(!ASN1_STRING_cmp(value, X509_EXTENSION_get_data(X509_get_ext(cert, 0))));
		vs_assert(tls_role_of(cert) == g.role && tls_volume_of(cert) == g.volume);
	}
	X509_free(cert);
	ASN1_OCTET_STRING_free(value);
	return 0;
}
