#include "tools/s3/common/sigv4.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

void sigv4_hex(const uint8_t *p, size_t len, char *out)
{
	for (size_t i = 0; i < len; i++) {
		out[2 * i] = "0123456789abcdef"[p[i] >> 4];
		out[2 * i + 1] = "0123456789abcdef"[p[i] & 15];
	}
	out[2 * len] = 0;
}

/* out may be key. */
static bool mac(const void *key, size_t key_len, const char *text, uint8_t out[SIGV4_HASH_LEN])
{
	uint8_t result[SIGV4_HASH_LEN];

	if (!HMAC(EVP_sha256(), key, (int)key_len, (const uint8_t *)text, strlen(text), result,
		  NULL))
		return false;
	memcpy(out, result, SIGV4_HASH_LEN);
	return true;
}

bool sigv4_signer_init(struct sigv4_signer *s, const char *secret, const char *date,
		       const char *region)
{
	char day[9], first[4 + SIGV4_SECRET_MAX];

	snprintf(s->date, sizeof s->date, "%.16s", date);
	snprintf(day, sizeof day, "%.8s", date);
	snprintf(s->scope, sizeof s->scope, "%s/%s/s3/aws4_request", day, region);
	snprintf(first, sizeof first, "AWS4%s", secret);
	return mac(first, strlen(first), day, s->key) &&
	       mac(s->key, sizeof s->key, region, s->key) &&
	       mac(s->key, sizeof s->key, "s3", s->key) &&
	       mac(s->key, sizeof s->key, "aws4_request", s->key);
}

bool sigv4_sign_text(const struct sigv4_signer *s, const char *algorithm, const char *rest,
		     char out[SIGV4_HEX_MAX])
{
	uint8_t signature[SIGV4_HASH_LEN];
	char text[512];

	snprintf(text, sizeof text, "%s\n%s\n%s\n%s", algorithm, s->date, s->scope, rest);
	if (!mac(s->key, sizeof s->key, text, signature))
		return false;
	sigv4_hex(signature, sizeof signature, out);
	return true;
}

static bool add(EVP_MD_CTX *md, const char *text, const char *end)
{
	return EVP_DigestUpdate(md, text, strlen(text)) && EVP_DigestUpdate(md, end, strlen(end));
}

bool sigv4_sign_message(const struct sigv4_signer *s, const struct s3_message *m, const char *names,
			char out[SIGV4_HEX_MAX])
{
	EVP_MD_CTX *md = EVP_MD_CTX_new();
	uint8_t hash[SIGV4_HASH_LEN];
	char hex[SIGV4_HEX_MAX];
	bool ok = md && EVP_DigestInit_ex(md, EVP_sha256(), NULL) && add(md, m->method, "\n") &&
		  add(md, m->path, "\n") && add(md, m->query, "\n");

	for (const struct s3_header *h = m->headers; ok && h->name; h++)
		ok = add(md, h->name, ":") && add(md, h->value, "\n");
	ok = ok && add(md, "", "\n") && add(md, names, "\n") && add(md, m->payload_hash, "") &&
	     EVP_DigestFinal_ex(md, hash, NULL);
	EVP_MD_CTX_free(md);
	if (!ok)
		return false;
	sigv4_hex(hash, sizeof hash, hex);
	return sigv4_sign_text(s, SIGV4_ALGORITHM, hex, out);
}
