#include "tools/health/damaged_files.h"

#include "engine/object/object_names.h"
#include "tools/control/wire/admin_proto.h"

#include <stdio.h>

#define FIELDS_MAX 256u
#define REPLY_RESERVE 4096u /* bytes for the fields that follow */

static void add_path(void *arg, const char *path)
{
	struct damaged_files *d = arg;
	size_t len = strlen(path) + 1;

	if (len > sizeof d->paths - d->len) {
		d->unnamed++;
		return;
	}
	memcpy(d->paths + d->len, path, len);
	d->len += len;
}

void damaged_files_find(struct store *s, struct damaged_files *out)
{
	struct object_chunk chunks[STORE_DAMAGED_MAX];
	struct chunk_id ids[STORE_DAMAGED_MAX];
	uint32_t count = store_damaged_chunks(s, ids);
	struct store_pin *pin;

	out->len = out->unnamed = 0;
	/* On a full disk there may be no new checkpoint; the last one has most names. */
	if (!count || (store_pin(s, true, &pin) && store_pin(s, false, &pin)))
		return;
	for (uint32_t i = 0; i < count; i++)
		chunks[i] = (struct object_chunk){ids[i].index, ids[i].data_off};
	(void)!object_names(s, pin, chunks, count, add_path, out);
	store_unpin(s, pin);
}

/* Advance *number to the first field damaged_fileN that w does not have, and name it. */
static void next_key(const struct writer *w, uint32_t *number, char key[ADMIN_NAME_MAX])
{
	struct admin_field field;

	do
		snprintf(key, ADMIN_NAME_MAX, "damaged_file%u", ++*number);
	while (!admin_find(bytes_of(w->p, w->len), key, ADMIN_TEXT, &field));
}

void damaged_files_put(const struct damaged_files *d, struct writer *w)
{
	uint64_t unnamed = d->unnamed;
	uint32_t number = 0;

	for (const char *path = d->paths; path < d->paths + d->len; path += strlen(path) + 1) {
		char key[ADMIN_NAME_MAX];

		if (number >= FIELDS_MAX || w->cap - w->len < strlen(path) + REPLY_RESERVE) {
			unnamed++;
			continue;
		}
		next_key(w, &number, key);
		admin_put_text(w, key, path);
	}
	if (unnamed)
		admin_put_number(w, "unnamed_damaged_files", unnamed);
}
