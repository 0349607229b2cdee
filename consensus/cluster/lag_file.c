#include "consensus/cluster/lag_file.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#define VERSION 1u
#define SUM_LEN 4u
#define FILE_LEN_MAX (12u + NODE_LAGS_LEN_MAX + SUM_LEN)

static uint64_t unix_ms(struct env *env)
{
	return env->ops->now_real_ns(env) / 1000000;
}

void lag_file_read(struct env *env, struct node_lags *out)
{
	const uint64_t now_ms = unix_ms(env);
	uint8_t file[FILE_LEN_MAX];
	uint64_t measured_ms;
	struct reader r;
	size_t len = 0;

	*out = (struct node_lags){0};
	if (env_read_file(env, LAG_FILE, file, sizeof file, 0, &len) || len < SUM_LEN ||
	    get_le32(file + len - SUM_LEN) != checksum_crc32c(file, len - SUM_LEN))
		return;
	r = reader_of(file, len - SUM_LEN);
	r.bad = reader_le32(&r) != VERSION;
	measured_ms = reader_le64(&r);
	node_lags_decode(&r, out);
	out->age_ms = out->count && now_ms > measured_ms ? now_ms - measured_ms : 0;
}

enum vs_err lag_file_write(struct env *env, const struct node_lags *lags)
{
	const uint64_t now_ms = unix_ms(env);
	uint8_t file[FILE_LEN_MAX];
	struct writer w = writer_of(file, sizeof file);

	writer_le32(&w, VERSION);
	writer_le64(&w, now_ms > lags->age_ms ? now_ms - lags->age_ms : 0);
	node_lags_encode(lags, &w);
	writer_le32(&w, checksum_crc32c(file, w.len));
	vs_assert(!w.bad);
	return env_replace_file(env, LAG_FILE, &(struct iovec){file, w.len}, 1);
}
