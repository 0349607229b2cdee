/*
 * play: make each call on a mount and on ext4, compare the replies, and write the trace.
 *
 * After the first difference, all functions that make calls do nothing.
 */
#ifndef VS_TORTURE_PLAY_H
#define VS_TORTURE_PLAY_H

#include "tests/torture/rig.h"
#include "tests/torture/worker.h"

#include <stdio.h>

enum { FINDING_MAX = 160 };

/* What turns.c knows about a descriptor and its mapping. */
struct handle {
	ino_t file; /* on ext4; 0 if the slot is neither open nor mapped */
	int flags;
	bool open, mapped;
	bool mapped_writable; /* since the open */
	bool stored;          /* to the mapping, since the open */
	bool beside_store;    /* its mount has stored to the file, and kept it open since */
	bool replacing;       /* has created or truncated the file, and not committed */
	bool misplaced;       /* its offset comes from an append */
	bool behind;          /* another mount may have committed since its open, lock or fstat */
	bool resized;         /* the same, and not only by stores */
	bool wrote, appended; /* its uncommitted changes are not only stores; include an append */
	bool range_locked;    /* since the open */
	int locked;           /* the call that took its latest lock; 0 after an unlock */
	bool changed;         /* it has uncommitted changes */
	int probe;            /* our own O_PATH descriptor of the file on ext4 */
};

struct play {
	struct rig *rig;
	FILE *trace;
	char name[32]; /* of the directory, the bucket and the snapshot */
	struct worker mount[PROCESSES], oracle[PROCESSES];
	struct handle handle[PROCESSES][SLOTS];
	struct {
		enum setting kind; /* 0: none */
		int daemon;
		uint64_t random;
	} fault;
	void (*during_call)(struct play *p); /* runs once, when the next call has been sent */
	bool has_snapshot;
	bool is_full;       /* ballast.h */
	bool hung;          /* a call has not returned, and the rig has been stopped */
	pid_t restarter;    /* a child that runs veristore-admin restart; or 0 */
	pid_t paused;       /* a holder that during_call resumes */
	bool worker_killed; /* the next one may not serve yet */
	uint32_t calls;
	char finding[FINDING_MAX]; /* the kind of difference, without details; empty if none */
};

/* Create the directories and the workers.  `number` differs for each play on a rig. */
void play_start(struct play *p, struct rig *rig, uint32_t number, FILE *trace);
/* Make the root of the tree the working directory. */
void play_enter(struct play *p, int process);
void play_stop(struct play *p);

/* True if the call has succeeded on both sides with the same result. */
bool play_call(struct play *p, const struct step *s);
/* Make up to MOUNTS calls at once.  The results must be those of ext4, in any order. */
void play_together(struct play *p, const struct step *steps, int count);
/* Make a call on one side, without comparing it. */
struct result play_mount(struct play *p, const struct step *s);
struct result play_oracle(struct play *p, const struct step *s);
/* Whether the last replies of a process are the same on both sides. */
bool play_agrees(const struct play *p, int process);

void play_note(struct play *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
void play_fail(struct play *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
