/*
 * sum: MD5 and the checksums of S3, computed piece by piece.
 *
 * Thread rule: thread-safe for different sums.
 */
#ifndef VS_TOOLS_SUM_H
#define VS_TOOLS_SUM_H

#include "tools/s3/server/meta.h"
#include "tools/s3/wire/text.h"

#include <openssl/evp.h>

struct sum_names {
	const char *algorithm, *header, *element; /* CRC32, x-amz-checksum-crc32, ChecksumCRC32 */
};

extern const struct sum_names sum_names[SUM_KINDS];

/* The kind that has this among its names, in any case; else SUM_NONE. */
enum sum_kind sum_kind_of(const char *name);
/* In base64; a composite one ends in "-PARTS". */
const char *sum_text(const struct sum *s, uint32_t parts, char out[TEXT_BASE64_MAX]);
const char *sum_type(const struct sum *s);

static inline bool sum_is_crc(enum sum_kind kind)
{
	return kind == SUM_CRC32 || kind == SUM_CRC32C || kind == SUM_CRC64NVME;
}

/* Make the CRC *whole that of its bytes followed by the len bytes of `part`.  At first it is 0. */
void sum_append_crc(struct sum *whole, const struct sum *part, uint64_t len);

/* Zeroed, it computes nothing. */
struct summer {
	enum sum_kind kind;
	uint64_t crc;
	EVP_MD_CTX *hash, *md5; /* the first is for the checksum */
	void *xxh64, *xxh3;     /* xxHash's states, whose types are private to each file */
	bool failed;
};

void summer_init(struct summer *s, enum sum_kind kind, bool with_md5);
void summer_fini(struct summer *s);
void summer_add(struct summer *s, struct bytes data);
/* Set out->sum, and with_md5 also out->md5; then begin anew.  False: a library has failed. */
bool summer_take(struct summer *s, struct digest *out);

#endif
