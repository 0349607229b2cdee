/*
 * mount: a file system under a mount point: the FUSE session, its threads, and
 * its orderly end.
 *
 * What it is: the only file besides fuse_ops.c that knows libfuse.  It mounts,
 * answers INIT itself (the kernel then gets flags that libfuse before 3.17
 * forgets), reads requests in a pool of threads that run each to its end,
 * raises the readahead of the mount, and unmounts.
 *
 * What it is not: it does not daemonize, catch signals or log.  The daemon
 * forks before it opens the store (threads do not survive a fork) and reports
 * to its parent from `ready`; a thread of its own (sigwait) calls mount_stop.
 * SIGPIPE is to be ignored by the daemon.  SIGUSR2 is used to wake the threads
 * of a session that ends, and SIGURG those that are no longer needed.
 *
 * Thread rule: mount_stop from any thread (not from a signal handler), any
 * number of times, between mount_new and mount_free; the rest by one thread.
 */
#ifndef VS_FS_MOUNT_H
#define VS_FS_MOUNT_H

#include "fs/fs.h"
#include "fs/resume/resume.h"

#include <stddef.h>

struct mount;

struct mount_config {
	struct fs *fs;          /* outlives the mount */
	uint64_t root;          /* the directory that it shows (subdir.h); 0: OBJECT_ROOT */
	const char *mountpoint; /* borrowed until mount_free */
	/*
	 * What libfuse and mount(8) understand ("allow_other,ro,fsname=..."), and not empty.
	 * default_permissions and subtype=veristore are added.  Borrowed during mount_new.
	 */
	char *options;
	bool debug;                /* libfuse logs each request */
	uint32_t threads;          /* at most; 0 = default (10) */
	uint32_t read_ahead_kib;   /* 0 = default (1024) */
	uint32_t timeout_ms;       /* a request waits so long for a paused file system (fs_pause) */
	bool idmap;                /* allow id-mapped mounts of it */
	struct inflight *inflight; /* under a supervisor; else NULL */
	int device; /* with fs_config.resumes: /dev/fuse, for which the in-flight table is open */
	/* Called once when the mount answers, or just before if it resumes. */
	void (*ready)(void *arg);
	/* The session is over, but requests may still run.  May be NULL, or called repeatedly. */
	void (*ending)(void *arg);
	void *arg;
};

/*
 * Mount.  On failure text (cap bytes) says why in one sentence.
 * VS_ERR_CONFIG: an option libfuse does not know; VS_ERR_IO_OPEN: no /dev/fuse
 * or the kernel refused; VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE mount_new(const struct mount_config *config, char *text, size_t cap,
				  struct mount **out);

/*
 * Serve until the file system is unmounted (by mount_stop, fusermount3 -u or
 * umount; after a lazy unmount, until its last user is gone).  VS_OK after an
 * unmount in order, VS_ERR_IO_READ when the device failed.
 */
enum vs_err VS_MUST_USE mount_run(struct mount *m);

/*
 * Write back what the kernel has dirty and unmount.  Users that still have
 * files open keep them for at most a second; then the connection ends.
 * Returns when mount_run is about to return.  Blocks.
 */
void mount_stop(struct mount *m);

/* Of the device number that its files have; 0 until it serves. */
uint32_t mount_minor(const struct mount *m);

/* --- the request that this thread serves --- */

/* Whether it is read-ahead for a process that has ended. */
bool caller_has_ended(void);
/* 0 if this thread may wait for the bucket; otherwise the age of its request (tier_queue.h). */
uint32_t caller_nonblock_ms(void);

/* --- under a supervisor --- */

int mount_device(const struct mount *m);
/* What mount_new has taken over. */
const struct resume_report *mount_resumed(const struct mount *m);
/*
 * Prepare for the next worker, from any thread.  On VS_OK the process has to exit; else the mount
 * goes on.  VS_ERR_TIMEOUT, _INTR, and the errors of a commit.
 */
enum vs_err VS_MUST_USE mount_suspend(struct mount *m, const struct vs_cancel *cancel);

/* Unmount if that did not happen yet and free.  mount_run has returned. */
void mount_free(struct mount *m);

#endif
