#include "tools/s3/server/sum.h"

#include <isa-l/crc.h>
#include <pthread.h>
#include <stdio.h>
#include <strings.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

const struct sum_names sum_names[SUM_KINDS] = {
	[SUM_NONE] = {"", "", ""},
	[SUM_CRC32] = {"CRC32", "x-amz-checksum-crc32", "ChecksumCRC32"},
	[SUM_CRC32C] = {"CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C"},
	[SUM_CRC64NVME] = {"CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME"},
	[SUM_SHA1] = {"SHA1", "x-amz-checksum-sha1", "ChecksumSHA1"},
	[SUM_SHA256] = {"SHA256", "x-amz-checksum-sha256", "ChecksumSHA256"},
	[SUM_SHA512] = {"SHA512", "x-amz-checksum-sha512", "ChecksumSHA512"},
	[SUM_MD5] = {"MD5", "x-amz-checksum-md5", "ChecksumMD5"},
	[SUM_XXHASH64] = {"XXHASH64", "x-amz-checksum-xxhash64", "ChecksumXXHASH64"},
	[SUM_XXHASH3] = {"XXHASH3", "x-amz-checksum-xxhash3", "ChecksumXXHASH3"},
	[SUM_XXHASH128] = {"XXHASH128", "x-amz-checksum-xxhash128", "ChecksumXXHASH128"},
};

/* Reflected: the highest bit is the coefficient of x^0. */
static const uint64_t polynomials[SUM_KINDS] = {
	[SUM_CRC32] = 0xedb88320,
	[SUM_CRC32C] = 0x82f63b78,
	[SUM_CRC64NVME] = UINT64_C(0x9a6c9329ac4bc9b5),
};

enum sum_kind sum_kind_of(const char *name)
{
	for (enum sum_kind kind = SUM_NONE + 1; kind < SUM_KINDS; kind++)
		if (!strcasecmp(name, sum_names[kind].algorithm) ||
		    !strcasecmp(name, sum_names[kind].header) ||
		    !strcasecmp(name, sum_names[kind].element))
			return kind;
	return SUM_NONE;
}

const char *sum_text(const struct sum *s, uint32_t parts, char out[TEXT_BASE64_MAX])
{
	const size_t len = strlen(text_base64(s->value, meta_sum_len(s->kind), out));

	if (s->composite)
		snprintf(out + len, TEXT_BASE64_MAX - len, "-%u", parts);
	return out;
}

const char *sum_type(const struct sum *s)
{
	return s->composite ? "COMPOSITE" : "FULL_OBJECT";
}

/* --- CRCs --- */

static uint64_t crc_of(const struct sum *s)
{
	return s->kind == SUM_CRC64NVME ? get_be64(s->value) : get_be32(s->value);
}

static void set_crc(struct sum *s, uint64_t crc)
{
	if (s->kind == SUM_CRC64NVME)
		put_be64(s->value, crc);
	else
		put_be32(s->value, (uint32_t)crc);
}

static uint64_t times_x(uint64_t a, enum sum_kind kind)
{
	return a & 1 ? a >> 1 ^ polynomials[kind] : a >> 1;
}

static uint64_t polynomial_one(enum sum_kind kind)
{
	return kind == SUM_CRC64NVME ? UINT64_C(1) << 63 : UINT64_C(1) << 31;
}

static uint64_t multiply(uint64_t a, uint64_t b, enum sum_kind kind)
{
	uint64_t product = 0;

	for (uint64_t bit = polynomial_one(kind); bit; bit >>= 1, b = times_x(b, kind))
		product ^= a & bit ? b : 0;
	return product;
}

/* As zlib's crc32_combine: multiply by x^(8 len), and add. */
void sum_append_crc(struct sum *whole, const struct sum *part, uint64_t len)
{
	uint64_t crc = crc_of(whole), power = polynomial_one(whole->kind) >> 8;

	for (; len; len >>= 1, power = multiply(power, power, whole->kind))
		if (len & 1)
			crc = multiply(crc, power, whole->kind);
	set_crc(whole, crc ^ crc_of(part));
}

/* Debian's ISA-L lacks CRC-64/NVME, so it is computed by slicing-by-8. */
static uint64_t slices[8][256];

static void fill_slices(void)
{
	for (unsigned byte = 0; byte < 256; byte++) {
		uint64_t crc = byte;

		for (unsigned slice = 0; slice < 8; slice++) {
			for (unsigned bit = 0; bit < 8; bit++)
				crc = times_x(crc, SUM_CRC64NVME);
			slices[slice][byte] = crc;
		}
	}
}

