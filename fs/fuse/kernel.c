#include "fs/fuse/kernel.h"

#include "fs/vfs/cache.h"

#include <errno.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

/* Dropping pages waits for READs, so most threads must stay free to answer those. */
#define PAGE_DROPS_MAX 32u
#define LINE_LEN 128u

/* --- callers --- */

/* The text after `field` in the thread's status file, in line; NULL: unknown. */
static const char *status_field(uint32_t caller, const char *field, char line[LINE_LEN])
{
	const char *value = NULL;
	FILE *f;

	snprintf(line, LINE_LEN, "/proc/%u/status", caller);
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
	const char *mask = status_field(caller, "SigPnd:\t", line);

	return mask && (strtoull(mask, NULL, 16) >> (SIGKILL - 1) & 1);
}

bool kernel_is_unprivileged(uint32_t caller, uint32_t uid)
{
	char line[LINE_LEN];
	const char *ids = status_field(caller, "Uid:", line), *caps;
	const char *fsuid = ids ? strrchr(ids, '\t') : NULL;

	if (!fsuid || strtoul(fsuid, NULL, 10) != uid)
		return false;
	caps = status_field(caller, "CapEff:\t", line);
	return caps && !(strtoull(caps, NULL, 16) & (1u << CAP_FOWNER | 1u << CAP_CHOWN));
}

/* From a reply to the end of its unlink or rename, a thread is running or in state D. */
static bool has_returned(void *arg, uint32_t caller)
{
	char line[LINE_LEN];
	const char *state = status_field(caller, "State:\t", line);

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

static void drop_view(void *arg, const struct view_update *u)
{
	struct fuse_glue *g = arg;
	struct fuse_bufvec last = FUSE_BUFVEC_INIT(1);
	fuse_ino_t node = fuse_node_of(u->id, u->view);
	uint8_t byte = u->last_byte;
	/* Beyond the limit the kernel drops the pages itself, when it sees the new attributes. */
	bool pages = atomic_fetch_add(&g->page_drops, 1) < PAGE_DROPS_MAX && u->pages;

	if (pages || !u->in_reply)
		(void)fuse_lowlevel_notify_inval_inode(g->se, node, pages ? 0 : -1, 0);
	/* That voids the size in the replies under way.  Only a store can raise it then. */
	if (pages && u->size) {
		last.buf[0].mem = &byte;
		(void)fuse_lowlevel_notify_store(g->se, node, (off_t)u->size - 1, &last, 0);
		(void)fuse_lowlevel_notify_inval_inode(g->se, node, (off_t)u->size - 1, 1);
	}
	atomic_fetch_sub(&g->page_drops, 1);
}

void kernel_attach(struct fuse_glue *g)
{
	vfs_set_notify(g->fs, &(struct vfs_notify){.inode = drop_inode,
						   .entry = drop_entry,
						   .view = drop_view,
						   .arg = g});
	cache_set_kernel(g->fs, &(struct grant_kernel){drop_attributes, has_returned, g});
}

void kernel_detach(struct fuse_glue *g)
{
	vfs_set_notify(g->fs, NULL);
	cache_set_kernel(g->fs, NULL);
}
