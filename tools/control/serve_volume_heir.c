#include "tools/control/serve_volume_heir.h"

#include "engine/volume/volume_heir.h"
#include "engine/volume/volume_view.h"
#include "tools/s3/server/credential.h"

#include <stdio.h>

static enum vs_err move_keys(struct keyspace *ks, uint64_t former_id, const struct volume *heir)
{
	struct credential key = {.name = ""};
	enum vs_err err;

	while (!(err = credential_next(ks, key.name, &key)))
		if (key.volume == former_id && !strcmp(key.buckets, heir->name) &&
		    (err = credential_move(ks, &key, heir->id)))
			break;
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err serve_volume_inherit(void *arg, struct bytes request,
				 const struct vs_progress *progress, struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct keyspace *ks = store_keyspace(c->store);
	const bool has_level = replica_feature_level(c->replica) >= VOLUME_HEIR_LEVEL;
	struct admin_field name, former;
	struct volume heir, old;
	uint64_t last;
	enum vs_err err;

	(void)progress;
	if (admin_find(request, "name", ADMIN_TEXT, &name) ||
	    admin_find(request, "former", ADMIN_NUMBER, &former) ||
	    strlen(name.text) > VOLUME_NAME_MAX || !volume_tag_id(former.number))
		return VS_ERR_INVAL;
	admin_put_number(w, "done", has_level);
	last = former.number;
	err = c->read_only ? VS_ERR_ROFS : volume_find(ks, name.text, &heir);
	if (!err)
		err = volume_heir_follow(ks, &last);
	if (err || !has_level || last == volume_tag(heir.id, heir.created_ns))
		return err;
	if (!volume_get(ks, volume_tag_id(last), &old) &&
	    volume_tag(old.id, old.created_ns) == last) {
		snprintf(why, ADMIN_WHY_MAX, "the volume %s still has that tenant", old.name);
		return VS_ERR_EXIST;
	}
	err = move_keys(ks, volume_tag_id(last), &heir);
	if (!err)
		err = volume_heir_record(ks, last, volume_tag(heir.id, heir.created_ns));
	return err ? err : keyspace_sync(ks, store_last_index(c->store));
}
