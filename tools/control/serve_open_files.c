#include "tools/control/serve_open_files.h"

#include "engine/object/object_delegation.h"
#include "fs/record/delegation.h"

#include <stdio.h>

#define QUEUE_BATCHES 2u /* one in flight, and one that fills */
#define QUEUE_POLL_MS 5u
/* A holder that stores no further batch gives its delegations back in half this time. */
#define QUEUE_WAIT_NS (2 * DELEGATION_UNUSED_MS * UINT64_C(1000000))

static enum vs_err explain(enum vs_err err, const char *culprit, const char *silence, char *why)
{
	if (err == VS_ERR_BUSY && *culprit)
		snprintf(why, ADMIN_WHY_MAX, "%s %s", culprit, silence);
	else if (err && *culprit)
		snprintf(why, ADMIN_WHY_MAX, "%s cannot store its open files: %s", culprit,
			 vs_err_text(err));
	else if (err == VS_ERR_TIMEOUT)
		snprintf(why, ADMIN_WHY_MAX,
			 "the kernel is still writing a mapped file back; try again");
	return err;
}

enum vs_err serve_sync(void *arg, struct bytes request, const struct vs_progress *progress,
		       struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	char culprit[REPLICA_MOUNT_NAME_MAX];

	(void)request;
	(void)progress;
	(void)w;
	return explain(fs_sync_mounts(c->fs, culprit), culprit,
		       "does not answer, so its open files are not synced; if it is gone for good, "
		       "use client evict or member remove",
		       why);
}

enum vs_err serve_save_open_files(struct fs *fs, uint64_t volume, char *why)
{
	char culprit[REPLICA_MOUNT_NAME_MAX];

	return explain(
		fs_save_mounts(fs, volume, culprit), culprit,
		"does not answer, and may have unsaved stores to a mapped file; try again when "
		"it is back or absent, or use client evict",
		why);
}

enum vs_err serve_await_queues(struct replica *r)
{
	const uint64_t end_ns = replica_mono_ns(r) + QUEUE_WAIT_NS;
	struct keyspace *keys = replica_keyspace(r);
	struct delegation_holder first = {0}, now;
	enum vs_err err;

	while (!(err = delegation_next_holder(keys, first.session, &now)) && now.session &&
	       replica_mono_ns(r) < end_ns) {
		if (now.session != first.session || !first.batch)
			first = now;
		if (now.batch < first.batch + QUEUE_BATCHES)
			fs_sleep(QUEUE_POLL_MS);
		else if (now.session == UINT64_MAX)
			break;
		else
			first = (struct delegation_holder){.session = now.session + 1};
	}
	return err;
}
