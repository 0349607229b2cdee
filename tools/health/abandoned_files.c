#include "tools/health/abandoned_files.h"

#include "engine/object/object_recover.h"
#include "engine/object/object_session.h"
#include "fs/record/types.h"
#include "tools/control/wire/admin_proto.h"

#include <stdio.h>

#define PATHS_MAX 10u

struct listing {
	struct keyspace *ks;
	struct writer *w;
	uint32_t paths_max, count;
};

/* The value of a 'P' key begins with the file's directory. */
static enum vs_err put_if_abandoned(void *arg, struct bytes key, struct bytes value)
{
	char field[ADMIN_NAME_MAX], path[FS_PATH_TEXT_MAX];
	struct listing *l = arg;
	struct key k;

	key_set(&k, key);
	if (value.len >= 8 && !object_find_abandoned(l->ks, &k) && ++l->count <= l->paths_max) {
		object_describe_file(l->ks, get_be64(k.b + 9), get_le64(value.p), path,
				     sizeof path);
		snprintf(field, sizeof field, "abandoned_path%u", l->count);
		admin_put_text(l->w, field, path);
	}
	return VS_OK;
}

void abandoned_files_put(struct keyspace *ks, bool with_names, struct writer *w)
{
	struct listing l = {ks, w, with_names ? PATHS_MAX : 0, 0};
	struct key prefix;

	key_kind(&prefix, KEY_PENDING);
	if (!keyspace_walk(ks, &prefix, &prefix, put_if_abandoned, &l))
		admin_put_number(w, "abandoned_files", l.count);
}
