#include "tools/supervise/continuity.h"

#include "tools/supervise/supervised.h"

#include <sys/stat.h>

#define STEP_MS 1000u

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

bool continuity_accepts_log(struct store *s)
{
	struct store_stats stats;

	if (!supervised_resumes())
		return true;
	store_stats(s, &stats);
	return stats.applied_index >= supervised_memory()->index;
}

uint32_t continuity_step(void *store, bool timed_out)
{
	struct supervision *shared = supervised_memory();
	struct store_stats stats;
	uint64_t index;

	(void)timed_out;
	store_stats(store, &stats);
	index = stats.applied_index < stats.synced_index ? stats.applied_index : stats.synced_index;
	if (index > shared->index)
		shared->index = index;
	return STEP_MS;
}
