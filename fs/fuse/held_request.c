#include "fs/fuse/held_request.h"

#include "fs/coherence/notify.h"
#include "fs/fuse/async_call.h"
#include "fs/fuse/journal.h"
#include "fs/record/capability.h"
#include "fs/record/delegation.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdlib.h>

/* Each request counts as its bytes and the used part of a stack. */
#define BYTES_MAX (64u << 20)
#define STACK_BYTES (64u << 10)
#define RETRIES 256u
#define OPERANDS 2u

/* The objects of a request beside its own that are delegated to other mounts; or 0. */
struct operands {
	uint64_t id[OPERANDS];
};

/* A system call that the kernel is beginning again. */
struct retry {
	_Atomic uint32_t caller; /* 0: there is none */
	struct operands awaits;
};

struct held_requests {
	const struct fuse_glue *glue;
	_Atomic size_t bytes;
	struct mutex mutex;
	struct retry retries[RETRIES]; /* by caller */
};

struct held_request {
	struct held_requests *all;
	struct rawreq raw;
	struct operands awaits;
	bool is_retry;
	uint64_t since_ns;
	size_t len;
	uint64_t bytes[];
};

struct held_requests *held_requests_new(const struct fuse_glue *glue)
{
	struct held_requests *all = calloc(1, sizeof *all);

	if (all) {
		all->glue = glue;
		mutex_init(&all->mutex);
	}
	return all;
}

void held_requests_free(struct held_requests *all)
{
	if (!all)
		return;
	while (all->bytes)
		fs_sleep(1);
	mutex_fini(&all->mutex);
	free(all);
}

/* --- what a request waits for --- */

static bool locks_directory(const struct rawreq *raw)
{
	return raw->opcode == FUSE_UNLINK || raw->opcode == FUSE_RMDIR ||
	       raw->opcode == FUSE_RENAME || raw->opcode == FUSE_RENAME2 ||
	       raw->opcode == FUSE_LINK;
}

/* Others wait for a write-back.  Without a leader, the search itself could wait. */
static bool can_meet_holder(struct fs *fs, const struct rawreq *raw)
{
	return !raw->writes_back && raw->opcode != FUSE_FORGET && !snapdir_owns(raw->inode) &&
	       fs_has_leader(fs);
}

static uint64_t find(struct fs *fs, uint64_t dir, const char *name)
{
	struct object_entry e;

	return object_lookup(fs->keys, dir, bytes_text(name), &e) ? 0 : e.object;
}

static struct operands foreign_operands(const struct fuse_glue *g, const struct rawreq *raw,
					const struct fuse_buf *b)
{
	const char *arg = rawreq_name(b->mem);
	struct operands o = {{0}};
	uint64_t node; /* the first field of fuse_link_in, fuse_rename_in and fuse_rename2_in */

	if (raw->opcode == FUSE_LINK) {
		memcpy(&node, arg, sizeof node);
		o.id[0] = rawreq_object_of(g->root, node);
	} else if (raw->opcode == FUSE_RENAME || raw->opcode == FUSE_RENAME2) {
		memcpy(&node, arg, sizeof node);
		arg += raw->opcode == FUSE_RENAME ? sizeof(struct fuse_rename_in)
						  : sizeof(struct fuse_rename2_in);
		o.id[0] = find(g->fs, raw->inode, arg);
		o.id[1] = find(g->fs, rawreq_object_of(g->root, node), arg + strlen(arg) + 1);
	} else if (raw->opcode == FUSE_LOOKUP || locks_directory(raw)) {
		o.id[0] = find(g->fs, raw->inode, arg);
	}
	for (uint32_t n = 0; n < OPERANDS; n++)
		o.id[n] = delegation_is_foreign(g->fs, o.id[n]) ? o.id[n] : 0;
	return o;
}

static bool is_held_elsewhere(struct fs *fs, uint64_t id)
{
	return id && (delegation_is_foreign(fs, id) ||
		      capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHTS_OF_USERS));
}

/* --- beginning a call again --- */

