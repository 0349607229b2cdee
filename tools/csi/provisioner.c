#include "tools/csi/provisioner.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/volume/volume.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT_MS 15000u /* an election is over by then; the sidecars repeat what fails */

_Static_assert(ADMIN_REMOTE_WHY_MAX <= GRPC_WHY_MAX, "why is passed on");

struct request {
	uint8_t buf[1024 + VOLUME_CLAIM_MAX];
	struct writer w;
	struct admin_remote_call call;
	struct admin_frame result;
};

static void begin(struct request *q, const char *command)
{
	q->w = writer_of(q->buf, sizeof q->buf);
	q->call = (struct admin_remote_call){.timeout_ms = TIMEOUT_MS};
	admin_put_text(&q->w, "command", command);
}

static enum grpc_code code_of(enum vs_err err)
{
	switch (err) {
	case VS_OK:
		return GRPC_OK;
	case VS_ERR_NOENT:
		return GRPC_NOT_FOUND;
	case VS_ERR_EXIST:
		return GRPC_ALREADY_EXISTS;
	case VS_ERR_INVAL:
		return GRPC_INVALID_ARGUMENT;
	case VS_ERR_RANGE:
	case VS_ERR_DQUOT:
		return GRPC_OUT_OF_RANGE;
	case VS_ERR_NOSPC:
	case VS_ERR_MLINK:
	case VS_ERR_NOMEM:
		return GRPC_RESOURCE_EXHAUSTED;
	case VS_ERR_TXTBSY:
	case VS_ERR_NOTEMPTY:
	case VS_ERR_PERM:
	case VS_ERR_ROFS:
		return GRPC_FAILED_PRECONDITION;
	case VS_ERR_BUSY:
	case VS_ERR_STALE:
		return GRPC_ABORTED;
	case VS_ERR_ACCES:
		return GRPC_PERMISSION_DENIED;
	default:
		return vs_err_class(err) == VS_CLASS_RETRY ? GRPC_UNAVAILABLE : GRPC_INTERNAL;
	}
}

static struct bytes result_of(const struct request *q)
{
	return bytes_of(q->result.buf, q->result.len);
}

static bool get_number(struct bytes fields, const char *name, uint64_t *out)
{
	struct admin_field f;

	if (admin_find(fields, name, ADMIN_NUMBER, &f))
		return false;
	*out = f.number;
	return true;
}

/* False also if no id can contain it. */
static bool get_name(struct bytes fields, const char *name, char out[NAMES_MAX])
{
	struct admin_field f;

	if (admin_find(fields, name, ADMIN_TEXT, &f) || volume_name_problem(f.text))
		return false;
	memcpy(out, f.text, strlen(f.text) + 1);
	return true;
}

static enum grpc_code perform(struct admin_remote *r, struct request *q, char *why)
{
	uint64_t is_stale = 0;
	enum grpc_code code;

	vs_assert(!q->w.bad);
	q->call.request = bytes_of(q->buf, q->w.len);
	code = code_of(admin_remote_call(r, &q->call, &q->result, why));
	if (!code && get_number(result_of(q), ADMIN_STALE, &is_stale) && is_stale)
		return grpc_fail(why, GRPC_UNAVAILABLE, "the member has no majority");
	return code;
}

/* --- lists --- */

static bool read_sizes(struct bytes row, struct provisioned *p)
{
	return get_number(row, "size_bytes", &p->size_bytes) &&
	       get_number(row, "created_ns", &p->created_ns);
}

static bool read_snapshot(struct bytes row, struct provisioned *p)
{
	char name[NAMES_MAX];

	if (!get_name(row, "volume", p->volume) || !get_name(row, "name", name))
		return false;
	snprintf(p->id, sizeof p->id, "%s@%s", p->volume, name);
	return read_sizes(row, p);
}

static enum vs_err append(struct provisioned_list *list, const struct provisioned *p)
{
	if (!array_reserve(list->items, list->cap, list->count + 1))
		return VS_ERR_NOMEM;
	list->items[list->count++] = *p;
	return VS_OK;
}

