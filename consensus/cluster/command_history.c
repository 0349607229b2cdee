#include "consensus/cluster/command_history.h"

#define COUNT_KEY "command-count"
#define RECORD_KEYS "command/"
#define VERSION 1u

_Static_assert(sizeof(struct command_record) <= TREE_VALUE_MAX, "a record fits a value");

static void record_key(struct key *k, uint64_t number)
{
	key_text(k, KEY_SYSTEM, bytes_text(RECORD_KEYS));
	put_be64(k->b + k->len, number);
	k->len += 8;
}

static void write_text(struct writer *w, const char *text)
{
	writer_le16(w, (uint16_t)strlen(text));
	writer_bytes(w, text, strlen(text));
}

static void read_text(struct reader *r, char *out, size_t cap)
{
	const uint16_t len = reader_le16(r);
	const uint8_t *text = reader_take(r, len);

	r->bad |= len >= cap;
	if (!r->bad)
		memcpy(out, text, len);
}

static struct bytes encode(const struct command_record *r, uint8_t out[TREE_VALUE_MAX])
{
	struct writer w = writer_of(out, TREE_VALUE_MAX);

	writer_u8(&w, VERSION);
	writer_le64(&w, r->when_ns);
	writer_le32(&w, r->node);
	write_text(&w, r->caller);
	write_text(&w, r->command);
	write_text(&w, r->failure);
	return bytes_of(out, w.len);
}

static enum vs_err read_count(struct keyspace *ks, struct key *k, uint64_t *count)
{
	uint8_t value[8] = {0};
	size_t len = sizeof value;
	enum vs_err err;

	key_text(k, KEY_SYSTEM, bytes_text(COUNT_KEY));
	err = keyspace_get(ks, k, value, sizeof value, &len);
	*count = get_le64(value);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return len == sizeof value ? VS_OK : VS_ERR_CORRUPT_VALUE;
}

static enum vs_err try_add(struct keyspace *ks, struct command_record *r)
{
	uint8_t count[8], value[TREE_VALUE_MAX];
	struct key k;
	struct txn t;
	enum vs_err err = read_count(ks, &k, &r->number);

	if (err)
		return err;
	txn_init(&t);
	t.use_reserve = true; /* the commands that free space are recorded too */
	put_le64(count, r->number);
	if (r->number)
		txn_if_value(&t, &k, bytes_of(count, sizeof count));
	else
		txn_if_absent(&t, &k);
	put_le64(count, ++r->number);
	txn_put(&t, &k, bytes_of(count, sizeof count));
	record_key(&k, r->number);
	txn_put(&t, &k, encode(r, value));
	if (r->number > COMMAND_HISTORY_KEPT) {
		record_key(&k, r->number - COMMAND_HISTORY_KEPT);
		txn_del(&t, &k);
	}
	err = keyspace_propose(ks, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

enum vs_err command_history_add(struct keyspace *ks, struct command_record *r)
{
	enum vs_err err;

	r->when_ns = keyspace_now_ns(ks);
	do
		err = try_add(ks, r);
	while (err == VS_ERR_COND);
	if (err)
		r->number = 0;
	return err;
}

enum vs_err command_history_amend(struct keyspace *ks, const struct command_record *r)
{
	uint8_t value[TREE_VALUE_MAX];
	struct key k;
	struct txn t;
	enum vs_err err;

	record_key(&k, r->number);
	txn_init(&t);
	t.use_reserve = true;
	txn_if_present(&t, &k);
	txn_put(&t, &k, encode(r, value));
	err = keyspace_propose(ks, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

struct walk {
	command_record_fn each;
	void *arg;
};

static enum vs_err visit(void *arg, struct bytes key, struct bytes value)
{
	const struct walk *w = arg;
	struct reader r = reader_of(value.p, value.len);
	struct command_record record = {.number = get_be64((const uint8_t *)key.p + key.len - 8)};

	r.bad = reader_u8(&r) != VERSION;
	record.when_ns = reader_le64(&r);
	record.node = reader_le32(&r);
	read_text(&r, record.caller, sizeof record.caller);
	read_text(&r, record.command, sizeof record.command);
	read_text(&r, record.failure, sizeof record.failure);
	return reader_done(&r) ? w->each(w->arg, &record) : VS_ERR_CORRUPT_VALUE;
}

enum vs_err command_history_each(struct keyspace *ks, uint64_t count, command_record_fn each,
				 void *arg)
{
	struct walk w = {each, arg};
	struct key prefix, first;
	uint64_t all;
	const enum vs_err err = read_count(ks, &first, &all);

	if (err)
		return err;
	key_text(&prefix, KEY_SYSTEM, bytes_text(RECORD_KEYS));
	record_key(&first, all > count ? all - count + 1 : 0);
	return keyspace_walk(ks, &prefix, &first, visit, &w);
}