/* False: the slot is in use. */
static bool begin_retry(struct held_requests *all, uint32_t caller, struct operands awaits)
{
	struct retry *r = &all->retries[caller % RETRIES];
	bool is_free;

	mutex_lock(&all->mutex);
	is_free = !r->caller;
	if (is_free) {
		r->awaits = awaits;
		r->caller = caller;
	}
	mutex_unlock(&all->mutex);
	return is_free;
}

/* False: the caller repeats no call. */
static bool end_retry(struct held_requests *all, uint32_t caller, struct operands *awaits)
{
	struct retry *r = &all->retries[caller % RETRIES];

	if (!caller || r->caller != caller)
		return false;
	mutex_lock(&all->mutex);
	*awaits = r->awaits;
	r->caller = 0;
	mutex_unlock(&all->mutex);
	return true;
}

/* Returns an errno, or 0 if the request is to be served. */
static int await_operands(const struct held_request *r)
{
	struct fs *fs = r->all->glue->fs;
	const bool may_retry = locks_directory(&r->raw) && !r->is_retry && r->raw.caller &&
			       !journal_is_repeated(r->raw.unique);
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; n < OPERANDS && !err; n++) {
		if (r->is_retry) {
			err = delegation_recall(fs, r->awaits.id[n]);
		} else if (may_retry && delegation_is_withheld(fs, r->awaits.id[n]) &&
			   begin_retry(r->all, r->raw.caller, r->awaits)) {
			notify_attributes(fs, r->raw.inode);
			return ESTALE;
		}
	}
	return err ? vs_err_errno(err) : 0;
}

/* --- serving --- */

static bool serve_apart(const void *arg)
{
	struct held_request *r = *(struct held_request *const *)arg;
	struct held_requests *all = r->all;
	const size_t bytes = STACK_BYTES + r->len;
	int error;

	fuse_ops_begin(&r->raw, r->since_ns);
	error = await_operands(r);
	if (error)
		fuse_reply_raw(all->glue, &r->raw, error);
	else
		fuse_ops_serve(all->glue, &(struct fuse_buf){.mem = r->bytes, .size = r->len});
	fuse_ops_end(all->glue->fs);
	fs_leave(all->glue->fs);
	free(r);
	all->bytes -= bytes;
	return true;
}

/* False: there is no thread for it. */
static bool set_apart(const struct held_request *head, const struct fuse_buf *b)
{
	struct held_requests *all = head->all;
	const size_t bytes = STACK_BYTES + b->size;
	struct held_request *r = atomic_fetch_add(&all->bytes, bytes) + bytes <= BYTES_MAX
					 ? malloc(sizeof *r + b->size)
					 : NULL;

	if (r && fs_enter(all->glue->fs)) {
		*r = *head;
		r->since_ns = fuse_ops_defer().began_ns;
		r->len = b->size;
		memcpy(r->bytes, b->mem, b->size);
		if (async_call_run(serve_apart, &r, sizeof(struct held_request *), 0) !=
		    ASYNC_CALL_NOT_RUN)
			return true;
		fuse_ops_begin(&r->raw, r->since_ns);
		fs_leave(all->glue->fs);
	}
	free(r);
	all->bytes -= bytes;
	return false;
}

void held_requests_serve(struct held_requests *all, const struct rawreq *raw,
			 const struct fuse_buf *b, bool may_wait)
{
	struct held_request r = {.all = all, .raw = *raw};
	bool is_held = false;

	if (raw->opcode == FUSE_GETATTR || locks_directory(raw))
		is_held = r.is_retry = end_retry(all, raw->caller, &r.awaits);
	if (!is_held && (!may_wait || locks_directory(raw)) &&
	    can_meet_holder(all->glue->fs, raw)) {
		r.awaits = foreign_operands(all->glue, raw, b);
		is_held = r.awaits.id[0] || r.awaits.id[1] ||
			  (!may_wait && is_held_elsewhere(all->glue->fs, raw->inode));
	}
	if (!is_held || !set_apart(&r, b))
		fuse_ops_serve(all->glue, b);
}
