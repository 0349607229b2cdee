#include "consensus/identity.h"

#include "engine/base/assert.h"
#include "engine/base/bytes.h"
#include "engine/base/checksum.h"

#define IDENTITY_LEN 36u

#define NEW_FILE IDENTITY_FILE ".new" /* so that a crash leaves no half of one */

static const char magic[8] = "VSNODE1";

enum vs_err identity_read(struct env *env, struct identity *out)
{
	uint8_t buf[IDENTITY_LEN];
	struct env_file *f;
	size_t got = 0;
	enum vs_err err = env->ops->open(env, IDENTITY_FILE, ENV_READ, &f);

	if (err)
		return err;
	err = env->ops->pread(f, buf, sizeof buf, 0, &got);
	env->ops->close(f);
	if (err)
		return err;
	if (got != sizeof buf || memcmp(buf, magic, sizeof magic) != 0 ||
	    get_le32(buf + 32) != checksum_crc32c(buf, 32))
		return VS_ERR_CORRUPT_VALUE;
	*out = (struct identity){.node = get_le32(buf + 8),
				 .cluster = get_le64(buf + 16),
				 .store = get_le64(buf + 24)};
	return VS_OK;
}

enum vs_err identity_write(struct env *env, struct identity *id)
{
	uint8_t buf[IDENTITY_LEN];
	struct writer w = writer_of(buf, sizeof buf);
	struct env_file *f;
	enum vs_err err;

	vs_assert(id->node);
	while (!id->store)
		env->ops->random(env, &id->store, sizeof id->store);
	writer_bytes(&w, magic, sizeof magic);
	writer_le32(&w, id->node);
	writer_le32(&w, 0);
	writer_le64(&w, id->cluster);
	writer_le64(&w, id->store);
	writer_le32(&w, checksum_crc32c(buf, w.len));
	vs_assert(!w.bad && w.len == sizeof buf);
	err = env->ops->open(env, NEW_FILE, ENV_WRITE | ENV_CREATE, &f);
	if (err)
		return err;
	err = env_pwrite(env, f, buf, sizeof buf, 0);
	if (!err)
		err = env->ops->sync(f);
	env->ops->close(f);
	if (!err)
		err = env->ops->rename(env, NEW_FILE, IDENTITY_FILE);
	return err ? err : env->ops->dir_sync(env, "");
}
