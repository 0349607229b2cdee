#include "tools/control/serve_key.h"

#include "engine/store/volume_record.h"
#include "tools/s3/server/buckets.h"
#include "tools/s3/server/credential.h"

#include <stdio.h>

#define PAGE 8u
#define GROUPS_TEXT_MAX (11u * GROUPS_MAX + 1)

_Static_assert(PAGE *(CREDENTIAL_BUCKETS_MAX + CREDENTIAL_PREFIXES_MAX + GROUPS_TEXT_MAX + 512) <
		       ADMIN_PAYLOAD_MAX,
	       "a page fits a frame");

/* False: it is missing or too long. */
static bool text_field(struct bytes request, const char *name, char *out, size_t cap)
{
	struct admin_field f;

	return !admin_find(request, name, ADMIN_TEXT, &f) &&
	       (size_t)snprintf(out, cap, "%s", f.text) < cap;
}

static bool id_field(struct bytes request, const char *name, uint32_t *out)
{
	struct admin_field f;

	if (admin_find(request, name, ADMIN_NUMBER, &f) || f.number >= UINT32_MAX)
		return false;
	*out = (uint32_t)f.number;
	return true;
}

static bool take_prefixes_and_groups(struct bytes request, struct credential *key)
{
	char list[GROUPS_TEXT_MAX];
	uint64_t gid;

	if (!text_field(request, "prefixes", key->prefixes, sizeof key->prefixes) ||
	    !text_field(request, "groups", list, sizeof list))
		return false;
	for (const char *at = list; *at; at += *at == ' ')
		if (!text_take_number(&at, UINT32_MAX - 1, &gid) ||
		    !groups_add(&key->groups, (uint32_t)gid))
			return false;
	return true;
}

static void put_key(const struct credential *key, struct writer *w)
{
	struct text groups = {0};

	for (uint32_t n = 0; n < key->groups.count; n++)
		text_printf(&groups, "%s%u", n ? " " : "", key->groups.gid[n]);
	admin_put_text(w, "access_key", key->id);
	admin_put_number(w, "uid", key->uid);
	admin_put_number(w, "gid", key->gid);
	admin_put_number(w, "umask", key->umask);
	admin_put_number(w, "read_only", key->read_only);
	admin_put_number(w, "created_s", key->created_s);
	admin_put_text(w, "buckets", key->buckets);
	admin_put_text(w, "volume", key->volume ? key->buckets : "");
	admin_put_text(w, "prefixes", key->prefixes);
	admin_put_text(w, "groups", text_string(&groups));
	admin_put_text(w, "name", key->name);
	text_fini(&groups);
}

static void put_reach(struct fs *fs, const struct credential *key, const char *field,
		      uint32_t access, struct writer *w)
{
	struct text names = {0};

	buckets_list_reach(fs, key, access, &names);
	admin_put_text(w, field, text_string(&names));
	text_fini(&names);
}

enum key_origin { KEY_GENERATED, KEY_IMPORTED, KEY_REPLACING };
enum key_outcome { KEY_KEPT, KEY_ADDED, KEY_REPLACED };

static enum vs_err VS_MUST_USE store_key(struct keyspace *keys, struct credential *key,
					 enum key_origin origin, enum key_outcome *outcome)
{
	enum vs_err err = VS_ERR_NOENT;

	*outcome = KEY_REPLACED;
	if (origin == KEY_REPLACING)
		err = credential_find_same(keys, key, false) ? VS_ERR_EXIST
							     : credential_replace(keys, key);
	if (err == VS_ERR_NOENT) {
		*outcome = KEY_ADDED;
		err = credential_create(keys, key);
	}
	if (err != VS_ERR_EXIST || !credential_find_same(keys, key, origin == KEY_GENERATED))
		return err;
	*outcome = KEY_KEPT;
	return VS_OK;
}

static enum vs_err VS_MUST_USE add_key(struct replica *replica, struct credential *key,
				       enum key_origin origin, enum key_outcome *outcome, char *why)
{
	struct credential other;
	const enum vs_err err = store_key(replica_keyspace(replica), key, origin, outcome);

	if (err == VS_ERR_TOOBIG)
		snprintf(why, ADMIN_WHY_MAX,
			 "the buckets, prefixes and groups of a key may take about 4 KiB in all");
	if (err == VS_ERR_EXIST && !credential_find(replica_keyspace(replica), key->id, &other) &&
	    strcmp(other.name, key->name) != 0)
		snprintf(why, ADMIN_WHY_MAX, "key %s already exists with this access key",
			 other.name);
	else if (err == VS_ERR_EXIST)
		snprintf(
			why, ADMIN_WHY_MAX,
			"key %s already exists, with other arguments; see veristore-admin key list",
			key->name);
	return err ? err : replica_sync(replica, replica_last_index(replica));
}

/* Confine the key to the volume that the request names, if it names one. */
static enum vs_err VS_MUST_USE take_volume(struct replica *replica, struct bytes request,
					   struct credential *key, char *why)
{
	struct admin_field name;
	struct volume v;
	enum vs_err err;

