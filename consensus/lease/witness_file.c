#include "consensus/lease/witness_file.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#define VERSION 1u
#define CELL_BYTES 4096u
#define VERSION_OFF 4u
#define LEN_OFF 6u
#define HOLDER_OFF 8u
#define HEADER_LEN 12u

static uint32_t checksum_of(const uint8_t *cell, size_t len)
{
	return checksum_crc32c(cell + VERSION_OFF, HEADER_LEN - VERSION_OFF + len);
}

void witness_file_open(struct witness_file *f, struct env *env, uint32_t cells,
		       witness_cell_fn each, void *arg)
{
	uint8_t b[CELL_BYTES];
	size_t got;

	*f = (struct witness_file){.env = env->direct ? env->direct : env};
	if (f->env->ops->open(f->env, WITNESS_FILE, ENV_WRITE, &f->file))
		return;
	for (uint32_t cell = 0; cell < cells; cell++) {
		size_t len;

		if (f->env->ops->pread(f->file, b, sizeof b, (uint64_t)cell * CELL_BYTES, &got) ||
		    got < HEADER_LEN)
			return;
		len = get_le16(b + LEN_OFF);
		if (get_le16(b + VERSION_OFF) == VERSION && len <= got - HEADER_LEN &&
		    get_le32(b) == checksum_of(b, len))
			each(arg, cell, get_le32(b + HOLDER_OFF), bytes_of(b + HEADER_LEN, len));
	}
}

enum vs_err witness_file_write(struct witness_file *f, uint32_t cell, uint32_t holder,
			       struct bytes reservation)
{
	uint8_t b[CELL_BYTES] = {0}; /* a whole page, so that the kernel need not read it first */
	const enum vs_err err =
		f->file ? VS_OK
			: f->env->ops->open(f->env, WITNESS_FILE, ENV_WRITE | ENV_CREATE, &f->file);

	vs_assert(reservation.len <= CELL_BYTES - HEADER_LEN);
	if (err)
		return err;
	put_le16(b + VERSION_OFF, VERSION);
	put_le16(b + LEN_OFF, (uint16_t)reservation.len);
	put_le32(b + HOLDER_OFF, holder);
	memcpy(b + HEADER_LEN, reservation.p, reservation.len);
	put_le32(b, checksum_of(b, reservation.len));
	return env_pwrite(f->env, f->file, b, sizeof b, (uint64_t)cell * CELL_BYTES);
}

void witness_file_close(struct witness_file *f)
{
	if (f->file)
		f->env->ops->close(f->file);
	f->file = NULL;
}
