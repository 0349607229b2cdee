/* env_mem_int: the state that the files of the simulated environment share. */
#ifndef VS_TESTS_ENV_MEM_INT_H
#define VS_TESTS_ENV_MEM_INT_H

#include "engine/base/thread.h"
#include "tests/lib/env_mem.h"
#include "tests/lib/mem_disk.h"

struct env_mem {
	struct env env;
	struct mutex lock;
	struct disk disk;
	struct rnd rnd;      /* faults */
	struct rnd user_rnd; /* what the store sees; faults do not shift it */
	uint64_t life;       /* crashes so far; handles of an earlier life are dead */
	uint64_t now_ns;
	uint64_t looked_ns;     /* the system's time when now_ns was right */
	_Atomic int64_t skew_s; /* of the wall clock */
	uint32_t speed;         /* in percent of the system's clock */
	uint64_t capacity;
	uint64_t shared_blocks; /* see env_mem_share_blocks */
	uint64_t copies;        /* see env_mem_mark_copied */
	uint64_t io_count, fail_k;
	enum env_mem_fail fail;
	int mask;
	bool off, locked;
	struct env_mem_stats stats;
	void (*sync_hook)(void *arg, const char *name);
	void *sync_arg;
	env_mem_write_fn write_hook;
	void *write_arg;
};

#endif
