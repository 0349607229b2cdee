#include "fs/fuse/grow.h"

#include "engine/base/timeouts.h"
#include "fs/fuse/own_call.h"

#include <unistd.h>

#define CALLS_MAX 8u /* a notification or a write makes the kernel ignore a reply */
#define RETRY_US 500u

struct growth {
	struct own_call call;
	_Atomic bool has_size;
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

bool grow_kernel_size(const struct fuse_glue *g, const struct vfs_attr *a)
{
	uint64_t end_ns = opstats_now_ns() + TIMEOUT_FAILOVER_MS * UINT64_C(1000000);
	struct growth *growth =
		own_call_new(sizeof *growth, OWN_CALL_GROW, g, a, fuse_ops_request()->caller);
	bool has_size;

	if (!growth)
		return false;
	(void)own_call_run(&growth->call, ask_for_size,
			   &(struct vs_cancel){opstats_has_passed, &end_ns});
	growth->call.is_wanted = false;
	has_size = growth->has_size;
	own_call_put(&growth->call);
	return has_size;
}
