#include "fs/fuse/kernel.h"

#include "fs/coherence/cache.h"
#include "fs/coherence/notify.h"
#include "fs/fuse/follower.h"

#include <errno.h>
#include <linux/capability.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DROP_SOON_NS 100000000
#define SLEEP_TRIES 100u
#define SLEEP_POLL_US 50u
#define LINE_LEN 128u

/* --- callers --- */

/* The text after `field` in a file of the thread in /proc, in line; NULL: unknown. */
static const char *proc_field(uint32_t caller, const char *file, const char *field,
			      char line[LINE_LEN])
{
	const char *value = NULL;
	FILE *f;

	snprintf(line, LINE_LEN, "/proc/%u/%s", caller, file);
	f = fopen(line, "re");
	if (!f)
		return NULL;
	while (!value && fgets(line, LINE_LEN, f))
		if (!strncmp(line, field, strlen(field)))
			value = line + strlen(field);
	fclose(f);
	return value;
}

/* The kernel turns a fatal signal into SIGKILL for each thread. */
bool kernel_is_killing(uint32_t caller)
{
	char line[LINE_LEN];
	const char *mask = proc_field(caller, "status", "SigPnd:\t", line);

	return mask && (strtoull(mask, NULL, 16) >> (SIGKILL - 1) & 1);
}

bool kernel_is_unprivileged(uint32_t caller, uint32_t uid)
{
	char line[LINE_LEN];
	const char *ids = proc_field(caller, "status", "Uid:", line), *caps;
	const char *fsuid = ids ? strrchr(ids, '\t') : NULL;

	if (!fsuid || strtoul(fsuid, NULL, 10) != uid)
		return false;
	caps = proc_field(caller, "status", "CapEff:\t", line);
	return caps && !(strtoull(caps, NULL, 16) & (1u << CAP_FOWNER | 1u << CAP_CHOWN));
}

/* The kernel names the system call once the thread sleeps, a moment after it has sent a request. */
static long system_call(uint32_t caller, uint32_t tries)
{
	while (tries--) {
		char line[LINE_LEN];
		const char *call = proc_field(caller, "syscall", "", line);

		if (!call || *call != 'r') /* "running" */
			return call ? strtol(call, NULL, 10) : -1;
		usleep(SLEEP_POLL_US);
	}
	return -1;
}

bool kernel_is_seeking(uint32_t caller)
{
	return system_call(caller, SLEEP_TRIES) == SYS_lseek;
}

/* A caller that was preempted before it could sleep is waited for much longer here. */
bool kernel_is_renaming(uint32_t caller)
{
	long call = system_call(caller, 200 * SLEEP_TRIES);

#ifdef SYS_rename
	if (call == SYS_rename)
		return true;
#endif
	return call == SYS_renameat || call == SYS_renameat2;
}

/* From a reply to the end of its unlink or rename, a thread is running or in state D. */
static bool has_returned(void *arg, uint32_t caller)
{
	char line[LINE_LEN];
	const char *state = proc_field(caller, "status", "State:\t", line);

	(void)arg;
	if (!state)
		return kill((pid_t)caller, 0) && errno == ESRCH;
	return *state != 'R' && *state != 'D';
}

/* --- notifications; an error means that the kernel has nothing to forget --- */

static bool drop_attributes(void *arg, uint64_t id)
{
	const struct fuse_glue *g = arg;

	return fuse_lowlevel_notify_inval_inode(g->se, id, -1, 0) != -ENOENT;
}

static void drop_inode(void *arg, uint64_t id)
{
	const struct fuse_glue *g = arg;

	(void)fuse_lowlevel_notify_inval_inode(g->se, id, 0, 0);
}

static void drop_entry(void *arg, uint64_t dir, struct bytes name)
{
	const struct fuse_glue *g = arg;
	char text[KEY_NAME_MAX + 1];

	memcpy(text, name.p, name.len);
	text[name.len] = 0;
	(void)fuse_lowlevel_notify_inval_entry(g->se, dir, text, name.len);
}

static void store_last_byte(struct fuse_glue *g, fuse_ino_t node, uint64_t size, uint8_t byte)
{
	struct fuse_bufvec last = FUSE_BUFVEC_INIT(1);

	last.buf[0].mem = &byte;
	(void)fuse_lowlevel_notify_store(g->se, node, (off_t)size - 1, &last, 0);
}

