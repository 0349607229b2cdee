/* Creating and deleting snapshots. */
#include "tools/csi/controller_int.h"
#include "tools/csi/name_lock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SECOND_NS 1000000000u

void controller_describe_snapshot(struct provisioned *p, struct snapshot_message *out)
{
	*out = (struct snapshot_message){CSI__SNAPSHOT_ENTRY__INIT, CSI__SNAPSHOT__INIT,
					 CSI__TIMESTAMP__INIT};
	out->entry.snapshot = &out->snapshot;
	out->snapshot.snapshot_id = p->id;
	out->snapshot.source_volume_id = p->volume;
	out->snapshot.size_bytes = (int64_t)p->size_bytes;
	out->snapshot.ready_to_use = true;
	out->snapshot.creation_time = &out->time;
	out->time.seconds = (int64_t)(p->created_ns / SECOND_NS);
	out->time.nanos = (int32_t)(p->created_ns % SECOND_NS);
}

/* In CSI a name is unique among the snapshots of all volumes. */
static enum grpc_code create_unique(struct grpc_call *call, const char *volume, const char *name,
				    struct provisioned *out)
{
	struct provisioned_list same;
	enum grpc_code code = provisioner_list_snapshots(call->arg, "", name, &same, call->why);
	size_t own = 0;

	while (own < same.count && strcmp(same.items[own].volume, volume) != 0)
		own++;
	if (!code && same.count && own == same.count)
		code = grpc_fail(call->why, GRPC_ALREADY_EXISTS,
				 "the name is taken by the snapshot %s", same.items[0].id);
	free(same.items);
	return code ? code : provisioner_create_snapshot(call->arg, volume, name, out, call->why);
}

/* The @ keeps the lock apart from that of a volume. */
static enum grpc_code lock_snapshot(struct name_lock *lock, char key[NAMES_MAX + 1],
				    const char *name, char *why)
{
	snprintf(key, NAMES_MAX + 1, "@%s", name);
	return name_lock_take(lock, key, NAME_LOCK_WAIT_MS, why);
}

enum grpc_code controller_create_snapshot(struct grpc_call *call, const void *request)
{
	const Csi__CreateSnapshotRequest *r = request;
	char name[NAMES_MAX], key[NAMES_MAX + 1];
	struct snapshot_message response;
	struct provisioned snapshot;
	struct name_lock lock;
	enum grpc_code code = names_from_request(r->name, name, call->why);

	if (!code)
		code = names_check_volume_id(r->source_volume_id, call->why);
	for (size_t i = 0; !code && i < r->n_parameters; i++)
		if (!bytes_starts(bytes_text(r->parameters[i]->key),
				  bytes_text(CONTROLLER_FOREIGN_PARAMETER)))
			code = grpc_fail(call->why, GRPC_INVALID_ARGUMENT,
					 "unknown parameter '%.128s': a snapshot has none",
					 r->parameters[i]->key);
	if (code || (code = lock_snapshot(&lock, key, name, call->why)))
		return code;
	code = create_unique(call, r->source_volume_id, name, &snapshot);
	name_lock_release(&lock);
	if (code)
		return code;
	controller_describe_snapshot(&snapshot, &response);
	return grpc_reply(call, &response.entry.base);
}

enum grpc_code controller_delete_snapshot(struct grpc_call *call, const void *request)
{
	const Csi__Id *r = request;
	char volume[NAMES_MAX], name[NAMES_MAX], key[NAMES_MAX + 1];
	struct name_lock lock;
	enum grpc_code code = names_split_snapshot_id(r->id, volume, name, call->why);

	if (!code && !(code = lock_snapshot(&lock, key, name, call->why))) {
		code = provisioner_delete_snapshot(call->arg, volume, name, call->why);
		name_lock_release(&lock);
	}
	return code == GRPC_NOT_FOUND ? GRPC_OK : code;
}
