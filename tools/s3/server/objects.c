#include "tools/s3/server/objects.h"

#include "engine/object/object_versions.h"

enum vs_err objects_load(struct actor *a, const char *name, const struct files_attr *dir,
			 struct objects *out)
{
	struct versioning versioning;
	const enum vs_err err =
		object_versioning_get(replica_keyspace(actor_replica(a)), dir->id, &versioning);

	if (!err)
		*out = (struct objects){versioning.state ? &objects_as_versions : &objects_in_tree,
					a, name, *dir, versioning};
	return err;
}

enum vs_err objects_put(struct objects *o, const struct change *c, struct sink *content,
			struct version *out)
{
	const enum vs_err err = o->ops->put(o, c, content, out);

	if (err != VS_ERR_PERM || !objects_are_files(o) || c->public_in ||
	    objects_load(o->actor, o->name, &o->dir, o) || objects_are_files(o))
		return err;
	return o->ops->put(o, c, content, out);
}
