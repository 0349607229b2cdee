/* record_int: the private state of fs/record. */
#ifndef VS_FS_RECORD_INT_H
#define VS_FS_RECORD_INT_H

#include "fs/record/record.h"
#include "fs/state/ledger.h"

#define DIR_HINTS 16384u
#define KEPT_COPIES 61u

/* A complete copy without a name (committed_copy.c).  Files share it, and take no lock. */
struct kept_copy {
	_Atomic uint64_t content, until_ms;
	_Atomic uint64_t check; /* ties the content to the version that it was copied from */
};

#define QUOTA_SLOTS 251u

/* What quota.c remembers.  Volumes that share a slot measure more often. */
struct quota_slot {
	_Atomic uint64_t dirty_bytes; /* of all those volumes */
	_Atomic uint64_t stuck_bytes; /* a usage that has outlasted a wait for removed files */
	/* The last measurement, under quota_mutex. */
	uint64_t volume, epoch, end_ms;
	uint64_t budget; /* bytes that may be written without another */
	bool is_ample;
};

struct records {
	struct delegations *delegations;      /* NULL on a single node */
	_Atomic uint64_t dir_hint[DIR_HINTS]; /* aside.c */
	struct kept_copy kept_copy[KEPT_COPIES];
	_Atomic int64_t space_budget; /* space.c: may be written without a look */
	_Atomic int64_t short_bytes;  /* asked for since space is short; negative: it is not */
	_Atomic uint64_t space_budget_end_ms; /* and until when */
	_Atomic bool space_is_ample;
	_Atomic uint64_t stuck_bytes;  /* of replica_returning_bytes: they have outlasted a wait */
	_Atomic bool is_withheld_long; /* see await_release */
	_Atomic uint64_t expiring;     /* the entry of /.recovered that was reported last */
	struct ledger_losses losses;   /* unreported.c, without a supervisor */
	/* quota.c */
	struct mutex quota_mutex;
	struct quota_slot quota[QUOTA_SLOTS];
	_Atomic uint64_t quota_epoch; /* rises when measurements become outdated */
	/* atime.c */
	_Atomic(enum vfs_atime) file_atime, dir_atime;
	_Atomic uint32_t atimes; /* inodes with an access time to be written */
};

#endif
