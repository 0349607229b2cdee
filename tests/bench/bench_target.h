/*
 * bench_target: one thing a client can work on: a directory of the plain file
 * system, libfuse's pass-through over such a directory, or a VeriStore mount.
 *
 * A target owns work/NAME: "store" (what is below), "mnt" (the mount), "log"
 * (what the daemon said).
 *
 *   down --target_up--> up --target_stop--> stopped --target_start--> up
 *   any --target_down--> down (large files cut, directories moved to work/old-N)
 *
 * Nothing small is deleted between turns: ext4 passes over inodes that were
 * deleted in the last minutes, one by one, at each create, so that the next
 * variant would pay for the last one's cleaning.  Whoever made work removes it.
 *
 * Thread rule: one thread.  The calling process never opens anything in a
 * mount but asks statfs and stat while it comes up.
 */
#ifndef VS_TESTS_BENCH_TARGET_H
#define VS_TESTS_BENCH_TARGET_H

#include "tests/bench/bench_proc.h"

#define TARGET_WHY_MAX 256u

enum target_kind { TARGET_PLAIN, TARGET_PASS, TARGET_VERISTORE, TARGET_DRIVEN };

struct target {
	enum target_kind kind;
	char home[PROC_PATH_MAX];    /* work/NAME */
	char store[PROC_PATH_MAX];   /* files of the daemon */
	char dir[PROC_PATH_MAX];     /* where clients work */
	char log[PROC_PATH_MAX];     /* output of the daemon */
	char program[PROC_PATH_MAX]; /* of the daemon */
	const char *options;         /* -o for the daemon, "" for none; borrowed */
	const char *source;          /* mounted instead of store, or NULL; borrowed */
	bool no_mount;               /* the daemon only serves the network */
	int netns;                   /* network namespace of the daemon, borrowed; -1: our own */
	pid_t daemon;                /* 0: none */
	char why[TARGET_WHY_MAX];    /* one sentence after a failure */
};

/* Fill in; nothing is created.  False when a path is too long. */
bool target_init(struct target *t, enum target_kind kind, const char *work, const char *program,
		 const char *options);

/*
 * A file system that somebody else has mounted on top/name/mnt, with its servers' files in
 * top/name/store.  `driver VERB name` does the rest: `remount`, and `clear`, which leaves an empty
 * directory mnt/work.  Only target_up, target_cold and target_down apply.
 */
bool target_init_driven(struct target *t, const char *top, const char *name, const char *driver);

bool target_up(struct target *t);    /* target_make, then target_start */
bool target_start(struct target *t); /* over what is there: target_launch, target_ready */
bool target_stop(struct target *t);  /* unmount, wait for the daemon */
void target_kill(struct target *t);  /* kill -9; the mount stays, dead */
/* A remount with cold files below; the plain directory: cold files only. */
bool target_cold(struct target *t);
void target_down(struct target *t);

/* In steps, for daemons that need each other to come up. */
bool target_make(struct target *t);   /* fresh directories */
bool target_launch(struct target *t); /* the daemon, not waiting for it */
bool target_ready(struct target *t);  /* wait until its mount answers */

/*
 * Compile libfuse's example passthrough_ll from the documentation of
 * libfuse3-dev to out (PROC_PATH_MAX bytes): once beside this program, or in
 * work when that cannot be written.  False: why has one sentence.
 */
bool target_build_pass(const char *work, char *out, char why[TARGET_WHY_MAX]);

#endif
