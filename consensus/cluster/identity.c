#include "consensus/cluster/identity.h"

#include "engine/base/assert.h"
#include "engine/base/bytes.h"
#include "engine/base/checksum.h"

#define RECORD_LEN 8192u
#define RECORD_COPIES 2u
#define CRC_OFF (RECORD_LEN - 4u)
#define V1_CRC_OFF 32u
/* Starts that a restored directory skips.  Even, so that the stamp files still alternate. */
#define SKIPPED_STARTS 1024u

static const char magic[8] = "VSNODE2", magic_v1[8] = "VSNODE1";

/* --- the file --- */

static void read_members(struct reader *r, struct membership *out)
{
	uint16_t len = reader_le16(r);
	const uint8_t *p = reader_take(r, len);

	if (!r->bad && membership_decode(out, bytes_of(p, len)))
		r->bad = true;
}

static void write_members(struct writer *w, const struct membership *m)
{
	uint8_t buf[MEMBERSHIP_ENCODED_MAX];
	size_t len = membership_encode(m, buf, sizeof buf);

	writer_le16(w, (uint16_t)len);
	writer_bytes(w, buf, len);
}

static bool verifies(const uint8_t *buf, size_t len, const char *expected, size_t crc_off)
{
	return len == crc_off + 4 && !memcmp(buf, expected, sizeof magic) &&
	       get_le32(buf + crc_off) == checksum_crc32c(buf, crc_off);
}

static enum vs_err decode(const uint8_t *buf, size_t len, struct identity *id)
{
	bool legacy = verifies(buf, len, magic_v1, V1_CRC_OFF);
	struct reader r = reader_of(buf, len);

	if (!legacy && !verifies(buf, len, magic, CRC_OFF))
		return VS_ERR_CORRUPT_VALUE;
	memset(id, 0, sizeof *id);
	reader_take(&r, sizeof magic);
	id->node = reader_le32(&r);
	id->flags = reader_le32(&r);
	id->cluster = reader_le64(&r);
	id->store = reader_le64(&r);
	if (legacy) {
		id->flags = IDENTITY_LEGACY;
		return id->node ? VS_OK : VS_ERR_CORRUPT_VALUE;
	}
	id->fenced_cluster = reader_le64(&r);
	id->stamp = reader_le64(&r);
	id->members_index = reader_le64(&r);
	for (uint32_t i = 0; i < IDENTITY_INCARNATIONS; i++)
		id->incarnations[i] = reader_le64(&r);
	for (uint32_t i = 0; i < IDENTITY_PEERS; i++) {
		id->peers[i].id = reader_le32(&r);
		id->peers[i].store = reader_le64(&r);
		id->peers[i].incarnation = reader_le64(&r);
	}
	read_members(&r, &id->founders);
	read_members(&r, &id->members);
	read_members(&r, &id->moved);
	id->origin = reader_le64(&r);
	id->offered_origin = reader_le64(&r);
	return r.bad || !id->node ? VS_ERR_CORRUPT_VALUE : VS_OK;
}

static void encode(const struct identity *id, uint8_t buf[RECORD_LEN])
{
	struct writer w = writer_of(buf, CRC_OFF);

	writer_bytes(&w, magic, sizeof magic);
	writer_le32(&w, id->node);
	writer_le32(&w, id->flags);
	writer_le64(&w, id->cluster);
	writer_le64(&w, id->store);
	writer_le64(&w, id->fenced_cluster);
	writer_le64(&w, id->stamp);
	writer_le64(&w, id->members_index);
	for (uint32_t i = 0; i < IDENTITY_INCARNATIONS; i++)
		writer_le64(&w, id->incarnations[i]);
	for (uint32_t i = 0; i < IDENTITY_PEERS; i++) {
		writer_le32(&w, id->peers[i].id);
		writer_le64(&w, id->peers[i].store);
		writer_le64(&w, id->peers[i].incarnation);
	}
	write_members(&w, &id->founders);
	write_members(&w, &id->members);
	write_members(&w, &id->moved);
	writer_le64(&w, id->origin);
	writer_le64(&w, id->offered_origin);
	vs_assert(!w.bad);
	put_le32(buf + CRC_OFF, checksum_crc32c(buf, CRC_OFF));
}

enum vs_err identity_read(struct env *env, struct identity *out)
{
	struct env_file *f;
	enum vs_err err = env->ops->open(env, IDENTITY_FILE, ENV_READ, &f);

