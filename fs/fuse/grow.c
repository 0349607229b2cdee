#include "fs/fuse/grow.h"

#include "engine/base/timeouts.h"
#include "fs/coherence/view_size.h"
#include "fs/fuse/own_call.h"

#include <linux/fuse.h>
#include <unistd.h>

#define CALLS_MAX 100u /* a notification or a write makes the kernel ignore a reply */
#define RETRY_US 50u
#define NAME_MS 200u   /* for a lookup, whose directory the caller may have locked */
#define CLEAR_MS 1000u /* bounded, because the call may wait for the request that waits for it */

struct growth {
	struct own_call call;
	_Atomic bool has_size;
	uint64_t began_ns;
	bool may_lock_names; /* the caller may have locked a directory */
};

/* The kernel sets the size before it drops its pages, for which the caller need not wait. */
static bool is_done(void *arg)
{
	struct growth *g = arg;
	const uint64_t size = own_call_size(&g->call);

	g->has_size = size != UINT64_MAX && size >= g->call.file.size;
	return g->has_size || !g->call.is_wanted;
}

static void ask_for_size(struct own_call *c)
{
	for (uint32_t n = 0; !is_done(c) && n < CALLS_MAX; n++) {
		usleep(n * RETRY_US);
		own_call_make_until(c, &(struct vs_cancel){is_done, c});
	}
}

static bool has_waited_enough(void *arg)
{
	const struct growth *g = arg;

	return (opstats_now_ns() - g->began_ns) / 1000000 >=
	       (g->call.needs_name && g->may_lock_names ? NAME_MS : TIMEOUT_FAILOVER_MS);
}

static bool is_through_descriptor(const struct rawreq *raw)
{
	return raw->handle || raw->opcode == FUSE_READ || raw->opcode == FUSE_SETLK ||
	       raw->opcode == FUSE_SETLKW;
}

bool grow_kernel_size(const struct fuse_glue *g, const struct vfs_attr *a)
{
	struct growth *growth =
		own_call_new(sizeof *growth, OWN_CALL_GROW, g, a, fuse_ops_request()->caller);
	bool has_size;

	if (!growth)
		return false;
	growth->began_ns = opstats_now_ns();
	growth->may_lock_names = !is_through_descriptor(fuse_ops_request());
	(void)own_call_run(&growth->call, ask_for_size,
			   &(struct vs_cancel){has_waited_enough, growth});
	growth->call.is_wanted = false;
	has_size = growth->has_size;
	own_call_put(&growth->call);
	return has_size;
}

void grow_await(uint64_t id)
{
	for (uint32_t ms = 0; ms < CLEAR_MS && own_call_is_in_kernel(OWN_CALL_GROW, id); ms++)
		usleep(1000);
}

bool grow_has_sent(const struct rawreq *raw)
{
	return own_call_is_made_by(raw->caller, OWN_CALL_GROW);
}

enum vs_err grow_getattr(fuse_req_t req, uint64_t id, struct vfs_attr *a)
{
	const struct rawreq *raw = fuse_ops_request();
	const enum vs_err err = raw->mount_point
					? vfs_getattr(fuse_fs_of(req), id, a)
					: view_grown_size(fuse_fs_of(req), id, raw->view, a);
	struct own_call *c =
		err && err != VS_ERR_BUSY ? own_call_of(raw->caller, OWN_CALL_GROW) : NULL;

	if (c) {
		c->is_wanted = false;
		own_call_put(c);
	}
	a->volatile_ = true; /* it has passed no barrier */
	return err;
}
