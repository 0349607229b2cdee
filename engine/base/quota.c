#include "engine/base/quota.h"

#define TRIAL_FILE "veristore.quota.new"
#define TRIAL_PAUSE_NS 1000000000u

void quota_note_refusal(struct quota *q, uint64_t bytes)
{
	struct env_space disk;

	if (bytes > q->refused_bytes && !q->env->ops->space(q->env, &disk) &&
	    disk.free_bytes / 2 >= bytes)
		q->refused_bytes = bytes;
}

static bool can_allocate(struct env *env, uint64_t bytes)
{
	struct env_file *f;
	enum vs_err err = env->ops->open(env, TRIAL_FILE, ENV_WRITE | ENV_CREATE, &f);

	if (err)
		return false;
	(void)!env->ops->unlink(env, TRIAL_FILE);
	err = env->ops->allocate(f, 0, bytes);
	(void)!env->ops->truncate(f, 0);
	env->ops->close(f);
	return !err;
}

bool quota_is_reached(struct quota *q)
{
	uint64_t bytes = q->refused_bytes, due_ns = q->trial_ns;

	if (bytes && q->env->ops->now_mono_ns(q->env) >= due_ns &&
	    atomic_compare_exchange_strong(&q->trial_ns, &due_ns, UINT64_MAX)) {
		if (can_allocate(q->env, bytes))
			atomic_compare_exchange_strong(&q->refused_bytes, &bytes, 0);
		q->trial_ns = q->env->ops->now_mono_ns(q->env) + TRIAL_PAUSE_NS;
	}
	return q->refused_bytes != 0;
}
