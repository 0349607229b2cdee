#include "engine/base/quota.h"

#define TRIAL_FILE "veristore.quota.new"
#define TRIAL_PAUSE_NS UINT64_C(1000000000)
#define WATCH_PAUSE_NS UINT64_C(20000000000)
#define WATCH_BYTES (256u << 10)

void quota_note_refusal(struct quota *q, uint64_t bytes)
{
	struct env_space disk;

	if (bytes > q->refused_bytes && !q->env->ops->space(q->env, &disk) &&
	    disk.free_bytes / 2 >= bytes)
		q->refused_bytes = bytes;
}

static enum vs_err try_allocation(struct env *env, uint64_t bytes)
{
	struct env_file *f;
	enum vs_err err = env->ops->open(env, TRIAL_FILE, ENV_WRITE | ENV_CREATE, &f);

	if (err)
		return err;
	(void)!env->ops->unlink(env, TRIAL_FILE);
	err = env->ops->allocate(f, 0, bytes);
	(void)!env->ops->truncate(f, 0);
	env->ops->close(f);
	return err;
}

void quota_watch(struct quota *q)
{
	q->tried_ns = q->env->ops->now_mono_ns(q->env);
	q->is_watched = true;
}

static bool takes_due_trial(struct quota *q, uint64_t pause_ns)
{
	uint64_t tried_ns = q->tried_ns;

	return tried_ns != UINT64_MAX && q->env->ops->now_mono_ns(q->env) >= tried_ns + pause_ns &&
	       atomic_compare_exchange_strong(&q->tried_ns, &tried_ns, UINT64_MAX);
}

bool quota_is_reached(struct quota *q)
{
	uint64_t bytes = q->refused_bytes;

	if ((bytes || q->is_watched) &&
	    takes_due_trial(q, bytes ? TRIAL_PAUSE_NS : WATCH_PAUSE_NS)) {
		const enum vs_err err = try_allocation(q->env, bytes ? bytes : WATCH_BYTES);

		if (!err)
			atomic_compare_exchange_strong(&q->refused_bytes, &bytes, 0);
		else if (err == VS_ERR_NOSPC && !bytes)
			quota_note_refusal(q, WATCH_BYTES);
		q->tried_ns = q->env->ops->now_mono_ns(q->env);
	}
	return q->refused_bytes != 0;
}