static bool read_volume(struct bytes row, struct provisioned *p, bool *is_ready)
{
	char state[NAMES_MAX];

	if (!get_name(row, "name", p->id) || !get_name(row, "state", state))
		return false;
	memcpy(p->volume, p->id, sizeof p->volume);
	*is_ready = !strcmp(state, "ready");
	return read_sizes(row, p);
}

static enum vs_err take_volume(void *list, struct bytes row)
{
	struct provisioned p = {0};
	bool is_ready;

	if (!read_volume(row, &p, &is_ready))
		return VS_ERR_BAD_FRAME;
	return is_ready ? append(list, &p) : VS_OK;
}

static enum vs_err take_snapshot(void *list, struct bytes row)
{
	struct provisioned p;

	return read_snapshot(row, &p) ? append(list, &p) : VS_OK;
}

static int compare_ids(const void *a, const void *b)
{
	return strcmp(((const struct provisioned *)a)->id, ((const struct provisioned *)b)->id);
}

static enum grpc_code collect(struct admin_remote *r, struct request *q,
			      enum vs_err (*take)(void *list, struct bytes row),
			      struct provisioned_list *out, char *why)
{
	enum grpc_code code;

	*out = (struct provisioned_list){0};
	admin_put_number(&q->w, "brief", 1);
	q->call.row = take;
	q->call.arg = out;
	code = perform(r, q, why);
	if (out->count)
		qsort(out->items, out->count, sizeof *out->items, compare_ids);
	return code;
}

enum grpc_code provisioner_list_volumes(struct admin_remote *r, struct provisioned_list *out,
					char *why)
{
	struct request q;

	begin(&q, "volume_list");
	return collect(r, &q, take_volume, out, why);
}

struct claim_visitor {
	enum vs_err (*each)(void *arg, const struct provisioned *volume, const char *claim);
	void *arg;
};

static enum vs_err take_claim(void *arg, struct bytes row)
{
	const struct claim_visitor *v = arg;
	struct provisioned p = {0};
	struct admin_field claim;
	bool is_ready;

	if (!read_volume(row, &p, &is_ready))
		return VS_ERR_BAD_FRAME;
	return is_ready ? v->each(v->arg, &p,
				  admin_find(row, "claim", ADMIN_TEXT, &claim) ? "" : claim.text)
			: VS_OK;
}

enum grpc_code provisioner_each_claim(struct admin_remote *r,
				      enum vs_err (*each)(void *arg,
							  const struct provisioned *volume,
							  const char *claim),
				      void *arg, char *why)
{
	struct claim_visitor visitor = {each, arg};
	struct request q;

	begin(&q, "volume_list");
	admin_put_number(&q.w, "brief", 1);
	admin_put_number(&q.w, "claims", 1);
	q.call.row = take_claim;
	q.call.arg = &visitor;
	return perform(r, &q, why);
}

enum grpc_code provisioner_list_snapshots(struct admin_remote *r, const char *volume,
					  const char *name, struct provisioned_list *out, char *why)
{
	struct request q;
	enum grpc_code code;

	begin(&q, "volume_snapshot_list");
	if (*volume)
		admin_put_text(&q.w, "volume", volume);
	if (*name)
		admin_put_bytes(&q.w, "name", bytes_text(name));
	code = collect(r, &q, take_snapshot, out, why);
	return code == GRPC_NOT_FOUND && *volume ? GRPC_OK : code;
}

/* It frees the list, whose making has returned `code`. */
static enum grpc_code pick(enum grpc_code code, struct provisioned_list *list, const char *id,
			   struct provisioned *out, char *why)
{
	size_t i = 0;

	while (i < list->count && strcmp(list->items[i].id, id) != 0)
		i++;
	if (!code && i == list->count)
		code = grpc_fail(why, GRPC_NOT_FOUND, "%s '%s' does not exist",
				 strchr(id, '@') ? "snapshot" : "volume", id);
	if (!code)
		*out = list->items[i];
	free(list->items);
	return code;
}

