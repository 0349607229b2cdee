/* The table of the controller's methods, and those for volumes. */
#include "tools/csi/controller.h"

#include "tools/common/human.h"
#include "tools/common/units.h"
#include "tools/control/serve_volume.h"
#include "tools/csi/capability.h"
#include "tools/csi/claims.h"
#include "tools/csi/controller_int.h"
#include "tools/csi/identity.h"
#include "tools/csi/name_lock.h"

#include <inttypes.h>
#include <string.h>

#define DEFAULT_SIZE_BYTES UNITS_GIB

enum {
	CREATE_DELETE_VOLUME = 1,
	LIST_VOLUMES = 3,
	GET_CAPACITY = 4,
	CREATE_DELETE_SNAPSHOT = 5,
	LIST_SNAPSHOTS = 6,
	CLONE_VOLUME = 7,
	EXPAND_VOLUME = 9,
	SINGLE_NODE_MULTI_WRITER = 13,
};

/* The sizes that a request accepts and a volume can have. */
struct size_range {
	uint64_t min_bytes, max_bytes;
};

struct wanted_volume {
	char name[NAMES_MAX];
	struct size_range range;
	uint64_t max_files;
	const char *source; /* empty: none */
	char claim[VOLUME_CLAIM_MAX];
};

static uint64_t clamp(uint64_t bytes, struct size_range range)
{
	return bytes < range.min_bytes   ? range.min_bytes
	       : bytes > range.max_bytes ? range.max_bytes
					 : bytes;
}

static enum grpc_code parse_range(const Csi__CapacityRange *r, struct size_range *out, char *why)
{
	const int64_t required = r ? r->required_bytes : 0, limit = r ? r->limit_bytes : 0;

	if (required < 0 || limit < 0 || (limit && limit < required))
		return grpc_fail(why, GRPC_INVALID_ARGUMENT,
				 "invalid capacity range: %" PRId64 " to %" PRId64 " bytes",
				 required, limit);
	*out = (struct size_range){VOLUME_SIZE_MIN, VOLUME_SIZE_MAX};
	if ((uint64_t)required > out->max_bytes || (limit && (uint64_t)limit < out->min_bytes))
		return grpc_fail(why, GRPC_OUT_OF_RANGE, "a volume has 1 MiB to 1 EiB");
	out->min_bytes = clamp((uint64_t)required, *out);
	if (limit)
		out->max_bytes = clamp((uint64_t)limit, *out);
	return GRPC_OK;
}

static enum grpc_code check_capabilities(Csi__VolumeCapability *const *list, size_t count,
					 enum grpc_code unsupported, char *why)
{
	enum grpc_code code = GRPC_OK;
	struct capability unused;

	if (!count)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the volume capabilities are missing");
	for (size_t i = 0; !code && i < count; i++)
		code = capability_parse(list[i], unsupported, &unused, why);
	return code;
}

static enum grpc_code parse_parameters(Csi__Pair *const *list, size_t count, uint64_t *max_files,
				       char *why)
{
	*max_files = UINT64_MAX;
	for (size_t i = 0; i < count; i++) {
		const Csi__Pair *p = list[i];

		if (bytes_starts(bytes_text(p->key), bytes_text(CONTROLLER_FOREIGN_PARAMETER)))
			continue;
		if (strcmp(p->key, "maxFiles") != 0)
			return grpc_fail(why, GRPC_INVALID_ARGUMENT,
					 "unknown parameter '%.128s': the only one is maxFiles",
					 p->key);
		if (units_count(p->value, max_files))
			return grpc_fail(
				why, GRPC_INVALID_ARGUMENT,
				"invalid maxFiles '%.128s': expected a number such as 5000, "
				"200k or 1M, or none",
				p->value);
	}
	return GRPC_OK;
}

