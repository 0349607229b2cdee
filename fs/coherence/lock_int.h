/* lock_int: the owners of this mount that may have locks. */
#ifndef VS_FS_LOCK_INT_H
#define VS_FS_LOCK_INT_H

#include "fs/record/record.h"

#define BUCKETS 256u
#define OWN_FILES 64u

/* An owner that may have locks on an object, so that other closes cost nothing. */
struct holder {
	struct holder *next;
	const struct vfs_handle *handle; /* of its last request; may be NULL */
	uint64_t id, owner;
	int64_t since_ns; /* its first request */
	uint32_t pid;
	bool flock;
	bool write;       /* it has asked for a write lock */
	bool lost_before; /* an earlier handle lost its locks, and it has had no write lock since */
};

struct lock_table {
	struct mutex mutex;
	struct holder *bucket[BUCKETS];
	/* The last files that processes changed after they had lost a lock (lock_fence.c). */
	uint64_t own_file[OWN_FILES] GUARDED_BY(mutex);
	uint32_t own_count GUARDED_BY(mutex);
};

#endif
