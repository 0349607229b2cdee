/* repository_int: the requests that the files of the repository share.  As in repository.h. */
#ifndef VS_ENGINE_REPOSITORY_INT_H
#define VS_ENGINE_REPOSITORY_INT_H

#include "engine/repository/repository.h"

/* It is read back unless the server has verified it. */
enum vs_err VS_MUST_USE repository_put(struct repository *r, const char *name, struct bytes data);
enum vs_err VS_MUST_USE repository_remove(struct repository *r, const char *name);
/* Call manifest_fini after an error too. */
enum vs_err VS_MUST_USE repository_get_manifest(struct repository *r,
						const struct listed_backup *listed,
						struct manifest *out);
/* The verified content, which the caller frees. */
enum vs_err VS_MUST_USE repository_get_part(struct repository *r, uint64_t series,
					    const struct manifest_part *part, struct blob *out);

static inline size_t repository_parts_of(const struct range *r)
{
	return !r->size_kib ? 0 : r->flags & RANGE_THINNED ? 2 : 1;
}

#endif