/* Volumes may add up to more than the store, but one that is larger could never be filled. */
static enum grpc_code fit_to_store(struct grpc_call *call, struct size_range *range)
{
	char wanted[HUMAN_MAX], total[HUMAN_MAX];
	struct provisioner_space space;
	const enum grpc_code code = provisioner_capacity(call->arg, &space, call->why);

	if (code)
		return code;
	if (range->min_bytes > space.total_bytes)
		return grpc_fail(call->why, GRPC_OUT_OF_RANGE,
				 "a volume of %s is larger than the whole store, which has %s",
				 human_bytes(range->min_bytes, wanted),
				 human_bytes(space.total_bytes, total));
	range->max_bytes = clamp(space.total_bytes, *range);
	return GRPC_OK;
}

/* --- create --- */

static enum grpc_code parse_source(const Csi__ContentSource *s, const char **id, char *why)
{
	char volume[NAMES_MAX], snapshot[NAMES_MAX];

	*id = "";
	if (!s)
		return GRPC_OK;
	if (!s->snapshot == !s->volume)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT,
				 "the content source must be one snapshot or one volume");
	*id = s->snapshot ? s->snapshot->id : s->volume->id;
	return s->snapshot ? names_split_snapshot_id(*id, volume, snapshot, why)
			   : names_check_volume_id(*id, why);
}

static enum grpc_code parse_create(const Csi__CreateVolumeRequest *r, struct wanted_volume *w,
				   char *why)
{
	enum grpc_code code = names_from_request(r->name, w->name, why);

	if (!code)
		code = check_capabilities(r->volume_capabilities, r->n_volume_capabilities,
					  GRPC_INVALID_ARGUMENT, why);
	if (!code)
		code = parse_range(r->capacity_range, &w->range, why);
	if (!code)
		code = parse_parameters(r->parameters, r->n_parameters, &w->max_files, why);
	if (!code)
		code = claims_describe(r, w->name, w->claim, why);
	if (!code && r->n_mutable_parameters)
		code = grpc_fail(why, GRPC_INVALID_ARGUMENT, "there are no mutable parameters");
	return code ? code : parse_source(r->volume_content_source, &w->source, why);
}

/* A copy is at least as large as its source.  An empty volume's size is `preferred_bytes`. */
static enum grpc_code choose_size(struct grpc_call *call, const struct wanted_volume *w,
				  uint64_t preferred_bytes, uint64_t *size_bytes)
{
	struct provisioned found;
	enum grpc_code code = provisioner_find_volume(call->arg, w->name, &found, call->why);

	if (!code && clamp(found.size_bytes, w->range) != found.size_bytes)
		return grpc_fail(call->why, GRPC_ALREADY_EXISTS,
				 "volume '%s' already exists, with a size of %" PRIu64 " bytes",
				 w->name, found.size_bytes);
	if (code == GRPC_NOT_FOUND) {
		struct size_range possible = w->range;

		code = fit_to_store(call, &possible);
		*size_bytes = clamp(preferred_bytes, possible);
		if (code || !*w->source)
			return code;
		code = strchr(w->source, '@')
			       ? provisioner_find_snapshot(call->arg, w->source, &found, call->why)
			       : provisioner_find_volume(call->arg, w->source, &found, call->why);
	}
	if (code)
		return code;
	if (found.size_bytes > w->range.max_bytes)
		return grpc_fail(call->why, GRPC_OUT_OF_RANGE,
				 "the source has a size of %" PRIu64 " bytes, which is too large",
				 found.size_bytes);
	*size_bytes = clamp(found.size_bytes, w->range);
	return GRPC_OK;
}

static enum grpc_code create_volume(struct grpc_call *call, const void *request)
{
	const Csi__CreateVolumeRequest *r = request;
	const bool has_size = r->capacity_range && r->capacity_range->required_bytes;
	Csi__VolumeEntry response = CSI__VOLUME_ENTRY__INIT;
	Csi__Volume volume = CSI__VOLUME__INIT;
	struct wanted_volume w;
	struct name_lock lock;
	uint64_t size_bytes = 0;
	enum grpc_code code = parse_create(r, &w, call->why);

