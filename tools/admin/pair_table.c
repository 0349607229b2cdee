#include "tools/admin/pair_table.h"

#include "engine/base/array.h"
#include "engine/store/txn_value.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define FIRST_NEW_ID (UINT64_C(1) << 60) /* far above those of a store */

/* The file has, for each pair: u16 key length, u16 value length, key, value. */
struct pair_table {
	struct keyspace keyspace;
	pair_table_chunk_fn *chunk;
	void *arg;
	FILE *file;
	uint8_t *map; /* NULL before pair_table_finish */
	size_t len;
	uint8_t *added; /* the pairs of transactions, as if they followed the file */
	size_t added_len, added_cap;
	size_t *offset;
	size_t count, cap;
	uint64_t now_ns, new_ids;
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

	if (!array_reserve(t->offset, t->cap, t->count + 1))
		return VS_ERR_NOMEM;
	put_le16(lengths, (uint16_t)key.len);
	put_le16(lengths + 2, (uint16_t)value.len);
	fwrite(lengths, 1, sizeof lengths, t->file);
	fwrite(key.p, 1, key.len, t->file);
	fwrite(value.p, 1, value.len, t->file);
	t->offset[t->count++] = t->len;
	t->len += sizeof lengths + key.len + value.len;
	return ferror(t->file) ? write_error() : VS_OK;
}

static const uint8_t *pair_at(const struct pair_table *t, size_t i)
{
	return t->offset[i] < t->len ? t->map + t->offset[i] : t->added + (t->offset[i] - t->len);
}

static struct bytes key_at(const struct pair_table *t, size_t i)
{
	return bytes_of(pair_at(t, i) + 4, get_le16(pair_at(t, i)));
}

static struct bytes value_at(const struct pair_table *t, size_t i)
{
	const uint8_t *pair = pair_at(t, i);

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
	const struct bytes data =
		t->chunk ? t->chunk(t->arg, (struct chunk_id){index, data_off}) : bytes_of(NULL, 0);

	if (!data.p || (uint64_t)off + len > data.len)
		return VS_ERR_CORRUPT_CHUNK;
	memcpy(buf, (const uint8_t *)data.p + off, len);
	return VS_OK;
}

/* --- transactions --- */

static void remove_key(struct pair_table *t, const struct key *k)
{
	const size_t i = first_from(t, k);

	if (i < t->count && !bytes_cmp(key_at(t, i), key_bytes(k)))
		memmove(t->offset + i, t->offset + i + 1, (--t->count - i) * sizeof *t->offset);
}

static enum vs_err put(struct pair_table *t, const struct key *k, struct bytes value)
{
	const size_t i = first_from(t, k), len = 4 + k->len + value.len;
	struct writer w;

	if (!array_reserve(t->added, t->added_cap, t->added_len + len))
		return VS_ERR_NOMEM;
	if (i == t->count || bytes_cmp(key_at(t, i), key_bytes(k)) != 0) {
		if (!array_reserve(t->offset, t->cap, t->count + 1))
			return VS_ERR_NOMEM;
		memmove(t->offset + i + 1, t->offset + i, (t->count++ - i) * sizeof *t->offset);
	}
	w = writer_of(t->added + t->added_len, len);
	writer_le16(&w, k->len);
	writer_le16(&w, (uint16_t)value.len);
	writer_bytes(&w, k->b, k->len);
	writer_bytes(&w, value.p, value.len);
	t->offset[i] = t->len + t->added_len;
	t->added_len += len;
	return VS_OK;
}

/* There is no log, so the index of PUT_SELF is 0.  It would only serve conditions. */
static enum vs_err apply(struct pair_table *t, const struct txn_item *item)
{
	struct key_pair pair;
	struct bytes value;
	struct key k;

	if (txn_is_condition(item->kind) || item->kind == TXN_REF)
		return VS_OK;
	if (item->kind == TXN_CHUNK)
		return VS_ERR_NOTSUP;
	key_set(&k, item->key);
	value = keyspace_find(&t->keyspace, &k, &pair) ? bytes_of(NULL, 0) : pair_value(&pair);
	if (txn_updates_field(item->kind) && !txn_field_fits(item, value.len))
		return VS_ERR_CORRUPT_VALUE;
	value = txn_value_after(item, 0, value, pair.value);
	if (value.p)
		return put(t, &k, value);
	remove_key(t, &k);
	return VS_OK;
}

static enum vs_err propose(void *self, const struct txn *txn, struct txn_result *out)
{
	struct txn_reader r;
	struct txn_item item;
	enum vs_err err = txn->bad ? txn->bad : txn_reader_init(&r, bytes_of(txn->buf, txn->len));

	*out = (struct txn_result){.index = 0};
	while (!err && !(err = txn_reader_next(&r, &item)))
		err = apply(self, &item);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err new_ids(void *self, uint32_t count, uint64_t *first)
{
	struct pair_table *t = self;

	*first = FIRST_NEW_ID + t->new_ids;
	t->new_ids += count;
	return VS_OK;
}

static enum vs_err new_volume_ids(void *self, uint64_t volume, uint32_t count, uint64_t *first)
{
	(void)volume;
	return new_ids(self, count, first);
}

static uint32_t changes_max(void *self)
{
	(void)self;
	return TXN_ITEMS_MAX / 2;
}

static uint64_t fixed_ns(void *self)
{
	return ((const struct pair_table *)self)->now_ns;
}

enum vs_err pair_table_finish(struct pair_table *t, uint64_t now_ns, struct keyspace **out)
{
	static const struct keyspace_ops ops = {.get = get,
						.scan = scan,
						.chunk_read = chunk_read,
						.propose = propose,
						.new_ids = new_ids,
						.new_volume_ids = new_volume_ids,
						.changes_max = changes_max,
						.now_ns = fixed_ns};
	void *map;

	if (fflush(t->file))
		return write_error();
	map = t->len ? mmap(NULL, t->len, PROT_READ, MAP_SHARED, fileno(t->file), 0) : NULL;
	if (map == MAP_FAILED)
		return VS_ERR_NOMEM;
	t->map = map;
	t->now_ns = now_ns;
	t->keyspace = (struct keyspace){&ops, t};
	*out = &t->keyspace;
	return VS_OK;
}

size_t pair_table_count(const struct pair_table *t)
{
	return t->count;
}

void pair_table_close(struct pair_table *t)
{
	if (!t)
		return;
	if (t->map)
		munmap(t->map, t->len);
	fclose(t->file);
	free(t->added);
	free(t->offset);
	free(t);
}
