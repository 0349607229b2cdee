#include "tools/admin/zfile.h"

#include "engine/base/assert.h"
#include "engine/base/env_posix.h"
#include "engine/crypt/sealed_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>
#include <zstd_errors.h>

#define LEVEL 1 /* level 3 is ten times slower on the records of small, incompressible files */
#define HEAD_BYTES 256u /* enough for the HEAD frame */

static const uint8_t whole_mark[8] = {0x5b, 0x2a, 0x4d, 0x18}; /* RFC 8878, section 3.1.2 */

/* --- writing --- */

struct zwriter {
	ZSTD_CCtx *ctx;
	uint8_t *buf;
	size_t cap;
	int fd;
	struct sealed_writer *file;
	bool has_begun;
};

static enum vs_err write_out(void *arg, struct bytes data)
{
	const struct zwriter *z = arg;

	for (size_t done = 0; done < data.len;) {
		ssize_t n = write(z->fd, (const uint8_t *)data.p + done, data.len - done);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return errno == ENOSPC ? VS_ERR_NOSPC : VS_ERR_IO_WRITE;
		done += (size_t)n;
	}
	return VS_OK;
}

enum vs_err zwriter_open(int fd, const struct keyring *keys, struct zwriter **out)
{
	struct zwriter *z = calloc(1, sizeof *z);
	enum vs_err err;

	if (!z)
		return VS_ERR_NOMEM;
	z->fd = fd;
	z->cap = ZSTD_CStreamOutSize();
	z->buf = malloc(z->cap);
	z->ctx = ZSTD_createCCtx();
	if (!z->buf || !z->ctx ||
	    ZSTD_isError(ZSTD_CCtx_setParameter(z->ctx, ZSTD_c_compressionLevel, LEVEL)) ||
	    ZSTD_isError(ZSTD_CCtx_setParameter(z->ctx, ZSTD_c_checksumFlag, 1)))
		err = VS_ERR_NOMEM;
	else
		err = sealed_writer_open(keys, write_out, z, &z->file);
	if (err)
		zwriter_close(z);
	else
		*out = z;
	return err;
}

void zwriter_close(struct zwriter *z)
{
	if (!z)
		return;
	sealed_writer_close(z->file);
	ZSTD_freeCCtx(z->ctx);
	free(z->buf);
	free(z);
}

static enum vs_err compress(struct zwriter *z, struct bytes data, ZSTD_EndDirective how)
{
	ZSTD_inBuffer in = {data.p, data.len, 0};
	size_t left;

	do {
		ZSTD_outBuffer out = {z->buf, z->cap, 0};
		enum vs_err err;

		left = ZSTD_compressStream2(z->ctx, &out, &in, how);
		if (ZSTD_isError(left))
			return VS_ERR_NOMEM;
		err = sealed_write(z->file, bytes_of(z->buf, out.pos));
		if (err)
			return err;
	} while (how != ZSTD_e_continue ? left != 0 : in.pos < in.size);
	return VS_OK;
}

/* The head gets a block of its own, because that of each file of a chain is read again and again.
 */
enum vs_err zwriter_put(struct zwriter *z, struct bytes data)
{
	const size_t head = z->has_begun ? 0 : data.len < HEAD_BYTES ? data.len : HEAD_BYTES;
	const enum vs_err err = head ? compress(z, bytes_of(data.p, head), ZSTD_e_flush) : VS_OK;

	z->has_begun = true;
	return err ? err
		   : compress(z, bytes_of((const uint8_t *)data.p + head, data.len - head),
			      ZSTD_e_continue);
}

enum vs_err zwriter_finish(struct zwriter *z, bool is_whole)
{
	enum vs_err err = compress(z, bytes_of(NULL, 0), ZSTD_e_end);

	if (!err && is_whole)
		err = sealed_write(z->file, bytes_of(whole_mark, sizeof whole_mark));
	return err ? err : sealed_finish(z->file);
}

/* --- reading --- */

struct zreader {
	const char *name; /* NULL: it cannot be opened again */
	int fd;
	ZSTD_DCtx *ctx;
	struct sealed_reader *file;
	uint8_t *out_buf;
	size_t out_cap;
	ZSTD_inBuffer in;
	bool end, middle; /* of the file; within a compressed frame */
	uint64_t done, total;
	struct bytes rest; /* not parsed yet */
	struct frame_parser parser;
	struct frame_head head;
};

static enum vs_err read_in(void *arg, void *buf, size_t cap, size_t *len)
{
	struct zreader *z = arg;
	ssize_t n;

	if (z->fd < 0) {
		z->fd = open(z->name, O_RDONLY | O_CLOEXEC);
		if (z->fd < 0 || lseek(z->fd, (off_t)z->done, SEEK_SET) < 0)
			return VS_ERR_IO_OPEN;
	}
	n = read(z->fd, buf, cap);
	/* a pipe may be silent for ever: whoever sent the signal wants it to end */
	if (n < 0)
		return errno == EINTR ? VS_ERR_INTR : env_posix_error(errno, VS_ERR_IO_READ);
	z->done += (uint64_t)n;
	*len = (size_t)n;
	return VS_OK;
}

static enum vs_err as_backup_error(enum vs_err err)
{
	return err == VS_ERR_CORRUPT_VALUE ? VS_ERR_BAD_SNAPSHOT : err;
}

static enum vs_err fill(struct zreader *z)
{
	struct bytes data;
	enum vs_err err = sealed_read(z->file, &data);

