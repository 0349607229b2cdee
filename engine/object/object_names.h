/*
 * object_names: which files a damaged chunk belongs to.
 *
 * Thread rule: thread-safe; reads the whole tree, so it is for the rare case.
 */
#ifndef VS_ENGINE_OBJECT_NAMES_H
#define VS_ENGINE_OBJECT_NAMES_H

#include "engine/object/object.h"
#include "engine/store/store.h"

struct object_chunk {
	uint64_t index;
	uint32_t data_off;
};

/* For qsort and bsearch; the order is that of their keys. */
int object_chunk_compare(const void *a, const void *b);

/*
 * Call each for every name of every object that has data (or an extended
 * attribute) in one of chunks[0..count), which is sorted in place.  path is from
 * the root, without a slash before it; an object without a name is "(object N)".
 * The live names come first, then ".snapshots/NAME/PATH" for every snapshot.
 * pin NULL: the present state.  VS_ERR_CORRUPT_PAGE, _IO_READ, _NOMEM.
 */
enum vs_err VS_MUST_USE object_names(struct store *s, const struct store_pin *pin,
				     struct object_chunk *chunks, uint32_t count,
				     void (*each)(void *arg, const char *path), void *arg);

/* The path of an entry, cut in front when it is longer than cap.  Errors as above. */
enum vs_err VS_MUST_USE object_path_of(struct store *s, const struct store_pin *pin,
				       uint64_t bucket, struct bytes name, char *path, size_t cap);

#endif
