#include "tools/control/serve_kv.h"

#include "tools/common/words.h"

#include <stdio.h>
#include <stdlib.h>

#define ROUNDS_MAX 1000
#define PAGE 100u         /* pairs in one answer */
#define COUNT_STEP 20000u /* keys counted before others have a turn */

_Static_assert(2 * PAGE + 8 <= ADMIN_FIELDS_MAX, "a page fits a frame");

/* --- requests --- */

static uint64_t number(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_NUMBER, &f) ? 0 : f.number;
}

static struct bytes value_of(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_BYTES, &f) ? bytes_of(NULL, 0) : f.bytes;
}

/* The key of a request, checked. */
static enum vs_err VS_MUST_USE key_of(struct bytes request, struct bytes *key, char *why)
{
	*key = value_of(request, "key");
	if (key->len && key->len <= KV_KEY_MAX)
		return VS_OK;
	snprintf(why, ADMIN_WHY_MAX, "invalid key: expected 1 to %u bytes, got %zu", KV_KEY_MAX,
		 key->len);
	return VS_ERR_INVAL;
}

static enum vs_err no_key(struct bytes key, char *why)
{
	FILE *f = fmemopen(why, ADMIN_WHY_MAX, "w");

	if (f) {
		fputs("no such key: ", f);
		words_write(f, key, true);
		fclose(f);
	}
	return VS_ERR_NOENT;
}

/* --- one key --- */

enum vs_err serve_kv_change(struct replica *r, struct bytes key, struct bytes value,
			    uint64_t *index)
{
	struct txn_result res = {0};
	unsigned rounds = 0;
	struct key k;
	struct txn t;
	enum vs_err err;

	key_text(&k, KEY_KV, key);
	txn_init(&t);
	do {
		txn_reset(&t);
		t.data = bytes_of(NULL, 0);
		t.use_reserve = !value.p;
		err = object_txn_value(replica_keyspace(r), &t, &k, value);
		if (!err)
			err = replica_propose(r, &t, &res);
	} while (err == VS_ERR_COND && ++rounds < ROUNDS_MAX);
	txn_fini(&t);
	if (!err)
		*index = res.index;
	return err;
}

static enum vs_err change(const struct admin_commands *c, struct bytes request, struct bytes key,
			  struct bytes value)
{
	uint64_t index = 0;
	enum vs_err err = serve_kv_change(c->replica, key, value, &index);

	if (!err && number(request, "sync"))
		err = replica_sync(c->replica, index);
	return err;
}

enum vs_err serve_kv_put(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *w, char *why)
{
	struct bytes key, value = value_of(request, "value");
	enum vs_err err = key_of(request, &key, why);

	(void)progress;
	(void)w;
	if (!err && value.len > KV_VALUE_MAX) {
		snprintf(why, ADMIN_WHY_MAX, "invalid value: expected at most %u bytes, got %zu",
			 KV_VALUE_MAX, value.len);
		err = VS_ERR_TOOBIG;
	}
	/* NULL would remove it */
	return err ? err : change(arg, request, key, value.p ? value : bytes_of("", 0));
}

enum vs_err serve_kv_get(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	uint8_t *buf = malloc(KV_VALUE_MAX);
	struct bytes key;
	struct key k;
	size_t len = 0;
	enum vs_err err = buf ? key_of(request, &key, why) : VS_ERR_NOMEM;

	(void)progress;
	if (!err) {
		key_text(&k, KEY_KV, key);
		err = object_value_get(store_keyspace(c->store), &k, buf, KV_VALUE_MAX, &len);
		if (err == VS_ERR_NOENT)
			err = no_key(key, why);
		if (!err && len > KV_VALUE_MAX) /* of a BENCH under way */
			err = VS_ERR_TOOBIG;
	}
	if (!err)
		admin_put_bytes(w, "value", bytes_of(buf, len));
	free(buf);
	return err;
}

enum vs_err serve_kv_del(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct bytes key;
	struct key k;
	uint8_t first;
	size_t len;
	enum vs_err err = key_of(request, &key, why);

	(void)progress;
	(void)w;
	if (err)
		return err;
	key_text(&k, KEY_KV, key);
	err = store_get(c->store, &k, &first, 1, &len);
	if (err == VS_ERR_NOENT)
		return no_key(key, why);
	return err ? err : change(c, request, key, bytes_of(NULL, 0));
}