static uint64_t crc64_nvme(uint64_t crc, const uint8_t *p, size_t len)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, fill_slices);
	for (crc = ~crc; len >= 8; p += 8, len -= 8) {
		const uint64_t w = crc ^ get_le64(p);

		crc = slices[7][w & 255] ^ slices[6][w >> 8 & 255] ^ slices[5][w >> 16 & 255] ^
		      slices[4][w >> 24 & 255] ^ slices[3][w >> 32 & 255] ^
		      slices[2][w >> 40 & 255] ^ slices[1][w >> 48 & 255] ^ slices[0][w >> 56];
	}
	for (; len; p++, len--)
		crc = slices[0][(crc ^ *p) & 255] ^ crc >> 8;
	return ~crc;
}

/* --- summers --- */

static EVP_MD_CTX *start_hash(struct summer *s, const EVP_MD *type)
{
	EVP_MD_CTX *md = EVP_MD_CTX_new();

	s->failed |= !md || !EVP_DigestInit_ex(md, type, NULL);
	return md;
}

static const EVP_MD *openssl_type(enum sum_kind kind)
{
	switch (kind) {
	case SUM_SHA1:
		return EVP_sha1();
	case SUM_SHA256:
		return EVP_sha256();
	case SUM_SHA512:
		return EVP_sha512();
	case SUM_MD5:
		return EVP_md5();
	default:
		return NULL;
	}
}

/* Both widths of XXH3 have the same state, and the same functions to reset and to update it. */
static void reset_xxhash(struct summer *s)
{
	s->failed |=
		(s->xxh64 && XXH64_reset(s->xxh64, 0)) || (s->xxh3 && XXH3_64bits_reset(s->xxh3));
}

/* S3 has them in big-endian order, which is xxHash's canonical one. */
static void take_xxhash(struct summer *s, uint8_t *out)
{
	if (s->kind == SUM_XXHASH64) {
		put_be64(out, XXH64_digest(s->xxh64));
	} else if (s->kind == SUM_XXHASH3) {
		put_be64(out, XXH3_64bits_digest(s->xxh3));
	} else if (s->kind == SUM_XXHASH128) {
		const XXH128_hash_t hash = XXH3_128bits_digest(s->xxh3);

		put_be64(out, hash.high64);
		put_be64(out + 8, hash.low64);
	}
	reset_xxhash(s);
}

void summer_init(struct summer *s, enum sum_kind kind, bool with_md5)
{
	*s = (struct summer){.kind = kind};
	if (openssl_type(kind))
		s->hash = start_hash(s, openssl_type(kind));
	else if (kind == SUM_XXHASH64)
		s->failed = !(s->xxh64 = XXH64_createState());
	else if (kind == SUM_XXHASH3 || kind == SUM_XXHASH128)
		s->failed = !(s->xxh3 = XXH3_createState());
	reset_xxhash(s);
	if (with_md5)
		s->md5 = start_hash(s, EVP_md5());
}

void summer_fini(struct summer *s)
{
	(void)XXH64_freeState(s->xxh64);
	(void)XXH3_freeState(s->xxh3);
	EVP_MD_CTX_free(s->hash);
	EVP_MD_CTX_free(s->md5);
	*s = (struct summer){.kind = SUM_NONE};
}

void summer_add(struct summer *s, struct bytes data)
{
	if (s->failed || !data.len)
		return;
	if (s->kind == SUM_CRC32)
		s->crc = crc32_gzip_refl((uint32_t)s->crc, data.p, data.len);
	else if (s->kind == SUM_CRC32C)
		s->crc = checksum_crc32c_more((uint32_t)s->crc, data.p, data.len);
	else if (s->kind == SUM_CRC64NVME)
		s->crc = crc64_nvme(s->crc, data.p, data.len);
	s->failed = (s->xxh64 && XXH64_update(s->xxh64, data.p, data.len)) ||
		    (s->xxh3 && XXH3_64bits_update(s->xxh3, data.p, data.len)) ||
		    (s->hash && !EVP_DigestUpdate(s->hash, data.p, data.len)) ||
		    (s->md5 && !EVP_DigestUpdate(s->md5, data.p, data.len));
}

static bool take_hash(EVP_MD_CTX *md, uint8_t *out)
{
	return !md || (EVP_DigestFinal_ex(md, out, NULL) && EVP_DigestInit_ex2(md, NULL, NULL));
}

bool summer_take(struct summer *s, struct digest *out)
{
	out->sum = (struct sum){.kind = s->kind};
	if (sum_is_crc(s->kind))
		set_crc(&out->sum, s->crc);
	s->crc = 0;
	if (!s->failed)
		take_xxhash(s, out->sum.value);
	return !s->failed && take_hash(s->hash, out->sum.value) && take_hash(s->md5, out->md5);
}
