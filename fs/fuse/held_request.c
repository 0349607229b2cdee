#include "fs/fuse/held_request.h"

#include "fs/coherence/notify.h"
#include "fs/fuse/journal.h"
#include "fs/record/capability.h"
#include "fs/record/delegation.h"

#include <errno.h>
#include <linux/fuse.h>
#include <stdatomic.h>

/* Each request counts as its bytes and the used part of a stack. */
#define BYTES_MAX (64u << 20)
#define STACK_BYTES (64u << 10)

struct held_request {
	struct fuse_request request;
	struct held_requests *all;
	struct held_operands awaits;
	bool is_retry;
};

/* --- what a request waits for --- */

static bool locks_directory(const struct rawreq *raw)
{
	return raw->kind.effect == RAWREQ_RELINKS;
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

static bool is_held_elsewhere(struct fs *fs, uint64_t id)
{
	return id && (delegation_is_foreign(fs, id) ||
		      capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHTS_OF_USERS));
}

static struct held_operands foreign_operands(const struct fuse_glue *g, const struct rawreq *raw,
					     const char *arg)
{
	struct held_operands o = {{0}};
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
	/* A lookup takes the claim of its file, under which another request may wait for a holder.
	 */
	for (uint32_t n = 0; n < HELD_OPERANDS; n++)
		if (raw->opcode == FUSE_LOOKUP ? !is_held_elsewhere(g->fs, o.id[n])
					       : !delegation_is_foreign(g->fs, o.id[n]))
			o.id[n] = 0;
	return o;
}

/* --- beginning a call again --- */

/* False: the slot is in use. */
static bool begin_retry(struct held_requests *all, uint32_t caller, struct held_operands awaits)
{
	struct held_retry *r = &all->retries[caller % HELD_RETRIES];

	if (!atomic_compare_exchange_strong(&r->caller, &(uint32_t){0}, caller))
		return false;
	/* Only the caller's next request reads it, and that follows the reply to this one. */
	r->awaits = awaits;
	atomic_store(&r->caller, caller);
	return true;
}

/* False: the caller repeats no call. */
static bool end_retry(struct held_requests *all, uint32_t caller, struct held_operands *awaits)
{
	struct held_retry *r = &all->retries[caller % HELD_RETRIES];

	if (!caller || r->caller != caller)
		return false;
	*awaits = r->awaits;
	r->caller = 0;
	return true;
}

/* Returns an errno, or 0 if the request is to be served. */
static int await_operands(const struct held_request *r)
{
	const struct rawreq *raw = &r->request.raw;
	struct fs *fs = r->request.fs;
	const bool may_retry = locks_directory(raw) && !r->is_retry && raw->caller &&
			       !(r->request.slot && r->request.slot->is_repeated);
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; n < HELD_OPERANDS && !err; n++) {
		if (r->is_retry) {
			err = delegation_recall(fs, r->awaits.id[n]);
		} else if (may_retry && delegation_is_withheld(fs, r->awaits.id[n]) &&
			   begin_retry(r->all, raw->caller, r->awaits)) {
			notify_attributes(fs, raw->inode);
			return ESTALE;
		}
	}
	return err ? vs_err_errno(err) : 0;
}

/* --- serving --- */

static void serve_apart(void *item)
{
	struct held_request *h = item;
	const int error = await_operands(h);

	if (error)
		fuse_reply_raw(&h->request, error);
	else
		fuse_request_serve(&h->request);
	h->all->bytes -= STACK_BYTES + h->request.len;
}

/* False: there is no thread for it. */
static bool set_apart(struct fuse_request *r, const struct held_request *h)
{
	const size_t bytes = STACK_BYTES + r->len;

	if (atomic_fetch_add(&h->all->bytes, bytes) + bytes <= BYTES_MAX &&
	    fuse_request_set_apart(r, h, sizeof *h, serve_apart))
		return true;
	h->all->bytes -= bytes;
	return false;
}

void held_requests_serve(struct held_requests *all, struct fuse_request *r, bool may_wait)
{
	const struct rawreq *raw = &r->raw;
	struct held_request h = {.all = all};
	bool is_held = false;

	if (raw->opcode == FUSE_GETATTR || locks_directory(raw))
		is_held = h.is_retry = end_retry(all, raw->caller, &h.awaits);
	if (!is_held && (!may_wait || locks_directory(raw)) && can_meet_holder(r->fs, raw)) {
		h.awaits = foreign_operands(r->glue, raw, rawreq_name(r->bytes));
		is_held = h.awaits.id[0] || h.awaits.id[1] ||
			  (!may_wait && is_held_elsewhere(r->fs, raw->inode));
	}
	if (!is_held || !set_apart(r, &h))
		fuse_request_serve(r);
}
