/* The system keys of a cluster, the records of its nodes, and what all cluster*.c files call. */
#include "consensus/cluster/cluster_int.h"

#include "engine/object/object.h"

#include <stdio.h>
#include <stdlib.h>

#define RECORD_LEN 40u

struct node *cluster_node(struct cluster *c)
{
	return atomic_load(&c->node);
}

void cluster_key(struct key *k, const char *name)
{
	key_text(k, KEY_SYSTEM, bytes_of(name, strlen(name)));
}

/* Duties go on when the disk is full (P7).  Ends t. */
enum vs_err cluster_propose(struct cluster *c, struct txn *t)
{
	struct txn_result r;
	enum vs_err err;

	t->use_reserve = true;
	err = store_propose(c->store, t, &r);
	txn_fini(t);
	return err;
}

uint32_t cluster_id_after(const struct key *prefix, const struct key *k)
{
	char id[16];

	snprintf(id, sizeof id, "%.*s", k->len - prefix->len, (const char *)k->b + prefix->len);
	return (uint32_t)strtoul(id, NULL, 10);
}

/* The cluster id alone is a hash of the founders' addresses, which a new cluster may reuse. */
enum vs_err cluster_history_id(struct store *s, uint64_t *out)
{
	uint8_t parts[16] = {0};
	struct object_raw raw;
	struct object root;
	struct key k;
	size_t len;
	enum vs_err err;

	cluster_key(&k, "cluster");
	err = store_get(s, &k, parts, 8, &len);
	if (!err)
		err = object_get(store_keyspace(s), OBJECT_ROOT, &raw, &root);
	if (err)
		return err;
	put_le64(parts + 8, (uint64_t)root.btime_ns);
	*out = checksum_xxh3(parts, sizeof parts) | 1;
	return VS_OK;
}

/* --- records of nodes --- */

static void record_key(struct key *k, uint32_t id)
{
	char name[32];

	snprintf(name, sizeof name, "node/%u", id);
	cluster_key(k, name);
}

static void record_encode(const struct node_record *r, uint8_t out[RECORD_LEN])
{
	put_le64(out, r->store_id);
	put_le64(out + 8, r->session);
	put_le64(out + 16, r->slots);
	put_le64(out + 24, r->old_session);
	put_le64(out + 32, r->old_slots);
}

enum vs_err cluster_record(struct cluster *c, uint32_t id, struct node_record *out)
{
	uint8_t v[RECORD_LEN];
	struct key k;
	size_t len;
	enum vs_err err;

	record_key(&k, id);
	err = store_get(c->store, &k, v, sizeof v, &len);
	if (err)
		return err;
	if (len != sizeof v)
		return VS_ERR_CORRUPT_VALUE;
	*out = (struct node_record){get_le64(v), get_le64(v + 8), get_le64(v + 16),
				    get_le64(v + 24), get_le64(v + 32)};
	return VS_OK;
}

uint32_t cluster_record_count(struct store *s)
{
	struct key prefix, k;
	uint32_t count = 0;

	cluster_key(&prefix, "node/");
	for (k = prefix; !object_first_key(store_keyspace(s), &prefix, &k); key_advance(&k))
		count++;
	return count;
}

void cluster_txn_if_record(struct txn *t, uint32_t id, const struct node_record *r)
{
	uint8_t v[RECORD_LEN];
	struct key k;

	record_key(&k, id);
	txn_init(t);
	if (r) {
		record_encode(r, v);
		txn_if_value(t, &k, bytes_of(v, sizeof v));
	} else {
		txn_if_absent(t, &k);
	}
}

void cluster_txn_put_record(struct txn *t, uint32_t id, const struct node_record *r)
{
	uint8_t v[RECORD_LEN];
	struct key k;

	record_key(&k, id);
	record_encode(r, v);
	txn_put(t, &k, bytes_of(v, sizeof v));
}

static void removed_key(struct key *k, uint32_t id)
{
	char name[32];

	snprintf(name, sizeof name, "removed/%u", id);
	cluster_key(k, name);
}

/* The key goes first: it means nothing for a member, and a node that is removed cannot write it. */
enum vs_err cluster_remove_member(struct cluster *c, uint32_t id)
{
	struct key k;
	struct txn t;
	enum vs_err err;

	removed_key(&k, id);
	txn_init(&t);
	txn_put(&t, &k, bytes_of(NULL, 0));
	err = cluster_propose(c, &t);
	return err ? err : node_member_remove(cluster_node(c), id);
}

bool cluster_was_removed(struct cluster *c, uint32_t id)
{
	struct node_record record;
	struct key k;

	/* Release 0.2.0 did not write the key. */
	removed_key(&k, id);
	return (!store_get(c->store, &k, (uint8_t[1]){0}, 0, &(size_t){0}) ||
		!cluster_record(c, id, &record)) &&
	       !node_knows(cluster_node(c), id);
}
