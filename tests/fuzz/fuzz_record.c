/*
 * fuzz_record: any bytes as the records of a log segment.  The input stands at
 * offset 4096 of a segment file, as it is and with the checksums of its first
 * record made to fit; both are scanned to the end.
 */
#include "engine/base/assert.h"
#include "engine/log/log_scan.h"
#include "tests/lib/env_mem.h"

#include <stdlib.h>

#define SEGMENT (32u << 10)
#define NAME "segment"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* Made once: it costs more than a scan. */
static struct log_scan scanner;
static struct env_file *file;

static void set_up(void)
{
	struct env *env = env_mem_env(env_mem_new(1));

	vs_assert(!env->ops->open(env, NAME, ENV_WRITE | ENV_CREATE, &file));
	vs_assert(!env->ops->allocate(file, 0, SEGMENT));
	vs_assert(!log_scan_init(&scanner, env, 0));
}

static void scan(uint64_t cluster, uint64_t segment)
{
	struct log_scan *s = &scanner;
	struct log_record rec;
	struct record r;
	struct log_behind b = {.place = record_place(segment, 5 * RECORD_BLOCK),
			       .index = 5,
			       .all = true};
	uint32_t n = 0;

	s->cluster_id = cluster;
	s->chain = (struct log_chain){.any = true};
	log_scan_seek(s, file, segment, LOG_KIND_LOG, SEGMENT, RECORD_BLOCK);
	while (log_scan_next(s, &r, &rec) == VS_OK) {
		volatile uint32_t sum = checksum_crc32c(rec.meta.p, rec.meta.len);

		(void)sum;
		vs_assert(s->off <= SEGMENT && ++n < SEGMENT / 8);
		(void)!log_scan_data(s, &rec);
	}
	(void)!log_scan_behind(s, false, &b);
}

/* Make the checksums of the record at p fit, as far as it lies inside. */
static void fix_checksums(uint8_t *p, size_t len)
{
	uint32_t meta, table;

	if (len < LOG_RECORD_HEADER)
		return;
	put_le32(p, RECORD_MAGIC);
	p[4] = p[4] == 1 ? 1 : RECORD_VERSION;
	put_le16(p + 6, 0);
	meta = get_le32(p + 48);
	table = record_table_len(get_le32(p + 52) % (1u << 20));
	if (meta < len && LOG_RECORD_HEADER + (size_t)meta + table <= len) {
		put_le32(p + 60, checksum_crc32c(p + LOG_RECORD_HEADER, meta));
		put_le32(p + 64, checksum_crc32c(p + LOG_RECORD_HEADER + meta, table));
	}
	put_le32(p + 68, checksum_crc32c(p, 68));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static uint8_t image[SEGMENT - RECORD_BLOCK];
	size_t n = len < sizeof image ? len : sizeof image;

	if (!file)
		set_up();
	memset(image, 0, sizeof image);
	if (n)
		memcpy(image, data, n);
	for (int fixed = 0; fixed < 2; fixed++) {
		vs_assert(!env_pwrite(scanner.env, file, image, sizeof image, RECORD_BLOCK));
		vs_assert(!scanner.env->ops->sync(file)); /* no earlier versions are kept */
		scan(get_le64(image + 8), get_le64(image + 16));
		fix_checksums(image, n);
	}
	return 0;
}