	if (code || (code = name_lock_take(&lock, w.name, NAME_LOCK_WAIT_MS, call->why)))
		return code;
	code = choose_size(call, &w, has_size ? w.range.min_bytes : DEFAULT_SIZE_BYTES,
			   &size_bytes);
	/* For an existing volume, this compares the source and the limit of files. */
	if (!code)
		code = provisioner_create_volume(call->arg, w.name, size_bytes, w.max_files,
						 w.source, w.claim, call->why);
	name_lock_release(&lock);
	volume.volume_id = w.name;
	volume.capacity_bytes = (int64_t)size_bytes;
	volume.content_source = r->volume_content_source;
	response.volume = &volume;
	return code ? code : grpc_reply(call, &response.base);
}

/* --- delete and expand --- */

static enum grpc_code delete_volume(struct grpc_call *call, const void *request)
{
	const Csi__Id *r = request;
	struct name_lock lock;
	enum grpc_code code = names_check_volume_id(r->id, call->why);

	if (!code && !(code = name_lock_take(&lock, r->id, NAME_LOCK_WAIT_MS, call->why))) {
		code = provisioner_delete_volume(call->arg, r->id, call->why);
		name_lock_release(&lock);
	}
	return code == GRPC_NOT_FOUND ? GRPC_OK : code;
}

/* A volume that is large enough stays as it is. */
static enum grpc_code grow(struct grpc_call *call, const char *id, struct size_range range,
			   int64_t *size_bytes)
{
	struct provisioned found;
	enum grpc_code code = provisioner_find_volume(call->arg, id, &found, call->why);

	if (code)
		return code;
	if (found.size_bytes > range.max_bytes)
		return grpc_fail(call->why, GRPC_OUT_OF_RANGE,
				 "volume '%s' has a size of %" PRIu64 " bytes, and is never shrunk",
				 id, found.size_bytes);
	*size_bytes = (int64_t)clamp(found.size_bytes, range);
	if (found.size_bytes >= range.min_bytes)
		return GRPC_OK;
	code = fit_to_store(call, &range);
	return code ? code : provisioner_resize_volume(call->arg, id, range.min_bytes, call->why);
}

static enum grpc_code expand_volume(struct grpc_call *call, const void *request)
{
	const Csi__ExpandRequest *r = request;
	Csi__ExpandResponse response = CSI__EXPAND_RESPONSE__INIT;
	struct size_range range;
	struct name_lock lock;
	enum grpc_code code;

	if (!r->capacity_range ||
	    (!r->capacity_range->required_bytes && !r->capacity_range->limit_bytes))
		return grpc_fail(call->why, GRPC_INVALID_ARGUMENT, "the capacity range is missing");
	code = names_check_volume_id(r->volume_id, call->why);
	if (!code)
		code = parse_range(r->capacity_range, &range, call->why);
	if (!code && r->volume_capability)
		code = check_capabilities(&r->volume_capability, 1, GRPC_INVALID_ARGUMENT,
					  call->why);
	if (code || (code = name_lock_take(&lock, r->volume_id, NAME_LOCK_WAIT_MS, call->why)))
		return code;
	code = grow(call, r->volume_id, range, &response.capacity_bytes);
	name_lock_release(&lock);
	return code ? code : grpc_reply(call, &response.base);
}

/* --- questions --- */

static enum grpc_code validate(struct grpc_call *call, const void *request)
{
	const Csi__ValidateRequest *r = request;
	Csi__ValidateResponse response = CSI__VALIDATE_RESPONSE__INIT;
	Csi__Confirmed confirmed = CSI__CONFIRMED__INIT;
	char objection[GRPC_WHY_MAX];
	struct provisioned unused;
	uint64_t max_files;
	enum grpc_code code;
	const enum grpc_code verdict =
		check_capabilities(r->volume_capabilities, r->n_volume_capabilities,
				   GRPC_UNIMPLEMENTED, objection);

