/* Lists, page by page.  A token names the last id of its page, so deletions do not shift pages. */
#include "tools/csi/controller_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TOKEN_PREFIX "after:"

struct page {
	struct provisioned *items;
	size_t count;
	char next_token[sizeof TOKEN_PREFIX + 2 * NAMES_MAX];
};

static enum grpc_code check_paging(int32_t max_entries, const char *token, char *why)
{
	if (max_entries < 0)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "max_entries is negative");
	if (*token && !bytes_starts(bytes_text(token), bytes_text(TOKEN_PREFIX)))
		return grpc_fail(why, GRPC_ABORTED, "invalid starting token '%.128s'", token);
	return GRPC_OK;
}

static struct page page_of(const struct provisioned_list *list, int32_t max_entries,
			   const char *token)
{
	struct page p = {list->items, list->count, ""};

	while (*token && p.count && strcmp(p.items->id, token + strlen(TOKEN_PREFIX)) <= 0) {
		p.items++;
		p.count--;
	}
	if (max_entries && p.count > (size_t)max_entries) {
		p.count = (size_t)max_entries;
		snprintf(p.next_token, sizeof p.next_token, TOKEN_PREFIX "%s",
			 p.items[p.count - 1].id);
	}
	return p;
}

static enum grpc_code reply_volumes(struct grpc_call *call, struct page p)
{
	Csi__ListVolumesResponse response = CSI__LIST_VOLUMES_RESPONSE__INIT;
	struct volume_message {
		Csi__VolumeEntry entry;
		Csi__Volume volume;
	} *m = calloc(p.count + 1, sizeof *m);
	enum grpc_code code;

	response.entries = calloc(p.count + 1, sizeof *response.entries);
	response.n_entries = p.count;
	response.next_token = p.next_token;
	for (size_t i = 0; m && response.entries && i < p.count; i++) {
		m[i] = (struct volume_message){CSI__VOLUME_ENTRY__INIT, CSI__VOLUME__INIT};
		m[i].volume.volume_id = p.items[i].id;
		m[i].volume.capacity_bytes = (int64_t)p.items[i].size_bytes;
		m[i].entry.volume = &m[i].volume;
		response.entries[i] = &m[i].entry;
	}
	code = m && response.entries ? grpc_reply(call, &response.base) : grpc_no_memory(call->why);
	free(response.entries);
	free(m);
	return code;
}

enum grpc_code controller_list_volumes(struct grpc_call *call, const void *request)
{
	const Csi__ListVolumesRequest *r = request;
	struct provisioned_list list = {0};
	enum grpc_code code = check_paging(r->max_entries, r->starting_token, call->why);

	if (!code)
		code = provisioner_list_volumes(call->arg, &list, call->why);
	if (!code)
		code = reply_volumes(call, page_of(&list, r->max_entries, r->starting_token));
	free(list.items);
	return code;
}

static enum grpc_code reply_snapshots(struct grpc_call *call, struct page p)
{
	Csi__ListSnapshotsResponse response = CSI__LIST_SNAPSHOTS_RESPONSE__INIT;
	struct snapshot_message *m = calloc(p.count + 1, sizeof *m);
	enum grpc_code code;

	response.entries = calloc(p.count + 1, sizeof *response.entries);
	response.n_entries = p.count;
	response.next_token = p.next_token;
	for (size_t i = 0; m && response.entries && i < p.count; i++) {
		controller_describe_snapshot(&p.items[i], &m[i]);
		response.entries[i] = &m[i].entry;
	}
	code = m && response.entries ? grpc_reply(call, &response.base) : grpc_no_memory(call->why);
	free(response.entries);
	free(m);
	return code;
}

enum grpc_code controller_list_snapshots(struct grpc_call *call, const void *request)
{
	const Csi__ListSnapshotsRequest *r = request;
	const char *source = r->source_volume_id;
	char volume[NAMES_MAX] = "", name[NAMES_MAX] = "";
	struct provisioned_list list = {0};
	enum grpc_code code = check_paging(r->max_entries, r->starting_token, call->why);

	if (code)
		return code;
	/* Filters that nothing can match give the empty list. */
	if ((*source && names_check_volume_id(source, call->why)) ||
	    (*r->snapshot_id && (names_split_snapshot_id(r->snapshot_id, volume, name, call->why) ||
				 (*source && strcmp(source, volume) != 0))))
		return GRPC_OK;
	code = provisioner_list_snapshots(call->arg, *source ? source : volume, name, &list,
					  call->why);
	if (!code)
		code = reply_snapshots(call, page_of(&list, r->max_entries, r->starting_token));
	free(list.items);
	return code;
}
