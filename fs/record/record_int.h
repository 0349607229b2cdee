/* record_int: the private state of fs/record. */
#ifndef VS_FS_RECORD_INT_H
#define VS_FS_RECORD_INT_H

#include "fs/record/record.h"
#include "fs/state/ledger.h"

#define DIR_HINTS 16384u
#define COPIED_VERSIONS 61u

struct records {
	struct deferred *deferred;                /* NULL: no create is deferred */
	_Atomic uint64_t dir_hint[DIR_HINTS];     /* aside.c */
	_Atomic uint64_t copied[COPIED_VERSIONS]; /* committed_copy.c */
	_Atomic int64_t space_budget;             /* space.c: may be written without a look */
	_Atomic int64_t short_bytes; /* asked for since space is short; negative: it is not */
	_Atomic uint64_t space_budget_end_ms; /* and until when */
	_Atomic bool space_is_ample;
	_Atomic uint64_t expiring;   /* the entry of /.recovered that was reported last */
	struct ledger_losses losses; /* unreported.c, without a supervisor */
	/* atime.c */
	_Atomic(enum vfs_atime) file_atime, dir_atime;
	_Atomic uint32_t atimes; /* inodes with an access time to be written */
};

#endif
