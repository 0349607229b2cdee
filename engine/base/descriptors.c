#include "engine/base/descriptors.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/resource.h>
#include <unistd.h>

#define RESERVE_MAX 1024

static int current_limit(void)
{
	struct rlimit limit;

	return getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur > INT_MAX ? INT_MAX
									    : (int)limit.rlim_cur;
}

static int reserve_of(int limit)
{
	return limit / 2 < RESERVE_MAX ? limit / 2 : RESERVE_MAX;
}

bool descriptors_admit(enum descriptor_user user, int open_fd)
{
	const int limit = current_limit();
	const int lowest_free = fcntl(open_fd, F_DUPFD_CLOEXEC, 0);

	if (lowest_free < 0)
		return false;
	close(lowest_free);
	return lowest_free < limit - reserve_of(limit) * (int)user / 8;
}

uint32_t descriptors_per_store(void)
{
	return (uint32_t)reserve_of(current_limit()) / 4;
}
