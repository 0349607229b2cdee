#include "tools/admin/pair_table.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* The file has, for each pair: u16 key length, u16 value length, key, value. */
struct pair_table {
	struct keyspace keyspace;
	pair_table_chunk_fn *chunk;
	void *arg;
	FILE *file;
	uint8_t *map; /* NULL before pair_table_finish */
	size_t len;
	size_t *offset;
	size_t count, cap;
};

const char *pair_table_directory(void)
{
	const char *directory = getenv("TMPDIR");

	return directory && *directory ? directory : "/var/tmp";
}

static enum vs_err write_error(void)
{
	return errno == ENOSPC ? VS_ERR_NOSPC : VS_ERR_IO_WRITE;
}

enum vs_err pair_table_open(pair_table_chunk_fn *chunk, void *arg, struct pair_table **out)
{
	struct pair_table *t = calloc(1, sizeof *t);
	char name[PATH_MAX];
	int fd;

	if (!t)
		return VS_ERR_NOMEM;
	snprintf(name, sizeof name, "%s/veristore-XXXXXX", pair_table_directory());
	fd = mkostemp(name, O_CLOEXEC);
	t->file = fd >= 0 && !unlink(name) ? fdopen(fd, "w+") : NULL;
	if (!t->file) {
		const enum vs_err err = write_error();

		if (fd >= 0)
			close(fd);
		free(t);
		return err;
	}
	t->chunk = chunk;
	t->arg = arg;
	*out = t;
	return VS_OK;
}

enum vs_err pair_table_add(struct pair_table *t, struct bytes key, struct bytes value)
{
	uint8_t lengths[4];

	if (t->count == t->cap) {
		const size_t cap = 2 * t->cap + 1024;
		size_t *grown = realloc(t->offset, cap * sizeof *grown);

		if (!grown)
			return VS_ERR_NOMEM;
		t->offset = grown;
		t->cap = cap;
	}
	put_le16(lengths, (uint16_t)key.len);
	put_le16(lengths + 2, (uint16_t)value.len);
	fwrite(lengths, 1, sizeof lengths, t->file);
	fwrite(key.p, 1, key.len, t->file);
	fwrite(value.p, 1, value.len, t->file);
	t->offset[t->count++] = t->len;
	t->len += sizeof lengths + key.len + value.len;
	return ferror(t->file) ? write_error() : VS_OK;
}

static struct bytes key_at(const struct pair_table *t, size_t i)
{
	return bytes_of(t->map + t->offset[i] + 4, get_le16(t->map + t->offset[i]));
}

static struct bytes value_at(const struct pair_table *t, size_t i)
{
	const uint8_t *pair = t->map + t->offset[i];

	return bytes_of(pair + 4 + get_le16(pair), get_le16(pair + 2));
}

static size_t first_from(const struct pair_table *t, const struct key *k)
{
	size_t low = 0, high = t->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (bytes_cmp(key_at(t, middle), key_bytes(k)) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	const struct pair_table *t = self;
	const size_t i = first_from(t, k);

	if (i == t->count || bytes_cmp(key_at(t, i), key_bytes(k)) != 0)
		return VS_ERR_NOENT;
	*len = value_at(t, i).len;
	memcpy(buf, value_at(t, i).p, *len < cap ? *len : cap);
	return VS_OK;
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	const struct pair_table *t = self;

	for (size_t i = first_from(t, first); i < t->count; i++)
		if (!bytes_starts(key_at(t, i), key_bytes(prefix)) ||
		    !each(arg, key_at(t, i), value_at(t, i)))
			break;
	return VS_OK;
}

static enum vs_err chunk_read(void *self, uint64_t index, uint32_t data_off, uint32_t off,
			      void *buf, uint32_t len)
{
	const struct pair_table *t = self;
	const struct bytes data = t->chunk(t->arg, (struct chunk_id){index, data_off});

	if (!data.p || (uint64_t)off + len > data.len)
		return VS_ERR_CORRUPT_CHUNK;
	memcpy(buf, (const uint8_t *)data.p + off, len);
	return VS_OK;
}

enum vs_err pair_table_finish(struct pair_table *t, struct keyspace **out)
{
	static const struct keyspace_ops ops = {.get = get, .scan = scan, .chunk_read = chunk_read};
	void *map;

	if (fflush(t->file))
		return write_error();
	map = t->len ? mmap(NULL, t->len, PROT_READ, MAP_SHARED, fileno(t->file), 0) : NULL;
	if (map == MAP_FAILED)
		return VS_ERR_NOMEM;
	t->map = map;
	t->keyspace = (struct keyspace){&ops, t};
	*out = &t->keyspace;
	return VS_OK;
}

void pair_table_close(struct pair_table *t)
{
	if (!t)
		return;
	if (t->map)
		munmap(t->map, t->len);
	fclose(t->file);
	free(t->offset);
	free(t);
}