	if (err)
		return err;
	for (uint64_t i = 0; i < RECORD_COPIES; i++) {
		uint8_t buf[RECORD_LEN];
		size_t got = 0;

		err = env->ops->pread(f, buf, sizeof buf, i * RECORD_LEN, &got);
		if (!err)
			err = decode(buf, got, out);
		if (!err || vs_err_is_shortage(err))
			break;
	}
	env->ops->close(f);
	return err;
}

enum vs_err identity_write(struct env *env, struct identity *id)
{
	uint8_t buf[RECORD_LEN] = {0};
	struct iovec copies[RECORD_COPIES] = {{buf, sizeof buf}, {buf, sizeof buf}};

	vs_assert(id->node);
	while (!id->store)
		env->ops->random(env, &id->store, sizeof id->store);
	encode(id, buf);
	return env_replace_file(env, IDENTITY_FILE, copies, RECORD_COPIES);
}

bool identity_is_standalone(const struct identity *id)
{
	return !id->cluster || (id->origin && (id->flags & IDENTITY_TENTATIVE));
}

bool identity_awaits_takeover(const struct identity *id)
{
	return id->fenced_cluster && !id->members_index && !(id->flags & IDENTITY_ACTIVE);
}

const struct membership *identity_members(const struct identity *id)
{
	return id->members_index ? &id->members : &id->founders;
}

/* --- stamps and incarnations --- */

/* Two names alternate, so that a crash never leaves the identity without its stamp. */
static const char *stamp_name(const struct identity *id)
{
	return (id->incarnations[0] >> 32) % 2 ? "veristore.stamp1" : "veristore.stamp0";
}

enum vs_err identity_check_stamp(struct env *env, struct identity *id)
{
	struct env_file *f;
	uint64_t stamp = 0;
	enum vs_err err;

	if (!id->incarnations[0])
		return VS_OK;
	err = env->ops->open(env, stamp_name(id), ENV_READ, &f);
	if (!err) {
		err = env->ops->change_id(f, &stamp);
		env->ops->close(f);
	}
	if (err && err != VS_ERR_NOENT)
		return err;
	if (err || stamp != id->stamp)
		id->flags |= IDENTITY_RESTORED;
	return VS_OK;
}

static enum vs_err make_stamp(struct env *env, struct identity *id)
{
	struct env_file *f;
	/* A killed process may have left the rename that freed this name unsynced. */
	enum vs_err err = env->ops->dir_sync(env, "");

	if (!err)
		err = env->ops->unlink(env, stamp_name(id));
	if (!err || err == VS_ERR_NOENT)
		err = env->ops->open(env, stamp_name(id), ENV_WRITE | ENV_CREATE, &f);
	if (err)
		return err;
	err = env->ops->sync(f);
	if (!err)
		err = env->ops->change_id(f, &id->stamp);
	env->ops->close(f);
	return err ? err : env->ops->dir_sync(env, "");
}

enum vs_err identity_advance(struct env *env, struct identity *id)
{
	bool restored = id->flags & IDENTITY_RESTORED;
	uint64_t starts = (id->incarnations[0] >> 32) + 1 + (restored ? SKIPPED_STARTS : 0);
	struct identity next = *id;
	uint32_t bits;
	enum vs_err err;

	env->ops->random(env, &bits, sizeof bits);
	next.incarnations[0] = starts << 32 | bits;
	for (uint32_t i = 1; i < IDENTITY_INCARNATIONS; i++)
		next.incarnations[i] = restored ? 0 : id->incarnations[i - 1];
	err = make_stamp(env, &next);
	if (!err)
		err = identity_write(env, &next);
	if (err)
		return err;
	/* A restore that skips unchanged files must not find the old stamp in place. */
	(void)!env->ops->unlink(env, stamp_name(id));
	*id = next;
	return VS_OK;
}

const struct identity_peer *identity_peer(const struct identity *id, uint32_t node)
{
	for (uint32_t i = 0; i < IDENTITY_PEERS; i++)
		if (id->peers[i].id == node)
			return &id->peers[i];
	return NULL;
}

void identity_set_peer(struct identity *id, const struct identity_peer *peer)
{
	const struct identity_peer *old = identity_peer(id, peer->id);
	size_t newer = old ? (size_t)(old - id->peers) : IDENTITY_PEERS - 1;

	memmove(id->peers + 1, id->peers, newer * sizeof *peer);
	id->peers[0] = *peer;
}

bool identity_rolled_back(const uint64_t incarnations[IDENTITY_INCARNATIONS], uint64_t seen)
{
	for (uint32_t i = 0; i < IDENTITY_INCARNATIONS && incarnations[i]; i++)
		if (incarnations[i] >> 32 <= seen >> 32)
			return incarnations[i] != seen;
	return false; /* older than the node remembers */
}
