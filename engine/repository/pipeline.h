/*
 * pipeline: work on the parts of a repository in several threads, with the results in order.
 *
 * The jobs under way hold at most 32 MiB of content (P8), and as much again while it is encoded.
 *
 * Thread rule: one thread per object.  `run` is called on other threads, and `take` on that one.
 */
#ifndef VS_ENGINE_PIPELINE_H
#define VS_ENGINE_PIPELINE_H

#include "engine/repository/repository.h"

struct part_job {
	struct manifest_part part;
	struct blob content; /* the pipeline frees it */
	size_t bytes;        /* of memory that it needs */
	uint64_t tag;        /* for the callbacks */
	enum vs_err outcome; /* likewise */
};

/* `run` gets a copy of the repository, whose inventory it must not change. */
typedef enum vs_err pipeline_fn(void *arg, struct repository *r, struct part_job *job);
struct pipeline;

/* take may be NULL.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE pipeline_open(struct repository *r, pipeline_fn *run, pipeline_fn *take,
				      void *arg, struct pipeline **out);
/* Takes earlier jobs until there is space.  Their errors, after which only closing remains. */
enum vs_err VS_MUST_USE pipeline_add(struct pipeline *p, struct part_job job);
/* Take the remaining jobs, or abandon them after an error.  The first error.  p may be NULL. */
enum vs_err VS_MUST_USE pipeline_close(struct pipeline *p, enum vs_err err);

#endif
