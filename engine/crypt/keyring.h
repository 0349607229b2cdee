/*
 * keyring: the master keys with which data is encrypted before it leaves a node.
 *
 * A key file has one key a line, as 64 hexadecimal digits.  Empty lines and those that begin with
 * '#' are ignored.  The first key encrypts; all of them decrypt.  A key is known by its id, which
 * is derived from it, reveals nothing about it and is never 0.
 *
 * No function returns a master key.  Keys are left out of core dumps and erased when freed.
 *
 * Thread rule: a keyring never changes, so any thread may use it.
 */
#ifndef VS_CRYPT_KEYRING_H
#define VS_CRYPT_KEYRING_H

#include "engine/base/bytes.h"
#include "engine/base/err.h"

#define KEYRING_KEY_LEN 32u
#define KEYRING_KEYS_MAX 64u
#define KEYRING_WHY_MAX 96u

struct keyring;

/* VS_ERR_CONFIG, with a reason that quotes nothing of the text; VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE keyring_parse(struct bytes text, struct keyring **out,
				      char why[KEYRING_WHY_MAX]);
void keyring_free(struct keyring *ring);

/* In the functions below, NULL is a keyring without keys. */

/* The id of key number n of the file, or 0 if there are fewer.  Number 0 encrypts. */
uint64_t keyring_id(const struct keyring *ring, uint32_t n);
bool keyring_has(const struct keyring *ring, uint64_t id);
/* HKDF-SHA256 (RFC 5869) of the key with that id.  VS_ERR_NO_KEY, _NOMEM. */
enum vs_err VS_MUST_USE keyring_derive(const struct keyring *ring, uint64_t id, struct bytes salt,
				       struct bytes info, uint8_t out[KEYRING_KEY_LEN]);

#endif
