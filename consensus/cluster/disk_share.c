#include "consensus/cluster/disk_share.h"

#include "engine/base/bytes.h"
#include "engine/base/checksum.h"

#define VERSION 1u
#define BYTES_OFF 4u
#define SUM_OFF 12u
#define FILE_LEN 16u

uint64_t disk_share_read(struct env *env)
{
	uint8_t file[FILE_LEN];
	size_t len;

	if (env_read_file(env, DISK_SHARE_FILE, file, sizeof file, 0, &len) || len != sizeof file ||
	    get_le32(file) != VERSION || get_le32(file + SUM_OFF) != checksum_crc32c(file, SUM_OFF))
		return 0;
	return get_le64(file + BYTES_OFF);
}

enum vs_err disk_share_write(struct env *env, uint64_t bytes)
{
	uint8_t file[FILE_LEN];

	put_le32(file, VERSION);
	put_le64(file + BYTES_OFF, bytes);
	put_le32(file + SUM_OFF, checksum_crc32c(file, SUM_OFF));
	return env_replace_file(env, DISK_SHARE_FILE, &(struct iovec){file, sizeof file}, 1);
}