enum vs_err serve_kv_flush(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *w, char *why)
{
	const struct admin_commands *c = arg;

	(void)request;
	(void)progress;
	(void)w;
	(void)why;
	return replica_sync(c->replica, store_last_index(c->store));
}

/* --- many keys --- */

struct page {
	struct key key[PAGE];
	struct key after; /* len 0: from the start */
	uint32_t count, max;
	bool more;
};

static bool take_key(void *arg, struct bytes key, struct bytes value)
{
	struct page *p = arg;

	(void)value;
	if (p->after.len && bytes_cmp(key, key_bytes(&p->after)) <= 0)
		return true;
	p->more = p->count == p->max;
	if (p->more || key.len > sizeof p->key[0].b)
		return !p->more;
	memcpy(p->key[p->count].b, key.p, key.len);
	p->key[p->count++].len = (uint16_t)key.len;
	return true;
}

/* Put the pairs into the answer as long as they fit; the rest is another page. */
static enum vs_err put_pairs(struct store *s, struct page *p, struct writer *w)
{
	uint8_t *buf = malloc(KV_VALUE_MAX);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t i = 0; i < p->count && !err; i++) {
		size_t len = 0;

		err = object_value_get(store_keyspace(s), &p->key[i], buf, KV_VALUE_MAX, &len);
		/* gone meanwhile, or of a BENCH under way */
		if (err == VS_ERR_NOENT || (!err && len > KV_VALUE_MAX)) {
			err = VS_OK;
			continue;
		}
		if (err || w->len + p->key[i].len + len + 128 > w->cap) {
			p->more = true;
			break;
		}
		admin_put_bytes(w, "key", bytes_of(p->key[i].b + 1, p->key[i].len - 1u));
		admin_put_bytes(w, "value", bytes_of(buf, len));
	}
	free(buf);
	return err;
}

enum vs_err serve_kv_scan(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct bytes prefix = value_of(request, "prefix"), after = value_of(request, "after");
	uint64_t limit = number(request, "limit");
	struct page *p;
	struct key k;
	enum vs_err err;

	(void)progress;
	if (prefix.len > KV_KEY_MAX || after.len > KV_KEY_MAX) {
		snprintf(why, ADMIN_WHY_MAX, "a key has at most %u bytes", KV_KEY_MAX);
		return VS_ERR_INVAL;
	}
	p = calloc(1, sizeof *p);
	if (!p)
		return VS_ERR_NOMEM;
	p->max = limit && limit < PAGE ? (uint32_t)limit : PAGE;
	key_text(&k, KEY_KV, prefix);
	if (after.len)
		key_text(&p->after, KEY_KV, after);
	err = store_scan(c->store, NULL, &k,
			 bytes_cmp(key_bytes(&p->after), key_bytes(&k)) > 0 ? &p->after : &k,
			 take_key, p);
	if (!err)
		err = put_pairs(c->store, p, w);
	admin_put_number(w, "more", p->more);
	free(p);
	return err;
}

struct counting {
	uint64_t keys;
	uint32_t step;
	struct key next;
	bool more;
};

static bool count_key(void *arg, struct bytes key, struct bytes value)
{
	struct counting *n = arg;

	(void)value;
	n->more = n->step == COUNT_STEP;
	if (n->more) {
		memcpy(n->next.b, key.p, key.len);
		n->next.len = (uint16_t)key.len;
		return false;
	}
	n->step++;
	n->keys++;
	return true;
}

enum vs_err serve_kv_size(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct counting n = {.more = true};
	struct key all;
	enum vs_err err = VS_OK;

	(void)request;
	(void)why;
	key_kind(&all, KEY_KV);
	n.next = all;
	while (!err && n.more) {
		struct key first = n.next;

		n.step = 0;
		n.more = false;
		err = store_scan(c->store, NULL, &all, &first, count_key, &n);
		if (!err && !progress->step(progress->arg, n.keys, 0))
			err = VS_ERR_INTR;
	}
	admin_put_number(w, "keys", n.keys);
	return err;
}
