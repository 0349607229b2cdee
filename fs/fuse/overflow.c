#include "fs/fuse/overflow.h"

#include "engine/base/assert.h"
#include "engine/base/thread_pool.h"

#include <stdlib.h>
#include <sys/queue.h>

#define POLL_MS 2u
#define BYTES_MAX (8u << 20)

struct entry {
	STAILQ_ENTRY(entry) link;
	struct rawreq raw;
	uint64_t since_ns;
	size_t len;
	uint64_t bytes[];
};

struct overflow {
	const struct fuse_glue *glue;
	struct mutex mutex;
	struct cond changed;
	uint32_t serving; /* threads; not 0 while there are entries */
	size_t bytes;
	STAILQ_HEAD(entries, entry) entries;
};

struct overflow *overflow_new(const struct fuse_glue *glue)
{
	struct overflow *o = calloc(1, sizeof *o);

	if (!o)
		return NULL;
	o->glue = glue;
	mutex_init(&o->mutex);
	cond_init(&o->changed);
	STAILQ_INIT(&o->entries);
	return o;
}

void overflow_free(struct overflow *o)
{
	if (!o)
		return;
	vs_assert(!o->serving && STAILQ_EMPTY(&o->entries) && !o->bytes);
	cond_fini(&o->changed);
	mutex_fini(&o->mutex);
	free(o);
}

/* False: memory is short. */
static bool set_aside(struct overflow *o, const struct rawreq *raw, const struct fuse_buf *b)
	REQUIRES(o->mutex)
{
	struct entry *e = o->bytes < BYTES_MAX ? malloc(sizeof *e + b->size) : NULL;

	if (!e)
		return false;
	*e = (struct entry){.raw = *raw, .since_ns = fuse_ops_defer().began_ns, .len = b->size};
	memcpy(e->bytes, b->mem, b->size);
	o->bytes += sizeof *e + e->len;
	STAILQ_INSERT_TAIL(&o->entries, e, link);
	return true;
}

/* False: the request is set aside. */
static bool begin_serving(struct overflow *o, const struct rawreq *raw, const struct fuse_buf *b)
{
	bool is_aside = false;

	mutex_lock(&o->mutex);
	while (!is_aside && o->serving && o->serving + 1 >= o->glue->readers->count) {
		is_aside = backlog_awaits_marker(o->glue->backlog) && set_aside(o, raw, b);
		if (!is_aside)
			(void)cond_wait_ms(&o->changed, &o->mutex, POLL_MS);
	}
	o->serving += !is_aside;
	mutex_unlock(&o->mutex);
	return !is_aside;
}

/* NULL: this thread has ceased to serve. */
static struct entry *take_next(struct overflow *o)
{
	struct entry *e;

	mutex_lock(&o->mutex);
	e = STAILQ_FIRST(&o->entries);
	if (e) {
		STAILQ_REMOVE_HEAD(&o->entries, link);
		o->bytes -= sizeof *e + e->len;
	} else {
		o->serving--;
		cond_signal(&o->changed);
	}
	mutex_unlock(&o->mutex);
	return e;
}

void overflow_serve(struct overflow *o, struct gate *g, const struct rawreq *raw,
		    const struct fuse_buf *b)
{
	if (raw->writes_back || raw->interrupts) {
		gate_serve(g, raw, b);
		return;
	}
	if (!begin_serving(o, raw, b))
		return;
	gate_serve(g, raw, b);
	for (struct entry *e; (e = take_next(o)); free(e)) {
		fuse_ops_end(o->glue->fs);
		fuse_ops_begin(&e->raw, e->since_ns);
		gate_serve(g, &e->raw, &(struct fuse_buf){.mem = e->bytes, .size = e->len});
	}
}