	if (verdict && verdict != GRPC_UNIMPLEMENTED)
		return grpc_fail(call->why, verdict, "%s", objection);
	code = provisioner_find_volume(call->arg, r->volume_id, &unused, call->why);
	if (code)
		return code;
	if (verdict || parse_parameters(r->parameters, r->n_parameters, &max_files, objection)) {
		response.message = objection;
		return grpc_reply(call, &response.base);
	}
	confirmed.volume_capabilities = r->volume_capabilities;
	confirmed.n_volume_capabilities = r->n_volume_capabilities;
	confirmed.volume_context = r->volume_context;
	confirmed.n_volume_context = r->n_volume_context;
	confirmed.parameters = r->parameters;
	confirmed.n_parameters = r->n_parameters;
	response.confirmed = &confirmed;
	return grpc_reply(call, &response.base);
}

/* A volume reserves nothing, so it may be larger than what is available. */
static enum grpc_code get_capacity(struct grpc_call *call, const void *request)
{
	const Csi__GetCapacityRequest *r = request;
	Csi__GetCapacityResponse response = CSI__GET_CAPACITY_RESPONSE__INIT;
	Csi__Int64Value smallest = CSI__INT64_VALUE__INIT, largest = smallest;
	struct provisioner_space space = {0};
	enum grpc_code code;

	for (size_t i = 0; i < r->n_volume_capabilities; i++)
		if (r->volume_capabilities[i]->block)
			return GRPC_OK;
	code = provisioner_capacity(call->arg, &space, call->why);
	smallest.value = VOLUME_SIZE_MIN;
	largest.value = (int64_t)space.total_bytes;
	response.available_capacity = (int64_t)space.available_bytes;
	response.minimum_volume_size = &smallest;
	response.maximum_volume_size = &largest;
	return code ? code : grpc_reply(call, &response.base);
}

static enum grpc_code get_capabilities(struct grpc_call *call, const void *request)
{
	static const int32_t types[] = {CREATE_DELETE_VOLUME, LIST_VOLUMES,
					GET_CAPACITY,         CREATE_DELETE_SNAPSHOT,
					LIST_SNAPSHOTS,       CLONE_VOLUME,
					EXPAND_VOLUME,        SINGLE_NODE_MULTI_WRITER};

	(void)request;
	return identity_reply_capabilities(call, types, sizeof types / sizeof *types);
}

#define CONTROLLER "/csi.v1.Controller/"

const struct grpc_method controller_methods[] = {
	{CONTROLLER "CreateVolume", GRPC_CHANGE, &csi__create_volume_request__descriptor,
	 create_volume},
	{CONTROLLER "DeleteVolume", GRPC_CHANGE, &csi__id__descriptor, delete_volume},
	{CONTROLLER "ControllerExpandVolume", GRPC_CHANGE, &csi__expand_request__descriptor,
	 expand_volume},
	{CONTROLLER "ValidateVolumeCapabilities", GRPC_QUERY, &csi__validate_request__descriptor,
	 validate},
	{CONTROLLER "ListVolumes", GRPC_QUERY, &csi__list_volumes_request__descriptor,
	 controller_list_volumes},
	{CONTROLLER "GetCapacity", GRPC_QUERY, &csi__get_capacity_request__descriptor,
	 get_capacity},
	{CONTROLLER "CreateSnapshot", GRPC_CHANGE, &csi__create_snapshot_request__descriptor,
	 controller_create_snapshot},
	{CONTROLLER "DeleteSnapshot", GRPC_CHANGE, &csi__id__descriptor,
	 controller_delete_snapshot},
	{CONTROLLER "ListSnapshots", GRPC_QUERY, &csi__list_snapshots_request__descriptor,
	 controller_list_snapshots},
	{CONTROLLER "ControllerGetCapabilities", GRPC_INSTANT, &csi__empty__descriptor,
	 get_capabilities},
	{0},
};