	if (err)
		return as_backup_error(err);
	z->end = !data.len;
	z->in = (ZSTD_inBuffer){data.p, data.len, 0};
	return VS_OK;
}

/* Empty only at the end. */
static enum vs_err decompress(struct zreader *z, struct bytes *out)
{
	ZSTD_outBuffer buf = {z->out_buf, z->out_cap, 0};

	while (!buf.pos) {
		size_t more;

		if (z->in.pos == z->in.size) {
			enum vs_err err = fill(z);

			if (err)
				return err;
			if (z->end && z->middle)
				return VS_ERR_BAD_SNAPSHOT; /* the file was cut */
			if (z->end)
				break;
		}
		more = ZSTD_decompressStream(z->ctx, &buf, &z->in);
		if (ZSTD_getErrorCode(more) == ZSTD_error_memory_allocation)
			return VS_ERR_NOMEM;
		if (ZSTD_isError(more))
			return VS_ERR_BAD_SNAPSHOT;
		z->middle = more != 0;
	}
	*out = bytes_of(z->out_buf, buf.pos);
	return VS_OK;
}

enum vs_err zreader_next(struct zreader *z, struct frame *out)
{
	bool whole = false;
	enum vs_err err = VS_OK;

	while (!err && !whole) {
		if (!z->rest.len) {
			err = decompress(z, &z->rest);
			if (!err && !z->rest.len)
				err = frame_parser_idle(&z->parser) ? VS_ERR_END
								    : VS_ERR_BAD_SNAPSHOT;
		}
		if (!err)
			err = frame_parse(&z->parser, &z->rest, out, &whole);
	}
	return err;
}

enum vs_err zreader_index(struct zreader *z, struct ranges *out)
{
	enum vs_err err = VS_OK;

	while (!err && z->head.features & FRAME_INDEXED && !ranges_are_complete(out)) {
		struct frame f;

		err = zreader_next(z, &f);
		if (!err)
			err = f.type == FRAME_RANGES ? ranges_take(out, f.meta) : VS_ERR_END;
	}
	return err == VS_ERR_END ? VS_ERR_BAD_SNAPSHOT : err;
}

static enum vs_err open_fd(struct zreader *z, const char *name)
{
	struct stat st;

	z->fd = strcmp(name, "-") != 0 ? open(name, O_RDONLY | O_CLOEXEC) : dup(STDIN_FILENO);
	if (z->fd < 0)
		return env_posix_error(errno, VS_ERR_IO_OPEN);
	if (!fstat(z->fd, &st) && S_ISREG(st.st_mode)) {
		z->total = (uint64_t)st.st_size;
		z->name = strcmp(name, "-") != 0 ? name : NULL;
	}
	return VS_OK;
}

static enum vs_err read_head(struct zreader *z)
{
	struct frame f = {.type = 0};
	enum vs_err err = zreader_next(z, &f);

	if (err == VS_ERR_END || (!err && f.type != FRAME_HEAD))
		err = VS_ERR_BAD_SNAPSHOT;
	if (!err)
		err = frame_head_decode(f.meta, &z->head);
	return err;
}

enum vs_err zreader_open(const char *name, const struct keyring *keys, struct zreader **out)
{
	struct zreader *z = calloc(1, sizeof *z);
	enum vs_err err;

	if (!z)
		return VS_ERR_NOMEM;
	z->out_cap = ZSTD_DStreamOutSize();
	z->out_buf = malloc(z->out_cap);
	z->ctx = ZSTD_createDCtx();
	err = open_fd(z, name);
	if (!err && (!z->out_buf || !z->ctx))
		err = VS_ERR_NOMEM;
	if (!err)
		err = as_backup_error(sealed_reader_open(keys, read_in, z, &z->file));
	if (!err)
		err = read_head(z);
	if (err)
		zreader_close(z);
	else
		*out = z;
	return err;
}

void zreader_close(struct zreader *z)
{
	if (!z)
		return;
	if (z->fd >= 0)
		close(z->fd);
	ZSTD_freeDCtx(z->ctx);
	frame_parser_fini(&z->parser);
	sealed_reader_close(z->file);
	free(z->out_buf);
	free(z);
}

bool zreader_can_reopen(const struct zreader *z)
{
	return z->name != NULL;
}

void zreader_pause(struct zreader *z)
{
	if (!z->name || z->fd < 0)
		return;
	close(z->fd);
	z->fd = -1;
}

bool zreader_is_encrypted(const struct zreader *z)
{
	return sealed_is_encrypted(z->file);
}

const struct frame_head *zreader_head(const struct zreader *z)
{
	return &z->head;
}

void zreader_progress(const struct zreader *z, uint64_t *done, uint64_t *total)
{
	*done = z->done;
	*total = z->total;
}

bool zfile_is_whole(const char *name, const struct keyring *keys)
{
	uint8_t last[sizeof whole_mark] = {0};
	struct bytes piece = bytes_of("", 1);
	struct zreader *z;
	enum vs_err err = zreader_open(name, keys, &z);

	if (err)
		return false;
	vs_assert(z->name || !z->total);
	zreader_pause(z);
	z->done = sealed_skip_to_end(z->file, z->total);
	while (piece.len && !(err = sealed_read(z->file, &piece))) {
		const size_t n = piece.len < sizeof last ? piece.len : sizeof last;

		memmove(last, last + n, sizeof last - n);
		memcpy(last + sizeof last - n, (const uint8_t *)piece.p + piece.len - n, n);
	}
	zreader_close(z);
	return !err && !memcmp(last, whole_mark, sizeof last);
}
