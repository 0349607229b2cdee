#include "tools/supervise/continuity.h"

#include "tools/supervise/supervised.h"

#include <sys/stat.h>

bool continuity_accepts_directory(const char *path, bool is_new)
{
	struct supervision *shared = supervised_memory();
	struct stat st;

	if (!shared)
		return true;
	if (stat(path, &st))
		return false;
	if (is_new || !supervised_resumes()) {
		shared->source_device = st.st_dev;
		shared->source_inode = st.st_ino;
	}
	return shared->source_device == st.st_dev && shared->source_inode == st.st_ino;
}

struct history_mark *continuity_begin(struct env *env, bool is_member)
{
	static struct history_mark unsupervised;
	struct history_mark *mark =
		supervised_memory() ? &supervised_memory()->history : &unsupervised;
	uint64_t nonce;

	if (!supervised_memory() && !is_member)
		return NULL;
	mark->is_kept = !supervised_resumes();
	if (mark->is_kept && !is_member) {
		env->ops->random(env, &nonce, sizeof nonce);
		mark->run = nonce | 1;
	}
	return mark;
}