enum grpc_code provisioner_find_volume(struct admin_remote *r, const char *id,
				       struct provisioned *out, char *why)
{
	struct provisioned_list list = {0};
	enum grpc_code code = names_check_volume_id(id, why);

	if (!code)
		code = provisioner_list_volumes(r, &list, why);
	return pick(code, &list, id, out, why);
}

enum grpc_code provisioner_find_snapshot(struct admin_remote *r, const char *id,
					 struct provisioned *out, char *why)
{
	char volume[NAMES_MAX], name[NAMES_MAX];
	struct provisioned_list list = {0};
	enum grpc_code code = names_split_snapshot_id(id, volume, name, why);

	if (!code)
		code = provisioner_list_snapshots(r, volume, name, &list, why);
	return pick(code, &list, id, out, why);
}

/* --- changes --- */

enum grpc_code provisioner_create_volume(struct admin_remote *r, const char *name,
					 uint64_t size_bytes, uint64_t max_files,
					 const char *source, const char *claim, char *why)
{
	struct request q;

	begin(&q, "volume_create");
	admin_put_text(&q.w, "name", name);
	admin_put_number(&q.w, "size_bytes", size_bytes);
	admin_put_number(&q.w, "max_files", max_files);
	admin_put_number(&q.w, "for_root", 1);
	if (*claim)
		admin_put_text(&q.w, "claim", claim);
	if (*source)
		admin_put_bytes(&q.w, "from", bytes_text(source));
	return perform(r, &q, why);
}

enum grpc_code provisioner_resize_volume(struct admin_remote *r, const char *name,
					 uint64_t size_bytes, char *why)
{
	struct request q;

	begin(&q, "volume_resize");
	admin_put_text(&q.w, "name", name);
	admin_put_number(&q.w, "size_bytes", size_bytes);
	return perform(r, &q, why);
}

enum grpc_code provisioner_delete_volume(struct admin_remote *r, const char *name, char *why)
{
	struct request q;

	begin(&q, "volume_delete");
	admin_put_text(&q.w, "name", name);
	return perform(r, &q, why);
}

enum grpc_code provisioner_create_snapshot(struct admin_remote *r, const char *volume,
					   const char *name, struct provisioned *out, char *why)
{
	struct request q;
	enum grpc_code code;

	begin(&q, "volume_snapshot_create");
	admin_put_text(&q.w, "volume", volume);
	admin_put_bytes(&q.w, "name", bytes_text(name));
	code = perform(r, &q, why);
	/* The snapshotter would take this code for "still running", and keep the claim for ever. */
	if (code == GRPC_RESOURCE_EXHAUSTED || code == GRPC_OUT_OF_RANGE)
		return GRPC_FAILED_PRECONDITION;
	if (!code && !read_snapshot(result_of(&q), out))
		code = grpc_fail(why, GRPC_INTERNAL, "the member's answer lacks the snapshot");
	return code;
}

enum grpc_code provisioner_delete_snapshot(struct admin_remote *r, const char *volume,
					   const char *name, char *why)
{
	struct request q;

	begin(&q, "volume_snapshot_delete");
	admin_put_text(&q.w, "volume", volume);
	admin_put_bytes(&q.w, "name", bytes_text(name));
	return perform(r, &q, why);
}

enum grpc_code provisioner_capacity(struct admin_remote *r, struct provisioner_space *out,
				    char *why)
{
	struct request q;
	enum grpc_code code;

	begin(&q, "capacity");
	code = perform(r, &q, why);
	if (!code && (!get_number(result_of(&q), "available_bytes", &out->available_bytes) ||
		      !get_number(result_of(&q), "total_bytes", &out->total_bytes)))
		code = grpc_fail(why, GRPC_INTERNAL, "the member's answer lacks the capacity");
	return code;
}
