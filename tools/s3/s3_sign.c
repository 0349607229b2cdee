/*
 * AWS Signature Version 4.  libcurl can sign too, but only with this machine's time: given a
 * date, version 7.88 sends its header twice.
 */
#include "tools/s3/s3_int.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>

#define HASH_LEN 32u

static void to_hex(const uint8_t hash[HASH_LEN], char hex[2 * HASH_LEN + 1])
{
	for (size_t i = 0; i < HASH_LEN; i++)
		snprintf(hex + 2 * i, 3, "%02x", hash[i]);
}

static bool add(EVP_MD_CTX *md, const char *text, const char *end)
{
	return EVP_DigestUpdate(md, text, strlen(text)) && EVP_DigestUpdate(md, end, strlen(end));
}

static bool hash_request(const struct s3_message *m, const char *names, char *hex)
{
	EVP_MD_CTX *md = EVP_MD_CTX_new();
	uint8_t hash[HASH_LEN];
	bool ok = md && EVP_DigestInit_ex(md, EVP_sha256(), NULL) && add(md, m->method, "\n") &&
		  add(md, m->path, "\n") && add(md, m->query, "\n");

	for (const struct s3_header *h = m->headers; ok && h->name; h++)
		ok = !*h->value || (add(md, h->name, ":") && add(md, h->value, "\n"));
	ok = ok && add(md, "", "\n") && add(md, names, "\n") && add(md, m->payload_hash, "") &&
	     EVP_DigestFinal_ex(md, hash, NULL);
	EVP_MD_CTX_free(md);
	if (ok)
		to_hex(hash, hex);
	return ok;
}

/* out may be key. */
static bool mac(const void *key, size_t key_len, const char *text, uint8_t out[HASH_LEN])
{
	uint8_t result[HASH_LEN];

	if (!HMAC(EVP_sha256(), key, (int)key_len, (const uint8_t *)text, strlen(text), result,
		  NULL))
		return false;
	memcpy(out, result, HASH_LEN);
	return true;
}

bool s3_sign(const struct s3_message *m, const struct s3_credentials *credentials,
	     char out[S3_AUTHORIZATION_MAX])
{
	char names[256] = "", day[9], scope[128], secret[4 + sizeof credentials->secret];
	char hex[2 * HASH_LEN + 1], text[256];
	uint8_t key[HASH_LEN];

	for (const struct s3_header *h = m->headers; h->name; h++)
		if (*h->value)
			snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s",
				 *names ? ";" : "", h->name);
	if (!hash_request(m, names, hex))
		return false;
	snprintf(day, sizeof day, "%.8s", m->date);
	snprintf(scope, sizeof scope, "%s/%s/s3/aws4_request", day, m->region);
	snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%.16s\n%s\n%s", m->date, scope, hex);
	snprintf(secret, sizeof secret, "AWS4%s", credentials->secret);
	if (!mac(secret, strlen(secret), day, key) || !mac(key, HASH_LEN, m->region, key) ||
	    !mac(key, HASH_LEN, "s3", key) || !mac(key, HASH_LEN, "aws4_request", key) ||
	    !mac(key, HASH_LEN, text, key))
		return false;
	to_hex(key, hex);
	snprintf(out, S3_AUTHORIZATION_MAX,
		 "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
		 credentials->key, scope, names, hex);
	return true;
}