static void drop_view(void *arg, const struct view_update *u)
{
	struct fuse_glue *g = arg;
	fuse_ino_t node = fuse_node_of(u->id, u->view);
	/* Beyond the limit the kernel drops the pages itself, when it sees the new attributes. */
	bool pages = atomic_fetch_add(&g->page_drops, 1) < g->page_drops_max && u->pages;

	if (pages || !u->in_reply)
		(void)fuse_lowlevel_notify_inval_inode(g->se, node, pages ? 0 : -1, 0);
	/* That voids the size in the replies under way.  Only a store can raise it then. */
	if (pages && u->size) {
		store_last_byte(g, node, u->size, u->last_byte);
		(void)fuse_lowlevel_notify_inval_inode(g->se, node, (off_t)u->size - 1, 1);
	}
	atomic_fetch_sub(&g->page_drops, 1);
}

static _Thread_local bool serves_queue;

void kernel_serves_queue(void)
{
	serves_queue = true;
}

/* Count a notification that waits for a page.  False: do without it. */
static bool begin_wait(struct fuse_glue *g)
{
	return atomic_fetch_add(&g->page_drops, 1) < g->page_drops_max && !serves_queue;
}

static bool raise_size(void *arg, uint64_t id, uint32_t view, uint64_t size, uint8_t last_byte)
{
	struct fuse_glue *g = arg;
	bool allowed = begin_wait(g);

	if (allowed)
		store_last_byte(g, fuse_node_of(id, view), size, last_byte);
	atomic_fetch_sub(&g->page_drops, 1);
	return allowed;
}

struct drop {
	struct fuse_glue *glue;
	fuse_ino_t node;
	off_t off, len;
};

static void *drop_main(void *arg)
{
	struct drop d = *(struct drop *)arg;

	free(arg);
	(void)fuse_lowlevel_notify_inval_inode(d.glue->se, d.node, d.off, d.len);
	atomic_fetch_sub(&d.glue->drop_threads, 1);
	return NULL;
}

/* A cached write keeps a page locked that it did not find, and does not say so. */
static bool drop_soon(struct fuse_glue *g, fuse_ino_t node, off_t off, off_t len)
{
	struct drop *d = malloc(sizeof *d);
	struct timespec until;
	pthread_t thread;

	if (!d)
		return false;
	*d = (struct drop){g, node, off, len};
	atomic_fetch_add(&g->drop_threads, 1);
	if (pthread_create(&thread, NULL, drop_main, d)) {
		atomic_fetch_sub(&g->drop_threads, 1);
		free(d);
		return false;
	}
	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += (until.tv_nsec + DROP_SOON_NS) / 1000000000;
	until.tv_nsec = (until.tv_nsec + DROP_SOON_NS) % 1000000000;
	if (!pthread_timedjoin_np(thread, NULL, &until))
		return true;
	pthread_detach(thread);
	return false;
}

static bool drop_pages(void *arg, uint64_t id, uint32_t view, uint64_t off, uint64_t len, bool soon)
{
	struct fuse_glue *g = arg;
	bool allowed;

	if (soon)
		return drop_soon(g, fuse_node_of(id, view), (off_t)off, (off_t)len);
	allowed = begin_wait(g);
	if (allowed)
		(void)fuse_lowlevel_notify_inval_inode(g->se, fuse_node_of(id, view), (off_t)off,
						       (off_t)len);
	atomic_fetch_sub(&g->page_drops, 1);
	return allowed;
}

static void follow(void *arg, uint64_t id, uint64_t dir, struct bytes name)
{
	const struct fuse_glue *g = arg;

	if (g->follower && drop_attributes(arg, id))
		follower_add(g->follower, id, dir, name);
}

void kernel_attach(struct fuse_glue *g)
{
	vfs_set_notify(g->fs, &(struct vfs_notify){.inode = drop_inode,
						   .entry = drop_entry,
						   .view = drop_view,
						   .size = raise_size,
						   .pages = drop_pages,
						   .moved = follow,
						   .arg = g});
	cache_set_kernel(g->fs, &(struct grant_kernel){drop_attributes, has_returned, g});
}

void kernel_detach(struct fuse_glue *g)
{
	vfs_set_notify(g->fs, NULL);
	while (atomic_load(&g->drop_threads))
		usleep(SLEEP_POLL_US);
	cache_set_kernel(g->fs, NULL);
}