	if (admin_find(request, "volume", ADMIN_TEXT, &name))
		return VS_OK;
	err = volume_find(replica_keyspace(replica), name.text, &v);
	if (!err && v.state != VOLUME_READY)
		err = VS_ERR_NOENT;
	if (err == VS_ERR_NOENT)
		snprintf(why, ADMIN_WHY_MAX,
			 "no volume has the name %.300s; see veristore-admin volume list",
			 name.text);
	if (err)
		return err;
	key->volume = v.id;
	snprintf(key->buckets, sizeof key->buckets, "%s", v.name);
	return VS_OK;
}

enum vs_err serve_key_create(void *arg, struct bytes request, const struct vs_progress *progress,
			     struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct credential key = {.umask = CREDENTIAL_UMASK};
	const bool imports = text_field(request, "access_key", key.id, sizeof key.id);
	enum key_outcome outcome = KEY_KEPT;
	uint32_t read_only, replaces = 0;
	enum vs_err err;

	if (!text_field(request, "name", key.name, sizeof key.name) ||
	    !text_field(request, "buckets", key.buckets, sizeof key.buckets) ||
	    !id_field(request, "uid", &key.uid) || !id_field(request, "gid", &key.gid) ||
	    !id_field(request, "read_only", &read_only) ||
	    !take_prefixes_and_groups(request, &key) ||
	    (imports && !text_field(request, "secret_key", key.secret, sizeof key.secret)))
		return VS_ERR_INVAL;
	key.read_only = read_only;
	(void)id_field(request, "umask", &key.umask);
	(void)id_field(request, "replace", &replaces);
	err = take_volume(c->replica, request, &key, why);
	if (!err && !imports)
		err = credential_generate(&key);
	if (!err)
		err = add_key(c->replica, &key,
			      !imports   ? KEY_GENERATED
			      : replaces ? KEY_REPLACING
					 : KEY_IMPORTED,
			      &outcome, why);
	if (err)
		return err;
	put_key(&key, w);
	put_reach(c->fs, &key, "reads", VFS_MAY_SEARCH, w);
	put_reach(c->fs, &key, "writes", VFS_MAY_SEARCH | VFS_MAY_WRITE, w);
	admin_put_number(w, "changed", outcome != KEY_KEPT);
	if (outcome == KEY_REPLACED && replica_back_up_access(c->replica, progress))
		admin_put_number(w, "backup_failed", 1);
	if (outcome == KEY_ADDED && !imports)
		admin_put_text(w, "secret_key", key.secret);
	return VS_OK;
}

static enum vs_err put_listed_key(struct keyspace *keys, const struct credential *key,
				  struct writer *w)
{
	struct volume v = {.state = VOLUME_READY};
	const enum vs_err err = key->volume ? volume_get(keys, key->volume, &v) : VS_OK;

	if (err && err != VS_ERR_NOENT)
		return err;
	if (err || v.state != VOLUME_READY)
		admin_put_number(w, "volume_deleted", 1);
	put_key(key, w);
	return VS_OK;
}

enum vs_err serve_key_list(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct credential key;
	enum vs_err err =
		text_field(request, "after", key.name, sizeof key.name) ? VS_OK : VS_ERR_INVAL;

	(void)progress;
	(void)why;
	for (uint32_t n = 0; n < PAGE && !err; n++)
		if (!(err = credential_next(replica_keyspace(c->replica), key.name, &key)))
			err = put_listed_key(replica_keyspace(c->replica), &key, w);
	admin_put_number(w, "more", !err);
	return err == VS_ERR_END ? VS_OK : err;
}

/* If name is the access key of a key, replace it by that key's name.  It must not mean two keys. */
static enum vs_err VS_MUST_USE resolve_name(struct keyspace *keys,
					    char name[CREDENTIAL_TEXT_MAX + 1], char *why)
{
	struct credential key, other = {.name = ""};
	enum vs_err err = credential_find(keys, name, &key);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	while (!err && strcmp(other.name, name) < 0)
		err = credential_next(keys, other.name, &other);
	if (err && err != VS_ERR_END)
		return err;
	if (!err && !strcmp(other.name, name) && strcmp(key.name, name) != 0) {
		snprintf(why, ADMIN_WHY_MAX,
			 "%s is the name of one key and the access key of another; give %s for the "
			 "first, or %s for the second",
			 name, other.id, key.name);
		return VS_ERR_INVAL;
	}
	memcpy(name, key.name, sizeof key.name);
	return VS_OK;
}

enum vs_err serve_key_delete(void *arg, struct bytes request, const struct vs_progress *progress,
			     struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	char name[CREDENTIAL_TEXT_MAX + 1];
	enum vs_err err;

	if (!text_field(request, "name", name, sizeof name))
		return VS_ERR_INVAL;
	err = resolve_name(replica_keyspace(c->replica), name, why);
	if (!err)
		err = credential_delete(replica_keyspace(c->replica), name);
	admin_put_text(w, "name", name);
	if (err == VS_ERR_NOENT)
		snprintf(why, ADMIN_WHY_MAX,
			 "no key has the name or access key %s; see veristore-admin key list",
			 name);
	if (!err)
		err = replica_sync(c->replica, replica_last_index(c->replica));
	if (!err && replica_back_up_access(c->replica, progress))
		admin_put_number(w, "backup_failed", 1);
	return err;
}
